//! The names of nodes in scripts, flows and scopes.

use super::{Script, ScriptEntry};
use crate::plan::groups::{HUBS, Network, OTHERS, Roles, SPOKES};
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
    Group(&'static str),
    /// The node of a group with this index.
    Member(&'static str, u16),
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
    /// What [`parse`](Self::parse) accepts besides the [fixed names](Self::fixed_syntax).
    pub const OF_SCRIPTS: &str = "any, receiver, senders, all-senders, sender-N or server";

    /// What [`parse_fixed`](Self::parse_fixed) accepts in a network with these groups.
    pub fn fixed_syntax(groups: &[&str]) -> String {
        let member = if groups.contains(&HUBS) { "hub-N" } else { "GROUP-N" };
        format!("a node's number from 0, {}, all or {member}", groups.join(", "))
    }

    /// Whether a group or a flow can have this name, which must not read as a number or as a member.
    pub fn is_valid_name(name: &str) -> bool {
        const MAX_BYTES: usize = 40;
        let is_allowed =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        let last_word = name.rsplit('-').next().unwrap_or(name);
        name.len() <= MAX_BYTES
            && name.starts_with(|letter: char| letter.is_ascii_lowercase())
            && name.bytes().all(is_allowed)
            && !last_word.bytes().all(|byte| byte.is_ascii_digit())
    }

    /// Whether a name already stands for something else, so that no group can have it.
    pub fn is_reserved(name: &str) -> bool {
        let is_printed_id = name.strip_prefix('n').is_some_and(|id| id.parse::<u16>().is_ok());
        is_printed_id
            || [OTHERS, "hub", "sender"].contains(&name)
            || !matches!(Self::parse(name), Some(Self::Group(_)))
    }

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

    /// Reads the names that depend only on the topology. The caller checks that their group exists.
    pub fn parse_fixed(text: &str) -> Option<Self> {
        if text == "all" {
            return Some(Self::All);
        }
        if let Ok(id) = text.parse() {
            return Some(Self::Id(id));
        }
        let group = text.rsplit_once('-').filter(|(_, index)| index.parse::<u16>().is_ok());
        if !Self::is_valid_name(group.map_or(text, |(group, _)| group)) {
            return None;
        }
        let NodeRole { group, index } = NodeRole::parse(text);
        Some(index.map_or(Self::Group(group), |index| Self::Member(group, index)))
    }

    /// The group that it names, as a whole or by a member.
    pub const fn group(self) -> Option<&'static str> {
        if let Self::Group(group) | Self::Member(group, _) = self { Some(group) } else { None }
    }

    /// Whether it names no group but one of these.
    pub fn is_among(self, groups: &[&str]) -> bool {
        self.group().is_none_or(|group| groups.contains(&group))
    }

    /// Whether a name from [`parse_fixed`](Self::parse_fixed) stands for this node.
    pub fn includes(self, node: NodeId, roles: &Roles) -> bool {
        match self {
            Self::Id(id) => id == node.0,
            Self::Group(group) => roles.group(node) == group,
            Self::Member(group, index) => roles.index(node) == index && roles.group(node) == group,
            _ => self == Self::All,
        }
    }

    /// The nodes that any of these fixed names stands for, in ascending order.
    pub(in crate::plan) fn select(names: &[Self], roles: &Roles) -> Vec<NodeId> {
        roles.nodes().filter(|node| names.iter().any(|name| name.includes(*node, roles))).collect()
    }

    /// Fails unless a fixed name stands for a node in a network of this size. `hubs` counts only if the network
    /// has no sized groups.
    pub(in crate::plan) fn check_exists(
        self,
        nodes: usize,
        hubs: usize,
        network: &Network,
    ) -> Result<(), String> {
        if let Self::Id(id) = self
            && usize::from(id) >= nodes
        {
            return Err(format!("there is no node {id}; the nodes are 0 to {}", nodes - 1));
        }
        let Some(group) = self.group() else { return Ok(()) };
        let size =
            match network.groups.iter().find(|listed| listed.name == group).and_then(|listed| listed.nodes) {
                Some(size) => usize::from(size),
                None if !self.is_among(&network.group_names()) => {
                    return Err(format!("there is no group {group}"));
                }
                None if hubs == 0 => {
                    return Err("there are no hubs; set links.hubs, and use no ring".to_owned());
                }
                None if group == SPOKES && hubs >= nodes => {
                    return Err("there are no spokes; raise nodes or lower links.hubs".to_owned());
                }
                None if group == SPOKES => nodes - hubs,
                None => hubs,
            };
        match self {
            Self::Member(_, index) if usize::from(index) >= size => {
                let [named, first, last] =
                    [index, 0, size as u16 - 1].map(|index| NodeRole::member(group, index));
                Err(format!("there is no {named}; the {group} are {first} to {last}"))
            }
            _ => Ok(()),
        }
    }

    fn resolve(self, draft: &Draft, dice: &mut Dice) -> Result<Vec<NodeId>, String> {
        let steady =
            || draft.steady.as_ref().ok_or("only [traffic] has a receiver and senders; give a number");
        let nodes = draft.scenario.nodes as usize + draft.more.len();
        self.check_exists(nodes, draft.hubs.len(), &draft.scenario.network)?;
        let node = match self {
            Self::Id(id) => NodeId(id),
            Self::Member(group, index) => *Self::select(&[self], &draft.roles())
                .first()
                .ok_or_else(|| format!("there is no {}", NodeRole::member(group, index)))?,
            Self::Group(_) | Self::All => return Ok(Self::select(&[self], &draft.roles())),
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
