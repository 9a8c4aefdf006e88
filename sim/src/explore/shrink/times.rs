//! When things happen. Less simulated time: the run ends where the invariant is broken, and nothing happens for no long time
//! between. And when faults strike: a place in a life whose number says nothing becomes a step of the engine or a time, and
//! follows what is cut away before it.

use super::search::Search;
use super::{Over, Seen, cut};
use crate::plan::{Entry, Fault, FaultKind, Phase, Plan, When};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::Step;
use std::collections::BTreeSet;

/// Gaps that are closed, at most: what has more of them is still to be cut.
const MOST_GAPS: usize = 64;

/// The factors by which a whole plan is sped up, and by which one gap is shortened.
const SPEEDUPS: [u64; 5] = [1_000, 100, 10, 5, 2];
const GAP_DIVISORS: [u64; 8] = [1_000_000_000, 1_000, 100, 30, 10, 5, 3, 2];

/// Nothing after the failure: the run ends at it, or as soon after it as the invariant is still broken.
pub(super) fn end_after_failure(search: &mut Search<'_>) -> Result<(), Over> {
    let Some(broken) = &search.seen.broken else { return Ok(()) };
    let at_us = broken.at.0.div_ceil(1_000);
    let plan = &search.best;
    let mut candidates = vec![cut::until(plan, at_us), cut::until(plan, at_us.saturating_add(1))];
    if broken.at < search.seen.covered && at_us.saturating_add(1) >= plan.end_us {
        return search.try_any(candidates).map(drop);
    }
    // An invariant that is judged when the run ends breaks at its end, wherever that is.
    let last_us = instants(plan).into_iter().rfind(|us| *us < plan.quiesce_us).unwrap_or(0);
    let (settle_us, idle_us) = (plan.end_us - plan.quiesce_us, plan.quiesce_us - last_us);
    for share in [1_000, 100, 10, 4, 2] {
        let mut shorter = plan.clone();
        shorter.end_us = plan.quiesce_us + settle_us / share;
        candidates.push(cut::until(&shorter, shorter.end_us));
        candidates.push(moved(plan, plan.quiesce_us, idle_us - idle_us / share));
    }
    search.try_any(candidates).map(drop)
}

/// Every instant that the plan names, in order.
fn instants(plan: &Plan) -> BTreeSet<u64> {
    let mut instants = BTreeSet::new();
    each(&mut plan.clone(), |us| _ = instants.insert(*us));
    instants
}

/// Shows every instant that the plan names.
fn each(plan: &mut Plan, mut show: impl FnMut(&mut u64)) {
    plan.actions.iter_mut().for_each(|action| show(&mut action.at_us));
    for fault in &mut plan.faults {
        if let When::Time { us } = &mut fault.at {
            show(us);
        }
        fault.until_us.iter_mut().for_each(&mut show);
    }
    show(&mut plan.quiesce_us);
    show(&mut plan.end_us);
}

/// Everything from `from_us` on happens earlier.
fn moved(plan: &Plan, from_us: u64, earlier_us: u64) -> Plan {
    let mut moved = plan.clone();
    each(&mut moved, |us| {
        if *us >= from_us {
            *us = us.saturating_sub(earlier_us);
        }
    });
    moved
}

/// Everything after the first action happens so many times sooner, and lasts so much shorter.
fn faster(plan: &Plan, times: u64) -> Plan {
    let mut faster = plan.clone();
    let first_us = plan.actions.iter().map(|action| action.at_us).min().unwrap_or(0);
    let sooner = |us: u64| first_us.min(us) + us.saturating_sub(first_us) / times;
    let instants = plan.protection.vocabulary().instants;
    each(&mut faster, |us| *us = sooner(*us));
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
    each(&mut slower, |us| *us = us.saturating_mul(2));
    slower
}

/// Everything happens sooner; then time in which nothing new happens becomes shorter, the earliest first.
pub(super) fn gaps(search: &mut Search<'_>) -> Result<(), Over> {
    let plan = search.best.clone();
    search.bisect(SPEEDUPS.len(), |index| Some(faster(&plan, SPEEDUPS[index])))?;
    let mut before_us = 0;
    for _ in 0..MOST_GAPS {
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

/// The how-manieth of a step that a death may be told by.
const STEP_COUNTS: u32 = 3;

/// Lives of a node in which a death that is told by a time is looked for.
const MOST_LIVES: usize = 4;

/// How far a number that is aimed at may have moved because something before it is gone.
const NEARBY: i32 = 4;

/// A crash has dozens of possible triggers, so they are tried only before and after times are first simplified.
const TRIGGER_ROUNDS: u32 = 2;

/// Simpler instants for every fault.
pub(super) fn simpler_triggers(search: &mut Search<'_>) -> Result<(), Over> {
    let rounds =
        search.trigger_rounds.entry(search.best.actions.len() + search.best.faults.len()).or_default();
    if *rounds == TRIGGER_ROUNDS {
        return Ok(());
    }
    *rounds += 1;
    for place in 0..search.best.faults.len() {
        let fault = &search.best.faults[place];
        let began = search.seen.began.get(&fault.id).copied();
        let with = |at| with(&search.best, place, at);
        let candidates = instead_of(&search.best, fault, began).into_iter().map(with).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// The plan with one fault at another instant.
fn with(plan: &Plan, place: usize, at: When) -> Plan {
    let mut plan = plan.clone();
    let fault = &mut plan.faults[place];
    if fault.can_have_trigger() {
        fault.until_us = None;
    }
    fault.at = at;
    plan
}

/// Simplest first. A death is told by what its node was doing: that says more than a time, and stays true where times
/// move.
fn instead_of(plan: &Plan, fault: &Fault, began: Option<SimTime>) -> Vec<When> {
    let mut found = Vec::new();
    if let When::Step { node, life, step, table: Some(_), count } = fault.at {
        found.extend([count, 1, 2, 3].map(|count| When::Step { node, life, step, table: None, count }));
    }
    if let FaultKind::Crash { node, .. } = fault.kind {
        let of_node =
            |other: &&Fault| matches!(&other.kind, FaultKind::Crash { node: whose, .. } if *whose == node);
        let lives = match fault.at {
            When::Step { .. } => Vec::new(),
            When::Operation { life, .. } | When::Poll { life, .. } => vec![life],
            When::Time { .. } => {
                let deaths = plan.faults.iter().filter(of_node).count();
                (0..).map(Life).take(deaths.min(MOST_LIVES)).collect()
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

/// The steps of a life that a death may be told by.
fn steps(node: NodeId, life: Life) -> impl Iterator<Item = When> {
    let at = move |step, count| When::Step { node, life, step, table: None, count };
    (1..=STEP_COUNTS).flat_map(move |count| Step::ALL.iter().map(move |step| at(*step, count)))
}

fn times(began: SimTime) -> [When; 2] {
    [began.as_us(), began.0.div_ceil(1_000)].map(|us| When::Time { us })
}

/// The plans in which one fault that waits for a place in a life waits for one nearby, or for the time at which it struck
/// before.
pub(super) fn aimed_elsewhere(plan: &Plan, seen: &Seen) -> Vec<Plan> {
    let mut found = Vec::new();
    for (place, fault) in plan.faults.iter().enumerate().filter(|(_, fault)| fault.at.life().is_some()) {
        let began = seen.began.get(&fault.id).into_iter().flat_map(|began| times(*began));
        found.extend(nearby(fault.at).chain(began).map(|at| with(plan, place, at)));
    }
    for (index, fault) in plan.faults.iter().enumerate() {
        let Some(trigger) = plan.trigger(fault) else { continue };
        found.extend(
            (1..trigger.count).rev().take(NEARBY as usize).map(|count| with_count(plan, fault, count)),
        );
        let began = seen.began.get(&fault.id).into_iter().flat_map(|began| times(*began));
        found.extend(began.map(|at| with(plan, index, at)));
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

/// Places in a life near one, the nearest first and earlier ones before later.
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
