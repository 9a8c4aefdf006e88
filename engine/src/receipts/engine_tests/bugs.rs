//! Tests each injected bug against the correct engine. Bugs confined to one table are tested in that table's
//! module.

use super::*;
use crate::bugs::{Bug, Bugs};
use ReceiptKind::{Acknowledged, Answered, HandlerEnded};

/// A sender (Alice) and a receiver (Bob).
struct Case {
    world: World,
    alice: Receipts,
    bob: Receipts,
}

fn case<F: Future<Output = Handled> + Send + 'static>(
    config: ReceiptsConfig,
    work: impl Fn(Host, u32) -> F + Send + Sync + 'static,
) -> Case {
    let world = World::new();
    let alice = world.device(ALICE, config, at_once);
    let bob = world.device(BOB, config, work);
    Case { world, alice, bob }
}

fn with_and_without(bug: Bug) -> [ReceiptsConfig; 2] {
    [Bugs::NONE.with(bug), Bugs::NONE].map(|bugs| ReceiptsConfig { bugs, ..ReceiptsConfig::DEFAULT })
}

async fn send(case: &Case, kind: Kind) -> Result<Delivery, &'static str> {
    case.alice.send(BOB, message(kind, 1), Jitter::default()).await.map_err(|error| error.id())
}

/// The published incident: a handler that takes 20 s.
#[tokio::test(start_paused = true)]
async fn a_receipt_after_the_handler_makes_slowness_look_like_loss() {
    let [bad, good] = with_and_without(Bug::ReceiptAfterHandler);
    let case_of = |config| case(config, in_20_s);
    let old = case_of(bad);
    assert_eq!(send(&old, Kind::Reply).await, Err("timed-out"));
    old.world.pass(100_000).await;
    assert_eq!((old.world.count(HandlerEnded), old.world.count(Acknowledged)), (3, 0));
    let timed_out: Vec<u64> =
        old.world.reported(&[ReceiptKind::TimedOut]).iter().map(|event| event.0).collect();
    assert_eq!(timed_out, [10_000, 22_000, 37_000]);

    let new = case_of(good);
    assert_eq!(send(&new, Kind::Reply).await, Ok(Delivery::Acknowledged { attempt: 1 }));
    new.world.pass(100_000).await;
    assert_eq!((new.world.count(HandlerEnded), new.world.count(Acknowledged)), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_receipt_before_the_record_lets_a_copy_in_between_be_handled() {
    let mut handled = Vec::new();
    for config in with_and_without(Bug::ReceiptBeforeRecord) {
        let case = case(config, at_once);
        for _ in 0..2 {
            let _ = case.bob.take_frame(Sender::Claimed(ALICE), &frame(Kind::Reply, 1, 1));
        }
        case.world.pass(1_000).await;
        assert_eq!(case.world.count(Answered), 2);
        handled.push(case.world.count(HandlerEnded));
    }
    assert_eq!(handled, [2, 1]);
}

#[tokio::test(start_paused = true)]
async fn an_unacknowledged_duplicate_costs_an_extra_attempt() {
    let mut deliveries = Vec::new();
    for config in with_and_without(Bug::DuplicateNotAnswered) {
        let case = case(config, at_once);
        let mut receipts = 0;
        case.world.wire(move |frame| {
            let is_receipt = matches!(frame, Frame::Receipt { .. });
            receipts += u32::from(is_receipt);
            if is_receipt && receipts == 1 { Wire::Loses } else { Wire::Delivers }
        });
        let network_copies = async {
            case.world.pass(1_000).await;
            let _ = case.bob.take_frame(Sender::Claimed(ALICE), &frame(Kind::Reply, 1, 1));
        };
        deliveries
            .push(futures_util::future::join(send(&case, Kind::Reply), network_copies).await.0.unwrap());
    }
    assert_eq!(deliveries, [2, 1].map(|attempt| Delivery::Acknowledged { attempt }));
}

#[tokio::test(start_paused = true)]
async fn a_blocking_wait_table_delays_a_send_for_37_seconds() {
    let mut delay = Vec::new();
    for config in with_and_without(Bug::FullWaitsBlock) {
        let case = case(ReceiptsConfig { waits: 1, ..config }, at_once);
        case.world.wire(|_| Wire::Loses);
        let mut first = Box::pin(case.alice.send(BOB, message(Kind::Reply, 9), Jitter::default()));
        assert!((&mut first).now_or_never().is_none());
        let start = Instant::now();
        let second = async {
            // It is refused at once, or else its first attempt begins when the first send is over.
            futures_util::select_biased! {
                refused = Box::pin(send(&case, Kind::Reply)).fuse() => assert_eq!(refused, Err("waits-full")),
                () = Box::pin(wait_for_fourth_attempt(&case.world)).fuse() => {}
            }
            start.elapsed().as_secs()
        };
        delay.push(futures_util::future::join(first, second).await.1);
    }
    assert_eq!(delay, [37, 0]);
}

/// Waits until four attempts have begun: three of the first send, and one of the second.
async fn wait_for_fourth_attempt(world: &World) {
    while world.count(ReceiptKind::AttemptBegan) < 4 {
        world.pass(50).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_receipt_for_a_deferred_message_is_dropped() {
    let mut dropped = Vec::new();
    for config in with_and_without(Bug::DeferredSendsReceipt) {
        let outcome = |run| if run == 1 { Handled::NotYet } else { Handled::Done };
        let case = case(config, move |_, run| std::future::ready(outcome(run)));
        assert_eq!(send(&case, Kind::Ordinary).await, Ok(Delivery::Acknowledged { attempt: 1 }));
        case.world.pass(10_000).await;
        dropped.push(case.world.count(ReceiptKind::Dropped));
    }
    assert_eq!(dropped, [1, 0]);
}

#[tokio::test(start_paused = true)]
async fn dropped_message_answered_acknowledges_a_dropped_message() {
    let mut answered = Vec::new();
    for config in with_and_without(Bug::DroppedMessageAnswered) {
        let case = case(config, at_once);
        let dropped = case.bob.take_frame(Sender::Claimed(ALICE), &frame(Kind::Ordinary, 1, 1));
        assert_eq!(dropped, Err(Dropped::NotBound));
        case.world.pass(1_000).await;
        answered.push(case.world.count(Answered));
    }
    assert_eq!(answered, [1, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_introduction_that_needs_trust_is_never_answered() {
    let [bad, good] = with_and_without(Bug::IntroductionNeedsTrust);
    assert_eq!(send(&case(bad, at_once), Kind::Reply).await, Err("timed-out"));
    assert_eq!(send(&case(good, at_once), Kind::Reply).await, Ok(Delivery::Acknowledged { attempt: 1 }));
}

#[tokio::test(start_paused = true)]
async fn sent_reported_as_proven_acknowledges_a_lost_message() {
    let mut deliveries = Vec::new();
    for config in with_and_without(Bug::SentReportedAsProven) {
        let case = case(ReceiptsConfig { reads_receipts: false, ..config }, at_once);
        case.world.wire(|_| Wire::Loses);
        deliveries.push(send(&case, Kind::Reply).await.unwrap());
    }
    assert_eq!(deliveries, [Delivery::Acknowledged { attempt: 1 }, Delivery::Sent]);
}

#[tokio::test(start_paused = true)]
async fn give_up_not_counted_hides_an_abandoned_message() {
    let mut counted = Vec::new();
    for config in with_and_without(Bug::GiveUpNotCounted) {
        let case = case(config, |_, _| std::future::ready(Handled::Abandoned));
        assert_eq!(send(&case, Kind::Ordinary).await, Ok(Delivery::Acknowledged { attempt: 1 }));
        case.world.pass(1_000).await;
        counted.push((case.bob.counters().given_up, case.world.count(ReceiptKind::GaveUp)));
    }
    assert_eq!(counted, [(0, 0), (1, 1)]);
}
