//! `groundhog baseline`: saves results for later comparison. Only changed baselines are rewritten.

use crate::runner::exit::answered;
use crate::support::Result;
use crate::support::file_names::{hashed_stem, stem_among};
use crate::support::invocation::command;
use crate::support::print::text::{self, wrapped};
use crate::support::registration::own_folder;
use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use groundhog_reports::{Exit, Measured, compare, counted, file_stem, measured, write_files};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The folder of the repository's baselines, seen from its root.
const FOLDER: &str = "scenarios/baselines";

#[derive(Subcommand)]
pub enum What {
    /// Save a run's results as the new baselines and print the changes.
    Update {
        /// The folder that `run --out` wrote.
        run: PathBuf,
        /// Why the results changed; stored in each updated baseline.
        #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
        reason: String,
        /// The baseline folder [default: scenarios/baselines, only at the root of Groundhog's repository]
        #[arg(long, value_name = "DIR")]
        baselines: Option<PathBuf>,
    },
}

pub fn main(What::Update { run, reason, baselines }: &What) -> Result<Exit> {
    let folder = baselines.clone().or_else(|| own_folder(FOLDER));
    let folder = folder.ok_or("specify the baseline folder with --baselines")?;
    let after = measured(run)?;
    if let Some(one) = after.iter().find(|one| one.has_bugs()) {
        return Err(format!("{} ran with an injected bug, so it cannot be a baseline", one.scenario).into());
    }
    let mut file_names = BTreeMap::new();
    for one in &after {
        file_names.insert(one.scenario.as_str(), file_name(&folder, &one.scenario, &after)?);
    }
    let path = |scenario: &str| file_names[scenario].clone();
    let known = after.iter().map(|one| folder.join(path(&one.scenario))).filter(|path| path.exists());
    let before: Vec<_> = known.map(|path| measured(&path)).collect::<Result<Vec<_>, _>>()?.concat();
    let has_others = |one: &&Measured| {
        let of_it = before.iter().find(|before| before.scenario == one.scenario);
        of_it.is_some_and(|before| !before.fingerprints.keys().eq(one.fingerprints.keys()))
    };
    if let Some(one) = after.iter().find(has_others) {
        let again = command(["run", &one.scenario, "--seeds", "10", "--out", "out/today"]);
        let scenario = &one.scenario;
        return Err(
            format!("{scenario} ran different seeds than its baseline; rerun it with `{again}`").into()
        );
    }
    let (comparison, _) = compare(&before, &after);
    if !before.is_empty() {
        text::out(&(comparison.text(text::width()) + "\n"));
    }
    let is_same =
        |scenario: &str| comparison.scenarios.iter().any(|pair| pair.scenario == scenario && pair.is_same());
    let moved = after.iter().filter(|one| !is_same(&one.scenario));
    let files: Vec<_> = moved.map(|one| (path(&one.scenario), one.baseline(reason))).collect();
    write_files(&folder, &files)?;
    let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    let wrote = format!("wrote {} to {}", counted(files.len() as u64, "baseline"), folder.display());
    let colon = if names.is_empty() { "" } else { ": " };
    answered(&format!("{}\n", wrapped(&format!("{wrote}{colon}{}", names.join(", ")), text::width(), 2)))
}

/// The file that already holds the scenario's baseline, or else one that no other scenario uses.
fn file_name(folder: &Path, scenario: &str, run: &[Measured]) -> Result<String> {
    let hashed = format!("{}.json", hashed_stem(scenario));
    for name in [&format!("{}.json", file_stem(scenario)), &hashed] {
        let path = folder.join(name);
        if path.exists() && measured(&path)?.iter().any(|stored| stored.scenario == scenario) {
            return Ok(name.clone());
        }
    }
    let preferred = format!("{}.json", stem_among(scenario, run.iter().map(|one| one.scenario.as_str())));
    let free = [&preferred, &hashed].into_iter().find(|name| !folder.join(name).exists());
    free.cloned().ok_or_else(|| {
        format!("{} holds the baseline of another scenario", folder.join(&hashed).display()).into()
    })
}
