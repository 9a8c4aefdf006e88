//! Checks `guard/durable-first` against every disk state that a power failure could leave.

use super::records::{GuardRecord, peer_record_names};
use crate::invariants::RecordImage;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::{Config, Observed};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::units::WallMs;
use rustc_hash::FxHashMap;

#[derive(Debug, Default)]
pub(super) struct DurableFirst {
    record_names: Vec<RecordName>,
    config: Config,
    /// The sender, the sequence, the timestamp and the true time of each signature.
    signed: FxHashMap<MessageId, (NodeId, u64, WallMs, SimTime)>,
}

impl DurableFirst {
    /// Whether a power failure could leave the record without the sequence, although no fault has undermined a version with it.
    fn is_at_risk(&self, found: &mut Found<'_>, record: GuardRecord, life: Life, sequence: u64) -> bool {
        let semantics = self.config.record_version(record.node, life);
        let is_intact = |image: &RecordImage| record.holds(image, sequence, semantics) == Some(true);
        let covers = |image: &RecordImage| *image == RecordImage::Torn || is_intact(image);
        if found.view.surviving_images(record.node, record.name).iter().all(covers) {
            found.checked();
            return false;
        }
        let is_excused = record.effects(found.view, life).iter().any(|effect| effect.destroyed(is_intact));
        found.checked_if(!is_excused)
    }
}

impl Judge for DurableFirst {
    const ID: &'static str = "guard/durable-first";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A sequence is sent or accepted only after a durable record covers it.";

    fn begin(&mut self, plan: &Plan) {
        self.record_names = peer_record_names(plan);
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Observed::Signed { message, node, life, sequence, stamped }) = event.seen::<Observed>() {
            self.signed.insert(message, (node, sequence.0, stamped, found.at));
            let lease = GuardRecord::lease(node);
            if !self.config.is_legacy(node, life) && self.is_at_risk(found, lease, life, sequence.0) {
                let did = format!("signed #{sequence}, which it could use again after a power failure");
                found.violated(lease.subject(found.view, SimTime(0)), did);
            }
        }
        let Some(NodeEvent::Acted { message, node, life, .. }) = event.seen::<NodeEvent>() else { return };
        let (by, sequence, stamped, signed_at) = self.signed[&message];
        // The commit took so long that the same batch may have dropped the number, which is stale now.
        let stale_after = WallMs(stamped.0 + self.config.limits.max_age_ms);
        if found.view.wall_clock(node, found.at).is_some_and(|now| now > stale_after) {
            return found.skipped();
        }
        let record = GuardRecord::of_peer(node, by, self.record_names[by.index()]);
        if self.is_at_risk(found, record, life, sequence) {
            let did = format!("acted on #{sequence} of {by} before its record was durable");
            found.violated(record.subject(found.view, signed_at), did);
        }
    }
}
