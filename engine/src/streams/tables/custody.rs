//! Custody operations on the tables: adding, redelivering, taking and expiring mail.
//!
//! Every change belongs to a transition and is undone if its batch fails. A spent entry leaves memory at the
//! next admission or take, and leaves its record when that is next written. An absent carrier never causes a
//! removal.

use super::*;
use crate::streams::custody::CustodyCounters;
use crate::streams::error::TakeError;
use crate::streams::record::CUSTODY_MAX_ENTRIES;
use crate::streams::window::Digest;

/// Selects the counter for an entry that leaves custody.
pub(super) type DepartureCounter = fn(&mut CustodyCounters) -> &mut u64;

impl Tables {
    /// Removes every spent entry from memory and returns them. The custody limit bounds their number.
    pub fn expire_custody(&mut self, now: WallMs, staging: &mut Staging<'_, Self>) -> Vec<Held> {
        let expired: Vec<_> = self.custody.iter().take_while(|held| now > held.entry.spent).collect();
        for held in &expired {
            let (_, undo) = self.leave_custody(*held, |custody| &mut custody.expired);
            staging.stage_unwritten(undo);
        }
        expired
    }

    /// Removes mail that the application takes from custody: from memory now, and from its record with the
    /// batch.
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
        let record = key.unwrap_or_else(|| RecordId::new(Table::Receiver, stream).key).name;
        self.count(|counters| &mut counters.custody.not_in_custody, staging);
        let error = TakeError::NotInCustody { stream: *stream, sequence };
        refused(Some(record), error.id(), error)
    }

    /// Empties custody after a drain pass that read nothing. Only an injected bug calls this.
    pub fn drop_unread(&mut self, staging: &mut Staging<'_, Self>) -> Vec<Held> {
        let dropped: Vec<_> = self.custody.iter().collect();
        for held in &dropped {
            let (key, undo) = self.leave_custody(*held, |custody| &mut custody.expired);
            staging.stage(key, undo);
        }
        dropped
    }

    /// Whether this delivery from the relay inbox is already in custody.
    pub(super) fn is_redelivery(&self, receiver: &ReceiverStream, arriving: &Arriving<'_>) -> bool {
        let Arriving { sequence, digest, introducer, .. } = *arriving;
        introducer == Introducer::Inbox
            && receiver.custody.iter().any(|entry| entry.is(sequence, digest))
            && (!self.config.bugs.has(Bug::CustodyNeedsReplay)
                || receiver.window.accepted(sequence) == Some(digest))
    }

    /// Checks that custody has room for a new delivery. A refusal depends on the record of every entry in
    /// custody.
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

    /// Puts an admitted transaction into custody if it came from the relay inbox.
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

    /// Removes an entry from custody. Returns the record that changed and the undo entry.
    fn leave_custody(&mut self, left: Held, counter: DepartureCounter) -> (RecordKey, Undo) {
        let receiver = self.receivers.get_mut(&left.stream).expect("a stream with custody is in the table");
        let index = receiver.custody.iter().position(|entry| *entry == left.entry);
        let index = index.expect("an indexed entry is in its stream");
        receiver.custody.remove(index);
        self.custody.remove(left);
        *counter(&mut self.counters.custody) += 1;
        (receiver.filed.key, Undo::LeftCustody { left, index, counter })
    }
}
