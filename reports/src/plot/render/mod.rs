//! Renders a [`Plot`] with the SVG backend of plotters. No font is loaded, so the output is the same on every
//! machine.
//!
//! From top to bottom, a chart has a [`Header`], the plotting area and the labels of the horizontal axis. All
//! sizes are in pixels unless stated otherwise.
//!
//! A [`Line`] is one data series. It has a line through its `points` and a marker at each of its `dots`, and
//! either list may be empty. A [`Band`] is a filled rectangle behind the series.

mod header;

use super::axis::Axis;
use super::theme::{Colour, FAULT, GRID, INK, LABEL, PAPER, style_sheet};
use super::{Band, Line, Marker, Plot, Point, to_f64};
use crate::text::{replace_invalid_xml_characters, wrapped};
use header::{Flag, Header};
use maud::{Html, html};
use plotters::coord::Shift;
use plotters::prelude::*;
use unicode_width::UnicodeWidthStr;

type Canvas<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type DrawResult<T = ()> = Result<T, DrawingAreaErrorKind<std::io::Error>>;
/// A position `(x, y)`, from the top left corner.
type Pixel = (i32, i32);

/// The font size in the unit of plotters, which comes to about 14 pixels.
const FONT_SIZE: f64 = 17.5;
/// A generous estimate of a character's width, since the viewer chooses the font.
const CHARACTER_WIDTH: i32 = 8;
const FLAG_HEIGHT: i32 = 17;
const MARGIN: i32 = 8;
/// The gap between the text of a [`Flag`] and its pole.
const FLAG_INSET: i32 = 3;
/// Some charts are divided into horizontal rows. These offset a row's caption from its top left corner.
const CAPTION_INSET_X: i32 = 4;
const CAPTION_INSET_Y: i32 = 6;
const POLE_OPACITY: f64 = 0.6;
/// The height below the plotting area, for the labels and the title of the horizontal axis.
const X_LABEL_AREA: i32 = 50;
/// Minimum room left and right of the plotting area. It aligns the charts of a report.
const MIN_LEFT: i32 = 72;
const MIN_RIGHT: i32 = 34;
/// A series with more markers than this gets smaller ones.
const FEW_MARKERS: usize = 20;
const MARKER_RADIUS: i32 = 4;
const SMALL_MARKER_RADIUS: i32 = 3;
const SPECK_RADIUS: i32 = 2;
const SPECK_OPACITY: f64 = 0.85;
/// A ring is this much larger than a dot, so that it can surround one.
const RING_EXTRA_RADIUS: i32 = 3;
/// The range of the number of ticks on the horizontal axis.
const MIN_X_TICKS: usize = 2;
const MAX_X_TICKS: usize = 10;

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
pub(super) fn svg(plot: &Plot, layout: Layout) -> Html {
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
            @if is_file { style { (Html::from_already_escaped(style_sheet())) } }
            (Html::from_already_escaped(shapes.to_owned()))
            // An invisible rectangle over each band carries its tooltip.
            @if layout != Layout::Narrow {
                @for (band, [(left, top), (right, bottom)]) in plot.bands.iter().zip(band_corners) {
                    @if !band.tooltip.is_empty() {
                        rect x=(left) y=(top) width=(right - left) height=(bottom - top) opacity="0" {
                            title { (band.tooltip) }
                        }
                    }
                }
            }
        }
    };
    Html::from_already_escaped(replace_invalid_xml_characters(&element.into_string()))
}

/// Draws everything and returns the corners of each band.
fn draw(canvas: Canvas<'_>, plot: &Plot, header: &Header<'_>, layout: Layout) -> DrawResult<Vec<[Pixel; 2]>> {
    if layout == Layout::File {
        canvas.fill(&PAPER.rgb())?;
    }
    header.draw(&canvas)?;
    let HorizontalLayout { left, right, x_axis } = HorizontalLayout::new(plot, layout);
    let plot_width = layout.width() - left - right;
    let mut chart = ChartBuilder::on(&canvas)
        .margin_top(header.height)
        .margin_bottom(MARGIN)
        .margin_right(right)
        .x_label_area_size(X_LABEL_AREA)
        .y_label_area_size(left)
        .build_cartesian_2d(x_axis.clone(), plot.y_axis.clone())?;
    chart
        .configure_mesh()
        .light_line_style(TRANSPARENT)
        .bold_line_style(GRID.rgb())
        .axis_style(GRID.rgb())
        .label_style(font(LABEL))
        .x_desc(shortened(&plot.x_title, plot_width))
        .draw()?;

    // Draw from back to front: bands, flags, row captions, series.
    let mut band_corners = Vec::new();
    for band in &plot.bands {
        let corners = corners_of(band, |point| chart.backend_coord(&point));
        draw_band(&canvas, band, corners)?;
        band_corners.push(corners);
    }
    for flag in &header.flags {
        draw_flag(&canvas, flag, header.height)?;
    }
    for (row, caption) in plot.row_captions.iter().enumerate() {
        // In a chart with rows, a row's index is the vertical coordinate of its top edge.
        let (row_left, row_top) = chart.backend_coord(&(x_axis.from, to_f64(row as u64)));
        canvas.draw_text(
            &shortened(caption, plot_width),
            &font(INK),
            (row_left + CAPTION_INSET_X, row_top + CAPTION_INSET_Y),
        )?;
    }
    for line in &plot.lines {
        chart.draw_series(LineSeries::new(line.points.iter().copied(), stroke(line)))?;
        let radius = if line.dots.len() > FEW_MARKERS { SMALL_MARKER_RADIUS } else { MARKER_RADIUS };
        for dot in &line.dots {
            draw_marker(&canvas, line, chart.backend_coord(dot), radius)?;
        }
    }
    canvas.present()?;
    Ok(band_corners)
}

/// The margins left and right of the plotting area, and the axis between them.
struct HorizontalLayout {
    left: i32,
    right: i32,
    x_axis: Axis,
}

impl HorizontalLayout {
    fn new(plot: &Plot, layout: Layout) -> Self {
        let left = MIN_LEFT.max(widest_label(&plot.y_axis) + 2 * MARGIN);
        let x_axis = horizontal_axis(plot, layout.width() - left - MIN_RIGHT);
        // Half of the last label may extend beyond the plotting area.
        let right = MIN_RIGHT.max(widest_label(&x_axis) / 2 + MARGIN);
        Self { left, right, x_axis }
    }
}

/// The axis with the most labels that fit side by side.
fn horizontal_axis(plot: &Plot, plot_width: i32) -> Axis {
    let labels_fit = |axis: &Axis| {
        let pixel_of = |coordinate: f64| axis.map(&coordinate, (0, plot_width));
        axis.ticks.iter().zip(axis.ticks.iter().skip(1)).all(|(tick, next)| {
            let distance = pixel_of(next.coordinate) - pixel_of(tick.coordinate);
            // Each label is centred on its tick.
            distance >= (text_width(&tick.label) + text_width(&next.label)) / 2 + MARGIN
        })
    };
    for max_ticks in (MIN_X_TICKS + 1..=MAX_X_TICKS).rev() {
        let axis = (plot.build_x_axis)(max_ticks);
        if labels_fit(&axis) {
            return axis;
        }
    }
    (plot.build_x_axis)(MIN_X_TICKS)
}

/// The top left and bottom right corners of a band. It is at least one pixel wide, so that an instant stays
/// visible.
fn corners_of(band: &Band, pixel_of: impl Fn(Point) -> Pixel) -> [Pixel; 2] {
    let (x_from, x_until) = band.x_range;
    let (y_bottom, y_top) = band.y_range;
    let (left, bottom) = pixel_of((x_from, y_bottom));
    let (right, top) = pixel_of((x_until, y_top));
    [(left, top), (right.max(left + 1), bottom)]
}

/// `plot_top` is the top edge of the plotting area.
fn draw_flag(canvas: &Canvas<'_>, flag: &Flag<'_>, plot_top: i32) -> DrawResult {
    let top = plot_top - FLAG_HEIGHT * (flag.row + 1);
    let pole = [(flag.pole_x, top), (flag.pole_x, plot_top)];
    canvas.draw(&PathElement::new(pole, FAULT.rgb().mix(POLE_OPACITY)))?;
    canvas.draw_text(flag.text, &font(LABEL), (flag.text_left, top))
}

fn draw_band(canvas: &Canvas<'_>, band: &Band, corners: [Pixel; 2]) -> DrawResult {
    canvas.draw(&Rectangle::new(corners, band.colour.rgb().mix(band.opacity).filled()))
}

fn draw_marker(canvas: &Canvas<'_>, line: &Line, centre: Pixel, radius: i32) -> DrawResult {
    match line.marker {
        Marker::Dot => canvas.draw(&Circle::new(centre, radius, line.colour.rgb().filled())),
        Marker::Speck => {
            canvas.draw(&Circle::new(centre, SPECK_RADIUS, line.colour.rgb().mix(SPECK_OPACITY).filled()))
        }
        Marker::Ring => canvas.draw(&Circle::new(centre, radius + RING_EXTRA_RADIUS, stroke(line))),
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
    axis.ticks.iter().map(|tick| text_width(&tick.label)).max().unwrap_or(0)
}

/// Wraps `text` to a width in pixels.
fn lines_within(text: &str, pixels: i32) -> Vec<String> {
    wrapped(text, (pixels / CHARACTER_WIDTH) as usize, 0).lines().map(str::to_owned).collect()
}

/// Cuts `text` to one line of this width, with an ellipsis if it was longer.
fn shortened(text: &str, pixels: i32) -> String {
    match lines_within(text, pixels).as_slice() {
        [first, _, ..] => format!("{first}\u{2026}"),
        _ => text.to_owned(),
    }
}
