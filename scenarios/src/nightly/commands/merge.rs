//! `groundhog merge`: combines the shards of a nightly run. A missing or killed shard makes the result
//! incomplete.
//!
//! The command checks that the shards belong together, adds up the results, reruns failing seeds to write
//! their reports, and prints one verdict.

use crate::error::Result;
use crate::input::arguments::parse_bug;
use crate::nightly;
use crate::process::external::is_program_of;
use crate::process::print::text;
use crate::results::exit::{claim_folder, is_within};
use crate::results::history::{self, HistoryTarget};
use crate::results::run_identity::ShardSet;
use crate::results::saved::{self, Saved};
use crate::results::{Results, SummaryOptions, merge, reruns};
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::simulate::RunSettings;
use clap::Args;
use groundhog_reports::Exit;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub struct Arguments {
    /// The folders that the shards wrote, in any order.
    #[arg(required = true, value_name = "DIR")]
    folders: Vec<PathBuf>,
    /// The output folder. Earlier results in it are moved to DIR/earlier.
    #[arg(long, value_name = "DIR", default_value = "out/merged")]
    out: PathBuf,
    /// Append the merged results to this history file (see `groundhog history`).
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    #[command(flatten)]
    summary_options: SummaryOptions,
    #[command(flatten)]
    limits: Limits,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    for folder in &arguments.folders {
        if is_within(folder, &arguments.out) {
            let out = arguments.out.display();
            let folder = folder.display();
            return Err(format!(
                "--out {out} contains the input {folder}, which would be archived; use a different folder"
            )
            .into());
        }
    }
    history::check_location(arguments.history.as_deref(), &arguments.out)?;
    // Claim the folder before reading the shards, so that a merge that fails does not leave an old verdict in
    // place.
    let out = claim_folder(&arguments.out, /* resume_file */ None)?;
    // Unlike the check above, this one opens the history file, and needs the output folder to exist.
    history::check(arguments.history.as_deref(), &arguments.out)?;

    let mut shards = Vec::new();
    let mut read_errors = Vec::new();
    for folder in &arguments.folders {
        match Saved::read(folder) {
            Ok(saved) => shards.push((saved, folder.as_path())),
            Err(error) => {
                text::err(format_args!("warning: no shard results: {error}\n"));
                read_errors.push((folder, error));
            }
        }
    }
    // Use the order of an unsharded run.
    shards.sort_by_key(|(saved, _)| saved.shard_set.shards.first().copied());
    let shard_sets: Vec<_> = shards.iter().map(|(saved, folder)| (&saved.shard_set, *folder)).collect();
    let shard_set = ShardSet::join(&shard_sets)?;
    shard_sets.iter().try_for_each(|(shard_set, folder)| check_program(shard_set, folder))?;

    // `join` has rejected an empty list.
    let (first_set, first_folder) = shard_sets[0];
    let first_number = first_set.shards.first().copied().unwrap_or_default();

    let targets = shard_set.spec.targets()?;
    let bugs = shard_set.spec.bugs.iter().map(|id| parse_bug(id)).collect::<Result<Vec<_>, _>>()?;
    let monitor = Monitor::listen(arguments.limits)?;
    let repeat_command = |target: usize, seed: u64| nightly::repeat_command(&targets[target], seed, &bugs);
    let shard_count = shard_set.shard_count;
    let missing_shards: Vec<u32> =
        (1..=shard_count).filter(|number| !shard_set.shards.contains(number)).collect();
    let mut results =
        Results::new(&targets, &bugs, &repeat_command, Some(out), /* is_single_run */ false);
    results.repeat_all_command = shard_set.whole_command.clone();
    results.summary_options = arguments.summary_options;
    results.shard_set = Some(shard_set);
    // Merging the same shards twice adds only one entry.
    results.history = arguments.history.clone().map(|file| HistoryTarget { file, skips_duplicate: true });
    let on_forced_exit = || results.finish_early(&monitor);
    monitor.enforce_limits(&on_forced_exit, || {
        for (saved, folder) in shards {
            merge::add_saved(&results, saved, folder);
        }
        for (folder, error) in read_errors {
            // A shard that never started leaves an empty folder or none. It is reported below as missing, so
            // its read error is not reported as well.
            let is_absent = matches!(folder.join(saved::FILE).try_exists(), Ok(false));
            // If no shard is missing, a path that is not a folder must be a wrong argument.
            let is_wrong_path = is_absent && missing_shards.is_empty() && !folder.is_dir();
            if !is_absent || is_wrong_path {
                merge::add_unreadable(&results, error.to_string());
            }
        }
        let missing = missing_shards
            .into_iter()
            .map(|number| (number, folder_of_shard(number, first_number, first_folder)));
        merge::add_unfinished(&results, missing, shard_count, "is missing");
        reruns::write_failure_reports(&results, &RunSettings::stopped_by(&monitor.stop), &monitor);
    });
    Ok(results.finish(monitor.reason().as_ref()))
}

/// A folder for the missing shard `number`. It is named like the folder of another shard, so that the same
/// pattern finds both.
fn folder_of_shard(number: u32, other_number: u32, other: &Path) -> PathBuf {
    let name = other.file_name().unwrap_or_default().to_string_lossy();
    other.with_file_name(match name.split_once(&other_number.to_string()) {
        Some((before, after)) => format!("{before}{number}{after}"),
        None => format!("{name}-{number}"),
    })
}

/// Rejects a shard that tested another external program than this call names. Failing seeds are run again for
/// the report, which needs the same program.
fn check_program(shard_set: &ShardSet, folder: &Path) -> Result<()> {
    if is_program_of(&shard_set.program) {
        return Ok(());
    }
    let folder = folder.display();
    Err(match shard_set.program.trim_start() {
        "" => format!("{folder} did not test an external program; remove `-- COMMAND`").into(),
        _ => format!(
            "{folder} tested another command or other options; merge and all shards need the same command"
        )
        .into(),
    })
}
