//! Event fields that describe a transaction, its route and the result of its admission.

use crate::ledger::event::Copy as OfCopy;
use crate::units::NodeId;
use crate::world::network::REPLAYED;
use groundhog_engine::host::observe::{Encode, Whose, number};
use groundhog_engine::streams::key::StreamKey;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{Sequence, WallMs};
use std::fmt;

/// What travels: a signed transaction, named by what its signature binds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The true stream, keyed by delegator, regardless of the key that the engine uses.
    pub stream: StreamKey,
    /// Its sequence.
    pub sequence: Sequence,
    /// Its digest.
    pub digest: [u8; 32],
    /// The last instant of its lifetime. It is signed, and so the digest stands for it.
    pub expires: WallMs,
}

impl Transaction {
    /// By its stream and its sequence: `n1->n3/control#41`.
    pub fn named(&self, whose: Whose<'_>) -> String {
        format!("{}#{}", self.stream.named(whose), self.sequence)
    }
}

/// How a frame came to its admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passage {
    /// Whether it came straight from its origin, over one link generation and one channel, pushed in signing order, as
    /// the original copy (no retransmission, no transport duplicate, no adversary, no relay): the premise of
    /// `streams/honest`.
    pub honest: bool,
    /// The copy of the workload, from 0; [`REPLAYED`] for an adversary's, and one less for what came out of the relay inbox.
    pub copy: u32,
    /// Which connection of its origin with this node it came by, where that connection's volatile window is to judge it: the
    /// plan declares its namespace, and the connection stands.
    pub link: Option<u32>,
}

impl Passage {
    /// Out of the destination's own relay inbox.
    pub const FROM_INBOX: Self = Self { honest: false, copy: REPLAYED - 1, link: None };

    /// Whether it came out of the destination's own relay inbox.
    pub const fn is_from_inbox(self) -> bool {
        self.copy == Self::FROM_INBOX.copy
    }

    /// Which copy it is, as a line goes on.
    pub fn copied(&self) -> String {
        if self.is_from_inbox() { " from the relay inbox".to_owned() } else { OfCopy(self.copy).to_string() }
    }
}

/// What happens to mail that is held for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailStep {
    /// Carriers took it.
    Held {
        /// Who signed that it is held.
        owner: NodeId,
        /// How many carriers took it.
        copies: u8,
        /// How many were asked.
        asked: u8,
    },
    /// No carrier took it; `reason` in kebab case.
    HoldRefused {
        /// Why.
        reason: &'static str,
    },
    /// No carrier keeps it any more.
    Gone {
        /// Why.
        why: MailGone,
    },
    /// The application begins to take it.
    Taking,
    /// It is the application's.
    Taken,
    /// The application does not get it; `reason` in kebab case.
    NotTaken {
        /// Why.
        reason: &'static str,
    },
    /// The run is over, and a carrier keeps it.
    Stored,
}

/// Why no carrier keeps mail any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailGone {
    /// Its destination has done with it.
    Fetched,
    /// Newer mail of the same inbox pushed it out.
    PushedOut,
    /// Its time was over.
    Expired,
    /// An act of the plan took it at every carrier.
    LostEverywhere,
    /// An act of the plan took it at one carrier, and no other had it.
    CarrierLost,
}

impl MailGone {
    /// The name in reports.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Fetched => "fetched",
            Self::PushedOut => "pushed-out",
            Self::Expired => "expired",
            Self::LostEverywhere => "lost-at-every-carrier",
            Self::CarrierLost => "carrier-lost",
        }
    }
}

/// How an admission or a reservation ended, as its caller saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Classified; dispatched iff the verdict says so.
    Verdict(VerdictKind),
    /// Refused; the typed error's name in kebab case.
    Refused(&'static str),
    /// Its batch failed.
    FailedBatch,
    /// The engine was going down.
    Unscheduled,
}

impl Answer {
    /// Whether the transaction may be dispatched.
    pub const fn dispatches(self) -> bool {
        matches!(self, Self::Verdict(verdict) if verdict.dispatches())
    }

    /// Whether the stream's window took it in.
    pub const fn admits(self) -> bool {
        matches!(self, Self::Verdict(verdict) if verdict.admits())
    }
}

impl Encode for Transaction {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        (self.stream, (self.sequence, self.digest)).encode(out);
    }
}

impl Encode for Passage {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(self.honest) | u8::from(self.link.is_some()) << 1);
        number(u64::from(self.copy), out);
        self.link.into_iter().for_each(|link| link.encode(out));
    }
}

/// As a line goes on behind the transaction.
impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Verdict(verdict) => write!(f, " {}", verdict.id()),
            Self::Refused(reason) => write!(f, " refused: {reason}"),
            Self::FailedBatch => f.write_str(" failed with its batch"),
            Self::Unscheduled => f.write_str(" not started: the node is going down"),
        }
    }
}

impl Encode for Answer {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Verdict(verdict) => out.push(4 + *verdict as u8),
            Self::Refused(reason) => (0_u8, *reason).encode(out),
            Self::FailedBatch => out.push(1),
            Self::Unscheduled => out.push(2),
        }
    }
}

/// What happens to mail, in words.
impl fmt::Display for MailStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Held { owner, copies, asked } => {
                write!(f, "held by n{}, at {copies} of {asked} carriers", owner.0)
            }
            Self::HoldRefused { reason } => write!(f, "not held: {reason}"),
            Self::Gone { why } => write!(f, "no longer held by any carrier: {}", why.id()),
            Self::Taking => f.write_str("is being taken"),
            Self::Taken => f.write_str("taken"),
            Self::NotTaken { reason } => write!(f, "not taken: {reason}"),
            Self::Stored => f.write_str("still held at the end"),
        }
    }
}

impl Encode for MailStep {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Held { owner, copies, asked } => ((0_u8, owner), (copies, asked)).encode(out),
            Self::HoldRefused { reason } => (1_u8, *reason).encode(out),
            Self::Gone { why } => (2_u8, *why as u8).encode(out),
            Self::Taking => out.push(3),
            Self::Taken => out.push(4),
            Self::NotTaken { reason } => (5_u8, *reason).encode(out),
            Self::Stored => out.push(6),
        }
    }
}
