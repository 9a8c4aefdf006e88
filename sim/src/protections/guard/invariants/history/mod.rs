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

use super::records::{GuardRecord, peer_record_names};
use crate::invariants::View;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::plan::processor_model::ProcessorModel;
use crate::program::event::EventContext;
use crate::program::prelude::*;
use crate::program::settle_time::packet_bytes;
use crate::protections::guard::{Config, Observed};
use crate::world::network::REPLAYED;
use decision::Signed;
use groundhog_engine::host::observe::RecordName;
use receiver::{Receiver, Verdict};
use rustc_hash::FxHashMap;

/// The number of insertions after which a guard rotates its filter of accepted sequences.
pub(super) const FILTER_CAPACITY: usize = 8_000;

/// The observed history of all nodes.
#[derive(Debug, Default)]
pub struct History {
    config: Config,
    signed: FxHashMap<MessageId, Signed>,
    receivers: FxHashMap<NodeId, Receiver>,
    /// An upper bound on the processor time for one message.
    message_work_ns: u64,
    processor: ProcessorModel,
    /// The most processor time of the disk operations in flight. Each takes it at its start, but is observed
    /// only at its end.
    unobserved_work_ns: u64,
    /// The name of each node's record in its peers' stores, by node index.
    record_names: Vec<RecordName>,
}

impl History {
    pub fn new(plan: &Plan) -> Self {
        let config: Config = plan.config.read_validated();
        let processor = plan.processor_model();
        // One message costs a frame and a verification. Probes can be queued before it and cost the same.
        Self {
            config,
            message_work_ns: plan.processor_time_ns(1, 1, packet_bytes(plan)) * config.load_factor(),
            processor,
            unobserved_work_ns: processor.file_cpu_ns.max(processor.flush_cpu_ns) * plan.concurrent_files(),
            record_names: peer_record_names(plan),
            ..Self::default()
        }
    }

    /// The events that [`event`](Self::event) reads.
    pub const EVENT_KINDS: EventMask = event_kinds![Ready, Died, ClockSet, Intended, DiskAnswered, Seen];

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

    /// Records a boot, a crash, a fault or work that the workload has caused.
    fn record_world_event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) {
        match *event {
            Event::Ready { node, life } => {
                self.receivers.entry(node).or_default().record_ready(
                    node,
                    life,
                    &self.record_names,
                    at,
                    view,
                );
            }
            Event::Died { node, .. } => self.receivers.entry(node).or_default().record_crash(),
            Event::ClockSet { node, .. } => self.receivers.entry(node).or_default().clock_set_at = Some(at),
            // The workload asks the node to send a message, which costs it a signature.
            Event::Intended { node, .. } => {
                self.receivers.entry(node).or_default().add_work(at, self.message_work_ns)
            }
            Event::DiskAnswered { node, operation, error, .. } => {
                let receiver = self.receivers.entry(node).or_default();
                receiver.add_work(at, self.processor.disk_cost_ns(operation));
                receiver.disk_failed |= error.is_some();
            }
            _ => {}
        }
    }

    /// Records that a message was signed, or that a copy of it arrived.
    fn record_observed(&mut self, at: SimTime, observed: Observed) {
        match observed {
            Observed::Signed { message, node, life, sequence, stamped } => {
                let legacy_boot = self.config.is_legacy(node, life).then_some(life);
                let signed =
                    Signed { sender: node, sequence: sequence.0, stamped_ms: stamped.0, legacy_boot };
                self.signed.insert(message, signed);
            }
            Observed::Arrived { message, node, life, copy, now } => {
                let signed = self.signed[&message];
                let is_legacy = self.config.is_legacy(node, life);
                let receiver = self.receivers.entry(node).or_default();
                receiver.add_work(at, self.message_work_ns);
                // A copy that an attacker has altered costs processor time, but does not count as an arrival.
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
        let signed = self.signed[&message];
        let record = GuardRecord::of_peer(node, signed.sender, self.record_names[signed.sender.index()]);
        let is_replayed = copy == REPLAYED;
        let verdict = Verdict { at, node, life, message, signed, record, refusal, is_replayed };
        let receiver = self.receivers.entry(node).or_default();
        let mut decision = receiver.record_verdict(&verdict, &self.config, view);
        decision.busy_ns += self.unobserved_work_ns;
        // The admission is queued after the verification, and so behind the work that has arrived since.
        if self.processor.admission_ns > 0 {
            decision.busy_ns += receiver.work_since_arrival_ns(message);
        }
        decision
    }
}
