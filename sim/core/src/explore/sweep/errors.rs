//! The search of a sweep with disk errors, which runs every history with a limited number of errors and crashes.
//!
//! Unlike in a sweep of crashes alone, each fault can strike anywhere between the previous one and quiescence.
//! The run of a history lists the disk calls and crash points that follow its last fault, and each of those
//! extends it. The search is breadth-first, so it finds the shortest failing history first.
//!
//! A history ends where it reaches the same state as one that has used no more errors and no more crashes. States
//! are compared after a crash, at a boot, and when the node becomes ready. They consist of the disk's
//! [`State`](crate::world::disk::State), and of the context that `HistoryRequest` tracks.

use super::crash::{SweptCrash, first_free_id};
use super::history::{Findings, History, SweptError};
use super::{JobResult, Settings, Survey, SweepError};
use crate::outcome::Outcome;
use crate::plan::{Death, Plan};
use crate::run::{RunError, RunOptions, run_history};
use crate::units::{FaultId, NodeId, SimTime};
use crate::untested::Tested;
use crate::world::history_tracker::{HistoryRequest, IsExplored, Moment, Moments, crash_digest};
use crate::world::probe::Point;
use rustc_hash::FxHashSet;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of runs in one batch. A run knows only the states that earlier batches have reached.
const JOBS_AT_ONCE: usize = 256;

/// The number of faults of each kind in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[non_exhaustive]
pub struct FaultCounts {
    /// Process crashes and power failures.
    pub crashes: u8,
    /// Failed disk calls.
    pub errors: u8,
}

impl FaultCounts {
    fn of(history: &History) -> Self {
        Self { crashes: history.crashes.len() as u8, errors: history.errors.len() as u8 }
    }

    const fn plus_crash(self) -> Self {
        Self { crashes: self.crashes + 1, ..self }
    }
}

/// The digests of the states that histories have reached, each with the faults that it took.
#[derive(Clone, Default)]
struct Reached(FxHashSet<(u128, FaultCounts)>);

impl Reached {
    /// Whether a history has reached the state with at most the faults `used`.
    fn covers(&self, digest: u128, used: FaultCounts) -> bool {
        let with_crashes = |crashes| (0..=used.errors).map(move |errors| FaultCounts { crashes, errors });
        (0..=used.crashes).flat_map(with_crashes).any(|fewer| self.0.contains(&(digest, fewer)))
    }
}

/// One run of a sweep with errors.
pub struct ErrorJob {
    /// The plan to run.
    pub plan: Plan,
    request: HistoryRequest,
}

/// The result of an [`ErrorJob`].
pub struct ErrorJobResult {
    /// How the run ended.
    pub result: JobResult,
    moments: Moments,
}

impl ErrorJob {
    /// Runs the job. Also returns which attacks and faults reached the program.
    ///
    /// # Errors
    /// [`RunError`] if the run has no outcome.
    pub fn run(&self, options: RunOptions) -> Result<(ErrorJobResult, Tested), RunError> {
        let (outcome, probed, moments) = run_history(&self.plan, options, self.request.clone())?;
        let tested = outcome.tested();
        let Outcome { violations, cut, .. } = outcome;
        Ok((ErrorJobResult { result: JobResult { violations, cut, probed }, moments }, tested))
    }
}

/// Like [`Runner`](super::Runner), for a sweep with errors.
pub(crate) type ErrorRunner<'a> =
    &'a mut dyn FnMut(Vec<ErrorJob>) -> Option<Vec<Result<ErrorJobResult, RunError>>>;

/// What a sweep with errors has covered and found.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ErrorTally {
    /// The number of histories that were run.
    pub runs: BTreeMap<FaultCounts, u64>,
    /// The number of those that end with an error, by the id of the failed operation.
    pub failed_calls: BTreeMap<&'static str, u64>,
    /// The number of crashes that could leave more images than the limit.
    pub beyond: u64,
    /// The number of runs whose recovery outlasted the period with faults.
    pub late: u64,
    /// The problems.
    pub findings: Findings,
}

/// A sweep with up to `errors` disk errors in a history, and one crash more than [`Settings::depth`].
pub struct ErrorSweep<'a> {
    plan: &'a Plan,
    survey: &'a Survey,
    settings: &'a Settings,
    limits: FaultCounts,
    /// Shared with the jobs while they run.
    reached: Arc<Reached>,
    /// The results so far.
    pub tally: ErrorTally,
}

impl<'a> ErrorSweep<'a> {
    /// A sweep that has run nothing yet.
    pub fn new(plan: &'a Plan, survey: &'a Survey, settings: &'a Settings, errors: u8) -> Self {
        let limits = FaultCounts { crashes: settings.depth + 1, errors };
        Self { plan, survey, settings, limits, reached: Arc::default(), tally: ErrorTally::default() }
    }

    /// Runs the histories of one node. `on_progress` is called after each batch of runs.
    ///
    /// # Errors
    /// [`SweepError::Interrupted`] if the runner stops.
    pub fn explore(
        &mut self,
        node: NodeId,
        runner: ErrorRunner<'_>,
        on_progress: &mut dyn FnMut(&ErrorTally),
    ) -> Result<(), SweepError> {
        self.reached = Arc::default();
        let mut histories = vec![History::default()];
        while !histories.is_empty() {
            let mut longer = Vec::new();
            for batch in histories.chunks(JOBS_AT_ONCE) {
                let jobs = batch.iter().map(|history| self.job(node, history)).collect();
                let results = runner(jobs).ok_or(SweepError::Interrupted)?;
                for (history, result) in batch.iter().zip(results) {
                    if let Some(moments) = self.tally_run(history, result) {
                        self.extend(history, moments, &mut longer);
                    }
                }
                on_progress(&self.tally);
            }
            histories = longer;
        }
        Ok(())
    }

    fn job(&self, node: NodeId, history: &History) -> ErrorJob {
        let used = FaultCounts::of(history);
        let is_longest = used == self.limits;
        let is_explored_with = |used| -> IsExplored {
            let reached = Arc::clone(&self.reached);
            Arc::new(move |digest| is_longest || reached.covers(digest, used))
        };
        let last_added = history.last_fault(self.plan);
        // The interval applies only to the first fault.
        let within =
            if last_added.is_none() { self.settings.within.clone() } else { SimTime(0)..SimTime(u64::MAX) };
        let request = HistoryRequest {
            node,
            first_added: FaultId(first_free_id(self.plan)),
            last_added,
            within,
            most_images: (used.crashes < self.limits.crashes).then_some(self.settings.most_images),
            is_explored: is_explored_with(used),
            is_crash_explored: is_explored_with(used.plus_crash()),
        };
        ErrorJob { plan: history.added_to(self.plan), request }
    }

    /// Counts a run. Returns what followed its last fault, unless it had a problem.
    fn tally_run(&mut self, history: &History, result: Result<ErrorJobResult, RunError>) -> Option<Moments> {
        *self.tally.runs.entry(FaultCounts::of(history)).or_default() += 1;
        let (result, moments) = match result {
            Ok(ErrorJobResult { result, moments }) => (Ok(result), moments),
            Err(error) => (Err(error), Moments::default()),
        };
        self.tally.findings.add_run(self.plan, self.survey, history, result)?;
        if !moments.has_begun {
            self.tally.findings.add_misprediction(history);
            return None;
        }
        Some(moments)
    }

    /// Adds each history with one more fault to `longer`.
    fn extend(&mut self, history: &History, moments: Moments, longer: &mut Vec<History>) {
        let used = FaultCounts::of(history);
        if used == self.limits {
            return;
        }
        for moment in moments.list {
            match moment {
                Moment::Checkpoint(digest) => {
                    if !self.is_new(digest, used) {
                        return;
                    }
                }
                Moment::Call { at, operation, fault } => {
                    if used.errors < self.limits.errors {
                        *self.tally.failed_calls.entry(operation.id()).or_default() += 1;
                        let mut history = history.clone();
                        history.errors.push(SweptError { at, operation, fault });
                        longer.push(history);
                    }
                }
                Moment::Crash(point) => self.add_crashes(history, point, longer),
            }
        }
        self.tally.late += u64::from(moments.is_late);
    }

    /// Extends a history with each crash at `point` that leaves a new state.
    fn add_crashes(&mut self, history: &History, point: Point, longer: &mut Vec<History>) {
        let used = FaultCounts::of(history).plus_crash();
        for (death, images) in [(Death::Process, point.process), (Death::Power, point.power)] {
            self.tally.beyond += u64::from(images.more);
            for (state, survivors) in images.images {
                if self.is_new(crash_digest(point.given_out, death, state), used) {
                    let mut history = history.clone();
                    let instead_of = point.own.clone();
                    history.crashes.push(SweptCrash { at: point.at, death, survivors, state, instead_of });
                    longer.push(history);
                }
            }
        }
    }

    /// Notes that a state was reached with the faults `used`, and returns whether it has to be explored.
    fn is_new(&mut self, digest: u128, used: FaultCounts) -> bool {
        !self.reached.covers(digest, used) && Arc::make_mut(&mut self.reached).0.insert((digest, used))
    }
}
