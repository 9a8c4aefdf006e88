//! Keeps messages that only the second side delivered from counting as a slowdown.
//!
//! Such *rescued* messages are often slow ones, which raise the percentiles of the delivered messages. On the first
//! side they were infinitely late. Both sides are therefore compared at the same rank among the offered messages.

use super::Measured;
use groundhog_core::latency::{LADDER, MAXIMUM, nearest_rank};

pub(super) const APPROXIMATE_NOTE: &str =
    "the second side delivered more and has no readable histograms, so the rise is an estimate";

/// How many of the fastest samples of `after` correspond to those of `before`, or `None` if all of them do.
/// `class` is the key of a latency without its percentile.
pub(super) fn comparable_samples(before: &Measured, after: &Measured, class: &str) -> Option<u64> {
    let offered_before = before.offered().filter(|offered| *offered > 0)?;
    let offered_after = after.offered()?;
    let at_new_load = |messages: u64| {
        u64::try_from((u128::from(messages) * u128::from(offered_after)).div_ceil(offered_before.into())).ok()
    };
    let gain = |before: u64, after: u64| after.checked_sub(at_new_load(before)?);
    let samples = after.samples(class)?;
    // A class can also gain samples at the expense of another.
    let rescued = gain(before.samples(class)?, samples)?.min(gain(before.delivered()?, after.delivered()?)?);
    (0 < rescued && rescued < samples).then(|| samples - rescued)
}

impl Measured {
    /// The percentile or maximum with this label among the fastest `samples` of a class.
    pub(super) fn latency_of_fastest(&self, class: &str, label: &str, samples: u64) -> Option<u64> {
        let percentile =
            LADDER.iter().find(|step| step.label == label).map_or(MAXIMUM, |step| step.per_100_000);
        let mut rank = nearest_rank(samples, percentile);
        let Some(buckets) = self.distribution(class) else {
            return self.nearest_percentile(class, rank);
        };
        for bucket in buckets {
            rank = rank.saturating_sub(bucket[1].as_u64()?);
            if rank == 0 {
                return bucket[0].as_u64();
            }
        }
        None
    }

    /// Approximates the latency at a rank for results without histograms, such as a baseline.
    fn nearest_percentile(&self, class: &str, rank: u64) -> Option<u64> {
        let samples = self.samples(class)?;
        let steps =
            LADDER.iter().map(|step| (step.label, step.per_100_000)).chain([("min", 0), ("max", MAXIMUM)]);
        let by_distance = steps.filter_map(|(label, percentile)| {
            let latency_ns = self.latency_ns(class, label)?;
            Some((nearest_rank(samples, percentile).abs_diff(rank), latency_ns))
        });
        by_distance.min().map(|(_, latency_ns)| latency_ns)
    }
}
