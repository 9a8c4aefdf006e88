//! Tests of the ASCII layout, with a complete example of a diagram.

use super::{TIME_WIDTH, max_columns, render};
use crate::sequence_diagram::{Mark, Place, SequenceDiagram};
use crate::timeline::Timeline;
use crate::timeline::rows::Row;
use crate::timeline::selection::Selection;
use groundhog_core::units::{NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};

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
    let selection =
        Selection { columns: nodes, disks: &BTreeSet::new(), focus: &BTreeSet::new(), width, height: None };
    let diagram = SequenceDiagram { nodes: nodes.to_vec(), ..SequenceDiagram::default() };
    let timeline = Timeline::new(diagram, selection.parts(&rows, &BTreeMap::new()), Vec::new());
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
    let line = |word| diagram.lines().find(|line| line.contains(word)).expect("the row is shown").to_owned();
    // The first character after the time is node 0's lifeline. Node 0 is down while node 1 "works".
    assert!(!line("works")[TIME_WIDTH..TIME_WIDTH + 1].contains('|'), "{diagram}");
    assert!(line("rests")[TIME_WIDTH..TIME_WIDTH + 1].contains('|'), "{diagram}");
}
