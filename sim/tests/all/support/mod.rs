//! Small plans of the streams protection, and helpers that run a plan and inspect its events.
//!
//! A test starts from [`idle_plan`] or [`one_way_plan`], adds bursts and faults, and runs the plan with
//! [`record_run`]. Times are in microseconds unless a name gives another unit.

pub mod ring;

use groundhog_core::latency::Latency;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_core::plan::fault::{Death, Fault, FaultKind, When};
use groundhog_core::plan::hardware::{ClockPlan, Costs, DiskLatency, LinkPlan, NodePlan, Profile};
use groundhog_engine::streams::key::Class;
use groundhog_sim::figures::Shape;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Action, DiskProfile, Entry, Plan};
use groundhog_sim::protections::streams::Streams;
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{ActionId, FaultId, NodeId, SimTime};
use groundhog_streams::config::Config;
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::acts::burst::{Burst, Route};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// The node that sends a [`burst`], unless the test names another.
pub const SENDER: NodeId = NodeId(0);
/// The destination of a [`burst`], unless the test names another.
pub const RECEIVER: NodeId = NodeId(1);

/// The time at which the fault of [`run_with_fault`] begins.
pub const FAULT_START_US: u64 = 300_000;
/// The time at which that fault ends.
pub const FAULT_END_US: u64 = 700_000;
/// The time at which all faults of an [`idle_plan`] end.
pub const QUIESCE_US: u64 = 2_000_000;
/// The time at which an [`idle_plan`] ends.
pub const END_US: u64 = 3_000_000;

/// The counts by name in a metric such as `verdicts`.
pub fn metric_counts<'o>(outcome: &'o Outcome, metric: &str) -> &'o BTreeMap<&'static str, u64> {
    let Shape::Counts(counts) = &outcome.figures[metric].shape else { panic!("{metric} has another shape") };
    counts
}

/// The latency of application messages.
pub fn application_latency(recorded: &RecordedRun) -> &Latency {
    let Shape::Latency(latencies) = &recorded.outcome.figures["latency"].shape else {
        panic!("another shape")
    };
    &latencies[Class::Application.id()]
}

/// A plan with `nodes` nodes linked in a cycle, realistic latencies and costs, and no actions or faults.
pub fn idle_plan(nodes: u16) -> Plan {
    let link = |a: u16, b: u16| LinkPlan {
        a: NodeId(a.min(b)),
        b: NodeId(a.max(b)),
        number: 0,
        latency_us: 500,
        jitter_us: 200,
        bandwidth_bytes_per_s: 0,
        channels: 4,
        ordered: true,
        loss_per_mille: 0,
        duplicate_per_mille: 0,
    };
    let mut links: Vec<LinkPlan> = (1..nodes).map(|node| link(node - 1, node)).collect();
    if nodes > 2 {
        links.push(link(nodes - 1, 0));
    }
    let profile = Profile {
        disk: DiskProfile::Strict,
        disk_latency: DiskLatency {
            metadata_ns: 20_000,
            transfer_ns: 10_000,
            flush_ns: 500_000,
            flush_directory_ns: 800_000,
            jitter_per_mille: 300,
        },
        costs: Costs {
            signature_ns: 25_000,
            verification_ns: 53_000,
            hash_kib_ns: 700,
            code_kib_ns: 300,
            handler_ns: 10_000,
        },
        disk_capacity_bytes: 0,
        disk_ignores_case: false,
    };
    Plan {
        seed: 7,
        schedule_seed: 7,
        config: Entry::of(&Config { quota: None, ..Config::default() }),
        nodes: (0..nodes)
            .map(|id| NodePlan { id: NodeId(id), cores: 2, clock: ClockPlan::default(), role: None })
            .collect(),
        links,
        quiesce_us: QUIESCE_US,
        end_us: END_US,
        ..Plan::new("test", Streams.into(), profile)
    }
}

/// Begins to build an action that sends `count` messages, by default from [`SENDER`] to [`RECEIVER`] and 100 us
/// apart.
pub fn burst(count: u32, class: Class) -> BurstBuilder {
    let burst = Burst { count, every_us: 100, ..Burst::one(RECEIVER, class) };
    BurstBuilder { sender: SENDER, start_us: 0, burst }
}

/// Builds an action that sends a [`Burst`]. [`with_id`](Self::with_id) finishes it.
pub struct BurstBuilder {
    sender: NodeId,
    start_us: u64,
    burst: Burst,
}

impl BurstBuilder {
    /// Sets the node that signs and sends the messages.
    pub fn from(mut self, sender: NodeId) -> Self {
        self.sender = sender;
        self
    }

    /// Sets the destination.
    pub fn to(mut self, destination: NodeId) -> Self {
        self.burst.to = destination;
        self
    }

    /// Sends the messages through a relay.
    pub fn via(mut self, relay: NodeId) -> Self {
        self.burst.via = Some(relay);
        self
    }

    /// Sets how the messages are routed.
    pub fn route(mut self, route: Route) -> Self {
        self.burst.route = route;
        self
    }

    /// Sets the time of the first message.
    pub fn at_us(mut self, start_us: u64) -> Self {
        self.start_us = start_us;
        self
    }

    /// Sets the interval between messages.
    pub fn every_us(mut self, interval_us: u64) -> Self {
        self.burst.every_us = interval_us;
        self
    }

    /// Sets the size of each message.
    pub fn bytes(mut self, bytes: u32) -> Self {
        self.burst.bytes = bytes;
        self
    }

    /// Sets how many times each message is sent, including the first.
    pub fn copies(mut self, copies: u32) -> Self {
        self.burst.copies = copies;
        self
    }

    /// Sets the interval between the copies of a message.
    pub fn copy_every_us(mut self, interval_us: u64) -> Self {
        self.burst.copy_every_us = interval_us;
        self
    }

    /// Returns the finished action.
    pub fn with_id(self, id: u32) -> Action {
        action_at(ActionId(id), self.start_us, self.sender, Act::Send(self.burst))
    }
}

/// An action that `node` performs at `at_us`.
pub fn action_at(id: ActionId, at_us: u64, node: NodeId, act: Act) -> Action {
    Action { id, at_us, node, act: act.into() }
}

/// Changes the burst that `action` sends. Does nothing to other kinds of action.
pub fn change_burst(action: &mut Action, change: impl FnOnce(&mut Burst)) {
    action.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            change(burst);
        }
    });
}

/// One line of a run's timeline.
#[derive(Clone, Debug)]
pub struct TimelineLine {
    /// True simulated time.
    pub at: SimTime,
    /// The node, if the event belongs to one.
    pub node: Option<NodeId>,
    /// The event's kind, which is the first word of its description.
    pub kind: &'static str,
    /// The whole line, as a timeline prints it.
    pub text: String,
}

impl TimelineLine {
    /// The text after the fixed-width columns for the time, the node and the kind.
    pub fn details(&self) -> &str {
        const DETAILS_COLUMN: usize = 35;
        &self.text[DETAILS_COLUMN..]
    }
}

/// A run's outcome and timeline.
#[derive(Debug)]
pub struct RecordedRun {
    /// The outcome.
    pub outcome: Outcome,
    /// All events, in order.
    pub timeline: Vec<TimelineLine>,
}

impl RecordedRun {
    /// Every event of a kind.
    pub fn events(&self, kind: &str) -> impl Iterator<Item = &TimelineLine> {
        self.timeline.iter().filter(move |line| line.kind == kind)
    }

    /// Every event of a kind at one node.
    pub fn events_at(&self, node: NodeId, kind: &str) -> impl Iterator<Item = &TimelineLine> {
        self.events(kind).filter(move |line| line.node == Some(node))
    }

    /// How many messages were dispatched between two true times, the second excluded.
    pub fn dispatched_between(&self, from_us: u64, until_us: u64) -> usize {
        let span = SimTime::from_us(from_us)..SimTime::from_us(until_us);
        self.events("dispatch").filter(|line| span.contains(&line.at)).count()
    }

    /// The number of disk results that a fault changed.
    pub fn faulty_disk_results(&self) -> usize {
        self.events("disk").filter(|line| line.text.ends_with("(fault)")).count()
    }
}

/// Runs a plan with every invariant.
pub fn outcome_of(plan: &Plan) -> Outcome {
    run(plan, RunOptions::default()).expect("the plan runs")
}

/// Runs a plan with every invariant, and keeps its timeline.
pub fn record_run(plan: &Plan) -> RecordedRun {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let sink_lines = Arc::clone(&lines);
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(move |line| {
        sink_lines.lock().unwrap().push(TimelineLine {
            at: line.at,
            node: line.node,
            kind: line.event.word(),
            text: line.text.to_owned(),
        });
    }));
    let outcome = run(plan, options).expect("the plan runs");
    let timeline = std::mem::take(&mut *lines.lock().unwrap());
    RecordedRun { outcome, timeline }
}

/// Like [`record_run`], and asserts that the run passed.
pub fn record_passing_run(plan: &Plan) -> RecordedRun {
    let recorded = record_run(plan);
    assert_passed(&recorded);
    recorded
}

/// Like [`record_passing_run`], and also asserts that the faults ended.
pub fn record_recovering_run(plan: &Plan) -> RecordedRun {
    let recorded = record_passing_run(plan);
    assert_faults_ended(&recorded);
    recorded
}

/// Asserts that every invariant held and the run completed. Prints the end of the timeline otherwise.
pub fn assert_passed(recorded: &RecordedRun) {
    let RecordedRun { outcome, timeline } = recorded;
    if !outcome.has_passed() {
        for line in timeline.iter().rev().take(60).rev() {
            println!("{}", line.text);
        }
    }
    assert_eq!(outcome.violations, [], "an invariant was violated");
    assert_eq!(outcome.cut, None);
}

/// Asserts that each fault that began ended exactly once, and that none had an effect after quiescence.
pub fn assert_faults_ended(recorded: &RecordedRun) {
    let began_kind = "fault";
    let ended_kind = "fault-ended";
    let fault_ids = |kind| {
        let mut ids: Vec<_> = recorded.events(kind).map(|line| line.details().to_owned()).collect();
        ids.sort();
        ids
    };
    assert_eq!(fault_ids(began_kind), fault_ids(ended_kind), "each fault that began ends once");
    let mut from_quiescence = recorded.timeline.iter().skip_while(|line| line.kind != "quiesced");
    assert!(from_quiescence.next().is_some(), "every run reaches quiescence");
    for line in from_quiescence {
        let is_planned_crash = line.kind == "died" && line.text.contains(", fault ");
        let is_fault_effect = [began_kind, ended_kind].contains(&line.kind)
            || is_planned_crash
            || line.text.ends_with("(fault)");
        assert!(!is_fault_effect, "after quiescence: {}", line.text);
    }
}

/// A crash after which the node is down for `down_us`.
pub fn crash_of(node: NodeId, death: Death, down_us: u64) -> FaultKind {
    FaultKind::Crash { node, death, down_us, survivors: None }
}

/// A fault that affects the first `count` matching operations, or all of them if `count` is 0. An empty list of
/// operations matches every kind that the fault can affect.
pub fn disk_fault_of(node: NodeId, fault: DiskFault, operations: &[DiskOperation], count: u32) -> FaultKind {
    FaultKind::Disk { node, fault, operations: operations.to_vec(), skip: 0, count }
}

/// A fault that is active during a span of true time.
pub fn fault_during(id: FaultId, span_us: Range<u64>, kind: FaultKind) -> Fault {
    Fault::new(id, When::Time { us: span_us.start }, kind, Some(span_us.end))
}

/// A fault that begins and ends at the same time, such as a clock step.
pub fn instant_fault(id: FaultId, at_us: u64, kind: FaultKind) -> Fault {
    fault_during(id, at_us..at_us, kind)
}

/// A fault without an end of its own. If it is still active at quiescence, it ends then.
pub fn open_ended_fault(id: FaultId, from_us: u64, kind: FaultKind) -> Fault {
    Fault::new(id, When::Time { us: from_us }, kind, None)
}

/// Runs `plan` with and without `fault`, and returns the runs in that order. Asserts that both pass, that the
/// fault began, ended and changed the run, and that messages sent after quiescence are dispatched.
pub fn run_with_and_without(plan: &Plan, fault: Fault) -> (RecordedRun, RecordedRun) {
    let fault_free = record_passing_run(plan);
    let mut faulty_plan = plan.clone();
    faulty_plan.faults.push(fault);
    let faulted = record_recovering_run(&faulty_plan);
    assert_eq!(faulted.events("fault").count(), 1, "the fault began");
    assert_ne!(faulted.outcome.fingerprint, fault_free.outcome.fingerprint, "the fault changes the run");
    // Messages that the fault delayed are dispatched before the first message after quiescence is sent.
    let dispatched_later =
        |recorded: &RecordedRun| recorded.dispatched_between(plan.quiesce_us + 100_000, plan.end_us);
    assert!(dispatched_later(&fault_free) > 0, "something is sent after quiescence");
    assert_eq!(
        dispatched_later(&faulted),
        dispatched_later(&fault_free),
        "what is sent after quiescence is dispatched"
    );
    (faulted, fault_free)
}

/// Runs `plan` with and without this fault, which lasts from 300 to 700 ms.
pub fn run_with_fault(plan: &Plan, kind: FaultKind) -> (RecordedRun, RecordedRun) {
    run_with_and_without(plan, fault_during(FaultId(0), FAULT_START_US..FAULT_END_US, kind))
}

/// Node 0 sends node 1 a message every 5 ms: 200 messages from 100 ms on, and 50 after quiescence.
pub fn one_way_plan() -> Plan {
    let messages = |count| burst(count, Class::Application).every_us(5_000);
    let mut plan = idle_plan(2);
    plan.actions.push(messages(200).at_us(100_000).with_id(0));
    plan.actions.push(messages(50).at_us(QUIESCE_US + 100_000).with_id(1));
    plan
}
