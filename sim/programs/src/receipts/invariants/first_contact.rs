//! Checks `receipts/first-contact`. On first contact, two devices have not been introduced yet, so the sender
//! cannot prove its identity. The receiver must not drop its message for that reason.

use groundhog_core::program::prelude::*;
use groundhog_core::world::network::REPLAYED;

#[derive(Debug)]
pub struct FirstContact;

impl Judge for FirstContact {
    const ID: &'static str = "receipts/first-contact";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node never drops a message as unauthenticated if it comes from its real sender, even if the two nodes have not been introduced yet. It may drop an attacker's replay.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(node_event) = event.seen::<NodeEvent>() else { return };
        let (NodeEvent::Acted { copy, .. } | NodeEvent::Refused { copy, .. }) = node_event else { return };
        // An attacker's replay does not come from the sender, so it may be dropped.
        if copy == REPLAYED {
            return;
        }
        found.checked();
        if let NodeEvent::Refused { message, node, why: "not-bound", .. } = node_event {
            let description = format!(
                "dropped message {message} as unauthenticated, although its sender cannot authenticate on first contact"
            );
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }
}
