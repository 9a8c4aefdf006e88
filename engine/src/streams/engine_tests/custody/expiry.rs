//! Mail leaves custody once it is spent.

use super::{CONNECTION, LONG_MS, MEDIUM_MS, SHORT_MS, mail, mail_with_lifetime};
use crate::streams::engine::tests::{ALICE, TestNode};
use crate::streams::key::Table;
use crate::streams::transaction::spent;

#[tokio::test]
async fn an_entry_expires_after_its_last_instant_and_not_at_it() {
    let node = TestNode::start().await;
    let short_lived = mail_with_lifetime(ALICE, 1, SHORT_MS);
    let long_lived = mail_with_lifetime(ALICE, 2, MEDIUM_MS);
    assert_eq!(node.deliver(short_lived.clone()).await, "first");
    assert_eq!(node.deliver(long_lived.clone()).await, "advance");
    node.set_wall_clock(spent(&short_lived));
    assert_eq!(node.deliver(short_lived.clone()).await, "redelivered");
    node.set_wall_clock(spent(&short_lived).plus_ms(1));
    assert_eq!(node.take(&short_lived).await, "not-in-custody", "a take also expires entries");
    assert_eq!(node.deliver(short_lived).await, "spent");
    assert_eq!(node.deliver(long_lived.clone()).await, "redelivered");
    assert_eq!((node.streams.custody_len(), node.streams.counters().custody.expired), (1, 1));
    node.set_wall_clock(spent(&long_lived).plus_ms(1));
    assert_eq!(node.deliver(long_lived).await, "spent");
    assert_eq!((node.streams.custody_len(), node.stream_count(Table::Receiver)), (0, 0));
}

#[tokio::test]
async fn an_expired_entry_leaves_its_record_at_the_next_write() {
    let mut node = TestNode::start().await;
    let short_lived = mail_with_lifetime(ALICE, 1, SHORT_MS);
    assert_eq!(node.deliver(short_lived.clone()).await, "first");
    // This keeps the stream from being retired when the mail expires.
    assert_eq!(node.verdict_via(CONNECTION, mail_with_lifetime(ALICE, 2, LONG_MS)).await, "advance");
    node.set_wall_clock(spent(&short_lived).plus_ms(1));
    let other_origin = 9;
    assert_eq!(node.verdict(mail(other_origin, 1)).await, "first", "any admission expires entries");
    assert_eq!(node.streams.custody_len(), 0);
    node.restart().await;
    assert_eq!(node.streams.custody_len(), 1, "the record was not written since");
    assert_eq!(node.verdict(mail_with_lifetime(ALICE, 3, LONG_MS)).await, "advance");
    assert_eq!(node.streams.custody_len(), 0);
    node.restart().await;
    assert_eq!(node.streams.custody_len(), 0);
}
