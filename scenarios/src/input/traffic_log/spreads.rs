//! Decides over how long the messages of each row are spread. A log does not state that, so its times must show it.

use super::arrivals::TimedRow;
use super::remarks::{MAX_LISTED, Remarks};
use super::times::{Form, MINUTE_US, SECOND_US};
use groundhog_core::plan::traffic::log::Resolution;
use groundhog_reports::format::{first_of, simulated};
use std::collections::BTreeSet;
use std::ops::Range;

/// Fewer rows may have been written by hand, and can form a pattern by chance.
const MIN_EXPORTED_ROWS: usize = 20;

const EXACT_TIMES: &str = "Export exact times or counts. If these times are exact, write them as the time since the start, such as `60s`.";

/// Spreads each count until the next of the sorted `rows`, or over one interval if an export has left out the
/// empty ones. Only the gaps that start in `selected_us` are reported.
pub fn spread_counts(rows: &mut [TimedRow], form: Form, selected_us: &Range<i64>, remarks: &mut Remarks) {
    let gaps = gaps(rows);
    let is_export = matches!(form, Form::Absolute | Form::WithoutZone) || gaps.len() >= MIN_EXPORTED_ROWS;
    // `GROUP BY` writes no count of 0. A log with one states its pauses and its end itself.
    let has_zero = rows.iter().filter(|timed| timed.row.count == 0).count() as u64 > remarks.missing_counts;
    let usual_us = usual_gap(&gaps);
    let interval_us = usual_us.or_else(|| grid_step(&gaps));
    let omits_intervals = is_export && !has_zero;

    let mut before_gaps = Vec::new();
    let mut spread_us = 0;
    for (index, moment) in rows.chunk_by_mut(|one, next| one.us == next.us).enumerate() {
        // The last count lasts as long as the one before it.
        if let Some(&gap_us) = gaps.get(index) {
            spread_us = gap_us;
            if let Some(interval_us) = interval_us
                && gap_us > interval_us + interval_us / 2
                && moment.iter().any(|timed| timed.row.count > 0)
            {
                if selected_us.contains(&moment[0].us) {
                    before_gaps.push(moment[0].line);
                }
                if omits_intervals {
                    spread_us = interval_us;
                }
            }
        }
        set_spread(moment, spread_us);
    }

    let Some(interval_us) = interval_us else { return };
    let is_drawn_curve = has_zero && !(is_export && usual_us.is_some());
    if before_gaps.is_empty() || is_drawn_curve {
        return;
    }
    remarks.omits_intervals = omits_intervals;
    let reading = if omits_intervals {
        "The missing ones were taken as empty."
    } else {
        "Such a count was spread until the next row. If the gap was idle, the real peak is higher."
    };
    // An export with a usual interval is not taken for a drawn curve.
    let otherwise = if is_export && usual_us.is_some() {
        "add a row for each interval"
    } else {
        "end the log with a count of 0"
    };
    remarks.doubt(&format!(
        "The counts seem to be for intervals of {}, but a gap follows line {}. {reading} Start each idle gap \
         with a count of 0, or else {otherwise}.",
        duration(interval_us),
        first_of(&before_gaps, MAX_LISTED)
    ));
}

/// Spreads each of the sorted `rows` over the step to which its time was rounded. `written_us` is the smallest unit
/// in the text of the times, if that is a minute or more.
pub fn spread_messages(
    rows: &mut [TimedRow],
    written_us: Option<i64>,
    may_be_rounded: bool,
    remarks: &mut Remarks,
) -> Resolution {
    let are_whole = |unit_us: i64| rows.iter().all(|row| row.us % unit_us == 0);
    if !are_whole(SECOND_US) {
        return Resolution::Exact;
    }
    let mut step_us = written_us.filter(|unit_us| are_whole(*unit_us));
    if are_whole(MINUTE_US)
        && (may_be_rounded || step_us.is_some())
        && let Some(shared_us) = shared_step(rows)
        && step_us != Some(shared_us)
    {
        let step = duration(shared_us);
        if has_repeated_sender(rows) {
            step_us = Some(shared_us);
            remarks.doubt(&format!(
                "The log's times seem to be rounded to {step}. If its messages really came at once, the real peak is \
                 higher. {EXACT_TIMES}"
            ));
        } else {
            remarks.doubt(&format!(
                "The log's senders seem to share a timer of {step}. If their times were only rounded, the real peak \
                 is lower. {EXACT_TIMES}"
            ));
        }
    }
    set_spread(rows, step_us.unwrap_or(SECOND_US));
    if step_us.is_some() { Resolution::Counts } else { Resolution::WholeSeconds }
}

pub fn duration(us: i64) -> String {
    simulated(us.unsigned_abs() / 1_000)
}

fn set_spread(rows: &mut [TimedRow], spread_us: i64) {
    rows.iter_mut().for_each(|timed| timed.row.spread_us = spread_us.unsigned_abs());
}

/// The distances between consecutive different times.
pub fn gaps(rows: &[TimedRow]) -> Vec<i64> {
    rows.array_windows().map(|[row, next]| next.us - row.us).filter(|gap_us| *gap_us > 0).collect()
}

/// The length of most gaps, give or take the tenth by which a collector can be late.
pub fn usual_gap(gaps: &[i64]) -> Option<i64> {
    let mut sorted = gaps.to_vec();
    sorted.sort_unstable();
    let median_us = *sorted.get(gaps.len().saturating_sub(1) / 2)?;
    let shorter = sorted.partition_point(|gap_us| *gap_us < median_us - median_us / 10);
    let similar = sorted.partition_point(|gap_us| *gap_us <= median_us + median_us / 10) - shorter;
    // The first and the last interval can be partial. Many short gaps mean a finer interval.
    (2 * similar > gaps.len() && shorter <= 2 + gaps.len() / 20).then_some(median_us)
}

/// The step of which all gaps are multiples, if it is one of them or whole minutes.
fn grid_step(gaps: &[i64]) -> Option<i64> {
    let step_us = gaps.iter().copied().reduce(greatest_common_divisor)?;
    (step_us % MINUTE_US == 0 || (step_us % SECOND_US == 0 && gaps.contains(&step_us))).then_some(step_us)
}

fn greatest_common_divisor(one: i64, other: i64) -> i64 {
    if other == 0 { one } else { greatest_common_divisor(other, one % other) }
}

/// The step between the times, if so many rows share each that it is no accident.
fn shared_step(rows: &[TimedRow]) -> Option<i64> {
    let gaps = gaps(rows);
    if rows.len() < MIN_EXPORTED_ROWS.max(2 * (gaps.len() + 1)) {
        return None;
    }
    // One gap may be a pause of any length.
    if gaps.len() < 2 { Some(MINUTE_US) } else { grid_step(&gaps) }
}

/// Whether a sender has several rows at one time, which a timer would not cause.
fn has_repeated_sender(rows: &[TimedRow]) -> bool {
    rows.chunk_by(|one, next| one.us == next.us).any(|moment| {
        BTreeSet::from_iter(moment.iter().map(|timed| timed.row.sender_number())).len() < moment.len()
    })
}
