//! Renders a [`Plot`] with the SVG backend of plotters. No font is loaded, so the output is the same on every machine.

use super::axis::Axis;
use super::fault_labels::{self, Placed};
use super::theme::{Colour, FAULT, GRID, INK, LABEL, PAPER, style_sheet};
use super::{Band, Line, Marker, Plot, to_f64};
use crate::text::{wrapped, xml_characters};
use maud::{Markup, PreEscaped, html};
use plotters::coord::Shift;
use plotters::prelude::*;
use std::collections::BTreeSet;
use unicode_width::UnicodeWidthStr;

type Canvas<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type DrawResult<T = ()> = Result<T, DrawingAreaErrorKind<std::io::Error>>;
type Pixel = (i32, i32);

/// In the unit of plotters; about 14 pixels.
const FONT_SIZE: f64 = 17.5;
/// A generous estimate, since the viewer chooses the font.
const CHARACTER_WIDTH: i32 = 8;
const LINE_HEIGHT: i32 = 22;
const FAULT_LABEL_HEIGHT: i32 = 17;
const MARGIN: i32 = 8;
const SWATCH_WIDTH: i32 = 28;
const X_LABEL_AREA: i32 = 50;
/// Minimum room left and right of the plotting area. It aligns the charts of a report.
const MIN_LEFT: i32 = 72;
const MIN_RIGHT: i32 = 34;
/// A series with more markers than this gets smaller ones.
const FEW_MARKERS: usize = 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    Wide,
    Narrow,
    /// Wide, with its own title, background and style sheet.
    File,
}

impl Layout {
    fn width(self) -> i32 {
        if self == Self::Narrow { 420 } else { 880 }
    }
}

/// The chart as an `svg` element.
pub(super) fn svg(plot: &Plot, layout: Layout) -> Markup {
    let header = Header::new(plot, layout);
    let width = layout.width();
    let height = header.height + plot.height as i32 + X_LABEL_AREA + MARGIN;
    let is_file = layout == Layout::File;
    let mut document = String::new();
    let canvas = SVGBackend::with_string(&mut document, (width as u32, height as u32)).into_drawing_area();
    let band_corners = draw(canvas, plot, &header, layout).expect("writing to a string cannot fail");
    // plotters has no accessible names, style sheets or tooltips, so its shapes get a new root element.
    let (_, shapes) = document.split_once('>').expect("the document has a root element");
    let shapes = shapes.trim_end().trim_end_matches("</svg>");
    let element = html! {
        svg role="img" aria-label=(plot.title) viewBox=(format!("0 0 {width} {height}"))
            width=(width) height=(height) xmlns=[is_file.then_some("http://www.w3.org/2000/svg")] {
            @if is_file { style { (PreEscaped(style_sheet())) } }
            (PreEscaped(shapes))
            @if layout != Layout::Narrow {
                @for (band, [(left, top), (right, bottom)]) in plot.bands.iter().zip(band_corners) {
                    rect x=(left) y=(top) width=(right - left) height=(bottom - top) opacity="0" {
                        title { (band.tooltip) }
                    }
                }
            }
        }
    };
    PreEscaped(xml_characters(&element.into_string()))
}

/// Draws everything and returns the corners of each band.
fn draw(canvas: Canvas<'_>, plot: &Plot, header: &Header<'_>, layout: Layout) -> DrawResult<Vec<[Pixel; 2]>> {
    if layout == Layout::File {
        canvas.fill(&PAPER.rgb())?;
    }
    header.draw(&canvas)?;
    let Columns { left, right, x } = Columns::new(plot, layout);
    let room = layout.width() - left - right;
    let mut chart = ChartBuilder::on(&canvas)
        .margin_top(header.height)
        .margin_bottom(MARGIN)
        .margin_right(right)
        .x_label_area_size(X_LABEL_AREA)
        .y_label_area_size(left)
        .build_cartesian_2d(x.clone(), plot.y.clone())?;
    chart
        .configure_mesh()
        .light_line_style(TRANSPARENT)
        .bold_line_style(GRID.rgb())
        .axis_style(GRID.rgb())
        .label_style(font(LABEL))
        .x_desc(shortened(&plot.x_title, room))
        .draw()?;

    let mut band_corners = Vec::new();
    for band in &plot.bands {
        let (left, bottom) = chart.backend_coord(&(band.x_range.0, band.y_range.0));
        let (right, top) = chart.backend_coord(&(band.x_range.1, band.y_range.1));
        // An instant must stay visible.
        let corners = [(left, top), (right.max(left + 1), bottom)];
        draw_band(&canvas, band, corners)?;
        band_corners.push(corners);
    }
    for label in &header.fault_labels {
        let (start, top) = chart.backend_coord(&(label.at, plot.y.until));
        let label_top = top - FAULT_LABEL_HEIGHT * (label.row as i32 + 1);
        canvas.draw(&PathElement::new([(start, label_top), (start, top)], FAULT.rgb().mix(0.6)))?;
        let label_left = left + (label.column * f64::from(CHARACTER_WIDTH)) as i32;
        canvas.draw_text(&label.text, &font(LABEL), (label_left + 3, label_top))?;
    }
    for (row, caption) in plot.row_captions.iter().enumerate() {
        let (left, top) = chart.backend_coord(&(x.from, to_f64(row as u64)));
        canvas.draw_text(&shortened(caption, room), &font(LABEL), (left + 4, top + 6))?;
    }
    for line in &plot.lines {
        chart.draw_series(LineSeries::new(line.points.iter().copied(), stroke(line)))?;
        let radius = if line.dots.len() > FEW_MARKERS { 3 } else { 4 };
        for dot in &line.dots {
            draw_marker(&canvas, line, chart.backend_coord(dot), radius)?;
        }
    }
    canvas.present()?;
    Ok(band_corners)
}

/// The margins left and right of the plotting area, and the axis between them.
struct Columns {
    left: i32,
    right: i32,
    x: Axis,
}

impl Columns {
    fn new(plot: &Plot, layout: Layout) -> Self {
        let left = MIN_LEFT.max(widest_label(&plot.y) + 2 * MARGIN);
        let x = horizontal_axis(plot, layout.width() - left - MIN_RIGHT);
        Self { left, right: MIN_RIGHT.max(widest_label(&x) / 2 + MARGIN), x }
    }
}

/// The axis with the most labels that fit side by side.
fn horizontal_axis(plot: &Plot, room: i32) -> Axis {
    let fits = |axis: &Axis| {
        axis.labels.windows(2).all(|pair| {
            let distance = axis.map(&pair[1].0, (0, room)) - axis.map(&pair[0].0, (0, room));
            distance >= (text_width(&pair[0].1) + text_width(&pair[1].1)) / 2 + MARGIN
        })
    };
    (3..=10).rev().map(&plot.x).find(fits).unwrap_or_else(|| (plot.x)(2))
}

fn draw_band(canvas: &Canvas<'_>, band: &Band, corners: [Pixel; 2]) -> DrawResult {
    canvas.draw(&Rectangle::new(corners, band.colour.rgb().mix(band.opacity).filled()))
}

fn draw_marker(canvas: &Canvas<'_>, line: &Line, centre: Pixel, radius: i32) -> DrawResult {
    match line.marker {
        Marker::Dot => canvas.draw(&Circle::new(centre, radius, line.colour.rgb().filled())),
        Marker::Ring => canvas.draw(&Circle::new(centre, radius + 3, stroke(line))),
        Marker::Cross => canvas.draw(&Cross::new(centre, radius, stroke(line))),
    }
}

fn stroke(line: &Line) -> ShapeStyle {
    line.colour.rgb().stroke_width(2)
}

fn font(colour: Colour) -> TextStyle<'static> {
    ("sans-serif", FONT_SIZE).into_font().color(&colour.rgb())
}

fn text_width(text: &str) -> i32 {
    text.width() as i32 * CHARACTER_WIDTH
}

fn widest_label(axis: &Axis) -> i32 {
    axis.labels.iter().map(|(_, label)| text_width(label)).max().unwrap_or(0)
}

fn lines_within(text: &str, pixels: i32) -> Vec<String> {
    wrapped(text, (pixels / CHARACTER_WIDTH) as usize, 0).lines().map(str::to_owned).collect()
}

fn shortened(text: &str, pixels: i32) -> String {
    match lines_within(text, pixels).as_slice() {
        [first, _, ..] => format!("{first}\u{2026}"),
        _ => text.to_owned(),
    }
}

enum Swatch<'a> {
    Line(&'a Line),
    Band(&'a Band),
}

/// The title, the legend and the fault labels, laid out above the plotting area. The built-in legend of plotters would cover data.
struct Header<'a> {
    texts: Vec<(Pixel, String)>,
    swatches: Vec<(Pixel, Swatch<'a>)>,
    fault_labels: Vec<Placed>,
    height: i32,
}

impl<'a> Header<'a> {
    fn new(plot: &'a Plot, layout: Layout) -> Self {
        let mut header =
            Self { texts: Vec::new(), swatches: Vec::new(), fault_labels: Vec::new(), height: MARGIN };
        let right = layout.width() - MARGIN;
        if layout == Layout::File {
            header.add_text(&plot.title, (MARGIN, MARGIN), right);
        }
        let visible = plot.lines.iter().filter(|line| !line.points.is_empty() || !line.dots.is_empty());
        let lines = visible.map(|line| (&line.name, Swatch::Line(line)));
        let bands = plot.bands.iter().map(|band| (&band.name, Swatch::Band(band)));
        let mut listed = BTreeSet::new();
        let mut next = (MARGIN, header.height);
        for (name, swatch) in lines.chain(bands) {
            if name.is_empty() || !listed.insert(name) {
                continue;
            }
            let width = SWATCH_WIDTH + MARGIN + text_width(name);
            if next.0 + width > right {
                next = (MARGIN, header.height);
            }
            header.swatches.push((next, swatch));
            header.add_text(name, (next.0 + SWATCH_WIDTH + MARGIN, next.1), right);
            next.0 += width + 3 * MARGIN;
        }
        header.height += MARGIN;
        header.add_fault_labels(plot, layout);
        header
    }

    fn add_fault_labels(&mut self, plot: &Plot, layout: Layout) {
        let Columns { left, right, x } = Columns::new(plot, layout);
        let characters = |pixels: i32| f64::from(pixels) / f64::from(CHARACTER_WIDTH);
        let column_of = |at: f64| characters(x.map(&at, (0, layout.width() - left - right)));
        let width = characters(layout.width() - left - MARGIN);
        self.fault_labels = fault_labels::layout(&plot.fault_labels, column_of, width);
        let rows = self.fault_labels.iter().map(|label| label.row as i32 + 1).max().unwrap_or(0);
        self.height += rows * FAULT_LABEL_HEIGHT;
    }

    fn add_text(&mut self, text: &str, (left, mut top): Pixel, right: i32) {
        for line in lines_within(text, right - left) {
            self.texts.push(((left, top), line));
            top += LINE_HEIGHT;
        }
        self.height = self.height.max(top);
    }

    fn draw(&self, canvas: &Canvas<'_>) -> DrawResult {
        for (position, text) in &self.texts {
            canvas.draw_text(text, &font(INK), *position)?;
        }
        for &((left, top), ref swatch) in &self.swatches {
            let right = left + SWATCH_WIDTH;
            let middle = top + 6;
            match swatch {
                Swatch::Band(band) => draw_band(canvas, band, [(left, top), (right, top + 12)])?,
                Swatch::Line(line) if line.points.is_empty() => {
                    draw_marker(canvas, line, (left.midpoint(right), middle), 4)?;
                }
                Swatch::Line(line) => {
                    canvas.draw(&PathElement::new([(left, middle), (right, middle)], stroke(line)))?;
                }
            }
        }
        Ok(())
    }
}
