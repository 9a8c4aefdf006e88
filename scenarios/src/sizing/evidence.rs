//! Confidence bounds on the mean of a metric over seeds.
//!
//! Refusals and late messages come in clusters, so a count of them varies more than a Poisson count. Its
//! *cluster size* is its variance divided by its mean. Counts get a likelihood-ratio bound on the number of
//! clusters, because a sample that misses a few clusters has both a low mean and a low spread. Other means get
//! Student's bound.

/// Degrees of freedom, and the 99th and 99.8th percentiles of Student's t distribution. Each row applies until
/// the next.
const STUDENT_T: [(u64, f64, f64); 12] = [
    (1, 31.821, 159.153),
    (2, 6.965, 15.764),
    (3, 4.541, 8.053),
    (4, 3.747, 5.951),
    (5, 3.365, 5.030),
    (7, 2.998, 4.207),
    (11, 2.719, 3.624),
    (15, 2.603, 3.395),
    (23, 2.500, 3.198),
    (31, 2.453, 3.109),
    (63, 2.387, 2.988),
    (KNOWN_VARIANCE, 2.327, 2.879),
];

/// The degrees of freedom of a variance that is not estimated.
const KNOWN_VARIANCE: u64 = u64::MAX;

/// An event that is expected this many times, ln(100), still has a 1 % chance of never being observed.
const MAX_UNOBSERVED_EVENTS: f64 = 4.61;

/// Fewer clusters than this say little about the size of the next one.
const FEW_CLUSTERS: f64 = 10.0;

/// With N observed clusters, their size is raised by this number divided by N. It was chosen with the synthetic
/// refusals of the search's tests.
const UNSEEN_CLUSTERS: f64 = 3.0;

/// Fewer samples than this often agree by chance, and so hide that more of them could differ.
const MIN_SAMPLES_TO_GIVE_UP: u64 = 4;

/// How often a trial asks whether its bound holds. Each look is another chance to pass by luck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Looks {
    /// The number of seeds is fixed, so the one look may use the whole risk of 1 %.
    One,
    /// Each look uses 0.2 %. The looks share most of their seeds, so their risks add up to less than the sum.
    Repeated,
}

impl Looks {
    /// The number of standard errors that a one-sided bound needs.
    pub fn student_t(self, degrees: u64) -> f64 {
        let row = STUDENT_T.iter().rfind(|(min_degrees, ..)| *min_degrees <= degrees);
        row.map_or(f64::INFINITY, |(_, one, repeated)| if self == Self::One { *one } else { *repeated })
    }
}

/// The noise that a count of events has even if its seeds agree.
#[derive(Clone, Copy, Debug, Default)]
pub struct CountNoise {
    /// The cluster size if all events are independent, or 0 if chance decides no single event.
    pub independent_cluster: f64,
    /// The cluster size at similar values of the varied key, or 0 if it is unknown.
    pub nearby_cluster: f64,
    /// Whether faults start at a random phase, so that some seeds lose one message more than most.
    pub has_faults: bool,
}

/// The seeds of one trial, for one requirement. Larger values are worse.
#[derive(Clone, Copy, Debug)]
pub struct Evidence {
    pub mean: f64,
    pub threshold: f64,
    pub seeds: u64,
    /// The variance of one seed's value, or 0 if there is only one sample.
    pub variance: f64,
    /// The number of independent samples in each seed.
    pub batches: u64,
    /// Set if the values are numbers of events per seed.
    pub count: Option<CountNoise>,
}

impl Evidence {
    /// Whether the upper confidence bound is within the threshold.
    pub fn holds(&self, looks: Looks) -> bool {
        self.mean <= self.threshold && self.is_significant(self.mean, self.seeds, looks)
    }

    /// Whether the lower confidence bound exceeds the threshold. A mistake here is on the safe side, so it
    /// needs no correction for repeated looks.
    pub fn fails(&self) -> bool {
        self.mean > self.threshold && self.is_significant(self.mean, self.seeds, Looks::One)
    }

    /// Whether the requirement would hold after `seeds` in all, if the mean improved by a little more than
    /// `hope` standard errors.
    pub fn may_hold_after(&self, seeds: u64, hope: f64) -> bool {
        let samples = self.seeds * self.batches;
        if samples < MIN_SAMPLES_TO_GIVE_UP {
            return true;
        }
        let hoped = self.mean - hope * self.standard_error() * (1.0 + 2.0 / samples as f64);
        let hoped = if self.count.is_some() { hoped.max(0.0) } else { hoped };
        hoped <= self.threshold && self.is_significant(hoped, seeds, Looks::Repeated)
    }

    /// Whether the requirement would fail after `seeds` in all, if they had the same mean.
    pub fn may_fail_after(&self, seeds: u64) -> bool {
        self.mean > self.threshold && self.is_significant(self.mean, seeds, Looks::One)
    }

    /// The highest mean that would hold after `seeds`. A count gives 0 if none would.
    pub fn provable_mean(&self, seeds: u64) -> f64 {
        if self.count.is_none() {
            let t = Looks::Repeated.student_t((seeds * self.batches).max(2) - 1);
            return self.threshold - t * (self.variance / seeds as f64).sqrt();
        }
        let mut provable = 0.0;
        let mut unprovable = self.threshold;
        for _ in 0..20 {
            let middle = f64::midpoint(provable, unprovable);
            if self.is_significant(middle, seeds, Looks::Repeated) {
                provable = middle;
            } else {
                unprovable = middle;
            }
        }
        provable
    }

    /// The observed cluster size of a count, or 0 without events or a spread.
    pub fn cluster(&self) -> f64 {
        if self.count.is_some() && self.mean > 0.0 { self.variance / self.mean } else { 0.0 }
    }

    /// The cluster size that is assumed, whatever the seeds show, if they have this number of `events`.
    fn assumed_cluster(noise: CountNoise, events: f64) -> f64 {
        if events < FEW_CLUSTERS * noise.nearby_cluster {
            noise.nearby_cluster.max(noise.independent_cluster)
        } else {
            noise.independent_cluster
        }
    }

    fn standard_error(&self) -> f64 {
        let seeds = self.seeds as f64;
        let assumed = |noise| Self::assumed_cluster(noise, self.mean * seeds) * self.mean;
        (self.variance.max(self.count.map_or(0.0, assumed)) / seeds).sqrt()
    }

    /// Whether `seeds` with this `mean` and the observed noise are too far from the threshold for chance.
    fn is_significant(&self, mean: f64, seeds: u64, looks: Looks) -> bool {
        let t = looks.student_t((seeds * self.batches).max(2) - 1);
        let seeds = seeds as f64;
        let Some(noise) = self.count else {
            return (mean - self.threshold).abs() >= t * (self.variance / seeds).sqrt();
        };
        let events = mean * seeds;
        let allowed = self.threshold * seeds;
        // Faults that cost any messages may cost a few more at a phase that no seed had.
        if noise.has_faults && events > 0.0 && (events - allowed).abs() < MAX_UNOBSERVED_EVENTS {
            return false;
        }
        let assumed_cluster = Self::assumed_cluster(noise, events);
        let mut cluster = self.cluster();
        if noise.independent_cluster > 0.0 && events > 0.0 {
            // A few random clusters probably lack the largest, so allow for more the fewer they are.
            cluster *= 1.0 + UNSEEN_CLUSTERS * (cluster / events).min(1.0);
        }
        count_distance(events, allowed, cluster) >= t
            && count_distance(events, allowed, assumed_cluster) >= looks.student_t(KNOWN_VARIANCE)
    }
}

/// How many standard errors `observed` events are from `expected` ones: the root of the Poisson deviance of
/// their clusters.
fn count_distance(observed: f64, expected: f64, cluster: f64) -> f64 {
    if cluster <= 0.0 {
        return f64::INFINITY;
    }
    // The continuity correction moves the observation by half a cluster.
    let correction = cluster / 2.0;
    if (observed - expected).abs() <= correction {
        return 0.0;
    }
    let observed = observed + correction.copysign(expected - observed);
    let deviance = 2.0 * (observed * (observed / expected).ln() - observed + expected);
    (deviance.max(0.0) / cluster).sqrt()
}

/// The sample variance. It is 0 for equal values or a single one, and infinite if only some are infinite.
pub fn variance(values: &[f64]) -> f64 {
    if values.array_windows().all(|[value, next]| value.total_cmp(next).is_eq()) {
        return 0.0;
    }
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    if mean.is_finite() { squares / (count - 1.0) } else { f64::INFINITY }
}
