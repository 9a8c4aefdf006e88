//! `groundhog self-test` detects every injected bug with the expected invariants, and `crash-mid-batch`
//! reaches its coverage points.

use crate::common::{err, groundhog, json, out, pasted, repeat};
use groundhog_sim::protection;
use serde_json::Value;
use std::path::Path;

/// Injected bugs that the first seed of a long flood detects, but that take a minute to shrink in a debug
/// build. Their minimal cases are checked in the regression corpus instead.
const FLOODS: [&str; 5] = [
    "bound-per-table-only",
    "inbox-and-self-share-merged",
    "pool-total-not-enforced",
    "existing-stream-recharged",
    "zero-is-unlimited",
];

/// Runs the self-test and returns its result for each bug. Asserts that each expected invariant detected the
/// bug within 200 seeds of every starting seed.
fn assert_detected(bugs: &[&str], starts: usize, more: &[&str]) -> Vec<Value> {
    let start_count = starts.to_string();
    let output = groundhog(&[&["self-test", "--json", "--starts", &start_count], bugs, more].concat());
    let cases = json(&output)["injected_bugs"].as_array().expect("a list of cases").clone();
    assert_eq!(cases.len(), bugs.len());
    for case in &cases {
        let detects = |trial: &Value| {
            let seeds = trial["seeds"].as_array().expect("seeds of each start");
            let is_within_limit = |seeds: &Value| (1..=200).contains(&seeds.as_u64().unwrap_or(0));
            seeds.len() == starts && seeds.iter().all(is_within_limit)
        };
        let detected =
            detects(&case["outcome"]) && (case["mechanism"].is_null() || detects(&case["mechanism"]));
        assert!(detected && case["broken_without"].is_null(), "{case:#}");
    }
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    cases
}

#[test]
fn a_sample_of_bugs_is_detected_and_shrinks_to_small_cases() {
    let sample =
        ["no-directory-flush", "failed-write-accepted", "forgotten-at-expiry", "seen-without-sender"];
    for case in assert_detected(&sample, 2, &[]) {
        let size = |what: &str| case["shrunk"][what].as_u64().expect("the case was shrunk");
        assert!(size("actions") + size("faults") <= 10, "{case:#}");
    }
}

#[test]
#[ignore = "exhaustive: takes several minutes"]
fn every_bug_is_detected_from_every_starting_seed_and_shrinks_to_a_small_case() {
    let every = protection::bugs();
    let bugs: Vec<&str> = every.iter().map(|bug| bug.id()).filter(|id| !FLOODS.contains(id)).collect();
    assert_eq!(bugs.len() + FLOODS.len(), every.len());
    let cases = assert_detected(&bugs, 5, &[]);
    let size = |case: &Value, what: &str| case["shrunk"][what].as_u64().expect("the case was shrunk");
    let small = cases.iter().filter(|case| size(case, "actions") + size(case, "faults") <= 10).count();
    assert!(small * 100 >= cases.len() * 95, "{small} of {} shrink to 10 actions and faults", cases.len());
    assert_detected(&FLOODS, 2, &["--no-shrink"]);
    for bug in FLOODS {
        let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("corpus/{bug}.json"));
        let kept: Value =
            serde_json::from_slice(&std::fs::read(kept).expect("the corpus has the case")).expect("a plan");
        let size = ["actions", "faults"].map(|list| kept[list].as_array().map_or(0, Vec::len));
        assert!(size.iter().sum::<usize>() <= 10 && kept["bugs"] == serde_json::json!([bug]), "{bug}");
    }
}

#[test]
fn an_undetected_bug_fails_the_self_test() {
    // One seed is not enough for a marker to be lost.
    let output = groundhog(&["self-test", "mark-before-flush-at-open", "--seeds", "1", "--from", "1"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(6), "{text}");
    assert!(
        crate::common::block(&text)[0].starts_with("FAILED   injected bug mark-before-flush-at-open"),
        "{text}"
    );
    let line = repeat(&text);
    assert_eq!(pasted(line).status.code(), Some(6), "{line}");
}

#[test]
fn crash_mid_batch_covers_every_commit_phase_and_overlapping_batch_failures() {
    const SEEDS: u64 = 200;
    const PER_THOUSAND_SEEDS: u64 = 50;
    let seeds = SEEDS.to_string();
    let output =
        groundhog(&["run", "crash-mid-batch", "--seeds", &seeds, "--set", "crypto=keyed-hash", "--json"]);
    let summary = json(&output);
    let coverage = &summary["scenarios"][0]["coverage"];
    let reached = |id: &str| coverage[id].as_u64().unwrap_or(0);
    let minimum = PER_THOUSAND_SEEDS * SEEDS / 1_000;
    for death in ["process", "power"] {
        for role in ["sender", "receiver"] {
            for phase in ["gathering", "temporaries", "renames", "directory-flush", "before-release"] {
                let id = format!("death/{death}/{role}/{phase}");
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
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
}
