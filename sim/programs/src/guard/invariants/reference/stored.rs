//! Compares the disk with the model after each batch.
//!
//! When a batch's write begins, [`StoredRecords`] takes the expected value of each record from the model. It
//! later reads the records back, and ignores those that a fault has touched during the current boot.

use super::tables::Tables;
use super::{Context, Mismatch};
use crate::guard::format::{decode, peer_integers, regime_tag};
use groundhog_core::invariants::{FileId, RecordImage};
use groundhog_core::program::prelude::*;
use groundhog_core::words::plain;
use groundhog_engine::RecordName;
use groundhog_engine::store::name::record_name;
use groundhog_engine::store::watermark::Watermark;
use groundhog_engine::units::WallMs;

/// What the latest batch must leave on the disk.
pub(super) struct StoredRecords {
    /// The boot that writes the batch.
    life: Life,
    /// The integers that each written record must hold.
    values: Vec<(RecordName, Vec<u64>)>,
    removed: Vec<RecordName>,
    watermark: Watermark,
}

impl StoredRecords {
    /// `records` gives the length of each record that the batch writes, or `None` for one that it removes.
    pub fn of_batch(
        records: &[(RecordName, Option<u32>)],
        tables: &Tables,
        life: Life,
        context: &Context<'_>,
    ) -> Self {
        let version = context.config.record_version(context.node, life).into();
        let watermark = Watermark { issued: WallMs(tables.watermark), ..Watermark::default() };
        let mut stored = Self { life, values: Vec::new(), removed: Vec::new(), watermark };
        for &(name, length) in records {
            if length.is_none() {
                stored.removed.push(name);
            } else if let Some(peer) = tables.peers.get(&name) {
                let regime = regime_tag(peer.status.regime);
                stored
                    .values
                    .push((name, peer_integers(version, regime, peer.highest(), peer.status.stamped_before)));
            } else if let Some(lease) = tables.lease
                && name == context.names.lease
            {
                stored.values.push((name, vec![version, lease.end]));
            }
        }
        stored
    }

    /// Checks the written records. Call this when the batch is durable.
    pub fn check_values(&self, context: &Context<'_>) -> Result<(), Mismatch> {
        if context.view.watermarks(context.node).is_some_and(|stored| !stored.has_flushed(self.watermark)) {
            return Err("finished a batch before its watermark was durable".to_owned());
        }
        for (name, expected) in &self.values {
            if let Some(actual) = read_integers(*name, context)
                && actual != *expected
                && !self.has_fault_effect(*name, context)
            {
                return Err(format!(
                    "stored {} in record {}; the model expects {}",
                    plain(&actual),
                    name.short(),
                    plain(expected)
                ));
            }
        }
        Ok(())
    }

    /// Checks that a restart would repeat the quarantine for a damaged journal.
    pub fn check_quarantine_is_stored(&self, context: &Context<'_>) -> Result<(), Mismatch> {
        // An incomplete journal shows every peer's record as torn, even one that it never held.
        let unknown_peer = record_name("");
        let is_stored = context.view.visible_image(context.node, unknown_peer) == RecordImage::Torn;
        if is_stored || self.has_fault_effect(unknown_peer, context) {
            return Ok(());
        }
        Err("marked its journal as complete before the quarantine had ended".to_owned())
    }

    /// Checks that the removed records are gone. Files are deleted after their batch is durable, so call this
    /// when the write of the next batch begins.
    pub fn check_removed(&self, context: &Context<'_>) -> Result<(), Mismatch> {
        let has_journal = context.config.has_journal(context.node, self.life);
        let is_still_stored = |name: &&RecordName| {
            let exists = match context.view.visible_image(context.node, **name) {
                RecordImage::Whole { .. } => true,
                // An incomplete journal shows every record as torn.
                RecordImage::Torn => !has_journal,
                RecordImage::Absent => false,
            };
            exists && !self.has_fault_effect(**name, context)
        };
        match self.removed.iter().find(is_still_stored) {
            Some(name) => Err(format!("left the removed record {} on its disk", name.short())),
            None => Ok(()),
        }
    }

    /// Whether a fault has touched the record during the boot that writes the batch.
    fn has_fault_effect(&self, name: RecordName, context: &Context<'_>) -> bool {
        !context.view.effects_on(context.node, FileId::Record(name), self.life).is_empty()
    }
}

/// The integers in a record as the node would read it now, or `None` if it is absent or torn.
fn read_integers(name: RecordName, context: &Context<'_>) -> Option<Vec<u64>> {
    match context.view.visible_image(context.node, name) {
        RecordImage::Whole { value, .. } => Some(decode(&value)),
        RecordImage::Absent | RecordImage::Torn => None,
    }
}
