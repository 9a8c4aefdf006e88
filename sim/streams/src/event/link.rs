//! Events that the simulator observes in a streams node's transport and application: link-local namespaces,
//! delegation references, chunks and the mailbox.

use groundhog_core::units::{FrameNumber, MessageId, NodeId};
use groundhog_engine::host::observe::encode::Encode;
use std::fmt;

/// The `outcome` of a chunk that completes its message.
pub(crate) const CHUNK_COMPLETES: &str = "complete";
/// The `outcome` of a chunk whose message was already complete.
pub(crate) const CHUNK_AFTER_COMPLETION: &str = "already-complete";

/// An event of a node's transport or application, other than an admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkEvent {
    /// The namespace, an application with its own replay protection, acted on a payload or refused it.
    /// `payload` identifies it by origin and content, regardless of the transaction that carried it.
    Acted {
        /// The message that carried it; `None` for an adversary's.
        message: Option<MessageId>,
        /// SHA-256 of origin and data.
        payload: [u8; 32],
        /// The reason for a refusal, in kebab case.
        refused: Option<&'static str>,
    },
    /// A frame was sent with references in place of delegations.
    Referenced {
        /// The frame's message.
        message: Option<MessageId>,
        /// The receiver.
        to: NodeId,
        /// The number of references, at most two.
        references: u8,
    },
    /// A frame arrived with references, and the receiver resolved all of them.
    Resolved {
        /// The frame.
        frame: FrameNumber,
        /// The number of references, at most two.
        references: u8,
    },
    /// A receiver reported to a sender whether it has cached a delegation that arrived in full. If it has,
    /// the sender may use a reference from now on.
    Told {
        /// The sender.
        peer: NodeId,
        /// Whether the delegation is cached.
        known: bool,
    },
    /// A chunk was accepted or rejected.
    Chunk {
        /// The message; `None` for an adversary's.
        message: Option<MessageId>,
        /// The result, in kebab case.
        outcome: &'static str,
        /// The memory cost of all incomplete messages after this chunk, in bytes.
        cost_bytes: u64,
        /// The number of incomplete messages after this chunk.
        pending: u32,
        /// The number of incomplete messages that have expired since the previous chunk.
        expired: u32,
        /// The number of tombstones that were evicted before their expiry, since the previous chunk.
        overflowed: u32,
    },
    /// A transaction was admitted and not dispatched: the application's mailbox was full.
    Dropped {
        /// The message; `None` for an adversary's.
        message: Option<MessageId>,
    },
}

impl LinkEvent {
    /// The workload's message that the event concerns, if any.
    pub const fn message(&self) -> Option<MessageId> {
        match *self {
            Self::Acted { message, .. }
            | Self::Referenced { message, .. }
            | Self::Chunk { message, .. }
            | Self::Dropped { message } => message,
            Self::Resolved { .. } | Self::Told { .. } => None,
        }
    }
}

/// Encodes the event for the run's fingerprint. Every variant has the same layout: its tag, the message, five
/// numbers padded with zeros, and a text. `Acted` appends its digest.
impl Encode for LinkEvent {
    fn encode(&self, out: &mut Vec<u8>) {
        let tag: u8 = match self {
            Self::Acted { .. } => 0,
            Self::Referenced { .. } => 1,
            Self::Resolved { .. } => 2,
            Self::Told { .. } => 3,
            Self::Chunk { .. } => 4,
            Self::Dropped { .. } => 5,
        };
        let numbers: [u64; 5] = match *self {
            Self::Acted { refused, .. } => [refused.is_some().into(), 0, 0, 0, 0],
            Self::Referenced { to, references, .. } => [to.0.into(), references.into(), 0, 0, 0],
            Self::Resolved { frame, references } => [frame.0, references.into(), 0, 0, 0],
            Self::Told { peer, known } => [peer.0.into(), known.into(), 0, 0, 0],
            Self::Chunk { cost_bytes, pending, expired, overflowed, .. } => {
                [cost_bytes, pending.into(), expired.into(), overflowed.into(), 0]
            }
            Self::Dropped { .. } => [0; 5],
        };
        let text: &str = match *self {
            Self::Acted { refused: Some(reason), .. } => reason,
            Self::Chunk { outcome, .. } => outcome,
            _ => "",
        };
        (tag, self.message()).encode(out);
        numbers.iter().for_each(|number| number.encode(out));
        text.encode(out);
        if let Self::Acted { payload, .. } = self {
            payload.encode(out);
        }
    }
}

impl fmt::Display for LinkEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acted { refused: None, .. } => f.write_str("the namespace acts"),
            Self::Acted { refused: Some(reason), .. } => write!(f, "the namespace does not act: {reason}"),
            Self::Referenced { to, references, .. } => {
                write!(f, "delegations sent to n{} by reference: {references}", to.0)
            }
            Self::Resolved { frame, references } => {
                write!(f, "frame {}: {references} references resolved", frame.0)
            }
            Self::Told { peer, known: true } => {
                write!(f, "n{} may refer to a delegation from now on", peer.0)
            }
            Self::Told { peer, known: false } => write!(f, "n{} must send a delegation in full", peer.0),
            Self::Chunk { outcome, cost_bytes, pending, .. } => {
                write!(f, "chunk {outcome}, {pending} incomplete messages hold {cost_bytes} B")
            }
            Self::Dropped { .. } => f.write_str("dropped after admission: the mailbox is full"),
        }
    }
}
