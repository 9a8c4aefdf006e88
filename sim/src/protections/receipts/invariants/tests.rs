//! Passing and violating histories for each invariant of receipts.

use super::*;
use crate::invariants::{RecordImage, StoreUse, View};
use crate::plan::Death;
use crate::units::{ActionId, FrameNumber, Lane, Life, SimTime};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::receipts::{Counters, bugs};
use std::any::Any;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
const LIFE: Life = Life(0);

/// A view in which every node reports this many abandoned messages.
struct AbandonedCount(u64);

impl View for AbandonedCount {
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, _: RecordName) -> Vec<RecordImage> {
        Vec::new()
    }
    fn visible_image(&self, _: NodeId, _: RecordName) -> RecordImage {
        RecordImage::Absent
    }
    fn visible_records(&self, _: NodeId) -> Vec<(RecordName, bool)> {
        Vec::new()
    }
    fn visible_orphan_markers(&self, _: NodeId) -> Vec<RecordName> {
        Vec::new()
    }
    fn store_use(&self, _: NodeId) -> StoreUse {
        StoreUse::default()
    }
    fn asked(&self, _: NodeId) -> Option<Box<dyn Any>> {
        Some(Box::new(Counters { given_up: self.0, ..Counters::default() }))
    }
}

/// A time in milliseconds, and the event at that time.
type TimedEvent = (u64, TestEvent);

#[derive(Clone, Copy)]
enum TestEvent {
    /// The receiver records a note, acts or refuses. The numbers are the message and the copy.
    Notes(&'static str, u32, u32),
    Acts(u32, u32),
    Refuses(&'static str, u32, u32),
    /// The sender starts a send, writes an attempt, or gets a result.
    Intends(u32),
    Sends(u32, u32),
    Learns(&'static str, u32, u32),
    Crashes,
    Quiesces,
}
use TestEvent::{Acts, Crashes, Intends, Learns, Notes, Quiesces, Refuses, Sends};

const fn message(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

/// Returns the number of violations that the events cause.
fn count_violations(invariant: &mut dyn Invariant, view: &AbandonedCount, events: &[TimedEvent]) -> usize {
    let mut found = Vec::new();
    for (ms, test_event) in events {
        let at = SimTime(ms * 1_000_000);
        let mut emit = |event: &Event<'_>| invariant.event(at, event, view, &mut found);
        let note = |node, what, ordinal, copy| NodeEvent::Noted {
            message: message(ordinal),
            node,
            life: LIFE,
            copy,
            what,
        };
        let seen = match *test_event {
            Notes(what, ordinal, copy) => note(RECEIVER, what, ordinal, copy),
            Learns(what, ordinal, copy) => note(SENDER, what, ordinal, copy),
            Acts(ordinal, copy) => {
                let message = message(ordinal);
                NodeEvent::Acted { message, node: RECEIVER, life: LIFE, copy, intended_ns: 0, sent_ns: 0 }
            }
            Refuses(why, ordinal, copy) => NodeEvent::Refused {
                message: message(ordinal),
                node: RECEIVER,
                life: LIFE,
                copy,
                in_order: false,
                why,
            },
            Intends(ordinal) => {
                emit(&Event::Intended {
                    message: message(ordinal),
                    node: SENDER,
                    to: RECEIVER,
                    lane: Lane(0),
                });
                continue;
            }
            Sends(ordinal, copy) => {
                let (frame, message) = (FrameNumber(0), Some(message(ordinal)));
                let (from, to, lane, channel, bytes) = (SENDER, RECEIVER, Lane(0), 0, 1);
                emit(&Event::FrameSent { frame, message, copy, from, to, lane, channel, bytes });
                continue;
            }
            Crashes => {
                let (death, during) = (Death::Process, None);
                emit(&Event::Died {
                    node: RECEIVER,
                    life: LIFE,
                    death,
                    gathering: false,
                    fault: None,
                    during,
                });
                continue;
            }
            Quiesces => {
                emit(&Event::Quiesced);
                continue;
            }
        };
        emit(&Event::Seen { event: &seen });
    }
    let end = events.last().map_or(0, |(ms, _)| *ms) + 60_000;
    invariant.end(SimTime(end * 1_000_000), view, &mut found);
    found.len()
}

/// Asserts that each history in `violating` violates a fresh invariant, and that none in `passing` does.
fn assert_verdicts<J: Judge>(new: impl Fn() -> J, violating: &[&[TimedEvent]], passing: &[&[TimedEvent]]) {
    for (index, events) in violating.iter().enumerate() {
        assert!(
            count_violations(&mut *judged(new()), &AbandonedCount(0), events) > 0,
            "{} {index}",
            J::ABOUT.id
        );
    }
    for (index, events) in passing.iter().enumerate() {
        assert_eq!(
            count_violations(&mut *judged(new()), &AbandonedCount(0), events),
            0,
            "{} {index}",
            J::ABOUT.id
        );
    }
}

const TAKEN: TestEvent = Notes(note::TAKEN, 0, 0);
const ANSWERED: TestEvent = Notes(note::ANSWERED, 0, 0);
const COPY: TestEvent = Refuses(note::COPY, 0, 0);

#[test]
fn each_copy_gets_one_receipt_before_its_handler_starts() {
    assert_verdicts(
        Answered::default,
        &[
            &[(0, TAKEN), (1, Acts(0, 0)), (2, ANSWERED)],
            &[(0, TAKEN), (1, ANSWERED), (1, Acts(0, 0)), (2, ANSWERED)],
            &[(0, TAKEN), (1, ANSWERED), (2, TAKEN), (2, COPY)],
            &[(0, Refuses("not-bound", 0, 0)), (1, ANSWERED)],
        ],
        &[
            &[(0, TAKEN), (1, ANSWERED), (1, Acts(0, 0)), (2, TAKEN), (2, COPY), (3, ANSWERED)],
            &[(0, TAKEN), (0, Crashes)],
            &[(0, Refuses("not-bound", 0, 0))],
        ],
    );
    let mut invariant = judged(Answered::default());
    count_violations(
        &mut *invariant,
        &AbandonedCount(0),
        &[(0, TAKEN), (1, ANSWERED), (1, Acts(0, 0)), (2, Crashes)],
    );
    let mut deviations = std::collections::BTreeMap::new();
    invariant.deviations(&mut deviations);
    assert_eq!(deviations.get("answered-and-lost"), Some(&1), "the handler had not finished");
}

#[test]
fn each_attempt_is_handled_once_while_it_can_be_remembered() {
    let once = || EachAttemptOnce::with_capacity(2);
    let other = |ordinal| Notes(note::TAKEN, ordinal, 0);
    assert_verdicts(
        once,
        &[
            &[(0, TAKEN), (1, TAKEN), (2, Acts(0, 0)), (2, Acts(0, 0))],
            &[(0, TAKEN), (1, other(1)), (2, TAKEN), (3, Acts(0, 0)), (3, Acts(0, 0))],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, Notes(note::TAKEN, 0, 1)), (1, Refuses(note::COPY, 0, 1))],
        ],
        &[
            &[(0, TAKEN), (0, Acts(0, 0)), (1, Notes(note::TAKEN, 0, 1)), (1, Acts(0, 1))],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, TAKEN), (1, COPY)],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, other(1)), (2, other(2)), (3, TAKEN), (3, Acts(0, 0))],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, Crashes), (3, TAKEN), (3, Acts(0, 0))],
        ],
    );
}

#[test]
fn an_acknowledgement_needs_an_arrival_and_an_open_window() {
    let learns = |copy| Learns(note::ACKNOWLEDGED, 0, copy);
    assert_verdicts(
        Proven::default,
        &[
            &[(0, Sends(0, 0)), (1, learns(0))],
            &[(0, Sends(0, 0)), (1, TAKEN), (10_200, learns(0))],
            &[(0, Sends(0, 0)), (1, TAKEN), (12_000, Sends(0, 1)), (12_001, learns(1))],
        ],
        &[
            &[(0, Sends(0, 0)), (1, TAKEN), (9_999, learns(0))],
            &[(0, Sends(0, 0)), (9, Learns(note::SENT, 0, 0))],
        ],
    );
}

#[test]
fn each_send_ends_and_is_refused_only_if_the_wait_table_is_full() {
    let full = |ordinal| Learns(note::WAITS_FULL, ordinal, 0);
    assert_verdicts(
        || SendsEnd::with_waits(1),
        &[
            &[(0, Intends(0))],
            &[(0, Intends(0)), (40_000, Learns(note::TIMED_OUT, 0, 2))],
            &[(0, Intends(0)), (0, full(0))],
        ],
        &[
            &[(0, Intends(0)), (37_400, Learns(note::TIMED_OUT, 0, 2))],
            &[(0, Intends(0)), (1, Intends(1)), (1, full(1)), (2, Learns(note::ACKNOWLEDGED, 0, 0))],
        ],
    );
}

#[test]
fn retries_are_on_time_and_jittered() {
    let again = |gap_ms: fn(u32) -> u64| -> Vec<TimedEvent> {
        let twice = |ordinal| [(0, Sends(ordinal, 0)), (gap_ms(ordinal), Sends(ordinal, 1))];
        (0..5).flat_map(twice).collect()
    };
    let third = |gap_ms: u64| [(0, Sends(0, 0)), (12_100, Sends(0, 1)), (12_100 + gap_ms, Sends(0, 2))];
    let fourth = [&third(15_000)[..], &[(50_000, Sends(0, 3))]].concat();
    assert_verdicts(
        Retries::default,
        &[&again(|_| 12_000), &again(|ordinal| 9_000 + u64::from(ordinal)), &third(12_000), &fourth],
        &[
            &again(|ordinal| 12_000 + u64::from(ordinal)),
            &again(|ordinal| 7_000 + u64::from(ordinal)),
            &third(15_200),
        ],
    );
}

#[test]
fn abandoned_messages_are_counted_and_first_contact_needs_no_authentication() {
    let given_up = [(0, Refuses("held-too-long", 0, 0))];
    assert_eq!(
        [0, 1].map(|count| count_violations(
            &mut *judged(Counted::default()),
            &AbandonedCount(count),
            &given_up
        )),
        [1, 0]
    );
    let replayed = crate::world::network::REPLAYED;
    let dropped = |copy| [(0, Refuses("not-bound", 0, copy))];
    assert_verdicts(|| FirstContact, &[&dropped(0)], &[&dropped(replayed), &given_up]);
}

#[test]
fn a_backlog_that_grows_despite_enough_handler_runs_is_a_violation() {
    // The backlog is 20 when the faults end. Then each second `copies` copies of a new message arrive, and
    // `begun` handlers start.
    let load = |copies: u32, begun: u64| -> Vec<TimedEvent> {
        let waiting = (0..20).map(|ordinal| (0, Notes(note::TAKEN, ordinal, 0)));
        let second = |s: u64| {
            let ordinal = 20 + s as u32;
            let taken = (0..copies).map(move |copy| (40_000 + 1_000 * s, Notes(note::TAKEN, ordinal, copy)));
            taken.chain((0..begun).map(move |_| (40_000 + 1_000 * s, Acts(ordinal, 0))))
        };
        waiting.chain([(1, Quiesces)]).chain((0..100).flat_map(second)).collect()
    };
    assert_verdicts(LoadFalls::default, &[&load(3, 2)], &[&load(1, 2), &load(2, 1), &load(1, 1)]);
}

#[test]
fn every_injected_bug_is_listed() {
    assert!(BUGS.iter().map(|(bug, _)| bug).eq(bugs::ALL));
}
