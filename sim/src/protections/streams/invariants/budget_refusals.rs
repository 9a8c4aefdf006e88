//! Part of `commit/cost`: on a healthy disk, a batch fails only if it does not fit the store's byte budget.
//!
//! The monitor in `cost.rs` keeps one `BudgetRefusals` per node, and passes it disk errors and batches. When
//! a batch fails, it computes an upper bound on the size that the store would have had afterwards.

use super::prelude::*;
use crate::protections::streams::model::store_budget::MAX_FRAME_BYTES;

/// What is needed to judge the next failed batch of one incarnation.
#[derive(Default)]
pub(super) struct BudgetRefusals {
    /// The records of the latest batch, with the length of each new value, or `None` for a removal.
    records: Vec<(RecordName, Option<u32>)>,
    had_disk_error: bool,
}

impl BudgetRefusals {
    pub(super) fn disk_failed(&mut self) {
        self.had_disk_error = true;
    }

    pub(super) fn batch_closed(&mut self, records: &[(RecordName, Option<u32>)]) {
        self.records.clear();
        self.records.extend(records);
    }

    /// Checks that the failed batch may have exceeded the budget.
    ///
    /// An error describes the violation, as the rest of a sentence that starts with the node's name.
    pub(super) fn batch_failed(&self, node: NodeId, now: &Now<'_>) -> Result<(), String> {
        // After a disk error or damage, the store's own count of its bytes may differ from its files, so the
        // failure cannot be judged.
        let has_fault_changed_files = || !now.view.effects(node, now.life(node)).is_empty();
        if self.had_disk_error || has_fault_changed_files() {
            return Ok(());
        }
        let Some(budget_bytes) = now.budget.bytes(node) else { return Ok(()) };
        let used_bytes = now.view.store_use(node).bytes;
        let mut required_bytes = used_bytes;
        for &(record, length) in &self.records {
            let new_length = length.map_or(0, u64::from);
            if new_length + MAX_FRAME_BYTES > budget_bytes {
                // This record alone may exceed the budget.
                return Ok(());
            }
            required_bytes += new_length;
            match now.view.visible_image(node, record) {
                RecordImage::Whole { value, .. } => required_bytes -= value.len() as u64,
                _ if length.is_some() => required_bytes += MAX_FRAME_BYTES,
                _ => {}
            }
        }
        // A store beyond its budget may keep its size.
        if required_bytes <= budget_bytes.max(used_bytes) {
            return Err(format!(
                "failed a batch without a disk error, although it leaves at most {required_bytes} of {budget_bytes} bytes"
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::cost::Cost;
    use crate::protections::streams::invariants::fake::{
        Ledger, RECEIVER, SENDER, first_admission, receiver_record,
    };
    use crate::protections::streams::model::store_budget::OpenedWithBudget;
    use groundhog_engine::host::observe::Step;

    /// The violations if a batch with one new value of 100 bytes fails while the store has `free_bytes` left.
    fn after_failed_batch(free_bytes: u64) -> Vec<String> {
        let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
        ledger.observe(RECEIVER, &OpenedWithBudget(10_000));
        ledger.view.store_use = StoreUse { bytes: 10_000 - free_bytes, records: 5 };
        ledger.step_reported(RECEIVER, Step::Gathering);
        // The admission starts batch 1.
        ledger.engine_reported(RECEIVER, first_admission());
        // `commit/cost` also requires a batch to start at once, so let no time pass before it closes.
        ledger.stop_time();
        let records = &[(receiver_record(SENDER, RECEIVER), Some(100))];
        let closed = CommitEvent::BatchClosed { batch: BatchNumber(1), transitions: 1, records };
        ledger.engine_reported(RECEIVER, Report::Commit(closed));
        ledger.batch_failed(RECEIVER, BatchNumber(1), 1);
        ledger.finish()
    }

    #[test]
    fn a_batch_that_fits_the_budget_may_not_fail_on_a_healthy_disk() {
        // With 99 free bytes the value does not fit, so the batch may fail. With room for the value and the
        // largest file overhead, it may not.
        assert_eq!(after_failed_batch(99), Vec::<String>::new());
        assert!(after_failed_batch(100 + MAX_FRAME_BYTES)[0].contains("leaves at most 10000 of 10000 bytes"));
    }
}
