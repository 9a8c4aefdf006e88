//! What a run gives: verdict, figures, and where to look. Everything a report or a person needs, as data. It knows no protection.
//!
//! Promise: every figure in it was counted from the ledger's events. Simulated figures are exact.

use crate::figures::{ByName, Figure, Shape};
use crate::units::{FaultId, Life, NodeId, SimTime};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// One invariant broken once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The invariant's id, such as `streams/at-most-once`.
    pub invariant: &'static str,
    /// True simulated time.
    #[serde(rename = "at_ns")]
    pub at: SimTime,
    /// Where, when it happened at one node.
    pub node: Option<NodeId>,
    /// What the invariant saw, in one line.
    pub saw: String,
}

/// Why a run ended before its plan did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cut {
    /// More polls of tasks than the whole run may use.
    Polls {
        /// The budget.
        limit: u64,
        /// The poll at which it was used up.
        last: Option<LastPoll>,
    },
    /// More polls of tasks at one instant than any plan needs: they wake each other, or themselves, and time stands still.
    Livelock {
        /// The limit.
        limit: u64,
        /// The poll at which it was reached.
        last: Option<LastPoll>,
    },
    /// More memory than the limit.
    Memory {
        /// The limit.
        limit_bytes: u64,
    },
    /// More real time than the watchdog allows, at a point where the run could still stop itself.
    Watchdog {
        /// The limit.
        limit_ms: u64,
    },
    /// Interrupted from outside.
    Interrupted,
}

/// A poll of one task of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastPoll {
    /// The node.
    pub node: NodeId,
    /// Its life.
    pub life: Life,
    /// Which of its tasks, in words.
    pub task: String,
}

/// A span of simulated time in which a fault was on, for shading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FaultSpan {
    /// Which fault of the plan.
    pub fault: FaultId,
    /// Its kind, such as `power-failure`.
    pub kind: &'static str,
    /// Its kind and subject in words, such as `power failure, node 3`.
    pub label: String,
    /// Begin.
    pub from: SimTime,
    /// End; equal to `from` for one that lasts no time.
    pub until: SimTime,
}

/// One run's outcome. Its fields have their names for people: see [`Outcome::values`].
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Outcome {
    /// SHA-256 over all events.
    #[serde(skip)]
    pub fingerprint: [u8; 32],
    /// A digest for every 1,024 events, to find where two runs part.
    #[serde(skip)]
    pub checkpoints: Vec<[u8; 8]>,
    /// Events in the ledger.
    pub events: u64,
    /// Simulated time covered.
    #[serde(rename = "simulated time")]
    pub covered: SimTime,
    /// Invariants broken, in order of time.
    #[serde(rename = "violation")]
    pub violations: Vec<Violation>,
    /// Tolerated deviations met: id -> how often.
    #[serde(rename = "deviation")]
    pub deviations: BTreeMap<&'static str, u64>,
    /// Coverage points reached: id -> how often.
    #[serde(rename = "point")]
    pub coverage: BTreeMap<&'static str, u64>,
    /// Faults that took effect, in order of their begin.
    #[serde(rename = "fault")]
    pub fault_spans: Vec<FaultSpan>,
    /// Messages intended.
    #[serde(rename = "messages intended")]
    pub intended: u64,
    /// Messages dispatched at least once.
    #[serde(rename = "messages dispatched")]
    pub dispatched: u64,
    /// Messages lost, by cause.
    #[serde(rename = "lost by")]
    pub losses: BTreeMap<&'static str, u64>,
    /// How often something arrived that the replay protection was asked about, or that was held for a node that was away. Without
    /// any a run says nothing of the protection.
    pub arrived: u64,
    /// Length of a slice of simulated time, for figures over time.
    #[serde(rename = "length of a slice")]
    pub slice_ns: u64,
    /// What else was counted: of the world, and of the protection.
    #[serde(rename = "figure")]
    pub figures: ByName<Figure>,
    /// Why the run ended early, if it did.
    #[serde(rename = "why it was cut")]
    pub cut: Option<Cut>,
}

impl Outcome {
    /// Whether every invariant held and the run was whole.
    pub fn held(&self) -> bool {
        self.violations.is_empty() && self.cut.is_none()
    }

    /// What a figure says under a name, over the whole run: a count, the sum of a line or of a column. 0 where it has none.
    pub fn counted(&self, figure: &str, name: &str) -> u64 {
        self.counted_in(figure, None, name)
    }

    /// The same of one row of a table, by what tells the rows apart.
    pub fn counted_in(&self, figure: &str, row: Option<u64>, name: &str) -> u64 {
        match self.figures.get(figure).map(|figure| &figure.shape) {
            Some(Shape::Counts(counts)) => counts.get(name).copied().unwrap_or(0),
            Some(Shape::Rates(lines)) => lines.get(name).map_or(0, |line| line.iter().sum()),
            Some(Shape::Table { columns, rows }) => {
                let column = columns.iter().position(|column| *column == name);
                let rows = rows.iter().filter(|(key, _)| row.is_none_or(|row| row == **key));
                rows.filter_map(|(_, row)| row.get(column?)).map(|cell| cell.number()).sum()
            }
            _ => 0,
        }
    }

    /// Every value by its name, but the fingerprint and its checkpoints, which are digests of the events.
    ///
    /// # Panics
    /// Never: all of an outcome has a form in JSON.
    pub fn values(&self) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        flatten(String::new(), serde_json::to_value(self).expect("it has a form in JSON"), &mut values);
        values
    }
}

fn flatten(name: String, value: Value, values: &mut BTreeMap<String, String>) {
    let below = |part: &dyn std::fmt::Display| format!("{name} {part}").trim_start().to_owned();
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            fields.into_iter().for_each(|(field, value)| flatten(below(&field), value, values));
        }
        Value::Array(items) if !items.is_empty() => {
            items.into_iter().enumerate().for_each(|(place, item)| flatten(below(&place), item, values));
        }
        Value::String(text) => drop(values.insert(name, text)),
        other => drop(values.insert(name, other.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_named_by_where_they_stand_and_what_is_empty_shows() {
        let value = serde_json::json!({"a": {"b": [1, {"c": "x"}], "d": []}, "e": null});
        let mut values = BTreeMap::new();
        flatten(String::new(), value, &mut values);
        let values: Vec<_> = values.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(values, [("a b 0", "1"), ("a b 1 c", "x"), ("a d", "[]"), ("e", "null")]);
    }
}
