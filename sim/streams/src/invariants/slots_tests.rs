//! Tests of `streams/slots`.
//!
//! The receiver has three slots, and each origin starts one stream.

use super::*;
use crate::invariants::fake::{Ledger, RECEIVER, RETRANSMITTED, SENDER, SHORT_LIVED_SPENT_MS, short_lived};

fn slot(index: u16) -> SlotIndex {
    serde_json::from_value(index.into()).expect("a slot is a number")
}

/// Three slots with floors of two and a pool of two.
fn ledger() -> Ledger {
    ledger_with_pool(2)
}

fn ledger_with_pool(pool: u32) -> Ledger {
    ledger_with(2, pool)
}

fn ledger_with(floor: u32, pool: u32) -> Ledger {
    Ledger::configured(Slots::ID, |config| {
        config.slots = Some(SlotLimits { slots: 3, floor, pool, inbox: 1, self_share: 1 })
    })
}

/// The first transaction from `origin` arrives through `introducer` and gets `answer`. It has sequence 1, and
/// arrives at 1 ms on the receiver's clock, long before it is spent. It is marked as `RETRANSMITTED`, so that
/// the rules for new, in-order traffic do not apply to it.
fn request(ledger: &mut Ledger, origin: u16, introducer: Introducer, answer: Answer) {
    let first = short_lived(origin, RECEIVER, 1);
    ledger.arrived_through(RECEIVER, WallMs(1), &first, RETRANSMITTED, introducer);
    ledger.answered(RECEIVER, &first, RETRANSMITTED, answer);
}

fn admit(ledger: &mut Ledger, origin: u16, introducer: Introducer) {
    request(ledger, origin, introducer, Answer::Verdict(VerdictKind::First));
}

fn refuse(ledger: &mut Ledger, origin: u16, introducer: Introducer) {
    request(ledger, origin, introducer, Answer::Refused(CAPACITY));
}

#[test]
fn a_slot_is_not_refused_while_its_floor_or_the_pool_has_room() {
    // With four streams, slot 0 has used its floor of two and the whole pool, so only then may it be refused.
    for (own_streams, expected_violations) in [(0, 1), (1, 1), (2, 1), (3, 1), (4, 0)] {
        let mut ledger = ledger();
        (0..own_streams).for_each(|origin| admit(&mut ledger, origin, Introducer::Slot(slot(0))));
        // Slot 1 fills only its floor, and so leaves the pool to slot 0.
        (5..7).for_each(|origin| admit(&mut ledger, origin, Introducer::Slot(slot(1))));
        refuse(&mut ledger, 7, Introducer::Slot(slot(0)));
        assert_eq!(ledger.finish().len(), expected_violations, "{own_streams} streams of its own");
    }
}

#[test]
fn unspent_streams_may_not_exceed_a_share_or_the_pool() {
    let violations = |introducers: &[Introducer]| {
        let mut ledger = ledger();
        (0..).zip(introducers).for_each(|(origin, introducer)| admit(&mut ledger, origin, *introducer));
        ledger.finish().len()
    };
    let through_slot = |index| Introducer::Slot(slot(index));
    // Slot 0 uses its floor and the whole pool, so slot 1 may use only its floor.
    assert_eq!(violations(&[0, 0, 0, 0, 1, 1].map(through_slot)), 0);
    assert_eq!(
        violations(&[0, 0, 0, 0, 1, 1, 1].map(through_slot)),
        1,
        "three streams exceed the pool of two"
    );
    // The node itself and the inbox each have a share of one stream.
    assert_eq!(violations(&[Introducer::Own, Introducer::Inbox]), 0);
    assert_eq!(violations(&[Introducer::Own, Introducer::Own]), 1);
    assert_eq!(violations(&[Introducer::Inbox, Introducer::Inbox]), 1);
}

#[test]
fn charges_survive_a_restart() {
    let mut ledger = ledger();
    // Slot 0 takes two streams from the pool before the restart, and slot 1 takes a third after it.
    (0..4).for_each(|origin| admit(&mut ledger, origin, Introducer::Slot(slot(0))));
    ledger.restarted(RECEIVER);
    (4..7).for_each(|origin| admit(&mut ledger, origin, Introducer::Slot(slot(1))));
    assert_eq!(ledger.finish().len(), 1, "three streams exceed the pool of two");
}

#[test]
fn a_connection_gets_the_least_used_free_slot() {
    // Each list describes the `streams` that already exist, by the slot that each is charged to. Slot 2 is
    // always empty.
    let slot_1_below_floor = &[0, 0, 0, 1][..];
    let slot_1_at_floor = &[0, 0, 0, 1, 1][..];
    let one_stream_in_slot_0 = &[0][..];
    // `given_slots` lists the slots that successive connections are given. Each connection that passes over a
    // less used free slot is one violation. Only the streams within a slot's floor count as its use.
    for (floor, streams, given_slots, expected_violations) in [
        // Slots 2, 1 and 0 use 0, 1 and 2 streams of their floors, so this is the correct order.
        (2, slot_1_below_floor, &[2, 1, 0][..], 0),
        // The second connection passes over slot 1.
        (2, slot_1_below_floor, &[2, 0], 1),
        // The only connection passes over slot 2.
        (2, slot_1_below_floor, &[1], 1),
        // Both connections pass over slot 2.
        (2, slot_1_below_floor, &[0, 1], 2),
        // Slots 0 and 1 have both filled their floors, so either may follow slot 2.
        (2, slot_1_at_floor, &[2, 0], 0),
        // With a floor of 0 no stream counts, so slot 0 is as good as any although it has one.
        (0, one_stream_in_slot_0, &[0], 0),
    ] {
        let mut ledger = ledger_with(floor, 2);
        let node = NodeId(RECEIVER);
        let life = ledger.life(RECEIVER);
        for (origin, index) in (0..).zip(streams) {
            admit(&mut ledger, origin, Introducer::Slot(slot(*index)));
        }
        for index in given_slots {
            ledger.event(&Event::Seen(Observed::ConnectionAdmitted {
                node,
                life,
                peer: NodeId(SENDER),
                slot: slot(*index),
            }));
            // The invariant judges a new connection only at the next arrival, so an unrelated origin sends
            // one.
            ledger.arrived_through(
                RECEIVER,
                WallMs(1),
                &short_lived(9, RECEIVER, 1),
                RETRANSMITTED,
                Introducer::Own,
            );
        }
        let descriptions = ledger.finish();
        assert_eq!(descriptions.len(), expected_violations, "{streams:?}, {given_slots:?}: {descriptions:?}");
    }
}

#[test]
fn an_unanswered_arrival_may_move_a_spent_stream_off_its_slot() {
    let later = WallMs(2 * SHORT_LIVED_SPENT_MS);
    let transaction = |sequence| Transaction { expires: later, ..short_lived(0, RECEIVER, sequence) };
    let slot_0 = Introducer::Slot(slot(0));
    for (restarted_by, expected_violations) in [(Introducer::Inbox, 0), (slot_0, 1)] {
        let mut ledger = ledger();
        admit(&mut ledger, 0, slot_0);
        ledger.arrived_through(RECEIVER, later, &transaction(2), RETRANSMITTED, restarted_by);
        for advance in [transaction(3), transaction(4)] {
            ledger.arrived_through(RECEIVER, later, &advance, RETRANSMITTED, restarted_by);
            ledger.answered(RECEIVER, &advance, RETRANSMITTED, Answer::Verdict(VerdictKind::Advance));
        }
        let (node, life, peer) = (NodeId(RECEIVER), ledger.life(RECEIVER), NodeId(SENDER));
        ledger.event(&Event::Seen(Observed::ConnectionAdmitted { node, life, peer, slot: slot(0) }));
        ledger.arrived_through(RECEIVER, later, &transaction(5), RETRANSMITTED, slot_0);
        assert_eq!(ledger.finish().len(), expected_violations, "restarted by {restarted_by}");
    }
}

/// Gives slots 0 and 1 the numbers of streams in `streams`, with floors of two and a pool of four. Then
/// `pending` more streams arrive through slot 1 and stay unanswered. Finally, a new stream through slot 0
/// gets `answer`. Returns the number of violations.
fn violations_of_next_stream(streams: [u16; 2], pending: u16, answer: Answer) -> usize {
    let mut ledger = ledger_with_pool(4);
    let mut origins = 10..;
    for (index, streams) in (0..).zip(streams) {
        for _ in 0..streams {
            admit(&mut ledger, origins.next().unwrap(), Introducer::Slot(slot(index)));
        }
    }
    for _ in 0..pending {
        let first = short_lived(origins.next().unwrap(), RECEIVER, 1);
        ledger.arrived_through(RECEIVER, WallMs(1), &first, RETRANSMITTED, Introducer::Slot(slot(1)));
    }
    request(&mut ledger, origins.next().unwrap(), Introducer::Slot(slot(0)), answer);
    ledger.finish().len()
}

#[test]
fn above_its_floor_a_slot_has_its_share_of_the_pool_and_no_more() {
    let admission = Answer::Verdict(VerdictKind::First);
    let none_pending = 0;
    // `streams` has the numbers of streams in slots 0 and 1. The first two of each are within its floor.
    for (streams, has_share_left) in [
        // Slot 1 is at its floor, so the share of slot 0 is the whole pool of four. It uses 0, and then 3.
        ([2, 2], true),
        ([5, 2], true),
        // Slot 1 is above its floor, so the share of slot 0 is only two. It uses 1, 2 and then 3.
        ([3, 3], true),
        ([4, 3], false),
        ([5, 3], false),
        // Slot 1 uses three of the pool, and the last one is left for slot 0.
        ([2, 5], true),
    ] {
        // If slot 0 has some of its share left, only a refusal is a violation. Otherwise only an admission
        // is.
        let if_admitted = violations_of_next_stream(streams, none_pending, admission);
        let if_refused = violations_of_next_stream(streams, none_pending, Answer::Refused(CAPACITY));
        assert_eq!(
            (if_admitted, if_refused),
            (usize::from(!has_share_left), usize::from(has_share_left)),
            "{streams:?}"
        );
    }
    let pool_full = [4, 4];
    assert_eq!(
        violations_of_next_stream(pool_full, none_pending, Answer::Refused(CAPACITY)),
        0,
        "each slot uses its share of two, so slot 0 may be refused"
    );
}

#[test]
fn a_pending_arrival_can_justify_a_refusal() {
    // Slot 0 has half of the pool, and slot 1 is exactly at its floor. If an unanswered arrival has already
    // taken slot 1 above its floor, the share of slot 0 is halved and used up.
    let streams = [4, 2];
    let none_pending = 0;
    let one_pending = 1;
    assert_eq!(violations_of_next_stream(streams, none_pending, Answer::Refused(CAPACITY)), 1);
    assert_eq!(
        violations_of_next_stream(streams, one_pending, Answer::Refused(CAPACITY)),
        0,
        "slot 1 may be above its floor by now"
    );
    assert_eq!(
        violations_of_next_stream(streams, one_pending, Answer::Verdict(VerdictKind::First)),
        0,
        "slot 1 may also still be at its floor"
    );
}
