//! The network: links of the plan, connections over them, frames in flight.
//!
//! Promise: each frame handed over is delivered once (and once more if duplicated) or lost once with one cause. An
//! ordered channel never reorders. A frame's latency, loss and duplication are drawn from what it carries, so that
//! cutting one message moves no other's. Nothing costs more with more nodes than its own links do.
//!
//! The network schedules nothing: it answers when a delivery is due, and the driver asks again at that time.

mod connection;
mod fault;
mod frame;
mod link;
mod signal;
#[cfg(test)]
mod tests;

pub use connection::{Closed, Connection};
pub use frame::{Carried, Frame, FrameHandle, LinkGeneration, Outgoing, REPLAYED, ReturnPath, Scheduled};
pub use link::MAX_CHANNELS;
pub use signal::{IDLE_TIMEOUT_NS, RETRY_NS, Signal, SignalArrival, SignalKind, Unnoticed};

use crate::draw::{Draws, Purpose};
use crate::ledger::loss::LossCause;
use crate::plan::LinkPlan;
use crate::units::{FaultId, FrameNumber, NodeId, SimTime};
use frame::{Frames, Transit};
use link::{Direction, Link};
use std::collections::BTreeMap;

/// The most frames in flight and held in one direction of a link; one more is lost as [`LossCause::LANE_FULL`].
pub const MAX_FRAMES_PER_DIRECTION: u32 = 65_536;

/// What became of a frame that was handed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// It is on its way.
    InFlight {
        /// Its delivery, for the heap.
        scheduled: Scheduled,
        /// What was drawn for it alone: latency and jitter, no queueing, no fault.
        latency_ns: u64,
    },
    /// It is lost.
    Lost {
        /// Why.
        cause: LossCause,
        /// When the sender's transport gives it up, so that its lane's window slides.
        given_up_at: SimTime,
    },
}

/// What became of a delivery that was due.
#[derive(Clone, Debug)]
pub enum Delivery {
    /// The receiver's transport has the frame.
    Delivered {
        /// The frame.
        frame: Frame,
        /// Whether it was delivered before.
        duplicate: bool,
        /// Its second delivery, for the heap.
        again: Option<Scheduled>,
    },
    /// Its channel is stalled. The end of the fault schedules it; nothing is left to do.
    Held,
    /// An earlier frame of its ordered channel is due at the same time: ask again then, after that one.
    Postponed(SimTime),
    /// It met a partition on arrival.
    Lost {
        /// The frame.
        frame: Frame,
        /// Why.
        cause: LossCause,
        /// When the sender's transport gives it up.
        given_up_at: SimTime,
    },
    /// Nothing is left of it: its connection closed, it was scheduled anew, or it was a second delivery that was lost.
    Gone,
}

/// All links and all frames in flight.
#[derive(Debug)]
pub struct Network {
    draws: Draws,
    links: Vec<Link>,
    /// For each node, its links in order of peers and numbers.
    peers: Vec<Vec<((NodeId, u8), u32)>>,
    ready: Vec<bool>,
    frames: Frames,
    next_number: u64,
    /// The links that each fault touches.
    faults: BTreeMap<FaultId, Vec<u32>>,
    /// For each node, the number of active faults on its links. It saves looking at links that cannot be cut.
    faults_at: Vec<u32>,
}

impl Network {
    /// The network of a plan with `nodes` nodes. No node is ready, so no connection stands.
    pub fn new(seed: u64, nodes: usize, plan: &[LinkPlan]) -> Self {
        let mut network = Self {
            draws: Draws::new(seed),
            links: Vec::with_capacity(plan.len()),
            peers: vec![Vec::new(); nodes],
            ready: vec![false; nodes],
            frames: Frames::new(),
            next_number: 0,
            faults: BTreeMap::new(),
            faults_at: vec![0; nodes],
        };
        plan.iter().for_each(|link| network.add(Link::new(link.clone())));
        network
    }

    fn add(&mut self, link: Link) {
        let LinkPlan { a, b, number, .. } = link.plan;
        assert!(a <= b, "the ends of a link are in order");
        let index = u32::try_from(self.links.len()).expect("links are bounded by the plan");
        for (node, peer) in [(a, b), (b, a)] {
            let links = &mut self.peers[node.index()];
            // A link of a node with itself has one place, and not one for each end.
            if let Err(place) = links.binary_search_by_key(&(peer, number), |(link, _)| *link) {
                links.insert(place, ((peer, number), index));
            }
        }
        self.links.push(link);
    }

    /// Who receives a frame in flight; `None` once it is gone.
    pub fn receiver(&self, handle: FrameHandle) -> Option<NodeId> {
        self.frames.find(handle).map(|slot| self.frames.at(slot).frame.sent.to)
    }

    /// Whether there is a link between two nodes.
    pub fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        self.between(one, other).next().is_some()
    }

    /// The links between two nodes, in order of their numbers, each with its place among all links.
    fn between(&self, one: NodeId, other: NodeId) -> impl Iterator<Item = (u32, &Link)> + '_ {
        let links = &self.peers[one.index()];
        let first = links.partition_point(|((peer, _), _)| *peer < other);
        let links = links[first..].iter().take_while(move |((peer, _), _)| *peer == other);
        links.map(|(_, index)| (*index, &self.links[*index as usize]))
    }

    /// The link over which a connection stands that `node` knows by this generation.
    fn standing(&self, node: NodeId, peer: NodeId, generation: LinkGeneration) -> Option<u32> {
        self.between(node, peer).find(|(_, link)| link.stands(generation)).map(|(index, _)| index)
    }

    /// Hands one frame to its channel. Gives its number, and what became of it.
    ///
    /// # Panics
    /// When the channel is not of the pool of a connection that stands.
    pub fn send(&mut self, now: SimTime, outgoing: Outgoing) -> (FrameNumber, Sent) {
        let number = FrameNumber(self.next_number);
        self.next_number += 1;
        let lost = |cause, given_up_at| (number, Sent::Lost { cause, given_up_at });
        let Some(index) = self.standing(outgoing.from, outgoing.to, outgoing.generation) else {
            return lost(self.disconnection_cause(outgoing.from, outgoing.to), now);
        };
        let link = &mut self.links[index as usize];
        assert!(outgoing.channel < link.plan.channels, "the channel is of the pool");
        let (side, round_trip_ns) = (link.side(outgoing.from, outgoing.generation), link.round_trip_ns());
        let identity = link.identity(self.draws.identity(outgoing.identity), side);
        let (base_ns, jitter_ns, ordered) = (link.latency_ns(), link.jitter_ns(), link.plan.ordered);
        let direction = &mut link.directions[side];
        let effective = direction.effective;
        if effective.partition {
            return lost(LossCause::PARTITION, now.plus_ns(round_trip_ns));
        }
        if direction.length() >= MAX_FRAMES_PER_DIRECTION as usize {
            return lost(LossCause::LANE_FULL, now.plus_ns(round_trip_ns));
        }
        let transmitted_at =
            direction.busy_until.max(now).plus_ns(effective.transmission_ns(outgoing.bytes.len()));
        direction.busy_until = transmitted_at;
        if identity.draw(Purpose::Loss).chance_per_mille(effective.loss_per_mille) {
            let left_at = transmitted_at.min(now.plus_ns(RETRY_NS));
            return lost(LossCause::LINK_LOSS, left_at.plus_ns(round_trip_ns));
        }
        let jitter = identity.draw(Purpose::Latency).below(jitter_ns.saturating_add(1));
        let latency_ns = base_ns.saturating_add(jitter);
        let channel = &mut direction.channels[usize::from(outgoing.channel)];
        let mut deliver_at = transmitted_at.plus_ns(latency_ns).plus_ns(effective.delay_ns);
        if ordered {
            deliver_at = deliver_at.max(channel.last_deliver_at);
            channel.last_deliver_at = deliver_at;
        }
        let twice = identity.draw(Purpose::Duplicate).chance_per_mille(effective.duplicate_per_mille);
        let frame = Frame { number, sent: outgoing, link: index, side, identity };
        let transit =
            Transit { frame, transmitted_at, latency_ns, deliver_at, held: false, duplicate: false, twice };
        let handle = self.frames.push(&mut channel.chain, transit);
        (number, Sent::InFlight { scheduled: Scheduled { handle, deliver_at }, latency_ns })
    }

    /// Takes the delivery of a frame that is due.
    ///
    /// # Panics
    /// When it is not due yet.
    pub fn deliver(&mut self, now: SimTime, handle: FrameHandle) -> Delivery {
        let Some(slot) = self.frames.find(handle) else { return Delivery::Gone };
        let transit = self.frames.at(slot);
        assert!(transit.deliver_at <= now, "no frame arrives early");
        let (duplicate, number, side) = (transit.duplicate, transit.frame.number, transit.frame.side);
        let channel = transit.frame.sent.channel;
        let link = &mut self.links[transit.frame.link as usize];
        assert!(link.up, "a frame never outlives its connection");
        let (is_loop, ordered) = (link.is_loop(), link.plan.ordered);
        let (one_way_ns, round_trip_ns) = (link.latency_ns(), link.round_trip_ns());
        let direction = &mut link.directions[side];
        if direction.effective.stalls(channel) {
            self.frames.at_mut(slot).held = true;
            return Delivery::Held;
        }
        let Direction { effective, channels, duplicates, .. } = direction;
        let chain = if duplicate { &mut *duplicates } else { &mut channels[usize::from(channel)].chain };
        let head = *chain.front().expect("the frame stands in its chain");
        if ordered && !duplicate && head != slot {
            let earlier = self.frames.at(head);
            assert!(earlier.frame.number < number);
            return Delivery::Postponed(earlier.deliver_at.max(now));
        }
        let mut transit = self.frames.remove(chain, slot);
        if effective.partition {
            if duplicate {
                return Delivery::Gone;
            }
            let given_up_at = now.plus_ns(one_way_ns);
            return Delivery::Lost { frame: transit.frame, cause: LossCause::PARTITION, given_up_at };
        }
        let again = transit.twice.then(|| {
            let later =
                transit.frame.identity.draw(Purpose::DuplicateLatency).below(round_trip_ns.saturating_add(1));
            let deliver_at = now.plus_ns(1 + later);
            let second = Transit { deliver_at, duplicate: true, twice: false, ..transit.clone() };
            Scheduled { handle: self.frames.push(duplicates, second), deliver_at }
        });
        let generation = &mut transit.frame.sent.generation;
        *generation = generation.at_other_end(is_loop);
        Delivery::Delivered { frame: transit.frame, duplicate, again }
    }
}
