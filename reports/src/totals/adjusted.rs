//! Records the scenario settings that were not applied as requested.
//!
//! [`Totals`] is a released struct and cannot gain a field. The list is therefore stored as a reserved entry
//! of its `figures`, which merges and shard files preserve. The entry is a list of spans (labelled intervals
//! of time), one for each adjustment. A span's label is the adjustment as JSON, and its times are unused.
//! Only this module reads that entry.

use crate::totals::{FigureTotal, Totals};
use groundhog_sim::figures::{ByName, Figure, Shape, Span};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Adjustment, Plan};
use groundhog_sim::units::SimTime;
use serde::Serializer;
use std::collections::BTreeSet;

/// The id of the reserved entry.
pub(crate) const ADJUSTMENTS_ID: &str = "groundhog-adjusted";

impl Totals {
    /// The settings that any of these runs changed or left unused.
    pub fn adjustments(&self) -> Vec<Adjustment> {
        let Some(Shape::Spans(spans)) = self.figures.get(ADJUSTMENTS_ID).map(|entry| &entry.figure.shape)
        else {
            return Vec::new();
        };
        spans.iter().filter_map(|span| serde_json::from_str(&span.label).ok()).collect()
    }

    /// Drops the record of changed settings.
    #[doc(hidden)]
    pub fn clear_adjustments(&mut self) {
        self.figures.shift_remove(ADJUSTMENTS_ID);
    }

    /// Merges `added` into the recorded adjustments.
    pub(crate) fn add_adjustments(&mut self, added: Vec<Adjustment>) {
        if added.is_empty() {
            return;
        }
        let mut adjustments = self.adjustments();
        for adjustment in added {
            adjustment.merge_into(&mut adjustments);
        }
        let spans = adjustments.iter().map(|adjustment| Span {
            label: serde_json::to_string(adjustment).expect("an adjustment can be written as JSON"),
            from: SimTime(0),
            until: SimTime(0),
        });
        let figure = Figure::new("Adjusted settings", "settings", Shape::Spans(spans.collect()));
        self.figures.insert(ADJUSTMENTS_ID, FigureTotal { figure, seed: None });
    }
}

/// The plan's adjustments, and one more if planned faults never took effect although the run completed.
pub(crate) fn run_adjustments(plan: &Plan, outcome: &Outcome) -> Vec<Adjustment> {
    let mut adjustments = plan.adjustments();
    let effective_faults: BTreeSet<_> = outcome.fault_spans.iter().map(|span| span.fault).collect();
    let ran_to_end = outcome.cut.is_none();
    if ran_to_end && effective_faults.len() < plan.faults.len() {
        let remedy = "the others found their node down, or met no trigger or disk operation";
        let requested = plan.faults.len() as i64;
        let applied = effective_faults.len() as i64;
        adjustments.push(Adjustment::new("faults", requested, Some(applied), remedy));
    }
    adjustments
}

/// Leaves the reserved entry out of JSON, which has a typed `adjusted` field instead. Binary formats keep it.
pub(crate) fn serialize_figures<S: Serializer>(
    figures: &ByName<FigureTotal>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_map(figures.iter().filter(|(id, _)| **id != ADJUSTMENTS_ID))
    } else {
        serializer.collect_map(figures)
    }
}
