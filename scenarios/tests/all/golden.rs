//! Golden runs: selected seeds whose fingerprints are pinned in `baselines/fingerprints.txt`, so that
//! behaviour cannot change unnoticed. A change that alters one fails here, and its commit message must
//! explain why.

use crate::common::{groundhog, in_parallel, stdout_json};
use serde_json::Value;
use std::fmt::Write;
use std::path::Path;
use std::sync::LazyLock;

const GOLDEN: &str = include_str!("../../baselines/fingerprints.txt");

/// The scenario, seed and fingerprint of each golden run.
fn golden_runs() -> impl Iterator<Item = [&'static str; 3]> {
    let lines = GOLDEN.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').collect::<Vec<_>>().try_into().expect("scenario, seed, fingerprint"))
}

/// Scenarios of which one seed takes as long as dozens of the others.
const LONG_SCENARIOS: [&str; 3] = ["week-of-churn", "all-faults", "full-batch"];

/// A golden run that has been repeated.
pub struct RepeatedRun {
    scenario: &'static str,
    seed: &'static str,
    recorded_fingerprint: &'static str,
    has_passed: bool,
    /// The output of `--json`.
    pub summary: Value,
}

/// The golden runs of all but the long scenarios. Tests share them, because they take many seconds.
pub static QUICK_RUNS: LazyLock<Vec<RepeatedRun>> =
    LazyLock::new(|| repeat_runs(|scenario| !LONG_SCENARIOS.contains(&scenario)));

fn repeat_runs(is_selected: fn(&str) -> bool) -> Vec<RepeatedRun> {
    let repeat = |&[scenario, seed, recorded_fingerprint]: &[&'static str; 3]| {
        let output = groundhog(&["run", scenario, "--seed", seed, "--json"]);
        let has_passed = output.status.success();
        RepeatedRun { scenario, seed, recorded_fingerprint, has_passed, summary: stdout_json(&output) }
    };
    in_parallel(&Vec::from_iter(golden_runs().filter(|[scenario, ..]| is_selected(scenario))), repeat)
}

#[test]
fn golden_runs_have_their_recorded_fingerprints() {
    assert_golden(&QUICK_RUNS);
}

#[test]
#[ignore = "exhaustive: simulates two weeks"]
fn exhaustive_long_golden_runs_have_their_fingerprints() {
    assert_golden(&repeat_runs(|scenario| LONG_SCENARIOS.contains(&scenario)));
}

fn assert_golden(runs: &[RepeatedRun]) {
    let mut expected = String::new();
    let mut actual = String::new();
    for RepeatedRun { scenario, seed, recorded_fingerprint, has_passed, summary } in runs {
        assert!(has_passed, "seed {seed} of {scenario} did not pass:\n{:#}", summary["failures"]);
        let fingerprint = summary["fingerprint"].as_str().expect("a fingerprint");
        let _ = writeln!(expected, "{scenario} {seed} {recorded_fingerprint}");
        let _ = writeln!(actual, "{scenario} {seed} {fingerprint}");
    }
    assert!(
        expected == actual,
        "fingerprints changed. If that is intended, explain it in the commit and copy these to baselines/fingerprints.txt:\n{actual}"
    );
}

#[test]
fn each_scenario_has_golden_runs() {
    let catalogue = Path::new(env!("CARGO_MANIFEST_DIR")).join("catalogue");
    for file in std::fs::read_dir(catalogue).expect("the folder exists") {
        let path = file.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_string_lossy();
        let required_runs = if LONG_SCENARIOS.contains(&&*name) { 1 } else { 2 };
        let runs = golden_runs().filter(|[scenario, ..]| *scenario == name).count();
        assert!(runs >= required_runs, "{name}");
    }
}

#[test]
fn baselines_agree_with_the_golden_fingerprints() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("baselines");
    let mut compared = 0;
    for [scenario, seed, fingerprint] in golden_runs() {
        let text = std::fs::read(folder.join(format!("{scenario}.json")));
        let text = text.unwrap_or_else(|error| {
            panic!("{scenario} has no baseline: {error}; see docs/development/testing.md")
        });
        let baseline: Value = serde_json::from_slice(&text).expect("valid JSON");
        // A baseline holds shortened fingerprints, and only those of its own seeds.
        if let Some(prefix) = baseline["fingerprints"][seed].as_str() {
            assert!(
                fingerprint.starts_with(prefix),
                "seed {seed} of {scenario} changed: see docs/development/testing.md"
            );
            compared += 1;
        }
    }
    assert!(compared > 50, "{compared}");
}
