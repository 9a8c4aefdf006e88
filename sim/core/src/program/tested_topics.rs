//! Counts the attacks and faults that really reached a program, for the `not tested` line of a pass.
//!
//! Planning a [`Topic`] is not enough: most count only when a node decides a packet that exercises them. To
//! tell what a replay exercises, the node's [`NodeHistory`] is compared with the one saved when it accepted
//! the original.

use super::guarantee::{Guarantee, Restarts};
use super::prelude::*;
use super::work::{Packet, Tampering};
use super::{CHALLENGE, clock_leads_ms};
use crate::invariants::{EffectCause, View};
use crate::ledger::paged_map::PagedMap;
use crate::outcome::Outcome;
use crate::plan::{Death, DiskProfile};
use crate::units::{ActionId, REPLAYED};
use crate::untested::{LONG_RUN_MESSAGES, Tested, Topic};

/// A value that a node passes to [`TestedTopics`] with `World::observe`. Invariants do not see it.
pub enum TopicReport {
    /// The topic has reached the program.
    Tried(Topic),
    /// The topic cannot be tested with this program, or with the way in which it is run.
    Unavailable(Topic),
    /// The topic is counted for this program, although it is not for every program.
    Applies(Topic),
    /// The topic is not counted for this program.
    Irrelevant(Topic),
    /// The node could not use its server for the packet that it is deciding.
    ServerUnavailable,
    /// The program is an HTTP service whose requests are signed.
    Signed,
    /// Another replica gets a copy of a request that has been held since this time.
    Held { since: SimTime },
    /// The node has decided this packet.
    Decided { packet: Packet, is_accepted: bool },
}

/// What has happened to a node so far.
#[derive(Clone, Copy, Default)]
struct NodeHistory {
    /// The number of original packets that it has decided.
    new_packets: u64,
    crashes: u64,
    power_failures: u64,
    has_decided_forgery: bool,
    /// Whether the server was unavailable for the packet that it is deciding.
    has_missed_server: bool,
}

/// The topics that one run has exercised so far.
pub struct TestedTopics {
    is_disk_strict: bool,
    is_signed: bool,
    /// The age beyond which a replay may be accepted, and so tests nothing. 0 if there is none.
    horizon_ms: u64,
    /// Whether a replay after a restart may be accepted, and so tests nothing.
    may_forget: bool,
    server: Option<NodeId>,
    nodes: Vec<NodeHistory>,
    /// When a node first accepted each message, and its history at that time.
    accepted: PagedMap<(NodeId, MessageId), (SimTime, NodeHistory)>,
    /// The numbers of the original packets that were decided, in ascending order, by sender and receiver.
    decided_numbers: SortedMap<(NodeId, NodeId), Vec<u64>>,
    /// For each receiver, the sender of the first genuine packet that it decided.
    first_senders: SortedMap<NodeId, NodeId>,
    /// See [`clock_leads_ms`].
    clock_leads_ms: SortedMap<ActionId, u64>,
    tested: Tested,
}

impl TestedTopics {
    pub fn new(plan: &Plan) -> Self {
        let server = plan.protection.server(plan);
        let mut tested = Tested::new(plan.protection.is_external(), server.is_some());
        // An external program with a finite horizon may expire old messages by the timestamps of files, which
        // are real.
        if plan.protection.is_external() && Guarantee::of(plan).horizon_ms > 0 {
            tested.rule_out(Topic::RealTimers);
        }
        let may_forget = Guarantee::of(plan).restarts == Restarts::Forget;
        if may_forget {
            [Topic::Crashes, Topic::Durability, Topic::StrictDisk]
                .into_iter()
                .for_each(|topic| tested.stop_counting(topic));
        }
        Self {
            server,
            may_forget,
            is_disk_strict: plan.profile.disk == DiskProfile::Strict,
            is_signed: false,
            horizon_ms: Guarantee::of(plan).horizon_ms,
            nodes: vec![NodeHistory::default(); plan.nodes.len()],
            accepted: PagedMap::default(),
            decided_numbers: SortedMap::new(),
            first_senders: SortedMap::new(),
            clock_leads_ms: clock_leads_ms(plan),
            tested,
        }
    }

    pub fn event(&mut self, event: &Event<'_>) {
        match *event {
            Event::Died { node, death, .. } => self.record_crash(node, death),
            Event::ClockSet { .. } => self.tested.count(Topic::ClockSteps),
            Event::DiskAnswered { error: Some(_), injected: true, .. } => {
                self.tested.count(Topic::DiskErrors)
            }
            _ => {}
        }
        // `BlockingForgeries` tests that a forgery cannot make a node refuse genuine packets. The run can
        // still pass if something else excuses this refusal, but it must not claim to have tested the topic.
        // Nothing is excused if a sender retries its signed request until it has an effect.
        let is_retried = self.is_signed && !self.tested.is_ruled_out(Topic::Loss);
        if !is_retried && self.may_be_blocked_by_forgery(event) {
            self.tested.rule_out(Topic::BlockingForgeries);
        }
    }

    /// Whether the event is the refusal of a new, in-order packet by a node that has seen a forgery.
    fn may_be_blocked_by_forgery(&self, event: &Event<'_>) -> bool {
        let Some(NodeEvent::Refused { message, node, in_order: true, why, .. }) = event.seen::<NodeEvent>()
        else {
            return false;
        };
        // A challenge is reported as a refusal, but it only asks the sender to repeat the message.
        why != CHALLENGE
            && self.nodes[node.index()].has_decided_forgery
            && !self.accepted.contains_key((node, message))
    }

    fn record_crash(&mut self, node: NodeId, kind: Death) {
        // A server holds the state of all nodes. Its crash counts for each of them, and only its power
        // failures can lose data.
        let is_server = self.server == Some(node);
        let loses_data = kind == Death::Power && (is_server || self.server.is_none());
        // The crash abandons the packet that the node was deciding, so the flag must not apply to the next.
        self.nodes[node.index()].has_missed_server = false;
        let affected =
            if is_server { &mut self.nodes[..] } else { &mut self.nodes[node.index()..=node.index()] };
        for history in affected {
            history.crashes += 1;
            history.power_failures += u64::from(loses_data);
        }
    }

    pub fn report(&mut self, at: SimTime, node: NodeId, report: &TopicReport) {
        match report {
            TopicReport::Tried(topic) => self.tested.count(*topic),
            TopicReport::Unavailable(topic) => self.tested.rule_out(*topic),
            TopicReport::Applies(topic) => self.tested.start_counting(*topic),
            TopicReport::Irrelevant(topic) => self.tested.stop_counting(*topic),
            TopicReport::Held { since } => self.tested.record_hold((at.as_us() - since.as_us()) / 1_000),
            TopicReport::Signed => self.is_signed = true,
            TopicReport::ServerUnavailable => self.nodes[node.index()].has_missed_server = true,
            TopicReport::Decided { packet, is_accepted } => {
                self.count_decision(at, node, packet, *is_accepted)
            }
        }
    }

    fn count_decision(&mut self, at: SimTime, node: NodeId, packet: &Packet, is_accepted: bool) {
        self.count_if(Topic::Signatures, self.is_signed);
        if !packet.is_authentic() {
            self.nodes[node.index()].has_decided_forgery = true;
            return self.tested.count(Topic::Forgeries);
        }
        let has_missed_server = std::mem::take(&mut self.nodes[node.index()].has_missed_server);
        if packet.copy == REPLAYED && has_missed_server {
            // The server never saw this replay, so it does not test what the server remembers.
            self.tested.count(Topic::Outages);
        } else if packet.copy == REPLAYED {
            self.count_replay(at, node, packet);
        } else if !packet.duplicate {
            self.count_genuine(node, packet);
        }
        if is_accepted {
            self.accepted.get_or_insert_with((node, packet.id()), || (at, self.nodes[node.index()]));
        }
    }

    fn count_if(&mut self, topic: Topic, has_happened: bool) {
        if has_happened {
            self.tested.count(topic);
        }
    }

    /// Counts the topics of a packet that its sender really sent, as opposed to a replay or a network
    /// duplicate.
    fn count_genuine(&mut self, node: NodeId, packet: &Packet) {
        let message = packet.sent.message;
        if self.clock_leads_ms.contains_key(&message.id.action) {
            return self.tested.count(Topic::SenderAhead);
        }
        let first_sender = *self.first_senders.entry(node).or_insert(packet.sent.sender);
        self.nodes[node.index()].new_packets += u64::from(packet.copy == 0);
        self.count_if(Topic::SeveralSenders, packet.sent.sender != first_sender);
        self.count_if(Topic::Reordering, !packet.in_order && !message.is_repeat);
        self.count_if(Topic::Retries, message.is_repeat && self.accepted.contains_key((node, message.id)));
        self.count_if(Topic::NumberGaps, message.skip_to.is_some());
        if packet.copy == 0 {
            self.measure_reordering(node, packet);
        }
    }

    fn measure_reordering(&mut self, node: NodeId, packet: &Packet) {
        let decided = self.decided_numbers.entry((packet.sent.sender, node)).or_default();
        let index = decided.partition_point(|number| *number < packet.sent.number);
        // A concurrent program can also decide packets out of order that arrived in order.
        if !packet.in_order {
            self.tested.record_reordering((decided.len() - index) as u64);
        }
        decided.insert(index, packet.sent.number);
    }

    /// Counts the topics of a replay. It tests something only if its message has been accepted.
    fn count_replay(&mut self, at: SimTime, node: NodeId, packet: &Packet) {
        let receiver = packet.sent.message.to;
        let Some((accepted_at, at_accept)) = self.accepted.get((receiver, packet.id())).copied() else {
            return;
        };
        // A service may refuse it for its signature alone.
        if matches!(packet.sent.tampering, Some(Tampering::Respelled(_))) {
            return;
        }
        if node != receiver {
            return self.tested.count(Topic::OtherReceivers);
        }
        let at_replay = self.nodes[node.index()];
        if self.may_forget && at_replay.crashes > at_accept.crashes {
            return;
        }
        let has_lost_power = at_replay.power_failures > at_accept.power_failures;
        self.tested.count(Topic::Replays);
        // The request to a service may have no place for the altered field.
        let is_altered = packet.sent.tampering == Some(Tampering::Altered);
        self.count_if(Topic::AlteredReplays, is_altered && !self.tested.is_ruled_out(Topic::AlteredReplays));
        self.count_if(Topic::Crashes, at_replay.crashes > at_accept.crashes);
        self.count_if(Topic::Durability, has_lost_power);
        self.count_if(Topic::StrictDisk, has_lost_power && self.is_disk_strict);
        let newer_packets = at_replay.new_packets - at_accept.new_packets;
        self.count_if(Topic::LongRuns, newer_packets >= LONG_RUN_MESSAGES);
        let age_ms = (at.as_us() - accepted_at.as_us()) / 1_000;
        let judged_age_ms = if self.horizon_ms > 0 { age_ms.min(self.horizon_ms) } else { age_ms };
        self.tested.record_replay(newer_packets, judged_age_ms);
    }

    /// Counts the disk faults of all boots, and adds the counts to the outcome.
    pub fn finish(mut self, view: &dyn View, outcome: &mut Outcome) {
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            for effect in view.damage_read(node, Life(0)) {
                self.count_if(Topic::Corruption, effect.cause == EffectCause::FlippedBit);
            }
            for effect in view.effects(node, Life(0)) {
                self.count_if(Topic::Backups, effect.cause == EffectCause::Backup);
            }
        }
        self.tested.add_to(outcome);
    }
}
