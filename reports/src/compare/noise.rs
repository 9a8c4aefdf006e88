//! The *noise* of a metric is how much it varies over repetitions of the same plans with other task orders and
//! jitter.
//!
//! A harmless change of the code also moves events, so that faults hit other messages. A baseline therefore
//! stores the noise of each metric that can have a threshold, and a slowdown must exceed its threshold plus its noise.

use super::Measured;
use super::thresholds::applicable_thresholds;
use crate::compare::metric_key::{MetricKey, REPETITIONS};
use crate::format::percentage;
use std::collections::BTreeMap;

/// A few repetitions miss the rare values of a metric, and a nightly run compares about a thousand metrics.
const NOISE_PER_RANGE: u64 = 2;

/// A metric is too noisy to check if its noise is more than this many times its threshold.
const MAX_NOISE_PER_THRESHOLD: u64 = 2;

impl Measured {
    /// The keys of the metrics whose noise would let a rise of several times their threshold pass.
    pub fn too_noisy(&self) -> Vec<String> {
        let thresholds = applicable_thresholds(self, self);
        let is_noisy = |(name, value): &(String, u64)| {
            let threshold = thresholds.get(MetricKey::new(name).percentile_label().unwrap_or(name));
            let noise_percent = self.noise(name).saturating_mul(100) / value.max(&1);
            threshold.is_some_and(|percent| noise_percent > percent.saturating_mul(MAX_NOISE_PER_THRESHOLD))
        };
        let noisy = self.limited_metrics().into_iter().filter(is_noisy);
        noisy.filter_map(|(name, _)| Self::key_of_limited(&name)).collect()
    }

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
