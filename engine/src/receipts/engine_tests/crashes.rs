//! Tests a receiver crash at each point between recording a message and finishing its handler.
//!
//! `message(kind, id)` builds a message, and `frame(message, attempt)` encodes one attempt of it.
//! `take_frame` delivers a frame directly. `world.events(kinds)` lists events as
//! `(time in ms, kind, attempt number)`.
//!
//! Alice sends, and Bob receives and crashes. A device's handler gets `run`, which counts its calls from 1.

use super::*;
use ReceiptKind::HandlerStarted;
use std::num::NonZeroU32;

/// When Bob's device crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CrashPoint {
    BeforeTheReceipt,
    BeforeTheHandler,
    DuringTheHandler,
    WhileItIsDeferred,
}

/// The id of the *blocker*, an earlier message that keeps one of Bob's handler slots busy. It is also the
/// blocker's attempt number, by which its events are recognised.
const BLOCKER: u8 = 9;

/// What becomes of Alice's message, over both of Bob's boots.
struct Expected {
    acknowledged_attempt: u32,
    handler_starts: usize,
    handlers_done: usize,
}

#[tokio::test(start_paused = true)]
async fn a_crash_after_the_receipt_loses_the_work_and_one_before_it_does_not() {
    use CrashPoint::{BeforeTheHandler, BeforeTheReceipt, DuringTheHandler, WhileItIsDeferred};
    for (crash_point, expected) in [
        // Alice retries, and the restarted device handles her second attempt.
        (BeforeTheReceipt, Expected { acknowledged_attempt: 2, handler_starts: 1, handlers_done: 1 }),
        (BeforeTheHandler, Expected { acknowledged_attempt: 1, handler_starts: 0, handlers_done: 0 }),
        (DuringTheHandler, Expected { acknowledged_attempt: 1, handler_starts: 1, handlers_done: 0 }),
        // A deferred handler is rerun every second, so it starts twice before the crash at 1.5 s.
        (WhileItIsDeferred, Expected { acknowledged_attempt: 1, handler_starts: 2, handlers_done: 0 }),
    ] {
        let world = World::new();
        let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
        // The blocker's handler never ends. If Bob has no second handler slot, Alice's message is
        // acknowledged but not handled.
        let handlers = if crash_point == BeforeTheHandler { 1 } else { 2 };
        let config =
            ReceiptsConfig { handlers: NonZeroU32::new(handlers).unwrap(), ..ReceiptsConfig::DEFAULT };
        let bob = world.add_device(BOB, config, move |_, run| async move {
            match (run, crash_point) {
                // The first run belongs to the blocker, and occupies one handler slot.
                (1, _) | (_, DuringTheHandler) => std::future::pending().await,
                // This defers Alice's message, so it never completes before the crash.
                _ => Handled::NotYet,
            }
        });
        bob.take_frame(Sender::Bound(ALICE), &frame(message(Kind::Ordinary, BLOCKER), BLOCKER.into()))
            .unwrap();
        // Let the blocker's handler start.
        world.advance_ms(1).await;
        // Hold back Bob's receipts until the crash, so that Alice gets none for her first attempt.
        if crash_point == BeforeTheReceipt {
            world.set_wire_policy(|frame| if is_receipt(frame) { Wire::Stalls } else { Wire::Delivers });
        }

        let crash = async {
            world.advance_ms(1_500).await;
            world.machine.crash();
            world.set_wire_policy(|_| Wire::Delivers);
            world.add_device(BOB, config, instant_handler)
        };
        let sending = alice.send(BOB, message(Kind::Reply, 1), NO_JITTER);
        let (delivery, restarted) = futures_util::future::join(sending, crash).await;
        // Leave time for every retry and every rerun of a handler.
        world.advance_ms(100_000).await;
        let attempt = expected.acknowledged_attempt;
        assert_eq!(delivery.unwrap(), Delivery::Acknowledged { attempt }, "{crash_point:?}");
        let all_starts = world.events(&[HandlerStarted]);
        let starts = all_starts.iter().filter(|(_, _, number)| *number != u32::from(BLOCKER)).count();
        assert_eq!(starts, expected.handler_starts, "{crash_point:?}");
        let done = world.reports.lock().unwrap().iter().filter(|(_, event)| is_done(event)).count();
        assert_eq!(done, expected.handlers_done, "{crash_point:?}");
        // Offer Alice's first attempt again. The restarted device must treat it as new.
        let copy =
            restarted.take_frame(Sender::Claimed(ALICE), &frame(message(Kind::Reply, 1), FIRST_ATTEMPT));
        assert_eq!(copy, Ok(Received::Recorded), "a restart forgets what was seen");
    }
}

const fn is_done(event: &ReceiptEvent) -> bool {
    matches!(event, ReceiptEvent::HandlerEnded { handled: Handled::Done, .. })
}
