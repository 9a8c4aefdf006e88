//! Identifies the random decisions that a crash or a write-back makes about a disk, and describes their
//! results.
//!
//! Each decision is named by a `Choice`, whose value depends only on the disk operation that made the change.
//! A caller can therefore derive one random number from each `Choice`, and get the same disk in any order of
//! evaluation.

/// A change that survives or is lost as a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Choice {
    /// The name change of one operation: a creation, a removal, or both halves of a rename.
    Name {
        /// The operation, numbered from 1 across all boots.
        operation: u64,
    },
    /// The size that one operation gave to a file.
    Size {
        /// The file's inode number, which is never reused.
        inode: u64,
        /// The operation.
        operation: u64,
    },
    /// One sector that one operation wrote.
    Sector {
        /// The file's inode number, which is never reused.
        inode: u64,
        /// The operation.
        operation: u64,
        /// The index of the 512-byte sector in the file.
        sector: u32,
    },
    /// Whether an operation that a crash interrupted took effect.
    Effect {
        /// The operation.
        operation: u64,
    },
}

/// Decides whether a change survives, is written back, or takes effect.
pub type Choose<'a> = &'a mut dyn FnMut(Choice) -> bool;

/// What a power failure left of the changes that were not yet durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PowerLossReport {
    /// The number of name changes, sizes and sectors that survived.
    pub kept: u32,
    /// The number that were lost.
    pub lost: u32,
    /// The number of name changes in `kept`.
    pub names_kept: u32,
    /// The number of name changes in `lost`.
    pub names_lost: u32,
}

/// The content of a path in one state of the disk, interpreted as a record: a file that is written as a whole
/// and carries a version number, its generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordContent {
    /// No file has that name.
    Absent,
    /// A file that is unreadable or not a complete record.
    Torn,
    /// A complete record of this generation.
    Generation(u64),
}

impl RecordContent {
    /// The generation, if the record is complete.
    pub const fn generation(self) -> Option<u64> {
        match self {
            RecordContent::Generation(generation) => Some(generation),
            RecordContent::Absent | RecordContent::Torn => None,
        }
    }
}
