//! Finds what limits a run, by repeating it with more of each resource in turn.
//!
//! Utilisation cannot decide this. Under group commit, a disk that is always busy can still take larger batches.

use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Side};
use groundhog_core::outcome::measurements::Bottleneck;
use groundhog_core::outcome::measurements::Resource;
use groundhog_reports::Totals;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;

/// A smaller gain can come from a mere change of the timing.
const MIN_GAIN: f64 = 1.05;

/// A larger lane window also hides slow hardware. It is named only if it does this many times as well as that, or if
/// the scenario has changed it and its gain is that large.
const CLEAR_GAIN: f64 = 1.25;

/// The key of [`Resource::LaneWindow`].
pub const LANE_WINDOW: &str = "config.lane_window";

struct Repeat {
    resource: Resource,
    metrics: Metrics,
    /// See [`gain`].
    gain: f64,
}

/// Adds the bottleneck to the outcome of a plan that has passed, if its backlog kept growing.
pub fn add_if_overloaded(plan: &Plan, outcome: &mut Outcome, run: impl Fn(&Plan) -> Option<Outcome>) {
    if !outcome.has_passed() || !outcome.measurements.is_overloaded(1) {
        return;
    }
    let metrics = |plan: &Plan, outcome: &Outcome| {
        Metrics::of(&Totals::of_run(plan, outcome, /* failed_determinism_check */ false))
    };
    let measure = |mut variant: Plan| {
        variant.set_probes_recovery(false);
        Some(metrics(&variant, &run(&variant).filter(|outcome| outcome.cut.is_none())?))
    };
    let measure_all = |variants: Vec<Plan>| variants.into_iter().map(measure).collect();
    outcome.measurements.bottleneck = find(plan, &metrics(plan, outcome), &[], &Resource::ALL, measure_all);
}

/// Tries each of the `candidates` that `plan` limits. `original` holds the metrics of `plan`, and `measure` returns
/// those of other plans, or `None` if one has not finished.
pub fn find(
    plan: &Plan,
    original: &Metrics,
    checks: &[Check],
    candidates: &[Resource],
    measure: impl FnOnce(Vec<Plan>) -> Option<Vec<Metrics>>,
) -> Option<Bottleneck> {
    let variants = candidates.iter().filter_map(|resource| Some((*resource, plan.with_twice(*resource)?)));
    let (resources, plans): (Vec<Resource>, Vec<Plan>) = variants.unzip();
    let lane_window = plan.with_twice(Resource::LaneWindow).and_then(|plan| plan.lane_window());
    let repeat = |(resource, metrics)| Repeat { resource, gain: gain(original, &metrics, checks), metrics };
    let repeats = Vec::from_iter(resources.into_iter().zip(measure(plans)?).map(repeat));
    let completed = |metrics: &Metrics| (goodput(metrics) * metrics.measured_s).round() as u64;
    Some(Bottleneck {
        resource: most_helpful(original, &repeats),
        lane_window,
        completed: repeats.iter().map(|repeat| (repeat.resource, completed(&repeat.metrics))).collect(),
    })
}

fn goodput(metrics: &Metrics) -> f64 {
    metrics.goodput_per_s.unwrap_or(0.0)
}

/// The factor by which a repeat is better: in its throughput if the original is overloaded, and otherwise in the
/// missed requirement that it improves least.
fn gain(original: &Metrics, repeat: &Metrics, checks: &[Check]) -> f64 {
    let ratio = |higher: f64, lower: f64| if higher.total_cmp(&lower).is_eq() { 1.0 } else { higher / lower };
    if original.is_overloaded {
        return ratio(goodput(repeat), goodput(original));
    }
    let of_check = |check: &Check| {
        let [before, after] = [check.value(original)?, check.value(repeat)?];
        let distance = |value: f64| (value - check.requirement.threshold).abs();
        Some(match check.requirement.side() {
            Some(Side::Upper) => ratio(before, after),
            Some(Side::Lower) => ratio(after, before),
            None => ratio(distance(before), distance(after)),
        })
    };
    let missed = checks.iter().filter(|check| !check.holds(original));
    missed.map(|check| of_check(check).unwrap_or(1.0)).reduce(f64::min).unwrap_or(1.0)
}

fn most_helpful(original: &Metrics, repeats: &[Repeat]) -> Option<Resource> {
    let ends_overload =
        |repeat: &Repeat| original.is_overloaded && !repeat.metrics.is_overloaded && repeat.gain > 1.0;
    let has_changed_window = original.title(LANE_WINDOW).is_some();
    let is_clear = |repeat: &Repeat| repeat.resource == Resource::LaneWindow && repeat.gain > CLEAR_GAIN;
    if has_changed_window && repeats.iter().any(is_clear) {
        return Some(Resource::LaneWindow);
    }
    // All repeats that keep up deliver the same, so their latency ranks them.
    let merit = |repeat: &Repeat| {
        let median_ns = repeat.metrics.latency_of_delivered(500).filter(|_| ends_overload(repeat));
        let merit = median_ns.map_or(repeat.gain, |ns| 1.0 / ns as f64);
        let lead = if repeat.resource == Resource::LaneWindow { CLEAR_GAIN } else { 1.0 };
        // Shorter links lower every latency, but are the hardest to get. So they come last.
        (ends_overload(repeat), repeat.resource != Resource::Latency, merit / lead)
    };
    let helpful = repeats.iter().filter(|repeat| repeat.gain >= MIN_GAIN || ends_overload(repeat));
    let best = helpful
        .max_by(|left, right| merit(left).partial_cmp(&merit(right)).unwrap_or(std::cmp::Ordering::Equal));
    best.map(|repeat| repeat.resource)
}
