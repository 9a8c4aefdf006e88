//! A copy of what a guard holds, for a developer to look at.

use super::GuardConfig;
use super::peer::Peer;
use super::record;
use super::regime::Regime;
use crate::host::observe::RecordName;
use crate::identity::Did;
use crate::units::{MonotonicNs, Sequence};

/// The peers of one guard, including changes that are not durable yet.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// Every peer, in the order of their records.
    pub peers: Vec<PeerSnapshot>,
    /// The limit on peers that are not dormant.
    pub max_peers: usize,
    /// The rest of the quarantine of all senders, after a journal has lost data.
    pub quarantine_of_all_left_ms: Option<u64>,
    /// The last sequence of this node's lease, or `None` if its record is unusable.
    pub lease: Option<u64>,
}

/// One peer of a [`Snapshot`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PeerSnapshot {
    /// The name of its record.
    pub record: RecordName,
    /// `None` if it is known only from a damaged record.
    pub account: Option<Did>,
    /// The highest accepted sequence.
    pub highest: Sequence,
    /// Every sequence up to this one is refused.
    pub floor: Sequence,
    /// The kind of its counter.
    pub regime: Regime,
    /// The rest of its quarantine.
    pub quarantine_left_ms: Option<u64>,
    /// Whether it is refused because a record has an unknown version.
    pub is_unsupported: bool,
    /// Whether only its regime is kept.
    pub is_dormant: bool,
    /// The time since its last accepted message, or else since it was first seen or restored.
    pub idle_ms: u64,
}

impl PeerSnapshot {
    pub(super) fn new(record: RecordName, peer: &Peer, now: MonotonicNs, config: &GuardConfig) -> Self {
        Self {
            record,
            account: record::filed_for(&peer.storage_key),
            highest: peer.window.highest(),
            floor: peer.window.floor(),
            regime: peer.regime,
            quarantine_left_ms: peer.quarantine_left_ms(now, config),
            is_unsupported: peer.is_unsupported,
            is_dormant: peer.is_dormant,
            idle_ms: u64::try_from(now.since(peer.accepted_at).as_millis()).unwrap_or(u64::MAX),
        }
    }
}
