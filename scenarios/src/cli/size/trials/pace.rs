//! Estimates how much longer a search of `size` will take. It affects only the progress display.

use crate::support::sizing::search::{Outlook, Phase};
use std::time::Duration;

/// A run of the confirmation is this many times longer than one of the search.
const CONFIRMATION_LENGTH: u32 = 2;

/// The short runs that it typically takes to find the other end of the interval.
const CLOSING_ROUNDS: u64 = 3;

/// The real time of a *round*, in which each job runs one seed.
pub struct Pace {
    jobs: u64,
    /// The latest time of a round of the search.
    round: Option<Duration>,
}

impl Pace {
    pub const fn new(jobs: usize) -> Self {
        Self { jobs: jobs as u64, round: None }
    }

    pub fn record(&mut self, runs: usize, phase: Phase, elapsed: Duration) {
        let round = elapsed.div_f64((runs as u64).div_ceil(self.jobs) as f64);
        self.round = Some(if phase == Phase::Confirm { round / CONFIRMATION_LENGTH } else { round });
    }

    /// The time left, if a proof still needs `proof_seeds` in runs of `proof_phase`. `None` before the first run.
    pub fn time_left(&self, outlook: Outlook, proof_seeds: u64, proof_phase: Phase) -> Option<Duration> {
        let length = if proof_phase == Phase::Confirm { CONFIRMATION_LENGTH } else { 1 };
        let proof_rounds = proof_seeds.div_ceil(self.jobs) * u64::from(length);
        let rounds = u64::from(outlook.search_trials_left) + proof_rounds + CLOSING_ROUNDS;
        Some(self.round?.mul_f64(rounds as f64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_counts_rounds_of_parallel_runs() {
        let outlook = Outlook { search_trials_left: 2, ..Outlook::default() };
        let mut pace = Pace::new(2);
        assert_eq!(pace.time_left(outlook, 8, Phase::Confirm), None);
        pace.record(3, Phase::Search, Duration::from_secs(2));
        // Eight seeds of twice the length take eight rounds of one second on two cores.
        assert_eq!(
            pace.time_left(outlook, 8, Phase::Confirm),
            Some(Duration::from_secs(2 + 8 + CLOSING_ROUNDS))
        );
    }
}
