//! The injected bug `cancelled-caller-breaks-order`: the writer stops waiting for a write whose caller has
//! cancelled.
//!
//! Compiled only with the `bugs` feature, and reached only if that bug is enabled.

use super::State;
use super::core::Closed;
use super::ticket::Outcome;
use super::writer::Writer;
use crate::store::roles;
use futures_util::FutureExt;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::oneshot;

impl<S: State> Writer<S> {
    /// Writes a batch on a separate task. If one of its callers cancels, the writer undoes the cancelled
    /// transitions in memory and moves on, so the write may land after those of later batches.
    pub(super) async fn write_unserialised(&mut self, closed: Closed) {
        let roles = roles(&closed.puts, &closed.removals);
        let batch = Arc::clone(&closed.batch);
        let mut second_store = self.store.clone();
        let (done, written) = oneshot::channel();
        let write = async move {
            let Closed { batch, puts, removals, .. } = closed;
            let result = second_store.write_batch(batch.number, &puts, &removals).await;
            if let Err((mut second_store, result)) = done.send((second_store, result)) {
                batch.resolve(match result {
                    Ok(()) => {
                        Outcome::Durable { removed: removals.iter().map(|removal| removal.name).collect() }
                    }
                    Err(error) => Outcome::Failed(Arc::new(error)),
                });
                second_store.finish_batch().await;
            }
        };
        if self.shared.host.spawn("unserialised-write", write).is_err() {
            return;
        }
        let mut written = written.fuse();
        let mut caller_gone = pin!(batch.caller_gone().fuse());
        futures_util::select_biased! {
            result = written => if let Ok((second_store, result)) = result {
                self.store = second_store;
                self.end(&batch, roles, result).await;
            },
            cancelled = caller_gone => {
                if let Ok(mut core) = self.shared.lock() {
                    core.roll_back_cancelled(&cancelled);
                }
            }
        }
    }
}
