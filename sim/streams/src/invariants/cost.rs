//! `commit/cost`: a node does only the disk work that its batches need, and does it without delay.
//!
//! When a batch closes, this invariant computes its *allowance*: the disk operations that its records and
//! their marker files need. Each operation that completes is deducted from it.
//!
//! An error from a `check` method describes a violation, as the rest of a sentence that starts with the
//! node's name.

use super::allowance::{Allowance, BatchSize};
use super::budget_refusals::BudgetRefusals;
use super::open_cost::OpenCost;
use super::prelude::*;
use crate::model::specified::{BATCH_LIMIT, CONCURRENT_FILES, MAX_RECORD_BYTES};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::window::Digest;
use std::ops::Range;

/// The engine's reason for refusing a call because the gathering batch is full.
const OVERLOADED: &str = "overloaded";

#[derive(Default)]
struct Gathering {
    /// When it got its first record.
    first_record_at: Option<SimTime>,
    records: FxHashSet<RecordName>,
    /// The number of transitions that wait for it.
    transitions: u32,
    /// An upper bound on the records that it takes over from failed batches.
    repairs: usize,
    /// Whether the engine has reported the step at which a plan can crash it while it gathers.
    is_reported: bool,
}

impl Gathering {
    /// Counts a transition. While there is nothing to write, a transition does not wait for this batch.
    fn join(&mut self) {
        if !self.records.is_empty() || self.repairs > 0 {
            self.transitions += 1;
        }
    }

    fn is_full(&self) -> bool {
        self.transitions >= BATCH_LIMIT || self.records.len() + self.repairs >= BATCH_LIMIT as usize
    }
}

/// The batches of one incarnation, and the disk operations that they may still use.
#[derive(Default)]
pub struct NodeCost {
    /// Whether the node has opened its store. Operations before that need no allowance.
    is_ready: bool,
    open: OpenCost,
    /// The records that are known to exist with their markers.
    existing: FxHashSet<RecordName>,
    gathering: Gathering,
    /// The records of the batch in flight and of failed batches. After a failure, the next batch may write
    /// them again.
    unsettled: FxHashSet<RecordName>,
    allowance: Allowance,
    /// When the batch in flight flushed the directory. Unless the batch has failed, the engine must return its
    /// results at that instant.
    flushed_at: Option<SimTime>,
    /// One more than the highest number of a completed disk operation. Operations are numbered as they start,
    /// so when a batch closes on an idle disk, this is the number of the batch's first operation.
    next_operation: u64,
    /// The operations that must be creates. A batch writes its first files concurrently, so it must start all
    /// their creates before it writes one of them.
    first_creates: Range<u64>,
    /// When the latest disk operation completed.
    last_disk_answer_at: SimTime,
    /// When a full batch last stopped gathering.
    full_until: Option<SimTime>,
    /// The number of unanswered arrivals that found the gathering batch full, by digest.
    arrived_while_full: FxHashMap<Digest, u32>,
    /// When each unanswered reservation was requested. No event shows when it reaches the engine.
    reserving_since: FxHashMap<MessageId, SimTime>,
    /// Checks that a batch fails without a disk error if and only if it would exceed the store's byte budget.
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

    /// Ends the gathering batch, because it has closed or was rolled back.
    fn take_gathering(&mut self, at: SimTime) -> Gathering {
        if self.gathering.is_full() {
            self.full_until = Some(at);
        }
        std::mem::take(&mut self.gathering)
    }

    /// Follows admissions and reservations, and checks that one which is refused as overloaded has met a full
    /// batch.
    fn check_call(&mut self, event: &Observed, findings: &mut Found) -> Result<(), String> {
        let (is_overloaded, met_full_batch) = match *event {
            Observed::Arrived { transaction, .. } if self.gathering.is_full() => {
                *self.arrived_while_full.entry(transaction.digest).or_default() += 1;
                return Ok(());
            }
            Observed::Answered { transaction, answer: Answer::Refused(OVERLOADED), .. } => {
                let arrivals = self.arrived_while_full.entry(transaction.digest).or_default();
                let met_full_batch = *arrivals > 0;
                *arrivals = arrivals.saturating_sub(1);
                (true, met_full_batch)
            }
            Observed::ReserveAnswered { message, refusal, .. } => {
                let since = self.reserving_since.remove(&message).unwrap_or(SimTime(0));
                let was_full_meanwhile = self.full_until.is_some_and(|until| until >= since);
                (refusal == Some(OVERLOADED), was_full_meanwhile || self.gathering.is_full())
            }
            _ => return Ok(()),
        };
        if is_overloaded {
            findings.checked();
            findings.reached(Point::CallsOfBatch);
            if !met_full_batch {
                return Err(format!(
                    "refused a call as overloaded before its batch had {BATCH_LIMIT} entries"
                ));
            }
        }
        Ok(())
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
                if staged.is_some() {
                    self.stage(record, at);
                }
                self.gathering.join();
                if staged.is_some() && changes_nothing(decision) {
                    return Err(format!("wrote a record for a call that changed nothing: {decision}"));
                }
            }
            EngineEvent::LinkLocal { .. } => self.gathering.join(),
            _ => {}
        }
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
        let mut gathering = self.take_gathering(now.at);
        let mut unchanged_record = None;
        let mut size = BatchSize::default();
        for &(record, bytes) in records {
            if !gathering.records.remove(&record) && !self.unsettled.contains(&record) {
                unchanged_record = Some(record);
            }
            if bytes.is_some() {
                size.new += u64::from(self.existing.insert(record) || now.may_be_freed(node, record));
                size.written += 1;
            } else {
                self.existing.remove(&record);
                size.removed += 1;
            }
        }
        let first_files = size.written.min(concurrent_files(&now.plan));
        self.first_creates = self.next_operation..self.next_operation + first_files;
        self.allowance.batch_closed(size);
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
        if gathering.first_record_at.is_some() && !gathering.is_reported {
            return Err("gathered a batch without reporting that crash point".to_owned());
        }
        // The batch should have started as soon as it had a record and the disk was free.
        match gathering.first_record_at.map(|first_record_at| first_record_at.max(self.last_disk_answer_at)) {
            Some(due) if due < now.at => {
                Err(format!("left its disk idle from {due} while a batch was waiting"))
            }
            _ => Ok(()),
        }
    }

    fn note_space(&mut self, error: Option<DiskErrorKind>) {
        if error == Some(DiskErrorKind::NoSpace) {
            self.allowance.disk_full((self.existing.len() + self.unsettled.len()) as u64);
        }
    }

    /// Follows an operation for a watermark that is not durable yet, which needs no allowance.
    fn follow_watermark_call(&mut self, operation: DiskOperation, error: Option<DiskErrorKind>) {
        self.note_space(error);
        if error.is_some() {
            self.allowance.note_result(operation, error);
        }
    }

    /// Checks a completed disk operation, and deducts it from the allowance.
    fn check_operation(
        &mut self,
        number: u64,
        operation: DiskOperation,
        error: Option<DiskErrorKind>,
        at: SimTime,
    ) -> Result<(), String> {
        self.note_space(error);
        let is_early_flush = self.allowance.is_early_flush(operation);
        let deducted = self.allowance.deduct(operation, error);
        let must_create = self.first_creates.contains(&number) && !self.allowance.is_repairing();
        if must_create && operation != DiskOperation::Create && !is_early_flush {
            if number > self.first_creates.start {
                return Err("did not start the files of a batch concurrently".to_owned());
            }
            // The note may come first.
            self.first_creates = number + 1..self.first_creates.end + 1;
        }
        let is_final_flush =
            operation == DiskOperation::FlushDirectory && !is_early_flush && !self.allowance.lacks_space;
        if is_final_flush && error.is_none() {
            self.flushed_at.get_or_insert(at);
        }
        deducted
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
            Event::World(World::Booted { .. }) => {
                *self = Self { open: std::mem::take(&mut self.open), ..Self::default() };
            }
            Event::World(World::Ready { .. }) => {
                self.is_ready = true;
                if now.store(node).is_some_and(|store| store.has_lacked_space) {
                    self.allowance.open_lacked_space();
                }
                self.existing
                    .extend(now.store(node).into_iter().flat_map(|store| store.open.restored.keys()));
                let exceeds_one_read = self.existing.len() as u64 > concurrent_files(&now.plan);
                findings.reached_if(exceeds_one_read, Point::FilesOfOpen);
            }
            Event::World(World::Intended { message, .. }) => _ = self.reserving_since.insert(message, now.at),
            Event::World(World::DiskAnswered { number, operation, error, .. }) => {
                self.next_operation = self.next_operation.max(number + 1);
                self.last_disk_answer_at = now.at;
                if self.is_ready {
                    // A refused batch removes its temporary files, although it has created none.
                    if error.is_some_and(|kind| {
                        (operation, kind) != (DiskOperation::Remove, DiskErrorKind::NotFound)
                    }) {
                        self.budget_refusals.disk_failed();
                    }
                    findings.checked();
                    if now.view.watermarks(node).is_some_and(|watermarks| watermarks.is_latest_call) {
                        self.follow_watermark_call(operation, error);
                    } else {
                        self.check_operation(number, operation, error, now.at)?;
                    }
                }
            }
            Event::Engine { event: Report::Own(event), .. } => self.check_engine(&event, now.at)?,
            Event::Engine { event: Report::Commit(event), .. } => match event {
                CommitEvent::BatchClosed { records, transitions, .. } => {
                    findings.checked();
                    let written = records.iter().filter(|(_, bytes)| bytes.is_some()).count();
                    findings.reached_if(written as u64 > concurrent_files(&now.plan), Point::FilesOfBatch);
                    self.budget_refusals.batch_closed(node, records, now);
                    self.check_closed_batch(node, records, transitions, now)?;
                }
                CommitEvent::BatchDurable { .. } => {
                    self.unsettled.clear();
                    self.allowance.batch_durable();
                    self.budget_refusals.batch_durable(node, now)?;
                    if let Some(due) = self.flushed_at.take()
                        && due < now.at
                    {
                        return Err(format!("delayed the results of a batch that was durable at {due}"));
                    }
                }
                CommitEvent::Step { step: Step::Gathering, .. } => self.gathering.is_reported = true,
                CommitEvent::BatchFailed { .. } => {
                    self.allowance.batch_failed();
                    self.take_gathering(now.at);
                    self.gathering.repairs = self.unsettled.len();
                    self.flushed_at = None;
                    // It is unknown which of these records and their markers exist. Treating them as new
                    // allows the next batch to create their markers.
                    for record in &self.unsettled {
                        self.existing.remove(record);
                    }
                    self.budget_refusals.batch_failed(node, now)?;
                }
                _ => {}
            },
            Event::Seen(ref event) => self.check_call(event, findings)?,
            _ => {}
        }
        Ok(())
    }
}

/// The number of files that the plan's machines let a batch write at once.
fn concurrent_files(plan: &Plan) -> u64 {
    let configured = plan.disk_model().and_then(|model| model.concurrent_files);
    configured.map_or(CONCURRENT_FILES, |files| files.get() as u64)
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
        World { Booted Ready PowerLost DiskAnswered Intended }
        Seen { Arrived Answered ReserveAnswered }
        Engine { Transition LinkLocal Retired Custody }
        Commit { Step BatchClosed BatchDurable BatchFailed }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let node = match *event {
            Event::World(World::Booted { node, .. } | World::Ready { node, .. }) => node,
            Event::World(World::DiskAnswered { node, .. } | World::Intended { node, .. }) => node,
            Event::World(World::PowerLost { node, .. }) | Event::Seen(Observed::Arrived { node, .. }) => node,
            Event::Seen(Observed::Answered { node, .. } | Observed::ReserveAnswered { node, .. }) => node,
            Event::Engine { node, .. } => node,
            _ => return,
        };
        let cost = self.at(node);
        let results = [cost.open.check(node, event, now), cost.check(node, event, now, findings)];
        for mistake in results.into_iter().filter_map(Result::err) {
            findings.did_wrong(node, mistake);
        }
    }
}

#[cfg(test)]
#[path = "cost_tests.rs"]
mod tests;
