//! Passing and violating histories for each invariant of receipts.
//!
//! A history is a list of events between one sender and one receiver, each with its time in milliseconds.
//! Unless a test states otherwise, the events concern the first attempt of message 0, and the timing has its
//! defaults: windows of 10 s and 5 s, and retry delays of 2 s and 5 s. A window is the time for which the
//! sender waits for a receipt. Three attempts therefore take at most 37.4 s: three windows of 10 s, both
//! delays, and 0.2 s of jitter for each delay.

use super::*;
use crate::invariants::{RecordImage, StoreUse, View};
use crate::plan::Death;
use crate::units::{ActionId, FrameNumber, Lane, Life, SimTime};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::receipts::{Counters, bugs};
use std::any::Any;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
const BOOT: Life = Life(0);

/// A view with no disk, in which every node's counters report the same number of abandoned messages.
struct StubView {
    given_up: u64,
}

const NONE_GIVEN_UP: StubView = StubView { given_up: 0 };

impl View for StubView {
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
        Some(Box::new(Counters { given_up: self.given_up, ..Counters::default() }))
    }
}

/// A time in milliseconds, and the event at that time.
type TimedEvent = (u64, TestEvent);

/// A message of the workload, and one of its attempts, counted from 0.
#[derive(Clone, Copy)]
struct TestAttempt {
    ordinal: u32,
    copy: u32,
}

impl TestAttempt {
    const fn message(self) -> MessageId {
        MessageId { action: ActionId(0), ordinal: self.ordinal }
    }
}

const fn first_attempt_of(ordinal: u32) -> TestAttempt {
    TestAttempt { ordinal, copy: 0 }
}

// The attempts of message 0.
const FIRST: TestAttempt = first_attempt_of(0);
const SECOND: TestAttempt = TestAttempt { ordinal: 0, copy: 1 };
const THIRD: TestAttempt = TestAttempt { ordinal: 0, copy: 2 };
const FOURTH: TestAttempt = TestAttempt { ordinal: 0, copy: 3 };

#[derive(Clone, Copy)]
enum TestEvent {
    /// The receiver records this note.
    ReceiverNotes(&'static str, TestAttempt),
    StartsHandler(TestAttempt),
    /// The receiver refuses a copy for this reason.
    Refuses(&'static str, TestAttempt),
    StartsSend(TestAttempt),
    Writes(TestAttempt),
    /// The sender records this result.
    SendEnds(&'static str, TestAttempt),
    ReceiverCrashes,
    FaultsEnd,
}
use TestEvent::{
    FaultsEnd, ReceiverCrashes, ReceiverNotes, Refuses, SendEnds, StartsHandler, StartsSend, Writes,
};

impl TestEvent {
    /// Passes the corresponding event of the simulator to `emit`.
    fn emit(self, mut emit: impl FnMut(&Event<'_>)) {
        let noted = |node, what, attempt: TestAttempt| NodeEvent::Noted {
            message: attempt.message(),
            node,
            life: BOOT,
            copy: attempt.copy,
            what,
        };
        match self {
            ReceiverNotes(what, attempt) => emit(&Event::Seen { event: &noted(RECEIVER, what, attempt) }),
            SendEnds(what, attempt) => emit(&Event::Seen { event: &noted(SENDER, what, attempt) }),
            StartsHandler(attempt) => {
                let acted = NodeEvent::Acted {
                    message: attempt.message(),
                    node: RECEIVER,
                    life: BOOT,
                    copy: attempt.copy,
                    intended_ns: 0,
                    sent_ns: 0,
                };
                emit(&Event::Seen { event: &acted });
            }
            Refuses(why, attempt) => {
                let refused = NodeEvent::Refused {
                    message: attempt.message(),
                    node: RECEIVER,
                    life: BOOT,
                    copy: attempt.copy,
                    in_order: false,
                    why,
                };
                emit(&Event::Seen { event: &refused });
            }
            StartsSend(attempt) => emit(&Event::Intended {
                message: attempt.message(),
                node: SENDER,
                to: RECEIVER,
                lane: Lane(0),
            }),
            Writes(attempt) => emit(&Event::FrameSent {
                frame: FrameNumber(0),
                message: Some(attempt.message()),
                copy: attempt.copy,
                from: SENDER,
                to: RECEIVER,
                lane: Lane(0),
                channel: 0,
                bytes: 1,
            }),
            ReceiverCrashes => emit(&Event::Died {
                node: RECEIVER,
                life: BOOT,
                death: Death::Process,
                gathering: false,
                fault: None,
                during: None,
            }),
            FaultsEnd => emit(&Event::Quiesced),
        }
    }
}

/// Returns the number of violations in a run that has these events and ends a minute after the last.
fn count_violations(invariant: &mut dyn Invariant, view: &StubView, events: &[TimedEvent]) -> usize {
    let mut violations = Vec::new();
    for &(ms, test_event) in events {
        let at = SimTime(ms * 1_000_000);
        test_event.emit(|event| invariant.event(at, event, view, &mut violations));
    }
    let end_ms = events.last().map_or(0, |(ms, _)| *ms) + 60_000;
    invariant.end(SimTime(end_ms * 1_000_000), view, &mut violations);
    violations.len()
}

/// Asserts that each history in `violating` violates a fresh invariant, and that none in `passing` does.
fn assert_verdicts<J: Judge>(new: impl Fn() -> J, violating: &[&[TimedEvent]], passing: &[&[TimedEvent]]) {
    for (index, events) in violating.iter().enumerate() {
        let violations = count_violations(&mut *judged(new()), &NONE_GIVEN_UP, events);
        assert!(violations > 0, "{} misses violating history {index}", J::ABOUT.id);
    }
    for (index, events) in passing.iter().enumerate() {
        let violations = count_violations(&mut *judged(new()), &NONE_GIVEN_UP, events);
        assert_eq!(violations, 0, "{} rejects passing history {index}", J::ABOUT.id);
    }
}

/// The receiver accepts a copy of an attempt.
const fn accepts(attempt: TestAttempt) -> TestEvent {
    ReceiverNotes(note::TAKEN, attempt)
}

// What the receiver does with a copy of the first attempt of message 0. `ANSWERED` means that it sends a
// receipt. `DROPPED` means that it refuses the copy as unauthenticated.
const ACCEPTED: TestEvent = accepts(FIRST);
const ANSWERED: TestEvent = ReceiverNotes(note::ANSWERED, FIRST);
const HANDLED: TestEvent = StartsHandler(FIRST);
const DUPLICATE: TestEvent = Refuses(note::COPY, FIRST);
const DROPPED: TestEvent = Refuses("not-bound", FIRST);

#[test]
fn each_copy_gets_one_receipt_before_its_handler_starts() {
    assert_verdicts(
        AnsweredFirst::default,
        &[
            // Violating: a receipt after the handler, a second receipt, none for a duplicate, one for a
            // dropped copy.
            &[(0, ACCEPTED), (1, HANDLED), (2, ANSWERED)],
            &[(0, ACCEPTED), (1, ANSWERED), (1, HANDLED), (2, ANSWERED)],
            &[(0, ACCEPTED), (1, ANSWERED), (2, ACCEPTED), (2, DUPLICATE)],
            &[(0, DROPPED), (1, ANSWERED)],
        ],
        &[
            // Passing: a receipt for each copy, and none after a crash or for a dropped copy.
            &[(0, ACCEPTED), (1, ANSWERED), (1, HANDLED), (2, ACCEPTED), (2, DUPLICATE), (3, ANSWERED)],
            &[(0, ACCEPTED), (0, ReceiverCrashes)],
            &[(0, DROPPED)],
        ],
    );

    // A crash between the receipt and the end of the handler is a tolerated deviation.
    let mut invariant = judged(AnsweredFirst::default());
    let crash_in_handler = [(0, ACCEPTED), (1, ANSWERED), (1, HANDLED), (2, ReceiverCrashes)];
    count_violations(&mut *invariant, &NONE_GIVEN_UP, &crash_in_handler);
    let mut deviations = std::collections::BTreeMap::new();
    invariant.deviations(&mut deviations);
    assert_eq!(deviations.get("answered-and-lost"), Some(&1), "the handler had not finished");
}

#[test]
fn each_attempt_is_handled_once_while_it_can_be_remembered() {
    let other_message = |ordinal| accepts(first_attempt_of(ordinal));
    assert_verdicts(
        // The receiver's seen table remembers two attempts.
        || EachAttemptOnce::with_capacity(2),
        &[
            // Violating: a duplicate is handled while the seen table still holds its attempt.
            &[(0, ACCEPTED), (1, ACCEPTED), (2, HANDLED), (2, HANDLED)],
            &[(0, ACCEPTED), (1, other_message(1)), (2, ACCEPTED), (3, HANDLED), (3, HANDLED)],
            // Violating: a retry is treated as a duplicate.
            &[(0, ACCEPTED), (0, HANDLED), (1, accepts(SECOND)), (1, Refuses(note::COPY, SECOND))],
        ],
        &[
            // Passing: a retry is handled, and a duplicate is not.
            &[(0, ACCEPTED), (0, HANDLED), (1, accepts(SECOND)), (1, StartsHandler(SECOND))],
            &[(0, ACCEPTED), (0, HANDLED), (1, ACCEPTED), (1, DUPLICATE)],
            // Passing: a duplicate is handled after an eviction or a crash.
            &[
                (0, ACCEPTED),
                (0, HANDLED),
                (1, other_message(1)),
                (2, other_message(2)),
                (3, ACCEPTED),
                (3, HANDLED),
            ],
            &[(0, ACCEPTED), (0, HANDLED), (1, ReceiverCrashes), (3, ACCEPTED), (3, HANDLED)],
        ],
    );
}

#[test]
fn an_acknowledgement_needs_an_arrival_and_an_open_window() {
    let acknowledged = |attempt| SendEnds(note::ACKNOWLEDGED, attempt);
    assert_verdicts(
        Proven::default,
        &[
            // Violating: nothing arrived, the window of 10 s had closed, or only an earlier attempt arrived.
            &[(0, Writes(FIRST)), (1, acknowledged(FIRST))],
            &[(0, Writes(FIRST)), (1, ACCEPTED), (10_200, acknowledged(FIRST))],
            &[(0, Writes(FIRST)), (1, ACCEPTED), (12_000, Writes(SECOND)), (12_001, acknowledged(SECOND))],
        ],
        &[
            // Passing: a receipt just in time, and a send that claims no receipt.
            &[(0, Writes(FIRST)), (1, ACCEPTED), (9_999, acknowledged(FIRST))],
            &[(0, Writes(FIRST)), (9, SendEnds(note::SENT, FIRST))],
        ],
    );
}

#[test]
fn each_send_ends_and_is_refused_only_if_the_wait_table_is_full() {
    let refused = |attempt| SendEnds(note::WAITS_FULL, attempt);
    let timed_out = SendEnds(note::TIMED_OUT, THIRD);
    let other_message = first_attempt_of(1);
    assert_verdicts(
        // Only one send can wait for a receipt at a time.
        || SendsEnd::with_waits(1),
        &[
            // Violating: a send never ends, takes longer than 37.4 s, or is refused although no other is
            // waiting.
            &[(0, StartsSend(FIRST))],
            &[(0, StartsSend(FIRST)), (40_000, timed_out)],
            &[(0, StartsSend(FIRST)), (0, refused(FIRST))],
        ],
        &[
            // Passing: a timeout at the deadline, and a refusal while another send is waiting.
            &[(0, StartsSend(FIRST)), (37_400, timed_out)],
            &[
                (0, StartsSend(FIRST)),
                (1, StartsSend(other_message)),
                (1, refused(other_message)),
                (2, SendEnds(note::ACKNOWLEDGED, FIRST)),
            ],
        ],
    );
}

#[test]
fn retries_are_on_time_and_jittered() {
    // Five messages are each retried once, after `gap_ms(ordinal)`. The invariant tolerates four equal gaps
    // as a coincidence, so five are needed to show a lack of jitter.
    let five_retries = |gap_ms: fn(u32) -> u64| -> Vec<TimedEvent> {
        let two_attempts = |ordinal| {
            [
                (0, Writes(first_attempt_of(ordinal))),
                (gap_ms(ordinal), Writes(TestAttempt { ordinal, copy: 1 })),
            ]
        };
        (0..5).flat_map(two_attempts).collect()
    };
    let third_attempt_after =
        |gap_ms: u64| [(0, Writes(FIRST)), (12_100, Writes(SECOND)), (12_100 + gap_ms, Writes(THIRD))];

    // The second attempt is due 2 s after a window of 10 s or 5 s, and the third 5 s after such a window.
    let without_jitter = five_retries(|_| 12_000);
    let matching_no_window = five_retries(|ordinal| 9_000 + u64::from(ordinal));
    let early_third = third_attempt_after(12_000);
    let fourth_attempt = [&third_attempt_after(15_000)[..], &[(50_000, Writes(FOURTH))]].concat();
    let after_long_window = five_retries(|ordinal| 12_000 + u64::from(ordinal));
    let after_short_window = five_retries(|ordinal| 7_000 + u64::from(ordinal));
    let third_with_max_jitter = third_attempt_after(15_200);
    assert_verdicts(
        Retries::default,
        &[&without_jitter, &matching_no_window, &early_third, &fourth_attempt],
        &[&after_long_window, &after_short_window, &third_with_max_jitter],
    );
}

#[test]
fn abandoned_messages_are_counted_and_first_contact_needs_no_authentication() {
    let abandonment = [(0, Refuses("held-too-long", FIRST))];
    let violations_if_counter_is = |given_up| {
        count_violations(&mut *judged(AbandonedCounted::default()), &StubView { given_up }, &abandonment)
    };
    assert_eq!(violations_if_counter_is(0), 1);
    assert_eq!(violations_if_counter_is(1), 0);

    // Only an attacker's replay may be dropped as unauthenticated.
    let replay = TestAttempt { ordinal: 0, copy: crate::world::network::REPLAYED };
    let dropped = |attempt| [(0, Refuses("not-bound", attempt))];
    assert_verdicts(|| FirstContact, &[&dropped(FIRST)], &[&dropped(replay), &abandonment]);
}

/// A backlog of 20 messages when the faults end. Then, each second for 100 s, `copies_per_s` attempts of one
/// new message arrive and `handlers_per_s` handlers start.
fn load_history(copies_per_s: u32, handlers_per_s: u32) -> Vec<TimedEvent> {
    const BACKLOG: u32 = 20;
    /// Later than the 37.4 s in which the sends that began during the faults must end.
    const START_MS: u64 = 40_000;
    let mut history: Vec<TimedEvent> =
        (0..BACKLOG).map(|ordinal| (0, accepts(first_attempt_of(ordinal)))).collect();
    history.push((1, FaultsEnd));
    for second in 0..100u32 {
        let ms = START_MS + 1_000 * u64::from(second);
        let ordinal = BACKLOG + second;
        history.extend((0..copies_per_s).map(|copy| (ms, accepts(TestAttempt { ordinal, copy }))));
        history.extend((0..handlers_per_s).map(|_| (ms, StartsHandler(first_attempt_of(ordinal)))));
    }
    history
}

#[test]
fn a_backlog_that_grows_despite_enough_handler_runs_is_a_violation() {
    // One message per second is new, so two handlers per second must drain the backlog, but one need not. The
    // arguments are the copies that arrive and the handlers that start in each second.
    let sustained_by_retries = load_history(3, 2);
    let draining = load_history(1, 2);
    let too_slow_to_drain = load_history(2, 1);
    let steady = load_history(1, 1);
    assert_verdicts(LoadFalls::default, &[&sustained_by_retries], &[&draining, &too_slow_to_drain, &steady]);
}

#[test]
fn every_injected_bug_is_listed() {
    assert!(BUGS.iter().map(|(bug, _)| bug).eq(bugs::ALL));
}
