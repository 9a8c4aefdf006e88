//! Builds a sequence diagram from the events of a run.

use super::caption::Describer;
use super::folded::Timeline;
use super::layout;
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

const MAX_NAMED: usize = 8;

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
    /// The plan, if it is short enough to list. It is only read, so the diagram stays unwind safe.
    plan: AssertUnwindSafe<Option<Plan>>,
    rows: Rows,
    until: Until,
    /// If not empty, only these nodes have a column.
    wanted: BTreeSet<NodeId>,
    /// The nodes involved in the violation, most relevant first.
    concerned: Vec<NodeId>,
    /// If the nodes share a server: the first one that acted on each message.
    first_actors: BTreeMap<MessageId, NodeId>,
    /// The violations that have a row.
    shown: Vec<Violation>,
    /// All violations that came with an event.
    seen: Vec<Violation>,
    taken: u64,
    is_unabridged: bool,
    /// The time of the violation that ends the diagram.
    ended: Option<SimTime>,
}

impl Diagram {
    /// Creates an empty diagram. If `wanted` is not empty, only those nodes get columns.
    pub fn new(plan: &Plan, until: Until, wanted: BTreeSet<NodeId>, describer: Option<Describer>) -> Self {
        let is_short = plan.actions.len() + plan.faults.len() <= MAX_PLANNED;
        let rows = Rows::new(plan, describer);
        let plan = AssertUnwindSafe(is_short.then(|| plan.clone()));
        Self { plan, rows, until, wanted, ..Self::default() }
    }

    /// Removes the limit on the height. Repeated rows still collapse.
    #[must_use]
    pub fn unabridged(self) -> Self {
        Self { is_unabridged: true, ..self }
    }

    /// Adds the next line. If it is not `shown`, it is counted as omitted.
    pub fn take(&mut self, line: &Line<'_>, shown: bool) {
        if let Some(ended) = self.ended {
            self.rows.names.take(line);
            // A model may object one event after the outcome that ends the diagram.
            line.broken.iter().filter(|_| line.at == ended).for_each(|violation| self.broken(violation));
            return;
        }
        self.taken += u64::from(!line.is_log());
        if !shown {
            return self.rows.take(line, false);
        }
        // The violation that ends the diagram comes last.
        let (last, others): (Vec<_>, Vec<_>) =
            line.broken.iter().partition(|violation| self.until.is(violation));
        // A violation that a model finds between two events arrives with the later one.
        let (earlier, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|other| other.at < line.at);
        earlier.into_iter().for_each(|violation| self.broken(violation));
        self.rows.take(line, true);
        others.into_iter().chain(last).for_each(|violation| self.broken(violation));
        if self.rows.server.is_some()
            && let Some((message, node)) = line.event.dispatched().zip(line.node)
        {
            let first = *self.first_actors.entry(message).or_insert(node);
            if self.ended.is_some() {
                self.concerned.push(first);
            }
        }
        if self.ended.is_some() || (self.until == Until::End && !line.broken.is_empty()) {
            self.concerned
                .extend(line.subjects.iter().flat_map(|stream| [stream.origin, stream.destination]));
        }
    }

    /// Shows the first violation of each invariant, or all violations in a diagram of a whole run.
    fn broken(&mut self, violation: &Violation) {
        self.seen.push(violation.clone());
        let is_last = self.ended.is_none() && self.until.is(violation);
        if is_last || self.until == Until::End {
            self.concerned.extend(violation.node);
        } else if self.shown.iter().any(|shown| shown.invariant == violation.invariant) {
            return;
        }
        if is_last {
            self.ended = Some(violation.at);
        }
        self.rows.broken(violation);
        self.shown.push(violation.clone());
    }

    /// The names of the messages so far.
    pub const fn names(&self) -> &MessageNames {
        &self.rows.names
    }

    /// Selects the steps that fit one screen of `width` columns.
    pub fn story(self, outcome: &Outcome, width: usize) -> SequenceDiagram {
        self.timeline(outcome, width).story
    }

    /// Like [`story`](Self::story), and keeps the hidden events.
    pub fn timeline(mut self, outcome: &Outcome, width: usize) -> Timeline {
        // End-of-run checks have no event.
        for violation in &outcome.violations {
            if self.ended.is_none() && !self.seen.contains(violation) {
                self.broken(violation);
            }
        }
        let rows = self.rows.finish();
        let focus = self.focus(&rows);
        let (nodes, others) = self.nodes(&rows, layout::max_columns(width));
        let mut disks: BTreeSet<NodeId> = self.shown.iter().filter_map(|violation| violation.node).collect();
        disks.extend(&self.wanted);
        disks.extend(self.rows.server);
        let height = match self.until {
            Until::End => None,
            _ if self.is_unabridged => Some(usize::MAX),
            _ => Some(MAX_LINES),
        };
        let selection = Selection { columns: &nodes, disks: &disks, focus: &focus, width, height };

        let mut indexes = BTreeMap::new();
        let mut messages = Vec::new();
        for message in focus.iter().chain(rows.iter().rev().flat_map(|row| &row.messages)) {
            indexes.entry(*message).or_insert_with(|| {
                messages.push(self.rows.names.name(*message));
                messages.len() - 1
            });
        }
        let parts = selection.parts(&rows, &indexes);
        let mut timeline = Timeline::new(
            SequenceDiagram { planned: self.planned(), nodes, ..SequenceDiagram::default() },
            parts,
            messages,
        );

        let mut notes = self.legend(&timeline.story);
        notes.extend(self.rows.server.map(|server| format!("n{} is the server.", server.0)));
        let has_hidden_disk = |node: &&NodeId| {
            !disks.contains(node) && rows.iter().any(|row| row.role == Role::Disk && row.nodes() == [**node])
        };
        let hidden_disks: Vec<NodeId> =
            timeline.story.nodes.iter().filter(has_hidden_disk).copied().collect();
        for (what, nodes) in [("Disk operations not shown", hidden_disks), ("Nodes not shown", others)] {
            if !nodes.is_empty() {
                let names: Vec<String> = nodes.iter().map(|node| format!("n{}", node.0)).collect();
                notes.push(format!("{what}: {}.", first_of(&names, MAX_NAMED)));
            }
        }
        if let after @ 1.. = outcome.events.saturating_sub(self.taken) {
            notes.push(format!("Events after this point: {}.", count(after)));
        }
        timeline.story.notes = notes.join(" ");
        timeline
    }

    /// The messages that the last violation names, or else those of the last row that names any.
    fn focus(&self, rows: &[Row]) -> BTreeSet<MessageId> {
        let is_last = |row: &Row| {
            let Place::Broken(invariant) = row.place else { return false };
            self.shown.iter().any(|violation| violation.invariant == invariant && self.until.is(violation))
        };
        let Some(last) = rows.iter().position(is_last) else { return BTreeSet::new() };
        let at_node = |row: &&Row| rows[last].speaker.is_none() || row.speaker == rows[last].speaker;
        let latest = rows[..=last].iter().rev().filter(at_node).find(|row| !row.messages.is_empty());
        latest.map(|row| row.messages.clone()).unwrap_or_default()
    }

    /// The plan in words, with the names of the messages that each action sends.
    fn planned(&self) -> Vec<String> {
        let names = &self.rows.names;
        let messages = |action: &Action| {
            let replayed = self.rows.replays.get(&(action.at_us, action.node));
            match (names.last_of(action.id), replayed.copied()) {
                (Some(last), _) if last.ordinal > 0 => {
                    let first = MessageId { ordinal: 0, ..last };
                    // A message that was never signed has another kind of name, which would not form a range.
                    match (names.unique_name(first), names.unique_name(last)) {
                        (Some(name), None) | (None, Some(name)) => format!(" (including {name})"),
                        _ => format!(" ({} to {})", names.name(first), names.name(last)),
                    }
                }
                (Some(only), _) | (None, Some(only)) => format!(" ({})", names.name(only)),
                (None, None) => String::new(),
            }
        };
        self.plan.iter().flat_map(|plan| plan.sentences_with(messages)).collect()
    }

    /// Explains the names of records, and the ambiguous ids, that appear in `story`.
    fn legend(&self, story: &SequenceDiagram) -> Vec<String> {
        let records = self.rows.records.iter().map(|(record, content)| (record.short(), content));
        let named = records.filter(|(name, _)| story.steps.iter().any(|step| step.words.contains(name)));
        let records = named.map(|(name, content)| format!("{name} is the {content}."));
        let ids = self.rows.names.shared_ids(|node, id| {
            let mut steps =
                story.steps.iter().filter(|step| matches!(step.place, Place::At(at, _) if at == node));
            steps.any(|step| step.words.split([' ', ',', ':']).any(|word| word == id))
        });
        records.chain(ids).take(MAX_NAMED).collect()
    }

    /// The nodes with columns, and the others that take part. Those of the violation come first, then the busiest.
    fn nodes(&self, rows: &[Row], most: usize) -> (Vec<NodeId>, Vec<NodeId>) {
        let asked = self.wanted.iter().chain(&self.concerned);
        let mut events: BTreeMap<NodeId, u64> = asked.map(|node| (*node, 0)).collect();
        for row in
            rows.iter().filter(|row| row.matches_filter && matches!(row.role, Role::Landmark | Role::Step))
        {
            row.nodes().into_iter().for_each(|node| *events.entry(node).or_default() += 1);
        }
        let rank = |node: NodeId| {
            let index = self.concerned.iter().position(|concerned| *concerned == node);
            (!self.wanted.contains(&node), self.rows.server != Some(node), index.unwrap_or(usize::MAX))
        };
        let mut nodes: Vec<NodeId> = events.keys().copied().collect();
        nodes.sort_by_key(|node| (rank(*node), Reverse(events[node]), *node));
        let most = if self.wanted.is_empty() { most } else { most.min(self.wanted.len()) };
        let others = nodes.split_off(nodes.len().min(most));
        nodes.sort_unstable();
        (nodes, others)
    }
}

/// Whether the columns of a diagram fit `width`.
pub fn fits(story: &SequenceDiagram, width: usize) -> bool {
    story.nodes.len() <= layout::max_columns(width)
}

/// Renders a diagram with its legend in `width` columns.
pub fn picture(story: &SequenceDiagram, width: usize) -> String {
    let legend = "X crash, o boot, * fault, ! error, !!! violated invariant, --> delivery";
    let notes = [&story.notes, legend].map(|note| wrapped(note, width, 0));
    let notes = notes.iter().filter(|note| !note.is_empty()).map(|note| format!("\n{note}\n"));
    layout::text(story, width) + &notes.collect::<String>()
}
