//! Tests of `streams/stalled-class`.

use super::*;
use crate::OwnFault;
use crate::invariants::fake::*;
use groundhog_core::plan::{Fault, FaultKind, LinkPlan, When};

/// The faults of [`plan`].
const CONTROL_STALL: FaultId = FaultId(0);
const SLOW_PROCESSOR: FaultId = FaultId(1);
const E2E_STALL: FaultId = FaultId(2);

/// A fault that begins while the message is in flight.
#[derive(Clone, Copy)]
struct OtherFault {
    fault: FaultId,
    /// Whether it holds up any work.
    has_delayed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Dispatched,
    DroppedAtOnce,
    StillInFlight,
}

/// A plan with three faults at the receiver: a stalled control handler, a slow processor and a stalled
/// e2e handler.
fn plan() -> groundhog_core::plan::Plan {
    let mut plan = plan_of_a_burst(SENDER, RECEIVER, 9);
    plan.links.push(LinkPlan { channels: 4, ..LinkPlan::plain(NodeId(SENDER), NodeId(RECEIVER), 1_000) });
    let kinds = [
        OwnFault::StallHandler { node: NodeId(RECEIVER), class: Class::Control }.into(),
        FaultKind::SlowProcessor { node: NodeId(RECEIVER), factor: 2 },
        OwnFault::StallHandler { node: NodeId(RECEIVER), class: Class::E2e }.into(),
    ];
    // The times in the plan do not matter, because the test records each fault's events itself.
    for (kind, id) in kinds.into_iter().zip(0..) {
        plan.faults.push(Fault::new(FaultId(id), When::Time { us: 0 }, kind, Some(1)));
    }
    plan
}

/// Sends a message of `class` while the control handler is stalled, and ends the stall `wait_us` later.
/// Returns the violations.
fn violations_after(class: Class, wait_us: u64, other: Option<OtherFault>, fate: Fate) -> Vec<String> {
    let mut ledger = Ledger::checking(StalledClass::ID, plan());
    // Send the message at 1 s, well after the start of the run.
    ledger.wait_us(1_000_000);
    ledger.event(&Event::World(World::FaultBegan { fault: CONTROL_STALL }));
    ledger.event(&Event::World(World::FrameSent {
        frame: FrameNumber(0),
        message: Some(message(0)),
        copy: 0,
        from: NodeId(SENDER),
        to: NodeId(RECEIVER),
        lane: class.into(),
        channel: 0,
        bytes: 100,
    }));
    if let Some(OtherFault { fault, has_delayed }) = other {
        ledger.event(&Event::World(World::FaultBegan { fault }));
        if has_delayed {
            // Make the fake view report that work was held up for the whole wait.
            ledger.view.delayed_until = Some(SimTime::from_us(1_000_000 + wait_us));
        }
    }
    if fate == Fate::DroppedAtOnce {
        let event = LinkEvent::Dropped { message: Some(message(0)) };
        ledger.event(&Event::Seen(Observed::Link { node: NodeId(RECEIVER), life: Life(0), event }));
    }
    ledger.wait_us(wait_us);
    if fate == Fate::Dispatched {
        ledger.message_dispatched(message(0), &first_transaction());
    }
    ledger.event(&Event::World(World::FaultEnded { fault: CONTROL_STALL }));
    ledger.finish()
}

/// The invariant's time bound for the test plan is between these two waits.
const SHORT_WAIT_US: u64 = 5_000;
const LONG_WAIT_US: u64 = 500_000;

#[test]
fn an_unstalled_class_may_take_a_short_time() {
    assert_eq!(violations_after(Class::E2e, SHORT_WAIT_US, None, Fate::Dispatched), Vec::<String>::new());
}

#[test]
fn an_unstalled_class_must_not_exceed_the_bound() {
    for fate in [Fate::Dispatched, Fate::StillInFlight] {
        let descriptions = violations_after(Class::E2e, LONG_WAIT_US, None, fate);
        assert!(descriptions.len() == 1 && descriptions[0].contains("took over 500 ms"), "{descriptions:?}");
    }
}

#[test]
fn a_message_that_a_full_mailbox_has_dropped_is_not_still_in_flight() {
    assert_eq!(violations_after(Class::E2e, LONG_WAIT_US, None, Fate::DroppedAtOnce), Vec::<String>::new());
}

#[test]
fn the_stalled_class_may_exceed_the_bound() {
    assert_eq!(violations_after(Class::Control, LONG_WAIT_US, None, Fate::Dispatched), Vec::<String>::new());
}

#[test]
fn another_fault_excuses_a_delay_only_if_it_can_have_caused_it() {
    for (fault, has_delayed, expected_violations, why) in [
        (SLOW_PROCESSOR, true, 0, "a slow processor has held up the receiver"),
        (SLOW_PROCESSOR, false, 1, "a slow processor has had no effect"),
        (E2E_STALL, false, 0, "its own class is stalled while it is in flight"),
    ] {
        let descriptions = violations_after(
            Class::E2e,
            LONG_WAIT_US,
            Some(OtherFault { fault, has_delayed }),
            Fate::Dispatched,
        );
        assert_eq!(descriptions.len(), expected_violations, "{why}");
    }
}
