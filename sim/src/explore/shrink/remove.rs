//! Shrinking passes that remove things: the time after the failure, items unrelated to it, groups of actions
//! and faults, and finally single ones.
//!
//! Removing a crash renumbers the node's later incarnations, so a fault aimed at one of them might never
//! trigger. Each candidate is therefore tried both with adjusted incarnation numbers and unchanged.

use super::search::Search;
use super::{CandidateResult, OutOfTime, nodes, times, values};
use crate::plan::{Crypto, Entry, Fault, FaultKind, Plan, When};
use crate::units::{ActionId, FaultId, Life, NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

/// The maximum number of candidates in one batch, which bounds memory use.
const MAX_BATCH: usize = 32;

/// With more items than this, the expensive passes wait until the plan is smaller.
const FEW: usize = 24;

/// Up to this many items, most are needed, so removing groups first does not save runs.
const HANDFUL: usize = 8;

/// How long a run continues past the time of the violation after a removal.
const SLACK_US: u64 = 10_000;

/// An action or fault that can be removed from a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Item {
    Action(ActionId),
    Fault(FaultId),
}

/// All items in the order in which they occurred. Faults that never began come last.
fn items(plan: &Plan, seen: &CandidateResult) -> Vec<Item> {
    let actions = plan.actions.iter().map(|action| (SimTime::from_us(action.at_us), Item::Action(action.id)));
    let faults = plan.faults.iter().map(|fault| {
        let began = seen.began.get(&fault.id).copied();
        (began.unwrap_or(SimTime(u64::MAX)), Item::Fault(fault.id))
    });
    let in_order: BTreeSet<(SimTime, Item)> = actions.chain(faults).collect();
    in_order.into_iter().map(|(_, item)| item).collect()
}

/// The items whose set of nodes satisfies `wanted`.
fn items_by_nodes(plan: &Plan, wanted: impl Fn(&BTreeSet<NodeId>) -> bool) -> BTreeSet<Item> {
    let actions = plan.actions.iter().filter(|action| wanted(&nodes::of_action(plan, action)));
    let faults = plan.faults.iter().filter(|fault| wanted(&nodes::of_fault(plan, fault)));
    actions.map(|action| Item::Action(action.id)).chain(faults.map(|fault| Item::Fault(fault.id))).collect()
}

/// Candidates without the `removed` items: first with adjusted incarnation numbers, then unadjusted if that
/// differs.
fn without(plan: &Plan, seen: &CandidateResult, removed: &BTreeSet<Item>) -> Vec<Plan> {
    let mut rest = plan.clone();
    rest.actions.retain(|action| !removed.contains(&Item::Action(action.id)));
    rest.faults.retain(|fault| !removed.contains(&Item::Fault(fault.id)));
    // If the violation comes after the planned end, an item could seem necessary only because it keeps the run draining.
    if let Some(broken) = &seen.broken
        && SimTime::from_us(plan.end_us) < broken.at
        && broken.at < seen.covered
        && !removed.is_empty()
    {
        rest.end_us = broken.at.as_us() + SLACK_US;
    }
    let mut adjusted = rest.clone();
    let removed_faults: Vec<&Fault> =
        plan.faults.iter().filter(|fault| removed.contains(&Item::Fault(fault.id))).collect();
    for fault in &mut adjusted.faults {
        adjust_incarnation(fault, &removed_faults, seen);
    }
    if adjusted == rest { vec![rest] } else { vec![adjusted, rest] }
}

/// Lowers the incarnation that a fault is aimed at by the number of removed crashes that preceded it on its
/// node.
fn adjust_incarnation(fault: &mut Fault, removed_faults: &[&Fault], seen: &CandidateResult) {
    let Some(began) = seen.began.get(&fault.id) else { return };
    let (When::Operation { node, life, .. } | When::Step { node, life, .. } | When::Poll { node, life, .. }) =
        &mut fault.at
    else {
        return;
    };
    let crashes = removed_faults.iter().filter(|crash| {
        let of_node = matches!(&crash.kind, FaultKind::Crash { node: crashed, .. } if crashed == node);
        of_node && seen.began.get(&crash.id).is_some_and(|at| at < began)
    });
    *life = Life(life.0.saturating_sub(u32::try_from(crashes.count()).unwrap_or(u32::MAX)));
}

/// Cheap steps that remove a lot. They run once, at the start.
pub(super) fn coarse(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // Keyed hashes give the same verdicts as signatures in a tenth of the time.
    if !search.best.protection.is_external() {
        search.try_one(Plan { crypto: Crypto::KeyedHash, ..search.best.clone() })?;
    } else {
        // A crash also triggers replays, so it can seem necessary once the later ones are gone. It would then be blamed for a bug
        // that needs none.
        let faults = search.best.faults.iter().map(|fault| Item::Fault(fault.id)).collect();
        try_without(search, &faults)?;
    }
    times::end_after_failure(search)?;
    let never_began = search.best.faults.iter().filter(|fault| !search.seen.began.contains_key(&fault.id));
    let never_began = never_began.map(|fault| Item::Fault(fault.id)).collect();
    try_without(search, &never_began)?;
    if let Some(node) = search.seen.broken.as_ref().and_then(|broken| broken.node) {
        let unrelated = items_by_nodes(&search.best, |nodes| !nodes.contains(&node));
        if try_without(search, &unrelated)? {
            nodes::remove_unused(search)?;
        }
    }
    if search.best.protection.is_external() {
        return remove_in_few_runs(search);
    }
    let faults = search.best.faults.iter().map(|fault| Item::Fault(fault.id)).collect();
    try_without(search, &faults)?;
    for kind in kinds(&search.best) {
        try_without(search, &kind)?;
    }
    let all = items(&search.best, &search.seen).len();
    chunks(search, all.div_ceil(2))?;
    nodes::remove_unused(search)?;
    times::end_after_failure(search)
}

/// Shrinks in few runs, assuming that the failure needs about one item of each kind. Faults go first, because
/// every crash starts another process.
fn remove_in_few_runs(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let faults = search.best.faults.iter().map(|fault| Item::Fault(fault.id)).collect();
    for group in std::iter::once(faults).chain(kinds(&search.best).into_iter().rev()) {
        while keep_half(search, &group)? {}
    }
    let all = items(&search.best, &search.seen).len();
    if all > HANDFUL {
        chunks(search, all.div_ceil(2))?;
    }
    nodes::remove_unused(search)
}

/// Keeps only the later or the earlier half of what remains of `group`.
fn keep_half(search: &mut Search<'_>, group: &BTreeSet<Item>) -> Result<bool, OutOfTime> {
    let mut remaining = items(&search.best, &search.seen);
    remaining.retain(|item| group.contains(item));
    if remaining.len() < 2 {
        return Ok(false);
    }
    let halves = remaining.chunks(remaining.len().div_ceil(2));
    let candidates = halves
        .flat_map(|half| without(&search.best, &search.seen, &half.iter().copied().collect()))
        .collect();
    Ok(search.try_any(candidates)?.is_some())
}

/// Fine-grained removals: items, nodes and links with everything that depends on them, and injected bugs.
pub(super) fn fine(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let all = items(&search.best, &search.seen).len();
    chunks(search, if all > FEW { all.div_ceil(2) } else { 4.min(all) })?;
    trim_burst_starts(search)?;
    remove_and_retarget(search)?;
    nodes::remove_unused(search)?;
    single_parts(search)
}

/// Removes each action, fault, node, link and injected bug on its own.
pub(super) fn single_parts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    chunks(search, 1)?;
    whole_nodes(search)?;
    whole_links(search)?;
    for index in (0..search.best.bugs.len()).rev() {
        let mut plan = search.best.clone();
        plan.bugs.remove(index);
        search.try_one(plan)?;
    }
    Ok(())
}

/// The plan's actions grouped by kind, smallest group first.
fn kinds(plan: &Plan) -> Vec<BTreeSet<Item>> {
    let mut kinds: BTreeMap<Option<String>, BTreeSet<Item>> = BTreeMap::new();
    for action in &plan.actions {
        let kind = action.act.fields().get("do").map(ToString::to_string);
        kinds.entry(kind).or_default().insert(Item::Action(action.id));
    }
    let mut kinds: Vec<BTreeSet<Item>> = kinds.into_values().collect();
    kinds.sort_by_key(BTreeSet::len);
    kinds
}

fn try_without(search: &mut Search<'_>, items: &BTreeSet<Item>) -> Result<bool, OutOfTime> {
    let candidates = without(&search.best, &search.seen, items);
    Ok(search.try_any(candidates)?.is_some())
}

/// Removes chunks of consecutive items, halving `size` down to 1, and then single items until none can be
/// removed. By default the latest go first.
fn chunks(search: &mut Search<'_>, mut size: usize) -> Result<(), OutOfTime> {
    while size > 0 && (remove_chunks_once(search, size)? || size > 1) {
        size = size.div_ceil(2);
    }
    Ok(())
}

/// Tries to remove each chunk of `size` items once, and returns whether any removal was accepted.
fn remove_chunks_once(search: &mut Search<'_>, size: usize) -> Result<bool, OutOfTime> {
    let mut end = items(&search.best, &search.seen).len();
    let mut progress = false;
    while end > 0 {
        let mut all = items(&search.best, &search.seen);
        if search.removes_earliest_first {
            all.reverse();
        }
        end = end.min(all.len());
        let mut candidates = Vec::new();
        // The index of the first removed item in each candidate.
        let mut begins = Vec::new();
        let mut to = end;
        while to > 0 && candidates.len() < MAX_BATCH {
            let from = to.saturating_sub(size);
            let removed = all[from..to].iter().copied().collect();
            candidates.extend(without(&search.best, &search.seen, &removed));
            begins.resize(candidates.len(), from);
            to = from;
        }
        let found = search.try_any(candidates)?;
        progress |= found.is_some();
        end = found.map_or(to, |index| begins[index]);
    }
    Ok(progress)
}

/// Removes the first messages of each burst, such as those sent before any node was ready. The value passes
/// remove the last ones by lowering the count.
fn trim_burst_starts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    if search.best.actions.len() > FEW {
        return Ok(());
    }
    for index in 0..search.best.actions.len() {
        let plan = &search.best;
        let act = &plan.actions[index].act;
        let (count, every_us) = (act.number("count"), act.number("every_us"));
        let with_last = |left: u64| {
            let (mut plan, mut fields) = (plan.clone(), act.fields());
            fields.insert("count".to_owned(), left.into());
            let burst = &mut plan.actions[index];
            burst.at_us = burst.at_us.saturating_add(every_us.saturating_mul(count - left));
            burst.act = Entry::of(&fields);
            plan
        };
        let fewer = successors(Some(1_u64), |left| left.checked_mul(2)).take_while(|left| *left < count);
        let candidates = fewer.map(with_last).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// Removes single items while shifting the triggers of the remaining faults slightly, because removing a
/// message renumbers the operations after it.
fn remove_and_retarget(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let all = items(&search.best, &search.seen);
    if all.len() > FEW {
        return Ok(());
    }
    for item in all.into_iter().rev() {
        let rest = without(&search.best, &search.seen, &BTreeSet::from([item]));
        let mut retargeted: Vec<Plan> =
            rest.iter().flat_map(|plan| times::with_shifted_triggers(plan, &search.seen)).collect();
        if let Some(action) = search.best.actions.iter().find(|action| item == Item::Action(action.id)) {
            retargeted
                .extend(rest.iter().filter_map(|plan| values::renumbered(plan, action.act.number("count"))));
        }
        search.try_any(retargeted)?;
    }
    Ok(())
}

/// Removes each node, together with the items that refer to it.
fn whole_nodes(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for node in (0..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let removed = items_by_nodes(plan, |nodes| nodes.contains(&node));
        let rest = without(plan, &search.seen, &removed);
        search.try_any(rest.iter().map(|plan| nodes::without(plan, node)).collect())?;
    }
    Ok(())
}

/// Removes each link: alone if possible, and otherwise with the items that refer to both of its ends.
fn whole_links(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for index in (0..search.best.links.len()).rev() {
        let plan = &search.best;
        let ends = [plan.links[index].a, plan.links[index].b];
        let removed = items_by_nodes(plan, |nodes| ends.iter().all(|end| nodes.contains(end)));
        let mut rest = without(plan, &search.seen, &removed);
        rest.insert(0, plan.clone());
        for plan in &mut rest {
            plan.links.remove(index);
        }
        search.try_any(rest)?;
    }
    Ok(())
}

/// Drops what begins after `us`, and ends at `us` what would end later.
pub(super) fn until(plan: &Plan, us: u64) -> Plan {
    let end_us = us.max(1).min(plan.end_us);
    let quiesce_us = plan.quiesce_us.min(end_us);
    let mut cut = Plan { end_us, quiesce_us, ..plan.clone() };
    cut.actions.retain(|action| action.at_us <= end_us);
    cut.faults.retain(|fault| !matches!(fault.at, When::Time { us } if us > quiesce_us));
    for fault in &mut cut.faults {
        fault.until_us = fault.until_us.map(|until_us| until_us.min(quiesce_us));
    }
    cut
}
