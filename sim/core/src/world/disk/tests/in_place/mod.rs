//! Durability of in-place updates: appends, resizes, fdatasync, `O_DSYNC`, garbage and eviction.
//!
//! Each test updates one file that starts out durable and filled with [`OLD`] bytes. Writes use other byte
//! values, so the content after a crash shows which of them survived.

mod interruptions;
mod lost_operations;
mod random_updates;

use super::{DiskExt, NO_FAULT, Outcome, PROFILES, after_power_failure, lose_all, new_disk, path};
use crate::plan::crash_model::LegacyRules;
use crate::plan::disk_model::{DiskModel, Eviction};
use crate::plan::{DiskFault, DiskProfile};
use crate::world::disk::{Choice, Disk, OpFault, SECTOR_BYTES};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskRequest, FileHandle, OpenOptions};
use std::ops::Range;

const NAME: &str = "d/db";

/// The byte that fills the file at first, and the bytes of later writes.
const OLD: u8 = 1;
const NEW: u8 = 2;
const NEWER: u8 = 3;
const NEWEST: u8 = 4;

/// The length of the file in most tests. It ends within the first sector.
const INITIAL_LEN: usize = 100;

const GARBAGE_SEED: u64 = 7;

/// A disk with one durable file of [`OLD`] bytes, which the tests update in place as a database would. The
/// file is open twice: with and without `O_DSYNC`.
struct Database {
    disk: Disk,
    file: FileHandle,
    dsync_file: FileHandle,
}

impl Database {
    fn with_length(profile: DiskProfile, length: usize) -> Self {
        Self::with_model(profile, length, &DiskModel::default())
    }

    fn with_model(profile: DiskProfile, length: usize, model: &DiskModel) -> Self {
        let mut disk = new_disk(profile);
        disk.set_model(model, GARBAGE_SEED);
        disk.create_durable(NAME, vec![OLD; length].into());
        let [file, dsync_file] = [false, true].map(|dsync| {
            let options = OpenOptions::new().dsync(dsync);
            match disk.apply(&DiskRequest::OpenWith { path: path(NAME), options }, None) {
                Ok(DiskAnswer::File(file)) => file,
                other => panic!("{other:?}"),
            }
        });
        Self { disk, file, dsync_file }
    }

    fn request(&mut self, request: DiskRequest, fault: Option<OpFault>) -> Outcome {
        self.disk.apply(&request, fault.as_ref()).map_err(|error| error.kind)
    }

    /// Writes `byte` to a range of the file.
    fn fill(&mut self, file: FileHandle, range: Range<usize>, byte: u8) {
        let bytes = vec![byte; range.len()].into();
        self.disk.must_succeed(DiskRequest::Write { file, offset: range.start as u64, bytes });
    }

    fn set_len(&mut self, length: usize) {
        self.request(DiskRequest::SetLen { file: self.file, length: length as u64 }, NO_FAULT).unwrap();
    }

    fn flush_data(&mut self, fault: Option<OpFault>) -> Outcome {
        self.request(DiskRequest::FlushData { file: self.file }, fault)
    }

    /// The file's content as a read would return it, including unflushed writes.
    fn visible(&self) -> Bytes {
        self.disk.visible(&path(NAME)).unwrap()
    }

    /// The file's content after a power failure on a copy of the disk.
    fn after_power_failure(&self, choose: impl FnMut(Choice) -> bool) -> Bytes {
        after_power_failure(&self.disk, NAME, choose).unwrap()
    }
}

/// Expands pairs of a byte and its count.
fn expand_runs(runs: &[(u8, usize)]) -> Vec<u8> {
    runs.iter().flat_map(|(byte, count)| vec![*byte; *count]).collect()
}

/// Makes a power failure keep the unflushed changes of a file's size, and lose all others.
const fn is_size(choice: Choice) -> bool {
    matches!(choice, Choice::Size { .. })
}

#[test]
fn a_truncation_can_be_lost_until_it_is_flushed() {
    for profile in PROFILES {
        let mut db = Database::with_length(profile, 2_000);
        // Truncate the file, then extend it by 200 zeros.
        db.set_len(700);
        db.set_len(900);
        assert_eq!(db.after_power_failure(lose_all), expand_runs(&[(OLD, 2_000)]));
        db.flush_data(NO_FAULT).unwrap();
        assert_eq!(db.after_power_failure(lose_all), expand_runs(&[(OLD, 700), (0, 200)]));
    }
}

#[test]
fn set_len_respects_the_size_limit() {
    let mut db = Database::with_length(DiskProfile::Strict, 10);
    let request = DiskRequest::SetLen { file: db.file, length: u64::MAX };
    assert_eq!(db.request(request, NO_FAULT), Err(DiskErrorKind::NoSpace));
    assert_eq!(db.visible().len(), 10);
}

#[test]
fn dsync_covers_only_its_own_write_and_can_fail_like_a_flush() {
    for profile in PROFILES {
        let mut db = Database::with_length(profile, 2 * SECTOR_BYTES);
        // A plain write, a successful `O_DSYNC` write and a failed one. Only the second is durable.
        db.fill(db.file, 0..SECTOR_BYTES, NEW);
        db.fill(db.dsync_file, SECTOR_BYTES..2 * SECTOR_BYTES, NEWER);
        let append = DiskRequest::Append { file: db.dsync_file, bytes: vec![NEWEST; 9].into() };
        assert_eq!(db.request(append, Some(DiskFault::FailedFlush.into())), Err(DiskErrorKind::Io));
        assert_eq!(
            db.after_power_failure(lose_all),
            expand_runs(&[(OLD, SECTOR_BYTES), (NEWER, SECTOR_BYTES)])
        );
    }
}

#[test]
fn fdatasync_commits_the_journal_only_if_the_size_changed() {
    // A write at `INITIAL_LEN` extends the file. Committing the journal makes the other file's name durable.
    for (offset, commits_journal) in [(0, false), (INITIAL_LEN, true)] {
        let mut db = Database::with_length(DiskProfile::Ordered, INITIAL_LEN);
        db.disk.create("d/other");
        db.fill(db.file, offset..offset + 10, NEW);
        db.flush_data(NO_FAULT).unwrap();
        assert_eq!(after_power_failure(&db.disk, "d/other", lose_all).is_some(), commits_journal);
    }
}

#[test]
fn a_bad_sector_fails_only_reads_that_touch_it() {
    let mut db = Database::with_length(DiskProfile::Strict, 3 * SECTOR_BYTES);
    // The second sector covers bytes 512 to 1,023. Each read is 512 bytes long.
    db.disk.break_sector(&path(NAME), 1);
    for (offset, readable) in [(0, true), (1, false), (1_023, false), (1_024, true)] {
        let read = DiskRequest::ReadAt { file: db.file, offset, length: SECTOR_BYTES };
        assert_eq!(db.request(read, NO_FAULT).is_ok(), readable, "{offset}");
    }
}

#[test]
fn an_fsync_commits_other_names_only_if_its_file_has_changed() {
    // Whether the creation of another file is certain to survive after `change` and an fsync of this file.
    let commits_journal = |legacy: LegacyRules, change: fn(&mut Database)| {
        let mut db = Database::with_length(DiskProfile::Ordered, INITIAL_LEN);
        db.disk.legacy = legacy;
        db.disk.must_succeed(DiskRequest::Create { path: path("d/other") });
        change(&mut db);
        db.disk.must_succeed(DiskRequest::Flush { file: db.file });
        let may_be_missing = db.disk.surviving(&path("d/other")).contains(&None);
        !may_be_missing
    };
    let current = LegacyRules::default();
    assert!(
        commits_journal(LegacyRules { every_fsync_commits: true, ..current }, |_| {}),
        "stored plans keep their rule"
    );
    assert!(!commits_journal(current, |_| {}));
    assert!(commits_journal(current, |db| {
        let write = DiskRequest::Write { file: db.file, offset: 0, bytes: vec![NEW].into() };
        db.disk.must_succeed(write);
    }));
    assert!(commits_journal(current, |db| {
        db.disk.must_succeed(DiskRequest::Rename { from: path(NAME), to: path("d/moved") });
    }));
}

#[test]
fn a_torn_append_holds_garbage_only_if_enabled() {
    // Appends to the file, and lets the power failure keep only the new size.
    let appended_len = 900;
    let torn = |profile, model: &DiskModel| {
        let mut db = Database::with_model(profile, INITIAL_LEN, model);
        db.fill(db.file, INITIAL_LEN..INITIAL_LEN + appended_len, NEW);
        db.after_power_failure(is_size)
    };
    let plain = DiskModel::default();
    let with_garbage = DiskModel { garbage_appends: true, ..DiskModel::default() };
    // Only `Ordered` writes the data before the size.
    assert_eq!(torn(DiskProfile::Strict, &plain), expand_runs(&[(OLD, INITIAL_LEN), (0, appended_len)]));
    assert_eq!(torn(DiskProfile::Ordered, &plain), expand_runs(&[(OLD, INITIAL_LEN), (NEW, appended_len)]));
    for profile in PROFILES {
        let bytes = torn(profile, &with_garbage);
        assert_eq!(bytes[..INITIAL_LEN], [OLD; INITIAL_LEN]);
        // Without garbage, every byte would be 0, `OLD` or `NEW`. About 99% of random bytes are higher.
        assert!(bytes[INITIAL_LEN..].iter().filter(|byte| **byte > NEW).count() > 850);
        assert_eq!(bytes, torn(profile, &with_garbage), "the garbage is deterministic");
    }
}

#[test]
fn evicted_pages_read_as_the_old_data() {
    let written_len = 600;
    // After an eviction the file keeps its new length, so the appended part reads as zeros.
    let new = expand_runs(&[(NEW, written_len)]);
    let old = expand_runs(&[(OLD, INITIAL_LEN), (0, written_len - INITIAL_LEN)]);
    // Each row has the time at which the pages of a failed flush leave the cache, and the expected content
    // before and after a restart.
    for (evict_failed_pages, at_once, after_restart) in [
        (Eviction::Never, &new, &new),
        (Eviction::AtRestart, &new, &old),
        (Eviction::Immediately, &old, &old),
    ] {
        let mut db = Database::with_model(
            DiskProfile::Ordered,
            INITIAL_LEN,
            &DiskModel { evict_failed_pages, ..DiskModel::default() },
        );
        db.fill(db.file, 0..written_len, NEW);
        db.flush_data(Some(DiskFault::FailedFlush.into())).unwrap_err();
        // A second flush succeeds, but does not write the pages that failed.
        db.flush_data(NO_FAULT).unwrap();
        assert_eq!(db.visible(), at_once);
        // The node restarts without a power failure.
        db.disk.prepare_boot();
        assert_eq!(db.visible(), after_restart);
    }
}
