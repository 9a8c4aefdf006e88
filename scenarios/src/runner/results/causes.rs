//! Groups failing runs, so that each bug is reported once.
//!
//! One bug usually violates several invariants, in an order that depends on the seed. Runs therefore belong to one
//! cause if they violate a common invariant.

use super::overlap;
use crate::runner::campaign::tally::TargetResults;
use crate::runner::explanation::severity;
use groundhog_sim::outcome::Violation;

/// Runs that probably show the same bug.
#[derive(Clone, Debug)]
pub struct Cause {
    /// The invariant that was violated first in the reported run.
    pub first: &'static str,
    /// The most severe invariant violated in these runs, which is reported and shrunk for.
    pub invariant: &'static str,
    /// The target and seed of the reported violation.
    pub target: usize,
    pub seed: u64,
    pub violation: Violation,
    /// The number of failing runs.
    pub seeds: u64,
    /// The other invariants that they violated.
    pub also: Vec<&'static str>,
}

impl Cause {
    /// The key of the minimal case. It changes if a later run has a more severe violation.
    pub const fn key(&self) -> (&'static str, &'static str) {
        (self.first, self.invariant)
    }
}

/// The runs of one target in which the same invariant was violated first.
struct Part<'l> {
    target: usize,
    first: &'static str,
    runs: &'l groundhog_reports::Cause,
}

/// All causes, most severe last. The invariant `shows` takes priority over all others.
pub fn of(by_target: &[TargetResults], shows: Option<&str>) -> Vec<Cause> {
    let rank = |id: &str| (Some(id) != shows, severity(id));
    let mut parts = Vec::new();
    for (target, target_results) in by_target.iter().enumerate() {
        parts.extend(target_results.totals.causes.iter().map(|(first, runs)| Part { target, first, runs }));
    }
    let cause = |parts: Vec<Part<'_>>| {
        let broken = || parts.iter().flat_map(|part| part.runs.broken.keys().copied());
        let invariant = broken().min_by_key(|id| rank(id)).expect("a failing run has a violation");
        let candidates = parts.iter().filter_map(|part| Some((part, part.runs.broken.get(invariant)?)));
        let reported = candidates.min_by_key(|(part, broken)| (part.target, broken.first_seed));
        let (part, worst) = reported.expect("some run violates the invariant");
        let mut also: Vec<&str> = broken().filter(|id| *id != invariant).collect();
        also.sort_by_key(|id| (rank(id), *id));
        also.dedup();
        Cause {
            first: part.first,
            invariant,
            target: part.target,
            seed: worst.first_seed,
            violation: worst.first.clone(),
            seeds: parts.iter().map(|part| part.runs.seeds).sum(),
            also,
        }
    };
    let groups = overlap::groups(parts, |part| part.runs.broken.keys().copied().collect());
    let mut causes: Vec<Cause> = groups.into_iter().map(cause).collect();
    causes.sort_by_key(|cause| std::cmp::Reverse(rank(cause.invariant)));
    causes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runner::campaign::tally::Tally;
    use groundhog_sim::plan::{Crypto, Plan};
    use groundhog_sim::run::{RunOptions, run};
    use groundhog_sim::streams::benchmark_plans;
    use groundhog_sim::units::SimTime;

    /// The causes of these runs, each given as a target and the invariants that it violated, in order.
    fn causes(runs: &[(usize, &[&'static str])], shows: Option<&str>) -> Vec<Cause> {
        let mut plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        plan.actions.truncate(1);
        let outcome = run(&plan, RunOptions::default()).expect("the plan runs");
        let mut tally = Tally::new(["a", "b"].into_iter(), false);
        for (seed, (target, broken)) in (0..).zip(runs) {
            let mut outcome = outcome.clone();
            let violation = |invariant: &&'static str| Violation {
                invariant,
                at: SimTime(1),
                node: None,
                saw: format!("{invariant} in seed {seed}"),
            };
            outcome.violations = broken.iter().map(violation).collect();
            tally.add(*target, Plan { seed, ..plan.clone() }, Ok((outcome, None)));
        }
        of(&tally.by_target, shows)
    }

    #[test]
    fn runs_that_violate_a_common_invariant_are_one_cause_headed_by_the_worst() {
        let (release, lease, once) = ("commit/release", "streams/lease", "streams/at-most-once");
        let runs: [(usize, &[&str]); 5] = [
            (0, &[release, lease]),
            (1, &[release, lease, once]),
            (0, &[]),
            (0, &[lease]),
            (0, &["store/markers"]),
        ];
        let found = causes(&runs, None);
        let reported: Vec<_> =
            found.iter().map(|cause| (cause.invariant, cause.target, cause.seed, cause.seeds)).collect();
        assert_eq!(reported, [("store/markers", 0, 4, 1), (once, 1, 1, 3)]);
        assert_eq!((found[1].first, &found[1].also), (release, &vec![release, lease]));
        assert_eq!(found[1].violation.saw, "streams/at-most-once in seed 1");
        assert_eq!(causes(&runs[1..2], Some(lease))[0].invariant, lease);
    }
}
