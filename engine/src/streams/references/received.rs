//! What a receiver keeps.

use super::{Answer, DelegationDigest, RETENTION_NS, Slot};
use crate::bugs::{Bug, Bugs};
use crate::identity::delegation::Delegation;
use crate::units::MonotonicNs;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

#[derive(Clone, Copy, Debug)]
struct Received {
    delegation: Delegation,
    last_use: MonotonicNs,
}

/// A reference to what is not kept. Its frame is dropped; nothing waits for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("delegation {digest} is not known on this connection: the frame is dropped")]
pub struct Miss {
    /// What was referred to.
    pub digest: DelegationDigest,
}

/// How delegations arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReceiverCounters {
    /// As digests of what was kept.
    pub resolved: u64,
    /// As digests of what was not: each dropped its frame.
    pub missed: u64,
    /// Inline, and new to the table.
    pub learned: u64,
    /// Kept no longer, to make room.
    pub evicted: u64,
    /// Inline, and there was no room.
    pub disclaimed: u64,
}

/// The receiver's side of one direction of one connection.
#[derive(Debug)]
pub struct ReceivedReferences {
    table: IndexMap<DelegationDigest, Received, FxBuildHasher>,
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
    /// A receiver that keeps so many delegations at most.
    pub fn new(capacity: usize, bugs: Bugs) -> Self {
        let retention_ns = if bugs.has(Bug::ReferenceTableLru) { 0 } else { RETENTION_NS };
        Self { table: IndexMap::default(), capacity, retention_ns, counters: ReceiverCounters::default() }
    }

    /// A receiver that gives a place away so long after its last use.
    #[cfg(test)]
    pub(super) fn with_retention(retention_ns: u64) -> Self {
        Self { retention_ns, ..Self::default() }
    }

    /// The delegation that a slot of a frame stands for, when the frame arrives at `now`; and for an inline one what the
    /// sender is to be told.
    ///
    /// # Errors
    /// [`Miss`]: the frame is to be dropped.
    pub fn resolve(&mut self, slot: &Slot, now: MonotonicNs) -> Result<(Delegation, Option<Answer>), Miss> {
        match slot {
            Slot::Inline { delegation, stamp } => {
                let digest = DelegationDigest::of(delegation);
                let answer = match self.keep(digest, delegation, now) {
                    true => Answer::Known { digest, stamp: *stamp },
                    false => Answer::Disclaimed { digest },
                };
                Ok((*delegation, Some(answer)))
            }
            Slot::Reference(digest) => {
                let Some(received) = self.table.get_mut(digest) else {
                    self.counters.missed += 1;
                    return Err(Miss { digest: *digest });
                };
                received.last_use = received.last_use.max(now);
                self.counters.resolved += 1;
                Ok((received.delegation, None))
            }
        }
    }

    /// Whether the delegation is kept from now on.
    fn keep(&mut self, digest: DelegationDigest, delegation: &Delegation, now: MonotonicNs) -> bool {
        if let Some(received) = self.table.get_mut(&digest) {
            received.last_use = received.last_use.max(now);
            return true;
        }
        if self.table.len() == self.capacity {
            // The delegation used longest ago makes room, if no reference to it can be under way for less than two delivery
            // bounds.
            let oldest = self.table.iter().map(|(digest, received)| (received.last_use, *digest)).min();
            let is_over = |last_use: MonotonicNs| now.0.saturating_sub(last_use.0) > self.retention_ns;
            let Some((_, oldest)) = oldest.filter(|(last_use, _)| is_over(*last_use)) else {
                self.counters.disclaimed += 1;
                return false;
            };
            self.table.swap_remove(&oldest);
            self.counters.evicted += 1;
        }
        self.table.insert(digest, Received { delegation: *delegation, last_use: now });
        self.counters.learned += 1;
        true
    }

    /// What was counted since the connection began.
    pub const fn counters(&self) -> &ReceiverCounters {
        &self.counters
    }

    /// The number of delegations in the table.
    pub fn entries(&self) -> usize {
        self.table.len()
    }
}
