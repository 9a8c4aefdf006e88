//! Permits sockets between the processes of one node. A connection to anything else ends the run, because it
//! reaches state that a simulated crash cannot affect.
//!
//! These handlers of the [`Recorder`] remember the addresses that the node has bound, and check each
//! destination against them. For the gate, they also note when the server listens on `{port}`, when a replica
//! connects to it, and where each reply falls among the file operations.

use super::Recorder;
use super::address::{Address, destinations, parse_port};
use super::outside::ALLOWED_SOCKET;
use super::parse::{Call, Value};
use super::tasks::Task;
use groundhog_core::sorted::{SortedMap, SortedSet};
use std::path::PathBuf;

/// The sockets of one boot. Each is known by its name in the trace, such as `socket:[7]`.
#[derive(Default)]
pub struct Sockets {
    /// The values of `{port}`, `{port2}` and so on.
    reserved_ports: Vec<u16>,
    /// The latest address of each socket that was bound.
    bound: SortedMap<PathBuf, Address>,
    /// Every address that a socket has had.
    own_addresses: SortedSet<Address>,
    /// The socket files in the working directory, which are not part of the simulated disk.
    pub(super) files: SortedSet<String>,
    /// The port at the other end of each accepted connection.
    peer_ports: SortedMap<PathBuf, u16>,
    /// Local addresses to which a connection began. They are checked later, because the node's own
    /// server may be about to bind them.
    unconfirmed: SortedSet<Address>,
    /// Local ports that refused a connection. A program may poll its own server, so they are checked once it is ready.
    refused: SortedSet<Address>,
    /// The reserved ports on which a socket has listened.
    pub listening: SortedSet<u16>,
    /// The reserved ports to which a socket has tried to connect.
    pub connection_attempts: SortedSet<u16>,
}

impl Sockets {
    pub fn new(reserved_ports: &[u16]) -> Self {
        Self { reserved_ports: reserved_ports.to_vec(), ..Self::default() }
    }

    fn reserved_port(&self, address: &Address) -> Option<u16> {
        self.reserved_ports.iter().copied().find(|port| *address == Address::Port(*port))
    }

    fn record_address(&mut self, socket: PathBuf, address: Address) {
        self.own_addresses.insert(address.clone());
        self.bound.insert(socket, address);
    }

    fn listen(&mut self, socket: PathBuf) {
        // If the socket was not bound, the kernel chooses a port. `Kernel` stands in for that unknown port.
        let address = self.bound.entry(socket).or_insert(Address::Kernel).clone();
        self.listening.extend(self.reserved_port(&address));
    }

    /// Remembers the peer's port for an accepted connection, which has the new `descriptor`.
    fn accept(&mut self, descriptor: Value<'_>, peer_address: Value<'_>) {
        if let (Some(socket), Some(peer_port)) = (descriptor.target(), parse_port(peer_address)) {
            self.peer_ports.insert(socket, peer_port);
        }
    }

    /// Fails if a connection began to an address that the node has not bound since.
    pub(super) fn confirm_connections(&mut self) -> Result<(), String> {
        let unconfirmed = std::mem::take(&mut self.unconfirmed);
        self.confirm(&unconfirmed)
    }

    /// Fails if a port that the node has not bound since has refused a connection.
    pub(super) fn confirm_refused_ports(&mut self) -> Result<(), String> {
        let refused = std::mem::take(&mut self.refused);
        self.confirm(&refused)
    }

    fn confirm(&self, addresses: &SortedSet<Address>) -> Result<(), String> {
        match addresses.difference(&self.own_addresses).next() {
            Some(address) => Err(outside_socket_error("connect", address)),
            None => Ok(()),
        }
    }
}

/// The reason for ending a run in which the program has contacted a process outside its node.
fn outside_socket_error(call: &str, address: &Address) -> String {
    let remedy = match address {
        Address::Port(_) => "; to test a server, start it with --server or from the program, on {port}",
        Address::Path(_) => "; if it keeps none, pass the path to --allow",
        _ => "",
    };
    format!(
        "the program uses a socket ({call} {address}); crashes cannot be simulated for state that another process keeps{remedy}"
    )
}

impl Recorder {
    /// Handles the start of a write or a send. On an accepted connection it is a reply, so this notes its
    /// position among the file operations.
    pub(super) fn note_reply_start(&mut self, descriptor: Value<'_>) {
        if !self.sockets.peer_ports.is_empty()
            && let Some(port) = descriptor.target().and_then(|socket| self.sockets.peer_ports.get(&socket))
        {
            self.batch.reply_positions.insert(*port, self.batch.operations.len());
        }
    }

    /// Records a socket call that has succeeded.
    pub(super) fn socket_call(
        &mut self,
        task: &Task,
        call: &Call<'_>,
        result: Value<'_>,
    ) -> Result<(), String> {
        let socket = call.argument(0).target().unwrap_or_default();
        match call.name {
            "connect" => self.connect(call, &Address::parse(task, call.argument(1))?)?,
            "bind" => self.bind(socket, Address::parse(task, call.argument(1))?)?,
            "getsockname" if self.sockets.bound.get(&socket) == Some(&Address::Kernel) => {
                self.sockets.record_address(socket, Address::parse(task, call.argument(1))?);
            }
            "listen" => self.sockets.listen(socket),
            "accept" | "accept4" => self.sockets.accept(result, call.argument(1)),
            "sendto" | "sendmsg" | "sendmmsg" => {
                for address in destinations(call) {
                    self.check_destination(call, &Address::parse(task, address)?)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn bind(&mut self, socket: PathBuf, address: Address) -> Result<(), String> {
        if let Address::Path(path) = &address {
            match self.path_on_disk(path) {
                Some(file) => _ = self.sockets.files.insert(file),
                // A socket file elsewhere is refused like any other, because parallel runs would compete for
                // it.
                None => self.check_creation(path)?,
            }
        }
        self.sockets.record_address(socket, address);
        Ok(())
    }

    /// Records a call that has failed, or a connection that continues in the background. An attempt to reach
    /// something outside counts, because confinement may be all that refused it.
    pub(super) fn failed_socket_call(
        &mut self,
        task: &Task,
        call: &Call<'_>,
        result: Value<'_>,
    ) -> Result<(), String> {
        if call.name != "connect" && !call.name.starts_with("send") {
            return Ok(());
        }
        for address in destinations(call) {
            let address = Address::parse(task, address)?;
            match &address {
                Address::Port(port) if self.sockets.reserved_ports.contains(port) => {
                    self.sockets.connection_attempts.insert(*port);
                }
                Address::Port(_) if result.has_flag("EINPROGRESS") => {
                    _ = self.sockets.unconfirmed.insert(address)
                }
                Address::Port(_) => _ = self.sockets.refused.insert(address),
                Address::Path(path)
                    if path.exists() && self.path_on_disk(path).is_none() && !self.allowed.contains(path) =>
                {
                    self.check_destination(call, &address)?;
                }
                Address::Elsewhere(_) => self.check_destination(call, &address)?,
                Address::Abstract(_) => _ = self.sockets.unconfirmed.insert(address),
                Address::Path(_) | Address::Kernel => {}
            }
        }
        Ok(())
    }

    fn connect(&mut self, call: &Call<'_>, address: &Address) -> Result<(), String> {
        match self.sockets.reserved_port(address) {
            Some(port) => _ = self.sockets.connection_attempts.insert(port),
            None => self.check_destination(call, address)?,
        }
        Ok(())
    }

    /// Fails unless the address belongs to this node or to an allowed socket, or leads to no process at all
    /// (`Kernel`), as a netlink address does.
    fn check_destination(&mut self, call: &Call<'_>, address: &Address) -> Result<(), String> {
        match address {
            Address::Kernel => {}
            Address::Elsewhere(_) => return Err(outside_socket_error(call.name, address)),
            _ if self.sockets.own_addresses.contains(address) => {}
            // A socket that the user has allowed can lead to a server with state, so record its use.
            Address::Path(path) if self.allowed.is_listed(path) => {
                ALLOWED_SOCKET.get_or_init(|| address.to_string());
                self.batch.outside_server = Some(address.to_string())
            }
            // The paths that are allowed by default hold no state.
            Address::Path(path) if self.allowed.contains(path) => {}
            _ => return Err(outside_socket_error(call.name, address)),
        }
        Ok(())
    }
}
