//! Generates the topology (a ring of neighbours, hubs with spokes, and random links) and the faults of links.

use super::adjust::MORE_NODES;
use super::{Draft, Hub, Span};
use crate::plan::scenario::{COUNT, PER_MILLE, SIZE, TIME_MS, TIME_US, WAIT_US};
use crate::plan::{Dice, FaultKind, Key, LinkFault, LinkPlan};
use crate::units::NodeId;
use std::collections::BTreeSet;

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

impl Draft {
    /// Links the nodes, and picks the hubs among them.
    pub fn draw_links(&mut self) {
        self.hubs = self.draw_hubs();
        let pair = |one: NodeId, other: NodeId| (one.min(other), one.max(other));
        let nodes = self.scenario.nodes as u16;
        let mut pairs: BTreeSet<_> =
            (0..nodes).map(|node| pair(NodeId(node), NodeId((node + 1) % nodes))).collect();
        for hub in &self.hubs {
            pairs.extend(hub.spokes.iter().map(|spoke| pair(hub.node, *spoke)));
        }
        let mut dice = self.dice("chords", 0);
        for _ in 0..self.scaled(&LINKS.chords, self.roll(&LINKS.chords, &mut dice)) {
            let mut node = || NodeId(dice.below(nodes.into()) as u16);
            let (from, to) = (node(), node());
            if from != to {
                pairs.insert(pair(from, to));
            }
        }
        self.links = pairs.into_iter().map(|ends| self.link_between(ends)).collect();
    }

    fn draw_hubs(&self) -> Vec<Hub> {
        let mut dice = self.dice("hubs", 0);
        let mut nodes: Vec<NodeId> = (0..self.scenario.nodes as u16).map(NodeId).collect();
        dice.shuffle(&mut nodes);
        let count = self.scaled(&LINKS.hubs, self.roll(&LINKS.hubs, &mut dice));
        let count = self.at_most(&LINKS.hubs, count, nodes.len() as u64, MORE_NODES) as usize;
        let hub = |(node, index): (&NodeId, u64)| {
            let mut dice = self.dice("hub", index);
            let spokes = self.roll(&LINKS.spokes, &mut dice);
            let mut others: Vec<NodeId> = nodes.iter().copied().filter(|other| other != node).collect();
            dice.shuffle(&mut others);
            others.truncate(spokes);
            self.adjusted(&LINKS.spokes, spokes, others.len(), MORE_NODES);
            Hub { node: *node, spokes: others, waves_us: Vec::new(), dice }
        };
        nodes.iter().zip(0..).take(count).map(hub).collect()
    }

    /// Samples the properties of the link between two nodes, given with the lower id first.
    fn link_between(&self, (a, b): (NodeId, NodeId)) -> LinkPlan {
        let mut dice = self.dice("link", u64::from(a.0) << 16 | u64::from(b.0));
        LinkPlan {
            a,
            b,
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
        1_000 - self.intensity(key).share(1_000 - self.roll::<u64>(key, dice))
    }

    /// Samples a share per 1,000 that swarm must not raise to all cases, such as frame loss.
    pub fn thin_share(&self, key: &Key, dice: &mut Dice) -> u16 {
        self.intensity(key).thin_share(self.roll(key, dice)) as u16
    }

    /// Links two nodes, unless they are linked already.
    pub fn link(&mut self, one: NodeId, other: NodeId) {
        let ends = (one.min(other), one.max(other));
        if let Err(index) = self.links.binary_search_by_key(&ends, |link| (link.a, link.b)) {
            self.links.insert(index, self.link_between(ends));
        }
    }

    pub(crate) fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        self.links.binary_search_by_key(&(one.min(other), one.max(other)), |link| (link.a, link.b)).is_ok()
    }

    /// The number of channels of the link between two nodes, or 1 if there is no link.
    pub fn channels(&self, (one, other): (NodeId, NodeId)) -> u8 {
        let ends = (one.min(other), one.max(other));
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
        let mut others = BTreeSet::new();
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
        if dice.per_mille(850)
            && let Some(hub) = dice.pick(&self.hubs)
            && let Some(spoke) = dice.pick(&hub.spokes)
        {
            return if dice.per_mille(500) { (hub.node, *spoke) } else { (*spoke, hub.node) };
        }
        match dice.pick(&self.links) {
            Some(link) => (link.a, link.b),
            None => dice.pick(&self.near).copied().unwrap_or_else(|| self.pair(dice)),
        }
    }
}

type LinkFaultKind = (&'static Key, &'static str, fn(&Draft, &mut Dice) -> LinkFault);

/// Each kind of fault that affects a whole link: its key, the purpose of its random stream, and its
/// constructor.
const LINK_FAULT_KINDS: [LinkFaultKind; 5] = [
    (&NETWORK.partitions, "partition", |_, _| LinkFault::Partition),
    (&NETWORK.losses, "loss", |draft, dice| LinkFault::Loss {
        per_mille: draft.roll(&NETWORK.loss_per_mille, dice),
    }),
    (&NETWORK.duplicates, "duplicate", |draft, dice| LinkFault::Duplicate {
        per_mille: draft.roll(&NETWORK.duplicate_per_mille, dice),
    }),
    (&NETWORK.delays, "delay", |draft, dice| LinkFault::Delay { us: draft.roll(&NETWORK.delay_us, dice) }),
    (&NETWORK.narrow, "narrow", |draft, dice| LinkFault::Bandwidth {
        bytes_per_s: draft.roll(&NETWORK.narrow_bytes_per_s, dice),
    }),
];

/// Adds faults of links.
pub(super) fn draw(draft: &mut Draft) {
    for (key, purpose, fault) in LINK_FAULT_KINDS {
        for mut dice in draft.each_fault(key, purpose) {
            let ends = draft.busy_link(&mut dice);
            let span = draft.span_of(&NETWORK.lasts_ms, &mut dice);
            // Steady traffic is sized for the worse case, unless the scenario asks for one-way faults.
            let may_be_one_way =
                dice.aim.is_none() || draft.scenario.draws.contains_key(NETWORK.one_way_per_mille.path);
            let one_way = draft.chance(&NETWORK.one_way_per_mille, &mut dice) && may_be_one_way;
            let fault = fault(draft, &mut dice);
            draft.link_fault(ends, one_way, span, fault);
        }
    }
    // Channels between a hub and a spoke stall from just before a wave on, so that frames pile up behind them.
    for mut dice in draft.each_fault(&NETWORK.stalled_channels, "stalled-channel") {
        if let Some(lane) = dice.aim.and(draft.steady.as_ref()).map(|steady| steady.lane) {
            let ends = draft.busy_link(&mut dice);
            let span = draft.span_of(&NETWORK.lasts_ms, &mut dice);
            let channel = lane % draft.channels(ends);
            draft.link_fault(ends, true, span, LinkFault::StallChannel { channel });
            continue;
        }
        let lasts_ms = draft.roll(&NETWORK.lasts_ms, &mut dice);
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        let Some(spoke) = dice.pick(&hub.spokes).copied() else { return };
        let wave = dice.pick(&hub.waves_us).copied().unwrap_or(0);
        let span = draft.span_from(wave.saturating_add(dice.below(3_000)), lasts_ms);
        let span = draft.reported(&NETWORK.lasts_ms, lasts_ms, span);
        let ends = if dice.per_mille(500) { (hub.node, spoke) } else { (spoke, hub.node) };
        let channel = dice.below(draft.channels(ends).into()) as u8;
        draft.link_fault(ends, true, span, LinkFault::StallChannel { channel });
    }
}
