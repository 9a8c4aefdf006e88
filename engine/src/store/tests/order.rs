//! The order of disk operations, on which crash safety depends.
//!
//! The tests run a store on a machine that logs each disk operation and can make one fail. In the log, `a` is
//! the file of the record with key "a", and `a.2.tmp` is its temporary file in batch 2. `a.p` is its marker,
//! the empty file that reveals if the record is lost. `root` is the store's directory, and a rename is logged
//! with its destination.
//!
//! `write_batch` and `write_and_finish` take a batch number, the records to write and the records to remove.
//! `machine.fail(operation, text, error)` fails the next such operation on a path that contains `text`.
//!
//! `write_batch` makes a batch durable. `finish_batch` then creates the markers of new records and unlinks
//! the removed records, which the next directory flush makes durable. To *renew* a marker is to create it
//! again under a temporary name and rename it into place, so that the next flush is certain to write it.

use super::*;
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::host::test_machine::TestMachine;
use std::sync::Arc;

const ROOT: &str = "data/transaction-replay";

/// Makes `TestMachine::fail` match every path.
const ANY_PATH: &str = "";

async fn open(machine: &Arc<TestMachine>, bugs: Bugs) -> (FileStore, Scan) {
    let config = StoreConfig { bugs, ..StoreConfig::default() };
    FileStore::open(&machine.host(), root(), config).await.expect("the store opens")
}

/// Drains the machine's log, and replaces the hashed file name of each of `keys` with the key.
fn take_log_by_key(machine: &TestMachine, keys: &[&str]) -> Vec<String> {
    let mut lines = machine.take_disk_log();
    for line in &mut lines {
        *line = line.replace(&format!("{ROOT}/"), "").replace(ROOT, "root");
        for key in keys {
            *line = line.replace(&record_name(key).to_string(), key);
        }
    }
    lines
}

async fn write_and_finish(store: &mut FileStore, batch: BatchNumber, puts: &[Put], removals: &[Removal]) {
    store.write_batch(batch, puts, removals).await.expect("durable");
    store.finish_batch().await;
}

/// A store that holds `a` and `b`, both of batch 1, and an empty log.
async fn store_with_a_and_b(bugs: Bugs) -> (Arc<TestMachine>, FileStore) {
    let machine = TestMachine::new();
    let (mut store, _) = open(&machine, bugs).await;
    write_and_finish(&mut store, BatchNumber(1), &[put("a", b"one"), put("b", b"two")], &[]).await;
    machine.take_disk_log();
    (machine, store)
}

#[tokio::test]
async fn a_batch_flushes_temporaries_then_renames_then_flushes_the_directory() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    let puts = [put("a", b"three"), put("c", b"four")];
    store.write_batch(BatchNumber(2), &puts, &[removal("b"), removal("never there")]).await.expect("durable");
    assert_eq!(
        take_log_by_key(&machine, &["a", "b", "c"]),
        [
            "create a.2.tmp",
            "write a.2.tmp",
            "flush a.2.tmp",
            "create c.2.tmp",
            "write c.2.tmp",
            "flush c.2.tmp",
            "remove b.p",
            "rename a",
            "rename c",
            "flush directory root",
        ]
    );
    store.finish_batch().await;
    assert_eq!(take_log_by_key(&machine, &["a", "b", "c"]), ["create c.p", "remove b"]);
    write_and_finish(&mut store, BatchNumber(3), &[], &[removal("never there")]).await;
    assert_eq!(machine.take_disk_log(), Vec::<String>::new(), "nothing to write, nothing to flush");
}

#[tokio::test]
async fn an_open_flushes_first_and_reads_each_record_once() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    // After this batch, `b` is from batch 1, `a` from batch 2 and `c` from batch 3. The header of each record
    // names the last batch that was durable when it was written, so `c` proves that batch 2 is durable.
    write_and_finish(&mut store, BatchNumber(3), &[put("c", b"four")], &[]).await;
    store.close();
    // Leave the open something to repair: a missing marker and a stale temporary file.
    machine.delete(&marker_path(&root(), record_name("b")));
    machine.put(&root().join(&format!("{}.9.tmp", record_name("c"))), b"stale");
    machine.take_disk_log();
    let (mut store, scan) = open(&machine, Bugs::NONE).await;
    assert_eq!(restored_values(&scan), value_map(&[("a", b"three"), ("b", b"two"), ("c", b"four")]));
    let mut log_of_open = take_log_by_key(&machine, &["a", "b", "c"]);
    let reads =
        log_of_open.extract_if(.., |line| line.starts_with("open ") || line.starts_with("read ")).count();
    assert_eq!(reads, 6, "one open and one read for each of the three records");
    let mut expected = vec![
        "lock directory root",
        "list root",
        "flush directory root",
        "flush directory data",
        "flush directory .",
        "remove c.9.tmp",
        // No header proves that batch 3 is durable. Its directory flush might have failed, so the open
        // rewrites its record, `c`.
        "create c.4.tmp",
        "write c.4.tmp",
        "flush c.4.tmp",
        "rename c",
        "flush directory root",
    ];
    // A marker is created after its batch's flush, so even the markers of batch 2 may not be durable. The
    // open renews those of `a` and `c`, in the order of their hashed names, and then creates the missing one.
    if record_name("a") < record_name("c") {
        expected.extend(["create a.p.tmp", "rename a.p", "create c.p.tmp", "rename c.p"]);
    } else {
        expected.extend(["create c.p.tmp", "rename c.p", "create a.p.tmp", "rename a.p"]);
    }
    expected.extend(["create b.p", "flush directory root"]);
    assert_eq!(log_of_open, expected);

    // After the open, the store never reads again.
    write_and_finish(&mut store, BatchNumber(4), &[put("a", b"five")], &[removal("b")]).await;
    let log = machine.take_disk_log();
    assert!(log.iter().all(|line| !line.starts_with("read") && !line.starts_with("list")), "{log:?}");
}

#[tokio::test]
async fn an_open_fails_and_releases_the_lock_after_a_directory_error() {
    let (machine, store) = store_with_a_and_b(Bugs::NONE).await;
    store.close();
    for operation in ["list", "flush directory", "lock directory"] {
        machine.fail(operation, "data", DiskErrorKind::Io);
        let config = StoreConfig::default();
        let failed = FileStore::open(&machine.host(), root(), config).await.expect_err("it fails");
        assert!(matches!(failed, OpenError::Disk(error) if error.kind == DiskErrorKind::Io), "{operation}");
    }
    let (_, scan) = open(&machine, Bugs::NONE).await;
    assert_eq!(restored_values(&scan), value_map(&[("a", b"one"), ("b", b"two")]));
}

#[tokio::test]
async fn an_unreadable_record_is_reported_as_bad() {
    let (machine, store) = store_with_a_and_b(Bugs::NONE).await;
    store.close();
    machine.fail("read", &record_name("a").to_string(), DiskErrorKind::Io);
    let (_, scan) = open(&machine, Bugs::NONE).await;
    assert_eq!(restored_values(&scan), value_map(&[("b", b"two")]));
    let reason = crate::store::BadReason::Unreadable(DiskErrorKind::Io);
    assert_eq!(bad_reasons(&scan), BTreeMap::from([(record_name("a"), reason)]));
}

#[tokio::test]
async fn after_a_failed_directory_flush_new_markers_are_rewritten() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    let failed = store.write_batch(BatchNumber(2), &[put("a", b"three")], &[]).await.expect_err("it fails");
    assert!(failed.landed, "the record was already renamed into place");
    machine.take_disk_log();

    // The failed flush was the first since the markers of batch 1 were created, so the next batch renews
    // them.
    store.write_batch(BatchNumber(3), &[put("a", b"four")], &[]).await.expect("durable");
    let repair_log = take_log_by_key(&machine, &["a", "b"]);
    let index_of = |line: &str| repair_log.iter().position(|logged| logged == line).expect("it was logged");
    for key in ["a", "b"] {
        assert!(index_of(&format!("create {key}.p.tmp")) < index_of(&format!("rename {key}.p")));
        assert!(index_of(&format!("rename {key}.p")) < index_of("flush directory root"));
    }
    assert!(
        !repair_log.iter().any(|line| line.starts_with("remove")),
        "a record is never without its marker"
    );
    write_and_finish(&mut store, BatchNumber(4), &[put("a", b"five")], &[]).await;
    assert!(
        !take_log_by_key(&machine, &["a", "b"]).iter().any(|line| line.contains(".p")),
        "they are renewed only once"
    );
}

#[tokio::test]
async fn a_marker_in_an_unknown_state_is_durably_removed_before_its_record() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    // Batch 2 makes the markers of batch 1 durable, so that the failure below affects only the removal.
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(3), &[], &[removal("b")]).await.expect_err("it fails");
    machine.take_disk_log();
    // The failed batch removed the marker, but the store cannot know whether that reached the disk. Batch 4
    // therefore creates and removes the marker, so that its flush has a change to write. The second
    // "remove b.p" is the usual first step of removing a record, which here finds the marker already gone.
    write_and_finish(&mut store, BatchNumber(4), &[], &[removal("b")]).await;
    assert_eq!(
        take_log_by_key(&machine, &["a", "b"]),
        ["create b.p", "remove b.p", "remove b.p", "flush directory root", "remove b"]
    );
}

#[tokio::test]
async fn a_failed_marker_creation_is_repaired_by_the_next_batch() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.fail("create", ".p", DiskErrorKind::NoSpace);
    write_and_finish(&mut store, BatchNumber(2), &[put("c", b"three")], &[]).await;
    assert!(machine.content(&marker_path(&root(), record_name("c"))).is_none());
    write_and_finish(&mut store, BatchNumber(3), &[put("a", b"four")], &[]).await;
    assert!(machine.content(&marker_path(&root(), record_name("c"))).is_some());
}

#[tokio::test]
async fn a_failed_flush_gets_a_fresh_temporary() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.fail("flush", "tmp", DiskErrorKind::Io);
    let failed = store.write_batch(BatchNumber(2), &[put("a", b"three")], &[]).await.expect_err("it fails");
    assert!(!failed.landed, "no file was renamed into place");
    assert_eq!(
        take_log_by_key(&machine, &["a"]),
        ["create a.2.tmp", "write a.2.tmp", "flush a.2.tmp", "remove a.2.tmp"]
    );
    write_and_finish(&mut store, BatchNumber(3), &[put("a", b"three")], &[]).await;
    assert_eq!(take_log_by_key(&machine, &["a"])[..3], ["create a.3.tmp", "write a.3.tmp", "flush a.3.tmp"]);
}

#[tokio::test]
async fn an_open_after_failed_flushes_rewrites_the_uncertain_records() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    // Batch 2 is the last durable one. Batches 3 and 4 rename their records into place, and then fail.
    for (batch, key) in [(BatchNumber(3), "a"), (BatchNumber(4), "c")] {
        machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
        store.write_batch(batch, &[put(key, b"failed")], &[]).await.expect_err("it fails");
    }
    store.close();
    machine.take_disk_log();
    let (store, scan) = open(&machine, Bugs::NONE).await;
    assert_eq!(restored_values(&scan), value_map(&[("a", b"failed"), ("b", b"two"), ("c", b"failed")]));
    assert_eq!(store.next_batch(), BatchNumber(5));
    // The open must rewrite `a` and `c`, the records of the failed batches. Each rewrite ends with a rename.
    let log = take_log_by_key(&machine, &["a", "b", "c"]);
    let is_record_rename = |line: &&String| line.starts_with("rename") && !line.ends_with(".p");
    let rewritten: Vec<_> = log.iter().filter(is_record_rename).collect();
    assert_eq!(rewritten.len(), 2, "batches 3 and 4: {log:?}");
}

#[cfg(feature = "bugs")]
mod injected_bugs {
    use super::*;
    use crate::bugs::Bug;

    /// The log of one batch that replaces `a` and creates `c`, markers included.
    async fn log_of_batch(bug: Bug) -> Vec<String> {
        let (machine, mut store) = store_with_a_and_b(Bugs::NONE.with(bug)).await;
        write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three"), put("c", b"four")], &[]).await;
        take_log_by_key(&machine, &["a", "b", "c"])
    }

    /// The log of an open that finds `b` unmarked.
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
    async fn each_bug_of_a_batch_shows_in_its_operations() {
        assert_eq!(line_index(&log_of_batch(Bug::NoFlushBeforeRename).await, "flush a.2.tmp"), None);
        assert_eq!(line_index(&log_of_batch(Bug::NoDirectoryFlush).await, "flush directory root"), None);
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
    async fn each_bug_of_an_open_shows_in_its_operations() {
        let (log, _) = open_unmarked(Bug::AncestorsNotFlushed).await;
        assert_eq!(
            (line_index(&log, "flush directory data"), line_index(&log, "flush directory .")),
            (None, None)
        );
        let (log, _) = open_unmarked(Bug::MarkBeforeFlushAtOpen).await;
        let marker_created = line_index(&log, "create b.p").expect("the marker is created");
        assert!(Some(marker_created) < line_index(&log, "flush directory root"), "{log:?}");
        let (_, scan) = open_unmarked(Bug::MemoryStoreAfterRestart).await;
        assert_eq!(restored_values(&scan), value_map(&[]));
    }

    #[tokio::test]
    async fn failed_flush_retried_reports_success() {
        let (machine, mut store) = store_with_a_and_b(Bugs::NONE.with(Bug::FailedFlushRetried)).await;
        machine.fail("flush", "tmp", DiskErrorKind::Io);
        write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    }

    #[tokio::test]
    async fn marker_trusted_after_failed_flush_skips_the_rewrite() {
        let (machine, mut store) =
            store_with_a_and_b(Bugs::NONE.with(Bug::MarkerTrustedAfterFailedFlush)).await;
        machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
        store.write_batch(BatchNumber(2), &[put("a", b"three")], &[]).await.expect_err("it fails");
        machine.take_disk_log();
        write_and_finish(&mut store, BatchNumber(3), &[put("a", b"four")], &[]).await;
        assert!(!take_log_by_key(&machine, &["a", "b"]).iter().any(|line| line.contains(".p")));
    }
}

#[tokio::test]
async fn a_lack_of_resources_fails_the_open_and_leaves_the_records_intact() {
    let (machine, store) = store_with_a_and_b(Bugs::NONE).await;
    store.close();
    for operation in ["open", "read"] {
        // `BadHandle` is also the error for a lack of resources, such as file descriptors.
        machine.fail(operation, &record_name("a").to_string(), DiskErrorKind::BadHandle);
        let failed =
            FileStore::open(&machine.host(), root(), StoreConfig::default()).await.expect_err("it fails");
        assert!(failed.to_string().contains("too many open files"), "{operation}: {failed}");
    }
    let (_, scan) = open(&machine, Bugs::NONE).await;
    assert_eq!(restored_values(&scan), value_map(&[("a", b"one"), ("b", b"two")]));
}
