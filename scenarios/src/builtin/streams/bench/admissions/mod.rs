//! `groundhog bench admissions`: runs the production streams engine on this machine's disk, in real time.
//!
//! This file holds the options, and selects one of three modes: [`load`] measures speed, [`predict`] compares
//! it with a simulation, and [`kill`] tests crash recovery.

mod closed_loop;
mod comparison;
pub mod kill;
mod lanes;
mod load;
pub mod node;
mod predict;

pub use predict::time_admission;

use crate::calibration::scratch_directory;
use crate::error::{CallError, Result};
use crate::input::arguments::parse_bug;
use crate::input::durations::parse_simulated_us;
use crate::process::invocation::current_command_line;
use crate::results::exit::{interrupted, print_failures};
use crate::runner::campaign::monitor::{Limits, Monitor};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_engine::streams::AdmitError;
use groundhog_reports::{Exit, Failure};
use groundhog_streams::invariants::honest::Honest;
use std::path::PathBuf;
use std::time::Duration;

/// The options that do not apply to `--kill`.
const MEASUREMENT_OPTIONS: [&str; 9] =
    ["in_flight", "seconds", "streams", "predict", "profile", "repeats", "threads", "guard", "load"];

/// Measure admission throughput and latency on this machine's disk.
///
/// Each admission is timed from its call until its verdict is durable and returned. The load is a closed loop: a client
/// starts its next admission when the previous one completes. The disk's rate of serial durable writes is shown for
/// comparison. All times are real.
#[derive(Args)]
pub struct Arguments {
    /// A directory on the disk to measure. A subdirectory is created and removed again [default: the temporary
    /// directory]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Numbers of concurrent admissions, one table row each.
    #[arg(long, value_name = "N,...", value_delimiter = ',', default_value = "1,8,64,512",
        value_parser = clap::value_parser!(u32).range(1..=4_096))]
    in_flight: Vec<u32>,
    /// Duration of each row. A row ends early if the store fills up. Measuring the raw disk rate adds a quarter of this
    /// time.
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = parse_row_duration)]
    seconds: Duration,
    /// Spread admissions over N streams [default: a new stream per admission, which is the worst case]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=load::STREAMS_MAX as i64))]
    streams: Option<u32>,
    /// Include signature verification, also simulate the same load, and print simulated beside measured throughput, p50 and p99.
    #[arg(long)]
    predict: bool,
    /// Machine profile to simulate [default: calibrate first]
    #[arg(long, value_name = "NAME|FILE", requires = "predict")]
    profile: Option<String>,
    /// Number of real and of simulated runs for each row of --predict.
    #[arg(long, value_name = "N", default_value_t = 5, requires = "predict",
        value_parser = clap::value_parser!(u32).range(1..=100))]
    repeats: u32,
    /// Numbers of threads, and of simulated cores, for --predict.
    #[arg(long, value_name = "N,...", value_delimiter = ',', default_value = "1,2", requires = "predict",
        value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: Vec<u8>,
    /// With --predict, run the guard with its journal instead of streams. Each sender has one message in flight.
    #[arg(long, requires = "predict", conflicts_with = "streams")]
    guard: bool,
    /// With --predict, repeat each row with Poisson arrivals at this percentage of its measured throughput.
    #[arg(long, value_name = "PERCENT", requires = "predict", value_parser = clap::value_parser!(u8).range(1..=100))]
    load: Option<u8>,
    /// Test crash recovery with SIGKILL instead of measuring speed.
    ///
    /// A worker process signs and admits transactions, and is repeatedly killed and restarted on the same store. Each
    /// new worker receives earlier transactions again, and the last receives all of them. The test fails if a
    /// transaction is admitted twice or a sequence number is signed twice. To test power loss, use `groundhog run`.
    #[arg(long, conflicts_with_all = MEASUREMENT_OPTIONS)]
    kill: bool,
    /// Number of kills.
    #[arg(long, value_name = "N", default_value_t = 25, requires = "kill", conflicts_with_all = MEASUREMENT_OPTIONS,
        value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Seed for the kill times. Real timing varies, so a seed does not reproduce a run exactly.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "kill", conflicts_with_all = MEASUREMENT_OPTIONS)]
    seed: u64,
    /// Enable an injected bug (see `groundhog list bugs`); repeatable
    #[arg(long, value_name = "ID", requires = "kill", conflicts_with_all = MEASUREMENT_OPTIONS, value_parser = parse_bug)]
    bug: Vec<Bug>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// Parses a real duration from 0.01 to 600 seconds.
fn parse_row_duration(text: &str) -> Result<Duration, String> {
    // This is real time, but it is written in the same way as simulated time.
    let time = Duration::from_micros(parse_simulated_us(text)?);
    let allowed = Duration::from_millis(10)..=Duration::from_secs(600);
    if allowed.contains(&time) { Ok(time) } else { Err("expected from 0.01 to 600 seconds".to_owned()) }
}

/// Converts an error that shows an engine bug to a failure, and passes any other error on.
fn engine_failure(error: CallError) -> Result<Failure> {
    match error.downcast_ref::<AdmitError>() {
        // `Refused` covers disk errors, which are a problem of the environment.
        None | Some(AdmitError::Refused(_)) => Err(error),
        // The benchmark sends only honest transactions, so any other admission error is a bug.
        Some(refusal) => {
            let message = format!("an honest transaction was refused: {refusal}");
            Ok(Failure::new(Exit::Broken, Honest::ID, message))
        }
    }
}

/// Runs the selected mode in a scratch directory.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let directory = scratch_directory::create(arguments.dir.as_deref())?;
    // The benchmark has no limits, so the monitor only watches for signals such as Ctrl-C.
    let monitor = Monitor::listen(Limits::NONE)?;
    let interrupted = || interrupted("the benchmark was stopped");
    let on_forced_exit = || print_failures(&[interrupted()], arguments.json);
    let bench = if arguments.kill {
        kill::main
    } else if arguments.predict {
        predict::main
    } else {
        load::main
    };
    let mut failures =
        match monitor.enforce_limits(&on_forced_exit, || bench(arguments, &directory, &monitor)) {
            Ok(failures) => failures,
            // Ctrl-C at a terminal ends every process of the bench, so the error is only a symptom.
            Err(_) if monitor.is_stopped() => Vec::new(),
            Err(error) => vec![engine_failure(error)?],
        };
    // Keep the directory for inspection after a failure, unless an injected bug explains the failure.
    let mut kept_path = None;
    if !failures.is_empty() && arguments.bug.is_empty() {
        kept_path = Some(directory.path().display().to_string());
        drop(directory.keep());
    } else {
        scratch_directory::remove(directory);
    }
    for failure in &mut failures {
        failure.see = kept_path.clone();
        failure.repeat = Some(current_command_line());
    }
    if monitor.is_stopped() {
        failures.push(interrupted());
    }
    Ok(print_failures(&failures, arguments.json))
}
