//! Custody operations on the tables: adding, redelivering, taking and expiring mail.
//!
//! Each entry is kept in two places: its stream's list, which is written to the record, and the node-wide
//! custody index. A spent entry leaves memory at an admission or take after its retention, or when its room is
//! needed. It leaves its record when that is next written. An entry stays even if a pass over the relay inbox does not find its mail, because
//! another carrier may still have it.

use super::state::Undo;
use super::{
    ArrivingTransaction, ReceiverStream, RecordId, RecordKey, Tables, TransitionOutcome, error_outcome,
};
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::streams::custody::{CustodyCounters, HeldDelivery};
use crate::streams::error::{Refusal, TakeError};
use crate::streams::events::Decision;
use crate::streams::key::{StreamKey, Table};
use crate::streams::record::{CUSTODY_MAX_ENTRIES, Introducer};
use crate::streams::window::Digest;
use crate::units::{Sequence, WallMs};

/// Selects the counter to increment when an entry leaves custody.
pub(super) type DepartureCounter = fn(&mut CustodyCounters) -> &mut u64;

impl Tables {
    /// Removes the entries that are spent at `now` from memory and returns them. The custody limit bounds their
    /// number. A [`HeldDelivery`] is one entry together with its stream.
    pub fn expire_custody(&mut self, now: WallMs, staging: &mut Staging<'_, Self>) -> Vec<HeldDelivery> {
        // The custody index is ordered by spent time.
        let expired: Vec<_> = self.custody.iter().take_while(|held| now > held.entry.spent).collect();
        for held in &expired {
            let (_, undo) = self.leave_custody(*held, |custody| &mut custody.expired);
            staging.stage_unwritten(undo);
        }
        expired
    }

    /// Removes mail from custody because the application takes it. The entry leaves memory now, and leaves
    /// its record when the batch is written.
    pub fn take(
        &mut self,
        stream: &StreamKey,
        sequence: Sequence,
        digest: &Digest,
        staging: &mut Staging<'_, Self>,
    ) -> TransitionOutcome<HeldDelivery, TakeError> {
        let receiver = self.receivers.get(stream);
        let entry =
            receiver.and_then(|receiver| receiver.custody.iter().find(|entry| entry.is(sequence, digest)));
        if let Some(entry) = entry {
            let held = HeldDelivery { stream: *stream, entry: *entry };
            let (key, undo) = self.leave_custody(held, |custody| &mut custody.taken);
            staging.stage(key, undo);
            let decision = Decision::Taken { sequence, digest: *digest };
            let record = Some(key.name);
            let staged = Some(staging.batch());
            return TransitionOutcome { record, decision, staged, charge: None, result: Ok(held) };
        }
        // The mail is not in custody. The refusal waits for the stream's record, in case an earlier take of
        // this mail is not durable yet.
        let key = receiver.map(|receiver| receiver.record_id.key);
        if let Some(key) = key {
            staging.depend_on(key);
        }
        // The outcome names the stream's record even if the stream is not in the table.
        let record = key.unwrap_or_else(|| RecordId::new(Table::Receiver, stream).key).name;
        self.increment_counter(|counters| &mut counters.custody.not_in_custody, staging);
        let error = TakeError::NotInCustody { stream: *stream, sequence };
        error_outcome(Some(record), error.id(), error)
    }

    /// Empties custody after a pass over the inbox that read nothing. Only an injected bug calls this.
    pub fn drop_unread(&mut self, staging: &mut Staging<'_, Self>) -> Vec<HeldDelivery> {
        let dropped: Vec<_> = self.custody.iter().collect();
        for held in &dropped {
            let (key, undo) = self.leave_custody(*held, |custody| &mut custody.expired);
            staging.stage(key, undo);
        }
        dropped
    }

    /// Whether unspent mail fills custody.
    pub fn is_stalled(&self) -> bool {
        self.custody_room(self.now()) == 0
    }

    /// How many more mails custody can take at `now`.
    pub fn custody_room(&self, now: WallMs) -> usize {
        self.config.custody_entries.get().saturating_sub(self.custody.unspent_len(now))
    }

    /// How many more mails the record of `stream` can hold in custody at `now`.
    pub fn custody_room_in_record(&self, stream: &StreamKey, now: WallMs) -> usize {
        let entries = self.receivers.get(stream).into_iter().flat_map(|receiver| &receiver.custody);
        CUSTODY_MAX_ENTRIES - entries.filter(|entry| now <= entry.spent).count()
    }

    /// Whether this is new mail that finds custody full, if the spent entries count.
    pub(super) fn needs_room_in_custody(&self, arriving: &ArrivingTransaction<'_>) -> bool {
        let receiver = self.receivers.get(arriving.stream);
        let is_full = self.custody.len() >= self.config.custody_entries.get()
            || receiver.is_some_and(|receiver| receiver.custody.len() >= CUSTODY_MAX_ENTRIES);
        arriving.introducer == Introducer::Inbox
            && is_full
            && !receiver.is_some_and(|receiver| self.is_redelivery(receiver, arriving))
    }

    /// Whether this delivery from the relay inbox is already in custody.
    pub(super) fn is_redelivery(
        &self,
        receiver: &ReceiverStream,
        arriving: &ArrivingTransaction<'_>,
    ) -> bool {
        let ArrivingTransaction { sequence, digest, introducer, .. } = *arriving;
        // This injected bug overlooks mail in custody once the window has moved past it.
        if self.config.bugs.has(Bug::CustodyNeedsReplay) && receiver.window.accepted(sequence) != Some(digest)
        {
            return false;
        }
        introducer == Introducer::Inbox && receiver.custody.iter().any(|entry| entry.is(sequence, digest))
    }

    /// Checks that custody has room for new mail from the relay inbox. Other transactions need no custody.
    /// A refusal waits until the record of every entry in custody is durable, because a failed batch could
    /// remove the entries that caused it.
    pub(super) fn check_custody_room(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> Result<(), Refusal> {
        if arriving.introducer != Introducer::Inbox {
            return Ok(());
        }
        let in_stream = self.receivers.get(arriving.stream).map_or(0, |receiver| receiver.custody.len());
        // The node has a limit, and so has each stream, because its entries must fit in one record.
        let node_limit = self.config.custody_entries.get();
        let (held, limit) = if self.custody.len() >= node_limit {
            (self.custody.len(), node_limit)
        } else if in_stream >= CUSTODY_MAX_ENTRIES {
            (in_stream, CUSTODY_MAX_ENTRIES)
        } else {
            return Ok(());
        };
        self.increment_counter(|counters| &mut counters.custody.refused_full, staging);
        for delivery in self.custody.iter() {
            staging.depend_on(self.receivers[&delivery.stream].record_id.key);
        }
        // Unless mail is taken, custody stays full until its earliest entry is spent.
        let until = self.custody.next_spent(arriving.now).expect("custody is full");
        Err(Refusal::RelayCustodyFull {
            stream: *arriving.stream,
            sequence: arriving.sequence,
            held,
            limit,
            until,
        })
    }

    /// Puts an admitted transaction into custody if it came from the relay inbox.
    pub(super) fn take_into_custody(
        &mut self,
        key: RecordKey,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) {
        if arriving.introducer != Introducer::Inbox || self.config.bugs.has(Bug::NoCustody) {
            return;
        }
        let held = arriving.held_delivery();
        self.custody.insert(held);
        self.use_holds_during = None;
        let receiver = self.receivers.get_mut(&held.stream).expect("the stream is in the table");
        receiver.custody.push(held.entry);
        self.counters.custody.taken_in += 1;
        staging.stage(key, Undo::TakenIntoCustody { stream: held.stream });
    }

    /// Removes an entry from custody. Returns the record that changed and the undo entry.
    fn leave_custody(&mut self, delivery: HeldDelivery, counter: DepartureCounter) -> (RecordKey, Undo) {
        let receiver =
            self.receivers.get_mut(&delivery.stream).expect("a stream with custody is in the table");
        let index = receiver.custody.iter().position(|entry| *entry == delivery.entry);
        let index = index.expect("an indexed entry is in its stream");
        receiver.custody.remove(index);
        self.custody.remove(delivery);
        self.use_holds_during = None;
        *counter(&mut self.counters.custody) += 1;
        (receiver.record_id.key, Undo::LeftCustody { delivery, index, counter })
    }
}
