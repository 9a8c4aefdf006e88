//! Tests that different events have different encodings, so that they give different fingerprints.

use crate::event::{Event, ObservedKind, World};
use crate::samples::{distinct_events, with_ledger_event};
use groundhog_core::ledger::event::EventKind;
use groundhog_core::ledger::mask::KIND_NUMBERS;
use groundhog_core::units::{ActionId, FrameNumber, MessageId, NodeId, SimTime};
use groundhog_engine::host::observe::commit::CommitKind;
use groundhog_engine::streams::events::EngineKind;
use groundhog_engine::streams::key::Class;
use proptest::prelude::*;

fn encoding(at: SimTime, event: &Event<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    with_ledger_event(event, |event| event.encode(at, &mut bytes));
    bytes
}

/// The number and name of every kind of event, sorted by number.
fn declared_kinds() -> Vec<(u8, &'static str)> {
    let world = EventKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    // These three kinds only wrap the events of the other enums.
    let wrappers = ["commit", "engine", "seen"];
    let world = world.filter(|(_, word)| !wrappers.contains(word));
    let observed = ObservedKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let commit = CommitKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let engine = EngineKind::ALL.iter().map(|kind| (*kind as u8, kind.word()));
    let mut declared: Vec<(u8, &str)> = world.chain(observed).chain(commit).chain(engine).collect();
    declared.sort_unstable();
    declared
}

#[test]
fn the_samples_cover_every_kind() {
    let mut kinds: Vec<_> = distinct_events()
        .iter()
        .map(|event| with_ledger_event(event, |event| (event.number(), event.word())))
        .collect();
    kinds.sort_unstable();
    kinds.dedup();
    assert_eq!(kinds, declared_kinds());
}

#[test]
fn kinds_have_unique_numbers_and_names() {
    let declared = declared_kinds();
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
            frame: FrameNumber(frame),
            message: has_message
                .then_some(MessageId { action: ActionId(action as u32), ordinal: action as u32 }),
            copy: copy as u32,
            from: NodeId(0),
            to: NodeId(action as u16),
            lane: Class::Control.into(),
            channel: 0,
            bytes: copy as u32,
        })
    })
}
