//! Tests that each disk fault takes effect, is visible to the engine or workload, and ends.
//!
//! Every fault is on the receiver's disk.

use crate::support::{
    END_US, FAULT_START_US, QUIESCE_US, RECEIVER, RecordedRun, application_latency, burst, change_burst,
    crash_of, disk_fault_of, fault_during, metric_counts, one_way_plan, open_ended_fault, record_passing_run,
    record_recovering_run, record_run, run_with_and_without, run_with_fault,
};
use groundhog_core::plan::crash_model::CrashModel;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation as Op};
use groundhog_core::plan::fault::{Death, Fault, FaultKind, When};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{FaultId, Life};

const CRASH_US: u64 = 600_000;
const DOWN_US: u64 = 20_000;
const REBOOT_US: u64 = CRASH_US + DOWN_US;

/// An empty list of operations makes a fault affect every kind that it can.
const ANY_OPERATION: &[Op] = &[];

/// A fault that affects the first `count` matching operations.
fn first_operations(count: u32, operations: &[Op], fault: DiskFault) -> FaultKind {
    disk_fault_of(RECEIVER, fault, operations, count)
}

/// A fault that affects every matching operation while it lasts.
fn every_operation(operations: &[Op], fault: DiskFault) -> FaultKind {
    first_operations(0, operations, fault)
}

fn failed_batches(recorded: &RecordedRun) -> u64 {
    recorded.outcome.counted("verdicts", "failed-batch")
}

/// A fault that affects three operations from 300 ms on.
fn fail_three(kind: DiskFault, operations: &[Op]) -> Fault {
    fault_during(FaultId(0), FAULT_START_US..900_000, first_operations(3, operations, kind))
}

/// The number of the receiver's events of this kind whose line contains `word`.
fn count_lines(recorded: &RecordedRun, kind: &str, word: &str) -> usize {
    recorded.events(kind).filter(|line| line.node == Some(RECEIVER) && line.text.contains(word)).count()
}

/// The number of the receiver's operations of one kind whose line contains `error`.
fn failed_operations(recorded: &RecordedRun, operation: Op, error: &str) -> usize {
    let operation = format!(" {} ", operation.id());
    let at_receiver = recorded.events_at(RECEIVER, "disk");
    at_receiver.filter(|line| line.text.contains(&operation) && line.text.contains(error)).count()
}

#[test]
fn an_operation_that_fails_fails_its_batch_and_no_later_one() {
    for operation in [Op::Create, Op::Write, Op::Rename] {
        let (faulted, fault_free) =
            run_with_and_without(&one_way_plan(), fail_three(DiskFault::Error, &[operation]));
        assert_eq!(faulted.faulty_disk_results(), 3, "{operation:?}");
        assert_eq!(failed_operations(&faulted, operation, "failed: io"), 3);
        assert!(failed_batches(&faulted) > 0 && failed_batches(&fault_free) == 0, "{operation:?}");
        assert_eq!(faulted.outcome.losses["failed-batch"], failed_batches(&faulted));
        let lost: u64 = faulted.outcome.losses.values().sum();
        assert_eq!(faulted.outcome.dispatched + lost, faulted.outcome.intended);
    }
}

#[test]
fn a_disk_without_space_fails_what_needs_space() {
    for operation in [Op::Create, Op::Write, Op::Flush, Op::Rename] {
        let (faulted, _) =
            run_with_and_without(&one_way_plan(), fail_three(DiskFault::NoSpace, &[operation]));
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
        let (faulted, _) = run_with_and_without(&one_way_plan(), fail_three(kind, ANY_OPERATION));
        assert_eq!(failed_operations(&faulted, operation, "failed"), 3);
        assert_eq!(faulted.faulty_disk_results(), 3);
        assert!(failed_batches(&faulted) > 0);
    }
}

#[test]
fn a_disk_that_turns_read_only_stays_so_until_the_node_restarts() {
    let kind = DiskFault::FailedDirectoryFlush { read_only: true };
    let (faulted, _) = run_with_and_without(
        &one_way_plan(),
        fault_during(FaultId(0), FAULT_START_US..900_000, first_operations(1, ANY_OPERATION, kind)),
    );
    assert_eq!(faulted.faulty_disk_results(), 1);
    assert!(count_lines(&faulted, "disk", "read-only") > 0);
    assert_eq!(faulted.dispatched_between(320_000, QUIESCE_US), 0, "nothing is admitted on a read-only disk");
    let died = faulted.events("died").next().expect("its process is restarted at quiescence");
    assert_eq!((died.at.as_us(), died.node), (QUIESCE_US, Some(RECEIVER)));
}

#[test]
fn a_fault_skips_the_configured_number_of_operations() {
    let kind = |skip| FaultKind::Disk {
        node: RECEIVER,
        fault: DiskFault::FailedFlush,
        operations: vec![Op::Flush],
        skip,
        count: 1,
    };
    let failure_times_us = [0, 10].map(|skip| {
        let (faulted, _) = run_with_and_without(
            &one_way_plan(),
            fault_during(FaultId(0), FAULT_START_US..900_000, kind(skip)),
        );
        assert_eq!(faulted.faulty_disk_results(), 1);
        let first_failure = faulted.events("disk").find(|line| line.text.ends_with("(fault)"));
        first_failure.unwrap().at.as_us()
    });
    assert!(
        failure_times_us[0] + 10_000 < failure_times_us[1],
        "ten flushes were skipped: {failure_times_us:?}"
    );
}

#[test]
fn a_disk_fault_can_begin_at_an_operation_a_step_or_a_poll() {
    let node = RECEIVER;
    let life = Life(0);
    let triggers = [
        When::Operation { node, life, operation: 50, phase: groundhog_core::plan::fault::Phase::Before },
        When::Step { node, life, step: Step::Renamed, table: None, count: 5 },
        When::Poll { node, life, poll: 100 },
    ];
    for at in triggers {
        let kind = first_operations(2, &[Op::Create], DiskFault::Error);
        let (faulted, _) = run_with_and_without(&one_way_plan(), Fault::new(FaultId(0), at, kind, None));
        assert_eq!(faulted.faulty_disk_results(), 2, "{at:?}");
        assert!(failed_batches(&faulted) > 0, "{at:?}");
    }
}

#[test]
fn faults_that_wait_for_the_same_step_all_begin() {
    let at = When::Step { node: RECEIVER, life: Life(0), step: Step::Renamed, table: None, count: 5 };
    let mut plan = one_way_plan();
    for (id, operation) in [(FaultId(0), Op::Create), (FaultId(1), Op::Write)] {
        let kind = first_operations(1, &[operation], DiskFault::Error);
        plan.faults.push(Fault::new(id, at, kind, None));
    }
    assert_eq!(record_passing_run(&plan).faulty_disk_results(), 2);
}

/// Adds a crash of the receiver at 600 ms.
fn with_crash(mut plan: Plan, death: Death) -> Plan {
    let kind = crash_of(RECEIVER, death, DOWN_US);
    plan.faults.push(Fault::new(FaultId(9), When::Time { us: CRASH_US }, kind, None));
    plan
}

/// Runs a disk fault followed by a power failure. After quiescence, a second stream sends 20 control
/// messages.
fn run_fault_then_power_failure(kind: DiskFault, operations: &[Op], from_us: u64) -> RecordedRun {
    let mut plan = with_crash(one_way_plan(), Death::Power);
    plan.actions.push(burst(20, Class::Control).at_us(plan.quiesce_us + 200_000).with_id(7));
    plan.faults.push(fault_during(FaultId(0), from_us..REBOOT_US, every_operation(operations, kind)));
    record_recovering_run(&plan)
}

/// The number of pending changes that the power failure lost, from a line that ends in `, N lost`.
fn changes_lost(recorded: &RecordedRun) -> u64 {
    let line = &recorded.events("power-lost").next().expect("the power fails").text;
    let lost = line.rsplit(", ").next().and_then(|lost| lost.strip_suffix(" lost"));
    lost.expect("the line gives the number lost").parse().expect("a number")
}

#[test]
fn a_power_failure_loses_data_after_a_lying_flush() {
    let mut plan = with_crash(Plan { crashes: CrashModel::oldest(), ..one_way_plan() }, Death::Power);
    // Send each message three times, so that some copies arrive after the power failure.
    for action in &mut plan.actions {
        change_burst(action, |burst| {
            burst.copies = 3;
            burst.copy_every_us = 150_000;
        });
    }
    let honest_run = record_passing_run(&plan);
    plan.faults.push(fault_during(
        FaultId(0),
        50_000..REBOOT_US,
        every_operation(ANY_OPERATION, DiskFault::LyingFlush),
    ));
    let lying_run = record_recovering_run(&plan);
    assert!(changes_lost(&lying_run) > 10 * changes_lost(&honest_run).max(1));
    assert!(lying_run.outcome.deviations.get("rolled-back-by-lying-flush").is_some_and(|count| *count > 0));
    assert_eq!(honest_run.outcome.deviations.get("rolled-back-by-lying-flush"), None);
    let verdicts = |recorded: &RecordedRun| metric_counts(&recorded.outcome, "verdicts").clone();
    assert_ne!(
        verdicts(&lying_run),
        verdicts(&honest_run),
        "copies of what was rolled back are admitted again"
    );
}

#[test]
fn a_damaged_record_makes_its_stream_unavailable_and_no_other() {
    for kind in [DiskFault::BadSector, DiskFault::FlippedBit, DiskFault::MisdirectedWrite] {
        let recorded = run_fault_then_power_failure(kind, &[Op::Write], FAULT_START_US);
        assert!(recorded.faulty_disk_results() > 0);
        assert!(recorded.outcome.counted("refusals", "stream-unavailable") > 0, "{kind:?}");
        assert!(recorded.outcome.deviations["damaged-record"] > 0, "{kind:?}");
        let after_reboot: Vec<_> =
            recorded.events("dispatch").filter(|line| line.at.as_us() > REBOOT_US).collect();
        assert!(after_reboot.iter().all(|line| line.text.contains("/control#")), "{kind:?}");
        assert_eq!(after_reboot.len(), 20, "{kind:?}: a new stream is admitted");
    }
}

#[test]
fn damage_that_is_overwritten_before_a_crash_is_harmless() {
    let mut plan = with_crash(one_way_plan(), Death::Power);
    plan.faults.push(fault_during(
        FaultId(0),
        200_000..300_000,
        every_operation(&[Op::Write], DiskFault::FlippedBit),
    ));
    let recorded = record_passing_run(&plan);
    assert!(recorded.faulty_disk_results() > 10);
    assert_eq!(recorded.outcome.counted("refusals", "stream-unavailable"), 0);
    assert_eq!(recorded.dispatched_between(plan.quiesce_us, plan.end_us), 50);
}

#[test]
fn write_back_changes_what_survives_a_power_failure() {
    let mut plan = one_way_plan();
    // Crash in the middle of a batch, before its directory is flushed.
    let at =
        When::Step { node: RECEIVER, life: Life(0), step: Step::TemporaryFlushed, table: None, count: 20 };
    let kind = crash_of(RECEIVER, Death::Power, DOWN_US);
    plan.faults.push(Fault::new(FaultId(9), at, kind, None));
    // The timeline's line for the power failure, which counts the changes that were lost.
    let power_failure_line = |plan: &Plan| {
        let recorded = record_recovering_run(plan);
        recorded.events("power-lost").next().unwrap().text.clone()
    };
    let without_write_back = power_failure_line(&plan);
    plan.faults.push(fault_during(
        FaultId(0),
        0..900_000,
        every_operation(ANY_OPERATION, DiskFault::WriteBack),
    ));
    assert_ne!(without_write_back, power_failure_line(&plan));
}

#[test]
fn a_slow_disk_admits_later_until_it_is_fast_again() {
    let kind = every_operation(ANY_OPERATION, DiskFault::Slow { factor: 20 });
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), kind);
    assert_eq!(faulted.outcome.dispatched, fault_free.outcome.dispatched, "nothing is lost");
    let batches_in_fault = |recorded: &RecordedRun| {
        let durable = recorded.events("batch-durable");
        durable
            .filter(|line| {
                line.node == Some(RECEIVER) && (FAULT_START_US..700_000).contains(&line.at.as_us())
            })
            .count()
    };
    assert!(
        batches_in_fault(&faulted) * 5 < batches_in_fault(&fault_free),
        "{} and {}",
        batches_in_fault(&faulted),
        batches_in_fault(&fault_free)
    );
    let max_latency = |recorded: &RecordedRun| application_latency(recorded).from_intended.max();
    assert!(max_latency(&faulted) > 10 * max_latency(&fault_free));
    let later_dispatches = |recorded: &RecordedRun| -> Vec<_> {
        recorded.events("dispatch").filter(|line| line.at.as_us() > 900_000).map(|line| line.at).collect()
    };
    assert_eq!(
        later_dispatches(&faulted).len(),
        later_dispatches(&fault_free).len(),
        "as fast as ever afterwards"
    );
}

#[test]
fn a_stuck_disk_completes_or_fails_its_operations_when_the_fault_ends() {
    for fails in [false, true] {
        let kind = every_operation(ANY_OPERATION, DiskFault::Stuck { fails });
        let (faulted, fault_free) = run_with_fault(&one_way_plan(), kind);
        let disk_events = faulted.events_at(RECEIVER, "disk");
        let while_stuck = disk_events.filter(|line| (302_000..700_000).contains(&line.at.as_us()));
        assert_eq!(while_stuck.count(), 0, "no answer while it is stuck");
        assert_eq!(faulted.dispatched_between(302_000, 700_000), 0);
        assert!(fault_free.dispatched_between(302_000, 700_000) > 70);
        assert_eq!(faulted.faulty_disk_results() > 0, fails);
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
        let kind = every_operation(ANY_OPERATION, DiskFault::Stuck { fails });
        plan.faults.push(open_ended_fault(FaultId(0), FAULT_START_US, kind));
        let recorded = record_recovering_run(&plan);
        assert_eq!(recorded.dispatched_between(302_000, QUIESCE_US), 0);
        assert_eq!(recorded.faulty_disk_results() > 0, fails);
        assert_eq!(recorded.dispatched_between(plan.quiesce_us + 100_000, plan.end_us), 50);
    }
}

#[test]
fn an_operation_in_flight_at_quiescence_is_not_affected() {
    let mut plan = one_way_plan();
    let fault_free = record_run(&plan);
    // Quiescence falls into the first flush after 500 ms.
    let mut disk_events = fault_free.events("disk").filter(|line| line.at.as_us() > 500_000);
    let flush =
        disk_events.find(|line| line.text.contains(" flush ") && line.node == Some(RECEIVER)).unwrap();
    plan.quiesce_us = flush.at.as_us() - 100;
    plan.actions.retain(|action| action.id.0 == 0);
    let kind = every_operation(ANY_OPERATION, DiskFault::FailedFlush);
    plan.faults.push(fault_during(FaultId(0), plan.quiesce_us - 500..plan.quiesce_us, kind));
    let recorded = record_recovering_run(&plan);
    assert_eq!((recorded.faulty_disk_results(), failed_batches(&recorded)), (0, 0));
}

/// Crashes the receiver at `crash_at`, and injects a fault into one operation when it reopens its store.
/// Asserts that a second stream's 20 control messages are dispatched after quiescence.
fn run_fault_during_reopen(kind: DiskFault, operation: Op, crash_at: When) -> RecordedRun {
    let mut plan = one_way_plan();
    let crash = crash_of(RECEIVER, Death::Process, DOWN_US);
    plan.faults.push(Fault::new(FaultId(9), crash_at, crash, None));
    let phase = groundhog_core::plan::fault::Phase::Before;
    let at = When::Operation { node: RECEIVER, life: Life(1), operation: 0, phase };
    let disk_fault = first_operations(1, &[operation], kind);
    plan.faults.push(Fault::new(FaultId(0), at, disk_fault, None));
    plan.actions.push(burst(20, Class::Control).at_us(plan.quiesce_us + 200_000).with_id(7));
    let recorded = record_recovering_run(&plan);
    assert_eq!(recorded.faulty_disk_results(), 1, "{operation:?}");
    assert!(recorded.events("dispatch").filter(|line| line.text.contains("/control#")).count() == 20);
    recorded
}

#[test]
fn a_listing_that_fails_fails_the_open_and_the_next_one_succeeds() {
    let recorded = run_fault_during_reopen(DiskFault::Error, Op::List, When::Time { us: CRASH_US });
    assert_eq!(recorded.events("open-failed").count(), 1);
    // The first boot, the boot whose open fails, and the retry.
    assert_eq!(recorded.events_at(RECEIVER, "boot").count(), 3);
    // 50 application messages and 20 control messages.
    assert_eq!(recorded.dispatched_between(QUIESCE_US, END_US), 70);
}

#[test]
fn a_record_that_is_unreadable_at_open_is_unavailable_in_that_incarnation() {
    for operation in [Op::Open, Op::Read] {
        let recorded = run_fault_during_reopen(DiskFault::Error, operation, When::Time { us: CRASH_US });
        assert!(recorded.outcome.counted("refusals", "stream-unavailable") > 0, "{operation:?}");
        assert!(recorded.outcome.deviations["unreadable-record"] > 0, "{operation:?}");
    }
}

#[test]
fn the_store_opens_although_a_stale_temporary_cannot_be_removed() {
    // A crash at this step leaves a temporary file, which the next open tries to remove.
    let step = Step::TemporaryFlushed;
    let at = When::Step { node: RECEIVER, life: Life(0), step, table: None, count: 20 };
    let recorded = run_fault_during_reopen(DiskFault::Error, Op::Remove, at);
    assert!(failed_operations(&recorded, Op::Remove, "failed: io") == 1);
}
