//! Tests each injected bug against the correct engine. Bugs confined to one table are tested in that table's
//! module.

use super::*;
use crate::bugs::{Bug, Bugs};
use ReceiptKind::{Acknowledged, Answered, HandlerEnded};

/// A sender (Alice) and a receiver (Bob).
struct Pair {
    world: World,
    alice: Receipts,
    bob: Receipts,
}

/// Creates both devices with `config`. Bob runs `handler`.
fn new_pair<F: Future<Output = Handled> + Send + 'static>(
    config: ReceiptsConfig,
    handler: impl Fn(Host, u32) -> F + Send + Sync + 'static,
) -> Pair {
    let world = World::new();
    let alice = world.add_device(ALICE, config, instant_handler);
    let bob = world.add_device(BOB, config, handler);
    Pair { world, alice, bob }
}

/// The configuration with `bug`, and then the correct one. Tests list their results in the same order.
fn configs_with_and_without(bug: Bug) -> [ReceiptsConfig; 2] {
    [Bugs::NONE.with(bug), Bugs::NONE].map(|bugs| ReceiptsConfig { bugs, ..ReceiptsConfig::DEFAULT })
}

/// Sends a message from Alice to Bob. Returns the delivery, or the error's id.
async fn send(pair: &Pair, kind: Kind) -> Result<Delivery, &'static str> {
    pair.alice.send(BOB, message(kind, 1), NO_JITTER).await.map_err(|error| error.id())
}

fn lose_first_receipt(world: &World) {
    let mut has_lost_one = false;
    world.set_wire_policy(move |frame| {
        if has_lost_one || !is_receipt(frame) {
            return Wire::Delivers;
        }
        has_lost_one = true;
        Wire::Loses
    });
}

/// The handler takes 20 s, so a receipt that follows it misses the window of 10 s in all three attempts.
#[tokio::test(start_paused = true)]
async fn a_receipt_after_the_handler_makes_slowness_look_like_loss() {
    let [buggy_config, correct_config] = configs_with_and_without(Bug::ReceiptAfterHandler);
    let slow_pair = |config| new_pair(config, handler_taking_20_s);
    let buggy = slow_pair(buggy_config);
    assert_eq!(send(&buggy, Kind::Reply).await, Err("timed-out"));
    buggy.world.advance_ms(100_000).await;
    assert_eq!((buggy.world.count(HandlerEnded), buggy.world.count(Acknowledged)), (3, 0));
    let timed_out: Vec<u64> =
        buggy.world.events(&[ReceiptKind::TimedOut]).iter().map(|(at_ms, ..)| *at_ms).collect();
    // Each window lasts 10 s, and the two retries are delayed by 2 s and 5 s.
    assert_eq!(timed_out, [10_000, 22_000, 37_000]);

    let correct = slow_pair(correct_config);
    assert_eq!(send(&correct, Kind::Reply).await, Ok(Delivery::Acknowledged { attempt: 1 }));
    correct.world.advance_ms(100_000).await;
    assert_eq!((correct.world.count(HandlerEnded), correct.world.count(Acknowledged)), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_receipt_before_the_record_lets_a_copy_in_between_be_handled() {
    let mut handled = Vec::new();
    for config in configs_with_and_without(Bug::ReceiptBeforeRecord) {
        let pair = new_pair(config, instant_handler);
        // Two copies of one attempt arrive before any task has run.
        for _ in 0..2 {
            let _ = deliver_reply(&pair.bob, FIRST_ATTEMPT);
        }
        pair.world.advance_ms(1_000).await;
        assert_eq!(pair.world.count(Answered), 2);
        handled.push(pair.world.count(HandlerEnded));
    }
    assert_eq!(handled, [2, 1]);
}

#[tokio::test(start_paused = true)]
async fn an_unacknowledged_duplicate_costs_an_extra_attempt() {
    let mut deliveries = Vec::new();
    for config in configs_with_and_without(Bug::DuplicateNotAnswered) {
        let pair = new_pair(config, instant_handler);
        // The first receipt is lost, but a duplicate of the attempt arrives within its window. If the
        // duplicate is answered, no retry is needed.
        lose_first_receipt(&pair.world);
        let duplicate_arrives = async {
            pair.world.advance_ms(1_000).await;
            let _ = deliver_reply(&pair.bob, FIRST_ATTEMPT);
        };
        let (delivery, ()) = futures_util::future::join(send(&pair, Kind::Reply), duplicate_arrives).await;
        deliveries.push(delivery.unwrap());
    }
    assert_eq!(deliveries, [2, 1].map(|attempt| Delivery::Acknowledged { attempt }));
}

#[tokio::test(start_paused = true)]
async fn a_blocking_wait_table_delays_a_send_for_37_seconds() {
    let [buggy_config, correct_config] = configs_with_and_without(Bug::FullWaitsBlock);
    // The first send occupies the slot for three windows of 10 s, with delays of 2 s and 5 s between them.
    assert_eq!(seconds_until_second_send_begins_or_is_refused(buggy_config).await, 3 * 10 + 2 + 5);
    assert_eq!(seconds_until_second_send_begins_or_is_refused(correct_config).await, 0);
}

/// Fills a wait table of one slot with a send that is never answered, and then starts a second send.
async fn seconds_until_second_send_begins_or_is_refused(config: ReceiptsConfig) -> u64 {
    let pair = new_pair(ReceiptsConfig { waits: 1, ..config }, instant_handler);
    pair.world.set_wire_policy(|_| Wire::Loses);
    let mut first_send = Box::pin(pair.alice.send(BOB, message(Kind::Reply, 9), NO_JITTER));
    assert!((&mut first_send).now_or_never().is_none(), "the first poll takes the slot");
    let start = Instant::now();
    let second_send = async {
        futures_util::select_biased! {
            refused = Box::pin(send(&pair, Kind::Reply)).fuse() => assert_eq!(refused, Err("waits-full")),
            () = Box::pin(wait_for_fourth_attempt(&pair.world)).fuse() => {}
        }
        start.elapsed().as_secs()
    };
    let (_, delay_s) = futures_util::future::join(first_send, second_send).await;
    delay_s
}

/// Waits until four attempts have begun: three of the first send, and one of the second.
async fn wait_for_fourth_attempt(world: &World) {
    while world.count(ReceiptKind::AttemptBegan) < 4 {
        world.advance_ms(50).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_receipt_for_a_deferred_message_is_dropped() {
    let mut dropped = Vec::new();
    for config in configs_with_and_without(Bug::DeferredSendsReceipt) {
        // The handler's first run defers the message. With the bug, that causes a second receipt, which Alice
        // drops because she no longer waits for one.
        let outcome = |run| if run == 1 { Handled::NotYet } else { Handled::Done };
        let pair = new_pair(config, move |_, run| std::future::ready(outcome(run)));
        assert_eq!(send(&pair, Kind::Ordinary).await, Ok(Delivery::Acknowledged { attempt: 1 }));
        pair.world.advance_ms(10_000).await;
        dropped.push(pair.world.count(ReceiptKind::Dropped));
    }
    assert_eq!(dropped, [1, 0]);
}

#[tokio::test(start_paused = true)]
async fn dropped_message_answered_acknowledges_a_dropped_message() {
    let mut answered = Vec::new();
    for config in configs_with_and_without(Bug::DroppedMessageAnswered) {
        let pair = new_pair(config, instant_handler);
        let dropped =
            pair.bob.receive(Sender::Claimed(ALICE), &frame(message(Kind::Ordinary, 1), FIRST_ATTEMPT));
        assert_eq!(dropped, Err(Dropped::NotBound));
        pair.world.advance_ms(1_000).await;
        answered.push(pair.world.count(Answered));
    }
    assert_eq!(answered, [1, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_introduction_that_needs_trust_is_never_answered() {
    let [buggy_config, correct_config] = configs_with_and_without(Bug::IntroductionNeedsTrust);
    assert_eq!(send(&new_pair(buggy_config, instant_handler), Kind::Reply).await, Err("timed-out"));
    assert_eq!(
        send(&new_pair(correct_config, instant_handler), Kind::Reply).await,
        Ok(Delivery::Acknowledged { attempt: 1 })
    );
}

#[tokio::test(start_paused = true)]
async fn sent_reported_as_proven_acknowledges_a_lost_message() {
    let mut deliveries = Vec::new();
    // Alice cannot read receipts, so a correct engine reports only `Sent`.
    for config in configs_with_and_without(Bug::SentReportedAsProven) {
        let pair = new_pair(ReceiptsConfig { reads_receipts: false, ..config }, instant_handler);
        pair.world.set_wire_policy(|_| Wire::Loses);
        deliveries.push(send(&pair, Kind::Reply).await.unwrap());
    }
    assert_eq!(deliveries, [Delivery::Acknowledged { attempt: 1 }, Delivery::Sent]);
}

#[tokio::test(start_paused = true)]
async fn give_up_not_counted_hides_an_abandoned_message() {
    let mut counted = Vec::new();
    for config in configs_with_and_without(Bug::GiveUpNotCounted) {
        let pair = new_pair(config, |_, _| std::future::ready(Handled::Abandoned));
        assert_eq!(send(&pair, Kind::Ordinary).await, Ok(Delivery::Acknowledged { attempt: 1 }));
        pair.world.advance_ms(1_000).await;
        counted.push((pair.bob.counters().given_up, pair.world.count(ReceiptKind::GaveUp)));
    }
    // Each pair holds the counter and the number of events.
    assert_eq!(counted, [(0, 0), (1, 1)]);
}
