//! Checks `guard/acted-once`.

use super::coverage::count_coverage;
use super::model::{Acceptance, Decision, History};
use super::shared_history::SharedHistory;
use crate::ledger::mask::EventMask;
use crate::program::prelude::*;

/// Checks that no message is acted on twice, and counts the coverage points.
#[derive(Debug, Default)]
pub(super) struct ActedOnce(pub SharedHistory);

impl ActedOnce {
    /// Whether the message looks fresh again only because the wall clock lost time, after the guard had remembered it
    /// for as long as it must.
    fn is_fresh_again(&self, decision: &Decision, first: Acceptance, found: &Found<'_>) -> bool {
        let config = self.0.config;
        let clocks = found.view.clock_span(decision.node, first.arrived_at, found.at);
        let elapsed_ns = found.at.0 - first.arrived_at.0;
        // The guard measures its waits on the monotonic clock.
        let monotonic_ns = clocks.most_elapsed_ns(elapsed_ns);
        let lost_ns = clocks.lost_ms.saturating_mul(1_000_000).saturating_add(monotonic_ns - elapsed_ns);
        let forgets_after_wait = decision.damaged_at > Some(first.at)
            || config.earlier_lives > 0
            || config.inherits(decision.node, decision.signed.by);
        let remembered_ns = if forgets_after_wait {
            config.limits.quarantine_ns()
        } else {
            config.limits.max_peer_age_ms * 1_000_000
        };
        let is_fresh = decision.arrived_ms <= decision.signed.stamped_ms + config.limits.max_age_ms
            || decision.was_clock_set;
        is_fresh && monotonic_ns >= remembered_ns && lost_ns > remembered_ns - config.limits.quarantine_ns()
    }
}

impl Judge for ActedOnce {
    const ID: &'static str = "guard/acted-once";
    const EVENT_KINDS: EventMask = History::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node acts on each message from another node at most once, across crashes and restarts, and never on its own messages.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(event, found) else { return };
        count_coverage(&decision, found);
        found.checked();
        let Decision { node, life, record, message, signed, refused: None, .. } = decision else { return };
        if signed.by == node {
            let did = format!("acted on message {message}, which is its own");
            return found.violated(ViolationSubject::message(node, message), did);
        }
        let Some(first) = decision.before else { return };
        let semantics = self.0.config.record_version(node, life);
        // A guard reads its store only when it starts.
        if life > first.life && record.has_lost(found.view, first.life, signed.sequence, semantics) {
            found.tolerated("acted-again-after-rollback");
        } else if self.is_fresh_again(&decision, first, found) {
            found.tolerated("acted-again-after-clock-step");
        } else {
            let did = format!("acted on message {message} again (first t={})", first.at);
            found.violated(record.subject(found.view, first.arrived_at).with_clocks(first.arrived_at), did);
        }
    }
}
