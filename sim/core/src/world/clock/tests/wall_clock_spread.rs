//! Tests of `spread`, the bound on how far the wall clocks of a plan can differ before its faults end.

use super::{SECOND_NS, any_fault, any_plan, at_s, booted};
use crate::plan::{ClockFault, ClockPlan, Death, Fault, FaultKind, NodePlan, When};
use crate::units::{FaultId, Life, NodeId, SimTime};
use crate::world::clock::spread;
use proptest::prelude::*;

const NS_PER_MS: u128 = 1_000_000;

/// The node whose clock is wrong in the examples. Node 0 has a correct clock.
const FAULTY_NODE: u16 = 1;

/// When all faults end in the examples.
const QUIESCE_US: u64 = 100_000_000;

/// A poll of the faulty node's tasks, whose time is not known in advance.
const UNTIMED: When = When::Poll { node: NodeId(FAULTY_NODE), life: Life(0), poll: 9 };

fn node(id: u16, clock: ClockPlan) -> NodePlan {
    NodePlan { id: NodeId(id), cores: 1, clock, role: None }
}

fn clock_fault(id: u32, at: When, until_us: Option<u64>, node: u16, fault: ClockFault) -> Fault {
    Fault::new(FaultId(id), at, FaultKind::Clock { node: NodeId(node), fault }, until_us)
}

fn timed_fault(id: u32, us: u64, until_us: Option<u64>, fault: ClockFault) -> Fault {
    clock_fault(id, When::Time { us }, until_us, FAULTY_NODE, fault)
}

fn offset(offset_ms: i64) -> ClockPlan {
    ClockPlan { offset_ms, ..ClockPlan::default() }
}

/// Asserts the spread between a correct clock and the faulty node's clock.
#[track_caller]
fn assert_spread_ms(faulty_clock: ClockPlan, faults: &[Fault], expected_ms: u128) {
    let nodes = [node(0, ClockPlan::default()), node(FAULTY_NODE, faulty_clock)];
    assert_eq!(spread(&nodes, faults, SimTime::from_us(QUIESCE_US)), expected_ms * NS_PER_MS);
}

#[test]
fn offset_drift_and_an_error_at_boot_count() {
    assert_spread_ms(offset(-300), &[], 300);
    // 100 ppm gain 10 ms in the 100 s until the faults end.
    assert_spread_ms(ClockPlan { drift_ppm: 100, ..ClockPlan::default() }, &[], 10);
    let wrong = ClockPlan { wrong_at_boot_ms: 1_200, corrected_after_us: 4_000_000, ..ClockPlan::default() };
    assert_spread_ms(wrong, &[], 1_200);
}

#[test]
fn a_step_before_quiescence_counts_even_if_it_is_undone() {
    let step = |id, us, by_ms| timed_fault(id, us, None, ClockFault::Step { by_ms });
    assert_spread_ms(offset(0), &[step(0, 5_000_000, -2_000)], 2_000);
    assert_spread_ms(offset(0), &[step(0, 5_000_000, 700), step(1, 6_000_000, -700)], 700);
    assert_spread_ms(offset(0), &[step(0, QUIESCE_US, 700)], 0);
}

#[test]
fn a_freeze_counts_for_its_duration_and_a_pause_does_not_count() {
    assert_spread_ms(offset(0), &[timed_fault(0, 1, Some(3_000_001), ClockFault::Freeze)], 3_000);
    assert_spread_ms(offset(0), &[timed_fault(0, 0, Some(9), ClockFault::Pause)], 0);
}

#[test]
fn a_drift_fault_counts_until_its_end_or_quiescence() {
    let one_ms_per_second = ClockFault::Drift { ppm: 1_000 };
    assert_spread_ms(offset(0), &[timed_fault(0, 0, Some(9_000_000), one_ms_per_second)], 9);
    assert_spread_ms(offset(0), &[timed_fault(0, 0, None, one_ms_per_second)], 100);
}

#[test]
fn an_untimed_step_counts_in_full() {
    let step = clock_fault(0, UNTIMED, None, FAULTY_NODE, ClockFault::Step { by_ms: -400 });
    // The clock is between 50 ms ahead and 350 ms behind, and the bound covers that whole range.
    assert_spread_ms(offset(50), &[step], 400);
}

#[test]
fn behind_at_boot_counts_only_if_a_power_failure_reboots_the_machine() {
    let behind = timed_fault(3, 1, None, ClockFault::BehindAtBoot { by_ms: 900 });
    assert_spread_ms(offset(50), std::slice::from_ref(&behind), 50);
    let power =
        FaultKind::Crash { node: NodeId(FAULTY_NODE), death: Death::Power, down_us: 1, survivors: None };
    let crash = Fault::new(FaultId(2), UNTIMED, power, None);
    // The clock is now between 50 ms ahead and 850 ms behind.
    assert_spread_ms(offset(50), &[behind, crash], 900);
}

#[test]
fn a_plan_without_nodes_has_no_spread() {
    assert_eq!(spread(&[], &[], at_s(1)), 0);
}

proptest! {
    #[test]
    fn clocks_never_differ_by_more_than_the_spread(
        plans in proptest::collection::vec(any_plan(), 1..4),
        faults in proptest::collection::vec((0u64..20_000_000, 0u64..9_000_000, 0u16..4, any_fault()), 0..8),
        moments in proptest::collection::vec(0..20 * SECOND_NS, 1..8),
    ) {
        let nodes: Vec<NodePlan> = (0..).zip(&plans).map(|(id, plan)| node(id, *plan)).collect();
        let faults: Vec<Fault> = (0..).zip(&faults).map(|(id, (us, duration_us, target, fault))| {
            let target = *target % nodes.len() as u16;
            clock_fault(id, When::Time { us: *us }, Some(us + duration_us), target, *fault)
        }).collect();
        let quiesce = at_s(20);
        let spread = spread(&nodes, &faults, quiesce);
        for moment in moments {
            let errors: Vec<i128> =
                nodes.iter().map(|node| replayed_error_ns(node, &faults, SimTime(moment))).collect();
            let apart = errors.iter().max().unwrap() - errors.iter().min().unwrap();
            let rounding_ns = 1;
            prop_assert!(apart.unsigned_abs() <= spread + rounding_ns);
        }
    }
}

/// A node's clock error at `moment` in whole nanoseconds, rounded down. It is computed from its timed faults
/// independently of `spread`.
fn replayed_error_ns(plan: &NodePlan, faults: &[Fault], moment: SimTime) -> i128 {
    let mut clock = booted(plan.clock);
    // Each change has its time, the fault that begins or `None` for an end, and the fault's id.
    let mut changes: Vec<(SimTime, Option<ClockFault>, FaultId)> = Vec::new();
    for fault in faults {
        let (When::Time { us }, FaultKind::Clock { node, fault: kind }) = (fault.at, &fault.kind) else {
            unreachable!("the test generates only timed clock faults")
        };
        if *node == plan.id {
            changes.push((SimTime::from_us(us), Some(*kind), fault.id));
            changes.push((SimTime::from_us(fault.until_us.unwrap()), None, fault.id));
        }
    }
    changes.sort_by_key(|(at, ..)| *at);
    let correct_at = SimTime::from_us(plan.clock.corrected_after_us);
    for (at, begins, id) in changes.into_iter().filter(|(at, ..)| *at <= moment) {
        // The error of the boot is corrected before any later change. Repeating the call has no effect.
        if at > correct_at {
            let _ = clock.correct(at);
        }
        let _ = match begins {
            Some(fault) => clock.begin_fault(at, id, fault),
            None => clock.end_fault(at, id),
        };
    }
    // This has no effect if the correction is not due yet.
    let _ = clock.correct(moment);
    clock.floored_error_ns(moment)
}
