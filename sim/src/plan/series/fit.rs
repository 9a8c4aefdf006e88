//! Lengthens a run so that its faults and bursts fit into it.

use super::Series;
use super::keys::{SeriesKeys, Target};
use super::kinds::{DOWN, Length, Subject};
use crate::plan::generator::TIME;
use crate::plan::traffic::{self, TRAFFIC};
use crate::plan::{Draft, Draw, Scenario, Section};
use crate::words::{count, time};

/// The longest that faults may make a run, in microseconds: 30 days.
const MAX_FITTED_US: u64 = 30 * 86_400_000_000;

/// The most faults or bursts of one kind that a rate may produce in a run.
const MAX_OCCURRENCES: u64 = 20_000;

/// The limit for one kind, counting each affected node or link separately.
const MAX_STRIKES: u64 = 1_000_000;

/// A measured time that had to be lengthened gets this fraction more, for the aftermath.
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
        self.kinds.lengths.iter().filter_map(|length| match *length {
            Length::Ms(path) | Length::Us(path) => Some(path),
            Length::Messages(..) => None,
        })
    }

    /// The time needed for all occurrences, if no two may overlap at the same node or link.
    fn needed_us(&self, senders: u64) -> u64 {
        let takes_turns = match self.kinds.subject {
            Subject::Burst => self.target() != Target::AllSenders,
            _ => self.target() == Target::Senders,
        };
        let places = if takes_turns { senders } else { 1 };
        if self.period_ms().is_some() || self.max_count() <= places {
            return self.length_us();
        }
        self.length_us().saturating_add(self.length_us().saturating_mul(self.max_count() - 1) / places)
    }

    /// The shortest time of at least `time_us` that holds a whole number of a rate's intervals.
    fn whole_intervals_us(&self, time_us: u64) -> u64 {
        let period_us = u128::from(self.period_ms().unwrap_or(0)) * 1_000;
        let whole_us =
            u128::from(self.count_in(self.max_count(), time_us)) * period_us / u128::from(self.max_count());
        u64::try_from(whole_us).unwrap_or(u64::MAX).max(time_us)
    }
}

fn placed(scenario: &Scenario) -> impl Iterator<Item = Series<'_>> {
    Series::all(scenario).into_iter().filter(Series::is_placed)
}

fn needed_duration_us(scenario: &Scenario, duration_us: u64) -> u64 {
    let senders = scenario.draw(&TRAFFIC.senders).bounds().0.unsigned_abs();
    let mut fitted_us = duration_us;
    let needed_us = placed(scenario).map(|series| series.needed_us(senders)).max().unwrap_or(0);
    if needed_us > duration_us {
        fitted_us = needed_us.saturating_add(needed_us / AFTERMATH_DIVISOR);
    }
    let rarest =
        placed(scenario).max_by_key(|series| series.period_ms().map(|ms| ms * 1_000 / series.max_count()));
    rarest.map_or(fitted_us, |series| series.whole_intervals_us(fitted_us))
}

/// How long steady traffic is measured, if `duration_us` is requested.
pub fn fitted_duration_us(scenario: &Scenario, duration_us: u64) -> u64 {
    needed_duration_us(scenario, duration_us).min(MAX_FITTED_US)
}

/// The longest that one fault or burst lasts.
pub(crate) fn longest_us(scenario: &Scenario) -> u64 {
    placed(scenario).map(|series| series.length_us()).max().unwrap_or(0).min(MAX_FITTED_US)
}

/// Finds faults or bursts that no run can hold. Returns the key at fault and an explanation.
pub(crate) fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    for key in SeriesKeys::all().iter().flat_map(|keys| keys.section.keys) {
        let (min, max) = scenario.draw(key).bounds();
        if min != max {
            return Some((key.path, "expected a single value, not a distribution".to_owned()));
        }
    }
    let max = |key| scenario.draw(key).bounds().1.unsigned_abs();
    let mut time_us = max(&TIME.chaos_ms) * 1_000;
    let mut places = 1;
    if traffic::is_used(scenario) {
        let duration_us = needed_duration_us(scenario, max(&TRAFFIC.duration_ms) * 1_000);
        if duration_us > MAX_FITTED_US {
            let what = format!(
                "the faults and bursts need more than {}: lower their number or duration",
                time(MAX_FITTED_US)
            );
            return Some((TRAFFIC.duration_ms.path, what));
        }
        time_us = time_us.max((max(&TRAFFIC.start_ms) + max(&TRAFFIC.warmup_ms)) * 1_000 + duration_us);
        places = max(&TRAFFIC.senders);
    }
    Series::all(scenario).into_iter().find_map(|series| {
        let total = series.count_in(series.max_count(), time_us);
        let strikes_all = series.target() == Target::AllSenders || series.kinds.subject == Subject::Link;
        let mut limit = MAX_STRIKES / if strikes_all { places } else { 1 };
        if series.period_ms().is_some() {
            limit = limit.min(MAX_OCCURRENCES);
        } else if limit == MAX_STRIKES {
            return None;
        }
        let what = format!(
            "expected at most {} in a run, found {}: lower it or shorten the run",
            count(limit),
            count(total)
        );
        (total > limit).then_some((series.key.path, what))
    })
}

/// Sets `time.fit_faults` if the user has given the duration of a fault, but not the length of the run.
pub fn fit_given_durations(scenario: &mut Scenario, is_given: impl Fn(&str) -> bool) {
    let has_duration = Series::all(scenario).iter().flat_map(Series::duration_keys).any(&is_given);
    let has_key = super::key_of(scenario, FIT.fit_faults.path).is_some();
    if has_duration && has_key && !is_given(TIME.chaos_ms.path) && !traffic::is_used(scenario) {
        scenario.draws.entry(FIT.fit_faults.path).or_insert(Draw::Fixed(1));
    }
}

impl Draft {
    /// Applies `time.fit_faults`. Call it before generating anything.
    pub(in crate::plan) fn fit_faults(&mut self) {
        if self.roll::<u8>(&FIT.fit_faults, &mut self.dice(FIT.fit_faults.path, 0)) == 0 {
            return;
        }
        let mut faults = Series::all(&self.scenario);
        faults.retain(|series| series.duration_keys().next().is_some());
        let longest_us = faults.iter().map(Series::length_us).max().unwrap_or(0);
        if longest_us == 0 || traffic::is_used(&self.scenario) {
            return self
                .unused(&[FIT.fit_faults.path], "it needs faults with a duration, and no steady traffic");
        }
        faults.retain(|series| series.duration_keys().any(|path| path == DOWN));
        let down_us = faults.first().map_or(0, |series| series.max_of(DOWN));
        let crashes: u64 = faults.iter().map(Series::max_count).sum();
        if longest_us > self.chaos_us / 10 {
            // The crashes of one node strike one after the other.
            let added_us = longest_us.max(down_us.saturating_mul(crashes)).min(MAX_FITTED_US);
            let remedy = "the run was lengthened to fit its faults";
            self.changed(
                TIME.chaos_ms.path,
                self.chaos_us / 1_000,
                (self.chaos_us + added_us) / 1_000,
                remedy,
            );
            self.chaos_us += added_us;
            self.end_us += added_us;
            self.restart_margin_us = Some(down_us);
        } else {
            self.restart_margin_us = Some(0);
        }
    }

    /// The time by which a fault must end or a crash must strike, so that its node restarts before all faults end.
    pub(crate) fn fault_horizon_us(&self) -> u64 {
        self.chaos_us - self.restart_margin_us.unwrap_or(0)
    }
}
