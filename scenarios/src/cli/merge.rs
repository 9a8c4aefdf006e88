//! `groundhog merge`: combines the shards of a nightly run. A missing or killed shard makes the result incomplete.

use crate::cli::nightly;
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::exit::{claim_folder, is_within};
use crate::runner::results::history::{self, HistoryTarget};
use crate::runner::results::run_identity::ShardSet;
use crate::runner::results::saved::{self, Saved};
use crate::runner::results::{Results, SummaryOptions};
use crate::support::external::with_program;
use crate::support::print::text;
use crate::support::simulate::RunSettings;
use crate::support::{Result, target};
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
            let (out, folder) = (arguments.out.display(), folder.display());
            return Err(format!(
                "--out {out} contains the input {folder}, which would be archived; use a different folder"
            )
            .into());
        }
    }
    history::check_location(arguments.history.as_deref(), &arguments.out)?;
    // Archive the previous report first, so that a merge that fails does not leave an old verdict in place.
    let out = claim_folder(&arguments.out, None)?;
    history::check(arguments.history.as_deref(), &arguments.out)?;
    let mut shards = Vec::new();
    let mut errors = Vec::new();
    for folder in &arguments.folders {
        match Saved::read(folder) {
            Ok(saved) => shards.push((saved, folder.as_path())),
            Err(error) => {
                text::err(format_args!("warning: no shard results: {error}\n"));
                errors.push((folder, error));
            }
        }
    }
    // Use the order of an unsharded run.
    shards.sort_by_key(|(saved, _)| saved.shard_set.shards.first().copied());
    let shard_sets: Vec<_> = shards.iter().map(|(saved, folder)| (&saved.shard_set, *folder)).collect();
    let shard_set = ShardSet::join(&shard_sets)?;
    shard_sets.iter().try_for_each(|(shard_set, folder)| check_program(shard_set, folder))?;
    let targets = shard_set.spec.targets()?;
    let bugs = shard_set.spec.bugs.iter().map(|id| target::bug(id)).collect::<Result<Vec<_>, _>>()?;
    let monitor = Monitor::listen(arguments.limits)?;
    let repeat = |target: usize, seed: u64| nightly::repeat(&targets[target], seed, &bugs);
    let of = shard_set.shard_count;
    let missing: Vec<u32> = (1..=of).filter(|number| !shard_set.shards.contains(number)).collect();
    let results = Results {
        whole: shard_set.whole_command.clone(),
        out: Some(out),
        summary_options: arguments.summary_options,
        shard_set: Some(shard_set),
        history: arguments.history.clone().map(|file| HistoryTarget { file, skips_duplicate: true }),
        ..Results::new(&targets, &bugs, &repeat, false)
    };
    monitor.enforce_limits(&|| results.finish_early(&monitor), || {
        for (saved, folder) in shards {
            results.add_saved(saved, folder);
        }
        for (folder, error) in errors {
            // A shard that never started leaves an empty folder or none, and is reported as missing.
            let is_absent = matches!(folder.join(saved::FILE).try_exists(), Ok(false));
            if !is_absent || (missing.is_empty() && !folder.is_dir()) {
                results.add_unreadable(error.to_string());
            }
        }
        results.add_unfinished(missing.into_iter(), of, "is missing");
        results.write_failing(&RunSettings::stopped_by(&monitor.stop), &monitor);
    });
    Ok(results.finish(monitor.reason().as_ref()))
}

/// Failing seeds are run again for the report, which needs the external program that the shard tested.
fn check_program(shard_set: &ShardSet, folder: &Path) -> Result<()> {
    if shard_set.program == with_program(String::new()) {
        return Ok(());
    }
    let folder = folder.display();
    Err(match shard_set.program.trim_start() {
        "" => format!("{folder} did not test an external program; remove `-- COMMAND`").into(),
        program => {
            format!("{folder} was run with `{program}`; merge and all shards need the same command").into()
        }
    })
}
