//! Counts runs with random settings by result. Tallies of shards add up to the tally of the whole.
//!
//! Some settings contradict each other or leave nothing to check, so a run has more possible results than
//! passing and failing.

use super::Reach;
use crate::runner::failures::ShrinkResult;
use crate::runner::triage::Judgement;
use groundhog_core::words::{count, counted};
use groundhog_reports::failure::labelled_details;
use groundhog_reports::text::table::table;
use groundhog_reports::{Exit, Failure, Part, exit};
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A missed saboteur is a gap in the checks, and no regression. The runs fail only if more than one is missed, and
/// more than this share.
const TOLERATED_MISSES_PERCENT: u64 = 2;

pub struct ViolatingRun {
    pub failure: Failure,
    pub judgement: Judgement,
    pub plan: Plan,
}

/// The result of one run.
pub enum Verdict {
    Passed,
    /// It passed, and rightly failed when it was repeated with a saboteur.
    CaughtSaboteur,
    /// It passed, and also passed with a saboteur.
    MissedSaboteur(Box<Failure>),
    /// No invariant was violated, but there was nothing to check, for example because no message was
    /// delivered.
    NothingChecked,
    /// Each setting is legal, but the combination was rejected with this error.
    Contradictory(String),
    /// Stopped at the work limit, with no violation until then.
    TooLong,
    /// Every invariant held, but this tolerated deviation occurred more often than the scenario allows.
    ExceedsGuarantee(&'static str),
    Violated(Box<ViolatingRun>),
    /// It could not be run to its end.
    Failed(Box<Failure>),
}

impl Verdict {
    pub fn failure_mut(&mut self) -> Option<&mut Failure> {
        match self {
            Self::Violated(run) => Some(&mut run.failure),
            Self::MissedSaboteur(failure) | Self::Failed(failure) => Some(failure),
            _ => None,
        }
    }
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
            Self::MissedSaboteur(failure) => write!(formatter, "missed a saboteur: {}", failure.saw),
            Self::Violated(run) => write!(formatter, "failed {}: {}", run.failure.what, run.failure.saw),
            Self::Failed(failure) => write!(formatter, "failed {}: {}", failure.what, failure.saw),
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
    /// By seed. These count neither as passed nor as failed.
    #[serde(default)]
    missed_saboteurs: BTreeMap<u64, Failure>,
    /// Runs whose violations the older build has too.
    #[serde(default)]
    known: u64,
    /// The runs that a nightly run has added for its comparison with the older build.
    #[serde(default)]
    pub added_scripts: u64,
    /// The runs among the new seeds that have not ended, or were stopped. Later runs may have finished.
    #[serde(default)]
    pub unfinished: u64,
    #[serde(default)]
    pub reach: Reach,
}

impl RandomTally {
    /// The number of seeds that have been used.
    pub const fn started(&self) -> u64 {
        self.runs + self.unfinished
    }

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
            Verdict::MissedSaboteur(failure) => {
                self.missed_saboteurs.insert(seed, *failure);
            }
            Verdict::Violated(run) if run.judgement.is_known() => self.known += 1,
            Verdict::Violated(run) => self.set_failure(seed, run.failure),
            Verdict::Failed(failure) => self.set_failure(seed, *failure),
        }
    }

    fn set_failure(&mut self, seed: u64, failure: Failure) {
        self.failed.entry(failure.what.clone()).or_default().insert(seed, failure);
    }

    /// Replaces the description of a seed's whole run with that of its minimal case, if it has one.
    pub fn add_minimal_case(&mut self, invariant: &str, seed: u64, minimal: &ShrinkResult) {
        let mut failure = self.failed[invariant][&seed].clone();
        if let ShrinkResult::Case { path: Some(_), .. } = minimal {
            let found = failure.repeat.take().expect("a failing run has a repeat command");
            failure = Failure::new(failure.exit, invariant, failure.saw).detail(Failure::ORIGINAL_RUN, found);
        }
        self.set_failure(seed, minimal.add_to(failure, /* is_new */ true));
    }

    /// The seed and the failure of each run that violated an invariant.
    pub fn violations(&self) -> impl Iterator<Item = (u64, &Failure)> {
        let failures = self.failed.values().flatten().map(|(seed, failure)| (*seed, failure));
        failures.filter(|(_, failure)| failure.exit == Exit::Broken)
    }

    /// Adds the tally of another shard.
    pub fn merge(&mut self, other: Self) {
        self.runs += other.runs;
        self.not_run += other.not_run;
        self.unfinished += other.unfinished;
        self.passed += other.passed;
        self.caught_saboteurs += other.caught_saboteurs;
        self.missed_saboteurs.extend(other.missed_saboteurs);
        self.known += other.known;
        self.reach.merge(other.reach);
        self.added_scripts += other.added_scripts;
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

    /// The failure with the lowest seed for each violated invariant, and all others.
    pub fn failures(&self) -> Vec<Failure> {
        let violations = self.first_failures().filter(|failure| failure.exit == Exit::Broken);
        violations.chain(self.failures_other_than_violations()).collect()
    }

    /// They give no total, because that of [`Self::part`] leaves out the runs that tested nothing.
    fn first_failures(&self) -> impl Iterator<Item = Failure> {
        self.failed.values().filter_map(|by_seed| {
            let runs = format!("{} with random settings", counted(by_seed.len() as u64, "run"));
            Some(by_seed.values().next()?.clone().detail("in seeds", runs))
        })
    }

    fn saboteur_failure(&self) -> Option<Failure> {
        let missed = self.missed_saboteurs.len() as u64;
        let saboteurs = missed + self.caught_saboteurs;
        if missed <= 1 || missed * 100 <= saboteurs * TOLERATED_MISSES_PERCENT {
            return None;
        }
        let share = format!("{} of {} saboteurs were missed", count(missed), count(saboteurs));
        let first = self.missed_saboteurs.values().next()?.clone();
        Some(first.detail("in seeds", format!("{share}, which is more than {TOLERATED_MISSES_PERCENT} %")))
    }

    /// The first missed saboteurs, each with its repeat command.
    pub fn list_missed_saboteurs(&self, width: usize) -> String {
        const MAX_LISTED: usize = 5;
        let mut text = String::new();
        for Failure { saw, repeat, .. } in self.missed_saboteurs.values().take(MAX_LISTED) {
            text += &labelled_details(&[("missed saboteur", saw.clone())], width);
            text.extend(repeat.iter().map(|repeat| format!("    {repeat}\n")));
        }
        if self.missed_saboteurs.len() > MAX_LISTED {
            text += &format!("  and {} more missed saboteurs\n", self.missed_saboteurs.len() - MAX_LISTED);
        }
        text
    }

    /// Runs that could not finish or were not done, and too many missed saboteurs.
    pub fn failures_other_than_violations(&self) -> Vec<Failure> {
        let mut failures =
            Vec::from_iter(self.first_failures().filter(|failure| failure.exit != Exit::Broken));
        failures.extend(self.saboteur_failure());
        if self.not_run > 0 {
            let description = format!("stopped with {} left", counted(self.not_run, "run"));
            failures.push(Failure::new(Exit::Incomplete, super::PHASE, description));
        }
        failures
    }

    /// The phase's row in a nightly report, unless it did not run. Runs that neither passed nor failed, such
    /// as those with contradictory settings, are not counted.
    pub fn part(&self) -> Option<Part> {
        let missed = if self.saboteur_failure().is_some() { self.missed_saboteurs.len() as u64 } else { 0 };
        let total = self.passed + self.failed_runs() + self.known + missed + self.not_run;
        if total == 0 {
            return None;
        }
        Some(Part { what: super::PHASE, passed: self.passed, of: total, verdict: exit(&self.failures()) })
    }

    /// The runs that [`Self::part`] leaves out, if there are any.
    pub fn describe_untested(&self) -> Option<String> {
        let untested = self.runs.saturating_sub(self.passed + self.failed_runs() + self.known);
        (untested > 0).then(|| format!("{} with random settings; -v says why", counted(untested, "run")))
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
        if !self.missed_saboteurs.is_empty() {
            rows.push(row("missed a saboteur", self.missed_saboteurs.len() as u64));
        }
        if self.known > 0 {
            rows.push(row("known failure", self.known));
        }
        for (deviation, runs) in &self.exceeds_guarantee {
            rows.push(row(&format!("exceeds deviations.{deviation}"), *runs));
        }
        for (cause, failures) in &self.failed {
            rows.push(row(&format!("failed {cause}"), failures.len() as u64));
        }
        table(&["Random settings", "runs"], &rows, width)
            + &labelled_details(&self.reach.details(), width)
            + "\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_saboteurs_are_listed_and_fail_only_above_two_percent() {
        for (missed, caught, verdict) in [(1, 0, Exit::Passed), (2, 98, Exit::Passed), (2, 97, Exit::Broken)]
        {
            let mut tally = RandomTally { caught_saboteurs: caught, ..RandomTally::default() };
            for seed in 0..missed {
                let failure = Failure::new(Exit::Broken, "saboteur", "unnoticed").repeat("the command");
                tally.record(seed, Verdict::MissedSaboteur(Box::new(failure)));
            }
            assert_eq!(exit(&tally.failures()), verdict);
            assert_eq!(tally.list_missed_saboteurs(80).matches("the command").count() as u64, missed);
        }
    }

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
