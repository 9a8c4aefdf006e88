//! Narrows or refuses a range before its search, if its plans show that the trials would not test the question.

use super::simulation::{Simulation, Stop};
use crate::input::invented_senders;
use crate::sizing::experiment::{NarrowedRange, Values, furthest};
use crate::sizing::objections;
use crate::sizing::search::Phase;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_sim::plan::Adjustment;

impl Simulation<'_> {
    /// Returns the part of a range that the plans apply. If there is none, ends the search before its first run.
    pub(super) fn narrow_to_applied(&mut self, requested: [i64; 2]) -> Result<[i64; 2], Stop> {
        let clamps = requested.map(|end| self.clamps(end));
        let Some(index) = clamps.iter().position(|clamps| !clamps.is_empty()) else { return Ok(requested) };
        let reason = format!(
            "the trials cannot apply {}: {}",
            self.experiment.varied.readable(requested[index]),
            adjustment_lines(&clamps[index]).join("; ")
        );
        // If both ends are clamped, the values that replace them may be inside the range.
        let [low, high] = requested;
        let replacements = clamps.iter().flatten().filter_map(|clamp| clamp.applied);
        let mut candidates = requested.into_iter().chain(replacements.map(|value| value.clamp(low, high)));
        if let Some(applied) = candidates.find(|value| self.clamps(*value).is_empty()) {
            let ends = requested.map(|end| furthest(applied, end, |value| self.clamps(value).is_empty()));
            if ends[0] < ends[1] {
                self.search.narrowed = Some(NarrowedRange { ends, reason, omits_only_zero_load: false });
                return Ok(ends);
            }
        }
        self.search.refusal = Some(reason);
        Err(Stop::Refused)
    }

    /// The adjustments with which a plan replaces `value` by an easier one.
    fn clamps(&self, value: i64) -> Vec<Adjustment> {
        let clamps_in = |phase| {
            // An invalid trial is an error only if the search comes to it.
            let Ok(open) = self.new_trial(value, phase) else { return Vec::new() };
            let mut adjustments = self.experiment.planned_adjustments(&open.target);
            adjustments.retain(|Adjustment { key, applied, harmless, .. }| {
                key == self.experiment.varied.path() && applied.is_some() && !harmless
            });
            adjustments
        };
        let clamps = clamps_in(Phase::Search);
        // Trials may yet be lengthened, so a value counts as clamped only if it is in a long run too.
        if clamps.is_empty() || clamps_in(Phase::Long).is_empty() { Vec::new() } else { clamps }
    }

    /// Ends a search at once if its requirements would be judged with senders that nobody has chosen.
    fn refuse_invented_senders(&mut self) -> Result<(), Stop> {
        let experiment = self.experiment;
        let value = match &experiment.values {
            Values::Range { low, high } => self.search.searched_part([*low, *high])[0],
            Values::List(values) => values[0],
        };
        let Ok(open) = self.new_trial(value, Phase::Search) else { return Ok(()) };
        let scenario = &open.trial.scenario;
        if invented_senders::are_used(experiment.name, scenario, |key| experiment.sets_key(key))
            && invented_senders::affect(scenario, &experiment.requirements)
        {
            self.search.refusal = Some(invented_senders::OBJECTION.to_owned());
            self.search.lacks_senders = true;
            return Err(Stop::Refused);
        }
        Ok(())
    }

    /// Ends a search of a range at once if the reason to withhold its answer applies to both ends.
    pub(super) fn refuse_early(&mut self) -> Result<(), Stop> {
        self.refuse_invented_senders()?;
        let Values::Range { low, high } = self.experiment.values else { return Ok(()) };
        let decisive_phase = self.experiment.decisive_phase();
        let longest_phase = if self.experiment.long_run == Some(0) { decisive_phase } else { Phase::Long };
        let mut adjusted = Vec::new();
        let mut longest = Vec::new();
        for value in self.search.searched_part([low, high]) {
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
