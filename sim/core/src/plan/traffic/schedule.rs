//! Computes when the messages of one sender of steady traffic are due. Uses integer arithmetic only, so that
//! every platform gets the same times.

use crate::random::{Purpose, RandomSource};
use serde::{Deserialize, Serialize};

/// The arrival process of one sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Arrivals {
    /// Evenly spaced messages.
    Constant,
    /// Independent messages, with exponentially distributed gaps.
    Poisson,
    /// A message is sent when an earlier one has finished. The action's `count` is the number of messages in
    /// flight, not the total.
    ClosedLoop,
    /// The times of a [`LoggedFlow`](super::LoggedFlow).
    Log,
}

/// The `options` of a send action. Times are relative to the action's `at_us`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    pub(crate) arrivals: Arrivals,
    /// Mean time between two messages.
    pub(crate) interval_ns: u64,
    /// Offset of the first message, which interleaves constant-rate senders.
    pub(crate) phase_ns: u64,
    /// The maximum random delay of each send.
    pub(crate) jitter_us: u64,
    /// How long the traffic runs before it is measured.
    pub(crate) warmup_us: u64,
    /// How long it is measured after that.
    pub(crate) duration_us: u64,
    /// Gives each sender its own random numbers. Unlike node and action ids, it is not renumbered by the
    /// shrinker.
    pub(crate) salt: u64,
    /// The position of the first message in the cycle of the sender's lease, modulo the lease's length.
    /// Position 0 renews the lease. `None` starts the sender without a lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lease_position: Option<i32>,
}

impl Schedule {
    /// The length of the warm-up and the measurement together.
    pub(crate) fn length_us(&self) -> u64 {
        self.warmup_us.saturating_add(self.duration_us)
    }

    pub(crate) fn send_times(self, seed: u64) -> SendTimes {
        SendTimes {
            schedule: self,
            random_source: RandomSource::new(seed),
            next_index: 0,
            nominal_ns: self.phase_ns,
            last_ns: 0,
        }
    }
}

/// The send times of a constant or Poisson schedule in nanoseconds, ascending and endless.
pub(crate) struct SendTimes {
    schedule: Schedule,
    random_source: RandomSource,
    next_index: u64,
    /// The last send time without its jitter.
    nominal_ns: u64,
    /// The last send time. Jitter never moves a message before it.
    last_ns: u64,
}

impl Iterator for SendTimes {
    type Item = u64;

    fn next(&mut self) -> Option<u64> {
        let Schedule { arrivals, interval_ns, jitter_us, salt, .. } = self.schedule;
        // The random values of a message depend only on the seed, the salt and its index.
        let random = self.random_source.identity([salt, self.next_index]);
        // Each `Purpose` selects an independent random value. Its name has no other meaning here.
        let gap_ns = match arrivals {
            Arrivals::Poisson => exponential(interval_ns, random.draw(Purpose::Generate).bits()),
            // The first message is due at `phase_ns` itself.
            Arrivals::Constant if self.next_index == 0 => 0,
            Arrivals::Constant => interval_ns,
            Arrivals::ClosedLoop | Arrivals::Log => return None,
        };
        let jitter_ns = random.draw(Purpose::Latency).between(0, jitter_us.saturating_mul(1_000));
        self.next_index += 1;
        self.nominal_ns = self.nominal_ns.saturating_add(gap_ns);
        self.last_ns = self.last_ns.max(self.nominal_ns.saturating_add(jitter_ns));
        Some(self.last_ns)
    }
}

/// Fractional bits of the fixed-point logarithm.
const PRECISION: u32 = 24;

/// The natural logarithm of 2, with [`PRECISION`] fractional bits.
const LN_2: u128 = 11_629_080;

/// Fractional bits of the mantissa in [`log2_fraction`]. With 31, its square still fits into a `u64`.
const MANTISSA_PRECISION: u32 = 31;

/// The fractional part of `log2(value)`, with [`PRECISION`] bits. `value` must not be 0.
fn log2_fraction(value: u64) -> u64 {
    // Scale the value by a power of two into [1, 2), which changes only the integer part of its logarithm.
    let normalized = value << value.leading_zeros();
    let mut mantissa = normalized >> (u64::BITS - 1 - MANTISSA_PRECISION);
    let mut fraction = 0;
    for _ in 0..PRECISION {
        // Squaring doubles the logarithm. If the square is 2 or more, the next bit is 1 and the square is
        // halved.
        mantissa = (mantissa * mantissa) >> MANTISSA_PRECISION;
        let next_bit = mantissa >> (MANTISSA_PRECISION + 1);
        mantissa >>= next_bit;
        fraction = (fraction << 1) | next_bit;
    }
    fraction
}

/// Maps uniform bits to an exponential distribution: `-mean * ln(bits / 2^64)`.
pub(crate) fn exponential(mean: u64, bits: u64) -> u64 {
    let bits = bits.max(1);
    // The integer part of log2(bits) is 63 - leading zeros, so -log2(bits / 2^64) is leading zeros + 1 -
    // fraction.
    let negative_log2 = (u64::from(bits.leading_zeros() + 1) << PRECISION) - log2_fraction(bits);
    // ln(x) = log2(x) * ln(2). The shift removes the fractional bits of both factors.
    let sample = (u128::from(mean) * u128::from(negative_log2) * LN_2) >> (2 * PRECISION);
    u64::try_from(sample).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exponential_matches_the_floating_point_logarithm() {
        for bits in [1, 12_345, 1 << 40, u64::MAX / 3, 1 << 63, u64::MAX / 10 * 9, u64::MAX] {
            let expected = -1e6 * (bits as f64 / u64::MAX as f64).ln();
            assert!((exponential(1_000_000, bits) as f64 - expected).abs() < 2.0, "{bits}");
        }
        assert_eq!(exponential(u64::MAX, 0), u64::MAX);
    }
}
