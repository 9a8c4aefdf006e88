//! Tests of the native machine on real files and clocks. Each test has its own temporary directory. A second
//! machine on the same directory stands for another process.

use super::{NativeError, NativeMachine};
use crate::host::disk::{DiskErrorKind, DiskPath, EntryKind};
use crate::host::{Host, Unscheduled};
use crate::units::WallMs;
use bytes::Bytes;
use std::path::Path;
use std::time::{Duration, Instant};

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
fn a_combined_write_and_flush_stores_the_bytes_or_reports_the_failed_write() {
    with_temporary_machine(async |host, base, _| {
        let path = DiskPath::new("a");
        let file = host.create(&path).await.expect("created");
        host.write_and_flush_data(file, 1, Bytes::from_static(b"hi")).await.expect("written");
        assert_eq!(std::fs::read(base.join("a")).expect("on the disk"), b"\0hi");
        let read_only = host.open(&path).await.expect("opened");
        let result = host.write_and_flush_data(read_only, 0, Bytes::from_static(b"x")).await;
        assert_eq!(result.expect_err("it cannot be written").operation, "write");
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
            // The operation takes far less than this limit, which only keeps the test from hanging.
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
}

#[test]
fn no_machine_is_created_outside_a_runtime() {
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
