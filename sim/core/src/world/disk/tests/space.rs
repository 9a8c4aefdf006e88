//! Tests of disk capacity and of the model's own memory use.

use super::*;
use crate::world::disk::{FILE_BYTES_MAX, INODE_BYTES, PENDING_NAMES_MAX};

fn disk_with_capacity(capacity_bytes: u64) -> Disk {
    Disk::new(DiskConfig { capacity_bytes: Some(capacity_bytes), ..config(DiskProfile::Strict) })
}

#[test]
fn a_write_that_runs_out_of_space_keeps_what_fits() {
    // There is room for the inodes of the root, `d` and one file, and for two sectors of data.
    let data_bytes = 2 * SECTOR_BYTES;
    let mut disk = disk_with_capacity(INODE_BYTES * 3 + data_bytes as u64);
    let file = disk.create("d/a");
    let write = |length| DiskRequest::Write { file, offset: 0, bytes: record(FIRST_GEN, length) };
    assert_eq!(disk.try_request(write(data_bytes + 1), NO_FAULT), Err(DiskErrorKind::NoSpace));
    assert_eq!(disk.read("d/a").map(|bytes| bytes.len()), Ok(data_bytes));
    disk.must_succeed(write(data_bytes));
    assert_eq!(
        disk.try_request(DiskRequest::Create { path: path("d/b") }, NO_FAULT),
        Err(DiskErrorKind::NoSpace)
    );
    let create_directory = DiskRequest::CreateDirectory { path: path("d/e") };
    assert_eq!(disk.try_request(create_directory.clone(), NO_FAULT), Err(DiskErrorKind::NoSpace));
    // The space is freed only once the removal is durable and all handles are closed.
    disk.must_succeed(DiskRequest::Remove { path: path("d/a") });
    disk.close(file);
    assert_eq!(
        disk.try_request(create_directory.clone(), NO_FAULT),
        Err(DiskErrorKind::NoSpace),
        "the removal could be lost"
    );
    // The crash closes any handle that is still open, and the flush makes the removal durable.
    disk.process_crash();
    disk.flush_directory("d");
    disk.must_succeed(create_directory);
}

#[test]
fn a_write_beyond_the_maximum_file_size_fails() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let beyond = DiskRequest::Write { file, offset: FILE_BYTES_MAX, bytes: record(FIRST_GEN, 3) };
    assert_eq!(disk.try_request(beyond, NO_FAULT), Err(DiskErrorKind::NoSpace));
    assert_eq!(disk.read("d/a"), Ok(Bytes::new()));
}

#[test]
fn unreferenced_inodes_are_freed() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let mut first_usage = None;
        // Each round replaces one file and removes another, so usage must not grow.
        for round in 0..200_u8 {
            let file = disk.create_flushed("d/t", record(round, TWO_SECTOR_LEN));
            disk.close(file);
            disk.rename("d/t", "d/a");
            let marker = disk.create("d/m");
            disk.close(marker);
            disk.must_succeed(DiskRequest::Remove { path: path("d/m") });
            disk.flush_directory("d");
            let usage = (disk.inode_count(), disk.used_bytes, disk.pending_names());
            assert_eq!(*first_usage.get_or_insert(usage), usage, "{profile:?}, round {round}");
        }
    }
}

#[test]
fn an_open_file_outlives_its_name() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create_durable("d/a", record(FIRST_GEN, TWO_SECTOR_LEN));
    disk.close(file);
    let file = disk.open("d/a");
    disk.must_succeed(DiskRequest::Remove { path: path("d/a") });
    disk.flush_directory("d");
    assert_eq!(
        disk.try_request(DiskRequest::Read { file }, NO_FAULT),
        Ok(DiskAnswer::Bytes(record(FIRST_GEN, TWO_SECTOR_LEN)))
    );
    let count = disk.inode_count();
    disk.close(file);
    assert_eq!(disk.inode_count(), count - 1);
}

#[test]
fn the_number_of_unflushed_changes_is_bounded() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        // Each round makes two name changes, so the loop passes the limit.
        for round in 0..PENDING_NAMES_MAX / 2 + 100 {
            let file = disk.create("d/t");
            disk.write(file, record(FIRST_GEN, SHORT_LEN));
            disk.close(file);
            disk.rename("d/t", "d/a");
            assert!(disk.pending_names() <= PENDING_NAMES_MAX, "{profile:?}, round {round}");
        }
        assert!(disk.inode_count() < PENDING_NAMES_MAX);
        let file = disk.create("d/b");
        let choices_before_writes = disk.pending_choices().len();
        // More writes than one file may have pending (1,024), each with a size and a sector.
        for round in 0..1_500 {
            disk.must_succeed(DiskRequest::Write {
                file,
                offset: round * SECTOR_BYTES as u64,
                bytes: record(FIRST_GEN, SECTOR_BYTES),
            });
        }
        // A choice is one thing that a power failure can keep or lose. Without the limit, these writes
        // would add 3,000 of them.
        assert!(disk.pending_choices().len() <= choices_before_writes + 2 * 1_024, "{profile:?}");
    }
}
