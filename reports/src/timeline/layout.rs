//! Draws a sequence diagram in ASCII, for any width from [`MIN_WIDTH`] up.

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

/// The header is repeated after this many lines.
const LINES_PER_HEADER: usize = 100;

/// The number of node columns that fit in `width`.
pub fn max_columns(width: usize) -> usize {
    (width.max(MIN_WIDTH) - TIME_WIDTH) / MIN_COLUMN_WIDTH
}

/// The number of lines that a row takes.
pub fn lines_of(row: &Row, nodes: &[NodeId], width: usize) -> usize {
    let mut sheet = Sheet::new(nodes, width);
    sheet.step(&row.step(&BTreeSet::new()));
    sheet.lines
}

pub fn text(story: &SequenceDiagram, width: usize) -> String {
    let mut sheet = Sheet::new(&story.nodes, width);
    story.steps.iter().for_each(|step| sheet.step(step));
    sheet.gap(story.passed);
    sheet.text
}

/// A diagram under construction, with a column for each of `nodes`.
struct Sheet<'n> {
    nodes: &'n [NodeId],
    width: usize,
    /// The time that was printed last.
    column: usize,
    last_time: Option<SimTime>,
    text: String,
    /// The number of lines since the last header.
    lines: usize,
}

impl<'n> Sheet<'n> {
    fn new(nodes: &'n [NodeId], width: usize) -> Self {
        let width = width.max(MIN_WIDTH);
        let column = ((width - TIME_WIDTH) / nodes.len().max(1)).min(MAX_COLUMN_WIDTH);
        let mut sheet = Self { nodes, width, column, last_time: None, text: String::new(), lines: 0 };
        sheet.header();
        sheet
    }

    fn step(&mut self, step: &Step) {
        self.gap(step.passed);
        if self.lines > LINES_PER_HEADER {
            self.header();
        }
        match step.place {
            Place::Broken(invariant) => {
                // Show the time unless the previous row did.
                if self.last_time != Some(step.at) {
                    self.row(step.at, self.lifelines(&step.down));
                }
                let description = wrapped(&format!("{invariant}: {}", step.words), self.width - 4, 0);
                description.lines().for_each(|part| self.push(&format!("!!! {part}")));
            }
            Place::Across => {
                let time = self.time(step.at);
                self.push(&format!("{time}{}", wrapped(&step.words, self.width, TIME_WIDTH)));
            }
            Place::At(node, mark) => self.at(step, node, &step.words, mark),
            Place::Between(from, to) => self.arrow(step, from, to),
        }
    }

    /// The column of a node's lifeline.
    fn line_of(&self, node: NodeId) -> Option<usize> {
        let index = self.nodes.iter().position(|with_column| *with_column == node)?;
        Some(TIME_WIDTH + index * self.column)
    }

    fn header(&mut self) {
        let name = |node: &NodeId| format!("{:<width$}", format!("n{}", node.0), width = self.column);
        let names: String = self.nodes.iter().map(name).collect();
        self.push(&format!("{:TIME_WIDTH$}{names}", ""));
        self.lines = 0;
    }

    fn gap(&mut self, events: u64) {
        if events > 0 {
            self.push(&format!(
                "{:TIME_WIDTH$}... {} not shown",
                "",
                crate::format::counted(events, "event")
            ));
        }
    }

    /// The time column, which is blank if the time is the same as in the previous step.
    fn time(&mut self, at: SimTime) -> String {
        if self.last_time.replace(at) == Some(at) {
            return format!("{:TIME_WIDTH$}", "");
        }
        let us = at.as_us();
        format!("{:>width$} s ", format!("{}.{:06}", us / 1_000_000, us % 1_000_000), width = TIME_WIDTH - 3)
    }

    /// A row with the lifelines of all running nodes.
    fn lifelines(&self, down: &BTreeSet<NodeId>) -> Vec<char> {
        let mut letters = vec![' '; self.width];
        for (index, _) in self.nodes.iter().enumerate().filter(|(_, node)| !down.contains(node)) {
            letters[TIME_WIDTH + index * self.column] = '|';
        }
        letters
    }

    fn at(&mut self, step: &Step, node: NodeId, text: &str, mark: Mark) {
        let Some(line) = self.line_of(node) else { return };
        // Text stops before the next lifeline. In the last column it can run to the edge.
        let is_last = self.nodes.last() == Some(&node);
        let room = if is_last { (self.width - line - 2).min(MAX_COLUMN_WIDTH) } else { self.column - 3 };
        let mut time = self.time(step.at);
        let lifeline = if step.down.contains(&node) { ' ' } else { '|' };
        let (mut letter, next) = match mark {
            Mark::Plain => (lifeline, lifeline),
            Mark::Death => ('X', ' '),
            Mark::Boot => ('o', '|'),
            Mark::Fault => ('*', lifeline),
            Mark::Wrong => ('!', lifeline),
        };
        for part in wrapped(text, room, 0).lines() {
            let mut letters = self.lifelines(&step.down);
            letters[line] = std::mem::replace(&mut letter, next);
            write_over(&mut letters, line + 2, part);
            write_over(&mut letters, 0, &std::mem::take(&mut time));
            self.push(&letters.iter().collect::<String>());
        }
    }

    fn arrow(&mut self, step: &Step, from: NodeId, to: NodeId) {
        let label = &step.words;
        let length = step.words.chars().count();
        let Some(head) = self.line_of(to) else { return };
        let tail = self.line_of(from).filter(|tail| tail.abs_diff(head) >= length + 5);
        // Fall back to text if the label does not fit or the sender has no column.
        let Some(tail) = tail else {
            return self.at(step, to, &format!("<- n{} {label}", from.0), Mark::Plain);
        };
        let (left, right) = (tail.min(head), tail.max(head));
        let mut letters = self.lifelines(&step.down);
        letters[left + 1..right].fill('-');
        letters[if head == right { right - 1 } else { left + 1 }] = if head == right { '>' } else { '<' };
        write_over(&mut letters, left + 1 + (right - left - 1 - length) / 2, label);
        self.row(step.at, letters);
    }

    fn row(&mut self, at: SimTime, mut letters: Vec<char>) {
        write_over(&mut letters, 0, &self.time(at));
        self.push(&letters.iter().collect::<String>());
    }

    fn push(&mut self, line: &str) {
        self.text.push_str(line.trim_end());
        self.text.push('\n');
        self.lines += line.lines().count();
    }
}

fn write_over(letters: &mut [char], from: usize, text: &str) {
    for (cell, letter) in letters.iter_mut().skip(from).zip(text.chars()) {
        *cell = letter;
    }
}

#[cfg(test)]
mod tests {
    use super::super::Timeline;
    use super::super::selection::Selection;
    use super::*;

    fn row(us: u64, place: Place, text: &str) -> Row {
        Row::new(SimTime::from_us(us), place, text)
    }

    fn at(us: u64, node: u16, text: &str, mark: Mark) -> Row {
        row(us, Place::At(NodeId(node), mark), text)
    }

    fn arrow(us: u64, from: u16, to: u16, label: &str) -> Row {
        row(us, Place::Between(NodeId(from), NodeId(to)), label)
    }

    /// One row of every kind that a diagram can show.
    fn rows() -> Vec<Row> {
        let saw = "node 3 dispatched n0->n3/storage#0 twice (t=0.206189 s, t=0.260000 s)";
        vec![
            row(4_126, Place::Across, "all faults have ended"),
            at(204_627, 0, "signs and sends storage#0 to n3", Mark::Plain),
            arrow(206_029, 0, 3, "storage#0"),
            at(206_189, 3, "n0 storage#0: first, batch 2", Mark::Plain),
            at(206_189, 3, "dispatches n0 storage#0", Mark::Plain),
            at(207_000, 1, "does something that is passed over", Mark::Plain),
            at(208_259, 3, "process crash; batch 2: temporary flushed (3 disk ops)", Mark::Death),
            arrow(209_000, 3, 0, "late#1"),
            at(244_615, 3, "boots again", Mark::Boot),
            at(245_000, 1, "disk-error", Mark::Fault),
            arrow(250_000, 9, 1, "app#7"),
            at(260_000, 3, "dispatches n0 storage#0", Mark::Plain),
            row(260_000, Place::Broken("streams/at-most-once"), saw),
        ]
    }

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
        let story = SequenceDiagram { nodes: nodes.to_vec(), ..SequenceDiagram::default() };
        text(Timeline::new(story, selection.parts(&rows, &Default::default()), Vec::new()).story(), width)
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
            at(1, 0, "passed over", Mark::Death),
            at(2, 1, "works", Mark::Plain),
            at(3, 0, "passed over", Mark::Boot),
            at(4, 1, "rests", Mark::Plain),
        ];
        let diagram = picture(&rows, &[NodeId(0), NodeId(1)], 60);
        let line =
            |word| diagram.lines().find(|line| line.contains(word)).expect("the row is shown").to_owned();
        assert!(!line("works")[TIME_WIDTH..TIME_WIDTH + 1].contains('|'), "{diagram}");
        assert!(line("rests")[TIME_WIDTH..TIME_WIDTH + 1].contains('|'), "{diagram}");
    }
}
