//! Relay custody in the tables: what enters it, what finds itself there, and what leaves it.
//!
//! Promise: every change is an effect of a transition and is taken back with its batch. What is spent leaves memory at the
//! next sweep, and a record with its next write; an absent carrier removes nothing.

use super::*;
use crate::streams::custody::CustodyCounters;
use crate::streams::error::TakeError;
use crate::streams::record::CUSTODY_MAX_ENTRIES;
use crate::streams::window::Digest;

/// Where a departure is counted.
pub(super) type DepartureCounter = fn(&mut CustodyCounters) -> &mut u64;

impl Tables {
    /// Drops every spent entry from memory; says which. At most as many as were ever in custody.
    pub fn expire_custody(&mut self, now: WallMs, staging: &mut Staging<'_, Self>) -> Vec<Held> {
        let expired: Vec<_> = self.custody.iter().take_while(|held| now > held.entry.spent).collect();
        for held in &expired {
            let (_, undo) = self.leave_custody(*held, |custody| &mut custody.expired);
            staging.stage_unwritten(undo);
        }
        expired
    }

    /// The application takes mail: the entry leaves custody, in memory now and in its record with the batch.
    pub fn take(
        &mut self,
        stream: &StreamKey,
        sequence: Sequence,
        digest: &Digest,
        staging: &mut Staging<'_, Self>,
    ) -> Decided<Held, TakeError> {
        let receiver = self.receivers.get(stream);
        let entry =
            receiver.and_then(|receiver| receiver.custody.iter().find(|entry| entry.is(sequence, digest)));
        if let Some(entry) = entry {
            let held = Held { stream: *stream, entry: *entry };
            let (key, undo) = self.leave_custody(held, |custody| &mut custody.taken);
            staging.stage(key, undo);
            let decision = Decision::Taken { sequence, digest: *digest };
            let (record, staged) = (Some(key.name), Some(staging.batch()));
            return Decided { record, decision, staged, charge: None, result: Ok(held) };
        }
        let key = receiver.map(|receiver| receiver.filed.key);
        if let Some(key) = key {
            staging.depend_on(key);
        }
        let record = key.unwrap_or_else(|| Filed::new(Table::Receiver, stream).key).name;
        self.count(|counters| &mut counters.custody.not_in_custody, staging);
        let error = TakeError::NotInCustody { stream: *stream, sequence };
        refused(Some(record), error.id(), error)
    }

    /// Everything leaves custody, since a drain pass read nothing: only an engine with an injected bug does this.
    pub fn drop_unread(&mut self, staging: &mut Staging<'_, Self>) -> Vec<Held> {
        let dropped: Vec<_> = self.custody.iter().collect();
        for held in &dropped {
            let (key, undo) = self.leave_custody(*held, |custody| &mut custody.expired);
            staging.stage(key, undo);
        }
        dropped
    }

    /// Whether a delivery finds itself in custody: it came out of the relay inbox before, and nobody took it.
    pub(super) fn is_redelivery(&self, receiver: &ReceiverStream, arriving: &Arriving<'_>) -> bool {
        let Arriving { sequence, digest, introducer, .. } = *arriving;
        introducer == Introducer::Inbox
            && receiver.custody.iter().any(|entry| entry.is(sequence, digest))
            && (!self.config.bugs.has(Bug::CustodyNeedsReplay)
                || receiver.window.accepted(sequence) == Some(digest))
    }

    /// Whether a new delivery finds room. A refusal rests on every entry that takes the room.
    pub(super) fn custody_room(
        &mut self,
        arriving: &Arriving<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> Result<(), Refusal> {
        if arriving.introducer != Introducer::Inbox {
            return Ok(());
        }
        let in_stream = self.receivers.get(arriving.stream).map_or(0, |receiver| receiver.custody.len());
        let bounds =
            [(self.custody.len(), self.tuning.custody_entries.get()), (in_stream, CUSTODY_MAX_ENTRIES)];
        let Some((held, limit)) = bounds.into_iter().find(|(held, limit)| held >= limit) else {
            return Ok(());
        };
        self.count(|counters| &mut counters.custody.refused_full, staging);
        self.custody.iter().for_each(|held| staging.depend_on(self.receivers[&held.stream].filed.key));
        let (stream, sequence) = (*arriving.stream, arriving.sequence);
        let until = self.custody.until().expect("custody is full");
        Err(Refusal::RelayCustodyFull { stream, sequence, held, limit, until })
    }

    /// What was admitted into a stream of the table enters custody, if it came out of the relay inbox.
    pub(super) fn take_into_custody(
        &mut self,
        key: RecordKey,
        arriving: &Arriving<'_>,
        staging: &mut Staging<'_, Self>,
    ) {
        if arriving.introducer != Introducer::Inbox || self.config.bugs.has(Bug::NoCustody) {
            return;
        }
        let held = arriving.held();
        self.custody.insert(held);
        let receiver = self.receivers.get_mut(&held.stream).expect("the stream is in the table");
        receiver.custody.push(held.entry);
        self.counters.custody.taken_in += 1;
        staging.stage(key, Undo::TakenIntoCustody { stream: held.stream });
    }

    /// Gives the record that this changes, and what takes it back.
    fn leave_custody(&mut self, left: Held, counter: DepartureCounter) -> (RecordKey, Undo) {
        let receiver = self.receivers.get_mut(&left.stream).expect("what has custody is in the table");
        let place = receiver.custody.iter().position(|entry| *entry == left.entry);
        let place = place.expect("what the index has is in its stream");
        receiver.custody.remove(place);
        self.custody.remove(left);
        *counter(&mut self.counters.custody) += 1;
        (receiver.filed.key, Undo::LeftCustody { left, place, counter })
    }
}
