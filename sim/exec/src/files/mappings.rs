//! Finds writes through shared memory mappings, which make no system call.
//!
//! Each time that the program answers a request, every mapped file is compared with the contents that the
//! trace implies. A difference becomes one unflushed write on the simulated disk.

use super::directory::{Directory, FileId, real_path};
use super::operation::{Operation, UNNAMED};
use super::real_file;
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::world::disk::{DENSE_BYTES_MAX, FileBytes};
use std::ops::Range;
use std::path::Path;

/// Changes are rounded to pages, so that their size does not depend on random bytes such as salts.
const PAGE_BYTES: usize = 4_096;

/// What has happened to a file since it was first mapped.
#[derive(Default)]
struct MappedFile {
    is_changed: bool,
    is_flushed: bool,
}

/// The files of which one boot has made a writable shared mapping.
#[derive(Default)]
pub struct Mappings {
    files: SortedMap<FileId, MappedFile>,
}

impl Mappings {
    pub fn add(&mut self, file: FileId) {
        self.files.entry(file).or_default();
    }

    pub fn note_flush(&mut self, file: FileId) {
        if let Some(mapped) = self.files.get_mut(&file) {
            mapped.is_flushed = true;
        }
    }

    /// Returns unflushed writes for each mapped file below `root` that differs from `expected`. Fails if a
    /// file was both changed through its mapping and flushed. The trace does not show which came first, so it
    /// is unknown whether the change is durable.
    pub fn changes(&mut self, root: &Path, expected: &Directory) -> Result<Vec<Operation>, String> {
        let mut writes = Vec::new();
        for (file, MappedFile { is_changed, is_flushed }) in self.files.iter_mut() {
            // Skip files without a name, including those opened with `O_TMPFILE`.
            let Some(path) = expected.name(*file).filter(|path| !path.starts_with(UNNAMED)) else { continue };
            // The program may have removed the file after its answer. The trace will show that next.
            let actual = real_file::read(&real_path(root, path)).unwrap_or_default();
            for range in expected.file(path).map(|old| changed_ranges(old, &actual)).unwrap_or_default() {
                *is_changed = true;
                writes.push(Operation::Write {
                    path: path.to_owned(),
                    offset: range.start as u64,
                    bytes: actual.read(range),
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

/// The ranges to write. In a sparse file each differing page is its own, because a hole may be in between.
fn changed_ranges(old: &FileBytes, new: &FileBytes) -> Vec<Range<usize>> {
    if old.len().max(new.len()) <= DENSE_BYTES_MAX {
        return Vec::from_iter(changed_pages(&old.to_bytes(), &new.to_bytes()));
    }
    let length = old.len().min(new.len());
    let extents = [old, new].into_iter().flat_map(|file| file.extents(0..length));
    let offsets: SortedSet<usize> =
        extents.flat_map(|(start, data)| (start..start + data.len()).step_by(PAGE_BYTES)).collect();
    let pages = offsets.into_iter().map(|offset| offset..length.min(offset + PAGE_BYTES));
    pages.filter(|page| old.read(page.clone()) != new.read(page.clone())).collect()
}

/// The bytes from the first differing page to the last, within the length that both versions have.
fn changed_pages(old: &[u8], new: &[u8]) -> Option<Range<usize>> {
    let length = old.len().min(new.len());
    let pages = || old[..length].chunks(PAGE_BYTES).zip(new[..length].chunks(PAGE_BYTES));
    let first = pages().position(|(old, new)| old != new)?;
    let last = pages().rposition(|(old, new)| old != new)?;
    Some(first * PAGE_BYTES..length.min((last + 1) * PAGE_BYTES))
}
