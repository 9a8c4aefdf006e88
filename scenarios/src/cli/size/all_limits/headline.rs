//! The answer above the table of limits: which limit is hit first and when, and how the load is then served.

use super::limit::FLOOR;
use super::row::{Basis, Row};
use crate::support::sizing::metrics::Metrics;
use groundhog_reports::{count, duration, measurement, simulated};
use groundhog_sim::plan::Scenario;
use groundhog_sim::traffic::log::Log;
use serde::Serialize;
use std::cmp::Ordering;

/// What becomes of the messages at the recommended values. The latencies are those of the delivered ones.
#[derive(Default, Serialize)]
pub struct Service {
    undelivered_percent: Option<f64>,
    p50_ns: Option<u64>,
    p99_ns: Option<u64>,
    max_ns: Option<u64>,
}

impl Service {
    pub fn of(metrics: &Metrics) -> Self {
        let [p50_ns, p99_ns, max_ns] = [50, 99, 100].map(|percent| metrics.latency_of_delivered(percent));
        Self { undelivered_percent: Some(100.0 * metrics.share("undelivered")), p50_ns, p99_ns, max_ns }
    }

    /// Sentences that each follow a space.
    pub fn describe(&self) -> String {
        let Some(percent) = self.undelivered_percent else { return String::new() };
        let mut text = format!(
            " At the recommended values, {}% of the simulated messages are undelivered.",
            measurement(percent)
        );
        if let [Some(p50), Some(p99), Some(max)] =
            [self.p50_ns, self.p99_ns, self.max_ns].map(|ns| ns.map(duration))
        {
            text += &format!(" Latency is {p50} at the median, {p99} at p99 and {max} at most.");
        }
        text
    }
}

pub fn describe_limits(rows: &[Row], scenario: &Scenario) -> String {
    let mut sentences = Vec::new();
    if let Some(row) = earliest(rows.iter().filter(|row| row.is_exceeded())) {
        sentences.push(describe_excess(row, scenario));
        let others = rows.iter().filter(|other| other.is_exceeded() && other.key != row.key);
        let others = Vec::from_iter(others.map(|other| other.key));
        if !others.is_empty() {
            sentences.push(format!("It also exceeds {}.", others.join(" and ")));
        }
    }
    // A full floor refuses nothing while the pool has room.
    let will_be_exceeded = |row: &&Row| {
        row.basis == Basis::Estimate && row.share_used > 1.0 && !row.is_exceeded() && row.key != FLOOR
    };
    if let Some(row) = earliest(rows.iter().filter(will_be_exceeded)) {
        let when = when(row.exceeded_at_s, scenario);
        sentences.push(format!("The use of {} is still rising, and would exceed the limit{when}.", row.key));
        if row.recommended < Some(row.peak) {
            sentences.push("No safe value prevents that, and the simulation ends before it.".to_owned());
        }
    }
    if sentences.is_empty()
        && let Some(row) = rows.first().filter(|row| row.share_used > 0.0)
    {
        let uses = if row.basis == Basis::Estimate { "would use about" } else { "uses" };
        sentences.push(format!(
            "The tightest limit is {}: the load {uses} {}% of it{}.",
            row.key,
            measurement(100.0 * row.share_used),
            when(row.peak_at_s, scenario)
        ));
    }
    if let Some(Row { key, missing_key: Some(missing), .. }) =
        rows.iter().find(|row| row.basis == Basis::Invented)
    {
        sentences.push(format!("Without {missing}, {key} cannot be sized."));
    }
    if sentences.is_empty() {
        return "The load uses no limit whose key is known.".to_owned();
    }
    sentences.join(" ")
}

/// The row that is exceeded first, or the first row if no time is known.
fn earliest<'r>(rows: impl Iterator<Item = &'r Row>) -> Option<&'r Row> {
    rows.min_by(|left, right| by_time_of_excess(left, right))
}

pub fn by_time_of_excess(left: &Row, right: &Row) -> Ordering {
    let time_s = |row: &Row| row.exceeded_at_s.unwrap_or(f64::INFINITY);
    time_s(left).total_cmp(&time_s(right))
}

fn describe_excess(row: &Row, scenario: &Scenario) -> String {
    let present = count(row.present.expect("only a finite limit is exceeded"));
    let excess = if row.lost_share > 0.0 {
        format!("the limit of {present} loses {}% of the messages", measurement(100.0 * row.lost_share))
    } else {
        let rising = if row.basis == Basis::Estimate { " and still rising" } else { "" };
        format!("its peak is {}{rising}, but the limit is {present}", count(row.measured))
    };
    let mut text = format!("The load exceeds {}: {excess}.", row.key);
    if row.exceeded_at_s.is_some() && Log::of(scenario).is_some() {
        text += &format!(" That begins{}.", when(row.exceeded_at_s, scenario));
    }
    text
}

/// A time in a log as a phrase that follows a space. Other loads have no times that the user knows.
fn when(time_s: Option<f64>, scenario: &Scenario) -> String {
    let Some((time_s, log)) = time_s.zip(Log::of(scenario)) else { return String::new() };
    if time_s * 1e6 <= log.length_us as f64 {
        format!(" about {} into the log", elapsed(time_s))
    } else {
        format!(" after about {} of such traffic", elapsed(time_s))
    }
}

pub fn elapsed(time_s: f64) -> String {
    simulated((time_s * 1e3) as u64)
}
