//! Checks `guard/durable-first` against every disk state that a power failure could leave.

use super::model::Since;
use crate::accounts::account;
use crate::invariants::RecordImage;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::{Config, Observed};
use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::record::{OWN_KEY, Row, SEMANTICS, decode, decode_own, peer_key};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::WallMs;
use rustc_hash::FxHashMap;
use std::sync::LazyLock;

static OWN_RECORD: LazyLock<RecordName> = LazyLock::new(|| record_name(OWN_KEY));

#[derive(Debug, Default)]
pub(super) struct DurableFirst {
    /// The name of each node's record in its peers' stores.
    records: Vec<RecordName>,
    config: Config,
    signed: FxHashMap<MessageId, (NodeId, u64, WallMs)>,
    rolled_back: Since,
}

impl DurableFirst {
    /// Whether each record that a power failure could leave covers the number. A damaged one makes its peer wait, and forbids
    /// its node to send.
    fn covers(
        &self,
        found: &mut Found<'_>,
        node: NodeId,
        record: RecordName,
        covered: impl Fn(&[u8]) -> bool,
    ) -> bool {
        let covers = |image: &RecordImage| match image {
            RecordImage::Absent => false,
            RecordImage::Torn => true,
            RecordImage::Whole { value, .. } => covered(value),
        };
        let is_rolled_back = self.rolled_back.holds(node, found.at);
        !found.checked_if(!is_rolled_back) || found.view.surviving_images(node, record).iter().all(covers)
    }
}

impl Judge for DurableFirst {
    const ID: &'static str = "guard/durable-first";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A sequence is sent or accepted only after a durable record covers it.";

    fn begin(&mut self, plan: &Plan) {
        let record = |node| record_name(&peer_key(&account(plan.seed, NodeId(node as u16))));
        self.records = (0..plan.nodes.len()).map(record).collect();
        (self.config, self.rolled_back) = (plan.config.said(), Since::rolled_back(plan));
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Observed::Signed { message, node, life, sequence, stamped }) = event.seen::<Observed>() {
            let is_in_memory = self.config.is_earlier(node, life);
            self.signed.insert(message, (node, sequence.0, stamped));
            let covered = |value: &[u8]| decode_own(value, SEMANTICS) >= Some(sequence.0);
            if !is_in_memory && !self.covers(found, node, *OWN_RECORD, covered) {
                let did = format!("signed #{sequence}, which it could use again after a power failure");
                found.did_wrong(node, did);
            }
        }
        let Some(Seen::Acted { message, node, life, .. }) = event.seen::<Seen>() else { return };
        let (by, sequence, stamped) = self.signed[&message];
        // The commit took so long that the same batch may have dropped the number, which is stale now.
        let stale_after = WallMs(stamped.0 + self.config.limits.max_age_ms);
        if found.view.wall_clock(node, found.at).is_some_and(|now| now > stale_after) {
            return found.skipped();
        }
        let semantics = self.config.record_version(node, life);
        let covered = |value: &[u8]| {
            let row = decode(value, semantics, Bugs::NONE);
            let Some(Row::Current { highest, regime, .. }) = row else { return false };
            // A migration in the same batch drops the number, but makes the peer wait until the message is stale.
            highest.0 >= sequence || regime == Regime::Migrates
        };
        if !self.covers(found, node, self.records[by.index()], covered) {
            let did = format!("acted on #{sequence} of {by} before its record was durable");
            found.did_wrong(node, did);
        }
    }
}
