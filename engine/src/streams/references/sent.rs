//! The sender's table of delegations that it may send by reference, as a digest.
//!
//! The sender may use a reference only while it is sure that the receiver still has the delegation: until
//! [`LEASE_NS`] after a stamp that the receiver has echoed. If the receiver disclaims the delegation, that
//! ends any lease.

use super::{Answer, DelegationDigest, LEASE_NS, Slot};
use crate::identity::delegation::Delegation;
use crate::units::MonotonicNs;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

#[derive(Clone, Copy, Debug)]
struct SentEntry {
    digest: DelegationDigest,
    last_sent: MonotonicNs,
    /// The latest stamp that the receiver echoed; `None` if there is no lease.
    lease_start: Option<MonotonicNs>,
}

/// Counters of a sender's table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SenderCounters {
    /// Delegations sent as references.
    pub referenced: u64,
    /// Delegations sent inline.
    pub inlined: u64,
    /// [`Answer::Disclaimed`] answers received.
    pub disclaimed: u64,
}

/// The sender's side of one direction of one connection. If the table is full, the least recently sent
/// delegation is evicted, and is sent inline the next time.
#[derive(Debug)]
pub struct SentReferences {
    table: IndexMap<Delegation, SentEntry, FxBuildHasher>,
    capacity: usize,
    counters: SenderCounters,
}

#[cfg(test)]
impl Default for SentReferences {
    fn default() -> Self {
        Self::new(super::SENT_MAX)
    }
}

impl SentReferences {
    /// Creates a table for up to `capacity` delegations.
    pub fn new(capacity: usize) -> Self {
        Self { table: IndexMap::default(), capacity, counters: SenderCounters::default() }
    }

    /// Returns the field that carries `delegation` in a frame sent at `now`: a reference if there is a lease,
    /// and otherwise the delegation inline. This [`Slot`] is unrelated to connection slots.
    pub fn slot(&mut self, delegation: &Delegation, now: MonotonicNs) -> Slot {
        if self.capacity == 0 {
            self.counters.inlined += 1;
            return Slot::Inline { delegation: *delegation, stamp: now };
        }
        let sent = match self.table.get_mut(delegation) {
            Some(sent) => sent,
            None => self.insert_without_lease(delegation, now),
        };
        sent.last_sent = now;
        let has_lease = sent.lease_start.is_some_and(|stamp| now.0.saturating_sub(stamp.0) <= LEASE_NS);
        if has_lease {
            let digest = sent.digest;
            self.counters.referenced += 1;
            return Slot::Reference(digest);
        }
        self.counters.inlined += 1;
        Slot::Inline { delegation: *delegation, stamp: now }
    }

    /// Adds an entry without a lease, evicting the least recently sent one if the table is full.
    fn insert_without_lease(&mut self, delegation: &Delegation, now: MonotonicNs) -> &mut SentEntry {
        if self.table.len() == self.capacity {
            // The digest breaks ties, so that the choice does not depend on the order of the table.
            let oldest =
                self.table.values().enumerate().min_by_key(|(_, sent)| (sent.last_sent, sent.digest));
            let (oldest_index, _) = oldest.expect("a full table is not empty");
            self.table.swap_remove_index(oldest_index);
        }
        let digest = DelegationDigest::of(delegation);
        self.table.entry(*delegation).or_insert(SentEntry { digest, last_sent: now, lease_start: None })
    }

    /// Applies an answer from the receiver. A stamp later than `now` cannot be from this sender, and is
    /// ignored.
    pub fn answered(&mut self, answer: &Answer, now: MonotonicNs) {
        let (Answer::Known { digest, .. } | Answer::Disclaimed { digest }) = answer;
        let Some(sent) = self.table.values_mut().find(|sent| sent.digest == *digest) else { return };
        match answer {
            Answer::Known { stamp, .. } if *stamp <= now => {
                // Answers can be reordered, and an older one must not shorten the lease.
                sent.lease_start = sent.lease_start.max(Some(*stamp))
            }
            Answer::Known { .. } => {}
            Answer::Disclaimed { .. } => {
                self.counters.disclaimed += 1;
                sent.lease_start = None;
            }
        }
    }

    /// The counters since the connection opened.
    pub const fn counters(&self) -> &SenderCounters {
        &self.counters
    }

    /// The number of delegations in the table.
    pub fn entries(&self) -> usize {
        self.table.len()
    }
}
