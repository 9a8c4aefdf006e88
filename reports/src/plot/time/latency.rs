//! The chart of latency percentiles over simulated time.

use super::{TimeWindow, staircase};
use crate::plot::theme::Colour;
use crate::plot::thresholds::Thresholds;
use crate::plot::{Line, Plot};
use groundhog_sim::figures::{Figure, Shape};
use groundhog_sim::latency::LADDER;
use std::ops::Range;

/// The series that the percentiles replace.
const MEAN: &str = "mean";

/// The index of the grey among the colours of series.
const GREY: usize = 4;

/// A pause between deliveries is an outage if it is more than this many times as long as the median one.
const OUTAGE_FACTOR: usize = 4;

/// The slices of each outage. `latencies_ns` is 0 in the slices without a delivery.
fn outages(latencies_ns: &[u64]) -> Vec<Range<usize>> {
    let busy = Vec::from_iter((0..latencies_ns.len()).filter(|slice| latencies_ns[*slice] > 0));
    let mut pauses = Vec::from_iter(busy.windows(2).map(|pair| pair[0] + 1..pair[1]));
    pauses.sort_by_key(Range::len);
    let median = pauses.get(pauses.len() / 2).map_or(0, Range::len);
    pauses.retain(|pause| pause.len() > OUTAGE_FACTOR * median.max(1));
    pauses
}

impl TimeWindow<'_> {
    /// Draws each percentile as a staircase, and any other series, such as the maximum, as dots behind them.
    pub(super) fn latency_charts(&self, figure: &Figure, thresholds: &Thresholds<'_>) -> Vec<Plot> {
        let Shape::Longest(series) = &figure.shape else { return self.charts(figure, thresholds) };
        let mut series = series.clone();
        let outages = outages(&series.shift_remove(MEAN).unwrap_or_default());
        let Some(y_axis) = self.duration_axis(&series, thresholds) else { return Vec::new() };
        let mut staircases = Vec::new();
        for (index, (label, mut values)) in
            LADDER.iter().filter_map(|percentile| series.shift_remove_entry(percentile.label)).enumerate()
        {
            // A percentile's window can span an outage, in which there was no latency to measure.
            for outage in &outages {
                values.iter_mut().take(outage.end).skip(outage.start).for_each(|value| *value = 0);
            }
            staircases.extend(self.percentile_lines(label, Colour::series(index), &values));
        }
        let mut plot = self.empty_chart(&format!("{} over time", figure.title), y_axis);
        for (index, (name, values)) in series.iter().enumerate() {
            plot.lines.push(self.duration_dots(name, Colour::series(GREY + index), values));
        }
        plot.lines.extend(staircases);
        plot.lines.extend(thresholds.lines(f64::log10));
        self.shade(&mut plot);
        vec![plot]
    }

    /// A line for each period in which the percentile has a value. A period without deliveries stays empty.
    fn percentile_lines(&self, label: &str, colour: Colour, values_ns: &[u64]) -> Vec<Line> {
        let corners = staircase(values_ns.iter().copied().take(self.slices()), self.slice_ns);
        let periods = corners.split(|(_, value_ns)| *value_ns <= 0.0).filter(|period| !period.is_empty());
        let line = |period: &[(f64, f64)]| {
            Line::new(
                label,
                colour,
                period.iter().map(|(at_ns, value_ns)| (*at_ns, value_ns.log10())).collect(),
            )
        };
        periods.map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unusually_long_pause_is_an_outage() {
        let steady = [1, 1, 1, 0, 1, 0, 0, 0, 0, 0, 1, 1];
        assert_eq!(outages(&steady), [Range { start: 5, end: 10 }]);
        let sparse = [1, 0, 0, 0, 0, 0].repeat(4);
        assert_eq!(outages(&sparse), []);
    }
}
