//! Divides simulated time into the slices that all time series of a run share.
//!
//! A time series is a vector with one value for each slice. All slices have the same width, which is chosen
//! from the plan so that the number of slices stays bounded.

use crate::plan::Plan;
use crate::units::SimTime;

/// The maximum number of slices in a time series. The last one also holds everything that happens after it.
pub const MAX_SLICES: usize = 7_680;

/// The maximum number of slices in the period with faults, which is from the start to `Plan::quiesce_us`.
/// This limit normally decides the width. A run can take much longer to settle, but is then mostly idle, and
/// a width that followed its whole length would blur the faults.
const SLICES_WITH_FAULTS: u64 = 240;

/// The maximum number of slices up to `Plan::end_us`. A run can continue past that time to drain its backlog,
/// so this leaves room for it to last four times as long.
const PLANNED_SLICES: u64 = MAX_SLICES as u64 / 4;

const MIN_WIDTH_NS: u64 = 1_000;

/// How many powers of ten the round widths span. The widest is about 16 years.
const WIDTH_DECADES: u32 = 15;

#[derive(Clone, Copy, Debug)]
pub struct Slices {
    width_ns: u64,
}

impl Default for Slices {
    fn default() -> Self {
        Self { width_ns: MIN_WIDTH_NS }
    }
}

impl Slices {
    /// The slices for a run of `plan`.
    pub fn for_plan(plan: &Plan) -> Self {
        Self::covering(SimTime::from_us(plan.quiesce_us), SimTime::from_us(plan.end_us))
    }

    /// Chooses the narrowest width that keeps to both limits on the number of slices. It is a round number
    /// (1, 2 or 5 times a power of ten), so that a round rate gives the same count in every slice.
    fn covering(faults_end: SimTime, run_end: SimTime) -> Self {
        let min_for_faults_ns = faults_end.0.div_ceil(SLICES_WITH_FAULTS);
        let min_for_run_ns = run_end.0.div_ceil(PLANNED_SLICES);
        let min_width_ns = min_for_faults_ns.max(min_for_run_ns);
        let decades_ns = (0..WIDTH_DECADES).map(|power| MIN_WIDTH_NS * 10_u64.pow(power));
        let mut round_widths_ns = decades_ns.flat_map(|decade_ns| [decade_ns, 2 * decade_ns, 5 * decade_ns]);
        Self { width_ns: round_widths_ns.find(|width_ns| *width_ns >= min_width_ns).unwrap_or(min_width_ns) }
    }

    pub const fn width_ns(self) -> u64 {
        self.width_ns
    }

    /// The index of the slice that contains `at`.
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

    const SECOND_NS: u64 = 1_000_000_000;

    #[test]
    fn the_width_follows_the_period_with_faults_unless_the_run_is_far_longer() {
        let width_ms = |faults_end_s, end_s| {
            Slices::covering(SimTime(faults_end_s * SECOND_NS), SimTime(end_s * SECOND_NS)).width_ns
                / 1_000_000
        };
        // 12 s of faults fit exactly into 240 slices of 50 ms, and 13 s need the next round width.
        assert_eq!([width_ms(12, 17), width_ms(12, 90), width_ms(13, 17)], [50, 50, 100]);
        // A run of 1,800 s needs at least 938 ms to fit into `PLANNED_SLICES`.
        assert_eq!(width_ms(12, 1_800), 1_000);
    }

    #[test]
    fn the_last_slice_holds_everything_later() {
        // The slices are 50 ms wide, so the last two times are beyond the last slice.
        let slices = Slices::covering(SimTime(12 * SECOND_NS), SimTime(17 * SECOND_NS));
        let mut series = Vec::new();
        for at_ns in [0, 49_999_999, 50_000_000, 1_000 * SECOND_NS, u64::MAX] {
            *slices.entry(&mut series, SimTime(at_ns)) += 1;
        }
        assert_eq!(series.len(), MAX_SLICES);
        assert_eq!(series[..3], [2, 1, 0]);
        assert_eq!(series.last(), Some(&2));
    }
}
