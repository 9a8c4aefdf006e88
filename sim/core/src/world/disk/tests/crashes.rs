//! Tests of crashes and of what the next boot finds.

use super::*;

#[test]
fn unflushed_data_survives_a_process_crash_but_a_later_power_failure_can_lose_it() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let file = disk.create("d/a");
        disk.write(file, record(FIRST_GEN, THREE_SECTOR_LEN));
        disk.process_crash();
        disk.prepare_boot();
        assert_eq!(disk.read("d/a"), Ok(record(FIRST_GEN, THREE_SECTOR_LEN)));
        // The data is still not durable after another boot.
        disk.create("d/later");
        disk.process_crash();
        disk.prepare_boot();
        assert_eq!(after_power_failure(&disk, "d/a", lose_all), None);
        assert_eq!(after_power_failure(&disk, "d/a", keep_all), Some(record(FIRST_GEN, THREE_SECTOR_LEN)));
    }
}

#[test]
fn a_flush_makes_data_from_an_earlier_boot_durable() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    disk.write(file, record(FIRST_GEN, THREE_SECTOR_LEN));
    disk.process_crash();
    disk.prepare_boot();
    let file = disk.open("d/a");
    disk.flush(file).expect("no fault is injected");
    disk.flush_directory("d");
    assert_eq!(possible_contents(&disk, "d/a"), only_generation(FIRST_GEN));
}

#[test]
fn handles_and_locks_are_invalid_after_a_crash() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let lock = DiskRequest::LockDirectory { path: path("d") };
    disk.must_succeed(lock.clone());
    assert_eq!(disk.try_request(lock.clone(), NO_FAULT), Err(DiskErrorKind::Locked));
    disk.process_crash();
    disk.prepare_boot();
    let write = DiskRequest::Write { file, offset: 0, bytes: record(FIRST_GEN, SHORT_LEN) };
    assert_eq!(disk.try_request(write.clone(), NO_FAULT), Err(DiskErrorKind::BadHandle));
    disk.must_succeed(lock.clone());
    // Neither closing the stale handle nor writing through it has any effect.
    disk.close(file);
    disk.apply_partly(&write, &mut keep_all);
    assert_eq!(
        disk.try_request(lock, NO_FAULT),
        Err(DiskErrorKind::Locked),
        "the old handle does not close the new lock"
    );
    assert_eq!(disk.read("d/a"), Ok(Bytes::new()));
}

#[test]
fn a_lock_ends_with_its_handle() {
    let mut disk = new_disk(DiskProfile::Strict);
    let lock = DiskRequest::LockDirectory { path: path("d") };
    let Ok(DiskAnswer::File(held)) = disk.try_request(lock.clone(), NO_FAULT) else {
        panic!("the lock is free")
    };
    disk.close(held);
    disk.must_succeed(lock);
}

#[test]
fn nothing_is_pending_after_a_power_failure() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        disk.create_durable("d/a", record(FIRST_GEN, THREE_SECTOR_LEN));
        // Creating an existing file truncates it.
        let file = disk.create("d/a");
        disk.write(file, record(SECOND_GEN, THREE_SECTOR_LEN));
        disk.create("d/b");
        // Only the middle sector of the new content survives.
        let report = disk.power_failure(&mut |choice| matches!(choice, Choice::Sector { sector: 1, .. }));
        // Lost are the creation of `d/b`, the truncation, the new size, and the other two sectors.
        assert_eq!((report.kept, report.lost), (1, 5));
        assert!(disk.pending_choices().is_empty());
        let visible = disk.visible(&path("d/a"));
        assert_eq!(after_power_failure(&disk, "d/a", |_| panic!("nothing is left to decide")), visible);
    }
}

#[test]
fn in_an_old_plan_an_interrupted_write_leaves_any_subset_of_its_sectors() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.legacy.torn_pages = true;
    let file = disk.create_durable("d/a", record(FIRST_GEN, 3 * SECTOR_BYTES));
    let write = DiskRequest::Write { file, offset: 0, bytes: record(SECOND_GEN, 3 * SECTOR_BYTES) };
    disk.apply_partly(&write, &mut |choice| matches!(choice, Choice::Sector { sector: 1, .. }));
    let torn = disk.read("d/a").expect("the file is readable");
    // Only the middle sector is new.
    assert_eq!((torn[0], torn[2 * SECTOR_BYTES]), (FIRST_GEN, FIRST_GEN));
    assert_eq!((torn[SECTOR_BYTES], torn[2 * SECTOR_BYTES - 1]), (SECOND_GEN, SECOND_GEN));
    assert_eq!(
        after_power_failure(&disk, "d/a", lose_all),
        Some(record(FIRST_GEN, 3 * SECTOR_BYTES)),
        "the new sector is still unflushed"
    );
}

#[test]
fn an_interrupted_rename_is_atomic() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    let rename = DiskRequest::Rename { from: path("d/a"), to: path("d/b") };
    // A rename has a single choice, `Choice::Effect`: whether it takes effect at all.
    disk.apply_partly(&rename, &mut lose_all);
    assert_eq!(disk.visible(&path("d/b")), None);
    disk.apply_partly(&rename, &mut |choice| matches!(choice, Choice::Effect { .. }));
    assert_eq!(disk.visible(&path("d/b")), Some(record(FIRST_GEN, SHORT_LEN)));
}

#[test]
fn choice_identities_are_stable_and_never_reused() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    disk.write(file, record(FIRST_GEN, TWO_SECTOR_LEN));
    let before = disk.pending_choices();
    // Neither a further change nor a process crash may alter the identities of the earlier choices.
    disk.create("d/b");
    disk.process_crash();
    let after_crash = disk.pending_choices();
    assert_eq!(before.len(), 4, "the creation, the size and two sectors");
    assert!(before.iter().all(|choice| after_crash.contains(choice)));
    // Repeating the same operations in a later boot creates new choices.
    disk.power_failure(&mut keep_all);
    disk.prepare_boot();
    let file = disk.create("d/a");
    disk.write(file, record(FIRST_GEN, TWO_SECTOR_LEN));
    assert!(
        disk.pending_choices().iter().all(|choice| !after_crash.contains(choice)),
        "no identity is used again"
    );
}

fn create_directory(disk: &mut Disk, name: &str) {
    disk.must_succeed(DiskRequest::CreateDirectory { path: path(name) });
}

fn remove_directory(disk: &mut Disk, name: &str) {
    disk.must_succeed(DiskRequest::RemoveDirectory { path: path(name) });
}

/// A disk on which the durable file `d/e/a` and its directory have been removed without a flush.
fn disk_with_removed_directory(profile: DiskProfile) -> Disk {
    let mut disk = new_disk(profile);
    create_directory(&mut disk, "d/e");
    disk.flush_directory("d");
    let file = disk.create_durable("d/e/a", record(FIRST_GEN, SHORT_LEN));
    disk.close(file);
    disk.must_succeed(DiskRequest::Remove { path: path("d/e/a") });
    remove_directory(&mut disk, "d/e");
    disk
}

#[test]
fn a_removed_directory_comes_back_with_its_names_unless_its_parent_was_flushed() {
    for profile in PROFILES {
        let mut disk = disk_with_removed_directory(profile);
        assert_eq!(after_power_failure(&disk, "d/e/a", lose_all), Some(record(FIRST_GEN, SHORT_LEN)));
        assert_eq!(after_power_failure(&disk, "d/e/a", keep_all), None);
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/e/a"), [RecordContent::Absent]);
        assert_eq!((disk.pending_names(), disk.inode_count()), (0, 2), "the root and `d`");
    }
}

#[test]
fn a_recreated_directory_starts_empty() {
    for profile in PROFILES {
        let mut disk = disk_with_removed_directory(profile);
        create_directory(&mut disk, "d/e");
        let list = DiskRequest::List { path: path("d/e") };
        assert_eq!(disk.try_request(list.clone(), NO_FAULT), Ok(DiskAnswer::Entries(Vec::new())));
        disk.create_flushed("d/e/b", record(SECOND_GEN, SHORT_LEN));
        if profile == DiskProfile::Strict {
            // `d` has not been flushed. A power failure may therefore bring back the old directory with `a`,
            // and lose the new directory with `b`.
            assert_eq!(
                possible_contents(&disk, "d/e/a"),
                [RecordContent::Absent, RecordContent::Generation(FIRST_GEN.into())]
            );
            assert_eq!(after_power_failure(&disk, "d/e/b", lose_all), None);
        }
        disk.flush_directory("d/e");
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/e/a"), [RecordContent::Absent]);
        assert_eq!(possible_contents(&disk, "d/e/b"), only_generation(SECOND_GEN));
    }
}

#[test]
fn a_lock_on_a_removed_directory_does_not_lock_its_replacement() {
    let mut disk = new_disk(DiskProfile::Strict);
    let lock = DiskRequest::LockDirectory { path: path("d/e") };
    create_directory(&mut disk, "d/e");
    let Ok(DiskAnswer::File(old)) = disk.try_request(lock.clone(), NO_FAULT) else {
        panic!("the lock is free")
    };
    remove_directory(&mut disk, "d/e");
    assert_eq!(disk.try_request(lock.clone(), NO_FAULT), Err(DiskErrorKind::NotFound));
    create_directory(&mut disk, "d/e");
    disk.must_succeed(lock.clone());
    disk.close(old);
    assert_eq!(
        disk.try_request(lock, NO_FAULT),
        Err(DiskErrorKind::Locked),
        "the old handle does not close the new lock"
    );
}

#[test]
fn a_directory_whose_flush_failed_must_be_recreated_to_become_durable() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        create_directory(&mut disk, "d/e");
        let flush = DiskRequest::FlushDirectory { path: path("d") };
        let fault = DiskFault::FailedDirectoryFlush { read_only: false }.into();
        assert_eq!(disk.try_request(flush, Some(fault)), Err(DiskErrorKind::Io));
        // Flushing again does not help: a power failure can still lose the directory, so the file in it has
        // more than one possible state.
        let without_recreating = {
            let mut disk = disk.clone();
            disk.create_durable("d/e/a", record(FIRST_GEN, SHORT_LEN));
            disk.flush_directory("d");
            possible_contents(&disk, "d/e/a")
        };
        assert!(without_recreating.len() > 1, "{profile:?}: a later flush does not persist the directory");
        // Recreating the directory is a new change, which a flush does write.
        remove_directory(&mut disk, "d/e");
        create_directory(&mut disk, "d/e");
        disk.create_durable("d/e/a", record(FIRST_GEN, SHORT_LEN));
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/e/a"), only_generation(FIRST_GEN), "{profile:?}");
    }
}
