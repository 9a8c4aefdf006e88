//! Maps peers to the names of their records.
//!
//! A store can have several records of one peer, under different spellings of its name. The *canonical*
//! record is the one that the current release writes, and the model identifies the peer by it.

use crate::guard::format::{LEASE_KEY, canonical_key, storage_keys};
use groundhog_core::accounts::SigningAccount;
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use rustc_hash::FxHashMap;

#[derive(Clone, Copy)]
pub(super) struct KnownPeer {
    pub account: SigningAccount,
    /// Its canonical record.
    pub record: RecordName,
}

/// The names of the records that a store can hold. They are the same at every node.
pub(super) struct RecordNames {
    /// The record of a node's lease.
    pub lease: RecordName,
    /// The accounts of the network, and those of which a store can inherit records.
    pub peers: FxHashMap<Did, KnownPeer>,
    /// Maps the record of each spelling of a peer to its canonical record.
    pub canonical: FxHashMap<RecordName, RecordName>,
}

impl Default for RecordNames {
    fn default() -> Self {
        Self { lease: record_name(LEASE_KEY), peers: FxHashMap::default(), canonical: FxHashMap::default() }
    }
}

impl RecordNames {
    /// Registers the spellings of a peer, and returns its canonical record.
    pub fn add_spellings(&mut self, peer: Did) -> RecordName {
        let records: Vec<_> = storage_keys(peer).iter().map(|key| record_name(key)).collect();
        // The canonical key comes first.
        let canonical = records[0];
        self.canonical.extend(records.iter().map(|record| (*record, canonical)));
        canonical
    }

    /// The canonical record of a node, or of a sender of edge calls.
    pub fn record_of(&self, peer: Did) -> RecordName {
        self.peers.get(&peer).map_or_else(|| record_name(&canonical_key(peer)), |known| known.record)
    }

    /// The record that a report is about.
    pub fn record_in_report(&self, report: &GuardEvent) -> Option<RecordName> {
        match report {
            GuardEvent::Judged { from: peer, .. } | GuardEvent::Dropped { peer, .. } => {
                Some(self.peers.get(peer)?.record)
            }
            GuardEvent::Reserved { .. } => Some(self.lease),
            _ => None,
        }
    }
}
