//! Hostile peers provoke the refusals of the link layer, and their plans are validated.

use crate::common::{assert_exit, groundhog, groundhog_in, out};
use std::process::Output;

fn plan(seed: &str) -> String {
    out(&groundhog(&["plan", "hostile-peers", "--seed", seed]))
}

fn replay(plan: &str) -> Output {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("plan.json"), plan).expect("a file");
    groundhog_in(folder.path(), &["replay", "plan.json", "--all", "--json"])
}

#[test]
fn each_kind_of_defect_is_refused_without_a_violation() {
    let timelines =
        ["0", "1", "2", "3"].map(|seed| assert_exit(&replay(&plan(seed)), 0, "unverified")).concat();
    let reasons = "undecodable bad-signature from-the-future expired no-envelope no-such-position too-many-chunks \
                   chunk-length chunk-mismatch too-many-messages peer-full reassembly-full nested-chunk \
                   other-transaction not-mail not-destination holder-signature holder-delegation \
                   malformed-payload other-epoch earlier-life already-acted payload-too-old";
    for reason in reasons.split(' ') {
        assert!(timelines.contains(&format!("{reason}\"")), "{reason} never occurred");
    }
}

/// Asserts that the first seeds of a scenario pass, and that each of the space-separated `texts` is in their timelines.
fn assert_shows(scenario: &str, texts: &str) {
    let timeline = |seed| {
        let plan = out(&groundhog(&["plan", scenario, "--seed", seed]));
        assert_exit(&replay(&plan), 0, "dispatch")
    };
    let timelines = ["0", "1"].map(timeline).concat();
    for text in texts.split(' ') {
        assert!(timelines.contains(text), "{text} never occurred in {scenario}");
    }
}

#[test]
fn each_altered_field_is_rejected_without_a_violation() {
    assert_shows(
        "altered-fields",
        "undecodable bad-signature delegation-forged delegation-expired delegation-not-yet from-the-future \
         lifetime-too-long other-destination other-transaction holder-signature holder-delegation",
    );
}

#[test]
fn edge_sequences_get_every_verdict() {
    assert_shows("edge-sequences", "first advance late replay fork stale #18446744073709551615");
}

#[test]
fn a_node_without_a_store_refuses_its_calls() {
    assert_shows("no-store", "storage-unavailable");
}

#[test]
#[ignore = "exhaustive: sends 66,000 transactions"]
fn calls_beyond_a_full_batch_are_refused_as_overloaded() {
    let output = groundhog(&["run", "full-batch", "-v"]);
    assert_eq!(output.status.code(), Some(0), "{}", out(&output));
    let text = out(&output);
    assert!(text.lines().any(|line| line.starts_with("  refusals") && line.contains("overloaded")), "{text}");
}

#[test]
fn invalid_hostile_actions_are_rejected() {
    let plan = plan("0");
    for (valid, invalid, message) in [
        (r#""hostile": "mail""#, r#""hostile": "post""#, "unknown variant `post`"),
        (r#""hostile": "mail""#, r#""hostile": "mail", "rate": 1"#, "unknown field `rate`"),
        (r#""do": "flood""#, r#""do": "flood", "stamp_ms": 1"#, "a hostile flood must"),
    ] {
        assert_exit(&replay(&plan.replace(valid, invalid)), 2, message);
    }
}
