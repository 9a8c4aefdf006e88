//! Formats a plan as JSON with one line per item, so that it is easy to read and to diff.
//!
//! The output is stable, and parses back to an equal plan.

use super::Plan;
use serde_json::Value;

/// Containers up to this depth get one line per entry. Deeper ones are written on a single line.
const MAX_MULTILINE_DEPTH: usize = 2;

impl Plan {
    /// Serializes the plan with one line per node, link, action and fault.
    pub fn to_json(&self) -> String {
        let mut text = String::new();
        let mut value = serde_json::to_value(self).expect("a plan serializes to JSON");
        // Repeat 64-bit seeds as strings, because some JSON tools round large numbers.
        super::exact_seeds::add(value.as_object_mut().expect("a plan is an object"));
        write_value(&mut text, &value, 1);
        text + "\n"
    }
}

/// Appends a value that is nested at `depth`. The plan itself has depth 1.
fn write_value(text: &mut String, value: &Value, depth: usize) {
    // Each entry has its field name, or `None` in an array.
    let entries: Vec<(Option<&String>, &Value)> = match value {
        Value::Array(items) => items.iter().map(|item| (None, item)).collect(),
        Value::Object(fields) => fields.iter().map(|(name, field)| (Some(name), field)).collect(),
        scalar => return text.push_str(&scalar.to_string()),
    };
    let (open, close) = if value.is_array() { ('[', ']') } else { ('{', '}') };
    let is_multiline = depth <= MAX_MULTILINE_DEPTH && !entries.is_empty();
    let line_break = |depth| if is_multiline { format!("\n{}", "  ".repeat(depth)) } else { String::new() };
    text.push(open);
    for (index, (name, value)) in entries.into_iter().enumerate() {
        if index > 0 {
            text.push_str(if is_multiline { "," } else { ", " });
        }
        text.push_str(&line_break(depth));
        if let Some(name) = name {
            text.push_str(&format!("{}: ", Value::from(name.as_str())));
        }
        write_value(text, value, depth + 1);
    }
    text.push_str(&line_break(depth - 1));
    text.push(close);
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use super::*;
    use crate::plan::Crypto;
    use crate::protections::streams::workload::benchmark_plans;

    #[test]
    fn a_plan_has_one_line_per_item_and_round_trips() {
        let nodes = 9;
        let plan = benchmark_plans::admissions(nodes, 1, Crypto::KeyedHash);
        let text = plan.to_json();
        assert_eq!(Plan::from_json(&text).expect("the output parses"), plan);
        let lines_with = |word: &str| text.lines().filter(|line| line.contains(word)).count();
        // Every action of this plan is a `send`, and every node has a `cores` field.
        assert_eq!(lines_with("\"send\""), plan.actions.len());
        assert_eq!(lines_with("\"cores\""), plan.nodes.len());
        assert!(text.contains("\n  \"faults\": [],\n"), "{text}");
        assert!(text.starts_with("{\n  \"format\": 2,\n") && text.ends_with("\n}\n"), "{text}");
    }
}
