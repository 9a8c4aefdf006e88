//! Durability of in-place updates: appends, resizes, fdatasync, `O_DSYNC`, garbage and eviction.

use super::*;
use crate::plan::Dice;
use crate::plan::crash_model::CrashModel;
use crate::plan::disk_model::{DiskModel, Eviction};
use crate::world::disk::Request;
use groundhog_engine::host::disk::{FileRequest, OpenOptions};

const NAME: &str = "d/db";

/// A disk with one durable file of ones, opened with and without `O_DSYNC`.
struct Database {
    disk: Disk,
    file: FileHandle,
    dsync: FileHandle,
}

impl Database {
    fn new(profile: DiskProfile, length: usize) -> Self {
        Self::with_model(profile, length, &DiskModel::default())
    }

    fn with_model(profile: DiskProfile, length: usize, model: &DiskModel) -> Self {
        let mut disk = disk(profile);
        disk.set_model(model, 7);
        disk.durable(NAME, vec![1; length].into());
        let [file, dsync] = [false, true].map(|dsync| {
            let options = OpenOptions::new().dsync(dsync);
            match disk.apply_file(&FileRequest::OpenWith { path: path(NAME), options }, None) {
                Ok(DiskAnswer::File(file)) => file,
                other => panic!("{other:?}"),
            }
        });
        Self { disk, file, dsync }
    }

    fn request(&mut self, request: FileRequest, fault: Option<DiskFault>) -> Outcome {
        self.disk.apply_file(&request, fault.map(OpFault::from).as_ref()).map_err(|error| error.kind)
    }

    fn fill(&mut self, file: FileHandle, offset: usize, byte: u8, length: usize) {
        self.disk.must_succeed(DiskRequest::Write {
            file,
            offset: offset as u64,
            bytes: vec![byte; length].into(),
        });
    }

    fn set_len(&mut self, length: usize) {
        self.request(FileRequest::SetLen { file: self.file, length: length as u64 }, None).unwrap();
    }

    fn flush_data(&mut self, fault: Option<DiskFault>) -> Outcome {
        self.request(FileRequest::FlushData { file: self.file }, fault)
    }

    fn visible(&self) -> Bytes {
        self.disk.visible(&path(NAME)).unwrap()
    }

    fn after(&self, choose: impl FnMut(Choice) -> bool) -> Bytes {
        after(&self.disk, NAME, choose).unwrap()
    }
}

/// Expands pairs of a byte and its count.
fn runs(runs: &[(u8, usize)]) -> Vec<u8> {
    runs.iter().flat_map(|(byte, count)| vec![*byte; *count]).collect()
}

const fn is_size(choice: Choice) -> bool {
    matches!(choice, Choice::Size { .. })
}

#[test]
fn a_truncation_can_be_lost_until_it_is_flushed() {
    for profile in PROFILES {
        let mut db = Database::new(profile, 2_000);
        db.set_len(700);
        db.set_len(900);
        assert_eq!(db.after(|_| false), runs(&[(1, 2_000)]));
        db.flush_data(None).unwrap();
        assert_eq!(db.after(|_| false), runs(&[(1, 700), (0, 200)]));
    }
}

#[test]
fn set_len_respects_the_size_limit() {
    let mut db = Database::new(DiskProfile::Strict, 10);
    let request = FileRequest::SetLen { file: db.file, length: u64::MAX };
    assert_eq!(db.request(request, None), Err(DiskErrorKind::NoSpace));
    assert_eq!(db.visible().len(), 10);
}

#[test]
fn dsync_covers_only_its_own_write_and_can_fail_like_a_flush() {
    for profile in PROFILES {
        let mut db = Database::new(profile, 1_024);
        db.fill(db.file, 0, 2, 512);
        db.fill(db.dsync, 512, 3, 512);
        let append = FileRequest::Append { file: db.dsync, bytes: vec![4; 9].into() };
        assert_eq!(db.request(append, Some(DiskFault::FailedFlush)), Err(DiskErrorKind::Io));
        assert_eq!(db.after(|_| false), runs(&[(1, 512), (3, 512)]));
    }
}

#[test]
fn fdatasync_commits_the_journal_only_if_the_size_changed() {
    for (offset, commits) in [(0, false), (100, true)] {
        let mut db = Database::new(DiskProfile::Ordered, 100);
        db.disk.create("d/other");
        db.fill(db.file, offset, 2, 10);
        db.flush_data(None).unwrap();
        assert_eq!(after(&db.disk, "d/other", |_| false).is_some(), commits);
    }
}

#[test]
fn a_bad_sector_fails_only_reads_that_touch_it() {
    let mut db = Database::new(DiskProfile::Strict, 1_536);
    db.disk.break_sector(&path(NAME), 1);
    for (offset, readable) in [(0, true), (1, false), (1_023, false), (1_024, true)] {
        let read = FileRequest::ReadAt { file: db.file, offset, length: 512 };
        assert_eq!(db.request(read, None).is_ok(), readable, "{offset}");
    }
}

#[test]
fn an_interrupted_append_leaves_a_prefix() {
    let mut db = Database::new(DiskProfile::Strict, 100);
    let append = Request::File(FileRequest::Append { file: db.file, bytes: vec![2; 1_500].into() });
    let states = db.disk.crash_states(std::slice::from_ref(&append), &|_| false, 1_000);
    assert_eq!(states.process.images.len(), 4);
    db.disk.interrupt(&append, &mut |choice| !matches!(choice, Choice::Sector { sector: 1, .. }));
    assert_eq!(db.visible(), runs(&[(1, 100), (2, 512)]));
}

#[test]
fn an_interrupted_write_leaves_whole_pages_of_the_file_and_no_holes() {
    for is_append in [false, true] {
        let mut db = Database::new(DiskProfile::Ordered, 100);
        db.disk.set_crash_model(&CrashModel::current(0, Vec::new()));
        let bytes: Bytes = vec![2; 9_000].into();
        let request = if is_append {
            Request::File(FileRequest::Append { file: db.file, bytes })
        } else {
            Request::Basic(DiskRequest::Write { file: db.file, offset: 100, bytes })
        };
        let choices = db.disk.interruption_choices(&request);
        let interrupted = std::slice::from_ref(&request);
        let all = db.disk.crash_states(interrupted, &|_| false, 1_000).process;
        let sampled = db.disk.sampled_crash_states(interrupted, &|_| false, 16).process;
        assert!(all.complete && all.images.keys().eq(sampled.images.keys()));

        let mut written = Vec::new();
        for survivors in all.images.values() {
            let mut disk = db.disk.clone();
            let is_kept = |choice| survivors.kept.iter().any(|index| choices[*index as usize] == choice);
            disk.interrupt(&request, &mut { is_kept });
            let content = disk.visible(&path(NAME)).unwrap();
            assert!(content[100..].iter().all(|byte| *byte == 2));
            written.push(content.len());
        }
        written.sort_unstable();
        assert_eq!(written, [100, 4_096, 8_192, 9_100]);
    }
}

#[test]
fn an_fsync_commits_other_names_only_if_its_file_has_changed() {
    let commits = |model: &CrashModel, change: fn(&mut Database)| {
        let mut db = Database::new(DiskProfile::Ordered, 100);
        db.disk.set_crash_model(model);
        db.disk.apply(&DiskRequest::Create { path: path("d/other") }, None).unwrap();
        change(&mut db);
        db.disk.apply(&DiskRequest::Flush { file: db.file }, None).unwrap();
        !db.disk.surviving(&path("d/other")).contains(&None)
    };
    let current = CrashModel::current(0, Vec::new());
    assert!(commits(&CrashModel::default(), |_| {}), "stored plans keep their rule");
    assert!(!commits(&current, |_| {}));
    assert!(commits(&current, |db| {
        let write = DiskRequest::Write { file: db.file, offset: 0, bytes: vec![2].into() };
        db.disk.apply(&write, None).unwrap();
    }));
    assert!(commits(&current, |db| {
        db.disk.apply(&DiskRequest::Rename { from: path(NAME), to: path("d/moved") }, None).unwrap();
    }));
}

#[test]
fn a_torn_append_holds_garbage_only_if_enabled() {
    let torn = |profile, garbage_appends| {
        let mut db =
            Database::with_model(profile, 100, &DiskModel { garbage_appends, ..DiskModel::default() });
        db.fill(db.file, 100, 2, 900);
        db.after(is_size)
    };
    assert_eq!(torn(DiskProfile::Strict, false), runs(&[(1, 100), (0, 900)]));
    assert_eq!(torn(DiskProfile::Ordered, false), runs(&[(1, 100), (2, 900)]));
    for profile in PROFILES {
        let bytes = torn(profile, true);
        assert_eq!(bytes[..100], [1; 100]);
        assert!(bytes[100..].iter().filter(|byte| **byte > 2).count() > 850);
        assert_eq!(bytes, torn(profile, true));
    }
}

#[test]
fn evicted_pages_read_as_the_old_data() {
    let new = runs(&[(2, 600)]);
    let old = runs(&[(1, 100), (0, 500)]);
    for (evict_failed_pages, at_once, after_restart) in [
        (Eviction::Never, &new, &new),
        (Eviction::AtRestart, &new, &old),
        (Eviction::Immediately, &old, &old),
    ] {
        let mut db = Database::with_model(
            DiskProfile::Ordered,
            100,
            &DiskModel { evict_failed_pages, ..DiskModel::default() },
        );
        db.fill(db.file, 0, 2, 600);
        db.flush_data(Some(DiskFault::FailedFlush)).unwrap_err();
        db.flush_data(None).unwrap();
        assert_eq!(db.visible(), at_once);
        db.disk.start_life();
        assert_eq!(db.visible(), after_restart);
    }
}

#[test]
fn a_lost_file_lists_its_unflushed_writes() {
    let mut db = Database::new(DiskProfile::Strict, 1);
    db.file = db.disk.create("d/new");
    db.fill(db.file, 0, 2, 10);
    db.flush_data(None).unwrap();
    db.fill(db.file, 10, 3, 5);
    db.disk.power_failure(&mut |_| false);
    let lost: Vec<_> = db.disk.lost_operations().iter().map(ToString::to_string).collect();
    assert_eq!(lost, ["creation of d/new", "write to d/new (5 bytes at offset 10)"]);
}

#[test]
fn a_power_failure_lists_what_it_lost() {
    let mut db = Database::new(DiskProfile::Strict, 1_024);
    db.disk.durable("d/old", Bytes::new());
    db.fill(db.file, 0, 2, 10);
    db.fill(db.file, 0, 2, 1_024);
    let first_lost = db.disk.operations();
    db.fill(db.file, 1_024, 3, 5);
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
    let tree = [
        (path("d"), None),
        (path(NAME), Some(runs(&[(2, 512), (1, 512)]).into())),
        (path("d/old"), Some(Bytes::new())),
    ];
    assert_eq!(db.disk.snapshot(&DiskPath::root()), tree.into());
    db.disk.power_failure(&mut |_| false);
    assert_eq!(db.disk.lost_operations(), []);
}

/// Applies one random operation beyond `base`. `durable` tracks the bytes there that any power failure must preserve.
fn random_update(
    db: &mut Database,
    base: usize,
    durable: &mut Vec<Option<u8>>,
    has_failed: &mut bool,
    dice: &mut Dice,
) {
    let start = dice.below(2_000) as usize;
    let end = start + 1 + dice.below(900) as usize;
    match dice.below(16) {
        0..=7 => {
            let dsync = !*has_failed && dice.per_mille(300);
            let byte = dice.below(256) as u8;
            db.fill(if dsync { db.dsync } else { db.file }, base + start, byte, end - start);
            durable.resize(durable.len().max(end), None);
            durable[start..end].fill(dsync.then_some(byte));
        }
        8..=10 => {
            db.set_len(base + start);
            durable.truncate(start);
        }
        11 | 12 => db.disk.write_back(&mut |_| dice.per_mille(500)),
        13 => *has_failed = db.flush_data(Some(DiskFault::FailedFlush)).is_err(),
        _ => {
            db.flush_data(None).unwrap();
            if !*has_failed {
                assert!(db.after(|_| false) == db.visible());
                *durable = db.visible()[base..].iter().copied().map(Some).collect();
            }
        }
    }
}

#[test]
fn random_updates_never_lose_durable_bytes() {
    for seed in 0..1_000 {
        let mut dice = Dice::new(seed, "updates", 0);
        // Large files take other code paths.
        let base = if seed % 10 == 0 { 300_000 } else { 0 };
        let evict_failed_pages = *dice.pick(&Eviction::ALL).unwrap();
        let model =
            DiskModel { garbage_appends: dice.per_mille(500), evict_failed_pages, ..DiskModel::default() };
        let mut db = Database::with_model(*dice.pick(&PROFILES).unwrap(), base + 700, &model);
        let mut durable = vec![Some(1); 700];
        let mut has_failed = false;
        for _ in 0..20 {
            random_update(&mut db, base, &mut durable, &mut has_failed, &mut dice);
            assert!(db.after(|_| true) == db.visible(), "seed {seed}");
            let left = db.after(|_| dice.per_mille(500));
            for (at, byte) in durable.iter().enumerate().filter(|(_, byte)| byte.is_some()) {
                assert_eq!(left.get(base + at), byte.as_ref(), "seed {seed}, offset {at}");
            }
        }
    }
}
