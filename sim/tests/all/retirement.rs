//! Tests the retirement of spent streams. The invariants must hold after a crash or disk failure at every
//! point of the retiring batch: no record stays missing, and no message is dispatched twice.

use crate::support::{RecordedRun, burst, quiet_plan, record_run};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{
    Death, DiskFault, DiskOperation, DiskProfile, Fault, FaultKind, Phase, Plan, When,
};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::streams::{Act, Config};
use groundhog_sim::units::{FaultId, Life, NodeId, SimTime};

const RECEIVER: NodeId = NodeId(1);
const CRASH_KINDS: [Death; 2] = [Death::Process, Death::Power];
const PHASES: [Phase; 3] = [Phase::Before, Phase::Partly, Phase::After];

/// By this time the first streams are spent, except those of the application class.
const SPENT_US: u64 = 3_400_000;

/// Sends one message with a lifetime of 200 ms in each class. Once those are spent, it sends another control
/// message and a copy of each first message. A storage message follows, and then one in each class just
/// before and after quiescence.
fn plan_of(disk: DiskProfile) -> Plan {
    let mut plan = quiet_plan(2);
    plan.profile.disk = disk;
    plan.config.change(|config: &mut Config| config.transaction_lifetime_ms = 200);
    for (id, class) in (0..).zip(Class::ALL) {
        let mut first = burst(id, 50_000, 0, RECEIVER.0, class, 1);
        first.act.change(|act: &mut Act| {
            if let Act::Send(burst) = act {
                (burst.copies, burst.copy_every_us) = (2, SPENT_US);
            }
        });
        plan.actions.push(first);
    }
    let mut retires = burst(4, SPENT_US, 0, RECEIVER.0, Class::Control, 1);
    retires.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            (burst.copies, burst.copy_every_us) = (4, 20_000);
        }
    });
    plan.actions.push(retires);
    plan.actions.push(burst(5, SPENT_US + 30_000, 0, RECEIVER.0, Class::Storage, 1));
    plan.actions
        .extend((6..).zip(Class::ALL).map(|(id, class)| burst(id, 3_550_000, 0, RECEIVER.0, class, 1)));
    (plan.quiesce_us, plan.end_us) = (3_600_000, 3_900_000);
    plan.actions
        .extend((10..).zip(Class::ALL).map(|(id, class)| burst(id, 3_700_000, 0, RECEIVER.0, class, 1)));
    plan
}

fn crash(id: u32, at: When, death: Death) -> Fault {
    let kind = FaultKind::Crash { node: RECEIVER, death, down_us: 20_000, survivors: None };
    Fault { id: FaultId(id), at, until_us: None, kind }
}

/// The numbers of the receiver's disk operations in one incarnation that completed at or after `from_us`.
fn operations(recorded: &RecordedRun, life: Life, from_us: u64) -> Vec<u64> {
    let of = format!("n{}.{} ", RECEIVER.0, life.0);
    let answered = recorded.of("disk");
    let later = answered.filter(|line| line.at >= SimTime::from_us(from_us) && line.text.contains(&of));
    later.filter_map(|line| line.text.split("op ").nth(1)?.split(' ').next()?.parse().ok()).collect()
}

fn at_operations(recorded: &RecordedRun, life: Life, from_us: u64) -> Vec<When> {
    let at = |operation| PHASES.map(|phase| When::Operation { node: RECEIVER, life, operation, phase });
    operations(recorded, life, from_us).into_iter().flat_map(at).collect()
}

/// Asserts that every invariant holds when the plan runs with these faults.
fn assert_invariants_hold(plan: &Plan, faults: Vec<Fault>) {
    let mut plan = plan.clone();
    plan.faults = faults;
    let outcome = run(&plan, RunOptions::default()).expect("the plan runs");
    if outcome.held() {
        return;
    }
    for line in record_run(&plan).timeline {
        println!("{}", line.text);
    }
    panic!("{:?}: {:#?}", plan.faults, outcome.violations);
}

fn retired(recorded: &RecordedRun) -> Vec<String> {
    let lines = recorded.of("retire");
    let class = |text: &str| text.split("->").nth(1)?.split('/').nth(1)?.split(' ').next().map(str::to_owned);
    lines.filter_map(|line| class(&line.text)).collect()
}

#[test]
fn spent_streams_are_retired_with_the_next_admission_and_can_restart() {
    let recorded = record_run(&plan_of(DiskProfile::Strict));
    crate::support::assert_held(&recorded);
    let mut retired = retired(&recorded);
    assert_eq!(retired[0], "control", "its own stream first: {retired:?}");
    retired.sort_unstable();
    assert_eq!(retired, ["control", "e2e", "storage"], "application mail may still come");
    assert_eq!((recorded.outcome.intended, recorded.outcome.dispatched), (14, 14));
    assert_eq!(
        recorded.outcome.counted("verdicts", "first"),
        4 + 3,
        "three streams restart: {:?}",
        recorded.outcome.figures["verdicts"]
    );
    let refused = recorded.of("unverified").filter(|line| line.text.contains("expired")).count();
    assert_eq!(refused, 4, "copies of what is spent are not even admitted");
}

#[test]
fn invariants_hold_after_a_crash_at_every_operation_of_a_retirement() {
    for disk in [DiskProfile::Strict, DiskProfile::Ordered] {
        let plan = plan_of(disk);
        let points = at_operations(&record_run(&plan), Life(0), SPENT_US);
        assert!(points.len() >= 3 * 20, "{} points", points.len());
        for at in points {
            for death in CRASH_KINDS {
                assert_invariants_hold(&plan, vec![crash(0, at, death)]);
            }
        }
    }
}

#[test]
fn invariants_hold_after_a_crash_at_every_operation_of_the_recovery() {
    let mut tried = 0;
    for (disk, death, step, count) in [
        (DiskProfile::Strict, Death::Power, Step::Renamed, 5),
        (DiskProfile::Ordered, Death::Power, Step::Renamed, 5),
        (DiskProfile::Strict, Death::Power, Step::BeforeRelease, 2),
        (DiskProfile::Strict, Death::Process, Step::BeforeRelease, 2),
        (DiskProfile::Strict, Death::Process, Step::DirectoryFlushed, 2),
    ] {
        let plan = plan_of(disk);
        let at = When::Step { node: RECEIVER, life: Life(0), step, table: None, count };
        let first = crash(0, at, death);
        let once = record_run(&Plan { faults: vec![first.clone()], ..plan.clone() });
        crate::support::assert_held(&once);
        for at in at_operations(&once, Life(1), 0) {
            for death in CRASH_KINDS {
                assert_invariants_hold(&plan, vec![first.clone(), crash(1, at, death)]);
                tried += 1;
            }
        }
    }
    assert!(tried >= 600, "points of recoveries were lost: {tried}");
}

#[test]
fn a_failure_at_any_operation_undoes_a_retirement_safely() {
    let plan = plan_of(DiskProfile::Strict);
    let mut undone = 0;
    for (operation, fault) in [
        (DiskOperation::Create, DiskFault::Error),
        (DiskOperation::Write, DiskFault::Error),
        (DiskOperation::Flush, DiskFault::FailedFlush),
        (DiskOperation::Rename, DiskFault::Error),
        (DiskOperation::Remove, DiskFault::Error),
        (DiskOperation::FlushDirectory, DiskFault::FailedDirectoryFlush { read_only: false }),
    ] {
        for skip in 0..4 {
            let kind = FaultKind::Disk { node: RECEIVER, fault, operations: vec![operation], skip, count: 1 };
            let at = When::Time { us: SPENT_US };
            let failing = Fault { id: FaultId(0), at, until_us: Some(3_500_000), kind };
            assert_invariants_hold(&plan, vec![failing.clone()]);
            let recorded = record_run(&Plan { faults: vec![failing], ..plan.clone() });
            undone += usize::from(retired(&recorded).len() > 3);
        }
    }
    assert!(undone >= 7, "two markers go, and each other kind of operation fails a batch: {undone}");
}

#[test]
fn an_engine_that_retires_never_or_too_early_is_detected_by_its_verdicts() {
    for (bug, at_us) in [("never-retired", SPENT_US), ("retired-too-early", 1_000_000)] {
        let mut plan = plan_of(DiskProfile::Strict);
        plan.actions.push(burst(20, at_us, 0, RECEIVER.0, Class::E2e, 1));
        assert!(run(&plan, RunOptions::default()).expect("the plan runs").held());
        plan.bugs = vec![bug.to_owned()];
        let outcome = run(&plan, RunOptions::default()).expect("the plan runs");
        assert!(outcome.violations.iter().any(|broken| broken.invariant == "streams/verdict"), "{bug}");
    }
}
