//! Permits sockets between the processes of one node. A connection to anything else reaches state that survives every crash.

use super::Recorder;
use super::parse::{Call, Value};
use super::tasks::Task;
use crate::external::file_name;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Address {
    /// A port on the loopback interface or on all interfaces.
    Port(u16),
    Path(PathBuf),
    Abstract(PathBuf),
    /// It leads to no process. The C library uses such addresses to list interfaces and to sort the results of a lookup.
    Kernel,
    Elsewhere(String),
}

impl Address {
    fn parse(task: &Task, value: Value<'_>) -> Result<Self, String> {
        if value.0.contains("AF_NETLINK") || value.0.contains("AF_UNSPEC") {
            return Ok(Self::Kernel);
        }
        let name = value.path()?;
        if value.0.contains("sun_path=@") {
            return Ok(Self::Abstract(name));
        }
        if value.0.contains("sun_path=") {
            return Ok(Self::Path(task.resolve(&name)));
        }
        let host = file_name::encode(&name);
        let ip = host.parse::<IpAddr>().map(|ip| ip.to_canonical());
        Ok(match port(value) {
            Some(0) => Self::Kernel,
            Some(port) if ip.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified()) => Self::Port(port),
            _ => Self::Elsewhere(host),
        })
    }
}

fn port(address: Value<'_>) -> Option<u16> {
    address.0.split_once("_port=htons(")?.1.split_once(')')?.0.parse().ok()
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Port(port) => write!(f, "localhost:{port}"),
            Self::Path(path) => f.write_str(&file_name::encode(path)),
            Self::Abstract(name) => write!(f, "@{}", file_name::encode(name)),
            Self::Kernel => f.write_str("the kernel"),
            Self::Elsewhere(host) => f.write_str(host),
        }
    }
}

/// The sockets of one boot. Each is known by its name in the trace, such as `socket:[7]`.
#[derive(Default)]
pub struct Sockets {
    /// The value of `{port}`.
    reserved_port: Option<u16>,
    /// The latest address of each socket that was bound.
    bound: BTreeMap<PathBuf, Address>,
    /// Every address that a socket has had.
    own: BTreeSet<Address>,
    /// The socket files in the working directory, which are not part of the simulated disk.
    pub(super) files: BTreeSet<String>,
    /// The port at the other end of each accepted connection.
    peer_ports: BTreeMap<PathBuf, u16>,
    /// Ports to which a non-blocking connection began. It is harmless if the node's own server was only about to start.
    unconfirmed: BTreeSet<Address>,
    /// Whether a socket has listened on the reserved port.
    pub is_listening: bool,
    /// The number of attempts to connect to the reserved port.
    pub attempts: u64,
}

impl Sockets {
    pub fn new(reserved_port: Option<u16>) -> Self {
        Self { reserved_port, ..Self::default() }
    }

    fn is_reserved(&self, address: &Address) -> bool {
        matches!(address, Address::Port(port) if Some(*port) == self.reserved_port)
    }

    fn name(&mut self, socket: PathBuf, address: Address) {
        self.own.insert(address.clone());
        self.bound.insert(socket, address);
    }

    /// Fails if a connection began to a port that the node has not bound since.
    pub(super) fn confirm_connections(&mut self) -> Result<(), String> {
        let unconfirmed = std::mem::take(&mut self.unconfirmed);
        unconfirmed.difference(&self.own).next().map_or(Ok(()), |address| Err(outside("connect", address)))
    }
}

fn outside(call: &str, address: &Address) -> String {
    let remedy = match address {
        Address::Port(_) => "; to test a server, start it with --server or from the program, on {port}",
        _ => "",
    };
    format!(
        "the program uses a socket ({call} {address}); crashes cannot be simulated for state that another process keeps{remedy}"
    )
}

impl Recorder {
    /// Notes where a reply begins among the file operations.
    pub(super) fn begin_sending(&mut self, descriptor: Value<'_>) {
        if !self.sockets.peer_ports.is_empty()
            && let Some(port) = descriptor.target().and_then(|socket| self.sockets.peer_ports.get(&socket))
        {
            self.batch.replies.insert(*port, self.batch.operations.len());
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
            "connect" => self.connect(task, call, result)?,
            "bind" => self.bind(socket, Address::parse(task, call.argument(1))?)?,
            // Only this shows the port that the kernel chose.
            "getsockname" if self.sockets.bound.get(&socket) == Some(&Address::Kernel) => {
                self.sockets.name(socket, Address::parse(task, call.argument(1))?);
            }
            "listen" => {
                let address = self.sockets.bound.entry(socket).or_insert(Address::Kernel).clone();
                self.sockets.is_listening |= self.sockets.is_reserved(&address);
            }
            "accept" | "accept4" => {
                self.sockets.peer_ports.extend(result.target().zip(port(call.argument(1))))
            }
            "sendto" | "sendmsg" | "sendmmsg" => {
                for address in
                    call.arguments.iter().flat_map(|argument| argument.0.split("{sa_family=").skip(1))
                {
                    let address = Value(address.split('}').next().unwrap_or_default());
                    self.check_destination(call, &Address::parse(task, address)?)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn bind(&mut self, socket: PathBuf, address: Address) -> Result<(), String> {
        if let Address::Path(path) = &address {
            match self.on_disk(path) {
                Some(file) => _ = self.sockets.files.insert(file),
                // Parallel runs would take such a socket from each other.
                None => self.check_creation(path)?,
            }
        }
        self.sockets.name(socket, address);
        Ok(())
    }

    /// Records an attempt to connect, whether or not it succeeded.
    pub(super) fn connect(&mut self, task: &Task, call: &Call<'_>, result: Value<'_>) -> Result<(), String> {
        let address = Address::parse(task, call.argument(1))?;
        let is_in_progress = result.has_flag("EINPROGRESS");
        if self.sockets.is_reserved(&address) {
            self.sockets.attempts += 1;
        } else if is_in_progress && matches!(address, Address::Port(_)) {
            self.sockets.unconfirmed.insert(address);
        } else if is_in_progress || result.number().is_ok() {
            self.check_destination(call, &address)?;
        }
        Ok(())
    }

    fn check_destination(&mut self, call: &Call<'_>, address: &Address) -> Result<(), String> {
        match address {
            Address::Kernel => {}
            Address::Elsewhere(_) => return Err(outside(call.name, address)),
            _ if self.sockets.own.contains(address) => {}
            Address::Path(path) if self.allowed.lists(path) => {
                self.batch.outside_server = Some(address.to_string())
            }
            Address::Path(path) if self.allowed.contains(path) => {}
            _ => return Err(outside(call.name, address)),
        }
        Ok(())
    }
}
