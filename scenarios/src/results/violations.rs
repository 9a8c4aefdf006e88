//! What a command knows about its violations: the failing runs of all phases, and what examining them has shown.

use super::causes::Cause;
use super::findings::Finding;
use super::saved::MinimalCases;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::diagnosis::Details;
use crate::runner::explanation::Explanation;
use crate::runner::failures::ShrinkResult;
use crate::runner::triage::{FailingRuns, Phase, Triage};
use groundhog_reports::Failure;
use groundhog_reports::timeline::Timeline;
use groundhog_sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

/// Identifies a violation by its target, seed and invariant.
type ViolationKey = (usize, u64, &'static str);

#[derive(Default)]
pub struct Violations {
    /// The build that decides which failures of a nightly run are known.
    pub older: Option<OlderBuild>,
    examined: Mutex<Examined>,
    /// Only a nightly run has them. Take this lock after `examined`.
    failing_runs: Mutex<FailingRuns>,
}

#[derive(Default)]
pub(super) struct Examined {
    /// The result of shrinking each cause.
    pub minimal: MinimalCases,
    /// What an external program lost in the crashes before each violation.
    pub diagnoses: BTreeMap<ViolationKey, Details>,
    /// Explanations of the violations that have no minimal case.
    pub explanations: BTreeMap<ViolationKey, Explanation>,
}

impl Examined {
    /// The result of shrinking `cause`, if that has been tried.
    pub fn minimal(&self, cause: &Cause) -> Option<&ShrinkResult> {
        self.minimal.get(&cause.key()).map(|(_target, _seed, shrink_result)| shrink_result)
    }
}

impl Violations {
    pub(super) fn examined(&self) -> MutexGuard<'_, Examined> {
        self.examined.lock().expect("the lock's holders do not panic")
    }

    pub(super) fn failing_runs(&self) -> MutexGuard<'_, FailingRuns> {
        self.failing_runs.lock().expect("the lock's holders do not panic")
    }

    /// The older build, unless it may fail `plan` only because the plan is new.
    pub(super) fn older_with(&self, plan: &Plan) -> Option<&OlderBuild> {
        self.older.as_ref().filter(|older| older.had_plan(plan))
    }

    pub const fn triage(&self, phase: Phase) -> Triage<'_> {
        Triage { phase, older: self.older.as_ref(), failing_runs: &self.failing_runs, comparer: None }
    }

    /// The timeline of each violation that has an explanation, including the events that its diagram hides.
    pub(super) fn timelines(&self) -> Vec<Timeline> {
        let examined = self.examined();
        let shrunk = examined.minimal.values().filter_map(|(.., shrink_result)| shrink_result.explanation());
        shrunk.chain(examined.explanations.values()).map(|explanation| explanation.timeline.clone()).collect()
    }

    /// The invariants that have a minimal case.
    pub(super) fn shrunk_invariants(&self) -> Vec<&'static str> {
        let invariant = |result: &ShrinkResult| match result {
            ShrinkResult::Case { violation, .. } => Some(violation.invariant),
            ShrinkResult::Flaky(_) | ShrinkResult::No(_) => None,
        };
        let mut invariants =
            Vec::from_iter(self.examined().minimal.values().filter_map(|(.., result)| invariant(result)));
        for bucket in self.failing_runs().buckets.iter().filter(|bucket| !bucket.is_known) {
            invariants.extend(bucket.example.minimal.as_ref().and_then(invariant));
        }
        invariants
    }

    /// Whether shrinking must keep the rule, because another rule of `invariant` is another finding.
    pub(super) fn has_several_findings(&self, causes: &[Cause], invariant: &str) -> bool {
        let failing_runs = self.failing_runs();
        let findings = Finding::new_ones(causes, &failing_runs);
        findings.iter().filter(|finding| finding.invariants().contains(invariant)).count() > 1
    }

    pub fn has_known_failure(&self) -> bool {
        self.failing_runs().buckets.iter().any(|bucket| bucket.is_known)
    }

    /// One failure for each known finding. They are no part of the verdict.
    pub(super) fn known_failures(&self) -> Vec<Failure> {
        let describe =
            |finding: Finding<'_>| Some(finding.failure_of(finding.best_bucket()?, /* offers_keep */ true));
        Finding::known_ones(&self.failing_runs()).into_iter().filter_map(describe).collect()
    }
}
