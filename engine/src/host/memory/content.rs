//! The cached and the durable bytes of an in-memory file.

use crate::host::disk::DiskErrorKind;
use bytes::{Bytes, BytesMut};
use std::ops::Range;

/// A larger file fails with `NoSpace`, so that a wild offset cannot abort the process.
const MAX_FILE_BYTES: u64 = u32::MAX as u64;

#[derive(Debug)]
pub(super) struct Content {
    pub bytes: Bytes,
    flushed: Bytes,
    /// The ranges written since the last flush.
    dirty: Vec<Range<usize>>,
    /// The shortest length that the file was given since the last flush.
    truncated_to: Option<usize>,
}

impl Content {
    pub fn durable(bytes: Bytes) -> Self {
        Self { flushed: bytes.clone(), bytes, dirty: Vec::new(), truncated_to: None }
    }

    pub fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    pub fn read_at(&self, offset: u64, length: usize) -> Bytes {
        let rest = &self.bytes[offset.min(self.len()) as usize..];
        // A slice would share the buffer and force the next write to copy it.
        Bytes::copy_from_slice(&rest[..length.min(rest.len())])
    }

    pub fn write(&mut self, offset: u64, bytes: Bytes, dsync: bool) -> Result<(), DiskErrorKind> {
        if bytes.is_empty() {
            return Ok(());
        }
        let end = checked_length(offset.saturating_add(bytes.len() as u64))?;
        let start = end - bytes.len();
        if dsync {
            self.flush_truncation();
            overwrite(&mut self.flushed, start, bytes.clone());
        } else {
            self.dirty.push(start..end);
        }
        overwrite(&mut self.bytes, start, bytes);
        Ok(())
    }

    pub fn set_len(&mut self, length: u64) -> Result<(), DiskErrorKind> {
        let length = checked_length(length)?;
        self.truncated_to = Some(length.min(self.truncated_to.unwrap_or(length)));
        resize(&mut self.bytes, length);
        Ok(())
    }

    fn flush_truncation(&mut self) {
        if let Some(length) = self.truncated_to.take() {
            self.flushed.truncate(length);
        }
    }

    pub fn flush(&mut self) {
        self.flush_truncation();
        let length = self.bytes.len();
        for range in std::mem::take(&mut self.dirty).into_iter().filter(|range| range.start < length) {
            overwrite(&mut self.flushed, range.start, self.bytes.slice(range.start..range.end.min(length)));
        }
        resize(&mut self.flushed, length);
    }

    pub fn lose_power(&mut self) {
        *self = Self::durable(self.flushed.clone());
    }
}

fn checked_length(length: u64) -> Result<usize, DiskErrorKind> {
    if length <= MAX_FILE_BYTES { Ok(length as usize) } else { Err(DiskErrorKind::NoSpace) }
}

fn resize(target: &mut Bytes, length: usize) {
    if length > target.len() {
        overwrite(target, length, Bytes::new());
    } else {
        target.truncate(length);
    }
}

/// Copies `target` only if its buffer is shared.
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
