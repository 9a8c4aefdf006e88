//! Tests that each disk fault has its effect, and that the effect ends.

use super::*;

#[test]
fn an_error_strikes_one_operation_and_has_no_effect() {
    let mut disk = disk(DiskProfile::Strict);
    let written = disk.durable("d/a", record(1, 10));
    let file = disk.open("d/a");
    let requests = [
        DiskRequest::Create { path: path("d/n") },
        DiskRequest::Create { path: path("d/a") },
        DiskRequest::Open { path: path("d/a") },
        DiskRequest::Read { file },
        DiskRequest::Write { file: written, offset: 0, bytes: record(2, 10) },
        DiskRequest::Rename { from: path("d/a"), to: path("d/b") },
        DiskRequest::Remove { path: path("d/a") },
        DiskRequest::List { path: path("d") },
        DiskRequest::CreateDirectory { path: path("d/e") },
    ];
    for request in &requests {
        assert_eq!(
            disk.try_request(request.clone(), Some(DiskFault::Error.into())),
            Err(DiskErrorKind::Io),
            "{request:?}"
        );
        assert!(disk.pending_choices().is_empty(), "{request:?} has no effect");
    }
    assert_eq!(disk.read("d/a"), Ok(record(1, 10)));
    let error = disk.apply(&requests[5], Some(&DiskFault::Error.into())).expect_err("the fault applies");
    assert_eq!((error.operation, error.path), ("rename", path("d/a")));
    for request in &requests[..5] {
        disk.must_succeed(request.clone());
    }
}

#[test]
fn no_space_strikes_create_write_flush_and_rename() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.durable("d/a", record(1, 10));
    for request in [
        DiskRequest::Create { path: path("d/n") },
        DiskRequest::Write { file, offset: 0, bytes: record(2, 10) },
        DiskRequest::Rename { from: path("d/a"), to: path("d/b") },
    ] {
        assert_eq!(disk.try_request(request, Some(DiskFault::NoSpace.into())), Err(DiskErrorKind::NoSpace));
        assert!(disk.pending_choices().is_empty());
    }
    disk.write(file, record(2, 10));
    let failed = disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::NoSpace.into()));
    assert_eq!(failed, Err(DiskErrorKind::NoSpace));
    disk.flush(file).expect("the retry reports success");
    assert_eq!(after(&disk, "d/a", |_| false), Some(record(1, 10)), "as after any failed flush");
}

#[test]
fn after_a_failed_flush_later_flushes_succeed_without_writing() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        let file = disk.durable("d/a", record(1, 600));
        disk.write(file, record(2, 600));
        let failed = disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::FailedFlush.into()));
        assert_eq!(failed, Err(DiskErrorKind::Io));
        assert_eq!(disk.read("d/a"), Ok(record(2, 600)), "reads give the new bytes");
        disk.flush(file).expect("the retry reports success");
        disk.write_back(&mut |_| true);
        disk.flush_directory("d");
        assert!(possible_contents(&disk, "d/a").len() > 1, "{profile:?}");
        assert_eq!(after(&disk, "d/a", |_| false), Some(record(1, 600)));
        assert_eq!(after(&disk, "d/a", |_| true), Some(record(2, 600)));
        disk.write(file, record(3, 600));
        disk.flush(file).expect("no fault is injected");
        assert_eq!(possible_contents(&disk, "d/a"), generation(3), "a rewrite becomes durable");
    }
}

#[test]
fn a_failed_flush_is_reported_once_to_each_handle_that_was_open() {
    let mut disk = disk(DiskProfile::Strict);
    let first = disk.durable("d/a", record(1, 600));
    let (second, other) = (disk.open("d/a"), disk.durable("d/b", record(1, 600)));
    disk.write(first, record(2, 600));
    disk.try_request(DiskRequest::Flush { file: first }, Some(DiskFault::FailedFlush.into()))
        .expect_err("the fault applies");
    let later = disk.open("d/a");
    let errors: Vec<_> =
        [first, second, second, later, other].map(|file| disk.flush(file).err()).into_iter().collect();
    assert_eq!(errors, [None, Some(DiskErrorKind::Io), None, None, None]);
}

#[test]
fn a_rewrite_after_a_failed_flush_also_persists_the_size() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        let file = disk.create("d/a");
        disk.flush_directory("d");
        disk.write(file, record(1, 1_300));
        disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::FailedFlush.into()))
            .expect_err("the fault applies");
        disk.write(file, record(2, 1_300));
        disk.flush(file).expect("no fault is injected");
        assert_eq!(possible_contents(&disk, "d/a"), generation(2));
    }
}

#[test]
fn later_flushes_do_not_persist_the_names_of_a_failed_directory_flush() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        disk.flushed("d/a", record(1, 10));
        let mut disk = if profile == DiskProfile::Ordered {
            // On this profile a file flush would commit the name, so leave the file unflushed.
            let mut disk = super::disk(profile);
            disk.create("d/a");
            disk
        } else {
            disk
        };
        let flush = DiskRequest::FlushDirectory { path: path("d") };
        let failed =
            disk.try_request(flush, Some(DiskFault::FailedDirectoryFlush { read_only: false }.into()));
        assert_eq!(failed, Err(DiskErrorKind::Io));
        disk.create("d/b");
        disk.flush_directory("d");
        disk.write_back(&mut |_| true);
        assert_eq!(possible_contents(&disk, "d/b"), [RecordContent::Torn]);
        assert!(possible_contents(&disk, "d/a").len() > 1, "{profile:?}");
        assert_eq!(after(&disk, "d/a", |_| false), None);
        disk.create("d/t");
        disk.rename("d/t", "d/a");
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn], "a rewrite becomes durable");
    }
}

#[test]
fn a_failed_directory_flush_can_make_the_disk_read_only_until_the_next_boot() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.durable("d/a", record(1, 10));
    let flush = DiskRequest::FlushDirectory { path: path("d") };
    disk.try_request(flush.clone(), Some(DiskFault::FailedDirectoryFlush { read_only: true }.into()))
        .expect_err("the fault applies");
    for request in [
        DiskRequest::Create { path: path("d/b") },
        DiskRequest::Create { path: path("d/a") },
        DiskRequest::Write { file, offset: 0, bytes: record(2, 10) },
        DiskRequest::Flush { file },
        DiskRequest::Rename { from: path("d/a"), to: path("d/b") },
        DiskRequest::Remove { path: path("d/a") },
        DiskRequest::CreateDirectory { path: path("d/e") },
        flush.clone(),
    ] {
        assert_eq!(disk.try_request(request.clone(), None), Err(DiskErrorKind::ReadOnly), "{request:?}");
    }
    assert_eq!(disk.read("d/a"), Ok(record(1, 10)));
    disk.process_crash();
    disk.start_life();
    disk.must_succeed(flush);
    disk.create("d/b");
}

#[test]
fn a_lying_flush_makes_nothing_durable_and_a_later_truthful_one_does() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        let file = disk.create("d/a");
        disk.write(file, record(1, 600));
        let flushes = [DiskRequest::Flush { file }, DiskRequest::FlushDirectory { path: path("d") }];
        for request in flushes.clone() {
            assert_eq!(disk.try_request(request, Some(DiskFault::LyingFlush.into())), Ok(DiskAnswer::Done));
        }
        assert_eq!(after(&disk, "d/a", |_| false), None);
        flushes.into_iter().for_each(|request| disk.must_succeed(request));
        assert_eq!(possible_contents(&disk, "d/a"), generation(1));
    }
}

#[test]
fn a_bad_sector_cannot_be_read_until_it_is_written_again() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let write = |generation| DiskRequest::Write { file, offset: 0, bytes: record(generation, 1_300) };
    disk.try_request(write(1), Some(OpFault { sector: 4, ..DiskFault::BadSector.into() }))
        .expect("the write reports success");
    assert_eq!(disk.read("d/a"), Ok(record(1, 1_300)), "the page cache has it");
    disk.flush(file).expect("the flush reports success");
    disk.flush_directory("d");
    assert_eq!(disk.read("d/a"), Err(DiskErrorKind::Io));
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
    disk.power_failure(&mut |_| false);
    disk.start_life();
    assert_eq!(disk.read("d/a"), Err(DiskErrorKind::Io), "it outlives a power failure");
    let file = disk.create("d/a");
    disk.write(file, record(2, 1_300));
    assert_eq!(disk.read("d/a"), Ok(record(2, 1_300)));
    disk.flush(file).expect("no fault is injected");
    assert_eq!((disk.read("d/a"), possible_contents(&disk, "d/a")), (Ok(record(2, 1_300)), generation(2)));
}

#[test]
fn healing_repairs_bad_sectors() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 1_300));
    assert!(disk.break_sector(&path("d/a"), 1) && !disk.break_sector(&path("d/b"), 1));
    assert_eq!(disk.read("d/a"), Err(DiskErrorKind::Io));
    disk.heal();
    assert_eq!((disk.read("d/a"), possible_contents(&disk, "d/a")), (Ok(record(1, 1_300)), generation(1)));
}

#[test]
fn a_flipped_bit_is_durable_and_ends_when_written_again() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let write = |generation| DiskRequest::Write { file, offset: 0, bytes: record(generation, 600) };
    disk.try_request(write(1), Some(OpFault { place: 8 * 599, ..DiskFault::FlippedBit.into() }))
        .expect("the write reports success");
    disk.flush(file).expect("the flush reports success");
    disk.flush_directory("d");
    let flipped = after(&disk, "d/a", |_| true).expect("the file exists");
    assert_eq!((flipped[598], flipped[599]), (1, 0));
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
    disk.must_succeed(write(2));
    disk.flush(file).expect("no fault is injected");
    assert_eq!(possible_contents(&disk, "d/a"), generation(2));
}

#[test]
fn a_misdirected_sector_leaves_the_old_bytes_and_overwrites_another_file() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/b", record(7, 1_024));
    let file = disk.durable("d/a", record(1, 1_024));
    let write = DiskRequest::Write { file, offset: 0, bytes: record(2, 1_024) };
    let fault = OpFault { kind: DiskFault::MisdirectedWrite, sector: 1, place: 0 };
    disk.try_request(write.clone(), Some(fault)).expect("the write reports success");
    assert_eq!(disk.read("d/a"), Ok(record(2, 1_024)), "the page cache has it");
    disk.flush(file).expect("the flush reports success");
    let (written, other) =
        (disk.read("d/a").expect("the file is readable"), disk.read("d/b").expect("the file is readable"));
    assert_eq!((&written[..512], &written[512..]), (&record(2, 1_024)[..512], &record(1, 1_024)[512..]));
    assert_eq!((&other[..512], &other[512..]), (&record(2, 1_024)[512..], &record(7, 1_024)[512..]));
    disk.must_succeed(write);
    disk.flush(file).expect("no fault is injected");
    assert_eq!((disk.read("d/a"), possible_contents(&disk, "d/a")), (Ok(record(2, 1_024)), generation(2)));
}

#[test]
fn a_flipped_bit_on_the_medium_is_visible_unless_the_cache_hides_it() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.durable("d/a", record(1, 1_024));
    disk.must_succeed(DiskRequest::Write { file, offset: 512, bytes: Bytes::from_static(&[1; 512]) });
    assert!(disk.flip_bit(&path("d/a"), 0) && disk.flip_bit(&path("d/a"), 8 * 512));
    let (seen, lost) = (disk.read("d/a").expect("the file is readable"), after(&disk, "d/a", |_| false));
    assert_eq!((seen[0], seen[512]), (0, 1));
    assert_eq!(lost.map(|bytes| (bytes[0], bytes[512])), Some((0, 0)));
    disk.flush(file).expect("no fault is injected");
    assert_eq!(disk.read("d/a").map(|bytes| (bytes[0], bytes[512])), Ok((0, 1)));
    assert!(!disk.flip_bit(&path("d/none"), 0));
}
