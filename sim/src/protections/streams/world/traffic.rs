//! The sending side of the simulated transport: outbound lanes, routing, and the signals that return to a sender.
//!
//! A frame leaves only when its lane has credit. When a connection closes, its queued frames are recorded as lost
//! and its remaining signals are ignored.

use super::prelude::*;
use crate::protections::streams::conformance::framing::Form;
use crate::protections::streams::conformance::references::CheckedSentReferences;
use crate::protections::streams::conformance::scheduler::CheckedOutbound;
use crate::protections::streams::{Act, Replay};
use crate::world::network::{Signal, SignalArrival, SignalKind};
use groundhog_engine::streams::lanes::{LanesConfig, TransferId};
use groundhog_engine::streams::references::Answer as ReferenceAnswer;
use smallvec::{SmallVec, smallvec};
use std::collections::VecDeque;

/// Frames that may wait in one lane of one connection before a message is refused as lane-full.
const LANE_QUEUE_MAX_FRAMES: u32 = 65_536;

/// A frame in a lane, not sent yet.
#[derive(Debug)]
pub(super) struct Queued {
    /// The workload's message, or `None` for an adversary's frame that is being relayed.
    pub message: Option<MessageId>,
    pub bytes: Bytes,
    /// Its remaining fields are set when the frame is sent.
    pub tag: Tag,
}

/// The sending side of one connection.
#[derive(Debug)]
pub(super) struct Sending {
    generation: LinkGeneration,
    pub(super) outbound: CheckedOutbound<Queued>,
    /// The message and copy number of each queued frame, to record their loss if the connection closes.
    waiting: [VecDeque<(Option<MessageId>, u32)>; 4],
    /// The sender's reference table, if the plan uses references.
    pub(super) references: Option<Box<CheckedSentReferences>>,
}

/// A connection was opened or closed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectionChange {
    /// The other end.
    pub peer: NodeId,
    /// Distinguishes successive connections to the same peer.
    pub generation: LinkGeneration,
    /// `None` if it was opened. Otherwise, the number of frames and queued messages that this end lost by
    /// closing it, not counting losses due to a crash.
    pub retired: Option<u32>,
}

/// The content of a signal.
#[derive(Clone, Debug)]
pub(super) enum Notice {
    /// A transfer has reached the receiver's transport.
    Arrived(TransferId),
    /// Returns the credit of a handled frame.
    Handled(Class),
    /// The receiver's answers to the delegations in a frame.
    Answered(Answers),
}

/// One answer per inline delegation.
pub(super) type Answers = SmallVec<[ReferenceAnswer; 2]>;

impl StreamsWorld<'_> {
    /// Creates the outbound lanes of a new connection.
    pub(super) fn open_lanes(&mut self, node: NodeId, connection: Connection) {
        let RunState { sending, plan, bugs, audit, .. } = self.streams_mut();
        let Connection { peer, generation, channels, .. } = connection;
        let config =
            LanesConfig { pool_channels: channels, queue_max_frames: LANE_QUEUE_MAX_FRAMES, bugs: *bugs };
        let lanes = Sending {
            generation,
            outbound: CheckedOutbound::new(
                config,
                plan.tuning.lane_window.get(),
                audit.auditor(Component::Scheduler, node),
            ),
            waiting: Default::default(),
            references: plan.config.links.references.map(|plan| {
                Box::new(CheckedSentReferences::new(
                    plan.sent as usize,
                    audit.auditor(Component::References, node),
                ))
            }),
        };
        sending.insert(Direction { from: node, to: peer }, lanes);
        self.volatile(node).changes.push(ConnectionChange { peer, generation, retired: None });
    }

    /// Closes the lanes of one direction, records their queued messages as lost, and returns how many there were.
    pub(super) fn close_lanes(&mut self, direction: Direction, cause: LossCause) -> u32 {
        let Some(sending) = self.streams_mut().sending.swap_remove(&direction) else { return 0 };
        let mut lost: Vec<_> = sending.waiting.into_iter().flatten().collect();
        // The chunks of a message are adjacent.
        lost.dedup();
        for (message, copy) in &lost {
            self.not_sent(*message, *copy, direction.from, cause);
        }
        lost.len() as u32
    }

    /// Closes the connection between two nodes, if it is open.
    pub(super) fn retire_connection(&mut self, node: NodeId, peer: NodeId) {
        match self.connection(node, peer) {
            Some(connection) => self.close(node, connection),
            None => self.members_disconnected(node, peer),
        }
    }

    /// Puts a copy of a signed message into the lane of its first hop.
    pub(super) fn push_copy(&mut self, message: MessageId, copy: u32) {
        let now = self.now();
        let RunState { signed, plan, .. } = self.streams();
        let Some(signed) = signed.get(&message).filter(|signed| self.is_ready(signed.from)) else { return };
        let &Burst { to, via, route, class, .. } = burst_of(plan, message);
        let from = signed.from;
        let sequence = signed.transaction.sequence.0;
        let tag = Tag {
            intended: signed.intended,
            in_order: copy == 0 && via.is_none() && route == Route::Links,
            out_of_band: route == Route::OutOfBand,
            form: Some(Form::WellFormed),
            ..Tag::alone(FrameName { origin: from, destination: to, class, sequence, copy }, now)
        };
        let is_chunked = signed.frames.len() > 1;
        let frames = signed.frames.iter().zip(0_u32..).map(|(bytes, index)| {
            let tag = Tag { piece: is_chunked.then_some(index), ..tag };
            Queued { message: Some(message), bytes: bytes.clone(), tag }
        });
        let frames = frames.collect();
        match route {
            Route::Ring | Route::Search => self.push_by_ring(from, frames),
            // A first contact opens its connection.
            Route::OutOfBand if !self.contact(from, to) => {
                self.not_sent(Some(message), copy, from, LossCause::NO_ROUTE);
            }
            Route::Links | Route::OutOfBand => self.push(Direction { from, to: via.unwrap_or(to) }, frames),
        }
    }

    /// Queues a payload that a relay has verified and signed, or the chunks into which it has split one.
    pub(super) fn relay_on(&mut self, relay: NodeId, inbound: &Inbound, payloads: &[Bytes]) {
        let tag = Tag { in_order: false, out_of_band: false, ..inbound.tag };
        let frames = payloads.iter().zip(0_u32..).map(|(bytes, index)| {
            let piece = if payloads.len() > 1 { Some(index) } else { tag.piece };
            Queued { message: inbound.message, bytes: bytes.clone(), tag: Tag { piece, ..tag } }
        });
        let frames = frames.collect();
        if tag.hops > 0 {
            return self.push_by_ring(relay, frames);
        }
        self.push(Direction { from: relay, to: tag.name.destination }, frames);
    }

    /// Queues a message for its next hop on the ring, if there is one within its hop budget.
    fn push_by_ring(&mut self, node: NodeId, mut frames: SmallVec<[Queued; 1]>) {
        let Queued { message, tag: Tag { name, hops, .. }, .. } = frames[0];
        match self.next_hop(node, message, name.destination, hops) {
            Ok(next) => {
                frames.iter_mut().for_each(|queued| queued.tag.hops = hops + 1);
                self.push(Direction { from: node, to: next }, frames);
            }
            Err(cause) => self.handle_unroutable(node, &frames[0], cause),
        }
    }

    /// Queues a message and sends what its connection allows.
    fn push(&mut self, direction: Direction, frames: SmallVec<[Queued; 1]>) {
        self.enqueue(direction, frames);
        self.pump(direction);
    }

    /// Queues all frames before sending any, so that their lanes compete.
    pub(super) fn push_batch(&mut self, direction: Direction, batch: Vec<Queued>) {
        if !self.streams().sending.contains_key(&direction) {
            return self.record(&Event::ReplayMissed { node: direction.from });
        }
        for frame in batch {
            self.enqueue(direction, smallvec![frame]);
        }
        self.pump(direction);
    }

    /// Puts a message into its lane, in one frame or more.
    fn enqueue(&mut self, direction: Direction, frames: SmallVec<[Queued; 1]>) {
        let Some(sending) = self.streams_mut().sending.get_mut(&direction) else {
            let cause = self.network().disconnection_cause(direction.from, direction.to);
            return self.handle_unroutable(direction.from, &frames[0], cause);
        };
        let Queued { message, tag: Tag { name, .. }, .. } = frames[0];
        let count = frames.len();
        if sending.outbound.push(name.class, frames).is_none() {
            return self.not_sent(message, name.copy, direction.from, LossCause::LANE_FULL);
        }
        sending.waiting[name.class.index()].extend(std::iter::repeat_n((message, name.copy), count));
    }

    /// Handles a message without a route. Mail goes to a carrier, unless it is chunked or out of hops.
    fn handle_unroutable(&mut self, node: NodeId, queued: &Queued, cause: LossCause) {
        let Queued { message, tag: Tag { name, piece, .. }, .. } = *queued;
        let may_be_held = piece.is_none() && cause != LossCause::HOP_BUDGET;
        let Some(mail) = message.filter(|message| may_be_held && self.is_mail(*message)) else {
            return self.not_sent(message, name.copy, node, cause);
        };
        if node == name.origin {
            self.mark_exposed(mail);
        }
        if !self.hand_over(node, queued) {
            self.not_sent(message, name.copy, node, LossCause::HOLD_REFUSED);
        }
    }

    /// Records that a copy was not sent. Delivery accounting follows only the first copy.
    pub(super) fn not_sent(&mut self, message: Option<MessageId>, copy: u32, node: NodeId, cause: LossCause) {
        if let Some(message) = message
            && copy == 0
        {
            self.record(&Event::NotSent { message, node, cause });
        }
    }

    /// Hands every frame that may leave now to the network.
    fn pump(&mut self, direction: Direction) {
        let now = self.now();
        loop {
            let Some(sending) = self.streams_mut().sending.get_mut(&direction) else { return };
            let Some(out) = sending.outbound.next_frame() else { return };
            sending.waiting[out.transfer.class.index()].pop_front();
            let Queued { message, bytes, tag } = out.frame;
            let generation = sending.generation;
            let bytes = self.encode_frame(direction, message, bytes);
            let tag = Tag { transfer: Some(out.transfer), sent: now, ends: out.is_last, ..tag };
            let way = (tag.name.class, out.channel, generation);
            self.send_frame(tag.outgoing((direction.from, direction.to), way, message, bytes));
        }
    }

    /// Sends a frame, and lets the adversary record it.
    fn send_frame(&mut self, outgoing: Outgoing) {
        let tag = *Tag::of(&outgoing);
        self.streams_mut().recorder.record_frame(&tag.name, &outgoing.bytes);
        let is_own = tag.replay.is_none() && outgoing.from == tag.name.origin;
        if let Some(message) = outgoing.message
            && is_own
        {
            self.mark_exposed(message);
        }
        let sent = outgoing.clone();
        if let Some(given_up_at) = self.send(outgoing) {
            self.frame_lost(&sent, given_up_at);
        }
    }

    /// Sends an adversary's frame from the action's node. Records a miss if there is no frame or no route.
    pub(super) fn send_as_adversary(
        &mut self,
        action: &Action,
        (to, lane): (NodeId, Class),
        tag: Tag,
        bytes: Option<Bytes>,
    ) {
        let replayed = if let Act::Replay(Replay { frame, .. }) = action.act { Some(frame) } else { None };
        self.send_as_attacker((action.node, action.id), (to, lane), tag, bytes, replayed);
    }

    /// Like [`Self::send_as_adversary`], for an attack that need not be an action of the plan.
    pub(super) fn send_as_attacker(
        &mut self,
        (node, attack): (NodeId, ActionId),
        (to, lane): (NodeId, Class),
        tag: Tag,
        bytes: Option<Bytes>,
        replayed: Option<FrameName>,
    ) {
        let way = bytes.and_then(|bytes| Some((bytes, self.first_hop(node, to, tag.name.destination)?)));
        let Some((bytes, (connection, hops))) = way else {
            return self.record(&Event::ReplayMissed { node });
        };
        if let Some(FrameName { origin, destination, class, sequence, .. }) = replayed {
            self.name_replayed(|| format!("n{}->n{}/{class}#{sequence}", origin.0, destination.0));
        }
        let tag = Tag { replay: Some(attack), hops, ..tag };
        self.send_frame(tag.over(&connection, node, lane, bytes));
    }

    /// Returns the connection for an adversary's frame to `to`, and the ring hops that it uses.
    ///
    /// An adversary has only its node's connections. Without a direct one, it can reach only the transaction's
    /// `destination`, through the ring. The victim then charges the last relay's connection.
    fn first_hop(&mut self, node: NodeId, to: NodeId, destination: NodeId) -> Option<(Connection, u8)> {
        if let Some(connection) = self.connection(node, to) {
            return Some((connection, 0));
        }
        if self.streams().plan.ring.is_none() || to != destination || !self.can_be_reached(node) {
            return None;
        }
        let next = self.next_hop(node, None, to, 0).ok()?;
        Some((self.connection(node, next)?, 1))
    }

    /// Schedules the time at which the sender gives up on a lost frame and its lane continues.
    pub(super) fn frame_lost(&mut self, sent: &Outgoing, given_up_at: SimTime) {
        let Tag { transfer, ends, .. } = *Tag::of(sent);
        if let Some(transfer) = transfer {
            let direction = Direction { from: sent.from, to: sent.to };
            let due = Due::FrameGivenUp { direction, generation: sent.generation, transfer, ends };
            self.schedule_event(given_up_at, Some(sent.from), due);
        }
    }

    /// Sends a signal back to the sender of a frame.
    pub(super) fn signal(&mut self, path: &ReturnPath, notice: Notice) {
        let now = self.now();
        let kind = match notice {
            Notice::Handled(_) => SignalKind::Credit,
            Notice::Arrived(_) | Notice::Answered(_) => SignalKind::DeliveryNotice,
        };
        if let Some((signal, at)) = self.network().signal(now, kind, path) {
            self.schedule_event(at, Some(path.origin_end), Due::Signal(signal, notice));
        }
    }

    /// The lanes of a connection, if it is still open.
    pub(super) fn lanes(&mut self, direction: Direction, generation: LinkGeneration) -> Option<&mut Sending> {
        let sending = self.streams_mut().sending.get_mut(&direction);
        sending.filter(|sending| sending.generation == generation)
    }

    /// Delivers a signal to the sender, or schedules a retry.
    pub(super) fn signal_arrives(&mut self, signal: Signal, notice: Notice) {
        let ReturnPath { origin_end, receiving_end, generation, .. } = signal.path;
        let direction = Direction { from: origin_end, to: receiving_end };
        match self.network().signal_arrives(self.now(), &signal) {
            SignalArrival::Retry(at) => {
                self.schedule_event(at, Some(origin_end), Due::Signal(signal, notice))
            }
            SignalArrival::Gone => {}
            SignalArrival::Arrived => match notice {
                Notice::Arrived(transfer) => self.advance_lane(direction, generation, Some(transfer), None),
                Notice::Handled(class) => self.advance_lane(direction, generation, None, Some(class)),
                Notice::Answered(answers) => self.receive_answers(direction, generation, answers),
            },
        }
    }

    /// Completes a transfer, returns credit, or both, and sends the frames that this unblocks.
    pub(super) fn advance_lane(
        &mut self,
        direction: Direction,
        generation: LinkGeneration,
        delivered: Option<TransferId>,
        credit: Option<Class>,
    ) {
        let Some(sending) = self.lanes(direction, generation) else { return };
        if let Some(transfer) = delivered {
            let was_in_flight = sending.outbound.delivered(transfer);
            assert!(was_in_flight, "each transfer is delivered or given up once");
        }
        if let Some(class) = credit {
            let was_outstanding = sending.outbound.credit(class, 1);
            assert!(was_outstanding, "credit comes back once a frame");
        }
        self.pump(direction);
    }
}
