//! Groups failing runs by their first violated invariant, so that each cause is reported once.

use crate::runner::campaign::tally::Lane;
use groundhog_reports::timeline::Until;
use groundhog_sim::outcome::Violation;
use groundhog_sim::protection;
use std::collections::BTreeMap;

/// Runs in which one invariant broke first.
#[derive(Clone, Debug)]
pub struct Cause {
    /// The invariant that broke first in each of them.
    pub first: &'static str,
    /// The most severe invariant violated in these runs, which is reported and shrunk for.
    pub invariant: &'static str,
    /// The target and seed of the reported violation.
    pub target: usize,
    pub seed: u64,
    pub violation: Violation,
    /// How many runs there are.
    pub seeds: u64,
    /// What else broke in them.
    pub also: Vec<&'static str>,
}

impl Cause {
    /// The key of the minimal case. It changes if a later run has a more severe violation.
    pub const fn key(&self) -> (&'static str, &'static str) {
        (self.first, self.invariant)
    }

    /// How far its run is told.
    pub fn until(&self) -> Until {
        Until::Invariant(self.invariant.to_owned())
    }
}

/// All causes, most severe last. The invariant `shows` takes priority over all others.
pub fn of(lanes: &[Lane], shows: Option<&str>) -> Vec<Cause> {
    let rank = |id: &str| {
        (Some(id) != shows, protection::invariants().iter().position(|invariant| invariant.id == id))
    };
    let mut found: BTreeMap<&'static str, Vec<(usize, &groundhog_reports::Cause)>> = BTreeMap::new();
    for (target, lane) in lanes.iter().enumerate() {
        for (first, cause) in &lane.totals.causes {
            found.entry(first).or_default().push((target, cause));
        }
    }
    let cause = |(first, parts): (&'static str, Vec<(usize, &groundhog_reports::Cause)>)| {
        let broken = || parts.iter().flat_map(|(_, cause)| cause.broken.keys().copied());
        let invariant = broken().min_by_key(|id| rank(id)).expect("something broke first");
        let at = parts.iter().find_map(|(target, cause)| Some((*target, cause.broken.get(invariant)?)));
        let (target, worst) = at.expect("it broke somewhere");
        let mut also: Vec<&str> = broken().filter(|id| *id != invariant).collect();
        also.sort_by_key(|id| rank(id));
        also.dedup();
        Cause {
            first,
            invariant,
            target,
            seed: worst.first_seed,
            violation: worst.first.clone(),
            seeds: parts.iter().map(|(_, cause)| cause.seeds).sum(),
            also,
        }
    };
    let mut causes: Vec<Cause> = found.into_iter().map(cause).collect();
    causes.sort_by_key(|cause| std::cmp::Reverse(rank(cause.invariant)));
    causes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runner::campaign::tally::Tally;
    use groundhog_sim::plan::{Crypto, Plan};
    use groundhog_sim::run::{RunOptions, run};
    use groundhog_sim::streams::yardstick;
    use groundhog_sim::units::SimTime;

    /// Causes of runs, each of a target and with the invariants that it broke, in their order.
    fn causes(runs: &[(usize, &[&'static str])], shows: Option<&str>) -> Vec<Cause> {
        let mut plan = yardstick::admissions(9, 1, Crypto::KeyedHash);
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
        of(&tally.lanes, shows)
    }

    #[test]
    fn runs_with_the_same_first_are_one_cause_headed_by_the_worst_of_them() {
        let (release, lease, once) = ("commit/release", "streams/lease", "streams/at-most-once");
        let runs: [(usize, &[&str]); 4] =
            [(0, &[release, lease]), (1, &[release, lease, once]), (0, &[]), (0, &[lease])];
        let found = causes(&runs, None);
        let told: Vec<_> =
            found.iter().map(|cause| (cause.invariant, cause.target, cause.seed, cause.seeds)).collect();
        assert_eq!(told, [(lease, 0, 3, 1), (once, 1, 1, 2)]);
        assert_eq!((found[1].first, &found[1].also), (release, &vec![release, lease]));
        assert_eq!(found[1].violation.saw, "streams/at-most-once in seed 1");
        assert_eq!(causes(&runs[1..2], Some(lease))[0].invariant, lease);
    }
}
