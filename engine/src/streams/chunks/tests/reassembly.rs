//! Reassembly yields the original message or nothing, even if chunks are reordered, repeated or lost.

use super::{CHUNK_BYTES, ID, PEER, chunked_message};
use crate::streams::chunks::{Reassembled, Reassembly, ReassemblyCounters, ReassemblyLimits};
use crate::streams::fixtures::NOW;
use proptest::prelude::*;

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
    // The completed message is remembered, so a full retransmission is dropped.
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

#[derive(Clone, Debug)]
enum Action {
    /// Delivers one chunk of one of the messages, `times` times in a row.
    Deliver { message: usize, chunk: prop::sample::Index, times: u8 },
    /// Advances the clock.
    Wait { ms: u64 },
}

/// Random actions, of which about one in 30 is a wait.
fn actions() -> impl Strategy<Value = Action> {
    let deliver = (0usize..4, any::<prop::sample::Index>(), 1u8..3)
        .prop_map(|(message, chunk, times)| Action::Deliver { message, chunk, times });
    let wait = (0u64..300_000).prop_map(|ms| Action::Wait { ms });
    prop_oneof![30 => deliver, 1 => wait]
}

/// Adds up the cost of every buffered chunk: its length plus the default overhead.
fn recomputed_cost(reassembly: &Reassembly) -> usize {
    const OVERHEAD_BYTES: usize = 128;
    let incomplete_messages = reassembly.peers.values().flat_map(|peer| peer.pending.values());
    let chunks = incomplete_messages.flat_map(|message| message.chunks.values());
    chunks.map(|chunk| chunk.len() + OVERHEAD_BYTES).sum()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn any_order_duplication_and_loss_of_chunks_gives_exactly_the_messages_or_nothing(
        sizes in proptest::collection::vec(1usize..6_000, 1..4),
        actions in proptest::collection::vec(actions(), 1..120),
    ) {
        let messages: Vec<_> =
            sizes.iter().zip(0u8..).map(|(bytes, id)| chunked_message(id, *bytes, CHUNK_BYTES)).collect();
        // Three messages of up to 6,000 bytes can exceed these limits, so some chunks find no room.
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
                Action::Deliver { message, chunk, times } => {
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
            let cost = recomputed_cost(&reassembly);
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
