//! The range in which a recovery has ended: after the last message that failed, and by the next that was served.

use super::summary::metric_id;
use crate::figures::{Cell, Figure, Shape};
use crate::outcome::Outcome;

/// The id of a metric that [`TimeRange::read`] reads is this, followed by the name of the time in a requirement.
pub const RANGE_PREFIX: &str = "groundhog-range-of-";

const COLUMNS: &[&str] = &["at-least", "at-most", "probed", "never-served"];

/// Probes are accurate to a twentieth of a recovery, or to a few latencies of a message if that is more.
const NARROW_DIVISOR: u64 = 20;
const NARROW_NS: u64 = 10_000_000;

/// What is known about the longest recovery of one or more runs. Only runs that probe their recoveries report it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimeRange {
    /// The bottom of the range.
    pub at_least_ns: u64,
    /// The top, unless the time is among the [lower bounds](crate::metrics::LOWER_BOUNDS).
    pub at_most_ns: u64,
    /// Whether probes have found the time to be longer than the workload showed.
    pub is_probed: bool,
    /// Whether a sender was still not served when its probes ended.
    pub is_never_served: bool,
}

impl TimeRange {
    /// A range that no probe has changed.
    pub fn between(at_least_ns: u64, at_most_ns: u64) -> Self {
        Self { at_least_ns, at_most_ns: at_most_ns.max(at_least_ns), ..Self::default() }
    }

    /// Whether its ends differ by more than the error of probes, so that no single number can stand for it.
    pub fn is_wide(&self) -> bool {
        self.at_most_ns.saturating_sub(self.at_least_ns) > NARROW_NS.max(self.at_most_ns / NARROW_DIVISOR)
    }

    /// Reads a metric whose id begins with [`RANGE_PREFIX`].
    pub fn read(figure: &Figure) -> Option<Self> {
        let Shape::Table { columns: COLUMNS, rows } = &figure.shape else { return None };
        let [at_least, at_most, probed, never_served] = rows.get(&0)?.as_slice() else { return None };
        Some(Self {
            at_least_ns: at_least.number(),
            at_most_ns: at_most.number(),
            is_probed: probed.number() > 0,
            is_never_served: never_served.number() > 0,
        })
    }

    pub(super) fn of(outcome: &Outcome, metric: &str) -> Option<Self> {
        Self::read(outcome.figures.get(metric_id(RANGE_PREFIX, metric))?)
    }

    pub(super) fn store(self, outcome: &mut Outcome, metric: &str) {
        let mut cells = Vec::from([self.at_least_ns, self.at_most_ns].map(|ns| Cell::Longest { ns }));
        cells.extend([self.is_probed, self.is_never_served].map(|is| Cell::Count(is.into())));
        let table = Shape::Table { columns: COLUMNS, rows: [(0, cells)].into() };
        outcome
            .figures
            .insert(metric_id(RANGE_PREFIX, metric), Figure::new("The range of a time", "", table));
    }
}
