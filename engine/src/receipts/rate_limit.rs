//! The rate limit that all introductions share, regardless of their claimed sender.
//!
//! In any interval, at most `burst + rate * interval` introductions pass. A refusal uses no tokens. One
//! attacker can use the whole limit: it cannot be per sender, because introductions are not authenticated.

use crate::units::MonotonicNs;
use std::num::NonZeroU32;
use std::time::Duration;

/// A token bucket, stored as the time at which it is full again.
#[derive(Clone, Copy, Debug)]
pub struct RateLimit {
    per_s: NonZeroU32,
    burst: NonZeroU32,
    /// When the bucket is full again.
    full_at: MonotonicNs,
}

impl RateLimit {
    /// Creates a full bucket with a sustained rate of `per_s` per second and a capacity of `burst`.
    pub const fn new(per_s: NonZeroU32, burst: NonZeroU32) -> Self {
        Self { per_s, burst, full_at: MonotonicNs(0) }
    }

    /// Takes a token if one is available at `now`, and returns whether it did.
    pub fn passes(&mut self, now: MonotonicNs) -> bool {
        // Round up, so that a rate that does not divide a second is never exceeded.
        let refill_interval = Duration::from_nanos(1_000_000_000_u64.div_ceil(self.per_s.get().into()));
        // Taking a token postpones the time at which the bucket is full by one interval. There was a token to
        // take if the bucket then needs no longer to fill than an empty one.
        let full_at_after_taking = self.full_at.max(now).plus(refill_interval);
        let time_to_fill_from_empty = refill_interval * self.burst.get();
        let passes = full_at_after_taking.since(now) <= time_to_fill_from_empty;
        if passes {
            self.full_at = full_at_after_taking;
        }
        passes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// 8 per second, with a burst of 3.
    const LIMIT: RateLimit = RateLimit::new(NonZeroU32::new(8).unwrap(), NonZeroU32::new(3).unwrap());
    const REFILL_INTERVAL_NS: u64 = 125_000_000;

    #[test]
    fn after_the_burst_one_passes_at_a_time() {
        let mut limit = LIMIT;
        let at = |ns| MonotonicNs(1_000_000_000 + ns);
        // Of four introductions at one instant, the burst of three passes.
        assert_eq!([0, 0, 0, 0].map(|ns| limit.passes(at(ns))), [true, true, true, false]);
        assert!(!limit.passes(at(REFILL_INTERVAL_NS - 1)));
        assert!(limit.passes(at(REFILL_INTERVAL_NS)));
        assert!(!limit.passes(at(REFILL_INTERVAL_NS)));
        // A long pause, here until second 9, refills no more than the burst.
        assert_eq!([9, 9, 9, 9].map(|s| limit.passes(at(s * 1_000_000_000))), [true, true, true, false]);
    }

    proptest! {
        #[test]
        fn no_interval_exceeds_the_burst_plus_the_refill(
            steps_ns in proptest::collection::vec(0..3 * REFILL_INTERVAL_NS, 1..80),
        ) {
            let mut limit = LIMIT;
            let mut now = 0;
            let mut passed_at_ns = Vec::new();
            for step in steps_ns {
                now += step;
                if limit.passes(MonotonicNs(now)) {
                    passed_at_ns.push(now);
                }
            }
            for (first, start_ns) in passed_at_ns.iter().enumerate() {
                for (last, end_ns) in passed_at_ns.iter().enumerate().skip(first) {
                    let passed_in_interval = (last - first + 1) as u64;
                    let refilled = (end_ns - start_ns) / REFILL_INTERVAL_NS;
                    prop_assert!(passed_in_interval <= u64::from(LIMIT.burst.get()) + refilled);
                }
            }
        }
    }
}
