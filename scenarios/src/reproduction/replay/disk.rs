//! `groundhog replay --disk`: writes a node's files to a real folder.

use super::moment::Moment;
use crate::error::Result;
use crate::process::invocation::command;
use crate::results::exit::print_answer;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_exec::{ExternalProgram, write_disk};
use groundhog_reports::Exit;
use groundhog_sim::plan::Plan;
use std::fs;
use std::path::Path;

/// Fails if the files could not be written to `folder`, before the plan is run.
pub fn check(folder: &Path) -> Result<()> {
    if ExternalProgram::installed().is_some_and(|program| !program.is_traced) {
        return Err("--disk: with --no-trace, the program's files are not on the simulated disk".into());
    }
    if folder.exists() && !folder.read_dir().is_ok_and(|mut entries| entries.next().is_none()) {
        return Err(format!(
            "--disk: {} is not an empty folder; use a new or empty folder",
            folder.display()
        )
        .into());
    }
    Ok(())
}

pub fn export(plan: &Plan, moment: &Moment, folder: &Path) -> Result<Exit> {
    let Moment { node, description, copy, .. } = moment;
    // `write_disk` creates a new folder with access for only its owner.
    folder
        .parent()
        .map_or(Ok(()), fs::create_dir_all)
        .and_then(|()| write_disk(&copy.disk, folder))
        .map_err(|error| format!("--disk: cannot write {}: {error}", folder.display()))?;

    let mut answer = format!("wrote the files of {node} {description} to {}\n", folder.display());
    let store = folder.join(Path::new(copy.store_root.as_str()).strip_prefix(DATA_DIRECTORY)?);
    if folder.read_dir()?.next().is_none() {
        answer += "The node had no files.\n";
    } else if matches!(plan.protection.id(), "streams" | "guard") && store.is_dir() {
        answer +=
            &format!("see its records with: {}\n", command(["store", "list", &store.to_string_lossy()]));
    }
    print_answer(&answer)
}
