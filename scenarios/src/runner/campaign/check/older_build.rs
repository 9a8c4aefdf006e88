//! Runs a plan in an older executable.
//!
//! It is started like the child of the determinism check, which every release supports. Unlike that child, it
//! may hang, crash or print anything.

use super::child::{ChildOutput, ChildResult, child_command, plan_line, read_records};
use crate::input::targets::Target;
use crate::process::clock::Instant;
use crate::process::external;
use crate::runner::campaign::monitor::POLL_INTERVAL;
use crate::runner::campaign::signals;
use crate::runner::last_good_night::LastGoodNight;
use crate::runner::older_build::plan_for_version;
use crate::runner::rule::Rule;
use crate::runner::simulate::RunSettings;
use groundhog_exec::spawn_in_own_group;
use groundhog_reports::format::file_stem;
use groundhog_reports::{Exit, Measured, measured};
use groundhog_sim::plan::Plan;
use rustix::process::{Pid, Signal, kill_process_group};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

/// The time limit of a run is this, plus a millisecond for each event that the plan has in this build.
const BASE_TIME: Duration = Duration::from_secs(20);

/// The time that a process has to exit, and to clean up after an external program.
const EXIT_TIME: Duration = Duration::from_secs(1);

/// An executable that has hung this often is not started again, because each hang costs the time limit.
const MAX_HANGS: u32 = 3;

const MAX_OUTPUT_BYTES: u64 = 64 << 20;
const MAX_QUOTED_BYTES: u64 = 300;

/// See [`Outcome::values`](groundhog_sim::outcome::Outcome::values).
type Values = BTreeMap<String, String>;

pub struct OlderBuild {
    program: PathBuf,
    /// The first line that `--version` has printed.
    version: String,
    watchdog: Option<Duration>,
    hangs: AtomicU32,
    /// What it ran when it passed, if that is recorded.
    pub last_good_night: Option<LastGoodNight>,
    /// The invariants, requirements and other failures that count as known even if it does not have them.
    pub accepted: Vec<String>,
}

impl OlderBuild {
    /// Fails if `program` cannot be started.
    pub fn new(program: &Path, watchdog: Option<Duration>) -> Result<Self, String> {
        let version =
            read_version(program).map_err(|error| format!("--with {}: {error}", program.display()))?;
        Ok(Self {
            program: program.to_owned(),
            version,
            watchdog,
            hangs: AtomicU32::new(0),
            last_good_night: None,
            accepted: Vec::new(),
        })
    }

    pub fn accepts(&self, failure: &str) -> bool {
        self.accepted.iter().any(|name| name.trim() == failure)
    }

    /// Whether the last good night would have generated this plan, as far as that is known.
    pub fn had_plan(&self, plan: &Plan) -> bool {
        self.last_good_night.as_ref().is_none_or(|night| night.has_plan(plan))
    }

    pub fn program(&self) -> &Path {
        &self.program
    }

    /// Its path and its version.
    pub fn name(&self) -> String {
        let program = self.program.display();
        if self.version.is_empty() { program.to_string() } else { format!("{program}, {}", self.version) }
    }

    /// The closest plan that it can run, if it would reject `plan`.
    pub fn adapted(&self, plan: &Plan) -> Option<Plan> {
        plan_for_version(plan, &self.version)
    }

    /// The rules that `plan` violates in the older build, or the reason why that is unknown. `events` is the
    /// size of the run in this build.
    pub fn violated(&self, plan: &Plan, events: u64, max_polls: u64) -> Result<BTreeSet<Rule>, String> {
        match self.values(plan, events, &RunSettings { max_polls, ..RunSettings::default() }) {
            Ok(values) => Ok(violations(&values).map(|(invariant, saw)| Rule::new(invariant, saw)).collect()),
            Err(why) => Err(format!("{} {why}", self.program.display())),
        }
    }

    /// The results of `plan` if it passes in the older build, which may otherwise deliver what it must not. An error
    /// is a sentence without its subject.
    pub fn passing_values(
        &self,
        plan: &Plan,
        events: u64,
        run_settings: &RunSettings,
    ) -> Result<Values, String> {
        let values = self.values(plan, events, run_settings)?;
        if let Some((invariant, _)) = violations(&values).min() {
            return Err(format!("violates {invariant}"));
        }
        if values.get("why it was cut").is_none_or(|cut| cut != "null") {
            return Err("does not finish the plan".to_owned());
        }
        Ok(values)
    }

    /// Whether it misses a requirement on `plan`. False if it gives no result.
    pub fn misses(&self, requirement: &str, plan: &Plan, events: u64, run_settings: &RunSettings) -> bool {
        let run = || {
            let folder = tempfile::tempdir()?;
            let file = folder.path().join("plan.json");
            std::fs::write(&file, plan_line(self.adapted(plan).as_ref().unwrap_or(plan))?)?;
            let mut command = Command::new(&self.program);
            command.arg("run").arg(file).args(["--no-shrink", "--require", requirement]);
            command.arg("--out").arg(folder.path().join("out"));
            run_quietly(command, self.time_limit(events), || run_settings.stop.load(Ordering::Relaxed))
        };
        run().is_ok_and(|status| status.code() == Some(Exit::Slow.code().into()))
    }

    /// Its own results for the seeds of `baseline`. `None` if it gives none, or the scenario has changed since it passed.
    pub fn update_baseline(&self, target: &Target, baseline: &Measured) -> Option<Vec<Measured>> {
        /// It repeats the seeds to measure their noise.
        const MAX_RUNS: u64 = 9;
        if self.last_good_night.as_ref().is_some_and(|night| !night.has_scenario(target.scenario_name())) {
            return None;
        }
        let folder = tempfile::tempdir().ok()?;
        let file = folder.path().join(format!("{}.json", file_stem(&baseline.scenario)));
        std::fs::write(&file, baseline.baseline("earlier")).ok()?;
        let mut command = Command::new(&self.program);
        command.args(["baseline", "update", "--reason", "known", "--scenario", &target.argument]);
        command.arg("--baselines").arg(folder.path());
        let limit = self.time_limit(baseline.events()?.saturating_mul(MAX_RUNS));
        run_quietly(command, limit, signals::is_interrupted).ok()?.success().then(|| measured(&file).ok())?
    }

    fn time_limit(&self, events: u64) -> Duration {
        self.watchdog.unwrap_or(Duration::MAX).min(BASE_TIME + Duration::from_millis(events))
    }

    fn values(&self, plan: &Plan, events: u64, run_settings: &RunSettings) -> Result<Values, String> {
        if self.hangs.load(Ordering::Relaxed) >= MAX_HANGS {
            return Err(format!("was not started again after it hung {MAX_HANGS} times"));
        }
        let limit = self.time_limit(events);
        self.run(plan, run_settings, limit).unwrap_or_else(|error| Err(format!("failed to run: {error}")))
    }

    fn run(
        &self,
        plan: &Plan,
        run_settings: &RunSettings,
        limit: Duration,
    ) -> io::Result<Result<Values, String>> {
        let is_stopped = || signals::is_interrupted() || run_settings.stop.load(Ordering::Relaxed);
        // The older build may need more polls to reach the same violation.
        let max_polls = run_settings.max_polls.saturating_mul(2);
        let run_settings = RunSettings { max_polls, ..RunSettings::default() };
        let line = plan_line(self.adapted(plan).as_ref().unwrap_or(plan))?;
        let mut process =
            spawn_in_own_group(&mut child_command(&self.program, &run_settings, ChildOutput::Outcome))?;
        let mut input = process.stdin.take().expect("its input is piped");
        let output = process.stdout.take().expect("its output is piped");
        let mut errors = process.stderr.take().expect("its errors are piped");
        // The input stays open in the channel, because the child exits at its end.
        let open_input = in_background(move || input.write_all(&line).map(|()| input))?;
        let record = in_background(|| read_records(BufReader::new(output.take(MAX_OUTPUT_BYTES))).next())?;
        let first_errors = in_background(move || {
            let mut start = Vec::new();
            let _ = errors.by_ref().take(MAX_QUOTED_BYTES).read_to_end(&mut start);
            let _ = io::copy(&mut errors, &mut io::sink());
            start
        })?;

        let deadline = Instant::now() + limit;
        let mut reply = Err(RecvTimeoutError::Timeout);
        while reply.is_err() && Instant::now() < deadline && !is_stopped() {
            reply = record.recv_timeout(POLL_INTERVAL);
        }
        drop(open_input);
        let status = end_process(process)?;
        Ok(match reply {
            Ok(Some(ChildResult::Outcome { figures, .. })) => Ok(figures),
            Ok(Some(ChildResult::Failed(error))) => Err(format!("cannot run the plan: {error}")),
            Ok(None) => {
                let errors = first_errors.recv_timeout(EXIT_TIME).unwrap_or_default();
                let errors = String::from_utf8_lossy(&errors);
                let quote = errors.trim().lines().next().map(|line| format!(": {line}")).unwrap_or_default();
                Err(format!("printed no result ({status}){quote}"))
            }
            Err(_) if is_stopped() => Err("was stopped".to_owned()),
            Err(_) => {
                self.hangs.fetch_add(1, Ordering::Relaxed);
                Err(format!("hung: it gave no result within {:.0} s", limit.as_secs_f64()))
            }
        })
    }
}

/// Runs a command, with the external program if there is one, and discards its output.
fn run_quietly(
    mut command: Command,
    limit: Duration,
    is_stopped: impl Fn() -> bool,
) -> io::Result<ExitStatus> {
    command.args(external::arguments()).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut process = spawn_in_own_group(&mut command)?;
    let deadline = Instant::now() + limit;
    while process.try_wait()?.is_none() && Instant::now() < deadline && !is_stopped() {
        std::thread::sleep(POLL_INTERVAL);
    }
    end_process(process)
}

fn read_version(program: &Path) -> io::Result<String> {
    let mut command = Command::new(program);
    command.arg("--version").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut process = spawn_in_own_group(&mut command)?;
    let output = BufReader::new(process.stdout.take().expect("its output is piped").take(MAX_QUOTED_BYTES));
    let first_line = in_background(|| output.lines().next()?.ok())?.recv_timeout(BASE_TIME);
    end_process(process)?;
    Ok(first_line.ok().flatten().unwrap_or_default())
}

/// The invariant and the description of each violation.
fn violations(values: &Values) -> impl Iterator<Item = (&String, &String)> {
    (0_usize..).map_while(|index| {
        let field = |name: &str| values.get(&format!("violation {index} {name}"));
        field("invariant").zip(field("saw"))
    })
}

/// The thread is never joined, because a descendant of the process may keep a pipe open.
fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<Receiver<T>> {
    let (sender, receiver) = mpsc::channel();
    std::thread::Builder::new().spawn(move || drop(sender.send(work())))?;
    Ok(receiver)
}

/// Kills the process and its group, unless it exits soon.
fn end_process(mut process: Child) -> io::Result<ExitStatus> {
    let deadline = Instant::now() + EXIT_TIME;
    while Instant::now() < deadline {
        if let Some(status) = process.try_wait()? {
            return Ok(status);
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    kill_process_group(Pid::from_child(&process), Signal::KILL)?;
    process.wait()
}
