//! An in-memory machine with manually advanced time, for testing an engine without real waits.
//!
//! It is deterministic: the same calls give the same run. Timers fire in order, and every runnable task runs
//! until it blocks before time advances.

mod content;
pub(super) mod disk;
#[cfg(test)]
mod tests;

use super::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, FileHandle};
use super::{Host, Machine, Unscheduled};
use crate::locked;
use crate::units::{MonotonicNs, WallMs};
use bytes::Bytes;
use disk::{Disk, Failure};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use tokio::sync::oneshot;

const NS_PER_MS: u64 = 1_000_000;

type Task = BoxFuture<'static, ()>;

/// A deterministic [`Machine`] with an in-memory disk and manually advanced clocks.
#[derive(Default)]
pub struct MemoryMachine {
    state: Mutex<State>,
    /// The running tasks. This lock is held while they are polled, so a task that spawns another would
    /// deadlock on it. New tasks are queued in `State::spawned` instead.
    tasks: Mutex<FuturesUnordered<Task>>,
}

#[derive(Default)]
struct State {
    disk: Disk,
    now: MonotonicNs,
    /// The value that the wall clock was last set to.
    wall_when_set: WallMs,
    /// The monotonic time at which that happened.
    monotonic_when_set: MonotonicNs,
    /// Tasks that have not been polled yet.
    spawned: Vec<Task>,
    /// Pending timers, keyed by their due time and then by their number in order of creation.
    timers: BTreeMap<(MonotonicNs, u64), oneshot::Sender<()>>,
    timers_created: u64,
}

impl MemoryMachine {
    /// A machine with an empty disk, and with both clocks at zero.
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Returns a [`Host`] for this machine.
    pub fn host(self: &Arc<Self>) -> Host {
        Host::new(Arc::clone(self) as Arc<dyn Machine>)
    }

    /// Steps the wall clock forward or back.
    pub fn set_wall(&self, now: WallMs) {
        let mut state = locked(&self.state);
        state.wall_when_set = now;
        state.monotonic_when_set = state.now;
    }

    /// Advances both clocks, firing the timers that become due.
    pub fn pass(&self, duration: Duration) {
        let deadline = locked(&self.state).now.plus(duration);
        while self.fire_next_timer(deadline) {}
        locked(&self.state).now = deadline;
    }

    /// Advances time to the next timer and fires it. Returns `false` if there is none.
    pub fn pass_to_next(&self) -> bool {
        let fired = self.fire_next_timer(MonotonicNs(u64::MAX));
        self.settle();
        fired
    }

    /// Runs all tasks until they block, without advancing time.
    pub fn settle(&self) {
        self.pass(Duration::ZERO);
    }

    /// Polls tasks until none is runnable.
    fn run_until_idle(&self) {
        let mut tasks = locked(&self.tasks);
        let wake_flag = Arc::new(WakeFlag(AtomicBool::new(false)));
        let waker = Waker::from(Arc::clone(&wake_flag));
        loop {
            tasks.extend(std::mem::take(&mut locked(&self.state).spawned));
            let polled = tasks.poll_next_unpin(&mut Context::from_waker(&waker));
            let task_finished = matches!(polled, Poll::Ready(Some(())));
            // `Pending` does not prove that all tasks are blocked, because `FuturesUnordered` can yield while
            // some are runnable. It then wakes its caller, which sets the flag.
            let task_woken = wake_flag.0.swap(false, Ordering::Relaxed);
            if !task_finished && !task_woken && locked(&self.state).spawned.is_empty() {
                return;
            }
        }
    }

    /// Simulates a process crash, which drops all tasks. The disk keeps everything that was written.
    pub fn crash(&self) {
        self.end_tasks();
        locked(&self.state).disk.crash();
    }

    /// Simulates the worst power failure: all tasks are dropped, and the disk keeps only what was flushed.
    pub fn lose_power(&self) {
        self.end_tasks();
        locked(&self.state).disk.lose_power();
    }

    fn end_tasks(&self) {
        // Drop the tasks outside the locks, because their destructors may lock the state.
        let tasks = std::mem::take(&mut *locked(&self.tasks));
        let (spawned, timers) = {
            let mut state = locked(&self.state);
            (std::mem::take(&mut state.spawned), std::mem::take(&mut state.timers))
        };
        drop((tasks, spawned, timers));
    }

    /// Makes the next `operation` (`write`, `flush`, `rename`, `flush directory`, ...) on a path that
    /// contains `path_part` return an error of this `kind` and change nothing.
    pub fn fail(&self, operation: &'static str, path_part: &str, kind: DiskErrorKind) {
        let path_part = path_part.to_owned();
        let matches_path = Box::new(move |path: &DiskPath| path.as_str().contains(&path_part));
        locked(&self.state).disk.failures.push(Failure {
            operation,
            matches_path,
            kind,
            after_effect: false,
        });
    }

    /// The names of the files in a directory.
    #[cfg(test)]
    pub(super) fn files(&self, directory: &DiskPath) -> Vec<String> {
        locked(&self.state).disk.files(directory)
    }

    /// The current content of a file.
    pub fn content(&self, path: &DiskPath) -> Option<Bytes> {
        locked(&self.state).disk.content(path)
    }

    /// Durably replaces a file behind the engine's back, or removes it with `None`.
    pub fn put(&self, path: &DiskPath, content: Option<Bytes>) {
        locked(&self.state).disk.put(path, content);
    }

    /// Runs all tasks until they block, then advances to the next timer and fires it. Returns `false` if none
    /// is due by `deadline`. The woken task does not run until the next call.
    fn fire_next_timer(&self, deadline: MonotonicNs) -> bool {
        self.run_until_idle();
        let mut state = locked(&self.state);
        let Some(next_timer) = state.timers.first_entry() else {
            return false;
        };
        let (due, _timer_number) = *next_timer.key();
        if due > deadline {
            return false;
        }
        let sleeper = next_timer.remove();
        state.now = due;
        // The sleep may have been cancelled.
        let _ = sleeper.send(());
        true
    }
}

/// A waker that only records that it was called.
struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Machine for MemoryMachine {
    fn wall_now(&self) -> WallMs {
        let state = locked(&self.state);
        let elapsed_ns = state.now.0 - state.monotonic_when_set.0;
        state.wall_when_set.plus_ms(elapsed_ns / NS_PER_MS)
    }

    fn monotonic_now(&self) -> MonotonicNs {
        locked(&self.state).now
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let mut state = locked(&self.state);
        let due = state.now.plus(duration);
        let timer_number = state.timers_created;
        let (sender, woken) = oneshot::channel();
        state.timers.insert((due, timer_number), sender);
        state.timers_created += 1;
        // The channel fails only in a crash, which also drops the task that waits here.
        Box::pin(async move { woken.await.unwrap_or(()) })
    }

    fn spawn(&self, _: &'static str, task: Task) -> Result<(), Unscheduled> {
        locked(&self.state).spawned.push(task);
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        Box::pin(std::future::ready(locked(&self.state).disk.perform(request)))
    }

    fn close(&self, file: FileHandle) {
        locked(&self.state).disk.close(file);
    }
}
