//! The clock of all limits on real time. It stands still while the process is suspended, as by Ctrl-Z.
//!
//! A thread reads the clock several times a second, so a longer gap between two readings is a suspension. Whichever
//! thread reads it first afterwards notices the gap, so no limit can expire in between.

use std::ops::{Add, Sub};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const TICK: Duration = Duration::from_millis(100);
const LONGEST_GAP: Duration = Duration::from_secs(1);

/// `None` until the thread has started.
static READINGS: Mutex<Option<Readings>> = Mutex::new(None);

struct Readings {
    latest: std::time::Instant,
    suspended: Duration,
}

impl Readings {
    fn take(&mut self, now: std::time::Instant) -> Instant {
        let gap = now - self.latest;
        if gap > LONGEST_GAP {
            self.suspended += gap;
        }
        self.latest = now;
        Instant(now - self.suspended)
    }
}

/// Starts the thread, unless it is running. Until then, suspensions count like any other time.
pub fn watch_for_suspensions() -> std::io::Result<()> {
    let mut readings = READINGS.lock().unwrap_or_else(PoisonError::into_inner);
    if readings.is_none() {
        let keep_reading = || loop {
            std::thread::sleep(TICK);
            Instant::now();
        };
        std::thread::Builder::new().name("groundhog-clock".to_owned()).spawn(keep_reading)?;
        *readings = Some(Readings { latest: std::time::Instant::now(), suspended: Duration::ZERO });
    }
    Ok(())
}

/// Like the standard type, on this clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(std::time::Instant);

impl Instant {
    pub fn now() -> Self {
        let mut readings = READINGS.lock().unwrap_or_else(PoisonError::into_inner);
        let now = std::time::Instant::now();
        readings.as_mut().map_or(Self(now), |readings| readings.take(now))
    }

    pub fn checked_add(self, time: Duration) -> Option<Self> {
        self.0.checked_add(time).map(Self)
    }

    pub fn elapsed(self) -> Duration {
        Self::now().saturating_duration_since(self)
    }

    pub fn saturating_duration_since(self, earlier: Self) -> Duration {
        self.0.saturating_duration_since(earlier.0)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, time: Duration) -> Self {
        Self(self.0 + time)
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, time: Duration) -> Self {
        Self(self.0 - time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_gap_between_two_readings_does_not_count() {
        let start = std::time::Instant::now();
        let mut readings = Readings { latest: start, suspended: Duration::ZERO };
        let elapsed_ticks = [1, 351, 353].map(|ticks| readings.take(start + ticks * TICK).0 - start);
        assert_eq!(elapsed_ticks, [TICK, TICK, 3 * TICK]);
    }
}
