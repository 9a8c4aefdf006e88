//! Decides when a protection may forget what has expired.
//!
//! A protection refuses whatever it may have forgotten. If it forgets a message while its wall clock is ahead, it can
//! therefore refuse new messages until true time has caught up. So unless it needs the room, it believes only the
//! earliest time that its recent readings of the clock allow.

use crate::host::Host;
use crate::units::{MonotonicNs, WallMs};
use std::collections::VecDeque;

/// How long an expired record is kept by default, in milliseconds of running time.
pub const RETENTION_MS: u64 = 3_600_000;

/// The number of rounds in a retention. A round forgets many records at once, which share the flush of a watermark.
const ROUNDS: usize = 12;

/// Age leaves this many rounds, because a node that is rarely called may have read its clock only while that was wrong.
const FEWEST_ROUNDS: usize = 3;

/// The readings of the wall clock in a part of the retention.
#[derive(Clone, Copy, Debug)]
struct Round {
    began_ms: u64,
    /// The lowest difference between the wall clock and the monotonic clock.
    lowest_offset_ms: i128,
}

/// The recent readings of a node's wall clock.
#[derive(Clone, Debug)]
pub(crate) struct ClockHistory {
    retention_ms: u64,
    /// The latest rounds, oldest first. The first is the last one that began a retention ago, if there is one.
    rounds: VecDeque<Round>,
    /// The lowest offset in `rounds`.
    lowest_offset_ms: i128,
    wall: WallMs,
    running_ms: u64,
}

impl ClockHistory {
    /// Starts with the present reading of the host's clocks.
    pub fn new(retention_ms: u64, host: &Host) -> Self {
        Self::starting_at(retention_ms, host.wall_now(), host.monotonic_now())
    }

    fn starting_at(retention_ms: u64, wall: WallMs, monotonic: MonotonicNs) -> Self {
        let mut history =
            Self { retention_ms, rounds: VecDeque::new(), lowest_offset_ms: i128::MAX, wall, running_ms: 0 };
        history.note(wall, monotonic);
        history
    }

    /// Adds a reading of the host's clocks, and returns that of the wall clock.
    pub fn read(&mut self, host: &Host) -> WallMs {
        self.note(host.wall_now(), host.monotonic_now());
        self.wall
    }

    fn note(&mut self, wall: WallMs, monotonic: MonotonicNs) {
        self.wall = wall;
        self.running_ms = monotonic.0 / 1_000_000;
        let offset_ms = i128::from(wall.0) - i128::from(self.running_ms);
        let round_ms = self.retention_ms.div_ceil(ROUNDS as u64);
        if let Some(round) = self.rounds.back_mut()
            && self.running_ms.saturating_sub(round.began_ms) < round_ms
        {
            round.lowest_offset_ms = round.lowest_offset_ms.min(offset_ms);
            self.lowest_offset_ms = self.lowest_offset_ms.min(offset_ms);
            return;
        }
        self.rounds.push_back(Round { began_ms: self.running_ms, lowest_offset_ms: offset_ms });
        while self.rounds.len() > FEWEST_ROUNDS
            && self.running_ms.saturating_sub(self.rounds[1].began_ms) >= self.retention_ms
        {
            self.rounds.pop_front();
        }
        self.lowest_offset_ms =
            self.rounds.iter().map(|round| round.lowest_offset_ms).fold(offset_ms, i128::min);
    }

    /// The latest reading of the wall clock.
    pub const fn now(&self) -> WallMs {
        self.wall
    }

    /// The present time, if the lowest of the recent readings was right.
    pub fn earliest_now(&self) -> WallMs {
        self.earliest_at(self.running_ms)
    }

    /// A record with an earlier expiry has been expired for the whole retention. This rises once in a round.
    pub fn forget_before(&self) -> WallMs {
        if self.retention_ms == 0 {
            return self.wall;
        }
        let oldest_ms = self.rounds[0].began_ms;
        match self.rounds[self.rounds.len() - 1].began_ms.checked_sub(self.retention_ms) {
            Some(retention_ago_ms) if retention_ago_ms >= oldest_ms => self.earliest_at(retention_ago_ms),
            // The clock may have been wrong since the boot.
            _ => WallMs(0),
        }
    }

    fn earliest_at(&self, running_ms: u64) -> WallMs {
        let earliest_ms = (self.lowest_offset_ms + i128::from(running_ms)).max(0);
        WallMs(u64::try_from(earliest_ms).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: u64 = 60_000;
    const DAY_MS: u64 = 1_440 * MINUTE_MS;
    const BOOT_MS: u64 = 1_000 * DAY_MS;

    fn booted(ahead_ms: u64) -> ClockHistory {
        ClockHistory::starting_at(RETENTION_MS, WallMs(BOOT_MS + ahead_ms), MonotonicNs(0))
    }

    /// Reads the clock in this minute after the boot, and returns `forget_before` in minutes after the boot.
    fn read(history: &mut ClockHistory, minute: u64, ahead_ms: u64) -> Option<u64> {
        let running_ms = minute * MINUTE_MS;
        history.note(WallMs(BOOT_MS + running_ms + ahead_ms), MonotonicNs(running_ms * 1_000_000));
        Some(history.forget_before().0.checked_sub(BOOT_MS)? / MINUTE_MS)
    }

    #[test]
    fn a_correct_clock_forgets_after_an_hour_in_rounds_of_five_minutes() {
        let mut history = booted(0);
        for minute in 0..200_u64 {
            assert_eq!(read(&mut history, minute, 0), (minute / 5 * 5).checked_sub(60), "{minute}");
        }
        assert_eq!(read(&mut booted(0), 600, 0), Some(540), "one late reading is enough");
    }

    #[test]
    fn a_clock_that_jumps_ahead_is_believed_only_after_an_hour() {
        let mut history = booted(0);
        for minute in 0..160 {
            let ahead_ms = if minute < 100 { 0 } else { DAY_MS };
            assert!(read(&mut history, minute, ahead_ms) <= minute.checked_sub(60), "{minute}");
            assert_eq!(history.earliest_now(), WallMs(BOOT_MS + minute * MINUTE_MS));
        }
        assert_eq!(read(&mut history, 160, DAY_MS), Some(1_440 + 100));
        assert_eq!(read(&mut history, 161, 0), Some(100), "a correction counts at once");
    }

    #[test]
    fn a_clock_that_is_ahead_at_the_boot_forgets_nothing_in_the_first_hour() {
        let mut history = booted(DAY_MS);
        assert_eq!(read(&mut history, 59, DAY_MS), None);
        assert_eq!(read(&mut history, 65, 0), Some(5));
    }

    #[test]
    fn a_quiet_node_believes_a_corrected_clock_at_the_third_call() {
        let mut history = booted(0);
        let believed = [60, 120, 180].map(|minute| read(&mut history, minute, DAY_MS));
        assert_eq!(believed, [Some(0), Some(60), Some(1_440 + 120)]);
    }

    #[test]
    fn two_errors_without_a_reading_between_them_are_not_taken_for_a_long_one() {
        let mut history = booted(0);
        read(&mut history, 100, DAY_MS);
        assert_eq!(read(&mut history, 300, DAY_MS), Some(240));
    }
}
