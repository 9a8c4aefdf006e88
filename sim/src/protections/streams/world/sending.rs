//! The sending side of the simulated transport: outbound lanes, routing, and the signals that return to a
//! sender.
//!
//! A message is queued in the lane of its class as one *transfer*: a single frame, or one frame per chunk. A
//! frame leaves only when its lane has flow-control *credit*. The receiver sends back *signals*, whose
//! content is a [`Notice`]: that a transfer has arrived, that a frame's credit is free again, or which
//! delegations it has cached.
//!
//! When a connection closes, its queued frames are recorded as lost and its remaining signals are ignored.
//! Adversaries bypass the lanes, except for hostile batches.

use super::prelude::*;
use super::tag::FramePath;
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
pub(super) struct QueuedFrame {
    /// The workload's message, or `None` for an adversary's frame that is being relayed.
    pub message: Option<MessageId>,
    pub bytes: Bytes,
    /// The simulator's metadata. Its `transfer`, `sent_at` and `ends_transfer` are set when it is sent.
    pub tag: FrameTag,
}

/// The sending side of one connection.
#[derive(Debug)]
pub(super) struct SendingSide {
    generation: LinkGeneration,
    /// The engine's lane scheduler, beside its reference model.
    pub(super) outbound: CheckedOutbound<QueuedFrame>,
    /// One entry for each queued frame of each class, to record their loss if the connection closes.
    waiting: [VecDeque<MessageCopy>; 4],
    /// The sender's reference table, if the plan uses references.
    pub(super) references: Option<Box<CheckedSentReferences>>,
}

/// One of the workload's transmissions of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MessageCopy {
    message: Option<MessageId>,
    /// 0 for the original.
    copy: u32,
}

/// A connection was opened or closed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectionChange {
    /// The other end.
    pub peer: NodeId,
    /// Distinguishes successive connections to the same peer.
    pub generation: LinkGeneration,
    pub kind: ChangeKind,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ChangeKind {
    /// The connection is new.
    Opened,
    /// `lost` counts the frames and queued messages that this end lost by closing it, except those lost to a
    /// crash.
    Closed { lost: u32 },
}

/// How an adversary sends one frame.
#[derive(Clone, Copy)]
pub(super) struct Attack {
    /// The plan's action, or an id that no action has.
    pub id: ActionId,
    pub from: NodeId,
    pub to: NodeId,
    pub lane: Class,
    /// The recorded frame, if the attack is a replay.
    pub replayed: Option<FrameName>,
}

/// Where an adversary's frame enters the network.
struct FirstHop {
    connection: Connection,
    /// 0 for a direct connection to the victim, and 1 for a route over the ring.
    ring_hops: u8,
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
        let lanes = SendingSide {
            generation,
            outbound: CheckedOutbound::new(
                config,
                plan.tuning.lane_window.get(),
                audit.auditor(Component::Scheduler, node),
            ),
            waiting: Default::default(),
            references: plan.config.links.references.map(|limits| {
                Box::new(CheckedSentReferences::new(
                    limits.sent as usize,
                    audit.auditor(Component::References, node),
                ))
            }),
        };
        sending.insert(Direction { from: node, to: peer }, lanes);
        // `volatile` is the state that the node loses when it crashes.
        self.volatile(node).connection_changes.push(ConnectionChange {
            peer,
            generation,
            kind: ChangeKind::Opened,
        });
    }

    /// Closes the lanes of one direction, records their queued messages as lost, and returns how many there
    /// were.
    pub(super) fn close_lanes(&mut self, direction: Direction, cause: LossCause) -> u32 {
        let Some(sending) = self.streams_mut().sending.swap_remove(&direction) else { return 0 };
        let mut lost: Vec<_> = sending.waiting.into_iter().flatten().collect();
        // The chunks of a message are adjacent, so this leaves one entry per message.
        lost.dedup();
        for MessageCopy { message, copy } in &lost {
            self.record_not_sent(*message, *copy, direction.from, cause);
        }
        lost.len() as u32
    }

    /// Closes the connection between two nodes, if it is open.
    pub(super) fn retire_connection(&mut self, node: NodeId, peer: NodeId) {
        match self.connection(node, peer) {
            Some(connection) => self.close(node, connection),
            // There is nothing to close, so only record that the two members are not connected.
            None => self.members_disconnected(node, peer),
        }
    }

    /// Puts a signed message into the lane of its first hop. The workload may send it repeatedly, and `copy`
    /// is 0 the first time.
    pub(super) fn push_copy(&mut self, message: MessageId, copy: u32) {
        let now = self.now();
        let RunState { signed_messages, plan, .. } = self.streams();
        let Some(signed) = signed_messages.get(&message) else { return };
        if !self.is_ready(signed.from) {
            return;
        }
        let &Burst { to, via, route, class, .. } = burst_of(plan, message);
        let from = signed.from;
        let sequence = signed.transaction.sequence.0;
        let tag = FrameTag {
            intended_at: signed.intended_at,
            in_order: copy == 0 && via.is_none() && route == Route::Links,
            out_of_band: route == Route::OutOfBand,
            form: Some(Form::WellFormed),
            ..FrameTag::new(FrameName { origin: from, destination: to, class, sequence, copy }, now)
        };
        let is_chunked = signed.frames.len() > 1;
        let frames = signed.frames.iter().zip(0_u32..).map(|(bytes, index)| {
            let tag = FrameTag { chunk_index: is_chunked.then_some(index), ..tag };
            QueuedFrame { message: Some(message), bytes: bytes.clone(), tag }
        });
        let frames = frames.collect();
        match route {
            Route::Ring | Route::Search => self.push_over_ring(from, frames),
            // Out-of-band signalling opens its own connection, and is lost if it cannot.
            Route::OutOfBand if !self.try_connect(from, to) => {
                self.record_not_sent(Some(message), copy, from, LossCause::NO_ROUTE);
            }
            Route::Links | Route::OutOfBand => self.push(Direction { from, to: via.unwrap_or(to) }, frames),
        }
    }

    /// Queues a payload that a relay has verified and signed, or the chunks into which it has split one.
    pub(super) fn push_relayed(&mut self, relay: NodeId, inbound: &Inbound, payloads: &[Bytes]) {
        let tag = FrameTag { in_order: false, out_of_band: false, ..inbound.tag };
        let frames = payloads.iter().zip(0_u32..).map(|(bytes, index)| {
            let chunk_index = if payloads.len() > 1 { Some(index) } else { tag.chunk_index };
            QueuedFrame {
                message: inbound.message,
                bytes: bytes.clone(),
                tag: FrameTag { chunk_index, ..tag },
            }
        });
        let frames = frames.collect();
        // A frame that came over the ring continues on it.
        if tag.hops > 0 {
            return self.push_over_ring(relay, frames);
        }
        self.push(Direction { from: relay, to: tag.name.destination }, frames);
    }

    /// Queues a message for its next hop on the ring, if there is one within its hop budget.
    fn push_over_ring(&mut self, node: NodeId, mut frames: SmallVec<[QueuedFrame; 1]>) {
        let QueuedFrame { message, tag: FrameTag { name, hops, .. }, .. } = frames[0];
        match self.next_hop(node, message, name.destination, hops) {
            Ok(next) => {
                frames.iter_mut().for_each(|queued| queued.tag.hops = hops + 1);
                self.push(Direction { from: node, to: next }, frames);
            }
            Err(cause) => self.handle_unroutable(node, &frames[0], cause),
        }
    }

    /// Queues a message and sends what its connection allows.
    fn push(&mut self, direction: Direction, frames: SmallVec<[QueuedFrame; 1]>) {
        self.enqueue(direction, frames);
        self.send_ready_frames(direction);
    }

    /// Sends a hostile peer's batch. All frames are queued before any is sent, so that their lanes compete.
    pub(super) fn push_batch(&mut self, direction: Direction, batch: Vec<QueuedFrame>) {
        if !self.streams().sending.contains_key(&direction) {
            // There is no connection. `ReplayMissed` records any attack that could not be sent.
            return self.record(&Event::ReplayMissed { node: direction.from });
        }
        for frame in batch {
            self.enqueue(direction, smallvec![frame]);
        }
        self.send_ready_frames(direction);
    }

    /// Puts a message into its lane, in one frame or more.
    fn enqueue(&mut self, direction: Direction, frames: SmallVec<[QueuedFrame; 1]>) {
        let Some(sending) = self.streams_mut().sending.get_mut(&direction) else {
            let cause = self.network().disconnection_cause(direction.from, direction.to);
            return self.handle_unroutable(direction.from, &frames[0], cause);
        };
        let QueuedFrame { message, tag: FrameTag { name, .. }, .. } = frames[0];
        let frame_count = frames.len();
        let is_lane_full = sending.outbound.push(name.class, frames).is_none();
        if is_lane_full {
            return self.record_not_sent(message, name.copy, direction.from, LossCause::LANE_FULL);
        }
        sending.waiting[name.class.index()]
            .extend(std::iter::repeat_n(MessageCopy { message, copy: name.copy }, frame_count));
    }

    /// Handles a message without a route. If it can become mail, it goes to a carrier, unless it is chunked
    /// or has used up its hops. Otherwise it is recorded as not sent.
    fn handle_unroutable(&mut self, node: NodeId, queued: &QueuedFrame, cause: LossCause) {
        let QueuedFrame { message, tag: FrameTag { name, chunk_index, .. }, .. } = *queued;
        let may_be_held = chunk_index.is_none() && cause != LossCause::HOP_BUDGET;
        let mail = match message {
            Some(message) if may_be_held && self.is_mail(message) => message,
            _ => return self.record_not_sent(message, name.copy, node, cause),
        };
        if node == name.origin {
            // Record that the message has left its origin, as `send_frame` does for other messages.
            self.mark_exposed(mail);
        }
        if !self.give_to_holder(node, queued) {
            self.record_not_sent(message, name.copy, node, LossCause::HOLD_REFUSED);
        }
    }

    /// Records that a copy was not sent. Delivery accounting follows only the first copy.
    pub(super) fn record_not_sent(
        &mut self,
        message: Option<MessageId>,
        copy: u32,
        node: NodeId,
        cause: LossCause,
    ) {
        if let Some(message) = message
            && copy == 0
        {
            self.record(&Event::NotSent { message, node, cause });
        }
    }

    /// Hands every frame that may leave now to the network.
    fn send_ready_frames(&mut self, direction: Direction) {
        let now = self.now();
        loop {
            let Some(sending) = self.streams_mut().sending.get_mut(&direction) else { return };
            let Some(next) = sending.outbound.next_frame() else { return };
            sending.waiting[next.transfer.class.index()].pop_front();
            let QueuedFrame { message, bytes, tag } = next.frame;
            let generation = sending.generation;
            // This replaces the delegations that the receiver already knows with references.
            let bytes = self.encode_frame(direction, message, bytes);
            let tag =
                FrameTag { transfer: Some(next.transfer), sent_at: now, ends_transfer: next.is_last, ..tag };
            let Direction { from, to } = direction;
            let path = FramePath { from, to, class: tag.name.class, channel: next.channel, generation };
            self.send_frame(tag.into_frame(path, message, bytes));
        }
    }

    /// Sends a frame, lets the adversary record it, and notes when a message leaves its origin.
    fn send_frame(&mut self, outgoing: Outgoing) {
        let tag = *FrameTag::of_frame(&outgoing);
        self.streams_mut().recorder.record_frame(&tag.name, &outgoing.bytes);
        let is_from_origin = tag.attack.is_none() && outgoing.from == tag.name.origin;
        if let Some(message) = outgoing.message
            && is_from_origin
        {
            self.mark_exposed(message);
        }
        let sent = outgoing.clone();
        if let Some(given_up_at) = self.send(outgoing) {
            self.frame_lost(&sent, given_up_at);
        }
    }

    /// Sends an adversary's frame from the action's node. See [`Self::send_attack`].
    pub(super) fn send_as_adversary(
        &mut self,
        action: &Action,
        to: NodeId,
        lane: Class,
        tag: FrameTag,
        bytes: Option<Bytes>,
    ) {
        let replayed = if let Act::Replay(Replay { frame, .. }) = action.act { Some(frame) } else { None };
        self.send_attack(Attack { id: action.id, from: action.node, to, lane, replayed }, tag, bytes);
    }

    /// Sends an adversary's frame. Records a miss if there is no route, or if `bytes` is `None` because the
    /// frame to replay was never recorded.
    pub(super) fn send_attack(&mut self, attack: Attack, tag: FrameTag, bytes: Option<Bytes>) {
        let Attack { id, from, to, lane, replayed } = attack;
        let Some(bytes) = bytes else { return self.record(&Event::ReplayMissed { node: from }) };
        let Some(FirstHop { connection, ring_hops }) = self.first_hop(from, to, tag.name.destination) else {
            return self.record(&Event::ReplayMissed { node: from });
        };
        if let Some(FrameName { origin, destination, class, sequence, .. }) = replayed {
            // Label the frame in the timeline.
            self.name_replayed(|| format!("n{}->n{}/{class}#{sequence}", origin.0, destination.0));
        }
        let tag = FrameTag { attack: Some(id), hops: ring_hops, ..tag };
        self.send_frame(tag.into_unscheduled_frame(&connection, from, lane, bytes));
    }

    /// Finds the first hop of an adversary's frame from `node` to `to`.
    ///
    /// An adversary has only its node's connections. Without a direct one, it can reach only the
    /// transaction's `destination`, through the ring. The victim then charges the stream to the slot of the
    /// last relay's connection.
    fn first_hop(&mut self, node: NodeId, to: NodeId, destination: NodeId) -> Option<FirstHop> {
        if let Some(connection) = self.connection(node, to) {
            return Some(FirstHop { connection, ring_hops: 0 });
        }
        if self.streams().plan.ring.is_none() || to != destination || !self.can_be_reached(node) {
            return None;
        }
        let message = None;
        let hops_so_far = 0;
        let next = self.next_hop(node, message, to, hops_so_far).ok()?;
        Some(FirstHop { connection: self.connection(node, next)?, ring_hops: 1 })
    }

    /// Schedules the time at which the sender gives up on a lost frame and its lane continues.
    pub(super) fn frame_lost(&mut self, sent: &Outgoing, given_up_at: SimTime) {
        let FrameTag { transfer, ends_transfer, .. } = *FrameTag::of_frame(sent);
        if let Some(transfer) = transfer {
            let direction = Direction { from: sent.from, to: sent.to };
            let due = ScheduledEvent::FrameGivenUp {
                direction,
                generation: sent.generation,
                transfer,
                ends_transfer,
            };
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
            self.schedule_event(at, Some(path.origin_end), ScheduledEvent::Signal(signal, notice));
        }
    }

    /// The lanes of a connection, if it is still open.
    pub(super) fn sending_side(
        &mut self,
        direction: Direction,
        generation: LinkGeneration,
    ) -> Option<&mut SendingSide> {
        let sending = self.streams_mut().sending.get_mut(&direction);
        sending.filter(|sending| sending.generation == generation)
    }

    /// Delivers a signal to the sender, or schedules a retry.
    pub(super) fn signal_arrives(&mut self, signal: Signal, notice: Notice) {
        let ReturnPath { origin_end, receiving_end, generation, .. } = signal.path;
        let direction = Direction { from: origin_end, to: receiving_end };
        match self.network().signal_arrives(self.now(), &signal) {
            SignalArrival::Retry(at) => {
                self.schedule_event(at, Some(origin_end), ScheduledEvent::Signal(signal, notice))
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
        let Some(sending) = self.sending_side(direction, generation) else { return };
        if let Some(transfer) = delivered {
            let was_in_flight = sending.outbound.delivered(transfer);
            assert!(was_in_flight, "each transfer is delivered or given up once");
        }
        if let Some(class) = credit {
            let was_outstanding = sending.outbound.credit(class, 1);
            assert!(was_outstanding, "credit comes back once a frame");
        }
        self.send_ready_frames(direction);
    }
}
