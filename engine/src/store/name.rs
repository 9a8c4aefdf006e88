//! File names in a store's directory.
//!
//! A record's name is exactly 40 lower-case hex digits. No other file is treated as a record, and only the
//! store's own leftovers are removed.

use crate::host::disk::DiskPath;
use crate::host::observe::{BatchNumber, RecordName};
use crate::identity::signing::sha256;
use crate::identity::{from_hex, to_hex};

/// Hex digits of a record's name.
const DIGITS: usize = 40;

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
        let Some((digits, rest)) = text.split_at_checked(DIGITS) else {
            return FileName::Foreign;
        };
        let Some(name) = from_hex(digits).filter(|name| to_hex(name) == digits.as_bytes()) else {
            return FileName::Foreign;
        };
        let name = RecordName(name);
        match rest {
            "" => FileName::Record(name),
            ".p" => FileName::Marker(name),
            ".tmp" | ".p.tmp" => FileName::Temporary(name),
            _ => rest
                .strip_prefix('.')
                .and_then(|rest| rest.strip_suffix(".tmp"))
                .filter(|batch| !batch.is_empty() && batch.bytes().all(|digit| digit.is_ascii_digit()))
                .map_or(FileName::Foreign, |_| FileName::Temporary(name)),
        }
    }
}

/// Formats `name` and `suffix` on the stack, because a path is built for every record of every batch.
fn with_digits<T>(name: RecordName, suffix: &str, use_text: impl FnOnce(&str) -> T) -> T {
    let mut text = [0u8; DIGITS + 32];
    text[..DIGITS].copy_from_slice(&to_hex(&name.0));
    let length = DIGITS + suffix.len();
    text[DIGITS..length].copy_from_slice(suffix.as_bytes());
    use_text(std::str::from_utf8(&text[..length]).expect("hex digits and an ASCII suffix are UTF-8"))
}

/// Calls `look` with the record's path as text. This saves two allocations compared with [`record_path`].
pub fn with_record_path<T>(root: &DiskPath, name: RecordName, look: impl FnOnce(&str) -> T) -> T {
    with_digits(name, "", |digits| look(&root.text_of(digits)))
}

/// The record's file.
pub fn record_path(root: &DiskPath, name: RecordName) -> DiskPath {
    with_digits(name, "", |text| root.join(text))
}

/// The record's presence marker.
pub fn marker_path(root: &DiskPath, name: RecordName) -> DiskPath {
    with_digits(name, ".p", |text| root.join(text))
}

/// The temporary file that is renamed over a marker to renew it.
pub fn marker_temporary_path(root: &DiskPath, name: RecordName) -> DiskPath {
    with_digits(name, ".p.tmp", |text| root.join(text))
}

/// The temporary file for a record in `batch`. Each batch has its own, so that a write that outlives its
/// batch cannot corrupt the file of a later one.
pub fn temporary_path(root: &DiskPath, name: RecordName, batch: BatchNumber) -> DiskPath {
    with_digits(name, &format!(".{}.tmp", batch.0), |text| root.join(text))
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
