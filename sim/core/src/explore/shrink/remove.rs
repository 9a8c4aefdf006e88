//! Shrinking passes that remove parts of a plan. A *chunk* is a group of consecutive items that are removed
//! together.
//!
//! `coarse_pass` runs once, and removes large groups of items. `fine_pass` then runs repeatedly, and removes
//! small groups and single items, nodes, links and injected bugs.

use super::items::{
    Item, actions_by_kind, all_faults, candidates_without, faults_that_never_began, items_by_nodes,
    items_by_time,
};
use super::search::Search;
use super::{OutOfTime, node_ids, nodes, times, triggers, values};
use crate::plan::{Crypto, Entry, Plan};
use crate::sorted::SortedSet;
use crate::units::NodeId;
use std::iter::successors;

/// The maximum number of candidates in one batch, which bounds memory use.
const MAX_BATCH: usize = 32;

/// With more items than this, `trim_burst_starts` and `remove_and_retarget` wait until the plan is smaller,
/// because they try several candidates for each item.
const MAX_ITEMS_FOR_COSTLY_PASSES: usize = 24;

/// Up to this many items, most are needed, so removing groups first does not save runs.
const MAX_ITEMS_WITHOUT_CHUNKS: usize = 8;

/// The first chunk size in a plan with few items.
const SMALL_CHUNK_SIZE: usize = 4;

/// Cheap steps that remove a lot. They run once, at the start.
pub(super) fn coarse_pass(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    if search.best.protection.is_external() {
        // Try without faults first. Packets are replayed both after a crash and by the plan's actions, which
        // `remove_unrelated` may drop when it shortens the run. The crash would then be the only source of
        // replays, and the minimal case would keep it even for a bug that needs no crash.
        remove_all_faults(search)?;
        remove_unrelated(search)?;
        return remove_in_few_runs(search);
    }
    // Keyed hashes give the same verdicts as signatures in a tenth of the time.
    search.accept_if_failing(Plan { crypto: Crypto::KeyedHash, ..search.best.clone() })?;
    remove_unrelated(search)?;
    remove_all_faults(search)?;
    for actions in actions_by_kind(&search.best) {
        try_without(search, &actions)?;
    }
    let item_count = items_by_time(&search.best, &search.best_run).len();
    remove_chunks(search, item_count.div_ceil(2))?;
    nodes::remove_unused(search)?;
    times::end_after_failure(search)
}

fn remove_all_faults(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let faults = all_faults(&search.best);
    try_without(search, &faults).map(drop)
}

/// Removes what is unlikely to matter: the time after the violation, the faults that never began, and the
/// items that do not involve the node of the violation.
fn remove_unrelated(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    times::end_after_failure(search)?;
    let never_began = faults_that_never_began(&search.best, &search.best_run);
    try_without(search, &never_began)?;
    if let Some(node) = search.best_run.broken.as_ref().and_then(|violation| violation.node) {
        let on_other_nodes = items_by_nodes(&search.best, |involved| !involved.contains(&node));
        if try_without(search, &on_other_nodes)? {
            nodes::remove_unused(search)?;
        }
    }
    Ok(())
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
    Ok(search.accept_first_failing(candidates)?.is_some())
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
        search.accept_if_failing(plan)?;
    }
    Ok(())
}

/// Tries to remove all of `items` at once, and returns whether the failure remained.
fn try_without(search: &mut Search<'_>, items: &SortedSet<Item>) -> Result<bool, OutOfTime> {
    let candidates = candidates_without(&search.best, &search.best_run, items);
    Ok(search.accept_first_failing(candidates)?.is_some())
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
            // Removing a crash renumbers the later boots, so a chunk can give two candidates: with and
            // without adjusted boot numbers in the remaining faults. Both have the same start.
            chunk_starts.resize(candidates.len(), chunk_start);
            chunk_end = chunk_start;
        }
        let accepted = search.accept_first_failing(candidates)?;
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
        let count = act.common().count;
        let every_us = act.common().every_us;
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
        search.accept_first_failing(candidates)?;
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
            reduced.iter().flat_map(|plan| triggers::with_shifted_triggers(plan, &search.best_run)).collect();
        // A replay identifies its packet by number. Removing an action renumbers the packets that were sent
        // after it, so also try with these numbers lowered by the action's packet count.
        if let Some(action) = search.best.actions.iter().find(|action| item == Item::Action(action.id)) {
            let removed_packets = action.act.common().count;
            retargeted.extend(
                reduced.iter().filter_map(|plan| values::with_lower_packet_numbers(plan, removed_packets)),
            );
        }
        search.accept_first_failing(retargeted)?;
    }
    Ok(())
}

/// Removes each node, together with the items that refer to it.
fn remove_each_node(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for node in (0..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let removed = items_by_nodes(plan, |involved| involved.contains(&node));
        let reduced = candidates_without(plan, &search.best_run, &removed);
        search
            .accept_first_failing(reduced.iter().map(|plan| node_ids::without_node(plan, node)).collect())?;
    }
    Ok(())
}

/// Removes each link: alone if possible, and otherwise with the items that refer to both of its ends.
fn remove_each_link(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for index in (0..search.best.links.len()).rev() {
        let plan = &search.best;
        let ends = [plan.links[index].a, plan.links[index].b];
        let removed = items_by_nodes(plan, |involved| ends.iter().all(|end| involved.contains(end)));
        let mut reduced = candidates_without(plan, &search.best_run, &removed);
        reduced.insert(0, plan.clone());
        for plan in &mut reduced {
            plan.links.remove(index);
        }
        search.accept_first_failing(reduced)?;
    }
    Ok(())
}
