//! Holds the smallest plan so far, and replaces it with candidates that violate the same invariant.
//!
//! An accepted candidate is lighter than its predecessor and keeps the original's assumptions. If the original passes without its
//! injected bugs, so does the result of every pass. A candidate that passed is not run again with the same schedule.

use super::values::{Size, Weight};
use super::{CandidateResult, OutOfTime, Runner, SCHEDULE_SEEDS, schedule_seeds};
use crate::plan::Plan;
use crate::units::SimTime;
use crate::world::clock;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// A plan with more messages costs as much as a hundred typical minimal cases.
const COSTLY_MESSAGES: u64 = 5_000;

/// How long a run continues after quiescence, and after the last message.
fn patience_us(plan: &Plan) -> [u64; 2] {
    let last_us = plan.actions.iter().map(|action| {
        let lasts =
            action.act.number("every_us").saturating_mul(action.act.number("count").saturating_sub(1));
        action.at_us.saturating_add(lasts)
    });
    [plan.end_us - plan.quiesce_us, plan.end_us.saturating_sub(last_us.max().unwrap_or(0))]
}

fn clocks_within_tolerance(plan: &Plan) -> bool {
    let spread = clock::spread(&plan.nodes, &plan.faults, SimTime::from_us(plan.quiesce_us));
    spread <= u128::from(plan.config.number("clock_tolerance_ms")) * 1_000_000
}

/// A plan and its run, to which a search can return.
pub(super) struct Checkpoint {
    plan: Plan,
    seen: CandidateResult,
}

/// A search for a smaller plan.
pub(super) struct Search<'r> {
    invariant: &'r str,
    runner: &'r mut dyn Runner,
    pub(super) best: Plan,
    weight: Weight,
    /// The result of running the best plan.
    pub(super) seen: CandidateResult,
    /// Whether the original's clocks always differ by at most the tolerance.
    clocks_within_tolerance: bool,
    /// The original's [`patience_us`], which candidates must not go below. Set if the violation was found at
    /// the end of the run and needs no injected bug, because merely ending a run too early could then cause
    /// it.
    patience_us: Option<[u64; 2]>,
    /// Whether the original has injected bugs and passes without them.
    pub(super) needs_bugs: bool,
    /// Whether actions and faults are removed from the start of the run, and not from its end.
    pub(super) removes_earliest_first: bool,
    /// The number of schedule seeds with which each candidate is currently tried.
    schedule_count: usize,
    /// Whether each candidate is also run without the injected bugs, and not only the result of each pass.
    checks_each_step: bool,
    /// The digests and schedule seeds of the candidates that did not violate the invariant.
    passed: BTreeSet<(PlanDigest, u64)>,
    /// The candidates that violate the invariant even without the injected bugs.
    unrelated: BTreeSet<PlanDigest>,
    /// How often simpler triggers were sought, by the number of actions and faults at the time.
    pub(super) trigger_rounds: BTreeMap<usize, u32>,
    pub(super) runs: u64,
    /// How many candidates were accepted.
    steps: u64,
}

impl<'r> Search<'r> {
    /// Starts a search from a plan whose run, `seen`, violated the invariant.
    pub(super) fn new(
        plan: &Plan,
        invariant: &'r str,
        seen: CandidateResult,
        runner: &'r mut dyn Runner,
    ) -> Self {
        let mut search = Self {
            invariant,
            runner,
            best: plan.clone(),
            weight: Weight::of(plan),
            clocks_within_tolerance: clocks_within_tolerance(plan),
            patience_us: None,
            needs_bugs: false,
            removes_earliest_first: false,
            schedule_count: 1,
            checks_each_step: false,
            passed: BTreeSet::new(),
            unrelated: BTreeSet::new(),
            trigger_rounds: BTreeMap::new(),
            runs: 2,
            steps: 0,
            seen,
        };
        search.best.clear_adjustments();
        search.needs_bugs = !plan.bugs.is_empty() && search.breaks_without_bugs(plan) == Ok(false);
        let end = search.seen.covered;
        let at_the_end = search.seen.broken.as_ref().is_some_and(|broken| broken.at >= end);
        // If the plan must pass without its injected bugs, that already proves that its messages have enough
        // time.
        search.patience_us = (at_the_end && !search.needs_bugs).then(|| patience_us(plan));
        // Merely shortening such a run can violate the invariant.
        search.checks_each_step = at_the_end;
        search
    }

    /// Runs a pass and returns whether it made progress.
    ///
    /// Few candidates fail without the injected bugs, so only the result is checked for that. If it does fail, the pass is
    /// undone and repeated with a check of each step.
    pub(super) fn pass(&mut self, pass: fn(&mut Self) -> Result<(), OutOfTime>) -> Result<bool, OutOfTime> {
        let steps = self.steps;
        let before = self.checkpoint();
        let mut result = pass(self);
        if self.steps > steps && self.needs_bugs && !self.checks_each_step && !self.best_needs_bugs() {
            self.restore(before);
            self.steps = steps;
            self.checks_each_step = true;
            result = result.and_then(|()| pass(self));
        }
        result.map(|()| self.steps > steps)
    }

    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint { plan: self.best.clone(), seen: self.seen.clone() }
    }

    fn restore(&mut self, checkpoint: Checkpoint) {
        self.replace_best(checkpoint.plan, checkpoint.seen);
        self.trigger_rounds.clear();
    }

    /// Repeats `attempt` from `start` in the opposite order, and keeps its result if it finishes with a lighter plan.
    pub(super) fn retry_earliest_first(
        &mut self,
        start: Checkpoint,
        attempt: fn(&mut Self) -> Result<(), OutOfTime>,
    ) {
        let first = self.checkpoint();
        let first_weight = self.weight;
        self.restore(start);
        self.removes_earliest_first = true;
        if attempt(self).is_err() || !first_weight.exceeds(&self.best) {
            self.restore(first);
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

    /// Whether the best plan is too slow for the hundreds of runs that simplify times and settings. This depends only on the
    /// plan, so that the result does not depend on the machine.
    pub(super) fn is_costly(&self) -> bool {
        self.best.protection.is_external() || Size::of(&self.best).messages > COSTLY_MESSAGES
    }

    /// Whether the search is in its last phase, after times have been minimised.
    pub(super) const fn has_tight_times(&self) -> bool {
        self.schedule_count > 1
    }

    /// Tries one candidate.
    pub(super) fn try_one(&mut self, candidate: Plan) -> Result<(), OutOfTime> {
        self.try_any(vec![candidate]).map(drop)
    }

    /// Accepts the first candidate that violates the invariant, and returns its index. All candidates are tried with the
    /// plan's own schedule before any is tried with another.
    pub(super) fn try_any(&mut self, candidates: Vec<Plan>) -> Result<Option<usize>, OutOfTime> {
        let mut digests = BTreeSet::new();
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
        let plan =
            |trial: &Trial| Plan { schedule_seed: trial.schedule_seed, ..candidates[trial.index].clone() };
        loop {
            trials.retain(|trial| {
                !self.passed.contains(&trial.key()) && !self.unrelated.contains(&trial.digest)
            });
            let found = self.first_broken(trials.iter().map(plan))?;
            let passed = found.as_ref().map_or(trials.len(), |(number, _)| *number);
            self.passed.extend(trials[..passed].iter().map(Trial::key));
            let Some((number, seen)) = found else { return Ok(None) };
            let trial = &trials[number];
            if self.accepts(plan(trial), seen)? {
                return Ok(Some(trial.index));
            }
            self.unrelated.insert(trial.digest);
        }
    }

    /// Searches `count` candidates that are ordered from the largest change to the smallest, and returns whether one was
    /// accepted. Most values are either irrelevant or already minimal, so both ends are tried before bisecting.
    pub(super) fn bisect(
        &mut self,
        count: usize,
        candidate: impl Fn(usize) -> Option<Plan>,
    ) -> Result<bool, OutOfTime> {
        let eligible =
            |index| candidate(index).filter(|plan| self.is_eligible(plan)).map(|plan| (index, plan));
        let Some((mut rejected, boldest)) = (0..count).find_map(eligible) else { return Ok(false) };
        let Some((mut accepted, mildest)) = (rejected + 1..count).rev().find_map(eligible) else {
            return Ok(self.try_any(vec![boldest])?.is_some());
        };
        let found = self.try_any(vec![boldest, mildest])?;
        while found == Some(1) && accepted - rejected > 1 {
            let middle = rejected.midpoint(accepted);
            match self.try_any(candidate(middle).into_iter().collect())? {
                Some(_) => accepted = middle,
                None => rejected = middle,
            }
        }
        Ok(found.is_some())
    }

    /// Switches to a small schedule seed, if the invariant is violated under one.
    pub(super) fn small_schedule_seed(&mut self) -> Result<(), OutOfTime> {
        if self.best.schedule_seed < SCHEDULE_SEEDS as u64 {
            return Ok(());
        }
        let best = self.best.clone();
        let with = |seed: usize| Plan { schedule_seed: seed as u64, ..best.clone() };
        if let Some((seed, seen)) = self.first_broken((0..SCHEDULE_SEEDS).map(with))? {
            self.accepts(with(seed), seen)?;
        }
        Ok(())
    }

    /// Whether a candidate is valid, is lighter than the best plan, and keeps the original's assumptions. A
    /// violation outside those assumptions would not be a finding.
    fn is_eligible(&self, candidate: &Plan) -> bool {
        let is_patient = |least| patience_us(candidate).iter().zip(least).all(|(now, least)| *now >= least);
        !(self.needs_bugs && candidate.bugs.is_empty())
            && candidate.check().is_ok()
            && self.weight.exceeds(candidate)
            && self.patience_us.is_none_or(is_patient)
            && (!self.clocks_within_tolerance || clocks_within_tolerance(candidate))
    }

    fn first_broken(
        &mut self,
        mut plans: impl ExactSizeIterator<Item = Plan> + Send,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        let all = plans.len();
        if all == 0 {
            return Ok(None);
        }
        let found = self.runner.first_broken(self.invariant, &mut plans)?;
        self.runs += found.as_ref().map_or(all, |(number, _)| number + 1) as u64;
        Ok(found)
    }

    /// Whether the plan violates the invariant without its injected bugs.
    fn breaks_without_bugs(&mut self, plan: &Plan) -> Result<bool, OutOfTime> {
        let without = Plan { bugs: Vec::new(), ..plan.clone() };
        Ok(self.first_broken(std::iter::once(without))?.is_some())
    }

    /// Whether the best plan passes without its injected bugs. This is checked even after the deadline.
    fn best_needs_bugs(&mut self) -> bool {
        let without = Plan { bugs: Vec::new(), ..self.best.clone() };
        match self.breaks_without_bugs(&without) {
            Ok(breaks) => !breaks,
            Err(OutOfTime) => self.runner.run(self.invariant, &without).is_ok_and(|seen| !seen.breaks()),
        }
    }

    /// Accepts a violating candidate, unless it is found not to need the injected bugs that the original needs.
    fn accepts(&mut self, candidate: Plan, seen: CandidateResult) -> Result<bool, OutOfTime> {
        if self.needs_bugs && self.checks_each_step && self.breaks_without_bugs(&candidate)? {
            return Ok(false);
        }
        self.replace_best(candidate, seen);
        self.steps += 1;
        Ok(true)
    }

    fn replace_best(&mut self, mut plan: Plan, seen: CandidateResult) {
        plan.drop_unused_triggers();
        self.weight = Weight::of(&plan);
        self.best = plan;
        self.seen = seen;
        self.runner.at(Size::of(&self.best), self.runs);
    }
}

/// One run of a candidate.
struct Trial {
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
