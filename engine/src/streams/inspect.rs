//! Reports the state of each record in a streams store, without opening the store.

use super::key::{StreamKey, Table};
use super::record::{self, Stored};
use super::tables::{BadStream, Unrestorable, decode_stream};
use crate::host::Host;
use crate::host::disk::DiskPath;
use crate::host::observe::RecordName;
use crate::store::inspect::{StoreContents, read_contents};
use crate::store::{OpenError, StoredRecord};

/// The result of inspecting one record.
#[derive(Clone, Debug)]
pub struct Inspected {
    /// Its name.
    pub record: RecordName,
    /// Length of its file in bytes; `None` if the file is missing.
    pub file_bytes: Option<u64>,
    /// Whether it has a presence marker. An open creates missing markers.
    pub is_marked: bool,
    /// Its contents, or why it cannot be restored.
    pub finding: Result<Stored, Unrestorable>,
    /// The table and stream that the record itself names, if they can be recovered. For a record that is in
    /// the wrong file, they are not those that the file's name was derived from.
    pub spells: Option<(Table, StreamKey)>,
}

/// The result of inspecting a store.
#[derive(Clone, Debug)]
pub struct Inspection {
    /// Every record, sorted by name.
    pub records: Vec<Inspected>,
    /// Number of temporary files left by interrupted writes. The next open removes them.
    pub temporaries: usize,
}

/// Inspects the streams store in `root` without changing it.
///
/// # Errors
/// [`OpenError`]; `Locked` if a node has the store open, `RootMissing` if the directory does not exist.
pub async fn inspect(host: &Host, root: &DiskPath) -> Result<Inspection, OpenError> {
    let StoreContents { scan, file_bytes, unmarked, temporaries } = read_contents(host, root).await?;
    let describe = |record: RecordName, finding, table_and_stream| Inspected {
        record,
        file_bytes: file_bytes.get(&record).copied(),
        is_marked: !unmarked.contains(&record),
        finding,
        spells: table_and_stream,
    };
    // A file that the store could read may still hold a value that is not a valid record.
    let readable = scan.records.iter().map(|StoredRecord { name, record, .. }| {
        let finding = decode_stream(*name, record);
        let table_and_stream = match &finding {
            Ok(stored) => Some((stored.table(), *stored.key())),
            Err(_) => record::parse_storage_key(&record.storage_key),
        };
        describe(*name, finding, table_and_stream)
    });
    let damaged_or_missing = scan.bad.iter().cloned().map(|bad| {
        let BadStream { record, why, spells: table_and_stream } = bad.into();
        describe(record, Err(why), table_and_stream)
    });
    let mut records: Vec<Inspected> = readable.chain(damaged_or_missing).collect();
    records.sort_by_key(|inspected| inspected.record);
    Ok(Inspection { records, temporaries })
}
