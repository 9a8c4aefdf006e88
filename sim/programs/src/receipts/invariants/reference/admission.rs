//! The reference model of the rate limit on introductions. It uses a different algorithm than the engine, so that
//! they do not share a bug.

use super::Config;
use std::time::Duration;

/// A token bucket that starts full.
#[derive(Default)]
pub struct IntroductionAllowance {
    /// The number of tokens by which the bucket is short of full.
    missing_tokens: u32,
    /// When the refill of the next token began.
    refill_began: Duration,
}

impl IntroductionAllowance {
    /// Takes a token if there is one, and returns whether there was.
    pub fn try_take(&mut self, config: &Config, now: Duration) -> bool {
        let refill_ns = Duration::from_secs(1).as_nanos().div_ceil(config.introductions_per_s.get().into());
        let refill_interval = Duration::from_nanos(refill_ns as u64);
        while self.missing_tokens > 0 && self.refill_began + refill_interval <= now {
            self.missing_tokens -= 1;
            self.refill_began += refill_interval;
        }
        // A full bucket does not refill, so the next refill starts now.
        if self.missing_tokens == 0 {
            self.refill_began = now;
        }
        let has_token = self.missing_tokens < config.timing.introduction_burst.get();
        self.missing_tokens += u32::from(has_token);
        has_token
    }
}
