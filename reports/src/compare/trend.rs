//! Selects the metrics of fixed seeds that the nightly history keeps for its trend.

use crate::history::names::{BASELINE_P50, BASELINE_P99, BASELINE_THROUGHPUT, FIXED_SEEDS};
use crate::history::recorded_metrics;
use crate::totals::Totals;
use groundhog_core::latency::{LADDER, percentile};
use std::collections::BTreeMap;

impl Totals {
    /// The latencies, the throughput and the peak use of limits, as entries of a scenario's `figures` in the history.
    pub fn trend_metrics(&self) -> BTreeMap<String, u64> {
        const MINUTE_US: u64 = 60_000_000;
        let measured = self.readings();
        let histogram = measured.pooled_latency();
        let latency = |label: &str| percentile(&histogram, *LADDER.iter().find(|step| step.label == label)?);
        let messages_per_minute = || {
            let throughput = measured.throughput?;
            throughput.completed.checked_mul(MINUTE_US)?.checked_div(throughput.window_us)
        };
        let metrics = [
            (BASELINE_P50, latency("p50")),
            (BASELINE_P99, latency("p99")),
            (BASELINE_THROUGHPUT, messages_per_minute()),
            (FIXED_SEEDS, Some(self.seeds)),
        ];
        metrics
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)))
            .chain(recorded_metrics(self))
            .collect()
    }
}
