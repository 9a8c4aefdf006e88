//! Compares a running guard with one that is opened on a copy of its store, for `store/restart`.

use super::limits::GuardLimits;
use groundhog_core::sorted::SortedMap;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_core::world::restarts::StoreCopy;
use groundhog_engine::RecordName;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::guard::snapshot::{PeerSnapshot, Snapshot};
use groundhog_engine::guard::{Guard, GuardConfig};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::units::{MonotonicNs, Sequence};

/// How a boot has opened its guard.
#[derive(Clone, Copy)]
pub(super) struct Opening {
    pub limits: GuardLimits,
    pub config: GuardConfig,
    pub has_journal: bool,
}

pub(super) fn compare(running: &Guard, opening: Opening, copy: &StoreCopy) -> Result<(), String> {
    // Room in the journal would only cost time.
    let limits = GuardLimits { journal_spare_bytes: 0, ..opening.limits };
    let host = copy.machine.host();
    let root = DiskPath::new(DATA_DIRECTORY);
    let restarted = copy.open(limits.open(&host, root, opening.config, opening.has_journal))?;
    let memory = running.snapshot(copy.monotonic);
    let restored = restarted.snapshot(MonotonicNs(0));
    if restored.lease < memory.lease {
        return Err(format!("lose its lease up to #{}", memory.lease.unwrap_or_default()));
    }
    let refuses_everyone = restored.quarantine_of_all_left_ms.is_some();
    if memory.quarantine_of_all_left_ms.is_some() && !refuses_everyone {
        return Err("end the quarantine of all peers early".to_owned());
    }
    let regimes = memory.peers.iter().filter(|peer| peer.regime != Regime::Unproven).count();
    // A batch that fails is undone in memory, but the peers that it has evicted may stay deleted.
    let may_have_evicted = copy.has_failed_batch_in_boot && regimes >= limits.max_dormant_peers;
    let mut restored_peers = by_record(&restored);
    for peer in &memory.peers {
        let other = restored_peers.remove(&peer.record);
        let is_blocked = refuses_everyone || other.is_some_and(is_held);
        let has_accepted_in_boot = peer.floor < peer.highest;
        let is_active = peer.idle_ms < limits.max_peer_age_ms;
        let highest = other.map_or(Sequence(0), |other| other.highest);
        let regime = other.map_or(Regime::Unproven, |other| other.regime);
        let difference = if is_blocked {
            let is_needless = copy.is_settled && is_active && has_accepted_in_boot;
            is_needless.then(|| "refuse the next message".to_owned())
        } else if is_held(peer) {
            Some("accept the messages that it now holds back".to_owned())
        } else if is_active && other.map_or(Sequence(0), |other| other.floor) < peer.highest {
            Some(format!("accept a replay of #{}", peer.highest))
        } else if copy.is_settled && highest > peer.highest {
            Some(format!("refuse the unused #{highest}"))
        } else if peer.regime != Regime::Unproven && regime == Regime::Unproven && !may_have_evicted {
            Some("forget the durable counter".to_owned())
        } else {
            None
        };
        if let Some(difference) = difference {
            return Err(format!("{difference} of the peer in record {}", peer.record.short()));
        }
    }
    if !copy.is_settled {
        return Ok(());
    }
    if let Some(record) = restored_peers.keys().next() {
        return Err(format!("restore the removed peer in record {}", record.short()));
    }
    // These counts decide whether a newcomer is refused. Records do not store which peers are dormant.
    let active = running.counters().active_peers;
    let restored_active = restarted.counters().active_peers;
    let dormancy = |peer: &PeerSnapshot| (peer.record, peer.is_dormant);
    let is_same_table = memory.peers.iter().map(dormancy).eq(restored.peers.iter().map(dormancy));
    if restored_active > active || (is_same_table && restored_active != active) {
        return Err(format!("count {restored_active} peers against its limit instead of {active}"));
    }
    Ok(())
}

fn by_record(snapshot: &Snapshot) -> SortedMap<RecordName, &PeerSnapshot> {
    snapshot.peers.iter().map(|peer| (peer.record, peer)).collect()
}

/// Whether all its messages are refused.
const fn is_held(peer: &PeerSnapshot) -> bool {
    peer.is_unsupported || peer.quarantine_left_ms.is_some()
}
