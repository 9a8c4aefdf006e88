//! Reports the state of each record in a guard's store, without opening the store. This serves the
//! `groundhog store` commands.
//!
//! A store holds one record for each peer, and the node's own lease under the key `OWN_KEY`.

use super::record::{self, OWN_KEY, Row, SEMANTICS};
use super::regime::Regime;
use crate::bugs::Bugs;
use crate::host::observe::RecordName;
use crate::identity::Did;
use crate::store::inspect::StoreContents;
use crate::store::name::record_name;
use crate::store::{BadReason, Record};
use crate::units::{Sequence, WallMs};

/// What a usable record holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Content {
    /// The last sequence that this node may have issued.
    Lease(u64),
    /// A peer's kind of counter, its highest accepted sequence, and a bound on the timestamps of its messages.
    Peer(Regime, Sequence, WallMs),
}

crate::named! {
    /// Why a guard cannot use a record.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[non_exhaustive]
    pub enum Defect {
        /// The store cannot read it. Its id is that of the wrapped reason.
        #[error(transparent)]
        Store(BadReason) => BadReason::id,
        /// The file is intact, but its value does not decode.
        #[error("malformed: its value cannot be decoded")]
        Malformed = "malformed",
        /// It was written before records had versions.
        #[error("legacy: its sequence cannot be trusted")]
        Legacy = "legacy",
        /// It has an unknown key, version or regime.
        #[error("unsupported: it was written by another release")]
        Unsupported = "unsupported",
    }
}

/// The result of inspecting one record.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Inspected {
    /// Its name.
    pub record: RecordName,
    /// Whether it is this node's lease.
    pub is_lease: bool,
    /// Its peer, if its key can be recovered.
    pub peer: Option<Did>,
    /// Its content, or why a guard cannot use it.
    pub finding: Result<Content, Defect>,
}

/// Whether any record identifies the store as a guard's.
pub fn is_guard_store(contents: &StoreContents) -> bool {
    inspect(contents).iter().any(|record| record.is_lease || record.peer.is_some())
}

/// Interprets every record of a store as the current release does. The result is sorted by name.
pub fn inspect(contents: &StoreContents) -> Vec<Inspected> {
    let lease_name = record_name(OWN_KEY);
    let describe = |record, key: Option<&str>, finding| Inspected {
        record,
        is_lease: record == lease_name,
        peer: key.and_then(record::filed_for),
        finding,
    };
    let mut records = Vec::new();
    for stored in &contents.scan.records {
        records.push(describe(stored.name, Some(&stored.record.storage_key), decode_content(&stored.record)));
    }
    // These are the records that the store itself could not read.
    for bad in &contents.scan.bad {
        // A misfiled record is stored under the name of another key. The key inside it therefore does not
        // identify the peer whose record it overwrote.
        let key = if bad.reason == BadReason::Misfiled { None } else { bad.storage_key.as_deref() };
        records.push(describe(bad.name, key, Err(Defect::Store(bad.reason))));
    }
    records.sort_by_key(|inspected| inspected.record);
    records
}

/// Decodes an intact record as the lease or as a peer's record, depending on its key.
fn decode_content(Record { storage_key, value }: &Record) -> Result<Content, Defect> {
    let row = record::decode(value, SEMANTICS, Bugs::NONE);
    if &**storage_key == OWN_KEY {
        // `decode_own` decodes the lease, but gives no reason for a failure. Every record starts with its
        // version, so `row`, although decoded as a peer's record, shows whether the version is unknown.
        let defect = if row == Some(Row::Unsupported) { Defect::Unsupported } else { Defect::Malformed };
        return record::decode_own(value, SEMANTICS).map(Content::Lease).ok_or(defect);
    }
    let is_peer_key = record::filed_for(storage_key).is_some();
    if !is_peer_key {
        return Err(Defect::Unsupported);
    }
    match row.ok_or(Defect::Malformed)? {
        Row::Current { regime, highest, stamped_before } => {
            Ok(Content::Peer(regime, highest, stamped_before))
        }
        Row::Earlier => Err(Defect::Legacy),
        Row::Unsupported => Err(Defect::Unsupported),
    }
}
