//! Part of `commit/cost`: on a healthy disk, a batch fails if and only if it does not fit the store's byte budget.
//!
//! The monitor in `cost.rs` keeps one `BudgetRefusals` per node, and passes it disk errors and batches. When
//! a batch fails, it computes an upper bound on the size that the store would have had afterwards. When one is
//! durable, it measures that size.

use super::prelude::*;
use crate::model::store_budget::MAX_FRAME_BYTES;
use groundhog_core::invariants::FileVersion;

/// What is needed to judge the next batch of one incarnation.
#[derive(Default)]
pub(super) struct BudgetRefusals {
    /// The records of the latest batch, with the length of each new value, or `None` for a removal.
    records: Vec<(RecordName, Option<u32>)>,
    had_disk_error: bool,
    /// An upper bound on the store's size, which saves measuring a store that is far from its budget.
    most_bytes: Option<u64>,
    /// The store's size before the latest batch, if that may exceed the budget.
    bytes_before: Option<u64>,
}

impl BudgetRefusals {
    pub(super) fn disk_failed(&mut self) {
        self.had_disk_error = true;
    }

    pub(super) fn batch_closed(
        &mut self,
        node: NodeId,
        records: &[(RecordName, Option<u32>)],
        now: &Now<'_>,
    ) {
        self.records.clear();
        self.records.extend(records);
        let lengths = records.iter().filter_map(|(_, length)| *length);
        let most_growth: u64 = lengths.map(|length| u64::from(length) + MAX_FRAME_BYTES).sum();
        let budget_bytes = now.budget.bytes(node).unwrap_or(u64::MAX);
        let safe_bound = self.most_bytes.filter(|bytes| bytes + most_growth <= budget_bytes);
        let bytes = safe_bound.unwrap_or_else(|| now.view.store_use(node).bytes);
        self.most_bytes = Some(bytes + most_growth);
        self.bytes_before = (bytes + most_growth > budget_bytes).then_some(bytes);
    }

    /// The node's budget, unless a disk error or damage may have made the store's own count of its bytes differ
    /// from its files.
    fn checkable_budget(&self, node: NodeId, now: &Now<'_>) -> Option<u64> {
        let is_healthy = !self.had_disk_error && now.view.effects(node, now.life(node)).is_empty();
        if is_healthy { now.budget.bytes(node) } else { None }
    }

    /// Checks that the durable batch has kept the store within its budget, or has not enlarged it.
    pub(super) fn batch_durable(&self, node: NodeId, now: &Now<'_>) -> Result<(), String> {
        let Some(bytes_before) = self.bytes_before else { return Ok(()) };
        let Some(budget_bytes) = self.checkable_budget(node, now) else { return Ok(()) };
        let mut bytes = now.view.store_use(node).bytes;
        // The files of removed records are unlinked only after the batch.
        for (record, _) in self.records.iter().filter(|(_, length)| length.is_none()) {
            let lengths = now.view.surviving_versions(node, FileId::Record(*record)).into_iter();
            let lengths = lengths.map(|version| match version {
                FileVersion::Content(content) => content.len() as u64,
                _ => 0,
            });
            bytes = bytes.saturating_sub(lengths.max().unwrap_or(0));
        }
        if bytes > budget_bytes.max(bytes_before) {
            return Err(format!("wrote a batch that enlarged its store to {bytes} of {budget_bytes} bytes"));
        }
        Ok(())
    }

    /// Checks that the failed batch may have exceeded the budget.
    ///
    /// An error describes the violation, as the rest of a sentence that starts with the node's name.
    pub(super) fn batch_failed(&self, node: NodeId, now: &Now<'_>) -> Result<(), String> {
        let Some(budget_bytes) = self.checkable_budget(node, now) else { return Ok(()) };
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
    use crate::invariants::cost::Cost;
    use crate::invariants::fake::*;
    use crate::model::store_budget::OpenedWithBudget;
    use groundhog_engine::host::observe::Step;

    /// A batch with one new value of 100 bytes has closed, in a store with a budget of 10,000.
    fn with_closed_batch(used_bytes: u64) -> Ledger {
        let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
        ledger.observe(RECEIVER, &OpenedWithBudget(10_000));
        ledger.view.store_use = StoreUse { bytes: used_bytes, records: 5 };
        ledger.step_reported(RECEIVER, Step::Gathering);
        // The admission starts batch 1.
        ledger.engine_reported(RECEIVER, first_admission());
        // `commit/cost` also requires a batch to start at once, so let no time pass before it closes.
        ledger.stop_time();
        let records = &[(receiver_record(SENDER, RECEIVER), Some(100))];
        let closed = CommitEvent::BatchClosed { batch: BatchNumber(1), transitions: 1, records };
        ledger.commit_reported(RECEIVER, closed);
        ledger
    }

    fn after_failed_batch(free_bytes: u64) -> Vec<String> {
        let mut ledger = with_closed_batch(10_000 - free_bytes);
        ledger.batch_failed(RECEIVER, BatchNumber(1), 1);
        ledger.finish()
    }

    #[test]
    fn a_durable_batch_may_not_take_the_store_beyond_its_budget() {
        for (bytes_before, bytes_after, violations) in
            [(9_950, 10_000, 0), (9_950, 10_001, 1), (10_500, 10_500, 0)]
        {
            let mut ledger = with_closed_batch(bytes_before);
            ledger.view.store_use.bytes = bytes_after;
            let durable = CommitEvent::BatchDurable { batch: BatchNumber(1) };
            ledger.commit_reported(RECEIVER, durable);
            assert_eq!(ledger.finish().len(), violations);
        }
    }

    #[test]
    fn a_batch_that_fits_the_budget_may_not_fail_on_a_healthy_disk() {
        // With 99 free bytes the value does not fit, so the batch may fail. With room for the value and the
        // largest file overhead, it may not.
        assert_eq!(after_failed_batch(99), Vec::<String>::new());
        assert!(after_failed_batch(100 + MAX_FRAME_BYTES)[0].contains("leaves at most 10000 of 10000 bytes"));
    }
}
