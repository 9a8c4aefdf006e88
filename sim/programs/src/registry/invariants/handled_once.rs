//! Checks `registry/handled-once`.
//!
//! A second handling is tolerated if the registry no longer had to hold the id: after a restart, or after it
//! released the id of a rejected message.

use super::coverage::count_coverage;
use super::history::{Decision, IdState, SharedHistory};
use groundhog_core::program::prelude::*;

/// Checks that no message is handled twice, and counts the coverage points.
#[derive(Debug, Default)]
pub(super) struct HandledOnce {
    pub history: SharedHistory,
}

impl Judge for HandledOnce {
    const ID: &'static str = "registry/handled-once";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "At most one delivery of a valid message reaches the handler, across all connections.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        count_coverage(&decision, found);
        found.checked();
        if decision.refusal.is_some() {
            return;
        }
        let Some(earlier) = decision.previous_handling else { return };
        let has_restarted = earlier.life != decision.life;
        match earlier.state {
            _ if has_restarted => found.tolerated("handled-again-after-restart"),
            IdState::Free => found.tolerated("handled-again-after-rejection"),
            IdState::Running | IdState::Reserved => {
                let Decision { node, message, .. } = decision;
                let first_at = earlier.at;
                let meanwhile =
                    if earlier.state == IdState::Running { ", whose handler was still running" } else { "" };
                let description = format!("handled message {message} again (first t={first_at}){meanwhile}");
                found.violation_about(
                    ViolationSubject::message(node, message).with_clocks(first_at),
                    description,
                );
            }
        }
    }
}
