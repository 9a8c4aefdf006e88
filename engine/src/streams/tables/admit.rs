//! Admission: the window's verdict, the origin's quota and the limits on new streams.
//!
//! The steps run in this order, so that only admitted transactions use quota:
//!
//! 1. Retire spent streams. The caller does this, with `sweep`.
//! 2. Refuse a stream whose record is bad, and a transaction that is spent.
//! 3. Pass a link-local transaction to its link's window.
//! 4. Redeliver mail that is in custody, and refuse any other transaction that the watermark covers.
//! 5. Check a new stream against the table's capacity and its introducer's share. A spent stream counts as new.
//! 6. Check new mail against the custody limit.
//! 7. Get the window's verdict.
//! 8. Charge the quota.
//! 9. Stage the record.
//!
//! A refusal is not returned before the record that justifies it is durable.

use super::state::Undo;
use super::{ReceiverStream, RecordId, RecordKey, Tables, TransitionOutcome, error_outcome, refusal_outcome};
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::host::observe::RecordName;
use crate::streams::custody::HeldDelivery;
use crate::streams::error::{AdmitError, Refusal};
use crate::streams::events::Decision;
use crate::streams::key::{StreamKey, Table};
use crate::streams::link_local::{Link, Treatment};
use crate::streams::quota::{QuotaCharge, QuotaError, payer};
use crate::streams::record::{CustodyEntry, Introducer};
use crate::streams::slots::{CapacityLimit, Charges};
use crate::streams::window::{Digest, Verdict, Window};
use crate::units::{MonotonicNs, Sequence, WallMs};

/// A transaction at admission.
pub struct ArrivingTransaction<'a> {
    pub stream: &'a StreamKey,
    pub sequence: Sequence,
    pub digest: &'a Digest,
    /// The length of its data, which is charged to the byte quota.
    pub data_bytes: u64,
    /// When it was signed, by its origin's clock.
    pub issued: WallMs,
    /// When it can no longer be delivered.
    pub spent: WallMs,
    pub introducer: Introducer,
    /// Whether it is link-local, and whether it counts against its origin's message rate.
    pub treatment: Treatment<'a>,
    /// The wall clock, read under the lock so that readings follow admission order unless the clock steps
    /// back.
    pub now: WallMs,
    /// The quota's clock, read under the lock so that no bucket sees it go backwards.
    pub monotonic_now: MonotonicNs,
}

type AdmissionOutcome = TransitionOutcome<Verdict, AdmitError>;

/// The result of charging a transaction to its origin's quota.
struct QuotaCheck {
    /// The attempt, for the admission's event. `None` if the node has no quota.
    charge: Option<QuotaCharge>,
    /// Whether the quota allows the transaction.
    result: Result<(), QuotaError>,
}

impl ArrivingTransaction<'_> {
    /// The custody entry for this transaction.
    pub const fn held_delivery(&self) -> HeldDelivery {
        let Self { stream, sequence, digest, spent, .. } = *self;
        HeldDelivery { stream: *stream, entry: CustodyEntry { sequence, digest: *digest, spent } }
    }
}

impl Tables {
    /// Decides a transaction's verdict, and admits it if the verdict dispatches. Call `sweep` first, so that
    /// spent streams make room for it.
    pub fn admit(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> AdmissionOutcome {
        let ArrivingTransaction { stream, sequence, spent, now, .. } = *arriving;
        let is_spent = now > spent;
        // A spent transaction is reported as spent even if its stream's record is bad.
        let checks_record = !is_spent || self.config.bugs.has(Bug::BadRecordFailsTheStore);
        if checks_record
            && let Some((record, refusal)) = self.refuse_if_unavailable(Table::Receiver, stream, staging)
        {
            return refusal_outcome(Some(record), refusal);
        }
        // The transaction may have become spent since it was verified. Its stream may then be retired
        // already, and no window would detect a replay, so refuse it.
        if is_spent {
            self.increment_counter(|counters| &mut counters.spent, staging);
            let error = AdmitError::Spent { stream: *stream, sequence, spent, now };
            let record = RecordId::new(Table::Receiver, stream).key.name;
            return error_outcome(Some(record), error.id(), error);
        }
        let receiver = self.receivers.get(stream);
        let is_redelivery = || receiver.is_some_and(|receiver| self.is_redelivery(receiver, arriving));
        match arriving.treatment.link_local {
            Some(link) => self.admit_link_local(link, arriving, staging),
            // A window proves nothing here, because its stream may have been retired and started again.
            None if self.may_be_forgotten(arriving) && !is_redelivery() => {
                self.increment_counter(|counters| &mut counters.spent, staging);
                let error = AdmitError::Forgotten { stream: *stream, sequence };
                error_outcome(Some(RecordId::new(Table::Receiver, stream).key.name), error.id(), error)
            }
            None if receiver.is_some_and(|receiver| !self.is_spent(receiver, now)) => {
                self.admit_to_existing_stream(arriving, staging)
            }
            None => self.admit_to_new_stream(arriving, staging),
        }
    }

    /// Whether the window of `stream` would admit a transaction with this sequence.
    pub fn fits_window(&self, stream: &StreamKey, sequence: Sequence) -> bool {
        let Some(receiver) = self.receivers.get(stream) else { return true };
        sequence >= receiver.window.retained_min() && receiver.window.accepted(sequence).is_none()
    }

    /// The digests that the window and the custody of `stream` have at this sequence.
    pub fn digests_at(&self, stream: &StreamKey, sequence: Sequence) -> impl Iterator<Item = Digest> {
        self.receivers.get(stream).into_iter().flat_map(move |receiver| {
            let in_custody = receiver.custody.iter().filter(move |entry| entry.sequence == sequence);
            receiver
                .window
                .accepted(sequence)
                .copied()
                .into_iter()
                .chain(in_custody.map(|entry| entry.digest))
        })
    }

    /// Admission to an existing stream.
    fn admit_to_existing_stream(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> AdmissionOutcome {
        let receiver = &self.receivers[arriving.stream];
        let key = receiver.record_id.key;
        let spent = receiver.spent;
        if self.is_redelivery(receiver, arriving) {
            staging.depend_on(key);
            self.increment_counter(|counters| &mut counters.custody.redelivered, staging);
            return verdict_outcome(Some(key.name), arriving, Verdict::Redelivered);
        }
        if let Err(refusal) = self.check_custody_room(arriving, staging) {
            staging.depend_on(key);
            return refusal_outcome(Some(key.name), refusal);
        }
        let receiver = self.receivers.get_mut(arriving.stream).expect("the stream is in the table");
        let (verdict, undo) = receiver.window.observe(arriving.sequence, arriving.digest);
        // There is no undo if the window refused the transaction as a replay, a fork or stale.
        let Some(window_undo) = undo else {
            return self.refuse_by_window(key, verdict, arriving, staging);
        };
        let QuotaCheck { charge, result } = self.charge_quota(arriving, staging);
        let receiver = self.receivers.get_mut(arriving.stream).expect("the stream is in the table");
        if let Err(error) = result {
            // The quota refused what the window had accepted, and a refusal must leave the window unchanged.
            receiver.window.undo(&window_undo);
            staging.depend_on(key);
            return TransitionOutcome { charge, ..refusal_outcome(Some(key.name), error.into()) };
        }
        let issued_before = receiver.issued;
        staging.stage(
            key,
            Undo::Admitted { stream: key.stream, window_undo, spent_before: spent, issued_before },
        );
        receiver.issued = issued_before.max(arriving.issued);
        // A stream is spent only when all its transactions are, so keep the later of the stream's previous
        // spent time and the new transaction's. `spent_index` needs no update here: it checks a stream's
        // actual spent time before it offers the stream for retirement.
        receiver.spent = spent.max(arriving.spent);
        self.spent_times.replace(receiver.introducer, spent, receiver.spent);
        // Without this bug, a stream stays charged to the introducer of its first transaction.
        if self.config.bugs.has(Bug::ExistingStreamRecharged)
            && let Some(receiver) = self.remove_receiver(arriving.stream)
        {
            self.insert_receiver(Box::new(ReceiverStream { introducer: arriving.introducer, ..*receiver }));
        }
        // This does nothing unless the transaction is mail.
        self.take_into_custody(key, arriving, staging);
        TransitionOutcome {
            charge,
            staged: Some(staging.batch()),
            ..verdict_outcome(Some(key.name), arriving, verdict)
        }
    }

    /// Counts and returns a verdict with which the window of the stream `key` refused the transaction.
    fn refuse_by_window(
        &mut self,
        key: RecordKey,
        verdict: Verdict,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> AdmissionOutcome {
        staging.depend_on(key);
        self.count_verdict(verdict, staging);
        let bug_charges_refusals = self.config.bugs.has(Bug::RejectionChargesQuota);
        let charge = if bug_charges_refusals { self.charge_quota(arriving, staging).charge } else { None };
        TransitionOutcome { charge, ..verdict_outcome(Some(key.name), arriving, verdict) }
    }

    /// Admission that creates a stream, or renews a spent one. That keeps its window, which a clock that is set back
    /// needs again.
    fn admit_to_new_stream(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> AdmissionOutcome {
        let ArrivingTransaction { stream, sequence, digest, introducer, spent, issued, .. } = *arriving;
        let record_id = RecordId::new(Table::Receiver, stream);
        let key = record_id.key;
        if let Err(limit) = self.check_room_for_new_stream(arriving) {
            self.increment_counter(move |counters| counters.stream_capacity_exceeded.at(limit), staging);
            // The refusal waits until the streams that fill the table are durable, because a failed batch
            // could remove them.
            self.depend_on_stream_count(Table::Receiver, staging);
            let refusal = Refusal::StreamCapacityExceeded { stream: *stream, introducer, limit };
            return refusal_outcome(Some(key.name), refusal);
        }
        if let Err(refusal) = self.check_custody_room(arriving, staging) {
            return refusal_outcome(Some(key.name), refusal);
        }
        let QuotaCheck { charge, result } = self.charge_quota(arriving, staging);
        if let Err(error) = result {
            return TransitionOutcome { charge, ..refusal_outcome(Some(key.name), error.into()) };
        }
        let mut receiver = Box::new(ReceiverStream {
            record_id,
            window: Window::first(sequence, *digest),
            custody: Vec::new(),
            introducer,
            spent,
            issued,
            indexed_time: spent,
        });
        if let Some(previous) = self.remove_receiver(stream) {
            receiver.window.clone_from(&previous.window);
            let (verdict, _) = receiver.window.observe(sequence, digest);
            assert!(verdict.kind().admits(), "the sweep retires a spent stream whose window is in the way");
            receiver.custody.clone_from(&previous.custody);
            receiver.issued = issued.max(previous.issued);
            staging.stage(key, Undo::Renewed(previous));
        }
        self.insert_receiver(receiver);
        self.stage_new_stream(key, staging);
        self.take_into_custody(key, arriving, staging);
        TransitionOutcome {
            charge,
            staged: Some(staging.batch()),
            ..verdict_outcome(Some(key.name), arriving, Verdict::First)
        }
    }

    /// Uses the link's window instead of the stream's. No slot is charged and nothing is written.
    fn admit_link_local(
        &mut self,
        link: &Link,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> AdmissionOutcome {
        let (verdict, undo) = link.observe(arriving.sequence, arriving.digest);
        let Some(window_undo) = undo else {
            self.count_verdict(verdict, staging);
            return verdict_outcome(None, arriving, verdict);
        };
        let QuotaCheck { charge, result } = self.charge_quota(arriving, staging);
        if let Err(error) = result {
            window_undo.undo();
            return TransitionOutcome { charge, ..refusal_outcome(None, error.into()) };
        }
        staging.stage_unwritten(Undo::LinkLocal(window_undo));
        TransitionOutcome { charge, ..verdict_outcome(None, arriving, verdict) }
    }

    /// Charges the origin's quota. The charge is undone if the batch fails.
    fn charge_quota(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> QuotaCheck {
        let Some(quota) = &mut self.quota else { return QuotaCheck { charge: None, result: Ok(()) } };
        let ArrivingTransaction { stream, data_bytes, monotonic_now, .. } = *arriving;
        let limit = arriving.treatment.limit;
        let payer = payer(stream, self.config.account);
        let (result, undo) = quota.reserve(&payer, data_bytes, limit, monotonic_now);
        self.unreported_eviction = undo.as_ref().and_then(|undo| undo.eviction());
        if let Err(error) = result {
            self.increment_counter(move |counters| counters.quota.of(payer.class, &error), staging);
        }
        if let Some(undo) = undo
            && !self.config.bugs.has(Bug::QuotaNotUndone)
        {
            staging.stage_unwritten(Undo::Quota(undo));
        }
        let refused = result.err().map(|error| error.id());
        let charge = Some(QuotaCharge { at: monotonic_now, data_bytes, limit, refused });
        QuotaCheck { charge, result }
    }

    /// Checks a new stream against the table's capacity and its introducer's share.
    fn check_room_for_new_stream(&self, arriving: &ArrivingTransaction<'_>) -> Result<(), CapacityLimit> {
        let ArrivingTransaction { stream, introducer, now, .. } = *arriving;
        if !self.has_room_for(stream) {
            return Err(CapacityLimit::Table { capacity: self.config.capacity });
        }
        // Spent streams count against no share. Counting them takes longer, and is needed only if the share looks full.
        if self.check_share(introducer, &self.charges).is_ok() {
            return Ok(());
        }
        self.check_share(introducer, &self.unspent_charges(now))
    }

    /// How much of its floor each slot uses, excluding spent streams. A new connection gets the least used
    /// free slot.
    pub fn used_floors(&self, now: WallMs) -> Vec<u32> {
        let floor = self.config.slots.floor;
        self.unspent_charges(now).slots().iter().map(|charged| (*charged).min(floor)).collect()
    }

    /// The stream counts of the introducers, without the streams that are spent at `now`.
    pub fn unspent_charges(&self, now: WallMs) -> Charges {
        let mut charges = self.charges.clone();
        if !self.config.bugs.has(Bug::NeverRetired) {
            for (introducer, spent_streams) in self.spent_times.count_spent(now) {
                charges.remove_many(introducer, crate::units::count(spent_streams));
            }
        }
        charges
    }

    /// Checks that the introducer's share has room. This is [`Charges::room_for`], unless an injected bug
    /// overrides its result. Above its floor, a slot meets two limits: `Pool` is the size of the whole pool,
    /// and `Claim` is the even share of it that one slot may use.
    fn check_share(&self, introducer: Introducer, charges: &Charges) -> Result<(), CapacityLimit> {
        let limits = self.config.slots;
        let correct_result = charges.room_for(introducer);
        let has_no_slot = !matches!(introducer, Introducer::Slot(_));
        let inbox_and_own = charges.of(Introducer::Inbox) + charges.of(Introducer::Own);
        match correct_result {
            _ if self.config.bugs.has(Bug::LimitPerTableOnly) => Ok(()),
            Err(CapacityLimit::Pool { .. }) if self.config.bugs.has(Bug::PoolTotalNotEnforced) => {
                charges.within_claim(introducer)
            }
            Err(CapacityLimit::Claim { .. }) if self.config.bugs.has(Bug::FairClaimNotEnforced) => Ok(()),
            _ if has_no_slot && self.config.bugs.has(Bug::InboxAndSelfMerged) => {
                let share = limits.inbox + limits.self_share;
                if inbox_and_own < share { Ok(()) } else { Err(CapacityLimit::SelfShare { share }) }
            }
            _ => correct_result,
        }
    }
}

/// An outcome that holds only `verdict`. The caller adds the batch and the quota charge, if there are any.
fn verdict_outcome(
    record: Option<RecordName>,
    arriving: &ArrivingTransaction<'_>,
    verdict: Verdict,
) -> AdmissionOutcome {
    let ArrivingTransaction { sequence, digest, .. } = *arriving;
    let decision = Decision::Verdict { verdict: verdict.kind(), sequence, digest: *digest };
    TransitionOutcome { record, decision, staged: None, charge: None, result: Ok(verdict) }
}
