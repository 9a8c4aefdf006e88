//! Connections, frame delivery and link faults.
//!
//! Each frame lost with a connection is recorded once, with its cause. By default, each end notices a closed
//! connection separately.

use super::World;
use super::completions::SlotKey;
use super::network::{Connection, Delivery, Frame, FrameHandle, Outgoing, Scheduled, Sent, UnnoticedClose};
use super::timeline::Due;
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::{Fault, FaultKind, LinkFault};
use crate::units::{FaultId, NodeId, SimTime};

/// One direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Direction {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
}

impl World {
    /// Opens every connection that has become possible.
    pub(super) fn connect_ready(&mut self) {
        for (node, connection) in self.network.connect_ready() {
            self.connected(node, connection);
        }
    }

    /// Notifies the protection at both ends of a new connection. `node` is one of them.
    pub(super) fn connected(&mut self, node: NodeId, connection: Connection) {
        let protection = self.protection();
        protection.connected(self, node, connection);
        let (peer, connection) = connection.other_end(node);
        protection.connected(self, peer, connection);
    }

    /// Connects two nodes over the first link between them that has no connection and can have one.
    pub fn connect(&mut self, node: NodeId, peer: NodeId) -> Option<Connection> {
        let connection = self.network.connect(node, peer)?;
        self.connected(node, connection);
        Some(connection)
    }

    /// The first open connection between two nodes, as `from` sees it.
    pub fn connection(&self, from: NodeId, to: NodeId) -> Option<Connection> {
        self.network.connections(from, to).next()
    }

    /// Closes one of a node's connections, if it is open.
    pub fn close(&mut self, node: NodeId, connection: Connection) {
        let Some(lost) = self.network.disconnect(node, &connection) else { return };
        let mut in_flight = [0; 2];
        for (frame, cause) in lost {
            in_flight[usize::from(frame.sent.from != node)] += 1;
            self.record_loss(&frame, cause);
        }
        self.protection().disconnected(self, node, connection, in_flight);
    }

    /// Makes the peer notice, now or later, that `node` has closed a connection or crashed.
    pub fn other_end_notices(&mut self, node: NodeId, connection: Connection) {
        let (node, connection) = connection.other_end(node);
        let life = self.nodes[node.index()].life;
        let closed_at = self.now();
        self.notice(UnnoticedClose { node, life, connection, closed_at });
    }

    pub(super) fn notice_now(&mut self, key: SlotKey) {
        let unnoticed = self.unnoticed.free(key).expect("each notice is scheduled once");
        self.notice(unnoticed);
    }

    /// Notifies a node that a connection has closed, or schedules another check if it cannot know yet.
    fn notice(&mut self, unnoticed: UnnoticedClose) {
        let UnnoticedClose { node, life, connection, .. } = unnoticed;
        if !self.is_alive(node, life) {
            return;
        }
        let mute = self.nodes[connection.peer.index()].is_without_power();
        match self.network.notices_later(self.now(), &unnoticed, mute) {
            Some(at) => {
                let key = self.unnoticed.open(unnoticed);
                self.timeline.at(at, Due::Notice { node, key });
            }
            None => self.protection().closed(self, node, connection),
        }
    }

    /// Sends a frame. If it is lost immediately, returns the time at which the sender's transport gives up on
    /// it.
    pub fn send(&mut self, outgoing: Outgoing) -> Option<SimTime> {
        let Outgoing { from, to, lane, channel, message, copy, .. } = outgoing;
        let bytes = u32::try_from(outgoing.bytes.len()).expect("a frame is below 4 GiB");
        let (frame, sent) = self.network.send(self.timeline.now(), outgoing);
        self.record(&Event::FrameSent { frame, message, copy, from, to, lane, channel, bytes });
        if self.network.is_impaired(from, to) {
            let until = match &sent {
                Sent::InFlight { scheduled, .. } => scheduled.deliver_at,
                Sent::Lost { given_up_at, .. } => *given_up_at,
            };
            self.link_delays.extend(from, to, until);
        }
        match sent {
            Sent::InFlight { scheduled, .. } => {
                self.last_arrival_due = self.last_arrival_due.max(scheduled.deliver_at);
                self.timeline.at(scheduled.deliver_at, Due::Deliver { to, frame: scheduled.handle });
                None
            }
            Sent::Lost { cause, given_up_at } => {
                self.record(&Event::FrameLost { frame, message, cause });
                Some(given_up_at)
            }
        }
    }

    /// Handles a frame whose delivery is due.
    pub(super) fn deliver(&mut self, handle: FrameHandle) {
        match self.network.deliver(self.timeline.now(), handle) {
            Delivery::Delivered { frame, duplicate, again } => {
                let to = frame.sent.to;
                if let Some(again) = again {
                    self.timeline.at(again.deliver_at, Due::Deliver { to, frame: again.handle });
                }
                let (number, message) = (frame.number, frame.sent.message);
                self.record(&Event::FrameDelivered { frame: number, message, to, duplicate });
                self.protection().arrives(self, frame, duplicate);
            }
            Delivery::Held | Delivery::Gone => {}
            Delivery::Postponed(at) => {
                let to = self.network.receiver(handle).expect("a postponed frame is in flight");
                self.timeline.at(at, Due::Deliver { to, frame: handle });
            }
            Delivery::Lost { frame, cause, given_up_at } => {
                self.record_loss(&frame, cause);
                self.protection().lost(self, &frame.sent, given_up_at);
            }
        }
    }

    fn record_loss(&mut self, frame: &Frame, cause: LossCause) {
        self.record(&Event::FrameLost { frame: frame.number, message: frame.sent.message, cause });
    }

    /// Passes a frame from the transport to its receiver, or holds it back while the receiver is stalled.
    pub fn hand_on(&mut self, frame: Frame, duplicate: bool) {
        if self.network.is_receiver_stalled(&frame) {
            let direction = Direction { from: frame.sent.from, to: frame.sent.to };
            self.held_back.entry((direction, frame.sent.channel)).or_default().push((frame, duplicate));
        } else {
            self.protection().received(self, frame, duplicate);
        }
    }

    /// Closes a crashed node's connections and records their frames as lost.
    pub(super) fn end_traffic(&mut self, node: NodeId) {
        let closed = self.network.disconnect_crashed(node);
        for (frame, cause) in closed.lost {
            self.record_loss(&frame, cause);
        }
        for connection in closed.connections {
            self.protection().peer_died(self, node, connection);
        }
        let held = self.held_back.iter_mut().filter(|((direction, _), _)| direction.to == node);
        let held: Vec<_> = held.flat_map(|(_, held)| std::mem::take(held)).collect();
        for (frame, _) in held.into_iter().filter(|(_, duplicate)| !duplicate) {
            self.record_loss(&frame, LossCause::RECEIVER_CRASH);
        }
    }

    /// Starts a link fault, first creating the link if it exists only on demand.
    pub(super) fn begin_link_fault(&mut self, fault: &Fault) {
        let FaultKind::Link { from, to, number, one_way, fault: kind } = fault.kind else {
            unreachable!("the fault is a link fault");
        };
        if !self.network.are_linked(from, to)
            && let Some(link) = self.protection().link(&self.plan, from, to)
        {
            self.network.on_demand(link);
        }
        self.network.begin_fault(fault.id, (from, to), number, one_way, kind);
        if kind == LinkFault::DropConnection {
            let open = self.network.connections(from, to);
            let named = open.filter(|connection| number.is_none_or(|number| number == connection.number));
            for connection in named.collect::<Vec<_>>() {
                self.close(from, connection);
            }
        }
        if matches!(kind, LinkFault::Partition | LinkFault::DropConnection) {
            self.protection().reachability_changed(self);
        }
    }

    /// Ends a link fault, reschedules the frames that it delayed, and reconnects nodes.
    pub(super) fn end_link_fault(&mut self, fault: FaultId) {
        let scheduled = self.network.end_fault(self.timeline.now(), fault);
        // Receivers that are no longer stalled get their held frames, in order.
        for (frame, duplicate) in std::mem::take(&mut self.held_back).into_values().flatten() {
            self.hand_on(frame, duplicate);
        }
        self.protection().reachability_changed(self);
        for Scheduled { handle, deliver_at } in scheduled {
            if let Some(to) = self.network.receiver(handle) {
                self.timeline.at(deliver_at, Due::Deliver { to, frame: handle });
            }
        }
        self.connect_ready();
    }
}
