//! The group that a node of a plan belongs to.

use crate::plan::Plan;
use crate::sorted::{SharedSort, SortedMap};
use crate::units::NodeId;
use crate::words::interned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

/// The groups that `links.hubs` makes, in a scenario that sizes no group itself.
pub const HUBS: &str = "hubs";
pub const SPOKES: &str = "spokes";

/// Results list the nodes that are in no group under this name.
pub const OTHERS: &str = "others";

/// A node's group, and its place in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeRole {
    pub group: &'static str,
    /// `None` if the members count in the order of their ids.
    pub index: Option<u16>,
}

impl NodeRole {
    pub const fn member(group: &'static str, index: u16) -> Self {
        Self { group, index: Some(index) }
    }

    pub const fn unnumbered(group: &'static str) -> Self {
        Self { group, index: None }
    }

    /// Reads `NAME-3` or `NAME`.
    pub(in crate::plan) fn parse(text: &str) -> Self {
        let numbered = text.rsplit_once('-').and_then(|(group, index)| Some((group, index.parse().ok()?)));
        match numbered {
            Some(("hub", index)) => Self::member(HUBS, index),
            Some((group, index)) => Self::member(interned(group), index),
            None => Self::unnumbered(interned(text)),
        }
    }
}

impl fmt::Display for NodeRole {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.group, self.index) {
            (HUBS, Some(index)) => write!(formatter, "hub-{index}"),
            (group, Some(index)) => write!(formatter, "{group}-{index}"),
            (group, None) => formatter.write_str(group),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum StoredRole {
    Hub(u16),
    Spoke,
    Member(String),
}

impl Serialize for NodeRole {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let stored = match (self.group, self.index) {
            (HUBS, Some(index)) => StoredRole::Hub(index),
            (SPOKES, None) => StoredRole::Spoke,
            _ => StoredRole::Member(self.to_string()),
        };
        stored.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for NodeRole {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match StoredRole::deserialize(deserializer)? {
            StoredRole::Hub(index) => Self::member(HUBS, index),
            StoredRole::Spoke => Self::unnumbered(SPOKES),
            StoredRole::Member(name) => Self::parse(&name),
        })
    }
}

/// The group and the index of every node of a network.
#[derive(Clone, Debug, Default)]
pub struct Roles {
    /// The hubs come first, and the other groups in the order of their first nodes.
    groups: Vec<&'static str>,
    /// By node: its group's position in `groups`, and its own index in that group. Among [`OTHERS`], that is its id.
    places: Vec<(u16, u16)>,
}

impl Roles {
    /// `roles` has an item for each node, in the order of their ids.
    pub fn new(roles: impl IntoIterator<Item = Option<NodeRole>>) -> Self {
        let with_group = |role: Option<NodeRole>| role.unwrap_or(NodeRole::unnumbered(OTHERS));
        let roles = Vec::from_iter(roles.into_iter().map(with_group));
        let mut first_nodes = SortedMap::new();
        for (node, role) in roles.iter().enumerate() {
            first_nodes.entry(role.group).or_insert(node);
        }
        let mut groups = Vec::from_iter(first_nodes.keys().copied());
        groups.order_by_key(|group| (*group != HUBS, *group == OTHERS, first_nodes[group]));
        let positions = SortedMap::from_iter(groups.iter().copied().zip(0_u16..));
        let mut members = vec![0; groups.len()];
        let mut places = Vec::with_capacity(roles.len());
        for (role, id) in roles.into_iter().zip(0..) {
            let position = positions[&role.group];
            let earlier_members = &mut members[usize::from(position)];
            places.push((
                position,
                role.index.unwrap_or(if role.group == OTHERS { id } else { *earlier_members }),
            ));
            *earlier_members += 1;
        }
        Self { groups, places }
    }

    pub fn groups(&self) -> &[&'static str] {
        &self.groups
    }

    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.places.len()).map(|id| NodeId(id as u16))
    }

    /// The position of a node's group in [`Self::groups`].
    pub fn position(&self, node: NodeId) -> usize {
        self.places[node.index()].0.into()
    }

    pub fn group(&self, node: NodeId) -> &'static str {
        self.groups[self.position(node)]
    }

    pub fn index(&self, node: NodeId) -> u16 {
        self.places[node.index()].1
    }

    pub fn name(&self, node: NodeId) -> String {
        node_name(self.group(node), self.index(node))
    }
}

/// Such as `gateways-3`, or `n7` for a node without a group.
pub fn node_name(group: &'static str, index: u16) -> String {
    if group == OTHERS { NodeId(index).to_string() } else { NodeRole::member(group, index).to_string() }
}

impl Plan {
    #[doc(hidden)]
    pub fn roles(&self) -> Roles {
        Roles::new(self.nodes.iter().map(|node| node.role))
    }

    /// Whether any node is marked with a group.
    pub(crate) fn has_roles(&self) -> bool {
        self.nodes.iter().any(|node| node.role.is_some())
    }
}
