//! `bench admissions --predict` shows how well the simulator predicts a real machine. It runs the same engine
//! and load, with signature verification, on the simulated and on the real one, and prints the results side by side.

use super::Arguments;
use super::closed_loop::Timings;
use super::lanes::LaneLoad;
use super::load::{STREAMS_MAX, prepare_transactions, wall_now};
use crate::builtin::streams::bench::per_second;
use crate::runner::calibration::{
    DEFAULT_ROUNDS, SimulatedMachine, calibrate, percentile_of, warn_of_debug_build,
};
use crate::runner::campaign::monitor::Monitor;
use crate::runner::scratch_directory::describe_location;
use crate::support::Result;
use crate::support::print::progress::Progress;
use crate::support::print::text::{self, wrapped};
use crate::support::scenario_file::{Setting, profile};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::units::WallMs;
use groundhog_reports::{Failure, count, counted, duration, table};
use groundhog_sim::world::clock::EPOCH_MS;
use serde::Serialize;
use serde_json::json;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

const HEADINGS: [&str; 8] =
    ["threads", "in flight", "metric", "simulated", "measured", "min", "max", "error"];

const LEGEND: &str = "Simulated and measured values are medians over the runs; min and max are the spread of the real runs. \
                      Error is simulated / measured - 1. -: a run had too few samples; increase --seconds.";

/// Measures, simulates, and prints the comparison. The returned list of failures is always empty, because the
/// comparison has no verdict.
pub fn main(arguments: &Arguments, directory: &TempDir, monitor: &Monitor) -> Result<Vec<Failure>> {
    warn_of_debug_build();
    let (settings, calibrated) = match &arguments.profile {
        Some(name) => (vec![profile::setting(name)], None),
        None => {
            let profile = calibrate(&directory.path().join("calibration"), DEFAULT_ROUNDS, &monitor.stop)?;
            (profile.settings(), Some(profile))
        }
    };
    let machine_with_cores = |threads: &u8| {
        let cores = Setting { key: "machines.cores".to_owned(), value: threads.to_string() };
        SimulatedMachine::new(&[&settings[..], &[cores]].concat())
    };
    let machines: Vec<_> = arguments.threads.iter().map(machine_with_cores).collect::<Result<_>>()?;
    let rows = compare(arguments, &machines, directory, monitor)?;
    let location = describe_location(directory);
    if arguments.json {
        text::json(&json!({
            "directory": location,
            "streams": arguments.streams,
            "repeats": arguments.repeats,
            "profile": arguments.profile,
            "calibrated": calibrated,
            "rows": rows,
        }));
        return Ok(Vec::new());
    }
    let source =
        arguments.profile.as_ref().map_or("a new calibration".to_owned(), |name| format!("profile {name}"));
    let runs = counted(arguments.repeats.into(), "run");
    let streams = arguments
        .streams
        .map_or("a new stream per admission".to_owned(), |streams| counted(streams.into(), "stream"));
    let title =
        format!("Admissions simulated with {source} and measured on {location}; {streams}, {runs} each.");
    let width = text::width();
    let table = table(&HEADINGS, &rows.iter().flat_map(Row::table_rows).collect::<Vec<_>>(), width);
    text::out(&format!("{}\n\n{table}\n{}\n", wrapped(&title, width, 0), wrapped(LEGEND, width, 0)));
    Ok(Vec::new())
}

/// Runs each load `--repeats` times on the real machine, and as often on the simulated one. `machines` has a
/// simulated machine for each number of `--threads`.
fn compare(
    arguments: &Arguments,
    machines: &[SimulatedMachine],
    directory: &TempDir,
    monitor: &Monitor,
) -> Result<Vec<Row>> {
    let mut levels = Vec::new();
    for (&threads, machine) in arguments.threads.iter().zip(machines) {
        levels.extend(arguments.in_flight.iter().map(|&in_flight| (threads, in_flight, machine)));
    }
    let runs = 2 * u64::from(arguments.repeats) * levels.len() as u64;
    let progress = Progress::new(Some(runs), "runs");
    let sign_frames = |now| {
        let encode = |payload: Payload| payload.encoded().clone();
        Arc::new(prepare_transactions(arguments.streams, now, Crypto::Ed25519, encode))
    };
    let new_load = |frames: &Arc<_>, in_flight: u32| LaneLoad {
        frames: Arc::clone(frames),
        streams: arguments.streams.unwrap_or(STREAMS_MAX) as usize,
        in_flight: in_flight as usize,
        duration: arguments.seconds,
        stop: Arc::clone(&monitor.stop),
    };

    // Repeats are the outer loop, so that each row's runs are spread over the whole measurement, and show how
    // the disk's speed varies over time.
    let mut measured: Vec<Vec<Timings>> = levels.iter().map(|_| Vec::new()).collect();
    for repeat in 0..arguments.repeats {
        if monitor.is_stopped() {
            return Err("the benchmark was interrupted".into());
        }
        let frames = sign_frames(wall_now());
        for (row, &(threads, in_flight, _)) in levels.iter().enumerate() {
            let store = directory.path().join(format!("{repeat}-{row}"));
            measured[row].push(run_on_real_machine(new_load(&frames, in_flight), threads, &store)?);
            progress.step(|| 0);
        }
    }

    // Simulated clocks start at `EPOCH_MS`, so these transactions must be valid then.
    let frames = sign_frames(WallMs(EPOCH_MS));
    let mut rows = Vec::new();
    for ((threads, in_flight, machine), measured) in levels.into_iter().zip(measured) {
        let mut simulated = Vec::new();
        for seed in 0..arguments.repeats {
            let load = new_load(&frames, in_flight);
            simulated.push(machine.run(seed.into(), &monitor.stop, |host, directory| async move {
                load.run(host, &directory).await
            })?);
            progress.step(|| 0);
        }
        rows.push(Row::new(threads, in_flight, &simulated, &measured));
    }
    Ok(rows)
}

/// Applies the load to a new store in `directory`. Disk operations block other threads than the `threads` that
/// run tasks.
fn run_on_real_machine(load: LaneLoad, threads: u8, directory: &Path) -> Result<Timings> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(threads.into()).enable_all().build()?;
    runtime.block_on(async { load.run(NativeMachine::new(directory)?.host(), &DiskPath::root()).await })
}

/// The comparison for one number of threads and of admissions in flight.
#[derive(Serialize)]
struct Row {
    threads: u8,
    in_flight: u32,
    admissions_per_s: Prediction,
    p50_ns: Prediction,
    p99_ns: Prediction,
}

impl Row {
    fn new(threads: u8, in_flight: u32, simulated: &[Timings], measured: &[Timings]) -> Self {
        let predict = |metric: fn(&Timings) -> Option<u64>| {
            let simulated = Spread::from_runs(simulated.iter().map(metric));
            let measured = Spread::from_runs(measured.iter().map(metric));
            Prediction::new(simulated, measured)
        };
        Self {
            threads,
            in_flight,
            admissions_per_s: predict(|run| Some(per_second(run.latency_ns.len(), run.elapsed))),
            p50_ns: predict(|run| run.percentile_ns("p50")),
            p99_ns: predict(|run| run.percentile_ns("p99")),
        }
    }

    /// The cells of one table row per metric.
    fn table_rows(&self) -> [Vec<String>; 3] {
        let table_row = |metric: &str, prediction: &Prediction, format: fn(u64) -> String| {
            let cells = [
                Some(count(self.threads.into())),
                Some(count(self.in_flight.into())),
                Some(metric.to_owned()),
                prediction.simulated.map(|spread| format(spread.median)),
                prediction.measured.map(|spread| format(spread.median)),
                prediction.measured.map(|spread| format(spread.min)),
                prediction.measured.map(|spread| format(spread.max)),
                prediction.error_percent.map(|percent| format!("{percent:+.1} %")),
            ];
            cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())).to_vec()
        };
        [
            table_row("admitted/s", &self.admissions_per_s, count),
            table_row("p50", &self.p50_ns, duration),
            table_row("p99", &self.p99_ns, duration),
        ]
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
