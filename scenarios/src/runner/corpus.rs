//! Regression cases: minimal plans that once showed a bug.
//!
//! With its injected bugs, a case must violate its invariant. Without them it must satisfy every invariant,
//! which includes that no node panics.
//!
//! A case is a plan file whose field `shows` names that invariant. Whether a bug appears can depend on the
//! order in which tasks run, so each case is tried under several *schedule seeds*, which select that order.

use crate::compat::side_files::parse_plan;
use crate::runner::campaign::pool;
use crate::runner::diagnosis;
use crate::runner::explanation::explained;
use crate::support::Result;
use crate::support::external::with_program;
use crate::support::invocation::command;
use crate::support::registration::{self, REGISTERED};
use crate::support::simulate::{self, RunSettings};
use crate::support::target::error_with_path;
use groundhog_reports::input::{has_extension, read_text, without_gz};
use groundhog_reports::{Exit, Failure, Part, counted, exit, file_stem, write_files};
use groundhog_sim::explore::{SCHEDULE_SEEDS, schedule_seeds};
use groundhog_sim::plan::{Plan, Regression};
use groundhog_sim::protection;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

/// The file name and text of each built-in regression case.
const BUILT_IN: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/corpus.rs"));

/// The name of this phase in reports.
pub const PART: &str = "regression cases";

/// The folder of the built-in cases, relative to the root of the repository.
const FOLDER: &str = "scenarios/corpus";

/// Every regression case that a command runs.
#[derive(Clone, Debug)]
pub struct Corpus {
    /// In order of name.
    pub cases: Vec<RegressionCase>,
    /// Folders given with `--corpus` that contain no case.
    pub empty: Vec<PathBuf>,
}

impl Corpus {
    /// Whether there is no case to run and no empty folder to report.
    pub fn is_empty(&self) -> bool {
        self.cases.is_empty() && self.empty.is_empty()
    }
}

/// One regression case.
#[derive(Clone, Debug)]
pub struct RegressionCase {
    pub name: String,
    pub plan: Plan,
    /// The invariant that the bug violated.
    pub invariant: String,
    /// When it was added, and why.
    pub regression: Regression,
    /// The folder that it was read from, or `None` for a built-in case.
    pub folder: Option<PathBuf>,
}

/// The folder of the built-in cases, if the command runs at the root of Groundhog's repository.
pub fn repository_folder() -> Option<PathBuf> {
    registration::repository_folder(FOLDER)
}

/// The default name of a case whose plan violates `invariant`.
pub fn name_of(plan: &Plan, invariant: &str) -> String {
    let bugs: String = plan.bugs.iter().map(|bug| format!("{bug}-")).collect();
    format!("{bugs}{}-{}-{}", invariant.replace('/', "-"), file_stem(&plan.scenario), plan.seed)
}

/// The regression cases that are compiled into the command.
fn built_in() -> Result<Vec<RegressionCase>> {
    // A third-party command registers its own cases, which replace Groundhog's.
    let cases = REGISTERED.get().map_or(BUILT_IN, |own| own.corpus);
    cases.iter().map(|(file, text)| parse_case(Path::new(file), text, /* folder */ None)).collect()
}

/// The built-in cases and those in `folders`, without duplicates.
///
/// # Errors
/// If a folder or a plan cannot be read, or a plan is not a regression case.
pub fn all(folders: &[PathBuf]) -> Result<Corpus> {
    let mut cases = built_in()?;
    let mut empty = Vec::new();
    for folder in folders {
        let files =
            std::fs::read_dir(folder).map_err(error_with_path(folder))?.flatten().map(|file| file.path());
        let plans: Vec<PathBuf> = files.filter(|path| has_extension(path, "json")).collect();
        if plans.is_empty() {
            empty.push(folder.clone());
        }
        for path in plans {
            let text = read_text(&path).map_err(error_with_path(&path))?;
            let case = parse_case(&path, &text, Some(folder.clone()))?;
            let is_duplicate =
                cases.iter().any(|existing| existing.name == case.name && existing.plan == case.plan);
            if !is_duplicate {
                cases.push(case);
            }
        }
    }
    cases.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(Corpus { cases, empty })
}

/// Parses the `text` of the file `path`, and checks that the plan is a regression case.
fn parse_case(path: &Path, text: &str, folder: Option<PathBuf>) -> Result<RegressionCase> {
    let plan = parse_plan(path, text)?;
    let invalid = |problem: &str| {
        Err(format!("{}: {problem}; `groundhog corpus add` writes regression cases", path.display()).into())
    };
    let Some(invariant) = plan.shows.clone() else { return invalid("the field `shows` is missing") };
    if protection::invariants().iter().all(|known| known.id != invariant) {
        return invalid(&format!("`shows` has the unknown invariant {invariant:?}"));
    }
    if plan.actions.is_empty() {
        return invalid("the plan has no action, so it checks nothing");
    }
    let Some(regression) = &plan.regression else { return invalid("the field `regression` is missing") };
    let name = without_gz(path).file_stem().unwrap_or_default().to_string_lossy().into_owned();
    Ok(RegressionCase { regression: regression.clone(), name, plan, invariant, folder })
}

/// Adds a regression case to a folder, and returns its path. Adding the same plan with the same reason again
/// is allowed.
///
/// # Errors
/// If the file cannot be written, or a different case has this name and `replace` is false.
pub fn add(folder: &Path, name: &str, plan: &Plan, replace: bool) -> Result<PathBuf> {
    let path = folder.join(format!("{name}.json"));
    if path.exists() && !replace {
        let existing = read_text(&path).ok().and_then(|text| parse_plan(&path, &text).ok());
        let reason = |plan: &Plan| plan.regression.as_ref().map(|regression| regression.reason.clone());
        let existing_reason = existing.as_ref().and_then(reason);
        // The date on which the case was added may differ.
        let is_same_plan =
            |existing: &Plan| *existing == Plan { regression: existing.regression.clone(), ..plan.clone() };
        if existing_reason != reason(plan) || !existing.as_ref().is_some_and(is_same_plan) {
            let existing_reason =
                existing_reason.as_deref().unwrap_or("none; the file is not a regression case");
            let advice = "choose a different --name, or overwrite it with --replace";
            return Err(format!(
                "{} already exists, with the reason: {existing_reason}\n{advice}",
                path.display()
            )
            .into());
        }
    }
    write_files(folder, &[(format!("{name}.json"), plan.to_json())])?;
    Ok(path)
}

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
}

/// Runs every case, calling `progress` after each.
pub fn check_all(
    corpus: &Corpus,
    jobs: usize,
    run_settings: &RunSettings,
    progress: impl Fn() + Sync,
) -> CorpusResults {
    let mut results = CorpusResults { total: corpus.cases.len() as u64, ..CorpusResults::default() };
    // `work` runs in parallel. The pool passes each result to the last closure, in the order of the cases.
    let work = |_, case: &&RegressionCase| check_case(case, run_settings);
    pool::run(jobs, corpus.cases.iter(), work, |case, checked| {
        match checked {
            None => results.skipped.push(case.name.clone()),
            Some((runs, failure)) => {
                results.runs += runs;
                results.failed += u64::from(failure.is_some());
                results.failures.extend(failure);
            }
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
    /// Some schedule violates the case's invariant.
    Violation,
    /// No schedule violates any invariant.
    NoViolation,
}

/// Checks one case with and without its injected bugs. Returns the number of runs and any failure, or `None`
/// if stopped.
fn check_case(case: &RegressionCase, run_settings: &RunSettings) -> Option<(u64, Option<Failure>)> {
    let RegressionCase { name, plan, invariant, folder, .. } = case;
    let corpus_option =
        folder.iter().flat_map(|folder| ["--corpus".to_owned(), folder.display().to_string()]);
    let arguments = ["corpus", "run", name].map(str::to_owned).into_iter().chain(corpus_option);
    // If an external program is under test, `with_program` appends its command line.
    let repeat_command = with_program(command(arguments));
    let new_failure = |exit, subject: &str, description: String| {
        Failure::new(exit, subject, description).repeat(&repeat_command)
    };
    let mut runs = 0;
    let is_stopped = || run_settings.stop.load(Ordering::Relaxed);
    // Runs `plan` under one schedule seed after another, and returns a failure if `expectation` is not met.
    // The first violation ends the search: it meets `Violation`, and it fails `NoViolation`. A stopped search
    // also returns `None`, so the end of this function checks `is_stopped` before it reports a pass.
    let mut check_schedules = |plan: &Plan, expectation: Expectation| {
        let must_violate = expectation == Expectation::Violation;
        for schedule_seed in schedule_seeds(plan.schedule_seed).take(SCHEDULE_SEEDS) {
            if is_stopped() {
                return None;
            }
            runs += 1;
            let run_name = format!("{name} under schedule seed {schedule_seed}");
            let scheduled = Plan { schedule_seed, ..plan.clone() };
            let outcome = match simulate::simulate(&scheduled, run_settings) {
                Ok(outcome) => outcome,
                Err(error) => {
                    let description = format!("regression case {name}: {error}");
                    return Some(new_failure(Exit::Incomplete, diagnosis::abort_subject(), description));
                }
            };
            let mut violation = outcome.violations.iter().find(|violation| violation.invariant == invariant);
            if !must_violate {
                // Any violation fails the case, but a violation of the case's own invariant is preferred.
                violation = violation.or(outcome.violations.first());
            }
            // `cut` is the reason why the run ended early, if it did.
            match (violation, outcome.cut) {
                // An unexpected violation fails the case, even if the run ended early.
                (Some(violation), _) if !must_violate => {
                    // `saw` is the description of a violation or failure. `explained` adds the cause.
                    let failure = new_failure(Exit::Broken, violation.invariant, violation.saw.clone());
                    let failure = explained(failure, &scheduled, run_settings, /* folder */ None);
                    let description = format!("regression case {run_name}: {}", failure.saw);
                    return Some(Failure { saw: description, ..failure });
                }
                // An interrupted run proves nothing about its plan.
                (_, Some(_)) if is_stopped() => return None,
                // The run exceeded a limit of its own, so the case could not be checked.
                (_, Some(cut)) => {
                    let description = format!("{run_name}: {cut:?}");
                    return Some(new_failure(Exit::Incomplete, "regression case", description));
                }
                // The expected violation occurred.
                (Some(_), None) => return None,
                // This schedule showed nothing, so try the next one.
                (None, None) => {}
            }
        }
        // No schedule led to a violation. That is a failure only if one was expected.
        if !must_violate || is_stopped() {
            return None;
        }
        let bugs = plan.bugs.join(", ");
        let schedules = format!("under any of {SCHEDULE_SEEDS} schedule seeds");
        let description = format!("no longer detects {bugs} in regression case {name}, {schedules}");
        Some(new_failure(Exit::Broken, invariant, description))
    };
    // A case without injected bugs comes from a real bug that has been fixed, so it only has to pass.
    let mut failure = if plan.bugs.is_empty() { None } else { check_schedules(plan, Expectation::Violation) };
    if failure.is_none() {
        let without_bugs = Plan { bugs: Vec::new(), ..plan.clone() };
        failure = check_schedules(&without_bugs, Expectation::NoViolation);
    }
    if failure.is_none() && is_stopped() {
        return None;
    }
    Some((runs, failure))
}

impl CorpusResults {
    /// The row of this phase in a report.
    pub fn part(&self) -> Part {
        let verdict_of_skipped = if self.skipped.is_empty() { Exit::Passed } else { Exit::Incomplete };
        // `exit` is the worst verdict among the failures.
        let verdict = exit(&self.failures).max(verdict_of_skipped);
        let passed = self.total - self.failed - self.skipped.len() as u64;
        Part { what: PART, passed, of: self.total, verdict }
    }
}

/// The failure for cases that were skipped. `why` is the start of its description, and names an interrupt or
/// a timeout as the reason. The number of cases follows it.
pub fn skipped_failure(cases: u64, why: &str) -> Failure {
    Failure::new(Exit::Incomplete, PART, format!("{why} {}", counted(cases, "case")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLACE: bool = true;
    const KEEP_EXISTING: bool = false;

    /// Adds `plan` as a case for `invariant`, with a fixed date.
    fn add(
        folder: &Path,
        name: &str,
        plan: &Plan,
        invariant: &str,
        reason: &str,
        replace: bool,
    ) -> Result<PathBuf> {
        let regression = Some(Regression { added: "2026-12-17".to_owned(), reason: reason.to_owned() });
        let plan = Plan { shows: Some(invariant.to_owned()), regression, ..plan.clone() };
        super::add(folder, name, &plan, replace)
    }

    fn plan() -> Plan {
        let target =
            crate::support::target::find("crash-mid-batch", &[]).expect("it is in the catalogue").remove(0);
        let seed = 7;
        let bugs = [];
        target.plan(seed, &bugs)
    }

    #[test]
    fn an_added_case_keeps_its_reason_and_may_share_a_built_in_name() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path().join("new");
        // A folder that does not exist yet is an error that names it.
        let missing = all(std::slice::from_ref(&folder)).expect_err("it is not there").to_string();
        assert!(missing.starts_with(&format!("{}: ", folder.display())), "{missing}");
        let built_in = built_in().expect("they are regression cases");
        let plan = plan();
        let invariant = "streams/at-most-once";
        assert_eq!(name_of(&plan, invariant), "streams-at-most-once-crash-mid-batch-7");
        // Add one case with a new name, and one with the name of a built-in case. Both must be loaded.
        for name in ["x", built_in[0].name.as_str()] {
            add(&folder, name, &plan, invariant, "a \"quoted\" reason", KEEP_EXISTING).expect("it is added");
        }
        let corpus = all(std::slice::from_ref(&folder)).expect("the folder is valid");
        assert_eq!((corpus.cases.len(), corpus.empty.len()), (built_in.len() + 2, 0));
        let reason = |case: &&RegressionCase| {
            case.plan.regression.as_ref().map(|regression| regression.reason.clone())
        };
        let added: Vec<_> = corpus
            .cases
            .iter()
            .filter(|case| reason(case).as_deref() == Some("a \"quoted\" reason"))
            .collect();
        assert_eq!(added.iter().map(|case| case.invariant.as_str()).collect::<Vec<_>>(), [invariant; 2]);
    }

    #[test]
    fn without_any_case_nothing_was_checked() {
        let empty_corpus = Corpus { cases: Vec::new(), empty: Vec::new() };
        let jobs = 1;
        let results = check_all(&empty_corpus, jobs, &RunSettings::default(), || {});
        assert_eq!(
            (results.part().verdict, exit(&results.failures)),
            (Exit::NothingChecked, Exit::NothingChecked)
        );
    }

    #[test]
    fn a_different_plan_or_reason_overwrites_a_case_only_with_replace() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path();
        let plan = plan();
        let other = Plan { seed: plan.seed + 1, ..plan.clone() };
        add(folder, "x", &plan, "commit/release", "once", KEEP_EXISTING).expect("it is added");
        add(folder, "x", &plan, "commit/release", "once", KEEP_EXISTING)
            .expect("the same may be added again");
        // Each of these differs from the stored case in one part: the plan, the invariant or the reason.
        for (plan, invariant, reason) in [
            (&other, "commit/release", "once"),
            (&plan, "streams/honest", "once"),
            (&plan, "commit/release", "again"),
        ] {
            let refused =
                add(folder, "x", plan, invariant, reason, KEEP_EXISTING).expect_err("the name is taken");
            assert!(refused.to_string().contains("reason: once"), "{refused}");
        }
        add(folder, "x", &other, "commit/release", "again", REPLACE).expect("replace allows overwriting");
    }

    #[test]
    fn an_invalid_case_is_reported_with_its_file_and_missing_field() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("x.json");
        let valid = Plan {
            shows: Some("streams/honest".to_owned()),
            regression: Some(Regression { added: "2026-12-17".to_owned(), reason: "once".to_owned() }),
            ..plan()
        };
        for (plan, expected_error) in [
            (Plan { shows: None, ..valid.clone() }, "`shows`"),
            (Plan { shows: Some("streams/honset".to_owned()), ..valid.clone() }, "streams/honset"),
            (Plan { regression: None, ..valid.clone() }, "`regression`"),
            (Plan { actions: Vec::new(), ..valid.clone() }, "no action"),
        ] {
            std::fs::write(&path, plan.to_json()).expect("a file");
            let error = all(&[folder.path().to_owned()]).expect_err(expected_error).to_string();
            assert!(error.contains("x.json") && error.contains(expected_error), "{error}");
        }
    }
}
