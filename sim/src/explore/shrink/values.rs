//! Shrinking passes that make values easier to read: they drop optional values, reset others to their
//! defaults, and round numbers. Also measures plans, with [`Size`] for people and [`Weight`] for the
//! shrinker.
//!
//! A plan is treated as one JSON tree, in which a field's default depends only on its name.

use super::OutOfTime;
use super::search::Search;
use crate::plan::{Fault, FaultKind, Phase, Plan, When};
use crate::protection::Vocabulary;
use crate::units::ActionId;
use serde::Serialize;
use serde_json::{Map, Number, Value};
use std::collections::BTreeSet;

/// Values are simplified only in plans with at most this many actions and faults.
const FEW: usize = 40;

/// Larger numbers of repetitions are only rounded.
const MAX_EXACT_REPETITIONS: i128 = 100_000;

/// The fields by which a replay names a packet of an earlier burst.
const PACKET_NUMBERS: [&str; 2] = ["number", "sequence"];

/// The top-level fields whose values are simplified, in addition to `config`.
const SIMPLIFIED_FIELDS: [&str; 8] =
    ["crypto", "profile", "nodes", "links", "actions", "faults", "quiesce_us", "end_us"];

/// Fields that hold ids or nodes, which other passes handle.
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
    config: Map<String, Value>,
}

impl<'v> Defaults<'v> {
    fn of(plan: &'v Plan) -> Self {
        let vocabulary = plan.protection.vocabulary();
        Self { vocabulary, config: vocabulary.config.fields() }
    }

    /// The default of a field. Objects, and strings without a known default, keep their `value`.
    fn value(&self, field: &str, value: &Value) -> Value {
        let of_protection = self.vocabulary.usual.iter().find(|(name, _)| *name == field);
        let known = of_protection.map(|(_, number)| (*number).into()).or_else(|| world_default(field));
        match value {
            Value::Null | Value::Object(_) => value.clone(),
            Value::String(_) => known.unwrap_or_else(|| value.clone()),
            Value::Bool(_) => known.unwrap_or(Value::Bool(false)),
            Value::Array(_) => Value::Array(Vec::new()),
            Value::Number(_) => known.or_else(|| self.config.get(field).cloned()).unwrap_or_else(|| 0.into()),
        }
    }
}

/// Visits a value and then its descendants, in a fixed order.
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

/// Visits the values under `fields` of a plan, except ids and the node fields in `names`.
fn visit_fields(fields: &[&str], plan: &mut Value, names: &[&str], visit: &mut dyn FnMut(&str, &mut Value)) {
    let skip = |field: &str| ID_FIELDS.contains(&field) || names.contains(&field);
    for field in fields {
        plan.get_mut(field).into_iter().for_each(|value| visit_tree(field, value, &skip, visit));
    }
}

/// Visits every value of a plan that can be simplified.
fn visit_values(plan: &mut Value, vocabulary: &Vocabulary, visit: &mut dyn FnMut(&str, &mut Value)) {
    visit_fields(&SIMPLIFIED_FIELDS, plan, vocabulary.nodes, visit);
    // Skip durations: a shorter period makes a node's periodic work more frequent, and so the run slower.
    let skip = |field: &str| field.ends_with("_us") || field.ends_with("_ms");
    for (field, value) in plan.get_mut("config").and_then(Value::as_object_mut).into_iter().flatten() {
        visit_tree(field, value, &skip, visit);
    }
}

fn tree(plan: &Plan) -> Value {
    serde_json::to_value(plan).expect("a plan serializes to JSON")
}

fn number(value: &Value) -> Option<i128> {
    value.as_number()?.as_i128()
}

/// Makes every value as simple as the failure allows.
pub(super) fn simpler(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    if search.best.actions.len() + search.best.faults.len() > FEW {
        return Ok(());
    }
    reset_groups(search)?;
    simplify_fields(search, |_| true)
}

/// Lowers the number of messages in each burst.
pub(super) fn lower_counts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // A burst cannot become shorter than the number of a packet that is replayed from it.
    simplify_fields(search, |field| PACKET_NUMBERS.contains(&field))?;
    simplify_fields(search, |field| field == "count")
}

/// Applies what an action does to every Nth message to all of them, so that the failure may need fewer messages and no fault.
pub(super) fn shortest_periods(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let mut tree = tree(&search.best);
    visit_fields(&["actions"], &mut tree, &[], &mut |field, value| {
        if field.ends_with("_every") && value.as_u64() > Some(1) {
            *value = 1.into();
        }
    });
    let Some(plan) = parse_tree(&search.best, tree) else { return Ok(()) };
    search.try_any(vec![Plan { faults: Vec::new(), ..plan.clone() }, plan]).map(drop)
}

/// The plan in which replays name the same packets after `removed` earlier ones are gone.
pub(super) fn renumbered(plan: &Plan, removed: u64) -> Option<Plan> {
    let mut tree = tree(plan);
    visit_fields(&["actions"], &mut tree, &[], &mut |field, value| {
        if PACKET_NUMBERS.contains(&field)
            && let Some(lower) = value.as_u64().and_then(|number| number.checked_sub(removed))
        {
            *value = lower.into();
        }
    });
    parse_tree(plan, tree)
}

fn simplify_fields(search: &mut Search<'_>, is_wanted: fn(&str) -> bool) -> Result<(), OutOfTime> {
    let mut required = BTreeSet::new();
    let mut values = values_of(&search.best);
    let mut index = 0;
    while let Some((field, value)) = values.get(index) {
        if is_wanted(field) && simplify_value(search, index, field, value, &mut required)? {
            values = values_of(&search.best);
        }
        index += 1;
    }
    Ok(())
}

/// Tries to drop, reset, lower or round one value. `required` collects the fields that cannot be dropped.
fn simplify_value(
    search: &mut Search<'_>,
    index: usize,
    field: &str,
    value: &Value,
    required: &mut BTreeSet<String>,
) -> Result<bool, OutOfTime> {
    let plan = search.best.clone();
    let default = Defaults::of(&plan).value(field, value);
    let with = |other: &Value| replaced(&plan, index, other);
    let mut candidates = Vec::new();
    if !value.is_null() && !required.contains(field) {
        candidates.extend(with(&Value::Null));
        if candidates.is_empty() {
            required.insert(field.to_owned());
        }
    }
    if default != *value {
        candidates.extend(with(&default));
    }
    if search.try_any(candidates)?.is_some() {
        return Ok(true);
    }
    match (number(value), number(&default)) {
        (Some(value), Some(default)) if !plan.protection.vocabulary().settings.contains(&field) => {
            simplify_number(search, value, default, &|other| with(&Number::from_i128(other)?.into()))
        }
        _ => Ok(false),
    }
}

fn simplify_number(
    search: &mut Search<'_>,
    value: i128,
    default: i128,
    with: &dyn Fn(i128) -> Option<Plan>,
) -> Result<bool, OutOfTime> {
    let (mut lower, rounded_up): (Vec<i128>, Vec<i128>) =
        simpler_than(value, default).into_iter().partition(|other| other.abs() < value.abs());
    lower.sort_by_key(|other| other.abs());
    if default == 1 && value <= MAX_EXACT_REPETITIONS {
        return lower_repetitions(search, value, &lower, with);
    }
    Ok(search.bisect(lower.len(), |index| with(lower[index]))?
        || search.try_any(rounded_up.into_iter().filter_map(with).collect())?.is_some())
}

/// Fewer repetitions make a cheaper run, so the small `lower` values are tried in ascending order before bisecting.
fn lower_repetitions(
    search: &mut Search<'_>,
    value: i128,
    lower: &[i128],
    with: &dyn Fn(i128) -> Option<Plan>,
) -> Result<bool, OutOfTime> {
    let (counts, candidates): (Vec<i128>, Vec<Plan>) = lower
        .iter()
        .filter(|count| **count <= value / 2)
        .filter_map(|count| Some((*count, with(*count)?)))
        .unzip();
    let found = search.try_any(candidates)?;
    let least = counts[..found.unwrap_or(counts.len())].last().map_or(1, |rejected| rejected + 1);
    let accepted = found.map_or(value, |index| counts[index]);
    let between = usize::try_from(accepted - least).unwrap_or(0);
    Ok(search.bisect(between, |index| with(least + index as i128))? || found.is_some())
}

/// Replays fewer packets after each crash, or none if the plan's own replays suffice.
pub(super) fn fewer_recent_replays(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let with = |count| {
        let mut plan = search.best.clone();
        plan.change_crash_model(|model| model.recent_replays = count);
        plan
    };
    search.try_any([0, 1, 2].map(with).into()).map(drop)
}

/// Resets whole groups of values to their defaults.
fn reset_groups(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = &search.best;
    let mut default = Plan { config: plan.protection.vocabulary().config.clone(), ..plan.clone() };
    default.deviations.clear();
    search.try_one(default)?;
    let mut renumbered = search.best.clone();
    renumbered.actions.iter_mut().zip(0..).for_each(|(action, index)| action.id = ActionId(index));
    renumbered.renumber_faults();
    search.try_one(renumbered)?;
    fewer_recent_replays(search)?;
    for group in [&["profile", "nodes", "links"][..], &["profile"], &["nodes"], &["links"]] {
        let plan = &search.best;
        let defaults = Defaults::of(plan);
        let mut tree = tree(plan);
        visit_fields(group, &mut tree, defaults.vocabulary.nodes, &mut |field, value| {
            if !value.is_array() {
                *value = defaults.value(field, value);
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
    visit_values(&mut tree(plan), plan.protection.vocabulary(), &mut |field, value| {
        values.push((field.to_owned(), value.clone()));
    });
    values
}

/// The plan with the value at `index` in [`values_of`] replaced. `None` if the result does not parse.
fn replaced(plan: &Plan, index: usize, by: &Value) -> Option<Plan> {
    let mut tree = tree(plan);
    let mut indices = 0..;
    visit_values(&mut tree, plan.protection.vocabulary(), &mut |_, value| {
        if indices.next() == Some(index) {
            value.clone_from(by);
        }
    });
    parse_tree(plan, tree)
}

/// Parses an edited JSON tree of `plan`.
fn parse_tree(plan: &Plan, tree: Value) -> Option<Plan> {
    let parsed: Plan = serde_json::from_value(tree).ok()?;
    Some(Plan { protection: plan.protection, ..parsed })
}

/// How hard a number is to read. The default costs nothing. Other numbers are ranked by magnitude, then by
/// their significant digits.
fn cost(value: i128, default: i128) -> u64 {
    if value == default {
        return 0;
    }
    let magnitude = value.unsigned_abs();
    let bits = u64::from(u128::BITS - magnitude.leading_zeros());
    let digits = magnitude.to_string().trim_end_matches('0').len();
    1 + 8 * bits + digits as u64 + u64::from(value < 0)
}

/// Candidates that are simpler than `value`, simplest first.
fn simpler_than(value: i128, default: i128) -> Vec<i128> {
    let magnitude = value.unsigned_abs().min(u128::from(u64::MAX)).cast_signed();
    let sign = if value < 0 { -1 } else { 1 };
    let mut found = vec![0, 1, 2, 3, default];
    let mut power = 1;
    while power <= magnitude {
        found.extend([1, 2, 5].map(|digit| sign * digit * power));
        if power * 100 > magnitude {
            // The value itself, rounded down and up to its first digits.
            let down = magnitude / power * power;
            found.extend([sign * down, sign * (down + power)]);
        }
        power *= 10;
    }
    found.extend([sign * (magnitude / 2), sign * (magnitude - 1)]);
    let (before, size) = (cost(value, default), value.unsigned_abs());
    found.retain(|other| {
        let cost = cost(*other, default);
        cost < before || (cost == before && other.unsigned_abs() < size)
    });
    found.sort_unstable_by_key(|other| (cost(*other, default), *other));
    found.dedup();
    found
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
    parts: [usize; 4],
    details: [u64; 3],
}

impl Weight {
    pub(super) fn of(plan: &Plan) -> Self {
        Self { parts: parts(plan), details: details(plan) }
    }

    /// Whether `plan` is lighter than this weight. The expensive `details` are computed only to break a tie.
    pub(super) fn exceeds(&self, plan: &Plan) -> bool {
        let parts = parts(plan);
        self.parts > parts || (self.parts == parts && self.details > details(plan))
    }
}

fn parts(plan: &Plan) -> [usize; 4] {
    [plan.actions.len() + plan.faults.len(), plan.nodes.len(), plan.links.len(), plan.bugs.len()]
}

/// How hard a plan is to read, in decreasing priority: the number of values plus those that differ from their
/// defaults, the total of the repetition counts, and the cost of its numbers.
fn details(plan: &Plan) -> [u64; 3] {
    let moved = plan.actions.iter().zip(0..).filter(|(action, index)| action.id.0 != *index).count()
        + plan.faults.iter().zip(0..).filter(|(fault, index)| fault.id.0 != *index).count();
    let triggers: u64 = plan.faults.iter().map(trigger_cost).sum();
    let defaults = Defaults::of(plan);
    let mut values =
        (moved + plan.deviations.len()) as u64 + triggers + u64::from(plan.crash_model().recent_replays);
    let (mut times, mut digits) = (0_u64, 0);
    visit_values(&mut tree(plan), defaults.vocabulary, &mut |field, value| {
        let default = defaults.value(field, value);
        values += u64::from(!value.is_null());
        match (number(value), number(&default)) {
            (Some(number), Some(default)) => {
                digits += cost(number, default);
                // A count of 0 means "always", so it must not weigh less than 1.
                let happens = value.as_u64().filter(|_| default == 1);
                times = times.saturating_add(happens.map_or(0, |times| times.max(1)));
            }
            _ => values += u64::from(*value != default),
        }
    });
    [values, times, digits]
}

/// The cost of a fault's trigger. A step of the engine is simplest for a crash, and a time for any other
/// fault.
fn trigger_cost(fault: &Fault) -> u64 {
    let is_crash = matches!(fault.kind, FaultKind::Crash { .. });
    match fault.at {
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
        assert_eq!(simpler_than(0, 0), Vec::<i128>::new());
        assert_eq!(simpler_than(1_000, 1_000), Vec::<i128>::new());
        assert_eq!(simpler_than(2, 1), [1, 0]);
        assert!(simpler_than(6, 1).contains(&5), "a count can be lowered by one");
        let of = simpler_than(48_213, 0);
        assert_eq!(of[0], 0);
        for expected in [50_000, 40_000, 48_000, 20_000, 10_000, 1] {
            assert!(of.contains(&expected), "{expected} is not among {of:?}");
        }
        for value in [3, 48_213, -1_234, 1_000_001, i128::from(u64::MAX)] {
            for other in simpler_than(value, 0) {
                assert!(cost(other, 0) <= cost(value, 0) && other != value, "{other} for {value}");
            }
        }
        assert!(simpler_than(-1_234, 0).contains(&-1_000));
    }
}
