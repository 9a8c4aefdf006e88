//! The errors that a node's clocks really had during an interval.
//!
//! Invariants use them to convert between true simulated time and time on the node's monotonic clock.

/// How a node's clocks really ran during an interval. The default describes perfect clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClockSpan {
    /// The oscillator's largest error on the slow side, in parts per million.
    pub slow_ppm: u64,
    /// The oscillator's largest error on the fast side, in parts per million.
    pub fast_ppm: u64,
    /// How long the machine was paused.
    pub paused_ns: u64,
    /// How far the wall clock was behind true time at worst, rounded up.
    pub behind_ms: u64,
    /// How far the wall clock was ahead of true time at worst.
    pub ahead_ms: u64,
    /// The most time that the wall clock lost between any two instants, by a step, a freeze, drift or its correction.
    pub lost_ms: u64,
}

const MILLION: u64 = 1_000_000;

/// Computes `ns * numerator / denominator`, rounded up and saturating.
fn scale(ns: u64, numerator: u64, denominator: u64) -> u64 {
    let scaled = (u128::from(ns) * u128::from(numerator)).div_ceil(denominator.into());
    u64::try_from(scaled).unwrap_or(u64::MAX)
}

impl ClockSpan {
    /// The most true time that a wait of `ns` on the monotonic clock can take.
    pub fn longest_ns(&self, ns: u64) -> u64 {
        scale(ns, MILLION, MILLION - self.slow_ppm).saturating_add(self.paused_ns)
    }

    /// The most by which the wall clock can gain on the monotonic clock in `ns` of true time, including the rounding of
    /// both to milliseconds.
    #[doc(hidden)]
    pub fn most_gained_ms(&self, ns: u64) -> u64 {
        let monotonic_lag_ms = (self.longest_ns(ns) - ns).div_ceil(1_000_000);
        self.ahead_ms.saturating_add(self.behind_ms).saturating_add(monotonic_lag_ms).saturating_add(2)
    }

    /// The least true time that a wait of `ns` on the monotonic clock can take.
    pub fn shortest_ns(&self, ns: u64) -> u64 {
        scale(ns, MILLION, MILLION + self.fast_ppm)
    }

    /// The most by which the monotonic clock can advance in `ns` of true time.
    pub fn most_elapsed_ns(&self, ns: u64) -> u64 {
        scale(ns, MILLION + self.fast_ppm, MILLION)
    }
}
