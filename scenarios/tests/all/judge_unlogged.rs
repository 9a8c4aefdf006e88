//! A node that is killed in a burst has admitted messages that it never logged. `groundhog judge` reports the
//! resulting differences as unexplained, and still fails a node that the gap cannot excuse.

use crate::common::exit;
use crate::judge_logs::{answer_fields, assert_reports_once, judge};
use serde_json::json;
use std::process::Output;

/// The node logs sequence 1 and is killed. It then observes each `(sequence, stamp_ms, verdict)`.
fn judge_after_kill(protection: &str, first_stamp_ms: u64, later: &[(u64, u64, &str)]) -> Output {
    let message = |at_ms: u64, (sequence, stamp_ms, observed): (u64, u64, &str)| {
        let action = match protection {
            "guard" => "do=receive from=a".to_owned(),
            _ => format!("do=admit origin=a destination=me class=e2e via=self digest={sequence}"),
        };
        format!("at_ms={at_ms} {action} sequence={sequence} stamp_ms={stamp_ms} observed={observed}\n")
    };
    let mut log = message(1_000, (1, first_stamp_ms, "accept")) + "at_ms=2000 do=restart\n";
    log.extend(later.iter().map(|later| message(3_000, *later)));
    judge(&[protection], &log)
}

#[test]
fn the_refusal_of_an_unlogged_admission_is_unexplained() {
    for (protection, refusal) in
        [("guard", "floor"), ("streams", "replay"), ("streams", "false"), ("guard", "denied")]
    {
        let output = judge_after_kill(protection, 1_000, &[(2, 1_001, refusal), (3, 3_000, "accept")]);
        assert_reports_once(&output, exit::INCOMPLETE, "the log does not explain 1 observed verdict");
        assert_eq!(json!(answer_fields(&output, "agrees")), json!([true, null, null, true]));
        assert_eq!(json!(answer_fields(&output, "unexplained")), json!([null, null, true, null]));
    }
    // The sender's clock is 2 s ahead.
    assert_reports_once(
        &judge_after_kill("guard", 3_000, &[(2, 3_001, "floor")]),
        exit::INCOMPLETE,
        "explain",
    );
}

#[test]
fn an_accepted_replay_still_fails() {
    for protection in ["guard", "streams"] {
        // The original is in the log, or is the unlogged message that the node has just refused.
        for sequence in [1, 2] {
            let later = [(2, 1_000, "reject"), (sequence, 1_000, "accept")];
            let output = judge_after_kill(protection, 1_000, &later);
            assert_reports_once(&output, exit::FAILED, "line 4: observed `accept`");
            assert_eq!(answer_fields(&output, "agrees")[3], false);
        }
    }
}

#[test]
fn a_refusal_that_no_unlogged_admission_can_cause_still_fails() {
    for (protection, later) in [
        // Signed after the restart.
        ("guard", (2, 2_500, "floor")),
        ("streams", (2, 2_500, "replay")),
        // Another reason.
        ("guard", (2, 1_001, "future")),
        ("streams", (1, 1_000, "fork")),
    ] {
        assert_reports_once(&judge_after_kill(protection, 1_000, &[later]), exit::FAILED, "disagrees with 1");
    }
    // A new sender's clock is ahead, but the restart was an hour ago.
    let much_later = "at_ms=1 do=restart
        at_ms=3600000 do=receive from=a sequence=1 stamp_ms=3600500 observed=floor";
    assert_reports_once(&judge(&["guard"], much_later), exit::FAILED, "disagrees with 1");
    let without_restart = "at_ms=1 do=receive from=a sequence=1 stamp_ms=1 observed=floor";
    assert_reports_once(&judge(&["guard"], without_restart), exit::FAILED, "disagrees with 1");
}
