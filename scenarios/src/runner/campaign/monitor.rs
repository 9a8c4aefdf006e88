//! Watches for signals and enforces time and memory limits. If work ignores a stop request, the monitor
//! prints the partial results and exits the process.
//!
//! Stopping is cooperative: a watcher thread polls the limits and sets [`Monitor::stop`], which every run
//! checks. A *target* is the index of a scenario or plan in the campaign.

use super::signals;
use crate::support::durations::parse_real_time;
use crate::support::print::text;
use clap::Args;
use clap::builder::TypedValueParser;
use groundhog_reports::{Exit, count};
use rustix::process::{Resource, getrlimit};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The interval at which stop conditions are polled.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How long work may continue after a stop request.
const GRACE: Duration = Duration::from_secs(2);

const MIB: u64 = 1 << 20;

/// The default of `--max-memory`.
pub const DEFAULT_MEMORY_MIB: u64 = 4_096;

/// The default memory limit is at most the address-space limit (`ulimit -v`) divided by this. The margin is
/// needed because a growing vector holds its old and its doubled buffer at once, and a failed allocation
/// aborts the process.
const ADDRESS_SPACE_FACTOR: u64 = 4;

/// A callback for work that does not stop in time. It reports the partial results and returns the status with
/// which the process then exits.
pub type OnForcedExit<'a> = &'a (dyn Fn() -> Exit + Sync);

/// Runs `work` while a watcher thread polls `poll_stop`, which returns true once it has requested a stop. If
/// `work` is still running `grace` after that, or at a second interrupt, the watcher calls `on_forced_exit`
/// and exits the process.
pub fn run_with_watcher<T>(
    grace: Duration,
    poll_stop: impl Fn() -> bool + Sync,
    on_forced_exit: OnForcedExit<'_>,
    work: impl FnOnce() -> T,
) -> T {
    let mut result = None;
    run_boxed_with_watcher(grace, &poll_stop, on_forced_exit, Box::new(|| result = Some(work())));
    result.expect("the work has returned")
}

/// The body of [`run_with_watcher`]. It is not generic, so the code that starts a thread is compiled only
/// once.
fn run_boxed_with_watcher(
    grace: Duration,
    poll_stop: &(dyn Fn() -> bool + Sync),
    on_forced_exit: OnForcedExit<'_>,
    work: Box<dyn FnOnce() + '_>,
) {
    /// Ensures that only one of several nested watchers reports.
    static REPORTER: Mutex<()> = Mutex::new(());
    std::thread::scope(|scope| {
        // Nothing is ever sent. Dropping the sender signals the end of the work.
        let (working, work_ended) = mpsc::channel();
        scope.spawn(|| {
            if is_stuck(work_ended, grace, poll_stop, signals::stop_requests) {
                let _reporter = REPORTER.lock();
                let exit = on_forced_exit();
                // `exit` runs no destructors, so clean up after external programs here.
                groundhog_sim::external::shut_down();
                std::process::exit(exit.code().into());
            }
        });
        // Dropping this ends the watcher, even if `work` panics.
        let _working: mpsc::Sender<()> = working;
        work();
    });
}

/// Polls until the work ends, which disconnects `work_ended`. Returns true if the work outlasts a stop
/// request by `grace`, or on a second interrupt.
fn is_stuck(
    work_ended: Receiver<()>,
    grace: Duration,
    poll_stop: &dyn Fn() -> bool,
    interrupt_count: impl Fn() -> u8,
) -> bool {
    let mut requested_at: Option<Instant> = None;
    while work_ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        match requested_at {
            None if poll_stop() => requested_at = Some(Instant::now()),
            Some(since) if since.elapsed() >= grace || interrupt_count() > 1 => return true,
            _ => {}
        }
    }
    false
}

/// The limits that a monitor watches.
#[derive(Args, Clone, Copy, Debug)]
pub struct Limits {
    /// Memory limit of the process, in MiB.
    #[arg(long = "max-memory", value_name = "MIB", default_value_t = DEFAULT_MEMORY_MIB, value_parser = mebibytes_parser())]
    pub memory_bytes: u64,
    /// Real-time limit for one run, excluding plan generation.
    #[arg(long = "watchdog", value_name = "TIME", default_value = "5m", value_parser = parse_real_time)]
    pub run_time: Duration,
}

/// Parses the value of `--max-memory` into bytes.
pub fn mebibytes_parser() -> impl TypedValueParser<Value = u64> {
    clap::value_parser!(u64).range(1..=1_048_576).map(|mib| mib * MIB)
}

impl Limits {
    pub const NONE: Self = Self { run_time: Duration::MAX, memory_bytes: u64::MAX };

    /// Lowers a memory limit that the user did not choose, so that it is reached before `ulimit -v`.
    fn within_address_space(self) -> Self {
        let is_set_by_user =
            ![Self::NONE.memory_bytes, DEFAULT_MEMORY_MIB * MIB].contains(&self.memory_bytes);
        match getrlimit(Resource::As).current {
            Some(bytes) if !is_set_by_user => {
                Self { memory_bytes: self.memory_bytes.min(bytes / ADDRESS_SPACE_FACTOR), ..self }
            }
            _ => self,
        }
    }

    /// If memory use cannot be measured, rejects a limit that the user chose, and warns that the default
    /// limit is off.
    fn check_enforceable(self, can_measure: bool) -> std::io::Result<()> {
        if self.memory_bytes == Self::NONE.memory_bytes || can_measure {
            return Ok(());
        }
        let cause = "this system does not report memory use (on Linux, mount /proc)";
        if self.memory_bytes != DEFAULT_MEMORY_MIB * MIB {
            return Err(std::io::Error::other(format!("--max-memory cannot be enforced: {cause}")));
        }
        text::err(format_args!("warning: running without a memory limit: {cause}\n"));
        Ok(())
    }
}

/// Why all runs must stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Ctrl-C, or another of the signals in [`super::signals`].
    Interrupted,
    /// A run exceeded its real-time limit.
    RunTime { target: usize, seed: u64, limit: Duration },
    /// The process exceeded its memory limit.
    Memory { bytes: u64, limit_bytes: u64 },
    /// A run ignored a stop request.
    Stuck,
}

impl Reason {
    /// The name and description of the failure. `progress` is the work completed so far, such as "12 runs".
    /// `scenario_name` maps the index of a target to its name.
    pub fn describe<'s>(
        &self,
        progress: &str,
        scenario_name: impl Fn(usize) -> &'s str,
    ) -> (&'static str, String) {
        match self {
            Self::Interrupted => ("interrupted", format!("after {progress}")),
            Self::RunTime { target, seed, limit } => {
                let scenario = scenario_name(*target);
                ("real time", format!("seed {seed} of {scenario} took more than {} ms", limit.as_millis()))
            }
            Self::Stuck => ("real time", "a run did not respond to the stop request".to_owned()),
            Self::Memory { bytes, limit_bytes } => {
                let (bytes, limit) = (count(*bytes), count(*limit_bytes));
                ("memory", format!("after {progress} the process used {bytes} bytes; the limit is {limit}"))
            }
        }
    }
}

/// The run that a worker is executing.
struct ActiveRun {
    target: usize,
    seed: u64,
    started: Instant,
}

/// Tracks the runs in progress, and stops them on a signal or an exceeded limit.
pub struct Monitor {
    limits: Limits,
    /// Set to stop every run.
    pub stop: Arc<AtomicBool>,
    /// The current run of each worker, by its index.
    runs: Mutex<BTreeMap<usize, ActiveRun>>,
    reason: Mutex<Option<Reason>>,
}

impl Monitor {
    /// Creates a monitor without installing signal handlers.
    pub fn new(limits: Limits) -> Self {
        Self { limits, stop: Arc::default(), runs: Mutex::default(), reason: Mutex::default() }
    }

    /// Creates a monitor and installs the signal handlers.
    ///
    /// # Errors
    /// If the system refuses a thread or a signal handler, or cannot enforce the memory limit.
    pub fn listen(limits: Limits) -> std::io::Result<Self> {
        limits.check_enforceable(resident_bytes().is_some())?;
        signals::listen().map(|()| Self::new(limits.within_address_space()))
    }

    /// Calls `run`, and registers it meanwhile as the worker's current run. An enclosing
    /// [`Self::enforce_limits`] applies the real-time limit to it.
    pub fn track_run<T>(&self, worker: usize, target: usize, seed: u64, run: impl FnOnce() -> T) -> T {
        let runs = || self.runs.lock().expect("watching does not panic");
        runs().insert(worker, ActiveRun { target, seed, started: Instant::now() });
        // A run that panics must not stay registered and trigger the watchdog later.
        let result = catch_unwind(AssertUnwindSafe(run));
        runs().remove(&worker);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// The reason for the stop request, if there was one.
    pub fn reason(&self) -> Option<Reason> {
        self.reason.lock().expect("watching does not panic").clone()
    }

    /// Whether a stop has been requested.
    pub fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Runs `work`, and requests a stop on a signal or an exceeded limit. Exits the process if `work` ignores
    /// the request.
    pub fn enforce_limits<T>(&self, on_forced_exit: OnForcedExit<'_>, work: impl FnOnce() -> T) -> T {
        run_with_watcher(GRACE, || self.poll_stop(), on_forced_exit, work)
    }

    /// Runs `work`, and sets the caller's flag `stop` at `end` or when all runs must stop. Unlike
    /// `self.stop`, that flag ends only this work. The grace period is unlimited, because an enclosing
    /// [`Self::enforce_limits`] handles hangs.
    pub fn run_until<T>(
        &self,
        end: Instant,
        stop: &AtomicBool,
        on_forced_exit: OnForcedExit<'_>,
        work: impl FnOnce() -> T,
    ) -> T {
        let poll_stop = || {
            let must_stop = Instant::now() >= end || self.is_stopped();
            let was_stopped = stop.fetch_or(must_stop, Ordering::Relaxed);
            was_stopped || must_stop
        };
        // If `end` has already passed, set the flag now. Otherwise the work would run until the first poll.
        poll_stop();
        let unlimited_grace = Duration::MAX;
        run_with_watcher(unlimited_grace, poll_stop, on_forced_exit, work)
    }

    /// Requests a stop if there is a reason to, and returns whether it did.
    pub fn poll_stop(&self) -> bool {
        let Some(reason) = self.stop_reason(signals::is_interrupted()) else { return false };
        *self.reason.lock().expect("watching does not panic") = Some(reason);
        self.stop.store(true, Ordering::Relaxed);
        true
    }

    fn stop_reason(&self, is_interrupted: bool) -> Option<Reason> {
        if is_interrupted {
            return Some(Reason::Interrupted);
        }
        let Limits { run_time: limit, memory_bytes: limit_bytes } = self.limits;
        let runs = self.runs.lock().expect("watching does not panic");
        if let Some(run) = runs.values().find(|run| run.started.elapsed() >= limit) {
            return Some(Reason::RunTime { target: run.target, seed: run.seed, limit });
        }
        let bytes = resident_bytes()?;
        (bytes > limit_bytes).then_some(Reason::Memory { bytes, limit_bytes })
    }
}

/// The resident memory of this process, if the system reports it.
fn resident_bytes() -> Option<u64> {
    memory_stats::memory_stats().map(|stats| stats.physical_mem as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_over_its_time_limit_is_identified_and_stopped() {
        let monitor = Monitor::new(Limits { run_time: Duration::ZERO, ..Limits::NONE });
        let worker = 0;
        let target = 1;
        let seed = 42;
        monitor.track_run(worker, target, seed, || assert!(monitor.poll_stop() && monitor.is_stopped()));
        assert_eq!(monitor.reason(), Some(Reason::RunTime { target, seed, limit: Duration::ZERO }));
    }

    #[test]
    fn no_stop_is_requested_within_the_limits() {
        let monitor = Monitor::new(Limits::NONE);
        let worker = 0;
        let target = 0;
        let seed = 1;
        monitor.track_run(worker, target, seed, || ());
        monitor.enforce_limits(&|| unreachable!("no stop was requested"), || ());
        assert!(!monitor.poll_stop() && !monitor.is_stopped());
    }

    #[test]
    fn a_chosen_memory_limit_is_rejected_if_memory_cannot_be_measured() {
        const MEASURABLE: bool = true;
        const UNMEASURABLE: bool = false;
        let limit = |mib: u64| Limits { memory_bytes: mib * MIB, ..Limits::NONE };
        assert!(limit(100).check_enforceable(MEASURABLE).is_ok());
        assert!(limit(100).check_enforceable(UNMEASURABLE).is_err());
        assert!(limit(DEFAULT_MEMORY_MIB).check_enforceable(UNMEASURABLE).is_ok());
        assert!(Limits::NONE.check_enforceable(UNMEASURABLE).is_ok());
    }

    #[test]
    fn excess_memory_and_interrupts_are_reasons_to_stop() {
        let monitor = Monitor::new(Limits { memory_bytes: 1, ..Limits::NONE });
        const INTERRUPTED: bool = true;
        assert!(matches!(monitor.stop_reason(!INTERRUPTED), Some(Reason::Memory { limit_bytes: 1, .. })));
        assert_eq!(monitor.stop_reason(INTERRUPTED), Some(Reason::Interrupted));
    }

    #[test]
    fn work_that_ignores_a_stop_is_stuck_after_the_grace_period_or_a_second_interrupt() {
        const LONG: Duration = Duration::from_secs(3_600);
        let stop_is_requested = || true;
        // The work never ends. Either a second interrupt or the end of the grace period makes it stuck.
        for (grace, interrupt_count) in [(LONG, 2), (Duration::ZERO, 0)] {
            let (_working, work_ended) = mpsc::channel();
            assert!(is_stuck(work_ended, grace, &stop_is_requested, || interrupt_count));
        }
        // After a single interrupt, work that ends within the grace period is not stuck.
        let (working, work_ended) = mpsc::channel::<()>();
        std::thread::scope(|scope| {
            let watcher = scope.spawn(|| is_stuck(work_ended, LONG, &stop_is_requested, || 1));
            std::thread::sleep(3 * POLL_INTERVAL);
            drop(working);
            assert!(!watcher.join().expect("polling does not panic"), "the work stopped in time");
        });
    }

    #[test]
    fn work_that_finishes_in_time_returns_its_result() {
        assert_eq!(
            run_with_watcher(Duration::ZERO, || false, &|| unreachable!("no stop was requested"), || 7),
            7
        );
    }
}
