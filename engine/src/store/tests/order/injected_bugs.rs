//! Each test enables one injected bug of the store, and checks that it has the intended effect.

use super::{ANY_PATH, open, store_with_a_and_b, take_log_by_key, write_and_finish};
use crate::bugs::{Bug, Bugs};
use crate::host::disk::DiskErrorKind;
use crate::host::observe::BatchNumber;
use crate::store::Scan;
use crate::store::name::{marker_path, record_name};
use crate::store::tests::{put, removal, restored_values, root, value_map};

/// The log of one batch that replaces `a` and creates `c`, markers included.
async fn log_of_batch(bug: Bug) -> Vec<String> {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE.with(bug)).await;
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three"), put("c", b"four")], &[]).await;
    take_log_by_key(&machine, &["a", "b", "c"])
}

/// Opens a store in which `b` has no marker, and returns the log of that open and the records that it found.
async fn open_unmarked(bug: Bug) -> (Vec<String>, Scan) {
    let (machine, store) = store_with_a_and_b(Bugs::NONE).await;
    store.close();
    machine.delete(&marker_path(&root(), record_name("b")));
    machine.take_disk_log();
    let (_, scan) = open(&machine, Bugs::NONE.with(bug)).await;
    (take_log_by_key(&machine, &["a", "b"]), scan)
}

fn line_index(log: &[String], line: &str) -> Option<usize> {
    log.iter().position(|logged| logged == line)
}

#[tokio::test]
async fn no_flush_before_rename_does_not_flush_the_temporary_file() {
    assert_eq!(line_index(&log_of_batch(Bug::NoFlushBeforeRename).await, "flush a.2.tmp"), None);
}

#[tokio::test]
async fn no_directory_flush_does_not_flush_the_directory() {
    assert_eq!(line_index(&log_of_batch(Bug::NoDirectoryFlush).await, "flush directory root"), None);
}

#[tokio::test]
async fn one_flush_for_marker_and_record_creates_the_marker_before_the_flush() {
    let log = log_of_batch(Bug::OneFlushForMarkerAndRecord).await;
    assert!(line_index(&log, "create c.p") < line_index(&log, "flush directory root"), "{log:?}");
    assert_eq!(log.iter().filter(|line| *line == "create c.p").count(), 1);
}

#[tokio::test]
async fn record_removed_before_marker_reverses_the_order_of_removals() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE.with(Bug::RecordRemovedBeforeMarker)).await;
    write_and_finish(&mut store, BatchNumber(2), &[], &[removal("b")]).await;
    let log = take_log_by_key(&machine, &["b"]);
    assert_eq!(log, ["remove b", "flush directory root", "remove b.p"]);
}

#[tokio::test]
async fn ancestors_not_flushed_skips_the_parent_directories() {
    let (log, _) = open_unmarked(Bug::AncestorsNotFlushed).await;
    // `.` is the parent of `data`.
    assert_eq!(
        (line_index(&log, "flush directory data"), line_index(&log, "flush directory .")),
        (None, None)
    );
}

#[tokio::test]
async fn mark_before_flush_at_open_creates_the_marker_first() {
    let (log, _) = open_unmarked(Bug::MarkBeforeFlushAtOpen).await;
    let marker_created = line_index(&log, "create b.p").expect("the marker is created");
    assert!(Some(marker_created) < line_index(&log, "flush directory root"), "{log:?}");
}

#[tokio::test]
async fn memory_store_after_restart_restores_nothing() {
    let (_, scan) = open_unmarked(Bug::MemoryStoreAfterRestart).await;
    assert_eq!(restored_values(&scan), value_map(&[]));
}

#[tokio::test]
async fn failed_flush_retried_reports_success() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE.with(Bug::FailedFlushRetried)).await;
    // A correct store would fail this batch, and `write_and_finish` would then panic.
    machine.fail("flush", "tmp", DiskErrorKind::Io);
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
}

#[tokio::test]
async fn marker_trusted_after_failed_flush_skips_the_rewrite() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE.with(Bug::MarkerTrustedAfterFailedFlush)).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(2), &[put("a", b"three")], &[]).await.expect_err("it fails");
    machine.take_disk_log();
    write_and_finish(&mut store, BatchNumber(3), &[put("a", b"four")], &[]).await;
    // A correct store would create the markers again, because the failed flush may have lost them.
    assert!(!take_log_by_key(&machine, &["a", "b"]).iter().any(|line| line.contains(".p")));
}
