//! Selects the *items* of a plan, which are its actions and faults, and builds candidates without them.
//!
//! Removing a crash renumbers the node's later incarnations, so a fault aimed at one of them might never
//! trigger. A removal therefore gives up to two candidates: one with adjusted incarnation numbers, and one
//! with the old numbers.

use super::CandidateResult;
use super::node_ids::{nodes_of_action, nodes_of_fault};
use crate::plan::{Fault, FaultKind, Plan, When};
use crate::sorted::{SharedSort, SortedMap, SortedSet};
use crate::units::{ActionId, FaultId, Life, NodeId, SimTime};

/// How long a run continues past the time of the violation after a removal.
const SLACK_US: u64 = 10_000;

/// An action or fault that can be removed from a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Item {
    Action(ActionId),
    Fault(FaultId),
}

/// All items in the order in which they occurred. Faults that never began come last.
pub(super) fn items_by_time(plan: &Plan, run: &CandidateResult) -> Vec<Item> {
    let actions = plan.actions.iter().map(|action| (SimTime::from_us(action.at_us), Item::Action(action.id)));
    let faults = plan.faults.iter().map(|fault| {
        let began = run.began.get(&fault.id).copied();
        (began.unwrap_or(SimTime(u64::MAX)), Item::Fault(fault.id))
    });
    let in_order: SortedSet<(SimTime, Item)> = actions.chain(faults).collect();
    in_order.into_iter().map(|(_, item)| item).collect()
}

pub(super) fn all_faults(plan: &Plan) -> SortedSet<Item> {
    plan.faults.iter().map(|fault| Item::Fault(fault.id)).collect()
}

/// The items whose set of nodes satisfies `is_wanted`.
pub(super) fn items_by_nodes(plan: &Plan, is_wanted: impl Fn(&SortedSet<NodeId>) -> bool) -> SortedSet<Item> {
    let actions = plan.actions.iter().filter(|action| is_wanted(&nodes_of_action(plan, action)));
    let faults = plan.faults.iter().filter(|fault| is_wanted(&nodes_of_fault(plan, fault)));
    actions.map(|action| Item::Action(action.id)).chain(faults.map(|fault| Item::Fault(fault.id))).collect()
}

/// The plan's actions grouped by kind, smallest group first.
pub(super) fn actions_by_kind(plan: &Plan) -> Vec<SortedSet<Item>> {
    let mut kinds: SortedMap<String, SortedSet<Item>> = SortedMap::new();
    for action in &plan.actions {
        let kind = action.act.common().kind.clone();
        kinds.entry(kind).or_default().insert(Item::Action(action.id));
    }
    let mut kinds: Vec<SortedSet<Item>> = kinds.into_values().collect();
    kinds.order_by_key(SortedSet::len);
    kinds
}

/// The faults that did not take effect in `run`.
pub(super) fn faults_that_never_began(plan: &Plan, run: &CandidateResult) -> SortedSet<Item> {
    let never_began = plan.faults.iter().filter(|fault| !run.began.contains_key(&fault.id));
    never_began.map(|fault| Item::Fault(fault.id)).collect()
}

/// Candidates without the `removed` items: first with adjusted incarnation numbers, then unadjusted if that
/// differs.
pub(super) fn candidates_without(plan: &Plan, run: &CandidateResult, removed: &SortedSet<Item>) -> Vec<Plan> {
    let mut reduced = plan.clone();
    reduced.actions.retain(|action| !removed.contains(&Item::Action(action.id)));
    reduced.faults.retain(|fault| !removed.contains(&Item::Fault(fault.id)));
    if !removed.is_empty()
        && let Some(violation_at) = violation_while_draining(plan, run)
    {
        // Removing an item shrinks the backlog, so the run could stop before the violation, and the item
        // would seem necessary. To prevent that, move the planned end past the violation.
        reduced.end_us = violation_at.as_us() + SLACK_US;
    }
    let mut adjusted = reduced.clone();
    let removed_faults: Vec<&Fault> =
        plan.faults.iter().filter(|fault| removed.contains(&Item::Fault(fault.id))).collect();
    for fault in &mut adjusted.faults {
        adjust_incarnation(fault, &removed_faults, run);
    }
    if adjusted == reduced { vec![reduced] } else { vec![adjusted, reduced] }
}

/// The time of the violation, if it is after the plan's end and before the run's. A run continues past the
/// plan's `end_us` until its backlog has drained.
fn violation_while_draining(plan: &Plan, run: &CandidateResult) -> Option<SimTime> {
    let violation_at = run.broken.as_ref()?.at;
    let planned_end = SimTime::from_us(plan.end_us);
    let run_end = run.covered;
    (planned_end < violation_at && violation_at < run_end).then_some(violation_at)
}

/// Lowers the incarnation that a fault is aimed at by the number of removed crashes that preceded it on its
/// node.
fn adjust_incarnation(fault: &mut Fault, removed_faults: &[&Fault], run: &CandidateResult) {
    let Some(began) = run.began.get(&fault.id) else { return };
    let (When::Operation { node, life, .. }
    | When::Step { node, life, .. }
    | When::Result { node, life, .. }
    | When::Poll { node, life, .. }) = &mut fault.at
    else {
        return;
    };
    let earlier_crashes = removed_faults.iter().filter(|removed| {
        let crashes_node = matches!(&removed.kind, FaultKind::Crash { node: crashed, .. } if crashed == node);
        crashes_node && run.began.get(&removed.id).is_some_and(|crashed_at| crashed_at < began)
    });
    let lost_incarnations = u32::try_from(earlier_crashes.count()).unwrap_or(u32::MAX);
    *life = Life(life.0.saturating_sub(lost_incarnations));
}
