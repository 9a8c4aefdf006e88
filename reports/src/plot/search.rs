//! Charts of a capacity search: each measured metric against the scenario key that the search varies.
//!
//! The *last good* value is the passing one nearest to the failing ones, and a *confirmation* is a longer run
//! that checks the answer. A report can hold several searches, such as one for each value of a second key.

use super::axis::Scale;
use super::theme::{Colour, FAILED, PASSED, SERIES};
use super::{Axis, Band, Line, Marker, Plot, Tick, thresholds, to_f64};
use crate::sizing::{Metric, Search, SearchReport, Trial};
use crate::unit::Unit;
use std::ops::Range;

const MAX_Y_TICKS: usize = 8;

/// The opacity of the passing and the failing side of a chart.
const SIDE_OPACITY: f64 = 0.1;

/// A boundary that is narrower than this share of the axis gets a close-up, which has the trials within the
/// same distance of it.
const CLOSE_UP_SHARE: f64 = 0.1;

/// One metric in one search.
struct Series<'a> {
    name: String,
    metric: &'a Metric,
    search: &'a Search,
}

/// Charts of all measured metrics that are not flat, followed by a close-up of a narrow boundary.
pub(crate) fn metric_charts(report: &SearchReport) -> Vec<Plot> {
    let mut plots = charts(report, Scale::including_zero);
    // Without zero on its axis, a close-up shows where the metric crosses its threshold.
    for mut plot in close_up(report).iter().flat_map(|close_up| charts(close_up, |scale| scale)) {
        plot.title += ", near the boundary";
        plots.push(plot);
    }
    plots
}

/// The required metrics and the trials around the boundary of a single search, if it is too narrow to see.
fn close_up(report: &SearchReport) -> Option<SearchReport> {
    let [Search { last_good: Some(good), first_bad: Some(bad), .. }] = report.searches[..] else {
        return None;
    };
    let scale = varied_scale(report);
    let Range { start, end } = scale.range();
    let is_near = |one: f64, other: f64| {
        (scale.coordinate(one) - scale.coordinate(other)).abs() < (end - start) * CLOSE_UP_SHARE
    };
    if !is_near(good, bad) {
        return None;
    }
    let mut close_up = report.clone();
    close_up.metrics.retain(|metric| !metric.bounds.is_empty());
    close_up.searches[0].trials.retain(|trial| is_near(trial.value, good) || is_near(trial.value, bad));
    Some(close_up)
}

/// In a single search, times share a chart and so do rates. With several searches, each metric has a chart
/// with a line per search. `extend` widens the scale of the vertical axis.
fn charts(report: &SearchReport, extend: fn(Scale) -> Scale) -> Vec<Plot> {
    let is_single_search = report.searches.len() == 1;
    // The series of each chart.
    let mut groups: Vec<Vec<Series<'_>>> = Vec::new();
    for metric in report.measured_metrics().filter(|metric| !report.is_flat(metric)) {
        let series = report.searches.iter().map(|search| {
            let name = if is_single_search { metric.name.clone() } else { report.name_of(search) };
            Series { name, metric, search }
        });
        let shares_chart = is_single_search && matches!(metric.unit, Unit::Nanoseconds | Unit::PerSecond);
        match groups.iter_mut().find(|group| group[0].metric.unit == metric.unit) {
            Some(group) if shares_chart => group.extend(series),
            _ => groups.push(series.collect()),
        }
    }
    // A group with more series than there are colours is split over several charts.
    groups
        .iter()
        .flat_map(|group| group.chunks(SERIES.len()))
        .map(|series| chart(report, series, extend))
        .collect()
}

fn varied_scale(report: &SearchReport) -> Scale {
    Scale::covering(report.trials().map(|trial| trial.value))
}

/// An empty chart with the varied key on the horizontal axis, and the scale of that axis.
///
/// The ticks are values that were tried, so that they have the same units as the answer.
pub(super) fn against_varied_key(report: &SearchReport, title: &str, y_axis: Axis) -> (Plot, Scale) {
    let scale = varied_scale(report);
    let is_answer =
        |trial: &Trial| report.searches.iter().any(|search| search.last_good == Some(trial.value));
    let mut trials = Vec::from_iter(report.trials());
    // If ticks are too close, the answers are kept, and then the earlier trials.
    trials.sort_by_key(|trial| !is_answer(trial));
    let tick = |trial: &Trial| Tick { coordinate: scale.coordinate(trial.value), label: trial.label.clone() };
    let candidates: Vec<Tick> = trials.into_iter().map(tick).collect();
    let build_x_axis = move |max_ticks| spaced_axis(scale.range(), &candidates, max_ticks);
    let suffix = if scale.is_logarithmic() { " (logarithmic)" } else { "" };
    (Plot::new(title, &format!("{}{suffix}", report.varied_key), build_x_axis, y_axis), scale)
}

/// An axis with each of the `candidates` that leaves enough room to those before it.
fn spaced_axis(Range { start: from, end: until }: Range<f64>, candidates: &[Tick], max_ticks: usize) -> Axis {
    let min_distance = (until - from) / to_f64(max_ticks as u64);
    let mut ticks: Vec<Tick> = Vec::new();
    for candidate in candidates.iter().filter(|candidate| candidate.coordinate.is_finite()) {
        if ticks.iter().all(|tick| (tick.coordinate - candidate.coordinate).abs() >= min_distance) {
            ticks.push(candidate.clone());
        }
    }
    ticks.sort_by(|left, right| left.coordinate.total_cmp(&right.coordinate));
    Axis { from, until, ticks }
}

/// One chart of series that share a unit, with a line for each requirement and the boundary.
fn chart(report: &SearchReport, series: &[Series<'_>], extend: fn(Scale) -> Scale) -> Plot {
    let mut metrics: Vec<&Metric> = series.iter().map(|one| one.metric).collect();
    metrics.dedup_by(|metric, previous| metric.name == previous.name);
    // A bound is the text of a requirement and its threshold.
    let bounds = || metrics.iter().flat_map(|metric| &metric.bounds);
    let values = series.iter().flat_map(|one| one.search.measurements(one.metric)).map(|(_, value)| value);
    let bound_values = bounds().map(|(_, bound)| *bound);
    let y_scale = extend(Scale::covering(values.clone().chain(bound_values)));
    let mut y_axis = y_scale.axis(MAX_Y_TICKS, |value| metrics[0].unit.format_round(value));
    if values.clone().any(f64::is_infinite) {
        make_room_for_infinity(&mut y_axis);
    }
    let names: Vec<&str> = metrics.iter().map(|metric| metric.name.as_str()).collect();
    let title = format!("{} by {}", names.join(", "), report.varied_key);
    let (mut plot, x_scale) = against_varied_key(report, &title, y_axis);

    plot.lines = measured_lines(series, x_scale, y_scale);
    plot.lines.extend(
        bounds().map(|(requirement, bound)| thresholds::line(requirement, y_scale.coordinate(*bound))),
    );
    mark_boundary(&mut plot, report, x_scale);
    plot
}

/// Draws a line at the last good value of a single search, and shades the passing and the failing side.
fn mark_boundary(plot: &mut Plot, report: &SearchReport, x_scale: Scale) {
    let [Search { last_good: Some(good), first_bad, .. }] = report.searches[..] else { return };
    let x = x_scale.coordinate(good);
    let good_name = format!("last good: {}", report.label_of(good));
    plot.lines.push(Line::new(&good_name, PASSED, vec![(x, f64::MIN), (x, f64::MAX)]));
    let Some(bad) = first_bad else { return };
    let bad_name = format!("first bad: {}", report.label_of(bad));
    for (name, colour, value, other) in [(good_name, PASSED, good, bad), (bad_name, FAILED, bad, good)] {
        let is_on_side =
            |trial: &Trial| if value < other { trial.value < value } else { trial.value > value };
        // Results need not be monotonic, and a failed trial must not look as if it had passed.
        if colour == PASSED && report.trials().any(|trial| !trial.passed && is_on_side(trial)) {
            continue;
        }
        let x = x_scale.coordinate(value);
        let x_range = if value < other { (f64::MIN, x) } else { (x, f64::MAX) };
        let y_range = (f64::MIN, f64::MAX);
        plot.bands.push(Band {
            tooltip: name.clone(),
            name,
            colour,
            opacity: SIDE_OPACITY,
            x_range,
            y_range,
        });
    }
}

/// Extends the axis by a tenth and labels its top edge, at which infinite values are drawn.
fn make_room_for_infinity(y_axis: &mut Axis) {
    y_axis.until += (y_axis.until - y_axis.from) / 10.0;
    y_axis.ticks.push(Tick { coordinate: y_axis.until, label: "infinite".to_owned() });
}

/// A line through the ordinary trials of each series, then markers for infinite results and confirmations.
/// A latency percentile is infinite if it falls among undelivered messages.
fn measured_lines(series: &[Series<'_>], x_scale: Scale, y_scale: Scale) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut markers = Vec::new();
    for (index, one) in series.iter().enumerate() {
        let colour = Colour::series(index);
        let mut points = Vec::new();
        for (trial, value) in one.search.measurements(one.metric) {
            let point = (x_scale.coordinate(trial.value), y_scale.coordinate(value));
            if value.is_infinite() {
                markers.push(Line::markers("infinite (undelivered)", colour, Marker::Cross, vec![point]));
            } else if trial.is_confirmation {
                markers.push(Line::markers("confirmation", colour, Marker::Ring, vec![point]));
            } else {
                points.push(point);
            }
        }
        lines.push(Line { dots: points.clone(), ..Line::new(&one.name, colour, points) });
    }
    lines.extend(markers);
    lines
}
