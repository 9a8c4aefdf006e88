//! Describes the new violations of a command as failures.

use super::Results;
use super::causes::Cause;
use super::findings::Finding;
use super::violations::Examined;
use crate::runner::campaign::tally::Tally;
use crate::runner::explanation::{SAME_CAUSE, mechanism};
use crate::runner::failures::{self, ShrinkResult};
use crate::runner::simulate::Invariants;
use crate::runner::triage::FailingRuns;
use groundhog_core::words::count;
use groundhog_reports::Failure;
use std::sync::MutexGuard;

/// Holds the locks of everything that a description reads.
pub(super) struct Describer<'r> {
    results: &'r Results<'r>,
    tally: MutexGuard<'r, Tally>,
    examined: MutexGuard<'r, Examined>,
    failing_runs: MutexGuard<'r, FailingRuns>,
}

impl<'r> Describer<'r> {
    pub(super) fn new(results: &'r Results<'r>) -> Self {
        let Results { seeds, violations, .. } = results;
        Self {
            results,
            tally: seeds.tally(),
            examined: violations.examined(),
            failing_runs: violations.failing_runs(),
        }
    }

    /// One failure for each new finding. It shows a minimal case if there is one, and preferably that of a new seed.
    pub(super) fn new_failures(&self, causes: &[Cause]) -> Vec<Failure> {
        let is_shrunk =
            |cause: &Cause| matches!(self.examined.minimal(cause), Some(ShrinkResult::Case { .. }));
        let describe = |finding: Finding<'_>| {
            let cause = finding.causes.iter().copied().min_by_key(|cause| !is_shrunk(cause));
            let failure = match (cause, finding.best_bucket()) {
                (Some(cause), None) => self.failure(cause),
                (Some(cause), Some(bucket)) if is_shrunk(cause) || !bucket.example.has_minimal_case() => {
                    let cause = Cause {
                        other_invariants: finding.other_invariants(cause.invariant),
                        ..cause.clone()
                    };
                    self.failure(&cause).detail(SAME_CAUSE, finding.describe_runs())
                }
                (_, Some(bucket)) => {
                    finding.failure_of(bucket, /* offers_keep */ self.results.seeds.bugs.is_empty())
                }
                (None, None) => unreachable!("a finding has a run"),
            };
            let failure = add_comparison(failure, &self.failing_runs);
            self.results.with_accept_hint(failure, finding.invariants())
        };
        Finding::new_ones(causes, &self.failing_runs).into_iter().map(describe).collect()
    }

    /// Describes one cause, with its minimal case and its HTML report.
    pub(super) fn failure(&self, cause: &Cause) -> Failure {
        let Self { results: Results { seeds, folders, summary_options, .. }, tally, examined, failing_runs } =
            self;
        let runs = tally.runs();
        let repeat = (seeds.repeat)(cause.target, cause.seed);
        // Only a new finding is suggested for the corpus. An injected bug or a replayed minimal case is not.
        let is_new = seeds.bugs.is_empty() && seeds.minimal_case_invariant().is_none();
        let mut failure = failures::violation_failure(&cause.violation, repeat);
        let violation_key = (cause.target, cause.seed, cause.invariant);
        if let Some(details) = examined.diagnoses.get(&violation_key) {
            failure.details.extend_from_slice(details);
        }
        // The explanation is stored here if the violation has no minimal case, and otherwise with that case.
        let unshrunk_explanation = examined.explanations.get(&violation_key);
        if let Some(explanation) = unshrunk_explanation {
            failure = explanation.add_to(failure);
        }
        if let Some(minimal) = examined.minimal(cause) {
            failure = minimal.add_to(failure, is_new);
        }
        for ceiling in self.sufficient_ceilings(cause) {
            failure = failure.detail("to accept", ceiling);
        }
        let were_outcomes_checked = summary_options.invariants == Invariants::All
            && tally.by_target[cause.target].totals.cuts.is_empty();
        if were_outcomes_checked
            && !failing_runs.beyond_mechanism.contains(cause.invariant)
            && mechanism::are_all(cause.invariants())
        {
            failure = mechanism::add_note(failure);
        }
        if runs > 1 {
            let mut share = format!("{} of {}", count(cause.violating_runs), count(runs));
            if cause.failing_runs > cause.violating_runs {
                let others = count(cause.failing_runs - cause.violating_runs);
                share += &format!(", and {others} more violated only related invariants");
            }
            share += &format!("; showing seed {}", cause.seed);
            if cause.failing_runs > 1 {
                share += ". Only that one was examined, so the others may have other causes";
            }
            failure = failure.detail("in seeds", share);
        }
        let report_path = folders.report_path(cause.target, cause.seed);
        let report_path = report_path.map(|path| path.display().to_string());
        let explanation = unshrunk_explanation.or_else(|| examined.minimal(cause)?.explanation());
        let failure = failures::add_other_violations(failure, &cause.other_invariants, explanation);
        Failure { see: report_path, ..failure }
    }

    /// The `deviations.NAME=N` settings under which the runs of a cause would pass. The counts come from the
    /// original runs, because the minimal case has fewer occurrences.
    fn sufficient_ceilings(&self, cause: &Cause) -> Vec<String> {
        let mut ceilings = Vec::new();
        // A ceiling applies to the whole run, so exceeding it is reported as a violation without a node.
        // A violation that names a node is of another kind, and raising a ceiling would not remove it.
        if cause.violation.node.is_some() {
            return ceilings;
        }
        for deviation in &self.results.seeds.targets[cause.target].protection().vocabulary().deviations {
            if let Some(occurrences) = self.tally.by_target[cause.target].totals.deviations.get(deviation.id)
                && occurrences.ceiling.is_some_and(|ceiling| occurrences.most > ceiling)
                && deviation.invariants.contains(&cause.invariant)
            {
                ceilings.push(format!("deviations.{}={}", deviation.id, occurrences.most));
            }
        }
        ceilings
    }
}

/// Adds why `failure` counts as new, if there was an older build.
fn add_comparison(failure: Failure, failing_runs: &FailingRuns) -> Failure {
    let invariant = failure.what.as_str();
    let mut reasons = Vec::new();
    if failing_runs.new_invariants.contains(invariant) {
        reasons.push("the older build does not violate this rule with the inputs of the last good night");
    }
    reasons.extend(failing_runs.unanswered.get(invariant).map(String::as_str));
    if reasons.is_empty() { failure } else { failure.detail("new because", reasons.join("\n")) }
}
