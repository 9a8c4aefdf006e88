//! Property tests that apply random operations and then try every outcome of a power failure.
//!
//! The tests find all images by brute force, failing the power on one copy of the disk for each subset of its
//! choices. They compare the result with a reference model, and with the disk's own faster ways to enumerate
//! images. Each choice doubles the work, so they stop adding actions once more than `CHOICES_MAX` are
//! pending. Tests that need only one outcome let `coin(bits, choice)` decide pseudo-randomly whether each
//! choice is kept.
//!
//! The model supports only `plain_action`s, with renames inside one directory. `any_action` adds faults,
//! partial writes and process crashes, which need `apply_any`. `deterministic_action` omits those that depend
//! on operation numbers.
//!
//! Unlike an `Image`, which lists every path and its content, a `State` can ignore temporary files.

mod actions;
mod disk_pair;

use super::reference_model::{Image, format_runs, mask_contains};
use super::{
    DiskExt, MAX_IMAGES, THREE_SECTOR_LEN, is_name_change, keep_all, only_generation, path,
    possible_contents, record,
};
use crate::plan::{DiskProfile, Survivors};
use crate::world::disk::{
    Choice, Disk, INODE_BYTES, Images, IsDeletedUnread, RecordContent, SECTOR_BYTES, State,
};
use actions::{
    Action, DIRECTORIES, FLUSHED_GEN, NAMES, UNTOUCHED_GEN, any_action, deterministic_action, plain_action,
};
use bytes::Bytes;
use disk_pair::{CHOICES_MAX, DiskPair, Renames, coin};
use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use proptest::prelude::*;
use std::collections::BTreeSet;

fn profile() -> impl Strategy<Value = DiskProfile> {
    prop_oneof![Just(DiskProfile::Strict), Just(DiskProfile::Ordered)]
}

/// What a reader sees on the disk now, with each file's bytes as run-length text.
fn visible_image(disk: &Disk) -> Image {
    let mut image = Image::new();
    for directory in ["d", DIRECTORIES[0], DIRECTORIES[1]] {
        for (path, _) in disk.visible_names(&path(directory)) {
            image.insert(path.as_str().to_owned(), disk.visible(path).map(|bytes| format_runs(&bytes)));
        }
    }
    image
}

/// Every disk that a power failure now could leave.
fn crashed_disks(disk: &Disk) -> Vec<Disk> {
    let choices = disk.pending_choices();
    // Bit `i` of a mask specifies whether `choices[i]` survives.
    let masks = 0_u32..1 << choices.len();
    masks
        .map(|mask| {
            let mut survivor = disk.clone();
            survivor.power_failure(&mut |choice| {
                let index = choices.iter().position(|other| *other == choice);
                mask_contains(mask, index.expect("`pending_choices` lists every choice"))
            });
            survivor
        })
        .collect()
}

fn brute_force_images(disk: &Disk) -> BTreeSet<Image> {
    crashed_disks(disk).iter().map(visible_image).collect()
}

/// Checks `possible_contents` and `surviving` against every outcome of a power failure.
fn check_surviving_contents(disk: &Disk) -> Result<(), TestCaseError> {
    let crashed = crashed_disks(disk);
    for name in NAMES.into_iter().chain(["d/none"]) {
        let name = path(name);
        let actual: BTreeSet<RecordContent> =
            crashed.iter().map(|survivor| survivor.visible_record(&name)).collect();
        let reported: BTreeSet<RecordContent> = disk.possible_contents(name.as_str()).into_iter().collect();
        prop_assert_eq!(&reported, &actual, "{:?}", name);
        let contents: BTreeSet<_> = crashed.iter().map(|survivor| read_formatted(survivor, &name)).collect();
        let reported: BTreeSet<_> = disk.surviving(&name).iter().map(format_content).collect();
        prop_assert_eq!(&reported, &contents, "{:?}", name);
    }
    Ok(())
}

/// The names that some tests treat as temporary: a boot deletes them unread, so digests omit their content.
const UNREAD: [&str; 3] = ["d/t", "d/e/y", "d/e/f/z"];

/// The digests of every state that a power failure now could leave.
fn brute_force_states(disk: &Disk, is_unread: IsDeletedUnread<'_>) -> BTreeSet<State> {
    crashed_disks(disk).iter().map(|survivor| survivor.state(is_unread)).collect()
}

/// Checks that `images` lists every state once, and that keeping the listed choices reproduces it.
fn check_images(disk: &Disk, is_unread: IsDeletedUnread<'_>) -> Result<(), TestCaseError> {
    let Images { images, complete } = disk.images(is_unread, MAX_IMAGES);
    prop_assert!(complete);
    let choices = disk.pending_choices();
    let enumerated: BTreeSet<State> = images.keys().copied().collect();
    prop_assert_eq!(enumerated.len(), images.len());
    prop_assert_eq!(enumerated, brute_force_states(disk, is_unread));
    for (state, survivors) in images {
        let Survivors { of: choice_count, kept } = &survivors;
        prop_assert_eq!(*choice_count as usize, choices.len());
        let mut survivor = disk.clone();
        survivor.power_failure(&mut |choice| {
            let index = choices
                .iter()
                .position(|other| *other == choice)
                .expect("`pending_choices` lists every choice");
            kept.contains(&(index as u32))
        });
        prop_assert_eq!(survivor.state(is_unread), state, "{:?}", survivors);
    }
    Ok(())
}

/// The result of reading a file: `None` if it is missing, `Some(None)` if it is unreadable.
fn read_formatted(disk: &Disk, name: &DiskPath) -> Option<Option<String>> {
    let mut disk = disk.clone();
    // Return `None` if the file is missing.
    disk.visible(name)?;
    Some(disk.read(name.as_str()).ok().as_deref().map(format_runs))
}

/// Formats a result of `Disk::surviving` like one of [`read_formatted`].
fn format_content(content: &Option<Option<Bytes>>) -> Option<Option<String>> {
    content.as_ref().map(|content| content.as_deref().map(format_runs))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn possible_and_surviving_contents_match_brute_force(
        profile in profile(),
        actions in prop::collection::vec(any_action(), 1..24),
    ) {
        let mut pair = DiskPair::new(profile, Renames::Anywhere);
        pair.apply_until_limit(&actions);
        if pair.disk.pending_choices().len() <= CHOICES_MAX {
            check_surviving_contents(&pair.disk)?;
        }
    }

    #[test]
    fn enumerated_images_match_brute_force(
        profile in profile(),
        actions in prop::collection::vec(any_action(), 1..24),
        has_unread_names in any::<bool>(),
    ) {
        let mut pair = DiskPair::new(profile, Renames::Anywhere);
        pair.apply_until_limit(&actions);
        let mut disk = pair.disk;
        // `images` requires that no file is open.
        disk.process_crash();
        if disk.pending_choices().len() <= CHOICES_MAX {
            check_images(&disk, &|path| has_unread_names && UNREAD.contains(&path.as_str()))?;
        }
    }

    #[test]
    fn flushing_writing_back_and_crashing_only_narrow_what_may_survive(
        profile in profile(),
        actions in prop::collection::vec(plain_action(), 1..20),
        bits in any::<u64>(),
        depth in 0_usize..3,
    ) {
        let mut pair = DiskPair::new(profile, Renames::Anywhere);
        pair.apply_until_limit(&actions);
        if pair.disk.pending_choices().len() > CHOICES_MAX {
            return Ok(());
        }
        let before = brute_force_images(&pair.disk);
        let visible = visible_image(&pair.disk);
        prop_assert!(before.contains(&visible), "what a reader sees may survive");
        let narrowing = [
            Action::WriteBack { bits },
            Action::FlushDirectory { depth },
            Action::Flush { file: 0 },
            Action::ProcessCrash,
        ];
        for action in narrowing {
            pair.apply_any(&action);
            prop_assert!(brute_force_images(&pair.disk).is_subset(&before), "{:?}", action);
            prop_assert_eq!(&visible_image(&pair.disk), &visible);
        }
        // Once everything is written back, the only possible image is what a reader saw.
        pair.disk.write_back(&mut keep_all);
        prop_assert!(pair.disk.pending_choices().is_empty());
        prop_assert_eq!(visible_image(&crashed_disks(&pair.disk)[0]), visible);
    }

    #[test]
    fn a_flushed_file_survives_once_its_rename_is_flushed(
        profile in profile(),
        before in prop::collection::vec(any_action(), 0..20),
        after in prop::collection::vec(any_action(), 0..12),
        bits in any::<u64>(),
    ) {
        let mut pair = DiskPair::new(profile, Renames::Anywhere);
        before.iter().for_each(|action| pair.apply_any(action));
        let file = pair.disk.create_flushed("d/fresh", record(FLUSHED_GEN, THREE_SECTOR_LEN));
        pair.disk.close(file);
        pair.disk.rename("d/fresh", "d/kept");
        pair.disk.flush_directory("d");
        prop_assert_eq!(possible_contents(&pair.disk, "d/kept"), only_generation(FLUSHED_GEN));
        after.iter().for_each(|action| pair.apply_any(action));
        prop_assert_eq!(possible_contents(&pair.disk, "d/kept"), only_generation(FLUSHED_GEN));
        pair.disk.power_failure(&mut |choice| coin(bits, choice));
        prop_assert_eq!(pair.disk.visible(&path("d/kept")), Some(record(FLUSHED_GEN, THREE_SECTOR_LEN)));
    }

    #[test]
    fn ordered_names_survive_as_a_prefix(
        actions in prop::collection::vec(plain_action(), 1..24),
        bits in any::<u64>(),
    ) {
        let mut pair = DiskPair::new(DiskProfile::Ordered, Renames::Anywhere);
        actions.iter().for_each(|action| pair.apply(action));
        let names: Vec<Choice> =
            pair.disk.pending_choices().into_iter().filter(|choice| is_name_change(*choice)).collect();
        // On this profile, the first name change that is lost also loses all later ones.
        let kept = names.iter().take_while(|choice| coin(bits, **choice)).count();
        let report = pair.disk.power_failure(&mut |choice| coin(bits, choice));
        prop_assert_eq!((report.names_kept as usize, report.names_lost as usize), (kept, names.len() - kept));
    }

    #[test]
    fn a_power_failure_leaks_no_inodes_entries_or_space(
        profile in profile(),
        actions in prop::collection::vec(any_action(), 1..60),
        bits in any::<u64>(),
    ) {
        let mut pair = DiskPair::new(profile, Renames::Anywhere);
        actions.iter().for_each(|action| pair.apply_any(action));
        pair.disk.power_failure(&mut |choice| coin(bits, choice));
        // The only inodes are the root, `d`, and the files and directories that a reader sees in `d`.
        prop_assert_eq!(pair.disk.inode_count(), 2 + visible_image(&pair.disk).len());
        prop_assert_eq!(pair.disk.name_index.len(), pair.disk.inode_count());
        prop_assert_eq!(pair.disk.entries.iter().count(), pair.disk.inode_count());
        // The used space is the files' content in whole sectors, plus a fixed amount for each inode.
        let contents = NAMES.iter().filter_map(|name| pair.disk.visible(&path(name)));
        let bytes: u64 = contents.map(|bytes| bytes.len().next_multiple_of(SECTOR_BYTES) as u64).sum();
        prop_assert_eq!(pair.disk.used_bytes, bytes + INODE_BYTES * pair.disk.inode_count() as u64);
    }
}

fn assert_crash_states_match_the_model(cases: u32) {
    let config = ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() };
    proptest!(config, |(
        profile in profile(),
        actions in prop::collection::vec(plain_action(), 1..24)
    )| {
        let mut pair = DiskPair::new(profile, Renames::WithinDirectory);
        pair.apply_until_limit(&actions);
        prop_assert_eq!(visible_image(&pair.disk), pair.reference.visible());
        // The last action may have exceeded the limit, because one write adds a choice for the file's size
        // and one for each sector. Brute force is still feasible slightly above the limit.
        if pair.disk.pending_choices().len() <= CHOICES_MAX + 3 {
            prop_assert_eq!(brute_force_images(&pair.disk), pair.reference.images());
        }
    });
}

#[test]
fn crash_states_match_the_reference_model() {
    assert_crash_states_match_the_model(100);
}

#[test]
#[ignore = "exhaustive: tries 400 cases"]
fn exhaustive_many_crash_states_match_the_reference_model() {
    assert_crash_states_match_the_model(400);
}

fn assert_equal_digests_stay_equivalent(cases: u32) {
    let config = ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() };
    proptest!(config, |(
        profile in profile(),
        actions in prop::collection::vec(deterministic_action(), 1..16),
        shift_index in 0_usize..12,
        later in prop::collection::vec((deterministic_action(), 0_usize..NAMES.len()), 1..8)
    )| {
        // A sweep runs only one of several disks with equal digests, so such disks must behave alike from
        // then on. Both disks get the same actions. After the action at `shift_index`, the second one also
        // creates and removes `d/u`. That shifts its operation and inode numbers, which must not matter.
        let mut pairs =
            [DiskPair::new(profile, Renames::Anywhere), DiskPair::new(profile, Renames::Anywhere)];
        // Both start with a durable file that no action touches.
        for pair in &mut pairs {
            let file = pair.disk.create_durable("d/kept", record(UNTOUCHED_GEN, 5));
            pair.disk.close(file);
        }
        for (index, action) in actions.iter().enumerate() {
            if pairs[0].has_too_many_choices() {
                break;
            }
            pairs[0].apply_any(action);
            pairs[1].apply_any(action);
            if index == shift_index {
                let file = pairs[1].disk.create("d/u");
                pairs[1].disk.close(file);
                pairs[1].disk.must_succeed(DiskRequest::Remove { path: path("d/u") });
            }
        }
        let is_unread = |path: &DiskPath| path.as_str() == "d/u" || UNREAD.contains(&path.as_str());
        prop_assert_eq!(pairs[0].disk.state(&is_unread), pairs[1].disk.state(&is_unread));
        // After a crash, both disks get the same further rounds. Each round creates a file, applies one
        // action and removes a name, so that it leaves changes for a power failure to lose.
        pairs.iter_mut().for_each(|pair| pair.apply_any(&Action::ProcessCrash));
        for (action, removed_name) in &later {
            if pairs.iter().any(DiskPair::has_too_many_choices) {
                break;
            }
            for pair in &mut pairs {
                // The crash closed every file, so open one for the action to use.
                pair.files.push((pair.disk.create(NAMES[0]), pair.reference.create(NAMES[0])));
                pair.apply_any(action);
                pair.apply_any(&Action::Remove { name: *removed_name });
            }
        }
        pairs.iter_mut().for_each(|pair| pair.disk.process_crash());
        let [plain, shifted] = &pairs;
        let choice_count = plain.disk.pending_choices().len().max(shifted.disk.pending_choices().len());
        // The last round may have passed the limit. Brute force is still feasible slightly above it.
        if choice_count <= CHOICES_MAX + 2 {
            prop_assert_eq!(
                brute_force_states(&plain.disk, &is_unread),
                brute_force_states(&shifted.disk, &is_unread)
            );
        }
    });
}

#[test]
fn disks_with_equal_digests_have_equal_crash_states_later() {
    assert_equal_digests_stay_equivalent(60);
}

#[test]
#[ignore = "exhaustive: tries 400 cases"]
fn exhaustive_many_disks_with_equal_digests_have_equal_crash_states_later() {
    assert_equal_digests_stay_equivalent(400);
}
