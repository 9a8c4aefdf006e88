//! Shrinking passes that remove and merge nodes and links. A node's id is its index, so the remaining nodes
//! are renumbered.
//!
//! A node's random values depend on its id, so a failure can disappear with renumbering. The passes therefore
//! try several orders of the nodes, and other seeds. Each protection defines its own actions, so node ids are
//! found and rewritten in their JSON, by field name.
//!
//! `search.best` is the smallest failing plan so far. `try_any` replaces it with the first candidate that
//! still fails, and returns `None` if there is no such candidate.

use super::OutOfTime;
use super::search::Search;
use crate::plan::{Action, Fault, FaultKind, LinkPlan, NodePlan, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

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

/// The nodes that an action refers to.
pub(super) fn nodes_of_action(plan: &Plan, action: &Action) -> SortedSet<NodeId> {
    collect_nodes(|rename| rename_in_action(&mut action.clone(), node_fields_of(plan), rename))
}

/// The nodes that a fault refers to.
pub(super) fn nodes_of_fault(plan: &Plan, fault: &Fault) -> SortedSet<NodeId> {
    collect_nodes(|rename| rename_in_fault(&mut fault.clone(), node_fields_of(plan), rename))
}

/// Collects the nodes that `rename_all` visits, by passing it a renaming that changes nothing.
fn collect_nodes(rename_all: impl FnOnce(&mut Rename<'_>)) -> SortedSet<NodeId> {
    let mut nodes = SortedSet::new();
    rename_all(&mut |node: NodeId| {
        nodes.insert(node);
        Some(node)
    });
    nodes
}

/// The names of the protection's fields that hold node ids.
fn node_fields_of(plan: &Plan) -> &'static [&'static str] {
    plan.protection.vocabulary().nodes
}

/// Maps a node to its replacement. `None` removes the node from lists and leaves other fields unchanged.
type Rename<'r> = dyn FnMut(NodeId) -> Option<NodeId> + 'r;

/// Renames the nodes in the fields listed in `node_fields`, at any depth.
fn rename_in_fields<T: Serialize + DeserializeOwned>(
    item: &mut T,
    node_fields: &[&str],
    rename: &mut Rename<'_>,
) {
    let mut json = serde_json::to_value(&*item).expect("the item serializes to JSON");
    rename_in_json("", &mut json, node_fields, rename);
    *item = serde_json::from_value(json).expect("renaming nodes keeps the JSON valid");
}

/// The recursion of [`rename_in_fields`]. `field` is the name under which `value` is stored.
fn rename_in_json(field: &str, value: &mut Value, node_fields: &[&str], rename: &mut Rename<'_>) {
    let as_node = |value: &Value| value.as_u64().and_then(|id| u16::try_from(id).ok()).map(NodeId);
    match value {
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(field, value)| rename_in_json(field, value, node_fields, rename));
        }
        Value::Array(nodes) if node_fields.contains(&field) => {
            let renamed: SortedSet<NodeId> = nodes.iter().filter_map(as_node).filter_map(rename).collect();
            *nodes = renamed.into_iter().map(|node| node.0.into()).collect();
        }
        _ if node_fields.contains(&field) => {
            if let Some(renamed) = as_node(value).and_then(rename) {
                *value = renamed.0.into();
            }
        }
        _ => {}
    }
}

fn rename_in_action(action: &mut Action, node_fields: &[&str], rename: &mut Rename<'_>) {
    action.node = rename(action.node).unwrap_or(action.node);
    rename_in_fields(&mut action.act, node_fields, rename);
}

fn rename_in_fault(fault: &mut Fault, protection_fields: &[&str], rename: &mut Rename<'_>) {
    let node_fields = match fault.kind {
        // A fault that the protection defines.
        FaultKind::Own(_) => [protection_fields, &["node"]].concat(),
        _ => vec!["node", "from", "to"],
    };
    rename_in_fields(fault, &node_fields, rename);
}

fn rename_in_actions_and_faults(plan: &mut Plan, rename: &mut Rename<'_>) {
    let node_fields = node_fields_of(plan);
    plan.actions.iter_mut().for_each(|action| rename_in_action(action, node_fields, rename));
    plan.faults.iter_mut().for_each(|fault| rename_in_fault(fault, node_fields, rename));
}

/// One set for each action and each fault, with the nodes that it refers to. If the nodes share a database
/// server, one more set holds the server's node.
fn used_node_sets(plan: &Plan) -> Vec<SortedSet<NodeId>> {
    let actions = plan.actions.iter().map(|action| nodes_of_action(plan, action));
    let faults = plan.faults.iter().map(|fault| nodes_of_fault(plan, fault));
    let server = plan.protection.server(plan).map(|server| SortedSet::from([server]));
    actions.chain(faults).chain(server).collect()
}

/// The plan with only these nodes, `order[id]` being the one that becomes node `id`.
fn renumbered(plan: &Plan, order: &[NodeId]) -> Plan {
    let new_ids: SortedMap<NodeId, NodeId> = order.iter().copied().zip((0..).map(NodeId)).collect();
    let mut renumbered = plan.clone();
    let with_new_id =
        |(old, id): (&NodeId, u16)| NodePlan { id: NodeId(id), ..plan.nodes[old.index()].clone() };
    renumbered.nodes = order.iter().zip(0..).map(with_new_id).collect();
    renumbered.links.retain(|link| new_ids.contains_key(&link.a) && new_ids.contains_key(&link.b));
    for link in &mut renumbered.links {
        (link.a, link.b) = lower_first(new_ids[&link.a], new_ids[&link.b]);
    }
    renumbered.links.sort_by_key(|link| (link.a, link.b, link.number));
    let mut rename = |node: NodeId| new_ids.get(&node).copied();
    rename_in_actions_and_faults(&mut renumbered, &mut rename);
    // `own` holds the protection's top-level fields, such as the server.
    renumbered.own.change(|own: &mut Value| rename_in_fields(own, node_fields_of(plan), &mut rename));
    renumbered
}

/// The ends of a link, in the order in which a plan stores them.
fn lower_first(a: NodeId, b: NodeId) -> (NodeId, NodeId) {
    (a.min(b), a.max(b))
}

/// The plan without one node, to which nothing may refer.
pub(super) fn without_node(plan: &Plan, removed: NodeId) -> Plan {
    let order: Vec<NodeId> = plan.nodes.iter().map(|node| node.id).filter(|id| *id != removed).collect();
    renumbered(plan, &order)
}

/// Removes unused links and nodes. Renumbering changes the nodes' random values, so if the failure
/// disappears, small seeds are tried as well.
pub(super) fn remove_unused(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let node_sets = used_node_sets(&search.best);
    // An action or fault that needs a link refers to both of its ends.
    let mut needed_links = SortedSet::new();
    for nodes in &node_sets {
        for &a in nodes {
            needed_links.extend(nodes.iter().map(|&b| (a, b)));
        }
    }
    let mut fewer_links = search.best.clone();
    fewer_links.links.retain(|link| needed_links.contains(&(link.a, link.b)));
    let used: SortedSet<NodeId> = node_sets.into_iter().flatten().collect();
    // Keep one node even if none is used.
    let kept: Vec<NodeId> = if used.is_empty() { vec![NodeId(0)] } else { used.into_iter().collect() };
    let orders = permutations(&kept);

    // Remove the links and the nodes together if possible, and otherwise separately.
    let fewer_links_and_nodes = orders.iter().map(|order| renumbered(&fewer_links, order)).collect();
    if search.try_any(fewer_links_and_nodes)?.is_some() {
        return Ok(());
    }
    search.try_one(fewer_links)?;
    if kept.len() < search.best.nodes.len() {
        let fewer_nodes: Vec<Plan> = orders.iter().map(|order| renumbered(&search.best, order)).collect();
        let with_seed = |seed: u64| fewer_nodes.iter().map(move |plan| Plan { seed, ..plan.clone() });
        let reseeded = (0..OTHER_SEEDS).flat_map(with_seed).take(MAX_RESEEDED_PLANS).collect();
        // Try the plan's own seed, then other seeds, and as a last resort move one node at a time.
        if search.try_any(fewer_nodes.clone())?.is_none() && search.try_any(reseeded)?.is_none() {
            move_last_to_unused_id(search)?;
        }
    }
    Ok(())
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
        if search.try_any(candidates)?.is_none() {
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
        search.try_any(candidates)?;
    }
    Ok(())
}

/// The plan in which `kept` takes over everything from `removed`. `None` if that plan is invalid, for example
/// because a node would send to itself.
fn with_nodes_merged(plan: &Plan, removed: NodeId, kept: NodeId) -> Option<Plan> {
    let replace = |id: NodeId| if id == removed { kept } else { id };
    let mut merged = plan.clone();
    rename_in_actions_and_faults(&mut merged, &mut |node| Some(replace(node)));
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
    merged.links = links.into_values().collect();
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
