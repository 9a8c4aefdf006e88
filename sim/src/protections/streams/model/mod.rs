//! State that is derived from events once and shared by all monitors.
//!
//! A *monitor* checks an invariant or collects metrics. The models of batches and quotas are built from the
//! engine's own reports. Invariants about outcomes must not use these two models, so that an engine that
//! misreports is still caught. Everything else comes from what the simulator observes, and from what each
//! node read when it opened its store.
//!
//! A link-local transaction is checked only in memory and has no record. It is therefore charged to no slot,
//! and is left out of the count of arrivals.
//!
//! For each event, `SharedModel::before_monitors` runs first, then the monitors, then
//! `SharedModel::after_monitors`. A *store act* is a fault that edits a node's store, and a *bad record* is
//! one that its node could not restore.

pub mod batches;
pub mod deliveries;
pub mod fair_claim;
pub mod interning;
pub mod lifespan;
pub mod names;
pub(super) mod prelude;
pub(super) mod record_format;
pub mod reference_custody;
pub mod reference_quota;
pub mod reference_slots;
pub(super) mod refusals;
mod signers;
pub(super) mod specified;
pub(super) mod stalls;
pub mod store_acts;
pub(super) mod store_budget;
pub mod stored_records;
pub(super) mod stores;

#[doc(hidden)]
pub use crate::compat::renamed::streams::model::*;

use super::{Burst, Route};
use crate::plan::Fault;
use crate::sorted::SortedSet;
use batches::{Batches, NodeBatches};
use deliveries::Deliveries;
use interning::Interner;
use lifespan::Lifespans;
use prelude::*;
use reference_custody::ReferenceCustody;
use reference_quota::{DueCharge, ReferenceQuota};
use reference_slots::ReferenceSlots;
use signers::Signers;
use stalls::Stall;
use std::collections::BTreeSet;
use std::sync::Arc;
use store_acts::StoreActs;
use store_budget::StoreBudget;
use stores::{BadRecord, Store};

/// The state that monitors share.
pub struct SharedModel {
    /// The plan: limits, links, faults.
    pub plan: Arc<Plan>,
    /// Maps accounts to nodes.
    pub names: Names,
    /// What the plan does to stores. Only coverage points read this: an act may have no effect.
    pub acts: StoreActs,
    /// The indices of the stream, record and transaction that the current event refers to.
    pub numbers: Interner,
    /// The nodes that had opened their engines before the event.
    pub ready: BTreeSet<NodeId>,
    /// What became of each message.
    pub fates: Deliveries,
    /// Whether the event is the first dispatch of its message.
    pub is_first_dispatch: bool,
    /// Every node's batches.
    pub batches: Batches,
    /// The active faults that stall traffic.
    pub stalls: Vec<(FaultId, Stall)>,
    /// Clock readings at admissions and the spent times of records, as they were before the event.
    pub lifespans: Lifespans,
    /// Mail in custody, as it was before the event.
    pub custody: ReferenceCustody,
    /// What the slot model concludes from the event, such as that a new stream exceeded its slot's share.
    pub told: Option<SlotFinding>,
    /// The connection whose in-memory window judges the event's transaction, if it is link-local.
    pub link: Option<u32>,
    /// The value of `link` at each node's latest answer. The dispatch follows its answer immediately.
    last_answer_link: PerNode<Option<u32>>,
    /// The expected result if the event is a quota charge: `Some(None)` for success, or the reason for a
    /// refusal. `None` if it is unknown.
    pub quota_answer: Option<Option<&'static str>>,
    /// The reference model of each node's quota, including the current event.
    pub quotas: PerNode<ReferenceQuota>,
    /// The limits of every node's table.
    pub limits: SlotLimits,
    /// Bounds on each node's slot charges, including the current event.
    pub slots: PerNode<ReferenceSlots>,
    /// The quota charge that each node's current admission is expected to make. The simulated node reports
    /// it before the admission, independently of the engine.
    pub(super) due_charges: PerNode<Option<DueCharge>>,
    /// Bounds on the growth of each node's store.
    pub(super) budget: StoreBudget,
    /// The nodes that have signed in each stream.
    pub(super) signers: Signers,
    /// What each node found when it last opened its store.
    stores: PerNode<Store>,
    /// The number of arrivals of each transaction, by its [`DigestKey::word`].
    arrivals: FxHashMap<u64, u32>,
}

impl SharedModel {
    /// Creates the state for the start of a run.
    pub fn new(plan: Arc<Plan>, names: Names) -> Self {
        Self {
            acts: store_acts::of_run(&plan, &names),
            numbers: Interner::default(),
            ready: BTreeSet::new(),
            fates: Deliveries::new(&plan),
            is_first_dispatch: false,
            batches: Batches::default(),
            stalls: Vec::new(),
            lifespans: Lifespans::default(),
            custody: ReferenceCustody::default(),
            told: None,
            link: None,
            last_answer_link: PerNode::default(),
            quota_answer: None,
            quotas: PerNode::default(),
            limits: plan.config.slot_limits(),
            slots: PerNode::default(),
            due_charges: PerNode::default(),
            budget: StoreBudget::default(),
            signers: Signers::default(),
            stores: PerNode::default(),
            arrivals: FxHashMap::default(),
            plan,
            names,
        }
    }

    /// Applies the updates that monitors must see together with the event.
    #[inline]
    pub(super) fn before_monitors(&mut self, event: &Event<'_>, view: &dyn View) {
        // Each model's `event` method updates it. `at` returns a node's entry, and creates it if necessary.
        self.numbers.event(event);
        self.budget.event(event);
        self.signers.event(event, &self.numbers);
        self.is_first_dispatch = self.fates.event(event);
        self.told = None;
        self.link = None;
        match event {
            Event::Engine { node, event, .. } => {
                if let Report::Commit(CommitEvent::Opened { .. }) = event {
                    self.load_store(*node, view);
                }
                self.batches.event(*node, event);
                if let Some(limits) = &self.plan.config.quota {
                    self.quota_answer = self.quotas.at(*node).event(event, limits);
                }
            }
            Event::World(World::Booted { node, life, .. }) => {
                // The previous incarnation's memory is gone.
                *self.batches.at(*node) = NodeBatches::default();
                self.stores.at(*node).booted(*life);
                self.update_slots(*node, event);
            }
            Event::World(World::Ready { node, .. }) => self.load_store(*node, view),
            Event::World(World::FaultBegan { fault }) => {
                if let Some(change) = self.acts.get_mut(fault) {
                    change.has_begun = true;
                }
                let stall = self.fault(*fault).and_then(|fault| Stall::of(&self.plan, fault));
                if let Some(stall) = stall {
                    self.stalls.push((*fault, stall));
                }
            }
            Event::World(World::FaultEnded { fault }) => self.stalls.retain(|(id, _)| id != fault),
            // `passage` describes how the transaction reached admission.
            Event::Seen(Observed::Arrived { node, passage, .. }) => {
                self.link = passage.link;
                self.update_slots(*node, event);
            }
            Event::Seen(Observed::Answered { node, passage, .. }) => {
                self.link = passage.link;
                *self.last_answer_link.at(*node) = passage.link;
                self.update_slots(*node, event);
            }
            Event::Seen(Observed::Dispatched { node, .. }) => self.link = *self.last_answer_link.at(*node),
            Event::Seen(Observed::ConnectionAdmitted { node, .. })
            | Event::Seen(Observed::ConnectionRetired { node, .. }) => self.update_slots(*node, event),
            _ => {}
        }
    }

    /// Updates the models from the records that the node read when it opened its store.
    ///
    /// A record that a fault has touched may contradict the node's earlier answers. For each such receiver
    /// record, the lifespan, slot and custody models are reset to what the node read. The other records must
    /// be as the node left them, so their models are kept.
    ///
    /// This is called both when the engine reports the open and when the node becomes ready. Only the first
    /// call in each boot has an effect.
    fn load_store(&mut self, node: NodeId, view: &dyn View) {
        let store = self.stores.at(node);
        let touched_records = store.load(node, view);
        if touched_records.is_empty() {
            return;
        }
        // A restored record may belong to a stream that no event has named at this node.
        for restored in touched_records.iter().filter_map(|name| store.open.restored.get(name)) {
            self.numbers.intern_record(node, restored.stored.table(), restored.stored.key());
        }
        let mut touched_streams = SortedSet::new();
        let mut mail_in_custody = SortedSet::new();
        for name in touched_records {
            let Some(record) = self.numbers.of_name(node, name) else { continue };
            let (Table::Receiver, stream) = self.numbers.identity(record) else { continue };
            // The introducer and spent time of the restored record. A missing or bad record has neither.
            let mut charge = None;
            if let Some(Stored::Receiver { introducer, spent, custody, .. }) =
                store.open.restored.get(&name).map(|restored| &restored.stored)
            {
                charge = Some((*introducer, *spent));
                for mail in custody {
                    if let Some(transaction) = self.numbers.transaction_with_digest(node, &mail.digest) {
                        mail_in_custody.insert(transaction);
                    }
                }
            }
            touched_streams.insert(stream);
            self.lifespans.restore(record, charge.map(|(_, spent)| spent));
            self.slots.at(node).restore(record, charge);
        }
        for (transaction, delivery) in self.custody.deliveries_mut(node) {
            if touched_streams.contains(&delivery.stream) {
                delivery.restore(mail_in_custody.contains(transaction));
            }
        }
    }

    /// Passes an event to the slot model, unless it is link-local and therefore charged to no slot.
    fn update_slots(&mut self, node: NodeId, event: &Event<'_>) {
        if self.link.is_none() {
            self.told = self.slots.at(node).event(event, &self.limits, &self.numbers);
        }
    }

    /// Applies the updates that must wait until the monitors have read the event.
    #[inline]
    pub(super) fn after_monitors(&mut self, at: SimTime, event: &Event<'_>) {
        self.custody.observe(event, &self.numbers);
        match event {
            Event::World(World::Ready { node, .. }) => {
                self.ready.insert(*node);
                self.stores.at(*node).became_ready(at);
            }
            Event::World(World::Died { node, .. }) => _ = self.ready.remove(node),
            Event::Seen(Observed::Arrived { node, wall, transaction, .. }) => {
                // Every admission retires spent streams, even one that a link-local window judges.
                self.lifespans.arrived(*node, *wall);
                self.slots.at(*node).saw_clock(*wall);
                if self.link.is_none() {
                    self.lifespans.note_arrival(self.numbers.transaction(), self.numbers.record());
                    *self.arrivals.entry(DigestKey::word(&transaction.digest)).or_default() += 1;
                }
            }
            Event::World(World::Booted { node, .. }) => self.lifespans.booted(*node),
            Event::Seen(Observed::Answered { transaction, answer, .. })
                if self.link.is_none() && answer.dispatches() =>
            {
                self.lifespans.accepted(self.numbers.record(), transaction);
            }
            _ => {}
        }
    }

    /// The node's latest incarnation that has booted.
    pub(crate) fn life(&self, node: NodeId) -> Life {
        self.stores.get(node).map_or(Life(0), |store| store.life)
    }

    /// What the node found when it last opened its store.
    pub(crate) fn store(&self, node: NodeId) -> Option<&Store> {
        self.stores.get(node)
    }

    /// Describes the record if the node could not restore it at its latest open.
    pub(crate) fn bad_record(&self, node: NodeId, record: RecordName) -> Option<&BadRecord> {
        self.stores.get(node)?.bad.get(&record)
    }

    /// Whether the node's bad records, which are charged to no slot, leave its table too small for all
    /// shares.
    pub(crate) fn bad_records_crowd_shares(&self, node: NodeId) -> bool {
        let bad = self.stores.get(node).map_or(0, |store| store.bad.len() as u64);
        u64::from(self.plan.config.stream_capacity) < fair_claim::sum_of_shares(&self.limits) + bad
    }

    /// Whether the node's store was removed while its current incarnation was running.
    pub(crate) fn is_store_removed(&self, node: NodeId, view: &dyn View) -> bool {
        self.stores.get(node).is_some_and(|store| store.is_removed(node, view))
    }

    /// Describes a record for a violation message, by its stream if that is known.
    pub(crate) fn record_title(&self, node: NodeId, name: RecordName) -> String {
        let Some(record) = self.numbers.of_name(node, name) else { return format!("record {name}") };
        let (table, stream) = self.numbers.identity(record);
        format!("{} record {}", table.id(), self.names.stream(self.numbers.key(stream)))
    }

    /// The sender's stream of a message. Returns `None` for a lookup (`Route::Search`): it is signed for its
    /// first hop, which routing chooses, so the plan does not determine its stream.
    pub(crate) fn stream_of(&self, message: MessageId) -> Option<StreamKey> {
        let (origin, burst) = self.burst(message)?;
        if burst.route == Route::Search {
            return None;
        }
        let accounts = self.plan.accounts();
        self.names.key(&self.plan, (accounts.of(origin), accounts.of(burst.to), burst.class))
    }

    /// The number of store acts so far that should have erased the node's record of this stream in `table`,
    /// by clearing the record or removing the store. The stream starts afresh after such an act.
    pub fn begun_again(&self, node: NodeId, stream: &StreamKey, table: Table) -> usize {
        self.acts.values().filter(|change| change.has_begun && change.forgets(node, stream, table)).count()
    }

    /// How often the transaction with this [`DigestKey::word`] has arrived, at any node.
    pub fn arrivals(&self, word: u64) -> u32 {
        self.arrivals.get(&word).copied().unwrap_or(0)
    }

    /// The record that the event names.
    pub fn record(&self) -> RecordNumber {
        self.numbers.record()
    }

    /// The transaction that the event names.
    pub fn transaction(&self) -> TransactionNumber {
        self.numbers.transaction()
    }

    /// Looks up a fault of the plan.
    pub fn fault(&self, id: FaultId) -> Option<&Fault> {
        self.plan.faults.iter().find(|fault| fault.id == id)
    }

    /// The sender of a message and the burst that it belongs to.
    pub fn burst(&self, message: MessageId) -> Option<(NodeId, &Burst)> {
        let index = self.plan.actions.binary_search_by_key(&message.action, |action| action.id).ok()?;
        let action = &self.plan.actions[index];
        if let Act::Send(burst) = &action.act { Some((action.node, burst)) } else { None }
    }
}
