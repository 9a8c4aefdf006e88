//! Tests of reserving sequence numbers: leases, restarts and limits.
//!
//! One write makes a lease of 64 sequences durable, and a restart skips what remains of it.

use super::*;

#[tokio::test]
async fn a_sender_writes_once_for_64_sequences_and_resumes_after_its_lease() {
    let mut node = TestNode::start().await;
    for sequence in 0..130 {
        assert_eq!(node.reserve_range(1).await, sequence..=sequence);
    }
    // Three leases cover 0 to 191. Each is written by one batch, which reports a `Closed` event.
    let batches = node
        .take_commit_events()
        .iter()
        .filter(|event| matches!(event, RecordedCommitEvent::Closed { .. }))
        .count();
    assert_eq!(batches, 3);
    node.restart().await;
    assert_eq!(node.reserve_range(1).await, 192..=192);
    // A reservation that goes far beyond the lease extends it only to its own last sequence.
    assert_eq!(node.reserve_range(100).await, 193..=292);
    node.restart().await;
    assert_eq!(node.reserve_range(1).await, 293..=293);
}

#[tokio::test]
async fn a_reservation_inside_a_durable_lease_returns_at_once_when_nothing_is_pending() {
    let node = TestNode::start().await;
    assert!(node.reserve(1).now_or_never().is_none(), "the first one writes");
    // The dropped reservation took sequence 0. This one waits until the lease is durable.
    assert_eq!(node.reserve_range(1).await, 1..=1);
    let at_once = node.reserve(1).now_or_never().expect("returned at once").unwrap();
    assert_eq!(at_once.first, Sequence(2));
}

#[tokio::test]
async fn a_reservation_inside_a_lease_that_is_not_durable_waits_and_depends_on_it() {
    let node = TestNode::start().await;
    node.block_commits();
    let mut opens_lease = node.reserve(1);
    let mut within_lease = node.reserve(1);
    tokio::task::yield_now().await;
    assert!((&mut opens_lease).now_or_never().is_none());
    assert!((&mut within_lease).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!(within_lease.await.unwrap().first, Sequence(1));
    assert_eq!(opens_lease.await.unwrap().first, Sequence(0));
    let dependencies: Vec<_> = node
        .take_commit_events()
        .into_iter()
        .filter_map(|event| match event {
            RecordedCommitEvent::Released { dependencies, .. } => Some(dependencies),
            _ => None,
        })
        .collect();
    assert_eq!(dependencies.len(), 2);
    assert_eq!(dependencies[0], dependencies[1]);
    // A dependency is one pair of a record and a batch.
    assert_eq!(dependencies[0].len(), 1, "the lease's record and the batch that wrote it");
}

#[tokio::test]
async fn a_reservation_that_would_wrap_fails_closed_and_writes_nothing() {
    let mut node = TestNode::start().await;
    assert_eq!(node.reserve_range(u64::MAX).await, 0..=u64::MAX - 1);
    assert_eq!(node.reserve_range(1).await, u64::MAX..=u64::MAX);
    // Every sequence is now used. Discard the logs so far, so that they show only what the refusals do.
    node.take_disk_log();
    node.take_commit_events();
    for count in [1, 2, u64::MAX] {
        let refused = node.reserve(count).await.unwrap_err();
        assert!(
            matches!(refused, ReserveError::SequenceExhausted { count: reported, .. } if reported == count)
        );
    }
    tokio::task::yield_now().await;
    // No batch was closed, and no file was created.
    assert!(
        !node.take_commit_events().iter().any(|event| matches!(event, RecordedCommitEvent::Closed { .. }))
    );
    assert!(!node.take_disk_log().iter().any(|operation| operation.starts_with("create")));
    assert_eq!(node.streams.counters().sequence_exhausted, 3);
    node.restart().await;
    assert_eq!(node.reserve(1).await.unwrap_err().id(), "sequence-exhausted");
}

#[tokio::test]
async fn a_full_sender_table_refuses_new_streams_but_serves_existing_ones() {
    let node = TestNode::start().await;
    assert_eq!(STREAM_CAPACITY, 16_384);
    let destination = |number: usize| {
        let mut did = [0; 20];
        did[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Did(did)
    };
    let origin = signer_of(ALICE);
    let reserve = |number| node.streams.reserve(&origin, destination(number), Class::E2e, NonZeroU64::MIN);
    let waiting: Vec<_> = (0..STREAM_CAPACITY).map(reserve).collect();
    let mut refused = reserve(STREAM_CAPACITY);
    assert!(
        (&mut refused).now_or_never().is_none(),
        "a refusal waits until the streams that filled the table are durable"
    );
    for reserving in waiting {
        assert_eq!(reserving.await.unwrap().first, Sequence(0));
    }
    let refused = refused.await.unwrap_err();
    assert!(matches!(refused, ReserveError::Refused(Refusal::SenderTableFull { capacity: 16_384, .. })));
    assert_eq!(reserve(0).await.unwrap().first, Sequence(1), "an existing stream still works");
    assert_eq!(node.stream_count(Table::Sender), STREAM_CAPACITY);
    assert_eq!(node.streams.counters().stream_capacity_exceeded.sender_table, 1);
}

#[tokio::test]
async fn a_new_delegatee_continues_the_same_sequence() {
    let node = TestNode::start().await;
    let reserve =
        async |delegatee, class| node.reserve_as(&signer(ALICE, delegatee), class, 1).await.unwrap().first.0;
    let new_delegatee = DELEGATEE + 1;
    assert_eq!(reserve(DELEGATEE, Class::Application).await, 0);
    assert_eq!(reserve(new_delegatee, Class::Application).await, 1);
    assert_eq!(reserve(new_delegatee, Class::Control).await, 0, "another class is another stream");
    let other_node = Did([8; 20]);
    let elsewhere =
        node.streams.reserve(&signer(ALICE, new_delegatee), other_node, Class::Application, NonZeroU64::MIN);
    assert_eq!(elsewhere.await.unwrap().first, Sequence(0), "another destination is another stream");
}

#[tokio::test]
async fn without_an_authoritative_store_everything_is_refused_and_nothing_touches_the_disk() {
    let config = StreamsConfig { storage: Storage::Unavailable, ..fixtures::config(Bugs::NONE) };
    let node = TestNode::start_with(config).await;
    assert_eq!(node.reserve(1).await, Err(ReserveError::Refused(Refusal::StorageUnavailable)));
    let refused = node.admit(transaction_from(ALICE, 0)).await;
    assert_eq!(refused, Err(AdmitError::Refused(Refusal::StorageUnavailable)));
    assert!(node.take_disk_log().is_empty());
    assert_eq!(node.streams.state_digest(), EMPTY_STATE_DIGEST);
}

#[tokio::test]
async fn opening_during_shutdown_fails() {
    let machine = TestMachine::new();
    machine.shutdown();
    let opened = Streams::open(&machine.host(), store_root(), fixtures::config(Bugs::NONE)).await;
    assert!(matches!(opened, Err(OpenError::Unscheduled(_))));
}
