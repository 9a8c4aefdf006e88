//! Tests the confidence bounds, the sequential trials and the search together, on synthetic refusals whose true
//! mean is known.

use super::super::confidence::{Assessment, Method, Sample};
use super::super::evidence::Looks;
use super::super::sequential::{Goal, SeedRange, Standing, Variation, Workload};
use super::{Boundary, Options, Oracle, Phase, Reading, WorstCase, search};
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Requirement};
use groundhog_reports::Totals;
use std::collections::BTreeMap;

/// The highest value whose mean is within the threshold.
const TRUE_LIMIT: i64 = 1_000;

/// SplitMix64 of `key`, as a number between 0 and 1.
fn uniform(key: u64) -> f64 {
    let mut bits = key.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    (((bits ^ (bits >> 31)) >> 11) as f64 + 0.5) / (1_u64 << 53) as f64
}

/// Refusals in clusters that arrive independently, and have geometrically distributed sizes.
#[derive(Clone, Copy, Debug)]
struct Refusals {
    /// The mean number of clusters in a run at [`TRUE_LIMIT`].
    clusters: f64,
    mean_size: f64,
    messages: f64,
}

impl Refusals {
    fn threshold(self) -> f64 {
        self.clusters * self.mean_size
    }

    /// The refusals of one seed, whose mean grows with the eighth power of `value`. As in a simulation, a seed
    /// has similar luck at every value.
    fn sample(self, seed: u64, value: i64) -> f64 {
        let mut time_left = self.clusters * (value as f64 / TRUE_LIMIT as f64).powi(8);
        let mut refusals = 0.0;
        for key in (seed << 20..).step_by(2) {
            time_left += uniform(key).ln();
            if time_left < 0.0 {
                break;
            }
            refusals += (uniform(key + 1).ln() / (1.0 - 1.0 / self.mean_size).ln()).floor() + 1.0;
        }
        refusals
    }
}

/// The metrics of runs that have these total `refusals`.
fn metrics(seeds: u64, messages: f64, refusals: u64) -> Metrics {
    let intended = seeds * messages as u64;
    let account = groundhog_core::outcome::account::MessageAccount::of_counts(
        intended,
        &[("refused", refusals)].into(),
        |_| None,
    );
    Metrics::of(&Totals { seeds, intended, account, ..Totals::new("synthetic") })
}

/// A finished trial.
struct Trial {
    seeds: u64,
    assessment: Assessment,
}

/// Judges its trials with the same [`Assessment`] as `size`.
struct SyntheticOracle {
    refusals: Refusals,
    check: Check,
    first_seed: u64,
    trials: BTreeMap<i64, Trial>,
    /// The sample of a seed for each number of refusals, because deriving metrics is slow.
    samples: BTreeMap<u64, Sample>,
}

impl SyntheticOracle {
    fn new(refusals: Refusals) -> Self {
        let percent = 100.0 * refusals.threshold() / refusals.messages;
        let requirement = Requirement::parse(&format!("undelivered<={percent}%")).unwrap();
        let check = requirement.resolve(&[&metrics(1, refusals.messages, 0)]).unwrap();
        Self { refusals, check, first_seed: 0, trials: BTreeMap::new(), samples: BTreeMap::new() }
    }

    fn restart(&mut self, repetition: u64) -> &mut Self {
        self.first_seed = repetition * 1_000;
        self.trials.clear();
        self
    }

    fn range(&self, goal: Goal, seeds_for_share: u64) -> SeedRange {
        let workload = Workload {
            samples_per_seed: 1,
            variation: Variation::Messages,
            messages: self.refusals.messages,
            has_worst_case: false,
            has_mean: true,
            seeds_for_share,
        };
        SeedRange::new(goal, workload)
    }

    fn assess(&mut self, value: i64, seeds: u64, goal: Goal, seeds_for_share: u64) -> Assessment {
        let messages = self.refusals.messages;
        let mut total = 0;
        let mut samples = Vec::new();
        for seed in self.first_seed..self.first_seed + seeds {
            let count = self.refusals.sample(seed, value).min(messages) as u64;
            let sample = || Sample::of(&self.check, &metrics(1, messages, count), None).unwrap();
            samples.push(self.samples.entry(count).or_insert_with(sample).clone());
            total += count;
        }
        let method = Method {
            variation: Variation::Messages,
            has_faults: false,
            is_stationary: false,
            has_large_runs: false,
            looks: (goal != Goal::Guide).then_some(Looks::Repeated),
            max_seeds: self.range(goal, seeds_for_share).max,
            planned_seeds: self.range(Goal::Prove, seeds_for_share).planned(),
        };
        let nearby =
            self.trials.iter().filter(|(other, trial)| **other != value && trial.assessment.cluster > 0.0);
        let cluster =
            nearby.max_by_key(|(_, trial)| trial.seeds).map_or(0.0, |(_, trial)| trial.assessment.cluster);
        Assessment::new(&self.check, &metrics(seeds, messages, total), &samples, method, cluster)
    }

    fn run_trial(&mut self, value: i64, goal: Goal) -> bool {
        let seeds_before = self.trials.get(&value).map_or(0, |trial| trial.seeds);
        let mut seeds = self.range(goal, 0).first.max(seeds_before);
        let seeds_for_share = self.assess(value, 1, goal, 0).seeds_for_share;
        loop {
            let assessment = self.assess(value, seeds, goal, seeds_for_share);
            let standing = Standing::of(&[assessment], seeds);
            let Some(next) = self.range(goal, seeds_for_share).next_look(goal, standing) else {
                self.trials.insert(value, Trial { seeds, assessment });
                return standing.passes;
            };
            seeds = next;
        }
    }
}

impl Oracle for SyntheticOracle {
    type Error = std::convert::Infallible;

    fn test(&mut self, values: &[i64], _: Phase, goal: Goal) -> Result<Vec<bool>, Self::Error> {
        Ok(values.iter().map(|value| self.run_trial(*value, goal)).collect())
    }

    fn reading(&self, value: i64) -> Option<Reading> {
        self.trials.get(&value)?.assessment.reading
    }

    fn peak_use(&self, _: i64) -> Option<i64> {
        None
    }

    fn fails_clearly(&self, value: i64) -> bool {
        self.trials.get(&value).is_some_and(|trial| trial.assessment.fails_clearly)
    }

    fn worst_case(&self, _: Boundary) -> Option<WorstCase> {
        None
    }
}

const WORKLOADS: [Refusals; 4] = [
    Refusals { clusters: 5.0, mean_size: 1.0, messages: 500.0 },
    Refusals { clusters: 0.5, mean_size: 20.0, messages: 1_000.0 },
    Refusals { clusters: 20.0, mean_size: 2.0, messages: 40_000.0 },
    Refusals { clusters: 5.0, mean_size: 50.0, messages: 30_000.0 },
];

#[test]
fn a_value_just_beyond_the_limit_passes_at_most_one_trial_in_100() {
    const TRIALS: u64 = 1_000;
    let passed_trials = |refusals| {
        let mut oracle = SyntheticOracle::new(refusals);
        let passes = |repetition: &u64| oracle.restart(*repetition).run_trial(TRUE_LIMIT + 1, Goal::Prove);
        (0..TRIALS).filter(passes).count() as u64
    };
    let passed = WORKLOADS.map(passed_trials);
    assert!(passed.iter().sum::<u64>() * 100 <= TRIALS * passed.len() as u64, "{passed:?}");
}

#[test]
fn answers_are_safe_and_near_the_limit() {
    const SEARCHES: u64 = 100;
    let mut unsafe_answers = 0;
    for refusals in WORKLOADS {
        let mut oracle = SyntheticOracle::new(refusals);
        let answer = |repetition| {
            let options = Options { precision_percent: 1, confirm: true };
            let (finding, Ok(())) = search(oracle.restart(repetition), 400, 1_600, options);
            finding.decisive().boundary().map_or(0, |boundary| boundary.good)
        };
        let mut answers = Vec::from_iter((0..SEARCHES).map(answer));
        answers.sort_unstable();
        unsafe_answers += answers.iter().filter(|answer| **answer > TRUE_LIMIT).count() as u64;
        let median = answers[answers.len() / 2];
        assert!(median >= 700, "{refusals:?}: {median}");
    }
    assert!(unsafe_answers * 100 <= SEARCHES * WORKLOADS.len() as u64, "{unsafe_answers}");
}
