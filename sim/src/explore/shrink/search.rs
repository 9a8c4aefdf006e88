//! The smallest plan so far, and the one way to a smaller one: candidates are run, and the first that breaks the same
//! invariant takes its place.
//!
//! Promise: every accepted candidate is lighter than the plan before it, keeps to the original's premises, and, where the
//! original held without its injected bugs, holds without them too. Nothing is run twice.

use super::values::{Size, Weight};
use super::{Over, Runner, SCHEDULE_SEEDS, Seen, schedule_seeds};
use crate::plan::Plan;
use crate::units::SimTime;
use crate::world::clock;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// How long a run goes on after quiescence, and after the last message.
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

/// A search for a smaller plan.
pub(super) struct Search<'r> {
    invariant: &'r str,
    runner: &'r mut dyn Runner,
    pub(super) best: Plan,
    weight: Weight,
    /// What the run of the best plan showed.
    pub(super) seen: Seen,
    /// Any two clocks of the original differ by at most the tolerance over the whole run.
    clocks_within_tolerance: bool,
    /// Where the original broke the invariant by what had not happened when its run ended, and nothing but time says how
    /// long a message may take: how long the run went on after quiescence and after the last message.
    patience_us: Option<[u64; 2]>,
    /// Whether the original has injected bugs and held without them.
    pub(super) needs_bugs: bool,
    /// Schedule seeds that are tried now.
    pub(super) breadth: usize,
    /// How many schedule seeds a plan held under, by its digest.
    held: BTreeMap<[u8; 32], usize>,
    pub(super) runs: u64,
    /// How many candidates were accepted.
    pub(super) steps: u64,
}

impl<'r> Search<'r> {
    /// A search that begins at a plan whose run was seen to break the invariant.
    pub(super) fn new(plan: &Plan, invariant: &'r str, seen: Seen, runner: &'r mut dyn Runner) -> Self {
        let mut search = Self {
            invariant,
            runner,
            best: plan.clone(),
            weight: Weight::of(plan),
            clocks_within_tolerance: clocks_within_tolerance(plan),
            patience_us: None,
            needs_bugs: false,
            breadth: 1,
            held: BTreeMap::new(),
            runs: 2,
            steps: 0,
            seen,
        };
        search.best.clear_adjustments();
        search.needs_bugs = !plan.bugs.is_empty() && search.breaks_without_bugs(plan) == Ok(false);
        let end = search.seen.covered;
        let at_the_end = search.seen.broken.as_ref().is_some_and(|broken| broken.at >= end);
        // A plan that must hold without its injected bugs needs no other proof that it gave messages time enough.
        search.patience_us = (at_the_end && !search.needs_bugs).then(|| patience_us(plan));
        search
    }

    /// Tries one candidate.
    pub(super) fn try_one(&mut self, candidate: Plan) -> Result<(), Over> {
        self.try_any(vec![candidate]).map(drop)
    }

    /// Tries candidates, all under the plan's own schedule seed first and then under others, and takes the first that
    /// breaks the invariant; gives its place.
    pub(super) fn try_any(&mut self, candidates: Vec<Plan>) -> Result<Option<usize>, Over> {
        // Equal ones once: by their digest, with the place of the first.
        let mut plans = IndexMap::<[u8; 32], (usize, Plan), FxBuildHasher>::default();
        for (place, plan) in candidates.into_iter().enumerate() {
            if self.may_be(&plan) {
                plans.entry(digest(&plan)).or_insert((place, plan));
            }
        }
        let mut runs = Vec::new();
        for (nth, seed) in schedule_seeds(self.best.schedule_seed).take(self.breadth).enumerate() {
            let is_new = |digest: &&[u8; 32]| self.held.get(*digest).is_none_or(|held| *held <= nth);
            runs.extend(plans.keys().filter(is_new).map(|digest| (digest, seed)));
        }
        let plan = |(digest, schedule_seed): &(&[u8; 32], u64)| Plan {
            schedule_seed: *schedule_seed,
            ..plans[*digest].1.clone()
        };
        while let Some((number, seen)) = self.first_broken(runs.iter().map(plan))? {
            let (digest, _) = runs[number];
            if self.accepts(plan(&runs[number]), seen)? {
                return Ok(Some(plans[digest].0));
            }
            self.held.insert(*digest, usize::MAX);
            runs.drain(..=number);
            runs.retain(|(of, _)| *of != digest);
        }
        for digest in plans.keys() {
            let held = self.held.entry(*digest).or_default();
            *held = self.breadth.max(*held);
        }
        Ok(None)
    }

    /// A schedule seed that is a small number, where the invariant breaks under one.
    pub(super) fn small_schedule_seed(&mut self) -> Result<(), Over> {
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

    /// Whether it is lighter than the best plan, and keeps to what the original kept to: outside of that a broken invariant
    /// is no finding.
    fn may_be(&self, candidate: &Plan) -> bool {
        let is_patient = |least| patience_us(candidate).iter().zip(least).all(|(now, least)| *now >= least);
        candidate.check().is_ok()
            && self.weight.exceeds(candidate)
            && self.patience_us.is_none_or(is_patient)
            && (!self.clocks_within_tolerance || clocks_within_tolerance(candidate))
    }

    fn first_broken(
        &mut self,
        mut plans: impl ExactSizeIterator<Item = Plan> + Send,
    ) -> Result<Option<(usize, Seen)>, Over> {
        let all = plans.len();
        if all == 0 {
            return Ok(None);
        }
        let found = self.runner.first_broken(self.invariant, &mut plans)?;
        self.runs += found.as_ref().map_or(all, |(number, _)| number + 1) as u64;
        Ok(found)
    }

    /// Whether the plan breaks the invariant without its injected bugs.
    fn breaks_without_bugs(&mut self, plan: &Plan) -> Result<bool, Over> {
        let without = Plan { bugs: Vec::new(), ..plan.clone() };
        Ok(self.first_broken(std::iter::once(without))?.is_some())
    }

    /// Takes a candidate that broke the invariant; not one that needs no injected bug for that, where the original did.
    fn accepts(&mut self, candidate: Plan, seen: Seen) -> Result<bool, Over> {
        if self.needs_bugs && (candidate.bugs.is_empty() || self.breaks_without_bugs(&candidate)?) {
            return Ok(false);
        }
        self.weight = Weight::of(&candidate);
        self.best = candidate;
        self.seen = seen;
        self.steps += 1;
        self.runner.at(Size::of(&self.best), self.runs);
        Ok(true)
    }
}

fn digest(plan: &Plan) -> [u8; 32] {
    Sha256::digest(serde_json::to_vec(plan).expect("a plan has a form in JSON")).into()
}
