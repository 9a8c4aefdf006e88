//! Tests nodes on a ring: discovery without a list of links, routing through members, and joins and leaves.
//!
//! The ring is a Chord overlay. A member that leaves with a *hand-off* announces its departure and hands over
//! its mail; otherwise it disappears as in a crash.

use crate::support::ring::{SECOND_US, ring_burst, ring_plan};
use crate::support::{action_at, burst, fault_during, record_passing_run};
use groundhog_core::plan::fault::FaultKind;
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_engine::streams::key::Class;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::protections::streams::Own;
use groundhog_sim::units::{ActionId, FaultId, NodeId};
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::acts::burst::Route;
use groundhog_streams::workload::ring::RingPlan;
use std::collections::BTreeMap;

/// A node that starts outside the ring.
const NEWCOMER: NodeId = NodeId(4);
/// A member that leaves with a hand-off.
const ORDERLY_LEAVER: NodeId = NodeId(5);
/// A member that leaves without one.
const ABRUPT_LEAVER: NodeId = NodeId(6);

/// Adds one message from every node to every other at `at_us`.
fn send_all_to_all(plan: &mut Plan, at_us: u64) {
    let nodes = u16::try_from(plan.nodes.len()).unwrap();
    for (from, to) in (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))) {
        if from != to {
            let id = u32::try_from(plan.actions.len()).unwrap();
            let class = Class::ALL[usize::from(to % 4)];
            plan.actions.push(ring_burst(1, class, NodeId(from), NodeId(to)).at_us(at_us).with_id(id));
        }
    }
}

/// Changes the ring's settings, which are in the protection's own part of the plan.
fn change_ring(plan: &mut Plan, change: impl FnOnce(&mut RingPlan)) {
    plan.own.change(|own: &mut Own| change(own.ring.as_mut().unwrap()));
}

fn passing_outcome(plan: &Plan) -> Outcome {
    record_passing_run(plan).outcome
}

#[test]
fn every_node_reaches_every_other_directly_or_through_relays() {
    let mut plan = ring_plan(24);
    send_all_to_all(&mut plan, 5 * SECOND_US);
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.outcome.dispatched, 24 * 23);
    assert!(recorded.events("relay").count() > 100, "most pairs are not connected");
    let connection_ends = recorded.events("connect").count();
    // Each node is connected to at least its 3 successors, but not to all 23 other nodes.
    assert!((24 * 3..24 * 23).contains(&connection_ends), "{connection_ends} ends of connections");
}

#[test]
fn members_join_and_leave_with_and_without_a_hand_off() {
    let mut plan = ring_plan(12);
    change_ring(&mut plan, |ring| ring.outside = vec![NEWCOMER]);
    plan.actions = vec![
        action_at(ActionId(0), 2 * SECOND_US, NEWCOMER, Act::Join {}),
        burst(1, Class::Control)
            .from(NEWCOMER)
            .to(NodeId(9))
            .at_us(3 * SECOND_US)
            .route(Route::OutOfBand)
            .with_id(1),
        action_at(ActionId(2), 4 * SECOND_US, ORDERLY_LEAVER, Act::Leave { hand_off: true }),
        action_at(ActionId(3), 4 * SECOND_US, ABRUPT_LEAVER, Act::Leave { hand_off: false }),
        action_at(ActionId(4), 9 * SECOND_US, ORDERLY_LEAVER, Act::Join {}),
        // Joining again while already a member does nothing.
        action_at(ActionId(5), 9 * SECOND_US, ORDERLY_LEAVER, Act::Join {}),
        action_at(ActionId(6), 9 * SECOND_US, ABRUPT_LEAVER, Act::Join {}),
    ];
    send_all_to_all(&mut plan, 25 * SECOND_US);
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.outcome.dispatched, 12 * 11 + 1, "members that rejoined are reachable");
    let count = |kind, node| recorded.events_at(node, kind).count();
    assert_eq!([NEWCOMER, ORDERLY_LEAVER, ABRUPT_LEAVER].map(|node| count("join", node)), [1, 1, 1]);
    assert_eq!(count("boot", NEWCOMER), 1);
    assert_eq!(count("boot", ORDERLY_LEAVER), 2);
    assert_eq!(count("died", ABRUPT_LEAVER), 1);
    assert_eq!(
        recorded.outcome.coverage["ring/self-charged"], 1,
        "the out-of-band message is charged to its receiver's own share"
    );
    let hand_offs_on_leaving = |node| {
        let hand_offs = recorded.events_at(node, "hand-off");
        hand_offs.filter(|line| (4 * SECOND_US..5 * SECOND_US).contains(&line.at.as_us())).count()
    };
    assert_eq!(hand_offs_on_leaving(ORDERLY_LEAVER), 1);
    assert_eq!(hand_offs_on_leaving(ABRUPT_LEAVER), 0);
}

#[test]
fn absent_members_and_exhausted_hop_budgets_are_reported_as_losses() {
    let mut plan = ring_plan(12);
    change_ring(&mut plan, |ring| ring.outside = vec![NEWCOMER]);
    plan.actions = vec![ring_burst(3, Class::E2e, NodeId(0), NEWCOMER).at_us(5 * SECOND_US).with_id(0)];
    let outcome = passing_outcome(&plan);
    assert_eq!((outcome.dispatched, outcome.losses), (0, BTreeMap::from([("no-route", 3)])));

    let mut plan = ring_plan(24);
    change_ring(&mut plan, |ring| ring.hop_budget = 1);
    send_all_to_all(&mut plan, 5 * SECOND_US);
    let Outcome { dispatched, losses, .. } = passing_outcome(&plan);
    assert_eq!(losses.keys().copied().collect::<Vec<_>>(), ["hop-budget"]);
    assert_eq!(dispatched + losses["hop-budget"], 24 * 23);
    assert!(dispatched > 24 * 4, "neighbours are one hop away");
}

#[test]
fn a_partition_splits_the_ring_until_it_heals() {
    let mut plan = ring_plan(8);
    let pairs = (0..8_u16).flat_map(|lower| (lower + 1..8).map(move |higher| (lower, higher)));
    // Nodes 0 to 3 and nodes 4 to 7 do not reach each other.
    for ((from, to), id) in pairs.filter(|(lower, higher)| *lower < 4 && *higher >= 4).zip(0..) {
        let kind = FaultKind::Link {
            from: NodeId(from),
            to: NodeId(to),
            number: None,
            one_way: false,
            fault: LinkFault::Partition,
        };
        plan.faults.push(fault_during(FaultId(id), 2 * SECOND_US..10 * SECOND_US, kind));
    }
    send_all_to_all(&mut plan, 5 * SECOND_US);
    let Outcome { dispatched, losses, .. } = passing_outcome(&plan);
    assert_eq!(dispatched, 2 * 4 * 3, "each half is a ring of its own");
    assert_eq!(losses, BTreeMap::from([("no-route", 2 * 4 * 4)]));

    plan.actions.clear();
    send_all_to_all(&mut plan, 13 * SECOND_US);
    assert_eq!(passing_outcome(&plan).dispatched, 8 * 7);
}

#[test]
fn equal_plans_give_equal_runs_on_a_ring() {
    let mut plan = ring_plan(12);
    plan.actions = vec![
        action_at(ActionId(0), 2 * SECOND_US, NodeId(3), Act::Leave { hand_off: true }),
        action_at(ActionId(1), 6 * SECOND_US, NodeId(3), Act::Join {}),
    ];
    send_all_to_all(&mut plan, 4 * SECOND_US);
    assert_eq!(passing_outcome(&plan).fingerprint, passing_outcome(&plan).fingerprint);
    assert_eq!(Plan::from_json(&plan.to_json()).unwrap(), plan);
}
