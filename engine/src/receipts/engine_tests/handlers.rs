//! Tests handlers that are slow, fail, panic or hang, run serially or concurrently.

use super::*;
use ReceiptKind::{Answered, HandlerEnded, HandlerStarted};
use std::num::NonZeroU32;

/// Delivers two messages at once to a device that runs up to `handlers` handlers, and lets 100 s pass.
async fn two_arrive<F: Future<Output = Handled> + Send + 'static>(
    handlers: u32,
    work: impl Fn(Host, u32) -> F + Send + Sync + 'static,
) -> (World, Receipts) {
    let world = World::new();
    world.device(ALICE, ReceiptsConfig::DEFAULT, at_once);
    let handlers = NonZeroU32::new(handlers).unwrap();
    let bob = world.device(BOB, ReceiptsConfig { handlers, ..ReceiptsConfig::DEFAULT }, work);
    for id in [1, 2] {
        bob.take_frame(Sender::Claimed(ALICE), &frame(Kind::Reply, id, u32::from(id))).unwrap();
    }
    world.pass(100_000).await;
    assert_eq!(world.reported(&[Answered]), [(0, Answered, 1), (0, Answered, 2)], "no answer waits");
    (world, bob)
}

#[tokio::test(start_paused = true)]
async fn handlers_run_serially_or_concurrently() {
    for (handlers, second_ms) in [(1, 20_000), (2, 0)] {
        let (world, _) = two_arrive(handlers, in_20_s).await;
        let expected = [(0, HandlerStarted, 1), (second_ms, HandlerStarted, 2)];
        assert_eq!(world.reported(&[HandlerStarted]), expected, "{handlers} at once");
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_never_ends_holds_back_only_those_behind_it() {
    for (handlers, ended) in [(1, 0), (2, 1)] {
        let hangs_first =
            |_, run| async move { if run == 1 { std::future::pending().await } else { Handled::Done } };
        let (world, _) = two_arrive(handlers, hangs_first).await;
        assert_eq!(world.count(HandlerEnded), ended, "{handlers} at once");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_or_panicking_handler_is_counted_and_sends_nothing() {
    let fails = |_, run| async move {
        assert!(run != 1, "a handler panics");
        Handled::Failed
    };
    let (world, bob) = two_arrive(1, fails).await;
    assert_eq!(bob.counters(), Counters { handlers_failed: 2, ..Counters::default() });
    assert_eq!((world.count(HandlerEnded), world.count(Answered)), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn a_full_backlog_drops_messages_until_a_handler_ends() {
    let world = World::new();
    world.wire(|_| Wire::Loses);
    let bob = world.device(BOB, ReceiptsConfig::DEFAULT, in_20_s);
    let receive = |id| bob.receive_within(1, Sender::Bound(ALICE), &frame(Kind::Ordinary, id, 1));
    assert_eq!([receive(1), receive(2)], [Ok(Received::Recorded), Err(NotTaken::Busy)]);
    world.pass(20_001).await;
    assert_eq!(world.count(ReceiptKind::Answered), 1);
    assert_eq!(receive(2), Ok(Received::Recorded));
    assert_eq!(bob.traffic().dropped["busy"], 1);
}
