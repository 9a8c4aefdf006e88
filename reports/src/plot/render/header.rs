//! Lays out and draws what is above the plotting area of a chart: the title, the legend and the fault labels.
//! The built-in legend of plotters is not used, because it would cover data.
//!
//! All sizes are in pixels unless stated otherwise.

use super::{
    CHARACTER_WIDTH, Canvas, DrawResult, FAULT_LABEL_HEIGHT, HorizontalLayout, Layout, MARGIN, MARKER_RADIUS,
    Pixel, draw_band, draw_marker, font, lines_within, stroke, text_width,
};
use crate::plot::fault_labels::{self, PlacedLabel};
use crate::plot::theme::INK;
use crate::plot::{Band, Line, Plot};
use plotters::coord::ranged1d::Ranged;
use plotters::element::PathElement;
use std::collections::BTreeSet;

const LINE_HEIGHT: i32 = 22;
const SWATCH_WIDTH: i32 = 28;
const SWATCH_HEIGHT: i32 = 12;
/// The space between two legend entries on one line.
const ENTRY_GAP: i32 = 3 * MARGIN;

/// The sample of a line or band that precedes its name in the legend.
enum Swatch<'a> {
    Line(&'a Line),
    Band(&'a Band),
}

/// The content of a header with its positions. It grows downwards as content is added.
pub(super) struct Header<'a> {
    texts: Vec<(Pixel, String)>,
    swatches: Vec<(Pixel, Swatch<'a>)>,
    pub fault_labels: Vec<PlacedLabel>,
    pub height: i32,
}

impl<'a> Header<'a> {
    pub fn new(plot: &'a Plot, layout: Layout) -> Self {
        let mut header =
            Self { texts: Vec::new(), swatches: Vec::new(), fault_labels: Vec::new(), height: MARGIN };
        let right = layout.width() - MARGIN;
        // Only a chart in a file of its own includes its title.
        if layout == Layout::File {
            header.add_text(&plot.title, (MARGIN, MARGIN), right);
        }
        header.add_legend(plot, right);
        header.height += MARGIN;
        header.add_fault_labels(plot, layout);
        header
    }

    /// Places the legend's entries from left to right, and starts a new line when one would pass `right`.
    fn add_legend(&mut self, plot: &'a Plot, right: i32) {
        let visible = plot.lines.iter().filter(|line| !line.points.is_empty() || !line.dots.is_empty());
        let lines = visible.map(|line| (&line.name, Swatch::Line(line)));
        let bands = plot.bands.iter().map(|band| (&band.name, Swatch::Band(band)));
        let mut legend_names = BTreeSet::new();
        let mut entry_left = MARGIN;
        let mut entry_top = self.height;
        for (name, swatch) in lines.chain(bands) {
            // Lines and bands with the same name share one entry.
            if name.is_empty() || !legend_names.insert(name) {
                continue;
            }
            let entry_width = SWATCH_WIDTH + MARGIN + text_width(name);
            if entry_left + entry_width > right {
                entry_left = MARGIN;
                entry_top = self.height;
            }
            self.swatches.push(((entry_left, entry_top), swatch));
            self.add_text(name, (entry_left + SWATCH_WIDTH + MARGIN, entry_top), right);
            entry_left += entry_width + ENTRY_GAP;
        }
    }

    /// Places the fault labels, and grows the header to hold them. Their layout works in character columns.
    fn add_fault_labels(&mut self, plot: &Plot, layout: Layout) {
        let HorizontalLayout { left: left_margin, right: right_margin, x_axis } =
            HorizontalLayout::new(plot, layout);
        let axis_width = layout.width() - left_margin - right_margin;
        let characters = |pixels: i32| f64::from(pixels) / f64::from(CHARACTER_WIDTH);
        let column_of = |time_ns: f64| characters(x_axis.map(&time_ns, (0, axis_width)));
        let width = characters(layout.width() - left_margin - MARGIN);
        self.fault_labels = fault_labels::layout(&plot.fault_labels, column_of, width);
        let rows = self.fault_labels.iter().map(|label| label.row as i32 + 1).max().unwrap_or(0);
        self.height += rows * FAULT_LABEL_HEIGHT;
    }

    /// Adds text that wraps at `right`, and grows the header to hold it.
    fn add_text(&mut self, text: &str, (left, mut top): Pixel, right: i32) {
        for line in lines_within(text, right - left) {
            self.texts.push(((left, top), line));
            top += LINE_HEIGHT;
        }
        self.height = self.height.max(top);
    }

    pub fn draw(&self, canvas: &Canvas<'_>) -> DrawResult {
        for (position, text) in &self.texts {
            canvas.draw_text(text, &font(INK), *position)?;
        }
        for &((left, top), ref swatch) in &self.swatches {
            let right = left + SWATCH_WIDTH;
            let middle = top + SWATCH_HEIGHT / 2;
            match swatch {
                Swatch::Band(band) => draw_band(canvas, band, [(left, top), (right, top + SWATCH_HEIGHT)])?,
                // A series that has only markers is shown by one marker.
                Swatch::Line(line) if line.points.is_empty() => {
                    draw_marker(canvas, line, (left.midpoint(right), middle), MARKER_RADIUS)?;
                }
                Swatch::Line(line) => {
                    canvas.draw(&PathElement::new([(left, middle), (right, middle)], stroke(line)))?;
                }
            }
        }
        Ok(())
    }
}
