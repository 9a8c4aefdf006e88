//! Decides which changes are slowdowns. Every scenario has the default thresholds unless its file overrides them.

use super::{Measured, OTHER_SEEDS, ScenarioPair};
use crate::failure::{Exit, Failure};
use crate::format::share;
use groundhog_sim::latency::LADDER;
use groundhog_sim::metrics::{BYTES, DISK_OPERATIONS};
use serde_json::Value;
use std::collections::BTreeMap;

/// Higher percentiles rest on fewer samples, so an unrelated change moves them further.
const LATENCY_PERCENT: [(&str, u64); 3] = [("p50", 15), ("p90", 25), ("p99", 50)];

const COST_PERCENT: u64 = 10;

/// The threshold for the share of messages that were not delivered, in percentage points.
const UNDELIVERED: &str = "undelivered";
const UNDELIVERED_POINTS: u64 = 2;

/// A count that is compared per delivered message.
pub(super) struct Cost {
    /// The key in `[may_rise_percent]`.
    threshold: &'static str,
    figure: &'static str,
    count: &'static str,
}

pub(super) const COSTS: [Cost; 4] = [
    Cost { threshold: "flushes", figure: DISK_OPERATIONS, count: "flushes" },
    Cost { threshold: "writes", figure: DISK_OPERATIONS, count: "writes" },
    Cost { threshold: "bytes_written", figure: BYTES, count: "written" },
    Cost { threshold: "bytes_sent", figure: BYTES, count: "sent" },
];

impl Cost {
    pub fn key(&self) -> String {
        format!("{} {}", self.figure, self.count)
    }
}

/// The keys of a scenario's `[may_rise_percent]` section.
pub fn threshold_names() -> impl Iterator<Item = &'static str> {
    latency_labels().chain(COSTS.iter().map(|cost| cost.threshold)).chain([UNDELIVERED])
}

fn latency_labels() -> impl Iterator<Item = &'static str> {
    LADDER.iter().map(|step| step.label).chain(["max"])
}

/// A metric that exceeds its threshold.
#[derive(Clone, Debug)]
pub(super) struct Slowdown {
    /// The rise in thousandths of the permitted rise. It orders slowdowns of different kinds.
    pub severity: u128,
    pub failure: Failure,
}

impl Measured {
    /// Whether flushes, writes and bytes were counted. Earlier releases did not count them.
    pub fn has_costs(&self) -> bool {
        COSTS.iter().all(|cost| self.figures.contains_key(&cost.key()))
    }

    /// The value of a metric that is a whole number, such as `events`.
    pub fn number(&self, key: &str) -> Option<u64> {
        self.figures.get(key).and_then(Value::as_u64)
    }
}

impl ScenarioPair<'_> {
    /// Every metric that exceeds its threshold. Nothing is compared if the sides ran different seeds.
    pub(super) fn find_slowdowns(&self, before: &Measured, after: &Measured) -> Vec<Slowdown> {
        if self.other_seeds.is_some() {
            return Vec::new();
        }
        let mut limits = BTreeMap::new();
        // Results without costs are from a release that had no defaults, and that generated other crashes from the same seeds.
        if COSTS.iter().any(|cost| before.figures.contains_key(&cost.key())) {
            limits.extend(LATENCY_PERCENT);
            limits.extend(COSTS.iter().map(|cost| (cost.threshold, COST_PERCENT)));
            limits.insert(UNDELIVERED, UNDELIVERED_POINTS);
        }
        limits.extend(after.may_rise_percent.iter().map(|(name, percent)| (name.as_str(), *percent)));

        let mut slowdowns = Vec::new();
        for label in latency_labels() {
            let Some(percent) = limits.get(label) else { continue };
            for (pair, then, now) in self.latencies(label) {
                slowdowns.extend(self.rise(&pair.key().label(), then, now, *percent));
            }
        }
        for cost in &COSTS {
            let Some((then, now)) = per_message(before, after, &cost.key(), "dispatched") else { continue };
            let Some(percent) = limits.get(cost.threshold) else { continue };
            let metric = format!("{} per message", cost.threshold.replace('_', " "));
            slowdowns.extend(self.rise(&metric, then, now, *percent));
        }
        if let Some((then, now)) = per_message(before, after, "dispatched", "intended")
            && let Some(points) = limits.get(UNDELIVERED)
        {
            slowdowns.extend(self.fewer_delivered(then, now, *points));
        }
        slowdowns
    }

    fn rise(&self, metric: &str, before: u64, after: u64, percent: u64) -> Option<Slowdown> {
        let rise = after.saturating_sub(before);
        let amount = if before == 0 { "from zero".to_owned() } else { format!("by {}", share(rise, before)) };
        let saw = format!("rose {amount}; the limit is {percent} %");
        Some(self.slowdown(metric, saw, severity(rise, before, percent)?))
    }

    fn fewer_delivered(&self, before: u64, after: u64, points: u64) -> Option<Slowdown> {
        let severity = severity(before.saturating_sub(after), SCALE, points)?;
        let [before, after] = [before, after].map(|delivered| share(delivered, SCALE));
        let saw = format!("fell from {before} to {after}; the limit is {points} percentage points");
        Some(self.slowdown("delivered messages", saw, severity))
    }

    fn slowdown(&self, metric: &str, saw: String, severity: u128) -> Slowdown {
        Slowdown { severity, failure: Failure::new(Exit::Slow, format!("{} {metric}", self.scenario), saw) }
    }

    /// The scenario's own latency thresholds that cannot be checked. A single run is allowed to have too few samples.
    pub(super) fn unchecked_thresholds(&self, after: &Measured) -> Vec<Failure> {
        let mut failures = Vec::new();
        for label in latency_labels().filter(|label| after.may_rise_percent.contains_key(*label)) {
            if after.plan.is_none() && self.latencies(label).next().is_none() {
                let saw = match self.other_seeds {
                    Some(_) => OTHER_SEEDS.to_owned(),
                    None => format!("too few messages arrived for a {label} on both sides; run more seeds"),
                };
                failures.push(Failure::new(Exit::NothingChecked, format!("{} {label}", self.scenario), saw));
            }
        }
        failures
    }
}

/// Ratios are integers in millionths.
const SCALE: u64 = 1_000_000;

/// The ratio of two metrics on each side, if both sides have one.
fn per_message(before: &Measured, after: &Measured, amount: &str, messages: &str) -> Option<(u64, u64)> {
    let ratio = |side: &Measured| {
        let scaled = u128::from(side.number(amount)?) * u128::from(SCALE);
        u64::try_from(scaled.checked_div(side.number(messages)?.into())?).ok()
    };
    ratio(before).zip(ratio(after))
}

/// `None` if `change` is at most `percent` of `whole`.
fn severity(change: u64, whole: u64, percent: u64) -> Option<u128> {
    let change = u128::from(change) * 100;
    let permitted = u128::from(whole) * u128::from(percent);
    (change > permitted).then(|| change * 1_000 / permitted.max(1))
}
