//! The results of one scenario, and the evaluation of its coverage targets.

use crate::failure::Exit;
use crate::format::{count, counted, first_of};
use crate::totals::Totals;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The results and coverage targets of one scenario.
#[derive(Clone, Debug)]
pub struct ScenarioFacts {
    /// The totals over all seeds.
    pub totals: Totals,
    /// The target of each coverage point, per 1,000 seeds.
    pub coverage: BTreeMap<String, u64>,
    /// The reason for not enforcing the coverage targets, if any.
    pub not_judged: Option<String>,
}

/// The verdict of a group of checks or seeds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RowVerdict {
    pub exit: Exit,
    pub has_known_failure: bool,
}

impl RowVerdict {
    pub const PASSED: Self = Self { exit: Exit::Passed, has_known_failure: false };
    pub const KNOWN: Self = Self { exit: Exit::Passed, has_known_failure: true };
}

/// How a coverage point compares with its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CoverageStatus {
    /// The point has a target and was never reached.
    Unreached,
    /// The point was reached less often than its target.
    BelowShare,
    /// The target was met.
    Reached,
    /// The point has no target.
    NotDue,
}

/// One coverage point over the seeds of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PointRate<'a> {
    /// The coverage point's id.
    #[serde(rename = "point")]
    pub id: &'a str,
    /// How often it was reached.
    pub reached: u64,
    /// The number of seeds.
    #[serde(skip)]
    pub seeds: u64,
    /// How often it was reached per 1,000 seeds, rounded to the nearest integer.
    #[serde(rename = "per_1000_seeds")]
    pub per_thousand: u64,
    /// The target per 1,000 seeds.
    #[serde(rename = "due_in_1000_seeds")]
    pub due_per_thousand: Option<u64>,
    /// The target for this number of seeds, rounded down.
    #[serde(rename = "at_least")]
    pub due: u64,
    /// Whether the target was met.
    pub standing: CoverageStatus,
}

impl PointRate<'_> {
    /// Formats the count per 1,000 seeds, with one decimal if it is below 100.
    pub fn rate(&self) -> String {
        // The count per 10,000 seeds is the count per 1,000 in tenths.
        let tenths = scaled_ratio(self.reached, 10_000, self.seeds);
        if tenths < 1_000 { format!("{}.{}", tenths / 10, tenths % 10) } else { count(self.per_thousand) }
    }
}

/// `part * scale / whole` to the nearest integer.
fn scaled_ratio(part: u64, scale: u64, whole: u64) -> u64 {
    let part = u128::from(part) * u128::from(scale);
    let whole = u128::from(whole.max(1));
    u64::try_from((part + whole / 2) / whole).unwrap_or(u64::MAX)
}

impl ScenarioFacts {
    /// Every coverage point that has a target or was reached, sorted by id.
    pub fn point_rates(&self) -> Vec<PointRate<'_>> {
        let times_reached = &self.totals.coverage;
        let seeds = self.totals.seeds;
        let ids: BTreeSet<&str> =
            self.coverage.keys().map(String::as_str).chain(times_reached.keys().copied()).collect();
        let rate = |id| {
            let reached = times_reached.get(id).copied().unwrap_or(0);
            let due_per_thousand = self.coverage.get(id).copied();
            let due = due_per_thousand.map_or(0, |target| self.due(id, target));
            let standing = match due_per_thousand {
                None => CoverageStatus::NotDue,
                Some(_) if reached == 0 => CoverageStatus::Unreached,
                Some(_) if reached < due => CoverageStatus::BelowShare,
                Some(_) => CoverageStatus::Reached,
            };
            let per_thousand = scaled_ratio(reached, 1_000, seeds);
            PointRate { id, reached, seeds, per_thousand, due_per_thousand, due, standing }
        };
        ids.into_iter().map(rate).collect()
    }

    /// A target describes the scenario's own limits. So a seed with lower ones owes exactly what it has reached, and
    /// counts neither for nor against the target.
    fn due(&self, point: &str, per_thousand: u64) -> u64 {
        let with_own_limits = per_thousand.saturating_mul(self.totals.seeds_with_own_limits()) / 1_000;
        with_own_limits + self.totals.setup.shrunk_coverage.get(point).unwrap_or(&0)
    }

    /// The result of all seeds, including coverage.
    pub fn exit(&self) -> Exit {
        let mut exit = self.totals.exit();
        if self.totals.setup.unjudged_seeds > 0 || !self.doubts().is_empty() {
            exit = exit.max(Exit::Incomplete);
        }
        if self.missed().is_empty() { exit } else { exit.max(Exit::Uncovered) }
    }

    /// Why these seeds do not test what their scenario asks for, even if none has a new failure.
    pub fn doubts(&self) -> Vec<String> {
        let Totals { seeds, setup, .. } = &self.totals;
        let mut doubts = Vec::new();
        let unstruck = setup.script.iter().filter(|(_, (_, has_struck))| !has_struck);
        let entries = Vec::from_iter(unstruck.map(|(index, (kind, _))| format!("script.{index} ({kind})")));
        if !entries.is_empty() {
            doubts
                .push(format!("{} struck in no seed; check the time and the target", first_of(&entries, 3)));
        }
        if setup.known_violations > seeds / 2 {
            doubts.push(format!(
                "hardly tested, because {} of {} had a known violation, behind which a new one can pass; fix that first",
                count(setup.known_violations),
                counted(*seeds, "seed")
            ));
        }
        doubts
    }

    pub(crate) fn row_verdict(&self) -> RowVerdict {
        RowVerdict { exit: self.exit(), has_known_failure: self.totals.seeds_with_known_failure() > 0 }
    }

    /// The coverage points that missed an enforced target.
    pub fn missed(&self) -> Vec<PointRate<'_>> {
        let is_missed = |point: &PointRate<'_>| self.not_judged.is_none() && point.reached < point.due;
        self.point_rates().into_iter().filter(is_missed).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A scenario with five targets, and one point (`free`) without a target.
    fn facts(seeds: u64, not_judged: Option<&str>) -> ScenarioFacts {
        let mut totals = Totals::new("s");
        totals.seeds = seeds;
        // How often each point was reached.
        totals.coverage = BTreeMap::from([("a", 9), ("b", 10), ("c", 1), ("free", 40_000)]);
        let targets_per_1000_seeds = [("a", 50), ("b", 50), ("c", 1), ("never", 1), ("never-often", 50)];
        let coverage = targets_per_1000_seeds.map(|(id, target)| (id.to_owned(), target)).into();
        ScenarioFacts { totals, coverage, not_judged: not_judged.map(str::to_owned) }
    }

    #[test]
    fn each_point_is_compared_with_its_target() {
        let facts = facts(200, None);
        let actual: Vec<_> =
            facts.point_rates().iter().map(|point| (point.id, point.rate(), point.standing)).collect();
        let expected = [
            ("a", "45.0", CoverageStatus::BelowShare),
            ("b", "50.0", CoverageStatus::Reached),
            ("c", "5.0", CoverageStatus::Reached),
            ("free", "200,000", CoverageStatus::NotDue),
            ("never", "0.0", CoverageStatus::Unreached),
            ("never-often", "0.0", CoverageStatus::Unreached),
        ];
        assert_eq!(actual, expected.map(|(id, rate, standing)| (id, rate.to_owned(), standing)));
    }

    #[test]
    fn only_enforced_targets_of_at_least_one_can_be_missed() {
        let missed = |facts: &ScenarioFacts| -> Vec<String> {
            facts
                .missed()
                .iter()
                .map(|point| format!("{} {} of {}", point.id, point.reached, point.due))
                .collect()
        };
        // Over 200 seeds, a target of 50 requires 10 occurrences, and a target of 1 rounds down to none.
        assert_eq!(missed(&facts(200, None)), ["a 9 of 10", "never-often 0 of 10"]);
        // Over 1,000 seeds, only `c` meets its target.
        assert_eq!(missed(&facts(1_000, None)).len(), 4);
        assert!(missed(&facts(199, Some("too few seeds"))).is_empty());
        assert!(missed(&facts(200, Some("an injected bug is on"))).is_empty());
    }

    #[test]
    fn rates_are_defined_for_zero_seeds() {
        assert!(
            facts(0, None).point_rates().iter().all(|point| point.reached == 0 || point.per_thousand > 0)
        );
    }
}
