//! Decides when a replica is right to refuse a new packet because of its shared server.
//!
//! A *request* is a replica's handling of one packet, during which it calls the server. A refusal is excused
//! if the request met a fault. It is also excused if the message is *in doubt*: an earlier request reached
//! the server and was then interrupted, so the server may have recorded a message that nobody acted on.

use crate::program::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use std::any::Any;

/// An observation about a replica's current request.
#[cfg_attr(not(feature = "external"), expect(dead_code, reason = "only external programs share a server"))]
pub(crate) enum ServerAccess {
    /// A request begins. It holds the packet's message, or `None` if the packet is forged.
    Began(Option<MessageId>),
    /// The server has run a call that the replica made for this message.
    Reached(MessageId),
    /// The replica has used a broken connection, or was refused a new one.
    MetFault,
}

/// A replica's handling of one message.
struct Request {
    message: MessageId,
    has_reached_server: bool,
    has_met_fault: bool,
}

#[derive(Default)]
pub(super) struct ServerRequests {
    /// The request that each replica is handling.
    current: SortedMap<NodeId, Request>,
    /// Messages that the server may have recorded for a request that a fault then kept from accepting them.
    in_doubt: SortedSet<MessageId>,
}

impl ServerRequests {
    /// Updates the node's current request, if `value` is a [`ServerAccess`].
    pub fn observe(&mut self, node: NodeId, value: &dyn Any) {
        match (value.downcast_ref::<ServerAccess>(), self.current.get_mut(&node)) {
            (Some(&ServerAccess::Began(Some(message))), _) => {
                self.current
                    .insert(node, Request { message, has_reached_server: false, has_met_fault: false });
            }
            // A forged packet needs no excuse, so its request is not tracked.
            (Some(ServerAccess::Began(None)), _) => _ = self.current.remove(&node),
            (Some(ServerAccess::Reached(message)), Some(request)) => {
                request.has_reached_server |= request.message == *message;
            }
            (Some(ServerAccess::MetFault), Some(request)) => request.has_met_fault = true,
            _ => {}
        }
    }

    /// Ends the request that this event decides or interrupts. Call it after judging the event.
    pub fn end_request(&mut self, event: &Event<'_>) {
        if self.current.is_empty() {
            return;
        }
        let (node, has_crashed) = match (*event, event.seen::<NodeEvent>()) {
            (Event::Died { node, .. }, _) => (node, true),
            (_, Some(NodeEvent::Acted { node, .. } | NodeEvent::Refused { node, .. })) => (node, false),
            _ => return,
        };
        if let Some(request) = self.current.remove(&node)
            && request.has_reached_server
            && (has_crashed || request.has_met_fault)
        {
            self.in_doubt.insert(request.message);
        }
    }

    /// Whether the request in which `node` refuses a message met a fault, or an earlier one left the message
    /// in doubt.
    pub fn excuses(&self, node: NodeId, message: MessageId) -> bool {
        self.current.get(&node).is_some_and(|request| request.has_met_fault) || self.is_in_doubt(message)
    }

    pub fn is_in_doubt(&self, message: MessageId) -> bool {
        self.in_doubt.contains(&message)
    }

    /// Whether another replica may have recorded the message, and has not decided it yet. The refusal by
    /// `node` can then be judged only later, because it is right if that replica accepts the message.
    pub fn has_rival_request(&self, node: NodeId, message: MessageId) -> bool {
        let mut others = self.current.iter().filter(|(other, _)| **other != node);
        others.any(|(_, request)| request.message == message && request.has_reached_server)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::ActionId;

    const MESSAGE: MessageId = MessageId { action: ActionId(0), ordinal: 0 };

    /// The state after node 0 has refused the message in a request with these steps.
    fn after_refusal(steps: &[ServerAccess]) -> ServerRequests {
        let mut requests = ServerRequests::default();
        requests.observe(NodeId(0), &ServerAccess::Began(Some(MESSAGE)));
        steps.iter().for_each(|step| requests.observe(NodeId(0), step));
        let refusal = NodeEvent::Refused {
            message: MESSAGE,
            node: NodeId(0),
            life: Life(0),
            copy: 0,
            in_order: true,
            why: "error",
        };
        requests.end_request(&Event::Seen { event: &refusal });
        requests
    }

    #[test]
    fn only_a_fault_after_a_call_excuses_a_later_request() {
        // The request has ended, so only a message that is in doubt is still excused.
        let excuses_later_request = |steps| after_refusal(steps).excuses(NodeId(0), MESSAGE);
        assert!(excuses_later_request(&[ServerAccess::Reached(MESSAGE), ServerAccess::MetFault]));
        assert!(!excuses_later_request(&[ServerAccess::MetFault]));
        assert!(!excuses_later_request(&[ServerAccess::Reached(MESSAGE)]));
    }
}
