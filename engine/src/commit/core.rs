//! The state behind the group commit's lock: which batch a transition joins, what a batch writes and what a
//! failure undoes.
//!
//! At most one batch is in flight while one gathers. A failure restores the tables, and each record's
//! generation, to their state before the first failed transition.

use super::ticket::{Batch, Depends, Outcome};
use super::{BATCH_LIMIT, State};
use crate::host::Host;
use crate::host::observe::{BatchNumber, RecordName, TransitionNumber};
use crate::store::{Put, Removal};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::sync::Arc;

/// Whether transitions are still accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Transitions are accepted.
    Running,
    /// The last handle was dropped. The writer exits once nothing is pending.
    Closing,
    /// The writer has exited.
    Dead,
}

/// A record that a batch writes.
struct Dirty<K> {
    key: K,
    /// The record's previous generation; `None` if it had none.
    before: Option<BatchNumber>,
    /// Whether an earlier, failed batch left its state on disk unknown.
    suspect: bool,
}

/// A batch from its first transition until it is durable or undone.
pub(super) struct Pending<S: State> {
    pub(super) batch: Arc<Batch>,
    dirty: Vec<Dirty<S::Key>>,
    pub(super) undo: Vec<(TransitionNumber, S::Undo)>,
    transitions: u32,
    /// Whether the writer delays this batch, which only an injected bug requests.
    pub(super) is_buffered: bool,
    /// Records that the batch removes; known once it is closed.
    removed: Vec<RecordName>,
}

impl<S: State> Pending<S> {
    fn new(host: &Host, number: BatchNumber) -> Self {
        Self {
            batch: Batch::new(host, number),
            dirty: Vec::new(),
            undo: Vec::new(),
            transitions: 0,
            is_buffered: false,
            removed: Vec::new(),
        }
    }

    /// Whether there is nothing to write.
    pub(super) fn is_empty(&self) -> bool {
        self.dirty.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.dirty.len() >= BATCH_LIMIT || self.transitions as usize >= BATCH_LIMIT
    }
}

/// A closed batch, ready for the writer.
pub(super) struct Closed {
    pub(super) batch: Arc<Batch>,
    pub(super) puts: Vec<Put>,
    pub(super) removals: Vec<Removal>,
    pub(super) transitions: u32,
    pub(super) is_buffered: bool,
}

/// What was rolled back after a failure.
pub(super) struct Undone {
    pub(super) batches: SmallVec<[Arc<Batch>; 2]>,
    pub(super) transitions: u32,
    pub(super) state_digest: [u8; 32],
}

/// The tables and the pending batches.
pub(super) struct Core<S: State> {
    host: Host,
    pub(super) state: S,
    pub(super) phase: Phase,
    pub(super) failures: u64,
    pub(super) gathering: Pending<S>,
    pub(super) in_flight: Option<Pending<S>>,
    /// An already durable batch, for results that no pending batch can have affected.
    pub(super) settled: Arc<Batch>,
    /// For each record, the batch that wrote or will write its current in-memory state.
    generations: FxHashMap<S::Key, BatchNumber>,
    /// Records whose state on disk is unknown after a failed batch. The next batch rewrites them.
    pub(super) suspects: Vec<S::Key>,
    pub(super) next_transition: TransitionNumber,
}

impl<S: State> Core<S> {
    pub(super) fn new(
        host: &Host,
        state: S,
        generations: FxHashMap<S::Key, BatchNumber>,
        next: BatchNumber,
    ) -> Self {
        Self {
            host: host.clone(),
            state,
            phase: Phase::Running,
            failures: 0,
            gathering: Pending::new(host, next),
            in_flight: None,
            settled: Batch::settled(host),
            generations,
            suspects: Vec::new(),
            next_transition: TransitionNumber(0),
        }
    }

    /// Adds the record to the gathering batch.
    pub(super) fn mark_dirty(&mut self, key: S::Key, suspect: bool) {
        let number = self.gathering.batch.number;
        let before = self.generations.insert(key, number);
        if before != Some(number) {
            self.gathering.dirty.push(Dirty { key, before, suspect });
        }
    }

    /// The name and generation of each distinct record in `keys`. Skips records that do not exist or that the
    /// batch in flight removes.
    pub(super) fn generations_of(&self, keys: &mut SmallVec<[S::Key; 4]>) -> Depends {
        if keys.len() > 1 {
            keys.sort_unstable();
            keys.dedup();
        }
        let mut depends = Depends::new();
        for key in keys {
            if let Some(generation) = self.generations.get(key) {
                let name = self.state.name(*key);
                let removed = self.in_flight.as_ref().is_some_and(|pending| {
                    pending.batch.number == *generation && pending.removed.contains(&name)
                });
                if !removed {
                    depends.push((name, *generation));
                }
            }
        }
        depends
    }

    /// Adds a transition to the latest pending batch, since its result may depend on that batch, and returns
    /// the batch to wait for. Its `unwritten` changes are undone if that batch fails. If nothing is pending,
    /// they are final.
    pub(super) fn join_pending(
        &mut self,
        unwritten: impl Iterator<Item = (TransitionNumber, S::Undo)>,
    ) -> Arc<Batch> {
        let pending = if !self.gathering.is_empty() {
            &mut self.gathering
        } else if let Some(in_flight) = &mut self.in_flight {
            in_flight
        } else {
            return Arc::clone(&self.settled);
        };
        pending.transitions += 1;
        pending.undo.extend(unwritten);
        Arc::clone(&pending.batch)
    }

    /// Closes the gathering batch, if there is something to write, and begins the next one.
    pub(super) fn close_gathering(&mut self) -> Option<Closed> {
        if self.gathering.is_empty() {
            return None;
        }
        assert!(self.in_flight.is_none(), "two batches in flight");
        let next = BatchNumber(self.gathering.batch.number.0 + 1);
        let mut closing = std::mem::replace(&mut self.gathering, Pending::new(&self.host, next));
        let mut puts = Vec::with_capacity(closing.dirty.len());
        let mut removals = Vec::new();
        for dirty in &closing.dirty {
            let (name, table) = (self.state.name(dirty.key), self.state.table(dirty.key));
            match self.state.encode(dirty.key) {
                Some(record) => puts.push(Put { name, table, record }),
                None => removals.push(Removal { name, table }),
            }
        }
        closing.removed = removals.iter().map(|removal| removal.name).collect();
        let (batch, transitions) = (Arc::clone(&closing.batch), closing.transitions);
        let is_buffered = closing.is_buffered;
        self.in_flight = Some(closing);
        Some(Closed { batch, puts, removals, transitions, is_buffered })
    }

    /// Marks the batch in flight as durable. Returns it and the names that it removed.
    pub(super) fn settle(&mut self) -> (Arc<Batch>, Vec<RecordName>) {
        let settled = self.in_flight.take().expect("a batch is in flight");
        // A removed record has no generation, unless a later transition has recreated it.
        for Dirty { key, .. } in &settled.dirty {
            if self.generations.get(key) == Some(&settled.batch.number)
                && settled.removed.contains(&self.state.name(*key))
            {
                self.generations.remove(key);
            }
        }
        (settled.batch, settled.removed)
    }

    /// Rolls back the failed batch in flight and, unless `keep_gathering` is set, the gathering batch that
    /// builds on it. If part of the batch may have `landed` on disk, all of its records become suspects. The
    /// number of a rolled-back gathering batch is not reused, so batch numbers are unique within a boot.
    pub(super) fn fail(&mut self, landed: bool, keep_gathering: bool) -> Undone {
        self.failures += 1;
        let mut batches = SmallVec::new();
        let mut transitions = 0;
        if !keep_gathering && (self.gathering.transitions > 0 || !self.gathering.is_empty()) {
            let next = BatchNumber(self.gathering.batch.number.0 + 1);
            let gathering = std::mem::replace(&mut self.gathering, Pending::new(&self.host, next));
            transitions += gathering.transitions;
            batches.push(Arc::clone(&gathering.batch));
            self.roll_back(gathering, false);
        }
        let failed = self.in_flight.take().expect("a batch is in flight");
        transitions += failed.transitions;
        batches.insert(0, Arc::clone(&failed.batch));
        self.roll_back(failed, landed);
        Undone { batches, transitions, state_digest: self.state.digest() }
    }

    fn roll_back(&mut self, pending: Pending<S>, landed: bool) {
        for (_, undo) in pending.undo.into_iter().rev() {
            self.state.undo(undo);
        }
        let number = pending.batch.number;
        for dirty in pending.dirty.into_iter().rev() {
            if self.generations.get(&dirty.key) == Some(&number) {
                match dirty.before {
                    Some(before) => self.generations.insert(dirty.key, before),
                    None => self.generations.remove(&dirty.key),
                };
            }
            if landed || dirty.suspect {
                self.suspects.push(dirty.key);
            }
        }
    }

    /// Undoes the `cancelled` transitions of the batch in flight, and stops tracking that batch. Only for an
    /// injected bug.
    #[cfg(feature = "bugs")]
    pub(super) fn roll_back_cancelled(&mut self, cancelled: &[TransitionNumber]) {
        let in_flight = self.in_flight.take().expect("a batch is in flight");
        for (transition, undo) in in_flight.undo.into_iter().rev() {
            if cancelled.contains(&transition) {
                self.state.undo(undo);
            }
        }
    }

    /// Fails all waiting callers, because the writer has exited.
    pub(super) fn abandon(&mut self) {
        self.phase = Phase::Dead;
        if let Some(in_flight) = &self.in_flight {
            in_flight.batch.resolve(Outcome::Unscheduled);
        }
        self.gathering.batch.resolve(Outcome::Unscheduled);
    }
}
