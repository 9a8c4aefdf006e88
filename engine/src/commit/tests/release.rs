//! Successful batches: the release of results, their order, the limit of two pending batches, and
//! cancellation.

use super::*;

#[tokio::test]
async fn no_result_is_returned_before_its_batch_is_durable() {
    let node = Node::begin().await;
    node.machine.hold("flush directory");
    let mut ticket = node.set(1, 10);
    settle().await;
    assert_eq!(node.on_disk(1), Some((10, BatchNumber(1))), "renamed, and not yet durable");
    assert!(pending(&mut ticket));
    node.machine.release_held();
    assert_eq!(ticket.await, Ok(BatchNumber(1)));
    let seen = node.machine.take_seen();
    let at = |seen_event: &Seen| seen.iter().position(|one| one == seen_event).expect("reported");
    let released = at(&Seen::Released(TransitionNumber(0), vec![(name(1), BatchNumber(1))]));
    assert!(
        at(&Seen::Closed(BatchNumber(1), vec![(name(1), Some(8))], 1)) < at(&Seen::Durable(BatchNumber(1)))
    );
    assert!(at(&Seen::Step(Step::DirectoryFlushed, BatchNumber(1))) < at(&Seen::Durable(BatchNumber(1))));
    assert!(at(&Seen::Durable(BatchNumber(1))) < at(&Seen::Step(Step::BeforeRelease, BatchNumber(1))));
    assert!(at(&Seen::Step(Step::BeforeRelease, BatchNumber(1))) < released);
}

#[tokio::test]
async fn a_read_only_result_waits_for_the_latest_pending_batch() {
    let node = Node::begin().await;
    assert_eq!(node.read_key(1).now_or_never(), Some(Ok(None)), "nothing is pending");
    node.machine.hold("flush directory");
    let _first = node.set(1, 10);
    settle().await;
    let mut on_flight = node.read_key(1);
    let _second = node.set(2, 20);
    let mut on_gathering = node.read_key(1);
    settle().await;
    assert!(pending(&mut on_flight) && pending(&mut on_gathering));
    node.machine.take_seen();
    node.machine.release_held();
    assert_eq!(on_flight.await, Ok(Some(10)));
    assert_eq!(on_gathering.await, Ok(Some(10)));
    let seen = node.machine.take_seen();
    let at = |wanted: &Seen| seen.iter().position(|one| one == wanted).expect("reported");
    let depends = vec![(name(1), BatchNumber(1))];
    assert!(at(&Seen::Durable(BatchNumber(1))) < at(&Seen::Released(TransitionNumber(2), depends.clone())));
    assert!(at(&Seen::Durable(BatchNumber(2))) < at(&Seen::Released(TransitionNumber(4), depends)));
    assert_eq!(node.read_key(1).now_or_never(), Some(Ok(Some(10))), "nothing is pending any more");
}

#[tokio::test]
async fn a_batch_writes_each_record_once_with_its_last_value() {
    let node = Node::begin().await;
    let tickets = [node.set(1, 10), node.set(1, 11), node.set(1, 12)];
    for ticket in tickets {
        assert_eq!(ticket.await, Ok(BatchNumber(1)));
    }
    assert_eq!(node.on_disk(1), Some((12, BatchNumber(1))));
    let seen = node.machine.take_seen();
    assert!(seen.contains(&Seen::Closed(BatchNumber(1), vec![(name(1), Some(8))], 3)), "{seen:?}");
    assert_eq!(seen.iter().filter(|one| matches!(one, Seen::Step(Step::Gathering, _))).count(), 3);
}

#[tokio::test]
async fn at_most_one_batch_is_written_and_one_gathers() {
    let node = Node::begin().await;
    node.machine.hold("flush directory");
    let first = node.set(1, 10);
    settle().await;
    let others: Vec<_> = (2..=100).map(|key| node.set(key, 20)).collect();
    settle().await;
    assert_eq!(node.on_disk(2), None, "the second batch is not begun");
    node.machine.release_held();
    assert_eq!(first.await, Ok(BatchNumber(1)));
    for other in others {
        assert_eq!(other.await, Ok(BatchNumber(2)));
    }
    let seen = node.machine.take_seen();
    let batches: Vec<_> =
        seen.iter().filter(|one| matches!(one, Seen::Closed(..) | Seen::Durable(_))).collect();
    assert!(
        matches!(
            batches[..],
            [
                Seen::Closed(BatchNumber(1), ..),
                Seen::Durable(BatchNumber(1)),
                Seen::Closed(BatchNumber(2), _, 99),
                Seen::Durable(BatchNumber(2))
            ]
        ),
        "{batches:?}"
    );
}

#[tokio::test]
async fn results_of_a_batch_are_returned_in_lock_order() {
    let node = Node::begin().await;
    let order = Arc::new(Mutex::new(Vec::new()));
    for key in 0..20u64 {
        let (ticket, order) = (node.set(1, key), Arc::clone(&order));
        tokio::spawn(async move {
            ticket.await.expect("durable");
            order.lock().expect("not poisoned").push(key);
        });
    }
    settle().await;
    assert_eq!(*order.lock().expect("not poisoned"), (0..20).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_cancelled_caller_abandons_only_the_wait() {
    let node = Node::begin().await;
    node.machine.hold("flush directory");
    let gone = node.set(1, 10);
    settle().await;
    let (also_gone, stays) = (node.set(1, 11), node.set(2, 20));
    drop(gone);
    drop(also_gone);
    node.machine.release_held();
    stays.await.expect("durable");
    assert_eq!(node.on_disk(1), Some((11, BatchNumber(2))));
    let seen = node.machine.take_seen();
    let gone: Vec<_> = seen.iter().filter(|one| matches!(one, Seen::CallerGone(_))).collect();
    assert_eq!(gone, [&Seen::CallerGone(TransitionNumber(0)), &Seen::CallerGone(TransitionNumber(1))]);
}

#[tokio::test]
async fn a_completed_ticket_is_not_reported_as_cancelled() {
    let node = Node::begin().await;
    node.set(1, 10).await.expect("durable");
    let seen = node.machine.take_seen();
    assert!(!seen.iter().any(|one| matches!(one, Seen::CallerGone(_))), "{seen:?}");
}

#[tokio::test]
async fn batch_numbers_increase_across_restarts() {
    let machine = TestMachine::new();
    for number in 1..=5 {
        let node = Node::of(&machine, Bugs::NONE).await;
        assert_eq!(node.set(number as u8 % 2, number).await, Ok(BatchNumber(number)));
        settle().await;
        machine.crash();
        settle().await;
    }
}

#[tokio::test]
async fn a_removed_record_is_deleted_and_can_be_recreated() {
    let node = Node::begin().await;
    node.set(1, 10).await.expect("durable");
    node.machine.take_seen();
    node.remove(1).await.expect("durable");
    let seen = node.machine.take_seen();
    assert_eq!(seen.last(), Some(&Seen::Released(TransitionNumber(1), vec![])), "no record to depend on");
    settle().await;
    assert_eq!(node.machine.names(&root()), Vec::<String>::new());
    node.set(1, 11).await.expect("durable");
    settle().await;
    assert_eq!(node.machine.names(&root()).len(), 2, "the record and its marker");
    let (set, removed) = (node.set(2, 20), node.remove(2));
    set.await.expect("durable");
    removed.await.expect("durable");
    settle().await;
    assert_eq!(node.on_disk(2), None, "never written");
}
