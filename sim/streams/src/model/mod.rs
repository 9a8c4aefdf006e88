//! State that is derived from events once and shared by all monitors.
//!
//! The models of batches and quotas are built from the engine's own reports. Invariants about outcomes must
//! not use these two models, so that an engine that misreports is still caught. Everything else comes from
//! what the simulator observes, and from what each node read when it opened its store.
//!
//! For each event, `SharedModel::before_monitors` runs first, then the monitors, then
//! `SharedModel::after_monitors`.

pub mod batches;
pub mod deliveries;
mod delivery_status;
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
#[expect(missing_docs, reason = "only hidden re-exports make its items public")]
pub(super) mod stalls;
pub mod store_acts;
pub(super) mod store_budget;
pub mod stored_records;
pub(super) mod stores;
mod transactions;
mod updates;

use super::{Burst, Route};
use batches::Batches;
use deliveries::Deliveries;
use groundhog_core::metrics::slices::Slices;
use groundhog_core::plan::Fault;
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

/// Whether a member of the ring has failed to open a connection since it last refreshed its view, because one
/// end had no free slot. The world passes it to the model without recording an event.
pub(crate) struct LacksSlot(pub bool);

/// What a node's drain pass was given, and what it left. The world passes it to the model without an event.
pub(crate) enum DrainPass {
    /// `fetched` has the mail that is due by the node's clock, and `ahead` the other valid mail with its hold times.
    Began {
        life: Life,
        inbox_len: usize,
        early_cancellations: u32,
        fetched: Vec<Transaction>,
        ahead: Vec<(Transaction, WallMs)>,
    },
    /// `waiting` has the digests of the due mail that a later pass may deliver.
    Ended {
        waiting: Vec<([u8; 32], Wait)>,
    },
    Cancelled,
}

/// A node's latest drain pass.
#[derive(Clone, Copy, Default)]
pub(crate) struct LatestPass {
    pub began: SimTime,
    /// The boot in which it runs, until it ends.
    pub runs_in: Option<Life>,
    pub inbox_len: usize,
    /// The number of mails that the node's application had taken before it.
    pub earlier_takes: usize,
    /// The passes of this boot that were cancelled before they had finished a dispatch, since one last dispatched mail and
    /// ended.
    pub early_cancellations: u32,
}

/// Why a drain pass has left a mail with its carriers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// A limit or a failed batch refused it.
    Refused,
    /// It was not tried, but custody was full, a limit refused its stream, or as much mail of its stream was refused or not due.
    Behind,
    /// It was not tried although the node had room for it.
    Neglected,
}

/// The state that monitors share.
pub struct SharedModel {
    /// The plan: limits, links, faults.
    pub plan: Arc<Plan>,
    /// Maps accounts to nodes.
    pub names: Names,
    /// The time slices of the metrics.
    pub(super) slices: Slices,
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
    /// The latest [`LacksSlot`] of each member of the ring.
    pub(super) lacks_slot: PerNode<bool>,
    /// The mail of each node's latest [`DrainPass::Began`].
    pub(super) fetched_mail: PerNode<Vec<Transaction>>,
    pub(super) latest_pass: PerNode<LatestPass>,
    pub(super) mail_ahead: PerNode<Vec<(Transaction, WallMs)>>,
    /// The mail of each node's latest [`DrainPass::Ended`], until the next pass begins.
    pub(super) waiting_mail: PerNode<Vec<([u8; 32], Wait)>>,
    /// Bounds on the growth of each node's store.
    pub(super) budget: StoreBudget,
    /// The nodes that have signed in each stream.
    pub(super) signers: Signers,
    /// What each node found when it last opened its store.
    stores: PerNode<Store>,
}

impl SharedModel {
    /// Why the node's latest drain pass has left this mail waiting, if it has.
    pub(super) fn wait_of(&self, node: NodeId, mail: &Transaction) -> Option<Wait> {
        let waiting = self.waiting_mail.get(node)?;
        waiting.iter().find(|(digest, _)| *digest == mail.digest).map(|(_, wait)| *wait)
    }

    /// Creates the state for the start of a run.
    pub fn new(plan: Arc<Plan>, names: Names) -> Self {
        Self {
            acts: store_acts::of_run(&plan, &names),
            slices: Slices::for_plan(&plan),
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
            lacks_slot: PerNode::default(),
            fetched_mail: PerNode::default(),
            latest_pass: PerNode::default(),
            mail_ahead: PerNode::default(),
            waiting_mail: PerNode::default(),
            budget: StoreBudget::default(),
            signers: Signers::default(),
            stores: PerNode::default(),
            plan,
            names,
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

    /// Whether the node may have deleted the files of a spent record in this boot, to free space on its full disk.
    pub(crate) fn may_be_freed(&self, node: NodeId, name: RecordName) -> bool {
        if !self.stores.get(node).is_some_and(|store| store.has_lacked_space) {
            return false;
        }
        let record = self.numbers.of_name(node, name);
        let is_lease = record.is_some_and(|record| self.numbers.identity(record).0 == Table::Sender);
        !is_lease && self.lifespans.may_be_retired(node, record)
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
        let of_node =
            self.names.key(&self.plan, (accounts.of(origin), accounts.of(burst.to), burst.class))?;
        let extra = self.plan.extra_accounts.get(message);
        Some(StreamKey {
            origin: extra.map_or(of_node.origin, |account| account.did(self.plan.seed)),
            ..of_node
        })
    }

    /// The number of store acts so far that should have erased the node's record of this stream in `table`,
    /// by clearing the record or removing the store. The stream starts afresh after such an act.
    pub(crate) fn reset_count(&self, node: NodeId, stream: &StreamKey, table: Table) -> usize {
        self.acts.values().filter(|change| change.has_begun && change.forgets(node, stream, table)).count()
    }

    /// How often the transaction with this [`DigestKey::word`] has arrived, at any node.
    pub fn arrivals(&self, word: u64) -> u32 {
        self.numbers.transactions.arrivals(word)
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
