//! Refuses a range before its search, if the plans of its ends show that the trials would not test the question.

use super::simulation::{Simulation, Stop};
use crate::cli::size::experiment::Values;
use crate::cli::size::objections;
use crate::support::sizing::search::Phase;

impl Simulation<'_> {
    /// Ends a search before its first run if the plans would not apply the value at one of the `ends` of its range.
    pub(super) fn refuse_clamped(&mut self, ends: [i64; 2]) -> Result<(), Stop> {
        let objection = |value, phase| {
            let adjustments = self.experiment.planned_adjustments(&self.new_trial(value, phase).ok()?.target);
            objections::clamped(self.experiment, value, adjustments)
        };
        // Trials may yet be lengthened, so a value counts as clamped only if it is in a long run too.
        self.search.refusal = ends.into_iter().find_map(|value| {
            objection(value, Phase::Search).filter(|_| objection(value, Phase::Long).is_some())
        });
        if self.search.refusal.is_some() { Err(Stop::Refused) } else { Ok(()) }
    }

    /// Ends a search of a range at once if the reason to withhold its answer applies to both ends.
    pub(super) fn refuse_early(&mut self) -> Result<(), Stop> {
        let Values::Range { low, high } = self.experiment.values else { return Ok(()) };
        let decisive_phase = self.experiment.decisive_phase();
        let longest_phase = if self.experiment.long_run == Some(0) { decisive_phase } else { Phase::Long };
        let mut adjusted = Vec::new();
        let mut longest = Vec::new();
        for value in [low, high] {
            // An end may be too large to lengthen. That is an error only if the search comes to it.
            let Ok(mut decisive) = self.new_trial(value, decisive_phase) else { return Ok(()) };
            let Ok(long_run) = self.new_trial(value, longest_phase) else { return Ok(()) };
            decisive.trial.adjustments = self.experiment.planned_adjustments(&decisive.target);
            adjusted.push(decisive.trial);
            longest.push(long_run.trial);
        }
        self.search.refusal = objections::unapplied_everywhere(self.experiment, &self.search, &adjusted)
            .or_else(|| objections::too_short_everywhere(&self.measurements.checks, &longest));
        if self.search.refusal.is_some() { Err(Stop::Refused) } else { Ok(()) }
    }
}
