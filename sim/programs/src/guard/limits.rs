//! The guard's limits, and how their values are passed to the engine.

use super::excuse::RefusalKind;
use super::metrics::PEERS;
use crate::guard::keys::GUARD;
use groundhog_core::plan::{Key, Scenario};
use groundhog_core::protection::{Content, Limit, Usage};
use groundhog_engine::guard::limits::Limits;
use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions, OpenError};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use serde::Deserialize;
use std::num::NonZeroU64;

pub(super) fn all() -> Vec<Limit> {
    vec![
        Limit::new(&GUARD.lease_length).filled_by_messages(),
        Limit::new(&GUARD.max_peers)
            .set_by("GuardConfig::limits.max_peers")
            .measured_by(PEERS)
            .refuses(RefusalKind::Full.id())
            .holds(Content::Senders)
            .filled_by_senders(),
        Limit::new(&GUARD.max_dormant_peers)
            .set_by("GuardConfig::max_dormant_peers")
            .sized(Usage::Evicts)
            .filled_by_senders(),
        Limit::new(&GUARD.max_age_ms)
            .set_by("GuardConfig::limits.max_age_ms")
            .refuses(RefusalKind::Stale.id()),
        Limit::new(&GUARD.max_skew_ms)
            .set_by("GuardConfig::limits.max_skew_ms")
            .refuses(RefusalKind::Future.id()),
        Limit::new(&GUARD.max_peer_age_ms)
            .set_by("GuardConfig::limits.max_peer_age_ms")
            .sized(Usage::Derived),
        Limit::new(&GUARD.journal_spare_bytes).shrunk(),
    ]
}

/// The guard's limits in a plan.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default)]
pub(super) struct GuardLimits {
    pub max_peers: usize,
    pub max_dormant_peers: usize,
    pub max_age_ms: u64,
    pub max_skew_ms: u64,
    pub max_peer_age_ms: u64,
    pub lease_length: NonZeroU64,
    pub serial_flush: u8,
    pub journal_spare_bytes: u32,
}

impl Default for GuardLimits {
    fn default() -> Self {
        let default_of = |key: &Key| key.default.unsigned_abs();
        Self {
            max_peers: default_of(&GUARD.max_peers) as usize,
            max_dormant_peers: default_of(&GUARD.max_dormant_peers) as usize,
            max_age_ms: default_of(&GUARD.max_age_ms),
            max_skew_ms: default_of(&GUARD.max_skew_ms),
            max_peer_age_ms: default_of(&GUARD.max_peer_age_ms),
            lease_length: NonZeroU64::new(default_of(&GUARD.lease_length)).expect("the range starts at 1"),
            serial_flush: 0,
            journal_spare_bytes: default_of(&GUARD.journal_spare_bytes) as u32,
        }
    }
}

impl GuardLimits {
    /// How long it takes until everything accepted so far is stale. The invariants do not rely on the engine
    /// for this.
    pub const fn quarantine_ns(self) -> u64 {
        // A message is still fresh at exactly its maximum age, hence the extra millisecond.
        (self.max_age_ms + self.max_skew_ms + 1) * 1_000_000
    }

    /// Opens a guard. A limit that the plan does not change keeps the engine's own default.
    pub async fn open(
        self,
        host: &Host,
        root: DiskPath,
        mut config: GuardConfig,
        has_journal: bool,
    ) -> Result<Guard, OpenError> {
        let defaults = Self::default();
        if self.max_dormant_peers != defaults.max_dormant_peers {
            config.max_dormant_peers = self.max_dormant_peers;
        }
        if self.lease_length != defaults.lease_length {
            config.lease_length = self.lease_length;
        }
        if !has_journal {
            return Guard::open(host, root, config).await;
        }
        let mut options = JournalOptions::default();
        if self.journal_spare_bytes != defaults.journal_spare_bytes {
            options.spare_bytes = self.journal_spare_bytes;
        }
        Guard::open_journal(host, root, config, options).await
    }

    /// The limits that are part of the engine's configuration.
    pub const fn engine_limits(self) -> Limits {
        let Self { max_peers, max_age_ms, max_skew_ms, max_peer_age_ms, .. } = self;
        Limits { max_age_ms, max_skew_ms, max_peer_age_ms, max_peers }
    }
}

/// Rejects a scenario that can generate limits with which a guard refuses to open, or cannot finish its work.
/// Returns the path of the key at fault and an explanation.
pub(super) fn find_conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    let lowest = |key: &Key| scenario.distribution(key).bounds().0.unsigned_abs();
    let highest = |key: &Key| scenario.distribution(key).bounds().1.unsigned_abs();
    // For a key that is 0 or 1: whether any seed can switch it on.
    let may_be_set = |key: &Key| scenario.distribution(key).bounds().1 == 1;
    // A flood of edge calls makes so many calls that the guard cannot finish them with one commit each.
    if may_be_set(&GUARD.serial_flush) && may_be_set(&GUARD.probe_floods) {
        let remedy = "a flood needs shared commits: set guard.probe_floods to 0";
        return Some((GUARD.serial_flush.path, remedy.to_owned()));
    }
    // The peer age must exceed the sum of the other two limits.
    let worst_case = Limits {
        max_age_ms: highest(&GUARD.max_age_ms),
        max_skew_ms: highest(&GUARD.max_skew_ms),
        max_peer_age_ms: lowest(&GUARD.max_peer_age_ms),
        ..Limits::DEFAULT
    };
    worst_case.check().err()?;
    let Limits { max_age_ms, max_skew_ms, max_peer_age_ms, .. } = worst_case;
    let why = format!(
        "a silent peer is forgotten after {max_peer_age_ms} ms, but its messages stay fresh for {} ms: raise it above \
         guard.max_age_ms + guard.max_skew_ms",
        max_age_ms + max_skew_ms
    );
    Some((GUARD.max_peer_age_ms.path, why))
}
