//! Surveys an external program after its seeds, and adds the result to the metrics and the summary.

use super::{Results, unmatched};
use crate::error::Result;
use crate::process::external::with_program;
use crate::process::invocation::{command, passed_options};
use crate::process::print::text;
use crate::requirements::requirement::Requirement;
use groundhog_reports::{count, write_files};
use groundhog_sim::plan::Plan;
use groundhog_sim::program::{DirectTest, Survey};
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

/// Surveys the program with the configuration of `seed`, unless the seeds could not run it. Nothing here can
/// fail the command.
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
    let mut failing_path = None;
    if !survey.plans().is_empty() && (survey.has_findings() || results.folders.out.is_some()) {
        match write_survey_plans(results, &survey, &base) {
            Ok(folder) => {
                let names = Vec::from_iter(survey.plans().into_iter().map(|(name, _)| file_name(name)));
                description += &format!("\nplans for `replay`: {} in {}", names.join(", "), folder.display());
                failing_path = survey.failing_plan().map(|name| folder.join(file_name(name)));
            }
            Err(error) => description += &format!("\nthe plans were not written: {error}"),
        }
    }
    let mut summary = text::labelled(Survey::METRIC, &description);
    // A wrapped command could not be pasted.
    if let Some(path) = failing_path {
        summary +=
            &format!("see it fail  {}\n", with_program(command(["replay", &path.display().to_string()])));
    }
    let settings = survey.suggested_settings();
    if !settings.is_empty() {
        let mut line = command(["exec", "--no-survey"]) + &passed_options(&["scenario", "set"]);
        for (key, value) in settings {
            line += &format!(" --set {key}={value}");
        }
        let label = if survey.failing_plan().is_some() { "if intended" } else { "test it" };
        summary += &format!("{label:13}{}\n", with_program(line));
    }
    results.survey.get_or_init(|| SurveyResults { summary, direct_tests });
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
