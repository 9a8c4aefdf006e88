//! A replica's side of the gate.
//!
//! What the replica has written to its sockets in a turn is sent as calls. A *delivery*, which is a reply or
//! the news of a broken connection, starts another turn. This file also reports the faults that the replica
//! meets, which permit it to refuse packets.

use super::connections::{Activity, Connections};
use super::wording::{describe_call, describe_reply};
use super::{Call, ConnectionId, ToReplica, ToServer, delays, mailbox, with_peer_gate};
use crate::boot::event::{Step, Timeout};
use crate::boot::{Boot, with_world};
use crate::system::port::Port;
use groundhog_core::program::attacks::holds;
use groundhog_core::program::drills::CurrentStall;
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Peer, ServerAccess};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::{Life, MessageId, SimTime};
use std::time::Duration;

/// The range of the interval at which a first boot checks whether the server has started.
const FIRST_POLL: Duration = Duration::from_micros(1);
const LONGEST_POLL: Duration = Duration::from_secs(1);

/// What may end the wait of a blocked replica, apart from its own timers.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Expectation {
    #[default]
    Nothing,
    /// A call or a reply is in flight.
    Traffic,
    /// The end of a stall.
    StallEnd,
    /// The server has got a call, and is blocked without having replied.
    Reply { needs_real_time: bool },
}

/// What happened in a turn besides the calls.
#[derive(Clone, Copy)]
pub struct TurnFacts {
    pub was_started_by_timer: bool,
    pub has_answered: bool,
}

/// The calls of one turn.
#[derive(Default)]
pub struct Calls {
    calls: Vec<Call>,
    /// Whether a broken connection has been closed, which wakes the replica.
    pub has_woken_replica: bool,
}

/// The connections of one boot of a replica.
pub struct Replica {
    peer: Peer,
    connections: Connections,
    /// The messages of the packets that the replica is deciding.
    messages: Vec<MessageId>,
    /// Whether one of its connections has failed in this boot.
    pub has_met_fault: bool,
    /// Whether it has met the stall that is in progress.
    has_met_stall: bool,
    /// When its current requests began. One timeout may cover all of their calls.
    busy_since: SimTime,
    /// When it made each call that awaits a reply, on the clock of [`Boot::elapsed`].
    called_at: SortedMap<ConnectionId, Duration>,
    /// Its first deadline after the previous turn, on the same clock, if a call awaited a reply then.
    deadline: Option<Duration>,
}

impl Replica {
    /// At the first boot, waits until the server is ready, as a deployment would. A restart does not wait.
    pub async fn new(peer: Peer, ports: Vec<Port>) -> Self {
        let mut interval = FIRST_POLL;
        let is_first_boot = peer.life() == Life(0);
        while is_first_boot && !with_peer_gate(&peer, |gate| gate.is_server_ready) {
            peer.host().sleep(interval).await;
            interval = LONGEST_POLL.min(interval * 2);
        }
        let connections = Connections::new(ports);
        let busy_since = with_peer_gate(&peer, |gate| gate.now);
        Self {
            peer,
            connections,
            messages: Vec::new(),
            has_met_fault: false,
            has_met_stall: false,
            busy_since,
            called_at: SortedMap::new(),
            deadline: None,
        }
    }

    /// Listens only for the servers that are reachable, and writes the bytes of earlier replies that the
    /// sockets could not take yet.
    pub fn prepare_turn(&mut self) -> Result<(), String> {
        self.connections.flush();
        self.connections.update_listeners(&self.peer)
    }

    /// Records which packets the replica is deciding, and whether its calls skip their latency.
    pub fn set_requests(&mut self, messages: Vec<MessageId>, is_instant: bool) {
        let released =
            with_world(&self.peer, |world| holds::record_requests(world, self.peer.id(), &messages));
        with_peer_gate(&self.peer, |gate| {
            released.into_iter().for_each(|other| gate.release_held_reply(other));
            let route = gate.route(self.peer.id());
            route.messages.clone_from(&messages);
            route.is_instant = is_instant;
            route.idle_jump = Duration::ZERO;
        });
        self.messages = messages;
    }

    /// Lets the server's clocks jump too, until the next request.
    pub fn set_idle_jump(&self, shortest_jump: Duration) {
        with_peer_gate(&self.peer, |gate| gate.route(self.peer.id()).idle_jump = shortest_jump);
    }

    /// Lets calls and replies name a message by these words.
    pub fn name_message(&self, message: MessageId, names: Vec<String>) {
        with_peer_gate(&self.peer, |gate| {
            names.into_iter().for_each(|name| _ = gate.names.0.insert(name, message))
        });
    }

    /// The text of a call that has had no reply since the calls were last forgotten.
    pub fn unanswered_call(&self) -> Option<&String> {
        self.connections.unanswered_call()
    }

    /// Call this when the replica becomes busy or idle.
    pub fn forget_unanswered_calls(&mut self) {
        self.busy_since = with_peer_gate(&self.peer, |gate| gate.now);
        self.connections.forget_unanswered_calls();
    }

    pub fn expectation(&self) -> Expectation {
        let replica = self.peer.id();
        // A call may wait for a lock of the held request.
        let is_holding = with_world(&self.peer, |world| holds::has_held_since(world, world.now()));
        with_peer_gate(&self.peer, |gate| {
            if is_holding || gate.has_traffic(replica) {
                Expectation::Traffic
            } else if gate.stall.is_some_and(|stall| stall.replica == replica) {
                Expectation::StallEnd
            } else if self.unanswered_call().is_some() {
                Expectation::Reply { needs_real_time: gate.server_needs_real_time }
            } else {
                Expectation::Nothing
            }
        })
    }

    /// Lets the server run, because a reply may depend on one of its timers.
    pub fn tick_server(&self) {
        with_peer_gate(&self.peer, |gate| gate.calls.post(gate.now, ToServer::Tick));
    }

    pub fn awaits_reply(&self) -> bool {
        !self.connections.waiting().is_empty()
    }

    pub fn has_broken_connection(&self) -> bool {
        self.connections.has_broken()
    }

    pub fn close_broken_connections(&mut self, boot: &mut Boot) {
        let closed = self.connections.close_broken();
        self.report_disconnected(boot, &closed);
    }

    /// Passes a reply or a broken connection on to the replica's real socket. Returns whether the replica can
    /// notice that.
    pub(crate) fn deliver(&mut self, boot: &mut Boot, delivery: ToReplica) -> bool {
        match delivery {
            ToReplica::Reply { connection, call_count, bytes, is_last } => {
                let is_open = self.connections.is_open(connection);
                if is_open && !bytes.is_empty() {
                    let from = with_peer_gate(&self.peer, |gate| gate.server);
                    let server_index = connection.server_index;
                    let text = describe_reply(server_index, &bytes);
                    let chunk = with_peer_gate(&self.peer, |gate| {
                        gate.names.chunk(connection, call_count, &bytes, text)
                    });
                    boot.report(Step::Replied { from, server_index, chunk });
                }
                self.connections.write_reply(connection, &bytes, is_last)
            }
            ToReplica::Broken(connection) => {
                // A replica notices the break at once only if it waits for a reply on that connection.
                let was_awaiting_reply = self.connections.mark_broken(connection);
                if was_awaiting_reply {
                    self.report_disconnected(boot, &[connection]);
                }
                was_awaiting_reply
            }
        }
    }

    /// Reads the calls of the turn that has just ended, and reports the faults that the replica met in it.
    pub fn read_calls(&mut self, boot: &mut Boot, turn: TurnFacts) -> Result<Calls, String> {
        let waiting = self.connections.waiting();
        let connection_attempts = boot.with_process(|process| Ok(process.take_connection_attempts()))?;
        // The order of the port numbers differs between runs.
        let refusing: SortedSet<usize> =
            connection_attempts.iter().filter_map(|port| self.connections.refusing_server(*port)).collect();
        for &server_index in refusing.iter() {
            self.report_fault(boot, server_index, Step::ConnectionRefused { server_index });
        }
        self.connections.accept_waiting(&self.peer)?;
        let Activity { calls, used_broken, abandoned } = self.connections.read_calls(&self.messages);
        if turn.was_started_by_timer {
            self.report_timeouts(boot, if turn.has_answered { &waiting } else { &abandoned });
        }
        self.record_waits(boot, &calls)?;
        self.report_disconnected(boot, &used_broken);
        if let Some(CurrentStall { server_index, .. }) = self.stall() {
            let is_lost =
                |call: &&Call| call.connection.server_index == server_index && !call.bytes.is_empty();
            for call in calls.iter().filter(is_lost) {
                let text = describe_call(server_index, &call.bytes);
                self.report_fault(boot, server_index, Step::CallLost { server_index, text });
            }
        }
        // Only an answer shows that the request has given up. A pool's other connections time out too.
        if turn.has_answered
            && self.has_met_stall
            && let Some(stall) = self.stall()
        {
            self.peer.observe(&TopicReport::Tried(stall.manner.topic()));
        }
        Ok(Calls { calls, has_woken_replica: !used_broken.is_empty() })
    }

    pub fn send(&self, Calls { calls, .. }: Calls) {
        with_peer_gate(&self.peer, |gate| calls.into_iter().for_each(|call| gate.send_call(call)));
    }

    fn stall(&self) -> Option<CurrentStall> {
        with_peer_gate(&self.peer, |gate| gate.stall).filter(|stall| stall.replica == self.peer.id())
    }

    /// Records what is needed to tell, after the next turn, how long the replica has waited for a reply.
    fn record_waits(&mut self, boot: &Boot, calls: &[Call]) -> Result<(), String> {
        let now = boot.elapsed();
        for call in calls.iter().filter(|call| !call.bytes.is_empty()) {
            self.called_at.insert(call.connection, now);
        }
        let waiting = self.connections.waiting();
        self.called_at.retain(|connection, _| waiting.contains(connection));
        self.deadline = None;
        if !waiting.is_empty() {
            let until_timer = boot.with_process(|process| process.time_until_timer())?;
            self.deadline = until_timer.map(|until_timer| now.saturating_add(until_timer));
        }
        Ok(())
    }

    /// Reports that the replica has stopped waiting on these connections. That is a fault only if one affected
    /// the wait.
    fn report_timeouts(&mut self, boot: &mut Boot, connections: &[ConnectionId]) {
        // A timer can fire late, so its deadline is the better measure.
        let ended_at = boot.elapsed().min(self.deadline.unwrap_or(Duration::MAX));
        for server_index in servers_of(connections) {
            let to_server = connections.iter().filter(|connection| connection.server_index == server_index);
            let Some(called_at) = to_server.filter_map(|connection| self.called_at.get(connection)).min()
            else {
                continue;
            };
            let timeout = Timeout {
                waited_us: ended_at.saturating_sub(*called_at).as_micros() as u64,
                latency_us: with_peer_gate(&self.peer, |gate| gate.max_latency_us),
                is_due_to_fault: with_world(&self.peer, |world| {
                    delays::has_fault_affected(world, self.peer.id(), self.busy_since)
                }),
            };
            let step = Step::GaveUp { server_index, timeout };
            if timeout.is_due_to_fault {
                self.report_fault(boot, server_index, step)
            } else {
                boot.report(step)
            }
        }
    }

    fn report_disconnected(&mut self, boot: &mut Boot, connections: &[ConnectionId]) {
        for server_index in servers_of(connections) {
            self.report_fault(boot, server_index, Step::Disconnected { server_index });
        }
    }

    fn report_fault(&mut self, boot: &mut Boot, server_index: usize, step: Step) {
        // A replica may retry hundreds of times in one stall, which would bury the rest of the timeline.
        let is_stalled = self.stall().is_some_and(|stall| stall.server_index == server_index);
        if !(is_stalled && self.has_met_stall && matches!(step, Step::ConnectionRefused { .. })) {
            boot.report(step);
        }
        self.has_met_stall = is_stalled || (self.has_met_stall && self.stall().is_some());
        self.has_met_fault = true;
        boot.has_met_fault = true;
        with_peer_gate(&self.peer, |gate| gate.fault_met_at = Some(gate.now));
        self.peer.observe(&ServerAccess::MetFault);
        if !self.messages.is_empty() {
            self.peer.observe(&TopicReport::ServerUnavailable);
        }
    }
}

/// The indices of the servers that these connections lead to.
fn servers_of(connections: &[ConnectionId]) -> SortedSet<usize> {
    connections.iter().map(|connection| connection.server_index).collect()
}

/// Waits for the next delivery to this replica. It is cancel safe.
pub(crate) async fn receive(peer: &Peer) -> ToReplica {
    let replica = peer.id();
    mailbox::receive(peer, |gate| &mut gate.route(replica).replies).await
}
