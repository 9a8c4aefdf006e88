//! Chooses when the faults or bursts of a series start during steady traffic.
//!
//! Steady traffic has a warm-up, and then a *window* in which metrics are measured. The scenario gives a
//! series either a fixed count, which applies only to the window, or a rate, which covers the warm-up too. In
//! both cases, `count` below is the number of occurrences expected in the window.

use crate::plan::Dice;
use crate::plan::traffic::schedule::exponential;
use crate::sorted::SharedSort;
use std::ops::Range;

/// `Offset::Early` is limited to about the largest possible offset divided by this.
const EARLY_DIVISOR: u64 = 10;

/// How far into the window the first of several evenly spaced occurrences may start.
#[derive(Clone, Copy)]
pub(super) enum Offset {
    /// Near the beginning, so that the recovery is measured too. This suits a scenario with only one series.
    /// `cycle_us` is the time after which the traffic repeats.
    Early { cycle_us: u64 },
    /// Anywhere, as long as all occurrences fit. Several series then overlap only by chance.
    Any,
}

/// Where the occurrences of one series may start.
pub(super) struct Timing {
    /// `None` for a series with a fixed count. For a series with a rate, the time from which the rate
    /// applies: the start of the warm-up, which precedes the window.
    pub rate_from_us: Option<u64>,
    /// The measured time.
    pub window_us: Range<u64>,
    /// The duration of one occurrence.
    pub length_us: u64,
}

impl Timing {
    /// The last start from which an occurrence ends inside the window. The window excludes its end, so an
    /// instant counts as 1 us long.
    pub fn last_start_us(&self) -> u64 {
        self.window_us.end.saturating_sub(self.length_us.max(1)).max(self.window_us.start)
    }

    /// `count` evenly spaced starts in the window, shifted by a random offset. A rate adds starts in the
    /// warm-up. `max_spacing_us` applies to a fixed count.
    pub fn even_starts(&self, count: u64, max_spacing_us: u64, offset: Offset, dice: &mut Dice) -> Vec<u64> {
        if count == 0 {
            return Vec::new();
        }
        let room_for_starts_us = self.last_start_us() - self.window_us.start;
        let even_spacing_us = (self.window_us.end - self.window_us.start) / count;
        // The step is the time between starts in the window. A fixed count takes shorter steps if the last
        // occurrence would otherwise end after the window. A rate is exact instead, and lets that happen.
        let fitting_step_us = room_for_starts_us.checked_div(count - 1).unwrap_or(u64::MAX);
        let step_us = match self.rate_from_us {
            Some(_) => even_spacing_us,
            None => even_spacing_us.min(fitting_step_us).min(max_spacing_us),
        };
        // The room that the steps leave is how far the whole series can be shifted.
        let max_offset_us = room_for_starts_us.checked_sub(step_us * (count - 1)).unwrap_or(step_us);
        let offset_bound_us = match offset {
            // Round up to whole cycles, so that the start is equally likely at every point of the traffic's
            // pattern.
            Offset::Early { cycle_us } => {
                let early_us = (max_offset_us / EARLY_DIVISOR).max(1);
                early_us.next_multiple_of(cycle_us).min(max_offset_us)
            }
            Offset::Any => max_offset_us,
        };
        let first_us = self.window_us.start + random_fraction_of(offset_bound_us, dice);
        // A rate continues backwards from the first start to the beginning of the warm-up.
        let warmup_count = match self.rate_from_us {
            Some(from_us) => (first_us - from_us).checked_div(even_spacing_us).unwrap_or(0),
            None => 0,
        };
        let in_warmup = (1..=warmup_count).rev().map(|index| first_us - index * even_spacing_us);
        let in_window = (0..count).map(|index| first_us + index * step_us);
        in_warmup.chain(in_window).collect()
    }

    /// Independent starts. A rate is a Poisson process, with `count` starts expected in the window. A fixed
    /// count gives exactly `count` uniform starts.
    pub fn independent_starts(&self, count: u64, dice: &mut Dice) -> Vec<u64> {
        let Range { start, end } = self.window_us;
        let mut starts = Vec::new();
        match self.rate_from_us {
            Some(from_us) if count > 0 => {
                let mean_gap_ns = ((end - start) * 1_000 / count).max(1);
                let mut at_ns = from_us * 1_000;
                loop {
                    at_ns = at_ns.saturating_add(exponential(mean_gap_ns, dice.bits()));
                    if at_ns >= end * 1_000 {
                        break;
                    }
                    // An occurrence that would end after the window is moved earlier.
                    starts.push((at_ns / 1_000).min(self.last_start_us()));
                }
            }
            _ => {
                let room_for_starts_us = self.last_start_us() - start;
                starts.extend((0..count).map(|_| start + random_fraction_of(room_for_starts_us, dice)));
            }
        }
        starts.order();
        starts
    }
}

/// A uniform value below `bound`. For the same random bits it grows in proportion to `bound`, whereas
/// `bits % bound` would jump. The trials of a capacity search with similar settings thus get similar times.
fn random_fraction_of(bound: u64, dice: &mut Dice) -> u64 {
    // Treat the 64 random bits as a fraction in [0, 1).
    ((u128::from(bound) * u128::from(dice.bits())) >> u64::BITS) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn even_occurrences_lie_inside_the_window_and_do_not_overlap() {
        for seed in 0..50 {
            for (count, length_us) in [(1, 0), (1, 6_000), (6, 1_000), (7, 10)] {
                let timing = Timing { rate_from_us: None, window_us: 1_000..7_000, length_us };
                let starts =
                    timing.even_starts(count, u64::MAX, Offset::Any, &mut Dice::new(seed, "test", 0));
                assert_eq!(starts.len() as u64, count);
                assert!(starts[0] >= 1_000 && starts[starts.len() - 1] + length_us <= 7_000, "{starts:?}");
                assert!(starts.windows(2).all(|pair| pair[0] + length_us <= pair[1]), "{starts:?}");
            }
        }
    }

    #[test]
    fn a_rate_covers_the_warm_up_too() {
        // The warm-up is half as long as the window, so it adds half as many occurrences.
        const IN_WINDOW: u64 = 6;
        const TOTAL: usize = 9;
        const SEEDS: u64 = 400;
        let timing = Timing { rate_from_us: Some(0), window_us: 30_000..90_000, length_us: 1 };
        let offset = Offset::Early { cycle_us: 100 };
        assert_eq!(
            timing.even_starts(IN_WINDOW, u64::MAX, offset, &mut Dice::new(0, "test", 0)).len(),
            TOTAL
        );

        let poisson_count =
            |seed| timing.independent_starts(IN_WINDOW, &mut Dice::new(seed, "test", 0)).len();
        let poisson_total: usize = (0..SEEDS).map(poisson_count).sum();
        // The total is a Poisson count with a mean of 3,600. Allow about 3 standard deviations of 60.
        assert!(poisson_total.abs_diff(TOTAL * SEEDS as usize) < 200, "{poisson_total}");
    }
}
