//! Divides the time of a nightly run between its scenarios.
//!
//! Shares are lowered for expensive scenarios, and raised for those that failed recently. Cost is measured in
//! events.
//!
//! With a history, a share follows from the scenario's *weight*: its seeds per million events, multiplied by
//! `FAILURE_WEIGHT` if it failed recently. A cheap scenario therefore has a high weight.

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
    let recent = &nights[nights.len().saturating_sub(RECENT_RUNS)..];
    let weight = |name: &str| recent_weight(name, recent);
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

/// A scenario's seeds per million events in the `recent` runs, times `FAILURE_WEIGHT` if a seed failed.
/// Returns `None` if those runs have no events of the scenario.
fn recent_weight(name: &str, recent: &[history::NightlyRun]) -> Option<u64> {
    let recent_results = || recent.iter().filter_map(|night| night.scenarios.get(name));
    let seeds = recent_results().map(|results| results.seeds).fold(0, u64::saturating_add);
    let events = recent_results().map(|results| results.events).fold(0, u64::saturating_add);
    let factor = if recent_results().any(|results| results.failed > 0) { FAILURE_WEIGHT } else { 1 };
    (events > 0).then(|| (seeds.saturating_mul(factor * 1_000_000) / events).max(1))
}

/// Lowers the share of each scenario whose seeds have more events than the median, so that all get similar
/// amounts of time. `events_per_seed` has one entry for each share, which is `None` if the cost is unknown.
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
    fn expensive_scenarios_take_fewer_seeds_before_there_is_a_history() {
        let shares = [100, 1_000, 1_000, 1_000, 1_000, 70].map(|share| (String::new(), share));
        // The events per seed of the same six scenarios. The cost of the last is unknown.
        let events = [Some(1), Some(5), Some(10), Some(40), Some(1_000_000), None];
        let shares: Vec<u64> =
            weighted_by_cost(shares.into(), &events).into_iter().map(|(_, share)| share).collect();
        // The median is 10 events per seed, so 40 events give a quarter of the seeds. No share is raised.
        assert_eq!(shares, [100, 1_000, 1_000, 250, MIN_SHARE, 70]);
    }
}
