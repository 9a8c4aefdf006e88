//! Tests of messages that are deferred while their sender's introduction is in flight.

use super::*;
use ReceiptKind::{Answered, HandlerEnded, HandlerStarted};

/// Delivers one message to Bob and lets 100 s pass. `outcome` gives the handler's result for each run,
/// counted from 1. `NotYet` defers the message: it is rerun every second, for at most a minute.
async fn deliver_one_message(
    config: ReceiptsConfig,
    outcome: impl Fn(u32) -> Handled + Send + Sync + 'static,
) -> (World, Receipts) {
    let world = World::new();
    world.add_device(ALICE, ReceiptsConfig::DEFAULT, instant_handler);
    let bob = world.add_device(BOB, config, move |_, run| std::future::ready(outcome(run)));
    bob.receive(Sender::Bound(ALICE), &frame(message(Kind::Ordinary, 1), FIRST_ATTEMPT)).unwrap();
    world.advance_ms(100_000).await;
    assert_eq!(world.events(&[Answered]), [(0, Answered, 1)], "it is answered once, when it arrived");
    (world, bob)
}

#[tokio::test(start_paused = true)]
async fn a_message_is_handled_again_until_its_sender_is_introduced() {
    let outcome = |run| if run < 4 { Handled::NotYet } else { Handled::Done };
    let (world, bob) = deliver_one_message(ReceiptsConfig::DEFAULT, outcome).await;
    let runs = [0, 1_000, 2_000, 3_000].map(|ms| (ms, HandlerStarted, 1));
    assert_eq!(world.events(&[HandlerStarted]), runs);
    assert_eq!(
        (bob.counters(), world.callbacks()),
        (Counters { recorded: 1, ..Counters::default() }, vec![])
    );
}

#[tokio::test(start_paused = true)]
async fn a_deferred_message_that_its_handler_abandons_is_counted() {
    let abandoned = |run| if run == 1 { Handled::NotYet } else { Handled::Abandoned };
    let (_, bob) = deliver_one_message(ReceiptsConfig::DEFAULT, abandoned).await;
    assert_eq!(bob.counters(), Counters { recorded: 1, given_up: 1, ..Counters::default() });
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_deferred_for_a_minute_is_abandoned_counted_and_audited() {
    let (world, bob) = deliver_one_message(ReceiptsConfig::DEFAULT, |_| Handled::NotYet).await;
    let ceiling = Duration::from_mins(1);
    assert_eq!(world.callbacks(), [Callback::GaveUp(GaveUp::Expired { ceiling })]);
    assert_eq!(world.events(&[HandlerEnded]).last(), Some(&(60_000, HandlerEnded, 1)));
    assert_eq!(bob.counters(), Counters { recorded: 1, given_up: 1, ..Counters::default() });
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_abandons_new_messages_and_a_lost_audit_is_counted() {
    let config = ReceiptsConfig { deferred_capacity: 0, ..ReceiptsConfig::DEFAULT };
    let (world, bob) = deliver_one_message(config, |_| Handled::NotYet).await;
    // A second message is abandoned too, so that there is a second audit record to lose.
    bob.receive(Sender::Bound(ALICE), &frame(message(Kind::Ordinary, 2), FIRST_ATTEMPT)).unwrap();
    world.advance_ms(1).await;
    assert_eq!(world.callbacks(), [Callback::GaveUp(GaveUp::QueueFull { capacity: 0 }); 2]);
    // The test device's audit log accepts only its first record.
    assert_eq!(bob.counters(), Counters { recorded: 2, given_up: 2, audits_lost: 1, ..Counters::default() });
    assert_eq!(world.count(ReceiptKind::AuditLost), 1);
}
