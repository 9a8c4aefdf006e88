//! When the messages of one sender are due. Uses integer arithmetic only, so that every platform agrees.

use crate::random::{Purpose, RandomSource};
use serde::{Deserialize, Serialize};

/// The arrival process of one sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Arrivals {
    Constant,
    Poisson,
    /// The action's `count` is the number of messages in flight, not the total.
    ClosedLoop,
}

/// The `options` of a send action. Times are relative to the action's `at_us`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Schedule {
    pub arrivals: Arrivals,
    /// Mean time between two messages.
    pub interval_ns: u64,
    /// Offset of the first message, which interleaves constant-rate senders.
    pub phase_ns: u64,
    pub jitter_us: u64,
    pub warmup_us: u64,
    pub duration_us: u64,
    /// Selects the random numbers. Unlike node and action ids, it is not renumbered by the shrinker.
    pub salt: u64,
}

impl Schedule {
    /// The length of the warm-up and the measurement together.
    pub fn length_us(&self) -> u64 {
        self.warmup_us.saturating_add(self.duration_us)
    }

    pub fn send_times(self, seed: u64) -> SendTimes {
        SendTimes {
            schedule: self,
            draws: RandomSource::new(seed),
            ordinal: 0,
            nominal_ns: self.phase_ns,
            last_ns: 0,
        }
    }
}

/// The send times of an open loop in nanoseconds, ascending and endless.
pub(crate) struct SendTimes {
    schedule: Schedule,
    draws: RandomSource,
    ordinal: u64,
    /// The last send time without its jitter.
    nominal_ns: u64,
    last_ns: u64,
}

impl Iterator for SendTimes {
    type Item = u64;

    fn next(&mut self) -> Option<u64> {
        let Schedule { arrivals, interval_ns, jitter_us, salt, .. } = self.schedule;
        let random = self.draws.identity([salt, self.ordinal]);
        let gap_ns = match arrivals {
            Arrivals::Poisson => exponential(interval_ns, random.draw(Purpose::Generate).bits()),
            _ if self.ordinal == 0 => 0,
            _ => interval_ns,
        };
        let jitter_ns = random.draw(Purpose::Latency).between(0, jitter_us.saturating_mul(1_000));
        self.ordinal += 1;
        self.nominal_ns = self.nominal_ns.saturating_add(gap_ns);
        self.last_ns = self.last_ns.max(self.nominal_ns.saturating_add(jitter_ns));
        Some(self.last_ns)
    }
}

/// Fractional bits of the fixed-point logarithm.
const PRECISION: u32 = 24;

/// The natural logarithm of 2, with [`PRECISION`] fractional bits.
const LN_2: u128 = 11_629_080;

/// Maps uniform bits to an exponential distribution: `-mean * ln(bits / 2^64)`.
pub(crate) fn exponential(mean: u64, bits: u64) -> u64 {
    let bits = bits.max(1);
    let zeros = bits.leading_zeros();
    // The mantissa is in [1, 2) with 31 fractional bits. Each squaring yields one bit of its binary logarithm.
    let mut mantissa = (bits << zeros) >> 32;
    let mut fraction = 0;
    for _ in 0..PRECISION {
        mantissa = (mantissa * mantissa) >> 31;
        let bit = mantissa >> 32;
        mantissa >>= bit;
        fraction = fraction << 1 | bit;
    }
    let negative_log2 = (u64::from(zeros + 1) << PRECISION) - fraction;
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
