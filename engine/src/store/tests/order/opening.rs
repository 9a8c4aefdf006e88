//! The order of the disk operations that open a store, and the effect of an error in one of them.

use super::{ANY_PATH, open, store_with_a_and_b, take_log_by_key, write_and_finish};
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::host::observe::BatchNumber;
use crate::host::test_machine::TestMachine;
use crate::store::name::{marker_path, note_path, record_name, record_path};
use crate::store::tests::{bad_reasons, put, removal, restored_values, root, value_map};
use crate::store::{BadReason, CAPACITY_BYTES, FileStore, OpenError, StoreConfig};
use std::collections::BTreeMap;
use std::sync::Arc;

#[tokio::test]
async fn an_open_flushes_first_and_reads_each_record_once() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    write_and_finish(&mut store, BatchNumber(3), &[put("c", b"four")], &[]).await;
    store.close();
    // Leave the open something to repair: a missing marker and a stale temporary file.
    machine.delete(&marker_path(&root(), record_name("c")));
    machine.put(&root().join(&format!("{}.9.tmp", record_name("c"))), b"stale");
    machine.take_disk_log();
    let (mut store, scan) = open(&machine, Bugs::NONE).await;
    assert_eq!(restored_values(&scan), value_map(&[("a", b"three"), ("b", b"two"), ("c", b"four")]));
    let mut log_of_open = take_log_by_key(&machine, &["a", "b", "c"]);
    let reads =
        log_of_open.extract_if(.., |line| line.starts_with("open ") || line.starts_with("read ")).count();
    assert_eq!(reads, 6, "one open and one read for each of the three records");
    let expected = [
        "lock directory root",
        "list root",
        "flush directory root",
        "flush directory data",
        "flush directory .",
        "remove c.9.tmp",
        // The note still lists the record of the latest batch.
        "create c.4.tmp",
        "write c.4.tmp",
        "flush c.4.tmp",
        "rename c",
        "flush directory root",
        "create c.p",
        "flush directory root",
    ];
    assert_eq!(log_of_open, expected);

    // After the open, the store never reads again.
    write_and_finish(&mut store, BatchNumber(4), &[put("a", b"five")], &[removal("b")]).await;
    let log = machine.take_disk_log();
    assert!(log.iter().all(|line| !line.starts_with("read") && !line.starts_with("list")), "{log:?}");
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
    let reason = BadReason::Unreadable(DiskErrorKind::Io);
    assert_eq!(bad_reasons(&scan), BTreeMap::from([(record_name("a"), reason)]));
}

#[tokio::test]
async fn an_expired_unreadable_record_without_a_marker_is_deleted_for_space() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    store.write_batch(BatchNumber(9), &[put("c", b"three")], &[]).await.expect("written");
    store.close();
    let unmarked = record_name("c");
    machine.fail("read", &unmarked.to_string(), DiskErrorKind::Io);
    let (mut store, _) = open(&machine, Bugs::NONE).await;
    assert!(store.unmarked_bad_records.contains(&unmarked));
    store.give_up_bad_records();

    machine.fail("flush", "tmp", DiskErrorKind::NoSpace);
    let puts = [put("a", b"new")];
    let find_expired = || crate::store::Expired { names: vec![unmarked], ..Default::default() };
    store
        .write_batch_for_owner(BatchNumber(10), &puts, &[], usize::MAX, &find_expired)
        .await
        .expect("retried");
    assert_eq!(machine.content(&record_path(&root(), unmarked)), None);
}

#[tokio::test]
async fn an_open_deletes_a_note_that_fills_the_disk_of_an_empty_store() {
    let machine = TestMachine::new();
    let (store, _) = open(&machine, Bugs::NONE).await;
    store.close();
    let note = crate::store::name::note_path(&root(), store.capacity_bytes);
    machine.put(&note, &[b' '; 4_096]);
    machine.take_disk_log();
    machine.fail("create", "tmp", DiskErrorKind::NoSpace);
    open(&machine, Bugs::NONE).await;
    let log = machine.take_disk_log();
    let removal = log.iter().position(|line| *line == format!("remove {note}")).expect("it is deleted");
    assert_eq!(log[removal + 1], format!("flush directory {}", root()));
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

/// Opens and closes the store, and returns the files that the open renamed into place, in order of key.
async fn files_rewritten_by_open(machine: &Arc<TestMachine>) -> Vec<String> {
    machine.take_disk_log();
    let (store, _) = open(machine, Bugs::NONE).await;
    store.close();
    let log = take_log_by_key(machine, &["a", "b", "c"]);
    let mut files: Vec<String> =
        log.iter().filter_map(|line| line.strip_prefix("rename ")).map(str::to_owned).collect();
    files.sort();
    files
}

#[tokio::test]
async fn an_open_rewrites_the_leftover_of_an_old_failed_batch() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(2), &[put("c", b"failed")], &[]).await.expect_err("it fails");
    for batch in [3, 4] {
        machine.fail("remove", &record_name("c").to_string(), DiskErrorKind::Io);
        write_and_finish(&mut store, BatchNumber(batch), &[put("a", b"three")], &[]).await;
    }
    store.close();
    assert_eq!(files_rewritten_by_open(&machine).await, ["a", "c"]);
    assert_eq!(files_rewritten_by_open(&machine).await, [""; 0]);
}

#[tokio::test]
async fn a_store_without_a_valid_note_is_rewritten_once() {
    let note = note_path(&root(), CAPACITY_BYTES);
    for damage in ["deleted", "unreadable", "changed"] {
        let (machine, store) = store_with_a_and_b(Bugs::NONE).await;
        store.close();
        files_rewritten_by_open(&machine).await;
        match damage {
            "deleted" => machine.delete(&note),
            "unreadable" => machine.fail_at("read", &note, DiskErrorKind::Io),
            _ => machine.put(&note, format!("{:55}00000000\n", record_name("c").to_string()).as_bytes()),
        }
        assert_eq!(files_rewritten_by_open(&machine).await, ["a", "a.p", "b", "b.p"]);
        assert_eq!(files_rewritten_by_open(&machine).await, [""; 0]);
    }
}

#[tokio::test]
async fn an_open_renews_an_old_marker_whose_repair_has_failed() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(2), &[put("a", b"failed")], &[]).await.expect_err("it fails");
    for batch in [3, 4] {
        machine.fail("create", &format!("{}.p.tmp", record_name("b")), DiskErrorKind::Io);
        write_and_finish(&mut store, BatchNumber(batch), &[put("a", b"three")], &[]).await;
    }
    store.close();
    assert_eq!(files_rewritten_by_open(&machine).await, ["a", "b.p"]);
}

#[tokio::test]
async fn every_open_renews_an_old_marker_that_a_failed_removal_has_recreated() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    for batch in [2, 3] {
        write_and_finish(&mut store, BatchNumber(batch), &[put("a", b"three")], &[]).await;
    }
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(4), &[], &[removal("b")]).await.expect_err("it fails");
    machine.fail_at("remove", &marker_path(&root(), record_name("b")), DiskErrorKind::Io);
    store.write_batch(BatchNumber(5), &[], &[removal("b")]).await.expect_err("its repair fails");
    store.close();
    machine.fail("rename", &record_name("b").to_string(), DiskErrorKind::Io);
    FileStore::open(&machine.host(), root(), StoreConfig::default()).await.expect_err("so does an open");
    assert_eq!(files_rewritten_by_open(&machine).await, ["b.p"]);
    assert_eq!(files_rewritten_by_open(&machine).await, [""; 0]);
}

#[tokio::test]
async fn an_empty_batch_does_not_prove_that_markers_are_durable() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    write_and_finish(&mut store, BatchNumber(2), &[], &[removal("never there")]).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(3), &[put("a", b"failed")], &[]).await.expect_err("it fails");
    store.close();
    assert_eq!(files_rewritten_by_open(&machine).await, ["a", "a.p", "b.p"]);
}

#[tokio::test]
async fn an_uncertain_record_that_one_open_cannot_read_is_rewritten_by_the_next() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(3), &[put("b", b"failed")], &[]).await.expect_err("it fails");
    store.close();
    machine.fail("read", &record_name("b").to_string(), DiskErrorKind::Io);
    let (mut store, _) = open(&machine, Bugs::NONE).await;
    for batch in [3, 4] {
        write_and_finish(&mut store, BatchNumber(batch), &[put("a", b"four")], &[]).await;
    }
    store.close();
    assert_eq!(files_rewritten_by_open(&machine).await, ["a", "b"]);
}

#[tokio::test]
async fn an_uncertain_record_that_the_open_cannot_read_is_marked_only_once_it_is_written() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    store.write_batch(BatchNumber(2), &[put("c", b"failed")], &[]).await.expect_err("it fails");
    store.close();
    machine.fail("read", &record_name("c").to_string(), DiskErrorKind::Io);
    let (mut store, _) = open(&machine, Bugs::NONE).await;
    let has_marker = || machine.content(&marker_path(&root(), record_name("c"))).is_some();
    assert!(!has_marker());
    store.give_up_bad_records();
    write_and_finish(&mut store, BatchNumber(2), &[put("c", b"three")], &[]).await;
    assert!(has_marker());
}
