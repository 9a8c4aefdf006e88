//! Tests of retiring spent streams: the timing, limit and order, also across failed batches and crashes.
//!
//! A stream is *spent* once no copy of any of its transactions can be valid. Each admission first *retires*
//! up to 64 spent streams, which removes their windows, records and markers. The wall clock starts at 0, so
//! nothing is spent until a test advances it.
//!
//! `verdict` admits a transaction and returns the id of the result. `verdict_via` also names the introducer,
//! such as a connection's slot, that a new stream is charged to. `unrestorable` lists the bad records.
//!
//! `short_lived(ALICE, 5)` is Alice's transaction with sequence 5. An origin is a number, from which its key
//! is derived. `run_until_idle` lets the engine finish its background work, such as creating markers.

use super::*;
use crate::store::name::{marker_path, record_name, record_path};
use crate::streams::fixtures::{NOW, sign};
use crate::streams::record;
use crate::streams::slots::SlotLimits;
use crate::streams::tables::SWEPT_AT_A_TIME;

const SHORT_MS: u64 = 1_000;
const LONG_MS: u64 = 9_000;
const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// The spent time of a [`short_lived`] transaction: the last instant at which a copy of it can be valid.
const SPENT: WallMs = WallMs(NOW.0 + SHORT_MS + CLOCK_TOLERANCE_MS);

// Further origins besides `ALICE`, which is 1.
const DAVE: u8 = 2;
const ERIN: u8 = 9;
const FRANK: u8 = 90;
const GRACE: u8 = 200;

fn after_spent(ms: u64) -> WallMs {
    SPENT.plus_ms(ms)
}

/// A control transaction that is issued at [`NOW`].
fn with_lifetime(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    sign(&signer_of(origin), receiver().account(), Class::Control, sequence, CONTENT, (NOW, lifetime_ms))
}

fn short_lived(origin: u8, sequence: u64) -> Transaction {
    with_lifetime(origin, sequence, SHORT_MS)
}

/// A transaction that is still valid shortly after [`SPENT`].
fn long_lived(origin: u8, sequence: u64) -> Transaction {
    with_lifetime(origin, sequence, LONG_MS)
}

/// The transaction of [`TestNode::retire_spent_streams`]. It has its own stream and the maximum lifetime.
fn retirement_trigger() -> Transaction {
    let origin = 99;
    let sequence = 1;
    let lifetime_ms = 6_000_000;
    with_lifetime(origin, sequence, lifetime_ms)
}

fn record_of(transaction: &Transaction) -> RecordName {
    record_name(&record::storage_key(Table::Receiver, &stream_of(transaction)))
}

/// Which of a stream's two files exist.
#[derive(Debug, PartialEq)]
struct Files {
    record: bool,
    marker: bool,
}

const BOTH_FILES: Files = Files { record: true, marker: true };
const NO_FILES: Files = Files { record: false, marker: false };

impl TestNode {
    /// Whether the transaction's stream is in the receiver table.
    fn is_retained(&self, transaction: &Transaction) -> bool {
        self.streams.spent_time(&stream_of(transaction)).is_some()
    }

    /// The files of the transaction's stream.
    fn files_of(&self, transaction: &Transaction) -> Files {
        let name = record_of(transaction);
        let exists = |path| self.machine.content(&path).is_some();
        Files {
            record: exists(record_path(&store_root(), name)),
            marker: exists(marker_path(&store_root(), name)),
        }
    }

    /// Triggers retirement by admitting a transaction of another stream, which stays in the table.
    async fn retire_spent_streams(&self) {
        assert!(["first", "replay"].contains(&self.verdict(retirement_trigger()).await));
        run_until_idle().await;
    }
}

#[tokio::test]
async fn a_stream_is_retired_after_its_spent_instant_and_not_at_it() {
    let mut node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    node.set_wall_clock(SPENT);
    assert_eq!(
        node.verdict(short_lived(ALICE, 5)).await,
        "replay",
        "a copy can still be valid, so the window is kept"
    );
    node.retire_spent_streams().await;
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), BOTH_FILES);
    node.set_wall_clock(after_spent(1));
    node.retire_spent_streams().await;
    assert!(!node.is_retained(&short_lived(ALICE, 5)));
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), NO_FILES);
    // Alice's stream is retired, and only the trigger's stream remains.
    assert_eq!((node.streams.counters().retired, node.stream_count(Table::Receiver)), (1, 1));
    node.restart().await;
    assert!(!node.is_retained(&short_lived(ALICE, 5)), "the retirement is durable");
    assert!(node.streams.unrestorable().is_empty());
}

#[tokio::test]
async fn a_stream_stays_for_its_longest_lived_transaction() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(with_lifetime(ALICE, 1, SHORT_MS + 500)).await, "first");
    assert_eq!(node.verdict(short_lived(ALICE, 2)).await, "advance");
    node.set_wall_clock(after_spent(500));
    node.retire_spent_streams().await;
    assert!(node.is_retained(&short_lived(ALICE, 1)));
    node.set_wall_clock(after_spent(501));
    node.retire_spent_streams().await;
    assert!(!node.is_retained(&short_lived(ALICE, 1)));
}

#[tokio::test]
async fn a_transaction_that_is_spent_at_admission_is_refused() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    let replayed = short_lived(ALICE, 5);
    let of_new_stream = short_lived(DAVE, 5);
    node.set_wall_clock(after_spent(1));
    let spent = AdmitError::Spent {
        stream: stream_of(&replayed),
        sequence: Sequence(5),
        spent: SPENT,
        now: after_spent(1),
    };
    assert_eq!(node.admit(replayed).await, Err(spent), "it was verified before its stream was retired");
    assert_eq!(node.verdict(of_new_stream).await, "spent", "a new stream is refused too");
    assert_eq!(node.stream_count(Table::Receiver), 0);
    // Both transactions were refused as spent, and Alice's stream was retired.
    assert_eq!((node.streams.counters().spent, node.streams.counters().retired), (2, 1));
}

#[tokio::test]
async fn a_new_transaction_restarts_a_spent_stream() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    node.set_wall_clock(after_spent(1));
    assert_eq!(node.verdict(long_lived(ALICE, 4)).await, "first", "not late, because the old window is gone");
    assert_eq!(node.verdict(long_lived(ALICE, 5)).await, "advance");
    run_until_idle().await;
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), BOTH_FILES);
    assert_eq!(node.streams.counters().retired, 1);
}

#[tokio::test]
async fn a_sender_stream_is_never_retired() {
    let node = TestNode::start().await;
    assert_eq!(node.reserve_range(1).await, 0..=0);
    // Even a refused admission retires spent streams, and at this time it would retire any receiver stream.
    node.set_wall_clock(WallMs(u64::MAX - 1));
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "spent");
    assert_eq!(node.reserve_range(1).await, 1..=1);
    assert_eq!(node.stream_count(Table::Sender), 1);
}

#[tokio::test]
async fn an_admission_retires_at_most_64_streams_starting_with_those_of_its_introducer() {
    let node = TestNode::start().await;
    for origin in 0..70 {
        assert_eq!(node.verdict_via(slot(1), short_lived(origin, 1)).await, "first");
    }
    // Slot 2's ten streams are spent later than slot 1's 70, so spent time alone would retire them last.
    for origin in 70..80 {
        assert_eq!(node.verdict_via(slot(2), with_lifetime(origin, 1, SHORT_MS + 10)).await, "first");
    }
    assert_eq!(SWEPT_AT_A_TIME, 64, "the limit on retirements per admission");
    node.set_wall_clock(after_spent(11));
    // Discard the events so far, so that `events` below holds only those of Frank's admission.
    node.take_events();
    assert_eq!(node.verdict_via(slot(2), long_lived(FRANK, 1)).await, "first");
    assert_eq!(node.streams_charged_to(slot(2)), 1, "slot 2 loses its ten streams and gains Frank's");
    assert_eq!(node.streams_charged_to(slot(1)), 70 - 54, "the other 54 are the earliest spent");
    let events = node.take_events();
    let retired = events.iter().filter(|event| matches!(event, EngineEvent::Retired { .. })).count();
    assert_eq!(retired, 64);
    let first_of_slot_2 = record_of(&short_lived(70, 1));
    let retires_origin_70 = |event: &EngineEvent| match event {
        EngineEvent::Retired { record, .. } => *record == first_of_slot_2,
        _ => false,
    };
    assert!(events.iter().take(10).any(retires_origin_70), "slot 2 comes first: {events:?}");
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
    assert_eq!(node.streams_charged_to(slot(1)), 70 - 63 + 1, "charged to its new introducer");
}

#[tokio::test]
async fn a_refused_introducer_is_admitted_again_once_its_streams_are_spent() {
    let slots = SlotLimits { slots: 2, floor: 2, pool: 1, inbox: 2, self_share: 2 };
    let node = TestNode::start_with(StreamsConfig { slots, ..fixtures::config(Bugs::NONE) }).await;
    // `share` is how many streams the introducer may have. For a slot, it is its floor plus the whole pool.
    for (introducer, share) in [(slot(0), 3), (Introducer::Inbox, 2), (Introducer::Own, 2)] {
        node.set_wall_clock(WallMs(0));
        for origin in 1..=share {
            assert_eq!(node.verdict_via(introducer, short_lived(origin, 1)).await, "first", "{introducer}");
        }
        for now in [WallMs(0), SPENT] {
            node.set_wall_clock(now);
            let refused = node.admit_via(introducer, long_lived(ERIN, 1)).await;
            assert_eq!(outcome_id(refused), "stream-capacity-exceeded", "{introducer}");
        }
        node.set_wall_clock(after_spent(1));
        assert_eq!(node.verdict_via(introducer, long_lived(ERIN, 1)).await, "first", "{introducer}");
        assert_eq!(node.streams_charged_to(introducer), 1);
        // Empty the table for the next introducer: everything is spent, including this transaction.
        node.set_wall_clock(after_spent(60_000));
        assert_eq!(node.verdict_via(introducer, long_lived(ERIN, 2)).await, "spent");
        assert_eq!(node.stream_count(Table::Receiver), 0);
    }
}

#[tokio::test]
async fn a_failed_batch_restores_what_it_retired() {
    for operation in ["create", "write", "flush", "remove", "rename", "flush directory"] {
        let mut node = TestNode::start().await;
        // These three streams will be spent. Each is charged to a slot of its own.
        let origins = [ALICE, DAVE, 3];
        for origin in origins {
            assert_eq!(node.verdict_via(slot(origin.into()), short_lived(origin, 5)).await, "first");
        }
        run_until_idle().await;
        let digest = node.streams.state_digest();
        let charges = node.streams.charges();
        node.set_wall_clock(after_spent(1));
        node.fail_next_disk_operation(operation);
        // Erin's admission retires the three streams and starts a new one. Alice's starts her retired stream
        // again, and Dave's is refused as spent. All three results depend on the batch that fails.
        let waiting = [long_lived(ERIN, 1), long_lived(ALICE, 4), short_lived(DAVE, 5)]
            .map(|transaction| node.admit(transaction));
        for admitting in waiting {
            assert_eq!(
                outcome_id(admitting.await),
                "persistence",
                "{operation}: a refusal as spent also depends on the batch"
            );
        }
        assert_eq!(node.streams.state_digest(), digest, "{operation}");
        assert_eq!(node.streams.charges(), charges, "{operation}");
        assert_eq!(node.streams.counters().retired, 0, "{operation}");
        // Set the clock back, to check that the restored streams are intact.
        node.set_wall_clock(WallMs(0));
        assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "replay", "{operation}");
        assert_eq!(node.verdict(short_lived(ALICE, 6)).await, "advance", "{operation}");
        run_until_idle().await;
        for origin in origins {
            assert_eq!(node.files_of(&short_lived(origin, 5)), BOTH_FILES, "{operation}");
        }
        node.restart().await;
        assert!(node.streams.unrestorable().is_empty(), "{operation}");
        assert_eq!(node.streams.charges(), charges, "{operation}");
        node.set_wall_clock(after_spent(1));
        node.retire_spent_streams().await;
        // The three restored streams can still be retired. Only the trigger's stream remains.
        assert_eq!(
            (node.stream_count(Table::Receiver), node.streams.counters().retired),
            (1, 3),
            "{operation}"
        );
    }
}

#[tokio::test]
async fn retirement_removes_the_marker_then_flushes_then_removes_the_record() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    run_until_idle().await;
    node.set_wall_clock(after_spent(1));
    node.take_disk_log();
    node.retire_spent_streams().await;
    let name = record_of(&short_lived(ALICE, 5)).to_string();
    let log = node.take_disk_log();
    let position = |operation: &str, path_ending: &str| {
        let is_match = |line: &String| line.starts_with(operation) && line.ends_with(path_ending);
        log.iter().position(is_match).unwrap_or_else(|| panic!("{operation} {path_ending}: {log:?}"))
    };
    // A marker without its record would look like a lost record after a power failure.
    let marker_name = format!("{name}.p");
    let remove_marker = position("remove", &marker_name);
    let store_directory = "transaction-replay";
    let flush = position("flush directory", store_directory);
    let remove_record = position("remove", &name);
    assert!(remove_marker < flush && flush < remove_record, "{log:?}");
}

/// Starts a node with two spent streams, which its next admission will retire.
async fn about_to_retire() -> TestNode {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    assert_eq!(node.verdict(short_lived(DAVE, 5)).await, "first");
    run_until_idle().await;
    node.set_wall_clock(after_spent(1));
    node
}

#[tokio::test]
async fn a_crash_at_any_point_of_a_retirement_causes_no_bad_record_or_duplicate() {
    // Count the disk operations of a run without a crash.
    let operation_count = {
        let node = about_to_retire().await;
        node.take_disk_log();
        node.retire_spent_streams().await;
        u32::try_from(node.take_disk_log().len()).unwrap()
    };
    assert!(operation_count >= 10, "it writes one record and removes two, each with its marker");
    // The last crash point is after the final operation.
    for crash_point in 1..=operation_count + 1 {
        let mut node = about_to_retire().await;
        // The disk stops after this many operations, and the restart then crashes the node.
        node.machine.hang_after(crash_point);
        let admitting = node.admit(retirement_trigger());
        run_until_idle().await;
        let result_before_crash = admitting.now_or_never().map(outcome_id);
        node.restart().await;
        assert!(
            node.streams.unrestorable().is_empty(),
            "crash point {crash_point}: {:?}",
            node.streams.unrestorable()
        );
        let after_restart = node.verdict(retirement_trigger()).await;
        // If the trigger was admitted before the crash, it must not be admitted again.
        assert!(result_before_crash.is_none() || after_restart == "replay", "crash point {crash_point}");
        for origin in [ALICE, DAVE] {
            assert_eq!(node.verdict(short_lived(origin, 5)).await, "spent", "crash point {crash_point}");
            assert!(
                !node.is_retained(&short_lived(origin, 5)),
                "crash point {crash_point}: retired before or after the crash"
            );
        }
        run_until_idle().await;
        node.restart().await;
        // Only the trigger's stream remains.
        assert_eq!(node.stream_count(Table::Receiver), 1, "crash point {crash_point}");
        assert!(node.streams.unrestorable().is_empty(), "crash point {crash_point}");
    }
}

#[tokio::test]
async fn after_a_restart_only_spent_streams_are_retired() {
    let mut node = TestNode::start().await;
    assert_eq!(node.verdict_via(slot(7), short_lived(ALICE, 5)).await, "first");
    assert_eq!(node.verdict_via(Introducer::Inbox, long_lived(DAVE, 5)).await, "first");
    node.restart().await;
    assert_eq!((node.streams_charged_to(slot(7)), node.streams_charged_to(Introducer::Inbox)), (1, 1));
    node.set_wall_clock(after_spent(1));
    // This admission retires Alice's short-lived stream, and shows that Dave's window is still there.
    assert_eq!(node.verdict(long_lived(DAVE, 5)).await, "replay");
    assert_eq!((node.streams_charged_to(slot(7)), node.streams_charged_to(Introducer::Inbox)), (0, 1));
}

#[tokio::test]
async fn a_refusal_waits_for_the_batch_that_removes_what_it_retired() {
    let node = about_to_retire().await;
    node.block_commits();
    let mut refused = node.admit(short_lived(ALICE, 5));
    run_until_idle().await;
    assert!((&mut refused).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!(outcome_id(refused.await), "spent");
}

#[cfg(feature = "bugs")]
mod injected_bugs {
    use super::*;

    /// Whether a node with `bug` keeps a short-lived stream when it retires streams at `now`.
    async fn retained_at(bug: Bug, now: WallMs) -> bool {
        let node = TestNode::start_with(fixtures::config(Bugs::NONE.with(bug))).await;
        assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
        node.set_wall_clock(now);
        node.retire_spent_streams().await;
        node.is_retained(&short_lived(ALICE, 5))
    }

    #[tokio::test]
    async fn streams_that_are_never_retired_stay() {
        assert!(retained_at(Bug::NeverRetired, after_spent(1_000_000)).await);
    }

    #[tokio::test]
    async fn streams_that_are_retired_too_early_go_when_their_transactions_expire() {
        // The bug retires a stream at its expiry, without waiting for the clock tolerance.
        assert!(retained_at(Bug::RetiredTooEarly, NOW.plus_ms(SHORT_MS)).await);
        assert!(!retained_at(Bug::RetiredTooEarly, NOW.plus_ms(SHORT_MS + 1)).await);
    }
}
