//! The facts of a run that explain a failure: each request with its answer, each call with its reply, each
//! acceptance, each crash and each exit of a process. [`story`](super::story) selects those about one message.

use crate::boot::event::{Chunk, PacketFields, ProgramEvent, Step, Timeout};
use crate::files::losses::RequestWork;
use crate::files::operation::Operation;
use crate::node::http::{TIMED_OUT, file_with_effects};
use groundhog_core::ledger::observer::Line;
use groundhog_core::plan::Death;
use groundhog_core::program::attacks::forgeries::{Forgery, ForgeryStage};
use groundhog_core::program::attacks::holds::HELD;
use groundhog_core::program::prelude::*;
use groundhog_core::program::service_events::{Fact, Finding, Response};
use groundhog_core::sorted::SharedSort;
use groundhog_core::units::FaultId;
use serde_json::Value;
use std::sync::Arc;

/// The answer of a request that is not refused.
pub const ACCEPTED: &str = "accepted";

#[derive(Clone, Copy, Debug)]
pub struct Crash {
    pub node: NodeId,
    pub at: SimTime,
    pub death: Death,
    pub fault: Option<FaultId>,
}

/// A process that a service lacks.
pub struct Exit {
    pub at: SimTime,
    pub command: String,
    pub stderr: Vec<String>,
}

/// A call that reached the server.
#[derive(Clone, Debug)]
pub struct Call {
    pub at: SimTime,
    pub node: NodeId,
    pub server_index: usize,
    pub chunk: Chunk,
    pub reply: Option<Chunk>,
    pub is_reply_lost: bool,
    /// When the reply arrived or was lost, or else `at`.
    pub ended_at: SimTime,
    /// Whether the server changed a file before it replied.
    pub has_written: bool,
    /// The requests that were in progress at its node, oldest first.
    pub during: Vec<usize>,
}

#[derive(Clone, Copy, Debug)]
pub enum Ending {
    /// The answer is the decision, or the status of a service.
    Answered(&'static str),
    Crashed(Crash),
}

/// How a node used the server until it decided a request. The calls count for all of its requests in progress.
#[derive(Clone, Debug, Default)]
pub struct ServerUse {
    pub first_call_at: Option<SimTime>,
    /// The indices of the servers to which a connection has failed, and from which no reply has arrived since.
    pub failed_servers: SortedSet<usize>,
    /// What the server did to its files.
    pub work: Arc<RequestWork>,
    /// How often the server had crashed when it finished the latest call.
    pub server_crashes: usize,
}

#[derive(Clone, Debug, Default)]
pub struct Request {
    /// See [`Step::Asked`].
    number: u64,
    pub message: MessageId,
    pub node: NodeId,
    pub copy: u32,
    pub asked_at: SimTime,
    /// The field that an attacker has changed.
    pub altered: Option<&'static str>,
    pub fields: PacketFields,
    /// The `reply` of its verdict.
    pub reply: Option<Value>,
    is_decided: bool,
    pub was_held: bool,
    /// Whether a line of the log reported an act while it was in progress.
    pub has_logged: bool,
    pub is_acknowledgement_lost: bool,
    /// Whether another request was in progress at its node too. A write or a failure there then has no known owner.
    pub has_overlapped: bool,
    /// The first call that failed with a disk error at its node while it was in progress.
    pub disk_error: Option<String>,
    pub end: Option<(SimTime, Ending)>,
    /// The writes to its node's files while it was in progress.
    pub file_writes: usize,
    /// The first server to which a call of its node failed.
    pub failed_server: Option<usize>,
    pub server_use: ServerUse,
}

impl Request {
    /// Whether its handler can be running at this time. It goes on after its sender's timeout.
    pub fn may_run_at(&self, at: SimTime) -> bool {
        self.asked_at <= at && (self.answer() == Some(TIMED_OUT) || self.end.is_none_or(|(end, _)| at <= end))
    }

    /// The writes to its node's files that no other request can have made.
    pub const fn own_file_writes(&self) -> usize {
        if self.has_overlapped { 0 } else { self.file_writes }
    }

    pub const fn answer(&self) -> Option<&'static str> {
        if let Some((_, Ending::Answered(answer))) = self.end { Some(answer) } else { None }
    }
}

/// A node's acceptance or refusal of a packet.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub node: NodeId,
    pub asked_at: SimTime,
    pub at: SimTime,
}

#[derive(Clone, Copy)]
pub struct Acceptance {
    pub message: MessageId,
    pub decision: Decision,
    pub copy: u32,
    /// `None` if a service reported it outside a request.
    pub request: Option<usize>,
}

/// The facts about one message.
#[derive(Default)]
pub struct MessageRecord {
    pub sender: Option<NodeId>,
    /// The name by which the program knows it, if the run has captured logs.
    pub name: Option<String>,
    pub intended_at: Option<SimTime>,
    /// Whether a service was found to have no effect for it.
    pub lacks_effect: bool,
    pub requests: Vec<usize>,
    pub acceptances: Vec<usize>,
    /// Whether its sender sent a copy other than the original.
    pub was_retried: bool,
    /// When its sender last retried it without the receiver's reply.
    pub reply_lost_at: Option<SimTime>,
    /// Whether a forgery with its id preceded it.
    pub was_forged: bool,
    /// The latest timeout during one of its requests that no fault explains, with the node, the server and the time.
    pub own_timeout: Option<(NodeId, usize, Timeout, SimTime)>,
}

/// The lists are in order of time, and refer to each other by index.
#[derive(Default)]
pub struct Record {
    pub requests: Vec<Request>,
    pub calls: Vec<Call>,
    pub acceptances: Vec<Acceptance>,
    pub crashes: Vec<Crash>,
    pub messages: SortedMap<MessageId, MessageRecord>,
    /// The process that each node lacks now.
    pub exits: SortedMap<NodeId, Exit>,
    /// `None` until a server has started to listen.
    pub server: Option<NodeId>,
    /// The connections on which a ready node has polled the server without a request.
    pub worker_connections: SortedSet<u64>,
    /// When each connection first showed that it may be [a worker's](Self::is_by_worker).
    background_since: SortedMap<u64, SimTime>,
    /// The connections on which a server first heard of some message, during its request. No worker can do that.
    request_connections: SortedSet<u64>,
    /// The messages that calls have named, each with the index of the server.
    named_at_servers: SortedSet<(MessageId, usize)>,
    /// The random ids in calls and replies, each with its message if it is the id of a job.
    job_ids: SortedMap<String, Option<MessageId>>,
    /// When faults broke or refused connections, and at which nodes.
    pub disconnections: Vec<(NodeId, SimTime)>,
    /// When faults struck background work, and at which nodes.
    pub struck_work: Vec<(NodeId, SimTime)>,
    pub has_seen_tls: bool,
    /// The requests in progress at each node, oldest first.
    open: SortedMap<NodeId, Vec<usize>>,
    /// The request that the latest [`Step::Answering`] has named.
    answering: Option<usize>,
    /// The index of each call, by its connection and its number.
    call_indices: SortedMap<(u64, u64), usize>,
    ready: SortedSet<NodeId>,
    is_next_packet_forged: bool,
}

impl Record {
    /// Records a line. If it is a decision, returns that with its message.
    pub fn follow(&mut self, line: &Line<'_>) -> Option<(MessageId, Decision)> {
        match *line.event {
            Event::Intended { message, node, .. } => {
                self.message(message).sender = Some(node);
                self.message(message).intended_at.get_or_insert(line.at);
            }
            Event::Ready { node, .. } => _ = self.ready.insert(node),
            Event::Died { node, death, fault, .. } => {
                self.record_crash(Crash { node, at: line.at, death, fault })
            }
            Event::FrameSent { message: Some(message), copy, .. } => {
                let is_forged = std::mem::take(&mut self.is_next_packet_forged);
                self.message(message).was_forged |= is_forged;
                self.message(message).was_retried |= copy > 0 && !is_forged;
            }
            _ => {}
        }
        if let Some(alias) = line.alias() {
            self.message(alias.message).name = Some(alias.name.clone());
        } else if let Some((node, step)) = ProgramEvent::node_and_step(line.event) {
            self.record_step(node, step, line.at);
        } else if let Some(Forgery { stage: ForgeryStage::Sent { ahead: 0, is_early: true }, .. }) =
            line.event.seen()
        {
            self.is_next_packet_forged = true;
        } else if let Some(Finding { fact: Fact::AcknowledgementLost, .. }) = line.event.seen() {
            self.requests[self.answering?].is_acknowledgement_lost = true;
        } else if let Some(Finding { message, fact, .. }) = line.event.seen() {
            self.message(message).lacks_effect |= fact.is_missing_effect();
        } else if let Some(NodeEvent::Noted { message, what: HELD, .. }) = line.event.seen() {
            let requests = &self.messages[&message].requests;
            let original = *requests.iter().find(|index| self.requests[**index].copy == 0)?;
            self.requests[original].was_held = true;
        }
        let response: Option<Response> = line.event.seen();
        let decision =
            line.event.seen().and_then(|event| self.record_decision(event, response.is_some(), line.at));
        if let Some(Response { status, .. }) = response {
            self.end_request(status, line.at);
        }
        decision
    }

    fn record_crash(&mut self, crash: Crash) {
        for index in self.open.remove(&crash.node).unwrap_or_default() {
            self.requests[index].end = Some((crash.at, Ending::Crashed(crash)));
        }
        self.ready.remove(&crash.node);
        self.exits.remove(&crash.node);
        self.crashes.push(crash);
    }

    fn record_decision(
        &mut self,
        event: NodeEvent,
        is_response: bool,
        at: SimTime,
    ) -> Option<(MessageId, Decision)> {
        let (message, node, copy, refusal) = match event {
            NodeEvent::Acted { message, node, copy, .. } => (message, node, copy, None),
            NodeEvent::Refused { message, node, copy, why, .. } => (message, node, copy, Some(why)),
            _ => return None,
        };
        // An effect that a worker logs or a count finds belongs to no request.
        let request = self.answering.filter(|index| !self.requests[*index].is_decided);
        let first_request = self.message(message).requests.first().copied();
        let asked_at = self.requests[request.or(first_request)?].asked_at;
        let decision = Decision { node, asked_at, at };
        if let Some(index) = request {
            self.requests[index].is_decided = true;
            if file_with_effects().is_none() {
                self.end_request(refusal.unwrap_or(ACCEPTED), at);
            } else if !is_response {
                self.requests[index].has_logged = true;
            }
        }
        if refusal.is_none() {
            let index = self.acceptances.len();
            self.message(message).acceptances.push(index);
            self.acceptances.push(Acceptance { message, decision, copy, request });
        }
        Some((message, decision))
    }

    fn end_request(&mut self, answer: &'static str, at: SimTime) {
        let Some(index) = self.answering else { return };
        self.requests[index].end = Some((at, Ending::Answered(answer)));
        self.open.entry(self.requests[index].node).or_default().retain(|other| *other != index);
    }

    pub(super) fn record_step(&mut self, node: NodeId, step: Step, at: SimTime) {
        match step {
            Step::Listening => self.server = Some(node),
            Step::Asked { request, message, copy, altered, fields } => {
                let index = self.requests.len();
                self.open.entry(node).or_default().push(index);
                self.message(message).requests.push(index);
                self.requests.push(Request {
                    number: request,
                    message,
                    node,
                    copy,
                    asked_at: at,
                    altered,
                    fields,
                    ..Request::default()
                });
                let is_overlap = self.open_at(node).len() > 1;
                self.for_open(node, |request| request.has_overlapped |= is_overlap);
            }
            Step::Answering { request, reply } => {
                self.answering =
                    self.open_at(node).into_iter().find(|index| self.requests[*index].number == request);
                if let Some(index) = self.answering {
                    self.requests[index].reply = reply;
                }
            }
            Step::RetriedWithoutReply(message) => self.message(message).reply_lost_at = Some(at),
            Step::File(Operation::Write { .. }) => self.for_open(node, |request| request.file_writes += 1),
            Step::DiskError(failure) => {
                self.for_open(node, |request| _ = request.disk_error.get_or_insert(failure.clone()));
            }
            Step::Called { from, server_index, chunk, is_tls_handshake } => {
                self.has_seen_tls |= is_tls_handshake;
                self.record_call(from, server_index, chunk, at);
            }
            Step::Answered(work) if Some(node) == self.server => {
                let Some(call) = self.calls.last_mut() else { return };
                call.has_written |= !work.changed.is_empty();
                let caller = call.node;
                let work = RequestWork { is_shared: call.during.len() > 1, ..(*work).clone() };
                let server_crashes = self.crashes.iter().filter(|crash| crash.node == node).count();
                self.for_undecided(caller, |server_use| {
                    server_use.work = Arc::new(server_use.work.followed_by(&work));
                    server_use.server_crashes = server_crashes;
                });
            }
            Step::Replied { server_index, chunk, .. } => {
                self.for_undecided(node, |server_use| _ = server_use.failed_servers.remove(&server_index));
                self.record_reply(chunk, false, at);
            }
            Step::ReplyLost { chunk, .. } => self.record_reply(chunk, true, at),
            Step::GaveUp { server_index, timeout } => {
                self.record_failure(node, server_index, timeout.is_due_to_fault);
                for index in if timeout.is_due_to_fault { Vec::new() } else { self.open_at(node) } {
                    let message = self.requests[index].message;
                    self.message(message).own_timeout = Some((node, server_index, timeout, at));
                }
            }
            Step::ConnectionRefused { server_index }
            | Step::Disconnected { server_index }
            | Step::CallLost { server_index, .. } => {
                self.disconnections.push((node, at));
                self.record_failure(node, server_index, true);
            }
            Step::ProcessGone { command, stderr } => {
                _ = self.exits.insert(node, Exit { at, command, stderr })
            }
            Step::WorkStruck => self.struck_work.push((node, at)),
            Step::ProcessReplaced => _ = self.exits.remove(&node),
            _ => {}
        }
    }

    /// Lets the id of a job name its message, because a queue may hand out only that id. A random id is taken for a
    /// job's if it first appears with one message, and until it appears with others only.
    fn resolve_job_ids(&mut self, chunk: &mut Chunk) {
        let named = chunk.messages.clone();
        let only_message = if let [message] = named[..] { Some(message) } else { None };
        for id in std::mem::take(&mut chunk.random_ids) {
            let owner = self.job_ids.entry(id).or_insert(only_message);
            if named.is_empty() {
                chunk.messages.extend(*owner);
            } else {
                owner.take_if(|message| !named.contains(message));
            }
        }
    }

    fn record_call(&mut self, node: NodeId, server_index: usize, mut chunk: Chunk, at: SimTime) {
        self.resolve_job_ids(&mut chunk);
        self.for_undecided(node, |server_use| _ = server_use.first_call_at.get_or_insert(at));
        let during = self.open_at(node);
        if during.is_empty() && chunk.messages.is_empty() && self.ready.contains(&node) {
            self.worker_connections.insert(chunk.connection);
        }
        if during.is_empty() && self.ready.contains(&node) && !chunk.is_login {
            self.background_since.entry(chunk.connection).or_insert(at);
        }
        for &message in &chunk.messages {
            let is_requested = during.iter().any(|index| self.requests[*index].message == message);
            if self.named_at_servers.insert((message, server_index)) && is_requested {
                self.request_connections.insert(chunk.connection);
            }
        }
        self.call_indices.insert((chunk.connection, chunk.number), self.calls.len());
        let call = Call {
            at,
            node,
            server_index,
            chunk,
            reply: None,
            is_reply_lost: false,
            ended_at: at,
            has_written: false,
            during,
        };
        self.calls.push(call);
    }

    fn record_reply(&mut self, mut chunk: Chunk, is_lost: bool, at: SimTime) {
        self.resolve_job_ids(&mut chunk);
        let Some(&index) = self.call_indices.get(&(chunk.connection, chunk.number)) else { return };
        let call = &mut self.calls[index];
        call.is_reply_lost |= is_lost;
        if call.during.is_empty() && !chunk.messages.is_empty() {
            self.background_since.entry(chunk.connection).or_insert(call.at);
        }
        // A later reply to the same call, such as a message of a subscription, is not shown.
        if call.reply.is_none() {
            call.reply = Some(chunk);
            call.ended_at = at;
        }
    }

    fn record_failure(&mut self, node: NodeId, server_index: usize, is_due_to_fault: bool) {
        if is_due_to_fault {
            self.for_undecided(node, |server_use| _ = server_use.failed_servers.insert(server_index));
        }
        self.for_open(node, |request| _ = request.failed_server.get_or_insert(server_index));
    }

    fn message(&mut self, message: MessageId) -> &mut MessageRecord {
        self.messages.entry(message).or_default()
    }

    fn open_at(&self, node: NodeId) -> Vec<usize> {
        self.open.get(&node).cloned().unwrap_or_default()
    }

    fn for_open(&mut self, node: NodeId, mut action: impl FnMut(&mut Request)) {
        for index in self.open.get(&node).into_iter().flatten() {
            action(&mut self.requests[*index]);
        }
    }

    fn for_undecided(&mut self, node: NodeId, mut action: impl FnMut(&mut ServerUse)) {
        self.for_open(node, |request| {
            if !request.is_decided {
                action(&mut request.server_use);
            }
        });
    }

    pub fn has_accepted(&self, message: MessageId) -> bool {
        self.messages.get(&message).is_some_and(|facts| !facts.acceptances.is_empty())
    }

    /// The indices of the acceptances of a message, latest first.
    pub fn acceptances_of(&self, message: MessageId) -> impl Iterator<Item = usize> + Clone {
        self.messages[&message].acceptances.iter().rev().copied()
    }

    /// Whether the connection of a call is known to serve only a worker: it has polled or fetched a message
    /// outside any request, and no request is known to have used it.
    fn is_by_worker(&self, call: &Call) -> bool {
        let connection = call.chunk.connection;
        !self.request_connections.contains(&connection)
            && self.background_since.get(&connection).is_some_and(|since| *since <= call.at)
    }

    /// The calls that a request for `message` can have made, each with those requests.
    pub fn calls_for(&self, message: MessageId) -> impl Iterator<Item = (&Call, Vec<usize>)> {
        self.calls.iter().filter_map(move |call| {
            let Chunk { messages, connection, .. } = &call.chunk;
            let is_for_others = !messages.is_empty() || self.worker_connections.contains(connection);
            let mut candidates = call.during.clone();
            candidates.retain(|index| self.requests[*index].message == message);
            if self.is_by_worker(call) || (is_for_others && !messages.contains(&message)) {
                candidates.clear();
            }
            (!candidates.is_empty() || call.names(message)).then_some((call, candidates))
        })
    }

    /// Whether two requests can have raced. They must overlap, and the older must still have had a write to make.
    pub fn may_race(&self, one: Decision, other: Decision) -> bool {
        let (older, newer) = if one.asked_at <= other.asked_at { (one, other) } else { (other, one) };
        let is_write = |call: &&Call| {
            call.has_written && call.node == older.node && (older.asked_at..=older.at).contains(&call.at)
        };
        newer.asked_at < older.at
            && self.calls.iter().rfind(is_write).is_none_or(|last| last.at >= newer.asked_at)
    }

    /// The time from the first request for a message until its first act or its first answer, whichever came later.
    /// It is the median, because faults prolong some requests.
    pub fn usual_request_us(&self) -> u64 {
        let duration_us = |message: &MessageRecord| {
            let mut requests = message.requests.iter().map(|index| &self.requests[*index]);
            let asked_at = requests.clone().next()?.asked_at;
            let accepted_at = self.acceptances[*message.acceptances.first()?].decision.at;
            let answered_at = requests.find_map(|request| request.end).map_or(accepted_at, |(at, _)| at);
            Some(accepted_at.max(answered_at).as_us() - asked_at.as_us())
        };
        let mut durations_us: Vec<u64> = self.messages.values().filter_map(duration_us).collect();
        durations_us.order();
        durations_us.get(durations_us.len() / 2).copied().unwrap_or(0)
    }
}
