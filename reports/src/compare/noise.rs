//! The *noise* of a metric is how much it varies over repetitions of the same plans with other task orders and
//! jitter.
//!
//! A harmless change of the code also moves events, so that faults hit other messages. A baseline therefore
//! stores the noise of each metric that can have a threshold, and a slowdown must exceed its threshold plus its noise.

use super::thresholds::{MILLION, UNDELIVERED, applicable_thresholds};
use super::{Comparison, Measured};
use crate::compare::metric_key::{MetricKey, REPETITIONS};
use crate::format::{first_of, percentage};
use crate::text::table;
use serde::Serialize;
use std::collections::BTreeMap;

/// A few repetitions miss the rare values of a metric, and a nightly run compares about a thousand metrics.
const NOISE_PER_RANGE: u64 = 2;

/// A metric is too noisy to check if its noise is more than this many times its threshold.
const MAX_NOISE_PER_THRESHOLD: u64 = 2;

const MAX_NAMED_METRICS: usize = 3;

/// A metric whose noise lets a rise of several times its threshold pass.
#[derive(Serialize)]
pub(super) struct NoisyMetric<'a> {
    scenario: &'a str,
    metric: String,
    noise_percent: u64,
    threshold_percent: u64,
}

impl Comparison<'_> {
    pub(super) fn noisy_metrics(&self) -> Vec<NoisyMetric<'_>> {
        let mut noisy: Vec<NoisyMetric<'_>> = Vec::new();
        for pair in self.scenarios.iter().filter(|pair| pair.has_same_seeds) {
            let thresholds = applicable_thresholds(pair.before, pair.after);
            for (name, value) in pair.before.limited_metrics() {
                let key = MetricKey::new(&name);
                let Some(&threshold_percent) = thresholds.get(key.percentile_label().unwrap_or(&name)) else {
                    continue;
                };
                let base = if name == UNDELIVERED { MILLION } else { value.max(1) };
                let noise_percent = pair.before.noise(&name).saturating_mul(100) / base;
                if noise_percent > threshold_percent.saturating_mul(MAX_NOISE_PER_THRESHOLD) {
                    let index = noisy.partition_point(|other| other.noise_percent >= noise_percent);
                    noisy.insert(
                        index,
                        NoisyMetric {
                            scenario: pair.scenario,
                            metric: key.label(),
                            noise_percent,
                            threshold_percent,
                        },
                    );
                }
            }
        }
        noisy
    }

    /// Names the noisiest of the metrics that are too noisy to check.
    pub fn noise_sentence(&self) -> Option<String> {
        let describe = |NoisyMetric { scenario, metric, noise_percent, .. }| {
            format!("{scenario} {metric} (noise {noise_percent} %)")
        };
        let metrics = Vec::from_iter(self.noisy_metrics().into_iter().map(describe));
        (!metrics.is_empty())
            .then(|| format!("Too noisy to check: {}.", first_of(&metrics, MAX_NAMED_METRICS)))
    }

    /// Lists all of them. Empty if there are none.
    pub(super) fn noise_table(&self, width: usize) -> String {
        let row = |NoisyMetric { scenario, metric, noise_percent, threshold_percent }| {
            vec![
                format!("{scenario} {metric}"),
                format!("{noise_percent} %"),
                format!("{threshold_percent} %"),
            ]
        };
        let rows = Vec::from_iter(self.noisy_metrics().into_iter().map(row));
        if rows.is_empty() {
            return String::new();
        }
        format!("Too noisy to check:\n{}", table(&["", "noise", "threshold"], &rows, width))
    }
}

impl Measured {
    /// Stores the noise that these repetitions of the same seeds show.
    pub fn record_noise(&mut self, repetitions: &[&Self]) {
        let others: Vec<BTreeMap<_, _>> = repetitions.iter().map(|run| run.limited_metrics()).collect();
        self.set_noise(REPETITIONS, repetitions.len() as u64);
        for (metric, own) in self.limited_metrics() {
            let values = others.iter().filter_map(|metrics| metrics.get(&metric).copied());
            let range = values.clone().fold(own, u64::max) - values.fold(own, u64::min);
            if range > 0 {
                self.set_noise(&metric, range.saturating_mul(NOISE_PER_RANGE));
            }
        }
    }
}

/// The words that follow a threshold if `noise` raises it.
pub(super) fn describe_noise(noise: u64, base: u64) -> String {
    if noise == 0 { String::new() } else { format!(" plus {} for noise", percentage(noise, base)) }
}
