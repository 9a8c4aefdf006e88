//! Records the messages, requests, responses and log lines of a node that runs an HTTP service.
//!
//! With `acted.status`, a response is the decision. With `acted.log`, each line is an act, and a response
//! without one is a refusal until a line comes. With `acted.command`, the first successful response counts as the
//! act, and the counts of the effects show whether that was true.

use super::http::deliveries::{self, Answer, AttemptState, Delivery, Named};
use super::http::{ServiceOutput, counts, file_with_effects, provider, record_match, record_output};
use super::requests::Task;
use super::{ProgramNode, intern};
use crate::external::boot::event::Step;
use crate::external::boot::sessions::Session;
use crate::external::command::ExternalProgram;
use crate::external::command::request_file::{Acted, RequestFile};
use crate::external::protocol::{Decision, Header, Verdict};
use crate::program::service::{self, Presumption};
use crate::program::service_events::{Fact, Finding};
use crate::program::tested_topics::TopicReport;
use crate::program::{Message, Packet};
use crate::tested::Topic;
use crate::units::REPLAYED;
use crate::world::World;
use bytes::Bytes;

impl ProgramNode {
    /// Sends the original of a message.
    pub(super) fn send_packet(&self, message: &Message, bytes: Bytes) {
        let Some(file) = file_with_effects() else { return self.peer.send(message, bytes) };
        let Some(packet) = self.peer.send_and_keep(message, bytes) else { return };
        let is_retried = file.acknowledged.is_some();
        self.peer.node.alive(|world| {
            let index = deliveries::with(|deliveries| deliveries.add(packet, is_retried, world.now()));
            if is_retried {
                provider::start(world, index);
            }
        });
    }

    /// Records that the service gets a request for this packet, and returns the packet to decide.
    pub(super) fn record_request(&self, header: &Header, packet: Packet) -> Packet {
        let node = self.peer.id();
        if let Some(file) = file_with_effects() {
            self.peer.node.alive(|world| {
                record_names(file, header, &packet);
                deliveries::with(|deliveries| {
                    deliveries.receivers.insert(node);
                    if packet.is_authentic() {
                        record_taken(world, deliveries.of(packet.id()), &packet);
                    }
                });
                counts::record_activity(world);
            });
        }
        if !ExternalProgram::http().is_some_and(RequestFile::needs_shared_numbers) || packet.copy == REPLAYED
        {
            return packet;
        }
        // The service sees one sequence, in which the packets of different senders can overtake each other.
        let highest = deliveries::with(|deliveries| {
            let highest = deliveries.highest_numbers.entry(node).or_default();
            *highest = header.number.max(*highest);
            *highest
        });
        if header.number < highest { packet.overtaken() } else { packet }
    }

    pub(super) fn handle_service_output(&mut self, output: ServiceOutput) {
        match output {
            ServiceOutput::Logged(copy) => self.record_line(copy),
            ServiceOutput::Responded { request, status, is_success } => {
                if let Some(task) = self.finish_request(request) {
                    self.record_response(task, intern(status), is_success);
                }
            }
        }
    }

    fn record_line(&mut self, copy: Packet) {
        if copy.is_authentic() {
            deliveries::with(|deliveries| deliveries.of(copy.id()).has_effect = true);
        }
        match self.take_undecided(&copy) {
            Some(packet) => self.peer.act(packet),
            None if copy.is_authentic() => self.peer.act_without_request(copy),
            None => self.peer.act(copy),
        }
        self.peer.node.alive(counts::record_activity);
    }

    /// Takes the packet out of the oldest request that is for the same message as `copy`, or the same forgery.
    fn take_undecided(&mut self, copy: &Packet) -> Option<Packet> {
        let is_same =
            |packet: &Packet| packet.id() == copy.id() && packet.is_authentic() == copy.is_authentic();
        self.pending.values_mut().find_map(|pending| {
            let Task::Decide(packet) = &pending.task else { return None };
            if !is_same(packet) {
                return None;
            }
            let acted = Task::Respond(packet.frameless_copy());
            let Task::Decide(packet) = std::mem::replace(&mut pending.task, acted) else { return None };
            Some(packet)
        })
    }

    fn record_response(&self, task: Task, status: &'static str, is_success: bool) {
        let file = file_with_effects();
        record_output(|| self.boot.with_session(Session::stderr));
        match (task, file) {
            (Task::Decide(packet), Some(file)) if packet.is_authentic() => {
                self.record_answer(file, packet, status, is_success, Presumption::Refused);
            }
            (Task::Respond(packet), Some(file)) if packet.is_authentic() => {
                self.record_answer(file, packet, status, is_success, Presumption::None);
            }
            (Task::Decide(packet), None) if is_success => {
                record_match();
                self.peer.act(packet);
            }
            (Task::Decide(packet), _) => {
                let verdict = Verdict::Refuse { reason: Some(status.to_owned()) };
                self.decide(packet, Decision { verdict, reply: None });
            }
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
        let copy = packet.frameless_copy();
        let may_be_act = is_success && matches!(file.acted, Acted::Command(_));
        let presume_act = |world: &mut World| {
            deliveries::with(|deliveries| deliveries.of(packet.id()).presume_act(world, node))
        };
        if may_be_act && self.peer.node.alive(presume_act) == Some(true) {
            presumption = Presumption::Accepted;
        } else if presumption == Presumption::Refused && packet.copy != REPLAYED {
            self.boot.report(Step::Stderr(self.boot.with_session(Session::stderr)));
        }
        self.peer.respond(packet, status, presumption);
        self.peer.node.alive(|world| {
            let answer = Answer { node, status, at: world.now() };
            deliveries::with(|deliveries| {
                let delivery = deliveries.of(copy.id());
                delivery.last_answer = Some(answer);
                if copy.copy != REPLAYED {
                    inform_sender(world, delivery, copy.copy, answer, is_success);
                }
            });
            counts::record_activity(world);
        });
    }
}

/// Lets lines of output name the packet. A genuine packet takes its names over from a forgery.
fn record_names(file: &RequestFile, header: &Header, packet: &Packet) {
    let names = match &file.acted {
        Acted::Log(pattern) => vec![pattern.id_of(header)],
        _ => file.names_of(header),
    };
    deliveries::with(|deliveries| {
        for name in names {
            if packet.is_authentic() {
                deliveries.names.insert(name, Named::Genuine(packet.id()));
            } else {
                deliveries.names.entry(name).or_insert_with(|| Named::Forged(packet.extra_copy()));
            }
        }
    });
}

fn record_taken(world: &World, delivery: &mut Delivery, packet: &Packet) {
    delivery.first_asked_at.get_or_insert(world.now());
    if packet.copy == delivery.attempt.copy {
        delivery.attempt.state =
            AttemptState::Taken { boot: world.life(delivery.attempt.target), at: world.now() };
    }
}

/// Passes on the answer to this copy of a message.
fn inform_sender(world: &mut World, delivery: &mut Delivery, copy: u32, answer: Answer, is_success: bool) {
    if copy == delivery.attempt.copy {
        delivery.attempt.state = AttemptState::Answered(answer.status);
    }
    if !is_success {
        return;
    }
    if delivery.is_retried && service::take_armed_retry(world, &delivery.packet) {
        let message = delivery.packet.id();
        world.record_event(&Finding { message, node: answer.node, fact: Fact::AcknowledgementLost });
        return world.observe(answer.node, &TopicReport::Tried(Topic::Retries));
    }
    delivery.is_retried = false;
    delivery.promise.get_or_insert(answer);
}
