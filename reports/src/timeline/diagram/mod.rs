//! Collects the events of a run for a sequence diagram.
//!
//! [`Diagram`] receives each event as a [`Line`] and converts it to a row, until the violation that [`Until`]
//! selects. When the run is over, `layout` chooses the columns and rows that fit, and `notes` writes the text
//! that accompanies them.

mod layout;
mod notes;

use super::ascii;
use super::caption::Describer;
use super::names::MessageNames;
use super::rows::Rows;
use crate::sequence_diagram::{Mark, Place, SequenceDiagram};
use crate::text::wrapped;
use groundhog_core::ledger::observer::Line;
use groundhog_core::outcome::Violation;
use groundhog_core::plan::Plan;
use groundhog_core::units::{MessageId, NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;

/// The text that accompanies a diagram lists the plan only if it has at most this many actions and faults.
const MAX_LISTED_PLAN_ITEMS: usize = 12;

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
    /// All violations that were added, with or without a row. When the run is over, this shows which
    /// violations of its outcome are still missing.
    all_violations: Vec<Violation>,
    /// The number of events up to the end of the diagram, excluding logs. A note uses it to state how many
    /// events followed.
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
        let is_short = plan.actions.len() + plan.faults.len() <= MAX_LISTED_PLAN_ITEMS;
        let rows = Rows::new(plan, describer);
        let plan = AssertUnwindSafe(is_short.then(|| plan.clone()));
        Self { plan, rows, until, requested_nodes, ..Self::default() }
    }

    /// A copy of the diagram so far, with another end. This lets a caller choose the end when it sees a
    /// violation.
    #[must_use]
    pub fn fork(&self, until: Until) -> Self {
        Self {
            plan: AssertUnwindSafe(self.plan.0.clone()),
            rows: self.rows.clone(),
            until,
            requested_nodes: self.requested_nodes.clone(),
            involved_nodes: self.involved_nodes.clone(),
            first_actors: self.first_actors.clone(),
            shown_violations: self.shown_violations.clone(),
            all_violations: self.all_violations.clone(),
            ..*self
        }
    }

    /// Removes the limit on the height. Repeated rows still collapse.
    #[must_use]
    pub fn unabridged(self) -> Self {
        Self { is_unabridged: true, ..self }
    }

    /// Adds the next event. If `matches_filter` is false, the event is not shown but counted as omitted.
    pub fn take(&mut self, line: &Line<'_>, matches_filter: bool) {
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
}

/// Whether the columns of a diagram fit `width`.
pub fn fits(diagram: &SequenceDiagram, width: usize) -> bool {
    diagram.nodes.len() <= ascii::max_columns(width)
}

/// Renders a diagram with its legend in `width` columns.
pub fn picture(diagram: &SequenceDiagram, width: usize) -> String {
    const SYMBOLS: [(Mark, &str); 4] = [
        (Mark::Death, "X crash"),
        (Mark::Boot, "o boot"),
        (Mark::Fault, "* fault"),
        (Mark::Wrong, "! error"),
    ];
    let is_used = |mark: Mark| {
        diagram.steps.iter().any(|step| matches!(step.place, Place::At(_, used) if used == mark))
    };
    let symbols: Vec<&str> =
        SYMBOLS.iter().filter(|(mark, _)| is_used(*mark)).map(|(_, symbol)| *symbol).collect();
    let legend = if symbols.is_empty() { String::new() } else { format!("Key: {}.", symbols.join(", ")) };
    let notes = wrapped(&format!("{legend} {}", diagram.notes), width, 0);
    let drawing = ascii::render(diagram, width);
    if notes.is_empty() { drawing } else { format!("{drawing}\n{notes}\n") }
}
