//! The *story* of one message to an HTTP service: each request with its calls and its status, the calls of workers,
//! and the crashes in between. A call is attributed to a request only if no other can have made it.

use super::record::{Call, Crash, Decision, Ending, Record, Request};
use crate::boot::event::Chunk;
use crate::command::ExternalProgram;
use crate::node::http::TIMED_OUT;
use groundhog_core::plan::Death;
use groundhog_core::sorted::SharedSort;
use groundhog_core::units::{MessageId, NodeId, REPLAYED, SimTime};
use groundhog_core::words::counted;

/// A sentence shows this many calls of a request at most. Those that made an effect are shown in any case.
const MAX_CALLS: usize = 5;
const LAST_CALLS: usize = 2;

/// A story shows this many of the calls without a request, and this many of the requests that acted.
const MAX_OTHER_CALLS: usize = 4;
const MAX_ACTORS: usize = 4;

/// Besides those, it shows the first requests and the last one.
const FIRST_REQUESTS: usize = 2;

/// Only the start of a call or a reply is shown, unless it is SQL.
const MAX_CHARACTERS: usize = 60;

/// A request, and what is attributed to it.
#[derive(Clone, Debug)]
pub struct Handling {
    pub request: Request,
    pub calls: Vec<Call>,
}

pub struct Story<'r> {
    pub record: &'r Record,
    pub message: MessageId,
    /// There is at least one.
    pub requests: Vec<Handling>,
    /// The calls that named it outside its requests, such as those of a worker.
    pub background: Vec<Call>,
    /// The calls that one of several requests made.
    pub unowned: Vec<Call>,
    /// Recognises the calls that made its effects, if it has several and the calls show that.
    is_effect: fn(&Call) -> bool,
}

impl<'r> Story<'r> {
    pub fn of(record: &'r Record, message: MessageId) -> Option<Self> {
        let indices = &record.messages.get(&message).filter(|facts| !facts.requests.is_empty())?.requests;
        let handling =
            |index: &usize| Handling { request: record.requests[*index].clone(), calls: Vec::new() };
        let requests = indices.iter().map(handling).collect();
        let mut story = Self {
            record,
            message,
            requests,
            background: Vec::new(),
            unowned: Vec::new(),
            is_effect: |_| false,
        };
        for (call, candidates) in record.calls_for(message) {
            if call.chunk.is_login && !call.is_reply_lost {
                continue;
            }
            let is_for_message = call.chunk.messages.contains(&message) || candidates == call.during;
            let running = story.requests.iter().filter(|handling| handling.may_have_made(call));
            let calls = match candidates[..] {
                [] => &mut story.background,
                [owner] if is_for_message && running.count() == 1 => {
                    &mut story.requests[indices.partition_point(|index| *index < owner)].calls
                }
                _ if is_for_message || call.names(message) || call.is_reply_lost => &mut story.unowned,
                _ => continue,
            };
            // A blocking call can be much older than the message that it fetches.
            let is_fetch = candidates.is_empty() && !call.chunk.messages.contains(&message);
            calls.push(Call { at: if is_fetch { call.ended_at } else { call.at }, ..call.clone() });
        }
        // A server need not write its files, and a command need not share a word with the calls.
        let tests: [fn(&Call) -> bool; 3] = [
            |call| call.has_written && call.chunk.names_effects,
            |call| call.chunk.names_effects,
            |call| call.has_written,
        ];
        let is_repeated = |test: &fn(&Call) -> bool| story.calls().filter(|call| test(call)).count() > 1;
        story.is_effect = tests.into_iter().find(is_repeated).unwrap_or(story.is_effect);
        Some(story)
    }

    /// The faults that struck background work which may have been for this message.
    fn work_faults(&self) -> impl Iterator<Item = (NodeId, SimTime)> {
        let first = &self.requests[0].request;
        let faults = self.record.struck_work.iter().copied();
        faults.filter(|(node, at)| {
            *at >= first.asked_at && (self.record.server.is_some() || *node == first.node)
        })
    }

    pub fn has_struck_work(&self) -> bool {
        self.work_faults().next().is_some()
    }

    /// The crash that struck that work, unless another fault may be the cause instead.
    pub fn work_crash(&self) -> Option<Crash> {
        let [fault] = Vec::from_iter(self.work_faults())[..] else { return None };
        self.record.crashes.iter().copied().find(|crash| (crash.node, crash.at) == fault)
    }

    /// The first fault at a worker's node after its last call for the message: when it came, and what it was.
    pub fn fault_after_work(&self) -> Option<(SimTime, String)> {
        let last = self.background.last()?;
        let follows = |node: NodeId, at: SimTime| node == last.node && at >= last.at;
        let crash = self.record.crashes.iter().find(|crash| follows(crash.node, crash.at));
        let crash = crash.map(|crash| (crash.at, crash.describe()));
        let disconnection = self.record.disconnections.iter().find(|(node, at)| follows(*node, *at));
        let disconnection = disconnection.map(|(node, at)| (*at, format!("a connection of {node} fails")));
        crash.into_iter().chain(disconnection).min_by_key(|(at, _)| *at)
    }

    /// Whether the work on the message ends with a call whose reply was lost.
    pub fn ends_with_lost_reply(&self) -> bool {
        self.background.last().is_some_and(|call| call.is_reply_lost)
    }

    pub fn calls(&self) -> impl Iterator<Item = &Call> {
        self.requests.iter().flat_map(|handling| &handling.calls).chain(&self.background).chain(&self.unowned)
    }

    pub fn effect_calls(&self) -> impl Iterator<Item = &Call> {
        self.calls().filter(|call| (self.is_effect)(call))
    }

    /// The calls that a request has made or can have made.
    pub fn possible_calls<'s>(&'s self, handling: &'s Handling) -> impl Iterator<Item = &'s Call> {
        handling.calls.iter().chain(self.unowned.iter().filter(|call| handling.may_have_made(call)))
    }

    /// The requests that can have made its effects. Those are all, unless their calls or their writes tell.
    pub fn actors(&self) -> Vec<&Handling> {
        let matching = |test: &dyn Fn(&Handling) -> bool| -> Vec<&Handling> {
            self.requests.iter().filter(|handling| test(handling)).collect()
        };
        let callers = matching(&|handling| self.possible_calls(handling).any(self.is_effect));
        let writers = matching(&|handling| handling.request.file_writes > 0);
        match (callers.is_empty(), writers.len()) {
            (false, _) => callers,
            (true, 2..) => writers,
            (true, _) => matching(&|_| true),
        }
    }

    /// The story in sentences, with the first crash of the server between its first request and its last. If the
    /// message `is_lost`, it also has the fault that followed its work.
    pub fn describe(
        &self,
        interrupted: Option<&Handling>,
        is_lost: bool,
        overtaker: Option<&Request>,
    ) -> Vec<String> {
        let actors = self.actors();
        let shown: Vec<&Handling> = if actors.len() < self.requests.len() { actors } else { Vec::new() };
        let shown = shown.into_iter().take(MAX_ACTORS).chain(interrupted);
        let is_shown = |index: usize| {
            index < FIRST_REQUESTS
                || index + 1 == self.requests.len()
                || shown.clone().any(|handling| std::ptr::eq(handling, &self.requests[index]))
        };
        let mut lines: Vec<(SimTime, String)> = Vec::new();
        let indices: Vec<usize> = (0..self.requests.len()).collect();
        for group in indices.chunk_by(|left, right| !is_shown(*left) && !is_shown(*right)) {
            let handling = &self.requests[group[0]];
            let text = if group.len() == 1 {
                self.describe_request(handling)
            } else {
                format!("[... {} more]", group.len())
            };
            lines.push((handling.request.asked_at, text));
        }
        let has_worker =
            self.record.calls.iter().any(|call| call.during.is_empty() && !call.chunk.messages.is_empty());
        let unknown_caller =
            if has_worker { "in a request or in the background" } else { "in one of its requests" };
        for (calls, place) in [(&self.background, "outside a request"), (&self.unowned, unknown_caller)] {
            for call in self.most_telling(calls.iter().collect(), MAX_OTHER_CALLS) {
                let text = format!("t={}, {} {place}: {}", call.at, call.node, call.describe(self.message));
                lines.push((call.at, text));
            }
        }
        let span = self.requests[0].request.asked_at..self.requests[self.requests.len() - 1].request.asked_at;
        let is_between = |crash: &&Crash| Some(crash.node) == self.record.server && span.contains(&crash.at);
        if let Some(crash) = self.record.crashes.iter().find(is_between) {
            lines.push((crash.at, format!("t={}, {}", crash.at, crash.describe())));
        }
        if is_lost && let Some((at, fault)) = self.fault_after_work() {
            lines.push((at, format!("t={at}, {fault}")));
        }
        if let Some(Request { message, node, asked_at, .. }) = overtaker {
            let name = self.record.messages[message].name.clone().unwrap_or_else(|| message.to_string());
            lines.push((*asked_at, format!("t={asked_at}, the newer message {name} overtakes it at {node}")));
        }
        lines.order_by_key(|(at, _)| *at);
        let mut lines: Vec<String> = lines.into_iter().map(|(_, line)| line).collect();
        let timeouts =
            self.record.requests.iter().filter(|request| request.answer() == Some(TIMED_OUT)).count();
        if timeouts > 0 {
            lines.push(format!("{} of this run timed out", counted(timeouts as u64, "request")));
        }
        lines
    }

    /// At most `limit` of `calls`, in order of time.
    fn most_telling<'c>(&self, mut calls: Vec<&'c Call>, limit: usize) -> Vec<&'c Call> {
        calls.order_by_key(|call| {
            let is_effect = call.chunk.names_effects && (self.is_effect)(call);
            // These show how a job left its queue, and how far it got.
            let mut ends = self.background.first().into_iter().chain(self.background.last());
            let is_end_of_work = ends.any(|end| std::ptr::eq(end, *call));
            (!is_effect, !call.is_reply_lost, !is_end_of_work, !call.has_written, !call.names(self.message))
        });
        calls.truncate(limit);
        calls.order_by_key(|call| call.at);
        calls
    }

    fn describe_request(&self, handling: &Handling) -> String {
        let request = &handling.request;
        let kind = match request.copy {
            0 if request.was_held => "held request",
            0 => "request",
            REPLAYED => "replay",
            _ => "retry",
        };
        let calls = self.most_telling(handling.notable_calls().collect(), MAX_CALLS);
        let mut steps: Vec<String> = calls.into_iter().map(|call| call.describe(self.message)).collect();
        let doubt = if request.has_overlapped { ", for this request or another" } else { "" };
        if let Some(index) = request.failed_server
            && !handling.calls.iter().any(|call| call.is_reply_lost)
        {
            steps.push(format!("a call to {} fails{doubt}", ExternalProgram::describe_server(index)));
        }
        steps.extend(request.disk_error.iter().map(|failure| format!("{failure}{doubt}")));
        if request.has_logged {
            steps.push("it logs the act".to_owned());
        }
        steps.push(match request.end {
            Some((_, Ending::Answered(status))) if request.is_acknowledgement_lost => {
                format!("{status}, which the sender does not get")
            }
            Some((_, Ending::Answered(status))) => status.to_owned(),
            Some((_, Ending::Crashed(crash))) => crash.describe(),
            None => "no response yet".to_owned(),
        });
        let change = match request.altered {
            Some(field) => format!(" with {field} changed"),
            None if handling.repeats_headers() => " with a repeated header line".to_owned(),
            None => String::new(),
        };
        format!("t={}, {kind} to {}{change}: {}", request.asked_at, request.node, steps.join("; "))
    }
}

impl Handling {
    fn may_have_made(&self, call: &Call) -> bool {
        call.node == self.request.node && self.request.may_run_at(call.at)
    }

    pub const fn is_interrupted(&self) -> bool {
        self.request.failed_server.is_some() || matches!(self.request.end, Some((_, Ending::Crashed(_))))
    }

    pub fn repeats_headers(&self) -> bool {
        let copy = self.request.copy;
        copy != REPLAYED && ExternalProgram::http().is_some_and(|file| file.repeats_headers(copy))
    }

    /// The number of its writes, to its node's files or at the server.
    pub fn writes(&self) -> usize {
        self.request.own_file_writes() + self.calls.iter().filter(|call| call.has_written).count()
    }

    pub fn may_have_stored(&self) -> bool {
        self.request.file_writes + self.writes() > 0
            || self.calls.iter().any(|call| call.is_reply_lost || call.names(self.request.message))
    }

    pub fn decision(&self) -> Decision {
        let Request { node, asked_at, end, .. } = self.request;
        Decision { node, asked_at, at: end.map_or(asked_at, |(at, _)| at) }
    }

    /// The calls that name the message or change something, and the last ones. That leaves out handshakes.
    pub fn notable_calls(&self) -> impl Iterator<Item = &Call> {
        let is_notable =
            |call: &Call| call.names(self.request.message) || call.has_written || call.is_reply_lost;
        let after_notable = self.calls.iter().rposition(is_notable).unwrap_or(0);
        let first_of_last = after_notable.max(self.calls.len().saturating_sub(LAST_CALLS));
        let calls = self.calls.iter().enumerate();
        calls.filter(move |(index, call)| is_notable(call) || *index >= first_of_last).map(|(_, call)| call)
    }
}

impl Call {
    /// Whether it or its reply names the message.
    pub fn names(&self, message: MessageId) -> bool {
        self.reply.iter().chain([&self.chunk]).any(|chunk| chunk.messages.contains(&message))
    }

    /// The key, if the call is a `SET ... NX` or a `SETNX` that succeeded.
    pub fn lock(&self) -> Option<&str> {
        let is = |word: &str, expected: [&str; 2]| expected.iter().any(|one| word.eq_ignore_ascii_case(one));
        let words = self.chunk.text.split(' ');
        let key = words.clone().skip_while(|word| !is(word, ["SET", "SETNX"])).nth(1)?;
        let has_succeeded = is(self.reply.as_ref()?.text.rsplit([' ', '+']).next()?, ["OK", "1"]);
        (has_succeeded && words.into_iter().any(|word| is(word, ["NX", "SETNX"]))).then_some(key)
    }

    /// Of a pipeline, this quotes the command that names `message`.
    pub fn describe(&self, message: MessageId) -> String {
        if self.chunk.is_login && self.is_reply_lost {
            return "the reply to a login is lost".to_owned();
        }
        let shortened = |text: &str| match text.char_indices().nth(MAX_CHARACTERS) {
            Some((end, _)) => format!("{}...", &text[..end]),
            None => text.to_owned(),
        };
        let quote = |chunk: &Chunk| match chunk.commands.iter().find(|(named, _)| *named == message) {
            Some((_, command)) => format!("...; {}", shortened(command)),
            None => shortened(&chunk.text),
        };
        let call = match (&self.chunk.statement, ExternalProgram::server_name(self.server_index)) {
            (Some(statement), Some(server)) => format!("{server}: {statement}"),
            (Some(statement), None) => statement.clone(),
            (None, _) => quote(&self.chunk),
        };
        match &self.reply {
            Some(reply) if self.is_reply_lost => format!("`{call}` -> `{}` is lost", quote(reply)),
            Some(reply) => format!("`{call}` -> `{}`", quote(reply)),
            None => format!("`{call}`"),
        }
    }
}

impl Crash {
    fn describe(&self) -> String {
        match self.death {
            Death::Power => format!("{} loses power", self.node),
            Death::Process => format!("{} crashes", self.node),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::boot::event::Step;
    use groundhog_core::units::{ActionId, NodeId};

    const REPLICA: NodeId = NodeId(0);
    const SERVER: NodeId = NodeId(1);

    const fn message(ordinal: u32) -> MessageId {
        MessageId { action: ActionId(0), ordinal }
    }

    /// `?1` is a request for message 1, and `7>get:1` a call on connection 7 that names
    /// that message. `7<ok` is the reply to the connection's only call, and `#` is the id of a job.
    fn record(steps: &str) -> Record {
        let mut record = Record::default();
        for (step, at) in steps.split(' ').zip(0..) {
            let (head, text) = step.split_once(['?', '>', '<']).unwrap();
            let messages = text.split_once(':').map(|(_, ordinal)| message(ordinal.parse().unwrap()));
            let chunk = || Chunk {
                connection: head.parse().unwrap(),
                number: 1,
                text: text.to_owned(),
                messages: Vec::from_iter(messages),
                random_ids: Vec::from_iter(text.contains('#').then(|| "job".to_owned())),
                is_login: text == "login",
                ..Chunk::default()
            };
            let (node, step) = if head.is_empty() {
                let message = message(text.parse().unwrap());
                (
                    REPLICA,
                    Step::Asked { request: 0, message, copy: 0, altered: None, fields: Default::default() },
                )
            } else if step.contains('>') {
                (
                    SERVER,
                    Step::Called { from: REPLICA, server_index: 0, chunk: chunk(), is_tls_handshake: false },
                )
            } else {
                (REPLICA, Step::Replied { from: SERVER, server_index: 0, chunk: chunk() })
            };
            record.record_step(node, step, SimTime(at));
        }
        record
    }

    /// The calls of message 0.
    fn attributed(steps: &str) -> Vec<String> {
        Story::of(&record(steps), message(0)).unwrap().calls().map(|call| call.describe(message(0))).collect()
    }

    #[test]
    fn a_call_that_two_requests_can_have_made_is_given_to_neither() {
        let record = record("?0 6>get:0 ?0 7>get:0 8>set:0 9>set:0");
        let story = Story::of(&record, message(0)).unwrap();
        assert_eq!(Vec::from_iter(story.requests.iter().map(|handling| handling.calls.len())), [1, 0]);
        assert_eq!(Vec::from_iter(story.unowned.iter().map(|call| call.chunk.connection)), [7, 8, 9]);
    }

    #[test]
    fn the_calls_of_a_worker_belong_to_no_request_in_progress() {
        let record = record("8>pop ?0 7>push:0 ?0 8<job:0 8>charge:0");
        let story = Story::of(&record, message(0)).unwrap();
        assert_eq!(Vec::from_iter(story.background.iter().map(|call| &call.chunk.text)), ["pop", "charge:0"]);
    }

    #[test]
    fn a_failed_call_is_attributed_only_to_a_request_that_is_alone() {
        for (steps, is_certain) in [("?0", true), ("?0 ?1", false)] {
            let mut record = record(steps);
            record.record_step(REPLICA, Step::ConnectionRefused { server_index: 0 }, SimTime(0));
            let story = Story::of(&record, message(0)).unwrap().describe(None, false, None).concat();
            assert_eq!(story.contains("fails;"), is_certain, "{story}");
        }
    }

    #[test]
    fn a_story_has_only_its_own_calls_each_with_its_own_reply() {
        for (steps, expected) in [
            ("?0 7>begin 7<ok 8>get:0 8<nil", &["`begin` -> `ok`", "`get:0` -> `nil`"][..]),
            // A call without a name may be for either message.
            ("?0 ?1 7>begin 7<ok", &[]),
            ("?0 ?1 7>get:0 8>get:1 8<one 7<zero", &["`get:0` -> `zero`"]),
            ("?0 7>login 7<ok", &[]),
            ("8>pop ?0 7>push#:0 8<#", &["`push#:0`", "`pop` -> `#`"]),
            // An id that is older than the message is not that of its job.
            ("6>register# 8>pop ?0 7>push#:0 8<#", &["`push#:0`"]),
            // A worker's reply names the message.
            ("?0 ?1 7>get:1 8>pop 8<job:0", &["`pop` -> `job:0`"]),
        ] {
            assert_eq!(attributed(steps), expected, "{steps}");
        }
    }
}
