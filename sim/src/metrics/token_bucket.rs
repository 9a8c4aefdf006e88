//! Estimates the use of a rate limiter's burst allowance, in true time rather than by the node's clock.

use crate::units::SimTime;

/// Tokens are counted in billionths, so that a rate per second refills a whole number per nanosecond.
const TOKEN: u64 = 1_000_000_000;

#[derive(Default)]
pub(crate) struct TokenBucket {
    used: u64,
    updated: SimTime,
}

impl TokenBucket {
    /// Takes a token if there is one, and returns how many are in use.
    pub fn take(&mut self, now: SimTime, rate_per_s: u64, burst: u64) -> u64 {
        self.used = self.used.saturating_sub((now.0 - self.updated.0).saturating_mul(rate_per_s));
        self.updated = now;
        if self.used.div_ceil(TOKEN) < burst {
            self.used += TOKEN;
        }
        self.used.div_ceil(TOKEN)
    }
}
