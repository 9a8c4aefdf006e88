//! Follows the requests that decide each message, to find the two that accepted the same one.
//!
//! [`Decisions`] records where and when they ran. [`Repetitions`] describes the second packet, and how much
//! the node had accepted in between. That sentence ends the `cause` of a failure. The counts show, for example, whether the replay had fallen
//! out of a window.

use crate::external::boot::event::{ProgramEvent, Step};
use crate::ledger::observer::Line;
use crate::program::prelude::*;
use crate::program::service_events::Response;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::REPLAYED;
use crate::words::{count, counted};
use std::collections::VecDeque;

/// A request in which a node accepted or refused a packet.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub node: NodeId,
    pub asked_at: SimTime,
    pub at: SimTime,
}

/// The requests that a violation is about.
#[derive(Clone, Copy, Debug)]
pub struct Incident {
    pub message: MessageId,
    /// The first acceptance, if the message was accepted twice.
    pub earlier: Option<Decision>,
    /// The decision that violated the invariant.
    pub violating: Decision,
}

impl Incident {
    /// Whether the message was accepted twice by requests that were in progress at the same time.
    pub fn is_overlap(&self) -> bool {
        self.earlier.is_some_and(|earlier| self.violating.asked_at < earlier.at)
    }
}

/// Follows the decisions of all nodes.
#[derive(Default)]
pub struct Decisions {
    /// When each request in progress began, by node and message, oldest first.
    asked: SortedMap<(NodeId, MessageId), VecDeque<SimTime>>,
    /// The acceptances of each message, oldest first.
    accepted: SortedMap<MessageId, Vec<Decision>>,
    /// When the first request for each message began, for an act that follows the response.
    first_asked: SortedMap<MessageId, SimTime>,
    /// For each message, the time until its first act or the first response of a service, whichever came later.
    durations_us: SortedMap<MessageId, u64>,
    responded: SortedSet<MessageId>,
}

impl Decisions {
    /// Records a line. If it is a decision, returns what a violation at this line would be about.
    pub fn record_event(&mut self, line: &Line<'_>) -> Option<Incident> {
        if let Event::Died { node, .. } = *line.event {
            self.asked.retain(|(asked_node, _), _| *asked_node != node);
        }
        if let Some((node, Step::Asked { message, .. })) = ProgramEvent::node_and_step(line.event) {
            self.asked.entry((node, message)).or_default().push_back(line.at);
            self.first_asked.entry(message).or_insert(line.at);
        }
        if let Some(Response { message, .. }) = line.event.seen()
            && self.responded.insert(message)
        {
            self.record_duration(message, line.at);
        }
        let (message, node, is_accepted) = match line.event.seen::<NodeEvent>()? {
            NodeEvent::Acted { message, node, .. } => (message, node, true),
            NodeEvent::Refused { message, node, .. } => (message, node, false),
            _ => return None,
        };
        let asked_at = self.asked.get_mut(&(node, message)).and_then(VecDeque::pop_front);
        let asked_at = asked_at.or(self.first_asked.get(&message).copied())?;
        if is_accepted && !self.accepted.contains_key(&message) {
            self.record_duration(message, line.at);
        }
        let decision = Decision { node, asked_at, at: line.at };
        let mut earlier = None;
        if is_accepted {
            let acceptances = self.accepted.entry(message).or_default();
            // Unless the scope is `group`, only an acceptance by the same node is a violation.
            let by_same_node = acceptances.iter().rfind(|acceptance| acceptance.node == node);
            earlier = by_same_node.or(acceptances.last()).copied();
            acceptances.push(decision);
        }
        Some(Incident { message, earlier, violating: decision })
    }

    fn record_duration(&mut self, message: MessageId, now: SimTime) {
        if let Some(asked_at) = self.first_asked.get(&message) {
            self.durations_us.insert(message, now.as_us() - asked_at.as_us());
        }
    }

    /// The median, because faults prolong some requests.
    pub fn usual_request_us(&self) -> u64 {
        let mut durations_us: Vec<u64> = self.durations_us.values().copied().collect();
        durations_us.sort_unstable();
        durations_us.get(durations_us.len() / 2).copied().unwrap_or(0)
    }
}

/// One acceptance of a message by a node.
#[derive(Clone, Copy)]
struct Acceptance {
    /// 0 for the original, [`REPLAYED`] for a replay, and otherwise the number of the retry.
    copy: u32,
    /// The number of packets that the node had accepted from the message's sender, including this one.
    from_sender: u64,
    /// The same count over all senders.
    from_anyone: u64,
}

/// Follows the acceptances of all nodes.
#[derive(Default)]
pub struct Repetitions {
    /// The sender of each message.
    senders: SortedMap<MessageId, NodeId>,
    /// The messages of which a copy other than the original was sent.
    retried: SortedSet<MessageId>,
    /// The number of accepted packets by receiver and sender.
    accepted_counts: SortedMap<NodeId, SortedMap<NodeId, u64>>,
    /// The latest acceptance, by receiver and message.
    latest: SortedMap<(NodeId, MessageId), Acceptance>,
    /// Whether each request in progress has an altered packet, by receiver and message, oldest first.
    undecided: SortedMap<(NodeId, MessageId), VecDeque<bool>>,
    /// The changed field, for each receiver and message that had an altered packet.
    altered: SortedMap<(NodeId, MessageId), &'static str>,
}

impl Repetitions {
    /// Records an event. Returns a sentence if it is a node's acceptance of a message that the node had
    /// accepted before.
    pub fn describe_repetition(&mut self, event: &Event<'_>) -> Option<String> {
        match *event {
            Event::Intended { message, node, .. } => _ = self.senders.insert(message, node),
            Event::FrameSent { message: Some(message), copy: 1.., .. } => _ = self.retried.insert(message),
            _ => {}
        }
        let was_altered = self.follow_alterations(event);
        let NodeEvent::Acted { message, node, copy, .. } = event.seen::<NodeEvent>()? else { return None };
        let sender = *self.senders.get(&message)?;
        let accepted_counts = self.accepted_counts.entry(node).or_default();
        *accepted_counts.entry(sender).or_default() += 1;
        let current = Acceptance {
            copy,
            from_sender: accepted_counts[&sender],
            from_anyone: accepted_counts.values().sum(),
        };
        let previous = self.latest.insert((node, message), current)?;
        let mut packet = self.describe_second_packet(message, previous, current).to_owned();
        match self.altered.get(&(node, message)) {
            Some(field) if was_altered => packet += &format!(" with {field} changed"),
            Some(field) => packet += &format!(" (one of the copies had {field} changed)"),
            None => {}
        }
        // Count the acceptances strictly between the two.
        let from_sender = current.from_sender - previous.from_sender - 1;
        let from_others = current.from_anyone - previous.from_anyone - 1 - from_sender;
        let newer = counted(from_sender, "newer packet");
        let mut sentence =
            format!("the second acceptance was of {packet}, after {node} had accepted {newer} from {sender}");
        if from_others > 0 {
            sentence += &format!(" and {} from other senders", count(from_others));
        }
        Some(sentence)
    }

    /// Records an event. Returns whether it is a decision that can only be about an altered packet. A
    /// service's output does not show which of several requests has acted.
    fn follow_alterations(&mut self, event: &Event<'_>) -> bool {
        if let Event::Died { node, .. } = *event {
            self.undecided.retain(|(receiver, _), _| *receiver != node);
        }
        if let Some((node, Step::Asked { message, altered })) = ProgramEvent::node_and_step(event) {
            self.undecided.entry((node, message)).or_default().push_back(altered.is_some());
            if let Some(field) = altered {
                self.altered.insert((node, message), field);
            }
        }
        let Some(NodeEvent::Acted { message, node, .. } | NodeEvent::Refused { message, node, .. }) =
            event.seen()
        else {
            return false;
        };
        let requests = self.undecided.entry((node, message)).or_default();
        requests.pop_front() == Some(true) && !requests.contains(&false)
    }

    fn describe_second_packet(
        &self,
        message: MessageId,
        first: Acceptance,
        second: Acceptance,
    ) -> &'static str {
        match second.copy {
            REPLAYED if self.retried.contains(&message) => "a replay of the message or of its retry",
            REPLAYED => "a replay",
            // The sender sends each numbered copy once, so only the network can have repeated this one.
            copy if copy == first.copy => "a duplicate from the network",
            0 => "the original, which another copy had overtaken",
            _ => "a retry by the sender",
        }
    }
}
