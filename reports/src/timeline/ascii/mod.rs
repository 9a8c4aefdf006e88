//! Draws a sequence diagram in ASCII, for any width from [`MIN_WIDTH`] up.
//!
//! Each line starts with the time, followed by a column for each node. A node's lifeline is the `|` at the
//! left edge of its column, and the text of its events follows that. The tests show a complete example.

use super::rows::Row;
use crate::format::counted;
use crate::sequence_diagram::{Mark, Place, SequenceDiagram, Step};
use crate::text::wrapped;
use groundhog_core::units::{NodeId, SimTime};
use std::collections::BTreeSet;

/// The minimum width of a diagram.
const MIN_WIDTH: usize = 40;

/// The range of column widths that is comfortable to read.
const MIN_COLUMN_WIDTH: usize = 20;
const MAX_COLUMN_WIDTH: usize = 44;

/// The width of the time column, including the gap after it.
const TIME_WIDTH: usize = 13;

/// The distance from a lifeline to the text of its events.
const TEXT_OFFSET: usize = 2;

/// The width that an arrow needs beside its label, for the arrowhead and some dashes on both sides.
const ARROW_OVERHEAD: usize = 5;

/// The indent for wrapping text that is positioned afterwards.
const NO_INDENT: usize = 0;

/// Starts each line of a violation.
const VIOLATION_PREFIX: &str = "!!! ";

/// The header is repeated after this many lines.
const LINES_PER_HEADER: usize = 100;

/// The number of node columns that fit in `width`.
pub fn max_columns(width: usize) -> usize {
    (width.max(MIN_WIDTH) - TIME_WIDTH) / MIN_COLUMN_WIDTH
}

/// The number of lines that a row takes.
pub fn height_of(row: &Row, nodes: &[NodeId], width: usize) -> usize {
    // Draw the row on a scratch canvas with all nodes running, and count the lines below its header.
    let mut canvas = Canvas::new(nodes, width);
    let down_nodes = BTreeSet::new();
    canvas.draw_step(&row.step(&down_nodes));
    canvas.lines_since_header
}

/// Draws all steps of a diagram in lines of at most `width` characters.
pub fn render(diagram: &SequenceDiagram, width: usize) -> String {
    let mut canvas = Canvas::new(&diagram.nodes, width);
    diagram.steps.iter().for_each(|step| canvas.draw_step(step));
    let omitted_at_end = diagram.passed;
    canvas.draw_omitted_count(omitted_at_end);
    canvas.text
}

/// A diagram under construction, with a column for each of `nodes`.
struct Canvas<'n> {
    nodes: &'n [NodeId],
    width: usize,
    column_width: usize,
    /// The time that was printed last.
    last_time: Option<SimTime>,
    text: String,
    lines_since_header: usize,
}

impl<'n> Canvas<'n> {
    fn new(nodes: &'n [NodeId], width: usize) -> Self {
        let width = width.max(MIN_WIDTH);
        let column_width = ((width - TIME_WIDTH) / nodes.len().max(1)).min(MAX_COLUMN_WIDTH);
        let mut canvas =
            Self { nodes, width, column_width, last_time: None, text: String::new(), lines_since_header: 0 };
        canvas.draw_header();
        canvas
    }

    /// Draws a step's text (`words`) according to its `place`.
    fn draw_step(&mut self, step: &Step) {
        let omitted_before = step.passed;
        self.draw_omitted_count(omitted_before);
        if self.lines_since_header > LINES_PER_HEADER {
            self.draw_header();
        }
        match step.place {
            Place::Broken(invariant) => self.draw_violation(step, invariant),
            Place::Across => {
                let time = self.time_column(step.at);
                self.push_line(&format!("{time}{}", wrapped(&step.words, self.width, TIME_WIDTH)));
            }
            Place::At(node, mark) => self.draw_event(step, node, &step.words, mark),
            Place::Between(from, to) => self.draw_arrow(step, from, to),
        }
    }

    /// Draws a violation across the whole width. Its time gets a line of its own, unless the previous step
    /// had the same time.
    fn draw_violation(&mut self, step: &Step, invariant: &str) {
        if self.last_time != Some(step.at) {
            self.push_with_time(step.at, self.lifelines(&step.down));
        }
        let text_width = self.width - VIOLATION_PREFIX.len();
        let separator = if step.words.is_empty() { "" } else { ": " };
        for line in wrapped(&format!("{invariant}{separator}{}", step.words), text_width, NO_INDENT).lines() {
            self.push_line(&format!("{VIOLATION_PREFIX}{line}"));
        }
    }

    /// The position of a node's lifeline within a line, or `None` if the node has no column.
    fn lifeline_position(&self, node: NodeId) -> Option<usize> {
        let index = self.nodes.iter().position(|with_column| *with_column == node)?;
        Some(TIME_WIDTH + index * self.column_width)
    }

    fn draw_header(&mut self) {
        let name = |node: &NodeId| format!("{:<width$}", format!("n{}", node.0), width = self.column_width);
        let names: String = self.nodes.iter().map(name).collect();
        self.push_line(&format!("{:TIME_WIDTH$}{names}", ""));
        self.lines_since_header = 0;
    }

    fn draw_omitted_count(&mut self, events: u64) {
        if events > 0 {
            self.push_line(&format!("{:TIME_WIDTH$}... {} not shown", "", counted(events, "event")));
        }
    }

    /// The time column, which is blank if the time is the same as in the previous step. Remembers `at` for
    /// the next step.
    fn time_column(&mut self, at: SimTime) -> String {
        if self.last_time.replace(at) == Some(at) {
            return format!("{:TIME_WIDTH$}", "");
        }
        let us = at.as_us();
        let seconds = format!("{}.{:06} s ", us / 1_000_000, us % 1_000_000);
        format!("{seconds:>TIME_WIDTH$}")
    }

    /// A line with the lifelines of all running nodes. `down` holds the nodes that have crashed and not
    /// booted again.
    fn lifelines(&self, down: &BTreeSet<NodeId>) -> Vec<char> {
        let mut cells = vec![' '; self.width];
        for (index, _) in self.nodes.iter().enumerate().filter(|(_, node)| !down.contains(node)) {
            cells[TIME_WIDTH + index * self.column_width] = '|';
        }
        cells
    }

    /// Draws a marker on a node's lifeline, with wrapped text beside it.
    fn draw_event(&mut self, step: &Step, node: NodeId, text: &str, mark: Mark) {
        let Some(position) = self.lifeline_position(node) else { return };
        // Text stops one space before the next lifeline. In the last column it can run to the edge.
        let text_width = if self.nodes.last() == Some(&node) {
            (self.width - position - TEXT_OFFSET).min(MAX_COLUMN_WIDTH)
        } else {
            self.column_width - TEXT_OFFSET - 1
        };
        let time = self.time_column(step.at);
        let lifeline = if step.down.contains(&node) { ' ' } else { '|' };
        let (marker, lifeline_below) = match mark {
            Mark::Plain => (lifeline, lifeline),
            Mark::Death => ('X', ' '),
            Mark::Boot => ('o', '|'),
            Mark::Fault => ('*', lifeline),
            Mark::Wrong => ('!', lifeline),
        };
        for (index, part) in wrapped(text, text_width, NO_INDENT).lines().enumerate() {
            let is_first_line = index == 0;
            let mut cells = self.lifelines(&step.down);
            cells[position] = if is_first_line { marker } else { lifeline_below };
            write_over(&mut cells, position + TEXT_OFFSET, part);
            if is_first_line {
                write_over(&mut cells, 0, &time);
            }
            self.push_line(&cells.iter().collect::<String>());
        }
    }

    /// Draws an arrow between two lifelines, with its label in the middle.
    fn draw_arrow(&mut self, step: &Step, from: NodeId, to: NodeId) {
        let label = &step.words;
        let label_width = label.chars().count();
        let Some(head) = self.lifeline_position(to) else { return };
        let has_room_for_label = |tail: &usize| tail.abs_diff(head) >= label_width + ARROW_OVERHEAD;
        // Fall back to text if the label does not fit or the sender has no column.
        let Some(tail) = self.lifeline_position(from).filter(has_room_for_label) else {
            return self.draw_event(step, to, &format!("<- n{} {label}", from.0), Mark::Plain);
        };
        let shaft_start = tail.min(head) + 1;
        let shaft_end = tail.max(head);
        let mut cells = self.lifelines(&step.down);
        cells[shaft_start..shaft_end].fill('-');
        if head > tail {
            cells[shaft_end - 1] = '>';
        } else {
            cells[shaft_start] = '<';
        }
        let label_start = shaft_start + (shaft_end - shaft_start - label_width) / 2;
        write_over(&mut cells, label_start, label);
        self.push_with_time(step.at, cells);
    }

    fn push_with_time(&mut self, at: SimTime, mut cells: Vec<char>) {
        write_over(&mut cells, 0, &self.time_column(at));
        self.push_line(&cells.iter().collect::<String>());
    }

    fn push_line(&mut self, line: &str) {
        self.text.push_str(line.trim_end());
        self.text.push('\n');
        self.lines_since_header += line.lines().count();
    }
}

/// Overwrites `cells` with `text`, starting at the index `from`. Text beyond the end is dropped.
fn write_over(cells: &mut [char], from: usize, text: &str) {
    for (cell, letter) in cells.iter_mut().skip(from).zip(text.chars()) {
        *cell = letter;
    }
}

#[cfg(test)]
mod tests;
