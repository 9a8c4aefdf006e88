//! Durability of in-place updates: appends, resizes, fdatasync, `O_DSYNC`, garbage and eviction.
//!
//! Each test updates one file that starts out durable and filled with [`OLD`] bytes. Writes use other byte
//! values, so the content after a crash shows which of them survived. A crash asks a function, such as
//! `lose_all`, whether each unflushed change (`Choice`) survives. An *image* is one resulting disk state.
//!
//! `PROFILES` lists the two simulated file systems, `Strict` and `Ordered`. Only `Ordered` has a journal,
//! whose commit makes all earlier changes of names durable.

use super::*;
use crate::plan::Dice;
use crate::plan::crash_model::CrashModel;
use crate::plan::disk_model::{DiskModel, Eviction};
use crate::world::disk::Request;
use groundhog_engine::host::disk::{FileRequest, OpenOptions};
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
/// A limit on the number of enumerated images that no test reaches.
const ENOUGH_IMAGES: usize = 1_000;

/// A disk with one durable file of [`OLD`] bytes, opened with and without `O_DSYNC`.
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
            match disk.apply_file(&FileRequest::OpenWith { path: path(NAME), options }, None) {
                Ok(DiskAnswer::File(file)) => file,
                other => panic!("{other:?}"),
            }
        });
        Self { disk, file, dsync_file }
    }

    fn request(&mut self, request: FileRequest, fault: Option<OpFault>) -> Outcome {
        self.disk.apply_file(&request, fault.as_ref()).map_err(|error| error.kind)
    }

    /// Writes `byte` to a range of the file.
    fn fill(&mut self, file: FileHandle, range: Range<usize>, byte: u8) {
        let bytes = vec![byte; range.len()].into();
        self.disk.must_succeed(DiskRequest::Write { file, offset: range.start as u64, bytes });
    }

    fn set_len(&mut self, length: usize) {
        self.request(FileRequest::SetLen { file: self.file, length: length as u64 }, NO_FAULT).unwrap();
    }

    fn flush_data(&mut self, fault: Option<OpFault>) -> Outcome {
        self.request(FileRequest::FlushData { file: self.file }, fault)
    }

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

/// The crash rules of a newly generated plan, without replays or crash triggers.
const fn current_crash_model() -> CrashModel {
    CrashModel::current(0, Vec::new())
}

/// Tells `crash_states` whether the next boot leaves a file unread. It reads them all, so a difference in any
/// file makes two images distinct.
fn nothing_unread(_: &DiskPath) -> bool {
    false
}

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
    let request = FileRequest::SetLen { file: db.file, length: u64::MAX };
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
        let append = FileRequest::Append { file: db.dsync_file, bytes: vec![NEWEST; 9].into() };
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
        let read = FileRequest::ReadAt { file: db.file, offset, length: SECTOR_BYTES };
        assert_eq!(db.request(read, NO_FAULT).is_ok(), readable, "{offset}");
    }
}

#[test]
fn an_interrupted_append_leaves_a_prefix() {
    // This disk has the crash rules of older plans, which cut an append after any 512 bytes of its data.
    // The next test covers the current rules, which cut it only at a page boundary.
    let mut db = Database::with_length(DiskProfile::Strict, INITIAL_LEN);
    let append = Request::File(FileRequest::Append { file: db.file, bytes: vec![NEW; 1_500].into() });
    let states = db.disk.crash_states(std::slice::from_ref(&append), &nothing_unread, ENOUGH_IMAGES);
    // `process` holds the images after a process crash. The 1,500 bytes fill up to three sectors.
    assert_eq!(states.process.images.len(), 4, "zero to three sectors");
    // The second sector is lost, so the third cannot take effect either.
    db.disk.interrupt(&append, &mut |choice| !matches!(choice, Choice::Sector { sector: 1, .. }));
    assert_eq!(db.visible(), expand_runs(&[(OLD, INITIAL_LEN), (NEW, SECTOR_BYTES)]));
}

#[test]
fn an_interrupted_write_leaves_whole_pages_of_the_file_and_no_holes() {
    for is_append in [false, true] {
        let mut db = Database::with_length(DiskProfile::Ordered, INITIAL_LEN);
        db.disk.set_crash_model(&current_crash_model());
        let bytes: Bytes = vec![NEW; 9_000].into();
        let request = if is_append {
            Request::File(FileRequest::Append { file: db.file, bytes })
        } else {
            Request::Basic(DiskRequest::Write { file: db.file, offset: INITIAL_LEN as u64, bytes })
        };
        // The write has so few outcomes that sampling finds them all.
        let choices = db.disk.interruption_choices(&request);
        let interrupted = std::slice::from_ref(&request);
        let all = db.disk.crash_states(interrupted, &nothing_unread, ENOUGH_IMAGES).process;
        let sample_count = 16;
        let sampled = db.disk.sampled_crash_states(interrupted, &nothing_unread, sample_count).process;
        assert!(all.complete && all.images.keys().eq(sampled.images.keys()));

        // Reproduce each image: the file ends at its old length, at a page boundary, or at its new length.
        // `survivors.kept` holds indices into `choices`.
        let mut lengths = Vec::new();
        for survivors in all.images.values() {
            let mut disk = db.disk.clone();
            let is_kept = |choice| survivors.kept.iter().any(|index| choices[*index as usize] == choice);
            disk.interrupt(&request, &mut { is_kept });
            let content = disk.visible(&path(NAME)).unwrap();
            assert!(content[INITIAL_LEN..].iter().all(|byte| *byte == NEW));
            lengths.push(content.len());
        }
        lengths.sort_unstable();
        assert_eq!(lengths, [INITIAL_LEN, 4_096, 2 * 4_096, INITIAL_LEN + 9_000]);
    }
}

#[test]
fn an_fsync_commits_other_names_only_if_its_file_has_changed() {
    // Whether the creation of another file is certain to survive after `change` and an fsync of this file.
    let commits_journal = |model: &CrashModel, change: fn(&mut Database)| {
        let mut db = Database::with_length(DiskProfile::Ordered, INITIAL_LEN);
        db.disk.set_crash_model(model);
        db.disk.must_succeed(DiskRequest::Create { path: path("d/other") });
        change(&mut db);
        db.disk.must_succeed(DiskRequest::Flush { file: db.file });
        let may_be_missing = db.disk.surviving(&path("d/other")).contains(&None);
        !may_be_missing
    };
    let current = current_crash_model();
    // The default model is that of older plans, in which every fsync commits the journal.
    assert!(commits_journal(&CrashModel::default(), |_| {}), "stored plans keep their rule");
    assert!(!commits_journal(&current, |_| {}));
    assert!(commits_journal(&current, |db| {
        let write = DiskRequest::Write { file: db.file, offset: 0, bytes: vec![NEW].into() };
        db.disk.must_succeed(write);
    }));
    assert!(commits_journal(&current, |db| {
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
        // Nearly all random bytes differ from zero and from both written values.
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
        db.disk.start_life();
        assert_eq!(db.visible(), after_restart);
    }
}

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

/// Applies one random operation to the part of the file from offset `base` on.
///
/// `durable` has an entry for each byte of that part: the value that any power failure must preserve, or
/// `None` if the value is uncertain. `has_failed` records whether a flush has failed. A failed flush leaves
/// pages that later flushes do not write, so from then on the test marks no more bytes as durable.
fn random_update(
    db: &mut Database,
    base: usize,
    durable: &mut Vec<Option<u8>>,
    has_failed: &mut bool,
    dice: &mut Dice,
) {
    let start = dice.below(2_000) as usize;
    let end = start + 1 + dice.below(900) as usize;
    // Of 16 operations, 8 are writes, 3 resizes, 2 write-backs, 1 a failed flush and 2 flushes.
    match dice.below(16) {
        0..=7 => {
            let dsync = !*has_failed && dice.per_mille(300);
            let byte = dice.below(256) as u8;
            let handle = if dsync { db.dsync_file } else { db.file };
            db.fill(handle, base + start..base + end, byte);
            durable.resize(durable.len().max(end), None);
            durable[start..end].fill(dsync.then_some(byte));
        }
        8..=10 => {
            db.set_len(base + start);
            durable.truncate(start);
        }
        11 | 12 => db.disk.write_back(&mut |_| dice.per_mille(500)),
        13 => *has_failed = db.flush_data(Some(DiskFault::FailedFlush.into())).is_err(),
        _ => {
            db.flush_data(NO_FAULT).unwrap();
            if !*has_failed {
                assert!(db.after_power_failure(lose_all) == db.visible());
                *durable = db.visible()[base..].iter().copied().map(Some).collect();
            }
        }
    }
}

#[test]
fn random_updates_never_lose_durable_bytes() {
    const TRACKED_LEN: usize = 700;
    for seed in 0..1_000 {
        let mut dice = Dice::new(seed, "updates", 0);
        // Large files take other code paths, so one seed in ten puts an untouched prefix before the updates.
        let base = if seed % 10 == 0 { 300_000 } else { 0 };
        let evict_failed_pages = *dice.pick(&Eviction::ALL).unwrap();
        let model =
            DiskModel { garbage_appends: dice.per_mille(500), evict_failed_pages, ..DiskModel::default() };
        let mut db = Database::with_model(*dice.pick(&PROFILES).unwrap(), base + TRACKED_LEN, &model);
        let mut durable = vec![Some(OLD); TRACKED_LEN];
        let mut has_failed = false;
        for _ in 0..20 {
            random_update(&mut db, base, &mut durable, &mut has_failed, &mut dice);
            assert!(db.after_power_failure(keep_all) == db.visible(), "seed {seed}");
            let survived = db.after_power_failure(|_| dice.per_mille(500));
            for (offset, byte) in durable.iter().enumerate().filter(|(_, byte)| byte.is_some()) {
                assert_eq!(survived.get(base + offset), byte.as_ref(), "seed {seed}, offset {offset}");
            }
        }
    }
}
