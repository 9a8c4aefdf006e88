//! Property tests that apply random operations and then try every outcome of a power failure.
//!
//! An *image* is a state of the disk that a power failure can leave. The tests find all images by brute
//! force, failing the power on one copy of the disk for each subset of its pending changes. They compare the
//! result with the reference model, and with the disk's own faster ways to enumerate images.
//!
//! A `Choice` is one unflushed change that can survive or be lost. A *record* is file content that reveals
//! its version, or *generation*, and whether it is complete.
//!
//! `Disk::state` is a digest of what the next boot would find. Unlike an image, it can ignore the content of
//! temporary files.

use super::reference_model::{Image, Reference, format_runs, mask_contains, parent};
use super::*;
use crate::plan::Survivors;
use crate::world::disk::{INODE_BYTES, IsDeletedUnread};
use proptest::prelude::*;
use std::collections::BTreeSet;

const NAMES: [&str; 6] = ["d/a", "d/b", "d/t", "d/e/x", "d/e/y", "d/e/f/z"];

/// Directories that are created and removed, the second below the first.
const DIRECTORIES: [&str; 2] = ["d/e", "d/e/f"];

/// The tests stop adding operations once more choices than this are pending, to keep enumeration feasible.
const CHOICES_MAX: usize = 10;

/// The number of distinct indices into the open files that actions use.
const FILE_INDICES: usize = 4;

/// Generations for records that are written outside [`Action::Record`], which uses 1 to 3. Each use has its
/// own, so that the records cannot be confused.
const UNTOUCHED_GEN: u8 = 5;
const FLUSHED_GEN: u8 = 7;
const FAULTY_GEN: u8 = 8;
const INTERRUPTED_GEN: u8 = 9;

/// The length of an interrupted write. It ends within the third sector.
const INTERRUPTED_LEN: usize = 1_100;

/// One step of a test. `name`, `from` and `to` index [`NAMES`], `directory` indexes [`DIRECTORIES`], and
/// `file` selects an open file. `bits` seeds [`coin`].
#[derive(Clone, Debug)]
enum Action {
    Create { name: usize },
    CreateDirectory { directory: usize },
    RemoveDirectory { directory: usize },
    Write { file: usize, offset: usize, length: usize, fill: u8 },
    Record { file: usize, generation: u8, length: usize },
    Flush { file: usize },
    Rename { from: usize, to: usize },
    Remove { name: usize },
    // Flushes `d` at depth 0, and otherwise one of the directories below it.
    FlushDirectory { depth: usize },
    // The reference model does not support the following variants.
    Fault { fault: OpFault, file: usize },
    WriteBack { bits: u64 },
    InterruptedWrite { bits: u64, file: usize },
    ProcessCrash,
}

/// Actions that the reference model supports.
fn plain_action() -> impl Strategy<Value = Action> {
    let name = 0..NAMES.len();
    let file = 0..FILE_INDICES;
    // Writes start and end both on and off sector boundaries.
    let write_offset = prop_oneof![Just(0_usize), Just(100), Just(512), Just(700)];
    let write_length = prop_oneof![Just(1_usize), Just(300), Just(512), Just(800)];
    let record_length = prop_oneof![Just(5_usize), Just(TWO_SECTOR_LEN)];
    prop_oneof![
        4 => name.clone().prop_map(|name| Action::Create { name }),
        2 => (0..DIRECTORIES.len()).prop_map(|directory| Action::CreateDirectory { directory }),
        2 => (0..DIRECTORIES.len()).prop_map(|directory| Action::RemoveDirectory { directory }),
        2 => (file.clone(), write_offset, write_length, 1_u8..4)
            .prop_map(|(file, offset, length, fill)| Action::Write { file, offset, length, fill }),
        3 => (file.clone(), 1_u8..4, record_length)
            .prop_map(|(file, generation, length)| Action::Record { file, generation, length }),
        3 => file.prop_map(|file| Action::Flush { file }),
        3 => (name.clone(), name.clone()).prop_map(|(from, to)| Action::Rename { from, to }),
        2 => name.prop_map(|name| Action::Remove { name }),
        2 => (0_usize..3).prop_map(|depth| Action::FlushDirectory { depth }),
    ]
}

fn any_action() -> impl Strategy<Value = Action> {
    let fault = prop_oneof![
        Just(DiskFault::Error.into()),
        Just(DiskFault::NoSpace.into()),
        Just(DiskFault::FailedFlush.into()),
        Just(DiskFault::FailedDirectoryFlush { read_only: false }.into()),
        Just(DiskFault::LyingFlush.into()),
        // `sector` and `place` select the damaged sector and the flipped bit. The values are arbitrary.
        Just(OpFault { sector: 1, ..DiskFault::BadSector.into() }),
        Just(OpFault { place: 9, ..DiskFault::FlippedBit.into() }),
    ];
    prop_oneof![
        8 => plain_action(),
        2 => (fault, 0..FILE_INDICES).prop_map(|(fault, file)| Action::Fault { fault, file }),
        1 => any::<u64>().prop_map(|bits| Action::WriteBack { bits }),
        1 => (any::<u64>(), 0..FILE_INDICES).prop_map(|(bits, file)| Action::InterruptedWrite { bits, file }),
        1 => Just(Action::ProcessCrash),
    ]
}

/// Actions that do not use `coin`. A disk numbers its operations and `coin` depends on those numbers, so it
/// would treat two disks differently if one of them had performed extra operations.
fn deterministic_action() -> impl Strategy<Value = Action> {
    any_action().prop_map(|action| {
        if let Action::WriteBack { .. } | Action::InterruptedWrite { .. } = action {
            Action::ProcessCrash
        } else {
            action
        }
    })
}

fn profile() -> impl Strategy<Value = DiskProfile> {
    prop_oneof![Just(DiskProfile::Strict), Just(DiskProfile::Ordered)]
}

/// A pseudo-random decision that depends only on `bits` and the choice's identity.
fn coin(bits: u64, choice: Choice) -> bool {
    // The arbitrary offsets make the choices of one operation use different bits.
    let index = match choice {
        Choice::Name { operation } | Choice::Effect { operation } => operation,
        Choice::Size { operation, .. } => operation + 7,
        Choice::Sector { operation, sector, .. } => operation + 13 + u64::from(sector),
    };
    bits.rotate_left((index % 64) as u32) & 1 == 1
}

/// The disk under test and the reference model, which follows only the fault-free actions.
struct DiskPair {
    disk: Disk,
    reference: Reference,
    /// Each open file's handle, and its inode number in the reference model.
    files: Vec<(FileHandle, u64)>,
    renames: Renames,
}

/// Which renames a [`DiskPair`] performs. It skips the others.
#[derive(Clone, Copy, PartialEq)]
enum Renames {
    /// Only those that the reference model supports.
    WithinDirectory,
    Anywhere,
}

impl DiskPair {
    fn new(profile: DiskProfile, renames: Renames) -> Self {
        Self { disk: new_disk(profile), reference: Reference::new(profile), files: Vec::new(), renames }
    }

    /// The open file at `index`, modulo their number.
    fn file(&self, index: usize) -> Option<(FileHandle, u64)> {
        (!self.files.is_empty()).then(|| self.files[index % self.files.len()])
    }

    /// Applies an action to both, if it is possible in the current state.
    fn apply(&mut self, action: &Action) {
        let parent_exists = |name: &str| self.reference.exists(parent(name));
        match *action {
            Action::Create { name } if parent_exists(NAMES[name]) => {
                self.files.push((self.disk.create(NAMES[name]), self.reference.create(NAMES[name])));
            }
            Action::CreateDirectory { directory: index } => {
                let name = DIRECTORIES[index];
                if parent_exists(name) && !self.reference.exists(name) {
                    self.disk.must_succeed(DiskRequest::CreateDirectory { path: path(name) });
                    self.reference.create_directory(name);
                }
            }
            Action::RemoveDirectory { directory: index } => {
                let name = DIRECTORIES[index];
                let removed =
                    self.disk.try_request(DiskRequest::RemoveDirectory { path: path(name) }, NO_FAULT);
                if !self.reference.exists(name) {
                    assert_eq!(removed, Err(DiskErrorKind::NotFound));
                } else if !self.reference.is_empty(name) {
                    assert_eq!(removed, Err(DiskErrorKind::WrongKind));
                } else {
                    assert_eq!(removed, Ok(DiskAnswer::Done));
                    self.reference.remove(name);
                    return;
                }
                // The disk numbers failed operations too.
                self.reference.skip_operation();
            }
            Action::Write { file, offset, length, fill } => {
                self.write(file, offset, vec![fill; length].into());
            }
            Action::Record { file, generation, length } => self.write(file, 0, record(generation, length)),
            Action::Flush { file } => {
                if let Some((handle, inode)) = self.file(file) {
                    let _ = self.disk.flush(handle);
                    self.reference.flush(inode);
                }
            }
            Action::Rename { from, to } => self.rename(NAMES[from], NAMES[to]),
            Action::Remove { name } if self.reference.exists(NAMES[name]) => {
                self.disk.must_succeed(DiskRequest::Remove { path: path(NAMES[name]) });
                self.reference.remove(NAMES[name]);
            }
            Action::FlushDirectory { depth } => {
                let directory = ["d", DIRECTORIES[0], DIRECTORIES[1]][depth];
                let directory = if self.reference.exists(directory) { directory } else { "d" };
                self.disk.flush_directory(directory);
                self.reference.flush_directory(directory);
            }
            _ => {}
        }
    }

    fn write(&mut self, file: usize, offset: usize, bytes: Bytes) {
        if let Some((handle, inode)) = self.file(file) {
            self.reference.write(inode, offset, &bytes);
            self.disk.must_succeed(DiskRequest::Write { file: handle, offset: offset as u64, bytes });
        }
    }

    fn rename(&mut self, from: &str, to: &str) {
        let is_allowed = parent(from) == parent(to) || self.renames == Renames::Anywhere;
        let target_directory_exists = self.reference.exists(parent(to));
        if self.reference.exists(from) && target_directory_exists && from != to && is_allowed {
            self.disk.rename(from, to);
            self.reference.rename(from, to);
        }
    }

    /// Like `apply`, but also supports the actions that apply only to the disk under test.
    fn apply_any(&mut self, action: &Action) {
        match *action {
            Action::Fault { fault, file } => self.inject_fault(fault, file),
            Action::WriteBack { bits } => self.disk.write_back(&mut |choice| coin(bits, choice)),
            Action::InterruptedWrite { bits, file } => {
                if let Some((file, _)) = self.file(file) {
                    let write = DiskRequest::Write {
                        file,
                        offset: 0,
                        bytes: record(INTERRUPTED_GEN, INTERRUPTED_LEN),
                    };
                    self.disk.apply_partly(&write, &mut |choice| coin(bits, choice));
                }
            }
            Action::ProcessCrash => {
                self.disk.process_crash();
                self.disk.start_life();
                self.files.clear();
            }
            ref plain => self.apply(plain),
        }
    }

    /// Injects a fault into each of several requests that it can affect.
    fn inject_fault(&mut self, fault: OpFault, file: usize) {
        let Some((file, _)) = self.file(file) else { return };
        let requests = [
            DiskRequest::Flush { file },
            DiskRequest::FlushDirectory { path: path("d") },
            DiskRequest::Write { file, offset: 0, bytes: record(FAULTY_GEN, TWO_SECTOR_LEN) },
            DiskRequest::Rename { from: path("d/t"), to: path("d/a") },
            DiskRequest::RemoveDirectory { path: path("d/e") },
        ];
        for request in requests.into_iter().filter(|request| fault.kind.strikes(request.into())) {
            let _ = self.disk.try_request(request, Some(fault));
        }
    }

    /// Applies actions until too many choices are pending.
    fn apply_until_limit(&mut self, actions: &[Action]) {
        for action in actions {
            self.apply_any(action);
            if self.has_too_many_choices() {
                break;
            }
        }
    }

    fn has_too_many_choices(&self) -> bool {
        self.disk.pending_choices().len() > CHOICES_MAX
    }
}

/// What a reader sees on the disk now.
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
        // `possible_contents` classifies the file as a record.
        let actual: BTreeSet<RecordContent> =
            crashed.iter().map(|survivor| survivor.visible_record(&name)).collect();
        let reported: BTreeSet<RecordContent> = disk.possible_contents(name.as_str()).into_iter().collect();
        prop_assert_eq!(&reported, &actual, "{:?}", name);
        // `surviving` returns the file's exact bytes.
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

/// Checks that `images` lists every state once, and that the listed survivors reproduce it.
fn check_images(disk: &Disk, is_unread: IsDeletedUnread<'_>) -> Result<(), TestCaseError> {
    let Images { images, complete } = disk.images(is_unread, MAX_IMAGES);
    prop_assert!(complete);
    let choices = disk.pending_choices();
    let enumerated: BTreeSet<State> = images.keys().copied().collect();
    prop_assert_eq!(enumerated.len(), images.len());
    prop_assert_eq!(enumerated, brute_force_states(disk, is_unread));
    for (state, survivors) in images {
        // `kept` lists the indices of the choices that must survive to give this state.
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
    fn crash_states_match_the_reference_model(
        profile in profile(),
        actions in prop::collection::vec(plain_action(), 1..24),
    ) {
        let mut pair = DiskPair::new(profile, Renames::WithinDirectory);
        pair.apply_until_limit(&actions);
        prop_assert_eq!(visible_image(&pair.disk), pair.reference.visible());
        // The last action may have exceeded the limit, because one write adds a choice for the file's size
        // and one for each sector. Brute force is still feasible slightly above the limit.
        if pair.disk.pending_choices().len() <= CHOICES_MAX + 3 {
            prop_assert_eq!(brute_force_images(&pair.disk), pair.reference.images());
        }
    }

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
    fn disks_with_equal_digests_have_equal_crash_states_later(
        profile in profile(),
        actions in prop::collection::vec(deterministic_action(), 1..16),
        shift_index in 0_usize..12,
        later in prop::collection::vec((deterministic_action(), 0_usize..NAMES.len()), 1..8),
    ) {
        // A sweep runs only one of several disks with equal digests, so such disks must behave alike from
        // then on. Both disks get the same actions. After the action at `shift_index`, the second one also
        // creates and removes `d/u`. That shifts its operation and inode numbers, which must not matter.
        let mut pairs =
            [DiskPair::new(profile, Renames::Anywhere), DiskPair::new(profile, Renames::Anywhere)];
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
