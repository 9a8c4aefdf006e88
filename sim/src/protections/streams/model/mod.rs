//! State that is derived from events once and shared by all monitors.
//!
//! Batches and quotas come from the engine's reports, so outcome invariants must not use them. Everything
//! else comes from observed events and the plan. Charges and arrivals exclude link-local windows, which are
//! never stored.

pub mod batches;
pub mod deliveries;
pub mod interning;

use super::Burst;
use super::invariants::lifespan::Lifespans;
use super::invariants::prelude::*;
use super::invariants::reference_custody::CustodyBook;
use super::invariants::reference_quota::ReferenceQuota;
use super::invariants::reference_slots::ReferenceSlots;
use super::invariants::stalled_class::Stall;
use super::invariants::store_acts::{self, StoreActs};
use super::invariants::store_budget::StoreBudget;
use crate::invariants::View;
use crate::plan::Fault;
use batches::{Batches, NodeBatches};
use deliveries::Fates;
use interning::Numbers;
use std::sync::Arc;

/// See the module.
pub struct Known {
    /// The plan: limits, links, faults.
    pub plan: Arc<Plan>,
    /// Which account is which node's.
    pub names: Names,
    /// What the plan does to stores.
    pub acts: StoreActs,
    /// What the event names, by number.
    pub numbers: Numbers,
    /// The nodes that had opened their engines before the event.
    pub ready: BTreeSet<NodeId>,
    /// What became of each message.
    pub fates: Fates,
    /// Whether the event is the first dispatch of its message.
    pub is_first_dispatch: bool,
    /// Every node's batches.
    pub batches: Batches,
    /// The stalls that are on.
    pub stalls: Vec<(FaultId, Stall)>,
    /// Clocks at admissions, and when what was accepted is spent; as they were before the event.
    pub lifespans: Lifespans,
    /// Mail in custody, as it was before the event.
    pub custody: CustodyBook,
    /// What the event says of charges.
    pub told: Option<Told>,
    /// The connection whose window in memory judges the event's transaction, if one does.
    pub link: Option<u32>,
    /// The same of what was answered last at each node: its dispatch follows at once.
    answered_by: PerNode<Option<u32>>,
    /// How the reference answers where an engine asks its quota: why not, if so; `None` where that is not known.
    pub quota_answer: Option<Option<&'static str>>,
    /// Each node's quota as the reference keeps it, the event included.
    pub quotas: PerNode<ReferenceQuota>,
    /// The limits of every node's table.
    pub limits: SlotLimits,
    /// Who is charged with what at each node, the event included.
    pub slots: PerNode<ReferenceSlots>,
    pub(super) budget: StoreBudget,
    /// Whether the event is a node's first boot after its disk was replaced with a backup.
    pub(super) boots_from_backup: bool,
    /// Acts on the stores of running nodes. They take full effect at the next boot.
    unnoticed: Vec<Touch>,
    arrivals: FxHashMap<u64, u32>,
}

impl Known {
    /// Of a run that has not begun.
    pub fn new(plan: Arc<Plan>, names: Names) -> Self {
        Self {
            acts: store_acts::of_run(&plan, &names),
            numbers: Numbers::default(),
            ready: BTreeSet::new(),
            fates: Fates::new(&plan),
            is_first_dispatch: false,
            batches: Batches::default(),
            stalls: Vec::new(),
            lifespans: Lifespans::default(),
            custody: CustodyBook::default(),
            told: None,
            link: None,
            answered_by: PerNode::default(),
            quota_answer: None,
            quotas: PerNode::default(),
            limits: plan.config.slot_limits(),
            slots: PerNode::default(),
            budget: StoreBudget::default(),
            boots_from_backup: false,
            unnoticed: Vec::new(),
            arrivals: FxHashMap::default(),
            plan,
            names,
        }
    }

    /// What is to be known when monitors read the event.
    #[inline]
    pub(super) fn before(&mut self, event: &Event<'_>, view: &dyn View) {
        self.numbers.event(event);
        self.budget.event(event);
        self.boots_from_backup = false;
        self.is_first_dispatch = self.fates.event(event);
        (self.told, self.link) = (None, None);
        match event {
            Event::Engine { node, event, .. } => {
                self.batches.event(*node, event);
                if let Some(limits) = &self.plan.config.quota {
                    self.quota_answer = self.quotas.at(*node).event(event, limits);
                }
            }
            Event::World(World::Booted { node, .. }) => {
                // What the engine of the life before held in memory is gone.
                *self.batches.at(*node) = NodeBatches::default();
                self.apply_restore(*node, view);
                for touch in self.unnoticed.extract_if(.., |touch| touch.node == *node) {
                    self.slots.at(*node).touched(&touch, &self.numbers);
                }
                self.charge(*node, event);
            }
            Event::World(World::FaultBegan { fault }) => {
                if let Some(touch) = self.acts.get_mut(fault) {
                    touch.has_begun = true;
                    if touch.while_it_runs {
                        self.unnoticed.push(touch.clone());
                    }
                    for (record, stream) in self.numbers.receiver_records(touch.node) {
                        if touch.forgets(touch.node, stream, Table::Receiver) {
                            self.lifespans.forget(record);
                        }
                    }
                    self.slots.at(touch.node).touched(touch, &self.numbers);
                }
                let stall = self.fault(*fault).and_then(|fault| Stall::of(&self.plan, fault));
                self.stalls.extend(stall.map(|stall| (*fault, stall)));
            }
            Event::World(World::FaultEnded { fault }) => self.stalls.retain(|(stall, _)| stall != fault),
            Event::Seen(Seen::Arrived { node, passage, .. }) => {
                self.link = passage.link;
                self.charge(*node, event);
            }
            Event::Seen(Seen::Answered { node, passage, .. }) => {
                self.link = passage.link;
                *self.answered_by.at(*node) = passage.link;
                self.charge(*node, event);
            }
            Event::Seen(Seen::Dispatched { node, .. }) => self.link = *self.answered_by.at(*node),
            Event::Seen(Seen::ConnectionAdmitted { node, .. })
            | Event::Seen(Seen::ConnectionRetired { node, .. }) => self.charge(*node, event),
            _ => {}
        }
    }

    /// After a restore, the node's records may be older than what it has answered.
    fn apply_restore(&mut self, node: NodeId, view: &dyn View) {
        self.boots_from_backup = view.has_restored_disk(node);
        if self.boots_from_backup {
            self.numbers.receiver_records(node).for_each(|(record, _)| self.lifespans.forget(record));
            self.custody.restored(node);
        }
    }

    fn charge(&mut self, node: NodeId, event: &Event<'_>) {
        if self.link.is_none() {
            self.told = self.slots.at(node).event(event, &self.limits, &self.numbers);
        }
    }

    /// What is known once monitors have read it.
    #[inline]
    pub(super) fn after(&mut self, event: &Event<'_>) {
        self.custody.event(event, &self.numbers, &self.acts);
        match event {
            Event::World(World::Ready { node, .. }) => _ = self.ready.insert(*node),
            Event::World(World::Died { node, .. }) => _ = self.ready.remove(node),
            Event::Seen(Seen::Arrived { node, wall, transaction, .. }) => {
                // Every admission retires spent streams, even one that a link-local window judges.
                self.lifespans.arrived(*node, *wall);
                self.slots.at(*node).saw_clock(*wall);
                if self.link.is_none() {
                    self.lifespans.note_arrival(self.numbers.transaction(), self.numbers.record());
                    *self.arrivals.entry(DigestKey::word(&transaction.digest)).or_default() += 1;
                }
            }
            Event::World(World::Booted { node, .. }) => self.lifespans.booted(*node),
            Event::Seen(Seen::Answered { transaction, answer, .. })
                if self.link.is_none() && answer.dispatches() =>
            {
                self.lifespans.accepted(self.numbers.record(), transaction);
            }
            _ => {}
        }
    }

    /// How many acts on stores so far let this stream begin again in a table of the node.
    pub fn begun_again(&self, node: NodeId, stream: &StreamKey, table: Table) -> usize {
        self.acts.values().filter(|touch| touch.has_begun && touch.forgets(node, stream, table)).count()
    }

    /// How often a transaction of this [`DigestKey::word`] has arrived, anywhere.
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

    /// A fault of the plan.
    pub fn fault(&self, id: FaultId) -> Option<&Fault> {
        self.plan.faults.iter().find(|fault| fault.id == id)
    }

    /// The burst that a message is of, and its sender.
    pub fn burst(&self, message: MessageId) -> Option<(NodeId, &Burst)> {
        let place = self.plan.actions.binary_search_by_key(&message.action, |action| action.id).ok()?;
        let action = &self.plan.actions[place];
        if let Act::Send(burst) = &action.act { Some((action.node, burst)) } else { None }
    }
}
