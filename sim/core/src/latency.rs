//! Latency histograms, and the percentiles that reports may show.
//!
//! A percentile is reported only if at least ten samples are above it. With 800 samples, p99.9 would be a
//! single message.

use hdrhistogram::Histogram;
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};

const SIGNIFICANT_DIGITS: u8 = 3;

/// How many bytes of a histogram's SHA-256 digest are serialized.
const DIGEST_BYTES: usize = 8;

/// The latencies of one kind of message, in nanoseconds of simulated time.
///
/// Human-readable formats serialize only percentiles. Binary formats serialize every recorded value, and only
/// they can be deserialized.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Latency {
    /// From the time at which the workload intended to send the message until its handler started. Unlike
    /// `from_sent`, this includes any time for which the sender was held up.
    #[serde(serialize_with = "serialize_histogram", deserialize_with = "deserialize_histogram")]
    pub from_intended: Histogram<u64>,
    /// From the time at which the message was really sent until its handler started.
    #[serde(serialize_with = "serialize_histogram", deserialize_with = "deserialize_histogram")]
    pub from_sent: Histogram<u64>,
}

impl Default for Latency {
    fn default() -> Self {
        Self { from_intended: empty_histogram(), from_sent: empty_histogram() }
    }
}

/// Creates a histogram that resizes itself, so that it can record any value.
fn empty_histogram() -> Histogram<u64> {
    Histogram::new(SIGNIFICANT_DIGITS).expect("3 digits are within 0 to 5")
}

impl Latency {
    /// Records the latency of one message.
    ///
    /// # Panics
    /// Never, because the histograms resize themselves.
    pub fn record(&mut self, from_intended_ns: u64, from_sent_ns: u64) {
        self.from_intended.record(from_intended_ns).expect("the histogram resizes itself");
        self.from_sent.record(from_sent_ns).expect("the histogram resizes itself");
    }

    /// Adds all samples of `other`.
    ///
    /// # Panics
    /// Never, because the histograms resize themselves.
    pub fn add(&mut self, other: &Self) {
        self.from_intended.add(&other.from_intended).expect("the histogram resizes itself");
        self.from_sent.add(&other.from_sent).expect("the histogram resizes itself");
    }
}

/// Serializes percentiles in human-readable formats, and all values otherwise. A digest distinguishes
/// histograms that have the same percentiles.
fn serialize_histogram<S: Serializer>(histogram: &Histogram<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    let value_counts =
        histogram.iter_recorded().map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value()));
    if !serializer.is_human_readable() {
        return value_counts.collect::<Vec<_>>().serialize(serializer);
    }
    let mut digest = Sha256::new();
    for (value, count) in value_counts {
        digest.update(value.to_le_bytes());
        digest.update(count.to_le_bytes());
    }
    let digest: String = digest.finalize()[..DIGEST_BYTES].iter().map(|byte| format!("{byte:02x}")).collect();
    let mut fields = serializer.serialize_map(None)?;
    fields.serialize_entry("samples", &histogram.len())?;
    fields.serialize_entry("min_ns", &histogram.min())?;
    for rank in LADDER {
        let name = format!("{}_ns", rank.label.replace('.', "_"));
        fields.serialize_entry(&name, &percentile(histogram, rank))?;
    }
    fields.serialize_entry("max_ns", &histogram.max())?;
    fields.serialize_entry("digest", &digest)?;
    fields.end()
}

/// Deserializes a list of values with their counts.
fn deserialize_histogram<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Histogram<u64>, D::Error> {
    let value_counts = Vec::<(u64, u64)>::deserialize(deserializer)?;
    let mut histogram = empty_histogram();
    // Record the largest value first, so that the histogram resizes only once.
    for (value, count) in value_counts.into_iter().rev() {
        histogram.record_n(value, count).map_err(serde::de::Error::custom)?;
    }
    Ok(histogram)
}

/// The number of samples that must be above a percentile for it to be shown.
pub const SAMPLES_ABOVE: u64 = 10;

/// A percentile, as an integer to avoid rounding errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Percentile {
    /// The rank in parts per 100,000.
    pub per_100_000: u32,
    /// The display name, such as `p99.9`.
    pub label: &'static str,
}

/// The percentiles that reports may show, ascending.
pub const LADDER: [Percentile; 7] = [
    Percentile { per_100_000: 50_000, label: "p50" },
    Percentile { per_100_000: 75_000, label: "p75" },
    Percentile { per_100_000: 90_000, label: "p90" },
    Percentile { per_100_000: 99_000, label: "p99" },
    Percentile { per_100_000: 99_900, label: "p99.9" },
    Percentile { per_100_000: 99_990, label: "p99.99" },
    Percentile { per_100_000: 99_999, label: "p99.999" },
];

/// The rank of the maximum, in the unit of [`Percentile::per_100_000`].
pub const MAXIMUM: u32 = 100_000;

/// Which of `samples` is a percentile, from 1 for the lowest.
pub fn nearest_rank(samples: u64, per_100_000: u32) -> u64 {
    (u128::from(samples) * u128::from(per_100_000)).div_ceil(MAXIMUM.into()) as u64
}

/// Whether at least [`SAMPLES_ABOVE`] of `samples` are above a percentile, so that reports may show it.
pub fn allowed(samples: u64, per_100_000: u32) -> bool {
    samples - nearest_rank(samples, per_100_000) >= SAMPLES_ABOVE
}

/// The value at `percentile`, or `None` if fewer than [`SAMPLES_ABOVE`] samples are above it.
pub fn percentile(histogram: &Histogram<u64>, percentile: Percentile) -> Option<u64> {
    let samples = histogram.len();
    // The library rounds the rank up, so half a sample less is safe from the errors of floats.
    let quantile = (nearest_rank(samples, percentile.per_100_000) as f64 - 0.5) / samples as f64;
    allowed(samples, percentile.per_100_000).then(|| histogram.value_at_quantile(quantile))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_needs_ten_samples_above_it() {
        // Each row: the number of samples, the percentile in parts per 100,000, and whether it may be shown.
        let table = [
            (0, 50_000, false),
            (19, 50_000, false),
            (20, 50_000, true),
            (99, 90_000, false),
            (100, 90_000, true),
            (999, 99_000, false),
            (1_000, 99_000, true),
            (9_999, 99_900, false),
            (10_000, 99_900, true),
            (999_999, 99_999, false),
            (1_000_000, 99_999, true),
            (u64::MAX, 99_999, true),
        ];
        for (samples, per_100_000, is_allowed) in table {
            assert_eq!(allowed(samples, per_100_000), is_allowed, "{samples} samples at {per_100_000}");
        }
    }

    #[test]
    fn a_shown_percentile_has_its_samples_above_it() {
        let mut histogram = Histogram::<u64>::new(SIGNIFICANT_DIGITS).unwrap();
        for value in 1..=2_000 {
            histogram.record(value).unwrap();
        }
        for rank in LADDER {
            let Some(value) = percentile(&histogram, rank) else {
                // Ten of 2,000 samples are above p99.5, so only higher percentiles may be missing.
                assert!(rank.per_100_000 > 99_500, "{} is missing", rank.label);
                continue;
            };
            let above = histogram.len() - histogram.count_between(0, value);
            assert!(above >= SAMPLES_ABOVE, "{} has {above} samples above it", rank.label);
        }
    }
}
