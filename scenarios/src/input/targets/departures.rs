//! Finds the ways in which runs were easier than the ones that the user described.

use super::Target;
use crate::input::keys::section_of;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Check;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::plan::series::Series;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_sim::plan::{Adjustment, Draw, Scenario};

/// The metrics of a kind of fault that mean something even if no message met it. Replays can follow any crash.
const WITHOUT_MESSAGES: [&str; 6] = ["struck", "idle", "packets", "met", "links", "duplicated"];

impl Target {
    /// Why these runs were not the ones that `check` is about, as a clause with a remedy.
    pub(super) fn departure(&self, check: &Check, metrics: &Metrics) -> Option<String> {
        // A survey makes its own runs, without the scenario's load and faults.
        if check.requirement.needs_survey() {
            return None;
        }
        let mut adjustments = metrics.adjustments.clone();
        adjustments.retain(|adjustment| !adjustment.harmless && !self.follows_from_settings(adjustment));
        if self.as_scenario().is_some_and(has_only_optional_faults) {
            // A seed in which no fault struck is like one that the scenario gives none.
            adjustments.retain(|adjustment| adjustment.key != "faults");
        }
        if adjustments.is_empty() {
            return unmet_fault(check, metrics);
        }
        Some(format!("settings were not applied as requested: {}", adjustment_lines(&adjustments).join("; ")))
    }

    /// Whether the command line has asked for this change to a key of the file.
    fn follows_from_settings(&self, adjustment: &Adjustment) -> bool {
        let Some(scenario) = self.as_scenario() else { return false };
        if self.set_keys.contains(&adjustment.key) || adjustment.is_note() {
            return false;
        }
        match adjustment.applied {
            // `--set nodes` scales the counts.
            Some(applied) => {
                applied.unsigned_abs() == scenario.for_nodes(adjustment.requested.unsigned_abs())
            }
            // `--set crashes.at_time=0` leaves `crashes.down_us` unused.
            None => self.set_keys.iter().any(|key| {
                section_of(key) == section_of(&adjustment.key) && scenario.get(key) == Some(&Draw::Fixed(0))
            }),
        }
    }
}

/// Whether the scenario has random faults, and the number of each kind can be 0.
fn has_only_optional_faults(scenario: &Scenario) -> bool {
    let mut counts = Vec::from_iter(Series::all(scenario).iter().map(Series::key));
    counts.retain(|key| !["load.", "adversaries."].iter().any(|section| key.path.starts_with(section)));
    !counts.is_empty() && counts.iter().all(|key| scenario.distribution(key).bounds().0 == 0)
}

/// Objects if `check` limits the cost of a fault that could not have had any.
fn unmet_fault(check: &Check, metrics: &Metrics) -> Option<String> {
    let (id, cost) = check.column.name.trim_end_matches("[0]").split_once('.')?;
    let kind = id.strip_prefix(EFFECT_PREFIX)?;
    let (traced, removal) = metrics.effects.get(id)?;
    // An attacker's packets take no time, so no message need meet them.
    let was_tested = traced.met + traced.packets + traced.undelivered() + traced.delayed + traced.duplicated
        > 0
        || removal.is_some_and(|removal| !removal.agrees_with(traced));
    if was_tested || WITHOUT_MESSAGES.contains(&cost) {
        return None;
    }
    Some(format!(
        "no {kind} met a message; check its time and its target, or raise its duration or the traffic"
    ))
}
