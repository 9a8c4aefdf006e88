//! Tests that every message is dispatched exactly once: directly, relayed, reordered or replayed.

use crate::support::{action_at, burst, crash_of, idle_plan, instant_fault, outcome_of, record_passing_run};
use groundhog_core::plan::fault::Death;
use groundhog_engine::streams::key::Class;
use groundhog_sim::units::{ActionId, FaultId, NodeId};
use groundhog_streams::workload::acts::{Act, FrameName, Replay};

#[test]
fn every_message_of_a_quiet_world_is_dispatched_once() {
    let mut plan = idle_plan(3);
    plan.actions.push(burst(50, Class::Application).from(NodeId(0)).to(NodeId(1)).at_us(100_000).with_id(0));
    plan.actions.push(burst(50, Class::Control).from(NodeId(1)).to(NodeId(2)).at_us(100_000).with_id(1));
    let outcome = outcome_of(&plan);
    assert!(outcome.has_passed(), "{:#?}", outcome.violations);
    assert_eq!((outcome.intended, outcome.dispatched), (100, 100));
}

#[test]
fn a_relay_forwards_messages_and_writes_nothing() {
    let mut plan = idle_plan(3);
    let action = burst(40, Class::E2e).from(NodeId(0)).to(NodeId(2)).at_us(100_000).via(NodeId(1)).with_id(0);
    plan.actions.push(action);
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.outcome.dispatched, 40);
    assert_eq!(recorded.events_at(NodeId(1), "relay").count(), 40);
    assert_eq!(recorded.events_at(NodeId(1), "transition").count(), 0, "a relay's tables never change");
    assert_eq!(recorded.events_at(NodeId(2), "dispatch").count(), 40);
}

#[test]
fn frames_of_unordered_channels_are_admitted_once_each() {
    let mut plan = idle_plan(2);
    plan.links[0].ordered = false;
    plan.links[0].jitter_us = 5_000;
    plan.actions.push(burst(100, Class::Storage).from(NodeId(0)).to(NodeId(1)).at_us(100_000).with_id(0));
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.outcome.dispatched, 100);
    assert!(
        recorded.outcome.counted("verdicts", "late") > 0,
        "some overtake others: {:?}",
        recorded.outcome.figures["verdicts"]
    );
}

struct PlannedReplay {
    at_us: u64,
    attacker: NodeId,
    frame: FrameName,
    /// The lane to send it on, if not its own.
    lane: Option<Class>,
}

#[test]
fn a_replayed_frame_is_never_dispatched_again() {
    let mut plan = idle_plan(3);
    plan.actions.push(burst(20, Class::Storage).from(NodeId(0)).to(NodeId(1)).at_us(100_000).with_id(0));
    let origin = NodeId(0);
    let destination = NodeId(1);
    let third_node = NodeId(2);
    let class = Class::Storage;
    let frame = FrameName { origin, destination, class, sequence: 7, copy: 0 };
    // Replays by the origin, on another lane and by a third node, before and after the receiver's restart.
    // The last frame was never recorded.
    let never_sent = FrameName { sequence: 999, ..frame };
    let replays = [
        PlannedReplay { at_us: 200_000, attacker: origin, frame, lane: None },
        PlannedReplay { at_us: 210_000, attacker: origin, frame, lane: Some(Class::Control) },
        PlannedReplay { at_us: 220_000, attacker: third_node, frame, lane: None },
        PlannedReplay { at_us: 600_000, attacker: origin, frame, lane: None },
        PlannedReplay { at_us: 610_000, attacker: third_node, frame, lane: Some(Class::E2e) },
        PlannedReplay { at_us: 620_000, attacker: origin, frame: never_sent, lane: None },
    ];
    for (id, PlannedReplay { at_us, attacker, frame, lane }) in (1..).zip(replays) {
        let act = Act::Replay(Replay::of(frame, destination, lane));
        plan.actions.push(action_at(ActionId(id), at_us, attacker, act));
    }
    let crash = crash_of(NodeId(1), Death::Power, 10_000);
    plan.faults.push(instant_fault(FaultId(0), 400_000, crash));
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.events("dispatch").count(), 20);
    let arrived = recorded.events("arrive").filter(|line| line.text.contains("from an attacker")).count();
    let unverified = recorded.events("unverified").count();
    assert_eq!(arrived + unverified, 5, "each recorded frame is sent again");
    assert_eq!(
        recorded.outcome.counted("verdicts", "replay"),
        arrived as u64,
        "{:?}",
        recorded.outcome.figures["verdicts"]
    );
    // The attacker could not replay the frame that was never sent.
    assert_eq!(recorded.events("no-replay").count(), 1);
}
