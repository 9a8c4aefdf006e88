//! Retires spent streams before each admission.
//!
//! A spent stream stays for its [retention](crate::retention), unless the admission needs its room. A sweep retires
//! at most [`SWEPT_AT_A_TIME`] streams. They are removed in the admission's batch, and restored with their charges if
//! it fails. The watermark stays raised, because it refuses only what was spent.

use super::state::Undo;
use super::{ArrivingTransaction, ReceiverStream, Tables};
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::store::{Expired, Watermark};
use crate::streams::Storage;
use crate::streams::custody::HeldDelivery;
use crate::streams::events::EngineEvent;
use crate::streams::key::StreamKey;
use crate::streams::record::{CUSTODY_ENTRY_MAX_BYTES, RECEIVER_FILE_MAX_BYTES, SENDER_FILE_MAX_BYTES};
use crate::units::WallMs;

/// The maximum number of streams that one admission retires.
pub const SWEPT_AT_A_TIME: usize = 64;

/// What a sweep has removed.
pub struct Sweep {
    pub expired: Vec<HeldDelivery>,
    /// The events to report.
    pub retired: Vec<EngineEvent>,
}

impl Tables {
    /// Removes the spent mail and streams whose retention has ended, or whose room the admission needs.
    pub fn sweep(&mut self, arriving: &ArrivingTransaction<'_>, staging: &mut Staging<'_, Self>) -> Sweep {
        let ArrivingTransaction { stream, sequence, spent, now, .. } = *arriving;
        let may_enter = now <= spent && arriving.treatment.link_local.is_none();
        let needs_room = may_enter && (!self.has_room_for(stream) || self.is_budget_tight());
        let forget_before = if needs_room { now } else { self.forget_before() };
        // The transaction is not spent, so it is none of those in a spent window. Its sender has reused the sequence.
        let is_window_in_the_way = may_enter
            && self.receivers.get(stream).is_some_and(|receiver| self.is_spent(receiver, now))
            && !self.fits_window(stream, sequence);
        let own_forget_before = if is_window_in_the_way { now } else { forget_before };
        // A stream's mail must leave before it.
        let needs_custody = may_enter && self.needs_room_in_custody(arriving);
        let expired = self.expire_custody(if needs_custody { now } else { own_forget_before }, staging);
        Sweep { expired, retired: self.retire(arriving, own_forget_before, forget_before, staging) }
    }

    /// What was spent before this time has been kept for its retention.
    pub fn forget_before(&self) -> WallMs {
        self.clock.forget_before()
    }

    /// Whether one more admission could exceed the store's budget, if every record had its greatest length.
    pub fn is_budget_tight(&self) -> bool {
        let Storage::Authoritative { capacity_bytes } = self.config.storage else { return true };
        let most_bytes = (self.receivers.len() + self.unrestorable.len() + 1) * RECEIVER_FILE_MAX_BYTES
            + self.senders.len() * SENDER_FILE_MAX_BYTES
            + (self.custody.len() + 1) * CUSTODY_ENTRY_MAX_BYTES;
        most_bytes as u64 > capacity_bytes
    }

    pub(super) fn is_spent(&self, receiver: &ReceiverStream, now: WallMs) -> bool {
        now > receiver.spent && !self.config.bugs.has(Bug::NeverRetired)
    }

    /// Retires the arriving transaction's stream if it is spent at `own_forget_before`, and others that are spent at
    /// `forget_before`.
    fn retire(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        own_forget_before: WallMs,
        forget_before: WallMs,
        staging: &mut Staging<'_, Self>,
    ) -> Vec<EngineEvent> {
        let mut own_stream = self
            .receivers
            .get(arriving.stream)
            .is_some_and(|own| self.is_spent(own, own_forget_before))
            .then_some(*arriving.stream);
        let mut retired = Vec::new();
        while retired.len() < SWEPT_AT_A_TIME
            && let Some(stream) = own_stream.take().or_else(|| self.first_spent(forget_before))
        {
            let receiver = self.remove_receiver(&stream).expect("a spent stream is in the table");
            self.counters.retired += 1;
            self.watermark.raise(self.watermark_of(&receiver));
            if let Some(sender) = self.senders.get_mut(&stream) {
                sender.forgotten_through = sender.forgotten_through.max(Some(receiver.window.high()));
            }
            let key = receiver.record_id.key;
            let ReceiverStream { introducer, spent, .. } = *receiver;
            staging.stage(key, Undo::Retired(receiver));
            let event = EngineEvent::Retired {
                transition: staging.transition(),
                stream,
                record: key.name,
                introducer,
                spent,
                staged: staging.batch(),
            };
            retired.push(event);
        }
        retired
    }

    /// The records of all streams that are spent at `now`.
    pub fn spent_records(&self, now: WallMs) -> Expired {
        let mut expired = Expired { names: Vec::new(), watermark: self.watermark };
        for receiver in self.receivers.values().filter(|receiver| now > receiver.spent) {
            expired.names.push(receiver.record_id.key.name);
            expired.watermark.raise(self.watermark_of(receiver));
        }
        expired
    }

    /// The lowest watermark that covers the transactions of a stream.
    pub(super) fn watermark_of(&self, receiver: &ReceiverStream) -> Watermark {
        let spent = receiver.spent.plus_ms(1);
        if receiver.record_id.key.stream.origin == self.config.account {
            Watermark { own_spent: spent, ..Watermark::default() }
        } else {
            Watermark { issued: receiver.issued.plus_ms(1), spent, ..Watermark::default() }
        }
    }

    /// Whether the transaction can be one that a retired stream had admitted.
    pub(super) fn may_be_forgotten(&self, arriving: &ArrivingTransaction<'_>) -> bool {
        let ArrivingTransaction { stream, sequence, issued, spent, .. } = *arriving;
        if stream.origin != self.config.account {
            // The issue time alone would refuse old mail. The spent time alone would refuse new transactions for as
            // long as the longest lifetime, once a clock that was ahead is corrected.
            return issued < self.watermark.issued && spent < self.watermark.spent;
        }
        // The node's own times prove nothing about a wrong clock, but it knows which of its sequences are new.
        let is_new = self.senders.get(stream).is_some_and(|sender| Some(sequence) > sender.forgotten_through);
        spent < self.watermark.own_spent && !is_new
    }

    /// The stream that was spent first, if it is spent at `now`.
    fn first_spent(&mut self, now: WallMs) -> Option<StreamKey> {
        if self.config.bugs.has(Bug::NeverRetired) {
            return None;
        }
        // The index may list a stream under an earlier time than its actual one. It therefore asks for the actual
        // time, and lists the stream under that.
        self.spent_index.first_spent(now, |stream| {
            let receiver = self.receivers.get_mut(stream).expect("an indexed stream is in the table");
            receiver.indexed_time = receiver.spent;
            receiver.spent
        })
    }
}
