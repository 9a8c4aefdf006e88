//! Shrinking passes that merge two actions into one burst.
//!
//! Each protection defines its own actions, so the passes edit an action's JSON (`Action::act`).

use super::node_ids::nodes_of_action;
use super::search::Search;
use super::{OutOfTime, times};
use crate::plan::{Action, Entry, Plan};
use serde_json::{Map, Value};

/// The maximum number of actions that a pass pairs up, because the candidates grow quadratically. Larger
/// plans are reduced by removal first.
const MAX_PAIRED_ACTIONS: usize = 24;

fn is_burst(action: &Action) -> bool {
    action.act.common().count > 0
}

/// Merges pairs of bursts of one kind among the same nodes, until no merge keeps the failure.
pub(super) fn merge_bursts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    loop {
        let plan = &search.best;
        let burst_indices: Vec<usize> = (0..plan.actions.len())
            .filter(|index| is_burst(&plan.actions[*index]))
            .take(MAX_PAIRED_ACTIONS)
            .collect();
        let mut candidates = Vec::new();
        for &earlier in &burst_indices {
            for &later in &burst_indices {
                candidates.extend(merge_candidates(plan, earlier, later));
            }
        }
        // A merge can delay messages. If the plan's times have been minimised, they leave no room for that,
        // so also try each candidate with its times doubled.
        if search.has_tight_times() {
            let slower: Vec<Plan> = candidates.iter().map(times::with_doubled_times).collect();
            candidates.extend(slower);
        }
        if search.accept_first_failing(candidates)?.is_none() {
            return Ok(());
        }
    }
}

/// Replaces an action that is not a burst, such as a replay, with one more message of an earlier burst of its
/// node.
pub(super) fn absorb_into_bursts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = &search.best;
    if plan.actions.len() > MAX_PAIRED_ACTIONS {
        return Ok(());
    }
    let mut candidates = Vec::new();
    for burst_index in 0..plan.actions.len() {
        for other_index in 0..plan.actions.len() {
            candidates.extend(with_action_absorbed(plan, burst_index, other_index));
        }
    }
    search.accept_first_failing(candidates).map(drop)
}

/// The plan without the action at `other_index`, in which the burst sends one more message at that action's
/// time. `None` unless the two are a burst and a later single action of the same node.
fn with_action_absorbed(plan: &Plan, burst_index: usize, other_index: usize) -> Option<Plan> {
    let burst = &plan.actions[burst_index];
    let other = &plan.actions[other_index];
    if other.node != burst.node || is_burst(other) {
        return None;
    }
    let count = burst.act.common().count;
    // Stretch the burst, so that its new last message falls on the other action's time.
    let every_us = other.at_us.checked_sub(burst.at_us)?.checked_div(count)?;
    let mut fields = burst.act.fields();
    *fields.get_mut("every_us")? = every_us.into();
    *fields.get_mut("count")? = count.checked_add(1)?.into();
    let mut plan = plan.clone();
    plan.actions[burst_index].act = Entry::of(&fields);
    plan.actions.remove(other_index);
    Some(plan)
}

/// Candidates in which the earlier burst absorbs the later one, with several intervals between messages.
/// Numeric fields that both have take the larger value. Empty if the bursts cannot be merged.
fn merge_candidates(plan: &Plan, earlier_index: usize, later_index: usize) -> Vec<Plan> {
    let earlier = &plan.actions[earlier_index];
    let later = &plan.actions[later_index];
    if earlier_index == later_index || earlier.at_us > later.at_us || earlier.node != later.node {
        return Vec::new();
    }
    let mut fields = earlier.act.fields();
    let later_fields = later.act.fields();
    let is_same_kind = fields.get("do") == later_fields.get("do");
    if !is_same_kind || nodes_of_action(plan, earlier) != nodes_of_action(plan, later) {
        return Vec::new();
    }
    raise_numbers(&mut fields, &later_fields);
    let earlier_count = earlier.act.common().count;
    fields.insert("count".to_owned(), earlier_count.saturating_add(later.act.common().count).into());

    // With this interval, the absorbed messages start when the later burst did.
    let bridging_us = (later.at_us - earlier.at_us) / earlier_count;
    let intervals_us = [bridging_us, earlier.act.common().every_us, later.act.common().every_us, 0];
    let candidates = intervals_us.into_iter().map(|every_us| {
        fields.entry("every_us").and_modify(|value| *value = every_us.into());
        let mut plan = plan.clone();
        plan.actions[earlier_index] = Action { act: Entry::of(&fields), ..earlier.clone() };
        plan.actions.remove(later_index);
        plan
    });
    candidates.collect()
}

/// Raises each number in `fields` to the same field's value in `other_fields`, if that is larger.
fn raise_numbers(fields: &mut Map<String, Value>, other_fields: &Map<String, Value>) {
    for (field, value) in fields.iter_mut().filter(|(_, value)| value.is_u64()) {
        if let Some(other_value) = other_fields.get(field)
            && other_value.as_u64() > value.as_u64()
        {
            value.clone_from(other_value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;
    use serde_json::json;

    #[test]
    fn bursts_with_only_a_count_are_merged() {
        // Any valid plan will do, because its actions are replaced with two bursts of two messages.
        let mut plan = samples::plan();
        let burst = Action { act: Entry::of(&json!({"count": 2})), ..plan.actions[0].clone() };
        plan.actions = vec![burst.clone(), burst];
        let candidates = merge_candidates(&plan, 0, 1);
        assert_eq!(candidates[0].actions.len(), 1);
        assert_eq!(candidates[0].actions[0].act, Entry::of(&json!({"count": 4})));
    }
}
