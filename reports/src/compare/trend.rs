//! Selects the metrics of a repeated baseline that the nightly history keeps for its trend.

use super::Measured;
use crate::compat::history_text::{BASELINE_P50, BASELINE_P99, BASELINE_THROUGHPUT};
use groundhog_sim::metrics::{STEADY_LATENCY, THROUGHPUT};
use std::collections::BTreeMap;

impl Measured {
    /// The latency and throughput, as entries of a scenario's `figures` in the history. Only the scenarios named
    /// `steady-*` have any, because they have no faults and therefore no noise.
    #[doc(hidden)]
    pub fn trend_metrics(&self) -> BTreeMap<String, u64> {
        const MINUTE_US: u64 = 60_000_000;
        if !self.scenario.starts_with("steady-") {
            return BTreeMap::new();
        }
        let latency = |field: &str| self.number(&format!("{STEADY_LATENCY} traffic {field}"));
        let messages_per_minute = || {
            let completed = self.number(&format!("{THROUGHPUT} completed"))?;
            completed.checked_mul(MINUTE_US)?.checked_div(self.number(&format!("{THROUGHPUT} window-us"))?)
        };
        let metrics = [
            (BASELINE_P50, latency("p50_ns")),
            (BASELINE_P99, latency("p99_ns")),
            (BASELINE_THROUGHPUT, messages_per_minute()),
        ];
        metrics.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
    }
}
