//! Event fields that describe a transaction, its route, the result of its admission and its handling as mail.
//!
//! `Display` gives their text in a timeline. [`Encode`] gives the bytes that are hashed into the run's
//! fingerprint; for an enum, the first byte is an arbitrary tag that distinguishes the variants.

use groundhog_core::ledger::event::Copy as CopySuffix;
use groundhog_core::units::{FETCHED, NodeId};
use groundhog_engine::host::observe::encode::{Encode, number};
use groundhog_engine::identity::NodeLookup;
use groundhog_engine::streams::key::StreamKey;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{Sequence, WallMs};
use std::fmt;

/// A signed transaction, identified by the fields that its signature covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The stream. Its origin is always the account, and never the delegated key that signs for it, even if
    /// a buggy engine identifies the stream differently.
    pub stream: StreamKey,
    /// Its sequence.
    pub sequence: Sequence,
    /// Its digest.
    pub digest: [u8; 32],
    /// When it expires. The digest covers this signed field, so the event encoding omits it.
    pub expires: WallMs,
    /// When it was signed. The event encoding omits this too.
    pub issued: WallMs,
}

impl Transaction {
    /// Formats its stream and sequence, such as `n1->n3/control#41`. `node_of` maps an account to its
    /// node's number.
    pub fn named(&self, node_of: NodeLookup<'_>) -> String {
        format!("{}#{}", self.stream.named(node_of), self.sequence)
    }
}

/// How a frame reached admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passage {
    /// Whether it is the original copy, sent in signing order directly from its origin over one connection
    /// and channel. That excludes retransmissions, transport duplicates, replays and relayed frames.
    /// `streams/honest` applies only to such frames.
    pub honest: bool,
    /// The workload's copy number, from 0. It is [`REPLAYED`](groundhog_core::units::REPLAYED) for an adversary's frame, and `REPLAYED - 1`
    /// for mail from the relay inbox.
    pub copy: u32,
    /// The number of its connection among those from the origin's account if it is link-local, and otherwise `None`.
    ///
    /// Link-local traffic is checked only by that connection's in-memory window. Traffic is link-local if its
    /// namespace has its own replay protection, and the connection from its origin is still open.
    pub link: Option<u32>,
}

impl Passage {
    /// The passage of mail from the destination's own relay inbox.
    pub(crate) const FROM_INBOX: Self = Self { honest: false, copy: FETCHED, link: None };

    /// Whether it came out of the destination's own relay inbox.
    pub(crate) const fn is_from_inbox(self) -> bool {
        self.copy == Self::FROM_INBOX.copy
    }

    /// Describes the copy, as a suffix for a timeline line.
    pub fn copied(&self) -> String {
        if self.is_from_inbox() {
            " from the relay inbox".to_owned()
        } else if self.copy == groundhog_core::units::REPLAYED {
            " from an attacker".to_owned()
        } else {
            CopySuffix(self.copy).to_string()
        }
    }
}

/// A step in the handling of mail: a message for an offline node, which a holder stores on carrier nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailStep {
    /// Carriers stored it.
    Held {
        /// The holder, which signed the proof of holding.
        owner: NodeId,
        /// The number of carriers that stored it.
        copies: u8,
        /// The number of carriers that were asked to store it.
        asked: u8,
    },
    /// No carrier stored it.
    HoldRefused {
        /// The reason, in kebab case.
        reason: &'static str,
    },
    /// No carrier keeps it any more.
    Gone {
        /// The reason.
        why: MailGone,
    },
    /// The application begins to take it.
    Taking,
    /// The application has taken it.
    Taken,
    /// The application did not receive it.
    NotTaken {
        /// The reason, in kebab case.
        reason: &'static str,
    },
    /// A carrier still holds it at the end of the run.
    Stored,
}

/// Why no carrier keeps mail any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailGone {
    /// Its destination has finished with it and deleted it.
    Fetched,
    /// Newer mail for the same inbox evicted it.
    PushedOut,
    /// It expired.
    Expired,
    /// An action of the plan removed it from every carrier.
    LostEverywhere,
    /// An action of the plan removed it from the only carrier that had it.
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

/// How an admission ended, as its caller saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The window returned a verdict, which determines whether it is dispatched.
    Verdict(VerdictKind),
    /// It was refused. Holds the error's id, in kebab case.
    Refused(&'static str),
    /// Its batch failed.
    FailedBatch,
    /// The engine was shutting down.
    Unscheduled,
}

impl Answer {
    pub(super) const fn refusal(self) -> Option<&'static str> {
        match self {
            Self::Verdict(verdict) if verdict.dispatches() => None,
            Self::Verdict(verdict) => Some(verdict.id()),
            Self::Refused(reason) => Some(reason),
            Self::FailedBatch => Some("persistence"),
            Self::Unscheduled => Some("unscheduled"),
        }
    }

    /// Whether the transaction may be dispatched: the window admitted it, or it is redelivered mail in
    /// custody.
    pub const fn dispatches(self) -> bool {
        matches!(self, Self::Verdict(verdict) if verdict.dispatches())
    }

    /// Whether the stream's window admitted it.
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
        let honest_flag = u8::from(self.honest);
        let link_flag = u8::from(self.link.is_some()) << 1;
        out.push(honest_flag | link_flag);
        number(u64::from(self.copy), out);
        if let Some(generation) = self.link {
            generation.encode(out);
        }
    }
}

/// Formats the answer as the suffix that follows the transaction in a timeline line.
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
        // The tags of the verdicts start above those of the other variants.
        const FIRST_VERDICT_TAG: u8 = 4;
        match self {
            Self::Verdict(verdict) => out.push(FIRST_VERDICT_TAG + *verdict as u8),
            Self::Refused(reason) => (0_u8, *reason).encode(out),
            Self::FailedBatch => out.push(1),
            Self::Unscheduled => out.push(2),
        }
    }
}

impl MailStep {
    /// The application has stopped waiting for a take, which may still succeed.
    pub(crate) const TAKE_CANCELLED: Self = Self::NotTaken { reason: "cancelled" };
}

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
