//! A fake view of the disks, and the effects of faults that a test can give it.

use groundhog_core::invariants::{
    Effect, EffectCause, EffectKind, FileId, FileVersion, LoadedRecord, RecordImage, StoreUse, View,
};
use groundhog_core::units::{Life, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::guard::record::{SEMANTICS, encode, encode_own};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::observe::BatchNumber;
use groundhog_engine::store::Record;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::{Sequence, WallMs};
use std::any::Any;

/// Disks on which every record durably covers sequences up to [`COVERED`]. The effect, if any, applies to
/// every record, and a boot reads the version that it left. Without an effect, a boot reads no record.
pub(super) struct FakeDisks {
    pub effect: Option<Effect>,
}

/// The end of the lease, and the highest sequence in each peer's record.
pub(super) const COVERED: u64 = 50;

/// A peer's record with this highest sequence.
pub(super) fn record_up_to(highest: u64) -> FileVersion {
    let record = Record {
        storage_key: "peer".into(),
        value: encode(SEMANTICS, Regime::Unproven, Sequence(highest), WallMs(0)),
    };
    let written_in_batch = BatchNumber(1);
    let last_durable_batch = BatchNumber(0);
    FileVersion::Content(frame::encode(written_in_batch, last_durable_batch, &record))
}

/// The effect of a fault that replaced the version `lost` of a record by the version `left`.
pub(super) fn rollback(cause: EffectCause, lost: FileVersion, left: FileVersion) -> Option<Effect> {
    let mut effect = Effect::new(1, SimTime(0), Life(0), cause, EffectKind::RolledBack, DiskPath::root());
    effect.lost = lost;
    effect.left = left;
    Some(effect)
}

impl View for FakeDisks {
    fn effects_on(&self, _: NodeId, _: FileId<'_>, _: Life) -> Vec<Effect> {
        self.effect.iter().cloned().collect()
    }
    fn loaded_record(&self, _: NodeId, name: RecordName) -> LoadedRecord {
        let image = self.effect.as_ref().map_or(RecordImage::Absent, |effect| effect.left.record());
        LoadedRecord::new(name, image, false)
    }
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, record: RecordName) -> Vec<RecordImage> {
        // A node's own record holds its lease. Every other record belongs to a peer.
        let is_own = record == record_name(groundhog_engine::guard::record::OWN_KEY);
        let value = match is_own {
            true => encode_own(SEMANTICS, COVERED),
            false => encode(SEMANTICS, Regime::Unproven, Sequence(COVERED), WallMs(0)),
        };
        vec![RecordImage::Whole { generation: 1, value }]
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
        None
    }
}
