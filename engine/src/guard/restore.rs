//! Derives the peers and this node's counter from the records that an open has found.

use super::GuardConfig;
use super::events::{GuardEvent, Hold};
use super::peer::{MergedRecords, Peer};
use super::record::{self, Remembered, Row};
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::observe::RecordName;
use crate::reserve::Counter;
use crate::store::name::record_name;
use crate::store::{BadReason, Scan};
use crate::units::MonotonicNs;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Restores the peer whose canonical record is `name`, and reports its state.
pub(super) fn restore_peer(
    host: &Host,
    config: &GuardConfig,
    name: RecordName,
    records: MergedRecords,
    now: MonotonicNs,
) -> Peer {
    let is_quarantined = records.remembered.must_wait(config.bugs);
    let peer = Peer::restored(records, now, config);
    let hold = match (peer.is_unsupported, is_quarantined) {
        (true, _) => Hold::Unsupported,
        (false, true) => Hold::Quarantine,
        (false, false) => Hold::None,
    };
    host.report(&GuardEvent::Restored {
        record: name,
        // The DID in the storage key, which a damaged record may not reveal.
        peer: record::filed_for(&peer.storage_key),
        floor: peer.window.floor(),
        regime: peer.regime,
        hold,
    });
    if let Some(wait_ms) = peer.quarantine_left_ms(now, config) {
        tracing::debug!("quarantines the peer of record {} for {wait_ms} ms", name.short());
    }
    peer
}

/// Restores this node's sequence counter. Returns `None` if its record is unusable.
pub(super) fn restore_own_counter(
    config: &GuardConfig,
    scan: &Scan,
    lease_name: RecordName,
) -> Option<Counter> {
    if !config.bugs.has(Bug::CounterInMemory) {
        if let Some(own) = scan.records.iter().find(|record| record.name == lease_name) {
            return record::decode_own(&own.record.value, config.semantics).map(Counter::resume);
        }
        if scan.bad.iter().any(|bad| bad.name == lease_name) {
            return None;
        }
    }
    // Sequences start at 1, because 0 is not above any floor.
    Some(if config.bugs.has(Bug::FirstSequenceZero) { Counter::default() } else { Counter::resume(0) })
}

/// One record that the scan found, intact or not.
struct ScannedRecord<'a> {
    name: RecordName,
    /// The key stored in it, if that is readable and can be trusted.
    stored_key: Option<&'a Arc<str>>,
    /// `None` if the record is damaged or missing.
    value: Option<&'a [u8]>,
}

/// The intact records of a scan, followed by the bad ones.
fn scanned_records(scan: &Scan) -> impl Iterator<Item = ScannedRecord<'_>> {
    let intact = scan.records.iter().map(|stored| ScannedRecord {
        name: stored.name,
        stored_key: Some(&stored.record.storage_key),
        value: Some(&stored.record.value[..]),
    });
    let bad = scan.bad.iter().map(|bad| {
        // A misfiled record is stored under another record's name, so its key identifies the wrong peer.
        let stored_key = if bad.reason == BadReason::Misfiled { None } else { bad.storage_key.as_ref() };
        ScannedRecord { name: bad.name, stored_key, value: None }
    });
    intact.chain(bad)
}

/// The canonical key of the peer that `stored_key` names, or `None` if it names no peer.
fn canonical_key(stored_key: &Arc<str>, bugs: Bugs) -> Option<Arc<str>> {
    let did = record::filed_for(stored_key)?;
    Some(if bugs.has(Bug::KeyedBySpelling) { Arc::clone(stored_key) } else { record::peer_key(&did) })
}

/// Merges the scanned records by peer. The map's key is the name of the peer's canonical record, which may
/// not exist yet.
pub(super) fn merge_records(
    config: &GuardConfig,
    scan: &Scan,
    lease_name: RecordName,
) -> BTreeMap<RecordName, MergedRecords> {
    let mut by_peer: BTreeMap<RecordName, MergedRecords> = BTreeMap::new();
    let peer_records = scanned_records(scan).filter(|scanned| scanned.name != lease_name);
    for ScannedRecord { name, stored_key, value } in peer_records {
        let storage_key = stored_key.and_then(|key| canonical_key(key, config.bugs));
        let decoded = match value {
            None => None,
            // An intact record with an unknown kind of key was written by another release.
            Some(_) if storage_key.is_none() => Some(Row::Unsupported),
            Some(value) => record::decode(value, config.semantics, config.bugs),
        };
        // A record that reveals no peer is treated as a peer of its own, under the record's name.
        let canonical_name = storage_key.as_deref().map_or(name, record_name);
        let merged = by_peer.entry(canonical_name).or_default();
        if let Some(storage_key) = storage_key {
            merged.storage_key = storage_key;
        }
        let earlier =
            if config.bugs.has(Bug::LastRecordWins) { Remembered::default() } else { merged.remembered };
        merged.remembered = earlier.and(decoded);
        if name != canonical_name {
            merged.aliases.push(name);
        }
    }
    by_peer
}
