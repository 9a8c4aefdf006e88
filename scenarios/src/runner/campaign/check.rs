//! The determinism check: reruns a plan in a child process and compares all events and metrics.
//!
//! The child is the same executable with the hidden command `say-checkpoints`. It reads the plan from
//! standard input, writes JSON records to standard output, and exits when its input is closed. In failures,
//! "here" is the parent's run (the `left` side of a comparison) and "there" is the child's (`right`).
//!
//! First only the fingerprints are compared. Nondeterministic runs may diverge at a different point each
//! time, so the first differing event is then found with a new pair of runs in *lockstep*: the child prints
//! each event, and the parent compares it with its own. If no such pair diverges, the *checkpoints* of the
//! first two runs, which are hashes of their events so far, narrow the difference to a range of events.

use super::monitor::POLL_INTERVAL;
use crate::support::external;
use crate::support::print::text::id;
use crate::support::simulate::{self, Invariants, RunSettings};
use crate::support::{Result, target};
use clap::Args;
use groundhog_reports::{Exit, Failure, count, hex};
use groundhog_sim::figures::{Difference, first_difference};
use groundhog_sim::ledger::compare::{Divergence, Lockstep, RecordedEvent, first_differing_interval};
use groundhog_sim::ledger::names::without_time_and_place;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::Nondeterminism;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};

/// The maximum number of lockstep pairs to run in search of a differing event.
const MAX_PAIRS: u32 = 5;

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
    #[arg(long, value_parser = target::parse_nondeterminism)]
    plant: Option<Nondeterminism>,
}

/// What the child writes to its standard output.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ChildOutput {
    /// One [`ChildResult`] at the end of the run.
    Outcome,
    /// Every event, for a comparison in lockstep.
    Events,
}

/// The child's result.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum ChildResult {
    Outcome { fingerprint: String, checkpoints: Vec<[u8; 8]>, figures: BTreeMap<String, String> },
    Failed(String),
}

/// Reruns `plan` in a child process and returns any difference from `outcome`.
pub fn rerun_and_compare(
    plan: &Plan,
    outcome: &Outcome,
    run_settings: &RunSettings,
) -> io::Result<Option<Failure>> {
    let program = super::executable::path()?;
    let (process, input) = start_child(&program, plan, run_settings, ChildOutput::Outcome)?;
    let output = wait_for_output(process, input, &run_settings.stop)?;
    let run_name = run_name(plan);
    let (fingerprint, checkpoints, figures) = match read_records(&output.stdout[..]).last() {
        Some(ChildResult::Outcome { fingerprint, checkpoints, figures }) => {
            (fingerprint, checkpoints, figures)
        }
        Some(ChildResult::Failed(error)) => return Ok(Some(missing_outcome_failure(&run_name, error))),
        None => return Err(child_error(&output.status, String::from_utf8_lossy(&output.stderr).trim())),
    };
    if fingerprint == hex(&outcome.fingerprint) {
        // The events are identical, so compare the metrics (`figures`).
        let difference = first_difference(&outcome.values(), &figures);
        return Ok(difference.map(|difference| metric_failure(&run_name, difference)));
    }
    for _ in 0..MAX_PAIRS {
        let difference = event_by_event(&program, plan, run_settings)?;
        if difference.is_some() || run_settings.stop.load(Ordering::Relaxed) {
            return Ok(difference);
        }
    }
    // Different fingerprints imply a different checkpoint, because the last checkpoint covers every event.
    let interval = first_differing_interval(&outcome.checkpoints, &checkpoints).unwrap_or(0..outcome.events);
    let event_range =
        format!("events {} to {}", count(interval.start), count(interval.end.saturating_sub(1)));
    let failure = nondeterminism_failure(format!("{run_name}, intermittently"))
        .detail("first", format!("two runs diverged within {event_range}"))
        .detail("then", format!("{MAX_PAIRS} further pairs of runs were identical, event by event"));
    Ok(Some(with_usual_causes(failure)))
}

/// Waits for the child's output. Setting `stop` closes its input, which ends it.
fn wait_for_output(process: Child, input: ChildStdin, stop: &AtomicBool) -> io::Result<Output> {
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

/// The records that the other process wrote. Node code shares its standard output and may leave a line
/// unfinished, so a record is the end of a line, and all other output is skipped.
fn read_records<T: DeserializeOwned>(output: impl BufRead) -> impl Iterator<Item = T> {
    output.split(b'\n').map_while(io::Result::ok).filter_map(|line| {
        let mut starts = (0..line.len()).filter(|start| line[*start] == b'{');
        starts.find_map(|start| serde_json::from_slice(&line[start..]).ok())
    })
}

/// Writes a record in one piece, so that output of node code cannot end up inside it.
fn write_record(output: &mut impl Write, record: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(record)?;
    line.push(b'\n');
    output.write_all(&line)
}

fn run_name(plan: &Plan) -> String {
    format!("{} seed {}", plan.scenario, plan.seed)
}

fn child_error(status: &std::process::ExitStatus, message: &str) -> io::Error {
    io::Error::other(format!("the second process ended with {status}: {message}"))
}

/// Runs the plan in lockstep here and in `program`. Returns `None` if the runs are identical or were
/// interrupted.
pub fn event_by_event(
    program: &Path,
    plan: &Plan,
    run_settings: &RunSettings,
) -> io::Result<Option<Failure>> {
    let (mut process, input) = start_child(program, plan, run_settings, ChildOutput::Events)?;
    let events =
        read_records::<RecordedEvent>(BufReader::new(process.stdout.take().expect("its output is piped")));
    // The local run has its own stop flag, so that a divergence ends it without stopping other runs.
    let stop_requested = Arc::clone(&run_settings.stop);
    let stop_local_run = Arc::new(AtomicBool::new(false));
    let local_settings = RunSettings { stop: Arc::clone(&stop_local_run), ..run_settings.clone() };
    // `gather` runs the plan and passes each event to the closure, which compares it with the child's next.
    let run = simulate::gather(plan, &local_settings, Lockstep::beside(events), move |lockstep, line| {
        let is_identical = lockstep.event(line);
        if !is_identical || stop_requested.load(Ordering::Relaxed) {
            stop_local_run.store(true, Ordering::Relaxed);
        }
    });
    // Whether the child's output ended first, because its run finished or it crashed.
    let mut child_ended_first = false;
    let is_interrupted = run_settings.stop.load(Ordering::Relaxed);
    let difference = match run {
        _ if is_interrupted => None,
        Ok((_outcome, lockstep)) => lockstep.end().map(|divergence| {
            child_ended_first = divergence.right.is_none();
            with_usual_causes(divergence_failure(&run_name(plan), &divergence))
        }),
        Err(error) => Some(missing_outcome_failure(&run_name(plan), error.to_string())),
    };
    if !child_ended_first {
        // Closing its input ends the process. Unlike a kill, this lets it clean up after an external program.
        drop(input);
    }
    let status = process.wait()?;
    if child_ended_first && !status.success() {
        return Err(child_error(&status, "it may not support this plan"));
    }
    Ok(difference)
}

/// Starts the child and sends it the plan. Closing the returned input ends the child.
fn start_child(
    program: &Path,
    plan: &Plan,
    run_settings: &RunSettings,
    output: ChildOutput,
) -> io::Result<(Child, ChildStdin)> {
    let prints_events = output == ChildOutput::Events;
    let mut command = Command::new(program);
    let polls = run_settings.max_polls.to_string();
    command.args(["say-checkpoints", "--max-polls", &polls, "--invariants", &id(&run_settings.invariants)]);
    // `plant` is nondeterminism that is injected to test this check.
    command.args(run_settings.plant.iter().flat_map(|plant| ["--plant", plant.id()]));
    if prints_events {
        command.arg("--events");
    }
    command.args(external::arguments());
    // In lockstep nothing drains standard error, so a pipe could fill up.
    command.stderr(if prints_events { Stdio::null() } else { Stdio::piped() });
    // Keep Ctrl-C from the child. It exits when the parent closes its pipe.
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut input = process.stdin.take().expect("its input is piped");
    // The program may be an earlier release, which rejects a plan that lists its adjusted settings.
    let mut plan = plan.clone();
    plan.clear_adjustments();
    // The child reads the whole plan before writing, so this cannot deadlock.
    serde_json::to_writer(&mut input, &plan)?;
    input.write_all(b"\n")?;
    Ok((process, input))
}

/// The entry point of the child process.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let mut plan = String::new();
    io::stdin().lock().read_line(&mut plan)?;
    let plan = Plan::from_json(&plan)?;
    // Exit when the parent closes standard input, even if the run hangs.
    let exit_at_end_of_input = || {
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        groundhog_sim::external::shut_down();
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

/// The failure for two runs of one plan that differ.
pub fn nondeterminism_failure(description: String) -> Failure {
    Failure::new(Exit::NotDeterministic, "not deterministic", description)
}

/// Adds a hint on what usually makes node code nondeterministic.
pub fn with_usual_causes(failure: Failure) -> Failure {
    let causes = if external::is_active() {
        "background threads or timers; the real clock (use at_ms); random numbers (derive them from the seed in open); the \
         order of hash tables; process ids"
    } else {
        "statics or other state shared between runs; HashMap or HashSet order; system clocks (use Host); OS \
         randomness, as in rand::rng and tokio::select! (use Peer::random); threads; real files or sockets; addresses or \
         process ids"
    };
    failure.detail("usual causes", causes)
}

/// Reports that only one of the runs produced an outcome.
fn missing_outcome_failure(run_name: &str, error: String) -> Failure {
    let failure = nondeterminism_failure(format!("{run_name}, only one run has an outcome"));
    with_usual_causes(failure.detail("here", "an outcome").detail("there", error))
}

/// Reports identical events with different metrics, which is a bug in the ledger, the part of the
/// simulator that derives the metrics from the events.
fn metric_failure(run_name: &str, Difference { name, left, right }: Difference) -> Failure {
    let value = |value: Option<String>| value.unwrap_or_else(|| "nothing".to_owned());
    let description = format!("{run_name}: identical events, but different metrics");
    let failure = Failure::new(Exit::NotDeterministic, "defect of the ledger", description);
    failure.detail("figure", name).detail("here", value(left)).detail("there", value(right))
}

type DescribeEvent<'p> = &'p dyn Fn(&RecordedEvent) -> String;

/// Reports the first differing event.
pub fn divergence_failure(run_name: &str, Divergence { index, left, right }: &Divergence) -> Failure {
    let mut failure = nondeterminism_failure(format!("{run_name}, at event {}", count(*index)));
    // Print nanoseconds, because a coarser time could hide the divergence.
    let time =
        |event: &RecordedEvent| format!("{}.{:09} s", event.at.0 / 1_000_000_000, event.at.0 % 1_000_000_000);
    let node = |event: &RecordedEvent| match (event.node, event.life) {
        (Some(node), Some(life)) => format!("{}, boot {}", node.0, life.0),
        (Some(node), None) => node.0.to_string(),
        (None, _) => "none".to_owned(),
    };
    let task = |event: &RecordedEvent| event.task.clone();
    // Each field has a label, a second label for the child's value, and a function that formats it.
    let fields: [(_, _, DescribeEvent<'_>); 3] =
        [("time", "time there", &time), ("node", "node there", &node), ("task", "task there", &task)];
    // A value is printed once if both runs agree on it or only one has an event, and otherwise for each run.
    for (label, label_there, describe) in fields {
        failure = match (left.as_ref().map(describe), right.as_ref().map(describe)) {
            (Some(here), Some(there)) if here != there => {
                failure.detail(label, here).detail(label_there, there)
            }
            (Some(value), _) | (None, Some(value)) => failure.detail(label, value),
            (None, None) => failure,
        };
    }
    let line = |event: &Option<RecordedEvent>| {
        let line = event.as_ref().map(|event| without_time_and_place(&event.line).to_owned());
        line.unwrap_or_else(|| "no event: the run had ended".to_owned())
    };
    failure = failure.detail("here", line(left)).detail("there", line(right));
    let (Some(left), Some(right)) = (left, right) else { return failure };
    if without_time_and_place(&left.line) != without_time_and_place(&right.line) {
        return failure;
    }
    // The two events read the same, so show where their encodings differ.
    let offset = left.encoded.iter().zip(&right.encoded).take_while(|(left, right)| left == right).count();
    let byte = |event: &RecordedEvent| {
        event.encoded.get(offset).map_or_else(|| "none".to_owned(), |byte| format!("{byte:02x}"))
    };
    let description =
        format!("first difference at byte {offset}: {} here, {} there", byte(left), byte(right));
    failure.detail("bytes", description)
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::units::{Life, NodeId, SimTime};

    fn recorded_event(at_ns: u64, text: &str, encoded: &[u8]) -> RecordedEvent {
        RecordedEvent {
            index: 2_314,
            at: SimTime(at_ns),
            node: Some(NodeId(3)),
            life: Some(Life(1)),
            task: "sender of application".to_owned(),
            encoded: encoded.to_vec(),
            line: format!("{:>4}.{:06} s n3.1    {text}", at_ns / 1_000_000_000, at_ns / 1_000 % 1_000_000),
        }
    }

    fn details_of(left: Option<RecordedEvent>, right: Option<RecordedEvent>) -> Vec<(&'static str, String)> {
        let failure = divergence_failure("crash-mid-batch seed 7", &Divergence { index: 2_314, left, right });
        assert_eq!((failure.exit, failure.what.as_str()), (Exit::NotDeterministic, "not deterministic"));
        assert_eq!(failure.saw, "crash-mid-batch seed 7, at event 2,314");
        failure.details
    }

    fn expected(details: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
        details.iter().map(|(label, text)| (*label, (*text).to_owned())).collect()
    }

    #[test]
    fn a_divergence_reports_shared_details_once() {
        let event = recorded_event(412_345_678, "send  one", &[1, 2]);
        let shared = [("time", "0.412345678 s"), ("node", "3, boot 1"), ("task", "sender of application")];
        // Only the text differs.
        let other = recorded_event(412_345_678, "send  other", &[1, 3]);
        let sides = [("here", "send  one"), ("there", "send  other")];
        assert_eq!(details_of(Some(event.clone()), Some(other)), expected(&[&shared[..], &sides].concat()));
        // The child's run has no event at this index.
        let one_run_ended = [("here", "send  one"), ("there", "no event: the run had ended")];
        assert_eq!(details_of(Some(event.clone()), None), expected(&[&shared[..], &one_run_ended].concat()));
        // The text is the same, but the time, the task and the encoding differ.
        let mut later = recorded_event(500_000_000, "send  one", &[1, 3]);
        later.task = "reader of control from node 2".to_owned();
        assert_eq!(
            details_of(Some(event), Some(later)),
            expected(&[
                ("time", "0.412345678 s"),
                ("time there", "0.500000000 s"),
                ("node", "3, boot 1"),
                ("task", "sender of application"),
                ("task there", "reader of control from node 2"),
                ("here", "send  one"),
                ("there", "send  one"),
                ("bytes", "first difference at byte 1: 02 here, 03 there"),
            ])
        );
    }

    #[test]
    fn a_differing_metric_is_reported_with_both_values_as_a_ledger_defect() {
        let difference =
            Difference { name: "messages intended".to_owned(), left: Some("3".to_owned()), right: None };
        let failure = metric_failure("a seed 1", difference);
        assert_eq!(failure.what, "defect of the ledger");
        let details = expected(&[("figure", "messages intended"), ("here", "3"), ("there", "nothing")]);
        assert_eq!(failure.details, details);
    }
}
