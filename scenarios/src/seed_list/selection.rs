//! Resolves the scenario arguments of a command to a list of scenarios in a fixed order.

use crate::error::error_with_path;
use crate::input::catalogue::CATALOGUE;
use crate::input::targets::{self, Target};
use crate::process::invocation::command;
use groundhog_reports::input::has_extension;
use std::path::Path;

/// Resolves catalogue names, scenario files and folders of them. No name selects the whole catalogue.
pub fn select(names: &[String]) -> Result<Vec<Target>, String> {
    if names.is_empty() {
        return targets::find("all", &[]);
    }
    let mut targets: Vec<Target> = Vec::new();
    for name in names.iter().map(|name| expand_folder(name)).collect::<Result<Vec<_>, _>>()?.concat() {
        for target in targets::find(&name, &[])? {
            if target.as_scenario().is_none() {
                let run = command(["run", &name]);
                return Err(format!("{name} is a fixed plan, but this command needs scenarios; use `{run}`"));
            }
            match targets.iter().find(|existing| existing.scenario_name() == target.scenario_name()) {
                None => targets.push(target),
                Some(existing) if existing.argument == target.argument => {}
                Some(existing) => {
                    let both = format!("{} and {}", existing.argument, target.argument);
                    return Err(format!("{both} have the same name, {}; rename one", target.scenario_name()));
                }
            }
        }
    }
    // Shards must agree on the order, whichever order their arguments have.
    targets.sort_by_cached_key(|target| {
        let index = CATALOGUE.iter().position(|entry| entry.name == target.argument);
        (index.unwrap_or(usize::MAX), target.argument.clone())
    });
    Ok(targets)
}

/// The scenario files in a folder, or else the name itself.
fn expand_folder(name: &str) -> Result<Vec<String>, String> {
    let folder = Path::new(name);
    if name == "all" || CATALOGUE.iter().any(|entry| entry.name == name) || !folder.is_dir() {
        return Ok(vec![name.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(error_with_path(folder))? {
        let path = entry.map_err(error_with_path(folder))?.path();
        if has_extension(&path, "toml") {
            files.push(path.display().to_string());
        }
    }
    if files.is_empty() {
        return Err(format!("{name} contains no scenario file (.toml)"));
    }
    files.sort();
    Ok(files)
}
