//! Decides when a replica is right to refuse a new packet because of its shared server, its disk or another request.
//!
//! A *request* is a replica's handling of one packet. A refusal is excused if the request met a fault, or if
//! the replica has accepted nothing since an earlier one did. It is also excused if the message is *in
//! doubt*: an earlier request may have recorded it, and was then interrupted before it could act.

use crate::program::plan_fields::PlanFields;
use crate::program::prelude::*;
use std::any::Any;

/// An observation about the requests of a replica.
#[doc(hidden)]
pub enum ServerAccess {
    /// A request for a genuine packet with this message begins.
    Began(MessageId),
    /// The server has run a call that the replica made for this message.
    Reached(MessageId),
    /// A connection or a call of the replica has failed.
    MetFault,
    /// A write or a flush of the node has failed. It may refuse until it accepts again or restarts.
    DiskError,
    /// The node is about to refuse a retry, although its files are as they were before the message's first try.
    FilesUnchanged(MessageId),
}

#[derive(PartialEq)]
enum Trouble {
    Server,
    Disk,
}

struct Request {
    node: NodeId,
    message: MessageId,
    /// Whether another request may see a record of the message that this one has made: at the server, or in
    /// the memory of a process that handles both.
    may_have_recorded: bool,
    has_met_fault: bool,
    are_files_unchanged: bool,
}

/// What the requests in progress for one message have met.
pub(super) struct RequestFacts {
    pub has_met_fault: bool,
    pub are_files_unchanged: bool,
}

#[derive(Default)]
pub(super) struct ServerRequests {
    /// The requests in progress, oldest first.
    current: Vec<Request>,
    /// Messages that may have been recorded by a request that a fault then kept from accepting them.
    in_doubt: SortedSet<MessageId>,
    /// Whether `recovery/delivers` limits how long a replica keeps refusing.
    is_recovery_timed: bool,
    /// The replicas that have accepted nothing since they met a fault.
    recovering: SortedMap<NodeId, Trouble>,
}

impl ServerRequests {
    pub fn new(plan: &Plan) -> Self {
        Self { is_recovery_timed: PlanFields::of(plan).recovery_ms > 0, ..Self::default() }
    }

    /// Updates the node's requests, if `value` is a [`ServerAccess`].
    pub fn observe(&mut self, node: NodeId, value: &dyn Any) {
        match value.downcast_ref::<ServerAccess>() {
            Some(&ServerAccess::Began(message)) => {
                let may_have_recorded = self.mark_recorded(node, message);
                let request = Request {
                    node,
                    message,
                    may_have_recorded,
                    has_met_fault: false,
                    are_files_unchanged: false,
                };
                self.current.push(request);
            }
            Some(&ServerAccess::Reached(message)) => _ = self.mark_recorded(node, message),
            Some(ServerAccess::MetFault) => {
                for request in self.current.iter_mut().filter(|request| request.node == node) {
                    request.has_met_fault = true;
                }
                if self.is_recovery_timed {
                    self.recovering.insert(node, Trouble::Server);
                }
            }
            Some(ServerAccess::DiskError) => {
                for request in self.current.iter_mut().filter(|request| request.node == node) {
                    request.has_met_fault = true;
                    request.may_have_recorded = true;
                }
                self.recovering.insert(node, Trouble::Disk);
            }
            Some(&ServerAccess::FilesUnchanged(message)) => {
                for request in self.current.iter_mut().filter(|request| request.is_for(node, message)) {
                    request.are_files_unchanged = true;
                }
            }
            None => {}
        }
    }

    /// Returns whether the node has a request for this message.
    fn mark_recorded(&mut self, node: NodeId, message: MessageId) -> bool {
        let mut has_request = false;
        for request in self.current.iter_mut().filter(|request| request.is_for(node, message)) {
            request.may_have_recorded = true;
            has_request = true;
        }
        has_request
    }

    /// Ends the requests that this event decides or interrupts. Call it after judging the event.
    pub fn end_request(&mut self, event: &Event<'_>) {
        if self.current.is_empty() && self.recovering.is_empty() {
            return;
        }
        if let Event::Died { node, .. } = *event {
            self.recovering.remove(&node);
            let interrupted = self.current.extract_if(.., |request| request.node == node);
            self.in_doubt.extend(
                interrupted.filter(|request| request.may_have_recorded).map(|request| request.message),
            );
        }
        let (node, message) = match event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { node, message, .. }) => {
                self.recovering.remove(&node);
                (node, message)
            }
            Some(NodeEvent::Refused { node, message, .. }) => (node, message),
            _ => return,
        };
        // Of two requests for one message, the older is kept, because it has met every fault of the newer.
        let Some(index) = self.current.iter().rposition(|request| request.is_for(node, message)) else {
            return;
        };
        let request = self.current.remove(index);
        if request.may_have_recorded && request.has_met_fault {
            self.in_doubt.insert(message);
        }
    }

    /// Whether a fault permits `node` to refuse the message.
    pub fn excuses(&self, node: NodeId, message: MessageId) -> bool {
        self.has_met_fault(node, message) || self.recovering.contains_key(&node)
    }

    /// Whether only the disk error of another request permits that.
    pub fn has_stopped(&self, node: NodeId, message: MessageId) -> bool {
        self.recovering.get(&node) == Some(&Trouble::Disk) && !self.has_met_fault(node, message)
    }

    fn has_met_fault(&self, node: NodeId, message: MessageId) -> bool {
        self.current.iter().any(|request| request.is_for(node, message) && request.has_met_fault)
            || self.is_in_doubt(message)
    }

    pub fn facts(&self, node: NodeId, message: MessageId) -> RequestFacts {
        let mut requests = self.current.iter().filter(|request| request.is_for(node, message));
        RequestFacts {
            has_met_fault: requests.clone().any(|request| request.has_met_fault),
            are_files_unchanged: requests.any(|request| request.are_files_unchanged),
        }
    }

    pub fn is_in_doubt(&self, message: MessageId) -> bool {
        self.in_doubt.contains(&message)
    }

    /// Whether a request may have recorded the message, and has not decided it yet. A refusal can then be
    /// judged only later, because it is right if that request accepts the message.
    pub fn has_rival_request(&self, message: MessageId) -> bool {
        self.current.iter().any(|request| request.message == message && request.may_have_recorded)
    }
}

impl Request {
    fn is_for(&self, node: NodeId, message: MessageId) -> bool {
        self.node == node && self.message == message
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
        requests.observe(NodeId(0), &ServerAccess::Began(MESSAGE));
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
