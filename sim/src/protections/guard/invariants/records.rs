//! The records of a guard's store, and what faults did to them.

use crate::accounts::account;
use crate::invariants::{Effect, EffectKind, FileId, RecordImage, View};
use crate::program::prelude::*;
use crate::protections::guard::format::{
    CURRENT_VERSION, LEASE_KEY, LEGACY_VERSION, canonical_key, decode, regime_tag,
};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::{FileName, record_name};
use std::fmt;
use std::sync::LazyLock;

static LEASE: LazyLock<RecordName> = LazyLock::new(|| record_name(LEASE_KEY));

/// The name of each node's record in its peers' stores.
pub(super) fn peer_record_names(plan: &Plan) -> Vec<RecordName> {
    plan.nodes.iter().map(|node| record_name(&canonical_key(account(plan.seed, node.id)))).collect()
}

/// One record at one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct GuardRecord {
    pub node: NodeId,
    pub name: RecordName,
    /// `None` for the node's own lease.
    peer: Option<NodeId>,
}

impl GuardRecord {
    pub fn lease(node: NodeId) -> Self {
        Self { node, name: *LEASE, peer: None }
    }

    pub const fn of_peer(node: NodeId, peer: NodeId, name: RecordName) -> Self {
        Self { node, name, peer: Some(peer) }
    }

    /// Whether `image` covers the sequence. `None` if a guard with the record version `semantics` cannot use it.
    pub fn holds(&self, image: &RecordImage, sequence: u64, semantics: u32) -> Option<bool> {
        match image {
            RecordImage::Absent => Some(false),
            RecordImage::Torn => None,
            RecordImage::Whole { value, .. } => match (self.peer, &decode(value)[..]) {
                (None, &[version, end])
                    if [LEGACY_VERSION, CURRENT_VERSION].map(u64::from).contains(&version) =>
                {
                    Some(end >= sequence)
                }
                (Some(_), &[version, regime @ 0..=2, highest]) if version == u64::from(semantics) => {
                    // A migration drops the number, but makes the peer wait until the message is stale.
                    Some(highest >= sequence || regime == regime_tag(Regime::Migrates))
                }
                _ => None,
            },
        }
    }

    /// The effects of faults on this record, starting with the incarnation `since`.
    pub fn effects(&self, view: &dyn View, since: Life) -> Vec<Effect> {
        view.effects_on(self.node, FileId::Record(self.name), since)
    }

    /// Whether a fault has destroyed a version that protected the sequence, and left none that does.
    pub fn has_lost(&self, view: &dyn View, since: Life, sequence: u64, semantics: u32) -> bool {
        // A record that a guard cannot use makes the peer wait, or forbids the node to send.
        let protects = |image: &RecordImage| self.holds(image, sequence, semantics) != Some(false);
        self.effects(view, since).iter().any(|effect| effect.destroyed(protects))
    }

    /// Whether the record or its marker has suffered an effect that a correct guard cannot avoid.
    pub fn has_fault_effect(&self, view: &dyn View, since: Life) -> bool {
        let on_marker = view.effects_on(self.node, FileId::Marker(self.name), since);
        self.effects(view, since).iter().chain(&on_marker).any(|effect| effect.cause.is_unavoidable())
    }

    /// The record as the subject of a violation, with the effects of faults on it from `since` on.
    pub fn subject(&self, view: &dyn View, since: SimTime) -> ViolationSubject {
        let recent = |mut effects: Vec<Effect>| {
            effects.retain(|effect| effect.at >= since);
            effects
        };
        let on_file = |file| recent(view.effects_on(self.node, file, Life(0)));
        let mut failed_writes = recent(view.effects(self.node, Life(0)));
        failed_writes.retain(|effect| {
            matches!(effect.kind, EffectKind::Failed(_))
                && FileName::parse(effect.path.name()) == FileName::Temporary(self.name)
        });
        ViolationSubject::new(self.node, self.to_string())
            .with_file(&self.to_string(), &on_file(FileId::Record(self.name)))
            .with_file(&format!("a new version of {self}"), &failed_writes)
            .with_file(&format!("the marker of {self}"), &on_file(FileId::Marker(self.name)))
            .with_file(&format!("the directory that holds {self}"), &on_file(FileId::Store))
            .with_crash(since)
    }
}

impl fmt::Display for GuardRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.peer {
            Some(peer) => write!(formatter, "{}'s record of {peer}", self.node),
            None => write!(formatter, "the lease of {}", self.node),
        }
    }
}
