//! `bench admissions --predict` shows how well the simulator predicts a real machine. It runs the same engine
//! and load, with signature verification, on the simulated and on the real one, and prints the results side by side.

use super::Arguments;
use super::closed_loop::Timings;
use super::comparison::{Row, RowSetting, throughput};
use super::lanes::{LaneLoad, Sleep};
use super::load::{STREAMS_MAX, prepare_transactions, wall_now};
use super::node::sign_envelope;
use crate::builtin::streams::bench::per_second;
use crate::calibration::scratch_directory::{describe_location, subdirectory};
use crate::calibration::{
    DEFAULT_ROUNDS, SimulatedMachine, calibrate, percentile_of, thread_time_ns, verification_ns,
    warn_of_debug_build,
};
use crate::error::Result;
use crate::input::scenario_file::{Setting, profile};
use crate::process::print::progress::Progress;
use crate::process::print::text::{self, wrapped};
use crate::runner::campaign::cores;
use crate::runner::campaign::monitor::Monitor;
use bytes::Bytes;
use groundhog_core::words::counted;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::signing::{Crypto, sha256};
use groundhog_engine::units::WallMs;
use groundhog_reports::Failure;
use groundhog_reports::text::table::table;
use groundhog_sim::units::EPOCH_MS;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tempfile::TempDir;

/// The upper end of the range of `machines.spare_cores`.
const MAX_SPARE_CORES: usize = 64;

const HEADINGS: [&str; 8] =
    ["threads", "in flight", "metric", "simulated", "measured", "min", "max", "error"];

const LEGEND: &str = "Simulated and measured values are medians over the runs; min and max are the spread of the real runs. \
                      Error is simulated / measured - 1. limit/s: the admissions that the threads could verify if they did \
                      nothing else. Poisson: the open load of --load. -: a run had too few samples; increase --seconds.";

/// Measures, simulates, and prints the comparison. The returned list of failures is always empty, because the
/// comparison has no verdict.
pub fn main(arguments: &Arguments, directory: &TempDir, monitor: &Monitor) -> Result<Vec<Failure>> {
    warn_of_debug_build();
    let (settings, calibrated) = match &arguments.profile {
        Some(name) => (vec![profile::setting(name)], None),
        None => {
            let profile = calibrate(
                &subdirectory(directory, "calibration"),
                DEFAULT_ROUNDS,
                time_admission,
                &monitor.stop,
            )?;
            (profile.settings(), Some(profile))
        }
    };
    let machine_with_cores = |threads: &u8| {
        let spare_cores = cores().saturating_sub((*threads).into()).min(MAX_SPARE_CORES);
        let cores = Setting { key: "machines.cores".to_owned(), value: threads.to_string() };
        let spare_cores = Setting { key: "machines.spare_cores".to_owned(), value: spare_cores.to_string() };
        SimulatedMachine::new(&[&settings[..], &[cores, spare_cores]].concat())
    };
    let machines: Vec<_> = arguments.threads.iter().map(machine_with_cores).collect::<Result<_>>()?;
    let rows = compare(arguments, &machines, directory, monitor)?;
    let location = describe_location(directory);
    if arguments.json {
        text::json(&json!({
            "directory": location,
            "streams": arguments.streams,
            "guard": arguments.guard,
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
    let streams = match arguments.streams {
        Some(streams) => counted(streams.into(), "stream"),
        None if arguments.guard => "the guard with its journal".to_owned(),
        None => "a new stream per admission".to_owned(),
    };
    let title =
        format!("Admissions simulated with {source} and measured on {location}; {streams}, {runs} each.");
    let width = text::width();
    let table = table(&HEADINGS, &rows.iter().flat_map(Row::table_rows).collect::<Vec<_>>(), width);
    text::out(&format!("{}\n\n{table}\n{}\n", wrapped(&title, width, 0), wrapped(LEGEND, width, 0)));
    Ok(Vec::new())
}

/// One row, while it is being measured.
struct Level<'a> {
    threads: u8,
    in_flight: u32,
    machine: &'a SimulatedMachine,
    /// The rate of an open loop.
    offered_per_s: Option<u64>,
    measured: Vec<Timings>,
    /// The signature limit at the time of each real run.
    limits_per_s: Vec<u64>,
}

impl<'a> Level<'a> {
    const fn new(
        threads: u8,
        in_flight: u32,
        machine: &'a SimulatedMachine,
        offered_per_s: Option<u64>,
    ) -> Self {
        Self { threads, in_flight, machine, offered_per_s, measured: Vec::new(), limits_per_s: Vec::new() }
    }

    /// The same row as an open loop, at a percentage of the measured throughput.
    fn open_loop(&self, percent: u8) -> Self {
        let rates: Vec<u64> = self.measured.iter().map(throughput).collect();
        let offered_per_s = (percentile_of(&rates, 50) * u64::from(percent) / 100).max(1);
        Self::new(self.threads, self.in_flight, self.machine, Some(offered_per_s))
    }
}

/// Runs loads `--repeats` times on the real machine, and as often on the simulated one.
struct Comparison<'a> {
    arguments: &'a Arguments,
    directory: &'a TempDir,
    stop: &'a Arc<AtomicBool>,
    progress: Progress,
}

/// `machines` has a simulated machine for each number of `--threads`.
fn compare(
    arguments: &Arguments,
    machines: &[SimulatedMachine],
    directory: &TempDir,
    monitor: &Monitor,
) -> Result<Vec<Row>> {
    let mut levels = Vec::new();
    for (&threads, machine) in arguments.threads.iter().zip(machines) {
        levels.extend(
            arguments.in_flight.iter().map(|&in_flight| Level::new(threads, in_flight, machine, None)),
        );
    }
    let rows = levels.len() as u64 * if arguments.load.is_some() { 2 } else { 1 };
    let progress = Progress::new(Some(2 * u64::from(arguments.repeats) * rows), "runs");
    let comparison = Comparison { arguments, directory, stop: &monitor.stop, progress };
    comparison.measure(&mut levels, "closed")?;
    if let Some(percent) = arguments.load {
        let mut open_loops: Vec<Level<'_>> = levels.iter().map(|level| level.open_loop(percent)).collect();
        comparison.measure(&mut open_loops, "open")?;
        levels.extend(open_loops);
    }
    levels.iter().map(|level| comparison.simulate(level)).collect()
}

impl Comparison<'_> {
    /// `name` distinguishes the stores of these levels from others.
    fn measure(&self, levels: &mut [Level<'_>], name: &str) -> Result<()> {
        // A streams frame is signed by its origin and by its latest hop.
        let signatures = if self.arguments.guard { 1 } else { 2 };
        // Repeats are the outer loop, so that each row's runs are spread over the whole measurement, and show how
        // the disk's speed varies over time.
        for repeat in 0..self.arguments.repeats {
            let mut frames_by_streams = BTreeMap::new();
            for (row, level) in levels.iter_mut().enumerate() {
                if self.stop.load(Ordering::Relaxed) {
                    return Err("the benchmark was interrupted".into());
                }
                let sign = || self.sign_frames(level, wall_now(), Crypto::Ed25519);
                let frames = frames_by_streams.entry(self.streams(level)).or_insert_with(sign);
                let load = self.load(level, frames, Crypto::Ed25519, repeat);
                let store = subdirectory(self.directory, &format!("{name}-{repeat}-{row}"));
                let before_ns = verification_ns();
                level.measured.push(run_on_real_machine(load, level.threads, &store)?);
                let verifying = Duration::from_nanos(signatures * before_ns.midpoint(verification_ns()));
                level.limits_per_s.push(per_second(level.threads.into(), verifying));
                self.progress.step(|| 0);
            }
        }
        Ok(())
    }

    fn simulate(&self, level: &Level<'_>) -> Result<Row> {
        // Simulated clocks start at `EPOCH_MS`, so the frames must be valid then. A keyed hash is charged like a
        // signature, and takes less real time.
        let frames = self.sign_frames(level, WallMs(EPOCH_MS), Crypto::KeyedHash);
        let mut simulated = Vec::new();
        for repeat in 0..self.arguments.repeats {
            let load = self.load(level, &frames, Crypto::KeyedHash, repeat);
            simulated.push(level.machine.run(repeat.into(), self.stop, |host, directory| async move {
                load.run(host, &directory, |host, time| host.sleep(time)).await
            })?);
            self.progress.step(|| 0);
        }
        let limit_per_s = percentile_of(&level.limits_per_s, 50);
        let Level { threads, in_flight, offered_per_s, .. } = *level;
        let setting = RowSetting { threads, in_flight, offered_per_s };
        Ok(Row::new(setting, limit_per_s, &simulated, &level.measured))
    }

    /// The number of streams, or of the guard's senders.
    fn streams(&self, level: &Level<'_>) -> u32 {
        if self.arguments.guard { level.in_flight } else { self.arguments.streams.unwrap_or(STREAMS_MAX) }
    }

    fn sign_frames(&self, level: &Level<'_>, now: WallMs, crypto: Crypto) -> Arc<Vec<Bytes>> {
        let streams = self.streams(level);
        if !self.arguments.guard {
            return sign_transactions(streams, now, crypto);
        }
        let sign = |number: u32| sign_envelope(number.into(), streams.into(), now, crypto).encode();
        Arc::new((0..STREAMS_MAX).map(sign).collect())
    }

    fn load(&self, level: &Level<'_>, frames: &Arc<Vec<Bytes>>, crypto: Crypto, repeat: u32) -> LaneLoad {
        let duration = self.arguments.seconds;
        LaneLoad {
            frames: Arc::clone(frames),
            crypto,
            is_for_guard: self.arguments.guard,
            streams: self.streams(level) as usize,
            in_flight: level.in_flight as usize,
            arrivals_ns: level
                .offered_per_s
                .map(|per_s| Arc::new(poisson_arrivals_ns(per_s, duration, repeat))),
            duration,
            stop: Arc::clone(self.stop),
        }
    }
}

fn sign_transactions(streams: u32, now: WallMs, crypto: Crypto) -> Arc<Vec<Bytes>> {
    Arc::new(prepare_transactions(Some(streams), now, crypto, |payload| payload.encoded().clone()))
}

/// The times of up to [`STREAMS_MAX`] independent arrivals, of which the first is at 0. A real and a simulated
/// run get the same times from the same `seed`.
fn poisson_arrivals_ns(per_s: u64, duration: Duration, seed: u32) -> Vec<u64> {
    let mut arrivals_ns = Vec::new();
    let mut at = Duration::ZERO;
    for number in 0..STREAMS_MAX {
        if at >= duration {
            break;
        }
        arrivals_ns.push(at.as_nanos() as u64);
        let hash = sha256(&[&seed.to_be_bytes(), &number.to_be_bytes()]);
        let bits = u32::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"));
        let uniform = f64::from(bits.max(1)) / f64::from(u32::MAX);
        at += Duration::from_secs_f64(uniform.ln().abs() / per_s as f64);
    }
    arrivals_ns
}

/// Applies the load to a new store in `directory`. Disk operations block other threads than the `threads` that
/// run tasks.
fn run_on_real_machine(load: LaneLoad, threads: u8, directory: &Path) -> Result<Timings> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(threads.into()).enable_all().build()?;
    runtime.block_on(run_natively(load, directory))
}

async fn run_natively(load: LaneLoad, directory: &Path) -> Result<Timings> {
    // The thread that waits for the load runs no lane, so it may block. Tokio's timers have steps of 1 ms.
    let sleep: Sleep = |_, time| Box::pin(async move { std::thread::sleep(time) });
    load.run(NativeMachine::new(directory)?.host(), &DiskPath::root(), sleep).await
}

/// The processor time of one admission without signatures and without the threads that wait for the disk. Large
/// batches of few streams keep the writer's share small.
pub fn time_admission(directory: &Path) -> Result<u64> {
    const STREAMS: u32 = 8;
    let load = LaneLoad {
        frames: sign_transactions(STREAMS, wall_now(), Crypto::KeyedHash),
        crypto: Crypto::KeyedHash,
        is_for_guard: false,
        streams: STREAMS as usize,
        in_flight: 4_096,
        arrivals_ns: None,
        duration: Duration::from_millis(200),
        stop: Arc::default(),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let started_ns = thread_time_ns();
    let timings = runtime.block_on(run_natively(load, directory))?;
    Ok((thread_time_ns() - started_ns) / timings.latency_ns.len().max(1))
}
