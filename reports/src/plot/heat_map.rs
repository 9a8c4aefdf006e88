//! The heat map of a capacity search that was repeated for several values of a second key (`--by`).
//!
//! Each search is a row, and each value that it tried is a cell. A cell's shade shows one metric, and its
//! marker shows whether the trial passed.

use super::axis::Scale;
use super::search::against_varied_key;
use super::theme::{Colour, FAILED, INK};
use super::{Axis, Band, Line, Marker, Plot, Tick, to_f64};
use crate::sizing::{Metric, Search, SearchReport, Trial};

/// The height of a row, in pixels.
const ROW_HEIGHT: u32 = 56;

/// The maximum number of boundaries between shades.
const MAX_THRESHOLDS: usize = 6;

/// Where a cell begins, measured from the top of its row as a share of the row's height. The row's caption
/// takes the space above.
const CELL_TOP: f64 = 0.44;
/// Halfway between `CELL_TOP` and the bottom of the row. The marker is drawn here.
const CELL_MIDDLE: f64 = 0.72;

/// The heat map of the first metric, if the report has a second key.
pub(crate) fn heat_map(report: &SearchReport) -> Option<Plot> {
    let second_key = report.by.as_ref()?;
    let metric = report.measured_metrics().next()?;
    let values = report.searches.iter().flat_map(|search| search.measurements(metric));
    let scale = Scale::covering(values.map(|(_, value)| value)).including_zero();
    // The ticks of an axis over the values are round numbers, so they serve as the boundaries between shades.
    let thresholds = scale.axis(MAX_THRESHOLDS, |value| metric.unit.format_round(value)).ticks;
    let title = format!("Heat map of {} by {} and {second_key}", metric.name, report.varied_key);
    let (mut plot, x_scale) = against_varied_key(report, &title, Axis::rows(report.searches.len()));
    plot.height = ROW_HEIGHT * report.searches.len() as u32;

    let mut passed = Vec::new();
    let mut failed = Vec::new();
    for (row, search) in report.searches.iter().enumerate() {
        // Each row is one unit high, and the vertical coordinate grows downwards.
        let top = to_f64(row as u64);
        let answer = search.last_good.map(|value| format!(", last good: {}", report.label_of(value)));
        plot.row_captions.push(report.name_of(search) + &answer.unwrap_or_default());
        let cells = latest_measurements(search, metric);
        let centres: Vec<f64> = cells.iter().map(|(trial, _)| x_scale.coordinate(trial.value)).collect();
        for (index, (trial, value)) in cells.into_iter().enumerate() {
            let centre = centres[index];
            // A cell reaches halfway to its neighbours. The axis clamps the outer cells to its edges.
            let left = centres[..index].last().map_or(f64::MIN, |previous| previous.midpoint(centre));
            let right = centres.get(index + 1).map_or(f64::MAX, |next| next.midpoint(centre));
            let Shade { legend: name, colour, opacity } = shade(scale.coordinate(value), &thresholds);
            let tooltip = format!("{} at {}", metric.unit.format_round(value), trial.label);
            let bottom = top + 1.0;
            let y_range = (bottom, top + CELL_TOP);
            // A band is a filled rectangle, and its `name` is its entry in the legend.
            plot.bands.push(Band { name, tooltip, colour, opacity, x_range: (left, right), y_range });
            let markers = if trial.passed { &mut passed } else { &mut failed };
            markers.push((centre, top + CELL_MIDDLE));
        }
    }
    // The legend lists shades in the order of the bands.
    plot.bands.sort_by(|left, right| left.opacity.total_cmp(&right.opacity));
    plot.lines.push(Line::markers("passed", INK, Marker::Dot, passed));
    plot.lines.push(Line::markers("failed", INK, Marker::Cross, failed));
    Some(plot)
}

/// One measurement per tried value, in order of value. A search can repeat a value in a longer trial to
/// confirm its result. Only the later trial is then kept.
fn latest_measurements<'a>(search: &'a Search, metric: &Metric) -> Vec<(&'a Trial, f64)> {
    let sorted = search.measurements(metric);
    let by_value = sorted.chunk_by(|(trial, _), (next, _)| trial.value.total_cmp(&next.value).is_eq());
    by_value.filter_map(|same_value| same_value.last().copied()).collect()
}

/// The appearance of a cell.
struct Shade {
    legend: String,
    colour: Colour,
    opacity: f64,
}

/// The more thresholds a cell's value exceeds, the more opaque it is.
fn shade(coordinate: f64, thresholds: &[Tick]) -> Shade {
    const MIN_OPACITY: f64 = 0.1;
    const MAX_OPACITY: f64 = 0.7;
    if coordinate.is_infinite() {
        // An undelivered message counts as infinitely late. The legend is sorted by opacity, and this entry
        // must come last.
        let opacity = MAX_OPACITY + 0.01;
        return Shade { legend: "infinite (undelivered)".to_owned(), colour: FAILED, opacity };
    }
    let exceeded = thresholds.partition_point(|threshold| threshold.coordinate < coordinate);
    let legend = match (thresholds[..exceeded].last(), thresholds.get(exceeded)) {
        (Some(lower), Some(upper)) => format!("{} to {}", lower.label, upper.label),
        (None, Some(upper)) => format!("up to {}", upper.label),
        (Some(lower), None) => format!("over {}", lower.label),
        (None, None) => String::new(),
    };
    let fraction = to_f64(exceeded as u64) / to_f64(thresholds.len().max(1) as u64);
    Shade { legend, colour: Colour::series(0), opacity: MIN_OPACITY + fraction * (MAX_OPACITY - MIN_OPACITY) }
}
