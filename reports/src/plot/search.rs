//! Charts of a capacity search: each measured metric against the scenario key that the search varies.
//!
//! The *last good* value is the passing one nearest to the failing ones, and a *confirmation* is a longer run
//! that checks the answer. A report can hold several searches, such as one for each value of a second key.

use super::axis::Scale;
use super::theme::{Colour, FAILED, PASSED, SERIES};
use super::{Axis, Line, Marker, Plot, Tick};
use crate::format::decimal;
use crate::sizing::{Metric, Search, SearchReport, Unit};

const MAX_Y_TICKS: usize = 8;

/// One metric in one search.
struct Series<'a> {
    name: String,
    metric: &'a Metric,
    search: &'a Search,
}

/// Charts of all measured metrics. In a single search, times share a chart and so do rates. With several
/// searches, each metric has a chart with a line per search.
pub(crate) fn metric_charts(report: &SearchReport) -> Vec<Plot> {
    let is_single_search = report.searches.len() == 1;
    // The series of each chart.
    let mut groups: Vec<Vec<Series<'_>>> = Vec::new();
    for metric in report.measured_metrics() {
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
    groups.iter().flat_map(|group| group.chunks(SERIES.len())).map(|series| chart(report, series)).collect()
}

/// An empty chart with the varied key on the horizontal axis, and the scale of that axis.
pub(super) fn against_varied_key(report: &SearchReport, title: &str, y_axis: Axis) -> (Plot, Scale) {
    let scale = Scale::covering(report.trials().map(|trial| trial.value));
    (Plot::new(title, &report.varied_key, move |max_ticks| scale.axis(max_ticks, decimal), y_axis), scale)
}

/// One chart of series that share a unit, with a line for each requirement and for the last good value.
fn chart(report: &SearchReport, series: &[Series<'_>]) -> Plot {
    let mut metrics: Vec<&Metric> = series.iter().map(|one| one.metric).collect();
    metrics.dedup_by(|metric, previous| metric.name == previous.name);
    // A bound is the text of a requirement and its threshold.
    let bounds = || metrics.iter().flat_map(|metric| &metric.bounds);
    let values = series.iter().flat_map(|one| one.search.measurements(one.metric)).map(|(_, value)| value);
    let bound_values = bounds().map(|(_, bound)| *bound);
    let y_scale = Scale::covering(values.clone().chain(bound_values)).including_zero();
    let mut y_axis = y_scale.axis(MAX_Y_TICKS, |value| metrics[0].unit.format(value));
    if values.clone().any(f64::is_infinite) {
        make_room_for_infinity(&mut y_axis);
    }
    let names: Vec<&str> = metrics.iter().map(|metric| metric.name.as_str()).collect();
    let title = format!("{} by {}", names.join(", "), report.varied_key);
    let (mut plot, x_scale) = against_varied_key(report, &title, y_axis);

    plot.lines = measured_lines(series, x_scale, y_scale);
    // Axes clamp coordinates, so these lines run from edge to edge.
    for (requirement, bound) in bounds() {
        let y = y_scale.coordinate(*bound);
        let name = format!("required: {requirement}");
        plot.lines.push(Line::new(&name, FAILED, vec![(f64::MIN, y), (f64::MAX, y)]));
    }
    if let [Search { last_good: Some(value), .. }] = report.searches[..] {
        let x = x_scale.coordinate(value);
        let name = format!("last good: {}", decimal(value));
        plot.lines.push(Line::new(&name, PASSED, vec![(x, f64::MIN), (x, f64::MAX)]));
    }
    plot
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
