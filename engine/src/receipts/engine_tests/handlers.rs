//! Tests handlers that are slow, fail, panic or hang, run serially or concurrently.

use super::*;
use ReceiptKind::{Answered, HandlerEnded, HandlerStarted};
use std::num::NonZeroU32;

/// Delivers two messages at once to a device that runs up to `handlers` handlers, and lets 100 s pass.
/// Their attempt numbers are 1 and 2, which tells their events apart.
async fn deliver_two_messages<F: Future<Output = Handled> + Send + 'static>(
    handlers: u32,
    handler: impl Fn(Host, u32) -> F + Send + Sync + 'static,
) -> (World, Receipts) {
    let world = World::new();
    world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    let handlers = NonZeroU32::new(handlers).unwrap();
    let bob = world.add_device(BOB, ReceiptsConfig { handlers, ..ReceiptsConfig::DEFAULT }, handler);
    // A reply is part of an introduction, so Bob accepts it although the sender's identity is only claimed.
    for id in [1, 2] {
        bob.receive(Sender::Claimed(ALICE), &frame(message(Kind::Reply, id), u32::from(id))).unwrap();
    }
    world.advance_ms(100_000).await;
    assert_eq!(
        world.events(&[Answered]),
        [(0, Answered, 1), (0, Answered, 2)],
        "no receipt waits for a handler"
    );
    (world, bob)
}

#[tokio::test(start_paused = true)]
async fn handlers_run_serially_or_concurrently() {
    for (handlers, second_start_ms) in [(1, 20_000), (2, 0)] {
        let (world, _) = deliver_two_messages(handlers, handler_taking_20_s).await;
        let expected = [(0, HandlerStarted, 1), (second_start_ms, HandlerStarted, 2)];
        assert_eq!(world.events(&[HandlerStarted]), expected, "{handlers} at once");
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_never_ends_holds_back_only_those_behind_it() {
    for (handlers, expected_ended) in [(1, 0), (2, 1)] {
        let hangs_first =
            |_, run| async move { if run == 1 { std::future::pending().await } else { Handled::Done } };
        let (world, _) = deliver_two_messages(handlers, hangs_first).await;
        assert_eq!(world.count(HandlerEnded), expected_ended, "{handlers} at once");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_or_panicking_handler_is_counted_and_sends_nothing() {
    let panics_then_fails = |_, run| async move {
        assert!(run != 1, "the first run panics on purpose");
        Handled::Failed
    };
    let (world, bob) = deliver_two_messages(1, panics_then_fails).await;
    assert_eq!(bob.counters(), Counters { recorded: 2, handlers_failed: 2, ..Counters::default() });
    // Each message got its one receipt on arrival. The failures added none.
    assert_eq!((world.count(HandlerEnded), world.count(Answered)), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn a_full_backlog_drops_messages_until_a_handler_ends() {
    let world = World::new();
    // This world has no device for Alice, so the receipts are discarded.
    world.set_wire_policy(|_| Wire::Loses);
    let config = ReceiptsConfig { max_backlog: 1, ..ReceiptsConfig::DEFAULT };
    let bob = world.add_device(BOB, config, handler_taking_20_s);
    let receive = |id| bob.receive(Sender::Bound(ALICE), &frame(message(Kind::Ordinary, id), FIRST_ATTEMPT));
    assert_eq!([receive(1), receive(2)], [Ok(Received::Recorded), Err(Dropped::Busy)]);
    // The first handler ends after 20 s, which frees the backlog. The dropped message got no receipt.
    world.advance_ms(20_001).await;
    assert_eq!(world.count(ReceiptKind::Answered), 1);
    assert_eq!(receive(2), Ok(Received::Recorded));
    assert_eq!(bob.counters().dropped["busy"], 1);
}

#[tokio::test(start_paused = true)]
async fn a_sender_that_fills_the_backlog_leaves_the_others_their_shares() {
    let world = World::new();
    world.set_wire_policy(|_| Wire::Loses);
    let max_backlog = 16;
    let config = ReceiptsConfig { max_backlog, ..ReceiptsConfig::DEFAULT };
    let bob = world.add_device(BOB, config, handler_taking_20_s);
    let copy = frame(message(Kind::Reply, 1), FIRST_ATTEMPT);
    let flood = |from| (0..max_backlog).filter(|_| bob.receive(from, &copy).is_ok()).count();
    let senders = [Sender::Claimed(ALICE), Sender::Claimed(BOB), Sender::Bound(ALICE), Sender::Bound(BOB)];
    // All claimed senders count as one.
    assert_eq!(senders.map(flood), [16, 0, 4, 2]);
    let others = [3, 4, 5].map(|number| Sender::Bound(Did([number; 20])));
    assert_eq!(others.map(flood), [1, 1, 0]);
    assert_eq!(bob.counters().backlog, max_backlog + max_backlog / 2);
    world.advance_ms(20_001).await;
    assert_eq!(flood(Sender::Bound(BOB)), 16);
}
