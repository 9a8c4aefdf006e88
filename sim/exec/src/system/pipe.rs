//! Reads a program's output pipes line by line, with a timeout in real time. It polls them, because a
//! simulation forbids threads.

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::time::{ClockId, clock_gettime};
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

/// The default capacity of a pipe on Linux.
const CHUNK_BYTES: usize = 65_536;

/// Bytes that are consumed line by line.
#[derive(Default)]
pub struct Lines {
    bytes: Vec<u8>,
    /// The index of the first byte that has not been consumed.
    start: usize,
    /// The number of bytes from `start` that are known to contain no newline. A long line that arrives in
    /// pieces is therefore searched only once.
    searched: usize,
}

impl Lines {
    pub fn extend(&mut self, bytes: &[u8]) {
        let consumed = std::mem::take(&mut self.start);
        self.bytes.drain(..consumed);
        self.bytes.extend_from_slice(bytes);
    }

    /// The bytes that have not been consumed.
    pub fn pending(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    /// Discards all but the last `count` bytes.
    pub fn keep_last(&mut self, count: usize) {
        self.start += self.pending().len().saturating_sub(count);
        self.searched = 0;
    }

    /// The next complete line, without its newline.
    pub fn next_line(&mut self) -> Option<&[u8]> {
        let Some(index) = self.pending()[self.searched..].iter().position(|byte| *byte == b'\n') else {
            self.searched = self.pending().len();
            return None;
        };
        let length = std::mem::take(&mut self.searched) + index;
        let line = self.start..self.start + length;
        self.start = line.end + 1;
        Some(&self.bytes[line])
    }
}

/// The reading end of a pipe, and what has been read from it.
pub struct Pipe {
    /// `None` after the end of the input.
    reader: Option<PipeReader>,
    /// It is kept between reads, because clearing a new one would cost more than most reads.
    chunk: Vec<u8>,
    pub lines: Lines,
}

impl Pipe {
    pub fn new() -> io::Result<(Self, PipeWriter)> {
        let (reader, writer) = io::pipe()?;
        Ok((Self::reading(reader), writer))
    }

    /// Creates a named pipe at `path`, for a process that cannot inherit the writing end.
    pub fn named(path: &Path) -> io::Result<Self> {
        // An earlier boot has left one.
        let _ = std::fs::remove_file(path);
        // Only Linux has strace, so an empty file does elsewhere.
        #[cfg(target_os = "linux")]
        rustix::fs::mkfifoat(rustix::fs::CWD, path, 0o600.into())?;
        // As a writer too, Groundhog need not wait for the process to open it.
        let file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        Ok(Self::reading(OwnedFd::from(file).into()))
    }

    fn reading(reader: PipeReader) -> Self {
        Self { reader: Some(reader), chunk: vec![0; CHUNK_BYTES], lines: Lines::default() }
    }

    fn read(&mut self) -> io::Result<()> {
        let Some(reader) = &mut self.reader else { return Ok(()) };
        match reader.read(&mut self.chunk)? {
            0 => self.reader = None,
            count => self.lines.extend(&self.chunk[..count]),
        }
        Ok(())
    }
}

/// Callers wait for only a few milliseconds at a time, so a longer step means that this process was suspended.
const LONGEST_STEP: Duration = Duration::from_secs(1);

/// A limit on real time, which [`read_ready`] uses up. Time in which this process was suspended does not count.
pub struct Deadline {
    time_left: Duration,
    /// When `time_left` was last lowered. `Instant` is simulated during a run, so this is the kernel's clock.
    updated_at: Duration,
}

impl Deadline {
    pub fn after(limit: Duration) -> Self {
        Self { time_left: limit, updated_at: real_time() }
    }

    pub const fn has_passed(&self) -> bool {
        self.time_left.is_zero()
    }

    pub const fn time_left(&self) -> Duration {
        self.time_left
    }

    /// On some platforms the kernel's clock is simulated too, so the time that was `waited` always counts.
    fn advance_to(&mut self, now: Duration, waited: Duration) {
        let step = now.saturating_sub(self.updated_at);
        let counted = if step > LONGEST_STEP { waited } else { step.max(waited) };
        self.time_left = self.time_left.saturating_sub(counted);
        self.updated_at = now;
    }
}

fn real_time() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

/// Waits for at most `wait`, then reads once from each pipe that is ready. Returns whether any was. The pipes
/// carry a program's system call trace, standard output and standard error.
pub fn read_ready(pipes: [&mut Pipe; 3], deadline: &mut Deadline, wait: Duration) -> io::Result<bool> {
    let open: Vec<&mut Pipe> = pipes.into_iter().filter(|pipe| pipe.reader.is_some()).collect();
    let mut polled: Vec<PollFd<'_>> =
        open.iter().flat_map(|pipe| &pipe.reader).map(|reader| PollFd::new(reader, PollFlags::IN)).collect();
    let wait = deadline.time_left.min(wait);
    let timeout = Timespec::try_from(wait).map_err(io::Error::other)?;
    let ready_count = rustix::io::retry_on_intr(|| poll(&mut polled, Some(&timeout)))?;
    deadline.advance_to(real_time(), if ready_count == 0 { wait } else { Duration::ZERO });
    if ready_count == 0 {
        return Ok(false);
    }
    let ready: Vec<bool> = polled.iter().map(|polled| !polled.revents().is_empty()).collect();
    for (pipe, is_ready) in open.into_iter().zip(ready) {
        if is_ready {
            pipe.read()?;
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspension_does_not_use_up_a_deadline() {
        let mut deadline = Deadline { time_left: 2 * LONGEST_STEP, updated_at: Duration::ZERO };
        deadline.advance_to(35 * LONGEST_STEP, Duration::ZERO);
        deadline.advance_to(36 * LONGEST_STEP, Duration::ZERO);
        assert_eq!(deadline.time_left(), LONGEST_STEP);
    }
}
