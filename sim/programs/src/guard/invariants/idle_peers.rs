//! Tells `recovery/space` which records of a guard have expired. A record does not show its idle time, so this follows the
//! guard's reports, which `guard/verdict` checks.

use crate::guard::Config;
use crate::guard::format::storage_keys;
use crate::guard::limits::GuardLimits;
use groundhog_core::invariants::View;
use groundhog_core::program::prelude::*;
use groundhog_core::world::liveness::space::{Layout, StoreFacts};
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::{Decision, GuardEvent, Hold};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use std::ops::Range;

/// The least time between two cleanups.
const CLEANUP_NS: u64 = 60_000_000_000;

const FOREVER: u64 = u64::MAX;

/// Times are by the node's monotonic clock.
pub(super) struct IdlePeers {
    node: NodeId,
    layout: Layout,
    limits: GuardLimits,
    /// When each peer expires, and the records that it can have.
    peers: SortedMap<Did, (u64, Vec<RecordName>)>,
    /// The peers with an acceptance that a failed batch would undo.
    pending: SortedSet<Did>,
    /// The latest message or new lease.
    triggered_ns: u64,
    next_cleanup_ns: u64,
    /// The current batch must free the peers that had expired by this time.
    due_ns: u64,
}

impl IdlePeers {
    fn keep(&mut self, peer: Did, active_until_ns: u64) {
        let records = || storage_keys(peer).iter().map(|key| record_name(key)).collect();
        let (expires_ns, _) = self.peers.entry(peer).or_insert_with(|| (0, records()));
        let idle_ns = self.limits.max_peer_age_ms.saturating_mul(1_000_000);
        *expires_ns = active_until_ns.saturating_add(idle_ns).max(*expires_ns);
    }

    fn on_report(&mut self, report: &GuardEvent, now_ns: u64) {
        match *report {
            GuardEvent::Restored { peer: Some(peer), regime, hold, .. } => match (regime, hold) {
                (Regime::Unproven, Hold::None) => self.keep(peer, now_ns),
                (Regime::Unproven, Hold::Quarantine) => self.keep(peer, now_ns + self.limits.quarantine_ns()),
                _ => self.keep(peer, FOREVER),
            },
            GuardEvent::Migrates { peer, .. } => self.keep(peer, FOREVER),
            GuardEvent::Forgotten { .. } => self.next_cleanup_ns = now_ns + CLEANUP_NS,
            GuardEvent::Reserved { staged: Some(_), .. } => self.triggered_ns = now_ns,
            GuardEvent::Judged { from, decision, staged, .. } => {
                self.triggered_ns = now_ns;
                if staged.is_some() {
                    self.pending.insert(from);
                } else if let Decision::Accepted(_) = decision {
                    self.keep(from, now_ns);
                }
            }
            _ => {}
        }
    }
}

impl StoreFacts for IdlePeers {
    type Config = Config;

    fn config(plan: &Plan) -> Config {
        plan.config.read_validated()
    }

    fn new(config: &Config, node: NodeId, life: Life) -> Self {
        let spare_bytes = config.limits.journal_spare_bytes.into();
        Self {
            node,
            layout: if config.has_journal(node, life) {
                Layout::Journal { spare_bytes }
            } else {
                Layout::Files
            },
            limits: config.limits,
            peers: SortedMap::new(),
            pending: SortedSet::new(),
            triggered_ns: 0,
            next_cleanup_ns: 0,
            due_ns: 0,
        }
    }

    fn layout(&self) -> Layout {
        self.layout
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) {
        let now_ns = view.monotonic_clock(self.node, at).map_or(0, |now| now.0);
        if let Some((_, report)) = event.reported() {
            self.on_report(report, now_ns);
        }
        let Event::Commit { event, .. } = event else { return };
        match event {
            CommitEvent::BatchClosed { .. } => {
                self.due_ns = match self.layout {
                    Layout::Files => now_ns,
                    // A journal frees peers only in a cleanup, which a message or a new lease starts once a minute.
                    Layout::Journal { .. } if self.triggered_ns < self.next_cleanup_ns => 0,
                    Layout::Journal { .. } => self.triggered_ns.saturating_sub(CLEANUP_NS),
                }
            }
            CommitEvent::BatchDurable { .. } => {
                for peer in std::mem::take(&mut self.pending) {
                    self.keep(peer, now_ns);
                }
            }
            CommitEvent::BatchFailed { .. } => self.pending.clear(),
            _ => {}
        }
    }

    fn expired(&self, period: Range<SimTime>, view: &dyn View) -> SortedSet<RecordName> {
        // After a wrong clock, the messages of an idle peer need longer to become stale.
        let error_ms = view.clock_span(self.node, SimTime(0), period.end).most_gained_ms(period.end.0);
        let margin_ms =
            self.limits.max_peer_age_ms.saturating_sub(self.limits.max_age_ms + self.limits.max_skew_ms);
        let late_ns = error_ms.saturating_sub(margin_ms).saturating_mul(1_000_000);
        let mut expired = SortedSet::new();
        for (peer, (expires_ns, records)) in &self.peers {
            if expires_ns.saturating_add(late_ns) <= self.due_ns && !self.pending.contains(peer) {
                expired.extend(records);
            }
        }
        expired
    }
}
