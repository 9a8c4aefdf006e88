//! Describes how much the rounds of a calibration differ, which shows how far its profile can be trusted.

use super::percentile_of;

/// The range of one measurement over the rounds, in percent of its median.
#[derive(Clone, Debug)]
pub(super) struct Spread {
    name: &'static str,
    samples: usize,
    low_percent: i64,
    high_percent: i64,
}

impl Spread {
    /// `None` for a single sample, which has no spread.
    pub fn of(name: &'static str, samples: &[u64]) -> Option<Self> {
        if samples.len() < 2 {
            return None;
        }
        let median = percentile_of(samples, 50).max(1).cast_signed();
        let deviation = |percent| 100 * (percentile_of(samples, percent).cast_signed() - median) / median;
        Some(Self { name, samples: samples.len(), low_percent: deviation(10), high_percent: deviation(90) })
    }
}

/// The spreads as a table in TOML comments.
pub(super) fn to_comments(spreads: &[Spread]) -> String {
    if spreads.is_empty() {
        return "# One round cannot show how much this machine varies.\n".to_owned();
    }
    let mut text = "# How much the rounds differ: p10 and p90, relative to the median.\n".to_owned();
    for Spread { name, samples, low_percent, high_percent } in spreads {
        text += &format!("#   {name:<26}{low_percent:>+4} % to {high_percent:>+4} % in {samples} samples\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_period_shows_in_the_spread_but_a_single_stall_does_not() {
        let describe = |slow: &[u64]| {
            let samples = [&[100; 16], slow].concat();
            to_comments(&Vec::from_iter(Spread::of("probe", &samples)))
        };
        assert!(describe(&[150; 4]).ends_with("+0 % to  +50 % in 20 samples\n"));
        assert!(describe(&[9_000]).ends_with("+0 % to   +0 % in 17 samples\n"));
    }
}
