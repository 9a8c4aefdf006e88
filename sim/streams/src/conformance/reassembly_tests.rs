//! Tests of the model of reassembly.

use super::super::audit::{Component, violated_by};
use super::*;

/// The first of `total` chunks, which expires at 10 ms.
fn first_chunk(origin: Did, total: u32) -> Envelope {
    Envelope {
        origin,
        id: TransactionId([0; 16]),
        sequence: Sequence(0),
        issued: WallMs(0),
        lifetime_ms: 10,
        chunk: Chunk { position: 0, total, data: Bytes::from_static(b"data") },
    }
}

/// Sends a message of one chunk twice to an engine with room for `engine_tombstones`, and tells the model
/// that the engine answered the repeat with `second_outcome`. Returns the violated invariants.
fn retransmit(engine_tombstones: usize, second_outcome: &str) -> Vec<&'static str> {
    violated_by(Component::Reassembly, |auditor| {
        let peer = Did([1; 20]);
        let envelope = first_chunk(peer, 1);
        let limits = ReassemblyLimits::DEFAULT;
        let mut engine = Reassembly::new(ReassemblyLimits { tombstones: engine_tombstones, ..limits });
        let mut model = ReassemblyModel::new(limits, auditor);
        engine.take(peer, &envelope, WallMs(10)).unwrap();
        model.check(peer, &envelope, WallMs(10), "complete", &engine);
        model.check_admitted(peer, &envelope, &engine);
        engine.take(peer, &envelope, WallMs(10)).unwrap();
        model.check(peer, &envelope, WallMs(10), second_outcome, &engine);
    })
}

#[test]
fn an_ignored_or_missing_tombstone_is_a_violation() {
    let one_tombstone = 1;
    let no_tombstones = 0;
    assert!(retransmit(one_tombstone, "already-complete").is_empty());
    // The engine has the tombstone, but completes the message again.
    assert_eq!(retransmit(one_tombstone, "complete"), ["links/reassembly"]);
    // The outcome is right, but the engine has kept no tombstone.
    assert_eq!(retransmit(no_tombstones, "already-complete"), ["links/reassembly"]);
}

#[test]
fn another_peers_chunks_may_be_removed_only_once_they_have_expired() {
    let violations_at = |second_chunk_at| {
        violated_by(Component::Reassembly, |auditor| {
            let mut engine = Reassembly::default();
            let mut model = ReassemblyModel::new(ReassemblyLimits::DEFAULT, auditor);
            for (peer, now) in [(Did([1; 20]), WallMs(0)), (Did([2; 20]), second_chunk_at)] {
                let envelope = Envelope { issued: now, ..first_chunk(peer, 2) };
                engine.sweep(WallMs(11));
                engine.take(peer, &envelope, now).unwrap();
                model.check(peer, &envelope, now, "waits", &engine);
            }
        })
    };
    assert!(violations_at(WallMs(11)).is_empty());
    assert_eq!(violations_at(WallMs(10)), ["links/reassembly"]);
}

#[test]
fn the_entry_of_a_message_has_a_cost_once_the_free_ones_are_used() {
    let violated = violated_by(Component::Reassembly, |auditor| {
        // This is room for the chunks of 1,029 messages, but with their entries only for 1,025.
        let limits = ReassemblyLimits { cost_bytes: 1_025 * 132 + 640, ..ReassemblyLimits::DEFAULT };
        let mut engine = Reassembly::new(limits);
        let mut model = ReassemblyModel::new(limits, auditor);
        for number in 0..1_026_u128 {
            let peer = Did([number as u8 % 3; 20]);
            let envelope = Envelope { id: TransactionId(number.to_be_bytes()), ..first_chunk(peer, 2) };
            let outcome =
                engine.take(peer, &envelope, WallMs(0)).map_or_else(|error| error.id(), |_| "waits");
            model.check(peer, &envelope, WallMs(0), outcome, &engine);
        }
        assert_eq!(engine.pending_messages(), 1_025);
    });
    assert!(violated.is_empty());
}

#[test]
fn only_a_connected_peer_may_keep_another_one_out() {
    let violations = |has_left| {
        violated_by(Component::Reassembly, |auditor| {
            let [visitor, honest] = [Did([1; 20]), Did([2; 20])];
            let one_chunk = ReassemblyLimits { cost_bytes: 200, ..ReassemblyLimits::DEFAULT };
            // Outside a node, the engine evicts nobody.
            let mut engine = Reassembly::new(one_chunk);
            let mut model = ReassemblyModel::new(one_chunk, auditor);
            for peer in [visitor, honest] {
                model.connect(peer);
                let envelope = first_chunk(peer, 2);
                let outcome =
                    engine.take(peer, &envelope, WallMs(0)).map_or_else(|error| error.id(), |_| "waits");
                model.check(peer, &envelope, WallMs(0), outcome, &engine);
                if has_left {
                    model.disconnect(peer);
                }
            }
        })
    };
    assert!(violations(false).is_empty());
    assert_eq!(violations(true), ["links/reassembly"]);
}

#[test]
fn only_the_least_recently_active_departed_peer_is_evicted() {
    // Peers 1 and 2 have left, and peer 3 is connected. Their chunks fill the memory when that of peer 4 arrives.
    for (evicted, is_allowed) in [(&[1_u8][..], true), (&[2], false), (&[1, 2], false), (&[3], false)] {
        let violated = violated_by(Component::Reassembly, |auditor| {
            let limits = ReassemblyLimits { cost_bytes: 3 * 132, ..ReassemblyLimits::DEFAULT };
            let mut model = ReassemblyModel::new(limits, auditor);
            let peer = |number| Did([number; 20]);
            model.connect(peer(3));
            model.connect(peer(4));
            for newest in 1..=4 {
                let mut engine = Reassembly::new(limits);
                for kept in (1..=newest).filter(|number| newest < 4 || !evicted.contains(number)) {
                    engine.take(peer(kept), &first_chunk(peer(kept), 2), WallMs(0)).unwrap();
                }
                model.check(peer(newest), &first_chunk(peer(newest), 2), WallMs(0), "waits", &engine);
            }
            for departed in [1, 2] {
                let has_lost_chunks = model.take_eviction(peer(departed), &first_chunk(peer(departed), 2));
                assert_eq!(has_lost_chunks, evicted.contains(&departed));
            }
        });
        assert_eq!(violated.is_empty(), is_allowed, "{evicted:?}");
    }
}

#[test]
fn a_chunk_may_be_refused_for_any_of_its_defects() {
    for (outcome, is_allowed) in [("expired", true), ("no-such-position", true), ("chunk-length", false)] {
        let violated = violated_by(Component::Reassembly, |auditor| {
            let peer = Did([1; 20]);
            let mut model = ReassemblyModel::new(ReassemblyLimits::DEFAULT, auditor);
            model.check(peer, &first_chunk(peer, 0), WallMs(11), outcome, &Reassembly::default());
        });
        assert_eq!(violated.is_empty(), is_allowed, "{outcome}");
    }
}
