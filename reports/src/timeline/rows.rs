//! Converts each event of a run to a row of a sequence diagram.
//!
//! [`Rows`] receives each event as a [`Line`] and chooses a [`Caption`] for it, which gives the row its
//! place, text and [`Role`]. An event without a caption becomes a *detail*, a row that is hidden by default.
//!
//! A [`Place`] is a node's column, an arrow between two columns, or the whole width. `Place::Broken` is the
//! row of a violated invariant. An *alias* is another name by which a node's code refers to a message.
//! `spaced` turns an id into words.

use super::caption::{Caption, Describer, SequenceNumbers, copy_suffix, event_text, spaced};
use super::names::MessageNames;
use crate::sequence_diagram::{Mark, Place, Step};
use groundhog_engine::host::observe::{CommitEvent, RecordName};
use groundhog_sim::ledger::event::{DiagramStep, Event, LastStep};
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::{DiskOperation, Fault, FaultKind, Plan};
use groundhog_sim::units::{FaultId, FrameNumber, Life, MessageId, NodeId, REPLAYED, SimTime};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The number of most recent details that are kept.
const MAX_DETAILS: usize = 2_000;

/// The kind of event that reports an external program's file operation.
const SYSTEM_CALL: &str = "call";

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
    /// The messages that the text names. Set by [`Rows::finish`].
    pub messages: BTreeSet<MessageId>,
    /// Whether the event passed the user's filter. If not, the row is only counted as omitted.
    pub matches_filter: bool,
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
            matches_filter: true,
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
#[derive(Default)]
pub struct Rows {
    /// All rows except details.
    main_rows: Vec<Row>,
    /// The most recent details.
    details: VecDeque<DetailRow>,
    pub names: MessageNames,
    /// What the records of the nodes' stores hold, as far as captions have stated it.
    pub records: BTreeMap<RecordName, String>,
    /// The message that an attacker replayed, by time in microseconds and node.
    pub replays: BTreeMap<(u64, NodeId), MessageId>,
    /// The column and the label of each planned fault.
    fault_labels: BTreeMap<FaultId, (NodeId, String)>,
    sequence_numbers: SequenceNumbers,
    /// The protection's function for captioning its own events.
    describer: Option<Describer>,
    frames: BTreeMap<FrameNumber, Frame>,
    /// The messages that a node has acted on.
    dispatched: BTreeSet<MessageId>,
    /// Whether the protection is an external program. Its system calls are events of their own, which its
    /// disk operations only repeat.
    is_external: bool,
    /// The node whose disk holds the state of all others.
    pub server: Option<NodeId>,
    has_faults: bool,
    /// The number of main rows when each node became ready in its first boot.
    rows_before_ready: BTreeMap<NodeId, usize>,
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
        // `dispatched` returns the message that the event acts on, if any.
        self.dispatched.extend(line.event.dispatched());
        if let Event::Ready { node, life: FIRST_BOOT } = *line.event {
            self.rows_before_ready.insert(node, self.main_rows.len());
        }
        let as_detail = || Caption::verbatim(line, Mark::Plain).with_role(Role::Detail);
        let caption = self.caption(line).unwrap_or_else(as_detail);
        self.records.extend(caption.record);
        let row = Row::new(line.at, caption.place, &caption.text);
        let row =
            Row { role: caption.role.unwrap_or(row.role), source_node: line.node, matches_filter, ..row };
        if row.role == Role::Detail {
            self.details.push_back(DetailRow { position: self.main_rows.len(), row });
            self.details.drain(..self.details.len().saturating_sub(MAX_DETAILS));
        } else {
            self.main_rows.push(row);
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
            // Disk operations before a node is first ready only create its empty store, which is routine.
            let ready_index = row.source_node.and_then(|node| self.rows_before_ready.get(&node));
            if row.role == Role::Disk && ready_index.is_some_and(|ready_index| index < *ready_index) {
                row.role = Role::Detail;
            }
            rows.push(row);
        }
        rows.extend(details.map(|detail| detail.row));
        for row in &mut rows {
            let renamed = self.names.rename(row.source_node, &row.text);
            row.text = renamed.text;
            row.messages = renamed.messages;
        }
        rows
    }

    /// Chooses the caption of any event, or returns `None` if the event is a detail.
    fn caption(&mut self, line: &Line<'_>) -> Option<Caption> {
        // `Seen` is an event observed outside the engine, and `Engine` is one that the engine reports.
        match (line.event, self.describer) {
            (Event::Seen { .. }, _) if self.is_external && line.event.word() == SYSTEM_CALL => {
                Some(Caption::new(line, Mark::Plain, line.description().to_owned()).with_role(Role::Disk))
            }
            (Event::Seen { event }, _)
                if self.server.is_some()
                    && let Some(step) = event.diagram_step() =>
            {
                server_caption(line, step)
            }
            (Event::Engine { .. } | Event::Seen { .. }, Some(describe)) => {
                describe(line, &mut self.sequence_numbers)
            }
            (Event::Commit { life: boot, event, .. }, _) => commit_caption(line, *boot, event),
            (event, _) => self.simulator_caption(line, event),
        }
    }

    /// The caption of an event of the simulator itself: boots, crashes, faults, frames and disk operations.
    fn simulator_caption(&mut self, line: &Line<'_>, event: &Event<'_>) -> Option<Caption> {
        match *event {
            Event::DiskAnswered { .. } => self.disk_caption(line),
            // These are routine. `Intended` is the workload's decision to send a message.
            Event::Booted { life: FIRST_BOOT, .. } | Event::Ready { .. } | Event::Intended { .. } => None,
            Event::Booted { life: boot, .. } => {
                Some(Caption::new(line, Mark::Boot, format!("starts boot {}", boot.0)))
            }
            Event::Died { death: crash_kind, during: last_commit_step, .. } => {
                let suffix = match last_commit_step {
                    None => String::new(),
                    // Batches are numbered from 1, so 0 means that there is no batch to name.
                    Some(LastStep(step, batch, _)) if batch.0 == 0 => format!("; {}", spaced(step.id())),
                    Some(LastStep(step, batch, _)) => format!("; batch {}: {}", batch.0, spaced(step.id())),
                };
                Some(Caption::new(line, Mark::Death, format!("{}{suffix}", spaced(crash_kind.id()))))
            }
            Event::PowerLost { kept, lost, .. } => {
                let text = format!("{lost} of {} unflushed changes lost", kept + lost);
                Some(Caption::new(line, Mark::Plain, text).with_role(Role::Landmark))
            }
            Event::Quiesced if !self.has_faults => None,
            Event::Quiesced => Some(Caption::new(line, Mark::Plain, "all faults have ended".to_owned())),
            Event::FaultBegan { fault } => self.fault_caption(fault, "begins"),
            Event::FaultEnded { fault } => self.fault_caption(fault, "ends"),
            Event::ReplayMissed { .. } => Some(Caption::new(
                line,
                Mark::Plain,
                format!("attacker sends nothing: {}", line.description()),
            )),
            Event::ClockSet { .. } => Some(Caption::verbatim(line, Mark::Fault)),
            Event::OpenFailed { .. } | Event::Panicked { .. } => {
                Some(Caption::verbatim(line, Mark::Wrong).with_role(Role::Landmark))
            }
            Event::NotSent { message, cause, .. } => {
                let outcome =
                    if self.dispatched.contains(&message) { "is not sent again" } else { "is not sent" };
                Some(Caption::new(line, Mark::Plain, format!("{message} {outcome}: {}", spaced(cause.id()))))
            }
            Event::FrameSent { frame, message, copy, from, to, .. } => {
                let message = message.or_else(|| self.replayed_message(line, from));
                let label = match message {
                    Some(message) => format!("{message}{}", copy_suffix(copy)),
                    None => "a frame".to_owned(),
                };
                let sender = if copy == REPLAYED { "attacker sends" } else { "sends" };
                let text = format!("{sender} {label} to n{}", to.0);
                self.frames.insert(frame, Frame { from, to, message, label, has_arrived: false });
                // Copy 0 is the original, for which the arrow of its delivery is enough.
                (copy > 0).then(|| Caption::new(line, Mark::Plain, text))
            }
            Event::FrameDelivered { frame, duplicate, .. } => {
                let frame = self.frames.get_mut(&frame)?;
                frame.has_arrived = true;
                let text = frame.label.clone() + if duplicate { " again" } else { "" };
                Some(Caption::at(Place::Between(frame.from, frame.to), text))
            }
            Event::FrameLost { frame, cause, .. } => self.lost_frame_caption(frame, &spaced(cause.id())),
            _ => Some(Caption::verbatim(line, Mark::Plain)),
        }
    }

    /// Finds the message that an attacker's frame replays, from the names in the event's text, and records
    /// it.
    fn replayed_message(&mut self, line: &Line<'_>, attacker: NodeId) -> Option<MessageId> {
        let message = self.names.rename(None, line.description()).messages.pop_first()?;
        self.replays.insert((line.at.as_us(), attacker), message);
        Some(message)
    }

    fn lost_frame_caption(&self, frame: FrameNumber, cause: &str) -> Option<Caption> {
        let Frame { from, to, message, label, has_arrived } = self.frames.get(&frame)?;
        let is_dispatched = message.is_some_and(|message| self.dispatched.contains(&message));
        let (node, text) = match (has_arrived, is_dispatched) {
            // The message was acted on, so losing the receiver's copy of the frame does not matter.
            (true, true) => return None,
            (true, false) => (to, format!("{label} lost: {cause}")),
            (false, true) => (from, format!("a frame with {label} does not reach n{}: {cause}", to.0)),
            (false, false) => (from, format!("{label} to n{} lost: {cause}", to.0)),
        };
        Some(Caption::at(Place::At(*node, Mark::Plain), text))
    }

    /// Shows an operation that a fault struck, and otherwise only one that writes or flushes data.
    fn disk_caption(&self, line: &Line<'_>) -> Option<Caption> {
        use DiskOperation::{CreateDirectory, Length, List, LockDirectory, Open, Read};
        let Event::DiskAnswered { number, operation, error, injected, .. } = *line.event else { return None };
        let description = line.description();
        // Drop the operation's number and shorten its paths.
        let text = description.strip_prefix(&format!("op {number} ")).unwrap_or(description);
        let text = text.split(' ').map(short_path).collect::<Vec<_>>().join(" ");
        if injected {
            Some(Caption::new(line, Mark::Fault, text).with_role(Role::Step))
        } else if self.is_external
            || matches!(operation, CreateDirectory | Length | List | LockDirectory | Open | Read)
        {
            None
        } else {
            let mark = if error.is_some() { Mark::Wrong } else { Mark::Plain };
            Some(Caption::new(line, mark, text).with_role(Role::Disk))
        }
    }

    fn fault_caption(&self, fault: FaultId, begins_or_ends: &str) -> Option<Caption> {
        let (node, label) = self.fault_labels.get(&fault)?;
        Some(Caption::at(Place::At(*node, Mark::Fault), format!("fault {begins_or_ends}: {label}")))
    }
}

/// The caption of an event in a run whose nodes share a server.
fn server_caption(line: &Line<'_>, step: DiagramStep<'_>) -> Option<Caption> {
    match step {
        DiagramStep::Arrow { from, label } => {
            Some(Caption::at(Place::Between(from, line.node?), label.to_owned()))
        }
        DiagramStep::Fault => Some(Caption::verbatim(line, Mark::Fault).with_role(Role::Step)),
        _ => None,
    }
}

/// Keeps only the last component of a deep path, because a column is narrow. The event listing has all of it.
fn short_path(word: &str) -> String {
    match word.rsplit_once('/') {
        Some((directory, name)) if directory.contains('/') => format!(".../{name}"),
        _ => word.to_owned(),
    }
}

/// The caption of an event of the group commit, which writes a node's records to its store in batches.
fn commit_caption(line: &Line<'_>, boot: Life, event: &CommitEvent<'_>) -> Option<Caption> {
    match *event {
        CommitEvent::BatchDurable { batch } => {
            Some(Caption::new(line, Mark::Plain, format!("reports batch {} durable", batch.0)))
        }
        // Every node opens an empty store at its first boot.
        CommitEvent::Opened { restored: 0, unrestorable: 0, .. } if boot == FIRST_BOOT => None,
        CommitEvent::Opened { .. } => {
            Some(Caption::new(line, Mark::Plain, event_text(line)).with_role(Role::Landmark))
        }
        CommitEvent::BatchFailed { .. } | CommitEvent::LoadFailed { .. } => {
            Some(Caption::verbatim(line, Mark::Wrong))
        }
        _ => None,
    }
}
