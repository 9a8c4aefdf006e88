//! Builds a sequence diagram from the events of a run.
//!
//! [`Diagram`] receives each event as a [`Line`] and converts it to a row, until the violation that [`Until`]
//! selects. It then chooses the nodes that get a column, lets [`Selection`] choose the rows that fit, and
//! adds notes. The result is a [`Timeline`]: the visible [`SequenceDiagram`] and the events that it hides.

use super::ascii;
use super::caption::Describer;
use super::folded::Timeline;
use super::names::MessageNames;
use super::rows::{Role, Row, Rows};
use super::selection::Selection;
use crate::format::{count, first_of};
use crate::sequence_diagram::{Place, SequenceDiagram};
use crate::text::wrapped;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::units::{MessageId, NodeId, SimTime};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;

/// The height of a diagram, excluding violations and notes.
const MAX_LINES: usize = 72;

/// Plans with more actions and faults are not listed.
const MAX_PLANNED: usize = 12;

/// The maximum number of entries in the legend, and of nodes that a note names.
const MAX_NOTE_ITEMS: usize = 8;

/// The end of a timeline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Until {
    /// The first violation.
    #[default]
    Broken,
    /// The first violation of this invariant.
    Invariant(String),
    /// The end of the run.
    End,
}

impl Until {
    /// Whether the timeline ends at this violation.
    pub fn is(&self, violation: &Violation) -> bool {
        match self {
            Self::Broken => true,
            Self::Invariant(invariant) => violation.invariant == invariant,
            Self::End => false,
        }
    }
}

/// Builds a sequence diagram from the events of a run.
#[derive(Default)]
pub struct Diagram {
    /// The plan, if it is short enough to list. The wrapper keeps `Diagram` unwind safe, which is sound
    /// because the plan is only read.
    plan: AssertUnwindSafe<Option<Plan>>,
    /// The events so far as rows, with the names of their messages and the shared server, if there is one.
    rows: Rows,
    until: Until,
    /// If not empty, only these nodes have a column.
    requested_nodes: BTreeSet<NodeId>,
    /// The nodes involved in the violation, most relevant first.
    involved_nodes: Vec<NodeId>,
    /// If the nodes share a server: the first one that acted on each message.
    first_actors: BTreeMap<MessageId, NodeId>,
    /// The violations that have a row.
    shown_violations: Vec<Violation>,
    /// All violations that were added, with or without a row.
    all_violations: Vec<Violation>,
    /// The number of events up to the end of the diagram, excluding logs.
    events_added: u64,
    /// Whether the height is unlimited.
    is_unabridged: bool,
    /// The time of the violation that ends the diagram.
    end_time: Option<SimTime>,
}

impl Diagram {
    /// Creates an empty diagram. If `requested_nodes` is not empty, only those nodes get columns. `describer`
    /// writes the captions of the protection's own events.
    pub fn new(
        plan: &Plan,
        until: Until,
        requested_nodes: BTreeSet<NodeId>,
        describer: Option<Describer>,
    ) -> Self {
        let is_short = plan.actions.len() + plan.faults.len() <= MAX_PLANNED;
        let rows = Rows::new(plan, describer);
        let plan = AssertUnwindSafe(is_short.then(|| plan.clone()));
        Self { plan, rows, until, requested_nodes, ..Self::default() }
    }

    /// Removes the limit on the height. Repeated rows still collapse.
    #[must_use]
    pub fn unabridged(self) -> Self {
        Self { is_unabridged: true, ..self }
    }

    /// Adds the next event. If `matches_filter` is false, the event is not shown but counted as omitted.
    pub fn take(&mut self, line: &Line<'_>, matches_filter: bool) {
        // `broken` holds the violations that this event caused.
        let violations = line.broken;
        if let Some(end_time) = self.end_time {
            // The diagram has ended. Later events get no row, but may still give a name to a message.
            self.rows.names.take(line);
            // A reference model may report its violation one event later, at the same simulated time.
            if line.at == end_time {
                self.add_violations(violations);
            }
            return;
        }
        if !line.is_log() {
            self.events_added += 1;
        }
        if !matches_filter {
            self.rows.add_event(line, matches_filter);
            return;
        }

        // The violation that ends the diagram comes last.
        let (ending, others): (Vec<_>, Vec<_>) =
            violations.iter().partition(|violation| self.until.is(violation));
        // A violation that a model finds between two events arrives with the later one, but precedes its row.
        let (earlier, simultaneous): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|other| other.at < line.at);
        self.add_violations(earlier);
        self.rows.add_event(line, matches_filter);
        self.add_violations(simultaneous);
        self.add_violations(ending);
        self.note_involved_nodes(line);
    }

    /// Records the nodes that a violating event involves, so that they are preferred for columns.
    fn note_involved_nodes(&mut self, line: &Line<'_>) {
        // `take` does not call this for events after the end, so an end time can only come from this event.
        let ends_diagram = self.end_time.is_some();
        // With a shared server, the node that acted on the same message first is part of the violation.
        if self.rows.server.is_some()
            && let Some(message) = line.event.dispatched()
            && let Some(node) = line.node
        {
            let first_actor = *self.first_actors.entry(message).or_insert(node);
            if ends_diagram {
                self.involved_nodes.push(first_actor);
            }
        }
        // No violation ends a diagram of a whole run, so there the nodes of every violation are preferred.
        let shows_whole_run = self.until == Until::End;
        let causes_violation = !line.broken.is_empty();
        if ends_diagram || (shows_whole_run && causes_violation) {
            // `subjects` is the traffic that the event concerns.
            for stream in line.subjects {
                self.involved_nodes.extend([stream.origin, stream.destination]);
            }
        }
    }

    fn add_violations<'v>(&mut self, violations: impl IntoIterator<Item = &'v Violation>) {
        for violation in violations {
            self.add_violation(violation);
        }
    }

    /// Gives a row to the first violation of each invariant, or to every violation in a diagram of a whole
    /// run.
    fn add_violation(&mut self, violation: &Violation) {
        self.all_violations.push(violation.clone());
        let ends_diagram = self.end_time.is_none() && self.until.is(violation);
        if ends_diagram || self.until == Until::End {
            self.involved_nodes.extend(violation.node);
        } else if self.shown_violations.iter().any(|shown| shown.invariant == violation.invariant) {
            return;
        }
        if ends_diagram {
            self.end_time = Some(violation.at);
        }
        self.rows.add_violation(violation);
        self.shown_violations.push(violation.clone());
    }

    /// The names of the messages so far.
    pub const fn names(&self) -> &MessageNames {
        &self.rows.names
    }

    /// Finishes the diagram, with the steps that fit one screen of `width` columns.
    pub fn story(self, outcome: &Outcome, width: usize) -> SequenceDiagram {
        self.timeline(outcome, width).diagram
    }

    /// Like [`story`](Self::story), and keeps the hidden events.
    pub fn timeline(mut self, outcome: &Outcome, width: usize) -> Timeline {
        // Violations found at the end of the run come with no event, so `take` has not seen them.
        for violation in &outcome.violations {
            if self.end_time.is_none() && !self.all_violations.contains(violation) {
                self.add_violation(violation);
            }
        }
        let rows = self.rows.finish();
        let focus = self.messages_in_focus(&rows);
        let (columns, nodes_without_column) = self.choose_columns(&rows, ascii::max_columns(width));
        let disk_nodes = self.nodes_with_visible_disk();
        let height = match self.until {
            // Without a height, there is no limit on lines and repeated rows do not collapse.
            Until::End => None,
            // The largest height leaves no row out for lack of space, but repeated rows still collapse.
            _ if self.is_unabridged => Some(usize::MAX),
            _ => Some(MAX_LINES),
        };
        let selection = Selection { columns: &columns, disks: &disk_nodes, focus: &focus, width, height };

        // Number the messages by relevance: those in focus, then the most recently mentioned.
        let mut message_indexes = BTreeMap::new();
        let mut message_names = Vec::new();
        for message in focus.iter().chain(rows.iter().rev().flat_map(|row| &row.messages)) {
            message_indexes.entry(*message).or_insert_with(|| {
                message_names.push(self.rows.names.name(*message));
                message_names.len() - 1
            });
        }
        // Split the rows into visible steps and folded groups of hidden rows.
        let parts = selection.parts(&rows, &message_indexes);
        let diagram =
            SequenceDiagram { planned: self.plan_sentences(), nodes: columns, ..SequenceDiagram::default() };
        let mut timeline = Timeline::new(diagram, parts, message_names);

        // Add notes that explain the names in the diagram and what it leaves out.
        let mut notes = self.legend(&timeline.diagram);
        if let Some(server) = self.rows.server {
            notes.push(format!("n{} is the server.", server.0));
        }
        let has_hidden_disk = |node: &NodeId| {
            !disk_nodes.contains(node)
                && rows.iter().any(|row| row.role == Role::Disk && row.nodes() == [*node])
        };
        let hidden_disks: Vec<NodeId> =
            timeline.diagram.nodes.iter().copied().filter(has_hidden_disk).collect();
        notes.extend(node_list_note("Disk operations not shown", &hidden_disks));
        notes.extend(node_list_note("Nodes not shown", &nodes_without_column));
        let later_events = outcome.events.saturating_sub(self.events_added);
        if later_events > 0 {
            notes.push(format!("Events after this point: {}.", count(later_events)));
        }
        timeline.diagram.notes = notes.join(" ");
        timeline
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
    /// violation names. If it names none, they come from the closest earlier row at its node that does.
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

    /// The plan in words, with the names of the messages that each action sends.
    fn plan_sentences(&self) -> Vec<String> {
        let Some(plan) = &*self.plan else { return Vec::new() };
        plan.sentences_with(|action: &Action| self.message_names_suffix(action))
    }

    /// Names, in parentheses, the messages that an action sent or replayed. Empty if there are none.
    fn message_names_suffix(&self, action: &Action) -> String {
        let names = &self.rows.names;
        // The message that this action replayed, if any. Replays are looked up by their time and node.
        let replayed = self.rows.replays.get(&(action.at_us, action.node)).copied();
        let last_sent = names.last_of(action.id);
        match (last_sent, replayed) {
            // An action numbers its messages from 0, so this one sent several.
            (Some(last), _) if last.ordinal > 0 => {
                let first = MessageId { ordinal: 0, ..last };
                // A message that was never signed has another kind of name, which would not form a range.
                match (names.unique_name(first), names.unique_name(last)) {
                    (Some(name), None) | (None, Some(name)) => format!(" (including {name})"),
                    _ => format!(" ({} to {})", names.name(first), names.name(last)),
                }
            }
            (Some(message), _) | (None, Some(message)) => format!(" ({})", names.name(message)),
            (None, None) => String::new(),
        }
    }

    /// Explains the names of records, and the ambiguous ids, that appear in `diagram`.
    fn legend(&self, diagram: &SequenceDiagram) -> Vec<String> {
        let mut sentences = Vec::new();
        for (record, content) in &self.rows.records {
            let name = record.short();
            if diagram.steps.iter().any(|step| step.words.contains(&name)) {
                sentences.push(format!("{name} is the {content}."));
            }
        }
        let is_mentioned_at = |node: NodeId, id: &str| {
            diagram.steps.iter().any(|step| {
                let is_at_node = matches!(step.place, Place::At(step_node, _) if step_node == node);
                is_at_node && step.words.split([' ', ',', ':']).any(|word| word == id)
            })
        };
        sentences.extend(self.rows.names.explain_shared_ids(is_mentioned_at));
        sentences.truncate(MAX_NOTE_ITEMS);
        sentences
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

/// A note that lists nodes after `heading`, or `None` if there are no nodes.
fn node_list_note(heading: &str, nodes: &[NodeId]) -> Option<String> {
    if nodes.is_empty() {
        return None;
    }
    let names: Vec<String> = nodes.iter().map(|node| format!("n{}", node.0)).collect();
    Some(format!("{heading}: {}.", first_of(&names, MAX_NOTE_ITEMS)))
}

/// Whether the columns of a diagram fit `width`.
pub fn fits(diagram: &SequenceDiagram, width: usize) -> bool {
    diagram.nodes.len() <= ascii::max_columns(width)
}

/// Renders a diagram with its legend in `width` columns.
pub fn picture(diagram: &SequenceDiagram, width: usize) -> String {
    let legend = "X crash, o boot, * fault, ! error, !!! violated invariant, --> delivery";
    let notes = [&diagram.notes, legend].map(|note| wrapped(note, width, 0));
    let notes = notes.iter().filter(|note| !note.is_empty()).map(|note| format!("\n{note}\n"));
    ascii::render(diagram, width) + &notes.collect::<String>()
}
