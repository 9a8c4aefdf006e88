//! Draws a sequence diagram in ASCII, for any width from [`MIN_WIDTH`] up.
//!
//! Each line starts with the time, followed by a column for each node. A node's lifeline is the `|` at the
//! left edge of its column, and the text of its events follows that. The tests show a complete example.

use super::rows::Row;
use crate::sequence_diagram::{Mark, Place, SequenceDiagram, Step};
use crate::text::wrapped;
use groundhog_sim::units::{NodeId, SimTime};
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
    // Draw the row on a scratch canvas with all nodes running, and count its lines.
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

    fn draw_step(&mut self, step: &Step) {
        let omitted_before = step.passed;
        self.draw_omitted_count(omitted_before);
        if self.lines_since_header > LINES_PER_HEADER {
            self.draw_header();
        }
        match step.place {
            // A violation of an invariant spans the whole width.
            Place::Broken(invariant) => {
                // Show the time unless the previous row did.
                if self.last_time != Some(step.at) {
                    self.push_with_time(step.at, self.lifelines(&step.down));
                }
                let description =
                    wrapped(&format!("{invariant}: {}", step.words), self.width - VIOLATION_PREFIX.len(), 0);
                description.lines().for_each(|part| self.push(&format!("{VIOLATION_PREFIX}{part}")));
            }
            Place::Across => {
                let time = self.time_column(step.at);
                self.push(&format!("{time}{}", wrapped(&step.words, self.width, TIME_WIDTH)));
            }
            Place::At(node, mark) => self.draw_event(step, node, &step.words, mark),
            Place::Between(from, to) => self.draw_arrow(step, from, to),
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
        self.push(&format!("{:TIME_WIDTH$}{names}", ""));
        self.lines_since_header = 0;
    }

    fn draw_omitted_count(&mut self, events: u64) {
        if events > 0 {
            self.push(&format!(
                "{:TIME_WIDTH$}... {} not shown",
                "",
                crate::format::counted(events, "event")
            ));
        }
    }

    /// The time column, which is blank if the time is the same as in the previous step.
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
        // A crash (`Death`) ends the lifeline, and a boot starts it again. `Wrong` marks an error.
        let (marker, lifeline_below) = match mark {
            Mark::Plain => (lifeline, lifeline),
            Mark::Death => ('X', ' '),
            Mark::Boot => ('o', '|'),
            Mark::Fault => ('*', lifeline),
            Mark::Wrong => ('!', lifeline),
        };
        for (index, part) in wrapped(text, text_width, 0).lines().enumerate() {
            let is_first_line = index == 0;
            let mut cells = self.lifelines(&step.down);
            cells[position] = if is_first_line { marker } else { lifeline_below };
            write_over(&mut cells, position + TEXT_OFFSET, part);
            if is_first_line {
                write_over(&mut cells, 0, &time);
            }
            self.push(&cells.iter().collect::<String>());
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
        self.push(&cells.iter().collect::<String>());
    }

    fn push(&mut self, line: &str) {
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
mod tests {
    use super::super::Timeline;
    use super::super::selection::Selection;
    use super::*;

    fn row(time_us: u64, place: Place, text: &str) -> Row {
        Row::new(SimTime::from_us(time_us), place, text)
    }

    fn event(time_us: u64, node: u16, text: &str, mark: Mark) -> Row {
        row(time_us, Place::At(NodeId(node), mark), text)
    }

    fn arrow(time_us: u64, from: u16, to: u16, label: &str) -> Row {
        row(time_us, Place::Between(NodeId(from), NodeId(to)), label)
    }

    /// One row of every kind that a diagram can show.
    fn rows() -> Vec<Row> {
        let violation = "node 3 dispatched n0->n3/storage#0 twice (t=0.206189 s, t=0.260000 s)";
        vec![
            row(4_126, Place::Across, "all faults have ended"),
            event(204_627, 0, "signs and sends storage#0 to n3", Mark::Plain),
            arrow(206_029, 0, 3, "storage#0"),
            event(206_189, 3, "n0 storage#0: first, batch 2", Mark::Plain),
            event(206_189, 3, "dispatches n0 storage#0", Mark::Plain),
            event(207_000, 1, "does something that is passed over", Mark::Plain),
            event(208_259, 3, "process crash; batch 2: temporary flushed (3 disk ops)", Mark::Death),
            arrow(209_000, 3, 0, "late#1"),
            event(244_615, 3, "boots again", Mark::Boot),
            event(245_000, 1, "disk-error", Mark::Fault),
            arrow(250_000, 9, 1, "app#7"),
            event(260_000, 3, "dispatches n0 storage#0", Mark::Plain),
            row(260_000, Place::Broken("streams/at-most-once"), violation),
        ]
    }

    /// Draws `rows` without a limit on the height. A row whose text contains "passed over" is filtered out.
    fn picture(rows: &[Row], nodes: &[NodeId], width: usize) -> String {
        let filtered = |row: &Row| Row { matches_filter: !row.text.contains("passed over"), ..row.clone() };
        let rows: Vec<Row> = rows.iter().map(filtered).collect();
        let selection = Selection {
            columns: nodes,
            disks: &BTreeSet::new(),
            focus: &BTreeSet::new(),
            width,
            height: None,
        };
        let diagram = SequenceDiagram { nodes: nodes.to_vec(), ..SequenceDiagram::default() };
        let timeline = Timeline::new(diagram, selection.parts(&rows, &Default::default()), Vec::new());
        // `story` is the diagram without the rows that were filtered out.
        render(timeline.story(), width)
    }

    #[test]
    fn a_diagram_of_three_nodes_has_the_expected_layout() {
        let diagram = picture(&rows(), &[NodeId(0), NodeId(1), NodeId(3)], 80);
        let expected = "\x20            n0                    n1                    n3
  0.004126 s all faults have ended
  0.204627 s | signs and sends     |                     |
             | storage#0 to n3     |                     |
  0.206029 s |-----------------storage#0---------------->|
  0.206189 s |                     |                     | n0 storage#0: first,
             |                     |                     | batch 2
             |                     |                     | dispatches n0
             |                     |                     | storage#0
             ... 1 event not shown
  0.208259 s |                     |                     X process crash; batch
             |                     |                       2: temporary flushed
             |                     |                       (3 disk ops)
  0.209000 s |<-----------------late#1-------------------
  0.244615 s |                     |                     o boots again
  0.245000 s |                     * disk-error          |
  0.250000 s |                     | <- n9 app#7         |
  0.260000 s |                     |                     | dispatches n0
             |                     |                     | storage#0
!!! streams/at-most-once: node 3 dispatched n0->n3/storage#0 twice (t=0.206189
!!! s, t=0.260000 s)
";
        assert_eq!(diagram, expected, "\n{diagram}");
    }

    #[test]
    fn every_line_fits_the_width_and_the_violation_is_shown() {
        let nodes = [0, 1, 3].map(NodeId);
        for width in 40..=200 {
            let diagram = picture(&rows(), &nodes[..nodes.len().min(max_columns(width))], width);
            let widest = diagram.lines().map(|line| line.chars().count()).max();
            assert!(widest <= Some(width), "{width}\n{diagram}");
            assert!(diagram.is_ascii() && diagram.contains("!!! streams/at-most-once:"), "{diagram}");
        }
        assert_eq!((max_columns(40), max_columns(80)), (1, 3));
    }

    #[test]
    fn a_hidden_crash_removes_the_lifeline_until_the_next_boot() {
        let rows = [
            event(1, 0, "passed over", Mark::Death),
            event(2, 1, "works", Mark::Plain),
            event(3, 0, "passed over", Mark::Boot),
            event(4, 1, "rests", Mark::Plain),
        ];
        let diagram = picture(&rows, &[NodeId(0), NodeId(1)], 60);
        let line =
            |word| diagram.lines().find(|line| line.contains(word)).expect("the row is shown").to_owned();
        // The first character after the time is node 0's lifeline. Node 0 is down while node 1 "works".
        assert!(!line("works")[TIME_WIDTH..TIME_WIDTH + 1].contains('|'), "{diagram}");
        assert!(line("rests")[TIME_WIDTH..TIME_WIDTH + 1].contains('|'), "{diagram}");
    }
}
