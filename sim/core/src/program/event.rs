//! [`NodeEvent`], which records what a program decided about a packet. `Peer` emits these events, and
//! invariants read them with `event.seen::<NodeEvent>()`.

use super::CHALLENGE;
use crate::ledger::event::{Copy as CopyLabel, DiagramStep, Event, Observation};
use crate::ledger::names::Names;
use crate::ledger::observer::{Subject, Subjects};
use crate::sorted::SortedMap;
use crate::units::{Lane, Life, MessageId, NodeId, SimTime};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::identity::NodeLookup;
use std::fmt;

/// The note that a packet was handed to the program. It starts the horizon of a guarantee, so it is recorded
/// only if there is one.
pub(super) const TAKEN: &str = "packet-taken";

/// The note that a challenge has asked the sender for a retry.
pub(super) const RETRY_REQUESTED: &str = "challenge-awaits-retry";

groundhog_engine::events! {
    /// A decision by `node`, in the boot `life`, about one copy of `message`. `copy` is
    /// [`REPLAYED`](crate::units::REPLAYED) if an attacker sent the packet.
    #[expect(missing_docs, reason = "each variant describes its fields")]
    NodeEvent,
    /// The kinds of decisions.
    ObservedKind;

    /// The node acted on a packet. The workload requested the message at `intended_ns`, and it was sent at `sent_ns`.
    Acted = 13 "act" { message: MessageId, node: NodeId, life: Life, copy: u32, intended_ns: u64, sent_ns: u64, };
    /// The node refused a packet for the reason `why`. `in_order` is true if the packet is new (the original, or the retry
    /// after a challenge) and no later packet from its sender has arrived, in any boot.
    Refused = 14 "refuse" { message: MessageId, node: NodeId, life: Life, copy: u32, in_order: bool, why: &'static str, };
    /// The node blamed a peer for the misbehaviour `what`.
    Blamed = 30 "blame" { message: MessageId, node: NodeId, life: Life, copy: u32, what: &'static str, };
    /// The program or the simulator recorded the note `what`.
    Noted = 18 "note" { message: MessageId, node: NodeId, life: Life, copy: u32, what: &'static str, };
}

/// The fields that all variants of [`NodeEvent`] have.
pub struct EventContext {
    pub message: MessageId,
    /// The node that decided.
    pub node: NodeId,
    pub life: Life,
    pub copy: u32,
}

impl NodeEvent {
    #[doc(hidden)]
    pub const fn context(&self) -> EventContext {
        match *self {
            Self::Acted { message, node, life, copy, .. }
            | Self::Refused { message, node, life, copy, .. }
            | Self::Blamed { message, node, life, copy, .. }
            | Self::Noted { message, node, life, copy, .. } => EventContext { message, node, life, copy },
        }
    }
}

impl Observation for NodeEvent {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        let EventContext { node, life, .. } = self.context();
        (Some(node), Some(life))
    }

    fn dispatched(&self) -> Option<MessageId> {
        let Self::Acted { message, .. } = *self else { return None };
        Some(message)
    }

    fn refused(&self) -> Option<(MessageId, &'static str)> {
        let Self::Refused { message, why, .. } = *self else { return None };
        (why != CHALLENGE).then_some((message, why))
    }

    fn is_overtaken(&self) -> bool {
        matches!(self, Self::Refused { in_order: false, .. })
    }

    fn diagram_step(&self) -> Option<DiagramStep<'_>> {
        matches!(self, Self::Noted { what: TAKEN, .. }).then_some(DiagramStep::Routine)
    }
}

impl Reported for NodeEvent {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        let EventContext { message, copy, .. } = self.context();
        let copy = CopyLabel(copy);
        match *self {
            Self::Acted { .. } => write!(out, "on message {message}{copy}"),
            Self::Refused { why: what, .. } | Self::Noted { what, .. } => {
                write!(out, "message {message}{copy}: {what}")
            }
            Self::Blamed { what, .. } => write!(out, "a peer for message {message}{copy}: {what}"),
        }
    }
}

/// Maps events to the sender and receiver (the [`Subject`]) of their message, for `replay --stream`.
#[derive(Debug, Default)]
pub struct MessageRoutes {
    routes: SortedMap<MessageId, Subject>,
    /// The result for the latest event, which is stored so that it can be returned as a slice.
    latest: Option<Subject>,
}

impl Subjects for MessageRoutes {
    /// The route of the event's message, or an empty slice if it concerns none.
    fn of(&mut self, _: SimTime, event: &Event<'_>, _: &Names) -> &[Subject] {
        let message = match *event {
            // This is always the message's first event.
            Event::Intended { message, node, to, .. } => {
                // Programs have no lanes, so every route uses lane 0.
                self.routes.insert(message, Subject { origin: node, destination: to, lane: Lane(0) });
                Some(message)
            }
            Event::NotSent { message, .. } => Some(message),
            Event::FrameSent { message, .. }
            | Event::FrameLost { message, .. }
            | Event::FrameDelivered { message, .. } => message,
            _ => event.seen::<NodeEvent>().map(|decision| decision.context().message),
        };
        self.latest = message.and_then(|message| self.routes.get(&message).copied());
        self.latest.as_slice()
    }
}
