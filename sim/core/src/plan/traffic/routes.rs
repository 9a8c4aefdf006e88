//! Finds the receivers of each sender of a flow, and the relay on the way to each.

use super::Flow;
use crate::plan::check::MAX_ACTIONS;
use crate::plan::groups::{BETWEEN, Network, Roles};
use crate::plan::script::NodeName;
use crate::plan::{Dice, Draft};
use crate::sorted::{SharedSort, SortedMap, SortedSet};
use crate::units::NodeId;
use crate::words::count;

/// The way from a sender to one of its receivers.
#[derive(Clone, Copy)]
pub(super) struct Path {
    pub via: Option<NodeId>,
    pub to: NodeId,
}

/// How the routes of a flow are spread over its nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::plan) struct Shape {
    pub senders: u64,
    pub receivers: u64,
    /// The most senders that one receiver has, in all and behind one of its connections.
    pub senders_at_receiver: u64,
    pub senders_on_connection: u64,
    /// No sender puts more than one part in this many of the flow on one route.
    pub routes: u64,
    /// Empty unless the scenario lists its links.
    pub receiver_groups: Vec<&'static str>,
}

pub(super) struct Topology {
    roles: Roles,
    /// By node, in ascending order.
    neighbours: Vec<Vec<NodeId>>,
}

impl Topology {
    fn new(roles: Roles, links: impl Iterator<Item = (NodeId, NodeId)>) -> Self {
        let mut neighbours = vec![Vec::new(); roles.nodes().count()];
        for (one, other) in links {
            neighbours[one.index()].push(other);
            neighbours[other.index()].push(one);
        }
        neighbours.iter_mut().for_each(|nodes| nodes.order());
        Self { roles, neighbours }
    }

    pub fn of_draft(draft: &Draft) -> Self {
        Self::new(draft.roles(), draft.links.iter().map(|link| (link.a, link.b)))
    }

    /// `None` unless the scenario lists its links.
    pub fn of_listed_links(network: &Network) -> Option<Self> {
        let links = network.listed_links();
        (!links.is_empty()).then(|| Self::new(network.roles(), links.keys().copied()))
    }

    fn neighbours_among(&self, node: NodeId, nodes: &[NodeId]) -> Vec<NodeId> {
        let mut neighbours = self.neighbours[node.index()].clone();
        neighbours.retain(|neighbour| nodes.binary_search(neighbour).is_ok());
        neighbours
    }

    /// Each sender of a flow, with the paths that the links give it.
    fn linked_paths(&self, flow: &Flow) -> impl Iterator<Item = (NodeId, Vec<Path>)> {
        let relays = NodeName::select(&flow.via, &self.roles);
        let receivers = NodeName::select(&flow.to, &self.roles);
        let is_direct = flow.via.is_empty();
        NodeName::select(&flow.from, &self.roles).into_iter().map(move |from| {
            if is_direct {
                let linked = self.neighbours_among(from, &receivers).into_iter();
                return (from, linked.map(|to| Path { via: None, to }).collect());
            }
            let mut relays_by_receiver = SortedMap::<NodeId, Vec<NodeId>>::new();
            for relay in self.neighbours_among(from, &relays) {
                for to in self.neighbours_among(relay, &receivers).into_iter().filter(|to| *to != from) {
                    relays_by_receiver.entry(to).or_default().push(relay);
                }
            }
            // A stream keeps to one relay, so that its messages stay in order.
            let path = |(to, relays): (NodeId, Vec<NodeId>)| Path {
                via: Some(relays[(from.index() + to.index()) % relays.len()]),
                to,
            };
            (from, relays_by_receiver.into_iter().map(path).collect())
        })
    }

    /// Each sender with its paths. One that the links give none picks a random receiver, and a relay if it needs one.
    pub fn paths(&self, flow: &Flow, mut dice: Dice) -> impl Iterator<Item = (NodeId, Vec<Path>)> {
        let relays = NodeName::select(&flow.via, &self.roles);
        let receivers = NodeName::select(&flow.to, &self.roles);
        let is_direct = flow.via.is_empty();
        self.linked_paths(flow).filter_map(move |(from, paths)| {
            if !paths.is_empty() {
                return Some((from, paths));
            }
            let mut pick = |nodes: &[NodeId], excluded: [NodeId; 2]| {
                let others = Vec::from_iter(nodes.iter().copied().filter(|node| !excluded.contains(node)));
                dice.pick(&others).copied()
            };
            let to = pick(&receivers, [from; 2])?;
            let via = if is_direct { None } else { Some(pick(&relays, [from, to])?) };
            Some((from, vec![Path { via, to }]))
        })
    }

    /// Fails if the links give a sender no path.
    pub fn shape_of(&self, flow: &Flow) -> Result<Shape, String> {
        let receivers = NodeName::select(&flow.to, &self.roles);
        let mut senders = 0;
        let mut routes = 0;
        let mut fewest_paths = usize::MAX;
        let mut by_receiver = SortedMap::<NodeId, u64>::new();
        let mut by_connection = SortedMap::<(NodeId, NodeId), u64>::new();
        // A group such as `all` may include the only receiver.
        for (from, paths) in self.linked_paths(flow).filter(|(from, _)| receivers != [*from]) {
            if paths.is_empty() {
                return Err(self.describe_missing_path(flow, from));
            }
            senders += 1;
            routes += paths.len();
            if routes > MAX_ACTIONS {
                return Err(format!("it joins more than {} pairs of nodes", count(MAX_ACTIONS as u64)));
            }
            fewest_paths = fewest_paths.min(paths.len());
            for Path { via, to } in paths {
                *by_receiver.entry(to).or_default() += 1;
                *by_connection.entry((to, via.unwrap_or(from))).or_default() += 1;
            }
        }
        let groups = SortedSet::from_iter(by_receiver.keys().map(|node| self.roles.group(*node)));
        Ok(Shape {
            senders,
            receivers: by_receiver.len() as u64,
            senders_at_receiver: by_receiver.values().copied().max().unwrap_or(0),
            senders_on_connection: by_connection.values().copied().max().unwrap_or(0),
            routes: senders * fewest_paths as u64,
            receiver_groups: groups.into_iter().collect(),
        })
    }

    fn describe_missing_path(&self, flow: &Flow, from: NodeId) -> String {
        let sender = self.roles.name(from);
        if flow.via.is_empty() {
            format!("{sender} has no link to a node of `to`; add one to {BETWEEN}, or name a relay in `via`")
        } else {
            format!("no node of `via` has links to both {sender} and a node of `to`; add them to {BETWEEN}")
        }
    }
}
