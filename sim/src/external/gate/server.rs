//! One boot of the shared server. It runs one call at a time, and a reply leaves once the disk has done what preceded it.

use super::socket::Socket;
use super::{Call, ConnectionId, ToReplica, ToServer, faults, mailbox, with_peer};
use crate::external::boot::{Boot, Stop};
use crate::external::command::Role;
use crate::external::event::{Step, printable};
use crate::external::port::Port;
use crate::external::process::{Process, Progress, Turn};
use crate::external::trace::Batch;
use crate::program::tried::TopicReport;
use crate::program::{Peer, ServerAccess};
use crate::tested::Topic;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, TcpStream};

/// The gate's connection to the server on behalf of one connection of a replica.
struct Upstream {
    socket: Socket,
    /// The port by which the server's trace identifies it.
    port: u16,
}

struct Server {
    boot: Boot,
    upstreams: BTreeMap<ConnectionId, Upstream>,
}

pub async fn run(peer: Peer) {
    let mut server = Server { boot: Boot::new(peer, Role::Server), upstreams: BTreeMap::new() };
    let Err(stop) = server.serve().await;
    server.boot.end(stop);
}

impl Server {
    async fn serve(&mut self) -> Result<Infallible, Stop> {
        let port = Port::reserve().map_err(|error| format!("cannot reserve a port: {error}"))?;
        self.boot.start(Some(port.number))?;
        let turn = self.boot.process(Process::wait_until_listening)?;
        if let Progress::TimedOut = turn.end {
            let timeout = self.boot.process(|process| Ok(process.timeout))?;
            return Err(Stop::Aborted(format!(
                "nothing listened on {{port}} and became idle within {timeout:?}; pass {{port}} to it as its TCP port, or \
                 raise --answer-timeout"
            )));
        }
        self.finish(turn).await?;
        self.boot.report(Step::Listening);
        with_peer(&self.boot.peer, |gate| gate.is_server_ready = true);
        self.boot.become_ready()?;
        loop {
            match mailbox::receive(&self.boot.peer, |gate| &mut gate.calls).await {
                ToServer::Call(call) => {
                    let replica = call.connection.replica;
                    self.execute(call, port.number).await?;
                    with_peer(&self.boot.peer, |gate| gate.line(replica).calls_in_flight -= 1);
                }
                ToServer::Broken(connection) if self.upstreams.contains_key(&connection) => {
                    self.run_timers().await?;
                    self.upstreams.remove(&connection);
                    self.take_turn().await?;
                }
                ToServer::Broken(_) => {}
                ToServer::Tick => self.run_timers().await?,
            }
        }
    }

    async fn execute(&mut self, call: Call, port: u16) -> Result<(), Stop> {
        let Call { connection, bytes, is_last, message } = call;
        self.run_timers().await?;
        let peer = &self.boot.peer;
        if !with_peer(peer, |gate| gate.intact.contains(&connection)) {
            return Ok(());
        }
        let from = connection.replica;
        if !bytes.is_empty() {
            self.boot.report(Step::Called { from, text: printable(&bytes) });
            if let Some(message) = message {
                peer.0.alive(|world| world.observe(from, &ServerAccess::Reached(message)));
                if with_peer(peer, |gate| gate.has_rival(from, message)) {
                    peer.observe(&TopicReport::Tried(Topic::Races));
                }
            }
        }
        if let Entry::Vacant(entry) = self.upstreams.entry(connection) {
            let refused = |error| format!("127.0.0.1:{{port}} does not accept connections: {error}");
            entry.insert(connect(port).map_err(refused)?);
            // Otherwise real time would decide whether the bytes arrive before the server has accepted the connection.
            self.take_turn().await?;
        }
        if let Some(upstream) = self.upstreams.get_mut(&connection) {
            upstream.socket.send(&bytes, is_last);
        }
        self.take_turn().await
    }

    /// Sets the server's clocks, and lets it do what has become due.
    async fn run_timers(&mut self) -> Result<(), Stop> {
        let now = self.boot.now();
        self.upstreams.values_mut().for_each(|upstream| upstream.socket.flush());
        self.boot.process(|process| {
            process.set_clock(now)?;
            process.interrupt_event_loops();
            Ok(())
        })?;
        self.take_turn().await
    }

    async fn take_turn(&mut self) -> Result<(), Stop> {
        let turn = self.boot.process(|process| {
            process.restart_timeout();
            let turn = process.take_turn()?;
            match turn.end {
                Progress::TimedOut => Err(format!(
                    "a call has not ended after {:?}; if it is only slow, raise --answer-timeout",
                    process.timeout
                )),
                _ => Ok(turn),
            }
        })?;
        self.finish(turn).await
    }

    /// Applies the file operations of a turn, and sends each reply at its place among them.
    async fn finish(&mut self, turn: Turn) -> Result<(), Stop> {
        let Turn { mut batch, end } = turn;
        let mut replies = Vec::new();
        for (connection, Upstream { socket, port }) in &mut self.upstreams {
            if let Some((bytes, is_last)) = socket.receive() {
                // If the trace does not show the reply, it is assumed to follow everything.
                let position = batch.replies.get(port).copied().unwrap_or(batch.operations.len());
                replies.push((position, *connection, bytes, is_last));
            }
        }
        replies.sort_by_key(|(position, ..)| *position);
        let mut applied = 0;
        for (position, connection, bytes, is_last) in replies {
            let operations = batch.operations.drain(..position - applied).collect();
            applied = position;
            self.boot.mirror.apply(&Batch { operations, ..Batch::default() }, !bytes.is_empty()).await?;
            self.reply(connection, bytes, is_last);
        }
        self.boot.mirror.apply(&batch, false).await?;
        for (connection, _) in self.upstreams.extract_if(.., |_, upstream| upstream.socket.is_finished()) {
            with_peer(&self.boot.peer, |gate| gate.intact.remove(&connection));
        }
        if let Progress::Exited(status) = end { Err(Stop::Exited(status)) } else { Ok(()) }
    }

    fn reply(&self, connection: ConnectionId, bytes: Vec<u8>, is_last: bool) {
        let peer = &self.boot.peer;
        if !with_peer(peer, |gate| gate.intact.contains(&connection)) {
            return;
        }
        let to = connection.replica;
        if !bytes.is_empty() && peer.0.shared().with(|world| faults::loses_reply(world, to)) {
            self.boot.report(Step::ReplyLost { to, text: printable(&bytes) });
            peer.observe(&TopicReport::Tried(Topic::LostReplies));
            return with_peer(peer, |gate| gate.break_connections(|other| other == connection));
        }
        with_peer(peer, |gate| gate.deliver(to, ToReplica::Reply { connection, bytes, is_last }));
    }
}

fn connect(port: u16) -> io::Result<Upstream> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    Ok(Upstream { port: stream.local_addr()?.port(), socket: Socket::new(stream)? })
}
