//! The views of an outcome that name its values by strings.

use crate::figures::Shape;
use crate::outcome::Outcome;
use serde_json::Value;
use std::collections::BTreeMap;

impl Outcome {
    /// The count, series total or column total called `name` in a metric. Returns 0 if there is none.
    pub fn counted(&self, figure: &str, name: &str) -> u64 {
        self.counted_in(figure, None, name)
    }

    /// Like [`counted`](Self::counted), optionally restricted to one row of a table.
    pub fn counted_in(&self, figure: &str, row: Option<u64>, name: &str) -> u64 {
        match self.figures.get(figure).map(|figure| &figure.shape) {
            Some(Shape::Counts(counts)) => counts.get(name).copied().unwrap_or(0),
            Some(Shape::Rates(series)) => series.get(name).map_or(0, |counts| counts.iter().sum()),
            Some(table) => table.column_sum(name, row).unwrap_or(0),
            None => 0,
        }
    }

    /// Flattens the outcome into named values, for comparing runs. Omits the fingerprint and checkpoints.
    pub fn values(&self) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        flatten(
            "",
            &serde_json::to_value(self).expect("an outcome serializes to JSON"),
            &mut |path, leaf| {
                values.insert(path.to_owned(), leaf.as_str().map_or_else(|| leaf.to_string(), str::to_owned));
            },
        );
        values
    }
}

/// Visits each leaf of `value` with its key: the fields and indices on its path, separated by spaces. An empty
/// object or array is a leaf.
pub fn flatten(path: &str, value: &Value, visit: &mut dyn FnMut(&str, &Value)) {
    let child_path = |part: &dyn std::fmt::Display| format!("{path} {part}").trim_start().to_owned();
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            fields.iter().for_each(|(field, value)| flatten(&child_path(field), value, visit));
        }
        Value::Array(items) if !items.is_empty() => {
            items.iter().enumerate().for_each(|(index, item)| flatten(&child_path(&index), item, visit));
        }
        leaf => visit(path, leaf),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_named_by_their_path_and_empty_containers_are_kept() {
        let value = serde_json::json!({"a": {"b": [1, {"c": "x"}], "d": []}, "e": null});
        let mut values = Vec::new();
        flatten("", &value, &mut |path, leaf| values.push(format!("{path}={leaf}")));
        assert_eq!(values, ["a b 0=1", "a b 1 c=\"x\"", "a d=[]", "e=null"]);
    }
}
