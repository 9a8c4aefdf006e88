//! The gate's end of a real TCP connection. It never blocks, because the other end runs only while its trace is read.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};

pub struct Socket {
    stream: TcpStream,
    unsent: Vec<u8>,
    /// Whether to end the output once everything is sent.
    is_finishing: bool,
    /// Whether the other end will send nothing more.
    pub has_ended: bool,
}

impl Socket {
    pub fn new(stream: TcpStream) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, unsent: Vec::new(), is_finishing: false, has_ended: false })
    }

    pub fn send(&mut self, bytes: &[u8], is_last: bool) {
        self.unsent.extend_from_slice(bytes);
        self.is_finishing |= is_last;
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
        if self.is_finishing {
            let _ = self.stream.shutdown(Shutdown::Write);
        }
    }

    /// The bytes that have arrived, and whether they are the last. `None` if nothing has happened.
    pub fn receive(&mut self) -> Option<(Vec<u8>, bool)> {
        if self.has_ended {
            return None;
        }
        let mut bytes = Vec::new();
        let read = self.stream.read_to_end(&mut bytes);
        self.has_ended = !read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        (self.has_ended || !bytes.is_empty()).then_some((bytes, self.has_ended))
    }

    /// Whether both directions have ended.
    pub fn is_finished(&self) -> bool {
        self.has_ended && self.is_finishing && self.unsent.is_empty()
    }
}

impl Drop for Socket {
    /// Closing is not enough, because a process that another thread is starting holds a copy of every descriptor for a moment.
    fn drop(&mut self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}
