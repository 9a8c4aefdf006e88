//! The real TCP connections that one boot of a replica makes to the gate.
//!
//! What the replica writes to a connection is sent to the server as a [`Call`], and the server's replies are
//! written back. Nothing here waits: [`replica`](super::replica) decides when each step happens.

use super::wording::describe_call;
use super::{Call, ConnectionId, Gate, with_peer_gate};
use crate::system::port;
use crate::system::port::Port;
use crate::system::socket::{Received, Socket};
use groundhog_core::program::Peer;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::{MessageId, NodeId};
use std::io::{self, ErrorKind};
use std::net::TcpListener;

/// A connection that the replica has made to the gate.
struct Client {
    socket: Socket,
    /// Whether a fault has broken it. The socket stays open until the replica uses it.
    is_broken: bool,
    /// The text of the latest call of the current request, until a reply arrives.
    unanswered: Option<String>,
    /// Whether a call has had no reply, even if it belongs to no request, as the call of a worker does.
    is_awaiting_reply: bool,
}

/// What a replica has done on its connections in one turn.
#[derive(Default)]
pub(super) struct Activity {
    pub calls: Vec<Call>,
    /// The broken connections on which it made a call. They are now closed.
    pub used_broken: Vec<ConnectionId>,
    /// The connections that it closed while it was waiting for a reply on them.
    pub abandoned: Vec<ConnectionId>,
}

/// The port at which a replica reaches one server.
struct Entrance {
    port: Port,
    /// `None` during an outage, so that the kernel refuses connections.
    listener: Option<TcpListener>,
}

/// The listeners on the replica's ports, and the connections that they have accepted.
pub(super) struct Connections {
    /// One for each server.
    entrances: Vec<Entrance>,
    clients: SortedMap<ConnectionId, Client>,
}

impl Connections {
    pub(super) fn new(ports: Vec<Port>) -> Self {
        let entrances = ports.into_iter().map(|port| Entrance { port, listener: None }).collect();
        Self { entrances, clients: SortedMap::new() }
    }

    /// The index of the server that `port` leads to, if that port refuses connections.
    pub(super) fn refusing_server(&self, port: u16) -> Option<usize> {
        self.entrances.iter().position(|entrance| entrance.port.number == port && entrance.listener.is_none())
    }

    /// Listens only for the servers that the replica can reach.
    pub(super) fn update_listeners(&mut self, peer: &Peer) -> Result<(), String> {
        for (server_index, Entrance { port, listener }) in self.entrances.iter_mut().enumerate() {
            let is_reachable = with_peer_gate(peer, |gate| gate.is_reachable(peer.id(), server_index));
            if is_reachable && listener.is_none() {
                *listener = Some(port.listen().map_err(gate_error)?);
            } else if !is_reachable && let Some(listener) = listener.take() {
                port::stop_listening(listener);
            }
        }
        Ok(())
    }

    /// Accepts all connections that are waiting at the listeners.
    pub(super) fn accept_waiting(&mut self, peer: &Peer) -> Result<(), String> {
        for (server_index, entrance) in self.entrances.iter().enumerate() {
            for stream in entrance.listener.iter().flat_map(TcpListener::incoming) {
                if stream.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
                    break;
                }
                let socket = stream.and_then(Socket::new).map_err(gate_error)?;
                let connection = with_peer_gate(peer, |gate| open_to_server(gate, peer.id(), server_index));
                self.clients.insert(
                    connection,
                    Client { socket, is_broken: false, unanswered: None, is_awaiting_reply: false },
                );
            }
        }
        Ok(())
    }

    /// Reads what the replica has written, and drops finished connections. `messages` identifies the packets
    /// that the replica is deciding.
    pub(super) fn read_calls(&mut self, messages: &[MessageId]) -> Activity {
        let mut activity = Activity::default();
        self.clients.retain(|&connection, client| {
            if let Some(Received { bytes, is_last }) = client.socket.receive() {
                if client.is_broken {
                    if !bytes.is_empty() {
                        activity.used_broken.push(connection);
                    }
                    return false;
                }
                if is_last && client.unanswered.is_some() {
                    activity.abandoned.push(connection);
                }
                if !bytes.is_empty() {
                    client.is_awaiting_reply = true;
                    client.unanswered = Some(describe_call(connection.server_index, &bytes));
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
        client.is_awaiting_reply = false;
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

    /// The connections on which such a call waits.
    pub(super) fn waiting(&self) -> Vec<ConnectionId> {
        let waiting = self.clients.iter().filter(|(_, client)| client.unanswered.is_some());
        waiting.map(|(connection, _)| *connection).collect()
    }

    pub(super) fn forget_unanswered_calls(&mut self) {
        self.clients.values_mut().for_each(|client| client.unanswered = None);
    }

    /// Records that a fault has broken a connection. If the replica is waiting for a reply on it, closes it
    /// and returns true. Otherwise the replica does not notice yet.
    pub(super) fn mark_broken(&mut self, connection: ConnectionId) -> bool {
        let Some(client) = self.clients.get_mut(&connection) else { return false };
        client.is_broken = true;
        let is_awaiting_reply = client.is_awaiting_reply;
        if is_awaiting_reply {
            self.clients.remove(&connection);
        }
        is_awaiting_reply
    }

    pub(super) fn has_broken(&self) -> bool {
        self.clients.values().any(|client| client.is_broken)
    }

    /// Closes and returns the broken connections. This is used if the replica stays blocked without touching
    /// them.
    pub(super) fn close_broken(&mut self) -> Vec<ConnectionId> {
        let closed = self.clients.remove_matching(|_, client| client.is_broken);
        closed.into_iter().map(|(connection, _)| connection).collect()
    }
}

/// Opens the simulated connection to the server for a real one that was just accepted.
fn open_to_server(gate: &mut Gate, replica: NodeId, server_index: usize) -> ConnectionId {
    let connection = gate.open_connection(replica, server_index);
    if !gate.is_reachable(replica, server_index) {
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
