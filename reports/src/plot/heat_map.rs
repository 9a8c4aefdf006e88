//! A heat map of one metric over two keys: a row per search and a cell per tried value.

use super::axis::Scale;
use super::search::against_varied_key;
use super::theme::{Colour, FAILED, INK};
use super::{Axis, Band, Line, Marker, Plot, to_f64};
use crate::format::decimal;
use crate::sizing::{Metric, Search, SearchReport, Trial};

const ROW_HEIGHT: u32 = 56;

/// Top and middle of the cells, as shares of the row. The caption is above them.
const CELL_TOP: f64 = 0.44;
const CELL_MIDDLE: f64 = 0.72;

/// The heat map of the first metric, if the report has a second key.
pub(crate) fn heat_map(report: &SearchReport) -> Option<Plot> {
    let by = report.by.as_ref()?;
    let metric = report.measured_metrics().next()?;
    let values = report.searches.iter().flat_map(|search| search.measurements(metric));
    let scale = Scale::covering(values.map(|(_, value)| value)).including_zero();
    let thresholds = scale.axis(6, |value| metric.unit.format(value)).labels;
    let title = format!("Heat map of {} by {} and {by}", metric.name, report.varied_key);
    let (mut plot, x_scale) = against_varied_key(report, &title, Axis::rows(report.searches.len()));
    plot.height = ROW_HEIGHT * report.searches.len() as u32;

    let mut passed = Vec::new();
    let mut failed = Vec::new();
    for (row, search) in report.searches.iter().enumerate() {
        let top = to_f64(row as u64);
        plot.row_captions.push(report.name_of(search));
        let cells = latest_measurements(search, metric);
        let centres: Vec<f64> = cells.iter().map(|(trial, _)| x_scale.coordinate(trial.value)).collect();
        for (index, (trial, value)) in cells.into_iter().enumerate() {
            let centre = centres[index];
            let left = centres[..index].last().map_or(f64::MIN, |previous| previous.midpoint(centre));
            let right = centres.get(index + 1).map_or(f64::MAX, |next| next.midpoint(centre));
            let (name, colour, opacity) = shade(scale.coordinate(value), &thresholds);
            let tooltip = format!("{} at {}", metric.unit.format(value), decimal(trial.value));
            let y_range = (top + 1.0, top + CELL_TOP);
            plot.bands.push(Band { name, tooltip, colour, opacity, x_range: (left, right), y_range });
            let markers = if trial.passed { &mut passed } else { &mut failed };
            markers.push((centre, top + CELL_MIDDLE));
        }
    }
    // The legend lists shades in the order of the bands.
    plot.bands.sort_by(|one, other| one.opacity.total_cmp(&other.opacity));
    plot.lines.push(Line::markers("passed", INK, Marker::Dot, passed));
    plot.lines.push(Line::markers("failed", INK, Marker::Cross, failed));
    Some(plot)
}

/// One measurement per tried value: a confirmation replaces the shorter trial before it.
fn latest_measurements<'a>(search: &'a Search, metric: &Metric) -> Vec<(&'a Trial, f64)> {
    let all = search.measurements(metric);
    let by_value = all.chunk_by(|one, next| one.0.value.total_cmp(&next.0.value).is_eq());
    by_value.filter_map(|same| same.last().copied()).collect()
}

/// The legend entry, colour and opacity of a cell.
fn shade(coordinate: f64, thresholds: &[(f64, String)]) -> (String, Colour, f64) {
    const FAINTEST: f64 = 0.1;
    const STRONGEST: f64 = 0.7;
    if coordinate.is_infinite() {
        return ("infinite (undelivered)".to_owned(), FAILED, STRONGEST + 0.01);
    }
    let level = thresholds.partition_point(|(threshold, _)| *threshold < coordinate);
    let name = match (thresholds[..level].last(), thresholds.get(level)) {
        (Some((_, lower)), Some((_, upper))) => format!("{lower} to {upper}"),
        (None, Some((_, upper))) => format!("up to {upper}"),
        (Some((_, lower)), None) => format!("over {lower}"),
        (None, None) => String::new(),
    };
    let share = to_f64(level as u64) / to_f64(thresholds.len().max(1) as u64);
    (name, Colour::series(0), FAINTEST + share * (STRONGEST - FAINTEST))
}
