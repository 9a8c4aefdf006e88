//! The token buckets of each lane, in bounded tables.
//!
//! Only a full bucket is evicted, because it is identical to a new one. Among the full buckets, the least
//! recently refilled goes first, and ties go to the lowest key. Every change can be undone exactly.

use super::{DELEGATED_MIN_CHARGE_BYTES, LaneQuota, MessageLimit, QuotaConfig, QuotaError, encode_record};
use crate::streams::key::StreamKey;
use crate::units::MonotonicNs;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// Fixed-point units per token.
const PARTS: u128 = 1_000_000_000;

/// A bucket's level, in billionths of a token. A rate of one token per second adds exactly one unit per
/// nanosecond, so nothing is rounded and the level does not depend on how often it is refilled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tokens(u128);

impl Tokens {
    /// Converts from whole tokens.
    const fn of(tokens: u64) -> Self {
        Self(tokens as u128 * PARTS)
    }

    /// The level after refilling for `elapsed_ns` at `per_s` tokens per second, capped at `full`.
    fn refilled(self, elapsed_ns: u64, per_s: u64, full: Self) -> Self {
        // The product of two 64-bit numbers fits, but adding the current level may overflow.
        let gained = u128::from(elapsed_ns) * u128::from(per_s);
        Self(self.0.saturating_add(gained)).min(full)
    }

    /// The level after removing `tokens`, or `None` if there are too few.
    fn take(self, tokens: u64) -> Option<Self> {
        self.0.checked_sub(Self::of(tokens).0).map(Self)
    }

    /// Whole tokens.
    fn whole(self) -> u64 {
        u64::try_from(self.0 / PARTS).expect("a bucket holds at most a burst, which is 64 bits wide")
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
    const fn full(&self, now: MonotonicNs) -> Buckets {
        let (messages, bytes) = (Tokens::of(self.message_burst), Tokens::of(self.byte_burst));
        Buckets { last_refill: now, messages, bytes }
    }

    fn refilled(&self, buckets: &Buckets, now: MonotonicNs) -> Result<Buckets, QuotaError> {
        let last_refill = buckets.last_refill;
        let elapsed_ns =
            now.0.checked_sub(last_refill.0).ok_or(QuotaError::ClockRegressed { last_refill, now })?;
        let full = self.full(now);
        let messages = buckets.messages.refilled(elapsed_ns, self.messages_per_s, full.messages);
        let bytes = buckets.bytes.refilled(elapsed_ns, self.bytes_per_s, full.bytes);
        Ok(Buckets { last_refill: now, messages, bytes })
    }

    /// Whether both buckets are full at `now`. False if the clock went backwards.
    fn are_full(&self, buckets: &Buckets, now: MonotonicNs) -> bool {
        self.refilled(buckets, now).is_ok_and(|refilled| refilled == self.full(now))
    }
}

#[derive(Debug)]
pub(super) struct Lane {
    limits: LaneQuota,
    pub(super) buckets: IndexMap<StreamKey, Buckets, FxBuildHasher>,
}

/// Undoes one call of [`OriginQuota::reserve`].
#[must_use = "the reservation must be rolled back if its message is not admitted"]
#[derive(Debug)]
pub struct QuotaUndo {
    key: StreamKey,
    previous: Option<Buckets>,
    evicted: Option<Box<(StreamKey, Buckets)>>,
}

/// The buckets of recently admitted streams, in one table per lane.
#[derive(Debug)]
pub struct OriginQuota(pub(super) [Lane; 4]);

impl OriginQuota {
    /// Creates empty tables.
    pub fn new(config: &QuotaConfig) -> Self {
        Self(config.lanes.map(|limits| Lane { limits, buckets: IndexMap::default() }))
    }

    /// Charges one message of `data_bytes` to its stream. `now` must be read under the lock that serialises
    /// admissions, so that a bucket never sees time go backwards.
    ///
    /// The second value undoes the change: the charge, or the refill if the message was rejected. Undo in
    /// reverse order.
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
        let lane = &mut self.0[stream.class.index()];
        let previous = lane.buckets.get(stream).copied();
        let refilled = match &previous {
            Some(buckets) => match lane.limits.refilled(buckets, now) {
                Ok(refilled) => refilled,
                Err(regressed) => return (Err(regressed), None),
            },
            None => lane.limits.full(now),
        };
        let charged = refilled.charged(stream, data_bytes, limit);
        let kept = match (&charged, &previous) {
            (Ok(charged), _) => *charged,
            (Err(_), Some(_)) => refilled,
            // A first admission that is rejected leaves no record.
            (Err(_), None) => return (charged.map(drop), None),
        };
        let mut evicted = None;
        let capacity = lane.limits.records;
        if previous.is_none() && lane.buckets.len() >= capacity {
            let Some(victim) = lane.victim(now) else {
                return (Err(QuotaError::TableCapacityExhausted { lane: stream.class, capacity }), None);
            };
            evicted = lane.buckets.swap_remove_entry(&victim).map(Box::new);
        }
        lane.buckets.insert(*stream, kept);
        (charged.map(drop), Some(QuotaUndo { key: *stream, previous, evicted }))
    }

    /// Undoes one reservation, including any eviction that it caused. Later reservations must be undone
    /// first.
    pub fn undo(&mut self, undo: QuotaUndo) {
        let buckets = &mut self.0[undo.key.class.index()].buckets;
        match undo.previous {
            Some(previous) => buckets.insert(undo.key, previous),
            None => buckets.swap_remove(&undo.key),
        };
        buckets.extend(undo.evicted.map(|evicted| *evicted));
    }

    /// How many streams of a lane have buckets.
    #[cfg(test)]
    pub(in crate::streams) fn records(&self, lane: super::Class) -> usize {
        self.0[lane.index()].buckets.len()
    }

    /// Every record, encoded with [`encode_record`] for the state digest, in no particular order.
    pub fn encoded(&self) -> impl Iterator<Item = Vec<u8>> {
        self.0.iter().flat_map(|lane| &lane.buckets).map(|(key, buckets)| {
            encode_record(key, buckets.last_refill, buckets.messages.0, buckets.bytes.0)
        })
    }
}

impl Lane {
    /// The least recently refilled key whose buckets are full at `now`. This linear search runs only when a
    /// new stream finds the table full.
    fn victim(&self, now: MonotonicNs) -> Option<StreamKey> {
        let full = self.buckets.iter().filter(|(_, buckets)| self.limits.are_full(buckets, now));
        full.min_by_key(|(key, buckets)| (buckets.last_refill, **key)).map(|(key, _)| *key)
    }
}

impl Buckets {
    /// The buckets after charging one message. The message limit is checked before the byte limit.
    fn charged(self, stream: &StreamKey, data_bytes: u64, limit: MessageLimit) -> Result<Self, QuotaError> {
        let stream = *stream;
        let (messages, cost_bytes) = match limit {
            MessageLimit::Enforced => (self.messages.take(1), data_bytes),
            MessageLimit::Delegated => (Some(self.messages), data_bytes.max(DELEGATED_MIN_CHARGE_BYTES)),
        };
        let messages = messages.ok_or(QuotaError::MessageRateExhausted { stream })?;
        let too_few =
            || QuotaError::ByteRateExhausted { stream, cost_bytes, available_bytes: self.bytes.whole() };
        Ok(Self { messages, bytes: self.bytes.take(cost_bytes).ok_or_else(too_few)?, ..self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const PER_S: u64 = 8;
    const FULL: Tokens = Tokens::of(32);

    #[test]
    fn a_token_is_not_available_a_nanosecond_early() {
        let empty = Tokens(0);
        let one_after = 125_000_000;
        assert_eq!(empty.refilled(one_after - 1, PER_S, FULL).take(1), None);
        assert_eq!(empty.refilled(one_after, PER_S, FULL).take(1), Some(Tokens(0)));
        assert_eq!(empty.refilled(u64::MAX, PER_S, FULL), FULL);
    }

    #[test]
    fn maximum_values_do_not_overflow() {
        let widest = Tokens::of(u64::MAX);
        assert_eq!(widest.refilled(u64::MAX, u64::MAX, widest), widest);
        assert_eq!(widest.take(u64::MAX), Some(Tokens(0)));
        assert_eq!(widest.whole(), u64::MAX);
    }

    proptest! {
        #[test]
        fn refilling_in_two_steps_equals_refilling_once(
            tokens in 0..=32_000_000_000u128,
            (first, second) in (0..5_000_000_000u64, 0..5_000_000_000u64),
        ) {
            let twice = Tokens(tokens).refilled(first, PER_S, FULL).refilled(second, PER_S, FULL);
            prop_assert_eq!(twice, Tokens(tokens).refilled(first + second, PER_S, FULL));
        }
    }
}
