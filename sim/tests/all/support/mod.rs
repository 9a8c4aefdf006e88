//! Small plans and helpers shared by the tests.

pub mod ring;

use groundhog_engine::streams::key::Class;
use groundhog_sim::figures::Shape;
use groundhog_sim::latency::Latency;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{
    Action, ClockPlan, Costs, Crypto, DiskLatency, DiskProfile, Entry, FORMAT, Fault, FaultKind, LinkPlan,
    NodePlan, Plan, Profile, When,
};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::streams::{Act, Burst, Config, Streams};
use groundhog_sim::units::{ActionId, FaultId, NodeId, SimTime};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// The counts by name in a metric such as `verdicts`.
pub fn counts<'o>(outcome: &'o Outcome, figure: &str) -> &'o BTreeMap<&'static str, u64> {
    let Shape::Counts(counts) = &outcome.figures[figure].shape else { panic!("{figure} has another shape") };
    counts
}

/// The latency of application messages.
pub fn latency(recorded: &RecordedRun) -> &Latency {
    let Shape::Latency(latencies) = &recorded.outcome.figures["latency"].shape else {
        panic!("another shape")
    };
    &latencies[Class::Application.id()]
}

/// A plan with `nodes` nodes linked in a cycle, realistic latencies and costs, and no actions or faults.
pub fn quiet_plan(nodes: u16) -> Plan {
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
    Plan {
        format: FORMAT,
        groundhog: env!("CARGO_PKG_VERSION").to_owned(),
        scenario: "test".to_owned(),
        seed: 7,
        schedule_seed: 7,
        bugs: Vec::new(),
        crypto: Crypto::KeyedHash,
        profile: Profile {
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
        },
        protection: Streams.into(),
        shows: None,
        regression: None,
        config: Entry::of(&Config {
            network_id: 1,
            stream_capacity: 16_384,
            store_budget_bytes: 40 * 1024 * 1024,
            delegation_lifetime_ms: 30 * 86_400_000,
            transaction_lifetime_ms: 600_000,
            clock_tolerance_ms: 3_000,
            quota: None,
            slots: None,
            links: Default::default(),
            mail: None,
        }),
        nodes: (0..nodes)
            .map(|id| NodePlan { id: NodeId(id), cores: 2, clock: ClockPlan::default() })
            .collect(),
        links,
        actions: Vec::new(),
        faults: Vec::new(),
        quiesce_us: 2_000_000,
        end_us: 3_000_000,
        deviations: Default::default(),
        swarm: Default::default(),
        own: Entry::default(),
    }
}

/// A burst of messages that begins at `at_us`.
pub fn burst(id: u32, at_us: u64, from: u16, to: u16, class: Class, count: u32) -> Action {
    Action {
        id: ActionId(id),
        at_us,
        node: NodeId(from),
        act: Act::Send(Burst { count, every_us: 100, ..Burst::one(NodeId(to), class) }).into(),
    }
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
    /// The line.
    pub text: String,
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
    pub fn of(&self, kind: &str) -> impl Iterator<Item = &TimelineLine> {
        self.timeline.iter().filter(move |line| line.kind == kind)
    }

    /// How many events of a kind happened at a node.
    pub fn count_at(&self, node: u16, kind: &str) -> usize {
        self.of(kind).filter(|line| line.node == Some(NodeId(node))).count()
    }

    /// How many messages were dispatched between two true times, the second excluded.
    pub fn dispatched_between(&self, from_us: u64, until_us: u64) -> usize {
        let span = SimTime::from_us(from_us)..SimTime::from_us(until_us);
        self.of("dispatch").filter(|line| span.contains(&line.at)).count()
    }

    /// The number of disk results that a fault changed.
    pub fn injected(&self) -> usize {
        self.of("disk").filter(|line| line.text.ends_with("(fault)")).count()
    }
}

/// Runs a plan with every invariant, and keeps its timeline.
pub fn record_run(plan: &Plan) -> RecordedRun {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let kept = Arc::clone(&lines);
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(move |line| {
        kept.lock().unwrap().push(TimelineLine {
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

/// Asserts that every invariant held and the run completed. Prints the end of the timeline otherwise.
pub fn assert_held(recorded: &RecordedRun) {
    let RecordedRun { outcome, timeline } = recorded;
    if !outcome.held() {
        for line in timeline.iter().rev().take(60).rev() {
            println!("{}", line.text);
        }
    }
    assert_eq!(outcome.violations, [], "an invariant was violated");
    assert_eq!(outcome.cut, None);
}

/// Asserts that each fault that began ended exactly once, and that none had an effect after quiescence.
pub fn assert_faults_ended(recorded: &RecordedRun) {
    let began = "fault";
    let ended = "fault-ended";
    let faults = |kind| {
        let mut ids: Vec<_> = recorded.of(kind).map(|line| line.text[35..].to_owned()).collect();
        ids.sort();
        ids
    };
    assert_eq!(faults(began), faults(ended), "each fault that began ends once");
    let mut after = recorded.timeline.iter().skip_while(|line| line.kind != "quiesced");
    assert!(after.next().is_some(), "every run reaches quiescence");
    for line in after {
        let by_plan = line.kind == "died" && line.text.contains(", fault ");
        let of_fault = [began, ended].contains(&line.kind) || by_plan || line.text.ends_with("(fault)");
        assert!(!of_fault, "after quiescence: {}", line.text);
    }
}

/// A fault from one true time to another.
pub fn fault(id: u32, from_us: u64, until_us: u64, kind: FaultKind) -> Fault {
    Fault { id: FaultId(id), at: When::Time { us: from_us }, until_us: Some(until_us), kind }
}

/// Runs `plan` with and without `fault`, and returns the runs in that order. Asserts that both pass, that the
/// fault began, ended and changed the run, and that messages sent after quiescence are dispatched.
pub fn with_and_without(plan: &Plan, fault: Fault) -> (RecordedRun, RecordedRun) {
    let quiet = record_run(plan);
    assert_held(&quiet);
    let mut faulty = plan.clone();
    faulty.faults.push(fault);
    let faulted = record_run(&faulty);
    assert_held(&faulted);
    assert_faults_ended(&faulted);
    assert_eq!(faulted.of("fault").count(), 1, "the fault began");
    assert_ne!(faulted.outcome.fingerprint, quiet.outcome.fingerprint, "the fault changes the run");
    // Messages that the fault delayed are dispatched before the first message after quiescence is sent.
    let after = |recorded: &RecordedRun| recorded.dispatched_between(plan.quiesce_us + 100_000, plan.end_us);
    assert!(after(&quiet) > 0, "something is sent after quiescence");
    assert_eq!(after(&faulted), after(&quiet), "what is sent after quiescence is dispatched");
    (faulted, quiet)
}

/// Two nodes, of which the first sends 200 messages over the first second, and 50 after quiescence.
pub fn one_way_plan() -> Plan {
    let mut plan = quiet_plan(2);
    plan.actions.push(slow_burst(0, 100_000, 200, 5_000));
    plan.actions.push(slow_burst(1, plan.quiesce_us + 100_000, 50, 5_000));
    plan
}

fn slow_burst(id: u32, at_us: u64, count: u32, every_us: u64) -> Action {
    let mut action = burst(id, at_us, 0, 1, Class::Application, count);
    action.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            burst.every_us = every_us;
        }
    });
    action
}
