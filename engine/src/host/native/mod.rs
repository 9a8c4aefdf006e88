//! A host for production, using tokio, real files and real clocks.
//!
//! Disk operations run on tokio's blocking pool. It requires Unix, because durable renames need a directory
//! fsync. Bad records, quarantines, forks, failed batches and full tables are logged through `tracing`.

mod disk;
mod lock;
mod log;

use super::disk::{DiskAnswer, DiskError, DiskRequest, FileHandle, FileRequest};
use super::observe::{CommitEvent, Reported};
use super::{Host, Machine, Unscheduled};
use crate::units::{MonotonicNs, WallMs};
use disk::Files;
use futures_util::future::BoxFuture;
use log::Log;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};
use tokio::runtime::Handle;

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
    files: Arc<Files>,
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
    ///
    /// # Errors
    /// [`NativeError`].
    pub fn new(base: &Path) -> Result<Arc<Self>, NativeError> {
        let read_only = false;
        Self::create(base, read_only)
    }

    /// Creates a machine for inspecting a store. It creates nothing below `base`, not even a lock file, so it
    /// works on a read-only directory.
    ///
    /// # Errors
    /// [`NativeError::NoRuntime`] outside a tokio runtime.
    pub fn read_only(base: &Path) -> Result<Arc<Self>, NativeError> {
        let read_only = true;
        Self::create(base, read_only)
    }

    /// Creates a machine whose disk is the tree below `base`.
    fn create(base: &Path, read_only: bool) -> Result<Arc<Self>, NativeError> {
        let runtime = Handle::try_current().map_err(|_| NativeError::NoRuntime)?;
        if !read_only {
            disk::prepare_base(base).map_err(|(path, source)| NativeError::Base { path, source })?;
        }
        Ok(Arc::new(Self {
            runtime,
            files: Arc::new(Files::new(base, read_only)),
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

    /// Refuses new work. Work that has started continues.
    pub fn shutdown(&self) {
        self.is_shutting_down.store(true, Ordering::SeqCst);
    }

    /// Runs a disk operation on the blocking pool, starting at the first poll.
    fn blocking<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&Files) -> T + Send + 'static,
    ) -> BoxFuture<'static, T> {
        let runtime = self.runtime.clone();
        let files = Arc::clone(&self.files);
        Box::pin(async move {
            match runtime.spawn_blocking(move || operation(&files)).await {
                Ok(answer) => answer,
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                // The runtime has shut down, so the operation never completes.
                Err(_) => std::future::pending().await,
            }
        })
    }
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

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let log = Arc::clone(&self.log);
        self.blocking(move |files| files.perform(request).inspect_err(|error| log.disk_error(error)))
    }

    fn file_operation(&self, request: FileRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let log = Arc::clone(&self.log);
        self.blocking(move |files| files.perform_file(&request).inspect_err(|error| log.disk_error(error)))
    }

    fn close(&self, file: FileHandle) {
        self.files.close(file);
    }

    fn observe(&self, event: CommitEvent<'_>) {
        if let Some(observer) = self.watch.get() {
            observer(event);
        }
        self.log.observe(event);
    }

    fn report(&self, event: &dyn Reported) {
        self.log.report(event);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::disk::{DiskErrorKind, DiskPath, EntryKind};
    use bytes::Bytes;

    /// Runs `test` with the host, the base directory and the machine of a new temporary directory.
    fn with_temporary_machine<T>(test: impl AsyncFnOnce(Host, &Path, &NativeMachine) -> T) -> T {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let machine = NativeMachine::new(directory.path()).expect("a machine");
            test(machine.host(), directory.path(), &machine).await
        })
    }

    #[test]
    fn a_file_is_written_flushed_renamed_and_read() {
        with_temporary_machine(async |host, base, _| {
            let store = DiskPath::new("store");
            let temporary = store.join("a.tmp");
            let name = store.join("a");
            host.create_directory(&store).await.expect("created");
            let again = host.create_directory(&store).await.expect_err("it is there");
            assert_eq!(again.kind, DiskErrorKind::AlreadyExists);
            let file = host.create(&temporary).await.expect("created");
            host.write(file, 0, Bytes::from_static(b"hello there")).await.expect("written");
            host.write(file, 6, Bytes::from_static(b"world")).await.expect("written");
            host.flush(file).await.expect("flushed");
            assert_eq!(host.length(file).await.expect("length"), 11);
            host.close(file);
            assert_eq!(host.flush(file).await.expect_err("closed").kind, DiskErrorKind::BadHandle);
            host.rename(&temporary, &name).await.expect("renamed");
            host.flush_directory(&store).await.expect("flushed");
            let file = host.open(&name).await.expect("opened");
            assert_eq!(host.read(file).await.expect("read"), Bytes::from_static(b"hello world"));
            assert_eq!(host.read(file).await.expect("read again").len(), 11);
            assert_eq!(std::fs::read(base.join("store/a")).expect("on the disk"), b"hello world");
            host.remove(&name).await.expect("removed");
            assert_eq!(host.open(&name).await.expect_err("gone").kind, DiskErrorKind::NotFound);
            assert_eq!(host.remove(&name).await.expect_err("gone").kind, DiskErrorKind::NotFound);
        });
    }

    #[test]
    fn a_listing_is_sorted_and_reports_entry_kinds() {
        with_temporary_machine(async |host, base, _| {
            std::fs::write(base.join("b"), b"12").expect("a file");
            std::fs::create_dir(base.join("a")).expect("a directory");
            std::os::unix::fs::symlink("nowhere", base.join("c")).expect("a link");
            let lock = host.lock_directory(&DiskPath::root()).await.expect("locked");
            let entries = host.list(&DiskPath::root()).await.expect("listed");
            // The listing omits the lock file that locking has just created.
            let listing: Vec<_> =
                entries.iter().map(|entry| (entry.name.as_str(), entry.kind, entry.length)).collect();
            assert_eq!(
                listing,
                [
                    ("a", EntryKind::Directory, None),
                    ("b", EntryKind::File, Some(2)),
                    ("c", EntryKind::Other, None)
                ]
            );
            let missing = host.list(&DiskPath::new("x")).await.expect_err("not there");
            assert_eq!((missing.kind, missing.operation), (DiskErrorKind::NotFound, "list"));
            host.close(lock);
        });
    }

    #[test]
    fn a_directory_has_one_owner() {
        with_temporary_machine(async |host, base, _| {
            let other = NativeMachine::new(base).expect("a machine").host();
            let lock = host.lock_directory(&DiskPath::root()).await.expect("locked");
            let refused = other.lock_directory(&DiskPath::root()).await.expect_err("owned");
            assert_eq!(refused.kind, DiskErrorKind::Locked);
            host.close(lock);
            other.lock_directory(&DiskPath::root()).await.expect("free again");
        });
    }

    #[test]
    fn an_inspecting_machine_creates_no_lock_file_but_detects_an_owner() {
        with_temporary_machine(async |host, base, _| {
            let inspector = NativeMachine::read_only(base).expect("a machine").host();
            let shared_lock = inspector.lock_directory(&DiskPath::root()).await.expect("nobody holds it");
            inspector.close(shared_lock);
            assert_eq!(std::fs::read_dir(base).expect("it is there").count(), 0);
            let lock = host.lock_directory(&DiskPath::root()).await.expect("locked");
            let refused = inspector.lock_directory(&DiskPath::root()).await.expect_err("owned");
            assert_eq!(refused.kind, DiskErrorKind::Locked);
            host.close(lock);
            inspector.lock_directory(&DiskPath::root()).await.expect("free again");
        });
    }

    #[test]
    fn an_empty_directory_is_removed_with_its_lock() {
        with_temporary_machine(async |host, base, _| {
            let store = DiskPath::new("store");
            let try_remove =
                async |path: &DiskPath| host.remove_directory(path).await.map_err(|error| error.kind);
            assert_eq!(try_remove(&store).await, Err(DiskErrorKind::NotFound));
            host.create_directory(&store).await.expect("created");
            let old_lock = host.lock_directory(&store).await.expect("locked");
            host.create(&store.join("a")).await.expect("created");
            // A non-empty directory, a file and the root are refused.
            assert_eq!(try_remove(&store).await, Err(DiskErrorKind::WrongKind));
            assert_eq!(try_remove(&store.join("a")).await, Err(DiskErrorKind::WrongKind));
            assert_eq!(try_remove(&DiskPath::root()).await, Err(DiskErrorKind::WrongKind));
            host.remove(&store.join("a")).await.expect("removed");
            try_remove(&store).await.expect("it is empty");
            assert!(!base.join("store").exists());
            host.create_directory(&store).await.expect("recreated");
            host.lock_directory(&store).await.expect("nobody holds the new one");
            host.close(old_lock);
        });
    }

    #[test]
    fn a_directory_that_another_process_holds_is_not_removed() {
        with_temporary_machine(async |host, base, _| {
            let other = NativeMachine::new(base).expect("a machine").host();
            let store = DiskPath::new("store");
            host.create_directory(&store).await.expect("created");
            let lock = other.lock_directory(&store).await.expect("locked");
            let refused = host.remove_directory(&store).await.expect_err("owned");
            assert_eq!(refused.kind, DiskErrorKind::Locked);
            let refused = host.lock_directory(&store).await.expect_err("still owned");
            assert_eq!(refused.kind, DiskErrorKind::Locked);
            other.close(lock);
            host.remove_directory(&store).await.expect("free");
        });
    }

    #[test]
    fn a_started_operation_completes_after_its_future_is_dropped() {
        with_temporary_machine(async |host, base, _| {
            let path = DiskPath::new("begun");
            {
                let mut create = std::pin::pin!(host.create(&path));
                assert!(futures_util::poll!(&mut create).is_pending());
            }
            let start = Instant::now();
            while !base.join("begun").exists() {
                // Only guards against a hang.
                assert!(start.elapsed() < Duration::from_mins(10), "the operation was lost");
                host.sleep(Duration::from_millis(1)).await;
            }
        });
    }

    #[test]
    fn spawn_fails_after_shutdown() {
        with_temporary_machine(async |host, _, machine| {
            let (sender, receiver) = tokio::sync::oneshot::channel();
            host.spawn("before", async { sender.send(()).expect("the test waits") }).expect("started");
            receiver.await.expect("it ran");
            machine.shutdown();
            assert_eq!(host.spawn("after", async {}), Err(Unscheduled));
        });
        // Outside a runtime, no machine can be created.
        assert!(matches!(NativeMachine::new(Path::new("/tmp")), Err(NativeError::NoRuntime)));
    }

    #[test]
    fn clocks_run_forward() {
        with_temporary_machine(async |host, _, _| {
            let wall = host.wall_now();
            let monotonic = host.monotonic_now();
            host.sleep(Duration::from_millis(5)).await;
            assert!(host.monotonic_now().since(monotonic) >= Duration::from_millis(5));
            let november_2023 = WallMs(1_700_000_000_000);
            assert!(wall > november_2023, "the wall clock counts from 1970");
        });
    }
}
