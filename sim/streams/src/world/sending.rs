//! The outbound lanes of the simulated transport. Each direction of a connection has one lane per class.
//!
//! A message is queued as one transfer: a single frame, or one frame per chunk. The engine's scheduler
//! decides which frame leaves next, whenever the send buffer has room. When a connection closes, its queued messages are recorded as lost.
//!
//! `routing` chooses the connection for a message, and `signals` unblocks a lane when the receiver responds.

use super::prelude::*;
use super::tag::FramePath;
use crate::conformance::references::CheckedSentReferences;
use crate::conformance::scheduler::CheckedOutbound;
use crate::event::loss;
use groundhog_core::ledger::causes::Queue;
use groundhog_core::metrics::Move;
use groundhog_core::world::network::RETRY_NS;
use groundhog_engine::streams::lanes::LanesConfig;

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
    /// The engine's lane scheduler, wrapped so that a reference model checks every call.
    pub(super) outbound: CheckedOutbound<QueuedFrame>,
    /// The message of each frame that is queued in `outbound`, indexed by class and in the same order. If the
    /// connection closes, these are the messages to record as lost.
    queued_messages: [VecDeque<MessageCopy>; 4],
    /// The delegations that were already sent on this connection, which later frames can refer to instead of
    /// repeating them. `None` unless the plan enables such references.
    pub(super) references: Option<Box<CheckedSentReferences>>,
    /// When the sender last planned to look at its full send buffer again.
    buffer_check_at: SimTime,
    /// For each lane that still had frames after it sent the last one: when that was.
    first_since: [Option<SimTime>; 4],
}

/// Identifies a message and one of its copies. The workload can send a message more than once.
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
                plan.config.options.lane_window.get(),
                audit.auditor(Component::Scheduler, node),
            ),
            queued_messages: Default::default(),
            buffer_check_at: SimTime(0),
            first_since: [None; 4],
            references: plan.config.links.references.map(|limits| {
                Box::new(CheckedSentReferences::new(
                    limits.sent as usize,
                    audit.auditor(Component::References, node),
                ))
            }),
        };
        sending.insert(Direction { from: node, to: peer }, lanes);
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
        let mut lost: Vec<_> = sending.queued_messages.into_iter().flatten().collect();
        // The chunks of a message are adjacent, so this leaves one entry per message.
        lost.dedup();
        for MessageCopy { message, copy } in &lost {
            self.record_not_sent(*message, *copy, direction, cause);
        }
        lost.len() as u32
    }

    /// Closes the connection between two nodes, if it is open.
    pub(super) fn retire_connection(&mut self, node: NodeId, peer: NodeId) {
        match self.connection(node, peer) {
            Some(connection) => self.close(node, connection),
            // There is nothing to close, but the ring may still list the two nodes as connected.
            None => self.members_disconnected(node, peer),
        }
    }

    /// Queues a message and sends what its connection allows.
    pub(super) fn queue_and_send(&mut self, direction: Direction, frames: SmallVec<QueuedFrame, 1>) {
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
            self.enqueue(direction, SmallVec::from([frame]));
        }
        self.send_ready_frames(direction);
    }

    /// Puts the frames of one message into its lane. They all have the same message and name, so the first
    /// stands for all of them.
    fn enqueue(&mut self, direction: Direction, frames: SmallVec<QueuedFrame, 1>) {
        let Some(sending) = self.streams_mut().sending.get_mut(&direction) else {
            let cause = self.network().disconnection_cause(direction.from, direction.to);
            return self.handle_unroutable(direction, &frames, cause);
        };
        let QueuedFrame { message, tag: FrameTag { name, chunk_index, .. }, .. } = frames[0];
        let frame_count = frames.len();
        let is_lane_full = sending.outbound.push(name.class, frames).is_none();
        if is_lane_full {
            return self.record_not_sent(message, name.copy, direction, LossCause::LANE_FULL);
        }
        sending.queued_messages[name.class.index()]
            .extend(std::iter::repeat_n(MessageCopy { message, copy: name.copy }, frame_count));
        self.record_wait_in_lane(message, direction, chunk_index.is_some());
    }

    fn record_wait_in_lane(&mut self, message: Option<MessageId>, direction: Direction, is_chunk: bool) {
        if let Some(message) = message
            && let Some(metrics) = self.metrics()
        {
            metrics.follow(message, Move::Queued { ends: (direction.from, direction.to), is_chunk });
        }
    }

    /// Records that a message was not sent. Delivery accounting follows only the original, so later copies
    /// are ignored.
    pub(super) fn record_not_sent(
        &mut self,
        message: Option<MessageId>,
        copy: u32,
        Direction { from: node, to }: Direction,
        cause: LossCause,
    ) {
        if let Some(message) = message
            && copy == 0
        {
            self.trace(Some(message), |causes, route| match cause {
                loss::NO_ROUTE | loss::HOP_BUDGET => causes.no_route(node, to),
                _ => causes.loss(route.lane, cause, node, to),
            });
            self.record(&Event::NotSent { message, node, cause });
        }
    }

    /// Hands every frame that may leave now to the network.
    pub(super) fn send_ready_frames(&mut self, direction: Direction) {
        let now = self.now();
        while !self.waits_for_buffer(direction) {
            let Some(sending) = self.streams_mut().sending.get_mut(&direction) else { return };
            let Some(next) = sending.outbound.next_frame() else { return };
            let queued = &mut sending.queued_messages[next.transfer.class.index()];
            let has_further_chunk = queued.pop_front().as_ref() == queued.front();
            let QueuedFrame { message, bytes, tag } = next.frame;
            let generation = sending.generation;
            let waiting_since = (!queued.is_empty()).then_some(now);
            let first_since =
                std::mem::replace(&mut sending.first_since[tag.name.class.index()], waiting_since);
            let Direction { from, to } = direction;
            if let Some(since) = first_since {
                self.hold_for_flood(&tag, Queue::Lane { from, to, lane: tag.name.class.into() }, since..now);
            }
            // This replaces the delegations that the receiver already knows with references.
            let bytes = self.encode_frame(direction, message, bytes);
            let tag =
                FrameTag { transfer: Some(next.transfer), sent_at: now, ends_transfer: next.is_last, ..tag };
            let path = FramePath { from, to, class: tag.name.class, channel: next.channel, generation };
            self.send_frame(tag.into_frame(path, message, bytes));
            if has_further_chunk {
                self.record_wait_in_lane(message, direction, tag.chunk_index.is_some());
            }
        }
    }

    /// Whether queued frames find the send buffer full. If so, the sender tries again once it has room.
    fn waits_for_buffer(&mut self, direction: Direction) -> bool {
        let Some(buffer_bytes) = std::num::NonZero::new(self.streams().plan.config.options.send_buffer_bytes)
        else {
            return false;
        };
        let Some(sending) = self.streams().sending.get(&direction) else { return false };
        if sending.queued_messages.iter().all(VecDeque::is_empty) {
            return false;
        }
        let SendingSide { generation, buffer_check_at, .. } = *sending;
        let now = self.now();
        let has_room_at =
            self.network().drains_to(buffer_bytes.get(), (direction.from, direction.to), generation);
        let Some(has_room_at) = has_room_at.filter(|at| *at > now) else { return false };
        // The end of a fault can speed up the link before then.
        let check_at = has_room_at.min(now.plus_ns(RETRY_NS));
        let is_check_planned = now < buffer_check_at && buffer_check_at <= check_at;
        if !is_check_planned {
            self.sending_side(direction, generation).expect("it is open").buffer_check_at = check_at;
            self.schedule_event(check_at, Some(direction.from), ScheduledEvent::BufferMayHaveRoom(direction));
        }
        true
    }

    /// Sends a frame, and saves it if the adversary will replay it. A message that leaves its origin is
    /// recorded as exposed.
    pub(super) fn send_frame(&mut self, outgoing: Outgoing) {
        let tag = *FrameTag::of_frame(&outgoing);
        self.streams_mut().recorder.record_frame(&tag.name, &outgoing.bytes);
        let is_from_origin = tag.attack.is_none() && outgoing.from == tag.name.origin;
        if let Some(message) = outgoing.message
            && is_from_origin
        {
            self.mark_exposed(message);
        }
        let sent = outgoing.clone();
        let Outgoing { from, to, .. } = sent;
        let flood_leaves_at = tag.flood().map(|_| self.link_is_free_at(from, to));
        // If the frame is lost immediately, `send` returns the time at which the sender gives up on it.
        if let Some(given_up_at) = self.send(outgoing) {
            self.frame_lost(&sent, given_up_at);
        }
        if let Some(start) = flood_leaves_at {
            self.hold_for_flood(&tag, Queue::Link { from, to }, start..self.link_is_free_at(from, to));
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
}
