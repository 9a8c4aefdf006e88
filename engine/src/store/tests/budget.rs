//! The budget limits the total length of the record files, and nothing is evicted.

use super::*;
use crate::store::StoreError;
use crate::store::frame::OVERHEAD_BYTES;

/// The length of the file of a record with a one-byte key and a value of this length.
const fn file_bytes(value_bytes: u64) -> u64 {
    OVERHEAD_BYTES as u64 + 1 + value_bytes
}

#[tokio::test]
async fn a_batch_beyond_the_budget_changes_nothing() {
    let disk = RealDisk::with_records(&[("a", &[1; 100]), ("b", &[2; 100])]).await;
    let capacity = 3 * file_bytes(100);
    let (mut store, _) = disk.try_open(capacity).await.expect("it fits");

    // The new "a" and "c" would fill the budget exactly. The empty record "d" exceeds it.
    let puts = [put("a", &[3; 100]), put("c", &[3; 100]), put("d", &[])];
    let refused = store.write_batch(BatchNumber(2), &puts, &[]).await.expect_err("too much");
    let used = 2 * file_bytes(100);
    let required = 3 * file_bytes(100) + file_bytes(0);
    assert_eq!(refused.source, StoreError::StorageBudgetExhausted { used, required, capacity });
    assert!(!refused.landed, "no file was changed");
    assert_eq!(store.used_bytes(), used);

    // Without "d" the batch fits exactly. A full store still accepts an overwrite, and a removal makes room.
    store.write_batch(BatchNumber(3), &puts[..2], &[]).await.expect("exactly the budget");
    store.finish_batch().await;
    store.write_batch(BatchNumber(4), &[put("a", &[4; 100])], &[]).await.expect("it replaces the old value");
    store.finish_batch().await;
    let puts = [put("d", &[5; 100])];
    store.write_batch(BatchNumber(5), &puts, &[removal("b")]).await.expect("one replaces the other");
    store.finish_batch().await;
    store.close();
    let (_, scan) = disk.open().await;
    let values: Vec<(&str, &[u8])> = vec![("a", &[4; 100]), ("c", &[3; 100]), ("d", &[5; 100])];
    assert_eq!(restored_values(&scan), value_map(&values));
}

#[tokio::test]
async fn a_record_larger_than_the_budget_is_refused() {
    let disk = RealDisk::new();
    let capacity = file_bytes(100);
    let (mut store, _) = disk.try_open(capacity).await.expect("it opens");
    store.write_batch(BatchNumber(1), &[put("a", &[0; 100])], &[]).await.expect("exactly the budget");
    store.finish_batch().await;
    let refused =
        store.write_batch(BatchNumber(2), &[put("a", &[0; 101])], &[]).await.expect_err("one byte too long");
    let record = record_name("a");
    let length = file_bytes(101);
    assert_eq!(refused.source, StoreError::StorageValueExceedsCapacity { record, length, capacity });
}

#[tokio::test]
async fn an_open_under_a_lowered_budget_fails_and_loses_nothing() {
    let records: &[(&str, &[u8])] = &[("a", &[1; 100]), ("b", &[2; 100])];
    let disk = RealDisk::with_records(records).await;
    let garbage = [0u8; 7];
    std::fs::write(disk.record_file("c"), garbage).expect("a bad record counts too");
    std::fs::write(disk.marker_file("c"), []).expect("it is no leftover of a crash");
    let used = 2 * file_bytes(100) + garbage.len() as u64;
    let refused = disk.try_open(used - 1).await.expect_err("too little");
    assert_eq!(refused, OpenError::BudgetLowered { root: root(), used, capacity: used - 1 });
    let (store, scan) = disk.try_open(used).await.expect("exactly enough");
    assert_eq!(restored_values(&scan), value_map(records));
    assert_eq!(store.used_bytes(), used);
}

#[tokio::test]
async fn a_store_that_a_crash_left_beyond_its_budget_opens_and_cannot_grow() {
    let records: &[(&str, &[u8])] = &[("a", &[1; 100]), ("b", &[2; 100]), ("retired", &[3; 94])];
    let disk = RealDisk::with_records(records).await;
    std::fs::remove_file(disk.marker_file("retired")).expect("a removal starts with the marker");
    let capacity = 2 * file_bytes(100);
    // The first open marks the leftover, which must not make the second one fail.
    disk.try_open(capacity).await.expect("the first open").0.close();
    let (mut store, scan) = disk.try_open(capacity).await.expect("the second open");
    assert_eq!(restored_values(&scan), value_map(records));

    let puts = [put("c", &[4; 100])];
    store.write_batch(BatchNumber(2), &puts, &[]).await.expect_err("it would grow");
    store.write_batch(BatchNumber(3), &puts, &[removal("a"), removal("retired")]).await.expect("it shrinks");
    store.finish_batch().await;
    store.close();
    disk.try_open(capacity).await.expect("it fits again").0.close();
    disk.try_open(capacity - 1).await.expect_err("a lowered budget is noticed again");
}

#[tokio::test]
async fn a_record_grows_into_freed_bytes_and_the_store_opens_if_a_crash_keeps_both() {
    let disk = RealDisk::with_records(&[("a", &[1; 100]), ("spent", &[2; 96])]).await;
    let capacity = 2 * file_bytes(100);
    let spent = std::fs::read(disk.record_file("spent")).expect("it exists");
    let (mut store, _) = disk.try_open(capacity).await.expect("it fits exactly");
    store.write_batch(BatchNumber(2), &[put("a", &[3; 150])], &[removal("spent")]).await.expect("it fits");
    store.finish_batch().await;
    store.close();

    std::fs::write(disk.record_file("spent"), spent).expect("a crash has lost the removal");
    std::fs::write(disk.marker_file("spent"), []).expect("and that of the marker");
    disk.try_open(capacity - 1).await.expect_err("a lowered budget is still noticed");
    assert_eq!(disk.try_open(capacity).await.expect("it opens").1.records.len(), 2);
}
