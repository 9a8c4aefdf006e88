//! Tests of the chunks that `Reassembly::take` rejects, and of its memory limits.

use super::{ANY_SEQUENCE, ID, LIFETIME_MS, OTHER_PEER, PEER, TestChunk};
use crate::identity::Did;
use crate::identity::delegation::CLOCK_TOLERANCE_MS;
use crate::streams::chunks::{Envelope, Reassembled, Reassembly, ReassemblyLimits, Rejected};
use crate::streams::fixtures::NOW;
use crate::streams::transaction::LIFETIME_MAX_MS;
use crate::units::{Sequence, WallMs};

/// A buffered chunk costs its length plus a fixed overhead, `slot_cost_bytes`. `cost_bytes` limits the total
/// cost. `peer_cost_bytes` and `pending_messages` apply to each peer.
const SMALL_LIMITS: ReassemblyLimits = ReassemblyLimits {
    pending_messages: 3,
    message_bytes: 1_000,
    chunks: 10,
    chunk_bytes: 300,
    cost_bytes: 2_000,
    peer_cost_bytes: 1_500,
    slot_cost_bytes: 100,
    tombstones: 2,
};

#[test]
fn each_limit_rejects_a_chunk_with_its_own_error() {
    let valid = TestChunk { id: ID, position: 0, total: 3, bytes: 100 }.envelope();
    let late = NOW.plus_ms(LIFETIME_MS + 1);
    let early = WallMs(NOW.0 - CLOCK_TOLERANCE_MS - 1);
    let cases = [
        (Envelope { lifetime_ms: LIFETIME_MAX_MS + 1, ..valid.clone() }, NOW, "lifetime-too-long"),
        (valid.clone(), early, "from-the-future"),
        (valid.clone(), late, "expired"),
        (TestChunk { id: ID, position: 3, total: 3, bytes: 100 }.envelope(), NOW, "no-such-position"),
        (TestChunk { id: ID, position: 0, total: 0, bytes: 100 }.envelope(), NOW, "no-such-position"),
        (TestChunk { id: ID, position: 0, total: 11, bytes: 100 }.envelope(), NOW, "too-many-chunks"),
        (TestChunk { id: ID, position: 0, total: 3, bytes: 301 }.envelope(), NOW, "chunk-length"),
        (TestChunk { id: ID, position: 0, total: 3, bytes: 0 }.envelope(), NOW, "chunk-length"),
    ];
    let mut reassembly = Reassembly::new(SMALL_LIMITS);
    for (envelope, now, expected) in cases {
        assert_eq!(reassembly.take(PEER, &envelope, now).unwrap_err().id(), expected);
    }
    assert_eq!((reassembly.pending_messages(), reassembly.counters().rejected), (0, 8));
}

#[test]
fn the_earliest_and_latest_valid_times_and_the_longest_chunk_are_accepted() {
    let mut reassembly = Reassembly::new(SMALL_LIMITS);
    let edges = [
        (
            TestChunk { id: ID, position: 0, total: 3, bytes: 100 }.envelope(),
            WallMs(NOW.0 - CLOCK_TOLERANCE_MS),
        ),
        (TestChunk { id: ID, position: 1, total: 3, bytes: 300 }.envelope(), NOW.plus_ms(LIFETIME_MS)),
    ];
    for (envelope, now) in edges {
        assert_eq!(reassembly.take(PEER, &envelope, now), Ok(Reassembled::Waits));
    }
}

#[test]
fn a_mismatched_chunk_is_rejected_and_earlier_chunks_are_kept() {
    let mut reassembly = Reassembly::new(SMALL_LIMITS);
    let valid = TestChunk { id: ID, position: 1, total: 2, bytes: 10 }.envelope();
    assert_eq!(
        reassembly.take(PEER, &TestChunk { id: ID, position: 0, total: 2, bytes: 10 }.envelope(), NOW),
        Ok(Reassembled::Waits)
    );
    // Each differs from the first chunk in one field: total, sequence, issue time or lifetime.
    for other in [
        TestChunk { id: ID, position: 1, total: 3, bytes: 10 }.envelope(),
        Envelope { sequence: Sequence(ANY_SEQUENCE + 1), ..valid.clone() },
        Envelope { issued: WallMs(NOW.0 - 1), ..valid.clone() },
        Envelope { lifetime_ms: LIFETIME_MS - 1, ..valid.clone() },
    ] {
        assert_eq!(reassembly.take(PEER, &other, NOW), Err(Rejected::Mismatch));
    }
    let other_origin = Envelope { origin: Did([2; 20]), ..valid.clone() };
    assert_eq!(
        reassembly.take(PEER, &other_origin, NOW),
        Ok(Reassembled::Waits),
        "another origin's chunk starts another message"
    );
    assert_eq!(
        reassembly.take(OTHER_PEER, &valid, NOW),
        Ok(Reassembled::Waits),
        "so does a chunk from another peer"
    );
    assert_eq!(reassembly.take(PEER, &valid, NOW), Ok(Reassembled::Complete(vec![ID; 20].into())));
}

#[test]
fn memory_is_bounded_for_each_peer_and_for_all_and_expired_messages_make_room() {
    let mut reassembly = Reassembly::new(SMALL_LIMITS);
    let [alice, bob, carol] = [1, 2, 3].map(|byte| Did([byte; 20]));
    // Returns the outcome and the total cost afterwards.
    let mut take = |peer: Did, envelope: &Envelope, now: WallMs| {
        let result = reassembly.take(peer, envelope, now);
        (result.map_or_else(|rejected| rejected.id(), |_| "taken"), reassembly.cost_bytes())
    };
    // No message gets all nine of its chunks.
    let total = 9;

    // Alice starts her three permitted messages, which cost 200 + 100 each.
    for id in 0..3 {
        let (outcome, _) = take(alice, &TestChunk { id, position: 0, total, bytes: 200 }.envelope(), NOW);
        assert_eq!(outcome, "taken");
    }
    let fourth_message = TestChunk { id: 3, position: 0, total, bytes: 1 }.envelope();
    assert_eq!(take(alice, &fourth_message, NOW), ("too-many-messages", 900));

    // One chunk that costs 400 fits her limit of 1,500, and a second does not.
    let (outcome, _) = take(alice, &TestChunk { id: 0, position: 1, total, bytes: 300 }.envelope(), NOW);
    assert_eq!(outcome, "taken");
    let over_peer_limit = TestChunk { id: 0, position: 2, total, bytes: 300 }.envelope();
    assert_eq!(take(alice, &over_peer_limit, NOW), ("peer-full", 1_300));

    // Bob can use exactly the 700 that remain of the total limit.
    let (outcome, _) = take(bob, &TestChunk { id: 0, position: 0, total, bytes: 300 }.envelope(), NOW);
    assert_eq!(outcome, "taken");
    let second_chunk = |bytes| TestChunk { id: 0, position: 1, total, bytes }.envelope();
    assert_eq!(take(bob, &second_chunk(201), NOW), ("reassembly-full", 1_700));
    assert_eq!(take(bob, &second_chunk(200), NOW), ("taken", 2_000));

    // Once those four messages have expired, there is room for Carol's.
    let issued = NOW.plus_ms(LIFETIME_MS + 1);
    let later = Envelope { issued, ..TestChunk { id: 0, position: 0, total, bytes: 200 }.envelope() };
    assert_eq!(take(carol, &later, issued), ("taken", 300), "the other peers' chunks have expired");
    reassembly.sweep(issued.plus_ms(LIFETIME_MS));
    assert_eq!((reassembly.cost_bytes(), reassembly.counters().expired), (300, 4), "Carol's is still valid");
    reassembly.sweep(issued.plus_ms(LIFETIME_MS + 1));
    assert_eq!((reassembly.cost_bytes(), reassembly.counters().expired), (0, 5));
    assert!(reassembly.peers.is_empty(), "peers without entries are removed");
}

#[test]
fn the_chunk_that_makes_a_message_too_long_is_rejected() {
    // Raise the peer's limit, so that only the limit of 1,000 bytes per message is in play.
    let mut reassembly = Reassembly::new(ReassemblyLimits { peer_cost_bytes: 2_000, ..SMALL_LIMITS });
    // 900 bytes are buffered, so 101 more exceed the limit by one.
    for position in 0..3 {
        let envelope = TestChunk { id: ID, position, total: 5, bytes: 300 }.envelope();
        assert!(reassembly.take(PEER, &envelope, NOW).is_ok());
    }
    let rejected =
        reassembly.take(PEER, &TestChunk { id: ID, position: 3, total: 5, bytes: 101 }.envelope(), NOW);
    assert_eq!(rejected, Err(Rejected::MessageTooLong { limit: 1_000 }));
}
