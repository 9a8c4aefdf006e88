//! Turns a history of timed events between one sender and one receiver into the simulator's events, and
//! passes them to one invariant.

use crate::diskless_view::DisklessView;
use crate::receipts::calls::{FailureCounts, SendBegan};
use groundhog_core::invariants::View;
use groundhog_core::outcome::Violation;
use groundhog_core::plan::Death;
use groundhog_core::program::prelude::*;
use groundhog_core::units::{ActionId, FrameNumber, Lane};

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);

/// A view in which every node's counters report this number of abandoned messages.
pub(super) fn given_up(given_up: u64) -> DisklessView<FailureCounts> {
    DisklessView { state: FailureCounts { given_up, ..FailureCounts::default() } }
}

/// A time in milliseconds, and the event at that time.
pub(super) type TimedEvent = (u64, TestEvent);

/// A message of the workload, and one of its attempts, counted from 0.
#[derive(Clone, Copy)]
pub(super) struct TestAttempt {
    pub ordinal: u32,
    pub copy: u32,
}

impl TestAttempt {
    const fn message(self) -> MessageId {
        MessageId { action: ActionId(0), ordinal: self.ordinal }
    }
}

pub(super) const fn first_attempt_of(ordinal: u32) -> TestAttempt {
    TestAttempt { ordinal, copy: 0 }
}

// The attempts of message 0.
pub(super) const FIRST: TestAttempt = first_attempt_of(0);
pub(super) const SECOND: TestAttempt = TestAttempt { ordinal: 0, copy: 1 };
pub(super) const THIRD: TestAttempt = TestAttempt { ordinal: 0, copy: 2 };
pub(super) const FOURTH: TestAttempt = TestAttempt { ordinal: 0, copy: 3 };

#[derive(Clone, Copy)]
pub(super) enum TestEvent {
    /// The receiver reports a step with this label, as `NodeEvent::Noted`.
    ReceiverNotes(&'static str, TestAttempt),
    StartsHandler(TestAttempt),
    /// The receiver refuses a copy for this reason.
    Refuses(&'static str, TestAttempt),
    StartsSend(TestAttempt),
    Writes(TestAttempt),
    /// The sender reports this result of a send, also as `NodeEvent::Noted`.
    SendEnds(&'static str, TestAttempt),
    ReceiverCrashes,
    FaultsEnd,
}
use TestEvent::{
    FaultsEnd, ReceiverCrashes, ReceiverNotes, Refuses, SendEnds, StartsHandler, StartsSend, Writes,
};

impl TestEvent {
    /// Passes the corresponding event or observation of the simulator to `invariant`.
    fn pass_to(
        self,
        invariant: &mut dyn Invariant,
        at: SimTime,
        view: &dyn View,
        violations: &mut Vec<Violation>,
    ) {
        let mut emit = |event: &Event<'_>| invariant.event(at, event, view, violations);
        let life = Life(0);
        let node = RECEIVER;
        match self {
            ReceiverNotes(what, attempt) | SendEnds(what, attempt) => {
                let node = if matches!(self, SendEnds(..)) { SENDER } else { RECEIVER };
                let noted =
                    NodeEvent::Noted { message: attempt.message(), node, life, copy: attempt.copy, what };
                emit(&Event::Seen { event: &noted });
            }
            StartsHandler(attempt @ TestAttempt { copy, .. }) => {
                let message = attempt.message();
                let acted = NodeEvent::Acted { message, node, life, copy, intended_ns: 0, sent_ns: 0 };
                emit(&Event::Seen { event: &acted });
            }
            Refuses(why, attempt @ TestAttempt { copy, .. }) => {
                let message = attempt.message();
                let refused = NodeEvent::Refused { message, node, life, copy, in_order: false, why };
                emit(&Event::Seen { event: &refused });
            }
            StartsSend(attempt) => {
                invariant.observation(at, SENDER, &SendBegan(attempt.message()), view, violations)
            }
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
            ReceiverCrashes => {
                let death = Death::Process;
                emit(&Event::Died { node, life, death, gathering: false, fault: None, during: None });
            }
            FaultsEnd => emit(&Event::Quiesced),
        }
    }
}

/// Returns the number of violations in a run that has these events and ends a minute after the last.
pub(super) fn count_violations(
    invariant: &mut dyn Invariant,
    view: &dyn View,
    events: &[TimedEvent],
) -> usize {
    let mut violations = Vec::new();
    for &(ms, test_event) in events {
        let at = SimTime(ms * 1_000_000);
        test_event.pass_to(invariant, at, view, &mut violations);
    }
    let end_ms = events.last().map_or(0, |(ms, _)| *ms) + 60_000;
    invariant.end(SimTime(end_ms * 1_000_000), view, &mut violations);
    violations.len()
}

#[track_caller]
pub(super) fn assert_violates(judge: impl Judge, events: &[TimedEvent]) {
    assert_ne!(count_violations(&mut *judged(judge), &given_up(0), events), 0, "the violation is missed");
}

#[track_caller]
pub(super) fn assert_satisfies(judge: impl Judge, events: &[TimedEvent]) {
    assert_eq!(count_violations(&mut *judged(judge), &given_up(0), events), 0, "false alarm");
}
