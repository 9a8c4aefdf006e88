//! The writer task: closes the gathering batch, writes it outside the lock, and then releases or undoes it.
//!
//! A batch is written only after the previous one is durable or undone. However the task ends, all waiting
//! callers are woken.

use super::core::{Closed, Phase, Undone};
use super::ticket::{Batch, Outcome};
use super::{Shared, State, WRITE_BEHIND};
use crate::bugs::Bug;
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step};
use crate::locked;
use crate::store::{BatchError, FileStore, roles};
use std::sync::Arc;

/// The writer task's state. Dropping it fails all waiting callers and unlocks the directory.
pub(super) struct Writer<S: State> {
    pub(super) shared: Arc<Shared<S>>,
    pub(super) store: FileStore,
}

impl<S: State> Drop for Writer<S> {
    fn drop(&mut self) {
        locked(&self.shared.core).abandon();
        self.store.close();
    }
}

/// The writer's task.
pub(super) async fn run<S: State>(mut writer: Writer<S>) {
    loop {
        let next = writer.shared.lock().map(|mut core| (core.close_gathering(), core.phase));
        match next {
            Ok((Some(closed), _)) => writer.write(closed).await,
            Ok((None, Phase::Running)) => writer.shared.work.notified().await,
            Ok((None, _)) | Err(_) => return,
        }
    }
}

impl<S: State> Writer<S> {
    async fn write(&mut self, closed: Closed) {
        if closed.is_buffered {
            self.shared.host.sleep(WRITE_BEHIND).await;
        }
        self.report_closed(&closed);
        #[cfg(feature = "bugs")]
        if self.shared.bugs.has(Bug::CancelledCallerBreaksOrder) {
            return self.write_unserialised(closed).await;
        }
        let written = self.store.write_batch(closed.batch.number, &closed.puts, &closed.removals).await;
        self.end(&closed.batch, roles(&closed.puts, &closed.removals), written).await;
    }

    /// Releases a durable batch, or undoes a failed one.
    pub(super) async fn end(&mut self, batch: &Batch, roles: Roles, written: Result<(), BatchError>) {
        match written {
            Ok(()) => {
                self.release(batch.number, roles);
                self.store.finish_batch().await;
            }
            Err(error) => self.undo(error),
        }
    }

    fn report_closed(&self, closed: &Closed) {
        let written = closed.puts.iter().map(|put| (put.name, u32::try_from(put.record.value.len()).ok()));
        let removed = closed.removals.iter().map(|removal| (removal.name, None));
        let records: Vec<(RecordName, Option<u32>)> = written.chain(removed).collect();
        let (batch, transitions) = (closed.batch.number, closed.transitions);
        self.shared.host.observe(CommitEvent::BatchClosed { batch, transitions, records: &records });
    }

    fn release(&self, batch: BatchNumber, roles: Roles) {
        let host = &self.shared.host;
        let Ok(mut core) = self.shared.lock() else { return };
        let (settled, removed) = core.settle();
        drop(core);
        host.observe(CommitEvent::BatchDurable { batch });
        host.observe(CommitEvent::Step { step: Step::BeforeRelease, batch, roles });
        settled.resolve(Outcome::Durable { removed });
    }

    fn undo(&self, error: BatchError) {
        let Ok(mut core) = self.shared.lock() else { return };
        let keep_gathering = self.shared.bugs.has(Bug::PartialUndo);
        let Undone { batches, transitions: undone, state_digest } = core.fail(error.landed, keep_gathering);
        drop(core);
        self.shared.host.observe(CommitEvent::BatchFailed { batch: error.batch, undone, state_digest });
        let error = Arc::new(error);
        for batch in batches {
            batch.resolve(Outcome::Failed(Arc::clone(&error)));
        }
    }
}
