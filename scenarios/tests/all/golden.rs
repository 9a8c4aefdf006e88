//! Golden runs: selected seeds whose fingerprints are pinned in `baselines/fingerprints.txt`, so that
//! behaviour cannot change unnoticed. A change that alters one fails here, and its commit message must
//! explain why.

use crate::common::{fingerprint, groundhog, stdout};
use std::fmt::Write;
use std::path::Path;

const GOLDEN: &str = include_str!("../../baselines/fingerprints.txt");

/// The scenario, seed and fingerprint of each golden run.
fn golden_runs() -> impl Iterator<Item = [&'static str; 3]> {
    let lines = GOLDEN.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').collect::<Vec<_>>().try_into().expect("scenario, seed, fingerprint"))
}

/// Scenarios of which one seed takes as long as dozens of the others.
const LONG_SCENARIOS: [&str; 3] = ["week-of-churn", "all-faults", "full-batch"];

#[test]
fn golden_runs_have_their_recorded_fingerprints() {
    assert_golden(|scenario| !LONG_SCENARIOS.contains(&scenario));
}

#[test]
#[ignore = "exhaustive: simulates two weeks"]
fn long_golden_runs_have_their_fingerprints() {
    assert_golden(|scenario| LONG_SCENARIOS.contains(&scenario));
}

fn assert_golden(is_selected: fn(&str) -> bool) {
    let selected_runs = || golden_runs().filter(|[scenario, ..]| is_selected(scenario));
    let mut actual = String::new();
    for [scenario, seed, _] in selected_runs() {
        let output = groundhog(&["run", scenario, "--seed", seed]);
        assert!(output.status.success(), "seed {seed} of {scenario} did not pass:\n{}", stdout(&output));
        let _ = writeln!(actual, "{scenario} {seed} {}", fingerprint(&output));
    }
    let expected: String = selected_runs().map(|line| line.join(" ") + "\n").collect();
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
        let text =
            text.unwrap_or_else(|error| panic!("{scenario} has no baseline: {error}; see docs/compare.md"));
        let baseline: serde_json::Value = serde_json::from_slice(&text).expect("valid JSON");
        // A baseline holds shortened fingerprints, and only those of its own seeds.
        if let Some(prefix) = baseline["fingerprints"][seed].as_str() {
            assert!(
                fingerprint.starts_with(prefix),
                "seed {seed} of {scenario} changed: see docs/compare.md"
            );
            compared += 1;
        }
    }
    assert!(compared > 50, "{compared}");
}
