//! Shrinking passes that remove things: the time after the failure, items unrelated to it, groups of items,
//! and finally single ones. An *item* is an action or a fault. The passes start from `search.best`, the
//! smallest failing plan so far, and `search.best_run`, its result. `search.try_any` runs candidate plans. If
//! one still fails, it becomes the new best, and its index is returned.
//!
//! Removing a crash renumbers the node's later incarnations (boots, `Life` in the code), so a fault aimed at
//! one of them might never trigger. Each candidate is therefore tried both with adjusted incarnation numbers
//! and unchanged.

use super::search::Search;
use super::{CandidateResult, OutOfTime, nodes, times, values};
use crate::plan::{Crypto, Entry, Fault, FaultKind, Plan, When};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, FaultId, Life, NodeId, SimTime};
use std::iter::successors;

/// The maximum number of candidates in one batch, which bounds memory use.
const MAX_BATCH: usize = 32;

/// With more items than this, the expensive passes wait until the plan is smaller.
const MAX_ITEMS_FOR_COSTLY_PASSES: usize = 24;

/// Up to this many items, most are needed, so removing groups first does not save runs.
const MAX_ITEMS_WITHOUT_CHUNKS: usize = 8;

/// The first chunk size in a plan with few items. A *chunk* is a group of consecutive items that are removed
/// together.
const SMALL_CHUNK_SIZE: usize = 4;

/// How long a run continues past the time of the violation after a removal.
const SLACK_US: u64 = 10_000;

/// An action or fault that can be removed from a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Item {
    Action(ActionId),
    Fault(FaultId),
}

/// All items in the order in which they occurred. Faults that never began come last.
fn items_by_time(plan: &Plan, run: &CandidateResult) -> Vec<Item> {
    let actions = plan.actions.iter().map(|action| (SimTime::from_us(action.at_us), Item::Action(action.id)));
    let faults = plan.faults.iter().map(|fault| {
        let began = run.began.get(&fault.id).copied();
        (began.unwrap_or(SimTime(u64::MAX)), Item::Fault(fault.id))
    });
    let in_order: SortedSet<(SimTime, Item)> = actions.chain(faults).collect();
    in_order.into_iter().map(|(_, item)| item).collect()
}

fn all_faults(plan: &Plan) -> SortedSet<Item> {
    plan.faults.iter().map(|fault| Item::Fault(fault.id)).collect()
}

/// The items whose set of nodes satisfies `is_wanted`.
fn items_by_nodes(plan: &Plan, is_wanted: impl Fn(&SortedSet<NodeId>) -> bool) -> SortedSet<Item> {
    let actions = plan.actions.iter().filter(|action| is_wanted(&nodes::nodes_of_action(plan, action)));
    let faults = plan.faults.iter().filter(|fault| is_wanted(&nodes::nodes_of_fault(plan, fault)));
    actions.map(|action| Item::Action(action.id)).chain(faults.map(|fault| Item::Fault(fault.id))).collect()
}

/// Candidates without the `removed` items: first with adjusted incarnation numbers, then unadjusted if that
/// differs.
fn candidates_without(plan: &Plan, run: &CandidateResult, removed: &SortedSet<Item>) -> Vec<Plan> {
    let mut reduced = plan.clone();
    reduced.actions.retain(|action| !removed.contains(&Item::Action(action.id)));
    reduced.faults.retain(|fault| !removed.contains(&Item::Fault(fault.id)));
    // A run continues past the plan's `end_us` until its backlog has drained, which is at `run_end`. Removing
    // an item shrinks the backlog, so the run could stop before a violation in that extra time, and the item
    // would seem necessary. To prevent that, move the planned end past the violation.
    let run_end = run.covered;
    let target_violation = &run.broken;
    if let Some(violation) = target_violation
        && SimTime::from_us(plan.end_us) < violation.at
        && violation.at < run_end
        && !removed.is_empty()
    {
        reduced.end_us = violation.at.as_us() + SLACK_US;
    }
    let mut adjusted = reduced.clone();
    let removed_faults: Vec<&Fault> =
        plan.faults.iter().filter(|fault| removed.contains(&Item::Fault(fault.id))).collect();
    for fault in &mut adjusted.faults {
        adjust_incarnation(fault, &removed_faults, run);
    }
    if adjusted == reduced { vec![reduced] } else { vec![adjusted, reduced] }
}

/// Lowers the incarnation that a fault is aimed at by the number of removed crashes that preceded it on its
/// node.
fn adjust_incarnation(fault: &mut Fault, removed_faults: &[&Fault], run: &CandidateResult) {
    let Some(began) = run.began.get(&fault.id) else { return };
    let (When::Operation { node, life, .. } | When::Step { node, life, .. } | When::Poll { node, life, .. }) =
        &mut fault.at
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

/// Cheap steps that remove a lot. They run once, at the start.
pub(super) fn coarse_pass(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    if search.best.protection.is_external() {
        // Try without faults before the plan is shortened. Packets are replayed both after a crash and by the
        // plan's actions. If those actions were cut off first, the crash would be the only source of replays,
        // and the minimal case would keep it even for a bug that needs no crash.
        let faults = all_faults(&search.best);
        try_without(search, &faults)?;
    } else {
        // Keyed hashes give the same verdicts as signatures in a tenth of the time.
        search.try_one(Plan { crypto: Crypto::KeyedHash, ..search.best.clone() })?;
    }
    times::end_after_failure(search)?;

    // Remove the faults that never struck, then all that does not involve the node of the violation.
    let never_began =
        search.best.faults.iter().filter(|fault| !search.best_run.began.contains_key(&fault.id));
    let never_began = never_began.map(|fault| Item::Fault(fault.id)).collect();
    try_without(search, &never_began)?;
    if let Some(node) = search.best_run.broken.as_ref().and_then(|violation| violation.node) {
        let unrelated = items_by_nodes(&search.best, |nodes| !nodes.contains(&node));
        if try_without(search, &unrelated)? {
            nodes::remove_unused(search)?;
        }
    }
    if search.best.protection.is_external() {
        return remove_in_few_runs(search);
    }

    // Remove all faults, then each kind of action as a whole, then ever smaller chunks of what is left.
    let faults = all_faults(&search.best);
    try_without(search, &faults)?;
    for kind in actions_by_kind(&search.best) {
        try_without(search, &kind)?;
    }
    let item_count = items_by_time(&search.best, &search.best_run).len();
    remove_chunks(search, item_count.div_ceil(2))?;
    nodes::remove_unused(search)?;
    times::end_after_failure(search)
}

/// Shrinks the plan of an external program, whose runs are slow. It halves each kind of item repeatedly,
/// assuming that the failure needs about one of each. Faults go first, because every crash starts a process.
fn remove_in_few_runs(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let faults = all_faults(&search.best);
    // After the faults come the kinds of action, the most numerous first.
    for group in std::iter::once(faults).chain(actions_by_kind(&search.best).into_iter().rev()) {
        while keep_half(search, &group)? {}
    }
    let item_count = items_by_time(&search.best, &search.best_run).len();
    if item_count > MAX_ITEMS_WITHOUT_CHUNKS {
        remove_chunks(search, item_count.div_ceil(2))?;
    }
    nodes::remove_unused(search)
}

/// Tries to remove the earlier half of what remains of `group`, or else the later half. Returns whether the
/// plan still failed without one of them.
fn keep_half(search: &mut Search<'_>, group: &SortedSet<Item>) -> Result<bool, OutOfTime> {
    let mut remaining = items_by_time(&search.best, &search.best_run);
    remaining.retain(|item| group.contains(item));
    if remaining.len() < 2 {
        return Ok(false);
    }
    let halves = remaining.chunks(remaining.len().div_ceil(2));
    let candidates = halves
        .flat_map(|half| candidates_without(&search.best, &search.best_run, &half.iter().copied().collect()))
        .collect();
    Ok(search.try_any(candidates)?.is_some())
}

/// Fine-grained removals: items, nodes and links with everything that depends on them, and injected bugs.
pub(super) fn fine_pass(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let item_count = items_by_time(&search.best, &search.best_run).len();
    let size = if item_count > MAX_ITEMS_FOR_COSTLY_PASSES {
        item_count.div_ceil(2)
    } else {
        SMALL_CHUNK_SIZE.min(item_count)
    };
    remove_chunks(search, size)?;
    trim_burst_starts(search)?;
    remove_and_retarget(search)?;
    nodes::remove_unused(search)?;
    single_parts(search)
}

/// Removes each action, fault, node, link and injected bug on its own.
pub(super) fn single_parts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    remove_chunks(search, 1)?;
    remove_each_node(search)?;
    remove_each_link(search)?;
    for index in (0..search.best.bugs.len()).rev() {
        let mut plan = search.best.clone();
        plan.bugs.remove(index);
        search.try_one(plan)?;
    }
    Ok(())
}

/// The plan's actions grouped by kind, smallest group first.
fn actions_by_kind(plan: &Plan) -> Vec<SortedSet<Item>> {
    let mut kinds: SortedMap<Option<String>, SortedSet<Item>> = SortedMap::new();
    for action in &plan.actions {
        // An action is JSON, whose field `do` holds its kind.
        let kind = action.act.fields().get("do").map(ToString::to_string);
        kinds.entry(kind).or_default().insert(Item::Action(action.id));
    }
    let mut kinds: Vec<SortedSet<Item>> = kinds.into_values().collect();
    kinds.sort_by_key(SortedSet::len);
    kinds
}

/// Tries to remove all of `items` at once, and returns whether the failure remained.
fn try_without(search: &mut Search<'_>, items: &SortedSet<Item>) -> Result<bool, OutOfTime> {
    let candidates = candidates_without(&search.best, &search.best_run, items);
    Ok(search.try_any(candidates)?.is_some())
}

/// Removes chunks of consecutive items, halving `size` down to 1, and then single items until none can be
/// removed. By default the latest go first.
fn remove_chunks(search: &mut Search<'_>, mut size: usize) -> Result<(), OutOfTime> {
    while size > 0 {
        let has_removed = remove_chunks_once(search, size)?;
        if size == 1 && !has_removed {
            break;
        }
        size = size.div_ceil(2);
    }
    Ok(())
}

/// Tries to remove each chunk of `size` items once, and returns whether any removal was accepted.
fn remove_chunks_once(search: &mut Search<'_>, size: usize) -> Result<bool, OutOfTime> {
    // Chunks are taken from the end of the list, so the first `untried` items are still to be tried.
    let mut untried = items_by_time(&search.best, &search.best_run).len();
    let mut has_removed = false;
    while untried > 0 {
        let mut items = items_by_time(&search.best, &search.best_run);
        if search.removes_earliest_first {
            items.reverse();
        }
        let mut candidates = Vec::new();
        // The index of the first removed item in each candidate.
        let mut chunk_starts = Vec::new();
        let mut chunk_end = untried.min(items.len());
        while chunk_end > 0 && candidates.len() < MAX_BATCH {
            let chunk_start = chunk_end.saturating_sub(size);
            let removed = items[chunk_start..chunk_end].iter().copied().collect();
            candidates.extend(candidates_without(&search.best, &search.best_run, &removed));
            // A chunk can give two candidates, which then have the same start.
            chunk_starts.resize(candidates.len(), chunk_start);
            chunk_end = chunk_start;
        }
        let accepted = search.try_any(candidates)?;
        has_removed |= accepted.is_some();
        // Continue below the chunk that was removed, or else below the whole batch.
        untried = accepted.map_or(chunk_end, |index| chunk_starts[index]);
    }
    Ok(has_removed)
}

/// Removes the first messages of each burst, such as those sent before any node was ready. A burst sends
/// `count` messages, `every_us` apart. The passes in `values` remove the last ones by lowering the count.
fn trim_burst_starts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    if search.best.actions.len() > MAX_ITEMS_FOR_COSTLY_PASSES {
        return Ok(());
    }
    for index in 0..search.best.actions.len() {
        let plan = &search.best;
        let act = &plan.actions[index].act;
        let count = act.number("count");
        let every_us = act.number("every_us");
        let with_last_messages = |kept: u64| {
            let mut plan = plan.clone();
            let mut fields = act.fields();
            fields.insert("count".to_owned(), kept.into());
            let burst = &mut plan.actions[index];
            burst.at_us = burst.at_us.saturating_add(every_us.saturating_mul(count - kept));
            burst.act = Entry::of(&fields);
            plan
        };
        let powers_of_two = successors(Some(1_u64), |kept| kept.checked_mul(2));
        let candidates = powers_of_two.take_while(|kept| *kept < count).map(with_last_messages).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// Removes single items while shifting the triggers of the remaining faults slightly, because removing a
/// message renumbers the operations after it.
fn remove_and_retarget(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let items = items_by_time(&search.best, &search.best_run);
    if items.len() > MAX_ITEMS_FOR_COSTLY_PASSES {
        return Ok(());
    }
    for item in items.into_iter().rev() {
        let reduced = candidates_without(&search.best, &search.best_run, &SortedSet::from([item]));
        let mut retargeted: Vec<Plan> =
            reduced.iter().flat_map(|plan| times::with_shifted_triggers(plan, &search.best_run)).collect();
        // A replay identifies its packet by number. Removing an action renumbers the packets that were sent
        // after it, so also try with these numbers lowered by the action's packet count.
        if let Some(action) = search.best.actions.iter().find(|action| item == Item::Action(action.id)) {
            let removed_packets = action.act.number("count");
            retargeted.extend(
                reduced.iter().filter_map(|plan| values::with_lower_packet_numbers(plan, removed_packets)),
            );
        }
        search.try_any(retargeted)?;
    }
    Ok(())
}

/// Removes each node, together with the items that refer to it.
fn remove_each_node(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for node in (0..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let removed = items_by_nodes(plan, |nodes| nodes.contains(&node));
        let reduced = candidates_without(plan, &search.best_run, &removed);
        search.try_any(reduced.iter().map(|plan| nodes::without_node(plan, node)).collect())?;
    }
    Ok(())
}

/// Removes each link: alone if possible, and otherwise with the items that refer to both of its ends.
fn remove_each_link(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for index in (0..search.best.links.len()).rev() {
        let plan = &search.best;
        let ends = [plan.links[index].a, plan.links[index].b];
        let removed = items_by_nodes(plan, |nodes| ends.iter().all(|end| nodes.contains(end)));
        let mut reduced = candidates_without(plan, &search.best_run, &removed);
        reduced.insert(0, plan.clone());
        for plan in &mut reduced {
            plan.links.remove(index);
        }
        search.try_any(reduced)?;
    }
    Ok(())
}

/// Drops what begins after `limit_us`, and ends at `limit_us` what would end later. `quiesce_us` is the time
/// by which all faults must have ended.
pub(super) fn truncated_at(plan: &Plan, limit_us: u64) -> Plan {
    let end_us = limit_us.max(1).min(plan.end_us);
    let quiesce_us = plan.quiesce_us.min(end_us);
    let mut truncated = Plan { end_us, quiesce_us, ..plan.clone() };
    truncated.actions.retain(|action| action.at_us <= end_us);
    truncated.faults.retain(|fault| !matches!(fault.at, When::Time { us } if us > quiesce_us));
    for fault in &mut truncated.faults {
        fault.until_us = fault.until_us.map(|until_us| until_us.min(quiesce_us));
    }
    truncated
}
