//! Finds writes through shared memory mappings, which make no system call.

use super::directory::{Directory, Operation};
use bytes::Bytes;
use std::ops::Range;
use std::path::Path;

/// Changes are rounded to pages, so that their size does not depend on random bytes such as salts.
const PAGE_BYTES: usize = 4_096;

struct Mapping {
    path: String,
    addresses: Range<u64>,
    is_changed: bool,
    is_flushed: bool,
}

/// The writable shared mappings that one boot has made, oldest first.
#[derive(Default)]
pub struct Mappings(Vec<Mapping>);

impl Mappings {
    pub fn map(&mut self, path: String, address: u64, length: u64) {
        let addresses = address..address.saturating_add(length);
        self.0.push(Mapping { path, addresses, is_changed: false, is_flushed: false });
    }

    pub fn path_at(&self, address: u64) -> Option<String> {
        self.0
            .iter()
            .rfind(|mapping| mapping.addresses.contains(&address))
            .map(|mapping| mapping.path.clone())
    }

    /// Follows the names of mapped files and notes their flushes.
    pub fn follow(&mut self, operation: &Operation) {
        match operation {
            Operation::Flush(path) | Operation::FlushData(path) => {
                self.of(path).for_each(|mapping| mapping.is_flushed = true)
            }
            Operation::Remove(path) => self.0.retain(|mapping| mapping.path != *path),
            Operation::Rename { from, to } if from != to => {
                self.0.retain(|mapping| mapping.path != *to);
                self.of(from).for_each(|mapping| mapping.path.clone_from(to));
            }
            _ => {}
        }
    }

    fn of(&mut self, path: &str) -> impl Iterator<Item = &mut Mapping> {
        self.0.iter_mut().filter(move |mapping| mapping.path == path)
    }

    /// One unflushed write for each mapped file below `root` that differs from `expected`.
    pub fn changes(&mut self, root: &Path, expected: &Directory) -> Result<Vec<Operation>, String> {
        let mut writes = Vec::new();
        let mut compared = Vec::new();
        // A file's oldest mapping has seen every flush that the others have.
        for Mapping { path, is_changed, is_flushed, .. } in &mut self.0 {
            if compared.contains(path) {
                continue;
            }
            compared.push(path.clone());
            // The program may have removed the file after its answer. The trace will show that next.
            let actual = std::fs::read(root.join(&*path)).unwrap_or_default();
            if let Some(range) = changed_pages(expected.file(path).unwrap_or_default(), &actual) {
                *is_changed = true;
                let offset = range.start as u64;
                let bytes = Bytes::copy_from_slice(&actual[range]);
                writes.push(Operation::Write {
                    path: path.clone(),
                    offset,
                    bytes,
                    is_synchronous: false,
                    is_mapped: true,
                });
            }
            if *is_changed && *is_flushed {
                return Err(format!(
                    "the program changes {path} through mmap and also flushes it; the trace cannot show which came first"
                ));
            }
        }
        Ok(writes)
    }
}

fn changed_pages(old: &[u8], new: &[u8]) -> Option<Range<usize>> {
    let length = old.len().min(new.len());
    let pages = || old[..length].chunks(PAGE_BYTES).zip(new[..length].chunks(PAGE_BYTES));
    let first = pages().position(|(old, new)| old != new)?;
    let last = pages().rposition(|(old, new)| old != new)?;
    Some(first * PAGE_BYTES..length.min((last + 1) * PAGE_BYTES))
}
