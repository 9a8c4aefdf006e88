//! Finds what limits a run, by repeating it with more of each resource in turn.
//!
//! Utilisation cannot decide this. Under group commit, a disk that is always busy can still take larger batches.

use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Side};
use groundhog_core::outcome::measurements::Bottleneck;
use groundhog_core::outcome::measurements::{NetworkUse, Part, Resource, Upgrade};
use groundhog_reports::Totals;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use std::cmp::Reverse;

/// A smaller gain can come from a mere change of the timing.
const MIN_GAIN: f64 = 1.05;

/// A larger lane window also hides slow hardware. It is named only if it does this many times as well as that, or if
/// the scenario has changed it and its gain is that large.
const CLEAR_GAIN: f64 = 1.25;

/// The key of [`Resource::LaneWindow`].
pub const LANE_WINDOW: &str = "config.lane_window";

/// A group's or a link's resource is tried if it is in use for this many thousandths of the time.
const MIN_SHARE: u64 = 200;

/// Each costs a run, so only this many are tried, the busiest first.
const MAX_PARTS: usize = 4;

struct Repeat {
    upgrade: Upgrade,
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
    let measure_all = |variants: Vec<Plan>| variants.into_iter().map(&measure).collect();
    outcome.measurements.bottleneck = find(plan, &metrics(plan, outcome), &[], &Resource::ALL, measure_all);
}

/// Tries each of the `candidates` that `plan` limits: in single groups and kinds of link if it has those, and in the
/// whole network if that does not help. `original` holds the metrics of `plan`, and `measure` returns those of other
/// plans, or `None` if one has not finished.
pub fn find(
    plan: &Plan,
    original: &Metrics,
    checks: &[Check],
    candidates: &[Resource],
    measure: impl Fn(Vec<Plan>) -> Option<Vec<Metrics>>,
) -> Option<Bottleneck> {
    let try_all = |upgrades: Vec<Upgrade>| {
        let variants = upgrades.into_iter().filter_map(|upgrade| Some((upgrade, plan.with_twice(upgrade)?)));
        let (upgrades, plans): (Vec<Upgrade>, Vec<Plan>) = variants.unzip();
        let repeat = |(upgrade, metrics)| Repeat { upgrade, gain: gain(original, &metrics, checks), metrics };
        Some(Vec::from_iter(upgrades.into_iter().zip(measure(plans)?).map(repeat)))
    };
    let [first, if_none_helps] = upgrades(plan, original, candidates);
    let mut repeats = try_all(first)?;
    if !if_none_helps.is_empty() && most_helpful(original, &repeats).is_none() {
        repeats.extend(try_all(if_none_helps)?);
    }
    let lane_window = plan.with_twice(Resource::LaneWindow.into()).and_then(|plan| plan.lane_window());
    Some(Bottleneck {
        best: most_helpful(original, &repeats),
        lane_window,
        completed: repeats.iter().map(|repeat| (repeat.upgrade, completed(&repeat.metrics))).collect(),
    })
}

/// The upgrades of these resources to try first, and those to try if none of them helps.
pub fn upgrades(plan: &Plan, original: &Metrics, resources: &[Resource]) -> [Vec<Upgrade>; 2] {
    // An external program has one processor time for all its nodes.
    let parts =
        if plan.protection.is_external() { Vec::new() } else { busy_parts(&original.network, resources) };
    let (of_lanes, of_hardware): (Vec<Upgrade>, Vec<Upgrade>) = resources
        .iter()
        .map(|resource| Upgrade::from(*resource))
        .partition(|upgrade| matches!(upgrade.resource, Resource::LaneWindow | Resource::Latency));
    if parts.is_empty() {
        [[of_hardware, of_lanes].concat(), parts]
    } else {
        [[parts, of_lanes].concat(), of_hardware]
    }
}

/// The deliveries inside the measured time.
pub fn completed(metrics: &Metrics) -> u64 {
    (goodput(metrics) * metrics.measured_s).round() as u64
}

/// The upgrades of single groups and kinds of link that are worth a run.
fn busy_parts(network: &NetworkUse, resources: &[Resource]) -> Vec<Upgrade> {
    let mut parts = Vec::new();
    for (name, group) in network.in_order() {
        let part = Part::Group(name);
        // One task can use only one core.
        parts.push((group.processor * group.cores, Upgrade { resource: Resource::Processor, part }));
        parts.push((group.disk, Upgrade { resource: Resource::Disk, part }));
    }
    for (ends, used) in &network.links {
        parts.extend(
            used.busiest.map(|share| (share, Upgrade { resource: Resource::Link, part: Part::Links(*ends) })),
        );
    }
    parts.retain(|(share, upgrade)| *share >= MIN_SHARE && resources.contains(&upgrade.resource));
    parts.sort_by_key(|(share, _)| Reverse(*share));
    parts.into_iter().take(MAX_PARTS).map(|(_, upgrade)| upgrade).collect()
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

fn most_helpful(original: &Metrics, repeats: &[Repeat]) -> Option<Upgrade> {
    let ends_overload =
        |repeat: &Repeat| original.is_overloaded && !repeat.metrics.is_overloaded && repeat.gain > 1.0;
    let has_changed_window = original.title(LANE_WINDOW).is_some();
    let is_clear =
        |repeat: &Repeat| repeat.upgrade.resource == Resource::LaneWindow && repeat.gain > CLEAR_GAIN;
    if has_changed_window && repeats.iter().any(is_clear) {
        return Some(Resource::LaneWindow.into());
    }
    // All repeats that keep up deliver the same, so their latency ranks them.
    let merit = |repeat: &Repeat| {
        let median_ns = repeat.metrics.latency_of_delivered(500).filter(|_| ends_overload(repeat));
        let merit = median_ns.map_or(repeat.gain, |ns| 1.0 / ns as f64);
        let lead = if repeat.upgrade.resource == Resource::LaneWindow { CLEAR_GAIN } else { 1.0 };
        // Shorter links lower every latency, but are the hardest to get. So they come last.
        (ends_overload(repeat), repeat.upgrade.resource != Resource::Latency, merit / lead)
    };
    let helpful = repeats.iter().filter(|repeat| repeat.gain >= MIN_GAIN || ends_overload(repeat));
    let best = helpful
        .max_by(|left, right| merit(left).partial_cmp(&merit(right)).unwrap_or(std::cmp::Ordering::Equal));
    best.map(|repeat| repeat.upgrade)
}
