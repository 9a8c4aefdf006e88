//! Terminal output for a failure: the order of its parts, its plan and cause, and its sequence diagram.

use crate::common::{
    assert_exit, exit, failure_block, groundhog, groundhog_in, repeat_command, run_in_shell_at, stderr,
    stdout, stdout_json,
};
use tempfile::TempDir;

/// A run in which a power failure undoes the rename of a record, so that a message is dispatched twice.
const LOST_RENAME: &str = "run crash-mid-batch --bug no-directory-flush --seed 2";

/// Runs a command that must find a violation, and returns its folder and its output.
fn run_failing(arguments: &str) -> (TempDir, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &Vec::from_iter(arguments.split(' ')));
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}{}", stdout(&output), stderr(&output));
    (folder, stdout(&output))
}

/// The output of `replay` for a regression case, with its injected bug.
fn replayed_case(name: &str) -> String {
    let path = format!("{}/corpus/{name}.json", env!("CARGO_MANIFEST_DIR"));
    stdout(&groundhog(&["replay", &path]))
}

/// The words of `text` on one line, without the diagram's lifelines (`|`) and violation markers (`!!!`).
fn without_layout(text: &str) -> String {
    text.split_whitespace().filter(|word| !["|", "!!!"].contains(word)).collect::<Vec<_>>().join(" ")
}

/// Asserts that `text` contains the phrases in this order, ignoring its layout.
fn assert_in_order(text: &str, phrases: &[&str]) {
    let words = without_layout(text);
    let mut rest = words.as_str();
    for phrase in phrases {
        let Some((_, after_phrase)) = rest.split_once(phrase) else {
            panic!("no {phrase:?} in the expected order:\n{text}");
        };
        rest = after_phrase;
    }
}

#[test]
fn a_failure_and_its_replay_end_with_the_violation_the_cause_and_the_command() {
    let (folder, text) = run_failing(LOST_RENAME);
    assert!(
        failure_block(&text)[0].starts_with("FAILED   streams/at-most-once   node 0 dispatched"),
        "{text}"
    );
    assert!(text.lines().last().is_some_and(|line| line.starts_with("  repeat ")), "{text}");
    // These are statistics, a violation on the way, and directory operations of a boot.
    for noise in ["throughput", "!!! streams/lease", "remove-directory", "flush-directory"] {
        assert!(!text.contains(noise), "{noise}: {text}");
    }
    let dispatch = "dispatches n1->n0/control#0";
    let expected_rows = ["signs n1->n0/control#0", "rename .../", dispatch, "X power failure", dispatch];
    assert_in_order(
        &text,
        &[
            "fingerprint",
            "plan - at ",
            "- power failure at node 0",
            "signs ",
            "FAILED streams/at-most-once node 0 dispatched n1->n0/control#0 twice",
            "cause - the rename of receiver record n1->n0/control was not durable",
            "first violated commit/release: node 1 returned",
        ],
    );
    assert!(!text.contains("no fault was involved"), "{text}");

    // JSON and the HTML report have the same headline.
    let summary = std::fs::read(folder.path().join("out/crash-mid-batch-2/summary.json")).expect("a file");
    let summary: serde_json::Value = serde_json::from_slice(&summary).expect("JSON");
    assert_eq!(summary["failures"][0]["what"], "streams/at-most-once");
    let report =
        std::fs::read_to_string(folder.path().join("out/crash-mid-batch-2/report.html")).expect("a file");
    assert!(
        report.find("streams/at-most-once").expect("the headline")
            < report.find("commit/release").expect("a detail")
    );

    // The real time includes shrinking, which is printed rounded to 0.1 s.
    let shrink_s = without_layout(&text)
        .split_once("shrunk in ")
        .and_then(|(_, rest)| rest.split(' ').next()?.parse::<f64>().ok());
    assert!(summary["real_ms"].as_f64() >= Some(shrink_s.expect("a time") * 1_000.0 - 50.0), "{text}");

    // The run, its replay and the saved diagram all show the same events.
    let replayed = stdout(&run_in_shell_at(folder.path(), repeat_command(&text)));
    let diagram_file = std::fs::read_to_string(folder.path().join("out/crash-mid-batch-2/at-most-once.txt"))
        .expect("a file");
    for text in [&text, &replayed, &diagram_file] {
        assert_in_order(text, &expected_rows);
        assert!(!without_layout(text).contains("#0 lost"), "{text}");
    }
    assert_in_order(&replayed, &["plan - at ", "cause "]);
    assert_in_order(&diagram_file, &["power failure at node 0", "Cause: "]);

    // The list view has the internal steps too, and uses the same name for the message.
    let listing = stdout(&run_in_shell_at(folder.path(), &format!("{} --list", repeat_command(&text))));
    assert_in_order(&listing, &["intend message n1->n0/control#0", "rename data/", "(already dispatched)"]);
    assert!(!without_layout(&listing).contains("message 0#0"), "{listing}");
}

#[test]
fn repeated_rows_collapse_and_the_models_expectation_is_kept() {
    let case = concat!(env!("CARGO_MANIFEST_DIR"), "/corpus/one-sided-horizon.json");
    let folder = tempfile::tempdir().expect("a folder");
    let text = assert_exit(&groundhog_in(folder.path(), &["run", case]), exit::FAILED, "guard/acted-once");
    let faults_of_note = text.matches("* write data/000000.tmp").count();
    assert!(text.matches("(fault)").count() - faults_of_note <= 6, "{text}");
    assert_in_order(
        &text,
        &["like those above", "attacker sends message ", "guard/verdict", "FAILED", "the model expects"],
    );
}

#[test]
fn a_failure_without_a_fault_reports_that_and_names_its_message_consistently() {
    let (folder, text) = run_failing("run same-id-everywhere --bug not-atomic");
    assert_in_order(
        &text,
        &["reserve the id of message 0#0", "handled message 0#0 again", "no fault was involved"],
    );
    let summary = stdout_json(&groundhog_in(
        folder.path(),
        &["run", "same-id-everywhere", "--bug", "not-atomic", "--json"],
    ));
    let details = &summary["failures"][0]["details"];
    assert_eq!(details["cause"], "no fault was involved");
    assert!(details["plan"].as_str().is_some_and(|plan| plan.ends_with("(message 0#0)")), "{details}");
}

#[test]
fn a_change_of_state_that_has_no_event_is_a_row_before_the_violation() {
    for (case, expected_rows) in [
        ("evicts-oldest", ["log removes the id of message 0#1", "registry/limit"]),
        ("full-waits-evict", ["from the wait table", "receipts/"]),
        ("restart-gap", ["log stores #1001 as a peer's highest sequence", "refuse message 0#1: floor"]),
        ("relay-inbox-evicts", ["log evicts mail n0->n1/application#0", "streams/relay-inbox"]),
        ("last-record-wins", ["restore record 0f0b22", "restored record 0f0b22"]),
        ("peer-age-unchecked", ["opened 0 records", "guard/verdict"]),
        ("one-sided-horizon", ["log quarantines the peer", "guard/acted-once"]),
    ] {
        assert_in_order(&replayed_case(case), &expected_rows);
    }
}

#[test]
fn rows_show_the_charges_and_certificates_on_which_a_refusal_depends() {
    let (_folder, text) = run_failing("run quota-burst --bug rejection-charges-quota");
    assert_in_order(&text, &["B to the origin's quota", "streams/origin-rate"]);
    let (_folder, text) = run_failing("run registry-full --bug certificate-without-reservation --seed 2");
    assert_in_order(&text, &[", certificate ", ": full", ": old-certificate"]);
}

#[test]
fn the_cause_names_damage_from_before_the_boot_that_found_it() {
    let text = replayed_case("undecodable-record-discarded");
    assert_in_order(&text, &["cause an external change corrupted receiver record n1->n0/storage"]);
}

#[test]
fn the_first_violated_invariant_is_not_listed_again() {
    let text = replayed_case("seen-without-sender");
    assert!(text.contains("first violated") && !text.contains("also violated"), "{text}");
}

#[test]
fn a_failure_names_the_source_of_its_injected_bug() {
    assert_in_order(&replayed_case("seen-without-sender"), &["read first", "engine/src/receipts/seen.rs"]);
}

#[test]
fn a_violation_between_two_events_keeps_the_rows_in_order_of_time() {
    let (_folder, text) = run_failing("run lost-receipts --bug dropped-message-answered");
    // A row starts with its time, as in `0.003876 s `.
    let row_seconds = |line: &str| {
        let (seconds, _) = line.trim_start().split_once(" s ")?;
        seconds.parse::<f64>().ok()
    };
    let times: Vec<f64> = text.lines().filter_map(row_seconds).collect();
    assert!(times.len() > 3 && times.is_sorted(), "{text}");
}

#[test]
fn the_link_model_describes_a_mismatch_in_words() {
    let text = replayed_case("lane-window-64");
    assert_in_order(&text, &["the next frame to send is part of control transfer 8", "expects none"]);
}

#[test]
fn a_link_that_duplicates_a_frame_is_a_fault_although_the_plan_lists_none() {
    let (_folder, text) = run_failing("run lost-receipts --bug duplicate-not-answered");
    assert_in_order(&text, &[" 0 faults", "cause ", "a link duplicated a frame"]);
}

#[test]
fn one_bug_gives_one_block_in_a_campaign_and_in_a_sweep() {
    for arguments in [
        "run crash-mid-batch --bug memory-store-after-restart --seeds 4 --set nodes=8 --no-shrink",
        "sweep group-commit --depth 0 --node 1 --from 0.002 --until 0.003 --bug no-directory-flush",
    ] {
        let (_folder, text) = run_failing(arguments);
        assert_eq!(text.matches("\n  repeat ").count(), 1, "{text}");
        for label in ["  cause ", "  also violated "] {
            assert!(failure_block(&text).iter().any(|line| line.starts_with(label)), "{text}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_node_that_dies_of_its_own_panic_is_not_the_cause_of_that_panic() {
    let (_folder, text) = run_failing("run receipts-edges --bug cancel-removes-newer-send --seed 1");
    assert_in_order(&text, &["FAILED engine/no-panic", "no fault was involved"]);
}

#[test]
fn the_plan_lists_a_second_disk_error_that_struck() {
    let text = replayed_case("unmarked-record-trusted");
    assert_in_order(
        &text,
        &["plan", "flush of a directory", "- second disk error (failed write), node 0, at"],
    );
}
