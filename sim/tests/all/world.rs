//! Tests that every message is dispatched exactly once: directly, relayed, reordered or replayed.

use crate::support::{burst, quiet_plan, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Action, Death, FaultKind};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::streams::{Act, FrameName, Replay};
use groundhog_sim::units::{ActionId, NodeId};

#[test]
fn every_message_of_a_quiet_world_is_dispatched_once() {
    let mut plan = quiet_plan(3);
    plan.actions.push(burst(0, 100_000, 0, 1, Class::Application, 50));
    plan.actions.push(burst(1, 100_000, 1, 2, Class::Control, 50));
    let outcome = run(&plan, RunOptions::default()).expect("the plan runs");
    assert!(outcome.held(), "{:#?}", outcome.violations);
    assert_eq!((outcome.intended, outcome.dispatched), (100, 100));
}

#[test]
fn a_relay_forwards_messages_and_writes_nothing() {
    let mut plan = quiet_plan(3);
    let mut action = burst(0, 100_000, 0, 2, Class::E2e, 40);
    action.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            burst.via = Some(NodeId(1));
        }
    });
    plan.actions.push(action);
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!(recorded.outcome.dispatched, 40);
    assert_eq!(recorded.count_at(1, "relay"), 40);
    assert_eq!(recorded.count_at(1, "transition"), 0, "a relay's tables never change");
    assert_eq!(recorded.count_at(2, "dispatch"), 40);
}

#[test]
fn frames_of_unordered_channels_are_admitted_once_each() {
    let mut plan = quiet_plan(2);
    plan.links[0].ordered = false;
    plan.links[0].jitter_us = 5_000;
    plan.actions.push(burst(0, 100_000, 0, 1, Class::Storage, 100));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!(recorded.outcome.dispatched, 100);
    assert!(
        recorded.outcome.counted("verdicts", "late") > 0,
        "some overtake others: {:?}",
        recorded.outcome.figures["verdicts"]
    );
}

#[test]
fn a_replayed_frame_is_never_dispatched_again() {
    let mut plan = quiet_plan(3);
    plan.actions.push(burst(0, 100_000, 0, 1, Class::Storage, 20));
    let origin = NodeId(0);
    let destination = NodeId(1);
    let class = Class::Storage;
    let frame = FrameName { origin, destination, class, sequence: 7, copy: 0 };
    // Replays by the origin, on another lane and by a third node, before and after the receiver's restart.
    // The last frame was never recorded.
    let never = FrameName { sequence: 999, ..frame };
    let replays = [
        (200_000, 0, frame, None),
        (210_000, 0, frame, Some(Class::Control)),
        (220_000, 2, frame, None),
        (600_000, 0, frame, None),
        (610_000, 2, frame, Some(Class::E2e)),
        (620_000, 0, never, None),
    ];
    for (id, (at_us, node, frame, lane)) in (1..).zip(replays) {
        let act = Act::Replay(Replay::of(frame, NodeId(1), lane));
        plan.actions.push(Action { id: ActionId(id), at_us, node: NodeId(node), act: act.into() });
    }
    let crash = FaultKind::Crash { node: NodeId(1), death: Death::Power, down_us: 10_000, survivors: None };
    plan.faults.push(crate::support::fault(0, 400_000, 400_000, crash));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!(recorded.of("dispatch").count(), 20);
    let arrived = recorded.of("arrive").filter(|line| line.text.contains("replayed")).count();
    let unverified = recorded.of("unverified").count();
    assert_eq!(arrived + unverified, 5, "each recorded frame is sent again");
    assert_eq!(
        recorded.outcome.counted("verdicts", "replay"),
        arrived as u64,
        "{:?}",
        recorded.outcome.figures["verdicts"]
    );
    assert_eq!(recorded.of("no-replay").count(), 1);
}
