//! Lengthens a run so that its faults and bursts fit into it.
//!
//! With steady traffic, the measured time grows until it holds them all ([`fitted_duration_us`]). Without it,
//! the fault period grows if `time.fit_faults` is set. [`conflict`] rejects a scenario that no run can hold.
//!
//! A [`Series`] is all the occurrences of one kind of fault or burst. It is *placed* if, with steady traffic,
//! its occurrences fall within the measured time. A key can differ between seeds, so lengths are computed
//! from the `bounds` of its distribution, which `Scenario::draw` returns.
//!
//! A series has a count. If it also has a `period_ms`, the count is a *rate*: that many occurrences in each
//! period. The *fault period* is the first part of a run, in which faults occur.

use super::Series;
use super::keys::{SeriesKeys, Target};
use super::kinds::{DOWNTIME_KEY, DurationPart, Subject};
use crate::plan::generator::TIME;
use crate::plan::traffic::{self, TRAFFIC};
use crate::plan::{Draft, Draw, Key, Scenario, Section};
use crate::words::{count as format_count, time as format_time};

/// The longest that faults may make a run, in microseconds: 30 days.
const MAX_FITTED_US: u64 = 30 * 86_400_000_000;

/// The most faults or bursts of one kind that a rate may produce in a run.
const MAX_OCCURRENCES: u64 = 20_000;

/// The most *strikes* of one kind in a run. An occurrence has one strike for each node or link that it
/// affects.
const MAX_STRIKES: u64 = 1_000_000;

/// A measured time that had to be lengthened gets another 1/8, so that it includes the recovery from the last
/// fault.
const AFTERMATH_DIVISOR: u64 = 8;

crate::section! {
    /// Whether long faults lengthen the run.
    FIT FitKeys time {
        /// If 1, the run is lengthened for faults that would otherwise be cut short. A --set of a fault's duration implies it.
        fit_faults = 0, 0..=1;
    }
}

pub(crate) const FIT_SECTION: Section = FitKeys::SECTION;

impl Series<'_> {
    /// The keys that set how long its faults last. A burst has none.
    fn duration_keys(&self) -> impl Iterator<Item = &'static str> {
        self.group.duration.iter().filter_map(|part| match *part {
            DurationPart::Ms(path) | DurationPart::Us(path) => Some(path),
            DurationPart::Messages { .. } => None,
        })
    }

    /// The time needed for all occurrences, if no two may overlap at the same node or link. A rate needs time
    /// for only one.
    fn needed_us(&self, sender_count: u64) -> u64 {
        // If each occurrence affects only one sender, different senders can have one at the same time. A
        // burst comes from one sender unless it targets `AllSenders`. A fault moves from sender to sender
        // only if it targets `Senders`.
        let senders_take_turns = match self.group.subject {
            Subject::Burst => self.target() != Target::AllSenders,
            _ => self.target() == Target::Senders,
        };
        let max_concurrent = if senders_take_turns { sender_count } else { 1 };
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
        // Without a period, `period_us` and `rounded_us` are 0, so the final `max` returns `time_us`.
        let period_us = u128::from(self.period_ms().unwrap_or(0)) * 1_000;
        let occurrences = u128::from(self.count_in(self.max_count(), time_us));
        let rounded_us = occurrences * period_us / u128::from(self.max_count());
        u64::try_from(rounded_us).unwrap_or(u64::MAX).max(time_us)
    }
}

fn placed_series(scenario: &Scenario) -> impl Iterator<Item = Series<'_>> {
    Series::all(scenario).into_iter().filter(Series::is_placed)
}

/// The measured time, at least `requested_us`, that holds every placed series. It has no upper limit.
fn needed_duration_us(scenario: &Scenario, requested_us: u64) -> u64 {
    let (min_senders, _) = scenario.draw(&TRAFFIC.senders).bounds();
    let min_senders = min_senders.unsigned_abs();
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
    needed_duration_us(scenario, duration_us).min(MAX_FITTED_US)
}

/// The longest that one fault or burst lasts.
pub(crate) fn longest_us(scenario: &Scenario) -> u64 {
    placed_series(scenario).map(|series| series.length_us()).max().unwrap_or(0).min(MAX_FITTED_US)
}

/// Finds faults or bursts that no run can hold. Returns the path of the offending key and an explanation.
pub(crate) fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    // `period_ms`, `target` and `arrivals` must be the same in every seed.
    for key in SeriesKeys::all().iter().flat_map(|keys| keys.section.keys) {
        let (min, max) = scenario.draw(key).bounds();
        if min != max {
            return Some((key.path, "expected a single value, not a distribution".to_owned()));
        }
    }
    let max_value = |key: &Key| {
        let (_, max) = scenario.draw(key).bounds();
        max.unsigned_abs()
    };
    let mut fault_period_us = max_value(&TIME.chaos_ms) * 1_000;
    let mut sender_count = 1;
    if traffic::is_used(scenario) {
        let measured_us = needed_duration_us(scenario, max_value(&TRAFFIC.duration_ms) * 1_000);
        if measured_us > MAX_FITTED_US {
            let problem = format!(
                "the faults and bursts need more than {}: lower their number or duration",
                format_time(MAX_FITTED_US)
            );
            return Some((TRAFFIC.duration_ms.path, problem));
        }
        let measured_from_us = (max_value(&TRAFFIC.start_ms) + max_value(&TRAFFIC.warmup_ms)) * 1_000;
        fault_period_us = fault_period_us.max(measured_from_us + measured_us);
        sender_count = max_value(&TRAFFIC.senders);
    }
    for series in Series::all(scenario) {
        if let Some(problem) = excess_occurrences(&series, fault_period_us, sender_count) {
            return Some((series.count_key.path, problem));
        }
    }
    None
}

/// Returns an explanation if a series can have more occurrences than a run may hold.
fn excess_occurrences(series: &Series<'_>, fault_period_us: u64, sender_count: u64) -> Option<String> {
    let total = series.count_in(series.max_count(), fault_period_us);
    let can_strike_every_sender =
        series.target() == Target::AllSenders || series.group.subject == Subject::Link;
    let strikes_per_occurrence = if can_strike_every_sender { sender_count } else { 1 };
    let mut limit = MAX_STRIKES / strikes_per_occurrence;
    if series.period_ms().is_some() {
        limit = limit.min(MAX_OCCURRENCES);
    } else if limit == MAX_STRIKES {
        // The division left the limit unchanged, so each occurrence has one strike. The count is not a rate
        // either, so the key's range and the plan's own limits are enough to bound it.
        return None;
    }
    if total <= limit {
        return None;
    }
    Some(format!(
        "expected at most {} in a run, found {}: lower it or shorten the run",
        format_count(limit),
        format_count(total)
    ))
}

/// Sets `time.fit_faults` if the user has given the duration of a fault, but not the length of the run.
/// `is_given` takes the path of a key, and returns whether the user has overridden that key.
pub fn fit_given_durations(scenario: &mut Scenario, is_given: impl Fn(&str) -> bool) {
    let has_duration = Series::all(scenario).iter().flat_map(Series::duration_keys).any(&is_given);
    let supports_fitting = super::find_key(scenario, FIT.fit_faults.path).is_some();
    if has_duration && supports_fitting && !is_given(TIME.chaos_ms.path) && !traffic::is_used(scenario) {
        scenario.draws.entry(FIT.fit_faults.path).or_insert(Draw::Fixed(1));
    }
}

impl Draft {
    /// Applies `time.fit_faults`. Call it before generating anything.
    pub(in crate::plan) fn fit_faults(&mut self) {
        // Sample the key from its own random stream.
        let is_enabled = self.roll::<u8>(&FIT.fit_faults, &mut self.dice(FIT.fit_faults.path, 0)) != 0;
        if !is_enabled {
            return;
        }
        let mut faults = Series::all(&self.scenario);
        faults.retain(|series| series.duration_keys().next().is_some());
        let longest_us = faults.iter().map(Series::length_us).max().unwrap_or(0);
        if longest_us == 0 || traffic::is_used(&self.scenario) {
            self.report_unused(
                &[FIT.fit_faults.path],
                "it needs faults with a duration, and no steady traffic",
            );
            return;
        }
        // The kinds of fault that crash their node all take their downtime from the same key, so the first of
        // them gives the longest downtime.
        let mut crashing_faults = faults;
        crashing_faults.retain(|series| series.duration_keys().any(|path| path == DOWNTIME_KEY));
        let down_us = crashing_faults.first().map_or(0, |series| series.max_value_at(DOWNTIME_KEY));
        let crash_count: u64 = crashing_faults.iter().map(Series::max_count).sum();
        // A fault starts in the first 90 % of the fault period (`chaos_us`), so it fits if it needs no more
        // than the last 10 %.
        if longest_us > self.chaos_us / 10 {
            // The crashes of one node strike one after the other, so their downtimes may add up.
            let added_us = longest_us.max(down_us.saturating_mul(crash_count)).min(MAX_FITTED_US);
            let explanation = "the run was lengthened to fit its faults";
            self.report_change(
                TIME.chaos_ms.path,
                self.chaos_us / 1_000,
                (self.chaos_us + added_us) / 1_000,
                explanation,
            );
            self.chaos_us += added_us;
            self.end_us += added_us;
            // Keep one downtime at the end of the fault period for the last restart.
            self.restart_margin_us = Some(down_us);
        } else {
            self.restart_margin_us = Some(0);
        }
    }

    /// The time by which a fault must end or a crash must strike, so that its node restarts before all faults
    /// end.
    pub(crate) fn fault_horizon_us(&self) -> u64 {
        self.chaos_us - self.restart_margin_us.unwrap_or(0)
    }
}
