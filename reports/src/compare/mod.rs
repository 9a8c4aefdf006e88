//! Compares the results of two versions. Simulated metrics are exact, so every difference is reported.
//!
//! A comparison has two sides, `before` and `after`, and each is a list of [`Measured`] scenarios.
//! [`compare`] pairs the scenarios by name, and collects the thresholds that `after` exceeds in any of them.

pub mod align;
mod brief;
mod flows;
mod measured;
mod metric_key;
mod noise;
mod outdated;
mod render;
mod rescued;
mod scenario;
mod settings;
pub mod side;
mod stored_keys;
mod summary_format_1;
pub mod thresholds;
mod trend;

pub(crate) use flows::FLOW_COLUMNS;
pub(crate) use measured::fields_of;
pub use measured::{CompareError, Measured, measured};
pub use scenario::ScenarioPair;
pub use side::Side;
pub(crate) use thresholds::{COSTS, Cost};

use crate::failure::{Exit, Failure};
use scenario::{LatencyPair, Pair};
use std::cmp::Reverse;
use thresholds::Slowdown;

const DIFFERENT_SEEDS_MESSAGE: &str = "cannot be compared: both sides must run the same seeds";

const TOO_FEW_SAMPLES_MESSAGE: &str =
    "cannot be compared: too few messages arrived on both sides; run more seeds";

/// The differences between two sets of results.
#[derive(Clone, Debug)]
pub struct Comparison<'a> {
    /// The common scenarios, in the order of the second side.
    pub scenarios: Vec<ScenarioPair<'a>>,
    /// Scenarios on one side only. A baseline in `before` is left out if `after` did not run its scenario.
    unmatched_scenarios: Vec<&'a str>,
}

impl Measured {
    /// Only a baseline records the reason for its last update.
    pub(crate) fn is_baseline(&self) -> bool {
        self.reason.is_some()
    }
}

impl Comparison<'_> {
    /// The exceeded thresholds of all scenarios, the worst first, each with the name of its scenario.
    fn slowdowns_by_severity(&self) -> Vec<(&str, &Slowdown)> {
        let mut all = Vec::new();
        for pair in &self.scenarios {
            all.extend(pair.slowdowns.iter().map(|slowdown| (pair.scenario, slowdown)));
        }
        all.sort_by_key(|(_, slowdown)| Reverse(slowdown.severity));
        all
    }

    fn slowdowns(&self) -> Vec<&Failure> {
        self.slowdowns_by_severity().into_iter().map(|(_, slowdown)| &slowdown.failure).collect()
    }

    /// The latency with the largest relative rise, and the name of its scenario. Any percentile up to p99
    /// precedes the other rows of latency, which rest on few samples.
    fn largest_latency_rise(&self) -> Option<(&str, LatencyPair<'_>)> {
        let rises =
            self.scenarios.iter().flat_map(|pair| pair.latency_rises().map(|rise| (pair.scenario, rise)));
        rises.max_by_key(|(_, rise)| (rise.is_up_to_p99(), rise.ratio_in_millionths()))
    }

    /// Whether the comparison shows anything: either some latency percentile can be compared, or no
    /// scenario needs one.
    fn has_enough_data(&self) -> bool {
        self.scenarios.iter().any(|pair| pair.highest_percentiles().next().is_some())
            || self
                .scenarios
                .iter()
                .all(|pair| pair.has_same_metrics() || pair.has_baseline_without_latency())
    }
}

/// Compares two sets of results. The failures are the thresholds that `after` exceeds, the worst first,
/// followed by those that cannot be checked.
pub fn compare<'a>(before: &'a [Measured], after: &'a [Measured]) -> (Comparison<'a>, Vec<Failure>) {
    let contains =
        |side: &[Measured], wanted: &Measured| side.iter().any(|other| other.scenario == wanted.scenario);
    let only_after = after.iter().filter(|scenario| !contains(before, scenario));
    let only_before = before.iter().filter(|scenario| !scenario.is_baseline() && !contains(after, scenario));
    let unmatched_scenarios =
        only_after.chain(only_before).map(|measured| measured.scenario.as_str()).collect();

    let mut scenarios = Vec::new();
    let mut failures = Vec::new();
    for newer in after {
        if let Some(older) = before.iter().find(|older| older.scenario == newer.scenario) {
            let pair = ScenarioPair::new(older, newer);
            failures.extend(pair.unchecked_thresholds(newer));
            failures.extend(pair.outdated_baseline());
            scenarios.push(pair);
        }
    }
    let comparison = Comparison { scenarios, unmatched_scenarios };
    // Slowdowns go before the thresholds that could not be checked.
    failures.splice(0..0, comparison.slowdowns().into_iter().cloned());
    if failures.is_empty() && !comparison.has_enough_data() {
        let has_different_seeds = comparison.scenarios.iter().all(|pair| !pair.has_same_seeds);
        let description = if has_different_seeds { DIFFERENT_SEEDS_MESSAGE } else { TOO_FEW_SAMPLES_MESSAGE };
        failures.push(Failure::new(Exit::NothingChecked, "latency", description));
    }
    (comparison, failures)
}
