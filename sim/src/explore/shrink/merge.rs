//! Shrinking passes that merge two actions into one burst. A burst is an action that repeats `count` times,
//! `every_us` apart.

use super::nodes::of_action;
use super::search::Search;
use super::{OutOfTime, times};
use crate::plan::{Action, Entry, Plan};

/// The maximum number of bursts to pair up. Larger plans are reduced by removal first.
const MAX_BURSTS: usize = 24;

/// Merges pairs of bursts of one kind among the same nodes.
pub(super) fn bursts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    loop {
        let plan = &search.best;
        let is_burst = |index: &usize| plan.actions[*index].act.number("count") > 0;
        let bursts: Vec<usize> = (0..plan.actions.len()).filter(is_burst).take(MAX_BURSTS).collect();
        let pairs = bursts.iter().flat_map(|first| bursts.iter().map(move |second| (*first, *second)));
        let mut candidates: Vec<Plan> =
            pairs.flat_map(|(first, second)| merged(plan, first, second)).collect();
        if search.has_tight_times() {
            candidates.extend(candidates.iter().map(times::slower).collect::<Vec<_>>());
        }
        if search.try_any(candidates)?.is_none() {
            return Ok(());
        }
    }
}

/// Replaces an action that is not a burst, such as a replay, with one more message of an earlier burst of its node.
pub(super) fn into_bursts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = &search.best;
    if plan.actions.len() > MAX_BURSTS {
        return Ok(());
    }
    let indices = || 0..plan.actions.len();
    let candidates =
        indices().flat_map(|burst| indices().filter_map(move |other| extended(plan, burst, other))).collect();
    search.try_any(candidates).map(drop)
}

fn extended(plan: &Plan, burst_index: usize, other_index: usize) -> Option<Plan> {
    let burst = &plan.actions[burst_index];
    let other = &plan.actions[other_index];
    if other.node != burst.node || other.act.number("count") > 0 {
        return None;
    }
    let count = burst.act.number("count");
    let mut fields = burst.act.fields();
    *fields.get_mut("every_us")? = other.at_us.checked_sub(burst.at_us)?.checked_div(count)?.into();
    *fields.get_mut("count")? = count.checked_add(1)?.into();
    let mut plan = plan.clone();
    plan.actions[burst_index].act = Entry::of(&fields);
    plan.actions.remove(other_index);
    Some(plan)
}

/// Candidates in which the burst at index `first` absorbs the one at `second`, with several intervals between
/// messages. Numeric fields that both have take the larger value.
fn merged(plan: &Plan, first: usize, second: usize) -> Vec<Plan> {
    let (one, other) = (&plan.actions[first], &plan.actions[second]);
    if first == second || one.at_us > other.at_us || one.node != other.node {
        return Vec::new();
    }
    let (mut burst, more) = (one.act.fields(), other.act.fields());
    if burst.get("do") != more.get("do") || of_action(plan, one) != of_action(plan, other) {
        return Vec::new();
    }
    let count = one.act.number("count");
    let apart_us = (other.at_us - one.at_us) / count;
    for (field, value) in burst.iter_mut().filter(|(_, value)| value.is_u64()) {
        if let Some(more) = more.get(field).filter(|more| more.as_u64() > value.as_u64()) {
            value.clone_from(more);
        }
    }
    burst.insert("count".to_owned(), count.saturating_add(other.act.number("count")).into());
    let every = [apart_us, one.act.number("every_us"), other.act.number("every_us"), 0];
    let merged = every.into_iter().map(|every_us| {
        burst.entry("every_us").and_modify(|value| *value = every_us.into());
        let mut plan = plan.clone();
        plan.actions[first] = Action { act: Entry::of(&burst), ..one.clone() };
        plan.actions.remove(second);
        plan
    });
    merged.collect()
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use super::*;
    use crate::plan::Crypto;
    use crate::protections::streams::workload::benchmark_plans;
    use serde_json::json;

    #[test]
    fn bursts_with_only_a_count_are_merged() {
        let mut plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        let burst = Action { act: Entry::of(&json!({"count": 2})), ..plan.actions[0].clone() };
        plan.actions = vec![burst.clone(), burst];
        let merged = merged(&plan, 0, 1);
        assert_eq!(merged[0].actions.len(), 1);
        assert_eq!(merged[0].actions[0].act, Entry::of(&json!({"count": 4})));
    }
}
