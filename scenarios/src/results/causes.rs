//! Groups failing runs, so that each bug is reported once.
//!
//! One bug usually violates several invariants, in an order that depends on the seed. Runs therefore belong
//! to one cause if they violate a common invariant.
//!
//! The totals of each target already group its runs by the invariant that they violated first. This module
//! merges those groups, also across targets, and picks one run to report for each cause.

use super::overlap;
use crate::runner::campaign::tally::TargetResults;
use crate::runner::explanation::severity;
use groundhog_sim::outcome::Violation;

/// Runs that probably show the same bug.
#[derive(Clone, Debug)]
pub struct Cause {
    /// The invariant that was violated first in the reported run.
    pub first_invariant: &'static str,
    /// The most severe invariant violated in these runs, which is reported and shrunk for.
    pub invariant: &'static str,
    /// The target and seed of the reported violation.
    pub target: usize,
    pub seed: u64,
    pub violation: Violation,
    pub failing_runs: u64,
    /// How many of the failing runs violated `invariant`.
    pub violating_runs: u64,
    /// The other invariants that these runs violated.
    pub other_invariants: Vec<&'static str>,
}

impl Cause {
    /// The key under which this cause's minimal case is stored. It changes if a later run has a more severe
    /// violation, so that the cause is shrunk again.
    pub const fn key(&self) -> (&'static str, &'static str) {
        (self.first_invariant, self.invariant)
    }

    /// All invariants that these runs violated.
    pub fn invariants(&self) -> impl Iterator<Item = &'static str> {
        self.other_invariants.iter().copied().chain([self.invariant])
    }
}

/// The runs of one target in which the same invariant was violated first.
struct RunGroup<'l> {
    target: usize,
    first_invariant: &'static str,
    /// The totals of these runs, which despite their type's name are not the [`Cause`] above.
    runs: &'l groundhog_reports::Cause,
}

/// All causes, sorted from the least to the most severe. `preferred` ranks above all other invariants; it is
/// the one that a replayed minimal case was shrunk for.
pub fn group_by_cause(by_target: &[TargetResults], preferred: Option<&str>) -> Vec<Cause> {
    let mut groups = Vec::new();
    for (target, target_results) in by_target.iter().enumerate() {
        for (first_invariant, runs) in &target_results.totals.causes {
            groups.push(RunGroup { target, first_invariant, runs });
        }
    }
    // Put the groups that share a violated invariant together.
    let overlapping = overlap::groups(groups, |group| group.runs.broken.keys().copied().collect());
    let mut causes: Vec<Cause> = overlapping.iter().map(|groups| merge(groups, preferred)).collect();
    causes.sort_by_key(|cause| std::cmp::Reverse(rank(cause.invariant, preferred)));
    causes
}

/// A sort key that puts the `preferred` invariant first, and then the others from most to least severe. An
/// unknown id sorts before all known ones.
fn rank(invariant: &str, preferred: Option<&str>) -> (bool, Option<usize>) {
    (Some(invariant) != preferred, severity(invariant))
}

/// Merges overlapping groups into one cause. It reports the earliest run, by target and seed, that violated
/// the most severe invariant.
fn merge(groups: &[RunGroup<'_>], preferred: Option<&str>) -> Cause {
    let violated = || groups.iter().flat_map(|group| group.runs.broken.keys().copied());
    let invariant = violated().min_by_key(|id| rank(id, preferred)).expect("a failing run has a violation");
    let candidates = groups.iter().filter_map(|group| Some((group, group.runs.broken.get(invariant)?)));
    let violating_runs = candidates.clone().map(|(_, violations)| violations.seeds).sum();
    let reported = candidates.min_by_key(|(group, violations)| (group.target, violations.first_seed));
    let (group, violations) = reported.expect("some run violates the invariant");
    let mut other_invariants: Vec<&str> = violated().filter(|id| *id != invariant).collect();
    other_invariants.sort_by_key(|id| (rank(id, preferred), *id));
    other_invariants.dedup();
    Cause {
        first_invariant: group.first_invariant,
        invariant,
        target: group.target,
        seed: violations.first_seed,
        violation: violations.first.clone(),
        failing_runs: groups.iter().map(|group| group.runs.seeds).sum(),
        violating_runs,
        other_invariants,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runner::campaign::tally::Tally;
    use groundhog_sim::plan::{Crypto, Plan};
    use groundhog_sim::protections::streams::benchmark_plans;
    use groundhog_sim::run::{RunOptions, run};
    use groundhog_sim::units::SimTime;

    /// The causes of these runs, each given as a target and the invariants that it violated, in order.
    fn causes(runs: &[(usize, &[&'static str])], preferred: Option<&str>) -> Vec<Cause> {
        // Any small passing run will do as a template: only its violations are replaced.
        let mut plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        plan.actions.truncate(1);
        let outcome = run(&plan, RunOptions::default()).expect("the plan runs");
        let mut tally = Tally::new(["a", "b"].into_iter(), false);
        for (seed, (target, violated)) in (0..).zip(runs) {
            let mut outcome = outcome.clone();
            let violation = |invariant: &&'static str| Violation {
                invariant,
                at: SimTime(1),
                node: None,
                saw: format!("{invariant} in seed {seed}"),
            };
            outcome.violations = violated.iter().map(violation).collect();
            tally.add(*target, Plan { seed, ..plan.clone() }, Ok((outcome, None)));
        }
        group_by_cause(&tally.by_target, preferred)
    }

    #[test]
    fn runs_that_violate_a_common_invariant_are_one_cause_headed_by_the_worst() {
        let release = "commit/release";
        let lease = "streams/lease";
        let at_most_once = "streams/at-most-once";
        // The index is the seed. Seeds 0, 1 and 3 share `lease`, seed 2 passes, and seed 4 is unrelated.
        let runs: [(usize, &[&str]); 5] = [
            (0, &[release, lease]),
            (1, &[release, lease, at_most_once]),
            (0, &[]),
            (0, &[lease]),
            (0, &["store/markers"]),
        ];
        let merged = causes(&runs, None);
        let reported: Vec<_> = merged
            .iter()
            .map(|cause| (cause.invariant, cause.target, cause.seed, cause.failing_runs))
            .collect();
        // The most severe cause comes last. It is reported from seed 1, the only one with `at_most_once`.
        assert_eq!(reported, [("store/markers", 0, 4, 1), (at_most_once, 1, 1, 3)]);
        assert_eq!(
            (merged[1].first_invariant, &merged[1].other_invariants),
            (release, &vec![release, lease])
        );
        assert_eq!(merged[1].violating_runs, 1);
        assert_eq!(merged[1].violation.saw, "streams/at-most-once in seed 1");
        // A preferred invariant is reported instead of a more severe one.
        assert_eq!(causes(&runs[1..2], Some(lease))[0].invariant, lease);
    }
}
