//! The groups of a scenario's nodes, and the links between them.
//!
//! A group or an entry of `links.between` overrides some of the scenario's keys. Its own values are in the scenario's
//! `draws`, under paths such as `groups.core.machines.cores`.

mod links;
mod role;

pub use links::{BETWEEN, LINK_KEYS, LinkRule};
pub use role::{HUBS, NodeRole, OTHERS, Roles, SPOKES, node_name};

use super::keys::{CLOCKS, MACHINES, MachineKeys};
use super::stalls::Stalls;
use super::{Key, MAX_NODES, Notation, Scenario};
use std::borrow::Cow;

/// The section of a scenario file.
pub const SECTION: &str = "groups";

/// The keys of `[machines]` that the checkers and the limits take to be the same on every node.
static COMMON_MACHINE_KEYS: [&Key; 5] = [
    &MACHINES.disk_capacity_bytes,
    &MACHINES.disk_ignores_case_per_mille,
    &MACHINES.concurrent_files,
    &MACHINES.garbage_appends,
    &MACHINES.evict_failed_pages,
];

/// The keys of `[clocks]` that describe a node, and not a series of faults.
static CLOCK_KEYS: [&Key; 6] = [
    &CLOCKS.skewed_per_mille,
    &CLOCKS.offset_ms,
    &CLOCKS.drift_ppm,
    &CLOCKS.wrong_at_boot_per_mille,
    &CLOCKS.wrong_at_boot_ms,
    &CLOCKS.corrected_after_us,
];

/// Named nodes with their own machines and clocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    pub name: &'static str,
    /// `None` for the hubs or the spokes of `links.hubs`.
    pub nodes: Option<u16>,
    /// Its own value of `machines.stalls_us`.
    pub stalls: Option<Stalls>,
}

impl Group {
    /// The keys of the scenario that a group can set for itself.
    pub fn shared_keys() -> impl Iterator<Item = &'static Key> {
        let is_common = |key: &Key| COMMON_MACHINE_KEYS.iter().any(|common| common.path == key.path);
        MachineKeys::SECTION.keys.iter().copied().filter(move |key| !is_common(key)).chain(CLOCK_KEYS)
    }

    /// The key with which it sets one of the [`Self::shared_keys`].
    pub fn key(&self, shared: &Key) -> &'static Key {
        Key::of_entry(self.path(shared.path), shared.range.clone(), shared.notation)
    }

    pub fn nodes_key(&self) -> &'static Key {
        Key::of_entry(self.path("nodes"), 1..=MAX_NODES as i64, Notation::Integer)
    }

    fn path(&self, field: &str) -> String {
        format!("{SECTION}.{}.{field}", self.name)
    }
}

/// The groups and the links that a scenario lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Network {
    /// Either all of them have a number of nodes, or none has. Their nodes are numbered in this order.
    pub groups: Vec<Group>,
    /// If there are any, no other link joins the nodes of the groups.
    pub links: Vec<LinkRule>,
}

impl Network {
    /// Whether its groups make up the scenario's nodes. Otherwise, the groups are hubs and spokes.
    pub fn has_sized_groups(&self) -> bool {
        self.groups.iter().any(|group| group.nodes.is_some())
    }

    /// The names that scripts, flows and scopes can use for groups.
    pub fn group_names(&self) -> Vec<&'static str> {
        if self.has_sized_groups() {
            self.groups.iter().map(|group| group.name).collect()
        } else {
            vec![HUBS, SPOKES]
        }
    }

    /// The role of each node of the sized groups.
    pub(in crate::plan) fn members(&self) -> impl Iterator<Item = NodeRole> {
        self.groups
            .iter()
            .flat_map(|group| (0..group.nodes.unwrap_or(0)).map(|index| NodeRole::member(group.name, index)))
    }

    pub(in crate::plan) fn roles(&self) -> Roles {
        Roles::new(self.members().map(Some))
    }

    /// Every key of its groups and links.
    pub fn keys(&self) -> impl Iterator<Item = &'static Key> {
        let of_groups = self.groups.iter().flat_map(|group| {
            Group::shared_keys().map(|shared| group.key(shared)).chain([group.nodes_key()])
        });
        let of_links = (0..self.links.len()).flat_map(|index| {
            LINK_KEYS
                .map(|shared| LinkRule::key(index, shared))
                .into_iter()
                .chain([LinkRule::each_key(index)])
        });
        of_groups.chain(of_links)
    }
}

impl Scenario {
    /// The scenario as it applies to the nodes of one group.
    pub(in crate::plan) fn of_group(&self, group: &Group) -> Cow<'_, Self> {
        let mut scenario = self.with_own_keys(Group::shared_keys(), |shared| group.key(shared));
        if let Some(stalls) = &group.stalls {
            scenario.to_mut().stalls = stalls.clone();
        }
        scenario
    }

    /// Replaces each of the `shared` keys with the one that `own` returns, if the scenario sets that.
    pub(in crate::plan) fn with_own_keys(
        &self,
        shared: impl IntoIterator<Item = &'static Key>,
        own: impl Fn(&Key) -> &'static Key,
    ) -> Cow<'_, Self> {
        let mut scenario = Cow::Borrowed(self);
        for key in shared {
            if let Some(draw) = self.draws.get(own(key).path) {
                scenario.to_mut().draws.insert(key.path, draw.clone());
            }
        }
        scenario
    }

    /// The highest value that a key has on any node or link, in any seed.
    #[doc(hidden)]
    pub fn highest_anywhere(&self, key: &Key) -> i64 {
        self.bounds_anywhere(key).1
    }

    /// The lowest and the highest value of a key, with those of the groups and links that set their own.
    pub(in crate::plan) fn bounds_anywhere(&self, key: &Key) -> (i64, i64) {
        let Network { groups, links } = &self.network;
        let of_groups = groups.iter().map(|group| group.path(key.path));
        let is_of_links = LINK_KEYS.iter().any(|shared| shared.path == key.path);
        let rules = if is_of_links { links.len() } else { 0 };
        let of_links = (0..rules).map(|index| LinkRule::key(index, key).path.to_owned());
        let own = of_groups.chain(of_links).filter_map(|path| Some(self.draws.get(path.as_str())?.bounds()));
        own.fold(self.distribution(key).bounds(), |all, own| (all.0.min(own.0), all.1.max(own.1)))
    }
}
