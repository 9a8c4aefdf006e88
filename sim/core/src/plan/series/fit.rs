//! Lengthens the measured time of steady traffic until it holds all faults and bursts.
//!
//! A key can differ between seeds, so lengths are computed from the bounds of its distribution.

use super::Series;
use super::keys::Target;
use crate::plan::Scenario;
use crate::plan::keys::TRAFFIC;
use crate::plan::keys::properties::Subject;

/// The longest that faults may make a run, in microseconds: 30 days.
pub(super) const MAX_FITTED_US: u64 = 30 * 86_400_000_000;

/// A measured time that had to be lengthened gets another 1/8, so that it includes the recovery from the last
/// fault.
const AFTERMATH_DIVISOR: u64 = 8;

impl Series<'_> {
    /// How many occurrences can be in progress, if no two may overlap at the same node or link.
    pub(super) fn max_concurrent(&self, sender_count: u64) -> u64 {
        if !self.scenario.flows.is_empty() && self.target() == Target::Any {
            return self.scenario.nodes.into();
        }
        // If each occurrence affects only one sender, different senders can have one at the same time. A
        // burst comes from one sender unless it targets `AllSenders`. A fault moves from sender to sender
        // only if it targets `Senders`.
        let senders_take_turns = match self.subject {
            Subject::Burst => self.target() != Target::AllSenders,
            _ => self.target() == Target::Senders,
        };
        if senders_take_turns { sender_count } else { 1 }
    }

    /// The time needed for all occurrences. A rate needs time for only one.
    fn needed_us(&self, sender_count: u64) -> u64 {
        let max_concurrent = self.max_concurrent(sender_count);
        if self.period_ms().is_some() || self.max_count() <= max_concurrent {
            return self.length_us();
        }
        // The starts are evenly staggered, so that at most `max_concurrent` occurrences overlap.
        let last_start_us = self.length_us().saturating_mul(self.max_count() - 1) / max_concurrent;
        last_start_us.saturating_add(self.length_us())
    }

    /// The time between two occurrences at the highest rate, or `None` if the count is not a rate.
    fn interval_us(&self) -> Option<u64> {
        self.period_ms().map(|period_ms| period_ms * 1_000 / self.max_count())
    }

    /// Rounds `time_us` up to a whole number of a rate's intervals. Returns it unchanged if the count is not
    /// a rate.
    fn round_up_to_intervals(&self, time_us: u64) -> u64 {
        let Some(period_ms) = self.period_ms() else { return time_us };
        let period_us = u128::from(period_ms) * 1_000;
        // `count_in` rounds up.
        let occurrences = u128::from(self.count_in(self.max_count(), time_us));
        let rounded_us = occurrences * period_us / u128::from(self.max_count());
        u64::try_from(rounded_us).unwrap_or(u64::MAX).max(time_us)
    }
}

fn placed_series(scenario: &Scenario) -> impl Iterator<Item = Series<'_>> {
    Series::all(scenario).into_iter().filter(Series::is_placed)
}

/// The measured time, at least `requested_us`, that holds every placed series. It has no upper limit.
pub(super) fn needed_duration_us(scenario: &Scenario, requested_us: u64) -> u64 {
    // With fewer senders, fewer occurrences can overlap, so the minimum needs the most time.
    let (min_senders, _) = scenario.distribution(&TRAFFIC.senders).bounds();
    let min_senders = crate::plan::traffic::log::sender_nodes(min_senders.unsigned_abs());
    let mut fitted_us = requested_us;
    let needed_us = placed_series(scenario).map(|series| series.needed_us(min_senders)).max().unwrap_or(0);
    if needed_us > requested_us {
        fitted_us = needed_us.saturating_add(needed_us / AFTERMATH_DIVISOR);
    }
    // A rate is rounded up to a whole number of occurrences, which distorts the rarest series the most. Make
    // the time a multiple of that series' interval, so that its rate is exact.
    let rarest = placed_series(scenario).max_by_key(Series::interval_us);
    rarest.map_or(fitted_us, |series| series.round_up_to_intervals(fitted_us))
}

/// How long steady traffic is measured, if `duration_us` is requested.
pub fn fitted_duration_us(scenario: &Scenario, duration_us: u64) -> u64 {
    let duration_us = scenario.script.measured_us(scenario, duration_us);
    needed_duration_us(scenario, duration_us).min(MAX_FITTED_US)
}

/// Whether a longer measured time lowers the rate of some series, because it has a count per run. A single
/// occurrence has no rate.
pub(crate) fn fitting_spreads_counts(scenario: &Scenario) -> bool {
    placed_series(scenario).any(|series| series.period_ms().is_none() && series.is_repeated())
}

/// The longest that one fault or burst lasts.
pub(crate) fn longest_us(scenario: &Scenario) -> u64 {
    placed_series(scenario).map(|series| series.length_us()).max().unwrap_or(0).min(MAX_FITTED_US)
}
