//! The last step of a search: tests the answer in a long run, and goes on if that misses a requirement.

use super::{Boundary, Oracle, Phase, Search, Verdicts};

/// Fails each listed value that would be the answer but misses its long run.
pub(super) fn prove_listed<O: Oracle>(oracle: &mut O, verdicts: &mut Verdicts) -> Result<(), O::Error> {
    loop {
        let missed = oracle.misses_long_run(&verdicts.answer_values())?;
        if missed.is_empty() {
            return Ok(());
        }
        verdicts.passed_by_value.extend(missed.into_iter().map(|value| (value, false)));
    }
}

impl<O: Oracle> Search<'_, O> {
    /// Returns whether the answer stands. Otherwise the search has gone on with longer trials, and has confirmed
    /// a safer answer if there is one.
    pub(super) fn prove(&mut self) -> Result<bool, O::Error> {
        let missed = self.oracle.misses_long_run(&self.verdicts.answer_values())?;
        let Some(&first_missed) = missed.first() else { return Ok(true) };
        let boundary = self.verdicts.boundary();
        // Every pass so far comes from runs that were too short.
        self.verdicts.passed_by_value.retain(|_, passed| !*passed);
        self.verdicts.passed_by_value.extend(missed.into_iter().map(|value| (value, false)));
        self.phase = Phase::Search;
        self.before_confirmation = None;
        self.estimates.clear();
        self.clearly_bad = None;
        self.oracle.lengthen_trials(first_missed)?;
        if let Some(boundary) = boundary {
            let safer = self.step_within(first_missed, -boundary.direction(), self.tolerance(first_missed));
            if safer != first_missed {
                self.retreat(Boundary { good: safer, bad: first_missed })?;
            }
        } else {
            self.test_both_ends()?;
        }
        self.confirm()?;
        Ok(false)
    }
}
