//! Tests of the network, and the minimal driver that they share.

mod connections;
mod delivery;
mod faults;
mod properties;

use super::*;
use crate::plan::LinkFault;
use crate::units::{ActionId, Lane, MessageId};
use bytes::Bytes;
use std::sync::Arc;

const MS: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MS;

impl Network {
    /// Ends all faults, as quiescence does.
    fn heal_all(&mut self, now: SimTime) -> Vec<Scheduled> {
        let on: Vec<FaultId> = self.faults.keys().copied().collect();
        let scheduled = on.into_iter().flat_map(|id| self.end_fault(now, id)).collect();
        assert!(self.is_healed(), "no fault is active after quiescence");
        scheduled
    }

    /// Frames in flight and held, second deliveries included.
    fn in_flight(&self) -> usize {
        let directions = self.links.iter().flat_map(|link| &link.directions);
        directions.map(|direction| direction.length() + direction.duplicates.len()).sum()
    }
}

fn node(id: u16) -> NodeId {
    NodeId(id)
}

fn at_ms(ms: u64) -> SimTime {
    SimTime(ms * MS)
}

/// 10 ms, no jitter, no limit, four ordered channels, nothing lost.
fn plain(a: u16, b: u16) -> LinkPlan {
    LinkPlan {
        a: node(a),
        b: node(b),
        number: 0,
        latency_us: 10_000,
        jitter_us: 0,
        bandwidth_bytes_per_s: 0,
        channels: 4,
        ordered: true,
        loss_per_mille: 0,
        duplicate_per_mille: 0,
    }
}

/// One delivery.
#[derive(Clone, Debug)]
struct Arrival {
    at: SimTime,
    frame: Frame,
    duplicate: bool,
}

impl PartialEq for Arrival {
    fn eq(&self, other: &Self) -> bool {
        let key = |this: &Self| {
            let Frame { number, sent, .. } = &this.frame;
            (this.at, this.duplicate, *number, sequence_of(sent), sent.bytes.clone())
        };
        key(self) == key(other)
    }
}

/// A network and its event queue.
struct Run {
    network: Network,
    heap: std::collections::BTreeMap<(SimTime, u64), FrameHandle>,
    pushed: u64,
    arrivals: Vec<Arrival>,
    lost: Vec<(FrameNumber, LossCause)>,
}

impl Run {
    /// Creates a network in which every node is ready.
    fn new(nodes: u16, links: &[LinkPlan]) -> Self {
        let mut network = Network::new(7, usize::from(nodes), links);
        for id in 0..nodes {
            network.ready(node(id));
        }
        let heap = std::collections::BTreeMap::new();
        Self { network, heap, pushed: 0, arrivals: Vec::new(), lost: Vec::new() }
    }

    fn schedule(&mut self, scheduled: impl IntoIterator<Item = Scheduled>) {
        for Scheduled { handle, deliver_at } in scheduled {
            self.heap.insert((deliver_at, self.pushed), handle);
            self.pushed += 1;
        }
    }

    /// Sends a frame over the first connection between two nodes. The lane selects the channel.
    fn send(&mut self, now: SimTime, from: u16, to: u16, lane: u8, sequence: u64) -> Sent {
        let first = self.network.connections(node(from), node(to)).next();
        match first {
            Some(connection) => self.send_over(now, from, connection, lane, sequence),
            None => self.send_frame(now, outgoing(from, to, lane, 0, LinkGeneration(0), sequence)),
        }
    }

    /// Like `send`, over a given connection as the sender sees it.
    fn send_over(&mut self, now: SimTime, from: u16, by: Connection, lane: u8, sequence: u64) -> Sent {
        let channel = lane % by.channels;
        self.send_frame(now, outgoing(from, by.peer.0, lane, channel, by.generation, sequence))
    }

    fn send_frame(&mut self, now: SimTime, outgoing: Outgoing) -> Sent {
        let (number, sent) = self.network.send(now, outgoing);
        match sent {
            Sent::InFlight { scheduled, .. } => self.schedule([scheduled]),
            Sent::Lost { cause, .. } => self.lost.push((number, cause)),
        }
        sent
    }

    /// Processes every delivery that is due by `until`.
    fn run_until(&mut self, until: SimTime) {
        while let Some(entry) = self.heap.first_entry() {
            let (at, _) = *entry.key();
            if at > until {
                break;
            }
            let handle = entry.remove();
            match self.network.deliver(at, handle) {
                Delivery::Delivered { frame, duplicate, again } => {
                    self.arrivals.push(Arrival { at, frame, duplicate });
                    self.schedule(again);
                }
                Delivery::Lost { frame, cause, given_up_at } => {
                    assert!(given_up_at >= at);
                    self.lost.push((frame.number, cause));
                }
                Delivery::Postponed(later) => {
                    assert!(later >= at);
                    self.schedule([Scheduled { handle, deliver_at: later }]);
                }
                Delivery::Held | Delivery::Gone => {}
            }
        }
    }

    fn finish(&mut self) {
        self.run_until(SimTime(u64::MAX));
    }

    fn begin(&mut self, id: u32, from: u16, to: u16, one_way: bool, fault: LinkFault) {
        self.network.begin_fault(FaultId(id), (node(from), node(to)), None, one_way, fault);
    }

    fn end(&mut self, now: SimTime, id: u32) {
        let scheduled = self.network.end_fault(now, FaultId(id));
        self.schedule(scheduled);
    }

    fn disconnect_crashed(&mut self, id: u16) -> Closed {
        let closed = self.network.disconnect_crashed(node(id));
        self.lost.extend(closed.lost.iter().map(|(frame, cause)| (frame.number, *cause)));
        closed
    }

    /// Sequences in the order of arrival, with their times in milliseconds.
    fn arrived(&self) -> Vec<(u64, u64)> {
        self.arrivals.iter().map(|arrival| (sequence_of(&arrival.frame.sent), arrival.at.0 / MS)).collect()
    }

    fn sequences(&self) -> Vec<u64> {
        self.arrivals.iter().map(|arrival| sequence_of(&arrival.frame.sent)).collect()
    }
}

/// The sequence that a test's frame carries.
fn sequence_of(outgoing: &Outgoing) -> u64 {
    *outgoing.carried.downcast_ref().unwrap()
}

fn outgoing(
    from: u16,
    to: u16,
    lane: u8,
    channel: u8,
    generation: LinkGeneration,
    sequence: u64,
) -> Outgoing {
    let message = MessageId { action: ActionId(0), ordinal: u32::try_from(sequence).unwrap() };
    Outgoing {
        from: node(from),
        to: node(to),
        lane: Lane(lane),
        channel,
        generation,
        message: Some(message),
        copy: 0,
        identity: [from.into(), to.into(), lane.into(), sequence],
        carried: Arc::new(sequence),
        bytes: Bytes::from_static(&[7; 1_000]),
    }
}
