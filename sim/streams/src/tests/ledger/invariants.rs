//! Tests that the ledger passes events to the selected invariants, and their violations to the sink.

use super::fault_free_plan;
use crate::event::{Event, World, kinds};
use crate::monitor::{Found, Monitor, Now};
use crate::samples::{EMPTY_STORE, TestLedger as Ledger, distinct_events};
use groundhog_core::invariants::{About, InvariantKind, InvariantSelection, MOST_VIOLATIONS_PER_INVARIANT};
use groundhog_core::ledger::LedgerOptions;
use groundhog_core::ledger::event::EventKind;
use groundhog_core::ledger::mask::EventMask;
use groundhog_core::ledger::observer::Sink;
use groundhog_core::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::commit::CommitKind;
use std::sync::{Arc, Mutex};

/// An invariant that reports a violation for every event that it reads.
struct AlwaysViolated {
    reads: EventMask,
    /// The kind number of each event that it has received.
    kinds_read: Arc<Mutex<Vec<u8>>>,
}

impl Monitor for AlwaysViolated {
    fn reads(&self) -> EventMask {
        self.reads
    }
    fn event(&mut self, event: &Event<'_>, _: &Now<'_>, found: &mut Found) {
        self.kinds_read.lock().expect("one thread").push(event.number());
        found.violation(None::<NodeId>, String::new());
    }
    fn end(&mut self, _: &Now<'_>, found: &mut Found) {
        found.violation(None::<NodeId>, "end".to_owned());
    }
}

fn always_violated(
    id: &'static str,
    kind: InvariantKind,
    reads: EventMask,
    kinds_read: &Arc<Mutex<Vec<u8>>>,
) -> (About, Box<dyn Monitor>) {
    (About { id, kind, states: "" }, Box::new(AlwaysViolated { reads, kinds_read: Arc::clone(kinds_read) }))
}

#[test]
fn an_invariant_reads_the_kinds_that_it_names_and_no_other() {
    let kinds_read = Arc::default();
    let reads = kinds![World::Quiesced, Commit::CallerGone];
    let invariant = always_violated("a", InvariantKind::Outcome, reads, &kinds_read);
    let mut ledger = Ledger::new(&fault_free_plan(1, 1), vec![invariant], LedgerOptions::default());
    for event in distinct_events() {
        ledger.record(SimTime(1), &event, &EMPTY_STORE);
    }
    let mut kinds = kinds_read.lock().expect("one thread").clone();
    // Consecutive samples can be of the same kind.
    kinds.dedup();
    assert_eq!(kinds, [EventKind::Quiesced as u8, CommitKind::CallerGone as u8]);
    let outcome = ledger.finish(SimTime(2), &EMPTY_STORE);
    // The last violation comes from `AlwaysViolated::end`.
    assert_eq!(outcome.violations.last().map(|last| last.saw.as_str()), Some("end"));
    assert!(!outcome.has_passed());
}

#[test]
fn invariants_are_selected_by_kind_or_id_and_stop_at_the_violation_limit() {
    let choices: [(InvariantSelection, &[&str]); 5] = [
        (InvariantSelection::All, &["a", "b"]),
        (InvariantSelection::None, &[]),
        (InvariantSelection::Kind(InvariantKind::Outcome), &["a"]),
        (InvariantSelection::Kind(InvariantKind::Mechanism), &["b"]),
        (InvariantSelection::Ids(["b".to_owned()].into()), &["b"]),
    ];
    for (invariants, expected) in choices {
        let invariant = |id, kind| always_violated(id, kind, EventMask::ALL, &Arc::default());
        let all = vec![invariant("a", InvariantKind::Outcome), invariant("b", InvariantKind::Mechanism)];
        let mut ledger = Ledger::new(
            &fault_free_plan(1, 1),
            all,
            LedgerOptions { invariants, ..LedgerOptions::default() },
        );
        for _ in 0..100 {
            ledger.record(SimTime(1), &Event::World(World::Quiesced), &EMPTY_STORE);
        }
        let outcome = ledger.finish(SimTime(2), &EMPTY_STORE);
        for id in ["a", "b"] {
            let violations = outcome.violations.iter().filter(|violation| violation.invariant == id).count();
            // One more violation comes from the end of the run.
            let expected_count = if expected.contains(&id) { MOST_VIOLATIONS_PER_INVARIANT + 1 } else { 0 };
            assert_eq!(violations, expected_count, "{id}");
        }
    }
}

/// What a sink was given for one event.
struct ReceivedEvent {
    index: u64,
    kind: u8,
    /// The ids of the invariants that the event violated.
    violated: Vec<&'static str>,
}

#[test]
fn the_sink_receives_every_event_with_its_violations() {
    let reads = kinds![World::Quiesced];
    let invariant = always_violated("a", InvariantKind::Outcome, reads, &Arc::default());
    let received = Arc::new(Mutex::new(Vec::new()));
    let sink_received = Arc::clone(&received);
    let sink: Sink = Box::new(move |line| {
        let violated = line.broken.iter().map(|violation| violation.invariant).collect();
        let event = ReceivedEvent { index: line.index, kind: line.event.number(), violated };
        sink_received.lock().expect("one thread").push(event);
    });
    let options = LedgerOptions { sink: Some(sink), ..LedgerOptions::default() };
    let mut ledger = Ledger::new(&fault_free_plan(1, 1), vec![invariant], options);
    // Ten events that the invariant ignores, and one that violates it.
    for life in 0..10 {
        ledger.record(
            SimTime(1),
            &Event::World(World::Ready { node: NodeId(0), life: Life(life) }),
            &EMPTY_STORE,
        );
        if life == 6 {
            ledger.record(SimTime(1), &Event::World(World::Quiesced), &EMPTY_STORE);
        }
    }
    let _ = ledger.finish(SimTime(2), &EMPTY_STORE);
    let received = received.lock().expect("one thread");
    assert_eq!(received.len(), 11);
    for (position, event) in received.iter().enumerate() {
        assert_eq!(event.index, position as u64);
        let expected: &[&str] = if event.kind == EventKind::Quiesced as u8 { &["a"] } else { &[] };
        assert_eq!(event.violated, expected, "{position}");
    }
}
