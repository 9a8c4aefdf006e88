//! Golden runs: a change that moves one of these fingerprints is seen here, and must be explained in its message.

use crate::common::{fingerprint, groundhog};
use std::fmt::Write;
use std::path::Path;

const GOLDEN: &str = include_str!("../../baselines/fingerprints.txt");

/// Scenario, seed and fingerprint of each.
fn golden() -> impl Iterator<Item = [&'static str; 3]> {
    let lines = GOLDEN.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').collect::<Vec<_>>().try_into().expect("scenario, seed, fingerprint"))
}

/// Scenarios of which one seed takes as long as dozens of the others.
const LONG: [&str; 3] = ["week-of-churn", "all-faults", "full-batch"];

#[test]
fn golden_runs_have_the_fingerprints_that_were_written_down() {
    assert_golden(|scenario| !LONG.contains(&scenario));
}

#[test]
#[ignore = "exhaustive: simulates two weeks"]
fn long_golden_runs_have_their_fingerprints() {
    assert_golden(|scenario| LONG.contains(&scenario));
}

fn assert_golden(is_selected: fn(&str) -> bool) {
    let golden = || golden().filter(|[scenario, ..]| is_selected(scenario));
    let mut now = String::new();
    for [scenario, seed, _] in golden() {
        let found = fingerprint(&groundhog(&["run", scenario, "--seed", seed]));
        let _ = writeln!(now, "{scenario} {seed} {found}");
    }
    let then: String = golden().map(|line| line.join(" ") + "\n").collect();
    assert!(
        then == now,
        "fingerprints moved. If the change is meant to change what happens, say so and write these down instead:\n{now}"
    );
}

#[test]
fn each_scenario_has_golden_runs() {
    let catalogue = Path::new(env!("CARGO_MANIFEST_DIR")).join("catalogue");
    for file in std::fs::read_dir(catalogue).expect("it is there") {
        let path = file.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_string_lossy();
        let least = if LONG.contains(&&*name) { 1 } else { 2 };
        assert!(golden().filter(|[golden, ..]| *golden == name).count() >= least, "{name}");
    }
}

#[test]
fn baselines_are_of_the_same_runs_as_golden_fingerprints() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("baselines");
    let mut both = 0;
    for [scenario, seed, fingerprint] in golden() {
        let text = std::fs::read(folder.join(format!("{scenario}.json")));
        let text =
            text.unwrap_or_else(|error| panic!("{scenario} has no baseline: {error}; see docs/compare.md"));
        let baseline: serde_json::Value = serde_json::from_slice(&text).expect("it is JSON");
        if let Some(begins) = baseline["fingerprints"][seed].as_str() {
            assert!(fingerprint.starts_with(begins), "seed {seed} of {scenario} moved: see docs/compare.md");
            both += 1;
        }
    }
    assert!(both > 50, "{both}");
}
