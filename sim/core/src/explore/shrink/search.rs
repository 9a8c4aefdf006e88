//! The state of shrinking. A `Search` holds the *best* plan, which is the simplest failing one so far.
//!
//! A candidate becomes the best plan if it violates the same invariant, is *lighter* (simpler, as measured by
//! `Weight`) and keeps the original's `Assumptions`.
//!
//! A plan *needs its bugs* if it violates the invariant only with its injected bugs enabled. If the original
//! needs them, the minimal case must too, because it would otherwise show an unrelated failure.
//!
//! A *trial* is a run of one candidate with one schedule seed. A trial that did not violate the invariant is
//! never repeated.

use super::assumptions::Assumptions;
use super::confirm::CONFIRMATION_RUNS;
use super::weight::Weight;
use super::{CandidateResult, OutOfTime, Runner, SCHEDULE_SEEDS, Size, schedule_seeds};
use crate::plan::Plan;
use crate::sorted::{SortedMap, SortedSet};
use sha2::{Digest, Sha256};

/// A plan with more messages than this is costly: it takes as long as a hundred typical minimal cases.
const COSTLY_MESSAGES: u64 = 5_000;

/// A plan and its run, to which a search can return.
pub(super) struct Checkpoint {
    plan: Plan,
    run: CandidateResult,
}

pub(super) struct Search<'r> {
    invariant: &'r str,
    runner: &'r mut dyn Runner,
    /// The smallest failing plan so far.
    pub(super) best: Plan,
    weight: Weight,
    /// The result of running the best plan.
    pub(super) best_run: CandidateResult,
    assumptions: Assumptions,
    /// Whether the original has injected bugs and passes without them.
    pub(super) needs_bugs: bool,
    /// Whether a candidate without any message is known to pass.
    pub(super) needs_message: bool,
    /// Whether actions and faults are removed from the start of the run, and not from its end.
    pub(super) removes_earliest_first: bool,
    /// The number of schedule seeds with which each candidate is currently tried.
    schedule_count: usize,
    /// When to check that the plan still needs its bugs: at each violating candidate if true, and otherwise
    /// once after each pass. Ignored unless `needs_bugs` is set.
    checks_each_candidate: bool,
    /// The digests and schedule seeds of the candidates that did not violate the invariant.
    non_violating_trials: SortedSet<(PlanDigest, u64)>,
    /// The candidates that violate the invariant even without the injected bugs.
    unrelated_failures: SortedSet<PlanDigest>,
    /// How often `simplify_triggers` has run, by the number of actions and faults in the best plan. That pass
    /// moves the points at which faults strike. It is expensive, so its rounds are limited for each number.
    pub(super) trigger_rounds: SortedMap<usize, u32>,
    pub(super) runs: u64,
    accepted_count: u64,
}

impl<'r> Search<'r> {
    /// Starts a search from a plan whose `run` violated the invariant.
    pub(super) fn new(
        plan: &Plan,
        invariant: &'r str,
        run: CandidateResult,
        runner: &'r mut dyn Runner,
    ) -> Self {
        let mut search = Self {
            invariant,
            runner,
            best: plan.clone(),
            weight: Weight::of(plan),
            assumptions: Assumptions::new(plan),
            needs_bugs: false,
            needs_message: false,
            removes_earliest_first: false,
            schedule_count: 1,
            checks_each_candidate: false,
            non_violating_trials: SortedSet::new(),
            unrelated_failures: SortedSet::new(),
            trigger_rounds: SortedMap::new(),
            // The runs that confirmed the original failure count too.
            runs: CONFIRMATION_RUNS,
            accepted_count: 0,
            best_run: run,
        };
        // Drop the notes about settings that the plan's generator had to change. They do not affect a run.
        search.best.adjusted.clear();
        search.best.drop_unused_triggers();
        // The result is no longer what a script has asked for.
        search.best.script.clear();
        search.needs_bugs = !plan.bugs.is_empty() && search.fails_without_bugs(plan) == Ok(false);
        // A violation at the end of a run, such as an undelivered message, can also come from ending the run
        // too early. There are two ways to rule that out:
        // - If the original needs its bugs, each candidate must pass without them, which shows that it leaves
        //   enough time.
        // - If it does not, each candidate must leave as much time at its end as the original.
        let fails_at_end = is_violated_at_end(&search.best_run);
        if fails_at_end && !search.needs_bugs {
            search.assumptions.require_end_margins(plan);
        }
        // This implements the first way, and has no effect in the second.
        search.checks_each_candidate = fails_at_end;
        search
    }

    /// Stops requiring that candidates leave time at their end. Call it before any candidate is accepted.
    pub(super) fn allow_any_end(&mut self) {
        self.assumptions = Assumptions::new(&self.best);
    }

    /// Runs a pass and returns whether it made progress.
    ///
    /// Few candidates fail without the injected bugs, so only the plan at the end of the pass is run without
    /// them. If that plan still fails, the pass is undone and repeated with this check on each candidate.
    pub(super) fn run_pass(
        &mut self,
        pass: fn(&mut Self) -> Result<(), OutOfTime>,
    ) -> Result<bool, OutOfTime> {
        let count_before = self.accepted_count;
        let before = self.checkpoint();
        let mut result = pass(self);
        let needs_check =
            self.accepted_count > count_before && self.needs_bugs && !self.checks_each_candidate;
        if needs_check && !self.best_needs_bugs() {
            self.restore(before);
            self.accepted_count = count_before;
            self.checks_each_candidate = true;
            result = result.and_then(|()| pass(self));
        }
        result.map(|()| self.accepted_count > count_before)
    }

    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint { plan: self.best.clone(), run: self.best_run.clone() }
    }

    /// Returns to an earlier plan. The trigger rounds were spent on plans that are now discarded, so their
    /// counts start again.
    fn restore(&mut self, checkpoint: Checkpoint) {
        self.replace_best(checkpoint.plan, checkpoint.run);
        self.trigger_rounds.clear();
    }

    /// Runs `attempt` from `start`, removing the earliest actions and faults first instead of the latest.
    /// Keeps its result if it finishes with a lighter plan.
    pub(super) fn retry_earliest_first(
        &mut self,
        start: Checkpoint,
        attempt: fn(&mut Self) -> Result<(), OutOfTime>,
    ) {
        let first_result = self.checkpoint();
        let first_weight = self.weight;
        self.restore(start);
        self.removes_earliest_first = true;
        if attempt(self).is_err() || !first_weight.is_heavier_than(&self.best) {
            self.restore(first_result);
        }
    }

    /// Runs `pass`, trying each of its candidates with `count` schedule seeds.
    pub(super) fn with_schedules(
        &mut self,
        count: usize,
        pass: fn(&mut Self) -> Result<(), OutOfTime>,
    ) -> Result<(), OutOfTime> {
        self.schedule_count = count;
        let result = pass(self);
        self.schedule_count = 1;
        result
    }

    /// Whether the best plan is too slow for the hundreds of runs that simplify times and settings. That is
    /// so if it starts real processes or sends many messages. Real time is not measured, so that the result
    /// does not depend on the machine.
    pub(super) fn is_costly(&self) -> bool {
        self.best.protection.is_external() || Size::of(&self.best).messages > COSTLY_MESSAGES
    }

    /// Whether the plan's times have been minimised, and so leave no room for an edit that delays messages.
    /// This is inferred from `schedule_count`, because only the passes after that step try several seeds.
    pub(super) const fn has_tight_times(&self) -> bool {
        self.schedule_count > 1
    }

    /// Makes the candidate the best plan if it violates the invariant.
    pub(super) fn accept_if_failing(&mut self, candidate: Plan) -> Result<(), OutOfTime> {
        self.accept_first_failing(vec![candidate]).map(drop)
    }

    /// Makes the first candidate that violates the invariant the best plan, and returns its index. All
    /// candidates are tried with the plan's own schedule seed before any is tried with another.
    pub(super) fn accept_first_failing(&mut self, candidates: Vec<Plan>) -> Result<Option<usize>, OutOfTime> {
        let mut trials = self.trials_for(&candidates);
        let plan_of =
            |trial: &Trial| Plan { schedule_seed: trial.schedule_seed, ..candidates[trial.index].clone() };
        // Repeat if the violating candidate turns out not to need the injected bugs.
        loop {
            trials.retain(|trial| {
                !self.non_violating_trials.contains(&trial.key())
                    && !self.unrelated_failures.contains(&trial.digest)
            });
            let violating = self.first_violating(trials.iter().map(plan_of))?;
            let non_violating_count = violating.as_ref().map_or(trials.len(), |(position, _)| *position);
            self.non_violating_trials.extend(trials[..non_violating_count].iter().map(Trial::key));
            let Some((position, run)) = violating else { return Ok(None) };
            let trial = &trials[position];
            if self.accept_unless_unrelated(plan_of(trial), run)? {
                return Ok(Some(trial.index));
            }
            self.unrelated_failures.insert(trial.digest);
        }
    }

    /// One trial for each distinct eligible candidate and each schedule seed in use, ordered by seed.
    fn trials_for(&self, candidates: &[Plan]) -> Vec<Trial> {
        // The index and digest of each eligible candidate, without duplicates.
        let mut digests = SortedSet::new();
        let mut distinct = Vec::new();
        for (index, plan) in candidates.iter().enumerate().filter(|(_, plan)| self.is_eligible(plan)) {
            let digest = digest(plan);
            if digests.insert(digest) {
                distinct.push((index, digest));
            }
        }
        let mut trials = Vec::new();
        for schedule_seed in schedule_seeds(self.best.schedule_seed).take(self.schedule_count) {
            trials.extend(distinct.iter().map(|&(index, digest)| Trial { index, digest, schedule_seed }));
        }
        trials
    }

    /// Searches `count` candidates that are ordered from the largest change to the smallest, and returns
    /// whether one was accepted. Most values are either irrelevant or already minimal, so both ends are tried
    /// before bisecting.
    pub(super) fn bisect(
        &mut self,
        count: usize,
        candidate: impl Fn(usize) -> Option<Plan>,
    ) -> Result<bool, OutOfTime> {
        let eligible =
            |index| candidate(index).filter(|plan| self.is_eligible(plan)).map(|plan| (index, plan));
        // Begin with the first and the last eligible candidate. If the first is rejected and the last is
        // accepted, the bisection narrows the range between these two indices.
        let Some((mut rejected, largest_change)) = (0..count).find_map(eligible) else { return Ok(false) };
        let Some((mut accepted, smallest_change)) = (rejected + 1..count).rev().find_map(eligible) else {
            return Ok(self.accept_first_failing(vec![largest_change])?.is_some());
        };
        match self.accept_first_failing(vec![largest_change, smallest_change])? {
            None => return Ok(false),
            // The largest change was accepted, so nothing is left to gain.
            Some(0) => return Ok(true),
            Some(_) => {}
        }
        while accepted - rejected > 1 {
            let middle = rejected.midpoint(accepted);
            match self.accept_first_failing(candidate(middle).into_iter().collect())? {
                Some(_) => accepted = middle,
                None => rejected = middle,
            }
        }
        Ok(true)
    }

    /// Simplifies the schedule seed to one below `SCHEDULE_SEEDS`, if the invariant is violated under one.
    pub(super) fn try_small_schedule_seeds(&mut self) -> Result<(), OutOfTime> {
        if self.best.schedule_seed < SCHEDULE_SEEDS as u64 {
            return Ok(());
        }
        let best = self.best.clone();
        let with_seed = |seed: usize| Plan { schedule_seed: seed as u64, ..best.clone() };
        if let Some((seed, run)) = self.first_violating((0..SCHEDULE_SEEDS).map(with_seed))? {
            self.accept_unless_unrelated(with_seed(seed), run)?;
        }
        Ok(())
    }

    /// Whether a candidate is valid, is lighter than the best plan, and keeps the original's assumptions. A
    /// violation outside those assumptions would not be a finding.
    fn is_eligible(&self, candidate: &Plan) -> bool {
        let drops_needed_bugs = self.needs_bugs && candidate.bugs.is_empty();
        let drops_needed_message = self.needs_message && Size::of(candidate).messages == 0;
        !drops_needed_bugs
            && !drops_needed_message
            && candidate.check().is_ok()
            && self.weight.is_heavier_than(candidate)
            && self.assumptions.hold_for(candidate)
    }

    /// Runs `plans` up to the first that violates the invariant, and returns its position and result.
    fn first_violating(
        &mut self,
        mut plans: impl ExactSizeIterator<Item = Plan> + Send,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        let plan_count = plans.len();
        if plan_count == 0 {
            return Ok(None);
        }
        let violating = self.runner.first_broken(self.invariant, &mut plans)?;
        self.runs += violating.as_ref().map_or(plan_count, |(position, _)| position + 1) as u64;
        Ok(violating)
    }

    /// Whether the plan violates the invariant without its injected bugs.
    fn fails_without_bugs(&mut self, plan: &Plan) -> Result<bool, OutOfTime> {
        let without_bugs = Plan { bugs: Vec::new(), ..plan.clone() };
        Ok(self.first_violating(std::iter::once(without_bugs))?.is_some())
    }

    /// Whether the best plan passes without its injected bugs. This is checked even after the deadline.
    fn best_needs_bugs(&mut self) -> bool {
        let without_bugs = Plan { bugs: Vec::new(), ..self.best.clone() };
        match self.fails_without_bugs(&without_bugs) {
            Ok(fails) => !fails,
            Err(OutOfTime) => self.runner.run(self.invariant, &without_bugs).is_ok_and(|run| !run.breaks()),
        }
    }

    /// Accepts a violating candidate, unless it is found not to need the injected bugs that the original
    /// needs.
    fn accept_unless_unrelated(&mut self, candidate: Plan, run: CandidateResult) -> Result<bool, OutOfTime> {
        if self.needs_bugs && self.checks_each_candidate && self.fails_without_bugs(&candidate)? {
            return Ok(false);
        }
        self.replace_best(candidate, run);
        self.accepted_count += 1;
        Ok(true)
    }

    fn replace_best(&mut self, mut plan: Plan, run: CandidateResult) {
        plan.drop_unused_triggers();
        self.weight = Weight::of(&plan);
        self.best = plan;
        self.best_run = run;
        self.runner.at(&self.best, self.runs);
    }
}

/// Whether the violation was found only at the end of the simulated time that the run covered.
fn is_violated_at_end(run: &CandidateResult) -> bool {
    run.broken.as_ref().is_some_and(|violation| violation.at >= run.covered)
}

struct Trial {
    /// The candidate's index in the list that was passed to `accept_first_failing`.
    index: usize,
    digest: PlanDigest,
    schedule_seed: u64,
}

impl Trial {
    const fn key(&self) -> (PlanDigest, u64) {
        (self.digest, self.schedule_seed)
    }
}

/// Identifies a plan apart from its schedule seed.
type PlanDigest = [u8; 32];

fn digest(plan: &Plan) -> PlanDigest {
    let plan = Plan { schedule_seed: 0, ..plan.clone() };
    Sha256::digest(serde_json::to_vec(&plan).expect("a plan serializes to JSON")).into()
}
