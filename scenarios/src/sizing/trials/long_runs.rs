//! Runs the [long run](crate::sizing::long_run) of an answer, and finds the length that shows its miss.

use super::Trial;
use super::open_trial::OpenTrial;
use super::simulation::{Simulation, Stop};
use crate::input::short_runs;
use crate::input::steady_state;
use crate::sizing::long_run::{self, Length};
use crate::sizing::search::Phase;
use crate::sizing::sequential::Goal;
use groundhog_core::plan::series::Series;
use groundhog_core::words::count;

/// The factor between two lengths that are tried.
const LENGTH_STEP: f64 = 4.0;

/// A long run is extended up to this multiple of its messages.
const MAX_EXTENSION: f64 = 16.0;

/// The lengths of a search's runs.
#[derive(Clone, Copy)]
pub struct Scales {
    /// That of trials and confirmations. `None` until a long run has missed a requirement.
    pub trial: Option<Length>,
    /// A multiple of an ordinary long run.
    pub long_run: f64,
    /// Whether the long run was lengthened because trials have become as long as it was.
    pub has_been_outgrown: bool,
    /// Whether `trial` is already the length at which the latest answer has failed.
    pub trial_shows_miss: bool,
}

impl Default for Scales {
    fn default() -> Self {
        Self { trial: None, long_run: 1.0, has_been_outgrown: false, trial_shows_miss: false }
    }
}

impl Simulation<'_> {
    /// Runs the long runs of `values`, and returns the values that fail.
    pub(super) fn run_long(&mut self, values: &[i64]) -> Result<Vec<i64>, Stop> {
        if self.measurements.checks.is_empty() || self.experiment.long_run == Some(0) {
            return Ok(Vec::new());
        }
        for &value in values {
            if self.fails_in_first_part(value)? {
                return Ok(vec![value]);
            }
        }
        let missed = self.run_whole(values)?;
        if missed.is_empty() {
            for &value in values {
                if self.fails_after_script(value)? {
                    return Ok(vec![value]);
                }
            }
        }
        Ok(missed)
    }

    /// Runs the whole long runs, and extends them while a limit fills. Returns the values that fail.
    fn run_whole(&mut self, values: &[i64]) -> Result<Vec<i64>, Stop> {
        loop {
            let mut long_runs = self.open_trials(values, Phase::Long, Goal::Guide)?;
            long_runs.retain(|open| open.trial.is_stretched());
            // More seeds could outvote a miss, but an answer that one long run misses has too little margin.
            while self.run_next_seeds(&mut long_runs, Phase::Long, Goal::Guide)? {
                if long_runs.iter().any(|open| !open.trial.passed()) {
                    break;
                }
            }
            let failed = long_runs.iter().filter(|open| !open.trial.passed());
            let missed = Vec::from_iter(failed.map(|open| open.trial.value));
            let needs_more = missed.is_empty() && long_runs.iter().any(|open| self.is_worth_extending(open));
            for open in long_runs {
                self.close_trial(open);
            }
            if !needs_more {
                return Ok(missed);
            }
            self.scales.long_run *= LENGTH_STEP;
        }
    }

    /// Tries a small part of the long run first, because a run in which everything fails can be very slow.
    fn fails_in_first_part(&mut self, value: i64) -> Result<bool, Stop> {
        let confirmation = self.new_trial(value, Phase::Confirm).map_err(Stop::Invalid)?;
        let whole_scale = self.scales.long_run;
        self.scales.long_run /= LENGTH_STEP * LENGTH_STEP;
        let part = self.new_trial(value, Phase::Long);
        self.scales.long_run = whole_scale;
        let mut part = part.map_err(Stop::Invalid)?;
        if part.length() < 2.0 * confirmation.length() || !part.trial.is_stretched() {
            return Ok(false);
        }
        self.run_next_seeds(std::slice::from_mut(&mut part), Phase::Long, Goal::Guide)?;
        let fails = part.trial.fails_grossly() || part.trial.misses_worst_case(&self.measurements.checks);
        if fails {
            self.close_trial(part);
        }
        Ok(fails)
    }

    fn is_worth_extending(&self, open: &OpenTrial) -> bool {
        short_runs::filling_gauges(&self.measurements.checks, &open.trial.metrics).next().is_some()
            && self.can_extend(&open.trial)
    }

    fn can_extend(&self, trial: &Trial) -> bool {
        let budget = MAX_EXTENSION * long_run::messages(&trial.scenario, self.experiment.long_run) as f64;
        self.scales.long_run < MAX_EXTENSION && trial.messages_per_run() * (LENGTH_STEP - 1.0) <= budget
    }

    /// Makes trials as long as the shortest run in which `value` fails, as its long run has.
    pub(super) fn lengthen_until_failure(&mut self, value: i64) -> Result<(), Stop> {
        if std::mem::take(&mut self.scales.trial_shows_miss) {
            return Ok(());
        }
        let confirmation = self.new_trial(value, Phase::Confirm).map_err(Stop::Invalid)?;
        let long_run = self.new_trial(value, Phase::Long).map_err(Stop::Invalid)?;
        // A shorter run is tried only if it is at least twice as long as the confirmation that passed.
        let steps = (long_run.length() / confirmation.length() / 2.0).log(LENGTH_STEP) as i32;
        for step in (1..=steps).rev() {
            self.scales.trial = Some(Length::LongRuns(self.scales.long_run / LENGTH_STEP.powi(step)));
            let mut shorter = self.new_trial(value, Phase::Search).map_err(Stop::Invalid)?;
            self.run_next_seeds(std::slice::from_mut(&mut shorter), Phase::Search, Goal::Guide)?;
            let trial = &shorter.trial;
            let misses =
                self.measurements.checks.iter().any(|check| !trial.scaled(check).holds(&trial.metrics));
            if misses || trial.fails_clearly() {
                return Ok(());
            }
        }
        self.scales.trial = Some(Length::LongRuns(self.scales.long_run));
        self.outgrow_trials(value)
    }

    /// Trials of the long run's length can find a value that lasts just that long, so a longer run must prove
    /// their answer. If that fails as badly, no value may last for ever.
    fn outgrow_trials(&mut self, value: i64) -> Result<(), Stop> {
        let missed = self.search.failing_trial(value);
        // After a script, chance plays no part in even traffic, so the one seed of a long run leaves no doubt.
        let is_certain = steady_state::has_script(&missed.scenario)
            && !missed.randomness.has_random_traffic
            && Series::all(&missed.scenario).is_empty()
            && missed.misses_worst_case(&self.measurements.checks);
        if !missed.fails_grossly() && !is_certain {
            return Ok(());
        }
        if self.scales.has_been_outgrown {
            self.search.refusal = Some(format!(
                "each longer run needs a safer value, and {} fails within {} messages; something runs out with time, \
                 or needs a higher --long-run",
                self.experiment.varied.readable(value),
                count(missed.metrics.messages as u64)
            ));
            return Err(Stop::Refused);
        }
        if self.can_extend(missed) {
            self.scales.long_run *= LENGTH_STEP;
            self.scales.has_been_outgrown = true;
        }
        Ok(())
    }
}
