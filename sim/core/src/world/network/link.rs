//! The state of one link between the nodes `a` and `b`: its two directions, its channels and its active
//! faults.
//!
//! A direction is indexed by its *side*: 0 for `a -> b`, and 1 for `b -> a`. A *generation* numbers the
//! successive connections of a link. A *loopback* link connects a node to itself, so node ids cannot tell its
//! ends apart. They use different generations instead: an even one for side 0, and an odd one for side 1.

use super::frame::{Chain, LinkGeneration};
use crate::plan::{LinkFault, LinkPlan};
use crate::random::Identity;
use crate::units::{FaultId, NodeId, SimTime};

/// The maximum number of channels in a connection.
pub const MAX_CHANNELS: u8 = 4;

/// The current behaviour of one direction of a link: the plan's settings combined with all active faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Conditions {
    pub partition: bool,
    pub loss_per_mille: u16,
    pub duplicate_per_mille: u16,
    pub delay_ns: u64,
    /// 0 is unlimited.
    pub bandwidth_bytes_per_s: u64,
    /// One bit for each stalled channel.
    pub stalled: u8,
    /// One bit for each channel whose frames the receiver's transport accepts, but then holds.
    pub receiver_stalled: u8,
}

impl Conditions {
    pub fn from_plan(plan: &LinkPlan) -> Self {
        let LinkPlan { loss_per_mille, duplicate_per_mille, bandwidth_bytes_per_s, .. } = *plan;
        Self { loss_per_mille, duplicate_per_mille, bandwidth_bytes_per_s, ..Self::default() }
    }

    /// Adds one fault. Probabilities combine as independent causes, delays add up, and the lowest bandwidth
    /// applies.
    #[must_use]
    fn with(mut self, fault: &LinkFault) -> Self {
        match *fault {
            LinkFault::Partition => self.partition = true,
            LinkFault::Loss { per_mille } => {
                self.loss_per_mille = combined_per_mille(self.loss_per_mille, per_mille)
            }
            LinkFault::Duplicate { per_mille } => {
                self.duplicate_per_mille = combined_per_mille(self.duplicate_per_mille, per_mille);
            }
            LinkFault::Delay { us } => {
                self.delay_ns = self.delay_ns.saturating_add(SimTime::from_us(us).0);
            }
            LinkFault::Bandwidth { bytes_per_s } => {
                // A fault's bandwidth must not be 0, which would mean unlimited.
                let limited = bytes_per_s.max(1);
                self.bandwidth_bytes_per_s = match self.bandwidth_bytes_per_s {
                    0 => limited,
                    already => already.min(limited),
                };
            }
            LinkFault::StallChannel { channel } => self.stalled |= 1 << channel,
            LinkFault::StallReceiver { channel } => self.receiver_stalled |= 1 << channel,
            // This fault affects the connection, not its frames.
            LinkFault::DropConnection => {}
        }
        self
    }

    /// Whether the channel holds its frames.
    pub const fn stalls(&self, channel: u8) -> bool {
        self.stalled & (1 << channel) != 0
    }

    /// Whether the channel's receiver is stalled.
    pub const fn stalls_receiver(&self, channel: u8) -> bool {
        self.receiver_stalled & (1 << channel) != 0
    }

    /// Time that `bytes` take to leave the sender, rounded up.
    #[inline]
    pub const fn transmission_ns(&self, bytes: usize) -> u64 {
        if self.bandwidth_bytes_per_s == 0 {
            return 0;
        }
        // Exact below 18 GB, far above any frame; saturating beyond.
        (bytes as u64).saturating_mul(1_000_000_000).div_ceil(self.bandwidth_bytes_per_s)
    }
}

/// The probability that at least one of two independent events occurs, in thousandths, rounded up.
fn combined_per_mille(a: u16, b: u16) -> u16 {
    let (a, b) = (u32::from(a.min(1_000)), u32::from(b.min(1_000)));
    let neither = (1_000 - a) * (1_000 - b) / 1_000;
    u16::try_from(1_000 - neither).expect("at most 1,000")
}

#[derive(Debug, Default)]
pub(super) struct Channel {
    /// The latest scheduled delivery, if the channel is ordered.
    pub last_deliver_at: SimTime,
    /// Its frames that are in flight, or held by a stall.
    pub chain: Chain,
}

#[derive(Debug, Default)]
pub(super) struct Direction {
    /// The conditions under the active faults.
    pub conditions: Conditions,
    /// When the last queued byte leaves the sender.
    pub busy_until: SimTime,
    pub channels: [Channel; MAX_CHANNELS as usize],
    /// Duplicate deliveries, which are unordered and delay no other frame.
    pub duplicates: Chain,
}

impl Direction {
    /// The slots of all frames in flight or held: each channel in turn, then the duplicates.
    pub fn slots(&self) -> impl Iterator<Item = u32> + '_ {
        let chains = self.channels.iter().map(|channel| &channel.chain);
        chains.chain([&self.duplicates]).flatten().copied()
    }

    /// The number of frames in flight or held, without duplicates.
    pub fn frame_count(&self) -> usize {
        self.channels.iter().map(|channel| channel.chain.len()).sum()
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ActiveFault {
    pub id: FaultId,
    /// Which directions it affects, by side.
    pub affects_side: [bool; 2],
    pub fault: LinkFault,
}

#[derive(Debug)]
pub(super) struct Link {
    pub plan: LinkPlan,
    /// The generation of the current or latest connection, as side 0 knows it. It is 0 until the link
    /// first connects.
    pub generation: LinkGeneration,
    /// Whether it has an open connection.
    pub up: bool,
    /// Whether it connects only on request, rather than whenever both ends are ready.
    pub on_demand: bool,
    /// 0 is `a -> b`, 1 is `b -> a`.
    pub directions: [Direction; 2],
    pub faults: Vec<ActiveFault>,
}

impl Link {
    pub fn new(plan: LinkPlan) -> Self {
        let conditions = Conditions::from_plan(&plan);
        let directions = [(); 2].map(|()| Direction { conditions, ..Direction::default() });
        Self { plan, generation: LinkGeneration(0), up: false, on_demand: false, directions, faults: vec![] }
    }

    pub fn make_perfect(&mut self) {
        self.plan.loss_per_mille = 0;
        self.plan.jitter_us = 0;
        self.plan.duplicate_per_mille = 0;
        for side in [0, 1] {
            self.directions[side].conditions = self.compute_conditions(side);
        }
    }

    /// Whether it connects a node to itself.
    pub fn is_loop(&self) -> bool {
        self.plan.a == self.plan.b
    }

    /// Whether the connection that either end knows by this generation is open.
    pub fn is_open(&self, generation: LinkGeneration) -> bool {
        self.up
            && (self.generation == generation || self.generation == generation.at_other_end(self.is_loop()))
    }

    /// The index of the direction in which `from` sends. On a loopback link, `generation` identifies the end.
    pub fn side(&self, from: NodeId, generation: LinkGeneration) -> usize {
        assert!(from == self.plan.a || from == self.plan.b);
        let is_second_end = if self.is_loop() { generation.0 & 1 == 1 } else { from == self.plan.b };
        usize::from(is_second_end)
    }

    /// The identity from which a frame's random values on this link are derived. It extends `frame_identity`
    /// to distinguish parallel links, and the two directions of a loopback link.
    pub fn identity(&self, frame_identity: Identity, side: usize) -> Identity {
        let is_loopback_return = self.is_loop() && side == 1;
        // One number for each such case. `plan.number` counts the parallel links between two nodes from 0.
        let path = u64::from(self.plan.number) << 1 | u64::from(is_loopback_return);
        // The ordinary case, the first link between two nodes, needs no extension.
        if path == 0 { frame_identity } else { frame_identity.with(path) }
    }

    pub const fn latency_ns(&self) -> u64 {
        SimTime::from_us(self.plan.latency_us).0
    }

    pub const fn jitter_ns(&self) -> u64 {
        SimTime::from_us(self.plan.jitter_us).0
    }

    /// The longest round trip without faults.
    pub const fn round_trip_ns(&self) -> u64 {
        self.latency_ns().saturating_add(self.jitter_ns()).saturating_mul(2)
    }

    /// The conditions in one direction under the active faults.
    pub fn compute_conditions(&self, side: usize) -> Conditions {
        let faults = self.faults.iter().filter(|active| active.affects_side[side]);
        faults.fold(Conditions::from_plan(&self.plan), |conditions, active| conditions.with(&active.fault))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probabilities_combine_as_independent_events() {
        let table = [(0, 0, 0), (0, 1_000, 1_000), (1_000, 1_000, 1_000), (500, 500, 750), (100, 0, 100)];
        for (a, b, together) in table {
            assert_eq!(combined_per_mille(a, b), together);
            assert_eq!(combined_per_mille(b, a), together);
        }
        assert_eq!(combined_per_mille(u16::MAX, 3), 1_000);
    }
}
