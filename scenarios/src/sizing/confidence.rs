//! Judges a requirement of `groundhog size` over the seeds of a trial.
//!
//! An [`Assessment`] takes the metric's value from all seeds together, and its noise from one [`Sample`] per
//! seed.
//!
//! A mean or a percentile holds if its one-sided 99 % confidence bound does, which [`Evidence`] computes. A
//! worst-case requirement has no such bound: it must hold in every seed, and the search keeps a margin from the
//! first failure.

use super::batches::{BATCHES, Batch};
use super::evidence::{CountNoise, Evidence, Looks, variance};
use super::search::Reading;
use super::sequential::{MAJORITY_SEEDS, Standing, Variation};
use crate::requirements::column::{Aggregate, Unit};
use crate::requirements::metrics::{Metric, Metrics};
use crate::requirements::requirement::{Check, Side};

/// A count that is this many times its threshold fails even in a single seed, if it has [`MANY_EVENTS`].
const GROSS_MISS: f64 = 10.0;
pub(super) const MANY_EVENTS: f64 = 30.0;

/// The same with outliers. By Markov's inequality, a count exceeds 100 times its mean in at most 1 % of the seeds.
const GROSS_MISS_WITH_OUTLIERS: f64 = 100.0;

/// A guiding trial that misses by more than this factor is not worth another seed. If only the phase
/// of faults is random, that is a gross miss.
const NEAR_MISS: f64 = 3.0;

/// A proof needs room for about six clusters even if none is observed, and for twice that if a few are.
const CLUSTERS_FOR_PROOF: f64 = 12.0;

/// A proof goes on while an improvement by one standard error would let it pass. Large runs are too costly for that.
const HOPE_OF_LARGE_RUNS: f64 = 0.25;

/// How many times its threshold a count must be to fail in a single seed.
pub(super) const fn gross_miss_factor(variation: Variation) -> f64 {
    match variation {
        Variation::Jitter | Variation::Phase => NEAR_MISS,
        Variation::Messages => GROSS_MISS,
        Variation::Outliers => GROSS_MISS_WITH_OUTLIERS,
    }
}

/// How a trial is judged.
#[derive(Clone, Copy, Debug)]
pub struct Method {
    pub variation: Variation,
    /// Whether faults start at a random time.
    pub has_faults: bool,
    /// Whether the parts of one run are alike, so that its batches are samples.
    pub is_stationary: bool,
    pub has_large_runs: bool,
    /// `None` if the trial only guides the search, and so passes by its measured values alone.
    pub looks: Option<Looks>,
    /// The most seeds that the trial may run.
    pub max_seeds: u64,
    /// The number of seeds in which a confirmation should succeed.
    pub planned_seeds: u64,
}

/// What one seed contributes to the verdict on one requirement.
#[derive(Clone, Debug)]
pub struct Sample {
    /// The measured value. For a percentile, it is the percentage of messages that are too late.
    value: f64,
    /// The value in each batch of the run, if it has batches.
    batches: Option<Vec<f64>>,
    holds: bool,
}

impl Sample {
    /// A seed that the requirement has ended early.
    pub const ENDED_EARLY: Self = Self { value: f64::INFINITY, batches: None, holds: false };

    /// `None` if the seed had nothing to measure.
    pub fn of(check: &Check, metrics: &Metrics, batches: Option<[Batch; BATCHES]>) -> Option<Self> {
        let percentages = |batches: [Batch; BATCHES]| -> Option<Vec<f64>> {
            batches.iter().map(|batch| batch.percent(&check.column.name)).collect()
        };
        let batches = if check.column.unit == Unit::Percent { batches.and_then(percentages) } else { None };
        Some(Self { value: Estimate::new(check, metrics)?.value, batches, holds: check.holds(metrics) })
    }
}

/// A measured value and the threshold that it is compared with.
struct Estimate {
    value: f64,
    threshold: f64,
    /// If the requirement limits a number of events: how many of them per seed are one unit of the value.
    events_per_unit: Option<f64>,
    is_percent: bool,
    /// Whether the requirement is a lower bound, such as `delivered>=99%`.
    is_lower_bound: bool,
}

impl Estimate {
    /// `None` if there was nothing to measure.
    fn new(check: &Check, metrics: &Metrics) -> Option<Self> {
        let measurement = check.column.measurement(metrics);
        let is_lower_bound = check.requirement.side() == Some(Side::Lower);
        if check.column.aggregate == Aggregate::Percentile && !check.is_worst_case() {
            // A percentile has no simple confidence bound, but a percentage of late messages does.
            let late = metrics.lateness(measurement?, |ns| check.requirement.accepts(ns))?;
            return Some(Self {
                value: late.percent,
                threshold: late.allowed_percent,
                events_per_unit: Some(late.messages / 100.0),
                is_percent: true,
                is_lower_bound,
            });
        }
        // A count that no seed reported is zero, and covers the measured time.
        let metric = measurement.map(|measurement| measurement.metric).or_else(|| metrics.get("delivered"));
        let messages_and_seconds = match metric {
            Some(Metric::Count { messages, seconds, .. }) => Some((messages, seconds)),
            _ => None,
        };
        let events_per_unit = messages_and_seconds.and_then(|(messages, seconds)| match check.column.unit {
            Unit::Percent => Some(messages / 100.0),
            _ if is_lower_bound => None,
            Unit::PerSecond => Some(seconds),
            Unit::Number | Unit::Nanoseconds => Some(1.0),
        });
        Some(Self {
            value: check.value(metrics)?,
            threshold: check.requirement.threshold,
            events_per_unit: events_per_unit.filter(|events| *events > 0.0),
            is_percent: check.column.unit == Unit::Percent,
            is_lower_bound,
        })
    }

    /// Converts a value to the scale of [`Evidence`]. A lower bound on a percentage, such as `delivered>=99%`,
    /// really limits the other 1 % of the messages.
    fn badness(&self, value: f64) -> f64 {
        match (self.events_per_unit, self.is_lower_bound) {
            (Some(events), true) => (100.0 - value).max(0.0) * events,
            (Some(events), false) => value * events,
            (None, true) => -value,
            (None, false) => value,
        }
    }

    fn evidence(&self, samples: &[Sample], method: Method, nearby_cluster: f64) -> Evidence {
        let by_seed = Vec::from_iter(samples.iter().map(|sample| self.badness(sample.value)));
        let mut evidence = Evidence {
            mean: self.badness(self.value),
            threshold: self.badness(self.threshold),
            seeds: samples.len().max(1) as u64,
            variance: variance(&by_seed),
            batches: 1,
            count: None,
        };
        let Some(events_per_unit) = self.events_per_unit else { return evidence };
        let mut noise = CountNoise { has_faults: method.has_faults, ..CountNoise::default() };
        if matches!(method.variation, Variation::Messages | Variation::Outliers) {
            // The binomial variance of a share p is 1 - p times that of a Poisson count.
            let share = evidence.threshold / (100.0 * events_per_unit);
            noise.independent_cluster = if self.is_percent && share < 1.0 { 1.0 - share } else { 1.0 };
            noise.nearby_cluster = nearby_cluster;
        }
        evidence.count = Some(noise);
        if method.is_stationary && samples.iter().all(|sample| sample.batches.is_some()) {
            let batches = samples.iter().flat_map(|sample| sample.batches.iter().flatten());
            let by_batch = Vec::from_iter(batches.map(|value| self.badness(*value)));
            // If the batches of a run are correlated after all, the seeds differ by more than they predict.
            evidence.variance = evidence.variance.max(variance(&by_batch) / BATCHES as f64);
            evidence.batches = BATCHES as u64;
        }
        evidence
    }
}

/// The verdict on one requirement over several seeds.
#[derive(Clone, Copy, Debug)]
pub struct Assessment {
    /// Whether it holds even at the unfavourable end of the confidence interval.
    pub holds: bool,
    /// Whether noise can explain that it does not hold. One bad seed leaves no doubt about a worst case.
    pub is_unsure: bool,
    /// Whether it fails even at the favourable end. A worst-case requirement does so if most seeds fail.
    pub fails_clearly: bool,
    /// Whether another seed is unlikely to overturn a pass.
    pub is_settled: bool,
    /// Whether it holds, or plausibly will with more seeds.
    pub may_hold: bool,
    /// Whether it will plausibly fail clearly with more seeds.
    pub may_fail: bool,
    pub reading: Option<Reading>,
    /// The size of the clusters of its events, if it nearly holds and they were observed. Otherwise 0.
    pub cluster: f64,
    /// The fewest seeds that allow enough events for a proof, if it limits a number of them. Otherwise 0.
    pub seeds_for_share: u64,
    pub samples_per_seed: u64,
}

impl Assessment {
    /// Judges the `pooled` metrics of the seeds that gave `samples`. `nearby_cluster` is the
    /// [`cluster`](Self::cluster) of a similar trial.
    pub fn new(
        check: &Check,
        pooled: &Metrics,
        samples: &[Sample],
        method: Method,
        nearby_cluster: f64,
    ) -> Self {
        let holds = check.holds(pooled);
        let excess = log_ratio(check, check.value(pooled));
        let measured =
            Self { reading: excess.map(|excess| Reading { excess, noise: 0.0 }), ..Self::certain(holds) };
        match Estimate::new(check, pooled) {
            // Without a sample, it neither holds nor fails.
            None if check.value(pooled).is_none() => {
                Self { is_unsure: true, fails_clearly: false, may_fail: false, ..measured }
            }
            None => measured,
            Some(estimate) if check.is_worst_case() => measured.as_worst_case(&estimate, samples, method),
            Some(estimate) => {
                let evidence = estimate.evidence(samples, method, nearby_cluster);
                let reading = reading(check, pooled, &estimate, &evidence, method.planned_seeds);
                Self { reading, ..measured.as_mean(&evidence, method) }
            }
        }
    }

    /// The verdict on a requirement that has ended a run early.
    pub fn after_early_end(check: &Check, samples: &[Sample], method: Method) -> Self {
        let missed = Self::certain(false);
        if check.is_worst_case() { missed.by_majority(samples, method) } else { missed }
    }

    /// A verdict without noise or a reading.
    pub const fn certain(holds: bool) -> Self {
        Self {
            holds,
            is_unsure: false,
            fails_clearly: !holds,
            is_settled: true,
            may_hold: holds,
            may_fail: !holds,
            reading: None,
            cluster: 0.0,
            seeds_for_share: 0,
            samples_per_seed: 1,
        }
    }

    /// A worst case fails clearly only if most seeds miss it.
    fn by_majority(self, samples: &[Sample], method: Method) -> Self {
        let seeds = samples.len() as u64;
        let failed = samples.iter().filter(|sample| !sample.holds).count() as u64;
        let is_representative =
            method.variation == Variation::Jitter || seeds >= MAJORITY_SEEDS.min(method.max_seeds);
        Self {
            fails_clearly: !self.holds && is_representative && 2 * failed > seeds,
            may_fail: 2 * (seeds - failed) < method.max_seeds,
            ..self
        }
    }

    fn as_worst_case(self, estimate: &Estimate, samples: &[Sample], method: Method) -> Self {
        let seeds = samples.len() as u64;
        let values = Vec::from_iter(samples.iter().map(|sample| sample.value));
        // How far a single seed can be from the mean, with 99 % confidence.
        let seed_spread = Looks::One.student_t(seeds.max(2) - 1) * variance(&values).sqrt();
        Self {
            is_settled: seed_spread <= (estimate.threshold - estimate.value).abs(),
            ..self.by_majority(samples, method)
        }
    }

    fn as_mean(self, evidence: &Evidence, method: Method) -> Self {
        let has_spread = evidence.seeds * evidence.batches > 1;
        let is_single_run_final = method.variation == Variation::Jitter || method.max_seeds == 1;
        if !has_spread && is_single_run_final {
            return self;
        }
        let holds = self.holds && method.looks.is_none_or(|looks| has_spread && evidence.holds(looks));
        let ratio = if evidence.count.is_some() { evidence.mean / evidence.threshold } else { 1.0 };
        let gross_miss = gross_miss_factor(method.variation);
        let is_gross_miss = ratio >= gross_miss && evidence.mean * evidence.seeds as f64 >= MANY_EVENTS;
        // Equal seeds that are exactly at the threshold of `<` miss it too.
        let is_exact_miss =
            evidence.mean.total_cmp(&evidence.threshold).is_eq() && evidence.holds(Looks::One);
        let is_proven_miss = has_spread && (evidence.fails() || is_exact_miss || evidence.mean.is_infinite());
        let fails_clearly = !self.holds && (is_gross_miss || is_proven_miss);
        let may_hold = match method.looks {
            None => ratio < NEAR_MISS || method.variation == Variation::Outliers,
            // A few clusters overstate the noise, so a count that is far below its threshold gets all its seeds.
            Some(_) if ratio * NEAR_MISS <= 1.0 && evidence.mean > 0.0 => true,
            Some(_) => evidence.may_hold_after(
                method.max_seeds,
                if method.has_large_runs { HOPE_OF_LARGE_RUNS } else { 1.0 },
            ),
        };
        let cluster = if ratio < NEAR_MISS { evidence.cluster() } else { 0.0 };
        let seeds_for_share = evidence.count.map_or(0.0, |noise| {
            CLUSTERS_FOR_PROOF * noise.independent_cluster.max(noise.nearby_cluster) / evidence.threshold
        });
        Self {
            holds,
            is_unsure: !holds && !fails_clearly,
            fails_clearly,
            may_hold: holds || may_hold,
            may_fail: !has_spread || evidence.may_fail_after(method.max_seeds),
            cluster,
            seeds_for_share: seeds_for_share.ceil() as u64,
            samples_per_seed: evidence.batches,
            ..self
        }
    }
}

impl Standing {
    /// Combines the verdicts on all requirements after this number of seeds.
    pub fn of(assessments: &[Assessment], seeds: u64) -> Self {
        Self {
            seeds,
            passes: assessments.iter().all(|assessment| assessment.holds),
            is_settled: assessments.iter().all(|assessment| assessment.is_settled),
            fails_clearly: assessments.iter().any(|assessment| assessment.fails_clearly),
            may_pass: assessments.iter().all(|assessment| assessment.may_hold),
            may_fail: assessments.iter().any(|assessment| assessment.may_fail),
        }
    }
}

/// The logarithm of the factor by which `value` misses a requirement, if that is finite.
fn log_ratio(check: &Check, value: Option<f64>) -> Option<f64> {
    let log = (value? / check.requirement.threshold).ln();
    let excess = if check.requirement.side()? == Side::Upper { log } else { -log };
    excess.is_finite().then_some(excess)
}

/// The reading of a requirement on a mean or a percentile, if a proof has this number of `seeds`.
fn reading(
    check: &Check,
    pooled: &Metrics,
    estimate: &Estimate,
    evidence: &Evidence,
    seeds: u64,
) -> Option<Reading> {
    let provable = evidence.provable_mean(seeds);
    let (excess, noise) = match estimate.events_per_unit {
        // A latency changes more evenly with the load than the share of late messages does.
        Some(events_per_percent) if check.column.aggregate == Aggregate::Percentile => {
            let excess = log_ratio(check, check.value(pooled))?;
            let percentile = check.column.measurement(pooled);
            let rarer_latency = percentile
                .and_then(|percentile| percentile.latency_exceeded_by(provable / events_per_percent));
            let noise = log_ratio(check, rarer_latency).map_or(0.0, |rarer| rarer - excess);
            (excess, if provable > 0.0 { noise } else { f64::INFINITY })
        }
        Some(_) => ((evidence.mean / evidence.threshold).ln(), (evidence.threshold / provable).ln()),
        None => (log_ratio(check, Some(estimate.value))?, (provable / evidence.threshold).ln().abs()),
    };
    // An infinite noise predicts nothing, so the trials must decide.
    let noise = if noise.is_finite() { noise.max(0.0) } else { 0.0 };
    excess.is_finite().then_some(Reading { excess, noise })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requirements::requirement::Requirement;
    use groundhog_reports::Totals;

    const NO_NOISE: Method = Method {
        variation: Variation::Jitter,
        has_faults: false,
        is_stationary: false,
        has_large_runs: false,
        looks: Some(Looks::One),
        max_seeds: 32,
        planned_seeds: 16,
    };
    const RANDOM_LOSS: Method = Method { variation: Variation::Messages, ..NO_NOISE };

    /// Assesses one seed for each element of `lost`. It offers 1,000 messages and loses that number.
    fn assess(requirement: &str, lost: &[u64], method: Method) -> Assessment {
        let metrics = |lost: &[u64]| {
            let seeds = lost.len() as u64;
            let account = groundhog_core::outcome::account::MessageAccount::of_counts(
                1_000 * seeds,
                &[("lost", lost.iter().sum())].into(),
                |_| None,
            );
            Metrics::of(&Totals { seeds, intended: 1_000 * seeds, account, ..Totals::new("test") })
        };
        let pooled = metrics(lost);
        let check = Requirement::parse(requirement).unwrap().resolve(&[&pooled]).unwrap();
        let samples: Vec<Sample> =
            lost.chunks(1).filter_map(|seed| Sample::of(&check, &metrics(seed), None)).collect();
        Assessment::new(&check, &pooled, &samples, method, 0.0)
    }

    #[test]
    fn a_mean_holds_only_if_its_confidence_bound_does() {
        // The mean is 4.5 %. The half width is about t x deviation / sqrt(seeds) = 4.541 x 0.577 / 2 = 1.31.
        let lost = [40, 50, 40, 50];
        assert!(assess("undelivered<=6%", &lost, NO_NOISE).holds);
        assert!(assess("delivered>=94%", &lost, NO_NOISE).holds);
        for requirement in ["undelivered<=5.7%", "delivered>=94.3%", "undelivered<=3.4%"] {
            assert!(assess(requirement, &lost, NO_NOISE).is_unsure, "{requirement}");
        }
        assert!(assess("undelivered<=3.1%", &lost, NO_NOISE).fails_clearly);
        // Repeated looks need a wider bound.
        assert!(
            assess("undelivered<=6%", &lost, Method { looks: Some(Looks::Repeated), ..NO_NOISE }).is_unsure
        );
        // Equal seeds have no spread, so a mean that is exactly at the threshold is decided.
        assert!(assess("undelivered<=5%", &[50, 50], NO_NOISE).holds);
        assert!(assess("undelivered<5%", &[50, 50], NO_NOISE).fails_clearly);
    }

    #[test]
    fn one_seed_is_enough_for_a_gross_miss_only() {
        assert!(assess("undelivered<=0.1%", &[380], RANDOM_LOSS).fails_clearly);
        assert!(assess("undelivered<=0.1%", &[2], RANDOM_LOSS).is_unsure);
    }

    #[test]
    fn clustered_losses_prove_less_than_the_same_number_of_scattered_ones() {
        assert!(assess("undelivered<=1%", &[2; 8], RANDOM_LOSS).holds);
        assert!(assess("undelivered<=1%", &[0, 0, 0, 16, 0, 0, 0, 0], RANDOM_LOSS).is_unsure);
    }

    #[test]
    fn one_cluster_far_below_the_threshold_does_not_end_a_proof() {
        let large =
            Method { has_large_runs: true, looks: Some(Looks::Repeated), max_seeds: 12, ..RANDOM_LOSS };
        let below = assess("undelivered<=1%", &[0, 0, 0, 18, 0, 0, 0, 0], large);
        assert!(below.is_unsure && below.may_hold);
        assert!(!assess("undelivered<=1%", &[0, 0, 0, 60, 0, 0, 0, 0], large).may_hold);
    }

    #[test]
    fn seeing_no_random_failure_does_not_prove_a_small_share() {
        assert!(assess("undelivered<=0.1%", &[0; 4], NO_NOISE).holds);
        // With no loss observed, up to 4.2 may be expected. That is over 0.1 % of 4,000, but not of 8,000.
        assert!(!assess("undelivered<=0.1%", &[0; 4], RANDOM_LOSS).holds);
        assert!(assess("undelivered<=0.1%", &[0; 8], RANDOM_LOSS).holds);
    }

    #[test]
    fn equal_losses_under_faults_do_not_prove_a_share_that_they_just_meet() {
        let faults = Method { variation: Variation::Phase, has_faults: true, ..NO_NOISE };
        // 2 % of 8,000 messages is 160. Losing 152 leaves room for 4.61 more, but losing 160 does not.
        assert!(!assess("undelivered<=2%", &[20; 8], faults).holds);
        assert!(assess("undelivered<=2%", &[19; 8], faults).holds);
        // Faults that lose no message at all add no margin.
        assert!(assess("undelivered<=0.01%", &[0; 8], faults).holds);
    }

    #[test]
    fn a_requirement_that_tolerates_nothing_fails_with_one_seed() {
        for requirement in ["undelivered==0", "delivered>=100%"] {
            let rare = assess(requirement, &[0, 0, 1, 0], RANDOM_LOSS);
            assert!(!rare.holds && !rare.may_hold && !rare.is_unsure && !rare.fails_clearly);
            assert!(assess(requirement, &[1, 0, 1, 1], RANDOM_LOSS).fails_clearly);
            assert!(assess(requirement, &[0; 4], RANDOM_LOSS).holds);
        }
    }
}
