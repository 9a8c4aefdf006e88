//! Tests that each clock fault affects the intended clock and then ends.

use crate::support::{RecordedRun, fault, one_way_plan, record_run, with_and_without};
use groundhog_sim::plan::{ClockFault, Death, Fault, FaultKind, Plan, When};
use groundhog_sim::streams::Act;
use groundhog_sim::units::{FaultId, NodeId};

const RECEIVER: NodeId = NodeId(1);

fn on_clock(fault: ClockFault) -> FaultKind {
    FaultKind::Clock { node: RECEIVER, fault }
}

/// The time in microseconds and the size in milliseconds of each step of the receiver's wall clock.
fn clock_steps(recorded: &RecordedRun) -> Vec<(u64, i64)> {
    let set = recorded.of("clock-set").filter(|line| line.node == Some(RECEIVER));
    let by_ms = |text: &str| {
        let words = text.split("by ").nth(1).and_then(|words| words.split(" ms").next());
        words.expect("the line gives the step").parse().expect("a number")
    };
    set.map(|line| (line.at.as_us(), by_ms(&line.text))).collect()
}

fn unverified(recorded: &RecordedRun) -> usize {
    recorded.of("unverified").count()
}

#[test]
fn a_backward_step_rejects_messages_as_future_dated_until_quiescence() {
    let back = ClockFault::Step { by_ms: -700_000 };
    let (faulted, quiet) = with_and_without(&one_way_plan(), fault(0, 300_000, 300_000, on_clock(back)));
    assert_eq!(clock_steps(&faulted), [(300_000, -700_000), (2_000_000, 700_000)]);
    assert_eq!(faulted.dispatched_between(310_000, 2_000_000), 0, "new messages appear future-dated");
    assert!(unverified(&faulted) > 100 && unverified(&quiet) == 0);
    assert_eq!(faulted.outcome.losses["unverified"], unverified(&faulted) as u64);
}

#[test]
fn a_forward_step_rejects_messages_as_expired_until_it_is_reversed() {
    let mut plan = one_way_plan();
    plan.faults.push(fault(1, 700_000, 700_000, on_clock(ClockFault::Step { by_ms: -700_000 })));
    plan.faults.push(fault(0, 300_000, 300_000, on_clock(ClockFault::Step { by_ms: 700_000 })));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_eq!(clock_steps(&recorded), [(300_000, 700_000), (700_000, -700_000)]);
    assert_eq!(recorded.dispatched_between(310_000, 700_000), 0);
    assert!(unverified(&recorded) > 70);
    assert!(recorded.of("unverified").all(|line| (300_000..710_000).contains(&line.at.as_us())));
    assert!(recorded.dispatched_between(700_000, 2_000_000) > 50);
    assert_eq!(recorded.dispatched_between(2_000_000, 3_000_000), 50);
}

#[test]
fn drift_offsets_the_wall_clock_while_it_lasts() {
    let drift = ClockFault::Drift { ppm: -100_000 };
    let (faulted, quiet) = with_and_without(&one_way_plan(), fault(0, 300_000, 700_000, on_clock(drift)));
    assert_eq!(clock_steps(&faulted), [(2_000_000, 40)], "a tenth of 400 ms, and no more after its end");
    assert_eq!(clock_steps(&quiet), []);
}

/// A plan in which every admission is cancelled after 2.2 ms of the caller's monotonic time.
fn plan_with_timeouts() -> Plan {
    let mut plan = one_way_plan();
    plan.actions[0].act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            (burst.cancel_admit_every, burst.cancel_after_us) = (1, 2_200);
        }
    });
    plan
}

#[test]
fn a_fast_clock_shortens_sleeps_while_it_lasts() {
    let drift = ClockFault::Drift { ppm: 500_000 };
    let (faulted, quiet) =
        with_and_without(&plan_with_timeouts(), fault(0, 300_000, 700_000, on_clock(drift)));
    let abandoned: Vec<_> = faulted.of("abandon").map(|line| line.at.as_us()).collect();
    assert_eq!(quiet.of("abandon").count(), 0, "the timeout suffices on a correct clock");
    assert!(abandoned.len() > 10, "but not on one that is 50% fast: {abandoned:?}");
    assert!(abandoned.iter().all(|at| (300_000..706_000).contains(at)), "{abandoned:?}");
}

#[test]
fn a_frozen_clock_stops_and_then_jumps_to_the_correct_time() {
    let (faulted, quiet) =
        with_and_without(&one_way_plan(), fault(0, 300_000, 700_000, on_clock(ClockFault::Freeze)));
    assert_eq!(clock_steps(&faulted), [(700_000, 400)], "frozen for 400 ms, then correct");
    assert_eq!(clock_steps(&quiet), []);
}

#[test]
fn a_clock_frozen_beyond_the_tolerance_rejects_messages_as_future_dated() {
    let mut plan = one_way_plan();
    // The clock starts 2.9 s behind, so the freeze soon takes it beyond the tolerance.
    plan.nodes[1].clock.offset_ms = -2_900;
    let (faulted, quiet) = with_and_without(&plan, fault(0, 300_000, 700_000, on_clock(ClockFault::Freeze)));
    assert!(unverified(&faulted) > 0 && unverified(&quiet) == 0);
    assert!(faulted.of("unverified").all(|line| (400_000..702_000).contains(&line.at.as_us())));
}

#[test]
fn a_paused_machine_does_nothing_and_then_catches_up() {
    let (faulted, quiet) =
        with_and_without(&one_way_plan(), fault(0, 300_000, 700_000, on_clock(ClockFault::Pause)));
    let doing = faulted.timeline.iter().filter(|line| line.node == Some(RECEIVER));
    let during: Vec<_> =
        doing.filter(|line| line.at.as_us() > 300_000 && line.at.as_us() < 700_000).collect();
    assert!(during.is_empty(), "{during:?}");
    assert!(quiet.dispatched_between(300_000, 700_000) > 70);
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "messages are late, not lost");
    assert_eq!(clock_steps(&faulted), [], "its wall clock moved on");
}

#[test]
fn a_pause_stops_the_monotonic_clock() {
    // The disk is stuck throughout the pause, so each admission waits until 900 ms.
    let mut plan = one_way_plan();
    plan.actions[0].act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            (burst.cancel_admit_every, burst.cancel_after_us) = (1, 100_000);
        }
    });
    let stuck = FaultKind::Disk {
        node: RECEIVER,
        fault: groundhog_sim::plan::DiskFault::Stuck { fails: false },
        operations: Vec::new(),
        skip: 0,
        count: 0,
    };
    plan.faults.push(fault(5, 300_000, 900_000, stuck));
    let first_abandoned = |pause: bool| {
        let mut plan = plan.clone();
        if pause {
            plan.faults.push(fault(6, 350_000, 750_000, on_clock(ClockFault::Pause)));
        }
        let recorded = record_run(&plan);
        crate::support::assert_held(&recorded);
        crate::support::assert_faults_ended(&recorded);
        recorded.of("abandon").next().expect("an admission is cancelled").at.as_us()
    };
    let running = first_abandoned(false);
    let paused = first_abandoned(true);
    assert_eq!(paused, running + 400_000);
}

#[test]
fn messages_of_a_machine_that_loses_power_while_paused_are_all_accounted_for() {
    let mut plan = one_way_plan();
    let pause = FaultKind::Clock { node: NodeId(0), fault: ClockFault::Pause };
    plan.faults.push(fault(0, 300_000, 700_000, pause));
    let kind = FaultKind::Crash { node: NodeId(0), death: Death::Power, down_us: 50_000, survivors: None };
    plan.faults.push(Fault { id: FaultId(1), at: When::Time { us: 500_000 }, until_us: None, kind });
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_eq!(recorded.outcome.intended, 250, "the burst goes on after the pause");
    assert_eq!(recorded.outcome.dispatched + recorded.outcome.losses.values().sum::<u64>(), 250);
    assert!(recorded.outcome.losses["not-ready"] > 0);
    let boots = recorded.of("boot").filter(|line| line.node == Some(NodeId(0)));
    assert_eq!(boots.last().unwrap().at.as_us(), 700_000, "a paused machine does not boot");
}

#[test]
fn a_restored_snapshot_boots_behind_and_is_corrected() {
    let mut plan = one_way_plan();
    let kind = FaultKind::Crash { node: RECEIVER, death: Death::Power, down_us: 50_000, survivors: None };
    plan.faults.push(Fault { id: FaultId(1), at: When::Time { us: 400_000 }, until_us: None, kind });
    let quiet = record_run(&plan);
    let behind = ClockFault::BehindAtBoot { by_ms: 700_000 };
    plan.faults.push(fault(0, 300_000, 700_000, on_clock(behind)));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_ne!(recorded.outcome.fingerprint, quiet.outcome.fingerprint);
    assert_eq!(recorded.dispatched_between(460_000, 700_000), 0, "messages appear future-dated");
    assert!(unverified(&recorded) > 10 && unverified(&quiet) == 0);
    assert_eq!(clock_steps(&recorded).last(), Some(&(700_000, 700_000)));
    assert_eq!(recorded.dispatched_between(710_000, 3_000_000), quiet.dispatched_between(710_000, 3_000_000));
}

#[test]
fn a_process_crash_does_not_restore_a_snapshots_clock() {
    let mut plan = one_way_plan();
    let kind = FaultKind::Crash { node: RECEIVER, death: Death::Process, down_us: 50_000, survivors: None };
    plan.faults.push(Fault { id: FaultId(1), at: When::Time { us: 400_000 }, until_us: None, kind });
    let behind = ClockFault::BehindAtBoot { by_ms: 700_000 };
    plan.faults.push(fault(0, 300_000, 700_000, on_clock(behind)));
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!((clock_steps(&recorded), unverified(&recorded)), (Vec::new(), 0));
}

#[test]
fn a_clock_that_is_wrong_at_boot_is_corrected_later() {
    let mut plan = one_way_plan();
    plan.nodes[1].clock.wrong_at_boot_ms = -700_000;
    plan.nodes[1].clock.corrected_after_us = 400_000;
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!(clock_steps(&recorded).last(), Some(&(400_000, 700_000)));
    assert_eq!(recorded.dispatched_between(0, 400_000), 0);
    assert!(recorded.dispatched_between(400_000, 2_000_000) > 100);
}
