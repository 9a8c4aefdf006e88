//! The key `time.fit_faults`, which lengthens the fault period so that no fault is cut short.
//!
//! The key has no effect with steady traffic, whose measured time is lengthened for its faults anyway.

use super::Series;
use super::fit::MAX_FITTED_US;
use crate::plan::generator::adjust::Effect;
use crate::plan::keys::properties::{Absence, DurationPart};
use crate::plan::keys::{CRASHES, NETWORK, TIME};
use crate::plan::{Draft, Draw, Scenario, traffic};

impl Series<'_> {
    /// The keys that set how long its faults last. A burst has none.
    fn duration_keys(&self) -> impl Iterator<Item = &'static str> {
        self.duration.iter().filter_map(|part| match *part {
            DurationPart::Ms(key) | DurationPart::Us(key) => Some(key.path),
            DurationPart::Messages(..) => None,
        })
    }

    /// The fault period that its absences need. They divide it into equal parts, with one to spare, and each
    /// starts in the first eighth of its part.
    fn absences_us(&self) -> Option<u64> {
        /// The passes that the hub may need to fetch its mail, if faults disturb that.
        const DRAIN_PASSES: u64 = 8;
        let Absence { away_ms, fetch_every_ms } = self.count_key.absence?;
        let absence_ms = self.max_value(away_ms) + DRAIN_PASSES * self.max_value(fetch_every_ms);
        Some((absence_ms * 1_000 * 8 / 7).saturating_mul(self.max_count() + 1))
    }
}

/// Makes `time.fit_faults` default to 1 if the user has given the duration of a fault, but not the length of
/// the fault period. `is_given` takes the path of a key, and returns whether the user has overridden that
/// key.
pub fn fit_given_durations(scenario: &mut Scenario, is_given: impl Fn(&str) -> bool) {
    let has_duration = Series::all(scenario).iter().any(|series| {
        series.duration_keys().any(&is_given)
            || (series.is_delay() && is_given(NETWORK.delay_us.path))
            || series.count_key.absence.is_some_and(|absence| is_given(absence.away_ms.path))
    });
    let supports_fitting = super::find_key(scenario, TIME.fit_faults.path).is_some();
    let is_decided = scenario.draws.contains_key(TIME.fit_faults.path) || is_given(TIME.chaos_ms.path);
    if has_duration && supports_fitting && !is_decided && !traffic::is_used(scenario) {
        scenario.draws.insert(TIME.fit_faults.path, Draw::Fixed(1));
        scenario.is_fitting_implied = true;
    }
}

/// Upper bounds of the time for which crashed nodes are down.
struct Downtime {
    /// After one crash.
    longest_us: u64,
    /// After all crashes together.
    total_us: u64,
}

impl Downtime {
    fn caused_by(faults: Vec<Series<'_>>) -> Self {
        let mut crashing_faults = faults;
        crashing_faults.retain(|series| series.lasts_by(&CRASHES.down_us));
        // They all take their downtime from the same key, so any of them gives the longest.
        let longest_us =
            crashing_faults.first().map_or(0, |series| series.max_value_at(CRASHES.down_us.path));
        let crash_count: u64 = crashing_faults.iter().map(Series::max_count).sum();
        Self { longest_us, total_us: longest_us.saturating_mul(crash_count) }
    }
}

impl Draft {
    /// Applies `time.fit_faults`. Call it before generating anything.
    pub(in crate::plan) fn apply_fit_faults_key(&mut self) {
        let is_enabled = self.roll::<u8>(&TIME.fit_faults, &mut self.dice(TIME.fit_faults.path, 0)) != 0;
        if !is_enabled {
            return;
        }
        let has_absences = !traffic::is_used(&self.scenario) && self.fit_absences();
        let mut faults = Series::all(&self.scenario);
        faults.retain(|series| series.duration_keys().next().is_some());
        let longest_us = faults.iter().map(Series::length_us).max().unwrap_or(0);
        if longest_us == 0 && has_absences {
            return;
        }
        if longest_us == 0 || traffic::is_used(&self.scenario) {
            self.report_unused(
                &[TIME.fit_faults.path],
                "it needs faults with a duration, and no steady traffic",
            );
            return;
        }
        // A fault starts in the first 90 % of the fault period, so it always fits if it is no longer than the
        // last 10 %.
        let last_tenth_us = self.chaos_us / 10;
        if longest_us <= last_tenth_us {
            // No margin is needed, but `fits_faults` tests for `Some` to learn that the key is in effect.
            self.restart_margin_us = Some(0);
            return;
        }
        let downtime = Downtime::caused_by(faults);
        // The crashes of one node strike one after the other, so their downtimes may add up. Add enough for
        // that and for the longest fault, up to the limit of 30 days.
        self.lengthen_fault_period(longest_us.max(downtime.total_us).min(MAX_FITTED_US));
        // Keep one downtime at the end of the fault period for the last restart.
        self.restart_margin_us = Some(downtime.longest_us);
    }

    /// Lengthens the fault period for the absences of `[mail]`. Returns whether there are any.
    fn fit_absences(&mut self) -> bool {
        let Some(needed_us) = Series::all(&self.scenario).iter().find_map(Series::absences_us) else {
            return false;
        };
        self.lengthen_fault_period(needed_us.min(MAX_FITTED_US).saturating_sub(self.chaos_us));
        true
    }

    fn lengthen_fault_period(&mut self, added_us: u64) {
        let lengthened_us = self.chaos_us + added_us;
        // The same number of faults and bursts is spread over more time, unless there is only one. A user who
        // sets the key has asked for that.
        let mut counts = Series::all(&self.scenario);
        counts.retain(|series| series.period_ms().is_none());
        let occurrences: u64 = counts.iter().map(Series::max_count).sum();
        let effect = Effect::lighter_if(occurrences > 1 && self.scenario.is_fitting_implied);
        let explanation = match effect {
            Effect::Harmless => "the run was lengthened to fit its faults",
            Effect::Lighter => {
                "the run was lengthened to fit its faults, which spreads them out; set their period_ms to keep their rate, or \
                 time.fit_faults=1 to accept that"
            }
        };
        self.report_effect(
            TIME.chaos_ms.path,
            self.chaos_us / 1_000,
            lengthened_us / 1_000,
            explanation,
            effect,
        );
        self.chaos_us = lengthened_us;
        self.end_us += added_us;
    }

    /// The time by which a fault must end or a crash must strike, so that its node restarts before all faults
    /// end.
    #[doc(hidden)]
    pub fn fault_horizon_us(&self) -> u64 {
        self.chaos_us - self.restart_margin_us.unwrap_or(0)
    }
}
