//! `groundhog bench admissions`: the engine that a node runs, on this machine's real disk.
//!
//! Promise: every time it gives is this machine's real time, says what it covers, and stands beside what the directory
//! itself can do, measured in the same run.

mod closed_loop;
pub mod kill;
mod load;
mod node;
mod predict;

use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::exit::{interrupted, print_failures};
use crate::runner::scratch_directory;
use crate::support::durations::seconds;
use crate::support::invocation::this_call;
use crate::support::{Result, target};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_engine::streams::AdmitError;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::streams::invariants::honest::Honest;
use std::path::PathBuf;
use std::time::Duration;

/// Options that mean nothing where a process is killed.
const OF_MEASURING: [&str; 6] = ["in_flight", "seconds", "streams", "predict", "profile", "repeats"];

/// The engine on this machine's real disk: admissions a second and their latency, beside the rate at which the directory
/// makes single records durable. All times are this machine's real time.
///
/// Timed is an admission from its call until its verdict is released, which is when everything that the verdict was
/// computed from is durable. Each of those in flight begins its next admission when its last was released.
#[derive(Args)]
pub struct Arguments {
    /// Write in a fresh directory inside this one, which is removed again; inside the system's directory for temporary
    /// files where it is left out.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Admissions in flight, one row of the table for each.
    #[arg(long, value_name = "N,...", value_delimiter = ',', default_value = "1,8,64,512",
        value_parser = clap::value_parser!(u32).range(1..=4_096))]
    in_flight: Vec<u32>,
    /// How long each row is timed, in seconds, or until a store takes in no more streams; the raw rate is measured for a
    /// quarter of it after each.
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = time)]
    seconds: Duration,
    /// Admit through so many streams that go on, in turn, where without it each admission opens a stream of its own:
    /// the worst case, for each then writes a record of its own.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=load::STREAMS_MAX as i64))]
    streams: Option<u32>,
    /// Also simulate the same load, and print simulated beside measured throughput, p50 and p99.
    #[arg(long)]
    predict: bool,
    /// Machine profile to simulate [default: calibrate first]
    #[arg(long, value_name = "NAME|FILE", requires = "predict")]
    profile: Option<String>,
    /// Number of real and of simulated runs for each row of --predict.
    #[arg(long, value_name = "N", default_value_t = 5, requires = "predict",
        value_parser = clap::value_parser!(u32).range(1..=100))]
    repeats: u32,
    /// Instead of measuring: let a process reserve, sign and admit, end it with SIGKILL again and again, and show that
    /// nothing was admitted twice and no sequence signed twice. Each life works over the store that the one before left,
    /// and is handed transactions of earlier lives again; the last one is not killed, and is handed all of them. This is
    /// the death of a process; a power loss, which also loses what was not flushed, is simulated by `groundhog run`.
    #[arg(long, conflicts_with_all = OF_MEASURING)]
    kill: bool,
    /// How often it is killed.
    #[arg(long, value_name = "N", default_value_t = 25, requires = "kill", conflicts_with_all = OF_MEASURING,
        value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// What the moments of the kills are drawn from. They lie in real time: a seed repeats the draws, not the moments.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "kill", conflicts_with_all = OF_MEASURING)]
    seed: u64,
    /// Switch on an injected bug, a known bug of the engine; `groundhog list bugs` names them.
    #[arg(long, value_name = "ID", requires = "kill", conflicts_with_all = OF_MEASURING, value_parser = target::bug)]
    bug: Vec<Bug>,
    /// As JSON.
    #[arg(long)]
    json: bool,
}

/// Seconds of real time, up to ten minutes and at least a hundredth.
fn time(text: &str) -> Result<Duration, String> {
    let time = Duration::from_micros(seconds(text)?);
    let allowed = Duration::from_millis(10)..=Duration::from_secs(600);
    allowed.contains(&time).then_some(time).ok_or_else(|| "expected from 0.01 to 600 seconds".to_owned())
}

/// Runs it.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let directory = scratch_directory::fresh(arguments.dir.as_deref())?;
    let monitor = Monitor::listen(Limits::NONE)?;
    let interrupted = || interrupted("the bench was stopped");
    let give_up = || print_failures(&[interrupted()], arguments.json);
    let bench = if arguments.kill {
        kill::main
    } else if arguments.predict {
        predict::main
    } else {
        load::main
    };
    let mut failures = match monitor.during(&give_up, || bench(arguments, &directory, &monitor)) {
        Ok(failures) => failures,
        // Ctrl-C at a terminal ends every process of the bench.
        Err(_) if monitor.is_stopped() => Vec::new(),
        Err(error) => match error.downcast_ref::<AdmitError>() {
            // What the disk refuses is this machine's; any other refusal of an honest transaction is the engine's.
            None | Some(AdmitError::Refused(_)) => return Err(error),
            Some(refusal) => {
                vec![Failure::new(Exit::Broken, Honest::ID, format!("it was refused: {refusal}"))]
            }
        },
    };
    // A directory in which something went wrong that nobody asked for is left for whoever looks into it.
    let see =
        (!failures.is_empty() && arguments.bug.is_empty()).then(|| directory.path().display().to_string());
    match see {
        Some(_) => drop(directory.keep()),
        None => scratch_directory::remove(directory),
    }
    for failure in &mut failures {
        (failure.see, failure.repeat) = (see.clone(), Some(this_call()));
    }
    failures.extend(monitor.is_stopped().then(interrupted));
    Ok(print_failures(&failures, arguments.json))
}
