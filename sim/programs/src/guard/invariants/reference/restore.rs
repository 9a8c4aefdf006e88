//! Derives the state with which a guard must start from its disk, without the engine's decoder.
//!
//! While the guard opens, [`Startup`] collects the peers that it reports as restored. [`Startup::finish`]
//! then decodes the records that the boot read, merges those of each peer, compares the results, and returns
//! the model's initial tables.

use super::peer::{PeerModel, PeerStatus};
use super::tables::{Lease, Tables};
use super::{Mismatch, RecordNames, expect_equal};
use crate::guard::format;
use crate::guard::limits::GuardLimits;
use groundhog_core::invariants::{LoadedRecord, RecordImage};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::Hold;
use groundhog_engine::guard::regime::Regime;

const LEGACY_VERSION: u64 = format::LEGACY_VERSION as u64;

/// The state with which a guard starts for one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RestoredPeer {
    pub floor: u64,
    pub regime: Regime,
    /// What blocks its messages: nothing, a quarantine, or a record that this release does not support.
    pub hold: Hold,
}

fn describe_restored(peer: Option<RestoredPeer>) -> String {
    let Some(RestoredPeer { floor, regime, hold }) = peer else { return "as absent".to_owned() };
    let counter = match regime {
        Regime::Unproven => "an unproven",
        Regime::Durable => "a durable",
        Regime::Migrates => "a migrating",
    };
    let hold = match hold {
        Hold::None => "",
        Hold::Quarantine => ", quarantined",
        Hold::Unsupported => ", written by another release",
    };
    format!("with floor #{floor} and {counter} counter{hold}")
}

/// A guard that is opening its store.
#[derive(Default)]
pub(super) struct Startup {
    /// The integers in each record, or `None` if it is damaged or missing.
    records: SortedMap<RecordName, Option<Vec<u64>>>,
    /// The peers that the engine has reported as restored, by record.
    pub reported: SortedMap<RecordName, RestoredPeer>,
    /// Those of them whose record does not reveal whose it is.
    pub nameless: SortedSet<RecordName>,
}

/// Merges the records of one peer, each given as its integers or as `None` if it is damaged. `version` is the
/// record version of the running release.
///
/// No record may weaken the protection that another one gives, so the highest floor and the strictest hold
/// apply.
fn merge<'a>(records: impl Iterator<Item = Option<&'a [u64]>>, version: u64) -> RestoredPeer {
    // Indexed by `format::regime_tag`: unproven, durable, migrating.
    let mut highest_by_regime = [None; 3];
    // Whether a record is unusable, so that the peer's highest sequence is unknown.
    let mut is_history_lost = false;
    let mut is_unsupported = false;
    for record in records {
        // A damaged record is treated as an empty one, and reaches the last arm.
        match *format::split_timestamp(record.unwrap_or_default()).0 {
            [stored_version, regime, sequence] if stored_version == version => {
                match highest_by_regime.get_mut(regime as usize) {
                    Some(highest) => *highest = Some(sequence).max(*highest),
                    // No regime has this tag.
                    None => is_unsupported = true,
                }
            }
            // The record has an unknown version.
            [stored_version, ..] if stored_version != version && stored_version != LEGACY_VERSION => {
                is_unsupported = true
            }
            // Damaged, malformed, or left by the legacy release.
            _ => is_history_lost = true,
        }
    }
    let (regime, floor) = match highest_by_regime {
        // If all usable records agree on one of these two regimes, their highest sequence is the floor. A
        // peer without a usable record counts as unproven.
        [unproven, None, None] => (Regime::Unproven, unproven),
        [None, durable, None] => (Regime::Durable, durable),
        // The peer was changing to a durable counter, or its records disagree about the regime. The sequences
        // of its earlier, unproven counter set no floor.
        [_, durable, migrating] => (Regime::Migrates, durable.max(migrating)),
    };
    let hold = if is_unsupported {
        Hold::Unsupported
    } else if is_history_lost || regime == Regime::Migrates {
        Hold::Quarantine
    } else {
        Hold::None
    };
    RestoredPeer { floor: floor.unwrap_or(0), regime, hold }
}

/// The bound on the timestamps in a usable record, and otherwise 0.
fn stamped_before(integers: &[u64], version: u64) -> u64 {
    match format::split_timestamp(integers) {
        (&[stored_version, regime, _], bound)
            if stored_version == version && regime <= format::regime_tag(Regime::Migrates) =>
        {
            bound
        }
        _ => 0,
    }
}

impl Startup {
    /// Builds the tables from `loaded`, the records that the boot has read, and checks that the guard has
    /// restored the same peers. `names` identifies the lease and the canonical records. `version` is the
    /// record version of the running release. Quarantines and idle times start at `now_ns`.
    ///
    /// An error names the record about which the guard and the model disagree.
    pub fn finish(
        mut self,
        loaded: Vec<LoadedRecord>,
        names: &RecordNames,
        version: u64,
        limits: GuardLimits,
        now_ns: u64,
    ) -> Result<Tables, (RecordName, Mismatch)> {
        // A misfiled record is complete, but is stored under the wrong name. It counts as damaged.
        let decode = |record: LoadedRecord| match record.image {
            RecordImage::Whole { value, .. } if !record.is_misfiled => {
                (record.name, Some(format::decode(&value)))
            }
            _ => (record.name, None),
        };
        self.records = loaded.into_iter().map(decode).collect();
        let lease_end = self.take_lease_end(names.lease, version);
        let mut peers = SortedMap::new();
        for (name, mut peer_records) in self.records_by_peer(names) {
            let expected = merge(peer_records.iter().map(|record| self.records[record].as_deref()), version);
            let action = format_args!("restored record {}", name.short());
            expect_equal(action, self.reported.remove(&name), Some(expected), describe_restored)
                .map_err(|mismatch| (name, mismatch))?;
            let intact = peer_records.iter().filter_map(|record| self.records[record].as_deref());
            let stamped_before = intact.map(|integers| stamped_before(integers, version)).max().unwrap_or(0);
            // The aliases are the peer's records under other spellings than the canonical one.
            peer_records.retain(|record| *record != name);
            let quarantine_ns = if expected.hold == Hold::Quarantine { limits.quarantine_ns() } else { 0 };
            let status = PeerStatus {
                regime: expected.regime,
                quarantined_until_ns: now_ns + quarantine_ns,
                idle_since_ns: now_ns,
                stamped_before,
                is_unsupported: expected.hold == Hold::Unsupported,
                is_dormant: false,
                has_record: self.records.get(&name).is_some_and(Option::is_some),
                is_nameless: self.nameless.contains(&name),
                aliases: peer_records,
            };
            peers.insert(name, PeerModel::new(status, expected.floor));
        }
        // The loop removed each expected peer from `reported`, so any that remains has no record.
        if let Some(name) = self.reported.keys().next() {
            let mismatch =
                format!("restored a peer from record {}; the model expects no such peer", name.short());
            return Err((*name, mismatch));
        }
        // The node may have issued any sequence of its lease before the crash, so all of them count as used.
        Ok(Tables::new(limits, peers, lease_end.map(|end| Lease { used: end, end }), now_ns))
    }

    /// Removes the lease from `self.records`, and returns its end. Returns `None` if the lease is unusable,
    /// so that the node cannot send.
    fn take_lease_end(&mut self, lease: RecordName, version: u64) -> Option<u64> {
        // A node without a lease has issued nothing yet.
        let Some(integers) = self.records.remove(&lease) else { return Some(0) };
        let Some(&[stored_version, end]) = integers.as_deref() else { return None };
        let is_supported = stored_version == version || stored_version == LEGACY_VERSION;
        is_supported.then_some(end)
    }

    /// Groups the records of a peer, which has one for each spelling of its name, under its canonical record.
    fn records_by_peer(&self, names: &RecordNames) -> SortedMap<RecordName, Vec<RecordName>> {
        let mut by_peer: SortedMap<_, Vec<_>> = SortedMap::new();
        for (name, content) in &self.records {
            // If damage has made a record's key illegible, the guard cannot tell whose it is, and reports it
            // as a peer of its own. The model follows that report.
            let is_anonymous = content.is_none() && self.reported.contains_key(name);
            let peer = match names.canonical.get(name) {
                Some(canonical) if !is_anonymous => canonical,
                _ => name,
            };
            by_peer.entry(*peer).or_default().push(*name);
        }
        by_peer
    }
}
