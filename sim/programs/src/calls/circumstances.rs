//! What a node's machine has told its engines, over all boots. It confirms refusals that name the clock or the disk.

use groundhog_core::units::Life;
use groundhog_engine::units::WallMs;
use std::ops::RangeInclusive;

#[derive(Default)]
pub struct Circumstances {
    latest_reading: WallMs,
    highest_reading: WallMs,
    /// The readings before and after each step back of the wall clock.
    steps_back: Vec<(WallMs, WallMs)>,
    /// The latest boot in which a disk call has failed.
    pub disk_failed_in: Option<Life>,
    /// The latest boot in which the machine has begun to shut down.
    pub shuts_down_in: Option<Life>,
}

/// A reading of the wall clock, and its position among the others.
#[derive(Clone, Copy, Default)]
pub struct ClockMark {
    reading: WallMs,
    earlier_steps_back: usize,
}

impl Circumstances {
    /// Notes a reading, and returns whether the clock has stepped back.
    pub fn add_reading(&mut self, now: WallMs) -> bool {
        let previous = std::mem::replace(&mut self.latest_reading, now);
        self.highest_reading = self.highest_reading.max(now);
        if now < previous {
            self.steps_back.push((previous, now));
        }
        now < previous
    }

    pub const fn mark(&self) -> ClockMark {
        ClockMark { reading: self.latest_reading, earlier_steps_back: self.steps_back.len() }
    }

    /// The lowest and the highest reading from `mark` on.
    pub fn readings_since(&self, mark: ClockMark) -> RangeInclusive<WallMs> {
        let mut lowest = mark.reading;
        let mut highest = self.latest_reading;
        for &(before, after) in &self.steps_back[mark.earlier_steps_back..] {
            lowest = lowest.min(after);
            highest = highest.max(before);
        }
        lowest..=highest
    }

    pub const fn highest_reading(&self) -> WallMs {
        self.highest_reading
    }

    pub const fn has_stepped_back(&self) -> bool {
        !self.steps_back.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_readings_from_a_mark_on_count() {
        let mut circumstances = Circumstances::default();
        for reading in [90, 1, 50] {
            circumstances.add_reading(WallMs(reading));
        }
        let mark = circumstances.mark();
        for reading in [70, 20, 30] {
            circumstances.add_reading(WallMs(reading));
        }
        assert_eq!(circumstances.readings_since(mark), WallMs(20)..=WallMs(70));
        assert_eq!(circumstances.highest_reading(), WallMs(90));
    }
}
