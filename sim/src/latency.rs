//! Latency histograms, and the percentiles that reports may show.
//!
//! A percentile is reported only if at least ten samples are above it. With 800 samples, p99.9 would be a
//! single message.

use hdrhistogram::Histogram;
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};

/// The significant decimal digits of a histogram.
const DIGITS: u8 = 3;

/// The latencies of one kind of message, in nanoseconds of simulated time.
///
/// Human-readable formats serialize only percentiles. Binary formats serialize every recorded value, and only
/// they can be deserialized.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Latency {
    /// From the intended time of sending to dispatch.
    #[serde(serialize_with = "serialize_histogram", deserialize_with = "deserialize_histogram")]
    pub from_intended: Histogram<u64>,
    /// From the actual time of sending to dispatch.
    #[serde(serialize_with = "serialize_histogram", deserialize_with = "deserialize_histogram")]
    pub from_sent: Histogram<u64>,
}

impl Default for Latency {
    fn default() -> Self {
        Self { from_intended: empty(), from_sent: empty() }
    }
}

/// Creates a histogram that resizes itself, so that it can record any value.
fn empty() -> Histogram<u64> {
    Histogram::new(DIGITS).expect("3 digits are within 0 to 5")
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
    let steps = histogram.iter_recorded().map(|step| (step.value_iterated_to(), step.count_at_value()));
    if !serializer.is_human_readable() {
        return steps.collect::<Vec<_>>().serialize(serializer);
    }
    let mut digest = Sha256::new();
    for (value, times) in steps {
        digest.update(value.to_le_bytes());
        digest.update(times.to_le_bytes());
    }
    let digest: String = digest.finalize()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    let mut fields = serializer.serialize_map(None)?;
    fields.serialize_entry("samples", &histogram.len())?;
    fields.serialize_entry("min_ns", &histogram.min())?;
    for step in LADDER {
        let name = format!("{}_ns", step.label.replace('.', "_"));
        fields.serialize_entry(&name, &percentile(histogram, step))?;
    }
    fields.serialize_entry("max_ns", &histogram.max())?;
    fields.serialize_entry("digest", &digest)?;
    fields.end()
}

/// Deserializes a list of values with their counts.
fn deserialize_histogram<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Histogram<u64>, D::Error> {
    let steps = Vec::<(u64, u64)>::deserialize(deserializer)?;
    let mut histogram = empty();
    // Record the largest value first, so that the histogram resizes only once.
    for (value, times) in steps.into_iter().rev() {
        histogram.record_n(value, times).map_err(serde::de::Error::custom)?;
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

/// Whether at least [`SAMPLES_ABOVE`] of `samples` are above the quantile `parts / whole`.
pub fn allowed(samples: u64, parts: u64, whole: u64) -> bool {
    assert!(parts <= whole && whole > 0);
    let below = (u128::from(samples) * u128::from(parts)).div_ceil(u128::from(whole));
    u128::from(samples) - below >= u128::from(SAMPLES_ABOVE)
}

/// The value at `percentile`, or `None` if fewer than [`SAMPLES_ABOVE`] samples are above it.
pub fn percentile(histogram: &Histogram<u64>, percentile: Percentile) -> Option<u64> {
    allowed(histogram.len(), u64::from(percentile.per_100_000), 100_000)
        .then(|| histogram.value_at_quantile(f64::from(percentile.per_100_000) / 100_000.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_needs_ten_samples_above_it() {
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
        for (samples, parts, expected) in table {
            assert_eq!(allowed(samples, parts, 100_000), expected, "{samples} samples at {parts}");
        }
    }

    #[test]
    fn a_shown_percentile_has_its_samples_above_it() {
        let mut histogram = Histogram::<u64>::new(3).unwrap();
        for value in 1..=2_000 {
            histogram.record(value).unwrap();
        }
        for step in LADDER {
            let Some(value) = percentile(&histogram, step) else {
                assert!(step.per_100_000 > 99_500, "{} is missing", step.label);
                continue;
            };
            let above = histogram.len() - histogram.count_between(0, value);
            assert!(above >= SAMPLES_ABOVE, "{} has {above} samples above it", step.label);
        }
    }
}
