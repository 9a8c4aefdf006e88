//! The operator tools: `read_contents` changes nothing, and `clear` removes exactly one record with its
//! marker.

use super::*;
use crate::host::native::NativeMachine;
use crate::store::BadReason;
use crate::store::inspect::{Cleared, clear, read_contents};
use std::fs;

const RECORDS: &[(&str, &[u8])] = &[("a", b"one"), ("b", b"two"), ("c", b"three")];

/// Every file of the store with its content, except the lock file.
fn snapshot_files(disk: &RealDisk) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(disk.real_path(&root()))
        .expect("the directory exists")
        .map(|entry| entry.expect("listed").path());
    let name = |path: &PathBuf| path.file_name().expect("named").to_string_lossy().into_owned();
    entries
        .map(|path| (name(&path), fs::read(path).expect("read")))
        .filter(|(name, _)| name != ".lock")
        .collect()
}

#[tokio::test]
async fn read_contents_reports_what_an_open_would_find_and_changes_nothing() {
    let disk = RealDisk::with_records(RECORDS).await;
    // Lose the record "a" and the marker of "b", and leave a temporary file of "c" from batch 9.
    fs::remove_file(disk.record_file("a")).expect("lost");
    fs::remove_file(disk.marker_file("b")).expect("unmarked");
    let temporary = disk.real_path(&root()).join(format!("{}.9.tmp", record_name("c")));
    fs::write(&temporary, b"cut short").expect("written");
    let before = snapshot_files(&disk);
    let contents = read_contents(&disk.host, &root()).await.expect("inspected");
    assert_eq!(snapshot_files(&disk), before);
    assert_eq!(restored_values(&contents.scan), value_map(&[("b", b"two"), ("c", b"three")]));
    assert_eq!(bad_reasons(&contents.scan), BTreeMap::from([(record_name("a"), BadReason::Missing)]));
    assert_eq!(contents.temporaries, 1);
    // Only "b" and "c" still have a record file.
    assert_eq!(contents.file_bytes.len(), 2);
    assert_eq!(contents.unmarked.len(), 1);
    assert!(contents.unmarked.contains(&record_name("b")));
}

#[tokio::test]
async fn a_clear_removes_the_record_and_its_marker_and_leaves_the_others() {
    let disk = RealDisk::with_records(RECORDS).await;
    let cleared = clear(&disk.host, &root(), record_name("b")).await.expect("cleared");
    assert_eq!(cleared, Cleared { record: true, marker: true });
    fs::remove_file(disk.record_file("a")).expect("lost");
    let cleared = clear(&disk.host, &root(), record_name("a")).await.expect("cleared");
    assert_eq!(cleared, Cleared { record: false, marker: true });
    let cleared = clear(&disk.host, &root(), record_name("a")).await.expect("nothing to do");
    assert_eq!(cleared, Cleared { record: false, marker: false });
    let (_, scan) = disk.open().await;
    assert_eq!(restored_values(&scan), value_map(&[("c", b"three")]));
    assert!(scan.bad.is_empty());
}

#[tokio::test]
async fn clear_removes_an_empty_directory_in_place_of_a_record() {
    let disk = RealDisk::with_records(RECORDS).await;
    fs::remove_file(disk.record_file("b")).expect("removed");
    fs::create_dir(disk.record_file("b")).expect("a directory in its place");
    clear(&disk.host, &root(), record_name("b")).await.expect("cleared");
    assert!(disk.scan().await.bad.is_empty());
}

#[tokio::test]
async fn read_contents_and_clear_refuse_a_locked_or_missing_store() {
    let disk = RealDisk::with_records(RECORDS).await;
    // A second host on the same directory represents an operator's tool. The open store holds the lock.
    let other = NativeMachine::new(disk.directory.path()).expect("a machine").host();
    let (store, _) = disk.open().await;
    let locked = OpenError::Locked { root: root() };
    assert_eq!(read_contents(&other, &root()).await.expect_err("held"), locked);
    assert_eq!(clear(&other, &root(), record_name("a")).await.expect_err("held"), locked);
    store.close();
    let nowhere = DiskPath::new("nowhere");
    let missing = OpenError::RootMissing { root: nowhere.clone() };
    assert_eq!(read_contents(&other, &nowhere).await.expect_err("not there"), missing);
    assert!(!disk.real_path(&nowhere).exists());
}
