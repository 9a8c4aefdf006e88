//! An in-memory machine with manually advanced time, for testing an engine without real waits.
//!
//! It is deterministic: the same calls give the same run. Timers fire in order, and every runnable task runs
//! until it blocks before time advances.

mod content;
pub(super) mod disk;
#[cfg(test)]
mod tests;

use super::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, FileHandle, FileRequest};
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

type Task = BoxFuture<'static, ()>;

/// A deterministic [`Machine`] with an in-memory disk and manually advanced clocks.
#[derive(Default)]
pub struct MemoryMachine {
    state: Mutex<State>,
    /// Locked while tasks are polled, so new tasks are queued in `State::spawned` instead.
    tasks: Mutex<FuturesUnordered<Task>>,
}

#[derive(Default)]
struct State {
    disk: Disk,
    now: MonotonicNs,
    /// The readings of the wall clock and the monotonic clock when the wall clock was last set.
    wall_set: (WallMs, MonotonicNs),
    spawned: Vec<Task>,
    /// Pending timers, ordered by deadline and then by creation.
    sleepers: BTreeMap<(MonotonicNs, u64), oneshot::Sender<()>>,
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
        state.wall_set = (now, state.now);
    }

    /// Advances both clocks, firing the timers that become due.
    pub fn pass(&self, duration: Duration) {
        let until = locked(&self.state).now.plus(duration);
        while self.wake_next(until) {}
        locked(&self.state).now = until;
    }

    /// Advances time to the next timer and fires it. Returns `false` if there is none.
    pub fn pass_to_next(&self) -> bool {
        let woke = self.wake_next(MonotonicNs(u64::MAX));
        self.settle();
        woke
    }

    /// Runs all tasks until they block, without advancing time.
    pub fn settle(&self) {
        self.pass(Duration::ZERO);
    }

    /// Polls tasks until none is runnable.
    fn run(&self) {
        let mut tasks = locked(&self.tasks);
        let woken = Arc::new(Woken(AtomicBool::new(false)));
        let waker = Waker::from(Arc::clone(&woken));
        loop {
            tasks.extend(std::mem::take(&mut locked(&self.state).spawned));
            let polled = tasks.poll_next_unpin(&mut Context::from_waker(&waker));
            let is_woken = woken.0.swap(false, Ordering::Relaxed);
            if !matches!(polled, Poll::Ready(Some(()))) && !is_woken && locked(&self.state).spawned.is_empty()
            {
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
        let (spawned, sleepers) = {
            let mut state = locked(&self.state);
            (std::mem::take(&mut state.spawned), std::mem::take(&mut state.sleepers))
        };
        drop((tasks, spawned, sleepers));
    }

    /// Makes the next `verb` operation (`write`, `flush`, `rename`, `flush directory`, ...) on a path that
    /// contains `part` fail without effect.
    pub fn fail(&self, verb: &'static str, part: &str, kind: DiskErrorKind) {
        let part = part.to_owned();
        let matches_path = Box::new(move |path: &DiskPath| path.as_str().contains(&part));
        locked(&self.state).disk.failures.push(Failure { verb, matches_path, kind, after_effect: false });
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

    /// Runs all tasks, then advances to the next timer and fires it. Returns `false` if none is due by
    /// `until`.
    fn wake_next(&self, until: MonotonicNs) -> bool {
        self.run();
        let mut state = locked(&self.state);
        let Some(next) = state.sleepers.first_entry().filter(|next| next.key().0 <= until) else {
            return false;
        };
        let ((due, _), sleeper) = next.remove_entry();
        state.now = due;
        // The sleep may have been cancelled.
        let _ = sleeper.send(());
        true
    }
}

struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Machine for MemoryMachine {
    fn wall_now(&self) -> WallMs {
        let state = locked(&self.state);
        let (wall, then) = state.wall_set;
        wall.plus_ms((state.now.0 - then.0) / 1_000_000)
    }

    fn monotonic_now(&self) -> MonotonicNs {
        locked(&self.state).now
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let mut state = locked(&self.state);
        let (due, timer_number) = (state.now.plus(duration), state.timers_created);
        let (sender, woken) = oneshot::channel();
        state.sleepers.insert((due, timer_number), sender);
        state.timers_created += 1;
        // The sender is dropped only with the task that waits here.
        Box::pin(async move { woken.await.unwrap_or(()) })
    }

    fn spawn(&self, _: &'static str, task: Task) -> Result<(), Unscheduled> {
        locked(&self.state).spawned.push(task);
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        Box::pin(std::future::ready(locked(&self.state).disk.perform(request)))
    }

    fn file_operation(&self, request: FileRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        Box::pin(std::future::ready(locked(&self.state).disk.perform_file(request)))
    }

    fn close(&self, file: FileHandle) {
        locked(&self.state).disk.close(file);
    }
}
