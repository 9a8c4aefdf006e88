//! Loads and adds regression cases, which are minimal plans that once showed a bug.
//!
//! A case is a plan file whose field `shows` names the invariant that the bug violated. The `check` module
//! runs the cases.

mod check;

pub use check::{CorpusResults, PART, check_all, skipped_failure};

use crate::error::{Result, error_with_path};
use crate::input::plan_file::parse_plan;
use crate::process::output_file::check_replaceable;
use crate::process::registration::{self, REGISTERED};
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::format::file_stem;
use groundhog_reports::input::{FileKind, has_extension, without_gz};
use groundhog_sim::plan::{Plan, Regression};
use std::path::{Path, PathBuf};

/// The file name and text of each built-in regression case.
const BUILT_IN: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/corpus.rs"));

/// The folder of the built-in cases, relative to the root of the repository.
const FOLDER: &str = "scenarios/corpus";

/// Every regression case that a command runs.
#[derive(Clone, Debug, Default)]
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

/// The default name of a case: the plan's injected bugs, the violated `invariant`, the scenario and the seed.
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
            let text = FileKind::Plan.read_text(&path).map_err(error_with_path(&path))?;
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
    if groundhog_core::protections::invariants().iter().all(|known| known.id != invariant) {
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
        check_is_same_case(&path, plan)?;
    }
    let is_case =
        |path: &Path| FileKind::Plan.read_text(path).is_ok_and(|text| parse_plan(path, &text).is_ok());
    check_replaceable(&path, "regression case", is_case)?;
    write_files(folder, &[(format!("{name}.json"), plan.to_json())])?;
    Ok(path)
}

/// Checks that the existing file at `path` holds the same plan with the same reason. The date on which the
/// case was added may differ.
fn check_is_same_case(path: &Path, plan: &Plan) -> Result<()> {
    let existing = FileKind::Plan.read_text(path).ok().and_then(|text| parse_plan(path, &text).ok());
    let reason = |plan: &Plan| plan.regression.as_ref().map(|regression| regression.reason.clone());
    let existing_reason = existing.as_ref().and_then(reason);
    let is_same_plan =
        |existing: &Plan| *existing == Plan { regression: existing.regression.clone(), ..plan.clone() };
    if existing_reason == reason(plan) && existing.as_ref().is_some_and(is_same_plan) {
        return Ok(());
    }
    let existing_reason = existing_reason.as_deref().unwrap_or("none; the file is not a regression case");
    let advice = "choose a different --name, or overwrite it with --replace";
    Err(format!("{} already exists, with the reason: {existing_reason}\n{advice}", path.display()).into())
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
            crate::input::targets::find("crash-mid-batch", &[]).expect("it is in the catalogue").remove(0);
        target.plan(7, &[])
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
