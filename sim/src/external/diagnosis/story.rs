//! Follows the requests to an HTTP service, so that a failure can tell the *story* of one message: each request
//! with its calls and its status, and the crashes in between.

use crate::external::boot::event::{ProgramEvent, Step};
use crate::external::command::ExternalProgram;
use crate::ledger::observer::Line;
use crate::plan::Death;
use crate::program::attacks::forgeries::{Forgery, ForgeryStage};
use crate::program::prelude::*;
use crate::program::service_events::{Fact, Finding, Response};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, REPLAYED};

/// A sentence shows this many calls of a request at most: those that name its message, and its last ones.
const MAX_CALLS: usize = 5;
const LAST_CALLS: usize = 2;

/// A story shows the first calls outside its requests.
const MAX_BACKGROUND_CALLS: usize = 4;

/// Only the start of a call or a reply is shown.
const MAX_CHARACTERS: usize = 48;

/// A story shows the first requests and the last one.
const FIRST_REQUESTS: usize = 3;

#[derive(Clone, Copy, Debug)]
pub struct Crash {
    pub node: NodeId,
    pub at: SimTime,
    pub death: Death,
    pub fault: Option<FaultId>,
}

/// A call that reached the server.
#[derive(Clone, Debug)]
pub struct Call {
    pub server_index: usize,
    connection: u64,
    pub text: String,
    pub names_message: bool,
    reply: Option<String>,
    pub is_reply_lost: bool,
}

/// A call whose reply a small case may lose.
#[derive(Clone, Debug)]
pub struct SuspectCall {
    pub call: Call,
    /// When a worker made it, which may run on any replica.
    pub outside_request_at: Option<SimTime>,
}

#[derive(Clone, Copy, Debug)]
pub enum Ending {
    Responded { copy: u32, status: &'static str },
    Crashed(Crash),
}

#[derive(Clone, Debug)]
pub struct Request {
    pub node: NodeId,
    pub asked_at: SimTime,
    /// The field that an attacker has changed.
    pub altered: Option<&'static str>,
    pub calls: Vec<Call>,
    /// The index of the first server to which a connection failed or a call timed out.
    pub failed_server: Option<usize>,
    /// Whether it may have stored the id: a call named the message, or the service began a file operation.
    pub may_have_stored: bool,
    /// Whether a line of the log reported an act while it was in progress.
    pub has_logged: bool,
    is_acknowledgement_lost: bool,
    pub end: Option<(SimTime, Ending)>,
}

impl Request {
    pub const fn is_interrupted(&self) -> bool {
        self.failed_server.is_some() || matches!(self.end, Some((_, Ending::Crashed(_))))
    }

    pub fn overlaps(&self, later: &Self) -> bool {
        self.end.is_none_or(|(ended_at, _)| later.asked_at < ended_at)
    }

    pub fn notable_calls(&self) -> impl Iterator<Item = &Call> {
        let first_of_last = self.calls.len().saturating_sub(LAST_CALLS);
        let calls = self.calls.iter().enumerate();
        calls.filter(move |(index, call)| call.names_message || *index >= first_of_last).map(|(_, call)| call)
    }

    fn describe(&self) -> String {
        let kind = match self.end {
            Some((_, Ending::Responded { copy: REPLAYED, .. })) => "replay",
            Some((_, Ending::Responded { copy: 1.., .. })) => "retry",
            _ => "request",
        };
        let mut steps: Vec<String> = self.notable_calls().take(MAX_CALLS).map(Call::describe).collect();
        if let Some(index) = self.failed_server
            && !self.calls.iter().any(|call| call.is_reply_lost)
        {
            steps.push(format!("a call to {} fails", ExternalProgram::describe_server(index)));
        }
        if self.has_logged {
            steps.push("it logs the act".to_owned());
        }
        steps.push(match self.end {
            Some((_, Ending::Responded { status, .. })) if self.is_acknowledgement_lost => {
                format!("{status}, which the sender does not get")
            }
            Some((_, Ending::Responded { status, .. })) => status.to_owned(),
            Some((_, Ending::Crashed(crash))) => crash.describe(),
            None => "no response yet".to_owned(),
        });
        let change = self.altered.map(|field| format!(" with {field} changed")).unwrap_or_default();
        format!("t={}, {kind} to {}{change}: {}", self.asked_at, self.node, steps.join("; "))
    }
}

impl Call {
    fn describe(&self) -> String {
        let shortened = |text: &str| match text.char_indices().nth(MAX_CHARACTERS) {
            Some((end, _)) => format!("{}...", &text[..end]),
            None => text.to_owned(),
        };
        let call = shortened(&self.text);
        match &self.reply {
            Some(reply) if self.is_reply_lost => format!("`{call}` -> `{}` is lost", shortened(reply)),
            Some(reply) => format!("`{call}` -> `{}`", shortened(reply)),
            None => format!("`{call}`"),
        }
    }
}

impl Crash {
    pub fn describe(&self) -> String {
        match self.death {
            Death::Power => format!("{} loses power", self.node),
            Death::Process => format!("{} crashes", self.node),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Story {
    pub requests: Vec<Request>,
    /// The calls that named it while their node had no request for it, such as those of a worker.
    pub background: Vec<(SimTime, NodeId, Call)>,
    /// Whether a forgery with its id preceded it.
    pub was_forged: bool,
    /// The latest line of the log that reported an act while its node had no request for it.
    pub unrequested_act: Option<(NodeId, SimTime)>,
}

/// The stories of all messages of a run.
#[derive(Default)]
pub struct Stories {
    by_message: SortedMap<MessageId, Story>,
    by_name: SortedMap<String, MessageId>,
    /// The message of each node's latest call, if that was outside a request and has had no reply.
    awaiting_reply: SortedMap<NodeId, MessageId>,
    /// The requests in progress, oldest first: the node, the message and the index in its story.
    open: Vec<(NodeId, MessageId, usize)>,
    /// The connections on which a call has named a message.
    established: SortedSet<u64>,
    pub crashes: Vec<Crash>,
    is_next_packet_forged: bool,
}

impl Stories {
    pub fn of(&self, message: MessageId) -> Option<&Story> {
        self.by_message.get(&message).filter(|story| !story.requests.is_empty())
    }

    pub fn follow(&mut self, line: &Line<'_>) {
        if let Some(alias) = line.alias() {
            self.by_name.insert(alias.name.clone(), alias.message);
        }
        match *line.event {
            Event::Died { node, death, fault, .. } => {
                let crash = Crash { node, at: line.at, death, fault };
                self.for_requests_at(node, |request, _| {
                    request.end = Some((crash.at, Ending::Crashed(crash)))
                });
                self.open.retain(|(open_at, ..)| *open_at != node);
                self.crashes.push(crash);
            }
            Event::FrameSent { message: Some(message), .. } if self.is_next_packet_forged => {
                self.is_next_packet_forged = false;
                self.story(message).was_forged = true;
            }
            _ => {}
        }
        if let Some((node, step)) = ProgramEvent::node_and_step(line.event) {
            self.record_step(node, step, line.at);
        } else if let Some(Response { node, message, copy, status, .. }) = line.event.seen() {
            let Some(position) = self.position(node, message) else { return };
            let (.., index) = self.open.remove(position);
            self.story(message).requests[index].end = Some((line.at, Ending::Responded { copy, status }));
        } else if let Some(Finding { message, node, fact }) = line.event.seen() {
            let mut requests = self.story(message).requests.iter_mut();
            let has_just_ended = |request: &&mut Request| request.end.is_some_and(|(at, _)| at == line.at);
            if let Fact::AcknowledgementLost = fact
                && let Some(request) =
                    requests.rfind(|request| request.node == node && has_just_ended(request))
            {
                request.is_acknowledgement_lost = true;
            }
        } else if let Some(NodeEvent::Acted { node, message, .. }) = line.event.seen() {
            let index = self.position(node, message).map(|position| self.open[position].2);
            let story = self.story(message);
            match index {
                Some(index) => story.requests[index].has_logged = true,
                None => story.unrequested_act = Some((node, line.at)),
            }
        } else if let Some(Forgery { stage: ForgeryStage::Sent { ahead: 0 }, .. }) = line.event.seen() {
            self.is_next_packet_forged = true;
        }
    }

    /// A replica's calls count for all of its requests in progress, except those that name another message.
    fn record_step(&mut self, node: NodeId, step: Step, at: SimTime) {
        match step {
            Step::Asked { message, altered } => {
                let requests = &mut self.story(message).requests;
                requests.push(Request {
                    node,
                    asked_at: at,
                    altered,
                    calls: Vec::new(),
                    failed_server: None,
                    may_have_stored: false,
                    has_logged: false,
                    is_acknowledgement_lost: false,
                    end: None,
                });
                let index = requests.len() - 1;
                self.open.push((node, message, index));
            }
            Step::Called { from, server_index, connection, text, .. } => {
                let call = Call {
                    server_index,
                    connection,
                    text,
                    names_message: false,
                    reply: None,
                    is_reply_lost: false,
                };
                self.record_call(from, call, at);
            }
            Step::File(_) => self.for_requests_at(node, |request, _| request.may_have_stored = true),
            Step::Replied { text, .. } => self.record_reply(node, &text, false),
            Step::ReplyLost { to, text, .. } => self.record_reply(to, &text, true),
            Step::ConnectionRefused { server_index }
            | Step::Disconnected { server_index }
            | Step::CallLost { server_index, .. }
            | Step::GaveUp { server_index, .. } => {
                self.for_requests_at(node, |request, _| {
                    _ = request.failed_server.get_or_insert(server_index)
                });
            }
            _ => {}
        }
    }

    /// The message whose id is in this text.
    fn named_in(&self, text: &str) -> Option<MessageId> {
        let mut words = text.split(|character: char| !character.is_ascii_digit() && character != '-');
        words.find_map(|word| self.by_name.get(word.trim_matches('-'))).copied()
    }

    fn record_call(&mut self, node: NodeId, mut call: Call, at: SimTime) {
        let named = self.named_in(&call.text);
        call.names_message = named.is_some();
        // What precedes the first such call on a connection is its handshake.
        let ends_handshake = call.names_message && self.established.insert(call.connection);
        self.for_requests_at(node, |request, message| {
            if ends_handshake {
                request.calls.retain(|earlier| earlier.connection != call.connection);
            }
            if named.is_none_or(|named| named == message) {
                request.calls.push(call.clone());
                request.may_have_stored |= call.names_message;
            }
        });
        self.awaiting_reply.remove(&node);
        if let Some(message) = named.filter(|message| self.position(node, *message).is_none()) {
            self.story(message).background.push((at, node, call));
            self.awaiting_reply.insert(node, message);
        }
    }

    fn record_reply(&mut self, node: NodeId, text: &str, is_lost: bool) {
        let answer = |call: Option<&mut Call>| {
            if let Some(call) = call.filter(|call| call.reply.is_none()) {
                call.reply = Some(text.to_owned());
                call.is_reply_lost = is_lost;
            }
        };
        if let Some(message) = self.awaiting_reply.remove(&node) {
            let mut calls = self.story(message).background.iter_mut();
            return answer(calls.rfind(|(_, caller, _)| *caller == node).map(|(.., call)| call));
        }
        self.for_requests_at(node, |request, _| answer(request.calls.last_mut()));
    }

    fn story(&mut self, message: MessageId) -> &mut Story {
        self.by_message.entry(message).or_default()
    }

    /// The position in `open` of the node's oldest request for this message.
    fn position(&self, node: NodeId, message: MessageId) -> Option<usize> {
        self.open.iter().position(|open| (open.0, open.1) == (node, message))
    }

    /// Calls `action` with each request in progress at `node`, and its message.
    fn for_requests_at(&mut self, node: NodeId, mut action: impl FnMut(&mut Request, MessageId)) {
        for (_, message, index) in self.open.iter().filter(|(open_at, ..)| *open_at == node) {
            let story = self.by_message.entry(*message).or_default();
            action(&mut story.requests[*index], *message);
        }
    }

    /// The story in sentences, with the crashes of `server` between its first request and its last.
    pub fn describe(&self, story: &Story, server: Option<NodeId>) -> Vec<String> {
        let count = story.requests.len();
        let mut lines: Vec<(SimTime, String)> = Vec::new();
        for (index, request) in story.requests.iter().enumerate() {
            if index < FIRST_REQUESTS || index + 1 == count {
                lines.push((request.asked_at, request.describe()));
            } else if index == FIRST_REQUESTS {
                lines.push((request.asked_at, format!("[... {} more]", count - 1 - FIRST_REQUESTS)));
            }
        }
        let background = story.background.iter().take(MAX_BACKGROUND_CALLS);
        lines.extend(
            background.map(|(at, node, call)| {
                (*at, format!("t={at}, {node} outside a request: {}", call.describe()))
            }),
        );
        let span = story.requests[0].asked_at..story.requests[count - 1].asked_at;
        let crashes =
            self.crashes.iter().filter(|crash| Some(crash.node) == server && span.contains(&crash.at));
        lines
            .extend(crashes.take(1).map(|crash| (crash.at, format!("t={}, {}", crash.at, crash.describe()))));
        lines.sort_by_key(|(at, _)| *at);
        lines.into_iter().map(|(_, line)| line).collect()
    }
}
