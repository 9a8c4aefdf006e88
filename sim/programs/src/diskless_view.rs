//! A view for the tests of invariants that read no disk.

use groundhog_core::ledger::view::{RecordImage, StoreUse, View};
use groundhog_core::units::{NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;

/// Every node publishes `state`, and has an empty disk and exact clocks.
pub(crate) struct DisklessView<State> {
    pub state: State,
}

impl<State: Clone + 'static> View for DisklessView<State> {
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, _: RecordName) -> Vec<RecordImage> {
        Vec::new()
    }
    fn visible_image(&self, _: NodeId, _: RecordName) -> RecordImage {
        RecordImage::Absent
    }
    fn visible_records(&self, _: NodeId) -> Vec<(RecordName, bool)> {
        Vec::new()
    }
    fn visible_orphan_markers(&self, _: NodeId) -> Vec<RecordName> {
        Vec::new()
    }
    fn store_use(&self, _: NodeId) -> StoreUse {
        StoreUse::default()
    }
    fn published_state(&self, _: NodeId) -> Option<Box<dyn Any>> {
        Some(Box::new(self.state.clone()))
    }
    fn wall_clock(&self, _: NodeId, now: SimTime) -> Option<WallMs> {
        Some(WallMs(now.0 / 1_000_000))
    }
    fn monotonic_clock(&self, _: NodeId, now: SimTime) -> Option<MonotonicNs> {
        Some(MonotonicNs(now.0))
    }
}
