//! The names of nodes in a script.

use super::{Script, ScriptEntry};
use crate::plan::{Dice, Draft};
use crate::sorted::SortedSet;
use crate::units::NodeId;
use std::collections::BTreeMap;

/// How often a random node is sampled, until it is one that its entry does not name yet.
const MAX_ATTEMPTS: usize = 100;

/// How a script names one node or several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeName {
    Id(u16),
    /// A random node of the scenario.
    Any,
    /// The receiver of the steady traffic.
    Receiver,
    /// A random sender of the steady traffic.
    AnySender,
    AllSenders,
    /// The sender with this index.
    Sender(u16),
    /// The server that the replicas of an external program share.
    Server,
}

/// One item of a field of nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeChoice {
    Named(NodeName),
    /// A number from the first to the second, both included.
    Between(u16, u16),
    /// One of these names, each with its weight.
    OneOf(Vec<(NodeName, u32)>),
}

impl NodeName {
    /// What [`parse`](Self::parse) accepts.
    pub const SYNTAX: &str =
        "a node's number from 0, any, receiver, senders, all-senders, sender-N or server";

    pub fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "any" => Self::Any,
            "receiver" => Self::Receiver,
            "senders" => Self::AnySender,
            "all-senders" => Self::AllSenders,
            "server" => Self::Server,
            _ => match text.strip_prefix("sender-") {
                Some(index) => Self::Sender(index.parse().ok()?),
                None => Self::Id(text.parse().ok()?),
            },
        })
    }

    fn resolve(self, draft: &Draft, dice: &mut Dice) -> Result<Vec<NodeId>, String> {
        let steady =
            || draft.steady.as_ref().ok_or("only [traffic] has a receiver and senders; give a number");
        let node_count = draft.scenario.nodes as usize + draft.more.len();
        let node = match self {
            Self::Id(id) if usize::from(id) < node_count => NodeId(id),
            Self::Id(id) => {
                return Err(format!("there is no node {id}; the nodes are 0 to {}", node_count - 1));
            }
            Self::Any => NodeId(dice.below(draft.scenario.nodes.into()) as u16),
            Self::Receiver => steady()?.receiver,
            Self::AnySender => *dice.pick(&steady()?.senders).expect("steady traffic has a sender"),
            Self::AllSenders => return Ok(steady()?.senders.clone()),
            Self::Sender(index) => {
                let senders = &steady()?.senders;
                let last = senders.len() - 1;
                let unknown =
                    || format!("there is no sender-{index}; the senders are sender-0 to sender-{last}");
                *senders.get(usize::from(index)).ok_or_else(unknown)?
            }
            Self::Server => draft.server.ok_or("there is no server; it needs `exec --server`")?,
        };
        Ok(vec![node])
    }
}

impl NodeChoice {
    /// Its node, if it gives one by number.
    pub(super) const fn number(&self) -> Option<NodeId> {
        if let Self::Named(NodeName::Id(id)) = self { Some(NodeId(*id)) } else { None }
    }

    const fn is_random(&self) -> bool {
        matches!(self, Self::Between(..) | Self::OneOf(_) | Self::Named(NodeName::Any | NodeName::AnySender))
    }

    /// Fails if any seed could pick a node that does not exist.
    fn check(&self, draft: &Draft, dice: &mut Dice) -> Result<(), String> {
        let mut check = |name: NodeName| name.resolve(draft, dice).map(drop);
        match self {
            Self::Named(name) => check(*name),
            Self::Between(_, highest) => check(NodeName::Id(*highest)),
            Self::OneOf(names) => names.iter().try_for_each(|(name, _)| check(*name)),
        }
    }

    /// Picks its nodes. Random ones are not among those that are `taken`, if that is possible.
    fn sample(&self, draft: &Draft, taken: &NodeLists, dice: &mut Dice) -> Result<Vec<NodeId>, String> {
        self.check(draft, dice)?;
        let mut nodes = Vec::new();
        for _ in 0..MAX_ATTEMPTS {
            let name = match self {
                Self::Named(name) => *name,
                Self::Between(min, max) => NodeName::Id(dice.between((*min).into(), (*max).into()) as u16),
                Self::OneOf(names) => dice.weighted(names),
            };
            nodes = name.resolve(draft, dice)?;
            if !self.is_random() || taken.values().all(|list| !list.contains(&nodes[0])) {
                break;
            }
        }
        Ok(nodes)
    }
}

/// The nodes of each field that an entry gives.
pub(super) type NodeLists = BTreeMap<&'static str, SortedSet<NodeId>>;

impl Script {
    /// The nodes whose numbers are in an entry that also names the receiver.
    pub(in crate::plan) fn numbered_beside_receiver(&self) -> Vec<NodeId> {
        let mut numbered = Vec::new();
        for entry in &self.entries {
            let choices = || entry.nodes.values().flatten();
            if choices().any(|choice| *choice == NodeChoice::Named(NodeName::Receiver)) {
                numbered.extend(choices().filter_map(NodeChoice::number));
            }
        }
        numbered
    }
}

impl ScriptEntry {
    /// Resolves its names, the random ones last, so that they can avoid the others.
    pub(super) fn sample_nodes(&self, draft: &Draft, dice: &mut Dice) -> Result<NodeLists, String> {
        let items = self.nodes.iter().flat_map(|(name, list)| list.iter().map(move |choice| (*name, choice)));
        let (random, fixed): (Vec<_>, Vec<_>) = items.partition(|(_, choice)| choice.is_random());
        let mut lists = NodeLists::new();
        for (name, choice) in fixed.into_iter().chain(random) {
            let nodes =
                choice.sample(draft, &lists, dice).map_err(|problem| format!("`{name}`: {problem}"))?;
            for node in nodes {
                if !lists.entry(name).or_default().insert(node) {
                    return Err(format!("`{name}` lists {node} twice"));
                }
            }
        }
        Ok(lists)
    }
}
