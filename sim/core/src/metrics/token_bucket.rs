//! Estimates how much of a rate limiter's burst allowance is in use, for a gauge.
//!
//! An instrument repeats the limiter's decisions in a token bucket of its own. The result is an estimate,
//! because this bucket refills in true simulated time rather than by the node's clock.

use crate::units::SimTime;

/// Tokens are counted in billionths, so that a rate per second refills a whole number per nanosecond.
const NANOTOKENS_PER_TOKEN: u128 = 1_000_000_000;

/// A bucket that holds up to `burst` tokens and refills at `rate_per_s`. Each call supplies both.
#[derive(Default)]
pub struct TokenBucket {
    /// What has been taken and not refilled yet. A full bucket has 0.
    used_nanotokens: u128,
    refilled_at: SimTime,
}

impl TokenBucket {
    /// Takes a token if there is one, and returns how many are in use.
    pub fn take(&mut self, now: SimTime, rate_per_s: u64, burst: u64) -> u64 {
        self.take_many(1, now, rate_per_s, burst)
    }

    /// Takes `count` tokens if all are available, and returns how many are in use.
    pub fn take_many(&mut self, count: u64, now: SimTime, rate_per_s: u64, burst: u64) -> u64 {
        let elapsed_ns = now.0 - self.refilled_at.0;
        let refill_nanotokens = u128::from(elapsed_ns) * u128::from(rate_per_s);
        self.used_nanotokens = self.used_nanotokens.saturating_sub(refill_nanotokens);
        self.refilled_at = now;
        if self.used_tokens() + u128::from(count) <= u128::from(burst) {
            self.used_nanotokens += u128::from(count) * NANOTOKENS_PER_TOKEN;
        }
        self.used_tokens() as u64
    }

    /// The tokens in use, including one that is partly refilled.
    fn used_tokens(&self) -> u128 {
        self.used_nanotokens.div_ceil(NANOTOKENS_PER_TOKEN)
    }
}
