//! Charts of event rates over simulated time.
//!
//! A slice may hold too few events for a meaningful rate, so a chart combines several slices into a *step*.

use super::{NS_PER_S, TimeWindow, staircase};
use crate::format::{decimal, round_duration};
use crate::plot::theme::Colour;
use crate::plot::thresholds::Thresholds;
use crate::plot::{Axis, Line, Plot, Y_TICKS, to_f64};
use groundhog_sim::figures::ByName;

/// A rate is averaged over steps that hold about this many events, so that single events do not look like
/// peaks.
const EVENTS_PER_STEP: u64 = 20;
/// The preferred range of the number of steps in a chart.
const MIN_STEPS: usize = 24;
const MAX_STEPS: usize = 320;

impl TimeWindow<'_> {
    /// Charts of event counts as rates: per second, or per hour if no series reaches one event per second.
    /// There are several charts if there are more series than colours.
    pub(super) fn rate_charts(
        &self,
        title: &str,
        series: &ByName<Vec<u64>>,
        thresholds: &Thresholds<'_>,
    ) -> Vec<Plot> {
        let step_slices = slices_per_step(series, self.slices());
        let step_ns = self.slice_ns.saturating_mul(step_slices as u64);
        let counts: Vec<_> =
            series.values().map(|counts| sums_per_step(counts, self.slices(), step_slices)).collect();
        let max_count = counts.iter().flatten().copied().max().unwrap_or(0);
        // Whether the busiest step has at least one event per second.
        let is_frequent = u128::from(max_count) * u128::from(NS_PER_S) >= u128::from(step_ns);
        let (unit_ns, unit) = if is_frequent { (NS_PER_S, "second") } else { (3_600 * NS_PER_S, "hour") };
        // The rate of a step with `count` events. It is in thousandths, so that a few events a day do not
        // round to zero.
        let rate = |count: u64| {
            let thousandths = 1_000 * u128::from(count) * u128::from(unit_ns) / u128::from(step_ns);
            u64::try_from(thousandths).unwrap_or(u64::MAX)
        };
        let lines = series.keys().zip(&counts).enumerate().map(|(index, (name, counts))| {
            Line::new(name, Colour::series(index), staircase(counts.iter().copied().map(rate), step_ns))
        });
        let rate_of_one_per_s = 1_000 * (unit_ns / NS_PER_S);
        let required_rates = thresholds.values().map(|per_s| per_s.saturating_mul(rate_of_one_per_s));
        let y_axis = Axis::linear(required_rates.fold(rate(max_count), u64::max), Y_TICKS, |rate| {
            decimal(to_f64(rate) / 1_000.0)
        });
        let mut plots = self.charts_with_lines(&format!("{title} per {unit}"), &y_axis, lines.collect());
        for plot in &mut plots {
            plot.x_title = format!("simulated time, in steps of {}", round_duration(step_ns));
            plot.lines.extend(thresholds.lines(|per_s| per_s * to_f64(rate_of_one_per_s)));
        }
        plots
    }
}

/// How many slices to average a rate over. The step grows until it is large enough for the busiest series, or
/// until the next size would leave fewer than [`MIN_STEPS`].
fn slices_per_step(series: &ByName<Vec<u64>>, slices: usize) -> usize {
    let Some(busiest) = series.values().max_by_key(|counts| counts.iter().sum::<u64>()) else { return 1 };
    let mut chosen = 1;
    // The sizes are round, because the chart prints the duration of a step.
    for larger in [2, 4, 5, 10, 20, 40, 50, 100, 200] {
        if are_steps_large_enough(&sums_per_step(busiest, slices, chosen)) || slices / larger < MIN_STEPS {
            break;
        }
        chosen = larger;
    }
    chosen
}

/// Whether there are at most [`MAX_STEPS`] steps, and those with events average at least [`EVENTS_PER_STEP`].
fn are_steps_large_enough(count_per_step: &[u64]) -> bool {
    let events: u64 = count_per_step.iter().sum();
    let busy_steps = count_per_step.iter().filter(|count| **count > 0).count() as u64;
    events >= EVENTS_PER_STEP * busy_steps && count_per_step.len() <= MAX_STEPS
}

/// Adds up the first `slices` counts in groups of `step_slices`. Missing counts are zero.
fn sums_per_step(counts: &[u64], slices: usize, step_slices: usize) -> Vec<u64> {
    let mut counts = counts.to_vec();
    counts.resize(slices, 0);
    counts.chunks(step_slices).map(|group| group.iter().sum()).collect()
}
