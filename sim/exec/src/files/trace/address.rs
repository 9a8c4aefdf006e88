//! Parses the socket addresses that strace prints, and classifies each by what it can reach.

use super::parse::{Call, Value};
use super::tasks::Task;
use crate::system::file_name;
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

/// A socket address, classified by what it can reach.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Address {
    /// A port on the loopback interface or on all interfaces.
    Port(u16),
    /// A Unix socket in the file system.
    Path(PathBuf),
    /// A Unix socket in Linux's abstract namespace.
    Abstract(PathBuf),
    /// Netlink, `AF_UNSPEC` or port 0, none of which leads to a process. The C library uses such addresses to
    /// list interfaces and to sort the results of a lookup. It is also the placeholder for a socket that is
    /// bound to port 0, as long as the port that the kernel chose for it is unknown.
    Kernel,
    /// Any other host.
    Elsewhere(String),
}

impl Address {
    /// Parses an address such as `{sa_family=AF_INET, sin_port=htons(80), sin_addr=inet_addr("...")}`.
    pub fn parse(task: &Task, value: Value<'_>) -> Result<Self, String> {
        if value.text.contains("AF_NETLINK") || value.text.contains("AF_UNSPEC") {
            return Ok(Self::Kernel);
        }
        // `path` reads the quoted string in the address, which for an IP address is the host.
        let name = value.path()?;
        if value.text.contains("sun_path=@") {
            return Ok(Self::Abstract(name));
        }
        if value.text.contains("sun_path=") {
            return Ok(Self::Path(task.resolve(&name)));
        }
        let host = file_name::encode(&name);
        let ip = host.parse::<IpAddr>().map(|ip| ip.to_canonical());
        Ok(match parse_port(value) {
            Some(0) => Self::Kernel,
            Some(port) if ip.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified()) => Self::Port(port),
            _ => Self::Elsewhere(host),
        })
    }
}

/// The port of an IP address, or `None` for another kind of address.
pub fn parse_port(address: Value<'_>) -> Option<u16> {
    let (_, rest) = address.text.split_once("_port=htons(")?;
    let (digits, _) = rest.split_once(')')?;
    digits.parse().ok()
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

/// The text of each address in the arguments of a send. Addresses can be nested in message headers, and
/// `sendmmsg` can have several.
pub fn destinations<'a>(call: &Call<'a>) -> impl Iterator<Item = Value<'a>> {
    let starts = call.arguments.iter().flat_map(|argument| argument.text.split("{sa_family=").skip(1));
    starts.map(|start| Value { text: start.split('}').next().unwrap_or_default() })
}
