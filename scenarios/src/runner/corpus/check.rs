//! Runs regression cases.
//!
//! With its injected bugs, a case must violate an invariant. Without them it must satisfy every invariant,
//! which includes that no node panics. Whether a bug appears can depend on the order in which tasks run, so
//! each case is tried under several schedule seeds.
//!
//! A case is *stale* if it violates nothing with its injected bugs. A harmless change of the order of work can
//! cause that, but so can a checker that no longer sees the bug.

use super::{Corpus, RegressionCase};
use crate::process::external::with_program;
use crate::process::invocation::command;
use crate::process::print::text;
use crate::runner::campaign::pool;
use crate::runner::diagnosis;
use crate::runner::explanation::explained;
use crate::runner::recording::{Recording, simulate_or_record};
use crate::runner::self_test::SEEDS_FOR_RAREST_BUG;
use crate::runner::simulate::RunSettings;
use crate::runner::triage::{Judgement, Triage};
use groundhog_core::explore::{SCHEDULE_SEEDS, schedule_seeds};
use groundhog_core::words::counted;
use groundhog_reports::format::file_stem;
use groundhog_reports::{Exit, Failure, Part, exit};
use groundhog_sim::plan::Plan;
use std::sync::atomic::Ordering;

/// The name of the regression cases in a report.
pub const PART: &str = "regression cases";

/// The folder to which the suggested command writes the replacement of a stale case.
const RENEWAL_FOLDER: &str = "out/renewed";

/// Returns whether the injected bug with this id is known to be detected without its stale case.
pub type IsDetected<'a> = &'a (dyn Fn(&str) -> bool + Sync);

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
    notes: Vec<Note>,
}

/// A remark about a case that has passed.
#[derive(Debug)]
struct Note {
    text: String,
    /// The command that replaces the case, if it is stale.
    renewal: Option<String>,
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
            text::err(text::wrapped(&format!("note: {}", note.text), text::width(), 2) + "\n");
            // Commands are not wrapped, so that they can be pasted.
            if let Some(renewal) = &note.renewal {
                text::err(format_args!("  {renewal}\n"));
            }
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

/// Runs every case, calling `progress` after each. A stale case fails unless `is_detected` vouches for all its
/// injected bugs. With `triage`, violations go there instead of to the failures.
pub fn check_all(
    corpus: &Corpus,
    jobs: usize,
    run_settings: &RunSettings,
    is_detected: Option<IsDetected<'_>>,
    triage: Option<Triage<'_>>,
    progress: impl Fn() + Sync,
) -> CorpusResults {
    let mut results = CorpusResults { total: corpus.cases.len() as u64, ..CorpusResults::default() };
    let work = |_, case: &&RegressionCase| {
        let repeat_command = corpus_command(case, &["run", &case.name]);
        let mut checker =
            CaseChecker { case, run_settings, triage, repeat_command, runs: 0, has_known_violation: false };
        let verdict = checker.check(is_detected);
        (checker.runs, verdict)
    };
    pool::run(jobs, corpus.cases.iter(), work, |case, (runs, verdict)| {
        if !matches!(verdict, Err(NotPassed::Stopped)) {
            results.runs += runs;
        }
        match verdict {
            Ok(note) => results.notes.extend(note),
            Err(NotPassed::Failed(failure)) => {
                results.failed += 1;
                results.failures.push(*failure);
            }
            Err(NotPassed::Triaged) => results.failed += 1,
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

/// What the injected bugs of a case violate.
enum Shown {
    OwnInvariant,
    OtherInvariant(&'static str),
    Nothing,
}

/// Why a case did not pass.
enum NotPassed {
    Failed(Box<Failure>),
    /// The triage has its violation.
    Triaged,
    /// The command was asked to stop before the case had a verdict.
    Stopped,
}

impl From<Failure> for NotPassed {
    fn from(failure: Failure) -> Self {
        Self::Failed(Box::new(failure))
    }
}

/// The command that replaces a stale case with a new minimal case of `bug`.
fn renewal_command(case: &RegressionCase, bug: &str) -> String {
    let seeds = SEEDS_FOR_RAREST_BUG.to_string();
    let search = command(["self-test", bug, "--starts", "1", "--seeds", &seeds, "--out", RENEWAL_FOLDER]);
    let plan = format!("{RENEWAL_FOLDER}/{}.json", file_stem(bug));
    let add = ["add", &plan, "--name", &case.name, "--replace", "--reason", &case.regression.reason];
    format!("{} && {}", with_program(search), corpus_command(case, &add))
}

/// A subcommand of `corpus` for the folder of `case`.
fn corpus_command(case: &RegressionCase, arguments: &[&str]) -> String {
    let folder = case.folder.as_ref().map(|folder| folder.display().to_string());
    let corpus_option = folder.iter().flat_map(|folder| ["--corpus", folder]);
    with_program(command(["corpus"].into_iter().chain(arguments.iter().copied()).chain(corpus_option)))
}

/// Runs one case and counts its runs.
struct CaseChecker<'a> {
    case: &'a RegressionCase,
    run_settings: &'a RunSettings,
    triage: Option<Triage<'a>>,
    /// The command that runs only this case.
    repeat_command: String,
    runs: u64,
    has_known_violation: bool,
}

impl CaseChecker<'_> {
    /// Checks the case with its injected bugs, and then without them. A pass can come with a note.
    fn check(&mut self, is_detected: Option<IsDetected<'_>>) -> Result<Option<Note>, NotPassed> {
        let RegressionCase { name, plan, invariant, .. } = self.case;
        // A case without injected bugs comes from a real bug that has been fixed, so it only has to pass.
        let shown = if plan.bugs.is_empty() { None } else { Some(self.run_with_bugs()?) };
        let without_bugs = Plan { bugs: Vec::new(), ..plan.clone() };
        for schedule_seed in schedule_seeds(without_bugs.schedule_seed).take(SCHEDULE_SEEDS) {
            self.run_schedule(&without_bugs, schedule_seed, Expectation::NoViolation)?;
        }
        self.check_not_stopped()?;
        if self.has_known_violation {
            return Err(NotPassed::Triaged);
        }
        match shown {
            None | Some(Shown::OwnInvariant) => Ok(None),
            Some(Shown::OtherInvariant(other)) => {
                let text = format!(
                    "regression case {name} now shows its bug through {other} instead of {invariant}"
                );
                Ok(Some(Note { text, renewal: None }))
            }
            Some(Shown::Nothing) => self.judge_stale(is_detected).map(Some),
        }
    }

    /// Tries one schedule after another, until one violates the case's invariant.
    fn run_with_bugs(&mut self) -> Result<Shown, NotPassed> {
        let RegressionCase { plan, invariant, .. } = self.case;
        let mut other_invariant = None;
        for schedule_seed in schedule_seeds(plan.schedule_seed).take(SCHEDULE_SEEDS) {
            let violated = self.run_schedule(plan, schedule_seed, Expectation::Violation)?;
            if violated == Some(invariant) {
                return Ok(Shown::OwnInvariant);
            }
            other_invariant = other_invariant.or(violated);
        }
        self.check_not_stopped()?;
        Ok(other_invariant.map_or(Shown::Nothing, Shown::OtherInvariant))
    }

    /// The verdict on a stale case that has passed without its injected bugs.
    fn judge_stale(&self, is_detected: Option<IsDetected<'_>>) -> Result<Note, NotPassed> {
        let RegressionCase { name, plan, .. } = self.case;
        let bugs = plan.bugs.join(", ");
        let finding = format!(
            "{name} violates nothing, but no longer shows the injected bug {bugs} under any of {SCHEDULE_SEEDS} schedule seeds"
        );
        let renewal = Some(renewal_command(self.case, &plan.bugs[0]));
        let description = match is_detected {
            Some(is_detected) if plan.bugs.iter().all(|bug| is_detected(bug)) => {
                let advice = "The self-test still detects the bug. Renew the case with:";
                return Ok(Note { text: format!("regression case {finding}. {advice}"), renewal });
            }
            Some(_) => format!("{finding}; the self-test of the bug does not pass either"),
            None => format!("{finding}; the command under `keep` renews the case"),
        };
        self.check_not_stopped()?;
        // A missed bug gets the same verdict as a violated invariant.
        Err(Failure { keep: renewal, ..self.failure(Exit::Broken, "stale case", description) }.into())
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
            let Some(triage) = self.triage else {
                let failure = self.failure(Exit::Broken, violation.invariant, violation.saw.clone());
                return Err(self.explain(failure, &scheduled, recording.as_ref(), &run_name).into());
            };
            let judgement = Judgement::of(triage.older, &scheduled, &outcome, self.run_settings.max_polls)
                .expect("the run has a violation");
            // A case counts once as known. Its other schedules may still show a new failure.
            if !(judgement.is_known() && self.has_known_violation) {
                let failure = judgement.failure(&self.repeat_command);
                triage.record(
                    &judgement,
                    &scheduled,
                    self.explain(failure, &scheduled, recording.as_ref(), &run_name),
                );
            }
            if !judgement.is_known() {
                return Err(NotPassed::Triaged);
            }
            self.has_known_violation = true;
        }
        // Unless the run was interrupted, it exceeded a limit.
        if let Some(cut) = &outcome.cut {
            self.check_not_stopped()?;
            let description = format!("{run_name}: {cut}");
            return Err(self.failure(Exit::Incomplete, "regression case", description).into());
        }
        Ok(violation.map(|violation| violation.invariant))
    }

    fn explain(
        &self,
        failure: Failure,
        plan: &Plan,
        recording: Option<&Recording>,
        run_name: &str,
    ) -> Failure {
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
        let results = check_all(&empty_corpus, 1, &RunSettings::default(), None, None, || {});
        assert_eq!(
            (results.part().verdict, exit(&results.failures)),
            (Exit::NothingChecked, Exit::NothingChecked)
        );
    }

    #[test]
    fn a_stale_case_fails_if_nothing_else_detects_its_bug() {
        let mut corpus = super::super::all(&[]).expect("the built-in cases are valid");
        corpus.cases.retain(|case| case.name == "panic-keeps-id");
        corpus.cases[0].plan.bugs = vec!["evicts-oldest".to_owned()];
        for (is_detected, verdict) in [(true, Exit::Passed), (false, Exit::Broken)] {
            let results = check_all(&corpus, 1, &RunSettings::default(), Some(&|_| is_detected), None, || {});
            assert_eq!(results.part().verdict, verdict);
        }
    }
}
