//! Decides which rows a diagram shows, and folds the others.
//!
//! Internal steps, and rows that a filter excludes or that have no column, are hidden first. If the diagram
//! has a height, rows that repeat the same pattern then collapse, and the least important rows are hidden
//! until the rest fit. The most important are *landmarks*: crashes, boots, faults and violations. Next come
//! the rows of the messages and records that the violation concerns, which are *in focus*.
//!
//! The result is a list of parts. Each is a shown row, or a *fold*: a stretch of hidden rows, which the
//! diagram can summarise in one line.

use super::ascii;
use super::folded::{Entry, Fold, Part, TimeRange};
use super::rows::{Role, Row};
use crate::sequence_diagram::{Mark, Place};
use groundhog_core::units::{MessageId, NodeId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Rows collapse if at least this many have the same pattern.
const MIN_REPEATS: usize = 4;

/// A summary of fewer consecutive rows would save too little.
const MIN_FOLDED: usize = 3;

/// The number of hidden events that are kept for the HTML report.
const MAX_HIDDEN: usize = 1_500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Visibility {
    Shown,
    /// It resembles an earlier and a later row.
    Repeat,
    /// It does not fit, or a filter excludes it.
    Omitted,
    /// It is an internal step, which is not counted among the hidden events.
    Detail,
}

/// The order in which rows are given room in a diagram.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    Violation,
    /// A call that may have committed an effect for a message in focus.
    Effect,
    Landmark,
    /// An ordinary event (`Role::Step`) that names a message or record in focus.
    NamesFocus,
    /// Any other row that is part of the work on such a message.
    InFocus,
    Other,
}

/// What a diagram is about, and its size.
pub struct Selection<'a> {
    /// The nodes that have a column.
    pub columns: &'a [NodeId],
    /// The nodes whose disk operations are shown.
    pub disks: &'a BTreeSet<NodeId>,
    /// The messages that the violations concern.
    pub focus: &'a BTreeSet<MessageId>,
    pub width: usize,
    /// The height in lines. Without one, repeated rows do not collapse either.
    pub height: Option<usize>,
}

impl Selection<'_> {
    /// Splits the rows into shown rows and folds. A part refers to a message by its index in
    /// `Timeline::messages`, which `messages` supplies.
    pub fn parts(&self, rows: &[Row], messages: &BTreeMap<MessageId, usize>) -> Vec<Part> {
        let mut visibility: Vec<Visibility> = rows.iter().map(|row| self.initial_visibility(row)).collect();
        if let Some(height) = self.height {
            let in_focus = self.in_focus(rows);
            collapse_repeats(rows, &in_focus, &mut visibility);
            self.limit_height(rows, &in_focus, height, &mut visibility);
        }
        to_parts(rows, &visibility, messages)
    }

    fn initial_visibility(&self, row: &Row) -> Visibility {
        // The last node of an arrow is its receiver. The sender needs no column.
        let has_column = row.nodes().last().is_none_or(|node| self.columns.contains(node));
        match row.role {
            Role::Detail => Visibility::Detail,
            Role::Disk if !row.nodes().iter().any(|node| self.disks.contains(node)) => Visibility::Detail,
            _ if row.matches_filter && has_column => Visibility::Shown,
            _ => Visibility::Omitted,
        }
    }

    /// Whether each row concerns a message in focus. A row that names no message, such as a disk write, is
    /// taken to concern the message that its node last named.
    fn in_focus(&self, rows: &[Row]) -> Vec<bool> {
        let mut nodes_in_focus = BTreeSet::new();
        let mut in_focus = Vec::new();
        for row in rows {
            let node = row.nodes().last().copied();
            if !row.messages.is_disjoint(self.focus) {
                nodes_in_focus.insert(node);
            } else if !row.messages.is_empty() {
                nodes_in_focus.remove(&node);
            }
            in_focus.push(nodes_in_focus.contains(&node) || row.names_violated_record);
        }
        in_focus
    }

    /// Keeps rows by importance, then by closeness to the violation.
    fn limit_height(&self, rows: &[Row], in_focus: &[bool], height: usize, visibility: &mut [Visibility]) {
        let priority_of = |index: usize| match rows[index].role {
            _ if matches!(rows[index].place, Place::Broken(_)) => Priority::Violation,
            _ if rows[index].is_violating => Priority::Violation,
            Role::Landmark => Priority::Landmark,
            Role::Step if rows[index].may_be_effect && !rows[index].messages.is_disjoint(self.focus) => {
                Priority::Effect
            }
            Role::Step if !rows[index].messages.is_disjoint(self.focus) => Priority::NamesFocus,
            Role::Step if rows[index].names_violated_record => Priority::NamesFocus,
            _ if in_focus[index] => Priority::InFocus,
            _ => Priority::Other,
        };
        let shown = (0..rows.len()).filter(|index| visibility[*index] == Visibility::Shown);
        // Within one priority, later rows come first, because they are closer to the violation.
        let mut ranked: Vec<_> = shown.map(|index| (priority_of(index), Reverse(index))).collect();
        ranked.sort_unstable();
        let mut lines_left = height;
        // Landmarks may use only half of the height, so that many faults cannot crowd out the steps. They are
        // ranked before most steps, so it does not matter that steps reduce this allowance too.
        let mut lines_left_for_landmarks = height / 2;
        for (priority, Reverse(index)) in ranked {
            // Violations and their events are always shown, and do not count towards the height.
            if priority == Priority::Violation {
                continue;
            }
            if lines_left == 0 || (priority == Priority::Landmark && lines_left_for_landmarks == 0) {
                visibility[index] = Visibility::Omitted;
                continue;
            }
            let lines = ascii::height_of(&rows[index], self.columns, self.width);
            lines_left = lines_left.saturating_sub(lines);
            lines_left_for_landmarks = lines_left_for_landmarks.saturating_sub(lines);
        }
    }
}

/// What similar rows have in common: their nodes, and their text without the words that contain a digit.
fn pattern(row: &Row) -> (Vec<NodeId>, String) {
    let words = row.text.split(' ').filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    (row.nodes(), words.collect::<Vec<_>>().join(" "))
}

/// Between two landmarks, hides all but the first and the last row of each frequent pattern.
fn collapse_repeats(rows: &[Row], in_focus: &[bool], visibility: &mut [Visibility]) {
    let shown: Vec<usize> = (0..rows.len()).filter(|index| visibility[*index] == Visibility::Shown).collect();
    for stretch in shown.split(|index| rows[*index].role == Role::Landmark) {
        mark_repeats(rows, stretch, in_focus, visibility);
    }
    // Undo the collapse for runs of consecutive repeats that are too short to be worth a summary.
    let runs = shown.split(|index| visibility[*index] != Visibility::Repeat);
    let in_short_runs: Vec<usize> = runs.filter(|run| run.len() < MIN_FOLDED).flatten().copied().collect();
    for index in in_short_runs {
        visibility[index] = Visibility::Shown;
    }
}

/// Marks the repeats in `stretch`, which holds the indexes of the shown rows between two landmarks.
fn mark_repeats(rows: &[Row], stretch: &[usize], in_focus: &[bool], visibility: &mut [Visibility]) {
    // Rows in focus are grouped separately, so that they collapse only among themselves.
    let mut rows_by_pattern: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for index in stretch {
        rows_by_pattern.entry((in_focus[*index], pattern(&rows[*index]))).or_default().push(*index);
    }
    for ((is_in_focus, pattern), indexes) in &rows_by_pattern {
        if indexes.len() < MIN_REPEATS {
            continue;
        }
        // The last row normally stays visible, to show where the repetition ends. If a row in focus with the
        // same pattern comes later, that row shows the end, so the last row is hidden too.
        let similar_in_focus = || rows_by_pattern.get(&(true, pattern.clone()));
        let is_followed_by_focus =
            !is_in_focus && similar_in_focus().is_some_and(|focused| focused.last() > indexes.last());
        let end = if is_followed_by_focus { indexes.len() } else { indexes.len() - 1 };
        for index in &indexes[1..end] {
            visibility[*index] = Visibility::Repeat;
        }
    }
}

/// The fold that collects the hidden rows since the last shown one.
#[derive(Default)]
struct OpenFold {
    fold: Fold,
    /// Whether it has an omitted row. It then cannot be summarised as repeats of the rows above.
    has_omissions: bool,
}

impl OpenFold {
    /// Counts a hidden row, unless the row is a detail.
    fn count(&mut self, row: &Row, visibility: Visibility) {
        if visibility == Visibility::Detail {
            return;
        }
        self.fold.events += 1;
        self.has_omissions |= visibility == Visibility::Omitted;
        if self.has_omissions {
            self.fold.repeats = None;
        } else {
            let first = self.fold.repeats.map_or(row.at, |repeats| repeats.first);
            self.fold.repeats = Some(TimeRange { first, last: row.at });
        }
    }
}

/// Converts the rows to parts, with a fold, perhaps empty, before each shown row and at the end.
fn to_parts(rows: &[Row], visibility: &[Visibility], messages: &BTreeMap<MessageId, usize>) -> Vec<Part> {
    let hidden = visibility.iter().filter(|visibility| **visibility != Visibility::Shown).count();
    // Beyond `MAX_HIDDEN`, the oldest hidden rows are counted in their fold, but get no entry.
    let mut to_drop = hidden.saturating_sub(MAX_HIDDEN);
    let mut parts = Vec::new();
    // The nodes that are down at the current row.
    let mut crashed_nodes = BTreeSet::new();
    let mut open = OpenFold::default();
    for (row, visibility) in rows.iter().zip(visibility) {
        let entry = || Entry {
            step: row.step(&crashed_nodes),
            messages: row.messages.iter().filter_map(|message| messages.get(message).copied()).collect(),
            is_detail: *visibility == Visibility::Detail,
            acceptance: row.acceptance,
        };
        if *visibility == Visibility::Shown {
            parts.push(Part::Hidden(std::mem::take(&mut open).fold));
            parts.push(Part::Shown(entry()));
        } else {
            open.count(row, *visibility);
            match to_drop {
                0 => open.fold.entries.push(entry()),
                _ => to_drop -= 1,
            }
        }
        match row.place {
            Place::At(node, Mark::Death) => _ = crashed_nodes.insert(node),
            Place::At(node, Mark::Boot) => _ = crashed_nodes.remove(&node),
            _ => {}
        }
    }
    parts.push(Part::Hidden(open.fold));
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sequence_diagram::SequenceDiagram;
    use crate::timeline::Timeline;
    use groundhog_core::units::{ActionId, SimTime};

    const NODE: NodeId = NodeId(0);

    /// Ten messages, each with a write, then a crash and a violation that concerns message 4.
    fn steps(height: Option<usize>) -> Vec<String> {
        let message = |ordinal| MessageId { action: ActionId(0), ordinal };
        let mut rows = Vec::new();
        for ordinal in 0..10 {
            let row = |text: String| {
                Row::new(SimTime::from_us(ordinal.into()), Place::At(NODE, Mark::Plain), &text)
            };
            rows.push(Row { messages: [message(ordinal)].into(), ..row(format!("takes {ordinal}")) });
            rows.push(row(format!("writes {ordinal}")));
        }
        rows.push(Row::new(SimTime::from_us(20), Place::At(NODE, Mark::Death), "crash"));
        rows.push(Row::new(SimTime::from_us(20), Place::Broken("model"), "expected a refusal"));
        let selection = Selection {
            columns: &[NODE],
            disks: &BTreeSet::new(),
            focus: &[message(4)].into(),
            width: 80,
            height,
        };
        let timeline =
            Timeline::new(SequenceDiagram::default(), selection.parts(&rows, &BTreeMap::new()), Vec::new());
        timeline.diagram.steps.into_iter().map(|step| step.words).collect()
    }

    #[test]
    fn repeated_rows_collapse_except_those_of_the_violations_message() {
        let expected = [
            "takes 0",
            "writes 0",
            // Messages 1 to 3, with two rows each.
            "... 6 more events like those above, until 0.000003 s",
            "takes 4",
            "writes 4",
            // Messages 5 to 8, with two rows each.
            "... 8 more events like those above, until 0.000008 s",
            "takes 9",
            "writes 9",
            "crash",
            "expected a refusal",
        ];
        assert_eq!(steps(Some(50)), expected);
        // Without a height, all 20 steps, the crash and the violation are shown.
        assert_eq!(steps(None).len(), 22);
    }

    #[test]
    fn a_violation_is_shown_however_little_room_there_is() {
        assert_eq!(steps(Some(0)), ["expected a refusal"]);
        // The three lines go to the crash, which is a landmark, and to the two rows of message 4.
        assert_eq!(steps(Some(3)), ["takes 4", "writes 4", "crash", "expected a refusal"]);
    }
}
