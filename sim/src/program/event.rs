//! What the world sees a program decide about packets.

use crate::ledger::event::{Copy, Event, OfMessage, Seen as SeenByWorld};
use crate::ledger::names::Names;
use crate::ledger::observer::{Subject, Subjects as Reader};
use crate::units::{Lane, Life, MessageId, NodeId, SimTime};
use groundhog_engine::host::observe::{Reported, Whose};
use std::collections::BTreeMap;
use std::fmt;

groundhog_engine::events! {
    /// One decision. `copy` is [`REPLAYED`](crate::world::network::REPLAYED) for a packet that an attacker sent again.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Seen,
    /// The kinds of decisions.
    SeenKind;

    /// The node acts on a packet.
    Acted = 13 "act" { message: MessageId, node: NodeId, life: Life, copy: u32, intended_ns: u64, sent_ns: u64, };
    /// The node refuses a packet; `why` in kebab case. `in_order` where it is the original, and no packet of its sender that
    /// was sent later has arrived, in whichever lives.
    Refused = 14 "refuse" { message: MessageId, node: NodeId, life: Life, copy: u32, in_order: bool, why: &'static str, };
    /// The node holds a packet against a peer; `what` it did wrong, in kebab case.
    Blamed = 30 "blame" { message: MessageId, node: NodeId, life: Life, copy: u32, what: &'static str, };
    /// The program learns `what` of a copy of a message, or does it for one; in kebab case.
    Noted = 18 "note" { message: MessageId, node: NodeId, life: Life, copy: u32, what: &'static str, };
}

impl Seen {
    /// What each decision is about: a message, the node that decides with its life, and which copy.
    pub(crate) const fn subjects(&self) -> (MessageId, NodeId, Life, u32) {
        match *self {
            Self::Acted { message, node, life, copy, .. }
            | Self::Refused { message, node, life, copy, .. }
            | Self::Blamed { message, node, life, copy, .. }
            | Self::Noted { message, node, life, copy, .. } => (message, node, life, copy),
        }
    }
}

impl SeenByWorld for Seen {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        let (_, node, life, _) = self.subjects();
        (Some(node), Some(life))
    }
}

impl Reported for Seen {
    fn say(&self, out: &mut dyn fmt::Write, _: Whose<'_>) -> fmt::Result {
        match *self {
            Self::Acted { .. } => out.write_str("on")?,
            Self::Refused { why: what, .. } | Self::Noted { what, .. } => out.write_str(what)?,
            Self::Blamed { what, .. } => write!(out, "a peer for {what}")?,
        }
        let (message, _, _, copy) = self.subjects();
        write!(out, "{}{}", OfMessage(Some(message)), Copy(copy))
    }
}

/// Who sends each message to whom: all the traffic that an event can be about.
#[derive(Debug, Default)]
pub(super) struct Subjects {
    messages: BTreeMap<MessageId, Subject>,
    found: Option<Subject>,
}

impl Reader for Subjects {
    fn of(&mut self, _: SimTime, event: &Event<'_>, _: &Names) -> &[Subject] {
        let message = match *event {
            Event::Intended { message, node, to, .. } => {
                self.messages.insert(message, Subject { origin: node, destination: to, lane: Lane(0) });
                Some(message)
            }
            Event::NotSent { message, .. } => Some(message),
            Event::FrameSent { message, .. }
            | Event::FrameLost { message, .. }
            | Event::FrameDelivered { message, .. } => message,
            _ => event.seen::<Seen>().map(|seen| seen.subjects().0),
        };
        self.found = message.and_then(|message| self.messages.get(&message).copied());
        self.found.as_slice()
    }
}
