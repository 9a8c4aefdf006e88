//! The budget limits the total length of the record files. A write or an open that exceeds it fails, and
//! nothing is evicted.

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

    // The new "a" and "c" would fill the budget exactly. The empty record "d" exceeds it although the batch
    // removes "b", because "b" counts until that removal is durable.
    let puts = [put("a", &[3; 100]), put("c", &[3; 100]), put("d", &[])];
    let refused = store.write_batch(BatchNumber(2), &puts, &[removal("b")]).await.expect_err("too much");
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
    store.write_batch(BatchNumber(5), &[], &[removal("b")]).await.expect("room for another");
    store.finish_batch().await;
    store.write_batch(BatchNumber(6), &[put("d", &[5; 100])], &[]).await.expect("the removal freed space");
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
    let used = 2 * file_bytes(100) + garbage.len() as u64;
    let refused = disk.try_open(used - 1).await.expect_err("too little");
    assert_eq!(refused, OpenError::BudgetLowered { root: root(), used, capacity: used - 1 });
    let (store, scan) = disk.try_open(used).await.expect("exactly enough");
    assert_eq!(restored_values(&scan), value_map(records));
    assert_eq!(store.used_bytes(), used);
}
