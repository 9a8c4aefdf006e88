//! Tests the number of distinct crash images in small cases with known answers.
//!
//! Files that a boot deletes without reading them, here those named `*.tmp`, do not distinguish images.

use super::*;

/// Enough temporary files that enumerating their subsets would be infeasible.
const MANY_TEMPORARIES: usize = 40;

/// The length of a temporary file that is never renamed. It covers three sectors.
const TEMPORARY_LEN: usize = 1_500;

/// The length of a file that is renamed into place. It covers three sectors.
const RENAMED_LEN: usize = 1_100;

/// The generation of a record that no test changes.
const UNRELATED_GEN: u8 = 9;

/// Names that end with `.tmp` are deleted unread.
fn is_temporary(path: &DiskPath) -> bool {
    path.name().ends_with(".tmp")
}

/// The images that a power failure now could leave. `complete` is false if `max_images` cut the list short.
fn crash_images(disk: &Disk, max_images: usize) -> Images {
    let mut disk = disk.clone();
    // `images` requires that no handle is open. A process crash closes them and loses no data.
    disk.process_crash();
    disk.images(&is_temporary, max_images)
}

fn image_count(disk: &Disk) -> usize {
    let images = crash_images(disk, MAX_IMAGES);
    assert!(images.complete);
    images.images.len()
}

/// A disk with one unrelated record and, for each name, a record and a newer temporary file, all durable.
fn with_temporaries(profile: DiskProfile, names: &[&str]) -> Disk {
    let mut disk = new_disk(profile);
    disk.create_durable("d/other", record(UNRELATED_GEN, TWO_SECTOR_LEN));
    for name in names {
        disk.create_durable(&format!("d/{name}"), record(FIRST_GEN, TWO_SECTOR_LEN));
        disk.create_durable(&format!("d/{name}.tmp"), record(SECOND_GEN, TWO_SECTOR_LEN));
    }
    disk
}

#[test]
fn two_pending_renames_leave_four_images_if_strict_and_three_if_ordered() {
    // Any subset of the renames survives on `strict`, and any prefix on `ordered`.
    for (profile, expected) in [(DiskProfile::Strict, 4), (DiskProfile::Ordered, 3)] {
        let mut disk = with_temporaries(profile, &["a", "b"]);
        assert_eq!(image_count(&disk), 1);
        disk.rename("d/a.tmp", "d/a");
        disk.rename("d/b.tmp", "d/b");
        assert_eq!(image_count(&disk), expected, "{profile:?}");
        disk.flush_directory("d");
        assert_eq!(image_count(&disk), 1);
    }
}

#[test]
fn pending_changes_to_temporary_files_add_no_images() {
    for profile in PROFILES {
        let mut disk = with_temporaries(profile, &["a"]);
        for temporary in 0..MANY_TEMPORARIES {
            let file = disk.create(&format!("d/{temporary}.tmp"));
            disk.write(file, record(THIRD_GEN, TEMPORARY_LEN));
        }
        // Each pending choice is an unflushed change that a power failure can keep or lose.
        assert!(disk.pending_choices().len() > MANY_TEMPORARIES);
        assert_eq!(image_count(&disk), 1, "{profile:?}");
    }
}

#[test]
fn only_the_presence_of_temporary_files_in_an_otherwise_empty_directory_matters() {
    let mut disk = new_disk(DiskProfile::Strict);
    for temporary in 0..MANY_TEMPORARIES {
        disk.create(&format!("d/{temporary}.tmp"));
    }
    assert_eq!(image_count(&disk), 2, "the directory is empty, or it is not");
    disk.create("d/a");
    assert_eq!(image_count(&disk), 3, "`d/a` exists, only temporary files exist, or nothing does");
    disk.flush_directory("d");
    assert_eq!(image_count(&disk), 1);
}

#[test]
fn an_unflushed_file_that_is_renamed_leaves_every_torn_content() {
    let mut disk = with_temporaries(DiskProfile::Strict, &["a"]);
    let file = disk.create("d/new.tmp");
    disk.write(file, record(THIRD_GEN, RENAMED_LEN));
    assert_eq!(image_count(&disk), 1);
    disk.rename("d/new.tmp", "d/a");
    // The old file, the new one without its size, or the new one with any subset of its three sectors.
    assert_eq!(image_count(&disk), 1 + 1 + 8);
    let most_survivors =
        crash_images(&disk, MAX_IMAGES).images.into_values().map(|survivors| survivors.kept.len()).max();
    assert_eq!(most_survivors, Some(6), "two names, a size and three sectors");
}

#[test]
fn a_rename_survives_only_with_the_creation_of_its_source() {
    let mut disk = with_temporaries(DiskProfile::Strict, &["a"]);
    // The content is durable, so only the creation and the rename are pending.
    disk.create_flushed("d/new.tmp", record(THIRD_GEN, RENAMED_LEN));
    disk.rename("d/new.tmp", "d/a");
    assert_eq!(image_count(&disk), 2, "the old file, or the new one if both changes survive");
    // The number of unflushed changes that survive in each image.
    let kept: Vec<usize> =
        crash_images(&disk, MAX_IMAGES).images.values().map(|survivors| survivors.kept.len()).collect();
    assert!(kept.contains(&0) && kept.contains(&2), "{kept:?}");
}

#[test]
fn equal_bytes_under_one_name_are_one_image() {
    let mut disk = with_temporaries(DiskProfile::Strict, &[]);
    // An empty file, such as a record's marker, replaces an empty file. The creation and the rename are
    // pending, but neither changes what a boot reads.
    disk.create_durable("d/a.p", Bytes::new());
    disk.create("d/a.p.tmp");
    disk.rename("d/a.p.tmp", "d/a.p");
    assert_eq!(disk.pending_choices().len(), 2);
    assert_eq!(image_count(&disk), 1);
}

#[test]
fn reaching_the_limit_marks_the_images_as_incomplete() {
    let mut disk = new_disk(DiskProfile::Strict);
    let file_count = 12;
    for name in 0..file_count {
        disk.create(&format!("d/{name}"));
    }
    assert_eq!(image_count(&disk), 1 << file_count, "any subset of the creations survives");
    let limit = 100;
    let limited = crash_images(&disk, limit);
    assert!(!limited.complete && limited.images.len() <= limit);
}

/// `Disk::state` is a digest of what the next boot could find, by which equivalent disks are recognised.
#[test]
fn the_state_digest_covers_pending_changes_but_not_history() {
    // Creating and removing a temporary file changes only the numbers of later operations and inodes.
    let with_pending_rename = |churn_rounds: usize| {
        let mut disk = with_temporaries(DiskProfile::Strict, &["a"]);
        for _ in 0..churn_rounds {
            disk.create("d/churn.tmp");
            disk.must_succeed(DiskRequest::Remove { path: path("d/churn.tmp") });
        }
        disk.rename("d/a.tmp", "d/a");
        disk
    };
    let digest = |mut disk: Disk| {
        disk.process_crash();
        disk.state(&is_temporary)
    };
    let pending_digest = |churn_rounds: usize| digest(with_pending_rename(churn_rounds));
    let flushed_digest = |churn_rounds: usize| {
        let mut disk = with_pending_rename(churn_rounds);
        disk.flush_directory("d");
        digest(disk)
    };
    assert_eq!(pending_digest(0), pending_digest(3));
    assert_ne!(pending_digest(0), flushed_digest(0), "a name that could be lost, and one that could not");
    let digests: std::collections::BTreeSet<State> = [0, 1, 2].map(flushed_digest).into();
    assert_eq!(digests.len(), 1);
}
