//! The model behind `streams/tables`. It mirrors the sender table, receiver table and custody of one
//! incarnation (boot) of a node, to predict each decision of the engine. Windows and quotas have their own
//! models, so their answers are taken as given.
//!
//! This file checks reservations and follows batches. The `receiver` module checks admissions and takes. For
//! those, the invariant first stores the request in the model as a [`Call`]. The engine then reports its side
//! effects, such as retirements, and finally its decision.
//!
//! The model applies each request to its own tables, and compares the two outcomes as a [`Ruling`].

mod forgotten;
mod receiver;
mod retention;
mod ruling;

pub use forgotten::Forgotten;
pub use retention::Retention;

use super::contents::{Contents, HeldMail, Write};
use super::dependencies::Dependencies;
use super::shares;
use crate::invariants::available::{CAPACITY, UNAVAILABLE};
use crate::invariants::counters::EXHAUSTED;
use crate::invariants::prelude::*;
use groundhog_engine::store::watermark::Watermark;
use groundhog_engine::streams::tables::counters::TableUse;
use ruling::Ruling;

/// The violation if the engine reports on a call that was never made.
const UNREQUESTED: &str = "used its receiver table although no message had arrived for admission";

/// An admission or a take, with what the engine has reported about it so far.
pub struct Call {
    /// The node's clock at the call.
    wall: WallMs,
    /// When the call's transaction is spent.
    spent: WallMs,
    transaction: Transaction,
    /// `None` for a take.
    introducer: Option<Introducer>,
    /// The limit that made the engine refuse a new stream.
    limit_met: Option<CapacityLimit>,
    quota_refusal: Option<&'static str>,
    /// The sizes of the receiver table and of custody before the call.
    streams_before: usize,
    mails_before: usize,
    /// Whether it has retired its own stream, whose window may have been in the way.
    has_restarted_stream: bool,
}

impl Call {
    pub const fn new(transaction: &Transaction, wall: WallMs, introducer: Option<Introducer>) -> Self {
        Self {
            wall,
            spent: spent(transaction),
            transaction: *transaction,
            introducer,
            limit_met: None,
            quota_refusal: None,
            streams_before: 0,
            mails_before: 0,
            has_restarted_stream: false,
        }
    }

    const fn mail(&self, record: RecordName) -> HeldMail {
        HeldMail { spent: self.spent, record, digest: self.transaction.digest }
    }
}

/// The expected state of one incarnation's tables.
#[derive(Default)]
pub struct Model {
    /// The call that the next transition of the receiver table answers.
    call: Option<Call>,
    contents: Contents,
    forgotten: Forgotten,
    retention: Retention,
    /// The watermark when the latest batch closed.
    batch_watermark: Watermark,
    /// Whether the disk has been full since the latest batch ended.
    pub has_lacked_space: bool,
    bad_records: SortedSet<RecordName>,
    dependencies: Dependencies,
    /// The number of the current transition, or of the next if none is running.
    transition: u64,
    /// The number of spent streams that the current transition has removed.
    retirements: u32,
    /// The value of `transition` when the latest batch closed. Once that batch is durable, so are the writes
    /// of all transitions with lower numbers.
    first_unbatched_transition: u64,
    /// The record of the stream that was added last to each table, indexed by `Table`. A refusal for lack of
    /// room depends on that record, because the table would have room again if its write were rolled back.
    newest_records: [Option<RecordName>; 2],
    /// How full the receiver table, its introducers' shares and custody should be.
    expected_usage: TableUse,
    /// The version of `contents` from which `expected_usage` was computed.
    usage_version: u64,
    /// How full the engine last reported them to be.
    reported_usage: TableUse,
}

impl Model {
    pub fn new(
        contents: Contents,
        forgotten: Forgotten,
        retention: Retention,
        bad_records: SortedSet<RecordName>,
        limits: &SlotLimits,
    ) -> Self {
        Self {
            expected_usage: shares::usage(&contents, limits),
            contents,
            forgotten,
            retention,
            bad_records,
            ..Self::default()
        }
    }

    pub fn begin_call(&mut self, call: Option<Call>) {
        self.call = call.map(|call| {
            self.contents.set_clock(call.wall);
            Call {
                streams_before: self.contents.receivers.len(),
                mails_before: self.contents.custody.len(),
                ..call
            }
        });
    }

    /// Applies one report of the engine.
    ///
    /// An error describes a violation, as the rest of a sentence that starts with the node's name.
    pub fn check(&mut self, node: NodeId, report: &Report<'_>, now: &Now<'_>) -> Result<(), String> {
        match report {
            Report::Own(event) => self.check_engine(node, event, now),
            Report::Commit(event) => self.check_commit(node, event, now),
        }
    }

    fn check_engine(&mut self, node: NodeId, event: &EngineEvent, now: &Now<'_>) -> Result<(), String> {
        match *event {
            EngineEvent::Transition { table: Table::Sender, record, decision, .. } => {
                self.check_reservation(record, decision, now)?;
                self.end_transition();
            }
            EngineEvent::Transition { record, decision, .. } => {
                self.check_call(Some(record), decision, now)?
            }
            // Link-local traffic has an in-memory window and no record.
            EngineEvent::LinkLocal { decision, .. } => self.check_call(None, decision, now)?,
            EngineEvent::Retired { stream, record, .. } => {
                self.check_retirement(node, &stream, record, now)?
            }
            EngineEvent::LimitMet { limit, .. } => self.current_call()?.limit_met = Some(limit),
            EngineEvent::Quota { charge, .. } => self.current_call()?.quota_refusal = charge.refused,
            EngineEvent::Custody { stream, digest, change: CustodyChange::Expired { spent }, .. } => {
                let mail = HeldMail { spent, record: record_name_of(Table::Receiver, &stream), digest };
                self.check_expiry(node, mail, now)?;
            }
            EngineEvent::TableUse { used } => {
                self.reported_usage = used;
                self.update_expected_usage(now);
                self.check_usage()?;
            }
            _ => {}
        }
        Ok(())
    }

    fn check_commit(&mut self, node: NodeId, event: &CommitEvent<'_>, now: &Now<'_>) -> Result<(), String> {
        match *event {
            CommitEvent::BatchClosed { .. } => {
                self.first_unbatched_transition = self.transition;
                self.batch_watermark = self.forgotten.watermark;
            }
            CommitEvent::BatchDurable { .. } => {
                self.contents.commit_before(self.first_unbatched_transition);
                if now.view.watermarks(node).is_some_and(|stored| !stored.has_flushed(self.batch_watermark)) {
                    return Err("finished a batch before its watermark was durable".to_owned());
                }
                self.check_deletions(node, now)?;
            }
            CommitEvent::BatchFailed { undone, .. } => {
                // The engine undoes the failed batch and the batch that is gathering behind it. Together
                // they hold the most recent transitions, and `undone` is the number of those.
                let first_undone = self.transition.saturating_sub(undone.into());
                self.contents.roll_back_from(first_undone);
                (first_undone..self.transition).for_each(|transition| self.dependencies.forget(transition));
                self.newest_records = [None; 2];
                self.check_deletions(node, now)?;
            }
            // The caller has stopped waiting, so there is no release to check.
            CommitEvent::CallerGone { transition } => self.dependencies.forget(transition.0),
            CommitEvent::Released { transition, depends } => {
                self.dependencies.check_release(transition.0, depends)?
            }
            _ => {}
        }
        Ok(())
    }

    fn check_deletions(&mut self, node: NodeId, now: &Now<'_>) -> Result<(), String> {
        if !std::mem::take(&mut self.has_lacked_space) {
            return Ok(());
        }
        forgotten::check_deleted_records(&self.contents, node, now)
    }

    fn current_call(&mut self) -> Result<&mut Call, &'static str> {
        self.call.as_mut().ok_or(UNREQUESTED)
    }

    /// The node's clock during the current transition, which has no [`Call`] if it is a reservation.
    fn wall(&self, node: NodeId, now: &Now<'_>) -> WallMs {
        let of_call = self.call.as_ref().map(|call| call.wall);
        now.view.wall_clock(node, now.at).or(of_call).unwrap_or_default()
    }

    const fn end_transition(&mut self) {
        self.transition += 1;
        self.retirements = 0;
    }

    /// Recomputes the expected usage if custody or the streams of an introducer have changed.
    fn update_expected_usage(&mut self, now: &Now<'_>) {
        if self.usage_version != self.contents.usage_version {
            self.usage_version = self.contents.usage_version;
            self.expected_usage = shares::usage(&self.contents, &now.limits);
        }
    }

    fn write(&mut self, write: Write) {
        self.contents.write(self.transition, write);
    }

    /// Notes that the current decision was computed from a record, if the record exists.
    fn depend_on(&mut self, record: RecordName) {
        if self.contents.senders.contains_key(&record) || self.contents.receivers.contains_key(&record) {
            self.dependencies.require(self.transition, record);
        }
    }

    /// Notes that the current decision depends on the table's size, and therefore on its newest record.
    fn depend_on_size(&mut self, table: Table) {
        if let Some(newest) = self.newest_records[table as usize] {
            self.depend_on(newest);
        }
    }

    /// Each bad record counts towards the capacity of both tables.
    fn is_full(&self, streams: usize, now: &Now<'_>) -> bool {
        streams + self.bad_records.len() >= now.plan.config.stream_capacity as usize
    }

    /// Checks that a reservation continues its stream, starts a new one at 0, or is rightly refused.
    fn check_reservation(
        &mut self,
        record: RecordName,
        decision: Decision,
        now: &Now<'_>,
    ) -> Result<(), String> {
        // The sender table maps each record to the last sequence that was reserved in its stream.
        let expected = match self.contents.senders.get(&record) {
            Some(last) => last.checked_add(1).map_or(Ruling::Refused(EXHAUSTED), Ruling::Reserved),
            None if self.bad_records.contains(&record) => Ruling::Refused(UNAVAILABLE),
            None if self.is_full(self.contents.senders.len(), now) => {
                self.depend_on_size(Table::Sender);
                Ruling::Refused(CAPACITY)
            }
            None => {
                self.newest_records[Table::Sender as usize] = Some(record);
                self.forgotten.start_sender(record);
                Ruling::Reserved(0)
            }
        };
        if let Decision::Reserved { last, .. } = decision {
            self.write(Write::Sender(record, Some(last.0)));
        }
        self.depend_on(record);
        // The sender table has no shares, so the engine reports no limit for it.
        Ruling::from_decision(decision, None).check_equals(expected)
    }

    fn check_usage(&self) -> Result<(), String> {
        if self.reported_usage == self.expected_usage {
            return Ok(());
        }
        let describe = |TableUse { streams, fullest_slot, pool, inbox, own, custody }| {
            format!(
                "streams {streams}, fullest slot {fullest_slot}, pool {pool}, inbox {inbox}, own {own}, custody {custody}"
            )
        };
        Err(format!(
            "reported its usage as ({}) instead of ({})",
            describe(self.reported_usage),
            describe(self.expected_usage)
        ))
    }
}
