//! A machine in memory, whose time passes when its owner says so: what an engine would do, without waiting for it.
//!
//! Promise: the same calls give the same run. Everything that is due happens in its order, and everything that can go on
//! without time passing has gone on before time passes.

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

/// See the module.
#[derive(Default)]
pub struct MemoryMachine {
    state: Mutex<State>,
    /// Locked while tasks run, which spawn others into the state.
    tasks: Mutex<FuturesUnordered<Task>>,
}

#[derive(Default)]
struct State {
    disk: Disk,
    now: MonotonicNs,
    /// What the wall clock said when it was set, and the monotonic clock then.
    wall_set: (WallMs, MonotonicNs),
    spawned: Vec<Task>,
    /// Who sleeps until when, and in which order they fell asleep.
    sleepers: BTreeMap<(MonotonicNs, u64), oneshot::Sender<()>>,
    asleep: u64,
}

impl MemoryMachine {
    /// A machine with an empty disk, and with both clocks at zero.
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    /// The machine as engines hold it.
    pub fn host(self: &Arc<Self>) -> Host {
        Host::new(Arc::clone(self) as Arc<dyn Machine>)
    }

    /// The wall clock is set, forward or back.
    pub fn set_wall(&self, now: WallMs) {
        let mut state = locked(&self.state);
        state.wall_set = (now, state.now);
    }

    /// Time passes on both clocks, and whatever is due on the way happens.
    pub fn pass(&self, duration: Duration) {
        let until = locked(&self.state).now.plus(duration);
        while self.wake_next(until) {}
        locked(&self.state).now = until;
    }

    /// Time passes until the next task wakes; `false` where none sleeps.
    pub fn pass_to_next(&self) -> bool {
        let woke = self.wake_next(MonotonicNs(u64::MAX));
        self.settle();
        woke
    }

    /// Runs everything that can go on without time passing.
    pub fn settle(&self) {
        self.pass(Duration::ZERO);
    }

    /// Polls every task that was woken, until none is.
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

    /// The process dies, and everything that it ran with it. The disk keeps what was written.
    pub fn crash(&self) {
        self.end_tasks();
        locked(&self.state).disk.crash();
    }

    /// The power fails, and the disk keeps only what was flushed: the worst that may happen.
    pub fn lose_power(&self) {
        self.end_tasks();
        locked(&self.state).disk.lose_power();
    }

    fn end_tasks(&self) {
        // What a task drops may ask for the state.
        let tasks = std::mem::take(&mut *locked(&self.tasks));
        let (spawned, sleepers) = {
            let mut state = locked(&self.state);
            (std::mem::take(&mut state.spawned), std::mem::take(&mut state.sleepers))
        };
        drop((tasks, spawned, sleepers));
    }

    /// The next operation of this verb (`write`, `flush`, `rename`, `flush directory`, ...) on a path that contains `part`
    /// fails without any effect.
    pub fn fail(&self, verb: &'static str, part: &str, kind: DiskErrorKind) {
        let part = part.to_owned();
        let strikes = Box::new(move |path: &DiskPath| path.as_str().contains(&part));
        locked(&self.state).disk.failures.push(Failure { verb, strikes, kind, after_effect: false });
    }

    /// The names of the files in a directory.
    #[cfg(test)]
    pub(super) fn files(&self, directory: &DiskPath) -> Vec<String> {
        locked(&self.state).disk.files(directory)
    }

    /// What a file holds.
    pub fn content(&self, path: &DiskPath) -> Option<Bytes> {
        locked(&self.state).disk.content(path)
    }

    /// Something else than the engine changes a file for good, or takes it away with `None`.
    pub fn put(&self, path: &DiskPath, content: Option<Bytes>) {
        locked(&self.state).disk.put(path, content);
    }

    /// Wakes who is due next, and no later than `until`, at its time.
    fn wake_next(&self, until: MonotonicNs) -> bool {
        self.run();
        let mut state = locked(&self.state);
        let Some(next) = state.sleepers.first_entry().filter(|next| next.key().0 <= until) else {
            return false;
        };
        let ((due, _), sleeper) = next.remove_entry();
        state.now = due;
        // Who was asleep may be gone.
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
        let (due, place) = (state.now.plus(duration), state.asleep);
        let (sender, woken) = oneshot::channel();
        state.sleepers.insert((due, place), sender);
        state.asleep += 1;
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
