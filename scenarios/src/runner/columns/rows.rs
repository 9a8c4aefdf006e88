//! A run's events as the rows of a picture.
//!
//! Promise: it reads lines of a timeline in their order and runs nothing. What it has no words of its own for stands as the
//! timeline says it; the disk's work is told as a number with what comes of it.

use super::abbreviated;
use groundhog_engine::host::observe::CommitEvent;
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_reports::{Mark, Place, Step};
use groundhog_sim::ledger::event::LastStep;
use groundhog_sim::ledger::onlooker::Line;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::{Fault, FaultKind, Plan};
use groundhog_sim::streams::event::{Event, Report, Seen, World};
use groundhog_sim::streams::passing::{Answer, Transaction};
use groundhog_sim::units::{FaultId, FrameNumber, Life, MessageId, NodeId, SimTime};
use groundhog_sim::world::network::REPLAYED;
use std::collections::{BTreeMap, BTreeSet};

/// How far apart two like rows may be to be told as one, in nanoseconds, and how many may stand between them.
const TOGETHER_NS: u64 = 500_000;
const NEAR: usize = 8;

/// One thing that happened, or several alike.
#[derive(Clone, Debug)]
pub struct Row {
    /// When: of several events the first.
    pub at: SimTime,
    /// When the last did.
    until: SimTime,
    /// How many events it tells.
    pub events: u64,
    /// Where it stands.
    pub place: Place,
    /// What is said, with `#` for the numbers of the messages.
    text: String,
    /// The messages' places in their stream.
    numbers: Vec<u64>,
    /// Whether it is to be looked at.
    pub shown: bool,
}

impl Row {
    /// One event of no message.
    pub fn new(at: SimTime, place: Place, text: &str) -> Self {
        Self { at, until: at, events: 1, place, text: text.to_owned(), numbers: Vec::new(), shown: true }
    }

    /// In a few words: `control#0-3,5`.
    pub fn words(&self) -> String {
        let mut ranges: Vec<(u64, u64)> = Vec::new();
        for number in &self.numbers {
            match ranges.last_mut() {
                Some((_, last)) if last.checked_add(1) == Some(*number) => *last = *number,
                Some((_, last)) if last == number => {}
                _ => ranges.push((*number, *number)),
            }
        }
        let range = |(first, last): &(u64, u64)| {
            if first == last { first.to_string() } else { format!("{first}-{last}") }
        };
        let ranges: Vec<String> = ranges.iter().map(range).collect();
        self.text.replacen('#', &format!("#{}", ranges.join(",")), usize::from(!ranges.is_empty()))
    }

    /// As a step of a story.
    pub fn step(&self, down: &BTreeSet<NodeId>, passed: u64) -> Step {
        Step { at: self.at, place: self.place, words: self.words(), down: down.clone(), passed }
    }

    /// The nodes in whose columns it stands.
    pub fn nodes(&self) -> Vec<NodeId> {
        match self.place {
            Place::At(node, _) => vec![node],
            Place::Between(from, to) => vec![from, to],
            Place::Across | Place::Broken(_) => Vec::new(),
        }
    }
}

/// The rows that are `chosen` as steps, and how many events come after the last of them.
pub fn steps(rows: &[Row], chosen: impl Fn(usize) -> bool) -> (Vec<Step>, u64) {
    let (mut steps, mut down, mut passed) = (Vec::new(), BTreeSet::new(), 0);
    for (place, row) in rows.iter().enumerate() {
        if chosen(place) {
            steps.push(row.step(&down, std::mem::take(&mut passed)));
        } else {
            passed += row.events;
        }
        match row.place {
            Place::At(node, Mark::Death) => _ = down.insert(node),
            Place::At(node, Mark::Boot) => _ = down.remove(&node),
            _ => {}
        }
    }
    (steps, passed)
}

/// A message, as far as an event tells it.
#[derive(Clone, Copy, Debug)]
struct Message {
    /// Whose it is, and its lane.
    stream: Option<(NodeId, &'static str)>,
    number: Option<u64>,
    copy: u32,
}

impl Message {
    /// `control#`, and its origin before that where it is not this node.
    fn name(&self, at: NodeId) -> String {
        let name = match self.stream {
            None => "a message".to_owned(),
            Some((origin, lane)) if origin == at => lane.to_owned(),
            Some((origin, lane)) => format!("n{} {lane}", origin.0),
        };
        let number = if self.number.is_some() { "#" } else { "" };
        match self.copy {
            0 => format!("{name}{number}"),
            REPLAYED => format!("{name}{number} replayed"),
            copy => format!("{name}{number} copy {copy}"),
        }
    }
}

/// The traffic that an event is about: whose it is, and its lane.
fn stream(line: &Line<'_>) -> Option<(NodeId, &'static str)> {
    line.subjects.first().map(|subject| (subject.origin, line.lane(subject)))
}

/// A frame on its way, or lost with the node that it had reached.
#[derive(Clone, Copy, Debug)]
struct Frame {
    from: NodeId,
    to: NodeId,
    message: Message,
    arrived: bool,
}

/// Where an event stands, the message's place in its stream, and what is said; `None` of what is told by what comes of it.
type Told = Option<(Place, Option<u64>, String)>;

/// Something that happens at the event's node.
fn here(line: &Line<'_>, mark: Mark, text: String) -> Told {
    Some((line.node.map_or(Place::Across, |node| Place::At(node, mark)), None, text))
}

/// Something that becomes of a message at a node.
fn said(node: NodeId, message: Message, before: &str, after: &str) -> Told {
    let text = format!("{before}{}{after}", message.name(node));
    Some((Place::At(node, Mark::Plain), message.number, text))
}

/// Grows event by event.
#[derive(Default)]
pub struct Rows {
    /// In order.
    pub all: Vec<Row>,
    /// Each with its label.
    faults: BTreeMap<FaultId, (FaultKind, String)>,
    numbers: BTreeMap<MessageId, u64>,
    frames: BTreeMap<FrameNumber, Frame>,
    /// Disk operations of each node that were not told yet.
    operations: BTreeMap<NodeId, u64>,
}

impl Rows {
    /// Of a run of `plan` that has not begun.
    pub fn new(plan: &Plan) -> Self {
        let labelled = |fault: &Fault| (fault.id, (fault.kind.clone(), plan.told(fault).label()));
        Self { faults: plan.faults.iter().map(labelled).collect(), ..Self::default() }
    }

    /// Takes the next event. One that is not `shown` has no row to look at, and changes those after it as ever.
    pub fn take(&mut self, line: &Line<'_>, shown: bool) {
        let told = match Event::read(line.event) {
            Some(Event::Engine { node, life, event }) => self.engine(line, node, life, &event),
            Some(Event::Seen(event)) => self.seen(line, &event),
            Some(Event::World(event)) => self.world(line, &event),
            // Another protection's.
            None => here(line, Mark::Plain, plain(line)),
        };
        if let Some((place, number, text)) = told {
            self.push(line.at, place, number, text, shown);
        }
    }

    /// An invariant was broken: at the event that was taken last, or when the run was over.
    pub fn broken(&mut self, violation: &Violation) {
        self.push(violation.at, Place::Broken(violation.invariant), None, abbreviated(&violation.saw), true);
    }

    /// What happens to a node as a whole, to all of them, and to frames.
    fn world(&mut self, line: &Line<'_>, event: &World<'_>) -> Told {
        match *event {
            World::DiskAnswered { node, injected: false, .. } => {
                *self.operations.entry(node).or_default() += 1;
                None
            }
            World::Booted { life: Life(0), .. } | World::Ready { .. } | World::Intended { .. } => None,
            World::Booted { life, .. } => here(line, Mark::Boot, format!("boots, life {}", life.0)),
            World::Died { node, death, during, .. } => {
                let step = during.map_or_else(String::new, |LastStep(step, batch, _)| match batch.0 {
                    0 => format!("; {}", spaced(step.id())),
                    batch => format!("; batch {batch}: {}", spaced(step.id())),
                });
                here(line, Mark::Death, format!("{}{step}{}", spaced(death.id()), self.effort(node)))
            }
            World::PowerLost { kept, lost, .. } => {
                here(line, Mark::Plain, format!("{lost} of {} unflushed changes lost", kept + lost))
            }
            World::Quiesced => here(line, Mark::Plain, "all faults have ended".to_owned()),
            World::FaultBegan { fault } => self.fault(fault, "begins"),
            World::FaultEnded { fault } => self.fault(fault, "ends"),
            World::ClockSet { .. } | World::DiskAnswered { .. } => here(line, Mark::Fault, plain(line)),
            World::OpenFailed { .. } | World::Panicked { .. } => here(line, Mark::Wrong, plain(line)),
            World::FrameSent { frame, message, copy, from, to, .. } => {
                let number = message.and_then(|message| self.numbers.get(&message).copied());
                let sent = Message { stream: stream(line), number, copy };
                self.frames.insert(frame, Frame { from, to, message: sent, arrived: false });
                let who = if message.is_none() { "attacker sends " } else { "sends " };
                // Its signature said so of the first copy.
                if copy > 0 { said(from, sent, who, &format!(" to n{}", to.0)) } else { None }
            }
            World::FrameDelivered { frame, duplicate, .. } => {
                let frame = self.frames.get_mut(&frame)?;
                frame.arrived = true;
                let Frame { from, to, message, .. } = *frame;
                // An arrow shows where it comes from.
                let name = message.name(from) + if duplicate { " again" } else { "" };
                Some((Place::Between(from, to), message.number, name))
            }
            World::FrameLost { frame, cause, .. } => {
                let Frame { from, to, message, arrived } = *self.frames.get(&frame)?;
                let (node, to) = if arrived { (to, String::new()) } else { (from, format!(" to n{}", to.0)) };
                said(node, message, "", &format!("{to} lost: {}", spaced(cause.id())))
            }
            _ => here(line, Mark::Plain, plain(line)),
        }
    }

    fn fault(&self, fault: FaultId, what: &str) -> Told {
        let (kind, label) = self.faults.get(&fault)?;
        let (node, label) = match (kind, &kind.nodes()[..]) {
            // The death that follows says so, and the boot.
            (FaultKind::Crash { .. }, _) | (_, []) => return None,
            // Its column says which node it is.
            (_, [node]) => (*node, label.rsplit_once(", ").map_or(&**label, |(label, _)| label)),
            (_, [node, ..]) => (*node, &**label),
        };
        Some((Place::At(node, Mark::Fault), None, format!("fault {what}: {label}")))
    }

    fn engine(&mut self, line: &Line<'_>, node: NodeId, life: Life, event: &Report<'_>) -> Told {
        use EngineEvent::{CustodyStall, LimitMet, LinkLocal, Retired, Transition, Unrestorable};
        match *event {
            Report::Own(Transition {
                decision: Decision::Verdict { verdict, sequence, .. }, staged, ..
            }) => {
                let batch = staged.map_or_else(String::new, |batch| format!(", batch {}", batch.0));
                let message = Message { stream: stream(line), number: Some(sequence.0), copy: 0 };
                said(node, message, "", &format!(": {}{batch}", verdict.id()))
            }
            Report::Own(Transition { decision: Decision::Reserved { lease, .. }, staged, .. }) => {
                here(line, Mark::Plain, format!("reserves up to #{lease} in batch {}", staged?.0))
            }
            Report::Commit(CommitEvent::BatchDurable { batch }) => {
                here(line, Mark::Plain, format!("batch {} durable{}", batch.0, self.effort(node)))
            }
            Report::Commit(CommitEvent::Opened { restored, unrestorable, .. }) => {
                let effort = self.effort(node);
                // Every node opens an empty store in its first life.
                let is_new = (life, restored, unrestorable) == (Life(0), 0, 0);
                if is_new { None } else { here(line, Mark::Plain, plain(line) + &effort) }
            }
            Report::Commit(CommitEvent::BatchFailed { .. }) => {
                here(line, Mark::Wrong, plain(line) + &self.effort(node))
            }
            Report::Own(Unrestorable { .. } | LimitMet { .. })
            | Report::Commit(CommitEvent::LoadFailed { .. }) => here(line, Mark::Wrong, plain(line)),
            Report::Own(Retired { .. } | CustodyStall { .. } | LinkLocal { .. }) => {
                here(line, Mark::Plain, plain(line))
            }
            _ => None,
        }
    }

    /// What becomes of messages.
    fn seen(&mut self, line: &Line<'_>, event: &Seen) -> Told {
        let of =
            |one: Transaction, copy| Message { stream: stream(line), number: Some(one.sequence.0), copy };
        match *event {
            Seen::Exposed { message, node, transaction, .. } => {
                self.numbers.insert(message, transaction.sequence.0);
                let to = line.subjects.first().map(|stream| format!(" to n{}", stream.destination.0));
                said(node, of(transaction, 0), "signs ", &to.unwrap_or_default())
            }
            Seen::Dispatched { node, transaction, .. } => said(node, of(transaction, 0), "dispatches ", ""),
            Seen::Answered { node, transaction, passage, answer, .. } => {
                let answer = match answer {
                    // Its decision said so.
                    Answer::Verdict(_) => return None,
                    Answer::Refused(reason) => format!(": refused: {}", spaced(reason)),
                    Answer::FailedBatch => ": failed with its batch".to_owned(),
                    Answer::Unscheduled => ": not started, the node is going down".to_owned(),
                };
                said(node, of(transaction, passage.copy), "", &answer)
            }
            Seen::ReserveAnswered { refusal: None, .. }
            | Seen::ConnectionAdmitted { .. }
            | Seen::ConnectionRetired { .. }
            | Seen::Arrived { .. }
            | Seen::Handled { .. } => None,
            _ => here(line, Mark::Plain, plain(line)),
        }
    }

    /// Disk operations that were not told yet, in brackets.
    fn effort(&mut self, node: NodeId) -> String {
        match self.operations.remove(&node).unwrap_or(0) {
            0 => String::new(),
            1 => " (1 disk op)".to_owned(),
            operations => format!(" ({operations} disk ops)"),
        }
    }

    /// Rows that say the same of neighbouring messages are one: forty messages of a burst make one line, and not forty.
    fn push(&mut self, at: SimTime, place: Place, number: Option<u64>, text: String, shown: bool) {
        let near = self.all.iter_mut().rev().take(NEAR);
        // Nothing is told across a death, a boot, a fault or a broken invariant.
        let mut near =
            near.take_while(|row| matches!(row.place, Place::At(_, Mark::Plain) | Place::Between(..)));
        let alike = |row: &&mut Row| {
            let is_near = at.0.saturating_sub(row.until.0) <= TOGETHER_NS;
            number.is_some() && is_near && (row.place, &row.text, row.shown) == (place, &text, shown)
        };
        if let Some(row) = near.find(alike) {
            row.until = at;
            row.events += 1;
            row.numbers.extend(number);
            return;
        }
        self.all.push(Row { numbers: number.into_iter().collect(), shown, ..Row::new(at, place, &text) });
    }
}

/// What happened, as the timeline says it after time and place.
fn plain(line: &Line<'_>) -> String {
    format!("{} {}", spaced(line.event.word()), what(line))
}

/// What happened, as the timeline says it after time, place and kind.
pub fn what<'l>(line: &Line<'l>) -> &'l str {
    line.text.split_once(line.event.word()).map_or("", |(_, what)| what.trim())
}

/// An id in words.
fn spaced(id: &str) -> String {
    id.replace('-', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What the rows say that these make, each at a time in microseconds.
    fn said(pushed: &[(u64, Place, u64, &str)]) -> Vec<String> {
        let mut rows = Rows::default();
        for (us, place, number, text) in pushed {
            rows.push(SimTime::from_us(*us), *place, Some(*number), (*text).to_owned(), true);
        }
        rows.all.iter().map(Row::words).collect()
    }

    #[test]
    fn like_rows_of_neighbouring_messages_are_one_unless_something_stands_between() {
        let (from, to) = (NodeId(0), NodeId(3));
        let travels = |us, number| (us, Place::Between(from, to), number, "app#");
        assert_eq!(said(&[travels(1, 1), travels(2, 2), travels(3, 9), travels(4, 0)]), ["app#1-2,9,0"]);
        let works = (1, Place::At(to, Mark::Plain), 1, "takes app#");
        assert_eq!(said(&[travels(1, 1), works, travels(2, 2)]), ["app#1-2", "takes app#1"]);
        let dies = (1, Place::At(to, Mark::Death), 1, "dies");
        assert_eq!(said(&[travels(1, 1), dies, travels(2, 2)]).len(), 3);
        assert_eq!(said(&[travels(1, 1), travels(900, 2)]).len(), 2);
    }

    #[test]
    fn a_message_is_named_by_what_does_not_go_without_saying() {
        let message = Message { stream: Some((NodeId(1), "control")), number: Some(4), copy: 0 };
        assert_eq!(
            (message.name(NodeId(1)), message.name(NodeId(2))),
            ("control#".into(), "n1 control#".into())
        );
        let replayed = Message { copy: REPLAYED, number: None, ..message };
        assert_eq!(replayed.name(NodeId(2)), "n1 control replayed");
    }
}
