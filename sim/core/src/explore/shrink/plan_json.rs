//! Treats a plan as one JSON tree, so that the shrinker can simplify the fields of any protection, and weigh
//! how far a plan is from the simplest one.
//!
//! The functions here visit the values that may be simplified. The shrinker moves each towards its *default*,
//! which is an unremarkable value for a field of that name, so that only the values that matter stand out in
//! a minimal case.

use crate::plan::{Plan, fragment};
use crate::protection::Vocabulary;
use serde_json::{Map, Value};

/// The top-level fields whose values are simplified, in addition to `config`.
const SIMPLIFIED_FIELDS: [&str; 8] =
    ["crypto", "profile", "nodes", "links", "actions", "faults", "quiesce_us", "end_us"];

/// Fields that hold ids or nodes, which other passes handle. `a` and `b` are the two ends of a link.
const ID_FIELDS: [&str; 6] = ["id", "node", "from", "to", "a", "b"];

/// The defaults of the simulator's own fields, if they are not 0, `false` or empty. A string is the plainest
/// variant of its enum, and the fields that end in `_ns` are ordinary timings of a disk and a processor.
fn simulator_default(field: &str) -> Option<Value> {
    Some(match field {
        "ordered" => true.into(),
        "crypto" => "keyed-hash".into(),
        "disk" => "strict".into(),
        "death" => "process".into(),
        // This is a link fault. In a disk or clock fault it does not parse, so the edit is discarded.
        "fault" => "partition".into(),
        "channels" | "count" => 1.into(),
        // A slow processor's `factor` must be at least 2.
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
pub(super) struct Defaults<'v> {
    vocabulary: &'v Vocabulary,
    /// The protection's default configuration.
    config: Map<String, Value>,
}

impl<'v> Defaults<'v> {
    pub(super) fn for_plan(plan: &'v Plan) -> Self {
        let vocabulary = plan.protection.vocabulary();
        Self { vocabulary, config: vocabulary.config.fields() }
    }

    /// The default of a field. Objects, and strings without a known default, keep their `value`.
    pub(super) fn default_of(&self, field: &str, value: &Value) -> Value {
        let protection_default = self.vocabulary.usual.iter().find(|(name, _)| *name == field);
        let known =
            protection_default.map(|(_, number)| (*number).into()).or_else(|| simulator_default(field));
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

/// Visits the values under the top-level `fields` of a plan. Skips ids, and `node_fields`: the protection's
/// own fields that hold node ids, which `Vocabulary::nodes` lists.
pub(super) fn visit_fields(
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
pub(super) fn visit_values(
    plan: &mut Value,
    vocabulary: &Vocabulary,
    visit: &mut dyn FnMut(&str, &mut Value),
) {
    visit_fields(&SIMPLIFIED_FIELDS, plan, vocabulary.nodes, visit);
    // Skip the durations nested in a field of `config`: a shorter period makes a node's periodic work more
    // frequent, and so the run slower.
    let skip = |field: &str| field.ends_with("_us") || field.ends_with("_ms");
    for (field, value) in plan.get_mut("config").and_then(Value::as_object_mut).into_iter().flatten() {
        visit_tree(field, value, &skip, visit);
    }
}

pub(super) fn to_tree(plan: &Plan) -> Value {
    serde_json::to_value(plan).expect("a plan serializes to JSON")
}

pub(super) fn as_integer(value: &Value) -> Option<i128> {
    value.as_number()?.as_i128()
}

/// Every value of a plan that can be simplified, with the name of its field.
pub(super) fn values_of(plan: &Plan) -> Vec<(String, Value)> {
    let mut values = Vec::new();
    visit_values(&mut to_tree(plan), plan.protection.vocabulary(), &mut |field, value| {
        values.push((field.to_owned(), value.clone()));
    });
    values
}

/// The plan with the value at `index` in [`values_of`] replaced. `None` if the result does not parse.
pub(super) fn with_value_replaced(plan: &Plan, index: usize, replacement: &Value) -> Option<Plan> {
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

pub(super) fn parse_tree(plan: &Plan, tree: Value) -> Option<Plan> {
    let parsed: Plan = fragment::from_value(&tree).ok()?;
    // JSON holds only the protection's id, which resolves only to a registered protection. Keep the original.
    Some(Plan { protection: plan.protection, ..parsed })
}
