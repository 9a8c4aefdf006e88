//! The state that invariants can inspect in addition to events.
//!
//! Most of it concerns a node's store. Invariants can compare two states of its files:
//!
//! - *Visible* is what a read returns now, including unflushed changes.
//! - *Surviving* is what a power failure now could leave.
//!
//! If the store is a guard's journal, the images, effects and loaded state of a record are derived from it.

use super::effects::{
    ClockSpan, Effect, Explanation, FileId, FileVersion, JournalFile, LoadedRecord, Watermarks,
};
use crate::outcome::Violation;
use crate::plan::Death;
use crate::sorted::SharedSort;
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;

/// The content of a record file in one possible state of a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordImage {
    /// No file of that name.
    Absent,
    /// A complete record.
    Whole {
        /// The number of the batch that wrote it.
        generation: u64,
        /// The stored value, without the file's header and key.
        value: bytes::Bytes,
    },
    /// An incomplete or corrupt record.
    Torn,
}

/// The size of a record store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreUse {
    /// The number of record files.
    pub records: u64,
    /// Their total length.
    pub bytes: u64,
}

/// What takes the space of a node's disk. Sizes include inodes, and are rounded to blocks.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct DiskSpace {
    pub block_bytes: u64,
    pub used_bytes: u64,
    /// Directories, and the files outside the store's directory.
    pub outside_bytes: u64,
    /// What stays allocated because the flush of a removal, a replacement or a truncation has failed.
    pub held_bytes: u64,
    pub files: Vec<StoreFile>,
}

/// A visible file in the store's directory.
#[derive(Debug)]
#[non_exhaustive]
pub struct StoreFile {
    pub name: String,
    pub bytes: u64,
    /// Whether an unavoidable fault has changed it or hidden its content, so that the store may not know what it holds.
    pub is_damaged: bool,
}

/// Read access to each node's store, clock and published state, and to the record of what faults did to them.
///
/// The default methods describe a world without faults.
pub trait View {
    /// Appends to `into` every distinct generation that the record could have after a power failure now.
    /// `None` means absent or torn.
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>);
    /// Every distinct image that the record could have after a power failure now.
    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage>;
    /// Every distinct version that a file could have after a power failure now. It is empty if the view has
    /// no such file system.
    #[doc(hidden)]
    fn surviving_versions(&self, _node: NodeId, _file: FileId<'_>) -> Vec<FileVersion> {
        Vec::new()
    }
    /// The image that a reader sees now.
    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage;
    /// Every record name that a reader sees now, with whether its marker is visible, in order.
    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)>;
    /// Markers that a reader sees without a record.
    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName>;
    /// The names of the store's temporary files that a reader sees now.
    fn visible_temporaries(&self, _node: NodeId) -> Vec<String> {
        Vec::new()
    }
    /// The path and the visible content of the store's note, if it has exactly one.
    #[doc(hidden)]
    fn visible_note(&self, _node: NodeId) -> Option<(DiskPath, bytes::Bytes)> {
        None
    }
    /// The bytes of a guard's journal that a reader sees now. `None` if it is missing or unreadable.
    #[doc(hidden)]
    fn visible_journal(&self, _node: NodeId) -> Option<JournalFile> {
        None
    }
    /// The same for the file that a compaction is writing.
    #[doc(hidden)]
    fn visible_new_journal(&self, _node: NodeId) -> Option<JournalFile> {
        None
    }
    /// Whether a power failure now could leave more than one version of a guard's journal.
    #[doc(hidden)]
    fn may_change_journal(&self, _node: NodeId) -> bool {
        false
    }
    #[doc(hidden)]
    fn disk_space(&self, _node: NodeId) -> DiskSpace {
        DiskSpace::default()
    }
    /// The current size of the store.
    fn store_use(&self, node: NodeId) -> StoreUse;
    /// The state that the node publishes with
    /// [`Peer::ready_with_state`](crate::program::Peer::ready_with_state), such as counters. It is still
    /// available at the crash event. `None` before the node is ready or if it has no state to give.
    fn published_state(&self, node: NodeId) -> Option<Box<dyn Any>>;
    /// The node's wall clock. `now` must be the time of the current event. The default is for views without
    /// clocks.
    fn wall_clock(&self, _node: NodeId, _now: SimTime) -> Option<WallMs> {
        None
    }
    /// The node's monotonic clock, under the same conditions as [`wall_clock`](Self::wall_clock).
    fn monotonic_clock(&self, _node: NodeId, _now: SimTime) -> Option<MonotonicNs> {
        None
    }
    /// Whether the node's disk was replaced with a backup just before its current incarnation.
    #[doc(hidden)]
    fn has_restored_disk(&self, _node: NodeId) -> bool {
        false
    }
    /// The effects on the node's files since incarnation `since` booted, oldest first.
    fn effects(&self, _node: NodeId, _since: Life) -> Vec<Effect> {
        Vec::new()
    }
    /// The effects on one file since incarnation `since` booted, and earlier ones that still last, oldest
    /// first. Damage lasts until the file is durably rewritten.
    fn effects_on(&self, _node: NodeId, _file: FileId<'_>, _since: Life) -> Vec<Effect> {
        Vec::new()
    }
    /// The [unavoidable](super::effects::EffectCause::is_unavoidable) effects that the node has met since
    /// incarnation `since` booted, by reading a damaged file or by looking for one that a fault had removed.
    fn damage_read(&self, _node: NodeId, _since: Life) -> Vec<Effect> {
        Vec::new()
    }
    /// A record as the node's current incarnation found it before it became ready.
    fn loaded_record(&self, node: NodeId, name: RecordName) -> LoadedRecord {
        load_visible_record(self, node, name)
    }
    /// Every record that the current incarnation found, and every marker without one, in order of name.
    fn loaded_records(&self, node: NodeId) -> Vec<LoadedRecord> {
        load_visible_records(self, node)
    }
    /// Whether the current incarnation found a journal that has lost changes to unknown records.
    #[doc(hidden)]
    fn has_loaded_incomplete_journal(&self, _node: NodeId) -> bool {
        false
    }
    /// The watermarks of the current incarnation. `None` if the view follows no disk calls.
    #[doc(hidden)]
    fn watermarks(&self, _node: NodeId) -> Option<Watermarks> {
        None
    }
    /// The number of operations that the node's disk has executed.
    fn disk_operations(&self, _node: NodeId) -> u64 {
        0
    }
    /// When and how a fault last crashed the node.
    fn last_crash(&self, _node: NodeId) -> Option<(SimTime, Death)> {
        None
    }
    /// How the node's clocks ran between two instants, neither of which may be in the future.
    fn clock_span(&self, _node: NodeId, _from: SimTime, _to: SimTime) -> ClockSpan {
        ClockSpan::default()
    }
    /// The time until which work between two nodes is held up by a crash, or by a fault of a disk, a
    /// processor or their link. It can be in the future.
    ///
    /// Stalled channels and handlers do not count.
    fn delayed_until(&self, _from: NodeId, _to: NodeId) -> Option<SimTime> {
        None
    }
    /// Attaches an explanation to a violation, for [`run_explained`](crate::run::run_explained).
    fn explain(&self, _violation: &Violation, _explanation: Explanation) {}
}

/// The record that a boot would load now.
pub fn load_visible_record(view: &(impl View + ?Sized), node: NodeId, name: RecordName) -> LoadedRecord {
    let image = view.visible_image(node, name);
    let is_marked = if image == RecordImage::Absent {
        view.visible_orphan_markers(node).contains(&name)
    } else {
        let marked_record = (name, true);
        view.visible_records(node).contains(&marked_record)
    };
    LoadedRecord::new(name, image, is_marked)
}

/// All records that a boot would load now, including those of which only the marker is left, in order of
/// name.
pub fn load_visible_records(view: &(impl View + ?Sized), node: NodeId) -> Vec<LoadedRecord> {
    let marked_but_absent = view.visible_orphan_markers(node).into_iter().map(|name| (name, true));
    let mut names: Vec<(RecordName, bool)> =
        view.visible_records(node).into_iter().chain(marked_but_absent).collect();
    names.order();
    let load = |(name, is_marked)| LoadedRecord::new(name, view.visible_image(node, name), is_marked);
    names.into_iter().map(load).collect()
}
