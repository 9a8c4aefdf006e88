//! Resolves a name on the command line to built-in scenarios or to a file.

use super::{Source, Target};
use crate::input::arguments::unknown_name_error;
use crate::input::catalogue::{CATALOGUE, lacks_program, other_exec_scenarios, plans, questions};
use crate::input::scenario_file::{self, Setting};
use crate::process::print::text;
use groundhog_reports::input::{FileKind, has_extension};
use groundhog_sim::plan::Plan;
use groundhog_sim::protections;
use std::path::Path;

/// Reads a plan from a file or from the catalogue.
///
/// # Errors
/// If `name` is not a valid plan.
pub fn read_plan(name: &str) -> Result<Plan, String> {
    match find(name, &[])?.pop().map(|target| target.source) {
        Some(Source::Plan(plan)) => Ok(*plan),
        _ => Err(format!("{name} is not a plan; create one with `groundhog plan` or `groundhog run --out`")),
    }
}

/// Resolves `name` and applies `settings`. The name is a built-in scenario, sizing question or plan, a file
/// path, or `all`. Only `all` gives several targets.
pub fn find(name: &str, settings: &[Setting]) -> Result<Vec<Target>, String> {
    let scenarios = CATALOGUE.iter().filter(|entry| name == "all" || entry.name == name);
    let sizing_questions = questions().iter().filter(|entry| entry.name == name);
    let exec_scenario = other_exec_scenarios().find(|entry| entry.name == name);
    if lacks_program(name) {
        return Err(format!("{name} tests an external program; end the command with `-- COMMAND`"));
    }
    let mut targets = Vec::new();
    for entry in scenarios.chain(sizing_questions).chain(exec_scenario) {
        let mut target =
            scenario_target(entry.name, &format!("scenario {}", entry.name), entry.text, settings)?;
        target.pristine = settings.is_empty();
        // The user has not written these requirements, and they were not meant for other settings.
        target.requirements.of_question.clear();
        if !target.pristine && settings.iter().all(|setting| setting.key != scenario_file::question::REQUIRE)
        {
            target.requirements.waive();
        }
        targets.push(target);
    }
    if !targets.is_empty() {
        return Ok(targets);
    }
    let path = Path::new(name);
    let target = if let Some(entry) = plans().iter().find(|entry| entry.name == name) {
        plan_target(name, entry.text, settings)?
    } else if has_extension(path, "toml") {
        scenario_target(name, name, &read_current_or_archived(path, FileKind::Configuration)?, settings)?
    } else if has_extension(path, "json") {
        plan_target(name, &read_current_or_archived(path, FileKind::Plan)?, settings)?
    } else if path.extension().is_none() && !path.exists() {
        let entries = CATALOGUE.iter().chain(plans()).chain(questions()).chain(other_exec_scenarios());
        let names = entries.map(|entry| entry.name).chain(["all"]);
        return Err(unknown_name_error("scenario or file", name, names));
    } else {
        return Err(format!("{name} is neither a scenario (.toml) nor a plan (.json)"));
    };
    Ok(vec![target])
}

/// Parses the TOML of a scenario. `file` names it in errors.
pub fn scenario_target(name: &str, file: &str, text: &str, settings: &[Setting]) -> Result<Target, String> {
    let (scenario, requirements) = scenario_file::read_among(protections::all(), file, text, settings)
        .map_err(|error| error.to_string())?;
    let set_keys = settings.iter().map(|setting| setting.key.clone()).collect();
    Ok(Target {
        requirements,
        text: text.into(),
        set_keys,
        ..Target::new(name, Source::Scenario(Box::new(scenario)))
    })
}

/// Parses the JSON of a fixed plan. Fails if there are `settings`, which apply only to scenarios.
fn plan_target(name: &str, text: &str, settings: &[Setting]) -> Result<Target, String> {
    let mut plan = crate::input::plan_file::parse_plan(Path::new(name), text)?;
    plan.is_fixed = true;
    for warning in plan.ignored_triggers() {
        text::err(format_args!("warning: {name}: {warning}\n"));
    }
    let target = Target::new(name, Source::Plan(Box::new(plan)));
    // `--profile` arrives as one of the settings. Check it first, so that the error names the right option.
    let has_profile = settings.iter().any(|setting| setting.key == scenario_file::profile::KEY);
    target.check_scenario_option("--profile", has_profile)?;
    target.check_scenario_option("--set", !settings.is_empty())?;
    Ok(target)
}

/// Reads a file. A later run with the same output folder archives earlier output, so if the file was moved
/// that way, this reads it from its new place and prints a note.
pub fn read_current_or_archived(path: &Path, kind: FileKind) -> Result<String, String> {
    let text = kind.read_text(path).or_else(|error| {
        let moved = groundhog_reports::folder::archive::moved(path).ok_or(error)?;
        text::err(format_args!(
            "note: {} was moved by a later run; using {}\n",
            path.display(),
            moved.display()
        ));
        kind.read_text(&moved)
    });
    text.map_err(|error| format!("cannot read {}: {error}", path.display()))
}
