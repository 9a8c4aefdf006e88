//! Latency percentiles as metrics. A message that was never delivered counts as infinitely late.

use super::{Aggregate, Measurement, Metric, Metrics, metric_name};
use groundhog_core::latency::{LADDER, Latency, MAXIMUM, allowed, nearest_rank};
use groundhog_core::outcome::account::{Period, Share};
use hdrhistogram::Histogram;
use std::sync::Arc;

/// What a percentile was computed from.
#[derive(Clone, Debug)]
pub(super) struct PercentileSamples {
    /// Each latency in nanoseconds, and how often it occurred.
    delivered: Arc<[(u64, u64)]>,
    undelivered: u64,
    /// Including the undelivered ones.
    total: u64,
    per_100_000: u32,
}

/// A requirement on a percentile, restated as one on the share of late messages: `p99<100ms` means that at
/// most 1 % take 100 ms or more. Sizing needs this because a share has a simple confidence bound, and a
/// percentile does not.
pub struct Lateness {
    /// The percentage of messages that were late.
    pub percent: f64,
    /// The percentage that the percentile allows to be late, such as 1 for p99.
    pub allowed_percent: f64,
    /// The number of messages per run.
    pub messages: f64,
}

impl Measurement {
    /// If it is a percentile other than the maximum: the percentage above it, such as 1 for p99.
    pub fn percent_above(&self) -> Option<f64> {
        Some(100.0 * f64::from(MAXIMUM - self.samples.as_ref()?.per_100_000) / f64::from(MAXIMUM))
    }

    /// Whether it is a percentile with a value, but fewer than ten samples above it.
    pub fn is_sparse(&self) -> bool {
        self.samples
            .as_ref()
            .is_some_and(|samples| samples.total > 0 && !allowed(samples.total, samples.per_100_000))
    }

    /// If it is a percentile: the latency in nanoseconds that at most `percent` of its messages exceed. `None` if more
    /// than that were not delivered.
    pub fn latency_exceeded_by(&self, percent: f64) -> Option<f64> {
        let PercentileSamples { ref delivered, total, .. } = *self.samples.as_ref()?;
        let rank = total.checked_sub((total as f64 * percent / 100.0) as u64)?;
        at_rank(delivered, rank).filter(|ns| ns.is_finite())
    }
}

impl Metrics {
    /// The share of late messages among those that `percentile` covers. A message is late if it was
    /// not delivered, or if `is_in_time` is false for its latency in nanoseconds. `None` without messages.
    pub fn lateness(&self, percentile: &Measurement, is_in_time: impl Fn(f64) -> bool) -> Option<Lateness> {
        let PercentileSamples { ref delivered, undelivered, total, .. } = *percentile.samples.as_ref()?;
        let allowed_percent = percentile.percent_above()?;
        let slow = delivered.iter().filter(|(ns, _)| !is_in_time(*ns as f64));
        let late = undelivered + slow.map(|(_, times)| times).sum::<u64>();
        (total > 0).then(|| Lateness {
            percent: 100.0 * late as f64 / total as f64,
            allowed_percent,
            messages: total as f64 / self.seeds,
        })
    }

    /// A percentile in nanoseconds of only the delivered messages, if there are any.
    pub fn latency_of_delivered(&self, per_mille: u32) -> Option<u64> {
        // All percentiles have the same samples.
        let PercentileSamples { delivered, .. } = self.measurement("p50")?.samples.as_ref()?;
        percentile(delivered, 0, per_mille * MAXIMUM / 1_000).map(|ns| ns as u64)
    }

    /// Narrows the range of a percentile or a maximum from a bucket of its histogram to the exact latency.
    pub(super) fn narrow_percentile(&mut self, name: &str, delivered_ns: &[u64]) {
        let measurement = self.by_name.get_mut(&metric_name(name)).expect("it has been added");
        // Without a range, it is infinite or has no samples.
        let (Some(range), Some(total)) = (&mut measurement.range, measurement.messages) else { return };
        let per_100_000 = measurement.samples.as_ref().map_or(MAXIMUM, |samples| samples.per_100_000);
        let rank = nearest_rank(total, per_100_000);
        *range = [*delivered_ns.to_vec().select_nth_unstable(rank as usize - 1).1 as f64; 2];
    }

    /// A percentile also bounds the losses, which must hold in each period. Each one that the `lost` messages of another
    /// period make infinite therefore becomes that of their period.
    pub(super) fn replace_lost_percentiles(&mut self, lost: Share) {
        let mut delivered = Latency::default().from_intended;
        delivered.record_n(0, lost.offered - lost.messages).expect("the histogram resizes itself");
        let mut of_period = Self::default();
        of_period.add_percentiles(
            &|label| Some(label.to_owned()),
            &delivered,
            lost.messages,
            Some(lost.period),
        );
        let is_infinite =
            |measurement: &Measurement| matches!(measurement.metric, Metric::Time(Some(f64::INFINITY)));
        for (name, measurement) in of_period.by_name {
            if is_infinite(&measurement) && !is_infinite(&self.by_name[&name]) {
                self.by_name.insert(name, measurement);
            }
        }
    }

    /// Adds the percentiles of reports (`LADDER`), `p95` and `max`, each under the name that `name_of` makes of its
    /// label, unless that is `None`.
    pub(super) fn add_percentiles(
        &mut self,
        name_of: &dyn Fn(&str) -> Option<String>,
        delivered: &Histogram<u64>,
        undelivered: u64,
        period: Option<Period>,
    ) {
        let ladder = LADDER.iter().map(|step| (step.label, step.per_100_000));
        // Iterating over a histogram visits its empty buckets too, so do that only once.
        let buckets: Arc<[_]> = delivered
            .iter_recorded()
            .map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value()))
            .collect();
        let total = delivered.len() + undelivered;
        let shares_nodes = self.shares_nodes;
        for (label, per_100_000) in ladder.chain([("p95", 95_000), ("max", MAXIMUM)]) {
            let Some(name) = name_of(label) else { continue };
            let ns = percentile(&buckets, undelivered, per_100_000);
            let measurement = self.add(&name, Metric::Time(ns));
            measurement.messages = Some(total);
            measurement.period = period;
            if let Some(top) = ns.filter(|ns| ns.is_finite()) {
                measurement.range = Some([delivered.lowest_equivalent(top as u64) as f64, top]);
                measurement.is_lower_bound = shares_nodes;
            }
            if per_100_000 < MAXIMUM {
                measurement.aggregate = Aggregate::Percentile;
                measurement.samples = Some(PercentileSamples {
                    delivered: Arc::clone(&buckets),
                    undelivered,
                    total,
                    per_100_000,
                });
            }
        }
    }
}

/// The nearest-rank percentile in nanoseconds, with undelivered messages as infinitely late. `None` without
/// messages.
fn percentile(delivered: &[(u64, u64)], undelivered: u64, per_100_000: u32) -> Option<f64> {
    let total = undelivered + delivered.iter().map(|(_, times)| times).sum::<u64>();
    at_rank(delivered, nearest_rank(total, per_100_000))
}

/// The latency of the message with this rank, from 1 for the fastest.
fn at_rank(delivered: &[(u64, u64)], rank: u64) -> Option<f64> {
    if rank == 0 {
        return None;
    }
    let mut cumulative = 0;
    for (ns, times) in delivered {
        cumulative += times;
        if cumulative >= rank {
            return Some(*ns as f64);
        }
    }
    Some(f64::INFINITY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undelivered_messages_are_infinitely_late() {
        const P50: u32 = 50_000;
        const P99: u32 = 99_000;
        const MAX: u32 = MAXIMUM;
        for (undelivered, expected) in [(0, None), (1, Some(f64::INFINITY))] {
            assert_eq!(percentile(&[], undelivered, P50), expected);
        }
        // 99 messages are delivered, after 1 to 99 ns.
        // With 61 undelivered ones there are 160, so the median is the 80th.
        let delivered = Vec::from_iter((1..=99).map(|ns| (ns, 1)));
        for (undelivered, per_100_000, expected_ns) in
            [(1, P99, 99.0), (2, P99, f64::INFINITY), (1, MAX, f64::INFINITY), (61, P50, 80.0)]
        {
            assert_eq!(percentile(&delivered, undelivered, per_100_000), Some(expected_ns));
        }
    }
}
