//! Tests the results and retries of sends.
//!
//! An introduction `Reply` waits 10 s for each receipt, and an ordinary message 5 s. The two retries follow
//! after 2 s and 5 s, each with up to 0.2 s of jitter.

use super::*;
use crate::receipts::waits::NoPlace;
use ReceiptKind::{Acknowledged, AttemptBegan, TimedOut};
use std::assert_matches;

#[tokio::test(start_paused = true)]
async fn without_receipts_three_attempts_are_made_and_each_is_handled() {
    let world = World::new();
    let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    world.set_wire_policy(|frame| if is_receipt(frame) { Wire::Loses } else { Wire::Delivers });
    let max_jitter = Jitter([u16::MAX; 2]);
    let result = alice.send(BOB, message(Kind::Reply, 1), max_jitter).await;
    assert_matches!(result, Err(SendError::TimedOut { attempts: 3 }));
    let expected = [
        (0, AttemptBegan, 1),
        (10_000, TimedOut, 1),
        (12_200, AttemptBegan, 2),
        (22_200, TimedOut, 2),
        (27_400, AttemptBegan, 3),
        (37_400, TimedOut, 3),
    ];
    assert_eq!(world.events(&[AttemptBegan, TimedOut]), expected);
    assert_eq!(world.count(ReceiptKind::HandlerStarted), 3);
}

#[tokio::test(start_paused = true)]
async fn an_ordinary_message_waits_five_seconds_and_any_failure_is_a_loss() {
    for fate_of_first_frame in [Wire::Loses, Wire::Fails, Wire::Stalls] {
        let world = World::new();
        let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
        world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
        let mut frames = 0;
        world.set_wire_policy(move |_| {
            frames += 1;
            if frames == 1 { fate_of_first_frame } else { Wire::Delivers }
        });
        let delivery = alice.send(BOB, message(Kind::Ordinary, 1), NO_JITTER).await.unwrap();
        assert_eq!(delivery, Delivery::Acknowledged { attempt: 2 });
        // The window of 5 s and the delay of 2 s, and then one round trip.
        assert_eq!(world.events(&[Acknowledged]), [(7_000 + 2 * LATENCY_MS, Acknowledged, 2)]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_opening_of_an_introduction_gets_an_arrival_notice_and_no_receipt() {
    let world = World::new();
    let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    let opening = message(Kind::Opening, 1);
    assert_eq!(alice.send(BOB, opening.clone(), NO_JITTER).await.unwrap(), Delivery::Sent);
    world.advance_ms(100_000).await;
    assert_eq!(world.callbacks(), [Callback::OpeningArrived(opening.id)]);
    assert_eq!(world.count(AttemptBegan), 0, "nobody waits, and nothing is sent again");
}

#[tokio::test(start_paused = true)]
async fn a_device_that_cannot_read_receipts_reports_unconfirmed_sends() {
    let world = World::new();
    let cannot_read_receipts = ReceiptsConfig { reads_receipts: false, ..ReceiptsConfig::DEFAULT };
    let alice = world.add_device(ALICE, cannot_read_receipts, instant_handler);
    world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    for (wire, expected) in [
        (Wire::Delivers, Ok(Delivery::Sent)),
        (Wire::Loses, Ok(Delivery::Sent)),
        (Wire::Fails, Err("not-sent")),
        (Wire::Stalls, Err("not-sent")),
    ] {
        world.set_wire_policy(move |_| wire);
        let result = alice.send(BOB, message(Kind::Reply, 1), NO_JITTER).await;
        assert_eq!(result.map_err(|error| error.id()), expected);
    }
    assert_eq!(world.count(AttemptBegan), 0);
}

#[tokio::test(start_paused = true)]
async fn the_257th_send_is_refused_immediately_without_affecting_the_others() {
    let world = World::new();
    let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    // This test needs more ids than the one byte of `message` can give.
    let send = |id: u32| {
        let mut message = message(Kind::Reply, 0);
        message.id.0[..4].copy_from_slice(&id.to_le_bytes());
        alice.send(BOB, message, NO_JITTER)
    };
    // Lose every frame, so that all sends keep waiting.
    world.set_wire_policy(|_| Wire::Loses);
    // By default, at most 256 sends can wait for a receipt. Polling each once starts it.
    let mut waiting: Vec<_> = (0..256).map(|id| Box::pin(send(id))).collect();
    for wait in &mut waiting {
        assert!(wait.now_or_never().is_none());
    }
    let refused = send(256).now_or_never().expect("it is refused at once").unwrap_err();
    assert_matches!(refused, SendError::NoPlace(NoPlace::WaitsFull { limit: 256 }));

    // Cancelling a send frees its slot.
    drop(waiting.pop());
    assert_eq!(world.count(ReceiptKind::Abandoned), 1);
    assert!(Box::pin(send(257)).as_mut().now_or_never().is_none(), "a new send waits and is not refused");

    // The remaining sends still make all their attempts.
    for result in futures_util::future::join_all(waiting).await {
        assert_matches!(result, Err(SendError::TimedOut { attempts: 3 }));
    }
}

#[tokio::test(start_paused = true)]
async fn two_devices_that_introduce_each_other_at_once_both_get_their_receipts() {
    let world = World::new();
    // Each handler takes longer than the window of 10 s, so a receipt must not wait for it.
    let [alice, bob] =
        [ALICE, BOB].map(|did| world.add_device(did, ReceiptsConfig::DEFAULT, handler_taking_20_s));
    let both = futures_util::future::join(
        alice.send(BOB, message(Kind::Reply, 1), NO_JITTER),
        bob.send(ALICE, message(Kind::Reply, 1), NO_JITTER),
    );
    let (from_alice, from_bob) = both.await;
    assert_eq!([from_alice.unwrap(), from_bob.unwrap()], [Delivery::Acknowledged { attempt: 1 }; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_message_without_a_receipt_is_handled_but_never_answered_or_retried() {
    let world = World::new();
    // Alice has no room for sends that wait, which shows that this send needs none.
    let alice =
        world.add_device(ALICE, ReceiptsConfig { waits: 0, ..ReceiptsConfig::DEFAULT }, instant_handler);
    let bob = world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    assert_eq!(alice.send_without_receipt(BOB, message(Kind::Ordinary, 1)).await.unwrap(), Delivery::Sent);
    world.advance_ms(60_000).await;
    assert_eq!([ReceiptKind::HandlerEnded, ReceiptKind::Answered].map(|kind| world.count(kind)), [1, 0]);
    assert_eq!(alice.counters(), Counters { sent_unproven: 1, ..Counters::default() });
    assert_eq!(bob.counters(), Counters { recorded: 1, ..Counters::default() });
}

#[tokio::test(start_paused = true)]
async fn dropping_an_acknowledged_send_leaves_a_newer_send_of_its_message_waiting() {
    let world = World::new();
    let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    world.add_device(BOB, ReceiptsConfig::DEFAULT, instant_handler);
    let send = || Box::pin(alice.send(BOB, message(Kind::Ordinary, 1), NO_JITTER));
    let mut first = send();
    assert!(first.as_mut().now_or_never().is_none());
    world.advance_ms(1_000).await;
    assert_eq!(world.count(Acknowledged), 1);
    let mut second = send();
    assert!(second.as_mut().now_or_never().is_none());
    drop(first);
    assert_eq!(alice.counters().waiting, 1);
    assert_eq!(second.await.unwrap(), Delivery::Acknowledged { attempt: 1 });
}

#[tokio::test(start_paused = true)]
async fn an_ordinary_send_needs_a_proven_receipt_that_is_not_of_a_reply() {
    let id = MessageId([1; 16]);
    let unmarked = Frame::Receipt { id, attempt: FIRST_ATTEMPT }.encode();
    let of_reply = frame::encode_answer(Kind::Reply, id, FIRST_ATTEMPT);
    for (kind, from, receipt, expected) in [
        (Kind::Ordinary, Sender::Bound(BOB), &unmarked, Ok(Received::Acknowledged)),
        (Kind::Ordinary, Sender::Claimed(BOB), &unmarked, Err("not-bound")),
        (Kind::Ordinary, Sender::Bound(BOB), &of_reply, Err("nobody-waits")),
        (Kind::Reply, Sender::Claimed(BOB), &of_reply, Ok(Received::Acknowledged)),
        // Earlier releases answer a reply like this.
        (Kind::Reply, Sender::Claimed(BOB), &unmarked, Ok(Received::Acknowledged)),
    ] {
        let world = World::new();
        world.set_wire_policy(|_| Wire::Loses);
        let alice = world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
        let mut send = alice.send(BOB, message(kind, 1), NO_JITTER).boxed();
        assert!((&mut send).now_or_never().is_none());
        assert_eq!(alice.receive(from, receipt).map_err(|dropped| dropped.id()), expected, "{kind:?}");
        assert_eq!(send.now_or_never().is_some(), expected.is_ok(), "{kind:?}");
    }
}
