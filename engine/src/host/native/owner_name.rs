//! Marks a directory as owned in a way that neither a deletion nor another program's `flock` affects.
//!
//! The mark is a name in Linux's abstract socket namespace, which the kernel frees when its holder ends. Nothing is
//! read from the socket. Other systems, and sandboxes that forbid such sockets, have only the lock file.
//!
//! Anyone can bind such a name, and it must count anyway. `/proc/locks` cannot show that its holder is no owner,
//! because the kernel skips entries if the list changes between two reads.

use crate::host::disk::DiskErrorKind;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::net::{SocketAddr, UnixDatagram};

#[derive(Debug)]
pub(super) struct OwnerName {
    _socket: UnixDatagram,
}

impl OwnerName {
    /// Returns `None` if the system has no such names.
    pub(super) fn take(directory: &File) -> Result<Option<Self>, DiskErrorKind> {
        let socket = match address_of(directory).and_then(|address| UnixDatagram::bind_addr(&address)) {
            Ok(socket) => socket,
            Err(error) if error.kind() == ErrorKind::AddrInUse => return Err(DiskErrorKind::Locked),
            Err(error) => {
                // A lack of resources passes, so it is no reason to do without the name.
                let kind = DiskErrorKind::from(error);
                return if kind == DiskErrorKind::BadHandle { Err(kind) } else { Ok(None) };
            }
        };
        Ok(Some(Self { _socket: socket }))
    }

    pub(super) fn is_held(directory: &File) -> bool {
        address_of(directory).and_then(|address| UnixDatagram::unbound()?.connect_addr(&address)).is_ok()
    }
}

#[cfg(target_os = "linux")]
fn address_of(directory: &File) -> io::Result<SocketAddr> {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::fs::MetadataExt;

    let metadata = directory.metadata()?;
    SocketAddr::from_abstract_name(format!("groundhog-store-{}-{}", metadata.dev(), metadata.ino()))
}

#[cfg(not(target_os = "linux"))]
fn address_of(_: &File) -> io::Result<SocketAddr> {
    Err(ErrorKind::Unsupported.into())
}
