//! The effects that the disk records for faults.

use super::{DiskExt, PROFILES, disk, is_name, path, record};
use crate::invariants::{EffectCause, EffectKind, FileChange, FileVersion};
use crate::plan::{DiskFault, DiskProfile};
use crate::world::disk::Disk;
use EffectCause::{Backup, FlippedBit, LyingFlush, MisdirectedWrite, Operator, PowerFailure};
use groundhog_engine::host::disk::DiskRequest;

fn content(generation: u8) -> FileVersion {
    FileVersion::Content(record(generation, 9))
}

/// The new effects on one file.
fn effects(disk: &mut Disk, name: &str) -> Vec<(EffectCause, EffectKind, FileVersion, FileVersion)> {
    let of_file = disk.take_effects().into_iter().filter(|effect| effect.path == path(name));
    of_file.map(|effect| (effect.cause, effect.kind, effect.lost, effect.left)).collect()
}

fn lasting(disk: &Disk, name: &str) -> Vec<EffectCause> {
    let mut causes: Vec<_> = disk.lasting_effects(&path(name)).iter().map(|effect| effect.cause).collect();
    causes.dedup();
    causes
}

fn lose_everything(disk: &mut Disk) {
    disk.record_power_failure(|disk| disk.power_failure(&mut |_| false));
}

fn replace(disk: &mut Disk, name: &str, generation: u8) {
    disk.flushed("d/new", record(generation, 9));
    disk.rename("d/new", name);
}

fn lie_about_directory(disk: &mut Disk) {
    disk.try_request(DiskRequest::FlushDirectory { path: path("d") }, Some(DiskFault::LyingFlush.into()))
        .unwrap();
}

#[test]
fn a_lying_flush_is_the_cause_only_of_the_changes_that_it_covered() {
    for (name, cause) in [("d/before", LyingFlush), ("d/after", PowerFailure)] {
        let mut disk = disk(DiskProfile::Strict);
        disk.durable("d/before", record(1, 9));
        disk.durable("d/after", record(1, 9));
        replace(&mut disk, "d/before", 2);
        lie_about_directory(&mut disk);
        replace(&mut disk, "d/after", 2);
        assert_eq!(lasting(&disk, name).contains(&LyingFlush), cause == LyingFlush);
        lose_everything(&mut disk);
        let undone = EffectKind::Undone(FileChange::Rename);
        assert_eq!(effects(&mut disk, name), [(cause, undone, content(2), content(1))]);
    }
}

#[test]
fn a_later_honest_flush_ends_the_effect_of_a_lie() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        replace(&mut disk, "d/a", 1);
        lie_about_directory(&mut disk);
        disk.flush_directory("d");
        assert_eq!(lasting(&disk, "d/a"), []);
        lose_everything(&mut disk);
        assert_eq!(effects(&mut disk, "d/a"), []);
    }
}

#[test]
fn a_lie_about_content_is_not_the_cause_of_a_lost_rename() {
    for (keeps_names, cause) in [(true, LyingFlush), (false, PowerFailure)] {
        let mut disk = disk(DiskProfile::Strict);
        disk.durable("d/a", record(1, 9));
        let file = disk.create("d/new");
        disk.write(file, record(2, 9));
        disk.try_request(DiskRequest::Flush { file }, Some(DiskFault::LyingFlush.into())).unwrap();
        disk.rename("d/new", "d/a");
        disk.record_power_failure(|disk| disk.power_failure(&mut |choice| keeps_names && is_name(choice)));
        assert_eq!(effects(&mut disk, "d/a")[0].0, cause);
    }
}

#[test]
fn damage_follows_a_rename_and_ends_with_a_durable_rewrite() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.create("d/new");
    let write = DiskRequest::Write { file, offset: 0, bytes: record(1, 9) };
    disk.try_request(write, Some(DiskFault::FlippedBit.into())).unwrap();
    assert_eq!(effects(&mut disk, "d/new")[0].2, content(1), "the intended content is the lost version");
    disk.flush(file).unwrap();
    disk.rename("d/new", "d/a");
    disk.flush_directory("d");
    assert_eq!(lasting(&disk, "d/a"), [FlippedBit]);
    disk.write(file, record(2, 9));
    assert_eq!(lasting(&disk, "d/a"), [FlippedBit]);
    disk.flush(file).unwrap();
    assert_eq!(lasting(&disk, "d/a"), []);
}

#[test]
fn a_misdirected_write_damages_both_files() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/victim", record(1, 9));
    let file = disk.create("d/a");
    let write = DiskRequest::Write { file, offset: 0, bytes: record(2, 9) };
    disk.try_request(write, Some(DiskFault::MisdirectedWrite.into())).unwrap();
    assert_eq!(lasting(&disk, "d/a"), [MisdirectedWrite]);
    assert_eq!(
        effects(&mut disk, "d/victim"),
        [(MisdirectedWrite, EffectKind::Corrupted, content(1), content(2))]
    );
}

#[test]
fn tampering_is_recorded_only_for_the_files_that_it_changes() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 9));
    disk.durable("d/b", record(1, 9));
    disk.record_tampering(|disk| {
        disk.must_succeed(DiskRequest::Remove { path: path("d/a") });
        assert!(!disk.flip_bit(&path("d/none"), 0));
    });
    assert_eq!(lasting(&disk, "d/a"), [Operator]);
    assert_eq!(disk.take_effects().len(), 1);
    disk.durable("d/a", record(2, 9));
    assert_eq!(lasting(&disk, "d/a"), []);
}

#[test]
fn a_backup_carries_its_damage_and_rolls_back_only_what_has_changed() {
    let mut disk = disk(DiskProfile::Strict);
    for name in ["d/damaged", "d/changed", "d/same"] {
        disk.durable(name, record(1, 9));
    }
    disk.record_tampering(|disk| disk.flip_bit(&path("d/damaged"), 3));
    disk.take_effects();
    let backup = disk.clone();
    replace(&mut disk, "d/damaged", 2);
    replace(&mut disk, "d/changed", 2);
    disk.restore(backup);
    assert_eq!(lasting(&disk, "d/damaged")[..2], [Operator, Backup]);
    assert_eq!(lasting(&disk, "d/same"), []);
    assert_eq!(effects(&mut disk, "d/changed"), [(Backup, EffectKind::RolledBack, content(2), content(1))]);
}

#[test]
fn a_change_that_was_pending_in_a_backup_is_lost_because_of_the_backup() {
    let mut disk = disk(DiskProfile::Strict);
    replace(&mut disk, "d/a", 1);
    let backup = disk.clone();
    disk.flush_directory("d");
    disk.restore(backup);
    lose_everything(&mut disk);
    assert_eq!(effects(&mut disk, "d/a")[0].0, Backup);
}

#[test]
fn corruption_outlasts_a_bad_sector_that_hid_it() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 9));
    disk.record_tampering(|disk| disk.break_sector(&path("d/a"), 0));
    disk.record_tampering(|disk| disk.flip_bit(&path("d/a"), 3));
    disk.heal();
    let kinds: Vec<_> = disk.visible_damage(&path("d/a")).iter().map(|effect| effect.kind).collect();
    assert_eq!(kinds, [EffectKind::Corrupted]);
}

#[test]
fn a_second_restore_keeps_the_effects_of_the_first() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/old", record(1, 9));
    let backup = disk.clone();
    disk.durable("d/old", record(2, 9));
    disk.durable("d/young", record(1, 9));
    disk.restore(backup.clone());
    disk.restore(backup);
    assert_eq!(lasting(&disk, "d/old"), [Backup]);
    assert_eq!(lasting(&disk, "d/young"), [Backup]);
}
