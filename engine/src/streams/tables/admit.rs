//! Admission: the window's verdict, the origin's quota and the limits on new streams.
//!
//! The steps run in this order, so that only admitted transactions use quota:
//!
//! 1. Retire spent streams.
//! 2. Refuse a stream whose record is bad, and a transaction that is spent.
//! 3. Pass a link-local transaction to its link's window.
//! 4. Redeliver mail that is in custody.
//! 5. Check a new stream against the table's capacity and its introducer's share.
//! 6. Check new mail against the custody limit.
//! 7. Get the window's verdict.
//! 8. Charge the quota.
//! 9. Stage the record.

use super::*;
use crate::streams::error::AdmitError;
use crate::streams::link_local::{Link, Treatment};
use crate::streams::quota::QuotaError;
use crate::streams::slots::CapacityLimit;
use crate::streams::window::{Digest, Verdict};
use crate::units::MonotonicNs;

/// A transaction at admission.
pub struct Arriving<'a> {
    pub stream: &'a StreamKey,
    pub sequence: Sequence,
    pub digest: &'a Digest,
    /// The length of its data, which is charged to the byte quota.
    pub data_bytes: u64,
    /// When it can no longer be delivered.
    pub spent: WallMs,
    pub introducer: Introducer,
    pub treatment: Treatment<'a>,
    /// The wall clock, read under the lock so that readings follow admission order unless the clock steps
    /// back.
    pub now: WallMs,
    /// The quota's clock, read under the lock so that no bucket sees it go backwards.
    pub monotonic: MonotonicNs,
}

type Admitted = Decided<Verdict, AdmitError>;

impl Arriving<'_> {
    /// The custody entry for this transaction.
    pub const fn held(&self) -> Held {
        let Self { stream, sequence, digest, spent, .. } = *self;
        Held { stream: *stream, entry: CustodyEntry { sequence, digest: *digest, spent } }
    }
}

impl Tables {
    /// Decides a transaction's verdict, and admits it if the verdict dispatches. Call `sweep` first.
    pub fn admit(&mut self, arriving: &Arriving<'_>, staging: &mut Staging<'_, Self>) -> Admitted {
        let Arriving { stream, sequence, spent, now, .. } = *arriving;
        let is_spent = now > spent;
        if (!is_spent || self.config.bugs.has(Bug::BadRecordFailsTheStore))
            && let Some((record, refusal)) = self.unavailable(Table::Receiver, stream, staging)
        {
            return refused_by(Some(record), refusal);
        }
        // The stream may have been retired since verification, in which case no window would detect a replay.
        if is_spent {
            self.count(|counters| &mut counters.spent, staging);
            let error = AdmitError::Spent { stream: *stream, sequence, spent, now };
            return refused(Some(RecordId::new(Table::Receiver, stream).key.name), error.id(), error);
        }
        match arriving.treatment.link_local {
            Some(link) => self.admit_link_local(link, arriving, staging),
            None if self.receivers.contains_key(stream) => self.admit_next(arriving, staging),
            None => self.admit_first(arriving, staging),
        }
    }

    /// Admission to an existing stream.
    fn admit_next(&mut self, arriving: &Arriving<'_>, staging: &mut Staging<'_, Self>) -> Admitted {
        let receiver = &self.receivers[arriving.stream];
        let (key, spent) = (receiver.filed.key, receiver.spent);
        if self.is_redelivery(receiver, arriving) {
            staging.depend_on(key);
            self.count(|counters| &mut counters.custody.redelivered, staging);
            return with_verdict(Some(key.name), arriving, Verdict::Redelivered);
        }
        if let Err(refusal) = self.custody_room(arriving, staging) {
            staging.depend_on(key);
            return refused_by(Some(key.name), refusal);
        }
        let receiver = self.receivers.get_mut(arriving.stream).expect("the stream is in the table");
        let (verdict, undo) = receiver.window.observe(arriving.sequence, arriving.digest);
        let Some(window) = undo else {
            staging.depend_on(key);
            self.count_verdict(verdict, staging);
            let pays = self.config.bugs.has(Bug::RejectionChargesQuota);
            let charge = if pays { self.charge(arriving, staging).0 } else { None };
            return Decided { charge, ..with_verdict(Some(key.name), arriving, verdict) };
        };
        let (charge, result) = self.charge(arriving, staging);
        let receiver = self.receivers.get_mut(arriving.stream).expect("the stream is in the table");
        if let Err(error) = result {
            receiver.window.undo(&window);
            staging.depend_on(key);
            return Decided { charge, ..refused_by(Some(key.name), error.into()) };
        }
        staging.stage(key, Undo::Admitted { stream: key.stream, window, spent });
        // The spent index is updated lazily, when this stream reaches its front.
        receiver.spent = spent.max(arriving.spent);
        // A stream stays charged to the introducer of its first transaction.
        if self.config.bugs.has(Bug::ExistingStreamRecharged)
            && let Some(receiver) = self.remove_receiver(arriving.stream)
        {
            self.insert_receiver(Box::new(ReceiverStream { introducer: arriving.introducer, ..*receiver }));
        }
        self.take_into_custody(key, arriving, staging);
        Decided { charge, staged: Some(staging.batch()), ..with_verdict(Some(key.name), arriving, verdict) }
    }

    /// Admission that creates a stream.
    fn admit_first(&mut self, arriving: &Arriving<'_>, staging: &mut Staging<'_, Self>) -> Admitted {
        let Arriving { stream, sequence, digest, introducer, spent, .. } = *arriving;
        let filed = RecordId::new(Table::Receiver, stream);
        let key = filed.key;
        if let Err(limit) = self.room_for(introducer, arriving.now) {
            self.count(move |counters| counters.stream_capacity_exceeded.at(limit), staging);
            self.depend_on_count(Table::Receiver, staging);
            let refusal = Refusal::StreamCapacityExceeded { stream: *stream, introducer, limit };
            return refused_by(Some(key.name), refusal);
        }
        if let Err(refusal) = self.custody_room(arriving, staging) {
            return refused_by(Some(key.name), refusal);
        }
        let (charge, result) = self.charge(arriving, staging);
        if let Err(error) = result {
            return Decided { charge, ..refused_by(Some(key.name), error.into()) };
        }
        let (window, custody) = (Window::first(sequence, *digest), Vec::new());
        self.insert_receiver(Box::new(ReceiverStream {
            filed,
            window,
            custody,
            introducer,
            spent,
            indexed: spent,
        }));
        self.stage_new_stream(key, staging);
        self.take_into_custody(key, arriving, staging);
        Decided {
            charge,
            staged: Some(staging.batch()),
            ..with_verdict(Some(key.name), arriving, Verdict::First)
        }
    }

    /// Uses the link's window instead of the stream's. No slot is charged and nothing is written.
    fn admit_link_local(
        &mut self,
        link: &Link,
        arriving: &Arriving<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> Admitted {
        let (verdict, undo) = link.observe(arriving.sequence, arriving.digest);
        let Some(window) = undo else {
            self.count_verdict(verdict, staging);
            return with_verdict(None, arriving, verdict);
        };
        let (charge, result) = self.charge(arriving, staging);
        if let Err(error) = result {
            window.undo();
            return Decided { charge, ..refused_by(None, error.into()) };
        }
        staging.stage_unwritten(Undo::LinkLocal(window));
        Decided { charge, ..with_verdict(None, arriving, verdict) }
    }

    /// Charges the origin's quota. The charge is undone if the batch fails.
    fn charge(
        &mut self,
        arriving: &Arriving<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> (Option<QuotaCharge>, Result<(), QuotaError>) {
        let Some(quota) = &mut self.quota else { return (None, Ok(())) };
        let Arriving { stream, data_bytes, monotonic: at, treatment: Treatment { limit, .. }, .. } =
            *arriving;
        // An origin has one quota per class at this node, whichever destination it signs for.
        let payer = StreamKey { destination: self.config.account, ..*stream };
        let (result, undo) = quota.reserve(&payer, data_bytes, limit, at);
        if let Err(error) = result {
            self.count(move |counters| counters.quota.of(payer.class, &error), staging);
        }
        if let Some(undo) = undo.filter(|_| !self.config.bugs.has(Bug::QuotaNotUndone)) {
            staging.stage_unwritten(Undo::Quota(undo));
        }
        let refused = result.err().map(|error| error.id());
        (Some(QuotaCharge { at, data_bytes, limit, refused }), result)
    }

    fn room_for(&self, introducer: Introducer, now: WallMs) -> Result<(), CapacityLimit> {
        if !self.has_room(Table::Receiver) {
            return Err(CapacityLimit::Table { capacity: self.config.capacity });
        }
        // Spent streams must not cause a refusal, although one admission retires only a limited number of
        // them. Later admissions retire the rest, and this one has already removed more streams than it adds.
        let share = self.share_of(introducer, &self.charges);
        share.or_else(|_| self.share_of(introducer, &self.unspent_charges(now)))
    }

    /// How much of its floor each slot uses, excluding spent streams.
    pub fn used_floors(&self, now: WallMs) -> Vec<u32> {
        let floor = self.config.slots.floor;
        self.unspent_charges(now).slots().iter().map(|charged| (*charged).min(floor)).collect()
    }

    fn unspent_charges(&self, now: WallMs) -> Charges {
        let mut charges = self.charges.clone();
        if !self.config.bugs.has(Bug::NeverRetired) {
            for (introducer, spent) in self.spent_index.spent(now, |stream| self.receivers[stream].spent) {
                (0..spent).for_each(|_| charges.remove(introducer));
            }
        }
        charges
    }

    /// Whether the introducer's share has room.
    fn share_of(&self, introducer: Introducer, charges: &Charges) -> Result<(), CapacityLimit> {
        let limits = self.config.slots;
        let found = charges.room_for(introducer);
        let of_the_node = !matches!(introducer, Introducer::Slot(_));
        let together = charges.of(Introducer::Inbox) + charges.of(Introducer::Own);
        match found {
            _ if self.config.bugs.has(Bug::LimitPerTableOnly) => Ok(()),
            Err(CapacityLimit::Pool { .. }) if self.config.bugs.has(Bug::PoolTotalNotEnforced) => {
                charges.within_claim(introducer)
            }
            Err(CapacityLimit::Claim { .. }) if self.config.bugs.has(Bug::FairClaimNotEnforced) => Ok(()),
            _ if of_the_node && self.config.bugs.has(Bug::InboxAndSelfMerged) => {
                let share = limits.inbox + limits.self_share;
                if together < share { Ok(()) } else { Err(CapacityLimit::SelfShare { share }) }
            }
            found => found,
        }
    }
}

fn with_verdict(record: Option<RecordName>, arriving: &Arriving<'_>, verdict: Verdict) -> Admitted {
    let Arriving { sequence, digest, .. } = *arriving;
    let decision = Decision::Verdict { verdict: verdict.kind(), sequence, digest: *digest };
    Decided { record, decision, staged: None, charge: None, result: Ok(verdict) }
}
