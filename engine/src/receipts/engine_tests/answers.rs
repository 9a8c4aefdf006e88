//! Tests which frames are acknowledged, and when.

use super::*;
use ReceiptKind::{Answered, HandlerEnded, HandlerStarted, Recorded};
use std::assert_matches;

#[tokio::test(start_paused = true)]
async fn a_message_is_recorded_then_answered_then_handled() {
    for kind in [Kind::Opening, Kind::Reply, Kind::Ordinary] {
        let world = World::new();
        let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
        world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
        alice.send(BOB, message(kind, 1), NO_JITTER).await.unwrap();
        world.advance_ms(1_000).await;
        let order = [Recorded, Answered, HandlerStarted, HandlerEnded];
        // All four events belong to attempt 1, and happen as soon as the frame has crossed the link.
        let expected = order.map(|event_kind| (LATENCY_MS, event_kind, 1));
        assert_eq!(world.events(&order), expected, "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_receipt_does_not_wait_for_a_slow_handler() {
    for seconds in [0, 20, 60] {
        let world = World::new();
        let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
        world.add_device(BOB, ReceiptsConfig::DEFAULT, move |host: Host, _| async move {
            host.sleep(Duration::from_secs(seconds)).await;
            Handled::Done
        });
        let delivery = alice.send(BOB, message(Kind::Reply, 1), NO_JITTER).await.unwrap();
        assert_eq!(delivery, Delivery::Acknowledged { attempt: 1 });
        world.advance_ms(100_000).await;
        let acknowledged = [(2 * LATENCY_MS, ReceiptKind::Acknowledged, 1)];
        assert_eq!(world.events(&[ReceiptKind::Acknowledged]), acknowledged, "a handler of {seconds} s");
        let ended = [(LATENCY_MS + 1_000 * seconds, HandlerEnded, 1)];
        assert_eq!(world.events(&[HandlerEnded]), ended);
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_is_answered_again_and_not_handled_again() {
    let world = World::new();
    world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, handler_taking_20_s);
    let deliver_attempt = |attempt| deliver_reply(&bob, attempt).unwrap();
    // A copy repeats the attempt number. It gets a second receipt, but no second handler.
    assert_eq!([1, 1].map(deliver_attempt), [Received::Recorded, Received::Duplicate]);
    world.advance_ms(1_000).await;
    assert_eq!((world.count(Answered), world.count(HandlerStarted)), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn a_forged_introduction_does_not_make_the_real_message_a_duplicate() {
    let world = World::new();
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    let forged_reply = Message { body: Bytes::from_static(b"forged"), ..message(Kind::Reply, 1) };
    for (from, message) in [
        (Sender::Claimed(ALICE), message(Kind::Opening, 1)),
        (Sender::Claimed(ALICE), forged_reply),
        (Sender::Claimed(ALICE), message(Kind::Reply, 1)),
        (Sender::Bound(ALICE), message(Kind::Ordinary, 1)),
    ] {
        assert_eq!(bob.receive(from, &frame(message, FIRST_ATTEMPT)), Ok(Received::Recorded));
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_sent_again_is_handled_again_even_while_it_is_being_handled() {
    let world = World::new();
    world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, handler_taking_20_s);
    let deliver_attempt = |attempt| deliver_reply(&bob, attempt).unwrap();
    // A new attempt number is not a duplicate. Both handlers start, and neither ends within a second.
    assert_eq!([1, 2].map(deliver_attempt), [Received::Recorded; 2]);
    world.advance_ms(1_000).await;
    assert_eq!((world.count(HandlerStarted), world.count(HandlerEnded)), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn only_an_introduction_needs_no_proof_of_its_sender() {
    for (kind, from, expected) in [
        (Kind::Ordinary, Sender::Bound(ALICE), Ok(Received::Recorded)),
        (Kind::Ordinary, Sender::Claimed(ALICE), Err(Dropped::NotBound)),
        (Kind::Opening, Sender::Claimed(ALICE), Ok(Received::Recorded)),
        (Kind::Reply, Sender::Claimed(ALICE), Ok(Received::Recorded)),
        (Kind::Reply, Sender::Bound(ALICE), Ok(Received::Recorded)),
    ] {
        let world = World::new();
        world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
        let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
        let received = bob.receive(from, &frame(message(kind, 1), FIRST_ATTEMPT));
        world.advance_ms(1_000).await;
        assert_eq!(received, expected, "{kind:?} from {from:?}");
        assert_eq!(world.count(Answered), usize::from(expected.is_ok()), "what is dropped is not answered");
        assert_eq!(world.count(HandlerStarted), usize::from(expected.is_ok()));
    }
}

const ATTACKER: Did = Did([3; 20]);

/// Delivers a new attempt of an opening every 25 ms, without end. By default the limit on introductions gains
/// one token every 125 ms, so the flood takes each token soon after it appears.
async fn flood_with_openings(world: &World, device: &Receipts) {
    for attempt in 0..u32::MAX {
        let _ = device.receive(Sender::Claimed(ATTACKER), &frame(message(Kind::Opening, 9), attempt));
        world.advance_ms(25).await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_sender_can_exhaust_the_shared_introduction_limit() {
    let world = World::new();
    let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    world.add_device(ATTACKER, ReceiptsConfig::DEFAULT, instant_handler);
    // The attacker uses up the initial burst, and then keeps the bucket empty during Alice's send.
    for _ in 0..=ReceiptsConfig::DEFAULT.introduction_burst.get() {
        let _ = bob.receive(Sender::Claimed(ATTACKER), &frame(message(Kind::Opening, 8), FIRST_ATTEMPT));
    }
    let result = futures_util::select_biased! {
        result = Box::pin(alice.send(BOB, message(Kind::Reply, 1), NO_JITTER)).fuse() => result,
        () = Box::pin(flood_with_openings(&world, &bob)).fuse() => unreachable!("the flood never ends"),
    };
    assert_matches!(result, Err(SendError::TimedOut { attempts: 3 }));
    let ordinary = alice.send(BOB, message(Kind::Ordinary, 2), NO_JITTER).await;
    assert_eq!(ordinary.unwrap(), Delivery::Acknowledged { attempt: 1 }, "ordinary messages are unaffected");
}

#[tokio::test(start_paused = true)]
async fn malformed_frames_and_unexpected_receipts_are_dropped() {
    let world = World::new();
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    let malformed = bob.receive(Sender::Bound(ALICE), &Bytes::from_static(b"?"));
    assert_matches!(malformed, Err(Dropped::Malformed(_)));
    let id = MessageId([1; 16]);
    let attempt = FIRST_ATTEMPT;
    let receipt = bob.receive(Sender::Bound(ALICE), &Frame::Receipt { id, attempt }.encode());
    let unexpected = Dropped::NobodyWaits(Attempt { peer: ALICE, message: id, number: attempt });
    assert_eq!(receipt, Err(unexpected));
    assert_eq!(world.count(ReceiptKind::Dropped), 2);
}

#[tokio::test(start_paused = true)]
async fn a_failed_receipt_is_counted_and_the_message_is_handled() {
    // The handler starts when the write of the receipt ends. A stalled write is given up after the time that
    // a sender waits for a receipt, which is 10 s for an introduction.
    for (wire, handler_start_ms) in [(Wire::Fails, 0), (Wire::Stalls, 10_000)] {
        let world = World::new();
        let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
        // Every write to a connection fails or stalls from now on.
        world.set_wire_policy(move |_| wire);
        deliver_reply(&bob, FIRST_ATTEMPT).unwrap();
        world.advance_ms(20_000).await;
        assert_eq!(bob.counters(), Counters { recorded: 1, answers_not_sent: 1, ..Counters::default() });
        assert_eq!(world.events(&[HandlerStarted]), [(handler_start_ms, HandlerStarted, 1)]);
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_acknowledged_after_shutdown() {
    let world = World::new();
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    world.machine.shutdown();
    let received = deliver_reply(&bob, FIRST_ATTEMPT);
    assert_eq!(received, Err(Dropped::Unscheduled(crate::host::Unscheduled)));
    assert_eq!(world.count(Answered), 0);
}
