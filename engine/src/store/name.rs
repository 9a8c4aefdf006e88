//! File names in a store's directory.
//!
//! | File name | Contents |
//! |---|---|
//! | `NAME` | A record |
//! | `NAME.p` | Its presence marker, an empty file that reveals if the record is lost |
//! | `NAME.BATCH.tmp` | A new value of the record, before it is renamed into place |
//! | `NAME.p.tmp` | A new marker, before it is renamed into place |
//! | `ZEROS.BUDGET.tmp` | The note, which lists the files that may not be durable. `ZEROS` is a `NAME` of zeros. |
//! | `ZEROS.tmp` | A new note, before it is renamed into place |
//! | `forgotten.*` | The [watermark](super::Watermark), which [`FileName`] does not know |
//!
//! `NAME` is exactly 40 lower-case hex digits, and `BATCH` and `BUDGET` are decimal numbers. Any other file is
//! *foreign*: the store never treats it as a record and never removes it.

use crate::host::disk::DiskPath;
use crate::host::observe::{BatchNumber, RecordName};
use crate::identity::signing::sha256;
use crate::identity::{from_hex, to_hex};

/// The file of a [journal](super::journal). [`FileName`] knows only the files of single records.
pub const JOURNAL: &str = "records.journal";

/// The presence marker of a journal. It has the name of a record, so that earlier releases read it.
pub const JOURNAL_MARKER: &str = "f2d461f89d76d093820d7d4ec803139967acfa12";

/// Keeps earlier releases out of a directory until its first journal has a marker. It too has the name of a
/// record.
pub const JOURNAL_FENCE: &str = "b20d6cc29fb679fbbc60846dbaf533bcc5d752aa";

/// A new journal, before it is renamed into place.
pub const JOURNAL_TEMPORARY: &str = "records.journal.tmp";

/// The empty file with which 0.1.6 let a store open beyond its budget. An open removes it.
pub const EXCESS_NOTE: &str = "over-budget";

/// The temporary file of [`EXCESS_NOTE`].
pub const EXCESS_NOTE_TEMPORARY: &str = "over-budget.tmp";

/// A new note, before it is renamed into place.
pub(super) const NOTE_TEMPORARY: &str = "0000000000000000000000000000000000000000.tmp";

/// Hex digits of a record's name.
const NAME_DIGITS: usize = 40;

/// Room for the longest suffix, which is that of a temporary file with a 20-digit batch number.
const SUFFIX_MAX_BYTES: usize = 32;

/// The record name for a storage key: the first 20 bytes of its SHA-256.
pub fn record_name(storage_key: &str) -> RecordName {
    RecordName(*sha256(&[storage_key.as_bytes()]).first_chunk().expect("a hash has 32 bytes"))
}

/// The kind of file that a name in the directory denotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileName {
    /// A record.
    Record(RecordName),
    /// The presence marker of a record.
    Marker(RecordName),
    /// A temporary file left by an interrupted write.
    Temporary(RecordName),
    /// A file that does not belong to the store.
    Foreign,
}

impl FileName {
    /// Parses a file name. A name with upper-case digits is foreign.
    pub fn parse(text: &str) -> Self {
        let Some((digits, rest)) = text.split_at_checked(NAME_DIGITS) else {
            return FileName::Foreign;
        };
        // Encoding the name again gives lower-case digits, so the comparison rejects upper-case ones.
        let Some(name) = from_hex(digits).filter(|name| to_hex(name) == digits.as_bytes()) else {
            return FileName::Foreign;
        };
        let name = RecordName(name);
        match rest {
            "" => FileName::Record(name),
            ".p" => FileName::Marker(name),
            ".tmp" | ".p.tmp" => FileName::Temporary(name),
            _ if is_batch_suffix(rest) => FileName::Temporary(name),
            _ => FileName::Foreign,
        }
    }
}

/// Whether `rest`, the part of a file name after the record's name, is `.BATCH.tmp` for a decimal `BATCH`.
fn is_batch_suffix(rest: &str) -> bool {
    let batch = rest.strip_prefix('.').and_then(|rest| rest.strip_suffix(".tmp"));
    batch.is_some_and(|batch| !batch.is_empty() && batch.bytes().all(|digit| digit.is_ascii_digit()))
}

/// Calls `use_text` with `name` in hex, followed by `suffix`. The text is built on the stack, because a path
/// is built for every record of every batch.
fn with_hex_name<T>(name: RecordName, suffix: &str, use_text: impl FnOnce(&str) -> T) -> T {
    let mut text = [0u8; NAME_DIGITS + SUFFIX_MAX_BYTES];
    text[..NAME_DIGITS].copy_from_slice(&to_hex(&name.0));
    let length = NAME_DIGITS + suffix.len();
    text[NAME_DIGITS..length].copy_from_slice(suffix.as_bytes());
    use_text(std::str::from_utf8(&text[..length]).expect("hex digits and an ASCII suffix are UTF-8"))
}

/// Calls `use_path` with the record's path as text. This saves two allocations compared with [`record_path`].
pub fn with_record_path<T>(root: &DiskPath, name: RecordName, use_path: impl FnOnce(&str) -> T) -> T {
    with_hex_name(name, "", |digits| use_path(&root.joined_text(digits)))
}

/// The record's file.
pub fn record_path(root: &DiskPath, name: RecordName) -> DiskPath {
    with_hex_name(name, "", |text| root.join(text))
}

/// The record's presence marker.
pub fn marker_path(root: &DiskPath, name: RecordName) -> DiskPath {
    with_hex_name(name, ".p", |text| root.join(text))
}

/// The temporary file that is renamed over an existing marker. The rename makes the next directory flush
/// cover the marker, even if its old entry was never flushed.
pub(crate) fn marker_temporary_path(root: &DiskPath, name: RecordName) -> DiskPath {
    with_hex_name(name, ".p.tmp", |text| root.join(text))
}

/// The note of a store that was opened with this budget.
pub(super) fn note_path(root: &DiskPath, budget_bytes: u64) -> DiskPath {
    with_hex_name(RecordName([0; 20]), &format!(".{budget_bytes}.tmp"), |text| root.join(text))
}

/// Whether a file is a note, or a new one that is not in place yet. [`FileName`] takes both for temporary files.
pub fn is_note(file_name: &str) -> bool {
    file_name.starts_with(&NOTE_TEMPORARY[..=NAME_DIGITS])
}

/// The budget in the name of a note. `None` for any other file.
pub(super) fn note_budget(file_name: &str) -> Option<u64> {
    file_name.strip_prefix(&NOTE_TEMPORARY[..=NAME_DIGITS])?.strip_suffix(".tmp")?.parse().ok()
}

/// The temporary file for a record in `batch`. Each batch has its own, so that a write that outlives its
/// batch cannot corrupt the file of a later one.
pub(crate) fn temporary_path(root: &DiskPath, name: RecordName, batch: BatchNumber) -> DiskPath {
    with_hex_name(name, &format!(".{}.tmp", batch.0), |text| root.join(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_parse_to_their_kind() {
        let root = DiskPath::new("data");
        let name = record_name("some key");
        assert_eq!(FileName::parse(record_path(&root, name).name()), FileName::Record(name));
        assert_eq!(FileName::parse(marker_path(&root, name).name()), FileName::Marker(name));
        for root in [DiskPath::root(), root.clone(), root.join("store")] {
            with_record_path(&root, name, |text| assert_eq!(text, record_path(&root, name).as_str()));
        }
        for batch in [0, 7, u64::MAX] {
            let temporary = temporary_path(&root, name, BatchNumber(batch));
            assert_eq!(FileName::parse(temporary.name()), FileName::Temporary(name));
        }
    }

    #[test]
    fn malformed_names_are_foreign() {
        let digits = "0123456789abcdef0123456789abcdef01234567";
        let name = RecordName(from_hex(digits).expect("hex"));
        assert_eq!(FileName::parse(digits), FileName::Record(name));
        assert_eq!(FileName::parse(&format!("{digits}.tmp")), FileName::Temporary(name));
        for foreign in [
            digits.to_uppercase(),
            digits[..39].to_owned(),
            format!("{digits}8"),
            format!("{digits}.q"),
            format!("{digits}..tmp"),
            format!("{digits}.1x.tmp"),
            "g".repeat(40),
            "é".repeat(20),
            String::new(),
            ".lock".to_owned(),
        ] {
            assert_eq!(FileName::parse(&foreign), FileName::Foreign, "{foreign}");
        }
    }
}
