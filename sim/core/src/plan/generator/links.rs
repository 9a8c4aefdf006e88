//! Generates the topology, and picks links and nodes from it for the other generators.
//!
//! A *hub* is linked to each of its *spokes*, and *chords* join random pairs of nodes. Any other node is linked to
//! its *neighbours*, the nodes with adjacent numbers. A scenario can list its links instead.

use super::adjust::MORE_NODES;
use super::{Draft, Hub, Span};
use crate::plan::groups::{BETWEEN, HUBS, LINK_KEYS, LinkRule, Roles, SPOKES};
use crate::plan::keys;
use crate::plan::{Dice, FaultKind, Key, LinkFault, LinkPlan, NodeRole, Scenario};
use crate::sorted::{SharedSort, SortedMap, SortedSet};
use crate::units::NodeId;

/// The share of link faults that strike between a hub and one of its spokes.
const AT_HUB_PER_MILLE: u64 = 850;

/// The most receivers of a script that become hubs by default. Each hub costs a shuffle of all nodes.
const MAX_SCRIPTED_HUBS: usize = 64;

/// The ends of a link in the order in which a plan stores them: the lower id first.
fn sorted_ends(one: NodeId, other: NodeId) -> (NodeId, NodeId) {
    (one.min(other), one.max(other))
}

impl Draft {
    /// Links the nodes, and picks the hubs among them.
    #[doc(hidden)]
    pub fn draw_links(&mut self) {
        if !self.scenario.network.links.is_empty() {
            return self.add_listed_links();
        }
        self.hubs = if self.scenario.flows.is_empty() { self.sample_hubs() } else { self.deal_hubs() };
        let node_count = self.scenario.nodes as u16;
        let mut pairs = SortedSet::new();
        for hub in &self.hubs {
            pairs.extend(hub.spokes.iter().map(|spoke| sorted_ends(hub.node, *spoke)));
        }
        let linked: SortedSet<NodeId> = pairs.iter().flat_map(|&(a, b)| [a, b]).collect();
        let key = &keys::LINKS.neighbours;
        let neighbours: u16 = self.roll(key, &mut self.dice(key.path, 0));
        for id in 0..node_count {
            let ends_at = |distance: u16| sorted_ends(NodeId(id), NodeId((id + distance) % node_count));
            pairs.extend((1..=neighbours.min(node_count - 1)).map(ends_at));
            let (a, b) = ends_at(1);
            if !linked.contains(&a) || !linked.contains(&b) {
                pairs.insert((a, b));
            }
        }
        let mut dice = self.dice("chords", 0);
        // The counts of chords and hubs scale if `--set nodes` changes the scenario's number of nodes.
        let chord_count = self.scale_to_nodes(&keys::LINKS.chords, self.roll(&keys::LINKS.chords, &mut dice));
        for _ in 0..chord_count {
            let from = NodeId(dice.below(node_count.into()) as u16);
            let to = NodeId(dice.below(node_count.into()) as u16);
            if from != to {
                pairs.insert(sorted_ends(from, to));
            }
        }
        self.links = pairs.into_iter().map(|ends| self.sample_link(ends)).collect();
    }

    /// Adds the links of `links.between`. Random faults and bursts take the nodes of each `to` for hubs.
    fn add_listed_links(&mut self) {
        let network = &self.scenario.network;
        let of_rule = |index| self.scenario.with_own_keys(LINK_KEYS, |shared| LinkRule::key(index, shared));
        let by_rule = Vec::from_iter((0..network.links.len()).map(of_rule));
        let links = network.listed_links().into_iter();
        let links = links.map(|(ends, rule)| self.sample_link_of(&by_rule[rule], ends)).collect();
        let roles = network.roles();
        let mut spokes_by_hub = SortedMap::<NodeId, SortedSet<NodeId>>::new();
        for (from, to) in network.links.iter().flat_map(|rule| rule.pairs(&roles)) {
            spokes_by_hub.entry(to).or_default().insert(from);
        }
        let hub = |((node, spokes), index): ((NodeId, SortedSet<NodeId>), u64)| Hub {
            node,
            spokes: spokes.into_iter().collect(),
            waves_us: Vec::new(),
            dice: self.dice("hub", index),
        };
        self.hubs = spokes_by_hub.into_iter().zip(0..).map(hub).collect();
        self.links = links;
    }

    /// Picks random nodes as hubs, and random other nodes as the spokes of each.
    fn sample_hubs(&self) -> Vec<Hub> {
        let mut dice = self.dice("hubs", 0);
        let mut nodes: Vec<NodeId> = (0..self.scenario.nodes as u16).map(NodeId).collect();
        dice.shuffle(&mut nodes);
        let scripted_senders = self.nodes_of_only_load("node");
        let scripted_receivers = self.nodes_of_only_load("to");
        nodes.sort_by_cached_key(|node| {
            (!scripted_receivers.contains(node), self.avoided_hubs.contains(node))
        });
        let requested_hubs = self.scale_to_nodes(&keys::LINKS.hubs, self.roll(&keys::LINKS.hubs, &mut dice));
        let mut hub_count =
            self.limit_and_report(&keys::LINKS.hubs, requested_hubs, nodes.len() as u64, MORE_NODES) as usize;
        let receivers = nodes.partition_point(|node| scripted_receivers.contains(node));
        if receivers > 0 && !self.scenario.draws.contains_key(keys::LINKS.hubs.path) {
            hub_count = receivers.min(MAX_SCRIPTED_HUBS);
        }
        let mut hubs = Vec::with_capacity(hub_count);
        for (index, &node) in nodes.iter().take(hub_count).enumerate() {
            let mut dice = self.dice("hub", index as u64);
            let requested_spokes: usize = self.roll(&keys::LINKS.spokes, &mut dice);
            let mut spokes: Vec<NodeId> = nodes.iter().copied().filter(|other| *other != node).collect();
            dice.shuffle(&mut spokes);
            if receivers > 0 {
                spokes.sort_by_cached_key(|spoke| !scripted_senders.contains(spoke));
            }
            spokes.truncate(requested_spokes);
            // Warn the user if there were too few nodes for the number of spokes that the scenario sets.
            self.report_adjustment(&keys::LINKS.spokes, requested_spokes, spokes.len(), MORE_NODES);
            // The hub has no waves yet, which are the times at which many of its bursts start together.
            hubs.push(Hub { node, spokes, waves_us: Vec::new(), dice });
        }
        hubs
    }

    /// Makes the first nodes the hubs, and deals the others out to them in order. Hubs share spokes only if there
    /// are too few. Flows need this, because random spokes would leave many nodes without a hub.
    fn deal_hubs(&self) -> Vec<Hub> {
        let node_count = u64::from(self.scenario.nodes);
        let requested_hubs = self.roll(&keys::LINKS.hubs, &mut self.dice("hubs", 0));
        let requested_hubs = self.scale_to_nodes(&keys::LINKS.hubs, requested_hubs);
        let hub_count = self.limit_and_report(&keys::LINKS.hubs, requested_hubs, node_count, MORE_NODES);
        let other_count = node_count - hub_count;
        let mut others = (hub_count..node_count).map(|id| NodeId(id as u16)).cycle();
        let mut hubs = Vec::new();
        for index in 0..hub_count {
            let mut dice = self.dice("hub", index);
            let spoke_count = if self.scenario.draws.contains_key(keys::LINKS.spokes.path) {
                let requested = self.roll(&keys::LINKS.spokes, &mut dice);
                self.limit_and_report(&keys::LINKS.spokes, requested, other_count, MORE_NODES)
            } else {
                other_count / hub_count + u64::from(index < other_count % hub_count)
            };
            let spokes = others.by_ref().take(spoke_count as usize).collect();
            hubs.push(Hub { node: NodeId(index as u16), spokes, waves_us: Vec::new(), dice });
        }
        hubs
    }

    /// The role of each node, by id.
    pub(super) fn role_of_each_node(&self) -> Vec<Option<NodeRole>> {
        let mut roles = Vec::from_iter(self.scenario.network.members().map(Some));
        roles.resize(self.scenario.nodes as usize + self.more.len(), None);
        if self.scenario.network.has_sized_groups() {
            return roles;
        }
        for spoke in self.hubs.iter().flat_map(|hub| &hub.spokes) {
            roles[spoke.index()] = Some(NodeRole::unnumbered(SPOKES));
        }
        for (hub, index) in self.hubs.iter().zip(0..) {
            roles[hub.node.index()] = Some(NodeRole::member(HUBS, index));
        }
        roles
    }

    pub(in crate::plan) fn roles(&self) -> Roles {
        Roles::new(self.role_of_each_node())
    }

    /// Whether the scenario lists the links between these two nodes, and they have none.
    pub(in crate::plan) fn is_unlisted_link(&self, (one, other): (NodeId, NodeId)) -> bool {
        !self.scenario.network.links.is_empty()
            && u32::from(one.max(other).0) < self.scenario.nodes
            && !self.are_linked(one, other)
    }

    /// Samples a link that has the keys of `[links]`.
    fn sample_link(&self, ends: (NodeId, NodeId)) -> LinkPlan {
        if self.is_unlisted_link(ends) {
            let remedy =
                "a random attack or episode needs a link that is not listed; add it, or use a script";
            self.report_change(&format!("links beside {BETWEEN}"), 0, 1, remedy);
        }
        self.sample_link_of(&self.scenario, ends)
    }

    /// Samples the properties of the link between two nodes, given with the lower id first.
    fn sample_link_of(&self, scenario: &Scenario, (a, b): (NodeId, NodeId)) -> LinkPlan {
        // Each link has its own random stream, so that its properties do not depend on the other links. The
        // two 16-bit node ids together identify that stream.
        let stream_index = (u64::from(a.0) << 16) | u64::from(b.0);
        let mut dice = self.dice("link", stream_index);
        LinkPlan {
            a,
            b,
            // The number distinguishes links between the same two nodes, and this is their only one.
            number: 0,
            latency_us: scenario.roll(&keys::LINKS.latency_us, &mut dice),
            jitter_us: scenario.roll(&keys::LINKS.jitter_us, &mut dice),
            bandwidth_bytes_per_s: scenario.roll(&keys::LINKS.bandwidth_bytes_per_s, &mut dice),
            channels: scenario.roll(&keys::LINKS.channels, &mut dice),
            ordered: {
                let per_mille = self.ordered_per_mille_of(scenario, &mut dice);
                dice.per_mille(per_mille)
            },
            loss_per_mille: self.thin_share_of(scenario, &keys::LINKS.loss_per_mille, &mut dice),
            duplicate_per_mille: self.thin_share_of(scenario, &keys::LINKS.duplicate_per_mille, &mut dice),
        }
    }

    /// Samples the share of links whose channels deliver in order, per 1,000.
    pub fn ordered_per_mille(&self, dice: &mut Dice) -> u64 {
        self.ordered_per_mille_of(&self.scenario, dice)
    }

    fn ordered_per_mille_of(&self, scenario: &Scenario, dice: &mut Dice) -> u64 {
        let key = &keys::LINKS.ordered_per_mille;
        // The fault is an unordered channel, so this seed's swarm multiplier (`intensity`) applies to the
        // unordered share. The ordered share is the rest.
        let unordered_per_mille = 1_000 - scenario.roll::<u64>(key, dice);
        1_000 - self.intensity(key).share(unordered_per_mille)
    }

    /// Samples a *thin* share: one that must stay well below 1,000 per 1,000, such as frame loss. Swarm
    /// testing multiplies it, but does not raise it above 500.
    #[doc(hidden)]
    pub fn thin_share(&self, key: &Key, dice: &mut Dice) -> u16 {
        self.thin_share_of(&self.scenario, key, dice)
    }

    fn thin_share_of(&self, scenario: &Scenario, key: &Key, dice: &mut Dice) -> u16 {
        self.intensity(key).thin_share(scenario.roll(key, dice)) as u16
    }

    /// Links two nodes, unless they are linked already.
    pub fn link(&mut self, one: NodeId, other: NodeId) {
        let ends = sorted_ends(one, other);
        if let Err(index) = self.links.binary_search_by_key(&ends, |link| (link.a, link.b)) {
            self.links.insert(index, self.sample_link(ends));
        }
    }

    /// Like [`Self::link`] for each pair, but sorts the links only once.
    #[doc(hidden)]
    pub fn link_all(&mut self, pairs: impl IntoIterator<Item = (NodeId, NodeId)>) {
        let mut ends: Vec<_> = pairs.into_iter().map(|(one, other)| sorted_ends(one, other)).collect();
        ends.order();
        ends.dedup();
        ends.retain(|&(a, b)| !self.are_linked(a, b));
        let new_links: Vec<LinkPlan> = ends.into_iter().map(|ends| self.sample_link(ends)).collect();
        self.links.extend(new_links);
        self.links.order_by_key(|link| (link.a, link.b));
    }

    #[doc(hidden)]
    pub fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        self.links.binary_search_by_key(&sorted_ends(one, other), |link| (link.a, link.b)).is_ok()
    }

    /// The number of channels of the link between two nodes, or 1 if there is no link.
    pub fn channels(&self, (one, other): (NodeId, NodeId)) -> u8 {
        let ends = sorted_ends(one, other);
        let index = self.links.binary_search_by_key(&ends, |link| (link.a, link.b));
        index.map_or(1, |index| self.links[index].channels)
    }

    /// Picks two different nodes uniformly.
    pub fn pair(&self, dice: &mut Dice) -> (NodeId, NodeId) {
        let one = NodeId(dice.below(u64::from(self.scenario.nodes)) as u16);
        (one, self.other_than(one, dice))
    }

    /// Picks a node other than `node` uniformly.
    #[doc(hidden)]
    pub fn other_than(&self, node: NodeId, dice: &mut Dice) -> NodeId {
        let nodes = u64::from(self.scenario.nodes);
        let step = 1 + dice.below(nodes - 1);
        NodeId(((u64::from(node.0) + step) % nodes) as u16)
    }

    /// The nodes that are linked to `node`, sorted.
    pub fn neighbours(&self, node: NodeId) -> Vec<NodeId> {
        let mut others = SortedSet::new();
        for link in &self.links {
            if link.a == node {
                others.insert(link.b);
            } else if link.b == node {
                others.insert(link.a);
            }
        }
        others.into_iter().collect()
    }

    /// Adds a fault of a link, in one direction or both.
    pub fn link_fault(&mut self, (from, to): (NodeId, NodeId), one_way: bool, span: Span, fault: LinkFault) {
        self.fault_within(span, FaultKind::Link { from, to, number: None, one_way, fault });
    }

    /// Picks a link, usually one of a hub. With steady traffic, the link that was chosen in advance
    /// (`dice.aim`) takes precedence.
    pub fn busy_link(&self, dice: &mut Dice) -> (NodeId, NodeId) {
        if let Some(link) = dice.aim.and_then(|aim| aim.link) {
            return link;
        }
        if dice.per_mille(AT_HUB_PER_MILLE)
            && let Some(hub) = dice.pick(&self.hubs)
            && let Some(spoke) = dice.pick(&hub.spokes)
        {
            return if dice.per_mille(500) { (hub.node, *spoke) } else { (*spoke, hub.node) };
        }
        match dice.pick(&self.links) {
            Some(link) => (link.a, link.b),
            // The plan lists no links, as in a ring overlay, whose nodes connect on demand. `near` holds the
            // pairs that can connect in that way. If it is empty too, any two nodes will do.
            None => dice.pick(&self.near).copied().unwrap_or_else(|| self.pair(dice)),
        }
    }
}
