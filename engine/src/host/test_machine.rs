//! A machine for the engine's unit tests, with the disk of [`super::memory`]. Its disk operations can be
//! blocked, failed and inspected.
//!
//! Operations are logged in the order in which they start, and complete at their first poll unless a test
//! blocks them. No written data is ever lost; power failures are tested on the simulator's disk.

use super::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, FileHandle};
use super::memory::disk::{Disk, Failure};
use super::observe::{BatchNumber, CommitEvent, Reported, Step, TransitionNumber};
use super::{Host, Machine, Unscheduled};
use crate::host::observe::RecordName;
use crate::units::{MonotonicNs, WallMs};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::watch;

/// An owned copy of a [`CommitEvent`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    Released(TransitionNumber, Vec<(RecordName, BatchNumber)>),
    Closed(BatchNumber, Vec<(RecordName, Option<u32>)>, u32),
    Step(Step, BatchNumber),
    Durable(BatchNumber),
    Failed(BatchNumber, u32, [u8; 32]),
    CallerGone(TransitionNumber),
    Opened(u32, u32),
    LoadFailed(&'static str),
}

#[derive(Default)]
struct State {
    disk: Disk,
    log: Vec<String>,
    seen: Vec<Seen>,
    tasks: Vec<tokio::task::AbortHandle>,
    /// The number of disk operations left before the disk hangs, or `None` for no limit.
    left: Option<u32>,
}

/// A callback for protection-specific events.
type Listener = Box<dyn Fn(&dyn Reported) + Send + Sync>;

/// A [`Machine`] on tokio, with manually set clocks and a scriptable in-memory disk.
pub(crate) struct TestMachine {
    state: Mutex<State>,
    hold: watch::Sender<Option<&'static str>>,
    going_down: AtomicBool,
    wall_ms: AtomicU64,
    monotonic_ns: Arc<AtomicU64>,
    listener: Listener,
}

impl TestMachine {
    pub(crate) fn new() -> Arc<Self> {
        Self::listening(|_| {})
    }

    /// Creates a machine that passes protection-specific events to `listener`.
    pub(crate) fn listening(listener: impl Fn(&dyn Reported) + Send + Sync + 'static) -> Arc<Self> {
        let (hold, _) = watch::channel(None);
        Arc::new(Self {
            state: Mutex::default(),
            hold,
            going_down: AtomicBool::new(false),
            wall_ms: AtomicU64::new(0),
            monotonic_ns: Arc::default(),
            listener: Box::new(listener),
        })
    }

    pub(crate) fn host(self: &Arc<Self>) -> Host {
        Host::new(Arc::clone(self) as Arc<dyn Machine>)
    }

    fn locked(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no test panics while it holds the disk")
    }

    /// Sets the monotonic clock.
    pub(crate) fn set_monotonic(&self, now: MonotonicNs) {
        self.monotonic_ns.store(now.0, Ordering::SeqCst);
    }

    /// Sets the wall clock.
    pub(crate) fn set_wall(&self, now: WallMs) {
        self.wall_ms.store(now.0, Ordering::SeqCst);
    }

    /// Blocks `verb` operations: they take effect, but do not complete until [`Self::release_held`].
    pub(crate) fn hold(&self, verb: &'static str) {
        self.hold.send_replace(Some(verb));
    }

    /// Lets the blocked operations complete.
    pub(crate) fn release_held(&self) {
        self.hold.send_replace(None);
    }

    fn fail_on(
        &self,
        verb: &'static str,
        matches_path: impl Fn(&DiskPath) -> bool + Send + 'static,
        kind: DiskErrorKind,
        after_effect: bool,
    ) {
        let matches_path = Box::new(matches_path);
        self.locked().disk.failures.push(Failure { verb, matches_path, kind, after_effect });
    }

    /// Makes the next `verb` operation on a path that contains `part` fail without effect.
    pub(crate) fn fail(&self, verb: &'static str, part: &str, kind: DiskErrorKind) {
        let part = part.to_owned();
        self.fail_on(verb, move |path| path.as_str().contains(&part), kind, false);
    }

    /// Makes the next `verb` operation on exactly this path fail without effect.
    pub(crate) fn fail_at(&self, verb: &'static str, path: &DiskPath, kind: DiskErrorKind) {
        let this = path.clone();
        self.fail_on(verb, move |path| *path == this, kind, false);
    }

    /// Like [`Self::fail`], but the operation takes effect before it fails.
    pub(crate) fn fail_after_effect(&self, verb: &'static str, part: &str, kind: DiskErrorKind) {
        let part = part.to_owned();
        self.fail_on(verb, move |path| path.as_str().contains(&part), kind, true);
    }

    /// Hangs the disk until the next crash, after `operations` more operations. The last of them takes effect
    /// but never completes.
    pub(crate) fn hang_after(&self, operations: u32) {
        self.locked().left = Some(operations);
    }

    /// Removes the newest injected failure that has not fired. Returns `false` if there is none.
    pub(crate) fn take_failure(&self) -> bool {
        self.locked().disk.failures.pop().is_some()
    }

    /// Simulates a process crash: aborts every task and closes every handle.
    pub(crate) fn crash(&self) {
        let mut state = self.locked();
        let tasks = std::mem::take(&mut state.tasks);
        state.disk.crash();
        state.left = None;
        drop(state);
        tasks.iter().for_each(tokio::task::AbortHandle::abort);
    }

    pub(crate) fn shutdown(&self) {
        self.going_down.store(true, Ordering::SeqCst);
    }

    /// Removes and returns the log of disk operations.
    pub(crate) fn take_log(&self) -> Vec<String> {
        std::mem::take(&mut self.locked().log)
    }

    /// Removes and returns the commit events reported so far.
    pub(crate) fn take_seen(&self) -> Vec<Seen> {
        std::mem::take(&mut self.locked().seen)
    }

    /// The names of the files in a directory.
    pub(crate) fn names(&self, directory: &DiskPath) -> Vec<String> {
        self.locked().disk.files(directory)
    }

    pub(crate) fn content(&self, path: &DiskPath) -> Option<Bytes> {
        self.locked().disk.content(path)
    }

    pub(crate) fn put(&self, path: &DiskPath, content: &[u8]) {
        self.locked().disk.put(path, Some(Bytes::copy_from_slice(content)));
    }

    pub(crate) fn delete(&self, path: &DiskPath) {
        self.content(path).expect("the file is there");
        self.locked().disk.put(path, None);
    }

    /// Removes a directory and its files.
    pub(crate) fn take_directory_away(&self, directory: &DiskPath) {
        for name in self.names(directory) {
            self.delete(&directory.join(&name));
        }
        self.locked().disk.put(directory, None);
    }
}

impl Machine for TestMachine {
    fn wall_now(&self) -> WallMs {
        WallMs(self.wall_ms.load(Ordering::SeqCst))
    }

    fn monotonic_now(&self) -> MonotonicNs {
        MonotonicNs(self.monotonic_ns.load(Ordering::SeqCst))
    }

    /// Also advances this machine's monotonic clock to the deadline. Intended for tokio's paused clock.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let (clock, until) = (Arc::clone(&self.monotonic_ns), self.monotonic_now().plus(duration));
        Box::pin(async move {
            tokio::time::sleep(duration).await;
            clock.fetch_max(until.0, Ordering::SeqCst);
        })
    }

    fn spawn(&self, _: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        if self.going_down.load(Ordering::SeqCst) {
            return Err(Unscheduled);
        }
        let task = tokio::spawn(task).abort_handle();
        self.locked().tasks.push(task);
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let mut state = self.locked();
        let (verb, path) = state.disk.describe(&request);
        if state.left == Some(0) {
            return Box::pin(std::future::pending());
        }
        state.log.push(format!("{verb} {path}"));
        let answer = state.disk.perform(request);
        if let Some(left) = &mut state.left {
            *left -= 1;
            if *left == 0 {
                return Box::pin(std::future::pending());
            }
        }
        let mut held = self.hold.subscribe();
        Box::pin(async move {
            held.wait_for(|held| *held != Some(verb)).await.expect("the machine outlives its operations");
            answer
        })
    }

    fn close(&self, file: FileHandle) {
        self.locked().disk.close(file);
    }

    fn observe(&self, event: CommitEvent<'_>) {
        let seen = match event {
            CommitEvent::Released { transition, depends } => Seen::Released(transition, depends.to_vec()),
            CommitEvent::BatchClosed { batch, records, transitions } => {
                Seen::Closed(batch, records.to_vec(), transitions)
            }
            CommitEvent::Step { step, batch, .. } => Seen::Step(step, batch),
            CommitEvent::BatchDurable { batch } => Seen::Durable(batch),
            CommitEvent::BatchFailed { batch, undone, state_digest } => {
                Seen::Failed(batch, undone, state_digest)
            }
            CommitEvent::CallerGone { transition } => Seen::CallerGone(transition),
            CommitEvent::Opened { restored, unrestorable, .. } => Seen::Opened(restored, unrestorable),
            CommitEvent::LoadFailed { reason } => Seen::LoadFailed(reason),
        };
        self.locked().seen.push(seen);
    }

    fn report(&self, event: &dyn Reported) {
        (self.listener)(event);
    }
}
