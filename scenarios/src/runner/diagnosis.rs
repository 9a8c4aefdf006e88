//! Explains runs that were aborted, and failures of an external program.

use crate::support::external;
use crate::support::print::text;
use crate::support::simulate::{Manner, simulate};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::external::diagnose;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

/// Labelled lines to add to a [`Failure`].
pub type Details = Vec<(&'static str, String)>;

const MAX_LOSSES_SHOWN: usize = 4;

const UNREPEATABLE: &str = "the program's file operations or answers differ between two runs of one plan, so a seed may not \
    reproduce; the usual causes are background timers, the real clock and random data";

/// What to blame for a run without an outcome.
pub fn abort_subject() -> &'static str {
    if external::is_active() { "external program" } else { "groundhog itself" }
}

/// The failure of a run without an outcome.
pub fn aborted(error: &RunError) -> Failure {
    let cause = if let RunError::Simulator(cause) = error { cause.clone() } else { error.to_string() };
    Failure::new(Exit::Incomplete, abort_subject(), cause)
}

/// Names what an external program lost before it violated `invariant`. Keeps the files that the crash left below `folder`.
pub fn details(plan: &Plan, invariant: &str, folder: Option<&Path>) -> Details {
    let mut details = Details::new();
    if !plan.protection.is_external() {
        return details;
    }
    let Some(mut diagnosis) = diagnose(plan, invariant) else {
        return vec![("note", UNREPEATABLE.to_owned())];
    };
    let omitted = diagnosis.lost.len().saturating_sub(MAX_LOSSES_SHOWN);
    if omitted > 0 {
        diagnosis.lost.splice(MAX_LOSSES_SHOWN.., [format!("and {omitted} more")]);
    }
    for (label, lines, separator) in [("lost", &diagnosis.lost, "; "), ("stderr", &diagnosis.stderr, "\n")] {
        if !lines.is_empty() {
            details.push((label, lines.join(separator)));
        }
    }
    if let Some(folder) = folder {
        let name = format!("{}-files", invariant.rsplit('/').next().unwrap_or_default());
        let numbered = (2..).map(|number| folder.join(format!("{name}-{number}")));
        let mut candidates = std::iter::once(folder.join(&name)).chain(numbered);
        let path = candidates.find(|path| !path.exists()).expect("some number is free");
        match diagnosis.write_files(&path) {
            Ok(true) => details.push(("after crash", path.display().to_string())),
            Ok(false) => {}
            Err(error) => details.push(("after crash", format!("cannot write {}: {error}", path.display()))),
        }
    }
    details
}

/// Repeats the first run of an external program and warns if it differs.
pub fn check_first_run_repeats(plan: &Plan, outcome: &Outcome, manner: &Manner) {
    static IS_CHECKED: AtomicBool = AtomicBool::new(false);
    if !plan.protection.is_external() || outcome.cut.is_some() || IS_CHECKED.swap(true, Ordering::Relaxed) {
        return;
    }
    if simulate(plan, manner)
        .is_ok_and(|again| again.cut.is_none() && again.fingerprint != outcome.fingerprint)
    {
        text::err(format_args!("warning: {UNREPEATABLE}\n"));
    }
}
