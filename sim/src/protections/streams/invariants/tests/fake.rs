//! A fake ledger that feeds scripted events to one invariant, and builders for those events.
//!
//! Tests refer to nodes by number, and most use the stream from [`SENDER`] to [`RECEIVER`]. A digest is given
//! as a one-byte *tag*: transactions with different tags have different digests.
//!
//! A transaction *arrives* when it is submitted for admission, and is *answered* when the result is returned.
//! A *transition* is the engine's handling of one call: a reservation, an admission or a take of mail.

pub use super::fake_view::{FakeView, Image, Marker, SHORT_LIVED_SPENT_MS};

use super::catalogue;
use crate::invariants::{EffectCause, FileId, InvariantSelection};
use crate::ledger::Monitor;
use crate::outcome::{Outcome, Violation};
use crate::plan::{Action, ClockPlan, Costs, Death, DiskLatency, Entry, NodePlan, Plan, Profile};
use crate::protections::streams::checkers::StreamsMonitor;
use crate::protections::streams::event::transaction::{Answer, MailStep, Passage, Transaction};
use crate::protections::streams::event::{Event, Observed, Report, World};
use crate::protections::streams::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::protections::streams::model::names::Names;
use crate::protections::streams::model::stored_records::record_name_of;
use crate::protections::streams::samples::with_ledger_event;
use crate::protections::streams::{self, Act, Burst, Config};
use crate::units::{ActionId, FrameNumber, Life, MessageId, NodeId, SimTime};
use groundhog_engine::host::observe::{BatchNumber, CommitEvent, RecordName, TransitionNumber};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_engine::streams::key::{Class, NetworkId, StreamKey, Table};
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The node that sends in most tests.
pub const SENDER: u16 = 1;
/// The origin of a second stream.
pub const OTHER_SENDER: u16 = 2;
/// The node that receives in most tests.
pub const RECEIVER: u16 = 3;

/// The tag for transactions whose digest does not matter.
pub const DIGEST_TAG: u8 = 1;

/// The `Passage` (how a frame reached admission) of the original copy, delivered directly and in order.
pub const HONEST: Passage = Passage { honest: true, copy: 0, link: None };
/// The `Passage` of a retransmission. Invariants about new, in-order traffic do not apply to it.
pub const RETRANSMITTED: Passage = Passage { honest: false, copy: 1, link: None };

/// The account of a node.
pub fn did(node: u16) -> Did {
    let mut bytes = [0; 20];
    bytes[..2].copy_from_slice(&(node + 1).to_be_bytes());
    Did(bytes)
}

/// The application stream from one node to another.
pub fn stream(origin: u16, destination: u16) -> StreamKey {
    StreamKey {
        network_id: NetworkId(1),
        origin: did(origin),
        destination: did(destination),
        class: Class::Application,
    }
}

/// An application transaction that never expires. Its digest is built from `tag` and the two nodes.
pub fn transaction(origin: u16, destination: u16, sequence: u64, tag: u8) -> Transaction {
    let stream = stream(origin, destination);
    let sequence = Sequence(sequence);
    let mut digest = [tag; 32];
    // The first 64 bits, which are all that a reference window compares, depend only on the tag.
    digest[8..10].copy_from_slice(&origin.to_le_bytes());
    digest[10..12].copy_from_slice(&destination.to_le_bytes());
    Transaction { stream, sequence, digest, expires: WallMs(u64::MAX) }
}

/// Sequence 41 from [`SENDER`] to [`RECEIVER`], with the digest tag 7.
pub fn sample_transaction() -> Transaction {
    let sequence = 41;
    let tag = 7;
    transaction(SENDER, RECEIVER, sequence, tag)
}

/// Sequence 0 from [`SENDER`] to [`RECEIVER`], with [`DIGEST_TAG`].
pub fn first_transaction() -> Transaction {
    transaction(SENDER, RECEIVER, 0, DIGEST_TAG)
}

/// A transaction from [`SENDER`] to [`RECEIVER`] whose sequence is also its digest tag.
pub fn with_sequence(sequence: u8) -> Transaction {
    transaction(SENDER, RECEIVER, u64::from(sequence), sequence)
}

/// A message of action 0.
pub fn message(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

/// [`Ledger::plan`] with four nodes and one action, number 0: a burst of `count` application messages from
/// `node` to `to`.
pub fn plan_of_a_burst(node: u16, to: u16, count: u32) -> Plan {
    let burst = Burst { count, bytes: 1, ..Burst::one(NodeId(to), Class::Application) };
    let clock = ClockPlan::default();
    let nodes = (0..4).map(|node| NodePlan { id: NodeId(node), cores: 1, clock }).collect();
    let action = Action { id: ActionId(0), at_us: 0, node: NodeId(node), act: Act::Send(burst).into() };
    Plan { nodes, actions: vec![action], ..Ledger::plan() }
}

/// An arbitrary record name for each number.
pub fn record(number: u8) -> RecordName {
    RecordName([number; 20])
}

/// The receiver's record of the application stream from one node to another.
pub fn receiver_record(origin: u16, destination: u16) -> RecordName {
    record_name_of(Table::Receiver, &stream(origin, destination))
}

/// The sender's record of the application stream from one node to another.
pub fn sender_record(origin: u16, destination: u16) -> RecordName {
    record_name_of(Table::Sender, &stream(origin, destination))
}

/// The receiver's record of a transaction's stream.
pub fn record_of(transaction: &Transaction) -> RecordName {
    record_name_of(Table::Receiver, &transaction.stream)
}

/// A control transaction that is spent after [`SHORT_LIVED_SPENT_MS`]. Its sequence is also its digest tag.
pub fn short_lived(origin: u16, destination: u16, sequence: u8) -> Transaction {
    let mut short_lived = transaction(origin, destination, u64::from(sequence), sequence);
    short_lived.stream.class = Class::Control;
    short_lived.expires = WallMs(SHORT_LIVED_SPENT_MS - CLOCK_TOLERANCE_MS);
    // Make the digest differ from that of the application transaction with the same tag.
    short_lived.digest[12] = 0;
    short_lived
}

/// An admission from [`SENDER`] at [`RECEIVER`] that advances the window.
pub struct Admission {
    /// The number of its transition.
    pub transition: u64,
    /// The admitted sequence.
    pub sequence: u64,
    /// Every byte of its digest.
    pub digest_tag: u8,
    /// The batch that is to write its record.
    pub batch: u64,
}

impl Admission {
    /// The engine's report of this admission.
    pub fn report(self) -> Report<'static> {
        Report::Own(EngineEvent::Transition {
            transition: TransitionNumber(self.transition),
            stream: *STREAM,
            table: Table::Receiver,
            record: receiver_record(SENDER, RECEIVER),
            decision: Decision::Verdict {
                verdict: VerdictKind::Advance,
                sequence: Sequence(self.sequence),
                digest: [self.digest_tag; 32],
            },
            staged: Some(BatchNumber(self.batch)),
        })
    }
}

/// The report of an [`Admission`] that is transition 0 and joins batch 1.
pub fn first_admission() -> Report<'static> {
    Admission { transition: 0, sequence: 5, digest_tag: DIGEST_TAG, batch: 1 }.report()
}

/// A reservation of one sequence from [`SENDER`] to [`RECEIVER`].
pub struct Reservation {
    /// The number of its transition.
    pub transition: u64,
    /// The reserved sequence.
    pub sequence: u64,
    /// The last sequence that the sender's lease covers.
    pub lease_end: u64,
    /// The batch that is to write a new lease, or `None` if the reservation writes nothing.
    pub written_in_batch: Option<u64>,
}

impl Reservation {
    /// The engine's report of this reservation.
    pub fn report(self) -> Report<'static> {
        let sequence = Sequence(self.sequence);
        Report::Own(EngineEvent::Transition {
            transition: TransitionNumber(self.transition),
            stream: *STREAM,
            table: Table::Sender,
            record: sender_record(SENDER, RECEIVER),
            decision: Decision::Reserved { first: sequence, last: sequence, lease: Sequence(self.lease_end) },
            staged: self.written_in_batch.map(BatchNumber),
        })
    }
}

/// The application stream from [`SENDER`] to [`RECEIVER`].
static STREAM: std::sync::LazyLock<StreamKey> = std::sync::LazyLock::new(|| stream(SENDER, RECEIVER));

/// Feeds scripted events to one invariant and collects its violations.
pub struct Ledger {
    monitor: StreamsMonitor,
    now: SimTime,
    /// How far each event advances `now`.
    ns_per_event: u64,
    /// The current boot of each node that has restarted.
    incarnations: BTreeMap<u16, u32>,
    violations: Vec<Violation>,
    /// The disks.
    pub view: FakeView,
}

impl Ledger {
    /// A plan without nodes, links, actions or faults.
    pub fn plan() -> Plan {
        Plan {
            format: crate::plan::FORMAT,
            groundhog: String::new(),
            scenario: String::from("by-hand"),
            seed: 0,
            schedule_seed: 0,
            bugs: Vec::new(),
            crypto: crate::plan::Crypto::default(),
            profile: Profile {
                disk: crate::plan::DiskProfile::Strict,
                disk_latency: DiskLatency {
                    metadata_ns: 1_000,
                    transfer_ns: 1_000,
                    flush_ns: 100_000,
                    flush_directory_ns: 100_000,
                    jitter_per_mille: 0,
                },
                costs: Costs {
                    signature_ns: 0,
                    verification_ns: 0,
                    hash_kib_ns: 0,
                    code_kib_ns: 0,
                    handler_ns: 0,
                },
                disk_capacity_bytes: 0,
                disk_ignores_case: false,
            },
            protection: crate::protections::streams::Streams.into(),
            shows: None,
            regression: None,
            config: Entry::of(&Config {
                network_id: 1,
                stream_capacity: 16_384,
                store_budget_bytes: 40 << 20,
                delegation_lifetime_ms: 3_600_000,
                transaction_lifetime_ms: 600_000,
                clock_tolerance_ms: 3_000,
                quota: None,
                slots: None,
                links: Default::default(),
                mail: None,
            }),
            nodes: Vec::new(),
            links: Vec::new(),
            actions: Vec::new(),
            faults: Vec::new(),
            quiesce_us: 1_000_000,
            end_us: 2_000_000,
            deviations: BTreeMap::new(),
            swarm: Default::default(),
            own: Entry::default(),
        }
    }

    /// Creates a ledger with eight named nodes that runs only the invariant `id`.
    pub fn checking(id: &str, plan: Plan) -> Self {
        let plan = Arc::new(streams::Plan::of(&Arc::new(plan)).expect("a valid streams plan"));
        let names = Names::new((0..8).map(|node| (NodeId(node), did(node))));
        let invariants = catalogue::build_all();
        let selection = InvariantSelection::Ids([id.to_owned()].into());
        Self {
            monitor: StreamsMonitor::new(&plan, &names, invariants, &selection),
            now: SimTime(0),
            ns_per_event: 1_000,
            incarnations: BTreeMap::new(),
            violations: Vec::new(),
            view: FakeView::default(),
        }
    }

    /// The node's current incarnation.
    pub fn life(&self, node: u16) -> Life {
        Life(self.incarnations.get(&node).copied().unwrap_or(0))
    }

    /// Advances the simulated time.
    pub fn wait_us(&mut self, us: u64) {
        self.now = self.now.plus_ns(us * 1_000);
    }

    /// From now on, events take no time.
    pub fn stop_time(&mut self) {
        self.ns_per_event = 0;
    }

    /// Feeds one event to the invariant.
    pub fn event(&mut self, event: &Event<'_>) {
        self.now = self.now.plus_ns(self.ns_per_event);
        with_ledger_event(event, |event| {
            self.monitor.event(self.now, event, &self.view, &mut self.violations)
        });
    }

    /// Crashes the node and leaves it down.
    pub fn crashed_without_restart(&mut self, node: u16, death: Death) {
        let life = self.life(node);
        let node_id = NodeId(node);
        self.event(&Event::World(World::Died {
            node: node_id,
            life,
            death,
            during: None,
            gathering: false,
            fault: None,
        }));
        if death == Death::Power {
            self.event(&Event::World(World::PowerLost { node: node_id, kept: 0, lost: 0 }));
        }
    }

    /// Crashes the node and restarts it until it is ready.
    pub fn crashed(&mut self, node: u16, death: Death) {
        self.crashed_without_restart(node, death);
        let node_id = NodeId(node);
        let life = Life(self.life(node).0 + 1);
        self.incarnations.insert(node, life.0);
        self.event(&Event::World(World::Booted { node: node_id, life, wall: WallMs(0) }));
        // The new boot reads its store.
        self.view.open(node_id);
        self.event(&Event::World(World::Ready { node: node_id, life }));
    }

    /// A fault replaces a record with `replacement`.
    pub fn apply_fault(&mut self, node: u16, record: RecordName, cause: EffectCause, replacement: Image) {
        self.view.apply_fault(node, (self.now, self.life(node)), FileId::Record(record), cause, replacement);
    }

    /// An operator removes the directory of the node's store.
    pub fn remove_store(&mut self, node: u16) {
        self.view.apply_fault(
            node,
            (self.now, self.life(node)),
            FileId::Store,
            EffectCause::Operator,
            Image::Absent,
        );
    }

    /// Crashes the node's process and restarts it.
    pub fn restarted(&mut self, node: u16) {
        self.crashed(node, Death::Process);
    }

    /// Records a dispatch with the verdict `Advance`.
    pub fn dispatched(&mut self, node: u16, transaction: &Transaction) {
        let life = self.life(node);
        let verdict = VerdictKind::Advance;
        let node = NodeId(node);
        self.event(&Event::Seen(Observed::Dispatched {
            message: None,
            node,
            life,
            transaction: *transaction,
            verdict,
            intended_ns: 0,
            sent_ns: 0,
        }));
    }

    /// Records that [`RECEIVER`] dispatches a message of the workload, with the verdict `First`.
    pub fn message_dispatched(&mut self, message: MessageId, transaction: &Transaction) {
        let life = self.life(RECEIVER);
        self.event(&Event::Seen(Observed::Dispatched {
            message: Some(message),
            node: NodeId(RECEIVER),
            life,
            transaction: *transaction,
            verdict: VerdictKind::First,
            intended_ns: 0,
            sent_ns: 0,
        }));
    }

    /// Records that [`SENDER`] sends a small frame to [`RECEIVER`]. `copy` is 0 for the original.
    pub fn frame_sent(&mut self, frame: FrameNumber, message: Option<MessageId>, copy: u32, class: Class) {
        self.event(&Event::World(World::FrameSent {
            frame,
            message,
            copy,
            from: NodeId(SENDER),
            to: NodeId(RECEIVER),
            lane: class.into(),
            channel: 0,
            bytes: 64,
        }));
    }

    /// Records a step in the handling of mail for [`RECEIVER`].
    pub fn mail_step(&mut self, mail: &Transaction, step: MailStep) {
        let life = self.life(RECEIVER);
        self.event(&Event::Seen(Observed::Mail {
            message: None,
            node: NodeId(RECEIVER),
            life,
            transaction: *mail,
            step,
        }));
    }

    /// Records that the node refuses to reserve a sequence for message 0.
    pub fn reservation_refused(&mut self, node: u16, reason: &'static str) {
        let life = self.life(node);
        self.event(&Event::Seen(Observed::ReserveAnswered {
            message: message(0),
            node: NodeId(node),
            life,
            answer: None,
            refusal: Some(reason),
        }));
    }

    /// Records that a signed transaction has left its sender.
    pub fn exposed(&mut self, node: u16, transaction: &Transaction) {
        let life = self.life(node);
        let message = message(u32::try_from(transaction.sequence.0).unwrap());
        self.event(&Event::Seen(Observed::Exposed {
            message,
            node: NodeId(node),
            life,
            transaction: *transaction,
        }));
    }

    /// Records an arrival at wall time 0.
    pub fn arrived(&mut self, node: u16, transaction: &Transaction, passage: Passage) {
        self.arrived_at(node, WallMs(0), transaction, passage);
    }

    /// Records an arrival at the given wall time, charged to the inbox's share.
    pub fn arrived_at(&mut self, node: u16, wall: WallMs, transaction: &Transaction, passage: Passage) {
        self.arrived_through(node, wall, transaction, passage, Introducer::Inbox);
    }

    /// Records an arrival that is charged to the given introducer.
    pub fn arrived_through(
        &mut self,
        node: u16,
        wall: WallMs,
        transaction: &Transaction,
        passage: Passage,
        introducer: Introducer,
    ) {
        let life = self.life(node);
        let node = NodeId(node);
        self.event(&Event::Seen(Observed::Arrived {
            message: None,
            node,
            life,
            wall,
            transaction: *transaction,
            passage,
            introducer,
        }));
    }

    /// Makes [`RECEIVER`] read `wall_ms` from its clock, by an arrival in an unrelated stream.
    pub fn receiver_reads_clock_ms(&mut self, wall_ms: u64) {
        let unrelated_origin = 7;
        let unrelated_tag = 77;
        let unrelated = transaction(unrelated_origin, RECEIVER, 0, unrelated_tag);
        self.arrived_at(RECEIVER, WallMs(wall_ms), &unrelated, RETRANSMITTED);
    }

    /// Records the answer to an admission.
    pub fn answered(&mut self, node: u16, transaction: &Transaction, passage: Passage, answer: Answer) {
        let life = self.life(node);
        let record = record_name_of(Table::Receiver, &transaction.stream);
        let node = NodeId(node);
        self.event(&Event::Seen(Observed::Answered {
            message: None,
            node,
            life,
            transaction: *transaction,
            record,
            passage,
            answer,
        }));
    }

    /// Records an arrival and its verdict.
    pub fn arrived_and_judged(
        &mut self,
        node: u16,
        transaction: &Transaction,
        passage: Passage,
        verdict: VerdictKind,
    ) {
        self.arrived(node, transaction, passage);
        self.answered(node, transaction, passage, Answer::Verdict(verdict));
    }

    /// Shows a value to the checkers without an event.
    pub fn observe(&mut self, node: u16, value: &dyn std::any::Any) {
        crate::ledger::Monitor::observation(&mut self.monitor, self.now, NodeId(node), value, &self.view);
    }

    /// Records a report of the node's engine.
    pub fn engine_reported(&mut self, node: u16, event: Report<'_>) {
        let life = self.life(node);
        self.event(&Event::Engine { node: NodeId(node), life, event });
    }

    /// An engine retires the stream of a transaction. `removed_by` is the batch that removes its record.
    pub fn stream_retired(&mut self, node: u16, transaction: &Transaction, removed_by: BatchNumber) {
        let record = record_of(transaction);
        self.engine_reported(
            node,
            Report::Own(EngineEvent::Retired {
                transition: TransitionNumber(0),
                stream: transaction.stream,
                record,
                introducer: Introducer::Inbox,
                spent: WallMs(0),
                staged: removed_by,
            }),
        );
    }

    /// An engine returns the result of a transition. `depends` has each record that the result depends on,
    /// with the batch that wrote it.
    pub fn result_released(&mut self, node: u16, transition: u64, depends: &[(RecordName, u64)]) {
        let depends: Vec<_> = depends.iter().map(|(record, batch)| (*record, BatchNumber(*batch))).collect();
        self.engine_reported(
            node,
            Report::Commit(CommitEvent::Released {
                transition: TransitionNumber(transition),
                depends: &depends,
            }),
        );
    }

    /// A batch stops gathering changes and begins to be written.
    pub fn batch_closed(&mut self, node: u16, batch: BatchNumber) {
        self.engine_reported(
            node,
            Report::Commit(CommitEvent::BatchClosed { batch, records: &[], transitions: 0 }),
        );
    }

    /// A batch is durable.
    pub fn batch_durable(&mut self, node: u16, batch: BatchNumber) {
        self.engine_reported(node, Report::Commit(CommitEvent::BatchDurable { batch }));
    }

    /// A batch fails, and the latest `undone` transitions are rolled back.
    pub fn batch_failed(&mut self, node: u16, batch: BatchNumber, undone: u32) {
        self.engine_reported(
            node,
            Report::Commit(CommitEvent::BatchFailed { batch, undone, state_digest: [0; 32] }),
        );
    }

    /// Ends the run and returns the descriptions of its violations.
    pub fn finish(self) -> Vec<String> {
        self.finish_with_deviations().0
    }

    /// Ends the run and returns the descriptions of its violations, and the counts of tolerated deviations.
    pub fn finish_with_deviations(self) -> (Vec<String>, BTreeMap<&'static str, u64>) {
        let Outcome { violations, deviations, .. } = self.outcome();
        (violations.into_iter().map(|violation| violation.saw).collect(), deviations)
    }

    /// Ends the run and returns its outcome.
    pub fn outcome(mut self) -> Outcome {
        let is_complete = true;
        let outcome = self.monitor.finish(self.now, &self.view, is_complete, &mut self.violations);
        Outcome { violations: self.violations, ..outcome }
    }
}
