//! Checks `registry/valid`, by the server's wall clock at the time that the handler starts.

use super::history::{Decision, SharedHistory};
use groundhog_core::program::prelude::*;

#[derive(Debug, Default)]
pub(super) struct Valid {
    pub history: SharedHistory,
}

impl Judge for Valid {
    const ID: &'static str = "registry/valid";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A message reaches the handler only if it is authentic, has not expired, and does not expire too far in the future.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        let Decision { node, message, expires_at_s, now_s, lifetime_limit_s, .. } = decision;
        if decision.refusal.is_some() {
            return;
        }
        found.checked();
        let problem = if !decision.authentic {
            "which its author did not sign".to_owned()
        } else if now_s > expires_at_s {
            format!("which expired {} s before", now_s - expires_at_s)
        } else if expires_at_s > now_s + lifetime_limit_s {
            format!("which is valid for {} s, {lifetime_limit_s} s is allowed", expires_at_s - now_s)
        } else {
            return;
        };
        found.violation_about(
            ViolationSubject::message(node, message),
            format!("handled message {message}, {problem}"),
        );
    }
}
