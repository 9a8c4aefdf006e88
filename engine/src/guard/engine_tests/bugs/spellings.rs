//! Injected bugs in identifying a sender, and in merging the records that earlier releases stored under
//! several spellings of its DID.

use super::*;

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
    /// The kind of counter that its connection declares. `Unproven` means that it declares no durable one.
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
    let kind_and_payload = (PAYLOAD_KIND, "".into());
    let mut envelope =
        Envelope::sign(&alice(), sequence_and_timestamp, kind_and_payload, NetworkId(1), Crypto::KeyedHash);
    if case == Case::Upper {
        envelope.from = upper_case(&envelope.from).into();
    }
    // A guard that does not ask for counters gets no declaration.
    let shown = node.asks_for_counter.then_some(shown);
    let connection = Connection { peer: alice().public().did(), shown };
    verdict(&node.guard.receive(&envelope, connection).await)
}

/// Returns a node whose store holds two records of one peer, written by boots that kept one per spelling.
async fn node_with_two_records(bugs: Bugs, records: [SpelledMessage; 2]) -> Node {
    // Two bugs imitate those boots: one keeps the spellings apart, and one accepts a new peer with a durable
    // counter without a quarantine.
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
async fn keeping_only_the_last_record_lowers_the_floor() {
    let peer = alice().public().did();
    // Sequence 5 is below the merged floor of 40. With the bug, only the record that is read last counts. The
    // two nodes swap the spellings, so exactly one of them reads the floor of 4 last.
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
}

#[tokio::test]
async fn mixing_two_counters_skips_the_migration() {
    let peer = alice().public().did();
    // Records of both kinds of counter mean that the peer is migrating, so it must be quarantined. The bug
    // instead takes the higher floor, 10.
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
}

#[tokio::test]
async fn resetting_the_floor_after_a_quarantine_admits_a_replay() {
    let peer = alice().public().did();
    // The legacy record predates record versions, so the peer is quarantined. Afterwards, the current
    // record's floor of 7 must still hold.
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
        // Damage the lower-case record, which alone would only quarantine the peer. The record of an unknown
        // version must still block it afterwards.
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
