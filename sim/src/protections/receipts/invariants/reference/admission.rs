//! The parts of the reference model that decide whether a message is admitted and whether it is new: the rate
//! limit on introductions, and the seen table. Each uses a different algorithm than the engine, so that they
//! do not share a bug.

use super::Config;
use groundhog_engine::receipts::Attempt;
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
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

/// The seen table, modelled as the longest suffix of all arrivals whose distinct attempts fit in it. That is
/// equivalent to evicting the least recently seen attempt.
#[derive(Default)]
pub struct RecentAttempts {
    arrivals: VecDeque<Attempt>,
    /// How often each attempt occurs in `arrivals`.
    occurrences: FxHashMap<Attempt, u32>,
}

impl RecentAttempts {
    /// The number of distinct attempts.
    pub fn len(&self) -> usize {
        self.occurrences.len()
    }

    /// Records an arrival, and returns whether the attempt is new.
    pub fn insert(&mut self, attempt: Attempt, capacity: usize) -> bool {
        self.arrivals.push_back(attempt);
        let occurrences = self.occurrences.entry(attempt).or_default();
        *occurrences += 1;
        let is_new = *occurrences == 1;
        while self.len() > capacity
            && let Some(oldest) = self.arrivals.pop_front()
        {
            // An attempt leaves the table only with its last occurrence.
            if let Some(count) = self.occurrences.remove(&oldest)
                && count > 1
            {
                self.occurrences.insert(oldest, count - 1);
            }
        }
        is_new
    }
}
