//! Runs the shrinker's candidates in parallel.
//!
//! Results are examined in the order of the candidates, so the choice among them does not depend on the
//! number of cores.

use crate::process::clock::Instant;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::pool;
use crate::runner::rule::Rule;
use crate::runner::simulate::{RunSettings, run_options, simulate};
use groundhog_core::explore::shrink::{CandidateResult, OutOfTime, Plans, Runner};
use groundhog_core::invariants::of_world::DELIVERS;
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::outcome::{Cut, Outcome, Violation};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunError, run};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A candidate's poll budget per event of the original run. It is orders of magnitude more than a run needs.
const POLLS_PER_EVENT: u64 = 100;

/// The poll budget that every candidate gets in addition.
const BASE_POLLS: u64 = 1_000_000;

/// Runs shrink candidates in parallel.
pub struct CandidateRunner<'a> {
    pub jobs: usize,
    /// No candidate is run after this.
    pub deadline: Instant,
    /// Set to stop the candidates in progress.
    pub stop: Arc<AtomicBool>,
    /// The maximum number of task polls in a run of the original plan.
    pub max_polls: u64,
    /// The maximum number of task polls in a candidate run. `Runner::run` derives it from the size of the
    /// original run, so that a candidate that loops is stopped early.
    pub candidate_polls: u64,
    /// Receives the smallest failing plan and the number of runs.
    pub progress: &'a (dyn Fn(&Plan, u64) + Sync),
    /// One internal error from the candidate runs, if there was any. It does not end the search.
    pub defect: Option<String>,
    pub criterion: Criterion<'a>,
    /// Whether the original plan fails only after its work, which its first failing run shows. Otherwise the
    /// candidates run without retries, because a case that fails during its own work is easier to read.
    pub needs_retries: Option<bool>,
}

/// What makes a candidate fail.
#[derive(Clone, Copy)]
pub enum Criterion<'a> {
    /// It violates the invariant, and `rule` if there is one. The build `excluded` does not violate the same rule,
    /// because that would show another bug.
    Violation { rule: Option<&'a Rule>, excluded: Option<&'a OlderBuild> },
    /// `holds` is true of its run with all invariants. The shrinker sees that as a violation of `name` at the end.
    Other { name: &'static str, holds: &'a (dyn Fn(&Plan, &Outcome, &RunSettings) -> bool + Sync) },
}

impl Criterion<'_> {
    pub const VIOLATION: Self = Self::Violation { rule: None, excluded: None };

    fn run(
        self,
        invariant: &str,
        plan: &Plan,
        run_settings: &RunSettings,
        has_retries: bool,
    ) -> Result<Outcome, RunError> {
        let Self::Other { name, holds } = self else {
            let mut options = run_options(run_settings, None);
            // A run retries its unserved routes only if it checks their delivery.
            let ids = std::iter::once(invariant).chain(has_retries.then_some(DELIVERS.id));
            options.ledger.invariants = InvariantSelection::Ids(ids.map(str::to_owned).collect());
            options.ledger.unhashed = run_settings.unhashed;
            let mut outcome = run(plan, options)?;
            outcome.violations.retain(|violation| violation.invariant == invariant);
            if let Self::Violation { rule: Some(rule), .. } = self {
                outcome.violations.retain(|violation| Rule::of(violation) == *rule);
            }
            return Ok(outcome);
        };
        let mut outcome = simulate(plan, run_settings)?;
        if holds(plan, &outcome, run_settings) {
            let violation =
                Violation { invariant: name, at: outcome.covered, node: None, saw: String::new() };
            outcome.violations.push(violation);
        }
        Ok(outcome)
    }
}

impl CandidateRunner<'_> {
    fn has_retries(&self) -> bool {
        self.needs_retries != Some(false)
    }

    /// Runs one candidate. Returns `None` if time ran out.
    fn run_candidate(&self, invariant: &str, plan: &Plan) -> Option<Result<CandidateResult, RunError>> {
        if self.stop.load(Ordering::Relaxed) || Instant::now() >= self.deadline {
            return None;
        }
        // The fingerprint of a candidate is needed only to save a run of an external program.
        let unhashed = !plan.protection.is_external();
        let max_polls = self.candidate_polls;
        let run_settings = RunSettings { max_polls, unhashed, ..RunSettings::stopped_by(&self.stop) };
        let mut outcome = self.criterion.run(invariant, plan, &run_settings, self.has_retries());
        if let (Criterion::Violation { excluded: Some(older), .. }, Ok(outcome)) =
            (self.criterion, &mut outcome)
            && !outcome.violations.is_empty()
            && let Ok(known) = older.violated(plan, outcome.events, max_polls)
        {
            outcome.violations.retain(|violation| !known.contains(&Rule::of(violation)));
        }
        // An interrupted run has no usable result.
        match outcome.map(|outcome| CandidateResult::of(&outcome, invariant)) {
            Ok(CandidateResult { cut: Some(Cut::Interrupted), .. }) => None,
            result => Some(result),
        }
    }
}

impl Runner for CandidateRunner<'_> {
    /// The index and result of the first candidate that violates `invariant`.
    fn first_broken(
        &mut self,
        invariant: &str,
        candidates: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        // The result is decided by the first candidate, in order, that violates the invariant or runs out of
        // time.
        let mut decision = Ok(None);
        let decided = AtomicBool::new(false);
        let mut candidate_index = 0;
        let mut defect = None;
        pool::run(
            self.jobs,
            candidates.take_while(|_| !decided.load(Ordering::Relaxed)),
            |_, plan| self.run_candidate(invariant, plan),
            |_, result| {
                match result {
                    // Candidates that were already running when an earlier one decided are ignored.
                    _ if decided.load(Ordering::Relaxed) => {}
                    None => decision = Err(OutOfTime),
                    Some(Ok(result)) if result.breaks() => decision = Ok(Some((candidate_index, result))),
                    // The candidate passes, or simplifying it made the plan invalid.
                    Some(Ok(_) | Err(RunError::Plan(_))) => {}
                    Some(Err(error)) => defect = Some(error.to_string()),
                }
                decided.store(!matches!(decision, Ok(None)), Ordering::Relaxed);
                candidate_index += 1;
            },
        );
        self.defect = self.defect.take().or(defect);
        decision
    }

    /// Runs one plan with its fingerprint, even after the deadline.
    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        let run_settings = RunSettings { max_polls: self.max_polls, ..RunSettings::default() };
        let outcome = self.criterion.run(invariant, plan, &run_settings, self.has_retries())?;
        let first_failed_at = outcome.violations.iter().map(|violation| violation.at).min();
        self.needs_retries = self.needs_retries.or(first_failed_at.map(|at| at > outcome.covered));
        // Bound later candidates by the size of this run, so that one that loops does not use up the time.
        let polls = outcome.events.saturating_mul(POLLS_PER_EVENT).saturating_add(BASE_POLLS);
        self.candidate_polls = polls.min(self.max_polls);
        Ok(CandidateResult::of(&outcome, invariant))
    }

    fn at(&mut self, smallest: &Plan, runs: u64) {
        (self.progress)(smallest, runs);
    }
}
