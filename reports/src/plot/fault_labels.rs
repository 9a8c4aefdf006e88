//! Names faults in words, and places those labels above a chart.
//!
//! Faults of one kind that start close together share a label. If the labels do not fit, they first lose their
//! nodes, and then cover longer periods. Every fault is counted in one of them.

use crate::format::counted;
use groundhog_sim::units::NodeId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const MAX_ROWS: usize = 4;

/// The start of a fault.
#[derive(Clone, Debug)]
pub(super) struct FaultLabel {
    pub start_ns: f64,
    pub kind: String,
    /// One node, or the two ends of a link, in ascending order.
    pub nodes: Vec<NodeId>,
    /// The node that receives the run's steady traffic, if there is any.
    pub receiver: Option<NodeId>,
}

/// Describes faults of one kind, such as `partition at the receiver n0 (20 links)`.
pub(super) fn describe(faults: &[&FaultLabel]) -> String {
    let targets: BTreeSet<&[NodeId]> = faults.iter().map(|fault| &fault.nodes[..]).collect();
    let has_repeats = faults.len() > targets.len();
    let kind = if has_repeats { describe_kind(faults) } else { faults[0].kind.clone() };
    match describe_targets(&Vec::from_iter(targets), faults[0].receiver) {
        Some(targets) => format!("{kind} {targets}"),
        None => kind,
    }
}

/// Describes faults of one kind without their nodes.
fn describe_kind(faults: &[&FaultLabel]) -> String {
    match faults {
        [fault] => fault.kind.clone(),
        _ => format!("{} \u{d7} {}", faults.len(), faults[0].kind),
    }
}

/// Describes distinct nodes or links. Returns `None` if they are unknown.
fn describe_targets(targets: &[&[NodeId]], receiver: Option<NodeId>) -> Option<String> {
    let name = |node: &NodeId| {
        let role = if receiver == Some(*node) { "the receiver " } else { "" };
        format!("{role}n{}", node.0)
    };
    Some(match targets {
        [[node]] => format!("at {}", name(node)),
        [[one], [other]] => format!("at {} and {}", name(one), name(other)),
        [[_], ..] => format!("at {} nodes", targets.len()),
        [[one, other]] => format!("between {} and {}", name(one), name(other)),
        [ends @ [_, _], ..] => match ends.iter().find(|end| targets.iter().all(|link| link.contains(end))) {
            Some(shared_end) => format!("at {} ({} links)", name(shared_end), targets.len()),
            None => format!("on {} links", targets.len()),
        },
        _ => return None,
    })
}

/// A label with its position. Columns are in characters from the left edge of the plotting area.
#[derive(Debug)]
pub(super) struct PlacedLabel {
    /// The start of the first fault that the label covers.
    pub start_ns: f64,
    /// The start of the last one.
    pub last_start_ns: f64,
    pub column: f64,
    /// Row 0 is next to the plotting area.
    pub row: usize,
    pub text: String,
}

/// Lays out faults that are in order of time, within `width` characters. `column_of` converts a time to a
/// column.
pub(super) fn layout(faults: &[FaultLabel], column_of: impl Fn(f64) -> f64, width: f64) -> Vec<PlacedLabel> {
    // The last period is longer than the chart. It has at most `MAX_ROWS` labels, so they fit.
    let periods = std::iter::successors(Some(1.0), |period| (*period <= width).then_some(period * 2.0));
    for period in periods {
        let groups = groups(faults, &column_of, period);
        for describe_group in [describe, describe_kind] {
            if let Some(placed) = place_in_rows(&groups, describe_group, &column_of, width) {
                return placed;
            }
        }
    }
    Vec::new()
}

/// Groups the faults that share a label, in order of time: those of one kind that start within `period`
/// columns. If a period has more kinds than there are rows, the rarest form one group.
fn groups(mut faults: &[FaultLabel], column_of: impl Fn(f64) -> f64, period: f64) -> Vec<Vec<&FaultLabel>> {
    let mut groups = Vec::new();
    while let Some(first) = faults.first() {
        let end = column_of(first.start_ns) + period;
        let (close, later) = faults.split_at(faults.partition_point(|fault| column_of(fault.start_ns) < end));
        let mut by_kind: BTreeMap<&str, Vec<&FaultLabel>> = BTreeMap::new();
        for fault in close {
            by_kind.entry(&fault.kind).or_default().push(fault);
        }
        let mut kinds = Vec::from_iter(by_kind.into_values());
        if kinds.len() > MAX_ROWS {
            kinds.sort_by_key(|faults| Reverse(faults.len()));
            let mut rarest = kinds.split_off(MAX_ROWS - 1).concat();
            rarest.sort_by(|left, right| left.start_ns.total_cmp(&right.start_ns));
            kinds.push(rarest);
        }
        groups.extend(kinds);
        faults = later;
    }
    groups.sort_by(|left, right| left[0].start_ns.total_cmp(&right[0].start_ns));
    groups
}

/// Puts the label of each group into the lowest row with room for it. `None` if there is no such row.
///
/// The latest comes first, so that overlapping labels descend to the right and do not cover each other's
/// pointers.
fn place_in_rows(
    groups: &[Vec<&FaultLabel>],
    describe_group: fn(&[&FaultLabel]) -> String,
    column_of: impl Fn(f64) -> f64,
    width: f64,
) -> Option<Vec<PlacedLabel>> {
    // The first occupied column of each row.
    let mut occupied_from = [f64::INFINITY; MAX_ROWS];
    let mut placed = Vec::new();
    for group in groups.iter().rev() {
        let start_ns = group[0].start_ns;
        let last_start_ns = group[group.len() - 1].start_ns;
        let is_one_kind = group.iter().all(|fault| fault.kind == group[0].kind);
        let text =
            if is_one_kind { describe_group(group) } else { counted(group.len() as u64, "other fault") };
        let length = text.chars().count() as f64;
        // A label near the right edge moves left to stay inside the chart.
        let column = column_of(start_ns).min(width - length);
        if column < 0.0 {
            return None;
        }
        let end = column_of(last_start_ns).max(column + length);
        let row = occupied_from.iter().position(|occupied_from| end + 1.0 <= *occupied_from)?;
        occupied_from[row] = column;
        placed.push(PlacedLabel { start_ns, last_start_ns, column, row, text });
    }
    placed.reverse();
    Some(placed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault(column: u16, kind: &str, nodes: &[u16]) -> FaultLabel {
        let nodes = nodes.iter().copied().map(NodeId).collect();
        FaultLabel { start_ns: column.into(), kind: kind.to_owned(), nodes, receiver: Some(NodeId(0)) }
    }

    /// The labels in a chart that is 100 characters wide, with one column per nanosecond.
    fn laid_out(faults: impl IntoIterator<Item = FaultLabel>) -> Vec<PlacedLabel> {
        layout(&Vec::from_iter(faults), |time_ns| time_ns, 100.0)
    }

    fn texts(faults: impl IntoIterator<Item = FaultLabel>) -> Vec<String> {
        laid_out(faults).into_iter().map(|label| label.text).collect()
    }

    #[test]
    fn faults_that_start_together_share_a_label_that_names_their_targets() {
        let cases: [(&[&[u16]], &str); 6] = [
            (&[&[0, 1], &[0, 2], &[0, 3]], "loss at the receiver n0 (3 links)"),
            (&[&[1, 2], &[3, 4]], "loss on 2 links"),
            (&[&[1, 2]], "loss between n1 and n2"),
            (&[&[1], &[1], &[2]], "3 \u{d7} loss at n1 and n2"),
            (&[&[1], &[2], &[3]], "loss at 3 nodes"),
            (&[&[]], "loss"),
        ];
        for (targets, text) in cases {
            assert_eq!(texts(targets.iter().map(|nodes| fault(5, "loss", nodes))), [text]);
        }
    }

    #[test]
    fn labels_are_stacked_instead_of_overlapping_and_stay_inside_the_chart() {
        let labels = laid_out([0, 5, 99].map(|column| fault(column, "crash", &[1])));
        // "crash at n1" has 11 characters.
        let positions = Vec::from_iter(labels.iter().map(|label| (label.column, label.row)));
        assert_eq!(positions, [(0.0, 1), (5.0, 0), (89.0, 0)]);
    }

    #[test]
    fn crowded_labels_keep_their_kinds_and_count_every_fault() {
        let crashes = texts((0..1_000).map(|node| fault(node / 10, "crash", &[node])));
        assert!(crashes.iter().all(|text| text.contains("crash")), "{crashes:?}");
        let counts =
            crashes.iter().flat_map(|text| text.split(' ')).filter_map(|word| word.parse::<u64>().ok());
        assert_eq!(counts.sum::<u64>(), 1_000, "{crashes:?}");
        let kinds = texts(["a", "b", "c", "d", "e"].map(|kind| fault(0, kind, &[])));
        assert_eq!(kinds, ["a", "b", "c", "2 other faults"]);
    }
}
