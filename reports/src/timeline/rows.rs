//! Converts events to diagram rows. Similar events are merged, and disk operations are only counted.

use super::caption::{Caption, Describer, Message, SequenceNumbers, plain, spaced};
use super::listing::abbreviated;
use crate::story::{Mark, Place, Step};
use groundhog_engine::host::observe::CommitEvent;
use groundhog_sim::ledger::event::{Event, LastStep};
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::{Fault, FaultKind, Plan};
use groundhog_sim::units::{FaultId, FrameNumber, Life, NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};

/// Similar rows are merged within this time and within `NEAR` rows.
const TOGETHER_NS: u64 = 500_000;
const NEAR: usize = 8;

/// One event, or several similar ones.
#[derive(Clone, Debug)]
pub struct Row {
    /// The time of the first event.
    pub at: SimTime,
    /// The time of the last event.
    until: SimTime,
    pub events: u64,
    pub place: Place,
    /// A template in which `#` stands for the sequence numbers.
    text: String,
    numbers: Vec<u64>,
    pub shown: bool,
}

impl Row {
    pub fn new(at: SimTime, place: Place, text: &str) -> Self {
        Self { at, until: at, events: 1, place, text: text.to_owned(), numbers: Vec::new(), shown: true }
    }

    /// The text with its sequence numbers: `control#0-3,5`.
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

/// A frame on its way, or lost with the node that it had reached.
#[derive(Clone, Copy, Debug)]
struct Frame {
    from: NodeId,
    to: NodeId,
    message: Message,
    arrived: bool,
}

/// The column and the label of a fault. A crash has none, because its own event shows it.
fn fault_label(plan: &Plan, fault: &Fault) -> Option<(NodeId, String)> {
    let description = plan.told(fault);
    match (&fault.kind, &fault.kind.nodes()[..]) {
        (FaultKind::Crash { .. }, _) | (_, []) => None,
        (_, [node]) => Some((*node, spaced(description.kind) + &description.detail)),
        (_, [node, ..]) => Some((*node, description.label())),
    }
}

#[derive(Default)]
pub struct Rows {
    pub all: Vec<Row>,
    faults: BTreeMap<FaultId, (NodeId, String)>,
    numbers: SequenceNumbers,
    describer: Option<Describer>,
    frames: BTreeMap<FrameNumber, Frame>,
    /// Each node's disk operations since they were last reported.
    operations: BTreeMap<NodeId, u64>,
}

impl Rows {
    pub fn new(plan: &Plan, describer: Option<Describer>) -> Self {
        let faults = plan.faults.iter().filter_map(|fault| Some((fault.id, fault_label(plan, fault)?)));
        Self { faults: faults.collect(), describer, ..Self::default() }
    }

    /// Adds the next event. If it is not `shown`, it only updates the state that later rows need.
    pub fn take(&mut self, line: &Line<'_>, shown: bool) {
        let caption = match (line.event, self.describer) {
            (Event::Engine { .. } | Event::Seen { .. }, Some(describe)) => describe(line, &mut self.numbers),
            (Event::Commit { node, life, event }, _) => self.commit(line, *node, *life, event),
            (event, _) => self.world(line, event),
        };
        if let Some(Caption { place, number, text }) = caption {
            self.push(line.at, place, number, text, shown);
        }
    }

    pub fn broken(&mut self, violation: &Violation) {
        self.push(violation.at, Place::Broken(violation.invariant), None, abbreviated(&violation.saw), true);
    }

    fn world(&mut self, line: &Line<'_>, event: &Event<'_>) -> Option<Caption> {
        match *event {
            Event::DiskAnswered { node, injected: false, .. } => {
                *self.operations.entry(node).or_default() += 1;
                None
            }
            Event::Booted { life: Life(0), .. } | Event::Ready { .. } | Event::Intended { .. } => None,
            Event::Booted { life, .. } => {
                Some(Caption::new(line, Mark::Boot, format!("boots, incarnation {}", life.0)))
            }
            Event::Died { node, death, during, .. } => {
                let step = during.map_or_else(String::new, |LastStep(step, batch, _)| match batch.0 {
                    0 => format!("; {}", spaced(step.id())),
                    batch => format!("; batch {batch}: {}", spaced(step.id())),
                });
                Some(Caption::new(
                    line,
                    Mark::Death,
                    format!("{}{step}{}", spaced(death.id()), self.take_disk_operations(node)),
                ))
            }
            Event::PowerLost { kept, lost, .. } => Some(Caption::new(
                line,
                Mark::Plain,
                format!("{lost} of {} unflushed changes lost", kept + lost),
            )),
            Event::Quiesced => Some(Caption::new(line, Mark::Plain, "all faults have ended".to_owned())),
            Event::FaultBegan { fault } => self.fault(fault, "begins"),
            Event::FaultEnded { fault } => self.fault(fault, "ends"),
            Event::ClockSet { .. } | Event::DiskAnswered { .. } => Some(Caption::verbatim(line, Mark::Fault)),
            Event::OpenFailed { .. } | Event::Panicked { .. } => Some(Caption::verbatim(line, Mark::Wrong)),
            Event::FrameSent { frame, message, copy, from, to, .. } => {
                let number = message.and_then(|message| self.numbers.get(&message).copied());
                let sent = Message::new(line, number, copy);
                self.frames.insert(frame, Frame { from, to, message: sent, arrived: false });
                let who = if message.is_none() { "attacker sends " } else { "sends " };
                // The signing event already shows the first copy.
                if copy > 0 {
                    Some(Caption::of_message(from, sent, who, &format!(" to n{}", to.0)))
                } else {
                    None
                }
            }
            Event::FrameDelivered { frame, duplicate, .. } => {
                let frame = self.frames.get_mut(&frame)?;
                frame.arrived = true;
                let Frame { from, to, message, .. } = *frame;
                // An arrow shows where it comes from.
                let name = message.name(from) + if duplicate { " again" } else { "" };
                Some(Caption { place: Place::Between(from, to), number: message.number, text: name })
            }
            Event::FrameLost { frame, cause, .. } => {
                let Frame { from, to, message, arrived } = *self.frames.get(&frame)?;
                let (node, to) = if arrived { (to, String::new()) } else { (from, format!(" to n{}", to.0)) };
                Some(Caption::of_message(node, message, "", &format!("{to} lost: {}", spaced(cause.id()))))
            }
            _ => Some(Caption::verbatim(line, Mark::Plain)),
        }
    }

    fn fault(&self, fault: FaultId, what: &str) -> Option<Caption> {
        let (node, label) = self.faults.get(&fault)?;
        Some(Caption {
            place: Place::At(*node, Mark::Fault),
            number: None,
            text: format!("fault {what}: {label}"),
        })
    }

    fn commit(
        &mut self,
        line: &Line<'_>,
        node: NodeId,
        life: Life,
        event: &CommitEvent<'_>,
    ) -> Option<Caption> {
        match *event {
            CommitEvent::BatchDurable { batch } => Some(Caption::new(
                line,
                Mark::Plain,
                format!("batch {} durable{}", batch.0, self.take_disk_operations(node)),
            )),
            CommitEvent::Opened { restored, unrestorable, .. } => {
                let operations = self.take_disk_operations(node);
                // Every node opens an empty store at its first boot.
                let is_new = life == Life(0) && restored == 0 && unrestorable == 0;
                if is_new { None } else { Some(Caption::new(line, Mark::Plain, plain(line) + &operations)) }
            }
            CommitEvent::BatchFailed { .. } => {
                Some(Caption::new(line, Mark::Wrong, plain(line) + &self.take_disk_operations(node)))
            }
            CommitEvent::LoadFailed { .. } => Some(Caption::verbatim(line, Mark::Wrong)),
            _ => None,
        }
    }

    fn take_disk_operations(&mut self, node: NodeId) -> String {
        match self.operations.remove(&node).unwrap_or(0) {
            0 => String::new(),
            1 => " (1 disk op)".to_owned(),
            operations => format!(" ({operations} disk ops)"),
        }
    }

    /// Adds a row, or merges it into a similar one, so that a burst takes one line.
    fn push(&mut self, at: SimTime, place: Place, number: Option<u64>, text: String, shown: bool) {
        let near = self.all.iter_mut().rev().take(NEAR);
        // Never merge across a crash, boot, fault or violation.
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
}
