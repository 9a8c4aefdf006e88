//! Adapts a boxed `Invariant` to the `Checker` trait, so that `Checkers` can run it.

use super::{Checker, CheckerCounts};
use crate::invariants::findings::Findings;
use crate::invariants::{Invariant, View};
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::outcome::Violation;
use crate::outcome::measurements::Measurements;
use crate::units::{NodeId, SimTime};
use std::any::Any;

impl Checker for Box<dyn Invariant> {
    type Event<'a> = Event<'a>;
    type Context<'a> = (SimTime, &'a dyn View);
    type Observation<'a> = (NodeId, &'a dyn Any);

    #[inline]
    fn kind(event: &Event<'_>) -> u8 {
        event.kind() as u8
    }

    fn event_kinds(&self) -> EventMask {
        Invariant::event_kinds(&**self)
    }

    fn reads_observations(&self) -> bool {
        Invariant::reads_observations(&**self)
    }

    fn check(&mut self, event: &Event<'_>, &(at, view): &Self::Context<'_>, violations: &mut Vec<Violation>) {
        self.event(at, event, view, violations);
    }

    fn observe(
        &mut self,
        &(node, value): &Self::Observation<'_>,
        &(at, view): &Self::Context<'_>,
        violations: &mut Vec<Violation>,
    ) {
        self.observation(at, node, value, view, violations);
    }

    fn check_end(&mut self, &(at, view): &Self::Context<'_>, violations: &mut Vec<Violation>) {
        self.end(at, view, violations);
    }

    fn counts(&mut self, _: &Self::Context<'_>) -> CheckerCounts {
        let mut findings = Findings::new(self.about().id);
        self.deviations(&mut findings.deviations);
        self.coverage(&mut findings.coverage);
        let figures = self.figures();
        let cases = self.cases();
        findings.cases = cases.unwrap_or_default();
        CheckerCounts {
            findings,
            counts_cases: cases.is_some(),
            figures,
            measurements: Measurements::default(),
        }
    }
}
