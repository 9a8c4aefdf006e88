//! Finds what differs between the seeds of a scenario, and applies `--seeds` and `--confirm-seeds`.

use super::experiment::{keyword_value, max_value};
use crate::input::samples::has_chance_per_message;
use crate::sizing::search::Phase;
use crate::sizing::sequential::{
    Goal, LARGE_RUN_MESSAGES, MAX_SEEDS_FOR_SMALL_SHARE, SeedRange, Variation, Workload,
};
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::{NETWORK, TRAFFIC};
use groundhog_core::plan::script::Role;
use groundhog_core::plan::series::Series;
use groundhog_core::plan::traffic::log::{Log, Resolution};
use groundhog_sim::plan::{Draw, Scenario};

/// Even gaps can differ by this much in a log of milliseconds.
const ROUNDING_US: u64 = 1_000;

/// The sources of differences between the seeds of a scenario, besides the jitter of links and disks.
#[derive(Clone, Copy, Debug)]
pub struct Randomness {
    /// Chance decides when single messages arrive, or what happens to them.
    pub per_message: bool,
    /// That is so even without the script.
    pub has_random_traffic: bool,
    /// The scenario has faults, bursts or a log whose timing differs between seeds.
    has_series: bool,
    is_log: bool,
    /// The load is a log of uneven arrivals. Every seed has its peaks, but later traffic has others.
    pub is_sample: bool,
    /// The scenario has faults, as opposed to only bursts and floods.
    pub has_faults: bool,
    /// Some seeds may be much worse than most: faults can coincide, or settings are sampled.
    has_outliers: bool,
}

impl Randomness {
    pub fn of(scenario: &Scenario, is_swarm: bool) -> Self {
        let series = Series::all(scenario);
        let script = &scenario.script;
        let has_scripted_fault = script.entries.iter().any(|entry| !matches!(entry.kind.role, Role::Action));
        let is_burst_or_flood =
            |path: &str| ["load.", "adversaries."].iter().any(|section| path.starts_with(section));
        let is_random = |flow: &Load<'_>| flow.is_poisson() || flow.value(&TRAFFIC.jitter_us) > 0.0;
        let resolution = scenario.log.as_ref().map(|log| log.resolution);
        let has_random_arrivals = match resolution {
            Some(resolution) => resolution == Resolution::Counts,
            None => Load::of(scenario).by_flow().iter().any(is_random),
        };
        let has_random_timing = has_random_arrivals || max_value(scenario, NETWORK.losses.path) > 0;
        let skews_random_clocks =
            || keyword_value(scenario, "clocks.target").is_some_and(|target| target == "any");
        let faults_can_coincide = || {
            series.len() + usize::from(!script.is_empty()) > 1
                || series.iter().any(|series| series.is_poisson() || series.is_anywhere())
        };
        let has_sampled_keys =
            || script.is_sampled() || scenario.draws.values().any(|draw| !matches!(draw, Draw::Fixed(_)));
        let has_random_traffic = has_random_timing || has_chance_per_message(scenario);
        Self {
            per_message: has_random_traffic || script.has_kind("link-loss"),
            has_random_traffic,
            has_series: !series.is_empty()
                || !script.is_empty()
                || resolution.is_some_and(|resolution| resolution != Resolution::Exact),
            is_log: resolution.is_some(),
            is_sample: scenario.log.as_ref().is_some_and(|log| is_sample(log)),
            has_faults: has_scripted_fault
                || series.iter().any(|series| !is_burst_or_flood(series.key().path)),
            has_outliers: is_swarm || skews_random_clocks() || faults_can_coincide() || has_sampled_keys(),
        }
    }

    pub const fn is_random(self) -> bool {
        self.per_message || self.has_series || self.has_outliers
    }

    /// Whether the only randomness is per message, so that one part of a run is like another.
    pub const fn is_stationary(self) -> bool {
        self.per_message && !self.is_log && !self.has_series && !self.has_outliers
    }

    pub const fn variation(self) -> Variation {
        if self.has_outliers {
            Variation::Outliers
        } else if self.per_message {
            Variation::Messages
        } else if self.has_series {
            Variation::Phase
        } else {
            Variation::Jitter
        }
    }
}

/// Whether the gaps between messages keep changing for most of a log's time. Seeds already vary its counts.
fn is_sample(log: &Log) -> bool {
    let gaps_us = Vec::from_iter(log.rows.array_windows().map(|[row, next]| next.at_us - row.at_us));
    let uneven = gaps_us.array_windows().filter(|[gap, next]| gap.abs_diff(*next) > ROUNDING_US);
    log.resolution != Resolution::Counts && 2 * uneven.map(|pair| pair[1]).sum::<u64>() > log.length_us
}

/// The values of `--seeds` and `--confirm-seeds`, if the user has given them.
#[derive(Clone, Copy, Debug)]
pub struct Sampling {
    pub seeds: Option<u64>,
    pub confirm_seeds: Option<u64>,
}

impl Sampling {
    /// The maximum number of seeds of any trial.
    pub fn max_seeds(self) -> u64 {
        let seeds = self.seeds.unwrap_or(1);
        match (self.seeds, self.confirm_seeds) {
            (Some(_), Some(confirm_seeds)) => seeds.max(confirm_seeds),
            // `range` chooses the missing number, which for a confirmation is at least twice `--seeds`.
            (_, confirm_seeds) => MAX_SEEDS_FOR_SMALL_SHARE.max(confirm_seeds.unwrap_or(2 * seeds)),
        }
    }

    /// The number of seeds that the user has given for the trials of a phase.
    pub fn fixed_seeds(self, phase: Phase) -> Option<u64> {
        match phase {
            Phase::Search => self.seeds,
            Phase::Confirm => self.confirm_seeds,
            Phase::Long => None,
        }
    }

    /// The numbers of seeds for one trial.
    pub fn range(self, phase: Phase, goal: Goal, workload: Workload) -> SeedRange {
        if let Some(seeds) = self.fixed_seeds(phase) {
            return SeedRange::exactly(seeds);
        }
        let SeedRange { first, to_pass, max } = SeedRange::new(goal, workload);
        if phase == Phase::Long {
            // One seed is enough, unless it has few messages and some seeds may be much worse than others. The
            // maximum tells its assessment whether other seeds could differ.
            let needs_more = workload.variation == Variation::Outliers
                && workload.has_mean
                && workload.messages < LARGE_RUN_MESSAGES;
            return SeedRange { first: 1, to_pass: if needs_more { to_pass } else { 1 }, max };
        }
        // A confirmation has at least twice the seeds of the search.
        let minimum = self.seeds.map_or(0, |seeds| 2 * seeds);
        SeedRange { first: first.max(minimum), to_pass: to_pass.max(minimum), max: max.max(minimum) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_run_with_few_messages_and_coinciding_faults_has_three_seeds() {
        let seeds = |variation, messages| {
            let workload = Workload {
                variation,
                messages,
                samples_per_seed: 1,
                has_worst_case: false,
                has_mean: true,
                seeds_for_share: 1,
            };
            Sampling { seeds: None, confirm_seeds: None }.range(Phase::Long, Goal::Guide, workload).to_pass
        };
        assert_eq!(seeds(Variation::Outliers, 5_000.0), 3);
        assert_eq!(seeds(Variation::Outliers, 50_000.0), 1);
        assert_eq!(seeds(Variation::Messages, 5_000.0), 1);
    }
}
