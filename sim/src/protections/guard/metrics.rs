//! The guard's gauges, limits and lease counts.

use super::limits::{GuardLimits, LIMITS};
use crate::figures::ByName;
use crate::metrics::leases::{LEASE, Leases};
use crate::metrics::{Gauge, Instrument, Metrics};
use crate::program::prelude::*;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::host::observe::{BatchNumber, CommitEvent, RecordName};
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;

const PEERS: Gauge = Gauge::new("peers", "remembered peers", "peers");

/// The memory of a peer whose filter of recent sequence numbers is full.
const MEMORY_PER_PEER: u64 = 36 * 1_024;

pub(super) struct GuardInstrument {
    limits: GuardLimits,
    leases: Leases<()>,
    peers: BTreeMap<NodeId, BTreeSet<RecordName>>,
    /// New peers whose first record is not durable yet, with the batch that writes it. A failed batch undoes them.
    staged: BTreeMap<NodeId, Vec<(BatchNumber, RecordName)>>,
    /// Caches the hash of each peer's key.
    records: BTreeMap<Did, RecordName>,
}

impl GuardInstrument {
    pub fn new(limits: GuardLimits) -> Self {
        Self {
            limits,
            leases: Leases::new(),
            peers: BTreeMap::new(),
            staged: BTreeMap::new(),
            records: BTreeMap::new(),
        }
    }

    fn reported(&mut self, node: NodeId, report: &GuardEvent, metrics: &mut Metrics) {
        let peers = self.peers.entry(node).or_default();
        match *report {
            GuardEvent::Reserved { first, last, staged, .. } => {
                self.leases.reserve((node, ()), first.0..=last.0, staged.is_some(), metrics);
            }
            GuardEvent::Judged { from, staged: Some(batch), .. } => {
                let record = *self.records.entry(from).or_insert_with(|| record_name(&peer_key(&from)));
                if peers.insert(record) {
                    self.staged.entry(node).or_default().push((batch, record));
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
        let engine = self.limits.engine();
        metrics.declare(PEERS, engine.max_peers as u64);
        metrics.declare(LEASE, self.limits.lease_length.get());
        metrics.measure_store(MEMORY_PER_PEER);
        metrics.limit(&LIMITS.max_peers, engine.max_peers as u64);
        metrics.limit(&LIMITS.max_dormant_peers, self.limits.max_dormant_peers as u64);
        metrics.limit(&LIMITS.max_age_ms, engine.max_age_ms);
        metrics.limit(&LIMITS.max_skew_ms, engine.max_skew_ms);
        metrics.limit(&LIMITS.max_peer_age_ms, engine.max_peer_age_ms);
        metrics.limit(&LIMITS.lease_length, self.limits.lease_length.get());
        metrics.limit(&LIMITS.serial_flush, self.limits.serial_flush.into());
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        match *event {
            Event::Died { node, .. } => {
                self.peers.remove(&node);
                self.staged.remove(&node);
            }
            Event::Commit { node, event: CommitEvent::BatchDurable { batch, .. }, .. } => {
                self.staged.entry(node).or_default().retain(|(staged, _)| *staged != batch);
            }
            Event::Commit { node, event: CommitEvent::BatchFailed { .. }, .. } => {
                for (_, record) in self.staged.remove(&node).unwrap_or_default() {
                    self.peers.entry(node).or_default().remove(&record);
                }
            }
            _ => {}
        }
        if let Some((node, report)) = event.reported() {
            self.reported(node, report, metrics);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        self.leases.finish(figures);
    }
}
