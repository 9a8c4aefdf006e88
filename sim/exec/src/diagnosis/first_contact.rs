//! Sends an HTTP service one event without any fault, so that a wrong request file shows before the first seed.
//!
//! The usual invariants judge that event, so a service may still refuse it while it warms up.

use super::service_invariants::Acknowledged;
use super::small_cases::first_message_alone;
use crate::boot::event::{ProgramEvent, Step};
use crate::command::ExternalProgram;
use crate::node::http::TIMED_OUT;
use crate::node::http::judge::{MATCHED, UNMATCHED};
use groundhog_core::explore::shrink::without_unused_nodes;
use groundhog_core::ledger::observer::Line;
use groundhog_core::plan::Plan;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::{Accepted, Judge, NodeEvent};
use groundhog_core::run::{RunError, RunOptions, run};
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

/// A service has accepted no request for its first event.
#[derive(Debug)]
#[non_exhaustive]
pub struct RefusedContact {
    /// The invariant that this violates, unless the service may refuse events.
    pub invariant: Option<&'static str>,
    /// Its first answer, such as `status-400`.
    pub status: &'static str,
    /// What it had printed by then, followed by that response.
    pub output: Vec<String>,
}

#[derive(Default)]
struct FirstRefusal {
    status: OnceLock<&'static str>,
    output: OnceLock<Vec<String>>,
}

/// Runs only the first message of `plan`, if the program is an HTTP service.
///
/// # Errors
/// If the run is aborted, for example because the service does not start.
pub fn try_first_contact(plan: &Plan, mut options: RunOptions) -> Result<Option<RefusedContact>, RunError> {
    let Some(case) = ExternalProgram::http().and_then(|_| first_message_alone(plan)) else { return Ok(None) };
    let mut case = without_unused_nodes(&case);
    case.own.change(|fields: &mut PlanFields| fields.overtime_ms = 0);
    // The run has its own flag, because it also ends at an acceptance.
    let interrupt = std::mem::take(&mut options.stop);
    let stop = Arc::clone(&options.stop);
    let refusal = Arc::new(FirstRefusal::default());
    let seen = Arc::clone(&refusal);
    options.ledger.sink = Some(Box::new(move |line: &Line<'_>| {
        stop.fetch_or(interrupt.load(Ordering::Relaxed), Ordering::Relaxed);
        match line.event.seen() {
            // A timeout has no response to show, and the seeds explain it better.
            Some(NodeEvent::Acted { .. } | NodeEvent::Refused { why: TIMED_OUT, .. }) => {
                stop.store(true, Ordering::Relaxed)
            }
            Some(NodeEvent::Refused { why, .. }) => _ = seen.status.set(why),
            _ => {}
        }
        if let Some((_, Step::Stderr(lines))) = ProgramEvent::node_and_step(line.event) {
            seen.output.get_or_init(|| lines);
        }
    }));
    let outcome = run(&case, options)?;
    let has_success = [MATCHED, UNMATCHED].iter().any(|point| outcome.coverage.contains_key(point));
    if has_success || outcome.cut.is_some() {
        return Ok(None);
    }
    let mut violated = outcome.violations.iter().map(|violation| violation.invariant);
    let invariant = violated.find(|invariant| [Acknowledged::ID, Accepted::ID].contains(invariant));
    let output = refusal.output.get().cloned().unwrap_or_default();
    Ok(refusal.status.get().map(|&status| RefusedContact { invariant, status, output }))
}
