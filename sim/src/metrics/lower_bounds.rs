//! Lists the durations that a run did not see to their end.

use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;

/// For each metric that is only a lower bound, by its name in a requirement, the number of runs in which it is one.
pub const LOWER_BOUNDS: &str = "groundhog-lower-bounds";

/// The figure [`LOWER_BOUNDS`] of one run.
pub fn figure(metrics: &[&'static str]) -> Figure {
    let counts = metrics.iter().map(|metric| (*metric, 1));
    Figure::new("Durations that are lower bounds", "runs", Shape::Counts(counts.collect()))
}

pub(super) fn set(outcome: &mut Outcome, metric: &'static str, is_lower_bound: bool) {
    if is_lower_bound == contains(outcome, metric) {
        return;
    }
    if let Shape::Counts(metrics) =
        &mut outcome.figures.entry(LOWER_BOUNDS).or_insert_with(|| figure(&[])).shape
    {
        if is_lower_bound {
            metrics.insert(metric, 1);
        } else {
            metrics.remove(metric);
        }
    }
}

pub(super) fn contains(outcome: &Outcome, metric: &str) -> bool {
    let shape = outcome.figures.get(LOWER_BOUNDS).map(|figure| &figure.shape);
    matches!(shape, Some(Shape::Counts(metrics)) if metrics.contains_key(metric))
}
