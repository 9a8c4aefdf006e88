//! Tests the value that the gauges of passing trials point to. A right estimate ends the first phase in two trials.

use super::{Boundary, Oracle, Phase, Search};

/// After this many estimates, the gauges evidently do not explain the failures.
const MAX_ESTIMATES: usize = 3;

impl<O: Oracle> Search<'_, O> {
    /// Tests a value on each side of the oracle's estimate. Returns false if there is no new estimate to follow.
    pub(super) fn try_estimate(&mut self, boundary: Boundary) -> Result<bool, O::Error> {
        let Boundary { good, bad } = boundary;
        // Measured values on both sides predict better than a gauge.
        let has_readings = self.oracle.reading(good).is_some() && self.oracle.reading(bad).is_some();
        if self.phase != Phase::Search || has_readings || self.estimates.len() >= MAX_ESTIMATES {
            return Ok(false);
        }
        let Some(estimate) = self.oracle.estimate(boundary).filter(|value| !self.estimates.contains(value))
        else {
            return Ok(false);
        };
        self.estimates.push(estimate);
        let expected = self.around(estimate, boundary);
        let is_inside = |value: i64| good.min(bad) < value && value < good.max(bad);
        if is_inside(expected.bad) {
            self.test(&[expected.bad], self.goal())?;
            if self.verdicts.passed(expected.bad) {
                return Ok(true);
            }
        }
        if !is_inside(expected.good) {
            return Ok(true);
        }
        if self.options.confirm && self.oracle.has_large_runs(good) {
            self.expected = self.verdicts.boundary().map(|failed| Boundary { good: expected.good, ..failed });
        } else {
            self.test(&[expected.good], self.goal())?;
        }
        Ok(true)
    }

    /// The estimate to confirm without a trial of the first phase, unless a failure has moved the boundary since.
    pub(super) fn candidate(&self) -> Option<i64> {
        let expected = self.expected?;
        (self.verdicts.boundary()?.bad == expected.bad).then_some(expected.good)
    }

    /// The boundary that is expected if `estimate` is right. It is exact unless a second attempt would be costly.
    fn around(&self, estimate: i64, boundary: Boundary) -> Boundary {
        let direction = boundary.direction();
        // The next whole number, or a round neighbour of a fraction or a very large number.
        let next = self.step_from(estimate, direction, (self.tolerance(estimate) / 100).max(1));
        if !self.oracle.has_large_runs(boundary.good) {
            return Boundary { good: estimate, bad: next };
        }
        if self.oracle.allows_losses() {
            // A limit refuses fewer messages than would have exceeded it, so the estimate is cautious already.
            let distance = self.max_doubt(estimate).max(1);
            return Boundary { good: estimate, bad: self.step_within(estimate, direction, distance) };
        }
        // A longer run often has a slightly higher peak, so use a part of the precision as headroom.
        Boundary { good: self.step_within(estimate, -direction, self.tolerance(estimate) / 2), bad: next }
    }
}
