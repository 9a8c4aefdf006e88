//! Charts of latency by percentile.
//!
//! Both axes are logarithmic. The horizontal one shows `1 / (1 - quantile)` to give the tail more room, so
//! p90 is at coordinate 1, p99 at 2, and the maximum of `n` samples at `log10(n)`.

use super::axis::log10;
use super::thresholds::Thresholds;
use super::{Axis, Colour, Line, Plot, Tick};
use crate::format::round_duration;
use crate::requirement::{Charted, RequirementResult};
use groundhog_core::latency::{LADDER, SAMPLES_ABOVE};
use hdrhistogram::Histogram;

/// The number of points of a line for each halving of the distance to 100 %, such as from p50 to p75. It is
/// twice the number in exported histogram files, so that the lines are smooth.
const TICKS_PER_HALF_DISTANCE: u32 = 10;

/// The horizontal axis reaches at least as far as this number of samples would, which is p99.
const MIN_AXIS_SAMPLES: u64 = 100;

/// Lengthens the horizontal axis, to keep the dot of the maximum off the edge.
const AXIS_PADDING_FACTOR: f64 = 1.03;

/// The latencies of one message class.
#[derive(Clone, Copy)]
pub(crate) struct LatencySeries<'a> {
    pub colour_index: usize,
    pub name: &'a str,
    pub histogram: &'a Histogram<u64>,
}

/// A chart with a line for each series. No histogram may be empty.
pub(crate) fn latency(title: &str, series: &[LatencySeries<'_>], requirements: &[RequirementResult]) -> Plot {
    let thresholds = Thresholds::on(Charted::Latency, requirements);
    let histograms = || series.iter().map(|series| series.histogram);
    let min_ns = histograms().map(|histogram| histogram.min()).chain(thresholds.values()).min().unwrap_or(1);
    let max_ns = histograms().map(|histogram| histogram.max()).chain(thresholds.values()).max().unwrap_or(1);
    let samples = histograms().map(|histogram| histogram.len()).max().unwrap_or(0);
    // The coordinate at which the horizontal axis ends.
    let until = log10(samples.max(MIN_AXIS_SAMPLES)) * AXIS_PADDING_FACTOR;
    let build_x_axis = move |max_ticks: usize| {
        let ticks = LADDER.iter().map(|percentile| Tick {
            coordinate: percentile_coordinate(percentile.per_100_000),
            label: percentile.label.to_owned(),
        });
        let mut ticks: Vec<_> = ticks.filter(|tick| tick.coordinate <= until).collect();
        // Drop the lowest percentiles first, because the tail matters most.
        ticks.drain(..ticks.len().saturating_sub(max_ticks));
        Axis { from: 0.0, until, ticks }
    };
    let y_axis = Axis::logarithmic(min_ns, max_ns, round_duration);
    let lines = series.iter().map(line).chain(thresholds.lines(f64::log10)).collect();
    Plot { lines, ..Plot::new(title, "percentile", build_x_axis, y_axis) }
}

/// `log10(1 / (1 - quantile))`, for a quantile in parts per 100,000.
fn percentile_coordinate(per_100_000: u32) -> f64 {
    const LOG10_OF_100_000: f64 = 5.0;
    LOG10_OF_100_000 - log10(u64::from(100_000 - per_100_000))
}

/// A line that ends when fewer than [`SAMPLES_ABOVE`] samples remain above it, and a dot for the maximum.
fn line(series: &LatencySeries<'_>) -> Line {
    let LatencySeries { colour_index, name, histogram } = *series;
    let mut points = vec![(0.0, log10(histogram.min()))];
    let mut samples_below = 0;
    for step in histogram.iter_quantiles(TICKS_PER_HALF_DISTANCE) {
        samples_below += step.count_since_last_iteration();
        if histogram.len() - samples_below < SAMPLES_ABOVE {
            break;
        }
        let x = -(1.0 - step.quantile_iterated_to()).log10();
        points.push((x, log10(step.value_iterated_to())));
    }
    let maximum = (log10(histogram.len()), log10(histogram.max()));
    Line { dots: vec![maximum], ..Line::new(name, Colour::series(colour_index), points) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_ends_when_fewer_than_ten_samples_remain_above_it() {
        let mut histogram = Histogram::<u64>::new(3).unwrap();
        for value in 1..=1_000_u64 {
            histogram.record(value * 1_000).unwrap();
        }
        let line = line(&LatencySeries { colour_index: 0, name: "e2e", histogram: &histogram });
        // Ten of 1,000 samples are above p99, which is at coordinate 2.
        let (last, _) = line.points[line.points.len() - 1];
        assert!(last <= 2.0 + 1e-9, "the line goes to {last}, past 99 %");
        assert!(last > 1.7, "the line stops at {last}");
    }

    #[test]
    fn the_axis_names_percentiles_as_far_as_samples_go() {
        let mut histogram = Histogram::<u64>::new(3).unwrap();
        // 10,000 samples reach as far as p99.99.
        histogram.record_n(5, 10_000).unwrap();
        let plot = latency("", &[LatencySeries { colour_index: 0, name: "e2e", histogram: &histogram }], &[]);
        let names = |max_ticks| {
            (plot.build_x_axis)(max_ticks).ticks.into_iter().map(|tick| tick.label).collect::<Vec<_>>()
        };
        assert_eq!(names(9), ["p50", "p75", "p90", "p99", "p99.9", "p99.99"]);
        assert_eq!(names(3), ["p99", "p99.9", "p99.99"]);
    }
}
