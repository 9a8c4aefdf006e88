//! The answer above the table of limits: which limit is hit first and when, and how the load is then served.

use super::row::{Basis, Row};
use super::study::Runs;
use crate::sizing::limit::FLOOR;
use crate::sizing::rise::elapsed;
use groundhog_core::words::count;
use groundhog_reports::format::{duration, measurement};
use groundhog_sim::plan::Scenario;
use serde::Serialize;
use std::cmp::Ordering;

/// What becomes of the messages. The latencies are those of the delivered ones at the recommended values.
#[derive(Default, Serialize)]
pub struct Service {
    present_undelivered_percent: Option<f64>,
    undelivered_percent: Option<f64>,
    p50_ns: Option<u64>,
    p99_ns: Option<u64>,
    max_ns: Option<u64>,
}

/// Like [`service`], for the runs of an excerpt. Their shares and percentiles are not those of the log.
pub fn service_of_excerpt(present: Option<&Runs>, recommended: &Runs) -> (Service, String) {
    let losses =
        |Runs { metrics, ending, .. }: &Runs| match (metrics.undelivered_share > 0.0, ending.overflow) {
            (true, _) => "lose messages",
            (false, Some(_)) => "will lose later messages",
            (false, None) => "lose no message",
        };
    let mut text = " In the busiest parts of the log, ".to_owned();
    text.extend(present.map(|runs| format!("the present limits {}, and ", losses(runs))));
    text += &format!("the recommended values {}.", losses(recommended));
    let max_ns = recommended.metrics.latency_of_delivered(1_000);
    text.extend(max_ns.map(|ns| format!(" The slowest message there takes {}.", duration(ns))));
    (Service { max_ns, ..Service::default() }, text)
}

/// The service of both sets of values, and its sentences, which each follow a space.
pub fn service(present: Option<&Runs>, recommended: &Runs) -> (Service, String) {
    let mut text = String::new();
    let mut loss_at = |values: &str, Runs { metrics, ending, .. }: &Runs| {
        let measured = 100.0 * metrics.undelivered_share;
        let percent = ending.overflow.map_or(measured, |overflow| measured.max(100.0 * overflow.lost_share));
        let loss = if percent > measured {
            format!("up to about {percent:.0}% of later messages will be")
        } else {
            format!("{}% of the simulated messages are", measurement(percent))
        };
        text += &format!(" At the {values}, {loss} undelivered.");
        percent
    };
    let present_percent = present.map(|runs| loss_at("present limits", runs));
    let values = if present.is_some() { "recommended values" } else { "present and the recommended values" };
    let undelivered_percent = Some(loss_at(values, recommended));
    let latencies_ns = [500, 990, 1_000].map(|per_mille| recommended.metrics.latency_of_delivered(per_mille));
    if let [Some(p50), Some(p99), Some(max)] = latencies_ns.map(|ns| ns.map(duration)) {
        let doubt =
            if recommended.metrics.shares_nodes { ", or more, because senders share nodes" } else { "" };
        text += &format!(" Latency is {p50} at the median, {p99} at p99 and {max} at most{doubt}.");
    }
    let [p50_ns, p99_ns, max_ns] = latencies_ns;
    let present_undelivered_percent = present_percent.or(undelivered_percent);
    (Service { present_undelivered_percent, undelivered_percent, p50_ns, p99_ns, max_ns }, text)
}

pub fn describe_limits(rows: &[Row], scenario: &Scenario, is_excerpt: bool) -> String {
    // A full floor refuses nothing while the pool has room.
    let rows = Vec::from_iter(rows.iter().filter(|row| row.key != FLOOR || row.share_used <= 1.0));
    let mut exceeded = Vec::from_iter(rows.iter().filter(|row| row.lost_share > 0.0 || row.share_used > 1.0));
    exceeded.sort_by(|left, right| by_time_of_excess(left, right));
    let mut sentences =
        Vec::from_iter(exceeded.first().map(|row| describe_excess(row, scenario, is_excerpt)));
    if exceeded.len() > 1 {
        let others = Vec::from_iter(exceeded[1..].iter().map(|row| row.key));
        sentences.push(format!("The load also needs more of {}.", others.join(" and ")));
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

pub fn by_time_of_excess(left: &Row, right: &Row) -> Ordering {
    let time_s = |row: &Row| row.exceeded_at_s.unwrap_or(f64::INFINITY);
    time_s(left).total_cmp(&time_s(right))
}

fn describe_excess(row: &Row, scenario: &Scenario, is_excerpt: bool) -> String {
    let present = count(row.present.expect("only a finite limit is exceeded"));
    let excess = if row.lost_share > 0.0 {
        format!("the limit of {present} loses {}% of the messages", measurement(100.0 * row.lost_share))
    } else if Some(row.measured) <= row.present {
        let when = when(row.exceeded_at_s, scenario);
        return format!("The use of {} is still rising, and would exceed the limit{when}.", row.key);
    } else {
        let rising = if row.basis == Basis::Estimate { " and still rising" } else { "" };
        format!("its peak is {}{rising}, but the limit is {present}", count(row.measured))
    };
    let mut text = format!("The load exceeds {}: {excess}.", row.key);
    if row.exceeded_at_s.is_some() && scenario.log.as_ref().is_some() {
        let doubt = if is_excerpt { ", or earlier" } else { "" };
        text += &format!(" That begins{}{doubt}.", when(row.exceeded_at_s, scenario));
    }
    text
}

/// A time in a log as a phrase that follows a space. Other loads have no times that the user knows.
fn when(time_s: Option<f64>, scenario: &Scenario) -> String {
    let Some((time_s, log)) = time_s.zip(scenario.log.as_ref()) else { return String::new() };
    if time_s * 1e6 <= log.length_us as f64 {
        format!(" about {} into the log", elapsed(time_s))
    } else {
        format!(" after about {} of such traffic", elapsed(time_s))
    }
}
