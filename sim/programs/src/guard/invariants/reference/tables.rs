//! The reference model's copy of a guard's peer table and lease, from which it predicts each verdict and each
//! issued sequence. A journal holds the changes that are not durable yet.
//!
//! Each change is attributed to a transition. When a batch becomes durable, the journal entries of its
//! transitions are dropped. When it fails, all remaining entries are undone in reverse.

use super::peer::{PeerModel, PeerStatus, Ruling};
use crate::guard::limits::GuardLimits;
use groundhog_core::sorted::{SharedSort, SortedMap};
use groundhog_engine::RecordName;
use groundhog_engine::guard::regime::{Regime, Shown};
use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// The longest that a cleanup may be overdue at a message or a new lease.
const MAX_CLEANUP_DELAY_NS: u64 = 60_000_000_000;

/// The search for an overdue cleanup reads every peer, so it runs at most this often.
const SEARCH_INTERVAL_NS: u64 = MAX_CLEANUP_DELAY_NS / 8;

#[derive(Clone, Copy)]
pub(super) struct Lease {
    /// The last sequence that may have been issued.
    pub used: u64,
    /// The last sequence that the lease covers.
    pub end: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cleanup {
    /// The application has asked for it, so it must expire every idle peer whose messages are certainly stale.
    Requested,
    /// The guard has started it, and may leave the idle peers that are not overdue.
    Spontaneous,
}

/// The node's clocks at a cleanup.
#[derive(Clone, Copy)]
pub(super) struct Clocks {
    pub now_ns: u64,
    pub wall_ms: u64,
    /// The earliest wall time that the guard may believe.
    pub earliest_ms: u64,
}

/// A change, with the state before it.
enum Change {
    /// A peer's entry was created or replaced.
    Replaced { name: RecordName, previous: Option<PeerModel> },
    /// A peer's sequence was accepted.
    Accepted { name: RecordName, previous: PeerStatus, sequence: u64 },
    /// The lease was extended.
    Extended { previous: Lease },
}

/// The end of the lease, and each peer's highest sequence and dormancy. It serves to check the digest of its
/// state that the engine reports after each rollback: if two summaries differ, their digests must differ too.
pub(super) type Summary = (Option<u64>, Vec<(RecordName, u64, bool)>);

pub(super) struct Tables {
    limits: GuardLimits,
    /// The active and dormant peers, by the name of the record that the guard writes for each.
    pub peers: SortedMap<RecordName, PeerModel>,
    /// `None` if the node's lease is unreadable.
    pub lease: Option<Lease>,
    /// The records that the next batch must write or remove, possibly repeated. `Commits` empties this list
    /// when it checks that batch.
    pub dirty: Vec<RecordName>,
    /// The transition to which changes are attributed.
    pub transition: u64,
    /// The number of changes that have become durable. If it is the same at two rollbacks, both must restore
    /// the same state.
    pub committed_changes: u64,
    /// Until this time every sender is quarantined, because the guard's journal has lost changes.
    pub all_quarantined_until_ns: u64,
    /// The forgotten messages have earlier timestamps. A rollback does not lower it.
    pub watermark: u64,
    /// No cleanup can be overdue, or none is searched for, before this time.
    next_search_ns: u64,
    /// Whether any peer has been dormant. Otherwise a large table need not be searched for them.
    has_had_dormant: bool,
    /// The changes that can still be rolled back, oldest first, each with its transition.
    journal: VecDeque<(u64, Change)>,
}

impl Tables {
    /// Creates the tables of a guard that has just restored `peers`.
    pub fn new(
        limits: GuardLimits,
        mut peers: SortedMap<RecordName, PeerModel>,
        lease: Option<Lease>,
        now_ns: u64,
    ) -> Self {
        // A dormant peer's record has a regime but no sequence. Such peers start as dormant up to the limit,
        // with `Durable` ones first.
        let mut free_dormant_slots = limits.max_dormant_peers;
        for regime in [Regime::Durable, Regime::Migrates] {
            for peer in peers.values_mut() {
                if free_dormant_slots > 0
                    && peer.status.regime == regime
                    && peer.highest() == 0
                    && !peer.status.is_unsupported
                {
                    peer.status.is_dormant = true;
                    free_dormant_slots -= 1;
                }
            }
        }
        Self {
            limits,
            has_had_dormant: free_dormant_slots < limits.max_dormant_peers,
            peers,
            lease,
            dirty: Vec::new(),
            transition: 0,
            committed_changes: 0,
            all_quarantined_until_ns: 0,
            watermark: 0,
            next_search_ns: now_ns + MAX_CLEANUP_DELAY_NS,
            journal: VecDeque::new(),
        }
    }

    /// Whether a message or a new lease must now start a cleanup. The guard may start one sooner.
    pub fn is_cleanup_overdue(&mut self, now_ns: u64, clocks: impl FnOnce() -> Clocks) -> bool {
        if now_ns < self.next_search_ns {
            return false;
        }
        self.next_search_ns = now_ns + SEARCH_INTERVAL_NS;
        let due_ns = now_ns - MAX_CLEANUP_DELAY_NS;
        let due_ms = clocks().earliest_ms.saturating_sub(MAX_CLEANUP_DELAY_NS / 1_000_000);
        self.peers
            .values()
            .any(|peer| peer.is_expired(due_ns, &self.limits) && peer.is_stale(due_ms, &self.limits))
            || !self.dormant_beyond_limit(due_ns, due_ms, &[]).is_empty()
    }

    /// Expires idle peers, evicts the dormant ones beyond their limit, and returns both. An expired peer
    /// becomes dormant if it has declared a durable counter, and is removed otherwise. `reported` is the guard's
    /// own result, sorted, which decides among equal candidates for eviction. `guard/true-refusal` checks that the
    /// removal of an idle peer with timestamps ahead harms nobody.
    pub fn clean_up(&mut self, clocks: Clocks, reported: &[RecordName], cleanup: Cleanup) -> Vec<RecordName> {
        let Clocks { now_ns, wall_ms, earliest_ms } = clocks;
        let mut expired = Vec::new();
        for (name, peer) in self.peers.iter().filter(|(_, peer)| peer.is_expired(now_ns, &self.limits)) {
            let is_required = cleanup == Cleanup::Requested && peer.is_stale(earliest_ms, &self.limits);
            if is_required || reported.binary_search(name).is_ok() {
                expired.push(*name);
            }
        }
        for &name in &expired {
            let status = self.forget(name, now_ns);
            status.is_dormant = true;
            if status.regime == Regime::Unproven {
                self.peers.remove(&name);
            } else {
                self.has_had_dormant = true;
            }
        }
        // A peer that expires and is evicted at once is reported twice.
        let is_evicted =
            |reports: &&[RecordName]| reports.len() > usize::from(expired.binary_search(&reports[0]).is_ok());
        let evicted =
            Vec::from_iter(reported.chunk_by(|a, b| a == b).filter(is_evicted).map(|reports| reports[0]));
        for name in self.dormant_beyond_limit(now_ns, wall_ms, &evicted) {
            // This journals the peer, so that a rollback can bring it back.
            self.forget(name, now_ns);
            self.peers.remove(&name);
            expired.push(name);
        }
        expired.order();
        expired
    }

    /// Moves a peer's messages under the watermark, and returns its status for further changes.
    fn forget(&mut self, name: RecordName, now_ns: u64) -> &mut PeerStatus {
        self.watermark = self.watermark.max(self.peers[&name].status.stamped_before);
        self.discard_sequences(name, now_ns);
        let status = self.mark_dirty(name);
        status.stamped_before = 0;
        status
    }

    /// The dormant peers to evict. Those that are not `Durable` go first, and within each group those that
    /// have been idle longest. Quarantined peers stay, and so do those with timestamps after `wall_ms`. Of equal ones, the `preferred` go first.
    fn dormant_beyond_limit(&self, now_ns: u64, wall_ms: u64, preferred: &[RecordName]) -> Vec<RecordName> {
        let excess = self.dormant_count().saturating_sub(self.limits.max_dormant_peers);
        if excess == 0 {
            return Vec::new();
        }
        let mut candidates = Vec::new();
        for (name, PeerModel { status, .. }) in &self.peers {
            if status.is_dormant && now_ns >= status.quarantined_until_ns && status.stamped_before <= wall_ms
            {
                let is_durable = status.regime == Regime::Durable;
                candidates.push((
                    is_durable,
                    status.idle_since_ns,
                    preferred.binary_search(name).is_err(),
                    *name,
                ));
            }
        }
        candidates.order();
        candidates.into_iter().take(excess).map(|(.., name)| name).collect()
    }

    fn dormant_count(&self) -> usize {
        if !self.has_had_dormant {
            return 0;
        }
        self.peers.values().filter(|peer| peer.status.is_dormant).count()
    }

    fn is_full(&self) -> bool {
        let limit = self.limits.max_peers;
        // The first comparison only avoids counting the dormant peers.
        self.peers.len() >= limit && self.peers.len() - self.dormant_count() >= limit
    }

    /// Whether the table holds more than `max_peers` entries. That is legal, because dormant peers do not
    /// count against the limit. A coverage point counts the messages that are accepted in this state.
    pub fn exceeds_peer_limit(&self) -> bool {
        self.peers.len() > self.limits.max_peers
    }

    /// The ruling on a sequence of the peer `name`, including the limit on peers. `advertised` is the kind of
    /// counter that the peer declares, or `None` if the guard does not check it.
    pub fn expected_ruling(
        &self,
        name: RecordName,
        sequence: u64,
        advertised: Option<Shown>,
        now_ns: u64,
    ) -> Ruling {
        if now_ns < self.all_quarantined_until_ns {
            return Ruling::Refuse("quarantined");
        }
        match self.peers.get(&name) {
            Some(peer) => match peer.expected_ruling(sequence, advertised, now_ns) {
                // Accepting a new highest sequence makes a dormant peer active, which needs a free entry.
                Ruling::Advance if peer.status.is_dormant && self.is_full() => Ruling::Refuse("full"),
                ruling => ruling,
            },
            None if !self.is_full() => PeerModel::default().expected_ruling(sequence, advertised, now_ns),
            None => Ruling::Refuse("full"),
        }
    }

    /// Starts the quarantine of a peer that has declared a durable counter.
    pub fn migrate(&mut self, name: RecordName, now_ns: u64) {
        let quarantine_ns = self.limits.quarantine_ns();
        self.discard_sequences(name, now_ns);
        let status = self.mark_dirty(name);
        status.regime = Regime::Migrates;
        status.quarantined_until_ns = now_ns + quarantine_ns;
    }

    /// Whether the peer's migration has discarded messages with timestamps after `now_ms`, which prolong its quarantine.
    pub fn has_migrated_ahead(&self, name: RecordName, now_ms: u64) -> bool {
        let status = self.peers.get(&name).map(|peer| &peer.status);
        status.is_some_and(|status| status.regime == Regime::Migrates && status.stamped_before > now_ms)
    }

    /// Whether the watermark covers a message that is otherwise acceptable. Such a message shows that a migrating
    /// peer's quarantine has ended, so its messages from before the migration then count as forgotten.
    pub fn may_be_forgotten(&mut self, name: RecordName, stamped_ms: u64) -> bool {
        if let Some(PeerModel { status, .. }) = self.peers.get(&name)
            && status.regime == Regime::Migrates
        {
            self.watermark = self.watermark.max(status.stamped_before);
        }
        stamped_ms < self.watermark
    }

    /// Records an accepted message. Only a new highest sequence or timestamp has to be written.
    pub fn accept(
        &mut self,
        name: RecordName,
        sequence: u64,
        stamped_ms: u64,
        advertised: Option<Shown>,
        now_ns: u64,
    ) {
        let peer = self.peers.entry(name).or_insert_with(|| {
            self.journal.push_back((self.transition, Change::Replaced { name, previous: None }));
            PeerModel::default()
        });
        let change = Change::Accepted { name, previous: peer.status.clone(), sequence };
        self.journal.push_back((self.transition, change));
        peer.insert(sequence);
        peer.status.idle_since_ns = now_ns;
        peer.status.is_dormant = false;
        // A connection does not reset replay state, so one that is not asked (`None`) keeps the declared counter.
        peer.status.regime = match (advertised, peer.status.regime) {
            (Some(Shown::Durable), _) | (None, Regime::Durable | Regime::Migrates) => Regime::Durable,
            (Some(Shown::Unproven), _) | (None, Regime::Unproven) => Regime::Unproven,
        };
        let is_latest = stamped_ms >= peer.status.stamped_before;
        if is_latest {
            peer.status.stamped_before = stamped_ms.saturating_add(1);
        }
        if is_latest || sequence == peer.highest() {
            self.mark_dirty(name);
        }
    }

    /// The node's next `count` sequences, or the reason why it has none.
    pub fn next_sequences(&self, count: u64) -> Result<RangeInclusive<u64>, &'static str> {
        let used = self.lease.ok_or("unreadable")?.used;
        let last = used.checked_add(count).ok_or("exhausted")?;
        Ok(used + 1..=last)
    }

    /// Takes the [`next_sequences`](Self::next_sequences), extends the lease in `record` if it is too short,
    /// and returns the end of the lease.
    pub fn reserve(&mut self, record: RecordName, sequences: &RangeInclusive<u64>) -> u64 {
        let lease = self.lease.as_mut().expect("the sequences came from a lease");
        if *sequences.end() > lease.end {
            self.journal.push_back((self.transition, Change::Extended { previous: *lease }));
            self.dirty.push(record);
            lease.end = lease.used.saturating_add(self.limits.lease_length.get()).max(*sequences.end());
        }
        lease.used = *sequences.end();
        lease.end
    }

    /// Journals a peer and replaces it by one with the same status and no sequences. Creates a missing peer.
    fn discard_sequences(&mut self, name: RecordName, now_ns: u64) {
        let status = match self.peers.get(&name) {
            Some(peer) => peer.status.clone(),
            None => PeerStatus { idle_since_ns: now_ns, ..PeerStatus::default() },
        };
        let previous = self.peers.insert(name, PeerModel::new(status, 0));
        self.journal.push_back((self.transition, Change::Replaced { name, previous }));
    }

    /// Adds a peer's record, and any under other spellings of its name, to the next batch. Returns its status
    /// for further changes. The caller must have journalled the previous status.
    fn mark_dirty(&mut self, name: RecordName) -> &mut PeerStatus {
        let status = &mut self.peers.get_mut(&name).expect("the peer was just changed").status;
        self.dirty.push(name);
        self.dirty.append(&mut status.aliases);
        status.has_record = true;
        status.is_nameless = false;
        status
    }

    /// Makes the changes of all transitions up to `last` permanent.
    pub fn commit_through(&mut self, last: u64) {
        while self.journal.front().is_some_and(|(transition, _)| *transition <= last) {
            self.journal.pop_front();
            self.committed_changes += 1;
        }
    }

    /// Undoes all changes that are not permanent.
    pub fn roll_back(&mut self, now_ns: u64) {
        // This may undo a cleanup, and the guard need not repeat that at once.
        self.next_search_ns = now_ns + MAX_CLEANUP_DELAY_NS;
        self.dirty.clear();
        while let Some((_, change)) = self.journal.pop_back() {
            match change {
                Change::Replaced { name, previous: Some(peer) } => _ = self.peers.insert(name, peer),
                Change::Replaced { name, previous: None } => _ = self.peers.remove(&name),
                Change::Accepted { name, previous, sequence } => {
                    let peer = self.peers.get_mut(&name).expect("later changes are already reverted");
                    peer.status = previous;
                    peer.undo_insert(sequence);
                }
                Change::Extended { previous } => self.lease = Some(previous),
            }
        }
    }

    pub fn summary(&self) -> Summary {
        let peers = self.peers.iter().map(|(name, peer)| (*name, peer.highest(), peer.status.is_dormant));
        (self.lease.map(|lease| lease.end), peers.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spontaneous_cleanup_may_leave_an_idle_peer_for_a_minute() {
        let limits = GuardLimits::default();
        let idle_ns = limits.max_peer_age_ms * 1_000_000;
        let [removed, left] = [RecordName([1; 20]), RecordName([2; 20])];
        let tables = || {
            let peers = SortedMap::from([removed, left].map(|name| (name, PeerModel::default())));
            Tables::new(limits, peers, None, 0)
        };
        let at = |now_ns| Clocks { now_ns, wall_ms: 0, earliest_ms: 0 };
        assert_eq!(tables().clean_up(at(idle_ns), &[removed], Cleanup::Requested), [removed, left]);
        assert!(tables().clean_up(at(idle_ns - 1), &[removed], Cleanup::Spontaneous).is_empty());
        for (late_ns, is_overdue) in [(MAX_CLEANUP_DELAY_NS - 1, false), (MAX_CLEANUP_DELAY_NS, true)] {
            let mut tables = tables();
            let clocks = at(idle_ns + late_ns);
            assert_eq!(tables.clean_up(clocks, &[removed], Cleanup::Spontaneous), [removed]);
            assert_eq!(tables.is_cleanup_overdue(clocks.now_ns, || clocks), is_overdue);
        }
    }
}
