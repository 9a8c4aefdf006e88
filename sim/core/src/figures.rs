//! Self-describing metrics, which reports can combine and render without knowing what they measure.
//!
//! A metric is a [`Figure`]: a title, a unit, and data in one of a few [`Shape`]s. A time series has one
//! value for each slice of simulated time, and all series of a run share the slice width.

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
    /// A histogram: how often each size occurred.
    Sizes(BTreeMap<u32, u64>),
    /// Latency histograms by kind of message.
    Latency(ByName<Latency>),
    /// A gauge: how much of a limit was in use.
    Limit {
        /// The peak over the whole run.
        #[serde(flatten)]
        used: LimitUse,
        /// The peak in each time slice. May be empty.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        over_time: Vec<u64>,
    },
    /// Named time series of counts.
    Rates(ByName<Vec<u64>>),
    /// Named time series of the largest sample in each time slice, or 0 if it has none. The samples are
    /// durations in nanoseconds, or readings of a gauge.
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
    /// The peak that is the largest fraction of its limit is kept.
    Limit(LimitUse),
    /// The longest duration is kept.
    Longest {
        /// In nanoseconds.
        ns: u64,
    },
}

/// The content of a [`Cell`], with a maximum as a kind of its own. It is as exhaustive as a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum CellValue {
    Count(u64),
    Maximum(u64),
    Limit(LimitUse),
    LongestNs(u64),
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

impl Shape {
    /// The sum of a column, if this is a table that has it. `row` selects a single row.
    pub(crate) fn column_sum(&self, column: &str, row: Option<u64>) -> Option<u64> {
        let Self::Table { columns, rows } = self else { return None };
        let index = columns.iter().position(|name| *name == column)?;
        let selected_rows = rows.iter().filter(|(key, _)| row.is_none_or(|row| row == **key));
        Some(selected_rows.filter_map(|(_, cells)| cells.get(index)).map(Cell::number).sum())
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
    pub fn raise_peak(&mut self, used: u64) {
        self.most = self.most.max(used);
    }

    /// Keeps whichever has used more of its limit. On a tie it keeps the smaller limit, so that the order of runs makes no
    /// difference.
    pub(crate) fn keep_fuller(&mut self, other: Self) {
        if other.cmp_share_used(self).then(self.limit.cmp(&other.limit)).is_gt() {
            *self = other;
        }
    }

    /// Compares the fractions of their limits that the two have used.
    pub fn cmp_share_used(&self, other: &Self) -> Ordering {
        // Cross-multiply to compare exactly. A limit of 0 counts as 1.
        let own_share = u128::from(self.most) * u128::from(other.limit.max(1));
        let other_share = u128::from(other.most) * u128::from(self.limit.max(1));
        own_share.cmp(&other_share)
    }
}

/// A named value that differs between two outcomes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The value's name.
    pub name: String,
    /// Its value in the first outcome, if present.
    pub left: Option<String>,
    /// Its value in the second outcome, if present.
    pub right: Option<String>,
}

/// Finds the first value that differs between two sets of named values. Names in `left` are searched first.
pub fn first_difference(
    left: &BTreeMap<String, String>,
    right: &BTreeMap<String, String>,
) -> Option<Difference> {
    let name = left.keys().chain(right.keys()).find(|name| left.get(*name) != right.get(*name))?;
    Some(Difference { name: name.clone(), left: left.get(name).cloned(), right: right.get(name).cloned() })
}

#[doc(hidden)]
pub fn add_counts<K: Copy + Ord>(into: &mut BTreeMap<K, u64>, from: &BTreeMap<K, u64>) {
    for (key, count) in from {
        *into.entry(*key).or_default() += count;
    }
}

/// Inserts a row, or combines it cell by cell with the row that has the same key.
pub fn add_row(rows: &mut BTreeMap<u64, Vec<Cell>>, key: u64, row: Vec<Cell>) {
    match rows.get_mut(&key) {
        Some(existing_row) => {
            for (cell, other) in existing_row.iter_mut().zip(row) {
                cell.combine(other);
            }
        }
        None => {
            rows.insert(key, row);
        }
    }
}

impl Cell {
    fn combine(&mut self, other: Self) {
        match (self, other) {
            (Self::Count(count), Self::Count(other_count)) => *count += other_count,
            (Self::Limit(used), Self::Limit(other_use)) => used.keep_fuller(other_use),
            (Self::Longest { ns }, Self::Longest { ns: other_ns }) => *ns = other_ns.max(*ns),
            _ => unreachable!("a column holds cells of one kind"),
        }
    }

    /// The count, the peak use or the duration in nanoseconds.
    #[doc(hidden)]
    pub const fn number(&self) -> u64 {
        match *self {
            Self::Count(number)
            | Self::Limit(LimitUse { most: number, .. })
            | Self::Longest { ns: number } => number,
        }
    }
}

/// A maximum is stored as the use of a limit of 0. When seeds are combined, the highest use of equal limits is kept.
const NO_LIMIT: u64 = 0;

impl Cell {
    /// A cell that keeps the largest number when runs are combined.
    pub(crate) const fn maximum(most: u64) -> Self {
        Self::Limit(LimitUse { most, limit: NO_LIMIT })
    }

    /// What the cell holds.
    #[doc(hidden)]
    pub const fn value(self) -> CellValue {
        match self {
            Self::Count(count) => CellValue::Count(count),
            Self::Limit(LimitUse { most, limit: NO_LIMIT }) => CellValue::Maximum(most),
            Self::Limit(used) => CellValue::Limit(used),
            Self::Longest { ns } => CellValue::LongestNs(ns),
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
        // Each case: the right side, the name that differs first, and its left and right value.
        let cases = [
            (values(&[("a", 1), ("b", 7), ("c", 9)]), "b", Some("2"), Some("7")),
            (values(&[("a", 1), ("c", 3)]), "b", Some("2"), None),
            (values(&[("a", 1), ("b", 2), ("c", 3), ("d", 0)]), "d", None, Some("0")),
            (values(&[]), "a", Some("1"), None),
        ];
        for (right, name, in_left, in_right) in cases {
            let difference = first_difference(&left, &right).expect("they differ");
            let actual = (difference.left.as_deref(), difference.right.as_deref());
            assert_eq!((difference.name.as_str(), actual), (name, (in_left, in_right)));
        }
    }

    #[test]
    fn rows_combine_in_any_order_and_keep_the_use_nearest_its_limit() {
        const ROW_KEY: u64 = 8;
        let row = |count, most, limit, ns| {
            vec![Cell::Count(count), Cell::Limit(LimitUse { most, limit }), Cell::Longest { ns }]
        };
        // The first and last row both use half of their limits, so the smaller limit (5 of 10) is kept.
        let seed_rows = [row(5, 50, 100, 3), row(7, 60, 200, 9), row(1, 5, 10, 4)];
        for order in [[0, 1, 2], [2, 1, 0], [1, 0, 2]] {
            let mut rows = BTreeMap::new();
            for seed in order {
                add_row(&mut rows, ROW_KEY, seed_rows[seed].clone());
            }
            assert_eq!(rows, BTreeMap::from([(ROW_KEY, row(5 + 7 + 1, 5, 10, 9))]));
        }
    }
}
