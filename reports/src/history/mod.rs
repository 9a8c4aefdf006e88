//! The entries of the nightly history, an append-only file of JSON lines.
//!
//! Each line is a [`NightlyRun`]. [`FailurePeriod`] searches them for the commit that introduced a failure.

#[expect(missing_docs, reason = "only hidden re-exports make its items public")]
pub(crate) mod names;

pub use crate::history::names::{figure_words, metric_label};

use crate::failure::{Exit, Failure};
use crate::history::names::latency_key;
use crate::scenario_facts::ScenarioFacts;
use crate::totals::Totals;
use groundhog_core::figures::{LimitUse, Shape};
use groundhog_core::latency::{LADDER, Latency, percentile};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The results of one nightly run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightlyRun {
    /// The end time, such as 2026-12-21T05:00:00Z.
    pub at: String,
    /// The commit under test, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The overall verdict.
    pub verdict: String,
    /// The first seed that no scenario has used yet.
    pub next_seed: u64,
    /// Real time, in milliseconds.
    pub real_ms: u64,
    /// The number of seeds that it took to detect each injected bug.
    pub detected_after: BTreeMap<String, u64>,
    /// Results by scenario.
    pub scenarios: BTreeMap<String, ScenarioResults>,
    /// How often each coverage point was reached. A point with a target is listed even if it never was.
    pub coverage: BTreeMap<String, u64>,
    /// The reasons why it did not pass.
    pub failures: Vec<RecordedFailure>,
}

/// One scenario's results in a nightly run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioResults {
    /// The number of seeds that ran.
    pub seeds: u64,
    /// The number of seeds that did not pass.
    pub failed: u64,
    /// The total number of events, as a measure of the scenario's cost.
    pub events: u64,
    /// Simulated time, in milliseconds.
    pub simulated_ms: u64,
    /// Metrics that do not accumulate over seeds: latencies in nanoseconds and the peak use of limits.
    #[serde(deserialize_with = "crate::steady_row::deserialize")]
    pub figures: BTreeMap<String, u64>,
}

/// A failure in a nightly run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedFailure {
    /// The invariant, limit or coverage point that failed.
    pub what: String,
    /// A description of the failure.
    pub saw: String,
    /// The command that reproduces the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeat: Option<String>,
}

impl From<&Failure> for RecordedFailure {
    fn from(failure: &Failure) -> Self {
        Self { what: failure.what.clone(), saw: failure.saw.clone(), repeat: failure.repeat.clone() }
    }
}

impl NightlyRun {
    /// The failures of the code under test. Time limits, interruptions and lost shards are left out.
    pub fn findings(&self) -> impl Iterator<Item = &RecordedFailure> {
        self.failures.iter().filter(|failure| !failure.is_unfinished_work())
    }

    /// Returns this entry with its verdict, scenario results, coverage and failures filled in.
    pub fn of(self, scenarios: &[ScenarioFacts], failures: &[Failure], exit: Exit) -> Self {
        let coverage = count_points(scenarios);
        let scenarios = scenarios
            .iter()
            .filter(|scenario| scenario.totals.seeds > 0)
            .map(|scenario| (scenario.totals.scenario.clone(), ScenarioResults::new(scenario)))
            .collect();
        let failures = failures.iter().map(RecordedFailure::from).collect();
        Self { verdict: exit.verdict().to_owned(), scenarios, coverage, failures, ..self }
    }

    /// The failure whose `what` is `name`, if this run had it.
    pub fn saw(&self, name: &str) -> Option<&RecordedFailure> {
        self.failures.iter().find(|failure| failure.what == name)
    }

    /// The value that this run recorded for a metric of a scenario, if other runs can be compared with it.
    pub(crate) fn value(&self, scenario: &str, metric: &str) -> Option<u64> {
        self.scenarios
            .get(scenario)
            .filter(|results| results.is_comparable(metric))?
            .figures
            .get(metric)
            .copied()
    }

    /// The abbreviated commit id.
    pub fn short_commit(&self) -> &str {
        const SHORT_ID_LENGTH: usize = 10;
        self.commit
            .as_deref()
            .map_or("an unknown commit", |commit| commit.get(..SHORT_ID_LENGTH).unwrap_or(commit))
    }

    /// The date and the abbreviated commit id.
    pub fn date_and_commit(&self) -> String {
        format!("{}, {}", self.day(), self.short_commit())
    }

    /// The date on which the run ended.
    pub fn day(&self) -> &str {
        self.at.get(.."YYYY-MM-DD".len()).unwrap_or(&self.at)
    }
}

/// How often each coverage point was reached. If some scenarios have a target for it, which is a minimum rate
/// at which they must reach it, only those count.
fn count_points(scenarios: &[ScenarioFacts]) -> BTreeMap<String, u64> {
    let mut with_target = BTreeMap::new();
    let mut others = BTreeMap::new();
    for point in scenarios.iter().flat_map(ScenarioFacts::point_rates) {
        let times_reached = if point.due_per_thousand.is_some() { &mut with_target } else { &mut others };
        *times_reached.entry(point.id.to_owned()).or_default() += point.reached;
    }
    others.extend(with_target);
    others
}

/// The labels and values of p50 and p99, in nanoseconds from the intended send time. A percentile with too
/// few samples is left out.
fn recorded_percentiles(latency: &Latency) -> impl Iterator<Item = (&'static str, u64)> {
    let steps = LADDER.iter().filter(|step| matches!(step.label, "p50" | "p99"));
    steps.filter_map(move |step| Some((step.label, percentile(&latency.from_intended, *step)?)))
}

/// The latencies, and the peak use of limits.
pub(crate) fn recorded_metrics(totals: &Totals) -> BTreeMap<String, u64> {
    let mut figures = BTreeMap::new();
    for (id, total) in &totals.figures {
        match &total.figure.shape {
            Shape::Latency(latencies) => {
                for (class, latency) in latencies {
                    for (label, ns) in recorded_percentiles(latency) {
                        figures.insert(latency_key(id, class, label), ns);
                    }
                }
            }
            Shape::Limit { used: LimitUse { most: peak, .. }, .. } => {
                figures.insert((*id).to_owned(), *peak);
            }
            _ => {}
        }
    }
    figures
}

impl ScenarioResults {
    fn new(scenario: &ScenarioFacts) -> Self {
        let totals = &scenario.totals;
        let figures = recorded_metrics(totals);
        Self {
            seeds: totals.seeds,
            failed: totals.seeds - totals.passed,
            events: totals.events,
            simulated_ms: u64::try_from(totals.covered_ns / 1_000_000).unwrap_or(u64::MAX),
            figures,
        }
    }
}

/// The most recent period in which a failure occurred.
#[derive(Clone, Copy, Debug)]
pub struct FailurePeriod<'h> {
    /// The last nightly run with the failure.
    pub last: &'h NightlyRun,
    /// The first nightly run with the failure after the last good commit.
    pub since: &'h NightlyRun,
    /// The last nightly run of that good commit, or `None` if there was no good commit.
    pub without: Option<&'h NightlyRun>,
}

impl<'h> FailurePeriod<'h> {
    /// Searches `nights`, oldest first, for the failure `name`. A commit counts as bad if any run of it had
    /// the failure, because its other runs may just have missed a failing seed. A run that left work undone
    /// may have skipped the check, so it shows no good commit.
    pub fn find(nights: &'h [NightlyRun], name: &str) -> Option<Self> {
        let has_failure = |night: &NightlyRun| night.saw(name).is_some();
        let bad_commits = BTreeSet::from_iter(
            nights.iter().filter(|night| has_failure(night)).flat_map(|night| &night.commit),
        );
        let has_bad_commit =
            |night: &NightlyRun| night.commit.as_ref().is_some_and(|commit| bad_commits.contains(commit));
        let last_failing = nights.iter().rposition(has_failure)?;
        let is_good = |night: &NightlyRun| {
            let has_finished = !night.failures.iter().any(RecordedFailure::is_unfinished_work);
            has_finished && !has_failure(night) && !has_bad_commit(night)
        };
        let last_good = nights[..last_failing].iter().rposition(is_good);
        let after_last_good = &nights[last_good.map_or(0, |index| index + 1)..];
        let since = after_last_good.iter().find(|night| has_failure(night))?;
        Some(Self { last: &nights[last_failing], since, without: last_good.map(|index| &nights[index]) })
    }
}

/// The nightly runs between which a failure was known, because an older build had it too.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct KnownPeriod<'h> {
    /// The failure, as the last run recorded it.
    pub failure: &'h RecordedFailure,
    /// The last run that listed it as known.
    pub last: &'h NightlyRun,
    /// The first run that did, or the first of the runs directly before it in which the failure was new.
    pub since: &'h NightlyRun,
}

impl<'h> KnownPeriod<'h> {
    /// Takes each nightly run with its known failures, oldest first. A run without the failure does not end a
    /// period, because a rare failure is not found every night.
    pub fn find_all(nights: &[(&'h NightlyRun, &'h [RecordedFailure])]) -> Vec<Self> {
        let mut periods: BTreeMap<&str, Self> = BTreeMap::new();
        for (index, (last, known)) in nights.iter().copied().enumerate() {
            for failure in known {
                let earlier = nights[..index].iter().rev().map(|(night, _)| *night);
                let first_as_new = earlier.take_while(|night| night.saw(&failure.what).is_some()).last();
                let since = periods.get(failure.what.as_str()).map(|period| period.since);
                periods.insert(
                    &failure.what,
                    Self { failure, last, since: since.or(first_as_new).unwrap_or(last) },
                );
            }
        }
        periods.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A nightly run of `commit` with these failures.
    fn night(commit: &str, failures: &[&str]) -> NightlyRun {
        let record = |what: &&str| RecordedFailure { what: (*what).to_owned(), ..RecordedFailure::default() };
        let commit = Some(commit.to_owned());
        NightlyRun { commit, failures: failures.iter().map(record).collect(), ..NightlyRun::default() }
    }

    fn nights() -> [NightlyRun; 7] {
        [
            night("a", &["x"]),
            night("b", &[]),
            night("c", &[]),
            night("c", &["x", "y"]),
            night("d", &["x"]),
            night("d", &[]),
            night("e", &[]),
        ]
    }

    #[test]
    fn the_first_bad_commit_is_the_one_after_the_last_good_one() {
        let nights = nights();
        for (failure, last_bad_commit) in [("x", "d"), ("y", "c")] {
            let period = FailurePeriod::find(&nights, failure).unwrap();
            assert_eq!(period.last.short_commit(), last_bad_commit);
            // Commit c is bad although its first run passed, so b is the last good commit. The failure of
            // commit a belongs to an earlier period.
            assert_eq!(period.since.short_commit(), "c");
            assert_eq!(period.without.map(NightlyRun::short_commit), Some("b"));
        }
    }

    #[test]
    fn a_known_failure_dates_from_the_runs_in_which_it_was_still_new() {
        let nights = nights();
        let known = &nights[0].failures[..];
        let mut with_known = Vec::from_iter(nights.iter().map(|night| (night, &known[..0])));
        with_known[5].1 = known;
        with_known[6].1 = known;
        let [period] = KnownPeriod::find_all(&with_known)[..] else { panic!("one failure is known") };
        assert_eq!((period.since.short_commit(), period.last.short_commit()), ("c", "e"));
    }

    #[test]
    fn a_night_with_unfinished_baselines_is_not_the_last_good_one() {
        let nights = [night("a", &[]), night("b", &["baselines"]), night("c", &["slowdown"])];
        let period = FailurePeriod::find(&nights, "slowdown").unwrap();
        assert_eq!(period.without.map(NightlyRun::short_commit), Some("a"));
    }

    #[test]
    fn a_failure_that_never_occurred_has_no_period() {
        assert!(FailurePeriod::find(&nights(), "z").is_none());
    }

    #[test]
    fn a_failure_that_always_occurred_has_no_good_commit() {
        let always = [night("a", &["x"]), night("b", &["x"])];
        assert!(FailurePeriod::find(&always, "x").is_some_and(|period| period.without.is_none()));
    }
}
