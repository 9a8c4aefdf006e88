//! Measures the noise of new baselines, by repeating their seeds with other task orders and jitter.

use crate::input::targets::Target;
use crate::results::slowdowns::{FixedSeeds, Measurements};
use groundhog_reports::{Exit, Failure, Measured};

const MAX_REPETITIONS: u64 = 8;

/// A scenario with many events gets fewer repetitions, but at least one. Its many messages leave little noise.
const EVENTS_PER_SCENARIO: u64 = 2_500_000;

/// Adds its noise to each of `results`. `measure` runs the listed seeds of each target that it is given. Returns
/// a failure for each scenario that violates an invariant in a repetition.
pub fn record(
    results: &mut [Measured],
    targets: &[Target],
    measure: impl FnOnce(&[Target], &[FixedSeeds]) -> Measurements,
) -> Vec<Failure> {
    let mut repeated = Vec::new();
    let mut work = Vec::new();
    for result in &*results {
        let Some(target) = targets.iter().find(|target| target.scenario_name() == result.scenario) else {
            continue;
        };
        let affordable = EVENTS_PER_SCENARIO / result.events().unwrap_or(0).max(1);
        for repetition in 1..=affordable.clamp(1, MAX_REPETITIONS) {
            work.push((repeated.len(), result.fingerprints.keys().copied().collect()));
            repeated.push(Target { repetition, ..target.clone() });
        }
    }
    let Measurements { finished, violating, .. } = measure(&repeated, &work);
    let mut failures = Vec::new();
    for result in results {
        let scenario = result.scenario.clone();
        result.record_noise(&Vec::from_iter(finished.iter().filter(|run| run.scenario == scenario)));
        // No check repeats these runs, so they do not keep a baseline from being written.
        if violating.contains(&scenario) {
            let description = "violates an invariant with other jitter; run more of its seeds to get a case";
            failures.push(Failure::new(Exit::Incomplete, scenario, description));
        }
    }
    failures
}
