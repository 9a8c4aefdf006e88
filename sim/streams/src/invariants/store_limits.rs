//! `streams/store-bounds`: a store stays within its limits on records and bytes, and a running node removes
//! record files only by retirement.
//!
//! Each store is checked when its node becomes ready, and when the run ends.

use super::excuses;
use super::prelude::*;
use crate::model::specified::MAX_RECORD_BYTES;
use crate::model::store_budget::MAX_FRAME_BYTES;
use groundhog_core::invariants::{Effect, FileVersion};

/// The number of records in a store when both tables are full at their production capacity.
pub(crate) const MOST_RECORDS: u64 = 32_768;

/// A record that existed when its node became ready.
#[derive(Clone, Copy)]
struct InitialRecord {
    record: RecordName,
    /// Whether it is a receiver's record that the node could read at boot. Leases and damaged records are
    /// never retired.
    can_retire: bool,
}

/// Checks each store when its node becomes ready and when the run ends.
#[derive(Default)]
pub(crate) struct StoreLimits {
    /// `None` while the node is not ready.
    initial_records: PerNode<Option<Vec<InitialRecord>>>,
    /// The bytes by which crashes have left each store beyond its budget. An open marks the files that cause
    /// this, and batches may replace them, but the store must not grow.
    excess_bytes: PerNode<u64>,
    /// An upper bound on the bytes by which the batch that the latest crash interrupted enlarges existing records.
    /// The crash can keep that growth, and lose the removals that made room for it.
    unfinished_growth: PerNode<u64>,
}

/// Counts the record files that still exist although their streams may have been retired. A batch removes
/// such a file only after it has written the stream that takes its place in the table. A crash in between
/// leaves both files, so the store can exceed its limit by this number.
fn files_awaiting_removal(node: NodeId, now: &Now<'_>) -> u64 {
    let is_retired_file = |record: &RecordNumber| {
        now.lifespans.may_be_retired(node, Some(*record))
            && now.view.visible_image(node, now.numbers.name(*record)) != RecordImage::Absent
    };
    now.numbers.receiver_records(node).filter(is_retired_file).count() as u64
}

/// The number and size of the record files that are there only because a fault has created them or brought
/// them back.
fn added_by_faults(node: NodeId, now: &Now<'_>) -> StoreUse {
    let mut added = StoreUse::default();
    for (record, _) in now.view.visible_records(node) {
        // An open may have written the added file again, so a file with its value counts in any later boot.
        let image = now.view.visible_image(node, record);
        let mut effects = now.view.effects_on(node, FileId::Record(record), Life(0));
        effects.retain(|effect| effect.left.record() == image);
        effects.extend(now.view.effects_on(node, FileId::Record(record), now.life(node)));
        let is_addition =
            |effect: &&Effect| effect.cause.is_unavoidable() && effect.lost == FileVersion::Absent;
        if let Some(Effect { left: FileVersion::Content(content), .. }) = effects.iter().rfind(is_addition) {
            added.records += 1;
            added.bytes += content.len() as u64;
        }
    }
    added
}

/// The number of record files that a power failure has brought back, because the flush of their removal had failed.
/// A node cannot see such a file to remove it again.
fn undone_removals(node: NodeId, now: &Now<'_>) -> u64 {
    let is_undone =
        |effect: &Effect| effect.cause == EffectCause::FailedFlush && effect.lost == FileVersion::Absent;
    let records = now.view.visible_records(node).into_iter();
    let effects = records.map(|(record, _)| now.view.effects_on(node, FileId::Record(record), Life(0)));
    effects.filter(|effects| effects.iter().any(is_undone)).count() as u64
}

/// An upper bound on the size of the record files without a marker. They belong to removed records and to
/// unfinished batches.
fn unmarked_bytes(node: NodeId, now: &Now<'_>) -> u64 {
    let most_bytes = |(record, _)| match now.view.visible_image(node, record) {
        RecordImage::Whole { value, .. } => MAX_FRAME_BYTES + value.len() as u64,
        RecordImage::Absent | RecordImage::Torn => MAX_FRAME_BYTES + u64::from(MAX_RECORD_BYTES),
    };
    now.view.visible_records(node).into_iter().filter(|(_, has_marker)| !has_marker).map(most_bytes).sum()
}

fn records_of_table(node: NodeId, table: Table, now: &Now<'_>) -> u64 {
    let names = now.view.visible_records(node).into_iter().map(|(name, _)| name);
    let records = names.filter_map(|name| read_record(&now.view.visible_image(node, name)));
    records.filter(|record| record.table() == table).count() as u64
}

fn bytes_beyond_budget(node: NodeId, now: &Now<'_>) -> u64 {
    now.view.store_use(node).bytes.saturating_sub(now.plan.config.store_budget_bytes)
}

/// Checks the limits, allowing for files that await removal, that have no marker or that faults have added.
fn check_size(node: NodeId, excess_bytes: u64, now: &Now<'_>, findings: &mut Found) {
    let config = &now.plan.config;
    let capacity = u64::from(config.stream_capacity);
    // The total also counts damaged records, whose table is unknown.
    let max_records = MOST_RECORDS.min(2 * capacity);
    let budget_bytes = config.store_budget_bytes;
    let StoreUse { records, bytes } = now.view.store_use(node);
    if records <= capacity.min(max_records) && bytes <= budget_bytes {
        return;
    }
    let added = added_by_faults(node, now);
    let due_to_faults = undone_removals(node, now) + added.records;
    let retired = files_awaiting_removal(node, now);
    for (table, allowance) in [(Table::Sender, due_to_faults), (Table::Receiver, due_to_faults + retired)] {
        let count = records_of_table(node, table, now);
        if count > capacity + allowance {
            let table = table.id();
            let description =
                format!("{node} has {count} {table} records in its store; the limit is {capacity}");
            return findings.violation(node, description);
        }
    }
    if records > max_records + retired + due_to_faults {
        findings.did_wrong(node, format!("has {records} records in its store; the limit is {max_records}"));
    } else if bytes > budget_bytes + excess_bytes + unmarked_bytes(node, now) + added.bytes {
        findings.did_wrong(
            node,
            format!("has {bytes} bytes of records in its store; its budget is {budget_bytes}"),
        );
    }
}

/// Checks that each initial record still exists, unless it may have been retired. Reports each loss that a
/// fault excuses, and stops at the first one that is a violation.
fn check_kept(node: NodeId, initial_records: &[InitialRecord], now: &Now<'_>, findings: &mut Found) {
    let visible = now.view.visible_records(node);
    for &InitialRecord { record, can_retire } in initial_records {
        let is_visible = visible.binary_search_by_key(&record, |(name, _)| *name).is_ok();
        let may_be_retired = || now.lifespans.may_be_retired(node, now.numbers.of_name(node, record));
        if is_visible || (can_retire && may_be_retired()) {
            continue;
        }
        let subject = Subject::in_current_boot(node, record, now);
        // The loss is excused if a fault destroyed any existing version of the file.
        let excuse = excuses::lost_evidence(subject, now, |image| *image != RecordImage::Absent);
        let description = format!("{node} lost {}, which was still needed", now.record_title(node, record));
        findings.violation_unless_excused(excuse, node, subject, description);
        if excuse.is_none() {
            return;
        }
    }
}

impl Monitor for StoreLimits {
    reads!(World { Booted Ready Died });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => {
                let found = bytes_beyond_budget(*node, now);
                findings.reached_if(found > 0, Point::OpenBeyondBudget);
                let excess = self.excess_bytes.at(*node);
                if found > *excess {
                    *excess =
                        found.min(*excess + unmarked_bytes(*node, now) + *self.unfinished_growth.at(*node));
                }
            }
            Event::World(World::Ready { node, .. }) => {
                findings.checked();
                let excess = self.excess_bytes.at(*node);
                check_size(*node, *excess, now, findings);
                *excess = bytes_beyond_budget(*node, now).min(*excess);
                *self.unfinished_growth.at(*node) = 0;
                let can_retire = |name| {
                    let restored = now.store(*node).and_then(|store| store.open.restored.get(&name));
                    restored.is_some_and(|restored| restored.stored.table() == Table::Receiver)
                };
                let visible = now.view.visible_records(*node).into_iter();
                let records =
                    visible.map(|(record, _)| InitialRecord { record, can_retire: can_retire(record) });
                *self.initial_records.at(*node) = Some(records.collect());
            }
            // A crash may lose records that were not durable. Other invariants check what it leaves.
            Event::World(World::Died { node, .. }) => {
                let was_ready = self.initial_records.at(*node).take().is_some();
                if was_ready {
                    *self.unfinished_growth.at(*node) = now.budget.most_growth(*node);
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for node in self.initial_records.numbers() {
            if let Some(initial_records) = self.initial_records.at(node) {
                findings.checked();
                check_size(node, *self.excess_bytes.at(node), now, findings);
                check_kept(node, initial_records, now, findings);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    /// The violations if the store has this size at the end of the run.
    fn violations_at_size(bytes: u64, records: u64) -> Vec<String> {
        let mut ledger = Ledger::checking(StoreLimits::ID, Ledger::plan());
        // The restart makes the node ready. Only the stores of ready nodes are checked.
        ledger.restarted(RECEIVER);
        ledger.view.store_use = StoreUse { bytes, records };
        ledger.finish()
    }

    #[test]
    fn a_store_stays_within_its_limits() {
        // The production limits are 40 MiB and 32,768 records. The arguments are bytes and records.
        let budget_bytes = 40 << 20;
        assert_eq!(violations_at_size(budget_bytes, 32_768), Vec::<String>::new());
        assert!(violations_at_size(500, 32_769)[0].contains("32769 records"));
        assert!(violations_at_size(budget_bytes + 1, 5)[0].contains("bytes"));
    }

    #[test]
    fn one_table_may_not_use_the_room_of_the_other() {
        let mut ledger = Ledger::configured(StoreLimits::ID, |config| config.stream_capacity = 1);
        ledger.restarted(RECEIVER);
        for peer in [1, 2] {
            let lease = Image::Lease { generation: 1, ends: (RECEIVER, peer), lease_end: 63 };
            ledger.view.set_durable(RECEIVER, sender_record(RECEIVER, peer), lease);
        }
        ledger.view.store_use = StoreUse { bytes: 500, records: 2 };
        assert_eq!(ledger.finish(), ["node 3 has 2 sender records in its store; the limit is 1"]);
    }

    #[test]
    fn a_store_may_keep_the_excess_of_unmarked_files_but_may_not_grow() {
        for (marker, growth, has_passed) in
            [(Marker::Missing, 0, true), (Marker::Missing, 1, false), (Marker::Present, 0, false)]
        {
            let mut ledger = Ledger::checking(StoreLimits::ID, Ledger::plan());
            ledger.view.set_visible(RECEIVER, record(1), Image::Generation(1), marker);
            ledger.view.store_use = StoreUse { bytes: (40 << 20) + 1, records: 5 };
            ledger.restarted(RECEIVER);
            ledger.view.set_visible(RECEIVER, record(1), Image::Generation(1), Marker::Present);
            ledger.view.store_use.bytes += growth;
            assert_eq!(ledger.finish().is_empty(), has_passed);
        }
    }

    /// The receiver's store has two records: a lease, and the window of a short-lived stream. Its clock
    /// reaches `clock_ms`, and then `record` disappears. Returns the violations.
    fn violations_after_removal(record: RecordName, clock_ms: u64) -> Vec<String> {
        let mut ledger = Ledger::checking(StoreLimits::ID, Ledger::plan());
        // The receiver admits sequence 1 of a stream that is spent at `SHORT_LIVED_SPENT_MS`. Its disk then
        // gets the lease of a stream that it sends, and the window of the admitted stream.
        ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 1), HONEST, VerdictKind::First);
        ledger.view.set_durable(
            RECEIVER,
            sender_record(RECEIVER, SENDER),
            Image::Lease { generation: 1, ends: (RECEIVER, SENDER), lease_end: 63 },
        );
        ledger.view.set_durable(
            RECEIVER,
            record_of(&short_lived(SENDER, RECEIVER, 1)),
            // The window holds sequence 1, with the digest that `short_lived` derives from the tag 1.
            Image::ShortLived { generation: 1, sequences_and_tags: vec![(1, 1)] },
        );
        // The monitor notes which records exist when the node becomes ready, so restart it.
        ledger.restarted(RECEIVER);
        ledger.receiver_reads_clock_ms(clock_ms);
        ledger.view.set_durable(RECEIVER, record, Image::Absent);
        ledger.finish()
    }

    #[test]
    fn only_retirement_may_remove_a_record_file() {
        let window = record_of(&short_lived(SENDER, RECEIVER, 1));
        // The window may be retired only once the clock has passed its spent time.
        assert_eq!(violations_after_removal(window, SHORT_LIVED_SPENT_MS + 1), Vec::<String>::new());
        assert!(violations_after_removal(window, SHORT_LIVED_SPENT_MS)[0].contains("which was still needed"));
        assert!(
            violations_after_removal(sender_record(RECEIVER, SENDER), u64::MAX)[0]
                .contains("which was still needed"),
            "leases are never retired"
        );
    }
}
