//! Tests of each limit on new streams at its boundary, and a comparison with a model that recounts.

use super::*;
use crate::streams::slots::{DEFAULT_SUCCESSORS, SlotIndex};
use proptest::prelude::*;

// The production limits.
const SLOTS: u16 = 328;
const FLOOR: u32 = 32;
const POOL: u32 = 3_328;

/// The claim of each slot if two are above their floors.
const HALF_POOL: u32 = 1_664;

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

/// Like [`fill`], but returns only the number of streams.
fn streams_that_fit(charges: &mut Charges, introducer: Introducer) -> u32 {
    let (added, _limit) = fill(charges, introducer);
    added
}

/// Charges `count` streams without checking for room.
fn add_streams(charges: &mut Charges, introducer: Introducer, count: u32) {
    (0..count).for_each(|_| charges.add(introducer));
}

fn remove_streams(charges: &mut Charges, introducer: Introducer, count: u32) {
    (0..count).for_each(|_| charges.remove(introducer));
}

#[test]
fn one_slot_may_have_its_floor_and_the_whole_pool() {
    let mut charges = Charges::new(production_limits());
    let pool = CapacityLimit::Pool { pool: POOL };
    assert_eq!(fill(&mut charges, slot(5)), (FLOOR + POOL, pool));
    assert_eq!((charges.pooled(), charges.over_floor()), (POOL, 1));
    assert_eq!(fill(&mut charges, slot(6)), (FLOOR, pool), "another slot still gets its floor");
}

#[test]
fn a_slot_that_crosses_its_floor_counts_among_those_that_share() {
    let mut charges = Charges::new(production_limits());
    add_streams(&mut charges, slot(0), FLOOR + HALF_POOL);
    assert_eq!(charges.room_for(slot(0)), Ok(()), "alone above its floor");
    assert_eq!(streams_that_fit(&mut charges, slot(1)), FLOOR + HALF_POOL);
    assert_eq!(charges.pooled(), POOL, "two equal claims are the whole pool");
    assert_eq!(
        charges.room_for(slot(0)),
        Err(CapacityLimit::Pool { pool: POOL }),
        "the pool is checked first"
    );

    // Once the pool has room again, slot 0 is refused because of its claim.
    charges.remove(slot(1));
    let claim = CapacityLimit::Claim { claim: HALF_POOL, over_floor: 2 };
    assert_eq!(charges.room_for(slot(0)), Err(claim));
}

#[test]
fn a_shrinking_claim_keeps_existing_streams_and_refuses_new_ones() {
    let mut charges = Charges::new(production_limits());
    add_streams(&mut charges, slot(0), FLOOR + 3_000);
    let claim = CapacityLimit::Claim { claim: HALF_POOL, over_floor: 2 };
    let pool = CapacityLimit::Pool { pool: POOL };

    // Slot 1 gets the rest of the pool. Two slots now share it, which halves the claim of slot 0. That slot
    // keeps all its streams.
    assert_eq!(fill(&mut charges, slot(1)), (FLOOR + (POOL - 3_000), pool));
    assert_eq!(charges.of(slot(0)), FLOOR + 3_000);
    assert_eq!(charges.room_for(slot(0)), Err(pool));

    // Slot 0 gets a new stream only when it is below its new claim.
    remove_streams(&mut charges, slot(0), 3_000 - HALF_POOL);
    assert_eq!(charges.of(slot(0)), FLOOR + HALF_POOL);
    assert_eq!(charges.room_for(slot(0)), Err(claim), "exactly its claim");
    charges.remove(slot(0));
    assert_eq!(charges.room_for(slot(0)), Ok(()), "below it");
}

#[test]
fn the_pool_is_never_exceeded_although_claims_are_rounded_up() {
    // Each case has the number of slots that go above their floors, and their claim: ceil(POOL / slots).
    for (over_floor, claim) in [(100, 34), (SLOTS, 11)] {
        let mut charges = Charges::new(production_limits());
        // Add streams round-robin, so that all slots cross their floors before any reaches its claim.
        for _ in 0..FLOOR + claim {
            for index in 0..over_floor {
                if charges.room_for(slot(index)).is_ok() {
                    charges.add(slot(index));
                }
            }
        }
        assert_eq!(
            charges.pooled(),
            POOL,
            "{over_floor} slots with a claim of {claim} must fill the pool exactly"
        );
        assert_eq!(charges.over_floor(), u32::from(over_floor));
        // The pool ran out before the last slot reached its claim. The first slot did reach it.
        let last = slot(over_floor - 1);
        assert!(charges.of(last) < FLOOR + claim);
        assert_eq!(charges.room_for(last), Err(CapacityLimit::Pool { pool: POOL }));
        // Once the pool has room, the first slot is refused because of its claim.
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
    let total: u32 = (0..SLOTS)
        .map(slot)
        .chain([Introducer::Inbox, Introducer::Own])
        .map(|introducer| streams_that_fit(&mut charges, introducer))
        .sum();
    // 328 floors of 32, the pool of 3,328, 768 for the inbox and 1,024 for signalling.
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
    // Slots are numbered from 0, so neither of these exists. A restart with fewer slots leaves such streams.
    add_streams(&mut charges, slot(SLOTS), 100);
    let another_missing_slot = slot(SLOTS + 12);
    charges.add(another_missing_slot);
    assert_eq!((charges.streams_without_slot(), charges.pooled(), charges.over_floor()), (101, 0, 0));
    assert_eq!(charges.room_for(slot(SLOTS)), Err(CapacityLimit::Floor { floor: 0 }));
    assert!(charges.slots().iter().all(|charged| *charged == 0));
    remove_streams(&mut charges, slot(SLOTS), 100);
    assert_eq!(charges.streams_without_slot(), 1);
}

#[test]
fn a_slotless_sender_has_no_floor_but_a_fair_claim_on_the_pool() {
    let mut charges = Charges::new(production_limits());
    assert_eq!(fill(&mut charges, Introducer::Slotless), (POOL, CapacityLimit::Pool { pool: POOL }));
    assert_eq!(streams_that_fit(&mut charges, slot(0)), FLOOR, "a slot still gets its floor");
}

#[test]
fn slotless_senders_count_as_one_slot_above_its_floor() {
    let mut charges = Charges::new(production_limits());
    add_streams(&mut charges, slot(0), FLOOR + 2_000);
    add_streams(&mut charges, Introducer::Slotless, 1_000);
    let claim = CapacityLimit::Claim { claim: HALF_POOL, over_floor: 2 };
    assert_eq!(charges.room_for(slot(0)), Err(claim));
}

#[test]
fn without_a_pool_the_floor_is_the_limit() {
    let mut charges = Charges::new(SlotLimits { pool: 0, ..production_limits() });
    assert_eq!(fill(&mut charges, slot(0)), (FLOOR, CapacityLimit::Floor { floor: FLOOR }));
}

#[test]
fn without_a_floor_the_pool_is_the_limit() {
    let mut charges = Charges::new(SlotLimits { floor: 0, pool: 3, ..production_limits() });
    assert_eq!(fill(&mut charges, slot(0)), (3, CapacityLimit::Pool { pool: 3 }));
}

/// Small limits, so that random steps reach all of them.
const SMALL: SlotLimits = SlotLimits { slots: 4, floor: 2, pool: 5, inbox: 2, self_share: 3 };

/// Includes slots 4 and 5, which do not exist under [`SMALL`].
fn introducers() -> impl Strategy<Value = Introducer> {
    prop_oneof![8 => (0u16..6).prop_map(slot), 1 => Just(Introducer::Inbox), 1 => Just(Introducer::Own),
        2 => Just(Introducer::Slotless)]
}

/// Whether `introducer` may have another stream, computed from a plain list of each stream's introducer.
fn model_has_room(streams: &[Introducer], introducer: Introducer) -> bool {
    let count_of = |introducer| streams.iter().filter(|stream| **stream == introducer).count() as u32;
    let floor = match introducer {
        Introducer::Inbox => return count_of(introducer) < SMALL.inbox,
        Introducer::Own => return count_of(introducer) < SMALL.self_share,
        Introducer::Slot(index) if index.get() >= SMALL.slots => return false,
        Introducer::Slot(_) => SMALL.floor,
        Introducer::Slotless => 0,
    };
    // Everyone who shares the pool, each with their floor.
    let slots = (0..SMALL.slots).map(|other| (slot(other), SMALL.floor));
    let floors: Vec<_> = slots.chain([(Introducer::Slotless, 0)]).collect();
    // The new stream may lift its introducer above its floor, which then counts among those that share.
    let count_with_new_stream = |other| count_of(other) + u32::from(other == introducer);
    let over_floor =
        floors.iter().filter(|(other, floor)| count_with_new_stream(*other) > *floor).count() as u32;
    let pooled: u32 = floors.iter().map(|(other, floor)| count_of(*other).saturating_sub(*floor)).sum();
    let charged = count_of(introducer);
    if charged < floor {
        return true;
    }
    let claim = SMALL.pool.div_ceil(over_floor.max(1));
    charged - floor < claim && pooled < SMALL.pool
}

#[derive(Clone, Copy, Debug)]
enum Action {
    /// Removes one of the introducer's streams, if it has any.
    Remove,
    AddIfRoom,
    /// Adds a stream even without room, as a restart under lower limits does.
    AddAlways,
}

fn actions() -> impl Strategy<Value = Action> {
    prop_oneof![Just(Action::Remove), Just(Action::AddIfRoom), Just(Action::AddAlways)]
}

/// Applies an action to `charges` and to `streams`, the model's list of each stream's introducer.
fn apply(action: Action, introducer: Introducer, charges: &mut Charges, streams: &mut Vec<Introducer>) {
    match action {
        Action::Remove => {
            if let Some(index) = streams.iter().position(|stream| *stream == introducer) {
                charges.remove(streams.swap_remove(index));
            }
        }
        Action::AddIfRoom if charges.room_for(introducer).is_err() => {}
        Action::AddIfRoom | Action::AddAlways => {
            charges.add(introducer);
            streams.push(introducer);
        }
    }
}

proptest! {
    #[test]
    fn charges_match_a_recount_after_any_additions_and_removals(
        steps in proptest::collection::vec((introducers(), actions()), 1..120),
    ) {
        let mut charges = Charges::new(SMALL);
        let mut streams = Vec::new();
        for (introducer, action) in steps {
            let room = charges.room_for(introducer);
            let expected = model_has_room(&streams, introducer);
            prop_assert_eq!(room.is_ok(), expected, "{:?} of {:?}", introducer, streams);
            let below_floor = matches!(introducer, Introducer::Slot(index) if index.get() < SMALL.slots)
                && charges.of(introducer) < SMALL.floor;
            prop_assert!(!below_floor || room.is_ok(), "below its floor no slot is refused");
            apply(action, introducer, &mut charges, &mut streams);
            let mut recounted = Charges::new(SMALL);
            streams.iter().for_each(|stream| recounted.add(*stream));
            prop_assert_eq!(&recounted, &charges, "the order of updates must not matter");
        }
    }
}
