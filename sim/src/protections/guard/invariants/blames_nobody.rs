//! Checks `guard/blames-nobody`.

use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::Config;
use crate::protections::guard::tampering::Tampering;

/// Checks that a peer is penalised only for a forged envelope.
#[derive(Debug, Default)]
pub(super) struct BlamesNobody(Config);

impl Judge for BlamesNobody {
    const ID: &'static str = "guard/blames-nobody";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer is never penalised for a third party's replay, a slow network, or the receiver's own disk or clock.";

    fn begin(&mut self, plan: &Plan) {
        self.0 = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(NodeEvent::Refused { .. }) = event.seen::<NodeEvent>() {
            found.checked();
        }
        if let Some(NodeEvent::Blamed { message, node, copy, what, .. }) = event.seen::<NodeEvent>()
            && matches!(self.0.tampering(message, copy), None | Some(Tampering::Loopback))
        {
            let did = format!("blamed an honest peer for {what}, because of message {message}");
            found.violated(ViolationSubject::message(node, message), did);
        }
    }
}
