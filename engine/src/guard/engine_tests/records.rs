//! Tests merging the records that earlier releases stored under several spellings of one peer's DID.

use super::*;

async fn two_spellings() -> (Node, RecordName) {
    let mut node = Node::start().await;
    let other = format!("0x{}", ALICE.to_string()[2..].to_uppercase());
    node.put_record(&ALICE.to_string(), vec![1, 0, 4]);
    node.put_record(&other, vec![1, 0, 40]);
    node.restart().await;
    (node, record_name(&spelled_key(&other)))
}

#[tokio::test]
async fn records_of_two_spellings_become_one_with_the_next_message() {
    let (mut node, other) = two_spellings().await;
    assert_eq!(node.receives(ALICE, 40).await, "floor");
    assert_eq!(node.receives(ALICE, 41).await, "accept");
    settle().await;
    assert_eq!(node.machine.content(&record_path(&root(), other)), None);
    node.restart().await;
    assert_eq!(node.receives(ALICE, 41).await, "floor");
    assert_eq!(node.receives(ALICE, 42).await, "accept");
}

#[tokio::test]
async fn a_crash_while_merging_records_never_lowers_the_floor() {
    for operations in 1..20 {
        let (mut node, _) = two_spellings().await;
        node.machine.hang_after(operations);
        let mut accepting = Box::pin(node.guard.judge(node.message(ALICE, 41)));
        let mut accepted = false;
        for _ in 0..100 {
            accepted |= !accepted && (&mut accepting).now_or_never().is_some();
            tokio::task::yield_now().await;
        }
        drop(accepting);
        node.restart().await;
        assert_eq!(node.receives(ALICE, 40).await, "floor", "operation {operations}");
        let again = node.receives(ALICE, 41).await;
        assert!(!accepted || again == "floor", "operation {operations}: {again}");
        assert_eq!(node.receives(ALICE, 42).await, "accept", "operation {operations}");
    }
}

#[tokio::test]
async fn a_failed_write_leaves_both_records_as_they_were() {
    let (mut node, other) = two_spellings().await;
    for verb in ["flush", "rename", "flush directory"] {
        node.machine.fail(verb, "guard", DiskErrorKind::Io);
        assert_eq!(node.receives(ALICE, 41).await, "not-durable", "{verb}");
        settle().await;
        node.restart().await;
        assert_eq!(node.receives(ALICE, 40).await, "floor", "{verb}");
    }
    assert_eq!(node.receives(ALICE, 42).await, "accept");
    settle().await;
    assert_eq!(node.machine.content(&record_path(&root(), other)), None);
}

#[tokio::test]
async fn a_failed_removal_of_a_record_with_an_unknown_key_is_repeated() {
    let mut node = Node::start().await;
    let path = record_path(&root(), record_of(ALICE));
    node.machine.put(&path, b"damaged");
    node.restart().await;
    node.wait_ms(Limits::DEFAULT.max_peer_age_ms);
    node.machine.fail("flush directory", "guard", DiskErrorKind::Io);
    assert!(node.guard.clean_up().await.is_err());
    assert_eq!(node.receives(BOB, 1).await, "accept");
    settle().await;
    assert_eq!(node.machine.content(&path), None);
}
