//! Charts. Each kind of chart builds a [`Plot`], which [`render`] draws with plotters.
//!
//! An HTML report holds each chart in a wide and a narrow layout, so that labels keep their size on a phone.
//! A third layout is used for the chart's own `.svg` file.

mod axis;
mod categories;
mod faults;
mod heat_map;
mod latency;
mod render;
mod search;
mod stages;
mod theme;
mod thresholds;
mod time;

pub(crate) use axis::to_f64;
pub(crate) use categories::{BarPair, NightlySeries, bar_pairs, by_night, sizing};
pub(crate) use heat_map::heat_map;
pub(crate) use latency::{LatencySeries, latency};
pub(crate) use search::metric_charts;
pub(crate) use stages::stage_bars;
pub(crate) use theme::style_sheet;
pub(crate) use time::{TimeCharts, messages_over_time, metrics_over_time, sizing_chart};

use crate::format::{file_stem, reserve_unique_name};
use crate::requirement::RequirementResult;
use axis::{Axis, Tick};
use maud::{Html, html};
use render::Layout;
use std::collections::BTreeSet;
use theme::Colour;

/// The number of series that one chart can tell apart.
pub(crate) const MAX_SERIES: usize = theme::SERIES.len();

/// The usual number of ticks on a vertical axis.
const Y_TICKS: usize = 6;

/// The usual height of the plotting area, in pixels.
const DEFAULT_HEIGHT: u32 = 270;

/// The coordinates `(x, y)` on the axes of a chart.
type Point = (f64, f64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Marker {
    Dot,
    /// A small, translucent dot, for a series with very many.
    Speck,
    Ring,
    Cross,
}

/// A series: a line through `points`, and a marker at each of `dots`.
#[derive(Clone, Debug)]
struct Line {
    /// Its legend entry. Series with the same name share one.
    name: String,
    colour: Colour,
    points: Vec<Point>,
    dots: Vec<Point>,
    marker: Marker,
}

impl Line {
    fn new(name: &str, colour: Colour, points: Vec<Point>) -> Self {
        Self { name: name.to_owned(), colour, points, dots: Vec::new(), marker: Marker::Dot }
    }

    fn markers(name: &str, colour: Colour, marker: Marker, dots: Vec<Point>) -> Self {
        Self { dots, marker, ..Self::new(name, colour, Vec::new()) }
    }
}

/// A filled rectangle behind the series.
#[derive(Clone, Debug)]
struct Band {
    /// Its legend entry, if not empty. Bands with the same name share one.
    name: String,
    tooltip: String,
    colour: Colour,
    opacity: f64,
    /// The coordinates of the left and right edges.
    x_range: (f64, f64),
    /// The coordinates of the bottom and top edges.
    y_range: (f64, f64),
}

/// The content of a chart, independent of its size.
pub(crate) struct Plot {
    title: String,
    /// Builds the horizontal axis with at most the given number of ticks. How many fit depends on the layout.
    build_x_axis: Box<dyn Fn(usize) -> Axis>,
    x_title: String,
    y_axis: Axis,
    /// Height of the plotting area in pixels.
    height: u32,
    /// A caption for each row, if the vertical axis is divided into rows by [`Axis::rows`].
    row_captions: Vec<String>,
    bands: Vec<Band>,
    /// Texts above the plotting area, each with the coordinate that it points to, from left to right.
    flags: Vec<(f64, String)>,
    lines: Vec<Line>,
}

impl Plot {
    fn new(title: &str, x_title: &str, build_x_axis: impl Fn(usize) -> Axis + 'static, y_axis: Axis) -> Self {
        Self {
            title: title.to_owned(),
            build_x_axis: Box::new(build_x_axis),
            x_title: x_title.to_owned(),
            y_axis,
            height: DEFAULT_HEIGHT,
            row_captions: Vec::new(),
            bands: Vec::new(),
            flags: Vec::new(),
            lines: Vec::new(),
        }
    }
}

/// Collects the charts of one HTML report as `.svg` files.
#[derive(Default)]
pub(crate) struct Charts {
    /// The prefix for the names of the next files. In a report of several scenarios, it is the name of the
    /// current one.
    pub prefix: String,
    /// The requirements to draw.
    pub requirements: Vec<RequirementResult>,
    /// File names and contents.
    pub files: Vec<(String, String)>,
    /// The file names that are taken, without their extension.
    stems: BTreeSet<String>,
}

impl Charts {
    /// The maximum length of a file name without its extension. It is well below the 255 bytes that file
    /// systems allow.
    const MAX_STEM: usize = 120;

    /// Adds the chart's file and returns the chart as HTML.
    pub(crate) fn add(&mut self, plot: &Plot) -> Html {
        // `file_stem` turns spaces, punctuation and non-ASCII characters into dashes, so the name can be
        // truncated at any byte. Collapse each run of dashes into one.
        let words = file_stem(&format!("{} {}", self.prefix, plot.title)).to_lowercase();
        let mut stem = words.split('-').filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
        stem.truncate(Self::MAX_STEM);
        let name = format!("{}.svg", reserve_unique_name(&mut self.stems, stem));
        self.files.push((name, render::svg(plot, Layout::File).into_string()));
        html! {
            h3 { (plot.title) }
            figure {
                div.wide { (render::svg(plot, Layout::Wide)) }
                div.narrow { (render::svg(plot, Layout::Narrow)) }
            }
        }
    }
}
