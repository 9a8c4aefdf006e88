//! Decides which changes are slowdowns. Every scenario has the default thresholds unless its file overrides
//! them.
//!
//! Four kinds of metric have thresholds: latency percentiles, the time until a node is ready, costs per delivered
//! message, and the share of messages that were not delivered.

use super::brief::delivery_row;
use super::metric_key::MetricKey;
use super::noise::describe_noise;
use super::render::relative_change;
use super::rescued::APPROXIMATE_NOTE;
use super::{DIFFERENT_SEEDS_MESSAGE, Measured, ScenarioPair};
use crate::failure::{Exit, Failure};
use crate::format::{duration, measurement, percentage};
use crate::plot::to_f64;
use groundhog_core::latency::LADDER;
use groundhog_core::ledger::totals::{BYTES, CRYPTOGRAPHY, DISK_OPERATIONS};
use std::collections::BTreeMap;

/// The permitted rise of each percentile. Higher percentiles rest on fewer samples, so an unrelated change
/// moves them further.
const DEFAULT_LATENCY_PERCENT: [(&str, u64); 3] = [("p50", 15), ("p90", 25), ("p99", 50)];

/// The permitted rise of each [`Cost`].
const DEFAULT_COST_PERCENT: u64 = 10;

/// The name of the threshold for the share of messages that were not delivered.
pub(super) const UNDELIVERED: &str = "undelivered";
/// The permitted rise of that share, in percentage points.
const DEFAULT_UNDELIVERED_POINTS: u64 = 2;

/// The threshold for the longest time from a restart until the node is ready, and its default.
pub(super) const READY: &str = "ready";
const DEFAULT_READY_PERCENT: u64 = 50;

/// A count that is compared per delivered message.
pub(crate) struct Cost {
    /// The key in `[may_rise_percent]`.
    pub threshold: &'static str,
    /// The id of the metric that holds the count.
    pub metric: &'static str,
    /// The name of the count within that metric.
    pub count: &'static str,
}

pub(crate) const COSTS: [Cost; 7] = [
    Cost { threshold: "flushes", metric: DISK_OPERATIONS, count: "flushes" },
    Cost { threshold: "writes", metric: DISK_OPERATIONS, count: "writes" },
    Cost { threshold: "bytes_written", metric: BYTES, count: "written" },
    Cost { threshold: "bytes_sent", metric: BYTES, count: "sent" },
    Cost { threshold: "signatures", metric: CRYPTOGRAPHY, count: "signatures" },
    Cost { threshold: "verifications", metric: CRYPTOGRAPHY, count: "verifications" },
    Cost { threshold: "digests", metric: CRYPTOGRAPHY, count: "digests" },
];

/// The keys of a scenario's `[may_rise_percent]` section.
pub fn threshold_names() -> impl Iterator<Item = &'static str> {
    latency_labels().chain(COSTS.iter().map(|cost| cost.threshold)).chain([UNDELIVERED, READY])
}

/// The label of each percentile that reports show, and `max`.
fn latency_labels() -> impl Iterator<Item = &'static str> {
    LADDER.iter().map(|step| step.label).chain(["max"])
}

/// What a threshold limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limited {
    Latency,
    Cost,
    Losses,
}

/// A metric that exceeds its threshold.
#[derive(Clone, Debug)]
pub(super) struct Slowdown {
    /// The rise in thousandths of the permitted rise. It orders slowdowns of different kinds.
    pub severity: u128,
    pub limited: Limited,
    pub failure: Failure,
    /// The values that the failure describes, as a row of the table of changes.
    pub row: Vec<String>,
}

impl Measured {
    /// Whether the costs that every run has were counted. Earlier releases did not count them.
    pub fn has_costs(&self) -> bool {
        COSTS
            .iter()
            .filter(|cost| cost.metric != CRYPTOGRAPHY)
            .all(|cost| self.figures.contains_key(&cost.key()))
    }

    /// The value of every metric that can have a threshold. Costs and the share of messages are in millionths.
    pub(super) fn limited_metrics(&self) -> BTreeMap<String, u64> {
        let costs = COSTS.iter().map(|cost| (cost.threshold, self.per_delivery(cost)));
        let metrics = self
            .percentiles()
            .chain(costs)
            .chain([(UNDELIVERED, self.delivered_share()), (READY, self.ready_ns())]);
        metrics.filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }

    fn per_delivery(&self, cost: &Cost) -> Option<u64> {
        millionths(self.total_of(cost)?, self.delivered()?)
    }

    fn delivered_share(&self) -> Option<u64> {
        millionths(self.delivered()?, self.offered()?)
    }
}

/// `None` if the denominator is zero.
fn millionths(numerator: u64, denominator: u64) -> Option<u64> {
    u64::try_from((u128::from(numerator) * u128::from(MILLION)).checked_div(denominator.into())?).ok()
}

/// The permitted rise by threshold name: the defaults, overridden by the scenario file of `after`.
pub(super) fn applicable_thresholds<'a>(before: &Measured, after: &'a Measured) -> BTreeMap<&'a str, u64> {
    let mut thresholds: BTreeMap<&str, u64> = BTreeMap::new();
    // Skip the defaults if `before` has no costs at all. It is then from a release that had no defaults,
    // and that generated different crashes from the same seeds.
    if COSTS.iter().any(|cost| before.figures.contains_key(&cost.key())) {
        thresholds.extend(DEFAULT_LATENCY_PERCENT);
        thresholds.extend(COSTS.iter().map(|cost| (cost.threshold, DEFAULT_COST_PERCENT)));
        thresholds.extend([(UNDELIVERED, DEFAULT_UNDELIVERED_POINTS), (READY, DEFAULT_READY_PERCENT)]);
    }
    thresholds.extend(after.may_rise_percent.iter().map(|(name, percent)| (name.as_str(), *percent)));
    thresholds
}

impl ScenarioPair<'_> {
    /// Every metric that exceeds its threshold. Nothing is compared if the sides ran different seeds.
    pub(super) fn find_slowdowns(&self, before: &Measured, after: &Measured) -> Vec<Slowdown> {
        if !self.has_same_seeds {
            return Vec::new();
        }
        let thresholds = applicable_thresholds(before, after);
        let mut slowdowns = Vec::new();
        for label in latency_labels() {
            let Some(percent) = thresholds.get(label) else { continue };
            for latency in self.latencies(label) {
                let noise = self.noise_ns(&latency);
                let change = Change { before: latency.before_ns, after: latency.after_ns, noise };
                // The name of a failure must not depend on the number of messages, as the label of its row may.
                let mut slowdown = self.check_rise(Limited::Latency, latency.metric.row(), &change, *percent);
                if let Some(slowdown) = &mut slowdown
                    && latency.among_fastest.is_some()
                    && !after.has_distributions()
                {
                    slowdown.failure.details.push(("note", APPROXIMATE_NOTE.to_owned()));
                }
                if let Some(slowdown) = &mut slowdown {
                    slowdown
                        .failure
                        .details
                        .extend(self.changed_stage(&latency).map(|stage| ("time spent", stage)));
                }
                slowdowns.extend(slowdown.map(|slowdown| Slowdown { row: latency.row(), ..slowdown }));
            }
        }
        let change_of = |ratio: &dyn Fn(&Measured) -> Option<u64>, threshold: &str| {
            Some(Change { before: ratio(before)?, after: ratio(after)?, noise: before.noise(threshold) })
        };
        if let Some((change, percent)) = change_of(&Measured::ready_ns, READY).zip(thresholds.get(READY)) {
            let Change { before, after, .. } = change;
            let row = vec![
                "time until ready".to_owned(),
                duration(before),
                duration(after),
                relative_change(before, after),
            ];
            slowdowns.extend(self.check_rise(Limited::Latency, row, &change, *percent));
        }
        let delivered = change_of(&Measured::delivered_share, UNDELIVERED).zip(thresholds.get(UNDELIVERED));
        let losses = delivered.and_then(|(change, points)| self.check_delivered_share(&change, *points));
        for cost in &COSTS {
            let Some(change) = change_of(&|side| side.per_delivery(cost), cost.threshold) else { continue };
            let Some(percent) = thresholds.get(cost.threshold) else { continue };
            // If fewer deliveries only share the same work, the losses have said it all.
            if losses.is_some()
                && let Some(offered) =
                    change_of(&|side| millionths(side.total_of(cost)?, side.offered()?), cost.threshold)
                && excess_severity(offered.after.saturating_sub(offered.before), offered.before, *percent)
                    .is_none()
            {
                continue;
            }
            let metric = format!("{} per message", cost.threshold.replace('_', " "));
            let Change { before, after, .. } = change;
            let value = |millionths| measurement(to_f64(millionths) / to_f64(MILLION));
            let row = vec![metric, value(before), value(after), relative_change(before, after)];
            slowdowns.extend(self.check_rise(Limited::Cost, row, &change, *percent));
        }
        slowdowns.extend(losses);
        slowdowns
    }

    /// Returns a slowdown if the metric rose by more than `percent` and its noise.
    fn check_rise(
        &self,
        limited: Limited,
        row: Vec<String>,
        change: &Change,
        percent: u64,
    ) -> Option<Slowdown> {
        let Change { before, after, noise } = *change;
        let rise = after.saturating_sub(before);
        let severity = excess_severity(rise.saturating_sub(noise), before, percent)?;
        let description = if before == 0 {
            format!("rose from zero; the limit is {percent} %")
        } else {
            let noise = describe_noise(noise, before);
            format!("rose by {}; the limit is {percent} %{noise}", percentage(rise, before))
        };
        Some(self.slowdown(limited, row, description, severity))
    }

    /// Returns a slowdown if the share of delivered messages fell by more than `points` percentage points and
    /// its noise.
    fn check_delivered_share(&self, delivered: &Change, points: u64) -> Option<Slowdown> {
        // The shares are in millionths, so a percentage point is one percent of a million.
        let fall = delivered.before.saturating_sub(delivered.after);
        let severity = excess_severity(fall.saturating_sub(delivered.noise), MILLION, points)?;
        let before = percentage(delivered.before, MILLION);
        let after = percentage(delivered.after, MILLION);
        let noise = describe_noise(delivered.noise, MILLION);
        let description =
            format!("fell from {before} to {after}; the limit is {points} percentage points{noise}");
        let row = delivery_row(&[self])?;
        Some(self.slowdown(Limited::Losses, row, description, severity))
    }

    fn slowdown(&self, limited: Limited, row: Vec<String>, description: String, severity: u128) -> Slowdown {
        let failure = Failure::new(Exit::Slow, format!("{} {}", self.scenario, row[0]), description);
        Slowdown { severity, limited, failure, row }
    }

    /// A failure for each threshold in the scenario file that cannot be checked. A single run has
    /// none, because it is allowed to have too few samples.
    pub(super) fn unchecked_thresholds(&self, after: &Measured) -> Vec<Failure> {
        // Only the results of a single run include its plan.
        let is_single_run = after.plan.is_some();
        if is_single_run {
            return Vec::new();
        }
        let is_unchecked = |name: &&str| {
            if latency_labels().any(|label| label == *name) {
                self.latencies(name).next().is_none()
            } else {
                Measured::key_of_limited(name).is_some_and(|key| self.before.has_left_out(&key))
            }
        };
        let stated = threshold_names().filter(|name| after.may_rise_percent.contains_key(*name));
        stated.filter(is_unchecked).map(|name| self.unchecked_threshold(name)).collect()
    }

    fn unchecked_threshold(&self, label: &str) -> Failure {
        let is_left_out = |key: &String| {
            let is_own = MetricKey::new(key).percentile_label() == Some(label)
                || Measured::key_of_limited(label).as_ref() == Some(key);
            is_own && self.before.has_left_out(key)
        };
        let description = if self.before.figures.keys().any(is_left_out) {
            "is too noisy to check; raise its threshold, or use more messages or fewer faults".to_owned()
        } else if self.has_same_seeds {
            format!("too few messages arrived for a {label} on both sides; run more seeds")
        } else {
            DIFFERENT_SEEDS_MESSAGE.to_owned()
        };
        Failure::new(Exit::NothingChecked, format!("{} {label}", self.scenario), description)
    }
}

pub(super) const MILLION: u64 = 1_000_000;

/// A metric on each side of a comparison, and its noise on the first.
struct Change {
    before: u64,
    after: u64,
    noise: u64,
}

/// `change` in thousandths of the permitted change, which is `percent` of `base`. `None` if it is permitted.
fn excess_severity(change: u64, base: u64, percent: u64) -> Option<u128> {
    // Both are in hundredths, which avoids dividing by 100.
    let change = u128::from(change) * 100;
    let permitted = u128::from(base) * u128::from(percent);
    (change > permitted).then(|| change * 1_000 / permitted.max(1))
}
