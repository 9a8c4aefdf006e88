//! How often each coverage point must be reached: as numbers for the check of a campaign, and as the labelled
//! details that `groundhog explain` prints.

use groundhog_core::words::counted;
use groundhog_sim::invariants::Point;
use groundhog_sim::protections;
use std::collections::BTreeMap;

/// A scenario's coverage points, each with its minimum count per 1,000 seeds.
pub fn coverage_due(scenario: &str) -> BTreeMap<String, u64> {
    let coverage = groundhog_core::protections::coverage().into_iter();
    let coverage = coverage.filter(|point| point.scenarios.contains(&scenario));
    coverage.map(|point| (point.id.to_owned(), point.per_thousand_seeds)).collect()
}

/// A coverage point's minimum count per 1,000 seeds under swarm testing, if it has a separate one.
pub fn swarm_minimum(point: &str) -> Option<u64> {
    let mut targets = protections::all().iter().flat_map(|protection| protection.swarm_coverage_targets());
    targets.find(|(id, _)| *id == point).map(|(_, target)| *target)
}

/// How often a coverage point must be reached, and in which scenarios.
pub(super) fn coverage_details(point: &Point) -> Vec<(&'static str, String)> {
    let times = counted(point.per_thousand_seeds, "time");
    let mut details = vec![("due", format!("{times} in 1,000 seeds of {}", point.scenarios.join(", ")))];
    if let Some(times) = swarm_minimum(point.id) {
        details.push(("with --swarm", counted(times, "time")));
    }
    details
}

/// One detail for each coverage point that a scenario must reach.
pub(super) fn scenario_coverage(scenario: &str) -> Vec<(&'static str, String)> {
    let point = |(id, times)| ("point", format!("{id} ({} in 1,000 seeds)", counted(times, "time")));
    coverage_due(scenario).into_iter().map(point).collect()
}
