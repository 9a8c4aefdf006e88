//! The levels of a run's gauges over time, which show how often each part of a limit was in use.

use groundhog_sim::figures::Shape;
use groundhog_sim::metrics::GAUGE_SAMPLES;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Plan, traffic};
use groundhog_sim::units::SimTime;
use std::collections::BTreeMap;

/// For each gauge that has a time series, its peak in each slice after the warm-up, highest first.
#[derive(Clone, Debug, Default)]
pub struct Levels(BTreeMap<&'static str, Vec<u64>>);

impl Levels {
    pub fn of(plan: &Plan, outcome: &Outcome) -> Self {
        let slice_at = |time: SimTime| (time.0 / outcome.slice_ns.max(1)) as usize;
        let first_slice = traffic::warmup(plan).map_or(0, |warmup| slice_at(warmup.end));
        let end_slice = slice_at(SimTime::from_us(plan.quiesce_us));
        let mut levels = BTreeMap::new();
        let mut add = |gauge: &'static str, series: &[u64]| {
            let mut measured = Vec::from_iter(series.iter().copied().take(end_slice).skip(first_slice));
            measured.sort_unstable_by(|left, right| right.cmp(left));
            if !measured.is_empty() {
                levels.insert(gauge, measured);
            }
        };
        for (id, figure) in &outcome.figures {
            match &figure.shape {
                Shape::Limit { over_time, .. } => add(id, over_time),
                Shape::Longest(by_gauge) if *id == GAUGE_SAMPLES => {
                    by_gauge.iter().for_each(|(gauge, samples)| add(gauge, samples));
                }
                _ => {}
            }
        }
        Self(levels)
    }

    /// The level that a gauge exceeded in at most `percent` of the slices.
    pub fn exceeded_by(&self, gauge: &str, percent: f64) -> Option<u64> {
        let levels = self.0.get(gauge)?;
        levels.get((levels.len() as f64 * percent / 100.0) as usize).copied()
    }
}
