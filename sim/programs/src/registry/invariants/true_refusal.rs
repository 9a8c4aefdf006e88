//! Checks `registry/true-refusal`: the observed history justifies the reason that a server gives for each
//! refusal.

use super::history::{Decision, SharedHistory};
use crate::registry::RefusalKind;
use crate::registry::RefusalKind::*;
use groundhog_core::program::prelude::*;

#[derive(Debug, Default)]
pub(super) struct TrueRefusal {
    pub history: SharedHistory,
}

impl Judge for TrueRefusal {
    const ID: &'static str = "registry/true-refusal";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every refusal has a true reason. For example, a message is refused as a duplicate only if its id was reserved before, and for lack of room only if the registry is at its limit. A forged or refused message never causes the refusal of another message.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        let Some(reason) = decision.refusal else { return };
        let Decision { node, message, expires_at_s, now_s, other_held_ids, entry_limit, .. } = decision;
        // If the message had expired before the clock went back, the registry may have forgotten the id,
        // which then counts as new.
        let is_reserved = decision.is_reserved() && !decision.may_be_forgotten();
        let kind = RefusalKind::of(reason);
        let is_full_despite_room = kind == Some(Full) && !is_reserved && other_held_ids < entry_limit;
        if is_full_despite_room && decision.clock_went_back() {
            // The registry may still hold ids that had expired before the clock went back.
            return found.skipped();
        }
        found.checked();
        let is_justified = kind.is_some_and(|kind| match kind {
            Expired => now_s > expires_at_s,
            TooFar => expires_at_s > now_s + decision.lifetime_limit_s,
            // A correct clock that has passed the expiry refuses the message as expired.
            Forgotten => decision.may_be_forgotten() && now_s <= expires_at_s,
            Invalid => !decision.authentic,
            // The registry need not have forgotten an expired id, so this ignores `may_be_forgotten`.
            AlreadyReceived => decision.is_reserved(),
            // The registry looks for a duplicate first, so these two reasons apply only to new ids.
            Full => !is_reserved && other_held_ids >= entry_limit,
            // The registry has seen a newer certificate of the same signer.
            OldCertificate => !is_reserved && decision.newest_certificate > Some(decision.certificate),
        });
        if !is_justified {
            let evidence = if is_reserved { "it has handled it before" } else { "it has never handled it" };
            let description = format!(
                "refused message {message} as {reason}: {evidence}, and holds {other_held_ids} of {entry_limit} other ids"
            );
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }
}
