//! Checks that the published schema of `summary.json` lists exactly the fields that are written.

use crate::samples::{
    coverage_targets, failing_outcome, passing_outcome, run_totals, sample_plan, scenario_facts,
    with_run_report,
};
use groundhog_core::plan::swarm::Level;
use groundhog_reports::requirement::{RequirementResult, Standing};
use groundhog_reports::{Exit, Failure, Part, Report, Totals, summary};
use groundhog_sim::figures::{Figure, Shape};
use groundhog_sim::outcome::{Cut, FaultSpan, Outcome};
use groundhog_sim::units::{FaultId, SimTime};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

const SCHEMA: &str = include_str!("../../../docs/summary.schema.json");

/// Validates the subset of JSON Schema that our schema uses, and records which properties occurred.
struct Validator<'s> {
    root: &'s Value,
    /// The addresses, within `root`, of the schemas of the properties that some value had.
    used_properties: BTreeSet<*const Value>,
}

impl<'s> Validator<'s> {
    /// Describes each place where `value` violates `schema`.
    fn errors(&mut self, schema: &'s Value, value: &Value, path: &str) -> Vec<String> {
        let mut errors = Vec::new();
        for (keyword, constraint) in schema.as_object().expect("a schema is an object") {
            let is_satisfied = match keyword.as_str() {
                "$ref" => {
                    let name = constraint
                        .as_str()
                        .and_then(|name| name.strip_prefix('#'))
                        .expect("a reference points into this file");
                    errors.extend(self.errors(
                        self.root.pointer(name).expect("the reference exists"),
                        value,
                        path,
                    ));
                    true
                }
                "const" => constraint == value,
                "enum" => constraint.as_array().is_some_and(|alternatives| alternatives.contains(value)),
                "type" => match constraint.as_array() {
                    Some(types) => types.iter().any(|type_name| has_type(type_name, value)),
                    None => has_type(constraint, value),
                },
                "minimum" => value.is_null() || value.as_u64() >= constraint.as_u64(),
                "required" => {
                    let mut names = constraint.as_array().into_iter().flatten().filter_map(Value::as_str);
                    names.all(|name| value.get(name).is_some())
                }
                "items" => {
                    let items = value.as_array().into_iter().flatten();
                    items.for_each(|item| errors.extend(self.errors(constraint, item, path)));
                    true
                }
                // The arm for `additionalProperties` checks these too.
                "properties" => true,
                "additionalProperties" => {
                    for (name, field) in value.as_object().into_iter().flatten() {
                        let property_schema = schema["properties"].get(name);
                        let path = format!("{path}/{name}");
                        self.used_properties.extend(property_schema.map(std::ptr::from_ref));
                        // Other fields are allowed only if `additionalProperties` is a schema, and not
                        // `false`.
                        let fallback_schema = constraint.is_object().then_some(constraint);
                        match property_schema.or(fallback_schema) {
                            Some(constraint) => errors.extend(self.errors(constraint, field, &path)),
                            None => errors.push(format!("{path}: is not in the schema")),
                        }
                    }
                    true
                }
                "oneOf" => {
                    let alternatives = constraint.as_array().into_iter().flatten();
                    alternatives
                        .filter(|alternative| self.errors(alternative, value, path).is_empty())
                        .count()
                        == 1
                }
                "description" => true,
                keyword => panic!("{keyword} is not read here"),
            };
            if !is_satisfied {
                errors.push(format!("{path}: {keyword} {constraint} does not hold for {value:.80}"));
            }
        }
        errors
    }

    /// The paths of the properties in `schema`, at any depth, that no validated value had.
    fn unused_properties(&self, schema: &'s Value, path: &str) -> Vec<String> {
        let mut unused = Vec::new();
        for (name, part) in schema.as_object().into_iter().flatten() {
            unused.extend(self.unused_properties(part, &format!("{path}/{name}")));
        }
        for (name, property) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
            if !self.used_properties.contains(&std::ptr::from_ref(property)) {
                unused.push(format!("{path}/{name}"));
            }
        }
        unused
    }
}

fn has_type(type_name: &Value, value: &Value) -> bool {
    match type_name.as_str().expect("a type is a word") {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "boolean" => value.is_boolean(),
        "null" => value.is_null(),
        "integer" => value.is_u64(),
        type_name => panic!("{type_name} is not read here"),
    }
}

/// The summaries of a run and of a campaign, which together have every field.
fn summaries() -> [String; 2] {
    let failure =
        Failure::new(Exit::Broken, "streams/at-most-once", "twice").detail("minimal case", "1 action");
    let failure = failure
        .detail(Failure::PLAN, "a message\na crash")
        .detail("settings", "nodes 2")
        .detail("scenario file", "format = 1")
        .detail(Failure::CAUSE, "a lost rename")
        .detail(Failure::LOST, "a write")
        .detail(Failure::STDERR, "a warning")
        .detail("first violated", "commit/release");
    let some_text = |text: &str| Some(text.to_owned());
    let failures = [Failure {
        see: some_text("report.html"),
        keep: some_text("corpus add"),
        repeat: some_text("replay"),
        ..failure
    }];
    let mut plan = sample_plan("crash-mid-batch", 7);
    plan.swarm = [("crashes".to_owned(), Level::Heavy)].into_iter().collect();
    // A burst that outlasts the plan is reported as adjusted.
    let burst = serde_json::json!({"id": 0, "at_us": 0, "node": 0, "count": 5, "every_us": plan.end_us});
    plan.actions.push(serde_json::from_value(burst).expect("it is an action"));
    let mut outcome = failing_outcome(7);
    // Only one of the planned faults strikes, which is a harmless adjustment.
    let crash = |id| serde_json::json!({"id": id, "at": {"time_us": 1}, "kind": "crash", "node": 0, "death": "power", "down_us": 0});
    plan.faults = [0, 1].map(|id| serde_json::from_value(crash(id)).expect("it is a fault")).into();
    let at = SimTime(1_000);
    let label = "a crash".to_owned();
    outcome.fault_spans =
        vec![FaultSpan { fault: FaultId(0), kind: "power-failure", label, from: at, until: at }];
    let no_replays = Shape::Counts([("replays", 0)].into());
    outcome.figures.insert("tried", Figure::new("Attacks and faults tried", "times", no_replays));
    let requirements = &[RequirementResult::new("crash-mid-batch", "p99<1s", "2 ms", Standing::Met)];
    let run =
        with_run_report(&plan, &outcome, &failures, |report| summary(&Report { requirements, ..*report }));
    let mut totals = Totals::new("crash-mid-batch");
    totals.add(run_totals(&plan, &outcome));
    totals.add(run_totals(&plan, &Outcome { cut: Some(Cut::Interrupted), ..passing_outcome(8) }));
    let campaign = Report {
        command: "groundhog run all",
        requirements,
        real: Duration::ZERO,
        scenarios: &[scenario_facts(totals, coverage_targets())],
        parts: &[Part { what: "regression cases", passed: 56, of: 57, verdict: Exit::Broken }],
        failures: &failures,
        exit: Exit::Broken,
        run: None,
        trace: None,
        ..Report::default()
    };
    [run, groundhog_reports::summary(&Report { known: &failures, ..campaign })]
}

#[test]
fn the_schema_has_every_field_of_a_summary_and_no_other() {
    let root: Value = serde_json::from_str(SCHEMA).expect("the schema is JSON");
    let mut validator = Validator { root: &root, used_properties: BTreeSet::new() };
    for text in summaries() {
        let summary: Value = serde_json::from_str(&text).expect("a summary is JSON");
        // Validate against the definition for this kind, because `oneOf` would not name the wrong field.
        let kind = &root["$defs"][summary["kind"].as_str().expect("it has a kind")];
        assert_eq!(validator.errors(kind, &summary, ""), Vec::<String>::new());
    }
    let mut unused = validator.unused_properties(&root["$defs"], "");
    // The command writes the summaries of `size`, and its tests validate them.
    unused.retain(|path| !path.starts_with("/size"));
    assert_eq!(unused, Vec::<String>::new(), "no summary has these properties");
}
