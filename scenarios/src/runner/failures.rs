//! Converts violations, stopped runs and missed coverage to failures.

use crate::process::external::with_program;
use crate::process::invocation::command;
use crate::process::print::text;
use crate::runner::campaign::tally::TargetResults;
use crate::runner::corpus::repository_folder;
use crate::runner::explanation::{Explanation, MINIMAL_CASE, describe_violation};
use crate::runner::shrinking::{self, ShrunkPlan};
use groundhog_core::explore::shrink::ShrinkError;
use groundhog_core::words::{count, counted};
use groundhog_reports::{Exit, Failure, ScenarioFacts, Totals, exit};
use groundhog_sim::outcome::{Cut, LastPoll, Violation};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The failure for a violated invariant.
pub fn violation_failure(violation: &Violation, repeat: impl Into<String>) -> Failure {
    Failure::new(Exit::Broken, violation.invariant, describe_violation(violation)).repeat(repeat)
}

/// Adds the other violated invariants, except the one that the failure's `explanation` has already named.
pub fn add_other_violations(
    failure: Failure,
    other_invariants: &[&str],
    explanation: Option<&Explanation>,
) -> Failure {
    let named = explanation.and_then(Explanation::first_invariant);
    let other_invariants: Vec<&str> =
        other_invariants.iter().copied().filter(|invariant| Some(*invariant) != named).collect();
    if other_invariants.is_empty() {
        failure
    } else {
        failure.detail(Failure::ALSO_VIOLATED, text::first_of(&other_invariants, 3))
    }
}

/// The failures of one scenario or plan other than violations: plans that cannot be run, nondeterminism, and
/// runs that ended early. `repeat` returns the command for a seed.
///
/// `all_stopped` is true if the whole command was stopped, for example by an interrupt. The caller reports
/// that once, so only the runs that exceeded a limit of their own are listed here.
pub fn target_failures(
    results: &TargetResults,
    all_stopped: bool,
    repeat: &dyn Fn(u64) -> String,
) -> Vec<Failure> {
    let mut failures = Vec::new();
    for (seed, failure) in results.failed.iter().chain(&results.differs) {
        failures.push(failure.clone().repeat(repeat(*seed)));
    }
    // There is one entry for each reason to end early, with its first occurrence.
    for cut in results.totals.cuts.values() {
        let hit_own_limit = matches!(cut.first, Cut::Polls { .. } | Cut::Livelock { .. });
        if hit_own_limit || !all_stopped {
            failures.push(cut_failure(&cut.first, &results.totals).repeat(repeat(cut.first_seed)));
        }
    }
    failures
}

/// The failure for a run that did not finish. A run is limited in how often it polls its tasks, in total and
/// at one simulated instant. If it exceeded either limit, the failure names the task that was polled last.
pub fn cut_failure(cut: &Cut, totals: &Totals) -> Failure {
    let scenario = &totals.scenario;
    let (subject, description, last_poll) = match cut {
        Cut::Polls { last, .. } => ("polls", cut.to_string(), last),
        Cut::Livelock { last, .. } => ("livelock", cut.to_string(), last),
        // The reason for the stop is reported once for all runs.
        _ => ("interrupted", "a run was stopped".to_owned(), &None),
    };
    let failure = Failure::new(Exit::Incomplete, subject, format!("{scenario}: {description}"));
    let Some(LastPoll { node, life: boot, task }) = last_poll else { return failure };
    failure.detail("node", format!("{}, boot {}", node.0, boot.0)).detail("task", task)
}

/// Removes the offers to update a baseline if an invariant is violated. Such results must not be approved.
pub fn withhold_baseline_updates(failures: &mut [Failure]) {
    if exit(failures) >= Exit::Broken {
        // The command in a violation adds a regression case instead.
        for failure in failures.iter_mut().filter(|failure| failure.exit < Exit::Broken) {
            failure.keep = None;
        }
    }
}

/// The failure for runs that violated no invariant but delivered no message.
pub fn nothing_checked_failure(totals: &Totals) -> Option<Failure> {
    let description = if totals.arrived == 0 {
        "no message arrived at any node"
    } else {
        "messages arrived, but none was delivered; -v shows why"
    };
    let failure = || Failure::new(Exit::NothingChecked, &totals.scenario, description);
    (totals.seeds > 0 && totals.exit() == Exit::NothingChecked).then(failure)
}

/// One failure for each coverage point that the seeds of a scenario did not reach often enough.
pub fn coverage_failures(scenario: &ScenarioFacts, repeat_command: &str) -> Vec<Failure> {
    let failure = |point: &groundhog_reports::PointRate<'_>| {
        let reached = count(point.reached);
        let seeds = counted(point.seeds, "seed");
        let required = count(point.due);
        let name = &scenario.totals.scenario;
        let description = format!("reached {reached} times in {seeds} of {name}; the target is {required}");
        Failure::new(Exit::Uncovered, format!("coverage point {}", point.id), description)
            .repeat(repeat_command)
    };
    scenario.missed().iter().map(failure).collect()
}

/// The file of a case is named after its invariant: `at-most-once` for `streams/at-most-once`.
pub fn case_name(invariant: &str) -> &str {
    invariant.rsplit('/').next().unwrap_or_default()
}

/// The command that makes a regression case of a plan file.
pub fn keep_command(plan: &Path) -> String {
    let add = command(["corpus", "add", &plan.to_string_lossy(), "--reason", "WHAT IT SHOWS"]);
    // Outside Groundhog's repository, the command needs a folder.
    let corpus = if repository_folder().is_none() { " --corpus corpus" } else { "" };
    with_program(add + corpus)
}

pub fn replay_command(plan: &Path) -> String {
    with_program(command(["replay", &plan.to_string_lossy()]))
}

/// The result of shrinking a failing run.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub enum ShrinkResult {
    /// A minimal case was found.
    Case {
        /// A one-line summary of the minimal case's size and of the time that shrinking took.
        words: String,
        violation: Violation,
        /// The plan file, or `None` if it could not be written. `words` then includes the error.
        path: Option<PathBuf>,
        #[serde(skip)]
        explanation: Option<Box<Explanation>>,
    },
    /// The plan is not deterministic.
    Flaky(Failure),
    /// The reason why the plan was not shrunk.
    No(String),
}

impl ShrinkResult {
    /// Converts the shrinker's result, and writes the minimal case to `folder` if there is one.
    pub fn of(shrunk: Result<ShrunkPlan, ShrinkError>, folder: &Path) -> Self {
        match shrunk {
            Ok(minimal) if minimal.shrunk.from == minimal.shrunk.to && !minimal.shrunk.one_minimal => {
                Self::No("time ran out before the plan could be shrunk".to_owned())
            }
            // The plan failed once during shrinking and never again.
            Ok(minimal) if minimal.never_reproduces() => Self::No(minimal.summary()),
            Ok(minimal) => {
                let file = folder.join(case_name(minimal.shrunk.violation.invariant)).with_extension("json");
                let explanation = minimal.explain().map(Box::new);
                let (path, write_note) = match minimal.write(&file, explanation.as_deref()) {
                    Ok(()) => (Some(file), String::new()),
                    Err(error) => (None, format!(", not written: {error}")),
                };
                let words = format!("{}{write_note}", minimal.summary());
                Self::Case { words, violation: minimal.shrunk.violation, path, explanation }
            }
            Err(error @ ShrinkError::Flaky(_)) => Self::Flaky(shrinking::flaky_failure(&error)),
            Err(error) => Self::No(error.to_string()),
        }
    }

    /// The explanation of the minimal case.
    pub fn explanation(&self) -> Option<&Explanation> {
        let Self::Case { explanation, .. } = self else { return None };
        explanation.as_deref()
    }

    /// Adds the minimal case to `failure`. If it `is_new`, suggests adding it to the corpus.
    pub fn add_to(&self, failure: Failure, is_new: bool) -> Failure {
        match self {
            Self::Case { words, violation, path, explanation } => {
                let mut failure =
                    Failure { saw: describe_violation(violation), ..failure }.detail(MINIMAL_CASE, words);
                if let Some(explanation) = explanation {
                    failure = explanation.add_to(failure);
                }
                if let Some(path) = path {
                    if is_new {
                        failure.keep = Some(keep_command(path));
                    }
                    failure.repeat = Some(replay_command(path));
                }
                failure
            }
            Self::No(why) => failure.detail(MINIMAL_CASE, format!("none: {why}")),
            Self::Flaky(_) => failure,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_baseline_update_is_offered_only_while_no_invariant_is_violated() {
        let with_keep =
            |exit| Failure { keep: Some("command".to_owned()), ..Failure::new(exit, "it", "failed") };
        let mut failures = [Exit::Slow, Exit::Broken].map(with_keep);
        withhold_baseline_updates(&mut failures[..1]);
        assert!(failures[0].keep.is_some());
        withhold_baseline_updates(&mut failures);
        assert_eq!(failures.map(|failure| failure.keep.is_some()), [false, true]);
    }

    #[test]
    fn runs_in_which_no_message_was_delivered_checked_nothing() {
        let sent = Totals { seeds: 1, intended: 3, ..Totals::new("x") };
        assert_eq!(nothing_checked_failure(&sent).map(|failure| failure.exit), Some(Exit::NothingChecked));
        let refused = Totals { arrived: 1, ..sent.clone() };
        let delivered = Totals { dispatched: 1, ..sent };
        assert_eq!(nothing_checked_failure(&refused).map(|failure| failure.exit), Some(Exit::NothingChecked));
        assert_eq!(nothing_checked_failure(&delivered), None);
    }
}
