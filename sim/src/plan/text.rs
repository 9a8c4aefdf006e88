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
        super::exact_seeds::add(value.as_object_mut().expect("a plan is an object"));
        write(&mut text, &value, 1);
        text + "\n"
    }
}

/// Appends a value that is nested at `depth`.
fn write(text: &mut String, value: &Value, depth: usize) {
    let (brackets, entries): (_, Vec<(Option<&String>, &Value)>) = match value {
        Value::Array(items) => (["[", "]"], items.iter().map(|item| (None, item)).collect()),
        Value::Object(fields) => {
            (["{", "}"], fields.iter().map(|(name, field)| (Some(name), field)).collect())
        }
        single => return text.push_str(&single.to_string()),
    };
    let is_multiline = depth <= MAX_MULTILINE_DEPTH && !entries.is_empty();
    let line = |depth| if is_multiline { format!("\n{}", "  ".repeat(depth)) } else { String::new() };
    text.push_str(brackets[0]);
    for (index, (name, value)) in entries.into_iter().enumerate() {
        if index > 0 {
            text.push_str(if is_multiline { "," } else { ", " });
        }
        text.push_str(&line(depth));
        if let Some(name) = name {
            text.push_str(&format!("{}: ", Value::from(name.as_str())));
        }
        write(text, value, depth + 1);
    }
    text.push_str(&line(depth - 1));
    text.push_str(brackets[1]);
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use super::*;
    use crate::plan::Crypto;
    use crate::protections::streams::workload::benchmark_plans;

    #[test]
    fn a_plan_has_one_line_per_item_and_round_trips() {
        let plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        let text = plan.to_json();
        assert_eq!(Plan::from_json(&text).expect("the output parses"), plan);
        let lines_with = |word: &str| text.lines().filter(|line| line.contains(word)).count();
        assert_eq!(lines_with("\"send\""), plan.actions.len());
        assert_eq!(lines_with("\"cores\""), plan.nodes.len());
        assert!(text.contains("\n  \"faults\": [],\n"), "{text}");
        assert!(text.starts_with("{\n  \"format\": 2,\n") && text.ends_with("\n}\n"), "{text}");
    }
}
