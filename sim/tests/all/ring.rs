//! Tests nodes on a ring: discovery without a list of links, routing through members, and joins and leaves.

use crate::support::ring::{SECOND_US, act, ring_plan, with_route};
use crate::support::{RecordedRun, assert_held, burst, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Fault, FaultKind, LinkFault, Plan, When};
use groundhog_sim::streams::{Act, Own, Route};
use groundhog_sim::units::{FaultId, NodeId};
use std::collections::BTreeMap;

/// Adds one message from every node to every other at `at_us`.
fn send_all_to_all(plan: &mut Plan, at_us: u64) {
    let nodes = u16::try_from(plan.nodes.len()).unwrap();
    for (from, to) in (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))) {
        if from != to {
            let id = u32::try_from(plan.actions.len()).unwrap();
            plan.actions.push(with_route(
                Route::Ring,
                burst(id, at_us, from, to, Class::ALL[usize::from(to % 4)], 1),
            ));
        }
    }
}

fn recorded(plan: &Plan) -> RecordedRun {
    let recorded = record_run(plan);
    assert_held(&recorded);
    recorded
}

fn run_checked(plan: &Plan) -> Outcome {
    recorded(plan).outcome
}

fn losses(plan: &Plan) -> (u64, BTreeMap<&'static str, u64>) {
    let outcome = run_checked(plan);
    (outcome.dispatched, outcome.losses)
}

#[test]
fn every_node_reaches_every_other_directly_or_through_relays() {
    let mut plan = ring_plan(24);
    send_all_to_all(&mut plan, 5 * SECOND_US);
    let seen = recorded(&plan);
    assert_eq!(seen.outcome.dispatched, 24 * 23);
    assert!(seen.of("relay").count() > 100, "most pairs are not connected");
    let ends = seen.of("connect").count();
    assert!((24 * 3..24 * 23).contains(&ends), "{ends} ends of connections");
}

#[test]
fn members_join_and_leave_with_and_without_a_hand_off() {
    let mut plan = ring_plan(12);
    plan.own.change(|own: &mut Own| own.ring.as_mut().unwrap().outside = vec![NodeId(4)]);
    plan.actions = vec![
        act(0, 2 * SECOND_US, 4, Act::Join {}),
        with_route(Route::OutOfBand, burst(1, 3 * SECOND_US, 4, 9, Class::Control, 1)),
        act(2, 4 * SECOND_US, 5, Act::Leave { hand_off: true }),
        act(3, 4 * SECOND_US, 6, Act::Leave { hand_off: false }),
        act(4, 9 * SECOND_US, 5, Act::Join {}),
        act(5, 9 * SECOND_US, 5, Act::Join {}),
        act(6, 9 * SECOND_US, 6, Act::Join {}),
    ];
    send_all_to_all(&mut plan, 25 * SECOND_US);
    let seen = recorded(&plan);
    assert_eq!(seen.outcome.dispatched, 12 * 11 + 1, "members that rejoined are reachable");
    let at = |kind, node| seen.count_at(node, kind);
    assert_eq!((at("join", 4), at("join", 5), at("join", 6)), (1, 1, 1));
    assert_eq!((at("boot", 4), at("boot", 5), at("died", 6)), (1, 2, 1));
    assert_eq!(seen.outcome.coverage["ring/self-charged"], 1, "the first contact is the receiver's own");
    let by_leave = seen.of("hand-off").filter(|line| line.node == Some(NodeId(5)));
    assert_eq!(by_leave.filter(|line| (4 * SECOND_US..5 * SECOND_US).contains(&line.at.as_us())).count(), 1);
    let of_6 = seen.of("hand-off").filter(|line| line.node == Some(NodeId(6)));
    assert_eq!(
        of_6.filter(|line| (4 * SECOND_US..5 * SECOND_US).contains(&line.at.as_us())).count(),
        0,
        "no hand-off"
    );
}

#[test]
fn absent_members_and_exhausted_hop_budgets_are_reported_as_losses() {
    let mut plan = ring_plan(12);
    plan.own.change(|own: &mut Own| own.ring.as_mut().unwrap().outside = vec![NodeId(4)]);
    plan.actions = vec![with_route(Route::Ring, burst(0, 5 * SECOND_US, 0, 4, Class::E2e, 3))];
    assert_eq!(losses(&plan), (0, BTreeMap::from([("no-route", 3)])));

    let mut plan = ring_plan(24);
    plan.own.change(|own: &mut Own| own.ring.as_mut().unwrap().hop_budget = 1);
    send_all_to_all(&mut plan, 5 * SECOND_US);
    let (dispatched, losses) = losses(&plan);
    assert_eq!(losses.keys().copied().collect::<Vec<_>>(), ["hop-budget"]);
    assert_eq!(dispatched + losses["hop-budget"], 24 * 23);
    assert!(dispatched > 24 * 4, "neighbours are one hop away");
}

#[test]
fn a_partition_splits_the_ring_until_it_heals() {
    let mut plan = ring_plan(8);
    let pairs = (0..8_u16).flat_map(|one| (one + 1..8).map(move |other| (one, other)));
    // Nodes 0 to 3 and nodes 4 to 7 do not reach each other.
    for ((from, to), id) in pairs.filter(|(one, other)| *one < 4 && *other >= 4).zip(0..) {
        let kind = FaultKind::Link {
            from: NodeId(from),
            to: NodeId(to),
            number: None,
            one_way: false,
            fault: LinkFault::Partition,
        };
        plan.faults.push(Fault {
            id: FaultId(id),
            at: When::Time { us: 2 * SECOND_US },
            until_us: Some(10 * SECOND_US),
            kind,
        });
    }
    send_all_to_all(&mut plan, 5 * SECOND_US);
    let (dispatched, losses) = losses(&plan);
    assert_eq!(dispatched, 2 * 4 * 3, "each half is a ring of its own");
    assert_eq!(losses, BTreeMap::from([("no-route", 2 * 4 * 4)]));

    plan.actions.clear();
    send_all_to_all(&mut plan, 13 * SECOND_US);
    assert_eq!(run_checked(&plan).dispatched, 8 * 7);
}

#[test]
fn equal_plans_give_equal_runs_on_a_ring() {
    let mut plan = ring_plan(12);
    plan.actions =
        vec![act(0, 2 * SECOND_US, 3, Act::Leave { hand_off: true }), act(1, 6 * SECOND_US, 3, Act::Join {})];
    send_all_to_all(&mut plan, 4 * SECOND_US);
    assert_eq!(run_checked(&plan).fingerprint, run_checked(&plan).fingerprint);
    assert_eq!(Plan::from_json(&plan.to_json()).unwrap(), plan);
}
