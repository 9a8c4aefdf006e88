//! The fair claim and every other limit, at their edges.

use super::*;
use crate::streams::slots::{DEFAULT_SUCCESSORS, SlotIndex};
use proptest::prelude::*;

fn slot(index: u16) -> Introducer {
    Introducer::Slot(SlotIndex::new(index))
}

fn production_limits() -> SlotLimits {
    SlotLimits::for_successors(DEFAULT_SUCCESSORS)
}

/// Charges streams until the introducer is refused. Returns how many were added, and the limit that was
/// reached.
fn fill(charges: &mut Charges, introducer: Introducer) -> (u32, CapacityLimit) {
    let before = charges.of(introducer);
    loop {
        match charges.room_for(introducer) {
            Ok(()) => charges.add(introducer),
            Err(limit) => return (charges.of(introducer) - before, limit),
        }
    }
}

#[test]
fn one_slot_may_have_its_floor_and_the_whole_pool() {
    let mut charges = Charges::new(production_limits());
    let pool = CapacityLimit::Pool { pool: 3_328 };
    assert_eq!(fill(&mut charges, slot(5)), (32 + 3_328, pool));
    assert_eq!((charges.pooled(), charges.over_floor()), (3_328, 1));
    assert_eq!(fill(&mut charges, slot(6)), (32, pool), "its floor is its own");
}

#[test]
fn a_slot_that_crosses_its_floor_counts_among_those_that_share() {
    let mut charges = Charges::new(production_limits());
    (0..32 + 1_664).for_each(|_| charges.add(slot(0)));
    assert_eq!(charges.room_for(slot(0)), Ok(()), "alone above its floor");
    assert_eq!(fill(&mut charges, slot(1)).0, 32 + 1_664);
    assert_eq!(charges.pooled(), 3_328, "two even shares are the whole pool");
    assert_eq!(charges.room_for(slot(0)), Err(CapacityLimit::Pool { pool: 3_328 }), "named before the claim");
    charges.remove(slot(1));
    let claim = CapacityLimit::Claim { claim: 1_664, over_floor: 2 };
    assert_eq!(charges.room_for(slot(0)), Err(claim));
}

#[test]
fn a_shrinking_claim_keeps_existing_streams_and_refuses_new_ones() {
    let mut charges = Charges::new(production_limits());
    (0..32 + 3_000).for_each(|_| charges.add(slot(0)));
    let claim = CapacityLimit::Claim { claim: 1_664, over_floor: 2 };
    let pool = CapacityLimit::Pool { pool: 3_328 };
    assert_eq!(fill(&mut charges, slot(1)), (32 + 328, pool));
    assert_eq!(charges.of(slot(0)), 3_032);
    assert_eq!(charges.room_for(slot(0)), Err(pool));
    (0..1_336).for_each(|_| charges.remove(slot(0)));
    assert_eq!(charges.of(slot(0)), 32 + 1_664);
    assert_eq!(charges.room_for(slot(0)), Err(claim), "exactly its claim");
    charges.remove(slot(0));
    assert_eq!(charges.room_for(slot(0)), Ok(()), "below it");
}

#[test]
fn the_pool_is_never_exceeded_although_claims_are_rounded_up() {
    for (over_floor, claim) in [(100, 34), (328, 11)] {
        let mut charges = Charges::new(production_limits());
        // In turn, so that all cross their floors before any has its claim.
        for _ in 0..32 + claim {
            for index in 0..over_floor {
                if charges.room_for(slot(index)).is_ok() {
                    charges.add(slot(index));
                }
            }
        }
        assert_eq!(charges.pooled(), 3_328, "{over_floor} slots of {claim} each would be more");
        assert_eq!(charges.over_floor(), u32::from(over_floor));
        let last = slot(over_floor - 1);
        assert!(charges.of(last) < 32 + claim);
        assert_eq!(charges.room_for(last), Err(CapacityLimit::Pool { pool: 3_328 }));
        charges.remove(last);
        assert_eq!(
            charges.room_for(slot(0)),
            Err(CapacityLimit::Claim { claim, over_floor: u32::from(over_floor) })
        );
    }
}

#[test]
fn a_whole_table_of_shares_is_15_616_streams() {
    let mut charges = Charges::new(production_limits());
    let total: u32 = (0..328)
        .map(slot)
        .chain([Introducer::Inbox, Introducer::Own])
        .map(|introducer| fill(&mut charges, introducer).0)
        .sum();
    assert_eq!(total, 15_616);
    assert_eq!(u64::from(total), production_limits().max_streams());
}

#[test]
fn inbox_and_self_have_shares_of_their_own() {
    let mut charges = Charges::new(production_limits());
    assert_eq!(fill(&mut charges, Introducer::Inbox), (768, CapacityLimit::Inbox { share: 768 }));
    assert_eq!(charges.room_for(Introducer::Own), Ok(()), "a flood of mail never refuses signalling");
    assert_eq!(fill(&mut charges, Introducer::Own), (1_024, CapacityLimit::SelfShare { share: 1_024 }));
    assert_eq!((charges.pooled(), charges.over_floor()), (0, 0), "neither takes from the pool");
    assert_eq!(charges.room_for(slot(0)), Ok(()));
}

#[test]
fn a_slot_that_does_not_exist_keeps_its_charges_and_gets_no_more() {
    let mut charges = Charges::new(production_limits());
    (0..100).for_each(|_| charges.add(slot(328)));
    charges.add(slot(340));
    assert_eq!((charges.no_slot(), charges.pooled(), charges.over_floor()), (101, 0, 0));
    assert_eq!(charges.room_for(slot(328)), Err(CapacityLimit::Floor { floor: 0 }));
    assert!(charges.slots().iter().all(|charged| *charged == 0));
    (0..100).for_each(|_| charges.remove(slot(328)));
    assert_eq!(charges.no_slot(), 1);
}

#[test]
fn a_slotless_sender_has_no_floor_but_a_fair_claim_on_the_pool() {
    let mut charges = Charges::new(production_limits());
    assert_eq!(fill(&mut charges, Introducer::Slotless), (3_328, CapacityLimit::Pool { pool: 3_328 }));
    assert_eq!(fill(&mut charges, slot(0)).0, 32, "floors are not touched");
    let mut charges = Charges::new(production_limits());
    (0..32 + 2_000).for_each(|_| charges.add(slot(0)));
    (0..1_000).for_each(|_| charges.add(Introducer::Slotless));
    let claim = CapacityLimit::Claim { claim: 1_664, over_floor: 2 };
    assert_eq!(charges.room_for(slot(0)), Err(claim));
}

#[test]
fn without_a_pool_the_floor_is_the_limit() {
    let mut charges = Charges::new(SlotLimits { pool: 0, ..production_limits() });
    assert_eq!(fill(&mut charges, slot(0)), (32, CapacityLimit::Floor { floor: 32 }));
    let mut charges = Charges::new(SlotLimits { floor: 0, pool: 3, ..production_limits() });
    assert_eq!(fill(&mut charges, slot(0)), (3, CapacityLimit::Pool { pool: 3 }));
}

/// Small limits, so that random walks meet them all.
const SMALL: SlotLimits = SlotLimits { slots: 4, floor: 2, pool: 5, inbox: 2, self_share: 3 };

fn introducers() -> impl Strategy<Value = Introducer> {
    prop_oneof![8 => (0u16..6).prop_map(slot), 1 => Just(Introducer::Inbox), 1 => Just(Introducer::Own),
        2 => Just(Introducer::Slotless)]
}

/// A reference model that recounts a plain list of streams.
fn may_have(streams: &[Introducer], introducer: Introducer) -> bool {
    let of = |introducer| streams.iter().filter(|stream| **stream == introducer).count() as u32;
    let floor = match introducer {
        Introducer::Inbox => return of(introducer) < SMALL.inbox,
        Introducer::Own => return of(introducer) < SMALL.self_share,
        Introducer::Slot(index) if index.get() >= SMALL.slots => return false,
        Introducer::Slot(_) => SMALL.floor,
        Introducer::Slotless => 0,
    };
    let slots = (0..SMALL.slots).map(|other| (slot(other), SMALL.floor));
    let all: Vec<_> = slots.chain([(Introducer::Slotless, 0)]).collect();
    let with_it = |other| of(other) + u32::from(other == introducer);
    let over_floor = all.iter().filter(|(other, floor)| with_it(*other) > *floor).count() as u32;
    let pooled: u32 = all.iter().map(|(other, floor)| of(*other).saturating_sub(*floor)).sum();
    let charged = of(introducer);
    charged < floor || (charged - floor < SMALL.pool.div_ceil(over_floor.max(1)) && pooled < SMALL.pool)
}

proptest! {
    #[test]
    fn charges_match_a_recount_after_any_additions_and_removals(
        steps in proptest::collection::vec((introducers(), 0usize..3), 1..120),
    ) {
        let mut charges = Charges::new(SMALL);
        let mut streams = Vec::new();
        for (introducer, act) in steps {
            let room = charges.room_for(introducer);
            prop_assert_eq!(room.is_ok(), may_have(&streams, introducer), "{:?} of {:?}", introducer, streams);
            let below_floor = matches!(introducer, Introducer::Slot(index) if index.get() < SMALL.slots)
                && charges.of(introducer) < SMALL.floor;
            prop_assert!(!below_floor || room.is_ok(), "below its floor no slot is refused");
            match act {
                0 => if let Some(at) = streams.iter().position(|stream| *stream == introducer) {
                    charges.remove(streams.swap_remove(at));
                },
                // Other actions add a stream even without room, as a restart under lower limits does.
                1 if room.is_err() => {}
                _ => {
                    charges.add(introducer);
                    streams.push(introducer);
                }
            }
            let mut recounted = Charges::new(SMALL);
            streams.iter().for_each(|stream| recounted.add(*stream));
            prop_assert_eq!(&recounted, &charges, "in whatever order");
        }
    }
}
