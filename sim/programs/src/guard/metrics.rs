//! Measures a guard run: the peak number of peers that a node remembers, and the use of leases. The input is
//! the events that the engine reports. The configured limits are also listed for the run's output.

use super::Config;
use super::limits::GuardLimits;
use crate::guard::keys::GUARD;
use groundhog_core::figures::ByName;
use groundhog_core::metrics::leases::{LEASE, Leases};
use groundhog_core::metrics::{Gauge, Instrument, Metrics};
use groundhog_core::program::prelude::*;
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::host::observe::BatchNumber;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;

pub(super) const PEERS: Gauge = Gauge::new("peers", "remembered peers", "peers");

/// The memory of a peer whose filter of recent sequence numbers is full.
const MEMORY_PER_PEER_BYTES: u64 = 36 * 1_024;

/// A new peer, and the batch that writes its first record.
struct StagedPeer {
    batch: BatchNumber,
    record: RecordName,
}

pub(super) struct GuardInstrument {
    limits: GuardLimits,
    /// The value of `guard.store`.
    store: u8,
    /// A node has only one counter, so the key that distinguishes its counters is `()`.
    leases: Leases<()>,
    /// The records of the peers that each node remembers.
    peers: SortedMap<NodeId, SortedSet<RecordName>>,
    /// Each node's new peers whose first record is not durable yet. A failed batch undoes them.
    staged: SortedMap<NodeId, Vec<StagedPeer>>,
    /// Caches the hash of each peer's key.
    record_names: SortedMap<Did, RecordName>,
}

impl GuardInstrument {
    pub fn new(config: Config) -> Self {
        Self {
            limits: config.limits,
            store: config.store,
            leases: Leases::default(),
            peers: SortedMap::new(),
            staged: SortedMap::new(),
            record_names: SortedMap::new(),
        }
    }

    fn on_report(&mut self, node: NodeId, report: &GuardEvent, metrics: &mut Metrics) {
        let peers = self.peers.entry(node).or_default();
        match *report {
            GuardEvent::Reserved { first, last, staged, .. } => {
                let is_written = staged.is_some();
                self.leases.reserve((node, ()), first.0..=last.0, is_written, metrics);
            }
            // A verdict that needs a write may create the first record of its peer.
            GuardEvent::Judged { from, staged: Some(batch), .. } => {
                let record = *self.record_names.entry(from).or_insert_with(|| record_name(&peer_key(&from)));
                if peers.insert(record) {
                    self.staged.entry(node).or_default().push(StagedPeer { batch, record });
                }
            }
            GuardEvent::Restored { record, .. } => _ = peers.insert(record),
            GuardEvent::Forgotten { record, .. } => _ = peers.remove(&record),
            _ => return,
        }
        metrics.set(PEERS, node, peers.len() as u64);
    }
}

impl Instrument for GuardInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        let engine = self.limits.engine_limits();
        metrics.declare(PEERS, engine.max_peers as u64);
        metrics.declare(LEASE, self.limits.lease_length.get());
        // The store has one record for each peer.
        metrics.measure_store(MEMORY_PER_PEER_BYTES);
        metrics.limit(&GUARD.max_peers, engine.max_peers as u64);
        metrics.limit(&GUARD.max_dormant_peers, self.limits.max_dormant_peers as u64);
        metrics.limit(&GUARD.max_age_ms, engine.max_age_ms);
        metrics.limit(&GUARD.max_skew_ms, engine.max_skew_ms);
        metrics.limit(&GUARD.max_peer_age_ms, engine.max_peer_age_ms);
        metrics.limit(&GUARD.lease_length, self.limits.lease_length.get());
        metrics.limit(&GUARD.serial_flush, self.limits.serial_flush.into());
        metrics.limit(&GUARD.store, self.store.into());
        metrics.limit(&GUARD.journal_spare_bytes, self.limits.journal_spare_bytes.into());
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        match *event {
            Event::Died { node, .. } => {
                self.peers.remove(&node);
                self.staged.remove(&node);
            }
            Event::Commit { node, event: CommitEvent::BatchDurable { batch, .. }, .. } => {
                self.staged.entry(node).or_default().retain(|peer| peer.batch != batch);
            }
            Event::Commit { node, event: CommitEvent::BatchFailed { .. }, .. } => {
                // The batch behind the failed one is undone too, so every staged peer is dropped.
                for StagedPeer { record, .. } in self.staged.remove(&node).unwrap_or_default() {
                    self.peers.entry(node).or_default().remove(&record);
                }
            }
            _ => {}
        }
        if let Some((node, report)) = event.reported() {
            self.on_report(node, report, metrics);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        self.leases.finish(figures);
    }
}
