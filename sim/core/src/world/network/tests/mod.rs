//! Tests of the network, and the minimal driver that they share.
//!
//! Nodes are plain numbers. Each frame of a test has 1,000 bytes and carries a *sequence* number that the
//! test chooses, by which it recognises the frame's arrival.

mod connections;
mod delivery;
mod faults;
mod properties;
mod quiescence;

use self::Scope::{BothWays, OneWay};
use super::connection::Closed;
use super::*;
use crate::ledger::loss::LossCause;
use crate::plan::LinkFault;
use crate::units::{ActionId, FrameNumber, Lane, MessageId, SimTime};
use bytes::Bytes;
use std::sync::Arc;

/// One millisecond, in nanoseconds.
const MS: u64 = 1_000_000;

const SEED: u64 = 7;

/// The directions of a link that a fault affects. The numbers are the nodes at its ends.
#[derive(Clone, Copy)]
enum Scope {
    OneWay { from: u16, to: u16 },
    BothWays(u16, u16),
}

/// The ends and the lane of a frame. On a link with four channels, each lane from 0 to 3 has its own.
#[derive(Clone, Copy)]
struct Route {
    from: u16,
    to: u16,
    lane: u8,
}

impl Route {
    /// The route on lane 0.
    const fn new(from: u16, to: u16) -> Self {
        Self { from, to, lane: 0 }
    }

    const fn on_lane(self, lane: u8) -> Self {
        Self { lane, ..self }
    }
}

/// From node 0 to node 1, on lane 0.
const FORWARD: Route = Route::new(0, 1);
/// From node 1 to node 0, on lane 0.
const BACKWARD: Route = Route::new(1, 0);

impl Network {
    /// Ends all faults, as a run does when its period with faults is over.
    fn heal_all(&mut self, now: SimTime) -> Vec<Scheduled> {
        let active: Vec<FaultId> = self.faults.keys().copied().collect();
        let scheduled = active.into_iter().flat_map(|id| self.end_fault(now, id)).collect();
        assert!(self.is_healed(), "no fault is active after quiescence");
        scheduled
    }

    /// The number of frames that are in flight or held in a stalled channel, including duplicates.
    fn in_flight(&self) -> usize {
        let directions = self.links.iter().flat_map(|link| &link.directions);
        directions.map(|direction| direction.frame_count() + direction.duplicates.len()).sum()
    }
}

fn node(id: u16) -> NodeId {
    NodeId(id)
}

fn at_ms(ms: u64) -> SimTime {
    SimTime(ms * MS)
}

/// A link with 10 ms of latency and four ordered channels, without jitter, loss or a bandwidth limit.
fn plain_link(a: u16, b: u16) -> LinkPlan {
    LinkPlan { channels: 4, ..LinkPlan::plain(node(a), node(b), 10_000) }
}

#[derive(Clone, Debug)]
struct Arrival {
    at: SimTime,
    frame: Frame,
    duplicate: bool,
}

impl PartialEq for Arrival {
    fn eq(&self, other: &Self) -> bool {
        let key = |arrival: &Self| {
            let Frame { number, sent, .. } = &arrival.frame;
            (arrival.at, arrival.duplicate, *number, sequence_of(sent), sent.bytes.clone())
        };
        key(self) == key(other)
    }
}

/// A network and its event queue.
struct Run {
    network: Network,
    /// The scheduled deliveries, by time and then in order of scheduling.
    queue: std::collections::BTreeMap<(SimTime, u64), FrameHandle>,
    scheduled_count: u64,
    arrivals: Vec<Arrival>,
    lost: Vec<(FrameNumber, LossCause)>,
}

impl Run {
    /// Creates a network in which every node is ready.
    fn with_nodes(nodes: u16, links: &[LinkPlan]) -> Self {
        let mut network = Network::new(SEED, usize::from(nodes), links);
        for id in 0..nodes {
            network.ready(node(id));
        }
        let queue = std::collections::BTreeMap::new();
        Self { network, queue, scheduled_count: 0, arrivals: Vec::new(), lost: Vec::new() }
    }

    fn schedule(&mut self, scheduled: impl IntoIterator<Item = Scheduled>) {
        for Scheduled { handle, deliver_at } in scheduled {
            self.queue.insert((deliver_at, self.scheduled_count), handle);
            self.scheduled_count += 1;
        }
    }

    /// Sends a frame over the first connection between two nodes. The lane selects the channel.
    fn send(&mut self, now: SimTime, route: Route, sequence: u64) -> Sent {
        let first = self.network.connections(node(route.from), node(route.to)).next();
        match first {
            Some(connection) => self.send_over(now, route, connection, sequence),
            // No connection has generation 0, so the network reports why the frame is lost.
            None => self.send_frame(now, outgoing(route, LinkGeneration(0), sequence)),
        }
    }

    /// Like `send`, over one of the sender's connections.
    fn send_over(&mut self, now: SimTime, route: Route, connection: Connection, sequence: u64) -> Sent {
        let channel = route.lane % connection.channels;
        self.send_frame(now, Outgoing { channel, ..outgoing(route, connection.generation, sequence) })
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
        while let Some(entry) = self.queue.first_entry() {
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
                // An earlier frame in the same ordered channel must arrive first.
                Delivery::Postponed(later) => {
                    assert!(later >= at);
                    self.schedule([Scheduled { handle, deliver_at: later }]);
                }
                // A held frame is scheduled again when its stall ends. A gone one was dropped or rescheduled.
                Delivery::Held | Delivery::Gone => {}
            }
        }
    }

    fn finish(&mut self) {
        self.run_until(SimTime(u64::MAX));
    }

    /// Starts a fault on all links between two nodes.
    fn begin_fault(&mut self, id: FaultId, scope: Scope, fault: LinkFault) {
        self.begin_fault_on_link(id, scope, None, fault);
    }

    /// Starts a fault on the link with this number, or on all links between the two nodes if it is `None`.
    fn begin_fault_on_link(&mut self, id: FaultId, scope: Scope, number: Option<u8>, fault: LinkFault) {
        let (OneWay { from, to } | BothWays(from, to)) = scope;
        let one_way = matches!(scope, OneWay { .. });
        self.network.begin_fault(id, (node(from), node(to)), number, one_way, fault);
    }

    fn end_fault(&mut self, now: SimTime, id: FaultId) {
        let scheduled = self.network.end_fault(now, id);
        self.schedule(scheduled);
    }

    /// Closes the connections of a node that has crashed, and records the frames that this loses.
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

fn sequence_of(outgoing: &Outgoing) -> u64 {
    *outgoing.carried.downcast_ref().unwrap()
}

/// A frame on channel 0 of the connection with this generation.
fn outgoing(Route { from, to, lane }: Route, generation: LinkGeneration, sequence: u64) -> Outgoing {
    let message = MessageId { action: ActionId(0), ordinal: u32::try_from(sequence).unwrap() };
    Outgoing {
        from: node(from),
        to: node(to),
        lane: Lane(lane),
        channel: 0,
        generation,
        message: Some(message),
        copy: 0,
        // This selects the frame's random values, such as its jitter.
        identity: [from.into(), to.into(), lane.into(), sequence],
        carried: Arc::new(sequence),
        bytes: Bytes::from_static(&[7; 1_000]),
    }
}
