//! The pauses of a disk, which `calibrate` records under load and a run repeats in their order.
//!
//! Independent samples of a flush cannot give a real tail, because a real pause delays every operation at once.

use super::PlanError;
use super::check::{MAX_WAIT_NS, ensure};
use serde::{Deserialize, Serialize};

/// The most stalls that a machine may have.
pub const MAX_STALLS: usize = 1_000;

/// The shortest time between two stalls. It limits the number of stalls that one operation can meet.
pub const MIN_GAP_US: u64 = 100;

/// The start and the end of each stall, in nanoseconds. They repeat after the last end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stalls(Vec<[u64; 2]>);

impl Stalls {
    /// Each pair is the time since the previous stall, and the length of this one.
    pub fn of_gaps_and_lengths(pairs_us: &[[u64; 2]]) -> Self {
        let mut end_ns = 0;
        let span = |[gap_us, length_us]: &[u64; 2]| {
            let start_ns = end_ns + gap_us * 1_000;
            end_ns = start_ns + length_us * 1_000;
            [start_ns, end_ns]
        };
        Self(pairs_us.iter().map(span).collect())
    }

    /// The length of the longest stall, or 0 if there is none.
    pub fn longest_ns(&self) -> u64 {
        self.0.iter().map(|[start_ns, end_ns]| end_ns - start_ns).max().unwrap_or(0)
    }

    pub(super) fn check(&self) -> Result<(), PlanError> {
        let mut previous_end_ns = 0;
        for &[start_ns, end_ns] in &self.0 {
            let gap_ns = start_ns.saturating_sub(previous_end_ns);
            let is_valid = (MIN_GAP_US * 1_000..=MAX_WAIT_NS).contains(&gap_ns)
                && (start_ns..=start_ns + MAX_WAIT_NS).contains(&end_ns);
            ensure(
                is_valid,
                "disk model, stalls",
                "each must end after its start, and well before the next",
            )?;
            previous_end_ns = end_ns;
        }
        Ok(())
    }

    /// How much longer an operation takes, because it makes no progress during a stall. `phase` is any number that
    /// shifts all stalls, so that nodes and seeds differ.
    pub(crate) fn delay_ns(&self, start_ns: u64, service_ns: u64, phase: u64) -> u64 {
        let Some(&[_, period_ns]) = self.0.last() else { return 0 };
        let mut now_ns = (start_ns % period_ns + phase % period_ns) % period_ns;
        let first = self.0.partition_point(|[_, end_ns]| *end_ns <= now_ns);
        let mut remaining_ns = service_ns;
        let mut delay_ns = 0;
        for &[stall_ns, end_ns] in self.0[first..].iter().chain(self.0.iter().cycle()) {
            let until_stall_ns = stall_ns.saturating_sub(now_ns);
            if remaining_ns <= until_stall_ns {
                break;
            }
            remaining_ns -= until_stall_ns;
            delay_ns = (end_ns - stall_ns.max(now_ns)).saturating_add(delay_ns);
            now_ns = end_ns % period_ns;
        }
        delay_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_makes_no_progress_during_a_stall() {
        // Stalls from 1 to 3 ms and from 4 to 5 ms, which repeat every 5 ms.
        let stalls = Stalls::of_gaps_and_lengths(&[[1_000, 2_000], [1_000, 1_000]]);
        let delay_us =
            |start_us: u64, service_us: u64| stalls.delay_ns(start_us * 1_000, service_us * 1_000, 0) / 1_000;
        assert_eq!(delay_us(0, 1_000), 0);
        assert_eq!(delay_us(900, 200), 2_000);
        assert_eq!(delay_us(2_500, 100), 500);
        assert_eq!(delay_us(14_500, 1_500), 500 + 2_000);
        assert_eq!(stalls.delay_ns(0, 1, 2_500_000), 500_000);
    }
}
