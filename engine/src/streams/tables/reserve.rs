//! Reserves sequence numbers in the sender table.
//!
//! A stream's record holds the end of its lease. A reservation inside the lease changes only memory. One
//! beyond it extends the lease and writes the record. In both cases, the result is returned only when the
//! lease that covers it is durable.

use super::state::Undo;
use super::{RecordId, RecordKey, SenderStream, Tables, TransitionOutcome, error_outcome, refusal_outcome};
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::host::observe::BatchNumber;
use crate::reserve::{Counter, Reserved};
use crate::streams::Reservation;
use crate::streams::error::{Refusal, ReserveError};
use crate::streams::events::Decision;
use crate::streams::key::{StreamKey, Table};
use crate::units::Sequence;
use std::num::NonZeroU64;

type ReservationOutcome = TransitionOutcome<Reservation, ReserveError>;

impl Tables {
    /// Reserves the next `count` sequences of a stream, and creates the stream if it is new.
    pub fn reserve(
        &mut self,
        stream: &StreamKey,
        count: NonZeroU64,
        staging: &mut Staging<'_, Self>,
    ) -> ReservationOutcome {
        // This injected bug returns the result before the lease is durable.
        if self.config.bugs.has(Bug::LeaseWrittenAfterExposure) {
            staging.release_early();
        }
        // If the record is damaged or missing, the lease is unknown and any sequence could be a repeat.
        if let Some((record, refusal)) = self.refuse_if_unavailable(Table::Sender, stream, staging) {
            return refusal_outcome(Some(record), refusal);
        }
        let Some(sender) = self.senders.get_mut(stream) else {
            return self.reserve_in_new_stream(stream, count, staging);
        };
        let key = sender.record_id.key;
        let counter_before = sender.counter;
        let Some(reserved) = sender.counter.reserve(count, self.config.lease_length) else {
            // The sequences would overflow. That follows from the stream's lease, so the error too waits
            // until the record is durable.
            staging.depend_on(key);
            self.increment_counter(|counters| &mut counters.sequence_exhausted, staging);
            let error = ReserveError::SequenceExhausted { stream: *stream, count: count.get() };
            return error_outcome(Some(key.name), error.id(), error);
        };
        let undo = Undo::Reserved { stream: *stream, counter_before };
        // If the lease did not grow, nothing is written. The result still depends on the record, because the
        // write of the current lease may be pending.
        if reserved.writes {
            staging.stage(key, undo);
        } else {
            staging.depend_on(key);
            staging.stage_unwritten(undo);
        }
        reserved_outcome(key, &reserved, staging.batch())
    }

    /// Creates a stream and reserves its first `count` sequences, unless the table is full.
    fn reserve_in_new_stream(
        &mut self,
        stream: &StreamKey,
        count: NonZeroU64,
        staging: &mut Staging<'_, Self>,
    ) -> ReservationOutcome {
        let record_id = RecordId::new(Table::Sender, stream);
        let key = record_id.key;
        if !self.has_room(Table::Sender) {
            self.increment_counter(|counters| &mut counters.stream_capacity_exceeded.sender_table, staging);
            // A failed batch could remove the streams that fill the table, so the refusal waits until they
            // are durable.
            self.depend_on_stream_count(Table::Sender, staging);
            let refusal = Refusal::SenderTableFull { stream: *stream, capacity: self.config.capacity };
            return refusal_outcome(Some(key.name), refusal);
        }
        let mut counter = Counter::default();
        // A first reservation ends at count - 1, so it always fits.
        let reserved =
            counter.reserve(count, self.config.lease_length).expect("a first reservation cannot overflow");
        self.senders.insert(key.stream, SenderStream { record_id, counter, forgotten_through: None });
        self.stage_new_stream(key, staging);
        reserved_outcome(key, &reserved, staging.batch())
    }
}

/// The outcome of a successful reservation: the `result` for the caller, and the details for its events. If
/// the lease grew, `batch` will write the record. There is no `charge`, because a reservation uses no quota.
fn reserved_outcome(key: RecordKey, reserved: &Reserved, batch: BatchNumber) -> ReservationOutcome {
    let first = Sequence(reserved.first);
    let last = Sequence(reserved.last);
    TransitionOutcome {
        record: Some(key.name),
        decision: Decision::Reserved { first, last, lease: Sequence(reserved.lease) },
        staged: reserved.writes.then_some(batch),
        charge: None,
        result: Ok(Reservation { stream: key.stream, first, last }),
    }
}
