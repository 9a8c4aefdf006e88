//! Decides when the results of a running command are written and announced.

use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use groundhog_reports::Failure;
use groundhog_reports::text::one_line;
use std::collections::BTreeSet;
use std::time::Duration;

/// The interval between summary writes if only the number of failing seeds has changed.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(5);

/// The checkpoint interval of a nightly run.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);

/// A write holds up the workers, and takes longer as the results grow. So the interval grows with it, up to a limit.
const INTERVAL_PER_COST: u32 = 30;
const MAX_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct InterimOutput {
    /// The number of distinct causes and of failed seeds at the last write.
    causes: usize,
    failed_seeds: u64,
    /// `None` makes the next write due immediately.
    written_at: Option<Instant>,
    /// How long the last finished write took.
    pub cost: Duration,
    /// The subjects of the failures that were printed when they were found.
    announced: BTreeSet<String>,
}

impl InterimOutput {
    pub fn make_due(&mut self) {
        self.written_at = None;
    }

    /// Returns whether a write is due, and if so, counts it as made.
    pub fn begin_write(&mut self, causes: usize, failed_seeds: u64, saves_checkpoints: bool) -> bool {
        let age = self.written_at.map_or(Duration::MAX, |time| time.elapsed());
        let is_summary_due =
            self.written_at.is_none() || (failed_seeds > self.failed_seeds && age >= SUMMARY_INTERVAL);
        let interval = (self.cost * INTERVAL_PER_COST).clamp(CHECKPOINT_INTERVAL, MAX_CHECKPOINT_INTERVAL);
        let is_due = causes != self.causes || is_summary_due || (saves_checkpoints && age >= interval);
        if is_due {
            self.causes = causes;
            self.failed_seeds = failed_seeds;
            self.written_at = Some(Instant::now());
        }
        is_due
    }

    /// Prints a failure whose subject is new, because a job that is killed may leave nothing but its log.
    pub fn announce(&mut self, failure: &Failure, progress: &Progress) {
        if failure.exit.is_failed()
            && let Some(repeat) = &failure.repeat
            && self.announced.insert(failure.what.clone())
        {
            let subject = one_line(&failure.what);
            progress.suspend(|| text::err(format_args!("found        {subject}, repeat with {repeat}\n")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_write_delays_the_next_checkpoint_up_to_a_limit() {
        for (cost_s, age_s, is_due) in
            [(0, 9, false), (0, 11, true), (1, 29, false), (1, 31, true), (9, 61, true)]
        {
            let written_at = Some(Instant::now() - Duration::from_secs(age_s));
            let mut output =
                InterimOutput { written_at, cost: Duration::from_secs(cost_s), ..Default::default() };
            assert_eq!(
                output.begin_write(0, 0, /* saves_checkpoints */ true),
                is_due,
                "{cost_s} s, {age_s} s ago"
            );
        }
    }
}
