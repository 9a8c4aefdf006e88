//! The chart of latency over simulated time: the messages as dots, and percentiles as steps.

use super::{TimeWindow, staircase};
use crate::format::round_duration;
use crate::plot::theme::Colour;
use crate::plot::thresholds::Thresholds;
use crate::plot::{Axis, Line, Marker, Plot, to_f64};
use groundhog_core::figures::{Figure, Shape, Span};
use groundhog_core::latency::LADDER;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The most messages that are drawn. More would only make the file larger.
const MAX_DOTS: usize = 1_200;

/// Messages are thinned on a grid. It has at most this many columns, and this many rows for each power of ten.
const MAX_COLUMNS: u64 = 400;
const ROWS_PER_DECADE: f64 = 8.0;

/// Two steps of a percentile are joined if they differ by at most this factor.
const MAX_JOINED_RATIO: f64 = 2.0;

/// Keeps the slowest message of each class in each cell of a grid, whose columns widen until few enough remain.
fn thin(mut messages: Vec<&Span>, until_ns: u64) -> Vec<&Span> {
    messages.sort_by_key(|message| Reverse(message.length_ns()));
    let mut column_ns = until_ns.div_ceil(MAX_COLUMNS).max(1);
    while messages.len() > MAX_DOTS && column_ns <= until_ns {
        let mut occupied = BTreeSet::new();
        messages.retain(|&message| {
            let row = (to_f64(message.length_ns()).log10() * ROWS_PER_DECADE) as u64;
            occupied.insert((message.until.0 / column_ns, row, &message.label))
        });
        column_ns = column_ns.saturating_mul(2);
    }
    messages
}

impl TimeWindow<'_> {
    /// `figure` holds the percentiles. Returns `None` if no message in the window has a latency.
    pub(super) fn latency_chart(&self, figure: &Figure, thresholds: &Thresholds<'_>) -> Option<Plot> {
        let Shape::Longest(series) = &figure.shape else { return None };
        let messages = &self.outcome.periods.messages;
        let is_visible = |message: &&Span| message.length_ns() > 0 && message.until.0 <= self.until_ns;
        let messages = thin(messages.iter().filter(is_visible).collect(), self.until_ns);
        let values_ns = || messages.iter().map(|message| message.length_ns());
        let min_ns = thresholds.values().fold(values_ns().min()?, u64::min);
        let max_ns = thresholds.values().fold(values_ns().max()?, u64::max);
        let y_axis = Axis::logarithmic(min_ns, max_ns, round_duration);
        let mut plot = self.empty_chart(&format!("{} over time", figure.title), y_axis);

        let classes = self.classes(&messages);
        for (index, class) in classes.iter().enumerate() {
            let of_class = messages.iter().filter(|message| message.label == *class);
            let dots = of_class.map(|message| (to_f64(message.until.0), to_f64(message.length_ns()).log10()));
            plot.lines.push(Line::markers(class, Colour::series(index), Marker::Speck, dots.collect()));
        }
        let percentiles = LADDER.iter().filter_map(|percentile| series.get_key_value(percentile.label));
        for (index, (label, values_ns)) in percentiles.enumerate() {
            plot.lines.extend(self.percentile_lines(label, Colour::series(classes.len() + index), values_ns));
        }
        plot.lines.extend(thresholds.lines(f64::log10));
        self.shade(&mut plot);
        Some(plot)
    }

    /// The classes of `messages`, in the order of the table of latencies.
    fn classes<'m>(&self, messages: &[&'m Span]) -> Vec<&'m str> {
        let classes: BTreeSet<&str> = messages.iter().map(|message| message.label.as_str()).collect();
        let mut classes = Vec::from_iter(classes);
        if let Some(table) = self.outcome.readings().latency {
            classes.sort_by_key(|class| table.get_index_of(*class));
        }
        classes
    }

    /// A line for each period in which the percentile has a value. It is also interrupted where it jumps, because
    /// tall vertical strokes would hide the messages.
    fn percentile_lines(&self, label: &str, colour: Colour, values_ns: &[u64]) -> Vec<Line> {
        let corners = staircase(values_ns.iter().copied().take(self.slices()), self.slice_ns);
        let periods =
            corners.chunk_by(|(_, one), (_, next)| one.max(*next) <= one.min(*next) * MAX_JOINED_RATIO);
        let line = |period: &[(f64, f64)]| {
            let points = period.iter().map(|(at_ns, value_ns)| (*at_ns, value_ns.log10()));
            Line::new(label, colour, points.collect())
        };
        periods.filter(|period| period[0].1 > 0.0).map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_core::units::SimTime;

    #[test]
    fn thinning_keeps_an_outlier_and_a_rare_class() {
        let message = |label: &str, at_ns: u64, latency_ns: u64| Span {
            label: label.to_owned(),
            from: SimTime(at_ns),
            until: SimTime(at_ns + latency_ns),
        };
        let mut all = Vec::from_iter((0..50_000).map(|at_ns| message("common", at_ns, 10 + at_ns % 90)));
        let rare = [message("common", 7, 9_000), message("rare", 7, 10)];
        all.extend(rare.clone());
        let kept = thin(all.iter().collect(), 60_000);
        assert!(kept.len() <= MAX_DOTS && rare.iter().all(|message| kept.contains(&message)));
    }
}
