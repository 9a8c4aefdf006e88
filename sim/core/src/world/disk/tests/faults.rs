//! Tests that each disk fault has its effect, and that the effect ends.

use super::*;

#[test]
fn an_error_strikes_one_operation_and_has_no_effect() {
    let mut disk = new_disk(DiskProfile::Strict);
    // The file has two handles: `written` for the write request, and `file` for the read request.
    let written = disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    let file = disk.open("d/a");
    let requests = [
        DiskRequest::Create { path: path("d/n") },
        DiskRequest::Create { path: path("d/a") },
        DiskRequest::Open { path: path("d/a") },
        DiskRequest::Read { file },
        DiskRequest::Write { file: written, offset: 0, bytes: record(SECOND_GEN, SHORT_LEN) },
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
    assert_eq!(disk.read("d/a"), Ok(record(FIRST_GEN, SHORT_LEN)));
    // The error also names the operation and its path.
    let rename_index = 5;
    let rename = &requests[rename_index];
    let error = disk.apply(rename, Some(&DiskFault::Error.into())).expect_err("the fault applies");
    assert_eq!((error.operation, error.path), ("rename", path("d/a")));
    // Without the fault, the requests before the rename succeed.
    for request in &requests[..rename_index] {
        disk.must_succeed(request.clone());
    }
}

#[test]
fn no_space_strikes_create_write_flush_and_rename() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    for request in [
        DiskRequest::Create { path: path("d/n") },
        DiskRequest::Write { file, offset: 0, bytes: record(SECOND_GEN, SHORT_LEN) },
        DiskRequest::Rename { from: path("d/a"), to: path("d/b") },
    ] {
        assert_eq!(disk.try_request(request, Some(DiskFault::NoSpace.into())), Err(DiskErrorKind::NoSpace));
        assert!(disk.pending_choices().is_empty());
    }
    // A flush is tested separately, because it needs unflushed data.
    disk.write(file, record(SECOND_GEN, SHORT_LEN));
    let failed = disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::NoSpace.into()));
    assert_eq!(failed, Err(DiskErrorKind::NoSpace));
    disk.flush(file).expect("the retry reports success");
    assert_eq!(
        after_power_failure(&disk, "d/a", lose_all),
        Some(record(FIRST_GEN, SHORT_LEN)),
        "the failed flush marked the pages clean, so the retry wrote nothing"
    );
}

#[test]
fn after_a_failed_flush_later_flushes_succeed_without_writing() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let file = disk.create_durable("d/a", record(FIRST_GEN, TWO_SECTOR_LEN));
        disk.write(file, record(SECOND_GEN, TWO_SECTOR_LEN));
        let failed = disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::FailedFlush.into()));
        assert_eq!(failed, Err(DiskErrorKind::Io));
        assert_eq!(disk.read("d/a"), Ok(record(SECOND_GEN, TWO_SECTOR_LEN)), "reads give the new bytes");
        // The data stays pending after a retry, a write-back of all changes and a directory flush.
        disk.flush(file).expect("the retry reports success");
        disk.write_back(&mut keep_all);
        disk.flush_directory("d");
        assert!(possible_contents(&disk, "d/a").len() > 1, "{profile:?}");
        assert_eq!(after_power_failure(&disk, "d/a", lose_all), Some(record(FIRST_GEN, TWO_SECTOR_LEN)));
        assert_eq!(after_power_failure(&disk, "d/a", keep_all), Some(record(SECOND_GEN, TWO_SECTOR_LEN)));
        disk.write(file, record(THIRD_GEN, TWO_SECTOR_LEN));
        disk.flush(file).expect("no fault is injected");
        assert_eq!(possible_contents(&disk, "d/a"), only_generation(THIRD_GEN), "a rewrite becomes durable");
    }
}

#[test]
fn a_failed_flush_is_reported_once_to_each_handle_that_was_open() {
    let mut disk = new_disk(DiskProfile::Strict);
    let first = disk.create_durable("d/a", record(FIRST_GEN, TWO_SECTOR_LEN));
    let second = disk.open("d/a");
    let other_file = disk.create_durable("d/b", record(FIRST_GEN, TWO_SECTOR_LEN));
    disk.write(first, record(SECOND_GEN, TWO_SECTOR_LEN));
    disk.try_request(DiskRequest::Flush { file: first }, Some(DiskFault::FailedFlush.into()))
        .expect_err("the fault applies");
    let opened_later = disk.open("d/a");
    assert_eq!(disk.flush(first).err(), None, "this handle has reported the error already");
    assert_eq!(disk.flush(second).err(), Some(DiskErrorKind::Io));
    assert_eq!(disk.flush(second).err(), None);
    assert_eq!(disk.flush(opened_later).err(), None);
    assert_eq!(disk.flush(other_file).err(), None);
}

#[test]
fn a_rewrite_after_a_failed_flush_also_persists_the_size() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let file = disk.create("d/a");
        disk.flush_directory("d");
        disk.write(file, record(FIRST_GEN, THREE_SECTOR_LEN));
        disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::FailedFlush.into()))
            .expect_err("the fault applies");
        disk.write(file, record(SECOND_GEN, THREE_SECTOR_LEN));
        disk.flush(file).expect("no fault is injected");
        assert_eq!(possible_contents(&disk, "d/a"), only_generation(SECOND_GEN));
    }
}

#[test]
fn later_flushes_do_not_persist_the_names_of_a_failed_directory_flush() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        // The name `d/a` must still be pending when the directory flush fails.
        if profile == DiskProfile::Ordered {
            // On this profile a file flush would commit the name, so leave the file unflushed.
            disk.create("d/a");
        } else {
            disk.create_flushed("d/a", record(FIRST_GEN, SHORT_LEN));
        }
        let flush = DiskRequest::FlushDirectory { path: path("d") };
        let failed =
            disk.try_request(flush, Some(DiskFault::FailedDirectoryFlush { read_only: false }.into()));
        assert_eq!(failed, Err(DiskErrorKind::Io));
        // A later name becomes durable, but `d/a` does not. An empty file reads as a torn record.
        let durable_and_empty = [RecordContent::Torn];
        disk.create("d/b");
        disk.flush_directory("d");
        disk.write_back(&mut keep_all);
        assert_eq!(possible_contents(&disk, "d/b"), durable_and_empty);
        assert!(possible_contents(&disk, "d/a").len() > 1, "{profile:?}");
        assert_eq!(after_power_failure(&disk, "d/a", lose_all), None);
        // Writing the name `d/a` again, by a rename over it, lets a flush make it durable.
        disk.create("d/t");
        disk.rename("d/t", "d/a");
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/a"), durable_and_empty, "a rewrite becomes durable");
    }
}

#[test]
fn a_failed_directory_flush_can_make_the_disk_read_only_until_the_next_boot() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    let flush = DiskRequest::FlushDirectory { path: path("d") };
    disk.try_request(flush.clone(), Some(DiskFault::FailedDirectoryFlush { read_only: true }.into()))
        .expect_err("the fault applies");
    for request in [
        DiskRequest::Create { path: path("d/b") },
        DiskRequest::Create { path: path("d/a") },
        DiskRequest::Write { file, offset: 0, bytes: record(SECOND_GEN, SHORT_LEN) },
        DiskRequest::Flush { file },
        DiskRequest::Rename { from: path("d/a"), to: path("d/b") },
        DiskRequest::Remove { path: path("d/a") },
        DiskRequest::CreateDirectory { path: path("d/e") },
        flush.clone(),
    ] {
        assert_eq!(disk.try_request(request.clone(), NO_FAULT), Err(DiskErrorKind::ReadOnly), "{request:?}");
    }
    assert_eq!(disk.read("d/a"), Ok(record(FIRST_GEN, SHORT_LEN)));
    disk.process_crash();
    disk.prepare_boot();
    disk.must_succeed(flush);
    disk.create("d/b");
}

#[test]
fn a_lying_flush_makes_nothing_durable_and_a_later_truthful_one_does() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let file = disk.create("d/a");
        disk.write(file, record(FIRST_GEN, TWO_SECTOR_LEN));
        let flushes = [DiskRequest::Flush { file }, DiskRequest::FlushDirectory { path: path("d") }];
        for request in flushes.clone() {
            assert_eq!(disk.try_request(request, Some(DiskFault::LyingFlush.into())), Ok(DiskAnswer::Done));
        }
        assert_eq!(after_power_failure(&disk, "d/a", lose_all), None);
        flushes.into_iter().for_each(|request| disk.must_succeed(request));
        assert_eq!(possible_contents(&disk, "d/a"), only_generation(FIRST_GEN));
    }
}

#[test]
fn a_bad_sector_cannot_be_read_until_it_is_written_again() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let write =
        |generation| DiskRequest::Write { file, offset: 0, bytes: record(generation, THREE_SECTOR_LEN) };
    // The fault's sector index wraps around the three sectors of the write, so index 4 damages sector 1.
    disk.try_request(write(FIRST_GEN), Some(OpFault { sector: 4, ..DiskFault::BadSector.into() }))
        .expect("the write reports success");
    assert_eq!(disk.read("d/a"), Ok(record(FIRST_GEN, THREE_SECTOR_LEN)), "the page cache has it");
    disk.flush(file).expect("the flush reports success");
    disk.flush_directory("d");
    assert_eq!(disk.read("d/a"), Err(DiskErrorKind::Io));
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
    disk.power_failure(&mut lose_all);
    disk.prepare_boot();
    assert_eq!(disk.read("d/a"), Err(DiskErrorKind::Io), "it outlives a power failure");
    let file = disk.create("d/a");
    disk.write(file, record(SECOND_GEN, THREE_SECTOR_LEN));
    assert_eq!(disk.read("d/a"), Ok(record(SECOND_GEN, THREE_SECTOR_LEN)));
    disk.flush(file).expect("no fault is injected");
    assert_eq!(disk.read("d/a"), Ok(record(SECOND_GEN, THREE_SECTOR_LEN)));
    assert_eq!(possible_contents(&disk, "d/a"), only_generation(SECOND_GEN));
}

#[test]
fn healing_repairs_bad_sectors() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, THREE_SECTOR_LEN));
    let sector = 1;
    assert!(disk.break_sector(&path("d/a"), sector));
    assert!(!disk.break_sector(&path("d/b"), sector), "there is no such file");
    assert_eq!(disk.read("d/a"), Err(DiskErrorKind::Io));
    // The simulator heals each disk when the period with faults ends.
    disk.heal();
    assert_eq!(disk.read("d/a"), Ok(record(FIRST_GEN, THREE_SECTOR_LEN)));
    assert_eq!(possible_contents(&disk, "d/a"), only_generation(FIRST_GEN));
}

#[test]
fn a_flipped_bit_is_durable_and_ends_when_written_again() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/a");
    let write =
        |generation| DiskRequest::Write { file, offset: 0, bytes: record(generation, TWO_SECTOR_LEN) };
    // `place` is the index of the flipped bit. The record is filled with `FIRST_GEN`, which is 1, so flipping
    // the lowest bit of its last byte turns that byte into 0.
    let last_byte = TWO_SECTOR_LEN - 1;
    disk.try_request(
        write(FIRST_GEN),
        Some(OpFault { place: 8 * last_byte as u64, ..DiskFault::FlippedBit.into() }),
    )
    .expect("the write reports success");
    disk.flush(file).expect("the flush reports success");
    disk.flush_directory("d");
    let flipped = after_power_failure(&disk, "d/a", keep_all).expect("the file exists");
    assert_eq!((flipped[last_byte - 1], flipped[last_byte]), (FIRST_GEN, 0));
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
    disk.must_succeed(write(SECOND_GEN));
    disk.flush(file).expect("no fault is injected");
    assert_eq!(possible_contents(&disk, "d/a"), only_generation(SECOND_GEN));
}

#[test]
fn a_misdirected_sector_leaves_the_old_bytes_and_overwrites_another_file() {
    let mut disk = new_disk(DiskProfile::Strict);
    let victim_generation = 7;
    let victim_record = record(victim_generation, 2 * SECTOR_BYTES);
    let old_record = record(FIRST_GEN, 2 * SECTOR_BYTES);
    let new_record = record(SECOND_GEN, 2 * SECTOR_BYTES);
    disk.create_durable("d/b", victim_record.clone());
    let file = disk.create_durable("d/a", old_record.clone());

    // The second sector of the write lands in the first sector of `d/b`. `sector` is an index into the
    // sectors of the write, and `place` an index into the sectors of all other files.
    let write = DiskRequest::Write { file, offset: 0, bytes: new_record.clone() };
    let fault = OpFault { kind: DiskFault::MisdirectedWrite, sector: 1, place: 0 };
    disk.try_request(write.clone(), Some(fault)).expect("the write reports success");
    assert_eq!(disk.read("d/a"), Ok(new_record.clone()), "the page cache has it");
    disk.flush(file).expect("the flush reports success");
    let written = disk.read("d/a").expect("the file is readable");
    let victim = disk.read("d/b").expect("the file is readable");
    assert_eq!(written[..SECTOR_BYTES], new_record[..SECTOR_BYTES]);
    assert_eq!(written[SECTOR_BYTES..], old_record[SECTOR_BYTES..]);
    assert_eq!(victim[..SECTOR_BYTES], new_record[SECTOR_BYTES..]);
    assert_eq!(victim[SECTOR_BYTES..], victim_record[SECTOR_BYTES..]);

    // A rewrite repairs the file.
    disk.must_succeed(write);
    disk.flush(file).expect("no fault is injected");
    assert_eq!(disk.read("d/a"), Ok(record(SECOND_GEN, 2 * SECTOR_BYTES)));
    assert_eq!(possible_contents(&disk, "d/a"), only_generation(SECOND_GEN));
}

#[test]
fn a_flipped_bit_on_the_medium_is_visible_unless_the_cache_hides_it() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create_durable("d/a", record(FIRST_GEN, 2 * SECTOR_BYTES));
    let first_byte_of_each_sector = |bytes: Bytes| (bytes[0], bytes[SECTOR_BYTES]);
    // Rewrite the second sector with the same data, so that the cache holds it.
    let bytes = Bytes::from_static(&[FIRST_GEN; SECTOR_BYTES]);
    disk.must_succeed(DiskRequest::Write { file, offset: SECTOR_BYTES as u64, bytes });
    // Flip the first bit of each sector on the medium, which turns that byte from 1 into 0.
    assert!(disk.flip_bit(&path("d/a"), 0));
    assert!(disk.flip_bit(&path("d/a"), 8 * SECTOR_BYTES as u64));
    assert_eq!(disk.read("d/a").map(first_byte_of_each_sector), Ok((0, FIRST_GEN)));
    assert_eq!(after_power_failure(&disk, "d/a", lose_all).map(first_byte_of_each_sector), Some((0, 0)));
    // The flush overwrites the damage in the second sector.
    disk.flush(file).expect("no fault is injected");
    assert_eq!(disk.read("d/a").map(first_byte_of_each_sector), Ok((0, FIRST_GEN)));
    assert!(!disk.flip_bit(&path("d/none"), 0));
}
