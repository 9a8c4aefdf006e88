//! Shrinking passes that remove and merge nodes and links. A node's id is its index, so the remaining nodes
//! are renumbered.

use super::OutOfTime;
use super::search::Search;
use crate::plan::{Action, Fault, FaultKind, LinkPlan, NodePlan, Plan};
use crate::units::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of permutations of the remaining nodes to try. It covers all permutations of four
/// nodes.
const MAX_PERMUTATIONS: usize = 24;

/// With more nodes than this, only their current order is tried, because other passes should shrink the plan
/// first.
const MAX_PERMUTED_NODES: usize = 8;

/// The number of other seeds to try for a renumbered plan.
const OTHER_SEEDS: u64 = 16;

/// The nodes that an action refers to.
pub(super) fn of_action(plan: &Plan, action: &Action) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    rename_in_action(&mut action.clone(), names(plan), &mut |node| Some(nodes.insert(node)).and(Some(node)));
    nodes
}

/// The nodes that a fault refers to.
pub(super) fn of_fault(plan: &Plan, fault: &Fault) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    rename_in_fault(&mut fault.clone(), names(plan), &mut |node| Some(nodes.insert(node)).and(Some(node)));
    nodes
}

/// The names of the protection's fields that hold node ids.
fn names(plan: &Plan) -> &'static [&'static str] {
    plan.protection.vocabulary().nodes
}

/// Maps a node to its replacement. `None` removes the node from lists and leaves other fields unchanged.
type Rename<'r> = dyn FnMut(NodeId) -> Option<NodeId> + 'r;

/// Renames the nodes in the fields listed in `names`, at any depth.
fn rename_in_fields<T: Serialize + DeserializeOwned>(item: &mut T, names: &[&str], rename: &mut Rename<'_>) {
    fn visit(field: &str, value: &mut Value, names: &[&str], rename: &mut Rename<'_>) {
        let node = |value: &Value| value.as_u64().and_then(|id| u16::try_from(id).ok()).map(NodeId);
        match value {
            Value::Object(fields) => {
                fields.iter_mut().for_each(|(field, value)| visit(field, value, names, rename));
            }
            Value::Array(nodes) if names.contains(&field) => {
                let renamed: BTreeSet<NodeId> = nodes.iter().filter_map(node).filter_map(rename).collect();
                *nodes = renamed.into_iter().map(|node| node.0.into()).collect();
            }
            _ if names.contains(&field) => {
                if let Some(renamed) = node(value).and_then(rename) {
                    *value = renamed.0.into();
                }
            }
            _ => {}
        }
    }
    let mut fields = serde_json::to_value(&*item).expect("the item serializes to JSON");
    visit("", &mut fields, names, rename);
    *item = serde_json::from_value(fields).expect("renaming nodes keeps the JSON valid");
}

fn rename_in_action(action: &mut Action, names: &[&str], rename: &mut Rename<'_>) {
    action.node = rename(action.node).unwrap_or(action.node);
    rename_in_fields(&mut action.act, names, rename);
}

fn rename_in_fault(fault: &mut Fault, names: &[&str], rename: &mut Rename<'_>) {
    let names = match fault.kind {
        FaultKind::Own(_) => [names, &["node"]].concat(),
        _ => vec!["node", "from", "to"],
    };
    rename_in_fields(fault, &names, rename);
}

fn rename_in_plan(plan: &mut Plan, rename: &mut Rename<'_>) {
    let names = names(plan);
    plan.actions.iter_mut().for_each(|action| rename_in_action(action, names, rename));
    plan.faults.iter_mut().for_each(|fault| rename_in_fault(fault, names, rename));
}

/// The nodes that each action and each fault refers to, and the server.
fn named(plan: &Plan) -> Vec<BTreeSet<NodeId>> {
    let actions = plan.actions.iter().map(|action| of_action(plan, action));
    let server = plan.protection.server(plan).map(|server| BTreeSet::from([server]));
    actions.chain(plan.faults.iter().map(|fault| of_fault(plan, fault))).chain(server).collect()
}

/// The plan with only these nodes, `order[id]` being the one that becomes node `id`.
fn renumbered(plan: &Plan, order: &[NodeId]) -> Plan {
    let ids: BTreeMap<NodeId, NodeId> = (0..).map(NodeId).zip(order).map(|(new, old)| (*old, new)).collect();
    let mut renumbered = plan.clone();
    let node = |(old, id): (&NodeId, u16)| NodePlan { id: NodeId(id), ..plan.nodes[old.index()].clone() };
    renumbered.nodes = order.iter().zip(0..).map(node).collect();
    renumbered.links.retain(|link| ids.contains_key(&link.a) && ids.contains_key(&link.b));
    for link in &mut renumbered.links {
        let (one, other) = (ids[&link.a], ids[&link.b]);
        (link.a, link.b) = (one.min(other), one.max(other));
    }
    renumbered.links.sort_by_key(|link| (link.a, link.b, link.number));
    let mut rename = |node: NodeId| ids.get(&node).copied();
    rename_in_plan(&mut renumbered, &mut rename);
    renumbered.own.change(|own: &mut Value| rename_in_fields(own, names(plan), &mut rename));
    renumbered
}

/// The plan without one node, to which nothing may refer.
pub(super) fn without(plan: &Plan, node: NodeId) -> Plan {
    let order: Vec<NodeId> = plan.nodes.iter().map(|of| of.id).filter(|id| *id != node).collect();
    renumbered(plan, &order)
}

/// Removes unused links and nodes. Renumbering changes the nodes' random values, so if the failure
/// disappears, small seeds are tried as well.
pub(super) fn remove_unused(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let named = named(&search.best);
    let mut fewer_links = search.best.clone();
    // An item that needs a link refers to both of its ends.
    let mut needed = BTreeSet::new();
    for nodes in &named {
        needed.extend(nodes.iter().flat_map(|one| nodes.iter().map(move |other| (*one, *other))));
    }
    fewer_links.links.retain(|link| needed.contains(&(link.a, link.b)));
    let named: BTreeSet<NodeId> = named.into_iter().flatten().collect();
    let named: Vec<NodeId> = if named.is_empty() { vec![NodeId(0)] } else { named.into_iter().collect() };
    let orders = orders(&named);
    let both = orders.iter().map(|order| renumbered(&fewer_links, order)).collect();
    if search.try_any(both)?.is_some() {
        return Ok(());
    }
    search.try_one(fewer_links)?;
    if named.len() < search.best.nodes.len() {
        let plans: Vec<Plan> = orders.iter().map(|order| renumbered(&search.best, order)).collect();
        let reseeded =
            (0..OTHER_SEEDS).flat_map(|seed| plans.iter().map(move |plan| Plan { seed, ..plan.clone() }));
        let reseeded = reseeded.take(MAX_PERMUTATIONS * 4).collect();
        if search.try_any(plans.clone())?.is_none() && search.try_any(reseeded)?.is_none() {
            move_last_to_unused_id(search)?;
        }
    }
    Ok(())
}

/// Repeatedly gives the highest used node the id of an unused one, and drops the nodes above it.
fn move_last_to_unused_id(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    loop {
        let plan = &search.best;
        let named: BTreeSet<NodeId> = named(plan).into_iter().flatten().collect();
        let Some(last) = named.last().copied() else { return Ok(()) };
        let all = || (0..=last.0).map(NodeId);
        let mut candidates = vec![renumbered(plan, &all().collect::<Vec<_>>())];
        for free in all().filter(|id| !named.contains(id)) {
            let order: Vec<NodeId> = all().map(|id| if id == free { last } else { id }).collect();
            candidates.push(renumbered(plan, &order[..last.index()]));
        }
        if search.try_any(candidates)?.is_none() {
            return Ok(());
        }
    }
}

/// Tries to merge each node into another.
pub(super) fn merged(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // A step removes at most node `from`, so going downwards keeps the remaining ids valid.
    for from in (1..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let into = plan.nodes.iter().map(|node| node.id).filter(|id| *id != from);
        let candidates = into.filter_map(|into| merge(plan, from, into)).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// The plan in which `into` takes over everything from `from`. `None` if that plan is invalid, for example
/// because a node would send to itself.
fn merge(plan: &Plan, from: NodeId, into: NodeId) -> Option<Plan> {
    let mut merged = plan.clone();
    rename_in_plan(&mut merged, &mut |node| Some(if node == from { into } else { node }));
    let moved = |id: NodeId| if id == from { into } else { id };
    let mut links = BTreeMap::new();
    // Drop the link between the two nodes.
    for link in plan.links.iter().filter(|link| link.a == link.b || moved(link.a) != moved(link.b)) {
        let (one, other) = (moved(link.a), moved(link.b));
        let key = (one.min(other), one.max(other), link.number);
        // If two links coincide, the one that did not move keeps its settings.
        if !links.contains_key(&key) || (link.a, link.b) == (key.0, key.1) {
            links.insert(key, LinkPlan { a: key.0, b: key.1, ..link.clone() });
        }
    }
    merged.links = links.into_values().collect();
    merged.faults.retain(|fault| match fault.kind {
        FaultKind::Link { from, to, .. } if from == to => {
            merged.links.iter().any(|link| link.a == from && link.b == to)
        }
        _ => true,
    });
    let merged = without(&merged, from);
    merged.check().is_ok().then_some(merged)
}

/// Permutations of these nodes, starting with their current order.
fn orders(nodes: &[NodeId]) -> Vec<Vec<NodeId>> {
    if nodes.is_empty() || nodes.len() > MAX_PERMUTED_NODES {
        return vec![nodes.to_vec()];
    }
    // Each node, followed by every permutation of the others.
    let beginning_with = |(index, first): (usize, NodeId)| {
        let others = [&nodes[..index], &nodes[index + 1..]].concat();
        orders(&others).into_iter().map(move |others| [&[first][..], &others].concat())
    };
    nodes.iter().copied().enumerate().flat_map(beginning_with).take(MAX_PERMUTATIONS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permutations_are_distinct_bounded_and_start_with_the_current_order() {
        let orders = orders(&[NodeId(4), NodeId(7), NodeId(9)]);
        assert_eq!(orders[0], [NodeId(4), NodeId(7), NodeId(9)]);
        assert_eq!(orders.iter().collect::<BTreeSet<_>>().len(), 6);
        let of_first = |count| super::orders(&(0..count).map(NodeId).collect::<Vec<_>>()).len();
        assert_eq!((of_first(4), of_first(8), of_first(9)), (24, MAX_PERMUTATIONS, 1));
    }
}
