//! Runs the checkers of one simulation, for any protection.
//!
//! [`Checkers`] routes events, caps violations, enforces the plan's limits on deviations and adds up the results. The
//! traits for writing invariants (`Invariant`, `program::Judge` and the `Monitor` of streams) are adapted to [`Checker`].

mod boxed;

use super::findings::Findings;
use super::of_world::LASTING;
use super::{Deviation, MOST_VIOLATIONS_PER_INVARIANT};
use crate::cases;
use crate::figures::Figure;
use crate::ledger::mask::{EventMask, KIND_NUMBERS};
use crate::outcome::measurements::Measurements;
use crate::outcome::{Outcome, Violation};
use crate::plan::Plan;

/// Reads the events of a run to check an invariant, or only to count coverage points and metrics.
pub trait Checker {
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

    /// Whether [`Checkers::observe`] calls this checker.
    fn reads_observations(&self) -> bool {
        true
    }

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
pub struct CheckerCounts {
    pub findings: Findings,
    pub counts_cases: bool,
    /// Metrics with their ids.
    pub figures: Vec<(&'static str, Figure)>,
    pub measurements: Measurements,
}

struct RunningChecker<C> {
    checker: C,
    /// The violations that it has reported. At the cap, it receives no more events or observations.
    violation_count: usize,
}

impl<C> RunningChecker<C> {
    /// Calls the checker and counts the violations that it appends, unless it has already reached the cap.
    #[inline]
    fn call_unless_capped(
        &mut self,
        violations: &mut Vec<Violation>,
        call: impl FnOnce(&mut C, &mut Vec<Violation>),
    ) {
        if self.violation_count < MOST_VIOLATIONS_PER_INVARIANT {
            let len_before = violations.len();
            call(&mut self.checker, violations);
            self.violation_count += violations.len() - len_before;
        }
    }
}

/// The checkers of one run, in the order in which they are called and reported.
pub struct Checkers<C> {
    running: Vec<RunningChecker<C>>,
    /// For each kind of event, the indices of the checkers that read it.
    readers_by_kind: [Vec<usize>; KIND_NUMBERS],
    /// The indices of the checkers that read observations.
    observers: Vec<usize>,
}

impl<C: Checker> Checkers<C> {
    pub fn new(checkers: impl IntoIterator<Item = C>) -> Self {
        let running: Vec<_> =
            checkers.into_iter().map(|checker| RunningChecker { checker, violation_count: 0 }).collect();
        let readers_by_kind = std::array::from_fn(|kind| {
            let reads_kind = |index: &usize| running[*index].checker.event_kinds().holds(kind as u8);
            (0..running.len()).filter(reads_kind).collect()
        });
        let observers =
            (0..running.len()).filter(|index| running[*index].checker.reads_observations()).collect();
        Self { running, readers_by_kind, observers }
    }

    /// Passes an event to the checkers that read its kind.
    #[inline]
    pub fn event(&mut self, event: &C::Event<'_>, context: &C::Context<'_>, violations: &mut Vec<Violation>) {
        for &index in &self.readers_by_kind[usize::from(C::kind(event))] {
            self.running[index].call_unless_capped(violations, |checker, violations| {
                checker.check(event, context, violations)
            });
        }
    }

    /// Passes an observation to the checkers that read observations.
    pub fn observe(
        &mut self,
        observation: &C::Observation<'_>,
        context: &C::Context<'_>,
        violations: &mut Vec<Violation>,
    ) {
        for &index in &self.observers {
            self.running[index].call_unless_capped(violations, |checker, violations| {
                checker.observe(observation, context, violations)
            });
        }
    }

    /// Passes an observation to every checker.
    pub(crate) fn observe_all(
        &mut self,
        observation: &C::Observation<'_>,
        context: &C::Context<'_>,
        violations: &mut Vec<Violation>,
    ) {
        for running in &mut self.running {
            running.call_unless_capped(violations, |checker, violations| {
                checker.observe(observation, context, violations)
            });
        }
    }

    /// Ends the run and adds the checkers' counts to `outcome`. `is_complete` is false if the run was cut short.
    /// Only the [`LASTING`] checkers read later events.
    pub fn finish(
        &mut self,
        plan: &Plan,
        context: &C::Context<'_>,
        is_complete: bool,
        violations: &mut Vec<Violation>,
        outcome: &mut Outcome,
    ) {
        let mut all_cases = Vec::new();
        let mut lasting = Vec::new();
        for RunningChecker { mut checker, violation_count } in std::mem::take(&mut self.running) {
            if is_complete {
                checker.check_end(context, violations);
            }
            let CheckerCounts { findings, counts_cases, figures, measurements } = checker.counts(context);
            let invariant = findings.invariant;
            if LASTING.contains(&invariant) && violation_count == 0 {
                lasting.push(checker);
            }
            for (deviation, count) in findings.deviations {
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
            for (point, count) in findings.coverage {
                *outcome.coverage.entry(point).or_default() += count;
            }
            if counts_cases {
                all_cases.push((invariant, findings.cases));
            }
            cases::add_skip_reasons(outcome, &findings.skip_reasons);
            outcome.figures.extend(figures);
            outcome.measurements.add(measurements);
        }
        outcome.figures.extend(cases::figures(&all_cases));
        *self = Self::new(lasting);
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

#[cfg(test)]
mod tests;
