//! The other names that a protection has for a message, so that reports can use one name throughout.
//!
//! The workload identifies a message by its [`MessageId`], but node code may know it by a wire id or a
//! sequence number. An [`Alias`] links the two. It reaches the timeline as a log line of
//! [`run_with_logs`](crate::run::run_with_logs), and is neither hashed nor checked. It implements the event
//! traits only because every timeline [`Line`] holds an event.

use super::event::{Event, EventKind, Observation};
use super::observer::Line;
use crate::units::{Life, MessageId, NodeId};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::encode::Encode;
use groundhog_engine::identity::NodeLookup;
use std::any::Any;
use std::fmt;

/// Another name of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Alias {
    /// The node that uses the name.
    pub node: NodeId,
    /// The message.
    pub message: MessageId,
    /// The name: a single word.
    pub name: String,
    /// How reports should treat the name.
    pub kind: AliasKind,
}

/// How reports should treat an alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AliasKind {
    /// Show it instead of the message's id. All nodes use it, and it is more informative.
    Preferred,
    /// An id on the wire. Reports can replace it with the message's id.
    WireId,
    /// The name contains this sequence number, which reports must keep visible.
    Sequence(u64),
}

impl Alias {
    /// Creates an alias.
    pub const fn new(node: NodeId, message: MessageId, name: String, kind: AliasKind) -> Self {
        Self { node, message, name, kind }
    }
}

impl Line<'_> {
    /// The alias that this log line declares, if any.
    pub fn alias(&self) -> Option<&Alias> {
        let Event::Seen { event } = *self.event else { return None };
        (event as &dyn Any).downcast_ref()
    }
}

impl Observation for Alias {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        (Some(self.node), None)
    }
}

impl Reported for Alias {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        write!(out, "{} is message {}", self.name, self.message)
    }
}

impl groundhog_engine::host::observe::encode::Event for Alias {
    fn kind(&self) -> u8 {
        EventKind::Seen as u8
    }

    fn word(&self) -> &'static str {
        "log"
    }
}

impl Encode for Alias {
    fn encode(&self, out: &mut Vec<u8>) {
        self.name.as_str().encode(out);
    }
}
