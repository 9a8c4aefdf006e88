//! The rate limit that all introductions share, regardless of their claimed sender.
//!
//! In any interval, at most the burst plus the rate times the interval passes. A refusal uses no tokens. One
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
    free: MonotonicNs,
}

impl RateLimit {
    /// Creates a full bucket with a sustained rate of `per_s` per second and a capacity of `burst`.
    pub const fn new(per_s: NonZeroU32, burst: NonZeroU32) -> Self {
        Self { per_s, burst, free: MonotonicNs(0) }
    }

    /// Takes a token if one is available at `now`, and returns whether it did.
    pub fn passes(&mut self, now: MonotonicNs) -> bool {
        // Round up, so that a rate that does not divide a second is never exceeded.
        let each = Duration::from_nanos(1_000_000_000_u64.div_ceil(self.per_s.get().into()));
        let free = self.free.max(now).plus(each);
        let passes = free.since(now) <= each * self.burst.get();
        if passes {
            self.free = free;
        }
        passes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const LIMIT: RateLimit = RateLimit::new(NonZeroU32::new(8).unwrap(), NonZeroU32::new(3).unwrap());
    const ONE_AFTER_NS: u64 = 125_000_000;

    #[test]
    fn after_the_burst_one_passes_at_a_time() {
        let mut limit = LIMIT;
        let at = |ns| MonotonicNs(1_000_000_000 + ns);
        assert_eq!([0, 0, 0, 0].map(|ns| limit.passes(at(ns))), [true, true, true, false]);
        assert!(!limit.passes(at(ONE_AFTER_NS - 1)));
        assert!(limit.passes(at(ONE_AFTER_NS)));
        assert!(!limit.passes(at(ONE_AFTER_NS)));
        assert_eq!([9, 9, 9, 9].map(|s| limit.passes(at(s * 1_000_000_000))), [true, true, true, false]);
    }

    proptest! {
        #[test]
        fn no_interval_exceeds_the_burst_plus_the_refill(
            steps_ns in proptest::collection::vec(0..3 * ONE_AFTER_NS, 1..80),
        ) {
            let mut limit = LIMIT;
            let (mut now, mut passed) = (0, Vec::new());
            for step in steps_ns {
                now += step;
                if limit.passes(MonotonicNs(now)) {
                    passed.push(now);
                }
            }
            for (first, from) in passed.iter().enumerate() {
                for (last, to) in passed.iter().enumerate().skip(first) {
                    prop_assert!((last - first) as u64 <= 2 + (to - from) / ONE_AFTER_NS);
                }
            }
        }
    }
}
