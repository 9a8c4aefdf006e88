//! Checks `guard/new-numbers`: a node with a durable counter signs each sequence only once. Reuse after a
//! restart is tolerated if a fault lost the version of the lease that covered the sequence.

use super::records::GuardRecord;
use crate::guard::format::CURRENT_VERSION;
use crate::guard::{Config, Observed};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;

/// The boot in which a sequence was signed, and the time.
#[derive(Clone, Copy, Debug)]
struct SequenceUse {
    life: Life,
    at: SimTime,
}

#[derive(Debug, Default)]
pub(super) struct NewNumbers {
    config: Config,
    /// The latest use of each sequence of each node.
    used: PagedMap<(NodeId, u64), SequenceUse>,
}

impl Judge for NewNumbers {
    const ID: &'static str = "guard/new-numbers";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A node with a durable counter never reuses a sequence number, even after a crash.";

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(Observed::Signed { message, node, life, sequence, .. }) = event.seen::<Observed>() else {
            return;
        };
        // The legacy release restarts its counter at each boot by design.
        let has_durable_counter = !self.config.is_legacy(node, life);
        if !found.checked_if(has_durable_counter) {
            return;
        }
        let current_use = SequenceUse { life, at: found.at };
        let Some(earlier) = self.used.insert((node, sequence.0), current_use) else { return };
        let lease = GuardRecord::lease(node);
        if life > earlier.life && lease.has_lost(found.view, earlier.life, sequence.0, CURRENT_VERSION) {
            return found.tolerated("number-used-again");
        }
        let did = format!("signed message {message} as #{sequence}, which it had used before");
        found.violation_about(lease.subject(found.view, earlier.at), did);
    }
}
