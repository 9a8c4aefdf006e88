//! Fills a new node's store with peer records as other releases could have left them.
//!
//! This implements the key `guard.inherited_peers`. The records include several spellings of one peer,
//! truncated values and unknown versions, which the guard must merge, quarantine or block when it first
//! opens. With `guard.reopens`, some files are also damaged, lost, misfiled or as long as a journal can import.

use super::format::{LEASE_KEY, storage_keys};
use super::{Config, edge_calls};
use bytes::Bytes;
use groundhog_core::program::Peer;
use groundhog_core::units::NodeId;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath, OpenOptions};
use groundhog_engine::host::observe::BatchNumber;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{record_name, record_path};
use groundhog_engine::store::{FileStore, Put, Record, StoreConfig};
use groundhog_engine::streams::key::Table;

/// The upper bound on the sequence in an inherited record. It is small enough to be encoded as one byte.
pub(super) const MAX_SEQUENCE: u64 = 20;

/// The most bytes of storage key and value that a record in a journal can have.
const MAX_JOURNAL_RECORD_BYTES: usize = 216;

/// With `guard.reopens`, the file of every Nth record of a peer is damaged.
const DAMAGED_EVERY: usize = 4;

/// Generates a record's version, regime and highest sequence, or no record.
pub(super) fn generate_value(random: u64) -> Option<Bytes> {
    const CHOICES: u64 = 32;
    const LEGACY: u8 = 0;
    const CURRENT: u8 = 1;
    const UNPROVEN: u8 = 0;
    const DURABLE: u8 = 1;
    const MIGRATING: u8 = 2;
    // Neither a version nor a regime.
    const UNKNOWN: u8 = 9;
    // The remainder selects the kind of record, and the quotient its highest sequence.
    let highest = (random / CHOICES % (MAX_SEQUENCE + 1)) as u8;
    let value = match random % CHOICES {
        0..10 => vec![CURRENT, UNPROVEN, highest],
        10..16 => vec![CURRENT, DURABLE, highest],
        16..18 => vec![CURRENT, MIGRATING, highest],
        18..20 => vec![LEGACY, UNPROVEN, highest],
        // A truncated value.
        20..22 => vec![CURRENT, UNPROVEN],
        22 => vec![UNKNOWN, UNPROVEN, highest],
        23 => vec![CURRENT, UNKNOWN, highest],
        _ => return None,
    };
    Some(value.into())
}

/// Writes the records before the guard first opens. An error is the reason with which the node exits; see
/// [`Peer::exit_and_restart`].
pub(super) async fn write_records(node: &Peer, config: &Config) -> Result<(), &'static str> {
    // These are the first `inherited_peers` nodes, except the node itself.
    let peers = (0..config.inherited_peers).map(NodeId).filter(|peer| config.inherits(node.id(), *peer));
    // One key for each spelling of each peer's name.
    let keys = peers.flat_map(|peer| storage_keys(node.account_of(peer)));
    let mut records = Vec::new();
    for (index, storage_key) in (0..).zip(keys) {
        if let Some(value) = generate_value(node.random(index)) {
            records.push(Record { storage_key, value });
        }
    }
    let mut to_damage = Vec::new();
    if config.reopens == 1 {
        to_damage.extend(records.iter().skip(1).step_by(DAMAGED_EVERY).cloned());
        if let Some(Record { storage_key, value }) = records.first_mut() {
            let mut padded = value.to_vec();
            padded.resize(MAX_JOURNAL_RECORD_BYTES - storage_key.len(), 0);
            *value = padded.into();
        }
    }
    if config.makes_edge_calls(node.id()) {
        records.extend(edge_calls::inherited_records(node));
    }
    write_files(node.host(), records).await?;
    for (index, record) in to_damage.iter().enumerate() {
        damage(node.host(), record, index).await.map_err(|_| "not-durable")?;
    }
    Ok(())
}

/// Writes a store of files, unless there are no records.
pub(super) async fn write_files(host: &Host, records: Vec<Record>) -> Result<(), &'static str> {
    let to_put = |record: Record| {
        // The records for edge calls include the node's own lease. All others are peer records.
        let table = if *record.storage_key == *LEASE_KEY { Table::Sender } else { Table::Receiver };
        Put { name: record_name(&record.storage_key), table, record }
    };
    let puts: Vec<Put> = records.into_iter().map(to_put).collect();
    if puts.is_empty() {
        return Ok(());
    }
    let opened = FileStore::open(host, DiskPath::new(DATA_DIRECTORY), StoreConfig::default()).await;
    let (mut store, _) = opened.map_err(|error| error.id())?;
    store.write_batch(store.next_batch(), &puts, &[]).await.map_err(|_| "not-durable")?;
    // This creates the marker file beside each new record.
    store.finish_batch().await;
    store.close();
    Ok(())
}

/// Damages a record's file in the way that `index` selects.
async fn damage(host: &Host, record: &Record, index: usize) -> Result<(), DiskError> {
    let root = DiskPath::new(DATA_DIRECTORY);
    let path = record_path(&root, record_name(&record.storage_key));
    let (offset, bytes) = match index % 3 {
        // This leaves its storage key legible.
        0 => (frame::length(record) - 1, Bytes::from_static(&[u8::MAX])),
        // This leaves only its marker.
        1 => {
            host.remove(&path).await?;
            return host.flush_directory(&root).await;
        }
        // This makes it an intact record of another key.
        _ => {
            let storage_key = record.storage_key.to_ascii_uppercase().into();
            (0, frame::encode(BatchNumber(1), BatchNumber(0), &Record { storage_key, ..record.clone() }))
        }
    };
    let file = host.open_with(&path, OpenOptions::new()).await?;
    let mut written = host.write(file, offset, bytes).await;
    if written.is_ok() {
        written = host.flush(file).await;
    }
    host.close(file);
    written
}
