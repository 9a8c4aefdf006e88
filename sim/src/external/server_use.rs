//! Follows how each request of a replica used the shared server, to explain why a message was accepted twice.

use super::event::{ProgramEvent, Step};
use super::losses::RequestWork;
use crate::ledger::observer::Line;
use crate::program::prelude::*;
use std::sync::Arc;

#[derive(Default)]
struct Request {
    first_call: Option<SimTime>,
    /// Whether a connection has failed, and no reply has arrived since.
    has_met_fault: bool,
    /// What the server did to its files for the request's calls.
    work: Arc<RequestWork>,
    /// The number of the server's crashes before its latest reply.
    crashes: usize,
}

struct Accepted {
    replica: NodeId,
    at: SimTime,
    request: Request,
}

/// A replica's acceptance of a message.
pub struct Acceptance {
    pub message: MessageId,
    pub work: Arc<RequestWork>,
    /// The number of the server's crashes before its last reply. It can crash again while that reply is in flight.
    pub crashes: usize,
    /// For a repeated one: the reasons that need no crash of the server.
    pub causes: Vec<String>,
    /// For a repeated one: the time since the previous acceptance.
    pub since_first_us: u64,
}

#[derive(Default)]
pub struct ServerUse {
    pub server: Option<NodeId>,
    /// The number of its crashes before its current boot.
    crashes: usize,
    caller: Option<NodeId>,
    requests: BTreeMap<NodeId, Request>,
    accepted: BTreeMap<MessageId, Accepted>,
}

impl ServerUse {
    /// Returns the acceptance in this line, if the run has a server.
    pub fn follow(&mut self, line: &Line<'_>) -> Option<Acceptance> {
        match ProgramEvent::of(line.event) {
            Some((node, Step::Listening)) => {
                self.server = Some(node);
                self.crashes = line.event.seen::<ProgramEvent>()?.life.0 as usize;
            }
            Some((_, Step::Called { from, .. })) => {
                self.caller = Some(from);
                self.requests.entry(from).or_default().first_call.get_or_insert(line.at);
            }
            Some((node, Step::Answered(work))) if Some(node) == self.server => {
                let request = self.requests.entry(self.caller?).or_default();
                request.work = Arc::new(request.work.followed_by(&work));
                request.crashes = self.crashes;
            }
            Some((node, Step::ConnectionRefused | Step::Disconnected)) => {
                self.requests.entry(node).or_default().has_met_fault = true;
            }
            Some((node, Step::Replied { .. })) => {
                self.requests.entry(node).or_default().has_met_fault = false
            }
            _ => {}
        }
        self.server?;
        match (*line.event, line.event.seen::<NodeEvent>()) {
            (_, Some(NodeEvent::Acted { message, node, .. })) => {
                return Some(self.accept(node, message, line.at));
            }
            (Event::Ready { node, .. }, _) | (_, Some(NodeEvent::Refused { node, .. })) => {
                _ = self.requests.remove(&node)
            }
            _ => {}
        }
        None
    }

    fn accept(&mut self, replica: NodeId, message: MessageId, at: SimTime) -> Acceptance {
        let second = Accepted { replica, at, request: self.requests.remove(&replica).unwrap_or_default() };
        let mut acceptance = Acceptance {
            message,
            work: Arc::clone(&second.request.work),
            crashes: second.request.crashes,
            causes: Vec::new(),
            since_first_us: 0,
        };
        if let Some(first) = self.accepted.get(&message) {
            acceptance.causes = causes(first, &second);
            acceptance.since_first_us = at.as_us() - first.at.as_us();
        }
        self.accepted.insert(message, second);
        acceptance
    }
}

fn causes(first: &Accepted, second: &Accepted) -> Vec<String> {
    let mut causes = Vec::new();
    for Accepted { replica, at, request } in [first, second] {
        if request.has_met_fault {
            causes.push(format!(
                "{replica} accepted the message (t={at}) although its connection to the server had failed"
            ));
        } else if request.first_call.is_none() {
            causes.push(format!(
                "{replica} accepted the message (t={at}) before any call had reached the server"
            ));
        }
    }
    if causes.is_empty() && second.request.first_call.is_some_and(|called| called <= first.at) {
        causes.push(format!(
            "a race: the server had run calls of both {} and {} before either accepted the message",
            first.replica, second.replica
        ));
    }
    causes
}
