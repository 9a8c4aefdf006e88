//! Group commit: many transitions, one write.
//!
//! Promise, as five invariants:
//! - *Release.* No result is returned before its batch is durable, refusals and results that wrote nothing included.
//! - *Atomicity.* Each record is whole at its previous or its new value after any crash (the store's part).
//! - *Order.* Each record's durable values follow lock order: one writer writes the batches in order.
//! - *Fail closed.* A failed batch fails and undoes every pending transition: its own, and those of the batch
//!   gathering on top of it. It is counted once.
//! - *Latency.* A transition waits for at most two batch writes: the one in flight, then its own.
//!
//! A transition runs to its end before [`GroupCommit::transact`] returns; dropping its [`Ticket`] abandons the wait and
//! nothing else. No write runs under the lock.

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

/// The most transitions that wait for one batch, and the most records that one batch holds before it takes no further
/// transition. One that comes later is refused with [`CommitError::Overloaded`].
pub const BATCH_LIMIT: usize = 65_536;

/// How long a store that buffers keeps what it was given, as only an engine with an injected bug lets it.
const WRITE_BEHIND: Duration = Duration::from_millis(500);

/// An engine's tables in memory, as group commit needs them.
pub trait State: Send + 'static {
    /// Names one record in memory.
    type Key: Copy + Ord + Hash + Debug + Send + Sync + 'static;
    /// Takes back one staged effect: what `undo` needs to restore the tables to what they were before it.
    type Undo: Send + 'static;

    /// Whose record it is. Must not depend on what the tables hold now: the record may have been removed.
    fn table(&self, key: Self::Key) -> Table;

    /// The record's name: [`crate::store::name::record_name`] of its storage key. Must not depend on what the tables
    /// hold now.
    fn name(&self, key: Self::Key) -> RecordName;

    /// The record as it is now; `None` where it is removed. Called once for each record that changed, when its batch
    /// closes, under the lock.
    fn encode(&self, key: Self::Key) -> Option<Record>;

    /// Takes back one effect. Called in reverse lock order, and within a transition in reverse order of staging.
    fn undo(&mut self, undo: Self::Undo);

    /// A digest of everything that a failed batch must restore.
    fn digest(&self) -> [u8; 32];
}

/// Why a transition that was applied, or should have been, has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum CommitError {
    /// A batch that the result depends on could not be written. The transition is undone.
    #[error("the commit failed and was rolled back: {0}")]
    Failed(Arc<BatchError>),
    /// The machine went down before the batch was durable: nobody knows whether it is.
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
    /// Effects that are not written, as long as no effect that is came before or after them.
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

    /// The tables were changed in memory alone, and this change is not to be written: `undo` takes it back if the result
    /// fails with the batch that it waits for.
    pub fn stage_unwritten(&mut self, undo: S::Undo) {
        if self.staged.is_empty() {
            self.unwritten.push(undo);
        } else {
            self.undo.push((self.transition, undo));
        }
    }

    /// The result is returned before anything is durable: only an engine with an injected bug does this.
    pub(crate) fn release_early(&mut self) {
        self.releases_early = true;
    }

    /// The same, and the batch waits in the process for [`WRITE_BEHIND`] before it is written.
    pub(crate) fn buffer(&mut self) {
        self.releases_early = true;
        self.is_buffered = true;
    }

    /// The result was computed from the record of `key`, whether it is there or not.
    pub fn depend_on(&mut self, key: S::Key) {
        self.depends.push(key);
    }

    /// This transition's number.
    pub const fn transition(&self) -> TransitionNumber {
        self.transition
    }

    /// The number of the gathering batch: what a record staged now will carry.
    pub const fn batch(&self) -> BatchNumber {
        self.batch
    }
}

/// Everything that the callers and the writer of one life share.
struct Shared<S: State> {
    host: Host,
    bugs: Bugs,
    core: Mutex<Core<S>>,
    /// The writer has work, or nobody is left to bring any.
    work: Notify,
}

impl<S: State> Shared<S> {
    /// The core, unless a transition panicked while it held the lock: what it left is not to be written.
    fn lock(&self) -> Result<MutexGuard<'_, Core<S>>, Unscheduled> {
        self.core.lock().map_err(|_| Unscheduled)
    }
}

/// Ends the writer once nobody is left who could bring it work.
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

/// One engine's tables behind one lock, and the one writer that makes them durable. Cheap to clone. When the last clone
/// is dropped the writer writes what is still pending and gives the store up.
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
    /// Starts the one writer of this life. `restored` names every record of the store that `state` holds, with the
    /// batch that wrote it.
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

    /// Runs one transition: `run` applies its effect to the tables, stages what it changed and says what it read. It
    /// must not wait for anything, and must leave the tables as they were if it stages nothing.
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
        // Nothing may depend on a record whose place on the disk is unknown: the gathering batch writes it anew.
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
        let waiting = Waiting { batch, bugs: shared.bugs, transition, depends, place: None, value };
        Ok(Ticket(Some(Ok(waiting))))
    }

    /// Looks at the tables as they are in memory, staged effects included.
    pub fn read<T>(&self, look: impl FnOnce(&S) -> T) -> T {
        look(&locked(&self.0.0.core).state)
    }

    /// Gives what looks at the tables as they are in memory, and at how many batches failed, and neither keeps them nor waits
    /// for them: `None` while a transition holds the lock, and once the engine is gone.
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

    /// Batches of this life that failed, each counted once (counter `persistence_failure`).
    #[cfg(test)]
    pub(crate) fn persistence_failures(&self) -> u64 {
        locked(&self.0.0.core).failures
    }
}
