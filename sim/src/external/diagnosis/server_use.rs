//! Follows how each request of a replica used the shared server, to explain why a message was accepted twice.
//!
//! It finds the causes that need no crash of the server: a race, or a replica that accepted without a reply.
//! For the other cases, it gives [`history`](super::history) the server's file operations for each
//! acceptance.

use crate::external::boot::event::{ProgramEvent, Step, Timeout};
use crate::external::command::ExternalProgram;
use crate::external::files::losses::RequestWork;
use crate::ledger::observer::Line;
use crate::plan::keys::program::SERVER;
use crate::program::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use crate::words::time;
use std::sync::Arc;

/// How a request has used the server. If a replica handles several at once, its calls count for all of them.
#[derive(Default)]
struct Request {
    /// `None` if a service has reported an act after its response.
    message: Option<MessageId>,
    /// When its first call reached the server.
    first_call_at: Option<SimTime>,
    /// The indices of the servers to which a connection has failed, and from which no reply has arrived since.
    failed_servers: SortedSet<usize>,
    /// What the server did to its files for the request's calls.
    work: Arc<RequestWork>,
    /// How often the server had crashed when it finished the request's latest call.
    server_crashes: usize,
}

/// A request that ended with the acceptance of a message.
struct AcceptingRequest {
    replica: NodeId,
    at: SimTime,
    request: Request,
}

/// A replica's acceptance of a message.
pub struct Acceptance {
    pub message: MessageId,
    /// What the server did to its files for the request's calls.
    pub work: Arc<RequestWork>,
    /// How often the server had crashed when it finished the request's last call. The server can crash again
    /// while the reply is in flight.
    pub server_crashes: usize,
    /// If the message was accepted before: the explanations that need no crash of the server.
    pub causes: Vec<String>,
    /// If the message was accepted before: the time since then.
    pub since_previous_us: u64,
}

/// Tracks the requests of all replicas over one run.
#[derive(Default)]
pub struct ServerUse {
    /// `None` until a server has started to listen.
    pub server: Option<NodeId>,
    /// How often the server has crashed before its current boot.
    server_crashes: usize,
    /// The replica whose call the server ran last.
    caller: Option<NodeId>,
    /// The requests in progress at each replica, oldest first.
    requests: SortedMap<NodeId, Vec<Request>>,
    /// The latest request that accepted each message.
    accepted: SortedMap<MessageId, AcceptingRequest>,
    /// For each message, describes the latest timeout of a request for it that no fault explains.
    pub own_timeouts: SortedMap<MessageId, String>,
    has_seen_tls: bool,
}

impl ServerUse {
    /// Records a line of the timeline. If the run has a server and the line is an acceptance, returns that.
    pub fn record_event(&mut self, line: &Line<'_>) -> Option<Acceptance> {
        match line.event.seen::<ProgramEvent>() {
            Some(event) => {
                self.record_step(event, line.at);
                None
            }
            None => self.record_request_end(line),
        }
    }

    /// Updates the server and the current requests with a step of the server or of a replica.
    fn record_step(&mut self, ProgramEvent { node, life: boot, step }: ProgramEvent, at: SimTime) {
        match step {
            Step::Listening => {
                self.server = Some(node);
                // Boots count from 0, so the boot number is the number of earlier crashes.
                self.server_crashes = boot.0 as usize;
            }
            Step::Asked { message, .. } => {
                self.requests_of(node).push(Request { message: Some(message), ..Request::default() });
            }
            Step::Called { from, is_tls_handshake, .. } => {
                self.has_seen_tls |= is_tls_handshake;
                self.caller = Some(from);
                for request in self.requests_of(from) {
                    request.first_call_at.get_or_insert(at);
                }
            }
            // The server has finished a call. Its file operations belong to the request of the last caller.
            Step::Answered(work) if Some(node) == self.server => {
                let Some(caller) = self.caller else { return };
                let server_crashes = self.server_crashes;
                for request in self.requests_of(caller) {
                    request.work = Arc::new(request.work.followed_by(&work));
                    request.server_crashes = server_crashes;
                }
            }
            Step::GaveUp { server_index, timeout } if !timeout.is_due_to_fault => {
                let requests = self.requests.get(&node).into_iter().flatten();
                for message in requests.filter_map(|request| request.message) {
                    self.own_timeouts.insert(message, describe_own_timeout(node, server_index, timeout, at));
                }
            }
            Step::ConnectionRefused { server_index }
            | Step::Disconnected { server_index }
            | Step::CallLost { server_index, .. }
            | Step::GaveUp { server_index, .. } => {
                self.requests_of(node)
                    .iter_mut()
                    .for_each(|request| _ = request.failed_servers.insert(server_index));
            }
            // The server's reply has reached the replica, so its connection works.
            Step::Replied { server_index, .. } => {
                self.requests_of(node)
                    .iter_mut()
                    .for_each(|request| _ = request.failed_servers.remove(&server_index));
            }
            _ => {}
        }
    }

    pub fn has_only_tls_handshakes(&self) -> bool {
        self.has_seen_tls && self.accepted.is_empty()
    }

    fn requests_of(&mut self, replica: NodeId) -> &mut Vec<Request> {
        self.requests.entry(replica).or_default()
    }

    fn take_request(&mut self, replica: NodeId, message: MessageId) -> Option<Request> {
        self.requests_of(replica).extract_if(.., |request| request.message == Some(message)).next()
    }

    /// Forgets a replica's request if the line ends it. Returns the acceptance, if it ends with one.
    fn record_request_end(&mut self, line: &Line<'_>) -> Option<Acceptance> {
        // Without a server there is nothing to explain.
        self.server?;
        match line.event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { message, node, .. }) => return Some(self.accept(node, message, line.at)),
            Some(NodeEvent::Refused { message, node, .. }) => _ = self.take_request(node, message),
            _ => {}
        }
        if let Event::Died { node, .. } = *line.event {
            self.requests.remove(&node);
        }
        None
    }

    fn accept(&mut self, replica: NodeId, message: MessageId, at: SimTime) -> Acceptance {
        let current = AcceptingRequest {
            replica,
            at,
            request: self.take_request(replica, message).unwrap_or_default(),
        };
        let mut acceptance = Acceptance {
            message,
            work: Arc::clone(&current.request.work),
            server_crashes: current.request.server_crashes,
            causes: Vec::new(),
            since_previous_us: 0,
        };
        if let Some(previous) = self.accepted.get(&message) {
            acceptance.causes = causes_without_crash(previous, &current);
            acceptance.since_previous_us = at.as_us() - previous.at.as_us();
        }
        self.accepted.insert(message, current);
        acceptance
    }
}

fn describe_own_timeout(replica: NodeId, server_index: usize, timeout: Timeout, at: SimTime) -> String {
    let Timeout { waited_us, latency_us, .. } = timeout;
    let server = ExternalProgram::describe_server(server_index);
    let mut sentence = format!(
        "{replica} gave up on a call to {server} after {} (t={at}), although no fault had delayed it",
        time(waited_us)
    );
    let round_trip_us = 2 * latency_us;
    if waited_us <= round_trip_us {
        sentence += &format!(
            "; its timeout is shorter than a call, which takes up to {} with {}={latency_us}, plus the server's work",
            time(round_trip_us),
            SERVER.latency_us.path
        );
    }
    sentence
}

/// The explanations for two acceptances of one message that need no crash of the server. There may be none.
fn causes_without_crash(first: &AcceptingRequest, second: &AcceptingRequest) -> Vec<String> {
    let mut causes = Vec::new();
    for AcceptingRequest { replica, at, request } in [first, second] {
        if let Some(&server_index) = request.failed_servers.first() {
            let server = ExternalProgram::describe_server(server_index);
            causes.push(format!(
                "{replica} accepted the message (t={at}) although its connection to {server} had failed"
            ));
        } else if request.message.is_some() && request.first_call_at.is_none() {
            causes.push(format!(
                "{replica} accepted the message (t={at}) before any call had reached the server"
            ));
        }
    }
    let requests_overlap = second.request.first_call_at.is_some_and(|called_at| called_at <= first.at);
    if causes.is_empty() && requests_overlap && first.replica == second.replica {
        causes.push(format!(
            "{} handled both requests at once, and the server had run its calls before it accepted the \
             message, so look for a race between the check and the write",
            first.replica
        ));
    } else if causes.is_empty() && requests_overlap {
        // The calls are opaque bytes, so an overlap does not prove that they touched the same record.
        causes.push(format!(
            "the server had run calls of both {} and {} before either accepted the message, so look for a \
             race, or for calls that use different keys",
            first.replica, second.replica
        ));
    }
    causes
}
