//! Tests fingerprints, and the search for the first event at which two runs differ.

use super::fault_free_plan;
use crate::event::{Event, World};
use crate::samples::{EMPTY_STORE, TestLedger as Ledger, distinct_events, parse_plan};
use groundhog_core::ledger::LedgerOptions;
use groundhog_core::ledger::actor::{Actor, Task};
use groundhog_core::ledger::compare::{Divergence, Lockstep, RecordedEvent, first_differing_interval};
use groundhog_core::ledger::observer::Sink;
use groundhog_core::outcome::Outcome;
use groundhog_core::units::{Life, NodeId, SimTime};
use groundhog_engine::units::WallMs;
use std::sync::{Arc, Mutex};

/// An event that takes the place of the sample at one index of a run.
#[derive(Clone, Copy)]
struct Replacement {
    index: u64,
    event: Event<'static>,
}

const UNCHANGED: Option<Replacement> = None;

/// Both lengths span several checkpoints.
const LONG_RUN_EVENTS: u64 = 5_000;
const SHORT_RUN_EVENTS: u64 = 3_000;

/// Feeds `count` sample events to a ledger, cycling through the samples, and returns the outcome and the
/// recorded events. `replacement` substitutes the event at one index.
fn run_and_record(count: u64, replacement: Option<Replacement>) -> (Outcome, Vec<RecordedEvent>) {
    let events = Arc::new(Mutex::new(Vec::new()));
    let sink_events = Arc::clone(&events);
    let sink: Sink = Box::new(move |line| sink_events.lock().unwrap().push(RecordedEvent::of(line)));
    let outcome = run_with_sink(count, replacement, Some(sink));
    let events = std::mem::take(&mut *events.lock().unwrap());
    (outcome, events)
}

/// Feeds `count` unchanged sample events to a ledger that has no sink.
fn run_without_sink(count: u64) -> Outcome {
    run_with_sink(count, None, None)
}

fn run_with_sink(count: u64, replacement: Option<Replacement>, sink: Option<Sink>) -> Outcome {
    let samples = distinct_events();
    let options = LedgerOptions { sink, ..LedgerOptions::default() };
    let mut ledger = Ledger::new(&parse_plan(fault_free_plan(4, 8)), vec![], options);
    for index in 0..count {
        let event = match replacement {
            Some(replacement) if replacement.index == index => replacement.event,
            _ => samples[index as usize % samples.len()],
        };
        // The actor is the task that causes the event. A divergence must report it.
        ledger.set_actor(Actor::Task { node: NodeId(2), life: Life(9), task: Task::Engine("test") });
        ledger.record(SimTime(index), &event, &EMPTY_STORE);
    }
    ledger.finish(SimTime(count), &EMPTY_STORE)
}

/// Compares a live run of `count` events with the recorded `other_events`, one event at a time, and returns
/// the first divergence.
fn first_divergence(
    count: u64,
    replacement: Option<Replacement>,
    other_events: Vec<RecordedEvent>,
) -> Option<Divergence> {
    let lockstep = Arc::new(Mutex::new(Some(Lockstep::beside(other_events.into_iter()))));
    let sink_lockstep = Arc::clone(&lockstep);
    let sink: Sink = Box::new(move |line| {
        sink_lockstep.lock().unwrap().as_mut().unwrap().event(line);
    });
    run_with_sink(count, replacement, Some(sink));
    let lockstep = lockstep.lock().unwrap().take();
    lockstep.unwrap().end()
}

#[test]
fn the_fingerprint_of_the_samples_is_stable() {
    let outcome = run_without_sink(distinct_events().len() as u64);
    let hex: String = outcome.fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
    // This changes if the encoding of any event changes, and so does every stored fingerprint of a run.
    assert_eq!(hex, "4fb7454d54c01d3eaa8e01945b7533201f15ddf5f23e3be2f3837577f1510d13");
}

#[test]
fn an_empty_run_has_the_empty_hash_and_no_checkpoint() {
    let outcome = run_without_sink(0);
    // The start of the SHA-256 hash of no input.
    assert_eq!(outcome.fingerprint[..4], [0xe3, 0xb0, 0xc4, 0x42]);
    assert!(outcome.checkpoints.is_empty());
}

#[test]
fn each_interval_has_a_checkpoint_and_the_last_matches_the_fingerprint() {
    for (events, checkpoints) in [(1, 1), (1_023, 1), (1_024, 1), (1_025, 2), (2_048, 2), (2_049, 3)] {
        let outcome = run_without_sink(events);
        assert_eq!((outcome.events, outcome.checkpoints.len()), (events, checkpoints));
        assert_eq!(outcome.checkpoints.last().map(|last| &last[..]), Some(&outcome.fingerprint[..8]));
    }
}

#[test]
fn a_divergence_reports_the_exact_event_with_its_node_and_task() {
    let different_event = Event::World(World::Booted { node: NodeId(2), life: Life(9), wall: WallMs(77) });
    let (first, events) = run_and_record(LONG_RUN_EVENTS, UNCHANGED);
    // Replace one event, on either side of a checkpoint and at both ends of the run.
    for index in [0, 1, 1_023, 1_024, 2_047, 3_333, 4_999] {
        let replacement = Some(Replacement { index, event: different_event });
        let (second, other_events) = run_and_record(LONG_RUN_EVENTS, replacement);
        let interval =
            first_differing_interval(&first.checkpoints, &second.checkpoints).expect("they differ");
        assert!(interval.contains(&index), "{index} in {interval:?}");
        assert_ne!(first.fingerprint, second.fingerprint);
        // In a divergence, `left` is the event of the live run, and `right` that of the recorded one.
        let divergence = first_divergence(LONG_RUN_EVENTS, UNCHANGED, other_events).expect("they differ");
        assert_eq!(divergence.index, index);
        assert_eq!(divergence.left.as_ref(), events.get(index as usize));
        let right = divergence.right.expect("the second run goes on");
        assert_eq!(
            (right.index, right.at, right.node, right.life),
            (index, SimTime(index), Some(NodeId(2)), Some(Life(9)))
        );
        assert_eq!(right.task, "test (of the engine)");
        assert!(right.line.contains("wall 77 ms"), "{}", right.line);
        // The index is the same if the live run is the changed one.
        let reversed = first_divergence(LONG_RUN_EVENTS, replacement, events.clone());
        assert_eq!(reversed.map(|divergence| divergence.index), Some(index));
    }
}

#[test]
fn equal_runs_have_no_first_difference() {
    let (first, events) = run_and_record(SHORT_RUN_EVENTS, UNCHANGED);
    let (second, _) = run_and_record(SHORT_RUN_EVENTS, UNCHANGED);
    assert_eq!(first_differing_interval(&first.checkpoints, &second.checkpoints), None);
    assert_eq!(
        run_without_sink(SHORT_RUN_EVENTS).fingerprint,
        first.fingerprint,
        "a sink does not change the fingerprint"
    );
    assert_eq!(first_divergence(SHORT_RUN_EVENTS, UNCHANGED, events), None);
}

#[test]
fn a_shorter_run_diverges_where_it_ends() {
    let (first, events) = run_and_record(SHORT_RUN_EVENTS, UNCHANGED);
    for count in [0, 1_500, 2_048] {
        let (second, fewer) = run_and_record(count, UNCHANGED);
        let interval =
            first_differing_interval(&first.checkpoints, &second.checkpoints).expect("one is shorter");
        assert!(interval.contains(&count), "{count} in {interval:?}");
        // The run that has ended has no event: `left` for the live run, or `right` for the recorded one.
        let live_ends = first_divergence(count, UNCHANGED, events.clone()).expect("one is shorter");
        assert_eq!(
            (live_ends.index, live_ends.left, live_ends.right.as_ref()),
            (count, None, events.get(count as usize))
        );
        let recorded_ends = first_divergence(SHORT_RUN_EVENTS, UNCHANGED, fewer).expect("one is shorter");
        assert_eq!(
            (recorded_ends.index, recorded_ends.left.as_ref(), recorded_ends.right),
            (count, events.get(count as usize), None)
        );
    }
}
