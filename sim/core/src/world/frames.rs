//! Connects [`Links`](super::links::Links) to the rest of the world: records the events of frames, and notifies the
//! protection.
//!
//! A frame reaches the receiver's transport first (`Protection::arrives`), and then the receiver itself
//! (`Protection::received`). A fault that stalls the receiver holds frames between these two steps.
//!
//! When a connection ends, each frame lost with it is recorded once, with its cause. The world then calls
//! `Protection::disconnected` if a node closed it, or `Protection::peer_died` if a node crashed. By default,
//! both call `World::other_end_notices`, which calls `Protection::closed` for the other end once a
//! notification of the close has reached it or it has timed out.

use super::links::{HeldFrame, Transmission};
use super::network::{Connection, Delivery, Frame, FrameHandle, Outgoing, Sent, UnnoticedClose};
use super::{AnswerTo, World};
use crate::ledger::causes::{Causes, Queue};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::{Fault, FaultKind, LinkFault};
use crate::units::{FaultId, NodeId, SimTime};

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
        self.network().connections(from, to).next()
    }

    /// Closes one of a node's connections, if it is open.
    pub fn close(&mut self, node: NodeId, connection: Connection) {
        let Some(lost) = self.links.network.disconnect(node, &connection) else { return };
        self.measure_link(node, connection.peer);
        self.measure_link(connection.peer, node);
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
    pub(crate) fn other_end_notices(&mut self, node: NodeId, connection: Connection) {
        let (peer, connection) = connection.other_end(node);
        let life = self.nodes[peer.index()].life;
        let closed_at = self.now();
        self.check_unnoticed_close(UnnoticedClose { node: peer, life, connection, closed_at });
    }

    /// Notifies a node that a connection has closed, or schedules another check if it cannot know yet.
    pub(super) fn check_unnoticed_close(&mut self, unnoticed: UnnoticedClose) {
        let UnnoticedClose { node, life, connection, .. } = unnoticed;
        if !self.is_alive(node, life) {
            return;
        }
        // A machine without power cannot announce that its connections have closed.
        let is_peer_silent = self.nodes[connection.peer.index()].is_without_power();
        if self.links.notice(unnoticed, is_peer_silent, &mut self.timeline) {
            self.protection().closed(self, node, connection);
        }
    }

    /// Sends a frame. If it is lost immediately, returns the time at which the sender's transport gives up on
    /// it.
    pub fn send(&mut self, outgoing: Outgoing) -> Option<SimTime> {
        let Outgoing { from, to, lane, channel, message, copy, .. } = outgoing;
        let bytes = u32::try_from(outgoing.bytes.len()).expect("a frame is below 4 GiB");
        if let Some(lister) = &mut self.lister {
            lister.track_frame(&outgoing.bytes);
        }
        let answer = AnswerTo::of(&outgoing);
        let transmission = self.links.send(self.timeline.now(), outgoing);
        let Transmission { frame, is_impaired, is_lost_anyway, .. } = transmission;
        self.record(&Event::FrameSent { frame, message, copy, from, to, lane, channel, bytes });
        self.measure_link(from, to);
        self.links.schedule_arrival(&transmission, &mut self.timeline);
        match transmission.sent {
            Sent::InFlight { scheduled, latency_ns } => {
                if is_impaired && let Some(causes) = self.causes() {
                    let extra = causes.now.plus_ns(latency_ns)..scheduled.deliver_at;
                    causes.add_slow_frame((from, to), (lane, channel), extra);
                }
                if message.is_some() {
                    self.liveness.postpone_rest(scheduled.deliver_at);
                }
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

    /// When the last queued byte leaves on one direction of a link. It is now if the link is idle.
    pub fn link_is_free_at(&self, from: NodeId, to: NodeId) -> SimTime {
        self.network().transmits_until(from, to).max(self.now())
    }

    /// Reports to the meters how long one direction of a link will be transmitting.
    fn measure_link(&mut self, from: NodeId, to: NodeId) {
        let now = self.now();
        let until = self.network().transmits_until(from, to);
        self.meters.capacity.use_link(now, (from, to), until);
        if let Some(busy) = self.meters.busy_times() {
            busy.set_link(now, (from, to), until);
        }
    }

    /// The time by which all frames that have been sent will have arrived.
    pub const fn last_arrival_due(&self) -> SimTime {
        self.links.last_arrival_due()
    }

    pub(super) fn deliver(&mut self, handle: FrameHandle) {
        match self.links.deliver(handle, &mut self.timeline) {
            Delivery::Delivered { frame, duplicate, .. } => {
                let Outgoing { to, message, .. } = frame.sent;
                self.record(&Event::FrameDelivered { frame: frame.number, message, to, duplicate });
                self.protection().arrives(self, frame, duplicate);
            }
            Delivery::Held => {
                if let Some(&Outgoing { from, to, lane, channel, .. }) = self.network().outgoing(handle)
                    && let Some(causes) = self.causes()
                {
                    let stall = LinkFault::StallChannel { channel };
                    causes.add_stall((from, to), channel, stall, Queue::Lane { from, to, lane });
                }
            }
            Delivery::Gone | Delivery::Postponed(_) => {}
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
        if self.network().is_receiver_stalled(&frame) {
            let Outgoing { from, to, lane, channel, .. } = frame.sent;
            if let Some(causes) = self.causes() {
                let stall = LinkFault::StallReceiver { channel };
                causes.add_stall((from, to), channel, stall, Queue::Receiver { from, to, lane });
            }
            self.links.hold(HeldFrame { frame, duplicate });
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
            self.measure_link(node, connection.peer);
            self.measure_link(connection.peer, node);
            self.protection().peer_died(self, node, connection);
        }
        for frame in self.links.lose_held_frames(node) {
            self.record_loss(&frame, LossCause::RECEIVER_CRASH);
        }
    }

    /// Starts a link fault. If the two nodes have no link yet, the protection may first supply one, as
    /// streams does on a ring.
    pub(super) fn begin_link_fault(&mut self, fault: &Fault) {
        let FaultKind::Link { from, to, fault: kind, .. } = fault.kind else {
            unreachable!("the fault is a link fault");
        };
        if !self.network().are_linked(from, to)
            && let Some(link) = self.protection().link(&self.plan, from, to)
        {
            self.links.network.on_demand(link);
        }
        for connection in self.links.begin_fault(fault.id, &fault.kind) {
            self.close(from, connection);
        }
        if matches!(kind, LinkFault::Partition | LinkFault::DropConnection) {
            self.protection().reachability_changed(self);
        }
    }

    /// Ends a link fault, reschedules the frames that it delayed, and reconnects nodes.
    pub(super) fn end_link_fault(&mut self, fault: FaultId, from: NodeId, to: NodeId) {
        let rescheduled = self.links.network.end_fault(self.timeline.now(), fault);
        self.measure_link(from, to);
        self.measure_link(to, from);
        // Offer all held frames again, in order. Those whose receiver is still stalled are held again.
        for HeldFrame { frame, duplicate } in self.links.take_held_frames() {
            self.hand_on(frame, duplicate);
        }
        self.protection().reachability_changed(self);
        self.links.reschedule(rescheduled, &mut self.timeline);
        self.connect_ready();
    }
}
