//! Marks a directory as owned in a way that neither a deletion nor another program's `flock` affects.
//!
//! The mark is a name in Linux's abstract socket namespace, which the kernel frees when its holder ends. Nothing is
//! read from the socket. Other systems, and sandboxes that forbid such sockets, have only the lock file.
//!
//! Anyone can bind such a name, so it counts only if a process also holds an owner's locks. One of those is on the
//! directory, and needs read access.

use crate::host::disk::DiskErrorKind;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// The inode of the one PID namespace in which `/proc/locks` lists the locks of all processes.
const INITIAL_PID_NAMESPACE: u64 = 0xEFFF_FFFC;

#[derive(Debug)]
pub(super) struct OwnerName {
    _socket: UnixDatagram,
}

impl OwnerName {
    /// Returns `None` if the system has no such names, and `Locked` if anyone holds this one.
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

/// Whether the holder of the name can be an owner: a process that has locked the directory, and also holds an exclusive
/// lock on another file, which may be its deleted lock file. This is assumed if some locks cannot be seen.
///
/// The caller has locked `directory` and `lock_file`, and those two locks do not count.
pub(super) fn may_have_owner(directory: &File, lock_file: Option<&File>) -> bool {
    has_owners_locks(directory, lock_file).unwrap_or(true)
}

fn has_owners_locks(directory: &File, lock_file: Option<&File>) -> Option<bool> {
    if fs::metadata("/proc/self/ns/pid").ok()?.ino() != INITIAL_PID_NAMESPACE {
        return None;
    }
    // Some file systems list another device than `stat` reports, so take the files' names from the kernel too.
    let own_lock = |file: &File| ListedLock::read(&format!("/proc/self/fdinfo/{}", file.as_raw_fd()))?.pop();
    let own = own_lock(directory)?;
    let own_on_lock_file = lock_file.and_then(own_lock);
    let mut locks = ListedLock::read("/proc/locks")?;
    locks.retain(|lock| Some(lock) != own_on_lock_file.as_ref());
    // An owner in this process has an equal entry, which must stay.
    locks.swap_remove(locks.iter().position(|lock| *lock == own)?);
    let mut sharers = locks.iter().filter(|lock| lock.file == own.file);
    Some(sharers.any(|sharer| locks.iter().any(|lock| lock.is_exclusive && lock.process == sharer.process)))
}

/// An `flock`, as `/proc` lists it.
#[derive(PartialEq)]
struct ListedLock {
    is_exclusive: bool,
    process: String,
    /// The device and the inode.
    file: String,
}

impl ListedLock {
    fn read(path: &str) -> Option<Vec<Self>> {
        let parse = |line: &String| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [.., "FLOCK", _, mode, process, file, _start, _end] => {
                Some(Self { is_exclusive: mode == "WRITE", process: process.into(), file: file.into() })
            }
            _ => None,
        };
        // The list can change between two reads, and `read_to_string` starts with very short ones.
        let lines = BufReader::new(File::open(path).ok()?).lines().collect::<io::Result<Vec<_>>>().ok()?;
        Some(lines.iter().filter_map(parse).collect())
    }
}

#[cfg(target_os = "linux")]
fn address_of(directory: &File) -> io::Result<SocketAddr> {
    use std::os::linux::net::SocketAddrExt;

    let metadata = directory.metadata()?;
    SocketAddr::from_abstract_name(format!("groundhog-store-{}-{}", metadata.dev(), metadata.ino()))
}

#[cfg(not(target_os = "linux"))]
fn address_of(_: &File) -> io::Result<SocketAddr> {
    Err(ErrorKind::Unsupported.into())
}
