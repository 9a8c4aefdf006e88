//! A stream is retired once all its transactions are spent, and no earlier.

use super::{
    BOTH_FILES, DAVE, ERIN, NO_FILES, SHORT_MS, SPENT, after_spent, long_lived, short_lived, with_lifetime,
};
use crate::bugs::Bugs;
use crate::streams::engine::tests::{ALICE, TestNode, outcome_id, run_until_idle, slot, stream_of};
use crate::streams::error::AdmitError;
use crate::streams::key::Table;
use crate::streams::record::Introducer;
use crate::streams::slots::SlotLimits;
use crate::streams::{StreamsConfig, fixtures};
use crate::units::{Sequence, WallMs};

#[tokio::test]
async fn a_stream_is_retired_after_its_spent_instant_and_not_at_it() {
    let mut node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    node.set_wall_clock(SPENT);
    assert_eq!(
        node.verdict(short_lived(ALICE, 5)).await,
        "replay",
        "a copy can still be valid, so the window is kept"
    );
    node.retire_spent_streams().await;
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), BOTH_FILES);
    node.set_wall_clock(after_spent(1));
    node.retire_spent_streams().await;
    assert!(!node.is_retained(&short_lived(ALICE, 5)));
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), NO_FILES);
    // Alice's stream is retired, and only the trigger's stream remains.
    assert_eq!((node.streams.counters().retired, node.stream_count(Table::Receiver)), (1, 1));
    node.restart().await;
    assert!(!node.is_retained(&short_lived(ALICE, 5)), "the retirement is durable");
    assert!(node.streams.unrestorable().is_empty());
}

#[tokio::test]
async fn a_stream_stays_for_its_longest_lived_transaction() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(with_lifetime(ALICE, 1, SHORT_MS + 500)).await, "first");
    assert_eq!(node.verdict(short_lived(ALICE, 2)).await, "advance");
    node.set_wall_clock(after_spent(500));
    node.retire_spent_streams().await;
    assert!(node.is_retained(&short_lived(ALICE, 1)));
    node.set_wall_clock(after_spent(501));
    node.retire_spent_streams().await;
    assert!(!node.is_retained(&short_lived(ALICE, 1)));
}

#[tokio::test]
async fn a_transaction_that_is_spent_at_admission_is_refused() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    let replayed = short_lived(ALICE, 5);
    let of_new_stream = short_lived(DAVE, 5);
    node.set_wall_clock(after_spent(1));
    let spent = AdmitError::Spent {
        stream: stream_of(&replayed),
        sequence: Sequence(5),
        spent: SPENT,
        now: after_spent(1),
    };
    assert_eq!(node.admit(replayed).await, Err(spent), "it was verified before its stream was retired");
    assert_eq!(node.verdict(of_new_stream).await, "spent", "a new stream is refused too");
    assert_eq!(node.stream_count(Table::Receiver), 0);
    // Both transactions were refused as spent, and Alice's stream was retired.
    assert_eq!((node.streams.counters().spent, node.streams.counters().retired), (2, 1));
}

#[tokio::test]
async fn a_new_transaction_restarts_a_spent_stream() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    node.set_wall_clock(after_spent(1));
    assert_eq!(node.verdict(long_lived(ALICE, 4)).await, "first", "not late, because the old window is gone");
    assert_eq!(node.verdict(long_lived(ALICE, 5)).await, "advance");
    run_until_idle().await;
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), BOTH_FILES);
    assert_eq!(node.streams.counters().retired, 1);
}

#[tokio::test]
async fn a_sender_stream_is_never_retired() {
    let node = TestNode::start().await;
    // Reserving one sequence creates the sender stream.
    assert_eq!(node.reserve_range(1).await, 0..=0);
    // Even a refused admission retires spent streams, and at this time it would retire any receiver stream.
    node.set_wall_clock(WallMs(u64::MAX - 1));
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "spent");
    assert_eq!(node.reserve_range(1).await, 1..=1, "the stream continues instead of starting again");
    assert_eq!(node.stream_count(Table::Sender), 1);
}

#[tokio::test]
async fn a_refused_introducer_is_admitted_again_once_its_streams_are_spent() {
    let slots = SlotLimits { slots: 2, floor: 2, pool: 1, inbox: 2, self_share: 2 };
    // `share` is how many streams the introducer may have. For a slot, it is its floor plus the whole pool.
    for (introducer, share) in [(slot(0), 3), (Introducer::Inbox, 2), (Introducer::Own, 2)] {
        let node = TestNode::start_with(StreamsConfig { slots, ..fixtures::config(Bugs::NONE) }).await;
        for origin in 1..=share {
            assert_eq!(node.verdict_via(introducer, short_lived(origin, 1)).await, "first", "{introducer}");
        }
        for now in [WallMs(0), SPENT] {
            node.set_wall_clock(now);
            let refused = node.admit_via(introducer, long_lived(ERIN, 1)).await;
            assert_eq!(outcome_id(refused), "stream-capacity-exceeded", "{introducer}");
        }
        node.set_wall_clock(after_spent(1));
        assert_eq!(node.verdict_via(introducer, long_lived(ERIN, 1)).await, "first", "{introducer}");
        assert_eq!(node.streams_charged_to(introducer), 1);
        // A minute later, even long-lived transactions are spent.
        node.set_wall_clock(after_spent(60_000));
        assert_eq!(node.verdict_via(introducer, long_lived(ERIN, 2)).await, "spent");
        assert_eq!(node.stream_count(Table::Receiver), 0);
    }
}

#[tokio::test]
async fn after_a_restart_only_spent_streams_are_retired() {
    let mut node = TestNode::start().await;
    assert_eq!(node.verdict_via(slot(7), short_lived(ALICE, 5)).await, "first");
    assert_eq!(node.verdict_via(Introducer::Inbox, long_lived(DAVE, 5)).await, "first");
    node.restart().await;
    assert_eq!((node.streams_charged_to(slot(7)), node.streams_charged_to(Introducer::Inbox)), (1, 1));
    node.set_wall_clock(after_spent(1));
    // This admission retires Alice's short-lived stream, and shows that Dave's window is still there.
    assert_eq!(node.verdict(long_lived(DAVE, 5)).await, "replay");
    assert_eq!((node.streams_charged_to(slot(7)), node.streams_charged_to(Introducer::Inbox)), (0, 1));
}
