//! The events that a registry reports. They feed timelines, invariants and alerts for operators.
//!
//! Events appear in the order in which they happened. Changes to the registry are reported under its lock.

use super::MessageId;
use crate::host::observe::{Alert, Encode, NodeLookup, Reported};
use std::fmt;

crate::named! {
    /// How the handler of a message ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    #[repr(u8)]
    pub enum Ending {
        /// It accepted the message.
        Accepted = "accepted",
        /// It rejected the message.
        Rejected = "rejected",
        /// It panicked, which counts as a rejection.
        Panicked = "panicked",
        /// The caller cancelled it, so its effect is unknown.
        Abandoned = "abandoned",
    }
}

crate::events! {
    /// An event reported by a registry.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    RegistryEvent,
    /// The kinds of [`RegistryEvent`]s.
    RegistryKind;

    /// An id was reserved, and its handler is about to run. The message is valid through the Unix second
    /// `expires_at_s`. `held` ids now count against the limit.
    Reserved = 40 "reserve" { id: MessageId, expires_at_s: u32, held: u64, };
    /// A submission was refused without running its handler. `reason` is the error's id.
    Refused = 41 "refuse" { id: MessageId, reason: &'static str, };
    /// A handler ended. `is_freed` is whether its id was released before its expiry.
    Handled = 42 "handled" { id: MessageId, ending: Ending, is_freed: bool, };
    /// A message has expired, so its id no longer counts against the limit.
    Expired = 43 "expire" { id: MessageId, };
}

impl Reported for RegistryEvent {
    /// The topic and subject of the alert for operators, if this event deserves one.
    fn alert(&self) -> Option<Alert> {
        match self {
            Self::Refused { reason: "full", .. } => Some(Alert::new("table-full")),
            Self::Refused { reason: "forgotten", .. } => Some(Alert::new("forgotten")),
            Self::Handled { ending: Ending::Panicked, .. } => Some(Alert::new("handler-failed")),
            _ => None,
        }
    }

    fn describe_alert(&self, out: &mut dyn fmt::Write) -> fmt::Result {
        match self {
            Self::Refused { id, reason: "full" } => {
                write!(out, "refused message {id} because the registry is full")
            }
            Self::Refused { id, reason: "forgotten" } => {
                write!(out, "refused message {id} because it may be forgotten: a clock is or was wrong")
            }
            Self::Handled { id, ending: Ending::Panicked, .. } => {
                write!(out, "the handler of message {id} panicked")
            }
            _ => Ok(()),
        }
    }

    /// Writes the event's line in a timeline. It names no peer, so the lookup of node names is unused.
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        match *self {
            Self::Reserved { id, expires_at_s, held } => {
                write!(out, "{id} until second {expires_at_s}; ids held: {held}")
            }
            Self::Refused { id, reason } => write!(out, "{id}: {reason}"),
            Self::Handled { id, ending, is_freed } => {
                let suffix = if is_freed { ", and its id is free again" } else { "" };
                write!(out, "{id}: {}{suffix}", ending.id())
            }
            Self::Expired { id } => write!(out, "{id}"),
        }
    }
}

impl Encode for MessageId {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

// Implements `Encode` for `Ending` as one byte, its discriminant.
crate::encoded! {
    byte Ending: |ending| *ending as u8;
}
