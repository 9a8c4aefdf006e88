//! The start times of a series within the measured time of steady traffic.
//!
//! A *series* is all the occurrences of one kind of fault or burst in a scenario. The scenario gives either their count, or
//! a rate (a count per period).

use crate::plan::Dice;
use crate::plan::traffic::schedule::exponential;
use std::ops::Range;

/// If a scenario has only one series, it starts within about the first tenth of its possible start times, so that the
/// recovery from it is measured too.
const EARLY_DIVISOR: u64 = 10;

/// Where the occurrences of one series may start.
pub(super) struct Timing {
    /// `None` for a series with a fixed count. For a series with a rate, the time from which the rate applies: the start
    /// of the warm-up, which precedes the window.
    pub rate_from_us: Option<u64>,
    /// The measured time.
    pub window_us: Range<u64>,
    /// The duration of one occurrence.
    pub length_us: u64,
}

impl Timing {
    /// The last start from which an occurrence ends inside the window.
    pub fn last_start_us(&self) -> u64 {
        self.window_us.end.saturating_sub(self.length_us.max(1)).max(self.window_us.start)
    }

    /// `count` evenly spaced starts in the window, shifted by a random offset. A rate adds starts in the warm-up.
    ///
    /// `cycle_us` is the time after which the traffic repeats. It is given only if the scenario has no other series, and
    /// keeps the offset small. Otherwise any offset that fits is possible, so that series overlap only by chance.
    pub fn even(&self, count: u64, cycle_us: Option<u64>, dice: &mut Dice) -> Vec<u64> {
        if count == 0 {
            return Vec::new();
        }
        let start_range_us = self.last_start_us() - self.window_us.start;
        let spacing_us = (self.window_us.end - self.window_us.start) / count;
        // Use less than the even spacing if the last occurrence would otherwise end after the window.
        let step_us = spacing_us.min(start_range_us.checked_div(count - 1).unwrap_or(u64::MAX));
        let max_offset_us = start_range_us - step_us * (count - 1);
        let offset_range_us = match cycle_us {
            // Round up to whole cycles, so that the start is equally likely at every point of the traffic's pattern.
            Some(cycle_us) => {
                (max_offset_us / EARLY_DIVISOR).max(1).next_multiple_of(cycle_us).min(max_offset_us)
            }
            None => max_offset_us,
        };
        let first_us = self.window_us.start + fraction_of(offset_range_us, dice);
        let warmup_count = self.rate_from_us.and_then(|from_us| (first_us - from_us).checked_div(spacing_us));
        let in_warmup = (1..=warmup_count.unwrap_or(0)).rev().map(|index| first_us - index * spacing_us);
        in_warmup.chain((0..count).map(|index| first_us + index * step_us)).collect()
    }

    /// Independent starts: a Poisson process with `count` expected in the window for a rate, otherwise exactly `count`.
    pub fn independent(&self, count: u64, dice: &mut Dice) -> Vec<u64> {
        let Range { start, end } = self.window_us;
        let mut starts = Vec::new();
        match self.rate_from_us {
            Some(from_us) if count > 0 => {
                let mean_ns = ((end - start) * 1_000 / count).max(1);
                let mut at_ns = from_us * 1_000;
                loop {
                    at_ns = at_ns.saturating_add(exponential(mean_ns, dice.bits()));
                    if at_ns >= end * 1_000 {
                        break;
                    }
                    starts.push((at_ns / 1_000).min(self.last_start_us()));
                }
            }
            _ => starts.extend((0..count).map(|_| start + fraction_of(self.last_start_us() - start, dice))),
        }
        starts.sort_unstable();
        starts
    }
}

/// A uniform value below `whole` that scales with it, so that neighbouring trials of a search get similar times.
fn fraction_of(whole: u64, dice: &mut Dice) -> u64 {
    ((u128::from(whole) * u128::from(dice.bits())) >> u64::BITS) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn even_occurrences_lie_inside_the_window_and_do_not_overlap() {
        for seed in 0..50 {
            for (count, length_us) in [(1, 0), (1, 6_000), (6, 1_000), (7, 10)] {
                let timing = Timing { rate_from_us: None, window_us: 1_000..7_000, length_us };
                let starts = timing.even(count, None, &mut Dice::new(seed, "test", 0));
                assert_eq!(starts.len() as u64, count);
                assert!(starts[0] >= 1_000 && starts[starts.len() - 1] + length_us <= 7_000, "{starts:?}");
                assert!(starts.windows(2).all(|pair| pair[0] + length_us <= pair[1]), "{starts:?}");
            }
        }
    }

    #[test]
    fn a_rate_covers_the_warm_up_too() {
        let timing = Timing { rate_from_us: Some(0), window_us: 30_000..90_000, length_us: 1 };
        assert_eq!(timing.even(6, Some(100), &mut Dice::new(0, "test", 0)).len(), 9);
        let poisson: usize =
            (0..400).map(|seed| timing.independent(6, &mut Dice::new(seed, "test", 0)).len()).sum();
        // The standard deviation is 60.
        assert!(poisson.abs_diff(9 * 400) < 200, "{poisson}");
    }
}
