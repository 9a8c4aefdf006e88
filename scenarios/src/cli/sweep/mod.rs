//! `groundhog sweep`: tests every crash point of a plan.
//!
//! A *crash point* is a moment at which a node can crash: a phase of a disk operation, or a step of a commit.
//! An *image* is a disk state that such a crash can leave. A [`Survey`] first runs the unmodified plan to
//! list each node's points. The sweep then runs the plan once for each image of each point, and saves failing
//! points as plans.
//!
//! The points are swept in *parts* of a few each. Every finished [`Part`] is appended to a journal, so that
//! an interrupted sweep can resume with the same plan, options and build.

mod report;

use crate::cli::replay::plan_node;
use crate::runner::campaign::monitor::{Limits, Monitor, Reason};
use crate::runner::campaign::pool;
use crate::runner::exit::claim_folder;
use crate::runner::options::{Jobs, PlanOptions};
use crate::support::Result;
use crate::support::durations::parse_simulated_us;
use crate::support::external;
use crate::support::print::progress::Progress;
use crate::support::simulate::Invariants;
use crate::support::target::{Target, error_with_path};
use clap::Args;
use groundhog_reports::{Exit, RunFolder, count, moved};
use groundhog_sim::explore::sweep::{
    self, Job, JobResult, MOST_DEPTH, Runner, Settings, Survey, SweepError, Tally,
};
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::plan::{Crypto, FaultKind, Plan};
use groundhog_sim::run::{RunError, RunOptions};
use groundhog_sim::tested::Tested;
use groundhog_sim::units::{NodeId, SimTime};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant, UNIX_EPOCH};

/// The real-time limit of one run, and the memory limit of the process.
const LIMITS: Limits = Limits { run_time: Duration::from_secs(300), memory_bytes: 4 << 30 };

/// Crash points per thread in one journal entry.
const POINTS_PER_THREAD: u64 = 4;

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
    /// Number of nested crashes during recovery: 0 for none, 2 to also crash the second recovery.
    #[arg(long, value_name = "N", default_value_t = MOST_DEPTH, value_parser = clap::value_parser!(u8).range(0..=i64::from(MOST_DEPTH)))]
    depth: u8,
    /// Test only crash points at or after this simulated time.
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us)]
    from: Option<u64>,
    /// Test only crash points before this simulated time.
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us)]
    until: Option<u64>,
    /// Downtime after each crash, in simulated microseconds.
    #[arg(long, value_name = "US", hide = true, default_value_t = sweep::DOWN_US, value_parser = clap::value_parser!(u64).range(..=3_600_000_000))]
    down_us: u64,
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

/// One sweep, shared between its worker threads and the monitor.
struct Sweep<'a> {
    arguments: &'a Arguments,
    target: Target,
    plan: Plan,
    settings: Settings,
    folder: RunFolder,
    journal_path: PathBuf,
    began: Instant,
    monitor: Monitor,
    progress: Progress,
    state: Mutex<SweepState>,
}

/// The progress of a sweep.
#[derive(Clone, Debug, Default)]
struct SweepState {
    survey: Survey,
    /// The counts and findings so far.
    tally: Tally,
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
    // `finish` shrinks the failing plans only if it gets a handler for a shrinker that hangs.
    let exit = sweep.finish(reason.as_ref(), should_shrink.then_some(&on_forced_exit));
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
        let nodes: BTreeSet<NodeId> =
            arguments.node.iter().map(|node| plan_node(&plan, *node)).collect::<Result<_, _>>()?;
        let sim_time =
            |us: Option<u64>, default_ns| SimTime(us.map_or(default_ns, |us| us.saturating_mul(1_000)));
        let settings = Settings {
            nodes: nodes.into_iter().collect(),
            depth: arguments.depth,
            within: sim_time(arguments.from, 0)..sim_time(arguments.until, u64::MAX),
            most_images: arguments.most_images as usize,
        };
        // An interrupted sweep resumes in its existing folder.
        let default_folder = || PathBuf::from("out").join(format!("sweep-{}-{}", plan.scenario, plan.seed));
        let file_name = journal_name(&plan, &settings, arguments);
        let folder = claim_folder(&arguments.out.clone().unwrap_or_else(default_folder), Some(&file_name))?;
        let journal_path = folder.path().join(file_name);
        // Another command may have archived the journal in `earlier/` since the interruption. `moved` finds
        // it there.
        if !journal_path.exists()
            && let Some(archived) = moved(&journal_path)
        {
            std::fs::rename(archived, &journal_path).map_err(error_with_path(&journal_path))?;
        }
        let began = Instant::now();
        let monitor = Monitor::listen(LIMITS)?;
        let progress = Progress::new(/* total */ None, "runs");
        let state = Mutex::default();
        Ok(Self { arguments, target, plan, settings, folder, journal_path, began, monitor, progress, state })
    }

    /// Applies `--down-us` to the crashes that the sweep added to `crashing_plan`. They have the highest
    /// fault ids.
    fn with_downtime(&self, mut crashing_plan: Plan) -> Plan {
        // This is `None` if the plan had no fault, and then every `Some(id)` is greater.
        let last_original_id = self.plan.faults.iter().map(|fault| fault.id).max();
        for fault in crashing_plan.faults.iter_mut().filter(|fault| Some(fault.id) > last_original_id) {
            if let FaultKind::Crash { down_us, .. } = &mut fault.kind {
                *down_us = self.arguments.down_us;
            }
        }
        crashing_plan
    }

    fn state(&self) -> MutexGuard<'_, SweepState> {
        self.state.lock().expect("the lock's holders do not panic")
    }

    /// Sweeps and journals all parts. Returns whether the sweep is complete.
    fn run_all_parts(&self) -> Result<bool> {
        // `Runner` is implemented for `&Sweep`, because the state is behind a lock.
        let mut runner = self;
        let survey = match Survey::of(&self.plan, &self.settings, &mut runner) {
            Ok(survey) => survey,
            Err(stopped) => {
                self.state().stopped = Some(stopped);
                return Ok(false);
            }
        };
        self.state().survey.clone_from(&survey);
        // `broken` lists what the unmodified plan violates.
        let fails_without_crash = !survey.broken.is_empty();
        if self.arguments.first && fails_without_crash {
            return Ok(false);
        }
        if survey.points() == 0 {
            return Err(self.nothing_to_sweep().into());
        }
        let (journal, journaled_parts) =
            open_journal(&self.journal_path).map_err(error_with_path(&self.journal_path))?;
        // Parts finish in order, so each node continues at the end of its last journaled part.
        let mut next_point_by_node = BTreeMap::new();
        for part in journaled_parts {
            next_point_by_node.insert(part.node, part.points.end);
            self.state().add(part);
        }
        let resumed = self.state().finished_points;
        self.state().resumed_points = resumed;
        let points_per_part = POINTS_PER_THREAD * self.arguments.jobs.threads() as u64;
        for node in &survey.nodes {
            let mut next_point = next_point_by_node.get(&node.node).copied().unwrap_or(node.points.start);
            while next_point < node.points.end {
                let points = next_point..node.points.end.min(next_point + points_per_part);
                next_point = points.end;
                if !self.run_part(&survey, node.node, points, &journal) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Sweeps and journals one part. Returns false if the sweep was stopped or the journal could not be
    /// written.
    fn run_part(&self, survey: &Survey, node: NodeId, points: Range<u64>, journal: &File) -> bool {
        let mut runner = self;
        let (tally, stopped) =
            sweep::explore(&self.plan, survey, &self.settings, node, points.clone(), &mut runner);
        if stopped.is_some() {
            // Keep the findings but not the counts (`levels`), which a resumed sweep would repeat.
            self.state().tally.add(Tally { levels: Vec::new(), ..tally });
            self.state().stopped = stopped;
            return false;
        }
        let tested = std::mem::take(&mut self.state().tested_in_part);
        let part = Part { node, points, tally, tested };
        let written = append_part(journal, &part);
        let mut state = self.state();
        state.add(part);
        state.write_error = written.err().map(|error| error.to_string());
        let violations = match state.violating_runs {
            0 => String::new(),
            runs => format!(", {runs} runs violated an invariant"),
        };
        let message =
            format!("{} of {} points{violations}", count(state.finished_points), count(survey.points()));
        self.progress.set_position(state.runs, &message);
        state.write_error.is_none()
    }

    /// An empty sweep is an error, because it would always pass.
    fn nothing_to_sweep(&self) -> String {
        let within = &self.settings.within;
        let until =
            if within.end == SimTime(u64::MAX) { "the end".to_owned() } else { within.end.to_string() };
        let scenario = self.target.scenario_name();
        let from = within.start;
        let end = SimTime(self.plan.end_us.saturating_mul(1_000));
        let advice = "change --from, --until or --node";
        format!("{scenario} has no crash point from {from} until {until}: its plan ends at {end}; {advice}")
    }
}

impl SweepState {
    fn add(&mut self, part: Part) {
        self.finished_points += part.points.end - part.points.start;
        self.tally.add(part.tally);
        self.tested.add(&part.tested);
    }
}

/// Executes the runs of a sweep in parallel. Returns `None` to end the sweep.
impl Runner for &Sweep<'_> {
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<JobResult, RunError>>> {
        if self.arguments.first && self.state().violating_runs > 0 {
            return None;
        }
        let run_job = |worker, job: &Job| {
            let invariants = self.arguments.invariants.selection();
            // Events are not hashed, because a sweep needs no fingerprints.
            let ledger = LedgerOptions { invariants, unhashed: true, ..LedgerOptions::default() };
            let options =
                RunOptions { ledger, stop: Arc::clone(&self.monitor.stop), ..RunOptions::default() };
            // `run_counting` also returns the attacks and faults that the run exercised.
            self.monitor.track_run(worker, /* target */ 0, job.plan.seed, || job.run_counting(options))
        };
        let mut results: Vec<Result<(JobResult, Tested), RunError>> = Vec::with_capacity(jobs.len());
        let jobs = jobs.into_iter().take_while(|_| !self.monitor.is_stopped());
        let jobs = jobs.map(|job| Job { plan: self.with_downtime(job.plan), ..job });
        pool::run(self.arguments.jobs.threads(), jobs, run_job, |_, result| results.push(result));
        if self.monitor.is_stopped() {
            return None;
        }
        let mut state = self.state();
        for (_, tested) in results.iter().flatten() {
            state.tested_in_part.add(tested);
        }
        let results: Vec<_> =
            results.into_iter().map(|result| result.map(|(job_result, _)| job_result)).collect();
        state.runs += results.len() as u64;
        let violating = results.iter().flatten().filter(|result| !result.violations.is_empty());
        state.violating_runs += violating.count() as u64;
        Some(results)
    }
}

/// A finished range of one node's crash points. Each is one line of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub node: NodeId,
    /// The numbers of the crash points.
    pub points: Range<u64>,
    pub tally: Tally,
    #[serde(default)]
    pub tested: Tested,
}

/// A file name derived from the plan, the options and the build.
fn journal_name(plan: &Plan, settings: &Settings, arguments: &Arguments) -> String {
    let mut hash = Sha256::new_with_prefix(b"groundhog sweep\0");
    hash.update(plan.to_json());
    // These arguments name the external program under test, if there is one.
    hash.update(format!("{:?}", external::arguments()));
    hash.update(format!("{settings:?} {:?} {}", arguments.invariants, arguments.down_us));
    // Another build may behave differently, so hash the executable's size and modification time. If it cannot
    // be found, only the version identifies the build.
    let executable = crate::runner::campaign::executable::path().and_then(fs::metadata);
    let size_and_time = executable.and_then(|executable| Ok((executable.len(), executable.modified()?)));
    if let Ok((length, modified)) = size_and_time {
        let since_epoch = modified.duration_since(UNIX_EPOCH).unwrap_or_default();
        hash.update(format!("{length} {}", since_epoch.as_nanos()));
    }
    hash.update(env!("CARGO_PKG_VERSION"));
    format!("sweep-{}.journal", groundhog_reports::hex(&hash.finalize()[..8]))
}

/// Opens or creates a journal, and returns the finished parts. A torn last line is removed.
fn open_journal(path: &Path) -> io::Result<(File, Vec<Part>)> {
    let file = OpenOptions::new().create(true).append(true).open(path)?;
    let text = fs::read(path)?;
    let mut parts = Vec::new();
    let mut valid_length = 0;
    for line in text.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
        let Ok(part) = serde_json::from_slice(line) else { break };
        parts.push(part);
        valid_length += line.len();
    }
    file.set_len(valid_length as u64)?;
    Ok((file, parts))
}

fn append_part(mut journal: &File, part: &Part) -> io::Result<()> {
    journal.write_all((serde_json::to_string(part)? + "\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A part with four crash points.
    fn part(first_point: u64) -> Part {
        let points = first_point..first_point + 4;
        Part { node: NodeId(3), points, tally: Tally::default(), tested: Tested::default() }
    }

    #[test]
    fn a_reopened_journal_keeps_complete_lines_and_drops_a_torn_one() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.journal");
        let (journal, parts) = open_journal(&path).expect("a journal");
        assert!(parts.is_empty());
        for first_point in [0, 4, 8] {
            append_part(&journal, &part(first_point)).expect("written");
        }
        drop(journal);
        let text = fs::read_to_string(&path).expect("text");
        // Cut the last line inside its JSON, or only before its newline. Both drop the third part, and
        // appending it again restores the file.
        for torn in [&text[..text.len() - 3], &text[..text.len() - 1]] {
            fs::write(&path, torn).expect("written");
            let (reopened, parts) = open_journal(&path).expect("a journal");
            assert_eq!(parts, [part(0), part(4)]);
            append_part(&reopened, &part(8)).expect("written");
            assert_eq!(fs::read_to_string(&path).expect("text"), text);
        }
    }
}
