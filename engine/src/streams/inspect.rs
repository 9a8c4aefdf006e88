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
    /// Its table and stream, if they can be recovered. For a misfiled record, they belong to another name.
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
    let describe = |record: RecordName, finding, spells| Inspected {
        record,
        file_bytes: file_bytes.get(&record).copied(),
        is_marked: !unmarked.contains(&record),
        finding,
        spells,
    };
    let valid = scan.records.iter().map(|StoredRecord { name, record, .. }| {
        let finding = decode_stream(*name, record);
        let spells = match &finding {
            Ok(stored) => Some((stored.table(), *stored.key())),
            Err(_) => record::parse_storage_key(&record.storage_key),
        };
        describe(*name, finding, spells)
    });
    let bad = scan.bad.iter().cloned().map(|bad| {
        let BadStream { record, why, spells } = bad.into();
        describe(record, Err(why), spells)
    });
    let mut records: Vec<Inspected> = valid.chain(bad).collect();
    records.sort_by_key(|inspected| inspected.record);
    Ok(Inspection { records, temporaries })
}
