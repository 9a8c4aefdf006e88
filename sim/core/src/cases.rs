//! Counts the cases that each invariant checked and skipped, so that a pass shows how much evidence it rests on.

use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use std::collections::BTreeMap;

/// The id of the metric that holds checked cases by invariant.
pub const CHECKED: &str = "cases-checked";

/// The id of the metric that holds skipped cases by invariant.
pub const SKIPPED: &str = "cases-skipped";

/// The id of the metric that holds the cases that the checks of liveness have skipped, by reason.
pub const SKIP_REASONS: &str = "skip-reasons";

/// The id of the table of the nodes that never served a route again. It has a column for each reason.
pub const UNSERVED: &str = "unserved";

/// The cases that an invariant met in one run. A case is one thing that the invariant applies to, such as a refusal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CaseCounts {
    /// Cases that were judged, whatever the result.
    pub checked: u64,
    /// Cases that could not be judged, for example because a fault made the expected result unknown.
    pub skipped: u64,
}

impl CaseCounts {
    /// Creates counts.
    pub const fn new(checked: u64, skipped: u64) -> Self {
        Self { checked, skipped }
    }

    /// Counts one case as checked or as skipped, and returns `is_checked`.
    pub fn count(&mut self, is_checked: bool) -> bool {
        self.checked += u64::from(is_checked);
        self.skipped += u64::from(!is_checked);
        is_checked
    }
}

/// Builds the metrics [`CHECKED`] and [`SKIPPED`] from counts by invariant id. The caller leaves out
/// invariants that do not count their cases.
pub(crate) fn figures(counts: &[(&'static str, CaseCounts)]) -> [(&'static str, Figure); 2] {
    let figure = |title, select_count: fn(&CaseCounts) -> u64| {
        let by_invariant = counts.iter().map(|(invariant, cases)| (*invariant, select_count(cases)));
        Figure::new(title, "cases", Shape::Counts(by_invariant.collect()))
    };
    [
        (CHECKED, figure("Cases checked", |cases| cases.checked)),
        (SKIPPED, figure("Cases skipped", |cases| cases.skipped)),
    ]
}

/// Adds to the counts of an invariant in an outcome.
pub(crate) fn add_to_outcome(outcome: &mut Outcome, invariant: &'static str, counts: CaseCounts) {
    // The outcome may not have the two metrics yet, so prepare empty ones.
    let empty_figures = figures(&[]);
    for ((id, empty_figure), count) in empty_figures.into_iter().zip([counts.checked, counts.skipped]) {
        let figure = outcome.figures.entry(id).or_insert(empty_figure);
        if let Shape::Counts(by_invariant) = &mut figure.shape {
            *by_invariant.entry(invariant).or_default() += count;
        }
    }
}

pub(crate) fn add_skip_reasons(outcome: &mut Outcome, reasons: &BTreeMap<&'static str, u64>) {
    for (reason, count) in reasons {
        let empty = || Figure::new("Skipped checks of liveness", "cases", Shape::Counts(BTreeMap::new()));
        if let Shape::Counts(by_reason) = &mut outcome.figures.entry(SKIP_REASONS).or_insert_with(empty).shape
        {
            *by_reason.entry(reason).or_default() += count;
        }
    }
}
