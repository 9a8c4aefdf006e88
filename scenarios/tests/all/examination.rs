//! The testbed examines itself: every injected bug is detected by the invariants named for it, and a scenario goes
//! where it must.

use crate::common::{err, groundhog, json, out, pasted, repeat};
use groundhog_sim::protection;
use serde_json::Value;
use std::path::Path;

/// Injected bugs that the first seed of a long flood shows, and that a debug build takes a minute to cut down: their
/// smallest cases are among the regression cases.
const FLOODS: [&str; 5] = [
    "bound-per-table-only",
    "inbox-and-self-share-merged",
    "pool-total-not-enforced",
    "existing-stream-recharged",
    "zero-is-unlimited",
];

/// Examines injected bugs; each was detected from every start, by each of the invariants named for it.
fn detected(bugs: &[&str], starts: usize, more: &[&str]) -> Vec<Value> {
    let many = starts.to_string();
    let output = groundhog(&[&["self-test", "--json", "--starts", &many], bugs, more].concat());
    let cases = json(&output)["injected_bugs"].as_array().expect("a list of cases").clone();
    assert_eq!(cases.len(), bugs.len());
    for case in &cases {
        let detects = |trial: &Value| {
            let seeds = trial["seeds"].as_array().expect("seeds of each start");
            let few = |seeds: &Value| (1..=200).contains(&seeds.as_u64().unwrap_or(0));
            seeds.len() == starts && seeds.iter().all(few)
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
    for case in detected(&sample, 2, &[]) {
        let size = |what: &str| case["shrunk"][what].as_u64().expect("it was shrunk");
        assert!(size("actions") + size("faults") <= 10, "{case:#}");
    }
}

#[test]
#[ignore = "exhaustive: takes several minutes"]
fn every_bug_is_detected_from_every_start_by_the_invariants_named_for_it_and_shrinks_to_a_small_case() {
    let every = protection::bugs();
    let bugs: Vec<&str> = every.iter().map(|bug| bug.id()).filter(|id| !FLOODS.contains(id)).collect();
    assert_eq!(bugs.len() + FLOODS.len(), every.len());
    let cases = detected(&bugs, 5, &[]);
    let size = |case: &Value, what: &str| case["shrunk"][what].as_u64().expect("it was shrunk");
    let small = cases.iter().filter(|case| size(case, "actions") + size(case, "faults") <= 10).count();
    assert!(small * 100 >= cases.len() * 95, "{small} of {} shrink to 10 actions and faults", cases.len());
    detected(&FLOODS, 2, &["--no-shrink"]);
    for bug in FLOODS {
        let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("corpus/{bug}.json"));
        let kept: Value = serde_json::from_slice(&std::fs::read(kept).expect("it is kept")).expect("a plan");
        let size = ["actions", "faults"].map(|list| kept[list].as_array().map_or(0, Vec::len));
        assert!(size.iter().sum::<usize>() <= 10 && kept["bugs"] == serde_json::json!([bug]), "{bug}");
    }
}

#[test]
fn a_bug_that_no_seed_can_show_survives_and_says_so() {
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
fn crashes_strike_every_phase_of_group_commit_at_both_roles_and_batches_fail_with_another_on_top() {
    const SEEDS: u64 = 200;
    const PER_THOUSAND_SEEDS: u64 = 50;
    let seeds = SEEDS.to_string();
    let output =
        groundhog(&["run", "crash-mid-batch", "--seeds", &seeds, "--set", "crypto=keyed-hash", "--json"]);
    let summary = json(&output);
    let coverage = &summary["scenarios"][0]["coverage"];
    let reached = |id: &str| coverage[id].as_u64().unwrap_or(0);
    let share = PER_THOUSAND_SEEDS * SEEDS / 1_000;
    for death in ["process", "power"] {
        for role in ["sender", "receiver"] {
            for phase in ["gathering", "temporaries", "renames", "directory-flush", "before-release"] {
                let id = format!("death/{death}/{role}/{phase}");
                assert!(reached(&id) >= share, "{id} was reached {} times, {share} are due", reached(&id));
            }
        }
    }
    let id = "batch/failed-with-another-gathering";
    assert!(reached(id) >= share, "{id} was reached {} times, {share} are due", reached(id));
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
}
