//! Charts. Each kind of chart builds a [`Plot`], which [`render`] draws with plotters.
//!
//! An HTML report holds each chart in a wide and a narrow layout, so that labels keep their size on a phone.

mod axis;
mod categories;
mod fault_labels;
mod faults;
mod heat_map;
mod latency;
mod render;
mod search;
mod theme;
mod time;

pub(crate) use axis::to_f64;
pub(crate) use categories::{by_night, sizing};
pub(crate) use heat_map::heat_map;
pub(crate) use latency::latency;
pub(crate) use search::metric_charts;
pub(crate) use theme::style_sheet;
pub(crate) use time::{TimeCharts, messages_over_time, metrics_over_time};

use crate::format::{file_stem, unused};
use axis::Axis;
use fault_labels::FaultLabel;
use maud::{Markup, html};
use render::Layout;
use std::collections::BTreeSet;
use theme::Colour;

/// The number of series that one chart can tell apart.
pub(crate) const MAX_SERIES: usize = theme::SERIES.len();

type Point = (f64, f64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Marker {
    Dot,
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
    x_range: (f64, f64),
    y_range: (f64, f64),
}

/// The content of a chart, independent of its size.
pub(crate) struct Plot {
    title: String,
    /// Builds the horizontal axis with at most this number of labels.
    x: Box<dyn Fn(usize) -> Axis>,
    x_title: String,
    y: Axis,
    /// Height of the plotting area in pixels.
    height: u32,
    /// A caption for each row of an [`Axis::rows`].
    row_captions: Vec<String>,
    bands: Vec<Band>,
    /// Shown above the plotting area, in order of time.
    fault_labels: Vec<FaultLabel>,
    lines: Vec<Line>,
}

impl Plot {
    fn new(title: &str, x_title: &str, x: impl Fn(usize) -> Axis + 'static, y: Axis) -> Self {
        Self {
            title: title.to_owned(),
            x: Box::new(x),
            x_title: x_title.to_owned(),
            y,
            height: 270,
            row_captions: Vec::new(),
            bands: Vec::new(),
            fault_labels: Vec::new(),
            lines: Vec::new(),
        }
    }
}

/// Collects the charts of one HTML report as `.svg` files.
#[derive(Default)]
pub(crate) struct Charts {
    /// Prefix for the names of the next files: the scenario, in a report of several.
    pub prefix: String,
    /// File names and contents.
    pub files: Vec<(String, String)>,
    stems: BTreeSet<String>,
}

impl Charts {
    /// Well below the 255 bytes that file systems allow.
    const MAX_STEM: usize = 120;

    /// Adds the chart's file and returns the chart as HTML.
    pub(crate) fn add(&mut self, plot: &Plot) -> Markup {
        let words = file_stem(&format!("{} {}", self.prefix, plot.title)).to_lowercase();
        let mut stem = words.split('-').filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
        stem.truncate(Self::MAX_STEM);
        let name = format!("{}.svg", unused(&mut self.stems, stem));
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
