//! Accumulates the results of a campaign in bounded memory.
//!
//! For each target, the tally keeps totals and the first failure of each kind, but not the runs themselves.
//! Nightly runs save these results, in order to resume later or to merge shards.

use super::RunResult;
use super::required::Required;
use crate::process::external;
use crate::requirements::judgement::WorstSeeds;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Requirement;
use crate::requirements::scope::{self, ScopedMetric, ScopedTotal};
use crate::runner::recording::Recording;
use crate::runner::triage::Judgement;
use groundhog_reports::requirement::Standing;
use groundhog_reports::{Cause, Failure, Totals};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The results of one target.
#[derive(Clone, Default, Serialize, Deserialize)]
// Failures hold `&'static str` labels, which can only be borrowed from input that is never freed.
#[serde(bound(deserialize = "'de: 'static"))]
pub struct TargetResults {
    /// The totals over all seeds, with the first violation of each invariant.
    pub totals: Totals,
    /// The real time of those runs, with their checks. Earlier releases did not save it.
    #[serde(default)]
    pub time: Duration,
    #[serde(default)]
    pub required: Required,
    /// The seed after the highest one that has finished.
    pub next_seed: u64,
    /// Seeds that were in progress when the campaign stopped. Later seeds may have finished before them.
    #[serde(default)]
    postponed: BTreeSet<u64>,
    /// A running hash over all seeds and their fingerprints. It is not saved, because it depends on the order
    /// of the seeds, so the hashes of two shards could not be merged.
    #[serde(skip)]
    fingerprints: Sha256,
    /// The first seed that failed the determinism check.
    pub differs: Option<(u64, Failure)>,
    /// The first seed whose run ended in an error instead of an outcome.
    pub failed: Option<(u64, Failure)>,
    /// The seed and the recording of the run in which an external program first violated each invariant.
    #[serde(skip)]
    first_violations: BTreeMap<&'static str, (u64, Arc<Recording>)>,
    /// For `--require`, which the commands that save results do not have.
    #[serde(skip)]
    pub scoped: Vec<ScopedTotal>,
    /// For [`Tally::requirements`].
    #[serde(skip)]
    pub worst_seeds: WorstSeeds,
}

/// The part of a run that a tally needs. Workers prepare it in parallel, because the tally is updated under a
/// lock.
pub(super) struct RunSummary {
    totals: Totals,
    scoped: Vec<ScopedTotal>,
    fingerprint: [u8; 32],
    /// The failure of the determinism check, if any.
    difference: Option<Failure>,
    /// Whether the run was interrupted before it found anything.
    is_inconclusive: bool,
    /// Kept only for a run of an external program that failed, or is the command's only one.
    recording: Option<Arc<Recording>>,
    /// Kept only if the command has a single run.
    run: Option<(Plan, Outcome)>,
}

impl RunSummary {
    pub(super) fn new(
        plan: Plan,
        run_result: RunResult,
        recording: Option<Recording>,
        keep_run: bool,
        scoped_metrics: &[ScopedMetric],
    ) -> Result<Self, Box<Failure>> {
        let (outcome, difference) = run_result?;
        let is_reported = keep_run || !outcome.violations.is_empty();
        let mut scoped = Vec::new();
        if let Some(Recording { messages, .. }) = &recording {
            scoped
                .extend(scoped_metrics.iter().map(|metric| metric.measure(&plan, messages, outcome.covered)));
        }
        Ok(Self {
            scoped,
            recording: if is_reported { recording.map(Arc::new) } else { None },
            totals: Totals::of_run(&plan, &outcome, difference.is_some()),
            fingerprint: outcome.fingerprint,
            difference,
            is_inconclusive: outcome.cut == Some(Cut::Interrupted) && outcome.violations.is_empty(),
            run: keep_run.then_some((plan, outcome)),
        })
    }

    pub(super) fn record_shrunk_limits(&mut self) {
        self.totals.record_shrunk_limits();
    }

    /// A seed that misses a requirement of its scenario has not passed.
    pub(super) fn record_requirements(&mut self, required: &Required) {
        match required.worst() {
            Some(Standing::Known) => self.totals.record_known_failure(),
            Some(Standing::NotJudged) => self.totals.setup.unjudged_seeds = 1,
            Some(Standing::Missed) => self.totals.record_missed_requirement(),
            Some(Standing::Met | Standing::Invalid) | None => return,
        }
        self.totals.passed = 0;
    }

    /// Removes known violations from the causes, which decide the verdict. The run still has not passed, and its
    /// other totals list every violation.
    pub(super) fn keep_new_causes(&mut self, judgement: &Judgement) {
        self.totals.causes.clear();
        if judgement.is_new() {
            let mut broken = self.totals.broken.clone();
            broken.retain(|invariant, violations| {
                let first_new = judgement.violations.iter().find(|new| new.invariant == *invariant);
                first_new.inspect(|new| violations.first.clone_from(new)).is_some()
            });
            self.totals.causes.insert(judgement.violations[0].invariant, Cause { seeds: 1, broken });
        } else {
            self.totals.setup.known_violations = 1;
            self.totals.record_known_failure();
        }
    }
}

/// The results of a campaign, with one entry per target.
#[derive(Default)]
pub struct Tally {
    pub by_target: Vec<TargetResults>,
    /// The plan and outcome, if the command has a single run.
    pub single_run: Option<(Plan, Outcome)>,
    /// The recording of that run, if it is of an external program or gets a report.
    pub single_recording: Option<Arc<Recording>>,
    /// Whether to fill `single_run`.
    pub(super) keep_single_run: bool,
    /// Whether an interrupted run that found nothing is left for a resumed campaign instead of being counted.
    pub is_resumable: bool,
    /// The requirements for which each target keeps its worst seed.
    pub requirements: Vec<Requirement>,
    /// The target and the seed of each run that is in progress, or was when a signal arrived.
    pub unfinished: BTreeSet<(usize, u64)>,
}

impl Tally {
    /// Creates an empty tally. `keep_single_run` retains the plan and outcome of a single run.
    pub fn new<'n>(scenarios: impl Iterator<Item = &'n str>, keep_single_run: bool) -> Self {
        let results = |scenario| TargetResults {
            totals: Totals::new(scenario),
            fingerprints: Sha256::new_with_prefix(b"groundhog campaign\0"),
            ..TargetResults::default()
        };
        Self { by_target: scenarios.map(results).collect(), keep_single_run, ..Self::default() }
    }

    /// Adds one run. Only the fingerprint depends on the order of the runs.
    pub fn add(&mut self, target: usize, plan: Plan, run_result: RunResult) {
        let seed = plan.seed;
        self.add_summary(target, seed, RunSummary::new(plan, run_result, None, self.keep_single_run, &[]));
    }

    /// Like [`Self::add`], for a run that a worker has already summarised.
    pub(super) fn add_summary(
        &mut self,
        target: usize,
        seed: u64,
        summary: Result<RunSummary, Box<Failure>>,
    ) {
        let results = &mut self.by_target[target];
        let summary = match summary {
            Ok(summary) => summary,
            Err(failure) => return results.fail(seed, *failure),
        };
        if self.is_resumable && summary.is_inconclusive {
            return results.postpone(seed);
        }
        results.mark_done(seed);
        results.worst_seeds.add(&self.requirements, seed, &summary.totals, &summary.scoped);
        results.totals.add(summary.totals);
        scope::add_totals(&mut results.scoped, summary.scoped);
        results.fingerprints.update(seed.to_le_bytes());
        results.fingerprints.update(summary.fingerprint);
        keep_lowest_seed(&mut results.differs, summary.difference.map(|difference| (seed, difference)));
        if let Some(recording) = &summary.recording {
            for invariant in recording.explanations.keys() {
                if results.first_violations.get(invariant).is_none_or(|(first_seed, _)| seed < *first_seed) {
                    results.first_violations.insert(invariant, (seed, Arc::clone(recording)));
                }
            }
        }
        if summary.run.is_some() {
            self.single_recording = summary.recording;
        }
        self.single_run = summary.run;
    }

    /// The number of runs so far.
    pub fn runs(&self) -> u64 {
        self.by_target.iter().map(|results| results.totals.seeds).sum()
    }

    /// Whether further seeds would be wasted, because a requirement is invalid, or a hang would cost one timeout each.
    pub fn is_futile(&self) -> bool {
        self.has_aborted_program()
            || self.by_target.iter().any(|results| results.required.worst() == Some(Standing::Invalid))
    }

    /// Whether a run of an external program ended in an error, such as a timeout.
    pub fn has_aborted_program(&self) -> bool {
        external::is_active() && self.by_target.iter().any(|results| results.failed.is_some())
    }

    /// Whether a run of an external program has violated an invariant.
    pub fn has_failed_program(&self) -> bool {
        self.by_target.iter().any(|target_results| !target_results.first_violations.is_empty())
    }

    /// The number of failed runs, excluding those that were stopped early without a violation.
    pub fn failed_runs(&self) -> u64 {
        let failed_runs = |results: &TargetResults| {
            // Each failing run is in exactly one cause.
            let violating: u64 = results.totals.causes.values().map(|cause| cause.seeds).sum();
            let nondeterministic = results.totals.differ;
            // Only the first run that ended in an error is kept, so such runs count as one.
            violating + nondeterministic + u64::from(results.failed.is_some())
        };
        self.by_target.iter().map(failed_runs).sum()
    }
}

impl TargetResults {
    /// The metrics that requirements can name.
    pub fn metrics(&self) -> Metrics {
        Metrics::with_scoped(&self.totals, &self.scoped)
    }

    /// Records that `seed` need not run again.
    fn mark_done(&mut self, seed: u64) {
        self.next_seed = self.next_seed.max(seed.saturating_add(1));
        self.postponed.remove(&seed);
    }

    /// The run of `seed`, if it is the one in which an external program first violated `invariant`.
    pub fn first_violation(&self, invariant: &str, seed: u64) -> Option<Arc<Recording>> {
        let (first_seed, recording) = self.first_violations.get(invariant)?;
        (*first_seed == seed).then(|| Arc::clone(recording))
    }

    /// Records a seed that produced no outcome.
    pub fn fail(&mut self, seed: u64, failure: Failure) {
        self.mark_done(seed);
        keep_lowest_seed(&mut self.failed, Some((seed, failure)));
    }

    /// Records a seed that was scheduled but did not finish, so that a resumed campaign runs it.
    pub fn postpone(&mut self, seed: u64) {
        self.postponed.insert(seed);
    }

    /// Whether a resumed campaign still has to run `seed`.
    pub fn is_pending(&self, seed: u64) -> bool {
        seed >= self.next_seed || self.postponed.contains(&seed)
    }

    /// Merges the results of other seeds of the same target, from another shard or an earlier attempt.
    pub fn add(&mut self, other: Self) {
        self.time += other.time;
        self.required.add(other.required);
        self.totals.add(other.totals);
        scope::add_totals(&mut self.scoped, other.scoped);
        self.next_seed = self.next_seed.max(other.next_seed);
        self.postponed.extend(other.postponed);
        keep_lowest_seed(&mut self.differs, other.differs);
        keep_lowest_seed(&mut self.failed, other.failed);
    }

    /// SHA-256 over seeds and fingerprints, in order of seed.
    pub fn fingerprint(&self) -> [u8; 32] {
        self.fingerprints.clone().finalize().into()
    }
}

fn keep_lowest_seed(kept: &mut Option<(u64, Failure)>, other: Option<(u64, Failure)>) {
    *kept = kept.take().into_iter().chain(other).min_by_key(|(seed, _)| *seed);
}
