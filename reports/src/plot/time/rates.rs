//! Charts of event rates over simulated time.

use super::steps::{slices_per_step, sums_per_step};
use super::{NS_PER_S, TimeWindow, staircase};
use crate::format::{decimal, round_duration};
use crate::plot::theme::{Colour, INK};
use crate::plot::thresholds::Thresholds;
use crate::plot::{Axis, Band, Line, Plot, Y_TICKS, to_f64};
use groundhog_core::figures::ByName;

/// The vertical coordinate of one event per second. One event a day must not round to zero.
const ONE_PER_S: u64 = 1_000_000;

/// The series of the throughput that is no outcome.
const OFFERED: &str = "offered";

/// The colours of the outcomes, in the order of their series: delivered, refused, lost, waiting and unsent.
const OUTCOME_COLOURS: [Colour; 5] =
    [Colour::series(0), Colour::series(1), Colour::series(5), Colour::series(4), Colour::series(7)];
const OUTCOME_OPACITY: f64 = 0.85;

/// The axis reaches one part in this many above the stack, which would otherwise cover the shading of faults.
const HEADROOM_DIVISOR: u64 = 10;

/// The rate of each series in each step.
struct Rates {
    step_ns: u64,
    series: Vec<(&'static str, Vec<u64>)>,
}

impl TimeWindow<'_> {
    /// The number of slices in a step that suits the busiest of `series`.
    pub(super) fn step_for(&self, series: &ByName<Vec<u64>>) -> usize {
        let busiest =
            series.get(OFFERED).or_else(|| series.values().max_by_key(|counts| counts.iter().sum::<u64>()));
        busiest.map_or(1, |counts| slices_per_step(counts, self.slices()))
    }

    fn rates(&self, series: &ByName<Vec<u64>>) -> Rates {
        let step_slices = self.step_for(series);
        let step_ns = self.slice_ns.saturating_mul(step_slices as u64);
        let rate = |count: u64| {
            u64::try_from((u128::from(count) * u128::from(ONE_PER_S * NS_PER_S)).div_ceil(step_ns.into()))
                .unwrap_or(u64::MAX)
        };
        let rates = |counts: &[u64]| {
            sums_per_step(counts, self.slices(), step_slices).into_iter().map(rate).collect()
        };
        Rates { step_ns, series: series.iter().map(|(name, counts)| (*name, rates(counts))).collect() }
    }

    /// A line for each series. There are several charts if there are more series than colours.
    pub(super) fn rate_charts(&self, title: &str, series: &ByName<Vec<u64>>) -> Vec<Plot> {
        let Rates { step_ns, series } = self.rates(series);
        let highest = series.iter().flat_map(|(_, rates)| rates).copied().max().unwrap_or(0);
        let lines = series.into_iter().enumerate().map(|(index, (name, rates))| {
            Line::new(name, Colour::series(index), staircase(rates.into_iter(), step_ns))
        });
        self.charts_per_second(title, highest, step_ns, lines.collect())
    }

    /// The offered load as a line, with the outcomes of the messages stacked under it.
    pub(super) fn outcome_chart(
        &self,
        title: &str,
        series: &ByName<Vec<u64>>,
        thresholds: &Thresholds<'_>,
    ) -> Option<Plot> {
        let Rates { step_ns, series: mut outcomes } = self.rates(series);
        let (_, offered) = outcomes.remove(outcomes.iter().position(|(name, _)| *name == OFFERED)?);
        let mut tops = vec![0; offered.len()];
        let mut stack = Vec::new();
        for ((name, rates), colour) in outcomes.iter().zip(OUTCOME_COLOURS.into_iter().cycle()) {
            stack.extend(stack_layer(name, colour, rates, &mut tops, step_ns));
        }
        let required = thresholds.values().map(|per_s| per_s.saturating_mul(ONE_PER_S));
        let highest = tops.iter().chain(&offered).copied().chain(required).max()?;
        let line = Line::new(OFFERED, INK, staircase(offered.into_iter(), step_ns));
        let mut plot = self
            .charts_per_second(title, highest.saturating_add(highest / HEADROOM_DIVISOR), step_ns, vec![line])
            .pop()?;
        plot.bands.extend(stack);
        plot.lines.extend(thresholds.lines(|per_s| per_s * to_f64(ONE_PER_S)));
        Some(plot)
    }

    fn charts_per_second(&self, title: &str, highest: u64, step_ns: u64, lines: Vec<Line>) -> Vec<Plot> {
        let y_axis = Axis::linear(highest, Y_TICKS, |rate| decimal(to_f64(rate) / to_f64(ONE_PER_S)));
        let mut plots = self.charts_with_lines(&format!("{title} per second"), &y_axis, lines);
        for plot in &mut plots {
            plot.x_title = format!("simulated time, in steps of {}", round_duration(step_ns));
        }
        plots
    }
}

/// Raises `tops` by `rates`, and returns a band for each step that it has raised.
fn stack_layer(name: &str, colour: Colour, rates: &[u64], tops: &mut [u64], step_ns: u64) -> Vec<Band> {
    let mut bands = Vec::new();
    for ((rate, top), step) in rates.iter().zip(tops).zip(0..).filter(|((rate, _), _)| **rate > 0) {
        let bottom = *top;
        *top = top.saturating_add(*rate);
        bands.push(Band {
            name: name.to_owned(),
            tooltip: String::new(),
            colour,
            opacity: OUTCOME_OPACITY,
            x_range: (to_f64(step) * to_f64(step_ns), to_f64(step + 1) * to_f64(step_ns)),
            y_range: (to_f64(bottom), to_f64(*top)),
        });
    }
    bands
}
