//! Frames, and the slab that holds those in flight.
//!
//! Each frame in flight is in exactly one [`Chain`], in send order, and is removed once. The event queue
//! refers to it by a [`FrameHandle`]: its slot in the slab, and a *stamp* that changes when the frame is
//! rescheduled. Queue entries therefore need no cancelling: the handle of a removed or rescheduled frame is
//! simply stale.

use crate::random::Identity;
pub use crate::units::REPLAYED;
use crate::units::{FrameNumber, Lane, MessageId, NodeId, SimTime};
use crate::world::slab::Slab;
use bytes::Bytes;
use std::any::Any;
use std::collections::VecDeque;
use std::sync::Arc;

/// Numbers the connections between two nodes, from 1. A frame never outlives its connection.
///
/// If a node is connected to itself, each end has its own generation: an even number and the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkGeneration(pub u32);

impl LinkGeneration {
    /// The generation by which the other end knows the connection.
    pub(super) const fn at_other_end(self, is_loop: bool) -> Self {
        // On a loopback link, flipping the lowest bit switches between the even number and the next one.
        if is_loop { Self(self.0 ^ 1) } else { self }
    }
}

/// The sender's metadata for a frame. The network only carries it, and the protection downcasts it.
pub type FrameMetadata = Arc<dyn Any + Send + Sync>;

/// A frame to send.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The sending end.
    pub from: NodeId,
    /// The receiving end.
    pub to: NodeId,
    /// The lane that it travels on: the queue of one class of traffic within a connection.
    pub lane: Lane,
    /// The index of the connection's channel.
    pub channel: u8,
    /// The connection as the sender knows it, or as the receiver does once the frame has arrived.
    pub generation: LinkGeneration,
    /// The workload message that it carries, if any.
    pub message: Option<MessageId>,
    /// Which copy of its message it is, from 0, or [`REPLAYED`] for an attacker's replay.
    pub copy: u32,
    /// The key for its random values. It must distinguish the frame from all others in the run, including by
    /// its endpoints.
    pub identity: [u64; 4],
    /// The sender's metadata.
    pub carried: FrameMetadata,
    /// The bytes on the wire.
    pub bytes: Bytes,
}

/// A frame in flight.
#[derive(Clone, Debug)]
pub struct Frame {
    /// Its number in the run.
    pub number: FrameNumber,
    /// The frame as it was sent.
    pub sent: Outgoing,
    /// The index of its link in the network.
    pub(super) link: u32,
    /// The direction of the link: 0 or 1.
    pub(super) side: usize,
    /// The key for its random values, derived from `sent.identity`, the link and the direction.
    pub(super) identity: Identity,
}

/// What a receiver needs to send a signal back about a frame: flow-control credit or a delivery notice. It is
/// small and outlives the frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReturnPath {
    /// The end that sent the frame, to which a signal returns.
    pub origin_end: NodeId,
    /// The end that received it, from which a signal returns.
    pub receiving_end: NodeId,
    /// The connection, as the receiving end knows it.
    pub generation: LinkGeneration,
    pub(super) link: u32,
    /// The direction of the link that a signal takes.
    pub(super) side: usize,
    pub(super) identity: Identity,
}

impl Frame {
    /// The path for its credit and its delivery notice.
    #[doc(hidden)]
    pub const fn return_path(&self) -> ReturnPath {
        ReturnPath {
            origin_end: self.sent.from,
            receiving_end: self.sent.to,
            generation: self.sent.generation,
            link: self.link,
            side: 1 - self.side,
            identity: self.identity,
        }
    }
}

/// An eight-byte reference to a frame in flight, for the event queue. It becomes stale when the frame is
/// removed or rescheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FrameHandle {
    slot: u32,
    stamp: u32,
}

/// A delivery to add to the event queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scheduled {
    /// The frame.
    pub handle: FrameHandle,
    /// When its delivery is due.
    pub deliver_at: SimTime,
}

/// A frame in flight and its times.
#[derive(Clone, Debug)]
pub(super) struct Transit {
    pub frame: Frame,
    /// When its last byte leaves the sender.
    pub transmitted_at: SimTime,
    /// The sampled latency, without delays from faults.
    pub latency_ns: u64,
    pub deliver_at: SimTime,
    /// Whether it is due but held by a stalled channel, so that no delivery is scheduled.
    pub held: bool,
    /// Whether this is the second delivery of the frame.
    pub duplicate: bool,
    /// Whether a second delivery follows this one.
    pub will_duplicate: bool,
}

/// The slots of the frames in one channel and direction, in send order.
pub(super) type Chain = VecDeque<u32>;

#[derive(Debug)]
struct StampedTransit {
    transit: Transit,
    /// The stamp of the frame's current handle.
    stamp: u32,
}

/// All frames in flight. Slots are reused, so a run stops allocating once it has warmed up.
#[derive(Debug)]
pub(super) struct Frames {
    slab: Slab<StampedTransit>,
    last_stamp: u32,
}

impl Frames {
    pub const fn new() -> Self {
        Self { slab: Slab::new(), last_stamp: 0 }
    }

    /// Stores a frame and appends it to `chain`.
    #[inline]
    pub fn push(&mut self, chain: &mut Chain, transit: Transit) -> FrameHandle {
        let stamp = self.next_stamp();
        let slot = self.slab.insert(StampedTransit { transit, stamp });
        chain.push_back(slot);
        FrameHandle { slot, stamp }
    }

    fn next_stamp(&mut self) -> u32 {
        self.last_stamp = self.last_stamp.wrapping_add(1);
        self.last_stamp
    }

    /// The frame's slot, or `None` if the handle is stale.
    pub fn find(&self, handle: FrameHandle) -> Option<u32> {
        let stored = self.slab.get(handle.slot)?;
        (stored.stamp == handle.stamp).then_some(handle.slot)
    }

    pub fn at(&self, slot: u32) -> &Transit {
        &self.slab[slot].transit
    }

    pub fn at_mut(&mut self, slot: u32) -> &mut Transit {
        &mut self.slab[slot].transit
    }

    /// Returns a new handle to the frame, and makes all earlier ones stale.
    pub fn restamp(&mut self, slot: u32) -> FrameHandle {
        let stamp = self.next_stamp();
        self.slab[slot].stamp = stamp;
        FrameHandle { slot, stamp }
    }

    /// Removes a frame. It is usually at or near the front of its chain.
    #[inline]
    pub fn remove(&mut self, chain: &mut Chain, slot: u32) -> Transit {
        if chain.pop_front_if(|head| *head == slot).is_none() {
            let position = chain.iter().position(|other| *other == slot).expect("the frame is in its chain");
            chain.remove(position);
        }
        self.slab.remove(slot).transit
    }
}
