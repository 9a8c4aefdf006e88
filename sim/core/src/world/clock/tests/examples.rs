//! Examples of each clock fault, of boots and of quiescence.

use super::{SECOND_NS, at_s, booted};
use crate::plan::{ClockFault, ClockPlan, Death};
use crate::units::{FaultId, SimTime};
use crate::world::clock::{CENTURY_MS, CENTURY_NS, Clock, ClockChange, EPOCH_MS};
use groundhog_engine::units::{MonotonicNs, WallMs};

/// How far the wall clock is ahead of true time, rounded down.
fn error_ms(clock: &Clock, now: SimTime) -> i128 {
    clock.floored_error_ns(now).div_euclid(1_000_000)
}

#[test]
fn a_true_clock_shows_true_time() {
    let clock = booted(ClockPlan::default());
    assert_eq!(clock.wall_now(at_s(5)), WallMs(EPOCH_MS + 5_000));
    assert_eq!(clock.wall_now(SimTime(1_999_999)), WallMs(EPOCH_MS + 1));
    assert_eq!(clock.monotonic_now(at_s(5)), MonotonicNs(5 * SECOND_NS));
}

#[test]
fn an_offset_moves_the_wall_clock_only_and_drift_moves_both() {
    let clock = booted(ClockPlan { offset_ms: -700, drift_ppm: 100, ..ClockPlan::default() });
    assert_eq!(error_ms(&clock, SimTime(0)), -700);
    // 100 ppm gain 100 ms in 1,000 s.
    assert_eq!(error_ms(&clock, at_s(1_000)), -600);
    assert_eq!(clock.monotonic_now(at_s(1_000)), MonotonicNs(1_000 * SECOND_NS + SECOND_NS / 10));
}

#[test]
fn a_step_moves_the_wall_clock_immediately_and_is_reported() {
    let mut clock = booted(ClockPlan::default());
    for by_ms in [2_500, -4_000] {
        let now = at_s(3);
        let before = clock.wall_now(now);
        let change = clock.begin_fault(now, FaultId(0), ClockFault::Step { by_ms });
        let after = WallMs(before.0.checked_add_signed(by_ms).unwrap());
        assert_eq!(change.set, Some((before, after)));
        assert!(!change.monotonic_changed);
        assert_eq!(clock.wall_now(now), after);
        assert_eq!(clock.monotonic_now(now), MonotonicNs(3 * SECOND_NS));
    }
}

#[test]
fn a_drift_moves_both_clocks_until_it_ends() {
    let mut clock = booted(ClockPlan::default());
    let change = clock.begin_fault(at_s(10), FaultId(1), ClockFault::Drift { ppm: -1_000 });
    assert!(change.monotonic_changed && change.set.is_none());
    // 1,000 ppm lose 10 ms in 10 s, and the error remains after the fault.
    assert_eq!(error_ms(&clock, at_s(20)), -10);
    assert!(clock.end_fault(at_s(20), FaultId(1)).monotonic_changed);
    assert_eq!(error_ms(&clock, at_s(90)), -10);
    assert_eq!(clock.monotonic_now(at_s(90)), MonotonicNs(90 * SECOND_NS - SECOND_NS / 100));
}

#[test]
fn a_frozen_wall_clock_stops_and_catches_up_when_the_fault_ends() {
    let mut clock = booted(ClockPlan::default());
    let _ = clock.begin_fault(at_s(10), FaultId(1), ClockFault::Freeze);
    let _ = clock.begin_fault(at_s(11), FaultId(2), ClockFault::Freeze);
    assert_eq!(clock.wall_now(at_s(15)), WallMs(EPOCH_MS + 10_000));
    assert_eq!(clock.monotonic_now(at_s(15)), MonotonicNs(15 * SECOND_NS));
    // The clock steps only when the second of the overlapping freezes ends.
    assert_eq!(clock.end_fault(at_s(15), FaultId(1)).set, None);
    let change = clock.end_fault(at_s(18), FaultId(2));
    assert_eq!(change.set, Some((WallMs(EPOCH_MS + 10_000), WallMs(EPOCH_MS + 18_000))));
    assert_eq!(clock.wall_now(at_s(19)), WallMs(EPOCH_MS + 19_000));
}

#[test]
fn a_step_moves_a_frozen_clock_too() {
    let mut clock = booted(ClockPlan::default());
    let _ = clock.begin_fault(at_s(10), FaultId(1), ClockFault::Freeze);
    let _ = clock.begin_fault(at_s(12), FaultId(2), ClockFault::Step { by_ms: -3_000 });
    assert_eq!(clock.wall_now(at_s(14)), WallMs(EPOCH_MS + 7_000));
    let _ = clock.end_fault(at_s(14), FaultId(1));
    // The clock makes up for the freeze, but keeps the step: 14 s - 3 s.
    assert_eq!(clock.wall_now(at_s(14)), WallMs(EPOCH_MS + 11_000));
}

#[test]
fn a_pause_stops_the_monotonic_clock_and_not_the_wall_clock() {
    let mut clock = booted(ClockPlan::default());
    assert!(clock.begin_fault(at_s(4), FaultId(1), ClockFault::Pause).monotonic_changed);
    assert!(clock.is_paused());
    assert_eq!(clock.monotonic_now(at_s(9)), MonotonicNs(4 * SECOND_NS));
    assert_eq!(clock.wall_now(at_s(9)), WallMs(EPOCH_MS + 9_000));
    assert_eq!(clock.monotonic_reaches(at_s(9), MonotonicNs(5 * SECOND_NS)), None);
    assert!(clock.end_fault(at_s(9), FaultId(1)).monotonic_changed);
    assert_eq!(clock.monotonic_reaches(at_s(9), MonotonicNs(5 * SECOND_NS)), Some(at_s(10)));
    assert!(!clock.is_paused());
}

#[test]
fn a_process_crash_keeps_both_clocks_and_a_power_failure_restarts_the_monotonic_one() {
    let mut clock = booted(ClockPlan { offset_ms: 40, ..ClockPlan::default() });
    assert_eq!(clock.boot(at_s(5), Some(Death::Process)), ClockChange::default());
    assert_eq!(clock.monotonic_now(at_s(6)), MonotonicNs(6 * SECOND_NS));
    let change = clock.boot(at_s(8), Some(Death::Power));
    assert_eq!((change.set, change.monotonic_changed), (None, true));
    assert_eq!(clock.monotonic_now(at_s(9)), MonotonicNs(SECOND_NS));
    assert_eq!(error_ms(&clock, at_s(9)), 40);
}

#[test]
fn a_wrong_clock_at_boot_is_corrected_later_once() {
    let plan = ClockPlan { wrong_at_boot_ms: -9_000, corrected_after_us: 2_000_000, ..ClockPlan::default() };
    let mut clock = Clock::new(plan);
    assert_eq!(clock.boot(SimTime(0), None).correct_at, Some(at_s(2)));
    assert_eq!(error_ms(&clock, at_s(1)), -9_000);
    assert_eq!(clock.correct(at_s(1)), ClockChange::default());
    assert!(clock.correct(at_s(2)).set.is_some());
    assert_eq!(error_ms(&clock, at_s(2)), 0);
    assert_eq!(clock.correct(at_s(3)), ClockChange::default());
    // A second boot before the correction does not double the error.
    for boot_at in [at_s(10), at_s(11)] {
        assert_eq!(clock.boot(boot_at, Some(Death::Power)).correct_at, Some(boot_at.plus_ns(2 * SECOND_NS)));
        assert_eq!(error_ms(&clock, boot_at), -9_000);
    }
    // The second boot has postponed the correction from 12 s to 13 s.
    assert_eq!(clock.correct(at_s(12)), ClockChange::default());
    assert_eq!(error_ms(&clock, at_s(12)), -9_000);
}

/// `BehindAtBoot` models a machine that is restored from a snapshot, and so boots with an old wall clock.
#[test]
fn a_restored_snapshot_is_behind_from_the_next_machine_boot_until_the_fault_ends() {
    let mut clock = booted(ClockPlan::default());
    let fault = ClockFault::BehindAtBoot { by_ms: 60_000 };
    assert_eq!(clock.begin_fault(at_s(1), FaultId(1), fault), ClockChange::default());
    let _ = clock.boot(at_s(2), Some(Death::Process));
    assert_eq!(error_ms(&clock, at_s(2)), 0);
    let _ = clock.boot(at_s(3), Some(Death::Power));
    assert_eq!(error_ms(&clock, at_s(3)), -60_000);
    let _ = clock.boot(at_s(4), Some(Death::Power));
    assert_eq!(error_ms(&clock, at_s(4)), -60_000);
    let _ = clock.end_fault(at_s(5), FaultId(1));
    assert_eq!(error_ms(&clock, at_s(5)), 0);
    // A fault that ends before the next boot has no effect.
    let _ = clock.begin_fault(at_s(6), FaultId(2), fault);
    let _ = clock.end_fault(at_s(7), FaultId(2));
    let _ = clock.boot(at_s(8), Some(Death::Power));
    assert_eq!(error_ms(&clock, at_s(8)), 0);
}

#[test]
fn quiescing_steps_a_clock_forwards_and_slows_one_that_is_ahead() {
    let mut behind = booted(ClockPlan { offset_ms: -800, ..ClockPlan::default() });
    let change = behind.quiesce(at_s(10));
    assert_eq!(change.set, Some((WallMs(EPOCH_MS + 9_200), WallMs(EPOCH_MS + 10_000))));
    // A settled clock shows true time and will keep doing so.
    assert!(behind.is_settled_on_true_time(at_s(10)));

    let mut ahead = booted(ClockPlan { offset_ms: 800, drift_ppm: 0, ..ClockPlan::default() });
    assert_eq!(ahead.quiesce(at_s(10)).set, None);
    // At half speed it loses 500 ms per second, so the 800 ms are gone after 1.6 s.
    assert_eq!(error_ms(&ahead, at_s(11)), 300);
    assert!(!ahead.is_settled_on_true_time(SimTime(11_599_999_999)));
    assert!(ahead.is_settled_on_true_time(SimTime(11_600_000_000)));
    assert_eq!(error_ms(&ahead, at_s(5_000)), 0);
}

#[test]
fn quiescing_ends_all_faults_and_keeps_drift_only_on_the_monotonic_clock() {
    let plan = ClockPlan {
        drift_ppm: 200,
        wrong_at_boot_ms: 5_000,
        corrected_after_us: 99_000_000,
        ..ClockPlan::default()
    };
    let mut clock = booted(plan);
    let faults = [
        ClockFault::Drift { ppm: 900 },
        ClockFault::Freeze,
        ClockFault::Pause,
        ClockFault::BehindAtBoot { by_ms: 1 },
        ClockFault::Step { by_ms: 1 },
    ];
    for (id, fault) in (0..).zip(faults) {
        let _ = clock.begin_fault(at_s(1), FaultId(id), fault);
    }
    assert!(clock.quiesce(at_s(2)).monotonic_changed);
    assert!(!clock.is_paused());
    let earlier = clock.monotonic_now(at_s(20));
    let later = clock.monotonic_now(at_s(30));
    // The plan's 200 ppm add 2 ms in 10 s.
    assert_eq!(later.0 - earlier.0, 10 * SECOND_NS + 2_000_000);
    assert!(clock.is_settled_on_true_time(at_s(20)));
    // Neither a late correction nor a late boot makes it wrong again.
    assert_eq!(clock.correct(at_s(100)), ClockChange::default());
    assert_eq!(clock.boot(at_s(101), Some(Death::Power)).correct_at, None);
    assert!(clock.is_settled_on_true_time(at_s(102)));
}

#[test]
fn extremes_are_clamped_to_a_century() {
    let mut clock = booted(ClockPlan { offset_ms: i64::MIN, drift_ppm: i32::MIN, ..ClockPlan::default() });
    // A century before the start of the run is before 1970, which a wall clock never shows.
    assert_eq!(clock.wall_now(at_s(1)), WallMs(0));
    assert_eq!(clock.monotonic_reaches(at_s(1), MonotonicNs(u64::MAX)), Some(SimTime(CENTURY_NS)));
    // `u64::MAX` nanoseconds are less than six centuries, and the clock's error adds at most one more.
    let wall_limit_ms = EPOCH_MS + 7 * CENTURY_MS;
    for by_ms in [i64::MAX, i64::MAX, i64::MIN] {
        let _ = clock.begin_fault(at_s(2), FaultId(1), ClockFault::Step { by_ms });
        assert!(clock.wall_now(SimTime(u64::MAX)).0 < wall_limit_ms);
    }
}
