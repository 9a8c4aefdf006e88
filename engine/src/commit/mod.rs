//! Group commit: many transitions, one write.
//!
//! It maintains five invariants:
//! - *Release.* No result is returned before its batch is durable, including refusals and results that wrote
//!   nothing.
//! - *Atomicity.* After any crash, each record is intact and has its previous or its new value. The store
//!   ensures this.
//! - *Order.* Each record's durable values follow lock order, because one writer writes the batches in order.
//! - *Fail closed.* A failed batch fails and undoes every pending transition: its own, and those of the batch
//!   gathering behind it. This counts as one failure.
//! - *Latency.* A transition waits for at most two batch writes: the one in flight, then its own.
//!
//! A transition is one atomic operation on the in-memory tables. It completes before
//! [`GroupCommit::transact`] returns, so dropping its [`Ticket`] only abandons the wait. No write runs under
//! the lock.

mod core;
#[cfg(test)]
mod tests;
mod ticket;
#[cfg(feature = "bugs")]
mod unserialised;
mod writer;

pub use ticket::Ticket;

use crate::bugs::{Bug, Bugs};
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step, Table, TransitionNumber};
use crate::host::{Host, Unscheduled};
use crate::locked;
use crate::store::{BatchError, FileStore, Record};
use core::{Core, Phase};
use smallvec::SmallVec;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::time::Duration;
use ticket::Waiting;
use tokio::sync::Notify;
use writer::Writer;

/// The limit on both the transitions and the records of one batch. Once it is reached, further transitions
/// are refused with [`CommitError::Overloaded`].
pub const BATCH_LIMIT: usize = 65_536;

/// How long the writer delays a buffered batch. Only an injected bug buffers.
const WRITE_BEHIND: Duration = Duration::from_millis(500);

/// An engine's in-memory tables, as seen by group commit.
pub trait State: Send + 'static {
    /// Identifies a record in memory.
    type Key: Copy + Ord + Hash + Debug + Send + Sync + 'static;
    /// The data that `undo` needs to revert one staged effect.
    type Undo: Send + 'static;

    /// The record's table. Must not depend on the tables' current contents, because the record may have been
    /// removed.
    fn table(&self, key: Self::Key) -> Table;

    /// The record's name: [`crate::store::name::record_name`] of its storage key. Must not depend on what the tables
    /// hold now.
    fn name(&self, key: Self::Key) -> RecordName;

    /// The record's current value, or `None` if it was removed. Called under the lock when a batch closes,
    /// once for each changed record.
    fn encode(&self, key: Self::Key) -> Option<Record>;

    /// Reverts one effect. Called in reverse lock order, and within a transition in reverse order of staging.
    fn undo(&mut self, undo: Self::Undo);

    /// A digest of everything that a failed batch must restore.
    fn digest(&self) -> [u8; 32];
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
pub struct Staging<'a, S: State> {
    transition: TransitionNumber,
    batch: BatchNumber,
    staged: SmallVec<[S::Key; 4]>,
    depends: SmallVec<[S::Key; 4]>,
    undo: &'a mut Vec<(TransitionNumber, S::Undo)>,
    /// Undo entries of memory-only effects. They stay here until the transition stages a written effect.
    unwritten: SmallVec<[S::Undo; 2]>,
    releases_early: bool,
    is_buffered: bool,
}

impl<S: State> Staging<'_, S> {
    /// The record of `key` was changed in memory and is to be written by the gathering batch. The result depends on
    /// it. Several effects on one record may be staged; each is undone, and the record is written once.
    pub fn stage(&mut self, key: S::Key, undo: S::Undo) {
        let transition = self.transition;
        self.undo.extend(self.unwritten.drain(..).map(|undo| (transition, undo)));
        self.staged.push(key);
        self.undo.push((self.transition, undo));
    }

    /// Stages a memory-only change that is never written. `undo` reverts it if the batch that the result
    /// waits for fails.
    pub fn stage_unwritten(&mut self, undo: S::Undo) {
        if self.staged.is_empty() {
            self.unwritten.push(undo);
        } else {
            self.undo.push((self.transition, undo));
        }
    }

    /// Returns the result before anything is durable. Only for injected bugs.
    pub(crate) fn release_early(&mut self) {
        self.releases_early = true;
    }

    /// Like [`Self::release_early`], and also delays the batch's write by [`WRITE_BEHIND`].
    pub(crate) fn buffer(&mut self) {
        self.releases_early = true;
        self.is_buffered = true;
    }

    /// Declares that the result depends on the record of `key`, or on its absence.
    pub fn depend_on(&mut self, key: S::Key) {
        self.depends.push(key);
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

/// State shared by the callers and the writer.
struct Shared<S: State> {
    host: Host,
    bugs: Bugs,
    core: Mutex<Core<S>>,
    /// Wakes the writer when it has work or the last handle is dropped.
    work: Notify,
}

impl<S: State> Shared<S> {
    /// Locks the core. Fails if a transition panicked under the lock, because its partial changes must not be
    /// written.
    fn lock(&self) -> Result<MutexGuard<'_, Core<S>>, Unscheduled> {
        self.core.lock().map_err(|_| Unscheduled)
    }
}

/// Tells the writer to exit when the last [`GroupCommit`] clone is dropped.
struct Handle<S: State>(Arc<Shared<S>>);

impl<S: State> Drop for Handle<S> {
    fn drop(&mut self) {
        let mut core = locked(&self.0.core);
        if core.phase == Phase::Running {
            core.phase = Phase::Closing;
        }
        drop(core);
        self.0.work.notify_one();
    }
}

/// An engine's tables behind a lock, and the single writer that makes them durable. Cheap to clone. When the
/// last clone is dropped, the writer writes what is pending and closes the store.
pub struct GroupCommit<S: State>(Arc<Handle<S>>);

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
        let core = Core::new(host, state, restored.into_iter().collect(), store.next_batch());
        let shared =
            Arc::new(Shared { host: host.clone(), bugs, core: Mutex::new(core), work: Notify::new() });
        let writer = Writer { shared: Arc::clone(&shared), store };
        host.spawn("commit-writer", writer::run(writer))?;
        Ok(Self(Arc::new(Handle(shared))))
    }

    /// Runs one transition. `run` changes the tables, stages its changes and declares what it read. It must
    /// not block, and must leave the tables unchanged if it stages nothing.
    ///
    /// # Errors
    /// [`Unscheduled`] when the machine is going down, or an earlier transition panicked: nothing was applied.
    pub fn transact<T>(
        &self,
        run: impl FnOnce(&mut S, &mut Staging<'_, S>) -> T,
    ) -> Result<Ticket<T>, Unscheduled> {
        let shared = &self.0.0;
        let mut guard = shared.lock()?;
        let core = &mut *guard;
        if core.phase == Phase::Dead {
            return Err(Unscheduled);
        }
        if core.gathering.is_full() {
            return Ok(Ticket(Some(Err(CommitError::Overloaded { limit: BATCH_LIMIT }))));
        }
        // No result may depend on a record whose state on disk is unknown, so the gathering batch rewrites
        // those.
        for key in std::mem::take(&mut core.suspects) {
            core.mark_dirty(key, true);
        }
        let transition = core.next_transition;
        core.next_transition.0 += 1;
        let mut staging = Staging {
            transition,
            batch: core.gathering.batch.number,
            staged: SmallVec::new(),
            depends: SmallVec::new(),
            undo: &mut core.gathering.undo,
            unwritten: SmallVec::new(),
            releases_early: false,
            is_buffered: false,
        };
        let value = run(&mut core.state, &mut staging);
        let Staging { staged, mut depends, unwritten, releases_early, is_buffered, .. } = staging;
        core.gathering.is_buffered |= is_buffered;
        staged.iter().for_each(|key| core.mark_dirty(*key, false));
        let roles = Roles::of(staged.iter().map(|key| core.state.table(*key)));
        depends.extend(staged.iter().copied());
        let depends = core.generations_of(&mut depends);
        let batch = if releases_early
            || shared.bugs.has(Bug::EarlyRelease)
            || (shared.bugs.has(Bug::EarlyReleaseOfRefusals) && staged.is_empty())
        {
            Arc::clone(&core.settled)
        } else {
            core.join_pending(unwritten.into_iter().map(|undo| (transition, undo)))
        };
        if !staged.is_empty() {
            let step = CommitEvent::Step { step: Step::Gathering, batch: core.gathering.batch.number, roles };
            shared.host.observe(step);
        }
        let wake = !core.gathering.is_empty() && core.in_flight.is_none();
        drop(guard);
        if wake {
            shared.work.notify_one();
        }
        let waiting = Waiting { batch, bugs: shared.bugs, transition, depends, waker_index: None, value };
        Ok(Ticket(Some(Ok(waiting))))
    }

    /// Reads the in-memory tables, including effects that are not yet durable.
    pub fn read<T>(&self, look: impl FnOnce(&S) -> T) -> T {
        look(&locked(&self.0.0.core).state)
    }

    /// Returns a function that calls `look` with the in-memory tables and the number of failed batches. It
    /// neither keeps the engine alive nor blocks: it returns `None` while the lock is held and after the
    /// engine is dropped.
    pub fn watch<T, L: Fn(&S, u64) -> T>(&self, look: L) -> impl Fn() -> Option<T> + use<S, T, L> {
        let shared = Arc::downgrade(&self.0.0);
        move || {
            let shared = shared.upgrade()?;
            let core = match shared.core.try_lock() {
                Ok(core) => core,
                Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
                Err(TryLockError::WouldBlock) => return None,
            };
            Some(look(&core.state, core.failures))
        }
    }

    /// Number of batches that failed in this boot (counter `persistence_failure`).
    pub(crate) fn persistence_failures(&self) -> u64 {
        locked(&self.0.0.core).failures
    }
}
