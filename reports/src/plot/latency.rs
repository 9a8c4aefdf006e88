//! Charts of latency by percentile. Both axes are logarithmic, and the horizontal one shows 1 / (1 -
//! percentile) to give the tail more room.

use super::axis::log10;
use super::{Axis, Colour, Line, Plot};
use crate::format::round_duration;
use groundhog_sim::latency::{LADDER, SAMPLES_ABOVE};
use hdrhistogram::Histogram;

/// The number of points for each halving of the distance to 100 %. Twice the resolution of the histogram
/// files gives smooth lines.
const TICKS_PER_HALF_DISTANCE: u32 = 10;

/// A chart with a line for each colour index, name and histogram. No histogram may be empty.
pub(crate) fn latency(title: &str, histograms: &[(usize, &str, &Histogram<u64>)]) -> Plot {
    let all = || histograms.iter().map(|(_, _, histogram)| histogram);
    let min = all().map(|histogram| histogram.min()).min().unwrap_or(1);
    let max = all().map(|histogram| histogram.max()).max().unwrap_or(1);
    let samples = all().map(|histogram| histogram.len()).max().unwrap_or(0);
    let until = log10(samples.max(100)) * 1.03;
    let x = move |labels: usize| {
        let position = |per_100_000: u32| 5.0 - log10(u64::from(100_000 - per_100_000));
        let steps = LADDER.iter().map(|step| (position(step.per_100_000), step.label.to_owned()));
        let mut steps: Vec<_> = steps.filter(|(position, _)| *position <= until).collect();
        // Drop the lowest percentiles first, because the tail matters most.
        steps.drain(..steps.len().saturating_sub(labels));
        Axis { from: 0.0, until, labels: steps }
    };
    let lines = histograms.iter().map(|(colour, name, histogram)| line(*colour, name, histogram)).collect();
    Plot { lines, ..Plot::new(title, "percentile", x, Axis::logarithmic(min, max, round_duration)) }
}

/// A line that ends when fewer than [`SAMPLES_ABOVE`] samples remain above it, and a dot for the maximum.
fn line(colour: usize, name: &str, histogram: &Histogram<u64>) -> Line {
    let mut below = 0;
    let steps = histogram.iter_quantiles(TICKS_PER_HALF_DISTANCE).take_while(|step| {
        below += step.count_since_last_iteration();
        histogram.len() - below >= SAMPLES_ABOVE
    });
    let point = |quantile: f64, value| (-(1.0 - quantile).log10(), log10(value));
    let points = steps.map(|step| point(step.quantile_iterated_to(), step.value_iterated_to()));
    let points = std::iter::once((0.0, log10(histogram.min()))).chain(points).collect();
    let dots = vec![(log10(histogram.len()), log10(histogram.max()))];
    Line { dots, ..Line::new(name, Colour::series(colour), points) }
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
        let line = line(0, "e2e", &histogram);
        let (last, _) = line.points[line.points.len() - 1];
        assert!(last <= 2.0 + 1e-9, "the line goes to {last}, past 99 %");
        assert!(last > 1.7, "the line stops at {last}");
    }

    #[test]
    fn the_axis_names_percentiles_as_far_as_samples_go() {
        let mut histogram = Histogram::<u64>::new(3).unwrap();
        histogram.record_n(5, 10_000).unwrap();
        let plot = latency("", &[(0, "e2e", &histogram)]);
        let names = |labels| (plot.x)(labels).labels.into_iter().map(|(_, name)| name).collect::<Vec<_>>();
        assert_eq!(names(9), ["p50", "p75", "p90", "p99", "p99.9", "p99.99"]);
        assert_eq!(names(3), ["p99", "p99.9", "p99.99"]);
    }
}
