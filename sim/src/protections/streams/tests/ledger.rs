//! Tests of the ledger, which records the events of a run: fingerprints, comparing two runs, running
//! invariants, and the sink that receives each event.
//!
//! The ledger hashes the encoding of every event into the fingerprint, and keeps a *checkpoint* of that hash
//! every 1,024 events. The tests feed it the sample events, which cover every kind and field.
//!
//! `distinct_events()` returns those samples as typed streams events, and `with_ledger_event` converts one to
//! the ledger's untyped form. `EMPTY_STORE` is a fake view of a disk without files.

use crate::invariants::{About, InvariantKind, InvariantSelection, MOST_VIOLATIONS_PER_INVARIANT};
use crate::ledger::LedgerOptions;
use crate::ledger::actor::{Actor, Task};
use crate::ledger::compare::{Divergence, Lockstep, RecordedEvent, first_differing_interval};
use crate::ledger::event::EventKind;
use crate::ledger::mask::{EventMask, KIND_NUMBERS};
use crate::ledger::names::Names;
use crate::ledger::names::{HEAD_COLUMNS, without_time_and_place};
use crate::ledger::observer::Sink;
use crate::outcome::Outcome;
use crate::protections::streams::event::{Event, LANES, ObservedKind};
use crate::protections::streams::event::{Observed, World, kinds};
use crate::protections::streams::monitor::{Found, Monitor, Now};
use crate::protections::streams::samples::{
    EMPTY_STORE, TestLedger as Ledger, distinct_events, message, parse_plan, plan, with_ledger_event,
};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::CommitKind;
use groundhog_engine::identity::Did;
use groundhog_engine::streams::events::EngineKind;
use groundhog_engine::streams::key::Class;
use groundhog_engine::units::WallMs;
use proptest::prelude::*;
use std::sync::{Arc, Mutex};

fn fault_free_plan(nodes: u16, messages: u32) -> crate::plan::Plan {
    plan(nodes, messages, vec![])
}

/// A formatter of events that maps accounts to nodes with `account_of`.
fn names(account_of: fn(&Did) -> Option<NodeId>) -> Names {
    Names::new(Box::new(account_of), LANES, &fault_free_plan(2, 0))
}

fn encoding(at: SimTime, event: &Event<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    with_ledger_event(event, |event| event.encode(at, &mut bytes));
    bytes
}

#[test]
fn the_samples_cover_every_kind_and_kinds_have_unique_numbers_and_names() {
    // Each kind has a number, and a `word` that is its name.
    let world = EventKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    // These three kinds only wrap the events of the other enums.
    let wrappers = ["commit", "engine", "seen"];
    let world = world.filter(|(_, word)| !wrappers.contains(word));
    let observed = ObservedKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let commit = CommitKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let engine = EngineKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let mut declared: Vec<(u8, &str)> = world.chain(observed).chain(commit).chain(engine).collect();
    declared.sort_unstable();
    let mut kinds: Vec<_> = distinct_events()
        .iter()
        .map(|event| with_ledger_event(event, |event| (event.number(), event.word())))
        .collect();
    kinds.sort_unstable();
    kinds.dedup();
    assert_eq!(kinds, declared);
    for (index, (number, word)) in declared.iter().enumerate() {
        assert!((*number as usize) < KIND_NUMBERS);
        assert!(
            declared[index + 1..]
                .iter()
                .all(|(other_number, other_word)| other_number != number && other_word != word),
            "{word}"
        );
    }
}

#[test]
fn event_encodings_are_distinct_and_prefix_free() {
    let mut encodings: Vec<_> =
        distinct_events().iter().map(|event| (encoding(SimTime(5), event), *event)).collect();
    encodings.sort_by(|(left, _), (right, _)| left.cmp(right));
    for pair in encodings.windows(2) {
        // In sorted order, a prefix comes directly before a string that starts with it.
        let (bytes, event) = &pair[0];
        let (next_bytes, next_event) = &pair[1];
        assert!(!next_bytes.starts_with(bytes), "{event:?}\n{next_event:?}");
    }
}

#[test]
fn an_encoding_changes_with_time_and_stays_small() {
    for event in distinct_events() {
        assert_ne!(encoding(SimTime(5), &event), encoding(SimTime(6), &event));
        let bytes = encoding(SimTime(u64::MAX), &event).len();
        assert!(bytes <= 100, "{event:?} takes {bytes} bytes");
    }
}

proptest! {
    #[test]
    fn encodings_are_unambiguous_for_numbers_of_any_size(
        left in frame_sent_events(), right in frame_sent_events(),
    ) {
        let equal = format!("{left:?}") == format!("{right:?}");
        prop_assert_eq!(encoding(SimTime(1), &left) == encoding(SimTime(1), &right), equal);
    }
}

/// Events whose numbers are near the values at which their variable-length encoding gains a byte.
fn frame_sent_events() -> impl Strategy<Value = Event<'static>> {
    let number = || prop_oneof![0..3u64, 126..130u64, 16_382..16_386u64, u64::MAX - 1..=u64::MAX];
    (number(), number(), number(), any::<bool>()).prop_map(|(frame, action, copy, has_message)| {
        Event::World(World::FrameSent {
            frame: crate::units::FrameNumber(frame),
            message: has_message.then_some(crate::units::MessageId {
                action: crate::units::ActionId(action as u32),
                ordinal: action as u32,
            }),
            copy: copy as u32,
            from: NodeId(0),
            to: NodeId(action as u16),
            lane: Class::Control.into(),
            channel: 0,
            bytes: copy as u32,
        })
    })
}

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

#[test]
fn every_event_is_one_line_with_its_kind_and_most_lines_align() {
    // One account is shown as a node, and the others by their ids, so that both forms occur.
    let names = names(|did| (did.0[0] == 1).then_some(NodeId(3)));
    let mut aligned = 0;
    for event in distinct_events() {
        let one_week = SimTime(604_800_000_000_000);
        for at in [SimTime(0), one_week] {
            let line = with_ledger_event(&event, |event| names.line(at, event));
            assert!(!line.contains(char::is_control) && line.trim_end() == line, "{line}");
            assert!(
                without_time_and_place(&line).starts_with(with_ledger_event(&event, |event| event.word())),
                "{line}"
            );
        }
        // A line is aligned if its time, node and kind fit into the fixed columns. The time of a week is
        // wider than its column, so only the line at time zero counts.
        let line = with_ledger_event(&event, |event| names.line(SimTime(0), event));
        let last_head_byte = line.as_bytes().get(HEAD_COLUMNS - 1);
        aligned += u32::from(last_head_byte.is_none_or(|byte| *byte == b' '));
    }
    // Over three quarters of the lines are aligned.
    let line_count = distinct_events().len() as u32;
    assert!(aligned * 4 > 3 * line_count, "{aligned} of {line_count}");
}

#[test]
fn a_multiline_panic_is_formatted_on_one_line() {
    let event = Event::World(World::Panicked { node: NodeId(1), life: Life(0), message: "left:\n  right\t" });
    let names = names(|_| None);
    assert_eq!(
        with_ledger_event(&event, |event| names.line(SimTime(0), event)),
        "   0.000000 s n1.0    panicked     left: right"
    );
}

#[test]
fn a_line_shows_time_node_and_subject() {
    // The first byte of an account is taken as its node. `TRANSACTION` is then sequence 41 from node 1 to
    // node 2. `message(4)` is message 4 of action 3, and `n3.1` is node 3 in boot 1.
    let names = names(|did| Some(NodeId(u16::from(did.0[0]))));
    let event = Event::World(World::Intended {
        message: message(4),
        node: NodeId(3),
        to: NodeId(5),
        lane: Class::E2e.into(),
    });
    assert_eq!(
        with_ledger_event(&event, |event| names.line(SimTime(8_214_031_500), event)),
        "   8.214031 s n3      intend       message 3#4 to n5 e2e"
    );
    let event = Event::Seen(Observed::Exposed {
        message: message(4),
        node: NodeId(3),
        life: Life(1),
        transaction: crate::protections::streams::samples::TRANSACTION,
    });
    let line = with_ledger_event(&event, |event| names.line(SimTime(0), event));
    assert_eq!(line, "   0.000000 s n3.1    sign         n1->n2/application#41 message 3#4");
}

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
    kinds.dedup();
    assert_eq!(kinds, [EventKind::Quiesced as u8, CommitKind::CallerGone as u8]);
    let outcome = ledger.finish(SimTime(2), &EMPTY_STORE);
    // `saw` is a violation's description. The last one comes from `AlwaysViolated::end`.
    assert_eq!(outcome.violations.last().map(|last| last.saw.as_str()), Some("end"));
    // `held` is true only for a complete run without violations.
    assert!(!outcome.held());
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

#[test]
fn the_sink_receives_every_event_with_its_violations() {
    let reads = kinds![World::Quiesced];
    let invariant = always_violated("a", InvariantKind::Outcome, reads, &Arc::default());
    let lines = Arc::new(Mutex::new(Vec::new()));
    let sink_lines = Arc::clone(&lines);
    let options = LedgerOptions {
        sink: Some(Box::new(move |line| {
            let violated = line.broken.iter().map(|violation| violation.invariant).collect::<Vec<_>>();
            sink_lines.lock().expect("one thread").push((line.index, line.event.number(), violated));
        })),
        ..LedgerOptions::default()
    };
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
    let lines = lines.lock().expect("one thread");
    assert_eq!(lines.len(), 11);
    assert!(lines.iter().enumerate().all(|(position, (index, ..))| position as u64 == *index));
    for (index, kind, violated) in &*lines {
        let expected: &[&str] = if *kind == EventKind::Quiesced as u8 { &["a"] } else { &[] };
        assert_eq!(violated, expected, "{index}");
    }
}
