//! Delegation references: a delegation is sent in full (*inline*) over a link once, and afterwards as its
//! digest.
//!
//! A frame carries two delegations: one for its transaction's signature, and one for the signature of the hop
//! that sends it.
//!
//! The *delivery bound* is the longest time that the transport takes to deliver a frame. A reference
//! *resolves* if the receiver still has its delegation, and *misses* otherwise.
//!
//! An honest sender's reference always resolves if its frame is in flight for less than two delivery bounds,
//! however frames and answers are reordered or lost. If a reference misses, its frame is dropped and never
//! delivered late, so a lane's frames reach admission in arrival order.
//!
//! An inline delegation carries a *stamp* from the sender's clock. The receiver stores the delegation and
//! echoes the stamp. That grants a *lease*: for a fixed time after the stamp, the sender may send the digest
//! instead. The receiver keeps a delegation for one lease plus two delivery bounds after its last use. This
//! lease is unrelated to a sender's lease of sequences.
//!
//! This is long enough. The receiver stored the delegation no earlier than the stamp. A reference is sent at
//! most one lease after the stamp, and arrives within two delivery bounds after that.
//!
//! If the receiver's table is full and no entry may be evicted yet, the receiver *disclaims* the new
//! delegation, and the sender keeps sending it inline.
//!
//! A table belongs to one direction of one connection, and ends with it. Resolve frames on
//! arrival, before they are queued in their lane, so that queueing time cannot make a reference miss.
//!
//! Without a link, both delegations are always inline, as in
//! [`Payload::encoded`](super::payload::Payload::encoded). This applies to out-of-band handshakes, chunked
//! payloads, mail in a relay inbox, and frames from a peer other than the authenticated one.

mod frame;
mod received;
mod resolver;
mod sent;
#[cfg(test)]
mod tests;

pub use frame::FrameError;
pub use received::{Miss, ReceivedReferences, ReceiverCounters};
pub use resolver::{Resolution, Resolver};
pub use sent::{SenderCounters, SentReferences};

use super::transaction::{DELEGATION_MAX_BYTES, put_delegation};
use crate::identity::delegation::Delegation;
use crate::identity::signing::sha256;
use crate::units::MonotonicNs;
use std::fmt;

/// The capacity of a sender's table, per link and direction.
pub const SENT_MAX: usize = 64;

/// The capacity of a receiver's table, per link and direction.
pub const RECEIVED_MAX: usize = 128;

/// The maximum time that the transport takes to deliver a frame, in milliseconds.
pub const DELIVERY_BOUND_MS: u64 = 25_000;

/// How long after its stamp a delegation may be referred to, in nanoseconds of the sender's clock.
pub const LEASE_NS: u64 = DELIVERY_BOUND_MS * 1_000_000;

/// The minimum time that a delegation is kept after its last use, in nanoseconds of the receiver's clock: the
/// lease that this use may have granted, plus two delivery bounds.
pub const RETENTION_NS: u64 = LEASE_NS + 2 * DELIVERY_BOUND_MS * 1_000_000;

/// The last 20 bytes of the SHA-256 of an encoded delegation. The receiver computes it from the delegation
/// that it received, so a reference resolves to exactly that delegation or misses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DelegationDigest(pub [u8; 20]);

impl DelegationDigest {
    /// The digest of a delegation.
    pub fn of(delegation: &Delegation) -> Self {
        let mut encoded = Vec::with_capacity(DELEGATION_MAX_BYTES);
        put_delegation(&mut encoded, delegation);
        let hash = sha256(&[&encoded]);
        Self(*hash.last_chunk().expect("a hash has 32 bytes"))
    }
}

impl fmt::Display for DelegationDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// A frame's field for one delegation. It is unrelated to connection slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slot {
    /// The delegation itself. `stamp` is the send time by the sender's clock, which the receiver only echoes.
    Inline {
        /// The whole delegation.
        delegation: Delegation,
        /// The time of the send on the sender's clock.
        stamp: MonotonicNs,
    },
    /// The digest of a delegation in the receiver's table.
    Reference(DelegationDigest),
}

/// A receiver's reply to an inline delegation, sent over the same connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
pub enum Answer {
    /// The delegation is stored. `stamp` is the one that came with it.
    Known { digest: DelegationDigest, stamp: MonotonicNs },
    /// The delegation is not stored, because the table is full.
    Disclaimed { digest: DelegationDigest },
}
