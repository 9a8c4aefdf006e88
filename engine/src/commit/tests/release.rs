//! Successful batches: the release of results, their order, the limit of two pending batches, and
//! cancellation.

use super::*;

/// The position of `wanted` among the reported events.
fn index_of(events: &[RecordedCommitEvent], wanted: &RecordedCommitEvent) -> usize {
    events.iter().position(|event| event == wanted).expect("the event was reported")
}

#[tokio::test]
async fn no_result_is_returned_before_its_batch_is_durable() {
    let node = Node::start().await;
    node.block_directory_flush();
    let mut ticket = node.set(KEY_A, 10);
    run_until_idle().await;
    assert_eq!(node.on_disk(KEY_A), Some((10, BatchNumber(1))), "renamed, and not yet durable");
    assert!(is_pending(&mut ticket));
    node.machine.unblock();
    assert_eq!(ticket.await, Ok(BatchNumber(1)));

    // The order of the events must show that the result was released only after the flush. A batch is
    // closed when it stops gathering.
    let events = node.machine.take_commit_events();
    let batch = BatchNumber(1);
    let transition_count = 1;
    // Each record that the batch writes, with the length of its value.
    let records = vec![(name_of_key(KEY_A), Some(VALUE_BYTES))];
    // Each record that the result depends on, with the batch that wrote it.
    let dependencies = vec![(name_of_key(KEY_A), batch)];
    let closed = index_of(&events, &RecordedCommitEvent::Closed { batch, records, transition_count });
    let directory_flushed =
        index_of(&events, &RecordedCommitEvent::Step { step: Step::DirectoryFlushed, batch });
    let durable = index_of(&events, &RecordedCommitEvent::Durable { batch });
    let before_release = index_of(&events, &RecordedCommitEvent::Step { step: Step::BeforeRelease, batch });
    let released =
        index_of(&events, &RecordedCommitEvent::Released { transition: TransitionNumber(0), dependencies });
    assert!(closed < durable);
    assert!(directory_flushed < durable);
    assert!(durable < before_release);
    assert!(before_release < released);
}

#[tokio::test]
async fn a_read_only_result_waits_for_the_latest_pending_batch() {
    let node = Node::start().await;
    assert_eq!(node.read_key(KEY_A).now_or_never(), Some(Ok(None)), "nothing is pending");
    node.block_directory_flush();
    let _first = node.set(KEY_A, 10);
    run_until_idle().await;

    // One read runs while only batch 1 is pending, and another once batch 2 is gathering too. The second read
    // waits for batch 2, although its key was written by batch 1.
    let mut read_behind_first = node.read_key(KEY_A);
    let _second = node.set(KEY_B, 20);
    let mut read_behind_second = node.read_key(KEY_A);
    // The transitions so far are: read (0), set (1), read (2), set (3) and read (4).
    let transition_behind_first = TransitionNumber(2);
    let transition_behind_second = TransitionNumber(4);
    run_until_idle().await;
    assert!(is_pending(&mut read_behind_first) && is_pending(&mut read_behind_second));
    // Discard the events so far.
    node.machine.take_commit_events();
    node.machine.unblock();
    assert_eq!(read_behind_first.await, Ok(Some(10)));
    assert_eq!(read_behind_second.await, Ok(Some(10)));
    let events = node.machine.take_commit_events();
    let durable_at = |batch| index_of(&events, &RecordedCommitEvent::Durable { batch });
    let read_released_at = |transition| {
        let dependencies = vec![(name_of_key(KEY_A), BatchNumber(1))];
        index_of(&events, &RecordedCommitEvent::Released { transition, dependencies })
    };
    assert!(durable_at(BatchNumber(1)) < read_released_at(transition_behind_first));
    assert!(durable_at(BatchNumber(2)) < read_released_at(transition_behind_second));
    assert_eq!(node.read_key(KEY_A).now_or_never(), Some(Ok(Some(10))), "nothing is pending any more");
}

#[tokio::test]
async fn a_batch_writes_each_record_once_with_its_last_value() {
    let node = Node::start().await;
    let tickets = [node.set(KEY_A, 10), node.set(KEY_A, 11), node.set(KEY_A, 12)];
    for ticket in tickets {
        assert_eq!(ticket.await, Ok(BatchNumber(1)));
    }
    assert_eq!(node.on_disk(KEY_A), Some((12, BatchNumber(1))));
    let events = node.machine.take_commit_events();
    let records = vec![(name_of_key(KEY_A), Some(VALUE_BYTES))];
    let transition_count = 3;
    assert!(
        events.contains(&RecordedCommitEvent::Closed { batch: BatchNumber(1), records, transition_count }),
        "{events:?}"
    );
    let joins = events
        .iter()
        .filter(|event| matches!(event, RecordedCommitEvent::Step { step: Step::Gathering, .. }));
    assert_eq!(joins.count(), 3, "each transition reports that it has joined the batch");
}

#[tokio::test]
async fn at_most_one_batch_is_written_and_one_gathers() {
    let node = Node::start().await;
    node.block_directory_flush();
    let first = node.set(KEY_A, 10);
    run_until_idle().await;
    // All 99 transitions that arrive while batch 1 is in flight join batch 2.
    let others: Vec<_> = (KEY_B..KEY_B + 99).map(|key| node.set(key, 20)).collect();
    run_until_idle().await;
    assert_eq!(node.on_disk(KEY_B), None, "the second batch is not begun");
    node.machine.unblock();
    assert_eq!(first.await, Ok(BatchNumber(1)));
    for other in others {
        assert_eq!(other.await, Ok(BatchNumber(2)));
    }
    let events = node.machine.take_commit_events();
    let batches: Vec<_> = events
        .iter()
        .filter(|event| {
            matches!(event, RecordedCommitEvent::Closed { .. } | RecordedCommitEvent::Durable { .. })
        })
        .collect();
    assert!(
        matches!(
            batches[..],
            [
                RecordedCommitEvent::Closed { batch: BatchNumber(1), .. },
                RecordedCommitEvent::Durable { batch: BatchNumber(1) },
                RecordedCommitEvent::Closed { batch: BatchNumber(2), transition_count: 99, .. },
                RecordedCommitEvent::Durable { batch: BatchNumber(2) }
            ]
        ),
        "{batches:?}"
    );
}

#[tokio::test]
async fn results_of_a_batch_are_returned_in_the_order_of_their_transitions() {
    let node = Node::start().await;
    let order = Arc::new(Mutex::new(Vec::new()));
    for value in 0..20u64 {
        let ticket = node.set(KEY_A, value);
        let order = Arc::clone(&order);
        tokio::spawn(async move {
            ticket.await.expect("durable");
            order.lock().expect("not poisoned").push(value);
        });
    }
    run_until_idle().await;
    assert_eq!(*order.lock().expect("not poisoned"), (0..20).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_cancelled_caller_abandons_only_the_wait() {
    let node = Node::start().await;
    node.block_directory_flush();
    let cancelled_in_flight = node.set(KEY_A, 10);
    run_until_idle().await;
    let cancelled_gathering = node.set(KEY_A, 11);
    let awaited = node.set(KEY_B, 20);
    drop(cancelled_in_flight);
    drop(cancelled_gathering);
    node.machine.unblock();
    awaited.await.expect("durable");
    assert_eq!(node.on_disk(KEY_A), Some((11, BatchNumber(2))));
    let events = node.machine.take_commit_events();
    let cancellations: Vec<_> =
        events.iter().filter(|event| matches!(event, RecordedCommitEvent::CallerGone { .. })).collect();
    assert_eq!(
        cancellations,
        [
            &RecordedCommitEvent::CallerGone { transition: TransitionNumber(0) },
            &RecordedCommitEvent::CallerGone { transition: TransitionNumber(1) }
        ]
    );
}

#[tokio::test]
async fn a_completed_ticket_is_not_reported_as_cancelled() {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.expect("durable");
    let events = node.machine.take_commit_events();
    assert!(
        !events.iter().any(|event| matches!(event, RecordedCommitEvent::CallerGone { .. })),
        "{events:?}"
    );
}

#[tokio::test]
async fn batch_numbers_increase_across_restarts() {
    let machine = TestMachine::new();
    for number in 1..=5 {
        let node = Node::boot(&machine, Bugs::NONE).await;
        // The keys alternate, so the highest batch number is not always stored in the same record.
        let alternating_key = number as u8 % 2;
        assert_eq!(node.set(alternating_key, number).await, Ok(BatchNumber(number)));
        run_until_idle().await;
        machine.crash();
        run_until_idle().await;
    }
}

#[tokio::test]
async fn a_removed_record_is_deleted_and_can_be_recreated() {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.expect("durable");
    node.machine.take_commit_events();
    node.remove(KEY_A).await.expect("durable");
    let events = node.machine.take_commit_events();
    assert_eq!(
        events.last(),
        Some(&RecordedCommitEvent::Released { transition: TransitionNumber(1), dependencies: vec![] }),
        "no record to depend on"
    );
    run_until_idle().await;
    assert_eq!(node.machine.file_names(&root()).len(), 1, "only the note");
    node.set(KEY_A, 11).await.expect("durable");
    run_until_idle().await;
    // The store keeps a marker file beside each record, to detect the record's loss.
    assert_eq!(node.machine.file_names(&root()).len(), 3, "the record, its marker and the note");
}

#[tokio::test]
async fn a_record_that_is_set_and_removed_in_one_batch_never_reaches_the_disk() {
    let node = Node::start().await;
    node.set(KEY_A, 11).await.expect("durable");
    let set = node.set(KEY_B, 20);
    let removed = node.remove(KEY_B);
    set.await.expect("durable");
    removed.await.expect("durable");
    run_until_idle().await;
    assert_eq!(node.on_disk(KEY_B), None, "never written");
}
