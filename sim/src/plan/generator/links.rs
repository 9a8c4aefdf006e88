//! Generates the topology (a ring of neighbours, hubs with spokes, and random links) and the faults of links.
//!
//! [`Draft::roll`] samples a scenario key, and [`Draft::each_fault`] returns one random stream ([`Dice`]) for
//! each fault of a kind. With steady traffic, the fault's time and link are chosen in advance, and are in
//! `dice.aim`. A *wave* is a time at which many of a hub's bursts start together.

use super::adjust::MORE_NODES;
use super::{Draft, Hub, Span};
use crate::plan::scenario::{COUNT, PER_MILLE, SIZE, TIME_MS, TIME_US, WAIT_US};
use crate::plan::{Dice, FaultKind, Key, LinkFault, LinkPlan};
use crate::sorted::SortedSet;
use crate::units::NodeId;

crate::section! {
    /// Network topology and link properties. Neighbours on a ring are always linked.
    LINKS Links links {
        /// Number of hubs, the nodes that get most of the traffic and faults.
        hubs = 4, COUNT;
        /// Nodes linked to each hub.
        spokes = 5, 1..=64;
        /// Random pairs of nodes to link. A pair that is already linked adds nothing.
        chords = 8, COUNT;
        /// Minimum one-way latency of a link, in microseconds.
        latency_us = 1_000, WAIT_US;
        /// Maximum random extra latency of a frame, in microseconds.
        jitter_us = 500, WAIT_US;
        /// Bandwidth of each direction in bytes a second; 0 is unlimited.
        bandwidth_bytes_per_s = 0, SIZE;
        /// Number of channels per connection.
        channels = 2, 1..=4;
        /// Share of links whose channels deliver in order, per 1,000.
        ordered_per_mille = 500, PER_MILLE
            => "unordered-channels" x 3 "Channels that deliver in any order.";
        /// Share of frames lost throughout the run, per 1,000.
        loss_per_mille = 0, PER_MILLE => "steady-loss" x 3 "Frame loss throughout the run.";
        /// Share of frames duplicated throughout the run, per 1,000.
        duplicate_per_mille = 0, PER_MILLE
            => "steady-duplicates" x 3 "Frame duplication throughout the run.";
    }
}

crate::section! {
    /// Temporary network faults.
    NETWORK Network network {
        /// Periods in which a link is partitioned.
        partitions = 0, COUNT => "partitions" x 3 "Temporary partitions of a link.";
        /// Share of partitions, losses and delays that affect only one direction, per 1,000.
        one_way_per_mille = 300, PER_MILLE;
        /// Periods in which frames are lost.
        losses = 0, COUNT => "losses" x 3 "Periods in which a link loses frames.";
        /// Share of frames lost during a loss period, per 1,000.
        loss_per_mille = 200, PER_MILLE;
        /// Periods in which frames are delivered twice.
        duplicates = 0, COUNT => "duplicates" x 3 "Periods in which a link delivers frames twice.";
        /// Share of frames duplicated during a duplication period, per 1,000.
        duplicate_per_mille = 300, PER_MILLE;
        /// Periods in which a link has extra latency.
        delays = 0, COUNT => "delays" x 3 "Periods in which a link has extra latency.";
        /// Extra latency during a delay period, in microseconds.
        delay_us = 20_000, TIME_US;
        /// Periods in which bandwidth is low.
        narrow = 0, COUNT => "narrow-links" x 3 "Periods in which a link has little bandwidth.";
        /// Bandwidth during a low-bandwidth period, in bytes per second.
        narrow_bytes_per_s = 100_000, 1..=1_000_000_000_000;
        /// Periods in which one channel of a connection delivers nothing.
        stalled_channels = 0, COUNT => "stalled-channels" x 3 "Channels that deliver nothing for a while.";
        /// Duration of a network fault, in milliseconds.
        lasts_ms = 200, TIME_MS;
    }
}

/// The share of link faults that strike between a hub and one of its spokes.
const AT_HUB_PER_MILLE: u64 = 850;

/// A channel stalls less than this long after a wave of bursts has started.
const MAX_STALL_DELAY_US: u64 = 3_000;

/// The ends of a link in the order in which a plan stores them: the lower id first.
fn sorted_ends(one: NodeId, other: NodeId) -> (NodeId, NodeId) {
    (one.min(other), one.max(other))
}

impl Draft {
    /// Links the nodes, and picks the hubs among them.
    pub fn draw_links(&mut self) {
        self.hubs = self.sample_hubs();
        let node_count = self.scenario.nodes as u16;
        let ring = (0..node_count).map(|id| sorted_ends(NodeId(id), NodeId((id + 1) % node_count)));
        let mut pairs: SortedSet<_> = ring.collect();
        for hub in &self.hubs {
            pairs.extend(hub.spokes.iter().map(|spoke| sorted_ends(hub.node, *spoke)));
        }
        // A chord is an extra link between two random nodes.
        let mut dice = self.dice("chords", 0);
        let chord_count = self.scale_to_nodes(&LINKS.chords, self.roll(&LINKS.chords, &mut dice));
        for _ in 0..chord_count {
            let from = NodeId(dice.below(node_count.into()) as u16);
            let to = NodeId(dice.below(node_count.into()) as u16);
            if from != to {
                pairs.insert(sorted_ends(from, to));
            }
        }
        self.links = pairs.into_iter().map(|ends| self.sample_link(ends)).collect();
    }

    /// Picks random nodes as hubs, and random other nodes as the spokes of each.
    fn sample_hubs(&self) -> Vec<Hub> {
        let mut dice = self.dice("hubs", 0);
        let mut nodes: Vec<NodeId> = (0..self.scenario.nodes as u16).map(NodeId).collect();
        dice.shuffle(&mut nodes);
        let requested_hubs = self.scale_to_nodes(&LINKS.hubs, self.roll(&LINKS.hubs, &mut dice));
        let hub_count =
            self.limit_and_report(&LINKS.hubs, requested_hubs, nodes.len() as u64, MORE_NODES) as usize;
        let mut hubs = Vec::with_capacity(hub_count);
        for (index, &node) in nodes.iter().take(hub_count).enumerate() {
            let mut dice = self.dice("hub", index as u64);
            let requested_spokes: usize = self.roll(&LINKS.spokes, &mut dice);
            let mut spokes: Vec<NodeId> = nodes.iter().copied().filter(|other| *other != node).collect();
            dice.shuffle(&mut spokes);
            spokes.truncate(requested_spokes);
            // Warn the user if there were too few nodes for the number of spokes that the scenario sets.
            self.adjusted(&LINKS.spokes, requested_spokes, spokes.len(), MORE_NODES);
            hubs.push(Hub { node, spokes, waves_us: Vec::new(), dice });
        }
        hubs
    }

    /// Samples the properties of the link between two nodes, given with the lower id first.
    fn sample_link(&self, (a, b): (NodeId, NodeId)) -> LinkPlan {
        // Each link has its own random stream, so that its properties do not depend on the other links. The
        // two 16-bit node ids together identify that stream.
        let stream_index = (u64::from(a.0) << 16) | u64::from(b.0);
        let mut dice = self.dice("link", stream_index);
        LinkPlan {
            a,
            b,
            // The number distinguishes links between the same two nodes, and this is their only one.
            number: 0,
            latency_us: self.roll(&LINKS.latency_us, &mut dice),
            jitter_us: self.roll(&LINKS.jitter_us, &mut dice),
            bandwidth_bytes_per_s: self.roll(&LINKS.bandwidth_bytes_per_s, &mut dice),
            channels: self.roll(&LINKS.channels, &mut dice),
            ordered: {
                let per_mille = self.ordered_per_mille(&mut dice);
                dice.per_mille(per_mille)
            },
            loss_per_mille: self.thin_share(&LINKS.loss_per_mille, &mut dice),
            duplicate_per_mille: self.thin_share(&LINKS.duplicate_per_mille, &mut dice),
        }
    }

    /// Samples the share of links whose channels deliver in order, per 1,000.
    pub fn ordered_per_mille(&self, dice: &mut Dice) -> u64 {
        let key = &LINKS.ordered_per_mille;
        // Swarm testing scales the amount of a fault, and here the fault is an unordered channel.
        // `intensity(key).share` applies this seed's swarm multiplier.
        let unordered_per_mille = 1_000 - self.roll::<u64>(key, dice);
        1_000 - self.intensity(key).share(unordered_per_mille)
    }

    /// Samples a *thin* share: one that must stay well below 1,000 per 1,000, such as frame loss. Swarm
    /// testing multiplies it, but does not raise it above 500.
    pub fn thin_share(&self, key: &Key, dice: &mut Dice) -> u16 {
        self.intensity(key).thin_share(self.roll(key, dice)) as u16
    }

    /// Links two nodes, unless they are linked already.
    pub fn link(&mut self, one: NodeId, other: NodeId) {
        let ends = sorted_ends(one, other);
        if let Err(index) = self.links.binary_search_by_key(&ends, |link| (link.a, link.b)) {
            self.links.insert(index, self.sample_link(ends));
        }
    }

    pub(crate) fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        self.links.binary_search_by_key(&sorted_ends(one, other), |link| (link.a, link.b)).is_ok()
    }

    /// The number of channels of the link between two nodes, or 1 if there is no link.
    pub fn channels(&self, (one, other): (NodeId, NodeId)) -> u8 {
        let ends = sorted_ends(one, other);
        self.links.iter().find(|link| (link.a, link.b) == ends).map_or(1, |link| link.channels)
    }

    /// Picks two different nodes uniformly.
    pub fn pair(&self, dice: &mut Dice) -> (NodeId, NodeId) {
        let one = NodeId(dice.below(u64::from(self.scenario.nodes)) as u16);
        (one, self.other_than(one, dice))
    }

    /// Picks a node other than `node` uniformly.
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

    /// Picks a link, usually one of a hub.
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

/// One kind of fault that affects a whole link.
struct LinkFaultKind {
    /// The key that sets the number of these faults.
    count_key: &'static Key,
    /// The name of their random streams.
    purpose: &'static str,
    build: fn(&Draft, &mut Dice) -> LinkFault,
}

const LINK_FAULT_KINDS: [LinkFaultKind; 5] = [
    LinkFaultKind {
        count_key: &NETWORK.partitions,
        purpose: "partition",
        build: |_, _| LinkFault::Partition,
    },
    LinkFaultKind {
        count_key: &NETWORK.losses,
        purpose: "loss",
        build: |draft, dice| LinkFault::Loss { per_mille: draft.roll(&NETWORK.loss_per_mille, dice) },
    },
    LinkFaultKind {
        count_key: &NETWORK.duplicates,
        purpose: "duplicate",
        build: |draft, dice| LinkFault::Duplicate {
            per_mille: draft.roll(&NETWORK.duplicate_per_mille, dice),
        },
    },
    LinkFaultKind {
        count_key: &NETWORK.delays,
        purpose: "delay",
        build: |draft, dice| LinkFault::Delay { us: draft.roll(&NETWORK.delay_us, dice) },
    },
    LinkFaultKind {
        count_key: &NETWORK.narrow,
        purpose: "narrow",
        build: |draft, dice| LinkFault::Bandwidth {
            bytes_per_s: draft.roll(&NETWORK.narrow_bytes_per_s, dice),
        },
    },
];

/// Adds the faults that the `[network]` section asks for.
pub(super) fn add_faults(draft: &mut Draft) {
    for LinkFaultKind { count_key, purpose, build } in LINK_FAULT_KINDS {
        for mut dice in draft.each_fault(count_key, purpose) {
            let ends = draft.busy_link(&mut dice);
            let span = draft.sample_span(&NETWORK.lasts_ms, &mut dice);
            // Steady traffic measures the worse case, a fault in both directions, unless the scenario asks
            // for one-way faults.
            let scenario_sets_one_way = draft.scenario.draws.contains_key(NETWORK.one_way_per_mille.path);
            let may_be_one_way = dice.aim.is_none() || scenario_sets_one_way;
            let one_way = draft.chance(&NETWORK.one_way_per_mille, &mut dice) && may_be_one_way;
            let fault = build(draft, &mut dice);
            draft.link_fault(ends, one_way, span, fault);
        }
    }
    add_stalled_channels(draft);
}

/// Stalls channels that carry traffic, so that frames pile up behind them.
fn add_stalled_channels(draft: &mut Draft) {
    let one_way = true;
    for mut dice in draft.each_fault(&NETWORK.stalled_channels, "stalled-channel") {
        // With steady traffic, stall the channel that the traffic's lane uses.
        if dice.aim.is_some()
            && let Some(steady) = &draft.steady
        {
            let ends = draft.busy_link(&mut dice);
            let span = draft.sample_span(&NETWORK.lasts_ms, &mut dice);
            let channel = steady.lane % draft.channels(ends);
            draft.link_fault(ends, one_way, span, LinkFault::StallChannel { channel });
            continue;
        }
        // Otherwise stall a channel between a hub and a spoke during a wave, when many bursts start together.
        let lasts_ms = draft.roll(&NETWORK.lasts_ms, &mut dice);
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        let Some(spoke) = dice.pick(&hub.spokes).copied() else { return };
        let wave_us = dice.pick(&hub.waves_us).copied().unwrap_or(0);
        let span = draft.span_from(wave_us.saturating_add(dice.below(MAX_STALL_DELAY_US)), lasts_ms);
        let span = draft.report_if_shortened(&NETWORK.lasts_ms, lasts_ms, span);
        let ends = if dice.per_mille(500) { (hub.node, spoke) } else { (spoke, hub.node) };
        let channel = dice.below(draft.channels(ends).into()) as u8;
        draft.link_fault(ends, one_way, span, LinkFault::StallChannel { channel });
    }
}
