//! The determinism check: reruns a plan in a child process and compares all events and metrics.
//!
//! First only the fingerprints are compared. Nondeterministic runs may diverge at a different point each
//! time, so the first differing event is then found with a new pair of runs in *lockstep*: the child prints
//! each event, and the parent compares it with its own. If no such pair diverges, the checkpoints of the
//! first two runs (a hash after every 1,024 events) narrow the difference to a range of events.

mod child;
mod failures;
mod older_build;

pub use child::{Arguments, main};
pub use failures::{USUAL_CAUSES, divergence_failure, nondeterminism_failure, with_usual_causes};
pub use older_build::OlderBuild;

use crate::runner::simulate::{self, RunSettings};
use child::{ChildOutput, ChildResult, child_error, read_records, start_child, wait_for_output};
use failures::{intermittent_failure, metric_failure, missing_outcome_failure};
use groundhog_core::ledger::compare::{Lockstep, RecordedEvent, first_differing_interval};
use groundhog_reports::Failure;
use groundhog_reports::format::hex;
use groundhog_sim::figures::first_difference;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use std::io::{self, BufReader};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum number of lockstep pairs to run in search of a differing event.
const MAX_PAIRS: u32 = 5;

/// Reruns `plan` in a child process and returns any difference from `outcome`.
pub fn rerun_and_compare(
    plan: &Plan,
    outcome: &Outcome,
    run_settings: &RunSettings,
) -> io::Result<Option<Failure>> {
    let program = super::executable::path()?;
    // Closing `input` ends the child, so it stays open during the wait.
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
        // The events are identical, so compare the metrics.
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
    Ok(Some(intermittent_failure(&run_name, interval)))
}

fn run_name(plan: &Plan) -> String {
    format!("{} seed {}", plan.scenario, plan.seed)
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
