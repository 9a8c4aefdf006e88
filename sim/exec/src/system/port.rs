//! Reserves loopback ports, so that parallel runs and other Groundhog processes never use the same one.
//!
//! Ports are taken in pairs. The even port is handed out, and must stay free for a server to bind. Groundhog
//! listens on the odd port above it, which acts as a machine-wide lock on the pair.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU32, Ordering};

/// Replaced with a port in the arguments of a program or a server.
pub const PLACEHOLDER: &str = "{port}";

/// The text that is replaced with the port of the server at this index: `{port}`, `{port2}` and so on.
pub fn placeholder(server_index: usize) -> String {
    if server_index == 0 { PLACEHOLDER.to_owned() } else { format!("{{port{}}}", server_index + 1) }
}

/// Finds a numbered placeholder, such as `{port3}`, that belongs to none of `server_count` servers.
pub fn find_unknown_placeholder(text: &str, server_count: usize) -> Option<String> {
    let numbers = text.split("{port").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    let mut found =
        numbers.filter(|number| number.parse::<u64>().is_ok()).map(|number| format!("{{port{number}}}"));
    found.find(|found| (0..server_count).all(|index| placeholder(index) != *found))
}

/// Replaced with the port of an HTTP service in its arguments.
pub const LISTEN_PLACEHOLDER: &str = "{listen}";

/// The values of the placeholders in one boot.
#[derive(Clone, Default)]
pub struct Ports {
    /// The port for each server's [`placeholder`]. Without a server, a program may have one for its own use.
    pub servers: Vec<u16>,
    pub listen: Option<u16>,
}

impl Ports {
    pub fn substitute(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (index, port) in self.servers.iter().enumerate() {
            text = text.replace(&placeholder(index), &port.to_string());
        }
        if let Some(port) = self.listen {
            text = text.replace(LISTEN_PLACEHOLDER, &port.to_string());
        }
        text
    }
}

/// The ports are below the range that kernels assign, and all have five digits, so that a logged port always
/// has the same length.
const FIRST_PORT: u32 = 20_000;
const PAIR_COUNT: u32 = 6_000;

/// A free port, which is reserved until this is dropped.
pub struct Port {
    pub number: u16,
    /// Listens on `number + 1`.
    _reservation: TcpListener,
}

impl Port {
    pub fn reserve() -> Result<Self, String> {
        // The search continues where the last one ended. Connections of a crashed server linger, so a port is
        // reused as late as possible.
        static ATTEMPTS: AtomicU32 = AtomicU32::new(0);
        // Processes with adjacent ids start their searches this far apart, so that they rarely compete.
        const PAIRS_PER_PROCESS_ID: u32 = 601;
        let start = std::process::id().wrapping_mul(PAIRS_PER_PROCESS_ID);
        for _ in 0..PAIR_COUNT {
            let pair = start.wrapping_add(ATTEMPTS.fetch_add(1, Ordering::Relaxed)) % PAIR_COUNT;
            match Self::try_reserve((FIRST_PORT + 2 * pair) as u16) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                reserved => return reserved.map_err(|error| format!("cannot reserve a port: {error}")),
            }
        }
        Err("cannot reserve a port: no loopback port is free".to_owned())
    }

    fn try_reserve(number: u16) -> io::Result<Self> {
        let port = Self { number, _reservation: TcpListener::bind((Ipv4Addr::LOCALHOST, number + 1))? };
        // Check that the port itself is free.
        stop_listening(port.listen()?);
        Ok(port)
    }

    pub fn listen(&self) -> io::Result<TcpListener> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, self.number))?;
        listener.set_nonblocking(true)?;
        Ok(listener)
    }
}

/// Whether something listens on this port of `::1`, but nothing on that of 127.0.0.1.
pub fn is_bound_only_on_ipv6(number: u16) -> bool {
    let is_bound = |address: IpAddr| {
        let attempt = TcpListener::bind((address, number)).map(stop_listening);
        attempt.is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
    };
    is_bound(Ipv6Addr::LOCALHOST.into()) && !is_bound(Ipv4Addr::LOCALHOST.into())
}

/// Makes the kernel refuse connections at once. Closing is not enough, because a process that another thread
/// is starting holds a copy of every descriptor for a moment.
pub fn stop_listening(listener: TcpListener) {
    // Some systems cannot shut a listener down.
    let _ = TcpStream::from(OwnedFd::from(listener)).shutdown(Shutdown::Both);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reserved_port_is_free_for_a_server_but_not_for_another_run() {
        let port = Port::reserve().unwrap();
        assert!(Port::try_reserve(port.number).is_err());
        let address = (Ipv4Addr::LOCALHOST, port.number);
        let listener = port.listen().unwrap();
        assert!(TcpStream::connect(address).is_ok());
        stop_listening(listener);
        assert!(TcpStream::connect(address).is_err());
    }
}
