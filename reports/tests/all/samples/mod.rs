//! Realistic sample plans and outcomes for the tests, built without running a simulation.
//!
//! The values are arbitrary but fixed for each seed. Together they fill every part of a report.

use groundhog_core::latency::Latency;
use groundhog_core::outcome::measurements::RunPeriods;
use groundhog_core::plan::fault::{Death, Fault, FaultKind, Phase, When};
use groundhog_core::plan::hardware::{ClockPlan, Costs, DiskLatency, LinkPlan, NodePlan, Profile};
use groundhog_engine::streams::key::Class;
use groundhog_reports::{Failure, Report, ReportError, ScenarioFacts, Totals, exit, write};
use groundhog_sim::figures::{ByName, Cell, Figure, LimitUse, Shape, Span};
use groundhog_sim::outcome::{FaultSpan, Outcome, Violation};
use groundhog_sim::plan::{Action, Crypto, DiskProfile, Entry, Plan};
use groundhog_sim::protections::streams::Streams;
use groundhog_sim::units::{ActionId, FaultId, Life, NodeId, SimTime};
use groundhog_streams::config::Config;
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::acts::burst::Burst;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A millisecond, in nanoseconds.
const MS: u64 = 1_000_000;
const SLICES: u64 = 300;
const SLICE_NS: u64 = 50 * MS;
const CLASSES: [&str; 4] = ["control", "storage", "e2e", "application"];

/// A linear congruential generator, which gives the same numbers on every platform.
struct Rng(u64);

impl Rng {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// A plan of 32 nodes.
pub fn sample_plan(scenario: &str, seed: u64) -> Plan {
    let profile = Profile {
        disk: DiskProfile::Strict,
        disk_latency: DiskLatency {
            metadata_ns: 20_000,
            transfer_ns: 8_000,
            flush_ns: 900_000,
            flush_directory_ns: 700_000,
            jitter_per_mille: 250,
        },
        costs: Costs {
            signature_ns: 20_000,
            verification_ns: 53_000,
            hash_kib_ns: 600,
            code_kib_ns: 400,
            handler_ns: 5_000,
        },
        disk_capacity_bytes: 0,
        disk_ignores_case: false,
    };
    Plan {
        seed,
        schedule_seed: seed ^ 0x9e37,
        crypto: Crypto::Ed25519,
        config: Entry::of(&Config {
            retention_ms: 0,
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
            options: Default::default(),
        }),
        nodes: (0..32)
            .map(|id| NodePlan { id: NodeId(id), cores: 2, clock: ClockPlan::default(), role: None })
            .collect(),
        links: (1..32).map(link).collect(),
        actions: (0..64).map(action).collect(),
        faults: (0..40).map(fault).collect(),
        quiesce_us: 12_000_000,
        end_us: 15_000_000,
        deviations: BTreeMap::from([("failed-batch-landed".to_owned(), 20)]),
        ..Plan::new(scenario, Streams.into(), profile)
    }
}

fn link(node: u16) -> LinkPlan {
    LinkPlan {
        a: NodeId(0),
        b: NodeId(node),
        number: 0,
        latency_us: 800,
        jitter_us: 300,
        bandwidth_bytes_per_s: 12_500_000,
        channels: 1 + (node % 4) as u8,
        ordered: node.is_multiple_of(2),
        loss_per_mille: 2,
        duplicate_per_mille: 1,
    }
}

fn action(id: u32) -> Action {
    Action {
        id: ActionId(id),
        at_us: u64::from(id) * 150_000,
        node: NodeId((id % 31 + 1) as u16),
        act: Act::Send(Burst {
            count: 300,
            every_us: 2_000,
            bytes: 256,
            cancel_admit_every: 50,
            cancel_after_us: 900,
            ..Burst::one(NodeId(0), Class::ALL[id as usize % 4])
        })
        .into(),
    }
}

fn fault(id: u32) -> Fault {
    let node = NodeId((id % 32) as u16);
    Fault::new(
        FaultId(id),
        When::Operation { node, life: Life(0), operation: u64::from(id) * 7, phase: Phase::Partly },
        FaultKind::Crash { node, death: Death::Power, down_us: 40_000, survivors: None },
        None,
    )
}

/// An outcome of [`sample_plan`] in which every invariant held.
pub fn passing_outcome(seed: u64) -> Outcome {
    let mut rng = Rng(seed);
    let (traffic, intended) = traffic_metric(&mut rng);
    let losses = BTreeMap::from([
        ("link-loss", 30 + rng.below(9)),
        ("sender-crash", 41),
        ("receiver-crash", 77),
        ("caller-gone", 12),
        ("failed-batch", 9),
        ("refused", 5),
    ]);
    let crash =
        Span { label: "process crash, node 1".to_owned(), from: SimTime(300 * MS), until: SimTime(350 * MS) };
    Outcome {
        probing_events: 0,
        account: Default::default(),
        fingerprint: std::array::from_fn(|index| (seed as u8).wrapping_mul(31).wrapping_add(index as u8 * 7)),
        checkpoints: vec![[1; 8]; 4],
        events: 184_000 + rng.below(900),
        covered: SimTime(SLICES * SLICE_NS),
        violations: Vec::new(),
        deviations: BTreeMap::from([("failed-batch-landed", 3 + rng.below(4))]),
        coverage: BTreeMap::from([
            ("death/power/receiver/renames", 2),
            ("death/process/sender/directory-flush", rng.below(3)),
            ("failed-batch-with-another-on-top", 1),
        ]),
        fault_spans: (0..40).map(|id| fault_span(id, &mut rng)).collect(),
        intended,
        dispatched: intended - losses.values().sum::<u64>(),
        losses,
        arrived: 18_324,
        slice_ns: SLICE_NS,
        figures: [("traffic", traffic)].into_iter().chain(other_metrics(&mut rng)).collect(),
        measurements: Default::default(),
        periods: RunPeriods { faults: [("crash", vec![crash])].into(), ..RunPeriods::default() },
        cut: None,
    }
}

/// At least one metric of each shape except `Rates`.
fn other_metrics(rng: &mut Rng) -> Vec<(&'static str, Figure)> {
    let latencies =
        CLASSES.into_iter().enumerate().map(|(class, name)| (name, latency(class, rng))).collect();
    let verdicts = [("first", 64), ("advance", 17_950), ("late", 211), ("replay", 96), ("stale", 3)];
    let sizes = (1..90).map(|size| (size, 2_400 / (u64::from(size) * u64::from(size)) + 1)).collect();
    let row = |opened, most| {
        vec![
            Cell::Count(opened),
            Cell::Limit(LimitUse { most, limit: 540 }),
            Cell::Longest { ns: opened * MS },
        ]
    };
    let rows = [(1, row(49, 55)), (64, row(518 + rng.below(5), 304))].into();
    let stall = Span {
        label: "node 4 refused 61 deliveries".to_owned(),
        from: SimTime(120 * SLICE_NS),
        until: SimTime(180 * SLICE_NS),
    };
    let longest = CLASSES.into_iter().map(|name| (name, (1..90).map(|slice| slice * MS).collect())).collect();
    let columns = &["streams opened", "fullest table and its limit", "longest time refused"];
    vec![
        ("latency", Figure::new("Latency", "messages", Shape::Latency(latencies))),
        ("verdicts", Figure::new("Verdicts on admissions", "admissions", Shape::Counts(verdicts.into()))),
        ("batches", Figure::new("Batches, by their size", "records", Shape::Sizes(sizes))),
        (
            "floods",
            Figure {
                note: "An attacker opens streams.",
                ..Figure::new("Attackers", "attacker's connections", Shape::Table { columns, rows })
            },
        ),
        ("longest-latency", Figure::new("Longest latency", "nanoseconds", Shape::Longest(longest))),
        ("custody-stalls", Figure::new("Custody refuses mail", "stalls", Shape::Spans(vec![stall]))),
        (
            "largest-store",
            limit_metric("largest store", LimitUse { most: 3_145_728, limit: 41_943_040 }, Vec::new()),
        ),
        (
            "fullest-table",
            limit_metric(
                "fullest table",
                LimitUse { most: 4_488, limit: 15_616 },
                (0..SLICES).map(|slice| 900 + 12 * slice).collect(),
            ),
        ),
        (
            "shared-pool",
            limit_metric(
                "shared pool",
                LimitUse { most: 3_328, limit: 3_328 },
                (0..SLICES).map(|slice| (slice * 20).min(3_328)).collect(),
            ),
        ),
    ]
}

/// A metric for the use of a limit. `used.most` is the peak.
pub fn limit_metric(title: &'static str, used: LimitUse, over_time: Vec<u64>) -> Figure {
    Figure::new(title, "things", Shape::Limit { used, over_time })
}

/// The messages intended and dispatched in each slice, with two outages, and the total number intended.
fn traffic_metric(rng: &mut Rng) -> (Figure, u64) {
    let mut lines: ByName<Vec<u64>> = CLASSES.into_iter().map(|class| (class, Vec::new())).collect();
    let mut intended = Vec::new();
    for slice in 0..240 {
        let is_outage = (90..110).contains(&slice) || (170..176).contains(&slice);
        for (class, line) in (0..).zip(lines.values_mut()) {
            let normal_rate: u64 = 22 - 4 * class;
            let rate = if is_outage { normal_rate / 4 } else { normal_rate };
            line.push(rate + rng.below(6));
        }
        intended.push(70 + rng.below(12));
    }
    let sum = intended.iter().sum();
    lines.insert("intended", intended);
    (Figure::new("Messages intended and dispatched", "messages", Shape::Rates(lines)), sum)
}

/// A long-tailed distribution of latencies for the class at this index of [`CLASSES`].
fn latency(class: usize, rng: &mut Rng) -> Latency {
    let mut latency = Latency::default();
    // The last class has too few samples for any percentile.
    let samples_by_class = [60_000, 12_000, 900, 15];
    for _ in 0..samples_by_class[class] {
        let base = 2 * MS + class as u64 * MS / 2 + rng.below(2 * MS);
        let tail = match rng.below(1_000) {
            0 => rng.below(1_500) * MS,
            1..10 => rng.below(120) * MS,
            10..100 => rng.below(9) * MS,
            _ => 0,
        };
        let from_intended_ns = base + tail;
        let from_sent_ns = base + tail / 3;
        latency.record(from_intended_ns, from_sent_ns);
    }
    latency
}

/// The time during which a fault was active. Every third fault is instantaneous.
fn fault_span(id: u64, rng: &mut Rng) -> FaultSpan {
    let start_ns = id * 300 * MS + rng.below(90 * MS);
    let duration_ns = if id.is_multiple_of(3) { 0 } else { rng.below(700 * MS) };
    let kind = ["power failure", "process crash", "partition", "failed flush"][id as usize % 4];
    FaultSpan {
        fault: FaultId(id as u32),
        kind: ["power-failure", "process-crash", "partition", "failed-flush"][id as usize % 4],
        label: format!("{kind}, node {}", id % 32),
        from: SimTime(start_ns),
        until: SimTime(start_ns + duration_ns),
    }
}

/// An outcome that violates `streams/at-most-once` twice and `commit/release` once.
pub fn failing_outcome(seed: u64) -> Outcome {
    let violation = |invariant, at_ms: u64, description: &str| Violation {
        invariant,
        at: SimTime(at_ms * MS),
        node: Some(NodeId(3)),
        saw: description.to_owned(),
    };
    let twice = "node 3 dispatched 5a1f09c2->91be77d0/application#41 twice (t=8.214 s, t=11.090 s)";
    let early = "generation 12 of <record & name> was certain on no disk when its result was returned";
    Outcome {
        violations: vec![
            violation("streams/at-most-once", 11_090, twice),
            violation("commit/release", 11_250, early),
            violation("streams/at-most-once", 11_300, twice),
        ],
        ..passing_outcome(seed)
    }
}

/// Coverage points that runs of the scenario should reach, each with its minimum count in 1,000 seeds.
pub fn coverage_targets() -> BTreeMap<String, u64> {
    BTreeMap::from([
        ("death/power/receiver/renames".to_owned(), 1),
        ("death/process/sender/directory-flush".to_owned(), 50),
        ("failed-batch-with-another-on-top".to_owned(), 1),
    ])
}

/// A scenario whose coverage targets are enforced.
pub fn scenario_facts(totals: Totals, coverage: BTreeMap<String, u64>) -> ScenarioFacts {
    ScenarioFacts { totals, coverage, not_judged: None }
}

/// The totals of one run that did not fail the determinism check.
pub fn run_totals(plan: &Plan, outcome: &Outcome) -> Totals {
    Totals::of_run(plan, outcome, false)
}

/// Writes all files of a finished report, and returns the path of its HTML page.
pub fn write_final(folder: &Path, report: &Report<'_>) -> Result<PathBuf, ReportError> {
    write(folder, report, false)
}

/// Builds the report of one run that took 412 ms, and passes it to `render`.
pub fn with_run_report<T>(
    plan: &Plan,
    outcome: &Outcome,
    failures: &[Failure],
    render: impl FnOnce(&Report<'_>) -> T,
) -> T {
    let scenarios = [scenario_facts(run_totals(plan, outcome), BTreeMap::new())];
    render(&Report {
        command: "groundhog run crash-mid-batch --seed 7 --set 'nodes=32'",
        real: Duration::from_millis(412),
        scenarios: &scenarios,
        parts: &[],
        failures,
        exit: exit(failures),
        run: Some((plan, outcome)),
        trace: None,
        ..Report::default()
    })
}
