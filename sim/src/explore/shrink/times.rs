//! Shrinking passes for times and fault triggers.
//!
//! The run is ended at the violation, and idle gaps are shortened. A trigger such as an operation number,
//! which tells a reader nothing, is replaced with a step of the engine or a time. Triggers are also shifted
//! to follow the removal of earlier work.

use super::search::Search;
use super::{CandidateResult, OutOfTime, remove};
use crate::plan::{Entry, Fault, FaultKind, Phase, Plan, When};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::Step;
use std::collections::BTreeSet;

/// The maximum number of gaps to shorten. A plan with more needs removals first.
const MAX_GAPS: usize = 64;

/// The factors by which a whole plan is sped up, and by which one gap is shortened.
const SPEEDUPS: [u64; 5] = [1_000, 100, 10, 5, 2];
const GAP_DIVISORS: [u64; 8] = [1_000_000_000, 1_000, 100, 30, 10, 5, 3, 2];

/// Ends the run at the violation, or as soon after it as still reproduces it.
pub(super) fn end_after_failure(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let Some(broken) = &search.seen.broken else { return Ok(()) };
    let at_us = broken.at.0.div_ceil(1_000);
    let plan = &search.best;
    let mut candidates = vec![remove::until(plan, at_us), remove::until(plan, at_us.saturating_add(1))];
    if broken.at < search.seen.covered && at_us.saturating_add(1) >= plan.end_us {
        return search.try_any(candidates).map(drop);
    }
    // An invariant that is checked at the end of the run fails whenever the run ends, so try shorter endings.
    let last_us = instants(plan).into_iter().rfind(|us| *us < plan.quiesce_us).unwrap_or(0);
    let (settle_us, idle_us) = (plan.end_us - plan.quiesce_us, plan.quiesce_us - last_us);
    for share in [1_000, 100, 10, 4, 2] {
        let mut shorter = plan.clone();
        shorter.end_us = plan.quiesce_us + settle_us / share;
        candidates.push(remove::until(&shorter, shorter.end_us));
        candidates.push(moved(plan, plan.quiesce_us, idle_us - idle_us / share));
    }
    search.try_any(candidates).map(drop)
}

/// Every instant in the plan, in order.
fn instants(plan: &Plan) -> BTreeSet<u64> {
    let mut instants = BTreeSet::new();
    for_each_instant(&mut plan.clone(), |us| _ = instants.insert(*us));
    instants
}

/// Calls `visit` on every instant in the plan.
fn for_each_instant(plan: &mut Plan, mut visit: impl FnMut(&mut u64)) {
    plan.actions.iter_mut().for_each(|action| visit(&mut action.at_us));
    for fault in &mut plan.faults {
        if let When::Time { us } = &mut fault.at {
            visit(us);
        }
        fault.until_us.iter_mut().for_each(&mut visit);
    }
    visit(&mut plan.quiesce_us);
    visit(&mut plan.end_us);
}

/// Moves every instant from `from_us` on earlier by `earlier_us`.
fn moved(plan: &Plan, from_us: u64, earlier_us: u64) -> Plan {
    let mut moved = plan.clone();
    for_each_instant(&mut moved, |us| {
        if *us >= from_us {
            *us = us.saturating_sub(earlier_us);
        }
    });
    moved
}

/// Speeds up everything after the first action by a factor of `times`, including durations.
fn faster(plan: &Plan, times: u64) -> Plan {
    let mut faster = plan.clone();
    let first_us = plan.actions.iter().map(|action| action.at_us).min().unwrap_or(0);
    let sooner = |us: u64| first_us.min(us) + us.saturating_sub(first_us) / times;
    let instants = plan.protection.vocabulary().instants;
    for_each_instant(&mut faster, |us| *us = sooner(*us));
    for action in &mut faster.actions {
        let mut fields = action.act.fields();
        for (field, value) in fields.iter_mut().filter(|(field, _)| field.ends_with("_us")) {
            if let Some(us) = value.as_u64() {
                let is_instant = instants.contains(&field.as_str());
                *value = if is_instant { sooner(us) } else { us / times }.into();
            }
        }
        action.act = Entry::of(&fields);
    }
    for fault in &mut faster.faults {
        if let FaultKind::Crash { down_us, .. } = &mut fault.kind {
            *down_us /= times;
        }
    }
    faster
}

/// Doubles every instant. Minimised times leave no slack for a change that delays anything.
pub(super) fn slower(plan: &Plan) -> Plan {
    let mut slower = plan.clone();
    for_each_instant(&mut slower, |us| *us = us.saturating_mul(2));
    slower
}

/// Speeds up the whole plan, then shortens each idle gap, earliest first.
pub(super) fn gaps(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = search.best.clone();
    search.bisect(SPEEDUPS.len(), |index| Some(faster(&plan, SPEEDUPS[index])))?;
    let mut before_us = 0;
    for _ in 0..MAX_GAPS {
        let plan = &search.best.clone();
        let Some(next_us) = instants(plan).into_iter().find(|us| *us > before_us) else { return Ok(()) };
        let gap_us = next_us - before_us;
        let shorter = |index: usize| Some(moved(plan, next_us, gap_us - gap_us / GAP_DIVISORS[index]));
        search.bisect(GAP_DIVISORS.len(), shorter)?;
        let after = |us: &u64| *us > before_us;
        before_us = instants(&search.best).into_iter().find(after).unwrap_or(u64::MAX);
    }
    Ok(())
}

/// The number of occurrences of each step that are tried as the trigger of a crash.
const STEP_COUNTS: u32 = 3;

/// The maximum number of incarnations in which to look for a step that can replace a crash's time.
const MAX_INCARNATIONS: usize = 4;

/// How far the number in a trigger is shifted after something before it has been removed.
const NEARBY: i32 = 4;

/// A crash has dozens of possible triggers, so they are tried only before and after times are first simplified.
const TRIGGER_ROUNDS: u32 = 2;

/// Tries simpler triggers for every fault.
pub(super) fn simpler_triggers(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let rounds =
        search.trigger_rounds.entry(search.best.actions.len() + search.best.faults.len()).or_default();
    if *rounds == TRIGGER_ROUNDS {
        return Ok(());
    }
    *rounds += 1;
    for index in 0..search.best.faults.len() {
        let fault = &search.best.faults[index];
        let began = search.seen.began.get(&fault.id).copied();
        let with_trigger = |at| with_trigger(&search.best, index, at);
        let candidates =
            alternative_triggers(&search.best, fault, began).into_iter().map(with_trigger).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// The plan with another trigger for the fault at `index`.
fn with_trigger(plan: &Plan, index: usize, at: When) -> Plan {
    let mut plan = plan.clone();
    let fault = &mut plan.faults[index];
    if fault.can_have_trigger() {
        fault.until_us = None;
    }
    fault.at = at;
    plan
}

/// Alternative triggers for a fault, simplest first. Crashes prefer a step of the engine, which is more
/// informative than a time and stays valid when times change.
fn alternative_triggers(plan: &Plan, fault: &Fault, began: Option<SimTime>) -> Vec<When> {
    let mut found = Vec::new();
    if let When::Step { node, life, step, table: Some(_), count } = fault.at {
        found.extend([count, 1, 2, 3].map(|count| When::Step { node, life, step, table: None, count }));
    }
    if let FaultKind::Crash { node, .. } = fault.kind {
        let of_node = |other: &&Fault| matches!(&other.kind, FaultKind::Crash { node: crashed, .. } if *crashed == node);
        let lives = match fault.at {
            When::Step { .. } => Vec::new(),
            When::Operation { life, .. } | When::Poll { life, .. } => vec![life],
            When::Time { .. } => {
                let crashes = plan.faults.iter().filter(of_node).count();
                (0..).map(Life).take(crashes.min(MAX_INCARNATIONS)).collect()
            }
        };
        found.extend(lives.into_iter().flat_map(|life| steps(node, life)));
    }
    if let When::Operation { node, life, operation, phase: Phase::Partly } = fault.at {
        let at = |phase| When::Operation { node, life, operation, phase };
        found.extend([Phase::After, Phase::Before].map(at));
    }
    if fault.at.life().is_some() || fault.can_have_trigger() {
        found.extend(began.into_iter().flat_map(times));
    }
    found
}

/// The steps of an incarnation to try as the trigger of a crash.
fn steps(node: NodeId, life: Life) -> impl Iterator<Item = When> {
    let at = move |step, count| When::Step { node, life, step, table: None, count };
    (1..=STEP_COUNTS).flat_map(move |count| Step::ALL.iter().map(move |step| at(*step, count)))
}

fn times(began: SimTime) -> [When; 2] {
    [began.as_us(), began.0.div_ceil(1_000)].map(|us| When::Time { us })
}

/// Candidates in which one fault waits for a nearby trigger, or for the time at which it struck in `seen`.
pub(super) fn with_shifted_triggers(plan: &Plan, seen: &CandidateResult) -> Vec<Plan> {
    let mut found = Vec::new();
    for (index, fault) in plan.faults.iter().enumerate().filter(|(_, fault)| fault.at.life().is_some()) {
        let began = seen.began.get(&fault.id).into_iter().flat_map(|began| times(*began));
        found.extend(nearby(fault.at).chain(began).map(|at| with_trigger(plan, index, at)));
    }
    for (index, fault) in plan.faults.iter().enumerate() {
        let Some(trigger) = plan.trigger(fault) else { continue };
        found.extend(
            (1..trigger.count).rev().take(NEARBY as usize).map(|count| with_count(plan, fault, count)),
        );
        let began = seen.began.get(&fault.id).into_iter().flat_map(|began| times(*began));
        found.extend(began.map(|at| with_trigger(plan, index, at)));
    }
    found.extend((0..plan.faults.len()).filter_map(|index| one_operation_earlier(plan, index)));
    found
}

/// The plan in which the trigger of a crash waits for another occurrence.
fn with_count(plan: &Plan, crash: &Fault, count: u32) -> Plan {
    let mut plan = plan.clone();
    plan.change_crash_model(|model| {
        for trigger in model.triggers.iter_mut().filter(|trigger| trigger.fault == crash.id) {
            trigger.count = count;
        }
    });
    plan
}

/// The plan in which a disk fault skips one operation fewer.
fn one_operation_earlier(plan: &Plan, index: usize) -> Option<Plan> {
    let mut plan = plan.clone();
    let FaultKind::Disk { skip, .. } = &mut plan.faults[index].kind else { return None };
    *skip = skip.checked_sub(1)?;
    Some(plan)
}

/// The triggers near `at`, nearest first and earlier before later.
fn nearby(at: When) -> impl Iterator<Item = When> {
    (1..=NEARBY).flat_map(|by| [-by, by]).filter_map(move |by| {
        let mut near = at;
        match &mut near {
            When::Time { .. } => return None,
            When::Operation { operation: number, .. } | When::Poll { poll: number, .. } => {
                *number = number.checked_add_signed(by.into())?;
            }
            When::Step { count, .. } => *count = count.checked_add_signed(by).filter(|count| *count > 0)?,
        }
        Some(near)
    })
}
