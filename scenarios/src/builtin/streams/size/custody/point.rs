//! Runs one plan of `size custody`, and compares the result with a formula for the peak number of custody
//! entries and the end of the stall.

use super::plan::{DRAIN_INTERVAL_US, SIGNED_US, lost_mail_plan};
use crate::builtin::streams::size::ramp::load_failure;
use groundhog_engine::streams::record::CUSTODY_MAX_ENTRIES;
use groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS;
use groundhog_reports::Failure;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::run::{RunError, RunOptions, run};
use groundhog_streams::config::Config;
use groundhog_streams::invariants::stall_ends::CUSTODY_FULL;
use serde::Serialize;

/// The time that a drain pass may take to fetch a mail and have it admitted.
const DRAIN_ALLOWANCE_MS: u64 = 1_000;

/// One point of the series that `size custody` prints: the result of a run, beside the formula's prediction.
/// Times count from when the first lost mail was signed.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Point {
    pub lifetime_ms: u64,
    pub lost: u32,
    pub most_in_custody: u64,
    pub most_in_custody_by_the_formula: u64,
    /// When the stall ended. `None` if there was none, or if it outlasted the run.
    pub admits_again_after_ms: Option<u64>,
    pub admits_again_after_ms_by_the_formula: Option<u64>,
    /// Attempts to deliver mail that were refused because custody was full.
    pub deliveries_refused: u64,
    /// Mails that expired at their carriers.
    pub mails_expired: u64,
    /// A violated invariant, an early stop, or a mismatch with the formula.
    pub trouble: Option<Failure>,
}

/// What the formula predicts for one run.
#[derive(Debug, PartialEq)]
struct Prediction {
    peak_entries: u64,
    /// When the stall ends, if there is one.
    stall_end_ms: Option<u64>,
}

/// Predicts the peak custody use and the end of the stall, which is when the oldest entry is spent.
fn formula(lost: u32, lifetime_ms: u64, tolerance_ms: u64) -> Prediction {
    let lost = u64::from(lost);
    let capacity = CUSTODY_MAX_ENTRIES as u64;
    if lost < capacity {
        // Each day's new mail uses one more entry until the application takes it.
        return Prediction { peak_entries: lost + 1, stall_end_ms: None };
    }
    // Carriers may hold mail for `RELAY_INBOX_MAX_MS`, which is seven days.
    // The clock tolerance counts once for the transaction's lifetime, and once for the time that it is held.
    let spent_after_ms = lifetime_ms + RELAY_INBOX_MAX_MS + 2 * tolerance_ms;
    Prediction { peak_entries: capacity, stall_end_ms: Some(spent_after_ms) }
}

impl Point {
    /// Simulates the loss of `lost` mails.
    pub fn run(seed: u64, lost: u32, lifetime_ms: u64) -> Result<Self, RunError> {
        let plan = lost_mail_plan(seed, lost, lifetime_ms);
        let outcome = run(&plan, RunOptions::default())?;
        let config = plan.config.read::<Config>().expect("a benchmark plan has a streams configuration");
        let predicted = formula(lost, lifetime_ms, config.clock_tolerance_ms);
        let measured = outcome.readings();
        let mut point = Self {
            lifetime_ms,
            lost,
            most_in_custody: measured.mail_in_custody.map_or(0, |used| used.most),
            most_in_custody_by_the_formula: predicted.peak_entries,
            admits_again_after_ms: measured_stall_end_ms(&outcome),
            admits_again_after_ms_by_the_formula: predicted.stall_end_ms,
            deliveries_refused: measured.refusals.of(CUSTODY_FULL),
            mails_expired: measured.mail.of("expired"),
            trouble: None,
        };
        let load_label = format!("{lost} lost, lifetime {} s", lifetime_ms / 1_000);
        let mismatch = (!point.matches_formula()).then(|| "the result differs from the formula".to_owned());
        point.trouble = load_failure(&outcome, "size custody", &load_label, mismatch);
        Ok(point)
    }

    /// Whether the run matches the formula. The node frees a spent entry only at its next drain pass, so a
    /// stall must end after the predicted time, by at most one interval and the pass itself.
    fn matches_formula(&self) -> bool {
        let max_delay_ms = DRAIN_INTERVAL_US / 1_000 + DRAIN_ALLOWANCE_MS;
        let end_matches = match (self.admits_again_after_ms, self.admits_again_after_ms_by_the_formula) {
            (Some(measured), Some(predicted)) => predicted < measured && measured <= predicted + max_delay_ms,
            (measured, predicted) => measured == predicted,
        };
        end_matches && self.most_in_custody == self.most_in_custody_by_the_formula
    }
}

/// The time from the signing of the first lost mail to the end of the last stall. `None` if there was no
/// stall, or if it lasted until the end of the run.
fn measured_stall_end_ms(outcome: &Outcome) -> Option<u64> {
    let (stalls, _) = outcome.readings().custody_stalls?;
    let stall_end = stalls.last()?.until;
    let run_end = outcome.covered;
    (stall_end < run_end).then(|| (stall_end.as_us() - SIGNED_US) / 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn custody_stalls_from_64_lost_messages_until_the_first_is_spent() {
        const LIFETIME_MS: u64 = 600_000;
        const TOLERANCE_MS: u64 = 3_000;
        const WEEK_MS: u64 = 604_800_000;
        let no_stall = |peak_entries| Prediction { peak_entries, stall_end_ms: None };
        // The peak is the 63 lost mails and the day's new one.
        assert_eq!(formula(63, LIFETIME_MS, TOLERANCE_MS), no_stall(64));
        let stall =
            Prediction { peak_entries: 64, stall_end_ms: Some(WEEK_MS + LIFETIME_MS + 2 * TOLERANCE_MS) };
        for lost in [64, 65, 200] {
            assert_eq!(formula(lost, LIFETIME_MS, TOLERANCE_MS), stall);
        }
        assert_eq!(formula(0, 1, TOLERANCE_MS), no_stall(1));
    }

    const PREDICTED_END_MS: u64 = 1_000;

    /// A point with these ends of its stall. Its measured and its predicted peak are both 0.
    fn point(measured_end_ms: Option<u64>, predicted_end_ms: Option<u64>) -> Point {
        Point {
            admits_again_after_ms: measured_end_ms,
            admits_again_after_ms_by_the_formula: predicted_end_ms,
            ..Point::default()
        }
    }

    #[test]
    fn a_stall_must_end_at_the_first_drain_pass_after_the_predicted_time() {
        let matches = |end_ms| point(Some(end_ms), Some(PREDICTED_END_MS)).matches_formula();
        // One drain interval of 60 s, and 1 s for the pass itself.
        let latest_end_ms = PREDICTED_END_MS + 61_000;
        assert!(!matches(PREDICTED_END_MS));
        assert!(matches(PREDICTED_END_MS + 1));
        assert!(matches(latest_end_ms));
        assert!(!matches(latest_end_ms + 1));
    }

    #[test]
    fn a_stall_must_be_measured_exactly_if_it_is_predicted() {
        assert!(point(None, None).matches_formula());
        assert!(!point(None, Some(PREDICTED_END_MS)).matches_formula());
        assert!(!point(Some(9), None).matches_formula());
    }

    #[test]
    fn the_peak_must_equal_the_predicted_one() {
        let matching = point(Some(PREDICTED_END_MS + 1), Some(PREDICTED_END_MS));
        assert!(!Point { most_in_custody: 63, ..matching }.matches_formula());
    }
}
