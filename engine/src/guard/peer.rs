//! The guard's state for one peer, and the verdict on each of its messages.
//!
//! The peer's replay window normally gives the verdict. That is only safe if the window's history is complete
//! and the peer's counter has not restarted, so the guard also tracks the peer's regime:
//!
//! - `Unproven`: its counter may reset.
//! - `Migrates`: it has declared a durable counter, but no message from that counter has been accepted yet.
//! - `Durable`: a message from its durable counter has been accepted.
//!
//! A peer is quarantined if its record is damaged or it starts to migrate. Its messages are then refused
//! until all that were accepted earlier are stale, measured on this node's monotonic clock. A peer whose
//! record has an unknown version stays blocked.
//!
//! A peer is idle, and is removed, `max_peer_age_ms` after its last accepted message or the end of its
//! quarantine, unless a wrong clock has made timestamps that are not stale yet. If it has declared a durable
//! counter, it becomes dormant instead: only its regime is kept, and it no longer counts against the limit on peers.

use super::peers::Arriving;
use super::record::Remembered;
use super::regime::{Regime, Shown};
use super::window::{Place, Window, WindowUndo};
use super::{GuardConfig, Message, Refusal};
use crate::bugs::{Bug, Bugs};
use crate::host::observe::RecordName;
use crate::units::{MonotonicNs, Sequence, WallMs};
use std::sync::Arc;

/// One peer's replay window, counter regime and quarantine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Peer {
    /// The key of the peer's record. Empty while the peer is known only from a damaged record.
    pub(super) storage_key: Arc<str>,
    /// Records under other spellings of the peer's name. They are removed when the canonical record is
    /// written.
    pub(super) aliases: Vec<RecordName>,
    pub(super) window: Window,
    pub(super) regime: Regime,
    quarantined_since: Option<MonotonicNs>,
    /// Whether one of its records has an unknown version, so that all its messages are refused.
    pub(super) is_unsupported: bool,
    pub(super) is_dormant: bool,
    /// When a message was last accepted. Initially, when the peer was first seen or restored.
    pub(super) accepted_at: MonotonicNs,
    /// The accepted messages that the watermark does not cover yet have earlier timestamps.
    pub(super) stamped_before: WallMs,
}

/// The merged content of all records of one peer.
#[derive(Default)]
pub(super) struct MergedRecords {
    pub(super) storage_key: Arc<str>,
    pub(super) aliases: Vec<RecordName>,
    /// The merged values: the highest sequence, the regime, and whether a record was unusable.
    pub(super) remembered: Remembered,
}

/// What to do with a message that passes the peer's checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// Accept it, as a new highest sequence or as a late one. A late one changes the record only if it has the
    /// latest timestamp.
    Accept { place: Place, writes_record: bool },
    /// The peer has switched to a durable counter and must be quarantined.
    Migrate,
}

/// The order in which dormant peers are evicted, lowest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EvictionRank {
    has_proven_counter: bool,
    idle_since: MonotonicNs,
}

/// What [`Peer::undo`] needs to revert an acceptance.
#[derive(Debug)]
pub(super) struct PeerUndo {
    storage_key: Arc<str>,
    window: WindowUndo,
    regime: Regime,
    is_dormant: bool,
    accepted_at: MonotonicNs,
    stamped_before: WallMs,
}

impl Peer {
    /// Creates the state of a peer that has no record.
    pub(super) fn unknown(storage_key: Arc<str>, now: MonotonicNs, config: &GuardConfig) -> Self {
        Self::restored(MergedRecords { storage_key, ..MergedRecords::default() }, now, config)
    }

    /// Restores a peer from its records. `must_wait` means that they call for a quarantine. Deadlines are not
    /// stored, so it starts afresh at each boot.
    pub(super) fn restored(records: MergedRecords, now: MonotonicNs, config: &GuardConfig) -> Self {
        let MergedRecords { storage_key, aliases, remembered } = records;
        let bugs = config.bugs;
        Self {
            storage_key,
            aliases,
            window: Window::restored(remembered.highest(bugs)),
            regime: remembered.regime(bugs),
            quarantined_since: remembered.must_wait(bugs).then_some(now),
            is_unsupported: remembered.is_unsupported(bugs),
            is_dormant: false,
            accepted_at: now,
            stamped_before: remembered.stamped_before,
        }
    }

    /// Returns this peer after its switch to a durable counter: quarantined, with an empty window.
    /// `storage_key` is needed because a peer restored from a damaged record has none yet.
    pub(super) fn migrating(&self, storage_key: Arc<str>, now: MonotonicNs, config: &GuardConfig) -> Self {
        let keeps_window = config.bugs.has(Bug::OldCounterJudgesNew);
        let base = if keeps_window { self.clone() } else { self.with_empty_window() };
        Self { storage_key, regime: Regime::Migrates, quarantined_since: Some(now), ..base }
    }

    /// Returns what is kept when an idle peer is removed: its regime, if it declared a durable counter, but
    /// no sequences. The injected bug `ForgetsWaiting` keeps nothing, even of a quarantined peer.
    pub(super) fn to_dormant(&self, config: &GuardConfig) -> Option<Self> {
        let keeps_regime = self.regime != Regime::Unproven && !config.bugs.has(Bug::ForgetsWaiting);
        keeps_regime.then(|| Self { is_dormant: true, stamped_before: WallMs(0), ..self.with_empty_window() })
    }

    /// Whether nothing but a declared durable counter is known of this peer. Records do not store whether a
    /// peer was dormant, so a boot infers it from this.
    pub(super) fn has_only_regime(&self) -> bool {
        self.regime != Regime::Unproven && self.window.highest() == Sequence(0) && !self.is_unsupported
    }

    /// Orders dormant peers for eviction, lowest first. A peer that never had a message accepted from its
    /// durable counter goes before any that had, so fresh keys cannot displace a proven regime merely by
    /// declaring one.
    pub(super) fn eviction_rank(&self) -> EvictionRank {
        EvictionRank { has_proven_counter: self.regime == Regime::Durable, idle_since: self.accepted_at }
    }

    fn with_empty_window(&self) -> Self {
        let storage_key = Arc::clone(&self.storage_key);
        Self { storage_key, aliases: Vec::new(), window: Window::default(), ..*self }
    }

    /// The remaining quarantine in milliseconds, or `None` if the peer is not quarantined.
    pub(super) fn quarantine_left_ms(&self, now: MonotonicNs, config: &GuardConfig) -> Option<u64> {
        quarantine_left_ms(self.quarantined_since, now, config)
    }

    /// Empties the window once the quarantine has ended. Used only by the injected bug `WaitEndsAtFloorZero`.
    pub(super) fn reset_window_after_quarantine(&mut self, now: MonotonicNs, config: &GuardConfig) {
        if self.quarantined_since.is_some() && self.quarantine_left_ms(now, config).is_none() {
            (self.quarantined_since, self.window) = (None, Window::default());
        }
    }

    /// Whether the peer can be removed because none of its accepted messages can still be fresh. A
    /// quarantined or unsupported peer is kept, because removing it would unblock it. A dormant one is
    /// evicted separately, by the limit on dormant peers.
    ///
    /// Time in quarantine does not count as idle. Otherwise a migrating peer could be forgotten before its
    /// next message, which would then start another quarantine.
    pub(super) fn is_idle(&self, now: MonotonicNs, config: &GuardConfig) -> bool {
        let max_age_ms = u128::from(config.limits.max_peer_age_ms);
        let is_old = now.since(self.accepted_at).as_millis() >= max_age_ms;
        let kept_ms = u128::from(config.limits.wait_ms()) + max_age_ms;
        let was_quarantined =
            self.quarantined_since.is_some_and(|since| now.since(since).as_millis() < kept_ms);
        let stays_unsupported = self.is_unsupported && !config.bugs.has(Bug::ForgetsUnsupported);
        let is_exempt = (self.is_dormant || was_quarantined) && !config.bugs.has(Bug::ForgetsWaiting);
        is_old && !stays_unsupported && !is_exempt
    }

    /// Whether a cleanup would keep nothing of this peer.
    pub(super) fn is_expired(&self, now: MonotonicNs, config: &GuardConfig) -> bool {
        self.regime == Regime::Unproven && self.is_idle(now, config)
    }

    /// Judges a message. The window decides, unless the peer is blocked, is switching to a durable counter,
    /// or has one that its connection does not declare.
    pub(super) fn judge(&self, arriving: &Arriving, config: &GuardConfig) -> Result<Admission, Refusal> {
        if self.is_unsupported {
            return Err(Refusal::Unsupported);
        }
        if let Some(left_ms) = self.quarantine_left_ms(arriving.now, config) {
            return Err(Refusal::Quarantined { left_ms });
        }
        // Only injected bugs skip the check: one spares a new peer its migration, and the other lets a
        // migrating peer downgrade.
        let skips_regime_check = match self.regime {
            Regime::Unproven => self.window.highest() == Sequence(0) && config.bugs.has(Bug::NewPeerProven),
            Regime::Durable => false,
            Regime::Migrates => config.bugs.has(Bug::ProvenByTime),
        };
        match (self.regime, arriving.message.shown) {
            (Regime::Unproven, Some(Shown::Durable)) if !skips_regime_check => Ok(Admission::Migrate),
            // A downgrade: the peer had declared a durable counter, and now declares one that may reset.
            (Regime::Durable | Regime::Migrates, Some(Shown::Unproven)) if !skips_regime_check => {
                Err(Refusal::Unproven)
            }
            _ => {
                let place = self.window.judge(arriving.message.sequence)?;
                let writes_record =
                    place == Place::Advance || arriving.message.stamped >= self.stamped_before;
                Ok(Admission::Accept { place, writes_record })
            }
        }
    }

    /// Records a message that [`Self::judge`] accepted. The returned undo also holds the storage key, because
    /// the caller replaces that key when it writes the peer's record.
    pub(super) fn accept(&mut self, arriving: &Arriving, bugs: Bugs) -> PeerUndo {
        let Message { sequence, shown, stamped, .. } = arriving.message;
        // Save the previous values for the undo.
        let Self { regime, accepted_at, stamped_before, .. } = *self;
        // `judge` has already refused a declared downgrade. Anyone can bring a copy over a connection that is not
        // asked, so the peer's earlier declaration then stands. Its migration still ends, or each restart would
        // quarantine it again.
        let is_durable = shown.map_or(regime != Regime::Unproven, |shown| shown == Shown::Durable);
        self.regime = if is_durable { Regime::Durable } else { Regime::Unproven };
        self.accepted_at = arriving.now;
        self.stamped_before = stamped_before.max(stamped.plus_ms(1));
        let is_dormant = std::mem::take(&mut self.is_dormant);
        let storage_key = Arc::clone(&self.storage_key);
        let window = self.window.accept(sequence, bugs);
        PeerUndo { storage_key, window, regime, is_dormant, accepted_at, stamped_before }
    }

    /// Reverts the most recent acceptance.
    pub(super) fn undo(&mut self, undo: PeerUndo) {
        self.storage_key = undo.storage_key;
        self.window.undo(undo.window);
        self.is_dormant = undo.is_dormant;
        self.stamped_before = undo.stamped_before;
        (self.regime, self.accepted_at) = (undo.regime, undo.accepted_at);
    }
}

/// The rest of a quarantine that began at `since`, in milliseconds. `None` if there is none or it has ended.
pub(super) fn quarantine_left_ms(
    since: Option<MonotonicNs>,
    now: MonotonicNs,
    config: &GuardConfig,
) -> Option<u64> {
    let waited = now.since(since?);
    let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
    let ends_early = config.bugs.has(Bug::WaitEndsAtHorizon);
    // A message can stay fresh for `horizon_ms()`, the maximum age plus the maximum skew. A quarantine
    // lasts `wait_ms()`, which is 1 ms longer. The injected bug omits that millisecond.
    let wait_ms = if ends_early { config.limits.horizon_ms() } else { config.limits.wait_ms() };
    wait_ms.checked_sub(waited_ms).filter(|left_ms| *left_ms > 0)
}
