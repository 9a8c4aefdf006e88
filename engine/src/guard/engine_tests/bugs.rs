//! Each injected bug of the guard does what it says, and the plain engine does not.

use super::*;
use crate::guard::window::Window;
use std::fmt::Debug;

/// The same scene with and without the injected bug.
async fn shows<T: PartialEq + Debug>(bug: Bug, scene: impl AsyncFn(Bugs) -> T, symptom: T, right: T) {
    assert_eq!(scene(Bugs::NONE.with(bug)).await, symptom, "{}", bug.id());
    assert_eq!(scene(Bugs::NONE).await, right, "without {}", bug.id());
}

async fn start(bugs: Bugs) -> Node {
    Node::start_with(config(bugs)).await
}

async fn start_with_regimes(bugs: Bugs) -> Node {
    Node { regimes: true, ..start(bugs).await }
}

/// A message that can still be accepted at the end of the horizon.
fn captured(node: &Node, sequence: u64) -> Message {
    Message { stamped: WallMs(node.now_ms + 300_000), ..node.message(ALICE, sequence) }
}

async fn settled(node: &mut Node) {
    settle().await;
    node.restart().await;
}

#[tokio::test]
async fn restart_gap_refuses_what_is_new_and_grows_with_each_restart() {
    let scene = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 10).await;
        for _ in 0..3 {
            settled(&mut node).await;
        }
        (node.receives(ALICE, 11).await, node.receives(ALICE, 3_010).await, node.receives(ALICE, 3_011).await)
    };
    shows(Bug::RestartGap, scene, ("floor", "floor", "accept"), ("accept", "accept", "accept")).await;
}

#[tokio::test]
async fn a_buffer_loses_what_it_was_given() {
    let accepted = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.restart().await;
        node.receives(ALICE, 5).await
    };
    shows(Bug::AcceptedFromBuffer, accepted, "accept", "floor").await;
    let issued = async |bugs| {
        let mut node = start(bugs).await;
        node.issues(1).await;
        node.restart().await;
        node.issues(1).await.0
    };
    shows(Bug::IssuedFromBuffer, issued, 1, 1_001).await;
}

#[tokio::test]
async fn failed_writes_are_accepted_or_remembered() {
    let scene = async |bugs| {
        let node = start(bugs).await;
        node.machine.fail("flush", "", DiskErrorKind::Io);
        (node.receives(ALICE, 5).await, node.receives(ALICE, 5).await)
    };
    let right = ("not-durable", "accept");
    shows(Bug::FailedWriteAccepted, scene, ("accept", "replay"), right).await;
    shows(Bug::FailedWriteRemembered, scene, ("not-durable", "replay"), right).await;
}

#[tokio::test]
async fn the_innocent_are_banned() {
    let own_disk = async |bugs| {
        let node = start(bugs).await;
        node.machine.fail("flush", "", DiskErrorKind::Io);
        node.receives(ALICE, 5).await;
        node.guard.standing(&ALICE)
    };
    shows(Bug::LocalFaultScored, own_disk, Standing::Banned, Standing::Good).await;
    let late_after_a_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 11).await;
        node.restart().await;
        node.receives(ALICE, 10).await;
        node.guard.standing(&ALICE)
    };
    shows(Bug::UncertainReplayScored, late_after_a_restart, Standing::Banned, Standing::Good).await;
    let slow_clock = async |bugs| {
        let node = start(bugs).await;
        for sequence in 1..=4 {
            let stamped = WallMs(BEGIN_MS - 300_001);
            let _ = node.guard.judge(Message { stamped, ..node.message(ALICE, sequence) }).await;
        }
        node.guard.standing(&ALICE)
    };
    shows(Bug::StaleScored, slow_clock, Standing::Banned, Standing::Good).await;
}

#[tokio::test]
async fn own_sequences_begin_anew_or_at_zero() {
    let restarted = async |bugs| {
        let mut node = start(bugs).await;
        node.issues(5).await;
        node.restart().await;
        node.issues(1).await.0
    };
    shows(Bug::CounterInMemory, restarted, 1, 1_001).await;
    shows(Bug::FirstSequenceZero, async |bugs| start(bugs).await.issues(1).await.0, 0, 1).await;
}

/// No comparison of two clocks tells an old message from a new one.
#[tokio::test]
async fn a_wall_clock_barrier_refuses_a_slow_clock_and_lets_a_fast_one_replay() {
    let slow_by_a_second = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.restart().await;
        let stamped = WallMs(BEGIN_MS - 1_000);
        word(&node.guard.judge(Message { stamped, ..node.message(ALICE, 6) }).await)
    };
    shows(Bug::WallClockBarrier, slow_by_a_second, "floor", "accept").await;
    let lossy = Bugs::NONE.with(Bug::WallClockBarrier).with(Bug::AcceptedFromBuffer);
    let mut node = start(lossy).await;
    let fast = captured(&node, 5);
    for _ in 0..2 {
        assert_eq!(word(&node.guard.judge(fast).await), "accept");
        node.restart().await;
    }
}

async fn damaged(bugs: Bugs) -> (Node, Message) {
    let mut node = start(bugs).await;
    let captured = captured(&node, 5);
    assert_eq!(word(&node.guard.judge(captured).await), "accept");
    settle().await;
    node.machine.put(&record_path(&root(), record_of(ALICE)), b"damaged");
    node.restart().await;
    (node, captured)
}

#[tokio::test]
async fn a_wait_that_is_too_short_lets_a_replay_in_and_an_endless_one_nobody() {
    let after = |wait_ms| {
        async move |bugs| {
            let (mut node, captured) = damaged(bugs).await;
            node.wait_ms(wait_ms);
            word(&node.guard.judge(captured).await)
        }
    };
    shows(Bug::OneSidedHorizon, after(300_001), "accept", "quarantined").await;
    shows(Bug::WaitEndsAtHorizon, after(HORIZON_MS), "accept", "quarantined").await;
    let later = async |bugs| {
        let (mut node, _) = damaged(bugs).await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives(ALICE, 6).await
    };
    shows(Bug::DamagedForEver, later, "unsupported", "accept").await;
    shows(Bug::UndecodableRecordDiscarded, after(0), "accept", "quarantined").await;
}

#[tokio::test]
async fn a_peer_that_is_forgotten_too_early_is_replayed() {
    let opens_with = |max_peer_age_ms| {
        async move |bugs| {
            let limits = Limits { max_peer_age_ms, ..Limits::USUAL };
            let machine = TestMachine::new();
            Guard::open(&machine.host(), root(), GuardConfig { limits, ..config(bugs) }).await.is_ok()
        }
    };
    shows(Bug::OneSidedHorizon, opens_with(301_000), true, false).await;
    shows(Bug::PeerAgeUnchecked, opens_with(1_000), true, false).await;
    let limits = Limits { max_peer_age_ms: 1_000, ..Limits::USUAL };
    let unchecked = config(Bugs::NONE.with(Bug::PeerAgeUnchecked));
    let mut node = Node::start_with(GuardConfig { limits, ..unchecked }).await;
    let captured = captured(&node, 5);
    assert_eq!(word(&node.guard.judge(captured).await), "accept");
    node.wait_ms(1_000);
    node.guard.clean_up().await.unwrap();
    assert_eq!(word(&node.guard.judge(captured).await), "accept");
}

#[tokio::test]
async fn a_store_that_seems_empty_lets_everything_in_again() {
    let scene = async |bugs| {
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
    shows(Bug::ListingErrorSkipped, scene, "accept", "not open").await;
}

#[tokio::test]
async fn a_filter_that_does_not_rotate_well_forgets_or_mistakes() {
    let accept_even = |bugs: Bugs, count: u64| {
        let mut window = Window::default();
        (1..=count).for_each(|half| _ = window.accept(Sequence(2 * half), bugs));
        window
    };
    let replayed = async |bugs| accept_even(bugs, 16_001).judge(Sequence(5_000)).is_ok();
    shows(Bug::FloorNotRaised, replayed, true, false).await;
    let mistakes = async |bugs| {
        let window = accept_even(bugs, 50_000);
        let late = (45_000..50_000).filter(|half| window.judge(Sequence(2 * half + 1)).is_err());
        late.count() > 3_000
    };
    shows(Bug::FilterNeverRotates, mistakes, true, false).await;
}

#[tokio::test]
async fn silent_peers_are_never_forgotten_or_though_they_are_held() {
    let silent = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        node.wait_ms(3_600_000);
        node.receives(BOB, 1).await;
        settle().await;
        node.stored(ALICE).is_some()
    };
    shows(Bug::NeverForgets, silent, true, false).await;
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
    shows(Bug::ForgetsUnsupported, of_another_release, "accept", "unsupported").await;
    let waiting = async |bugs| {
        let mut node = start_with_regimes(bugs).await;
        node.receives(ALICE, 5).await;
        node.wait_ms(3_500_000);
        assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
        node.wait_ms(100_000);
        node.guard.clean_up().await.unwrap();
        node.receives(ALICE, 5).await
    };
    shows(Bug::ForgetsWaiting, waiting, "accept", "quarantined").await;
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
    shows(Bug::EarlierNumberTrusted, upgraded, "floor", "quarantined").await;
    let unknown = async |bugs| {
        let mut node = start(bugs).await;
        node.receives(ALICE, 5).await;
        settle().await;
        node.put_record(&ALICE.to_string(), vec![1, 3, 5]);
        node.restart().await;
        node.receives(ALICE, 6).await
    };
    shows(Bug::UnknownRegimeTrusted, unknown, "accept", "unsupported").await;
}

#[tokio::test]
async fn a_durable_counter_is_believed_too_early_or_in_vain() {
    let new = async |bugs| start_with_regimes(bugs).await.receives_proven(ALICE, 15_915).await;
    shows(Bug::NewPeerProven, new, "accept", "quarantined").await;
    let restarted = async |bugs| {
        let mut node = start_with_regimes(bugs).await;
        node.receives_proven(ALICE, 1).await;
        settled(&mut node).await;
        node.receives_proven(ALICE, 1).await
    };
    shows(Bug::WaitEndsAtRestart, restarted, "accept", "quarantined").await;
    let waited = |proven: bool| {
        async move |bugs| {
            let mut node = start_with_regimes(bugs).await;
            node.receives(ALICE, 15_915).await;
            node.receives_proven(ALICE, 1).await;
            settled(&mut node).await;
            node.wait_ms(HORIZON_MS + 1);
            if proven { node.receives_proven(ALICE, 1).await } else { node.receives(ALICE, 1).await }
        }
    };
    shows(Bug::OldCounterJudgesNew, waited(true), "floor", "accept").await;
    shows(Bug::ProvenByTime, waited(false), "accept", "unproven").await;
    let replayed = async |bugs| {
        let mut node = start_with_regimes(bugs).await;
        node.receives_proven(ALICE, 1).await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives_proven(ALICE, 1).await;
        node.receives(ALICE, 1).await
    };
    shows(Bug::ForgetsUnprovenPeer, replayed, "accept", "unproven").await;
}

/// What a node receives in a life that has a window for each spelling.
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
    word(
        &node
            .guard
            .receive(
                &envelope,
                Connection { peer: alice().public().did(), shown: node.regimes.then_some(shown) },
            )
            .await,
    )
}

/// A node whose store holds two records of one peer, out of lives that kept one for each spelling.
async fn two_records(bugs: Bugs, records: [Spelled; 2]) -> Node {
    let by_spelling = Bugs::NONE.with(Bug::KeyedBySpelling).with(Bug::NewPeerProven);
    let mut node = start_with_regimes(by_spelling).await;
    for record in records {
        node.config.semantics = record.semantics;
        settled(&mut node).await;
        assert_eq!(receive_spelled(&node, record).await, "accept");
    }
    (node.config.bugs, node.config.semantics) = (bugs, SEMANTICS);
    settled(&mut node).await;
    node
}

#[tokio::test]
async fn another_spelling_is_another_peer() {
    let scene = async |bugs| {
        let node = start(bugs).await;
        receive_spelled(&node, spelled(false, 5)).await;
        receive_spelled(&node, spelled(true, 5)).await
    };
    shows(Bug::KeyedBySpelling, scene, "accept", "replay").await;
}

#[tokio::test]
async fn of_two_records_the_wrong_one_counts() {
    let peer = alice().public().did();
    let last = async |bugs| {
        let one = two_records(bugs, [spelled(false, 40), spelled(true, 4)]).await;
        let other = two_records(bugs, [spelled(false, 4), spelled(true, 40)]).await;
        let accepted = [one.receives(peer, 5).await, other.receives(peer, 5).await];
        accepted.iter().filter(|word| **word == "accept").count()
    };
    shows(Bug::LastRecordWins, last, 1, 0).await;
    let mixed = async |bugs| {
        let durable = Spelled { shown: Shown::Durable, ..spelled(true, 3) };
        let node = two_records(bugs, [spelled(false, 10), durable]).await;
        node.receives_proven(peer, 4).await
    };
    shows(Bug::CountersMixed, mixed, "floor", "quarantined").await;
    let earlier = async |bugs| {
        let mut node =
            two_records(bugs, [Spelled { semantics: 0, ..spelled(true, 9) }, spelled(false, 7)]).await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives(peer, 7).await
    };
    shows(Bug::WaitEndsAtFloorZero, earlier, "accept", "floor").await;
}

#[tokio::test]
async fn a_damaged_record_weakens_one_of_another_release() {
    let peer = alice().public().did();
    let scene = async |bugs| {
        let later = Spelled { semantics: 9_999, ..spelled(true, 9) };
        let mut node = two_records(bugs, [spelled(false, 7), later]).await;
        let path = record_path(&root(), record_of(peer));
        let bytes = node.machine.content(&path).unwrap();
        node.machine.put(&path, &bytes[..bytes.len() - 1]);
        node.restart().await;
        node.wait_ms(HORIZON_MS + 1);
        node.receives(peer, 1).await
    };
    shows(Bug::DamagedWeakensUnsupported, scene, "accept", "unsupported").await;
}

#[tokio::test]
async fn a_node_judges_itself() {
    let scene = async |bugs| {
        let account = alice().public().did();
        let node = Node::start_with(GuardConfig { account, ..config(bugs) }).await;
        receive_spelled(&node, spelled(false, 1)).await
    };
    shows(Bug::OwnNameAdmitted, scene, "accept", "own").await;
}

#[tokio::test]
async fn one_flush_at_a_time_makes_every_peer_wait_for_all_others() {
    let scene = async |bugs| {
        let node = start(bugs).await;
        node.machine.take_log();
        let all = (0..50).map(|peer| node.guard.judge(node.message(Did([peer; 20]), 1)));
        futures_util::future::join_all(all).await;
        settle().await;
        let log = node.machine.take_log();
        log.iter().filter(|operation| operation.starts_with("flush directory")).count() > 2
    };
    shows(Bug::OneFlushAtATime, scene, true, false).await;
}
