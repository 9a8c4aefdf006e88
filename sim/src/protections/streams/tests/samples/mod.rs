//! Sample events and plans for tests. The events cover every kind, and for every field two of them differ
//! only in that field.

mod engine;
mod links;
mod machine;
mod messages;

use super::checkers::StreamsMonitor;
use super::event::LANES;
use super::event::link::LinkEvent;
use super::event::subjects::Subjects;
use crate::invariants::{About, RecordImage, StoreUse, View};
use crate::ledger::actor::{Actor, Task};
use crate::ledger::event::Event as Recorded;
use crate::ledger::loss::LossCause;
use crate::ledger::names::Names;
use crate::ledger::{Ledger, LedgerOptions, Readers};
use crate::outcome::Outcome;
use crate::plan::{
    Action, ClockPlan, Costs, Crypto, Death, DiskLatency, DiskOperation, DiskProfile, Entry, Fault,
    FaultKind, LinkPlan, NodePlan, Plan, Profile, When,
};
use crate::protections::streams::event::transaction::{Answer, MailGone, MailStep, Passage, Transaction};
use crate::protections::streams::event::{Event, Observed, Report};
use crate::protections::streams::invariants;
use crate::protections::streams::monitor::Monitor;
use crate::protections::streams::{self, Act, Burst, Config};
use crate::units::{ActionId, FaultId, FrameNumber, Life, MessageId, NodeId, SimTime};
use engine::engine;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::{BatchNumber, RecordName, Roles, Step, TransitionNumber};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::TableUse;
use groundhog_engine::streams::events::{CustodyChange, CustodyStall, Decision, EngineEvent};
use groundhog_engine::streams::key::{Class, NetworkId, StreamKey, Table};
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::streams::slots::CapacityLimit;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use links::link_events;
use machine::{machine, ring};
use messages::{admission, journey};
use std::sync::Arc;

/// Converts a typed event to a ledger event, and passes it to `then`.
pub fn recorded<T>(event: &Event<'_>, then: impl FnOnce(&Recorded<'_>) -> T) -> T {
    match event {
        Event::World(event) => then(event),
        Event::Seen(seen) => then(&Recorded::Seen { event: seen }),
        Event::Engine { node, life, event: Report::Commit(event) } => {
            then(&Recorded::Commit { node: *node, life: *life, event: *event })
        }
        Event::Engine { node, life, event: Report::Own(event) } => {
            then(&Recorded::Engine { node: *node, life: *life, event })
        }
    }
}

/// A ledger with the readers of streams and a given set of invariants.
pub struct TestLedger(Ledger, Actor);

impl TestLedger {
    pub fn new(plan: &Plan, invariants: Vec<(About, Box<dyn Monitor>)>, options: LedgerOptions) -> Self {
        let plan = &Arc::new(read(plan.clone()));
        let accounts = invariants::Names::default();
        let readers = Readers {
            monitor: Box::new(StreamsMonitor::new(plan, &accounts, invariants, &options.invariants)),
            names: Names::new(Box::new(|did| Some(NodeId(u16::from(did.0[0])))), LANES, plan),
            subjects: Box::new(Subjects::new(plan)),
        };
        Self(Ledger::new(readers, options.unhashed, options.sink), Actor::World("nothing was due yet"))
    }

    pub fn at_work(&mut self, actor: Actor) {
        self.1 = actor;
    }

    pub fn record(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) {
        recorded(event, |event| self.0.record(at, event, &self.1, view));
    }

    pub fn finish(mut self, at: SimTime, view: &dyn View) -> Outcome {
        self.0.finish(at, view, true)
    }
}

/// Parses the streams-specific entries of a plan.
pub fn read(plan: Plan) -> streams::Plan {
    streams::Plan::of(&plan.into()).expect("a plan of streams")
}

/// A 24 s plan with these faults, in which node 0 sends `messages` messages to node 1.
pub fn plan(nodes: u16, messages: u32, faults: Vec<FaultKind>) -> Plan {
    let burst = Burst { count: messages, every_us: 1_000, ..Burst::one(NodeId(1), Class::Application) };
    let fault = |(id, kind)| Fault { id: FaultId(id), at: When::Time { us: 1 }, until_us: None, kind };
    Plan {
        format: crate::plan::FORMAT,
        groundhog: String::new(),
        scenario: "crash-mid-batch".into(),
        seed: 1,
        schedule_seed: 1,
        bugs: vec![],
        crypto: Crypto::KeyedHash,
        profile: Profile {
            disk: DiskProfile::Strict,
            disk_latency: DiskLatency {
                metadata_ns: 1,
                transfer_ns: 1,
                flush_ns: 1,
                flush_directory_ns: 1,
                jitter_per_mille: 0,
            },
            costs: Costs {
                signature_ns: 1,
                verification_ns: 1,
                hash_kib_ns: 1,
                code_kib_ns: 1,
                handler_ns: 1,
            },
            disk_capacity_bytes: 0,
            disk_ignores_case: false,
        },
        protection: crate::protections::streams::Streams.into(),
        shows: None,
        regression: None,
        config: Entry::of(&Config {
            network_id: 7,
            stream_capacity: 100,
            store_budget_bytes: 1_000_000,
            delegation_lifetime_ms: 1,
            transaction_lifetime_ms: 1,
            clock_tolerance_ms: 1,
            quota: None,
            slots: None,
            links: Default::default(),
            mail: None,
        }),
        nodes: (0..nodes)
            .map(|id| NodePlan { id: NodeId(id), cores: 1, clock: ClockPlan::default() })
            .collect(),
        links: Vec::<LinkPlan>::new(),
        actions: vec![Action { id: ActionId(3), at_us: 0, node: NodeId(0), act: Act::Send(burst).into() }],
        faults: (0..).zip(faults).map(fault).collect(),
        quiesce_us: 12_000_000,
        end_us: 24_000_000,
        deviations: Default::default(),
        swarm: Default::default(),
        own: Entry::default(),
    }
}

/// A message of [`plan`].
pub const fn message(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(3), ordinal }
}

/// A fake store in which every file is intact and has the same generation.
pub struct Store {
    pub generation: u64,
    pub bytes: u64,
    pub records: u64,
}

/// A store without a file.
pub const EMPTY: Store = Store { generation: 0, bytes: 0, records: 0 };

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
    fn asked(&self, _: NodeId) -> Option<Box<dyn std::any::Any>> {
        None
    }
}

pub const fn stream(network: u32, origin: u8, destination: u8, class: Class) -> StreamKey {
    StreamKey {
        network_id: NetworkId(network),
        origin: Did([origin; 20]),
        destination: Did([destination; 20]),
        class,
    }
}

pub const STREAM: StreamKey = stream(7, 1, 2, Class::Application);
pub const TRANSACTION: Transaction =
    Transaction { stream: STREAM, sequence: Sequence(41), digest: [9; 32], expires: WallMs(5) };
pub const RECORD: RecordName = RecordName([5; 20]);
pub const OTHER_RECORD: RecordName = RecordName([6; 20]);
const N: NodeId = NodeId(3);
const N2: NodeId = NodeId(u16::MAX);
const L: Life = Life(1);
const L2: Life = Life(u32::MAX);
const M: Option<MessageId> = Some(message(4));
const M2: Option<MessageId> = Some(MessageId { action: ActionId(u32::MAX), ordinal: u32::MAX });
const M3: Option<MessageId> = Some(MessageId { action: ActionId(0), ordinal: 0 });
const P: Passage = Passage { honest: true, copy: 0, link: None };
const P2: Passage = Passage { honest: false, copy: 0, link: None };
const P3: Passage = Passage { honest: true, copy: u32::MAX, link: None };
const B: BatchNumber = BatchNumber(5);
const B2: BatchNumber = BatchNumber(u64::MAX);
const ONE: Roles = Roles { leases: 1, windows: 0 };
const MANY: Roles = Roles { leases: u32::MAX, windows: u32::MAX };

/// Two slot introducers. They are deserialized, because `SlotIndex` has no public constructor.
static SLOTS: std::sync::LazyLock<[Introducer; 2]> = std::sync::LazyLock::new(|| [0, u16::MAX].map(slot));

fn slot_of(index: u16) -> groundhog_engine::streams::slots::SlotIndex {
    serde_json::from_value(index.into()).unwrap()
}

fn slot(index: u16) -> Introducer {
    Introducer::Slot(serde_json::from_value(index.into()).unwrap())
}

static OTHERS: [Transaction; 6] = [
    Transaction { stream: stream(8, 1, 2, Class::Application), ..TRANSACTION },
    Transaction { stream: stream(7, 3, 2, Class::Application), ..TRANSACTION },
    Transaction { stream: stream(7, 1, 3, Class::Application), ..TRANSACTION },
    Transaction { stream: stream(7, 1, 2, Class::Control), ..TRANSACTION },
    Transaction { sequence: Sequence(u64::MAX), ..TRANSACTION },
    Transaction { digest: [8; 32], ..TRANSACTION },
];

/// Pairwise distinct events. For every field, two of them differ only in that field.
pub fn distinct() -> Vec<Event<'static>> {
    let mut all = machine();
    all.extend(journey());
    all.extend(admission());
    all.extend(engine().into_iter().flat_map(|event| {
        [(N, L), (N2, L), (N, L2)].map(|(node, life)| Event::Engine { node, life, event })
    }));
    all.extend(ring());
    all.extend(
        [(N, N2), (N2, N2), (N, N)].map(|(node, of)| Event::Seen(Observed::SecondRuntime { node, of })),
    );
    all
}
