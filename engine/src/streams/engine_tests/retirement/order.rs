//! An admission retires at most 64 streams: first its own, and then those that were spent earliest.

use super::{FRANK, GRACE, SHORT_MS, after_spent, long_lived, record_of, short_lived, with_lifetime};
use crate::streams::engine::tests::{TestNode, slot};
use crate::streams::events::EngineEvent;
use crate::streams::tables::SWEPT_AT_A_TIME;

#[tokio::test]
async fn an_admission_retires_at_most_64_streams_starting_with_the_earliest() {
    let node = TestNode::start().await;
    for origin in 0..70 {
        assert_eq!(node.verdict_via(slot(1), short_lived(origin, 1)).await, "first");
    }
    // Slot 2's ten streams are spent later than slot 1's 70, so they are retired last.
    for origin in 70..80 {
        assert_eq!(node.verdict_via(slot(2), with_lifetime(origin, 1, SHORT_MS + 10)).await, "first");
    }
    assert_eq!(SWEPT_AT_A_TIME, 64, "the limit on retirements per admission");
    node.set_wall_clock(after_spent(11));
    // Discard the events so far, so that `events` below holds only those of Frank's admission.
    node.take_events();
    assert_eq!(node.verdict_via(slot(2), long_lived(FRANK, 1)).await, "first");
    assert_eq!(node.streams_charged_to(slot(2)), 10 + 1, "slot 2 keeps its ten streams and gains Frank's");
    assert_eq!(node.streams_charged_to(slot(1)), 70 - 64);
    let events = node.take_events();
    let retired = events.iter().filter(|event| matches!(event, EngineEvent::Retired { .. })).count();
    assert_eq!(retired, 64);
    let first_of_slot_2 = record_of(&short_lived(70, 1));
    let retires_origin_70 = |event: &EngineEvent| match event {
        EngineEvent::Retired { record, .. } => *record == first_of_slot_2,
        _ => false,
    };
    assert!(!events.iter().any(retires_origin_70), "{events:?}");
    assert_eq!(node.verdict_via(slot(2), long_lived(FRANK, 2)).await, "advance");
    assert_eq!(node.streams_charged_to(slot(1)), 0, "the next admission retires the rest");
    assert_eq!(node.streams.counters().retired, 80);
}

#[tokio::test]
async fn the_arriving_transactions_own_spent_stream_is_retired_first() {
    let node = TestNode::start().await;
    // Grace's stream is spent last and belongs to another slot, so it would otherwise miss the limit of 64.
    assert_eq!(node.verdict_via(slot(2), with_lifetime(GRACE, 5, SHORT_MS + 10)).await, "first");
    for origin in 0..70 {
        assert_eq!(node.verdict_via(slot(1), short_lived(origin, 1)).await, "first");
    }
    node.set_wall_clock(after_spent(11));
    assert_eq!(node.verdict_via(slot(1), long_lived(GRACE, 6)).await, "first");
    // Grace's old stream and 63 of slot 1 are retired. Her new stream is then charged to slot 1.
    assert_eq!(node.streams_charged_to(slot(1)), 70 - (64 - 1) + 1, "charged to its new introducer");
}
