//! Converts each event of a run to a row of a sequence diagram.
//!
//! [`Rows`] receives each event as a [`Line`]. The module `captions` chooses the row's `Place`, text and
//! [`Role`]. An event without a caption becomes a *detail*, a row that is hidden by default.

mod captions;
mod handshakes;

use super::caption::{Caption, Describer, SequenceNumbers, spaced};
use super::names::MessageNames;
use crate::sequence_diagram::{Mark, Place, Step};
use groundhog_core::ledger::event::{DiagramStep, Event};
use groundhog_core::ledger::observer::Line;
use groundhog_core::outcome::Violation;
use groundhog_core::plan::Plan;
use groundhog_core::plan::fault::{Fault, FaultKind};
use groundhog_core::units::{FaultId, FrameNumber, Life, MessageId, NodeId, SimTime};
use groundhog_engine::RecordName;
use handshakes::Handshakes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The number of most recent details that are kept.
const MAX_DETAILS: usize = 2_000;

const FIRST_BOOT: Life = Life(0);

/// How important a row is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A crash, a boot, a fault or a violation.
    Landmark,
    /// An ordinary event, such as a delivery.
    Step,
    /// An operation that changes or flushes the disk, and that no fault struck.
    Disk,
    /// An internal step, which only the HTML report can show.
    Detail,
}

/// One event or violation.
#[derive(Clone, Debug)]
pub struct Row {
    pub at: SimTime,
    pub place: Place,
    pub text: String,
    pub role: Role,
    /// The node at which the event happened. The text uses that node's aliases for messages.
    pub source_node: Option<NodeId>,
    /// The messages that the event concerns. [`Rows::finish`] adds those that the text names.
    pub messages: BTreeSet<MessageId>,
    /// Whether it is a call that may have committed an effect for them.
    pub may_be_effect: bool,
    /// Whether the text names a record that a violation concerns.
    pub names_violated_record: bool,
    /// Whether a violation was found at this event.
    pub is_violating: bool,
    /// Whether the event passed the user's filter. If not, the row is only counted as omitted.
    pub matches_filter: bool,
    /// The message that the node acted on in this event.
    pub accepted: Option<MessageId>,
    /// If that message is a duplicate in a violation, the number of this acceptance, from 1.
    pub acceptance: Option<u64>,
}

impl Row {
    pub fn new(at: SimTime, place: Place, text: &str) -> Self {
        let role = match place {
            Place::At(_, Mark::Death | Mark::Boot | Mark::Fault) | Place::Broken(_) => Role::Landmark,
            _ => Role::Step,
        };
        Self {
            at,
            place,
            text: text.to_owned(),
            role,
            source_node: None,
            messages: BTreeSet::new(),
            may_be_effect: false,
            names_violated_record: false,
            is_violating: false,
            matches_filter: true,
            accepted: None,
            acceptance: None,
        }
    }

    /// Converts the row to a step of the diagram, during which the nodes in `down` have no lifeline. The
    /// step's count of omitted events, `passed`, starts at 0.
    pub fn step(&self, down: &BTreeSet<NodeId>) -> Step {
        Step { at: self.at, place: self.place, words: self.text.clone(), down: down.clone(), passed: 0 }
    }

    /// The nodes in whose columns it appears.
    pub fn nodes(&self) -> Vec<NodeId> {
        match self.place {
            Place::At(node, _) => vec![node],
            Place::Between(from, to) => vec![from, to],
            Place::Across | Place::Broken(_) => Vec::new(),
        }
    }
}

/// A detail. Details are stored apart from the main rows, so that the oldest can be dropped.
#[derive(Clone)]
struct DetailRow {
    /// The number of main rows before it.
    position: usize,
    row: Row,
}

/// One transmission over a link. It may carry a message.
#[derive(Clone, Debug)]
struct Frame {
    from: NodeId,
    to: NodeId,
    message: Option<MessageId>,
    /// The text on its arrow.
    label: String,
    has_arrived: bool,
}

/// The column and the label of a fault. A crash has none, because its own event shows it.
fn fault_label(plan: &Plan, fault: &Fault) -> Option<(NodeId, String)> {
    let description = plan.describe_fault(fault);
    match (&fault.kind, &fault.kind.nodes()[..]) {
        (FaultKind::Crash { .. }, _) | (_, []) => None,
        // A fault at one node appears in its column, so the label need not name the node.
        (_, [node]) => Some((*node, spaced(description.kind) + &description.detail)),
        (_, [node, ..]) => Some((*node, description.label())),
    }
}

/// The rows so far, and the state that later captions depend on.
#[derive(Clone, Default)]
pub struct Rows {
    /// All rows except details.
    main_rows: Vec<Row>,
    /// The most recent details.
    details: VecDeque<DetailRow>,
    pub names: MessageNames,
    /// The latest description of each record in the nodes' stores, for the diagram's legend.
    pub records: BTreeMap<RecordName, String>,
    /// The message of each replay, by its time in microseconds and the attacker's node. The description of
    /// the plan uses it to name what a replay action sent.
    pub replays: BTreeMap<(u64, NodeId), MessageId>,
    /// The column and the label of each planned fault.
    fault_labels: BTreeMap<FaultId, (NodeId, String)>,
    sequence_numbers: SequenceNumbers,
    /// The protection's function for captioning its own events.
    describer: Option<Describer>,
    frames: BTreeMap<FrameNumber, Frame>,
    /// The messages that a node has acted on, so that a caption does not call them lost or unsent.
    dispatched: BTreeSet<MessageId>,
    /// Whether the protection is an external program. Its system calls are events of their own, which its
    /// disk operations only repeat.
    pub is_external: bool,
    /// The node whose disk holds the state of all others.
    pub server: Option<NodeId>,
    /// Whether the plan has faults. If not, their end gets no caption.
    has_faults: bool,
    /// For each node that is not ready yet, the number of main rows when it booted.
    rows_before_boot: BTreeMap<NodeId, usize>,
    /// The directories in which a name has changed since their last flush.
    changed_directories: BTreeSet<(NodeId, String)>,
    handshakes: Handshakes,
}

impl Rows {
    pub fn new(plan: &Plan, describer: Option<Describer>) -> Self {
        let fault_labels = plan.faults.iter().filter_map(|fault| Some((fault.id, fault_label(plan, fault)?)));
        Self {
            fault_labels: fault_labels.collect(),
            describer,
            server: plan.protection.server(plan),
            has_faults: !plan.faults.is_empty(),
            is_external: plan.protection.is_external(),
            ..Self::default()
        }
    }

    /// Adds the row of the next event. An event that only declares another name for a message has none.
    pub fn add_event(&mut self, line: &Line<'_>, matches_filter: bool) {
        // Learn any message name that the event introduces.
        self.names.take(line);
        if line.alias().is_some() {
            return;
        }
        if let Some(message) = line.event.dispatched() {
            self.dispatched.insert(message);
        }
        self.track_routine(line);
        let as_detail = || Caption::verbatim(line, Mark::Plain).with_role(Role::Detail);
        let caption = self.caption(line).unwrap_or_else(as_detail);
        self.records.extend(caption.record);
        let mut row = Row::new(line.at, caption.place, &caption.text);
        row.role = caption.role.unwrap_or(row.role);
        row.source_node = line.node;
        row.accepted = line.event.dispatched();
        if row.accepted.is_none() && caption.is_acceptance {
            row.accepted = self.names.rename(line.node, &caption.text).messages.pop_first();
        }
        row.matches_filter = matches_filter;
        if let Event::Seen { event } = *line.event {
            row.messages.extend(event.mentioned());
            row.may_be_effect = event.may_be_effect();
        }
        if row.role == Role::Detail {
            self.add_detail(row);
        } else {
            self.main_rows.push(row);
        }
    }

    /// Follows boots and handshakes, whose rows turn out to be routine only later. Call this before the row of
    /// `line` is added.
    fn track_routine(&mut self, line: &Line<'_>) {
        let row = self.main_rows.len();
        match *line.event {
            Event::Booted { node, .. } => {
                self.rows_before_boot.insert(node, row);
                self.handshakes.record_boot(node);
            }
            Event::Ready { node, life } => {
                self.handshakes.record_ready(node);
                if life == FIRST_BOOT || self.is_external {
                    self.hide_disk_operations_of_boot(node);
                }
                self.rows_before_boot.remove(&node);
            }
            Event::PowerLost { node, .. } => self.changed_directories.retain(|(owner, _)| *owner != node),
            Event::Seen { event } => match (event.diagram_step(), line.node) {
                (Some(DiagramStep::Request { message, .. }), Some(node)) => {
                    self.handshakes.record_request(node, self.names.name(message));
                }
                (Some(DiagramStep::Call { from, connection, label }), _) => {
                    self.handshakes.record_call(from, connection, label, row);
                }
                (Some(DiagramStep::Arrow { .. }), Some(node)) => self.handshakes.record_reply(node, row),
                _ => {}
            },
            _ => {}
        }
    }

    /// Hides what a node that is now ready did to its disk since it booted. That only created or opened its
    /// store.
    fn hide_disk_operations_of_boot(&mut self, node: NodeId) {
        let first_row = self.rows_before_boot.get(&node).copied().unwrap_or(0);
        for row in &mut self.main_rows[first_row..] {
            if row.role == Role::Disk && row.source_node == Some(node) {
                row.role = Role::Detail;
            }
        }
    }

    fn add_detail(&mut self, row: Row) {
        self.details.push_back(DetailRow { position: self.main_rows.len(), row });
        if self.details.len() > MAX_DETAILS {
            self.details.pop_front();
        }
    }

    pub fn add_violation(&mut self, violation: &Violation) {
        let row = Row::new(violation.at, Place::Broken(violation.invariant), &violation.saw);
        self.main_rows.push(Row { source_node: violation.node, ..row });
    }

    /// Takes all rows, in order, and replaces message aliases with canonical names.
    pub fn finish(&mut self) -> Vec<Row> {
        let mut details = std::mem::take(&mut self.details).into_iter().peekable();
        let mut rows = Vec::new();
        for (index, mut row) in std::mem::take(&mut self.main_rows).into_iter().enumerate() {
            while let Some(detail) = details.next_if(|detail| detail.position <= index) {
                rows.push(detail.row);
            }
            if self.handshakes.rows.contains(&index) && row.messages.is_empty() {
                row.role = Role::Detail;
            }
            rows.push(row);
        }
        rows.extend(details.map(|detail| detail.row));
        for row in &mut rows {
            let renamed = self.names.rename(row.source_node, &row.text);
            row.text = renamed.text;
            row.messages.extend(renamed.messages);
        }
        rows
    }
}
