//! Regression cases: minimal plans that once showed a bug.
//!
//! With its injected bugs, a case must violate its invariant. Without them it must satisfy every invariant, which includes
//! that no node panics.

use crate::compat::side_files::parse_plan;
use crate::runner::campaign::pool;
use crate::runner::diagnosis;
use crate::runner::explanation::explained;
use crate::support::Result;
use crate::support::external::with_program;
use crate::support::invocation::command;
use crate::support::registration::{BROUGHT, own_folder};
use crate::support::simulate::{self, Manner};
use crate::support::target::unusable;
use groundhog_reports::input::{has_extension, read_text, without_gz};
use groundhog_reports::{Exit, Failure, Part, counted, exit, file_stem, write_files};
use groundhog_sim::explore::{SCHEDULE_SEEDS, schedule_seeds};
use groundhog_sim::plan::{Plan, Regression};
use groundhog_sim::protection;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

/// File and text of each regression case that comes with the command.
const BUILT_IN: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/corpus.rs"));

/// What they are called among the parts of a command.
pub const PART: &str = "regression cases";

/// The folder that they are built in from, seen from the root of the repository.
const FOLDER: &str = "scenarios/corpus";

/// Every regression case that a command runs.
#[derive(Clone, Debug)]
pub struct Corpus {
    /// In order of name.
    pub cases: Vec<RegressionCase>,
    /// Folders that were named and hold none.
    pub empty: Vec<PathBuf>,
}

impl Corpus {
    /// Whether there is nothing to examine, and no folder that should hold something.
    pub fn is_empty(&self) -> bool {
        self.cases.is_empty() && self.empty.is_empty()
    }
}

/// One regression case.
#[derive(Clone, Debug)]
pub struct RegressionCase {
    pub name: String,
    pub plan: Plan,
    /// The invariant that it shows.
    pub shows: String,
    /// When it was added, and why.
    pub regression: Regression,
    /// The folder that it was read from; none where it came with the command.
    pub folder: Option<PathBuf>,
}

/// The folder of Groundhog's own regression cases, for whoever may add to it.
pub fn folder_here() -> Option<PathBuf> {
    own_folder(FOLDER)
}

/// The name of a plan that shows `invariant`, unless whoever adds it gives another.
pub fn name_of(plan: &Plan, invariant: &str) -> String {
    let bugs: String = plan.bugs.iter().map(|bug| format!("{bug}-")).collect();
    format!("{bugs}{}-{}-{}", invariant.replace('/', "-"), file_stem(&plan.scenario), plan.seed)
}

/// The regression cases that come with the command.
fn built_in() -> Result<Vec<RegressionCase>> {
    let cases = BROUGHT.get().map_or(BUILT_IN, |own| own.corpus);
    cases.iter().map(|(file, text)| case(Path::new(file), text, None)).collect()
}

/// Every regression case: those that come with the command, and those of `folders`, each once.
///
/// # Errors
/// When a folder or a plan in it cannot be read, or is no regression case.
pub fn all(folders: &[PathBuf]) -> Result<Corpus> {
    let (mut cases, mut empty) = (built_in()?, Vec::new());
    for folder in folders {
        let files = std::fs::read_dir(folder).map_err(unusable(folder))?.flatten().map(|file| file.path());
        let plans = files.filter(|path| has_extension(path, "json"));
        let plans: Vec<PathBuf> = plans.collect();
        empty.extend(plans.is_empty().then(|| folder.clone()));
        for path in plans {
            let case = case(&path, &read_text(&path).map_err(unusable(&path))?, Some(folder.clone()))?;
            if cases.iter().all(|there| there.name != case.name || there.plan != case.plan) {
                cases.push(case);
            }
        }
    }
    cases.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(Corpus { cases, empty })
}

fn case(path: &Path, text: &str, folder: Option<PathBuf>) -> Result<RegressionCase> {
    let plan = parse_plan(path, text)?;
    let lacks = |what: &str| {
        Err(format!("{}: {what}; `groundhog corpus add` writes regression cases", path.display()).into())
    };
    let Some(shows) = plan.shows.clone() else { return lacks("the field `shows` is missing") };
    if protection::invariants().iter().all(|invariant| invariant.id != shows) {
        return lacks(&format!("`shows` has the unknown invariant {shows:?}"));
    }
    if plan.actions.is_empty() {
        return lacks("the plan has no action, so it checks nothing");
    }
    let Some(why) = &plan.regression else { return lacks("the field `regression` is missing") };
    let name = without_gz(path).file_stem().unwrap_or_default().to_string_lossy().into_owned();
    Ok(RegressionCase { regression: why.clone(), name, plan, shows, folder })
}

/// Adds a regression case to a folder, and gives its path. The same plan for the same reason may be added again.
///
/// # Errors
/// When it cannot be written, or another one has the name and `replace` does not say that it may go.
pub fn add(folder: &Path, name: &str, plan: &Plan, replace: bool) -> Result<PathBuf> {
    let path = folder.join(format!("{name}.json"));
    if path.exists() && !replace {
        let there = read_text(&path).ok().and_then(|text| parse_plan(&path, &text).ok());
        let reason = |plan: &Plan| plan.regression.as_ref().map(|regression| regression.reason.clone());
        let why = there.as_ref().and_then(reason);
        let is_same = |there: &Plan| *there == Plan { regression: there.regression.clone(), ..plan.clone() };
        if why != reason(plan) || !there.as_ref().is_some_and(is_same) {
            let why = why.as_deref().unwrap_or("none; the file is not a regression case");
            let next = "choose a different --name, or overwrite it with --replace";
            return Err(format!("{} already exists, with the reason: {why}\n{next}", path.display()).into());
        }
    }
    write_files(folder, &[(format!("{name}.json"), plan.to_json())])?;
    Ok(path)
}

/// The results of the regression cases.
#[derive(Debug, Default)]
pub struct Account {
    of: u64,
    failed: u64,
    /// The names of those that were not examined, because the command had to stop.
    pub left: Vec<String>,
    pub runs: u64,
    pub failures: Vec<Failure>,
}

/// Examines every case; `progress` is told after each.
pub fn examine_all(corpus: &Corpus, jobs: usize, manner: &Manner, progress: impl Fn() + Sync) -> Account {
    let mut account = Account { of: corpus.cases.len() as u64, ..Account::default() };
    let work = |_, case: &&RegressionCase| examine(case, manner);
    pool::run(jobs, corpus.cases.iter(), work, |case, examined| {
        match examined {
            None => account.left.push(case.name.clone()),
            Some((runs, failure)) => {
                account.runs += runs;
                account.failed += u64::from(failure.is_some());
                account.failures.extend(failure);
            }
        }
        progress();
    });
    account.failures.extend(corpus.empty.iter().map(|folder| {
        let saw = format!("{} contains no plan (.json)", folder.display());
        Failure::new(Exit::NothingChecked, PART, saw)
    }));
    if corpus.is_empty() {
        let saw = format!("none found; add one with `{}`", command(["corpus", "add"]));
        account.failures.push(Failure::new(Exit::NothingChecked, PART, saw));
    }
    account
}

/// Returns the number of runs and any failure, or `None` if stopped.
fn examine(case: &RegressionCase, manner: &Manner) -> Option<(u64, Option<Failure>)> {
    let RegressionCase { name, plan, shows, folder, .. } = case;
    let folder = folder.iter().flat_map(|folder| ["--corpus".to_owned(), folder.display().to_string()]);
    let repeat = with_program(command(["corpus", "run", name].map(str::to_owned).into_iter().chain(folder)));
    let failed = |exit, what: &str, saw: String| Some(Failure::new(exit, what, saw).repeat(&repeat));
    let (mut runs, is_stopped) = (0, || manner.stop.load(Ordering::Relaxed));
    // Under one schedule seed after the other, until the invariant breaks.
    let mut judge = |plan: &Plan, must_break: bool| {
        for schedule_seed in schedule_seeds(plan.schedule_seed).take(SCHEDULE_SEEDS) {
            if is_stopped() {
                return None;
            }
            runs += 1;
            let run = format!("{name} under schedule seed {schedule_seed}");
            let scheduled = Plan { schedule_seed, ..plan.clone() };
            let outcome = match simulate::simulate(&scheduled, manner) {
                Ok(outcome) => outcome,
                Err(error) => {
                    let saw = format!("regression case {name}: {error}");
                    return failed(Exit::Incomplete, diagnosis::abort_subject(), saw);
                }
            };
            let mut broken = outcome.violations.iter().find(|violation| violation.invariant == shows);
            if !must_break {
                broken = broken.or(outcome.violations.first());
            }
            match (broken, outcome.cut) {
                (Some(broken), _) if !must_break => {
                    let failure = explained(
                        failed(Exit::Broken, broken.invariant, broken.saw.clone())?,
                        &scheduled,
                        manner,
                        None,
                    );
                    return Some(Failure {
                        saw: format!("regression case {run}: {}", failure.saw),
                        ..failure
                    });
                }
                // A run that was told to stop says nothing of its plan.
                (_, Some(_)) if is_stopped() => return None,
                (_, Some(cut)) => {
                    return failed(Exit::Incomplete, "regression case", format!("{run}: {cut:?}"));
                }
                (Some(_), None) => return None,
                (None, None) => {}
            }
        }
        let (bugs, under) = (plan.bugs.join(", "), format!("under any of {SCHEDULE_SEEDS} schedule seeds"));
        let saw = format!("no longer detects {bugs} in regression case {name}, {under}");
        if must_break && !is_stopped() { failed(Exit::Broken, shows, saw) } else { None }
    };
    // With its injected bugs, one of these runs must violate the invariant; without them, none may violate any.
    let mut failure = if plan.bugs.is_empty() { None } else { judge(plan, true) };
    failure = failure.or_else(|| judge(&Plan { bugs: Vec::new(), ..plan.clone() }, false));
    (failure.is_some() || !is_stopped()).then_some((runs, failure))
}

impl Account {
    pub fn part(&self) -> Part {
        let left = if self.left.is_empty() { Exit::Passed } else { Exit::Incomplete };
        let (passed, verdict) =
            (self.of - self.failed - self.left.len() as u64, exit(&self.failures).max(left));
        Part { what: PART, passed, of: self.of, verdict }
    }
}

/// What was not examined, and why: the command was told to stop, or its time was over.
pub fn left(cases: u64, why: &str) -> Failure {
    Failure::new(Exit::Incomplete, PART, format!("{why} {}", counted(cases, "case")))
}

#[cfg(test)]
mod tests {
    use super::*;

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
        target.plan(7, &[])
    }

    #[test]
    fn a_case_is_read_back_with_why_it_was_added_and_stands_beside_others_of_its_name() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path().join("new");
        let missing = all(std::slice::from_ref(&folder)).expect_err("it is not there").to_string();
        assert!(missing.starts_with(&format!("{}: ", folder.display())), "{missing}");
        let built_in = built_in().expect("they are regression cases");
        let (plan, invariant) = (plan(), "streams/at-most-once");
        assert_eq!(name_of(&plan, invariant), "streams-at-most-once-crash-mid-batch-7");
        for name in ["x", built_in[0].name.as_str()] {
            add(&folder, name, &plan, invariant, "a \"quoted\" reason", false).expect("it is added");
        }
        let corpus = all(std::slice::from_ref(&folder)).expect("the folder is whole");
        assert_eq!((corpus.cases.len(), corpus.empty.len()), (built_in.len() + 2, 0));
        let reason = |case: &&RegressionCase| {
            case.plan.regression.as_ref().map(|regression| regression.reason.clone())
        };
        let added: Vec<_> = corpus
            .cases
            .iter()
            .filter(|case| reason(case).as_deref() == Some("a \"quoted\" reason"))
            .collect();
        assert_eq!(added.iter().map(|case| case.shows.as_str()).collect::<Vec<_>>(), [invariant; 2]);
    }

    #[test]
    fn without_any_case_nothing_was_checked() {
        let none = Corpus { cases: Vec::new(), empty: Vec::new() };
        let account = examine_all(&none, 1, &Manner::default(), || {});
        assert_eq!(
            (account.part().verdict, exit(&account.failures)),
            (Exit::NothingChecked, Exit::NothingChecked)
        );
    }

    #[test]
    fn neither_another_plan_nor_another_reason_takes_the_place_of_a_case_unasked() {
        let folder = tempfile::tempdir().expect("a folder");
        let (folder, plan) = (folder.path(), plan());
        let other = Plan { seed: plan.seed + 1, ..plan.clone() };
        add(folder, "x", &plan, "commit/release", "once", false).expect("it is added");
        add(folder, "x", &plan, "commit/release", "once", false).expect("the same may be added again");
        for (plan, invariant, reason) in [
            (&other, "commit/release", "once"),
            (&plan, "streams/honest", "once"),
            (&plan, "commit/release", "again"),
        ] {
            let refused = add(folder, "x", plan, invariant, reason, false).expect_err("the name is taken");
            assert!(refused.to_string().contains("reason: once"), "{refused}");
        }
        add(folder, "x", &other, "commit/release", "again", true).expect("it is asked for");
    }

    #[test]
    fn a_plan_that_is_no_regression_case_is_named_with_what_it_lacks() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("x.json");
        let whole = Plan {
            shows: Some("streams/honest".to_owned()),
            regression: Some(Regression { added: "2026-12-17".to_owned(), reason: "once".to_owned() }),
            ..plan()
        };
        for (plan, lacks) in [
            (Plan { shows: None, ..whole.clone() }, "`shows`"),
            (Plan { shows: Some("streams/honset".to_owned()), ..whole.clone() }, "streams/honset"),
            (Plan { regression: None, ..whole.clone() }, "`regression`"),
            (Plan { actions: Vec::new(), ..whole.clone() }, "no action"),
        ] {
            std::fs::write(&path, plan.to_json()).expect("a file");
            let error = all(&[folder.path().to_owned()]).expect_err(lacks).to_string();
            assert!(error.contains("x.json") && error.contains(lacks), "{error}");
        }
    }
}
