//! Tests that each injected bug of the guard shows its symptom, and that the correct engine does not.

use super::*;
use crate::guard::window::Window;
use std::fmt::Debug;

/// Runs `scenario` with and without `bug`, and expects `symptom` and `expected` respectively.
async fn assert_symptom<T: PartialEq + Debug>(
    bug: Bug,
    scenario: impl AsyncFn(Bugs) -> T,
    symptom: T,
    expected: T,
) {
    assert_eq!(scenario(Bugs::NONE.with(bug)).await, symptom, "{}", bug.id());
    assert_eq!(scenario(Bugs::NONE).await, expected, "without {}", bug.id());
}

async fn start(bugs: Bugs) -> Node {
    Node::start_with(config(bugs)).await
}

async fn start_with_regimes(bugs: Bugs) -> Node {
    Node { regimes: true, ..start(bugs).await }
}

/// A message timestamped at the maximum skew, so that it is still fresh at the end of the horizon.
fn captured(node: &Node, sequence: u64) -> Message {
    Message { stamped: WallMs(node.now_ms + 300_000), ..node.message(ALICE, sequence) }
}

async fn settle_and_restart(node: &mut Node) {
    settle().await;
    node.restart().await;
}

#[tokio::test]
async fn restart_gap_refuses_new_messages_and_grows_with_each_restart() {
    let scenario = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 10).await;
        for _ in 0..3 {
            settle_and_restart(&mut node).await;
        }
        (node.receives(ALICE, 11).await, node.receives(ALICE, 3_010).await, node.receives(ALICE, 3_011).await)
    };
    assert_symptom(Bug::RestartGap, scenario, ("floor", "floor", "accept"), ("accept", "accept", "accept"))
        .await;
}

#[tokio::test]
async fn buffered_writes_are_lost_in_a_restart() {
    let accepted = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.restart().await;
        node.receives(ALICE, 5).await
    };
    assert_symptom(Bug::AcceptedFromBuffer, accepted, "accept", "floor").await;
    let issued = async |bugs| {
        let mut node = start(bugs).await;
        node.issues(1).await;
        node.restart().await;
        node.issues(1).await.0
    };
    assert_symptom(Bug::IssuedFromBuffer, issued, 1, 1_001).await;
}

#[tokio::test]
async fn failed_writes_are_accepted_or_remembered() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        node.machine.fail("flush", "", DiskErrorKind::Io);
        (node.receives(ALICE, 5).await, node.receives(ALICE, 5).await)
    };
    let expected = ("not-durable", "accept");
    assert_symptom(Bug::FailedWriteAccepted, scenario, ("accept", "replay"), expected).await;
    assert_symptom(Bug::FailedWriteRemembered, scenario, ("not-durable", "replay"), expected).await;
}

#[tokio::test]
async fn scoring_bugs_ban_innocent_peers() {
    let own_disk = async |bugs| {
        let node = start(bugs).await;
        node.machine.fail("flush", "", DiskErrorKind::Io);
        node.receives(ALICE, 5).await;
        node.guard.standing(&ALICE)
    };
    assert_symptom(Bug::LocalFaultScored, own_disk, Standing::Banned, Standing::Good).await;
    let late_after_a_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 11).await;
        node.restart().await;
        node.receives(ALICE, 10).await;
        node.guard.standing(&ALICE)
    };
    assert_symptom(Bug::UncertainReplayScored, late_after_a_restart, Standing::Banned, Standing::Good).await;
    let slow_clock = async |bugs| {
        let node = start(bugs).await;
        for sequence in 1..=4 {
            let stamped = WallMs(BEGIN_MS - 300_001);
            let _ = node.guard.judge(Message { stamped, ..node.message(ALICE, sequence) }).await;
        }
        node.guard.standing(&ALICE)
    };
    assert_symptom(Bug::StaleScored, slow_clock, Standing::Banned, Standing::Good).await;
}

#[tokio::test]
async fn counter_bugs_reuse_sequences_or_start_at_zero() {
    let restarted = async |bugs| {
        let mut node = start(bugs).await;
        node.issues(5).await;
        node.restart().await;
        node.issues(1).await.0
    };
    assert_symptom(Bug::CounterInMemory, restarted, 1, 1_001).await;
    assert_symptom(Bug::FirstSequenceZero, async |bugs| start(bugs).await.issues(1).await.0, 0, 1).await;
}

/// Comparing two nodes' clocks cannot distinguish an old message from a new one.
#[tokio::test]
async fn a_wall_clock_barrier_refuses_a_slow_clock_and_lets_a_fast_one_replay() {
    let slow_by_a_second = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.restart().await;
        let stamped = WallMs(BEGIN_MS - 1_000);
        verdict(&node.guard.judge(Message { stamped, ..node.message(ALICE, 6) }).await)
    };
    assert_symptom(Bug::WallClockBarrier, slow_by_a_second, "floor", "accept").await;
    let lossy = Bugs::NONE.with(Bug::WallClockBarrier).with(Bug::AcceptedFromBuffer);
    let mut node = start(lossy).await;
    let fast = captured(&node, 5);
    for _ in 0..2 {
        assert_eq!(verdict(&node.guard.judge(fast).await), "accept");
        node.restart().await;
    }
}

async fn damaged(bugs: Bugs) -> (Node, Message) {
    let mut node = start(bugs).await;
    let captured = captured(&node, 5);
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    settle().await;
    node.machine.put(&record_path(&root(), record_of(ALICE)), b"damaged");
    node.restart().await;
    (node, captured)
}

#[tokio::test]
async fn a_short_quarantine_admits_a_replay_and_an_endless_one_admits_nothing() {
    let after = |wait_ms| {
        async move |bugs| {
            let (mut node, captured) = damaged(bugs).await;
            node.wait_ms(wait_ms);
            verdict(&node.guard.judge(captured).await)
        }
    };
    assert_symptom(Bug::OneSidedHorizon, after(300_001), "accept", "quarantined").await;
    assert_symptom(Bug::WaitEndsAtHorizon, after(HORIZON_MS), "accept", "quarantined").await;
    let later = async |bugs| {
        let (mut node, _) = damaged(bugs).await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives(ALICE, 6).await
    };
    assert_symptom(Bug::DamagedForEver, later, "unsupported", "accept").await;
    assert_symptom(Bug::UndecodableRecordDiscarded, after(0), "accept", "quarantined").await;
}

#[tokio::test]
async fn a_peer_that_is_forgotten_too_early_is_replayed() {
    let opens_with = |max_peer_age_ms| {
        async move |bugs| {
            let limits = Limits { max_peer_age_ms, ..Limits::DEFAULT };
            let machine = TestMachine::new();
            Guard::open(&machine.host(), root(), GuardConfig { limits, ..config(bugs) }).await.is_ok()
        }
    };
    assert_symptom(Bug::OneSidedHorizon, opens_with(301_000), true, false).await;
    assert_symptom(Bug::PeerAgeUnchecked, opens_with(1_000), true, false).await;
    let limits = Limits { max_peer_age_ms: 1_000, ..Limits::DEFAULT };
    let unchecked = config(Bugs::NONE.with(Bug::PeerAgeUnchecked));
    let mut node = Node::start_with(GuardConfig { limits, ..unchecked }).await;
    let captured = captured(&node, 5);
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    node.wait_ms(1_000);
    node.guard.clean_up().await.unwrap();
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
}

#[tokio::test]
async fn a_skipped_listing_error_admits_replays() {
    let scenario = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.machine.crash();
        node.machine.fail("list", "guard", DiskErrorKind::Io);
        match Guard::open(&node.machine.host(), root(), node.config).await {
            Ok(guard) => node.guard = guard,
            Err(_) => return "not open",
        }
        node.receives(ALICE, 5).await
    };
    assert_symptom(Bug::ListingErrorSkipped, scenario, "accept", "not open").await;
}

#[tokio::test]
async fn rotation_bugs_admit_replays_or_cause_false_positives() {
    let accept_even = |bugs: Bugs, count: u64| {
        let mut window = Window::default();
        (1..=count).for_each(|half| _ = window.accept(Sequence(2 * half), bugs));
        window
    };
    let replayed = async |bugs| accept_even(bugs, 16_001).judge(Sequence(5_000)).is_ok();
    assert_symptom(Bug::FloorNotRaised, replayed, true, false).await;
    let mistakes = async |bugs| {
        let window = accept_even(bugs, 50_000);
        let late = (45_000..50_000).filter(|half| window.judge(Sequence(2 * half + 1)).is_err());
        late.count() > 3_000
    };
    assert_symptom(Bug::FilterNeverRotates, mistakes, true, false).await;
}

#[tokio::test]
async fn idle_peers_are_never_removed_or_removed_while_blocked() {
    let silent = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.wait_ms(3_600_000);
        node.receives(BOB, 1).await;
        settle().await;
        node.stored(ALICE).is_some()
    };
    assert_symptom(Bug::NeverForgets, silent, true, false).await;
    let of_another_release = async |bugs| {
        let mut node = Node::start_with(GuardConfig { semantics: 9_999, ..config(bugs) }).await;
        node.receives(ALICE, 400).await;
        settle().await;
        node.config.semantics = SEMANTICS;
        node.restart().await;
        node.wait_ms(3_600_000);
        node.guard.clean_up().await.unwrap();
        node.receives(ALICE, 4).await
    };
    assert_symptom(Bug::ForgetsUnsupported, of_another_release, "accept", "unsupported").await;
    let waiting = async |bugs| {
        let mut node = start_with_regimes(bugs).await;
        node.receives(ALICE, 5).await;
        node.wait_ms(3_500_000);
        assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
        node.wait_ms(100_000);
        node.guard.clean_up().await.unwrap();
        node.receives(ALICE, 5).await
    };
    assert_symptom(Bug::ForgetsWaiting, waiting, "accept", "quarantined").await;
}

#[tokio::test]
async fn numbers_of_earlier_rules_and_of_unknown_counters_are_trusted() {
    let upgraded = async |bugs| {
        let mut node = Node::start_with(GuardConfig { semantics: 0, ..config(bugs) }).await;
        node.receives(ALICE, 15_915).await;
        settle().await;
        node.config.semantics = SEMANTICS;
        node.restart().await;
        node.receives(ALICE, 1).await
    };
    assert_symptom(Bug::EarlierNumberTrusted, upgraded, "floor", "quarantined").await;
    let unknown = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        settle().await;
        node.put_record(&ALICE.to_string(), vec![1, 3, 5]);
        node.restart().await;
        node.receives(ALICE, 6).await
    };
    assert_symptom(Bug::UnknownRegimeTrusted, unknown, "accept", "unsupported").await;
}

#[tokio::test]
async fn migration_bugs_trust_a_counter_too_early_or_keep_the_old_floor() {
    let new = async |bugs| start_with_regimes(bugs).await.receives_proven(ALICE, 15_915).await;
    assert_symptom(Bug::NewPeerProven, new, "accept", "quarantined").await;
    let restarted = async |bugs| {
        let mut node = start_with_regimes(bugs).await;
        node.receives_proven(ALICE, 1).await;
        settle_and_restart(&mut node).await;
        node.receives_proven(ALICE, 1).await
    };
    assert_symptom(Bug::WaitEndsAtRestart, restarted, "accept", "quarantined").await;
    let waited = |proven: bool| {
        async move |bugs| {
            let mut node = start_with_regimes(bugs).await;
            node.receives(ALICE, 15_915).await;
            node.receives_proven(ALICE, 1).await;
            settle_and_restart(&mut node).await;
            node.wait_ms(HORIZON_MS + 1);
            if proven { node.receives_proven(ALICE, 1).await } else { node.receives(ALICE, 1).await }
        }
    };
    assert_symptom(Bug::OldCounterJudgesNew, waited(true), "floor", "accept").await;
    assert_symptom(Bug::ProvenByTime, waited(false), "accept", "unproven").await;
    let replayed = async |bugs| {
        let mut node = start_with_regimes(bugs).await;
        node.receives_proven(ALICE, 1).await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives_proven(ALICE, 1).await;
        node.receives(ALICE, 1).await
    };
    assert_symptom(Bug::ForgetsUnprovenPeer, replayed, "accept", "unproven").await;
}

/// A message whose sender's DID is spelled in upper or lower case, and the record version that stores it.
struct Spelled {
    upper: bool,
    sequence: u64,
    shown: Shown,
    semantics: u32,
}

const fn spelled(upper: bool, sequence: u64) -> Spelled {
    Spelled { upper, sequence, shown: Shown::Unproven, semantics: SEMANTICS }
}

fn alice() -> KeyPair {
    KeyPair::from_seed(&[1; 32])
}

async fn receive_spelled(node: &Node, Spelled { upper, sequence, shown, .. }: Spelled) -> &'static str {
    let header = (Sequence(sequence), WallMs(node.now_ms));
    let mut envelope = Envelope::sign(&alice(), header, (1, "".into()), NetworkId(1), Crypto::KeyedHash);
    if upper {
        envelope.from = format!("0x{}", envelope.from[2..].to_uppercase()).into();
    }
    verdict(
        &node
            .guard
            .receive(
                &envelope,
                Connection { peer: alice().public().did(), shown: node.regimes.then_some(shown) },
            )
            .await,
    )
}

/// Returns a node whose store holds two records of one peer, written by boots that kept one per spelling.
async fn two_records(bugs: Bugs, records: [Spelled; 2]) -> Node {
    let by_spelling = Bugs::NONE.with(Bug::KeyedBySpelling).with(Bug::NewPeerProven);
    let mut node = start_with_regimes(by_spelling).await;
    for record in records {
        node.config.semantics = record.semantics;
        settle_and_restart(&mut node).await;
        assert_eq!(receive_spelled(&node, record).await, "accept");
    }
    (node.config.bugs, node.config.semantics) = (bugs, SEMANTICS);
    settle_and_restart(&mut node).await;
    node
}

#[tokio::test]
async fn another_spelling_is_another_peer() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        receive_spelled(&node, spelled(false, 5)).await;
        receive_spelled(&node, spelled(true, 5)).await
    };
    assert_symptom(Bug::KeyedBySpelling, scenario, "accept", "replay").await;
}

#[tokio::test]
async fn merge_bugs_restore_the_wrong_floor_from_two_records() {
    let peer = alice().public().did();
    let last = async |bugs| {
        let one = two_records(bugs, [spelled(false, 40), spelled(true, 4)]).await;
        let other = two_records(bugs, [spelled(false, 4), spelled(true, 40)]).await;
        let accepted = [one.receives(peer, 5).await, other.receives(peer, 5).await];
        accepted.iter().filter(|verdict| **verdict == "accept").count()
    };
    assert_symptom(Bug::LastRecordWins, last, 1, 0).await;
    let mixed = async |bugs| {
        let durable = Spelled { shown: Shown::Durable, ..spelled(true, 3) };
        let node = two_records(bugs, [spelled(false, 10), durable]).await;
        node.receives_proven(peer, 4).await
    };
    assert_symptom(Bug::CountersMixed, mixed, "floor", "quarantined").await;
    let earlier = async |bugs| {
        let mut node =
            two_records(bugs, [Spelled { semantics: 0, ..spelled(true, 9) }, spelled(false, 7)]).await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives(peer, 7).await
    };
    assert_symptom(Bug::WaitEndsAtFloorZero, earlier, "accept", "floor").await;
}

#[tokio::test]
async fn a_damaged_record_weakens_one_of_another_release() {
    let peer = alice().public().did();
    let scenario = async |bugs| {
        let later = Spelled { semantics: 9_999, ..spelled(true, 9) };
        let mut node = two_records(bugs, [spelled(false, 7), later]).await;
        let path = record_path(&root(), record_of(peer));
        let bytes = node.machine.content(&path).unwrap();
        node.machine.put(&path, &bytes[..bytes.len() - 1]);
        node.restart().await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives(peer, 1).await
    };
    assert_symptom(Bug::DamagedWeakensUnsupported, scenario, "accept", "unsupported").await;
}

#[tokio::test]
async fn own_name_admitted_accepts_the_nodes_own_message() {
    let scenario = async |bugs| {
        let account = alice().public().did();
        let node = Node::start_with(GuardConfig { account, ..config(bugs) }).await;
        receive_spelled(&node, spelled(false, 1)).await
    };
    assert_symptom(Bug::OwnNameAdmitted, scenario, "accept", "own").await;
}

#[tokio::test]
async fn one_flush_at_a_time_makes_every_peer_wait_for_all_others() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        node.machine.take_log();
        let all = (0..50).map(|peer| node.guard.judge(node.message(Did([peer; 20]), 1)));
        futures_util::future::join_all(all).await;
        settle().await;
        let log = node.machine.take_log();
        log.iter().filter(|operation| operation.starts_with("flush directory")).count() > 2
    };
    assert_symptom(Bug::OneFlushAtATime, scenario, true, false).await;
}
