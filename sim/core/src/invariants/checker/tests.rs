//! Tests how `Checkers` adds up counts and enforces the plan's ceilings on deviations.

use super::Checkers;
use crate::cases;
use crate::invariants::View;
use crate::ledger::event::Event;
use crate::outcome::Outcome;
use crate::program::{Found, Judge, judged};
use crate::samples;
use crate::units::SimTime;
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

/// Runs two [`Lenient`] checkers over `events` events. `is_complete` is false for a run that is cut short.
fn run_two_checkers(events: u64, is_complete: bool) -> Outcome {
    let mut plan = samples::plan();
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
    let outcome = run_two_checkers(events, true);
    assert_eq!(outcome.coverage["point"], 2 * events);
    assert_eq!(outcome.deviations["deviation"], 2 * events);
}

#[test]
fn an_excused_case_counts_as_skipped() {
    let events = 3;
    let outcome = run_two_checkers(events, true);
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
