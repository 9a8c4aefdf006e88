//! Each kind of bad record is reported, kept and never served, and other records are unaffected.
//!
//! Each test creates a store on real files, damages a record's file or its marker, and opens the store again.

use super::*;
use crate::host::disk::DiskErrorKind;
use crate::store::frame::FrameError;
use crate::store::{BadReason, StoreError};
use std::fs;

const RECORDS: &[(&str, &[u8])] = &[("a", b"one"), ("b", b"two"), ("c", b"three")];

/// Reopens the store and returns its scan. Checks that only `damaged` is bad, and that it cannot be
/// overwritten.
async fn reopen_expecting_bad(disk: &RealDisk, damaged: &str) -> Scan {
    let (mut store, scan) = disk.open().await;
    let undamaged: Vec<_> = RECORDS.iter().filter(|(key, _)| *key != damaged).copied().collect();
    assert_eq!(restored_values(&scan), value_map(&undamaged), "the others restore");
    assert_eq!(scan.bad.len(), 1);
    assert_eq!(scan.bad[0].name, record_name(damaged));

    // The batch numbers are arbitrary, but above those of the existing records.
    let refused = store.write_batch(BatchNumber(9), &[put(damaged, b"new"), put("d", b"new")], &[]).await;
    let record = record_name(damaged);
    let refused = refused.expect_err("a bad record is not overwritten");
    assert_eq!(refused.source, StoreError::RecordUnavailable { record });
    assert!(!refused.landed, "no file was changed");
    // The callers damage "b". These values are unchanged, so that a later open still finds `RECORDS`.
    store
        .write_batch(BatchNumber(10), &[put("a", b"one"), put("c", b"three")], &[])
        .await
        .expect("other records can be written");
    // Every durable batch ends with this call, which updates the markers.
    store.finish_batch().await;
    store.close();
    scan
}

#[tokio::test]
async fn a_torn_record_is_undecodable_and_its_key_is_recovered() {
    let disk = RealDisk::with_records(RECORDS).await;
    let intact = fs::read(disk.record_file("b")).expect("the file exists");
    fs::write(disk.record_file("b"), &intact[..intact.len() - 1]).expect("torn");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert!(matches!(scan.bad[0].reason, BadReason::Undecodable(FrameError::Length { .. })));
    assert_eq!(scan.bad[0].storage_key.as_deref(), Some("b"));
    assert_eq!(fs::read(disk.record_file("b")).expect("kept").len(), intact.len() - 1);
    let second_scan = disk.scan().await;
    assert_eq!(bad_reasons(&second_scan), bad_reasons(&scan), "it stays bad after another open");
}

#[tokio::test]
async fn a_flipped_bit_is_undecodable() {
    let disk = RealDisk::with_records(RECORDS).await;
    let mut bytes = fs::read(disk.record_file("b")).expect("the file exists");
    *bytes.last_mut().expect("not empty") ^= 1;
    fs::write(disk.record_file("b"), &bytes).expect("flipped");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert_eq!(scan.bad[0].reason, BadReason::Undecodable(FrameError::Checksum));
}

#[tokio::test]
async fn an_empty_record_is_undecodable_and_has_no_key() {
    let disk = RealDisk::with_records(RECORDS).await;
    fs::write(disk.record_file("b"), b"").expect("emptied");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert_eq!(scan.bad[0].reason, BadReason::Undecodable(FrameError::NotARecord));
    assert_eq!(scan.bad[0].storage_key, None);
}

#[tokio::test]
async fn a_torn_copy_of_another_record_is_undecodable_not_misfiled() {
    let disk = RealDisk::with_records(RECORDS).await;
    let mut other = fs::read(disk.record_file("a")).expect("the file exists");
    other.pop();
    fs::write(disk.record_file("b"), other).expect("another record, torn");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert!(matches!(scan.bad[0].reason, BadReason::Undecodable(_)));
    assert_eq!(scan.bad[0].storage_key, None, "its key belongs to another name");
}

#[tokio::test]
async fn two_swapped_records_are_both_misfiled() {
    let disk = RealDisk::with_records(RECORDS).await;
    let bytes_of_a = fs::read(disk.record_file("a")).expect("the file exists");
    let bytes_of_b = fs::read(disk.record_file("b")).expect("the file exists");
    fs::write(disk.record_file("a"), bytes_of_b).expect("swapped");
    fs::write(disk.record_file("b"), bytes_of_a).expect("swapped");
    let (_, scan) = disk.open().await;
    assert_eq!(restored_values(&scan), value_map(&[("c", b"three")]));
    let both = [(record_name("a"), BadReason::Misfiled), (record_name("b"), BadReason::Misfiled)];
    assert_eq!(bad_reasons(&scan), BTreeMap::from(both));
    let keys: Vec<_> = scan.bad.iter().map(|bad| bad.storage_key.as_deref()).collect();
    assert!(keys.contains(&Some("a")) && keys.contains(&Some("b")), "both keys are recovered");
}

#[tokio::test]
async fn a_lost_record_is_missing() {
    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.record_file("b")).expect("lost");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert_eq!(scan.bad[0].reason, BadReason::Missing);
    assert!(disk.marker_file("b").exists(), "the marker stays until an operator clears it");
}

#[tokio::test]
async fn a_bad_record_that_is_lost_is_missing() {
    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.marker_file("b")).expect("unmarked");
    fs::write(disk.record_file("b"), b"garbage").expect("damaged");
    // This open recreates the marker, although the record is bad.
    reopen_expecting_bad(&disk, "b").await;
    fs::remove_file(disk.record_file("b")).expect("lost");
    assert_eq!(reopen_expecting_bad(&disk, "b").await.bad[0].reason, BadReason::Missing);
}

#[tokio::test]
async fn a_record_removed_with_its_marker_is_not_reported() {
    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.record_file("b")).expect("cleared");
    fs::remove_file(disk.marker_file("b")).expect("cleared");
    let (_, scan) = disk.open().await;
    assert_eq!(restored_values(&scan), value_map(&[("a", b"one"), ("c", b"three")]));
    assert!(scan.bad.is_empty());
}

#[tokio::test]
async fn an_upper_case_name_is_not_the_record() {
    let disk = RealDisk::with_records(RECORDS).await;
    // Record names are in lower case. Whether the file is still found depends on the real file system.
    let upper = disk.real_path(&root()).join(record_name("b").to_string().to_uppercase());
    fs::rename(disk.record_file("b"), upper).expect("renamed");
    let is_case_sensitive = !disk.record_file("b").exists();
    if is_case_sensitive {
        assert_eq!(reopen_expecting_bad(&disk, "b").await.bad[0].reason, BadReason::Missing);
    } else {
        assert_eq!(restored_values(&disk.scan().await), value_map(RECORDS));
    }
}

#[tokio::test]
async fn a_directory_or_broken_symlink_is_unreadable() {
    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.record_file("b")).expect("removed");
    fs::create_dir(disk.record_file("b")).expect("a directory in its place");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert_eq!(scan.bad[0].reason, BadReason::Unreadable(DiskErrorKind::WrongKind));

    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.record_file("b")).expect("removed");
    std::os::unix::fs::symlink("nowhere", disk.record_file("b")).expect("a link that leads nowhere");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert_eq!(scan.bad[0].reason, BadReason::Unreadable(DiskErrorKind::NotFound));

    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.record_file("b")).expect("removed");
    std::os::unix::fs::symlink(disk.record_file("b"), disk.record_file("b"))
        .expect("a link that leads to itself");
    let scan = reopen_expecting_bad(&disk, "b").await;
    assert!(matches!(scan.bad[0].reason, BadReason::Unreadable(_)));
}

#[tokio::test]
async fn a_directory_in_place_of_a_marker_affects_no_other_record() {
    let disk = RealDisk::with_records(&[("empty", b""), ("full", b""), ("other", b"")]).await;
    for key in ["empty", "full"] {
        std::fs::remove_file(disk.marker_file(key)).expect("removed");
        std::fs::create_dir(disk.marker_file(key)).expect("created");
    }
    std::fs::write(disk.marker_file("full").join("file"), []).expect("written");
    let (mut store, scan) = disk.open().await;
    assert_eq!(scan.records.len(), 3);
    let removals = [removal("empty"), removal("full")];
    store.write_batch(BatchNumber(2), &[put("other", b"new")], &removals).await.expect("durable");
    store.finish_batch().await;
    store.close();
    let scan = disk.scan().await;
    assert_eq!(restored_values(&scan), value_map(&[("other", b"new")]));
    assert_eq!(bad_reasons(&scan), BTreeMap::from([(record_name("full"), BadReason::Missing)]));
}
