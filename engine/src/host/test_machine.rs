//! A machine for the engine's unit tests, with the disk of [`super::memory`]. Its disk operations can be
//! blocked, failed and inspected.
//!
//! Tests select an operation by its name, which is `DiskRequest::id`: for example `write`, `flush`, `rename`
//! or `flush directory`. A *blocked* operation completes when the test unblocks it. A *hung* disk completes
//! nothing until the next crash.
//!
//! Any other operation completes at its first poll. Operations are logged in the order in which they start.
//! No written data is ever lost; power failures are tested on the simulator's disk.

use super::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, FileHandle};
use super::memory::disk::{Disk, Failure};
use super::observe::{BatchNumber, CommitEvent, RecordName, Reported, Step, TransitionNumber};
use super::{Host, Machine, Unscheduled};
use crate::units::{MonotonicNs, WallMs};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::watch;

/// An owned copy of a [`CommitEvent`] that the machine has observed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RecordedCommitEvent {
    /// A transition's result was returned. It depends on these records, each as written by the given batch.
    Released { transition: TransitionNumber, dependencies: Vec<(RecordName, BatchNumber)> },
    /// The write of a batch began.
    Closed { batch: BatchNumber, records: Vec<(RecordName, ValueBytes)>, transition_count: u32 },
    /// A step in writing a batch, or in opening the store, was reached.
    Step { step: Step, batch: BatchNumber },
    /// A batch became durable.
    Durable { batch: BatchNumber },
    /// A batch failed, and `undone` transitions were rolled back.
    Failed { batch: BatchNumber, undone: u32, state_digest: [u8; 32] },
    /// A caller stopped waiting for its transition.
    CallerGone { transition: TransitionNumber },
    /// The store was opened. The fields count its records.
    Opened { restored: u32, unrestorable: u32 },
    /// The store could not be opened, for the reason with this id.
    LoadFailed { reason: &'static str },
}

impl RecordedCommitEvent {
    fn copy_of(event: CommitEvent<'_>) -> Self {
        match event {
            CommitEvent::Released { transition, depends } => {
                Self::Released { transition, dependencies: depends.to_vec() }
            }
            CommitEvent::BatchClosed { batch, records, transitions } => {
                Self::Closed { batch, records: records.to_vec(), transition_count: transitions }
            }
            CommitEvent::Step { step, batch, .. } => Self::Step { step, batch },
            CommitEvent::BatchDurable { batch } => Self::Durable { batch },
            CommitEvent::BatchFailed { batch, undone, state_digest } => {
                Self::Failed { batch, undone, state_digest }
            }
            CommitEvent::CallerGone { transition } => Self::CallerGone { transition },
            CommitEvent::Opened { restored, unrestorable, .. } => Self::Opened { restored, unrestorable },
            CommitEvent::LoadFailed { reason } => Self::LoadFailed { reason },
        }
    }
}

/// The length of a written record's value, or `None` for a removed record.
type ValueBytes = Option<u32>;

#[derive(Default)]
struct State {
    disk: Disk,
    /// One line for each disk operation: its name and its path.
    operation_log: Vec<String>,
    events: Vec<RecordedCommitEvent>,
    tasks: Vec<tokio::task::AbortHandle>,
    /// The number of disk operations left before the disk hangs, or `None` for no limit.
    operations_until_hang: Option<u32>,
}

impl State {
    fn is_hung(&self) -> bool {
        self.operations_until_hang == Some(0)
    }
}

/// Whether an injected failure prevents its operation or follows it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FailureTiming {
    BeforeEffect,
    AfterEffect,
}

/// A callback for protection-specific events.
type Listener = Box<dyn Fn(&dyn Reported) + Send + Sync>;

/// A [`Machine`] on tokio, with manually set clocks and a scriptable in-memory disk.
pub(crate) struct TestMachine {
    state: Mutex<State>,
    /// The name of the disk operation that does not complete at present, if any.
    blocked_operation: watch::Sender<Option<&'static str>>,
    is_shutting_down: AtomicBool,
    wall_ms: AtomicU64,
    monotonic_ns: Arc<AtomicU64>,
    listener: Listener,
}

impl TestMachine {
    pub(crate) fn new() -> Arc<Self> {
        Self::with_listener(|_| {})
    }

    /// Creates a machine that passes protection-specific events to `listener`.
    pub(crate) fn with_listener(listener: impl Fn(&dyn Reported) + Send + Sync + 'static) -> Arc<Self> {
        let (blocked_operation, _) = watch::channel(None);
        Arc::new(Self {
            state: Mutex::default(),
            blocked_operation,
            is_shutting_down: AtomicBool::new(false),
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

    /// Blocks every disk `operation` with this name: it takes effect, but does not complete until
    /// [`Self::unblock`].
    pub(crate) fn block_operation(&self, operation: &'static str) {
        self.blocked_operation.send_replace(Some(operation));
    }

    /// Lets the blocked operations complete.
    pub(crate) fn unblock(&self) {
        self.blocked_operation.send_replace(None);
    }

    /// Makes the next `operation` on a matching path fail.
    fn fail_on(
        &self,
        operation: &'static str,
        matches_path: impl Fn(&DiskPath) -> bool + Send + 'static,
        kind: DiskErrorKind,
        timing: FailureTiming,
    ) {
        let matches_path = Box::new(matches_path);
        let after_effect = timing == FailureTiming::AfterEffect;
        self.locked().disk.failures.push(Failure { operation, matches_path, kind, after_effect });
    }

    /// Makes the next `operation` on a path that contains `path_part` fail without effect.
    pub(crate) fn fail(&self, operation: &'static str, path_part: &str, kind: DiskErrorKind) {
        let path_part = path_part.to_owned();
        self.fail_on(
            operation,
            move |path| path.as_str().contains(&path_part),
            kind,
            FailureTiming::BeforeEffect,
        );
    }

    /// Makes the next `operation` on exactly this path fail without effect.
    pub(crate) fn fail_at(&self, operation: &'static str, path: &DiskPath, kind: DiskErrorKind) {
        let failing_path = path.clone();
        self.fail_on(operation, move |path| *path == failing_path, kind, FailureTiming::BeforeEffect);
    }

    /// Like [`Self::fail`], but the operation takes effect before it fails.
    pub(crate) fn fail_after_effect(&self, operation: &'static str, path_part: &str, kind: DiskErrorKind) {
        let path_part = path_part.to_owned();
        self.fail_on(
            operation,
            move |path| path.as_str().contains(&path_part),
            kind,
            FailureTiming::AfterEffect,
        );
    }

    /// Hangs the disk until the next crash, after `operations` more operations. The last of them takes effect
    /// but never completes.
    pub(crate) fn hang_after(&self, operations: u32) {
        self.locked().operations_until_hang = Some(operations);
    }

    /// Cancels the newest injected failure that is still pending. Returns `false` if all have fired.
    pub(crate) fn take_failure(&self) -> bool {
        self.locked().disk.failures.pop().is_some()
    }

    /// Simulates a process crash: aborts every task and closes every handle.
    pub(crate) fn crash(&self) {
        let mut state = self.locked();
        let tasks = std::mem::take(&mut state.tasks);
        state.disk.crash();
        state.operations_until_hang = None;
        drop(state);
        tasks.iter().for_each(tokio::task::AbortHandle::abort);
    }

    /// Makes every later `spawn` fail.
    pub(crate) fn shutdown(&self) {
        self.is_shutting_down.store(true, Ordering::SeqCst);
    }

    /// Removes and returns the log of disk operations.
    pub(crate) fn take_disk_log(&self) -> Vec<String> {
        std::mem::take(&mut self.locked().operation_log)
    }

    /// Removes and returns the commit events reported so far.
    pub(crate) fn take_commit_events(&self) -> Vec<RecordedCommitEvent> {
        std::mem::take(&mut self.locked().events)
    }

    /// The names of the files in a directory.
    pub(crate) fn file_names(&self, directory: &DiskPath) -> Vec<String> {
        self.locked().disk.files(directory)
    }

    pub(crate) fn content(&self, path: &DiskPath) -> Option<Bytes> {
        self.locked().disk.content(path)
    }

    /// Durably replaces a file, without logging the operation.
    pub(crate) fn put(&self, path: &DiskPath, content: &[u8]) {
        self.locked().disk.put(path, Some(Bytes::copy_from_slice(content)));
    }

    /// Durably removes an existing file, without logging the operation.
    pub(crate) fn delete(&self, path: &DiskPath) {
        self.content(path).expect("the file is there");
        self.locked().disk.put(path, None);
    }

    /// Removes a directory and its files.
    pub(crate) fn delete_directory(&self, directory: &DiskPath) {
        for name in self.file_names(directory) {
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
        let clock = Arc::clone(&self.monotonic_ns);
        let deadline = self.monotonic_now().plus(duration);
        Box::pin(async move {
            tokio::time::sleep(duration).await;
            clock.fetch_max(deadline.0, Ordering::SeqCst);
        })
    }

    fn spawn(&self, _: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        if self.is_shutting_down.load(Ordering::SeqCst) {
            return Err(Unscheduled);
        }
        let task = tokio::spawn(task).abort_handle();
        self.locked().tasks.push(task);
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let mut state = self.locked();
        let (operation, path) = state.disk.describe(&request);
        if state.is_hung() {
            return Box::pin(std::future::pending());
        }
        state.operation_log.push(format!("{operation} {path}"));
        let answer = state.disk.perform(request);
        if let Some(remaining) = &mut state.operations_until_hang {
            *remaining -= 1;
        }
        // The last operation before a hang takes effect, but never completes.
        if state.is_hung() {
            return Box::pin(std::future::pending());
        }
        // The operation has taken effect, but its answer is withheld for as long as it is blocked.
        let mut blocked = self.blocked_operation.subscribe();
        Box::pin(async move {
            blocked
                .wait_for(|name| *name != Some(operation))
                .await
                .expect("the machine outlives its operations");
            answer
        })
    }

    fn close(&self, file: FileHandle) {
        self.locked().disk.close(file);
    }

    fn observe(&self, event: CommitEvent<'_>) {
        let owned_event = RecordedCommitEvent::copy_of(event);
        self.locked().events.push(owned_event);
    }

    fn report(&self, event: &dyn Reported) {
        (self.listener)(event);
    }
}
