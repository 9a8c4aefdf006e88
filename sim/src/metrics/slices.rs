//! Divides simulated time into the slices that all time series of a run share.

use crate::plan::Plan;
use crate::units::SimTime;

/// The maximum number of slices in a time series. The last one also holds everything that happens after it.
pub const MAX_SLICES: usize = 7_680;

/// The maximum number of slices in the period with faults. A run can take much longer to settle, but is then
/// mostly idle.
const SLICES_WITH_FAULTS: u64 = 240;

/// The maximum number of slices up to the planned end. The rest are for a run that continues to drain its
/// backlog.
const PLANNED_SLICES: u64 = MAX_SLICES as u64 / 4;

const MIN_WIDTH_NS: u64 = 1_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Slices {
    width_ns: u64,
}

impl Default for Slices {
    fn default() -> Self {
        Self { width_ns: MIN_WIDTH_NS }
    }
}

impl Slices {
    pub fn of(plan: &Plan) -> Self {
        Self::covering(SimTime::from_us(plan.quiesce_us), SimTime::from_us(plan.end_us))
    }

    /// The width is a round number, so that a round rate gives the same count in every slice.
    fn covering(quiesce: SimTime, end: SimTime) -> Self {
        let least_ns = quiesce.0.div_ceil(SLICES_WITH_FAULTS).max(end.0.div_ceil(PLANNED_SLICES));
        let mut round =
            (0..15).flat_map(|power| [1, 2, 5].map(|factor| factor * MIN_WIDTH_NS * 10_u64.pow(power)));
        Self { width_ns: round.find(|width_ns| *width_ns >= least_ns).unwrap_or(least_ns) }
    }

    pub const fn width_ns(self) -> u64 {
        self.width_ns
    }

    #[inline]
    pub fn index(self, at: SimTime) -> usize {
        (at.0 / self.width_ns).min(MAX_SLICES as u64 - 1) as usize
    }

    /// The value for `at` in a series, which is extended with zeros as needed.
    #[inline]
    pub fn entry(self, series: &mut Vec<u64>, at: SimTime) -> &mut u64 {
        let index = self.index(at);
        if index >= series.len() {
            series.resize(index + 1, 0);
        }
        &mut series[index]
    }

    /// Raises the value for `at` to at least `value`.
    #[inline]
    pub fn raise(self, series: &mut Vec<u64>, at: SimTime, value: u64) {
        let peak = self.entry(series, at);
        *peak = value.max(*peak);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn the_width_follows_the_period_with_faults_unless_the_run_is_far_longer() {
        let width_ms = |quiesce_s, end_s| {
            Slices::covering(SimTime(quiesce_s * SECOND), SimTime(end_s * SECOND)).width_ns / 1_000_000
        };
        assert_eq!([width_ms(12, 17), width_ms(12, 90), width_ms(13, 17)], [50, 50, 100]);
        assert_eq!(width_ms(12, 1_800), 1_000);
    }

    #[test]
    fn the_last_slice_holds_everything_later() {
        let slices = Slices::covering(SimTime(12 * SECOND), SimTime(17 * SECOND));
        let mut series = Vec::new();
        for at_ns in [0, 49_999_999, 50_000_000, 1_000 * SECOND, u64::MAX] {
            *slices.entry(&mut series, SimTime(at_ns)) += 1;
        }
        assert_eq!((series.len(), &series[..3], series.last()), (MAX_SLICES, &[2, 1, 0][..], Some(&2)));
    }
}
