//! Metadata that the simulated network carries with each streams frame.

use super::prelude::*;
use crate::protections::streams::conformance::framing::Form;
use groundhog_engine::streams::lanes::TransferId;

#[derive(Clone, Copy, Debug)]
pub(super) struct Tag {
    /// Identifies the transaction and the copy that the frame carries.
    pub name: FrameName,
    /// The action that sent it, if an adversary did.
    pub replay: Option<ActionId>,
    /// The transfer of the sender's outbound scheduler; `None` for an adversary's frame, which no lane waits for.
    pub transfer: Option<TransferId>,
    /// When the workload meant to send the message.
    pub intended: SimTime,
    /// When the frame was handed to the network.
    pub sent: SimTime,
    /// Whether it is the original copy, sent in signing order directly to its destination.
    pub in_order: bool,
    /// The chunk index, if the message was split.
    pub piece: Option<u32>,
    /// Whether it is the last frame of its transfer.
    pub ends: bool,
    /// The number of ring hops, including this one; 0 if it is not routed over the ring.
    pub hops: u8,
    /// Whether it is out-of-band signalling, whose streams are charged to the receiver's own share.
    pub out_of_band: bool,
    /// How its sender built it. `None` for replays and floods, which carry no label.
    pub form: Option<Form>,
}

impl Tag {
    /// Creates the tag of a frame that is sent at `now` and bypasses the sender's lanes.
    pub const fn alone(name: FrameName, now: SimTime) -> Self {
        Self {
            name,
            replay: None,
            transfer: None,
            intended: now,
            sent: now,
            in_order: false,
            piece: None,
            ends: true,
            hops: 0,
            out_of_band: false,
            form: None,
        }
    }

    /// Returns the tag of a streams frame.
    pub fn of(outgoing: &Outgoing) -> &Self {
        outgoing.carried.downcast_ref().expect("a run has one protection")
    }

    /// Builds a frame that bypasses the sender's lanes.
    pub fn over(self, connection: &Connection, from: NodeId, class: Class, bytes: Bytes) -> Outgoing {
        let way = (class, class as u8 % connection.channels, connection.generation);
        self.outgoing((from, connection.peer), way, None, bytes)
    }

    /// Builds a frame for the network.
    pub fn outgoing(
        self,
        (from, to): (NodeId, NodeId),
        (class, channel, generation): (Class, u8, LinkGeneration),
        message: Option<MessageId>,
        bytes: Bytes,
    ) -> Outgoing {
        let copy = if self.replay.is_some() { REPLAYED } else { self.name.copy };
        let lane = class.into();
        let identity = self.identity(from, to);
        let carried = Arc::new(self);
        Outgoing { from, to, lane, channel, generation, message, copy, identity, carried, bytes }
    }

    /// Identifies the frame independently of timing. The network derives its random choices from this.
    fn identity(&self, from: NodeId, to: NodeId) -> [u64; 4] {
        let name = &self.name;
        let ends = u64::from(from.0) << 48
            | u64::from(to.0) << 32
            | u64::from(name.origin.0) << 16
            | u64::from(name.destination.0);
        let copy = u64::from(name.copy) << 8 | name.class as u64;
        let piece = self.piece.map_or(0, |piece| 1 + u64::from(piece)) << 34;
        let replay = piece | self.replay.map_or(0, |act| 1 + u64::from(act.0));
        [ends, copy, name.sequence, replay]
    }
}
