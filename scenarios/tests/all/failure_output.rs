//! Terminal output for a failure: the order of its parts, its plan and cause, and its sequence diagram.

use crate::common::{block, err, groundhog, groundhog_in, json, out, pasted_in, repeat};
use tempfile::TempDir;

const LOST_RENAME: &str = "run crash-mid-batch --bug no-directory-flush --seed 2";

/// Runs a command that must find a violation, and returns its folder and its output.
fn failing(arguments: &str) -> (TempDir, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &Vec::from_iter(arguments.split(' ')));
    assert_eq!(output.status.code(), Some(1), "{}{}", out(&output), err(&output));
    (folder, out(&output))
}

/// The output of `replay` for a regression case, with its injected bug.
fn replayed_case(name: &str) -> String {
    let path = format!("{}/corpus/{name}.json", env!("CARGO_MANIFEST_DIR"));
    out(&groundhog(&["replay", &path]))
}

fn unwrapped(text: &str) -> String {
    text.split_whitespace().filter(|word| !["|", "!!!"].contains(word)).collect::<Vec<_>>().join(" ")
}

fn assert_in_order(text: &str, phrases: &[&str]) {
    let words = unwrapped(text);
    let mut rest = words.as_str();
    for phrase in phrases {
        rest = rest
            .split_once(phrase)
            .unwrap_or_else(|| panic!("no {phrase:?} in the expected order:\n{text}"))
            .1;
    }
}

#[test]
fn a_failure_and_its_replay_show_plan_cause_and_diagram_before_the_statistics() {
    let (folder, text) = failing(LOST_RENAME);
    assert!(
        text.starts_with("FAILED   streams/at-most-once   node 0 dispatched n1->n0/application#0 twice"),
        "{text}"
    );
    let dispatch = "dispatches n1->n0/application#0";
    let story = ["signs n1->n0/application#0", "rename .../", dispatch, "X power failure", dispatch];
    assert_in_order(
        &text,
        &[
            "plan - at ",
            "- power failure at node 0",
            "cause - the rename of receiver record n1->n0/application was not durable",
            "signs ",
            "fingerprint",
        ],
    );
    assert!(!text.contains("no fault was involved"), "{text}");

    let replayed = out(&pasted_in(folder.path(), repeat(&text)));
    let file = std::fs::read_to_string(folder.path().join("out/crash-mid-batch-2/at-most-once.txt"))
        .expect("a file");
    for text in [&text, &replayed, &file] {
        assert_in_order(text, &story);
        assert!(!unwrapped(text).contains("#0 lost"), "{text}");
    }
    assert_in_order(&replayed, &["plan - at ", "cause "]);
    assert_in_order(&file, &["power failure at node 0", "Cause: "]);

    let listing = out(&pasted_in(folder.path(), &format!("{} --list", repeat(&text))));
    assert_in_order(
        &listing,
        &["intend message n1->n0/application#0", "rename data/", "(already dispatched)"],
    );
    assert!(!unwrapped(&listing).contains("message 0#0"), "{listing}");
}

#[test]
fn repeated_rows_collapse_and_the_models_expectation_is_kept() {
    let (_folder, text) = failing("run corrupt-row --bug one-sided-horizon");
    assert!(text.matches("(fault)").count() <= 6, "{text}");
    assert_in_order(
        &text,
        &["like those above", "attacker sends message ", "guard/verdict: ", "the model expects"],
    );
}

#[test]
fn a_failure_without_a_fault_reports_that_and_names_its_message_consistently() {
    let (folder, text) = failing("run same-id-everywhere --bug not-atomic");
    assert_in_order(
        &text,
        &["handled message 0#0 again", "no fault was involved", "reserve the id of message 0#0"],
    );
    let summary =
        json(&groundhog_in(folder.path(), &["run", "same-id-everywhere", "--bug", "not-atomic", "--json"]));
    let details = &summary["failures"][0]["details"];
    assert_eq!(details["cause"], "no fault was involved");
    assert!(details["plan"].as_str().is_some_and(|plan| plan.ends_with("(message 0#0)")), "{details}");
}

#[test]
fn a_change_of_state_that_has_no_event_is_a_row_before_the_violation() {
    for (case, story) in [
        ("evicts-oldest", ["log removes the id of message 0#1", "registry/limit"]),
        ("full-waits-evict", ["from the wait table", "receipts/"]),
        ("restart-gap", ["log stores #1001 as a peer's highest sequence", "refuse message 0#1: floor"]),
        ("one-sided-horizon", ["log quarantines the peer", "guard/acted-once"]),
    ] {
        assert_in_order(&replayed_case(case), &story);
    }
}

#[test]
fn rows_show_the_charges_and_certificates_on_which_a_refusal_depends() {
    let (_folder, text) = failing("run quota-burst --bug rejection-charges-quota");
    assert_in_order(&text, &["B to the origin's quota", "streams/origin-rate: "]);
    let (_folder, text) = failing("run registry-full --bug certificate-without-reservation --seed 2");
    assert_in_order(&text, &[", certificate ", ": full", ": old-certificate"]);
}

#[test]
fn the_first_violated_invariant_is_not_listed_again() {
    let text = replayed_case("seen-without-sender");
    assert!(text.contains("first violated") && !text.contains("also violated"), "{text}");
}

#[test]
fn a_violation_between_two_events_keeps_the_rows_in_order_of_time() {
    let (_folder, text) = failing("run lost-receipts --bug dropped-message-answered");
    let times = text.lines().filter_map(|line| line.trim_start().split_once(" s ")?.0.parse::<f64>().ok());
    let times: Vec<f64> = times.collect();
    assert!(times.len() > 3 && times.is_sorted(), "{text}");
}

#[test]
fn the_link_model_describes_a_mismatch_in_words() {
    let text = replayed_case("lane-window-64");
    assert_in_order(&text, &["the next frame to send is part of control transfer 8", "expects none"]);
}

#[test]
fn a_link_that_duplicates_a_frame_is_a_fault_although_the_plan_lists_none() {
    let (_folder, text) = failing("run lost-receipts --bug duplicate-not-answered");
    assert_in_order(&text, &["cause ", "a link duplicated a frame", " 0 faults"]);
}

#[test]
fn one_bug_gives_one_block_in_a_campaign_and_in_a_sweep() {
    for arguments in [
        "run crash-mid-batch --bug memory-store-after-restart --seeds 12 --no-shrink",
        "sweep group-commit --depth 0 --node 1 --from 0.002 --until 0.003 --bug no-directory-flush",
    ] {
        let (_folder, text) = failing(arguments);
        assert_eq!(text.matches("\n  repeat ").count(), 1, "{text}");
        for label in ["  cause ", "  also violated "] {
            assert!(block(&text).iter().any(|line| line.starts_with(label)), "{text}");
        }
    }
}
