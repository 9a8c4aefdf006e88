//! Runs regression cases.
//!
//! With its injected bugs, a case must violate an invariant. Without them it must satisfy every invariant,
//! which includes that no node panics. Whether a bug appears can depend on the order in which tasks run, so
//! each case is tried under several schedule seeds.

use super::{Corpus, RegressionCase};
use crate::runner::campaign::pool;
use crate::runner::diagnosis;
use crate::runner::explanation::explained;
use crate::runner::recording::{Recording, simulate_or_record};
use crate::support::external::with_program;
use crate::support::invocation::command;
use crate::support::print::text;
use crate::support::simulate::RunSettings;
use groundhog_reports::{Exit, Failure, Part, counted, exit};
use groundhog_sim::explore::{SCHEDULE_SEEDS, schedule_seeds};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use std::sync::atomic::Ordering;

/// The name of the regression cases in a report.
pub const PART: &str = "regression cases";

/// The results of the regression cases.
#[derive(Debug, Default)]
pub struct CorpusResults {
    /// The number of cases.
    total: u64,
    failed: u64,
    /// The names of the cases that were skipped because the command had to stop.
    pub skipped: Vec<String>,
    pub runs: u64,
    pub failures: Vec<Failure>,
    /// Remarks about cases that have passed.
    notes: Vec<String>,
}

impl CorpusResults {
    /// Adds the results of other cases.
    pub fn add(&mut self, other: Self) {
        self.total += other.total;
        self.failed += other.failed;
        self.skipped.extend(other.skipped);
        self.runs += other.runs;
        self.failures.extend(other.failures);
        self.notes.extend(other.notes);
    }

    pub fn print_notes(&self) {
        for note in &self.notes {
            text::err(text::wrapped(&format!("note: {note}"), text::width(), 2) + "\n");
        }
    }

    /// The row of this phase in a report.
    pub fn part(&self) -> Part {
        let verdict_of_skipped = if self.skipped.is_empty() { Exit::Passed } else { Exit::Incomplete };
        let verdict = exit(&self.failures).max(verdict_of_skipped);
        let passed = self.total - self.failed - self.skipped.len() as u64;
        Part { what: PART, passed, of: self.total, verdict }
    }
}

/// The failure for cases that were skipped after an interrupt or a timeout. Its description is `why`,
/// followed by the number of cases.
pub fn skipped_failure(cases: u64, why: &str) -> Failure {
    Failure::new(Exit::Incomplete, PART, format!("{why} {}", counted(cases, "case")))
}

/// Runs every case, calling `progress` after each.
pub fn check_all(
    corpus: &Corpus,
    jobs: usize,
    run_settings: &RunSettings,
    progress: impl Fn() + Sync,
) -> CorpusResults {
    let mut results = CorpusResults { total: corpus.cases.len() as u64, ..CorpusResults::default() };
    let work = |_, case: &&RegressionCase| check_case(case, run_settings);
    pool::run(jobs, corpus.cases.iter(), work, |case, checked| {
        match checked.verdict {
            Ok(note) => {
                results.runs += checked.runs;
                results.notes.extend(note);
            }
            Err(NotPassed::Failed(failure)) => {
                results.runs += checked.runs;
                results.failed += 1;
                results.failures.push(*failure);
            }
            Err(NotPassed::Stopped) => results.skipped.push(case.name.clone()),
        }
        progress();
    });
    results.failures.extend(corpus.empty.iter().map(|folder| {
        let description = format!("{} contains no plan (.json)", folder.display());
        Failure::new(Exit::NothingChecked, PART, description)
    }));
    if corpus.is_empty() {
        let description = format!("none found; add one with `{}`", command(["corpus", "add"]));
        results.failures.push(Failure::new(Exit::NothingChecked, PART, description));
    }
    results
}

/// What the runs of a case must show.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expectation {
    /// Some schedule violates an invariant.
    Violation,
    /// No schedule violates any invariant.
    NoViolation,
}

/// Why a case did not pass.
enum NotPassed {
    Failed(Box<Failure>),
    /// The command was asked to stop before the case had a verdict.
    Stopped,
}

impl From<Failure> for NotPassed {
    fn from(failure: Failure) -> Self {
        Self::Failed(Box::new(failure))
    }
}

/// The result of checking one case.
struct CaseResult {
    runs: u64,
    /// A pass can come with a note.
    verdict: Result<Option<String>, NotPassed>,
}

fn check_case(case: &RegressionCase, run_settings: &RunSettings) -> CaseResult {
    let mut checker = CaseChecker { case, run_settings, repeat_command: repeat_command(case), runs: 0 };
    let verdict = checker.check();
    CaseResult { runs: checker.runs, verdict }
}

/// The command that runs only this case.
fn repeat_command(case: &RegressionCase) -> String {
    let corpus_option =
        case.folder.iter().flat_map(|folder| ["--corpus".to_owned(), folder.display().to_string()]);
    let arguments = ["corpus", "run", &case.name].map(str::to_owned).into_iter().chain(corpus_option);
    with_program(command(arguments))
}

/// Runs one case and counts its runs.
struct CaseChecker<'a> {
    case: &'a RegressionCase,
    run_settings: &'a RunSettings,
    repeat_command: String,
    runs: u64,
}

impl CaseChecker<'_> {
    /// Checks the case with its injected bugs, and then without them.
    fn check(&mut self) -> Result<Option<String>, NotPassed> {
        let case = self.case;
        // A case without injected bugs comes from a real bug that has been fixed, so it only has to pass.
        let note = if case.plan.bugs.is_empty() { None } else { self.check_bugs_are_detected()? };
        let without_bugs = Plan { bugs: Vec::new(), ..case.plan.clone() };
        for schedule_seed in schedule_seeds(without_bugs.schedule_seed).take(SCHEDULE_SEEDS) {
            self.run_schedule(&without_bugs, schedule_seed, Expectation::NoViolation)?;
        }
        self.check_not_stopped()?;
        Ok(note)
    }

    /// Tries one schedule after another, until one violates the case's invariant. Returns a note if the bugs
    /// violate only others.
    fn check_bugs_are_detected(&mut self) -> Result<Option<String>, NotPassed> {
        let RegressionCase { name, plan, invariant, .. } = self.case;
        let mut other_invariant = None;
        for schedule_seed in schedule_seeds(plan.schedule_seed).take(SCHEDULE_SEEDS) {
            let violated = self.run_schedule(plan, schedule_seed, Expectation::Violation)?;
            if violated == Some(invariant) {
                return Ok(None);
            }
            other_invariant = other_invariant.or(violated);
        }
        self.check_not_stopped()?;
        let bugs = plan.bugs.join(", ");
        if let Some(other) = other_invariant {
            return Ok(Some(format!(
                "regression case {name} now shows its bug through {other} instead of {invariant}"
            )));
        }
        let schedules = format!("under any of {SCHEDULE_SEEDS} schedule seeds");
        let description = format!("no longer detects {bugs} in regression case {name}, {schedules}");
        // A missed bug gets the same verdict as a violated invariant.
        Err(self.failure(Exit::Broken, invariant, description).into())
    }

    /// Runs `plan` under one schedule seed, and returns a violated invariant, if possible the case's. An
    /// unexpected violation is an error, and so is a run that does not finish.
    fn run_schedule(
        &mut self,
        plan: &Plan,
        schedule_seed: u64,
        expectation: Expectation,
    ) -> Result<Option<&'static str>, NotPassed> {
        let RegressionCase { name, invariant, .. } = self.case;
        self.check_not_stopped()?;
        self.runs += 1;
        let run_name = format!("{name} under schedule seed {schedule_seed}");
        let scheduled = Plan { schedule_seed, ..plan.clone() };
        let (outcome, recording) = simulate_or_record(&scheduled, self.run_settings).map_err(|error| {
            let description = format!("regression case {name}: {error}");
            self.failure(Exit::Incomplete, diagnosis::abort_subject(), description)
        })?;
        let own_violation = outcome.violations.iter().find(|violation| violation.invariant == invariant);
        let violation = own_violation.or(outcome.violations.first());
        // An unexpected violation fails the case, even if the run ended early.
        if expectation == Expectation::NoViolation
            && let Some(violation) = violation
        {
            return Err(self
                .unexpected_violation(violation, &scheduled, recording.as_ref(), &run_name)
                .into());
        }
        // Unless the run was interrupted, it exceeded a limit.
        if let Some(cut) = &outcome.cut {
            self.check_not_stopped()?;
            let description = format!("{run_name}: {cut}");
            return Err(self.failure(Exit::Incomplete, "regression case", description).into());
        }
        Ok(violation.map(|violation| violation.invariant))
    }

    fn unexpected_violation(
        &self,
        violation: &Violation,
        plan: &Plan,
        recording: Option<&Recording>,
        run_name: &str,
    ) -> Failure {
        let failure = self.failure(Exit::Broken, violation.invariant, violation.saw.clone());
        let failure = explained(failure, plan, self.run_settings, recording);
        let description = format!("regression case {run_name}: {}", failure.saw);
        Failure { saw: description, ..failure }
    }

    fn failure(&self, verdict: Exit, subject: &str, description: String) -> Failure {
        Failure::new(verdict, subject, description).repeat(&self.repeat_command)
    }

    fn check_not_stopped(&self) -> Result<(), NotPassed> {
        if self.run_settings.stop.load(Ordering::Relaxed) { Err(NotPassed::Stopped) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_any_case_nothing_was_checked() {
        let empty_corpus = Corpus { cases: Vec::new(), empty: Vec::new() };
        let results = check_all(&empty_corpus, 1, &RunSettings::default(), || {});
        assert_eq!(
            (results.part().verdict, exit(&results.failures)),
            (Exit::NothingChecked, Exit::NothingChecked)
        );
    }
}
