//! The writer task of group commit, which writes batches to the record store one at a time.
//!
//! The writer closes the gathering batch and writes it outside the lock. If the write succeeds, the writer
//! releases the results to the waiting callers. If it fails, the writer undoes the transitions.
//!
//! A batch is written only after the previous one is durable or undone. However the task ends, all waiting
//! callers are woken.

use super::core::{ClosedBatch, Phase, Rollback};
use super::ticket::{Batch, Outcome};
use super::{Shared, State, WRITE_BEHIND_DELAY};
use crate::bugs::Bug;
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step};
use crate::store::{Backend, BatchError, count_records_by_table};
use crate::{locked, self_assert};
use std::sync::Arc;

/// The writer task's state. Dropping it fails all waiting callers and unlocks the directory.
pub(super) struct Writer<S: State> {
    /// The state shared with the callers. Its `core` holds the tables and the pending batches.
    pub(super) shared: Arc<Shared<S>>,
    pub(super) store: Backend,
}

impl<S: State> Drop for Writer<S> {
    fn drop(&mut self) {
        locked(&self.shared.core).abandon();
    }
}

/// Writes batches until the group commit is closed and nothing is pending, or until a transition panics.
pub(super) async fn run<S: State>(mut writer: Writer<S>) {
    loop {
        let batch_and_phase = writer.shared.lock().map(|mut core| {
            let closed = core.close_gathering();
            self_assert!(
                closed.is_none()
                    || core.suspect_records.is_empty()
                    || writer.shared.bugs.has(Bug::PartialUndo),
                "a batch omits the records of a failed one"
            );
            (closed, core.phase)
        });
        // With nothing to write, wait for work or exit. The lock fails if a transition has panicked.
        match batch_and_phase {
            Ok((Some(closed), _)) => writer.write(closed).await,
            Ok((None, Phase::Running)) => writer.shared.wake_writer.notified().await,
            Ok((None, _)) | Err(_) => return,
        }
    }
}

impl<S: State> Writer<S> {
    /// Writes one batch, and then releases or undoes it.
    async fn write(&mut self, closed: ClosedBatch) {
        // An injected bug can imitate write-behind caching. It marks the batch as buffered, and the write
        // then starts late.
        if closed.is_buffered {
            self.shared.host.sleep(WRITE_BEHIND_DELAY).await;
        }
        self.report_closed(&closed);
        if !self.shared.bugs.has(Bug::WatermarkInMemory) {
            self.store.raise_watermark(closed.watermark);
        }
        // With this injected bug, a cancelled caller lets later batches overtake this one.
        #[cfg(feature = "bugs")]
        if self.shared.bugs.has(Bug::CancelledCallerBreaksOrder) {
            return self.write_unserialised(closed).await;
        }
        let find_expired = || self.shared.lock().map(|mut core| core.give_up_expired()).unwrap_or_default();
        let write_result = self
            .store
            .write_batch(closed.batch.number, &closed.puts, &closed.removals, closed.room, &find_expired)
            .await;
        let record_counts = count_records_by_table(&closed.puts, &closed.removals);
        self.release_or_undo(&closed.batch, record_counts, write_result).await;
    }

    /// Releases a durable batch, or undoes a failed one. `record_counts` is the number of its records in each
    /// table, for observers.
    pub(super) async fn release_or_undo(
        &mut self,
        batch: &Batch,
        record_counts: Roles,
        write_result: Result<(), BatchError>,
    ) {
        match write_result {
            Ok(()) => {
                self.release(batch.number, record_counts);
                // The batch is already durable, so callers do not wait for the store's housekeeping.
                self.store.finish_batch().await;
            }
            Err(error) => {
                self_assert!(error.batch == batch.number);
                self.undo(error);
            }
        }
    }

    /// Reports the batch to observers: each record with the length of its value, or `None` if it is removed.
    fn report_closed(&self, closed: &ClosedBatch) {
        let written = closed.puts.iter().map(|put| (put.name, u32::try_from(put.record.value.len()).ok()));
        let removed = closed.removals.iter().map(|removal| (removal.name, None));
        let records: Vec<(RecordName, Option<u32>)> = written.chain(removed).collect();
        let batch = closed.batch.number;
        let transitions = closed.transition_count;
        self.shared.host.observe(CommitEvent::BatchClosed { batch, transitions, records: &records });
    }

    /// Marks the batch in flight as durable, and wakes the callers that wait for it.
    fn release(&self, batch: BatchNumber, record_counts: Roles) {
        let host = &self.shared.host;
        let Ok(mut core) = self.shared.lock() else { return };
        let (durable_batch, removed) = core.mark_durable();
        drop(core);
        self_assert!(durable_batch.number == batch, "another batch is released than was written");
        host.observe(CommitEvent::BatchDurable { batch });
        host.observe(CommitEvent::Step { step: Step::BeforeRelease, batch, roles: record_counts });
        durable_batch.resolve(Outcome::Durable { removed });
    }

    /// Rolls back the failed batch and the one gathering behind it, and fails the callers of both.
    fn undo(&self, error: BatchError) {
        let Ok(mut core) = self.shared.lock() else { return };
        // This injected bug fails to roll back the gathering batch.
        let keep_gathering = self.shared.bugs.has(Bug::PartialUndo);
        // If part of the batch may have reached the disk, `fail` notes that the state of its files is
        // unknown.
        let may_be_on_disk = error.landed;
        let Rollback { batches, transition_count: undone, state_digest } =
            core.fail(may_be_on_disk, keep_gathering);
        let error = Arc::new(error);
        core.latest_failure = Some(Arc::clone(&error));
        drop(core);
        self.shared.host.observe(CommitEvent::BatchFailed { batch: error.batch, undone, state_digest });
        for batch in batches {
            batch.resolve(Outcome::Failed(Arc::clone(&error)));
        }
    }
}
