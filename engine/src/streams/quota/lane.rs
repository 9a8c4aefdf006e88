//! The token buckets of the quota, in one bounded table per lane (traffic class).
//!
//! A record's two buckets are refilled lazily, when they are next charged.
//!
//! A record is evicted only if both buckets are full, because it is then identical to a new one. Among those
//! records, the least recently refilled goes first, and ties go to the lowest key. Every change can be undone
//! exactly.

use super::eviction::{EvictionQueue, RecordTimes};
use super::{DELEGATED_MIN_CHARGE_BYTES, LaneQuota, MessageLimit, QuotaConfig, QuotaError, encode_record};
use crate::streams::key::StreamKey;
use crate::units::MonotonicNs;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// Fixed-point units per token.
const UNITS_PER_TOKEN: u128 = 1_000_000_000;

/// A bucket's level, in billionths of a token. A rate of one token per second adds exactly one unit per
/// nanosecond, so nothing is rounded and the level does not depend on how often it is refilled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tokens(u128);

impl Tokens {
    /// Converts from whole tokens.
    const fn from_whole(tokens: u64) -> Self {
        Self(tokens as u128 * UNITS_PER_TOKEN)
    }

    /// The level after refilling for `elapsed_ns` at `tokens_per_s` tokens per second, capped at `full`.
    fn refilled(self, elapsed_ns: u64, tokens_per_s: u64, full: Self) -> Self {
        // The product of two 64-bit numbers fits, but adding the current level may overflow.
        let gained = u128::from(elapsed_ns) * u128::from(tokens_per_s);
        Self(self.0.saturating_add(gained)).min(full)
    }

    /// How long the level takes to reach `full`.
    fn refill_time_ns(self, tokens_per_s: u64, full: Self) -> u128 {
        (full.0 - self.0).div_ceil(tokens_per_s.into())
    }

    /// The level after removing `tokens`, or `None` if there are too few.
    fn take(self, tokens: u64) -> Option<Self> {
        self.0.checked_sub(Self::from_whole(tokens).0).map(Self)
    }

    /// The level in whole tokens, rounded down.
    fn whole_tokens(self) -> u64 {
        u64::try_from(self.0 / UNITS_PER_TOKEN)
            .expect("a bucket holds at most a burst, which is 64 bits wide")
    }
}

/// The message and byte buckets of one key, as of `last_refill`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Buckets {
    last_refill: MonotonicNs,
    messages: Tokens,
    bytes: Tokens,
}

impl LaneQuota {
    /// The buckets of a new stream, which are full.
    const fn full(&self, now: MonotonicNs) -> Buckets {
        let messages = Tokens::from_whole(self.message_burst);
        let bytes = Tokens::from_whole(self.byte_burst);
        Buckets { last_refill: now, messages, bytes }
    }

    /// The buckets after refilling them up to `now`. Fails if the clock went backwards.
    fn refilled(&self, buckets: &Buckets, now: MonotonicNs) -> Result<Buckets, QuotaError> {
        let last_refill = buckets.last_refill;
        let elapsed_ns =
            now.0.checked_sub(last_refill.0).ok_or(QuotaError::ClockRegressed { last_refill, now })?;
        let full = self.full(now);
        let messages = buckets.messages.refilled(elapsed_ns, self.messages_per_s, full.messages);
        let bytes = buckets.bytes.refilled(elapsed_ns, self.bytes_per_s, full.bytes);
        Ok(Buckets { last_refill: now, messages, bytes })
    }

    fn times(&self, buckets: &Buckets) -> RecordTimes {
        let last_refill = buckets.last_refill;
        let full = self.full(last_refill);
        let messages_ns = buckets.messages.refill_time_ns(self.messages_per_s, full.messages);
        let bytes_ns = buckets.bytes.refill_time_ns(self.bytes_per_s, full.bytes);
        RecordTimes { last_refill, full_at_ns: u128::from(last_refill.0) + messages_ns.max(bytes_ns) }
    }
}

/// The limits and the table of one traffic class.
#[derive(Debug)]
pub(super) struct Lane {
    limits: LaneQuota,
    pub(super) buckets: IndexMap<StreamKey, Buckets, FxBuildHasher>,
    /// `None` until a new stream first finds the table full, which spares most nodes its upkeep.
    eviction_queue: Option<EvictionQueue>,
}

/// What is needed to undo one call of [`OriginQuota::reserve`].
#[must_use = "the reservation must be rolled back if its message is not admitted"]
#[derive(Debug)]
pub struct QuotaUndo {
    key: StreamKey,
    /// The stream's buckets before the call; `None` if it had no record.
    previous: Option<Buckets>,
    /// The record that was evicted to make room.
    evicted: Option<Box<(StreamKey, Buckets)>>,
}

impl QuotaUndo {
    pub(in crate::streams) fn eviction(&self) -> Option<QuotaEviction> {
        self.evicted.as_deref().map(|&(stream, _)| QuotaEviction { stream })
    }
}

/// The record that a full table has chosen to evict.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct QuotaEviction {
    /// The stream whose buckets are dropped.
    pub stream: StreamKey,
}

/// The buckets of recently admitted streams, in one table per lane.
#[derive(Debug)]
pub struct OriginQuota {
    /// Indexed by `Class::index`.
    pub(super) lanes: [Lane; 4],
}

impl OriginQuota {
    /// Creates empty tables.
    pub fn new(config: &QuotaConfig) -> Self {
        Self {
            lanes: config.lanes.map(|limits| Lane {
                limits,
                buckets: IndexMap::default(),
                eviction_queue: None,
            }),
        }
    }

    /// Charges one message of `data_bytes` to its stream. `limit` selects whether the message bucket is
    /// charged too, or only the byte bucket. `now` must be read under the lock that serialises admissions, so
    /// that a bucket never sees time go backwards.
    ///
    /// Returns whether the message is allowed, and an undo if anything changed. Even a rejected message can
    /// have an undo, because it refills the buckets. Apply undos in reverse order.
    ///
    /// # Errors
    /// [`QuotaError`]: nothing was consumed.
    pub fn reserve(
        &mut self,
        stream: &StreamKey,
        data_bytes: u64,
        limit: MessageLimit,
        now: MonotonicNs,
    ) -> (Result<(), QuotaError>, Option<QuotaUndo>) {
        let lane = &mut self.lanes[stream.class.index()];
        let previous = lane.buckets.get(stream).copied();
        let refilled = match &previous {
            Some(buckets) => match lane.limits.refilled(buckets, now) {
                Ok(refilled) => refilled,
                Err(regressed) => return (Err(regressed), None),
            },
            None => lane.limits.full(now),
        };
        let charged = refilled.charged(stream, data_bytes, limit);
        let result = charged.map(|_buckets| ());
        let new_buckets = match (&charged, &previous) {
            (Ok(charged), _) => *charged,
            // A rejected message consumes nothing, but the refill is kept.
            (Err(_), Some(_)) => refilled,
            // A first admission that is rejected leaves no record.
            (Err(_), None) => return (result, None),
        };
        // In a full table, a new stream must replace another.
        let mut evicted = None;
        let capacity = lane.limits.records;
        if previous.is_none() && lane.buckets.len() >= capacity {
            let Some(victim) = lane.eviction_candidate(now) else {
                let full = QuotaError::TableCapacityExhausted { lane: stream.class, capacity };
                return (if limit == MessageLimit::Mail { Ok(()) } else { Err(full) }, None);
            };
            evicted = lane.replace(victim, None).map(|buckets| Box::new((victim, buckets)));
        }
        lane.replace(*stream, Some(new_buckets));
        (result, Some(QuotaUndo { key: *stream, previous, evicted }))
    }

    /// Undoes one reservation, including any eviction that it caused. Later reservations must be undone
    /// first.
    pub fn undo(&mut self, undo: QuotaUndo) {
        let lane = &mut self.lanes[undo.key.class.index()];
        lane.replace(undo.key, undo.previous);
        if let Some(evicted) = undo.evicted {
            let (key, evicted_buckets) = *evicted;
            lane.replace(key, Some(evicted_buckets));
        }
    }

    /// How many streams of a lane have buckets.
    #[cfg(test)]
    pub(in crate::streams) fn records(&self, lane: super::Class) -> usize {
        self.lanes[lane.index()].buckets.len()
    }

    /// Every record, encoded with [`encode_record`], in no particular order. They are hashed into the
    /// engine's state digest, which shows whether a failed batch was rolled back exactly.
    pub fn encoded(&self) -> impl Iterator<Item = Vec<u8>> {
        self.lanes.iter().flat_map(|lane| &lane.buckets).map(|(key, buckets)| {
            encode_record(key, buckets.last_refill, buckets.messages.0, buckets.bytes.0)
        })
    }
}

impl Lane {
    /// Stores or removes a record, and returns its previous buckets.
    fn replace(&mut self, key: StreamKey, new: Option<Buckets>) -> Option<Buckets> {
        let old = match new {
            Some(buckets) => self.buckets.insert(key, buckets),
            None => self.buckets.swap_remove(&key),
        };
        if let Some(queue) = &mut self.eviction_queue {
            if let Some(buckets) = &old {
                queue.remove(key, self.limits.times(buckets));
            }
            if let Some(buckets) = &new {
                queue.insert(key, self.limits.times(buckets));
            }
        }
        old
    }

    /// The least recently refilled key whose buckets are full at `now`.
    fn eviction_candidate(&mut self, now: MonotonicNs) -> Option<StreamKey> {
        let queue = self.eviction_queue.get_or_insert_with(|| {
            let mut queue = EvictionQueue::default();
            for (key, buckets) in &self.buckets {
                queue.insert(*key, self.limits.times(buckets));
            }
            queue
        });
        queue.candidates(now).find(|key| self.limits.times(&self.buckets[key]).full_at_ns <= now.0.into())
    }
}

impl Buckets {
    /// The buckets after charging one message. The message limit is checked before the byte limit.
    fn charged(self, stream: &StreamKey, data_bytes: u64, limit: MessageLimit) -> Result<Self, QuotaError> {
        let stream = *stream;
        let (messages, cost_bytes) = match limit {
            MessageLimit::Enforced => (self.messages.take(1), data_bytes),
            // The namespace limits its own message rate, so only bytes are charged. The minimum charge still
            // bounds the rate of tiny messages.
            MessageLimit::Delegated => (Some(self.messages), data_bytes.max(DELEGATED_MIN_CHARGE_BYTES)),
            MessageLimit::Mail => (Some(self.messages), data_bytes),
        };
        let messages = messages.ok_or(QuotaError::MessageRateExhausted { stream })?;
        let too_few_bytes = || QuotaError::ByteRateExhausted {
            stream,
            cost_bytes,
            available_bytes: self.bytes.whole_tokens(),
        };
        let bytes = self.bytes.take(cost_bytes).ok_or_else(too_few_bytes)?;
        Ok(Self { messages, bytes, ..self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const PER_S: u64 = 8;
    const FULL: Tokens = Tokens::from_whole(32);

    #[test]
    fn a_token_is_not_available_a_nanosecond_early() {
        let empty = Tokens(0);
        // At 8 tokens per second, one token takes 125 ms.
        let one_token_ns = 125_000_000;
        assert_eq!(empty.refilled(one_token_ns - 1, PER_S, FULL).take(1), None);
        assert_eq!(empty.refilled(one_token_ns, PER_S, FULL).take(1), Some(Tokens(0)));
        assert_eq!(empty.refilled(u64::MAX, PER_S, FULL), FULL);
    }

    #[test]
    fn maximum_values_do_not_overflow() {
        let largest = Tokens::from_whole(u64::MAX);
        assert_eq!(largest.refilled(u64::MAX, u64::MAX, largest), largest);
        assert_eq!(largest.take(u64::MAX), Some(Tokens(0)));
        assert_eq!(largest.whole_tokens(), u64::MAX);
    }

    proptest! {
        #[test]
        fn refilling_in_two_steps_equals_refilling_once(
            tokens in 0..=32_000_000_000u128,
            (first_ns, second_ns) in (0..5_000_000_000u64, 0..5_000_000_000u64),
        ) {
            let twice = Tokens(tokens).refilled(first_ns, PER_S, FULL).refilled(second_ns, PER_S, FULL);
            prop_assert_eq!(twice, Tokens(tokens).refilled(first_ns + second_ns, PER_S, FULL));
        }
    }
}
