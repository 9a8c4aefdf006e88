//! Estimates how much longer a search of `size` will take. It affects only the progress display.

use std::time::Duration;

/// Runs of one length that are still to come.
pub struct Work {
    /// The number of trials. They run one after another.
    pub trials: u64,
    /// The seeds of each trial, which run in parallel.
    pub seeds: u64,
    /// The simulated length of one run, in any unit that all calls share.
    pub length: f64,
}

/// The speed of the latest runs.
pub struct Pace {
    jobs: u64,
    /// The real time in which each job simulates one unit of length.
    per_length: Option<Duration>,
}

impl Pace {
    pub const fn new(jobs: usize) -> Self {
        Self { jobs: jobs as u64, per_length: None }
    }

    fn length_per_job(&self, work: &Work) -> f64 {
        (work.trials * work.seeds.div_ceil(self.jobs)) as f64 * work.length
    }

    pub fn record(&mut self, done: &Work, elapsed: Duration) {
        self.per_length = Some(elapsed.div_f64(self.length_per_job(done)));
    }

    /// `None` before the first run.
    pub fn time_for(&self, work: &[Work]) -> Option<Duration> {
        Some(self.per_length?.mul_f64(work.iter().map(|work| self.length_per_job(work)).sum()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_counts_rounds_of_parallel_runs_and_their_lengths() {
        let left = [Work { trials: 2, seeds: 3, length: 1.0 }, Work { trials: 1, seeds: 8, length: 10.0 }];
        let mut pace = Pace::new(2);
        assert_eq!(pace.time_for(&left), None);
        // Three seeds take two rounds on two cores, so a round takes one second.
        pace.record(&Work { trials: 1, seeds: 3, length: 1.0 }, Duration::from_secs(2));
        assert_eq!(pace.time_for(&left), Some(Duration::from_secs(2 * 2 + 4 * 10)));
    }
}
