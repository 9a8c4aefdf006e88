//! `groundhog self-test` detects every injected bug with the expected invariants, and `crash-mid-batch`
//! reaches its coverage points.

use crate::common::{
    exit, failure_block, groundhog, repeat_command, run_in_shell, stderr, stdout, stdout_json,
};
use serde_json::Value;
use std::path::Path;

/// Injected bugs that the first seed of a long flood detects, but that take a minute to shrink in a debug
/// build. Their minimal cases are checked in the regression corpus instead.
const FLOOD_BUGS: [&str; 5] = [
    "bound-per-table-only",
    "inbox-and-self-share-merged",
    "pool-total-not-enforced",
    "existing-stream-recharged",
    "zero-is-unlimited",
];

/// The most actions and faults that a small case has.
const SMALL_CASE_SIZE: u64 = 10;

/// The number of actions and faults in the minimal case of one bug's result.
fn shrunk_size(case: &Value) -> u64 {
    let count = |list: &str| case["shrunk"][list].as_u64().expect("the case was shrunk");
    count("actions") + count("faults")
}

/// Runs the self-test from `starts` starting seeds, and returns its result for each bug.
///
/// Asserts that each bug's outcome invariant, and any mechanism invariant, detected it within 200 seeds of
/// every start, and that nothing was violated without the bug.
fn assert_detected(bugs: &[&str], starts: usize, options: &[&str]) -> Vec<Value> {
    let start_count = starts.to_string();
    let output = groundhog(&[&["self-test", "--json", "--starts", &start_count], bugs, options].concat());
    let cases = stdout_json(&output)["injected_bugs"].as_array().expect("a list of cases").clone();
    assert_eq!(cases.len(), bugs.len());
    for case in &cases {
        let detects = |invariant_result: &Value| {
            let seeds = invariant_result["seeds"].as_array().expect("seeds of each start");
            let is_within_limit = |seeds: &Value| (1..=200).contains(&seeds.as_u64().unwrap_or(0));
            seeds.len() == starts && seeds.iter().all(is_within_limit)
        };
        let detected =
            detects(&case["outcome"]) && (case["mechanism"].is_null() || detects(&case["mechanism"]));
        assert!(detected && case["broken_without"].is_null(), "{case:#}");
    }
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stderr(&output));
    cases
}

#[test]
fn a_sample_of_bugs_is_detected_and_shrinks_to_small_cases() {
    let sample =
        ["no-directory-flush", "failed-write-accepted", "forgotten-at-expiry", "seen-without-sender"];
    for case in assert_detected(&sample, 2, &[]) {
        assert!(shrunk_size(&case) <= SMALL_CASE_SIZE, "{case:#}");
    }
}

#[test]
#[ignore = "exhaustive: takes several minutes"]
fn exhaustive_every_bug_is_detected_from_every_starting_seed_and_shrinks_to_a_small_case() {
    let all_bugs = groundhog_core::protections::bugs();
    let bugs: Vec<&str> = all_bugs.iter().map(|bug| bug.id()).filter(|id| !FLOOD_BUGS.contains(id)).collect();
    assert_eq!(bugs.len() + FLOOD_BUGS.len(), all_bugs.len());
    let cases = assert_detected(&bugs, 5, &[]);
    // At least 95 % of the cases must be small.
    let small = cases.iter().filter(|case| shrunk_size(case) <= SMALL_CASE_SIZE).count();
    assert!(small * 100 >= cases.len() * 95, "{small} of {} shrink to 10 actions and faults", cases.len());
    assert_detected(&FLOOD_BUGS, 2, &["--no-shrink"]);
    for bug in FLOOD_BUGS {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("corpus/{bug}.json"));
        let regression_case: Value =
            serde_json::from_slice(&std::fs::read(path).expect("the corpus has the case")).expect("a plan");
        let [actions, faults] =
            ["actions", "faults"].map(|list| regression_case[list].as_array().map_or(0, Vec::len));
        assert!((actions + faults) as u64 <= SMALL_CASE_SIZE, "{bug}");
        assert_eq!(regression_case["bugs"], serde_json::json!([bug]));
    }
}

#[test]
#[ignore = "slow"]
fn an_undetected_bug_fails_the_self_test() {
    // One seed is not enough for a marker to be lost.
    let output = groundhog(&["self-test", "mark-before-flush-at-open", "--seeds", "1", "--from", "1"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::COVERAGE_MISSED), "{text}");
    assert!(failure_block(&text)[0].starts_with("FAILED   injected bug mark-before-flush-at-open"), "{text}");
    let line = repeat_command(&text);
    assert_eq!(run_in_shell(line).status.code(), Some(exit::COVERAGE_MISSED), "{line}");
}

#[test]
fn crash_mid_batch_covers_every_commit_phase_and_overlapping_batch_failures() {
    assert_crash_mid_batch_coverage(40);
}

#[test]
#[ignore = "exhaustive: runs 200 seeds"]
fn exhaustive_crash_mid_batch_keeps_its_coverage_over_200_seeds() {
    assert_crash_mid_batch_coverage(200);
}

fn assert_crash_mid_batch_coverage(seed_count: u64) {
    const REQUIRED_PER_THOUSAND_SEEDS: u64 = 50;
    let seeds = seed_count.to_string();
    let output =
        groundhog(&["run", "crash-mid-batch", "--seeds", &seeds, "--set", "crypto=keyed-hash", "--json"]);
    let summary = stdout_json(&output);
    let coverage = &summary["scenarios"][0]["coverage"];
    let reached = |id: &str| coverage[id].as_u64().unwrap_or(0);
    let minimum = REQUIRED_PER_THOUSAND_SEEDS * seed_count / 1_000;
    for crash_kind in ["process", "power"] {
        for role in ["sender", "receiver"] {
            for phase in ["gathering", "temporaries", "renames", "directory-flush", "before-release"] {
                let id = format!("death/{crash_kind}/{role}/{phase}");
                assert!(
                    reached(&id) >= minimum,
                    "{id} was reached {} times, expected at least {minimum}",
                    reached(&id)
                );
            }
        }
    }
    let id = "batch/failed-with-another-gathering";
    assert!(reached(id) >= minimum, "{id} was reached {} times, expected at least {minimum}", reached(id));
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{summary:#}");
}
