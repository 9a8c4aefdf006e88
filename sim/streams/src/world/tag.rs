//! Metadata that the simulated network carries beside the bytes of each streams frame.
//!
//! The engine never sees it. The simulator uses it for routing, flow control and latency, and to know what a
//! frame really is when it checks the receiver's verdict.

use super::prelude::*;
use crate::conformance::framing::Form;
use groundhog_engine::streams::lanes::TransferId;

/// The connection, lane and channel on which a frame is sent.
#[derive(Clone, Copy)]
pub(super) struct FramePath {
    pub from: NodeId,
    pub to: NodeId,
    pub class: Class,
    pub channel: u8,
    /// Distinguishes successive connections between the two nodes.
    pub generation: LinkGeneration,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct FrameTag {
    /// Identifies the transaction and the copy that the frame carries.
    pub name: FrameName,
    /// The action that sent it, if an adversary did.
    pub attack: Option<ActionId>,
    /// The transfer (the frames of one message in the sender's lane) that it belongs to; `None` for an
    /// adversary's frame, which no lane waits for.
    pub transfer: Option<TransferId>,
    /// When the workload meant to send the message.
    pub intended_at: SimTime,
    /// When the frame was handed to the network.
    pub sent_at: SimTime,
    /// Whether it is the original copy, sent in signing order directly to its destination.
    pub in_order: bool,
    /// The chunk index, if the message was split.
    pub chunk_index: Option<u32>,
    /// Whether it is the last frame of its transfer.
    pub ends_transfer: bool,
    /// The number of ring hops, including this one; 0 if it is not routed over the ring.
    pub hops: u8,
    /// Whether it is out-of-band signalling, whose streams are charged to the receiver's own share.
    pub out_of_band: bool,
    /// How its sender built it: correctly, or with a known defect. `None` for replays and floods, for which
    /// this is not recorded.
    pub form: Option<Form>,
}

impl FrameTag {
    /// Creates the tag of a frame that is sent at `now` and bypasses the sender's lanes.
    pub const fn new(name: FrameName, now: SimTime) -> Self {
        Self {
            name,
            attack: None,
            transfer: None,
            intended_at: now,
            sent_at: now,
            in_order: false,
            chunk_index: None,
            ends_transfer: true,
            hops: 0,
            out_of_band: false,
            form: None,
        }
    }

    /// Returns the tag of a streams frame.
    pub fn of_frame(outgoing: &Outgoing) -> &Self {
        outgoing.carried.downcast_ref().expect("a run has one protection")
    }

    /// Builds a frame that bypasses the sender's lanes, on the channel that its class is pinned to.
    pub fn into_unscheduled_frame(
        self,
        connection: &Connection,
        from: NodeId,
        class: Class,
        bytes: Bytes,
    ) -> Outgoing {
        let channel = class as u8 % connection.channels;
        let path = FramePath { from, to: connection.peer, class, channel, generation: connection.generation };
        self.into_frame(path, None, bytes)
    }

    /// Builds a frame for the network.
    pub fn into_frame(self, path: FramePath, message: Option<MessageId>, bytes: Bytes) -> Outgoing {
        let FramePath { from, to, class, channel, generation } = path;
        let copy = if self.attack.is_some() { REPLAYED } else { self.name.copy };
        let lane = class.into();
        let identity = self.identity(from, to);
        let carried = Arc::new(self);
        Outgoing { from, to, lane, channel, generation, message, copy, identity, carried, bytes }
    }

    /// Identifies the frame independently of timing. The network derives its random choices from this.
    ///
    /// The fields are packed into four words. An optional number is stored as 0 if absent, or else plus 1.
    fn identity(&self, from: NodeId, to: NodeId) -> [u64; 4] {
        let name = &self.name;
        let nodes = u64::from(from.0) << 48
            | u64::from(to.0) << 32
            | u64::from(name.origin.0) << 16
            | u64::from(name.destination.0);
        let copy_and_class = u64::from(name.copy) << 8 | name.class as u64;
        let chunk = self.chunk_index.map_or(0, |index| 1 + u64::from(index));
        let attack = self.attack.map_or(0, |action| 1 + u64::from(action.0));
        // `attack` needs up to 33 bits.
        let chunk_and_attack = chunk << 34 | attack;
        [nodes, copy_and_class, name.sequence, chunk_and_attack]
    }
}
