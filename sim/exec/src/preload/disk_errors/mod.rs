//! Asks the library to fail writes or flushes, and reads what it has failed. `struct disk_errors` in
//! `preload.h` defines the layout.
//!
//! Groundhog and the library each write only their own fields, so no failure can be missed.

use super::clock::SharedClock;
use super::clock::table::{DISK_ERRORS, WORD_BYTES};
use rustix::io::Errno;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

const ORDER_WORDS: usize = 5;
const REPORT_WORDS: usize = 2;
const REPORT_OFFSET: usize = DISK_ERRORS.start + ORDER_WORDS * WORD_BYTES;

/// The values of `enum disk_call`.
#[derive(Clone, Copy)]
pub enum DiskCall {
    Write = 1,
    FileFlush,
    DirectoryFlush,
}

/// Which calls must fail.
pub struct ErrorOrder {
    pub error: Errno,
    pub call: DiskCall,
    /// Their numbers in [`ErrorReport::calls`].
    pub numbers: Range<u64>,
    /// Whether a failed flush appears in the trace, so that the simulated disk drops its pages.
    pub traces_flush: bool,
}

/// What the library has seen during this boot.
#[derive(Default)]
pub struct ErrorReport {
    /// The number of calls that were of the ordered kind.
    pub calls: u64,
    pub failures: u64,
    /// The start of the path of the latest failure.
    pub path: Vec<u8>,
}

impl SharedClock {
    /// Replaces the previous order.
    pub fn order_disk_errors(&self, order: Option<&ErrorOrder>) -> io::Result<()> {
        let words: [u64; ORDER_WORDS] = order.map_or_else(Default::default, |order| {
            let error = order.error.raw_os_error().unsigned_abs().into();
            [order.call as u64, order.numbers.start, order.numbers.end, order.traces_flush.into(), error]
        });
        self.table.file.write_all_at(words.map(u64::to_ne_bytes).as_flattened(), DISK_ERRORS.start as u64)
    }

    pub fn read_disk_errors(&self) -> io::Result<ErrorReport> {
        let mut bytes = [0; DISK_ERRORS.end - REPORT_OFFSET];
        self.table.file.read_exact_at(&mut bytes, REPORT_OFFSET as u64)?;
        let word = |index: usize| u64::from_ne_bytes(bytes.as_chunks().0[index]);
        let path = bytes[REPORT_WORDS * WORD_BYTES..].iter().copied().take_while(|byte| *byte != 0).collect();
        Ok(ErrorReport { calls: word(0), failures: word(1), path })
    }
}
