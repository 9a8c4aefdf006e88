//! What the trials of `size` measured, and whether each passed. `simulation` runs them.

mod aftermath;
mod estimate;
mod long_runs;
mod open_trial;
mod pace;
mod refusals;
mod saturation;
mod simulation;

pub use estimate::Estimate;
pub use saturation::Saturation;
pub use simulation::{ran_to_end, run_experiment};

use super::ending::Ending;
use super::experiment::{Experiment, NarrowedRange};
use super::sampling::Randomness;
use crate::error::Result;
use crate::input::samples::Samples;
use crate::input::scenario_file::Setting;
use crate::input::steady_state::{Lengthening, Lengths, has_script};
use crate::requirements::column::{Column, Selector};
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Side};
use crate::sizing::confidence::Assessment;
use crate::sizing::levels;
use crate::sizing::search::{Finding, Phase, Reading, Support};
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::outcome::measurements::Resource;
use groundhog_core::outcome::measurements::{Bottleneck, Upgrade};
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::series::Series;
use groundhog_core::plan::traffic;
use groundhog_reports::Failure;
use groundhog_sim::plan::{Adjustment, Scenario};
use serde::Serialize;

/// The metrics that are reported unless the question names others.
const DEFAULT_COLUMNS: [&str; 4] = ["goodput", "p50", "p99", "refused%"];

/// A confirmation has at least this many times the messages of a trial of the search, with more and longer runs.
const MESSAGES_OF_PROOF: u64 = 4;

/// What a trial showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Pass,
    /// It did not pass, but noise can explain that.
    Unsure,
    Fail,
}

/// The runs of one value.
#[derive(Clone)]
pub struct Trial {
    /// The value of the varied key.
    pub value: i64,
    /// Whether it is part of the search, a confirmation of the answer, or its long run.
    pub phase: Phase,
    /// The number of seeds run so far.
    pub seeds: u64,
    /// The scenario as it was run.
    pub scenario: Scenario,
    /// What differs between the seeds of the scenario.
    pub randomness: Randomness,
    /// What made the runs long enough for the protection's cycles.
    pub lengthening: Lengthening,
    /// The settings that made a confirmation or a long run longer.
    pub length_settings: Vec<Setting>,
    /// If it was stretched like a long run: how many times as long as an ordinary trial it is.
    pub stretch_factor: Option<f64>,
    /// Every setting that `size` has added to those of the question.
    pub overrides: Vec<Setting>,
    /// The metrics of all its seeds together. With requirements, they are at their settled levels.
    pub metrics: Metrics,
    /// The time series of its first seed, or of each seed of a log.
    pub series: Vec<levels::Series>,
    /// The verdict on each requirement. After an early end, only the one that caused it fails.
    pub assessments: Vec<Assessment>,
    /// The settings that were not applied as requested.
    pub adjustments: Vec<Adjustment>,
    /// An invariant that a run violated. Such a trial fails whatever it measured.
    pub violated: Option<&'static str>,
    /// The number of seeds that violated any invariant.
    pub violating_seeds: u64,
    pub ending: Ending,
    /// Why it does not pass although its log does, as a clause.
    pub missing_headroom: Option<String>,
    /// The change that helps most, if that was tested.
    pub bottleneck: Option<Bottleneck>,
    /// The `run` command that repeats the trial.
    pub repeat: String,
}

impl Trial {
    /// A trial that has not run yet.
    fn new(value: i64, phase: Phase, randomness: Randomness, scenario: Scenario) -> Self {
        Self {
            value,
            phase,
            seeds: 0,
            randomness,
            scenario,
            lengthening: Lengthening::default(),
            length_settings: Vec::new(),
            stretch_factor: None,
            overrides: Vec::new(),
            metrics: Metrics::default(),
            series: Vec::new(),
            assessments: Vec::new(),
            adjustments: Vec::new(),
            violated: None,
            violating_seeds: 0,
            ending: Ending::default(),
            missing_headroom: None,
            bottleneck: None,
            repeat: String::new(),
        }
    }

    pub const fn is_stretched(&self) -> bool {
        self.stretch_factor.is_some()
    }

    /// The upgrade that helps most, with the change that was tried.
    pub fn best_change(&self) -> Option<(Upgrade, String)> {
        let bottleneck = self.bottleneck.as_ref()?;
        bottleneck.best.map(|upgrade| (upgrade, bottleneck.change(upgrade)))
    }

    pub fn is_bound_by_lanes(&self) -> bool {
        matches!(
            self.best_change(),
            Some((Upgrade { resource: Resource::LaneWindow | Resource::Latency, .. }, _))
        )
    }

    /// The value to report for a metric. `None` if there was nothing to measure.
    pub fn reported(&self, column: &Column) -> Option<f64> {
        // A run that has ended in its warm-up has measured no utilisation.
        let is_unmeasured = self.metrics.measured_s <= 0.0 && UTILISATION.contains(&column.name.as_str());
        if is_unmeasured { None } else { column.value(&self.metrics) }
    }

    /// The messages of a whole run. Without one, they are derived from the rate.
    fn messages_per_run(&self) -> f64 {
        if self.seeds > 0 && !self.metrics.has_ended_early {
            return self.metrics.messages;
        }
        let load = Load::of(&self.scenario);
        self.metrics.messages.max(load.rate_per_s * Lengths::of(&load).whole_ms() / 1e3)
    }

    /// A requirement as it applies to runs of this trial's length.
    fn scaled(&self, check: &Check) -> Check {
        match self.stretch_factor {
            Some(factor) if !self.limits_harm_of_script(check) => check.stretched(factor),
            _ => check.clone(),
        }
    }

    /// Whether a requirement limits harm that only the script should cause, which a longer run does not repeat.
    fn limits_harm_of_script(&self, check: &Check) -> bool {
        let is_harm = check.column.name.starts_with(EFFECT_PREFIX)
            || (check.limits_losses() && !self.randomness.has_random_traffic);
        is_harm
            && check.requirement.side() == Some(Side::Upper)
            && has_script(&self.scenario)
            && !Series::all(&self.scenario).iter().any(Series::is_repeated)
    }

    /// Whether it fails whatever its requirements are.
    fn is_broken(&self) -> bool {
        self.violated.is_some() || !self.ending.symptoms().is_empty()
    }

    pub fn passed(&self) -> bool {
        !self.is_broken() && self.missing_headroom.is_none() && self.meets_requirements()
    }

    pub fn meets_requirements(&self) -> bool {
        self.assessments.iter().all(|verdict| verdict.holds)
    }

    /// Whether it has had the messages to decide `checks`. A miss of any of them is always enough.
    pub fn support(&self, checks: &[Check]) -> Support {
        let metrics = &self.metrics;
        let is_measured = |check: &Check| check.value(metrics).is_some();
        let is_missed = |check: &Check| is_measured(check) && !self.scaled(check).holds(metrics);
        if self.is_broken() || metrics.has_ended_early || checks.is_empty() || checks.iter().any(is_missed) {
            return Support::Enough;
        }
        if !checks.iter().all(is_measured) || (metrics.messages <= 0.0 && traffic::is_used(&self.scenario)) {
            return Support::None;
        }
        let mut samples = checks.iter().filter_map(|check| Samples::of(&self.scenario, check, metrics));
        let factor = if self.phase == Phase::Search { MESSAGES_OF_PROOF } else { 1 };
        if samples.all(|samples| samples.would_suffice(factor)) { Support::Enough } else { Support::Weak }
    }

    /// Whether it fails by more than noise can explain.
    pub fn fails_clearly(&self) -> bool {
        self.is_broken() || self.assessments.iter().any(|verdict| verdict.fails_clearly)
    }

    pub fn verdict(&self) -> Verdict {
        let is_missed = |assessment: &Assessment| !assessment.holds && !assessment.is_unsure;
        if self.passed() {
            Verdict::Pass
        } else if self.fails_clearly() || self.assessments.iter().any(is_missed) {
            Verdict::Fail
        } else {
            Verdict::Unsure
        }
    }

    /// Whether it misses a requirement so widely that a longer run cannot meet it.
    fn fails_grossly(&self) -> bool {
        // A reading is a logarithm, so this is a factor of about 3. An infinite factor has no reading.
        let is_gross =
            |assessment: &Assessment| assessment.reading.is_none_or(|reading| reading.excess > 1.0);
        self.assessments.iter().any(|assessment| assessment.fails_clearly && is_gross(assessment))
    }

    /// Whether a seed has missed a requirement that must hold in every seed.
    fn misses_worst_case(&self, checks: &[Check]) -> bool {
        checks.iter().zip(&self.assessments).any(|(check, verdict)| check.is_worst_case() && !verdict.holds)
    }

    /// The reading of the tightest requirement. `None` if the trial fails for a reason that has no reading.
    fn reading(&self) -> Option<Reading> {
        let reading =
            self.assessments.iter().filter_map(|assessment| assessment.reading).reduce(Reading::max)?;
        let is_unexplained =
            (self.verdict() == Verdict::Fail || self.missing_headroom.is_some()) && reading.excess < 0.0;
        (!is_unexplained).then_some(reading)
    }
}

/// The trials of one search, which is for one combination of `--by` values.
#[derive(Default)]
pub struct SearchTrials {
    pub by_settings: Vec<Setting>,
    /// In the order in which they ran.
    pub trials: Vec<Trial>,
    /// The verdict on each tested value. `None` if the search was stopped.
    pub finding: Option<Finding>,
    /// The verdicts so far, if the search of a range was stopped.
    pub partial_finding: Option<Finding>,
    /// The latest estimate of the answer.
    pub estimate: Option<Estimate>,
    /// Why the search was abandoned, as a clause.
    pub refusal: Option<String>,
    /// Whether it was refused because the log names no senders.
    pub lacks_senders: bool,
    /// Set if only a part of the range was searched.
    pub narrowed: Option<NarrowedRange>,
    /// Set if calm trials have located the saturation.
    pub saturation: Option<Saturation>,
}

impl SearchTrials {
    fn forget_trials(&mut self) {
        self.trials.clear();
        self.saturation = None;
    }

    /// The ends of the part of the `requested` range that is searched.
    pub fn searched_part(&self, requested: [i64; 2]) -> [i64; 2] {
        self.narrowed.as_ref().map_or(requested, |narrowed| narrowed.ends)
    }

    /// The most thorough passing trial of a value, apart from its long run.
    pub fn passing_trial(&self, value: i64) -> &Trial {
        let found = self.trials_of(value).rfind(|trial| trial.passed() && trial.phase != Phase::Long);
        found.expect("every verdict comes from a trial")
    }

    /// The most thorough failing trial of a value.
    pub fn failing_trial(&self, value: i64) -> &Trial {
        let found = self.long_run(value).filter(|trial| !trial.passed());
        let found = found.or_else(|| self.trials_of(value).rfind(|trial| !trial.passed()));
        found.expect("every verdict comes from a trial")
    }

    /// The most thorough trial of a value, if it has any. A long run has few seeds, so it counts only if it failed.
    pub fn last_trial(&self, value: i64) -> Option<&Trial> {
        let failed_long_run = self.long_run(value).filter(|trial| !trial.passed());
        let others = self.trials_of(value).filter(|trial| trial.phase != Phase::Long);
        failed_long_run.or_else(|| others.max_by_key(|trial| trial.phase == Phase::Confirm))
    }

    /// The latest long run of a value.
    pub fn long_run(&self, value: i64) -> Option<&Trial> {
        self.trials_of(value).rfind(|trial| trial.phase == Phase::Long)
    }

    fn trials_of(&self, value: i64) -> impl DoubleEndedIterator<Item = &Trial> {
        self.trials.iter().filter(move |trial| trial.value == value)
    }

    /// The messages per second that the first complete trial of the value nearest to `value` offered.
    fn offered_near(&self, value: i64) -> f64 {
        let complete = self.trials.iter().filter(|trial| !trial.metrics.has_ended_early);
        let nearest = complete.min_by_key(|trial| trial.value.abs_diff(value));
        nearest.and_then(|trial| trial.metrics.offered_per_s).unwrap_or(0.0)
    }

    /// Its `--by` values, separated by commas.
    pub fn by_values(&self) -> Option<String> {
        let values = Vec::from_iter(self.by_settings.iter().map(|setting| setting.value.as_str()));
        (!values.is_empty()).then(|| values.join(","))
    }

    pub fn is_random(&self) -> bool {
        self.trials.iter().any(|trial| trial.randomness.is_random())
    }
}

/// Everything that an experiment measured.
#[derive(Default)]
pub struct Measurements {
    /// The requirements, each resolved to a metric.
    pub checks: Vec<Check>,
    /// The metrics to report, the required ones first.
    pub columns: Vec<Column>,
    pub searches: Vec<SearchTrials>,
    pub failures: Vec<Failure>,
}

impl Measurements {
    /// Looks up the metrics of the question in `samples`, the results of the first runs. Only a run reveals
    /// which metrics a protection has.
    fn resolve_metrics(&mut self, experiment: &Experiment<'_>, samples: &[&Metrics]) -> Result<()> {
        let mut columns = Vec::new();
        for requirement in &experiment.requirements {
            let check = requirement.resolve(samples).map_err(|why| format!("--require {why}"))?;
            columns.push(check.column.clone());
            self.checks.push(check);
        }
        if experiment.show.is_empty() {
            columns.extend(
                DEFAULT_COLUMNS.iter().filter_map(|name| Selector::parse(name).ok()?.resolve(samples).ok()),
            );
        }
        for metric in &experiment.show {
            columns.push(metric.resolve(samples).map_err(|why| format!("--show: {why}"))?);
        }
        for column in columns {
            if !self.columns.contains(&column) {
                self.columns.push(column);
            }
        }
        Ok(())
    }

    /// Keeps the first failure of each cause.
    fn add_failures(&mut self, failures: Vec<Failure>) {
        for failure in failures {
            if self.failures.iter().all(|known| known.what != failure.what) {
                self.failures.push(failure);
            }
        }
    }
}
