//! Groups the violations of all phases, so that one bug is reported once.
//!
//! Failing runs belong to one *finding* if they violate a common [`Rule`]. New and known runs never share a finding.
//! A [`Cause`] joins its seeds by their invariants, and belongs to the finding of the one seed that it shows.

use super::causes::Cause;
use super::overlap;
use crate::runner::explanation::mechanism::MECHANISM_ONLY;
use crate::runner::explanation::{SAME_CAUSE, severity};
use crate::runner::failures::{ShrinkResult, add_other_violations, keep_command, replay_command};
use crate::runner::rule::Rule;
use crate::runner::triage::{Bucket, Example, FailingRuns, Phase};
use groundhog_core::words::counted;
use groundhog_reports::Failure;
use std::collections::{BTreeMap, BTreeSet};

/// Failing runs that probably show the same bug. Both lists start with the most severe.
#[derive(Default)]
pub(super) struct Finding<'r> {
    pub causes: Vec<&'r Cause>,
    /// Those of new seeds are left out if a cause shows them.
    pub buckets: Vec<&'r Bucket>,
    runs: BTreeMap<Phase, u64>,
}

impl<'r> Finding<'r> {
    /// The new findings, in the order of `causes`, followed by those that no new seed has.
    pub fn new_ones(causes: &'r [Cause], failing_runs: &'r FailingRuns) -> Vec<Self> {
        Self::group(causes, failing_runs.buckets.iter().filter(|bucket| !bucket.is_known))
    }

    pub fn known_ones(failing_runs: &'r FailingRuns) -> Vec<Self> {
        Self::group(&[], failing_runs.buckets.iter().filter(|bucket| bucket.is_known))
    }

    fn group(causes: &'r [Cause], buckets: impl Iterator<Item = &'r Bucket>) -> Vec<Self> {
        let of_causes = causes.iter().map(|cause| Self { causes: vec![cause], ..Self::default() });
        let of_buckets = buckets.map(|bucket| Self { buckets: vec![bucket], ..Self::default() });
        let parts = Vec::from_iter(of_causes.chain(of_buckets));
        let groups = if parts.iter().any(|part| part.rules().is_empty()) {
            overlap::groups(parts, Self::invariants)
        } else {
            overlap::groups(parts, Self::rules)
        };
        groups.into_iter().map(Self::join).collect()
    }

    fn join(parts: Vec<Self>) -> Self {
        let mut causes = Vec::from_iter(parts.iter().flat_map(|part| &part.causes).copied());
        let mut buckets = Vec::from_iter(parts.iter().flat_map(|part| &part.buckets).copied());
        causes.sort_by_cached_key(|cause| severity(cause.invariant));
        buckets.sort_by_cached_key(|bucket| severity(bucket.invariant));
        let mut runs = BTreeMap::new();
        for bucket in &buckets {
            *runs.entry(bucket.phase).or_default() += bucket.runs;
        }
        if !causes.is_empty() {
            runs.entry(Phase::NewSeeds)
                .or_insert_with(|| causes.iter().map(|cause| cause.failing_runs).sum());
            buckets.retain(|bucket| bucket.phase != Phase::NewSeeds);
        }
        Self { causes, buckets, runs }
    }

    fn rules(&self) -> BTreeSet<Rule> {
        let of_causes = self.causes.iter().map(|cause| Rule::of(&cause.violation));
        of_causes.chain(self.buckets.iter().flat_map(|bucket| bucket.rules.iter().cloned())).collect()
    }

    pub fn invariants(&self) -> BTreeSet<&'static str> {
        let of_causes = self.causes.iter().flat_map(|cause| cause.invariants());
        of_causes.chain(self.buckets.iter().flat_map(|bucket| bucket.violated.keys().copied())).collect()
    }

    /// The violated invariants other than `reported`, the most severe first.
    pub fn other_invariants(&self, reported: &str) -> Vec<&'static str> {
        let mut others = Vec::from_iter(self.invariants().into_iter().filter(|id| *id != reported));
        others.sort_by_cached_key(|id| severity(id));
        others
    }

    /// The bucket whose example is shown if no new seed is.
    pub fn best_bucket(&self) -> Option<&'r Bucket> {
        self.buckets.iter().copied().min_by_key(|bucket| !bucket.example.has_minimal_case())
    }

    /// Such as `4 new seeds, 2 regression cases`.
    pub fn describe_runs(&self) -> String {
        Vec::from_iter(self.runs.iter().map(|(phase, runs)| counted(*runs, phase.noun()))).join(", ")
    }

    /// Describes the finding by the example of `bucket`, or by its minimal case.
    pub fn failure_of(&self, bucket: &Bucket, offers_keep: bool) -> Failure {
        let Example { failure: original, minimal, plan_path, .. } = &bucket.example;
        let mut failure = original.clone();
        if let Some(path) = plan_path {
            failure.see = Some(path.display().to_string());
            failure.keep = offers_keep.then(|| keep_command(path));
            failure.repeat.get_or_insert_with(|| replay_command(path));
        }
        if let Some(ShrinkResult::Case { path, .. }) = minimal {
            // The other details explain the original run.
            failure.details.retain(|(label, _)| [Failure::SCENARIO_FILE, MECHANISM_ONLY].contains(label));
            failure.see = path.as_ref().map(|path| path.display().to_string());
        }
        if let Some(minimal) = minimal {
            failure = minimal.add_to(failure, offers_keep);
            // The original command has the settings, or names the regression case.
            failure.repeat = original.repeat.clone().or(failure.repeat);
        }
        if bucket.phase == Phase::RandomSettings {
            let random = self.buckets.iter().filter(|other| other.phase == Phase::RandomSettings);
            let runs = random.filter_map(|other| other.violated.get(bucket.invariant)).sum();
            failure = failure.detail("in seeds", format!("{} with random settings", counted(runs, "run")));
        }
        let explanation = minimal.as_ref().and_then(ShrinkResult::explanation);
        add_other_violations(failure, &self.other_invariants(bucket.invariant), explanation)
            .detail(SAME_CAUSE, self.describe_runs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_reports::Exit;

    #[test]
    fn runs_are_one_finding_only_if_they_share_a_rule() {
        let mut failing_runs = FailingRuns::default();
        for descriptions in [&["kept 1"][..], &["lost 2", "kept 3"], &["refused 4"]] {
            let rules =
                Vec::from_iter(descriptions.iter().map(|description| Rule::new("model", description)));
            let failure = Failure::new(Exit::Broken, "model", descriptions[0]);
            failing_runs.add(Bucket {
                phase: Phase::NewSeeds,
                is_known: false,
                invariant: "model",
                rule: rules[0].clone(),
                rules: rules.into_iter().collect(),
                runs: 1,
                violated: [("model", 1)].into(),
                example: Example {
                    failure,
                    origin: Default::default(),
                    plan: None,
                    minimal: None,
                    plan_path: None,
                },
            });
        }
        let findings = Finding::new_ones(&[], &failing_runs);
        assert_eq!(
            Vec::from_iter(findings.iter().map(Finding::describe_runs)),
            ["2 new seeds", "1 new seed"]
        );
    }
}
