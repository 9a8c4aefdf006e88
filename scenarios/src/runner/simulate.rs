//! Runs one plan in the simulator with the command's settings.
//!
//! [`simulate`] returns only the outcome. The `gather` functions also pass each event, as a [`Line`] of the
//! timeline, to a callback that accumulates a value, such as a sequence diagram.

use groundhog_core::ledger::observer::{Line, Sink};
use groundhog_core::metrics::capacity::tolerance::Tolerance;
use groundhog_core::metrics::record::MessageLog;
use groundhog_core::world::nondeterminism::Nondeterminism;
use groundhog_sim::invariants::{Explanation, InvariantKind, InvariantSelection};
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{self, RunError, RunOptions};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};

/// The invariants to check. The choice does not affect a run's events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Invariants {
    /// All invariants.
    #[default]
    All,
    /// Invariants over externally observable behaviour.
    Outcome,
    /// Invariants over the engines' internal events.
    Mechanism,
}

impl Invariants {
    pub fn selection(self) -> InvariantSelection {
        match self {
            Self::All => InvariantSelection::All,
            Self::Outcome => InvariantSelection::Kind(InvariantKind::Outcome),
            Self::Mechanism => InvariantSelection::Kind(InvariantKind::Mechanism),
        }
    }
}

/// The options of one run.
#[derive(Clone, Debug)]
pub struct RunSettings {
    /// Which invariants are checked.
    pub invariants: Invariants,
    /// The maximum number of task polls in one run.
    pub max_polls: u64,
    /// Set to interrupt every run.
    pub stop: Arc<AtomicBool>,
    /// Each run stores its simulated time here as it advances, for the progress display.
    pub reached_us: Arc<AtomicU64>,
    /// Nondeterminism or a hang to inject, to test Groundhog's own checks.
    pub plant: Option<Nondeterminism>,
    /// Makes [`simulate`] skip the fingerprint. The caller must neither show nor compare it.
    pub unhashed: bool,
    /// Makes [`simulate`] end a run that has lost more messages than this.
    pub tolerance: Option<Tolerance>,
    /// Whether a campaign keeps the record of each message.
    pub keeps_messages: bool,
}

impl Default for RunSettings {
    fn default() -> Self {
        let RunOptions { poll_budget: max_polls, stop, reached_us, plant, .. } = RunOptions::default();
        Self {
            invariants: Invariants::All,
            max_polls,
            stop,
            reached_us,
            plant,
            unhashed: false,
            tolerance: None,
            keeps_messages: false,
        }
    }
}

impl RunSettings {
    /// The default options, with this stop flag.
    pub fn stopped_by(stop: &Arc<AtomicBool>) -> Self {
        Self { stop: Arc::clone(stop), ..Self::default() }
    }
}

/// Runs a plan.
///
/// # Errors
/// If the simulator cannot run the plan. A violated invariant is part of the outcome, not an error.
pub fn simulate(plan: &Plan, run_settings: &RunSettings) -> Result<Outcome, RunError> {
    let mut options = run_options(run_settings, None);
    options.ledger.unhashed = run_settings.unhashed;
    match run_settings.tolerance {
        Some(tolerance) => run::run_within(plan, options, tolerance),
        None => run::run(plan, options),
    }
}

/// Runs a variant of a plan only for its metrics and messages: without invariants or a fingerprint.
pub fn simulate_unchecked(plan: &Plan, run_settings: &RunSettings) -> Result<Recorded, RunError> {
    let ledger =
        LedgerOptions { invariants: InvariantSelection::Ids(Default::default()), unhashed: true, sink: None };
    run::run_recorded(plan, RunOptions { ledger, plant: None, ..run_options(run_settings, None) })
}

pub fn run_options(run_settings: &RunSettings, sink: Option<Sink>) -> RunOptions {
    let ledger =
        LedgerOptions { invariants: run_settings.invariants.selection(), sink, ..Default::default() };
    let RunSettings { max_polls: poll_budget, stop, reached_us, plant, .. } = run_settings.clone();
    RunOptions { ledger, poll_budget, stop, reached_us, plant }
}

/// Runs a plan and calls `on_line` with `accumulator` for each event.
pub fn gather<T: Send + 'static>(
    plan: &Plan,
    run_settings: &RunSettings,
    accumulator: T,
    on_line: impl Fn(&mut T, &Line<'_>) + Send + 'static,
) -> Result<(Outcome, T), RunError> {
    gather_from(run::run, plan, run_settings, accumulator, on_line)
}

/// An outcome, and an explanation for each of its violations.
pub type Explained = (Outcome, Vec<Explanation>);

/// Like [`Explained`], with the record of each message.
pub type Recorded = (Outcome, Vec<Explanation>, MessageLog);

/// Like [`gather`], with another function of [`run`] to run the plan, such as [`run::run_with_logs`].
pub fn gather_from<R, T: Send + 'static>(
    run: fn(&Plan, RunOptions) -> Result<R, RunError>,
    plan: &Plan,
    run_settings: &RunSettings,
    accumulator: T,
    on_line: impl Fn(&mut T, &Line<'_>) + Send + 'static,
) -> Result<(R, T), RunError> {
    // The run owns its sink, so share the accumulator with it and take it back afterwards.
    let accumulator = Arc::new(Mutex::new(Some(accumulator)));
    let shared = Arc::clone(&accumulator);
    let sink = Box::new(move |line: &Line<'_>| {
        if let Some(accumulator) = &mut *shared.lock().expect("gathering does not panic") {
            on_line(accumulator, line);
        }
    });
    let outcome = run(plan, run_options(run_settings, Some(sink)))?;
    let gathered = accumulator.lock().expect("gathering does not panic").take();
    Ok((outcome, gathered.expect("the accumulator is taken only here")))
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use crate::input::arguments::{parse_bug, parse_setting};
    use crate::input::targets;

    /// The plan of 4,000 messages to a registry. It needs 200 entries if `registry.valid_for_s` is 0.
    fn plan(settings: &str, bugs: &[&str]) -> Plan {
        let load = "traffic.arrivals=constant traffic.rate_per_s=200 traffic.warmup_ms=0 traffic.duration_ms=20s time.settle_ms=100";
        let settings = load.split(' ').chain(settings.split(' '));
        let settings = Vec::from_iter(settings.map(|setting| parse_setting(setting).unwrap()));
        let bugs = Vec::from_iter(bugs.iter().map(|bug| parse_bug(bug).unwrap()));
        targets::find("steady-registry", &settings).unwrap()[0].plan(0, &bugs)
    }

    fn run_tolerating(plan: &Plan, messages: u64) -> Outcome {
        let mut tolerance = Tolerance::default();
        tolerance.messages = messages;
        simulate(plan, &RunSettings { tolerance: Some(tolerance), ..RunSettings::default() }).unwrap()
    }

    #[test]
    fn a_run_that_ends_early_is_repeatable_and_keeps_its_violations() {
        let plan = plan(
            "registry.valid_for_s=0 registry.max_entries=50 registry.connections=2",
            &["full-before-duplicate"],
        );
        let outcome = run_tolerating(&plan, 0);
        assert!(
            outcome.measurements.ended_early_after_us.is_some() && outcome.intended < 2_000,
            "{}",
            outcome.intended
        );
        assert!(!outcome.violations.is_empty() && outcome.cut.is_none());
        assert_eq!(run_tolerating(&plan, 0), outcome);
    }

    #[test]
    fn a_run_goes_on_unless_its_losses_are_final_and_too_many() {
        for (settings, tolerated) in [
            ("registry.valid_for_s=0 registry.max_entries=150 registry.tries=1", 1_000),
            ("registry.valid_for_s=0 registry.max_entries=50 crashes.at_time=1", 0),
        ] {
            let outcome = run_tolerating(&plan(settings, &[]), tolerated);
            assert!(
                outcome.measurements.ended_early_after_us.is_none() && outcome.dispatched < 4_000,
                "{settings}"
            );
        }
    }

    #[test]
    fn a_loss_that_a_retry_overcomes_does_not_end_a_run() {
        let outcome = run_tolerating(&plan("links.loss_per_mille=50 registry.tries=9", &[]), 0);
        assert_eq!(outcome.dispatched, 4_000);
        assert!(outcome.measurements.ended_early_after_us.is_none());
    }
}
