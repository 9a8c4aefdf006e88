//! The text and position of one event in a diagram.
//!
//! Groundhog captions the simulator's events itself, and a protection can supply a [`Describer`] for its own.

use super::rows::Role;
use crate::sequence_diagram::{Mark, Place};
use groundhog_core::ledger::event::text::Copy as CopyNumber;
use groundhog_core::ledger::observer::{Line, Subject};
use groundhog_core::units::{MessageId, NodeId};
use groundhog_engine::RecordName;
use std::collections::BTreeMap;

/// The sequence number of each message, for the labels of its frames.
pub type SequenceNumbers = BTreeMap<MessageId, u64>;

/// Captions a protection's own event, or returns `None` to hide it.
pub type Describer = fn(&Line<'_>, &mut SequenceNumbers) -> Option<Caption>;

/// How an event appears in a diagram.
pub struct Caption {
    /// Where it is drawn: in one node's column, as an arrow, or across all columns.
    pub(super) place: Place,
    pub(super) text: String,
    /// How important the event is, from a landmark such as a crash to an internal detail. If this is `None`,
    /// the diagram derives it from `place`.
    pub(super) role: Option<Role>,
    /// A record of a node's store that the text mentions, and a description of its content.
    pub(super) record: Option<(RecordName, String)>,
    /// Whether the node acts on the message that the text names.
    pub(super) is_acceptance: bool,
}

impl Caption {
    /// A caption at the event's node, drawn with the symbol `mark`. Without a node, it spans all columns.
    pub fn new(line: &Line<'_>, mark: Mark, text: String) -> Self {
        Self::at(line.node.map_or(Place::Across, |node| Place::At(node, mark)), text)
    }

    /// A caption with the event's own kind and description.
    pub fn verbatim(line: &Line<'_>, mark: Mark) -> Self {
        Self::new(line, mark, event_text(line))
    }

    /// A caption at `node` that consists of `before`, the message's name and `after`.
    pub fn of_message(node: NodeId, message: Message, before: &str, after: &str) -> Self {
        Self::at(Place::At(node, Mark::Plain), format!("{before}{}{after}", message.name()))
    }

    /// States what a record holds, for the diagram's legend. Empty `content` only declares the record.
    #[must_use]
    pub fn with_record(self, record: RecordName, content: String) -> Self {
        Self { record: Some((record, content)), ..self }
    }

    /// States that the node acts on the message in the text. The event of a replay may not identify it.
    #[must_use]
    pub fn accepting(self) -> Self {
        Self { is_acceptance: true, ..self }
    }

    pub(super) const fn at(place: Place, text: String) -> Self {
        Self { place, text, role: None, record: None, is_acceptance: false }
    }

    pub(super) fn with_role(self, role: Role) -> Self {
        Self { role: Some(role), ..self }
    }
}

/// Identifies a message in a caption.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The sender, receiver and lane, and the name of that lane. `None` if the event has no known stream.
    stream: Option<(Subject, &'static str)>,
    /// The sequence number within the stream, if known.
    number: Option<u64>,
    /// 0 for the original.
    copy: u32,
}

impl Message {
    /// The message that an event concerns.
    pub fn new(line: &Line<'_>, number: Option<u64>, copy: u32) -> Self {
        let stream = line.subjects.first().map(|subject| (*subject, line.lane(subject)));
        Self { stream, number, copy }
    }

    /// The message's name, such as `n0->n1/control#4 copy 1`.
    fn name(&self) -> String {
        let stream = match self.stream {
            Some((stream, lane)) => format!("n{}->n{}/{lane}", stream.origin.0, stream.destination.0),
            None => "a third party's message ".to_owned(),
        };
        let number = self.number.map(|number| format!("#{number}")).unwrap_or_default();
        format!("{stream}{number}").trim_end().to_owned() + &copy_suffix(self.copy)
    }
}

/// What follows the name of a message to identify a copy. The original has no suffix.
pub(super) fn copy_suffix(copy: u32) -> String {
    CopyNumber(copy).to_string()
}

/// The kind and the description of an event.
pub(super) fn event_text(line: &Line<'_>) -> String {
    format!("{} {}", spaced(line.event.word()), line.description())
}

/// An id with spaces instead of hyphens.
pub fn spaced(id: &str) -> String {
    id.replace('-', " ")
}
