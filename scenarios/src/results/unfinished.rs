//! Sums up the work that a nightly run has skipped, which the report files list phase by phase.

use super::{Results, State};
use crate::seed_list::backlog::Backlog;
use groundhog_core::words::count;
use groundhog_reports::{Exit, Failure};

/// Whether `failure` only reports the items of a phase that are left in `backlog`.
pub(super) fn is_skipped_work(failure: &Failure, backlog: &Backlog) -> bool {
    failure.exit == Exit::Incomplete && backlog.skipped(&failure.what) > 0
}

/// Replaces the failures for the skipped work of a nightly run with one.
pub(super) fn with_one_verdict(
    results: &Results<'_>,
    failures: &[Failure],
    state: State<'_>,
) -> Vec<Failure> {
    let backlog = results.phases().backlog.clone();
    let (skipped, mut others): (Vec<_>, Vec<_>) = failures
        .iter()
        .cloned()
        .partition(|failure| results.is_nightly() && is_skipped_work(failure, &backlog));
    if skipped.is_empty() {
        return others;
    }
    let mut verdict = if let State::Stopped(reason) = state {
        let stopped = results.stopped_failure(reason, &results.tally());
        others.retain(|failure| *failure != stopped);
        stopped
    } else {
        let has_failed = others.iter().any(|failure| failure.exit.is_failed());
        let description = if has_failed { "time ran out" } else { "nothing failed, but time ran out" };
        let command = results.resume_command.as_ref().unwrap_or(&results.repeat_all_command);
        Failure::new(Exit::Incomplete, "nightly run", description).repeat(command)
    };
    let left: Vec<String> = backlog
        .phases()
        .into_iter()
        .map(|phase| format!("{phase} {}", count(backlog.skipped(phase) as u64)))
        .collect();
    verdict = verdict.detail("left", format!("{}; the next run starts with them", left.join(", ")));
    if let Some(estimate) = results.phases().full_run_time {
        let seconds = estimate.as_secs() + 1;
        let limit = if seconds < 120 { format!("{seconds}s") } else { format!("{}m", seconds.div_ceil(60)) };
        verdict = verdict.detail("full run", format!("needs roughly --for {limit} at this speed"));
    }
    others.push(verdict);
    others
}
