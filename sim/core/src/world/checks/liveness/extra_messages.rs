//! The retries and probes of a run, which repeat an action of the workload.

use crate::units::{MessageId, MessageKind, Route, SimTime};
use crate::world::World;

#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Retry,
    Probe { series_index: usize },
}

#[derive(Clone, Copy)]
pub(super) struct ExtraMessage {
    pub purpose: Purpose,
    pub route: Route,
    pub sent_at: SimTime,
}

#[derive(Default)]
pub(super) struct ExtraMessages(Vec<ExtraMessage>);

impl ExtraMessages {
    /// `None` for a message of the workload.
    pub fn get(&self, message: MessageId) -> Option<ExtraMessage> {
        if message.kind() == MessageKind::Workload { None } else { self.0.get(message.index()).copied() }
    }
}

impl World {
    /// Sends one more message like `original` on `route`, and returns its id.
    pub(super) fn send_extra(&mut self, purpose: Purpose, original: MessageId, route: Route) -> MessageId {
        let kind = match purpose {
            Purpose::Retry => MessageKind::Retry,
            Purpose::Probe { .. } => MessageKind::Probe,
        };
        let sent_at = self.now();
        let ExtraMessages(sent) = &mut self.liveness.extra_messages;
        let message = original.repeated_as(kind, sent.len());
        sent.push(ExtraMessage { purpose, route, sent_at });
        self.protection().send_probe(self, message, route.to);
        message
    }
}
