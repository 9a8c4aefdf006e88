//! Lays out and draws what is above the plotting area of a chart: the title, the legend and the flags.
//! The built-in legend of plotters is not used, because it would cover data.
//!
//! All sizes are in pixels unless stated otherwise.

use super::{
    Canvas, DrawResult, FLAG_HEIGHT, FLAG_INSET, HorizontalLayout, Layout, MARGIN, MARKER_RADIUS, Pixel,
    draw_band, draw_marker, font, lines_within, stroke, text_width,
};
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

/// A text above the plotting area, on a vertical line down to the point that it names.
pub(super) struct Flag<'a> {
    pub text: &'a str,
    pub text_left: i32,
    pub pole_x: i32,
    /// Row 0 is next to the plotting area.
    pub row: i32,
}

/// The content of a header with its positions. It grows downwards as content is added.
pub(super) struct Header<'a> {
    texts: Vec<(Pixel, String)>,
    swatches: Vec<(Pixel, Swatch<'a>)>,
    pub flags: Vec<Flag<'a>>,
    pub height: i32,
}

impl<'a> Header<'a> {
    pub fn new(plot: &'a Plot, layout: Layout) -> Self {
        let mut header = Self { texts: Vec::new(), swatches: Vec::new(), flags: Vec::new(), height: MARGIN };
        let right = layout.width() - MARGIN;
        // Only a chart in a file of its own includes its title.
        if layout == Layout::File {
            header.add_text(&plot.title, (MARGIN, MARGIN), right);
        }
        header.add_legend(plot, right);
        header.height += MARGIN;
        header.add_flags(plot, layout);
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

    /// Puts each flag into the lowest row with room for it, and grows the header to hold them. The last comes
    /// first, so that overlapping flags descend to the right and do not cover each other's poles.
    fn add_flags(&mut self, plot: &'a Plot, layout: Layout) {
        let HorizontalLayout { left, right, x_axis } = HorizontalLayout::new(plot, layout);
        for (coordinate, text) in plot.flags.iter().rev() {
            let pole_x = x_axis.map(coordinate, (left, layout.width() - right));
            let text_left = (pole_x + FLAG_INSET).min(layout.width() - MARGIN - text_width(text));
            let text_right = text_left + text_width(text) + MARGIN;
            let mut row = 0;
            while self.flags.iter().any(|other| other.row == row && other.text_left < text_right) {
                row += 1;
            }
            self.flags.push(Flag { text, text_left, pole_x, row });
        }
        self.height += FLAG_HEIGHT * self.flags.iter().map(|flag| flag.row + 1).max().unwrap_or(0);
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
