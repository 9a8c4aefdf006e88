//! Tests that tombstones drop later copies of the chunks of a completed message.

use super::{CHUNK_BYTES, ID, LIFETIME_MS, PEER, TestChunk, chunked_message, single_chunk};
use crate::bugs::Bugs;
use crate::identity::Did;
use crate::streams::chunks::{Envelope, Reassembled, Reassembly, ReassemblyLimits};
use crate::streams::fixtures::{NOW, verified};
use crate::streams::window::{Window, observe};

#[test]
fn tombstones_expire_and_overflow_oldest_first() {
    let mut reassembly = Reassembly::new(ReassemblyLimits { tombstones: 2, ..ReassemblyLimits::DEFAULT });
    let expiry = NOW.plus_ms(LIFETIME_MS);
    let mut take = |id, now| match reassembly.take(PEER, &single_chunk(id), now) {
        Ok(Reassembled::Complete(_)) => "complete",
        Ok(Reassembled::AlreadyComplete) => "already complete",
        other => panic!("{other:?}"),
    };
    let (first, second, third) = (1, 2, 3);
    assert_eq!([take(first, NOW), take(second, NOW)], ["complete"; 2]);
    // A message and its tombstone last up to and including the time of expiry.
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
                    let (verdict, _undo) = observe(&mut window, sequence, reassembled.digest());
                    verdicts.push(verdict.kind().id());
                }
            }
        }
    }
    assert_eq!(verdicts, ["first", "replay"]);
    assert_eq!(reassembly.counters().completed, 3);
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
