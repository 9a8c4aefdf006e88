//! The metrics of a capacity search against the varied key.

use super::axis::Scale;
use super::theme::{Colour, FAILED, PASSED, SERIES};
use super::{Axis, Line, Marker, Plot};
use crate::format::decimal;
use crate::sizing::{Metric, Search, SearchReport, Unit};

/// One metric in one search.
struct Series<'a> {
    name: String,
    metric: &'a Metric,
    search: &'a Search,
}

/// Charts of all measured metrics. In a single search, times share a chart and so do rates. With several searches, each metric has a
/// chart with a line per search.
pub(crate) fn metric_charts(report: &SearchReport) -> Vec<Plot> {
    let is_single = report.searches.len() == 1;
    let mut groups: Vec<Vec<Series<'_>>> = Vec::new();
    for metric in report.measured_metrics() {
        let series = report.searches.iter().map(|search| {
            let name = if is_single { metric.name.clone() } else { report.name_of(search) };
            Series { name, metric, search }
        });
        let shares_chart = is_single && matches!(metric.unit, Unit::Nanoseconds | Unit::PerSecond);
        match groups.iter_mut().find(|group| group[0].metric.unit == metric.unit) {
            Some(group) if shares_chart => group.extend(series),
            _ => groups.push(series.collect()),
        }
    }
    groups.iter().flat_map(|group| group.chunks(SERIES.len())).map(|series| chart(report, series)).collect()
}

/// An empty chart with the varied key on the horizontal axis, and the scale of that axis.
pub(super) fn against_varied_key(report: &SearchReport, title: &str, y: Axis) -> (Plot, Scale) {
    let scale = Scale::covering(report.trials().map(|trial| trial.value));
    (Plot::new(title, &report.varied_key, move |labels| scale.axis(labels, decimal), y), scale)
}

fn chart(report: &SearchReport, series: &[Series<'_>]) -> Plot {
    let mut metrics: Vec<&Metric> = series.iter().map(|one| one.metric).collect();
    metrics.dedup_by(|one, other| one.name == other.name);
    let bounds = || metrics.iter().flat_map(|metric| &metric.bounds);
    let values = series.iter().flat_map(|one| one.search.measurements(one.metric)).map(|(_, value)| value);
    let y_scale = Scale::covering(values.clone().chain(bounds().map(|(_, bound)| *bound))).including_zero();
    let mut y = y_scale.axis(8, |value| metrics[0].unit.format(value));
    if values.clone().any(f64::is_infinite) {
        // Infinite values are drawn at the top edge, which must not read as a finite tick.
        y.until += (y.until - y.from) / 10.0;
        y.labels.push((y.until, "infinite".to_owned()));
    }
    let names: Vec<&str> = metrics.iter().map(|metric| metric.name.as_str()).collect();
    let title = format!("{} by {}", names.join(", "), report.varied_key);
    let (mut plot, x_scale) = against_varied_key(report, &title, y);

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
        plot.lines.push(Line { dots: points.clone(), ..Line::new(&one.name, colour, points) });
    }
    plot.lines.extend(markers);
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
