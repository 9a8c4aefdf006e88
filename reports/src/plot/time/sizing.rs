//! The charts of the table of limits: the offered load, and the use of one limit.

use super::{HEIGHT, NS_PER_S, WARMUP_OPACITY, time_axis};
use crate::format::decimal;
use crate::plot::theme::{Colour, FAILED, LABEL};
use crate::plot::{Axis, Band, Line, Plot, Point, Y_TICKS, to_f64};
use crate::sizing::TimeChart;

/// The vertical coordinate of 1. A rate can be far below one message per second.
const ONE: f64 = 1e6;

pub(crate) fn sizing_chart(chart: &TimeChart) -> Plot {
    let ns = |time_s: f64| time_s * to_f64(NS_PER_S);
    let place =
        |points: &[Point]| Vec::from_iter(points.iter().map(|(time_s, value)| (ns(*time_s), value * ONE)));
    let mut lines = vec![Line::new("simulated", Colour::series(0), place(&chart.levels))];
    if !chart.estimate.is_empty() {
        lines.push(Line::new("estimated", Colour::series(1), place(&chart.estimate)));
    }
    let until = lines.iter().flat_map(|line| &line.points).map(|(x, _)| *x).fold(1.0, f64::max);
    if let Some((name, limit)) = &chart.limit {
        let y = to_f64(*limit) * ONE;
        lines.push(Line::new(name, FAILED, vec![(0.0, y), (until, y)]));
    }
    let highest = lines.iter().flat_map(|line| &line.points).map(|(_, y)| *y).fold(0.0, f64::max);
    let y_axis = Axis::linear(highest as u64, Y_TICKS, |y| decimal(to_f64(y) / ONE));
    let repetitions = chart.repeated_from_s.map(|from_s| Band {
        name: "the log is repeated".to_owned(),
        tooltip: String::new(),
        colour: LABEL,
        opacity: WARMUP_OPACITY,
        x_range: (ns(from_s), until),
        y_range: (y_axis.from, y_axis.until),
    });
    let x_axis = move |max_ticks| time_axis(until as u64, max_ticks);
    let plot = Plot::new(&chart.title, "time from the start of the traffic", x_axis, y_axis);
    Plot { height: HEIGHT, lines, bands: Vec::from_iter(repetitions), ..plot }
}
