//! Combines the options of `size` with the `[question]` section of its scenario.

use crate::error::Result;
use crate::input::catalogue::{CATALOGUE, questions};
use crate::input::scenario_file::question::Question;
use crate::input::targets;
use crate::process::invocation::subcommands;
use crate::sizing::Arguments;
use crate::words::spelling::nearest;
use groundhog_reports::input::{FileKind, has_extension};
use std::path::Path;

/// The options of the command line, with the scenario's `[question]` as their defaults.
pub fn combined_question(name: &str, arguments: &Arguments) -> Result<Question> {
    let settings = arguments.plan_options.settings();
    let text = scenario_text(name)?;
    let mut defaults = Question::of_file(name, &text, &settings)?;
    if defaults.require.is_empty() && has_extension(Path::new(name), "toml") {
        defaults.require = targets::find(name, &settings)?.remove(0).requirements.of_each_seed;
    }
    let given = arguments.question.clone();
    if let [_, second, ..] = &given.vary[..] {
        return Err(format!(
            "--vary takes one key: use --by {}=a,b,c to search once for each of its values, or --show METRIC to \
             see how much of another limit the trials use",
            second.key
        )
        .into());
    }
    // Setting or varying the file's `by` key replaces the file's list of values.
    let overridden: Vec<&String> =
        settings.iter().map(|setting| &setting.key).chain(given.vary.iter().map(|vary| &vary.key)).collect();
    defaults.by.retain(|by| !overridden.contains(&&by.key));
    // Each option that the command line omits is taken from the file.
    Ok(given.or(defaults))
}

/// The TOML text of a built-in question, a built-in scenario or a scenario file.
fn scenario_text(name: &str) -> Result<String> {
    let entries = || questions().iter().chain(CATALOGUE.iter());
    if let Some(entry) = entries().find(|entry| entry.name == name) {
        return Ok(entry.text.to_owned());
    }
    if has_extension(Path::new(name), "toml") {
        let text = targets::read_current_or_archived(Path::new(name), FileKind::Configuration)?;
        return Ok(text);
    }
    if name == "all" || name.contains('.') {
        return Err(format!("{name}: expected one question, scenario or scenario file (.toml)").into());
    }
    let size_command = subcommands().filter(|command| command.get_name() == "size");
    let mut names: Vec<&str> = entries().map(|entry| entry.name).collect();
    names.extend(size_command.flat_map(clap::Command::get_subcommands).map(clap::Command::get_name));
    let hint = match nearest(name, names.into_iter()) {
        Some(similar) => format!("the nearest is `{similar}`"),
        None => "see `list questions` and `list scenarios`".to_owned(),
    };
    Err(format!("unknown question or scenario `{name}`; {hint}").into())
}
