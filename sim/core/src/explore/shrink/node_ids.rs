//! Finds and rewrites the node ids in a plan. A node's id is its index, so removing a node renumbers others.
//!
//! Each protection defines its own actions and faults, so ids are found in their JSON, by field name.

use crate::plan::{Action, Fault, FaultKind, NodePlan, Plan, fragment};
use crate::sorted::{SharedSort, SortedMap, SortedSet};
use crate::units::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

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

/// Maps a node to its replacement. If it returns `None`, a list of nodes loses that node, but a field that
/// holds a single node keeps its value.
pub(super) type Rename<'r> = dyn FnMut(NodeId) -> Option<NodeId> + 'r;

/// Renames the nodes in the fields listed in `node_fields`, at any depth.
fn rename_in_fields<T: Serialize + DeserializeOwned>(
    item: &mut T,
    node_fields: &[&str],
    rename: &mut Rename<'_>,
) {
    let mut json = serde_json::to_value(&*item).expect("the item serializes to JSON");
    rename_in_json("", &mut json, node_fields, rename);
    *item = fragment::from_value(&json).expect("renaming nodes keeps the JSON valid");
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
    // The JSON of a fault lacks its trigger.
    let trigger = fault.trigger;
    rename_in_fields(fault, &node_fields, rename);
    fault.trigger = trigger;
}

pub(super) fn rename_in_actions_and_faults(plan: &mut Plan, rename: &mut Rename<'_>) {
    let node_fields = node_fields_of(plan);
    plan.actions.iter_mut().for_each(|action| rename_in_action(action, node_fields, rename));
    plan.faults.iter_mut().for_each(|fault| rename_in_fault(fault, node_fields, rename));
}

/// One set for each action and each fault, with the nodes that it refers to. If the nodes share a database
/// server, one more set holds the server's node.
pub(super) fn used_node_sets(plan: &Plan) -> Vec<SortedSet<NodeId>> {
    let actions = plan.actions.iter().map(|action| nodes_of_action(plan, action));
    let faults = plan.faults.iter().map(|fault| nodes_of_fault(plan, fault));
    let server = plan.protection.server(plan).map(|server| SortedSet::from([server]));
    actions.chain(faults).chain(server).collect()
}

/// The plan with only these nodes, `order[id]` being the one that becomes node `id`.
pub(super) fn renumbered(plan: &Plan, order: &[NodeId]) -> Plan {
    let new_ids: SortedMap<NodeId, NodeId> = order.iter().copied().zip((0..).map(NodeId)).collect();
    let mut renumbered = plan.clone();
    let with_new_id =
        |(old, id): (&NodeId, u16)| NodePlan { id: NodeId(id), ..plan.nodes[old.index()].clone() };
    renumbered.nodes = order.iter().zip(0..).map(with_new_id).collect();
    renumbered.links.retain(|link| new_ids.contains_key(&link.a) && new_ids.contains_key(&link.b));
    for link in &mut renumbered.links {
        (link.a, link.b) = lower_first(new_ids[&link.a], new_ids[&link.b]);
    }
    renumbered.links.order_by_key(|link| (link.a, link.b, link.number));
    let mut rename = |node: NodeId| new_ids.get(&node).copied();
    rename_in_actions_and_faults(&mut renumbered, &mut rename);
    renumbered.own.change(|own: &mut Value| rename_in_fields(own, node_fields_of(plan), &mut rename));
    renumbered
}

/// The ends of a link, in the order in which a plan stores them.
pub(super) fn lower_first(a: NodeId, b: NodeId) -> (NodeId, NodeId) {
    (a.min(b), a.max(b))
}

/// The plan without one node, to which nothing may refer.
pub(super) fn without_node(plan: &Plan, removed: NodeId) -> Plan {
    let order: Vec<NodeId> = plan.nodes.iter().map(|node| node.id).filter(|id| *id != removed).collect();
    renumbered(plan, &order)
}
