//! A latency percentile over time.
//!
//! One slice often has too few deliveries for a percentile, so consecutive slices form a *window*. Each window
//! is the shortest one that [`allowed`] accepts. Slices whose deliveries are too sparse for a short window get
//! no value, because a percentile of a long one would misrepresent most of it.

use crate::latency::{Percentile, allowed, nearest_rank};
use std::collections::VecDeque;

/// The longest window, in slices. It is at least a tenth of the period with faults.
const MAX_WINDOW_SLICES: usize = 24;

/// The most consecutive slices without a delivery that a window may contain.
const MAX_EMPTY_SLICES: usize = 4;

pub(super) struct PercentileSeries {
    percentile: Percentile,
    /// For each slice, the percentile of its window, or 0 if it is in none.
    values_ns: Vec<u64>,
    /// The slice and the latency of each recent delivery that is in no window yet.
    pending: VecDeque<(usize, u64)>,
}

impl PercentileSeries {
    pub const fn new(percentile: Percentile) -> Self {
        Self { percentile, values_ns: Vec::new(), pending: VecDeque::new() }
    }

    /// Records a delivery. `slice` must not decrease between calls.
    pub fn record(&mut self, slice: usize, latency_ns: u64) {
        if let Some(&(previous_slice, _)) = self.pending.back()
            && previous_slice != slice
        {
            self.close_window();
            if slice - previous_slice > MAX_EMPTY_SLICES + 1 {
                self.pending.clear();
            }
            let too_old = self.pending.partition_point(|(earlier, _)| earlier + MAX_WINDOW_SLICES <= slice);
            self.pending.drain(..too_old);
        }
        self.pending.push_back((slice, latency_ns));
    }

    /// The percentile's label and its value in each slice.
    pub fn finish(mut self) -> (&'static str, Vec<u64>) {
        self.close_window();
        (self.percentile.label, self.values_ns)
    }

    /// If the pending deliveries are enough, stores the nearest-rank percentile of the fewest latest slices that are.
    fn close_window(&mut self) {
        let per_100_000 = self.percentile.per_100_000;
        let is_enough = |samples: usize| allowed(samples as u64, per_100_000);
        if !is_enough(self.pending.len()) {
            return;
        }
        let mut window = self.pending.make_contiguous();
        loop {
            let in_first_slice = window.partition_point(|(slice, _)| *slice == window[0].0);
            if !is_enough(window.len() - in_first_slice) {
                break;
            }
            window = &mut window[in_first_slice..];
        }
        let (first_slice, _) = window[0];
        let (last_slice, _) = window[window.len() - 1];
        let rank = nearest_rank(window.len() as u64, per_100_000) as usize;
        let (_, (_, value_ns), _) =
            window.select_nth_unstable_by_key(rank - 1, |(_, latency_ns)| *latency_ns);
        self.values_ns.resize(last_slice + 1, 0);
        self.values_ns[first_slice..].fill(*value_ns);
        self.pending.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::latency::LADDER;
    use proptest::prelude::*;
    use std::ops::RangeInclusive;

    /// The median over time of the latencies in each slice. A median needs 20 samples.
    fn medians(latencies_by_slice: &[(usize, RangeInclusive<u64>)]) -> Vec<u64> {
        let mut series = PercentileSeries::new(LADDER[0]);
        for (slice, latencies) in latencies_by_slice {
            latencies.clone().rev().for_each(|latency| series.record(*slice, latency));
        }
        series.finish().1
    }

    #[test]
    fn a_window_is_the_shortest_with_ten_samples_above_the_percentile() {
        assert!(medians(&[(0, 1..=19)]).is_empty());
        assert_eq!(medians(&[(0, 1..=10), (1, 901..=910), (3, 101..=130)]), [10, 10, 0, 115]);
        // A burst has enough samples of its own, so its median does not cover the quiet slices around it.
        assert_eq!(medians(&[(0, 1..=4), (1, 901..=920), (2, 1..=4)]), [0, 910]);
    }

    #[test]
    fn sparse_deliveries_have_no_percentile() {
        assert!(medians(&[(0, 1..=10), (6, 1..=10)]).is_empty());
        assert!(medians(&Vec::from_iter((0..100).map(|index| (2 * index, 1..=1)))).is_empty());
    }

    proptest! {
        /// Each item is the distance to the previous busy slice, and the latencies of this one.
        #[test]
        fn no_percentile_exceeds_the_maximum_of_its_interval(
            busy_slices in prop::collection::vec((1..8_usize, prop::collection::vec(1..1_000_000_u64, 1..40)), 1..60),
            rank in 0..3_usize,
        ) {
            let mut series = PercentileSeries::new(LADDER[rank]);
            let mut maxima = Vec::new();
            for (distance, latencies) in busy_slices {
                maxima.resize(maxima.len() + distance - 1, 0);
                latencies.iter().for_each(|latency| series.record(maxima.len(), *latency));
                maxima.extend(latencies.iter().max());
            }
            let mut first_slice = 0;
            for step in series.finish().1.chunk_by(|value, next| value == next) {
                let interval = &maxima[first_slice..first_slice + step.len()];
                prop_assert!(step[0] <= *interval.iter().max().unwrap());
                prop_assert!(step[0] == 0 || step.len() <= MAX_WINDOW_SLICES);
                first_slice += step.len();
            }
        }
    }
}
