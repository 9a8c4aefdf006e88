//! Pairs every decision of a node with the observed history before it.
//!
//! [`History`] remembers what each sender has signed, and keeps a `Receiver` for each node with its arrivals,
//! crashes and faults. It does not read the engine's reports. When a node accepts or refuses a message, the
//! history returns a [`Decision`] with the facts that `guard/acted-once`, `guard/true-refusal` and
//! `guard/wait-ends` need.

mod decision;
mod quarantines;
mod receiver;
mod sequences;

pub(super) use decision::{Acceptance, Decision};

use super::records::{GuardRecord, PeerRecordNames, peer_record_names};
use crate::guard::format::{canonical_key, decode, regime_tag, storage_keys};
use crate::guard::{Config, Observed};
use decision::Signed;
use groundhog_core::accounts::account;
use groundhog_core::invariants::{RecordImage, View};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::plan::traffic::ExtraAccounts;
use groundhog_core::program::event::EventContext;
use groundhog_core::program::prelude::*;
use groundhog_core::world::network::REPLAYED;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use receiver::{Receiver, Verdict};
use rustc_hash::FxHashMap;

/// The number of insertions after which a guard rotates its filter of accepted sequences.
pub(super) const FILTER_CAPACITY: usize = 8_000;

/// The observed history of all nodes.
#[derive(Debug, Default)]
pub struct History {
    config: Config,
    seed: u64,
    signed: PagedMap<MessageId, Signed>,
    receivers: FxHashMap<NodeId, Receiver>,
    record_names: PeerRecordNames,
    extra_accounts: ExtraAccounts,
}

impl History {
    pub fn new(plan: &Plan) -> Self {
        let config = plan.config.read_validated();
        Self {
            config,
            seed: plan.seed,
            record_names: peer_record_names(plan),
            extra_accounts: ExtraAccounts::of(plan),
            ..Self::default()
        }
    }

    /// The events that [`event`](Self::event) reads.
    pub const EVENT_KINDS: EventMask =
        event_kinds![Ready, Died, ClockSet, DiskAnswered, Intended, NotSent, Seen];

    /// Records an event, and returns a decision if it accepts or refuses a message.
    pub(super) fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) -> Option<Decision> {
        self.record_world_event(at, event, view);
        if let Some(observed) = event.seen::<Observed>() {
            self.record_observed(at, observed);
        }
        let node_event = event.seen::<NodeEvent>()?;
        let refusal = match node_event {
            NodeEvent::Acted { .. } => None,
            // A tampered copy must be refused, and leaves no trace.
            NodeEvent::Refused { message, copy, .. } if self.config.tampering(message, copy).is_some() => {
                return None;
            }
            NodeEvent::Refused { why, .. } => Some(why),
            _ => return None,
        };
        Some(self.record_decision(at, &node_event, refusal, view))
    }

    fn signed(&self, message: MessageId) -> Signed {
        *self.signed.get(message).expect("a message is signed before it arrives")
    }

    /// Records a boot, a crash, a fault, or the start or failure of a send.
    fn record_world_event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) {
        match *event {
            Event::Ready { node, life } => {
                let receiver = self.receivers.entry(node).or_default();
                receiver.record_ready(node, life, &self.record_names, at, view);
                let inherited = (0..self.config.inherited_peers).map(NodeId);
                receiver.damaged_aliases =
                    inherited.clone().map(|peer| damaged_aliases(view, node, account(self.seed, peer))).sum();
                receiver.inherited_durable.get_or_insert_with(|| {
                    inherited
                        .filter(|peer| has_durable_record(view, node, account(self.seed, *peer)))
                        .collect()
                });
            }
            Event::Died { node, .. } => self.receivers.entry(node).or_default().record_crash(),
            Event::ClockSet { node, .. } => self.receivers.entry(node).or_default().clock_set_at = Some(at),
            Event::DiskAnswered { node, error: Some(_), .. } => {
                self.receivers.entry(node).or_default().disk_failed = true;
            }
            Event::Intended { node, .. } => self.receivers.entry(node).or_default().unsigned += 1,
            Event::NotSent { message, node, .. } if self.signed.get(message).is_none() => {
                self.receivers.entry(node).or_default().record_issue_ended(at);
            }
            _ => {}
        }
    }

    /// Records that a message was signed, or that a copy of it arrived.
    fn record_observed(&mut self, at: SimTime, observed: Observed) {
        match observed {
            Observed::Signed { message, node, life, sequence, stamped } => {
                let legacy_boot = self.config.is_legacy(node, life).then_some(life);
                let sender = self.extra_accounts.signer(message, node);
                let signed = Signed { sender, sequence: sequence.0, stamped_ms: stamped.0, legacy_boot };
                self.signed.insert(message, signed);
                self.receivers.entry(node).or_default().record_issue_ended(at);
            }
            Observed::Arrived { message, node, life, copy, now } => {
                let signed = self.signed(message);
                let is_legacy = self.config.is_legacy(node, life);
                let receiver = self.receivers.entry(node).or_default();
                // A copy that an attacker has altered does not count as an arrival.
                if self.config.tampering(message, copy).is_none() {
                    receiver.record_arrival(message, &signed, at, now.0, is_legacy);
                }
            }
        }
    }

    /// Builds the decision from the history so far, and then adds it to the history.
    fn record_decision(
        &mut self,
        at: SimTime,
        node_event: &NodeEvent,
        refusal: Option<&'static str>,
        view: &dyn View,
    ) -> Decision {
        let EventContext { message, node, life, copy } = node_event.context();
        let signed = self.signed(message);
        let record = GuardRecord::of_peer(node, signed.sender, self.record_names[&signed.sender]);
        let is_replayed = copy == REPLAYED;
        let verdict = Verdict { at, node, life, message, signed, record, refusal, is_replayed };
        self.receivers.entry(node).or_default().record_verdict(&verdict, &self.config, view)
    }
}

/// The number of bad records that the current boot has loaded under other spellings of the name of `peer`.
fn damaged_aliases(view: &dyn View, node: NodeId, peer: Did) -> usize {
    let canonical = canonical_key(peer);
    let aliases = storage_keys(peer).into_iter().filter(|key| *key != canonical);
    aliases.filter(|key| view.loaded_record(node, record_name(key)).is_bad()).count()
}

/// Whether the current boot has loaded a record which says that `peer` has declared a durable counter.
fn has_durable_record(view: &dyn View, node: NodeId, peer: Did) -> bool {
    storage_keys(peer).iter().any(|key| match view.loaded_record(node, record_name(key)).image {
        RecordImage::Whole { value, .. } => {
            matches!(decode(&value)[..], [_, regime, _, ..] if regime != regime_tag(Regime::Unproven))
        }
        RecordImage::Absent | RecordImage::Torn => false,
    })
}
