//! The ring in a plan: its settings, its links, and the generation of joins and departures.
//!
//! Any two members of a ring can connect, so the plan does not list their links. It holds a [`LinkTemplate`],
//! from which a link's properties are sampled using only the seed and its two nodes.

use super::draft::prelude::*;
use crate::keys::RING;
use crate::ring::{Order, View};
use groundhog_core::accounts::account;
use groundhog_core::plan::LinkPlan;
use groundhog_core::plan::keys::LINKS;
use groundhog_core::sorted::SharedSort;
use serde::{Deserialize, Serialize};

/// The maximum hop budget of a message.
pub(crate) const HOP_BUDGET: u8 = 64;

/// The settings of the ring and its links. A node is a member whenever it is ready, from the start of the run
/// or from its first join, until it leaves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RingPlan {
    /// Length of a successor list.
    pub successors: u8,
    /// Time between two maintenance passes of a node, by its own clock, in milliseconds.
    pub maintenance_ms: u64,
    /// The maximum number of hops per message.
    pub hop_budget: u8,
    /// The duration of a hand-off, in which one member passes mail to another, in milliseconds.
    #[serde(default)]
    pub hand_off_ms: u64,
    /// The nodes that are not members at the start, sorted. Each boots at its first join.
    pub outside: Vec<NodeId>,
    /// The links between members.
    pub links: LinkTemplate,
}

/// The inclusive bounds of a uniform distribution.
pub type Span = (u64, u64);

/// The distributions from which the link between two members is sampled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkTemplate {
    /// Minimum one-way latency, in microseconds.
    pub latency_us: Span,
    /// Maximum random extra latency, in microseconds.
    pub jitter_us: Span,
    /// Bandwidth of each direction; 0 is unlimited.
    pub bandwidth_bytes_per_s: Span,
    /// The number of channels per connection, 1 to 4.
    pub channels: Span,
    /// Share of links whose channels deliver in order, per 1,000.
    pub ordered_per_mille: u16,
    /// Share of frames lost throughout the run, per 1,000.
    pub loss_per_mille: u16,
    /// Share of frames duplicated throughout the run, per 1,000.
    pub duplicate_per_mille: u16,
}

impl LinkTemplate {
    /// The link between two nodes.
    pub fn link(&self, seed: u64, one: NodeId, other: NodeId) -> LinkPlan {
        let (a, b) = (one.min(other), one.max(other));
        // Each pair of nodes has its own random stream.
        let pair_index = u64::from(a.0) << 16 | u64::from(b.0);
        let mut dice = Dice::new(seed, "ring link", pair_index);
        let mut sample_between = |(least, most): Span| dice.between(least, most.max(least));
        LinkPlan {
            a,
            b,
            // This distinguishes parallel links, but a ring has only one link for each pair of nodes.
            number: 0,
            latency_us: sample_between(self.latency_us),
            jitter_us: sample_between(self.jitter_us),
            bandwidth_bytes_per_s: sample_between(self.bandwidth_bytes_per_s),
            channels: u8::try_from(sample_between(self.channels)).unwrap_or(u8::MAX),
            ordered: sample_between((0, 999)) < u64::from(self.ordered_per_mille),
            loss_per_mille: self.loss_per_mille,
            duplicate_per_mille: self.duplicate_per_mille,
        }
    }
}

/// The delay from a join to the node's *first contact*, an out-of-band message that opens a connection. It is
/// long enough for any store to open.
const CONTACT_AFTER_US: u64 = 2_000_000;

/// Samples the ring's settings. Returns `None` if the scenario has no ring.
pub(crate) fn sample(draft: &plan::Draft) -> Option<RingPlan> {
    let mut dice = draft.dice("ring", 0);
    let successors = draft.roll(&RING.successors, &mut dice);
    (successors > 0).then(|| RingPlan {
        successors,
        maintenance_ms: draft.roll(&RING.maintenance_ms, &mut dice),
        hop_budget: draft.roll(&RING.hop_budget, &mut dice),
        hand_off_ms: draft.roll(&RING.hand_off_ms, &mut dice),
        outside: pick_late_joiners(draft),
        links: sample_link_template(draft),
    })
}

/// Picks the nodes that are not members at the start.
fn pick_late_joiners(draft: &plan::Draft) -> Vec<NodeId> {
    let mut dice = draft.dice("outside", 0);
    // The count scales with the number of nodes and with the swarm level.
    let count = draft.scale_to_nodes(&RING.outside, draft.roll(&RING.outside, &mut dice));
    let count = draft.intensity(&RING.outside).count(count);
    let mut nodes: Vec<NodeId> = (0..draft.scenario.nodes as u16).map(NodeId).collect();
    dice.shuffle(&mut nodes);
    // Keep at least two members, because a ring of one has no traffic. If that lowers the count, the user is
    // advised to add nodes.
    let max_count = u64::from(draft.scenario.nodes) - 2;
    let count = draft.limit_and_report(&RING.outside, count, max_count, MORE_NODES);
    nodes.truncate(count as usize);
    nodes.order();
    nodes
}

/// Takes the bounds of the ring's links from the `[links]` section.
fn sample_link_template(draft: &plan::Draft) -> LinkTemplate {
    let mut dice = draft.dice("ring links", 0);
    let bounds_of = |key: &Key| {
        let (least, most) = draft.scenario.distribution(key).bounds();
        (least as u64, most as u64)
    };
    LinkTemplate {
        latency_us: bounds_of(&LINKS.latency_us),
        jitter_us: bounds_of(&LINKS.jitter_us),
        bandwidth_bytes_per_s: bounds_of(&LINKS.bandwidth_bytes_per_s),
        channels: bounds_of(&LINKS.channels),
        ordered_per_mille: draft.ordered_per_mille(&mut dice) as u16,
        // Swarm testing may multiply the share, but not beyond 500 per 1,000.
        loss_per_mille: draft.thin_share(&LINKS.loss_per_mille, &mut dice),
        duplicate_per_mille: draft.thin_share(&LINKS.duplicate_per_mille, &mut dice),
    }
}

/// The pairs in which the second node is a predecessor, successor or finger of the first, when all members
/// are present.
pub(crate) fn peer_pairs(draft: &plan::Draft, ring: &RingPlan) -> Vec<(NodeId, NodeId)> {
    let nodes = || (0..draft.scenario.nodes as u16).map(NodeId);
    let order = Order::new(nodes().map(|node| account(draft.seed, node)));
    let mut view = View::default();
    let mut pairs = Vec::new();
    for node in nodes() {
        let is_reachable = |_: NodeId| true;
        view.refresh(&order, node, ring.successors.into(), is_reachable);
        pairs.extend(view.peers().iter().map(|peer| (node, *peer)));
    }
    pairs
}

pub(crate) fn generate_membership_changes(draft: &mut Draft<'_>) {
    let Some(ring) = &draft.ring else { return };
    // Late joiners arrive in the first three quarters of the fault period, which ends at `chaos_us`.
    for node in ring.outside.clone() {
        let mut dice = draft.dice("first join", u64::from(node.0));
        let at_us = dice.below(draft.chaos_us * 3 / 4 + 1);
        add_join(draft, node, at_us, &mut dice);
    }
    // A random node leaves in the first 90% of the fault period, and returns if there is time.
    let departures = draft.fault_count(&RING.leaves, "leaves");
    for mut dice in draft.random_streams(departures, "leave") {
        // Only one of the two random nodes is needed.
        let (node, _) = draft.pair(&mut dice);
        let at_us = dice.below(draft.chaos_us * 9 / 10 + 1);
        let hand_off = draft.chance(&RING.hand_off_per_mille, &mut dice);
        let away_us = draft.roll::<u64>(&RING.away_ms, &mut dice) * 1_000;
        let return_us = at_us.saturating_add(away_us);
        draft.add_action(at_us, node, Act::Leave { hand_off });
        if return_us < draft.chaos_us {
            add_join(draft, node, return_us, &mut dice);
        } else {
            let applied_ms = (draft.chaos_us - at_us) / 1_000;
            draft.report_adjustment(&RING.away_ms, away_us / 1_000, applied_ms, draft.longer_run_remedy());
        }
    }
}

/// Adds a join, followed by a first contact with a random other node.
fn add_join(draft: &mut Draft<'_>, node: NodeId, at_us: u64, dice: &mut Dice) {
    draft.add_action(at_us, node, Act::Join {});
    let other = draft.other_than(node, dice);
    let at_us = at_us.saturating_add(CONTACT_AFTER_US);
    if at_us < draft.chaos_us {
        draft.add_first_contact(at_us, node, other);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_symmetric_and_differs_between_pairs() {
        let template = LinkTemplate {
            latency_us: (1_000, 40_000),
            jitter_us: (0, 5_000),
            bandwidth_bytes_per_s: (0, 0),
            channels: (1, 4),
            ordered_per_mille: 500,
            loss_per_mille: 0,
            duplicate_per_mille: 7,
        };
        let link = |one, other| template.link(3, NodeId(one), NodeId(other));
        assert_eq!(link(4, 9), link(9, 4));
        assert_ne!(link(4, 9).latency_us, link(4, 8).latency_us);
        for other in 1..200 {
            let link = link(0, other);
            assert!((1_000..=40_000).contains(&link.latency_us) && (1..=4).contains(&link.channels));
        }
        // About half of the links are ordered.
        let ordered = (1..200).filter(|other| link(0, *other).ordered).count();
        assert!((60..140).contains(&ordered), "{ordered} of 199");
    }
}
