//! Runs the checkers of one simulation, for any protection.
//!
//! [`Checkers`] routes events, caps violations, enforces the plan's limits on deviations and adds up the results. The
//! public traits for writing invariants (`Invariant`, `program::Judge` and streams' `Monitor`) are adapted to [`Checker`].

use super::{Deviation, Invariant, MOST_VIOLATIONS_PER_INVARIANT, View};
use crate::cases::{self, CaseCounts};
use crate::figures::Figure;
use crate::ledger::event::Event;
use crate::ledger::mask::{EventMask, KIND_NUMBERS};
use crate::outcome::{Outcome, Violation};
use crate::plan::Plan;
use crate::units::{NodeId, SimTime};
use std::any::Any;
use std::collections::BTreeMap;

/// Reads the events of a run to check an invariant, or only to count coverage points and metrics.
pub(crate) trait Checker {
    /// An event, in the form that the protection's checkers read.
    type Event<'a>;
    /// The time and the state that accompany an event.
    type Context<'a>;
    /// A value that reaches checkers without being recorded, so that it does not affect the fingerprint.
    type Observation<'a>;

    /// The number by which [`Checker::reads`] selects an event.
    fn kind(event: &Self::Event<'_>) -> u8;

    /// The kinds of events to pass to this checker.
    fn reads(&self) -> EventMask;

    fn check(
        &mut self,
        event: &Self::Event<'_>,
        context: &Self::Context<'_>,
        violations: &mut Vec<Violation>,
    );

    fn observe(
        &mut self,
        observation: &Self::Observation<'_>,
        context: &Self::Context<'_>,
        violations: &mut Vec<Violation>,
    );

    /// Checks what must have happened by the end. Not called if the run was cut short.
    fn check_end(&mut self, context: &Self::Context<'_>, violations: &mut Vec<Violation>);

    /// Called once, after the run.
    fn counts(&mut self, context: &Self::Context<'_>) -> CheckerCounts;
}

/// Everything that one checker found, apart from violations.
#[derive(Default)]
pub(crate) struct CheckerCounts {
    /// Empty if it checks no invariant.
    pub invariant: &'static str,
    pub deviations: BTreeMap<&'static str, u64>,
    pub coverage: BTreeMap<&'static str, u64>,
    pub cases: Option<CaseCounts>,
    pub figures: Vec<(&'static str, Figure)>,
}

struct Running<C> {
    checker: C,
    violations: usize,
}

/// The checkers of one run, in the order in which they are called and reported.
pub(crate) struct Checkers<C> {
    running: Vec<Running<C>>,
    /// For each kind of event, the indices of the checkers that read it.
    readers: [Vec<usize>; KIND_NUMBERS],
}

impl<C: Checker> Checkers<C> {
    pub fn new(checkers: impl IntoIterator<Item = C>) -> Self {
        let running: Vec<_> =
            checkers.into_iter().map(|checker| Running { checker, violations: 0 }).collect();
        let readers = std::array::from_fn(|kind| {
            (0..running.len()).filter(|index| running[*index].checker.reads().holds(kind as u8)).collect()
        });
        Self { running, readers }
    }

    #[inline]
    pub fn event(&mut self, event: &C::Event<'_>, context: &C::Context<'_>, violations: &mut Vec<Violation>) {
        for &index in &self.readers[usize::from(C::kind(event))] {
            let running = &mut self.running[index];
            if running.violations < MOST_VIOLATIONS_PER_INVARIANT {
                let before = violations.len();
                running.checker.check(event, context, violations);
                running.violations += violations.len() - before;
            }
        }
    }

    /// Passes an observation to every checker.
    pub fn observe(
        &mut self,
        observation: &C::Observation<'_>,
        context: &C::Context<'_>,
        violations: &mut Vec<Violation>,
    ) {
        for running in &mut self.running {
            if running.violations < MOST_VIOLATIONS_PER_INVARIANT {
                let before = violations.len();
                running.checker.observe(observation, context, violations);
                running.violations += violations.len() - before;
            }
        }
    }

    /// Ends the run and adds the checkers' counts to `outcome`. `is_complete` is false if the run was cut short.
    pub fn finish(
        &mut self,
        plan: &Plan,
        context: &C::Context<'_>,
        is_complete: bool,
        violations: &mut Vec<Violation>,
        outcome: &mut Outcome,
    ) {
        let mut all_cases = Vec::new();
        for Running { checker, .. } in &mut self.running {
            if is_complete {
                checker.check_end(context, violations);
            }
            let CheckerCounts { invariant, deviations, coverage, cases, figures } = checker.counts(context);
            for (deviation, count) in deviations {
                *outcome.deviations.entry(deviation).or_default() += count;
                if let Some(&ceiling) = plan.deviations.get(deviation)
                    && count > ceiling
                {
                    let known = &plan.protection.vocabulary().deviations;
                    let saw = exceeded_guarantee(known, deviation, count, ceiling);
                    violations.push(Violation { invariant, at: outcome.covered, node: None, saw });
                }
            }
            for (point, count) in coverage {
                *outcome.coverage.entry(point).or_default() += count;
            }
            if let Some(cases) = cases {
                all_cases.push((invariant, cases));
            }
            outcome.figures.extend(figures);
        }
        outcome.figures.extend(cases::figures(&all_cases));
    }
}

/// Describes a tolerated deviation that occurred more often than the plan allows, and names the key that allows it.
fn exceeded_guarantee(known: &[Deviation], id: &str, count: u64, ceiling: u64) -> String {
    let times = crate::words::counted(count, "time");
    let meaning = known.iter().find(|deviation| deviation.id == id);
    let meaning = meaning.map_or_else(String::new, |deviation| format!(" {}", deviation.means));
    format!(
        "the run exceeds what the protection guarantees: {id} occurred {times}; the plan allows at most {ceiling}.{meaning} \
         To accept this, raise deviations.{id}"
    )
}

impl Checker for Box<dyn Invariant> {
    type Event<'a> = Event<'a>;
    type Context<'a> = (SimTime, &'a dyn View);
    type Observation<'a> = (NodeId, &'a dyn Any);

    #[inline]
    fn kind(event: &Event<'_>) -> u8 {
        event.kind() as u8
    }

    fn reads(&self) -> EventMask {
        self.event_kinds()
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
        let mut counts = CheckerCounts { invariant: self.about().id, ..CheckerCounts::default() };
        self.deviations(&mut counts.deviations);
        self.coverage(&mut counts.coverage);
        counts.figures = self.figures();
        counts.cases = self.cases();
        counts
    }
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use super::*;
    use crate::program::{Found, Judge, judged};
    use crate::protections::streams::invariants::fake::Ledger;
    use crate::world::view::DiskView;
    use groundhog_engine::host::disk::DiskPath;

    struct Lenient;

    impl Judge for Lenient {
        const ID: &'static str = "test/lenient";
        const STATES: &'static str = "Tolerates one of the two cases of every event.";

        fn event(&mut self, _: &Event<'_>, found: &mut Found<'_>) {
            found.reached("point");
            found.checked();
            found.checked();
            found.tolerated("deviation");
        }
    }

    /// Runs two checkers over `events` events, with a ceiling of three deviations.
    fn outcome(events: usize, is_complete: bool) -> Outcome {
        let mut plan = Ledger::plan();
        plan.deviations.insert("deviation".to_owned(), 3);
        let root = DiskPath::root();
        let view = DiskView::new(&[], &[], &root);
        let context = (SimTime(0), &view as &dyn View);
        let mut checkers = Checkers::new([judged(Lenient), judged(Lenient)]);
        let mut violations = Vec::new();
        for _ in 0..events {
            checkers.event(&Event::Quiesced, &context, &mut violations);
        }
        let mut outcome = Outcome::default();
        checkers.finish(&plan, &context, is_complete, &mut violations, &mut outcome);
        Outcome { violations, ..outcome }
    }

    #[test]
    fn counts_of_different_checkers_add_up() {
        let outcome = outcome(3, true);
        assert_eq!(outcome.coverage["point"], 6);
        assert_eq!(outcome.deviations["deviation"], 6);
    }

    #[test]
    fn an_excused_case_counts_as_skipped() {
        let outcome = outcome(3, true);
        assert_eq!(outcome.counted(cases::CHECKED, Lenient::ID), 3);
        assert_eq!(outcome.counted(cases::SKIPPED, Lenient::ID), 3);
    }

    #[test]
    fn a_ceiling_applies_to_each_invariant_even_if_the_run_is_cut_short() {
        for is_complete in [true, false] {
            assert_eq!(outcome(3, is_complete).violations, []);
            assert_eq!(outcome(4, is_complete).violations.len(), 2);
        }
    }
}
