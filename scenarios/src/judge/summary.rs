//! The table of `groundhog judge --summary`: how often each verdict was given for each origin.

use super::Answer;
use crate::process::print::text::width;
use groundhog_core::words::count;
use groundhog_reports::text::table::table;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::iter::{once, repeat};

/// The number of origins that get their own rows.
const MAX_ORIGINS: usize = 20;

/// The terminal columns that a verdict and its count need beside the origin.
const VERDICT_AND_COUNT_WIDTH: usize = 32;

/// How often each verdict was given.
type Counts = BTreeMap<&'static str, u64>;

/// Counts by origin and verdict.
#[derive(Default)]
pub struct Summary {
    by_origin: BTreeMap<String, Counts>,
}

impl Summary {
    /// Counts an answer, unless its verdict is `done`. The answers in `answer.also` are counted in the row
    /// `-`, like any answer without an origin.
    pub fn count(&mut self, origin: Option<String>, answer: &Answer) {
        if answer.verdict != Answer::DONE {
            let origin = origin.unwrap_or_else(|| "-".to_owned());
            *self.by_origin.entry(origin).or_default().entry(answer.verdict).or_default() += 1;
        }
        answer.also.iter().for_each(|also| self.count(None, also));
    }

    /// Formats one row per origin and verdict, with the busiest origin first.
    pub fn table(self, origin_heading: &str) -> String {
        if self.by_origin.is_empty() {
            return "No record needs a verdict.\n".to_owned();
        }
        let mut rows: Vec<(String, Counts)> = self.by_origin.into_iter().collect();
        rows.sort_by_key(|(_, counts)| Reverse(counts.values().sum::<u64>()));
        let all = sum(&rows);
        let rest = rows.split_off(rows.len().min(MAX_ORIGINS));
        if !rest.is_empty() {
            rows.push((format!("{} others", rest.len()), sum(&rest)));
        }
        rows.push(("all".to_owned(), all));
        let width = width();
        let mut lines = Vec::new();
        for (origin, counts) in &rows {
            // Only the first line of an origin shows its name.
            let labels =
                once(shortened(origin, width - VERDICT_AND_COUNT_WIDTH)).chain(repeat(String::new()));
            for (label, (verdict, times)) in labels.zip(counts) {
                lines.push(vec![label, (*verdict).to_owned(), count(*times)]);
            }
        }
        table(&[origin_heading, "verdict", "answers"], &lines, width)
    }
}

/// The counts of all `rows` added up by verdict.
fn sum(rows: &[(String, Counts)]) -> Counts {
    let mut sum = Counts::new();
    for (verdict, times) in rows.iter().flat_map(|(_, counts)| counts) {
        *sum.entry(verdict).or_default() += times;
    }
    sum
}

/// A name of at most `width` columns.
fn shortened(name: &str, width: usize) -> String {
    if name.chars().count() <= width {
        return name.to_owned();
    }
    name.chars().take(width - 3).chain("...".chars()).collect()
}
