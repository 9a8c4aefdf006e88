//! Tracks the calls on the blocking pool, which continue when their futures are dropped.
//!
//! - A directory's lock is released only once the calls that were started in that directory have returned.
//! - A call waits for the earlier *abandoned* calls, whose futures were dropped, on its path or above or below it.
//! - A handle that an abandoned call opens is closed.

use super::disk::Files;
use crate::host::disk::{DiskPath, FileHandle};
use crate::locked;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tokio::sync::Notify;

#[derive(Debug)]
pub(super) struct Calls {
    pub(super) files: Files,
    state: Mutex<State>,
    abandoned_call_ended: Notify,
    unlocked: Notify,
}

#[derive(Debug, Default)]
struct State {
    next_number: u64,
    running: BTreeMap<u64, RunningCall>,
    locks: BTreeMap<FileHandle, Lock>,
}

#[derive(Debug)]
struct RunningCall {
    /// Contains every file that the call touches.
    path: DiskPath,
    is_abandoned: bool,
    /// The handle that it has opened, until the caller takes the answer.
    opened: Option<FileHandle>,
}

#[derive(Debug)]
struct Lock {
    directory: DiskPath,
    stage: LockStage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LockStage {
    InUse,
    /// Its owner is finishing its last writes.
    Closing,
    /// Only calls below this number keep it.
    Closed {
        before_call: u64,
    },
}

/// Whether `path` is `directory` or below it.
fn contains(directory: &DiskPath, path: &DiskPath) -> bool {
    let rest = path.as_str().strip_prefix(directory.as_str());
    directory.as_str().is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The longest path that contains all `paths`.
pub(super) fn common_ancestor<'a>(paths: impl IntoIterator<Item = &'a DiskPath>) -> DiskPath {
    let mut paths = paths.into_iter();
    let mut ancestor = paths.next().map_or_else(DiskPath::root, DiskPath::clone);
    for path in paths {
        while !contains(&ancestor, path) {
            ancestor = ancestor.parent().expect("the root contains every path");
        }
    }
    ancestor
}

impl Calls {
    pub(super) fn new(files: Files) -> Arc<Self> {
        Arc::new(Self {
            files,
            state: Mutex::default(),
            abandoned_call_ended: Notify::new(),
            unlocked: Notify::new(),
        })
    }

    pub(super) fn start(self: Arc<Self>, path: DiskPath) -> Arc<Call> {
        let mut state = locked(&self.state);
        let number = state.next_number;
        state.next_number += 1;
        state.running.insert(number, RunningCall { path, is_abandoned: false, opened: None });
        drop(state);
        Arc::new(Call { calls: self, number })
    }

    pub(super) fn add_lock(&self, handle: FileHandle, directory: DiskPath) {
        locked(&self.state).locks.insert(handle, Lock { directory, stage: LockStage::InUse });
    }

    pub(super) fn expect_unlock(&self, handle: FileHandle) {
        if let Some(lock) = locked(&self.state).locks.get_mut(&handle)
            && lock.stage == LockStage::InUse
        {
            lock.stage = LockStage::Closing;
        }
    }

    /// Waits while an owner on this machine is giving up `directory`.
    pub(super) async fn wait_for_handover(&self, directory: &DiskPath) {
        let is_leaving = |lock: &Lock| lock.directory == *directory && lock.stage != LockStage::InUse;
        loop {
            let unlocked = self.unlocked.notified();
            if !locked(&self.state).locks.values().any(is_leaving) {
                return;
            }
            unlocked.await;
        }
    }

    pub(super) fn close(&self, handle: FileHandle) {
        let mut state = locked(&self.state);
        let before_call = state.next_number;
        if let Some(lock) = state.locks.get_mut(&handle) {
            lock.stage = LockStage::Closed { before_call };
            self.release_unused_locks(&mut state);
        } else {
            drop(state);
            self.files.close(handle);
        }
    }

    fn release_unused_locks(&self, State { running, locks, .. }: &mut State) {
        let unused = locks.extract_if(.., |_, lock| {
            let LockStage::Closed { before_call } = lock.stage else { return false };
            !running.range(..before_call).any(|(_, call)| contains(&lock.directory, &call.path))
        });
        for (handle, _) in unused {
            self.files.close(handle);
            self.unlocked.notify_waiters();
        }
    }
}

/// One call. Its future and its blocking task share it, so it ends when both have.
pub(super) struct Call {
    calls: Arc<Calls>,
    number: u64,
}

impl Call {
    /// Waits until no earlier abandoned call can interfere with this one. This must take no thread of the pool, which
    /// may run its queue in any order: the earlier call could be waiting for that thread.
    pub(super) async fn wait_for_turn(&self) {
        loop {
            let ended = self.calls.abandoned_call_ended.notified();
            if !self.must_wait() {
                return;
            }
            ended.await;
        }
    }

    fn must_wait(&self) -> bool {
        let running = &locked(&self.calls.state).running;
        let path = &running[&self.number].path;
        running.range(..self.number).any(|(_, earlier)| {
            earlier.is_abandoned && (contains(path, &earlier.path) || contains(&earlier.path, path))
        })
    }

    pub(super) fn files(&self) -> &Files {
        &self.calls.files
    }

    pub(super) fn set_opened(&self, handle: Option<FileHandle>) {
        self.update(|call| call.opened = handle);
    }

    pub(super) fn abandon(&self) {
        self.update(|call| call.is_abandoned = true);
    }

    fn update<T>(&self, change: impl FnOnce(&mut RunningCall) -> T) -> T {
        change(locked(&self.calls.state).running.get_mut(&self.number).expect("the call has not ended"))
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(handle) = self.update(|call| call.opened) {
            self.calls.files.close(handle);
        }
        let mut state = locked(&self.calls.state);
        let ended = state.running.remove(&self.number);
        self.calls.release_unused_locks(&mut state);
        if ended.is_some_and(|call| call.is_abandoned) {
            self.calls.abandoned_call_ended.notify_waiters();
        }
    }
}
