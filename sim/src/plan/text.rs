//! A plan as text: one line for each thing, short enough to be read by a person and compared line by line.
//!
//! Promise: stable, and read back to an equal plan.

use super::Plan;
use serde_json::Value;

/// Containers this deep or less have a line for each of their entries; deeper ones stand on one line.
const DEPTH_OF_LINES: usize = 2;

impl Plan {
    /// Serializes the plan with one line per node, link, action and fault.
    pub fn to_json(&self) -> String {
        let mut text = String::new();
        let mut value = serde_json::to_value(self).expect("a plan has a form in JSON");
        super::exact_seeds::add(value.as_object_mut().expect("a plan is an object"));
        write(&mut text, &value, 1);
        text + "\n"
    }
}

/// Appends a value; if it is a container, it is one of this depth.
fn write(text: &mut String, value: &Value, depth: usize) {
    let (brackets, entries): (_, Vec<(Option<&String>, &Value)>) = match value {
        Value::Array(items) => (["[", "]"], items.iter().map(|item| (None, item)).collect()),
        Value::Object(fields) => {
            (["{", "}"], fields.iter().map(|(name, field)| (Some(name), field)).collect())
        }
        single => return text.push_str(&single.to_string()),
    };
    let in_lines = depth <= DEPTH_OF_LINES && !entries.is_empty();
    let line = |depth| if in_lines { format!("\n{}", "  ".repeat(depth)) } else { String::new() };
    text.push_str(brackets[0]);
    for (place, (name, value)) in entries.into_iter().enumerate() {
        if place > 0 {
            text.push_str(if in_lines { "," } else { ", " });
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
    use crate::protections::streams::workload::yardstick;

    #[test]
    fn a_plan_has_a_line_for_each_of_its_things_and_is_read_back() {
        let plan = yardstick::admissions(9, 1, Crypto::KeyedHash);
        let text = plan.to_json();
        assert_eq!(Plan::from_json(&text).expect("its own text is a plan"), plan);
        let lines_with = |word: &str| text.lines().filter(|line| line.contains(word)).count();
        assert_eq!(lines_with("\"send\""), plan.actions.len());
        assert_eq!(lines_with("\"cores\""), plan.nodes.len());
        assert!(text.contains("\n  \"faults\": [],\n"), "{text}");
        assert!(text.starts_with("{\n  \"format\": 2,\n") && text.ends_with("\n}\n"), "{text}");
    }
}
