//! Records the messages, requests, responses and log lines of a node that runs an HTTP service.
//!
//! With `acted.status`, a response is the decision. With `acted.log`, each line is an act, and a response
//! without one is a refusal until a line comes. With `acted.command`, the first successful response counts as the
//! act, and the counts of the effects show whether that was true.

use super::ProgramNode;
use super::http::deliveries::{Deliveries, Delivery, Forgery, Named};
use super::http::history::{Answer, AttemptState, Count, History, Moment};
use super::http::{Response, ServiceOutput, TIMED_OUT, counts, file_with_effects, provider};
use super::reasons::intern;
use super::requests::Task;
use crate::boot::event::{Excuse, Step};
use crate::boot::sessions::Session;
use crate::command::ExternalProgram;
use crate::command::request_file::{Acted, NO_RESPONSE, RequestFile};
use crate::protocol::Header;
use crate::work;
use bytes::Bytes;
use groundhog_core::program::service;
use groundhog_core::program::service::Presumption;
use groundhog_core::program::service_events::{Fact, Finding};
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Message, Packet};
use groundhog_core::units::{NodeId, REPLAYED, SimTime};
use groundhog_core::untested::Topic;
use groundhog_core::world::World;

impl ProgramNode {
    /// Sends the original of a message.
    pub(super) fn send_packet(&self, message: &Message, bytes: Bytes) {
        let Some(file) = file_with_effects() else { return self.peer.send(message, bytes) };
        let Some(packet) = self.peer.send_and_keep(message, bytes) else { return };
        let is_retried = file.is_retried();
        self.peer.node.alive(|world| {
            let index = self.deliveries.with(|deliveries| deliveries.add(packet, is_retried, world.now()));
            if is_retried {
                provider::start(world, index);
            }
        });
    }

    /// How long a sender's attempt has waited for its turn, if that is longer than its timeout. A real sender has
    /// no such queue, so the attempt must be stamped as if it were made now.
    pub(super) fn queue_time_ms(&self, packet: &Packet) -> u64 {
        let timeout = ExternalProgram::http().and_then(RequestFile::timeout);
        let Some(timeout) = timeout.filter(|_| packet.is_authentic()) else { return 0 };
        let waited_ms = self.peer.node.alive(|world| {
            self.deliveries.with(|deliveries| {
                // A replay is no attempt, and keeps its stamp.
                let attempt = deliveries.of(packet.id()).history.attempts.get(packet.copy as usize)?;
                Some((world.now().0 - attempt.began_at.0) / 1_000_000)
            })
        });
        waited_ms.flatten().filter(|waited_ms| u128::from(*waited_ms) > timeout.as_millis()).unwrap_or(0)
    }

    /// Records that the service gets a request for this packet, and returns the packet to decide.
    pub(super) fn record_request(&self, header: &Header, packet: Packet) -> Packet {
        let node = self.peer.id();
        if let Some(file) = file_with_effects() {
            self.peer.node.alive(|world| {
                self.deliveries.with(|deliveries| {
                    record_names(deliveries, file, header, &packet, world.now());
                    deliveries.receivers.insert(node);
                    if packet.is_authentic() {
                        record_taken(world, node, deliveries.of(packet.id()), packet.copy);
                    }
                });
                counts::record_activity(world, file);
            });
        }
        if let Some(file) = ExternalProgram::http().filter(|_| packet.is_authentic()) {
            self.report_sharing(file, header);
            if let Some(replica) = &self.replica {
                replica.name_message(packet.id(), file.names_of(header));
            }
        }
        if !ExternalProgram::http().is_some_and(RequestFile::needs_shared_numbers) || packet.copy == REPLAYED
        {
            return packet;
        }
        // The service sees one sequence, in which the packets of different senders can overtake each other.
        let highest = self.deliveries.with(|deliveries| {
            let highest = deliveries.highest_numbers.entry(node).or_default();
            *highest = header.number.max(*highest);
            *highest
        });
        if header.number < highest { packet.overtaken() } else { packet }
    }

    pub(super) fn handle_service_output(&mut self, output: ServiceOutput) {
        match output {
            ServiceOutput::Logged(copy) => self.record_line(copy),
            ServiceOutput::Responded { request, response } => self.finish_with(request, response),
        }
    }

    pub(super) fn finish_with(&mut self, request: u64, mut response: Response) {
        let waited = self.pending.get(&request).map(|pending| self.elapsed() - pending.since);
        let timeout = ExternalProgram::http().and_then(RequestFile::timeout);
        if timeout.is_some() && waited > timeout {
            response =
                Response { status: TIMED_OUT.to_owned(), is_success: false, is_2xx: false, ..response };
        }
        // A service that fails at a malformed signature closes the connection first, and exits a moment later.
        let is_malformed = self.pending.get(&request).is_some_and(|pending| pending.has_malformed_signature);
        if response.status != NO_RESPONSE {
            self.boot.excuse.take_if(|excuse| matches!(excuse, Excuse::MalformedSignature));
        } else if is_malformed {
            self.boot.excuse.get_or_insert(Excuse::MalformedSignature);
        }
        if let Some(task) = self.finish_request(request, None) {
            self.record_response(task, response);
        }
    }

    /// Reports if an earlier event had the same key or the same object as this one.
    fn report_sharing(&self, file: &RequestFile, &Header { from, number, .. }: &Header) {
        let (first_sender, first_number) = self.deliveries.with(|deliveries| {
            let first_sender = *deliveries.senders_by_number.entry(number).or_insert(from);
            (first_sender, *deliveries.numbers_by_sender.entry(from).or_insert(number))
        });
        if file.sharing.has_keys && first_sender != from {
            self.peer.observe(&TopicReport::Tried(Topic::SharedKeys));
        }
        if file.sharing.has_objects && first_number != number {
            self.peer.observe(&TopicReport::Tried(Topic::SharedObjects));
        }
    }

    fn record_line(&mut self, copy: Packet) {
        let Some(file) = file_with_effects() else { return };
        let Some(at) = self.peer.node.alive(|world| world.now()) else { return };
        self.deliveries.with(|deliveries| {
            deliveries.matching.has_matched = true;
            if copy.is_authentic() {
                let history = &mut deliveries.of(copy.id()).history;
                let effects = history.effects() + 1;
                history.counts.push(Count { at, effects, moment: Moment::Busy, last_fault_at: None });
            }
        });
        match self.take_undecided(&copy) {
            Some(packet) => self.peer.act(packet),
            None if copy.is_authentic() => {
                self.peer.node.alive(|world| work::record_worker(world, self.peer.id()));
                self.peer.act_without_request(copy);
            }
            None => self.peer.act(copy),
        }
        self.peer.node.alive(|world| counts::record_activity(world, file));
    }

    /// Takes the packet out of the oldest request that is for the same message as `copy`, or the same forgery.
    fn take_undecided(&mut self, copy: &Packet) -> Option<Packet> {
        let is_same =
            |packet: &Packet| packet.id() == copy.id() && packet.is_authentic() == copy.is_authentic();
        self.pending.iter_mut().find_map(|(&request, pending)| {
            let Task::Decide(packet) = &pending.task else { return None };
            if !is_same(packet) {
                return None;
            }
            self.boot.report(Step::Answering { request, reply: None });
            let acted = Task::Respond(packet.frameless_copy());
            let Task::Decide(packet) = std::mem::replace(&mut pending.task, acted) else { return None };
            Some(packet)
        })
    }

    fn record_response(&self, task: Task, response: Response) {
        let Response { status, body, is_success, is_2xx } = response;
        let status = intern(status);
        let (packet, presumption) = match task {
            Task::Decide(packet) => (packet, Presumption::Refused),
            Task::Respond(packet) => (packet, Presumption::None),
            Task::Open | Task::Number(_) => return,
        };
        let file = file_with_effects();
        let stderr = || self.boot.with_session(Session::stderr);
        self.deliveries.with(|deliveries| {
            let matching = &mut deliveries.matching;
            matching.record_answer(status, &body);
            matching.record_output(stderr);
            // A wrong `acted.status` would have no success of its own.
            matching.has_success |= packet.is_authentic() && if file.is_some() { is_success } else { is_2xx };
            matching.has_matched |= file.is_none() && is_success;
        });
        let is_logged = file.is_some_and(|file| matches!(file.acted, Acted::Log(_)));
        if presumption == Presumption::Refused && packet.copy != REPLAYED && (is_logged || !is_success) {
            let mut lines = stderr();
            lines.push(format!("[answer: {}]", format!("{status} {body}").trim_end()));
            self.boot.report(Step::Stderr(lines));
        }
        match file {
            Some(file) if packet.is_authentic() => {
                self.record_answer(file, packet, status, is_success, presumption)
            }
            None if is_success => self.peer.act(packet),
            _ if presumption == Presumption::Refused => self.peer.refuse(packet, status),
            _ => {}
        }
    }

    /// `presumption` holds unless the response is the first success of a service whose log is not read.
    fn record_answer(
        &self,
        file: &RequestFile,
        packet: Packet,
        status: &'static str,
        is_success: bool,
        mut presumption: Presumption,
    ) {
        let node = self.peer.id();
        let message = packet.id();
        let copy = packet.copy;
        let may_be_act = is_success && matches!(file.acted, Acted::Command(_));
        let presume_act = |world: &mut World| {
            self.deliveries.with(|deliveries| deliveries.of(message).presume_act(world, node))
        };
        if may_be_act && self.peer.node.alive(presume_act) == Some(true) {
            presumption = Presumption::Accepted;
        }
        self.peer.respond(packet, status, presumption);
        self.peer.node.alive(|world| {
            self.deliveries.with(|deliveries| {
                let delivery = deliveries.of(message);
                set_state(delivery, copy, AttemptState::Answered(status));
                let is_promise = is_success && copy != REPLAYED && reaches_sender(world, delivery, node);
                if is_promise {
                    delivery.is_retried = false;
                    delivery.history.late_retry_at = None;
                }
                if copy != REPLAYED && delivery.resumed_at.is_some() {
                    world.observe(node, &TopicReport::Tried(Topic::LateRetries));
                }
                delivery.history.answers.push(Answer { node, status, at: world.now(), is_promise });
            });
            counts::record_activity(world, file);
        });
    }
}

/// Lets lines of output name the packet. A genuine packet takes its names over from a forgery.
fn record_names(
    deliveries: &mut Deliveries,
    file: &RequestFile,
    header: &Header,
    packet: &Packet,
    now: SimTime,
) {
    let names = match &file.acted {
        Acted::Log(pattern) => vec![pattern.id_of(header)],
        _ => file.names_of(header),
    };
    if packet.is_authentic() {
        return deliveries.names.extend(names.into_iter().map(|name| (name, Named::Genuine(packet.id()))));
    }
    for name in names {
        deliveries.names.entry(name).or_insert(Named::Forged(deliveries.forgeries.len()));
    }
    let history = History::new(packet.receiver(), now);
    deliveries.forgeries.push(Forgery { packet: packet.extra_copy(), history, is_announced: false });
}

fn record_taken(world: &World, node: NodeId, delivery: &mut Delivery, copy: u32) {
    delivery.history.first_asked_at.get_or_insert(world.now());
    set_state(delivery, copy, AttemptState::Taken { boot: world.life(node), at: world.now() });
}

/// A replay is no attempt of the sender, so it changes nothing.
fn set_state(delivery: &mut Delivery, copy: u32, state: AttemptState) {
    if let Some(attempt) = delivery.history.attempts.get_mut(copy as usize) {
        attempt.state = state;
    }
}

/// Whether an acknowledgement from `node` arrives. The plan loses some, and may delay their retries.
fn reaches_sender(world: &mut World, delivery: &mut Delivery, node: NodeId) -> bool {
    // A second late retry would come after the sender has stopped.
    if !delivery.is_retried || delivery.resumed_at.is_some() {
        return true;
    }
    let Some(delay_us) = service::take_armed_retry(world, &delivery.packet) else { return true };
    world.record_event(&Finding { message: delivery.packet.id(), node, fact: Fact::AcknowledgementLost });
    world.observe(node, &TopicReport::Tried(Topic::Retries));
    delivery.has_lost_acknowledgement = true;
    if provider::is_late(delay_us) {
        // The service has stored the id by now, so the retry outlasts a TTL of the same length.
        delivery.history.late_retry_at = Some(world.now().plus_ns(delay_us * 1_000));
        delivery.is_retried = false;
    }
    false
}
