//! Finds the saturation of a network with flows in a few short trials.
//!
//! The trials are [`Calm`], and their messages are evenly spaced, so a few seconds give the [`strain`] of each. That
//! predicts the next load to try. The answer keeps a margin below the saturation, and one longer run with the scenario's
//! own arrivals confirms it.

mod strain;

use super::simulation::{Simulation, Stop};
use super::{Trial, ran_to_end};
use crate::input::steady_state::Lengths;
use crate::input::targets::{Source, Target};
use crate::requirements::metrics::Metrics;
use crate::runner::bottleneck;
use crate::runner::campaign::tally::TargetResults;
use crate::sizing::calm::Calm;
use crate::sizing::confidence::Assessment;
use crate::sizing::ending::Ending;
use crate::sizing::experiment::scenario_of;
use crate::sizing::levels::Series;
use crate::sizing::limit::SizedLimit;
use crate::sizing::runs::{require_options, run_command};
use crate::sizing::sampling::Randomness;
use crate::sizing::search::{Finding, Phase, Verdicts};
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::outcome::measurements::{Bottleneck, Resource};
use groundhog_core::plan::Notation;
use groundhog_core::plan::cycles::{Load, Reach};
use groundhog_core::plan::series::is_fault_key;
use groundhog_sim::protection::Usage;
use strain::{PERIODS, Strain};

/// The answer is this share of the saturation. Nearer to it, random arrivals make queues that take long to drain.
const MARGIN: f64 = 0.9;

/// A trial aims at this strain, so that it just fails.
const AIM: f64 = 1.05;

/// Up to this strain, a failing trial gives the saturation. So does one this near to a passing trial.
const TRUSTED_STRAIN: f64 = 1.15;
const NARROW_GAP: f64 = 1.1;

/// No trial has more than this many times the load of the last, because that is what it costs.
const MAX_STEP: f64 = 20.0;

/// A busy disk writes larger batches, so it carries more than its use suggests. It still allows a step of this size.
const MIN_DISK_STEP: f64 = 3.0;

/// A period has at least this length, this many messages, and this many times the slowest delivery so far.
const MIN_PERIOD_MS: f64 = 1_000.0;
const MIN_PERIOD_MESSAGES: f64 = 200.0;
const LATENCIES_PER_PERIOD: f64 = 3.0;

/// A confirmation has at least this many periods. It has the scenario's own length if that takes no more messages.
const CONFIRMED_PERIODS: u64 = 12;
const CONFIRMED_MESSAGES: f64 = 50_000.0;

/// Queues also grow while they fill to their steady length, so an overloaded confirmation is repeated this much longer.
const SECOND_CHANCE: u64 = 4;

/// An upgrade that leaves a trial overloaded helps if it lowers the strain by this factor.
const MIN_GAIN: f64 = 1.03;

/// What such a search has found, besides its verdicts.
#[derive(Clone, Copy)]
pub struct Saturation {
    pub value: i64,
    pub omits_faults: bool,
    /// The flow that gives way first, if the trials have shown one.
    pub flow: Option<&'static str>,
}

/// A finished trial.
struct Reading {
    value: i64,
    has_passed: bool,
    strain: Strain,
    disk_share: f64,
    target: Target,
}

struct Search<'s, 'a> {
    simulation: &'s mut Simulation<'a>,
    calm: Calm,
    low: i64,
    high: i64,
    /// The messages per second at a scale of 1, and the length of the scenario's own traffic.
    rate_per_s: f64,
    own_length_ms: f64,
    slowest_ms: f64,
    finding: Finding,
    lowest_failure: Option<Reading>,
}

impl Simulation<'_> {
    /// Searches `traffic.scale` and stores the finding. Returns false, and leaves no trial, if the scenario needs
    /// the general search.
    pub(super) fn find_saturation(&mut self, low: i64, high: i64) -> Result<bool, Stop> {
        let mut settings = self.search.by_settings.clone();
        let first = Notation::ONE.clamp(low, high);
        settings.push(self.experiment.varied.setting(first));
        let target = self.experiment.target(&settings).map_err(Stop::Invalid)?;
        let load = Load::of(scenario_of(&target));
        let Some(calm) = Calm::of(load.scenario()).filter(|_| load.rate_per_s > 0.0 && !target.swarm) else {
            return Ok(false);
        };
        let mut search = Search {
            simulation: self,
            calm,
            low: low.max(1),
            high,
            rate_per_s: load.rate_per_s * Notation::ONE as f64 / first as f64,
            own_length_ms: Lengths::of(&load).whole_ms(),
            slowest_ms: 0.0,
            finding: Finding::default(),
            lowest_failure: None,
        };
        let result = search.run(first);
        let finding = search.finding;
        match result {
            Ok(true) => self.search.finding = Some(finding),
            Ok(false) => self.search.forget_trials(),
            Err(_) => self.search.partial_finding = Some(finding),
        }
        result
    }
}

impl Search<'_, '_> {
    fn run(&mut self, first: i64) -> Result<bool, Stop> {
        let saturation = self.locate(first)?;
        let omits_faults = self.calm.omits_faults;
        let found = Saturation { value: rounded(saturation), omits_faults, flow: None };
        self.simulation.search.saturation = Some(found);
        let is_bracketed = self.lowest_failure.is_some();
        let mut answer = if is_bracketed { self.in_range(MARGIN * saturation) } else { self.high };
        let mut retreat = MARGIN;
        while self.lowest_failure.as_ref().is_none_or(|failure| answer < failure.value) {
            if self.confirm(answer)? {
                self.finding.confirmed = Verdicts { passed_by_value: [(answer, true)].into() };
                if self.has_slower_cycle() {
                    return Ok(false);
                }
                break;
            }
            self.simulation.search.saturation = Some(Saturation { value: answer, ..found });
            answer = self.in_range(retreat * answer as f64);
            retreat *= retreat;
        }
        if let Some(failure) = self.lowest_failure.take() {
            self.finding.confirmed.passed_by_value.insert(failure.value, false);
            self.finding
                .searched
                .passed_by_value
                .retain(|value, has_passed| !*has_passed || *value < failure.value);
            self.finding.clearly_bad = Some(failure.value);
            self.explain(&failure)?;
        }
        Ok(true)
    }

    /// Returns the scale of the saturation, or the end of the range if that passes.
    fn locate(&mut self, mut value: i64) -> Result<f64, Stop> {
        let mut passed = 0.0;
        loop {
            let period_ms = self.period_ms(value);
            let lengths = Lengths { warmup_ms: period_ms, duration_ms: PERIODS as u64 * period_ms };
            let reading = self.try_value(value, Phase::Search, lengths)?;
            self.finding.searched.passed_by_value.insert(value, reading.has_passed);
            let tried = value as f64;
            let estimate = tried / reading.strain.factor;
            let mut next = AIM * estimate;
            if reading.has_passed {
                passed = tried;
                next = next.min(tried * (AIM / reading.disk_share).clamp(MIN_DISK_STEP, MAX_STEP));
            } else if reading.strain.factor <= TRUSTED_STRAIN || value == self.low {
                self.lowest_failure = Some(reading);
                return Ok(estimate.max(passed));
            } else {
                self.lowest_failure = Some(reading);
            }
            let failed = self.lowest_failure.as_ref().map_or(f64::INFINITY, |failure| failure.value as f64);
            if failed <= NARROW_GAP * passed || passed >= self.high as f64 {
                return Ok(passed);
            }
            if next >= failed / AIM || next <= passed {
                next = if passed > 0.0 { (passed * failed).sqrt() } else { next.min(failed / AIM) };
            }
            let readable = self.simulation.experiment.varied.readable(rounded(next.max(AIM * passed) / AIM));
            self.simulation.runner.progress.describe(format!("estimate {readable}"));
            self.simulation.runner.progress.log_soon();
            value = self.in_range(next.max(AIM * passed));
            if self.finding.searched.passed_by_value.contains_key(&value) {
                return Ok(passed);
            }
        }
    }

    fn in_range(&self, value: f64) -> i64 {
        rounded(value).clamp(self.low, self.high)
    }

    fn messages_per_ms(&self, value: i64) -> f64 {
        self.rate_per_s * value as f64 / Notation::ONE as f64 / 1e3
    }

    fn period_ms(&self, value: i64) -> u64 {
        let for_messages_ms = (MIN_PERIOD_MESSAGES / self.messages_per_ms(value)).min(self.own_length_ms);
        let period_ms = MIN_PERIOD_MS.max(for_messages_ms).max(LATENCIES_PER_PERIOD * self.slowest_ms);
        (period_ms as u64).next_multiple_of(100)
    }

    fn confirm(&mut self, value: i64) -> Result<bool, Stop> {
        self.simulation
            .runner
            .progress
            .describe(format!("confirming {}", self.simulation.experiment.varied.readable(value)));
        let affordable_ms = self.own_length_ms.min(CONFIRMED_MESSAGES / self.messages_per_ms(value));
        let whole_ms = (CONFIRMED_PERIODS * self.period_ms(value)).max(affordable_ms as u64);
        // A third is the warm-up.
        let third_ms = (whole_ms / 3).next_multiple_of(100);
        let lengths = |times: u64| Lengths { warmup_ms: times * third_ms, duration_ms: 2 * times * third_ms };
        let mut reading = self.try_value(value, Phase::Confirm, lengths(1))?;
        if self.last_trial().ending.is_overloaded && self.last_trial().ending.symptoms().len() == 1 {
            self.simulation.search.trials.pop();
            reading = self.try_value(value, Phase::Confirm, lengths(SECOND_CHANCE))?;
        }
        let has_passed = reading.has_passed;
        if !has_passed {
            self.lowest_failure = Some(reading);
        }
        Ok(has_passed)
    }

    fn last_trial(&self) -> &Trial {
        self.simulation.search.trials.last().expect("a trial has run")
    }

    /// Whether the last trial was too short for a cycle that can refuse messages, and whose result is not computed.
    fn has_slower_cycle(&self) -> bool {
        let scenario = &self.last_trial().scenario;
        let load = Load::of(scenario);
        let limits = SizedLimit::all(scenario);
        let buckets = limits.array_windows().filter(|[refill, _]| matches!(refill.usage, Usage::Refill(_)));
        let bursts = Vec::from_iter(buckets.filter_map(|[_, burst]| burst.gauge()));
        let mut cycles = load.cycles();
        cycles.retain(|cycle| {
            !cycle.is_computed && !cycle.metrics.iter().any(|metric| bursts.contains(metric))
        });
        cycles.iter().any(|cycle| {
            cycle.reach == Reach::Everything && cycle.fill_s * 1e3 > Lengths::of(&load).whole_ms()
        })
    }

    /// The seed differs between the phases.
    fn run_once(&mut self, target: &Target, phase: Phase) -> Result<(TargetResults, Series), Stop> {
        let runner = self.simulation.runner;
        let seed = u64::from(phase == Phase::Confirm);
        let (results, over_time) =
            runner.run_over_time(vec![(target.clone(), seed)], /* tolerance */ None).remove(0);
        if ran_to_end(&results) {
            Ok((results, over_time.series))
        } else if runner.is_out_of_time() {
            Err(Stop::OutOfTime)
        } else {
            self.simulation.measurements.add_failures(runner.failures(
                &results,
                self.simulation.experiment.name,
                &[],
            ));
            Err(Stop::Incomplete)
        }
    }

    /// Runs a trial, and adds it to the search.
    fn try_value(&mut self, value: i64, phase: Phase, lengths: Lengths) -> Result<Reading, Stop> {
        let experiment = self.simulation.experiment;
        let is_even = phase == Phase::Search;
        let overrides = self.calm.settings(lengths, is_even);
        let settings =
            [&self.simulation.search.by_settings[..], &[experiment.varied.setting(value)], &overrides]
                .concat();
        let mut target = experiment.target(&settings).map_err(Stop::Invalid)?;
        let scenario = scenario_of(&target).clone();
        let shown_metrics = target.scoped_metrics.len();
        target.scoped_metrics.extend(strain::scoped_metrics(&scenario));
        target.requirements = Default::default();
        let (results, series) = self.run_once(&target, phase)?;
        let measurements = &mut *self.simulation.measurements;
        measurements.add_failures(self.simulation.runner.failures(&results, experiment.name, &settings));
        let mut metrics = results.metrics();
        if measurements.columns.is_empty() {
            measurements.resolve_metrics(experiment, &[&metrics]).map_err(Stop::Invalid)?;
        }
        let mut ending = Ending::settle(&scenario, &mut metrics, std::slice::from_ref(&series));
        let totals = &results.scoped[shown_metrics..];
        let strain = strain::judge(
            &scenario,
            &experiment.first_plan(&target),
            (&metrics, totals),
            is_even,
            &mut ending,
        );
        metrics.is_overloaded = ending.is_overloaded;
        let disk_share = metrics.peak(UTILISATION[0]).unwrap_or(0) as f64 / 100.0;
        let mut adjustments = results.totals.adjustments();
        adjustments.retain(|adjusted| !is_fault_key(&adjusted.key));
        let seed = experiment.first_seed + u64::from(!is_even);
        let options = format!(" --seed {seed}{}", require_options(&experiment.requirements));
        let trial = Trial {
            seeds: 1,
            assessments: measurements
                .checks
                .iter()
                .map(|check| Assessment::certain(check.holds(&metrics)))
                .collect(),
            length_settings: overrides[overrides.len() - 2..].to_vec(),
            overrides,
            metrics,
            series: vec![series],
            adjustments,
            violated: results.totals.causes.keys().next().copied(),
            violating_seeds: u64::from(!results.totals.causes.is_empty()),
            ending,
            repeat: run_command(experiment.name, &settings, &options),
            ..Trial::new(value, phase, Randomness::of(&scenario, target.swarm), scenario)
        };
        let has_passed = trial.passed();
        if has_passed && is_even {
            self.slowest_ms = self.slowest_ms.max(strain::slowest_ns(totals) as f64 / 1e6);
        }
        self.simulation.search.trials.push(trial);
        target.scoped_metrics.drain(..shown_metrics);
        Ok(Reading { value, has_passed, strain, disk_share, target })
    }

    /// Records the flow that gives way at a failure, and the upgrade that helps unless a limit is the cause.
    fn explain(&mut self, failure: &Reading) -> Result<(), Stop> {
        let trial = self.simulation.search.failing_trial(failure.value).clone();
        if let Some(saturation) = &mut self.simulation.search.saturation {
            saturation.flow = failure.strain.flow.map(|index| trial.scenario.flows[index].name);
        }
        if !trial.ending.is_overloaded {
            return Ok(());
        }
        self.simulation.runner.progress.describe("trying upgrades".to_owned());
        let bottleneck = self.try_upgrades(failure, &trial)?;
        for trial in self.simulation.search.trials.iter_mut().filter(|trial| trial.value == failure.value) {
            trial.bottleneck = Some(bottleneck.clone());
        }
        Ok(())
    }

    /// Tries the busiest resources first. If one ends the overload, the others cannot have caused it.
    fn try_upgrades(&mut self, failure: &Reading, trial: &Trial) -> Result<Bottleneck, Stop> {
        let plan = self.simulation.experiment.first_plan(&failure.target);
        let lane_window = plan.with_twice(Resource::LaneWindow.into()).and_then(|plan| plan.lane_window());
        let mut bottleneck = Bottleneck { best: None, completed: Vec::new(), lane_window };
        let mut least_strain = failure.strain.factor / MIN_GAIN;
        for upgrade in bottleneck::upgrades(&plan, &trial.metrics, &Resource::ALL).concat() {
            let Some(upgraded) = plan.with_twice(upgrade) else { continue };
            let target = Target { source: Source::Plan(Box::new(upgraded)), ..failure.target.clone() };
            let (results, _) = self.run_once(&target, Phase::Search)?;
            let metrics: Metrics = results.metrics();
            let mut ending = Ending { is_overloaded: metrics.is_overloaded, ..Ending::default() };
            let is_even = trial.phase == Phase::Search;
            let strain =
                strain::judge(&trial.scenario, &plan, (&metrics, &results.scoped), is_even, &mut ending);
            bottleneck.completed.push((upgrade, bottleneck::completed(&metrics)));
            if !ending.is_overloaded || strain.factor < least_strain {
                least_strain = strain.factor;
                bottleneck.best = Some(upgrade);
            }
            if !ending.is_overloaded {
                break;
            }
        }
        Ok(bottleneck)
    }
}

/// Rounds down by at most a fortieth.
fn rounded(value: f64) -> i64 {
    let unit = 10_i64.pow(((value / 40.0) as i64).max(1).ilog10());
    value as i64 / unit * unit
}
