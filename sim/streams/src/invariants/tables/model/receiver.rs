//! Predicts the decisions of the receiver table: admissions, retirements, and takes of mail from custody.
//!
//! Each call is applied to the model's own tables, which yields the expected `Ruling`.
//!
//! The model also notes the records that the ruling depends on.

use super::ruling::Ruling;
use super::{Call, Model, UNREQUESTED};
use crate::invariants::available::{FORGOTTEN, SPENT, UNAVAILABLE};
use crate::invariants::counters::NOT_IN_CUSTODY;
use crate::invariants::prelude::*;
use crate::invariants::stall_ends::CUSTODY_FULL;
use crate::invariants::tables::contents::{HeldMail, Receiver, Write};
use crate::invariants::tables::shares;
use crate::model::record_format::MAX_CUSTODY_ENTRIES;

/// The most streams that one admission retires.
const MAX_RETIREMENTS: u32 = 64;

/// The fewest that it retires if more are spent. With only one, a table of spent streams would never shrink.
const MIN_RETIREMENTS: u32 = 2;

impl Model {
    /// Checks that the current transition may retire the stream of `record`, and removes it from the model.
    pub(super) fn check_retirement(
        &mut self,
        node: NodeId,
        key: &StreamKey,
        record: RecordName,
        now: &Now<'_>,
    ) -> Result<(), String> {
        let wall = self.wall(node, now);
        self.retirements += 1;
        if self.retirements > MAX_RETIREMENTS {
            return Err(format!("retired more than {MAX_RETIREMENTS} streams in one call (SWEPT_AT_A_TIME)"));
        }
        let stream =
            *self.contents.receivers.get(&record).ok_or("retired a stream that it should not have had")?;
        if wall <= stream.spent {
            return Err(format!("retired a stream at {wall} that is needed until {}", stream.spent));
        }
        let may_be_in_the_way =
            |call: &&mut Call| call.transaction.stream == *key && call.transaction.sequence.0 <= stream.high;
        if let Some(call) = self.call.as_mut().filter(may_be_in_the_way) {
            call.has_restarted_stream = true;
        } else if !self.may_remove(node, stream.spent, now) {
            return Err(format!("retired a stream at {wall} during its retention, although it had room"));
        }
        self.forgotten.retire(key, stream);
        self.write(Write::Receiver(record, None));
        self.dependencies.note_retirement(self.transition, record);
        Ok(())
    }

    /// Whether the current call may remove what was spent at this time: after the retention, or to make room in the
    /// table or in the store's budget.
    fn may_remove(&mut self, node: NodeId, spent: WallMs, now: &Now<'_>) -> bool {
        self.retention.note_call(self.wall(node, now), now);
        let needs_room = |call: &Call| {
            let records = call.streams_before + self.contents.senders.len() + self.bad_records.len();
            self.is_full(call.streams_before, now)
                || now.budget.may_be_tight(node, records, call.mails_before)
        };
        self.retention.is_over(spent) || self.call.as_ref().is_some_and(needs_room)
    }

    /// Checks an admission or a take. `record` is `None` if a link-local window decided.
    pub(super) fn check_call(
        &mut self,
        record: Option<RecordName>,
        decision: Decision,
        now: &Now<'_>,
    ) -> Result<(), String> {
        // The engine reports its usage after a transition, so an omitted report shows only at the next one.
        self.check_usage()?;
        let call = self.call.take().ok_or(UNREQUESTED)?;
        self.retention.note_call(call.wall, now);
        self.check_no_spent_mail_remains(&call, decision, now)?;
        self.check_no_spent_stream_remains(&call, now)?;
        if let Some(record) = record {
            // Only an admission has an introducer.
            let expected = match call.introducer {
                Some(introducer) => self.admit(&call, record, introducer, decision, now),
                None => self.take(call.mail(record)),
            };
            Ruling::from_decision(decision, call.limit_met).check_equals(expected)?;
        }
        self.update_expected_usage(now);
        self.end_transition();
        Ok(())
    }

    /// Whether the current admission is a copy of mail in custody that has arrived over a connection.
    pub fn meets_mail_in_custody(&self, record: RecordName) -> bool {
        self.call.as_ref().is_some_and(|call| {
            call.introducer.is_some_and(|introducer| introducer != Introducer::Inbox)
                && self.contents.custody.contains(&call.mail(record))
        })
    }

    /// Counts the coverage points that the current admission reaches by leaving spent streams in the table. Call this
    /// before its decision is checked.
    pub fn count_leftover_streams(&self, record: RecordName, now: &Now<'_>, found: &mut Found) {
        let Some(Call { introducer: Some(introducer), .. }) = self.call else { return };
        if self.retirements < MAX_RETIREMENTS || self.contents.spent_streams().next().is_none() {
            return;
        }
        found.reached(Point::RetirementsAtLimit);
        if self.contents.receivers.contains_key(&record)
            || self.exceeded_limit(record, introducer, now).is_some()
        {
            return;
        }
        let mut with_spent = self.contents.charged.clone();
        self.contents
            .spent_streams()
            .for_each(|stream| *with_spent.entry(stream.introducer).or_default() += 1);
        match shares::exceeded_by(&with_spent, introducer, &now.limits) {
            Some(CapacityLimit::Pool { .. }) => found.reached(Point::SpentFillPool),
            Some(CapacityLimit::Claim { .. }) => found.reached(Point::SpentFillClaim),
            _ => {}
        }
    }

    /// An admission must retire streams whose retention has ended, but may choose where to stop.
    fn check_no_spent_stream_remains(&self, call: &Call, now: &Now<'_>) -> Result<(), String> {
        let is_admission = call.introducer.is_some();
        if is_admission
            && self.retirements < MIN_RETIREMENTS
            && let Some(stream) = self.contents.spent_streams().next()
            && self.retention.is_overdue(stream.spent, call.wall, now)
        {
            return Err(format!("did not retire a stream at {} that expired at {}", call.wall, stream.spent));
        }
        Ok(())
    }

    /// Checks that a mail may expire from custody, and removes it from the model. Any call may do that.
    pub(super) fn check_expiry(&mut self, node: NodeId, mail: HeldMail, now: &Now<'_>) -> Result<(), String> {
        let wall = self.wall(node, now);
        if !self.contents.custody.contains(&mail) {
            return Err("expired a mail that it should not have had in custody".to_owned());
        }
        if wall <= mail.spent {
            return Err(format!("expired a mail at {wall} that is needed until {}", mail.spent));
        }
        let limit = now.plan.config.options.custody_entries.get().min(MAX_CUSTODY_ENTRIES);
        let needs_room = |call: &Call| {
            let is_new_mail = call.introducer == Some(Introducer::Inbox) && call.wall <= call.spent;
            call.has_restarted_stream || (is_new_mail && call.mails_before >= limit)
        };
        if !self.call.as_ref().is_some_and(needs_room) && !self.may_remove(node, mail.spent, now) {
            return Err(format!("expired a mail at {wall} during its retention, although it had room"));
        }
        self.write(Write::Custody { mail, is_held: false });
        Ok(())
    }

    /// Spent mail must not take the room of new mail.
    fn check_no_spent_mail_remains(
        &self,
        call: &Call,
        decision: Decision,
        now: &Now<'_>,
    ) -> Result<(), String> {
        if call.introducer == Some(Introducer::Inbox)
            && let Some(mail) = self.contents.custody.first()
            && mail.spent < call.wall
            && (decision == (Decision::Refused { reason: CUSTODY_FULL })
                || self.retention.is_overdue(mail.spent, call.wall, now))
        {
            return Err(format!("kept a mail in custody at {} that expired at {}", call.wall, mail.spent));
        }
        Ok(())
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
        let is_spent = call.wall > call.spent;
        // If both reasons are true, the engine may report either.
        if self.bad_records.contains(&record)
            && !(is_spent && decision == Decision::Refused { reason: SPENT })
        {
            return Ruling::Refused(UNAVAILABLE);
        }
        if is_spent {
            return Ruling::Refused(SPENT);
        }
        let is_mail = introducer == Introducer::Inbox;
        if self.forgotten.covers(call, &self.contents)
            && !(is_mail && self.contents.custody.contains(&call.mail(record)))
        {
            return Ruling::Refused(FORGOTTEN);
        }
        // A spent stream counts as absent.
        let existing =
            self.contents.receivers.get(&record).copied().filter(|stream| call.wall <= stream.spent);
        if existing.is_some() {
            self.dependencies.require(self.transition, record);
        } else if let Some(limit) = self.exceeded_limit(record, introducer, now) {
            // There would be room if the newest stream were rolled back, so the refusal depends on its
            // record.
            self.depend_on_size(Table::Receiver);
            return Ruling::OverLimit(limit);
        }
        if is_mail && let Some(ruling) = self.custody_ruling(call.mail(record), now) {
            return ruling;
        }
        if let Some(reason) = call.quota_refusal {
            return Ruling::Refused(reason);
        }
        // The window has its own model, so the engine's verdict decides whether the transaction is admitted.
        if matches!(decision, Decision::Verdict { verdict, .. } if verdict.admits()) {
            let Transaction { issued, sequence, .. } = call.transaction;
            let admitted = Receiver { introducer, spent: call.spent, issued, high: sequence.0 };
            self.start_or_extend_stream(record, existing, admitted);
            if is_mail {
                self.write(Write::Custody { mail: call.mail(record), is_held: true });
            }
        }
        if existing.is_some() {
            return Ruling::KnownStream;
        }
        // Later refusals for lack of room depend on this record.
        self.newest_records[Table::Receiver as usize] = Some(record);
        Ruling::NewStream
    }

    /// Starts the stream as `admitted`, or extends it. An existing stream keeps its introducer.
    fn start_or_extend_stream(&mut self, record: RecordName, existing: Option<Receiver>, admitted: Receiver) {
        let stream = match existing {
            // A spent stream that is not retired yet leaves its window to the new one.
            None => match self.contents.receivers.get(&record) {
                Some(spent) => Receiver {
                    issued: spent.issued.max(admitted.issued),
                    high: spent.high.max(admitted.high),
                    ..admitted
                },
                None => admitted,
            },
            Some(Receiver { introducer, spent, issued, high }) => Receiver {
                introducer,
                spent: spent.max(admitted.spent),
                issued: issued.max(admitted.issued),
                high: high.max(admitted.high),
            },
        };
        self.write(Write::Receiver(record, Some(stream)));
    }

    /// Spent streams must give way to a new one.
    fn exceeded_limit(
        &self,
        record: RecordName,
        introducer: Introducer,
        now: &Now<'_>,
    ) -> Option<CapacityLimit> {
        let others =
            self.contents.receivers.len() - usize::from(self.contents.receivers.contains_key(&record));
        let can_retire_more =
            self.retirements < MIN_RETIREMENTS && self.contents.spent_streams().next().is_some();
        if self.is_full(others, now) && !can_retire_more {
            return Some(CapacityLimit::Table { capacity: now.plan.config.stream_capacity as usize });
        }
        shares::exceeded_by(&self.contents.charged, introducer, &now.limits)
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
        if custody.len() < now.plan.config.options.custody_entries.get() && in_record < MAX_CUSTODY_ENTRIES {
            return None;
        }
        // The refusal holds only if all the mail that fills custody is durable.
        for other in custody {
            self.dependencies.require(self.transition, other.record);
        }
        Some(Ruling::Refused(CUSTODY_FULL))
    }
}
