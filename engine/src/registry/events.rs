//! What a registry reports.
//!
//! Promise: each is reported in the order in which it happened; what changes the registry is reported under its lock.

use super::MessageId;
use crate::host::observe::{Encode, Reported, Whose};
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
        /// Its caller went away first: what it did is not known.
        Abandoned = "abandoned",
    }
}

crate::events! {
    /// One thing that a registry reports.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    RegistryEvent,
    /// The kinds of [`RegistryEvent`]s.
    RegistryKind;

    /// An id is reserved, and its handler is about to run. Its message is valid up to the second `expires_at_s` since the Unix
    /// epoch; `held` ids count against the limit now.
    Reserved = 40 "reserve" { id: MessageId, expires_at_s: u32, held: u64, };
    /// A submission is refused, and its handler does not run. `reason` is the typed error's name.
    Refused = 41 "refuse" { id: MessageId, reason: &'static str, };
    /// The handler of an id ended. `is_freed` where the id is free again, before its message expires.
    Handled = 42 "handled" { id: MessageId, ending: Ending, is_freed: bool, };
    /// An id is forgotten: its message has expired.
    Forgotten = 43 "forget" { id: MessageId, };
}

impl Reported for RegistryEvent {
    fn say(&self, out: &mut dyn fmt::Write, _: Whose<'_>) -> fmt::Result {
        match *self {
            Self::Reserved { id, expires_at_s, held } => {
                write!(out, "{id} until second {expires_at_s}; ids held: {held}")
            }
            Self::Refused { id, reason } => write!(out, "{id}: {reason}"),
            Self::Handled { id, ending, is_freed } => {
                write!(
                    out,
                    "{id}: {}{}",
                    ending.id(),
                    if is_freed { ", and its id is free again" } else { "" }
                )
            }
            Self::Forgotten { id } => write!(out, "{id} as expired"),
        }
    }
}

impl Encode for MessageId {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

crate::encoded! {
    byte Ending: |ending| *ending as u8;
}
