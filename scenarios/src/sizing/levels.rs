//! The levels of a run's gauges over time, which show when and how often each part of a limit was in use.

use groundhog_core::plan::traffic;
use groundhog_sim::figures::Shape;
use groundhog_sim::metrics::{GAUGE_SAMPLES, THROUGHPUT_OVER_TIME};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::SimTime;
use std::collections::BTreeMap;
use std::ops::Range;

/// A value for each slice of a run. Its times are seconds from the start of the steady traffic.
#[derive(Clone, Debug, Default)]
pub struct History {
    pub values: Vec<u64>,
    pub slice_s: f64,
    /// The time from the start of the run to that of the traffic.
    traffic_start_s: f64,
}

impl History {
    /// Its first slice starts with the traffic.
    pub const fn of_traffic(values: Vec<u64>, slice_s: f64) -> Self {
        Self { values, slice_s, traffic_start_s: 0.0 }
    }

    pub fn slice_at(&self, time_s: f64) -> usize {
        ((self.traffic_start_s + time_s) / self.slice_s) as usize
    }

    pub fn start_of(&self, slice: usize) -> f64 {
        slice as f64 * self.slice_s - self.traffic_start_s
    }

    /// When the value first exceeds `level`, if it rises evenly within that slice.
    pub fn first_above(&self, level: u64) -> Option<f64> {
        let slice = self.values.iter().position(|value| *value > level)?;
        let before = slice.checked_sub(1).map_or(0, |previous| self.values[previous]);
        let share_of_slice = (level + 1 - before) as f64 / (self.values[slice] - before) as f64;
        Some((self.start_of(slice) + share_of_slice * self.slice_s).max(0.0))
    }
}

/// The time series of one run.
#[derive(Clone, Debug, Default)]
pub struct Series {
    /// The peak of each gauge that has a time series.
    pub gauges: BTreeMap<&'static str, History>,
    pub offered: History,
    /// The messages that stayed refused.
    pub refused: History,
    /// The slices after the warm-up.
    measured: Range<usize>,
}

impl Series {
    pub fn of(plan: &Plan, outcome: &Outcome, traffic_start_s: f64) -> Self {
        let slice_s = outcome.slice_ns.max(1) as f64 / 1e9;
        let history = |values: &Vec<u64>| History { values: values.clone(), slice_s, traffic_start_s };
        let slice_at = |time: SimTime| (time.0 / outcome.slice_ns.max(1)) as usize;
        let first_slice = traffic::warmup(plan).map_or(0, |warmup| slice_at(warmup.end));
        let measured = first_slice..slice_at(SimTime::from_us(plan.quiesce_us));
        let mut series = Self { measured, ..Self::default() };
        for (id, figure) in &outcome.figures {
            match &figure.shape {
                Shape::Limit { over_time, .. } if !over_time.is_empty() => {
                    series.gauges.insert(id, history(over_time));
                }
                Shape::Longest(by_gauge) if *id == GAUGE_SAMPLES => {
                    series.gauges.extend(by_gauge.iter().map(|(gauge, samples)| (*gauge, history(samples))));
                }
                Shape::Rates(by_outcome) if *id == THROUGHPUT_OVER_TIME => {
                    series.offered = by_outcome.get("offered").map(history).unwrap_or_default();
                    series.refused = by_outcome.get("refused").map(history).unwrap_or_default();
                }
                _ => {}
            }
        }
        series
    }

    /// The level that a gauge exceeded in at most `percent` of the measured slices.
    pub fn exceeded_by(&self, gauge: &str, percent: f64) -> Option<u64> {
        let Range { start, end } = self.measured;
        let mut levels = Vec::from_iter(self.gauges.get(gauge)?.values.iter().copied().take(end).skip(start));
        levels.sort_unstable_by(|left, right| right.cmp(left));
        levels.get((levels.len() as f64 * percent / 100.0) as usize).copied()
    }
}
