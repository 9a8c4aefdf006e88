//! The order of a batch's disk operations, and the repairs that follow a failed one.
//!
//! After a failed directory flush, a retry can succeed without writing the same name changes. The store
//! therefore renews the affected markers: it creates each under a temporary name and renames it into place,
//! so that the next directory flush is certain to write it.

use super::{ANY_PATH, store_with_a_and_b, take_log_by_key, write_and_finish};
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::host::observe::BatchNumber;
use crate::store::CAPACITY_BYTES;
use crate::store::inspect::clear;
use crate::store::name::{marker_path, note_path, record_name};
use crate::store::tests::{put, removal, root};
use futures_util::FutureExt;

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
async fn a_file_keeps_its_line_in_the_note_until_a_flush_has_covered_it() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    let note = || {
        let bytes = machine.content(&note_path(&root(), CAPACITY_BYTES)).expect("the note exists");
        let text = ["a", "b"].into_iter().fold(String::from_utf8_lossy(&bytes).into_owned(), |text, key| {
            text.replace(&record_name(key).to_string(), key)
        });
        text.lines().map(|line| line.split(' ').next().unwrap_or_default().to_owned()).collect::<Vec<_>>()
    };
    // The name of "b" sorts first.
    assert_eq!(note(), ["b", "a", "b.p", "a.p"]);
    write_and_finish(&mut store, BatchNumber(2), &[put("a", b"three")], &[]).await;
    assert_eq!(note(), ["", "a", "b.p", "a.p"]);

    // A batch changes no name unless the note lists it, even if the list is that of its previous attempt.
    for batch in [3, 4] {
        machine.fail_at("write", &root().join(crate::store::name::NOTE_TEMPORARY), DiskErrorKind::Io);
        let failed = store.write_batch(BatchNumber(batch), &[put("b", b"four")], &[]).await;
        assert!(!failed.expect_err("it fails").landed);
    }
    write_and_finish(&mut store, BatchNumber(5), &[put("b", b"four")], &[]).await;
    assert_eq!(note(), ["b", "", "", ""]);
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
async fn a_repeated_clear_removes_the_marker_again() {
    let (machine, store) = store_with_a_and_b(Bugs::NONE).await;
    store.close();
    machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    clear(&machine.host(), &root(), record_name("b")).await.expect_err("it fails");
    machine.take_disk_log();
    clear(&machine.host(), &root(), record_name("b")).await.expect("cleared");
    assert_eq!(
        take_log_by_key(&machine, &["b"])[2..],
        ["create b.p", "remove b.p", "flush directory root", "remove b", "flush directory root"]
    );
}

#[tokio::test]
async fn the_files_of_failed_batches_do_not_accumulate() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    for batch in 2..100 {
        machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
        store
            .write_batch(BatchNumber(batch), &[put(&batch.to_string(), b"")], &[])
            .await
            .expect_err("it fails");
    }
    store.close();
    assert_eq!(super::open(&machine, Bugs::NONE).await.1.records.len(), 2);
}

#[tokio::test]
async fn no_batch_follows_a_cancelled_one() {
    let (machine, mut store) = store_with_a_and_b(Bugs::NONE).await;
    machine.block_operation("rename");
    assert!(store.write_batch(BatchNumber(2), &[put("c", b"")], &[]).now_or_never().is_none());
    machine.unblock();
    let refused = store.write_batch(BatchNumber(3), &[put("a", b"")], &[]).await.expect_err("it is refused");
    assert!(refused.to_string().contains("cancelled"), "{refused}");
}
