//! The names of nodes in a script, and the links between the nodes of an entry.

use super::{FieldType, ScriptEntry};
use crate::plan::{Dice, Draft, Draw};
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

const WORDS: [(&str, NodeName); 5] = [
    ("any", NodeName::Any),
    ("receiver", NodeName::Receiver),
    ("senders", NodeName::AnySender),
    ("all-senders", NodeName::AllSenders),
    ("server", NodeName::Server),
];

impl NodeName {
    /// What [`parse`](Self::parse) accepts.
    pub const SYNTAX: &str =
        "a node's number from 0, any, receiver, senders, all-senders, sender-N or server";

    pub fn parse(text: &str) -> Option<Self> {
        if let Some(index) = text.strip_prefix("sender-") {
            return index.parse().ok().map(Self::Sender);
        }
        let word = WORDS.iter().find(|(word, _)| *word == text);
        word.map(|(_, name)| *name).or_else(|| text.parse().ok().map(Self::Id))
    }

    /// The integer that a script stores: an id itself, and a negative number for any other name.
    pub fn code(self) -> i64 {
        let index = match self {
            Self::Id(id) => return id.into(),
            Self::Sender(index) => WORDS.len() + usize::from(index),
            _ => WORDS.iter().position(|(_, name)| *name == self).expect("the other names are words"),
        };
        -1 - index as i64
    }

    fn from_code(code: i64) -> Self {
        let Ok(index) = usize::try_from(-1 - code) else { return Self::Id(code as u16) };
        WORDS.get(index).map_or_else(|| Self::Sender((index - WORDS.len()) as u16), |(_, name)| *name)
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

fn is_random(draw: &Draw) -> bool {
    let Draw::Fixed(code) = draw else { return true };
    matches!(NodeName::from_code(*code), NodeName::Any | NodeName::AnySender)
}

/// The nodes of each field that an entry gives.
pub(super) type NodeLists = BTreeMap<&'static str, SortedSet<NodeId>>;

impl ScriptEntry {
    /// Resolves its names. Random nodes differ from its other nodes if they can.
    pub(super) fn sample_nodes(&self, draft: &Draft, dice: &mut Dice) -> Result<NodeLists, String> {
        let mut draws = Vec::new();
        for field in self.kind.fields.iter().filter(|field| field.values == FieldType::Node) {
            let name = field.name.as_str();
            draws.extend(self.values.get(name).into_iter().flatten().map(|draw| (name, draw)));
        }
        draws.sort_by_key(|(_, draw)| is_random(draw));
        let mut lists = NodeLists::new();
        for (name, draw) in draws {
            let resolve = |code, dice: &mut Dice| {
                NodeName::from_code(code)
                    .resolve(draft, dice)
                    .map_err(|problem| format!("`{name}`: {problem}"))
            };
            // A choice that is invalid must fail in every seed.
            let (lowest, highest) = draw.bounds();
            resolve(lowest, dice)?;
            let mut nodes = resolve(highest, dice)?;
            for _ in 0..MAX_ATTEMPTS {
                nodes = resolve(draw.roll(dice), dice)?;
                if !is_random(draw) || lists.values().all(|list| !list.contains(&nodes[0])) {
                    break;
                }
            }
            for node in nodes {
                if !lists.entry(name).or_default().insert(node) {
                    return Err(format!("`{name}` lists {node} twice"));
                }
            }
        }
        Ok(lists)
    }
}

impl Draft {
    /// Whether any two nodes connect on demand, as on a ring.
    pub(super) fn links_on_demand(&self) -> bool {
        !self.near.is_empty()
    }

    /// The links from the nodes of `from` to those of `to`, or to all others.
    pub(super) fn links_between_lists(
        &self,
        lists: &NodeLists,
        is_one_way: bool,
    ) -> SortedSet<(NodeId, NodeId)> {
        let from = &lists["from"];
        let is_selected = |&(one, other): &(NodeId, NodeId)| {
            let is_far_end = lists.get("to").map_or(!from.contains(&other), |to| to.contains(&other));
            from.contains(&one) && is_far_end && one != other
        };
        let listed = self.links.iter().flat_map(|link| [(link.a, link.b), (link.b, link.a)]);
        let mut links: SortedSet<_> = listed.filter(is_selected).collect();
        if self.links_on_demand() {
            for other in (0..self.scenario.nodes as usize + self.more.len()).map(|id| NodeId(id as u16)) {
                links.extend(from.iter().map(|one| (*one, other)).filter(is_selected));
                self.work_limit.check_faults(links.len());
            }
        }
        // The link to its relay stands for a sender's link to the receiver.
        if let Some(steady) = self.steady.as_ref().filter(|_| lists.contains_key("to")) {
            for (&sender, &relay) in steady.relays.iter() {
                if is_selected(&(sender, steady.receiver)) {
                    links.insert((sender, relay));
                }
                if is_selected(&(steady.receiver, sender)) {
                    links.insert((relay, sender));
                }
            }
        }
        // If the lists overlap, a fault in both directions must not strike a link twice.
        let is_first =
            |&(one, other): &(NodeId, NodeId)| is_one_way || one < other || !links.contains(&(other, one));
        links.iter().copied().filter(is_first).collect()
    }
}
