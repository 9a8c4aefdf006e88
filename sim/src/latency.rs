//! How long messages took, and which percentiles of it may be shown.
//!
//! Promise: no percentile is given that fewer than ten samples lie above: with 800 samples a p99.9 is a single message.

use hdrhistogram::Histogram;
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};

/// Decimal digits that a latency keeps.
const DIGITS: u8 = 3;

/// How long messages of one kind took, in nanoseconds of simulated time. In a form for people it has percentiles; in a form that is
/// only for machines everything that was recorded, and only that can be read back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Latency {
    /// From the intended time of sending to dispatch.
    #[serde(serialize_with = "summary", deserialize_with = "recorded")]
    pub from_intended: Histogram<u64>,
    /// From the actual time of sending to dispatch.
    #[serde(serialize_with = "summary", deserialize_with = "recorded")]
    pub from_sent: Histogram<u64>,
}

impl Default for Latency {
    fn default() -> Self {
        Self { from_intended: empty(), from_sent: empty() }
    }
}

/// It grows, so that none is too small for a value.
fn empty() -> Histogram<u64> {
    Histogram::new(DIGITS).expect("3 digits are within 0 to 5")
}

impl Latency {
    /// One message took so long.
    ///
    /// # Panics
    /// Never: a histogram that grows takes every value.
    pub fn record(&mut self, from_intended_ns: u64, from_sent_ns: u64) {
        self.from_intended.record(from_intended_ns).expect("it grows");
        self.from_sent.record(from_sent_ns).expect("it grows");
    }

    /// The messages of others too.
    ///
    /// # Panics
    /// Never: a histogram that grows takes every value.
    pub fn add(&mut self, other: &Self) {
        self.from_intended.add(&other.from_intended).expect("it grows");
        self.from_sent.add(&other.from_sent).expect("it grows");
    }
}

/// The digest tells apart what has the same percentiles.
fn summary<S: Serializer>(histogram: &Histogram<u64>, serializer: S) -> Result<S::Ok, S::Error> {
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

/// Each value that was recorded, with how often.
fn recorded<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Histogram<u64>, D::Error> {
    let (steps, mut histogram) = (Vec::<(u64, u64)>::deserialize(deserializer)?, empty());
    // The greatest first, so that it grows once.
    for (value, times) in steps.into_iter().rev() {
        histogram.record_n(value, times).map_err(serde::de::Error::custom)?;
    }
    Ok(histogram)
}

/// Samples that must lie above a percentile for it to be shown.
pub const SAMPLES_ABOVE: u64 = 10;

/// A percentile in whole parts of 100,000, so that none is a rounded float.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Percentile {
    /// Parts of 100,000.
    pub per_100_000: u32,
    /// How it is written.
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

/// Whether at least [`SAMPLES_ABOVE`] of `samples` lie above `parts` of `whole`.
pub fn allowed(samples: u64, parts: u64, whole: u64) -> bool {
    assert!(parts <= whole && whole > 0);
    let below = (u128::from(samples) * u128::from(parts)).div_ceil(u128::from(whole));
    u128::from(samples) - below >= u128::from(SAMPLES_ABOVE)
}

/// The value at `percentile`, or `None` when fewer than [`SAMPLES_ABOVE`] samples lie above it.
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
