//! Tests that no wall clock makes a guard accept a forgotten message again, and of what that costs.

use super::*;
use crate::store::watermark::WATERMARK_PREFIX;

impl Node {
    /// Sets only the wall clock to the message's timestamp, and judges the message.
    async fn receive_when_stamped(&self, message: Message) -> &'static str {
        self.machine.set_wall(message.stamped);
        verdict(&self.guard.judge(message).await)
    }

    async fn forget_idle_peers(&mut self) {
        self.advance_ms(MAX_PEER_AGE_MS);
        self.guard.clean_up().await.unwrap();
        run_until_idle().await;
    }
}

#[tokio::test]
async fn the_watermark_is_the_latest_timestamp_of_a_removed_peer() {
    let mut node = Node::start().await;
    let original = node.message(ALICE, 41);
    assert_eq!(node.receive_when_stamped(original).await, "accept");
    // The timestamp must come from the record.
    node.restart().await;
    node.forget_idle_peers().await;
    assert_eq!(node.receive_when_stamped(original).await, "forgotten");
    node.restart().await;
    assert_eq!(node.receive_when_stamped(original).await, "forgotten");

    let next = Message { sequence: Sequence(42), stamped: original.stamped.plus_ms(1), ..original };
    assert_eq!(node.receive_when_stamped(next).await, "accept");
    assert_eq!(
        node.receive_when_stamped(original).await,
        "forgotten",
        "the new window would take it as late"
    );
}

#[tokio::test]
async fn a_late_message_with_the_latest_timestamp_is_written() {
    let mut node = Node::start().await;
    assert_eq!(node.receive(ALICE, 2).await, "accept");
    node.advance_ms(1);
    let late = node.message(ALICE, 1);
    assert_eq!(node.receive_when_stamped(late).await, "late");
    node.restart().await;
    node.forget_idle_peers().await;
    assert_eq!(node.receive_when_stamped(late).await, "forgotten");
}

#[tokio::test]
async fn a_migration_raises_the_watermark_only_after_its_quarantine() {
    let mut node = Node::start().await;
    node.asks_for_counter = true;
    let original = node.message(ALICE, HIGH_SEQUENCE);
    assert_eq!(node.receive_when_stamped(original).await, "accept");
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    assert_eq!(node.receive(BOB, 1).await, "accept", "it has the timestamp of Alice's message");
    node.restart().await;

    node.advance_ms(HORIZON_MS + 1);
    let replay = Message { shown: Some(Shown::Durable), ..original };
    assert_eq!(node.receive_when_stamped(replay).await, "quarantined");
    node.advance_ms(0);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined", "the low reading may be right");
    node.restart().await;
    node.advance_ms(HORIZON_MS + 1);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
    node.restart().await;
    assert_eq!(node.receive_when_stamped(replay).await, "forgotten");
}

#[tokio::test]
async fn a_full_disk_deletes_an_idle_peer_only_behind_the_watermark() {
    let mut node = Node::start().await;
    let original = node.message(ALICE, 41);
    assert_eq!(node.receive_when_stamped(original).await, "accept");
    run_until_idle().await;
    node.advance_ms(MAX_PEER_AGE_MS);
    for _ in 0..10 {
        node.machine.fail("create", WATERMARK_PREFIX, DiskErrorKind::NoSpace);
    }
    assert_eq!(node.receive(BOB, 1).await, "accept");
    assert_eq!(node.stored_record(ALICE), None);
    node.restart().await;
    assert_eq!(node.receive_when_stamped(original).await, "forgotten");
}
