//! Tests the confidence bounds, the sequential trials and the search together, on synthetic refusals whose true
//! mean is known.

use super::super::evidence::{CountNoise, Evidence, Looks, variance};
use super::super::sequential::{Goal, SeedRange, Standing, Variation, Workload};
use super::{Boundary, Options, Oracle, Phase, Reading, WorstCase, search};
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

struct SyntheticOracle {
    refusals: Refusals,
    first_seed: u64,
    trials: BTreeMap<i64, Evidence>,
}

impl SyntheticOracle {
    fn nearby_cluster(&self, value: i64) -> f64 {
        let is_similar = |trial: &Evidence| trial.cluster() > 0.0 && trial.mean < 3.0 * trial.threshold;
        let others = self.trials.iter().filter(|(other, trial)| **other != value && is_similar(trial));
        others.max_by_key(|(_, trial)| trial.seeds).map_or(0.0, |(_, trial)| trial.cluster())
    }

    fn range(&self, goal: Goal, value: i64) -> SeedRange {
        let workload = Workload {
            variation: Variation::Messages,
            messages: self.refusals.messages,
            has_worst_case: false,
            has_mean: true,
            seeds_for_share: (12.0 * self.nearby_cluster(value) / self.refusals.threshold()) as u64,
        };
        SeedRange::new(goal, workload)
    }

    fn evidence(&self, value: i64, seeds: u64) -> Evidence {
        let counts =
            Vec::from_iter((0..seeds).map(|seed| self.refusals.sample(self.first_seed + seed, value)));
        let nearby_cluster = self.nearby_cluster(value);
        Evidence {
            mean: counts.iter().sum::<f64>() / seeds as f64,
            threshold: self.refusals.threshold(),
            seeds,
            variance: variance(&counts),
            batches: 1,
            count: Some(CountNoise { independent_cluster: 1.0, nearby_cluster, has_faults: false }),
        }
    }

    fn run_trial(&mut self, value: i64, goal: Goal) -> bool {
        let range = self.range(goal, value);
        let seeds_before = self.trials.get(&value).map_or(0, |trial| trial.seeds);
        let mut seeds = range.first.max(seeds_before);
        loop {
            let evidence = self.evidence(value, seeds);
            let is_guide = goal == Goal::Guide;
            let passes =
                if is_guide { evidence.mean <= evidence.threshold } else { evidence.holds(Looks::Repeated) };
            let standing = Standing {
                seeds,
                passes,
                is_settled: true,
                fails_clearly: seeds > 1 && evidence.fails(),
                may_pass: if is_guide {
                    evidence.mean < 3.0 * evidence.threshold
                } else {
                    evidence.may_hold_after(range.max)
                },
                may_fail: evidence.may_fail_after(range.max),
            };
            let Some(next) = range.next_look(goal, standing) else {
                self.trials.insert(value, evidence);
                return passes;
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
        let trial = self.trials.get(&value).filter(|trial| trial.mean > 0.0)?;
        let noise = (trial.threshold / trial.provable_mean(self.range(Goal::Prove, value).planned())).ln();
        Some(Reading {
            excess: (trial.mean / trial.threshold).ln(),
            noise: if noise.is_finite() { noise } else { 0.0 },
        })
    }

    fn peak_use(&self, _: i64) -> Option<i64> {
        None
    }

    fn fails_clearly(&self, value: i64) -> bool {
        self.trials.get(&value).is_some_and(|trial| trial.seeds > 1 && trial.fails())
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

fn oracle(refusals: Refusals, repetition: u64) -> SyntheticOracle {
    SyntheticOracle { refusals, first_seed: repetition * 1_000, trials: BTreeMap::new() }
}

#[test]
fn a_value_just_beyond_the_limit_passes_at_most_one_trial_in_100() {
    const TRIALS: u64 = 1_000;
    let passed_trials = |refusals| {
        let passes = |repetition: &u64| oracle(refusals, *repetition).run_trial(TRUE_LIMIT + 1, Goal::Prove);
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
        let answer = |repetition| {
            let options = Options { precision_percent: 1, confirm: true };
            let (finding, Ok(())) = search(&mut oracle(refusals, repetition), 400, 1_600, options);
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
