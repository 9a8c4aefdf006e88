//! Estimates the use of a rate limiter's burst allowance, in true time rather than by the node's clock.

use crate::units::SimTime;

/// Tokens are counted in billionths, so that a rate per second refills a whole number per nanosecond.
const TOKEN: u128 = 1_000_000_000;

#[derive(Default)]
pub(crate) struct TokenBucket {
    used: u128,
    updated: SimTime,
}

impl TokenBucket {
    /// Takes a token if there is one, and returns how many are in use.
    pub fn take(&mut self, now: SimTime, rate_per_s: u64, burst: u64) -> u64 {
        self.take_many(1, now, rate_per_s, burst)
    }

    /// Takes `count` tokens if all are available, and returns how many are in use.
    pub fn take_many(&mut self, count: u64, now: SimTime, rate_per_s: u64, burst: u64) -> u64 {
        self.used = self.used.saturating_sub(u128::from(now.0 - self.updated.0) * u128::from(rate_per_s));
        self.updated = now;
        if self.used.div_ceil(TOKEN) + u128::from(count) <= u128::from(burst) {
            self.used += u128::from(count) * TOKEN;
        }
        self.used.div_ceil(TOKEN) as u64
    }
}
