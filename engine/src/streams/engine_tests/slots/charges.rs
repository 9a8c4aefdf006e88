//! A stream is charged to the introducer that opened it, and the node reports how full its table is.

use super::{SMALL_LIMITS, first_from, later_from, small_config, stream_from};
use crate::streams::TableUse;
use crate::streams::engine::tests::{TestNode, slot};
use crate::streams::record::Introducer;
use crate::streams::slots::SlotLimits;

#[tokio::test]
async fn a_stream_stays_charged_to_its_first_introducer() {
    let mut node = TestNode::start().await;
    // The default configuration has 328 slots.
    let last_slot = slot(327);
    // Each of these opens one stream. Later transactions of that stream then arrive through all of them, and
    // through `last_slot`.
    let introducers = [slot(0), Introducer::Inbox, Introducer::Own];
    for (origin, introducer) in (1..).zip(introducers) {
        assert_eq!(node.verdict_via(introducer, first_from(origin)).await, "first");
        for (sequence, other) in (2..).zip(introducers.iter().chain([&last_slot])) {
            assert_eq!(node.verdict_via(*other, later_from(origin, sequence)).await, "advance");
        }
        assert_eq!(node.streams.introducer(&stream_from(origin)), Some(introducer));
    }
    let charges = node.streams.charges();
    assert_eq!(introducers.map(|introducer| charges.of(introducer)), [1, 1, 1]);
    assert_eq!(charges.of(last_slot), 0);
    node.restart().await;
    assert_eq!(node.streams.charges(), charges, "a restart rebuilds the charges from the records");
}

#[tokio::test]
async fn table_use_is_reported_only_when_it_changes() {
    let mut node = TestNode::start_with(small_config()).await;
    assert_eq!(node.last_table_use_and_report_count(), (TableUse::default(), 1), "one report at open");
    for (origin, introducer) in [(1, slot(1)), (2, slot(1)), (3, slot(1)), (4, Introducer::Inbox)] {
        assert_eq!(node.verdict_via(introducer, first_from(origin)).await, "first");
    }
    // Slot 1 has one stream above its floor, and the mail from the inbox is in custody. There has been one
    // report at open and one for each new stream.
    let used = TableUse { streams: 4, fullest_slot: 3, pool: 1, inbox: 1, own: 0, custody: 1 };
    assert_eq!(node.last_table_use_and_report_count(), (used, 5));
    assert_eq!(node.verdict_via(slot(1), later_from(1, 2)).await, "advance");
    assert_eq!(node.last_table_use_and_report_count(), (used, 5), "nothing changed");
    // A new stream is reported at once, although its batch then fails. The next admission reports the undo.
    node.fail_next_disk_operation("flush directory");
    assert_eq!(node.verdict_via(Introducer::Own, first_from(5)).await, "persistence");
    assert_eq!(node.last_table_use_and_report_count(), (TableUse { streams: 5, own: 1, ..used }, 6));
    assert_eq!(node.verdict_via(slot(1), later_from(1, 3)).await, "advance");
    assert_eq!(node.last_table_use_and_report_count(), (used, 7), "after the failed batch is undone");
    node.restart().await;
    assert_eq!(node.last_table_use_and_report_count(), (used, 8), "after a restart");
}

#[tokio::test]
async fn a_stream_whose_slot_no_longer_exists_counts_only_against_the_table() {
    let mut node = TestNode::start_with(small_config()).await;
    for origin in 1..=4 {
        assert_eq!(node.verdict_via(slot(2), first_from(origin)).await, "first");
    }
    assert_eq!(node.streams.charges().pooled(), 2, "two of the four are above the floor");
    // Restart without slot 2.
    node.config.slots = SlotLimits { slots: 2, ..SMALL_LIMITS };
    node.restart().await;
    let charges = node.streams.charges();
    assert_eq!(charges.streams_without_slot(), 4, "streams whose slot does not exist");
    assert_eq!(charges.pooled(), 0);
    assert_eq!(charges.slots(), [0, 0], "the streams of each remaining slot");
    assert_eq!(node.verdict(later_from(1, 2)).await, "advance", "it is still served");
    assert_eq!(node.streams.introducer(&stream_from(1)), Some(slot(2)), "and is not charged to another");
    node.config.slots = SMALL_LIMITS;
    node.restart().await;
    assert_eq!(node.streams_charged_to(slot(2)), 4, "a slot that exists again has its streams");
}
