//! Tests that each disk fault takes effect, is visible to the engine or workload, and ends.

use crate::support::{RecordedRun, burst, fault, latency, one_way_plan, record_run, with_and_without};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Death, DiskFault, DiskOperation as Op, Fault, FaultKind, Plan, When};
use groundhog_sim::streams::Act;
use groundhog_sim::units::{FaultId, Life, NodeId};

const RECEIVER: NodeId = NodeId(1);

fn on_disk(fault: DiskFault, operations: &[Op], skip: u32, count: u32) -> FaultKind {
    FaultKind::Disk { node: RECEIVER, fault, operations: operations.to_vec(), skip, count }
}

fn failed_batches(recorded: &RecordedRun) -> u64 {
    recorded.outcome.counted("verdicts", "failed-batch")
}

/// A fault that affects three operations from 300 ms on.
fn three_of(kind: DiskFault, operations: &[Op]) -> Fault {
    fault(0, 300_000, 900_000, on_disk(kind, operations, 0, 3))
}

/// The number of the receiver's events of this kind whose line contains `word`.
fn count_lines(recorded: &RecordedRun, kind: &str, word: &str) -> usize {
    recorded.of(kind).filter(|line| line.node == Some(RECEIVER) && line.text.contains(word)).count()
}

/// The number of the receiver's operations of one kind whose line contains `error`.
fn failed(recorded: &RecordedRun, operation: Op, error: &str) -> usize {
    let operation = format!(" {} ", operation.id());
    let at_receiver = recorded.of("disk").filter(|line| line.node == Some(RECEIVER));
    at_receiver.filter(|line| line.text.contains(&operation) && line.text.contains(error)).count()
}

#[test]
fn an_operation_that_fails_fails_its_batch_and_no_later_one() {
    for operation in [Op::Create, Op::Write, Op::Rename] {
        let (faulted, quiet) = with_and_without(&one_way_plan(), three_of(DiskFault::Error, &[operation]));
        assert_eq!(faulted.injected(), 3, "{operation:?}");
        assert_eq!(failed(&faulted, operation, "failed: io"), 3);
        assert!(failed_batches(&faulted) > 0 && failed_batches(&quiet) == 0, "{operation:?}");
        assert_eq!(faulted.outcome.losses["failed-batch"], failed_batches(&faulted));
        let lost: u64 = faulted.outcome.losses.values().sum();
        assert_eq!(faulted.outcome.dispatched + lost, faulted.outcome.intended);
    }
}

#[test]
fn a_disk_without_space_fails_what_needs_space() {
    for operation in [Op::Create, Op::Write, Op::Flush, Op::Rename] {
        let (faulted, _) = with_and_without(&one_way_plan(), three_of(DiskFault::NoSpace, &[operation]));
        assert_eq!(count_lines(&faulted, "disk", "no-space"), 3, "{operation:?}");
        assert!(failed_batches(&faulted) > 0, "{operation:?}");
    }
}

#[test]
fn a_failed_flush_of_a_file_or_a_directory_fails_its_batch() {
    let failed_directory_flush = DiskFault::FailedDirectoryFlush { read_only: false };
    for (kind, operation) in
        [(DiskFault::FailedFlush, Op::Flush), (failed_directory_flush, Op::FlushDirectory)]
    {
        let (faulted, _) = with_and_without(&one_way_plan(), three_of(kind, &[]));
        assert_eq!(failed(&faulted, operation, "failed"), 3);
        assert_eq!(faulted.injected(), 3);
        assert!(failed_batches(&faulted) > 0);
    }
}

#[test]
fn a_disk_that_turns_read_only_stays_so_until_the_node_restarts() {
    let kind = DiskFault::FailedDirectoryFlush { read_only: true };
    let (faulted, _) =
        with_and_without(&one_way_plan(), fault(0, 300_000, 900_000, on_disk(kind, &[], 0, 1)));
    assert_eq!(faulted.injected(), 1);
    assert!(count_lines(&faulted, "disk", "read-only") > 0);
    assert_eq!(faulted.dispatched_between(320_000, 2_000_000), 0, "nothing is admitted on a read-only disk");
    let died = faulted.of("died").next().expect("its process is restarted at quiescence");
    assert_eq!((died.at.as_us(), died.node), (2_000_000, Some(RECEIVER)));
}

#[test]
fn a_fault_skips_the_configured_number_of_operations() {
    let kind = |skip| on_disk(DiskFault::FailedFlush, &[Op::Flush], skip, 1);
    let times = [0, 10].map(|skip| {
        let (faulted, _) = with_and_without(&one_way_plan(), fault(0, 300_000, 900_000, kind(skip)));
        assert_eq!(faulted.injected(), 1);
        let struck_at = faulted.of("disk").find(|line| line.text.ends_with("(fault)"));
        struck_at.unwrap().at.as_us()
    });
    assert!(times[0] + 10_000 < times[1], "ten flushes were skipped: {times:?}");
}

#[test]
fn a_disk_fault_can_begin_at_an_operation_a_step_or_a_poll() {
    let node = RECEIVER;
    let life = Life(0);
    let triggers = [
        When::Operation { node, life, operation: 50, phase: groundhog_sim::plan::Phase::Before },
        When::Step { node, life, step: Step::Renamed, table: None, count: 5 },
        When::Poll { node, life, poll: 100 },
    ];
    for at in triggers {
        let kind = on_disk(DiskFault::Error, &[Op::Create], 0, 2);
        let (faulted, _) =
            with_and_without(&one_way_plan(), Fault { at, until_us: None, ..fault(0, 0, 0, kind) });
        assert_eq!(faulted.injected(), 2, "{at:?}");
        assert!(failed_batches(&faulted) > 0, "{at:?}");
    }
}

/// Adds a crash of the receiver at 600 ms.
fn with_crash(mut plan: Plan, death: Death) -> Plan {
    let kind = FaultKind::Crash { node: RECEIVER, death, down_us: 20_000, survivors: None };
    plan.faults.push(Fault { id: FaultId(9), at: When::Time { us: 600_000 }, until_us: None, kind });
    plan
}

/// Runs a disk fault followed by a power failure. A second stream begins after quiescence.
fn run_fault_then_power_failure(kind: DiskFault, operations: &[Op], from_us: u64) -> RecordedRun {
    let mut plan = with_crash(one_way_plan(), Death::Power);
    plan.actions.push(burst(7, plan.quiesce_us + 200_000, 0, 1, Class::Control, 20));
    plan.faults.push(fault(0, from_us, 620_000, on_disk(kind, operations, 0, 0)));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    recorded
}

/// The number of pending changes that the power failure lost.
fn changes_lost(recorded: &RecordedRun) -> u64 {
    let line = &recorded.of("power-lost").next().expect("the power fails").text;
    let lost = line.rsplit(", ").next().and_then(|lost| lost.strip_suffix(" lost"));
    lost.expect("the line gives the number lost").parse().expect("a number")
}

#[test]
fn a_power_failure_loses_data_after_a_lying_flush() {
    let mut plan = with_crash(one_way_plan(), Death::Power);
    for action in &mut plan.actions {
        action.act.change(|act: &mut Act| {
            if let Act::Send(burst) = act {
                (burst.copies, burst.copy_every_us) = (3, 150_000);
            }
        });
    }
    let honest = record_run(&plan);
    crate::support::assert_held(&honest);
    plan.faults.push(fault(0, 50_000, 620_000, on_disk(DiskFault::LyingFlush, &[], 0, 0)));
    let lied = record_run(&plan);
    crate::support::assert_held(&lied);
    crate::support::assert_faults_ended(&lied);
    assert!(changes_lost(&lied) > 10 * changes_lost(&honest).max(1));
    assert!(lied.outcome.deviations.get("rolled-back-by-lying-flush").is_some_and(|count| *count > 0));
    assert_eq!(honest.outcome.deviations.get("rolled-back-by-lying-flush"), None);
    let verdicts = |recorded: &RecordedRun| crate::support::counts(&recorded.outcome, "verdicts").clone();
    assert_ne!(verdicts(&lied), verdicts(&honest), "copies of what was rolled back are admitted again");
}

#[test]
fn a_damaged_record_makes_its_stream_unavailable_and_no_other() {
    for kind in [DiskFault::BadSector, DiskFault::FlippedBit, DiskFault::MisdirectedWrite] {
        let recorded = run_fault_then_power_failure(kind, &[Op::Write], 300_000);
        assert!(recorded.injected() > 0);
        assert!(recorded.outcome.counted("refusals", "stream-unavailable") > 0, "{kind:?}");
        assert!(recorded.outcome.deviations["damaged-record"] > 0, "{kind:?}");
        let after: Vec<_> = recorded.of("dispatch").filter(|line| line.at.as_us() > 620_000).collect();
        assert!(after.iter().all(|line| line.text.contains("/control#")), "{kind:?}");
        assert_eq!(after.len(), 20, "{kind:?}: a new stream is admitted");
    }
}

#[test]
fn damage_that_is_overwritten_before_a_crash_is_harmless() {
    let mut plan = with_crash(one_way_plan(), Death::Power);
    plan.faults.push(fault(0, 200_000, 300_000, on_disk(DiskFault::FlippedBit, &[Op::Write], 0, 0)));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    assert!(recorded.injected() > 10);
    assert_eq!(recorded.outcome.counted("refusals", "stream-unavailable"), 0);
    assert_eq!(recorded.dispatched_between(plan.quiesce_us, plan.end_us), 50);
}

#[test]
fn write_back_changes_what_survives_a_power_failure() {
    let mut plan = one_way_plan();
    // Crash in the middle of a batch, before its directory is flushed.
    let at =
        When::Step { node: RECEIVER, life: Life(0), step: Step::TemporaryFlushed, table: None, count: 20 };
    let kind = FaultKind::Crash { node: RECEIVER, death: Death::Power, down_us: 20_000, survivors: None };
    plan.faults.push(Fault { id: FaultId(9), at, until_us: None, kind });
    let dropped: Vec<_> = [false, true]
        .map(|written_back| {
            let mut plan = plan.clone();
            if written_back {
                plan.faults.push(fault(0, 0, 900_000, on_disk(DiskFault::WriteBack, &[], 0, 0)));
            }
            let recorded = record_run(&plan);
            crate::support::assert_held(&recorded);
            crate::support::assert_faults_ended(&recorded);
            recorded.of("power-lost").next().unwrap().text.clone()
        })
        .into();
    assert_ne!(dropped[0], dropped[1]);
}

#[test]
fn a_slow_disk_admits_later_until_it_is_fast_again() {
    let kind = on_disk(DiskFault::Slow { factor: 20 }, &[], 0, 0);
    let (faulted, quiet) = with_and_without(&one_way_plan(), fault(0, 300_000, 700_000, kind));
    assert_eq!(faulted.outcome.dispatched, quiet.outcome.dispatched, "nothing is lost");
    let batches = |recorded: &RecordedRun| {
        let durable = recorded.of("batch-durable");
        durable
            .filter(|line| line.node == Some(RECEIVER) && (300_000..700_000).contains(&line.at.as_us()))
            .count()
    };
    assert!(batches(&faulted) * 5 < batches(&quiet), "{} and {}", batches(&faulted), batches(&quiet));
    let max_latency = |recorded: &RecordedRun| latency(recorded).from_intended.max();
    assert!(max_latency(&faulted) > 10 * max_latency(&quiet));
    let times = |recorded: &RecordedRun| -> Vec<_> {
        recorded.of("dispatch").filter(|line| line.at.as_us() > 900_000).map(|line| line.at).collect()
    };
    assert_eq!(times(&faulted).len(), times(&quiet).len(), "as fast as ever afterwards");
}

#[test]
fn a_stuck_disk_completes_or_fails_its_operations_when_the_fault_ends() {
    for fails in [false, true] {
        let kind = on_disk(DiskFault::Stuck { fails }, &[], 0, 0);
        let (faulted, quiet) = with_and_without(&one_way_plan(), fault(0, 300_000, 700_000, kind));
        let answered = faulted.of("disk").filter(|line| line.node == Some(RECEIVER));
        let during = answered.filter(|line| (302_000..700_000).contains(&line.at.as_us()));
        assert_eq!(during.count(), 0, "no answer while it is stuck");
        assert_eq!(faulted.dispatched_between(302_000, 700_000), 0);
        assert!(quiet.dispatched_between(302_000, 700_000) > 70);
        assert_eq!(faulted.injected() > 0, fails);
        assert_eq!(failed_batches(&faulted) > 0, fails);
        if !fails {
            assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "it was only late");
        }
    }
}

#[test]
fn a_disk_that_is_stuck_at_quiescence_answers_then() {
    for fails in [false, true] {
        let mut plan = one_way_plan();
        let kind = on_disk(DiskFault::Stuck { fails }, &[], 0, 0);
        plan.faults.push(Fault { until_us: None, ..fault(0, 300_000, 0, kind) });
        let recorded = record_run(&plan);
        crate::support::assert_held(&recorded);
        crate::support::assert_faults_ended(&recorded);
        assert_eq!(recorded.dispatched_between(302_000, 2_000_000), 0);
        assert_eq!(recorded.injected() > 0, fails);
        assert_eq!(recorded.dispatched_between(plan.quiesce_us + 100_000, plan.end_us), 50);
    }
}

#[test]
fn an_operation_in_flight_at_quiescence_is_not_affected() {
    let mut plan = one_way_plan();
    let quiet = record_run(&plan);
    // Quiescence falls into the first flush after 500 ms.
    let mut answered = quiet.of("disk").filter(|line| line.at.as_us() > 500_000);
    let flush = answered.find(|line| line.text.contains(" flush ") && line.node == Some(RECEIVER)).unwrap();
    plan.quiesce_us = flush.at.as_us() - 100;
    plan.actions.retain(|action| action.id.0 == 0);
    let kind = on_disk(DiskFault::FailedFlush, &[], 0, 0);
    plan.faults.push(fault(0, plan.quiesce_us - 500, plan.quiesce_us, kind));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_eq!((recorded.injected(), failed_batches(&recorded)), (0, 0));
}

/// Crashes the receiver at `death`, and injects a fault into one operation of its next open.
fn run_fault_during_reopen(kind: DiskFault, operation: Op, death: When) -> RecordedRun {
    let mut plan = one_way_plan();
    let crash = FaultKind::Crash { node: RECEIVER, death: Death::Process, down_us: 20_000, survivors: None };
    plan.faults.push(Fault { id: FaultId(9), at: death, until_us: None, kind: crash });
    let phase = groundhog_sim::plan::Phase::Before;
    let at = When::Operation { node: RECEIVER, life: Life(1), operation: 0, phase };
    let on = on_disk(kind, &[operation], 0, 1);
    plan.faults.push(Fault { at, until_us: None, ..fault(0, 0, 0, on) });
    plan.actions.push(burst(7, plan.quiesce_us + 200_000, 0, 1, Class::Control, 20));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_eq!(recorded.injected(), 1, "{operation:?}");
    assert!(recorded.of("dispatch").filter(|line| line.text.contains("/control#")).count() == 20);
    recorded
}

#[test]
fn a_listing_that_fails_fails_the_open_and_the_next_one_succeeds() {
    let recorded = run_fault_during_reopen(DiskFault::Error, Op::List, When::Time { us: 600_000 });
    assert_eq!(recorded.of("open-failed").count(), 1);
    assert_eq!(recorded.count_at(RECEIVER.0, "boot"), 3);
    assert_eq!(recorded.dispatched_between(2_000_000, 3_000_000), 70);
}

#[test]
fn a_record_that_is_unreadable_at_open_is_unavailable_in_that_incarnation() {
    for operation in [Op::Open, Op::Read] {
        let recorded = run_fault_during_reopen(DiskFault::Error, operation, When::Time { us: 600_000 });
        assert!(recorded.outcome.counted("refusals", "stream-unavailable") > 0, "{operation:?}");
        assert!(recorded.outcome.deviations["unreadable-record"] > 0, "{operation:?}");
    }
}

#[test]
fn the_store_opens_although_a_stale_temporary_cannot_be_removed() {
    let step = Step::TemporaryFlushed;
    let at = When::Step { node: RECEIVER, life: Life(0), step, table: None, count: 20 };
    let recorded = run_fault_during_reopen(DiskFault::Error, Op::Remove, at);
    assert!(failed(&recorded, Op::Remove, "failed: io") == 1);
}
