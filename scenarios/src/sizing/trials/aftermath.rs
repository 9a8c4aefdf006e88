//! Keeps the long run of a script from diluting a requirement.
//!
//! A script plays once, so its harm is a negligible share of a long run. That harm can also outlast a trial, as when
//! a burst fills a table. So an answer must hold over the trial's own measured time, and over each doubling of it.

use super::Trial;
use super::long_runs::Scales;
use super::open_trial::OpenTrial;
use super::simulation::{Simulation, Stop};
use crate::input::steady_state::{Lengths, cannot_be_diluted, has_script};
use crate::sizing::long_run::Length;
use crate::sizing::search::Phase;
use crate::sizing::sequential::Goal;
use groundhog_core::plan::cycles::Load;

impl Simulation<'_> {
    /// Whether `value`, which has passed its long run, fails over a shorter time. If so, later trials have the length
    /// at which it fails worst.
    pub(super) fn fails_after_script(&mut self, value: i64) -> Result<bool, Stop> {
        let Some(long_run) = self.search.long_run(value).filter(|trial| has_script(&trial.scenario)) else {
            return Ok(false);
        };
        let long_run_ms = Lengths::of(&Load::of(&long_run.scenario)).whole_ms();
        let mut ordinary = self.trial_of_length(value, None)?;
        let measured_ms = Lengths::of(&Load::of(&ordinary.trial.scenario)).duration_ms;
        if self.search.trials_of(value).all(Trial::is_stretched) {
            let goal = if self.experiment.is_decisive(Phase::Search) { Goal::Prove } else { Goal::Guide };
            while self.run_next_seeds(std::slice::from_mut(&mut ordinary), Phase::Search, goal)? {}
            if !ordinary.trial.passed() {
                self.record_miss(ordinary, None);
                return Ok(true);
            }
            self.close_trial(ordinary);
        }
        if self.measurements.checks.iter().all(cannot_be_diluted) {
            return Ok(false);
        }

        let mut lengths = Vec::new();
        let mut doubled = Vec::new();
        let mut times = 2;
        while (2 * times * measured_ms) as f64 <= long_run_ms {
            let length = Some(Length::MeasuredTimes(times));
            let mut open = self.trial_of_length(value, length)?;
            open.trial.phase = Phase::Long;
            lengths.push(length);
            doubled.push(open);
            times *= 2;
        }
        while self.run_next_seeds(&mut doubled, Phase::Long, Goal::Guide)? {}
        let excess = |open: &OpenTrial| open.trial.reading().map_or(f64::INFINITY, |reading| reading.excess);
        let failed = doubled.into_iter().zip(lengths).filter(|(open, _)| !open.trial.passed());
        // Among equal misses, this takes the shortest.
        let worst = failed.rev().max_by(|(left, _), (right, _)| excess(left).total_cmp(&excess(right)));
        let Some((open, length)) = worst else { return Ok(false) };
        self.record_miss(open, length);
        Ok(true)
    }

    fn trial_of_length(&self, value: i64, length: Option<Length>) -> Result<OpenTrial, Stop> {
        let scales = Scales { trial: length, ..self.scales };
        OpenTrial::new(self.experiment, &self.search, &self.measurements.checks, value, Phase::Search, scales)
            .map_err(Stop::Invalid)
    }

    fn record_miss(&mut self, failed: OpenTrial, length: Option<Length>) {
        self.close_trial(failed);
        self.scales.trial = length;
        self.scales.trial_shows_miss = true;
    }
}
