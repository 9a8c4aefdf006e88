//! The built-in plans for `groundhog sweep` reach their intended states, pass at every crash point, and
//! detect injected bugs.
//!
//! In `retirement-batch`, node 1 retires three expired streams. In `custody-take`, node 0 holds mail in
//! custody.

use crate::common::{
    exit, failure_block, groundhog_in, repeat_command, reports_violation, run_in_shell_at, stderr, stdout,
    stdout_json,
};
use groundhog_core::explore::sweep::exemptions;
use groundhog_sim::plan::Plan;
use serde_json::Value;
use std::path::Path;
use tempfile::TempDir;

fn temporary_folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Runs a command that must pass, and returns its JSON summary.
fn assert_passes(arguments: &[&str]) -> Value {
    let output = groundhog_in(temporary_folder().path(), &[arguments, &["--json"]].concat());
    assert_eq!(
        output.status.code(),
        Some(exit::SUCCESS),
        "{arguments:?}: {}{}",
        stdout(&output),
        stderr(&output)
    );
    stdout_json(&output)
}

#[test]
fn a_call_that_the_end_of_the_faults_releases_has_no_crash_point() {
    let case = concat!(env!("CARGO_MANIFEST_DIR"), "/corpus/abandoned-during-clean-up.json");
    assert_passes(&["sweep", case, "--node", "1", "--from", "0.003", "--depth", "0"]);
}

#[test]
fn retirement_batch_retires_and_restarts_three_streams() {
    let text = assert_passes(&["run", "retirement-batch"]).to_string();
    for expected in ["\"stream/retired\":3", "\"retirement/began-again\":3"] {
        assert!(text.contains(expected), "{expected} in {text}");
    }
}

#[test]
fn custody_take_takes_one_of_three_mails_after_a_failed_batch_and_a_lease_gap() {
    let text = assert_passes(&["run", "custody-take"]).to_string();
    for expected in ["\"taken\":1", "\"held\":3", "\"failed-flush\":1", "\"lease/gap-after-crash\":1"] {
        assert!(text.contains(expected), "{expected} in {text}");
    }
    let arguments = ["run", "custody-take", "--bug", "custody-not-undone", "--no-shrink"];
    let output = groundhog_in(temporary_folder().path(), &arguments);
    assert_eq!(output.status.code(), Some(exit::FAILED), "the batch that fails puts mail into custody");
}

#[test]
fn the_plans_for_errors_reach_their_states() {
    for (plan, expected) in [
        ("retired-record", "\"stream/retired\":1"),
        ("full-budget", "\"stream/retired\":2"),
        ("spent-disk", "\"most\":16896"),
        ("idle-disk", "\"most\":16384"),
        ("one-mail", "\"taken\":1"),
        ("upgrade", "\"note-removed\":1"),
    ] {
        let text = assert_passes(&["run", plan, "--require", "undelivered==0"]).to_string();
        assert!(text.contains(expected), "{expected} in {text}");
    }
    let folder = temporary_folder();
    let timeline = stdout(&groundhog_in(folder.path(), &["replay", "guard-journal", "--node", "1", "--all"]));
    assert!(timeline.contains("renamed of batch 5"), "the journal is compacted: {timeline}");
}

#[test]
fn the_mixed_plans_fill_the_disk_in_a_batch_of_six_records() {
    for plan in ["mixed-batch", "mixed-peers"] {
        assert_passes(&["run", plan, "--require", "undelivered==0"]);
        let timeline =
            stdout(&groundhog_in(temporary_folder().path(), &["replay", plan, "--node", "1", "--all"]));
        let batch = timeline.split_once(": 6 records").unwrap().1.split_once("batch-durable").unwrap().0;
        assert!(batch.contains("no-space"), "{timeline}");
    }
}

#[test]
fn a_sweep_with_errors_states_its_scope_and_finds_a_retried_flush() {
    let folder = temporary_folder();
    let sweep = ["sweep", "new-record", "--errors", "1", "--depth", "0", "--node", "1", "--from", "0.3"];
    let passed = stdout(&groundhog_in(folder.path(), &sweep));
    assert!(
        passed.contains("history of node 1 with up to 1 disk error and 1 crash, first fault only from 0.3"),
        "{passed}"
    );

    let output =
        groundhog_in(folder.path(), &[&sweep[..], &["--bug", "failed-flush-retried", "--first"]].concat());
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}", stdout(&output));
    let repeated = run_in_shell_at(folder.path(), repeat_command(&stdout(&output)));
    assert_eq!(repeated.status.code(), Some(exit::FAILED), "{}", stdout(&repeated));
}

#[test]
fn a_sweep_with_errors_can_start_in_a_later_boot() {
    let summary =
        assert_passes(&["sweep", "upgrade", "--errors", "1", "--depth", "0", "--node", "1", "--from", "0.3"]);
    assert_eq!(summary["limits"]["from_us"], 300_000);
    assert!(summary["errors"]["failed_calls"]["rename"].as_u64() > Some(0), "{summary}");
}

#[test]
fn only_the_plans_of_earlier_releases_have_exemptions() {
    let exemptions_of =
        |path: &Path| exemptions(&Plan::from_json(&std::fs::read_to_string(path).unwrap()).unwrap());
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for file in ["plans", "corpus"].into_iter().flat_map(|folder| root.join(folder).read_dir().unwrap()) {
        let path = file.unwrap().path();
        assert!(exemptions_of(&path).is_empty(), "{}", path.display());
    }
    let released = root.join("tests/released/d4ef1e9b/cases/leftovers-block-the-open.json");
    assert!(exemptions_of(&released)[0].contains("store_note"));
}

/// A plan, the node to crash, and the options that limit the time of the crash points.
type Sweep = (&'static str, &'static str, &'static [&'static str]);

/// The streams are admitted long before they are retired, so this sweep starts late.
const RETIRING: Sweep = ("retirement-batch", "1", &["--from", "6.4"]);
/// Only the batch that removes the records and markers of those streams.
const REMOVING: Sweep = ("retirement-batch", "1", &["--from", "6.4", "--until", "6.6"]);
const TAKING: Sweep = ("custody-take", "0", &[]);

#[test]
#[ignore = "slow"]
fn both_plans_pass_at_every_crash_point_of_the_receiver() {
    for (plan, node) in [("retirement-batch", "1"), ("custody-take", "0")] {
        assert_passes(&["sweep", plan, "--depth", "0", "--node", node]);
    }
}

/// Sweeps the crash points of `node` within `period` with an injected bug, and returns the
/// failures.
fn sweep_failures(folder: &Path, plan: &str, node: &str, period: &[&str], bug: &str) -> Vec<Value> {
    let sweep = ["sweep", plan, "--depth", "0", "--node", node, "--bug", bug];
    let options = ["--out", "swept", "--no-shrink", "--json"];
    let output = groundhog_in(folder, &[&sweep[..], period, &options].concat());
    assert_eq!(output.status.code(), Some(exit::FAILED), "{plan} {bug}: {}", stdout(&output));
    let summary = stdout_json(&output);
    assert_eq!(
        summary["points"]["done"], summary["points"]["of"],
        "every crash point must be tested: {summary}"
    );
    summary["failures"].as_array().expect("a list").clone()
}

#[test]
fn a_sweep_detects_an_injected_bug_and_saves_a_plan_that_reproduces_it() {
    assert_detected(&[(REMOVING, "record-removed-before-marker", "store/markers")]);
}

#[test]
#[ignore = "exhaustive: runs six sweeps"]
fn exhaustive_sweeps_detect_the_other_injected_bugs_of_both_plans() {
    assert_detected(&[
        (RETIRING, "one-flush-for-marker-and-record", "store/markers"),
        (RETIRING, "charges-not-rebuilt-at-restart", "streams/slots"),
        (TAKING, "no-custody", "streams/mail"),
        (TAKING, "custody-needs-replay", "streams/mail"),
        (TAKING, "custody-dropped-on-absent-carrier", "streams/mail"),
        (TAKING, "custody-not-undone", "streams/old-or-new"),
    ]);
}

/// Asserts that each sweep violates the invariant with the injected bug, and that its saved plan fails again.
fn assert_detected(cases: &[(Sweep, &str, &str)]) {
    for &((plan, node, period), bug, invariant) in cases {
        let folder = temporary_folder();
        let failures = sweep_failures(folder.path(), plan, node, period, bug);
        // A failure is headed by one invariant, `what`, and its details list the others that were violated.
        let names_invariant = |failure: &&Value| {
            let detail = |name: &str| failure["details"][name].as_str().unwrap_or_default();
            let other_invariants = format!("{}, {}", detail("first_broke"), detail("also_broke"));
            failure["what"] == invariant || other_invariants.contains(invariant)
        };
        let failure_of_invariant =
            failures.iter().find(names_invariant).unwrap_or_else(|| panic!("{plan} {bug}: {failures:?}"));
        let again =
            run_in_shell_at(folder.path(), failure_of_invariant["repeat"].as_str().expect("a command"));
        assert_eq!(again.status.code(), Some(exit::FAILED), "{plan} {bug}: {}", stdout(&again));
        let headline_invariant = failure_of_invariant["what"].as_str().expect("an invariant");
        let text = stdout(&again);
        assert!(reports_violation(&text, headline_invariant), "{plan} {bug}: {text}");
    }
}

#[test]
fn a_failing_point_is_shrunk_to_a_small_plan_that_violates_the_same_invariant() {
    let folder = temporary_folder();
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
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{text}{}", stderr(&output));
    let block = failure_block(&text);
    let path = repeat_command(&text).split_whitespace().next_back().expect("a path");
    let minimal: Value = serde_json::from_slice(&std::fs::read(folder.path().join(path)).expect("a file"))
        .expect("a plan is JSON");
    let length_of = |list: &str| minimal[list].as_array().map_or(0, Vec::len);
    assert!(length_of("actions") + length_of("faults") <= 6, "{minimal}");
    let headline = block.iter().rfind(|line| line.starts_with("FAILED")).expect("a FAILED line");
    let invariant = headline.split_whitespace().nth(1).expect("an invariant");
    let again = groundhog_in(folder.path(), &["run", path, "--no-shrink"]);
    assert!(stdout(&again).contains(&format!("FAILED   {invariant} ")), "{invariant}: {}", stdout(&again));
}
