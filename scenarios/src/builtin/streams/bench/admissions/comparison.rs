//! The rows that `bench admissions --predict` prints: simulated and measured values side by side.

use super::closed_loop::Timings;
use crate::builtin::streams::bench::per_second;
use crate::calibration::percentile_of;
use groundhog_core::words::count;
use groundhog_reports::format::duration;
use serde::Serialize;

/// The load of one row.
#[derive(Serialize)]
pub struct RowSetting {
    pub threads: u8,
    pub in_flight: u32,
    /// The rate of an open loop, for which `in_flight` only limits the number of lanes.
    pub offered_per_s: Option<u64>,
}

#[derive(Serialize)]
pub struct Row {
    #[serde(flatten)]
    setting: RowSetting,
    signature_limit_per_s: u64,
    admissions_per_s: Prediction,
    p50_ns: Prediction,
    p99_ns: Prediction,
}

/// Admissions per second.
pub fn throughput(run: &Timings) -> u64 {
    per_second(run.latency_ns.len(), run.elapsed)
}

impl Row {
    pub fn new(
        setting: RowSetting,
        signature_limit_per_s: u64,
        simulated: &[Timings],
        measured: &[Timings],
    ) -> Self {
        let predict = |metric: fn(&Timings) -> Option<u64>| {
            let simulated = Spread::from_runs(simulated.iter().map(metric));
            let measured = Spread::from_runs(measured.iter().map(metric));
            Prediction::new(simulated, measured)
        };
        Self {
            setting,
            signature_limit_per_s,
            admissions_per_s: predict(|run| Some(throughput(run))),
            p50_ns: predict(|run| run.percentile_ns("p50")),
            p99_ns: predict(|run| run.percentile_ns("p99")),
        }
    }

    /// The cells of one table row per metric.
    pub fn table_rows(&self) -> Vec<Vec<String>> {
        let RowSetting { threads, in_flight, offered_per_s } = self.setting;
        let in_flight = if offered_per_s.is_some() { "Poisson".to_owned() } else { count(in_flight.into()) };
        let table_row = |metric: &str, prediction: &Prediction, format: fn(u64) -> String| {
            let cells = [
                Some(count(threads.into())),
                Some(in_flight.clone()),
                Some(metric.to_owned()),
                prediction.simulated.map(|spread| format(spread.median)),
                prediction.measured.map(|spread| format(spread.median)),
                prediction.measured.map(|spread| format(spread.min)),
                prediction.measured.map(|spread| format(spread.max)),
                prediction.error_percent.map(|percent| format!("{percent:+.1} %")),
            ];
            cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())).to_vec()
        };
        let mut rows = vec![
            table_row("admitted/s", &self.admissions_per_s, count),
            table_row("p50", &self.p50_ns, duration),
            table_row("p99", &self.p99_ns, duration),
        ];
        if offered_per_s.is_none() {
            let limit = count(self.signature_limit_per_s);
            let cells = [&count(threads.into()), &in_flight, "limit/s", "", &limit, "", "", ""];
            rows.insert(1, cells.map(str::to_owned).to_vec());
        }
        rows
    }
}

/// The simulated and the measured value of one metric, and the relative error of the simulated median.
#[derive(Serialize)]
struct Prediction {
    simulated: Option<Spread>,
    measured: Option<Spread>,
    error_percent: Option<f64>,
}

impl Prediction {
    fn new(simulated: Option<Spread>, measured: Option<Spread>) -> Self {
        let error_percent = match (simulated, measured) {
            (Some(simulated), Some(measured)) if measured.median > 0 => {
                Some(100.0 * (simulated.median as f64 / measured.median as f64 - 1.0))
            }
            _ => None,
        };
        Self { simulated, measured, error_percent }
    }
}

/// One metric over repeated runs.
#[derive(Clone, Copy, Serialize)]
struct Spread {
    min: u64,
    median: u64,
    max: u64,
}

impl Spread {
    /// Returns `None` if any run has too few samples for the metric. Every run has the same length, so such a
    /// run is among the slowest, and omitting it would bias the result.
    fn from_runs(runs: impl Iterator<Item = Option<u64>>) -> Option<Self> {
        let values: Vec<u64> = runs.collect::<Option<_>>()?;
        Some(Self {
            min: percentile_of(&values, 0),
            median: percentile_of(&values, 50),
            max: percentile_of(&values, 100),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_error_is_relative_to_the_median_real_run() {
        let spread = |values: [u64; 3]| Spread::from_runs(values.into_iter().map(Some));
        let simulated = spread([150, 150, 150]);
        let measured = spread([900, 100, 200]);
        let prediction = json!(Prediction::new(simulated, measured));
        assert_eq!(prediction["measured"], json!({ "min": 100, "median": 200, "max": 900 }));
        assert_eq!(prediction["error_percent"], json!(-25.0));
        assert!(Spread::from_runs([Some(1), None].into_iter()).is_none());
    }
}
