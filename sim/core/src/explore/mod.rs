//! Searches that run a plan many times: shrinking and crash sweeps. They are deterministic; the caller
//! supplies threads and deadlines.

pub mod shrink;
pub mod sweep;

/// The number of schedule seeds with which a plan is tried, including its own.
///
/// A schedule seed decides the order in which runnable tasks are polled. Actions and faults keep their
/// meaning when the code or the plan changes, but the same schedule seed may then give another order.
pub const SCHEDULE_SEEDS: usize = 16;

/// An endless sequence of schedule seeds: the plan's own, then small numbers that are easy to type.
pub fn schedule_seeds(plan_seed: u64) -> impl Iterator<Item = u64> {
    std::iter::once(plan_seed).chain((0..).filter(move |seed| *seed != plan_seed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_has_its_own_schedule_first_and_no_schedule_twice() {
        for (plan_seed, expected) in [(2, [2, 0, 1, 3]), (0, [0, 1, 2, 3]), (u64::MAX, [u64::MAX, 0, 1, 2])] {
            assert_eq!(schedule_seeds(plan_seed).take(4).collect::<Vec<_>>(), expected);
        }
    }
}
