//! Compares the disk with the model after each batch.

use super::tables::Tables;
use super::{Context, Mismatch};
use crate::invariants::{FileId, RecordImage};
use crate::program::prelude::*;
use crate::protections::guard::format::{decode, regime_tag};
use groundhog_engine::host::observe::RecordName;

/// What the latest batch must leave on the disk.
pub(super) struct StoredRecords {
    life: Life,
    values: Vec<(RecordName, Vec<u64>)>,
    removed: Vec<RecordName>,
}

impl StoredRecords {
    pub fn of_batch(
        records: &[(RecordName, Option<u32>)],
        tables: &Tables,
        life: Life,
        context: &Context<'_>,
    ) -> Self {
        let version = context.config.record_version(context.node, life).into();
        let mut stored = Self { life, values: Vec::new(), removed: Vec::new() };
        for &(name, length) in records {
            if length.is_none() {
                stored.removed.push(name);
            } else if let Some(peer) = tables.peers.get(&name) {
                stored.values.push((name, vec![version, regime_tag(peer.status.regime), peer.highest()]));
            } else if let Some(lease) = tables.lease
                && name == context.names.own
            {
                stored.values.push((name, vec![version, lease.end]));
            }
        }
        stored
    }

    /// Call this when the batch is durable.
    pub fn check_values(&self, context: &Context<'_>) -> Result<(), Mismatch> {
        for (name, expected) in &self.values {
            if let Some(actual) = read(*name, context)
                && actual != *expected
                && !self.has_fault_effect(*name, context)
            {
                return Err(format!(
                    "stored {actual:?} in record {}; the model expects {expected:?}",
                    name.short()
                ));
            }
        }
        Ok(())
    }

    /// Files are deleted after their batch is durable, so call this when the next one closes.
    pub fn check_removed(&self, context: &Context<'_>) -> Result<(), Mismatch> {
        let is_left =
            |name: &&RecordName| read(**name, context).is_some() && !self.has_fault_effect(**name, context);
        match self.removed.iter().find(is_left) {
            Some(name) => Err(format!("left the removed record {} on its disk", name.short())),
            None => Ok(()),
        }
    }

    fn has_fault_effect(&self, name: RecordName, context: &Context<'_>) -> bool {
        !context.view.effects_on(context.node, FileId::Record(name), self.life).is_empty()
    }
}

fn read(name: RecordName, context: &Context<'_>) -> Option<Vec<u64>> {
    match context.view.visible_image(context.node, name) {
        RecordImage::Whole { value, .. } => Some(decode(&value)),
        RecordImage::Absent | RecordImage::Torn => None,
    }
}
