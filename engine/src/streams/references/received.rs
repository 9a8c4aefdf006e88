//! The receiver's table of the delegations that its peer may send by reference, as a digest.
//!
//! The table stores each inline delegation, and answers `Known` with the sender's stamp. An entry can be
//! evicted only after its *retention time* without use, when no reference to it can still be in flight. If
//! there is no room, the table disclaims the new delegation.

use super::{Answer, DelegationDigest, RETENTION_NS, Slot};
use crate::bugs::{Bug, Bugs};
use crate::identity::delegation::Delegation;
use crate::units::MonotonicNs;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

#[derive(Clone, Copy, Debug)]
struct ReceivedEntry {
    delegation: Delegation,
    last_use: MonotonicNs,
}

/// A reference to a delegation that is not in the table. Its frame is dropped, not held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("delegation {digest} is not known on this connection: the frame is dropped")]
pub struct Miss {
    /// The digest of the missing delegation.
    pub digest: DelegationDigest,
}

/// Counters of a receiver's table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReceiverCounters {
    /// References that were resolved.
    pub resolved: u64,
    /// References that missed, which drops their frame.
    pub missed: u64,
    /// Inline delegations added to the table.
    pub learned: u64,
    /// Delegations evicted to make room.
    pub evicted: u64,
    /// Inline delegations for which there was no room.
    pub disclaimed: u64,
}

/// The receiver's side of one direction of one connection.
#[derive(Debug)]
pub struct ReceivedReferences {
    table: IndexMap<DelegationDigest, ReceivedEntry, FxBuildHasher>,
    capacity: usize,
    retention_ns: u64,
    counters: ReceiverCounters,
}

#[cfg(test)]
impl Default for ReceivedReferences {
    fn default() -> Self {
        Self::new(super::RECEIVED_MAX, Bugs::NONE)
    }
}

impl ReceivedReferences {
    /// Creates a table for up to `capacity` delegations.
    pub fn new(capacity: usize, bugs: Bugs) -> Self {
        // The injected bug evicts the least recently used entry without waiting for the retention time.
        let retention_ns = if bugs.has(Bug::ReferenceTableLru) { 0 } else { RETENTION_NS };
        Self { table: IndexMap::default(), capacity, retention_ns, counters: ReceiverCounters::default() }
    }

    /// Creates a table whose entries may be evicted `retention_ns` after their last use.
    #[cfg(test)]
    pub(super) fn with_retention(retention_ns: u64) -> Self {
        Self { retention_ns, ..Self::default() }
    }

    /// Resolves `slot`, a delegation field of a frame that arrives at `now`. For an inline delegation, also
    /// returns the answer for the sender.
    ///
    /// # Errors
    /// [`Miss`]. The caller must drop the frame.
    pub fn resolve(&mut self, slot: &Slot, now: MonotonicNs) -> Result<(Delegation, Option<Answer>), Miss> {
        match slot {
            Slot::Inline { delegation, stamp } => {
                let digest = DelegationDigest::of(delegation);
                let is_stored = self.store_or_refresh(digest, delegation, now);
                let answer = if is_stored {
                    Answer::Known { digest, stamp: *stamp }
                } else {
                    Answer::Disclaimed { digest }
                };
                Ok((*delegation, Some(answer)))
            }
            Slot::Reference(digest) => {
                let Some(entry) = self.table.get_mut(digest) else {
                    self.counters.missed += 1;
                    return Err(Miss { digest: *digest });
                };
                entry.last_use = entry.last_use.max(now);
                self.counters.resolved += 1;
                Ok((entry.delegation, None))
            }
        }
    }

    /// Stores or refreshes a delegation. Returns `false` if there is no room.
    fn store_or_refresh(
        &mut self,
        digest: DelegationDigest,
        delegation: &Delegation,
        now: MonotonicNs,
    ) -> bool {
        if let Some(entry) = self.table.get_mut(&digest) {
            entry.last_use = entry.last_use.max(now);
            return true;
        }
        if self.table.len() == self.capacity {
            // Evict the least recently used delegation, but only after its retention time, when no timely
            // reference to it can still be in flight.
            let oldest = self.table.iter().map(|(digest, entry)| (entry.last_use, *digest)).min();
            let is_expired = |last_use: MonotonicNs| now.0.saturating_sub(last_use.0) > self.retention_ns;
            let Some((_, oldest_digest)) = oldest.filter(|(last_use, _)| is_expired(*last_use)) else {
                self.counters.disclaimed += 1;
                return false;
            };
            self.table.swap_remove(&oldest_digest);
            self.counters.evicted += 1;
        }
        self.table.insert(digest, ReceivedEntry { delegation: *delegation, last_use: now });
        self.counters.learned += 1;
        true
    }

    /// The counters since the connection opened.
    pub const fn counters(&self) -> &ReceiverCounters {
        &self.counters
    }

    /// The number of delegations in the table.
    pub fn entries(&self) -> usize {
        self.table.len()
    }
}
