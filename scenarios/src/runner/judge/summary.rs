//! Verdict counts per sender.

use super::Answer;
use crate::support::print::text::width;
use groundhog_reports::{count, table};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::iter::{once, repeat};

/// The number of origins that get their own rows.
const SHOWN: usize = 20;

/// Columns that a verdict and its count need beside the origin.
const VERDICT_AND_COUNT: usize = 32;

/// How often each verdict was given.
type Counts = BTreeMap<&'static str, u64>;

/// Counts by origin and verdict.
#[derive(Default)]
pub struct Summary(BTreeMap<String, Counts>);

impl Summary {
    /// Counts an answer, unless it is `done`. The answers in `also` have no origin.
    pub fn count(&mut self, origin: Option<String>, answer: &Answer) {
        if answer.verdict != Answer::DONE {
            let origin = origin.unwrap_or_else(|| "-".to_owned());
            *self.0.entry(origin).or_default().entry(answer.verdict).or_default() += 1;
        }
        answer.also.iter().for_each(|also| self.count(None, also));
    }

    /// Formats one row per origin and verdict, with the busiest origin first.
    pub fn table(self, origin: &str) -> String {
        if self.0.is_empty() {
            return "No record needs a verdict.\n".to_owned();
        }
        let mut rows: Vec<(String, Counts)> = self.0.into_iter().collect();
        rows.sort_by_key(|(_, counts)| Reverse(counts.values().sum::<u64>()));
        let all = sum(&rows);
        let rest = rows.split_off(rows.len().min(SHOWN));
        if !rest.is_empty() {
            rows.push((format!("{} others", rest.len()), sum(&rest)));
        }
        rows.push(("all".to_owned(), all));
        let width = width();
        let lines = rows.iter().flat_map(|(name, counts)| {
            let names = once(shortened(name, width - VERDICT_AND_COUNT)).chain(repeat(String::new()));
            names.zip(counts).map(|(name, (verdict, times))| vec![name, (*verdict).to_owned(), count(*times)])
        });
        table(&[origin, "verdict", "answers"], &lines.collect::<Vec<_>>(), width)
    }
}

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
