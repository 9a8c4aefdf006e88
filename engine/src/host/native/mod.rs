//! A host for production, using tokio, real files and real clocks.
//!
//! This host requires Unix, because durable renames need a directory fsync.
//!
//! Disk operations run on tokio's blocking pool. Each trip there wakes two threads, so a fixed sequence of
//! operations makes only one. Bad records, quarantines, forks, failed batches and full
//! tables are logged through `tracing`.

mod calls;
#[cfg(test)]
pub(crate) mod cancellation_tests;
mod disk;
mod lock;
mod log;
mod owner;
mod owner_name;
mod pool;
#[cfg(test)]
mod runtime_tests;
#[cfg(test)]
mod tests;

use super::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, FileHandle};
use super::observe::{CommitEvent, Reported};
use super::sequences::Answer;
use super::{Host, Machine, Unscheduled, Work, sequences};
use crate::locked;
use crate::units::{MonotonicNs, WallMs};
use calls::{Call, Calls, common_ancestor};
use disk::Files;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log::Log;
use owner::OwnerTask;
use scopeguard::ScopeGuard;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime};
use tokio::runtime::{Handle, RuntimeFlavor};

/// How long a thread verifies messages before it lets other tasks run, such as the commit writer.
///
/// A shorter time makes the batches of a saturated node smaller, and their file operations then take the
/// processor from the signatures: yielding after every message costs a quarter of the throughput.
const TIME_SLICE: Duration = Duration::from_millis(4);

/// Why a [`NativeMachine`] could not be created.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum NativeError {
    /// The caller does not run inside a tokio runtime.
    #[error("no tokio runtime is running here")]
    NoRuntime,
    /// The base directory, or an ancestor of it, cannot be created or made durable.
    #[error("cannot prepare the directory {}: {source}", path.display())]
    Base { path: PathBuf, source: std::io::Error },
}

/// One real machine, whose disk is the tree below a directory.
#[derive(Debug)]
pub struct NativeMachine {
    runtime: Handle,
    calls: Arc<Calls>,
    /// The task that holds each lock, on a current-thread runtime.
    owners: Mutex<BTreeMap<FileHandle, Arc<OwnerTask>>>,
    log: Arc<Log>,
    boot_time: Instant,
    is_shutting_down: AtomicBool,
    /// An optional observer of commit events. It is called inline, so it must be fast.
    #[doc(hidden)]
    pub watch: OnceLock<fn(CommitEvent<'_>)>,
}

impl NativeMachine {
    /// A machine on the current tokio runtime (with its timer enabled), whose disk's root is `base`. Creates
    /// `base`, and flushes it and its ancestors on the same file system, so that the root itself survives a
    /// crash.
    pub fn new(base: &Path) -> Result<Arc<Self>, NativeError> {
        Self::create(base, false)
    }

    /// Creates a machine for inspecting a store. It refuses every change, so no engine opens on it. It creates
    /// not even a lock file, so it works on a read-only directory.
    ///
    /// # Errors
    /// [`NativeError::NoRuntime`] outside a tokio runtime.
    pub fn read_only(base: &Path) -> Result<Arc<Self>, NativeError> {
        Self::create(base, true)
    }

    /// Creates a machine whose disk is the tree below `base`.
    fn create(base: &Path, read_only: bool) -> Result<Arc<Self>, NativeError> {
        let runtime = Handle::try_current().map_err(|_| NativeError::NoRuntime)?;
        if !read_only {
            disk::prepare_base(base).map_err(|(path, source)| NativeError::Base { path, source })?;
        }
        Ok(Arc::new(Self {
            runtime,
            calls: Calls::new(Files::new(base, read_only)),
            owners: Mutex::default(),
            log: Arc::default(),
            boot_time: Instant::now(),
            is_shutting_down: AtomicBool::new(false),
            watch: OnceLock::new(),
        }))
    }

    /// A host over this machine.
    pub fn host(self: &Arc<Self>) -> Host {
        Host::new(Arc::clone(self) as Arc<dyn Machine>)
    }

    /// Refuses to spawn further tasks. Running tasks continue, and can still use the disk and timers.
    pub fn shutdown(&self) {
        self.is_shutting_down.store(true, Ordering::SeqCst);
    }

    /// Runs a disk operation at or below `path` on the blocking pool, starting at the first poll. Logs its error.
    fn blocking<T: Send + 'static>(
        &self,
        path: DiskPath,
        operation: impl FnOnce(&Call) -> Result<T, DiskError> + Send + 'static,
    ) -> BoxFuture<'static, Result<T, DiskError>> {
        let runtime = self.runtime.clone();
        let calls = Arc::clone(&self.calls);
        let log = Arc::clone(&self.log);
        Box::pin(async move {
            let call = calls.start(path.clone());
            let awaited = scopeguard::guard(Arc::clone(&call), |call| call.abandon());
            call.wait_for_turn().await;
            let answer = pool::run(&runtime, move || operation(&call)).await;
            // The caller now owns the handle in the answer.
            ScopeGuard::into_inner(awaited).set_opened(None);
            // This kind stands for any lack of resources, and does not make a record count as damaged.
            let no_thread = DiskError {
                kind: DiskErrorKind::BadHandle,
                operation: "get a thread of the tokio runtime for",
                path,
            };
            answer.unwrap_or(Err(no_thread)).inspect_err(|error| log.disk_error(error))
        })
    }

    /// Runs a single request.
    fn request(
        &self,
        path: DiskPath,
        perform: impl FnOnce(&Files) -> Answer + Send + 'static,
    ) -> BoxFuture<'static, Answer> {
        self.blocking(path, move |call| {
            let answer = perform(call.files())?;
            if let DiskAnswer::File(handle) = answer {
                call.set_opened(Some(handle));
            }
            Ok(answer)
        })
    }

    fn lock_directory(&self, path: DiskPath) -> BoxFuture<'static, Answer> {
        let request = DiskRequest::LockDirectory { path: path.clone() };
        let locking = self.request(path.clone(), |files| files.perform(request));
        let calls = Arc::clone(&self.calls);
        Box::pin(async move {
            calls.wait_for_handover(&path).await;
            let lock = locking.await?.into_handle();
            calls.add_lock(lock, path);
            Ok(DiskAnswer::File(lock))
        })
    }
}

/// Runs a sequence of requests to [`Files`].
fn finish<T>(sequence: impl Future<Output = T>) -> T {
    sequence.now_or_never().expect("requests to real files block instead of waiting")
}

impl Machine for NativeMachine {
    fn wall_now(&self) -> WallMs {
        let since_epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        WallMs(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX))
    }

    fn monotonic_now(&self) -> MonotonicNs {
        MonotonicNs(u64::try_from(self.boot_time.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        // A tokio timer must be created in the context of its runtime.
        let _runtime_context = self.runtime.enter();
        Box::pin(tokio::time::sleep(duration))
    }

    fn spawn(&self, _name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        if self.is_shutting_down.load(Ordering::SeqCst) {
            return Err(Unscheduled);
        }
        // The task is detached. A runtime that has shut down drops it, which closes any channel that waits
        // for it.
        drop(self.runtime.spawn(task));
        Ok(())
    }

    fn spawn_owner(
        &self,
        name: &'static str,
        lock: FileHandle,
        task: BoxFuture<'static, ()>,
    ) -> Result<(), Unscheduled> {
        if self.runtime.runtime_flavor() != RuntimeFlavor::CurrentThread {
            return self.spawn(name, task);
        }
        let (owner, task) = OwnerTask::new(self.runtime.clone(), task);
        self.spawn(name, task)?;
        locked(&self.owners).insert(lock, owner);
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let path = match &request {
            DiskRequest::LockDirectory { path } => return self.lock_directory(path.clone()),
            DiskRequest::Rename { from, to } => common_ancestor([from, to]),
            _ => request.path(|file| self.calls.files.path_of(file)),
        };
        self.request(path, |files| files.perform(request))
    }

    fn write_and_flush_data(
        &self,
        file: FileHandle,
        offset: u64,
        bytes: bytes::Bytes,
    ) -> BoxFuture<'_, Result<(), DiskError>> {
        let path = self.calls.files.path_of(file).unwrap_or_else(DiskPath::root);
        self.blocking(path, move |call| {
            finish(sequences::write_and_flush_data(call.files(), file, offset, bytes))
        })
    }

    fn write_file(&self, path: DiskPath, bytes: bytes::Bytes) -> BoxFuture<'_, Result<(), DiskError>> {
        self.blocking(path.clone(), move |call| finish(sequences::write_file(call.files(), path, bytes)))
    }

    fn rename_all<'a>(
        &'a self,
        renames: Vec<(DiskPath, DiskPath)>,
        on_renamed: &'a mut (dyn FnMut() + Send),
    ) -> BoxFuture<'a, Result<(), DiskError>> {
        let log = Arc::clone(&self.log);
        let path = common_ancestor(renames.iter().flat_map(|(from, to)| [from, to]));
        let renaming = self.blocking(path, move |call| {
            let mut renamed = 0;
            let result = finish(sequences::rename_all(call.files(), renames, &mut || renamed += 1));
            Ok((renamed, result.inspect_err(|error| log.disk_error(error))))
        });
        Box::pin(async move {
            let (renamed, result) = renaming.await?;
            (0..renamed).for_each(|_| on_renamed());
            result
        })
    }

    fn close(&self, file: FileHandle) {
        self.calls.close(file);
    }

    fn expect_unlock(&self, lock: FileHandle) {
        self.calls.expect_unlock(lock);
        let owner = locked(&self.owners).remove(&lock);
        if let Some(owner) = owner {
            owner.close();
        }
    }

    // A lane with waiting frames would otherwise keep its worker, and the commit writer needs one after each
    // disk request.
    fn charge(&self, _: Work) -> BoxFuture<'static, ()> {
        thread_local! {
            static YIELDED_AT: Cell<Instant> = Cell::new(Instant::now());
        }
        if YIELDED_AT.get().elapsed() < TIME_SLICE {
            return Box::pin(std::future::ready(()));
        }
        YIELDED_AT.set(Instant::now());
        Box::pin(tokio::task::yield_now())
    }

    fn observe(&self, event: CommitEvent<'_>) {
        if let Some(observer) = self.watch.get() {
            observer(event);
        }
        self.log.observe(event);
    }

    fn needs_state_digest(&self, _failed_batches: u64, _records: usize) -> bool {
        self.watch.get().is_some()
    }

    fn report(&self, event: &dyn Reported) {
        self.log.report(event);
    }
}
