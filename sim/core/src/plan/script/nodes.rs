//! The names of nodes in scripts, flows and scopes.

use super::{Script, ScriptEntry};
use crate::plan::{Dice, Draft, NodeRole};
use crate::sorted::SortedSet;
use crate::units::NodeId;
use std::collections::BTreeMap;

/// How often a random node is sampled, until it is one that its entry does not name yet.
const MAX_ATTEMPTS: usize = 100;

/// The name of one node or of several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeName {
    Id(u16),
    /// The hub with this index.
    Hub(u16),
    Hubs,
    Spokes,
    All,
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
    pub const SYNTAX: &str = "a node's number from 0, hubs, spokes, all, hub-N, any, receiver, senders, all-senders, sender-N or server";

    /// What [`parse_fixed`](Self::parse_fixed) accepts.
    pub const FIXED_SYNTAX: &str = "a node's number from 0, hubs, spokes, all or hub-N";

    pub fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "any" => Self::Any,
            "receiver" => Self::Receiver,
            "senders" => Self::AnySender,
            "all-senders" => Self::AllSenders,
            "server" => Self::Server,
            _ => match text.strip_prefix("sender-") {
                Some(index) => Self::Sender(index.parse().ok()?),
                None => Self::parse_fixed(text)?,
            },
        })
    }

    /// Reads the names that depend only on the topology.
    pub fn parse_fixed(text: &str) -> Option<Self> {
        Some(match text {
            "hubs" => Self::Hubs,
            "spokes" => Self::Spokes,
            "all" => Self::All,
            _ => match text.strip_prefix("hub-") {
                Some(index) => Self::Hub(index.parse().ok()?),
                None => Self::Id(text.parse().ok()?),
            },
        })
    }

    pub const fn is_role(self) -> bool {
        matches!(self, Self::Hub(_) | Self::Hubs | Self::Spokes)
    }

    /// Whether a name from [`parse_fixed`](Self::parse_fixed) stands for this node.
    pub fn includes(self, node: NodeId, role: Option<NodeRole>) -> bool {
        match (self, role) {
            (Self::Id(id), _) => id == node.0,
            (Self::Hub(index), _) => role == Some(NodeRole::Hub(index)),
            (Self::All, _) | (Self::Hubs, Some(NodeRole::Hub(_))) | (Self::Spokes, Some(NodeRole::Spoke)) => {
                true
            }
            _ => false,
        }
    }

    /// The nodes that any of these fixed names stands for, in ascending order. `roles` has the role of each node.
    pub(in crate::plan) fn select(names: &[Self], roles: &[Option<NodeRole>]) -> Vec<NodeId> {
        let nodes = (0..roles.len()).map(|id| NodeId(id as u16));
        nodes.filter(|node| names.iter().any(|name| name.includes(*node, roles[node.index()]))).collect()
    }

    /// Fails unless a fixed name stands for a node in a network of this size.
    pub(in crate::plan) fn check_exists(self, nodes: usize, hubs: usize) -> Result<(), String> {
        match self {
            Self::Id(id) if usize::from(id) >= nodes => {
                Err(format!("there is no node {id}; the nodes are 0 to {}", nodes - 1))
            }
            _ if self.is_role() && hubs == 0 => {
                Err("there are no hubs; set links.hubs, and use no ring".to_owned())
            }
            Self::Hub(index) if usize::from(index) >= hubs => {
                Err(format!("there is no hub-{index}; the hubs are hub-0 to hub-{}", hubs - 1))
            }
            Self::Spokes if hubs >= nodes => {
                Err("there are no spokes; raise nodes or lower links.hubs".to_owned())
            }
            _ => Ok(()),
        }
    }

    fn resolve(self, draft: &Draft, dice: &mut Dice) -> Result<Vec<NodeId>, String> {
        let steady =
            || draft.steady.as_ref().ok_or("only [traffic] has a receiver and senders; give a number");
        self.check_exists(draft.scenario.nodes as usize + draft.more.len(), draft.hubs.len())?;
        let node = match self {
            Self::Id(id) => NodeId(id),
            Self::Hub(_) | Self::Hubs | Self::Spokes | Self::All => {
                return Ok(Self::select(&[self], &draft.roles()));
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
