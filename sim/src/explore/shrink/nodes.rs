//! Nodes and links that nothing names are removed; nodes are numbered anew, since a node's id is its place.

use super::Over;
use super::search::Search;
use crate::plan::{Action, Fault, FaultKind, LinkPlan, NodePlan, Plan};
use crate::units::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Orders of the remaining nodes that are tried, at most: all of up to four nodes.
const MOST_ORDERS: usize = 24;

/// More nodes than this are only tried in their own order: there is more to cut first.
const MANY: usize = 8;

/// Seeds with which what is left is drawn anew.
const DRAWS: u64 = 16;

/// The nodes that an action names.
pub(super) fn of_action(plan: &Plan, action: &Action) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    in_action(&mut action.clone(), names(plan), &mut |node| Some(nodes.insert(node)).and(Some(node)));
    nodes
}

/// The nodes that a fault names.
pub(super) fn of_fault(plan: &Plan, fault: &Fault) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    in_fault(&mut fault.clone(), names(plan), &mut |node| Some(nodes.insert(node)).and(Some(node)));
    nodes
}

/// Fields by which the plan's protection names nodes.
fn names(plan: &Plan) -> &'static [&'static str] {
    plan.protection.vocabulary().nodes
}

/// Puts another node in the place of one; a list of nodes loses those in whose place there is none.
type Rename<'r> = dyn FnMut(NodeId) -> Option<NodeId> + 'r;

/// Renames the nodes in the fields of these names.
fn in_fields<T: Serialize + DeserializeOwned>(thing: &mut T, names: &[&str], rename: &mut Rename<'_>) {
    fn within(field: &str, value: &mut Value, names: &[&str], rename: &mut Rename<'_>) {
        let node = |value: &Value| value.as_u64().and_then(|id| u16::try_from(id).ok()).map(NodeId);
        match value {
            Value::Object(fields) => {
                fields.iter_mut().for_each(|(field, value)| within(field, value, names, rename));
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
    let mut fields = serde_json::to_value(&*thing).expect("it has a form in JSON");
    within("", &mut fields, names, rename);
    *thing = serde_json::from_value(fields).expect("under other nodes it is still such a thing");
}

fn in_action(action: &mut Action, names: &[&str], rename: &mut Rename<'_>) {
    action.node = rename(action.node).unwrap_or(action.node);
    in_fields(&mut action.act, names, rename);
}

fn in_fault(fault: &mut Fault, names: &[&str], rename: &mut Rename<'_>) {
    let names = match fault.kind {
        FaultKind::Own(_) => [names, &["node"]].concat(),
        _ => vec!["node", "from", "to"],
    };
    in_fields(fault, &names, rename);
}

fn in_plan(plan: &mut Plan, rename: &mut Rename<'_>) {
    let names = names(plan);
    plan.actions.iter_mut().for_each(|action| in_action(action, names, rename));
    plan.faults.iter_mut().for_each(|fault| in_fault(fault, names, rename));
}

/// The nodes that each action and each fault names.
fn named(plan: &Plan) -> Vec<BTreeSet<NodeId>> {
    let actions = plan.actions.iter().map(|action| of_action(plan, action));
    actions.chain(plan.faults.iter().map(|fault| of_fault(plan, fault))).collect()
}

/// The plan with only these nodes, `order[id]` being the one that becomes node `id`.
fn numbered(plan: &Plan, order: &[NodeId]) -> Plan {
    let ids: BTreeMap<NodeId, NodeId> = (0..).map(NodeId).zip(order).map(|(new, old)| (*old, new)).collect();
    let mut numbered = plan.clone();
    let node = |(old, id): (&NodeId, u16)| NodePlan { id: NodeId(id), ..plan.nodes[old.index()].clone() };
    numbered.nodes = order.iter().zip(0..).map(node).collect();
    numbered.links.retain(|link| ids.contains_key(&link.a) && ids.contains_key(&link.b));
    for link in &mut numbered.links {
        let (one, other) = (ids[&link.a], ids[&link.b]);
        (link.a, link.b) = (one.min(other), one.max(other));
    }
    numbered.links.sort_by_key(|link| (link.a, link.b, link.number));
    let mut rename = |node: NodeId| ids.get(&node).copied();
    in_plan(&mut numbered, &mut rename);
    numbered.own.change(|own: &mut Value| in_fields(own, names(plan), &mut rename));
    numbered
}

/// The plan without one node. Nothing may name it.
pub(super) fn without(plan: &Plan, node: NodeId) -> Plan {
    let order: Vec<NodeId> = plan.nodes.iter().map(|of| of.id).filter(|id| *id != node).collect();
    numbered(plan, &order)
}

/// Without the links that nothing needs and the nodes that nothing names. Where the failure does not survive the new
/// numbers, what is drawn by them is drawn anew with small seeds as well.
pub(super) fn fewer(search: &mut Search<'_>) -> Result<(), Over> {
    let named = named(&search.best);
    let mut fewer_links = search.best.clone();
    // What needs a link names both its ends.
    let mut needed = BTreeSet::new();
    for nodes in &named {
        needed.extend(nodes.iter().flat_map(|one| nodes.iter().map(move |other| (*one, *other))));
    }
    fewer_links.links.retain(|link| needed.contains(&(link.a, link.b)));
    let named: BTreeSet<NodeId> = named.into_iter().flatten().collect();
    let named: Vec<NodeId> = if named.is_empty() { vec![NodeId(0)] } else { named.into_iter().collect() };
    let orders = orders(&named);
    let both = orders.iter().map(|order| numbered(&fewer_links, order)).collect();
    if search.try_any(both)?.is_some() {
        return Ok(());
    }
    search.try_one(fewer_links)?;
    if named.len() < search.best.nodes.len() {
        let plans: Vec<Plan> = orders.iter().map(|order| numbered(&search.best, order)).collect();
        let drawn_anew =
            (0..DRAWS).flat_map(|seed| plans.iter().map(move |plan| Plan { seed, ..plan.clone() }));
        let drawn_anew = drawn_anew.take(MOST_ORDERS * 4).collect();
        if search.try_any(plans.clone())?.is_none() && search.try_any(drawn_anew)?.is_none() {
            one_to_a_free_place(search)?;
        }
    }
    Ok(())
}

/// The last node that something names takes the place of one that nothing does, and the plan ends there.
fn one_to_a_free_place(search: &mut Search<'_>) -> Result<(), Over> {
    loop {
        let plan = &search.best;
        let named: BTreeSet<NodeId> = named(plan).into_iter().flatten().collect();
        let Some(last) = named.last().copied() else { return Ok(()) };
        let all = || (0..=last.0).map(NodeId);
        let mut candidates = vec![numbered(plan, &all().collect::<Vec<_>>())];
        for free in all().filter(|id| !named.contains(id)) {
            let order: Vec<NodeId> = all().map(|id| if id == free { last } else { id }).collect();
            candidates.push(numbered(plan, &order[..last.index()]));
        }
        if search.try_any(candidates)?.is_none() {
            return Ok(());
        }
    }
}

/// One node does what two did.
pub(super) fn merged(search: &mut Search<'_>) -> Result<(), Over> {
    // Each step takes at most one node away, the last that is left to look at.
    for from in (1..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let into = plan.nodes.iter().map(|node| node.id).filter(|id| *id != from);
        let candidates = into.filter_map(|into| merge(plan, from, into)).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// The plan in which `into` does all that `from` did; `None` where that leaves a node talking to itself.
fn merge(plan: &Plan, from: NodeId, into: NodeId) -> Option<Plan> {
    let mut merged = plan.clone();
    in_plan(&mut merged, &mut |node| Some(if node == from { into } else { node }));
    let moved = |id: NodeId| if id == from { into } else { id };
    let mut links = BTreeMap::new();
    // The link between the two goes.
    for link in plan.links.iter().filter(|link| link.a == link.b || moved(link.a) != moved(link.b)) {
        let (one, other) = (moved(link.a), moved(link.b));
        let place = (one.min(other), one.max(other), link.number);
        // A link that was there before keeps what it is like.
        if !links.contains_key(&place) || (link.a, link.b) == (place.0, place.1) {
            links.insert(place, LinkPlan { a: place.0, b: place.1, ..link.clone() });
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

/// Orders of these nodes, their own first.
fn orders(nodes: &[NodeId]) -> Vec<Vec<NodeId>> {
    if nodes.is_empty() || nodes.len() > MANY {
        return vec![nodes.to_vec()];
    }
    // Each of them before every order of the others.
    let beginning_with = |(place, first): (usize, NodeId)| {
        let others = [&nodes[..place], &nodes[place + 1..]].concat();
        orders(&others).into_iter().map(move |others| [&[first][..], &others].concat())
    };
    nodes.iter().copied().enumerate().flat_map(beginning_with).take(MOST_ORDERS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_order_of_three_is_tried_once_and_their_own_first() {
        let orders = orders(&[NodeId(4), NodeId(7), NodeId(9)]);
        assert_eq!(orders[0], [NodeId(4), NodeId(7), NodeId(9)]);
        assert_eq!(orders.iter().collect::<BTreeSet<_>>().len(), 6);
        let of_first = |count| super::orders(&(0..count).map(NodeId).collect::<Vec<_>>()).len();
        assert_eq!((of_first(4), of_first(8), of_first(9)), (24, MOST_ORDERS, 1));
    }
}
