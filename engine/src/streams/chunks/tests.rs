//! Tests of splitting messages into chunks and of reassembling them.
//!
//! An *envelope* is the signed transaction that carries one chunk. Tests of whole messages use real envelopes
//! from [`chunked_message`]. Tests of the limits use unsigned ones from [`TestChunk`], with [`SMALL_LIMITS`].
//! A *tombstone* remembers a completed message, so that later copies of its chunks are dropped.
//!
//! `cut` splits a message, and `Reassembly::take` buffers one chunk. `Envelope::open` decodes the completed
//! message and checks it against that envelope.

use super::*;
use crate::streams::fixtures::{CRYPTO, NETWORK, NOW, origin_signer, receiver, verified};
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, LIFETIME_MAX_MS};
use crate::streams::window::{Window, observe};
use crate::{bugs::Bugs, identity::delegation::CLOCK_TOLERANCE_MS};
use proptest::prelude::*;

const PEER: Did = Did([7; 20]);
const OTHER_PEER: Did = Did([8; 20]);

/// The transaction id of a test's message, if it needs only one.
const ID: u8 = 1;

/// The sequence of every [`chunked_message`].
const MESSAGE_SEQUENCE: u64 = 40;

/// The sequence of every [`TestChunk`], and of transactions whose sequence does not matter.
const ANY_SEQUENCE: u64 = 1;

const CHUNK_BYTES: usize = 1_024;

/// The lifetime of every [`TestChunk`].
const LIFETIME_MS: u64 = 1_000;

/// A buffered chunk costs its length plus `slot_cost_bytes`.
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

fn draft<'a>(id: u8, sequence: u64, data: &'a [u8]) -> Draft<'a> {
    Draft {
        destination: receiver().account(),
        id: TransactionId([id; 16]),
        sequence: Sequence(sequence),
        reply_via: None,
        data,
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    }
}

/// Signs a draft. All of these tests use the same origin.
fn signed(draft: &Draft<'_>) -> Payload {
    let origin = origin_signer();
    Payload::sign(Transaction::sign(draft, &origin, NETWORK, CRYPTO).unwrap(), &origin, NETWORK, CRYPTO)
}

fn parse_envelope(payload: &Payload) -> Result<Envelope, NoEnvelope> {
    Envelope::of(&verified(payload.transaction.clone(), Bugs::NONE))
}

/// A message with `data_bytes` bytes after its kind, and the envelopes of its chunks.
fn chunked_message(id: u8, data_bytes: usize, chunk_bytes: usize) -> (Payload, Vec<Envelope>) {
    let mut data = vec![MessageKind::Custom as u8];
    // The content varies with the offset and the id.
    data.extend((0..data_bytes).map(|offset| (offset * 31 + usize::from(id)) as u8));
    let original = signed(&draft(id, MESSAGE_SEQUENCE, &data));
    let envelopes = cut(&original, chunk_bytes).unwrap().map(|chunk| {
        let encoded = chunk.encode();
        parse_envelope(&signed(&draft(id, MESSAGE_SEQUENCE, &encoded))).unwrap()
    });
    let envelopes = envelopes.collect();
    (original, envelopes)
}

/// Chunk number `position` of the `total` chunks of message `id`. Its data is `id`, repeated `bytes` times.
struct TestChunk {
    id: u8,
    position: u32,
    total: u32,
    bytes: usize,
}

impl TestChunk {
    /// An envelope that is issued at [`NOW`] and valid for [`LIFETIME_MS`].
    fn envelope(self) -> Envelope {
        let Self { id, position, total, bytes } = self;
        Envelope {
            origin: Did([1; 20]),
            id: TransactionId([id; 16]),
            sequence: Sequence(ANY_SEQUENCE),
            issued: NOW,
            lifetime_ms: LIFETIME_MS,
            chunk: Chunk { position, total, data: vec![id; bytes].into() },
        }
    }
}

/// The envelope of a short message that has only one chunk.
fn single_chunk(id: u8) -> Envelope {
    TestChunk { id, position: 0, total: 1, bytes: 5 }.envelope()
}

#[test]
fn a_message_is_reassembled_from_its_chunks_once() {
    let (original, envelopes) = chunked_message(ID, 10_000, CHUNK_BYTES);
    assert_eq!(envelopes.len(), original.encoded().len().div_ceil(CHUNK_BYTES));
    let mut reassembly = Reassembly::default();
    let (last, others) = envelopes.split_last().unwrap();
    // All chunks but the last arrive in reverse order, and one of them twice.
    for envelope in others.iter().rev() {
        assert_eq!(reassembly.take(PEER, envelope, NOW), Ok(Reassembled::Waits));
    }
    assert_eq!(reassembly.take(PEER, &others[3], NOW), Ok(Reassembled::Duplicate));
    let Ok(Reassembled::Complete(message)) = reassembly.take(PEER, last, NOW) else { panic!("not complete") };
    assert_eq!(&message, original.encoded());
    assert_eq!(last.open(message).unwrap().transaction.digest(), original.transaction.digest());
    assert_eq!((reassembly.cost_bytes(), reassembly.pending_messages()), (0, 0));
    // The tombstone stops a full retransmission.
    for envelope in &envelopes {
        assert_eq!(reassembly.take(PEER, envelope, NOW), Ok(Reassembled::AlreadyComplete));
    }
    let expected = ReassemblyCounters {
        completed: 1,
        duplicates: 1,
        after_completion: envelopes.len() as u64,
        ..ReassemblyCounters::default()
    };
    assert_eq!(*reassembly.counters(), expected);
}

#[test]
fn cut_enforces_its_limits() {
    let (original, envelopes) = chunked_message(ID, 100, CHUNK_DATA_MAX_BYTES);
    assert_eq!(envelopes.len(), 1, "one chunk is enough for what fits it");
    for bytes in [0, CHUNK_DATA_MIN_BYTES - 1, CHUNK_DATA_MAX_BYTES + 1] {
        assert_eq!(cut(&original, bytes).map(|_| ()), Err(CutError::ChunkSize { bytes }));
    }
    let nested = signed(&draft(ID, ANY_SEQUENCE, &envelopes[0].chunk.encode()));
    assert_eq!(cut(&nested, CHUNK_BYTES).map(|_| ()), Err(CutError::Nested));
    let longest = signed(&draft(ID, ANY_SEQUENCE, &vec![MessageKind::Custom as u8; MESSAGE_MAX_BYTES]));
    let bytes = longest.encoded().len();
    assert_eq!(cut(&longest, CHUNK_BYTES).map(|_| ()), Err(CutError::MessageTooLong { bytes }));
    // The longest message, split into the smallest chunks, has exactly the maximum number of chunks.
    assert_eq!(MESSAGE_MAX_BYTES.div_ceil(CHUNK_DATA_MIN_BYTES), 58_594);
    assert_eq!(CHUNKS_MAX, 58_594);
}

#[test]
fn a_full_chunk_in_its_envelope_fits_a_frame() {
    // The position, total and sequence are large, so that the envelope is as long as it can be.
    let chunk = Chunk { position: 58_000, total: 58_001, data: vec![1; CHUNK_DATA_MAX_BYTES].into() };
    let envelope = signed(&draft(ID, u64::MAX, &chunk.encode()));
    let frame_bytes = 64 * 1_024;
    assert!(envelope.encoded().len() <= frame_bytes);
    assert_eq!(parse_envelope(&envelope).unwrap().chunk, chunk);
}

#[test]
fn other_kinds_and_malformed_chunks_are_not_envelopes() {
    let read = |data: &[u8]| parse_envelope(&signed(&draft(ID, ANY_SEQUENCE, data)));
    assert_eq!(read(&[MessageKind::Custom as u8]).unwrap_err(), NoEnvelope::OtherKind);
    let encoded = single_chunk(ID).chunk.encode();
    for length in 1..encoded.len() {
        assert!(matches!(read(&encoded[..length]), Err(NoEnvelope::Wire(_))), "{length} bytes");
    }
    let too_long = [encoded.as_slice(), &[0]].concat();
    assert!(read(&too_long).is_err());
}

#[test]
fn nested_chunks_and_messages_that_differ_from_their_envelopes_are_refused() {
    let inner = signed(&draft(ID, ANY_SEQUENCE, &single_chunk(ID).chunk.encode()));
    let (original, envelopes) = chunked_message(ID, 100, CHUNK_BYTES);
    // The message's envelope opens only that message: not a chunk, another transaction or garbage.
    let outer = &envelopes[0];
    assert_eq!(outer.open(inner.encoded().clone()).unwrap_err(), NotLogical::Nested);
    let data = [MessageKind::Custom as u8];
    let other_id = draft(ID + 1, MESSAGE_SEQUENCE, &data);
    let other_sequence = draft(ID, MESSAGE_SEQUENCE + 1, &data);
    let other_lifetime = Draft { lifetime_ms: 5, ..draft(ID, MESSAGE_SEQUENCE, &data) };
    for other in [other_id, other_sequence, other_lifetime] {
        let refused = outer.open(signed(&other).encoded().clone());
        assert_eq!(refused.unwrap_err().id(), "other-transaction");
    }
    assert_eq!(outer.open(Bytes::from_static(b"nothing")).unwrap_err().id(), "undecodable");
    assert!(outer.open(original.encoded().clone()).is_ok());
}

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
    // The earliest and latest valid times, and the longest chunk, are accepted.
    let edges = [
        (valid.clone(), WallMs(NOW.0 - CLOCK_TOLERANCE_MS)),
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
    // `sweep` removes whatever has expired by the given time.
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

#[test]
fn tombstones_expire_and_overflow_oldest_first() {
    let mut reassembly = Reassembly::new(SMALL_LIMITS);
    let expiry = NOW.plus_ms(LIFETIME_MS);
    let mut take = |id, now| match reassembly.take(PEER, &single_chunk(id), now) {
        Ok(Reassembled::Complete(_)) => "complete",
        Ok(Reassembled::AlreadyComplete) => "already complete",
        other => panic!("{other:?}"),
    };
    let (first, second, third) = (1, 2, 3);
    assert_eq!([take(first, NOW), take(second, NOW)], ["complete"; 2]);
    assert_eq!([take(first, expiry), take(second, expiry)], ["already complete"; 2]);

    // There is room for only two tombstones.
    assert_eq!(take(third, expiry), "complete");
    assert_eq!(take(second, expiry), "already complete");
    assert_eq!(take(first, expiry), "complete", "its tombstone was the oldest of three");
    // `third` displaced the tombstone of `first`, and `first` then displaced that of `second`.
    assert_eq!(reassembly.counters().tombstones_overflowed, 2);

    let expired = reassembly.take(PEER, &single_chunk(first), expiry.plus_ms(1));
    assert_eq!(expired.unwrap_err().id(), "expired");
    reassembly.sweep(expiry.plus_ms(1));
    assert!(reassembly.peers.is_empty(), "expired tombstones are removed");
}

/// Once its tombstone is gone, a message is reassembled again, and its stream's window rejects it.
#[test]
fn a_retransmission_without_a_tombstone_is_refused_by_the_replay_window() {
    let mut reassembly = Reassembly::new(ReassemblyLimits { tombstones: 1, ..ReassemblyLimits::DEFAULT });
    let mut window: Option<Window> = None;
    let mut verdicts = Vec::new();
    // The other message displaces the only tombstone before the retransmission arrives.
    let other_id = ID + 1;
    for id in [ID, other_id, ID] {
        let (_, envelopes) = chunked_message(id, 3_000, CHUNK_BYTES);
        for envelope in &envelopes {
            if let Reassembled::Complete(message) = reassembly.take(PEER, envelope, NOW).unwrap() {
                let reassembled = verified(envelope.open(message).unwrap().transaction, Bugs::NONE);
                // Both messages have the same sequence, so only the first is passed to the window.
                if id == ID {
                    let sequence = reassembled.transaction().sequence;
                    // `observe` checks a transaction against the window, and records it if it is new.
                    let (verdict, _undo) = observe(&mut window, sequence, reassembled.digest());
                    verdicts.push(verdict.kind().id());
                }
            }
        }
    }
    assert_eq!(verdicts, ["first", "replay"]);
    assert_eq!(reassembly.counters().completed, 3);
}

#[derive(Clone, Debug)]
enum Action {
    /// Delivers one chunk of one of the messages, `times` times in a row.
    Chunk { message: usize, chunk: prop::sample::Index, times: u8 },
    /// Advances the clock.
    Wait { ms: u64 },
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn any_order_duplication_and_loss_of_chunks_gives_exactly_the_messages_or_nothing(
        sizes in proptest::collection::vec(1usize..6_000, 1..4),
        actions in proptest::collection::vec(
            prop_oneof![
                30 => (0usize..4, any::<prop::sample::Index>(), 1u8..3)
                    .prop_map(|(message, chunk, times)| Action::Chunk { message, chunk, times }),
                1 => (0u64..300_000).prop_map(|ms| Action::Wait { ms }),
            ],
            1..120,
        ),
    ) {
        let messages: Vec<_> =
            sizes.iter().zip(0u8..).map(|(bytes, id)| chunked_message(id, *bytes, CHUNK_BYTES)).collect();
        let limits = ReassemblyLimits {
            pending_messages: 2,
            cost_bytes: 9_000,
            peer_cost_bytes: 9_000,
            ..ReassemblyLimits::DEFAULT
        };
        let mut reassembly = Reassembly::new(limits);
        let mut now = NOW;
        for action in actions {
            match action {
                Action::Wait { ms } => now = now.plus_ms(ms),
                Action::Chunk { message, chunk, times } => {
                    let (original, envelopes) = &messages[message % messages.len()];
                    let envelope = chunk.get(envelopes);
                    for _ in 0..times {
                        if let Ok(Reassembled::Complete(message)) = reassembly.take(PEER, envelope, now) {
                            prop_assert_eq!(&message, original.encoded());
                            prop_assert!(envelope.open(message).is_ok());
                        }
                    }
                }
            }
            // Recompute the cost from the buffers, with the default overhead per chunk.
            let overhead_bytes = 128;
            let waiting = reassembly.peers.values().flat_map(|peer| peer.pending.values());
            let cost: usize = waiting.map(|pending| {
                pending.chunks.values().map(|chunk| chunk.len() + overhead_bytes).sum::<usize>()
            }).sum();
            prop_assert_eq!(reassembly.cost_bytes(), cost);
            prop_assert!(cost <= limits.cost_bytes && reassembly.pending_messages() <= 2);
        }
    }

    #[test]
    fn every_message_whose_chunks_all_arrive_is_reassembled_once(
        order in Just((0..18usize).collect::<Vec<_>>()).prop_shuffle(),
        repeats in proptest::collection::vec(0..18usize, 0..30),
    ) {
        // Three messages of six chunks each.
        let messages = [1, 2, 3].map(|id| chunked_message(id, 5_500, CHUNK_BYTES));
        let chunks: Vec<_> = messages.iter().flat_map(|(_, envelopes)| envelopes).collect();
        prop_assert_eq!(chunks.len(), 18);
        let mut reassembly = Reassembly::default();
        let mut complete = 0;
        for index in order.iter().chain(&repeats) {
            if let Reassembled::Complete(_) = reassembly.take(PEER, chunks[*index], NOW).unwrap() {
                complete += 1;
            }
        }
        prop_assert_eq!(complete, 3);
    }
}

#[test]
fn the_tombstones_of_departed_peers_do_not_accumulate() {
    let mut reassembly = Reassembly::default();
    // Each peer completes one message, one lifetime after the previous peer, and never returns.
    for number in 0..100 {
        let now = NOW.plus_ms(u64::from(number) * LIFETIME_MS);
        let whole =
            Envelope { issued: now, ..TestChunk { id: number, position: 0, total: 1, bytes: 10 }.envelope() };
        assert!(matches!(reassembly.take(Did([number; 20]), &whole, now), Ok(Reassembled::Complete(_))));
    }
    assert_eq!(reassembly.peers(), 2, "only the last two messages have not expired");
}
