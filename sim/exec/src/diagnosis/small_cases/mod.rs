//! Cuts a failing plan down to the message that its violation is about.
//!
//! Every run boots real processes, so a search that removes one item at a time is slow. The *incident* shows
//! which requests mattered and when, which is usually enough to write the minimal case directly. A copy of a
//! packet becomes a race or a replay at the observed time, whatever attack delivered it, and faults are
//! selected by their spans.
//!
//! Each case is only a guess until it has been run.

mod builder;
mod interruptions;
mod workers;

use super::evidence::{Diagnosis, follows_fault, is_stall};
use crate::command::ExternalProgram;
use builder::{Arrivals, CaseBuilder};
use groundhog_core::explore::shrink::{Hints, without_unused_nodes};
use groundhog_core::outcome::{Outcome, Violation};
use groundhog_core::plan::{Action, ClockPlan, Entry, FaultKind, Plan};
use groundhog_core::program::attacks::ReplaySelection;
use groundhog_core::program::attacks::forgeries::SignatureDefect;
use groundhog_core::program::attacks::tampering::Order;
use groundhog_core::program::{Act, Authentic, Burst, Judge, drills};
use groundhog_core::units::{ActionId, NodeId};

/// The time between two steps of a case that must not overlap, if the first takes no time.
const PAUSE_US: u64 = 50_000;

/// The number of seeds for a case that depends on chance: on the order of calls, or on what a crash loses.
const ATTEMPTS: u64 = 4;

const FAR_AHEAD: u64 = 1_000_000;

/// Simpler plans that may show the same violation.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SmallCases {
    /// The message and one later replay of it, with no race and no fault. `None` unless the message was
    /// accepted twice.
    pub plain_replay: Option<Plan>,
    /// The same with a second replay, because refusing the first may be what makes a program forget.
    pub repeated_replay: Option<Plan>,
    /// The whole plan without its faults, but with the replays that followed its crashes. `None` if no fault preceded the violation.
    pub without_faults: Option<Plan>,
    /// Where shrinking should start.
    pub hints: Hints,
}

impl SmallCases {
    /// Builds the cases for a violation in a run of `plan`.
    pub fn new(plan: &Plan, outcome: &Outcome, violation: &Violation, diagnosis: &Diagnosis) -> Self {
        let mut cases = Self::default();
        if follows_fault(plan, outcome, violation.at) {
            let mut calm = without_faults(plan.clone());
            calm.actions.retain(|action| !is_stall(action));
            keep_replays_of_crashes(&mut calm, plan, outcome);
            cases.without_faults = Some(calm);
        }
        cases.hints.may_end_early = !diagnosis.story.is_empty()
            || diagnosis.incident.is_some_and(|incident| incident.earlier.is_some());
        cases.hints.small_cases = drill_cases(plan, violation);
        let Some(incident) = diagnosis.incident else {
            let alone = first_message_alone(plan);
            if violation.invariant == Authentic::ID {
                // An effect is known to be a forgery's only if no genuine packet has its number.
                cases
                    .hints
                    .small_cases
                    .splice(..0, alone.iter().flat_map(|case| with_forgeries(case, FAR_AHEAD)));
            }
            cases.hints.small_cases.extend(alone);
            return cases;
        };
        let Some(builder) = CaseBuilder::new(plan, outcome, incident, diagnosis) else { return cases };
        // A drill sends messages that the shrinker does not count.
        cases.hints.needs_message = !drills::is_drill(builder.send);
        let message_cases = match incident.earlier {
            Some(earlier) => {
                cases.plain_replay = Some(without_unused_nodes(&builder.plain_replay(earlier)));
                cases.repeated_replay = Some(without_unused_nodes(&builder.repeated_replay(earlier)));
                builder.repetition_cases(earlier)
            }
            None => builder.refusal_cases(),
        };
        cases.hints.small_cases.splice(..0, after_sender_ahead(plan, builder.send));
        cases.hints.small_cases.splice(..0, message_cases);
        cases
    }
}

/// Adds to `calm` the replays that each crash of `plan` brought with it.
fn keep_replays_of_crashes(calm: &mut Plan, plan: &Plan, outcome: &Outcome) {
    let selection = ReplaySelection::latest(plan.crashes.recent_replays);
    for fault in &plan.faults {
        if let FaultKind::Crash { node, .. } = fault.kind
            && let Some(span) = outcome.fault_spans.iter().find(|span| span.fault == fault.id)
            && selection.latest > 0
            && plan.protection.server(plan) != Some(node)
        {
            let id = ActionId(calm.actions.iter().map(|action| action.id.0 + 1).max().unwrap_or(0));
            let at_us = span.until.as_us().min(plan.end_us);
            calm.actions.push(Action { id, at_us, node, act: Entry::of(&Act::ReplayAccepted(selection)) });
        }
    }
}

/// For a program that fails whatever it is asked.
pub(super) fn first_message_alone(plan: &Plan) -> Option<Plan> {
    let send = plan.actions.iter().find_map(|action| {
        let Ok(Act::Send(burst)) = action.act.read() else { return None };
        Some(Action { act: Entry::of(&Act::Send(Burst { count: 1, ..burst })), ..action.clone() })
    })?;
    let end_us = send.at_us + PAUSE_US;
    Some(ended_at(without_faults(Plan { actions: vec![send], ..plan.clone() }), end_us))
}

/// Precedes the first message of `case` with an attack on its receiver.
fn with_attack(case: &Plan, attack: impl FnOnce(NodeId) -> Act) -> Option<Plan> {
    let send = case.actions.first()?;
    let Ok(Act::Send(Burst { to, .. })) = send.act.read() else { return None };
    let attack = Action { id: ActionId(0), act: Entry::of(&attack(to)), ..send.clone() };
    Some(Plan { actions: vec![attack, Action { id: ActionId(1), ..send.clone() }], ..case.clone() })
}

/// A case for each kind of forgery whose number is higher by `ahead`.
fn with_forgeries(case: &Plan, ahead: u64) -> Vec<Plan> {
    let defects =
        if ExternalProgram::http().is_some() { &SignatureDefect::ALL[..] } else { &[SignatureDefect::Wrong] };
    defects
        .iter()
        .filter_map(|&signature| {
            with_attack(case, |to| Act::Forge { to, ahead, signature, order: Order::Before })
        })
        .collect()
}

/// The message of a sender that is ahead, and then that of `send` if it came later.
fn after_sender_ahead(plan: &Plan, send: &Action) -> Option<Plan> {
    let is_ahead = |action: &&Action| matches!(action.act.read(), Ok(Act::SendAhead { .. }));
    let ahead = plan.actions.iter().find(is_ahead).filter(|ahead| ahead.at_us < send.at_us)?;
    let actions = vec![ahead.clone(), send.clone()];
    Some(ended_at(without_faults(Plan { actions, ..plan.clone() }), send.at_us + PAUSE_US))
}

/// For a violation after the faults have ended: a stall alone, and then with the probe that follows it.
fn drill_cases(plan: &Plan, violation: &Violation) -> Vec<Plan> {
    let Some(stall) = plan.actions.iter().position(is_stall) else { return Vec::new() };
    if violation.at.as_us() < plan.quiesce_us {
        return Vec::new();
    }
    let case = |actions: &[Action]| {
        let mut case = without_faults(Plan { actions: actions.to_vec(), ..plan.clone() });
        for (action, at_us) in case.actions.iter_mut().zip(PAUSE_US..) {
            action.at_us = at_us;
        }
        case.quiesce_us = 0;
        ended_at(case, 2 * PAUSE_US)
    };
    let mut cases = vec![case(&plan.actions[stall..=stall]), case(&plan.actions[stall..])];
    // A client that connects lazily must have a connection before it can lose one.
    let probes_and_stall: Vec<Action> =
        plan.actions.iter().filter(|action| drills::is_drill(action)).cloned().collect();
    cases.push(case(&probes_and_stall));
    cases
}

fn without_faults(mut plan: Plan) -> Plan {
    plan.faults.clear();
    plan.drop_unused_triggers();
    for node in &mut plan.nodes {
        node.clock = ClockPlan::default();
    }
    plan
}

fn with_several_seeds(plan: Plan) -> impl Iterator<Item = Plan> {
    (0..ATTEMPTS).map(move |attempt| Plan { seed: plan.seed.wrapping_add(attempt), ..plan.clone() })
}

/// Ends a plan and its faults by `end_us`.
fn ended_at(mut plan: Plan, end_us: u64) -> Plan {
    plan.end_us = end_us;
    plan.quiesce_us = plan.quiesce_us.min(end_us);
    for fault in &mut plan.faults {
        fault.until_us = fault.until_us.map(|until_us| until_us.min(end_us));
    }
    plan.drop_unused_triggers();
    plan
}
