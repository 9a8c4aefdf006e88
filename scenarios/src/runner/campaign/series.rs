//! Decides which targets run which seeds of a series, a range of consecutive seeds.
//!
//! A target's *share* is the number of seeds that it runs out of every 1,000. They are spread evenly: a share
//! of 100 selects seeds 9, 19, 29 and so on. The selection depends only on the seed, so a series can be
//! split.
//!
//! A target whose share selects no seed of the series runs the first one anyway. A time-limited series may
//! end after its first seed, so every target runs that seed.

/// The denominator of a share.
const PER_THOUSAND: u128 = 1_000;

/// A range of seeds to run.
#[derive(Clone, Copy, Debug)]
pub struct Seeds {
    pub first: u64,
    /// The number of seeds, or `None` if only time limits them.
    pub count: Option<u64>,
}

impl Seeds {
    /// The seed and target index of each run. `shares` are in thousandths, and none is 0.
    pub fn runs(self, shares: Vec<u64>) -> impl Iterator<Item = (u64, usize)> {
        let first = self.first;
        let last = self.count.map_or(u64::MAX, |count| first.saturating_add(count.saturating_sub(1)));
        // A time-limited series can rely only on its first seed.
        let certain_seeds = self.count.unwrap_or(1);
        let gets_no_seed = |target: &usize| selected_count(shares[*target], first, certain_seeds) == 0;
        let unselected_targets: Vec<usize> = (0..shares.len()).filter(gets_no_seed).collect();
        let extra_runs = unselected_targets.into_iter().map(move |target| (first, target));
        let first_seed_runs = runs_of_seed(&shares, first).into_iter().chain(extra_runs);
        let later_runs = (first..=last).skip(1).flat_map(move |seed| runs_of_seed(&shares, seed));
        first_seed_runs.chain(later_runs)
    }

    /// The number of runs, unless only time limits them.
    pub fn run_count(self, shares: &[u64]) -> Option<u64> {
        let count = self.count?;
        Some(shares.iter().map(|share| selected_count(*share, self.first, count).max(1)).sum())
    }
}

/// The runs of one seed: one for each target whose share selects it.
pub fn runs_of_seed(shares: &[u64], seed: u64) -> Vec<(u64, usize)> {
    let is_selected = |target: &usize| selected_count(shares[*target], seed, 1) > 0;
    (0..shares.len()).filter(is_selected).map(|target| (seed, target)).collect()
}

/// How many of the `count` seeds from `first` on a share selects.
fn selected_count(share: u64, first: u64, count: u64) -> u64 {
    // The number of selected seeds below `seed` is `seed * share / 1000`, rounded down. Whole thousands
    // and the remainder are multiplied separately, which keeps the products small.
    let selected_below = |seed: u128| {
        seed / PER_THOUSAND * u128::from(share) + seed % PER_THOUSAND * u128::from(share) / PER_THOUSAND
    };
    let first = u128::from(first);
    u64::try_from(selected_below(first + u128::from(count)) - selected_below(first)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seeds(first: u64, count: u64) -> Seeds {
        Seeds { first, count: Some(count) }
    }

    /// The seed and target of each run of `count` seeds from `first` on. Also checks `run_count`.
    fn runs(shares: &[u64], first: u64, count: u64) -> Vec<(u64, usize)> {
        let runs: Vec<_> = seeds(first, count).runs(shares.to_vec()).collect();
        assert_eq!(seeds(first, count).run_count(shares), Some(runs.len() as u64));
        runs
    }

    #[test]
    fn full_shares_run_every_target_for_each_seed() {
        let all = (0..3_000).flat_map(|seed| (0..3).map(move |target| (seed, target)));
        assert_eq!(runs(&[1_000; 3], 0, 3_000), all.collect::<Vec<_>>());
    }

    #[test]
    fn a_smaller_share_is_spread_evenly() {
        let runs = runs(&[1_000, 100], 0, 2_000);
        let second_target_seeds: Vec<u64> =
            runs.iter().filter(|(_, target)| *target == 1).map(|(seed, _)| *seed).collect();
        // A share of 100 selects every tenth seed: 9, 19, 29 and so on.
        assert_eq!(second_target_seeds, (0..200).map(|nth| nth * 10 + 9).collect::<Vec<_>>());
        assert_eq!(runs.iter().filter(|(_, target)| *target == 0).count(), 2_000);
        assert!(runs.is_sorted());
    }

    #[test]
    fn a_short_series_leaves_no_target_out() {
        // The share of target 1 selects none of these seeds, so it runs the first one.
        assert_eq!(runs(&[1_000, 100], 0, 1), [(0, 0), (0, 1)]);
        assert_eq!(runs(&[1_000, 100], 3, 2), [(3, 0), (3, 1), (4, 0)]);
        // Its share selects seed 9, so it needs no extra run.
        let expected = [(0..10).map(|seed| (seed, 0)).collect(), vec![(9, 1)]].concat();
        assert_eq!(runs(&[1_000, 100], 0, 10), expected);
    }

    #[test]
    fn consecutive_series_have_the_same_runs_as_one_long_series() {
        let shares = [1_000, 130, 999];
        let in_two_parts = [runs(&shares, 0, 17), runs(&shares, 17, 2_345)].concat();
        assert_eq!(in_two_parts, runs(&shares, 0, 17 + 2_345));
    }

    #[test]
    fn a_series_stops_at_the_largest_seed_and_an_unbounded_one_starts_with_every_target() {
        assert_eq!(runs(&[1_000, 1_000], u64::MAX, 1), [(u64::MAX, 0), (u64::MAX, 1)]);
        let endless = Seeds { first: 2, count: None }.runs(vec![1_000, 100]);
        // Each pair is a seed and a target. Target 1 runs seed 2 only because it is the first.
        assert_eq!(endless.take(4).collect::<Vec<_>>(), [(2, 0), (2, 1), (3, 0), (4, 0)]);
    }
}
