//! Turns work into requests, and answers into decisions. [`protocol`](crate::protocol) defines the
//! requests and answers, and [`http`](super::http) those of a service.

use super::ProgramNode;
use super::reasons::{self, intern};
use super::replies::Reply;
use crate::boot::event::{PacketFields, SIGNATURE_SPELLING, Step};
use crate::boot::sessions::Session;
use crate::boot::{SEED_PURPOSE, Stop, with_world};
use crate::command::ExternalProgram;
use crate::command::request_file::RequestFile;
use crate::protocol::numbering::Numbering;
use crate::protocol::wire;
use crate::protocol::wire::Wire;
use crate::protocol::{
    Answer, Decision, Echo, Header, NUMBER_LIMIT, Number, Numbered, Opened, Request, UNSPECIFIED_REASON,
    VERSION, Verdict, excerpt, extra_output,
};
use futures_util::FutureExt;
use groundhog_core::program::attacks::forgeries::SignatureDefect;
use groundhog_core::program::peer::NUMBERS_USED_UP;
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Message, Packet, Refusing, ServerAccess, Work};
use groundhog_core::units::{MessageId, NodeId, REPLAYED};
use groundhog_core::untested::Topic;
use serde_json::Value;
use std::time::Duration;

/// The number of requests that a concurrent program gets at a time.
const MAX_CONCURRENT_REQUESTS: usize = 4;

/// The most packets that a counter which wraps sends before it does. A first burst should cross the wrap.
const MAX_PACKETS_BEFORE_WRAP: u64 = 6;

/// The purpose of the random number that selects how many it sends.
const WRAP_PURPOSE: u64 = SEED_PURPOSE + 1;

/// What an experiment adds to the numbers of one sender. No other sender counts this far.
const RENUMBERING_SHIFT: u64 = 1 << 20;

/// A request that the program has not answered.
pub struct Pending {
    pub task: Task,
    /// The request as the program gets it.
    pub text: String,
    pub since: Duration,
    /// The message of its packet, unless that is forged.
    message: Option<MessageId>,
    /// Whether its signature does not have the form that the sender gives it.
    pub has_malformed_signature: bool,
}

impl Pending {
    pub fn may_need_lost_reply(&self) -> bool {
        matches!(self.task, Task::Number(Outgoing { reply: Reply::LostUndeclared, .. }))
    }
}

/// What an answer is needed for.
pub enum Task {
    Open,
    Number(Outgoing),
    Decide(Packet),
    /// A service has reported that it acted, and has not responded yet.
    Respond(Packet),
}

/// A message that needs a number.
pub struct Outgoing {
    message: Message,
    stamp_ms: u64,
    /// For a program that declares retries: an id that is the same in every retry of the message.
    stable_id: Option<u64>,
    reply: Reply,
}

fn has_unusual_signature(packet: &Packet) -> bool {
    packet.spelling().is_some()
        || packet.signature_defect().is_some_and(|defect| defect != SignatureDefect::Wrong)
}

/// The field in which the program gets this packet altered, if it does.
fn altered_field(header: &Header) -> Option<&'static str> {
    if header.http.spelling.is_some() {
        return Some(SIGNATURE_SPELLING);
    }
    if header.unsigned == 0 {
        return None;
    }
    ExternalProgram::http().map_or(Some("`unsigned`"), |file| file.unsigned_field().map(intern))
}

impl ProgramNode {
    pub(super) fn ask_to_open(&mut self) -> Result<(), String> {
        let request = Request::Open {
            protocol: VERSION,
            node: self.peer.id().0,
            boot: self.peer.life().0,
            at_ms: self.boot.now().wall_ms(),
            // Like every number in the protocol, the seed must fit in 53 bits.
            seed: self.peer.random(SEED_PURPOSE) % NUMBER_LIMIT,
            parameter: self.boot.config.parameter,
        };
        let text = self.to_json(&request);
        let number = self.add_request(Task::Open, text, None);
        // A service has opened once it accepts connections.
        if self.service.is_some() { Ok(()) } else { self.submit(&[number]) }
    }

    /// Whether the program can take another request. None follows a `send` before its answer, so that packets
    /// leave in the order of their numbers.
    pub(super) fn takes_work(&self) -> bool {
        // A service may still be working on requests that have timed out, and more would only bury it.
        let capacity =
            if self.declarations.concurrent && !self.has_timed_out { MAX_CONCURRENT_REQUESTS } else { 1 };
        self.pending.len() < capacity
            && !self.pending.values().any(|pending| matches!(pending.task, Task::Number(_)))
    }

    /// Handles `first`, and all other waiting work that the program can take.
    pub(super) async fn start_work(&mut self, first: Work) -> Result<(), Stop> {
        let mut numbers = Vec::new();
        let mut next = Some(first);
        while let Some(work) = next.take() {
            let is_used_up = self.boot.with_session(|session| session.numbering.is_used_up);
            match work {
                Work::Send(message) if !self.declarations.sends => self.count_and_send(message),
                // A retry may still reuse its number.
                Work::Send(new) if new.copy == 0 && is_used_up => self.peer.discard(&new, NUMBERS_USED_UP),
                work => {
                    self.spend_cpu_time().await;
                    // The program's timers must not see a request that it has not got yet.
                    if numbers.is_empty() {
                        self.run_timers().await?;
                    }
                    numbers.push(match work {
                        Work::Send(message) => self.ask_for_number(message),
                        Work::Packet(packet) => self.ask_to_decide(packet),
                    });
                }
            }
            if self.takes_work() {
                next = self.peer.next().now_or_never();
            }
        }
        if numbers.is_empty() {
            return Ok(());
        }
        self.submit(&numbers)?;
        self.take_turn().await
    }

    /// Waits for the simulated time that the scenario charges for one request.
    async fn spend_cpu_time(&self) {
        if self.boot.config.cpu_us > 0 {
            self.peer.host().sleep(Duration::from_micros(self.boot.config.cpu_us)).await;
            self.peer.observe(&TopicReport::Tried(Topic::CpuTime));
        }
    }

    /// Encodes the request that will be added next.
    fn to_json(&self, request: &Request<'_>) -> String {
        request.to_json(self.declarations.concurrent.then_some(self.request_count))
    }

    /// Returns the number of the request.
    fn add_request(&mut self, task: Task, text: String, message: Option<MessageId>) -> u64 {
        self.boot.mirror.begin_request(self.pending.is_empty());
        if self.pending.is_empty() {
            self.replica.iter_mut().for_each(|replica| replica.forget_unanswered_calls());
        }
        let number = self.request_count;
        self.request_count += 1;
        let has_malformed_signature = matches!(&task, Task::Decide(packet) if has_unusual_signature(packet));
        self.pending
            .insert(number, Pending { task, text, since: self.elapsed(), message, has_malformed_signature });
        self.publish_requests();
        number
    }

    /// Ends a request, and returns what its answer is needed for.
    pub(super) fn finish_request(&mut self, number: u64, reply: Option<Value>) -> Option<Task> {
        let pending = self.pending.remove(&number)?;
        if pending.message.is_some() {
            self.boot.report(Step::Answering { request: number, reply });
        }
        self.answered_at = self.elapsed();
        if self.pending.is_empty() {
            self.replica.iter_mut().for_each(|replica| replica.forget_unanswered_calls());
        }
        self.publish_requests();
        Some(pending.task)
    }

    /// Tells the simulator and the gate which requests are in progress.
    fn publish_requests(&mut self) {
        if self.service.is_some() {
            self.peer.set_owes_response(!self.pending.is_empty());
        }
        let Some(replica) = &mut self.replica else { return };
        let messages = self.pending.values().filter_map(|pending| pending.message).collect();
        replica.set_requests(messages, self.is_instant && !self.pending.is_empty());
    }

    /// Hands these requests to the program at once.
    fn submit(&mut self, numbers: &[u64]) -> Result<(), String> {
        self.prepare_turn()?;
        let texts: Vec<String> = numbers.iter().map(|number| self.pending[number].text.clone()).collect();
        self.boot.with_process(|process| {
            process.restart_timeout();
            match &mut self.service {
                Some(service) => process.while_held(|| {
                    numbers.iter().zip(&texts).try_for_each(|(number, text)| service.send(*number, text))
                }),
                None => process.send(&texts),
            }
        })
    }

    /// How far the clock of its sender is ahead, if that is not a node.
    pub(super) fn clock_lead_ms(&self, message: MessageId) -> Option<u64> {
        self.clock_leads_ms.get(&message.action).copied()
    }

    /// A sender that is ahead has an id of its own, because a receiver may distrust whatever it sends later.
    fn sender_of(&self, message: &Message) -> u16 {
        match self.clock_lead_ms(message.id) {
            Some(_) => with_world(&self.peer, |world| world.plan.nodes.len() as u16),
            None => self.peer.id().0,
        }
    }

    fn prepare_to_send(&self, message: Message) -> Outgoing {
        let stable_id = self
            .declarations
            .retries
            .then(|| self.boot.with_session(|session| session.numbering.stable_id(message.id)));
        Outgoing { message, stamp_ms: self.boot.now().wall_ms(), stable_id, reply: Reply::Absent }
    }

    /// Sends a message for a program that does not number its own packets.
    pub(super) fn count_and_send(&self, message: Message) {
        let outgoing = self.prepare_to_send(message);
        let max_number = self.declarations.max_number();
        let next = |numbering: &mut Numbering| numbering.next(message.skip_to(), max_number);
        let number = if self.declarations.numbers_wrap {
            let below_max = self.peer.random(WRAP_PURPOSE) % MAX_PACKETS_BEFORE_WRAP;
            self.boot.with_session(|session| session.numbering.next_wrapping(below_max, max_number))
        } else if ExternalProgram::http().is_some_and(RequestFile::needs_shared_numbers) {
            self.deliveries.with(|deliveries| next(&mut deliveries.shared_numbering))
        } else {
            self.boot.with_session(|session| next(&mut session.numbering))
        };
        match number {
            Some(number) => self.send(outgoing, number),
            None => self.peer.discard(&message, NUMBERS_USED_UP),
        }
    }

    fn ask_for_number(&mut self, message: Message) -> u64 {
        let outgoing = Outgoing { reply: self.take_reply(&message), ..self.prepare_to_send(message) };
        let text = self.to_json(&Request::Send {
            at_ms: outgoing.stamp_ms,
            to: message.to.0,
            message: outgoing.stable_id.map(|id| wire::message_field(self.sender_of(&message), id)),
            reply: if let Reply::Passed(reply) = &outgoing.reply { Some(reply.clone()) } else { None },
            skip_to: message.skip_to(),
        });
        self.add_request(Task::Number(outgoing), text, None)
    }

    fn ask_to_decide(&mut self, mut packet: Packet) -> u64 {
        let mut header = Wire::decode(&packet.bytes).header(&self.declarations);
        header.http.signature_defect = packet.signature_defect();
        header.http.spelling = packet.spelling();
        if self.renumbered_sender == Some(NodeId(header.from)) {
            let range = self.declarations.max_number() + 1;
            header.number = (header.number + RENUMBERING_SHIFT.min(range / 4)) % range;
        }
        // It may be refused, as a packet that another has overtaken may.
        if self.clock_lead_ms(packet.id()).is_some() {
            packet = packet.overtaken();
        }
        let text = match &self.service {
            Some(service) => {
                header.stamp_ms += self.queue_time_ms(&packet);
                packet = self.record_request(&header, packet);
                service.request_for(&header)
            }
            None => self.to_json(&Request::Packet { at_ms: self.boot.now().wall_ms(), header: &header }),
        };
        let is_forged = header.authentic == Some(false);
        let message = if is_forged { None } else { Some(packet.id()) };
        if let Some(message) = message {
            let altered = altered_field(&header);
            self.boot.report(Step::Asked {
                request: self.request_count,
                message,
                copy: packet.copy,
                altered,
                fields: self.fields_of(&header),
            });
            self.peer.observe(&ServerAccess::Began(message));
            if packet.copy == 0 && self.service.is_none() {
                self.remember_files(message);
                self.count_wrap(packet.from, header.number);
            }
            if self.pending.values().any(|pending| pending.message == Some(message)) {
                self.peer.observe(&TopicReport::Tried(Topic::Overlaps));
            }
        }
        self.add_request(Task::Decide(packet), text, message)
    }

    fn fields_of(&self, &Header { number, stamp_ms, unsigned, .. }: &Header) -> PacketFields {
        let wraps_after = self.declarations.numbers_wrap.then(|| self.declarations.max_number());
        PacketFields { number, stamp_ms, unsigned, wraps_after }
    }

    /// Counts an original packet if it is from before the wrap, and follows one from after it.
    fn count_wrap(&mut self, sender: NodeId, number: u64) {
        let half_range = self.declarations.max_number() / 2;
        let previous = self.latest_numbers.insert(sender, number);
        if self.declarations.numbers_wrap && previous.is_some_and(|previous| number > previous + half_range) {
            self.peer.observe(&TopicReport::Tried(Topic::NumberWrap));
        }
    }

    /// Applies a line of a program that speaks the JSON-lines protocol.
    pub(super) fn handle_answer(&mut self, line: &[u8]) -> Result<(), Stop> {
        let oldest = *self.pending.first_key_value().ok_or_else(|| extra_output(line))?.0;
        let number = if self.declarations.concurrent { Echo::parse(line)?.request } else { oldest };
        let decision = Decision::parse(line);
        let reply = decision.as_ref().ok().and_then(|decision| decision.reply.clone());
        match self.finish_request(number, reply) {
            Some(Task::Open) => self.become_ready(Opened::parse(line)?)?,
            Some(Task::Number(outgoing)) => match self.parse_number(line) {
                Err(_) if outgoing.reply == Reply::LostUndeclared => {
                    self.peer.observe(&TopicReport::Unavailable(Topic::LostAcknowledgements));
                    self.peer.withhold(&outgoing.message);
                }
                answer => self.send_numbered(outgoing, answer?),
            },
            Some(Task::Decide(packet)) => {
                if packet.is_authentic() {
                    self.decided.insert(packet.id());
                }
                self.decide(packet, decision?);
            }
            Some(Task::Respond(_)) | None => {
                return Err(format!("an answer{} is for no request in progress", excerpt(line)).into());
            }
        }
        Ok(())
    }

    fn parse_number(&self, line: &[u8]) -> Result<Numbered, String> {
        match Numbered::parse(line)? {
            Numbered::Number(number) if number > self.declarations.max_number() => {
                Err(format!("the program gave a packet the number {number}, which exceeds its number_bits"))
            }
            answer => Ok(answer),
        }
    }

    /// Sends a message with the number that the program chose, unless it has withheld the message.
    fn send_numbered(&self, outgoing: Outgoing, answer: Numbered) {
        let message = outgoing.message;
        let Numbered::Number(number) = answer else {
            if matches!(outgoing.reply, Reply::Passed(_)) && message.is_repeat {
                self.record_acknowledgement();
            }
            self.end_exchange(message.id);
            return self.peer.withhold(&message);
        };
        // A retry may reuse a number of its own message, so `exec/number-once` must not see that number
        // twice.
        let is_reused = self.declarations.retries
            && !self.boot.with_session(|session| session.numbering.record_if_new(message.id, number));
        if is_reused || outgoing.reply == Reply::LostUndeclared {
            return self.send(outgoing, number);
        }
        let max_number = self.declarations.max_number();
        let has_room =
            |session: &mut Session| session.numbering.record_wrapping(message.to, number, max_number);
        if self.declarations.numbers_wrap && !self.boot.with_session(has_room) {
            return self.peer.discard(&message, NUMBERS_USED_UP);
        }
        self.boot.report(Step::Numbered { to: message.to, number });
        self.send(outgoing, number);
    }

    fn send(&self, Outgoing { mut message, stamp_ms, stable_id, .. }: Outgoing, number: u64) {
        // `skip_to` asks the sender to raise its counter. If it has not, the packet does not count as a skip.
        if message.skip_to().is_some_and(|skip_to| number < skip_to) {
            message = message.without_skip();
        }
        let wire = Wire {
            from: self.sender_of(&message),
            to: message.to.0,
            number,
            sends: self.declarations.sends,
            stamp_ms: stamp_ms + self.clock_lead_ms(message.id).unwrap_or(0),
            // A retry echoes the token with which the receiver challenged the previous copy.
            token: message.challenge(),
            message: stable_id,
            // Only an attacker changes these two fields.
            unsigned: 0,
            forged: false,
            retry: None,
        };
        let is_original = message.copy == 0;
        if is_original {
            self.peer.name_message(message.id, &wire.message_name());
        }
        self.send_packet(&message, wire.encode(message.bytes));
    }

    fn decide(&self, packet: Packet, Decision { verdict, mut reply }: Decision) {
        if matches!(verdict, Verdict::Refuse { .. }) && packet.copy != REPLAYED {
            self.boot.report(Step::Stderr(self.boot.with_session(Session::stderr)));
            self.compare_files(packet.id());
            self.peer.observe(&Refusing { packet: packet.as_recorded(), has_reply: reply.is_some() });
            self.follow_lost_reply(&packet, &mut reply);
        }
        if let Some(reply) = reply {
            self.peer.reply(&packet, reply.to_string().into());
        }
        match verdict {
            Verdict::Accept => self.peer.act(packet),
            Verdict::Refuse { reason } => {
                self.peer.refuse(packet, reason.map_or(UNSPECIFIED_REASON, reasons::name_of))
            }
            Verdict::Challenge { token: Number(token) } => self.peer.challenge(packet, token),
        }
    }
}
