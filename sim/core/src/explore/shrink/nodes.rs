//! Shrinking passes that remove unused nodes and links, and merge nodes.
//!
//! A node's id is its index, so the remaining nodes are renumbered. A node's random values depend on its id,
//! so renumbering can make the failure disappear. The passes therefore try several orders of the nodes, and
//! other seeds.
//!
//! An *order* lists the nodes to keep: `order[id]` becomes node `id`.

use super::OutOfTime;
use super::node_ids::{lower_first, rename_in_actions_and_faults, renumbered, used_node_sets, without_node};
use super::search::Search;
use crate::plan::{FaultKind, LinkPlan, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;

/// The maximum number of permutations of the remaining nodes to try. It covers all permutations of four
/// nodes.
const MAX_PERMUTATIONS: usize = 24;

/// With more nodes than this, only their current order is tried, because other passes should shrink the plan
/// first.
const MAX_PERMUTED_NODES: usize = 8;

/// The number of other seeds to try for a renumbered plan.
const OTHER_SEEDS: u64 = 16;

/// The maximum number of combinations of a permutation and another seed to try.
const MAX_RESEEDED_PLANS: usize = MAX_PERMUTATIONS * 4;

/// Removes the links and nodes to which no action or fault refers.
pub(super) fn remove_unused(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // There is one set of nodes for each action and each fault, and one for a shared server.
    let node_sets = used_node_sets(&search.best);
    let fewer_links = without_unused_links(&search.best, &node_sets);
    let used: SortedSet<NodeId> = node_sets.into_iter().flatten().collect();
    // Keep one node even if none is used.
    let kept: Vec<NodeId> = if used.is_empty() { vec![NodeId(0)] } else { used.into_iter().collect() };
    // Hundreds of runs with other orders and seeds would use up the time of an external program.
    if search.best.protection.is_external() {
        return search.accept_if_failing(renumbered(&fewer_links, &kept));
    }
    let orders = permutations(&kept);

    // Remove the links and the nodes together if possible, and otherwise separately.
    let fewer_links_and_nodes = orders.iter().map(|order| renumbered(&fewer_links, order)).collect();
    if search.accept_first_failing(fewer_links_and_nodes)?.is_some() {
        return Ok(());
    }
    search.accept_if_failing(fewer_links)?;
    if kept.len() < search.best.nodes.len() {
        remove_unused_nodes(search, &orders)?;
    }
    Ok(())
}

/// The plan with only the nodes and links to which an action or a fault refers.
pub fn without_unused_nodes(plan: &Plan) -> Plan {
    let node_sets = used_node_sets(plan);
    let fewer_links = without_unused_links(plan, &node_sets);
    let used: SortedSet<NodeId> = node_sets.into_iter().flatten().collect();
    renumbered(&fewer_links, &used.into_iter().collect::<Vec<_>>())
}

/// The plan with only the links whose ends are both in one of `node_sets`. An action or fault that needs a
/// link refers to both of its ends.
fn without_unused_links(plan: &Plan, node_sets: &[SortedSet<NodeId>]) -> Plan {
    let mut needed_links = SortedSet::new();
    for nodes in node_sets {
        for &a in nodes {
            needed_links.extend(nodes.iter().map(|&b| (a, b)));
        }
    }
    let mut reduced = plan.clone();
    reduced.links.retain(|link| needed_links.contains(&(link.a, link.b)));
    reduced
}

/// Tries to keep only the used nodes, in each of their `orders`. It tries the plan's own seed, then other
/// seeds, and as a last resort moves one node at a time.
fn remove_unused_nodes(search: &mut Search<'_>, orders: &[Vec<NodeId>]) -> Result<(), OutOfTime> {
    let fewer_nodes: Vec<Plan> = orders.iter().map(|order| renumbered(&search.best, order)).collect();
    let with_seed = |seed: u64| fewer_nodes.iter().map(move |plan| Plan { seed, ..plan.clone() });
    let reseeded = (0..OTHER_SEEDS).flat_map(with_seed).take(MAX_RESEEDED_PLANS).collect();
    if search.accept_first_failing(fewer_nodes.clone())?.is_some()
        || search.accept_first_failing(reseeded)?.is_some()
    {
        return Ok(());
    }
    move_last_to_unused_id(search)
}

/// Repeatedly gives the highest used node the id of an unused one, and drops the nodes above it. All other
/// nodes keep their ids, and so their random values.
fn move_last_to_unused_id(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    loop {
        let plan = &search.best;
        let used: SortedSet<NodeId> = used_node_sets(plan).into_iter().flatten().collect();
        let Some(last) = used.last().copied() else { return Ok(()) };
        let ids_up_to_last = || (0..=last.0).map(NodeId);
        // The first candidate moves nothing, and only drops the nodes above `last`.
        let mut candidates = vec![renumbered(plan, &ids_up_to_last().collect::<Vec<_>>())];
        for unused in ids_up_to_last().filter(|id| !used.contains(id)) {
            let order: Vec<NodeId> =
                ids_up_to_last().map(|id| if id == unused { last } else { id }).collect();
            // Leave out the old place of `last`, which is at the end.
            candidates.push(renumbered(plan, &order[..last.index()]));
        }
        if search.accept_first_failing(candidates)?.is_none() {
            return Ok(());
        }
    }
}

/// Tries to merge each node into another.
pub(super) fn merge_nodes(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // A step removes at most node `removed`, so going downwards keeps the remaining ids valid.
    for removed in (1..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let others = plan.nodes.iter().map(|node| node.id).filter(|id| *id != removed);
        let candidates = others.filter_map(|kept| with_nodes_merged(plan, removed, kept)).collect();
        search.accept_first_failing(candidates)?;
    }
    Ok(())
}

/// The plan in which `kept` takes over everything from `removed`. `None` if that plan is invalid, for example
/// because a node would send to itself.
fn with_nodes_merged(plan: &Plan, removed: NodeId, kept: NodeId) -> Option<Plan> {
    let replace = |id: NodeId| if id == removed { kept } else { id };
    let mut merged = plan.clone();
    rename_in_actions_and_faults(&mut merged, &mut |node| Some(replace(node)));
    merged.links = links_after_merge(plan, replace);
    // A fault of the link that joined the two nodes now leads from `kept` to itself. Drop it, unless the plan
    // has such a link.
    merged.faults.retain(|fault| match fault.kind {
        FaultKind::Link { from, to, .. } if from == to => {
            merged.links.iter().any(|link| link.a == from && link.b == to)
        }
        _ => true,
    });
    let merged = without_node(&merged, removed);
    merged.check().is_ok().then_some(merged)
}

/// The plan's links with `replace` applied to their ends, except those between the two merged nodes.
fn links_after_merge(plan: &Plan, replace: impl Fn(NodeId) -> NodeId) -> Vec<LinkPlan> {
    let mut links = SortedMap::new();
    for link in &plan.links {
        let (a, b) = lower_first(replace(link.a), replace(link.b));
        let joins_merged_nodes = a == b && link.a != link.b;
        if joins_merged_nodes {
            continue;
        }
        // If two links coincide, the one that did not move keeps its settings.
        let is_unmoved = (link.a, link.b) == (a, b);
        let key = (a, b, link.number);
        if is_unmoved || !links.contains_key(&key) {
            links.insert(key, LinkPlan { a, b, ..link.clone() });
        }
    }
    links.into_values().collect()
}

/// Up to [`MAX_PERMUTATIONS`] permutations of these nodes, starting with their current order.
fn permutations(nodes: &[NodeId]) -> Vec<Vec<NodeId>> {
    if nodes.is_empty() || nodes.len() > MAX_PERMUTED_NODES {
        return vec![nodes.to_vec()];
    }
    // Each node, followed by every permutation of the others.
    let beginning_with = |(index, first): (usize, NodeId)| {
        let others = [&nodes[..index], &nodes[index + 1..]].concat();
        permutations(&others).into_iter().map(move |tail| [&[first][..], &tail].concat())
    };
    nodes.iter().copied().enumerate().flat_map(beginning_with).take(MAX_PERMUTATIONS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permutations_are_distinct_bounded_and_start_with_the_current_order() {
        let nodes = [NodeId(4), NodeId(7), NodeId(9)];
        let orders = permutations(&nodes);
        assert_eq!(orders[0], nodes);
        assert_eq!(orders.iter().collect::<SortedSet<_>>().len(), 3 * 2);

        let count_for = |node_count| permutations(&(0..node_count).map(NodeId).collect::<Vec<_>>()).len();
        assert_eq!(count_for(4), 4 * 3 * 2);
        assert_eq!(count_for(8), MAX_PERMUTATIONS);
        assert_eq!(count_for(9), 1, "more than MAX_PERMUTED_NODES keep their order");
    }
}
