//! The [`Visit`] of a guard.

use super::Config;
use super::calls::ObservedGuard;
use super::format::{self, LEASE_KEY, canonical_key};
use super::node::NETWORK;
use bytes::Bytes;
use groundhog_core::invariants::retention::{RETENTION_MS, outlast};
use groundhog_core::invariants::{RecordImage, View};
use groundhog_core::ledger::effects::JournalImage;
use groundhog_core::units::NodeId;
use groundhog_core::world::liveness::{Answer, Reason, Visit, visitor_keys};
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::guard::{Connection, Refusal};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::Sequence;
use groundhog_engine::{CommitError, RecordName, StoreError};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The records that a peer can have under the other spellings of its name.
const ALIASES: usize = 2;

pub(super) async fn run(observed: Arc<ObservedGuard>) -> Visit {
    let sequences = AtomicU64::new(1);
    let send = || send(&observed, Sequence(sequences.fetch_add(1, Ordering::Relaxed)));
    let visit = send().await;
    if visit.has_leftovers() { outlast(observed.peer.host(), RETENTION_MS, send).await } else { visit }
}

async fn send(observed: &ObservedGuard, sequence: Sequence) -> Visit {
    let ObservedGuard { peer, guard, .. } = observed;
    let keys = visitor_keys();
    let account = keys.public().did();
    let header = (sequence, peer.host().wall_now());
    let envelope = Envelope::sign(&keys, header, (1, Bytes::new()), NETWORK, peer.crypto());
    let verdict = guard.receive(&envelope, Connection { peer: account, shown: None }).await;
    peer.node.wait_until_idle().await;

    let live = [record_name(LEASE_KEY), record_name(&canonical_key(account))];
    let records = peer.node.shared().with(|world| stored_records(&world.view(), peer.id(), &live));
    let config: Config = peer.config();
    let own_version = config.record_version(peer.id(), peer.life());
    let kind_of = |image: &RecordImage| RecordKind::of(image, own_version.into());
    let count = |kind| records.iter().filter(|image| kind_of(image) == kind).count();
    // A peer stays unsupported even if a fault has damaged its record since the open.
    let mut loaded = peer.node.shared().with(|world| world.view().loaded_records(peer.id()));
    loaded.retain(|record| !live.contains(&record.name));
    let unsupported =
        loaded.iter().filter(|record| kind_of(&record.image) == RecordKind::Unsupported).count();
    let peers = guard.snapshot(peer.host().monotonic_now()).peers;
    let listed = peers.iter().filter(|peer| !peer.is_dormant).count();
    let idle_peers =
        guard.counters().active_peers.max(listed).saturating_sub(unsupported + usize::from(verdict.is_ok()));
    let answer = match verdict.map_err(|refused| refused.reason) {
        Ok(_) => Answer::Served,
        Err(reason) if is_disk_full(&reason) => {
            return Visit::skipped(Answer::Excused(reason.id(), Reason::NoSpace));
        }
        Err(reason @ Refusal::Full { .. }) if unsupported >= config.limits.max_peers => {
            Answer::Excused(reason.id(), Reason::Full)
        }
        Err(reason) => Answer::Refused(reason.id()),
    };
    // A peer whose inherited records have different regimes is restored as dormant, and they are its only state.
    let unproven = count(RecordKind::Unproven).saturating_sub(ALIASES * guard.counters().dormant_peers);
    let expired_records = (unproven + count(RecordKind::Durable)).saturating_sub(ALIASES * unsupported);
    Visit { answer, expired: vec![(idle_peers, "idle peer"), (expired_records, "expired record")] }
}

fn stored_records(view: &dyn View, node: NodeId, except: &[RecordName]) -> Vec<RecordImage> {
    let names = match view.visible_journal(node) {
        Some(file) => Vec::from_iter(JournalImage::decode_padded(&file.head, file.length).names()),
        None => Vec::from_iter(view.visible_records(node).into_iter().map(|(name, _)| name)),
    };
    names
        .into_iter()
        .filter(|name| !except.contains(name))
        .map(|name| view.visible_image(node, name))
        .collect()
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordKind {
    /// It stays until an operator clears it.
    Unsupported,
    /// It has a sequence of a counter in memory.
    Unproven,
    /// It has a sequence of a durable counter.
    Durable,
    /// A dormant peer may have any other record.
    Other,
}

impl RecordKind {
    pub fn of(image: &RecordImage, own_version: u64) -> Self {
        let RecordImage::Whole { value, .. } = image else { return Self::Other };
        match *format::split_timestamp(&format::decode(value)).0 {
            [version, ..] if version > own_version => Self::Unsupported,
            [version, ..] if version < own_version => Self::Other,
            [_, regime, _] if regime > format::regime_tag(Regime::Migrates) => Self::Unsupported,
            [_, _, 0] => Self::Other,
            [_, regime, _] if regime == format::regime_tag(Regime::Unproven) => Self::Unproven,
            [_, _, _] => Self::Durable,
            _ => Self::Other,
        }
    }
}

fn is_disk_full(refusal: &Refusal) -> bool {
    match refusal {
        Refusal::NotDurable(CommitError::Failed(batch)) => {
            matches!(&batch.source, StoreError::Disk(error) if error.kind == DiskErrorKind::NoSpace)
        }
        _ => false,
    }
}
