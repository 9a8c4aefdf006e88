//! Watches for signals and enforces time and memory limits. If work ignores a stop request, the monitor
//! prints the partial results and exits the process.
//!
//! Stopping is cooperative: a watcher thread polls the limits and sets [`Monitor::stop`], which every run
//! checks.

mod limits;
mod watcher;

pub use limits::{Limits, Watchdog, mebibytes_parser};
pub(super) use watcher::POLL_INTERVAL;
pub use watcher::{OnForcedExit, run_with_watcher};

use super::signals;
use crate::process::clock::{self, Instant};
use groundhog_core::executor::progress;
use groundhog_core::words::count;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How long work may continue after a stop request.
const GRACE: Duration = Duration::from_secs(2);

/// How many times as long as a run its repetition in another process may take, beyond the usual limit.
const SLOWEST_REPETITION: u32 = 4;

/// Why all runs must stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Ctrl-C, or another of the signals in [`super::signals`].
    Interrupted,
    /// A run exceeded its real-time limit. `phase` describes what the run of an external program was doing.
    RunTime { target: usize, seed: u64, limit: Watchdog, phase: Option<String> },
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
            Self::RunTime { target, seed, limit, phase } => {
                let scenario = scenario_name(*target);
                let limit_ms = limit.time().as_millis();
                let (problem, remedy) = match limit {
                    Watchdog::WholeRun(_) => ("took more than", "raise"),
                    Watchdog::WithoutProgress(_) => ("made no progress for", "set a longer"),
                };
                let phase = phase.as_ref().map(|phase| format!("{phase}, or ")).unwrap_or_default();
                (
                    "real time",
                    format!("seed {seed} of {scenario} {problem} {limit_ms} ms; {phase}{remedy} --watchdog"),
                )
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
    /// When the watchdog's time began.
    since: Instant,
    progress: Arc<AtomicU64>,
    seen_progress: u64,
}

impl ActiveRun {
    fn exceeds(&mut self, watchdog: Watchdog, now: Instant) -> bool {
        let progress = self.progress.load(Ordering::Relaxed);
        if matches!(watchdog, Watchdog::WithoutProgress(_)) && progress != self.seen_progress {
            self.seen_progress = progress;
            self.since = now;
        }
        now.saturating_duration_since(self.since) >= watchdog.time()
    }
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
        signals::listen()?;
        clock::watch_for_suspensions().map(|()| Self::new(limits.within_address_space()))
    }

    /// Calls `run`, and registers it meanwhile as the worker's current run. An enclosing
    /// [`Self::enforce_limits`] applies the real-time limit to it.
    pub fn track_run<T>(&self, worker: usize, target: usize, seed: u64, run: impl FnOnce() -> T) -> T {
        self.track_repetition(worker, target, seed, Duration::ZERO, run)
    }

    /// Like [`Self::track_run`], for another process, whose progress is unknown. It repeats a run that took
    /// `first_time`.
    pub fn track_repetition<T>(
        &self,
        worker: usize,
        target: usize,
        seed: u64,
        first_time: Duration,
        run: impl FnOnce() -> T,
    ) -> T {
        let since = match self.limits.watchdog() {
            Watchdog::WholeRun(_) => Instant::now(),
            Watchdog::WithoutProgress(_) => Instant::now() + first_time * SLOWEST_REPETITION,
        };
        let progress = progress::of_this_thread();
        let seen_progress = progress.load(Ordering::Relaxed);
        let runs = || self.runs.lock().expect("watching does not panic");
        runs().insert(worker, ActiveRun { target, seed, since, progress, seen_progress });
        // A run that panics must not stay registered and later seem to exceed its time limit.
        let result = catch_unwind(AssertUnwindSafe(run));
        runs().remove(&worker);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// The reason for the stop request, if there was one.
    pub fn reason(&self) -> Option<Reason> {
        self.reason.lock().expect("watching does not panic").clone()
    }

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
        let limit = self.limits.watchdog();
        let limit_bytes = self.limits.max_memory_bytes();
        let mut runs = self.runs.lock().expect("watching does not panic");
        let now = Instant::now();
        if let Some(run) = runs.values_mut().find_map(|run| run.exceeds(limit, now).then_some(run)) {
            let phase = groundhog_exec::describe_progress(run.seed);
            return Some(Reason::RunTime { target: run.target, seed: run.seed, limit, phase });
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
        let monitor = Monitor::new(Limits { run_time: Some(Duration::ZERO), ..Limits::NONE });
        let worker = 0;
        let target = 1;
        let seed = 42;
        monitor.track_run(worker, target, seed, || assert!(monitor.poll_stop() && monitor.is_stopped()));
        assert_eq!(
            monitor.reason(),
            Some(Reason::RunTime { target, seed, limit: Watchdog::WholeRun(Duration::ZERO), phase: None })
        );
    }

    #[test]
    fn progress_restarts_only_the_default_watchdog() {
        let limit = Duration::from_secs(1);
        for (watchdog, is_restarted) in
            [(Watchdog::WithoutProgress(limit), true), (Watchdog::WholeRun(limit), false)]
        {
            let since = Instant::now();
            let mut run =
                ActiveRun { target: 0, seed: 0, since, progress: Arc::new(1.into()), seen_progress: 0 };
            assert_eq!(run.exceeds(watchdog, since + limit), !is_restarted);
            assert!(run.exceeds(watchdog, since + 2 * limit));
        }
    }

    #[test]
    fn a_run_shows_its_progress_to_the_thread_that_started_it() {
        let plan = crate::input::targets::find("handler-rejects", &[]).unwrap()[0].plan(0, &[]);
        crate::runner::simulate::simulate(&plan, &Default::default()).unwrap();
        assert!(progress::of_this_thread().load(Ordering::Relaxed) > 0);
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
    fn excess_memory_and_interrupts_are_reasons_to_stop() {
        let monitor = Monitor::new(Limits { memory_bytes: Some(1), ..Limits::NONE });
        const INTERRUPTED: bool = true;
        assert!(matches!(monitor.stop_reason(!INTERRUPTED), Some(Reason::Memory { limit_bytes: 1, .. })));
        assert_eq!(monitor.stop_reason(INTERRUPTED), Some(Reason::Interrupted));
    }
}
