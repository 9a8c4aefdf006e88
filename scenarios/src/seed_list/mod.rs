//! Lists the seeds and scenarios that a nightly run executes.
//!
//! The list starts with one seed of every scenario. After that, each scenario runs its share. `selection`
//! chooses the scenarios, `shares` computes their shares, and `shard` divides the list between machines.

pub mod backlog;
mod selection;
mod shard;
mod shares;

pub use selection::select;
pub use shard::{Shard, parse_shard};
pub use shares::{weighted_by_failures, weighted_by_history};

use crate::input::small_limits;
use crate::input::targets::{self, Target};
use crate::process::registration::REGISTERED;
use crate::runner::campaign::series;
use crate::runner::last_good_night::LastGoodNight;
use crate::seed_list::backlog::Backlog;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;

/// Everything that determines the runs of a nightly run. Each shard derives the same list of runs from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightlySpec {
    /// The first seed, which every scenario runs.
    pub first_seed: u64,
    /// The number of seeds, or `None` if only time limits them.
    pub seeds: Option<u64>,
    /// Each scenario, and its number of seeds per thousand. Under a time limit, its weight in sharing the time.
    pub shares: Vec<(String, u64)>,
    /// The injected bugs that are enabled in every run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bugs: Vec<String>,
    /// The commit under test, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// What the last run in the history had no time for.
    #[serde(default, skip_serializing_if = "Backlog::is_empty")]
    pub backlog: Backlog,
    /// The turn at which the case sweeps of the history have stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sweep_turn: Option<u64>,
    /// One seed in this many keeps Ed25519, in the built-in scenarios that use it. Every seed does if this is
    /// absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ed25519_one_in: Option<NonZeroU64>,
    /// One seed in this many shrinks limits of the engine, in the built-in scenarios. None does if this is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub small_limits_one_in: Option<NonZeroU64>,
    /// One seed in this many checks `recovery/rest`. None does if this is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rest_one_in: Option<NonZeroU64>,
    /// `None` without a history that records the scenarios of a run that passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_good_night: Option<LastGoodNight>,
    /// The names of the failures that count as known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<String>,
}

/// The default of [`NightlySpec::ed25519_one_in`]. Signing takes up to 60 % of a run, so the other seeds
/// replace signatures with a cheaper keyed hash, which gives the same verdicts.
pub const ED25519_ONE_IN: NonZeroU64 = NonZeroU64::new(8).expect("it is not zero");

/// The default of [`NightlySpec::small_limits_one_in`].
pub const SMALL_LIMITS_ONE_IN: NonZeroU64 = NonZeroU64::new(4).expect("it is not zero");

/// The default of [`NightlySpec::rest_one_in`].
pub const REST_ONE_IN: NonZeroU64 = NonZeroU64::new(8).expect("it is not zero");

/// The number of seeds reserved for each day, which is more than any nightly run uses.
pub const SEEDS_PER_DAY: u64 = 100_000_000;

/// The first seed reserved for the UTC day that contains this Unix time.
pub const fn first_seed_of_day(time_s: u64) -> u64 {
    const SECONDS_PER_DAY: u64 = 86_400;
    (time_s / SECONDS_PER_DAY).saturating_mul(SEEDS_PER_DAY)
}

impl NightlySpec {
    /// Resolves the scenarios, with swarm testing enabled.
    ///
    /// # Errors
    /// If this command does not know one of them.
    pub fn targets(&self) -> Result<Vec<Target>, String> {
        let found = self.shares.iter().map(|(name, _)| targets::find(name, &[]));
        let mut targets = found.collect::<Result<Vec<_>, _>>()?.concat();
        for target in &mut targets {
            target.rest_one_in = self.rest_one_in;
            target.check_requirements(&[]);
            if !target.requirements.of_each_seed.is_empty() {
                target.first_plain_seed = Some(self.first_seed);
            }
        }
        // Only unmodified built-in scenarios are changed. A user's scenario or program runs with the signatures
        // and the limits that it asks for.
        let is_third_party = REGISTERED.get().is_some();
        if !is_third_party {
            for target in targets.iter_mut().filter(|target| target.pristine) {
                target.ed25519_one_in = self.ed25519_one_in;
                target.small_limit_seeds = self
                    .small_limits_one_in
                    .map(|one_in| small_limits::Seeds { one_in, first: self.first_seed });
            }
        }
        targets::with_swarm(targets, true)
    }

    /// The seeds of one scenario and shard that follow the first, under a time limit.
    pub fn later_seeds(&self, scenario: usize, shard: Shard) -> impl Iterator<Item = u64> + Send + use<> {
        let seeds = (self.first_seed..=u64::MAX).enumerate().skip(1);
        seeds.filter(move |(index, _)| shard.contains_index(scenario + index)).map(|(_, seed)| seed)
    }

    /// The runs of one shard, each as a seed and the index of a scenario in `shares`.
    pub fn runs(&self, shard: Shard) -> impl Iterator<Item = (u64, usize)> + Send + use<> {
        let shares: Vec<u64> = self.shares.iter().map(|(_, share)| *share).collect();
        let first = self.first_seed;
        let last = self.seeds.map_or(u64::MAX, |seeds| first.saturating_add(seeds.saturating_sub(1)));
        let first_runs = (0..shares.len()).map(move |scenario| (first, scenario));
        let later_runs = (first..=last).skip(1).flat_map(move |seed| series::runs_of_seed(&shares, seed));
        first_runs
            .chain(later_runs)
            .enumerate()
            .filter(move |(index, _)| shard.contains_index(*index))
            .map(|(_, run)| run)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::arguments::parse_setting;

    const ONLY_SHARD: Shard = Shard { number: 1, count: 1 };

    /// Starts at seed 5. Scenario 0 runs every seed, scenario 1 a tenth, and scenario 2 nearly all.
    fn spec(seeds: Option<u64>) -> NightlySpec {
        let shares = [("a", 1_000), ("b", 100), ("c", 999)];
        let shares = shares.map(|(name, share)| (name.to_owned(), share)).into();
        NightlySpec {
            first_seed: 5,
            seeds,
            shares,
            bugs: Vec::new(),
            commit: None,
            backlog: Backlog::default(),
            sweep_turn: None,
            ed25519_one_in: Some(ED25519_ONE_IN),
            small_limits_one_in: Some(SMALL_LIMITS_ONE_IN),
            rest_one_in: None,
            last_good_night: None,
            accepted: Vec::new(),
        }
    }

    fn target_of(name: &str, spec: NightlySpec) -> Target {
        NightlySpec { shares: vec![(name.to_owned(), 1_000)], ..spec }.targets().unwrap().remove(0)
    }

    #[test]
    fn the_settings_of_a_seed_give_its_plan() {
        for name in ["chunked-transfers", "journal-crashes", "registry-full", "retry-storm"] {
            let small_limits_one_in = NonZeroU64::new(2);
            let nightly = target_of(name, NightlySpec { small_limits_one_in, ..spec(None) });
            for seed in 0..8 {
                let settings = nightly.settings_of_seed(seed);
                let parsed = Vec::from_iter(settings.iter().map(|text| parse_setting(text).unwrap()));
                let repeated = targets::with_swarm(targets::find(name, &parsed).unwrap(), true).unwrap();
                assert!(nightly.plan(seed, &[]) == repeated[0].plan(seed, &[]), "{name} {seed} {settings:?}");
            }
        }
    }

    #[test]
    fn most_seeds_of_a_built_in_scenario_use_the_keyed_hash_and_some_have_small_limits() {
        let nightly = target_of("chunked-transfers", spec(None));
        let seeds_with = |prefix: &str| {
            let has_setting =
                |seed: &u64| nightly.settings_of_seed(*seed).iter().any(|text| text.starts_with(prefix));
            (0..800).filter(has_setting).count()
        };
        assert!((670..730).contains(&seeds_with("crypto=keyed-hash")));
        assert!((160..240).contains(&seeds_with("config.")));
        assert!((5..40).contains(&seeds_with("config.lane_window=2")));
    }

    #[test]
    fn the_first_seed_keeps_its_limits() {
        let nightly = target_of(
            "chunked-transfers",
            NightlySpec { small_limits_one_in: NonZeroU64::new(1), ..spec(None) },
        );
        assert!(nightly.small_limits(5).is_empty() && !nightly.small_limits(6).is_empty());
    }

    #[test]
    fn no_seed_is_changed_in_a_scenario_file_or_under_an_older_list() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/catalogue/crash-mid-batch.toml");
        let older = NightlySpec { ed25519_one_in: None, small_limits_one_in: None, ..spec(None) };
        for target in [target_of(file, spec(None)), target_of("crash-mid-batch", older)] {
            assert!((0..32).all(|seed| target.settings_of_seed(seed).is_empty()), "{}", target.argument);
        }
    }

    #[test]
    fn a_run_starts_with_every_scenario_and_its_shards_partition_it() {
        let whole: Vec<_> = spec(Some(40)).runs(ONLY_SHARD).collect();
        // Each run is a seed and a scenario, and the seeds are 5 to 44. Every scenario runs seed 5. After
        // that, scenarios 0 and 2 run all of these seeds, and scenario 1 runs only 9, 19, 29 and 39.
        assert_eq!(whole[..6], [(5, 0), (5, 1), (5, 2), (6, 0), (6, 2), (7, 0)]);
        assert_eq!(whole.iter().filter(|(_, scenario)| *scenario == 0).count(), 40);
        assert_eq!(whole.iter().filter(|(_, scenario)| *scenario == 1).count(), 5);
        for count in 1..=5 {
            let shards = (1..=count).flat_map(|number| spec(Some(40)).runs(Shard { number, count }));
            let mut shards: Vec<_> = shards.collect();
            shards.sort_unstable();
            let mut sorted = whole.clone();
            sorted.sort_unstable();
            assert_eq!(shards, sorted, "{count} shards");
        }
        let later_seeds =
            |number| Vec::from_iter(spec(None).later_seeds(1, Shard { number, count: 2 }).take(2));
        assert_eq!([1, 2].map(later_seeds), [[6, 8], [7, 9]]);
    }
}
