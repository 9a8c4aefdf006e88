//! The content of an in-memory file, in two versions: what reads see, and what survives a power failure.
//!
//! Writes change the cached version and record their ranges. A flush copies those ranges to the durable
//! version, and a power failure replaces the cached version with the durable one.

use crate::host::disk::DiskErrorKind;
use bytes::{Bytes, BytesMut};
use std::ops::Range;

/// A larger file fails with `NoSpace`, so that a wild offset cannot abort the process.
const MAX_FILE_BYTES: u64 = u32::MAX as u64;

#[derive(Debug)]
pub(super) struct Content {
    /// What reads see.
    pub cached: Bytes,
    /// What survives a power failure.
    durable: Bytes,
    /// The ranges written since the last flush.
    dirty_ranges: Vec<Range<usize>>,
    /// The shortest length that the file was given since the last flush.
    truncated_to: Option<usize>,
}

impl Content {
    /// A file whose `bytes` are already durable.
    pub fn durable(bytes: Bytes) -> Self {
        Self { durable: bytes.clone(), cached: bytes, dirty_ranges: Vec::new(), truncated_to: None }
    }

    pub fn len(&self) -> u64 {
        self.cached.len() as u64
    }

    pub fn read_at(&self, offset: u64, length: usize) -> Bytes {
        let rest = &self.cached[offset.min(self.len()) as usize..];
        // A slice would share the buffer and force the next write to copy it.
        Bytes::copy_from_slice(&rest[..length.min(rest.len())])
    }

    /// Writes `bytes` at `offset`. With `dsync` (`O_DSYNC`), this write and any pending truncation are
    /// durable immediately, but earlier writes are not.
    pub fn write(&mut self, offset: u64, bytes: Bytes, dsync: bool) -> Result<(), DiskErrorKind> {
        if bytes.is_empty() {
            return Ok(());
        }
        let end = checked_length(offset.saturating_add(bytes.len() as u64))?;
        let start = end - bytes.len();
        if dsync {
            self.flush_truncation();
            overwrite(&mut self.durable, start, bytes.clone());
        } else {
            self.dirty_ranges.push(start..end);
        }
        overwrite(&mut self.cached, start, bytes);
        Ok(())
    }

    pub fn set_len(&mut self, length: u64) -> Result<(), DiskErrorKind> {
        let length = checked_length(length)?;
        let shortest_so_far = self.truncated_to.unwrap_or(length);
        self.truncated_to = Some(shortest_so_far.min(length));
        resize(&mut self.cached, length);
        Ok(())
    }

    /// Applies the pending truncation to the durable version, so that the discarded bytes cannot reappear.
    fn flush_truncation(&mut self) {
        if let Some(length) = self.truncated_to.take() {
            self.durable.truncate(length);
        }
    }

    pub fn flush(&mut self) {
        self.flush_truncation();
        let length = self.cached.len();
        for range in std::mem::take(&mut self.dirty_ranges) {
            // A later truncation may have cut off all or part of the range.
            if range.start < length {
                let written = self.cached.slice(range.start..range.end.min(length));
                overwrite(&mut self.durable, range.start, written);
            }
        }
        resize(&mut self.durable, length);
    }

    pub fn lose_power(&mut self) {
        *self = Self::durable(self.durable.clone());
    }
}

fn checked_length(length: u64) -> Result<usize, DiskErrorKind> {
    if length <= MAX_FILE_BYTES { Ok(length as usize) } else { Err(DiskErrorKind::NoSpace) }
}

/// Truncates `target`, or extends it with zeros.
fn resize(target: &mut Bytes, length: usize) {
    if length > target.len() {
        // An empty write at the new end fills the gap with zeros.
        overwrite(target, length, Bytes::new());
    } else {
        target.truncate(length);
    }
}

/// Writes `bytes` into `target` at `start`, and fills any gap with zeros. Copies `target` only if its buffer
/// is shared.
fn overwrite(target: &mut Bytes, start: usize, bytes: Bytes) {
    let end = start + bytes.len();
    if start == 0 && end >= target.len() {
        *target = bytes;
        return;
    }
    let mut buffer = BytesMut::from(std::mem::take(target));
    buffer.resize(buffer.len().max(end), 0);
    buffer[start..end].copy_from_slice(&bytes);
    *target = buffer.freeze();
}
