//! Frames, and the slab that holds those in flight.
//!
//! Promise: a frame in flight stands in exactly one chain, in the order of sending, and leaves it once. A handle to a
//! frame that has left, or that was scheduled anew, finds nothing.

use crate::draw::Identity;
pub use crate::units::REPLAYED;
use crate::units::{FrameNumber, Lane, MessageId, NodeId, SimTime};
use crate::world::slab::Slab;
use bytes::Bytes;
use std::any::Any;
use std::collections::VecDeque;
use std::sync::Arc;

/// Which connection of two nodes: counted up each time that one is made, from 1. A frame never outlives its connection.
///
/// Where a node is connected to itself, each of the two ends has a generation of its own: an even one, and the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkGeneration(pub u32);

impl LinkGeneration {
    /// What the other end knows the connection by.
    pub(super) const fn at_other_end(self, is_loop: bool) -> Self {
        Self(self.0 ^ is_loop as u32)
    }
}

/// What the sender knows about a frame and the network only carries; whoever sent it finds its own type behind it.
pub type Carried = Arc<dyn Any + Send + Sync>;

/// What a sender hands to a channel.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The sending end.
    pub from: NodeId,
    /// The receiving end.
    pub to: NodeId,
    /// The lane that it travels on.
    pub lane: Lane,
    /// The channel of the pool, below its size.
    pub channel: u8,
    /// The connection as the sender knows it; in a frame that has arrived, as its receiver does.
    pub generation: LinkGeneration,
    /// The message of the workload.
    pub message: Option<MessageId>,
    /// Which copy of its message, from 0; [`REPLAYED`] for one that an adversary sends again.
    pub copy: u32,
    /// What tells it from every other frame of a run, its ends included: its draws are keyed by it.
    pub identity: [u64; 4],
    /// See [`Carried`].
    pub carried: Carried,
    /// The bytes on the wire.
    pub bytes: Bytes,
}

/// A frame on its way.
#[derive(Clone, Debug)]
pub struct Frame {
    /// Its number in the run.
    pub number: FrameNumber,
    /// What the sender handed over.
    pub sent: Outgoing,
    pub(super) link: u32,
    /// The direction of the link.
    pub(super) side: usize,
    pub(super) identity: Identity,
}

/// What a receiver needs to send credit or notice back: small, and kept after the frame is gone.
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
    /// The way back of its credit and its delivery notice.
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

/// A frame in flight, for the driver's heap. Eight bytes; stale once the frame has left or was scheduled anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FrameHandle {
    slot: u32,
    stamp: u32,
}

/// A delivery to put into the driver's heap.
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
    /// Drawn latency, without the delay of faults.
    pub latency_ns: u64,
    pub deliver_at: SimTime,
    /// Due, and held by a stalled channel: no delivery of it is scheduled.
    pub held: bool,
    /// A second delivery.
    pub duplicate: bool,
    /// Whether a second delivery follows this one.
    pub twice: bool,
}

/// Frames of one channel and direction, by their slots, in the order of sending.
pub(super) type Chain = VecDeque<u32>;

/// Every frame in flight. Slots are used again; no allocation once the run is warm.
#[derive(Debug)]
pub(super) struct Frames {
    /// Each with the stamp that its handle has.
    slab: Slab<(Transit, u32)>,
    stamps: u32,
}

impl Frames {
    pub const fn new() -> Self {
        Self { slab: Slab::new(), stamps: 0 }
    }

    #[inline]
    pub fn push(&mut self, chain: &mut Chain, transit: Transit) -> FrameHandle {
        let stamp = self.next_stamp();
        let slot = self.slab.insert((transit, stamp));
        chain.push_back(slot);
        FrameHandle { slot, stamp }
    }

    fn next_stamp(&mut self) -> u32 {
        self.stamps = self.stamps.wrapping_add(1);
        self.stamps
    }

    pub fn find(&self, handle: FrameHandle) -> Option<u32> {
        let (_, stamp) = self.slab.get(handle.slot)?;
        (*stamp == handle.stamp).then_some(handle.slot)
    }

    pub fn at(&self, slot: u32) -> &Transit {
        &self.slab[slot].0
    }

    pub fn at_mut(&mut self, slot: u32) -> &mut Transit {
        &mut self.slab[slot].0
    }

    /// A new handle to the frame; every earlier one is stale from now on.
    pub fn restamp(&mut self, slot: u32) -> FrameHandle {
        let stamp = self.next_stamp();
        self.slab[slot].1 = stamp;
        FrameHandle { slot, stamp }
    }

    /// Takes a frame out of its chain, near whose head it stands.
    #[inline]
    pub fn remove(&mut self, chain: &mut Chain, slot: u32) -> Transit {
        if chain.pop_front_if(|head| *head == slot).is_none() {
            let place = chain.iter().position(|other| *other == slot).expect("the frame stands in its chain");
            chain.remove(place);
        }
        self.slab.remove(slot).0
    }
}
