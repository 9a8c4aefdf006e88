//! Chooses how many seeds a trial of `size` runs. The more its seeds can differ, the more of them must agree.

use super::experiment::{keyword_value, max_value};
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::Phase;
use groundhog_sim::plan::keys::{NETWORK, TRAFFIC};
use groundhog_sim::plan::series::Series;
use groundhog_sim::plan::{Draw, Scenario};

/// The maximum number of seeds that a random trial runs to narrow its confidence interval.
const MAX_SEEDS: u64 = 32;

/// The maximum number of seeds if only latencies vary between seeds.
const MAX_JITTER_SEEDS: u64 = 8;

/// A random trial that clearly fails stops after this many seeds.
const FIRST_BATCH: u64 = 4;

/// The number of seeds of a random trial whose verdict does not decide the answer.
const GUIDING_SEEDS: u64 = 3;

/// The sources of differences between the seeds of a scenario, besides the jitter of links and disks.
#[derive(Clone, Copy, Debug)]
pub struct Randomness {
    /// Chance decides when single messages arrive, or what happens to them.
    pub per_message: bool,
    /// The scenario has faults or bursts, whose timing differs between seeds.
    has_series: bool,
    /// The scenario has faults, as opposed to only bursts and floods.
    pub has_faults: bool,
    /// Some seeds may be much worse than most: faults can coincide, or settings are sampled.
    has_outliers: bool,
}

impl Randomness {
    pub fn of(scenario: &Scenario, is_swarm: bool) -> Self {
        let series = Series::all(scenario);
        // Whether a key is a chance for each message, such as `links.loss_per_mille`.
        let is_probability = |(path, draw): (&&str, &Draw)| {
            // In these sections, a `_per_mille` key is the fraction of the nodes that are affected.
            let is_share_of_nodes = ["machines.", "clocks."].iter().any(|section| path.starts_with(section));
            let is_never_or_always = matches!(draw, Draw::Fixed(0 | 1_000));
            path.ends_with("_per_mille") && !is_share_of_nodes && !is_never_or_always
        };
        let is_burst_or_flood =
            |path: &str| ["load.", "adversaries."].iter().any(|section| path.starts_with(section));
        let random_timing_keys = [TRAFFIC.arrivals.path, TRAFFIC.jitter_us.path, NETWORK.losses.path];
        let has_random_timing = random_timing_keys.iter().any(|key| max_value(scenario, key) > 0);
        let skews_random_clocks =
            || keyword_value(scenario, "clocks.target").is_some_and(|target| target == "any");
        let faults_can_coincide =
            || series.len() > 1 || series.iter().any(|series| series.is_poisson() || series.is_anywhere());
        let has_sampled_keys = || scenario.draws.values().any(|draw| !matches!(draw, Draw::Fixed(_)));
        Self {
            per_message: has_random_timing || scenario.draws.iter().any(is_probability),
            has_series: !series.is_empty(),
            has_faults: series.iter().any(|series| !is_burst_or_flood(series.key().path)),
            has_outliers: is_swarm || skews_random_clocks() || faults_can_coincide() || has_sampled_keys(),
        }
    }

    pub const fn is_random(self) -> bool {
        self.per_message || self.has_series || self.has_outliers
    }

    /// The number of seeds that must agree before a trial passes. A worst-case check needs the most, because
    /// a single bad seed can fail it, and so does a scenario with outliers. Chance per message needs half as
    /// many, and the timing of faults or bursts alone a quarter.
    fn seeds_to_pass(self, checks: &[Check]) -> u64 {
        if !self.is_random() {
            // Two seeds show the spread of the jitter.
            2
        } else if self.has_outliers || checks.iter().any(Check::is_worst_case) {
            MAX_SEEDS
        } else if self.per_message {
            MAX_SEEDS / 2
        } else {
            MAX_SEEDS / 4
        }
    }
}

/// The values of `--seeds` and `--confirm-seeds`, if the user has given them.
#[derive(Clone, Copy, Debug)]
pub struct Sampling {
    pub seeds: Option<u64>,
    pub confirm_seeds: Option<u64>,
}

/// A trial starts with `first` seeds, and doubles them up to `max` while its verdict is in doubt.
#[derive(Clone, Copy, Debug)]
pub struct SeedRange {
    pub first: u64,
    /// The minimum number of seeds for a trial to pass.
    pub to_pass: u64,
    pub max: u64,
}

impl SeedRange {
    const fn exactly(seeds: u64) -> Self {
        Self { first: seeds, to_pass: seeds, max: seeds }
    }
}

impl Sampling {
    /// The maximum number of seeds of any trial.
    pub fn max_seeds(self) -> u64 {
        let seeds = self.seeds.unwrap_or(1);
        match (self.seeds, self.confirm_seeds) {
            (Some(_), Some(confirm_seeds)) => seeds.max(confirm_seeds),
            // `range` chooses the missing number. It goes up to `MAX_SEEDS`, or to twice `--seeds` for a
            // confirmation.
            (_, confirm_seeds) => MAX_SEEDS.max(confirm_seeds.unwrap_or(2 * seeds)),
        }
    }

    /// The numbers of seeds for one trial. `checks` is `None` if the trial only measures, or only guides the
    /// search.
    pub fn range(self, phase: Phase, randomness: Randomness, checks: Option<&[Check]>) -> SeedRange {
        let given = if phase == Phase::Confirm { self.confirm_seeds } else { self.seeds };
        let is_random = randomness.is_random();
        match (given, checks) {
            (Some(seeds), _) => SeedRange::exactly(seeds),
            (None, None) => SeedRange::exactly(if is_random { GUIDING_SEEDS } else { 1 }),
            (None, Some(checks)) => {
                // A confirmation has at least twice the seeds of the search.
                let minimum = 2 * self.seeds.unwrap_or(1);
                SeedRange {
                    first: minimum.max(if is_random { FIRST_BATCH } else { 0 }),
                    to_pass: minimum.max(randomness.seeds_to_pass(checks)),
                    max: minimum.max(if is_random { MAX_SEEDS } else { MAX_JITTER_SEEDS }),
                }
            }
        }
    }
}
