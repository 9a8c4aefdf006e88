//! Selects the node and the time for `replay --disk` and `--state`, and runs the plan to copy that node.

use super::{Arguments, disk, invariant_in_verdict, plan_node};
use crate::error::Result;
use crate::input::durations::parse_simulated_us;
use crate::process::invocation::current_command_line;
use crate::results::exit::{exit_on_interrupt_within, print_failures};
use crate::results::node_state::{self, History, Inspector};
use crate::runner::simulate::{RunSettings, gather_from};
use clap::{ArgGroup, Args};
use groundhog_core::world::nodes::node_copy::DiskCopy;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run_copying_disk, run_with_logs};
use groundhog_sim::units::{NodeId, SimTime};
use std::path::PathBuf;

const INSPECTOR: Option<Inspector> = cfg_select! {
    feature = "builtin" => Some(crate::builtin::state::INSPECTOR),
    _ => None,
};

#[derive(Args)]
#[command(group(ArgGroup::new("look").args(["disk", "state"]).multiple(true)
    .conflicts_with_all(["stream", "message", "around", "within", "last", "all", "columns", "list", "json"])))]
pub struct LookOptions {
    /// Instead of events, print what --node holds in memory [default node: that of the violation, or else the one
    /// that most often lacked room]
    #[arg(long)]
    state: bool,
    /// Instead of printing events, write the files of --node to this new or empty folder [default node: as for --state]
    #[arg(long, value_name = "DIR")]
    disk: Option<PathBuf>,
    /// Look at the node just before this simulated time [default: the violation, the default node's last refusal
    /// for lack of room, or else the end of the run]
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us, requires = "look")]
    at: Option<u64>,
    /// List every row of --state
    #[arg(short, long, requires = "state")]
    verbose: bool,
}

impl LookOptions {
    /// The flag that asks to look at a node, if one is given.
    pub const fn flag(&self) -> Option<&'static str> {
        match (self.state, &self.disk) {
            (true, _) => Some("--state"),
            (false, Some(_)) => Some("--disk"),
            (false, None) => None,
        }
    }
}

/// A node at one time of a run.
pub struct Moment {
    pub node: NodeId,
    pub time: SimTime,
    /// Such as `just before 2.000000 s`.
    pub description: String,
    pub copy: DiskCopy,
}

pub fn main(arguments: &Arguments, plan: &Plan, run_settings: &RunSettings, flag: &str) -> Result<Exit> {
    let options = &arguments.look_options;
    if options.state {
        node_state::check(plan, INSPECTOR)?;
    }
    if let Some(folder) = &options.disk {
        disk::check(folder)?;
    }
    let look = || look(arguments, plan, run_settings, flag);
    exit_on_interrupt_within(arguments.memory_bytes, &current_command_line(), look)?
}

fn look(arguments: &Arguments, plan: &Plan, run_settings: &RunSettings, flag: &str) -> Result<Exit> {
    let options = &arguments.look_options;
    let mut node = match arguments.node[..] {
        [] => None,
        [node] => Some(plan_node(plan, node)?),
        _ => return Err(format!("{flag} takes only one --node").into()),
    };
    let mut time = options.at.map(|us| SimTime(us.saturating_mul(1_000)));
    let mut history = History::new(INSPECTOR);
    let mut occasion = "";
    if options.state || node.is_none() || time.is_none() || arguments.invariant.is_some() {
        let outcome;
        (outcome, history) = gather_from(run_with_logs, plan, run_settings, history, History::take)?;
        if let Some(violation) = find_violation(arguments, plan, outcome)? {
            node = node.or(violation.node);
            if time.is_none() {
                time = Some(violation.at);
                occasion = " (the violation)";
            }
        }
    }
    if node.is_none()
        && let Some(&(fullest, refused_at)) = history.fullest_nodes().first()
    {
        node = Some(fullest);
        if time.is_none() {
            time = Some(refused_at);
            occasion = " (its last refusal for lack of room)";
        }
    }
    let node =
        node.ok_or(format!("{flag} needs --node, because no violation names a node and none lacked room"))?;
    let time = time.unwrap_or(SimTime(u64::MAX));

    let run_options = RunOptions { poll_budget: run_settings.max_polls, ..RunOptions::default() };
    let (outcome, copy) = run_copying_disk(plan, run_options, node, time)?;
    let description = match (copy.ended_at, outcome.cut) {
        (None, _) => format!("just before {time}{occasion}"),
        (Some(end), None) => format!("at the end of the run ({end})"),
        (Some(end), Some(cut)) => {
            let (what, result) = if options.state { ("state", "not shown") } else { ("disk", "not written") };
            let problem = format!("{result}, because the run stopped at {end}: {cut}");
            return Ok(print_failures(
                &[Failure::new(Exit::Incomplete, what, problem)],
                /* json */ false,
            ));
        }
    };
    let moment = Moment { node, time: copy.ended_at.unwrap_or(time), description, copy };
    let mut exit = Exit::Passed;
    if options.state {
        let Moment { node, time, description, copy } = &moment;
        let look = node_state::Look {
            plan,
            history: &history,
            node: *node,
            time: *time,
            is_verbose: options.verbose,
        };
        exit = look.print(description, copy.memory.as_ref())?;
    }
    match &options.disk {
        Some(folder) => disk::export(plan, &moment, folder),
        None => Ok(exit),
    }
}

/// The violation at which a listing would end.
fn find_violation(arguments: &Arguments, plan: &Plan, outcome: Outcome) -> Result<Option<Violation>> {
    let Some(invariant) = arguments.invariant.clone().or_else(|| invariant_in_verdict(plan, &outcome)) else {
        return Ok(None);
    };
    let violation = outcome.violations.into_iter().find(|violation| violation.invariant == invariant);
    Ok(Some(violation.ok_or_else(|| format!("--invariant: {invariant} was not violated"))?))
}
