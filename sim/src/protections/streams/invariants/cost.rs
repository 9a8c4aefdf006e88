//! `commit/cost`: a node does only the disk work that its batches need, and does it without delay.
//!
//! When a batch closes, this invariant computes its *allowance*: the disk operations that its records and
//! their marker files need. Each operation that completes is deducted from it.
//!
//! An error from a `check` method describes a violation, as the rest of a sentence that starts with the
//! node's name.

use super::budget_refusals::BudgetRefusals;
use super::prelude::*;
use crate::plan::DiskOperation;
use crate::protections::streams::model::specified::{BATCH_LIMIT, CONCURRENT_FILES, MAX_RECORD_BYTES};
use groundhog_engine::streams::events::{CustodyChange, Decision};

/// The engine's reason for refusing a call because the gathering batch is full.
const OVERLOADED: &str = "overloaded";

/// The disk operations that the latest batch may still use.
#[derive(Default)]
struct Allowance {
    creates: u64,
    writes: u64,
    flushes: u64,
    renames: u64,
    removes: u64,
    directory_flushes: u64,
}

#[derive(Default)]
struct Gathering {
    /// When it got its first record.
    first_record_at: Option<SimTime>,
    records: FxHashSet<RecordName>,
    /// The number of transitions, including those that wait only for the batch in flight.
    transitions: u32,
}

/// The batches of one incarnation, and the disk operations that they may still use.
#[derive(Default)]
pub struct NodeCost {
    /// Whether the node has opened its store. Operations before that need no allowance.
    is_ready: bool,
    /// After a disk error, cleaning up and repairing markers may create, rename and remove more files.
    had_disk_error: bool,
    /// Whether each record that this incarnation has written or removed exists now.
    record_exists: FxHashMap<RecordName, bool>,
    gathering: Gathering,
    /// The records of the batch in flight and of failed batches. After a failure, the next batch may write
    /// them again.
    unsettled: FxHashSet<RecordName>,
    allowance: Allowance,
    /// Whether the batch in flight has flushed the directory. The batch is then durable, so the engine must
    /// return its results at once, before it uses the disk again.
    has_flushed_directory: bool,
    /// One more than the highest number of a completed disk operation. Operations are numbered as they start,
    /// so when a batch closes on an idle disk, this is the number of the batch's first operation.
    next_operation: u64,
    /// Operations with a number below this must be creates. A batch writes its first `CONCURRENT_FILES` files
    /// concurrently, so it must start all their creates before any write.
    only_creates_below: u64,
    /// When the latest disk operation completed.
    last_disk_answer_at: SimTime,
    /// Whether any batch of this boot may have reached its limit. From then on, the node may refuse calls as
    /// overloaded.
    was_full: bool,
    /// Checks that a batch fails without a disk error only if it may exceed the store's byte budget.
    budget_refusals: BudgetRefusals,
}

/// Checks the disk operations and the timing of each node's batches.
pub type Cost = PerNode<NodeCost>;

impl NodeCost {
    /// Adds a changed record to the gathering batch.
    fn stage(&mut self, record: RecordName, at: SimTime) {
        self.gathering.first_record_at.get_or_insert(at);
        self.gathering.records.insert(record);
    }

    /// Tracks the gathering batch, and checks that only a call that changes something writes a record.
    fn check_engine(&mut self, event: &EngineEvent, at: SimTime) -> Result<(), String> {
        match *event {
            EngineEvent::Retired { record, .. } => self.stage(record, at),
            // When mail in custody expires, the next batch may write its record, but no batch has to start.
            EngineEvent::Custody { stream, change: CustodyChange::Expired { .. }, .. } => {
                self.gathering.records.insert(record_name_of(Table::Receiver, &stream));
            }
            EngineEvent::Transition { record, staged, decision, .. } => {
                self.gathering.transitions += 1;
                if staged.is_some() {
                    self.stage(record, at);
                    if changes_nothing(decision) {
                        return Err(format!("wrote a record for a call that changed nothing: {decision}"));
                    }
                }
            }
            EngineEvent::LinkLocal { .. } => self.gathering.transitions += 1,
            _ => {}
        }
        // The unsettled records count too, because the next batch may have to write them again.
        let record_count = self.gathering.records.len() + self.unsettled.len();
        self.was_full |= self.gathering.transitions >= BATCH_LIMIT || record_count >= BATCH_LIMIT as usize;
        Ok(())
    }

    /// Checks the records and timing of a batch that has closed, and computes its allowance. `records` has
    /// the length of each new value, or `None` for a removal.
    fn check_closed_batch(
        &mut self,
        node: NodeId,
        records: &[(RecordName, Option<u32>)],
        transitions: u32,
        now: &Now<'_>,
    ) -> Result<(), String> {
        let mut gathering = std::mem::take(&mut self.gathering);
        let mut unchanged_record = None;
        let mut allowance = Allowance { directory_flushes: 1, ..Allowance::default() };
        for &(record, bytes) in records {
            if !gathering.records.remove(&record) && !self.unsettled.contains(&record) {
                unchanged_record = Some(record);
            }
            // A record that this boot has not changed yet exists if the boot restored it from the store.
            let was_restored =
                || now.store(node).is_some_and(|store| store.open.restored.contains_key(&record));
            let will_exist = bytes.is_some();
            let existed = self.record_exists.insert(record, will_exist).unwrap_or_else(was_restored);
            if will_exist {
                // A new record also gets a marker.
                allowance.creates += if existed { 1 } else { 2 };
                allowance.writes += 1;
            } else {
                // The record and its marker.
                allowance.removes += 2;
            }
        }
        allowance.flushes = allowance.writes;
        allowance.renames = allowance.writes;
        // The batch must open its first files together, so it begins with one create for each of them.
        self.only_creates_below = self.next_operation + allowance.writes.min(CONCURRENT_FILES);
        self.allowance = allowance;
        self.unsettled.extend(records.iter().map(|(record, _)| *record));

        if let Some(record) = unchanged_record {
            return Err(format!("wrote {}, which no call had changed", now.record_title(node, record)));
        }
        let mut value_lengths = records.iter().filter_map(|(_, bytes)| *bytes);
        if let Some(bytes) = value_lengths.find(|bytes| *bytes > MAX_RECORD_BYTES) {
            return Err(format!("wrote a record of {bytes} bytes, but the limit is {MAX_RECORD_BYTES}"));
        }
        if transitions > BATCH_LIMIT {
            return Err(format!("put {transitions} calls into one batch, but the limit is {BATCH_LIMIT}"));
        }
        // The batch should have started as soon as it had a record and the disk was free.
        match gathering.first_record_at.map(|first_record_at| first_record_at.max(self.last_disk_answer_at)) {
            Some(due) if due < now.at => {
                Err(format!("left its disk idle from {due} while a batch was waiting"))
            }
            _ => Ok(()),
        }
    }

    /// Deducts a completed disk operation from the allowance.
    fn check_operation(&mut self, number: u64, operation: DiskOperation) -> Result<(), String> {
        if number < self.only_creates_below && operation != DiskOperation::Create && !self.had_disk_error {
            return Err("did not start the files of a batch concurrently".to_owned());
        }
        if self.has_flushed_directory {
            return Err("used its disk between a batch's directory flush and the batch's results".to_owned());
        }
        let allowance = &mut self.allowance;
        let remaining = match operation {
            DiskOperation::Create | DiskOperation::Rename | DiskOperation::Remove if self.had_disk_error => {
                return Ok(());
            }
            DiskOperation::Create => &mut allowance.creates,
            DiskOperation::Write => &mut allowance.writes,
            DiskOperation::Flush => &mut allowance.flushes,
            DiskOperation::Rename => &mut allowance.renames,
            DiskOperation::Remove => &mut allowance.removes,
            DiskOperation::FlushDirectory => &mut allowance.directory_flushes,
            // A running node has no allowance for anything else, such as reads.
            _ => &mut 0,
        };
        let excess = || format!("did one more {} operation than its latest batch needs", operation.id());
        *remaining = remaining.checked_sub(1).ok_or_else(excess)?;
        Ok(())
    }

    /// Applies one event of `node`.
    fn check(
        &mut self,
        node: NodeId,
        event: &Event<'_>,
        now: &Now<'_>,
        findings: &mut Found,
    ) -> Result<(), String> {
        match *event {
            Event::World(World::Booted { .. }) => *self = Self::default(),
            Event::World(World::Ready { .. }) => self.is_ready = true,
            Event::World(World::DiskAnswered { number, operation, error, .. }) => {
                self.next_operation = self.next_operation.max(number + 1);
                self.last_disk_answer_at = now.at;
                self.had_disk_error |= error.is_some();
                if self.is_ready {
                    if error.is_some() {
                        self.budget_refusals.disk_failed();
                    }
                    findings.checked();
                    self.check_operation(number, operation)?;
                    self.has_flushed_directory =
                        operation == DiskOperation::FlushDirectory && error.is_none();
                }
            }
            Event::Engine { event: Report::Own(event), .. } => self.check_engine(&event, now.at)?,
            Event::Engine { event: Report::Commit(event), .. } => match event {
                CommitEvent::BatchClosed { records, transitions, .. } => {
                    findings.checked();
                    self.budget_refusals.batch_closed(records);
                    self.check_closed_batch(node, records, transitions, now)?;
                }
                CommitEvent::BatchDurable { .. } => {
                    self.unsettled.clear();
                    // The results are due at the instant at which the directory flush completed.
                    if std::mem::take(&mut self.has_flushed_directory) && self.last_disk_answer_at < now.at {
                        return Err(format!(
                            "delayed the results of a batch that was durable at {}",
                            self.last_disk_answer_at
                        ));
                    }
                }
                CommitEvent::BatchFailed { .. } => {
                    self.gathering = Gathering::default();
                    self.has_flushed_directory = false;
                    // It is unknown which of these records and their markers exist. Treating them as new
                    // allows the next batch to create their markers.
                    self.record_exists.extend(self.unsettled.iter().map(|record| (*record, false)));
                    self.budget_refusals.batch_failed(node, now)?;
                }
                _ => {}
            },
            Event::Seen(
                Observed::Answered { answer: Answer::Refused(OVERLOADED), .. }
                | Observed::ReserveAnswered { refusal: Some(OVERLOADED), .. },
            ) => {
                findings.checked();
                if !self.was_full {
                    return Err(format!(
                        "refused a call as overloaded before a batch had {BATCH_LIMIT} entries"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

const fn changes_nothing(decision: Decision) -> bool {
    match decision {
        Decision::Refused { .. } => true,
        Decision::Verdict { verdict, .. } => !verdict.admits(),
        Decision::Reserved { .. } | Decision::Taken { .. } => false,
    }
}

impl Monitor for Cost {
    reads!(
        World { Booted Ready DiskAnswered }
        Seen { Answered ReserveAnswered }
        Engine { Transition LinkLocal Retired Custody }
        Commit { BatchClosed BatchDurable BatchFailed }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let node = match *event {
            Event::World(World::Booted { node, .. } | World::Ready { node, .. }) => node,
            Event::World(World::DiskAnswered { node, .. }) => node,
            Event::Seen(Observed::Answered { node, .. } | Observed::ReserveAnswered { node, .. }) => node,
            Event::Engine { node, .. } => node,
            _ => return,
        };
        if let Err(mistake) = self.at(node).check(node, event, now, findings) {
            findings.violation(node, format!("{node} {mistake}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        Ledger, RECEIVER, RETRANSMITTED, SENDER, first_admission, first_transaction, receiver_record,
    };
    use DiskOperation::{Create, Flush, FlushDirectory, Read, Rename, Write};

    /// The violations of one batch with a new record, which starts after `delay_us` and performs
    /// `operations`.
    fn violations_of_batch(delay_us: u64, operations: &[DiskOperation]) -> Vec<String> {
        let node = NodeId(RECEIVER);
        let life = Life(0);
        let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
        ledger.event(&Event::World(World::Ready { node, life }));
        // The admission gives batch 1 its first record, so the batch is due at once.
        ledger.engine_reported(RECEIVER, first_admission());
        // By default, each event advances the fake ledger's time, which would count as a delay.
        ledger.stop_time();
        ledger.wait_us(delay_us);
        let records = &[(receiver_record(SENDER, RECEIVER), Some(100))];
        ledger.engine_reported(
            RECEIVER,
            Report::Commit(CommitEvent::BatchClosed { batch: BatchNumber(1), transitions: 1, records }),
        );
        for (number, &operation) in (0..).zip(operations) {
            let answer =
                World::DiskAnswered { node, life, number, operation, bytes: 0, error: None, injected: false };
            ledger.event(&Event::World(answer));
            if operation == FlushDirectory {
                ledger.batch_durable(RECEIVER, BatchNumber(1));
            }
        }
        ledger.finish()
    }

    #[test]
    fn a_batch_may_not_use_more_operations_than_it_needs() {
        // A new record's marker is created last, once the directory flush has made the record durable.
        let needed = [Create, Write, Flush, Rename, FlushDirectory, Create];
        assert_eq!(violations_of_batch(0, &needed), Vec::<String>::new());
        for extra in [Create, Write, Flush, Rename, FlushDirectory, Read] {
            let violations = violations_of_batch(0, &[&needed[..], &[extra]].concat());
            assert!(violations.len() == 1 && violations[0].contains("did one more"), "{violations:?}");
        }
    }

    #[test]
    fn a_batch_may_not_wait_while_the_disk_is_idle() {
        let delay_us = 1;
        assert!(violations_of_batch(delay_us, &[])[0].contains("left its disk idle"));
    }

    #[test]
    fn only_a_full_batch_justifies_an_overloaded_refusal() {
        let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
        // No batch has any entry yet. How the transaction arrived is irrelevant.
        ledger.answered(RECEIVER, &first_transaction(), RETRANSMITTED, Answer::Refused(OVERLOADED));
        assert_eq!(ledger.finish(), ["node 3 refused a call as overloaded before a batch had 65536 entries"]);
    }
}
