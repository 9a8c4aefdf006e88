//! What the HTML report of all limits adds to the terminal: the log, the times of the peaks, and charts.

use super::headline::by_time_of_excess;
use super::row::{HEADINGS, Row};
use super::study::Runs;
use crate::sizing::levels::History;
use crate::sizing::limit::{SizedLimit, find};
use crate::sizing::rise::elapsed;
use groundhog_core::plan::traffic::log::Log;
use groundhog_core::words::{count, counted};
use groundhog_reports::format::{duration, measurement};
use groundhog_reports::sizing::{TableReport, TimeChart};
use groundhog_sim::plan::Scenario;

/// A limit has a chart if the load uses this share of it, or if it is the tightest one with a time series.
const TIGHT_SHARE: f64 = 0.5;

/// A rise is drawn up to this multiple of the time at which it exceeds the limit. Any more would dwarf the log.
const MAX_RISE_LENGTHS: f64 = 1.25;

pub fn new(
    rows: &[Row],
    limits: &[SizedLimit],
    measured: &Runs,
    scenario: &Scenario,
    is_excerpt: bool,
) -> TableReport {
    let mut page = TableReport::default();
    page.headings = &HEADINGS;
    page.rows = rows.iter().map(Row::cells).collect();
    let mut timed_rows =
        Vec::from_iter(rows.iter().filter(|row| row.peak_at_s.or(row.exceeded_at_s).is_some()));
    timed_rows.sort_by(|left, right| by_time_of_excess(left, right));
    for row in timed_rows {
        let rise = find(limits, row.key).and_then(|limit| limit.rise);
        let describe = |time_s: f64| {
            let mark = if rise.is_some_and(|rise| time_s > rise.from_s) { "~" } else { "" };
            format!("{mark}{}", elapsed(time_s))
        };
        let [exceeded, peak] =
            [row.exceeded_at_s, row.peak_at_s].map(|time_s| time_s.map_or_else(|| "-".to_owned(), describe));
        page.times.push(vec![row.key.to_owned(), exceeded, peak]);
    }
    let log = scenario.log.as_ref();
    let caveat = if is_excerpt {
        " Only its busiest parts were simulated, so the charts are too low elsewhere."
    } else {
        ""
    };
    page.load = log.map(|log| describe_log(log) + caveat);

    let log_length_s = log.map(|log| log.length_us as f64 / 1e6);
    let Some(offered) = measured.series.first().map(|series| &series.offered) else { return page };
    let Some(last_slice) = offered.values.iter().rposition(|messages| *messages > 0) else { return page };
    page.slice_ns = (offered.slice_s * 1e9).round() as u64;
    let traffic_s = offered.start_of(last_slice + 1);
    let new_chart = |title: &str, history: &History, until_s: f64| {
        let mut chart = TimeChart::new(title, steps(history, until_s));
        chart.repeated_from_s = log_length_s.filter(|length_s| length_s + history.slice_s < until_s);
        chart
    };
    let messages = if is_excerpt { "Simulated messages" } else { "Offered messages" };
    let title = format!("{messages} per second, as means over {}", duration(page.slice_ns));
    let mut load = new_chart(&title, offered, traffic_s);
    load.levels.iter_mut().for_each(|(_, messages)| *messages /= offered.slice_s);
    page.charts.push(load);

    for row in rows.iter().filter(|row| row.share_used > 0.0) {
        let Some(SizedLimit { history: Some(history), rise, .. }) = find(limits, row.key) else { continue };
        if row.share_used < TIGHT_SHARE && page.charts.len() > 1 {
            break;
        }
        let until_s =
            rise.map_or(traffic_s.max(row.peak_at_s.unwrap_or(0.0) + history.slice_s), |rise| rise.from_s);
        let mut chart = new_chart(&format!("Use of {}", row.key), history, until_s);
        chart.limit = row.present.map(|present| (format!("present limit: {}", count(present)), present));
        if let Some(rise) = rise {
            let exceeded_at_s = row.exceeded_at_s.unwrap_or(rise.until_s).max(rise.from_s);
            let end_s = rise.until_s.min(MAX_RISE_LENGTHS * exceeded_at_s);
            let times_s = [rise.from_s, rise.time_of(0).clamp(rise.from_s, end_s), end_s];
            chart.estimate = times_s.map(|time_s| (time_s, rise.level_at(time_s) as f64)).to_vec();
        }
        page.charts.push(chart);
    }
    page
}

fn describe_log(log: &Log) -> String {
    let length_s = log.length_us as f64 / 1e6;
    format!(
        "The log has {} from {} in {}, at a mean of {}/s.",
        counted(log.messages, "message"),
        log.senders.map_or_else(|| "unnamed senders".to_owned(), |senders| counted(senders, "sender")),
        elapsed(length_s),
        measurement(log.messages as f64 / length_s)
    )
}

/// The corners of a line that holds each value for its slice, from the start of the traffic to `until_s`.
fn steps(history: &History, until_s: f64) -> Vec<(f64, f64)> {
    let mut points = Vec::new();
    for slice in (history.slice_at(0.0)..).take_while(|slice| history.start_of(*slice) < until_s) {
        // A series ends with its last change.
        let value = history.values.get(slice).or(history.values.last()).map_or(0.0, |value| *value as f64);
        points.extend([slice, slice + 1].map(|edge| (history.start_of(edge).clamp(0.0, until_s), value)));
    }
    points
}
