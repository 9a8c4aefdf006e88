//! What was counted in a run, in forms that describe themselves: whoever shows a figure need not know what it means. Whoever
//! counts it says what it is called and what its numbers count, once. And an outcome as names and values, to compare it with
//! another of the same plan.
//!
//! Promise: every figure of an outcome is among its values, so that two outcomes with equal fingerprints and equal values are
//! equal. Figures are counted from events: where those are equal and a figure is not, the ledger has a defect.

use crate::latency::Latency;
use crate::units::SimTime;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Deserializer, Serialize};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Something by its name, in the order in which it is shown.
pub type ByName<T> = IndexMap<&'static str, T, FxBuildHasher>;

/// Something that was counted. Its name for machines, such as `verdicts`, is what it stands under in an outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Figure {
    /// Its name for people.
    pub title: &'static str,
    /// What its numbers count, such as `streams`.
    pub unit: &'static str,
    /// What one must know to read it; may be empty.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub note: &'static str,
    /// The numbers.
    #[serde(flatten)]
    pub shape: Shape,
}

/// The forms that a figure may have.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", bound(deserialize = "'de: 'static"))]
pub enum Shape {
    /// How often each of several things happened.
    Counts(BTreeMap<&'static str, u64>),
    /// How many there were of each size.
    Sizes(BTreeMap<u32, u64>),
    /// How long each of several kinds of message took.
    Latency(ByName<Latency>),
    /// How much of a limit was in use.
    Limit {
        /// The most of the whole run.
        #[serde(flatten)]
        used: LimitUse,
        /// The most in each slice of simulated time; may be empty.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        over_time: Vec<u64>,
    },
    /// How often each of several things happened in each slice of simulated time.
    Rates(ByName<Vec<u64>>),
    /// The longest that each of several things took in each slice of simulated time, in nanoseconds; 0 where there was none.
    Longest(ByName<Vec<u64>>),
    /// When something lasted, in order of its begin.
    Spans(Vec<Span>),
    /// Several numbers about things that are told apart by one, which the figure's unit names.
    Table {
        /// What stands in each cell of a row.
        #[serde(deserialize_with = "kept")]
        columns: &'static [&'static str],
        /// The rows by what tells them apart.
        rows: BTreeMap<u64, Vec<Cell>>,
    },
}

/// A limit, and the most that was used of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUse {
    /// The most that was used.
    pub most: u64,
    /// The limit.
    pub limit: u64,
}

/// A span of simulated time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// What lasted, and where.
    pub label: String,
    /// Begin.
    #[serde(rename = "from_ns")]
    pub from: SimTime,
    /// End.
    #[serde(rename = "until_ns")]
    pub until: SimTime,
}

/// One number of a table, which says how it adds up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Cell {
    /// How many: a sum.
    Count(u64),
    /// The nearest that anything came to its limit.
    Limit(LimitUse),
    /// The longest simulated time.
    Longest {
        /// In nanoseconds.
        ns: u64,
    },
}

/// Names that are read back stay for as long as the command, as those do that are written in it.
fn kept<'de: 'static, D: Deserializer<'de>>(deserializer: D) -> Result<&'static [&'static str], D::Error> {
    Vec::deserialize(deserializer).map(|names| &*names.leak())
}

impl Figure {
    /// One that needs no note.
    pub const fn new(title: &'static str, unit: &'static str, shape: Shape) -> Self {
        Self { title, unit, note: "", shape }
    }
}

impl Span {
    /// How long it was.
    pub const fn length_ns(&self) -> u64 {
        self.until.0.saturating_sub(self.from.0)
    }
}

impl LimitUse {
    /// So much is in use now.
    pub fn rise(&mut self, used: u64) {
        self.most = self.most.max(used);
    }

    /// Which of two came nearer to its own limit: that one is the greater.
    pub fn nearness(&self, other: &Self) -> Ordering {
        let scaled = |one: &Self, other: &Self| u128::from(one.most) * u128::from(other.limit.max(1));
        scaled(self, other).cmp(&scaled(other, self))
    }
}

/// A value that two outcomes do not share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unlike {
    /// What it is.
    pub name: String,
    /// What it is in the first; `None` where the first has none.
    pub left: Option<String>,
    /// What it is in the second.
    pub right: Option<String>,
}

/// The first value that differs.
pub fn first_unlike(left: &BTreeMap<String, String>, right: &BTreeMap<String, String>) -> Option<Unlike> {
    let name = left.keys().chain(right.keys()).find(|name| left.get(*name) != right.get(*name))?;
    Some(Unlike { name: name.clone(), left: left.get(name).cloned(), right: right.get(name).cloned() })
}

/// A row more. One that is known already adds up, cell by cell.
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
            // Of two that came equally near the smaller limit, whatever their order.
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
    fn the_first_value_that_differs_is_named_with_both() {
        let values = |values: &[(&str, u64)]| -> BTreeMap<String, String> {
            values.iter().map(|(name, value)| ((*name).to_owned(), value.to_string())).collect()
        };
        let left = values(&[("a", 1), ("b", 2), ("c", 3)]);
        assert_eq!(first_unlike(&left, &left.clone()), None);
        let cases = [
            (values(&[("a", 1), ("b", 7), ("c", 9)]), "b", Some("2"), Some("7")),
            (values(&[("a", 1), ("c", 3)]), "b", Some("2"), None),
            (values(&[("a", 1), ("b", 2), ("c", 3), ("d", 0)]), "d", None, Some("0")),
            (values(&[]), "a", Some("1"), None),
        ];
        for (right, name, in_left, in_right) in cases {
            let unlike = first_unlike(&left, &right).expect("they differ");
            let values = (unlike.left.as_deref(), unlike.right.as_deref());
            assert_eq!((unlike.name.as_str(), values), (name, (in_left, in_right)));
        }
    }

    #[test]
    fn rows_add_up_in_whatever_order_and_the_nearest_to_its_own_limit_stands() {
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
