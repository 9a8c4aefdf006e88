//! Tests of crashes and of what the next boot finds.

use super::*;

#[test]
fn unflushed_data_survives_a_process_crash_but_a_later_power_failure_can_lose_it() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        let file = disk.create("d/a");
        disk.write(file, record(1, 1_300));
        disk.process_crash();
        disk.start_life();
        assert_eq!(disk.read("d/a"), Ok(record(1, 1_300)));
        disk.create("d/later");
        disk.process_crash();
        disk.start_life();
        assert_eq!(after(&disk, "d/a", |_| false), None);
        assert_eq!(after(&disk, "d/a", |_| true), Some(record(1, 1_300)));
    }
}

#[test]
fn a_flush_makes_data_from_an_earlier_boot_durable() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    disk.write(file, record(1, 1_300));
    disk.process_crash();
    disk.start_life();
    let file = disk.open("d/a");
    disk.flush(file).expect("no fault is injected");
    disk.flush_directory("d");
    assert_eq!(possible_contents(&disk, "d/a"), generation(1));
}

#[test]
fn handles_and_locks_are_invalid_after_a_crash() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let lock = DiskRequest::LockDirectory { path: path("d") };
    disk.must_succeed(lock.clone());
    assert_eq!(disk.try_request(lock.clone(), None), Err(DiskErrorKind::Locked));
    disk.process_crash();
    disk.start_life();
    let write = DiskRequest::Write { file, offset: 0, bytes: record(1, 10) };
    assert_eq!(disk.try_request(write.clone(), None), Err(DiskErrorKind::BadHandle));
    disk.must_succeed(lock.clone());
    disk.close(file);
    disk.apply_partly(&write, &mut |_| true);
    assert_eq!(
        disk.try_request(lock, None),
        Err(DiskErrorKind::Locked),
        "the old handle does not close the new lock"
    );
    assert_eq!(disk.read("d/a"), Ok(Bytes::new()));
}

#[test]
fn a_lock_ends_with_its_handle() {
    let mut disk = disk(DiskProfile::Strict);
    let lock = DiskRequest::LockDirectory { path: path("d") };
    let Ok(DiskAnswer::File(held)) = disk.try_request(lock.clone(), None) else { panic!("the lock is free") };
    disk.close(held);
    disk.must_succeed(lock);
}

#[test]
fn nothing_is_pending_after_a_power_failure() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        disk.durable("d/a", record(1, 1_300));
        let file = disk.create("d/a");
        disk.write(file, record(2, 1_300));
        disk.create("d/b");
        let report = disk.power_failure(&mut |choice| matches!(choice, Choice::Sector { sector: 1, .. }));
        assert_eq!((report.kept, report.lost), (1, 5));
        assert!(disk.pending_choices().is_empty());
        let seen = disk.visible(&path("d/a"));
        assert_eq!(after(&disk, "d/a", |_| panic!("nothing is left to decide")), seen);
    }
}

#[test]
fn an_interrupted_write_leaves_any_subset_of_its_sectors() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.durable("d/a", record(1, 1_536));
    let write = DiskRequest::Write { file, offset: 0, bytes: record(2, 1_536) };
    disk.apply_partly(&write, &mut |choice| matches!(choice, Choice::Sector { sector: 1, .. }));
    let torn = disk.read("d/a").expect("the file is readable");
    assert_eq!((torn[0], torn[512], torn[1_023], torn[1_024]), (1, 2, 2, 1));
    assert_eq!(after(&disk, "d/a", |_| false), Some(record(1, 1_536)), "and is still unflushed");
}

#[test]
fn an_interrupted_rename_is_atomic() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 10));
    let rename = DiskRequest::Rename { from: path("d/a"), to: path("d/b") };
    disk.apply_partly(&rename, &mut |_| false);
    assert_eq!(disk.visible(&path("d/b")), None);
    disk.apply_partly(&rename, &mut |choice| matches!(choice, Choice::Effect { .. }));
    assert_eq!(disk.visible(&path("d/b")), Some(record(1, 10)));
}

#[test]
fn choice_identities_are_stable_and_never_reused() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    disk.write(file, record(1, 600));
    let before = disk.pending_choices();
    disk.create("d/b");
    disk.process_crash();
    let now = disk.pending_choices();
    assert_eq!(before.len(), 4);
    assert!(before.iter().all(|choice| now.contains(choice)));
    disk.power_failure(&mut |_| true);
    disk.start_life();
    let file = disk.create("d/a");
    disk.write(file, record(1, 600));
    assert!(disk.pending_choices().iter().all(|choice| !now.contains(choice)), "and none is used again");
}

fn create_directory(disk: &mut Disk, name: &str) {
    disk.must_succeed(DiskRequest::CreateDirectory { path: path(name) });
}

fn remove_directory(disk: &mut Disk, name: &str) {
    disk.must_succeed(DiskRequest::RemoveDirectory { path: path(name) });
}

/// A disk on which the durable file `d/e/a` and its directory have been removed without a flush.
fn removed(profile: DiskProfile) -> Disk {
    let mut disk = disk(profile);
    create_directory(&mut disk, "d/e");
    disk.flush_directory("d");
    let file = disk.durable("d/e/a", record(1, 10));
    disk.close(file);
    disk.must_succeed(DiskRequest::Remove { path: path("d/e/a") });
    remove_directory(&mut disk, "d/e");
    disk
}

#[test]
fn a_removed_directory_comes_back_with_its_names_unless_its_parent_was_flushed() {
    for profile in PROFILES {
        let mut disk = removed(profile);
        assert_eq!(after(&disk, "d/e/a", |_| false), Some(record(1, 10)));
        assert_eq!(after(&disk, "d/e/a", |_| true), None);
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/e/a"), [RecordContent::Absent]);
        assert_eq!((disk.pending_names(), disk.inode_count()), (0, 2), "the root and `d`");
    }
}

#[test]
fn a_recreated_directory_starts_empty() {
    for profile in PROFILES {
        let mut disk = removed(profile);
        create_directory(&mut disk, "d/e");
        let list = DiskRequest::List { path: path("d/e") };
        assert_eq!(disk.try_request(list.clone(), None), Ok(DiskAnswer::Entries(Vec::new())));
        disk.flushed("d/e/b", record(2, 10));
        if profile == DiskProfile::Strict {
            // The old directory may come back, with the old names, and the new one is then lost with the new ones.
            assert_eq!(
                possible_contents(&disk, "d/e/a"),
                [RecordContent::Absent, RecordContent::Generation(1)]
            );
            assert_eq!(after(&disk, "d/e/b", |_| false), None);
        }
        disk.flush_directory("d/e");
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/e/a"), [RecordContent::Absent]);
        assert_eq!(possible_contents(&disk, "d/e/b"), generation(2));
    }
}

#[test]
fn a_lock_on_a_removed_directory_does_not_lock_its_replacement() {
    let mut disk = disk(DiskProfile::Strict);
    let lock = DiskRequest::LockDirectory { path: path("d/e") };
    create_directory(&mut disk, "d/e");
    let Ok(DiskAnswer::File(old)) = disk.try_request(lock.clone(), None) else { panic!("the lock is free") };
    remove_directory(&mut disk, "d/e");
    assert_eq!(disk.try_request(lock.clone(), None), Err(DiskErrorKind::NotFound));
    create_directory(&mut disk, "d/e");
    disk.must_succeed(lock.clone());
    disk.close(old);
    assert_eq!(
        disk.try_request(lock, None),
        Err(DiskErrorKind::Locked),
        "the old handle does not close the new lock"
    );
}

#[test]
fn a_directory_whose_flush_failed_must_be_recreated_to_become_durable() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        create_directory(&mut disk, "d/e");
        let flush = DiskRequest::FlushDirectory { path: path("d") };
        let fault = DiskFault::FailedDirectoryFlush { read_only: false }.into();
        assert_eq!(disk.try_request(flush, Some(fault)), Err(DiskErrorKind::Io));
        let believed = {
            let mut disk = disk.clone();
            disk.durable("d/e/a", record(1, 10));
            disk.flush_directory("d");
            possible_contents(&disk, "d/e/a")
        };
        assert!(believed.len() > 1, "{profile:?}: a later flush does not persist the directory");
        remove_directory(&mut disk, "d/e");
        create_directory(&mut disk, "d/e");
        disk.durable("d/e/a", record(1, 10));
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/e/a"), generation(1), "{profile:?}");
    }
}
