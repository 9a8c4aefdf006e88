//! One boot of the shared server, or of several that run as one process tree.
//!
//! The gate opens a real connection to the server for each connection of a replica, and passes on one call at
//! a time. The server then runs for one turn.
//!
//! The file operations of the turn are repeated on the simulated disk, and a reply leaves once those that
//! preceded it have completed. The replica thus waits for the simulated disk as it would for a real one.

use super::wording::{describe_call, describe_reply};
use super::{Call, ConnectionId, Gate, ToReplica, ToServer, delays, faults, mailbox, with_peer_gate};
use crate::boot::event::Step;
use crate::boot::{Boot, Stop, with_world};
use crate::command::servers::parse_exit;
use crate::command::settings::server_count;
use crate::command::{ExternalProgram, Role};
use crate::files::trace::Batch;
use crate::process::{Process, Turn, TurnEnd, pace};
use crate::system::port;
use crate::system::port::{Port, Ports};
use crate::system::socket::{Received, Socket};
use crate::work;
use crate::work::{Activity, WorkFault};
use groundhog_core::program::attacks::holds::HeldReply;
use groundhog_core::program::attacks::{holds, races};
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Peer, ServerAccess};
use groundhog_core::sorted::{SharedSort, SortedMap};
use groundhog_core::units::{MessageId, NodeId};
use groundhog_core::untested::Topic;
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, TcpStream};

/// The first bytes of a TLS record that belongs to a handshake.
const TLS_HANDSHAKE: [u8; 2] = [22, 3];

/// The gate's connection to the server on behalf of one connection of a replica.
struct Upstream {
    socket: Socket,
    /// The port by which the server's trace identifies it.
    port: u16,
    call_count: u64,
    /// Whether its latest call names a message.
    names_message: bool,
}

/// A reply that waits for the simulated disk.
struct PendingReply {
    /// The number of the turn's file operations that preceded it.
    position: usize,
    connection: ConnectionId,
    bytes: Vec<u8>,
    /// Whether the server has closed its side of the connection.
    is_last: bool,
}

struct Server {
    boot: Boot,
    upstreams: SortedMap<ConnectionId, Upstream>,
}

/// Runs one boot, until the server stops or a simulated crash drops this future.
pub async fn run(peer: Peer) {
    let mut server = Server { boot: Boot::new(peer, Role::Server), upstreams: SortedMap::new() };
    let Err(stop) = server.serve().await;
    server.boot.end(stop);
}

impl Server {
    /// Starts the server, waits until it listens, and then handles the gate's input forever.
    async fn serve(&mut self) -> Result<Infallible, Stop> {
        let reservations = (0..server_count()).map(|_| Port::reserve()).collect::<Result<Vec<_>, _>>()?;
        let ports: Vec<u16> = reservations.iter().map(|port| port.number).collect();
        self.boot.start(Ports { servers: ports.clone(), listen: None })?;
        for (index, port) in ports.iter().enumerate() {
            self.wait_until_listening(index, *port).await?;
        }
        self.become_ready()?;
        let mut called_at = self.boot.elapsed();
        loop {
            let allowed_jump = with_peer_gate(&self.boot.peer, |gate| gate.shortest_server_jump());
            let shortest_jump = pace::shortest_idle_jump(self.boot.elapsed() - called_at).max(allowed_jump);
            let shortest_jump = shortest_jump.max(self.boot.shortest_coarse_jump());
            let until_timer = self.boot.update_clock()?.map(|until_timer| until_timer.max(shortest_jump));
            let input = mailbox::receive_within(&self.boot.peer, until_timer, |gate| &mut gate.calls).await;
            with_peer_gate(&self.boot.peer, Gate::record_server_busy);
            match input.unwrap_or(ToServer::Tick) {
                ToServer::Call(call) => {
                    called_at = self.boot.elapsed();
                    let ConnectionId { replica, server_index, .. } = call.connection;
                    self.execute_call(call, ports[server_index]).await?;
                    // A replica waits while its calls are in flight, and this one may have had no reply.
                    with_peer_gate(&self.boot.peer, |gate| gate.route(replica).calls_in_flight -= 1);
                }
                ToServer::Broken(connection) if self.upstreams.contains_key(&connection) => {
                    self.run_timers().await?;
                    // This closes the socket, and the server gets a turn to notice.
                    self.upstreams.remove(&connection);
                    self.take_turn().await?;
                }
                ToServer::Broken(_) => {}
                ToServer::Tick => self.run_timers().await?,
            }
            with_world(&self.boot.peer, |world| delays::record_server_progress(world));
        }
    }

    /// Waits until the server at this index listens on its port and is idle. Each server starts only after
    /// that of the previous one, because real time would otherwise order their file operations.
    async fn wait_until_listening(&mut self, index: usize, port: u16) -> Result<(), Stop> {
        let turn = self.boot.with_process(|process| {
            if index > 0 {
                // Two servers may exit in one turn.
                process.allow_concurrent_answers();
                process.restart_timeout();
                // An empty line makes the launcher continue.
                process.send(&[String::new()])?;
            }
            process.wait_until_listening(port)
        })?;
        if let TurnEnd::TimedOut = turn.end {
            let timeout = self.boot.with_process(|process| Ok(process.timeout))?;
            let server = ExternalProgram::server_name(index).unwrap_or_else(|| "it".to_owned());
            return Err(Stop::Aborted(format!(
                "nothing listened on {{port}} and became idle within {timeout:?}; pass {{port}} to {server} as its TCP port, or \
                 raise --answer-timeout{}",
                ExternalProgram::clock_advice()
            )));
        }
        self.finish_turn(turn).await
    }

    /// Lets the replicas connect.
    fn become_ready(&mut self) -> Result<(), String> {
        self.boot.report(Step::Listening);
        if server_count() > 1 {
            self.boot.peer.observe(&TopicReport::Unavailable(Topic::SeparateCrashes));
        }
        let needs_real_time = self.boot.with_process(Process::needs_real_time)?;
        with_peer_gate(&self.boot.peer, |gate| {
            gate.is_server_ready = true;
            gate.server_needs_real_time = needs_real_time;
        });
        self.boot.become_ready()
    }

    /// Passes a call to the server, which listens on `port`, unless its connection has broken meanwhile.
    async fn execute_call(&mut self, call: Call, port: u16) -> Result<(), Stop> {
        let Call { connection, bytes, is_last, messages } = call;
        // Timers that are due, such as an expiry, must run before the call.
        self.run_timers().await?;
        if !self.is_intact(connection) {
            return Ok(());
        }
        let from = connection.replica;
        let mut names_message = false;
        if !bytes.is_empty() {
            let text = describe_call(connection.server_index, &bytes);
            let number = self.call_count(connection) + 1;
            let chunk = with_peer_gate(&self.boot.peer, |gate| {
                gate.record_call(connection, &text);
                gate.names.chunk(connection, number, &bytes, text)
            });
            names_message = !chunk.messages.is_empty();
            self.boot.report(Step::Called {
                from,
                server_index: connection.server_index,
                chunk,
                is_tls_handshake: bytes.starts_with(&TLS_HANDSHAKE),
            });
            for message in messages {
                self.report_message_reached(from, message);
            }
        }
        if !self.upstreams.contains_key(&connection) {
            let refused = |error| {
                format!(
                    "127.0.0.1:{} does not accept connections: {error}",
                    port::placeholder(connection.server_index)
                )
            };
            self.upstreams.insert(connection, connect(port).map_err(refused)?);
            // Let the server accept the connection first. Otherwise real time would decide whether the bytes
            // arrive before or after that.
            self.take_turn().await?;
        }
        if let Some(upstream) = self.upstreams.get_mut(&connection) {
            upstream.socket.send(&bytes, is_last);
            upstream.names_message = names_message;
            upstream.call_count += u64::from(!bytes.is_empty());
        }
        self.take_turn().await?;
        if !bytes.is_empty() {
            with_peer_gate(&self.boot.peer, |gate| gate.record_call_end(connection));
        }
        Ok(())
    }

    fn call_count(&self, connection: ConnectionId) -> u64 {
        self.upstreams.get(&connection).map_or(0, |upstream| upstream.call_count)
    }

    fn is_intact(&self, connection: ConnectionId) -> bool {
        with_peer_gate(&self.boot.peer, |gate| gate.intact.contains(&connection))
    }

    /// Reports that the server gets a call which `replica` made while deciding `message`.
    fn report_message_reached(&self, replica: NodeId, message: MessageId) {
        let peer = &self.boot.peer;
        // The invariants must know that the server may now have a record of the message.
        peer.node.alive(|world| world.observe(replica, &ServerAccess::Reached(message)));
        if with_peer_gate(peer, |gate| gate.is_racing(replica, message)) {
            peer.observe(&TopicReport::Tried(Topic::Races));
        }
    }

    /// Sets the server's clocks, and lets it run if one of its timers may be due or it has not got all bytes of
    /// an earlier call.
    async fn run_timers(&mut self) -> Result<(), Stop> {
        let mut needs_turn = with_peer_gate(&self.boot.peer, |gate| gate.server_needs_real_time);
        for Upstream { socket, .. } in self.upstreams.values_mut() {
            needs_turn |= socket.has_unsent_bytes();
            socket.flush();
        }
        needs_turn |= self.boot.update_clock()?.is_some_and(|until_timer| until_timer.is_zero());
        if needs_turn { self.take_turn().await } else { Ok(()) }
    }

    /// Lets the server run until it is blocked, and processes what it did.
    async fn take_turn(&mut self) -> Result<(), Stop> {
        let turn = self.boot.with_process(|process| {
            process.restart_timeout();
            let turn = process.take_turn()?;
            match turn.end {
                TurnEnd::TimedOut => Err(format!(
                    "a call has not ended after {:?}; if it is only slow, raise --answer-timeout{}",
                    process.timeout,
                    ExternalProgram::clock_advice()
                )),
                _ => Ok(turn),
            }
        })?;
        self.finish_turn(turn).await
    }

    /// Applies the file operations of a turn, and sends each reply after the operations that preceded it.
    async fn finish_turn(&mut self, turn: Turn) -> Result<(), Stop> {
        let Turn { mut batch, lines, end } = turn;
        let replies = self.receive_replies(&batch);
        let mut applied_count = 0;
        for PendingReply { position, connection, bytes, is_last } in replies {
            let preceding = batch.take_first(position - applied_count);
            applied_count = position;
            let is_answered = !bytes.is_empty();
            self.boot.mirror.begin_request(true);
            self.boot.mirror.apply(&preceding, is_answered).await?;
            let has_written =
                preceding.operations.iter().any(|operation| !operation.changed_paths().is_empty());
            self.reply(connection, bytes, is_last, has_written);
        }
        // No reply follows the remaining operations.
        self.boot.mirror.apply(&batch, false).await?;
        // Forget the connections that both sides have closed.
        for (connection, _) in self.upstreams.remove_matching(|_, upstream| upstream.socket.is_finished()) {
            with_peer_gate(&self.boot.peer, |gate| gate.intact.remove(&connection));
        }
        if let Some((index, status)) = lines.iter().find_map(|line| parse_exit(&line.bytes)) {
            return Err(Stop::ServerExited(index, status));
        }
        if let TurnEnd::Exited(status) = end { Err(Stop::Exited(status)) } else { Ok(()) }
    }

    /// Reads the replies that the server wrote during a turn, ordered by their position in `batch`.
    fn receive_replies(&mut self, batch: &Batch) -> Vec<PendingReply> {
        let mut replies = Vec::new();
        for (connection, Upstream { socket, port, .. }) in self.upstreams.iter_mut() {
            if let Some(Received { bytes, is_last }) = socket.receive() {
                // If the trace does not show the reply, it is assumed to follow everything.
                let position = batch.reply_positions.get(port).copied().unwrap_or(batch.operations.len());
                replies.push(PendingReply { position, connection: *connection, bytes, is_last });
            }
        }
        replies.order_by_key(|reply| reply.position);
        replies
    }

    /// Counts a reply as a step if its replica has no request in progress. Returns the fault that strikes it.
    fn count_work(&self, connection: ConnectionId, reply: &[u8], has_written: bool) -> Option<WorkFault> {
        let peer = &self.boot.peer;
        let replica = connection.replica;
        let is_idle = || with_peer_gate(peer, |gate| gate.route(replica).messages.is_empty());
        if reply.is_empty() || !with_world(peer, |world| work::is_expected(world)) || !is_idle() {
            return None;
        }
        let names_message = self.upstreams.get(&connection).is_some_and(|upstream| upstream.names_message)
            || with_peer_gate(peer, |gate| gate.names.are_in(reply));
        let activity = Activity::Call { names_message, has_written };
        with_world(peer, |world| {
            work::notice(world, replica, activity);
            work::count_step(world, replica, activity)
        })
    }

    /// Sends a reply to its replica, unless the connection is broken or a fault loses the reply.
    fn reply(&self, connection: ConnectionId, bytes: Vec<u8>, is_last: bool, has_written: bool) {
        let peer = &self.boot.peer;
        if !self.is_intact(connection) {
            return;
        }
        let to = connection.replica;
        let call_count = self.call_count(connection);
        let is_lost = !bytes.is_empty() && with_world(peer, |world| faults::loses_reply(world, connection));
        // After a crash, the reply is lost too. The report shows what the worker never got.
        if is_lost || self.count_work(connection, &bytes, has_written).is_some() {
            let text = describe_reply(connection.server_index, &bytes);
            let chunk = with_peer_gate(peer, |gate| gate.names.chunk(connection, call_count, &bytes, text));
            self.boot.report(Step::ReplyLost { to, chunk });
            if self.is_intact(connection) {
                peer.observe(&TopicReport::Tried(Topic::LostReplies));
            }
            return with_peer_gate(peer, |gate| gate.break_connections(|other| other == connection));
        }
        let messages = with_peer_gate(peer, |gate| gate.route(to).messages.clone());
        let starts_race =
            !bytes.is_empty() && with_world(peer, |world| races::copy_after_call(world, to, &messages));
        if !bytes.is_empty()
            && let Some(HeldReply { until, released }) =
                with_world(peer, |world| holds::hold_reply(world, to, &messages))
        {
            with_peer_gate(peer, |gate| {
                gate.route(to).held = Some((connection, until));
                released.into_iter().for_each(|other| gate.release_held_reply(other));
            });
        }
        with_peer_gate(peer, |gate| {
            if starts_race {
                gate.hold_next_reply(connection);
            }
            gate.send_to_replica(ToReplica::Reply { connection, call_count, bytes, is_last })
        });
    }
}

fn connect(port: u16) -> io::Result<Upstream> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    Ok(Upstream {
        port: stream.local_addr()?.port(),
        socket: Socket::new(stream)?,
        call_count: 0,
        names_message: false,
    })
}
