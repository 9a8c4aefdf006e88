//! Tests a receiver crash at each point between recording a message and finishing its handler.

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

#[tokio::test(start_paused = true)]
async fn a_crash_after_the_receipt_loses_the_work_and_one_before_it_does_not() {
    for (crash_point, attempt, starts, done) in [
        (CrashPoint::BeforeTheReceipt, 2, 1, 1),
        (CrashPoint::BeforeTheHandler, 1, 0, 0),
        (CrashPoint::DuringTheHandler, 1, 1, 0),
        (CrashPoint::WhileItIsDeferred, 1, 2, 0),
    ] {
        let world = World::new();
        let alice = world.device(ALICE, ReceiptsConfig::DEFAULT, at_once);
        let handlers = if crash_point == CrashPoint::BeforeTheHandler { 1 } else { 2 };
        let config =
            ReceiptsConfig { handlers: NonZeroU32::new(handlers).unwrap(), ..ReceiptsConfig::DEFAULT };
        let bob = world.device(BOB, config, move |_, run| async move {
            match (run, crash_point) {
                // The first run belongs to another message, and occupies one handler slot.
                (1, _) | (_, CrashPoint::DuringTheHandler) => std::future::pending().await,
                _ => Handled::NotYet,
            }
        });
        bob.take_frame(Sender::Bound(ALICE), &frame(Kind::Ordinary, 9, 9)).unwrap();
        world.pass(1).await;
        if crash_point == CrashPoint::BeforeTheReceipt {
            world.wire(
                |frame| if matches!(frame, Frame::Receipt { .. }) { Wire::Stalls } else { Wire::Delivers },
            );
        }

        let crash = async {
            world.pass(1_500).await;
            world.machine.crash();
            world.wire(|_| Wire::Delivers);
            world.device(BOB, config, at_once)
        };
        let sending = alice.send(BOB, message(Kind::Reply, 1), Jitter::default());
        let (delivery, restarted) = futures_util::future::join(sending, crash).await;
        world.pass(100_000).await;
        assert_eq!(delivery.unwrap(), Delivery::Acknowledged { attempt }, "{crash_point:?}");
        let of_the_message = |kind| world.reported(&[kind]).iter().filter(|event| event.2 != 9).count();
        assert_eq!(of_the_message(HandlerStarted), starts, "{crash_point:?}");
        let ended = world.reports.lock().unwrap().iter().filter(|(_, event)| is_done(event)).count();
        assert_eq!(ended, done, "{crash_point:?}");
        let copy = restarted.take_frame(Sender::Claimed(ALICE), &frame(Kind::Reply, 1, 1));
        assert_eq!(copy, Ok(Received::Recorded), "a restart forgets what was seen");
    }
}

const fn is_done(event: &ReceiptEvent) -> bool {
    matches!(event, ReceiptEvent::HandlerEnded { handled: Handled::Done, .. })
}
