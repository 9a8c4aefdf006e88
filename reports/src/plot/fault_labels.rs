//! Places the names of faults above a chart. Labels get shorter as they get more crowded, and none is
//! dropped.
//!
//! The layout tries three forms in turn: the kind and nodes of each fault, only the nodes of each fault, and
//! one label for each group of faults that start close together.

use groundhog_sim::units::NodeId;
use std::collections::BTreeSet;

const MAX_ROWS: usize = 3;

/// The characters that a label for a group of faults may take.
const GROUP_WIDTH: usize = 10;

/// The start of a fault.
#[derive(Clone, Debug)]
pub(super) struct FaultLabel {
    pub start_ns: f64,
    pub kind: String,
    /// One node, or the two ends of a link.
    pub nodes: Vec<NodeId>,
}

impl FaultLabel {
    /// The full label, such as `process crash n3`.
    pub fn text(&self) -> String {
        format!("{} {}", self.kind, self.target()).trim_end().to_owned()
    }

    /// The node, or the two ends of the link.
    fn target(&self) -> String {
        self.nodes.iter().map(|node| format!("n{}", node.0)).collect::<Vec<_>>().join("\u{2013}")
    }
}

/// A label with its position. Columns are in characters from the left edge of the plotting area.
#[derive(Debug, PartialEq)]
pub(super) struct PlacedLabel {
    /// The time on the chart that the label points to.
    pub start_ns: f64,
    pub column: f64,
    /// Row 0 is next to the plotting area.
    pub row: usize,
    pub text: String,
}

/// Lays out labels that are in order of time, within `width` characters. `column_of` converts a time to a
/// column.
pub(super) fn layout(labels: &[FaultLabel], column_of: impl Fn(f64) -> f64, width: f64) -> Vec<PlacedLabel> {
    let place_each = |text: fn(&FaultLabel) -> String| {
        place_in_rows(labels.iter().map(|label| (label.start_ns, text(label))), &column_of, width)
    };
    // Groups start at least a label's width apart, so the last form fits unless the chart is very narrow.
    place_each(FaultLabel::text)
        .or_else(|| place_each(FaultLabel::target))
        .or_else(|| place_in_rows(groups(labels, &column_of).into_iter(), &column_of, width))
        .unwrap_or_default()
}

/// Puts each text, given with its time, into the lowest row with room for it. `None` if there is no such row.
fn place_in_rows(
    texts: impl Iterator<Item = (f64, String)>,
    column_of: impl Fn(f64) -> f64,
    width: f64,
) -> Option<Vec<PlacedLabel>> {
    // The first free column of each row.
    let mut free_from = [0.0; MAX_ROWS];
    let mut placed = Vec::new();
    for (start_ns, text) in texts {
        let length = text.chars().count() as f64;
        // A label near the right edge moves left to stay inside the chart.
        let column = column_of(start_ns).min(width - length);
        let row = free_from.iter().position(|free_from| *free_from <= column)?;
        free_from[row] = column + length + 1.0;
        placed.push(PlacedLabel { start_ns, column, row, text });
    }
    Some(placed)
}

/// A time and a text for each group of faults that start close together. The text lists their nodes, or the
/// first node and the number of others.
fn groups(mut labels: &[FaultLabel], column_of: impl Fn(f64) -> f64) -> Vec<(f64, String)> {
    let mut groups = Vec::new();
    while let Some(first) = labels.first() {
        let end = column_of(first.start_ns) + (GROUP_WIDTH + 1) as f64;
        let (group, later) = labels.split_at(labels.partition_point(|label| column_of(label.start_ns) < end));
        // List each node once, in the order of its first fault.
        let mut named_nodes = BTreeSet::new();
        let nodes = group.iter().flat_map(|label| &label.nodes).filter(|node| named_nodes.insert(**node));
        let names: Vec<String> = nodes.map(|node| format!("n{}", node.0)).collect();
        let mut text = names.join(" ");
        if text.len() > GROUP_WIDTH {
            text = format!("{} +{}", names[0], names.len() - 1);
        }
        groups.push((first.start_ns, text));
        labels = later;
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lays out crashes, given as `(column, node)`, in a chart that is 100 characters wide. Returns the
    /// column, row and text of each label.
    fn laid_out(crashes: impl IntoIterator<Item = (u16, u16)>) -> Vec<(f64, usize, String)> {
        let label = |(column, node): (u16, u16)| FaultLabel {
            start_ns: column.into(),
            kind: "process crash".to_owned(),
            nodes: vec![NodeId(node)],
        };
        let labels: Vec<_> = crashes.into_iter().map(label).collect();
        let one_column_per_ns = |time_ns: f64| time_ns;
        layout(&labels, one_column_per_ns, 100.0)
            .into_iter()
            .map(|label| (label.column, label.row, label.text))
            .collect()
    }

    #[test]
    fn labels_are_stacked_instead_of_overlapping_and_stay_inside_the_chart() {
        // The second label overlaps the first and moves up a row. The third has 16 characters and moves left.
        let expected =
            [(0.0, 0, "process crash n1"), (5.0, 1, "process crash n2"), (84.0, 0, "process crash n3")];
        assert_eq!(
            laid_out([(0, 1), (5, 2), (99, 3)]),
            expected.map(|(column, row, text)| (column, row, text.to_owned()))
        );
    }

    #[test]
    fn crowded_labels_keep_their_nodes() {
        let texts =
            |crashes: Vec<_>| laid_out(crashes).into_iter().map(|(.., text)| text).collect::<Vec<_>>();
        // Four full labels need more than three rows, so only the nodes remain.
        assert_eq!(texts(vec![(0, 1), (3, 2), (6, 3), (9, 4)]), ["n1", "n2", "n3", "n4"]);
        // Four labels in one column do not fit even then, so they become a group.
        assert_eq!(texts(vec![(0, 1), (0, 2), (0, 1), (0, 2), (50, 7)]), ["n1 n2", "n7"]);
        // With ten crashes per column, a group of 11 columns holds 110 nodes, and 100 columns need 10 groups.
        let everywhere = texts((0..1_000).map(|node| (node / 10, node)).collect());
        assert_eq!((everywhere.len(), everywhere[0].as_str()), (10, "n0 +109"));
    }
}
