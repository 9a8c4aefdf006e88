//! Models of the rate limit and the seen table. Each uses a different algorithm than the engine.

use super::Config;
use groundhog_engine::receipts::Attempt;
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
use std::time::Duration;

/// A token bucket that starts full.
#[derive(Default)]
pub struct IntroductionAllowance {
    missing_tokens: u32,
    /// When the refill of the next token began.
    refill_began: Duration,
}

impl IntroductionAllowance {
    /// Takes a token if there is one.
    pub fn take(&mut self, config: &Config, now: Duration) -> bool {
        let refill_ns = Duration::from_secs(1).as_nanos().div_ceil(config.introductions_per_s.get().into());
        let refill = Duration::from_nanos(refill_ns as u64);
        while self.missing_tokens > 0 && self.refill_began + refill <= now {
            self.missing_tokens -= 1;
            self.refill_began += refill;
        }
        if self.missing_tokens == 0 {
            self.refill_began = now;
        }
        let has_token = self.missing_tokens < config.timing.introduction_burst.get();
        self.missing_tokens += u32::from(has_token);
        has_token
    }
}

/// The longest suffix of all arrivals whose distinct attempts fit in the seen table.
#[derive(Default)]
pub struct RecentAttempts {
    arrivals: VecDeque<Attempt>,
    occurrences: FxHashMap<Attempt, u32>,
}

impl RecentAttempts {
    pub fn len(&self) -> usize {
        self.occurrences.len()
    }

    /// Returns whether the attempt is new.
    pub fn insert(&mut self, attempt: Attempt, capacity: usize) -> bool {
        self.arrivals.push_back(attempt);
        let occurrences = self.occurrences.entry(attempt).or_default();
        *occurrences += 1;
        let is_new = *occurrences == 1;
        while self.len() > capacity
            && let Some(oldest) = self.arrivals.pop_front()
        {
            if let Some(count @ 2..) = self.occurrences.remove(&oldest) {
                self.occurrences.insert(oldest, count - 1);
            }
        }
        is_new
    }
}
