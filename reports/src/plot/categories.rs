//! Charts over evenly spaced categories, such as dates or loads. The category with index `n` is at coordinate
//! `n`.

use super::theme::{Colour, FAILED};
use super::{Axis, Band, Line, Marker, Plot, Point, Tick, Y_TICKS, to_f64};
use crate::curves::Sizing;
use crate::format::count;
use std::collections::BTreeSet;

/// The horizontal axis starts 0.4 before the first category, to keep markers off the edge.
const X_START: f64 = -0.4;

/// The height of a chart of nightly runs, in pixels. Several fit on one screen.
const TREND_HEIGHT: u32 = 110;

/// The number of commits that a chart of nightly runs has room for.
const MAX_COMMITS: usize = 4;

/// The horizontal axis ends 0.4 after the last category, whose coordinate is `categories - 1`.
fn x_end(categories: usize) -> f64 {
    to_f64(categories as u64) - 0.6
}

/// A chart over the categories `names`. It labels as many categories as fit. `x_until` is the end of the
/// horizontal axis.
fn category_chart(title: &str, names: Vec<String>, x_until: f64, y_axis: Axis, lines: Vec<Line>) -> Plot {
    let build_x_axis = move |max_ticks: usize| {
        let stride = names.len().div_ceil(max_ticks).max(1);
        let labelled = names.iter().enumerate().step_by(stride);
        let ticks =
            labelled.map(|(index, name)| Tick { coordinate: to_f64(index as u64), label: name.clone() });
        Axis { from: X_START, until: x_until, ticks: ticks.collect() }
    };
    Plot { lines, ..Plot::new(title, "", build_x_axis, y_axis) }
}

/// A named series with one value for each nightly run that measured it.
pub(crate) struct NightlySeries {
    pub name: String,
    pub values: Vec<Option<u64>>,
}

/// A chart with a line for each series. `days` has the date of each nightly run, and `label` formats a value.
pub(crate) fn by_night(
    title: &str,
    days: &[&str],
    series: &[NightlySeries],
    label: fn(u64) -> String,
) -> Plot {
    let max_value = series.iter().flat_map(|series| &series.values).flatten().max().copied().unwrap_or(0);
    let mut lines = Vec::new();
    for (index, NightlySeries { name, values }) in series.iter().enumerate() {
        let point = |(night, value): (u64, &Option<u64>)| Some((to_f64(night), to_f64((*value)?)));
        let points = corners(&Vec::from_iter((0..).zip(values).filter_map(point)));
        lines.push(Line { dots: points.clone(), ..Line::new(name, Colour::series(index), points) });
    }
    let names = days.iter().map(ToString::to_string).collect();
    let y_axis = Axis::linear(max_value, Y_TICKS, label);
    Plot { height: TREND_HEIGHT, ..category_chart(title, names, x_end(days.len()), y_axis, lines) }
}

/// Leaves out the points in the middle of a level stretch. With fixed seeds, that is nearly all of a year's.
fn corners(points: &[Point]) -> Vec<Point> {
    let stretches = points.chunk_by(|left, right| left.1.total_cmp(&right.1).is_eq());
    let mut corners = Vec::from_iter(stretches.flat_map(|stretch| [stretch[0], stretch[stretch.len() - 1]]));
    corners.dedup();
    corners
}

impl Plot {
    /// Labels nightly runs of a [`by_night`] chart with their commits. Each run is given by its index, oldest
    /// first. Only the latest have room.
    pub(crate) fn with_commits(self, commits: &[(usize, &str)]) -> Self {
        let latest = &commits[commits.len().saturating_sub(MAX_COMMITS)..];
        let flags = latest.iter().map(|(night, commit)| (to_f64(*night as u64), (*commit).to_owned()));
        Self { flags: flags.collect(), ..self }
    }
}

/// A chart that compares a simulation with a sizing formula at several loads. Each curve has its simulated
/// values as dots and its predicted values as a line. The upper limit is drawn too, if there is one.
pub(crate) fn sizing(sizing: &Sizing<'_>) -> Plot {
    // Each point is `(load, simulated value, predicted value)`.
    let all_points = || sizing.curves.iter().flat_map(|(_, points)| points);
    let values = all_points().flat_map(|(_, simulated, predicted)| [*simulated, *predicted]);
    let limit_value = sizing.limit.map(|(_, limit)| limit);
    let max_value = values.chain(limit_value).max().unwrap_or(1);

    // Each distinct load is a category, in ascending order.
    let loads: BTreeSet<u64> = all_points().map(|(load, _, _)| *load).collect();
    let x_of = |load: u64| to_f64(loads.range(..load).count() as u64);
    // The axis is always wide enough for two categories.
    let x_until = x_end(loads.len().max(2));

    let mut lines = Vec::new();
    for (index, (name, points)) in sizing.curves.iter().enumerate() {
        lines.push(Line {
            name: name.clone(),
            colour: Colour::series(index),
            marker: Marker::Dot,
            points: points.iter().map(|(load, _, predicted)| (x_of(*load), to_f64(*predicted))).collect(),
            dots: points.iter().map(|(load, simulated, _)| (x_of(*load), to_f64(*simulated))).collect(),
        });
    }
    if let Some((name, limit)) = sizing.limit {
        // The limit is a horizontal line in the colour of a failure.
        lines.push(Line::new(name, FAILED, vec![(X_START, to_f64(limit)), (x_until, to_f64(limit))]));
    }
    let y_axis = Axis::linear(max_value, Y_TICKS, count);
    category_chart(sizing.plotted, loads.into_iter().map(count).collect(), x_until, y_axis, lines)
}

/// One quantity on both sides of a comparison.
pub(crate) struct BarPair {
    pub label: String,
    pub values: [u64; 2],
}

/// A row with two horizontal bars for each pair. Its caption has the values, so the axis has no ticks.
pub(crate) fn bar_pairs(title: &str, sides: [&str; 2], pairs: &[BarPair], format: fn(u64) -> String) -> Plot {
    const ROW_HEIGHT: u32 = 50;
    /// The bottom and top of each bar, as fractions of its row.
    const BARS: [(f64, f64); 2] = [(0.66, 0.46), (0.9, 0.7)];
    let until = to_f64(pairs.iter().flat_map(|pair| pair.values).fold(1, u64::max));
    let mut plot =
        Plot::new(title, "", move |_| Axis { from: 0.0, until, ticks: Vec::new() }, Axis::rows(pairs.len()));
    plot.height = ROW_HEIGHT * pairs.len() as u32;
    for (BarPair { label, values }, row) in pairs.iter().zip(0..) {
        plot.row_captions.push(format!("{label}: {} \u{2192} {}", format(values[0]), format(values[1])));
        for (side, (bottom, top)) in BARS.into_iter().enumerate() {
            plot.bands.push(Band {
                name: sides[side].to_owned(),
                tooltip: format(values[side]),
                colour: Colour::series(side),
                opacity: 1.0,
                x_range: (0.0, to_f64(values[side])),
                y_range: (to_f64(row) + bottom, to_f64(row) + top),
            });
        }
    }
    plot
}
