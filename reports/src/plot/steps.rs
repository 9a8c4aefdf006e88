//! Charts over evenly spaced categories, such as dates or loads.

use super::theme::{Colour, FAILED};
use super::{Axis, Line, Marker, Plot, place};
use crate::curves::{CurvePoints, Sizing};
use crate::format::count;
use std::collections::BTreeSet;

/// Lines up to `most` over things with these names, of which as many are named as there is room for.
fn side_by_side(about: &str, names: Vec<String>, until: f64, most: u64, lines: Vec<Line>) -> Plot {
    let x = move |labels: usize| {
        let named = names.iter().enumerate().step_by(names.len().div_ceil(labels).max(1));
        let labels = named.map(|(at, name)| (place(at as u64), name.clone())).collect();
        Axis { from: -0.4, until, labels }
    };
    Plot { lines, ..Plot::new(about, "", x, Axis::linear(most, 6, count)) }
}

/// A line for each name, with a value for each of these days.
pub(crate) fn by_night(about: &str, days: &[&str], lines: Vec<(String, Vec<u64>)>) -> Plot {
    let most = lines.iter().flat_map(|(_, values)| values).max().copied().unwrap_or(0);
    let line = |(colour, (name, values)): (usize, (String, Vec<u64>))| {
        let points = values.iter().enumerate().map(|(at, value)| (place(at as u64), place(*value)));
        let points: Vec<_> = points.collect();
        Line { dots: points.clone(), ..Line::new(&name, Colour::series(colour), points) }
    };
    let lines = lines.into_iter().enumerate().map(line).collect();
    let until = place(days.len() as u64) - 0.6;
    side_by_side(about, days.iter().map(ToString::to_string).collect(), until, most, lines)
}

/// Draws every curve, what was simulated as dots and what a formula says as a line, and the limit that none may pass.
pub(crate) fn sizing(sizing: &Sizing<'_>) -> Plot {
    let points = || sizing.curves.iter().flat_map(|(_, points)| points);
    let limit = sizing.limit.map(|(_, limit)| limit);
    let most = points().flat_map(|(_, simulated, formula)| [*simulated, *formula]).chain(limit).max();
    let loads: BTreeSet<u64> = points().map(|(load, _, _)| *load).collect();
    let at = |load: u64| place(loads.range(..load).count() as u64);
    let until = place(loads.len().max(2) as u64) - 0.6;
    let curve = |(colour, (name, points)): (usize, &(String, CurvePoints))| Line {
        name: name.clone(),
        colour: Colour::series(colour),
        marker: Marker::Dot,
        points: points.iter().map(|(load, _, formula)| (at(*load), place(*formula))).collect(),
        dots: points.iter().map(|(load, simulated, _)| (at(*load), place(*simulated))).collect(),
    };
    let limit = sizing.limit.map(|(name, limit)| {
        let points = vec![(-0.4, place(limit)), (until, place(limit))];
        Line::new(name, FAILED, points)
    });
    let lines = sizing.curves.iter().enumerate().map(curve).chain(limit).collect();
    side_by_side(sizing.plotted, loads.into_iter().map(count).collect(), until, most.unwrap_or(1), lines)
}
