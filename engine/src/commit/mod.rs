//! Group commit: makes many changes to an engine's in-memory tables durable with one write.
//!
//! Each entry of the tables is stored as one record.
//!
//! A *transition* is one atomic operation on the tables. [`GroupCommit::transact`] runs it under a lock, adds
//! the records that it changed to the *gathering* batch, and returns a [`Ticket`]: a future that yields the
//! transition's result once that is durable. One writer task takes each batch in turn and writes it to the
//! record store, outside the lock. While that batch is *in flight*, the next one gathers.
//!
//! A transition *stages* each change that it makes: it supplies the data that undoes the change if the batch
//! fails. A transition that changes no record has nothing to write, but it may have read a change that is not
//! durable yet. It therefore waits for the latest pending batch, if there is one.
//!
//! Batches are numbered. A record's *generation* is the number of the batch that wrote, or will write, its
//! current value.
//!
//! Group commit maintains five invariants:
//! - *Release.* No result is returned before its batch is durable, including refusals and results that wrote
//!   nothing.
//! - *Atomicity.* After any crash, each record is intact and has its previous or its new value. The store
//!   ensures this.
//! - *Order.* Each record's durable values follow the order in which the transitions took the lock, because
//!   one writer writes the batches in order.
//! - *Fail closed.* A failed batch fails and undoes every pending transition: its own, and those of the batch
//!   gathering behind it. The counter of failed batches rises by only one.
//! - *Latency.* A transition waits for at most two batch writes: the one in flight, then its own.
//!
//! A transition completes before [`GroupCommit::transact`] returns, so dropping its ticket only abandons the
//! wait.

mod core;
#[cfg(test)]
mod tests;
mod ticket;
#[cfg(feature = "bugs")]
mod unserialised;
mod writer;

pub use ticket::Ticket;

use crate::bugs::{Bug, Bugs};
use crate::host::disk::FileHandle;
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step, Table, TransitionNumber};
use crate::host::{Host, Unscheduled};
use crate::store::{Backend, BatchError, Expired, FileStore, Record, Watermark};
use crate::{locked, self_assert};
use core::{Core, PendingBatch, Phase, WriteReason};
use smallvec::SmallVec;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::time::Duration;
use ticket::PendingResult;
use tokio::sync::Notify;
use writer::Writer;

/// The limit on both the transitions and the records of one batch. Once it is reached, further transitions
/// are refused with [`CommitError::Overloaded`].
pub const BATCH_LIMIT: usize = 65_536;

/// How long the writer delays a buffered batch. Only an injected bug buffers.
const WRITE_BEHIND_DELAY: Duration = Duration::from_millis(500);

/// An engine's in-memory tables, as seen by group commit.
pub trait State: Send + 'static {
    /// Identifies a record in memory.
    type Key: Copy + Ord + Hash + Debug + Send + Sync + 'static;
    /// The data that `undo` needs to revert one staged effect.
    type Undo: Send + 'static;

    /// The record's table. Must not depend on the tables' current contents, because the record may have been
    /// removed.
    fn table(&self, key: Self::Key) -> Table;

    /// The record's name: [`crate::store::name::record_name`] of its storage key. Must not depend on the
    /// tables' current contents.
    fn name(&self, key: Self::Key) -> RecordName;

    /// The record's current value, or `None` if it was removed. Called under the lock when a batch closes,
    /// once for each changed record.
    fn encode(&self, key: Self::Key) -> Option<Record>;

    /// Reverts one effect. Called in reverse lock order, and within a transition in reverse order of staging.
    fn undo(&mut self, undo: Self::Undo);

    /// A digest of everything that a failed batch must restore. It is only reported in the event of a failed
    /// batch, so that the simulator can check that the rollback restored the tables.
    fn digest(&self) -> [u8; 32];

    /// How many more records the fullest table can hold. The store keeps the files of failed batches within this
    /// number, because an open would restore them.
    fn room(&self) -> usize {
        usize::MAX
    }

    /// Covers every message that the tables have forgotten. The store makes it durable before each batch, and a
    /// failed batch does not lower it.
    fn watermark(&self) -> Watermark {
        Watermark::default()
    }

    /// The records that protect nothing any more, whether or not the `pending` effects are undone. If the disk is full,
    /// the store deletes their files at once, so no later acceptance may rely on one without writing it again.
    fn give_up_expired(&mut self, _host: &Host, _pending: &[&Self::Undo]) -> Expired {
        Expired::default()
    }
}

/// Why a transition has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum CommitError {
    /// A batch that the result depends on could not be written. The transition is undone.
    #[error("the commit failed and was rolled back: {0}")]
    Failed(Arc<BatchError>),
    /// The machine shut down while the batch was pending, so it is unknown whether the batch is durable.
    #[error("the machine went down before the result was durable")]
    Unscheduled,
    /// Too many transitions or records wait for one batch: [`BATCH_LIMIT`]. Nothing was applied.
    #[error("the next batch is full with {limit} transitions or records; nothing was changed")]
    Overloaded { limit: usize },
}

/// What one transition stages while it holds the lock.
#[derive(Debug)]
pub(crate) struct Staging<'a, S: State> {
    transition: TransitionNumber,
    batch: BatchNumber,
    /// The records that it changed.
    staged: SmallVec<S::Key, 4>,
    /// The records that it read.
    read_keys: SmallVec<S::Key, 4>,
    /// The undo log of the gathering batch.
    undo: &'a mut Vec<(TransitionNumber, S::Undo)>,
    /// Undo entries of memory-only effects. They stay here until the transition stages a record, because a
    /// transition that stages none may join the batch in flight instead of the gathering one.
    memory_only_undo: SmallVec<S::Undo, 2>,
    /// Whether the result is returned without waiting for a batch; see [`Self::release_early`].
    releases_early: bool,
    /// Set by [`Self::write_behind`], for injected bugs.
    is_buffered: bool,
}

impl<'a, S: State> Staging<'a, S> {
    fn new(transition: TransitionNumber, gathering: &'a mut PendingBatch<S>) -> Self {
        Self {
            transition,
            batch: gathering.batch.number,
            staged: SmallVec::new(),
            read_keys: SmallVec::new(),
            undo: &mut gathering.undo,
            memory_only_undo: SmallVec::new(),
            releases_early: false,
            is_buffered: false,
        }
    }

    /// Adds the record of `key`, which the caller has changed in memory, to the gathering batch. The result
    /// depends on it. Several effects on one record may be staged; each is undone if the batch fails, and the
    /// record is written once.
    pub fn stage(&mut self, key: S::Key, undo: S::Undo) {
        let transition = self.transition;
        // The transition now belongs to the gathering batch, so its earlier memory-only effects move to that
        // batch's undo log.
        self.undo.extend(self.memory_only_undo.drain(..).map(|undo| (transition, undo)));
        self.staged.push(key);
        self.undo.push((self.transition, undo));
    }

    /// Stages a memory-only change that is never written. `undo` reverts it if the batch that the result
    /// waits for fails.
    pub(crate) fn stage_unwritten(&mut self, undo: S::Undo) {
        if self.staged.is_empty() {
            self.memory_only_undo.push(undo);
        } else {
            self.undo.push((self.transition, undo));
        }
    }

    /// Makes the result available without waiting for any batch. This is correct only if the result depends
    /// on no pending write. If the transition stages no record, its memory-only changes are then final.
    pub(crate) fn release_early(&mut self) {
        self.releases_early = true;
    }

    /// Like [`Self::release_early`], and also delays the batch's write by [`WRITE_BEHIND_DELAY`]. Only
    /// injected bugs call this.
    pub(crate) fn write_behind(&mut self) {
        self.releases_early = true;
        self.is_buffered = true;
    }

    /// Declares that the result depends on the record of `key`, or on its absence. This appears only in
    /// events, for the simulator to check. It does not change which batch the result waits for.
    pub fn depend_on(&mut self, key: S::Key) {
        self.read_keys.push(key);
    }

    /// This transition's number.
    pub const fn transition(&self) -> TransitionNumber {
        self.transition
    }

    /// The number of the gathering batch, which becomes the generation of a record staged now.
    pub const fn batch(&self) -> BatchNumber {
        self.batch
    }
}

/// Whether an injected bug returns the result of a transition that changed the records `staged` before it is
/// durable. A transition that changed no record counts as a refusal.
const fn bug_skips_wait<K>(bugs: Bugs, staged: &[K]) -> bool {
    bugs.has(Bug::EarlyRelease) || (bugs.has(Bug::EarlyReleaseOfRefusals) && staged.is_empty())
}

/// State shared by the callers and the writer.
struct Shared<S: State> {
    host: Host,
    bugs: Bugs,
    core: Mutex<Core<S>>,
    /// Wakes the writer when it has work or the last handle is dropped.
    wake_writer: Notify,
}

impl<S: State> Shared<S> {
    /// Locks the tables and the pending batches. If a transition panicked under the lock, its partial changes
    /// must not be written, so this fails with the same error as a shutdown.
    fn lock(&self) -> Result<MutexGuard<'_, Core<S>>, Unscheduled> {
        self.core.lock().map_err(|_| Unscheduled)
    }
}

/// Tells the writer to exit when the last [`GroupCommit`] clone is dropped. `Shared` cannot do that in its
/// own `drop`, because the writer keeps it alive.
struct ShutdownGuard<S: State> {
    shared: Arc<Shared<S>>,
    store_lock: FileHandle,
}

impl<S: State> Drop for ShutdownGuard<S> {
    fn drop(&mut self) {
        let mut core = locked(&self.shared.core);
        if core.phase == Phase::Running {
            core.phase = Phase::Closing;
        }
        drop(core);
        self.shared.wake_writer.notify_one();
        self.shared.host.expect_unlock(self.store_lock);
    }
}

/// An engine's tables behind a lock, and the single writer that makes them durable. Cheap to clone. When the
/// last clone is dropped, the writer writes what is pending and closes the store.
pub(crate) struct GroupCommit<S: State>(Arc<ShutdownGuard<S>>);

impl<S: State> Clone for GroupCommit<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: State> Debug for GroupCommit<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("GroupCommit")
    }
}

impl<S: State> GroupCommit<S> {
    /// Starts the writer task. `restored` lists every stored record that `state` holds, with the batch that
    /// wrote it.
    ///
    /// # Errors
    /// [`Unscheduled`] when the machine is going down.
    pub fn open(
        host: &Host,
        store: FileStore,
        state: S,
        restored: impl IntoIterator<Item = (S::Key, BatchNumber)>,
        bugs: Bugs,
    ) -> Result<Self, Unscheduled> {
        Self::open_on(host, Backend::Files(store), state, restored, bugs)
    }

    /// Like [`Self::open`], for either kind of store.
    pub(crate) fn open_on(
        host: &Host,
        store: Backend,
        state: S,
        restored: impl IntoIterator<Item = (S::Key, BatchNumber)>,
        bugs: Bugs,
    ) -> Result<Self, Unscheduled> {
        let core = Core::new(host, state, restored.into_iter().collect(), store.next_batch());
        let shared =
            Arc::new(Shared { host: host.clone(), bugs, core: Mutex::new(core), wake_writer: Notify::new() });
        let store_lock = store.lock();
        let writer = Writer { shared: Arc::clone(&shared), store };
        host.spawn_owner("commit-writer", store_lock, Box::pin(writer::run(writer)))?;
        Ok(Self(Arc::new(ShutdownGuard { shared, store_lock })))
    }

    fn shared(&self) -> &Arc<Shared<S>> {
        &self.0.shared
    }

    /// Runs one transition. `run` changes the tables, stages its changes and declares what it read. It must
    /// not block, and must stage every change, whether it is written or memory-only.
    ///
    /// # Errors
    /// [`Unscheduled`] when the machine is going down, or an earlier transition panicked: nothing was
    /// applied.
    pub(crate) fn transact<T>(
        &self,
        run: impl FnOnce(&mut S, &mut Staging<'_, S>) -> T,
    ) -> Result<Ticket<T>, Unscheduled> {
        self.transact_in_series(None, run)
    }

    /// Like [`Self::transact`], for a transition that must not outlive earlier ones whose results are still unknown.
    /// `failed_batches` is [`Self::persistence_failures`] from before the first of those. If a batch has failed since,
    /// this transition fails with it, and does not run.
    pub(crate) fn transact_in_series<T>(
        &self,
        failed_batches: Option<u64>,
        run: impl FnOnce(&mut S, &mut Staging<'_, S>) -> T,
    ) -> Result<Ticket<T>, Unscheduled> {
        let shared = self.shared();
        let mut guard = shared.lock()?;
        let core = &mut *guard;
        if core.phase == Phase::Stopped {
            return Err(Unscheduled);
        }
        if failed_batches.is_some_and(|earlier| earlier != core.failed_batches) {
            let failure = core.latest_failure.clone().expect("a batch has failed");
            return Ok(Ticket(Some(Err(CommitError::Failed(failure)))));
        }
        if core.gathering.is_full() {
            return Ok(Ticket(Some(Err(CommitError::Overloaded { limit: BATCH_LIMIT }))));
        }
        // A failed batch leaves its records suspect: their state on disk is unknown. No result may depend on
        // such a record, so the gathering batch rewrites them.
        for key in std::mem::take(&mut core.suspect_records) {
            core.mark_dirty(key, WriteReason::Suspect);
        }

        let transition = core.next_transition;
        core.next_transition.0 += 1;
        let mut staging = Staging::new(transition, &mut core.gathering);
        let value = run(&mut core.state, &mut staging);
        let Staging { staged, mut read_keys, memory_only_undo, releases_early, is_buffered, .. } = staging;

        // Add the changed records to the gathering batch.
        core.gathering.is_buffered |= is_buffered;
        staged.iter().for_each(|key| core.mark_dirty(*key, WriteReason::Changed));

        // Events report how many records of each table changed, and which generations the result depends on:
        // those of the records that it read or changed. Neither value affects the commit.
        let record_counts = Roles::of(staged.iter().map(|key| core.state.table(*key)));
        read_keys.extend(staged.iter().copied());
        let dependencies = core.generations_of(&mut read_keys);

        // Choose the batch that the result waits for.
        let batch = if releases_early || bug_skips_wait(shared.bugs, staged.as_slice()) {
            Arc::clone(&core.already_durable)
        } else {
            // The result waits for the latest pending batch: the gathering one, or else the one in flight.
            let batch = core.join_pending(memory_only_undo.into_iter().map(|undo| (transition, undo)));
            let first_uncovered = if batch.is_pending() {
                BatchNumber(batch.number.0 + 1)
            } else {
                core.gathering.batch.number
            };
            self_assert!(
                dependencies.iter().all(|(_, generation)| *generation < first_uncovered),
                "a result depends on a later batch than it waits for"
            );
            batch
        };
        if !staged.is_empty() {
            let step = CommitEvent::Step {
                step: Step::Gathering,
                batch: core.gathering.batch.number,
                roles: record_counts,
            };
            shared.host.observe(step);
        }

        // A writer with a batch in flight finds the gathering batch by itself afterwards.
        let writer_needs_waking = !core.gathering.is_empty() && core.in_flight.is_none();
        drop(guard);
        if writer_needs_waking {
            shared.wake_writer.notify_one();
        }
        let pending_result =
            PendingResult { batch, bugs: shared.bugs, transition, dependencies, waker_index: None, value };
        Ok(Ticket(Some(Ok(pending_result))))
    }

    /// Reads the in-memory tables, including effects that are not yet durable.
    pub fn read<T>(&self, inspect: impl FnOnce(&S) -> T) -> T {
        inspect(&locked(&self.shared().core).state)
    }

    /// Returns a function that calls `inspect` with the in-memory tables and the number of failed batches. It
    /// neither keeps the engine alive nor blocks: it returns `None` while the lock is held and after the
    /// engine is dropped.
    pub fn watch<T, L: Fn(&S, u64) -> T>(&self, inspect: L) -> impl Fn() -> Option<T> + use<S, T, L> {
        let shared = Arc::downgrade(self.shared());
        move || {
            let shared = shared.upgrade()?;
            let core = match shared.core.try_lock() {
                Ok(core) => core,
                Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
                Err(TryLockError::WouldBlock) => return None,
            };
            Some(inspect(&core.state, core.failed_batches))
        }
    }

    /// Number of batches that failed in this boot (counter `persistence_failure`).
    pub(crate) fn persistence_failures(&self) -> u64 {
        locked(&self.shared().core).failed_batches
    }
}
