//! Carries the TCP connections of replicas to their shared server, which is one more node.
//!
//! The gate knows no database protocol. One process runs at a time, until all of its threads are blocked.
//! What a replica has written by then is one call, and what the server has written is one reply. Each takes a
//! seeded latency, which orders the calls of different replicas.
//!
//! An outage, a lost reply or a crash of the server breaks connections. As on a real network, a replica
//! learns of that only when it uses one. Groundhog can therefore tell which packet's decision met the fault,
//! and allow the replica to refuse that packet.
//!
//! Several servers share that node and its turns. Each connection leads to one of them, identified by its index
//! among the `--server` options, and faults other than crashes affect one at a time.
//!
//! This file holds the simulated part: the calls and replies in flight. [`replica`] and [`server`] connect it
//! to the real sockets at either end. A [`Mailbox`] holds the items for one end until they are due.

mod connections;
mod delays;
pub(super) mod faults;
pub(super) mod generate;
mod mailbox;
mod mentions;
pub(super) mod replica;
pub(super) mod server;
mod sql;
mod wording;

use crate::boot::with_world;
use crate::command::settings::server_count;
use delays::{ReplicaDelays, ServerDelays};
use faults::GateFault;
use groundhog_core::plan::{Dice, Plan};
use groundhog_core::program::Peer;
use groundhog_core::program::drills::CurrentStall;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::{MessageId, NodeId, SimTime};
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use mailbox::Mailbox;
use std::time::Duration;

/// The shortest latency is the longest divided by this.
const LATENCY_SPREAD: u64 = 5;

/// A reply is held for this many of the longest latencies, which covers the calls of a short transaction.
const HELD_LATENCIES: u64 = 24;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConnectionId {
    replica: NodeId,
    number: u64,
    server_index: usize,
}

/// What a replica has done on a connection. Without bytes, it has only opened or ended it.
pub(super) struct Call {
    connection: ConnectionId,
    bytes: Vec<u8>,
    /// Whether the replica has closed its side of the connection.
    is_last: bool,
    /// The messages of the packets that the replica was deciding.
    messages: Vec<MessageId>,
}

/// An item in the server's mailbox.
enum ToServer {
    Call(Call),
    Broken(ConnectionId),
    /// Lets the server run its timers that are due, because the reply to a waiting call may depend on one.
    Tick,
}

/// An item in a replica's mailbox.
pub(super) enum ToReplica {
    /// `is_last` means that the server has closed its side of the connection.
    Reply {
        connection: ConnectionId,
        /// The number of calls that the server had got on the connection.
        call_count: u64,
        bytes: Vec<u8>,
        is_last: bool,
    },
    Broken(ConnectionId),
}

impl ToReplica {
    const fn connection(&self) -> ConnectionId {
        match self {
            Self::Reply { connection, .. } | Self::Broken(connection) => *connection,
        }
    }
}

/// The paths between one replica and the servers. Each direction of a path keeps its order.
struct Route {
    latencies: Dice,
    /// For each server, when the latest call and the latest reply arrive. Later ones must not overtake them.
    last_call_due: Vec<SimTime>,
    last_reply_due: Vec<SimTime>,
    replies: Mailbox<ToReplica>,
    /// The connection of the latest hold, on which nothing arrives before this time. Others may overtake it.
    held: Option<(ConnectionId, SimTime)>,
    /// The calls that the server has not finished.
    calls_in_flight: u64,
    /// The messages of the packets that the replica is deciding. They are kept to detect races.
    messages: Vec<MessageId>,
    /// Whether latencies are skipped. They are during a boot, unless `exec.timed_boots` is set.
    is_instant: bool,
    /// The shortest jump of the replica's clocks while it is an idle service, and otherwise zero.
    idle_jump: Duration,
    delays: ReplicaDelays,
}

/// The simulated network between all replicas and the server.
pub(super) struct Gate {
    /// The simulated time, which [`with_gate`] updates.
    now: SimTime,
    server: NodeId,
    /// The longest latency of a call or a reply.
    max_latency_us: u64,
    /// When a replica last met a fault.
    pub fault_met_at: Option<SimTime>,
    /// Whether the server has booted and is listening.
    is_server_ready: bool,
    /// Whether the server's waits end by the real clocks.
    server_needs_real_time: bool,
    calls: Mailbox<ToServer>,
    server_delays: ServerDelays,
    /// Indexed by node.
    routes: Vec<Route>,
    /// The connections that no fault has broken, and that at least one side keeps open.
    intact: SortedSet<ConnectionId>,
    /// The number of connections so far, which numbers the next one.
    connection_count: u64,
    /// The active faults, by their index in the plan.
    faults: SortedMap<usize, GateFault>,
    stall: Option<CurrentStall>,
    names: mentions::Names,
}

/// Calls `action` with the gate, which is created on first use. The run must have a server.
pub(super) fn with_gate<T>(world: &World, action: impl FnOnce(&mut Gate) -> T) -> T {
    Part::of(world).with(|gate: &mut Option<Gate>| {
        let gate = gate.get_or_insert_with(|| Gate::new(&world.plan));
        gate.now = world.now();
        action(gate)
    })
}

/// Like [`with_gate`], for a node's task.
fn with_peer_gate<T>(peer: &Peer, action: impl FnOnce(&mut Gate) -> T) -> T {
    with_world(peer, |world| with_gate(world, action))
}

impl Gate {
    fn new(plan: &Plan) -> Self {
        let fields = PlanFields::of(plan);
        let route = |index: usize| Route {
            latencies: Dice::new(plan.seed, "call-latency", index as u64),
            last_call_due: vec![SimTime(0); server_count()],
            last_reply_due: vec![SimTime(0); server_count()],
            replies: Mailbox::default(),
            held: None,
            calls_in_flight: 0,
            messages: Vec::new(),
            is_instant: false,
            idle_jump: Duration::ZERO,
            delays: ReplicaDelays::default(),
        };
        Self {
            now: SimTime(0),
            server: fields.server.expect("only a plan with a server has a gate"),
            max_latency_us: fields.call_latency_us,
            fault_met_at: None,
            names: mentions::Names::default(),
            is_server_ready: false,
            server_needs_real_time: false,
            calls: Mailbox::default(),
            server_delays: ServerDelays::default(),
            routes: (0..plan.nodes.len()).map(route).collect(),
            intact: SortedSet::new(),
            connection_count: 0,
            faults: SortedMap::new(),
            stall: None,
        }
    }

    fn route(&mut self, replica: NodeId) -> &mut Route {
        &mut self.routes[replica.index()]
    }

    /// Samples the arrival time of something that is sent now on a replica's route. It is never now, so that
    /// time passes in a loop of calls.
    fn sample_arrival(&mut self, replica: NodeId) -> SimTime {
        let longest_ns = self.max_latency_us * 1_000;
        let route = self.route(replica);
        let latency_ns = if route.is_instant {
            0
        } else {
            route.latencies.between(longest_ns / LATENCY_SPREAD, longest_ns)
        };
        self.now.plus_ns(latency_ns.max(1))
    }

    fn open_connection(&mut self, replica: NodeId, server_index: usize) -> ConnectionId {
        self.connection_count += 1;
        let connection = ConnectionId { replica, number: self.connection_count, server_index };
        self.intact.insert(connection);
        connection
    }

    /// Sends a call to the server, unless its connection is broken or silent.
    fn send_call(&mut self, call: Call) {
        let ConnectionId { replica, server_index, .. } = call.connection;
        if !self.intact.contains(&call.connection) || self.stall_of(replica, server_index).is_some() {
            return self.record_delay(replica, self.now);
        }
        let delay_ns = self.delay_ns(replica, server_index);
        let arrival = self.sample_arrival(replica).plus_ns(delay_ns);
        if delay_ns > 0 {
            self.record_delay(replica, arrival);
        }
        let route = self.route(replica);
        route.calls_in_flight += 1;
        let due = route.last_call_due[server_index].max(arrival);
        route.last_call_due[server_index] = due;
        self.calls.post(due, ToServer::Call(call));
    }

    /// Sends a reply or the news of a broken connection to a replica.
    fn send_to_replica(&mut self, item: ToReplica) {
        let ConnectionId { replica, server_index, .. } = item.connection();
        let arrival = self.sample_arrival(replica);
        let route = self.route(replica);
        let due = route.last_reply_due[server_index].max(arrival);
        route.last_reply_due[server_index] = due;
        let hold = route.held.filter(|(connection, _)| *connection == item.connection());
        route.replies.post(hold.map_or(due, |(_, until)| due.max(until)), item);
    }

    /// Delays the next reply to a replica, so that another one can decide a copy of its packet meanwhile.
    fn hold_next_reply(&mut self, ConnectionId { replica, server_index, .. }: ConnectionId) {
        let due = self.now.plus_ns(self.max_latency_us * 1_000 * HELD_LATENCIES);
        let last_reply_due = &mut self.route(replica).last_reply_due[server_index];
        *last_reply_due = due.max(*last_reply_due);
        self.record_delay(replica, due);
    }

    /// Ends the hold of a replica's connection early.
    fn release_held_reply(&mut self, replica: NodeId) {
        let arrival = self.sample_arrival(replica);
        let route = self.route(replica);
        if let Some((connection, _)) = route.held.take() {
            route.replies.hasten(arrival, |item| item.connection() == connection);
            let last_reply_due = &mut route.last_reply_due[connection.server_index];
            *last_reply_due = arrival.max(*last_reply_due);
        }
    }

    /// The shortest jump of the server's clocks that its replicas allow. Otherwise idle workers, whose blocking calls
    /// time out every second, would need a turn for each second of a long wait. It is half of their jump, so that the
    /// server's timeouts still come before those of its clients.
    fn shortest_server_jump(&self) -> Duration {
        let replicas = self.routes.iter().enumerate().filter(|(index, _)| *index != self.server.index());
        replicas.map(|(_, route)| route.idle_jump).min().unwrap_or_default() / 2
    }

    /// Whether the simulation still has a call or a reply of this replica to carry.
    fn has_traffic(&mut self, replica: NodeId) -> bool {
        let route = self.route(replica);
        route.calls_in_flight > 0 || route.replies.first_due().is_some()
    }

    /// Whether another replica is deciding a copy of the same packet. If so, the run has tested a race.
    fn is_racing(&self, replica: NodeId, message: MessageId) -> bool {
        let mut routes = self.routes.iter().enumerate();
        routes.any(|(index, route)| index != replica.index() && route.messages.contains(&message))
    }

    /// Breaks connections. Their calls in flight are lost, but replies that have left the server still
    /// arrive.
    fn break_connections(&mut self, is_affected: impl Fn(ConnectionId) -> bool) {
        let affected: Vec<ConnectionId> =
            self.intact.iter().copied().filter(|connection| is_affected(*connection)).collect();
        for connection in affected {
            self.intact.remove(&connection);
            self.calls.post(self.now, ToServer::Broken(connection));
            self.send_to_replica(ToReplica::Broken(connection));
            let noticed_at = self.route(connection.replica).last_reply_due[connection.server_index];
            self.record_delay(connection.replica, noticed_at);
        }
    }

    /// Breaks the connections of a crashed node, and discards what was in flight to it.
    pub(super) fn node_crashed(&mut self, node: NodeId) {
        if node == self.server {
            self.is_server_ready = false;
            self.break_connections(|_| true);
            self.calls = Mailbox::default();
            self.server_delays = ServerDelays::default();
            self.routes.iter_mut().for_each(|route| route.calls_in_flight = 0);
        } else {
            self.break_connections(|connection| connection.replica == node);
            let route = self.route(node);
            route.replies = Mailbox::default();
            route.messages.clear();
            route.idle_jump = Duration::ZERO;
        }
    }
}
