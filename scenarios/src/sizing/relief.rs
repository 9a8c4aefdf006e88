//! Finds which busy resource limits the answer of `size`, by relieving each in turn.
//!
//! Utilisation cannot decide this. Under group commit, a disk that is always busy can still take larger batches.

use super::experiment::{Experiment, VariedKey, key_of, max_value};
use super::runs::Runner;
use super::trials::{Measurements, Trial, ran_to_end};
use crate::input::targets::{Source, Target};
use crate::requirements::metrics::{Metric, Metrics};
use crate::requirements::requirement::{Check, Side};
use crate::sizing::confidence::Assessment;
use crate::sizing::search::{Boundary, Finding};
use groundhog_sim::metrics::{PEAK_BACKLOG, UTILISATION};
use groundhog_sim::plan::{Draw, Scenario};

/// At this utilisation, a message waits for a resource about as long as it then uses it.
const BUSY_PERCENT: u64 = 50;

/// One task can use only one core, so a CPU also counts as busy if its work would fill this much of a core.
const BUSY_CORE_PERCENT: u64 = 90;

/// Any relief helps a value that only just fails. So the test uses a value that is harder by this fraction.
const HARDER_DIVISOR: i64 = 4;

/// The limit of streams on the transfers in flight in one lane. It refuses nothing, so messages wait at it.
pub const LANE_WINDOW: &str = "config.lane_window";

/// A relief that multiplies the goodput by more than this has found a limit.
const CLEAR_GAIN: f64 = 1.25;

/// A relief that improves a metric by less than this share has only changed the timing of the run.
const MIN_IMPROVEMENT: f64 = 0.05;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    Disk,
    Cpu,
    Link,
}

impl Resource {
    /// In the order of [`UTILISATION`].
    const ALL: [Self; 3] = [Self::Disk, Self::Cpu, Self::Link];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Disk => "the disk",
            Self::Cpu => "the CPU",
            Self::Link => "a link",
        }
    }

    /// The value of a key if this resource were twice as fast, or `None` if the key does not set its speed.
    fn relieved_value(self, path: &str, value: i64) -> Option<i64> {
        // `[machines]` gives the times of the disk in microseconds, and those of the CPU in nanoseconds.
        let is_time_in = |unit: &str| path.starts_with("machines.") && path.ends_with(unit);
        let half = value - value / 2;
        match self {
            Self::Disk if is_time_in("_us") => Some(half),
            Self::Cpu if is_time_in("_ns") || path == "exec.cpu_us" => Some(half),
            Self::Link if path == "links.bandwidth_bytes_per_s" => Some(value.saturating_mul(2)),
            _ => None,
        }
    }

    fn double_speed(self, scenario: &mut Scenario) {
        for key in scenario.protection.vocabulary().keys() {
            let (_, highest) = scenario.distribution(key).bounds();
            if let Some(value) = self.relieved_value(key.path, highest) {
                scenario.draws.insert(key.path, Draw::Fixed(value));
            }
        }
    }
}

/// The utilisation of each resource that was measured, in percent.
fn utilisations(metrics: &Metrics) -> impl Iterator<Item = (Resource, u64)> {
    let gauges = Resource::ALL.into_iter().zip(UTILISATION);
    gauges.filter_map(|(resource, gauge)| Some((resource, metrics.peak(gauge)?)))
}

/// The resources that may limit a trial, with their utilisations.
pub fn busy_resources(trial: &Trial) -> Vec<(Resource, u64)> {
    let cores = max_value(&trial.scenario, "machines.cores").unsigned_abs();
    let is_busy = |&(resource, percent): &(Resource, u64)| {
        percent >= BUSY_PERCENT || (resource == Resource::Cpu && percent * cores >= BUSY_CORE_PERCENT)
    };
    utilisations(&trial.metrics).filter(is_busy).collect()
}

/// Looks for the bottleneck of the failing value next to each answer, or of the lowest value if none passes. That
/// takes one run for each candidate, and one to compare them with.
pub fn find_bottlenecks(runner: &Runner<'_>, experiment: &Experiment<'_>, measurements: &mut Measurements) {
    let checks = &measurements.checks;
    for search in &mut measurements.searches {
        let Some(verdicts) = search.finding.as_ref().map(Finding::decisive) else { continue };
        let boundary = verdicts.boundary();
        let lowest_failure =
            verdicts.passed_by_value.iter().find(|(_, passed)| !**passed).map(|(value, _)| *value);
        let Some(bad) = boundary.map(|boundary| boundary.bad).or(lowest_failure) else { continue };
        let value = boundary.map_or(bad, |boundary| harder_value(experiment.varied, boundary));
        let failing = search.failing_trial(bad);
        let mut settings = search.by_settings.clone();
        settings.push(experiment.varied.setting(value));
        settings.extend_from_slice(&failing.overrides);
        let Ok(harder) = experiment.target(&settings) else { continue };
        let waits_for_lane = larger_lane_helps(runner, checks, failing, harder.clone(), value == bad);
        let mut bottleneck = None;
        if !waits_for_lane {
            bottleneck = most_helpful_relief(runner, checks, failing, &harder);
        }
        for trial in search.trials.iter_mut().filter(|trial| trial.value == bad) {
            trial.waits_for_lane = waits_for_lane;
            trial.bottleneck = bottleneck.map(Resource::name);
        }
    }
}

/// Whether `target` passes with twice the lane window. If it has the value of `failing`, a clearly higher goodput
/// is enough.
fn larger_lane_helps(
    runner: &Runner<'_>,
    checks: &[Check],
    failing: &Trial,
    mut target: Target,
    has_same_value: bool,
) -> bool {
    let Source::Scenario(scenario) = &mut target.source else { return false };
    let Some(key) = key_of(scenario, LANE_WINDOW) else { return false };
    let window = max_value(&failing.scenario, LANE_WINDOW);
    let is_late = |(check, verdict): (&Check, &Assessment)| !verdict.holds && !check.limits_losses();
    let has_waits = failing.ending.is_overloaded || checks.iter().zip(&failing.assessments).any(is_late);
    let exceeds_window = |(name, metric): (&str, Metric)| {
        name.starts_with(PEAK_BACKLOG) && matches!(metric, Metric::Level(peak) if peak > window as f64)
    };
    if window == *key.range.end() || !has_waits || !failing.metrics.iter().any(exceeds_window) {
        return false;
    }
    scenario.draws.insert(key.path, Draw::Fixed((2 * window).min(*key.range.end())));
    let results = runner.run(vec![(target, 0)]).remove(0);
    if !ran_to_end(&results) {
        return false;
    }
    let relieved = results.metrics();
    let goodput = |metrics: &Metrics| metrics.goodput_per_s.unwrap_or(0.0);
    let passes = !relieved.is_overloaded && checks.iter().all(|check| check.holds(&relieved));
    passes || (has_same_value && goodput(&relieved) > CLEAR_GAIN * goodput(&failing.metrics))
}

/// Returns `None` if no relief of a busy resource helps, or none helps more than the others.
fn most_helpful_relief(
    runner: &Runner<'_>,
    checks: &[Check],
    failing: &Trial,
    harder: &Target,
) -> Option<Resource> {
    let busy = busy_resources(failing);
    if busy.is_empty() {
        return None;
    }
    // `None` is the run without any relief.
    let candidates = Vec::from_iter(busy.into_iter().map(|(resource, _)| Some(resource)).chain([None]));
    let first_seed = |relieved: &Option<Resource>| -> (Target, u64) {
        let mut target = harder.clone();
        if let (Some(resource), Source::Scenario(scenario)) = (relieved, &mut target.source) {
            resource.double_speed(scenario);
        }
        (target, 0)
    };
    let results = runner.run(candidates.iter().map(first_seed).collect());
    let mut ranking = Vec::new();
    for (relieved, result) in candidates.into_iter().zip(results) {
        if !ran_to_end(&result) {
            return None;
        }
        let handicap = if relieved.is_some() { MIN_IMPROVEMENT } else { 0.0 };
        ranking.push((badness(checks, failing, &result.metrics(), handicap), relieved));
    }
    ranking.sort_by(|(left, _), (right, _)| left.partial_cmp(right).unwrap_or(std::cmp::Ordering::Equal));
    let [(best, relieved), (second, _), ..] = &ranking[..] else { return None };
    if best < second { *relieved } else { None }
}

fn harder_value(varied: VariedKey, Boundary { good, bad }: Boundary) -> i64 {
    let step = (bad / HARDER_DIVISOR).abs();
    let harder = if good < bad { bad.saturating_add(step) } else { bad - step };
    match varied {
        VariedKey::Section(key) => harder.clamp(*key.range.start(), *key.range.end()),
        VariedKey::Nodes => harder,
    }
}

/// Numbers that order runs from best to worst, the most significant first: whether the run is overloaded, the
/// number of requirements that it misses, and its value for each requirement that `failing` missed. Each
/// value is made worse by the share `handicap`.
fn badness(checks: &[Check], failing: &Trial, metrics: &Metrics, handicap: f64) -> Vec<f64> {
    let missed = checks.iter().filter(|check| !check.holds(metrics)).count();
    let mut badness = vec![f64::from(u8::from(metrics.is_overloaded)), missed as f64];
    for (check, verdict) in checks.iter().zip(&failing.assessments) {
        if verdict.holds && !failing.ending.is_overloaded {
            continue;
        }
        let value = match (check.column.value(metrics), check.requirement.side()) {
            (None, _) => f64::INFINITY,
            (Some(value), Some(Side::Upper)) => value,
            (Some(value), Some(Side::Lower)) => -value,
            (Some(value), None) => (value - check.requirement.threshold).abs(),
        };
        badness.push(value * (1.0 + handicap.copysign(value)));
    }
    badness
}
