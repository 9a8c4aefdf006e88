//! Values that are easier to read: what may be missing is dropped, and the rest is as usual, or a rounder number. And how
//! large a plan is: as people read it, and as the shrinker weighs it.
//!
//! Promise: a plan is one tree of values here. What is usual depends on the name of a field alone.

use super::Over;
use super::search::Search;
use crate::plan::{Fault, FaultKind, Phase, Plan, When};
use crate::protection::Vocabulary;
use crate::units::ActionId;
use serde::Serialize;
use serde_json::{Map, Number, Value};
use std::collections::BTreeSet;

/// Plans with more actions and faults than this are cut first.
const FEW: usize = 40;

/// Larger numbers of repetitions are only rounded.
const MAX_EXACT_REPETITIONS: i128 = 100_000;

/// The fields by which a replay names a packet of an earlier burst.
const PACKET_NUMBERS: [&str; 2] = ["number", "sequence"];

/// What of a plan is made simpler value by value, beside its limits.
const WALKED: [&str; 8] =
    ["crypto", "profile", "nodes", "links", "actions", "faults", "quiesce_us", "end_us"];

/// Fields of the world that name a node, and ids: others see to these.
const NAMES: [&str; 6] = ["id", "node", "from", "to", "a", "b"];

/// What fields of the world are where nothing is special about them, if that is not 0, `false` or empty.
fn usual_of_world(field: &str) -> Option<Value> {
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

/// What the fields of a plan are where nothing is special about them.
struct Usual<'v> {
    vocabulary: &'v Vocabulary,
    config: Map<String, Value>,
}

impl<'v> Usual<'v> {
    fn of(plan: &'v Plan) -> Self {
        let vocabulary = plan.protection.vocabulary();
        Self { vocabulary, config: vocabulary.config.fields() }
    }

    /// What a field would be. Text that is nothing in particular is left as it is, and so is what holds others.
    fn value(&self, field: &str, value: &Value) -> Value {
        let of_protection = self.vocabulary.usual.iter().find(|(name, _)| *name == field);
        let known = of_protection.map(|(_, number)| (*number).into()).or_else(|| usual_of_world(field));
        match value {
            Value::Null | Value::Object(_) => value.clone(),
            Value::String(_) => known.unwrap_or_else(|| value.clone()),
            Value::Bool(_) => known.unwrap_or(Value::Bool(false)),
            Value::Array(_) => Value::Array(Vec::new()),
            Value::Number(_) => known.or_else(|| self.config.get(field).cloned()).unwrap_or_else(|| 0.into()),
        }
    }
}

/// Shows a value, and then those that it holds, always in the same order.
fn within(
    field: &str,
    value: &mut Value,
    skip: &dyn Fn(&str) -> bool,
    visit: &mut dyn FnMut(&str, &mut Value),
) {
    visit(field, value);
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| within(field, item, skip, visit)),
        Value::Object(fields) => {
            for (field, value) in fields.iter_mut().filter(|(field, _)| !skip(field)) {
                within(field, value, skip, visit);
            }
        }
        _ => {}
    }
}

/// Shows every value in some fields of a plan that may be another one.
fn each_in(fields: &[&str], plan: &mut Value, names: &[&str], visit: &mut dyn FnMut(&str, &mut Value)) {
    let skip = |field: &str| NAMES.contains(&field) || names.contains(&field);
    for field in fields {
        plan.get_mut(field).into_iter().for_each(|value| within(field, value, &skip, visit));
    }
}

/// Shows every value of a plan that may be another one.
fn each(plan: &mut Value, vocabulary: &Vocabulary, visit: &mut dyn FnMut(&str, &mut Value)) {
    each_in(&WALKED, plan, vocabulary.nodes, visit);
    // What is done all the time at a node is done more often where its time is shorter, and the run takes longer.
    let skip = |field: &str| field.ends_with("_us") || field.ends_with("_ms");
    for (field, value) in plan.get_mut("config").and_then(Value::as_object_mut).into_iter().flatten() {
        within(field, value, &skip, visit);
    }
}

fn tree(plan: &Plan) -> Value {
    serde_json::to_value(plan).expect("a plan has a form in JSON")
}

fn number(value: &Value) -> Option<i128> {
    value.as_number()?.as_i128()
}

/// Makes every value as simple as the failure allows.
pub(super) fn simpler(search: &mut Search<'_>) -> Result<(), Over> {
    if search.best.actions.len() + search.best.faults.len() > FEW {
        return Ok(());
    }
    reset_groups(search)?;
    simplify_fields(search, |_| true)
}

/// Lowers the number of messages in each burst.
pub(super) fn lower_counts(search: &mut Search<'_>) -> Result<(), Over> {
    // A burst cannot become shorter than the number of a packet that is replayed from it.
    simplify_fields(search, |field| PACKET_NUMBERS.contains(&field))?;
    simplify_fields(search, |field| field == "count")
}

/// Applies what an action does to every Nth message to all of them, so that the failure may need fewer messages and no fault.
pub(super) fn shortest_periods(search: &mut Search<'_>) -> Result<(), Over> {
    let mut tree = tree(&search.best);
    each_in(&["actions"], &mut tree, &[], &mut |field, value| {
        if field.ends_with("_every") && value.as_u64() > Some(1) {
            *value = 1.into();
        }
    });
    let Some(plan) = read(&search.best, tree) else { return Ok(()) };
    search.try_any(vec![Plan { faults: Vec::new(), ..plan.clone() }, plan]).map(drop)
}

/// The plan in which replays name the same packets after `removed` earlier ones are gone.
pub(super) fn renumbered(plan: &Plan, removed: u64) -> Option<Plan> {
    let mut tree = tree(plan);
    each_in(&["actions"], &mut tree, &[], &mut |field, value| {
        if PACKET_NUMBERS.contains(&field)
            && let Some(lower) = value.as_u64().and_then(|number| number.checked_sub(removed))
        {
            *value = lower.into();
        }
    });
    read(plan, tree)
}

fn simplify_fields(search: &mut Search<'_>, is_wanted: fn(&str) -> bool) -> Result<(), Over> {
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
) -> Result<bool, Over> {
    let plan = search.best.clone();
    let usual = Usual::of(&plan).value(field, value);
    let with = |other: &Value| replaced(&plan, index, other);
    let mut candidates = Vec::new();
    if !value.is_null() && !required.contains(field) {
        candidates.extend(with(&Value::Null));
        if candidates.is_empty() {
            required.insert(field.to_owned());
        }
    }
    if usual != *value {
        candidates.extend(with(&usual));
    }
    if search.try_any(candidates)?.is_some() {
        return Ok(true);
    }
    match (number(value), number(&usual)) {
        (Some(value), Some(usual)) if !plan.protection.vocabulary().settings.contains(&field) => {
            simplify_number(search, value, usual, &|other| with(&Number::from_i128(other)?.into()))
        }
        _ => Ok(false),
    }
}

fn simplify_number(
    search: &mut Search<'_>,
    value: i128,
    usual: i128,
    with: &dyn Fn(i128) -> Option<Plan>,
) -> Result<bool, Over> {
    let (mut lower, rounded_up): (Vec<i128>, Vec<i128>) =
        simpler_than(value, usual).into_iter().partition(|other| other.abs() < value.abs());
    lower.sort_by_key(|other| other.abs());
    if usual == 1 && value <= MAX_EXACT_REPETITIONS {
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
) -> Result<bool, Over> {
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
pub(super) fn fewer_recent_replays(search: &mut Search<'_>) -> Result<(), Over> {
    let with = |count| {
        let mut plan = search.best.clone();
        plan.change_crash_model(|model| model.recent_replays = count);
        plan
    };
    search.try_any([0, 1, 2].map(with).into()).map(drop)
}

/// Resets whole groups of values to their defaults.
fn reset_groups(search: &mut Search<'_>) -> Result<(), Over> {
    let plan = &search.best;
    let mut usual = Plan { config: plan.protection.vocabulary().config.clone(), ..plan.clone() };
    usual.deviations.clear();
    search.try_one(usual)?;
    let mut places = search.best.clone();
    places.actions.iter_mut().zip(0..).for_each(|(action, place)| action.id = ActionId(place));
    places.renumber_faults();
    search.try_one(places)?;
    fewer_recent_replays(search)?;
    for sorts in [&["profile", "nodes", "links"][..], &["profile"], &["nodes"], &["links"]] {
        let plan = &search.best;
        let (usual, mut tree) = (Usual::of(plan), tree(plan));
        each_in(sorts, &mut tree, usual.vocabulary.nodes, &mut |field, value| {
            if !value.is_array() {
                *value = usual.value(field, value);
            }
        });
        let candidate = read(plan, tree);
        search.try_any(candidate.into_iter().collect())?;
    }
    Ok(())
}

/// Every value of a plan that may be another one, with its field.
fn values_of(plan: &Plan) -> Vec<(String, Value)> {
    let mut values = Vec::new();
    each(&mut tree(plan), plan.protection.vocabulary(), &mut |field, value| {
        values.push((field.to_owned(), value.clone()));
    });
    values
}

/// The plan with another value at a place among these; `None` where it can have no such value.
fn replaced(plan: &Plan, place: usize, by: &Value) -> Option<Plan> {
    let (mut tree, mut places) = (tree(plan), 0..);
    each(&mut tree, plan.protection.vocabulary(), &mut |_, value| {
        if places.next() == Some(place) {
            value.clone_from(by);
        }
    });
    read(plan, tree)
}

/// A candidate for a plan, from its tree.
fn read(plan: &Plan, tree: Value) -> Option<Plan> {
    let read: Plan = serde_json::from_value(tree).ok()?;
    Some(Plan { protection: plan.protection, ..read })
}

/// How hard a number is to read: nothing where it is what it always is, else by its length, then by its digits before
/// the trailing zeros.
fn cost(value: i128, usual: i128) -> u64 {
    if value == usual {
        return 0;
    }
    let magnitude = value.unsigned_abs();
    let bits = u64::from(u128::BITS - magnitude.leading_zeros());
    let digits = magnitude.to_string().trim_end_matches('0').len();
    1 + 8 * bits + digits as u64 + u64::from(value < 0)
}

/// Every value that may be simpler than one, simplest first.
fn simpler_than(value: i128, usual: i128) -> Vec<i128> {
    let magnitude = value.unsigned_abs().min(u128::from(u64::MAX)).cast_signed();
    let sign = if value < 0 { -1 } else { 1 };
    let mut found = vec![0, 1, 2, 3, usual];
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
    let (before, size) = (cost(value, usual), value.unsigned_abs());
    found.retain(|other| {
        let cost = cost(*other, usual);
        cost < before || (cost == before && other.unsigned_abs() < size)
    });
    found.sort_unstable_by_key(|other| (cost(*other, usual), *other));
    found.dedup();
    found
}

/// How large a plan is, for people.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Size {
    /// Its actions.
    pub actions: usize,
    /// What they send, copies not counted.
    pub messages: u64,
    /// Its faults.
    pub faults: usize,
    /// Its nodes.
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

/// What a step must make less of: a lighter plan is simpler to read. Since every accepted step makes it less, and it cannot
/// become less for ever, shrinking ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Weight {
    parts: [usize; 4],
    details: [u64; 3],
}

impl Weight {
    pub(super) fn of(plan: &Plan) -> Self {
        Self { parts: parts(plan), details: details(plan) }
    }

    /// Whether the plan is lighter. What takes long to find out seldom decides.
    pub(super) fn exceeds(&self, plan: &Plan) -> bool {
        let parts = parts(plan);
        self.parts > parts || (self.parts == parts && self.details > details(plan))
    }
}

fn parts(plan: &Plan) -> [usize; 4] {
    [plan.actions.len() + plan.faults.len(), plan.nodes.len(), plan.links.len(), plan.bugs.len()]
}

/// How hard a plan is to read: how much stands in it and what of that is not as usual, how often things happen that usually
/// happen once, and how long its numbers are.
fn details(plan: &Plan) -> [u64; 3] {
    let moved = plan.actions.iter().zip(0..).filter(|(action, place)| action.id.0 != *place).count()
        + plan.faults.iter().zip(0..).filter(|(fault, place)| fault.id.0 != *place).count();
    let triggers: u64 = plan.faults.iter().map(trigger).sum();
    let usual = Usual::of(plan);
    let mut things =
        (moved + plan.deviations.len()) as u64 + triggers + u64::from(plan.crash_model().recent_replays);
    let (mut times, mut digits) = (0_u64, 0);
    each(&mut tree(plan), usual.vocabulary, &mut |field, value| {
        let usual = usual.value(field, value);
        things += u64::from(!value.is_null());
        match (number(value), number(&usual)) {
            (Some(number), Some(usual)) => {
                digits += cost(number, usual);
                // Where 0 says "always", that is no fewer times than once.
                let happens = value.as_u64().filter(|_| usual == 1);
                times = times.saturating_add(happens.map_or(0, |times| times.max(1)));
            }
            _ => things += u64::from(*value != usual),
        }
    });
    [things, times, digits]
}

/// A death is simplest where it is told by what its node was doing, anything else where it is told by a time.
fn trigger(fault: &Fault) -> u64 {
    let is_death = matches!(fault.kind, FaultKind::Crash { .. });
    match fault.at {
        When::Time { .. } if fault.can_have_trigger() => 25,
        When::Time { .. } if is_death => 14,
        When::Time { .. } => 0,
        When::Step { .. } if is_death => 0,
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
        assert!(simpler_than(6, 1).contains(&5), "a count of things is less by one");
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
