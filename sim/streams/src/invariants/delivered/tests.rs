//! Tests of `streams/delivered`.

use super::{Delivered, SETTLING_NS};
use crate::event::loss;
use crate::invariants::fake::*;
use crate::invariants::prelude::*;
use crate::model::LacksSlot;
use crate::workload::ring::{LinkTemplate, RingPlan};
use crate::world::SET_UP_BEFORE_MS;
use crate::{Config, Own};
use groundhog_core::plan::{LinkPlan, Plan as RunPlan};

fn plan() -> RunPlan {
    plan_of_a_burst(SENDER, RECEIVER, 3)
}

/// Only messages between ready nodes are checked, and a restart leaves a node ready.
fn ledger_with_ready_nodes(plan: RunPlan) -> Ledger {
    let mut ledger = Ledger::checking(Delivered::ID, plan);
    ledger.restarted(SENDER);
    ledger.restarted(RECEIVER);
    ledger
}

fn send(ledger: &mut Ledger, number: u32) {
    ledger.event(&Event::World(World::Intended {
        message: message(number),
        node: NodeId(SENDER),
        to: NodeId(RECEIVER),
        lane: Class::Application.into(),
    }));
}

fn lose_at_sender(ledger: &mut Ledger, number: u32, cause: LossCause) {
    ledger.event(&Event::World(World::NotSent { message: message(number), node: NodeId(SENDER), cause }));
}

/// Sends three messages, of which only message 1 is due. Message 0 is sent before the faults end, and message
/// 2 within the settling time.
fn ledger_with_due_message(plan: RunPlan) -> Ledger {
    let mut ledger = ledger_with_ready_nodes(plan);
    send(&mut ledger, 0);
    ledger.event(&Event::World(World::Quiesced));
    send(&mut ledger, 2);
    ledger.wait_us(SETTLING_NS / 1_000);
    send(&mut ledger, 1);
    ledger
}

#[test]
fn dispatching_the_due_message_is_enough() {
    let mut ledger = ledger_with_due_message(plan());
    ledger.message_dispatched(message(1), &first_transaction());
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_due_message_may_be_lost_only_for_a_permitted_cause() {
    // If the caller gave up waiting, the loss is not the protection's fault.
    for (cause, expected_violations) in
        [(loss::CALLER_GONE, 0), (loss::FAILED_BATCH, 1), (loss::UNVERIFIED, 1)]
    {
        let mut ledger = ledger_with_due_message(plan());
        lose_at_sender(&mut ledger, 1, cause);
        assert_eq!(ledger.finish().len(), expected_violations, "{}", cause.id());
    }
}

#[test]
fn a_missing_route_is_excused_only_at_a_member_that_lacks_a_slot() {
    for (member, lacks_slot, expected_violations) in
        [(SENDER, true, 0), (SENDER, false, 1), (RECEIVER, true, 1)]
    {
        let mut ledger = ledger_with_due_message(plan());
        ledger.observe(member, &LacksSlot(lacks_slot));
        lose_at_sender(&mut ledger, 1, loss::NO_ROUTE);
        assert_eq!(ledger.finish().len(), expected_violations, "node {member}, {lacks_slot}");
    }
}

#[test]
fn a_hop_budget_excuses_only_a_message_that_has_spent_it() {
    // With four nodes, three hops reach any of them.
    for (hop_budget, hops, expected_violations) in [(2, 2, 0), (2, 1, 1), (3, 3, 1)] {
        let links = LinkTemplate {
            latency_us: (1, 1),
            jitter_us: (0, 0),
            bandwidth_bytes_per_s: (0, 0),
            channels: (1, 1),
            ordered_per_mille: 0,
            loss_per_mille: 0,
            duplicate_per_mille: 0,
        };
        let ring =
            RingPlan { successors: 1, maintenance_ms: 1, hop_budget, hand_off_ms: 0, outside: vec![], links };
        let mut plan = plan();
        plan.own.change(|own: &mut Own| own.ring = Some(ring));
        let mut ledger = ledger_with_due_message(plan);
        let message = Some(message(1));
        let node = NodeId(SENDER);
        ledger.event(&Event::Seen(Observed::Routed { message, node, next: NodeId(0), hops, stale: false }));
        lose_at_sender(&mut ledger, 1, loss::HOP_BUDGET);
        assert_eq!(ledger.finish().len(), expected_violations, "{hops} of {hop_budget}");
    }
}

#[test]
fn only_the_due_message_is_reported_if_none_is_dispatched() {
    let descriptions = ledger_with_due_message(plan()).finish();
    assert_eq!(descriptions.len(), 1);
    // `0#1` is message 1 of action 0.
    assert!(
        descriptions[0].starts_with("application message 0#1 from node 1 to node 3 was not"),
        "{descriptions:?}"
    );
}

#[test]
fn a_lossy_link_excuses_only_the_frames_that_it_carried() {
    for (lossy_end, expected_violations) in [(RECEIVER, 0), (2, 1)] {
        let mut plan = plan();
        plan.links =
            vec![LinkPlan { loss_per_mille: 100, ..LinkPlan::plain(NodeId(SENDER), NodeId(lossy_end), 1) }];
        let mut ledger = ledger_with_due_message(plan);
        let frame = FrameNumber(0);
        let message = Some(message(1));
        ledger.frame_sent(frame, message, 0, Class::Application);
        ledger.event(&Event::World(World::FrameLost { frame, message, cause: LossCause::LINK_LOSS }));
        assert_eq!(ledger.finish().len(), expected_violations, "{lossy_end}");
    }
}

/// A flush fails at the sender, and then the faults end.
fn ledger_after_disk_error() -> Ledger {
    let mut ledger = ledger_with_ready_nodes(plan());
    ledger.disk_answered(SENDER, DiskOperation::Flush, Some(DiskErrorKind::Io));
    ledger.event(&Event::World(World::Quiesced));
    ledger
}

fn lose_due_message_with_its_batch(ledger: &mut Ledger) {
    ledger.wait_us(SETTLING_NS / 1_000);
    send(ledger, 1);
    lose_at_sender(ledger, 1, loss::FAILED_BATCH);
}

#[test]
fn a_disk_error_explains_the_first_failure_after_it() {
    let mut ledger = ledger_after_disk_error();
    lose_due_message_with_its_batch(&mut ledger);
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_disk_error_does_not_explain_a_failure_after_the_rollback() {
    let mut ledger = ledger_after_disk_error();
    // The loss of message 0 shows that the batch which met the error has been rolled back.
    lose_at_sender(&mut ledger, 0, loss::FAILED_BATCH);
    lose_due_message_with_its_batch(&mut ledger);
    assert_eq!(ledger.finish().len(), 1);
}

#[test]
fn a_delegation_may_expire_while_its_message_is_in_flight() {
    // The message is sent after the settling time, and so is rejected about 10 ms into the run. The first
    // delegation is issued `SET_UP_BEFORE_MS` before the run, so it expires 5 ms or 900 ms into it.
    for (lifetime_ms, reason, expected_violations) in [
        (SET_UP_BEFORE_MS + 5, "delegation-expired", 0),
        (SET_UP_BEFORE_MS + 900, "delegation-expired", 1),
        // An expired delegation justifies no other reason. `expired` refers to the transaction itself.
        (SET_UP_BEFORE_MS + 5, "expired", 1),
        (SET_UP_BEFORE_MS + 5, "bad-signature", 1),
    ] {
        let mut plan = plan();
        plan.config.change(|config: &mut Config| config.delegation_lifetime_ms = lifetime_ms);
        let mut ledger = ledger_with_due_message(plan);
        let life = ledger.life(RECEIVER);
        let node = NodeId(RECEIVER);
        ledger.event(&Event::Seen(Observed::Unverified { message: Some(message(1)), node, life, reason }));
        assert_eq!(ledger.finish().len(), expected_violations, "{lifetime_ms}, {reason}");
    }
}
