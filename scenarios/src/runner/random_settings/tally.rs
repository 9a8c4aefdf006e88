//! Counts runs with random settings by result. Tallies of shards add up to the tally of the whole.
//!
//! Some settings contradict each other or leave nothing to check, so a run has more possible results than
//! passing and failing.

use crate::runner::explanation::MINIMAL_CASE;
use groundhog_reports::{Exit, Failure, Part, count, counted, exit, table};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The result of one run.
pub enum Verdict {
    Passed,
    /// It passed, and rightly failed when it was repeated with a saboteur.
    CaughtSaboteur,
    /// No invariant was violated, but there was nothing to check, for example because no message was
    /// delivered.
    NothingChecked,
    /// Each setting is legal, but the combination was rejected with this error.
    Contradictory(String),
    /// Stopped at the work limit, with no violation until then.
    TooLong,
    /// Every invariant held, but this tolerated deviation occurred more often than the scenario allows.
    ExceedsGuarantee(&'static str),
    Failed(Box<Failure>),
}

impl std::fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Passed => write!(formatter, "passed"),
            Self::CaughtSaboteur => write!(formatter, "passed, and caught a saboteur"),
            Self::NothingChecked => write!(formatter, "nothing checked"),
            Self::Contradictory(error) => write!(formatter, "refused as contradictory: {error}"),
            Self::TooLong => write!(formatter, "stopped at the work limit"),
            Self::ExceedsGuarantee(deviation) => write!(formatter, "exceeds deviations.{deviation}"),
            Self::Failed(failure) => {
                let Failure { what: subject, saw: description, .. } = &**failure;
                write!(formatter, "failed {subject}: {description}")
            }
        }
    }
}

/// Runs by result.
#[derive(Clone, Default, Serialize, Deserialize)]
// The tally holds `&'static str` ids. They borrow from the saved results, which the reader leaks.
#[serde(bound(deserialize = "'de: 'static"))]
pub struct RandomTally {
    pub runs: u64,
    /// Runs that were requested and not done. The caller sets it to the number requested, and each recorded
    /// run lowers it.
    pub not_run: u64,
    passed: u64,
    nothing_checked: u64,
    contradictory: u64,
    stopped_at_work_limit: u64,
    /// By tolerated deviation.
    exceeds_guarantee: BTreeMap<&'static str, u64>,
    /// By the most severe invariant that was violated, and then by seed.
    failed: BTreeMap<String, BTreeMap<u64, Failure>>,
    /// These are among the passed runs.
    #[serde(default)]
    caught_saboteurs: u64,
}

impl RandomTally {
    /// Counts one run.
    pub fn record(&mut self, seed: u64, verdict: Verdict) {
        self.runs += 1;
        self.not_run = self.not_run.saturating_sub(1);
        match verdict {
            Verdict::Passed => self.passed += 1,
            Verdict::CaughtSaboteur => {
                self.passed += 1;
                self.caught_saboteurs += 1;
            }
            Verdict::NothingChecked => self.nothing_checked += 1,
            Verdict::Contradictory(_) => self.contradictory += 1,
            Verdict::TooLong => self.stopped_at_work_limit += 1,
            Verdict::ExceedsGuarantee(id) => *self.exceeds_guarantee.entry(id).or_default() += 1,
            Verdict::Failed(failure) => self.set_failure(seed, *failure),
        }
    }

    /// Stores or replaces the failure of a run.
    pub fn set_failure(&mut self, seed: u64, failure: Failure) {
        self.failed.entry(failure.what.clone()).or_default().insert(seed, failure);
    }

    /// The violations among [`Self::failures`] that shrinking has not been tried on, each with its seed.
    pub fn unshrunk_violations(&self) -> Vec<(u64, Failure)> {
        let is_unshrunk = |failure: &Failure| failure.details.iter().all(|(label, _)| *label != MINIMAL_CASE);
        let reported = self.failed.values().filter_map(BTreeMap::first_key_value);
        reported
            .filter(|(_, failure)| {
                failure.exit == Exit::Broken && failure.what != super::MISSED_SABOTEUR && is_unshrunk(failure)
            })
            .map(|(seed, failure)| (*seed, failure.clone()))
            .collect()
    }

    /// Adds the tally of another shard.
    pub fn merge(&mut self, other: Self) {
        self.runs += other.runs;
        self.not_run += other.not_run;
        self.passed += other.passed;
        self.caught_saboteurs += other.caught_saboteurs;
        self.nothing_checked += other.nothing_checked;
        self.contradictory += other.contradictory;
        self.stopped_at_work_limit += other.stopped_at_work_limit;
        for (deviation, runs) in other.exceeds_guarantee {
            *self.exceeds_guarantee.entry(deviation).or_default() += runs;
        }
        for (cause, failures) in other.failed {
            self.failed.entry(cause).or_default().extend(failures);
        }
    }

    /// The number of runs that failed.
    pub fn failed_runs(&self) -> u64 {
        self.failed.values().map(|failures| failures.len() as u64).sum()
    }

    /// Whether any run was checked to its end.
    pub fn checked_anything(&self) -> bool {
        self.runs > self.nothing_checked + self.contradictory + self.stopped_at_work_limit
    }

    /// The failure with the lowest seed for each violated invariant, and one more if some runs were not done.
    /// They give no total, because that of [`Self::part`] leaves out the runs that tested nothing.
    pub fn failures(&self) -> Vec<Failure> {
        let first_failure = |by_seed: &BTreeMap<u64, Failure>| {
            let runs = format!("{} with random settings", counted(by_seed.len() as u64, "run"));
            let first = by_seed.values().next()?;
            Some(first.clone().detail("in seeds", runs))
        };
        let mut failures: Vec<Failure> = self.failed.values().filter_map(first_failure).collect();
        if self.not_run > 0 {
            let description = format!("stopped with {} left", counted(self.not_run, "run"));
            failures.push(Failure::new(Exit::Incomplete, super::PHASE, description));
        }
        failures
    }

    /// The phase's row in a nightly report, unless it did not run. Runs that neither passed nor failed, such
    /// as those with contradictory settings, are not counted.
    pub fn part(&self) -> Option<Part> {
        let total = self.passed + self.failed_runs() + self.not_run;
        if total == 0 {
            return None;
        }
        Some(Part { what: super::PHASE, passed: self.passed, of: total, verdict: exit(&self.failures()) })
    }

    /// The tally as a table for a terminal. Empty if there was no run.
    pub fn table(&self, width: usize) -> String {
        if self.runs == 0 {
            return String::new();
        }
        let row = |result: &str, runs: u64| vec![result.to_owned(), count(runs)];
        let mut rows = vec![
            row("passed", self.passed),
            row("of these, caught a saboteur", self.caught_saboteurs),
            row("nothing checked", self.nothing_checked),
            row("refused as contradictory", self.contradictory),
            row("stopped at the work limit", self.stopped_at_work_limit),
        ];
        for (deviation, runs) in &self.exceeds_guarantee {
            rows.push(row(&format!("exceeds deviations.{deviation}"), *runs));
        }
        for (cause, failures) in &self.failed {
            rows.push(row(&format!("failed {cause}"), failures.len() as u64));
        }
        table(&["Random settings", "runs"], &rows, width) + "\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_runs_that_passed_are_reported_as_passed() {
        let verdicts = [
            Verdict::Passed,
            Verdict::NothingChecked,
            Verdict::Contradictory(String::new()),
            Verdict::TooLong,
            Verdict::ExceedsGuarantee("taken-for-copy"),
        ];
        let mut tally = RandomTally::default();
        for (seed, verdict) in (0..).zip(verdicts) {
            tally.record(seed, verdict);
        }
        let part = tally.part().expect("the phase ran");
        // The row shows 1 of 1 passed. The other four runs neither passed nor failed.
        assert_eq!((part.passed, part.of), (1, 1));
    }
}
