//! Sample events, a sample plan and a ledger for tests.
//!
//! The events cover every kind, and for every field two of them differ only in that field. An encoding that
//! omits a field therefore makes two samples equal, which the ledger's tests detect. Another test compares
//! their fingerprint with a constant, so changing or reordering a sample fails it.

mod engine;
mod links;
mod machine;
mod messages;

use super::checkers::StreamsMonitor;
use super::event::LANES;
use super::event::link::LinkEvent;
use super::event::subjects::Subjects;
use crate as streams;
use crate::event::transaction::{Answer, MailGone, MailStep, Passage, Transaction};
use crate::event::{Event, Observed, Report};
use crate::monitor::Monitor;
use crate::{Act, Burst, Config, invariants};
use engine::engine_reports;
use groundhog_core::invariants::{About, RecordImage, StoreUse, View};
use groundhog_core::ledger::actor::{Actor, Task};
use groundhog_core::ledger::event::Event as LedgerEvent;
use groundhog_core::ledger::loss::LossCause;
use groundhog_core::ledger::names::Names as TimelineNames;
use groundhog_core::ledger::{Ledger, LedgerOptions, Readers};
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::{
    Action, ClockPlan, Costs, Death, DiskLatency, DiskOperation, DiskProfile, Entry, Fault, FaultKind,
    LinkPlan, NodePlan, Plan, Profile, When,
};
use groundhog_core::units::{ActionId, FaultId, FrameNumber, Life, MessageId, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::{BatchNumber, Roles, Step, TransitionNumber};
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::streams::Introducer;
use groundhog_engine::streams::events::{CustodyChange, CustodyStall, Decision, EngineEvent};
use groundhog_engine::streams::key::{Class, StreamKey, Table};
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};
use groundhog_engine::streams::slots::CapacityLimit;
use groundhog_engine::streams::tables::counters::TableUse;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use links::link_events;
use machine::{node_events, ring_events};
use messages::{admission_events, sending_events};
use std::sync::Arc;

inventory::submit!(groundhog_core::protections::InitialList(|| vec![streams::Streams.into()]));

/// Converts a streams event to the form that all protections share, and passes it to `use_event`.
pub fn with_ledger_event<T>(event: &Event<'_>, use_event: impl FnOnce(&LedgerEvent<'_>) -> T) -> T {
    match event {
        Event::World(world_event) => use_event(world_event),
        Event::Seen(observed) => use_event(&LedgerEvent::Seen { event: observed }),
        Event::Engine { node, life, event: Report::Commit(commit_event) } => {
            use_event(&LedgerEvent::Commit { node: *node, life: *life, event: *commit_event })
        }
        Event::Engine { node, life, event: Report::Own(report) } => {
            use_event(&LedgerEvent::Engine { node: *node, life: *life, event: report })
        }
    }
}

/// A ledger with the metrics of streams and a given set of invariants. It accepts typed events.
pub struct TestLedger {
    ledger: Ledger,
    /// The task or part of the world to which the next events are attributed.
    actor: Actor,
}

impl TestLedger {
    pub fn new(plan: &Plan, invariants: Vec<(About, Box<dyn Monitor>)>, options: LedgerOptions) -> Self {
        let streams_plan = &Arc::new(parse_plan(plan.clone()));
        let nodes_by_account = invariants::Names::default();
        let readers = Readers {
            monitor: Box::new(StreamsMonitor::new(
                streams_plan,
                &nodes_by_account,
                invariants.into_iter().map(|(about, monitor)| (about, Some(monitor))).collect(),
                &options.invariants,
            )),
            // Timelines take the first byte of an account as its node's id.
            names: TimelineNames::new(Box::new(|did| Some(NodeId(u16::from(did.0[0])))), LANES, streams_plan),
            subjects: Box::new(Subjects::new(streams_plan)),
        };
        let ledger = Ledger::new(readers, options.unhashed, options.sink);
        Self { ledger, actor: Actor::World("nothing was due yet") }
    }

    pub fn set_actor(&mut self, actor: Actor) {
        self.actor = actor;
    }

    pub fn record(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) {
        with_ledger_event(event, |event| self.ledger.record(at, event, &self.actor, view));
    }

    pub fn finish(mut self, at: SimTime, view: &dyn View) -> Outcome {
        self.ledger.finish(at, view, true)
    }
}

/// Converts the `Plan` that all protections share, whose settings and actions are JSON, to the typed
/// `streams::Plan`.
pub fn parse_plan(plan: Plan) -> streams::Plan {
    streams::Plan::of(&plan.into()).expect("a plan of streams")
}

/// The arbitrary id of the only action of `plan`.
const ACTION: ActionId = ActionId(3);

/// A 24 s plan with these faults, in which node 0 sends `messages` messages to node 1. The other values are
/// arbitrary.
pub fn plan(nodes: u16, messages: u32, faults: Vec<FaultKind>) -> Plan {
    let burst = Burst { count: messages, every_us: 1_000, ..Burst::one(NodeId(1), Class::Application) };
    let fault = |(id, kind)| Fault::new(FaultId(id), When::Time { us: 1 }, kind, None);
    let profile = Profile {
        disk: DiskProfile::Strict,
        disk_latency: DiskLatency {
            metadata_ns: 1,
            transfer_ns: 1,
            flush_ns: 1,
            flush_directory_ns: 1,
            jitter_per_mille: 0,
        },
        costs: Costs { signature_ns: 1, verification_ns: 1, hash_kib_ns: 1, code_kib_ns: 1, handler_ns: 1 },
        disk_capacity_bytes: 0,
        disk_ignores_case: false,
    };
    Plan {
        seed: 1,
        schedule_seed: 1,
        bugs: vec![],
        config: Entry::of(&Config {
            network_id: 7,
            stream_capacity: 100,
            store_budget_bytes: 1_000_000,
            delegation_lifetime_ms: 1,
            transaction_lifetime_ms: 1,
            clock_tolerance_ms: 1,
            quota: None,
            ..Config::default()
        }),
        nodes: (0..nodes)
            .map(|id| NodePlan { id: NodeId(id), cores: 1, clock: ClockPlan::default(), role: None })
            .collect(),
        links: Vec::<LinkPlan>::new(),
        actions: vec![Action { id: ACTION, at_us: 0, node: NodeId(0), act: Act::Send(burst).into() }],
        faults: (0..).zip(faults).map(fault).collect(),
        quiesce_us: 12_000_000,
        end_us: 24_000_000,
        ..Plan::new("crash-mid-batch", crate::Streams.into(), profile)
    }
}

/// The id of the message with this index in the only action of [`plan`].
pub const fn message(ordinal: u32) -> MessageId {
    MessageId { action: ACTION, ordinal }
}

/// A fake store in which every file is intact and has the same generation (the batch that wrote it).
pub struct Store {
    pub generation: u64,
    pub bytes: u64,
    pub records: u64,
}

/// A store without a file.
pub const EMPTY_STORE: Store = Store { generation: 0, bytes: 0, records: 0 };

impl View for Store {
    fn surviving_generations(&self, _: NodeId, _: RecordName, into: &mut Vec<Option<u64>>) {
        into.push(Some(self.generation));
    }
    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage> {
        vec![self.visible_image(node, record)]
    }
    fn visible_image(&self, _: NodeId, _: RecordName) -> RecordImage {
        RecordImage::Whole { generation: self.generation, value: bytes::Bytes::new() }
    }
    fn visible_records(&self, _: NodeId) -> Vec<(RecordName, bool)> {
        vec![]
    }
    fn visible_orphan_markers(&self, _: NodeId) -> Vec<RecordName> {
        vec![]
    }
    fn store_use(&self, node: NodeId) -> StoreUse {
        // Each node holds a little more than the one before it.
        StoreUse { bytes: self.bytes + u64::from(node.0), records: self.records + u64::from(node.0) }
    }
    // No node publishes any state, such as counters.
    fn published_state(&self, _: NodeId) -> Option<Box<dyn std::any::Any>> {
        None
    }
}

/// A stream whose accounts repeat the bytes `origin` and `destination`.
pub const fn stream(network: u32, origin: u8, destination: u8, class: Class) -> StreamKey {
    StreamKey {
        network_id: NetworkId(network),
        origin: Did([origin; 20]),
        destination: Did([destination; 20]),
        class,
    }
}

pub const STREAM: StreamKey = stream(7, 1, 2, Class::Application);
pub const TRANSACTION: Transaction = Transaction {
    stream: STREAM,
    sequence: Sequence(41),
    digest: [9; 32],
    expires: WallMs(5),
    issued: WallMs(0),
};
pub const RECORD: RecordName = RecordName([5; 20]);
pub const OTHER_RECORD: RecordName = RecordName([6; 20]);

// The field values of the samples. Each field has a usual value and alternatives. Most alternatives are
// maximal, to test the longest encodings.
const NODE: NodeId = NodeId(3);
const OTHER_NODE: NodeId = NodeId(u16::MAX);
const BOOT: Life = Life(1);
const OTHER_BOOT: Life = Life(u32::MAX);
const MESSAGE: Option<MessageId> = Some(message(4));
const MAX_MESSAGE: Option<MessageId> = Some(MessageId { action: ActionId(u32::MAX), ordinal: u32::MAX });
const ZERO_MESSAGE: Option<MessageId> = Some(MessageId { action: ActionId(0), ordinal: 0 });

const HONEST: Passage = Passage { honest: true, copy: 0, link: None };
const DISHONEST: Passage = Passage { honest: false, copy: 0, link: None };
const LAST_COPY: Passage = Passage { honest: true, copy: u32::MAX, link: None };

const BATCH: BatchNumber = BatchNumber(5);
const OTHER_BATCH: BatchNumber = BatchNumber(u64::MAX);

const ONE_LEASE: Roles = Roles { leases: 1, windows: 0 };
const MAX_ROLES: Roles = Roles { leases: u32::MAX, windows: u32::MAX };

/// The introducers of the lowest and the highest slot.
static SLOTS: std::sync::LazyLock<[Introducer; 2]> =
    std::sync::LazyLock::new(|| [0, u16::MAX].map(slot_introducer));

/// Deserializes the index, because `SlotIndex` has no public constructor.
fn slot_index(index: u16) -> groundhog_engine::streams::slots::SlotIndex {
    serde_json::from_value(index.into()).unwrap()
}

fn slot_introducer(index: u16) -> Introducer {
    Introducer::Slot(slot_index(index))
}

/// Each differs from [`TRANSACTION`] in one part: network, origin, destination, class, sequence or digest.
static OTHER_TRANSACTIONS: [Transaction; 6] = [
    Transaction { stream: stream(8, 1, 2, Class::Application), ..TRANSACTION },
    Transaction { stream: stream(7, 3, 2, Class::Application), ..TRANSACTION },
    Transaction { stream: stream(7, 1, 3, Class::Application), ..TRANSACTION },
    Transaction { stream: stream(7, 1, 2, Class::Control), ..TRANSACTION },
    Transaction { sequence: Sequence(u64::MAX), ..TRANSACTION },
    Transaction { digest: [8; 32], ..TRANSACTION },
];

/// Pairwise distinct events. For every field, two of them differ only in that field.
pub fn distinct_events() -> Vec<Event<'static>> {
    let mut all = node_events();
    all.extend(sending_events());
    all.extend(admission_events());
    all.extend(engine_reports().into_iter().flat_map(|event| {
        [(NODE, BOOT), (OTHER_NODE, BOOT), (NODE, OTHER_BOOT)].map(|(node, life)| Event::Engine {
            node,
            life,
            event,
        })
    }));
    all.extend(ring_events());
    // In these events, `node` boots as a second copy of the node `of`.
    all.extend(
        [(NODE, OTHER_NODE), (OTHER_NODE, OTHER_NODE), (NODE, NODE)]
            .map(|(node, of)| Event::Seen(Observed::SecondRuntime { node, of })),
    );
    all
}
