//! The effects that the disk records for faults.

use super::{DiskExt, FIRST_GEN, PROFILES, SECOND_GEN, is_name_change, lose_all, new_disk, path, record};
use crate::invariants::{EffectCause, EffectKind, FileChange, FileVersion};
use crate::plan::{DiskFault, DiskProfile};
use crate::world::disk::Disk;
use EffectCause::{Backup, FlippedBit, LyingFlush, MisdirectedWrite, Operator, PowerFailure};
use groundhog_engine::host::disk::DiskRequest;

/// The length of every file's content: a record whose generation identifies its version. It fits in one
/// sector, so a write of it is never torn.
const RECORD_LEN: usize = 9;

/// The index of the bit that the tests flip. Any bit of a record would do.
const BIT_INDEX: u64 = 3;

/// The fields of an effect that the tests compare.
#[derive(Debug, PartialEq)]
struct EffectSummary {
    cause: EffectCause,
    kind: EffectKind,
    lost: FileVersion,
    left: FileVersion,
}

fn version(generation: u8) -> FileVersion {
    FileVersion::Content(record(generation, RECORD_LEN))
}

/// Takes all new effects from the disk, and returns those on one file.
fn take_effects_on(disk: &mut Disk, name: &str) -> Vec<EffectSummary> {
    let of_file = disk.take_effects().into_iter().filter(|effect| effect.path == path(name));
    of_file
        .map(|effect| EffectSummary {
            cause: effect.cause,
            kind: effect.kind,
            lost: effect.lost,
            left: effect.left,
        })
        .collect()
}

/// The causes of a file's lasting effects, without consecutive repeats.
fn lasting_causes(disk: &Disk, name: &str) -> Vec<EffectCause> {
    let mut causes: Vec<_> = disk.lasting_effects(&path(name)).iter().map(|effect| effect.cause).collect();
    causes.dedup();
    causes
}

fn fail_power_and_lose_all(disk: &mut Disk) {
    disk.record_power_failure(|disk| disk.power_failure(&mut lose_all));
}

/// Renames a new, flushed file over `name`. The rename stays pending.
fn replace_by_rename(disk: &mut Disk, name: &str, generation: u8) {
    disk.create_flushed("d/new", record(generation, RECORD_LEN));
    disk.rename("d/new", name);
}

fn lying_directory_flush(disk: &mut Disk) {
    disk.try_request(DiskRequest::FlushDirectory { path: path("d") }, Some(DiskFault::LyingFlush.into()))
        .unwrap();
}

#[test]
fn a_lying_flush_is_the_cause_only_of_the_changes_that_it_covered() {
    // One file is replaced before a lying directory flush, and one after it. A power failure then undoes both
    // renames. The lie is to blame only for the first, because an honest flush would not have saved the
    // second.
    for (name, cause) in [("d/before", LyingFlush), ("d/after", PowerFailure)] {
        let mut disk = new_disk(DiskProfile::Strict);
        disk.create_durable("d/before", record(FIRST_GEN, RECORD_LEN));
        disk.create_durable("d/after", record(FIRST_GEN, RECORD_LEN));
        replace_by_rename(&mut disk, "d/before", SECOND_GEN);
        lying_directory_flush(&mut disk);
        replace_by_rename(&mut disk, "d/after", SECOND_GEN);
        let is_covered_by_lie = cause == LyingFlush;
        assert_eq!(lasting_causes(&disk, name).contains(&LyingFlush), is_covered_by_lie);
        fail_power_and_lose_all(&mut disk);
        let undone = EffectKind::Undone(FileChange::Rename);
        assert_eq!(
            take_effects_on(&mut disk, name),
            [EffectSummary { cause, kind: undone, lost: version(SECOND_GEN), left: version(FIRST_GEN) }]
        );
    }
}

#[test]
fn a_later_honest_flush_ends_the_effect_of_a_lie() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        replace_by_rename(&mut disk, "d/a", FIRST_GEN);
        lying_directory_flush(&mut disk);
        disk.flush_directory("d");
        assert_eq!(lasting_causes(&disk, "d/a"), []);
        fail_power_and_lose_all(&mut disk);
        assert_eq!(take_effects_on(&mut disk, "d/a"), []);
    }
}

#[test]
fn a_lie_about_content_is_not_the_cause_of_a_lost_rename() {
    // If the rename survives, the loss is the content that the flush lied about. Otherwise it is the rename.
    for (keeps_names, cause) in [(true, LyingFlush), (false, PowerFailure)] {
        let mut disk = new_disk(DiskProfile::Strict);
        disk.create_durable("d/a", record(FIRST_GEN, RECORD_LEN));
        let file = disk.create("d/new");
        disk.write(file, record(SECOND_GEN, RECORD_LEN));
        disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::LyingFlush.into())).unwrap();
        disk.rename("d/new", "d/a");
        disk.record_power_failure(|disk| {
            disk.power_failure(&mut |choice| keeps_names && is_name_change(choice))
        });
        assert_eq!(take_effects_on(&mut disk, "d/a")[0].cause, cause);
    }
}

#[test]
fn damage_follows_a_rename_and_ends_with_a_durable_rewrite() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create("d/new");
    let write = DiskRequest::Write { file, offset: 0, bytes: record(FIRST_GEN, RECORD_LEN) };
    disk.try_request(write, Some(DiskFault::FlippedBit.into())).unwrap();
    assert_eq!(
        take_effects_on(&mut disk, "d/new")[0].lost,
        version(FIRST_GEN),
        "the intended content is the lost version"
    );
    disk.flush(file).unwrap();
    disk.rename("d/new", "d/a");
    disk.flush_directory("d");
    assert_eq!(lasting_causes(&disk, "d/a"), [FlippedBit]);
    // A rewrite ends the damage only once it is flushed.
    disk.write(file, record(SECOND_GEN, RECORD_LEN));
    assert_eq!(lasting_causes(&disk, "d/a"), [FlippedBit]);
    disk.flush(file).unwrap();
    assert_eq!(lasting_causes(&disk, "d/a"), []);
}

#[test]
fn a_misdirected_write_damages_both_files() {
    let mut disk = new_disk(DiskProfile::Strict);
    // The misdirected sector lands in another file, and this is the only other one.
    disk.create_durable("d/victim", record(FIRST_GEN, RECORD_LEN));
    let file = disk.create("d/a");
    let write = DiskRequest::Write { file, offset: 0, bytes: record(SECOND_GEN, RECORD_LEN) };
    disk.try_request(write, Some(DiskFault::MisdirectedWrite.into())).unwrap();
    assert_eq!(lasting_causes(&disk, "d/a"), [MisdirectedWrite]);
    assert_eq!(
        take_effects_on(&mut disk, "d/victim"),
        [EffectSummary {
            cause: MisdirectedWrite,
            kind: EffectKind::Corrupted,
            lost: version(FIRST_GEN),
            left: version(SECOND_GEN)
        }]
    );
}

#[test]
fn tampering_is_recorded_only_for_the_files_that_it_changes() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, RECORD_LEN));
    disk.create_durable("d/b", record(FIRST_GEN, RECORD_LEN));
    disk.record_tampering(|disk| {
        disk.must_succeed(DiskRequest::Remove { path: path("d/a") });
        // This file does not exist, so `flip_bit` changes nothing and returns `false`.
        assert!(!disk.flip_bit(&path("d/none"), 0));
    });
    assert_eq!(lasting_causes(&disk, "d/a"), [Operator]);
    assert_eq!(disk.take_effects().len(), 1);
    // Creating the file again ends the effect of its removal.
    disk.create_durable("d/a", record(SECOND_GEN, RECORD_LEN));
    assert_eq!(lasting_causes(&disk, "d/a"), []);
}

#[test]
fn a_backup_carries_its_damage_and_rolls_back_only_what_has_changed() {
    let mut disk = new_disk(DiskProfile::Strict);
    for name in ["d/damaged", "d/changed", "d/same"] {
        disk.create_durable(name, record(FIRST_GEN, RECORD_LEN));
    }
    disk.record_tampering(|disk| disk.flip_bit(&path("d/damaged"), BIT_INDEX));
    disk.take_effects();
    // The backup holds the damaged file. Two files change before it is restored.
    let backup = disk.clone();
    replace_by_rename(&mut disk, "d/damaged", SECOND_GEN);
    replace_by_rename(&mut disk, "d/changed", SECOND_GEN);
    disk.restore(backup);
    // The restored file has the bit that the operator flipped, and the restore has also rolled it back. Only
    // the start of the list is compared, because `lasting_effects` can report an effect more than once.
    assert_eq!(lasting_causes(&disk, "d/damaged")[..2], [Operator, Backup]);
    assert_eq!(lasting_causes(&disk, "d/same"), []);
    assert_eq!(
        take_effects_on(&mut disk, "d/changed"),
        [EffectSummary {
            cause: Backup,
            kind: EffectKind::RolledBack,
            lost: version(SECOND_GEN),
            left: version(FIRST_GEN)
        }]
    );
}

#[test]
fn a_change_that_was_pending_in_a_backup_is_lost_because_of_the_backup() {
    let mut disk = new_disk(DiskProfile::Strict);
    // The backup is taken while the rename is pending, and the program flushes the rename afterwards. The
    // restore makes it pending again, so the program is not to blame when the power failure undoes it.
    replace_by_rename(&mut disk, "d/a", FIRST_GEN);
    let backup = disk.clone();
    disk.flush_directory("d");
    disk.restore(backup);
    fail_power_and_lose_all(&mut disk);
    assert_eq!(take_effects_on(&mut disk, "d/a")[0].cause, Backup);
}

#[test]
fn corruption_outlasts_a_bad_sector_that_hid_it() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, RECORD_LEN));
    disk.record_tampering(|disk| disk.break_sector(&path("d/a"), 0));
    disk.record_tampering(|disk| disk.flip_bit(&path("d/a"), BIT_INDEX));
    // `heal` makes bad sectors readable again, but does not restore flipped bits.
    disk.heal();
    let kinds: Vec<_> = disk.visible_damage(&path("d/a")).iter().map(|effect| effect.kind).collect();
    assert_eq!(kinds, [EffectKind::Corrupted]);
}

#[test]
fn a_second_restore_keeps_the_effects_of_the_first() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/old", record(FIRST_GEN, RECORD_LEN));
    let backup = disk.clone();
    disk.create_durable("d/old", record(SECOND_GEN, RECORD_LEN));
    disk.create_durable("d/young", record(FIRST_GEN, RECORD_LEN));
    // The first restore rolls back one file and removes the other. The second one changes nothing.
    disk.restore(backup.clone());
    disk.restore(backup);
    assert_eq!(lasting_causes(&disk, "d/old"), [Backup]);
    assert_eq!(lasting_causes(&disk, "d/young"), [Backup]);
}
