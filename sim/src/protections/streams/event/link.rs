//! Observed events of link-local namespaces, delegation references, chunks and the mailbox.

use crate::units::{FrameNumber, MessageId, NodeId};
use groundhog_engine::host::observe::Encode;
use std::fmt;

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    /// The namespace acted on a payload, or did not, for a reason in kebab case. `payload` names it by its origin and its
    /// content, whatever envelope it came in.
    Acted {
        /// The message whose envelope it was; `None` for an adversary's.
        message: Option<MessageId>,
        /// SHA-256 of origin and data.
        payload: [u8; 32],
        /// Why it did not act.
        refused: Option<&'static str>,
    },
    /// A frame left with this many delegations by reference, two at most.
    Referenced {
        /// The frame's message.
        message: Option<MessageId>,
        /// Who receives it.
        to: NodeId,
        /// Delegations by reference.
        references: u8,
    },
    /// A frame arrived with this many delegations by reference, all of which were kept.
    Resolved {
        /// Which.
        frame: FrameNumber,
        /// Delegations by reference.
        references: u8,
    },
    /// A receiver told a sender whether it keeps a delegation that came inline.
    Told {
        /// The sender.
        peer: NodeId,
        /// Whether it does.
        known: bool,
    },
    /// A piece of a message was taken, or not; `outcome` in kebab case.
    Chunk {
        /// The message; `None` for an adversary's.
        message: Option<MessageId>,
        /// What came of it.
        outcome: &'static str,
        /// What everything that waits costs from then on, in bytes.
        cost_bytes: u64,
        /// Messages that wait from then on.
        pending: u32,
        /// Partial messages that expired meanwhile, and tombstones dropped before their time, since the last one.
        expired: u32,
        /// See `expired`.
        overflowed: u32,
    },
    /// A transaction was admitted and not dispatched: the application's mailbox was full.
    Dropped {
        /// The message; `None` for an adversary's.
        message: Option<MessageId>,
    },
}

impl LinkEvent {
    /// The message that it is about.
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

/// The fields as numbers, a text and a digest, in an order that reads back one way only.
impl Encode for LinkEvent {
    fn encode(&self, out: &mut Vec<u8>) {
        let (tag, numbers, text): (u8, [u64; 5], &str) = match self {
            Self::Acted { refused, .. } => (0, [refused.is_some().into(), 0, 0, 0, 0], refused.unwrap_or("")),
            Self::Referenced { to, references, .. } => (1, [to.0.into(), (*references).into(), 0, 0, 0], ""),
            Self::Resolved { frame, references } => (2, [frame.0, (*references).into(), 0, 0, 0], ""),
            Self::Told { peer, known } => (3, [peer.0.into(), (*known).into(), 0, 0, 0], ""),
            Self::Chunk { outcome, cost_bytes, pending, expired, overflowed, .. } => {
                (4, [*cost_bytes, (*pending).into(), (*expired).into(), (*overflowed).into(), 0], outcome)
            }
            Self::Dropped { .. } => (5, [0; 5], ""),
        };
        (tag, self.message()).encode(out);
        numbers.iter().for_each(|number| number.encode(out));
        text.encode(out);
        if let Self::Acted { payload, .. } = self {
            payload.encode(out);
        }
    }
}

/// In words, as a timeline's line goes on.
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
