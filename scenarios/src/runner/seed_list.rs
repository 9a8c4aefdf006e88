//! Decides which seeds of which scenarios a nightly run executes, and divides them into shards.
//!
//! The list starts with one seed of every scenario. After that, each scenario runs its *share*: a number of
//! seeds out of every 1,000. Shares are lowered for expensive scenarios and raised for those that failed
//! recently. A shard takes every N-th run of the list, so machines need no coordination.
//!
//! A `Target` is a scenario or a fixed plan, and its `argument` is the name or path that selected it.

use crate::runner::backlog::Backlog;
use crate::runner::campaign::series;
use crate::support::catalogue::CATALOGUE;
use crate::support::invocation::command;
use crate::support::registration::REGISTERED;
use crate::support::target::{self, Target, error_with_path};
use groundhog_reports::history;
use groundhog_reports::input::has_extension;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;
use std::path::Path;

/// Determines the runs, identically on every machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightlySpec {
    /// The first seed, which every scenario runs.
    pub first_seed: u64,
    /// The number of seeds, or `None` if only time limits them.
    pub seeds: Option<u64>,
    /// Each scenario, and its number of seeds per thousand.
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
    /// One seed in this many keeps Ed25519, in the built-in scenarios that use it. Every seed does if this is
    /// absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ed25519_one_in: Option<NonZeroU64>,
}

/// The default of [`NightlySpec::ed25519_one_in`]. Signing takes up to 60 % of a run, so the other seeds
/// replace signatures with a cheaper keyed hash, which gives the same verdicts.
pub const ED25519_ONE_IN: NonZeroU64 = NonZeroU64::new(8).expect("it is not zero");

/// The number of seeds reserved for each day, which is more than any nightly run uses.
pub const SEEDS_PER_DAY: u64 = 100_000_000;

/// The first seed reserved for the UTC day that contains this Unix time.
pub const fn first_seed_of_day(time_s: u64) -> u64 {
    const SECONDS_PER_DAY: u64 = 86_400;
    (time_s / SECONDS_PER_DAY).saturating_mul(SEEDS_PER_DAY)
}

/// The number of recent runs that affect the weights.
const RECENT_RUNS: usize = 7;

/// The weight of a scenario that failed recently.
const FAILURE_WEIGHT: u64 = 4;

/// The minimum share of a scenario, per thousand seeds.
const MIN_SHARE: u64 = 10;

/// Adjusts the shares so that scenarios get similar numbers of events, and recently failing ones get more.
pub fn weighted_by_history(
    mut shares: Vec<(String, u64)>,
    nights: &[history::NightlyRun],
) -> Vec<(String, u64)> {
    let recent = &nights[nights.len().saturating_sub(RECENT_RUNS)..];
    // Seeds per million events, times `FAILURE_WEIGHT` if one failed. `None` if it has no recent results.
    let weight = |name: &str| {
        let recent_results = || recent.iter().filter_map(|night| night.scenarios.get(name));
        let seeds = recent_results().map(|results| results.seeds).fold(0, u64::saturating_add);
        let events = recent_results().map(|results| results.events).fold(0, u64::saturating_add);
        let factor = if recent_results().any(|results| results.failed > 0) { FAILURE_WEIGHT } else { 1 };
        (events > 0).then(|| (seeds.saturating_mul(factor * 1_000_000) / events).max(1))
    };
    let mut weights: Vec<u64> = shares.iter().filter_map(|(name, _)| weight(name)).collect();
    weights.sort_unstable();
    let median = weights.get(weights.len() / 2).copied().unwrap_or(1);
    // A scenario with at least the median weight runs every seed, and the others proportionally fewer.
    for (name, share) in &mut shares {
        if let Some(weight) = weight(name) {
            *share = (weight.saturating_mul(1_000) / median).clamp(MIN_SHARE, 1_000);
        }
    }
    shares
}

/// Lowers the share of each scenario whose seeds have more events than the median, so that all get similar
/// amounts of time.
pub fn weighted_by_cost(
    mut shares: Vec<(String, u64)>,
    events_per_seed: &[Option<u64>],
) -> Vec<(String, u64)> {
    let mut known_costs: Vec<u64> = events_per_seed.iter().flatten().copied().collect();
    known_costs.sort_unstable();
    let Some(median) = known_costs.get(known_costs.len() / 2) else { return shares };
    for ((_, share), events) in shares.iter_mut().zip(events_per_seed) {
        // At this share, 1,000 seeds have as many events as those of the median scenario.
        if let Some(fair_share) = events.and_then(|events| median.saturating_mul(1_000).checked_div(events)) {
            *share = fair_share.max(MIN_SHARE).min(*share);
        }
    }
    shares
}

/// Resolves catalogue names, scenario files and folders of them. No name selects the whole catalogue.
pub fn select(names: &[String]) -> Result<Vec<Target>, String> {
    if names.is_empty() {
        return target::find("all", &[]);
    }
    let mut targets: Vec<Target> = Vec::new();
    for name in names.iter().map(|name| expand_folder(name)).collect::<Result<Vec<_>, _>>()?.concat() {
        for target in target::find(&name, &[])? {
            if target.as_scenario().is_none() {
                let run = command(["run", &name]);
                return Err(format!("{name} is a fixed plan, but this command needs scenarios; use `{run}`"));
            }
            match targets.iter().find(|existing| existing.scenario_name() == target.scenario_name()) {
                None => targets.push(target),
                Some(existing) if existing.argument == target.argument => {}
                Some(existing) => {
                    let both = format!("{} and {}", existing.argument, target.argument);
                    return Err(format!("{both} have the same name, {}; rename one", target.scenario_name()));
                }
            }
        }
    }
    // Shards must agree on the order, whichever order their arguments have.
    targets.sort_by_cached_key(|target| {
        let index = CATALOGUE.iter().position(|entry| entry.name == target.argument);
        (index.unwrap_or(usize::MAX), target.argument.clone())
    });
    Ok(targets)
}

/// The scenario files in a folder, or else the name itself.
fn expand_folder(name: &str) -> Result<Vec<String>, String> {
    let folder = Path::new(name);
    if name == "all" || CATALOGUE.iter().any(|entry| entry.name == name) || !folder.is_dir() {
        return Ok(vec![name.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(error_with_path(folder))? {
        let path = entry.map_err(error_with_path(folder))?.path();
        if has_extension(&path, "toml") {
            files.push(path.display().to_string());
        }
    }
    if files.is_empty() {
        return Err(format!("{name} contains no scenario file (.toml)"));
    }
    files.sort();
    Ok(files)
}

impl NightlySpec {
    /// Resolves the scenarios, with swarm testing enabled.
    ///
    /// # Errors
    /// If this command does not know one of them.
    pub fn targets(&self) -> Result<Vec<Target>, String> {
        let found = self.shares.iter().map(|(name, _)| target::find(name, &[]));
        let mut targets = found.collect::<Result<Vec<_>, _>>()?.concat();
        // Only unmodified (`pristine`) built-in scenarios switch to the keyed hash. A user's scenario or
        // program runs with the signatures that it asks for.
        let is_third_party = REGISTERED.get().is_some();
        if !is_third_party {
            for target in targets.iter_mut().filter(|target| target.pristine) {
                target.ed25519_one_in = self.ed25519_one_in;
            }
        }
        let swarm = true;
        target::with_swarm(targets, swarm)
    }

    /// The runs of one shard, each as a seed and a scenario index.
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

/// Selects every N-th item of a nightly run's work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The shard number, from 1.
    pub number: u32,
    /// The number of shards.
    pub count: u32,
}

impl Shard {
    /// Whether the item at this index, from 0, belongs to this shard.
    pub const fn contains_index(self, index: usize) -> bool {
        index % self.count as usize == self.number as usize - 1
    }

    /// The items of a list that belong to this shard.
    pub fn select<T: Clone>(self, all: &[T]) -> Vec<T> {
        all.iter()
            .enumerate()
            .filter(|(index, _)| self.contains_index(*index))
            .map(|(_, item)| item.clone())
            .collect()
    }
}

/// Parses `K/N`, `auto` or `auto/N`. For `auto`, the shard comes from the scheduler's variables in
/// `environment`.
pub fn parse_shard(text: &str, environment: impl Fn(&str) -> Option<String>) -> Result<Shard, String> {
    let (number_text, count_text) = match text.split_once('/') {
        Some((number, count)) => (number, Some(count)),
        None => (text, None),
    };
    let given_count: Option<u32> = count_text.and_then(|count| count.parse().ok());
    let (number, count) = if number_text == "auto" {
        let variable = |name: &str| environment(name)?.parse::<u32>().ok();
        let (number, scheduler_count) = shard_from_scheduler(variable, given_count)?;
        (Some(number), if count_text.is_some() { given_count } else { scheduler_count })
    } else {
        (number_text.parse().ok(), given_count)
    };
    match (number, count) {
        (Some(number), Some(count)) if (1..=count).contains(&number) => Ok(Shard { number, count }),
        (Some(number), None) if text == "auto" => Err(format!(
            "this is shard {number}, but the shard count is unknown; pass auto/N, such as auto/4"
        )),
        _ => Err("expected K/N with K from 1 to N, such as 2/4".to_owned()),
    }
}

/// Reads the shard number, from 1, and the number of shards from the variables of Kubernetes, Slurm or
/// GitLab. `given_count` is the N of `auto/N`.
fn shard_from_scheduler(
    variable: impl Fn(&str) -> Option<u32>,
    given_count: Option<u32>,
) -> Result<(u32, Option<u32>), String> {
    // A Kubernetes Indexed Job counts from 0, and does not provide the number of shards.
    if let Some(number) = variable("JOB_COMPLETION_INDEX").and_then(|index| index.checked_add(1)) {
        return Ok((number, None));
    }
    if is_partial_array(&variable, given_count) {
        let cause = "this Slurm array holds only some of the shards, so `auto` cannot number them";
        return Err(format!("{cause}: pass K/N, such as $SLURM_ARRAY_TASK_ID/4"));
    }
    let slurm = || {
        let index = variable("SLURM_ARRAY_TASK_ID")?.checked_sub(variable("SLURM_ARRAY_TASK_MIN")?)?;
        Some((index.checked_add(1)?, variable("SLURM_ARRAY_TASK_COUNT")))
    };
    let gitlab = || {
        let number = variable("CI_NODE_INDEX").filter(|number| *number > 0)?;
        Some((number, variable("CI_NODE_TOTAL")))
    };
    let names = "JOB_COMPLETION_INDEX, SLURM_ARRAY_TASK_ID, CI_NODE_INDEX";
    slurm().or_else(gitlab).ok_or_else(|| format!("none of {names} is set; pass K/N, such as 2/4"))
}

/// Whether Slurm reruns selected tasks, as with `sbatch --array=3`. Its variables then describe the
/// selection, not the original array.
fn is_partial_array(variable: impl Fn(&str) -> Option<u32>, shards: Option<u32>) -> bool {
    let Some(min) = variable("SLURM_ARRAY_TASK_MIN") else { return false };
    let Some(count) = variable("SLURM_ARRAY_TASK_COUNT") else { return false };
    let has_gaps = variable("SLURM_ARRAY_TASK_MAX").is_some_and(|max| max.saturating_sub(min) >= count);
    let has_too_few = shards.map_or(count == 1, |shards| count < shards);
    // Slurm does not report the original array, so this is a guess. A complete array usually starts at 0 or
    // 1. If an array starts later and also has too few tasks, it is assumed to be a rerun of some tasks.
    has_gaps || (has_too_few && min > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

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
            ed25519_one_in: Some(ED25519_ONE_IN),
        }
    }

    #[test]
    fn most_seeds_of_a_built_in_scenario_replace_ed25519_with_the_keyed_hash() {
        let spec = NightlySpec { shares: vec![("crash-mid-batch".to_owned(), 1_000)], ..spec(None) };
        let nightly = spec.targets().unwrap().remove(0);
        let target_with = |setting| {
            let found = target::find("crash-mid-batch", &[target::parse_setting(setting).unwrap()]).unwrap();
            target::with_swarm(found, true).unwrap().remove(0)
        };
        let hashed = target_with("crypto=keyed-hash");
        let signed = target_with("crypto=ed25519");
        // Each nightly plan must be the one that `--set crypto=...` gives, so that a user can reproduce it.
        for seed in 0..16 {
            let expected = if nightly.replaces_ed25519(seed) { &hashed } else { &signed };
            assert_eq!(nightly.plan(seed, &[]).to_json(), expected.plan(seed, &[]).to_json(), "seed {seed}");
        }
        let signed_seeds = (0..800).filter(|seed| !nightly.replaces_ed25519(*seed)).count();
        // One in eight of 800 seeds is about 100.
        assert!((70..130).contains(&signed_seeds), "{signed_seeds}");
    }

    #[test]
    fn every_seed_keeps_ed25519_in_a_scenario_file_or_if_ed25519_one_in_is_absent() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/catalogue/crash-mid-batch.toml");
        for (name, ed25519_one_in) in [(file, Some(ED25519_ONE_IN)), ("crash-mid-batch", None)] {
            let spec = NightlySpec { shares: vec![(name.to_owned(), 1_000)], ed25519_one_in, ..spec(None) };
            let target = spec.targets().unwrap().remove(0);
            assert!((0..16).all(|seed| !target.replaces_ed25519(seed)), "{name}");
        }
    }

    #[test]
    fn huge_counts_in_a_history_do_not_overflow() {
        let counts = history::ScenarioResults { seeds: u64::MAX, events: 1, failed: 1, ..Default::default() };
        let run = history::NightlyRun { scenarios: [("a".to_owned(), counts)].into(), ..Default::default() };
        let shares = weighted_by_history(vec![("a".to_owned(), 1_000)], &[run.clone(), run]);
        assert!((MIN_SHARE..=1_000).contains(&shares[0].1), "{shares:?}");
    }

    #[test]
    fn failing_scenarios_get_more_seeds_and_expensive_ones_fewer() {
        let results =
            |seeds, events, failed| history::ScenarioResults { seeds, events, failed, ..Default::default() };
        let scenarios = [
            ("cheap", results(10, 100, 0)),
            ("usual", results(10, 1_000, 0)),
            ("also", results(5, 500, 0)),
            ("expensive", results(1, 1_000, 0)),
            ("failing", results(1, 1_000, 1)),
            ("endless", results(1, 1_000_000, 0)),
        ];
        let scenarios = scenarios.map(|(name, totals)| (name.to_owned(), totals)).into();
        let nights = [history::NightlyRun { scenarios, ..Default::default() }];
        let names = ["cheap", "usual", "also", "expensive", "failing", "endless", "new"];
        // Each scenario starts with a share of 70.
        let shares = |nights| weighted_by_history(names.map(|name| (name.to_owned(), 70)).into(), nights);
        let weighted: Vec<u64> = shares(&nights).into_iter().map(|(_, share)| share).collect();
        // The median scenario has 100 events per seed. One with ten times as many gets a tenth of the seeds,
        // or four times that if it failed. One without a history keeps its share.
        assert_eq!(weighted, [1_000, 1_000, 1_000, 100, 400, MIN_SHARE, 70]);
        assert!(shares(&[]).iter().all(|(_, share)| *share == 70));
    }

    #[test]
    fn expensive_scenarios_take_fewer_seeds_before_there_is_a_history() {
        let shares = [100, 1_000, 1_000, 1_000, 1_000, 70].map(|share| (String::new(), share));
        // The events per seed of the same six scenarios. The cost of the last is unknown.
        let events = [Some(1), Some(5), Some(10), Some(40), Some(1_000_000), None];
        let shares: Vec<u64> =
            weighted_by_cost(shares.into(), &events).into_iter().map(|(_, share)| share).collect();
        // The median is 10 events per seed, so 40 events give a quarter of the seeds. No share is raised.
        assert_eq!(shares, [100, 1_000, 1_000, 250, MIN_SHARE, 70]);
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
        let endless: Vec<_> = spec(None).runs(ONLY_SHARD).take(whole.len()).collect();
        assert_eq!(endless, whole, "a time-limited run starts with the same seeds");
    }

    #[test]
    fn a_shard_is_given_explicitly_or_read_from_the_scheduler() {
        let slurm =
            [("SLURM_ARRAY_TASK_ID", "7"), ("SLURM_ARRAY_TASK_MIN", "5"), ("SLURM_ARRAY_TASK_COUNT", "4")];
        let kubernetes = [("JOB_COMPLETION_INDEX", "0")];
        let gitlab = [("CI_NODE_INDEX", "4"), ("CI_NODE_TOTAL", "4")];
        // Slurm runs only task 3 of an earlier array again.
        let rerun =
            [("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_MIN", "3"), ("SLURM_ARRAY_TASK_COUNT", "1")];
        // `expected` is the shard's number and the number of shards, or `None` for an error.
        for (text, environment, expected) in [
            ("2/4", &[][..], Some((2, 4))),
            ("auto", &slurm, Some((3, 4))),
            ("auto/3", &kubernetes, Some((1, 3))),
            ("auto", &gitlab, Some((4, 4))),
            ("auto", &kubernetes, None),
            ("auto", &[], None),
            ("auto", &rerun, None),
            ("auto/4", &rerun, None),
            ("3/4", &rerun, Some((3, 4))),
            ("0/4", &[], None),
            ("5/4", &[], None),
            ("2", &[], None),
            ("1/x", &[], None),
        ] {
            let variable = |name: &str| {
                environment
                    .iter()
                    .find(|(existing, _)| *existing == name)
                    .map(|(_, value)| (*value).to_owned())
            };
            let expected = expected.map(|(number, count)| Shard { number, count });
            assert_eq!(parse_shard(text, variable).ok(), expected, "{text} {environment:?}");
        }
    }

    #[test]
    fn fuzz_shards() {
        let samples = [
            "2/4",
            "auto/4 JOB_COMPLETION_INDEX=1",
            "auto CI_NODE_INDEX=1 CI_NODE_TOTAL=2",
            "auto SLURM_ARRAY_TASK_ID=1 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_COUNT=3",
        ];
        // Each sample is the value of the flag, followed by the variables of the environment.
        crate::support::fuzz::check_text(&samples, |text| {
            let (flag, variables) = text.split_once(' ').unwrap_or((text, ""));
            let variable = |name: &str| {
                variables
                    .split(' ')
                    .find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            };
            parse_shard(flag, variable)
                .inspect(|shard| assert!((1..=shard.count).contains(&shard.number)))
                .is_ok()
        });
    }
}
