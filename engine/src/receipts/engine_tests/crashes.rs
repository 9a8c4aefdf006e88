//! Tests a receiver crash at each point between recording a message and finishing its handler.
//!
//! In each test, Alice sends one message to Bob, who crashes 1.5 s later and restarts immediately. Before
//! that, Bob has received a *blocker*: a message whose handler never ends, and so occupies one handler slot.

use super::{ALICE, BOB, FIRST_ATTEMPT, NO_JITTER, Wire, World};
use super::{deliver_reply, frame, instant_handler, is_receipt, message};
use crate::receipts::events::{ReceiptEvent, ReceiptKind};
use crate::receipts::{Delivery, Handled, Kind, ReceiptsConfig, Received, Sender};
use std::num::NonZeroU32;

/// The blocker's message id. It is also its attempt number, by which its events are recognised.
const BLOCKER: u8 = 9;

/// The state of Alice's message when Bob crashes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CrashPoint {
    /// The write of its receipt is stalled.
    BeforeReceipt,
    /// It is acknowledged, and waits for the only handler slot, which the blocker occupies.
    BeforeHandler,
    /// Its handler is running.
    DuringHandler,
    /// Its handler keeps deferring it.
    WhileDeferred,
}

/// What becomes of Alice's message, over both of Bob's boots.
#[derive(Debug, PartialEq, Eq)]
struct Outcome {
    acknowledged_attempt: u32,
    handler_starts: usize,
    handlers_done: usize,
}

#[tokio::test(start_paused = true)]
async fn after_a_crash_before_the_receipt_the_retry_is_handled() {
    let outcome = send_across_crash(CrashPoint::BeforeReceipt).await;
    assert_eq!(outcome, Outcome { acknowledged_attempt: 2, handler_starts: 1, handlers_done: 1 });
}

#[tokio::test(start_paused = true)]
async fn a_crash_between_the_receipt_and_the_handler_loses_the_message() {
    let outcome = send_across_crash(CrashPoint::BeforeHandler).await;
    assert_eq!(outcome, Outcome { acknowledged_attempt: 1, handler_starts: 0, handlers_done: 0 });
}

#[tokio::test(start_paused = true)]
async fn a_crash_during_the_handler_loses_the_message() {
    let outcome = send_across_crash(CrashPoint::DuringHandler).await;
    assert_eq!(outcome, Outcome { acknowledged_attempt: 1, handler_starts: 1, handlers_done: 0 });
}

#[tokio::test(start_paused = true)]
async fn a_crash_loses_a_deferred_message() {
    let outcome = send_across_crash(CrashPoint::WhileDeferred).await;
    // A deferred message's handler is rerun every second, so it starts twice before the crash.
    assert_eq!(outcome, Outcome { acknowledged_attempt: 1, handler_starts: 2, handlers_done: 0 });
}

/// Sends Alice's message, and crashes Bob at `crash_point`. Also checks that he forgets his seen table.
async fn send_across_crash(crash_point: CrashPoint) -> Outcome {
    let world = World::new();
    let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    let bobs_config = start_bob(&world, crash_point).await;
    let crash_and_restart = async {
        world.advance_ms(1_500).await;
        world.machine.crash();
        world.set_wire_policy(|_| Wire::Delivers);
        world.add_device(BOB, bobs_config, instant_handler)
    };
    let sending = alice.send(BOB, message(Kind::Reply, 1), NO_JITTER);
    let (delivery, restarted_bob) = futures_util::future::join(sending, crash_and_restart).await;
    // Leave time for every retry and every rerun of a handler.
    world.advance_ms(100_000).await;

    let Ok(Delivery::Acknowledged { attempt }) = delivery else { panic!("not acknowledged: {delivery:?}") };
    let outcome = Outcome {
        acknowledged_attempt: attempt,
        handler_starts: handler_starts_without_blocker(&world),
        handlers_done: handlers_done(&world),
    };
    let copy = deliver_reply(&restarted_bob, FIRST_ATTEMPT);
    assert_eq!(copy, Ok(Received::Recorded), "a restart forgets what was seen");
    outcome
}

/// Starts Bob and the blocker's handler, so that the next message gets as far as `crash_point`. Returns Bob's
/// configuration.
async fn start_bob(world: &World, crash_point: CrashPoint) -> ReceiptsConfig {
    let handler_slots = if crash_point == CrashPoint::BeforeHandler { 1 } else { 2 };
    let handlers = NonZeroU32::new(handler_slots).unwrap();
    let config = ReceiptsConfig { handlers, ..ReceiptsConfig::DEFAULT };
    let bob = world.add_device(BOB, config, move |_, run| async move {
        let is_blocker = run == 1;
        let never_ends = is_blocker || crash_point == CrashPoint::DuringHandler;
        if never_ends { std::future::pending().await } else { Handled::NotYet }
    });
    bob.receive(Sender::Bound(ALICE), &frame(message(Kind::Ordinary, BLOCKER), BLOCKER.into())).unwrap();
    world.advance_ms(1).await;
    if crash_point == CrashPoint::BeforeReceipt {
        world.set_wire_policy(|frame| if is_receipt(frame) { Wire::Stalls } else { Wire::Delivers });
    }
    config
}

fn handler_starts_without_blocker(world: &World) -> usize {
    let starts = world.events(&[ReceiptKind::HandlerStarted]);
    starts.iter().filter(|(_, _, attempt)| *attempt != u32::from(BLOCKER)).count()
}

fn handlers_done(world: &World) -> usize {
    let is_done =
        |event: &ReceiptEvent| matches!(event, ReceiptEvent::HandlerEnded { handled: Handled::Done, .. });
    world.reports.lock().unwrap().iter().filter(|(_, event)| is_done(event)).count()
}
