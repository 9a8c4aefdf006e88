//! The state that invariants can inspect in addition to events.

use crate::units::{NodeId, SimTime};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;

/// The content of a record file in one possible state of a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordImage {
    /// No file of that name.
    Absent,
    /// A complete record.
    Whole {
        /// The batch that wrote it.
        generation: u64,
        /// The frame's value.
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

/// Read access to each node's store, clock and published state.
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
    /// The current size of the store.
    fn store_use(&self, node: NodeId) -> StoreUse;
    /// The state that the node publishes with [`Peer::ready_to_say`](crate::program::Peer::ready_to_say),
    /// such as counters. It is still available at the crash event. `None` before the node is ready or while
    /// it cannot answer.
    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>>;
    /// The node's wall clock. `now` must be the time of the current event. The default is for views without clocks.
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
}
