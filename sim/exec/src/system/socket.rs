//! Groundhog's end of a real TCP connection.
//!
//! The socket never blocks. The process at the other end runs only while Groundhog reads its trace, so it
//! could not end the wait.

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{Errno, retry_on_intr};
use socket2::{Domain, Type};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpStream};
#[cfg(target_os = "linux")]
use std::os::linux::net::TcpStreamExt;

/// A busy kernel may finish a handshake a moment after the call.
const HANDSHAKE_TIME: Timespec = Timespec { tv_sec: 0, tv_nsec: 3_000_000 };

/// What one read of a socket has returned.
pub struct Received {
    pub bytes: Vec<u8>,
    /// Whether the other end will send nothing more.
    pub is_last: bool,
}

pub struct Socket {
    stream: TcpStream,
    /// Output that the kernel has not taken yet.
    unsent: Vec<u8>,
    /// Whether to end the output once everything is sent.
    should_end_output: bool,
    /// Whether the other end will send nothing more.
    pub has_input_ended: bool,
}

/// Connects to a loopback port. That happens at once, unless the listener's queue is full: then the result is `None`.
///
/// The simulator stops the clock that `TcpStream::connect_timeout` reads.
pub fn connect(port: u16) -> io::Result<Option<TcpStream>> {
    let socket = socket2::Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_nonblocking(true)?;
    if let Err(error) = socket.connect(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into())
        && Errno::from_io_error(&error) != Some(Errno::INPROGRESS)
    {
        return Err(error);
    }
    let mut polled = [PollFd::new(&socket, PollFlags::OUT)];
    if retry_on_intr(|| poll(&mut polled, Some(&HANDSHAKE_TIME)))? == 0 {
        return Ok(None);
    }
    socket.take_error()?.map_or_else(|| Ok(Some(socket.into())), Err)
}

impl Socket {
    pub fn new(stream: TcpStream) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, unsent: Vec::new(), should_end_output: false, has_input_ended: false })
    }

    /// Queues `bytes` and sends as much as possible. With `is_last`, the output ends after them.
    pub fn send(&mut self, bytes: &[u8], is_last: bool) {
        self.unsent.extend_from_slice(bytes);
        self.should_end_output |= is_last;
        self.flush();
    }

    /// Sends as much as the kernel takes.
    pub fn flush(&mut self) {
        while !self.unsent.is_empty() {
            match self.stream.write(&self.unsent) {
                Ok(count) => _ = self.unsent.drain(..count),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                // The other end has closed the connection, which the next read shows.
                Err(_) => self.unsent.clear(),
            }
        }
        if self.should_end_output {
            let _ = self.stream.shutdown(Shutdown::Write);
        }
    }

    /// Reads what has arrived. Returns `None` if there are no new bytes and the input has not just ended.
    pub fn receive(&mut self) -> Option<Received> {
        if self.has_input_ended {
            return None;
        }
        let mut bytes = Vec::new();
        #[cfg_attr(not(target_os = "linux"), expect(unused_mut))]
        let mut read = self.stream.read_to_end(&mut bytes);
        // The other end may hold back a small write until the previous one is acknowledged, which the kernel
        // would delay in real time. This sends the acknowledgement now.
        #[cfg(target_os = "linux")]
        while !bytes.is_empty() && self.stream.set_quickack(true).is_ok() {
            let length = bytes.len();
            read = self.stream.read_to_end(&mut bytes);
            if bytes.len() == length {
                break;
            }
        }
        // Only `WouldBlock` means that the connection is still open.
        let is_open = read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        self.has_input_ended = !is_open;
        if is_open && bytes.is_empty() {
            return None;
        }
        Some(Received { bytes, is_last: self.has_input_ended })
    }

    pub const fn has_unsent_bytes(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Whether both directions have ended.
    pub fn is_finished(&self) -> bool {
        self.has_input_ended && self.should_end_output && self.unsent.is_empty()
    }
}

impl Drop for Socket {
    /// Shuts the connection down. Closing the descriptor is not enough, because a process that another thread
    /// is starting holds a copy of every descriptor for a moment.
    fn drop(&mut self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}
