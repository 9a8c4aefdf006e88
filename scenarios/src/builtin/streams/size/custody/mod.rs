//! `groundhog size custody`: measures when relay custody stalls, and for how long, with production limits.
//!
//! If every carrier loses a mail that a node has admitted but that its application has not taken, the mail's
//! custody entry stays until it is spent. Once all entries are used, the node can admit no new mail.
//!
//! Each run loses a given number of mails, and then sends one new message a day for `DAYS` days. The result
//! is compared with a formula that shares no code with the engine. `plan.rs` builds a run, `point.rs`
//! measures it as one `Point` of the chart, and this file reports the results.

mod plan;
mod point;

use super::ramp::RampOptions;
use crate::error::Result;
use groundhog_core::words::count;
use groundhog_engine::streams::record::CUSTODY_MAX_ENTRIES;
use groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS;
use groundhog_reports::Exit;
use groundhog_reports::curves::Sizing;
use plan::{DAYS, DRAIN_INTERVAL_US};
use point::Point;

/// Measure how much lost mail stalls relay custody, and for how long.
#[derive(clap::Args)]
pub struct Arguments {
    /// Numbers of messages that every carrier loses before the application takes them.
    #[arg(long, value_name = "N,N", value_delimiter = ',', default_values_t = [16, 32, 48, 63, 64, 65, 96],
        value_parser = clap::value_parser!(u32).range(1..=1_000))]
    lost: Vec<u32>,
    /// Transaction lifetimes to test, in seconds; at most four.
    #[arg(long, value_name = "S,S", value_delimiter = ',', default_values_t = [60, 600, 6_000],
        value_parser = clap::value_parser!(u64).range(1..=6_000))]
    lifetimes: Vec<u64>,
    #[command(flatten)]
    output: RampOptions,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let options = &arguments.output;
    let seed = options.seed;
    let measure = |lifetime_s, lost| Ok(Point::run(seed, lost, lifetime_s * 1_000)?);
    let (_folder_lock, points) =
        options.run_all("--lifetimes", &arguments.lifetimes, &arguments.lost, measure)?;
    let answer = answer_sentence(&points);
    // Mail may be held for seven days, so every stall includes that time. Subtract it, so that the chart
    // distinguishes the lifetimes.
    let excess_s = |ms: Option<u64>| ms.unwrap_or(0).saturating_sub(RELAY_INBOX_MAX_MS) / 1_000;
    // The chart has one curve for each lifetime.
    let curve = |points: &[Point]| {
        let coordinates = |point: &Point| {
            let measured_s = excess_s(point.admits_again_after_ms);
            let predicted_s = excess_s(point.admits_again_after_ms_by_the_formula);
            (u64::from(point.lost), measured_s, predicted_s)
        };
        let name = format!("lifetime {} s", count(points[0].lifetime_ms / 1_000));
        (name, points.iter().map(coordinates).collect())
    };
    let sizing = Sizing {
        title: "How much lost mail does relay custody hold?",
        answer: &answer,
        plotted: "Stall duration in seconds beyond 7 days (0: no stall) by number of lost messages",
        curves: points.chunk_by(|point, next| point.lifetime_ms == next.lifetime_ms).map(curve).collect(),
        limit: None,
        head: table_row(&points[0]).map(|(head, _)| head).to_vec(),
        rows: points.iter().map(|point| table_row(point).map(|(_, cell)| cell).to_vec()).collect(),
    };
    let note = format!(
        "Lost: messages that were admitted, not taken, and then lost by every carrier. One new message \
         follows each day. Formula: custody has {CUSTODY_MAX_ENTRIES} entries, and each is freed at \
         signing time + lifetime + 7 d + 2 x 3 s. The stall ends at the next drain pass (every {} s). \
         Refused: delivery attempts during the stall, counted at every pass.",
        DRAIN_INTERVAL_US / 1_000_000
    );
    let failures = points.iter().filter_map(|point| point.trouble.clone()).collect();
    let json = serde_json::json!({
        "question": "custody", "answer": answer, "seed": seed, "entries": CUSTODY_MAX_ENTRIES,
        "drain_pass_every_ms": DRAIN_INTERVAL_US / 1_000, "mails_after_the_loss": DAYS, "points": points,
    });
    options.print_and_write(&sizing, &note, &json, failures)
}

/// The table row, with the column heading of each cell.
fn table_row(point: &Point) -> [(&'static str, String); 8] {
    let stall_end = |ms: Option<u64>| ms.map_or("no stall".to_owned(), format_duration);
    [
        ("lifetime (s)", count(point.lifetime_ms / 1_000)),
        ("lost", count(point.lost.into())),
        ("peak in custody", count(point.most_in_custody)),
        ("by the formula", count(point.most_in_custody_by_the_formula)),
        ("admits again after", stall_end(point.admits_again_after_ms)),
        ("by the formula", stall_end(point.admits_again_after_ms_by_the_formula)),
        ("refused", count(point.deliveries_refused)),
        ("expired", count(point.mails_expired)),
    ]
}

/// Formats a duration, such as `7 d 00:10:06`.
fn format_duration(ms: u64) -> String {
    let seconds = ms / 1_000;
    let minutes = seconds / 60;
    let hours = minutes / 60;
    let days = hours / 24;
    format!("{days} d {:02}:{:02}:{:02}", hours % 24, minutes % 60, seconds % 60)
}

/// Summarises from which loss custody stalls, and for how long.
fn answer_sentence(points: &[Point]) -> String {
    let (stalled, unstalled): (Vec<&Point>, Vec<&Point>) =
        points.iter().partition(|point| point.deliveries_refused > 0);
    let most_without_stall = unstalled.iter().map(|point| point.lost).max();
    let Some(fewest_with_stall) = stalled.iter().map(|point| point.lost).min() else {
        let held = count(most_without_stall.unwrap_or(0).into());
        return format!(
            "Relay custody of {CUSTODY_MAX_ENTRIES} entries holds {held} lost messages and never stalls."
        );
    };
    let threshold = count(fewest_with_stall.into());
    let holds = match most_without_stall {
        Some(held) if held < fewest_with_stall => {
            format!("holds {} lost messages and stalls with {threshold}", count(held.into()))
        }
        _ => format!("stalls with {threshold} lost messages"),
    };
    let stall_ends_ms = || stalled.iter().filter_map(|point| point.admits_again_after_ms);
    let lasts = match (stall_ends_ms().min(), stall_ends_ms().max()) {
        (Some(min), Some(max)) if min == max => format!("for {}", format_duration(min)),
        (Some(min), Some(max)) => format!("for {} to {}", format_duration(min), format_duration(max)),
        _ => "to the end of the run".to_owned(),
    };
    let expired = stalled.iter().map(|point| point.mails_expired).max().unwrap_or(0);
    format!(
        "Relay custody of {CUSTODY_MAX_ENTRIES} entries {holds}: it admits no new mail {lasts} after the \
         first lost message was signed. Up to {expired} of the {DAYS} messages sent during the stall \
         expired at the carriers."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run with `lost` mails that stalled until `after_ms`, or did not stall.
    fn point(lost: u32, after_ms: Option<u64>) -> Point {
        let lifetime_ms = 60_000;
        let deliveries_refused = if after_ms.is_some() { 7 } else { 0 };
        Point { lifetime_ms, lost, admits_again_after_ms: after_ms, deliveries_refused, ..Point::default() }
    }

    #[test]
    fn the_answer_describes_only_the_simulated_loads() {
        let none = answer_sentence(&[point(3, None), point(9, None)]);
        assert_eq!(none, "Relay custody of 64 entries holds 9 lost messages and never stalls.");
        // 90,061 s are 1 day, 1 hour, 1 minute and 1 second.
        let both = answer_sentence(&[point(63, None), point(64, Some(90_061_000)), point(65, Some(2_000))]);
        for expected in
            ["holds 63 lost messages and stalls with 64", "for 0 d 00:00:02 to 1 d 01:01:01 after"]
        {
            assert!(both.contains(expected), "{both}");
        }
        assert!(answer_sentence(&[point(70, Some(1))]).contains("stalls with 70 lost messages:"));
    }
}
