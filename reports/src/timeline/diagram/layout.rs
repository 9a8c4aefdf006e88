//! Finishes a [`Diagram`]: chooses the nodes that get a column, and lets [`Selection`] choose the rows.
//!
//! The result is a [`Timeline`], which holds the visible [`SequenceDiagram`] and the events that it hides.
//!
//! A diagram normally stops at its *ending violation*, which `Until` selects. The *requested* nodes are those
//! that the caller asked to see, and the *server* is the node that runs a server which the others share.

use super::{Diagram, Until};
use crate::sequence_diagram::{Mark, Place, SequenceDiagram};
use crate::timeline::ascii;
use crate::timeline::duplicates::number_acceptances;
use crate::timeline::folded::Timeline;
use crate::timeline::rows::{Role, Row};
use crate::timeline::selection::Selection;
use groundhog_core::outcome::Outcome;
use groundhog_core::units::{MessageId, NodeId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The height of a diagram, excluding violations and notes.
const MAX_LINES: usize = 72;

impl Diagram {
    /// Finishes the diagram, with the steps that fit one screen of `width` columns.
    pub fn story(self, outcome: &Outcome, width: usize) -> SequenceDiagram {
        self.timeline(outcome, width).diagram
    }

    /// Like [`story`](Self::story), and keeps the hidden events.
    pub fn timeline(mut self, outcome: &Outcome, width: usize) -> Timeline {
        self.add_final_violations(outcome);
        let mut rows = self.rows.finish();
        self.remove_intermediate_violations(&mut rows);
        self.mark_violated_records(&mut rows);
        let focus = self.messages_in_focus(&rows);
        number_acceptances(&mut rows, &focus, self.rows.server.is_some());
        if self.rows.is_external && self.end_time.is_some() {
            hide_routine_file_operations(&mut rows, &focus);
        }
        mark_violating_events(&mut rows);
        let (columns, nodes_without_column) = self.choose_columns(&rows, ascii::max_columns(width));
        let disks = self.nodes_with_visible_disk();
        let hidden_disks = nodes_with_hidden_disk(&rows, &columns, &disks);
        let (message_names, message_indexes) = self.list_messages(&rows, &focus);

        let height = self.height();
        let selection = Selection { columns: &columns, disks: &disks, focus: &focus, width, height };
        let parts = selection.parts(&rows, &message_indexes);
        let diagram =
            SequenceDiagram { planned: self.plan_sentences(), nodes: columns, ..SequenceDiagram::default() };
        let mut timeline = Timeline::new(diagram, parts, message_names);
        timeline.diagram.notes = self.notes(&timeline.diagram, &hidden_disks, &nodes_without_column, outcome);
        timeline
    }

    /// Adds the violations that were found at the end of the run. They come with no event, so
    /// `Diagram::take`, which records the events, has not seen them. Once a violation has ended the diagram,
    /// `end_time` is set and no more are added.
    fn add_final_violations(&mut self, outcome: &Outcome) {
        for violation in &outcome.violations {
            if self.end_time.is_none() && !self.all_violations.contains(violation) {
                self.add_violation(violation);
            }
        }
    }

    /// Keeps the first violation, which is nearest to the cause, and those at the instant at which the diagram
    /// ends. A reference model may be among those, with what it expected.
    fn remove_intermediate_violations(&mut self, rows: &mut Vec<Row>) {
        let (Some(end_time), Some(first)) = (self.end_time, self.shown_violations.first()) else { return };
        let first_invariant = first.invariant;
        let is_kept = |invariant: &str, at| invariant == first_invariant || at == end_time;
        self.shown_violations.retain(|violation| is_kept(violation.invariant, violation.at));
        rows.retain(|row| !matches!(row.place, Place::Broken(invariant) if !is_kept(invariant, row.at)));
    }

    /// Marks the rows about each record that a violation names, by its short name or by its content.
    fn mark_violated_records(&self, rows: &mut [Row]) {
        for (record, content) in &self.rows.records {
            let name = record.short();
            // Violations leave out the "of" in some cases.
            let titles = [name.clone(), content.clone(), content.replace(" of ", " ")];
            let mentions = |text: &str| titles.iter().any(|title| !title.is_empty() && text.contains(title));
            if self.shown_violations.iter().any(|violation| mentions(&violation.saw)) {
                for row in rows.iter_mut().filter(|row| row.text.contains(&name)) {
                    row.names_violated_record = true;
                }
            }
        }
    }

    /// The number of lines that the rows may take.
    fn height(&self) -> Option<usize> {
        match self.until {
            // Without a height, there is no limit on lines and repeated rows do not collapse.
            Until::End => None,
            // The largest height leaves no row out for lack of space, but repeated rows still collapse.
            _ if self.is_unabridged => Some(usize::MAX),
            _ => Some(MAX_LINES),
        }
    }

    /// Lists the names of all messages: first those in focus, then the most recently mentioned. Also returns
    /// the index of each message in that list.
    fn list_messages(
        &self,
        rows: &[Row],
        focus: &BTreeSet<MessageId>,
    ) -> (Vec<String>, BTreeMap<MessageId, usize>) {
        let mut names = Vec::new();
        let mut indexes = BTreeMap::new();
        let latest_first = rows.iter().rev().flat_map(|row| &row.messages);
        for message in focus.iter().chain(latest_first) {
            indexes.entry(*message).or_insert_with(|| {
                names.push(self.rows.names.name(*message));
                names.len() - 1
            });
        }
        (names, indexes)
    }

    /// The nodes whose disk operations are shown: those with a violation, the requested ones and the server.
    fn nodes_with_visible_disk(&self) -> BTreeSet<NodeId> {
        let mut nodes: BTreeSet<NodeId> =
            self.shown_violations.iter().filter_map(|violation| violation.node).collect();
        nodes.extend(&self.requested_nodes);
        nodes.extend(self.rows.server);
        nodes
    }

    /// The messages that the diagram is about, whose rows are kept first. They are those that the ending
    /// violation names. If it names none, they come from the last row at its node that names a message.
    fn messages_in_focus(&self, rows: &[Row]) -> BTreeSet<MessageId> {
        let is_ending_violation = |row: &Row| {
            let Place::Broken(invariant) = row.place else { return false };
            self.shown_violations
                .iter()
                .any(|violation| violation.invariant == invariant && self.until.is(violation))
        };
        let Some(end) = rows.iter().position(is_ending_violation) else { return BTreeSet::new() };
        let violating_node = rows[end].source_node;
        let is_at_violating_node = |row: &Row| violating_node.is_none() || row.source_node == violating_node;
        let latest =
            rows[..=end].iter().rev().find(|row| is_at_violating_node(row) && !row.messages.is_empty());
        latest.map(|row| row.messages.clone()).unwrap_or_default()
    }

    /// Returns the nodes that get a column, sorted by id, and the others that take part.
    ///
    /// Requested nodes are preferred, then the server, then those involved in the violation, then the
    /// busiest.
    fn choose_columns(&self, rows: &[Row], max_columns: usize) -> (Vec<NodeId>, Vec<NodeId>) {
        let always_candidates = self.requested_nodes.iter().chain(&self.involved_nodes);
        let mut rows_per_node: BTreeMap<NodeId, u64> = always_candidates.map(|node| (*node, 0)).collect();
        for row in rows {
            // Count crashes, faults and ordinary events, but not disk operations or internal details.
            if row.matches_filter && matches!(row.role, Role::Landmark | Role::Step) {
                for node in row.nodes() {
                    *rows_per_node.entry(node).or_default() += 1;
                }
            }
        }
        let mut nodes: Vec<NodeId> = rows_per_node.keys().copied().collect();
        nodes.sort_by_key(|node| {
            let is_requested = self.requested_nodes.contains(node);
            let is_server = self.rows.server == Some(*node);
            let relevance =
                self.involved_nodes.iter().position(|involved| involved == node).unwrap_or(usize::MAX);
            (Reverse(is_requested), Reverse(is_server), relevance, Reverse(rows_per_node[node]), *node)
        });
        let mut column_count = nodes.len().min(max_columns);
        if !self.requested_nodes.is_empty() {
            column_count = column_count.min(self.requested_nodes.len());
        }
        let without_column = nodes.split_off(column_count);
        nodes.sort_unstable();
        (nodes, without_column)
    }
}

/// Marks the event that precedes each violation at its node and time, and makes it a landmark. An internal step
/// is chosen only if there is no other event.
fn mark_violating_events(rows: &mut [Row]) {
    for index in 0..rows.len() {
        let Row { place: Place::Broken(_), at, source_node: node @ Some(_), .. } = rows[index] else {
            continue;
        };
        let simultaneous = rows[..index].iter_mut().rev().take_while(|row| row.at == at);
        let events =
            simultaneous.filter(|row| row.source_node == node && !matches!(row.place, Place::Broken(_)));
        if let Some(event) = events.min_by_key(|row| row.role == Role::Detail) {
            event.is_violating = true;
            event.role = Role::Landmark;
        }
    }
}

/// Hides the file operations of an external program that cannot matter: those that no crash of their node
/// follows, and, if the violation names the message in `focus`, those from before that message first appears.
fn hide_routine_file_operations(rows: &mut [Row], focus: &BTreeSet<MessageId>) {
    let is_in_focus = |row: &Row| row.role != Role::Detail && !row.messages.is_disjoint(focus);
    let is_named_by_violation =
        rows.iter().any(|row| matches!(row.place, Place::Broken(_)) && is_in_focus(row));
    let first_in_focus =
        if is_named_by_violation { rows.iter().position(is_in_focus).unwrap_or(0) } else { 0 };
    let mut crash_later = BTreeSet::new();
    for (index, row) in rows.iter_mut().enumerate().rev() {
        match row.place {
            Place::At(node, Mark::Death) => _ = crash_later.insert(node),
            Place::At(node, _)
                if row.role == Role::Disk && (index < first_in_focus || !crash_later.contains(&node)) =>
            {
                row.role = Role::Detail;
            }
            _ => {}
        }
    }
}

/// The nodes that have a column and disk operations, but are not among `visible_disks`.
fn nodes_with_hidden_disk(rows: &[Row], columns: &[NodeId], visible_disks: &BTreeSet<NodeId>) -> Vec<NodeId> {
    let uses_disk = |node: NodeId| rows.iter().any(|row| row.role == Role::Disk && row.nodes() == [node]);
    columns.iter().copied().filter(|node| !visible_disks.contains(node) && uses_disk(*node)).collect()
}
