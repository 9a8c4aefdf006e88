//! The list of operations that a power failure undid.

use super::{Database, NAME, NEW, NEWER, OLD, expand_runs};
use crate::plan::DiskProfile;
use crate::world::disk::tests::{DiskExt, NO_FAULT, lose_all, path};
use crate::world::disk::{Choice, SECTOR_BYTES};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};

#[test]
fn a_lost_file_lists_its_unflushed_writes() {
    let mut db = Database::with_length(DiskProfile::Strict, 1);
    // The new file's name is never flushed. Of its two writes, only the second is unflushed.
    db.file = db.disk.create("d/new");
    db.fill(db.file, 0..10, NEW);
    db.flush_data(NO_FAULT).unwrap();
    db.fill(db.file, 10..15, NEWER);
    db.disk.power_failure(&mut lose_all);
    let lost: Vec<_> = db.disk.lost_operations().iter().map(ToString::to_string).collect();
    assert_eq!(lost, ["creation of d/new", "write to d/new (5 bytes at offset 10)"]);
}

#[test]
fn a_power_failure_lists_what_it_lost() {
    let mut db = Database::with_length(DiskProfile::Strict, 1_024);
    db.disk.create_durable("d/old", Bytes::new());
    // The power failure below keeps only sectors 0 and 2. This write is within sector 0, so it survives.
    db.fill(db.file, 0..10, NEW);
    // This write covers sectors 0 and 1, so it is torn. It is the first operation in the list of losses.
    db.fill(db.file, 0..1_024, NEW);
    // The count of operations so far is also the number of the latest one.
    let first_lost = db.disk.operations();
    // This write extends the file into sector 2. That sector is kept, but the new length is not, so the write
    // is lost.
    db.fill(db.file, 1_024..1_029, NEWER);
    // The resize and the three changes of names are all lost.
    db.set_len(9);
    db.disk.create("d/new");
    db.disk.rename(NAME, "d/moved");
    db.disk.must_succeed(DiskRequest::Remove { path: path("d/old") });
    db.disk.power_failure(&mut |choice| matches!(choice, Choice::Sector { sector: 0 | 2, .. }));
    let lost: Vec<_> = db.disk.lost_operations().iter().map(ToString::to_string).collect();
    let expected = [
        "write to d/db (1024 bytes at offset 0, torn)",
        "write to d/db (5 bytes at offset 1024)",
        "resize of d/db to length 9",
        "creation of d/new",
        "rename of d/db to d/moved",
        "removal of d/old",
    ];
    assert_eq!(lost, expected);
    assert_eq!(db.disk.lost_operations()[0].number, first_lost);
    let expected_files = [
        (path("d"), None),
        (path(NAME), Some(expand_runs(&[(NEW, SECTOR_BYTES), (OLD, SECTOR_BYTES)]).into())),
        (path("d/old"), Some(Bytes::new())),
    ];
    assert_eq!(db.disk.snapshot(&DiskPath::root()), expected_files.into());
    // Nothing is unflushed any more, so a second power failure has an empty list.
    db.disk.power_failure(&mut lose_all);
    assert_eq!(db.disk.lost_operations(), []);
}
