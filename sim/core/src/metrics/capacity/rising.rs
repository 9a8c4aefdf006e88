//! Finds the gauges that rose throughout the measured time, and so had not reached their steady state.

use crate::figures::{ByName, Figure, Shape};
use crate::metrics::slices::Slices;
use crate::units::SimTime;
use std::collections::BTreeMap;
use std::ops::Range;

/// A smaller rise in the second half of the measured time is noise.
const MIN_RISE: u64 = 4;

/// Counts 1 for each rising gauge among `figures`.
pub(super) fn gauges(
    figures: &ByName<Figure>,
    slices: Slices,
    window: &Range<SimTime>,
) -> BTreeMap<&'static str, u64> {
    let measured = slices.index(window.start)..slices.index(window.end);
    let mut rising = BTreeMap::new();
    for (id, figure) in figures {
        if let Shape::Limit { over_time, .. } = &figure.shape
            && over_time.get(measured.clone()).is_some_and(keeps_rising)
        {
            rising.insert(*id, 1);
        }
    }
    rising
}

/// Whether each quarter of `levels` has a higher peak than the one before, by more than noise in all.
fn keeps_rising(levels: &[u64]) -> bool {
    let peak_until = |quarter: usize| levels[..levels.len() * quarter / 4].iter().copied().max().unwrap_or(0);
    let peaks @ [_, half, _, whole] = [1, 2, 3, 4].map(peak_until);
    // A random level fluctuates by about its square root.
    peaks.is_sorted_by(|earlier, later| earlier < later) && whole - half >= MIN_RISE.max(2 * half.isqrt())
}
