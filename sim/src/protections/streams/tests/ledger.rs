//! Tests of the ledger: fingerprints, comparing two runs, running invariants, and the event sink.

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
    EMPTY, TestLedger as Ledger, distinct, message, plan, read, recorded,
};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::observe::CommitKind;
use groundhog_engine::identity::Did;
use groundhog_engine::streams::events::EngineKind;
use groundhog_engine::streams::key::Class;
use groundhog_engine::units::WallMs;
use proptest::prelude::*;
use std::sync::{Arc, Mutex};

fn names(account_of: fn(&Did) -> Option<NodeId>) -> Names {
    Names::new(Box::new(account_of), LANES, &plan(2, 0, vec![]))
}

fn encoding(at: SimTime, event: &Event<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    recorded(event, |event| event.encode(at, &mut bytes));
    bytes
}

#[test]
fn the_samples_cover_every_kind_and_kinds_have_unique_numbers_and_names() {
    let world = EventKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let carriers = ["commit", "engine", "seen"];
    let world = world.filter(|(_, word)| !carriers.contains(word));
    let seen = ObservedKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let commit = CommitKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let engine = EngineKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let mut all: Vec<(u8, &str)> = world.chain(seen).chain(commit).chain(engine).collect();
    all.sort_unstable();
    let mut kinds: Vec<_> =
        distinct().iter().map(|event| recorded(event, |event| (event.number(), event.word()))).collect();
    kinds.sort_unstable();
    kinds.dedup();
    assert_eq!(kinds, all);
    for (index, (number, word)) in all.iter().enumerate() {
        assert!((*number as usize) < KIND_NUMBERS);
        assert!(all[index + 1..].iter().all(|other| other.0 != *number && other.1 != *word), "{word}");
    }
}

#[test]
fn event_encodings_are_distinct_and_prefix_free() {
    let mut encodings: Vec<_> =
        distinct().iter().map(|event| (encoding(SimTime(5), event), *event)).collect();
    encodings.sort_by(|left, right| left.0.cmp(&right.0));
    for pair in encodings.windows(2) {
        // In sorted order, a prefix comes directly before a string that starts with it.
        assert!(!pair[1].0.starts_with(&pair[0].0), "{:?}\n{:?}", pair[0].1, pair[1].1);
    }
}

#[test]
fn an_encoding_changes_with_time_and_stays_small() {
    for event in distinct() {
        assert_ne!(encoding(SimTime(5), &event), encoding(SimTime(6), &event));
        let bytes = encoding(SimTime(u64::MAX), &event).len();
        assert!(bytes <= 100, "{event:?} takes {bytes} bytes");
    }
}

proptest! {
    #[test]
    fn encodings_are_unambiguous_for_numbers_of_any_size(left in frame(), right in frame()) {
        let (left, right) = (left, right);
        let equal = format!("{left:?}") == format!("{right:?}");
        prop_assert_eq!(encoding(SimTime(1), &left) == encoding(SimTime(1), &right), equal);
    }
}

fn frame() -> impl Strategy<Value = Event<'static>> {
    let number = || prop_oneof![0..3u64, 126..130u64, 16_382..16_386u64, u64::MAX - 1..=u64::MAX];
    (number(), number(), number(), any::<bool>()).prop_map(|(frame, action, copy, workload)| {
        Event::World(World::FrameSent {
            frame: crate::units::FrameNumber(frame),
            message: workload.then_some(crate::units::MessageId {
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

/// Feeds `count` sample events to a ledger, cycling through the samples, and returns the outcome and the
/// recorded events. `replacement` substitutes the event at one index.
fn run(count: u64, replacement: Option<(u64, Event<'static>)>) -> (Outcome, Vec<RecordedEvent>) {
    let recorded = Arc::new(Mutex::new(Vec::new()));
    let into = Arc::clone(&recorded);
    let sink: Sink = Box::new(move |line| into.lock().unwrap().push(RecordedEvent::of(line)));
    let outcome = run_with_sink(count, replacement, Some(sink));
    let recorded = std::mem::take(&mut *recorded.lock().unwrap());
    (outcome, recorded)
}

fn run_with_sink(count: u64, replacement: Option<(u64, Event<'static>)>, sink: Option<Sink>) -> Outcome {
    let samples = distinct();
    let options = LedgerOptions { sink, ..LedgerOptions::default() };
    let mut ledger = Ledger::new(&read(plan(4, 8, vec![])), vec![], options);
    for index in 0..count {
        let event = match replacement {
            Some((at, event)) if at == index => event,
            _ => samples[index as usize % samples.len()],
        };
        ledger.at_work(Actor::Task { node: NodeId(2), life: Life(9), task: Task::Engine("test") });
        ledger.record(SimTime(index), &event, &EMPTY);
    }
    ledger.finish(SimTime(count), &EMPTY)
}

/// Compares a run of `count` events in lockstep with a recorded run, and returns the first divergence.
fn first_divergence(
    count: u64,
    replacement: Option<(u64, Event<'static>)>,
    others: Vec<RecordedEvent>,
) -> Option<Divergence> {
    let lockstep = Arc::new(Mutex::new(Some(Lockstep::beside(others.into_iter()))));
    let inside = Arc::clone(&lockstep);
    let sink: Sink = Box::new(move |line| {
        inside.lock().unwrap().as_mut().unwrap().event(line);
    });
    run_with_sink(count, replacement, Some(sink));
    let lockstep = lockstep.lock().unwrap().take();
    lockstep.unwrap().end()
}

#[test]
fn the_fingerprint_of_the_samples_is_stable() {
    let outcome = run_with_sink(distinct().len() as u64, None, None);
    let hex: String = outcome.fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
    // This changes if the encoding of any event changes, and so does every stored fingerprint of a run.
    assert_eq!(hex, "4fb7454d54c01d3eaa8e01945b7533201f15ddf5f23e3be2f3837577f1510d13");
}

#[test]
fn an_empty_run_has_the_empty_hash_and_no_checkpoint() {
    let outcome = run_with_sink(0, None, None);
    assert_eq!(outcome.fingerprint[..4], [0xe3, 0xb0, 0xc4, 0x42]);
    assert!(outcome.checkpoints.is_empty());
}

#[test]
fn each_interval_has_a_checkpoint_and_the_last_matches_the_fingerprint() {
    for (events, checkpoints) in [(1, 1), (1_023, 1), (1_024, 1), (1_025, 2), (2_048, 2), (2_049, 3)] {
        let outcome = run_with_sink(events, None, None);
        assert_eq!((outcome.events, outcome.checkpoints.len()), (events, checkpoints));
        assert_eq!(outcome.checkpoints.last().map(|last| &last[..]), Some(&outcome.fingerprint[..8]));
    }
}

#[test]
fn a_divergence_reports_the_exact_event_with_its_node_and_task() {
    let different = Event::World(World::Booted { node: NodeId(2), life: Life(9), wall: WallMs(77) });
    let (first, events) = run(5_000, None);
    for at in [0, 1, 1_023, 1_024, 2_047, 3_333, 4_999] {
        let (second, others) = run(5_000, Some((at, different)));
        let interval =
            first_differing_interval(&first.checkpoints, &second.checkpoints).expect("they differ");
        assert!(interval.contains(&at), "{at} in {interval:?}");
        assert_ne!(first.fingerprint, second.fingerprint);
        let divergence = first_divergence(5_000, None, others).expect("they differ");
        assert_eq!(divergence.index, at);
        assert_eq!(divergence.left.as_ref(), events.get(at as usize));
        let right = divergence.right.expect("the second run goes on");
        assert_eq!(
            (right.index, right.at, right.node, right.life),
            (at, SimTime(at), Some(NodeId(2)), Some(Life(9)))
        );
        assert_eq!(right.task, "test (of the engine)");
        assert!(right.line.contains("wall 77 ms"), "{}", right.line);
        assert_eq!(
            first_divergence(5_000, Some((at, different)), events.clone()).map(|divergence| divergence.index),
            Some(at)
        );
    }
}

#[test]
fn equal_runs_have_no_first_difference() {
    let (first, events) = run(3_000, None);
    let (second, _) = run(3_000, None);
    assert_eq!(first_differing_interval(&first.checkpoints, &second.checkpoints), None);
    assert_eq!(
        run_with_sink(3_000, None, None).fingerprint,
        first.fingerprint,
        "a sink does not change the fingerprint"
    );
    assert_eq!(first_divergence(3_000, None, events), None);
}

#[test]
fn a_shorter_run_diverges_where_it_ends() {
    let (first, events) = run(3_000, None);
    for count in [0, 1_500, 2_048] {
        let (second, fewer) = run(count, None);
        let interval =
            first_differing_interval(&first.checkpoints, &second.checkpoints).expect("one is shorter");
        assert!(interval.contains(&count), "{count} in {interval:?}");
        let this_ends = first_divergence(count, None, events.clone()).expect("one is shorter");
        assert_eq!(
            (this_ends.index, this_ends.left, this_ends.right.as_ref()),
            (count, None, events.get(count as usize))
        );
        let other_ends = first_divergence(3_000, None, fewer).expect("one is shorter");
        assert_eq!(
            (other_ends.index, other_ends.left.as_ref(), other_ends.right),
            (count, events.get(count as usize), None)
        );
    }
}

#[test]
fn every_event_is_one_line_with_its_kind_and_most_lines_align() {
    let names = names(|did| (did.0[0] == 1).then_some(NodeId(3)));
    let mut aligned = 0;
    for event in distinct() {
        for at in [SimTime(0), SimTime(604_800_000_000_000)] {
            let line = recorded(&event, |event| names.line(at, event));
            assert!(!line.contains(char::is_control) && line.trim_end() == line, "{line}");
            assert!(
                without_time_and_place(&line).starts_with(recorded(&event, |event| event.word())),
                "{line}"
            );
            let head = line.as_bytes().get(HEAD_COLUMNS - 1);
            aligned += u32::from(head.is_none_or(|letter| *letter == b' '));
        }
    }
    assert!(aligned * 10 > 9 * distinct().len() as u32, "{aligned}");
}

#[test]
fn a_multiline_panic_is_formatted_on_one_line() {
    let event = Event::World(World::Panicked { node: NodeId(1), life: Life(0), message: "left:\n  right\t" });
    let names = names(|_| None);
    assert_eq!(
        recorded(&event, |event| names.line(SimTime(0), event)),
        "   0.000000 s n1.0    panicked     left: right"
    );
}

#[test]
fn a_line_shows_time_node_and_subject() {
    let names = names(|did| Some(NodeId(u16::from(did.0[0]))));
    let event = Event::World(World::Intended {
        message: message(4),
        node: NodeId(3),
        to: NodeId(5),
        lane: Class::E2e.into(),
    });
    assert_eq!(
        recorded(&event, |event| names.line(SimTime(8_214_031_500), event)),
        "   8.214031 s n3      intend       message 3#4 to n5 e2e"
    );
    let event = Event::Seen(Observed::Exposed {
        message: message(4),
        node: NodeId(3),
        life: Life(1),
        transaction: crate::protections::streams::samples::TRANSACTION,
    });
    let line = recorded(&event, |event| names.line(SimTime(0), event));
    assert_eq!(line, "   0.000000 s n3.1    sign         n1->n2/application#41 message 3#4");
}

/// An invariant that reports a violation for every event that it reads.
struct AlwaysViolated {
    reads: EventMask,
    seen: Arc<Mutex<Vec<u8>>>,
}

impl Monitor for AlwaysViolated {
    fn reads(&self) -> EventMask {
        self.reads
    }
    fn event(&mut self, event: &Event<'_>, _: &Now<'_>, found: &mut Found) {
        self.seen.lock().expect("one thread").push(event.number());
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
    seen: &Arc<Mutex<Vec<u8>>>,
) -> (About, Box<dyn Monitor>) {
    (About { id, kind, states: "" }, Box::new(AlwaysViolated { reads, seen: Arc::clone(seen) }))
}

#[test]
fn an_invariant_reads_the_kinds_that_it_names_and_no_other() {
    let seen = Arc::default();
    let reads = kinds![World::Quiesced, Commit::CallerGone];
    let invariant = always_violated("a", InvariantKind::Outcome, reads, &seen);
    let mut ledger = Ledger::new(&plan(1, 1, vec![]), vec![invariant], LedgerOptions::default());
    for event in distinct() {
        ledger.record(SimTime(1), &event, &EMPTY);
    }
    let mut kinds = seen.lock().expect("one thread").clone();
    kinds.dedup();
    assert_eq!(kinds, [EventKind::Quiesced as u8, CommitKind::CallerGone as u8]);
    let outcome = ledger.finish(SimTime(2), &EMPTY);
    assert_eq!(outcome.violations.last().map(|last| last.saw.as_str()), Some("end"));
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
        let mut ledger =
            Ledger::new(&plan(1, 1, vec![]), all, LedgerOptions { invariants, ..LedgerOptions::default() });
        for _ in 0..100 {
            ledger.record(SimTime(1), &Event::World(World::Quiesced), &EMPTY);
        }
        let outcome = ledger.finish(SimTime(2), &EMPTY);
        for id in ["a", "b"] {
            let broken = outcome.violations.iter().filter(|violation| violation.invariant == id).count();
            let wanted = if expected.contains(&id) { MOST_VIOLATIONS_PER_INVARIANT + 1 } else { 0 };
            assert_eq!(broken, wanted, "{id}");
        }
    }
}

#[test]
fn the_sink_receives_every_event_with_its_violations() {
    let reads = kinds![World::Quiesced];
    let invariant = always_violated("a", InvariantKind::Outcome, reads, &Arc::default());
    let lines = Arc::new(Mutex::new(Vec::new()));
    let sunk = Arc::clone(&lines);
    let options = LedgerOptions {
        sink: Some(Box::new(move |line| {
            let broken = line.broken.iter().map(|violation| violation.invariant).collect::<Vec<_>>();
            sunk.lock().expect("one thread").push((line.index, line.event.number(), broken));
        })),
        ..LedgerOptions::default()
    };
    let mut ledger = Ledger::new(&plan(1, 1, vec![]), vec![invariant], options);
    for life in 0..10 {
        ledger.record(SimTime(1), &Event::World(World::Ready { node: NodeId(0), life: Life(life) }), &EMPTY);
        if life == 6 {
            ledger.record(SimTime(1), &Event::World(World::Quiesced), &EMPTY);
        }
    }
    let _ = ledger.finish(SimTime(2), &EMPTY);
    let lines = lines.lock().expect("one thread");
    assert_eq!(lines.len(), 11);
    assert!(lines.iter().enumerate().all(|(at, (index, ..))| at as u64 == *index));
    for (index, kind, broken) in &*lines {
        let expected: &[&str] = if *kind == EventKind::Quiesced as u8 { &["a"] } else { &[] };
        assert_eq!(broken, expected, "{index}");
    }
}
