//! When the guard forgets a peer, and how the watermark then covers that peer's messages.

use super::{CLEANUP_MS, Peers};
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::guard::events::GuardEvent;
use crate::guard::peer::Peer;
use crate::host::observe::RecordName;
use crate::units::{MonotonicNs, WallMs};

impl Peers {
    pub(super) fn remove_idle_if_due(&mut self, now: MonotonicNs, staging: &mut Staging<'_, Self>) {
        let is_due = now.since(self.cleaned_at).as_millis() >= CLEANUP_MS.into();
        if is_due && !self.config.bugs.has(Bug::NeverForgets) {
            self.remove_idle(now, staging);
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.peers.active_count() >= self.config.limits.max_peers
    }

    /// Removes every idle peer whose messages are stale or makes it dormant, and then evicts the dormant peers
    /// beyond their limit.
    pub(in crate::guard) fn remove_idle(&mut self, now: MonotonicNs, staging: &mut Staging<'_, Self>) {
        self.cleaned_at = now;
        let wall = self.clock.read(&self.host);
        // The idle time has been the retention, so only a wrong clock keeps a peer any longer.
        let believed = if self.is_full() { wall } else { self.clock.earliest_now() };
        let stale_before = self.stale_before(believed).max(self.given_up_before);
        let is_removable =
            |peer: &Peer| peer.is_idle(now, &self.config) && peer.stamped_before <= stale_before;
        for name in self.peers.names_where(is_removable) {
            let dormant = self.peers.get(&name).and_then(|peer| peer.to_dormant(&self.config));
            self.forget(name, dormant, staging);
        }
        for name in self.peers.excess_dormant(now, wall, &self.config) {
            self.forget(name, None, staging);
        }
    }

    /// Earlier timestamps are stale at `now`, so the watermark can cover them without refusing a fresh message.
    pub(super) fn stale_before(&self, now: WallMs) -> WallMs {
        if self.forgets_at_any_time() {
            return WallMs(u64::MAX);
        }
        WallMs(now.0.saturating_sub(self.config.limits.max_age_ms))
    }

    pub(super) fn forgets_at_any_time(&self) -> bool {
        self.config.bugs.has(Bug::ForgetsAhead) || self.forgets_fresh_messages()
    }

    /// The retention and the watermark would hide these injected bugs.
    fn forgets_fresh_messages(&self) -> bool {
        let bugs = [
            Bug::OneSidedHorizon,
            Bug::WaitEndsAtHorizon,
            Bug::WaitEndsAtRestart,
            Bug::PeerAgeUnchecked,
            Bug::ForgetsWaiting,
        ];
        bugs.into_iter().any(|bug| self.config.bugs.has(bug))
    }

    /// Reports that a peer is forgotten, and replaces it with its `dormant` form, if it has one.
    fn forget(&mut self, name: RecordName, dormant: Option<Peer>, staging: &mut Staging<'_, Self>) {
        let peer = self.peers.get(&name).expect("only known peers are forgotten");
        let highest = peer.window.highest();
        self.raise_watermark(peer.stamped_before);
        let transition = staging.transition();
        self.host.report(&GuardEvent::Forgotten { transition, record: name, highest });
        self.replace(name, dormant, staging);
    }

    pub(super) fn raise_watermark(&mut self, stamped_before: WallMs) {
        if !self.forgets_fresh_messages() {
            self.watermark = self.watermark.max(stamped_before);
        }
    }
}
