//! Checks `guard/blames-nobody`: a node penalises a peer only for an envelope that was really forged.

use crate::guard::Config;
use crate::guard::tampering::Tampering;
use groundhog_core::program::prelude::*;

#[derive(Debug, Default)]
pub(super) struct BlamesNobody {
    config: Config,
}

impl Judge for BlamesNobody {
    const ID: &'static str = "guard/blames-nobody";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer is never penalised for a third party's replay, a slow network, or the receiver's own disk or clock.";

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        // Each refusal is an opportunity to blame a peer, so it counts as a case.
        if let Some(NodeEvent::Refused { .. }) = event.seen::<NodeEvent>() {
            found.checked();
        }
        // A loopback replay leaves the envelope intact, so it is no forgery either.
        if let Some(NodeEvent::Blamed { message, node, copy, what: misconduct, .. }) =
            event.seen::<NodeEvent>()
            && matches!(self.config.tampering(message, copy), None | Some(Tampering::Loopback))
        {
            let did = format!("blamed an honest peer for {misconduct}, because of message {message}");
            found.violation_about(ViolationSubject::message(node, message), did);
        }
    }
}
