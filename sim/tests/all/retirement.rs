//! Tests the retirement of spent streams. The invariants must hold after a crash or disk failure at every
//! point of the retiring batch: no record stays missing, and no message is dispatched twice.

use crate::support::{
    RECEIVER, RecordedRun, burst, crash_of, idle_plan, outcome_of, record_passing_run, record_run,
};
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_core::plan::fault::{Death, Fault, FaultKind, Phase, When};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{DiskProfile, Plan};
use groundhog_sim::units::{FaultId, Life, SimTime};
use groundhog_streams::config::Config;

const CRASH_KINDS: [Death; 2] = [Death::Process, Death::Power];
const PHASES: [Phase; 3] = [Phase::Before, Phase::Partly, Phase::After];

/// By this time the first streams are spent, except those of the application class.
const SPENT_US: u64 = 3_400_000;

/// Sends one message with a lifetime of 200 ms in each class. Once those are spent, it sends another control
/// message and a copy of each first message. A storage message follows, and then one in each class just
/// before and after quiescence.
fn retirement_plan(disk: DiskProfile) -> Plan {
    let mut plan = idle_plan(2);
    plan.profile.disk = disk;
    plan.config.change(|config: &mut Config| {
        config.transaction_lifetime_ms = 200;
        config.retention_ms = 0;
    });
    for (id, class) in (0..).zip(Class::ALL) {
        let first = burst(1, class).at_us(50_000).copies(2).copy_every_us(SPENT_US).with_id(id);
        plan.actions.push(first);
    }
    let retiring_message =
        burst(1, Class::Control).at_us(SPENT_US).copies(4).copy_every_us(20_000).with_id(4);
    plan.actions.push(retiring_message);
    plan.actions.push(burst(1, Class::Storage).at_us(SPENT_US + 30_000).with_id(5));
    for (id, class) in (6..).zip(Class::ALL) {
        plan.actions.push(burst(1, class).at_us(3_550_000).with_id(id));
    }
    plan.quiesce_us = 3_600_000;
    plan.end_us = 3_900_000;
    for (id, class) in (10..).zip(Class::ALL) {
        plan.actions.push(burst(1, class).at_us(3_700_000).with_id(id));
    }
    plan
}

fn receiver_crash(id: FaultId, at: When, death: Death) -> Fault {
    let kind = crash_of(RECEIVER, death, 20_000);
    Fault::new(id, at, kind, None)
}

/// Reads N from a timeline line that contains `op N`.
fn operation_number(text: &str) -> Option<u64> {
    let after_label = text.split("op ").nth(1)?;
    after_label.split(' ').next()?.parse().ok()
}

/// The numbers of the receiver's disk operations in one incarnation that completed at or after `from_us`.
fn operation_numbers(recorded: &RecordedRun, life: Life, from_us: u64) -> Vec<u64> {
    let incarnation = format!("n{}.{} ", RECEIVER.0, life.0);
    let from = SimTime::from_us(from_us);
    let lines = recorded.events("disk").filter(|line| line.at >= from && line.text.contains(&incarnation));
    lines.filter_map(|line| operation_number(&line.text)).collect()
}

/// The points before, during and after each of those operations.
fn crash_points(recorded: &RecordedRun, life: Life, from_us: u64) -> Vec<When> {
    let in_each_phase =
        |operation| PHASES.map(|phase| When::Operation { node: RECEIVER, life, operation, phase });
    operation_numbers(recorded, life, from_us).into_iter().flat_map(in_each_phase).collect()
}

/// Asserts that every invariant holds when the plan runs with these faults.
fn assert_invariants_hold(plan: &Plan, faults: Vec<Fault>) {
    let mut plan = plan.clone();
    plan.faults = faults;
    let outcome = outcome_of(&plan);
    if outcome.has_passed() {
        return;
    }
    for line in record_run(&plan).timeline {
        println!("{}", line.text);
    }
    panic!("{:?}: {:#?}", plan.faults, outcome.violations);
}

/// Reads the class from a timeline line that names a stream as `ORIGIN->DESTINATION/CLASS`.
fn stream_class(text: &str) -> Option<String> {
    let after_arrow = text.split("->").nth(1)?;
    let after_slash = after_arrow.split('/').nth(1)?;
    after_slash.split(' ').next().map(str::to_owned)
}

/// The class of each retired stream, in order.
fn retired_classes(recorded: &RecordedRun) -> Vec<String> {
    recorded.events("retire").filter_map(|line| stream_class(&line.text)).collect()
}

#[test]
fn spent_streams_are_retired_with_the_next_admission_and_can_restart() {
    let recorded = record_passing_run(&retirement_plan(DiskProfile::Strict));
    let mut retired = retired_classes(&recorded);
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
    let refused = recorded.events("unverified").filter(|line| line.text.contains("expired")).count();
    assert_eq!(refused, 4, "copies of what is spent are not even admitted");
}

#[test]
fn invariants_hold_after_a_crash_at_every_operation_of_a_retirement() {
    for disk in [DiskProfile::Strict, DiskProfile::Ordered] {
        let plan = retirement_plan(disk);
        let points = crash_points(&record_run(&plan), Life(0), SPENT_US);
        // At least 20 operations, with three phases each.
        assert!(points.len() >= 3 * 20, "{} points", points.len());
        for at in points {
            for death in CRASH_KINDS {
                assert_invariants_hold(&plan, vec![receiver_crash(FaultId(0), at, death)]);
            }
        }
    }
}

/// Crashes that strike when the receiver reaches a step for the Nth time.
const FIRST_CRASHES: [(DiskProfile, Death, Step, u32); 5] = [
    (DiskProfile::Strict, Death::Power, Step::Renamed, 5),
    (DiskProfile::Ordered, Death::Power, Step::Renamed, 5),
    (DiskProfile::Strict, Death::Power, Step::BeforeRelease, 2),
    (DiskProfile::Strict, Death::Process, Step::BeforeRelease, 2),
    (DiskProfile::Strict, Death::Process, Step::DirectoryFlushed, 2),
];

#[test]
fn invariants_hold_after_a_crash_at_every_operation_of_the_recovery() {
    assert_recoveries_survive_crashes(&FIRST_CRASHES[..1]);
}

#[test]
#[ignore = "exhaustive: tries over 600 crash points"]
fn exhaustive_invariants_hold_after_a_crash_at_every_operation_of_five_recoveries() {
    assert_recoveries_survive_crashes(&FIRST_CRASHES);
}

/// After each first crash, tries a second one at each operation of the next boot.
fn assert_recoveries_survive_crashes(first_crashes: &[(DiskProfile, Death, Step, u32)]) {
    let mut tried = 0;
    for &(disk, death, step, count) in first_crashes {
        let plan = retirement_plan(disk);
        let at = When::Step { node: RECEIVER, life: Life(0), step, table: None, count };
        let first = receiver_crash(FaultId(0), at, death);
        let after_first_crash = record_passing_run(&Plan { faults: vec![first.clone()], ..plan.clone() });
        for at in crash_points(&after_first_crash, Life(1), 0) {
            for death in CRASH_KINDS {
                assert_invariants_hold(&plan, vec![first.clone(), receiver_crash(FaultId(1), at, death)]);
                tried += 1;
            }
        }
    }
    assert!(tried >= 120 * first_crashes.len(), "too few crash points in the recoveries: {tried}");
}

#[test]
fn a_failure_at_any_operation_undoes_a_retirement_safely() {
    let plan = retirement_plan(DiskProfile::Strict);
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
            let failing = Fault::new(FaultId(0), at, kind, Some(3_500_000));
            assert_invariants_hold(&plan, vec![failing.clone()]);
            let recorded = record_run(&Plan { faults: vec![failing], ..plan.clone() });
            // A retirement that was undone is repeated later, so more than the usual three are reported.
            undone += usize::from(retired_classes(&recorded).len() > 3);
        }
    }
    assert!(undone >= 7, "two markers go, and each other kind of operation fails a batch: {undone}");
}

#[test]
fn an_engine_that_retires_never_or_too_early_is_detected_by_its_verdicts() {
    for (bug, at_us) in [("never-retired", SPENT_US), ("retired-too-early", 1_000_000)] {
        let mut plan = retirement_plan(DiskProfile::Strict);
        plan.actions.push(burst(1, Class::E2e).at_us(at_us).with_id(20));
        assert!(outcome_of(&plan).has_passed());
        plan.bugs = vec![bug.to_owned()];
        let outcome = outcome_of(&plan);
        assert!(outcome.violations.iter().any(|violation| violation.invariant == "streams/verdict"), "{bug}");
    }
}
