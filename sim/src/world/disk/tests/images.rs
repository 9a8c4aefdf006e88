//! Tests the number of distinct crash images in small cases with known answers.

use super::*;

/// Names that end with `.tmp` are deleted unread.
fn unread(path: &DiskPath) -> bool {
    path.name().ends_with(".tmp")
}

fn images(disk: &Disk) -> Images {
    let mut disk = disk.clone();
    disk.process_crash();
    disk.images(&unread, 65_536)
}

fn count(disk: &Disk) -> usize {
    let images = images(disk);
    assert!(images.complete);
    images.images.len()
}

/// A disk with one unrelated record and, for each name, a record and a newer temporary file, all durable.
fn with_temporaries(profile: DiskProfile, names: &[&str]) -> Disk {
    let mut disk = disk(profile);
    disk.durable("d/other", record(9, 600));
    for name in names {
        disk.durable(&format!("d/{name}"), record(1, 600));
        disk.durable(&format!("d/{name}.tmp"), record(2, 600));
    }
    disk
}

#[test]
fn two_pending_renames_leave_four_images_if_strict_and_three_if_ordered() {
    for (profile, expected) in [(DiskProfile::Strict, 4), (DiskProfile::Ordered, 3)] {
        let mut disk = with_temporaries(profile, &["a", "b"]);
        assert_eq!(count(&disk), 1);
        disk.rename("d/a.tmp", "d/a");
        disk.rename("d/b.tmp", "d/b");
        assert_eq!(count(&disk), expected, "{profile:?}");
        disk.flush_directory("d");
        assert_eq!(count(&disk), 1);
    }
}

#[test]
fn pending_changes_to_temporary_files_add_no_images() {
    for profile in PROFILES {
        let mut disk = with_temporaries(profile, &["a"]);
        for temporary in 0..40 {
            let file = disk.create(&format!("d/{temporary}.tmp"));
            disk.write(file, record(3, 1_500));
        }
        assert!(disk.pending_choices().len() > 40);
        assert_eq!(count(&disk), 1, "{profile:?}");
    }
}

#[test]
fn only_the_presence_of_temporary_files_in_an_otherwise_empty_directory_matters() {
    let mut disk = disk(DiskProfile::Strict);
    for temporary in 0..40 {
        disk.create(&format!("d/{temporary}.tmp"));
    }
    assert_eq!(count(&disk), 2, "some of them, or none");
    disk.create("d/a");
    assert_eq!(count(&disk), 3, "the record with or without them, some of them, none");
    disk.flush_directory("d");
    assert_eq!(count(&disk), 1);
}

#[test]
fn an_unflushed_file_that_is_renamed_leaves_every_torn_content() {
    let mut disk = with_temporaries(DiskProfile::Strict, &["a"]);
    let file = disk.create("d/new.tmp");
    disk.write(file, record(3, 1_100));
    assert_eq!(count(&disk), 1);
    disk.rename("d/new.tmp", "d/a");
    // The old file, the new one without its size, or the new one with any subset of its three sectors.
    assert_eq!(count(&disk), 1 + 1 + 8);
    let whole = images(&disk).images.into_values().map(|survivors| survivors.kept.len()).max();
    assert_eq!(whole, Some(6), "two names, a size and three sectors");
}

#[test]
fn a_rename_survives_only_with_the_creation_of_its_source() {
    let mut disk = with_temporaries(DiskProfile::Strict, &["a"]);
    disk.flushed("d/new.tmp", record(3, 1_100));
    disk.rename("d/new.tmp", "d/a");
    assert_eq!(count(&disk), 2, "the old file, or the new one if both changes survive");
    let kept: Vec<usize> = images(&disk).images.values().map(|survivors| survivors.kept.len()).collect();
    assert!(kept.contains(&0) && kept.contains(&2), "{kept:?}");
}

#[test]
fn equal_bytes_under_one_name_are_one_image() {
    let mut disk = with_temporaries(DiskProfile::Strict, &[]);
    disk.durable("d/a.p", Bytes::new());
    disk.create("d/a.p.tmp");
    disk.rename("d/a.p.tmp", "d/a.p");
    assert_eq!(disk.pending_choices().len(), 2);
    assert_eq!(count(&disk), 1);
}

#[test]
fn reaching_the_limit_marks_the_images_as_incomplete() {
    let mut disk = disk(DiskProfile::Strict);
    for name in 0..12 {
        disk.create(&format!("d/{name}"));
    }
    assert_eq!(count(&disk), 1 << 12);
    let few = disk.clone().images_after_crash(100);
    assert!(!few.complete && few.images.len() <= 100);
}

trait AfterCrash {
    fn images_after_crash(&self, most: usize) -> Images;
}

impl AfterCrash for Disk {
    fn images_after_crash(&self, most: usize) -> Images {
        let mut disk = self.clone();
        disk.process_crash();
        disk.images(&unread, most)
    }
}

#[test]
fn the_state_digest_covers_pending_changes_but_not_history() {
    let pending = |churn: usize, flush: bool| {
        let mut disk = with_temporaries(DiskProfile::Strict, &["a"]);
        for _ in 0..churn {
            disk.create("d/churn.tmp");
            disk.must_succeed(DiskRequest::Remove { path: path("d/churn.tmp") });
        }
        disk.rename("d/a.tmp", "d/a");
        if flush {
            disk.flush_directory("d");
        }
        disk.process_crash();
        disk.state(&unread)
    };
    assert_eq!(
        pending(0, false),
        pending(3, false),
        "numbers of operations and inodes differ, and nothing else"
    );
    assert_ne!(pending(0, false), pending(0, true), "a name that could be lost, and one that could not");
    let states: std::collections::BTreeSet<State> =
        [(0, true), (1, true), (2, true)].map(|(churn, flush)| pending(churn, flush)).into();
    assert_eq!(states.len(), 1);
}
