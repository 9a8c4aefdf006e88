//! Checks `guard/acted-once`.

use super::coverage::reach;
use super::model::{Book, Decision, with_drift};
use super::shared_book::SharedBook;
use crate::ledger::mask::EventMask;
use crate::program::prelude::*;

/// Also counts the coverage points.
#[derive(Debug, Default)]
pub(super) struct ActedOnce(pub SharedBook);

impl ActedOnce {
    /// Whether the guard was entitled to forget a message that is fresh only because its wall clock has lost time.
    fn is_fresh_again(&self, decision: &Decision, found: &Found<'_>) -> bool {
        let Some(first_came_at) = decision.accepted_copy_came_at else { return false };
        let config = self.0.config;
        let elapsed_ns = found.at.0 - first_came_at.0;
        // The guard measures its waits on the monotonic clock, which runs at most half again as fast as true time.
        let monotonic_ns =
            if self.0.is_untimed { elapsed_ns + elapsed_ns / 2 } else { with_drift(elapsed_ns) };
        let forgets_after_wait = decision.is_damaged
            || config.earlier_lives > 0
            || config.inherits(decision.node, decision.signed.by);
        let remembered_ns = if forgets_after_wait {
            config.limits.quarantine_ns()
        } else {
            config.limits.max_peer_age_ms * 1_000_000
        };
        let is_fresh = decision.came_ms <= decision.signed.stamped_ms + config.limits.max_age_ms
            || decision.was_clock_set;
        self.0.may_lose_time.holds(decision.node, found.at) && monotonic_ns >= remembered_ns && is_fresh
    }
}

impl Judge for ActedOnce {
    const ID: &'static str = "guard/acted-once";
    const EVENT_KINDS: EventMask = Book::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node acts on each message from another node at most once, across crashes and restarts, and never on its own messages.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(found.at, event) else { return };
        reach(&decision, found);
        found.checked();
        let Decision { node, message, signed, before, is_rolled_back, .. } = decision;
        match before {
            _ if decision.refused.is_some() => {}
            _ if signed.by == node => {
                found.did_wrong(node, format!("acted on message {message}, which is its own"));
            }
            None => {}
            Some(_) if is_rolled_back => found.tolerated("acted-again-after-rollback"),
            Some(_) if self.is_fresh_again(&decision, found) => {
                found.tolerated("acted-again-after-clock-step")
            }
            Some(first) => {
                found.did_wrong(node, format!("acted on message {message} again (first t={first})"));
            }
        }
    }
}
