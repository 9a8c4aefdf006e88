//! Shrinking passes for times and fault triggers.
//!
//! The first passes end the run at the violation and shorten its idle gaps. They edit the plan's *instants*:
//! the times of its actions and faults, `quiesce_us`, by which all faults have ended, and `end_us`.
//!
//! The others edit a fault's *trigger* ([`When`]), which decides when it strikes. That is a time, or the Nth
//! disk operation, task poll or engine step in one incarnation (`Life`) of a node. An operation or poll
//! number means nothing to a reader, so it is replaced with a step or a time. The numbers are also shifted to
//! follow the removal of earlier work.
//!
//! A *waiting crash* has a start time and a deadline, and strikes at the Nth occurrence of some event between
//! them. `Fault::can_have_trigger` and `Plan::trigger` refer only to that event, not to the fault's `When`.
//!
//! `search.best` is the smallest failing plan so far, and `best_run` is its result. `try_any` and `bisect`
//! run candidate plans, and replace `best` with one that still violates the invariant.

use super::search::Search;
use super::{CandidateResult, OutOfTime, remove};
use crate::plan::{Entry, Fault, FaultKind, Phase, Plan, When};
use crate::sorted::SortedSet;
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::Step;

/// The maximum number of gaps to shorten. A plan with more needs removals first.
const MAX_GAPS: usize = 64;

/// The factors by which a whole plan is sped up.
const SPEEDUPS: [u64; 5] = [1_000, 100, 10, 5, 2];

/// The divisors by which the idle time before or after the end of the faults is shortened.
const ENDING_DIVISORS: [u64; 5] = [1_000, 100, 10, 4, 2];

const NS_PER_US: u64 = 1_000;

/// The divisors by which one gap is shortened.
const GAP_DIVISORS: [u64; 8] = [1_000_000_000, 1_000, 100, 30, 10, 5, 3, 2];

/// Ends the run at the violation, or as soon after it as still reproduces it.
pub(super) fn end_after_failure(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let Some(violation) = &search.best_run.broken else { return Ok(()) };
    let violation_us = violation.at.0.div_ceil(NS_PER_US);
    let just_after_us = violation_us.saturating_add(1);
    let plan = &search.best;
    let mut candidates =
        vec![remove::truncated_at(plan, violation_us), remove::truncated_at(plan, just_after_us)];
    let run_end = search.best_run.covered;
    // A run can continue after `plan.end_us`, to drain a backlog.
    let is_found_before_run_ends = violation.at < run_end;
    let plan_ends_by_violation = just_after_us >= plan.end_us;
    if is_found_before_run_ends && plan_ends_by_violation {
        // The shorter endings below are for violations that the final checks of a run find. This one was
        // found earlier, and the plan has no time left after it to remove.
        return search.try_any(candidates).map(drop);
    }
    // An invariant that is checked at the end of the run fails whenever the run ends, so try shorter endings.
    let last_activity_us = instants(plan).into_iter().rfind(|us| *us < plan.quiesce_us).unwrap_or(0);
    let idle_us = plan.quiesce_us - last_activity_us;
    let settle_us = plan.end_us - plan.quiesce_us;
    for divisor in ENDING_DIVISORS {
        let mut shorter = plan.clone();
        shorter.end_us = plan.quiesce_us + settle_us / divisor;
        candidates.push(remove::truncated_at(&shorter, shorter.end_us));
        candidates.push(moved_earlier(plan, plan.quiesce_us, idle_us - idle_us / divisor));
    }
    search.try_any(candidates).map(drop)
}

/// Every instant in the plan, in order.
fn instants(plan: &Plan) -> SortedSet<u64> {
    let mut instants = SortedSet::new();
    for_each_instant(&mut plan.clone(), |us| _ = instants.insert(*us));
    instants
}

/// The plan's first instant that is later than `after_us`.
fn next_instant(plan: &Plan, after_us: u64) -> Option<u64> {
    instants(plan).into_iter().find(|us| *us > after_us)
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
fn moved_earlier(plan: &Plan, from_us: u64, earlier_us: u64) -> Plan {
    let mut moved = plan.clone();
    for_each_instant(&mut moved, |us| {
        if *us >= from_us {
            *us = us.saturating_sub(earlier_us);
        }
    });
    moved
}

/// Speeds up everything after the first action by `factor`, including durations.
fn sped_up(plan: &Plan, factor: u64) -> Plan {
    let mut faster = plan.clone();
    let first_us = plan.actions.iter().map(|action| action.at_us).min().unwrap_or(0);
    let scale_instant = |us: u64| if us <= first_us { us } else { first_us + (us - first_us) / factor };
    // The protection lists the fields of its actions that are instants. Their other times are durations.
    let instant_fields = plan.protection.vocabulary().instants;
    for_each_instant(&mut faster, |us| *us = scale_instant(*us));
    for action in &mut faster.actions {
        let mut fields = action.act.fields();
        for (field, value) in fields.iter_mut().filter(|(field, _)| field.ends_with("_us")) {
            if let Some(us) = value.as_u64() {
                let is_instant = instant_fields.contains(&field.as_str());
                *value = if is_instant { scale_instant(us) } else { us / factor }.into();
            }
        }
        action.act = Entry::of(&fields);
    }
    for fault in &mut faster.faults {
        if let FaultKind::Crash { down_us, .. } = &mut fault.kind {
            *down_us /= factor;
        }
    }
    faster
}

/// Doubles every instant. Minimised times leave no slack for a change that delays anything.
pub(super) fn with_doubled_times(plan: &Plan) -> Plan {
    let mut slower = plan.clone();
    for_each_instant(&mut slower, |us| *us = us.saturating_mul(2));
    slower
}

/// Speeds up the whole plan, then shortens each idle gap, earliest first.
pub(super) fn shorten_gaps(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = search.best.clone();
    search.bisect(SPEEDUPS.len(), |index| Some(sped_up(&plan, SPEEDUPS[index])))?;
    let mut gap_start_us = 0;
    for _ in 0..MAX_GAPS {
        let plan = &search.best.clone();
        let Some(gap_end_us) = next_instant(plan, gap_start_us) else { return Ok(()) };
        let gap_us = gap_end_us - gap_start_us;
        let shorter =
            |index: usize| Some(moved_earlier(plan, gap_end_us, gap_us - gap_us / GAP_DIVISORS[index]));
        search.bisect(GAP_DIVISORS.len(), shorter)?;
        // The next gap starts where this one now ends.
        gap_start_us = next_instant(&search.best, gap_start_us).unwrap_or(u64::MAX);
    }
    Ok(())
}

/// The number of occurrences of each step that are tried as the trigger of a crash.
const STEP_COUNTS: u32 = 3;

/// The maximum number of incarnations in which to look for a step that can replace a crash's time.
const MAX_INCARNATIONS: usize = 4;

/// How far the number in a trigger is shifted after something before it has been removed.
const MAX_SHIFT: i32 = 4;

/// How often `simplify_triggers` runs while the number of actions and faults stays the same. A round is
/// expensive, because a crash has dozens of possible triggers. Two rounds allow one before `shorten_gaps`
/// changes the plan's times, and one after.
const TRIGGER_ROUNDS: u32 = 2;

/// Tries simpler triggers for every fault.
pub(super) fn simplify_triggers(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let item_count = search.best.actions.len() + search.best.faults.len();
    let rounds = search.trigger_rounds.entry(item_count).or_default();
    if *rounds == TRIGGER_ROUNDS {
        return Ok(());
    }
    *rounds += 1;
    for index in 0..search.best.faults.len() {
        let fault = &search.best.faults[index];
        let began = search.best_run.began.get(&fault.id).copied();
        let triggers = alternative_triggers(&search.best, fault, began);
        let candidates = triggers.into_iter().map(|at| with_trigger(&search.best, index, at)).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// The plan with another trigger for the fault at `index`.
fn with_trigger(plan: &Plan, index: usize, at: When) -> Plan {
    let mut plan = plan.clone();
    let fault = &mut plan.faults[index];
    let is_waiting_crash = fault.can_have_trigger();
    if is_waiting_crash {
        // Without its deadline, the crash no longer waits for an event, and strikes at `at`.
        fault.until_us = None;
    }
    fault.at = at;
    plan
}

/// Alternative triggers for a fault, simplest first. Crashes prefer a step of the engine, which is more
/// informative than a time and stays valid when times change. `began` is when the fault struck in the best
/// run, if it did.
fn alternative_triggers(plan: &Plan, fault: &Fault, began: Option<SimTime>) -> Vec<When> {
    let mut triggers = Vec::new();
    // The same step without its restriction to one table of the store, at the same or a low count.
    if let When::Step { node, life, step, table: Some(_), count } = fault.at {
        triggers.extend([count, 1, 2, 3].map(|count| When::Step { node, life, step, table: None, count }));
    }
    // For a crash, the steps of each incarnation that it may have ended.
    if let FaultKind::Crash { node, .. } = fault.kind {
        let crashes_node = |other: &&Fault| matches!(&other.kind, FaultKind::Crash { node: crashed, .. } if *crashed == node);
        let incarnations = match fault.at {
            When::Step { .. } => Vec::new(),
            When::Operation { life, .. } | When::Poll { life, .. } => vec![life],
            When::Time { .. } => {
                // Each crash of the node ends one incarnation, so N crashes end the first N.
                let crashes = plan.faults.iter().filter(crashes_node).count();
                (0..).map(Life).take(crashes.min(MAX_INCARNATIONS)).collect()
            }
        };
        triggers.extend(incarnations.into_iter().flat_map(|life| step_triggers(node, life)));
    }
    // The end or the start of a disk operation, instead of its middle.
    if let When::Operation { node, life, operation, phase: Phase::Partly } = fault.at {
        let in_phase = |phase| When::Operation { node, life, operation, phase };
        triggers.extend([Phase::After, Phase::Before].map(in_phase));
    }
    // The time at which the fault struck, unless it is a plain time already.
    let is_in_incarnation = fault.at.life().is_some();
    let is_waiting_crash = fault.can_have_trigger();
    if is_in_incarnation || is_waiting_crash {
        triggers.extend(began.into_iter().flat_map(time_triggers));
    }
    triggers
}

/// The steps of an incarnation to try as the trigger of a crash.
fn step_triggers(node: NodeId, life: Life) -> impl Iterator<Item = When> {
    let at = move |step, count| When::Step { node, life, step, table: None, count };
    (1..=STEP_COUNTS).flat_map(move |count| Step::ALL.iter().map(move |step| at(*step, count)))
}

/// The time at which a fault began, rounded down and up to a microsecond.
fn time_triggers(began: SimTime) -> [When; 2] {
    [began.as_us(), began.0.div_ceil(NS_PER_US)].map(|us| When::Time { us })
}

/// Candidates in which one fault waits for a nearby trigger, or for the time at which it struck in `run`.
pub(super) fn with_shifted_triggers(plan: &Plan, run: &CandidateResult) -> Vec<Plan> {
    let strike_times = |fault: &Fault| run.began.get(&fault.id).copied().into_iter().flat_map(time_triggers);
    let mut candidates = Vec::new();
    // Faults at a numbered operation, poll or step.
    for (index, fault) in plan.faults.iter().enumerate().filter(|(_, fault)| fault.at.life().is_some()) {
        let triggers = nearby(fault.at).chain(strike_times(fault));
        candidates.extend(triggers.map(|at| with_trigger(plan, index, at)));
    }
    // Waiting crashes, at an earlier occurrence of their event or at a plain time.
    for (index, fault) in plan.faults.iter().enumerate() {
        let Some(awaited_event) = plan.trigger(fault) else { continue };
        let lower_counts = (1..awaited_event.count).rev().take(MAX_SHIFT as usize);
        candidates.extend(lower_counts.map(|count| with_trigger_count(plan, fault, count)));
        candidates.extend(strike_times(fault).map(|at| with_trigger(plan, index, at)));
    }
    candidates.extend((0..plan.faults.len()).filter_map(|index| one_operation_earlier(plan, index)));
    candidates
}

/// The plan in which a crash that waits for an event strikes at occurrence number `count` instead.
fn with_trigger_count(plan: &Plan, crash: &Fault, count: u32) -> Plan {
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
    (1..=MAX_SHIFT).flat_map(|shift| [-shift, shift]).filter_map(move |shift| {
        let mut near = at;
        match &mut near {
            When::Time { .. } => return None,
            When::Operation { operation: number, .. } | When::Poll { poll: number, .. } => {
                *number = number.checked_add_signed(shift.into())?;
            }
            When::Step { count, .. } => {
                *count = count.checked_add_signed(shift).filter(|count| *count > 0)?
            }
        }
        Some(near)
    })
}
