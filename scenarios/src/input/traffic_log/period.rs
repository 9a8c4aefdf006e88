//! Selects a part of a traffic log by `traffic.period`, and finds the stray times that call for one.

use super::arrivals::TimedRow;
use super::remarks::MAX_LISTED;
use super::times::{self, Form, HOUR_US, SECOND_US};
use crate::input::logs::quoted;
use groundhog_core::words::counted;
use groundhog_reports::format::first_of;
use std::ops::Range;

/// One row in this many, at each end of a log, can have a stray time.
const ROWS_PER_STRAY: usize = 20;

/// The times of `FROM..TO`. They stay text until the log has given their unit. An empty one is no bound.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Period {
    from: String,
    to: String,
}

impl Period {
    pub const EXPECTED: &str = "expected FROM..TO, such as 2026-01-31..2026-02-01";

    pub fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self::default());
        }
        let (from, to) = text.split_once("..").ok_or(Self::EXPECTED)?;
        Ok(Self { from: from.trim().to_owned(), to: to.trim().to_owned() })
    }

    /// The microseconds that it selects from times of this `form`. `unit_us` is that of their column.
    pub(super) fn range(&self, form: Form, unit_us: Option<f64>) -> Result<Range<i64>, String> {
        let bound = |text: &str, unbounded_us: i64| {
            if text.is_empty() {
                return Ok(unbounded_us);
            }
            let invalid = |cause: &str| format!("{} in traffic.period is invalid: {cause}", quoted(text));
            let (us, own_form) = times::parse(text, unit_us).map_err(invalid)?;
            match (own_form, form) {
                (Form::WithoutZone, Form::Absolute)
                | (Form::Elapsed, Form::AssumedSeconds)
                | (Form::AssumedSeconds, Form::Elapsed) => Ok(us),
                _ if own_form == form => Ok(us),
                _ => Err(invalid(&format!(
                    "it is {}, but the log has {}",
                    own_form.describe(),
                    form.describe()
                ))),
            }
        };
        Ok(bound(&self.from, i64::MIN)?..bound(&self.to, i64::MAX)?)
    }
}

/// The value of `traffic.period` that selects these sorted rows.
pub fn covering(rows: &[TimedRow], form: Form) -> String {
    let from = times::format(rows[0].us, form);
    let to = times::format(rows[rows.len() - 1].us + SECOND_US, form);
    quoted(&format!("{from}..{to}"))
}

/// Advice to leave out the few of the sorted `rows` that are far from the others, if there are any.
pub fn advice_on_strays(rows: &[TimedRow], form: Form) -> Option<String> {
    let mut first = rows.len() / ROWS_PER_STRAY;
    let mut last = rows.len() - 1 - first;
    let max_gap_us = (rows[last].us - rows[first].us).max(HOUR_US);
    while first > 0 && rows[first].us - rows[first - 1].us <= max_gap_us {
        first -= 1;
    }
    while rows.get(last + 1).is_some_and(|next| next.us - rows[last].us <= max_gap_us) {
        last += 1;
    }
    let lines = Vec::from_iter(rows[..first].iter().chain(&rows[last + 1..]).map(|row| row.line));
    if lines.is_empty() {
        return None;
    }
    Some(format!(
        "The log is stretched by {} far from the others (line {}). To use only the others, set traffic.period to {}",
        counted(lines.len() as u64, "time"),
        first_of(&lines, MAX_LISTED),
        covering(&rows[first..=last], form)
    ))
}
