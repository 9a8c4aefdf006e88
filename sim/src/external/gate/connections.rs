//! The real TCP connections that one boot of a replica makes to the gate.
//!
//! What the replica writes to a connection is sent to the server as a [`Call`], and the server's replies are
//! written back. Nothing here waits: [`replica`](super::replica) decides when each step happens.

use super::wording::describe_call;
use super::{Call, ConnectionId, Gate, with_peer_gate};
use crate::external::system::port::{self, Port};
use crate::external::system::socket::{Received, Socket};
use crate::program::Peer;
use crate::sorted::SortedMap;
use crate::units::{MessageId, NodeId};
use std::io::{self, ErrorKind};
use std::net::TcpListener;

/// A connection that the replica has made to the gate.
struct Client {
    socket: Socket,
    /// Whether a fault has broken it. The socket stays open until the replica uses it.
    is_broken: bool,
    /// The text of the latest call of the current request, until a reply arrives.
    unanswered: Option<String>,
}

/// What a replica has done on its connections in one turn.
#[derive(Default)]
pub(super) struct Activity {
    pub calls: Vec<Call>,
    /// Whether it made a call on a broken connection, which is now closed.
    pub used_broken_connection: bool,
    /// Whether it closed a connection on which it was waiting for a reply.
    pub abandoned_call: bool,
}

/// The listener on the replica's `{port}`, and the connections that it has accepted.
pub(super) struct Connections {
    port: Port,
    /// `None` during an outage, so that the kernel refuses connections.
    listener: Option<TcpListener>,
    clients: SortedMap<ConnectionId, Client>,
}

impl Connections {
    pub(super) const fn new(port: Port) -> Self {
        Self { port, listener: None, clients: SortedMap::new() }
    }

    pub(super) const fn is_listening(&self) -> bool {
        self.listener.is_some()
    }

    pub(super) fn set_listening(&mut self, should_listen: bool) -> Result<(), String> {
        if should_listen && self.listener.is_none() {
            self.listener = Some(self.port.listen().map_err(gate_error)?);
        } else if !should_listen && let Some(listener) = self.listener.take() {
            port::stop_listening(listener);
        }
        Ok(())
    }

    /// Accepts all connections that are waiting at the listener.
    pub(super) fn accept_waiting(&mut self, peer: &Peer) -> Result<(), String> {
        let Some(listener) = &self.listener else { return Ok(()) };
        loop {
            let stream = match listener.accept() {
                Ok((stream, _)) => stream,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(gate_error(error)),
            };
            let replica = peer.id();
            let connection = with_peer_gate(peer, |gate| open_to_server(gate, replica));
            let socket = Socket::new(stream).map_err(gate_error)?;
            self.clients.insert(connection, Client { socket, is_broken: false, unanswered: None });
        }
    }

    /// Reads what the replica has written, and drops finished connections. `messages` identifies the packets
    /// that the replica is deciding.
    pub(super) fn read_calls(&mut self, messages: &[MessageId]) -> Activity {
        let mut activity = Activity::default();
        self.clients.retain(|&connection, client| {
            if let Some(Received { bytes, is_last }) = client.socket.receive() {
                if client.is_broken {
                    activity.used_broken_connection |= !bytes.is_empty();
                    return false;
                }
                if is_last {
                    activity.abandoned_call |= client.unanswered.is_some();
                }
                if !bytes.is_empty() {
                    client.unanswered = Some(describe_call(&bytes));
                }
                activity.calls.push(Call { connection, bytes, is_last, messages: messages.to_vec() });
            }
            !client.socket.is_finished()
        });
        activity
    }

    pub(super) fn is_open(&self, connection: ConnectionId) -> bool {
        self.clients.get(&connection).is_some()
    }

    /// Writes a reply to the replica. `is_last` means that the server has closed its side of the connection.
    /// Returns false if the connection is gone.
    pub(super) fn write_reply(&mut self, connection: ConnectionId, bytes: &[u8], is_last: bool) -> bool {
        let Some(client) = self.clients.get_mut(&connection) else { return false };
        client.unanswered = None;
        client.socket.send(bytes, is_last);
        true
    }

    /// Writes the bytes of earlier replies that the kernel could not take yet.
    pub(super) fn flush(&mut self) {
        self.clients.values_mut().for_each(|client| client.socket.flush());
    }

    /// The text of a call of the current request that still waits for its reply.
    pub(super) fn unanswered_call(&self) -> Option<&String> {
        self.clients.values().find_map(|client| client.unanswered.as_ref())
    }

    pub(super) fn forget_unanswered_calls(&mut self) {
        self.clients.values_mut().for_each(|client| client.unanswered = None);
    }

    /// Records that a fault has broken a connection. If the replica is waiting for a reply on it, closes it
    /// and returns true. Otherwise the replica does not notice yet.
    pub(super) fn mark_broken(&mut self, connection: ConnectionId) -> bool {
        let Some(client) = self.clients.get_mut(&connection) else { return false };
        client.is_broken = true;
        let is_awaiting_reply = client.unanswered.is_some();
        if is_awaiting_reply {
            self.clients.remove(&connection);
        }
        is_awaiting_reply
    }

    pub(super) fn has_broken(&self) -> bool {
        self.clients.values().any(|client| client.is_broken)
    }

    /// Closes the broken connections. This is used if the replica stays blocked without touching them.
    pub(super) fn close_broken(&mut self) {
        self.clients.retain(|_, client| !client.is_broken);
    }
}

/// Opens the simulated connection to the server for a real one that was just accepted.
fn open_to_server(gate: &mut Gate, replica: NodeId) -> ConnectionId {
    let connection = gate.open_connection(replica);
    if !gate.is_reachable(replica) {
        // An outage has begun since the listener was last updated.
        gate.break_connections(|other| other == connection);
    }
    // An empty call opens the connection at the server, because some servers send a greeting first.
    gate.send_call(Call { connection, bytes: Vec::new(), is_last: false, messages: Vec::new() });
    connection
}

fn gate_error(error: io::Error) -> String {
    format!("the gate cannot accept the program's connections: {error}")
}
