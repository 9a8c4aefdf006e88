//! Finds the stalls in the times of consecutive operations.

use super::percentile_of;
use groundhog_core::plan::stalls::{MAX_STALLS, MIN_GAP_US};

/// An operation has stalled if it took this many times the median. The percentiles of a flush cover less.
const STALL_FACTOR: u64 = 3;

/// The value of `machines.stalls_us`. If there are too many stalls, it has the longest ones.
pub(super) fn find(times_ns: &[u64]) -> Vec<[u64; 2]> {
    let median_ns = percentile_of(times_ns, 50);
    let mut longest_first = times_ns.to_vec();
    longest_first.sort_unstable_by(|left, right| right.cmp(left));
    let threshold_ns = longest_first.get(MAX_STALLS).copied().unwrap_or(0).max(STALL_FACTOR * median_ns);
    let mut stalls = Vec::new();
    let mut gap_ns = 0;
    for &time_ns in times_ns {
        if time_ns > threshold_ns {
            stalls.push([((gap_ns + median_ns) / 1_000).max(MIN_GAP_US), (time_ns - median_ns) / 1_000]);
            gap_ns = 0;
        } else {
            gap_ns += time_ns;
        }
    }
    // The list repeats, so the time after the last stall comes before the first.
    if let Some([first_gap_us, _]) = stalls.first_mut() {
        *first_gap_us += gap_ns / 1_000;
    }
    stalls
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stalls_keep_their_order_and_the_whole_time() {
        let times_ns = [1, 1, 9, 2, 1, 5, 1].map(|ms| ms * 1_000_000);
        assert_eq!(find(&times_ns), [[4_000, 8_000], [4_000, 4_000]]);
    }
}
