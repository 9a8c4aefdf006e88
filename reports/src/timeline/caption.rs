//! The text and position of one event in a diagram.

use crate::story::{Mark, Place};
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::units::{MessageId, NodeId};
use groundhog_sim::world::network::REPLAYED;
use std::collections::BTreeMap;

/// The sequence number of each message, for the labels of its frames.
pub type SequenceNumbers = BTreeMap<MessageId, u64>;

/// Captions a protection's own event, or returns `None` to omit it.
pub type Describer = fn(&Line<'_>, &mut SequenceNumbers) -> Option<Caption>;

/// How an event appears in a diagram.
pub struct Caption {
    pub(super) place: Place,
    pub(super) number: Option<u64>,
    pub(super) text: String,
}

impl Caption {
    /// A caption at the event's node.
    pub fn new(line: &Line<'_>, mark: Mark, text: String) -> Self {
        let place = line.node.map_or(Place::Across, |node| Place::At(node, mark));
        Self { place, number: None, text }
    }

    /// A caption with the event's own description.
    pub fn verbatim(line: &Line<'_>, mark: Mark) -> Self {
        Self::new(line, mark, plain(line))
    }

    /// A caption that names a message between two texts.
    pub fn of_message(node: NodeId, message: Message, before: &str, after: &str) -> Self {
        let text = format!("{before}{}{after}", message.name(node));
        Self { place: Place::At(node, Mark::Plain), number: message.number, text }
    }
}

/// Identifies a message in a caption.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The origin and the lane.
    stream: Option<(NodeId, &'static str)>,
    pub(super) number: Option<u64>,
    copy: u32,
}

impl Message {
    /// The message that an event concerns.
    pub fn new(line: &Line<'_>, number: Option<u64>, copy: u32) -> Self {
        let stream = line.subjects.first().map(|subject| (subject.origin, line.lane(subject)));
        Self { stream, number, copy }
    }

    /// A template such as `control#`, preceded by the origin unless that is `at`.
    pub(super) fn name(&self, at: NodeId) -> String {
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

/// The kind and the description of an event.
pub(super) fn plain(line: &Line<'_>) -> String {
    format!("{} {}", spaced(line.event.word()), line.description())
}

/// An id with spaces instead of hyphens.
pub fn spaced(id: &str) -> String {
    id.replace('-', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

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
