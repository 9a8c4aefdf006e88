//! The messages and packets that a program receives from the simulator.
//!
//! A [`Message`] is the workload's request to send something. The program encodes it as bytes, which arrive
//! as a [`Packet`]. The simulator passes a [`Sent`] record alongside the bytes, so it can tell which message
//! a packet holds without parsing it.

use super::event::NodeEvent;
use crate::program::attacks::forgeries::SignatureDefect;
use crate::program::attacks::respelling::Spelling;
use crate::units::{FrameNumber, Life, MessageId, NodeId, SimTime};
use crate::world::network::REPLAYED;
use bytes::Bytes;
use std::sync::Arc;

/// The next item for a program to handle.
#[derive(Debug)]
pub enum Work {
    /// The workload asks the node to send this message.
    Send(Message),
    /// This packet has arrived.
    Packet(Packet),
}

/// A control message from [`Peer::send_control_message`](super::Peer::send_control_message). The network may
/// duplicate it.
#[derive(Debug)]
pub struct ControlMessage {
    /// The peer that sent it.
    pub from: NodeId,
    /// The bytes that were sent.
    pub bytes: Bytes,
}

/// A message that the workload asks a node to send.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// Identifies the message within the run.
    pub id: MessageId,
    /// The copy number, starting at 0. A program that retransmits the message increments it.
    pub copy: u32,
    /// When the workload requested it.
    pub(super) intended: SimTime,
    /// The value of `copy` when the program received this message. A packet with another copy number is a
    /// retransmission or a replay.
    pub(super) first_copy: u32,
    /// See [`challenge`](Self::challenge).
    pub(super) token: Option<u64>,
    /// See [`skip_to`](Self::skip_to).
    pub(super) skip_to: Option<u64>,
    /// Whether the application sends it again after an acceptance or, in a Rust program, after a refusal. The
    /// receiver may refuse such a retry.
    #[doc(hidden)]
    pub is_repeat: bool,
    /// The receiver.
    pub to: NodeId,
    /// The payload size that the scenario requests.
    pub bytes: u32,
}

impl Message {
    /// The token to echo, if this is a retry after [`Peer::challenge`](super::Peer::challenge).
    pub const fn challenge(&self) -> Option<u64> {
        self.token
    }

    /// The number to give this packet, unless the sender's counter is already higher. Only a program that
    /// declares [`number_bits`](super::Abilities::number_bits) is asked to skip numbers.
    pub const fn skip_to(&self) -> Option<u64> {
        self.skip_to
    }

    /// This message as it is sent by a program that has ignored [`skip_to`](Self::skip_to).
    #[doc(hidden)]
    pub const fn without_skip(self) -> Self {
        Self { skip_to: None, ..self }
    }
}

/// A received packet, which the program must act on, refuse or challenge.
///
/// Decide from `bytes` and the connection. `copy` and [`id`](Self::id) are the simulator's knowledge, which a
/// real node lacks.
#[derive(Debug)]
pub struct Packet {
    /// The network frame that carried it.
    pub(super) frame: FrameNumber,
    /// Whether it is an extra copy of that frame.
    pub(super) duplicate: bool,
    /// The [`Message::copy`] that was sent, or [`REPLAYED`] if an attacker sent the packet.
    pub copy: u32,
    pub(super) sent: Arc<Sent>,
    /// Whether it is the original or a retry that is no repeat, and no later packet from its sender arrived
    /// before it.
    pub(super) in_order: bool,
    /// The node at the other end of the connection. For a replay, this need not be the original sender.
    pub from: NodeId,
    /// The number of the connection with that node, which increases with each reconnect.
    pub connection: u32,
    /// The boot number of that node.
    pub from_life: Life,
    /// The bytes that were sent.
    pub bytes: Bytes,
}

impl Packet {
    /// The id of the message in this packet. A replay has the same id as its original.
    pub fn id(&self) -> MessageId {
        self.sent.message.id
    }

    pub(super) fn acted_by(&self, node: NodeId, life: Life) -> NodeEvent {
        let Sent { message, at, .. } = *self.sent;
        let intended_ns = message.intended.0;
        NodeEvent::Acted { message: message.id, node, life, copy: self.copy, intended_ns, sent_ns: at.0 }
    }

    #[doc(hidden)]
    pub fn is_authentic(&self) -> bool {
        !self.sent.is_forged()
    }

    /// A copy that an attacker hands to a node directly. It has no frame, so a crash loses nothing with it.
    #[doc(hidden)]
    pub fn extra_copy(&self) -> Self {
        Self {
            frame: FrameNumber(u64::MAX),
            duplicate: true,
            copy: REPLAYED,
            sent: Arc::clone(&self.sent),
            in_order: false,
            bytes: self.bytes.clone(),
            ..*self
        }
    }

    /// How a plan names this packet in a replay.
    #[doc(hidden)]
    pub fn as_recorded(&self) -> super::RecordedPacket {
        let Sent { sender, message, number, .. } = *self.sent;
        super::RecordedPacket { from: sender, to: message.to, number, manner: super::ReplayMode::Plain }
    }

    pub(super) fn capture(&self) -> CapturedPacket {
        CapturedPacket { sent: Arc::clone(&self.sent), bytes: self.bytes.clone() }
    }

    /// The message that is lost if this packet is lost; `None` for a replay.
    pub(super) fn message_at_stake(&self) -> Option<MessageId> {
        (self.copy != REPLAYED).then_some(self.sent.message.id)
    }
}

/// A packet that an attacker has recorded and can replay.
#[derive(Clone)]
pub(super) struct CapturedPacket {
    pub sent: Arc<Sent>,
    pub bytes: Bytes,
}

/// What an attacker has done to the bytes of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tampering {
    /// Changed the unsigned parts of a genuine packet.
    Altered,
    /// Built a packet whose authentication is invalid.
    Forged(SignatureDefect),
    /// Spelled the valid signature of an HTTP request in another way.
    Respelled(Spelling),
}

/// The simulator's record of a sent packet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sent {
    pub message: Message,
    pub sender: NodeId,
    /// Its index among the packets from this sender to this receiver.
    pub number: u64,
    pub at: SimTime,
    pub tampering: Option<Tampering>,
}

impl Sent {
    pub fn is_forged(&self) -> bool {
        matches!(self.tampering, Some(Tampering::Forged(_)))
    }
}
