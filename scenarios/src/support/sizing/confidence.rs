//! Decides whether a requirement of `groundhog size` holds beyond the noise between seeds, and whether more
//! seeds are needed to tell.
//!
//! An [`Assessment`] takes the metric's value from all seeds together, and its noise from one [`Sample`] per
//! seed.
//!
//! A mean or a percentile holds if its one-sided 99 % confidence bound does. A worst-case requirement has no
//! such bound: it must hold in every seed, and the search keeps a margin from the first failure.

use super::column::{Aggregate, Unit};
use super::metrics::{Metric, Metrics};
use super::requirement::{Check, Side};

/// Pairs of degrees of freedom and the 99th percentile of Student's t distribution. Each applies until the
/// next pair.
const STUDENT_T: [(usize, f64); 14] = [
    (1, 31.821),
    (2, 6.965),
    (3, 4.541),
    (4, 3.747),
    (5, 3.365),
    (6, 3.143),
    (7, 2.998),
    (8, 2.897),
    (10, 2.764),
    (12, 2.681),
    (15, 2.603),
    (20, 2.528),
    (30, 2.458),
    (60, 2.391),
];

/// No more seeds are run once half the confidence interval is at most this fraction of the threshold.
const NEGLIGIBLE_WIDTH: f64 = 0.01;

/// The spread between seeds understates the uncertainty of fewer events than this.
const FEW_EVENTS: f64 = 30.0;

/// An event that is expected this many times, ln(100), still has a 1 % chance of never being observed.
const MAX_UNOBSERVED_EVENTS: f64 = 4.61;

/// The kinds of randomness that make results differ between seeds.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoiseSources {
    /// Messages fail by chance, so that a few observed failures may be luck.
    pub per_message: bool,
    /// Faults start at a random offset between two messages, their phase. Some seeds therefore lose one
    /// message more than most.
    pub per_fault: bool,
}

/// What one seed contributes to the verdict on one requirement.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The measured value. For a percentile, it is the percentage of messages that are too late.
    value: f64,
    holds: bool,
}

impl Sample {
    /// `None` if the seed had nothing to measure.
    pub fn of(check: &Check, metrics: &Metrics) -> Option<Self> {
        Some(Self { value: Estimate::new(check, metrics)?.value, holds: check.holds(metrics) })
    }
}

/// A measured value and the threshold that it is compared with.
struct Estimate {
    value: f64,
    threshold: f64,
    /// If the value is a percentage of messages: their number per seed.
    messages: Option<f64>,
    /// Whether the requirement is a lower bound, such as `delivered>=99%`.
    is_lower_bound: bool,
}

impl Estimate {
    /// `None` if there was nothing to measure.
    fn new(check: &Check, metrics: &Metrics) -> Option<Self> {
        let name = &check.column.name;
        let is_lower_bound = check.requirement.side() == Some(Side::Lower);
        if check.column.aggregate == Aggregate::Percentile && !check.is_worst_case() {
            // A percentile has no simple confidence bound, but a percentage of late messages does.
            let late = metrics.lateness(name, |ns| check.requirement.accepts(ns))?;
            return Some(Self {
                value: late.percent,
                threshold: late.allowed_percent,
                messages: Some(late.messages),
                is_lower_bound,
            });
        }
        let messages = match (check.column.unit, metrics.get(name)) {
            (Unit::Percent, Some(Metric::Count { messages, .. })) => Some(messages),
            // A count that no seed reported is zero out of all messages.
            (Unit::Percent, None) => Some(metrics.messages),
            _ => None,
        };
        Some(Self {
            value: check.column.value(metrics)?,
            threshold: check.requirement.threshold,
            messages,
            is_lower_bound,
        })
    }

    /// A lower bound on a percentage, such as `delivered>=99%`, really limits the other 1 % of the messages.
    /// For such a requirement this returns the complement of `value`, and for any other `value` itself.
    fn limited_share(&self, value: f64) -> f64 {
        if self.messages.is_some() && self.is_lower_bound { 100.0 - value } else { value }
    }

    /// Seeds can agree by luck if the counted events, such as lost messages, are rare. For a percentage of
    /// messages, this raises the `half_width` of a confidence interval to the uncertainty of that count.
    fn widen_for_rare_events(&self, mut half_width: f64, seeds: f64, noise: NoiseSources) -> f64 {
        let Some(messages) = self.messages else { return half_width };
        let percent = self.limited_share(self.value);
        let percent_per_event = 100.0 / (messages * seeds);
        if noise.per_message {
            let observed_events = percent / percent_per_event;
            half_width = half_width.max(poisson_margin(observed_events) * percent_per_event);
        }
        // Faults that cost any messages may cost a few more at a phase that no seed had.
        if noise.per_fault && percent > 0.0 {
            half_width = half_width.max(MAX_UNOBSERVED_EVENTS * percent_per_event);
        }
        half_width
    }
}

/// The verdict on one requirement over several seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assessment {
    /// Whether it holds even at the unfavourable end of the confidence interval.
    pub holds: bool,
    /// Whether it fails even at the favourable end. A worst-case requirement does so if most seeds fail.
    pub fails_clearly: bool,
    /// Whether more seeds are unlikely to change the verdict.
    pub is_settled: bool,
}

impl Assessment {
    /// Judges the `pooled` metrics of the seeds that gave `samples`.
    pub fn new(check: &Check, pooled: &Metrics, samples: &[Sample], noise: NoiseSources) -> Self {
        let holds = check.holds(pooled);
        let certain = Self { holds, fails_clearly: !holds, is_settled: true };
        let (Some(estimate), Some(deviation)) = (Estimate::new(check, pooled), standard_deviation(samples))
        else {
            // Without a value or a second seed, there is no noise to estimate.
            return certain;
        };
        let seeds = samples.len() as f64;
        // How far a single seed can be from the mean, with 99 % confidence.
        let seed_spread = student_t(samples.len() - 1) * deviation;
        let distance_to_threshold = (estimate.threshold - estimate.value).abs();
        if check.is_worst_case() {
            let failed = samples.iter().filter(|sample| !sample.holds).count();
            let most_seeds_failed = 2 * failed > samples.len();
            return Self {
                holds,
                fails_clearly: !holds && most_seeds_failed,
                // A failure is final. A pass is settled once another seed is unlikely to cross the threshold.
                is_settled: !holds || seed_spread <= distance_to_threshold,
            };
        }
        // Half the width of the confidence interval of the mean.
        let half_width = estimate.widen_for_rare_events(seed_spread / seeds.sqrt(), seeds, noise);
        if half_width <= distance_to_threshold {
            return certain;
        }
        // The threshold is inside the interval, so the requirement neither holds nor fails clearly.
        Self {
            holds: false,
            fails_clearly: false,
            is_settled: half_width <= NEGLIGIBLE_WIDTH * estimate.limited_share(estimate.threshold),
        }
    }
}

fn student_t(degrees: usize) -> f64 {
    STUDENT_T.iter().rfind(|(min_degrees, _)| *min_degrees <= degrees).map_or(f64::INFINITY, |(_, t)| *t)
}

/// `None` with fewer than two samples. Infinite samples give an infinite result.
fn standard_deviation(samples: &[Sample]) -> Option<f64> {
    let [first, _, ..] = samples else { return None };
    if samples.iter().all(|sample| sample.value.total_cmp(&first.value).is_eq()) {
        return Some(0.0);
    }
    let count = samples.len() as f64;
    let mean = samples.iter().map(|sample| sample.value).sum::<f64>() / count;
    let squares: f64 = samples.iter().map(|sample| (sample.value - mean).powi(2)).sum();
    Some(if mean.is_finite() { (squares / (count - 1.0)).sqrt() } else { f64::INFINITY })
}

/// How far the 99 % upper bound on the mean of a Poisson count is above a small observed count. Returns 0 for
/// a larger count, whose uncertainty the spread between seeds already shows.
fn poisson_margin(observed: f64) -> f64 {
    // A normal approximation: the 99th percentile of the standard normal distribution, and a correction for
    // small counts.
    const Z_99: f64 = 2.33;
    const CORRECTION: f64 = 2.45;
    if observed < FEW_EVENTS { Z_99 * (observed.max(0.0) + 1.0).sqrt() + CORRECTION } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::sizing::requirement::Requirement;
    use groundhog_reports::Totals;

    const NO_NOISE: NoiseSources = NoiseSources { per_message: false, per_fault: false };
    const RANDOM_LOSS: NoiseSources = NoiseSources { per_message: true, per_fault: false };

    /// Assesses one seed for each element of `lost`. It offers 1,000 messages and loses that number.
    fn assess(requirement: &str, lost: &[u64], noise: NoiseSources) -> Assessment {
        let metrics = |lost: &[u64]| {
            let seeds = lost.len() as u64;
            let dispatched = 1_000 * seeds - lost.iter().sum::<u64>();
            Metrics::of(&Totals { seeds, intended: 1_000 * seeds, dispatched, ..Totals::new("test") })
        };
        let pooled = metrics(lost);
        let check = Requirement::parse(requirement).unwrap().resolve(&[&pooled]).unwrap();
        let samples: Vec<Sample> =
            lost.chunks(1).filter_map(|seed| Sample::of(&check, &metrics(seed))).collect();
        Assessment::new(&check, &pooled, &samples, noise)
    }

    #[test]
    fn a_mean_holds_only_if_its_confidence_bound_does() {
        // The mean is 4.5 %. The half width is t x deviation / sqrt(seeds) = 4.541 x 0.577 / 2 = 1.31.
        let lost = [40, 50, 40, 50];
        assert!(assess("undelivered<=5.9%", &lost, NO_NOISE).holds);
        assert!(assess("delivered>=94.1%", &lost, NO_NOISE).holds);
        let unclear = Assessment { holds: false, fails_clearly: false, is_settled: false };
        for requirement in ["undelivered<=5.7%", "delivered>=94.3%", "undelivered<=3.3%"] {
            assert_eq!(assess(requirement, &lost, NO_NOISE), unclear, "{requirement}");
        }
        assert!(assess("undelivered<=3.1%", &lost, NO_NOISE).fails_clearly);
        // Equal seeds have no spread, so a mean that is exactly at the threshold holds.
        assert!(assess("undelivered<=5%", &[50, 50], NO_NOISE).holds);
    }

    #[test]
    fn seeing_no_random_failure_does_not_prove_a_small_share() {
        assert!(assess("undelivered<=0.1%", &[0; 4], NO_NOISE).holds);
        // With no loss observed, up to 4.78 may be expected. That is over 0.1 % of 4,000, but not of 8,000.
        assert!(!assess("undelivered<=0.1%", &[0; 4], RANDOM_LOSS).holds);
        assert!(assess("undelivered<=0.1%", &[0; 8], RANDOM_LOSS).holds);
    }

    #[test]
    fn equal_losses_under_faults_do_not_prove_a_share_that_they_just_meet() {
        let faults = NoiseSources { per_message: false, per_fault: true };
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
            assert_eq!(rare, Assessment { holds: false, fails_clearly: false, is_settled: true });
            assert!(assess(requirement, &[1, 0, 1, 1], RANDOM_LOSS).fails_clearly);
            assert!(assess(requirement, &[0; 4], RANDOM_LOSS).holds);
        }
    }
}
