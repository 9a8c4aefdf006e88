//! What faults really did to a node's files and clocks.
//!
//! A planned fault may never strike, or strike something unrelated. Invariants therefore ask the
//! [`View`](super::view::View) for these effects instead of reading the plan.

mod clock_span;
mod explanation;
mod guard_values;
pub mod journal;
pub mod journal_reader;
mod loaded_record;
mod record_file;
mod watermarks;

pub use clock_span::ClockSpan;
pub use explanation::Explanation;
pub use guard_values::decode_integers;
pub use guard_values::peer_integers;
pub use guard_values::split_timestamp;
pub(crate) use journal::is_journal;
pub use journal::{JournalFile, JournalImage};
pub use loaded_record::LoadedRecord;
pub use record_file::crc32;
pub use record_file::seal_record_file;
pub use watermarks::Watermarks;

use super::view::RecordImage;
use crate::plan::DiskOperation;
use crate::secrets::masked_text;
use crate::units::{FaultId, Life, SimTime};
use bytes::Bytes;
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskPath;
use std::sync::Arc;

/// Selects one file of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileId<'a> {
    /// A record of the node's store.
    Record(RecordName),
    /// The presence marker of a record.
    Marker(RecordName),
    /// The directory of the node's store.
    Store,
    /// Any file or directory.
    Path(&'a DiskPath),
}

/// What a path held at some time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileVersion {
    /// Nothing.
    Absent,
    /// A directory.
    Directory,
    /// A file that cannot be read.
    Unreadable,
    /// A file with this content.
    Content(Bytes),
    /// The content was not recorded. For example, the file is too large to keep a copy of, or a change is not
    /// durable and only a later power failure decides what is left.
    Unknown,
    /// A guard's journal with these records.
    #[doc(hidden)]
    Journal(Arc<JournalImage>),
    /// One record of a guard's journal.
    #[doc(hidden)]
    JournalRecord(RecordImage),
}

impl FileVersion {
    /// Decodes the file as a record. The result is `Torn` for anything that exists but cannot be decoded,
    /// whatever the reason.
    pub fn record(&self) -> RecordImage {
        match self {
            Self::Absent => RecordImage::Absent,
            Self::Content(bytes) => record_file::decode(bytes).unwrap_or(RecordImage::Torn),
            Self::JournalRecord(image) => image.clone(),
            Self::Directory | Self::Unreadable | Self::Unknown | Self::Journal(_) => RecordImage::Torn,
        }
    }
}

/// The fault behind an [`Effect`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EffectCause {
    /// The power failed before the change was flushed.
    PowerFailure,
    /// A flush reported an error, so the change never became durable.
    FailedFlush,
    /// An operation that modifies the disk returned an error.
    WriteError,
    /// An open or a read returned an error.
    ReadError,
    /// A flush reported success without making the change durable.
    LyingFlush,
    /// A bit flipped during a write.
    FlippedBit,
    /// A written sector cannot be read back.
    BadSector,
    /// A sector of a write landed in the wrong file.
    MisdirectedWrite,
    /// The file was changed from outside the node's program, as an operator might do.
    Operator,
    /// The disk was replaced with an earlier copy.
    Backup,
}

impl EffectCause {
    /// Whether even a correct program loses data to this fault.
    ///
    /// A correct program flushes what it relies on, and handles the errors of its writes and flushes. Power
    /// failures and those errors can therefore explain a violation, but never excuse one. A read error is
    /// unavoidable, because no program can use data that it cannot read.
    pub const fn is_unavoidable(self) -> bool {
        !matches!(self, Self::PowerFailure | Self::FailedFlush | Self::WriteError)
    }
}

/// A change to a file that needs a flush to become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileChange {
    /// Its creation.
    Creation,
    /// A rename to or from its name.
    Rename,
    /// Its removal.
    Removal,
    /// A write or a resize.
    Write,
    /// The creation of a directory above it.
    Directory,
}

/// What a fault did to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EffectKind {
    /// Some of its bytes are wrong.
    Corrupted,
    /// It could not be read.
    Unreadable,
    /// The program has reason to think that this change is durable, but it is not.
    NotDurable(FileChange),
    /// This change was undone.
    Undone(FileChange),
    /// It was reset to an earlier state.
    RolledBack,
    /// It was removed.
    Removed,
    /// It was created or replaced.
    Replaced,
    /// This operation on it failed.
    Failed(DiskOperation),
}

/// One effect of a fault on one file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Effect {
    /// Orders the effects on one node.
    pub number: u64,
    /// When it happened.
    pub at: SimTime,
    /// The boot during which it happened, or the previous boot if the node was down.
    pub life: Life,
    /// The fault of the plan that caused it, if any. A restored backup has none, because it is an action.
    pub fault: Option<FaultId>,
    /// The kind of fault.
    pub cause: EffectCause,
    /// What happened to the file.
    pub kind: EffectKind,
    /// The file. Damage follows a file through renames, so this may be a later name.
    pub path: DiskPath,
    /// What the path would hold without the fault. If several versions were lost, this is the newest.
    pub lost: FileVersion,
    /// What the path holds instead, after the fault.
    pub left: FileVersion,
    /// The number of the newest disk operation that a power failure undid, as counted by
    /// [`View::disk_operations`](super::view::View::disk_operations).
    pub undone_operation: Option<u64>,
}

impl Effect {
    /// An effect of no planned fault, on a file that is absent before and after it.
    #[doc(hidden)]
    pub const fn new(
        number: u64,
        at: SimTime,
        life: Life,
        cause: EffectCause,
        kind: EffectKind,
        path: DiskPath,
    ) -> Self {
        let lost = FileVersion::Absent;
        let left = FileVersion::Absent;
        Self { number, at, life, fault: None, cause, kind, path, lost, left, undone_operation: None }
    }

    /// Whether this effect was unavoidable and erased a fact from a record, such as "message 7 was accepted".
    /// `has_fact` tests one version of the record for that fact.
    pub fn destroyed(&self, has_fact: impl Fn(&RecordImage) -> bool) -> bool {
        self.cause.is_unavoidable() && has_fact(&self.lost.record()) && !has_fact(&self.left.record())
    }

    /// Whether it was unavoidable, and has removed the file of a watermark or kept it from becoming durable.
    #[doc(hidden)]
    pub fn has_damaged_watermark(&self) -> bool {
        self.cause.is_unavoidable() && Watermarks::parse(self.path.name()).is_some()
    }

    /// Whether it has removed or rolled back a record. Unlike damage, that can be invisible to the engine.
    #[doc(hidden)]
    pub fn is_rollback_or_removal(&self) -> bool {
        match self.cause {
            EffectCause::LyingFlush | EffectCause::Backup => true,
            EffectCause::Operator => self.left.record() != RecordImage::Torn,
            _ => false,
        }
    }

    /// A sentence about the effect that refers to the file as `file`.
    pub fn describe(&self, file: &str) -> String {
        let file = &masked_text(file);
        let cause = match self.cause {
            EffectCause::PowerFailure => "a power failure",
            EffectCause::FailedFlush => "a failed flush",
            EffectCause::WriteError | EffectCause::ReadError => "a disk error",
            EffectCause::LyingFlush => "a lying flush",
            EffectCause::FlippedBit => "a flipped bit",
            EffectCause::BadSector => "a bad sector",
            EffectCause::MisdirectedWrite => "a misdirected write",
            EffectCause::Operator => "an external change",
            EffectCause::Backup => "a restored backup",
        };
        let sentence = match self.kind {
            EffectKind::Corrupted => format!("{cause} corrupted {file}"),
            EffectKind::Unreadable => format!("{cause} made {file} unreadable"),
            EffectKind::NotDurable(change) => format!("{cause} left {} not durable", change.describe(file)),
            EffectKind::Undone(change) if self.cause == EffectCause::PowerFailure => {
                let unflushed = change.flush_target();
                let change = change.describe(file);
                format!("{change} was not durable at the power failure: {unflushed} had not been flushed")
            }
            EffectKind::Undone(change) => {
                format!("{} was lost, because {cause} had left it not durable", change.describe(file))
            }
            EffectKind::RolledBack => format!("{cause} rolled back {file}"),
            EffectKind::Removed => format!("{cause} removed {file}"),
            EffectKind::Replaced => format!("{cause} replaced {file}"),
            EffectKind::Failed(operation) => format!("the {} operation on {file} failed", operation.id()),
        };
        format!("{sentence} (t={})", self.at)
    }
}

impl FileChange {
    /// A noun phrase for this change to `file`.
    fn describe(self, file: &str) -> String {
        match self {
            Self::Creation => format!("the creation of {file}"),
            Self::Rename => format!("the rename of {file}"),
            Self::Removal => format!("the removal of {file}"),
            Self::Write => format!("a write to {file}"),
            Self::Directory => format!("the directory of {file}"),
        }
    }

    /// What must be flushed to make this change durable.
    const fn flush_target(self) -> &'static str {
        match self {
            Self::Creation | Self::Rename | Self::Removal => "its directory",
            Self::Write => "the file",
            Self::Directory => "its parent",
        }
    }
}
