//! The interface through which the shrinker runs plans. The caller implements it, and so decides on threads
//! and the deadline.

use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::Plan;
use crate::run::RunError;
use crate::units::{FaultId, SimTime};
use std::collections::BTreeMap;

/// A lazy sequence of plans to run.
pub type Plans<'a> = dyn Iterator<Item = Plan> + Send + 'a;

/// Runs plans for the shrinker.
pub trait Runner {
    /// Runs plans and returns the index and result of the first, in iteration order, that violates
    /// `invariant`. The result must not depend on how many run in parallel.
    ///
    /// # Errors
    /// [`OutOfTime`] if the deadline passes before the result is known.
    fn first_broken(
        &mut self,
        invariant: &str,
        plans: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime>;

    /// Runs one plan and computes its fingerprint, even after the deadline.
    ///
    /// # Errors
    /// [`RunError`] if the run has no outcome.
    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError>;

    /// Reports progress after every step: the smallest failing plan and the number of runs so
    /// far.
    fn at(&mut self, _smallest: &Plan, _runs: u64) {}
}

/// The deadline has passed, or the search was interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfTime;

/// What the shrinker needs to know of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CandidateResult {
    /// SHA-256 over all events. `first_broken` may skip hashing, and then returns the fingerprint of an
    /// empty run.
    pub fingerprint: [u8; 32],
    /// The first violation of the target invariant.
    pub broken: Option<Violation>,
    /// When each fault that took effect first did so.
    pub began: BTreeMap<FaultId, SimTime>,
    /// Simulated time covered.
    pub covered: SimTime,
    /// Why the run ended early, if it did. Violations in such a run do not count.
    pub cut: Option<Cut>,
}

impl CandidateResult {
    /// Summarises an outcome with respect to one invariant.
    pub fn of(outcome: &Outcome, invariant: &str) -> Self {
        Self {
            fingerprint: outcome.fingerprint,
            broken: outcome.violations.iter().find(|violation| violation.invariant == invariant).cloned(),
            // Reversed, so that the first span of each fault wins.
            began: outcome.fault_spans.iter().rev().map(|span| (span.fault, span.from)).collect(),
            covered: outcome.covered,
            cut: outcome.cut.clone(),
        }
    }

    /// Whether the run completed and violated the invariant.
    pub fn breaks(&self) -> bool {
        self.broken.is_some() && self.cut.is_none()
    }
}
