//! Formats a plan as JSON with one line per item, so that it is easy to read and to diff.
//!
//! The output is stable, and parses back to an equal plan.

use super::Plan;
use serde::Serialize;
use serde_json::Value;
use std::fmt::Write;

/// Containers up to this depth get one line per entry. Deeper ones are written on a single line.
const MAX_MULTILINE_DEPTH: usize = 2;

const BRACES: [char; 2] = ['{', '}'];
const BRACKETS: [char; 2] = ['[', ']'];

impl Plan {
    /// Serializes the plan with one line per node, link, action and fault.
    pub fn to_json(&self) -> String {
        let mut text = String::new();
        // As a `Value`, a million faults would take gigabytes. So the long lists are converted item by item.
        let mut value = to_value(&Self { actions: Vec::new(), faults: Vec::new(), ..self.clone() });
        // Repeat 64-bit seeds as strings, because some JSON tools round large numbers.
        super::exact_seeds::add(value.as_object_mut().expect("a plan is an object"));
        let fields = value.as_object().expect("a plan is an object");
        write_entries(&mut text, BRACES, 1, fields, |text, (name, value)| {
            write_name(text, name);
            match name.as_str() {
                "actions" => write_list(text, &self.actions),
                "faults" => write_list(text, &self.faults),
                _ => write_value(text, value, 2),
            }
        });
        text + "\n"
    }
}

fn to_value(value: &impl Serialize) -> Value {
    serde_json::to_value(value).expect("a plan serializes to JSON")
}

/// Appends a list that is a field of the plan.
fn write_list(text: &mut String, items: &[impl Serialize]) {
    write_entries(text, BRACKETS, 2, items, |text, item| write_value(text, &to_value(item), 3));
}

/// Appends a value that is nested at `depth`. The plan itself has depth 1.
fn write_value(text: &mut String, value: &Value, depth: usize) {
    match value {
        Value::Array(items) => {
            write_entries(text, BRACKETS, depth, items, |text, item| write_value(text, item, depth + 1));
        }
        Value::Object(fields) => write_entries(text, BRACES, depth, fields, |text, (name, value)| {
            write_name(text, name);
            write_value(text, value, depth + 1);
        }),
        scalar => write!(text, "{scalar}").expect("writing to a string cannot fail"),
    }
}

fn write_name(text: &mut String, name: &str) {
    text.push_str(&serde_json::to_string(name).expect("a string serializes to JSON"));
    text.push_str(": ");
}

/// Appends an array or object that is nested at `depth`.
fn write_entries<T>(
    text: &mut String,
    [open, close]: [char; 2],
    depth: usize,
    entries: impl IntoIterator<Item = T>,
    mut write_entry: impl FnMut(&mut String, T),
) {
    let mut entries = entries.into_iter().enumerate().peekable();
    let is_multiline = depth <= MAX_MULTILINE_DEPTH && entries.peek().is_some();
    let break_line = |text: &mut String, depth| {
        if is_multiline {
            text.push('\n');
            text.extend(std::iter::repeat_n("  ", depth));
        }
    };
    text.push(open);
    for (index, entry) in entries {
        if index > 0 {
            text.push_str(if is_multiline { "," } else { ", " });
        }
        break_line(text, depth);
        write_entry(text, entry);
    }
    break_line(text, depth - 1);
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
