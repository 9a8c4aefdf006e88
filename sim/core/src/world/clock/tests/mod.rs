//! Tests of the clocks, and the helpers that they share.

mod examples;
mod properties;
mod wall_clock_spread;

use super::{Clock, UNITS_PER_NS};
use crate::plan::{ClockFault, ClockPlan};
use crate::units::SimTime;
use proptest::prelude::*;

const SECOND_NS: u64 = 1_000_000_000;

fn at_s(seconds: u64) -> SimTime {
    SimTime(seconds * SECOND_NS)
}

/// A clock after its first boot, at time 0.
fn booted(plan: ClockPlan) -> Clock {
    let mut clock = Clock::new(plan);
    let _ = clock.boot(SimTime(0), None);
    clock
}

impl Clock {
    /// The wall clock's error in nanoseconds, rounded down. Negative if it is behind.
    fn floored_error_ns(&self, now: SimTime) -> i128 {
        self.error_units(now).div_euclid(UNITS_PER_NS)
    }

    /// Whether the wall clock shows true time and will keep doing so.
    fn is_settled_on_true_time(&self, now: SimTime) -> bool {
        self.quiesced && self.unfrozen_error_units(now) == 0
    }
}

fn any_fault() -> impl Strategy<Value = ClockFault> {
    prop_oneof![
        (-5_000i64..5_000).prop_map(|by_ms| ClockFault::Step { by_ms }),
        (-600_000i32..600_000).prop_map(|ppm| ClockFault::Drift { ppm }),
        Just(ClockFault::Freeze),
        Just(ClockFault::Pause),
        (0u64..5_000).prop_map(|by_ms| ClockFault::BehindAtBoot { by_ms }),
    ]
}

fn any_plan() -> impl Strategy<Value = ClockPlan> {
    (-9_000i64..9_000, -700i32..700, -9_000i64..9_000, 0u64..9_000_000).prop_map(
        |(offset_ms, drift_ppm, wrong_at_boot_ms, corrected_after_us)| ClockPlan {
            offset_ms,
            drift_ppm,
            wrong_at_boot_ms,
            corrected_after_us,
        },
    )
}
