//! What commands share at their start and end: claiming an output folder, handling interrupts, and printing
//! failures and write errors.
//!
//! The *failure block* is the list of failures at the end of a command's output. The exit status is that of
//! the most severe failure.

use crate::error::Result;
use crate::process::invocation::{current_command_line, passed_options};
use crate::process::print::text;
use crate::results::violation_output::{featured_violation, take_case};
use crate::runner::campaign::monitor::{Limits, Monitor, Reason, run_with_watcher};
use crate::runner::explanation::{KNOWN_SINCE, SAME_CAUSE};
use crate::runner::shrinking::folder_of;
use groundhog_core::words::counted;
use groundhog_reports::failure::known_block;
use groundhog_reports::sequence_diagram::SequenceDiagram;
use groundhog_reports::timeline::fits;
use groundhog_reports::{Exit, FORMAT, Failure, RunFolder, block, exit};
use groundhog_sim::plan::Plan;
use serde_json::{Value, json};
use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

/// The maximum number of write errors to list.
const MAX_LISTED: usize = 3;

/// Prints the failure block and returns the exit status. The block goes to standard error if it would corrupt
/// JSON output, or if a write to standard output has failed.
pub fn print_failures(failures: &[Failure], json: bool) -> Exit {
    print_block(&block(failures, text::width(), text::colour()), json);
    exit(failures)
}

/// Prints known failures without their cases, so that the new ones above them stay in view.
pub fn print_known_failures(known: &[Failure], json: bool) {
    let mut known = known.to_vec();
    for failure in &mut known {
        failure.details.retain(|(label, _)| [SAME_CAUSE, KNOWN_SINCE].contains(label));
    }
    print_block(&known_block(&known, text::width()), json);
}

fn print_block(block: &str, json: bool) {
    if json || text::stdout_failed() {
        text::err(block);
    } else if !block.is_empty() {
        text::out(&format!("\n{block}"));
    }
}

/// Prints the statistics and then the failures, with a diagram of one violation. With `json`, the failures go to
/// standard error.
pub fn print_with_statistics(failures: &[Failure], json: bool, print_statistics: impl FnOnce()) -> Exit {
    print_statistics();
    print_with_featured_diagram(failures, json, /* follows_a_failure */ false)
}

/// `follows_a_failure` is whether the earlier output has named a violation, to which the case could seem to belong.
pub fn print_with_featured_diagram(failures: &[Failure], json: bool, follows_a_failure: bool) -> Exit {
    // Only one violation gets a diagram, so that the others stay in view. It is left out if its columns are
    // too wide for the output.
    let diagram = featured_violation(failures).and_then(|index| failures[index].story.as_ref());
    print_with_diagram(
        failures,
        json,
        diagram.filter(|diagram| fits(diagram, text::width())),
        follows_a_failure,
    )
}

/// Prints the failures. The [featured violation](featured_violation) follows all that are no worse, except
/// for slowdowns. It is preceded by its case and `diagram`.
pub fn print_with_diagram(
    failures: &[Failure],
    json: bool,
    diagram: Option<&SequenceDiagram>,
    follows_a_failure: bool,
) -> Exit {
    let mut failures = failures.to_vec();
    if !json && let Some(index) = featured_violation(&failures) {
        let mut featured = failures.remove(index);
        let comes_before = |failure: &mut Failure| failure.exit <= Exit::Broken && failure.exit != Exit::Slow;
        let others: Vec<_> = failures.extract_if(.., comes_before).collect();
        print_failures(&others, json);
        let case = take_case(&mut featured, diagram, text::width());
        // Without a heading, the plan would seem to belong to the failure above it.
        if (follows_a_failure || !others.is_empty()) && !case.is_empty() {
            text::out(&format!("\nThis case violates {}, as the failure below it describes:", featured.what));
        }
        text::out(&case);
        failures.push(featured);
    }
    print_failures(&failures, json)
}

/// Adds the fields that every summary has to the object `body`.
pub fn with_verdict(kind: &str, mut body: Value, failures: &[Failure]) -> Value {
    body["format"] = json!(FORMAT);
    body["kind"] = json!(kind);
    body["groundhog"] = json!(env!("CARGO_PKG_VERSION"));
    body["failures"] = json!(failures);
    body["verdict"] = json!(exit(failures));
    body["exit_code"] = json!(exit(failures).code());
    body
}

/// Creates the folder of `file`, and checks that a file can be created in it.
pub fn check_writable(file: &Path) -> Result<(), String> {
    let folder = folder_of(file);
    let test_file = std::fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder));
    test_file.map(drop).map_err(|why| format!("cannot write {}: {why}", file.display()))
}

/// Prints `answer` and succeeds.
pub fn print_answer(answer: &str) -> Result<Exit> {
    text::out(answer);
    Ok(Exit::Passed)
}

/// The failure of an interrupted command, with the command line that repeats it.
pub fn interrupted(description: impl Into<String>) -> Failure {
    Failure::new(Exit::Incomplete, "interrupted", description).repeat(current_command_line())
}

/// Runs `work` that has no partial results. An interrupt prints the command `repeat` and exits immediately.
pub fn exit_on_interrupt<T>(repeat: &str, work: impl FnOnce() -> T) -> Result<T> {
    exit_on_interrupt_within(Limits::NONE.memory_bytes, repeat, work)
}

/// Like [`exit_on_interrupt`], and also exits if the process exceeds a memory limit. `None` selects the
/// default limit.
pub fn exit_on_interrupt_within<T>(
    memory_bytes: Option<u64>,
    repeat: &str,
    work: impl FnOnce() -> T,
) -> Result<T> {
    watch(Limits { memory_bytes, ..Limits::NONE }, "", repeat, |_| work())
}

/// Like [`exit_on_interrupt`], and also exits if `work`, which runs `plan`, exceeds a limit.
pub fn exit_at_limits<T>(limits: Limits, plan: &Plan, repeat: &str, work: impl FnOnce() -> T) -> Result<T> {
    watch(limits, &plan.scenario, repeat, |monitor| {
        monitor.track_run(/* worker */ 0, /* target */ 0, plan.seed, work)
    })
}

fn watch<T>(limits: Limits, scenario: &str, repeat: &str, work: impl FnOnce(&Monitor) -> T) -> Result<T> {
    let monitor = Monitor::listen(limits)?;
    let on_forced_exit = || {
        let failure = match monitor.reason() {
            Some(reason @ (Reason::Memory { .. } | Reason::RunTime { .. })) => {
                let progress = "part of the run";
                let (subject, description) = reason.describe(progress, |_| scenario);
                Failure::new(Exit::Incomplete, subject, description)
            }
            _ => interrupted("before completion"),
        };
        // Keep other threads from printing after the failure block.
        std::mem::forget(std::io::stdout().lock());
        let has_json_option = !passed_options(&["json"]).is_empty();
        print_failures(&[failure.repeat(repeat)], has_json_option)
    };
    // There are no partial results to wait for, so exit as soon as the monitor asks to stop.
    Ok(run_with_watcher(Duration::ZERO, || monitor.poll_stop(), &on_forced_exit, || work(&monitor)))
}

/// Whether `folder` is inside `out`, and so would be archived with it.
pub fn is_within(folder: &Path, out: &Path) -> bool {
    let canonical = |path: &Path| std::fs::canonicalize(path).ok();
    canonical(folder).zip(canonical(out)).is_some_and(|(folder, out)| folder.starts_with(out))
}

/// Locks an output folder. Its earlier contents are archived. If `resume_file` is among them, an interrupted
/// run is being continued, so they stay.
pub fn claim_folder(folder: &Path, resume_file: Option<&str>) -> Result<RunFolder> {
    RunFolder::begin(folder, &folder_timestamp(), resume_file)
        .map_err(|error| format!("--out: {error}").into())
}

/// The current time, in a form that is valid as a folder name.
pub fn folder_timestamp() -> String {
    jiff::Timestamp::now().strftime("%Y-%m-%dT%H-%M-%SZ").to_string()
}

/// Collects write errors. They fail a passing command, but never replace another verdict.
#[derive(Debug, Default)]
pub struct WriteErrors(Vec<String>);

impl WriteErrors {
    /// Returns the value or records the error.
    pub fn record<T>(&mut self, written: Result<T, impl Display>) -> Option<T> {
        written.map_err(|error| self.0.push(error.to_string())).ok()
    }

    /// Prints the errors, then calls [`Self::add_failure_if_passing`].
    pub fn append_to(&self, failures: &mut Vec<Failure>) {
        for error in self.0.iter().take(MAX_LISTED) {
            text::err(format_args!("error: not written: {error}\n"));
        }
        if self.0.len() > MAX_LISTED {
            text::err(format_args!(
                "error: and {} more reports were not written\n",
                self.0.len() - MAX_LISTED
            ));
        }
        self.add_failure_if_passing(failures);
    }

    /// Adds a failure for the missing files if the command would otherwise pass.
    pub fn add_failure_if_passing(&self, failures: &mut Vec<Failure>) {
        if failures.is_empty() && !self.0.is_empty() {
            let files = format!("{} could not be written", counted(self.0.len() as u64, "report"));
            failures.push(Failure::new(Exit::Wrong, "files", files));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_errors_fail_only_a_command_that_would_pass() {
        let mut write_errors = WriteErrors::default();
        let mut failures = Vec::new();
        write_errors.append_to(&mut failures);
        assert_eq!(exit(&failures), Exit::Passed);
        assert_eq!(write_errors.record(Err::<(), _>("no space")), None);
        write_errors.append_to(&mut failures);
        assert_eq!(exit(&failures), Exit::Wrong);
        for verdict in [Exit::Broken, Exit::Incomplete, Exit::Uncovered] {
            let mut failures = vec![Failure::new(verdict, "it", "broke")];
            write_errors.append_to(&mut failures);
            assert_eq!(exit(&failures), verdict);
        }
    }
}
