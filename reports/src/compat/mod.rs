//! Keeps programs and files of earlier releases working.
//!
//! This file has the old names of renamed items and the deprecated methods. The submodules handle old file
//! formats, the keys of baselines, the old names in [`crate::history`], and the data for which [`Totals`] has no field.

pub(crate) mod history_names;
pub(crate) mod history_text;
mod measured;
pub(crate) mod metric_key;
pub(crate) mod output_folder;
pub(crate) mod summary_format_1;
pub(crate) mod totals;

use crate::{PointRate, ScenarioFacts, Totals};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;

#[doc(hidden)]
pub use crate::{
    CoverageStatus as Standing, InvariantViolations as Broken, SequenceDiagram as Story,
    TerminalOptions as Look,
};
#[doc(hidden)]
pub use groundhog_sim::latency::{Percentile, SAMPLES_ABOVE};

/// The JSON field of a failure's detail. A label that was renamed keeps its released field.
pub(crate) fn detail_field(label: &str) -> String {
    let released = match label {
        "minimal case" => "smallest case",
        "first violated" => "first broke",
        "also violated" => "also broke",
        other => other,
    };
    released.replace(' ', "_")
}

#[doc(hidden)]
#[deprecated(note = "use `PointRate`")]
pub type MarkRate<'a> = PointRate<'a>;

#[doc(hidden)]
impl ScenarioFacts {
    #[deprecated(note = "use `point_rates`")]
    pub fn mark_rates(&self) -> Vec<PointRate<'_>> {
        self.point_rates()
    }
}

#[doc(hidden)]
impl Totals {
    #[deprecated(note = "use `add`")]
    pub fn merge(&mut self, other: Self) {
        self.add(other);
    }

    #[deprecated(note = "use `add` with `Totals::of_run`")]
    pub fn absorb(&mut self, plan: &Plan, outcome: &Outcome) {
        self.add(Self::of_run(plan, outcome, false));
    }

    #[deprecated(note = "compare the fields `passed` and `seeds`")]
    pub fn all_held(&self) -> bool {
        self.passed == self.seeds
    }

    #[deprecated(note = "use the field `lost`")]
    pub fn lost(&self) -> u64 {
        self.lost
    }

    #[deprecated(note = "use the field `unexplained`")]
    pub fn unexplained(&self) -> u64 {
        self.unexplained
    }
}
