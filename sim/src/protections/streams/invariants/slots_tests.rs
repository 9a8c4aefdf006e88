//! Tests of `streams/slots`.

use super::*;
use crate::protections::streams::Config;
use crate::protections::streams::event::Observed;
use crate::protections::streams::invariants::available::CAPACITY;
use crate::protections::streams::invariants::fake::{COPY, Ledger, short_lived};
use crate::units::NodeId;
use groundhog_engine::streams::slots::{SlotIndex, SlotLimits};
use groundhog_engine::units::WallMs;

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
    let mut plan = Ledger::plan();
    plan.config.change(|config: &mut Config| {
        config.slots = Some(SlotLimits { slots: 3, floor, pool, inbox: 1, self_share: 1 })
    });
    Ledger::checking(Slots::ID, plan)
}

fn request(ledger: &mut Ledger, origin: u16, introducer: Introducer, answer: Answer) {
    let first = short_lived(origin, 3, 1);
    ledger.introduced(3, WallMs(1), &first, (COPY, introducer));
    ledger.answered(3, &first, COPY, answer);
}

fn admitted(ledger: &mut Ledger, origin: u16, introducer: Introducer) {
    request(ledger, origin, introducer, Answer::Verdict(VerdictKind::First));
}

fn refused(ledger: &mut Ledger, origin: u16, introducer: Introducer) {
    request(ledger, origin, introducer, Answer::Refused(CAPACITY));
}

#[test]
fn a_slot_is_not_refused_while_its_floor_or_the_pool_has_room() {
    // With four streams, the slot has used the whole pool.
    for (own, expected_violations) in [(0, 1), (1, 1), (2, 1), (3, 1), (4, 0)] {
        let mut ledger = ledger();
        (0..own).for_each(|origin| admitted(&mut ledger, origin, Introducer::Slot(slot(0))));
        (5..7).for_each(|origin| admitted(&mut ledger, origin, Introducer::Slot(slot(1))));
        refused(&mut ledger, 7, Introducer::Slot(slot(0)));
        assert_eq!(ledger.finish().len(), expected_violations, "{own} streams of its own");
    }
}

#[test]
fn unspent_streams_may_not_exceed_a_share_or_the_pool() {
    let violations = |introducers: &[Introducer]| {
        let mut ledger = ledger();
        (0..).zip(introducers).for_each(|(origin, introducer)| admitted(&mut ledger, origin, *introducer));
        ledger.finish().len()
    };
    let on = |index| Introducer::Slot(slot(index));
    assert_eq!(violations(&[on(0), on(0), on(0), on(0), on(1), on(1)]), 0);
    assert_eq!(violations(&[on(0), on(0), on(0), on(0), on(1), on(1), on(1)]), 1, "the pool has two");
    assert_eq!(violations(&[Introducer::Own, Introducer::Inbox]), 0);
    assert_eq!(violations(&[Introducer::Own, Introducer::Own]), 1);
    assert_eq!(violations(&[Introducer::Inbox, Introducer::Inbox]), 1);
}

#[test]
fn charges_survive_a_restart() {
    let mut ledger = ledger();
    (0..4).for_each(|origin| admitted(&mut ledger, origin, Introducer::Slot(slot(0))));
    ledger.restarted(3);
    (4..7).for_each(|origin| admitted(&mut ledger, origin, Introducer::Slot(slot(1))));
    assert_eq!(ledger.finish().len(), 1, "three streams exceed the pool of two");
}

#[test]
fn a_connection_gets_the_least_used_free_slot() {
    let less = &[0, 0, 0, 1][..];
    let full = &[0, 0, 0, 1, 1][..];
    for (floor, streams, slots, expected_violations) in [
        (2, less, &[2, 1, 0][..], 0),
        (2, less, &[2, 0], 1),
        (2, less, &[1], 1),
        (2, less, &[0, 1], 2),
        (2, full, &[2, 0], 0),
        (0, &less[..1], &[0], 0),
    ] {
        let mut ledger = ledger_with(floor, 2);
        let node = NodeId(3);
        let life = ledger.life(3);
        for (origin, index) in (0..).zip(streams) {
            admitted(&mut ledger, origin, Introducer::Slot(slot(*index)));
        }
        for index in slots {
            ledger.event(&Event::Seen(Observed::ConnectionAdmitted {
                node,
                life,
                peer: NodeId(1),
                slot: slot(*index),
            }));
            ledger.introduced(3, WallMs(1), &short_lived(9, 3, 1), (COPY, Introducer::Own));
        }
        let broken = ledger.finish();
        assert_eq!(broken.len(), expected_violations, "{streams:?}, {slots:?}: {broken:?}");
    }
}

/// Gives two slots `streams` streams, with floors of two and a pool of four, and leaves `pending` arrivals
/// unanswered at the second. A new stream through the first then gets `answer`. Returns the number of
/// violations.
fn one_more(streams: [u16; 2], pending: u16, answer: Answer) -> usize {
    let mut ledger = ledger_with_pool(4);
    let mut origins = (10..).step_by(1);
    for (index, streams) in (0..).zip(streams) {
        for _ in 0..streams {
            admitted(&mut ledger, origins.next().unwrap(), Introducer::Slot(slot(index)));
        }
    }
    for _ in 0..pending {
        let first = short_lived(origins.next().unwrap(), 3, 1);
        ledger.introduced(3, WallMs(1), &first, (COPY, Introducer::Slot(slot(1))));
    }
    request(&mut ledger, origins.next().unwrap(), Introducer::Slot(slot(0)), answer);
    ledger.finish().len()
}

#[test]
fn above_its_floor_a_slot_has_its_fair_claim_and_no_more() {
    let first = Answer::Verdict(VerdictKind::First);
    for (streams, claim_left) in
        [([2, 2], true), ([5, 2], true), ([3, 3], true), ([4, 3], false), ([5, 3], false), ([2, 5], true)]
    {
        let admits = one_more(streams, 0, first);
        let refuses = one_more(streams, 0, Answer::Refused(CAPACITY));
        assert_eq!((admits, refuses), (usize::from(!claim_left), usize::from(claim_left)), "{streams:?}");
    }
    let full = [4, 4];
    assert_eq!(one_more(full, 0, Answer::Refused(CAPACITY)), 0, "the pool is full, and the claim taken");
}

#[test]
fn a_pending_arrival_can_justify_a_refusal() {
    assert_eq!(one_more([4, 2], 0, Answer::Refused(CAPACITY)), 1);
    assert_eq!(one_more([4, 2], 1, Answer::Refused(CAPACITY)), 0, "the other may be above its floor by now");
    assert_eq!(
        one_more([4, 2], 1, Answer::Verdict(VerdictKind::First)),
        0,
        "the other slot may also still be at its floor"
    );
}
