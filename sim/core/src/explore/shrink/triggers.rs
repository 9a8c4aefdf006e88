//! Changes when a plan's faults strike, to make a minimal case easier to read and to help it shrink further.
//!
//! A fault's *trigger* is its field `at`: a time, or the Nth disk operation, task poll or step in one
//! incarnation of a node.
//!
//! An operation or poll number means nothing to a reader, so `simplify_triggers` replaces it with a step or a
//! time. Removing earlier work changes these numbers, so `with_shifted_triggers` proposes nearby ones.
//!
//! A *waiting crash* starts to wait at the time in `at`, and strikes at the Nth occurrence of its *awaited
//! event* before the deadline `until_us`. The plan's crash model stores that event.

use super::search::Search;
use super::times::NS_PER_US;
use super::{CandidateResult, OutOfTime};
use crate::plan::crash_model::Trigger;
use crate::plan::{Fault, FaultKind, Phase, Plan, When};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::Step;

/// Only the first occurrences of each step, up to this number, are tried as the trigger of a crash.
const MAX_STEP_OCCURRENCE: u32 = 3;

/// The maximum number of incarnations in which to look for a step that can replace a crash's time.
const MAX_INCARNATIONS: usize = 4;

/// How far the number in a trigger is shifted after something before it has been removed.
const MAX_SHIFT: i32 = 4;

/// How often `simplify_triggers` runs while the number of actions and faults stays the same. A round is
/// expensive, because a crash has dozens of possible triggers. Two rounds allow one before `shorten_gaps`
/// changes the plan's times, and one after.
const TRIGGER_ROUNDS: u32 = 2;

/// Tries simpler triggers for every fault of `search.best`, the smallest failing plan so far.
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
        search.accept_first_failing(candidates)?;
    }
    Ok(())
}

/// The plan with another trigger for the fault at `index`.
fn with_trigger(plan: &Plan, index: usize, at: When) -> Plan {
    let mut plan = plan.clone();
    let fault = &mut plan.faults[index];
    if is_waiting_crash(fault) {
        // Without its deadline, the crash no longer waits for an event, and strikes at `at`.
        fault.until_us = None;
    }
    fault.at = at;
    plan
}

/// Alternative triggers for a fault, simplest first. Crashes prefer a step of the engine, which is more
/// informative than a time and stays valid when times change. `began` is when the fault struck in the run
/// of `plan`, if it did.
fn alternative_triggers(plan: &Plan, fault: &Fault, began: Option<SimTime>) -> Vec<When> {
    let mut triggers = Vec::new();
    // The same step in any table of the store. Its number may then differ, so also try the first three.
    if let When::Step { node, life, step, table: Some(_), count } = fault.at {
        triggers.extend([count, 1, 2, 3].map(|count| When::Step { node, life, step, table: None, count }));
    }
    if let FaultKind::Crash { node, .. } = fault.kind {
        let incarnations = incarnations_to_search(plan, node, fault.at);
        triggers.extend(incarnations.into_iter().flat_map(|life| step_triggers(node, life)));
    }
    // The end or the start of a disk operation, instead of its middle.
    if let When::Operation { node, life, operation, phase: Phase::Partly } = fault.at {
        let in_phase = |phase| When::Operation { node, life, operation, phase };
        triggers.extend([Phase::After, Phase::Before].map(in_phase));
    }
    // The time at which the fault struck, unless it is a plain time already.
    if is_numbered(fault.at) || is_waiting_crash(fault) {
        triggers.extend(began.into_iter().flat_map(time_triggers));
    }
    triggers
}

/// The incarnations of `node` in which to look for a step that can replace the trigger of its crash.
fn incarnations_to_search(plan: &Plan, node: NodeId, trigger: When) -> Vec<Life> {
    match trigger {
        // The trigger is a step already.
        When::Step { .. } => Vec::new(),
        When::Operation { life, .. } | When::Result { life, .. } | When::Poll { life, .. } => vec![life],
        When::Time { .. } => {
            // Each crash of the node ends one incarnation, so N crashes end the first N.
            let crash_count = plan.faults.iter().filter(|fault| is_crash_of(fault, node)).count();
            (0..).map(Life).take(crash_count.min(MAX_INCARNATIONS)).collect()
        }
    }
}

/// Whether a trigger is a numbered operation, poll or step, rather than a time.
fn is_numbered(trigger: When) -> bool {
    trigger.life().is_some()
}

fn is_waiting_crash(fault: &Fault) -> bool {
    // In `Fault::can_have_trigger` and `Plan::trigger`, "trigger" means the awaited event and not `at`.
    fault.can_have_trigger()
}

fn is_crash_of(fault: &Fault, node: NodeId) -> bool {
    matches!(fault.kind, FaultKind::Crash { node: crashed, .. } if crashed == node)
}

/// The steps of an incarnation to try as the trigger of a crash.
fn step_triggers(node: NodeId, life: Life) -> impl Iterator<Item = When> {
    let at = move |step, count| When::Step { node, life, step, table: None, count };
    (1..=MAX_STEP_OCCURRENCE).flat_map(move |count| Step::ALL.iter().map(move |step| at(*step, count)))
}

/// The time at which a fault began, rounded down and up to a microsecond.
fn time_triggers(began: SimTime) -> [When; 2] {
    [began.as_us(), began.0.div_ceil(NS_PER_US)].map(|us| When::Time { us })
}

/// Candidates in which one fault moves to a nearby trigger, or to the time at which it struck in `run`.
pub(super) fn with_shifted_triggers(plan: &Plan, run: &CandidateResult) -> Vec<Plan> {
    let strike_times = |fault: &Fault| run.began.get(&fault.id).copied().into_iter().flat_map(time_triggers);
    let mut candidates = Vec::new();
    for (index, fault) in plan.faults.iter().enumerate().filter(|(_, fault)| is_numbered(fault.at)) {
        let triggers = nearby(fault.at).chain(strike_times(fault));
        candidates.extend(triggers.map(|at| with_trigger(plan, index, at)));
    }
    // Waiting crashes, at an earlier occurrence of their event or at a plain time.
    for (index, fault) in plan.faults.iter().enumerate() {
        let Some(awaited_event) = plan.trigger(fault) else { continue };
        let lower_counts = (1..awaited_event.count).rev().take(MAX_SHIFT as usize);
        candidates.extend(
            lower_counts.map(|count| with_awaited_event(plan, index, Trigger { count, ..awaited_event })),
        );
        candidates.extend(strike_times(fault).map(|at| with_trigger(plan, index, at)));
    }
    candidates.extend((0..plan.faults.len()).filter_map(|index| one_operation_earlier(plan, index)));
    candidates
}

/// The plan in which the crash at `index` waits for another event.
fn with_awaited_event(plan: &Plan, index: usize, event: Trigger) -> Plan {
    let mut plan = plan.clone();
    plan.faults[index].trigger = Some(event);
    plan
}

/// The plan in which the disk fault at `index` strikes one operation earlier, by skipping one fewer. Returns
/// `None` for another kind of fault, or for one that skips nothing.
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
            When::Operation { operation: number, .. }
            | When::Result { number, .. }
            | When::Poll { poll: number, .. } => {
                *number = number.checked_add_signed(shift.into())?;
            }
            When::Step { count, .. } => {
                *count = count.checked_add_signed(shift).filter(|count| *count > 0)?
            }
        }
        Some(near)
    })
}
