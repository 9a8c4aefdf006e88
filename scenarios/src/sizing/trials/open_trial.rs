//! A trial that can take more seeds, with the results of those that it has run.

use super::long_runs::Scales;
use super::{SearchTrials, Trial};
use crate::error::Result;
use crate::input::scenario_file::Setting;
use crate::input::steady_state;
use crate::input::steady_state::has_script;
use crate::input::streams_keys;
use crate::input::targets::Target;
use crate::process::invocation::passed_options;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Check;
use crate::runner::campaign::tally::TargetResults;
use crate::sizing::confidence::{Assessment, Method, Sample};
use crate::sizing::ending::Ending;
use crate::sizing::evidence::Looks;
use crate::sizing::experiment::{Experiment, Values, scenario_of};
use crate::sizing::long_run::{self, Length, Stretch};
use crate::sizing::runs::{OverTime, require_options, run_command};
use crate::sizing::sampling::Randomness;
use crate::sizing::search::Phase;
use crate::sizing::sequential::{Goal, LARGE_RUN_MESSAGES, MAJORITY_SEEDS, SeedRange, Standing, Workload};
use crate::sizing::{confirmation, early_end};
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::series::Series;

/// The metrics that are meaningful for an overloaded system. An overloaded trial can pass only if every
/// requirement is on one of these.
const OVERLOAD_METRICS: [&str; 3] = ["offered", "goodput", "backlog"];

/// A large run is first tried up to this fraction of its measured time.
const FIRST_PART_DIVISOR: f64 = 8.0;

pub struct OpenTrial {
    pub trial: Trial,
    pub settings: Vec<Setting>,
    pub target: Target,
    pub may_end_early: bool,
    /// The results of its seeds so far.
    pub pooled: Option<TargetResults>,
    /// For each requirement, what each seed measured.
    samples: Vec<Vec<Sample>>,
}

impl OpenTrial {
    /// Creates a trial that has not run any seed yet.
    pub fn new(
        experiment: &Experiment<'_>,
        search: &SearchTrials,
        checks: &[Check],
        value: i64,
        phase: Phase,
        scales: Scales,
    ) -> Result<Self> {
        let mut settings = search.by_settings.clone();
        settings.push(experiment.varied.setting(value));
        let mut target = experiment.target(&settings)?;
        let given = scenario_of(&target);
        let has_random_messages = Randomness::of(given, target.swarm).per_message;
        let lengthening = steady_state::lengthen(given, checks, has_random_messages, |key| {
            experiment.fixes_key(given, key)
        });
        let mut overrides = lengthening.settings.clone();
        overrides.extend(confirmation::settings_to_keep_rates(given, &settings));
        if !overrides.is_empty() {
            target = experiment.target(&[&settings[..], &overrides].concat())?;
        }
        let randomness = Randomness::of(scenario_of(&target), target.swarm);
        let mut length_settings = Vec::new();
        let mut stretch_factor = None;
        if phase != Phase::Search || scales.trial.is_some() {
            let trial = scenario_of(&target);
            let messages = long_run::messages(trial, experiment.long_run);
            let stretch = Stretch { trial, checks, messages, offered_per_s: search.offered_near(value) };
            // A large confirmation with few seeds is cheaper as a long run than beside one.
            let doubles_as_long_run = phase == Phase::Confirm
                && messages > 0
                && stretch.is_large()
                && !randomness.is_random()
                && !checks.iter().any(Check::depends_on_duration);
            let length = match phase {
                Phase::Long => Some(Length::LongRuns(scales.long_run)),
                _ if doubles_as_long_run => Some(Length::LongRuns(scales.long_run)),
                _ => scales.trial,
            };
            if let Some(stretched) = length.and_then(|length| stretch.to(length, &settings)) {
                length_settings = stretched.settings;
                stretch_factor = Some(stretched.factor);
            } else if randomness.is_stationary()
                && let Some(batched) = confirmation::settings_for_batches(trial, &settings, checks)
            {
                length_settings = batched;
            } else {
                length_settings = confirmation::length_settings(trial, &settings, checks);
            }
            overrides.retain(|earlier| length_settings.iter().all(|later| later.key != earlier.key));
            overrides.extend_from_slice(&length_settings);
            target = experiment.target(&[&settings[..], &overrides].concat())?;
        }
        settings.extend_from_slice(&overrides);
        let scenario = scenario_of(&target).clone();
        let trial = Trial {
            lengthening,
            length_settings,
            stretch_factor,
            overrides,
            ..Trial::new(value, phase, randomness, scenario)
        };
        let samples = vec![Vec::new(); experiment.requirements.len()];
        // Listed values are run for their metrics.
        let may_end_early = matches!(experiment.values, Values::Range { .. });
        Ok(Self { trial, settings, target, may_end_early, pooled: None, samples })
    }

    /// Makes the runs of a new trial end early in the measured time. `None` if that saves little, or changes the
    /// question.
    pub fn first_part(mut self, experiment: &Experiment<'_>, checks: &[Check]) -> Option<Self> {
        let duration = &TRAFFIC.duration_ms;
        let load = Load::of(&self.trial.scenario);
        let warmup_ms = load.value(&TRAFFIC.warmup_ms);
        let whole_ms = warmup_ms + load.value(duration);
        let part_ms = (load.value(duration) / FIRST_PART_DIVISOR).ceil();
        let is_worthwhile =
            load.rate_per_s * whole_ms / 1e3 > LARGE_RUN_MESSAGES && 4.0 * (warmup_ms + part_ms) <= whole_ms;
        let keeps_question = Series::all(&self.trial.scenario).is_empty()
            && !load.is_log()
            && !has_script(&self.trial.scenario)
            && self.target.scoped_metrics.is_empty()
            && !checks.iter().any(|check| check.depends_on_duration() || check.column.is_whole_run_ratio());
        if !is_worthwhile || !keeps_question || experiment.varied.path() == duration.path {
            return None;
        }
        self.settings.retain(|setting| setting.key != duration.path);
        self.settings.push(Setting { key: duration.path.to_owned(), value: duration.format(part_ms as i64) });
        self.target = experiment.target(&self.settings).ok()?;
        self.trial.scenario = scenario_of(&self.target).clone();
        Some(self)
    }

    /// A number that is proportional to the simulated time of its runs.
    pub fn length(&self) -> f64 {
        let load = Load::of(&self.trial.scenario);
        if confirmation::has_traffic(load.scenario()) {
            load.value(&TRAFFIC.warmup_ms) + load.value(&TRAFFIC.duration_ms)
        } else {
            streams_keys::find(load.scenario(), streams_keys::MAIL_LOST_FOR_DAYS)
                .map_or(1.0, |days| load.value(days))
        }
    }

    /// Takes over the seeds of an earlier trial with the same settings.
    pub fn continue_from(&mut self, earlier: Self) {
        self.trial = Trial { phase: self.trial.phase, ..earlier.trial };
        self.pooled = earlier.pooled;
        self.samples = earlier.samples;
    }

    pub fn add_results(&mut self, results_of_seed: TargetResults) {
        match &mut self.pooled {
            Some(pooled) => pooled.add(results_of_seed),
            None => self.pooled = Some(results_of_seed),
        }
    }

    pub fn add_samples(&mut self, checks: &[Check], mut metrics_of_seed: Metrics, over_time: OverTime) {
        Ending::settle(&self.trial.scenario, &mut metrics_of_seed, std::slice::from_ref(&over_time.series));
        if self.trial.series.is_empty() || Load::of(&self.trial.scenario).is_log() {
            self.trial.series.push(over_time.series);
        }
        if metrics_of_seed.has_ended_early {
            let decisive = early_end::decisive_check(checks).expect("a requirement has ended the run");
            self.samples[decisive].push(Sample::ENDED_EARLY);
            return;
        }
        for (samples, check) in self.samples.iter_mut().zip(checks) {
            samples.extend(Sample::of(&self.trial.scaled(check), &metrics_of_seed, over_time.batches));
        }
    }

    /// Updates the trial's metrics, if it has new seeds.
    pub fn measure(&mut self, experiment: &Experiment<'_>, checks: &[Check]) -> Result<()> {
        let trial = &mut self.trial;
        let pooled = self.pooled.as_ref().expect("every trial runs at least one seed");
        let totals = &pooled.totals;
        if totals.seeds == trial.seeds {
            return Ok(());
        }
        trial.seeds = totals.seeds;
        trial.metrics = pooled.metrics();
        trial.adjustments = totals.adjustments();
        trial.violated = totals.causes.keys().next().copied();
        trial.violating_seeds = totals.causes.values().map(|cause| cause.seeds).sum();
        if !checks.is_empty() {
            trial.ending = Ending::settle(&trial.scenario, &mut trial.metrics, &trial.series);
            trial.ending.is_overloaded &=
                checks.iter().any(|check| !OVERLOAD_METRICS.contains(&check.column.name.as_str()));
        }
        if trial.randomness.is_sample && experiment.options.confirm {
            trial.missing_headroom =
                trial.ending.missing_headroom(experiment.varied.path(), checks, &trial.metrics);
        }
        // A stretched trial allows a higher total than its requirement states.
        let unchanged = checks
            .iter()
            .filter(|check| trial.scaled(check).requirement.threshold <= check.requirement.threshold);
        let requirements = require_options(unchanged.map(|check| &check.requirement));
        let options = format!("{} --seeds {}{requirements}", passed_options(&["from"]), trial.seeds);
        trial.repeat = run_command(experiment.name, &self.settings, &options);
        // The ordinary trials have shown the undiluted value.
        if trial.is_stretched() {
            return Ok(());
        }
        for check in checks {
            confirmation::check_undiluted(&trial.scenario, check)
                .map_err(|why| format!("--require {why}"))?;
        }
        Ok(())
    }

    /// Judges the seeds so far. `others` are the finished trials of the search.
    pub fn assess(&mut self, experiment: &Experiment<'_>, checks: &[Check], goal: Goal, others: &[Trial]) {
        let Trial { phase, randomness, value, .. } = self.trial;
        let is_fixed = experiment.sampling.fixed_seeds(phase).is_some();
        let looks = if is_fixed { Looks::One } else { Looks::Repeated };
        // The assessments tell how many seeds a small share needs, which in turn affects them. So if the
        // first pass changes that number, a second one follows.
        for _ in 0..2 {
            let max_seeds = self.seed_range(experiment, checks, phase, goal).max;
            let proof = self.seed_range(experiment, checks, experiment.decisive_phase(), Goal::Prove);
            let method = Method {
                variation: randomness.variation(),
                has_faults: randomness.has_faults,
                is_stationary: randomness.is_stationary(),
                has_large_runs: self.trial.messages_per_run() > LARGE_RUN_MESSAGES,
                looks: experiment.is_decisive(phase).then_some(looks),
                max_seeds,
                planned_seeds: proof.planned(),
            };
            let assess = |(index, (check, samples)): (usize, (&Check, &Vec<Sample>))| {
                if self.trial.metrics.has_ended_early {
                    let is_decisive = early_end::decisive_check(checks) == Some(index);
                    return if is_decisive {
                        Assessment::after_early_end(check, samples, method)
                    } else {
                        Assessment::certain(true)
                    };
                }
                Assessment::new(
                    &self.trial.scaled(check),
                    &self.trial.metrics,
                    samples,
                    method,
                    nearby_cluster(others, value, index),
                )
            };
            self.trial.assessments = checks.iter().zip(&self.samples).enumerate().map(assess).collect();
            if self.seed_range(experiment, checks, phase, goal).max == max_seeds {
                break;
            }
        }
    }

    /// The numbers of seeds for a trial of this size.
    pub fn seed_range(
        &self,
        experiment: &Experiment<'_>,
        checks: &[Check],
        phase: Phase,
        goal: Goal,
    ) -> SeedRange {
        if experiment.requirements.is_empty() {
            // The trial only measures.
            let default = if self.trial.randomness.is_random() { MAJORITY_SEEDS } else { 1 };
            return SeedRange::exactly(experiment.sampling.fixed_seeds(phase).unwrap_or(default));
        }
        experiment.sampling.range(phase, goal, workload(&self.trial, checks))
    }

    pub fn standing(&self) -> Standing {
        let trial = &self.trial;
        let by_requirements = Standing::of(&trial.assessments, trial.seeds);
        let is_broken = trial.is_broken();
        // One random seed cannot tell a limit from a rare bug, or overload from a passing surge.
        let is_exception = is_broken
            && trial.randomness.is_random()
            && trial.seeds < MAJORITY_SEEDS
            && (trial.violated.is_some() || !by_requirements.fails_clearly);
        Standing {
            passes: trial.passed(),
            fails_clearly: trial.fails_clearly() && !is_exception,
            may_pass: is_exception || (by_requirements.may_pass && trial.missing_headroom.is_none()),
            may_fail: is_exception || by_requirements.may_fail,
            ..by_requirements
        }
    }
}

fn workload(trial: &Trial, checks: &[Check]) -> Workload {
    let assessments = || trial.assessments.iter();
    Workload {
        variation: trial.randomness.variation(),
        messages: trial.messages_per_run(),
        samples_per_seed: assessments().map(|assessment| assessment.samples_per_seed).min().unwrap_or(1),
        has_worst_case: checks.iter().any(Check::is_worst_case),
        has_mean: !checks.iter().all(Check::is_worst_case),
        seeds_for_share: assessments().map(|assessment| assessment.seeds_for_share).max().unwrap_or(0),
    }
}

/// The cluster size for one requirement, from the trial with the most seeds that measured it at another value.
fn nearby_cluster(trials: &[Trial], value: i64, requirement: usize) -> f64 {
    let cluster = |trial: &Trial| trial.assessments[requirement].cluster;
    let measured = trials.iter().filter(|trial| trial.value != value && cluster(trial) > 0.0);
    measured.max_by_key(|trial| trial.seeds).map_or(0.0, cluster)
}
