//! Runs a job on tokio's blocking pool, or makes sure that it never runs.

use crate::locked;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// Drops `job` without running it if the system refuses a thread, or if the runtime has shut down.
pub(super) fn start(runtime: &Handle, job: impl FnOnce() + Send + 'static) {
    let job = Arc::new(Mutex::new(Some(job)));
    let queued = Arc::clone(&job);
    let run_queued = move || {
        let job = locked(&queued).take();
        if let Some(job) = job {
            job();
        }
    };
    // Tokio panics if it gets no thread, but leaves the job in its queue, where a later thread would find it.
    if catch_unwind(AssertUnwindSafe(|| runtime.spawn_blocking(run_queued))).is_err() {
        drop(locked(&job).take());
    }
}

/// Like [`start`], and waits for the result. Returns `None` if `job` was dropped.
pub(super) async fn run<T: Send + 'static>(
    runtime: &Handle,
    job: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (sender, result) = oneshot::channel();
    start(runtime, move || _ = sender.send(catch_unwind(AssertUnwindSafe(job))));
    Some(result.await.ok()?.unwrap_or_else(|panic| resume_unwind(panic)))
}
