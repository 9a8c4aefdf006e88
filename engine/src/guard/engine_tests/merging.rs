//! Tests merging the records that earlier releases stored under several spellings of one peer's DID.

use super::*;

/// A node with two records of Alice: the canonical one with highest sequence 4, and an upper-case alias with
/// 40. Also returns the name of the alias record.
async fn node_with_two_spellings() -> (Node, RecordName) {
    let mut node = Node::start().await;
    let alias = upper_case(&ALICE.to_string());
    // Each value is the current record version (`SEMANTICS`), the regime and the highest sequence.
    node.put_record(&ALICE.to_string(), vec![SEMANTICS as u8, Regime::Unproven as u8, 4]);
    node.put_record(&alias, vec![SEMANTICS as u8, Regime::Unproven as u8, 40]);
    node.restart().await;
    (node, record_name(&spelled_key(&alias)))
}

#[tokio::test]
async fn records_of_two_spellings_become_one_with_the_next_message() {
    let (mut node, alias) = node_with_two_spellings().await;
    assert_eq!(node.receive(ALICE, 40).await, "floor");
    assert_eq!(node.receive(ALICE, 41).await, "accept");
    run_until_idle().await;
    assert_eq!(node.machine.content(&record_path(&store_root(), alias)), None);
    node.restart().await;
    assert_eq!(node.receive(ALICE, 41).await, "floor");
    assert_eq!(node.receive(ALICE, 42).await, "accept");
}

#[tokio::test]
async fn a_crash_while_merging_records_never_lowers_the_floor() {
    for crash_after in 1..20 {
        let (mut node, _) = node_with_two_spellings().await;
        // The disk hangs at this operation and stays hung until the restart, which is the crash.
        node.machine.hang_after(crash_after);
        let accepted = completes(node.guard.judge(node.message(ALICE, 41))).await;
        // The store goes on working after the verdict, so let it reach the operation at which it hangs.
        run_until_idle().await;
        node.restart().await;
        assert_eq!(node.receive(ALICE, 40).await, "floor", "operation {crash_after}");
        // An acceptance that was not reported may or may not have reached the disk.
        let retry_verdict = node.receive(ALICE, 41).await;
        assert!(!accepted || retry_verdict == "floor", "operation {crash_after}: {retry_verdict}");
        assert_eq!(node.receive(ALICE, 42).await, "accept", "operation {crash_after}");
    }
}

#[tokio::test]
async fn a_failed_write_leaves_both_records_as_they_were() {
    let (mut node, alias) = node_with_two_spellings().await;
    for operation in ["flush", "rename", "flush directory"] {
        node.machine.fail(operation, STORE_DIRECTORY, DiskErrorKind::Io);
        assert_eq!(node.receive(ALICE, 41).await, "not-durable", "{operation}");
        run_until_idle().await;
        node.restart().await;
        assert_eq!(node.receive(ALICE, 40).await, "floor", "{operation}");
    }
    // A write that succeeds does merge the records, and so removes the alias.
    assert_eq!(node.receive(ALICE, 42).await, "accept");
    run_until_idle().await;
    assert_eq!(node.machine.content(&record_path(&store_root(), alias)), None);
}

#[tokio::test]
async fn a_failed_removal_of_a_record_with_an_unknown_key_is_repeated() {
    let mut node = Node::start().await;
    // A damaged record has no readable key, so it cannot be rewritten when its removal fails.
    let path = peer_record_path(ALICE);
    node.machine.put(&path, b"damaged");
    node.restart().await;
    // Alice has now been idle for long enough that the cleanup tries to remove her record.
    node.advance_ms(HORIZON_MS + 1 + Limits::DEFAULT.max_peer_age_ms);
    node.machine.fail("flush directory", STORE_DIRECTORY, DiskErrorKind::Io);
    assert!(node.guard.clean_up().await.is_err());
    // The next batch removes it.
    assert_eq!(node.receive(BOB, 1).await, "accept");
    run_until_idle().await;
    assert_eq!(node.machine.content(&path), None);
}
