//! The reference model of what a guard knows about one peer, and the verdict that follows from it.
//!
//! It keeps the exact accepted sequences, where the engine has two Bloom filters: the current one and the one
//! before the last rotation. Insertions can be undone, because a failed batch rolls the guard back.

use super::filter;
use crate::guard::invariants::history::FILTER_CAPACITY;
use crate::guard::limits::GuardLimits;
use groundhog_engine::RecordName;
use groundhog_engine::guard::regime::{Regime, Shown};

/// What the specification requires for an authentic, fresh message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ruling {
    /// Accept it as the peer's new highest sequence.
    Advance,
    /// Accept it as a reordered message below the highest sequence.
    Late,
    /// Refuse it and start a quarantine, because the peer has just declared a durable counter.
    Migrate,
    /// Refuse it for this reason.
    Refuse(&'static str),
}

/// Everything about a peer but its sequences. Times are by the receiver's monotonic clock.
#[derive(Clone, Default)]
pub(super) struct PeerStatus {
    pub regime: Regime,
    pub quarantined_until_ns: u64,
    pub idle_since_ns: u64,
    /// One more than the latest accepted timestamp since it was last forgotten, or 0.
    pub stamped_before: u64,
    /// Whether it is blocked by a record of an unknown version or regime.
    pub is_unsupported: bool,
    /// Whether only its regime is kept, so that it does not count against the limit on peers.
    pub is_dormant: bool,
    /// Whether an intact record exists, or is being written, under the canonical name.
    pub has_record: bool,
    /// Whether damage has made its key illegible, so that no record can be written for it yet.
    pub is_nameless: bool,
    /// Records under other spellings, which the next write removes.
    pub aliases: Vec<RecordName>,
}

#[derive(Default)]
pub(super) struct PeerModel {
    pub status: PeerStatus,
    /// The highest sequence in its record at startup, or 0.
    restored_floor: u64,
    /// The sequences accepted since the restore, in ascending order.
    accepted: Vec<u64>,
    /// The same sequences, in the order of acceptance.
    acceptance_order: Vec<u64>,
    /// The highest sequence at each rotation of the filter.
    highest_at_rotations: Vec<u64>,
}

impl PeerModel {
    pub fn new(status: PeerStatus, restored_floor: u64) -> Self {
        Self { status, restored_floor, ..Self::default() }
    }

    pub fn highest(&self) -> u64 {
        self.accepted.last().copied().unwrap_or(self.restored_floor)
    }

    /// The sequence at or below which everything is refused. The engine keeps only two filters, so the floor
    /// must cover the sequences of all earlier ones. It is therefore the highest sequence at the second-last
    /// rotation, or the restored floor until there have been two.
    pub fn floor(&self) -> u64 {
        self.highest_at_rotations.iter().nth_back(1).copied().unwrap_or(self.restored_floor)
    }

    /// The ruling on a sequence. `advertised` is the kind of counter that the peer declares on its
    /// connection, or `None` if the guard does not check it. The first rule that applies wins.
    pub fn expected_ruling(&self, sequence: u64, advertised: Option<Shown>, now_ns: u64) -> Ruling {
        // It is a downgrade if the connection of a proven peer declares no durable counter.
        let is_proven = self.status.regime != Regime::Unproven;
        match advertised {
            _ if self.status.is_unsupported => Ruling::Refuse("unsupported"),
            _ if now_ns < self.status.quarantined_until_ns => Ruling::Refuse("quarantined"),
            Some(Shown::Durable) if !is_proven => Ruling::Migrate,
            Some(Shown::Unproven) if is_proven => Ruling::Refuse("unproven"),
            _ if sequence > self.highest() => Ruling::Advance,
            _ if sequence <= self.floor() => Ruling::Refuse("floor"),
            _ if self.accepted.binary_search(&sequence).is_ok() => Ruling::Refuse("replay"),
            _ => Ruling::Late,
        }
    }

    /// Whether the filters mistake a sequence that was never accepted for one that was.
    pub fn is_false_positive(&self, sequence: u64) -> bool {
        // The filter rotates whenever it is full, so each chunk is the content of one filter.
        let mut newest_first = self.acceptance_order.chunks(FILTER_CAPACITY).rev();
        let current_filter = newest_first.next();
        let older_filter = newest_first.next();
        let is_match = |inserted: &[u64]| filter::may_contain(inserted, sequence);
        // The older filter holds nothing above the highest sequence at its rotation.
        let is_in_older_range = self.highest_at_rotations.last().is_some_and(|highest| sequence <= *highest);
        current_filter.is_some_and(is_match) || (is_in_older_range && older_filter.is_some_and(is_match))
    }

    /// Whether a cleanup at `now_ns` may remove the peer or make it dormant.
    pub fn is_expired(&self, now_ns: u64, limits: &GuardLimits) -> bool {
        let status = &self.status;
        let expires_ns =
            status.idle_since_ns.max(status.quarantined_until_ns) + limits.max_peer_age_ms * 1_000_000;
        now_ns >= expires_ns && !status.is_unsupported && !status.is_dormant
    }

    /// Whether all its accepted messages are stale at `now_ms`.
    pub fn is_stale(&self, now_ms: u64, limits: &GuardLimits) -> bool {
        self.status.stamped_before <= now_ms.saturating_sub(limits.max_age_ms)
    }

    fn is_filter_full(&self) -> bool {
        !self.accepted.is_empty() && self.accepted.len().is_multiple_of(FILTER_CAPACITY)
    }

    fn index_of(&self, sequence: u64) -> usize {
        self.accepted.partition_point(|accepted| *accepted < sequence)
    }

    /// Records an accepted sequence, and first rotates the filter if it is full.
    pub fn insert(&mut self, sequence: u64) {
        if self.is_filter_full() {
            self.highest_at_rotations.push(self.highest());
        }
        self.acceptance_order.push(sequence);
        self.accepted.insert(self.index_of(sequence), sequence);
    }

    /// Reverts the latest insertion.
    pub fn undo_insert(&mut self, sequence: u64) {
        self.acceptance_order.pop();
        self.accepted.remove(self.index_of(sequence));
        // If the filter is full without this sequence, its insertion had caused a rotation.
        if self.is_filter_full() {
            self.highest_at_rotations.pop();
        }
    }
}
