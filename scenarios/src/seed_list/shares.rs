//! Adjusts the scenarios' shares of a nightly run to its history.
//!
//! Under a time limit, a share is one of the time, and depends only on recent failures. With a number of seeds, it
//! follows from the scenario's *weight*: its seeds per million events, multiplied by `FAILURE_WEIGHT` if it failed
//! recently. A cheap scenario therefore has a high weight.

use crate::input::targets::Target;
use groundhog_reports::history;

/// The number of recent runs that affect the weights.
const RECENT_RUNS: usize = 7;

/// The factor by which a recent failure raises the weight of a scenario.
const FAILURE_WEIGHT: u64 = 4;

/// The minimum share of a scenario, per thousand seeds.
const MIN_SHARE: u64 = 10;

/// Adjusts the shares so that scenarios get similar numbers of events, and recently failing ones get more.
pub fn weighted_by_history(
    mut shares: Vec<(String, u64)>,
    nights: &[history::NightlyRun],
) -> Vec<(String, u64)> {
    let weight = |name: &str| recent_weight(name, nights);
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

/// A scenario's seeds per million events in the recent runs, times `FAILURE_WEIGHT` if a seed failed.
/// Returns `None` if those runs have no events of the scenario.
fn recent_weight(name: &str, nights: &[history::NightlyRun]) -> Option<u64> {
    let seeds = recent_results(name, nights).map(|results| results.seeds).fold(0, u64::saturating_add);
    let events = recent_results(name, nights).map(|results| results.events).fold(0, u64::saturating_add);
    (events > 0).then(|| (seeds.saturating_mul(failure_factor(name, nights) * 1_000_000) / events).max(1))
}

fn recent_results<'h>(
    name: &'h str,
    nights: &'h [history::NightlyRun],
) -> impl Iterator<Item = &'h history::ScenarioResults> {
    nights.iter().rev().take(RECENT_RUNS).filter_map(move |night| night.scenarios.get(name))
}

fn failure_factor(name: &str, nights: &[history::NightlyRun]) -> u64 {
    if recent_results(name, nights).any(|results| results.failed > 0) { FAILURE_WEIGHT } else { 1 }
}

/// The shares of the time. The largest is 1,000.
pub fn weighted_by_failures(targets: &[Target], nights: &[history::NightlyRun]) -> Vec<(String, u64)> {
    let factor = |target: &Target| failure_factor(target.scenario_name(), nights);
    let largest = targets.iter().map(factor).max().unwrap_or(1);
    targets.iter().map(|target| (target.argument.clone(), 1_000 * factor(target) / largest)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn the_history_of_a_scenario_file_is_found_by_its_name() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/catalogue/retry-storm.toml");
        let targets = super::super::select(&["handler-rejects".to_owned(), file.to_owned()]).unwrap();
        let failed = history::ScenarioResults { failed: 1, ..Default::default() };
        let night = history::NightlyRun {
            scenarios: [("retry-storm".to_owned(), failed)].into(),
            ..Default::default()
        };
        let expected = [("handler-rejects".to_owned(), 250), (file.to_owned(), 1_000)];
        assert_eq!(weighted_by_failures(&targets, &[night]), expected);
    }
}
