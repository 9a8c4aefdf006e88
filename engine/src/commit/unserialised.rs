//! The injected bug `cancelled-caller-breaks-order`: the writer stops waiting for a write whose caller has
//! cancelled.
//!
//! A correct writer finishes each batch before it starts the next. With this bug, it races the write against
//! the cancellation of any of the batch's transitions.
//!
//! Compiled only with the `bugs` feature, and reached only if that bug is enabled.

use super::State;
use super::core::ClosedBatch;
use super::ticket::Outcome;
use super::writer::Writer;
use crate::store::{Expired, count_records_by_table};
use futures_util::FutureExt;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::oneshot;

impl<S: State> Writer<S> {
    /// Writes a batch on a separate task. If one of its callers cancels, the writer undoes the cancelled
    /// transitions in memory and moves on, so the write may land after those of later batches.
    pub(super) async fn write_unserialised(&mut self, closed: ClosedBatch) {
        let record_counts = count_records_by_table(&closed.puts, &closed.removals);
        let batch = Arc::clone(&closed.batch);
        // The task may outlive this call, so it writes through a copy of the store and sends that back.
        let mut store_copy = self.store.clone();
        let (result_sender, result_receiver) = oneshot::channel();
        let write_task = async move {
            let ClosedBatch { batch, puts, removals, room, .. } = closed;
            let result =
                store_copy.write_batch(batch.number, &puts, &removals, room, &Expired::default).await;
            // The send fails if the writer has moved on. This task then completes the batch itself.
            if let Err((mut store_copy, result)) = result_sender.send((store_copy, result)) {
                batch.resolve(match result {
                    Ok(()) => {
                        Outcome::Durable { removed: removals.iter().map(|removal| removal.name).collect() }
                    }
                    Err(error) => Outcome::Failed(Arc::new(error)),
                });
                // Create the markers of new records, and delete the files of removed ones.
                store_copy.finish_batch().await;
            }
        };
        // Spawning fails if the machine is shutting down.
        if self.shared.host.spawn("unserialised-write", write_task).is_err() {
            return;
        }
        let mut write_finished = result_receiver.fuse();
        let mut caller_gone = pin!(batch.wait_for_cancellation().fuse());
        // If the write ends first, adopt the copy's state and go on as the correct writer does.
        futures_util::select_biased! {
            received = write_finished => if let Ok((store_copy, result)) = received {
                self.store = store_copy;
                self.release_or_undo(&batch, record_counts, result).await;
            },
            cancelled = caller_gone => {
                if let Ok(mut core) = self.shared.lock() {
                    core.roll_back_cancelled(&cancelled);
                }
            }
        }
    }
}
