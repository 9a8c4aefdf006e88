//! Checks `guard/acted-once`: a node accepts each message at most once, and never its own.
//!
//! The guard has two defences against a replay. It remembers the sender's sequences for a limited time, and
//! it refuses a message that is stale. With correct clocks, a message is stale before the guard forgets it. A
//! second acceptance is tolerated only if a fault has defeated this in one of two ways:
//!
//! - A disk fault lost the stored record that covered the message's sequence.
//! - The wall clock lost so much time that the message was still fresh after the guard had forgotten it, and the
//!   store lost the message's timestamp, so that the watermark did not cover it.

use super::coverage::count_coverage;
use super::history::{Acceptance, Decision, History};
use super::shared_history::SharedHistory;
use groundhog_core::accounts::SigningAccount;
use groundhog_core::invariants::Effect;
use groundhog_core::program::prelude::*;

/// Checks that no message is acted on twice, and counts the coverage points.
#[derive(Debug, Default)]
pub(super) struct ActedOnce {
    pub history: SharedHistory,
}

impl ActedOnce {
    /// Whether a later boot may have found neither the message's timestamp in the sender's record, nor a watermark
    /// that covers it. No release trusts the records of the legacy one.
    fn may_have_lost_timestamp(&self, decision: &Decision, earlier: Acceptance, found: &Found<'_>) -> bool {
        let Decision { node, life, record, .. } = *decision;
        let config = &self.history.config;
        life > earlier.life
            && (config.record_version(node, earlier.life) != config.record_version(node, life)
                || record.has_fault_effect(found.view, earlier.life)
                || found.view.effects(node, earlier.life).iter().any(Effect::has_damaged_watermark))
    }

    /// Whether a clock fault excuses accepting the message again now (`found.at`). The message must still
    /// look fresh, the guard must have had time to forget it, and the wall clock must have lost enough time
    /// to explain both.
    fn is_fresh_again(&self, decision: &Decision, earlier: Acceptance, found: &Found<'_>) -> bool {
        let config = self.history.config;
        let clocks = found.view.clock_span(decision.node, earlier.arrived_at, found.at);
        let elapsed_ns = found.at.0 - earlier.arrived_at.0;
        // The guard forgets by the monotonic clock, which can have advanced by this much.
        let monotonic_ns = clocks.most_elapsed_ns(elapsed_ns);
        // It judges freshness by the wall clock, which lags by what it lost and what the monotonic clock
        // gained.
        let wall_lag_ns = clocks.lost_ms.saturating_mul(1_000_000).saturating_add(monotonic_ns - elapsed_ns);

        // The guard normally remembers sequences until their sender expires as idle. It may remember them
        // only for a quarantine if a later boot found the sender's record damaged, if nodes upgrade from the
        // legacy release, or if the node may have started with old, unusable records of the sender.
        let was_damaged_since = decision.damaged_at > Some(earlier.at);
        let has_upgrades = config.earlier_lives > 0;
        let forgets_after_quarantine =
            was_damaged_since || has_upgrades || config.inherits(decision.node, decision.signed.sender.node);
        let remembered_ns = if forgets_after_quarantine {
            config.limits.quarantine_ns()
        } else {
            config.limits.max_peer_age_ms * 1_000_000
        };

        // If the clock was set while the message waited, the guard may have read a time at which it was
        // fresh.
        let is_fresh = decision.arrived_ms <= decision.signed.stamped_ms + config.limits.max_age_ms
            || decision.was_clock_set;
        let may_have_forgotten = monotonic_ns >= remembered_ns;
        // With correct clocks, a message is stale after the length of a quarantine. The guard remembers it
        // for this much longer, so a smaller lag excuses nothing.
        let safety_margin_ns = remembered_ns - config.limits.quarantine_ns();
        is_fresh && may_have_forgotten && wall_lag_ns > safety_margin_ns
    }
}

impl Judge for ActedOnce {
    const ID: &'static str = "guard/acted-once";
    const EVENT_KINDS: EventMask = History::EVENT_KINDS;
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node acts on each message from another node at most once, across crashes and restarts, and never on its own messages.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        count_coverage(&decision, found);
        found.checked();
        // Only an acceptance can violate this invariant.
        let Decision { node, life, record, message, signed, refusal: None, .. } = decision else { return };
        if signed.sender == SigningAccount::own(node) {
            let did = format!("acted on message {message}, which is its own");
            return found.violation_about(ViolationSubject::message(node, message), did);
        }
        let Some(earlier) = decision.previous_acceptance else { return };
        let format_version = self.history.config.record_version(node, life);
        // A guard reads its store only when it starts, so a lost record matters only after a restart.
        if life > earlier.life && record.has_lost(found.view, earlier.life, signed.sequence, format_version) {
            found.tolerated("acted-again-after-rollback");
        } else if self.is_fresh_again(&decision, earlier, found)
            && self.may_have_lost_timestamp(&decision, earlier, found)
        {
            found.tolerated("acted-again-after-clock-step");
        } else {
            let did = format!("acted on message {message} at t={}, and again", earlier.at);
            found.violation_about(
                record.subject(found.view, earlier.arrived_at).with_clocks(earlier.arrived_at),
                did,
            );
        }
    }
}
