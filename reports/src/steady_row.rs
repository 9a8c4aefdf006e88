//! Names the row of `steady-latency` in results that have only one class.
//!
//! Up to 0.1.14, a row `traffic` could stand for all classes. If stored results have only one class, that row gets its
//! name. Otherwise it cannot be split, and a comparison uses the latencies of the whole run, which have classes.

use groundhog_core::metrics::STEADY_LATENCY;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeSet;

const OLD_ROW: &str = "traffic";

/// Converts stored metrics whose keys are words, such as `steady-latency traffic p99_ns`.
pub(crate) fn with_class_name<M, V>(metrics: M) -> M
where
    M: IntoIterator<Item = (String, V)> + FromIterator<(String, V)>,
    V: PartialEq<u64>,
{
    let metrics = Vec::from_iter(metrics);
    let class = only_row("latency", metrics.iter().map(|(key, value)| (key, value)));
    renamed(metrics, OLD_ROW, class.as_deref().unwrap_or(OLD_ROW))
}

/// Reads such metrics, for `#[serde(deserialize_with)]`.
pub(crate) fn deserialize<'de, D, M, V>(deserializer: D) -> Result<M, D::Error>
where
    D: Deserializer<'de>,
    M: Deserialize<'de> + IntoIterator<Item = (String, V)> + FromIterator<(String, V)>,
    V: PartialEq<u64>,
{
    M::deserialize(deserializer).map(with_class_name)
}

/// The name of the row of the latency `id`, if exactly one has samples.
pub(crate) fn only_row<'m, V>(id: &str, metrics: impl Iterator<Item = (&'m String, &'m V)>) -> Option<String>
where
    V: PartialEq<u64> + 'm,
{
    let prefix = format!("{id} ");
    let mut rows = BTreeSet::new();
    let mut empty_rows = BTreeSet::new();
    for (key, value) in metrics {
        let Some((row, field)) = key.strip_prefix(&prefix).and_then(|rest| rest.split_once(' ')) else {
            continue;
        };
        rows.insert(row);
        if field == "samples" && *value == 0 {
            empty_rows.insert(row);
        }
    }
    rows.retain(|row| !empty_rows.contains(row));
    let row = rows.pop_first()?;
    rows.is_empty().then(|| row.to_owned())
}

pub(crate) fn renamed<M, V>(metrics: impl IntoIterator<Item = (String, V)>, old_row: &str, new_row: &str) -> M
where
    M: FromIterator<(String, V)>,
{
    let [old, new] = [old_row, new_row].map(|row| format!("{STEADY_LATENCY} {row} "));
    metrics.into_iter().map(|(key, value)| (key.replacen(&old, &new, 1), value)).collect()
}
