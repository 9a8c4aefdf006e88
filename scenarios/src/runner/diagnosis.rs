//! Explains aborted runs, which ended without an outcome, and turns the [`Diagnosis`] of an external program
//! into the labelled lines of a [`Failure`].

use crate::process::external;
use groundhog_exec::{Diagnosis, diagnose, split_abort_reason};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::invariants::Explanation as FaultRecord;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use std::path::{Path, PathBuf};

/// Labelled lines to add to a [`Failure`].
pub type Details = Vec<(&'static str, String)>;

/// The cause if a node did something twice without crashing in between.
const NO_CRASH: &str = "the node did not crash between the two times, so no fsync would prevent this";

/// The note if running the plan again gives no diagnosis.
const UNREPEATABLE: &str = "the program's file operations or answers differ between two runs of one plan, so a seed may not \
    reproduce; the usual causes are background timers, the real clock and random data";

/// What to blame for an aborted run.
pub fn abort_subject() -> &'static str {
    if external::is_active() { "external program" } else { "groundhog itself" }
}

/// The failure of an aborted run.
pub fn abort_failure(error: &RunError) -> Failure {
    let reason = if let RunError::Simulator(reason) = error { reason.clone() } else { error.to_string() };
    // For an external program, the reason also carries the lines of its standard error.
    let (cause, stderr) = split_abort_reason(&reason);
    let failure = Failure::new(Exit::Incomplete, abort_subject(), cause);
    if stderr.is_empty() { failure } else { failure.detail(Failure::STDERR, stderr.join("\n")) }
}

/// The sentences that state the cause of a violation in a run of `plan`.
///
/// `general_cause` is the cause as derived without a diagnosis. If the diagnosis has its own account, that
/// replaces `general_cause`, which would repeat it in less detail or list faults that do not matter.
pub fn cause(
    plan: &Plan,
    diagnosis: &Diagnosis,
    record: &FaultRecord,
    general_cause: Vec<String>,
) -> Vec<String> {
    let mut cause = diagnosis.crashes.clone();
    if diagnosis.needs_no_crash {
        cause.push(NO_CRASH.to_owned());
    }
    let is_minimal_case = plan.shows.is_some();
    // Without effects, the general cause only lists the faults, which those of a minimal case do below.
    let faults = diagnosis.describe_other_faults(plan);
    let has_faults = !plan.faults.is_empty() || !faults.is_empty();
    let would_repeat_faults = is_minimal_case && record.effects.is_empty() && has_faults;
    if cause.is_empty() && !would_repeat_faults {
        cause = general_cause;
    } else if !is_minimal_case {
        cause.extend(record.clocks.clone());
    }
    cause.extend(diagnosis.describe_message());
    if is_minimal_case {
        cause.extend(faults.iter().map(|fault| format!("the minimal case has this fault: {fault}")));
    }
    cause.extend(diagnosis.describe_start_date(plan));
    cause
}

/// Lists what an external program lost before it violated `invariant`, and keeps the files that the crash
/// left below `folder`.
///
/// Pass `known_diagnosis` if the failure has already been explained. Without it, the plan is run again, and
/// the details include the cause.
pub fn details(
    plan: &Plan,
    invariant: &str,
    known_diagnosis: Option<Diagnosis>,
    folder: Option<&Path>,
) -> Details {
    let mut details = Details::new();
    if !plan.protection.is_external() {
        return details;
    }
    let needs_cause = known_diagnosis.is_none();
    let Some(diagnosis) = known_diagnosis.or_else(|| diagnose(plan, invariant)) else {
        return vec![("note", UNREPEATABLE.to_owned())];
    };
    let cause =
        if needs_cause { cause(plan, &diagnosis, &FaultRecord::default(), Vec::new()) } else { Vec::new() };
    for (label, lines, separator) in [
        (Failure::CAUSE, &cause, "\n"),
        (Failure::LOST, &diagnosis.lost, "; "),
        (Failure::STDERR, &diagnosis.stderr, "\n"),
    ] {
        if !lines.is_empty() {
            details.push((label, lines.join(separator)));
        }
    }
    if let Some(folder) = folder {
        let path = unused_files_folder(folder, invariant);
        match diagnosis.write_files(&path) {
            Ok(true) => details.push(("after crash", path.display().to_string())),
            // There were no files to keep.
            Ok(false) => {}
            Err(error) => details.push(("after crash", format!("cannot write {}: {error}", path.display()))),
        }
    }
    details
}

/// The first of `NAME-files`, `NAME-files-2` and so on that does not exist in `parent`. `NAME` is the last
/// part of the invariant's id.
fn unused_files_folder(parent: &Path, invariant: &str) -> PathBuf {
    let name = format!("{}-files", invariant.rsplit('/').next().unwrap_or_default());
    let numbered = (2..).map(|number| parent.join(format!("{name}-{number}")));
    let mut candidate_paths = std::iter::once(parent.join(&name)).chain(numbered);
    candidate_paths.find(|path| !path.exists()).expect("some number is free")
}
