//! The child process of the determinism check, and the parent's functions to start it and read its output.
//!
//! The child repeats a run, so that the parent can compare it with its own. It is this executable or another
//! build of it, started with the hidden command `say-checkpoints`. It reads the plan from standard input,
//! writes records (one line of JSON each) to standard output, and exits early if its input is closed.
//!
//! The child has two modes. By default it writes one result, with the run's fingerprint, its metrics and its
//! checkpoints. In lockstep it writes every event.

use crate::error::Result;
use crate::input::arguments::parse_nondeterminism;
use crate::process::external;
use crate::process::print::text::id;
use crate::runner::campaign::monitor::POLL_INTERVAL;
use crate::runner::simulate::{self, Invariants, RunSettings};
use clap::Args;
use groundhog_core::ledger::compare::RecordedEvent;
use groundhog_core::world::nondeterminism::Nondeterminism;
use groundhog_reports::Exit;
use groundhog_reports::format::hex;
use groundhog_sim::plan::Plan;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufWriter, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};

/// The arguments of the child process. It reads the plan from standard input.
#[derive(Args)]
pub struct Arguments {
    /// Print every event instead of the outcome.
    #[arg(long)]
    events: bool,
    #[arg(long)]
    max_polls: u64,
    #[arg(long, value_enum)]
    invariants: Invariants,
    #[arg(long, value_parser = parse_nondeterminism)]
    plant: Option<Nondeterminism>,
}

/// What the child writes to its standard output.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ChildOutput {
    /// One [`ChildResult`] at the end of the run.
    Outcome,
    /// Every event, for a comparison in lockstep.
    Events,
}

/// The child's result.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ChildResult {
    Outcome { fingerprint: String, checkpoints: Vec<[u8; 8]>, figures: BTreeMap<String, String> },
    Failed(String),
}

/// Starts the executable `program` as the child, and sends it the plan. Closing the returned input ends the
/// child.
pub(super) fn start_child(
    program: &Path,
    plan: &Plan,
    run_settings: &RunSettings,
    output: ChildOutput,
) -> io::Result<(Child, ChildStdin)> {
    // Keep Ctrl-C from the child. It exits when the parent closes its pipe.
    let mut process = groundhog_exec::spawn_in_own_group(&mut child_command(program, run_settings, output))?;
    let mut input = process.stdin.take().expect("its input is piped");
    // The child reads the whole plan before writing, so this cannot deadlock.
    input.write_all(&plan_line(plan)?)?;
    Ok((process, input))
}

pub(super) fn child_command(program: &Path, run_settings: &RunSettings, output: ChildOutput) -> Command {
    let prints_events = output == ChildOutput::Events;
    let mut command = Command::new(program);
    let polls = run_settings.max_polls.to_string();
    command.args(["say-checkpoints", "--max-polls", &polls, "--invariants", &id(&run_settings.invariants)]);
    command.args(run_settings.plant.iter().flat_map(|plant| ["--plant", plant.id()]));
    if prints_events {
        command.arg("--events");
    }
    // If an external program is under test, the child must test the same one.
    command.args(external::arguments());
    // In lockstep nothing drains standard error, so a pipe could fill up.
    command.stderr(if prints_events { Stdio::null() } else { Stdio::piped() });
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command
}

/// The input of the child.
pub(super) fn plan_line(plan: &Plan) -> io::Result<Vec<u8>> {
    // A plan lists the settings that its generator had to adjust. The list does not affect the run, and
    // the child may be an earlier release that rejects it.
    let mut plan = plan.clone();
    plan.adjusted.clear();
    let mut line = serde_json::to_vec(&plan)?;
    line.push(b'\n');
    Ok(line)
}

/// The entry point of the child process.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let mut plan = String::new();
    io::stdin().lock().read_line(&mut plan)?;
    let plan = Plan::from_json(&plan)?;
    // Exit when the parent closes standard input, even if the run hangs.
    let exit_at_end_of_input = || {
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        groundhog_exec::shut_down();
        std::process::exit(Exit::Incomplete.code().into());
    };
    std::thread::Builder::new().name("groundhog-asked".to_owned()).spawn(exit_at_end_of_input)?;
    let Arguments { events, max_polls, invariants, plant } = *arguments;
    let run_settings = RunSettings { invariants, max_polls, plant, ..RunSettings::default() };
    let mut output = BufWriter::new(io::stdout());
    if events {
        let stop = Arc::clone(&run_settings.stop);
        // The parent sees a failed run as the end of the events.
        let _ = simulate::gather(&plan, &run_settings, output, move |output, line| {
            if write_record(output, &RecordedEvent::of(line)).is_err() {
                // The parent has stopped reading.
                stop.store(true, Ordering::Relaxed);
            }
        });
        return Ok(Exit::Passed);
    }
    let reply = simulate::simulate(&plan, &run_settings).map_or_else(
        |error| ChildResult::Failed(error.to_string()),
        |outcome| ChildResult::Outcome {
            fingerprint: hex(&outcome.fingerprint),
            figures: outcome.values(),
            checkpoints: outcome.checkpoints,
        },
    );
    write_record(&mut output, &reply)?;
    Ok(Exit::Passed)
}

/// Waits for the child's output. Setting `stop` closes its input, which ends it.
pub(super) fn wait_for_output(process: Child, input: ChildStdin, stop: &AtomicBool) -> io::Result<Output> {
    std::thread::scope(|scope| {
        // Nothing is ever sent. Dropping the sender signals that the child has ended.
        let (child_running, child_ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            // The input stays open until this thread ends.
            let _input = input;
            while !stop.load(Ordering::Relaxed)
                && child_ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout)
            {}
        });
        // Move the sender into this closure, so that it is dropped before the scope joins the thread.
        let _child_running = child_running;
        process.wait_with_output()
    })
}

/// The records that the child wrote. The code under test can print to the same standard output, and may leave
/// a line unfinished. A record is therefore the first suffix of a line that parses, and all other output is
/// skipped.
pub(super) fn read_records<T: DeserializeOwned>(output: impl BufRead) -> impl Iterator<Item = T> {
    output.split(b'\n').map_while(io::Result::ok).filter_map(|line| {
        let mut brace_offsets = (0..line.len()).filter(|start| line[*start] == b'{');
        brace_offsets.find_map(|start| serde_json::from_slice(&line[start..]).ok())
    })
}

/// Writes a record in one piece, so that output of node code cannot end up inside it.
fn write_record(output: &mut impl Write, record: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(record)?;
    line.push(b'\n');
    output.write_all(&line)
}

pub(super) fn child_error(status: &std::process::ExitStatus, message: &str) -> io::Error {
    io::Error::other(format!("the second process ended with {status}: {message}"))
}
