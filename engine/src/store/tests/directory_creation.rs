//! Opening a store that has no files removes its directory and its empty ancestors, and creates them again.
//!
//! After a failed directory flush, a directory can be visible although no later flush makes it durable. The
//! only remedy is to remove it and create it again. Store files prove that this is unnecessary, because they
//! are written only after an open has flushed the whole path.
//!
//! The tests compare the log of disk operations, which mentions three directories:
//!
//! | Directory | In the code | In the log |
//! |---|---|---|
//! | The store's own | `root()` | `root` |
//! | Its parent | `parent_directory()` | `data` |
//! | The top of the disk | `top_of_disk()` | `.` |

use super::*;
use crate::host::disk::{DiskError, DiskErrorKind};
use crate::host::test_machine::TestMachine;
use std::sync::Arc;

async fn try_open(machine: &Arc<TestMachine>) -> Result<(FileStore, Scan), OpenError> {
    FileStore::open(&machine.host(), root(), StoreConfig::default()).await
}

/// Runs an open that is made to fail at the given operation, and clears the log for the next open.
async fn fail_open(
    machine: &Arc<TestMachine>,
    operation: &'static str,
    path: &DiskPath,
    kind: DiskErrorKind,
) {
    machine.fail_at(operation, path, kind);
    let failed = try_open(machine).await.expect_err("it fails");
    assert!(
        matches!(&failed, OpenError::Disk(DiskError { kind: actual_kind, path: actual_path, .. })
            if *actual_kind == kind && actual_path == path),
        "{failed:?}"
    );
    machine.take_disk_log();
}

/// Opens an empty store and returns the log of disk operations, without those of the note. It then deletes the
/// note, so that the directory is empty again.
async fn open_empty(machine: &Arc<TestMachine>) -> Vec<String> {
    let (store, scan) = try_open(machine).await.expect("the store opens");
    assert!(scan.records.is_empty() && scan.bad.is_empty());
    store.close();
    machine.delete(&note_path(&root(), CAPACITY_BYTES));
    let log = machine.take_disk_log().into_iter().filter(|line| !concerns_note(line));
    log.map(|line| line.replace(root().as_str(), "root")).collect()
}

fn parent_directory() -> DiskPath {
    root().parent().expect("the store is below the host's root")
}

fn top_of_disk() -> DiskPath {
    DiskPath::root()
}

// The phases of an open, as they appear in the log.
const LOCK_AND_LIST: &[&str] = &["lock directory root", "list root"];
/// The lock fails because the directory is missing. The parent may be empty and not durable, so the open
/// tries to remove it before it creates both.
const FIND_MISSING: &[&str] = &["lock directory root", "remove directory data"];
const REMOVE_BOTH: &[&str] = &["remove directory root", "remove directory data"];
const CREATE_BOTH: &[&str] = &["create directory data", "create directory root"];
/// Every directory on the path is flushed, and the store's own directory again at the end of the open.
const FLUSH_PATH: &[&str] =
    &["flush directory root", "flush directory data", "flush directory .", "flush directory root"];

#[tokio::test]
async fn a_first_open_creates_the_directories() {
    let machine = TestMachine::new();
    let expected = [FIND_MISSING, CREATE_BOTH, LOCK_AND_LIST, FLUSH_PATH].concat();
    assert_eq!(open_empty(&machine).await, expected);
}

#[tokio::test]
async fn after_a_failed_directory_flush_the_whole_path_is_recreated() {
    for flushed in [root(), parent_directory(), top_of_disk()] {
        let machine = TestMachine::new();
        fail_open(&machine, "flush directory", &flushed, DiskErrorKind::Io).await;
        let expected = [LOCK_AND_LIST, REMOVE_BOTH, CREATE_BOTH, LOCK_AND_LIST, FLUSH_PATH].concat();
        assert_eq!(open_empty(&machine).await, expected, "after a failed flush of {flushed}");
    }
}

#[tokio::test]
async fn an_ancestor_left_empty_by_a_failed_open_is_recreated() {
    let machine = TestMachine::new();
    fail_open(&machine, "create directory", &root(), DiskErrorKind::Io).await;
    let expected = [FIND_MISSING, CREATE_BOTH, LOCK_AND_LIST, FLUSH_PATH].concat();
    assert_eq!(open_empty(&machine).await, expected);
}

#[tokio::test]
async fn a_failed_recreation_is_repeated_by_the_next_open() {
    for (operation, path) in [
        ("remove directory", root()),
        ("remove directory", parent_directory()),
        ("create directory", parent_directory()),
    ] {
        let machine = TestMachine::new();
        // The first open leaves empty directories behind. The second fails while it recreates them.
        fail_open(&machine, "flush directory", &top_of_disk(), DiskErrorKind::Io).await;
        fail_open(&machine, operation, &path, DiskErrorKind::PermissionDenied).await;
        let log = open_empty(&machine).await;
        let lines: Vec<&str> = log.iter().map(String::as_str).collect();
        assert!(
            lines.ends_with(&[CREATE_BOTH, LOCK_AND_LIST, FLUSH_PATH].concat()),
            "{operation} {path}: {log:?}"
        );
    }
}

#[tokio::test]
async fn a_directory_with_any_store_file_is_not_recreated() {
    let name = record_name("a");
    let temporary_file = root().join(&format!("{name}.3.tmp"));
    let note = note_path(&root(), CAPACITY_BYTES);
    for store_file in [record_path(&root(), name), marker_path(&root(), name), temporary_file, note] {
        let machine = TestMachine::new();
        open_empty(&machine).await;
        machine.put(&store_file, b"left");
        let (_, scan) = try_open(&machine).await.expect("the store opens");
        let log = machine.take_disk_log();
        assert!(!log.iter().any(|line| line.contains("remove directory")), "{store_file}: {log:?}");
        // A temporary file is removed. The garbage record and the lone marker are each a bad record.
        let expected_bad = if store_file.name().ends_with("tmp") { 0 } else { 1 };
        assert_eq!(scan.bad.len(), expected_bad, "{store_file}");
    }
}

#[tokio::test]
async fn a_store_directory_with_a_foreign_file_is_not_recreated() {
    let machine = TestMachine::new();
    open_empty(&machine).await;
    machine.put(&root().join("readme"), b"mine");
    let expected = [LOCK_AND_LIST, &["remove directory root"], FLUSH_PATH].concat();
    assert_eq!(open_empty(&machine).await, expected, "the removal is refused, so the directory stays");
}

#[tokio::test]
async fn a_parent_directory_with_a_foreign_file_is_not_recreated() {
    let machine = TestMachine::new();
    open_empty(&machine).await;
    machine.put(&parent_directory().join("readme"), b"mine");
    // Only the store's directory is recreated. The attempts to remove and to create the parent fail, but the
    // log includes failed operations.
    let expected = [LOCK_AND_LIST, REMOVE_BOTH, CREATE_BOTH, LOCK_AND_LIST, FLUSH_PATH].concat();
    assert_eq!(open_empty(&machine).await, expected);
    assert_eq!(machine.file_names(&parent_directory()), ["readme"]);
}

#[tokio::test]
async fn a_failed_open_releases_the_lock() {
    let machine = TestMachine::new();
    open_empty(&machine).await;
    for (operation, path) in
        [("list", root()), ("remove directory", root()), ("flush directory", parent_directory())]
    {
        fail_open(&machine, operation, &path, DiskErrorKind::Io).await;
        // This open would fail if the previous one still held the lock.
        open_empty(&machine).await;
    }
}

#[tokio::test]
async fn an_empty_store_on_real_files_can_be_reopened() {
    let disk = RealDisk::new();
    for _ in 0..3 {
        let (store, scan) = disk.open().await;
        assert!(scan.records.is_empty());
        // The recreated directory must still be locked against a second open.
        let second_open = disk.try_open(CAPACITY_BYTES).await;
        assert!(matches!(second_open, Err(OpenError::Locked { .. })));
        store.close();
    }
}
