//! `groundhog sweep`: tests every crash point of a plan, and with `--errors` every disk call too.
//!
//! A [`Survey`] first runs the unmodified plan to list each node's crash points. The sweep then runs the plan
//! once for each disk image of each point, and saves failing points as plans. It works in *parts* of a few
//! points each, and appends each finished part to a *journal*. A sweep with errors has neither, because it merges
//! histories across all points.
//!
//! This file holds the options and the shared state. `execution` runs the sweep, `journal` lets it resume
//! after the last finished part, and `report` prints the result with its `findings` and `statistics`.

mod execution;
mod findings;
mod journal;
mod report;
mod statistics;

use crate::error::{Result, error_with_path};
use crate::input::durations::parse_simulated_us;
use crate::input::targets::Target;
use crate::process::print::progress::Progress;
use crate::reproduction::replay::plan_node;
use crate::results::exit::claim_folder;
use crate::runner::campaign::monitor::{Limits, Monitor, Reason};
use crate::runner::options::{Jobs, PlanOptions};
use crate::runner::simulate::Invariants;
use clap::Args;
use groundhog_core::explore::sweep;
use groundhog_core::explore::sweep::errors::ErrorTally;
use groundhog_core::explore::sweep::history::Findings;
use groundhog_core::explore::sweep::{MOST_DEPTH, Settings, Survey, SweepError, Tally};
use groundhog_core::untested::Tested;
use groundhog_reports::folder::archive::moved;
use groundhog_reports::format::file_stem;
use groundhog_reports::{Exit, RunFolder};
use groundhog_sim::plan::{Adjustment, Crypto, Plan};
use groundhog_sim::units::{NodeId, SimTime};
use journal::journal_name;
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

/// The real-time limit of one run, and the default memory limit of the process.
const LIMITS: Limits = Limits { run_time: Some(Duration::from_secs(300)), memory_bytes: None };

/// Each further error multiplies the number of runs by ten or more.
const MAX_ERRORS: i64 = 4;

#[derive(Args)]
#[command(arg = crate::runner::options::shrink_for())]
pub struct Arguments {
    /// A scenario name, a scenario file (.toml), a plan file (.json), or a built-in plan such as `group-commit`,
    /// `retirement-batch` or `custody-take`.
    target: String,
    /// The seed that generates the plan [default: 0]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Crash only this node; repeatable [default: every node]
    #[arg(long, value_name = "N")]
    node: Vec<u16>,
    #[command(flatten)]
    plan_options: PlanOptions,
    /// Check only invariants of one kind.
    #[arg(long, value_enum, default_value_t)]
    invariants: Invariants,
    /// Number of crashes after the first. Without --errors, each strikes during the recovery from the previous one
    /// [default: 2, or 1 with --errors]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(0..=i64::from(MOST_DEPTH)))]
    depth: Option<u8>,
    /// Also fail each disk call in turn, up to N in one run. Errors and crashes then strike in any order and at any time.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=MAX_ERRORS))]
    errors: u8,
    /// Test only crash points at or after this simulated time.
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us)]
    from: Option<u64>,
    /// Test only crash points before this simulated time.
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us)]
    until: Option<u64>,
    /// Maximum number of disk images to run for one crash.
    #[arg(long, value_name = "N", default_value_t = sweep::MOST_IMAGES as u32, value_parser = clap::value_parser!(u32).range(1..=1_048_576))]
    most_images: u32,
    /// Pass even if some crashes have more disk images than were run.
    #[arg(long)]
    allow_sampling: bool,
    /// Stop at the first violation.
    #[arg(long)]
    first: bool,
    /// Do not shrink failing plans. By default, the first failure of each cause is shrunk.
    #[arg(long)]
    no_shrink: bool,
    #[command(flatten)]
    jobs: Jobs,
    /// The folder for failing plans and for the journal from which an interrupted sweep resumes [default:
    /// out/sweep-SCENARIO-SEED]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// One sweep, shared between its worker threads and the monitor, which stops it on a signal or at `LIMITS`.
struct Sweep<'a> {
    arguments: &'a Arguments,
    target: Target,
    plan: Plan,
    settings: Settings,
    folder: RunFolder,
    journal_path: PathBuf,
    monitor: Monitor,
    progress: Progress,
    state: Mutex<SweepState>,
}

/// The progress of a sweep.
#[derive(Clone, Debug, Default)]
struct SweepState {
    survey: Survey,
    /// The entries of the script that did not happen as they were written, without any added crash.
    missed_entries: Vec<Adjustment>,
    /// The counts and findings so far.
    tally: Tally,
    /// The same for a sweep with errors.
    with_errors: ErrorTally,
    /// The number of finished crash points.
    finished_points: u64,
    /// How many of those were read from the journal.
    resumed_points: u64,
    /// The number of runs in this process.
    runs: u64,
    /// How many of those violated an invariant.
    violating_runs: u64,
    /// Why the sweep ended early, if it did.
    stopped: Option<SweepError>,
    /// The attacks and faults that the runs of the finished parts exercised.
    tested: Tested,
    /// The same for the current part.
    tested_in_part: Tested,
    /// The error from writing the journal, which ends the sweep.
    write_error: Option<String>,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let sweep = Sweep::new(arguments)?;
    // If a run hangs and ignores the stop, report what was found before the process exits.
    let on_forced_exit = || {
        sweep.progress.finish();
        sweep.finish(Some(&sweep.monitor.reason().unwrap_or(Reason::Stuck)), /* shrink_with */ None)
    };
    let is_complete = sweep.monitor.enforce_limits(&on_forced_exit, || sweep.run_all_parts())?;
    sweep.progress.finish();
    let reason = sweep.monitor.reason();
    let should_shrink = reason.is_none() && !arguments.no_shrink;
    // Shrinking can hang too, so `finish` shrinks only if it is given a handler for that.
    let exit = sweep.finish(reason.as_ref(), /* shrink_with */ should_shrink.then_some(&on_forced_exit));
    if is_complete {
        // All findings are saved now. A leftover journal is harmless.
        let _ = fs::remove_file(&sweep.journal_path);
    }
    Ok(exit)
}

impl<'a> Sweep<'a> {
    fn new(arguments: &'a Arguments) -> Result<Self> {
        let plan_options = &arguments.plan_options;
        let seed = arguments.seed.unwrap_or(0);
        let target = plan_options.target(&arguments.target, seed)?;
        target.check_scenario_option("--seed", arguments.seed.is_some())?;
        // A keyed hash is faster and produces the same verdicts.
        let plan = Plan { crypto: Crypto::KeyedHash, ..target.plan(seed, &plan_options.bug) };
        if arguments.errors > 0 && plan.protection.is_external() {
            let advice = "for random errors, use `exec --set disks.errors=N`";
            return Err(
                format!("--errors cannot fail the calls of an external program in turn; {advice}").into()
            );
        }
        let nodes: BTreeSet<NodeId> =
            arguments.node.iter().map(|node| plan_node(&plan, *node)).collect::<Result<_, _>>()?;
        let us_to_sim_time =
            |us: Option<u64>, default_ns| SimTime(us.map_or(default_ns, |us| us.saturating_mul(1_000)));
        let settings = Settings {
            nodes: nodes.into_iter().collect(),
            depth: arguments.depth.unwrap_or(if arguments.errors > 0 { 1 } else { MOST_DEPTH }),
            within: us_to_sim_time(arguments.from, 0)..us_to_sim_time(arguments.until, u64::MAX),
            most_images: arguments.most_images as usize,
        };
        // An interrupted sweep resumes in its existing folder.
        let default_folder =
            || PathBuf::from("out").join(format!("sweep-{}-{}", file_stem(&plan.scenario), plan.seed));
        let journal_file = journal_name(&plan, &settings, arguments);
        let folder =
            claim_folder(&arguments.out.clone().unwrap_or_else(default_folder), Some(&journal_file))?;
        let journal_path = folder.path().join(journal_file);
        // Another command may have archived the journal in `earlier/` since the interruption.
        if !journal_path.exists()
            && let Some(archived) = moved(&journal_path)
        {
            fs::rename(archived, &journal_path).map_err(error_with_path(&journal_path))?;
        }
        let monitor = Monitor::listen(LIMITS)?;
        let progress = Progress::new(/* total */ None, "runs");
        let state = Mutex::default();
        Ok(Self { arguments, target, plan, settings, folder, journal_path, monitor, progress, state })
    }

    fn problems(&self, state: &SweepState) -> Findings {
        if self.arguments.errors > 0 {
            state.with_errors.findings.clone()
        } else {
            Findings::of_tally(state.tally.clone())
        }
    }

    fn state(&self) -> MutexGuard<'_, SweepState> {
        self.state.lock().expect("the lock's holders do not panic")
    }
}
