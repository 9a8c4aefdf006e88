//! How often each verdict was given to whom.

use super::Answer;
use crate::support::print::text::width;
use groundhog_reports::{count, table};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::iter::{once, repeat};

/// Origins that are shown each by itself.
const SHOWN: usize = 20;

/// Columns that a verdict and its count need beside the origin.
const VERDICT_AND_COUNT: usize = 32;

/// How often each verdict was given.
type Counts = BTreeMap<&'static str, u64>;

/// Counts by origin and verdict.
#[derive(Default)]
pub struct Summary(BTreeMap<String, Counts>);

impl Summary {
    /// One more answer, and those that became due with it, which are to nobody's line. What decides nothing is not counted.
    pub fn count(&mut self, origin: Option<String>, answer: &Answer) {
        if answer.verdict != Answer::DONE {
            let origin = origin.unwrap_or_else(|| "-".to_owned());
            *self.0.entry(origin).or_default().entry(answer.verdict).or_default() += 1;
        }
        answer.also.iter().for_each(|also| self.count(None, also));
    }

    /// As a table, a line for each verdict: whoever got most answers stands first.
    pub fn told(self, origin: &str) -> String {
        if self.0.is_empty() {
            return "No line asks for a verdict: nothing was judged.\n".to_owned();
        }
        let mut rows: Vec<(String, Counts)> = self.0.into_iter().collect();
        rows.sort_by_key(|(_, counts)| Reverse(counts.values().sum::<u64>()));
        let (all, rest) = (sum(&rows), rows.split_off(rows.len().min(SHOWN)));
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
