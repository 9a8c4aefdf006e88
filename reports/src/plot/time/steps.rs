//! A slice may hold too few events for a meaningful rate, so a chart combines several slices into a *step*.

/// A rate is averaged over steps that hold about this many events, so that single events do not look like
/// peaks.
const EVENTS_PER_STEP: u64 = 20;
/// The preferred range of the number of steps in a chart.
const MIN_STEPS: usize = 24;
const MAX_STEPS: usize = 80;

/// A step grows by at most this factor to match the interval of regular traffic. More would blur short outages.
const MAX_STRETCH: usize = 3;

/// The number of slices in a step, for a chart of the first `slices` of `counts`.
pub(super) fn slices_per_step(counts: &[u64], slices: usize) -> usize {
    let mut smallest = 1;
    // The sizes are round, because the chart prints the duration of a step.
    for larger in [2, 4, 5, 10, 20, 40, 50, 100, 200] {
        if are_steps_large_enough(&sums_per_step(counts, slices, smallest)) || slices / larger < MIN_STEPS {
            break;
        }
        smallest = larger;
    }
    // Regular traffic looks like a square wave unless a step is a multiple of its interval.
    (smallest..=smallest * MAX_STRETCH)
        .find(|size| is_level(&sums_per_step(counts, slices, *size)))
        .unwrap_or(smallest)
}

/// Whether most steps with events equal the next one, and no single step is a spike or a dip.
fn is_level(count_per_step: &[u64]) -> bool {
    let busy_steps = count_per_step.iter().filter(|count| **count > 0).count();
    let level_steps =
        count_per_step.array_windows().filter(|[count, next]| *count > 0 && count == next).count();
    // A larger spike is a burst, which no size of step would remove.
    let is_ripple =
        |three: &[u64]| three[0] == three[2] && (1..=three[0]).contains(&three[0].abs_diff(three[1]));
    level_steps * 2 > busy_steps && !count_per_step.windows(3).any(is_ripple)
}

/// Whether there are at most [`MAX_STEPS`] steps, and those with events average at least [`EVENTS_PER_STEP`].
fn are_steps_large_enough(count_per_step: &[u64]) -> bool {
    let events: u64 = count_per_step.iter().sum();
    let busy_steps = count_per_step.iter().filter(|count| **count > 0).count() as u64;
    events >= EVENTS_PER_STEP * busy_steps && count_per_step.len() <= MAX_STEPS
}

/// Adds up the first `slices` counts in groups of `step_slices`. Missing counts are zero.
pub(super) fn sums_per_step(counts: &[u64], slices: usize, step_slices: usize) -> Vec<u64> {
    let mut counts = counts.to_vec();
    counts.resize(slices, 0);
    counts.chunks(step_slices).map(|group| group.iter().sum()).collect()
}
