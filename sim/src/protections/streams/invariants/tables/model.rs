//! The model behind `streams/tables`, which predicts each decision of one incarnation. Windows and quotas
//! have their own models, so their answers are taken as given.
//!
//! The monitor announces each admission or take as a [`Call`]. The engine then reports its side effects, such
//! as retirements, and finally its decision. The model applies the call to its own tables, and compares the
//! two outcomes as a [`Ruling`].
//!
//! A *transition* is the engine's handling of one call: a reservation, an admission or a take of mail. A
//! batch *gathers* changes until it *closes*, and is then *in flight* until it is durable or fails. A record
//! is *bad* if the node could not restore it at boot.
//!
//! A *take* hands mail from custody to the application.
//!
//! A decision *depends on* the records that it was computed from. The engine must not release a result to its
//! caller before those records are durable, because a failed batch could still undo them. The engine lists
//! them with each result, and the model keeps its own list to detect a record that the engine omits.

use super::contents::{Contents, HeldMail, Receiver, Write};
use super::dependencies::Dependencies;
use super::shares;
use crate::protections::streams::invariants::available::{CAPACITY, SPENT, UNAVAILABLE};
use crate::protections::streams::invariants::counters::{EXHAUSTED, NOT_IN_CUSTODY};
use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::invariants::stall_ends::CUSTODY_FULL;
use crate::protections::streams::model::record_format::MAX_CUSTODY_ENTRIES;
use crate::sorted::SortedSet;
use groundhog_engine::streams::TableUse;
use groundhog_engine::streams::events::{CustodyChange, Decision};
use groundhog_engine::streams::slots::CapacityLimit;
use std::fmt;

/// The most streams that one admission retires.
const MAX_RETIREMENTS: u32 = 64;

/// The violation if the engine reports on a call that was never made.
const UNREQUESTED: &str = "used its receiver table although no message had arrived for admission";

/// An admission or a take, with what the engine has reported about it so far.
pub struct Call {
    /// The node's clock at the call.
    wall: WallMs,
    /// When the call's transaction is spent.
    spent: WallMs,
    digest: [u8; 32],
    /// `None` for a take.
    introducer: Option<Introducer>,
    retirements: u32,
    expired_mails: u32,
    /// The limit that made the engine refuse a new stream.
    limit_met: Option<CapacityLimit>,
    quota_refusal: Option<&'static str>,
}

impl Call {
    pub const fn new(transaction: &Transaction, wall: WallMs, introducer: Option<Introducer>) -> Self {
        Self {
            wall,
            spent: spent(transaction),
            digest: transaction.digest,
            introducer,
            retirements: 0,
            expired_mails: 0,
            limit_met: None,
            quota_refusal: None,
        }
    }

    const fn mail(&self, record: RecordName) -> HeldMail {
        HeldMail { spent: self.spent, record, digest: self.digest }
    }
}

/// The part of a decision that the tables determine.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ruling {
    Refused(&'static str),
    OverLimit(CapacityLimit),
    /// The first sequence that was reserved.
    Reserved(u64),
    NewStream,
    KnownStream,
    Redelivered,
    Taken,
}

impl Ruling {
    /// The ruling that the engine has made.
    const fn from_decision(decision: Decision, limit_met: Option<CapacityLimit>) -> Self {
        match (decision, limit_met) {
            (Decision::Refused { .. }, Some(limit)) => Self::OverLimit(limit),
            (Decision::Refused { reason }, None) => Self::Refused(reason),
            (Decision::Reserved { first, .. }, _) => Self::Reserved(first.0),
            (Decision::Verdict { verdict: VerdictKind::First, .. }, _) => Self::NewStream,
            (Decision::Verdict { verdict: VerdictKind::Redelivered, .. }, _) => Self::Redelivered,
            (Decision::Verdict { .. }, _) => Self::KnownStream,
            (Decision::Taken { .. }, _) => Self::Taken,
        }
    }

    fn check_equals(self, expected: Self) -> Result<(), String> {
        if self == expected { Ok(()) } else { Err(format!("{self}, but should have {expected}")) }
    }
}

impl fmt::Display for Ruling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(reason) => write!(f, "refused a call as {reason}"),
            Self::OverLimit(limit) => write!(f, "refused a stream because the introducer reached {limit}"),
            Self::Reserved(sequence) => write!(f, "reserved sequence {sequence}"),
            Self::NewStream => f.write_str("started a new stream"),
            Self::KnownStream => f.write_str("used the stream's window"),
            Self::Redelivered => f.write_str("redelivered mail from custody"),
            Self::Taken => f.write_str("handed over mail from custody"),
        }
    }
}

/// The expected state of one incarnation's tables.
#[derive(Default)]
pub struct Model {
    /// The call that the next transition of the receiver table answers.
    pub call: Option<Call>,
    contents: Contents,
    bad_records: SortedSet<RecordName>,
    dependencies: Dependencies,
    /// The number of the current transition, or of the next if none is running.
    transition: u64,
    /// The value of `transition` when the latest batch closed. Once that batch is durable, so are the writes
    /// of all transitions with lower numbers.
    first_unbatched_transition: u64,
    /// The record of the stream that was added last to each table, indexed by `Table`. A refusal for lack of
    /// room depends on that record, because the table would have room again if its write were rolled back.
    newest_records: [Option<RecordName>; 2],
    /// How full the table, its shares and custody should be. `reported_usage` is what the engine last
    /// reported about the same.
    expected_usage: TableUse,
    /// The version of `contents` from which `expected_usage` was computed.
    usage_version: u64,
    reported_usage: TableUse,
}

impl Model {
    pub fn new(contents: Contents, bad_records: SortedSet<RecordName>, limits: &SlotLimits) -> Self {
        Self { expected_usage: shares::usage(&contents, limits), contents, bad_records, ..Self::default() }
    }

    /// Applies one report of the engine.
    ///
    /// An error describes a violation, as the rest of a sentence that starts with the node's name.
    pub fn check(&mut self, report: &Report<'_>, now: &Now<'_>) -> Result<(), String> {
        match report {
            Report::Own(event) => self.check_engine(event, now),
            Report::Commit(event) => self.check_commit(event),
        }
    }

    fn check_engine(&mut self, event: &EngineEvent, now: &Now<'_>) -> Result<(), String> {
        match *event {
            EngineEvent::Transition { table: Table::Sender, record, decision, .. } => {
                self.check_reservation(record, decision, now)?;
                self.transition += 1;
            }
            EngineEvent::Transition { record, decision, .. } => {
                self.check_call(Some(record), decision, now)?
            }
            EngineEvent::LinkLocal { decision, .. } => self.check_call(None, decision, now)?,
            EngineEvent::Retired { record, .. } => self.check_retirement(record)?,
            EngineEvent::LimitMet { limit, .. } => self.current_call()?.limit_met = Some(limit),
            EngineEvent::Quota { charge, .. } => self.current_call()?.quota_refusal = charge.refused,
            EngineEvent::Custody { change: CustodyChange::Expired { .. }, .. } => {
                self.current_call()?.expired_mails += 1
            }
            EngineEvent::TableUse { used } => {
                self.reported_usage = used;
                self.check_usage()?;
            }
            _ => {}
        }
        Ok(())
    }

    fn check_commit(&mut self, event: &CommitEvent<'_>) -> Result<(), String> {
        match *event {
            CommitEvent::BatchClosed { .. } => self.first_unbatched_transition = self.transition,
            CommitEvent::BatchDurable { .. } => self.contents.commit_before(self.first_unbatched_transition),
            CommitEvent::BatchFailed { undone, .. } => {
                // The engine undoes the failed batch and the batch that is gathering behind it. Together
                // they hold the most recent transitions, and `undone` is the number of those.
                let first_undone = self.transition.saturating_sub(undone.into());
                self.contents.roll_back_from(first_undone);
                (first_undone..self.transition).for_each(|transition| self.dependencies.forget(transition));
                self.newest_records = [None; 2];
            }
            CommitEvent::CallerGone { transition } => self.dependencies.forget(transition.0),
            CommitEvent::Released { transition, depends } => {
                self.dependencies.check_release(transition.0, depends)?
            }
            _ => {}
        }
        Ok(())
    }

    fn current_call(&mut self) -> Result<&mut Call, &'static str> {
        self.call.as_mut().ok_or(UNREQUESTED)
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
                Ruling::Reserved(0)
            }
        };
        if let Decision::Reserved { last, .. } = decision {
            self.write(Write::Sender(record, Some(last.0)));
        }
        self.depend_on(record);
        // The sender table has no shares, so the engine reports no limit for it.
        let limit_met = None;
        Ruling::from_decision(decision, limit_met).check_equals(expected)
    }

    fn check_retirement(&mut self, record: RecordName) -> Result<(), String> {
        let call = self.current_call()?;
        call.retirements += 1;
        if call.retirements > MAX_RETIREMENTS {
            return Err(format!("retired more than {MAX_RETIREMENTS} streams in one admission"));
        }
        let wall = call.wall;
        let stream =
            self.contents.receivers.get(&record).ok_or("retired a stream that it should not have had")?;
        if wall <= stream.spent {
            return Err(format!("retired a stream at {wall} that is needed until {}", stream.spent));
        }
        self.write(Write::Receiver(record, None));
        self.dependencies.note_retirement(self.transition);
        Ok(())
    }

    /// Checks an admission or a take. `record` is `None` if a link-local window decided.
    fn check_call(
        &mut self,
        record: Option<RecordName>,
        decision: Decision,
        now: &Now<'_>,
    ) -> Result<(), String> {
        // Usage is reported after a transition, so an omitted report shows only at the next one.
        self.check_usage()?;
        let call = self.call.take().ok_or(UNREQUESTED)?;
        let expired = self.expire_custody(call.wall);
        if call.expired_mails != expired {
            return Err(format!("expired {} mails in custody instead of {expired}", call.expired_mails));
        }
        // An admission must retire every spent stream, up to its limit.
        let is_admission = call.introducer.is_some();
        if is_admission
            && call.retirements < MAX_RETIREMENTS
            && let Some(stream) = self.contents.spent_streams(call.wall).next()
        {
            return Err(format!("did not retire a stream at {} that expired at {}", call.wall, stream.spent));
        }
        if let Some(record) = record {
            let expected = match call.introducer {
                Some(introducer) => self.admit(&call, record, introducer, decision, now),
                None => self.take(call.mail(record)),
            };
            Ruling::from_decision(decision, call.limit_met).check_equals(expected)?;
        }
        if self.usage_version != self.contents.usage_version {
            self.usage_version = self.contents.usage_version;
            self.expected_usage = shares::usage(&self.contents, &now.limits);
        }
        self.transition += 1;
        Ok(())
    }

    /// Returns the number of mails that expired.
    fn expire_custody(&mut self, wall: WallMs) -> u32 {
        let mut expired = 0;
        while let Some(&mail) = self.contents.custody.first()
            && mail.spent < wall
        {
            self.write(Write::Custody { mail, is_held: false });
            expired += 1;
        }
        expired
    }

    /// Applies a take of mail from custody, and returns the expected ruling.
    fn take(&mut self, mail: HeldMail) -> Ruling {
        self.depend_on(mail.record);
        if !self.contents.custody.contains(&mail) {
            return Ruling::Refused(NOT_IN_CUSTODY);
        }
        self.write(Write::Custody { mail, is_held: false });
        Ruling::Taken
    }

    /// Applies an admission to the model and returns the expected ruling. The checks are in their specified
    /// order.
    fn admit(
        &mut self,
        call: &Call,
        record: RecordName,
        introducer: Introducer,
        decision: Decision,
        now: &Now<'_>,
    ) -> Ruling {
        if call.wall > call.spent {
            return Ruling::Refused(SPENT);
        }
        if self.bad_records.contains(&record) {
            return Ruling::Refused(UNAVAILABLE);
        }
        // If the transaction's own stream is spent, the engine retires it first, however many others are
        // spent. Such a stream therefore counts as absent.
        let existing =
            self.contents.receivers.get(&record).copied().filter(|stream| call.wall <= stream.spent);
        if existing.is_some() {
            self.dependencies.require(self.transition, record);
        } else if let Some(limit) = self.exceeded_limit(introducer, call.wall, now) {
            self.depend_on_size(Table::Receiver);
            return Ruling::OverLimit(limit);
        }
        let is_mail = introducer == Introducer::Inbox;
        if is_mail && let Some(ruling) = self.custody_ruling(call.mail(record), now) {
            return ruling;
        }
        if let Some(reason) = call.quota_refusal {
            return Ruling::Refused(reason);
        }
        // The window has its own model, so the engine's verdict decides whether the transaction is admitted.
        if matches!(decision, Decision::Verdict { verdict, .. } if verdict.admits()) {
            // Start the stream, or extend its spent time. An existing stream keeps its introducer.
            if existing.is_none_or(|stream| stream.spent < call.spent) {
                let introducer = existing.map_or(introducer, |stream| stream.introducer);
                self.write(Write::Receiver(record, Some(Receiver { introducer, spent: call.spent })));
            }
            if is_mail {
                self.write(Write::Custody { mail: call.mail(record), is_held: true });
            }
        }
        if existing.is_some() {
            return Ruling::KnownStream;
        }
        self.newest_records[Table::Receiver as usize] = Some(record);
        Ruling::NewStream
    }

    fn exceeded_limit(&self, introducer: Introducer, wall: WallMs, now: &Now<'_>) -> Option<CapacityLimit> {
        if self.is_full(self.contents.receivers.len(), now) {
            return Some(CapacityLimit::Table { capacity: now.plan.config.stream_capacity as usize });
        }
        shares::exceeded(&self.contents, introducer, wall, &now.limits)
    }

    /// The ruling if custody decides the admission of this mail. Returns `None` if the mail is new and fits
    /// into custody.
    fn custody_ruling(&mut self, mail: HeldMail, now: &Now<'_>) -> Option<Ruling> {
        let custody = &self.contents.custody;
        if custody.contains(&mail) {
            return Some(Ruling::Redelivered);
        }
        // Custody has two limits: one for the whole node, and one for each stream's record.
        let in_record = custody.iter().filter(|other| other.record == mail.record).count();
        if custody.len() < now.plan.tuning.custody_entries.get() && in_record < MAX_CUSTODY_ENTRIES {
            return None;
        }
        // The refusal holds only if all the mail that fills custody is durable.
        for other in custody {
            self.dependencies.require(self.transition, other.record);
        }
        Some(Ruling::Refused(CUSTODY_FULL))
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
