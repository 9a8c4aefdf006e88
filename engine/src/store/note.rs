//! The note, a file that lists the records and markers that may be visible although they are not durable.
//!
//! No later flush writes a name change whose directory flush has failed, and a new process cannot see which
//! changes those were. Recovery therefore follows one rule:
//!
//! > The store lists a file in the note before it changes that file, and keeps it listed until a directory flush
//! > has covered the change. An open writes each listed file again, or every file if there is no valid note. A listed
//! > record that it cannot read stays listed, and gets no new marker.
//!
//! The note is never flushed. It survives a process crash in the page cache, and after a power failure everything
//! visible is durable, so any list is then correct. Earlier releases remove it as a temporary file.

use super::claim::Listing;
use super::name::{FileName, NOTE_TEMPORARY, note_path};
use crate::host::Host;
use crate::host::disk::{DiskError, DiskPath};
use crate::host::observe::RecordName;
use crate::host::owned::OwnedHandle;
use crate::identity::to_hex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// What one line of the note lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Listed {
    Record(RecordName),
    Marker(RecordName),
    /// The records and markers of this name and all higher ones. 0.1.7 takes the line for damage, which is safe.
    From(RecordName),
}

/// The length of a line. It divides a sector, so that no crash tears a line.
const LINE_BYTES: usize = 64;

/// A line is blank, or has a file name padded to this length, its CRC-32 in hex, and a line feed.
const NAME_BYTES: usize = LINE_BYTES - 9;

/// A note with at most this many lines takes one block on any disk.
const LINES_PER_SECTOR: usize = 8;

/// The note of an open store.
#[derive(Clone, Debug, Default)]
pub(super) struct Note {
    file: Option<Arc<OwnedHandle>>,
    /// A file keeps its line for as long as it is listed, so that an interrupted write cannot lose it.
    lines: Vec<Option<Listed>>,
    has_failed_write: bool,
    /// The most lines that were ever written. The file never shrinks.
    most_lines: usize,
}

impl Note {
    /// The files that the directory's notes list. `None` if there is no note, or one is unreadable or damaged.
    pub(super) async fn read(host: &Host, root: &DiskPath, listing: &Listing) -> Option<BTreeSet<Listed>> {
        let mut listed = BTreeSet::new();
        for budget in &listing.note_budgets {
            let bytes = host.read_file(&note_path(root, *budget)).await.ok()?;
            // A power failure can leave zeros.
            let is_blank = |line: &&[u8]| line.iter().all(|byte| matches!(byte, 0 | b' ' | b'\n'));
            for line in bytes.chunks(LINE_BYTES).filter(|line| !is_blank(line)) {
                listed.insert(decode(line)?);
            }
        }
        (!listing.note_budgets.is_empty()).then_some(listed)
    }

    /// Lists `files` and nothing else. If the note is not open yet, it replaces the store's note with this budget.
    pub(super) async fn list(
        &mut self,
        host: &Host,
        root: &DiskPath,
        budget: u64,
        files: BTreeSet<Listed>,
    ) -> Result<(), DiskError> {
        if self.is_open() {
            return self.write(host, files).await;
        }
        let temporary = root.join(NOTE_TEMPORARY);
        let file = Arc::new(host.own(host.create(&temporary).await?));
        let mut note = Self { file: Some(file), ..Self::default() };
        note.write(host, files).await?;
        host.rename(&temporary, &note_path(root, budget)).await?;
        *self = note;
        Ok(())
    }

    pub(super) const fn is_open(&self) -> bool {
        self.file.is_some()
    }

    /// Whether a new note could take less space. One that is not open is from an earlier boot, and has any length.
    pub(super) const fn may_waste_space(&self) -> bool {
        !self.is_open() || self.most_lines > LINES_PER_SECTOR
    }

    async fn write(&mut self, host: &Host, mut files: BTreeSet<Listed>) -> Result<(), DiskError> {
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
        let file = self.file.as_ref().expect("the note is open").handle;
        let bytes: Vec<u8> = lines.iter().flat_map(|line| encode(*line)).collect();
        self.most_lines = self.most_lines.max(lines.len());
        let written = host.write(file, 0, bytes.into()).await;
        self.has_failed_write = written.is_err();
        if written.is_ok() {
            // These lines are blank in the file now, so later writes can omit them.
            lines.truncate(lines.iter().rposition(Option::is_some).map_or(0, |last| last + 1));
        }
        self.lines = lines;
        written
    }

    pub(super) fn close(&self) {
        if let Some(file) = &self.file {
            file.close();
        }
    }
}

fn encode(file: Option<Listed>) -> [u8; LINE_BYTES] {
    let mut line = [b' '; LINE_BYTES];
    line[LINE_BYTES - 1] = b'\n';
    let (name, suffix) = match file {
        None => return line,
        Some(Listed::Record(name)) => (name, ""),
        Some(Listed::Marker(name)) => (name, ".p"),
        Some(Listed::From(name)) => (name, "+"),
    };
    let digits = to_hex(&name.0);
    line[..digits.len()].copy_from_slice(&digits);
    line[digits.len()..][..suffix.len()].copy_from_slice(suffix.as_bytes());
    let checksum = format!("{:08x}", crc32fast::hash(&line[..NAME_BYTES]));
    line[NAME_BYTES..LINE_BYTES - 1].copy_from_slice(checksum.as_bytes());
    line
}

fn decode(line: &[u8]) -> Option<Listed> {
    let text = std::str::from_utf8(line.get(..NAME_BYTES)?).ok()?.trim_end();
    let file = match FileName::parse(text.trim_end_matches('+')) {
        FileName::Record(name) if text.ends_with('+') => Listed::From(name),
        FileName::Record(name) => Listed::Record(name),
        FileName::Marker(name) => Listed::Marker(name),
        FileName::Temporary(_) | FileName::Foreign => return None,
    };
    (encode(Some(file)) == line).then_some(file)
}
