//! Keeps a store's note off the simulated disk in plans without the crash rule `store_note`.
//!
//! Such a plan was written for a store without a note. It aims faults at operations by their number, which also
//! decides their latency, and its disk has no room to spare. So the note's operations take no number, no time and
//! no space here, and no fault strikes them.

use bytes::Bytes;
use groundhog_engine::host::disk::{
    DirectoryEntry, DiskAnswer, DiskPath, DiskRequest, EntryKind, FileHandle,
};
use groundhog_engine::store::name::{FileName, is_note};

struct NoteFile {
    /// `None` once it has been removed or replaced.
    path: Option<DiskPath>,
    bytes: Vec<u8>,
}

/// The notes of one node. Their handles count down from the highest number, which the disk never reaches.
#[derive(Default)]
pub(crate) struct UnsimulatedNotes(Vec<NoteFile>);

const fn handle_of(index: usize) -> FileHandle {
    FileHandle(u64::MAX - index as u64)
}

impl UnsimulatedNotes {
    /// Performs a request if it concerns a note.
    pub fn perform(&mut self, request: &DiskRequest) -> Option<DiskAnswer> {
        match request {
            DiskRequest::Create { path } if is_note(path.name()) => {
                self.remove(path);
                self.0.push(NoteFile { path: Some(path.clone()), bytes: Vec::new() });
                return Some(DiskAnswer::File(handle_of(self.0.len() - 1)));
            }
            DiskRequest::Open { path } => return Some(DiskAnswer::File(handle_of(self.index_of(path)?))),
            DiskRequest::Read { file } => {
                return Some(DiskAnswer::Bytes(Bytes::copy_from_slice(&self.file(*file)?.bytes)));
            }
            // The store writes a note only from its start.
            DiskRequest::Write { file, bytes, .. } => {
                let content = &mut self.file(*file)?.bytes;
                content.resize(content.len().max(bytes.len()), 0);
                content[..bytes.len()].copy_from_slice(bytes);
            }
            DiskRequest::Rename { from, to } => {
                let index = self.index_of(from)?;
                self.remove(to);
                self.0[index].path = Some(to.clone());
            }
            DiskRequest::Remove { path } => self.remove(path)?,
            _ => return None,
        }
        Some(DiskAnswer::Done)
    }

    /// Adds the notes of `directory` to its listing. A directory without store files may have been lost and
    /// created again, so its notes are dropped instead.
    pub fn add_to_listing(&mut self, directory: &DiskPath, entries: &mut Vec<DirectoryEntry>) {
        let has_store_files = entries.iter().any(|entry| FileName::parse(&entry.name) != FileName::Foreign);
        for file in &mut self.0 {
            let is_inside = |path: &mut DiskPath| path.parent().as_ref() == Some(directory);
            if !has_store_files {
                file.path.take_if(is_inside);
            } else if let Some(path) = &mut file.path
                && is_inside(path)
            {
                let length = Some(file.bytes.len() as u64);
                entries.insert(
                    0,
                    DirectoryEntry { name: path.name().to_owned(), kind: EntryKind::File, length },
                );
            }
        }
    }

    pub fn has_handle(&mut self, handle: FileHandle) -> bool {
        self.file(handle).is_some()
    }

    fn file(&mut self, handle: FileHandle) -> Option<&mut NoteFile> {
        self.0.get_mut(usize::try_from(u64::MAX - handle.0).ok()?)
    }

    fn index_of(&self, path: &DiskPath) -> Option<usize> {
        self.0.iter().rposition(|file| file.path.as_ref() == Some(path))
    }

    fn remove(&mut self, path: &DiskPath) -> Option<()> {
        let index = self.index_of(path)?;
        self.0[index] = NoteFile { path: None, bytes: Vec::new() };
        Some(())
    }
}
