//! What faults really did to a node's files and clocks.
//!
//! A planned fault may never strike, or strike something unrelated. Invariants therefore ask the [`View`](super::view::View)
//! for these effects instead of reading the plan.

use super::view::RecordImage;
use crate::plan::DiskOperation;
use crate::units::{FaultId, Life, SimTime};
use bytes::{Buf, Bytes};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::record_name;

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
    /// A file that is too large to keep a copy of, or whatever a later power failure leaves.
    Unknown,
}

impl FileVersion {
    /// Decodes the file as a record.
    pub fn record(&self) -> RecordImage {
        let mut bytes = match self {
            Self::Absent => return RecordImage::Absent,
            Self::Content(bytes) => bytes.clone(),
            Self::Directory | Self::Unreadable | Self::Unknown => return RecordImage::Torn,
        };
        let Ok((header, _, value)) = frame::split(&bytes) else { return RecordImage::Torn };
        bytes.advance(bytes.len() - value.len());
        RecordImage::Whole { generation: header.generation.0, value: bytes }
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
    /// The file was changed from outside the node's program.
    Operator,
    /// The disk was replaced with an earlier copy.
    Backup,
}

impl EffectCause {
    /// Whether even a correct program loses data to this fault. Such a program loses nothing that it relies on to a power
    /// failure or to an error that the disk reported, so those effects can explain a violation but never excuse one.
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
    /// The node's latest incarnation that had booted by then.
    pub life: Life,
    /// The fault in the plan, if it was one. Backups are actions.
    pub fault: Option<FaultId>,
    /// The kind of fault.
    pub cause: EffectCause,
    /// What happened to the file.
    pub kind: EffectKind,
    /// The file. Damage follows a file through renames, so this may be a later name.
    pub path: DiskPath,
    /// What the path would hold without the fault. If several versions were lost, this is the newest.
    pub lost: FileVersion,
    /// What it holds instead.
    pub left: FileVersion,
    /// The newest change that a power failure undid, numbered like [`View::disk_operations`](super::view::View::disk_operations).
    pub undone_operation: Option<u64>,
}

impl Effect {
    /// Whether a correct program could not have avoided this effect, and it destroyed the evidence for a fact: `holds`
    /// accepts the version of the record that was lost, but not the one that is left.
    pub fn destroyed(&self, holds: impl Fn(&RecordImage) -> bool) -> bool {
        self.cause.is_unavoidable() && holds(&self.lost.record()) && !holds(&self.left.record())
    }

    /// A sentence about the effect that refers to the file as `file`.
    pub fn describe(&self, file: &str) -> String {
        let by = match self.cause {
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
            EffectKind::Corrupted => format!("{by} corrupted {file}"),
            EffectKind::Unreadable => format!("{by} made {file} unreadable"),
            EffectKind::NotDurable(change) => format!("{by} left {} not durable", change.of(file)),
            EffectKind::Undone(change) if self.cause == EffectCause::PowerFailure => {
                format!("{} was not durable at the power failure", change.of(file))
            }
            EffectKind::Undone(change) => {
                format!("{} was lost, because {by} had left it not durable", change.of(file))
            }
            EffectKind::RolledBack => format!("{by} rolled back {file}"),
            EffectKind::Removed => format!("{by} removed {file}"),
            EffectKind::Replaced => format!("{by} replaced {file}"),
            EffectKind::Failed(operation) => format!("the {} operation on {file} failed", operation.id()),
        };
        format!("{sentence} (t={})", self.at)
    }
}

impl FileChange {
    fn of(self, file: &str) -> String {
        match self {
            Self::Creation => format!("the creation of {file}"),
            Self::Rename => format!("the rename of {file}"),
            Self::Removal => format!("the removal of {file}"),
            Self::Write => format!("a write to {file}"),
            Self::Directory => format!("the directory of {file}"),
        }
    }
}

/// A record as a boot found it when it opened its store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoadedRecord {
    /// Its name.
    pub name: RecordName,
    /// What was read. A record that could not be read is torn.
    pub image: RecordImage,
    /// Whether the file is complete but belongs under another name.
    pub is_misfiled: bool,
    /// Whether its marker was listed. A marked record that is absent is missing.
    pub is_marked: bool,
    /// The unavoidable effects that the read met, oldest first.
    pub damage: Vec<Effect>,
}

impl LoadedRecord {
    /// A record that no fault has touched.
    pub const fn new(name: RecordName, image: RecordImage, is_marked: bool) -> Self {
        Self { name, image, is_misfiled: false, is_marked, damage: Vec::new() }
    }

    /// Whether the record is torn, unreadable, misfiled or missing.
    pub fn is_bad(&self) -> bool {
        match self.image {
            RecordImage::Absent => self.is_marked,
            RecordImage::Whole { .. } => self.is_misfiled,
            RecordImage::Torn => true,
        }
    }

    pub(crate) fn read(name: RecordName, version: &FileVersion, is_marked: bool, damage: &[Effect]) -> Self {
        let image = version.record();
        let is_misfiled = match (version, &image) {
            (FileVersion::Content(bytes), RecordImage::Whole { .. }) => {
                frame::prefix_key(bytes).is_none_or(|key| record_name(key) != name)
            }
            _ => false,
        };
        Self { name, image, is_misfiled, is_marked, damage: damage.to_vec() }
    }
}

/// How a node's clocks really ran during an interval. The default describes perfect clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClockSpan {
    /// The most by which the oscillator was slow, in parts per million.
    pub slow_ppm: u64,
    /// The most by which it was fast.
    pub fast_ppm: u64,
    /// How long the machine was paused.
    pub paused_ns: u64,
    /// The most by which the wall clock was behind true time, rounded up.
    pub behind_ms: u64,
    /// The most by which it was ahead.
    pub ahead_ms: u64,
    /// The most time that the wall clock lost between any two instants, by a step, a freeze, drift or its correction.
    pub lost_ms: u64,
}

const MILLION: u64 = 1_000_000;

/// Rounds up.
fn scale(ns: u64, numerator: u64, denominator: u64) -> u64 {
    let scaled = (u128::from(ns) * u128::from(numerator)).div_ceil(denominator.into());
    u64::try_from(scaled).unwrap_or(u64::MAX)
}

impl ClockSpan {
    /// The most true time that a wait of `ns` on the monotonic clock can take.
    pub fn longest_ns(&self, ns: u64) -> u64 {
        scale(ns, MILLION, MILLION - self.slow_ppm).saturating_add(self.paused_ns)
    }

    /// The least true time that it can take.
    pub fn shortest_ns(&self, ns: u64) -> u64 {
        scale(ns, MILLION, MILLION + self.fast_ppm)
    }

    /// The most by which the monotonic clock can advance in `ns` of true time.
    pub fn most_elapsed_ns(&self, ns: u64) -> u64 {
        scale(ns, MILLION + self.fast_ppm, MILLION)
    }
}

/// The subject of a violation, and what faults did to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// What the violation is about, such as a record of a node. `None` if the invariant did not name anything.
    pub subject: Option<String>,
    /// One sentence for each effect on the subject, oldest first. Empty if no fault touched it.
    pub effects: Vec<String>,
    /// The one of those sentences that is about the node's clocks, if any.
    pub clocks: Option<String>,
}

impl Explanation {
    /// Creates an explanation.
    pub const fn new(subject: String, effects: Vec<String>) -> Self {
        Self { subject: Some(subject), effects, clocks: None }
    }
}
