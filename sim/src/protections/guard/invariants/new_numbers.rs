//! Checks `guard/new-numbers`.

use super::model::Since;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::{Config, Observed};
use rustc_hash::FxHashSet;

#[derive(Debug, Default)]
pub(super) struct NewNumbers {
    config: Config,
    used: FxHashSet<(NodeId, u64)>,
    rolled_back: Since,
}

impl Judge for NewNumbers {
    const ID: &'static str = "guard/new-numbers";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A node with a durable counter never reuses a sequence number, even after a crash.";

    fn begin(&mut self, plan: &Plan) {
        (self.config, self.rolled_back) = (plan.config.said(), Since::rolled_back(plan));
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Observed::Signed { message, node, life, sequence, .. }) = event.seen::<Observed>()
            && found.checked_if(!self.config.is_earlier(node, life))
            && !self.used.insert((node, sequence.0))
        {
            if self.rolled_back.holds(node, found.at) {
                return found.tolerated("number-used-again");
            }
            let did = format!("signed message {message} as #{sequence}, which it had used before");
            found.did_wrong(node, did);
        }
    }
}
