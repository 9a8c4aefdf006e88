//! Charts of how much of each limit was in use over simulated time.
//!
//! The vertical coordinate is in millionths of the limit.

use super::{TimeWindow, has_data, staircase};
use crate::plot::theme::{FAILED, SERIES};
use crate::plot::{Axis, Band, Line, Marker, Plot, Y_TICKS, to_f64};
use groundhog_core::figures::Shape;
use std::cmp::Reverse;

/// The marks of periods such as stalls reach from this fraction of a chart's height to its top.
const PERIOD_MARK_BOTTOM: f64 = 0.965;

const MILLIONTHS_PER_PERCENT: f64 = 10_000.0;

impl TimeWindow<'_> {
    /// The share of each limit that was in use, fullest first. Periods such as stalls are marked along the
    /// top.
    pub(super) fn limit_charts(&self) -> Vec<Plot> {
        let mut lines = Vec::new();
        for (id, figure) in &self.outcome.figures {
            let Shape::Limit { used, over_time } = &figure.shape else { continue };
            let line = self.limit_line(id, figure.title, used.limit, over_time);
            if has_data(&line) {
                let peak_per_million = per_million(used.most, used.limit);
                lines.push((peak_per_million, line));
            }
        }
        lines.sort_by_key(|(peak, _)| Reverse(*peak));
        let mut plots = Vec::new();
        // A chart takes one line for each colour in `SERIES`, and its axis is scaled to the fullest of them.
        for group in lines.chunks(SERIES.len()) {
            let (highest_peak, _) = group[0];
            let as_percent = |millionths: u64| format!("{} %", to_f64(millionths) / MILLIONTHS_PER_PERCENT);
            let y_axis = Axis::linear(highest_peak, Y_TICKS, as_percent);
            let coloured =
                group.iter().zip(SERIES).map(|((_, line), colour)| Line { colour, ..line.clone() });
            let title = if plots.is_empty() { "Peak use of limits" } else { "Peak use of further limits" };
            plots.extend(self.charts_with_lines(title, &y_axis, coloured.collect()));
        }
        if let Some(plot) = plots.first_mut() {
            self.mark_periods(plot);
        }
        plots
    }

    /// The use of one limit, in millionths. The caller assigns the final colour.
    ///
    /// A limit that is only sampled is drawn as dots, because its level between the samples is unknown. Any
    /// other keeps its last level until the end of the window.
    fn limit_line(&self, id: &str, title: &str, limit: u64, peak_per_slice: &[u64]) -> Line {
        let to_millionths =
            |values: &[u64]| -> Vec<u64> { values.iter().map(|value| per_million(*value, limit)).collect() };
        // Each series holds the highest sample of each slice, or 0 if the slice has none.
        let sampled_limits = self.outcome.readings().series.gauge_samples.map(|figure| &figure.shape);
        if let Some(Shape::Longest(samples_by_id)) = sampled_limits
            && let Some(samples) = samples_by_id.get(id)
        {
            let samples = to_millionths(samples);
            let dots = self.nonzero_points(&samples).collect();
            return Line::markers(title, SERIES[0], Marker::Dot, dots);
        }
        let mut levels = to_millionths(peak_per_slice);
        levels.resize(self.slices(), levels.last().copied().unwrap_or(0));
        Line::new(title, SERIES[0], staircase(levels.into_iter(), self.slice_ns))
    }

    /// Marks each period that a metric reports, such as a stall, with a thin band along the top.
    fn mark_periods(&self, plot: &mut Plot) {
        let top = plot.y_axis.until;
        for figure in self.outcome.figures.values() {
            let Shape::Spans(spans) = &figure.shape else { continue };
            plot.bands.extend(spans.iter().map(|span| Band {
                colour: FAILED,
                name: figure.title.to_owned(),
                tooltip: span.label.clone(),
                x_range: (to_f64(span.from.0), to_f64(span.until.0)),
                y_range: (top * PERIOD_MARK_BOTTOM, top),
                opacity: 1.0,
            }));
        }
    }
}

/// The used share of a limit in millionths. It rounds up, so that any use is visible.
pub(super) fn per_million(used: u64, limit: u64) -> u64 {
    used.saturating_mul(1_000_000).div_ceil(limit.max(1))
}
