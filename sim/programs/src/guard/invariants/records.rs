//! The records of a guard's store, and what faults did to them.
//!
//! The invariants use [`GuardRecord`] to decide whether a fault excuses a violation, and to explain those
//! that remain. Only an unavoidable effect excuses one.

use crate::guard::format::{
    CURRENT_VERSION, LEASE_KEY, LEGACY_VERSION, canonical_key, decode, regime_tag, split_timestamp,
};
use groundhog_core::accounts::SigningAccount;
use groundhog_core::invariants::{Effect, EffectKind, FileId, RecordImage, View};
use groundhog_core::plan::traffic::ExtraAccounts;
use groundhog_core::program::prelude::*;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::RecordName;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::store::name::{FileName, JOURNAL, record_name};
use rustc_hash::FxHashMap;
use std::fmt;
use std::sync::LazyLock;

static LEASE: LazyLock<RecordName> = LazyLock::new(|| record_name(LEASE_KEY));

static JOURNAL_PATH: LazyLock<DiskPath> = LazyLock::new(|| DiskPath::new(DATA_DIRECTORY).join(JOURNAL));

/// Whether the node's journal has suffered an unavoidable effect in boot `since_boot` or later.
pub(super) fn has_journal_fault_effect(view: &dyn View, node: NodeId, since_boot: Life) -> bool {
    let effects = view.effects_on(node, FileId::Path(&JOURNAL_PATH), since_boot);
    effects.iter().any(|effect| effect.cause.is_unavoidable())
}

/// The name of each account's record in its peers' stores.
pub(super) type PeerRecordNames = FxHashMap<SigningAccount, RecordName>;

pub(super) fn peer_record_names(plan: &Plan) -> PeerRecordNames {
    let accounts =
        plan.nodes.iter().map(|node| SigningAccount::own(node.id)).chain(ExtraAccounts::of(plan).all());
    accounts.map(|account| (account, record_name(&canonical_key(account.did(plan.seed))))).collect()
}

/// One record at one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct GuardRecord {
    pub node: NodeId,
    pub name: RecordName,
    /// `None` for the node's own lease.
    peer: Option<SigningAccount>,
}

impl GuardRecord {
    pub fn lease(node: NodeId) -> Self {
        Self { node, name: *LEASE, peer: None }
    }

    pub const fn of_peer(node: NodeId, peer: SigningAccount, name: RecordName) -> Self {
        Self { node, name, peer: Some(peer) }
    }

    /// Whether `image`, one possible content of this record, keeps the sequence from being issued or accepted
    /// again. `None` if a guard that writes records in the format `record_version` cannot use the image.
    pub fn covers(&self, image: &RecordImage, sequence: u64, record_version: u32) -> Option<bool> {
        match image {
            RecordImage::Absent => Some(false),
            RecordImage::Torn => None,
            RecordImage::Whole { value, .. } if self.peer.is_none() => lease_covers(&decode(value), sequence),
            RecordImage::Whole { value, .. } => peer_record_covers(&decode(value), sequence, record_version),
        }
    }

    /// The effects of faults on this record, in boot `since_boot` or later.
    pub fn effects(&self, view: &dyn View, since_boot: Life) -> Vec<Effect> {
        view.effects_on(self.node, FileId::Record(self.name), since_boot)
    }

    /// Whether an unavoidable effect, in boot `since_boot` or later, has replaced a version of this record
    /// that protected the sequence with one that does not.
    pub fn has_lost(&self, view: &dyn View, since_boot: Life, sequence: u64, record_version: u32) -> bool {
        // A record protects the sequence if it covers it, or if it is unusable: it then blocks the peer, or
        // keeps the node from sending.
        let protects = |image: &RecordImage| self.covers(image, sequence, record_version) != Some(false);
        self.effects(view, since_boot).iter().any(|effect| effect.destroyed(protects))
    }

    /// Whether the record or its marker has suffered an unavoidable effect in boot `since_boot` or later.
    pub fn has_fault_effect(&self, view: &dyn View, since_boot: Life) -> bool {
        let on_marker = view.effects_on(self.node, FileId::Marker(self.name), since_boot);
        self.effects(view, since_boot).iter().chain(&on_marker).any(|effect| effect.cause.is_unavoidable())
    }

    /// The record as the subject of a violation. The report lists the effects of faults on the record and its
    /// related files from the time `since` on, and the node's latest crash in that time.
    pub fn subject(&self, view: &dyn View, since: SimTime) -> ViolationSubject {
        let recent = |mut effects: Vec<Effect>| {
            effects.retain(|effect| effect.at >= since);
            effects
        };
        let effects_on_file = |file| recent(view.effects_on(self.node, file, Life(0)));
        // A new version of the record is first written to a temporary file.
        let mut failed_writes = recent(view.effects(self.node, Life(0)));
        failed_writes.retain(|effect| {
            matches!(effect.kind, EffectKind::Failed(_))
                && FileName::parse(effect.path.name()) == FileName::Temporary(self.name)
        });
        // An effect on a journal is described once, as such.
        let mut on_record = effects_on_file(FileId::Record(self.name));
        on_record.retain(|effect| effect.path != *JOURNAL_PATH);
        ViolationSubject::new(self.node, self.to_string())
            .with_file(&self.to_string(), &on_record)
            .with_file(
                &format!("the journal of {}", self.node),
                &effects_on_file(FileId::Path(&JOURNAL_PATH)),
            )
            .with_file(&format!("a new version of {self}"), &failed_writes)
            .with_file(&format!("the marker of {self}"), &effects_on_file(FileId::Marker(self.name)))
            .with_file(&format!("the directory that holds {self}"), &effects_on_file(FileId::Store))
            .with_crash(since)
    }
}

/// [`GuardRecord::covers`] for the fields of a lease.
fn lease_covers(fields: &[u64], sequence: u64) -> Option<bool> {
    let &[version, last_leased] = fields else { return None };
    // A guard trusts a legacy lease, although it does not trust a peer's legacy record.
    let is_supported = version == u64::from(LEGACY_VERSION) || version == u64::from(CURRENT_VERSION);
    is_supported.then_some(last_leased >= sequence)
}

/// [`GuardRecord::covers`] for the fields of a peer's record.
fn peer_record_covers(fields: &[u64], sequence: u64, record_version: u32) -> Option<bool> {
    let &[version, regime, highest] = split_timestamp(fields).0 else { return None };
    let migrating = regime_tag(Regime::Migrates);
    // No regime has a higher tag than `migrating`.
    let is_known_regime = regime <= migrating;
    if version != u64::from(record_version) || !is_known_regime {
        return None;
    }
    // A migration drops the highest sequence, but quarantines the peer until the message is stale.
    Some(highest >= sequence || regime == migrating)
}

impl fmt::Display for GuardRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.peer {
            Some(peer) => write!(formatter, "{}'s record of {peer}", self.node),
            None => write!(formatter, "the lease of {}", self.node),
        }
    }
}
