//! What one checker has counted. The `Found` of a program, that of streams and the world's own checks share it.

use crate::cases;
use crate::cases::CaseCounts;
use crate::outcome::Outcome;
use std::collections::BTreeMap;

#[derive(Clone, Default)]
pub struct Findings {
    /// Empty if the checker checks no invariant.
    pub invariant: &'static str,
    pub cases: CaseCounts,
    /// Those of the skipped cases that have a stated reason.
    pub skip_reasons: BTreeMap<&'static str, u64>,
    pub deviations: BTreeMap<&'static str, u64>,
    pub coverage: BTreeMap<&'static str, u64>,
    tolerated_in_event: u64,
}

impl Findings {
    pub fn new(invariant: &'static str) -> Self {
        Self { invariant, ..Self::default() }
    }

    pub fn skip(&mut self, reason: &'static str) {
        self.cases.skipped += 1;
        *self.skip_reasons.entry(reason).or_default() += 1;
    }

    pub fn tolerate(&mut self, deviation: &'static str) {
        self.tolerated_in_event += 1;
        *self.deviations.entry(deviation).or_default() += 1;
    }

    pub fn reach(&mut self, point: &'static str) {
        *self.coverage.entry(point).or_default() += 1;
    }

    /// Recounts one of the event's checked cases as skipped for each deviation that was tolerated in it.
    #[inline]
    pub fn end_event(&mut self, checked_before: u64) {
        // A checker can tolerate a deviation without having counted a case for it.
        let excused = std::mem::take(&mut self.tolerated_in_event).min(self.cases.checked - checked_before);
        self.cases.checked -= excused;
        self.cases.skipped += excused;
    }

    pub(crate) fn add_cases_to(&self, outcome: &mut Outcome) {
        cases::add_to_outcome(outcome, self.invariant, self.cases);
        cases::add_skip_reasons(outcome, &self.skip_reasons);
    }
}
