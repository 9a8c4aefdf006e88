//! Properties that a clock keeps under any sequence of faults.

use super::{SECOND_NS, any_fault, any_plan, booted};
use crate::plan::ClockFault;
use crate::units::{FaultId, SimTime};
use crate::world::clock::Clock;
use groundhog_engine::units::MonotonicNs;
use proptest::prelude::*;

/// Waits, and then begins or ends a fault. A fault's id is the index of the step that began it.
#[derive(Debug)]
struct ScriptStep {
    wait_ns: u64,
    /// Whether to begin `fault` rather than end `id_to_end`.
    begins: bool,
    id_to_end: u32,
    fault: ClockFault,
}

type Script = Vec<ScriptStep>;

fn any_script() -> impl Strategy<Value = Script> {
    let step = (0..5 * SECOND_NS, any::<bool>(), 0u32..6, any_fault())
        .prop_map(|(wait_ns, begins, id_to_end, fault)| ScriptStep { wait_ns, begins, id_to_end, fault });
    proptest::collection::vec(step, 0..24)
}

/// Runs a script, calls `inspect` after each step, and returns the final time.
fn run_script(clock: &mut Clock, script: &Script, mut inspect: impl FnMut(&mut Clock, SimTime)) -> SimTime {
    let mut now = SimTime(0);
    for (id, ScriptStep { wait_ns, begins, id_to_end, fault }) in (0u32..).zip(script) {
        now = now.plus_ns(*wait_ns);
        let _ = if *begins {
            clock.begin_fault(now, FaultId(id), *fault)
        } else {
            clock.end_fault(now, FaultId(*id_to_end))
        };
        inspect(clock, now);
    }
    now
}

proptest! {
    #[test]
    fn the_monotonic_clock_never_goes_back(plan in any_plan(), script in any_script()) {
        let mut clock = booted(plan);
        let mut last = MonotonicNs(0);
        run_script(&mut clock, &script, |clock, now| {
            for ns in [0, 1, 1_000] {
                let reading = clock.monotonic_now(now.plus_ns(ns));
                assert!(reading >= last);
                // The next step can come before the two later readings, so remember only the one at `now`.
                if ns == 0 { last = reading; }
            }
        });
    }

    #[test]
    fn a_sleep_ends_at_the_first_nanosecond_that_reaches_its_deadline(
        plan in any_plan(), script in any_script(), sleep_ns in 0..100 * SECOND_NS,
    ) {
        let mut clock = booted(plan);
        run_script(&mut clock, &script, |clock, now| {
            let deadline = MonotonicNs(clock.monotonic_now(now).0 + sleep_ns);
            match clock.monotonic_reaches(now, deadline) {
                None => assert!(clock.is_paused()),
                Some(at) => {
                    assert!(at >= now && clock.monotonic_now(at) >= deadline);
                    assert!(at == now || clock.monotonic_now(SimTime(at.0 - 1)) < deadline);
                }
            }
        });
    }

    #[test]
    fn a_reported_change_matches_the_clock_readings(plan in any_plan(), script in any_script()) {
        let mut clock = booted(plan);
        let mut now = SimTime(0);
        for (id, ScriptStep { wait_ns, fault, .. }) in (0u32..).zip(&script) {
            now = now.plus_ns(*wait_ns);
            let before = clock.wall_now(now);
            let monotonic_before = clock.monotonic_now(now);
            let change = clock.begin_fault(now, FaultId(id), *fault);
            let after = clock.wall_now(now);
            prop_assert_eq!(change.set, (before != after).then_some((before, after)));
            prop_assert_eq!(clock.monotonic_now(now), monotonic_before);
        }
    }

    #[test]
    fn after_quiescence_the_wall_clock_never_goes_back_and_becomes_true(
        plan in any_plan(), script in any_script(),
    ) {
        let mut clock = booted(plan);
        let now = run_script(&mut clock, &script, |_, _| {});
        let before = clock.wall_now(now);
        let _ = clock.quiesce(now);
        // A clock that was behind has now stepped forward, so the error is not negative.
        let ahead_ns = clock.floored_error_ns(now);
        let mut last = before;
        // At half speed, catching up takes twice the error. Sample that period in ten steps.
        for tenth in 0..=10 {
            let at = now.plus_ns(u64::try_from(ahead_ns * 2 / 10 * tenth).unwrap());
            prop_assert!(clock.wall_now(at) >= last);
            last = clock.wall_now(at);
        }
        // `ahead_ns` is rounded down, so the real error can be up to a nanosecond larger.
        let max_ahead_ns = ahead_ns + 1;
        let caught_up = now.plus_ns(u64::try_from(max_ahead_ns * 2).unwrap());
        prop_assert!(clock.is_settled_on_true_time(caught_up));
    }

}
