//! Tests of what each kind of flush makes durable.

use super::*;

#[test]
fn a_file_flush_makes_bytes_and_size_durable_but_not_the_name() {
    let mut disk = disk(DiskProfile::Strict);
    disk.flushed("d/a", record(1, 1_300));
    assert_eq!(after(&disk, "d/a", is_name), Some(record(1, 1_300)));
    assert_eq!(after(&disk, "d/a", |_| false), None);
}

#[test]
fn a_directory_flush_makes_the_name_durable_but_not_the_bytes() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        let file = disk.create("d/a");
        disk.write(file, record(1, 1_300));
        disk.flush_directory("d");
        assert_eq!(after(&disk, "d/a", |_| false), Some(Bytes::new()), "{profile:?}: often empty");
        assert_eq!(after(&disk, "d/a", |_| true), Some(record(1, 1_300)));
    }
}

#[test]
fn a_file_flush_commits_earlier_names_only_on_the_ordered_profile() {
    let survives = |profile| {
        let mut disk = disk(profile);
        disk.create("d/a");
        disk.flushed("d/b", record(2, 10));
        after(&disk, "d/a", |_| false).is_some()
    };
    assert!(!survives(DiskProfile::Strict));
    assert!(survives(DiskProfile::Ordered));
}

#[test]
fn a_directory_flush_covers_other_directories_only_on_the_ordered_profile() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        disk.durable("a", record(1, 10));
        disk.create("d/b");
        disk.flush_directory("");
        assert_eq!(after(&disk, "d/b", |_| false).is_some(), profile == DiskProfile::Ordered);
    }
}

#[test]
fn a_size_can_survive_without_its_data_only_on_the_strict_profile() {
    let mut disk = disk(DiskProfile::Strict);
    let file = disk.durable("d/a", record(1, 600));
    disk.must_succeed(DiskRequest::Write { file, offset: 0, bytes: record(2, 1_200) });
    let only_size =
        after(&disk, "d/a", |choice| matches!(choice, Choice::Size { .. })).expect("the file exists");
    assert_eq!((&only_size[..600], &only_size[600..]), (&record(1, 600)[..], &[0; 600][..]));

    let mut disk = super::disk(DiskProfile::Ordered);
    let file = disk.durable("d/a", record(1, 600));
    disk.must_succeed(DiskRequest::Write { file, offset: 0, bytes: record(2, 1_200) });
    assert_eq!(
        after(&disk, "d/a", |choice| matches!(choice, Choice::Size { .. })),
        Some(record(2, 1_200)),
        "a size never precedes its data"
    );
}

#[test]
fn sectors_survive_independently() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        let file = disk.durable("d/a", record(1, 1_024));
        disk.write(file, record(2, 1_024));
        let torn = after(&disk, "d/a", |choice| matches!(choice, Choice::Sector { sector: 1, .. }));
        let torn = torn.expect("the file exists");
        assert_eq!((torn[0], torn[511], torn[512], torn[1_023]), (1, 1, 2, 2));
    }
}

#[test]
fn a_truncated_file_may_be_empty_old_or_new() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 20));
    let file = disk.create("d/a");
    disk.write(file, record(2, 20));
    let contents = disk.surviving(&path("d/a"));
    for expected in [Bytes::new(), record(1, 20), record(2, 20), Bytes::from_static(&[0; 20])] {
        assert!(contents.contains(&Some(Some(expected.clone()))), "{expected:?} survives");
    }
}

#[test]
fn a_rename_over_a_name_leaves_the_old_or_the_new_file_and_never_neither() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        disk.durable("d/a", record(1, 600));
        disk.flushed("d/t", record(2, 600));
        disk.rename("d/t", "d/a");
        let mut survivors = disk.surviving(&path("d/a"));
        survivors.sort();
        assert_eq!(survivors, [Some(Some(record(1, 600))), Some(Some(record(2, 600)))]);
        disk.flush_directory("d");
        assert_eq!(possible_contents(&disk, "d/a"), generation(2));
        assert_eq!(possible_contents(&disk, "d/t"), [RecordContent::Absent]);
    }
}

#[test]
fn only_a_replacing_rename_on_the_ordered_profile_writes_data_first() {
    let unflushed = |profile, over: bool| {
        let mut disk = disk(profile);
        if over {
            disk.durable("d/a", record(1, 600));
        }
        let file = disk.create("d/t");
        disk.write(file, record(2, 600));
        disk.rename("d/t", "d/a");
        after(&disk, "d/a", is_name).expect("the rename survives")
    };
    assert_eq!(unflushed(DiskProfile::Ordered, true), record(2, 600));
    assert_eq!(unflushed(DiskProfile::Ordered, false), Bytes::new());
    assert_eq!(unflushed(DiskProfile::Strict, true), Bytes::new());
}

#[test]
fn a_missing_directory_flush_can_lose_the_name() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        disk.flushed("d/t", record(1, 600));
        disk.rename("d/t", "d/a");
        assert_eq!(
            possible_contents(&disk, "d/a"),
            [RecordContent::Absent, RecordContent::Generation(1)],
            "the name is unflushed"
        );
    }
}

#[test]
fn losing_an_unflushed_directory_loses_everything_below_it() {
    let mut disk = disk(DiskProfile::Strict);
    disk.must_succeed(DiskRequest::CreateDirectory { path: path("d/e") });
    disk.must_succeed(DiskRequest::CreateDirectory { path: path("d/e/f") });
    disk.durable("d/e/f/a", record(1, 600));
    let count = disk.inode_count();
    assert!(possible_contents(&disk, "d/e/f/a").len() > 1);
    disk.flush_directory("d/e");
    assert!(possible_contents(&disk, "d/e/f/a").len() > 1);
    let mut lost = disk.clone();
    lost.power_failure(&mut |_| false);
    assert_eq!((lost.visible(&path("d/e/f/a")), lost.inode_count()), (None, count - 3));
    lost.start_life();
    lost.must_succeed(DiskRequest::CreateDirectory { path: path("d/e") });
    disk.flush_directory("d");
    assert_eq!(possible_contents(&disk, "d/e/f/a"), generation(1));
    assert_eq!(after(&disk, "d/e/f/a", |_| false), Some(record(1, 600)));
}

#[test]
fn ordered_never_keeps_a_later_name_change_after_losing_an_earlier_one() {
    let mut disk = disk(DiskProfile::Ordered);
    disk.create("d/a");
    let first = disk.operations();
    disk.create("d/b");
    let not_the_first = |choice| choice != Choice::Name { operation: first };
    assert_eq!(after(&disk, "d/b", not_the_first), None);
    let mut disk = super::disk(DiskProfile::Strict);
    disk.create("d/a");
    disk.create("d/b");
    assert_eq!(after(&disk, "d/b", not_the_first), Some(Bytes::new()));
}

#[test]
fn a_rename_has_no_effect_if_the_creation_of_its_source_is_lost() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 10));
    disk.flushed("d/t", record(2, 10));
    let creation = disk.operations() - 2;
    disk.rename("d/t", "d/a");
    let survivor = after(&disk, "d/a", |choice| choice != Choice::Name { operation: creation });
    assert_eq!(survivor, Some(record(1, 10)));
}

#[test]
fn a_rename_between_directories_is_durable_once_either_is_flushed() {
    for flushed in ["", "d"] {
        let mut disk = disk(DiskProfile::Strict);
        disk.flushed("d/t", record(1, 10));
        disk.rename("d/t", "a");
        disk.flush_directory(flushed);
        assert_eq!(possible_contents(&disk, "a"), generation(1));
        assert_eq!(possible_contents(&disk, "d/t"), [RecordContent::Absent]);
        assert_eq!(disk.pending_names(), 0);
    }
}

#[test]
fn a_repeatedly_renamed_file_has_one_name_once_the_last_rename_is_durable() {
    let mut disk = disk(DiskProfile::Strict);
    disk.must_succeed(DiskRequest::CreateDirectory { path: path("e") });
    disk.flush_directory("");
    disk.durable("d/a", record(1, 10));
    for (from, to) in [("d/a", "d/b"), ("d/b", "e/x"), ("e/x", "d/b")] {
        disk.rename(from, to);
    }
    disk.flush_directory("e");
    assert_eq!(possible_contents(&disk, "d/b"), generation(1));
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Absent]);
}

#[test]
fn write_back_includes_the_changes_that_a_change_depends_on() {
    let mut disk = disk(DiskProfile::Strict);
    disk.durable("d/a", record(1, 10));
    disk.must_succeed(DiskRequest::Remove { path: path("d/a") });
    disk.create("d/a");
    let creation = disk.operations();
    disk.write_back(&mut |choice| choice == Choice::Name { operation: creation });
    assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
}

#[test]
fn write_back_persists_only_the_chosen_changes() {
    for profile in PROFILES {
        let mut disk = disk(profile);
        disk.create("d/a");
        let first = disk.operations();
        disk.create("d/b");
        disk.write_back(&mut |choice| choice == Choice::Name { operation: first });
        assert_eq!(possible_contents(&disk, "d/a"), [RecordContent::Torn]);
        assert!(possible_contents(&disk, "d/b").len() > 1);
        disk.write_back(&mut |_| true);
        assert!(disk.pending_choices().is_empty());
        assert_eq!(after(&disk, "d/b", |_| false), Some(Bytes::new()));
    }
}
