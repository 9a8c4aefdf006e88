//! Finds the metrics that have a threshold, but that a baseline has no value for. They would never be checked.

use super::ScenarioPair;
use super::metric_key::MetricKey;
use super::thresholds::{COSTS, READY, applicable_thresholds};
use crate::compare::Measured;
use crate::failure::{Exit, Failure};
use crate::format::first_of;
use groundhog_core::metrics::STEADY_LATENCY;

/// A percentile needs a number of samples, which a class can gain by chance. It takes a changed load to multiply them.
const MIN_GROWTH: u64 = 2;

const MAX_LISTED: usize = 3;

impl ScenarioPair<'_> {
    /// The failure if the first side is a baseline that must be updated to check all thresholds.
    pub(super) fn outdated_baseline(&self) -> Option<Failure> {
        if !self.before.is_baseline() || !self.has_same_seeds {
            return None;
        }
        let thresholds = applicable_thresholds(self.before, self.after);
        let mut lacking = Vec::new();
        for (key, _) in self.after.percentiles().filter(|(_, value)| value.is_some()) {
            let key = MetricKey::new(key);
            let label = key.percentile_label().expect("it is a percentile");
            let class = key.parent()[1..].join(" ");
            let name = format!("the latency of {class}");
            if thresholds.contains_key(label)
                && self.lacks_percentile(&class, label)
                && !lacking.contains(&name)
            {
                lacking.push(name);
            }
        }
        let is_new = |key: &str| !self.before.figures.contains_key(key) && self.after.number(key) > Some(0);
        // A baseline without stages is from a release that did not record all of these.
        if self.before.figures.keys().any(|key| MetricKey::new(key).is_stage()) {
            let costs = COSTS.iter().filter(|cost| is_new(&cost.key()));
            lacking.extend(costs.map(|cost| cost.threshold.replace('_', " ")));
            if Measured::key_of_limited(READY).is_some_and(|key| is_new(&key)) {
                lacking.push("the time until ready".to_owned());
            }
        }
        let lacking = first_of(&lacking, MAX_LISTED);
        let description = format!("its baseline lacks {lacking}, so a slowdown there would pass");
        (!lacking.is_empty()).then(|| Failure::new(Exit::Incomplete, self.scenario, description))
    }

    /// Whether the baseline has this percentile neither for the measured time nor for the whole run.
    fn lacks_percentile(&self, class: &str, label: &str) -> bool {
        let rows = ["latency", STEADY_LATENCY].map(|id| format!("{id} {class}"));
        let has_key = |row: &String| self.before.figures.contains_key(&Measured::latency_key(row, label));
        let samples = |side: &Measured| rows.iter().filter_map(|row| side.samples(row)).max().unwrap_or(0);
        !rows.iter().any(has_key) && samples(self.after) > MIN_GROWTH.saturating_mul(samples(self.before))
    }
}
