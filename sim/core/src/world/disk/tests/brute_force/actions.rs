//! The random steps of the disk's property tests, and the strategies that generate them.
//!
//! The reference model supports only the *plain* actions.
//!
//! A write-back or an interrupted write applies only some pieces of a change. `disk_pair::coin` chooses them
//! from the action's random `bits` and the serial number of the disk operation that made each piece.

use crate::plan::DiskFault;
use crate::world::disk::OpFault;
use crate::world::disk::tests::TWO_SECTOR_LEN;
use proptest::prelude::*;

/// The files that actions use. The directory `d` always exists.
pub(super) const NAMES: [&str; 6] = ["d/a", "d/b", "d/t", "d/e/x", "d/e/y", "d/e/f/z"];

/// Directories that are created and removed, the second below the first.
pub(super) const DIRECTORIES: [&str; 2] = ["d/e", "d/e/f"];

/// An action's `file` is below this number. It is taken modulo the number of open files.
const FILE_INDICES: usize = 4;

// `Action::Record` writes generations 1 to 3. Every other write of a record has its own generation, so that
// the records cannot be confused.

/// The generation of a file that exists before the actions, which never touch it.
pub(super) const UNTOUCHED_GEN: u8 = 5;
/// The generation of a file that a test makes durable between two series of actions.
pub(super) const FLUSHED_GEN: u8 = 7;
/// The generation that `Action::Fault` writes.
pub(super) const FAULTY_GEN: u8 = 8;
/// The generation that `Action::InterruptedWrite` writes.
pub(super) const INTERRUPTED_GEN: u8 = 9;

/// The length of an interrupted write. It ends within the third sector.
pub(super) const INTERRUPTED_LEN: usize = 1_100;

/// One step of a test. `name`, `from` and `to` index [`NAMES`], `directory` indexes [`DIRECTORIES`], and
/// `file` selects an open file.
#[derive(Clone, Debug)]
pub(super) enum Action {
    Create { name: usize },
    CreateDirectory { directory: usize },
    RemoveDirectory { directory: usize },
    Write { file: usize, offset: usize, length: usize, fill: u8 },
    // Writes a record at the start of the file.
    Record { file: usize, generation: u8, length: usize },
    Flush { file: usize },
    Rename { from: usize, to: usize },
    Remove { name: usize },
    // Flushes `d` at depth 0, and otherwise one of the directories below it.
    FlushDirectory { depth: usize },
    // The remaining actions are not plain. This one tries each kind of operation that `fault` can strike.
    Fault { fault: OpFault, file: usize },
    // Makes some unflushed changes durable early.
    WriteBack { bits: u64 },
    InterruptedWrite { bits: u64, file: usize },
    ProcessCrash,
}

/// Actions that the reference model supports.
pub(super) fn plain_action() -> impl Strategy<Value = Action> {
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

/// The plain actions, and less often faults, partial writes and process crashes. The numbers are weights.
pub(super) fn any_action() -> impl Strategy<Value = Action> {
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

/// Actions that have the same effect on two disks whose operations have different serial numbers. `coin`
/// depends on those numbers, so each action that uses it is replaced with a process crash.
pub(super) fn deterministic_action() -> impl Strategy<Value = Action> {
    any_action().prop_map(|action| {
        if let Action::WriteBack { .. } | Action::InterruptedWrite { .. } = action {
            Action::ProcessCrash
        } else {
            action
        }
    })
}
