//! One peer, as a node remembers it.
//!
//! Promise: what keeps a peer from being served ends strictly after everything that was accepted from it before is stale, by this
//! node's monotonic clock, or never. Only an acceptance lengthens a peer's memory.

use super::peers::Arriving;
use super::record::Remembered;
use super::regime::{Regime, Shown};
use super::window::{Place, Window, WindowUndo};
use super::{GuardConfig, Message, Refusal};
use crate::bugs::{Bug, Bugs};
use crate::host::observe::RecordName;
use crate::units::{MonotonicNs, Sequence};
use std::sync::Arc;

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Peer {
    /// What its record is filed under; empty as long as only a damaged record shows that there is a peer.
    pub(super) storage_key: Arc<str>,
    /// Records of other spellings of its DID, which go when its own is written.
    pub(super) aliases: Vec<RecordName>,
    pub(super) window: Window,
    pub(super) regime: Regime,
    waits_since: Option<MonotonicNs>,
    pub(super) is_unsupported: bool,
    /// When a message was accepted from it last; at first, when it was met or restored.
    accepted_at: MonotonicNs,
}

/// What several records say of one peer.
#[derive(Default)]
pub(super) struct Found {
    pub(super) storage_key: Arc<str>,
    pub(super) aliases: Vec<RecordName>,
    pub(super) remembered: Remembered,
}

/// What to do with a message that is not refused at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// Accept it.
    Accept(Place),
    /// The peer has a durable counter now, and has to wait.
    Migrate,
}

/// What [`Peer::undo`] needs to take an acceptance back.
#[derive(Debug)]
pub(super) struct PeerUndo {
    storage_key: Arc<str>,
    window: WindowUndo,
    regime: Regime,
    accepted_at: MonotonicNs,
}

impl Peer {
    /// A peer of whom nothing is known.
    pub(super) fn met(storage_key: Arc<str>, now: MonotonicNs, rules: &GuardConfig) -> Self {
        Self::restored(Found { storage_key, ..Found::default() }, now, rules)
    }

    /// A peer as its records show it. Deadlines are never stored: a wait begins anew with each start.
    pub(super) fn restored(found: Found, now: MonotonicNs, rules: &GuardConfig) -> Self {
        let Found { storage_key, aliases, remembered } = found;
        let bugs = rules.bugs;
        Self {
            storage_key,
            aliases,
            window: Window::restored(remembered.highest(bugs)),
            regime: remembered.regime(bugs),
            waits_since: remembered.must_wait(bugs).then_some(now),
            is_unsupported: remembered.is_unsupported(bugs),
            accepted_at: now,
        }
    }

    /// The same peer once it has moved to a durable counter: nothing is known of that, and it waits. Where only a damaged record
    /// was left of it, nothing has said before what it is filed under.
    pub(super) fn migrating(&self, storage_key: Arc<str>, now: MonotonicNs, rules: &GuardConfig) -> Self {
        let is_kept = rules.bugs.has(Bug::OldCounterJudgesNew);
        let before = if is_kept { self.clone() } else { self.without_numbers() };
        Self { storage_key, regime: Regime::Migrates, waits_since: Some(now), ..before }
    }

    /// What stays of it when it is forgotten: where its sequences come from, if that was shown, but none of them.
    pub(super) fn forgotten(&self, rules: &GuardConfig) -> Option<Self> {
        (self.regime != Regime::Unproven && !rules.bugs.has(Bug::ForgetsWaiting))
            .then(|| self.without_numbers())
    }

    fn without_numbers(&self) -> Self {
        let (storage_key, aliases) = (Arc::clone(&self.storage_key), Vec::new());
        Self { storage_key, aliases, window: Window::default(), ..*self }
    }

    /// For how long it waits from now on, in milliseconds; `None` where it does not.
    pub(super) fn waits_ms(&self, now: MonotonicNs, rules: &GuardConfig) -> Option<u64> {
        let waited_ms = u64::try_from(now.since(self.waits_since?).as_millis()).unwrap_or(u64::MAX);
        let is_short = rules.bugs.has(Bug::WaitEndsAtHorizon);
        let wait_ms = if is_short { rules.limits.horizon_ms() } else { rules.limits.wait_ms() };
        wait_ms.checked_sub(waited_ms).filter(|left_ms| *left_ms > 0)
    }

    /// The number of a peer that has waited is given up, as only an engine with an injected bug does.
    pub(super) fn forget_number_after_wait(&mut self, now: MonotonicNs, rules: &GuardConfig) {
        if self.waits_since.is_some() && self.waits_ms(now, rules).is_none() {
            (self.waits_since, self.window) = (None, Window::default());
        }
    }

    /// Whether nothing was accepted from it for so long that nothing can be fresh. A peer that waits is never forgotten: that
    /// would end its wait.
    pub(super) fn is_silent(&self, now: MonotonicNs, rules: &GuardConfig) -> bool {
        let is_old = now.since(self.accepted_at).as_millis() >= u128::from(rules.limits.max_peer_age_ms);
        let is_kept = self.is_unsupported && !rules.bugs.has(Bug::ForgetsUnsupported);
        let is_gone = self.regime != Regime::Unproven && self.window.highest() == Sequence(0);
        let is_spared = is_gone || self.waits_ms(now, rules).is_some();
        is_old && !is_kept && (!is_spared || rules.bugs.has(Bug::ForgetsWaiting))
    }

    /// Judges a message. Its sender's window does so, unless the sender moves to a durable counter, or its connection does not
    /// show the durable counter that it has.
    pub(super) fn judge(&self, arriving: &Arriving, rules: &GuardConfig) -> Result<Admission, Refusal> {
        if self.is_unsupported {
            return Err(Refusal::Unsupported);
        }
        if let Some(left_ms) = self.waits_ms(arriving.now, rules) {
            return Err(Refusal::Quarantined { left_ms });
        }
        // Only an engine with an injected bug believes a counter that nothing has shown.
        let is_believed = match self.regime {
            Regime::Unproven => self.window.highest() == Sequence(0) && rules.bugs.has(Bug::NewPeerProven),
            Regime::Durable => false,
            Regime::Migrates => rules.bugs.has(Bug::ProvenByTime),
        };
        match (self.regime, arriving.message.shown) {
            (Regime::Unproven, Some(Shown::Durable)) if !is_believed => Ok(Admission::Migrate),
            (Regime::Durable | Regime::Migrates, Some(Shown::Unproven)) if !is_believed => {
                Err(Refusal::Unproven)
            }
            _ => Ok(Admission::Accept(self.window.judge(arriving.message.sequence)?)),
        }
    }

    /// Accepts a message that was judged so.
    pub(super) fn accept(&mut self, arriving: &Arriving, bugs: Bugs) -> PeerUndo {
        let Message { sequence, shown, .. } = arriving.message;
        let (regime, accepted_at) = (self.regime, self.accepted_at);
        self.regime = if shown == Some(Shown::Durable) { Regime::Durable } else { Regime::Unproven };
        self.accepted_at = arriving.now;
        let storage_key = Arc::clone(&self.storage_key);
        PeerUndo { storage_key, window: self.window.accept(sequence, bugs), regime, accepted_at }
    }

    /// Takes the last acceptance back.
    pub(super) fn undo(&mut self, undo: PeerUndo) {
        self.storage_key = undo.storage_key;
        self.window.undo(undo.window);
        (self.regime, self.accepted_at) = (undo.regime, undo.accepted_at);
    }
}
