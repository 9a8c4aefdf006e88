//! Shrinking passes that make a plan's values easier to read. They drop optional values, reset others to
//! their defaults, and lower or round numbers.
//!
//! Each protection has its own fields, so the passes edit the plan's JSON (`tree`) and know a field only by
//! its name.

use super::OutOfTime;
use super::numbers::{is_repetition_field, simpler_than};
use super::plan_json::{
    Defaults, as_integer, parse_tree, to_tree, values_of, visit_fields, with_value_replaced,
};
use super::search::Search;
use crate::plan::{ClockPlan, Plan};
use crate::sorted::{SharedSort, SortedSet};
use crate::units::ActionId;
use serde_json::{Number, Value};

/// Values are simplified only in plans with at most this many actions and faults, because each value takes
/// several runs.
const MAX_ITEMS_TO_SIMPLIFY: usize = 40;

/// Up to this value, a number of repetitions, such as `count`, is lowered to its exact minimum. Above it,
/// only round numbers are tried.
const MAX_EXACT_REPETITIONS: i128 = 100_000;

/// The fields by which a replay names a packet of an earlier burst.
const PACKET_NUMBERS: [&str; 2] = ["number", "sequence"];

/// Tells `visit_fields` not to skip the fields that hold node ids.
const SKIP_NO_FIELDS: &[&str] = &[];

/// Makes every value as simple as the failure allows.
pub(super) fn simplify_all(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    if search.best.actions.len() + search.best.faults.len() > MAX_ITEMS_TO_SIMPLIFY {
        return Ok(());
    }
    reset_groups(search)?;
    simplify_fields(search, |_| true)
}

/// Lowers the number of messages in each burst.
pub(super) fn lower_counts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // A burst cannot become shorter than the number of a packet that is replayed from it, so lower those
    // numbers first.
    simplify_fields(search, |field| PACKET_NUMBERS.contains(&field))?;
    simplify_fields(search, |field| field == "count")
}

/// Sets each `*_every` field of an action to 1, so that what applied to every Nth message applies to all. The
/// failure may then need fewer messages and no fault.
pub(super) fn set_periods_to_one(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let mut tree = to_tree(&search.best);
    visit_fields(&["actions"], &mut tree, SKIP_NO_FIELDS, &mut |field, value| {
        if field.ends_with("_every") && value.as_u64() > Some(1) {
            *value = 1.into();
        }
    });
    let Some(plan) = parse_tree(&search.best, tree) else { return Ok(()) };
    search.accept_first_failing(vec![Plan { faults: Vec::new(), ..plan.clone() }, plan]).map(drop)
}

/// Lowers the packet numbers in replays by `removed`. Removing an action that sent that many packets
/// renumbers the later ones, and this keeps the replays aimed at them.
pub(super) fn with_lower_packet_numbers(plan: &Plan, removed: u64) -> Option<Plan> {
    let mut tree = to_tree(plan);
    visit_fields(&["actions"], &mut tree, SKIP_NO_FIELDS, &mut |field, value| {
        if PACKET_NUMBERS.contains(&field)
            && let Some(lower) = value.as_u64().and_then(|number| number.checked_sub(removed))
        {
            *value = lower.into();
        }
    });
    parse_tree(plan, tree)
}

/// Simplifies, one at a time, the values whose field name satisfies `is_wanted`.
fn simplify_fields(search: &mut Search<'_>, is_wanted: fn(&str) -> bool) -> Result<(), OutOfTime> {
    let mut required_fields = SortedSet::new();
    let mut values = values_of(&search.best);
    let mut index = 0;
    while let Some((field, value)) = values.get(index) {
        if is_wanted(field) && simplify_value(search, index, field, value, &mut required_fields)? {
            values = values_of(&search.best);
        }
        index += 1;
    }
    Ok(())
}

/// Tries to drop, reset, lower or round the value at `index` in [`values_of`], and returns whether the plan
/// changed. `required_fields` collects the fields that cannot be dropped.
fn simplify_value(
    search: &mut Search<'_>,
    index: usize,
    field: &str,
    value: &Value,
    required_fields: &mut SortedSet<String>,
) -> Result<bool, OutOfTime> {
    let plan = search.best.clone();
    let default = Defaults::for_plan(&plan).default_of(field, value);
    let plan_with = |other: &Value| with_value_replaced(&plan, index, other);
    let mut candidates = Vec::new();
    if !value.is_null() && !required_fields.contains(field) {
        // A null drops the value. If the plan then no longer parses, the field is not optional.
        match plan_with(&Value::Null) {
            Some(without_value) => candidates.push(without_value),
            None => _ = required_fields.insert(field.to_owned()),
        }
    }
    if default != *value {
        candidates.extend(plan_with(&default));
    }
    if search.accept_first_failing(candidates)?.is_some() {
        return Ok(true);
    }
    match (as_integer(value), as_integer(&default)) {
        // A protection's settings may be reset to their defaults, but not lowered.
        (Some(value), Some(default)) if !plan.protection.vocabulary().settings.contains(&field) => {
            simplify_number(search, value, default, &|other| plan_with(&Number::from_i128(other)?.into()))
        }
        _ => Ok(false),
    }
}

/// Tries to lower a number, or else to round it up. `plan_with` builds the plan that has another number.
fn simplify_number(
    search: &mut Search<'_>,
    value: i128,
    default: i128,
    plan_with: &dyn Fn(i128) -> Option<Plan>,
) -> Result<bool, OutOfTime> {
    let (mut lower, rounded_up): (Vec<i128>, Vec<i128>) =
        simpler_than(value, default).into_iter().partition(|other| other.abs() < value.abs());
    lower.order_by_key(|other| other.abs());
    // A field whose default is 1, such as `count`, is assumed to hold a number of repetitions.
    if is_repetition_field(default) && value <= MAX_EXACT_REPETITIONS {
        return lower_repetitions(search, value, &lower, plan_with);
    }
    if search.bisect(lower.len(), |index| plan_with(lower[index]))? {
        return Ok(true);
    }
    let candidates = rounded_up.into_iter().filter_map(plan_with).collect();
    Ok(search.accept_first_failing(candidates)?.is_some())
}

/// Searches for the lowest number of repetitions that still fails. `lower` holds numbers below `value`, in
/// ascending order. Fewer repetitions make a cheaper run, so those up to half of `value` are tried in order
/// before bisecting.
fn lower_repetitions(
    search: &mut Search<'_>,
    value: i128,
    lower: &[i128],
    plan_with: &dyn Fn(i128) -> Option<Plan>,
) -> Result<bool, OutOfTime> {
    let (counts, candidates): (Vec<i128>, Vec<Plan>) = lower
        .iter()
        .filter(|count| **count <= value / 2)
        .filter_map(|count| Some((*count, plan_with(*count)?)))
        .unzip();
    let accepted_index = search.accept_first_failing(candidates)?;
    // The counts before the accepted one were too low to reproduce the failure. Bisect between the highest of
    // those and the lowest count that does reproduce it.
    let too_low = &counts[..accepted_index.unwrap_or(counts.len())];
    let lowest_untried = too_low.last().map_or(1, |count| count + 1);
    let lowest_failing = accepted_index.map_or(value, |index| counts[index]);
    let untried = usize::try_from(lowest_failing - lowest_untried).unwrap_or(0);
    let has_lowered = search.bisect(untried, |index| plan_with(lowest_untried + index as i128))?;
    Ok(has_lowered || accepted_index.is_some())
}

/// Lowers the number of packets that the attacker replays automatically after each crash. It reaches 0 if the
/// plan's replay actions suffice.
pub(super) fn lower_recent_replays(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan_with = |count| {
        let mut plan = search.best.clone();
        plan.crashes.recent_replays = count;
        plan
    };
    search.accept_first_failing([0, 1, 2].map(plan_with).into()).map(drop)
}

/// Removes the errors that each node's clock has from the start.
pub(super) fn correct_clocks(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    for index in 0..search.best.nodes.len() {
        let mut plan = search.best.clone();
        plan.nodes[index].clock = ClockPlan::default();
        search.accept_if_failing(plan)?;
    }
    Ok(())
}

/// Resets whole groups of values to their defaults, which takes fewer runs than resetting each value.
fn reset_groups(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.accept_if_failing(with_default_config(&search.best))?;
    search.accept_if_failing(with_sequential_ids(&search.best))?;
    lower_recent_replays(search)?;
    search.accept_if_failing(Plan { group_machines: Default::default(), ..search.best.clone() })?;
    // Reset the machine profile, the nodes and the links together, and then each alone.
    for fields in [&["profile", "nodes", "links"][..], &["profile"], &["nodes"], &["links"]] {
        let candidate = with_defaults_under(&search.best, fields);
        search.accept_first_failing(candidate.into_iter().collect())?;
    }
    Ok(())
}

/// The plan with the protection's default configuration, and without the plan's own limits on how many
/// deviations are tolerated.
fn with_default_config(plan: &Plan) -> Plan {
    let mut reset = Plan { config: plan.protection.vocabulary().config.clone(), ..plan.clone() };
    reset.deviations.clear();
    reset
}

/// The plan with its actions and its faults numbered from 0.
fn with_sequential_ids(plan: &Plan) -> Plan {
    let mut renumbered = plan.clone();
    renumbered.actions.iter_mut().zip(0..).for_each(|(action, index)| action.id = ActionId(index));
    renumbered.renumber_faults();
    renumbered
}

/// The plan in which every value under the top-level `fields` has its default.
fn with_defaults_under(plan: &Plan, fields: &[&str]) -> Option<Plan> {
    let defaults = Defaults::for_plan(plan);
    let node_fields = plan.protection.vocabulary().nodes;
    let mut tree = to_tree(plan);
    visit_fields(fields, &mut tree, node_fields, &mut |field, value| {
        // The default of an array is empty, so resetting one would remove the nodes or links themselves.
        if !value.is_array() {
            *value = defaults.default_of(field, value);
        }
    });
    parse_tree(plan, tree)
}
