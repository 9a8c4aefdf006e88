//! Describes what a search of `size` had found when it was interrupted or ran out of time.

use super::Analysis;
use crate::requirements::requirement::Check;
use crate::sizing::objections;
use crate::sizing::search::{Boundary, Finding};
use groundhog_core::words::counted;

/// The state of a stopped search that had found a passing and a failing value.
#[derive(Clone, Copy)]
pub struct SoFar {
    /// The value nearest to the failing ones that passed a confirmation.
    pub safe: Option<i64>,
    /// The passing and the failing value nearest to each other, confirmed or not.
    pub bracket: Boundary,
}

impl SoFar {
    pub fn safe_boundary(self) -> Option<Boundary> {
        self.safe.map(|good| Boundary { good, ..self.bracket })
    }

    pub fn may_be_answer(self, value: i64) -> bool {
        let Boundary { good, bad } = self.bracket;
        value != bad && (good.min(bad)..=good.max(bad)).contains(&value)
    }
}

impl Analysis<'_> {
    pub(super) fn so_far(&self) -> Option<SoFar> {
        let finding = self.search.partial_finding.as_ref()?;
        if let Some(bracket) = finding.confirmed.boundary() {
            let is_sound = objections::find(self.experiment, self.checks, self.search, finding).is_none();
            return Some(SoFar { safe: is_sound.then_some(bracket.good), bracket });
        }
        // A confirmation that has failed replaces the pass of the search.
        let mut verdicts = finding.searched.clone();
        verdicts.passed_by_value.extend(&finding.confirmed.passed_by_value);
        Some(SoFar { safe: None, bracket: verdicts.boundary()? })
    }

    pub(super) fn partial_sentence(&self, so_far: SoFar) -> String {
        if so_far.safe.is_some() {
            return format!(
                "the search was stopped early. So far, {}",
                self.describe_boundary(so_far.bracket, "")
            );
        }
        let key = self.experiment.varied.path();
        let required = self.requirements();
        let good = self.readable(so_far.bracket.good);
        let bad = self.describe_bad(so_far.bracket.bad);
        let confirmed =
            self.search.partial_finding.as_ref().filter(|finding| finding.confirmed.boundary().is_some());
        match confirmed
            .and_then(|finding| objections::find(self.experiment, self.checks, self.search, finding))
        {
            Some(objection) => format!("the search was stopped early, and there is no answer: {objection}."),
            None => format!(
                "the search was stopped before it had a safe answer. For {key}, {good} met {required} but is not \
                 confirmed; {bad}."
            ),
        }
    }

    /// Describes the interval that a finished search would have narrowed.
    pub(super) fn partial_interval(&self, boundary: Boundary, finding: &Finding) -> String {
        let Boundary { good, bad } = boundary;
        let range = self.range(good, bad);
        if self.search.is_random() && self.checks.iter().any(Check::is_worst_case) {
            let seeds = counted(self.search.passing_trial(good).seeds, "seed");
            return format!("{range}. The answer held in each of {seeds}, but may lack its safety margin.");
        }
        self.interval(boundary, finding.clearly_bad)
            .unwrap_or(format!("{range}. The answer is the safe end."))
    }
}
