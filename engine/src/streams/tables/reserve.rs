//! Reserves sequence numbers of a sender stream under its lease.

use super::*;
use crate::streams::Reservation;
use crate::streams::error::ReserveError;
use std::num::NonZeroU64;

impl Tables {
    /// Reserves `count` sequences of a stream.
    pub fn reserve(
        &mut self,
        stream: &StreamKey,
        count: NonZeroU64,
        staging: &mut Staging<'_, Self>,
    ) -> Decided<Reservation, ReserveError> {
        if self.config.bugs.has(Bug::LeaseWrittenAfterExposure) {
            staging.release_early();
        }
        if let Some((record, refusal)) = self.unavailable(Table::Sender, stream, staging) {
            return refused_by(Some(record), refusal);
        }
        let (key, reserved) = match self.senders.get_mut(stream) {
            Some(sender) => {
                let (key, counter) = (sender.filed.key, sender.counter);
                let Some(reserved) = sender.counter.reserve(count, self.tuning.lease_length) else {
                    staging.depend_on(key);
                    self.count(|counters| &mut counters.sequence_exhausted, staging);
                    let error = ReserveError::SequenceExhausted { stream: *stream, count: count.get() };
                    return refused(Some(key.name), error.id(), error);
                };
                let undo = Undo::Reserved { stream: *stream, counter };
                if reserved.writes {
                    staging.stage(key, undo);
                } else {
                    staging.depend_on(key);
                    staging.stage_unwritten(undo);
                }
                (key, reserved)
            }
            None => {
                let filed = RecordId::new(Table::Sender, stream);
                let key = filed.key;
                if !self.has_room(Table::Sender) {
                    self.count(|counters| &mut counters.stream_capacity_exceeded.sender_table, staging);
                    self.depend_on_count(Table::Sender, staging);
                    let refusal =
                        Refusal::SenderTableFull { stream: *stream, capacity: self.config.capacity };
                    return refused_by(Some(key.name), refusal);
                }
                let mut counter = Counter::default();
                // A first reservation ends at count - 1, so it always fits.
                let reserved = counter
                    .reserve(count, self.tuning.lease_length)
                    .expect("u64::MAX numbers fit from zero on");
                self.senders.insert(key.stream, SenderStream { filed, counter });
                self.stage_new_stream(key, staging);
                (key, reserved)
            }
        };
        let [first, last, lease] = [reserved.first, reserved.last, reserved.lease].map(Sequence);
        let decision = Decision::Reserved { first, last, lease };
        let (record, staged) = (Some(key.name), reserved.writes.then_some(staging.batch()));
        let result = Ok(Reservation { stream: *stream, first, last });
        Decided { record, decision, staged, charge: None, result }
    }
}
