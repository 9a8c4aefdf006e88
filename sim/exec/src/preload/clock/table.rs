//! Reads and writes the file that Groundhog shares with the preloaded library. `preload.h` defines its layout.
//!
//! The program can write anything to the file, so nothing that is read from it is trusted.

use super::ClockReading;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

pub const WORD_BYTES: usize = 8;
/// The part of the header that belongs to [`disk_errors`](crate::preload::disk_errors).
pub const DISK_ERRORS: Range<usize> = 6 * WORD_BYTES..21 * WORD_BYTES;
const HEADER_BYTES: usize = DISK_ERRORS.end;
const USED_OFFSET: u64 = 4 * WORD_BYTES as u64;
const ENTRY_BYTES: usize = 9 * WORD_BYTES;
const INTERVAL_WORD: usize = 3;
const DEADLINE_WORD: usize = 4;
const ENTRY_COUNT: usize = 4_096;

const HANDSHAKE: u64 = 1;
const ALARM: u64 = 3;
const SILENT_TIMER: u64 = 6;

/// Programs wait forever by passing a huge time, so a deadline after about 250 years is none.
const NEVER_NS: u64 = 8_000_000_000_000_000_000;

/// A time on one of the two clocks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Deadline {
    pub at: Duration,
    pub is_wall: bool,
}

/// A timed wait of a thread, or a timer of a process.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Timer {
    pub index: usize,
    /// The id of the thread or the process.
    pub owner: u32,
    pub deadline: Deadline,
    /// Whether it was set with `alarm` or `setitimer`.
    pub is_alarm: bool,
    /// Zero unless the timer repeats.
    pub interval: Duration,
}

impl Timer {
    /// Its first expiration after `now`, or zero if it does not repeat. It keeps its phase if it fires late.
    pub fn next_expiration(self, now: Duration) -> Duration {
        let late = now.saturating_sub(self.deadline.at);
        let Some(phase_ns) = late.as_nanos().checked_rem(self.interval.as_nanos()) else {
            return Duration::ZERO;
        };
        now - Duration::from_nanos(phase_ns as u64) + self.interval
    }
}

/// The library's report that a process reads the simulated clocks.
#[derive(PartialEq, Eq)]
pub struct Handshake {
    pub process: u32,
    pub executable_inode: u64,
}

#[derive(Default)]
pub struct Entries {
    pub timers: Vec<Timer>,
    pub handshakes: Vec<Handshake>,
}

pub struct Table {
    pub file: File,
}

impl Table {
    pub fn create(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).write(true).create_new(true).open(path)?;
        file.set_len((HEADER_BYTES + ENTRY_COUNT * ENTRY_BYTES) as u64)?;
        Ok(Self { file })
    }

    pub fn write_clocks(&self, reading: ClockReading) -> io::Result<()> {
        let copy = [encode(reading.wall), encode(reading.monotonic)];
        // The reading is stored twice, so that the library can detect a partial write.
        let copies = [copy, copy];
        self.file.write_all_at(copies.as_flattened().as_flattened(), 0)
    }

    /// Moves the deadline of a timer on its clock. Zero disarms it.
    pub fn write_deadline(&self, timer: Timer, at: Duration) -> io::Result<()> {
        let offset = HEADER_BYTES + timer.index * ENTRY_BYTES + DEADLINE_WORD * WORD_BYTES;
        self.file.write_all_at(&encode(at), offset as u64)
    }

    pub fn read_entries(&self) -> io::Result<Entries> {
        let mut used = [0; WORD_BYTES];
        self.file.read_exact_at(&mut used, USED_OFFSET)?;
        let mut bytes = vec![0; ENTRY_COUNT.min(u64::from_ne_bytes(used) as usize) * ENTRY_BYTES];
        self.file.read_exact_at(&mut bytes, HEADER_BYTES as u64)?;
        let mut entries = Entries::default();
        for (index, entry) in bytes.as_chunks::<ENTRY_BYTES>().0.iter().enumerate() {
            let word = |position: usize| u64::from_ne_bytes(entry.as_chunks().0[position]);
            let Ok(owner @ 1..) = u32::try_from(word(0)) else { continue };
            let kind = word(1);
            if kind == HANDSHAKE {
                entries.handshakes.push(Handshake { process: owner, executable_inode: word(2) });
            } else if kind != SILENT_TIMER && (1..NEVER_NS).contains(&word(DEADLINE_WORD)) {
                let at = Duration::from_nanos(word(DEADLINE_WORD));
                let deadline = Deadline { at, is_wall: word(DEADLINE_WORD + 1) != 0 };
                let interval = Duration::from_nanos(word(INTERVAL_WORD));
                entries.timers.push(Timer { index, owner, deadline, is_alarm: kind == ALARM, interval });
            }
        }
        Ok(entries)
    }
}

fn encode(time: Duration) -> [u8; WORD_BYTES] {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX).to_ne_bytes()
}
