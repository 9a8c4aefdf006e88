//! The metrics that count the seeds with a certain result.

use super::{FigureTotal, Totals};
use groundhog_core::figures::{Figure, Shape};

/// The id of the metric that counts seeds without a delivered message.
const NOTHING_DELIVERED: &str = "nothing-delivered";

/// The id of the metric that counts seeds whose violations an older build has too.
const KNOWN_FAILURES: &str = "known-failures";

/// The id of the metric that counts seeds which missed a requirement of their scenario.
const MISSED_REQUIREMENTS: &str = "missed-requirements";

impl Totals {
    /// The number of seeds that violated no invariant but delivered no message, and so checked nothing.
    pub(crate) fn seeds_without_delivery(&self) -> u64 {
        self.counted_seeds(NOTHING_DELIVERED)
    }

    /// Counts this seed as one that checked nothing.
    pub(crate) fn record_seed_without_delivery(&mut self) {
        self.count_seed(NOTHING_DELIVERED, "Seeds that delivered nothing");
    }

    /// The number of seeds whose violations an older build has too.
    pub(crate) fn seeds_with_known_failure(&self) -> u64 {
        self.counted_seeds(KNOWN_FAILURES)
    }

    /// Counts this seed as one of those.
    pub fn record_known_failure(&mut self) {
        self.count_seed(KNOWN_FAILURES, "Seeds with a known failure");
    }

    pub(crate) fn seeds_with_missed_requirement(&self) -> u64 {
        self.counted_seeds(MISSED_REQUIREMENTS)
    }

    /// Counts this seed as one that missed a requirement of its scenario.
    pub fn record_missed_requirement(&mut self) {
        self.count_seed(MISSED_REQUIREMENTS, "Seeds that missed a requirement");
    }

    fn counted_seeds(&self, id: &str) -> u64 {
        match self.figures.get(id).map(|total| &total.figure.shape) {
            Some(Shape::Counts(counts)) => counts.values().sum(),
            _ => 0,
        }
    }

    fn count_seed(&mut self, id: &'static str, title: &'static str) {
        let figure = Figure::new(title, "seeds", Shape::Counts([("seeds", 1)].into()));
        self.figures.insert(id, FigureTotal { figure, seed: None });
    }
}
