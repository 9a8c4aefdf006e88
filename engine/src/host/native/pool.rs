//! Runs a job on tokio's blocking pool, or makes sure that it never runs.
//!
//! If the system refuses a thread while the pool has a busy one, tokio queues the job and does not try again. The
//! busy thread may belong to a task of the application that never ends. A *watcher* thread therefore submits each
//! job again for as long as it has not started. A timer could not do that, because an idle runtime fires none.

use crate::locked;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Condvar, Mutex, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

const RESUBMIT_INTERVAL: Duration = Duration::from_millis(500);

/// Tokio's queue owns it, so a runtime that shuts down drops it.
struct QueuedJob {
    runtime: Handle,
    /// `None` once it has started.
    job: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

impl QueuedJob {
    fn submit(self: &Arc<Self>) {
        let queued = Arc::clone(self);
        let run = move || {
            if let Some(job) = queued.take() {
                job();
            }
        };
        // Tokio panics if it has no thread at all, but leaves the job in its queue, where a later thread would
        // find it.
        if catch_unwind(AssertUnwindSafe(|| self.runtime.spawn_blocking(run))).is_err() {
            drop(self.take());
        }
    }

    fn take(&self) -> Option<Box<dyn FnOnce() + Send>> {
        locked(&self.job).take()
    }
}

struct Watcher {
    has_thread: bool,
    /// The jobs that may not have started, oldest first.
    jobs: VecDeque<Weak<QueuedJob>>,
}

static WATCHER: Mutex<Watcher> = Mutex::new(Watcher { has_thread: false, jobs: VecDeque::new() });
static HAS_JOBS: Condvar = Condvar::new();

/// Returns `false` if the system refuses the watcher's thread.
fn watch(job: &Arc<QueuedJob>) -> bool {
    let mut watcher = locked(&WATCHER);
    if !watcher.has_thread {
        let thread = std::thread::Builder::new().name("groundhog-watch".into());
        if thread.spawn(resubmit_waiting_jobs).is_err() {
            return false;
        }
        watcher.has_thread = true;
    }
    if watcher.jobs.is_empty() {
        HAS_JOBS.notify_one();
    }
    while watcher.jobs.pop_front_if(|job| job.strong_count() == 0).is_some() {}
    watcher.jobs.push_back(Arc::downgrade(job));
    true
}

fn resubmit_waiting_jobs() {
    loop {
        drop(HAS_JOBS.wait_while(locked(&WATCHER), |watcher| watcher.jobs.is_empty()));
        std::thread::sleep(RESUBMIT_INTERVAL);
        // A job's destructor can start another job, so the watcher must be unlocked while one may run.
        let jobs = std::mem::take(&mut locked(&WATCHER).jobs);
        for job in jobs.iter().filter_map(Weak::upgrade) {
            let is_waiting = locked(&job.job).is_some();
            if is_waiting {
                watch(&job);
                job.submit();
            }
        }
    }
}

/// Drops `job` without running it if the pool has no thread and the system refuses one, or if the runtime has shut
/// down.
pub(super) fn start(runtime: &Handle, job: impl FnOnce() + Send + 'static) {
    let job = Arc::new(QueuedJob { runtime: runtime.clone(), job: Mutex::new(Some(Box::new(job))) });
    if watch(&job) {
        job.submit();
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
