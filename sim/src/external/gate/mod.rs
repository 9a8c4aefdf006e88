//! Carries the TCP connections of replicas to their shared server, which is one more node.
//!
//! The gate knows no database protocol. One process runs at a time, until all of its threads are blocked. What a replica has
//! written by then is one call, and what the server has written is one reply. Each takes a seeded latency, which orders the calls
//! of different replicas.
//!
//! An outage, a lost reply or a crash of the server breaks connections. As on a real network, a replica learns of that only when
//! it uses one, so Groundhog observes which request met the fault.

pub(super) mod faults;
pub(super) mod generate;
mod mailbox;
pub(super) mod replica;
pub(super) mod server;
mod socket;

use crate::plan::{Dice, Plan};
use crate::program::Peer;
use crate::program::plan_fields::PlanFields;
use crate::units::{MessageId, NodeId, SimTime};
use crate::world::World;
use faults::GateFault;
use mailbox::Mailbox;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The shortest latency is this fraction of the longest.
const LATENCY_SPREAD: u64 = 5;

thread_local! {
    static GATE: RefCell<Option<Gate>> = const { RefCell::new(None) };
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ConnectionId {
    replica: NodeId,
    number: u64,
}

/// What a replica has done on a connection. Without bytes, it has only opened or ended it.
struct Call {
    connection: ConnectionId,
    bytes: Vec<u8>,
    is_last: bool,
    /// The message of the packet that the replica was deciding.
    message: Option<MessageId>,
}

enum ToServer {
    Call(Call),
    Broken(ConnectionId),
    /// Lets the server's timers run, for a call that is still unanswered.
    Tick,
}

enum ToReplica {
    Reply { connection: ConnectionId, bytes: Vec<u8>, is_last: bool },
    Broken(ConnectionId),
}

/// The path between one replica and the server. Each direction keeps its order.
struct Line {
    latencies: Dice,
    last_call_due: SimTime,
    last_reply_due: SimTime,
    replies: Mailbox<ToReplica>,
    /// The calls that the server has not finished.
    calls_in_flight: u64,
    /// The message of the packet that the replica is deciding.
    message: Option<MessageId>,
    /// The calls of a boot take no time unless boots are timed.
    is_instant: bool,
}

pub(super) struct Gate {
    now: SimTime,
    server: NodeId,
    latency_us: u64,
    is_server_ready: bool,
    calls: Mailbox<ToServer>,
    /// By node.
    lines: Vec<Line>,
    /// The connections that no fault has broken.
    intact: BTreeSet<ConnectionId>,
    opened: u64,
    /// The active faults, by their index in the plan.
    faults: BTreeMap<usize, GateFault>,
}

/// Calls `action` with the gate of a run that has a server.
pub(super) fn with<T>(world: &World, action: impl FnOnce(&mut Gate) -> T) -> T {
    GATE.with_borrow_mut(|gate| {
        let gate = gate.get_or_insert_with(|| Gate::new(&world.plan));
        gate.now = world.now();
        action(gate)
    })
}

fn with_peer<T>(peer: &Peer, action: impl FnOnce(&mut Gate) -> T) -> T {
    peer.0.shared().with(|world| with(world, action))
}

/// Call this at the end of a run.
pub(super) fn remove() {
    GATE.take();
}

impl Gate {
    fn new(plan: &Plan) -> Self {
        let fields = PlanFields::of(plan);
        let line = |index: usize| Line {
            latencies: Dice::new(plan.seed, "call-latency", index as u64),
            last_call_due: SimTime(0),
            last_reply_due: SimTime(0),
            replies: Mailbox::default(),
            calls_in_flight: 0,
            message: None,
            is_instant: false,
        };
        Self {
            now: SimTime(0),
            server: fields.server.expect("only a plan with a server has a gate"),
            latency_us: fields.call_latency_us,
            is_server_ready: false,
            calls: Mailbox::default(),
            lines: (0..plan.nodes.len()).map(line).collect(),
            intact: BTreeSet::new(),
            opened: 0,
            faults: BTreeMap::new(),
        }
    }

    fn line(&mut self, replica: NodeId) -> &mut Line {
        &mut self.lines[replica.index()]
    }

    /// When something that is sent now on a replica's line arrives. It is never now, so that time passes in a loop of calls.
    fn arrival(&mut self, replica: NodeId) -> SimTime {
        let longest_ns = self.latency_us * 1_000;
        let line = self.line(replica);
        let latency_ns =
            if line.is_instant { 0 } else { line.latencies.between(longest_ns / LATENCY_SPREAD, longest_ns) };
        self.now.plus_ns(latency_ns.max(1))
    }

    fn open(&mut self, replica: NodeId) -> ConnectionId {
        self.opened += 1;
        let connection = ConnectionId { replica, number: self.opened };
        self.intact.insert(connection);
        connection
    }

    fn call(&mut self, call: Call) {
        let replica = call.connection.replica;
        if !self.intact.contains(&call.connection) {
            return;
        }
        let arrival = self.arrival(replica).plus_ns(self.delay_ns(replica));
        let line = self.line(replica);
        line.calls_in_flight += 1;
        line.last_call_due = line.last_call_due.max(arrival);
        let due = line.last_call_due;
        self.calls.post(due, ToServer::Call(call));
    }

    fn deliver(&mut self, replica: NodeId, item: ToReplica) {
        let arrival = self.arrival(replica);
        let line = self.line(replica);
        line.last_reply_due = line.last_reply_due.max(arrival);
        line.replies.post(line.last_reply_due, item);
    }

    /// Whether the simulation still has a call or a reply of this replica to carry.
    fn has_traffic(&mut self, replica: NodeId) -> bool {
        let line = self.line(replica);
        line.calls_in_flight > 0 || line.replies.first_due().is_some()
    }

    /// Whether another replica is deciding a copy of the same packet.
    fn has_rival(&self, replica: NodeId, message: MessageId) -> bool {
        let mut lines = self.lines.iter().enumerate();
        lines.any(|(index, line)| index != replica.index() && line.message == Some(message))
    }

    /// Breaks connections. Their calls in flight are lost, but replies that have left the server still arrive.
    fn break_connections(&mut self, is_affected: impl Fn(ConnectionId) -> bool) {
        let affected: Vec<ConnectionId> =
            self.intact.extract_if(.., |connection| is_affected(*connection)).collect();
        for connection in affected {
            self.calls.post(self.now, ToServer::Broken(connection));
            self.deliver(connection.replica, ToReplica::Broken(connection));
        }
    }

    pub(super) fn node_crashed(&mut self, node: NodeId) {
        if node == self.server {
            self.is_server_ready = false;
            self.break_connections(|_| true);
            self.calls = Mailbox::default();
            self.lines.iter_mut().for_each(|line| line.calls_in_flight = 0);
        } else {
            self.break_connections(|connection| connection.replica == node);
            let line = self.line(node);
            line.replies = Mailbox::default();
            line.message = None;
        }
    }
}
