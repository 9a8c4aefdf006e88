//! The note, a file that lists the records and markers that may be visible although they are not durable.
//!
//! No later flush writes a name change whose directory flush has failed, and a new process cannot see which
//! changes those were. Recovery therefore follows one rule:
//!
//! > The store lists a file in the note before it changes that file, and keeps it listed until a directory flush
//! > has covered the change. An open writes each listed file again, or every file if there is no note. A listed
//! > record that it cannot read stays listed, and gets no new marker.
//!
//! The note is never flushed. It survives a process crash in the page cache, and after a power failure everything
//! visible is durable, so any content is then correct. Earlier releases remove it as a temporary file.

use super::claim::Listing;
use super::name::{FileName, NOTE_TEMPORARY, note_path};
use super::open::read_file;
use crate::host::Host;
use crate::host::disk::{DiskError, DiskPath, FileHandle};
use crate::host::observe::RecordName;
use crate::identity::to_hex;
use std::collections::BTreeSet;

/// A file that the note can list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Listed {
    Record(RecordName),
    Marker(RecordName),
}

/// The length of a line: the name of a marker and a line feed. Shorter names are padded with spaces.
const LINE_BYTES: usize = 43;

/// The note of an open store.
#[derive(Clone, Debug, Default)]
pub(super) struct Note {
    file: Option<FileHandle>,
    /// A file keeps its line for as long as it is listed, so that an interrupted write cannot lose it.
    lines: Vec<Option<Listed>>,
    has_failed_write: bool,
}

impl Note {
    /// The files that the directory's notes list. `None` if there is no note, or one is unreadable.
    pub(super) async fn read(host: &Host, root: &DiskPath, listing: &Listing) -> Option<BTreeSet<Listed>> {
        let mut listed = BTreeSet::new();
        for budget in &listing.note_budgets {
            let bytes = read_file(host, &note_path(root, *budget)).await.ok()?;
            for name in String::from_utf8_lossy(&bytes).split_whitespace() {
                match FileName::parse(name) {
                    FileName::Record(name) => _ = listed.insert(Listed::Record(name)),
                    FileName::Marker(name) => _ = listed.insert(Listed::Marker(name)),
                    FileName::Temporary(_) | FileName::Foreign => {}
                }
            }
        }
        (!listing.note_budgets.is_empty()).then_some(listed)
    }

    /// Replaces the note at `path` with one that lists `files`, and keeps it open.
    pub(super) async fn create(
        &mut self,
        host: &Host,
        path: &DiskPath,
        files: BTreeSet<Listed>,
    ) -> Result<(), DiskError> {
        let temporary = path.parent().expect("a note is in a directory").join(NOTE_TEMPORARY);
        self.file = Some(host.create(&temporary).await?);
        self.list(host, files).await?;
        host.rename(&temporary, path).await
    }

    /// Lists `files` and nothing else.
    pub(super) async fn list(&mut self, host: &Host, mut files: BTreeSet<Listed>) -> Result<(), DiskError> {
        let mut lines: Vec<_> =
            self.lines.iter().map(|line| line.filter(|file| files.remove(file))).collect();
        let mut added = files.into_iter();
        for line in lines.iter_mut().filter(|line| line.is_none()) {
            *line = added.next();
        }
        lines.extend(added.map(Some));
        if lines == self.lines && !self.has_failed_write {
            return Ok(());
        }
        let file = self.file.expect("an open store has a note");
        let written = host.write(file, 0, encode(&lines).into()).await;
        self.has_failed_write = written.is_err();
        if written.is_ok() {
            // These lines are blank in the file now, so later writes can omit them.
            lines.truncate(lines.iter().rposition(Option::is_some).map_or(0, |last| last + 1));
        }
        self.lines = lines;
        written
    }

    pub(super) fn close(&self, host: &Host) {
        if let Some(file) = self.file {
            host.close(file);
        }
    }
}

fn encode(lines: &[Option<Listed>]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(lines.len() * LINE_BYTES);
    for (index, line) in lines.iter().enumerate() {
        if let Some(Listed::Record(name) | Listed::Marker(name)) = line {
            bytes.extend_from_slice(&to_hex(&name.0));
        }
        if let Some(Listed::Marker(_)) = line {
            bytes.extend_from_slice(b".p");
        }
        bytes.resize((index + 1) * LINE_BYTES - 1, b' ');
        bytes.push(b'\n');
    }
    bytes
}
