//! The simulated network: links, the connections over them, and frames in flight.
//!
//! Each frame is either delivered once (twice if duplicated) or lost once with one cause. An ordered channel
//! never reorders. A frame's latency, loss and duplication are derived from its identity, so removing one
//! message does not change them for any other. A node's cost depends on its own links, not on the size of the
//! network.
//!
//! A frame's *lane* is the sender's queue for its class of traffic, and a lane's *window* limits its frames
//! in flight. The network does not enforce windows, but it reports when the sender gives up on a lost frame.
//!
//! The network schedules nothing itself. It returns the time of each delivery, and the driver calls it again
//! then.
//!
//! A *generation* identifies one of the successive connections between two nodes.

mod connection;
mod fault;
mod frame;
mod link;
mod signal;
#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use crate::compat::renamed::network::*;

pub use connection::{Closed, Connection};
pub use frame::{
    Frame, FrameHandle, FrameMetadata, LinkGeneration, Outgoing, REPLAYED, ReturnPath, Scheduled,
};
pub use link::MAX_CHANNELS;
pub use signal::{IDLE_TIMEOUT_NS, RETRY_NS, Signal, SignalArrival, SignalKind, UnnoticedClose};

use crate::ledger::loss::LossCause;
use crate::plan::LinkPlan;
use crate::random::{Purpose, RandomSource};
use crate::sorted::SortedMap;
use crate::units::{FaultId, FrameNumber, NodeId, SimTime};
use frame::{Frames, Transit};
use link::{Direction, Link};

/// The maximum number of frames in flight or held in one direction of a link. Further frames are lost as
/// [`LossCause::LANE_FULL`].
pub const MAX_FRAMES_PER_DIRECTION: u32 = 65_536;

/// The result of sending a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// The frame is in flight.
    InFlight {
        /// The delivery to schedule.
        scheduled: Scheduled,
        /// The sampled latency including jitter, without queueing or faults.
        latency_ns: u64,
    },
    /// The frame is lost.
    Lost {
        /// The cause of the loss.
        cause: LossCause,
        /// When the sender's transport gives up on it, which advances the lane's window.
        given_up_at: SimTime,
    },
}

/// The result of a delivery that was due.
#[derive(Clone, Debug)]
pub enum Delivery {
    /// The receiver's transport has the frame.
    Delivered {
        /// The frame.
        frame: Frame,
        /// Whether it was delivered before.
        duplicate: bool,
        /// A duplicate delivery to schedule.
        again: Option<Scheduled>,
    },
    /// The channel is stalled. The frame is rescheduled when the fault ends.
    Held,
    /// An earlier frame in its ordered channel must be delivered first. Retry at this time, after that frame.
    Postponed(SimTime),
    /// The link was partitioned when the frame arrived.
    Lost {
        /// The frame.
        frame: Frame,
        /// The cause of the loss.
        cause: LossCause,
        /// When the sender's transport gives up on it.
        given_up_at: SimTime,
    },
    /// There is nothing to deliver: the connection closed, the frame was rescheduled, or it was a duplicate
    /// that was lost.
    Gone,
}

/// An entry in a node's list of links.
#[derive(Clone, Debug)]
struct PeerLink {
    peer: NodeId,
    /// Its number among the links to that peer.
    number: u8,
    /// Its index in [`Network::links`].
    index: u32,
}

/// All links and all frames in flight.
#[derive(Debug)]
pub struct Network {
    random: RandomSource,
    links: Vec<Link>,
    /// For each node, its links in order of peers and numbers.
    peers: Vec<Vec<PeerLink>>,
    /// Whether each node has finished starting and can be connected.
    ready: Vec<bool>,
    frames: Frames,
    next_frame_number: u64,
    /// The links that each fault touches.
    faults: SortedMap<FaultId, Vec<u32>>,
    /// For each node, the number of active faults on its links. If it is zero, no fault can have cut them, so
    /// they need not be inspected.
    fault_counts: Vec<u32>,
}

impl Network {
    /// Creates the network of a plan with `nodes` nodes. None is ready or connected yet.
    pub fn new(seed: u64, nodes: usize, plan: &[LinkPlan]) -> Self {
        let mut network = Self {
            random: RandomSource::new(seed),
            links: Vec::with_capacity(plan.len()),
            peers: vec![Vec::new(); nodes],
            ready: vec![false; nodes],
            frames: Frames::new(),
            next_frame_number: 0,
            faults: SortedMap::new(),
            fault_counts: vec![0; nodes],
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
            // A loopback link is listed once, not once per end.
            if let Err(position) =
                links.binary_search_by_key(&(peer, number), |link| (link.peer, link.number))
            {
                links.insert(position, PeerLink { peer, number, index });
            }
        }
        self.links.push(link);
    }

    /// The receiver of a frame in flight, or `None` if the handle is stale.
    pub fn receiver(&self, handle: FrameHandle) -> Option<NodeId> {
        self.frames.find(handle).map(|slot| self.frames.at(slot).frame.sent.to)
    }

    /// Whether there is a link between two nodes.
    pub fn are_linked(&self, node: NodeId, peer: NodeId) -> bool {
        self.links_between(node, peer).next().is_some()
    }

    /// The links between two nodes in order of number, each with its index in `links`.
    fn links_between(&self, node: NodeId, peer: NodeId) -> impl Iterator<Item = (u32, &Link)> + '_ {
        let links = &self.peers[node.index()];
        let first = links.partition_point(|link| link.peer < peer);
        let links = links[first..].iter().take_while(move |link| link.peer == peer);
        links.map(|link| (link.index, &self.links[link.index as usize]))
    }

    /// The index of the link with the open connection that `node` knows by this generation.
    fn connected_link(&self, node: NodeId, peer: NodeId, generation: LinkGeneration) -> Option<u32> {
        self.links_between(node, peer).find(|(_, link)| link.is_open(generation)).map(|(index, _)| index)
    }

    /// Sends a frame. Returns its number, and whether it is in flight or lost.
    ///
    /// # Panics
    /// If the connection is open but has no such channel.
    pub fn send(&mut self, now: SimTime, outgoing: Outgoing) -> (FrameNumber, Sent) {
        let number = FrameNumber(self.next_frame_number);
        self.next_frame_number += 1;
        let lost = |cause, given_up_at| (number, Sent::Lost { cause, given_up_at });
        let Some(index) = self.connected_link(outgoing.from, outgoing.to, outgoing.generation) else {
            return lost(self.disconnection_cause(outgoing.from, outgoing.to), now);
        };
        let link = &mut self.links[index as usize];
        assert!(outgoing.channel < link.plan.channels, "the connection has this channel");
        // `side` selects one of the link's two directions, and `identity` keys the frame's random values.
        let side = link.side(outgoing.from, outgoing.generation);
        let round_trip_ns = link.round_trip_ns();
        let identity = link.identity(self.random.identity(outgoing.identity), side);
        let base_latency_ns = link.latency_ns();
        let max_jitter_ns = link.jitter_ns();
        let ordered = link.plan.ordered;
        let direction = &mut link.directions[side];
        let conditions = direction.conditions;
        if conditions.partition {
            return lost(LossCause::PARTITION, now.plus_ns(round_trip_ns));
        }
        if direction.frame_count() >= MAX_FRAMES_PER_DIRECTION as usize {
            return lost(LossCause::LANE_FULL, now.plus_ns(round_trip_ns));
        }
        // Frames leave one after the other. A frame uses bandwidth even if it is then lost.
        let transmitted_at =
            direction.busy_until.max(now).plus_ns(conditions.transmission_ns(outgoing.bytes.len()));
        direction.busy_until = transmitted_at;
        if identity.draw(Purpose::Loss).chance_per_mille(conditions.loss_per_mille) {
            // Bound the wait, so that a backlog at low bandwidth cannot delay giving up indefinitely.
            let left_at = transmitted_at.min(now.plus_ns(RETRY_NS));
            return lost(LossCause::LINK_LOSS, left_at.plus_ns(round_trip_ns));
        }
        let jitter_ns = identity.draw(Purpose::Latency).below(max_jitter_ns.saturating_add(1));
        let latency_ns = base_latency_ns.saturating_add(jitter_ns);
        let channel = &mut direction.channels[usize::from(outgoing.channel)];
        let mut deliver_at = transmitted_at.plus_ns(latency_ns).plus_ns(conditions.delay_ns);
        if ordered {
            deliver_at = deliver_at.max(channel.last_deliver_at);
            channel.last_deliver_at = deliver_at;
        }
        let will_duplicate =
            identity.draw(Purpose::Duplicate).chance_per_mille(conditions.duplicate_per_mille);
        let frame = Frame { number, sent: outgoing, link: index, side, identity };
        let transit = Transit {
            frame,
            transmitted_at,
            latency_ns,
            deliver_at,
            held: false,
            duplicate: false,
            will_duplicate,
        };
        let handle = self.frames.push(&mut channel.chain, transit);
        (number, Sent::InFlight { scheduled: Scheduled { handle, deliver_at }, latency_ns })
    }

    /// Attempts to deliver a frame that is due.
    ///
    /// # Panics
    /// If the frame is not due yet.
    pub fn deliver(&mut self, now: SimTime, handle: FrameHandle) -> Delivery {
        let Some(slot) = self.frames.find(handle) else { return Delivery::Gone };
        let transit = self.frames.at(slot);
        assert!(transit.deliver_at <= now, "no frame arrives early");
        let duplicate = transit.duplicate;
        let Frame { number, side, .. } = transit.frame;
        let channel = transit.frame.sent.channel;
        let link = &mut self.links[transit.frame.link as usize];
        assert!(link.up, "a frame never outlives its connection");
        let is_loop = link.is_loop();
        let ordered = link.plan.ordered;
        let one_way_ns = link.latency_ns();
        let round_trip_ns = link.round_trip_ns();
        let direction = &mut link.directions[side];
        if direction.conditions.stalls(channel) {
            self.frames.at_mut(slot).held = true;
            return Delivery::Held;
        }
        let Direction { conditions, channels, duplicates, .. } = direction;
        // A chain lists frames in send order. On an ordered channel, only its head may be delivered.
        let chain = if duplicate { &mut *duplicates } else { &mut channels[usize::from(channel)].chain };
        let head = *chain.front().expect("the frame is in its chain");
        if ordered && !duplicate && head != slot {
            let earlier = self.frames.at(head);
            assert!(earlier.frame.number < number);
            return Delivery::Postponed(earlier.deliver_at.max(now));
        }
        let mut transit = self.frames.remove(chain, slot);
        if conditions.partition {
            if duplicate {
                return Delivery::Gone;
            }
            // The sender gives up when the acknowledgement would have reached it.
            let given_up_at = now.plus_ns(one_way_ns);
            return Delivery::Lost { frame: transit.frame, cause: LossCause::PARTITION, given_up_at };
        }
        let again = transit.will_duplicate.then(|| {
            let delay_ns =
                transit.frame.identity.draw(Purpose::DuplicateLatency).below(round_trip_ns.saturating_add(1));
            // The duplicate arrives strictly after the original.
            let deliver_at = now.plus_ns(1 + delay_ns);
            let second = Transit { deliver_at, duplicate: true, will_duplicate: false, ..transit.clone() };
            Scheduled { handle: self.frames.push(duplicates, second), deliver_at }
        });
        // From here on, the frame names its connection as the receiver knows it.
        let generation = &mut transit.frame.sent.generation;
        *generation = generation.at_other_end(is_loop);
        Delivery::Delivered { frame: transit.frame, duplicate, again }
    }
}
