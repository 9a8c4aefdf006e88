//! Checks `guard/new-numbers`.

use super::records::GuardRecord;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::format::CURRENT_VERSION;
use crate::protections::guard::{Config, Observed};
use rustc_hash::FxHashMap;

#[derive(Debug, Default)]
pub(super) struct NewNumbers {
    config: Config,
    /// The latest use of each sequence of each node.
    used: FxHashMap<(NodeId, u64), (Life, SimTime)>,
}

impl Judge for NewNumbers {
    const ID: &'static str = "guard/new-numbers";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A node with a durable counter never reuses a sequence number, even after a crash.";

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Observed::Signed { message, node, life, sequence, .. }) = event.seen::<Observed>()
            && found.checked_if(!self.config.is_legacy(node, life))
            && let Some((used_in, used_at)) = self.used.insert((node, sequence.0), (life, found.at))
        {
            let lease = GuardRecord::lease(node);
            if life > used_in && lease.has_lost(found.view, used_in, sequence.0, CURRENT_VERSION) {
                return found.tolerated("number-used-again");
            }
            let did = format!("signed message {message} as #{sequence}, which it had used before");
            found.violated(lease.subject(found.view, used_at), did);
        }
    }
}
