//! Charts over evenly spaced categories, such as dates or loads.

use super::theme::{Colour, FAILED};
use super::{Axis, Line, Marker, Plot, to_f64};
use crate::curves::{CurvePoints, Sizing};
use crate::format::count;
use std::collections::BTreeSet;

/// A chart of values up to `most` over the categories `names`. It labels as many categories as fit.
fn category_chart(title: &str, names: Vec<String>, until: f64, most: u64, lines: Vec<Line>) -> Plot {
    let x = move |labels: usize| {
        let named = names.iter().enumerate().step_by(names.len().div_ceil(labels).max(1));
        let labels = named.map(|(at, name)| (to_f64(at as u64), name.clone())).collect();
        Axis { from: -0.4, until, labels }
    };
    Plot { lines, ..Plot::new(title, "", x, Axis::linear(most, 6, count)) }
}

/// A chart with one line for each named series, which has a value for each of `days`.
pub(crate) fn by_night(title: &str, days: &[&str], lines: Vec<(String, Vec<u64>)>) -> Plot {
    let most = lines.iter().flat_map(|(_, values)| values).max().copied().unwrap_or(0);
    let line = |(colour, (name, values)): (usize, (String, Vec<u64>))| {
        let points = values.iter().enumerate().map(|(at, value)| (to_f64(at as u64), to_f64(*value)));
        let points: Vec<_> = points.collect();
        Line { dots: points.clone(), ..Line::new(&name, Colour::series(colour), points) }
    };
    let lines = lines.into_iter().enumerate().map(line).collect();
    let until = to_f64(days.len() as u64) - 0.6;
    category_chart(title, days.iter().map(ToString::to_string).collect(), until, most, lines)
}

/// Draws the limit and every curve, with simulated values as dots and the formula's predictions as a line.
pub(crate) fn sizing(sizing: &Sizing<'_>) -> Plot {
    let points = || sizing.curves.iter().flat_map(|(_, points)| points);
    let limit = sizing.limit.map(|(_, limit)| limit);
    let most = points().flat_map(|(_, simulated, formula)| [*simulated, *formula]).chain(limit).max();
    let loads: BTreeSet<u64> = points().map(|(load, _, _)| *load).collect();
    let at = |load: u64| to_f64(loads.range(..load).count() as u64);
    let until = to_f64(loads.len().max(2) as u64) - 0.6;
    let curve = |(colour, (name, points)): (usize, &(String, CurvePoints))| Line {
        name: name.clone(),
        colour: Colour::series(colour),
        marker: Marker::Dot,
        points: points.iter().map(|(load, _, formula)| (at(*load), to_f64(*formula))).collect(),
        dots: points.iter().map(|(load, simulated, _)| (at(*load), to_f64(*simulated))).collect(),
    };
    let limit = sizing.limit.map(|(name, limit)| {
        let points = vec![(-0.4, to_f64(limit)), (until, to_f64(limit))];
        Line::new(name, FAILED, points)
    });
    let lines = sizing.curves.iter().enumerate().map(curve).chain(limit).collect();
    category_chart(sizing.plotted, loads.into_iter().map(count).collect(), until, most.unwrap_or(1), lines)
}
