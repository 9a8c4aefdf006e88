//! Why the guard refuses.
//!
//! Promise: every refusal names its sender, its sequence and the limit or finding behind it, and has one name in kebab case.

use super::conduct::Violation;
use super::envelope::InvalidSignature;
use super::limits::{NotFresh, PeerAgeTooShort};
use super::window::Seen;
use crate::bugs::{Bug, Bugs};
use crate::commit::CommitError;
use crate::host::Unscheduled;
use crate::identity::Did;
use crate::store;
use crate::units::Sequence;

/// A message that is not acted on.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("message {sequence} of {peer} is refused: {reason}")]
pub struct Refused {
    /// Its sender; the neighbour that handed it over, where it shows no sender.
    pub peer: Did,
    /// Its sequence.
    pub sequence: Sequence,
    /// Why.
    pub reason: Refusal,
    /// What this says of that peer; `None` where it says nothing.
    pub violation: Option<Violation>,
}

crate::named! {
    /// Why a message is not acted on.
    #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum Refusal {
        /// It is this node's own, or came from it: an echo says nothing of anybody.
        #[error("the message was sent by this node")]
        Own = "own",
        /// See [`InvalidSignature`].
        #[error(transparent)]
        InvalidSignature(#[from] InvalidSignature) = "invalid-signature",
        /// See [`NotFresh`].
        #[error(transparent)]
        NotFresh(#[from] NotFresh) => NotFresh::id,
        /// See [`Seen`].
        #[error(transparent)]
        Seen(#[from] Seen) => Seen::id,
        /// What was accepted from the sender is not known any more: it waits until nothing of that can be fresh.
        #[error("the sender is quarantined for another {left_ms} ms, until its earlier messages are stale")]
        Quarantined { left_ms: u64 } = "quarantined",
        /// The sender's record was written by a later release, or by nobody that this one knows. It is left as it is.
        #[error("the sender's record was written by another release: run that release, or clear the record")]
        Unsupported = "unsupported",
        /// The sender's sequences are out of a durable counter, and its connection does not show one.
        #[error("the sender is known to have a durable counter, but its connection does not advertise one")]
        Unproven = "unproven",
        /// The sender is new, and no more are remembered.
        #[error("the sender is new, and the limit of {peers} peers is reached")]
        Full { peers: usize } = "full",
        /// That it was accepted cannot be made durable: this node's own fault.
        #[error("the acceptance could not be made durable: {0}")]
        NotDurable(#[from] CommitError) = "not-durable",
    }
}

impl Refusal {
    /// What it says of the peer. Only a signature speaks against anybody: a clock, a disk and a
    /// record are this node's own, and neither filter nor floor can tell a copy from a first arrival.
    pub const fn violation(&self, bugs: Bugs) -> Option<Violation> {
        match self {
            Refusal::InvalidSignature(_) => Some(Violation::InvalidSignature),
            Refusal::NotFresh(_) if bugs.has(Bug::StaleScored) => Some(Violation::InvalidSignature),
            Refusal::Seen(_) if bugs.has(Bug::UncertainReplayScored) => Some(Violation::Replay),
            Refusal::NotDurable(_) | Refusal::Quarantined { .. } if bugs.has(Bug::LocalFaultScored) => {
                Some(Violation::Replay)
            }
            _ => None,
        }
    }
}

crate::named! {
    /// Why no sequence is issued.
    #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum IssueError {
        /// The record of this node's own sequences is damaged, missing, or another release's: any of them may have been used.
        #[error(
            "this node's sequence record is unreadable, so any sequence may have been used: restore the \
             record, or give the node a new key"
        )]
        Unreadable = "unreadable",
        /// The sequences would wrap. Nothing was written.
        #[error("fewer than {count} sequences are left")]
        Exhausted { count: u64 } = "exhausted",
        /// The reservation cannot be made durable: nothing is issued.
        #[error(transparent)]
        NotDurable(#[from] CommitError) = "not-durable",
    }
}

/// Why a guard does not open. Nothing is accepted until an open succeeds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// See [`PeerAgeTooShort`].
    #[error(transparent)]
    Limits(#[from] PeerAgeTooShort),
    /// The store does not open.
    #[error(transparent)]
    Store(#[from] store::OpenError),
    /// The machine is going down.
    #[error(transparent)]
    Unscheduled(#[from] Unscheduled),
}
