//! The *noise* of a metric is how much it varies over repetitions of the same plans with other task orders and
//! jitter.
//!
//! A harmless change of the code also moves events, so that faults hit other messages. A baseline therefore
//! stores the noise of each metric that can have a threshold, and a slowdown must exceed its threshold plus its noise.

use super::Measured;
use crate::format::percentage;
use std::collections::BTreeMap;

/// The first segment of the keys under which a baseline stores noise.
pub(super) const NOISE: &str = "noise";

/// The key of the number of repetitions.
const REPETITIONS_KEY: &str = "noise repetitions";

/// A few repetitions miss the rare values of a metric, and a nightly run compares about a thousand metrics.
const NOISE_PER_RANGE: u64 = 2;

impl Measured {
    /// Stores the noise that these repetitions of the same seeds show.
    #[doc(hidden)]
    pub fn record_noise(&mut self, repetitions: &[&Self]) {
        let others: Vec<BTreeMap<_, _>> = repetitions.iter().map(|run| run.limited_metrics()).collect();
        self.figures.insert(REPETITIONS_KEY.to_owned(), repetitions.len().into());
        for (metric, own) in self.limited_metrics() {
            let values = others.iter().filter_map(|metrics| metrics.get(&metric).copied());
            let range = values.clone().fold(own, u64::max) - values.fold(own, u64::min);
            if range > 0 {
                self.figures
                    .insert(format!("{NOISE} {metric}"), range.saturating_mul(NOISE_PER_RANGE).into());
            }
        }
    }

    /// Whether noise was measured. Older baselines have none, and neither has the summary of a run.
    #[doc(hidden)]
    pub fn has_noise(&self) -> bool {
        self.figures.contains_key(REPETITIONS_KEY)
    }

    /// The noise of an entry of `limited_metrics`, in the same unit.
    pub(super) fn noise(&self, metric: &str) -> u64 {
        self.number(&format!("{NOISE} {metric}")).unwrap_or(0)
    }
}

/// The words that follow a threshold if `noise` raises it.
pub(super) fn describe_noise(noise: u64, base: u64) -> String {
    if noise == 0 { String::new() } else { format!(" plus {} for noise", percentage(noise, base)) }
}
