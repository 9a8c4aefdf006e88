//! The state of one link: its two directions, its channels and its active faults.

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
    /// One bit for each channel whose receiver is stalled after the transport has accepted its frames.
    pub receiver_stalled: u8,
}

impl Conditions {
    pub fn of_plan(plan: &LinkPlan) -> Self {
        let LinkPlan { loss_per_mille, duplicate_per_mille, bandwidth_bytes_per_s, .. } = *plan;
        Self { loss_per_mille, duplicate_per_mille, bandwidth_bytes_per_s, ..Self::default() }
    }

    /// Adds one fault. Probabilities combine as independent causes, delays add up, and the lowest bandwidth
    /// applies.
    #[must_use]
    fn with(mut self, fault: &LinkFault) -> Self {
        match *fault {
            LinkFault::Partition => self.partition = true,
            LinkFault::Loss { per_mille } => self.loss_per_mille = either(self.loss_per_mille, per_mille),
            LinkFault::Duplicate { per_mille } => {
                self.duplicate_per_mille = either(self.duplicate_per_mille, per_mille);
            }
            LinkFault::Delay { us } => {
                self.delay_ns = self.delay_ns.saturating_add(SimTime::from_us(us).0);
            }
            LinkFault::Bandwidth { bytes_per_s } => {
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

    pub const fn stalls(&self, channel: u8) -> bool {
        self.stalled >> channel & 1 == 1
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
fn either(a: u16, b: u16) -> u16 {
    let (a, b) = (u32::from(a.min(1_000)), u32::from(b.min(1_000)));
    let neither = (1_000 - a) * (1_000 - b) / 1_000;
    u16::try_from(1_000 - neither).expect("at most 1,000")
}

#[derive(Debug, Default)]
pub(super) struct Channel {
    /// The latest scheduled delivery, if the channel is ordered.
    pub last_deliver_at: SimTime,
    pub chain: Chain,
}

#[derive(Debug, Default)]
pub(super) struct Direction {
    pub effective: Conditions,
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
    pub fn length(&self) -> usize {
        self.channels.iter().map(|channel| channel.chain.len()).sum()
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ActiveFault {
    pub id: FaultId,
    /// Which directions it touches, by side.
    pub touches: [bool; 2],
    pub fault: LinkFault,
}

#[derive(Debug)]
pub(super) struct Link {
    pub plan: LinkPlan,
    /// The generation of the current or latest connection, as its first end knows it. 0 before the first.
    pub generation: LinkGeneration,
    pub up: bool,
    /// Whether it connects only on request, rather than whenever both ends are ready.
    pub on_demand: bool,
    /// 0 is `a -> b`, 1 is `b -> a`.
    pub directions: [Direction; 2],
    pub faults: Vec<ActiveFault>,
}

impl Link {
    pub fn new(plan: LinkPlan) -> Self {
        let effective = Conditions::of_plan(&plan);
        let directions = [(); 2].map(|()| Direction { effective, ..Direction::default() });
        Self { plan, generation: LinkGeneration(0), up: false, on_demand: false, directions, faults: vec![] }
    }

    /// Whether it connects a node to itself.
    pub fn is_loop(&self) -> bool {
        self.plan.a == self.plan.b
    }

    /// Whether the connection that either end knows by this generation is open.
    pub fn is_open(&self, generation: LinkGeneration) -> bool {
        self.up && [generation, generation.at_other_end(self.is_loop())].contains(&self.generation)
    }

    /// The index of the direction in which `from` sends. On a loopback link, `generation` identifies the end.
    pub fn side(&self, from: NodeId, generation: LinkGeneration) -> usize {
        assert!(from == self.plan.a || from == self.plan.b);
        usize::from(if self.is_loop() { generation.0 & 1 == 1 } else { from == self.plan.b })
    }

    /// The key for a frame's random values on this link. It extends the sender's key to distinguish parallel
    /// links, and the two directions of a loopback link.
    pub fn identity(&self, of_frame: Identity, side: usize) -> Identity {
        let way = u64::from(self.plan.number) << 1 | u64::from(self.is_loop() && side == 1);
        if way == 0 { of_frame } else { of_frame.with(way) }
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
    pub fn effective(&self, side: usize) -> Conditions {
        let touching = self.faults.iter().filter(|active| active.touches[side]);
        touching.fold(Conditions::of_plan(&self.plan), |effective, active| effective.with(&active.fault))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probabilities_combine_as_independent_events() {
        let table = [(0, 0, 0), (0, 1_000, 1_000), (1_000, 1_000, 1_000), (500, 500, 750), (100, 0, 100)];
        for (a, b, together) in table {
            assert_eq!(either(a, b), together);
            assert_eq!(either(b, a), together);
        }
        assert_eq!(either(u16::MAX, 3), 1_000);
    }
}
