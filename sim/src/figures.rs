//! Self-describing metrics, which reports can combine and render without knowing what they measure.

#[doc(hidden)]
pub use crate::compat::renamed::figures::*;

use crate::latency::Latency;
use crate::units::SimTime;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Deserializer, Serialize};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// A map from names to values, in display order.
pub type ByName<T> = IndexMap<&'static str, T, FxBuildHasher>;

/// A metric. An outcome stores it under an id such as `verdicts`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Figure {
    /// The heading in reports.
    pub title: &'static str,
    /// What its numbers count, such as `streams`.
    pub unit: &'static str,
    /// An explanation shown with the metric. May be empty.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub note: &'static str,
    /// The numbers.
    #[serde(flatten)]
    pub shape: Shape,
}

/// The data of a metric.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", bound(deserialize = "'de: 'static"))]
pub enum Shape {
    /// Counts by name.
    Counts(BTreeMap<&'static str, u64>),
    /// Counts by size.
    Sizes(BTreeMap<u32, u64>),
    /// Latency histograms by kind of message.
    Latency(ByName<Latency>),
    /// How much of a limit was in use.
    Limit {
        /// The peak over the whole run.
        #[serde(flatten)]
        used: LimitUse,
        /// The peak in each time bucket. May be empty.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        over_time: Vec<u64>,
    },
    /// Named time series of counts.
    Rates(ByName<Vec<u64>>),
    /// Named time series of maximum durations in nanoseconds. An empty bucket holds 0.
    Longest(ByName<Vec<u64>>),
    /// Intervals, in order of their start.
    Spans(Vec<Span>),
    /// A table with integer row keys. The metric's unit names the key.
    Table {
        /// The column headings.
        #[serde(deserialize_with = "leak_columns")]
        columns: &'static [&'static str],
        /// The rows by key.
        rows: BTreeMap<u64, Vec<Cell>>,
    },
}

/// A limit and its peak use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUse {
    /// The peak use.
    pub most: u64,
    /// The limit.
    pub limit: u64,
}

/// A span of simulated time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// A description of the interval.
    pub label: String,
    /// The start.
    #[serde(rename = "from_ns")]
    pub from: SimTime,
    /// The end.
    #[serde(rename = "until_ns")]
    pub until: SimTime,
}

/// A table cell. The variant determines how cells from several runs are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Cell {
    /// Counts are added.
    Count(u64),
    /// The use closest to its limit is kept.
    Limit(LimitUse),
    /// The longest duration is kept.
    Longest {
        /// In nanoseconds.
        ns: u64,
    },
}

/// Leaks deserialized column names, because a table holds them as `'static`.
fn leak_columns<'de: 'static, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<&'static [&'static str], D::Error> {
    Vec::deserialize(deserializer).map(|names| &*names.leak())
}

impl Figure {
    /// Creates a metric without a note.
    pub const fn new(title: &'static str, unit: &'static str, shape: Shape) -> Self {
        Self { title, unit, note: "", shape }
    }
}

impl Span {
    /// The duration in nanoseconds.
    pub const fn length_ns(&self) -> u64 {
        self.until.0.saturating_sub(self.from.0)
    }
}

impl LimitUse {
    /// Raises the peak to at least `used`.
    pub fn rise(&mut self, used: u64) {
        self.most = self.most.max(used);
    }

    /// Compares the fractions of their limits that the two have used.
    pub fn nearness(&self, other: &Self) -> Ordering {
        let scaled = |one: &Self, other: &Self| u128::from(one.most) * u128::from(other.limit.max(1));
        scaled(self, other).cmp(&scaled(other, self))
    }
}

/// A named value that differs between two outcomes.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The value's name.
    pub name: String,
    /// Its value in the first outcome, if present.
    pub left: Option<String>,
    /// Its value in the second outcome, if present.
    pub right: Option<String>,
}

/// The first value that differs.
#[doc(hidden)]
pub fn first_difference(
    left: &BTreeMap<String, String>,
    right: &BTreeMap<String, String>,
) -> Option<Difference> {
    let name = left.keys().chain(right.keys()).find(|name| left.get(*name) != right.get(*name))?;
    Some(Difference { name: name.clone(), left: left.get(name).cloned(), right: right.get(name).cloned() })
}

/// Inserts a row, or combines it cell by cell with the row that has the same key.
pub fn add_row(rows: &mut BTreeMap<u64, Vec<Cell>>, key: u64, row: Vec<Cell>) {
    match rows.get_mut(&key) {
        Some(known) => known.iter_mut().zip(row).for_each(|(cell, more)| cell.add(more)),
        None => drop(rows.insert(key, row)),
    }
}

impl Cell {
    fn add(&mut self, more: Self) {
        match (self, more) {
            (Self::Count(count), Self::Count(more)) => *count += more,
            // On a tie, keep the smaller limit, so that the result does not depend on the order.
            (Self::Limit(used), Self::Limit(more)) => {
                if more.nearness(used).then(used.limit.cmp(&more.limit)).is_gt() {
                    *used = more;
                }
            }
            (Self::Longest { ns }, Self::Longest { ns: more }) => *ns = more.max(*ns),
            _ => unreachable!("a column holds cells of one kind"),
        }
    }

    pub(crate) const fn number(&self) -> u64 {
        match *self {
            Self::Count(number)
            | Self::Limit(LimitUse { most: number, .. })
            | Self::Longest { ns: number } => number,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_difference_has_its_name_and_both_values() {
        let values = |values: &[(&str, u64)]| -> BTreeMap<String, String> {
            values.iter().map(|(name, value)| ((*name).to_owned(), value.to_string())).collect()
        };
        let left = values(&[("a", 1), ("b", 2), ("c", 3)]);
        assert_eq!(first_difference(&left, &left.clone()), None);
        let cases = [
            (values(&[("a", 1), ("b", 7), ("c", 9)]), "b", Some("2"), Some("7")),
            (values(&[("a", 1), ("c", 3)]), "b", Some("2"), None),
            (values(&[("a", 1), ("b", 2), ("c", 3), ("d", 0)]), "d", None, Some("0")),
            (values(&[]), "a", Some("1"), None),
        ];
        for (right, name, in_left, in_right) in cases {
            let unlike = first_difference(&left, &right).expect("they differ");
            let values = (unlike.left.as_deref(), unlike.right.as_deref());
            assert_eq!((unlike.name.as_str(), values), (name, (in_left, in_right)));
        }
    }

    #[test]
    fn rows_combine_in_any_order_and_keep_the_use_nearest_its_limit() {
        let row = |count, most, limit, ns| {
            vec![Cell::Count(count), Cell::Limit(LimitUse { most, limit }), Cell::Longest { ns }]
        };
        let seeds = [row(5, 50, 100, 3), row(7, 60, 200, 9), row(1, 5, 10, 4)];
        for order in [[0, 1, 2], [2, 1, 0], [1, 0, 2]] {
            let mut rows = BTreeMap::new();
            order.iter().for_each(|seed| add_row(&mut rows, 8, seeds[*seed].clone()));
            assert_eq!(rows, BTreeMap::from([(8, row(13, 5, 10, 9))]));
        }
    }
}
