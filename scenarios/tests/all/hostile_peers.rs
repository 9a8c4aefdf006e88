//! Hostile peers provoke the refusals of the streams protection's link layer, and their plans are validated.
//!
//! A test replays a few seeds of a scenario. No invariant may be violated, and each expected refusal reason
//! or verdict must appear in the timeline of events.

use crate::common::{assert_exit, exit, groundhog, groundhog_in, stdout};
use std::process::Output;

fn hostile_plan(seed: &str) -> String {
    stdout(&groundhog(&["plan", "hostile-peers", "--seed", seed]))
}

/// Replays the JSON text of a plan, and prints every event as JSON.
fn replay(plan: &str) -> Output {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("plan.json"), plan).expect("a file");
    groundhog_in(folder.path(), &["replay", "plan.json", "--all", "--json"])
}

#[test]
fn each_kind_of_defect_is_refused_without_a_violation() {
    let timelines = ["0", "1", "2", "3"]
        .map(|seed| assert_exit(&replay(&hostile_plan(seed)), exit::SUCCESS, "unverified"))
        .concat();
    let reasons = "undecodable bad-signature from-the-future expired no-envelope no-such-position too-many-chunks \
                   chunk-length chunk-mismatch too-many-messages peer-full reassembly-full nested-chunk \
                   other-transaction not-mail not-destination holder-signature holder-delegation \
                   malformed-payload other-epoch earlier-life already-acted payload-too-old";
    for reason in reasons.split(' ') {
        // The closing quote matches the reason at the end of a JSON string.
        assert!(timelines.contains(&format!("{reason}\"")), "{reason} never occurred");
    }
}

/// Asserts that seeds 0 and 1 of a scenario pass, and that each of the space-separated `texts` is in their
/// timelines.
fn assert_timelines_contain(scenario: &str, texts: &str) {
    let timeline = |seed| {
        let plan = stdout(&groundhog(&["plan", scenario, "--seed", seed]));
        assert_exit(&replay(&plan), exit::SUCCESS, "dispatch")
    };
    let timelines = ["0", "1"].map(timeline).concat();
    for text in texts.split(' ') {
        assert!(timelines.contains(text), "{text} never occurred in {scenario}");
    }
}

#[test]
fn each_altered_field_is_rejected_without_a_violation() {
    assert_timelines_contain(
        "altered-fields",
        "undecodable bad-signature delegation-forged delegation-expired delegation-not-yet from-the-future \
         lifetime-too-long other-destination other-transaction holder-signature holder-delegation",
    );
}

#[test]
fn edge_sequences_get_every_verdict() {
    // The number is the highest sequence, `u64::MAX`.
    assert_timelines_contain("edge-sequences", "first advance late replay fork stale #18446744073709551615");
}

#[test]
fn a_node_without_a_store_refuses_its_calls() {
    assert_timelines_contain("no-store", "storage-unavailable");
}

#[test]
#[ignore = "exhaustive: sends 66,000 transactions"]
fn exhaustive_calls_beyond_a_full_batch_are_refused_as_overloaded() {
    let output = groundhog(&["run", "full-batch", "-v"]);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stdout(&output));
    let text = stdout(&output);
    assert!(text.lines().any(|line| line.starts_with("  refusals") && line.contains("overloaded")), "{text}");
}

#[test]
fn invalid_hostile_actions_are_rejected() {
    let plan = hostile_plan("0");
    for (valid, invalid, message) in [
        (r#""hostile": "mail""#, r#""hostile": "post""#, "unknown variant `post`"),
        (r#""hostile": "mail""#, r#""hostile": "mail", "rate": 1"#, "unknown variant `rate`"),
        (r#""do": "flood""#, r#""do": "flood", "stamp_ms": 1"#, "a hostile flood must"),
    ] {
        assert_exit(&replay(&plan.replace(valid, invalid)), exit::ERROR, message);
    }
}
