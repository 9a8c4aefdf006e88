//! Tests that each injected bug of the guard shows its symptom, and that the correct engine does not.
//!
//! `node.receive(peer, sequence)` judges a fresh message. It returns "accept", "late" (accepted out of order)
//! or the id of the refusal. `node.restart()` crashes the process and reopens the guard on the same disk.
//! `node.issue(count)` returns the first and last sequence issued. A lease covers 1,000 sequences.
//! `HORIZON_MS` is the longest time for which a message stays fresh, and a quarantine lasts 1 ms longer.
//! `config.semantics` is the record version that a boot writes and expects; `SEMANTICS` is the current one.
//!
//! `node.receive_declaring_durable` is like `receive`, but the connection declares a durable counter. If the
//! node asks for the kind of counter, a peer's first such message starts a *migration*, which quarantines the
//! peer. `verdict` converts the result of a direct call to the guard to the same strings.

use super::*;
use crate::guard::window::Window;
use std::fmt::Debug;

/// A stored regime that no release writes.
const UNKNOWN_REGIME: u8 = 3;

/// The results that a scenario must have.
struct Expected<T> {
    with_bug: T,
    without_bug: T,
}

/// Runs `scenario` with and without `bug`, and checks both results.
async fn assert_symptom<T: PartialEq + Debug>(
    bug: Bug,
    scenario: impl AsyncFn(Bugs) -> T,
    expected: Expected<T>,
) {
    assert_eq!(scenario(Bugs::NONE.with(bug)).await, expected.with_bug, "{}", bug.id());
    assert_eq!(scenario(Bugs::NONE).await, expected.without_bug, "without {}", bug.id());
}

async fn start(bugs: Bugs) -> Node {
    Node::start_with(config(bugs)).await
}

/// A node that asks each connection for its kind of counter, which enables the regime checks.
async fn start_asking_for_counter(bugs: Bugs) -> Node {
    Node { asks_for_counter: true, ..start(bugs).await }
}

/// A message timestamped at the maximum skew, so that it is still fresh at the end of the horizon.
fn future_dated(node: &Node, sequence: u64) -> Message {
    Message { stamped: WallMs(node.now_ms + MAX_SKEW_MS), ..node.message(ALICE, sequence) }
}

/// Lets pending writes finish before the restart.
async fn restart_when_idle(node: &mut Node) {
    run_until_idle().await;
    node.restart().await;
}

#[tokio::test]
async fn restart_gap_refuses_new_messages_and_grows_with_each_restart() {
    let scenario = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 10).await;
        for _ in 0..3 {
            restart_when_idle(&mut node).await;
        }
        // With the bug, three restarts have raised the floor from 10 to 3,010.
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
async fn buffered_writes_are_lost_in_a_restart() {
    let replay_after_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        node.restart().await;
        node.receive(ALICE, 5).await
    };
    assert_symptom(
        Bug::AcceptedFromBuffer,
        replay_after_restart,
        Expected { with_bug: "accept", without_bug: "floor" },
    )
    .await;
    let first_issued_after_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.issue(1).await;
        node.restart().await;
        node.issue(1).await.0
    };
    assert_symptom(
        Bug::IssuedFromBuffer,
        first_issued_after_restart,
        Expected { with_bug: 1, without_bug: 1_001 },
    )
    .await;
}

#[tokio::test]
async fn failed_writes_are_accepted_or_remembered() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        node.fail_next_flush();
        let first_copy = node.receive(ALICE, 5).await;
        // Only one flush fails, so the retry can be stored.
        let retry = node.receive(ALICE, 5).await;
        (first_copy, retry)
    };
    let correct = ("not-durable", "accept");
    assert_symptom(
        Bug::FailedWriteAccepted,
        scenario,
        Expected { with_bug: ("accept", "replay"), without_bug: correct },
    )
    .await;
    assert_symptom(
        Bug::FailedWriteRemembered,
        scenario,
        Expected { with_bug: ("not-durable", "replay"), without_bug: correct },
    )
    .await;
}

#[tokio::test]
async fn scoring_bugs_ban_innocent_peers() {
    let standing_after_failed_flush = async |bugs| {
        let node = start(bugs).await;
        node.fail_next_flush();
        node.receive(ALICE, 5).await;
        node.guard.standing(&ALICE)
    };
    assert_symptom(
        Bug::LocalFaultScored,
        standing_after_failed_flush,
        Expected { with_bug: Standing::Banned, without_bug: Standing::Good },
    )
    .await;
    let standing_after_late_message = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 11).await;
        node.restart().await;
        // The floor is now 11, so this is refused although it may be an honest, reordered message.
        node.receive(ALICE, 10).await;
        node.guard.standing(&ALICE)
    };
    assert_symptom(
        Bug::UncertainReplayScored,
        standing_after_late_message,
        Expected { with_bug: Standing::Banned, without_bug: Standing::Good },
    )
    .await;
    let standing_after_stale_messages = async |bugs| {
        let node = start(bugs).await;
        // The bug scores each as an invalid signature, and four of those cause a ban.
        for sequence in 1..=4 {
            let stamped = WallMs(START_MS - MAX_AGE_MS - 1);
            let _ = node.guard.judge(Message { stamped, ..node.message(ALICE, sequence) }).await;
        }
        node.guard.standing(&ALICE)
    };
    assert_symptom(
        Bug::StaleScored,
        standing_after_stale_messages,
        Expected { with_bug: Standing::Banned, without_bug: Standing::Good },
    )
    .await;
}

#[tokio::test]
async fn counter_bugs_reuse_sequences_or_start_at_zero() {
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
    let first_issued = async |bugs| start(bugs).await.issue(1).await.0;
    assert_symptom(Bug::FirstSequenceZero, first_issued, Expected { with_bug: 0, without_bug: 1 }).await;
}

/// The bug adds a *barrier*: after a restart, it refuses messages with a timestamp before the restart. But
/// comparing two nodes' clocks cannot distinguish an old message from a new one.
#[tokio::test]
async fn a_wall_clock_barrier_refuses_a_slow_clock_and_lets_a_fast_one_replay() {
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
    // If the record is also lost, the barrier alone lets a future-dated message pass after each restart.
    let both_bugs = Bugs::NONE.with(Bug::WallClockBarrier).with(Bug::AcceptedFromBuffer);
    let mut node = start(both_bugs).await;
    let from_fast_clock = future_dated(&node, 5);
    for _ in 0..2 {
        assert_eq!(verdict(&node.guard.judge(from_fast_clock).await), "accept");
        node.restart().await;
    }
}

/// Accepts a future-dated message, damages its sender's record and restarts. Returns that message too.
async fn restart_with_damaged_record(bugs: Bugs) -> (Node, Message) {
    let mut node = start(bugs).await;
    let captured = future_dated(&node, 5);
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    run_until_idle().await;
    node.damage_record(ALICE);
    node.restart().await;
    (node, captured)
}

#[tokio::test]
async fn a_short_quarantine_admits_a_replay_and_an_endless_one_admits_nothing() {
    let replay_after_ms = |delay_ms| {
        async move |bugs| {
            let (mut node, captured) = restart_with_damaged_record(bugs).await;
            node.advance_ms(delay_ms);
            verdict(&node.guard.judge(captured).await)
        }
    };
    // The captured message stays fresh for the maximum age plus the skew. This bug ends the quarantine after
    // the maximum age alone.
    assert_symptom(
        Bug::OneSidedHorizon,
        replay_after_ms(MAX_AGE_MS + 1),
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
    // This bug ends the quarantine 1 ms early, in the last millisecond in which the message is fresh.
    assert_symptom(
        Bug::WaitEndsAtHorizon,
        replay_after_ms(HORIZON_MS),
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
    let new_message_after_quarantine = async |bugs| {
        let (mut node, _) = restart_with_damaged_record(bugs).await;
        node.advance_ms(HORIZON_MS + 1);
        node.receive(ALICE, 6).await
    };
    assert_symptom(
        Bug::DamagedForEver,
        new_message_after_quarantine,
        Expected { with_bug: "unsupported", without_bug: "accept" },
    )
    .await;
    // This bug starts no quarantine, so the replay passes at once.
    assert_symptom(
        Bug::UndecodableRecordDiscarded,
        replay_after_ms(0),
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}

#[tokio::test]
async fn a_peer_that_is_forgotten_too_early_is_replayed() {
    // The guard must refuse to open unless the time until an idle peer is removed exceeds the horizon. One
    // bug omits the skew from the horizon, and the other skips the check.
    let opens_with_peer_age = |max_peer_age_ms| {
        async move |bugs| {
            let limits = Limits { max_peer_age_ms, ..Limits::DEFAULT };
            let machine = TestMachine::new();
            Guard::open(&machine.host(), store_root(), GuardConfig { limits, ..config(bugs) }).await.is_ok()
        }
    };
    assert_symptom(
        Bug::OneSidedHorizon,
        opens_with_peer_age(MAX_AGE_MS + 1_000),
        Expected { with_bug: true, without_bug: false },
    )
    .await;
    assert_symptom(
        Bug::PeerAgeUnchecked,
        opens_with_peer_age(1_000),
        Expected { with_bug: true, without_bug: false },
    )
    .await;
    // With the check skipped, the peer is removed after 1 s, while its message is still fresh.
    let limits = Limits { max_peer_age_ms: 1_000, ..Limits::DEFAULT };
    let unchecked = config(Bugs::NONE.with(Bug::PeerAgeUnchecked));
    let mut node = Node::start_with(GuardConfig { limits, ..unchecked }).await;
    let captured = future_dated(&node, 5);
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    node.advance_ms(1_000);
    node.guard.clean_up().await.unwrap();
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
}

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

#[tokio::test]
async fn rotation_bugs_admit_replays_or_cause_false_positives() {
    let accept_even = |bugs: Bugs, count: u64| {
        let mut window = Window::default();
        for n in 1..=count {
            window.accept(Sequence(2 * n), bugs);
        }
        window
    };
    // A filter takes 8,000 sequences, so accepting 16,001 rotates it twice. That discards the first filter,
    // which held sequence 5,000.
    let accepts_replay = async |bugs| accept_even(bugs, 16_001).judge(Sequence(5_000)).is_ok();
    assert_symptom(Bug::FloorNotRaised, accepts_replay, Expected { with_bug: true, without_bug: false })
        .await;
    let has_many_false_positives = async |bugs| {
        let window = accept_even(bugs, 50_000);
        // No odd sequence was accepted, so each refusal of one is a false positive. A single filter that
        // holds all 50,000 sequences refuses about 70% of these 5,000 queries. Rotating filters refuse almost
        // none.
        let refused = (45_000..50_000).filter(|n| window.judge(Sequence(2 * n + 1)).is_err());
        refused.count() > 3_000
    };
    assert_symptom(
        Bug::FilterNeverRotates,
        has_many_false_positives,
        Expected { with_bug: true, without_bug: false },
    )
    .await;
}

#[tokio::test]
async fn idle_peers_are_never_removed_or_removed_while_blocked() {
    let keeps_idle_record = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        node.advance_ms(MAX_PEER_AGE_MS);
        // An arriving message runs the cleanup, which should remove Alice.
        node.receive(BOB, 1).await;
        run_until_idle().await;
        node.stored_record(ALICE).is_some()
    };
    assert_symptom(Bug::NeverForgets, keeps_idle_record, Expected { with_bug: true, without_bug: false })
        .await;
    // Another release stores Alice's record, and this one cannot read it. She must stay blocked however long
    // she is idle. The bug removes her, and then accepts a sequence below the stored one.
    let idle_with_unknown_version = async |bugs| {
        let mut node = Node::start_with(GuardConfig { semantics: UNKNOWN_VERSION, ..config(bugs) }).await;
        node.receive(ALICE, 400).await;
        run_until_idle().await;
        node.config.semantics = SEMANTICS;
        node.restart().await;
        node.advance_ms(MAX_PEER_AGE_MS);
        node.guard.clean_up().await.unwrap();
        node.receive(ALICE, 4).await
    };
    assert_symptom(
        Bug::ForgetsUnsupported,
        idle_with_unknown_version,
        Expected { with_bug: "accept", without_bug: "unsupported" },
    )
    .await;
    let idle_during_quarantine = async |bugs| {
        let mut node = start_asking_for_counter(bugs).await;
        node.receive(ALICE, 5).await;
        // Alice starts a migration 100 s before she has been idle for the maximum time. A refused message
        // does not count as activity, so the cleanup finds her both idle and quarantined. The bug removes
        // her, and then accepts a replay of sequence 5.
        node.advance_ms(MAX_PEER_AGE_MS - 100_000);
        assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
        node.advance_ms(100_000);
        node.guard.clean_up().await.unwrap();
        node.receive(ALICE, 5).await
    };
    assert_symptom(
        Bug::ForgetsWaiting,
        idle_during_quarantine,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}

#[tokio::test]
async fn record_bugs_trust_legacy_versions_and_unknown_regimes() {
    // A legacy release stores a high sequence for Alice, and the node is then upgraded. The stored sequence
    // must not become her floor: she is quarantined instead. The bug trusts it, and refuses sequence 1.
    let after_upgrade = async |bugs| {
        let mut node = Node::start_with(GuardConfig { semantics: LEGACY_VERSION, ..config(bugs) }).await;
        node.receive(ALICE, HIGH_SEQUENCE).await;
        run_until_idle().await;
        node.config.semantics = SEMANTICS;
        node.restart().await;
        node.receive(ALICE, 1).await
    };
    assert_symptom(
        Bug::EarlierNumberTrusted,
        after_upgrade,
        Expected { with_bug: "floor", without_bug: "quarantined" },
    )
    .await;
    let unknown_regime = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        run_until_idle().await;
        // The value is the version, the regime and the highest sequence.
        node.put_record(&ALICE.to_string(), vec![SEMANTICS as u8, UNKNOWN_REGIME, 5]);
        node.restart().await;
        node.receive(ALICE, 6).await
    };
    assert_symptom(
        Bug::UnknownRegimeTrusted,
        unknown_regime,
        Expected { with_bug: "accept", without_bug: "unsupported" },
    )
    .await;
}

#[tokio::test]
async fn migration_bugs_trust_a_counter_too_early_or_keep_the_old_floor() {
    let new_peer = async |bugs| {
        start_asking_for_counter(bugs).await.receive_declaring_durable(ALICE, HIGH_SEQUENCE).await
    };
    assert_symptom(Bug::NewPeerProven, new_peer, Expected { with_bug: "accept", without_bug: "quarantined" })
        .await;
    let restart_in_quarantine = async |bugs| {
        let mut node = start_asking_for_counter(bugs).await;
        node.receive_declaring_durable(ALICE, 1).await;
        restart_when_idle(&mut node).await;
        node.receive_declaring_durable(ALICE, 1).await
    };
    assert_symptom(
        Bug::WaitEndsAtRestart,
        restart_in_quarantine,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
    // The peer migrates from a high sequence, serves its quarantine, and then sends sequence 1. That must be
    // accepted if its connection declares the durable counter, and refused as "unproven" if it does not.
    let after_quarantine = |declared: Shown| {
        async move |bugs| {
            let mut node = start_asking_for_counter(bugs).await;
            node.receive(ALICE, HIGH_SEQUENCE).await;
            node.receive_declaring_durable(ALICE, 1).await;
            restart_when_idle(&mut node).await;
            node.advance_ms(HORIZON_MS + 1);
            match declared {
                Shown::Durable => node.receive_declaring_durable(ALICE, 1).await,
                Shown::Unproven => node.receive(ALICE, 1).await,
            }
        }
    };
    assert_symptom(
        Bug::OldCounterJudgesNew,
        after_quarantine(Shown::Durable),
        Expected { with_bug: "floor", without_bug: "accept" },
    )
    .await;
    assert_symptom(
        Bug::ProvenByTime,
        after_quarantine(Shown::Unproven),
        Expected { with_bug: "accept", without_bug: "unproven" },
    )
    .await;
    // Sequence 1 arrives three times. The first copy starts the migration, and the second is accepted after
    // the quarantine. The third is a replay over a connection that declares no durable counter. The bug then
    // discards the peer's state, and accepts the replay as a new peer's message.
    let replay_without_durable_counter = async |bugs| {
        let mut node = start_asking_for_counter(bugs).await;
        node.receive_declaring_durable(ALICE, 1).await;
        node.advance_ms(HORIZON_MS + 1);
        node.receive_declaring_durable(ALICE, 1).await;
        node.receive(ALICE, 1).await
    };
    assert_symptom(
        Bug::ForgetsUnprovenPeer,
        replay_without_durable_counter,
        Expected { with_bug: "accept", without_bug: "unproven" },
    )
    .await;
}

/// How the hex digits of a DID are spelled.
#[derive(PartialEq)]
enum Case {
    Lower,
    Upper,
}

/// A message whose sender's DID is spelled in upper or lower case, and the record version that stores it.
struct SpelledMessage {
    case: Case,
    sequence: u64,
    /// The kind of counter that its connection declares.
    shown: Shown,
    semantics: u32,
}

const fn spelled(case: Case, sequence: u64) -> SpelledMessage {
    SpelledMessage { case, sequence, shown: Shown::Unproven, semantics: SEMANTICS }
}

fn alice() -> KeyPair {
    KeyPair::from_seed(&[1; 32])
}

async fn receive_spelled(node: &Node, message: SpelledMessage) -> &'static str {
    let SpelledMessage { case, sequence, shown, .. } = message;
    let sequence_and_timestamp = (Sequence(sequence), WallMs(node.now_ms));
    let mut envelope = Envelope::sign(
        &alice(),
        sequence_and_timestamp,
        (PAYLOAD_KIND, "".into()),
        NetworkId(1),
        Crypto::KeyedHash,
    );
    if case == Case::Upper {
        envelope.from = upper_case(&envelope.from).into();
    }
    let shown = node.asks_for_counter.then_some(shown);
    let connection = Connection { peer: alice().public().did(), shown };
    verdict(&node.guard.receive(&envelope, connection).await)
}

/// Returns a node whose store holds two records of one peer, written by boots that kept one per spelling.
async fn node_with_two_records(bugs: Bugs, records: [SpelledMessage; 2]) -> Node {
    // Two bugs imitate those boots: one keeps the spellings apart, and one skips the migration's quarantine.
    let by_spelling = Bugs::NONE.with(Bug::KeyedBySpelling).with(Bug::NewPeerProven);
    let mut node = start_asking_for_counter(by_spelling).await;
    for record in records {
        node.config.semantics = record.semantics;
        restart_when_idle(&mut node).await;
        assert_eq!(receive_spelled(&node, record).await, "accept");
    }
    node.config.bugs = bugs;
    node.config.semantics = SEMANTICS;
    restart_when_idle(&mut node).await;
    node
}

#[tokio::test]
async fn keyed_by_spelling_accepts_a_replay_under_another_spelling() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        receive_spelled(&node, spelled(Case::Lower, 5)).await;
        receive_spelled(&node, spelled(Case::Upper, 5)).await
    };
    assert_symptom(Bug::KeyedBySpelling, scenario, Expected { with_bug: "accept", without_bug: "replay" })
        .await;
}

#[tokio::test]
async fn merge_bugs_restore_the_wrong_floor_from_two_records() {
    let peer = alice().public().did();
    // Sequence 5 is below the merged floor of 40. With the bug, one of the two orders restores 4 instead.
    let replays_accepted = async |bugs| {
        let floor_in_lower_case =
            node_with_two_records(bugs, [spelled(Case::Lower, 40), spelled(Case::Upper, 4)]).await;
        let floor_in_upper_case =
            node_with_two_records(bugs, [spelled(Case::Lower, 4), spelled(Case::Upper, 40)]).await;
        let accepted =
            [floor_in_lower_case.receive(peer, 5).await, floor_in_upper_case.receive(peer, 5).await];
        accepted.iter().filter(|verdict| **verdict == "accept").count()
    };
    assert_symptom(Bug::LastRecordWins, replays_accepted, Expected { with_bug: 1, without_bug: 0 }).await;
    // Records of both kinds of counter mean a migration. The bug instead takes the higher floor, 10.
    let records_of_both_counters = async |bugs| {
        let durable = SpelledMessage { shown: Shown::Durable, ..spelled(Case::Upper, 3) };
        let node = node_with_two_records(bugs, [spelled(Case::Lower, 10), durable]).await;
        node.receive_declaring_durable(peer, 4).await
    };
    assert_symptom(
        Bug::CountersMixed,
        records_of_both_counters,
        Expected { with_bug: "floor", without_bug: "quarantined" },
    )
    .await;
    // The legacy record causes a quarantine, after which the current record's floor of 7 must still hold.
    let legacy_and_current_records = async |bugs| {
        let mut node = node_with_two_records(
            bugs,
            [
                SpelledMessage { semantics: LEGACY_VERSION, ..spelled(Case::Upper, 9) },
                spelled(Case::Lower, 7),
            ],
        )
        .await;
        node.advance_ms(HORIZON_MS + 1);
        node.receive(peer, 7).await
    };
    assert_symptom(
        Bug::WaitEndsAtFloorZero,
        legacy_and_current_records,
        Expected { with_bug: "accept", without_bug: "floor" },
    )
    .await;
}

#[tokio::test]
async fn a_damaged_record_weakens_one_of_another_release() {
    let peer = alice().public().did();
    let scenario = async |bugs| {
        let of_unknown_version = SpelledMessage { semantics: UNKNOWN_VERSION, ..spelled(Case::Upper, 9) };
        let mut node = node_with_two_records(bugs, [spelled(Case::Lower, 7), of_unknown_version]).await;
        // Truncate the lower-case record. The other one must still block the peer after the quarantine.
        let path = peer_record_path(peer);
        let bytes = node.machine.content(&path).unwrap();
        node.machine.put(&path, &bytes[..bytes.len() - 1]);
        node.restart().await;
        node.advance_ms(HORIZON_MS + 1);
        node.receive(peer, 1).await
    };
    assert_symptom(
        Bug::DamagedWeakensUnsupported,
        scenario,
        Expected { with_bug: "accept", without_bug: "unsupported" },
    )
    .await;
}

#[tokio::test]
async fn own_name_admitted_accepts_the_nodes_own_message() {
    let scenario = async |bugs| {
        let account = alice().public().did();
        let node = Node::start_with(GuardConfig { account, ..config(bugs) }).await;
        receive_spelled(&node, spelled(Case::Lower, 1)).await
    };
    assert_symptom(Bug::OwnNameAdmitted, scenario, Expected { with_bug: "accept", without_bug: "own" }).await;
}

#[tokio::test]
async fn one_flush_at_a_time_makes_every_peer_wait_for_all_others() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        // Discard the operations of the startup.
        node.machine.take_disk_log();
        let judgements = (0..50).map(|peer| node.guard.judge(node.message(Did([peer; 20]), 1)));
        futures_util::future::join_all(judgements).await;
        run_until_idle().await;
        let log = node.machine.take_disk_log();
        // Each batch flushes the directory once. With shared commits, two batches are enough.
        log.iter().filter(|operation| operation.starts_with("flush directory")).count() > 2
    };
    assert_symptom(Bug::OneFlushAtATime, scenario, Expected { with_bug: true, without_bug: false }).await;
}
