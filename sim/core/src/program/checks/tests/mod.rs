//! Tests the default invariants of a `Program` on short event sequences at the edges of each guarantee.

mod harness;

use super::{Accepted, AcceptedAsGuaranteed, ActedOnce, Explained, RefusalBound};
use harness::Input::{self, Act, AtMs, AtNode, Challenge, Crash, Lose, Refuse, RefuseInOrder, Take};
use harness::{FIRST, FOURTH, OTHER_NODE, RECEIVER, REPLAY, RETRY, SECOND, THIRD, holds, plan_with};
use serde_json::json;

#[test]
fn the_scope_decides_whether_another_node_may_act_again() {
    assert!(holds::<ActedOnce>(&json!({}), &[Act(FIRST), Act(SECOND)]));
    assert!(!holds::<ActedOnce>(&json!({}), &[Act(FIRST), Crash, Act(REPLAY)]));
    let elsewhere = [Act(FIRST), AtNode(OTHER_NODE), Act(REPLAY)];
    assert!(holds::<ActedOnce>(&json!({}), &elsewhere));
    assert!(!holds::<ActedOnce>(&json!({ "scope": "group" }), &elsewhere));
}

fn holds_with_100_ms_horizon(inputs: &[Input]) -> bool {
    holds::<ActedOnce>(&json!({ "horizon_ms": 100 }), inputs)
}

#[test]
fn a_horizon_ends_1_ms_early_to_allow_for_clock_resolution() {
    assert!(!holds_with_100_ms_horizon(&[Act(FIRST), AtMs(98), Act(REPLAY)]));
    assert!(holds_with_100_ms_horizon(&[Act(FIRST), AtMs(99), Act(REPLAY)]));
}

#[test]
fn a_horizon_starts_when_the_packet_is_taken() {
    assert!(holds_with_100_ms_horizon(&[Take(FIRST), AtMs(30), Act(FIRST), AtMs(100), Act(REPLAY)]));
}

#[test]
fn a_packet_that_a_crash_discards_starts_no_horizon() {
    // The horizon starts at 30 ms, so it forbids the act at 100 ms.
    let inputs = [Take(FIRST), Crash, AtMs(30), Take(REPLAY), Act(REPLAY), AtMs(100), Act(REPLAY)];
    assert!(!holds_with_100_ms_horizon(&inputs));
}

#[test]
fn an_act_after_the_horizon_starts_a_new_horizon() {
    assert!(!holds_with_100_ms_horizon(&[Act(FIRST), AtMs(200), Act(REPLAY), AtMs(250), Act(REPLAY)]));
}

#[test]
fn by_default_a_refusal_starts_no_new_horizon() {
    assert!(holds_with_100_ms_horizon(&[Act(FIRST), AtMs(80), Refuse(REPLAY), AtMs(160), Act(REPLAY)]));
}

#[test]
fn only_a_timely_duplicate_at_the_acting_node_renews_the_horizon() {
    let guarantee = json!({ "horizon_ms": 100, "horizon_from": "last-seen", "scope": "group" });
    let may_act_again_after_refusal = |refusing_node, refused_at_ms| {
        holds::<ActedOnce>(
            &guarantee,
            &[
                Act(FIRST),
                AtNode(refusing_node),
                AtMs(refused_at_ms),
                Refuse(REPLAY),
                AtNode(RECEIVER),
                AtMs(160),
                Act(REPLAY),
            ],
        )
    };
    // A refusal at 80 ms extends the horizon past the second act at 160 ms. One at another node, or after the
    // horizon has ended, does not.
    assert!(!may_act_again_after_refusal(RECEIVER, 80));
    assert!(may_act_again_after_refusal(OTHER_NODE, 80));
    assert!(may_act_again_after_refusal(RECEIVER, 120));
}

#[test]
fn a_replay_or_a_challenge_does_not_explain_a_message() {
    // The other three messages are explained, so the result depends on the first.
    let holds = |input| holds::<Explained>(&json!({}), &[Lose(SECOND), Refuse(THIRD), Act(FOURTH), input]);
    assert!(holds(Act(FIRST)));
    assert!(!holds(Act(REPLAY)));
    assert!(!holds(Challenge(FIRST)));
}

#[test]
fn only_new_packets_in_order_must_be_accepted() {
    assert!(holds::<Accepted>(&json!({}), &[Refuse(FIRST)]));
    assert!(!holds::<Accepted>(&json!({}), &[RefuseInOrder(FIRST)]));
    assert!(holds::<AcceptedAsGuaranteed>(&json!({ "new_packets": "may-refuse" }), &[RefuseInOrder(FIRST)]));
    // Another node accepted a copy first, which justifies the refusal only with group scope.
    let acted_elsewhere = [AtNode(OTHER_NODE), Act(REPLAY), AtNode(RECEIVER), RefuseInOrder(FIRST)];
    assert!(holds::<AcceptedAsGuaranteed>(&json!({ "scope": "group" }), &acted_elsewhere));
    // This guarantee keeps the default scope. Its horizon does not matter here.
    let with_node_scope = json!({ "horizon_ms": 5 });
    assert!(!holds::<AcceptedAsGuaranteed>(&with_node_scope, &acted_elsewhere));
}

#[test]
fn challenges_are_permitted_after_a_boot_and_their_retries_must_be_accepted() {
    let holds =
        |inputs: &[Input]| holds::<AcceptedAsGuaranteed>(&json!({ "new_packets": "challenge" }), inputs);
    // A node may challenge until it accepts a packet, and again after a crash.
    assert!(holds(&[Challenge(FIRST), Challenge(SECOND), Act(RETRY), Crash, Challenge(THIRD)]));
    assert!(holds(&[Challenge(FIRST), Crash, Challenge(RETRY)]));
    // In the same boot, it must accept the retry, and must not challenge a sender that it has accepted.
    assert!(!holds(&[Challenge(FIRST), Challenge(RETRY)]));
    assert!(!holds(&[Challenge(FIRST), RefuseInOrder(RETRY)]));
    assert!(!holds(&[Act(FIRST), Challenge(SECOND)]));
}

#[test]
fn the_refusal_bound_counts_only_messages_that_are_never_acted_on() {
    let holds = |max_micropercent: u64, inputs: &[Input]| {
        holds::<RefusalBound>(&json!({ "max_refused_micropercent": max_micropercent }), inputs)
    };
    // One refusal in four messages is exactly 25 %.
    let one_of_four = [Refuse(FIRST), Act(SECOND), Act(THIRD), Act(FOURTH)];
    assert!(holds(25_000_000, &one_of_four));
    assert!(!holds(24_999_999, &one_of_four));
    // Refused replays and duplicates do not count, nor does a refusal whose retry is accepted.
    assert!(holds(0, &[Refuse(REPLAY), Act(SECOND), Refuse(SECOND)]));
    assert!(holds(0, &[Refuse(FIRST), Act(RETRY)]));
    // The node challenges a packet and refuses a duplicate of that packet. The retry is lost, so the node
    // never decides the message, and no refusal counts.
    assert!(holds(0, &[Challenge(FIRST), Refuse(FIRST), Lose(FIRST)]));
    // If the retry arrives and is refused, that refusal counts.
    assert!(!holds(0, &[Challenge(FIRST), Refuse(RETRY)]));
}

#[test]
fn a_plan_with_an_invalid_guarantee_is_rejected() {
    for (guarantee, expected) in [
        (json!({ "scope": "world" }), "unknown variant `world`"),
        (json!({ "horizon": 1 }), "unknown field `horizon`"),
        (json!({ "horizon_ms": u64::MAX }), "from 0 to 604800000"),
        (json!({ "max_refused_micropercent": -1 }), "from 0 to 100"),
    ] {
        let error = plan_with(&guarantee).check().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
