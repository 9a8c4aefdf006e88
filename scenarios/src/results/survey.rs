//! Surveys an external program after its seeds, and adds the result to the metrics and the summary.

use super::{Results, unmatched};
use crate::error::Result;
use crate::process::external::with_program;
use crate::process::invocation::{command, passed_options, quote};
use crate::process::print::text;
use crate::requirements::requirement::Requirement;
use crate::runner::failures::replay_command;
use groundhog_core::program::survey::Survey;
use groundhog_core::program::survey::direct::DirectTest;
use groundhog_core::words::count;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::{Exit, Failure, Part};
use groundhog_sim::plan::Plan;
use groundhog_sim::program::{ActedOnce, Judge};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// What a survey adds to the output.
pub(super) struct SurveyResults {
    pub summary: String,
    /// The survey's tests of the requirements, by their text.
    pub direct_tests: BTreeMap<String, DirectTest>,
}

/// Surveys the program with the configuration of `seed`, unless the seeds could not run it. A replay that
/// nothing allows fails the command.
pub fn run(
    results: &Results<'_>,
    seed: u64,
    budget: u64,
    requirements: &[Requirement],
    stop: &Arc<AtomicBool>,
) {
    let is_runnable = !results.tally().has_aborted_program();
    let has_delivered = results.tally().by_target[0].totals.dispatched > 0;
    if !is_runnable || !has_delivered || unmatched::is_unmatched(&results.tally()) {
        return;
    }
    let base = results.seeds.targets[0].plan(seed, results.seeds.bugs);
    let required = Vec::from_iter(requirements.iter().filter_map(Requirement::required_memory));
    let survey = Survey::run_with_requirements(&base, budget, &required, stop);
    let mut direct_tests = BTreeMap::new();
    for requirement in requirements {
        if let Some(test) = requirement.required_memory().and_then(|required| survey.direct_test(required)) {
            direct_tests.insert(requirement.text.clone(), test.clone());
        }
    }
    results.tally().by_target[0].totals.add_survey(&survey);
    let mut description = survey.to_string();
    if stop.load(Ordering::Relaxed) {
        description += "\nthe survey was stopped by --watchdog, --max-memory or a signal";
    } else if survey.is_budget_spent() {
        description += &format!("\nto search further, raise --survey-budget above {}", count(budget));
    }
    let failing_plan = survey.failing_plan(&required);
    let mut failing_path = None;
    if !survey.plans().is_empty() && (survey.has_findings() || results.folders.out.is_some()) {
        match write_survey_plans(results, &survey, &base) {
            Ok(folder) => {
                let names = Vec::from_iter(survey.plans().into_iter().map(|(name, _)| file_name(name)));
                description += &format!("\nplans for `replay`: {} in {}", names.join(", "), folder.display());
                failing_path = failing_plan.map(|name| folder.join(file_name(name)));
            }
            Err(error) => description += &format!("\nthe plans were not written: {error}"),
        }
    }
    let mut summary = text::labelled(Survey::METRIC, &description);
    let suggestion = suggested_command(&survey, failing_plan.is_some());
    if failing_plan.is_some() {
        let saw = if survey.forgets_while_fresh() {
            "the survey saw a replay accepted while its timestamp was still fresh, so the id is forgotten too early"
        } else {
            "the survey saw a replay accepted that neither the guarantee nor a `remembers` requirement allows"
        };
        let repeat =
            failing_path.map_or_else(|| results.repeat_all_command.clone(), |path| replay_command(&path));
        let mut failure = Failure::new(Exit::Broken, ActedOnce::ID, saw).repeat(repeat);
        if let Some(command) = suggestion {
            failure = failure.detail(Failure::IF_INTENDED, command);
        }
        results.add_part(Part { what: "survey", passed: 0, of: 1, verdict: Exit::Broken }, vec![failure]);
    } else if let Some(command) = suggestion {
        // A wrapped command could not be pasted.
        summary += &format!("test it      {command}\n");
    }
    results.survey.get_or_init(|| SurveyResults { summary, direct_tests });
}

/// The command that tests the program within the limits that it seems to have.
fn suggested_command(survey: &Survey, has_failed: bool) -> Option<String> {
    let passed = passed_options(&["scenario", "set", "require", "survey-budget", "seeds", "jobs"]);
    let mut options = String::new();
    for (key, value) in survey.suggested_settings() {
        let option = format!(" --set {key}={value}");
        if !passed.contains(&option) {
            options += &option;
        }
    }
    if has_failed && let Some(requirement) = survey.suggested_requirement() {
        options += &format!(" --require {}", quote(&requirement));
    }
    (!options.is_empty()).then(|| with_program(command(["exec"]) + &passed + &options))
}

/// Returns their folder.
fn write_survey_plans(results: &Results<'_>, survey: &Survey, base: &Plan) -> Result<PathBuf> {
    let folder = results.folders.folder_with_prefix("survey-", base)?;
    let files: Vec<(String, String)> =
        survey.plans().into_iter().map(|(name, plan)| (file_name(name), plan.to_json())).collect();
    write_files(&folder, &files)?;
    Ok(folder)
}

fn file_name(plan_name: &str) -> String {
    format!("{plan_name}.json")
}
