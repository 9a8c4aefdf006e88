//! Estimates the answer of a search from the gauges of its passing trials: it is the value at which a limit has no
//! room left.
//!
//! If the varied key is that limit, one trial shows how much of it is needed. Any other key takes two trials, between
//! which the room is assumed to change linearly.

use super::{SearchTrials, Trial};
use crate::requirements::requirement::{Check, can_bind};
use crate::sizing::search::Boundary;
use groundhog_core::plan::cycles::Load;
use groundhog_sim::figures::LimitUse;

/// The hardest value that is expected to pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Estimate {
    pub value: i64,
    pub gauge: String,
}

impl SearchTrials {
    /// `None` if no gauge points to a value between the ends of `boundary`, or to its good end.
    pub(super) fn estimate_from_gauges(&self, checks: &[Check], boundary: Boundary) -> Option<Estimate> {
        let Boundary { good, bad } = boundary;
        let passing = self.last_trial(good)?;
        let failing = self.last_trial(bad)?;
        let allowed = checks.iter().map(|check| check.allowed_percent().unwrap_or(0.0)).reduce(f64::min)?;
        let is_easier = |trial: &&Trial| trial.passed() && trial.value.cmp(&good) == good.cmp(&bad);
        let easier = self.trials.iter().filter(is_easier).min_by_key(|trial| trial.value.abs_diff(good));
        let distance_to_limit = |gauge: &str| {
            let room_at_good = room(passing, gauge, allowed)?;
            if self.is_varied_limit(gauge) {
                let at_one_peak = room_at_one_peak(passing, gauge, allowed)
                    .filter(|room| *room < good.abs_diff(bad).into());
                return (bad < good).then_some(at_one_peak.unwrap_or(room_at_good));
            }
            let is_full = failing.metrics.use_of(gauge).is_some_and(|used| used.most >= used.limit);
            if !is_full || !can_bind(gauge, checks) {
                return None;
            }
            let easier = easier?;
            let room_lost = room(easier, gauge, allowed)?.checked_sub(room_at_good)?;
            (room_at_good * u128::from(easier.value.abs_diff(good))).checked_div(room_lost)
        };
        let distances =
            passing.metrics.gauges().filter_map(|(gauge, _)| Some((distance_to_limit(gauge)?, gauge)));
        let (distance, gauge) =
            distances.min().filter(|(distance, _)| *distance < good.abs_diff(bad).into())?;
        let value = (i128::from(good) + boundary.direction() * distance as i128) as i64;
        Some(Estimate { value, gauge: gauge.to_owned() })
    }

    /// If the varied key is a limit, returns its peak use in `trial`.
    pub fn peak_use(&self, trial: &Trial) -> Option<i64> {
        let gauges = trial.metrics.gauges().filter(|(gauge, _)| self.is_varied_limit(gauge));
        gauges.map(|(_, used)| used.most.cast_signed()).max()
    }

    /// Whether a gauge has the varied value as its limit in every trial.
    fn is_varied_limit(&self, gauge: &str) -> bool {
        self.trials.iter().all(|trial| {
            trial.metrics.use_of(gauge).is_some_and(|used| used.limit.cast_signed() == trial.value)
        })
    }
}

/// The part of a limit that `trial` did not need, if `allowed_percent` of its messages may fail. `None` if it reached
/// the limit, which hides how much more it would have used.
fn room(trial: &Trial, gauge: &str, allowed_percent: f64) -> Option<u128> {
    let LimitUse { most, limit } = trial.metrics.use_of(gauge).filter(|used| used.most < used.limit)?;
    let quantile =
        if allowed_percent > 0.0 { trial.series[0].exceeded_by(gauge, allowed_percent) } else { None };
    Some(limit.saturating_sub(quantile.unwrap_or(most)).into())
}

/// Like [`room`] for a log, whose failures often all come at its highest peak. Each missing entry costs a message there.
fn room_at_one_peak(trial: &Trial, gauge: &str, allowed_percent: f64) -> Option<u128> {
    let allowed_messages = (trial.metrics.messages * allowed_percent / 100.0) as u128;
    Load::of(&trial.scenario).is_log().then_some(room(trial, gauge, 0.0)? + allowed_messages)
}
