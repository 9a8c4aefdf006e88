//! Part of `streams/store-bounds`: on a healthy disk, a batch fails only if it does not fit the store's byte budget.

use super::prelude::*;

/// The most that a record's file holds besides its value.
const MAX_FRAME_BYTES: u64 = 404;

/// What is needed to judge the next failed batch of one incarnation.
#[derive(Default)]
pub(super) struct BudgetRefusals {
    /// The records that the latest batch writes, with the length of each new value.
    writes: Vec<(RecordName, u32)>,
    has_met_error: bool,
}

impl BudgetRefusals {
    pub(super) fn disk_failed(&mut self) {
        self.has_met_error = true;
    }

    pub(super) fn batch_closed(&mut self, records: &[(RecordName, Option<u32>)]) {
        self.writes.clear();
        self.writes.extend(records.iter().filter_map(|&(record, length)| Some((record, length?))));
    }

    pub(super) fn batch_failed(&self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        // After an error or damage, the files no longer show how much the store believes that it holds.
        if self.has_met_error || !now.view.effects(node, now.life(node)).is_empty() {
            return;
        }
        let Some(budget) = now.budget.bytes(node) else { return };
        found.checked();
        let mut required = now.view.store_use(node).bytes;
        for &(record, length) in &self.writes {
            required += u64::from(length);
            match now.view.visible_image(node, record) {
                RecordImage::Whole { value, .. } => required -= value.len() as u64,
                RecordImage::Absent | RecordImage::Torn => required += MAX_FRAME_BYTES,
            }
        }
        if required <= budget {
            let saw = format!(
                "{node} failed a batch without a disk error, although it needs at most {required} of {budget} bytes"
            );
            found.broken(node, saw);
        }
    }
}
