//! The built-in plans for `groundhog sweep` reach their intended states, pass at every crash point, and
//! detect injected bugs.

use crate::common::{err, groundhog_in, json, out, pasted_in};
use serde_json::Value;
use std::path::Path;
use tempfile::TempDir;

fn folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Runs a command that must pass, and returns its JSON summary.
fn assert_passes(arguments: &[&str]) -> Value {
    let output = groundhog_in(folder().path(), &[arguments, &["--json"]].concat());
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}{}", out(&output), err(&output));
    json(&output)
}

#[test]
fn retirement_batch_retires_and_restarts_three_streams() {
    let text = assert_passes(&["run", "retirement-batch"]).to_string();
    for part in ["\"stream/retired\":3", "\"retirement/began-again\":3"] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn custody_take_takes_one_of_three_mails_after_a_failed_batch_and_a_lease_gap() {
    let text = assert_passes(&["run", "custody-take"]).to_string();
    for part in ["\"taken\":1", "\"held\":3", "\"failed-flush\":1", "\"lease/gap-after-crash\":1"] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn both_plans_pass_at_every_crash_point_of_the_receiver() {
    for (plan, node) in [("retirement-batch", "1"), ("custody-take", "0")] {
        assert_passes(&["sweep", plan, "--depth", "0", "--node", node]);
    }
}

/// Sweeps the crash points of `node` from time `from` with an injected bug, and returns the failures.
fn failures(folder: &Path, plan: &str, node: &str, from: &str, bug: &str) -> Vec<Value> {
    let sweep = ["sweep", plan, "--depth", "0", "--node", node, "--from", from, "--bug", bug];
    let options = ["--out", "swept", "--no-shrink", "--json"];
    let output = groundhog_in(folder, &[&sweep[..], &options].concat());
    assert_eq!(output.status.code(), Some(1), "{plan} {bug}: {}", out(&output));
    let summary = json(&output);
    assert_eq!(
        summary["points"]["done"], summary["points"]["of"],
        "every crash point must be tested: {summary}"
    );
    summary["failures"].as_array().expect("a list").clone()
}

#[test]
fn sweeps_detect_injected_bugs_and_save_plans_that_reproduce_them() {
    // The streams are admitted long before they are retired, so this sweep starts late.
    let retiring = ("retirement-batch", "1", "6.4");
    let taking = ("custody-take", "0", "0");
    for ((plan, node, from), bug, invariant) in [
        (retiring, "record-removed-before-marker", "store/markers"),
        (retiring, "one-flush-for-marker-and-record", "store/markers"),
        (retiring, "charges-not-rebuilt-at-restart", "streams/slots"),
        (taking, "no-custody", "streams/mail"),
        (taking, "custody-needs-replay", "streams/mail"),
        (taking, "custody-dropped-on-absent-carrier", "streams/mail"),
        (taking, "custody-not-undone", "streams/old-or-new"),
    ] {
        let folder = folder();
        let failures = failures(folder.path(), plan, node, from, bug);
        let names_invariant = |failure: &&Value| {
            let detail = |name: &str| failure["details"][name].as_str().unwrap_or_default();
            let also = format!("{}, {}", detail("first_broke"), detail("also_broke"));
            failure["what"] == invariant || also.contains(invariant)
        };
        let found =
            failures.iter().find(names_invariant).unwrap_or_else(|| panic!("{plan} {bug}: {failures:?}"));
        let again = pasted_in(folder.path(), found["repeat"].as_str().expect("a command"));
        assert_eq!(again.status.code(), Some(1), "{plan} {bug}: {}", out(&again));
        let (what, text) = (found["what"].as_str().expect("an invariant"), out(&again));
        assert!(text.contains(&format!("FAILED   {what} ")), "{plan} {bug}: {text}");
    }
}

#[test]
fn a_failing_point_is_shrunk_to_a_small_plan_that_violates_the_same_invariant() {
    let folder = folder();
    let bug = "record-removed-before-marker";
    let sweep = [
        "sweep",
        "retirement-batch",
        "--depth",
        "0",
        "--node",
        "1",
        "--bug",
        bug,
        "--first",
        "--out",
        "swept",
    ];
    let output = groundhog_in(folder.path(), &sweep);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(1), "{text}{}", err(&output));
    let block = crate::common::block(&text);
    let path = crate::common::repeat(&text).split_whitespace().next_back().expect("a path");
    let small: Value = serde_json::from_slice(&std::fs::read(folder.path().join(path)).expect("a file"))
        .expect("a plan is JSON");
    let items = |list: &str| small[list].as_array().map_or(0, Vec::len);
    assert!(items("actions") + items("faults") <= 6, "{small}");
    let head = block.iter().rfind(|line| line.starts_with("FAILED")).expect("a FAILED line");
    let invariant = head.split_whitespace().nth(1).expect("an invariant");
    let again = groundhog_in(folder.path(), &["run", path, "--no-shrink"]);
    assert!(out(&again).contains(&format!("FAILED   {invariant} ")), "{invariant}: {}", out(&again));
}
