//! Shrinking passes that make values easier to read: they drop optional values, reset others to their
//! defaults, and round numbers. Also measures plans, with [`Size`] for people and [`Weight`] for the
//! shrinker.
//!
//! A plan is treated as one JSON tree, in which a field's default depends only on its name. The protection's
//! [`Vocabulary`] describes the fields that it adds. A number whose default is 1, such as `count`, is taken
//! to be a number of repetitions.
//!
//! `search.best` is the simplest failing plan so far. `search.try_any` runs candidate plans, makes the first
//! one that still fails the new best plan, and returns its index. `search.bisect` does the same for an
//! ordered series of candidates, and returns whether it accepted one. A *pass* is one kind of simplification.

use super::OutOfTime;
use super::search::Search;
use crate::plan::{Fault, FaultKind, Phase, Plan, When};
use crate::protection::Vocabulary;
use crate::sorted::SortedSet;
use crate::units::ActionId;
use serde::Serialize;
use serde_json::{Map, Number, Value};

/// Values are simplified only in plans with at most this many actions and faults.
const MAX_ITEMS_TO_SIMPLIFY: usize = 40;

/// Larger numbers of repetitions are only rounded.
const MAX_EXACT_REPETITIONS: i128 = 100_000;

/// The fields by which a replay names a packet of an earlier burst.
const PACKET_NUMBERS: [&str; 2] = ["number", "sequence"];

/// The top-level fields whose values are simplified, in addition to `config`.
const SIMPLIFIED_FIELDS: [&str; 8] =
    ["crypto", "profile", "nodes", "links", "actions", "faults", "quiesce_us", "end_us"];

/// Fields that hold ids or nodes, which other passes handle. `a` and `b` are the two ends of a link.
const ID_FIELDS: [&str; 6] = ["id", "node", "from", "to", "a", "b"];

/// The defaults of the simulator's own fields, if they are not 0, `false` or empty.
fn world_default(field: &str) -> Option<Value> {
    Some(match field {
        "ordered" => true.into(),
        "crypto" => "keyed-hash".into(),
        "disk" => "strict".into(),
        "death" => "process".into(),
        "fault" => "partition".into(),
        "channels" | "count" => 1.into(),
        "cores" | "factor" => 2.into(),
        "per_mille" | "latency_us" | "bytes_per_s" => 1_000.into(),
        "metadata_ns" => 15_000.into(),
        "transfer_ns" => 8_000.into(),
        "flush_ns" => 300_000.into(),
        "flush_directory_ns" => 350_000.into(),
        "signature_ns" | "handler_ns" => 20_000.into(),
        "verification_ns" => 53_000.into(),
        "hash_kib_ns" => 2_500.into(),
        "code_kib_ns" => 600.into(),
        _ => return None,
    })
}

/// The default values of a plan's fields.
struct Defaults<'v> {
    vocabulary: &'v Vocabulary,
    /// The protection's default configuration.
    config: Map<String, Value>,
}

impl<'v> Defaults<'v> {
    fn of(plan: &'v Plan) -> Self {
        let vocabulary = plan.protection.vocabulary();
        Self { vocabulary, config: vocabulary.config.fields() }
    }

    /// The default of a field. Objects, and strings without a known default, keep their `value`.
    fn default_of(&self, field: &str, value: &Value) -> Value {
        // `usual` lists the protection's defaults that are not 0.
        let protection_default = self.vocabulary.usual.iter().find(|(name, _)| *name == field);
        let known = protection_default.map(|(_, number)| (*number).into()).or_else(|| world_default(field));
        match value {
            Value::Null | Value::Object(_) => value.clone(),
            Value::String(_) => known.unwrap_or_else(|| value.clone()),
            Value::Bool(_) => known.unwrap_or(Value::Bool(false)),
            Value::Array(_) => Value::Array(Vec::new()),
            Value::Number(_) => known.or_else(|| self.config.get(field).cloned()).unwrap_or_else(|| 0.into()),
        }
    }
}

/// Calls `visit` with a value and the name of its field, and then with its descendants in a fixed order.
/// Descendants in fields that `skip` selects are left out.
fn visit_tree(
    field: &str,
    value: &mut Value,
    skip: &dyn Fn(&str) -> bool,
    visit: &mut dyn FnMut(&str, &mut Value),
) {
    visit(field, value);
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| visit_tree(field, item, skip, visit)),
        Value::Object(fields) => {
            for (field, value) in fields.iter_mut().filter(|(field, _)| !skip(field)) {
                visit_tree(field, value, skip, visit);
            }
        }
        _ => {}
    }
}

/// Visits the values under `fields` of a plan, except ids and `node_fields`.
fn visit_fields(
    fields: &[&str],
    plan: &mut Value,
    node_fields: &[&str],
    visit: &mut dyn FnMut(&str, &mut Value),
) {
    let skip = |field: &str| ID_FIELDS.contains(&field) || node_fields.contains(&field);
    for field in fields {
        plan.get_mut(field).into_iter().for_each(|value| visit_tree(field, value, &skip, visit));
    }
}

/// Visits every value of a plan that can be simplified.
fn visit_values(plan: &mut Value, vocabulary: &Vocabulary, visit: &mut dyn FnMut(&str, &mut Value)) {
    // `vocabulary.nodes` names the protection's own fields that hold node ids.
    visit_fields(&SIMPLIFIED_FIELDS, plan, vocabulary.nodes, visit);
    // Skip durations: a shorter period makes a node's periodic work more frequent, and so the run slower.
    let skip = |field: &str| field.ends_with("_us") || field.ends_with("_ms");
    for (field, value) in plan.get_mut("config").and_then(Value::as_object_mut).into_iter().flatten() {
        visit_tree(field, value, &skip, visit);
    }
}

fn to_tree(plan: &Plan) -> Value {
    serde_json::to_value(plan).expect("a plan serializes to JSON")
}

fn as_integer(value: &Value) -> Option<i128> {
    value.as_number()?.as_i128()
}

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
    visit_fields(&["actions"], &mut tree, &[], &mut |field, value| {
        if field.ends_with("_every") && value.as_u64() > Some(1) {
            *value = 1.into();
        }
    });
    let Some(plan) = parse_tree(&search.best, tree) else { return Ok(()) };
    search.try_any(vec![Plan { faults: Vec::new(), ..plan.clone() }, plan]).map(drop)
}

/// The plan in which replays name the same packets after `removed` earlier packets are gone.
pub(super) fn with_lower_packet_numbers(plan: &Plan, removed: u64) -> Option<Plan> {
    let mut tree = to_tree(plan);
    visit_fields(&["actions"], &mut tree, &[], &mut |field, value| {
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
    let default = Defaults::of(&plan).default_of(field, value);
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
    if search.try_any(candidates)?.is_some() {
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
    lower.sort_by_key(|other| other.abs());
    let is_repetition_count = default == 1;
    if is_repetition_count && value <= MAX_EXACT_REPETITIONS {
        return lower_repetitions(search, value, &lower, plan_with);
    }
    if search.bisect(lower.len(), |index| plan_with(lower[index]))? {
        return Ok(true);
    }
    let candidates = rounded_up.into_iter().filter_map(plan_with).collect();
    Ok(search.try_any(candidates)?.is_some())
}

/// Searches for the lowest number of repetitions that still fails. Fewer repetitions make a cheaper run, so
/// the small `lower` values are tried in ascending order before bisecting.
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
    let accepted_index = search.try_any(candidates)?;
    // The counts before the accepted one were too low to reproduce the failure. Bisect between the highest of
    // those and the lowest count that does reproduce it.
    let too_low = &counts[..accepted_index.unwrap_or(counts.len())];
    let lowest_untried = too_low.last().map_or(1, |count| count + 1);
    let lowest_failing = accepted_index.map_or(value, |index| counts[index]);
    let untried = usize::try_from(lowest_failing - lowest_untried).unwrap_or(0);
    let has_lowered = search.bisect(untried, |index| plan_with(lowest_untried + index as i128))?;
    Ok(has_lowered || accepted_index.is_some())
}

/// Replays fewer packets after each crash, or none if the plan's own replays suffice.
pub(super) fn lower_recent_replays(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan_with = |count| {
        let mut plan = search.best.clone();
        plan.change_crash_model(|model| model.recent_replays = count);
        plan
    };
    search.try_any([0, 1, 2].map(plan_with).into()).map(drop)
}

/// Resets whole groups of values to their defaults: the configuration with the ceilings of tolerated
/// deviations, the ids, the replays after a crash, and the machines and links.
fn reset_groups(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = &search.best;
    let mut default = Plan { config: plan.protection.vocabulary().config.clone(), ..plan.clone() };
    default.deviations.clear();
    search.try_one(default)?;

    let mut renumbered = search.best.clone();
    renumbered.actions.iter_mut().zip(0..).for_each(|(action, index)| action.id = ActionId(index));
    renumbered.renumber_faults();
    search.try_one(renumbered)?;

    lower_recent_replays(search)?;

    // Reset the machine profile, the nodes and the links together, and then each alone.
    for group in [&["profile", "nodes", "links"][..], &["profile"], &["nodes"], &["links"]] {
        let plan = &search.best;
        let defaults = Defaults::of(plan);
        let mut tree = to_tree(plan);
        visit_fields(group, &mut tree, defaults.vocabulary.nodes, &mut |field, value| {
            // The default of an array is empty, so resetting one would remove the nodes or links themselves.
            if !value.is_array() {
                *value = defaults.default_of(field, value);
            }
        });
        let candidate = parse_tree(plan, tree);
        search.try_any(candidate.into_iter().collect())?;
    }
    Ok(())
}

/// Every value of a plan that can be simplified, with the name of its field.
fn values_of(plan: &Plan) -> Vec<(String, Value)> {
    let mut values = Vec::new();
    visit_values(&mut to_tree(plan), plan.protection.vocabulary(), &mut |field, value| {
        values.push((field.to_owned(), value.clone()));
    });
    values
}

/// The plan with the value at `index` in [`values_of`] replaced. `None` if the result does not parse.
fn with_value_replaced(plan: &Plan, index: usize, replacement: &Value) -> Option<Plan> {
    let mut tree = to_tree(plan);
    let mut current_index = 0;
    visit_values(&mut tree, plan.protection.vocabulary(), &mut |_, value| {
        if current_index == index {
            value.clone_from(replacement);
        }
        current_index += 1;
    });
    parse_tree(plan, tree)
}

/// Parses an edited JSON tree of `plan`.
fn parse_tree(plan: &Plan, tree: Value) -> Option<Plan> {
    let parsed: Plan = serde_json::from_value(tree).ok()?;
    Some(Plan { protection: plan.protection, ..parsed })
}

/// The cost of each bit of a number's magnitude. For comparison, a significant decimal digit costs 1.
const COST_PER_BIT: u64 = 8;

/// How hard a number is to read. The default costs nothing. Other numbers are ranked by magnitude, then by
/// their significant digits.
fn cost(value: i128, default: i128) -> u64 {
    if value == default {
        return 0;
    }
    let magnitude = value.unsigned_abs();
    let bits = u64::from(u128::BITS - magnitude.leading_zeros());
    let significant_digits = magnitude.to_string().trim_end_matches('0').len() as u64;
    let minus_sign = u64::from(value < 0);
    1 + COST_PER_BIT * bits + significant_digits + minus_sign
}

/// Candidates that are simpler than `value`, simplest first.
fn simpler_than(value: i128, default: i128) -> Vec<i128> {
    let magnitude = value.unsigned_abs().min(u128::from(u64::MAX)).cast_signed();
    let sign = if value < 0 { -1 } else { 1 };
    let mut candidates = vec![0, 1, 2, 3, default];
    let mut power_of_ten = 1;
    while power_of_ten <= magnitude {
        candidates.extend([1, 2, 5].map(|digit| sign * digit * power_of_ten));
        if power_of_ten * 100 > magnitude {
            // The value itself, rounded down and up to its first one or two digits.
            let rounded_down = magnitude / power_of_ten * power_of_ten;
            candidates.extend([sign * rounded_down, sign * (rounded_down + power_of_ten)]);
        }
        power_of_ten *= 10;
    }
    candidates.extend([sign * (magnitude / 2), sign * (magnitude - 1)]);
    let value_cost = cost(value, default);
    candidates.retain(|other| {
        let other_cost = cost(*other, default);
        other_cost < value_cost || (other_cost == value_cost && other.unsigned_abs() < value.unsigned_abs())
    });
    candidates.sort_unstable_by_key(|other| (cost(*other, default), *other));
    candidates.dedup();
    candidates
}

/// The size of a plan, as shown in reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Size {
    /// The number of actions.
    pub actions: usize,
    /// The number of messages that they send, not counting copies.
    pub messages: u64,
    /// The number of faults.
    pub faults: usize,
    /// The number of nodes.
    pub nodes: usize,
    /// Simulated time that it covers, in microseconds.
    pub covered_us: u64,
}

impl Size {
    /// The size of a plan.
    pub fn of(plan: &Plan) -> Self {
        Self {
            actions: plan.actions.len(),
            messages: plan.actions.iter().map(|action| action.act.number("count")).sum(),
            faults: plan.faults.len(),
            nodes: plan.nodes.len(),
            covered_us: plan.end_us,
        }
    }
}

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
    /// The number of values, plus the non-numeric ones that differ from their defaults, plus penalties for
    /// ids out of sequence, deviations, triggers and replays after a crash.
    values: u64,
    /// The total of the repetition counts.
    repetitions: u64,
    /// The total [`cost`] of the numbers.
    numbers: u64,
}

fn detail_costs(plan: &Plan) -> DetailCosts {
    let ids_out_of_sequence =
        plan.actions.iter().zip(0..).filter(|(action, index)| action.id.0 != *index).count()
            + plan.faults.iter().zip(0..).filter(|(fault, index)| fault.id.0 != *index).count();
    let triggers: u64 = plan.faults.iter().map(trigger_cost).sum();
    let recent_replays = u64::from(plan.crash_model().recent_replays);
    let penalties = (ids_out_of_sequence + plan.deviations.len()) as u64 + triggers + recent_replays;
    let mut costs = DetailCosts { values: penalties, repetitions: 0, numbers: 0 };
    let defaults = Defaults::of(plan);
    visit_values(&mut to_tree(plan), defaults.vocabulary, &mut |field, value| {
        let default = defaults.default_of(field, value);
        costs.values += u64::from(!value.is_null());
        match (as_integer(value), as_integer(&default)) {
            (Some(number), Some(default)) => {
                costs.numbers += cost(number, default);
                let is_repetition_count = default == 1;
                if is_repetition_count && let Some(count) = value.as_u64() {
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

/// The cost of a fault's trigger, counted as a number of extra values in the plan. A crash is easiest to
/// understand if it strikes at a step of the engine, and any other fault if it starts at a time. Operation
/// and poll numbers mean little to a reader, so they cost more.
fn trigger_cost(fault: &Fault) -> u64 {
    let is_crash = matches!(fault.kind, FaultKind::Crash { .. });
    match fault.at {
        // A crash with both a start time and a deadline can strike at any time between them, so the plan does
        // not show the reader when it happens.
        When::Time { .. } if fault.can_have_trigger() => 25,
        When::Time { .. } if is_crash => 14,
        When::Time { .. } => 0,
        When::Step { .. } if is_crash => 0,
        When::Step { .. } => 10,
        When::Operation { phase, .. } => 20 + u64::from(phase == Phase::Partly),
        When::Poll { .. } => 30,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simpler_values_come_simplest_first() {
        // The arguments are a value and its default. Nothing is simpler than the default.
        assert_eq!(simpler_than(0, 0), Vec::<i128>::new());
        assert_eq!(simpler_than(1_000, 1_000), Vec::<i128>::new());
        assert_eq!(simpler_than(2, 1), [1, 0]);
        assert!(simpler_than(6, 1).contains(&5), "a count can be lowered by one");

        // The default comes first, followed by round numbers below and above the value.
        let simpler_values = simpler_than(48_213, 0);
        assert_eq!(simpler_values[0], 0);
        for expected in [50_000, 40_000, 48_000, 20_000, 10_000, 1] {
            assert!(simpler_values.contains(&expected), "{expected} is not among {simpler_values:?}");
        }

        // No candidate costs more than the value, whatever its size or sign.
        for value in [3, 48_213, -1_234, 1_000_001, i128::from(u64::MAX)] {
            for other in simpler_than(value, 0) {
                assert!(cost(other, 0) <= cost(value, 0) && other != value, "{other} for {value}");
            }
        }
        assert!(simpler_than(-1_234, 0).contains(&-1_000));
    }
}
