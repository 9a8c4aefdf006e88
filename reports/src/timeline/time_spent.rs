//! Divides the time of one message among the places at which it waited.

use crate::overview::format_period;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::metrics::{MAIL_CLASS, MessageRecord};
use groundhog_sim::program::NodeEvent;
use groundhog_sim::units::{FrameNumber, NodeId, REPLAYED, SimTime};
use std::cmp::Reverse;

/// A place is named if it took at least the time of the slowest one, divided by this.
const MIN_SHARE_DIVISOR: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Node(NodeId),
    Batch(NodeId),
    Link(NodeId, NodeId),
    Mail,
    /// Every copy so far has failed.
    Nowhere,
}

/// A frame of the message that is neither lost, refused nor forwarded.
struct Frame {
    number: FrameNumber,
    copy: u32,
    place: Place,
}

pub(super) struct TimeSpent {
    sender: NodeId,
    frames: Vec<Frame>,
    /// Where the message is while it has no frame.
    idle_place: Place,
    is_mail: bool,
    /// Whether the first copy to be acted on was an attacker's.
    is_delivered_by_replay: Option<bool>,
    counted_until: SimTime,
    ended_at: SimTime,
    totals_ns: Vec<(Place, u64)>,
}

impl TimeSpent {
    pub fn new(record: &MessageRecord) -> Self {
        Self {
            sender: record.from,
            frames: Vec::new(),
            idle_place: Place::Node(record.from),
            is_mail: record.class == MAIL_CLASS,
            is_delivered_by_replay: None,
            counted_until: record.offered_at,
            ended_at: record.ended_at,
            totals_ns: Vec::new(),
        }
    }

    /// The place of the oldest copy. A copy in chunks is as far as its last chunk.
    fn place(&self) -> Place {
        let frame = self.frames.iter().min_by_key(|frame| (frame.copy, Reverse(frame.number)));
        frame.map_or(self.idle_place, |frame| frame.place)
    }

    pub fn is_at(&self, node: NodeId) -> bool {
        self.place() == Place::Node(node)
    }

    /// Counts the time until `now`. `committing` is the node whose batch has held the message in that time.
    pub fn advance(&mut self, now: SimTime, committing: Option<NodeId>) {
        let until = now.clamp(self.counted_until, self.ended_at);
        let ns = until.0 - std::mem::replace(&mut self.counted_until, until).0;
        let place = match self.place() {
            Place::Node(node) if committing == Some(node) => Place::Batch(node),
            Place::Node(_) | Place::Nowhere if self.is_mail => Place::Mail,
            place => place,
        };
        match self.totals_ns.iter_mut().find(|(other, _)| *other == place) {
            Some((_, total_ns)) => *total_ns += ns,
            None => self.totals_ns.push((place, ns)),
        }
    }

    /// Reads an event of the message.
    pub fn take(&mut self, event: &Event<'_>) {
        match (*event, event.seen()) {
            (Event::FrameSent { frame, copy, from, to, .. }, _) if copy != REPLAYED => {
                self.frames.retain(|frame| frame.place != Place::Node(from));
                self.frames.push(Frame { number: frame, copy, place: Place::Link(from, to) });
                self.idle_place = Place::Nowhere;
            }
            (Event::FrameDelivered { frame: number, to, .. }, _) => {
                if let Some(frame) = self.frames.iter_mut().find(|frame| frame.number == number) {
                    frame.place = Place::Node(to);
                }
            }
            (Event::FrameLost { frame: number, .. }, _) => self.frames.retain(|frame| frame.number != number),
            (Event::NotSent { node, .. }, _) => {
                self.frames.retain(|frame| frame.place != Place::Node(node));
                self.idle_place = Place::Nowhere;
            }
            // The time goes on only if a service has reported an effect that never came.
            (_, Some(NodeEvent::Acted { node, copy, .. })) => {
                self.idle_place = Place::Node(node);
                self.is_delivered_by_replay.get_or_insert(copy == REPLAYED);
            }
            (_, Some(NodeEvent::Refused { copy, .. })) => self.frames.retain(|frame| frame.copy != copy),
            (Event::Seen { event }, _) if event.is_refusal() => {
                let place = event.place().0.map(Place::Node);
                self.frames.retain(|frame| Some(frame.place) != place);
            }
            _ => {}
        }
    }

    /// The places that took most of the time, in the order in which the message reached them.
    pub fn describe(&self) -> String {
        let longest_ns = self.totals_ns.iter().map(|(_, ns)| *ns).max().unwrap_or(0);
        let describe = |(place, ns): &(Place, u64)| {
            let time = format_period(*ns);
            match place {
                Place::Node(node) if *node == self.sender => format!("{time} waiting to be sent"),
                Place::Node(node) => format!("{time} at {node}"),
                Place::Batch(node) => format!("{time} waiting for a batch at {node}"),
                Place::Link(from, to) => format!("{time} on the link from {from} to {to}"),
                Place::Mail => format!("{time} held as mail"),
                Place::Nowhere if self.is_delivered_by_replay == Some(true) => {
                    format!("{time} undelivered until an attacker replayed it")
                }
                Place::Nowhere => format!("{time} waiting for a retry"),
            }
        };
        let long = self.totals_ns.iter().filter(|(_, ns)| *ns > longest_ns / MIN_SHARE_DIVISOR);
        Vec::from_iter(long.map(describe)).join(", ")
    }
}
