//! `groundhog replay --disk`: writes a node's files, as they were at one time, to a real folder.

use super::{Arguments, invariant_in_verdict, plan_node};
use crate::runner::exit::{exit_on_interrupt_within, print_answer, print_failures};
use crate::support::Result;
use crate::support::durations::parse_simulated_us;
use crate::support::invocation::{command, current_command_line};
use crate::support::simulate::{RunSettings, simulate};
use clap::Args;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::external::{ExternalProgram, write_disk};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run_copying_disk};
use groundhog_sim::units::SimTime;
use groundhog_sim::world::DATA_DIRECTORY;
use std::fs;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub struct DiskOptions {
    /// Instead of printing events, write the files of --node to this new folder [default node: that of the violation]
    #[arg(long, value_name = "DIR", conflicts_with_all = ["stream", "around", "within", "last", "all", "columns", "list", "json"])]
    pub disk: Option<PathBuf>,
    /// Take the files of --disk just before this simulated time [default: the violation, or else the end of the run]
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us, requires = "disk")]
    at: Option<u64>,
}

pub fn main(arguments: &Arguments, plan: &Plan, run_settings: &RunSettings, folder: &Path) -> Result<Exit> {
    if ExternalProgram::installed().is_some_and(|program| !program.is_traced) {
        return Err("--disk: with --no-trace, the program's files are not on the simulated disk".into());
    }
    if folder.exists() && !folder.read_dir().is_ok_and(|mut entries| entries.next().is_none()) {
        return Err(format!("--disk: {} exists; use a new or empty folder", folder.display()).into());
    }
    exit_on_interrupt_within(arguments.memory_bytes, &current_command_line(), || {
        export(arguments, plan, run_settings, folder)
    })?
}

fn export(arguments: &Arguments, plan: &Plan, run_settings: &RunSettings, folder: &Path) -> Result<Exit> {
    let mut node = match arguments.node[..] {
        [] => None,
        [node] => Some(plan_node(plan, node)?),
        _ => return Err("--disk takes the files of only one --node".into()),
    };
    let mut time = arguments.disk_options.at.map(|us| SimTime(us.saturating_mul(1_000)));
    if (node.is_none() || time.is_none() || arguments.invariant.is_some())
        && let Some(violation) = find_violation(arguments, plan, run_settings)?
    {
        node = node.or(violation.node);
        time = time.or(Some(violation.at));
    }
    let node = node.ok_or("--disk needs --node, because no violation names a node")?;
    let time = time.unwrap_or(SimTime(u64::MAX));

    let options = RunOptions { poll_budget: run_settings.max_polls, ..RunOptions::default() };
    let (outcome, copy) = run_copying_disk(plan, options, node, time)?;
    let moment = match (copy.ended_at, outcome.cut) {
        (None, _) => format!("just before {time}"),
        (Some(end), None) => format!("at the end of the run ({end})"),
        (Some(end), Some(cut)) => {
            let failure = Failure::new(
                Exit::Incomplete,
                "disk",
                format!("not written, because the run stopped at {end}: {cut}"),
            );
            return Ok(print_failures(&[failure], /* json */ false));
        }
    };
    // The folder itself is created last, with access for only its owner.
    fs::create_dir_all(folder)
        .and_then(|()| fs::remove_dir(folder))
        .and_then(|()| write_disk(&copy.disk, folder))
        .map_err(|error| format!("--disk: cannot write {}: {error}", folder.display()))?;

    let mut answer = format!("wrote the files of {node} {moment} to {}\n", folder.display());
    let store = folder.join(Path::new(copy.store_root.as_str()).strip_prefix(DATA_DIRECTORY)?);
    if folder.read_dir()?.next().is_none() {
        answer += "The node had no files.\n";
    } else if matches!(plan.protection.id(), "streams" | "guard") && store.is_dir() {
        answer +=
            &format!("see its records with: {}\n", command(["store", "list", &store.to_string_lossy()]));
    }
    print_answer(&answer)
}

/// The violation at which a listing would end.
fn find_violation(
    arguments: &Arguments,
    plan: &Plan,
    run_settings: &RunSettings,
) -> Result<Option<Violation>> {
    let outcome = simulate(plan, run_settings)?;
    let Some(invariant) = arguments.invariant.clone().or_else(|| invariant_in_verdict(plan, &outcome)) else {
        return Ok(None);
    };
    let violation = outcome.violations.into_iter().find(|violation| violation.invariant == invariant);
    Ok(Some(violation.ok_or_else(|| format!("--invariant: {invariant} was not violated"))?))
}
