//! Charts of metrics over simulated time.
//!
//! A run records each time series as one value per *slice*, a fixed interval of `Outcome::slice_ns`. The
//! horizontal coordinate is in nanoseconds.

mod latency;
mod limits;
mod rates;
mod sizing;
mod steps;

pub(crate) use sizing::sizing_chart;

use super::faults::{self, Faults};
use super::theme::{Colour, LABEL, SERIES};
use super::thresholds::Thresholds;
use super::{Axis, Band, Line, Marker, Plot, Point, Tick, Y_TICKS, to_f64};
use crate::effects::Effect;
use crate::format::{count, round_duration};
use crate::report::Run;
use crate::requirement::{Charted, RequirementResult};
use groundhog_core::figures::{ByName, Figure, Shape};
use groundhog_core::metrics::readings::TimeSeries;
use groundhog_core::metrics::slices::MAX_SLICES;
use groundhog_core::metrics::{BACKLOG_OVER_TIME, GAUGE_SAMPLES, LATENCY_OVER_TIME, THROUGHPUT_OVER_TIME};
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::traffic;
use groundhog_core::units::SimTime;
use std::ops::Range;

const WARMUP_OPACITY: f64 = 0.14;

/// The heights of the plotting areas in pixels. They are low, so that the faults below stay in view.
const HEIGHT: u32 = 200;
const BACKLOG_HEIGHT: u32 = 110;

const NS_PER_S: u64 = 1_000_000_000;

/// A chart continues past the last activity by one part in this many, which is 4 %.
const END_MARGIN_DIVISOR: u64 = 25;

/// The time axis counts in minutes, hours or days if it spans at least this many of them.
const MIN_UNITS_PER_AXIS: u64 = 4;

/// Charts that share a time axis.
pub(crate) struct TimeCharts {
    /// Charts without data are omitted.
    pub plots: Vec<Plot>,
    /// The end of the time axis.
    pub until_ns: u64,
}

/// Throughput, latency, backlog and faults, up to the last message or fault.
pub(crate) fn messages_over_time(
    run: Run<'_>,
    effects: &[Effect<'_>],
    requirements: &[RequirementResult],
) -> TimeCharts {
    let (_, outcome) = run;
    let TimeSeries { throughput, latency, backlog, .. } = outcome.readings().series;
    let window = TimeWindow::covering(run, throughput.into_iter().chain(latency));
    let on = |quantity| Thresholds::on(quantity, requirements);
    let mut plots = Vec::new();
    let mut step_slices = 1;
    if let Some(Figure { title, shape: Shape::Rates(series), .. }) = throughput {
        plots.extend(window.outcome_chart(title, series, &on(Charted::MessageRate)));
        step_slices = window.step_for(series);
    }
    plots.extend(latency.and_then(|figure| window.latency_chart(figure, &on(Charted::Latency))));
    plots.iter_mut().for_each(|plot| window.faults.name(plot));
    if let Some(backlog) = backlog {
        plots.extend(window.backlog_charts(backlog, step_slices, &on(Charted::Backlog)));
    }
    plots.extend(window.faults.chart(effects, |y_axis| window.empty_chart("Faults", y_axis)));
    TimeCharts { plots, until_ns: window.until_ns }
}

/// All other time series and the use of limits, up to the last change of any of them.
pub(crate) fn metrics_over_time(run: Run<'_>) -> TimeCharts {
    let (_, outcome) = run;
    // A backlog that remains would stretch the window to the end of the run.
    let figures = || outcome.figures.iter().filter(|(id, _)| **id != BACKLOG_OVER_TIME);
    let window = TimeWindow::covering(run, figures().map(|(_, figure)| figure));
    let mut plots = Vec::new();
    for (id, figure) in figures() {
        // `messages_over_time` draws throughput and latency, and `limit_charts` below draws `GAUGE_SAMPLES`.
        if ![THROUGHPUT_OVER_TIME, LATENCY_OVER_TIME, GAUGE_SAMPLES].contains(id) {
            plots.extend(window.charts(figure));
        }
    }
    plots.extend(window.limit_charts());
    TimeCharts { plots, until_ns: window.until_ns }
}

/// The part of a run that some charts show. A run can be idle for much longer before it ends.
struct TimeWindow<'a> {
    outcome: &'a Outcome,
    faults: Faults<'a>,
    /// The time in which steady traffic runs but is not measured.
    warmup: Option<Range<SimTime>>,
    slice_ns: u64,
    until_ns: u64,
}

impl<'a> TimeWindow<'a> {
    /// The window from the start of the run until shortly after the last fault or the last change in
    /// `figures`.
    fn covering((plan, outcome): Run<'a>, figures: impl Iterator<Item = &'a Figure>) -> Self {
        // The width is 0 if the run recorded no time series.
        let slice_ns = outcome.slice_ns.max(1);
        let last_change_ns = figures.map(active_slices).max().unwrap_or(0).saturating_mul(slice_ns);
        let active_ns = last_change_ns.max(faults::last_change_ns(outcome));
        let run_length_ns = outcome.covered.0;
        let mut max_until_ns = run_length_ns;
        if outcome.slice_ns > 0 {
            // A series has at most `MAX_SLICES` slices. The last one also counts everything after it, so it
            // is left out.
            max_until_ns = max_until_ns.min(slice_ns.saturating_mul(MAX_SLICES as u64 - 1));
        }
        let margin_ns = active_ns / END_MARGIN_DIVISOR;
        // The window has at least one slice, even if nothing happened.
        let until_ns = active_ns.saturating_add(margin_ns).min(max_until_ns).max(slice_ns);
        let faults = Faults::new(outcome, until_ns);
        Self { outcome, faults, warmup: traffic::warmup(plan), slice_ns, until_ns }
    }

    /// The number of slices in the window.
    fn slices(&self) -> usize {
        self.until_ns.div_ceil(self.slice_ns).min(MAX_SLICES as u64) as usize
    }

    /// The charts of a metric that is a time series of counts or of maximum durations. Other metrics have
    /// none.
    fn charts(&self, figure: &Figure) -> Vec<Plot> {
        match &figure.shape {
            Shape::Rates(counts) => self.rate_charts(figure.title, counts),
            Shape::Longest(durations) => self.duration_charts(figure.title, durations),
            _ => Vec::new(),
        }
    }

    /// The highest backlog in each step of the throughput.
    fn backlog_charts(&self, figure: &Figure, step_slices: usize, thresholds: &Thresholds<'_>) -> Vec<Plot> {
        let Shape::Rates(series) = &figure.shape else { return Vec::new() };
        let by_slice = Vec::from_iter(series.values().flatten().take(self.slices()).copied());
        let levels = || by_slice.chunks(step_slices).filter_map(|step| step.iter().max()).copied();
        let step_ns = self.slice_ns.saturating_mul(step_slices as u64);
        let y_axis = Axis::linear(levels().chain(thresholds.values()).max().unwrap_or(0), Y_TICKS, count);
        let line = Line::new("most messages in flight", Colour::series(0), staircase(levels(), step_ns));
        let mut plots = self.charts_with_lines(figure.title, &y_axis, vec![line]);
        for plot in &mut plots {
            plot.height = BACKLOG_HEIGHT;
            plot.lines.extend(thresholds.lines(|messages| messages));
        }
        plots
    }

    /// Marks the warm-up and the faults.
    fn shade(&self, plot: &mut Plot) {
        if let Some(Range { start, end }) = self.warmup {
            plot.bands.push(Band {
                name: "warm-up".to_owned(),
                tooltip: "warm-up, which the measurements exclude".to_owned(),
                colour: LABEL,
                opacity: WARMUP_OPACITY,
                x_range: (to_f64(start.0), to_f64(end.0)),
                y_range: (plot.y_axis.from, plot.y_axis.until),
            });
        }
        self.faults.shade(plot);
    }

    /// A dot for each slice that has a value, on a logarithmic axis.
    fn duration_charts(&self, title: &str, series: &ByName<Vec<u64>>) -> Vec<Plot> {
        let Some(y_axis) = self.duration_axis(series) else { return Vec::new() };
        let dots = |(index, (name, values)): (usize, (&&str, &Vec<u64>))| {
            self.duration_dots(name, Colour::series(index), values)
        };
        self.charts_with_lines(
            &format!("{title} over time"),
            &y_axis,
            series.iter().enumerate().map(dots).collect(),
        )
    }

    /// A logarithmic axis for the durations in the window, if there are any.
    fn duration_axis(&self, series: &ByName<Vec<u64>>) -> Option<Axis> {
        let values =
            || series.values().flat_map(|values| values.iter().take(self.slices())).filter(|ns| **ns > 0);
        Some(Axis::logarithmic(*values().min()?, *values().max()?, round_duration))
    }

    fn duration_dots(&self, name: &str, colour: Colour, values_ns: &[u64]) -> Line {
        let dots =
            self.nonzero_points(values_ns).map(|(time_ns, duration_ns)| (time_ns, duration_ns.log10()));
        Line::markers(name, colour, Marker::Dot, dots.collect())
    }

    /// A point in the middle of each slice whose value is not zero.
    fn nonzero_points(&self, values: &[u64]) -> impl Iterator<Item = Point> {
        let values_and_slices = values.iter().take(self.slices()).zip(0..);
        let points = values_and_slices.filter(|(value, _)| **value > 0);
        points.map(|(value, slice)| (to_f64(self.slice_ns) * (to_f64(slice) + 0.5), to_f64(*value)))
    }

    /// Draws the lines in front of shaded bands that mark the faults. `SERIES` is the palette, and further
    /// charts are added if it has too few colours for all lines.
    fn charts_with_lines(&self, title: &str, y_axis: &Axis, lines: Vec<Line>) -> Vec<Plot> {
        let mut plots = Vec::new();
        for group in lines.chunks(SERIES.len()) {
            let mut plot = self.empty_chart(title, y_axis.clone());
            plot.lines = group.iter().filter(|line| has_data(line)).cloned().collect();
            if !plot.lines.is_empty() {
                self.shade(&mut plot);
                plots.push(plot);
            }
        }
        plots
    }

    fn empty_chart(&self, title: &str, y_axis: Axis) -> Plot {
        let until_ns = self.until_ns;
        let plot =
            Plot::new(title, "simulated time", move |max_ticks| time_axis(until_ns, max_ticks), y_axis);
        Plot { height: HEIGHT, ..plot }
    }
}

/// An axis from zero to `until_ns`. A long one has its ticks at whole days, hours or minutes.
fn time_axis(until_ns: u64, max_ticks: usize) -> Axis {
    let long_units = [(86_400 * NS_PER_S, "d"), (3_600 * NS_PER_S, "h"), (60 * NS_PER_S, "min")];
    let long_unit = long_units.into_iter().find(|(unit_ns, _)| until_ns >= MIN_UNITS_PER_AXIS * unit_ns);
    let (unit_ns, axis_in_units) = match long_unit {
        Some((unit_ns, unit)) => {
            (unit_ns, Axis::linear(until_ns / unit_ns, max_ticks, |value| format!("{value} {unit}")))
        }
        None => (1, Axis::linear(until_ns, max_ticks, round_duration)),
    };
    let to_ns = |tick: Tick| Tick { coordinate: tick.coordinate * to_f64(unit_ns), label: tick.label };
    let until = to_f64(until_ns);
    let ticks = axis_in_units.ticks.into_iter().map(to_ns).filter(|tick| tick.coordinate <= until).collect();
    Axis { from: 0.0, until, ticks }
}

/// The number of slices up to a figure's last event or change of level.
fn active_slices(figure: &Figure) -> u64 {
    let last = match &figure.shape {
        Shape::Rates(series) | Shape::Longest(series) => {
            series.values().filter_map(|values| values.iter().rposition(|value| *value > 0)).max()
        }
        Shape::Limit { over_time, .. } => {
            over_time.array_windows().rposition(|[earlier, later]| earlier != later)
        }
        _ => None,
    };
    last.map_or(0, |index| index as u64 + 1)
}

/// Whether a line has a dot or ever rises above zero.
fn has_data(line: &Line) -> bool {
    !line.dots.is_empty() || line.points.iter().any(|(_, value)| *value > 0.0)
}

/// The points of a line that holds each value for `step_ns`. Equal neighbours share one horizontal segment.
fn staircase(values: impl Iterator<Item = u64>, step_ns: u64) -> Vec<Point> {
    let values: Vec<u64> = values.collect();
    let mut points = Vec::new();
    let mut steps_so_far = 0;
    for level in values.chunk_by(|value, next| value == next) {
        points.push((to_f64(steps_so_far) * to_f64(step_ns), to_f64(level[0])));
        steps_so_far += level.len() as u64;
        points.push((to_f64(steps_so_far) * to_f64(step_ns), to_f64(level[0])));
    }
    points
}

#[cfg(test)]
mod tests;
