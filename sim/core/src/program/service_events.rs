//! The events with which an HTTP service's responses and [effects](super::service) enter a run.

use super::event::NodeEvent;
use crate::ledger::event::{Copy as CopyLabel, DiagramStep, Observation};
use crate::units::{Life, MessageId, NodeId, SimTime};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::encode::Encode;
use groundhog_engine::identity::NodeLookup;
use std::any::Any;
use std::fmt;

// These identify the kinds of event in the fingerprint.
const RESPONSE_KIND: u8 = 80;
const FINDING_KIND: u8 = 81;

/// A service has responded to a request.
#[derive(Clone, Copy, Debug)]
pub struct Response {
    pub message: MessageId,
    pub node: NodeId,
    pub life: Life,
    pub copy: u32,
    /// A refusal reason, such as `status-200`.
    pub status: &'static str,
    /// The decision for which invariants take it.
    pub presumed: Option<NodeEvent>,
}

/// What a sender or a count of the effects has found out about a message.
#[derive(Clone, Copy, Debug)]
pub struct Finding {
    pub message: MessageId,
    /// The node that last responded to it, or else its receiver.
    pub node: NodeId,
    pub fact: Fact,
}

#[derive(Clone, Copy, Debug)]
pub enum Fact {
    /// Its sender did not get the acknowledgement.
    AcknowledgementLost,
    /// Its sender has given up after this many attempts, of which the last ended with `status`.
    NeverAcknowledged { attempts: u32, status: &'static str, limit_ms: u64, has_effect: bool },
    /// It has an effect, although no response was a success.
    Unannounced(NodeEvent),
    /// It has this many effects, and may have only one.
    Repeated(u64),
    /// It has no effect, and a response has promised one. Nothing came for `waited_ms`.
    Lost { status: &'static str, waited_ms: u64 },
    /// Its effect was missing when it was due, and was found `waited_ms` after the response that promised it.
    Late { status: &'static str, promised_at: SimTime, waited_ms: u64, is_allowed: bool },
    /// It has no effect, so its refusal stands.
    Refused,
    /// It has no effect, and needs none, or the run has ended too early to tell.
    Excused,
}

impl Fact {
    /// Whether it states that the message has no effect.
    pub const fn is_absence(self) -> bool {
        matches!(self, Self::Lost { .. } | Self::Refused | Self::Excused)
    }

    /// Whether the message has no effect, whatever the finding is about.
    pub const fn is_missing_effect(self) -> bool {
        self.is_absence() || matches!(self, Self::NeverAcknowledged { has_effect: false, .. })
    }
}

impl Observation for Response {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        (Some(self.node), Some(self.life))
    }

    fn stands_for(&self) -> Option<&dyn Any> {
        self.presumed.as_ref().map(|decision| decision as &dyn Any)
    }
}

impl Reported for Response {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        write!(out, "to message {}{}: {}", self.message, CopyLabel(self.copy), self.status)
    }
}

impl groundhog_engine::host::observe::encode::Event for Response {
    fn kind(&self) -> u8 {
        RESPONSE_KIND
    }

    fn word(&self) -> &'static str {
        "respond"
    }
}

impl Encode for Response {
    fn encode(&self, out: &mut Vec<u8>) {
        self.message.encode(out);
        (self.node.0, self.copy).encode(out);
        self.status.encode(out);
    }
}

impl Observation for Finding {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        (Some(self.node), None)
    }

    fn stands_for(&self) -> Option<&dyn Any> {
        if let Fact::Unannounced(act) = &self.fact { Some(act) } else { None }
    }

    fn diagram_step(&self) -> Option<DiagramStep<'_>> {
        match self.fact {
            Fact::AcknowledgementLost => Some(DiagramStep::Fault),
            Fact::Excused => Some(DiagramStep::Routine),
            _ => None,
        }
    }
}

impl Reported for Finding {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        write!(out, "{} ", self.message)?;
        match self.fact {
            Fact::AcknowledgementLost => out.write_str("loses its acknowledgement"),
            Fact::NeverAcknowledged { .. } => out.write_str("is given up by its sender"),
            Fact::Unannounced(_) => out.write_str("has an effect"),
            Fact::Late { .. } => out.write_str("has a late effect"),
            Fact::Repeated(count) => write!(out, "has {count} effects"),
            Fact::Lost { .. } | Fact::Refused | Fact::Excused => out.write_str("has no effect"),
        }
    }
}

impl groundhog_engine::host::observe::encode::Event for Finding {
    fn kind(&self) -> u8 {
        FINDING_KIND
    }

    fn word(&self) -> &'static str {
        "message"
    }
}

impl Encode for Finding {
    fn encode(&self, out: &mut Vec<u8>) {
        self.message.encode(out);
        let (tag, count): (u8, u64) = match self.fact {
            Fact::AcknowledgementLost => (0, 0),
            Fact::NeverAcknowledged { attempts, .. } => (1, attempts.into()),
            Fact::Unannounced(_) => (2, 0),
            Fact::Repeated(count) => (3, count),
            Fact::Lost { .. } => (4, 0),
            Fact::Refused => (5, 0),
            Fact::Excused => (6, 0),
            Fact::Late { .. } => (7, 0),
        };
        (tag, count).encode(out);
    }
}
