//! Selects the events of one message: those that name it, its batches, and the restarts of its nodes.

use super::listing::{event_line, violation_lines};
use super::names::MessageNames;
use crate::format::counted;
use crate::messages::sentence;
use crate::stages::describe_waits;
use crate::text::wrapped;
use groundhog_core::figures::Span;
use groundhog_core::ledger::event::Event;
use groundhog_core::ledger::observer::Line;
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use groundhog_core::program::NodeEvent;
use groundhog_core::units::{MessageId, NodeId, REPLAYED, SimTime};
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::observe::{BatchNumber, Step};
use groundhog_engine::streams::events::EngineEvent;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// An abridged list keeps this many entries at each end.
const ENTRIES_PER_END: usize = 30;

/// Collects the lines of one message from the timeline of a run.
pub struct MessageStory {
    message: MessageId,
    names: MessageNames,
    width: usize,
    /// From its offer to its outcome.
    lifetime: RangeInclusive<SimTime>,
    /// Its sender, its receiver and its relays so far.
    nodes: BTreeSet<NodeId>,
    /// The nodes that have named no other message since this one, with the time at which they named it.
    named_at: BTreeMap<NodeId, SimTime>,
    /// A line with a shared name, which is the message's if the next line of its instant is.
    undecided: Option<(SimTime, String)>,
    /// The unfinished batch that it has joined.
    batch: Option<(NodeId, BatchNumber)>,
    /// The node that has its latest copy.
    holder: Option<NodeId>,
    /// Whether the first copy to be acted on was an attacker's.
    is_delivered_by_replay: Option<bool>,
    lines: Vec<String>,
    /// If it was acted on twice, the crashes since its outcome that no line of the message has followed yet.
    later_crashes: Option<Vec<String>>,
}

impl MessageStory {
    /// `record` and `names` come from an earlier run of the same plan.
    pub fn new(record: &MessageRecord, names: MessageNames, width: usize) -> Self {
        Self {
            message: record.message,
            names,
            width,
            lifetime: record.offered_at..=record.ended_at,
            nodes: [record.from, record.to].into(),
            named_at: BTreeMap::new(),
            undecided: None,
            batch: None,
            holder: Some(record.from),
            is_delivered_by_replay: None,
            lines: Vec::new(),
            later_crashes: (record.times_acted > 1).then(Vec::new),
        }
    }

    /// Reads the next line.
    pub fn take(&mut self, line: &Line<'_>) {
        if line.at < *self.lifetime.start() {
            return;
        }
        let undecided = self.undecided.take().filter(|(at, _)| *at == line.at);
        let is_own = self.is_own(line);
        if is_own {
            self.lines.extend(self.later_crashes.iter_mut().flat_map(std::mem::take));
            self.lines.extend(undecided.map(|(_, text)| text));
            self.nodes.extend(line.node);
            self.follow_copy(line.event);
        }
        if (is_own || self.affects_message(line)) && line.alias().is_none() {
            self.lines.push(self.format(line));
        } else if matches!(line.event, Event::Died { node, .. } if self.nodes.contains(node)) {
            let text = self.format(line);
            if let Some(crashes) = &mut self.later_crashes {
                crashes.push(text);
            }
        }
    }

    fn follow_copy(&mut self, event: &Event<'_>) {
        match (*event, event.seen()) {
            (Event::FrameDelivered { to, .. }, _) => self.holder = Some(to),
            (_, Some(NodeEvent::Acted { copy, .. })) => {
                _ = self.is_delivered_by_replay.get_or_insert(copy == REPLAYED)
            }
            (Event::FrameSent { .. } | Event::NotSent { .. }, _) | (_, Some(NodeEvent::Refused { .. })) => {
                self.holder = None;
            }
            (Event::Seen { event }, _) if event.is_refusal() => self.holder = None,
            _ => {}
        }
    }

    fn format(&self, line: &Line<'_>) -> String {
        let mut text = event_line(&line.head(), &self.names.description(line), self.width) + "\n";
        for violation in line.broken {
            text += &violation_lines(&self.names.violation(violation), self.width, /* colour */ false);
        }
        text
    }

    /// Whether the line names the message.
    fn is_own(&mut self, line: &Line<'_>) -> bool {
        let is_own = match *line.event {
            Event::Seen { event } if !event.mentioned().is_empty() => {
                event.mentioned().contains(&self.message)
            }
            _ => {
                let named = self.names.most_specific(line);
                if named.is_empty() {
                    return false;
                }
                // A name that several messages share stands for the one that its node is working on.
                let is_current = line.node.is_none_or(|node| self.named_at.contains_key(&node));
                let is_certain = named.len() == 1 || is_current;
                if named.contains(&self.message) && !is_certain {
                    self.undecided = Some((line.at, self.format(line)));
                }
                named.contains(&self.message) && is_certain
            }
        };
        match line.node {
            Some(node) if is_own => _ = self.named_at.insert(node, line.at),
            Some(node) => _ = self.named_at.remove(&node),
            None => {}
        }
        is_own
    }

    /// Follows the message's batch. Returns whether the line is about that, or about trouble at one of its nodes.
    fn affects_message(&mut self, line: &Line<'_>) -> bool {
        let Some(node) = line.node else { return false };
        let is_in_flight = self.lifetime.contains(&line.at);
        let is_here = is_in_flight && self.holder == Some(node);
        match *line.event {
            Event::Commit { event, .. } => match event {
                CommitEvent::Step { step: Step::Gathering, batch, .. }
                    if self.named_at.get(&node) == Some(&line.at) =>
                {
                    self.batch = Some((node, batch));
                    false
                }
                CommitEvent::BatchClosed { batch, .. } => self.batch == Some((node, batch)),
                CommitEvent::BatchDurable { batch } => {
                    self.batch.take_if(|own| *own == (node, batch)).is_some()
                }
                // A failure also undoes the next batch.
                CommitEvent::BatchFailed { .. } => {
                    self.batch.take_if(|(at, _)| *at == node).is_some() || is_here
                }
                _ => false,
            },
            Event::Engine { .. } => {
                matches!(line.event.reported(), Some((_, EngineEvent::LimitMet { .. })))
                    && self.named_at.get(&node) == Some(&line.at)
            }
            Event::DiskAnswered { error: Some(_), .. } => is_here,
            Event::Died { .. } | Event::OpenFailed { .. } | Event::Ready { .. } => {
                self.batch.take_if(|(at, _)| *at == node);
                is_in_flight && self.nodes.contains(&node)
            }
            _ => false,
        }
    }

    /// The names of the message, its events, and the faults that it met.
    pub fn listing(&self, log: &MessageLog, record: &MessageRecord, is_abridged: bool) -> String {
        let aliases = Vec::from_iter(self.names.aliases(self.message)).join(" and ");
        let also = if aliases.is_empty() { aliases } else { format!(", also known as {aliases}") };
        let mut text = wrapped(&format!("Message {} ({}){also}", self.message, record.class), self.width, 0);
        text += &format!("\n\n{}", join(&self.lines, "event", is_abridged));
        let line = |fault: &String| format!("  {}\n", wrapped(fault, self.width - 2, 4));
        let faults = Vec::from_iter(describe_faults(log, record).iter().map(line));
        if !faults.is_empty() {
            text += &format!("\nFaults at its nodes and links:\n{}", join(&faults, "fault", is_abridged));
        }
        text
    }

    /// One sentence that says what became of the message and why.
    pub fn conclusion(self, log: &MessageLog, record: &MessageRecord) -> String {
        sentence(log, record, &describe_waits(record.stages, self.is_delivered_by_replay == Some(true)))
    }
}

/// The faults that a message met. Those with the same label share an entry.
fn describe_faults(log: &MessageLog, record: &MessageRecord) -> Vec<String> {
    let mut groups: Vec<(Span, u64)> = Vec::new();
    for (index, id) in record.met.iter().enumerate() {
        let (_, span) = log.fault(*id);
        match groups.iter_mut().find(|(group, _)| group.label == span.label) {
            Some((group, times)) => {
                group.from = group.from.min(span.from);
                group.until = group.until.max(span.until);
                *times += u64::from(!record.met[..index].contains(id));
            }
            None => groups.push((span.clone(), 1)),
        }
    }
    groups.sort_by_key(|(span, _)| span.from);
    let describe = |(span, times): &(Span, u64)| {
        let end = if span.until > span.from { format!(" to {}", span.until) } else { String::new() };
        let times = if *times > 1 { format!(" ({times} times)") } else { String::new() };
        format!("{}{end}: {}{times}", span.from, span.label)
    };
    groups.iter().map(describe).collect()
}

fn join(entries: &[String], noun: &str, is_abridged: bool) -> String {
    let omitted = entries.len().saturating_sub(2 * ENTRIES_PER_END);
    if omitted == 0 || !is_abridged {
        return entries.concat();
    }
    let (first, rest) = entries.split_at(ENTRIES_PER_END);
    let gap = format!("... {} not shown; use --all\n", counted(omitted as u64, noun));
    first.concat() + &gap + &rest[omitted..].concat()
}
