//! Tests of what each kind of flush makes durable.

use super::*;

#[test]
fn a_file_flush_makes_bytes_and_size_durable_but_not_the_name() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_flushed("d/a", record(FIRST_GEN, THREE_SECTOR_LEN));
    assert_eq!(after_power_failure(&disk, "d/a", is_name_change), Some(record(FIRST_GEN, THREE_SECTOR_LEN)));
    assert_eq!(after_power_failure(&disk, "d/a", lose_all), None);
}

#[test]
fn a_directory_flush_makes_the_name_durable_but_not_the_bytes() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let file = disk.create("d/a");
        disk.write(file, record(FIRST_GEN, THREE_SECTOR_LEN));
        disk.flush_directory("d");
        assert_eq!(
            after_power_failure(&disk, "d/a", lose_all),
            Some(Bytes::new()),
            "{profile:?}: the file is empty"
        );
        assert_eq!(after_power_failure(&disk, "d/a", keep_all), Some(record(FIRST_GEN, THREE_SECTOR_LEN)));
    }
}

#[test]
fn a_file_flush_commits_earlier_names_only_on_the_ordered_profile() {
    let survives = |profile| {
        let mut disk = new_disk(profile);
        disk.create("d/a");
        disk.create_flushed("d/b", record(SECOND_GEN, SHORT_LEN));
        after_power_failure(&disk, "d/a", lose_all).is_some()
    };
    assert!(!survives(DiskProfile::Strict));
    assert!(survives(DiskProfile::Ordered));
}

#[test]
fn a_directory_flush_covers_other_directories_only_on_the_ordered_profile() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        disk.create_durable("a", record(FIRST_GEN, SHORT_LEN));
        disk.create("d/b");
        disk.flush_directory("");
        assert_eq!(after_power_failure(&disk, "d/b", lose_all).is_some(), profile == DiskProfile::Ordered);
    }
}

#[test]
fn a_size_can_survive_without_its_data_only_on_the_strict_profile() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file = disk.create_durable("d/a", record(FIRST_GEN, TWO_SECTOR_LEN));
    disk.must_succeed(DiskRequest::Write { file, offset: 0, bytes: record(SECOND_GEN, 2 * TWO_SECTOR_LEN) });
    let only_size = after_power_failure(&disk, "d/a", |choice| matches!(choice, Choice::Size { .. }))
        .expect("the file exists");
    assert_eq!(only_size[..TWO_SECTOR_LEN], record(FIRST_GEN, TWO_SECTOR_LEN)[..]);
    assert_eq!(only_size[TWO_SECTOR_LEN..], [0; TWO_SECTOR_LEN]);

    let mut disk = new_disk(DiskProfile::Ordered);
    let file = disk.create_durable("d/a", record(FIRST_GEN, TWO_SECTOR_LEN));
    disk.must_succeed(DiskRequest::Write { file, offset: 0, bytes: record(SECOND_GEN, 2 * TWO_SECTOR_LEN) });
    assert_eq!(
        after_power_failure(&disk, "d/a", |choice| matches!(choice, Choice::Size { .. })),
        Some(record(SECOND_GEN, 2 * TWO_SECTOR_LEN)),
        "a size never precedes its data"
    );
}

#[test]
fn sectors_survive_independently() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        let file = disk.create_durable("d/a", record(FIRST_GEN, 2 * SECTOR_BYTES));
        disk.write(file, record(SECOND_GEN, 2 * SECTOR_BYTES));
        let torn =
            after_power_failure(&disk, "d/a", |choice| matches!(choice, Choice::Sector { sector: 1, .. }));
        let torn = torn.expect("the file exists");
        assert_eq!((torn[0], torn[SECTOR_BYTES - 1]), (FIRST_GEN, FIRST_GEN));
        assert_eq!((torn[SECTOR_BYTES], torn[2 * SECTOR_BYTES - 1]), (SECOND_GEN, SECOND_GEN));
    }
}

#[test]
fn a_truncated_file_may_be_empty_old_or_new() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, 2 * SHORT_LEN));
    // Creating an existing file truncates it.
    let file = disk.create("d/a");
    disk.write(file, record(SECOND_GEN, 2 * SHORT_LEN));
    // `Some(Some(bytes))` is a file that exists and is readable. The file holds zeros if its new size
    // survives without its data.
    let contents = disk.surviving(&path("d/a"));
    for expected in [
        Bytes::new(),
        record(FIRST_GEN, 2 * SHORT_LEN),
        record(SECOND_GEN, 2 * SHORT_LEN),
        Bytes::from_static(&[0; 2 * SHORT_LEN]),
    ] {
        assert!(contents.contains(&Some(Some(expected.clone()))), "{expected:?} survives");
    }
}

#[test]
fn a_rename_over_a_name_leaves_the_old_or_the_new_file_and_never_neither() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        disk.create_durable("d/a", record(FIRST_GEN, TWO_SECTOR_LEN));
        disk.create_flushed("d/t", record(SECOND_GEN, TWO_SECTOR_LEN));
        disk.rename("d/t", "d/a");
        let mut survivors = disk.surviving(&path("d/a"));
        survivors.sort();
        assert_eq!(
            survivors,
            [Some(Some(record(FIRST_GEN, TWO_SECTOR_LEN))), Some(Some(record(SECOND_GEN, TWO_SECTOR_LEN)))]
        );
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/a"), only_generation(SECOND_GEN));
        assert_eq!(possible_contents(&disk, "d/t"), [RecordContent::Absent]);
    }
}

#[test]
fn only_a_replacing_rename_on_the_ordered_profile_writes_data_first() {
    let content_after_rename = |profile, old_target: Option<Bytes>| {
        let mut disk = new_disk(profile);
        if let Some(bytes) = old_target {
            disk.create_durable("d/a", bytes);
        }
        let file = disk.create("d/t");
        disk.write(file, record(SECOND_GEN, TWO_SECTOR_LEN));
        disk.rename("d/t", "d/a");
        after_power_failure(&disk, "d/a", is_name_change).expect("the rename survives")
    };
    let existing_target = Some(record(FIRST_GEN, TWO_SECTOR_LEN));
    assert_eq!(
        content_after_rename(DiskProfile::Ordered, existing_target.clone()),
        record(SECOND_GEN, TWO_SECTOR_LEN)
    );
    assert_eq!(content_after_rename(DiskProfile::Ordered, None), Bytes::new());
    assert_eq!(content_after_rename(DiskProfile::Strict, existing_target), Bytes::new());
}

#[test]
fn a_missing_directory_flush_can_lose_the_name() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        disk.create_flushed("d/t", record(FIRST_GEN, TWO_SECTOR_LEN));
        disk.rename("d/t", "d/a");
        assert_eq!(
            possible_contents(&disk, "d/a"),
            [RecordContent::Absent, RecordContent::Generation(FIRST_GEN.into())],
            "the name is unflushed"
        );
    }
}

#[test]
fn losing_an_unflushed_directory_loses_everything_below_it() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.must_succeed(DiskRequest::CreateDirectory { path: path("d/e") });
    disk.must_succeed(DiskRequest::CreateDirectory { path: path("d/e/f") });
    disk.create_durable("d/e/f/a", record(FIRST_GEN, TWO_SECTOR_LEN));
    // The file can be lost until the creation of every directory above it is flushed.
    let count = disk.inode_count();
    assert!(possible_contents(&disk, "d/e/f/a").len() > 1);
    disk.flush_directory("d/e");
    assert!(possible_contents(&disk, "d/e/f/a").len() > 1);
    let mut lost = disk.clone();
    lost.power_failure(&mut lose_all);
    assert_eq!(
        (lost.visible(&path("d/e/f/a")), lost.inode_count()),
        (None, count - 3),
        "two directories and the file are freed"
    );
    // After a new boot, the name of the lost directory is free again.
    lost.prepare_boot();
    lost.must_succeed(DiskRequest::CreateDirectory { path: path("d/e") });
    // On the original disk, this last flush makes the file durable.
    disk.flush_directory("d");
    assert_eq!(possible_contents(&disk, "d/e/f/a"), only_generation(FIRST_GEN));
    assert_eq!(after_power_failure(&disk, "d/e/f/a", lose_all), Some(record(FIRST_GEN, TWO_SECTOR_LEN)));
}

#[test]
fn ordered_never_keeps_a_later_name_change_after_losing_an_earlier_one() {
    let mut disk = new_disk(DiskProfile::Ordered);
    disk.create("d/a");
    let first = disk.operations();
    disk.create("d/b");
    let not_the_first = |choice| choice != Choice::Name { operation: first };
    assert_eq!(after_power_failure(&disk, "d/b", not_the_first), None);
    // On the strict profile the second creation survives alone. The operations get the same numbers.
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create("d/a");
    disk.create("d/b");
    assert_eq!(after_power_failure(&disk, "d/b", not_the_first), Some(Bytes::new()));
}

#[test]
fn a_rename_has_no_effect_if_the_creation_of_its_source_is_lost() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    disk.create_flushed("d/t", record(SECOND_GEN, SHORT_LEN));
    // The write and the flush came after the creation.
    let creation = disk.operations() - 2;
    disk.rename("d/t", "d/a");
    let survivor = after_power_failure(&disk, "d/a", |choice| choice != Choice::Name { operation: creation });
    assert_eq!(survivor, Some(record(FIRST_GEN, SHORT_LEN)));
}

#[test]
fn a_rename_between_directories_is_durable_once_either_is_flushed() {
    for directory in ["", "d"] {
        let mut disk = new_disk(DiskProfile::Strict);
        disk.create_flushed("d/t", record(FIRST_GEN, SHORT_LEN));
        disk.rename("d/t", "a");
        disk.flush_directory(directory);
        assert_eq!(possible_contents(&disk, "a"), only_generation(FIRST_GEN));
        assert_eq!(possible_contents(&disk, "d/t"), [RecordContent::Absent]);
        assert_eq!(disk.pending_names(), 0);
    }
}

#[test]
fn a_repeatedly_renamed_file_has_one_name_once_the_last_rename_is_durable() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.must_succeed(DiskRequest::CreateDirectory { path: path("e") });
    disk.flush_directory("");
    disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    for (from, to) in [("d/a", "d/b"), ("d/b", "e/x"), ("e/x", "d/b")] {
        disk.rename(from, to);
    }
    // This flush covers the last two renames. The first becomes durable too, because they depend on it.
    disk.flush_directory("e");
    assert_eq!(possible_contents(&disk, "d/b"), only_generation(FIRST_GEN));
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Absent]);
}

#[test]
fn write_back_includes_the_changes_that_a_change_depends_on() {
    let mut disk = new_disk(DiskProfile::Strict);
    disk.create_durable("d/a", record(FIRST_GEN, SHORT_LEN));
    disk.must_succeed(DiskRequest::Remove { path: path("d/a") });
    disk.create("d/a");
    let creation = disk.operations();
    // Writing back the creation also writes the removal, so only the new, empty file can survive.
    disk.write_back(&mut |choice| choice == Choice::Name { operation: creation });
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
}

#[test]
fn write_back_persists_only_the_chosen_changes() {
    for profile in PROFILES {
        let mut disk = new_disk(profile);
        disk.create("d/a");
        let first = disk.operations();
        disk.create("d/b");
        disk.write_back(&mut |choice| choice == Choice::Name { operation: first });
        assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
        assert!(possible_contents(&disk, "d/b").len() > 1);
        disk.write_back(&mut keep_all);
        assert!(disk.pending_choices().is_empty());
        assert_eq!(after_power_failure(&disk, "d/b", lose_all), Some(Bytes::new()));
    }
}
