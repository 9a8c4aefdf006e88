//! Injected bugs in the state with which a guard starts: its floors and its own counter.

use super::*;

#[tokio::test]
async fn restart_gap_refuses_new_messages_and_grows_with_each_restart() {
    let scenario = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 10).await;
        for _ in 0..3 {
            restart_when_idle(&mut node).await;
        }
        // With the bug, each restart has raised the floor by 1,000, from 10 to 3,010.
        (node.receive(ALICE, 11).await, node.receive(ALICE, 3_010).await, node.receive(ALICE, 3_011).await)
    };
    assert_symptom(
        Bug::RestartGap,
        scenario,
        Expected { with_bug: ("floor", "floor", "accept"), without_bug: ("accept", "accept", "accept") },
    )
    .await;
}

#[tokio::test]
async fn a_counter_in_memory_reuses_sequences_after_a_restart() {
    let first_issued_after_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.issue(5).await;
        node.restart().await;
        node.issue(1).await.0
    };
    assert_symptom(
        Bug::CounterInMemory,
        first_issued_after_restart,
        Expected { with_bug: 1, without_bug: 1_001 },
    )
    .await;
}

#[tokio::test]
async fn first_sequence_zero_starts_the_counter_too_low() {
    let first_issued = async |bugs| start(bugs).await.issue(1).await.0;
    assert_symptom(Bug::FirstSequenceZero, first_issued, Expected { with_bug: 0, without_bug: 1 }).await;
}

/// The bug adds a barrier: after a restart, it refuses messages with a timestamp before the restart. But
/// comparing two nodes' clocks cannot distinguish an old message from a new one.
#[tokio::test]
async fn a_wall_clock_barrier_refuses_a_peer_with_a_slow_clock() {
    let slow_by_a_second = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        node.restart().await;
        let stamped = WallMs(START_MS - 1_000);
        verdict(&node.guard.judge(Message { stamped, ..node.message(ALICE, 6) }).await)
    };
    assert_symptom(
        Bug::WallClockBarrier,
        slow_by_a_second,
        Expected { with_bug: "floor", without_bug: "accept" },
    )
    .await;
}

#[tokio::test]
async fn a_wall_clock_barrier_lets_a_peer_with_a_fast_clock_replay() {
    // The second bug loses the record at each restart, so only the barrier could refuse the replay.
    let both_bugs = Bugs::NONE.with(Bug::WallClockBarrier).with(Bug::AcceptedFromBuffer);
    let mut node = start(both_bugs).await;
    // The timestamp is as far ahead as the guard allows, so it is later than each restart.
    let from_fast_clock = future_dated(&node, 5);
    for _ in 0..2 {
        assert_eq!(verdict(&node.guard.judge(from_fast_clock).await), "accept");
        node.restart().await;
    }
}

/// With the bug, the guard opens although it cannot list its store, and so starts without Alice's floor.
#[tokio::test]
async fn a_skipped_listing_error_admits_replays() {
    let scenario = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        node.machine.crash();
        node.machine.fail("list", STORE_DIRECTORY, DiskErrorKind::Io);
        match Guard::open(&node.machine.host(), store_root(), node.config).await {
            Ok(guard) => node.guard = guard,
            Err(_) => return "not open",
        }
        node.receive(ALICE, 5).await
    };
    assert_symptom(
        Bug::ListingErrorSkipped,
        scenario,
        Expected { with_bug: "accept", without_bug: "not open" },
    )
    .await;
}
