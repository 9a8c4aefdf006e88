//! The entries of `links.between`, and the pairs of nodes that they link.

use super::{Network, Roles};
use crate::plan::keys::LINKS;
use crate::plan::script::NodeName;
use crate::plan::{Key, MAX_NODES, Notation};
use crate::sorted::SortedMap;
use crate::units::NodeId;
use crate::words::{count, counted};

/// The path of the list in a scenario file.
pub const BETWEEN: &str = "links.between";

/// Each link has two connections with their lanes, so more would not fit into memory.
const MAX_LINKS: usize = 200_000;

/// The keys of `[links]` that each entry can set for itself.
pub static LINK_KEYS: [&Key; 7] = [
    &LINKS.latency_us,
    &LINKS.jitter_us,
    &LINKS.bandwidth_bytes_per_s,
    &LINKS.loss_per_mille,
    &LINKS.duplicate_per_mille,
    &LINKS.channels,
    &LINKS.ordered_per_mille,
];

/// One entry of `links.between`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkRule {
    pub from: Vec<NodeName>,
    pub to: Vec<NodeName>,
    /// The number of nodes of `to` that each node of `from` is linked to. `None` stands for all.
    pub each: Option<u16>,
}

impl LinkRule {
    /// The key with which the entry at `index` sets one of the [`LINK_KEYS`], such as `links.between.1.latency_us`.
    pub fn key(index: usize, shared: &Key) -> &'static Key {
        let name = shared.path.trim_start_matches("links.");
        Key::of_entry(format!("{BETWEEN}.{index}.{name}"), shared.range.clone(), shared.notation)
    }

    pub fn each_key(index: usize) -> &'static Key {
        Key::of_entry(format!("{BETWEEN}.{index}.each"), 1..=MAX_NODES as i64, Notation::Integer)
    }

    /// The two ends of each of its links, that of `from` first. Node `i` of `from` begins at node `i` of `to`,
    /// which spreads the links evenly.
    pub(in crate::plan) fn pairs(&self, roles: &Roles) -> impl Iterator<Item = (NodeId, NodeId)> + use<> {
        let far_ends = NodeName::select(&self.to, roles);
        let each = self.each.map_or(usize::MAX, usize::from);
        NodeName::select(&self.from, roles).into_iter().enumerate().flat_map(move |(index, from)| {
            let (earlier, later) = far_ends.split_at(index % far_ends.len());
            let others = later.iter().chain(earlier).filter(|to| **to != from);
            Vec::from_iter(others.take(each).map(|to| (from, *to)))
        })
    }

    /// Returns the number of its pairs, unless it has none or more than `room`.
    fn check(&self, network: &Network, room: usize) -> Result<usize, String> {
        let roles = network.roles();
        for name in self.from.iter().chain(&self.to) {
            name.check_exists(roles.nodes().count(), 0, network)?;
        }
        let senders = NodeName::select(&self.from, &roles);
        let far_ends = NodeName::select(&self.to, &roles);
        let includes_sender = senders.iter().any(|from| far_ends.binary_search(from).is_ok());
        let available = far_ends.len() - usize::from(includes_sender);
        if let Some(each) = self.each.filter(|each| usize::from(*each) > available) {
            return Err(format!(
                "`each` is {each}, but `to` has only {}",
                counted(available as u64, "other node")
            ));
        }
        match self.pairs(&roles).take(room + 1).count() {
            0 => Err("a node cannot have a link to itself".to_owned()),
            pairs if pairs > room => {
                Err(format!("a network may have at most {} links; lower `each`", count(MAX_LINKS as u64)))
            }
            pairs => Ok(pairs),
        }
    }
}

impl Network {
    /// Returns the index of the first invalid entry of `links.between`, with its problem.
    pub fn check_links(&self) -> Result<(), (usize, String)> {
        let mut room = MAX_LINKS;
        for (index, rule) in self.links.iter().enumerate() {
            room -= rule.check(self, room).map_err(|problem| (index, problem))?;
        }
        Ok(())
    }

    /// The ends of each link, the lower id first, with the index of the last entry that names them.
    pub(in crate::plan) fn listed_links(&self) -> SortedMap<(NodeId, NodeId), usize> {
        let roles = self.roles();
        let mut links = SortedMap::new();
        for (index, rule) in self.links.iter().enumerate() {
            for (from, to) in rule.pairs(&roles) {
                links.insert((from.min(to), from.max(to)), index);
            }
        }
        links
    }
}
