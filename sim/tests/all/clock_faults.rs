//! Tests that each clock fault affects the intended clock and then ends.
//!
//! A receiver rejects a message as `unverified` if, by its own clock, the message is more than 3 s in the
//! future or older than its lifetime of 600 s.

use crate::support::{
    END_US, FAULT_END_US, FAULT_START_US, QUIESCE_US, RECEIVER, RecordedRun, SENDER, change_burst, crash_of,
    disk_fault_of, fault_during, instant_fault, one_way_plan, open_ended_fault, record_passing_run,
    record_recovering_run, record_run, run_with_and_without, run_with_fault,
};
use groundhog_core::plan::fault::clock::ClockFault;
use groundhog_core::plan::fault::{Death, FaultKind};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::FaultId;

/// A clock error beyond both the tolerance and the lifetime of a message.
const LARGE_ERROR_MS: i64 = 700_000;

fn receiver_clock_fault(fault: ClockFault) -> FaultKind {
    FaultKind::Clock { node: RECEIVER, fault }
}

/// A jump of a wall clock, caused by a fault or by its correction.
#[derive(Debug, PartialEq)]
struct ClockStep {
    at_us: u64,
    by_ms: i64,
}

/// The steps of the receiver's wall clock, read from timeline lines that contain `by N ms`.
fn clock_steps(recorded: &RecordedRun) -> Vec<ClockStep> {
    let step_ms = |text: &str| {
        let number = text.split("by ").nth(1).and_then(|rest| rest.split(" ms").next());
        number.expect("the line gives the step").parse().expect("a number")
    };
    let lines = recorded.events_at(RECEIVER, "clock-set");
    lines.map(|line| ClockStep { at_us: line.at.as_us(), by_ms: step_ms(&line.text) }).collect()
}

fn unverified_count(recorded: &RecordedRun) -> usize {
    recorded.events("unverified").count()
}

#[test]
fn a_backward_step_rejects_messages_as_future_dated_until_quiescence() {
    let step_back = ClockFault::Step { by_ms: -LARGE_ERROR_MS };
    let (faulted, fault_free) = run_with_and_without(
        &one_way_plan(),
        instant_fault(FaultId(0), FAULT_START_US, receiver_clock_fault(step_back)),
    );
    assert_eq!(
        clock_steps(&faulted),
        [
            ClockStep { at_us: FAULT_START_US, by_ms: -LARGE_ERROR_MS },
            ClockStep { at_us: QUIESCE_US, by_ms: LARGE_ERROR_MS }
        ]
    );
    assert_eq!(faulted.dispatched_between(310_000, QUIESCE_US), 0, "new messages appear future-dated");
    assert!(unverified_count(&faulted) > 100 && unverified_count(&fault_free) == 0);
    assert_eq!(faulted.outcome.losses["unverified"], unverified_count(&faulted) as u64);
}

#[test]
fn a_forward_step_rejects_messages_as_expired_until_it_is_reversed() {
    let mut plan = one_way_plan();
    plan.faults.push(instant_fault(
        FaultId(1),
        FAULT_END_US,
        receiver_clock_fault(ClockFault::Step { by_ms: -LARGE_ERROR_MS }),
    ));
    plan.faults.push(instant_fault(
        FaultId(0),
        FAULT_START_US,
        receiver_clock_fault(ClockFault::Step { by_ms: LARGE_ERROR_MS }),
    ));
    let recorded = record_recovering_run(&plan);
    assert_eq!(
        clock_steps(&recorded),
        [
            ClockStep { at_us: FAULT_START_US, by_ms: LARGE_ERROR_MS },
            ClockStep { at_us: FAULT_END_US, by_ms: -LARGE_ERROR_MS }
        ]
    );
    assert_eq!(recorded.dispatched_between(310_000, FAULT_END_US), 0);
    assert!(unverified_count(&recorded) > 70);
    assert!(recorded.events("unverified").all(|line| (FAULT_START_US..710_000).contains(&line.at.as_us())));
    assert!(recorded.dispatched_between(FAULT_END_US, QUIESCE_US) > 50);
    assert_eq!(recorded.dispatched_between(QUIESCE_US, END_US), 50);
}

#[test]
fn drift_offsets_the_wall_clock_while_it_lasts() {
    let drift = ClockFault::Drift { ppm: -100_000 };
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), receiver_clock_fault(drift));
    assert_eq!(
        clock_steps(&faulted),
        [ClockStep { at_us: QUIESCE_US, by_ms: 40 }],
        "a tenth of 400 ms, and no more after its end"
    );
    assert_eq!(clock_steps(&fault_free), []);
}

/// A plan in which every admission is cancelled after 2.2 ms of the caller's monotonic time. The timeline
/// reports a cancellation as `abandon`.
fn plan_with_timeouts() -> Plan {
    let mut plan = one_way_plan();
    change_burst(&mut plan.actions[0], |burst| {
        burst.cancel_admit_every = 1;
        burst.cancel_after_us = 2_200;
    });
    plan
}

#[test]
fn a_fast_clock_shortens_sleeps_while_it_lasts() {
    let drift = ClockFault::Drift { ppm: 500_000 };
    let (faulted, fault_free) = run_with_fault(&plan_with_timeouts(), receiver_clock_fault(drift));
    let timeouts_us: Vec<_> = faulted.events("abandon").map(|line| line.at.as_us()).collect();
    assert_eq!(fault_free.events("abandon").count(), 0, "the timeout suffices on a correct clock");
    assert!(timeouts_us.len() > 10, "but not on one that is 50% fast: {timeouts_us:?}");
    assert!(timeouts_us.iter().all(|at| (FAULT_START_US..706_000).contains(at)), "{timeouts_us:?}");
}

#[test]
fn a_frozen_clock_stops_and_then_jumps_to_the_correct_time() {
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), receiver_clock_fault(ClockFault::Freeze));
    assert_eq!(
        clock_steps(&faulted),
        [ClockStep { at_us: FAULT_END_US, by_ms: 400 }],
        "frozen for 400 ms, then correct"
    );
    assert_eq!(clock_steps(&fault_free), []);
}

#[test]
fn a_clock_frozen_beyond_the_tolerance_rejects_messages_as_future_dated() {
    let mut plan = one_way_plan();
    // The clock starts 2.9 s behind, so the freeze soon takes it beyond the tolerance.
    plan.nodes[1].clock.offset_ms = -2_900;
    let (faulted, fault_free) = run_with_fault(&plan, receiver_clock_fault(ClockFault::Freeze));
    assert!(unverified_count(&faulted) > 0 && unverified_count(&fault_free) == 0);
    assert!(faulted.events("unverified").all(|line| (400_000..702_000).contains(&line.at.as_us())));
}

#[test]
fn a_paused_machine_does_nothing_and_then_catches_up() {
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), receiver_clock_fault(ClockFault::Pause));
    let receiver_events = faulted.timeline.iter().filter(|line| line.node == Some(RECEIVER));
    let while_paused: Vec<_> = receiver_events
        .filter(|line| line.at.as_us() > FAULT_START_US && line.at.as_us() < FAULT_END_US)
        .collect();
    assert!(while_paused.is_empty(), "{while_paused:?}");
    assert!(fault_free.dispatched_between(FAULT_START_US, FAULT_END_US) > 70);
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "messages are late, not lost");
    assert_eq!(clock_steps(&faulted), [], "its wall clock moved on");
}

#[test]
fn a_pause_stops_the_monotonic_clock() {
    // The disk is stuck throughout the pause, so each admission waits until 900 ms.
    let mut plan = one_way_plan();
    change_burst(&mut plan.actions[0], |burst| {
        burst.cancel_admit_every = 1;
        burst.cancel_after_us = 100_000;
    });
    let stuck =
        disk_fault_of(RECEIVER, groundhog_core::plan::fault::disk::DiskFault::Stuck { fails: false }, &[], 0);
    plan.faults.push(fault_during(FaultId(5), FAULT_START_US..900_000, stuck));
    let first_timeout_us = |pause: bool| {
        let mut plan = plan.clone();
        if pause {
            plan.faults.push(fault_during(
                FaultId(6),
                350_000..750_000,
                receiver_clock_fault(ClockFault::Pause),
            ));
        }
        let recorded = record_recovering_run(&plan);
        recorded.events("abandon").next().expect("an admission is cancelled").at.as_us()
    };
    // The timeout of 100 ms does not advance during the pause of 400 ms.
    let running = first_timeout_us(false);
    let paused = first_timeout_us(true);
    assert_eq!(paused, running + 400_000);
}

#[test]
fn messages_of_a_machine_that_loses_power_while_paused_are_all_accounted_for() {
    let mut plan = one_way_plan();
    let pause = FaultKind::Clock { node: SENDER, fault: ClockFault::Pause };
    plan.faults.push(fault_during(FaultId(0), FAULT_START_US..FAULT_END_US, pause));
    let kind = crash_of(SENDER, Death::Power, 50_000);
    plan.faults.push(open_ended_fault(FaultId(1), 500_000, kind));
    let recorded = record_recovering_run(&plan);
    assert_eq!(recorded.outcome.intended, 250, "the burst goes on after the pause");
    assert_eq!(recorded.outcome.dispatched + recorded.outcome.losses.values().sum::<u64>(), 250);
    assert!(recorded.outcome.losses["not-ready"] > 0);
    let boots = recorded.events_at(SENDER, "boot");
    assert_eq!(boots.last().unwrap().at.as_us(), FAULT_END_US, "a paused machine does not boot");
}

#[test]
fn a_restored_snapshot_boots_behind_and_is_corrected() {
    let mut plan = one_way_plan();
    let kind = crash_of(RECEIVER, Death::Power, 50_000);
    plan.faults.push(open_ended_fault(FaultId(1), 400_000, kind));
    let with_correct_clock = record_run(&plan);
    // The receiver boots at 450 ms with its clock behind, until the fault ends.
    let behind = ClockFault::BehindAtBoot { by_ms: LARGE_ERROR_MS.unsigned_abs() };
    plan.faults.push(fault_during(FaultId(0), FAULT_START_US..FAULT_END_US, receiver_clock_fault(behind)));
    let recorded = record_recovering_run(&plan);
    assert_ne!(recorded.outcome.fingerprint, with_correct_clock.outcome.fingerprint);
    assert_eq!(recorded.dispatched_between(460_000, FAULT_END_US), 0, "messages appear future-dated");
    assert!(unverified_count(&recorded) > 10 && unverified_count(&with_correct_clock) == 0);
    assert_eq!(
        clock_steps(&recorded).last(),
        Some(&ClockStep { at_us: FAULT_END_US, by_ms: LARGE_ERROR_MS })
    );
    assert_eq!(
        recorded.dispatched_between(710_000, END_US),
        with_correct_clock.dispatched_between(710_000, END_US)
    );
}

#[test]
fn a_process_crash_does_not_restore_a_snapshots_clock() {
    let mut plan = one_way_plan();
    let kind = crash_of(RECEIVER, Death::Process, 50_000);
    plan.faults.push(open_ended_fault(FaultId(1), 400_000, kind));
    let behind = ClockFault::BehindAtBoot { by_ms: LARGE_ERROR_MS.unsigned_abs() };
    plan.faults.push(fault_during(FaultId(0), FAULT_START_US..FAULT_END_US, receiver_clock_fault(behind)));
    let recorded = record_passing_run(&plan);
    assert_eq!((clock_steps(&recorded), unverified_count(&recorded)), (Vec::new(), 0));
}

#[test]
fn a_clock_that_is_wrong_at_boot_is_corrected_later() {
    let mut plan = one_way_plan();
    plan.nodes[1].clock.wrong_at_boot_ms = -LARGE_ERROR_MS;
    plan.nodes[1].clock.corrected_after_us = 400_000;
    let recorded = record_passing_run(&plan);
    assert_eq!(clock_steps(&recorded).last(), Some(&ClockStep { at_us: 400_000, by_ms: LARGE_ERROR_MS }));
    assert_eq!(recorded.dispatched_between(0, 400_000), 0);
    assert!(recorded.dispatched_between(400_000, QUIESCE_US) > 100);
}
