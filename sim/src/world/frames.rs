//! Connects the network model to the rest of the world: schedules the delivery of frames, records their
//! events, applies link faults, and notifies the protection.
//!
//! A frame reaches the receiver's transport first (`Protection::arrives`), and then the receiver itself
//! (`Protection::received`). A fault that stalls the receiver holds frames between these two steps.
//!
//! When a connection ends, each frame lost with it is recorded once, with its cause. The world then calls
//! `Protection::disconnected` if a node closed it, or `Protection::peer_died` if a node crashed. By default,
//! both call `World::other_end_notices`, which calls `Protection::closed` for the other end once a
//! notification of the close has reached it or it has timed out.

use super::completions::{SlotKey, Slots};
use super::network::{
    Connection, Delivery, Frame, FrameHandle, Network, Outgoing, Scheduled, Sent, UnnoticedClose,
};
use super::checks::record::LinkDelays;
use super::timeline::QueueEntry;
use super::{AnswerTo, World};
use crate::ledger::causes::{Causes, Queue};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::{Fault, FaultKind, LinkFault, Plan};
use crate::sorted::SortedMap;
use crate::units::{FaultId, NodeId, SimTime};

/// One direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Direction {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
}

/// A frame that the transport has accepted, and that waits because its receiver is stalled.
struct HeldFrame {
    frame: Frame,
    /// Whether it is an extra copy that the network made.
    duplicate: bool,
}

pub(super) struct Links {
    pub network: Network,
    /// Until when faults have delayed the frames between each pair of nodes.
    pub delays: LinkDelays,
    /// By direction and channel.
    held_frames: SortedMap<(Direction, u8), Vec<HeldFrame>>,
    /// Connections that one end has closed without the other end noticing yet.
    unnoticed_closes: Slots<UnnoticedClose, ()>,
    /// After this time, no frame that has been sent is in flight.
    last_arrival_due: SimTime,
}

impl Links {
    pub fn new(plan: &Plan) -> Self {
        Self {
            network: Network::new(plan.seed, plan.nodes.len(), &plan.links),
            delays: LinkDelays::default(),
            held_frames: SortedMap::new(),
            unnoticed_closes: Slots::default(),
            last_arrival_due: SimTime(0),
        }
    }
}

impl World {
    /// Opens every connection that has become possible.
    pub(super) fn connect_ready(&mut self) {
        for (node, connection) in self.links.network.connect_ready() {
            self.notify_connected(node, connection);
        }
    }

    /// Notifies the protection at both ends of a new connection. `node` is one of them.
    pub(super) fn notify_connected(&mut self, node: NodeId, connection: Connection) {
        let protection = self.protection();
        protection.connected(self, node, connection);
        let (peer, connection) = connection.other_end(node);
        protection.connected(self, peer, connection);
    }

    /// Connects two nodes over the first link between them that has no connection and can have one.
    pub fn connect(&mut self, node: NodeId, peer: NodeId) -> Option<Connection> {
        let connection = self.links.network.connect(node, peer)?;
        self.notify_connected(node, connection);
        Some(connection)
    }

    /// The first open connection between two nodes, as `from` sees it.
    pub fn connection(&self, from: NodeId, to: NodeId) -> Option<Connection> {
        self.links.network.connections(from, to).next()
    }

    /// Closes one of a node's connections, if it is open.
    pub fn close(&mut self, node: NodeId, connection: Connection) {
        let Some(lost) = self.links.network.disconnect(node, &connection) else { return };
        let mut lost_from_node = 0;
        let mut lost_from_peer = 0;
        for (frame, cause) in lost {
            if frame.sent.from == node {
                lost_from_node += 1;
            } else {
                lost_from_peer += 1;
            }
            self.record_loss(&frame, cause);
        }
        self.protection().disconnected(self, node, connection, [lost_from_node, lost_from_peer]);
    }

    /// Makes the peer notice, now or later, that `node` has closed a connection or crashed.
    pub fn other_end_notices(&mut self, node: NodeId, connection: Connection) {
        let (peer, connection) = connection.other_end(node);
        let life = self.nodes[peer.index()].life;
        let closed_at = self.now();
        self.check_unnoticed_close(UnnoticedClose { node: peer, life, connection, closed_at });
    }

    /// Runs a scheduled check of whether a node has noticed a closed connection.
    pub(super) fn recheck_unnoticed_close(&mut self, key: SlotKey) {
        let unnoticed = self.links.unnoticed_closes.free(key).expect("each notice is scheduled once");
        self.check_unnoticed_close(unnoticed);
    }

    /// Notifies a node that a connection has closed, or schedules another check if it cannot know yet.
    fn check_unnoticed_close(&mut self, unnoticed: UnnoticedClose) {
        let UnnoticedClose { node, life, connection, .. } = unnoticed;
        if !self.is_alive(node, life) {
            return;
        }
        // A machine without power cannot announce that its connections have closed.
        let is_peer_silent = self.nodes[connection.peer.index()].is_without_power();
        match self.links.network.notices_later(self.now(), &unnoticed, is_peer_silent) {
            Some(at) => {
                // Store the check, and schedule `recheck_unnoticed_close` with its key.
                let key = self.links.unnoticed_closes.open(unnoticed);
                self.timeline.schedule(at, QueueEntry::Notice { node, key });
            }
            None => self.protection().closed(self, node, connection),
        }
    }

    /// Sends a frame. If it is lost immediately, returns the time at which the sender's transport gives up on
    /// it.
    pub fn send(&mut self, outgoing: Outgoing) -> Option<SimTime> {
        let Outgoing { from, to, lane, channel, message, copy, .. } = outgoing;
        let bytes = u32::try_from(outgoing.bytes.len()).expect("a frame is below 4 GiB");
        self.track_frame(&outgoing.bytes);
        let is_impaired = self.links.network.is_impaired(from, to);
        let is_lost_anyway = is_impaired && self.links.network.loses_anyway(&outgoing);
        let answer = AnswerTo::of(&outgoing);
        let (frame, sent) = self.links.network.send(self.timeline.now(), outgoing);
        self.record(&Event::FrameSent { frame, message, copy, from, to, lane, channel, bytes });
        if is_impaired {
            // Record how long the fault holds up this link, so that invariants can allow for it.
            let until = match &sent {
                Sent::InFlight { scheduled, .. } => scheduled.deliver_at,
                Sent::Lost { given_up_at, .. } => *given_up_at,
            };
            self.links.delays.extend(from, to, until);
        }
        match sent {
            Sent::InFlight { scheduled, latency_ns } => {
                if is_impaired {
                    let extra = self.now().plus_ns(latency_ns)..scheduled.deliver_at;
                    self.record_slow_frame((from, to), (lane, channel), extra);
                }
                self.links.last_arrival_due = self.links.last_arrival_due.max(scheduled.deliver_at);
                if message.is_some() {
                    self.postpone_rest(scheduled.deliver_at);
                }
                self.timeline
                    .schedule(scheduled.deliver_at, QueueEntry::Deliver { to, frame: scheduled.handle });
                None
            }
            Sent::Lost { cause, given_up_at } => {
                let find = |causes: &Causes| {
                    if cause == LossCause::LINK_LOSS && !is_lost_anyway {
                        causes
                            .link_fault((from, to), channel, |fault| matches!(fault, LinkFault::Loss { .. }))
                    } else {
                        causes.loss(lane, cause, from, to)
                    }
                };
                self.trace(message, |causes, _| find(causes));
                self.record(&Event::FrameLost { frame, message, cause });
                if let Some(answer) = answer {
                    self.record_lost_answer(from, answer, cause, find);
                }
                Some(given_up_at)
            }
        }
    }

    /// Whether a frame that has been sent may still arrive.
    pub(crate) fn has_frames_in_flight(&self) -> bool {
        self.links.last_arrival_due >= self.now()
    }

    /// The time by which all frames that have been sent will have arrived.
    #[cfg(feature = "external")]
    pub(crate) const fn last_arrival_due(&self) -> SimTime {
        self.links.last_arrival_due
    }

    pub(super) fn deliver(&mut self, handle: FrameHandle) {
        match self.links.network.deliver(self.timeline.now(), handle) {
            Delivery::Delivered { frame, duplicate, again: second_delivery } => {
                let to = frame.sent.to;
                // The network may duplicate the frame, and deliver the copy later.
                if let Some(Scheduled { handle, deliver_at }) = second_delivery {
                    self.timeline.schedule(deliver_at, QueueEntry::Deliver { to, frame: handle });
                }
                let message = frame.sent.message;
                self.record(&Event::FrameDelivered { frame: frame.number, message, to, duplicate });
                self.protection().arrives(self, frame, duplicate);
            }
            // The network reschedules the frame when the stall ends.
            Delivery::Held => self.record_stalled_frame(handle),
            // The connection closed, the frame was rescheduled, or it was a duplicate that was lost.
            Delivery::Gone => {}
            // An earlier frame of its ordered channel must be delivered first.
            Delivery::Postponed(at) => {
                let to = self.links.network.receiver(handle).expect("a postponed frame is in flight");
                self.timeline.schedule(at, QueueEntry::Deliver { to, frame: handle });
            }
            Delivery::Lost { frame, cause, given_up_at } => {
                self.record_loss(&frame, cause);
                self.protection().lost(self, &frame.sent, given_up_at);
            }
        }
    }

    fn record_loss(&mut self, frame: &Frame, cause: LossCause) {
        let Outgoing { from, to, lane, message, .. } = frame.sent;
        let find = |causes: &Causes| causes.loss(lane, cause, from, to);
        self.trace(message, |causes, _| find(causes));
        self.record(&Event::FrameLost { frame: frame.number, message, cause });
        if let Some(answer) = AnswerTo::of(&frame.sent) {
            self.record_lost_answer(from, answer, cause, find);
        }
    }

    /// Passes a frame from the transport to its receiver, or holds it back while the receiver is stalled.
    pub fn hand_on(&mut self, frame: Frame, duplicate: bool) {
        if self.links.network.is_receiver_stalled(&frame) {
            let Outgoing { from, to, lane, channel, .. } = frame.sent;
            self.record_stall(
                (from, to),
                channel,
                LinkFault::StallReceiver { channel },
                Queue::Receiver { from, to, lane },
            );
            self.links
                .held_frames
                .entry((Direction { from, to }, channel))
                .or_default()
                .push(HeldFrame { frame, duplicate });
        } else {
            self.protection().received(self, frame, duplicate);
        }
    }

    /// Closes a crashed node's connections and records their frames as lost.
    pub(super) fn close_connections_of_crashed(&mut self, node: NodeId) {
        let closed = self.links.network.disconnect_crashed(node);
        for (frame, cause) in closed.lost {
            self.record_loss(&frame, cause);
        }
        for connection in closed.connections {
            self.protection().peer_died(self, node, connection);
        }
        // The frames that waited for the node's stalled receivers are lost too.
        let queues = self.links.held_frames.iter_mut().filter(|((direction, _), _)| direction.to == node);
        let held_frames: Vec<HeldFrame> = queues.flat_map(|(_, queue)| std::mem::take(queue)).collect();
        // Only the loss of an original is recorded, so that no frame counts as lost twice.
        for held in held_frames.into_iter().filter(|held| !held.duplicate) {
            self.record_loss(&held.frame, LossCause::RECEIVER_CRASH);
        }
    }

    /// Starts a link fault. If the two nodes have no link yet, the protection may first supply one, as
    /// streams does on a ring.
    pub(super) fn begin_link_fault(&mut self, fault: &Fault) {
        let FaultKind::Link { from, to, number: link_number, one_way, fault: kind } = fault.kind else {
            unreachable!("the fault is a link fault");
        };
        if !self.links.network.are_linked(from, to)
            && let Some(link) = self.protection().link(&self.plan, from, to)
        {
            self.links.network.on_demand(link);
        }
        self.links.network.begin_fault(fault.id, (from, to), link_number, one_way, kind);
        if kind == LinkFault::DropConnection {
            let open = self.links.network.connections(from, to);
            // A fault without a link number affects all links between the two nodes.
            let affected =
                open.filter(|connection| link_number.is_none_or(|number| number == connection.number));
            for connection in affected.collect::<Vec<_>>() {
                self.close(from, connection);
            }
        }
        if matches!(kind, LinkFault::Partition | LinkFault::DropConnection) {
            self.protection().reachability_changed(self);
        }
    }

    /// Ends a link fault, reschedules the frames that it delayed, and reconnects nodes.
    pub(super) fn end_link_fault(&mut self, fault: FaultId) {
        let rescheduled = self.links.network.end_fault(self.timeline.now(), fault);
        // Offer all held frames again, in order. Those whose receiver is still stalled are held again.
        for HeldFrame { frame, duplicate } in
            std::mem::take(&mut self.links.held_frames).into_values().flatten()
        {
            self.hand_on(frame, duplicate);
        }
        self.protection().reachability_changed(self);
        for Scheduled { handle, deliver_at } in rescheduled {
            if let Some(to) = self.links.network.receiver(handle) {
                self.timeline.schedule(deliver_at, QueueEntry::Deliver { to, frame: handle });
            }
        }
        self.connect_ready();
    }
}
