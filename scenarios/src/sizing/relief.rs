//! Chooses the run and the resources with which `size` looks for the [`bottleneck`] of an answer.

use super::experiment::{Experiment, VariedKey, key_of, max_value};
use super::runs::Runner;
use super::trials::{Measurements, Trial, ran_to_end};
use crate::input::targets::{Source, Target};
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Check;
use crate::runner::bottleneck::{self, LANE_WINDOW};
use crate::sizing::search::{Boundary, Finding};
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::outcome::measurements::Bottleneck;
use groundhog_core::outcome::measurements::Resource;
use groundhog_sim::plan::Plan;

/// At this utilisation, a message waits for a resource about as long as it then uses it.
const BUSY_PERCENT: u64 = 50;

/// One task can use only one core, so a CPU also counts as busy if its work would fill this much of a core.
const BUSY_CORE_PERCENT: u64 = 90;

/// Any relief helps a value that only just fails. So the test uses a value that is harder by this fraction.
const HARDER_DIVISOR: i64 = 4;

/// The resources that are busy in a trial, with their utilisations in percent.
pub fn busy_resources(trial: &Trial) -> Vec<(Resource, u64)> {
    let cores = max_value(&trial.scenario, "machines.cores").unsigned_abs();
    let is_busy = |&(resource, percent): &(Resource, u64)| {
        percent >= BUSY_PERCENT || (resource == Resource::Processor && percent * cores >= BUSY_CORE_PERCENT)
    };
    let gauges = [Resource::Disk, Resource::Processor, Resource::Link].into_iter().zip(UTILISATION);
    gauges
        .filter_map(|(resource, gauge)| Some((resource, trial.metrics.peak(gauge)?)))
        .filter(is_busy)
        .collect()
}

/// Looks for the bottleneck of the failing value next to each answer, or of the lowest value if none passes. That
/// takes one run for each candidate, and one to compare them with.
pub fn find_bottlenecks(runner: &Runner<'_>, experiment: &Experiment<'_>, measurements: &mut Measurements) {
    let checks = &measurements.checks;
    // A search of the saturation has tried its upgrades already.
    for search in measurements.searches.iter_mut().filter(|search| search.saturation.is_none()) {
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
        let bottleneck = most_helpful(runner, experiment, checks, failing, &harder);
        for trial in search.trials.iter_mut().filter(|trial| trial.value == bad) {
            trial.bottleneck.clone_from(&bottleneck);
        }
    }
}

fn most_helpful(
    runner: &Runner<'_>,
    experiment: &Experiment<'_>,
    checks: &[Check],
    failing: &Trial,
    harder: &Target,
) -> Option<Bottleneck> {
    let mut candidates = Vec::from_iter(busy_resources(failing).into_iter().map(|(resource, _)| resource));
    let is_late = checks.iter().any(|check| !check.holds(&failing.metrics) && !check.limits_losses());
    let is_lane_full = key_of(&failing.scenario, LANE_WINDOW).is_some_and(|key| {
        failing.metrics.peak_backlog > max_value(&failing.scenario, key.path).unsigned_abs()
    });
    if is_late && is_lane_full {
        candidates.extend([Resource::LaneWindow, Resource::Latency]);
    }
    if candidates.is_empty() && !failing.metrics.is_overloaded {
        return None;
    }
    let measure = |plans: Vec<Plan>| -> Option<Vec<Metrics>> {
        let run = |plan| (Target { source: Source::Plan(Box::new(plan)), ..harder.clone() }, 0);
        let results = runner.run(plans.into_iter().map(run).collect());
        results.iter().map(|results| ran_to_end(results).then(|| results.metrics())).collect()
    };
    let plan = experiment.first_plan(harder);
    let original = measure(vec![plan.clone()])?.remove(0);
    // Without overload, even an idle resource adds to the latency, but is no bottleneck.
    let candidates = if original.is_overloaded { &Resource::ALL[..] } else { &candidates };
    bottleneck::find(&plan, &original, checks, candidates, measure)
}

fn harder_value(varied: VariedKey, Boundary { good, bad }: Boundary) -> i64 {
    let step = (bad / HARDER_DIVISOR).abs();
    let harder = if good < bad { bad.saturating_add(step) } else { bad - step };
    match varied {
        VariedKey::Section(key) => harder.clamp(*key.range.start(), *key.range.end()),
        VariedKey::Nodes => harder,
    }
}
