//! Decides which of two plans is simpler, so that the shrinker can tell whether an edit is progress.
//!
//! The plan with fewer *parts*, such as actions and nodes, is simpler. If the counts are equal, the plan
//! whose *details* are easier to read is simpler. The details are the values in the plan's JSON form.

use super::numbers::{cost, is_repetition_field};
use super::plan_json::{Defaults, as_integer, to_tree, visit_values};
use crate::plan::{Fault, FaultKind, Phase, Plan, When};

/// The measure that shrinking minimises. A lighter plan is simpler to read. Every accepted step reduces the
/// weight, which is bounded below, so shrinking terminates.
#[derive(Clone, Copy, Debug)]
pub(super) struct Weight {
    parts: PartCounts,
    details: DetailCosts,
}

impl Weight {
    pub(super) fn of(plan: &Plan) -> Self {
        Self { parts: part_counts(plan), details: detail_costs(plan) }
    }

    /// Whether `plan` is lighter than this weight. The expensive `details` are computed only to break a tie.
    pub(super) fn is_heavier_than(&self, plan: &Plan) -> bool {
        let parts = part_counts(plan);
        self.parts > parts || (self.parts == parts && self.details > detail_costs(plan))
    }
}

/// How many parts a plan has. The fields are compared in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PartCounts {
    actions_and_faults: usize,
    nodes: usize,
    links: usize,
    bugs: usize,
}

fn part_counts(plan: &Plan) -> PartCounts {
    PartCounts {
        actions_and_faults: plan.actions.len() + plan.faults.len(),
        nodes: plan.nodes.len(),
        links: plan.links.len(),
        bugs: plan.bugs.len(),
    }
}

/// How hard a plan's values are to read. The fields are compared in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct DetailCosts {
    /// How much there is to read. Each value that is not null counts 1, and a non-numeric value that differs
    /// from its default counts 1 more. The result of `penalties` is added to that.
    values: u64,
    /// The sum of the fields that specify how often something happens, such as an action's `count`.
    repetitions: u64,
    /// The total [`cost`] of the numbers. A default costs nothing, and small or round numbers cost little.
    numbers: u64,
}

/// The cost of features that make a plan harder to follow, counted as a number of extra values. They are ids
/// out of sequence, deviation ceilings, the triggers of faults, and replays after a crash.
fn penalties(plan: &Plan) -> u64 {
    let ids_out_of_sequence =
        plan.actions.iter().zip(0..).filter(|(action, index)| action.id.0 != *index).count()
            + plan.faults.iter().zip(0..).filter(|(fault, index)| fault.id.0 != *index).count();
    let triggers: u64 = plan.faults.iter().map(trigger_cost).sum();
    let replays_after_crash = u64::from(plan.crashes.recent_replays);
    (ids_out_of_sequence + plan.deviations.len()) as u64 + triggers + replays_after_crash
}

fn detail_costs(plan: &Plan) -> DetailCosts {
    let mut costs = DetailCosts { values: penalties(plan), repetitions: 0, numbers: 0 };
    let defaults = Defaults::for_plan(plan);
    visit_values(&mut to_tree(plan), plan.protection.vocabulary(), &mut |field, value| {
        let default = defaults.default_of(field, value);
        costs.values += u64::from(!value.is_null());
        match (as_integer(value), as_integer(&default)) {
            (Some(number), Some(default)) => {
                costs.numbers += cost(number, default);
                // Repetition fields are recognised by their default, which is 1.
                if is_repetition_field(default)
                    && let Some(count) = value.as_u64()
                {
                    // A `count` of 0 can mean "without limit". That is not fewer repetitions than 1, so the
                    // shrinker must not see it as progress.
                    costs.repetitions = costs.repetitions.saturating_add(count.max(1));
                }
            }
            _ => costs.values += u64::from(*value != default),
        }
    });
    costs
}

/// The cost of a fault's trigger, counted as a number of extra values. A crash is easiest to understand if it
/// strikes at a step of the engine, and any other fault if it starts at a time. Operation and poll numbers
/// mean little to a reader, so they cost more.
///
/// The costs are far apart so that a plainer trigger still wins if it needs a few more values in the JSON.
fn trigger_cost(fault: &Fault) -> u64 {
    let is_crash = matches!(fault.kind, FaultKind::Crash { .. });
    match fault.at {
        // This crash waits for an event between its start time and a deadline, so the plan does not show
        // when it strikes.
        When::Time { .. } if fault.can_have_trigger() => 25,
        When::Time { .. } if is_crash => 14,
        When::Time { .. } => 0,
        When::Step { .. } if is_crash => 0,
        When::Step { .. } => 10,
        // An operation that takes effect only in part is slightly harder to follow.
        When::Operation { phase, .. } => 20 + u64::from(phase == Phase::Partly),
        When::Result { .. } | When::Poll { .. } => 30,
    }
}
