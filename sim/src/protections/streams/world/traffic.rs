//! Frames between nodes: out of the lanes, over the network, and what comes back to a sender: that a transfer arrived or was
//! given up, credit, and answers about references; and what ends traffic: deaths, and connections that are retired.
//!
//! Promise: a frame leaves only when its lane may send; what was on its way, or waited in a lane, is lost with its connection
//! and told once, with its cause; a signal of a connection that is gone moves no lane.

use super::prelude::*;
use crate::world::network::{Signal, SignalArrival, SignalKind};
use groundhog_engine::streams::lanes::{LanesConfig, Outbound, TransferId};
use groundhog_engine::streams::references::{Answer as ReferenceAnswer, SentReferences};
use smallvec::{SmallVec, smallvec};
use std::collections::VecDeque;

/// Frames that may wait in one lane of one connection before a message is refused as lane-full.
const LANE_QUEUE_MAX_FRAMES: u32 = 65_536;

/// A frame in a lane, not sent yet.
#[derive(Debug)]
pub(super) struct Queued {
    /// The workload's; `None` for an adversary's frame that a relay sends on.
    pub message: Option<MessageId>,
    pub bytes: Bytes,
    /// As far as it is known before it leaves.
    pub tag: Tag,
}

/// The sending side of one connection.
#[derive(Debug)]
pub(super) struct Sending {
    generation: LinkGeneration,
    outbound: Outbound<Queued>,
    /// What waits in each lane, in order: told as lost when the connection closes.
    waiting: [VecDeque<(Option<MessageId>, u32)>; 4],
    /// What this side may refer to; `None` where every frame carries its delegations.
    pub(super) references: Option<SentReferences>,
}

/// What happened to a connection of a node, for its life to take in before its next admission.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectionChange {
    /// The other end.
    pub peer: NodeId,
    /// Which connection.
    pub generation: LinkGeneration,
    /// Where it was retired, the frames and waiting messages of this end that were lost with it, though neither end had
    /// failed; `None` where it was admitted.
    pub retired: Option<u32>,
}

/// What a signal tells a sender.
#[derive(Clone, Debug)]
pub(super) enum Notice {
    /// The receiver's transport has a transfer.
    Arrived(TransferId),
    /// A frame of a class was handled: its credit.
    Handled(Class),
    /// What the receiver says to the delegations of a frame.
    Answered(Answers),
}

/// What a receiver says to the two delegations of a frame.
pub(super) type Answers = SmallVec<[ReferenceAnswer; 2]>;

impl World {
    /// A node has a connection from now on.
    pub(super) fn open_lanes(&mut self, node: NodeId, connection: Connection) {
        let Kept { sending, plan, bugs, .. } = self.streams_mut();
        let Connection { peer, generation, channels, .. } = connection;
        let config =
            LanesConfig { pool_channels: channels, queue_max_frames: LANE_QUEUE_MAX_FRAMES, bugs: *bugs };
        let lanes = Sending {
            generation,
            outbound: Outbound::new(config),
            waiting: Default::default(),
            references: plan.config.links.references.map(|plan| SentReferences::new(plan.sent as usize)),
        };
        sending.insert(Direction { from: node, to: peer }, lanes);
        self.of_life(node).changes.push(ConnectionChange { peer, generation, retired: None });
    }

    /// The lanes of one direction end: what waits in them is told as lost. How many messages that were.
    pub(super) fn close_lanes(&mut self, direction: Direction, cause: LossCause) -> u32 {
        let Some(sending) = self.streams_mut().sending.swap_remove(&direction) else { return 0 };
        let mut lost: Vec<_> = sending.waiting.into_iter().flatten().collect();
        // The pieces of a message wait one after another.
        lost.dedup();
        for (message, copy) in &lost {
            self.not_sent(*message, *copy, direction.from, cause);
        }
        lost.len() as u32
    }

    /// The connection between two nodes is retired, if it has not failed already.
    pub(super) fn retire_connection(&mut self, node: NodeId, peer: NodeId) {
        match self.connection(node, peer) {
            Some(connection) => self.close(node, connection),
            None => self.members_disconnected(node, peer),
        }
    }

    /// Puts a copy of a signed message into the lane of its first hop.
    pub(super) fn push_copy(&mut self, message: MessageId, copy: u32) {
        let now = self.now();
        let Kept { signed, plan, .. } = self.streams();
        let Some(signed) = signed.get(&message).filter(|signed| self.is_ready(signed.from)) else { return };
        let &Burst { to, via, route, class, .. } = burst_of(plan, message);
        let (from, sequence) = (signed.from, signed.transaction.sequence.0);
        let tag = Tag {
            intended: signed.intended,
            in_order: copy == 0 && via.is_none() && route == Route::Links,
            out_of_band: route == Route::OutOfBand,
            ..Tag::alone(FrameName { origin: from, destination: to, class, sequence, copy }, now)
        };
        let is_cut = signed.frames.len() > 1;
        let frames = signed.frames.iter().zip(0_u32..).map(|(bytes, place)| {
            let tag = Tag { piece: is_cut.then_some(place), ..tag };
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

    /// A relay sends on what it has verified and signed as its hop.
    pub(super) fn relay_on(&mut self, relay: NodeId, inbound: &Inbound, payload: Bytes) {
        let tag = Tag { in_order: false, out_of_band: false, ..inbound.tag };
        let frames = smallvec![Queued { message: inbound.message, bytes: payload, tag }];
        if tag.hops > 0 {
            return self.push_by_ring(relay, frames);
        }
        self.push(Direction { from: relay, to: tag.name.destination }, frames);
    }

    /// Puts a message into the lane of its next hop on the ring, if its budget has one left and a member is nearer.
    fn push_by_ring(&mut self, node: NodeId, mut frames: SmallVec<[Queued; 1]>) {
        let Queued { message, tag: Tag { name, hops, .. }, .. } = frames[0];
        match self.next_hop(node, message, name.destination, hops) {
            Ok(next) => {
                frames.iter_mut().for_each(|queued| queued.tag.hops = hops + 1);
                self.push(Direction { from: node, to: next }, frames);
            }
            Err(cause) => self.strand(node, &frames[0], cause),
        }
    }

    /// Puts a message into its lane, in one frame or more.
    fn push(&mut self, direction: Direction, frames: SmallVec<[Queued; 1]>) {
        let Some(sending) = self.streams_mut().sending.get_mut(&direction) else {
            let cause = self.network.disconnection_cause(direction.from, direction.to);
            return self.strand(direction.from, &frames[0], cause);
        };
        let Queued { message, tag: Tag { name, .. }, .. } = frames[0];
        let count = frames.len();
        if sending.outbound.push(name.class, frames).is_err() {
            return self.not_sent(message, name.copy, direction.from, LossCause::LANE_FULL);
        }
        sending.waiting[name.class.index()].extend(std::iter::repeat_n((message, name.copy), count));
        self.pump(direction);
    }

    /// A message finds no way on from a node. What is mail is held for its destination, unless it was on its way for too long,
    /// or is cut into pieces, which nobody but its destination puts together.
    fn strand(&mut self, node: NodeId, queued: &Queued, cause: LossCause) {
        let Queued { message, tag: Tag { name, piece, .. }, .. } = *queued;
        let may_be_held = piece.is_none() && cause != LossCause::HOP_BUDGET;
        let Some(mail) = message.filter(|message| may_be_held && self.is_mail(*message)) else {
            return self.not_sent(message, name.copy, node, cause);
        };
        if node == name.origin {
            self.left_its_origin(mail);
        }
        if !self.hand_over(node, queued) {
            self.not_sent(message, name.copy, node, LossCause::HOLD_REFUSED);
        }
    }

    /// A copy never left: only the first one's fate is the message's.
    pub(super) fn not_sent(&mut self, message: Option<MessageId>, copy: u32, node: NodeId, cause: LossCause) {
        if let Some(message) = message.filter(|_| copy == 0) {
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
            let (Queued { message, bytes, tag }, generation) = (out.frame, sending.generation);
            let bytes = self.framed(direction, message, bytes);
            let tag = Tag { transfer: Some(out.transfer), sent: now, ends: out.is_last, ..tag };
            let way = (tag.name.class, out.channel, generation);
            self.send_frame(tag.outgoing((direction.from, direction.to), way, message, bytes));
        }
    }

    /// Hands a frame to the network, past whoever records.
    fn send_frame(&mut self, outgoing: Outgoing) {
        let tag = *Tag::of(&outgoing);
        self.streams_mut().recorder.see(&tag.name, &outgoing.bytes);
        let is_own = tag.replay.is_none() && outgoing.from == tag.name.origin;
        if let Some(message) = outgoing.message.filter(|_| is_own) {
            self.left_its_origin(message);
        }
        let sent = outgoing.clone();
        if let Some(given_up_at) = self.send(outgoing) {
            self.frame_lost(&sent, given_up_at);
        }
    }

    /// An adversary at the action's node sends a frame to another, on the lane of a class; told where it has none, or no way.
    pub(super) fn send_as_adversary(
        &mut self,
        action: &Action,
        (to, lane): (NodeId, Class),
        name: FrameName,
        bytes: Option<Bytes>,
    ) {
        let node = action.node;
        let way = bytes.and_then(|bytes| Some((bytes, self.first_hop(node, to, name.destination)?)));
        let Some((bytes, (connection, hops))) = way else {
            return self.record(&Event::ReplayMissed { node });
        };
        let tag = Tag { replay: Some(action.id), hops, ..Tag::alone(name, self.now()) };
        self.send_frame(tag.over(&connection, node, lane, bytes));
    }

    /// The first hop of an adversary's frame to `to`, of a transaction for `destination`, and how many hops on the ring that
    /// makes: straight where a connection stands, else by the ring; `None` where there is no way. Members send on to the
    /// destination alone: what is for another node than its receiver only a connection brings there.
    ///
    /// An adversary has the connections that its node has, and no others. Where none of them leads to its victim, each
    /// member on the way verifies its frame, signs its hop and sends it on out of its own lane, and the victim charges it to
    /// the connection of the last one.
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

    /// A frame was lost on its way: its sender's transport will give it up, and its lane goes on then.
    pub(super) fn frame_lost(&mut self, sent: &Outgoing, given_up_at: SimTime) {
        let Tag { transfer, ends, .. } = *Tag::of(sent);
        if let Some(transfer) = transfer {
            let direction = Direction { from: sent.from, to: sent.to };
            let due = Due::FrameGivenUp { direction, generation: sent.generation, transfer, ends };
            self.later(given_up_at, Some(sent.from), due);
        }
    }

    /// A word on its way back to the sender of a frame.
    pub(super) fn signal(&mut self, path: &ReturnPath, notice: Notice) {
        let now = self.now();
        let kind = match notice {
            Notice::Handled(_) => SignalKind::Credit,
            Notice::Arrived(_) | Notice::Answered(_) => SignalKind::DeliveryNotice,
        };
        if let Some((signal, at)) = self.network.signal(now, kind, path) {
            self.later(at, Some(path.origin_end), Due::Signal(signal, notice));
        }
    }

    /// The lanes of a connection, if it stands.
    pub(super) fn lanes(&mut self, direction: Direction, generation: LinkGeneration) -> Option<&mut Sending> {
        let sending = self.streams_mut().sending.get_mut(&direction);
        sending.filter(|sending| sending.generation == generation)
    }

    /// A signal is due at its sender.
    pub(super) fn signal_arrives(&mut self, signal: Signal, notice: Notice) {
        let ReturnPath { origin_end, receiving_end, generation, .. } = signal.path;
        let direction = Direction { from: origin_end, to: receiving_end };
        match self.network.signal_arrives(self.now(), &signal) {
            SignalArrival::Retry(at) => self.later(at, Some(origin_end), Due::Signal(signal, notice)),
            SignalArrival::Gone => {}
            SignalArrival::Arrived => match notice {
                Notice::Arrived(transfer) => self.lane_moves(direction, generation, Some(transfer), None),
                Notice::Handled(class) => self.lane_moves(direction, generation, None, Some(class)),
                Notice::Answered(answers) => self.told(direction, generation, answers),
            },
        }
    }

    /// A transfer of a lane was delivered or given up, or a frame of a class was handled.
    pub(super) fn lane_moves(
        &mut self,
        direction: Direction,
        generation: LinkGeneration,
        delivered: Option<TransferId>,
        credit: Option<Class>,
    ) {
        let Some(sending) = self.lanes(direction, generation) else { return };
        if let Some(transfer) = delivered {
            sending.outbound.delivered(transfer).expect("each transfer is delivered or given up once");
        }
        if let Some(class) = credit {
            sending.outbound.credit(class, 1).expect("credit comes back once a frame");
        }
        self.pump(direction);
    }
}
