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

    /// The number by which [`Checker::event_kinds`] selects an event.
    fn kind(event: &Self::Event<'_>) -> u8;

    /// The kinds of events to pass to this checker.
    fn event_kinds(&self) -> EventMask;

    /// Checks one event, and appends any violations.
    fn check(
        &mut self,
        event: &Self::Event<'_>,
        context: &Self::Context<'_>,
        violations: &mut Vec<Violation>,
    );

    /// Checks one observation, and appends any violations.
    fn observe(
        &mut self,
        observation: &Self::Observation<'_>,
        context: &Self::Context<'_>,
        violations: &mut Vec<Violation>,
    );

    /// Checks what must have happened by the end. Not called if the run was cut short.
    fn check_end(&mut self, context: &Self::Context<'_>, violations: &mut Vec<Violation>);

    /// Returns what the checker counted. Called once, after the run.
    fn counts(&mut self, context: &Self::Context<'_>) -> CheckerCounts;
}

/// Everything that one checker found, apart from violations.
#[derive(Default)]
pub(crate) struct CheckerCounts {
    /// The id of the checker's invariant. Empty if it checks none.
    pub invariant: &'static str,
    /// Counts of tolerated deviations, by id.
    pub deviations: BTreeMap<&'static str, u64>,
    /// Counts of coverage points, by id.
    pub coverage: BTreeMap<&'static str, u64>,
    /// `None` if the checker does not count its cases.
    pub cases: Option<CaseCounts>,
    /// Metrics with their ids.
    pub figures: Vec<(&'static str, Figure)>,
}

struct RunningChecker<C> {
    checker: C,
    /// The violations that it has reported. At the cap, it receives no more events or observations.
    violation_count: usize,
}

/// The checkers of one run, in the order in which they are called and reported.
pub(crate) struct Checkers<C> {
    running: Vec<RunningChecker<C>>,
    /// For each kind of event, the indices of the checkers that read it.
    readers_by_kind: [Vec<usize>; KIND_NUMBERS],
}

impl<C: Checker> Checkers<C> {
    pub fn new(checkers: impl IntoIterator<Item = C>) -> Self {
        let running: Vec<_> =
            checkers.into_iter().map(|checker| RunningChecker { checker, violation_count: 0 }).collect();
        let readers_by_kind = std::array::from_fn(|kind| {
            let reads_kind = |index: &usize| running[*index].checker.event_kinds().holds(kind as u8);
            (0..running.len()).filter(reads_kind).collect()
        });
        Self { running, readers_by_kind }
    }

    /// Passes an event to the checkers that read its kind.
    #[inline]
    pub fn event(&mut self, event: &C::Event<'_>, context: &C::Context<'_>, violations: &mut Vec<Violation>) {
        for &index in &self.readers_by_kind[usize::from(C::kind(event))] {
            let running = &mut self.running[index];
            if running.violation_count < MOST_VIOLATIONS_PER_INVARIANT {
                let len_before = violations.len();
                running.checker.check(event, context, violations);
                running.violation_count += violations.len() - len_before;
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
            if running.violation_count < MOST_VIOLATIONS_PER_INVARIANT {
                let len_before = violations.len();
                running.checker.observe(observation, context, violations);
                running.violation_count += violations.len() - len_before;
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
        for RunningChecker { checker, .. } in &mut self.running {
            if is_complete {
                checker.check_end(context, violations);
            }
            let CheckerCounts { invariant, deviations, coverage, cases, figures } = checker.counts(context);
            for (deviation, count) in deviations {
                *outcome.deviations.entry(deviation).or_default() += count;
                if let Some(&ceiling) = plan.deviations.get(deviation)
                    && count > ceiling
                {
                    let declared = &plan.protection.vocabulary().deviations;
                    let description = describe_exceeded_ceiling(declared, deviation, count, ceiling);
                    violations.push(Violation {
                        invariant,
                        at: outcome.covered,
                        node: None,
                        saw: description,
                    });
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
fn describe_exceeded_ceiling(declared: &[Deviation], id: &str, count: u64, ceiling: u64) -> String {
    let times = crate::words::counted(count, "time");
    let declaration = declared.iter().find(|deviation| deviation.id == id);
    let meaning = declaration.map_or_else(String::new, |deviation| format!(" {}", deviation.means));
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

    fn event_kinds(&self) -> EventMask {
        Invariant::event_kinds(&**self)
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

    /// How many deviations the plan allows.
    const CEILING: u64 = 3;

    /// For each event, reaches one coverage point and checks two cases, one of which it tolerates.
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

    /// Runs two [`Lenient`] checkers over `events` events.
    fn run_two_checkers(events: u64, is_complete: bool) -> Outcome {
        let mut plan = Ledger::plan();
        plan.deviations.insert("deviation".to_owned(), CEILING);
        let root = DiskPath::root();
        let view = DiskView::new(&[], &[], &root);
        let context = (SimTime(0), &view as &dyn View);
        let mut checkers = Checkers::new([judged(Lenient), judged(Lenient)]);
        let mut violations = Vec::new();
        for _ in 0..events {
            // Any event will do.
            checkers.event(&Event::Quiesced, &context, &mut violations);
        }
        let mut outcome = Outcome::default();
        checkers.finish(&plan, &context, is_complete, &mut violations, &mut outcome);
        Outcome { violations, ..outcome }
    }

    #[test]
    fn counts_of_different_checkers_add_up() {
        let events = 3;
        let is_complete = true;
        let outcome = run_two_checkers(events, is_complete);
        assert_eq!(outcome.coverage["point"], 2 * events);
        assert_eq!(outcome.deviations["deviation"], 2 * events);
    }

    #[test]
    fn an_excused_case_counts_as_skipped() {
        let events = 3;
        let is_complete = true;
        let outcome = run_two_checkers(events, is_complete);
        // Tolerating a case moves it from checked to skipped, so each event gives one of each. Both checkers
        // have the same id, so the metrics hold the counts of only one.
        assert_eq!(outcome.counted(cases::CHECKED, Lenient::ID), events);
        assert_eq!(outcome.counted(cases::SKIPPED, Lenient::ID), events);
    }

    #[test]
    fn a_ceiling_applies_to_each_invariant_even_if_the_run_is_cut_short() {
        for is_complete in [true, false] {
            assert_eq!(run_two_checkers(CEILING, is_complete).violations, []);
            assert_eq!(run_two_checkers(CEILING + 1, is_complete).violations.len(), 2);
        }
    }
}
