//! The state that invariants can inspect in addition to events.

use crate::units::{NodeId, SimTime};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::units::WallMs;
use std::any::Any;

/// The whole content of one record file in one surviving state of a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordImage {
    /// No file of that name.
    Absent,
    /// A file that is a whole record: its generation and its value bytes.
    Whole {
        /// The batch that wrote it.
        generation: u64,
        /// The frame's value.
        value: bytes::Bytes,
    },
    /// A file that is not a whole record.
    Torn,
}

/// Record files of one store, counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreUse {
    /// How many.
    pub records: u64,
    /// Their length together.
    pub bytes: u64,
}

/// What an invariant may look at beside the events: the disks, over all states that could survive a power failure now,
/// and what a node says when it is asked, as an operator asks it.
pub trait View {
    /// Every distinct generation that the record could have after a power failure now; `None` for absent or torn.
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>);
    /// Every distinct image that the record could have after a power failure now.
    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage>;
    /// The image that a reader sees now.
    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage;
    /// Every record name that a reader sees now, with whether its marker is visible, in order.
    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)>;
    /// Markers that a reader sees without a record.
    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName>;
    /// The record files that a reader sees.
    fn store_use(&self, node: NodeId) -> StoreUse;
    /// What the protection of a node's present life, or of the one that dies now, says of itself, such as its counters; `None`
    /// while it is not open, and while it cannot answer.
    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>>;
    /// The node's wall clock. `now` must be the time of the current event. The default is for views without clocks.
    fn wall_clock(&self, _node: NodeId, _now: SimTime) -> Option<WallMs> {
        None
    }
}
