//! Records the settings that were not applied as requested.
//!
//! [`Totals`] cannot gain a field, so the list travels through merges and shard files as a reserved entry of its `figures`:
//! one span for each adjustment, with the adjustment's JSON as its label. Only this module reads that entry.

use crate::totals::{FigureTotal, Totals};
use groundhog_sim::figures::{ByName, Figure, Shape, Span};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Adjustment, Plan};
use groundhog_sim::units::SimTime;
use serde::Serializer;
use std::collections::BTreeSet;

/// The id of the reserved entry.
pub(crate) const ENTRY: &str = "groundhog-adjusted";

impl Totals {
    /// The settings that any of these runs changed or left unused.
    pub fn adjustments(&self) -> Vec<Adjustment> {
        let Some(Shape::Spans(spans)) = self.figures.get(ENTRY).map(|entry| &entry.figure.shape) else {
            return Vec::new();
        };
        spans.iter().filter_map(|span| serde_json::from_str(&span.label).ok()).collect()
    }

    /// Drops the record of changed settings.
    #[doc(hidden)]
    pub fn clear_adjustments(&mut self) {
        self.figures.shift_remove(ENTRY);
    }

    pub(crate) fn add_adjustments(&mut self, more: Vec<Adjustment>) {
        if more.is_empty() {
            return;
        }
        let mut all = self.adjustments();
        for adjustment in more {
            adjustment.merge_into(&mut all);
        }
        let spans = all.iter().map(|adjustment| Span {
            label: serde_json::to_string(adjustment).expect("an adjustment can be written as JSON"),
            from: SimTime(0),
            until: SimTime(0),
        });
        let figure = Figure::new("Adjusted settings", "settings", Shape::Spans(spans.collect()));
        self.figures.insert(ENTRY, FigureTotal { figure, seed: None });
    }
}

/// The plan's adjustments, and one more if planned faults never struck.
pub(crate) fn of_run(plan: &Plan, outcome: &Outcome) -> Vec<Adjustment> {
    let mut all = plan.adjustments();
    let struck: BTreeSet<_> = outcome.fault_spans.iter().map(|span| span.fault).collect();
    if outcome.cut.is_none() && struck.len() < plan.faults.len() {
        let remedy = "the others found their node down, or met no trigger or disk operation";
        all.push(Adjustment::new("faults", plan.faults.len() as i64, Some(struck.len() as i64), remedy));
    }
    all
}

/// Leaves the reserved entry out of JSON, which has a typed `adjusted` field instead.
pub(crate) fn serialize_figures<S: Serializer>(
    figures: &ByName<FigureTotal>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_map(figures.iter().filter(|(id, _)| **id != ENTRY))
    } else {
        serializer.collect_map(figures)
    }
}
