//! The links between nodes, and the frames and closed connections that wait on them.
//!
//! [`Links`] schedules what the [`Network`] returns. It records no events and calls no protection. The world does
//! both in `frames`.

#[cfg(test)]
mod tests;

use super::completions::{SlotKey, Slots};
use super::network::{
    Connection, Delivery, Frame, FrameHandle, Network, Outgoing, Scheduled, Sent, UnnoticedClose,
};
use super::timeline::{QueueEntry, Timeline};
use crate::plan::{FaultKind, LinkFault};
use crate::sorted::SortedMap;
use crate::units::{FaultId, FrameNumber, NodeId, SimTime};

/// One direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Direction {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
}

/// A frame that the transport has accepted, and that waits because its receiver is stalled.
pub(super) struct HeldFrame {
    pub frame: Frame,
    /// Whether it is an extra copy that the network made.
    pub duplicate: bool,
}

/// A frame that has just been sent.
pub(super) struct Transmission {
    pub frame: FrameNumber,
    pub sent: Sent,
    /// Whether a fault is active on its link.
    pub is_impaired: bool,
    /// Whether that link would lose it even without the fault.
    pub is_lost_anyway: bool,
    direction: Direction,
}

pub(super) struct Links {
    pub network: Network,
    /// When the last frame that a fault has delayed between two nodes arrives or is given up, by [`pair`].
    delayed_until: SortedMap<(NodeId, NodeId), SimTime>,
    /// By direction and channel.
    held_frames: SortedMap<(Direction, u8), Vec<HeldFrame>>,
    /// Connections that one end has closed without the other end noticing yet.
    unnoticed_closes: Slots<UnnoticedClose, ()>,
    last_arrival_due: SimTime,
}

fn pair(a: NodeId, b: NodeId) -> (NodeId, NodeId) {
    (a.min(b), a.max(b))
}

impl Links {
    pub fn new(network: Network) -> Self {
        Self {
            network,
            delayed_until: SortedMap::new(),
            held_frames: SortedMap::new(),
            unnoticed_closes: Slots::default(),
            last_arrival_due: SimTime(0),
        }
    }

    /// After this time, no frame that has been sent is in flight.
    pub const fn last_arrival_due(&self) -> SimTime {
        self.last_arrival_due
    }

    /// Until when faults have delayed frames between two nodes, in either direction.
    pub fn delayed_until(&self, a: NodeId, b: NodeId) -> Option<SimTime> {
        self.delayed_until.get(&pair(a, b)).copied()
    }

    /// Returns whether a node notices now that a connection has closed. If not, this schedules another check.
    pub fn notice(
        &mut self,
        unnoticed: UnnoticedClose,
        is_peer_silent: bool,
        timeline: &mut Timeline,
    ) -> bool {
        let Some(at) = self.network.notices_later(timeline.now(), &unnoticed, is_peer_silent) else {
            return true;
        };
        let key = self.unnoticed_closes.open(unnoticed);
        timeline.schedule(at, QueueEntry::Notice { node: unnoticed.node, key });
        false
    }

    /// The subject of a check that is due.
    pub fn take_unnoticed_close(&mut self, key: SlotKey) -> UnnoticedClose {
        self.unnoticed_closes.free(key).expect("each notice is scheduled once")
    }

    /// Sends a frame. The caller records that, and then calls [`Self::schedule_arrival`].
    #[inline]
    pub fn send(&mut self, now: SimTime, outgoing: Outgoing) -> Transmission {
        let Outgoing { from, to, .. } = outgoing;
        let is_impaired = self.network.is_impaired(from, to);
        let is_lost_anyway = is_impaired && self.network.loses_anyway(&outgoing);
        let (frame, sent) = self.network.send(now, outgoing);
        Transmission { frame, sent, is_impaired, is_lost_anyway, direction: Direction { from, to } }
    }

    /// Schedules the delivery of a frame unless it is lost, and notes how long a fault holds up its link.
    #[inline]
    pub fn schedule_arrival(&mut self, transmission: &Transmission, timeline: &mut Timeline) {
        let Direction { from, to } = transmission.direction;
        let until = match transmission.sent {
            Sent::InFlight { scheduled: Scheduled { handle, deliver_at }, .. } => {
                self.last_arrival_due = self.last_arrival_due.max(deliver_at);
                timeline.schedule(deliver_at, QueueEntry::Deliver { to, frame: handle });
                deliver_at
            }
            Sent::Lost { given_up_at, .. } => given_up_at,
        };
        if transmission.is_impaired {
            let latest = self.delayed_until.entry(pair(from, to)).or_default();
            *latest = until.max(*latest);
        }
    }

    /// Delivers a frame that is due. This schedules any duplicate, and the next attempt of a postponed frame.
    #[inline]
    pub fn deliver(&mut self, handle: FrameHandle, timeline: &mut Timeline) -> Delivery {
        let delivery = self.network.deliver(timeline.now(), handle);
        match &delivery {
            Delivery::Delivered { frame, again: Some(duplicate), .. } => {
                let entry = QueueEntry::Deliver { to: frame.sent.to, frame: duplicate.handle };
                timeline.schedule(duplicate.deliver_at, entry);
            }
            Delivery::Postponed(at) => {
                let to = self.network.receiver(handle).expect("a postponed frame is in flight");
                timeline.schedule(*at, QueueEntry::Deliver { to, frame: handle });
            }
            _ => {}
        }
        delivery
    }

    /// Keeps a frame whose receiver is stalled.
    pub fn hold(&mut self, held: HeldFrame) {
        let Outgoing { from, to, channel, .. } = held.frame.sent;
        self.held_frames.entry((Direction { from, to }, channel)).or_default().push(held);
    }

    /// Takes all held frames. Those of one channel keep their order.
    pub fn take_held_frames(&mut self) -> impl Iterator<Item = HeldFrame> + use<> {
        std::mem::take(&mut self.held_frames).into_values().flatten()
    }

    /// Discards the frames that are held for a crashed node. Returns only the originals, so that no frame counts as
    /// lost twice.
    pub fn lose_held_frames(&mut self, node: NodeId) -> Vec<Frame> {
        let queues = self.held_frames.iter_mut().filter(|((direction, _), _)| direction.to == node);
        let held = queues.flat_map(|(_, queue)| std::mem::take(queue));
        held.filter(|held| !held.duplicate).map(|held| held.frame).collect()
    }

    /// Starts a link fault, and returns the connections that its `from` must close.
    pub fn begin_fault(&mut self, id: FaultId, kind: &FaultKind) -> Vec<Connection> {
        let FaultKind::Link { from, to, number, one_way, fault } = *kind else {
            unreachable!("the fault is a link fault");
        };
        self.network.begin_fault(id, (from, to), number, one_way, fault);
        if fault != LinkFault::DropConnection {
            return Vec::new();
        }
        // A fault without a link number affects all links between the two nodes.
        let open = self.network.connections(from, to);
        open.filter(|connection| number.is_none_or(|number| number == connection.number)).collect()
    }

    /// Schedules those of the frames that are still in flight.
    pub fn reschedule(&self, frames: Vec<Scheduled>, timeline: &mut Timeline) {
        for Scheduled { handle, deliver_at } in frames {
            if let Some(to) = self.network.receiver(handle) {
                timeline.schedule(deliver_at, QueueEntry::Deliver { to, frame: handle });
            }
        }
    }
}
