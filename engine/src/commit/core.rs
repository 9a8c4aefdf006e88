//! The state behind the group commit's lock: which batch a transition joins, what a batch writes and what a
//! failure undoes.
//!
//! The writer task *closes* the gathering batch, which is then in flight until it is durable or has failed.
//! At most one batch is in flight while one gathers.
//!
//! A record is *suspect* if a failed batch may have changed its file, so that its state on disk is unknown.
//!
//! A failure restores the tables, and each record's generation, to their state before the first failed
//! transition.

use super::ticket::{Batch, Dependencies, Outcome};
use super::{BATCH_LIMIT, State};
use crate::host::Host;
use crate::host::observe::{BatchNumber, NO_STATE_DIGEST, RecordName, TransitionNumber};
use crate::self_assert;
use crate::store::{BatchError, Expired, Put, Removal, Watermark};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether transitions are still accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Transitions are accepted.
    Running,
    /// The last handle was dropped. The writer exits once nothing is pending.
    Closing,
    /// The writer has exited.
    Stopped,
}

/// Why a batch writes a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteReason {
    /// A transition changed it.
    Changed,
    /// An earlier, failed batch left its state on disk unknown.
    Suspect,
}

/// A record that a batch writes.
struct DirtyRecord<K> {
    key: K,
    /// The record's previous generation; `None` if it had none.
    previous_generation: Option<BatchNumber>,
    reason: WriteReason,
}

/// A batch from its first transition until it is durable or undone.
pub(super) struct PendingBatch<S: State> {
    /// The batch's number and outcome, shared with the callers that wait for it.
    pub(super) batch: Arc<Batch>,
    dirty: Vec<DirtyRecord<S::Key>>,
    /// The undo log of its transitions, oldest entry first.
    pub(super) undo: Vec<(TransitionNumber, S::Undo)>,
    transition_count: u32,
    /// Whether the writer delays this batch like a write-behind cache. Only an injected bug requests that.
    pub(super) is_buffered: bool,
    /// Records that the batch removes; known once it is closed. One cleanup can remove a whole table.
    removed: BTreeSet<RecordName>,
}

impl<S: State> PendingBatch<S> {
    fn new(host: &Host, number: BatchNumber) -> Self {
        Self {
            batch: Batch::new(host, number),
            dirty: Vec::new(),
            undo: Vec::new(),
            transition_count: 0,
            is_buffered: false,
            removed: BTreeSet::new(),
        }
    }

    /// Whether there is nothing to write.
    pub(super) fn is_empty(&self) -> bool {
        self.dirty.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.dirty.len() >= BATCH_LIMIT || self.transition_count as usize >= BATCH_LIMIT
    }
}

/// A closed batch, ready for the writer.
pub(super) struct ClosedBatch {
    pub(super) batch: Arc<Batch>,
    pub(super) puts: Vec<Put>,
    pub(super) removals: Vec<Removal>,
    pub(super) room: usize,
    pub(super) watermark: Watermark,
    pub(super) transition_count: u32,
    pub(super) is_buffered: bool,
}

/// What was rolled back after a failure.
pub(super) struct Rollback {
    /// The failed batch, followed by the gathering batch if that was rolled back too.
    pub(super) batches: SmallVec<Arc<Batch>, 2>,
    pub(super) transition_count: u32,
    /// The digest of the tables after the rollback, with which an observer can check that it was exact.
    pub(super) state_digest: [u8; 32],
}

/// The engine's tables (`state`) and the pending batches.
pub(super) struct Core<S: State> {
    host: Host,
    pub(super) state: S,
    pub(super) phase: Phase,
    pub(super) failed_batches: u64,
    pub(super) latest_failure: Option<Arc<BatchError>>,
    pub(super) gathering: PendingBatch<S>,
    pub(super) in_flight: Option<PendingBatch<S>>,
    /// An already durable batch, for results that no pending batch can have affected.
    pub(super) already_durable: Arc<Batch>,
    /// For each record, the batch that wrote or will write its current in-memory state.
    generations: FxHashMap<S::Key, BatchNumber>,
    /// Records whose state on disk is unknown after a failed batch. The next batch rewrites them.
    pub(super) suspect_records: Vec<S::Key>,
    pub(super) next_transition: TransitionNumber,
}

impl<S: State> Core<S> {
    pub(super) fn new(
        host: &Host,
        state: S,
        generations: FxHashMap<S::Key, BatchNumber>,
        first_batch: BatchNumber,
    ) -> Self {
        Self {
            host: host.clone(),
            state,
            phase: Phase::Running,
            failed_batches: 0,
            latest_failure: None,
            gathering: PendingBatch::new(host, first_batch),
            in_flight: None,
            already_durable: Batch::already_durable(host),
            generations,
            suspect_records: Vec::new(),
            next_transition: TransitionNumber(0),
        }
    }

    /// Adds the record to the gathering batch, unless that batch already writes it.
    pub(super) fn mark_dirty(&mut self, key: S::Key, reason: WriteReason) {
        let gathering_number = self.gathering.batch.number;
        let previous_generation = self.generations.insert(key, gathering_number);
        self_assert!(previous_generation <= Some(gathering_number), "the generation of {key:?} goes back");
        if previous_generation != Some(gathering_number) {
            self.gathering.dirty.push(DirtyRecord { key, previous_generation, reason });
        }
    }

    /// The record versions on which a transition's result depends, given the `keys` that it read or changed.
    /// Each version is a name and a generation. Sorts and deduplicates `keys`.
    ///
    /// Skips records that do not exist or that the batch in flight removes, because they will have no version
    /// on disk.
    pub(super) fn generations_of(&self, keys: &mut SmallVec<S::Key, 4>) -> Dependencies {
        if keys.len() > 1 {
            keys.sort_unstable();
            keys.dedup();
        }
        let mut dependencies = Dependencies::new();
        for key in keys {
            if let Some(generation) = self.generations.get(key) {
                let name = self.state.name(*key);
                if !self.is_being_removed(name, *generation) {
                    dependencies.push((name, *generation));
                }
            }
        }
        dependencies
    }

    /// Whether the record's latest change, which the batch `generation` writes, is a removal in flight.
    fn is_being_removed(&self, name: RecordName, generation: BatchNumber) -> bool {
        let Some(in_flight) = &self.in_flight else { return false };
        in_flight.batch.number == generation && in_flight.removed.contains(&name)
    }

    /// Adds a transition to the latest pending batch, because its result may depend on that batch. Returns
    /// the batch to wait for.
    ///
    /// `memory_only_undo` reverts the changes that the transition made without writing a record. It is
    /// applied if that batch fails. If no batch is pending, those changes are final.
    pub(super) fn join_pending(
        &mut self,
        memory_only_undo: impl Iterator<Item = (TransitionNumber, S::Undo)>,
    ) -> Arc<Batch> {
        self_assert!(
            !self.gathering.is_empty() || self.gathering.undo.is_empty(),
            "an empty batch has changes"
        );
        let pending = if !self.gathering.is_empty() {
            &mut self.gathering
        } else if let Some(in_flight) = &mut self.in_flight {
            in_flight
        } else {
            return Arc::clone(&self.already_durable);
        };
        pending.transition_count += 1;
        pending.undo.extend(memory_only_undo);
        Arc::clone(&pending.batch)
    }

    /// Removes the gathering batch, and replaces it with an empty one that has the next number.
    fn take_gathering(&mut self) -> PendingBatch<S> {
        let next_number = BatchNumber(self.gathering.batch.number.0 + 1);
        std::mem::replace(&mut self.gathering, PendingBatch::new(&self.host, next_number))
    }

    /// Closes the gathering batch, if there is something to write, and begins the next one.
    pub(super) fn close_gathering(&mut self) -> Option<ClosedBatch> {
        if self.gathering.is_empty() {
            return None;
        }
        assert!(self.in_flight.is_none(), "two batches in flight");
        let mut closing = self.take_gathering();
        self_assert!(closing.batch.is_pending(), "a batch has an outcome before it is written");
        self_assert!(closing.transition_count as usize <= BATCH_LIMIT);
        let mut puts = Vec::with_capacity(closing.dirty.len());
        let mut removals = Vec::new();
        for dirty in &closing.dirty {
            let generation = self.generations.get(&dirty.key);
            self_assert!(generation == Some(&closing.batch.number), "{:?} has another generation", dirty.key);
            let name = self.state.name(dirty.key);
            let table = self.state.table(dirty.key);
            // A record that is no longer in memory has no encoding, and is removed from the disk.
            match self.state.encode(dirty.key) {
                Some(record) => puts.push(Put { name, table, record }),
                None => removals.push(Removal { name, table }),
            }
        }
        closing.removed = removals.iter().map(|removal| removal.name).collect();
        let batch = Arc::clone(&closing.batch);
        let transition_count = closing.transition_count;
        let is_buffered = closing.is_buffered;
        self.in_flight = Some(closing);
        let room = self.state.room();
        let watermark = self.state.watermark();
        Some(ClosedBatch { batch, puts, removals, room, watermark, transition_count, is_buffered })
    }

    /// See [`State::give_up_expired`].
    pub(super) fn give_up_expired(&mut self) -> Expired {
        let batches = self.in_flight.iter().chain([&self.gathering]);
        let pending = Vec::from_iter(batches.flat_map(|batch| &batch.undo).map(|(_, undo)| undo));
        self.state.give_up_expired(&self.host, &pending)
    }

    /// Marks the batch in flight as durable. Returns it and the names that it removed.
    pub(super) fn mark_durable(&mut self) -> (Arc<Batch>, BTreeSet<RecordName>) {
        let durable = self.in_flight.take().expect("a batch is in flight");
        self_assert!(durable.batch.is_pending(), "results were released before their batch was durable");
        self_assert!(durable.batch.number < self.gathering.batch.number);
        // A removed record has no generation, unless a later transition has recreated it.
        for DirtyRecord { key, .. } in &durable.dirty {
            let is_latest_change = self.generations.get(key) == Some(&durable.batch.number);
            let is_gone = is_latest_change && durable.removed.contains(&self.state.name(*key));
            if is_gone {
                self.generations.remove(key);
            }
        }
        // Nor does it get its generation back if that transition is rolled back.
        if !durable.removed.is_empty() {
            for DirtyRecord { key, previous_generation, .. } in &mut self.gathering.dirty {
                previous_generation.take_if(|previous| {
                    *previous == durable.batch.number && durable.removed.contains(&self.state.name(*key))
                });
            }
        }
        (durable.batch, durable.removed)
    }

    /// Rolls back the failed batch in flight and, unless `keep_gathering` is set, the gathering batch that
    /// builds on it. Only an injected bug sets `keep_gathering`.
    ///
    /// If part of the batch may be on disk, all of its records become suspect. The number of a rolled-back
    /// gathering batch is not reused, so batch numbers are unique within a boot.
    pub(super) fn fail(&mut self, may_be_on_disk: bool, keep_gathering: bool) -> Rollback {
        self.failed_batches += 1;
        let mut batches = SmallVec::new();
        let mut transition_count = 0;
        let gathering_has_work = self.gathering.transition_count > 0 || !self.gathering.is_empty();
        if !keep_gathering && gathering_has_work {
            let gathering = self.take_gathering();
            transition_count += gathering.transition_count;
            batches.push(Arc::clone(&gathering.batch));
            // The write of the gathering batch has not begun.
            self.roll_back(gathering, false);
        }
        let failed = self.in_flight.take().expect("a batch is in flight");
        transition_count += failed.transition_count;
        batches.insert(0, Arc::clone(&failed.batch));
        self.roll_back(failed, may_be_on_disk);
        self_assert!(keep_gathering || self.gathering.is_empty(), "a change builds on a failed batch");
        let needs_digest = self.host.needs_state_digest(self.failed_batches, self.generations.len());
        let state_digest = if needs_digest { self.state.digest() } else { NO_STATE_DIGEST };
        Rollback { batches, transition_count, state_digest }
    }

    /// Undoes a batch's transitions, newest first, and restores the generations of its records. A record that
    /// was suspect stays suspect, because this batch did not repair it.
    fn roll_back(&mut self, pending: PendingBatch<S>, may_be_on_disk: bool) {
        self_assert!(pending.batch.is_pending(), "a batch is undone after it got an outcome");
        self_assert!(
            pending.undo.is_sorted_by_key(|(transition, _)| transition.0),
            "the undo log is out of order"
        );
        for (_, undo) in pending.undo.into_iter().rev() {
            self.state.undo(undo);
        }
        let number = pending.batch.number;
        for dirty in pending.dirty.into_iter().rev() {
            // The generation differs only if a gathering batch was kept and has changed the record again.
            if self.generations.get(&dirty.key) == Some(&number) {
                match dirty.previous_generation {
                    Some(previous) => self.generations.insert(dirty.key, previous),
                    None => self.generations.remove(&dirty.key),
                };
            }
            if may_be_on_disk || dirty.reason == WriteReason::Suspect {
                self.suspect_records.push(dirty.key);
            }
        }
    }

    /// Undoes the transitions of the batch in flight whose callers have `cancelled` their wait, and stops
    /// tracking that batch. Only for an injected bug.
    #[cfg(feature = "bugs")]
    pub(super) fn roll_back_cancelled(&mut self, cancelled: &[TransitionNumber]) {
        let in_flight = self.in_flight.take().expect("a batch is in flight");
        for (transition, undo) in in_flight.undo.into_iter().rev() {
            if cancelled.contains(&transition) {
                self.state.undo(undo);
            }
        }
    }

    /// Fails all waiting callers with `Unscheduled`, the outcome for a writer that has exited.
    pub(super) fn abandon(&mut self) {
        self.phase = Phase::Stopped;
        if let Some(in_flight) = &self.in_flight {
            in_flight.batch.resolve(Outcome::Unscheduled);
        }
        self.gathering.batch.resolve(Outcome::Unscheduled);
    }
}
