//! Checks that the published schema of `summary.json` lists exactly the fields that are written.

use crate::samples::{coverage, failed, held, of_run, plan, scenario};
use groundhog_reports::{Exit, Failure, Part, Report, Totals, summary};
use groundhog_sim::figures::{Figure, Shape};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::swarm::Level;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

const SCHEMA: &str = include_str!("../../../docs/summary.schema.json");

/// Validates the subset of JSON Schema that our schema uses, and records which properties occurred.
struct Validator<'s> {
    root: &'s Value,
    met: BTreeSet<*const Value>,
}

impl<'s> Validator<'s> {
    /// Describes each place where `value` violates `schema`.
    fn errors(&mut self, schema: &'s Value, value: &Value, at: &str) -> Vec<String> {
        let mut wrong = Vec::new();
        for (keyword, constraint) in schema.as_object().expect("a schema is an object") {
            let fits = match keyword.as_str() {
                "$ref" => {
                    let name = constraint
                        .as_str()
                        .and_then(|name| name.strip_prefix('#'))
                        .expect("it is in the file");
                    wrong.extend(self.errors(self.root.pointer(name).expect("it is there"), value, at));
                    true
                }
                "const" => constraint == value,
                "enum" => constraint.as_array().is_some_and(|all| all.contains(value)),
                "type" => constraint.as_array().map_or_else(
                    || has_type(constraint, value),
                    |all| all.iter().any(|one| has_type(one, value)),
                ),
                "minimum" => value.is_null() || value.as_u64() >= constraint.as_u64(),
                "required" => {
                    let mut names = constraint.as_array().into_iter().flatten().filter_map(Value::as_str);
                    names.all(|name| value.get(name).is_some())
                }
                "items" => {
                    let items = value.as_array().into_iter().flatten();
                    items.for_each(|item| wrong.extend(self.errors(constraint, item, at)));
                    true
                }
                "properties" => true,
                "additionalProperties" => {
                    for (name, field) in value.as_object().into_iter().flatten() {
                        let known = schema["properties"].get(name);
                        let at = format!("{at}/{name}");
                        self.met.extend(known.map(std::ptr::from_ref));
                        match known.or_else(|| constraint.is_object().then_some(constraint)) {
                            Some(constraint) => wrong.extend(self.errors(constraint, field, &at)),
                            None => wrong.push(format!("{at}: is not in the schema")),
                        }
                    }
                    true
                }
                "oneOf" => {
                    let all = constraint.as_array().into_iter().flatten();
                    all.filter(|one| self.errors(one, value, at).is_empty()).count() == 1
                }
                "description" => true,
                keyword => panic!("{keyword} is not read here"),
            };
            if !fits {
                wrong.push(format!("{at}: {keyword} {constraint} does not hold for {value:.80}"));
            }
        }
        wrong
    }

    /// Properties that no value had.
    fn unmet(&self, schema: &'s Value, at: &str) -> Vec<String> {
        let fields = schema.as_object().into_iter().flatten();
        let mut unmet: Vec<String> =
            fields.flat_map(|(name, part)| self.unmet(part, &format!("{at}/{name}"))).collect();
        let properties = schema.get("properties").and_then(Value::as_object).into_iter().flatten();
        let missing =
            properties.filter(|(_, constraint)| !self.met.contains(&std::ptr::from_ref(*constraint)));
        unmet.extend(missing.map(|(name, _)| format!("{at}/{name}")));
        unmet
    }
}

fn has_type(kind: &Value, value: &Value) -> bool {
    match kind.as_str().expect("a type is a word") {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "null" => value.is_null(),
        "integer" => value.is_u64(),
        kind => panic!("{kind} is not read here"),
    }
}

/// Summaries that together have every field.
fn summaries() -> [String; 2] {
    let failure =
        Failure::new(Exit::Broken, "streams/at-most-once", "twice").detail("minimal case", "1 action");
    let failure = failure
        .detail(Failure::PLAN, "a message\na crash")
        .detail("settings", "nodes 2")
        .detail(Failure::CAUSE, "a lost rename")
        .detail(Failure::LOST, "a write")
        .detail(Failure::STDERR, "a warning")
        .detail("first violated", "commit/release");
    let pasted = |text: &str| Some(text.to_owned());
    let failures = [Failure {
        see: pasted("report.html"),
        keep: pasted("corpus add"),
        repeat: pasted("replay"),
        ..failure
    }];
    let mut plan = plan("crash-mid-batch", 7);
    plan.swarm = [("crashes".to_owned(), Level::Heavy)].into_iter().collect();
    // A burst that outlasts the plan is reported as adjusted.
    let burst = serde_json::json!({"id": 0, "at_us": 0, "node": 0, "count": 5, "every_us": plan.end_us});
    plan.actions.push(serde_json::from_value(burst).expect("it is an action"));
    let mut outcome = failed(7);
    let no_replays = Shape::Counts([("replays", 0)].into());
    outcome.figures.insert("tried", Figure::new("Attacks and faults tried", "times", no_replays));
    let run = of_run(&plan, &outcome, &failures, summary);
    let mut totals = Totals::new("crash-mid-batch");
    totals.add(Totals::of_run(&plan, &outcome, false));
    totals.add(Totals::of_run(&plan, &Outcome { cut: Some(Cut::Interrupted), ..held(8) }, false));
    let campaign = Report {
        command: "groundhog run all",
        real: Duration::ZERO,
        scenarios: &[scenario(totals, coverage())],
        parts: &[Part { what: "regression cases", passed: 56, of: 57, verdict: Exit::Broken }],
        failures: &failures,
        exit: Exit::Broken,
        run: None,
        trace: None,
    };
    [run, summary(&campaign)]
}

#[test]
fn the_schema_has_every_field_of_a_summary_and_no_other() {
    let root: Value = serde_json::from_str(SCHEMA).expect("the schema is JSON");
    let mut validator = Validator { root: &root, met: BTreeSet::new() };
    for text in summaries() {
        let summary: Value = serde_json::from_str(&text).expect("a summary is JSON");
        // Validate against the definition for this kind, because `oneOf` would not name the wrong field.
        let kind = &root["$defs"][summary["kind"].as_str().expect("it has a kind")];
        assert_eq!(validator.errors(kind, &summary, ""), Vec::<String>::new());
    }
    let mut unmet = validator.unmet(&root["$defs"], "");
    // The command writes the summaries of `size`, and its tests validate them.
    unmet.retain(|path| !path.starts_with("/size"));
    assert_eq!(unmet, Vec::<String>::new(), "no summary has these properties");
}
