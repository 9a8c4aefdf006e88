//! The bytes of one file, in a form that stores no holes if the file is large.
//!
//! Databases preallocate files that are far larger than the data in them. A journal is mostly blank, and every
//! node of a run has one, so its blank end is not stored either. Equal contents compare equal in any form.

use crate::ledger::effects::JournalFile;
use crate::ledger::effects::journal::{BLANK, BLANK_BLOCK, BLOCK_BYTES, hash_of_blocks};
use crate::sorted::SortedMap;
use bytes::{Bytes, BytesMut};
use std::ops::Range;
use std::sync::Arc;

/// The greatest length of a file that is stored in one buffer.
pub const DENSE_BYTES_MAX: usize = 32 << 20;

/// A shorter blank end is not worth its own form.
const MIN_PADDING_BYTES: usize = 16 << 10;

const PAGE_BYTES: usize = 4_096;

type Page = [u8; PAGE_BYTES];

const ZERO_PAGE: Page = [0; PAGE_BYTES];

#[derive(Clone, Debug)]
pub enum FileBytes {
    Dense(Bytes),
    /// A file that could be dense. Its head is whole blocks.
    Padded(Box<JournalFile>),
    /// Any file that is longer than [`DENSE_BYTES_MAX`].
    Sparse(Box<SparseBytes>),
}

impl PartialEq for FileBytes {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Dense(left), Self::Dense(right)) => left == right,
            (Self::Sparse(left), Self::Sparse(right)) => left == right,
            (Self::Padded(left), Self::Padded(right)) if left.hash != right.hash => false,
            _ => self.len() == other.len() && self.to_bytes() == other.to_bytes(),
        }
    }
}

impl Eq for FileBytes {}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SparseBytes {
    length: usize,
    /// The pages that are not all zeros, by offset. The bytes beyond `length` are zeros.
    pages: SortedMap<usize, Arc<Page>>,
}

impl SparseBytes {
    fn write(&mut self, mut offset: usize, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let start = offset % PAGE_BYTES;
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE_BYTES - start));
            let page = self.pages.entry(offset - start).or_insert_with(|| Arc::new(ZERO_PAGE));
            Arc::make_mut(page)[start..start + part.len()].copy_from_slice(part);
            if **page == ZERO_PAGE {
                self.pages.remove(&(offset - start));
            }
            offset += part.len();
            bytes = rest;
        }
    }

    /// The parts of the pages within `range`, each with its offset.
    fn extents(&self, range: Range<usize>) -> impl Iterator<Item = (usize, &[u8])> {
        let Range { start, end } = range;
        self.pages.range(start - start % PAGE_BYTES..end).map(move |(offset, page)| {
            let first = start.max(*offset);
            (first, &page[first - offset..PAGE_BYTES.min(end - offset)])
        })
    }

    fn shorten(&mut self, length: usize) {
        self.write(length, &ZERO_PAGE[..length.next_multiple_of(PAGE_BYTES) - length]);
        self.pages.retain(|offset, _| *offset < length);
        self.length = length;
    }
}

impl Default for FileBytes {
    fn default() -> Self {
        Self::Dense(Bytes::new())
    }
}

impl From<Bytes> for FileBytes {
    #[inline]
    fn from(bytes: Bytes) -> Self {
        let length = bytes.len();
        if length > DENSE_BYTES_MAX {
            return Self::sparse(&bytes, length);
        }
        let blank_blocks = bytes.rchunks(BLOCK_BYTES).take_while(|block| **block == BLANK_BLOCK).count();
        let padding_bytes = blank_blocks * BLOCK_BYTES;
        if padding_bytes < MIN_PADDING_BYTES || !length.is_multiple_of(BLOCK_BYTES) {
            return Self::Dense(bytes);
        }
        let head = Bytes::copy_from_slice(&bytes[..length - padding_bytes]);
        Self::Padded(Box::new(JournalFile::new(head, length)))
    }
}

impl FileBytes {
    /// A file of this length that starts with `prefix`.
    fn sparse(prefix: &[u8], length: usize) -> Self {
        let mut sparse = SparseBytes { length, pages: SortedMap::new() };
        sparse.write(0, prefix);
        Self::Sparse(Box::new(sparse))
    }

    #[inline]
    pub fn len(&self) -> usize {
        match self {
            Self::Dense(bytes) => bytes.len(),
            Self::Padded(file) => file.length,
            Self::Sparse(sparse) => sparse.length,
        }
    }

    /// The content, without its blank end if that is not stored.
    pub fn as_journal(&self) -> JournalFile {
        match self {
            Self::Padded(file) => (**file).clone(),
            _ => JournalFile::new(self.to_bytes(), self.len()),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The whole content in one buffer, with the holes filled.
    #[inline]
    pub fn to_bytes(&self) -> Bytes {
        self.read(0..self.len())
    }

    /// Copies a range. A slice would keep the whole buffer alive and force the next write to copy it.
    #[inline]
    pub fn read(&self, range: Range<usize>) -> Bytes {
        match self {
            Self::Dense(bytes) if range.len() == bytes.len() => bytes.clone(),
            Self::Dense(bytes) => Bytes::copy_from_slice(&bytes[range]),
            Self::Padded(file) => {
                let stored = &file.head[range.start.min(file.head.len())..range.end.min(file.head.len())];
                let mut copy = vec![BLANK; range.len()];
                copy[..stored.len()].copy_from_slice(stored);
                copy.into()
            }
            Self::Sparse(sparse) => {
                let mut copy = vec![0; range.len()];
                for (offset, data) in sparse.extents(range.clone()) {
                    copy[offset - range.start..][..data.len()].copy_from_slice(data);
                }
                copy.into()
            }
        }
    }

    /// Overwrites or extends the file. A buffer is copied only if it is shared.
    pub fn write(&mut self, offset: usize, data: &[u8]) {
        self.pad(offset + data.len());
        match self {
            Self::Dense(bytes) => edit(bytes, |buffer| buffer[offset..][..data.len()].copy_from_slice(data)),
            Self::Padded(file) => edit(&mut file.head, |buffer| {
                let end = (offset + data.len()).next_multiple_of(BLOCK_BYTES);
                buffer.resize(buffer.len().max(end), BLANK);
                let replaced = hash_of_blocks(&buffer[..end], offset / BLOCK_BYTES);
                buffer[offset..][..data.len()].copy_from_slice(data);
                let written = hash_of_blocks(&buffer[..end], offset / BLOCK_BYTES);
                file.hash = file.hash.wrapping_sub(replaced).wrapping_add(written);
            }),
            Self::Sparse(sparse) => sparse.write(offset, data),
        }
    }

    /// Extends the file with zeros to `min_length`.
    #[inline]
    pub fn pad(&mut self, min_length: usize) {
        if min_length <= self.len() {
            return;
        }
        match self {
            Self::Dense(bytes) if min_length <= DENSE_BYTES_MAX => {
                edit(bytes, |buffer| buffer.resize(min_length, 0));
            }
            Self::Dense(bytes) => *self = Self::sparse(bytes, min_length),
            Self::Padded(_) => {
                *self = Self::Dense(self.to_bytes());
                self.pad(min_length);
            }
            Self::Sparse(sparse) => sparse.length = min_length,
        }
    }

    /// Truncates the file to `max_length`, and frees its buffer if nothing is left.
    #[inline]
    pub fn shorten(&mut self, max_length: usize) {
        match self {
            _ if max_length == 0 => *self = Self::default(),
            Self::Dense(bytes) => bytes.truncate(max_length),
            _ if max_length >= self.len() => {}
            Self::Sparse(sparse) if max_length > DENSE_BYTES_MAX => sparse.shorten(max_length),
            _ => *self = Self::Dense(self.read(0..max_length)),
        }
    }

    #[inline]
    pub fn resize(&mut self, length: usize) {
        self.shorten(length);
        self.pad(length);
    }

    /// Bytes that are equal if the contents are, to compare or hash. Unless the file is sparse, they are its content.
    #[inline]
    pub fn comparable(&self) -> Bytes {
        match self {
            Self::Dense(_) | Self::Padded(_) => self.to_bytes(),
            Self::Sparse(sparse) => {
                // The prefix makes the result too long for an effect to keep it as the file's content.
                let mut encoded = vec![0; super::history::MAX_KEPT_BYTES];
                encoded.extend((sparse.length as u64).to_le_bytes());
                for (offset, page) in &sparse.pages {
                    encoded.extend((*offset as u64).to_le_bytes());
                    encoded.extend_from_slice(&page[..]);
                }
                encoded.into()
            }
        }
    }
}

impl FileBytes {
    /// The stored parts of `range`, each with its offset. All other bytes of the file are zeros.
    pub fn extents(&self, range: Range<usize>) -> Vec<(usize, &[u8])> {
        let range = range.start..range.end.min(self.len());
        match self {
            _ if range.is_empty() => Vec::new(),
            Self::Dense(bytes) => vec![(range.start, &bytes[range])],
            Self::Padded(file) => {
                let blank = std::iter::repeat(&BLANK_BLOCK[..]);
                let blocks = file.head.chunks(BLOCK_BYTES).chain(blank);
                let parts = (0..range.end).step_by(BLOCK_BYTES).zip(blocks).skip(range.start / BLOCK_BYTES);
                parts
                    .map(|(offset, block)| {
                        let first = range.start.max(offset);
                        (first, &block[first - offset..BLOCK_BYTES.min(range.end - offset)])
                    })
                    .collect()
            }
            Self::Sparse(sparse) => sparse.extents(range).collect(),
        }
    }

    /// The number of bytes outside holes.
    pub fn stored_bytes(&self) -> usize {
        match self {
            Self::Dense(_) | Self::Padded(_) => self.len(),
            Self::Sparse(sparse) => sparse.pages.len() * PAGE_BYTES,
        }
    }
}

fn edit(bytes: &mut Bytes, change: impl FnOnce(&mut BytesMut)) {
    let mut buffer = BytesMut::from(std::mem::take(bytes));
    change(&mut buffer);
    *bytes = buffer.freeze();
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAR: usize = 1 << 30;

    #[test]
    fn a_write_across_pages_reads_back_between_zeros() {
        let mut file = FileBytes::from(Bytes::from("head"));
        file.write(FAR - 1, b"xy");
        assert_eq!(file.len(), FAR + 1);
        assert_eq!(file.read(FAR - 3..FAR + 1), "\0\0xy");
        assert_eq!(file.read(2..6), "ad\0\0");
        assert!(file.comparable().len() < 1 << 20);
    }

    #[test]
    fn a_padded_file_behaves_like_a_dense_one() {
        let bytes = Bytes::from([vec![1; 700], vec![BLANK; (64 << 10) - 700]].concat());
        let mut padded = FileBytes::from(bytes.clone());
        let mut dense = FileBytes::Dense(bytes);
        for file in [&mut padded, &mut dense] {
            file.write(2_000, b"appended");
        }
        assert_eq!(padded.as_journal().head.len(), 2_048);
        assert_eq!(padded.as_journal().hash, dense.as_journal().hash);
        assert_eq!(padded.read(1_990..3_000), dense.read(1_990..3_000));
        for length in [3_000, 70 << 10] {
            let [padded, dense] = [&padded, &dense].map(|file| {
                let mut resized = file.clone();
                resized.resize(length);
                resized
            });
            assert_eq!(padded, dense);
        }
    }

    #[test]
    fn equal_contents_are_equal_whatever_their_history() {
        let mut expected = FileBytes::from(Bytes::from("head"));
        let mut file = expected.clone();
        file.write(FAR / 2, b"erased");
        file.write(FAR / 2, &[0; 6]);
        file.write(FAR + 1, b"truncated");
        file.write(FAR + PAGE_BYTES, b"truncated");
        file.resize(FAR + 1);
        file.resize(2 * FAR);
        expected.resize(2 * FAR);
        assert_eq!(file, expected);
        file.resize(2);
        assert_eq!(file, Bytes::from("he").into());
    }
}
